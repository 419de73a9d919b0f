//! What messages show of a committee, and what is reported of its health.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use health::Reason;
use health::committee::{Committees, State};
use types::{
    ByteList, CommitteeId, Encode, List, MessageId, MsgType, OperatorId, PartialSignatureMessage,
    PartialSignatureMessages, PartialSignatureType, PublicKeyBytes, Root, RunnerRole, SignatureBytes,
    SignedSsvMessage, Slot, SsvMessage, SubnetId, ValidatorIndex,
};
use validation::{Candidate, Context, Inbound, NoDuties, PeerKey, SeenState, Topic};

use super::watches::{COMMITTEE, directory};
use crate::ledger::Ledger;
use crate::monitor::committee_watch::{CommitteeMonitor, HealthInputs};
use crate::monitor::quorum_watch::QuorumMonitor;
use crate::schedule::plan::tests::chain;
use crate::state::directory::{Committee, RegistrySnapshot};
use crate::state::registry_view::GossipRegistryView;
use crate::state::validator_statuses::ValidatorStatuses;

const SLOT: Slot = Slot(330);

/// An operator's post-consensus signature for a duty of [`SLOT`]. Only validation can make a candidate, so
/// the message is validated as one of the committee duty, and gets its role afterwards.
fn post_consensus(signer: OperatorId, role: RunnerRole) -> Candidate {
    let (chain, mut directory) = (chain(), directory());
    directory.operators.insert(signer);
    let id = |role| MessageId::committee(chain.network.domain_at(SLOT), role, &COMMITTEE);
    let entry = PartialSignatureMessage {
        partial_signature: SignatureBytes([1; 96]),
        signing_root: Root::ZERO,
        signer,
        validator_index: ValidatorIndex(7),
    };
    let messages = List::collect([entry]).unwrap();
    let bundle =
        PartialSignatureMessages { msg_type: PartialSignatureType::PostConsensus, slot: SLOT, messages };
    let data = ByteList::new(bundle.as_ssz_bytes()).unwrap();
    let bytes = SignedSsvMessage {
        signatures: List::collect([ByteList::new(vec![1; 256]).unwrap()]).unwrap(),
        operator_ids: List::collect([signer]).unwrap(),
        ssv_message: SsvMessage {
            msg_type: MsgType::PartialSignature,
            msg_id: id(RunnerRole::Committee),
            data,
        },
        full_data: ByteList::new(Vec::new()).unwrap(),
    }
    .as_ssz_bytes();
    let fork = chain.forks_at(SLOT).ssv;
    let inbound = Inbound {
        data: &bytes,
        topic: Topic { fork, subnet: SubnetId::of(fork, &directory.committee(COMMITTEE).unwrap().members) },
        forwarder: &PeerKey::new(b"peer"),
        received_at_millis: chain.slot_start_millis(SLOT) + 1_000,
    };
    let registry = GossipRegistryView::new(&directory, &ValidatorStatuses::default());
    let context = Context { rules: &chain, registry: &registry, duties: &NoDuties };
    let mut candidate = context.judge(&inbound, &SeenState::new(32)).unwrap();
    candidate.message.ssv_message.msg_id = id(role);
    candidate
}

#[test]
fn only_signatures_for_the_committee_duty_show_that_it_was_decided() {
    let states = [RunnerRole::Committee, RunnerRole::AggregatorCommittee].map(|role| {
        let (watch, others) = (QuorumMonitor::default(), [2, 3, 4].map(OperatorId));
        watch.record_duty(COMMITTEE, SLOT);
        watch.mark_seen(COMMITTEE, &others, SLOT);
        for signer in others {
            watch.record_message(&post_consensus(signer, role), SLOT);
        }
        watch.check_health(&directory(), SLOT.next(), |_| true, |_, _| false)[&COMMITTEE].state
    });
    assert_eq!(states, [State::Working, State::Unknown]);
}

#[test]
fn an_operator_has_sent_since_each_slot_up_to_that_of_its_last_message() {
    let watch = QuorumMonitor::default();
    watch.record_duty(COMMITTEE, Slot(10));
    watch.mark_seen(COMMITTEE, &[OperatorId(2)], Slot(10));
    let has_sent = |operator, slot| watch.has_sent_since(COMMITTEE, OperatorId(operator), Slot(slot));
    assert_eq!([9, 10, 11].map(|slot| has_sent(2, slot)), [true, true, false]);
    assert!(!has_sent(3, 9));
}

#[test]
fn messages_are_expected_after_two_finished_duties_until_the_committee_is_idle() {
    let watch = QuorumMonitor::default();
    watch.record_duty(COMMITTEE, Slot(10));
    watch.record_duty(COMMITTEE, Slot(20));
    assert_eq!(watch.expected_message_slots(Slot(21)), HashMap::from([(COMMITTEE, None)]));
    assert_eq!(watch.expected_message_slots(Slot(22)), HashMap::from([(COMMITTEE, Some(Slot(10)))]));
    assert!(watch.expected_message_slots(Slot(117)).is_empty());
}

#[derive(Default)]
struct World {
    monitor: CommitteeMonitor,
    statuses: ValidatorStatuses,
    quorums: QuorumMonitor,
}

impl World {
    fn evaluate(&self, directory: &RegistrySnapshot, now: Slot) -> Arc<Committees> {
        let Self { monitor, statuses, quorums } = self;
        let (chain, ledger) = (chain(), &Ledger::default());
        monitor
            .update_health(HealthInputs { rules: &chain.network, directory, statuses, quorums, ledger }, now);
        let (slot, committees) = monitor.latest_health();
        assert_eq!(slot, now);
        committees
    }
}

#[test]
fn a_committee_without_duties_is_idle_only_once_its_validators_are_known_to_be_inactive() {
    let (world, directory) = (World::default(), directory());
    let state = || world.evaluate(&directory, SLOT).get(COMMITTEE).unwrap().health.state;
    assert_eq!(state(), State::Unknown);
    let keys: Vec<_> = directory.own_validators().map(|own| own.public_key).collect();
    world.statuses.apply_response(&keys, &[]);
    assert_eq!(state(), State::Idle);
}

#[test]
fn the_last_slot_without_a_validator_is_remembered() {
    let world = World::default();
    world.evaluate(&directory(), Slot(10));
    assert_eq!(world.monitor.last_idle_slot(), None);
    world.evaluate(&RegistrySnapshot::default(), Slot(11));
    world.evaluate(&directory(), Slot(12));
    assert_eq!(world.monitor.last_idle_slot(), Some(Slot(11)));
}

#[test]
fn a_muted_committee_is_acknowledged_at_the_next_evaluation() {
    let world = World::default();
    let is_acknowledged = || world.evaluate(&directory(), SLOT).get(COMMITTEE).unwrap().is_acknowledged;
    assert!(!is_acknowledged());
    world.monitor.set_muted_committees(Arc::new(BTreeSet::from([COMMITTEE])));
    assert!(is_acknowledged());
}

#[test]
fn an_untried_committee_may_still_work_for_three_epochs_after_the_first_duty_of_the_node() {
    let (world, mut directory, id) = (World::default(), directory(), CommitteeId([9; 32]));
    let members = [1, 5, 6, 7].map(OperatorId).to_vec();
    let keys = Arc::new(qbft::CommitteeKeys::new(Vec::new()));
    directory.committees.insert(id, Arc::new(Committee { id, members, keys, validators: 1, ours: true }));
    let mut own = Arc::unwrap_or_clone(Arc::clone(directory.own_validators().next().unwrap()));
    (own.public_key, own.committee) = (PublicKeyBytes([9; 48]), id);
    directory.own.insert(own.public_key, Arc::new(own));

    // Nobody answers in the only committee that has had duties.
    (10..100).for_each(|slot| world.quorums.record_duty(COMMITTEE, Slot(slot)));
    let none_works = [105, 106, 107].map(|now| {
        let committees = world.evaluate(&directory, Slot(now));
        committees.reasons().iter().any(|reason| matches!(reason, Reason::NoCommitteeWorks { .. }))
    });
    assert_eq!(none_works, [false, true, true]);
}
