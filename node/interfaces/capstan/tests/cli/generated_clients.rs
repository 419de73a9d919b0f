//! Clients for Python and TypeScript, generated from a node's description, read every route of that node.
//! `scripts/setup` installs the generators.

use std::process::Command;

use test_support::beacon_chain::{PATH_CONSOLIDATIONS, PATH_DEPOSITS, PATH_WITHDRAWALS};
use test_support::beacon_node::{Answer, FakeNode, PATH_VALIDATORS};

use crate::support::{Ended, Place};

pub const TOKEN: &str = "the-token-of-the-generated-clients";
const READ: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../scripts/clients.d/read.mjs");

/// Lets a beacon node answer what `/v1/stakes` asks.
pub fn answer_stakes(beacon: &FakeNode) {
    for path in [PATH_VALIDATORS, PATH_DEPOSITS, PATH_CONSOLIDATIONS, PATH_WITHDRAWALS] {
        beacon.on(path, Answer::ok(r#"{"execution_optimistic":false,"finalized":false,"data":[]}"#));
    }
}

/// Reads the node of `place`, whose `filled` lists must have entries.
#[track_caller]
pub fn read_every_route(place: &Place, filled: &[&str]) {
    let url = format!("http://{}:26000", place.address);
    let ended = Ended::of(Command::new("node").args([READ, &url, TOKEN]).args(filled).output().unwrap());
    assert_eq!(ended.code, 0, "{}", ended.stderr);
    assert!(ended.stdout.contains("Python read") && ended.stdout.contains("TypeScript read"));
}
