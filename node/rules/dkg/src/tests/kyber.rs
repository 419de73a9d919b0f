//! Against `kyber` itself: `fixtures/kyber.json` was written by a program over `drand/kyber` 1.3.2,
//! `kyber-bls12381` 0.3.4 and the bundles of `ssv-dkg` 3.1.0. It has every message of a ceremony for a new
//! key and of one for new shares, the members' keys, and what they ended with.

use super::*;
use crate::bundle::{Deals, Responses, nothing_to_deal};
use crate::ceremony::weights;
use crate::cipher;
use crate::envelope::session_id;
use crate::polynomial::point_at;
use crypto::bls::PublicKey;
use crypto::field::Scalar;
use serde::Deserialize;

#[derive(Deserialize)]
struct File {
    runs: [Run; 2],
    complaint: String,
    nothing: String,
}

#[derive(Deserialize)]
struct Run {
    ceremony: String,
    #[serde(default)]
    old: Vec<Party>,
    members: Vec<Party>,
    validator: String,
}

#[derive(Deserialize)]
struct Party {
    id: u64,
    key: String,
    deals: String,
    share: String,
}

impl Party {
    fn id(&self) -> OperatorId {
        OperatorId(self.id)
    }

    fn key(&self) -> SecretKey {
        secret(&self.key)
    }
}

impl Run {
    fn id(&self) -> CeremonyId {
        CeremonyId(hex::decode(&self.ceremony).unwrap().try_into().unwrap())
    }
}

fn secret(text: &str) -> SecretKey {
    SecretKey::from_be_bytes(&hex::decode(text).unwrap().try_into().unwrap()).unwrap()
}

fn file() -> File {
    serde_json::from_str(include_str!("fixtures/kyber.json")).unwrap()
}

/// The deal of each dealer to this member.
fn dealt(dealers: &[Party], to: &Party, run: &Run) -> Vec<(OperatorId, Vec<PublicKey>, Option<Scalar>)> {
    let read = |dealer: &Party| {
        let deals = Deals::from_json(dealer.deals.as_bytes()).unwrap();
        assert_eq!(deals.to_json(), dealer.deals.as_bytes(), "the same text again");
        assert_eq!((deals.dealer, deals.session), (dealer.id(), session_id(run.id())));
        assert!(deals.is_signed_by(&dealer.key().public_key()));
        assert!(!deals.is_signed_by(&to.key().public_key()) || dealer.id == to.id);
        let deal = deals.deals.iter().find(|deal| deal.receiver == to.id());
        let value = deal.map(|deal| *cipher::decrypt(&to.key(), &deal.encrypted).unwrap());
        if let Some(value) = value {
            let point = SecretKey::from_scalar(value).unwrap().public_key();
            assert_eq!(point_at(&deals.commitments, to.id()), Some(point));
        }
        (dealer.id(), deals.commitments, value)
    };
    dealers.iter().map(read).collect()
}

#[test]
fn shares_follow_from_the_deals_as_there() {
    let File { runs: [fresh, again], .. } = file();
    for (run, dealers) in [(&fresh, &fresh.members), (&again, &again.old)] {
        for member in &run.members {
            let dealt = dealt(dealers, member, run);
            let ids: Vec<_> = dealt.iter().map(|(id, ..)| *id).collect();
            let old = (!run.old.is_empty()).then(|| committee(&[1, 2, 3, 4]));
            let weights = weights(&ids, old.as_ref()).unwrap();
            let sum = |skip_missing: bool| {
                let parts =
                    dealt.iter().zip(&weights).filter(|((.., value), _)| value.is_some() || !skip_missing);
                parts.fold(Scalar::ZERO, |sum, ((.., value), weight)| sum.plus(value.unwrap().times(*weight)))
            };
            let share = *secret(&member.share).to_scalar();
            if dealt.iter().all(|(.., value)| value.is_some()) {
                assert!(sum(false) == share, "member {}", member.id);
            } else {
                // What it dealt to itself is not in the messages, but its commitments are.
                let (at, (_, commitments, _)) =
                    dealt.iter().enumerate().find(|(_, (.., value))| value.is_none()).unwrap();
                let own = share.minus(sum(true)).times(weights[at].invert().unwrap());
                let point = SecretKey::from_scalar(own).unwrap().public_key();
                assert_eq!(point_at(commitments, member.id()), Some(point));
            }
            let constants = dealt.iter().map(|(_, commitments, _)| &commitments[0]);
            let validator = PublicKey::combine(constants.zip(weights)).unwrap();
            assert_eq!(hex::encode(validator.to_bytes().0), run.validator);
        }
    }
    assert_eq!(fresh.validator, again.validator);
}

#[test]
fn complaints_and_empty_deals_are_written_as_there() {
    let File { complaint, nothing, runs } = file();
    let key = runs[0].members[0].key();
    let read = Responses::from_json(complaint.as_bytes()).unwrap();
    assert_eq!(read.to_json(), complaint.as_bytes());
    assert!(read.is_signed_by(&key.public_key()));
    let ours = Responses::complain(OperatorId(11), &[33, 22].map(OperatorId), read.session, &key);
    assert_eq!(ours, read);
    assert_eq!(nothing_to_deal(), nothing.as_bytes());
    assert!(Deals::from_json(nothing.as_bytes()).is_err());
}
