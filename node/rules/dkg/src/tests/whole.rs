//! Ceremonies in which everybody does as agreed.

use super::*;
use crate::initiator::RequestError;
use crypto::owner_nonce;
use types::PublicKeyBytes;

fn check(validator: &Validator, nonce: u64) {
    assert_eq!(whole_key(validator).public_key().to_bytes(), validator.key);
    assert!(owner_nonce::verify(&validator.key, &validator.nonce_signature, &OWNER, nonce));
    let deposit = validator.terms.deposit(validator.key, validator.deposit_signature, "hoodi");
    assert_eq!(deposit.verify(OWNER, nonce), Ok((validator.key, terms(nonce))));
    for (member, proof) in validator.committee.members().iter().zip(&validator.proofs) {
        assert!(proof.is_signed_by(&member.key));
    }
}

#[test]
fn committees_of_every_size_make_a_key_that_any_quorum_has() {
    let mut keys: Vec<PublicKeyBytes> = Vec::new();
    for size in [4, 7, 10, 13] {
        let ids: Vec<u64> = (1..=size).collect();
        let mut world = World::new(&ids);
        let validator = world.init(&ids, size, &honest).unwrap();
        check(&validator, size);
        keys.push(validator.key);
    }
    keys.dedup();
    assert_eq!(keys.len(), 4);
}

#[test]
fn new_signatures_are_of_the_same_shares() {
    let ids = [2, 5, 7, 9];
    let mut world = World::new(&ids);
    let first = [0, 1, 2].map(|nonce| world.init(&ids, nonce, &honest).unwrap());
    let again = world.resign(&first.each_ref(), 10, &honest).unwrap();
    for (nonce, (before, after)) in (10..).zip(first.iter().zip(&again)) {
        check(after, nonce);
        assert_eq!(before.key, after.key);
        assert_ne!(before.nonce_signature, after.nonce_signature);
        let secrets =
            |validator| shares(validator).iter().map(|s| *s.secret.to_be_bytes()).collect::<Vec<_>>();
        assert_eq!(secrets(before), secrets(after));
    }
}

/// One replaced, more operators, fewer, and nobody left.
#[test]
fn new_shares_are_of_the_same_key() {
    let everybody: Vec<u64> = (1..=20).collect();
    let mut world = World::new(&everybody);
    for (from, to) in [
        (&[1, 2, 3, 4][..], &[1, 2, 3, 9][..]),
        (&[3, 5, 8, 11], &[2, 3, 5, 7, 8, 12, 20]),
        (&[1, 2, 3, 4, 5, 6, 7], &[5, 6, 7, 8]),
        (&[1, 2, 3, 4], &[5, 6, 7, 8, 9, 10, 11, 12, 13, 14]),
        (&[1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13], &[1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 14]),
    ] {
        let before = world.init(from, 1, &honest).unwrap();
        let after = world.reshare(&[&before], to, 2, &honest).unwrap().remove(0);
        check(&after, 2);
        assert_eq!(before.key, after.key, "{from:?} {to:?}");
        assert_eq!(*whole_key(&before).to_be_bytes(), *whole_key(&after).to_be_bytes());
        assert!(
            shares(&before)
                .iter()
                .zip(shares(&after))
                .all(|(before, after)| { *before.secret.to_be_bytes() != *after.secret.to_be_bytes() })
        );
    }
}

/// As many of the old operators may be gone as the validator can do without; the new committee must be whole.
#[test]
fn a_quorum_of_the_old_operators_is_enough_for_new_shares() {
    let everybody: Vec<u64> = (1..=12).collect();
    let mut world = World::new(&everybody);
    let before = world.init(&[1, 2, 3, 4], 1, &honest).unwrap();
    let gone = |ids: &'static [u64]| {
        move |operator: &Operator, _: Path, answer: Answer| {
            let is_gone = ids.contains(&operator.id().0);
            if is_gone { Answer::Silent("connection refused".to_owned()) } else { answer }
        }
    };
    for missing in [&[1][..], &[3]] {
        let after = world.reshare(&[&before], &[4, 5, 6, 7, 8, 9, 10], 2, &gone(missing)).unwrap();
        check(&after[0], 2);
        assert_eq!(after[0].key, before.key);
    }
    let failure = world.reshare(&[&before], &[4, 5, 6, 7], 2, &gone(&[1, 2])).unwrap_err();
    assert_eq!(failure.faults.iter().map(|(id, _)| id.0).collect::<Vec<_>>(), [1, 2]);
    let failure = world.reshare(&[&before], &[4, 5, 6, 7], 2, &gone(&[4])).unwrap_err();
    assert_eq!(failure.faults.iter().map(|(id, _)| id.0).collect::<Vec<_>>(), [4]);
}

/// The new operators and a quorum of the old must fit into a round of 13.
#[test]
fn committees_without_enough_in_common_are_refused_at_once() {
    let mut world = World::new(&[1, 2, 3, 4, 5, 6, 7]);
    let before = world.init(&[1, 2, 3, 4, 5, 6, 7], 1, &honest).unwrap();
    let to = |ids: &[u64]| {
        reshare_message(&before.committee, &committee(ids), before.proofs.clone(), plain(terms(2))).err()
    };
    assert_eq!(to(&[8, 9, 10, 11, 12, 13, 14, 15, 16, 17]), Some(RequestError::TooManyOperators(15)));
    assert_eq!(to(&[6, 7, 10, 11, 12, 13, 14, 15, 16, 17]), None);
}

#[test]
fn many_validators_get_new_shares_at_once() {
    let mut world = World::new(&[1, 2, 3, 4, 5]);
    let before = [1, 2, 3].map(|nonce| world.init(&[1, 2, 3, 4], nonce, &honest).unwrap());
    let after = world.reshare(&before.each_ref(), &[2, 3, 4, 5], 7, &honest).unwrap();
    for (nonce, (before, after)) in (7..).zip(before.iter().zip(&after)) {
        check(after, nonce);
        assert_eq!(before.key, after.key);
    }
}

#[test]
fn a_request_in_a_compatible_version_begins_the_same_ceremony() {
    let ids = [1, 2, 3, 4];
    let mut world = World::new(&ids);
    let seed = world.seed();
    let (asked, body) = Asked::init(&world.initiator, committee(&ids), plain(terms(0)), seed).unwrap();
    let [next, unknown] = [b"v3.1.1", b"v3.2.0"].map(|version| {
        world.initiator.reissue(&body, Version::try_from(version.as_slice()).unwrap()).unwrap()
    });
    assert!(matches!(world.ask(OperatorId(1), Path::Init, &unknown), Err(Refusal::Version { .. })));
    let mut answers = world.post([1, 2].map(OperatorId), Path::Init, &next, &honest);
    answers.extend(world.post([3, 4].map(OperatorId), Path::Init, &body, &honest));
    check(&world.go_on(asked, answers, &honest).unwrap(), 0);
}
