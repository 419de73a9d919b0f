//! The edges between the crates of the workspace (normal, build and dev), as `cargo metadata` gives them.
//!
//! A crate's folder is its layer, and nothing depends on a higher layer. Where a crate may use less than its
//! layer allows, a table says so.

use std::collections::BTreeSet;

use cargo_metadata::{DependencyKind, Metadata, MetadataCommand, Package};
use test_support::workspace::SHIPPED;

/// Parts of the program that nobody else is offered, whose errors are only ever printed.
const PROGRAM: &[&str] = &["ceremony", "rewards", "daemon", "capstan"];

/// The crates that may use only these. Every rule and every service is here.
const ONLY: &[(&str, &str)] = &[
    ("contracts-abi", ""),
    ("migrations", ""),
    ("types", ""),
    ("crypto", "types"),
    ("qbft", "types crypto"),
    ("duty", "types crypto qbft"),
    ("validation", "types"),
    ("dkg", "types crypto"),
    ("health", "types"),
    ("common", "types"),
    ("keyshares", "types crypto common"),
    ("checkpoint", "contracts-abi types common keyshares"),
    ("store", "migrations types"),
    ("vault", "types crypto store"),
    ("execution", "types common"),
    ("api-client", "types health common checkpoint"),
    ("beacon", "types common"),
    (
        "staking",
        "contracts-abi types crypto dkg health common keyshares checkpoint execution api-client beacon",
    ),
    ("ceremony", "types crypto dkg common keyshares staking"),
    ("registry", "contracts-abi types crypto common keyshares checkpoint store execution"),
    ("network", "types common"),
    ("journal", "types store"),
    ("events", "types health common store registry journal"),
    ("standby", "types crypto health common store vault operator"),
    ("signer", "types crypto common store vault registry operator"),
    ("rewards", "contracts-abi types duty common execution beacon registry journal"),
    ("test-support", "contracts-abi types crypto"),
];

/// The crates that may use everything before them but these.
const NEVER: &[(&str, &str)] = &[
    ("operator", "migrations dkg store staking ceremony events"),
    ("api", "migrations dkg store staking ceremony standby signer"),
];

/// The folder that the crate's folder is in.
fn layer(package: &Package) -> &str {
    package.manifest_path.ancestors().nth(2).and_then(|folder| folder.file_name()).unwrap_or_default()
}

fn is_tool(package: &Package) -> bool {
    layer(package) == "tools"
}

/// The crates at the top of the repository lie below all layers.
fn height(package: &Package) -> Option<usize> {
    SHIPPED.iter().chain(&["tools"]).position(|name| *name == layer(package))
}

/// Whether the crate's line in `table` names `dependency`. `None` if it has no line.
fn names(table: &[(&str, &str)], package: &Package, dependency: &Package) -> Option<bool> {
    let (_, names) = table.iter().find(|(name, _)| *name == package.name.as_str())?;
    Some(names.split(' ').any(|name| name == dependency.name.as_str()))
}

fn metadata() -> Metadata {
    let manifest = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../Cargo.toml");
    MetadataCommand::new()
        .manifest_path(manifest)
        .no_deps()
        .other_options(["--offline".into()])
        .exec()
        .unwrap()
}

/// The dependencies of a crate that have the given kind.
fn dependencies(package: &Package, kinds: &[DependencyKind]) -> BTreeSet<String> {
    let wanted = package.dependencies.iter().filter(|dependency| kinds.contains(&dependency.kind));
    wanted.map(|dependency| dependency.name.clone()).collect()
}

const ALL_KINDS: &[DependencyKind] =
    &[DependencyKind::Normal, DependencyKind::Build, DependencyKind::Development];
const RELEASED: &[DependencyKind] = &[DependencyKind::Normal, DependencyKind::Build];

#[test]
fn every_edge_of_every_kind_keeps_to_the_layers_and_the_tables() {
    let metadata = metadata();
    let packages = metadata.workspace_packages();
    let mut wrong = Vec::new();
    for package in &packages {
        let name = &package.name;
        let is_in_node = package.manifest_path.starts_with(metadata.workspace_root.join("node"));
        assert_eq!(height(package).is_some(), is_in_node, "{name} is in no layer's folder");
        if height(package) <= Some(1) {
            assert!(names(ONLY, package, package).is_some(), "{name} has no line in the table");
        }
        let all = dependencies(package, ALL_KINDS);
        let released = dependencies(package, RELEASED);
        for other in packages.iter().filter(|other| all.contains(other.name.as_str())) {
            // A crate turns on its own features for its tests, and all tests may use `test-support`.
            let is_for_tests = (other.name == *name || other.name.as_str() == "test-support")
                && !released.contains(other.name.as_str());
            let is_allowed = height(other) <= height(package)
                && names(ONLY, package, other) != Some(false)
                && names(NEVER, package, other) != Some(true);
            if !is_for_tests && !is_allowed {
                wrong.push(format!("{name} -> {}", other.name));
            }
        }
    }
    assert!(wrong.is_empty(), "edges that are not allowed: {wrong:#?}");
}

#[test]
fn the_rules_never_see_a_clock_a_socket_a_file_engine_or_a_runtime() {
    let banned =
        ["tokio", "reqwest", "hyper", "libp2p", "discv5", "sled", "redb", "axum", "jsonrpsee", "mio"];
    let metadata = metadata();
    for package in metadata.workspace_packages() {
        let name = package.name.as_str();
        if layer(package) == "rules" {
            let found = dependencies(package, RELEASED);
            let seen: Vec<_> = banned.iter().filter(|crate_name| found.contains(**crate_name)).collect();
            assert!(seen.is_empty(), "{name} is built with {seen:?}");
        }
    }
}

#[test]
fn some_crates_stay_in_their_room() {
    let metadata = metadata();
    for package in metadata.workspace_packages() {
        let name = package.name.as_str();
        for dependency in dependencies(package, ALL_KINDS) {
            assert!(
                !dependency.starts_with("ethers") || name == "contracts-abi",
                "{name} -> {dependency}: all of ethers stays inside contracts-abi"
            );
        }
        let errors_without_type = dependencies(package, RELEASED).contains("anyhow");
        assert!(
            !errors_without_type || PROGRAM.contains(&name) || is_tool(package),
            "{name} -> anyhow: libraries have typed errors"
        );
    }
}

#[test]
fn the_staking_library_brings_neither_the_node_nor_a_terminal() {
    let arguments =
        ["tree", "--locked", "--offline", "-p", "staking", "--edges", "normal,build", "--prefix", "none"];
    let tree =
        String::from_utf8(std::process::Command::new(env!("CARGO")).args(arguments).output().unwrap().stdout)
            .unwrap();
    let has = |name: &str| tree.lines().any(|line| line.split([' ', '-']).next() == Some(name));
    let found: Vec<_> = ["clap", "libp2p", "sled", "redb", "axum", "indicatif", "rpassword"]
        .into_iter()
        .filter(|name| has(name))
        .collect();
    assert!(has("jsonrpsee") && found.is_empty(), "{found:?}");
}

#[test]
fn the_lock_file_holds_nothing_of_ethers_providers() {
    let lock = std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/../../../Cargo.lock")).unwrap();
    assert!(
        !lock.contains("name = \"ethers-providers\""),
        "every advisory of ethers comes in through its providers"
    );
}

#[test]
fn the_workspace_list_is_in_reading_order() {
    let text = std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/../../../Cargo.toml")).unwrap();
    let manifest: toml::Value = toml::from_str(&text).unwrap();
    let members = manifest["workspace"]["members"].as_array().unwrap();
    let order: Vec<&str> =
        members.iter().map(|path| path.as_str().unwrap().rsplit('/').next().unwrap()).collect();
    let metadata = metadata();
    for package in metadata.workspace_packages() {
        let place = |name: &str| order.iter().position(|member| *member == name);
        for dependency in dependencies(package, RELEASED) {
            if let Some(earlier) = place(&dependency) {
                assert!(
                    Some(earlier) < place(&package.name),
                    "{} is listed before {dependency}",
                    package.name
                );
            }
        }
    }
}
