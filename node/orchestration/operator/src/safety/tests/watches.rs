//! What clears a validator under observation.

use duty::collector::SignatureId;
use duty::runner::Submission;
use duty::{CommitteeSubmission, SignedObject};
use types::beacon::AnyProposedBlock;
use types::{
    BeaconRole, DataVersion, Epoch, PresetName, PublicKeyBytes, Root, Signable, SignatureBytes, Slot,
    ValidatorDuty, ValidatorIndex,
};

use crate::safety::doppelganger::DoppelgangerHandle;

const BLOCK: &[u8] =
    include_bytes!("../../../../../rules/types/src/beacon/block/fixtures/capella_blinded.ssz");
const OWN: ValidatorIndex = ValidatorIndex(7);

fn is_cleared(watch: &DoppelgangerHandle) -> bool {
    watch.lock().may_sign(OWN, Some(Epoch(11)), Epoch(11))
}

#[test]
fn a_whole_attestation_clears_a_validator_and_a_sync_message_does_not() {
    for (role, object, clears) in [
        (BeaconRole::SyncCommittee, Signable::SyncMessage(Root::ZERO), false),
        (BeaconRole::Attester, Signable::Attestation(Default::default()), true),
    ] {
        let duty = ValidatorDuty::without_committee(role, PublicKeyBytes([7; 48]), OWN, Slot(352));
        let objects = vec![SignedObject { duty, object, signature: SignatureBytes([1; 96]) }];
        let watch = DoppelgangerHandle::default();
        watch.record_attestations(&CommitteeSubmission { slot: Slot(352), objects }, Epoch(11));
        assert_eq!(is_cleared(&watch), clears);
    }
}

#[test]
fn a_whole_block_clears_its_validator() {
    let block = AnyProposedBlock::decode(PresetName::Mainnet, DataVersion::Capella, BLOCK).unwrap();
    let (watch, proposal) =
        (DoppelgangerHandle::default(), Box::new(block.clone().sign(SignatureBytes([1; 96]))));
    let slot = SignatureId { validator: OWN, root: Root::ZERO };
    watch.record_block(&Submission::Block { id: slot, proposal, decided: Box::new(block) }, Epoch(11));
    assert!(is_cleared(&watch));
}
