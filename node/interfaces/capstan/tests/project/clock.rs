//! The program reads the wall clock in `common::time` only. The simulator replaces that module, and would not
//! notice a read that bypasses it.

use std::fs;

use test_support::workspace::{SHIPPED, crates, repository};

use crate::rooms::sources;

/// Returns `true` if `text` reads the system's time outside its comments and its test module.
fn reads_the_clock(text: &str) -> bool {
    let code = text.split("#[cfg(test)]\nmod tests {").next().unwrap();
    let reads = ["SystemTime::now", "UNIX_EPOCH.elapsed", "now_utc", "now_local"];
    let mut lines = code.lines().filter(|line| !line.trim_start().starts_with("//"));
    lines.any(|line| reads.iter().any(|read| line.contains(read)))
}

#[test]
fn only_one_module_reads_the_wall_clock() {
    let mut files = Vec::new();
    for folder in crates(&SHIPPED) {
        sources(&folder.join("src"), &mut files);
    }
    files.retain(|file| reads_the_clock(&fs::read_to_string(file).unwrap()));
    assert_eq!(files, [repository().join("node/services/common/src/time.rs")], "use `common::time`");
}
