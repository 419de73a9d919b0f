//! Rule 34, our own: more in a message than any honest operator sends.
//!
//! The reference relays full data and justifications of any kind, up to their limits of megabytes, so one operator can have every node pass them on and every
//! committee hold them, in each round of each slot.

use types::{GloasBeaconVote, QbftMessage, QbftMessageType, Round, RunnerRole};

use super::Subject;
use super::address::Executor;

/// A committee's vote with its payload status, as it is since Gloas.
const VOTE_LEN: usize = GloasBeaconVote::SSZ_LEN;
/// 64 aggregates of a beacon committee each, 4 contributions, and what stands around them.
const AGGREGATES_LEN: usize = 80_000;
/// A validator aggregates once, and contributes in each of four subnets at most.
const AGGREGATOR_LEN: usize = 5 * 112;
/// Validators that the committee may have been given a moment ago.
const NEW_VALIDATORS: usize = 128;

/// Whether a message is heavier than it needs to be.
pub(super) fn is_overweight(subject: &Subject<'_>, message: &QbftMessage) -> bool {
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

/// The longest value that a committee can have to agree on. One validator's duty is too rare to matter.
fn longest_value(subject: &Subject<'_>) -> Option<usize> {
    match (subject.role(), subject.address.executor) {
        (RunnerRole::Committee, _) => Some(VOTE_LEN),
        (RunnerRole::AggregatorCommittee, Executor::Committee { registered, .. }) => {
            let validators = registered.saturating_add(NEW_VALIDATORS);
            Some(AGGREGATES_LEN.saturating_add(validators.saturating_mul(AGGREGATOR_LEN)))
        }
        _ => None,
    }
}
