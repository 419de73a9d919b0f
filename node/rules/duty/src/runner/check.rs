//! The QBFT value checks of proposals and aggregation duties, in the order of ssv-spec
//! (`ssv/value_check.go`).
//!
//! For a single-validator duty:
//!
//! 1. The consensus data decodes (`ProposerConsensusDataDecode`; no code in Alan).
//! 2. The data is valid in itself (`QbftValueInvalid`, whatever the fault).
//! 3. The duty's epoch is at most one ahead of the clock (`DutyEpochTooFarFuture`).
//! 4. The role, public key and index are those of our duty (`WrongBeaconRoleType`, `WrongValidatorPubkey`,
//!    `WrongValidatorIndex`).
//! 5. The slot is that of our duty (no code).
//! 6. For a proposal, our share has signed no block at or after this slot.
//! 7. An aggregate or sync contributions belong to the duty: see [`super::aggregate_check`].
//!
//! For an aggregator committee duty, the data decodes (`AggCommConsensusDataDecode`) and is valid in itself
//! (the other `AggComm` codes).
//!
//! The fork named in the data's `version` field must be Gloas if, and only if, the slot is in Gloas
//! (`QbftValueInvalid`); sync contributions may also name Altair. From Gloas on, proposals have their own
//! rules: see [`super::proposal_check`].
//!
//! Rule 7 does not apply to an aggregator committee duty, because refusing its value would also fail the
//! committee's other validators. There we sign the first of two contributions for one subcommittee.

use qbft::{ValueCheck, ValueRefusal};
use types::consensus_data::{AggregatorCommitteeConsensusData, ProposerConsensusData};
use types::{
    BeaconFork, BeaconRole, DataVersion, Decode, Mainnet, Minimal, Preset, PresetName, PublicKeyBytes,
    RefusalCode, Slot, SsvFork, ValidatorDuty, ValidatorIndex,
};

use super::setup::ValueCheckContext;
use super::{aggregate_check, proposal_check};
use crate::refusal::{refuse_value, refuse_without_code};

/// The QBFT value check of a single-validator duty: a block proposal, an aggregate or sync contributions.
#[derive(Debug, Clone)]
pub struct DutyValueCheck {
    /// Alan or Boole.
    pub fork: SsvFork,
    /// The beacon fork of the duty's slot.
    pub beacon_fork: BeaconFork,
    /// The beacon chain preset, which sets the sizes of SSZ containers.
    pub preset: PresetName,
    /// The role that the duty in a proposed value must have.
    pub role: BeaconRole,
    /// The public key of our duty's validator.
    pub public_key: PublicKeyBytes,
    /// The index of our duty's validator.
    pub validator: ValidatorIndex,
    /// The slot of our duty.
    pub slot: Slot,
    /// What the check needs beyond the duty.
    pub context: ValueCheckContext,
}

impl DutyValueCheck {
    /// Checks whether we may accept a proposed QBFT value: runs ssv-spec's value check on the decoded
    /// consensus data.
    ///
    /// # Errors
    /// Returns the refusal for the first rule that the value breaks.
    pub fn check_consensus_data(&self, data: &ProposerConsensusData) -> Result<(), ValueRefusal> {
        let valid = match self.fork {
            SsvFork::Alan => data.validate_alan(self.preset).is_ok(),
            SsvFork::Boole => data.validate(self.preset).is_ok(),
        };
        if !valid {
            return refuse_value(RefusalCode::QbftValueInvalid, "invalid duty data");
        }
        // Contributions have one encoding in all forks. Anchor 1.5.0-rc.1 and ssv 3.0.0-unstable.1 name
        // Altair for it at Gloas slots too, where ssv-spec wants Gloas.
        let is_contribution = self.role == BeaconRole::SyncCommitteeContribution;
        if !(is_contribution && data.version == DataVersion::Altair) {
            check_data_version(self.beacon_fork, data.version)?;
        }
        self.check_epoch(&data.duty)?;
        self.check_role(&data.duty)?;
        self.check_validator(&data.duty)?;
        self.check_slot(&data.duty)?;
        if self.role == BeaconRole::Proposer {
            return self.check_not_slashable(data);
        }
        match self.preset {
            PresetName::Mainnet => aggregate_check::check_aggregated::<Mainnet>(data),
            PresetName::Minimal => aggregate_check::check_aggregated::<Minimal>(data),
        }
    }

    /// Refuses a proposed value whose duty is for another slot than ours.
    pub(super) fn check_slot(&self, duty: &ValidatorDuty) -> Result<(), ValueRefusal> {
        if duty.slot != self.slot {
            return refuse_without_code("the duty is for a different slot");
        }
        Ok(())
    }

    /// Refuses a proposed value whose duty is more than one epoch after the current epoch.
    pub(super) fn check_epoch(&self, duty: &ValidatorDuty) -> Result<(), ValueRefusal> {
        let epoch = duty.slot.get().checked_div(self.preset.slots_per_epoch()).unwrap_or(0);
        if epoch > self.context.current_epoch.get().saturating_add(1) {
            return refuse_value(RefusalCode::DutyEpochTooFarFuture, "the duty is too far in the future");
        }
        Ok(())
    }

    /// Refuses a proposed value whose duty has a different beacon role from our duty.
    fn check_role(&self, duty: &ValidatorDuty) -> Result<(), ValueRefusal> {
        if duty.role != self.role {
            return refuse_value(RefusalCode::WrongBeaconRoleType, "the duty has a different role");
        }
        Ok(())
    }

    /// Refuses a proposed value whose duty has a different validator public key or index from our duty.
    pub(super) fn check_validator(&self, duty: &ValidatorDuty) -> Result<(), ValueRefusal> {
        if duty.public_key != self.public_key {
            return refuse_value(RefusalCode::WrongValidatorPubkey, "the duty is for a different validator");
        }
        if duty.validator_index != self.validator {
            let why = "the duty has a different validator index";
            return refuse_value(RefusalCode::WrongValidatorIndex, why);
        }
        Ok(())
    }

    /// Refuses a proposed block if our share has already signed a block at the same or a later slot.
    fn check_not_slashable(&self, data: &ProposerConsensusData) -> Result<(), ValueRefusal> {
        let block = match data.block(self.preset) {
            Ok(block) => block,
            Err(code) => return refuse_value(code, "the block does not decode"),
        };
        let has_signed_as_late = self.context.highest_block.is_some_and(|highest| block.slot() <= highest);
        if has_signed_as_late {
            return refuse_without_code("the local share has already signed a block at or beyond this slot");
        }
        Ok(())
    }
}

/// Checks the fork that the consensus data names in its `version` field: from Gloas on it must be the
/// fork of the slot. Otherwise we would compute the signing root with the wrong fork's SSZ types. As in
/// ssv-spec, the forks before Gloas are not told apart.
fn check_data_version(fork: BeaconFork, version: DataVersion) -> Result<(), ValueRefusal> {
    let must_match = fork.is_gloas() || version.fork().is_some_and(BeaconFork::is_gloas);
    if must_match && version != fork.data_version() {
        return refuse_value(RefusalCode::QbftValueInvalid, "the data's fork does not match the slot");
    }
    Ok(())
}

impl ValueCheck for DutyValueCheck {
    /// Decodes a proposed QBFT value as the duty's consensus data, and runs the value check on it.
    fn check(&self, full_data: &[u8]) -> Result<(), ValueRefusal> {
        if self.beacon_fork.is_gloas() && self.role == BeaconRole::Proposer {
            return proposal_check::check_proposal(self, full_data);
        }
        if let Ok(data) = ProposerConsensusData::from_ssz_bytes(full_data) {
            return self.check_consensus_data(&data);
        }
        match self.fork {
            SsvFork::Alan => refuse_without_code("not validator consensus data"),
            SsvFork::Boole => {
                refuse_value(RefusalCode::ProposerConsensusDataDecode, "not proposer consensus data")
            }
        }
    }
}

/// The QBFT value check of an aggregator committee duty.
#[derive(Debug, Clone, Copy)]
pub struct AggregationCheck {
    /// The beacon chain preset, which sets the sizes of SSZ containers.
    pub preset: PresetName,
    /// The beacon fork of the duty's slot.
    pub beacon_fork: BeaconFork,
}

impl ValueCheck for AggregationCheck {
    /// Decodes a proposed QBFT value as the duty's consensus data, and runs the value check on it.
    fn check(&self, full_data: &[u8]) -> Result<(), ValueRefusal> {
        match self.preset {
            PresetName::Mainnet => check_aggregation::<Mainnet>(self.beacon_fork, full_data),
            PresetName::Minimal => check_aggregation::<Minimal>(self.beacon_fork, full_data),
        }
    }
}

/// Checks the QBFT value of an aggregator committee duty: it decodes, passes ssv-spec's validation, and names
/// Gloas as its fork if, and only if, the slot is in Gloas.
fn check_aggregation<P: Preset>(fork: BeaconFork, full_data: &[u8]) -> Result<(), ValueRefusal> {
    match AggregatorCommitteeConsensusData::<P>::from_ssz_bytes(full_data) {
        Ok(data) => data
            .validate()
            .map_err(|code| ValueRefusal::rule(code, "invalid committee aggregation data"))
            .and_then(|()| check_data_version(fork, data.version)),
        Err(_) => refuse_value(RefusalCode::AggCommConsensusDataDecode, "not committee aggregation data"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use types::beacon::{AggregateAndProofElectra, AttestationData, AttestationElectra};
    use types::consensus_data::ValidatorConsensusData;
    use types::{ByteList, Encode, Epoch, SignatureBytes};

    const BLOCK: &[u8] = include_bytes!("../../../types/src/beacon/block/fixtures/capella_blinded.ssz");

    fn data(change: impl FnOnce(&mut ProposerConsensusData)) -> Vec<u8> {
        let duty = ValidatorDuty::without_committee(
            BeaconRole::Proposer,
            PublicKeyBytes([7; 48]),
            ValidatorIndex(3),
            Slot(64),
        );
        let mut data = ProposerConsensusData {
            duty,
            version: DataVersion::Capella,
            data_ssz: ByteList::try_from(BLOCK).unwrap(),
        };
        change(&mut data);
        data.as_ssz_bytes()
    }

    fn check(fork: SsvFork, highest_block: Option<Slot>) -> DutyValueCheck {
        DutyValueCheck {
            fork,
            beacon_fork: BeaconFork::Fulu,
            preset: PresetName::Mainnet,
            role: BeaconRole::Proposer,
            public_key: PublicKeyBytes([7; 48]),
            validator: ValidatorIndex(3),
            slot: Slot(64),
            context: ValueCheckContext { current_epoch: Epoch(1), highest_block, fee_recipient: None },
        }
    }

    fn code(fork: SsvFork, bytes: &[u8]) -> Option<u64> {
        check(fork, None).check(bytes).err().map(|refusal| refusal.code.map_or(0, RefusalCode::code))
    }

    #[test]
    fn a_proposers_rules_in_their_order() {
        let boole = |change: fn(&mut ProposerConsensusData)| code(SsvFork::Boole, &data(change));
        assert_eq!(boole(|_| ()), None);
        assert_eq!(code(SsvFork::Boole, &[1, 2, 3]), Some(80));
        assert_eq!(boole(|d| d.data_ssz = ByteList::empty()), Some(64));
        assert_eq!(boole(|d| d.version = DataVersion::Altair), Some(64));
        // In Boole, data with another role is invalid in itself, so `WrongBeaconRoleType` is never returned.
        assert_eq!(boole(|d| d.duty.role = BeaconRole::Aggregator), Some(64));
        assert_eq!(
            boole(|d| {
                d.duty.slot = Slot(96);
                d.duty.public_key = PublicKeyBytes([8; 48]);
            }),
            Some(50)
        );
        // These slots are in the duty's epoch or the one before, but are not the duty's slot.
        for slot in [63, 65, 95] {
            assert_eq!(code(SsvFork::Boole, &data(|d| d.duty.slot = Slot(slot))), Some(0));
        }
        assert_eq!(
            boole(|d| {
                d.duty.public_key = PublicKeyBytes([8; 48]);
                d.duty.validator_index = ValidatorIndex(4);
            }),
            Some(53)
        );
        assert_eq!(boole(|d| d.duty.validator_index = ValidatorIndex(4)), Some(52));
        assert_eq!(code(SsvFork::Alan, &[1, 2, 3]), Some(0));
        assert_eq!(code(SsvFork::Alan, &data(|d| d.duty.role = BeaconRole::VoluntaryExit)), Some(64));
    }

    /// An aggregate of Electra has the same bytes as one of Gloas, but is signed under another root.
    #[test]
    fn data_are_of_gloas_at_its_slots_and_at_no_others() {
        let aggregate = AggregateAndProofElectra::<Mainnet> {
            aggregator_index: ValidatorIndex(3),
            aggregate: AttestationElectra {
                aggregation_bits: ssz::BitList::with_capacity(4).unwrap(),
                data: AttestationData { slot: Slot(64), ..AttestationData::default() },
                signature: SignatureBytes([1; 96]),
                committee_bits: ssz::BitVector::new(),
            },
            selection_proof: SignatureBytes([2; 96]),
        };
        let refused = |beacon_fork, version| {
            let bytes = data(|data| {
                data.duty.role = BeaconRole::Aggregator;
                data.version = version;
                data.data_ssz = ByteList::new(aggregate.as_ssz_bytes()).unwrap();
            });
            let check =
                DutyValueCheck { role: BeaconRole::Aggregator, beacon_fork, ..check(SsvFork::Alan, None) };
            check.check(&bytes).err().and_then(|refusal| refusal.code)
        };
        let other = Some(RefusalCode::QbftValueInvalid);
        assert_eq!(refused(BeaconFork::Fulu, DataVersion::Fulu), None);
        assert_eq!(refused(BeaconFork::Fulu, DataVersion::Gloas), other);
        assert_eq!(refused(BeaconFork::Gloas, DataVersion::Fulu), other);
        assert_eq!(refused(BeaconFork::Gloas, DataVersion::Gloas), None);
    }

    /// In Alan one type serves three roles, so a wrong role has its own refusal code.
    #[test]
    fn alan_tells_a_foreign_role() {
        let contributions: ValidatorConsensusData = {
            let mut data = ProposerConsensusData::from_ssz_bytes(&data(|_| ())).unwrap();
            data.duty.role = BeaconRole::SyncCommitteeContribution;
            data.data_ssz = ByteList::empty();
            data
        };
        assert_eq!(code(SsvFork::Alan, &contributions.as_ssz_bytes()), Some(51));
    }

    /// The slot is read from the block, not from the duty in the consensus data.
    #[test]
    fn a_block_at_or_below_the_highest_signed_one_is_refused() {
        let block_slot =
            types::beacon::AnyProposedBlock::decode(PresetName::Mainnet, DataVersion::Capella, BLOCK)
                .unwrap()
                .slot();
        let judge = |highest: u64| check(SsvFork::Boole, Some(Slot(highest))).check(&data(|_| ()));
        assert!(judge(block_slot.get() - 1).is_ok());
        assert!(judge(block_slot.get()).is_err());
        assert!(judge(block_slot.get() + 1).is_err());
    }
}
