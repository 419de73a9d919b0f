//! The committed artifact against the sources.

use std::process::Command;

use test_support::npm;

#[test]
fn the_committed_artifact_is_what_the_sources_compile_to() {
    let compile = Command::new("node").args(["compile.mjs", "--check"]).current_dir(npm::solidity()).output();
    let output = compile.expect("node is missing: run scripts/setup");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}
