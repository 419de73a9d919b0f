//! The program reads the wall clock in `common::time` only. The simulator replaces that module, and would not
//! notice a read that bypasses it.

use std::fs;
use std::path::Path;

use crate::edges::TOOLS;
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
    let node = Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap();
    let mut files = Vec::new();
    for directory in fs::read_dir(node).unwrap().map(|entry| entry.unwrap().path()) {
        if directory.join("src").is_dir() && !TOOLS.iter().any(|tool| directory.ends_with(tool)) {
            sources(&directory.join("src"), &mut files);
        }
    }
    files.retain(|file| reads_the_clock(&fs::read_to_string(file).unwrap()));
    assert_eq!(files, [node.join("common/src/time.rs")], "use `common::time`");
}
