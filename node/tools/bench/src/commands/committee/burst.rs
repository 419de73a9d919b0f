//! `scripts/bench burst`: an owner changes everything for thousands of validators at once, while one of four
//! operators is dead.
//!
//! In three execution blocks after each other: a new fee recipient and the exit of 500 validators, the
//! liquidation of the cluster, its reactivation. Each of the three nodes has to submit a registration with
//! the new fee recipient for every validator and all exits, and must lose no message of its own. No duty that
//! has ended by then may have failed; those that the liquidation interrupts are still running.

use std::collections::BTreeSet;
use std::io::Write;

use anyhow::{Context, Result};
use bench::goals;
use bench::verdict::Verdict;
use contracts_abi::RegistryEvent;
use test_support::execution::events::{liquidation, reactivation};
use types::{Address, Slot};

use super::beacon_chain::SLOTS_PER_EPOCH;
use super::cluster::{Cluster, OWNER};
use super::running::Running;
use crate::commands::registry::chain::{OPERATORS, log};
use crate::commands::support::count_argument;

const VALIDATORS: usize = 3_000;
const EXITS: usize = 500;
const RECIPIENT: Address = Address::repeat_byte(0xfe);
/// What a node may drop: messages of others that it judged too late to pass them on.
const OF_OTHERS: &str = "network_verdict_too_late";
/// Slots after which the duties of a slot have ended.
const AFTERWARDS: u64 = 2;
/// Slots in which everything must be done: an epoch, and what the events take to be believed.
const SLOTS: u64 = SLOTS_PER_EPOCH + 16;

/// A second argument is another number of validators.
pub fn run(out: &mut impl Write) -> Result<Verdict> {
    let count = count_argument(VALIDATORS)?;
    let cluster = Cluster::new(count)?;
    Ok(tokio::runtime::Runtime::new()?.block_on(burst(cluster, out))?.if_default(count == VALIDATORS))
}

async fn burst(cluster: Cluster, out: &mut impl Write) -> Result<Verdict> {
    let mut running = Running::start(cluster).await?;
    drop(running.nodes.pop());
    let world = &running.world;
    let keys = &world.chain.validators;
    let leaving: BTreeSet<String> = keys.iter().take(EXITS).map(ToString::to_string).collect();
    let mut logs =
        vec![log(&RegistryEvent::FeeRecipientAddressUpdated { owner: OWNER, recipient: RECIPIENT })];
    for key in keys.iter().take(EXITS) {
        let (operator_ids, public_key) = (OPERATORS.into(), key.0.into());
        logs.push(log(&RegistryEvent::ValidatorExited { owner: OWNER, operator_ids, public_key }));
    }
    let [liquidated, reactivated] =
        [liquidation, reactivation].map(|event| vec![log(&event(OWNER, &OPERATORS))]);
    for (block, logs) in (0..).zip([logs, liquidated, reactivated]) {
        world.until(Slot(running.first.0 + block)).await?;
        running.execution.add(logs);
    }
    writeln!(out, "{} validators, {} exits, operator 4 is dead\n", keys.len(), leaving.len())?;
    let recipient = RECIPIENT.to_string().to_lowercase();
    let done = |place: usize| {
        let records = world.records();
        let registered = records
            .registrations
            .get(&place)
            .map_or(0, |all| all.values().filter(|to| **to == recipient).count());
        (registered, records.exits.get(&place).map_or(0, BTreeSet::len))
    };
    let mut slots = 0;
    while slots < SLOTS && (0..running.nodes.len()).any(|place| done(place) != (keys.len(), leaving.len())) {
        slots += 1;
        world.until(Slot(running.first.0 + 2 + slots)).await?;
    }
    let end = world.now()?.0;
    world.until(Slot(end.0 + AFTERWARDS)).await?;
    let (mut missing, mut failed, mut dropped) = (0, 0, 0);
    for (place, node) in running.nodes.iter().enumerate() {
        let (registered, exits) = done(place);
        let status = node.get("/v1/status").await?;
        writeln!(
            out,
            "operator {}: {registered} registrations with the new fee recipient and {exits} exits after {slots} slots; duties {}; dropped {}",
            place + 1,
            status["duties"],
            status["dropped"],
        )?;
        missing += keys.len().abs_diff(registered) + leaving.len().abs_diff(exits);
        failed += status["duties"]["failed"].as_u64().context("a status without failed duties")?;
        let drops = status["dropped"].as_object().context("a status without drops")?;
        for (_, count) in drops.iter().filter(|(reason, _)| *reason != OF_OTHERS) {
            dropped += count.as_u64().context("a drop without its count")?;
        }
    }
    Ok(Verdict::of(
        goals::BURST_MISSING.judge_count(missing),
        [goals::BURST_FAILED.judge_count(failed), goals::BURST_DROPPED.judge_count(dropped)],
    ))
}
