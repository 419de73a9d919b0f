//! Rule 34, our own: refuses messages larger than any honest operator's.
//!
//! The Go node relays any full data and justifications, up to their limits of megabytes, so one operator can
//! make every node relay them and every committee store them, in each round of each slot.

use types::{GloasBeaconVote, QbftMessage, QbftMessageType, Round, RunnerRole};

use super::ResolvedMessage;
use super::address::Executor;

/// Size of a beacon vote with its payload status, as of Gloas.
const VOTE_LEN: usize = GloasBeaconVote::SSZ_LEN;
/// Bytes for 64 committees' aggregates, 4 sync contributions, and their encoding.
const AGGREGATES_LEN: usize = 80_000;
/// Bytes per validator: one aggregation, and up to four sync contributions.
const AGGREGATOR_LEN: usize = 5 * 112;
/// Allowance for a committee's newly registered validators.
const NEW_VALIDATORS: usize = 128;

/// Whether a message is larger than any honest one.
pub(super) fn is_overweight(subject: &ResolvedMessage<'_>, message: &QbftMessage) -> bool {
    let full_data = subject.message.full_data.len();
    if longest_value(subject).is_some_and(|longest| full_data > longest) {
        return true;
    }
    let has_prepared = message.data_round != Round::NONE;
    let brings_something = full_data > 0 || !message.round_change_justification.is_empty();
    message.msg_type == QbftMessageType::RoundChange
        && (subject.message.ssv_message.data.len() > QbftMessage::MAX_ROUND_CHANGE_LEN
            || (!has_prepared && brings_something))
}

/// Max bytes of a committee's consensus value. Single-validator duties are too rare to limit.
fn longest_value(subject: &ResolvedMessage<'_>) -> Option<usize> {
    match (subject.role(), subject.assignee.executor) {
        (RunnerRole::Committee, _) => Some(VOTE_LEN),
        (RunnerRole::AggregatorCommittee, Executor::Committee { registered, .. }) => {
            let validators = registered.saturating_add(NEW_VALIDATORS);
            Some(AGGREGATES_LEN.saturating_add(validators.saturating_mul(AGGREGATOR_LEN)))
        }
        _ => None,
    }
}
