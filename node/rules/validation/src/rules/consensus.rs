//! Rules 30 to 55, for QBFT messages.

use types::message::full_data_root;
use types::{QbftMessage, QbftMessageType, Round, SignedSsvMessage, Thresholds, leader};

use super::ResolvedMessage;
use super::weight::{is_overweight_round_change, is_value_too_long};
use crate::refusal::{Refusal, Result};
use crate::seen::{EarlierMessages, Observation};

/// Rules 31 to 45; the caller checks 30.
pub(super) fn examine(subject: &ResolvedMessage<'_>, message: &QbftMessage) -> Result<Observation> {
    let max_round = subject.role_rules()?.max_round.ok_or(Refusal::UnexpectedConsensus)?;
    check_signers_and_data(subject, message)?;
    check_header(subject, message, max_round)?;
    let justifications = decode_justifications(message)?;
    check_shape(subject, message, &justifications)?;
    check_leader(subject, message)?;
    Ok(Observation::of_consensus(subject.message, message))
}

/// Rules 46 to 55.
pub(super) fn judge(
    subject: &ResolvedMessage<'_>,
    message: &QbftMessage,
    before: &EarlierMessages<'_>,
) -> Result<()> {
    before.check_step_is_new()?;
    round_is_plausible(subject, message)?;
    before.check_slot_order()?;
    subject.duty_exists(message.height, None)?;
    subject.arrived_in_time(message.height)?;
    before.check_duty_limit()?;
    before.check_first_version()
}

/// Rules 31 to 35: checks the number of signers and the full data.
fn check_signers_and_data(subject: &ResolvedMessage<'_>, message: &QbftMessage) -> Result<()> {
    let signers = subject.message.operator_ids.len();
    let full_data = &subject.message.full_data;
    if signers > 1 {
        if message.msg_type != QbftMessageType::Commit {
            return Err(Refusal::NonDecidedWithMultipleSigners);
        }
        if !Thresholds::of_size(subject.assignee.operators.len()).has_quorum(signers) {
            return Err(Refusal::DecidedNotEnoughSigners);
        }
    }
    let is_prepare_or_commit = match message.msg_type {
        QbftMessageType::Prepare => true,
        QbftMessageType::Commit => signers == 1,
        QbftMessageType::Proposal | QbftMessageType::RoundChange | QbftMessageType::Other(_) => false,
    };
    if is_prepare_or_commit && !full_data.is_empty() {
        return Err(Refusal::PrepareOrCommitWithFullData);
    }
    if is_value_too_long(subject) {
        return Err(Refusal::Overweight);
    }
    if !full_data.is_empty() && full_data_root(full_data) != message.root {
        return Err(Refusal::InvalidHash);
    }
    Ok(())
}

/// Whether a message is useless without its full data. That is unsigned, so a relaying peer could strip it,
/// and the real message would then count as a duplicate.
fn needs_full_data(message: &QbftMessage, signers: usize) -> bool {
    match message.msg_type {
        QbftMessageType::Proposal => true,
        QbftMessageType::Commit => signers > 1,
        QbftMessageType::RoundChange => message.is_prepared_round_change(),
        QbftMessageType::Prepare | QbftMessageType::Other(_) => false,
    }
}

/// Rules 36 to 40; the caller has checked 38.
fn check_header(subject: &ResolvedMessage<'_>, message: &QbftMessage, max_round: Round) -> Result<()> {
    if let QbftMessageType::Other(_) = message.msg_type {
        return Err(Refusal::UnknownQbftType);
    }
    if message.round == Round::NONE {
        return Err(Refusal::ZeroRound);
    }
    if message.round > max_round {
        return Err(Refusal::RoundTooHigh);
    }
    if message.message_id() != Some(subject.message_id()) {
        return Err(Refusal::MismatchedIdentifier);
    }
    Ok(())
}

/// Rules 41 to 44. Returns the messages of both justifications, which are not verified here.
fn decode_justifications(message: &QbftMessage) -> Result<Vec<SignedSsvMessage>> {
    let (proposal, round_change) = (QbftMessageType::Proposal, QbftMessageType::RoundChange);
    let prepares = message.prepare_justifications().map_err(|_| Refusal::MalformedPrepareJustifications)?;
    if !prepares.is_empty() && message.msg_type != proposal {
        return Err(Refusal::UnexpectedPrepareJustifications);
    }
    let round_changes =
        message.round_change_justifications().map_err(|_| Refusal::MalformedRoundChangeJustifications)?;
    if !round_changes.is_empty() && message.msg_type != proposal && message.msg_type != round_change {
        return Err(Refusal::UnexpectedRoundChangeJustifications);
    }
    Ok(prepares.into_iter().chain(round_changes).collect())
}

/// The rest of rule 44: what no honest operator sends, but nodes before ssv 2.5.2 relay. It is only ignored,
/// so it is looked at after the rules of form that reject.
fn check_shape(
    subject: &ResolvedMessage<'_>,
    message: &QbftMessage,
    justifications: &[SignedSsvMessage],
) -> Result<()> {
    if is_overweight_round_change(subject, message) {
        return Err(Refusal::Overweight);
    }
    if message.is_commit_with_data_round() {
        return Err(Refusal::UnexpectedDataRound);
    }
    if justifications.iter().any(|justification| !justification.full_data.is_empty()) {
        return Err(Refusal::JustificationWithFullData);
    }
    if subject.message.full_data.is_empty() && needs_full_data(message, subject.message.operator_ids.len()) {
        return Err(Refusal::MissingValue);
    }
    Ok(())
}

/// Rule 45.
fn check_leader(subject: &ResolvedMessage<'_>, message: &QbftMessage) -> Result<()> {
    if message.msg_type != QbftMessageType::Proposal {
        return Ok(());
    }
    let expected = leader(subject.forks.ssv, subject.assignee.operators, message.height, message.round);
    if subject.message.operator_ids.first().copied() != expected {
        return Err(Refusal::SignerNotLeader);
    }
    Ok(())
}

/// Rule 50: a single signer's round must not be far ahead of the clock. Decided messages, and the two rounds
/// of a block proposal, are exempt.
fn round_is_plausible(subject: &ResolvedMessage<'_>, message: &QbftMessage) -> Result<()> {
    if subject.message.operator_ids.len() > 1 {
        return Ok(());
    }
    let rules = subject.context.rules;
    let since_slot =
        subject.inbound.received_at_millis.saturating_sub(rules.slot_start_millis(message.height));
    let estimated = rules.network.estimated_round(subject.forks, subject.role(), since_slot);
    if estimated.is_some_and(|estimated| message.round > estimated.next()) {
        return Err(Refusal::EstimatedRoundTooFar);
    }
    Ok(())
}
