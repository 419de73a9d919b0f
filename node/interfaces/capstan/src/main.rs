//! The binary `capstan`.

/// jemalloc returns freed memory to the OS. Settings are in `allocator.c`.
#[cfg(feature = "jemalloc")]
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

fn main() -> std::process::ExitCode {
    capstan::main()
}
