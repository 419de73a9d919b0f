//! Writes a year of rewards in the node's stored format (`orchestration/rewards/src/file.rs` and `days.rs`), which every
//! later release opens. A node would take a year to write them.

use std::fs;
use std::path::Path;

use anyhow::Result;
use serde_json::{Value, json};
use time::UtcDateTime;
use types::{Address, Root};

use super::stage::{EPOCH, IN_A_CLUSTER, Size};
use crate::commands::committee::beacon_chain::{FIRST_INDEX, SECONDS_PER_SLOT, SLOTS_PER_EPOCH};
use crate::commands::committee::cluster::OWNER;

/// The newest epoch whose rewards are final.
pub const NEWEST: u64 = EPOCH - 3;
pub const OLDEST: u64 = NEWEST - 365 * 225;
/// The last epochs, which also have files of their own: as many as one answer has.
pub const SINGLE: u64 = 256;
/// What an attestation earns.
const GWEI: u64 = 9_504;
/// A validator proposes once in so many epochs: it is one of a million.
const EPOCHS_TO_A_BLOCK: u64 = 1_000_000 / SLOTS_PER_EPOCH;

pub fn day_of(genesis: u64, epoch: u64) -> Result<String> {
    let seconds = genesis + epoch * SLOTS_PER_EPOCH * SECONDS_PER_SLOT;
    Ok(UtcDateTime::from_unix_timestamp(seconds.try_into()?)?.date().to_string())
}

/// Replaces the rewards in a data directory.
pub fn write(data: &Path, genesis: u64, size: Size) -> Result<()> {
    let [by_epoch, by_day] = ["rewards", "rewards-by-day"].map(|name| data.join(name));
    for folder in [&by_epoch, &by_day] {
        fs::create_dir_all(folder)?;
        fs::read_dir(folder)?.try_for_each(|file| fs::remove_file(file?.path()))?;
    }
    let indices: Vec<u64> = (FIRST_INDEX..).take(size.validators).collect();
    let committees = size.committees().into_iter().step_by(IN_A_CLUSTER);
    let clusters: Vec<_> = committees.zip(indices.chunks(IN_A_CLUSTER)).collect();
    let heads = |epochs: &[u64]| clusters.iter().map(|(ids, of)| head(*ids, of, epochs)).collect::<Value>();
    // As text: there are a million of them.
    let rows = |rest: Value| {
        let rest = rest.to_string().split_off(1);
        let of_cluster =
            |of: &[u64]| of.iter().map(|index| format!("[{index},{rest}")).collect::<Vec<_>>().join(",");
        format!("[[{}]]", indices.chunks(IN_A_CLUSTER).map(of_cluster).collect::<Vec<_>>().join("],["))
    };

    let of_an_epoch = rows(json!([[[GWEI, 0, 0, GWEI], {}, {}], null, 0]));
    for epoch in NEWEST + 1 - SINGLE..=NEWEST {
        let summary = json!({"closing": Root::repeat_byte(1), "clusters": heads(&[epoch])});
        fs::write(by_epoch.join(format!("{epoch:010}")), format!("{summary}\n{of_an_epoch}"))?;
    }
    let all: Vec<u64> = (OLDEST..=NEWEST).collect();
    let day_number = |epoch: &u64| (genesis + epoch * SLOTS_PER_EPOCH * SECONDS_PER_SLOT) / 86_400;
    for epochs in all.chunk_by(|a, b| day_number(a) == day_number(b)) {
        let count = u64::try_from(epochs.len())?;
        let known = [count, 0, 0];
        let amounts = json!([[GWEI * count, 0, 0, GWEI * count], {}, {}]);
        let of_the_day = rows(json!([known, [known, known, known, known], amounts, null, "0"]));
        let summary = json!({"epochs": epochs, "open": 0, "clusters": heads(epochs)});
        fs::write(by_day.join(day_of(genesis, epochs[0])?), format!("{summary}\n{of_the_day}"))?;
    }
    let times = json!({
        "genesis": genesis, "slot_millis": SECONDS_PER_SLOT * 1_000, "slots_per_epoch": SLOTS_PER_EPOCH
    });
    Ok(fs::write(by_day.join("chain.json"), times.to_string())?)
}

/// A cluster's sums and blocks in these consecutive epochs.
fn head(operators: [u64; 4], indices: &[u64], epochs: &[u64]) -> Value {
    let known = u64::try_from(indices.len() * epochs.len()).unwrap_or_default();
    let tally = json!({"known": known, "unchecked": 0, "unknown": 0});
    let gwei = known * GWEI;
    let blocks = indices.iter().filter_map(|index| {
        // The prime spreads neighbours over the year.
        let ahead = (index * 7_919 - epochs[0]) % EPOCHS_TO_A_BLOCK;
        let epoch = epochs.get(usize::try_from(ahead).ok()?)?;
        Some(block(epoch * SLOTS_PER_EPOCH, *index))
    });
    json!({
        "owner": OWNER, "operators": operators, "blocks": blocks.collect::<Value>(),
        "sums": {
            "known": known, "checked": known, "unchecked": 0, "unknown": 0, "received_wei": "0",
            "parts": {"attestations": tally, "sync_committee": tally, "blocks": tally, "payments": tally},
            "gwei": {
                "earned": gwei, "attestations": gwei, "sync_committee": 0, "blocks": 0, "ideal": gwei,
                "lost_by_cause": {}, "lost_by_operator": {},
                "missed_payloads_by_cause": {}, "missed_payloads_by_operator": {}
            }
        }
    })
}

fn block(slot: u64, index: u64) -> Value {
    let wei = "21000000000000000";
    let recipient = Address::repeat_byte(0xfe);
    json!({
        "slot": slot, "validator_index": index, "reward_gwei": 45_000_000, "reward_state": "known",
        "received_state": "known", "value_wei": wei, "promised_wei": wei, "received_wei": wei,
        "fee_recipient": recipient, "paid_to": recipient
    })
}
