//! Determines whether a block includes our duties, as a pure comparison of the block with the ledger.
//!
//! * An attestation is included in the first block that has the validator's aggregation bit, no matter who
//!   submitted it. The bit is trusted only if the canonical chain has the validator at the committee position
//!   that its duty names, since a reorg can reshuffle an epoch. Head and target votes are correct if they
//!   match the canonical blocks at its slot and at its epoch's start. The source vote is always correct, or
//!   the block would be invalid.
//! * A sync committee message can only be in the next slot's block, and all of the validator's bits must be
//!   set.
//! * An exit is included in the block that names its validator.
//! * A proposal is included if the canonical block of its slot was proposed by its validator.
//! * Aggregates and contributions cannot be identified in blocks, because their bits are merged with others.
//!   Registrations never appear in blocks.
//!
//! A record is finalized an epoch after its slot; a duty that was submitted but not seen gets a warning.

use beacon::Bid;
use duty::Warning;
use journal::{DutyRecord, DutyRole, Figures, Inclusion, Outcome};
use types::beacon::AttestationData;
use types::{CommitteeIndex, Root, SignatureBytes, Slot, ValidatorDuty, ValidatorIndex};

use crate::ledger::LedgerEntry;
use crate::ledger::canonical_chain::CanonicalChain;

/// The parts of a beacon block that show which duties it includes.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Block {
    pub root: Root,
    pub slot: Slot,
    pub parent: Root,
    pub proposer: ValidatorIndex,
    pub attestations: Vec<BlockAttestation>,
    /// The bits of the sync aggregate, by position in the sync committee.
    pub sync_seats: Vec<bool>,
    /// The validators whose voluntary exits the block includes.
    pub exits: Vec<ValidatorIndex>,
    pub bid: Option<Bid>,
}

/// An aggregate attestation included in a block.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct BlockAttestation {
    pub data: AttestationData,
    /// The beacon committees whose aggregation bits are concatenated in `bits`.
    pub committees: Vec<CommitteeIndex>,
    pub bits: Vec<bool>,
    pub signature: SignatureBytes,
}

/// The members of each beacon committee of one slot on the canonical chain, by committee index.
pub(crate) type Committees = Vec<Vec<ValidatorIndex>>;

/// The result of looking up a validator's bit in an aggregate attestation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum AggregationBit {
    Yes,
    No,
    /// The validator's aggregation bit cannot be located, because the beacon committees are unknown or their
    /// sizes do not match the length of the bitfield.
    Unknown,
    /// On the canonical chain, the validator has a different beacon committee position than its duty states.
    /// The duty came from a branch that was reorged out.
    Reassigned,
}

impl BlockAttestation {
    /// Looks up the aggregation bit of the duty's validator.
    fn aggregation_bit(&self, duty: &ValidatorDuty, committees: Option<&Committees>) -> AggregationBit {
        if self.data.slot != duty.slot {
            return AggregationBit::No;
        }
        if committees.is_some_and(|committees| !is_at_assigned_position(duty, committees)) {
            return AggregationBit::Reassigned;
        }
        let Some(nth) = self.committees.iter().position(|index| *index == duty.committee_index) else {
            return AggregationBit::No;
        };
        let Some(offset) = self.bit_offset(nth, duty, committees) else { return AggregationBit::Unknown };
        match offset.checked_add(duty.validator_committee_index) {
            Some(bit) if self.is_bit_set(bit) => AggregationBit::Yes,
            Some(_) | None => AggregationBit::No,
        }
    }

    /// Returns the offset in the aggregation bits at which the attestation's `nth` beacon committee begins.
    /// Returns `None` if the committee sizes are unknown or do not match the length of the bitfield.
    fn bit_offset(&self, nth: usize, duty: &ValidatorDuty, committees: Option<&Committees>) -> Option<u64> {
        let size_of = |index: &CommitteeIndex| {
            if self.committees.len() == 1 {
                return Some(duty.committee_length);
            }
            u64::try_from(committee_members(committees?, *index)?.len()).ok()
        };
        let sum = |committees: &[CommitteeIndex]| {
            committees.iter().try_fold(0_u64, |sum, index| sum.checked_add(size_of(index)?))
        };
        let all = sum(&self.committees)?;
        let fits = usize::try_from(all).is_ok_and(|all| all == self.bits.len());
        if fits { sum(self.committees.get(..nth)?) } else { None }
    }

    /// Returns `true` if the aggregation bit at `index` is set.
    fn is_bit_set(&self, index: u64) -> bool {
        usize::try_from(index).ok().and_then(|index| self.bits.get(index)).copied().unwrap_or_default()
    }

    /// Returns `true` if the attestation spans several beacon committees. Their sizes are then needed to
    /// locate a validator's aggregation bit.
    pub(crate) const fn needs_committee_sizes(&self) -> bool {
        self.committees.len() > 1
    }
}

/// Returns the validators of the beacon committee with this index.
pub(super) fn committee_members(
    committees: &Committees,
    index: CommitteeIndex,
) -> Option<&Vec<ValidatorIndex>> {
    committees.get(usize::try_from(index.get()).ok()?)
}

/// Returns `true` if `committees` has the validator at the beacon committee position that its duty states.
fn is_at_assigned_position(duty: &ValidatorDuty, committees: &Committees) -> bool {
    let place = usize::try_from(duty.validator_committee_index).ok();
    let seated = committee_members(committees, duty.committee_index).and_then(|members| members.get(place?));
    seated == Some(&duty.validator_index)
}

/// The result of checking whether a block includes one duty, with any warnings, such as a wrong head vote.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct InclusionResult {
    pub included: Option<Inclusion>,
    pub warnings: Vec<Warning>,
}

impl InclusionResult {
    /// Stores this inclusion result in the duty's record. The block was seen `micros` after the start of the
    /// duty's slot.
    pub(crate) fn write_to_record(self, record: &mut DutyRecord, micros: u64) {
        record.micros.included = self.included.map(|_| micros);
        record.included = self.included;
        record.warnings.retain(|name| !is_inclusion_warning(name));
        record.warnings.extend(self.warnings.iter().map(|warning| warning.name().to_owned()));
    }
}

/// Checks which of our duties the newest canonical block includes. Holds that block, the recent canonical
/// block roots and the beacon committees.
#[derive(Clone, Copy)]
pub(crate) struct InclusionCheck<'a> {
    pub block: &'a Block,
    pub window: &'a CanonicalChain,
    /// The beacon committees of the slot whose duties are checked, if known.
    pub committees: Option<&'a Committees>,
    pub slots_per_epoch: u64,
}

impl InclusionCheck<'_> {
    /// Checks whether the block includes a duty. Returns `None` if there is nothing new to record.
    pub(crate) fn check(&self, entry: &LedgerEntry) -> Option<InclusionResult> {
        if entry.record.included.is_some() {
            return None;
        }
        match entry.record.role {
            DutyRole::Attester => self.check_attestation(&entry.duty),
            DutyRole::SyncCommittee => self.check_sync_message(&entry.duty),
            DutyRole::Proposer => self.check_proposal(&entry.duty),
            DutyRole::VoluntaryExit => {
                self.result_if_included(self.block.exits.contains(&entry.record.validator_index))
            }
            DutyRole::Aggregator
            | DutyRole::SyncCommitteeContribution
            | DutyRole::ValidatorRegistration
            | DutyRole::PayloadAttester
            | DutyRole::ProposerPreferences => None,
        }
    }

    /// Looks for the validator's attestation in the block. Returns `None` if it is absent and there is
    /// nothing to warn about.
    fn check_attestation(&self, duty: &ValidatorDuty) -> Option<InclusionResult> {
        let mut warning = None;
        for attestation in &self.block.attestations {
            match attestation.aggregation_bit(duty, self.committees) {
                AggregationBit::Yes => return Some(self.attestation_result(&attestation.data)),
                AggregationBit::No => {}
                AggregationBit::Unknown => warning = Some(Warning::NotChecked),
                AggregationBit::Reassigned => warning = Some(Warning::Reassigned),
            }
        }
        warning.map(|warning| InclusionResult { included: None, warnings: vec![warning] })
    }

    /// Returns the inclusion result of an attestation that is in the block, with warnings if it was included
    /// late or has a wrong head or target.
    fn attestation_result(&self, data: &AttestationData) -> InclusionResult {
        let is_right = |slot: Slot, root: Root| self.window.block_at(slot).map(|right| right == root);
        let target_slot = Slot(data.target.epoch.get().saturating_mul(self.slots_per_epoch));
        let (head, target) =
            (is_right(data.slot, data.beacon_block_root), is_right(target_slot, data.target.root));
        let warnings = [
            (self.window.has_block_between(data.slot.next(), self.block.slot), Warning::IncludedLate),
            (head == Some(false), Warning::WrongHead),
            (target == Some(false), Warning::WrongTarget),
        ];
        let included = Inclusion { head, target, source: Some(true), ..inclusion_in_block(self.block) };
        let warnings = warnings.into_iter().filter(|(is_so, _)| *is_so).map(|(_, warning)| warning);
        InclusionResult { included: Some(included), warnings: warnings.collect() }
    }

    /// Checks whether the block includes the validator's sync committee message. Returns `None` unless the
    /// block is in the slot after the duty and all of the validator's sync committee bits are set.
    fn check_sync_message(&self, duty: &ValidatorDuty) -> Option<InclusionResult> {
        let sat = |seat: &u64| {
            let seat = usize::try_from(*seat).ok();
            seat.and_then(|seat| self.block.sync_seats.get(seat)).copied().unwrap_or_default()
        };
        let is_in =
            self.block.slot == duty.slot.next() && duty.validator_sync_committee_indices.iter().all(sat);
        // A sync aggregate is verified against the block's parent, so every included message has the correct
        // head.
        let included = Inclusion { head: Some(true), ..inclusion_in_block(self.block) };
        is_in.then(|| InclusionResult { included: Some(included), warnings: Vec::new() })
    }

    /// Checks whether the block is this duty's proposal. Returns `None` if its slot or proposer differs.
    fn check_proposal(&self, duty: &ValidatorDuty) -> Option<InclusionResult> {
        self.result_if_included(self.block.slot == duty.slot && self.block.proposer == duty.validator_index)
    }

    /// Returns an "included in this block" result without warnings if `is_in` is `true`.
    fn result_if_included(&self, is_in: bool) -> Option<InclusionResult> {
        is_in.then(|| included_in(self.block))
    }
}

/// Returns the result for a duty without votes that is in `block`.
pub(crate) const fn included_in(block: &Block) -> InclusionResult {
    InclusionResult { included: Some(inclusion_in_block(block)), warnings: Vec::new() }
}

/// Returns the record of a duty's inclusion in `block`. Whether its head, target and source votes are correct
/// is left unknown.
const fn inclusion_in_block(block: &Block) -> Inclusion {
    Inclusion { slot: block.slot, block_root: block.root, head: None, target: None, source: None }
}

/// Marks a duty as not included if the block that included it was reorged out. `from` is the first reorged
/// slot. Returns `true` if the record changed.
pub(crate) fn revert_inclusions(record: &mut DutyRecord, from: Slot) -> bool {
    let is_gone = record.included.is_some_and(|included| included.slot >= from);
    if is_gone {
        record.included = None;
        record.micros.included = None;
        if let Some(block) = &mut record.block {
            block.payload = None;
        }
        record.warnings.retain(|name| !is_inclusion_warning(name));
    }
    is_gone
}

/// Finalizes a duty's record an epoch after its slot and adds it to the metrics. Returns `true` if the record
/// changed.
///
/// A duty is reported as not included only if we checked the blocks of at least half an epoch after its slot.
/// Otherwise, for example after a beacon node outage, it is reported as not checked.
pub(crate) fn finalize_record(
    record: &mut DutyRecord,
    window: &CanonicalChain,
    slots_per_epoch: u64,
    figures: &mut Figures,
) -> bool {
    let before = record.warnings.len();
    let enough = record.slot.saturating_add(slots_per_epoch / 2);
    let has_looked = window.is_known_since(record.slot) && window.tip_slot() >= Some(enough);
    if record.included.is_some() {
        figures.include(record.role);
    } else if record.outcome != Outcome::Submitted {
        // A duty that was not submitted is not expected on chain, so remove the warnings about its inclusion.
        // Keep only the `Reassigned` warning: it says that a reorg changed the validator's assignment, which
        // may explain why the duty failed.
        record.warnings.retain(|name| !is_inclusion_warning(name) || name == Warning::Reassigned.name());
    } else if !record.warnings.iter().any(|name| is_inclusion_warning(name))
        && let Some(missing) = not_included_warning(record, window)
    {
        let warning = if has_looked { missing } else { Warning::NotChecked };
        record.warnings.push(warning.name().to_owned());
    }
    for warning in &record.warnings {
        figures.warn(record.role, warning);
    }
    record.warnings.len() != before
}

/// Returns `true` if the named warning is about a duty's inclusion on chain. Unknown names count too. Such
/// warnings are replaced when a later block is checked, whereas warnings from running the duty are kept.
fn is_inclusion_warning(name: &str) -> bool {
    Warning::from_name(name).is_none_or(Warning::is_found_on_chain)
}

/// Returns the warning for a duty that was submitted but not included in any block. Returns `None` for roles
/// whose inclusion cannot be seen in blocks.
fn not_included_warning(record: &DutyRecord, window: &CanonicalChain) -> Option<Warning> {
    let next = record.slot.next();
    match record.role {
        DutyRole::Attester | DutyRole::VoluntaryExit => Some(Warning::NotIncluded),
        DutyRole::SyncCommittee if window.has_block_between(next, next.next()) => Some(Warning::NotIncluded),
        DutyRole::SyncCommittee => Some(Warning::NoNextBlock),
        DutyRole::Proposer => Some(Warning::NotCanonical),
        DutyRole::Aggregator
        | DutyRole::SyncCommitteeContribution
        | DutyRole::ValidatorRegistration
        | DutyRole::PayloadAttester
        | DutyRole::ProposerPreferences => None,
    }
}

#[cfg(test)]
mod tests;
