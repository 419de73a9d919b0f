//! Bad partial signatures: for every bundle that a peer sends for a duty of the committee, the same in the own name. Every signature in it
//! is a signature of the right thing by the wrong share, which nobody sees before it is verified.

use std::collections::BTreeSet;

use types::{
    CommitteeId, Decode, Encode, List, MessageId, MsgType, OperatorId, PartialSignatureMessages,
    SignedSsvMessage, Slot,
};

use crate::signer::Signer;

/// Slots of which it is remembered what was forged.
const REMEMBERED_SLOTS: u64 = 64;

/// Turns other operators' bundles into bad ones of its own, one for each that an honest operator would send.
pub struct Forger {
    committees: Vec<Vec<OperatorId>>,
    /// What was forged already: a second bundle of the kind would be refused by its rules, not by its signatures.
    done: BTreeSet<(Slot, MessageId, u64)>,
}

impl Forger {
    pub fn of(committees: Vec<Vec<OperatorId>>) -> Self {
        Self { committees, done: BTreeSet::new() }
    }

    /// The bad bundle that answers what was heard; none for other messages, own ones, and bundles that were answered before.
    pub fn forge(&mut self, signer: &Signer, heard: &SignedSsvMessage) -> Option<SignedSsvMessage> {
        let author = heard.operator_ids.first().copied()?;
        // Topics are shared, and in another committee's name it would be refused before anybody looks at a signature. The ids
        // of validators' own duties do not tell whose they are.
        let id = heard.ssv_message.msg_id;
        let is_mine = self.committees.iter().any(|all| CommitteeId::of(all) == id.committee_id());
        if heard.ssv_message.msg_type != MsgType::PartialSignature
            || author == signer.operator
            || !(id.role().is_committee_role() && is_mine)
        {
            return None;
        }
        let mut bundle = PartialSignatureMessages::from_ssz_bytes(&heard.ssv_message.data).ok()?;
        if !self.done.insert((bundle.slot, id, bundle.msg_type.number())) {
            return None;
        }
        let oldest = Slot(bundle.slot.get().saturating_sub(REMEMBERED_SLOTS));
        self.done.retain(|(slot, ..)| *slot >= oldest);
        let signed_by_me = bundle.messages.iter().cloned().map(|mut entry| {
            entry.signer = signer.operator;
            entry
        });
        bundle.messages = List::collect(signed_by_me).ok()?;
        signer.sign(MsgType::PartialSignature, id, bundle.as_ssz_bytes())
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used, clippy::panic, reason = "a failing test panics")]
mod tests {
    use super::*;
    use crypto::rsa::OperatorPrivateKey;
    use types::{
        DomainType, PartialSignatureMessage, PartialSignatureType, Root, RunnerRole, SignatureBytes,
        ValidatorIndex,
    };

    fn signer(operator: u64) -> Signer {
        Signer { operator: OperatorId(operator), key: OperatorPrivateKey::generate().unwrap() }
    }

    fn heard(author: u64, slot: u64) -> SignedSsvMessage {
        heard_of([1, 2, 3, 4], author, slot)
    }

    fn heard_of(committee: [u64; 4], author: u64, slot: u64) -> SignedSsvMessage {
        let entry = PartialSignatureMessage {
            partial_signature: SignatureBytes([7; 96]),
            signing_root: Root::repeat_byte(8),
            signer: OperatorId(author),
            validator_index: ValidatorIndex(9),
        };
        let bundle = PartialSignatureMessages {
            msg_type: PartialSignatureType::PostConsensus,
            slot: Slot(slot),
            messages: List::new(vec![entry]).unwrap(),
        };
        let committee = CommitteeId::of(&committee.map(OperatorId));
        let msg_id = MessageId::committee(DomainType([0, 0, 4, 3]), RunnerRole::Committee, &committee);
        signer(author).sign(MsgType::PartialSignature, msg_id, bundle.as_ssz_bytes()).unwrap()
    }

    fn forger() -> Forger {
        Forger::of(vec![[1, 2, 3, 4].map(OperatorId).to_vec()])
    }

    #[test]
    fn a_bundle_comes_back_in_the_own_name_with_the_other_share_s_signature() {
        let own = signer(2);
        let forged = forger().forge(&own, &heard(1, 40)).unwrap();
        assert_eq!(forged.operator_ids.to_vec(), [OperatorId(2)]);
        let digest = forged.ssv_message.signed_digest();
        assert!(own.key.public_key().verify_digest(&digest, &forged.signatures[0]));
        let bundle = PartialSignatureMessages::from_ssz_bytes(&forged.ssv_message.data).unwrap();
        let [entry] = &bundle.messages[..] else { panic!("one entry") };
        assert_eq!((entry.signer, entry.partial_signature), (OperatorId(2), SignatureBytes([7; 96])));
        assert_eq!((entry.signing_root, bundle.slot), (Root::repeat_byte(8), Slot(40)));
    }

    #[test]
    fn one_bundle_of_a_kind_is_answered_once_and_neither_own_nor_foreign_ones() {
        let (own, mut forger) = (signer(2), forger());
        let mut answers = |heard| forger.forge(&own, &heard).is_some();
        assert!(answers(heard(1, 40)));
        assert!(!answers(heard(3, 40)));
        assert!(answers(heard(3, 41)));
        assert!(!answers(heard(2, 42)));
        assert!(!answers(heard_of([1, 2, 3, 5], 1, 42)));
    }
}
