/* jemalloc reads its settings from this symbol before `main` begins. The reasons are in node/decisions/0063-jemalloc.md. */
const char *_rjem_malloc_conf = "narenas:1,dirty_decay_ms:1000,tcache_max:1024";
