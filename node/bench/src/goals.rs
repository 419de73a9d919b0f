//! The goals of all benchmarks. `README.md` lists them with their results, and a test holds it to this file.

use crate::verdict::Goal;
use crate::verdict::Limit::{self, AtLeast, AtMost, Below};

const fn goal(what: &'static str, limit: Limit, unit: &'static str, decimals: usize) -> Goal {
    Goal { what, limit, unit, decimals }
}

/// `bls`: 1,000 shares under one root.
pub const SIGNING: Goal = goal("time to sign with one of 1,000 shares", AtMost(30.0), " µs", 0);
/// `validation`: on one thread, with the same keys.
pub const VALIDATION_RATE: Goal = goal("rate against raw RSA verification", AtLeast(0.8), "", 2);
/// `validation`: the main network's validators and keys, and a whole window of seen messages.
pub const VALIDATION_MEMORY: Goal = goal("memory", AtMost(300.0), " MB", 0);
/// `flood`: the latency of a duty's messages, over all runs.
pub const FLOOD_DELAY: Goal = goal("p99 in flood against quiet", AtMost(1.1), "", 2);
/// `flood`: a message that is dropped costs nothing, so the flood would be smaller than stated.
pub const FLOOD_DROPPED: Goal = goal("flood messages dropped unvalidated", AtMost(0.0), "", 0);
/// `registry`: the replay of 45,000 registrations.
pub const REGISTRY_RATE: Goal = goal("rate against raw BLS verification", AtLeast(0.7), "", 2);
/// `signer`: the worst of all sizes and both transports.
pub const SIGNER_DELAY: Goal = goal("extra time for a committee's vote", Below(2.0), " ms", 1);
/// `committee`: one node.
pub const PROCESSOR_100: Goal = goal("processor time a slot, 100 validators", AtMost(60.0), " ms", 0);
/// `committee`: a fifth of the Go node's 729 ms.
pub const PROCESSOR_1000: Goal = goal("processor time a slot, 1,000 validators", AtMost(145.0), " ms", 0);
/// `committee`: the mean resident set.
pub const MEMORY_1000: Goal = goal("memory, 1,000 validators", AtMost(80.0), " MiB", 0);
/// `committee`: a third less than the Go node's 399 KiB.
pub const SENT_1000: Goal = goal("sent a slot, 1,000 validators", AtMost(266.0), " KiB", 0);
/// `committee`: the median of all nodes and slots.
pub const VOTE_DELAY_1000: Goal = goal("head event to votes, 1,000 validators", AtMost(60.0), " ms", 0);
/// `committee`: it grows by less than the number of votes in a slot.
pub const PROCESSOR_GROWTH: Goal = goal("processor time, 3,000 validators against 1,000", Below(3.0), "", 2);
/// `committee`: a vote that never comes costs nothing and has no delay, so the other figures would leave it out.
pub const VOTES_MISSING: Goal = goal("votes missing", AtMost(0.0), "", 0);
/// `burst`: summed over the three nodes.
pub const BURST_MISSING: Goal = goal("registrations and exits not submitted", AtMost(0.0), "", 0);
/// `burst`: summed over the three nodes.
pub const BURST_FAILED: Goal = goal("failed duties", AtMost(0.0), "", 0);
/// `burst`: all but others' messages that were validated too late to be relayed.
pub const BURST_DROPPED: Goal = goal("dropped at a bound", AtMost(0.0), "", 0);
/// `api`: any route in any round, until the answer is whole or streams.
pub const API_ANSWER: Goal = goal("slowest answer", Below(100.0), " ms", 0);
/// `api`: all that the operator's page loads.
pub const API_PAGE: Goal = goal("page load", Below(300.0), " kB", 0);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_readme_states_every_goal() {
        let goals = [
            SIGNING,
            VALIDATION_RATE,
            VALIDATION_MEMORY,
            FLOOD_DELAY,
            FLOOD_DROPPED,
            REGISTRY_RATE,
            SIGNER_DELAY,
            PROCESSOR_100,
            PROCESSOR_1000,
            MEMORY_1000,
            SENT_1000,
            VOTE_DELAY_1000,
            PROCESSOR_GROWTH,
            VOTES_MISSING,
            BURST_MISSING,
            BURST_FAILED,
            BURST_DROPPED,
            API_ANSWER,
            API_PAGE,
        ];
        let defined = include_str!("goals.rs").lines().filter(|line| line.starts_with("pub const ")).count();
        assert_eq!(goals.len(), defined, "a goal is missing from this test");
        for goal in goals {
            let cells = format!("| {} | {goal} |", goal.what);
            assert!(include_str!("../README.md").contains(&cells), "README.md lacks {cells}");
        }
    }
}
