//! Rules 57 to 75: one operator's partial signatures.

use types::rules::{GossipLimits, SlotForks};
use types::{PartialSignatureMessages, PartialSignatureType, RunnerRole, SsvFork};

use super::ResolvedMessage;
use super::address::Executor;
use crate::refusal::{Refusal, Result};
use crate::seen::{BuilderMessage, EarlierMessages, Observation, Phase};

/// Applies rules 57 and 59 to 65 (from Gloas on also 75, for one validator), and precomputes 72 to 75. The
/// caller checks 58.
pub(super) fn examine(
    subject: &ResolvedMessage<'_>,
    bundle: &PartialSignatureMessages,
) -> Result<(Observation, Result<()>)> {
    check_data_size(subject)?;
    check_signer_and_type(subject, bundle)?;
    if bundle.messages.is_empty() {
        return Err(Refusal::NoPartialSignatures);
    }
    let count = check_counts(subject, bundle);
    if subject.forks.beacon.is_gloas() && !subject.role().is_committee_role() {
        count?;
        check_single_validator(bundle)?;
    }
    check_entries(subject, bundle)?;
    Ok((observation(bundle), count))
}

/// Checks that all entries name one validator. From Gloas on, this precedes rule 65.
fn check_single_validator(bundle: &PartialSignatureMessages) -> Result<()> {
    let mut indices = bundle.messages.iter().map(|entry| entry.validator_index);
    let first = indices.next();
    if indices.any(|index| Some(index) != first) {
        return Err(Refusal::InconsistentValidators);
    }
    Ok(())
}

/// Rules 66 to 71.
pub(super) fn judge(
    subject: &ResolvedMessage<'_>,
    bundle: &PartialSignatureMessages,
    before: &EarlierMessages<'_>,
) -> Result<()> {
    before.check_slot_order()?;
    subject.duty_exists(bundle.slot, Some(bundle.msg_type))?;
    before.check_step_is_new()?;
    subject.arrived_in_time(bundle.slot)?;
    before.check_duty_limit()?;
    before.check_first_version()
}

/// Rule 57.
pub(super) fn check_data_size(subject: &ResolvedMessage<'_>) -> Result<()> {
    let limit = GossipLimits::of(subject.forks).max_partial_signatures_len;
    if subject.message.ssv_message.data.len() > limit {
        return Err(Refusal::PartialSignaturesTooBig);
    }
    Ok(())
}

/// Rules 59 to 62.
fn check_signer_and_type(subject: &ResolvedMessage<'_>, bundle: &PartialSignatureMessages) -> Result<()> {
    if subject.message.operator_ids.len() != 1 {
        return Err(Refusal::PartialSignatureOneSigner);
    }
    if !subject.message.full_data.is_empty() {
        return Err(Refusal::FullDataNotInConsensus);
    }
    if !exists_in(bundle.msg_type, subject.forks) {
        return Err(Refusal::InvalidPartialSignatureType);
    }
    if !subject.role_rules()?.partial_types.contains(&bundle.msg_type) {
        return Err(Refusal::PartialSignatureTypeRoleMismatch);
    }
    Ok(())
}

const fn exists_in(kind: PartialSignatureType, forks: SlotForks) -> bool {
    match kind {
        PartialSignatureType::PostConsensus
        | PartialSignatureType::Randao
        | PartialSignatureType::VoluntaryExit => true,
        PartialSignatureType::SelectionProof | PartialSignatureType::ContributionProofs => {
            matches!(forks.ssv, SsvFork::Alan)
        }
        PartialSignatureType::AggregatorCommittee => matches!(forks.ssv, SsvFork::Boole),
        PartialSignatureType::ValidatorRegistration => !forks.beacon.is_gloas(),
        PartialSignatureType::PayloadAttestation
        | PartialSignatureType::ProposerPreferences
        | PartialSignatureType::BuilderRequestAuth => forks.beacon.is_gloas(),
        PartialSignatureType::Other(_) => false,
    }
}

/// Classifies the message. As in ssv 2.3, other types count as pre-consensus.
fn observation(bundle: &PartialSignatureMessages) -> Observation {
    let builder_roots = |kind| {
        let roots = bundle.messages.iter().map(|entry| entry.signing_root).collect();
        Observation::BuilderRoots { kind, roots }
    };
    match bundle.msg_type {
        PartialSignatureType::PostConsensus => Observation::PartialSignatures(Phase::PostConsensus),
        PartialSignatureType::ProposerPreferences => builder_roots(BuilderMessage::Preferences),
        PartialSignatureType::BuilderRequestAuth => builder_roots(BuilderMessage::Authorisation),
        PartialSignatureType::Randao
        | PartialSignatureType::SelectionProof
        | PartialSignatureType::ContributionProofs
        | PartialSignatureType::ValidatorRegistration
        | PartialSignatureType::VoluntaryExit
        | PartialSignatureType::AggregatorCommittee
        | PartialSignatureType::PayloadAttestation
        | PartialSignatureType::Other(_) => Observation::PartialSignatures(Phase::PreConsensus),
    }
}

/// Rules 64 and 65, entry by entry.
fn check_entries(subject: &ResolvedMessage<'_>, bundle: &PartialSignatureMessages) -> Result<()> {
    let signer = subject.message.operator_ids.first().copied();
    for entry in &bundle.messages {
        if Some(entry.signer) != signer {
            return Err(Refusal::InconsistentSigners);
        }
        match subject.assignee.executor {
            Executor::Validator(_, index) if entry.validator_index != index => {
                return Err(Refusal::ValidatorIndexMismatch);
            }
            Executor::Validator(..) | Executor::Committee { .. } => {}
        }
    }
    Ok(())
}

/// Max partial signatures per message, and per validator in it.
struct CountLimits {
    entries: usize,
    per_validator: usize,
    above_per_validator: Refusal,
}

/// Rules 72 to 75.
fn check_counts(subject: &ResolvedMessage<'_>, bundle: &PartialSignatureMessages) -> Result<()> {
    let limits = count_limits(subject, bundle.msg_type);
    if bundle.messages.len() > limits.entries {
        return Err(Refusal::TooManyPartialSignatures);
    }
    if bundle.messages.len() <= limits.per_validator {
        return Ok(());
    }
    let mut indices: Vec<_> = bundle.messages.iter().map(|entry| entry.validator_index).collect();
    indices.sort_unstable();
    if indices.chunk_by(PartialEq::eq).any(|of_one| of_one.len() > limits.per_validator) {
        return Err(limits.above_per_validator);
    }
    Ok(())
}

fn count_limits(subject: &ResolvedMessage<'_>, kind: PartialSignatureType) -> CountLimits {
    let validators = match subject.assignee.executor {
        Executor::Committee { registered, .. } => registered,
        Executor::Validator(..) => 1,
    };
    let is_gloas = subject.forks.beacon.is_gloas();
    let members = subject.context.rules.network.preset.sync_committee_size();
    let sync_committee = usize::try_from(members).unwrap_or(usize::MAX);
    let of_one = |entries| CountLimits {
        entries,
        per_validator: entries,
        above_per_validator: Refusal::TooManyPartialSignatures,
    };
    match subject.role() {
        // One attestation per validator, and one message per sync committee member.
        RunnerRole::Committee => CountLimits {
            entries: validators.saturating_mul(2).min(validators.saturating_add(sync_committee)),
            per_validator: 2,
            above_per_validator: Refusal::TripleValidatorIndex,
        },
        // One aggregation, and one contribution for each of four subnets.
        RunnerRole::AggregatorCommittee => CountLimits {
            entries: validators
                .saturating_mul(5)
                .min(validators.saturating_add(sync_committee.saturating_mul(4))),
            per_validator: 5,
            above_per_validator: Refusal::SextupleValidatorIndex,
        },
        RunnerRole::SyncCommitteeContribution => of_one(13),
        // The block, and the envelope of its payload.
        RunnerRole::Proposer if is_gloas && kind == PartialSignatureType::PostConsensus => of_one(2),
        RunnerRole::ProposerPreferences if kind == PartialSignatureType::BuilderRequestAuth => {
            of_one(BuilderMessage::Authorisation.limit())
        }
        RunnerRole::Aggregator
        | RunnerRole::Proposer
        | RunnerRole::ValidatorRegistration
        | RunnerRole::VoluntaryExit
        | RunnerRole::PayloadAttester
        | RunnerRole::ProposerPreferences
        | RunnerRole::Other(_) => of_one(1),
    }
}
