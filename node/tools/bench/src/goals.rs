//! The goals of all benchmarks. `RESULTS.md` lists them with their results, and a test holds it to this file.
//! Each compares the node with a peer, with its cryptography or with a larger input, or is required.
//! `YARDSTICKS.md` says where the limits come from.

use crate::goal::Limit::{self, AtLeast, AtMost, Below};
use crate::goal::{Goal, Kind};

const fn required(what: &'static str, limit: Limit, unit: &'static str, decimals: usize) -> Goal {
    Goal { what, kind: Kind::Required, limit, unit, decimals }
}

const fn amount(what: &'static str, limit: Limit, unit: &'static str, decimals: usize) -> Goal {
    Goal { what, kind: Kind::Amount, limit, unit, decimals }
}

const fn time(what: &'static str, limit: Limit, unit: &'static str, decimals: usize) -> Goal {
    Goal { what, kind: Kind::Time, limit, unit, decimals }
}

/// The unit of time of [`crate::yardstick::SignatureTimer`].
const SIGNATURES: &str = " signatures";

/// `bls`: for each of 1,000 shares under one root, with the default signing.
pub const SIGNING: Goal = time("signing against raw `blst`", AtMost(1.1), "", 2);
/// `bls`: for each of 1,000 shares under one root.
pub const FAST_SIGNING: Goal = time("fast arithmetic against raw `blst`", AtMost(0.06), "", 3);
/// `bls`: from partial to verified signatures of 1,000 validators, with the least favourable operator ids.
pub const RECOMBINATION: Goal = time("rate of recombination against one by one", AtLeast(4.0), "", 1);
/// `validation`: on one thread, with the same keys.
pub const VALIDATION_RATE: Goal = time("rate against raw RSA verification", AtLeast(0.8), "", 2);
/// `flood`: the latency of a duty's messages, over all runs.
pub const FLOOD_DELAY: Goal = time("p99 in flood against quiet", AtMost(1.1), "", 2);
/// `flood`: a message that is dropped costs nothing, so the flood would be smaller than stated.
pub const FLOOD_DROPPED: Goal = required("flood messages dropped unvalidated", AtMost(0.0), "", 0);
/// `registry`: the replay of 45,000 registrations.
pub const REGISTRY_RATE: Goal = time("rate against raw BLS verification", AtLeast(0.7), "", 2);
/// `checkpoint`: at one block.
pub const CHECKPOINT_DIGEST: Goal = required("digests unlike that of a full reading", AtMost(0.0), "", 0);
/// `committee`: it grows by less than the number of votes in a slot.
pub const PROCESSOR_GROWTH: Goal = time("processor time, 3,000 validators against 1,000", Below(3.0), "", 2);
/// `committee`: a vote that never comes costs nothing and has no delay, so the other figures would leave it
/// out.
pub const VOTES_MISSING: Goal = required("attestations missing", AtMost(0.0), "", 0);
/// `burst`: summed over the three nodes.
pub const BURST_MISSING: Goal = required("registrations and exits not submitted", AtMost(0.0), "", 0);
/// `burst`: summed over the three nodes.
pub const BURST_FAILED: Goal = required("failed duties", AtMost(0.0), "", 0);
/// `burst`: all but others' messages that were validated too late to be relayed.
pub const BURST_DROPPED: Goal = required("dropped at a bound", AtMost(0.0), "", 0);
/// `api`: any route in any round, until the answer is whole or streams.
pub const API_ANSWER: Goal = time("slowest answer", Below(200.0), SIGNATURES, 0);
/// `api`: beyond the growth of a node that gets no requests. A leak of 1 KiB a request reaches the limit.
pub const API_MEMORY: Goal =
    required("memory that 10,000 requests add", Below(10_000.0 / 1_024.0), " MiB", 1);
/// `wide relay`: loud slots less quiet ones.
pub const RELAY_PROCESSOR: Goal = time("a relayed message against its RSA checks", AtMost(5.0), "", 1);
/// `wide relay`: those that operator 1 did not submit in their slot.
pub const RELAY_VOTES_MISSING: Goal = required("attestations missing while relaying", AtMost(0.0), "", 0);
/// `wide relay`: all are valid, and one that is dropped or refused costs little.
pub const RELAY_NOT_ACCEPTED: Goal = required("strangers' messages not accepted", AtMost(0.0), "", 0);
/// `wide relay`: bytes must be saved on duplicates alone.
pub const RELAY_MISSED: Goal = required("messages that a peer of the mesh never had", AtMost(0.0), "", 0);
/// `wide relay`: from the 68th loud slot on. Caches that still fill take many times as much.
pub const RELAY_GROWTH: Goal =
    required("memory's growth a slot once the caches are full", AtMost(1.0), " MiB", 1);
/// `wide first-start`: until the registry is read.
pub const FIRST_SYNC: Goal = time("first sync, Capstan to Anchor", AtMost(0.5), "", 2);
/// `wide public`: the mean of the loud slots.
pub const PUBLIC_PROCESSOR: Goal = time("processor time, Capstan to Anchor", AtMost(0.33), "", 2);
/// `wide public`: the peak of the resident set in those slots.
pub const PUBLIC_MEMORY: Goal = amount("memory, Capstan to Anchor", AtMost(0.5), "", 2);
/// `wide public`: to all peers.
pub const PUBLIC_SENT: Goal = amount("bytes sent, Capstan to Anchor", Below(1.0), "", 2);
/// `wide public`: from the head event until a peer has the node's first message of a consensus.
pub const PUBLIC_FIRST_MEDIAN: Goal = time("first message, median, Capstan to Anchor", AtMost(1.0), "", 2);
/// `wide public`: likewise.
pub const PUBLIC_FIRST_P99: Goal = time("first message, p99, Capstan to Anchor", AtMost(1.0), "", 2);
/// `wide public`: until the node has its registry and shares again.
pub const PUBLIC_RESTART: Goal = time("restart, Capstan to Anchor", AtMost(0.5), "", 2);
/// `wide public`: those that Capstan did not submit in their slot.
pub const PUBLIC_VOTES_MISSING: Goal = required("attestations missing, 100 committees", AtMost(0.0), "", 0);
/// `wide public`: a message that is dropped costs little.
pub const PUBLIC_MISSED: Goal = required("messages not relayed, 100 committees", AtMost(0.0), "", 0);
/// `wide committees`: operator 1.
pub const COMMITTEES_PROCESSOR: Goal =
    time("processor time against cryptography, 300 committees", AtMost(2.0), "", 2);
/// `wide committees`: those that operator 1 did not submit in their slot.
pub const COMMITTEES_VOTES_MISSING: Goal =
    required("attestations missing, 300 committees", AtMost(0.0), "", 0);
/// `wide large`: likewise, of 3,000 validators.
pub const LARGE_VOTES_MISSING: Goal =
    required("attestations missing, committees of 4 to 13", AtMost(0.0), "", 0);
/// `wide strangers`: of the validators that ran before, those that operator 1 did not submit in their slot.
pub const STRANGERS_VOTES_MISSING: Goal =
    required("attestations missing among strangers", AtMost(0.0), "", 0);
/// `wide strangers --slots 320`: as [`RELAY_GROWTH`], from the 256th slot at work on.
pub const STRANGERS_GROWTH: Goal =
    required("memory's growth a slot once the ledger is full", AtMost(1.0), " MiB", 1);
/// `wide strangers`: from its first duty on.
pub const STRANGERS_NEWCOMER: Goal =
    required("attestations of an honest newcomer missing", AtMost(0.0), "", 0);
/// `wide strangers`: at the end of the run.
pub const STRANGERS_OBSTACLES: Goal = required("reasons not to be ready among strangers", AtMost(0.0), "", 0);
/// `wide scale`: the growth of a loud slot's processor time over that of its messages.
pub const SCALE_PROCESSOR: Goal = time("growth of processor time against that of gossip", AtMost(1.0), "", 2);
/// `wide scale`: the growth of the peak over that of the registry.
pub const SCALE_MEMORY: Goal = amount("growth of memory against that of the registry", AtMost(1.0), "", 2);
/// `wide scale`: at both sizes.
pub const SCALE_VOTES_MISSING: Goal = required("attestations missing at scale", AtMost(0.0), "", 0);
/// `wide scale`: at both sizes; a message that is dropped costs little.
pub const SCALE_MISSED: Goal = required("messages that a peer never had at scale", AtMost(0.0), "", 0);
/// `aged start`: medians, until the node is ready.
pub const AGED_START: Goal = time("processor time of a start, aged against young", AtMost(1.5), "", 2);
/// `aged start`: both nodes were killed.
pub const AGED_START_KILLED: Goal = time("the same after kill -9", AtMost(1.5), "", 2);
/// `aged month`: peak against peak.
pub const AGED_MEMORY_GROWTH: Goal = required("memory, days 26 to 30 against 21 to 25", AtMost(1.05), "", 2);
/// `aged month`: likewise, of the one that grew most.
pub const AGED_DISK_GROWTH: Goal =
    required("each database, days 26 to 30 against 21 to 25", AtMost(1.05), "", 2);
/// `commands`: work that fails costs little, so the other figures would leave it out.
pub const COMMANDS_FAILED: Goal = required("commands and routes that fail", AtMost(0.0), "", 0);
/// `commands`: in processor time, of the row that grows most.
pub const COMMANDS_GROWTH: Goal = time("worst growth for ten times the input", AtMost(12.0), "", 1);
/// `commands`: the command's peak, at the large size.
pub const COMMANDS_DUTIES_MEMORY: Goal =
    required("memory of `duties --validator`, ten times the range", AtMost(1.25), "", 2);
/// `commands`: what a scrypt keystore adds to `validator split`, the median of the turns.
pub const COMMANDS_SCRYPT: Goal = time("a scrypt keystore against OpenSSL", AtMost(1.2), "", 2);

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    const REQUIRED: &[Goal] = &[
        FLOOD_DROPPED,
        CHECKPOINT_DIGEST,
        VOTES_MISSING,
        BURST_MISSING,
        BURST_FAILED,
        BURST_DROPPED,
        API_MEMORY,
        RELAY_VOTES_MISSING,
        RELAY_NOT_ACCEPTED,
        RELAY_MISSED,
        RELAY_GROWTH,
        PUBLIC_VOTES_MISSING,
        PUBLIC_MISSED,
        COMMITTEES_VOTES_MISSING,
        LARGE_VOTES_MISSING,
        STRANGERS_VOTES_MISSING,
        STRANGERS_GROWTH,
        STRANGERS_NEWCOMER,
        STRANGERS_OBSTACLES,
        SCALE_VOTES_MISSING,
        SCALE_MISSED,
        AGED_MEMORY_GROWTH,
        AGED_DISK_GROWTH,
        COMMANDS_FAILED,
        COMMANDS_DUTIES_MEMORY,
    ];
    const TARGETS: &[Goal] = &[
        SIGNING,
        FAST_SIGNING,
        RECOMBINATION,
        VALIDATION_RATE,
        FLOOD_DELAY,
        REGISTRY_RATE,
        PROCESSOR_GROWTH,
        API_ANSWER,
        RELAY_PROCESSOR,
        FIRST_SYNC,
        PUBLIC_PROCESSOR,
        PUBLIC_MEMORY,
        PUBLIC_SENT,
        PUBLIC_FIRST_MEDIAN,
        PUBLIC_FIRST_P99,
        PUBLIC_RESTART,
        COMMITTEES_PROCESSOR,
        SCALE_PROCESSOR,
        SCALE_MEMORY,
        AGED_START,
        AGED_START_KILLED,
        COMMANDS_GROWTH,
        COMMANDS_SCRYPT,
    ];

    #[test]
    fn only_work_not_done_and_growth_without_a_bound_decide() {
        let defined = include_str!("goals.rs").lines().filter(|line| line.starts_with("pub const ")).count();
        let names: BTreeSet<_> = REQUIRED.iter().chain(TARGETS).map(|goal| goal.what).collect();
        assert_eq!(names.len(), defined, "a goal is missing from this test, or two have one name");
        assert!(REQUIRED.iter().all(|goal| goal.judge(f64::NAN).fails()));
        assert!(!TARGETS.iter().any(|goal| goal.judge(f64::NAN).fails()));
    }

    #[test]
    fn the_page_of_results_states_every_goal() {
        for goal in REQUIRED.iter().chain(TARGETS) {
            let cells = format!("| {} | {} | {goal} |", goal.what, format!("{:?}", goal.kind).to_lowercase());
            assert!(include_str!("../RESULTS.md").contains(&cells), "RESULTS.md lacks {cells}");
        }
    }

    /// A goal that is renamed would lose its references unseen.
    #[test]
    fn every_recorded_figure_is_of_a_target() {
        for line in include_str!("../figures.tsv").lines().skip(1) {
            assert!(TARGETS.iter().any(|goal| line.split('\t').nth(1) == Some(goal.what)), "{line}");
        }
    }
}
