//! What ssv 2.3 relays is not rejected, and what it rejects is not relayed (node/decisions/0149).

use types::{
    ByteList, Encode, List, PartialSignatureType as Type, QbftMessageType as Kind, Round, RunnerRole,
};

use super::world::*;
use crate::{Refusal, Verdict};

/// Puts bytes at the start of a field, and moves the offsets that stand at `later`, those of the fields
/// behind it.
fn inserted(mut bytes: Vec<u8>, offset_at: usize, later: &[usize], more: &[u8]) -> Vec<u8> {
    let offset = |bytes: &[u8], at: usize| u32::from_le_bytes(*bytes[at..].first_chunk().unwrap());
    for at in later {
        let moved = offset(&bytes, *at) + u32::try_from(more.len()).unwrap();
        bytes[*at..*at + 4].copy_from_slice(&moved.to_le_bytes());
    }
    let (head, tail) = bytes.split_at(usize::try_from(offset(&bytes, offset_at)).unwrap());
    [head, more, tail].concat()
}

#[test]
fn four_zero_bytes_are_an_empty_list_of_justifications() {
    let world = World::new();
    let draft = world.prepare();
    let plain = world.judge(&draft).unwrap().content;
    let judge = |round_changes: &[u8], prepares: &[u8]| {
        let data = inserted(draft.message().ssv_message.data.to_vec(), 72, &[], prepares);
        let data = inserted(data, 68, &[72], round_changes);
        world.judge(&draft.clone().with(|draft| draft.body = Body::Raw(data))).map(|found| found.content)
    };
    for (round_changes, prepares) in [(4, 0), (0, 4), (4, 4)] {
        assert_eq!(judge(&vec![0; round_changes], &vec![0; prepares]), Ok(plain.clone()));
    }
    for other in [&[0; 3][..], &[0; 5], &[0; 8], &[1, 0, 0, 0]] {
        assert_eq!(judge(other, &[]), Err(Refusal::UndecodableData));
        assert_eq!(judge(&[], other), Err(Refusal::UndecodableData));
    }
}

#[test]
fn four_zero_bytes_are_an_empty_list_of_signatures_in_a_justification() {
    let world = World::new();
    let unsigned = world.prepare().with(|draft| draft.signatures = Some(Vec::new()));
    let carried = inserted(unsigned.message().as_ssz_bytes(), 0, &[4, 8, 12], &[0; 4]);
    let proposal =
        world.consensus(RunnerRole::Committee, SLOT, Kind::Proposal).signed_by(&[2]).qbft(|message| {
            message.round_change_justification =
                List::new(vec![ByteList::new(carried.clone()).unwrap()]).unwrap();
            message.prepare_justification = List::new(vec![ByteList::new(carried.clone()).unwrap()]).unwrap();
        });
    assert_eq!(world.refusal(&proposal), None);
    assert_eq!(world.judge_bytes(&carried, &unsigned).err(), Some(Refusal::Malformed));
}

#[test]
fn a_round_change_against_its_signers_proposal_is_not_relayed_whoever_brings_it() {
    let mut world = World::new();
    let step = |kind, signer: u64, value: &[u8]| {
        let draft = world.consensus(RunnerRole::Committee, SLOT, kind).signed_by(&[signer]).full_data(value);
        draft.qbft(|message| (message.round, message.data_round) = (Round(2), Round(1)))
    };
    let proposal = step(Kind::Proposal, 3, b"one").forwarded_by(b"first");
    let [against, same, of_another] =
        [(3, b"two"), (3, b"one"), (4, b"two")].map(|(signer, value)| step(Kind::RoundChange, signer, value));
    world.accept(&proposal).unwrap();
    assert_eq!(world.refusal(&against), Some(Refusal::DifferentProposalData));
    assert_eq!((world.refusal(&same), world.refusal(&of_another)), (None, None));
}

#[test]
fn a_registration_at_a_slot_of_gloas_blames_nobody() {
    let world = World::gloas();
    for (role, verdict) in
        [(RunnerRole::ValidatorRegistration, Verdict::Ignore), (RunnerRole::Other(9), Verdict::Reject)]
    {
        let refusal = world.refusal(&world.bundle(role, GLOAS, Type::ValidatorRegistration));
        assert_eq!(refusal.map(|refusal| refusal.verdict(role)), Some(verdict));
    }
}
