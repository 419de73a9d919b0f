//! What is said under the operator's name.

use std::sync::Arc;

use crypto::rsa::OperatorPrivateKey;
use qbft::{UnsignedMessage, Value};
use types::{
    ByteList, Encode, List, MessageId, MsgType, OperatorId, PartialSignatureMessages, PartialSignatureType,
    RsaSignature, RunnerRole, Slot, SsvMessage,
};

use super::lease::Group;
use crate::safety::duplicate_instance::{DuplicateDetector, SearchStage, earliest_send_slot};
use crate::safety::identity::{MessageSigner, OperatorIdentity, OperatorKey, SignError};
use crate::schedule::plan::tests::gloas_chain;

struct Elsewhere;

impl MessageSigner for Elsewhere {
    fn sign_message(&self, _: &SsvMessage) -> Result<RsaSignature, SignError> {
        Ok(ByteList::new(vec![1; 256]).unwrap())
    }
}

fn remote() -> OperatorIdentity {
    OperatorIdentity::new(OperatorId(1), OperatorKey::Remote(Arc::new(Elsewhere)))
}

fn about(slot: u64) -> UnsignedMessage {
    let msg_type = PartialSignatureType::PostConsensus;
    let bundle = PartialSignatureMessages { msg_type, slot: Slot(slot), messages: List::empty() };
    let data = ByteList::new(bundle.as_ssz_bytes()).unwrap();
    let message = SsvMessage { msg_type: MsgType::PartialSignature, msg_id: MessageId([7; 56]), data };
    UnsignedMessage { message, full_data: Value::empty() }
}

#[test]
fn a_message_is_signed_where_the_key_is() {
    let key = Arc::new(OperatorPrivateKey::generate().unwrap());
    let local = OperatorIdentity::new(OperatorId(1), Arc::clone(&key));
    let signed = local.sign(about(11)).unwrap();
    assert!(key.public_key().verify(&signed.ssv_message.signed_bytes(), &signed.signatures[0]));
    assert_eq!(remote().sign(about(11)).unwrap().signatures[0].as_slice(), [1; 256]);
    assert_eq!((local.is_local(), remote().is_local()), (true, false));
}

#[test]
fn an_identity_knows_its_own_messages_and_signs_no_more_once_it_has_heard_a_duplicate_instance() {
    let identity = remote();
    identity.duplicate_detector().enable_after_slot(Slot(10));
    let hear = |slot| {
        let told = || (OperatorId(1), String::new());
        identity.duplicate_detector().detect_duplicate(&about(slot).message, (Slot(slot), Slot(slot)), told)
    };
    identity.sign(about(11)).unwrap();
    assert_eq!([hear(11), hear(12)], [false, true]);
    assert!(matches!(identity.sign(about(13)), Err(SignError::DuplicateInstance)));
}

/// Sixteen messages a slot for each of 500 committees.
#[test]
fn the_messages_of_a_busy_slot_do_not_make_a_node_deaf_to_a_duplicate_instance() {
    let detector = DuplicateDetector::default();
    detector.enable_after_slot(Slot(10));
    let mut message = about(11).message;
    for number in 0..8_000_u16 {
        message.msg_id.0[..2].copy_from_slice(&number.to_le_bytes());
        detector.record_sent(&message);
    }
    message.msg_id.0[2] += 1;
    assert!(detector.is_from_duplicate(&message, (Slot(11), Slot(11))));
}

#[test]
fn only_a_machine_with_a_lease_has_slots_of_its_own() {
    assert!(remote().with_lease(None).claimed_slots().is_none());
    assert!(remote().with_lease(Some(Arc::new(Group::default()))).claimed_slots().is_some());
}

#[test]
fn preferences_can_be_said_an_epoch_ahead_and_committee_messages_cannot() {
    let from = |role| earliest_send_slot(&gloas_chain(7), role, Slot(330));
    assert_eq!([RunnerRole::ProposerPreferences, RunnerRole::Committee].map(from), [Slot(288), Slot(330)]);
}

#[test]
fn the_state_of_a_search_is_seen_by_all_who_share_the_voice() {
    let searcher = DuplicateDetector::default();
    let other = searcher.clone();
    for (presence, is_overdue) in [(SearchStage::Hidden { peers: 3 }, true), (SearchStage::Active, false)] {
        searcher.set_stage(presence);
        searcher.set_search_overdue(is_overdue);
        searcher.hold_search(is_overdue);
        assert_eq!(other.is_search_held(), is_overdue);
        assert_eq!((*other.subscribe_to_stage().borrow(), other.is_search_overdue()), (presence, is_overdue));
    }
}

#[test]
fn a_search_has_finished_once_the_node_has_been_active() {
    let (detector, hidden) = (DuplicateDetector::default(), SearchStage::Hidden { peers: 3 });
    let finished = [hidden, SearchStage::Silent, SearchStage::Active, hidden].map(|stage| {
        detector.set_stage(stage);
        detector.time_since_first_search().is_some()
    });
    assert_eq!(finished, [false, false, true, true]);
}
