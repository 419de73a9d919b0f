#!/usr/bin/env bash
# How to build and run programs for the processor $arch. Sourced in the repository, by a script that has `fail` and `need`.
# shellcheck disable=SC2034

case $arch in
  amd64 | x86_64) arch=amd64 machine=x86_64 elf=62 ;;
  arm64 | aarch64) arch=arm64 machine=aarch64 elf=183 ;;
  *) fail "unsupported architecture $arch: use --arch amd64 or --arch arm64" ;;
esac
target=$machine-unknown-linux-gnu rustc=${RUSTC:-rustc} cargo_env=()
# jemalloc refuses to start on larger pages than it was built for, and arm64 kernels have 4, 16 or 64 KiB.
[ "$arch" != arm64 ] || cargo_env+=(JEMALLOC_SYS_WITH_LG_PAGE=16)

# For another processor: what its tools' names begin with, where its libraries are, and what runs its programs.
cross="" sysroot="" emulator=()
if [ "$machine" != "$(uname -m)" ]; then
  cross=$machine-linux-gnu-
  need "${cross}g++" "crossbuild-essential-$arch"
  need "qemu-$machine" qemu-user
  # Debian's own libraries for that processor get security fixes, which the cross compiler's do not. Where both are
  # installed, the cross compiler's loader would find Debian's libc, and the two do not work together.
  [ -e "/lib/$machine-linux-gnu/libc.so.6" ] || sysroot=/usr/$machine-linux-gnu
  emulator=("qemu-$machine" ${sysroot:+-L "$sysroot"})
  cargo_env+=("CARGO_TARGET_${machine^^}_UNKNOWN_LINUX_GNU_"{"LINKER=${cross}gcc","RUNNER=${emulator[*]}"})
fi

need_standard_library() {
  [ -d "$("$rustc" --print target-libdir --target "$target" 2>/dev/null)" ] ||
    fail "Rust's library for $arch is missing: in $PWD, run rustup target add $target, or scripts/setup --arm64"
}
