//! Describes the QBFT rounds of a duty.

use std::collections::BTreeSet;

use journal::{DutyRecord, RoundHeard};
use types::Round;

use super::words::{operators, seconds};

/// Lists each round's leader and messages. Empty for a single round, which the rest of the report covers.
pub(super) fn rounds(record: &DutyRecord) -> Vec<String> {
    let heard = &record.heard;
    let all: BTreeSet<Round> =
        record.rounds.keys().chain(heard.other_rounds.keys()).copied().chain(heard.round).collect();
    if all.len() < 2 {
        return Vec::new();
    }
    let line = |round: Round| {
        let span = record.rounds.get(&round);
        let leader = span.and_then(|span| span.leader).map(|leader| format!(", led by operator {leader}"));
        let start = span.map(|span| format!(", from {}", seconds(span.start)));
        let (leader, start) = (leader.unwrap_or_default(), start.unwrap_or_default());
        format!("round {round}{leader}{start}: {}", messages(&heard.in_round(round)))
    };
    all.into_iter().map(line).collect()
}

fn messages(heard: &RoundHeard) -> String {
    let steps = ["round change", "proposal", "prepare", "commit"].into_iter().zip(heard.steps());
    let sent = steps.filter(|(_, times)| !times.is_empty());
    let sent: Vec<_> = sent.map(|(name, times)| format!("{name} of {}", operators(times.keys()))).collect();
    // Records of older versions have the messages of one round alone.
    if sent.is_empty() { "no message is recorded".to_owned() } else { sent.join("; ") }
}
