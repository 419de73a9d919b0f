//! `feature-set` against the whole workspace: where they differ, `scripts/test CRATE` and the local network
//! compile dependencies again.

use std::collections::BTreeSet;
use std::process::Command;

/// Each package with its features, as cargo resolves them for this selection.
fn resolved(selection: &str) -> BTreeSet<String> {
    let output = Command::new(env!("CARGO"))
        .args(["tree", "--locked", "--prefix", "none", "--format", "{p} {f}"])
        .args(selection.split(' '))
        .output()
        .unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let text = String::from_utf8(output.stdout).unwrap();
    text.lines().map(|line| line.trim_end_matches(" (*)").to_owned()).collect()
}

#[test]
fn the_feature_set_has_every_feature_of_the_workspace_and_its_tests() {
    let known = resolved("-p feature-set --edges normal,build");
    let known = &known | &resolved("--workspace --no-default-features --depth 0");
    let all = resolved("--workspace --no-default-features --edges normal,build,dev");
    let missing: Vec<_> = all.difference(&known).collect();
    assert!(all.len() > 400, "the tree is not read");
    assert!(missing.is_empty(), "add to node/tools/feature-set/Cargo.toml what brings {missing:#?}");
}

#[test]
fn a_release_has_no_feature_that_is_for_tests() {
    let for_tests = ["faulty-disk", "strangers", "restore"];
    let has_one = |package: &&String| package.split([' ', ',']).any(|word| for_tests.contains(&word));
    assert!(resolved("-p feature-set --edges normal").iter().any(|package| has_one(&package)));
    let released = resolved("-p capstan --edges normal");
    assert_eq!(released.iter().find(has_one), None);
}

#[test]
fn a_release_has_jemalloc_and_the_tests_do_not_build_it() {
    let has_it = |selection| resolved(selection).iter().any(|package| package.starts_with("tikv-jemalloc"));
    assert!(has_it("-p capstan --edges normal"));
    assert!(!has_it("--workspace --no-default-features"));
}
