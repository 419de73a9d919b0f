//! The QBFT value check of a block proposal from Gloas on (`SIPs sips/epbs_support.md`). The first rule that
//! fails gives the refusal code:
//!
//! 1. The consensus data decodes (`ProposerConsensusDataDecode`).
//! 2. Its slot is that of our duty.
//! 3. Its version is that of the slot's fork, its duty is a proposal, the block and payload root decode, and
//!    no list in the block exceeds the chain's limit, which its SSZ types no longer enforce
//!    (`QbftValueInvalid`).
//! 4. The duty's epoch, public key and validator index are acceptable (`DutyEpochTooFarFuture`,
//!    `WrongValidatorPubkey`, `WrongValidatorIndex`).
//! 5. The block's slot and proposer are those of the duty.
//! 6. The bid's slot and parent are those of the block.
//! 7. A builder's bid pays the validator's fee recipient.
//! 8. There is a payload root if, and only if, the payload is self-built (`QbftValueInvalid`).
//! 9. Our share has signed no block at or after this slot.

use qbft::ValueRefusal;
use types::beacon::gloas::proposal::GloasProposalData;
use types::consensus_data::ProposerConsensusData;
use types::{Address, BeaconRole, Decode, Mainnet, Minimal, Preset, PresetName, RefusalCode, ValidatorDuty};

use super::check::DutyValueCheck;
use crate::refusal::{refuse_value, refuse_without_code};

/// Runs the value check on the encoded block proposal of a Gloas or later slot.
pub(super) fn check_proposal(duty: &DutyValueCheck, full_data: &[u8]) -> Result<(), ValueRefusal> {
    let Ok(data) = ProposerConsensusData::from_ssz_bytes(full_data) else {
        return refuse_value(RefusalCode::ProposerConsensusDataDecode, "not proposer consensus data");
    };
    duty.check_slot(&data.duty)?;
    if data.version != duty.beacon_fork.data_version() {
        return refuse_value(RefusalCode::QbftValueInvalid, "the block's fork does not match the slot");
    }
    if data.duty.role != BeaconRole::Proposer {
        return refuse_value(RefusalCode::QbftValueInvalid, "the duty is not a block proposal");
    }
    match duty.preset {
        PresetName::Mainnet => check_proposal_data::<Mainnet>(duty, &data)?,
        PresetName::Minimal => check_proposal_data::<Minimal>(duty, &data)?,
    }
    if duty.context.highest_block.is_some_and(|highest| data.duty.slot <= highest) {
        return refuse_without_code("the local share has already signed a block at or beyond this slot");
    }
    Ok(())
}

/// Decodes the block and payload root of a proposal, and checks them against the duty.
fn check_proposal_data<P: Preset>(
    duty: &DutyValueCheck,
    data: &ProposerConsensusData,
) -> Result<(), ValueRefusal> {
    let Ok(proposal) = GloasProposalData::<P>::from_ssz_bytes(&data.data_ssz) else {
        return refuse_value(RefusalCode::QbftValueInvalid, "not a block with a payload root");
    };
    if proposal.block.body.check_lengths().is_err() {
        return refuse_value(RefusalCode::QbftValueInvalid, "a list in the block is too long");
    }
    duty.check_epoch(&data.duty)?;
    duty.check_validator(&data.duty)?;
    check_block(&proposal, &data.duty, duty.context.fee_recipient)
}

/// Checks that a block is that of the duty, and that its bid and payload root belong to it.
fn check_block<P: Preset>(
    proposal: &GloasProposalData<P>,
    duty: &ValidatorDuty,
    fee_recipient: Option<Address>,
) -> Result<(), ValueRefusal> {
    let block = &proposal.block;
    if block.slot != duty.slot {
        return refuse_without_code("the block is for a different slot");
    }
    if block.proposer_index != duty.validator_index {
        return refuse_without_code("the block has a different proposer");
    }
    let bid = &block.body.signed_execution_payload_bid.message;
    if bid.slot != block.slot {
        return refuse_without_code("the bid is for another slot");
    }
    if bid.parent_block_root != block.parent_root {
        return refuse_without_code("the bid is for another parent");
    }
    // A self-built bid pays nothing, and beacon nodes put any address there.
    if !bid.is_self_built() && fee_recipient != Some(bid.fee_recipient) {
        return refuse_without_code(match fee_recipient {
            Some(_) => "the builder's bid pays another fee recipient",
            None => "the fee recipient that a builder's bid must pay is not known",
        });
    }
    if proposal.is_self_built() == proposal.payload_root.is_zero() {
        return refuse_value(
            RefusalCode::QbftValueInvalid,
            "the payload root does not match the payload's builder",
        );
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use qbft::ValueCheck;
    use types::beacon::block::bytes::KzgCommitment;
    use types::beacon::block::contents::BeaconBlock;
    use types::progressive::ProgressiveList;
    use types::{
        BeaconFork, ByteList, DataVersion, Encode, Epoch, PublicKeyBytes, Root, Slot, SsvFork, ValidatorIndex,
    };

    use super::*;
    use crate::runner::ValueCheckContext;

    const BLOCK: &[u8] = include_bytes!("../../../types/src/beacon/gloas/fixtures/block.ssz");

    type Proposal = GloasProposalData<Mainnet>;

    fn proposal() -> Proposal {
        let block = BeaconBlock::from_ssz_bytes(BLOCK).unwrap();
        Proposal { block, payload_root: Root::repeat_byte(1) }
    }

    fn data(proposal: &Proposal) -> ProposerConsensusData {
        let block = proposal_duty();
        let data_ssz = ByteList::new(proposal.as_ssz_bytes()).unwrap();
        ProposerConsensusData { duty: block, version: DataVersion::Gloas, data_ssz }
    }

    fn proposal_duty() -> ValidatorDuty {
        let block = proposal().block;
        ValidatorDuty::without_committee(
            BeaconRole::Proposer,
            PublicKeyBytes([7; 48]),
            block.proposer_index,
            block.slot,
        )
    }

    fn judge(fork: SsvFork, bytes: &[u8], change: impl FnOnce(&mut DutyValueCheck)) -> Option<u64> {
        let duty = proposal_duty();
        let mut check = DutyValueCheck {
            fork,
            beacon_fork: BeaconFork::Gloas,
            preset: PresetName::Mainnet,
            role: BeaconRole::Proposer,
            public_key: duty.public_key,
            validator: duty.validator_index,
            slot: duty.slot,
            context: ValueCheckContext {
                current_epoch: Epoch(duty.slot.get() / 32),
                highest_block: None,
                fee_recipient: Some(proposal().block.body.signed_execution_payload_bid.message.fee_recipient),
            },
        };
        change(&mut check);
        check.check(bytes).err().map(|refusal| refusal.code.map_or(0, RefusalCode::code))
    }

    fn of(change: fn(&mut Proposal)) -> Option<u64> {
        let mut proposal = proposal();
        change(&mut proposal);
        judge(SsvFork::Alan, &data(&proposal).as_ssz_bytes(), |_| ())
    }

    #[test]
    fn rules_of_the_block() {
        assert_eq!(of(|_| ()), None);
        assert_eq!(of(|p| p.block.slot = Slot(1)), Some(0));
        assert_eq!(of(|p| p.block.proposer_index = ValidatorIndex(1)), Some(0));
        assert_eq!(of(|p| p.block.parent_root = Root::ZERO), Some(0));
        assert_eq!(of(|p| p.block.body.signed_execution_payload_bid.message.slot = Slot(1)), Some(0));
        assert_eq!(of(|p| p.payload_root = Root::ZERO), Some(64));
        let by_builder =
            |p: &mut Proposal| p.block.body.signed_execution_payload_bid.message.builder_index = 42;
        assert_eq!(of(by_builder), Some(64));
        assert_eq!(
            of(|p| {
                p.block.body.signed_execution_payload_bid.message.builder_index = 42;
                p.payload_root = Root::ZERO;
            }),
            None
        );
        assert_eq!(
            of(|p| {
                let commitments = ProgressiveList::new(vec![KzgCommitment::default(); 4_097]);
                p.block.body.signed_execution_payload_bid.message.blob_kzg_commitments = commitments;
                p.block.slot = Slot(1);
            }),
            Some(64),
            "lengths come first"
        );
    }

    #[test]
    fn only_a_builders_bid_must_pay_the_fee_recipient() {
        let mut by_builder = proposal();
        by_builder.block.body.signed_execution_payload_bid.message.builder_index = 42;
        by_builder.payload_root = Root::ZERO;
        for recipient in [None, Some(Address::repeat_byte(0xee))] {
            let refusal = |proposal: &Proposal| {
                let bytes = data(proposal).as_ssz_bytes();
                judge(SsvFork::Alan, &bytes, |check| check.context.fee_recipient = recipient)
            };
            assert_eq!(refusal(&by_builder), Some(0));
            assert_eq!(refusal(&proposal()), None);
        }
    }

    #[test]
    fn rules_of_the_duty() {
        for fork in SsvFork::ALL {
            let bytes = |change: fn(&mut ProposerConsensusData)| {
                let mut data = data(&proposal());
                change(&mut data);
                data.as_ssz_bytes()
            };
            let refusal = |change| judge(fork, &bytes(change), |_| ());
            assert_eq!(judge(fork, &[1, 2, 3], |_| ()), Some(80));
            assert_eq!(refusal(|d| d.duty.slot = Slot(5)), Some(0));
            assert_eq!(refusal(|d| d.version = DataVersion::Fulu), Some(64));
            assert_eq!(refusal(|d| d.data_ssz = ByteList::empty()), Some(64));
            assert_eq!(refusal(|d| d.duty.role = BeaconRole::Aggregator), Some(64));
            assert_eq!(refusal(|d| d.duty.public_key = PublicKeyBytes([8; 48])), Some(53));
            let whole = bytes(|_| ());
            assert_eq!(judge(fork, &whole, |check| check.validator = ValidatorIndex(1)), Some(52));
            assert_eq!(judge(fork, &whole, |check| check.context.current_epoch = Epoch(1)), Some(50));
            let slot = proposal_duty().slot;
            assert_eq!(judge(fork, &whole, |check| check.context.highest_block = Some(slot)), Some(0));
            let before = Some(Slot(slot.get() - 1));
            assert_eq!(judge(fork, &whole, |check| check.context.highest_block = before), None);
        }
    }
}
