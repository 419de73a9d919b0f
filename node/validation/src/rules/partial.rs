//! Rules 57 to 75: one operator's partial signatures.

use types::rules::{GossipLimits, SlotForks};
use types::{PartialSignatureMessages, PartialSignatureType, RunnerRole, SsvFork};

use super::Subject;
use super::address::Executor;
use crate::refusal::{Refusal, Result};
use crate::seen::{Before, BuilderMessage, Observation, Phase};

/// Rules 57 and 59 to 65 (from Gloas on 75 too, for one validator), and what rules 72 to 75 will say; rule 58 is the caller's.
pub(super) fn examine(
    subject: &Subject<'_>,
    bundle: &PartialSignatureMessages,
) -> Result<(Observation, Result<()>)> {
    data_fits(subject)?;
    kind(subject, bundle)?;
    if bundle.messages.is_empty() {
        return Err(Refusal::NoPartialSignatures);
    }
    let count = count(subject, bundle);
    if subject.forks.beacon.is_gloas() && !subject.role().is_committee_role() {
        count?;
        is_of_one_validator(bundle)?;
    }
    entries(subject, bundle)?;
    Ok((observation(bundle), count))
}

/// From Gloas on, one validator's bundle is looked at as a whole before its validator is.
fn is_of_one_validator(bundle: &PartialSignatureMessages) -> Result<()> {
    let mut indices = bundle.messages.iter().map(|entry| entry.validator_index);
    let first = indices.next();
    if indices.any(|index| Some(index) != first) {
        return Err(Refusal::InconsistentValidators);
    }
    Ok(())
}

/// Rules 66 to 71.
pub(super) fn judge(
    subject: &Subject<'_>,
    bundle: &PartialSignatureMessages,
    before: &Before<'_>,
) -> Result<()> {
    before.slot_is_not_behind()?;
    subject.duty_exists(bundle.slot, Some(bundle.msg_type))?;
    before.step_is_new()?;
    subject.arrived_in_time(bundle.slot)?;
    before.duty_is_within_limit()?;
    before.is_first_version()
}

/// Rule 57.
pub(super) fn data_fits(subject: &Subject<'_>) -> Result<()> {
    let limit = GossipLimits::of(subject.forks).max_partial_signatures_len;
    if subject.message.ssv_message.data.len() > limit {
        return Err(Refusal::PartialSignaturesTooBig);
    }
    Ok(())
}

/// Rules 59 to 62.
fn kind(subject: &Subject<'_>, bundle: &PartialSignatureMessages) -> Result<()> {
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

/// Everything but the last phase counts as before consensus, as in the reference.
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
fn entries(subject: &Subject<'_>, bundle: &PartialSignatureMessages) -> Result<()> {
    let signer = subject.message.operator_ids.first().copied();
    for entry in &bundle.messages {
        if Some(entry.signer) != signer {
            return Err(Refusal::InconsistentSigners);
        }
        match subject.address.executor {
            Executor::Validator(_, index) if entry.validator_index != index => {
                return Err(Refusal::ValidatorIndexMismatch);
            }
            Executor::Validator(..) | Executor::Committee { .. } => {}
        }
    }
    Ok(())
}

/// How many entries a bundle may have, and how many of one validator.
struct CountLimits {
    entries: usize,
    per_validator: usize,
    above_per_validator: Refusal,
}

/// Rules 72 to 75.
fn count(subject: &Subject<'_>, bundle: &PartialSignatureMessages) -> Result<()> {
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

fn count_limits(subject: &Subject<'_>, kind: PartialSignatureType) -> CountLimits {
    let validators = match subject.address.executor {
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
        // One attestation each, and one sync committee message for those that are in it.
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
