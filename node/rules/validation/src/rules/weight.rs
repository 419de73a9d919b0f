//! Rules 34 and 44: messages larger than any honest operator's.
//!
//! The encoding allows megabytes of full data and justifications. Without these limits, one operator could
//! make every node relay them and every committee store them, in each round of each slot.

use types::{GloasBeaconVote, QbftMessage, QbftMessageType, RunnerRole};

use super::ResolvedMessage;
use super::address::Executor;

/// Size of a beacon vote with its payload status, as of Gloas.
const VOTE_LEN: usize = GloasBeaconVote::SSZ_LEN;
/// What a validator's consensus data has around its object, with the largest duty (`ssv
/// message/validation/const.go`, as are the next two).
const CONSENSUS_DATA_LEN: usize = 228;
/// An aggregator's index, an offset, its selection proof, and ssv-spec's bound on an aggregate.
const AGGREGATE_LEN: usize = CONSENSUS_DATA_LEN + 8 + 4 + 96 + 131_308;
/// 13 contributions, each with an offset and a selection proof.
const CONTRIBUTIONS_LEN: usize = CONSENSUS_DATA_LEN + 13 * (4 + 96 + 160);
/// Bytes for 64 committees' aggregates, 4 sync contributions, and their encoding.
const AGGREGATES_LEN: usize = 80_000;
/// Bytes per validator: one aggregation, and up to four sync contributions.
const AGGREGATOR_LEN: usize = 5 * 112;
/// Allowance for a committee's newly registered validators.
const NEW_VALIDATORS: usize = 128;

/// Whether the full data is longer than any value of the message's role.
pub(super) fn is_value_too_long(subject: &ResolvedMessage<'_>) -> bool {
    longest_value(subject).is_some_and(|longest| subject.message.full_data.len() > longest)
}

/// Whether the message is a round change that is larger than any honest one.
pub(super) fn is_overweight_round_change(subject: &ResolvedMessage<'_>, message: &QbftMessage) -> bool {
    let has_needless_value = !message.is_prepared_round_change() && !subject.message.full_data.is_empty();
    let is_too_long = subject.message.ssv_message.data.len() > QbftMessage::MAX_ROUND_CHANGE_LEN;
    message.msg_type == QbftMessageType::RoundChange
        && (has_needless_value || is_too_long || message.has_misplaced_justification())
}

/// Max bytes of a role's consensus value, in any fork. A block is limited only by the encoding.
fn longest_value(subject: &ResolvedMessage<'_>) -> Option<usize> {
    match (subject.role(), subject.assignee.executor) {
        (RunnerRole::Committee, _) => Some(VOTE_LEN),
        (RunnerRole::Aggregator, _) => Some(AGGREGATE_LEN),
        (RunnerRole::SyncCommitteeContribution, _) => Some(CONTRIBUTIONS_LEN),
        (RunnerRole::AggregatorCommittee, Executor::Committee { registered, .. }) => {
            let validators = registered.saturating_add(NEW_VALIDATORS);
            Some(AGGREGATES_LEN.saturating_add(validators.saturating_mul(AGGREGATOR_LEN)))
        }
        _ => None,
    }
}
