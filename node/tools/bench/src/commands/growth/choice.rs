//! The commands that judge operators by their validators, at the main network's size.

use std::path::Path;

use anyhow::Result;

use super::meter::{Cost, Done};
use super::pool::{chain, public_keys};
use super::stage::{IN_A_CLUSTER, Size, Stage};
use super::table::Column;
use crate::commands::committee::cluster::OWNER;

/// With 3,000 validators of its own, the contract has 130,000.
pub const fn size(validators: usize) -> Size {
    Size { validators, strangers: validators * 127 / 3, is_at_work: true }
}

pub fn run(program: &Path, size: Size, column: Column<'_>) -> Result<()> {
    let mut stage = Stage::new(program, size, column)?;
    let clients = format!("{} --beacon-url {}", chain(&stage), stage.beacon);
    // Only the operators of the first cluster have real keys.
    let keys = public_keys(&stage.cluster.validators[..IN_A_CLUSTER]);
    let rows = [
        ("operators, main network", format!("operators {clients} --running"), Done::Prints(" yes ")),
        (
            "validator ready, main network",
            format!("validator ready {clients} --owner {OWNER}{keys} --waive withdrawal"),
            Done::Prints("a quorum runs"),
        ),
    ];
    for (name, line, done) in rows {
        let before = stage.beacon_requests();
        let cost = stage.cost(&line, done);
        let beacon_requests = Some(stage.beacon_requests() - before);
        stage.column.add(name, cost.map(|cost| Cost { beacon_requests, ..cost }));
    }
    Ok(())
}
