// Loaded into capstan under valgrind. It tells memcheck that every secret key is uninitialised, so that memcheck reports each branch and
// each address that depends on one. It attaches to functions of blst, whose C interface is the same in every build.
#define _GNU_SOURCE
#include <link.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <valgrind/memcheck.h>

enum { SCALAR_BYTES = 32, SCALAR_BITS = 255, G1_BYTES = 3 * 48, G2_AFFINE_BYTES = 4 * 48 };

// The one way in which a key leaves blst.
void I_WRAP_SONAME_FNNAME_ZU(NONE, blst_bendian_from_scalar)(void *bytes, const void *key) {
    OrigFn original;
    VALGRIND_GET_ORIG_FN(original);
    CALL_FN_v_WW(original, bytes, key);
    VALGRIND_MAKE_MEM_UNDEFINED(bytes, SCALAR_BYTES);
}

// A finished signature is public.
void I_WRAP_SONAME_FNNAME_ZU(NONE, blst_p2_affine_compress)(void *bytes, const void *point) {
    OrigFn original;
    VALGRIND_GET_ORIG_FN(original);
    char bits[G2_AFFINE_BYTES] = {0};
    static const char known[G2_AFFINE_BYTES];
    (void)VALGRIND_GET_VBITS(point, bits, sizeof bits);
    if (memcmp(bits, known, sizeof bits) != 0) VALGRIND_PRINTF("followed a key to its signature\n");
    VALGRIND_MAKE_MEM_DEFINED(point, G2_AFFINE_BYTES);
    CALL_FN_v_WW(original, bytes, point);
}

// The first object is the program.
static int take_base(struct dl_phdr_info *object, size_t size, void *base) {
    (void)size;
    *(uintptr_t *)base = object->dlpi_addr;
    return 1;
}

// What a ceremony's key exchange calls: a sum of multiples that has one term.
static void multiply_one_point(uintptr_t base) {
    typedef void Sum(void *sum, const void *const points[], size_t count, const void *const scalars[], size_t bits, void *scratch);
    static uint64_t scratch[1 << 12];
    uint64_t sum[G1_BYTES / 8];
    unsigned char key[SCALAR_BYTES];
    memset(key, 0x35, sizeof key);
    VALGRIND_MAKE_MEM_UNDEFINED(key, sizeof key);
    const void *points[] = {(void *)(base + GENERATOR_AT), NULL}, *scalars[] = {key, NULL};
    ((Sum *)(base + SUM_AT))(sum, points, 1, scalars, SCALAR_BITS, scratch);
}

// Rust's library remembers the processor's features in these words. The highest bit alone says: asked already, and there are none.
static void hide_features(uintptr_t base) {
    const struct { uintptr_t at; size_t size; } parts[] = {FEATURES};
    for (size_t part = 0; part < sizeof parts / sizeof *parts; part++) {
        uint64_t *words = (uint64_t *)(base + parts[part].at);
        for (size_t i = 0; i < parts[part].size / sizeof *words; i++) words[i] = UINT64_C(1) << 63;
    }
}

__attribute__((constructor)) static void before_main(void) {
    // Valgrind's launcher loads this too.
    if (!RUNNING_ON_VALGRIND) return;
    uintptr_t base = 0;
    dl_iterate_phdr(take_base, &base);
    if (strcmp(getenv("PROBE_PATH"), "portable") == 0) hide_features(base);
    multiply_one_point(base);
}
