//! The allocator's settings reach it through the linker, which would not complain if they did not.

use std::process::Command;

#[test]
fn the_allocator_runs_with_our_settings() {
    let mut command = Command::new(env!("CARGO_BIN_EXE_capstan"));
    let output = command.arg("--version").env("_RJEM_MALLOC_CONF", "stats_print:true").output().unwrap();
    let report = String::from_utf8_lossy(&output.stderr);
    assert!(report.contains("opt.narenas: 1\n") && report.contains("opt.tcache_max: 1024\n"), "{report}");
}
