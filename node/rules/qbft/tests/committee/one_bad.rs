//! One operator of four that keeps to the form of its messages, and to nothing else, stops nobody.

use std::collections::VecDeque;

use qbft::{Effect, ProcessingMessage, Refusal, Step, UnsignedMessage, Value, without_unused_full_data};
use types::message::{MAX_FULL_DATA_LEN, full_data_root};
use types::{ByteList, Encode, List, OperatorId, QbftMessage, QbftMessageType, Round, SignedSsvMessage};

use crate::messages::{
    altered, feed, instance, message, prepare, prepared_change, prepares, proposal, unprepared_change,
};
use crate::world::{sign, value_of};

/// What a signed message has room for, filled with a message that means nothing.
fn junk(bytes: usize) -> SignedSsvMessage {
    let mut junk = unprepared_change(3, 2);
    junk.ssv_message.data = ByteList::new(vec![0; bytes]).unwrap();
    junk
}

fn with_justifications(signed: &SignedSsvMessage, items: &[SignedSsvMessage]) -> SignedSsvMessage {
    let items = items.iter().map(|item| ByteList::new(item.as_ssz_bytes()).unwrap()).collect();
    altered(signed, |inner| inner.round_change_justification = List::new(items).unwrap())
}

fn proposed(steps: &[Step]) -> Vec<&UnsignedMessage> {
    let effects = steps.iter().flat_map(|step| &step.effects);
    effects
        .filter_map(|effect| match effect {
            Effect::Broadcast(message) => Some(message),
            Effect::ArmTimer { .. } | Effect::Decided(_) | Effect::PublishDecided(_) => None,
        })
        .collect()
}

/// What operator 2, who leads round 2, sends when these come.
fn leader_hears(changes: &[SignedSsvMessage]) -> Vec<Step> {
    let mut leader = instance(2, 2);
    changes.iter().map(|change| feed(&mut leader, change.clone())).collect()
}

/// Everybody accepts the one proposal among these steps, and it is of this value.
fn assert_proposes(steps: &[Step], leader: u64, round: u64, value: &Value) {
    let [proposal] = proposed(steps)[..] else { panic!("{steps:?}") };
    assert_eq!(&proposal.full_data, value);
    let judged = feed(&mut instance(1, round), sign(OperatorId(leader), proposal.clone()));
    assert_eq!(judged.refusal, None);
}

#[test]
fn an_odd_commit_counts_for_itself_alone() {
    let value = value_of(0);
    let commit =
        |signer| sign(OperatorId(signer), instance(signer, 1).create_commit(full_data_root(&value)).unwrap());
    // No rule looks at the round of the data of a commit.
    let odd = altered(&commit(2), |inner| inner.data_round = Round(1));
    for at in 0..4 {
        let mut commits = vec![commit(1), commit(3), commit(4)];
        commits.insert(at, odd.clone());
        let mut own = instance(1, 1);
        assert_eq!(feed(&mut own, proposal(1, 1, &value, &[], &[])).refusal, None);
        let steps: Vec<_> = commits.into_iter().map(|commit| feed(&mut own, commit)).collect();
        assert!(steps.iter().all(|step| step.refusal.is_none()), "{steps:?}");
        let [Effect::Decided(decided)] = &steps.iter().flat_map(|step| &step.effects).collect::<Vec<_>>()[..]
        else {
            panic!("{steps:?}");
        };
        assert_eq!(decided.operator_ids[..], [1, 3, 4].map(OperatorId));
    }
}

#[test]
fn a_round_change_that_no_proposal_can_carry_is_refused() {
    let fat = with_justifications(&unprepared_change(3, 2), &[junk(40_000), junk(40_000)]);
    let honest = [1, 2, 4].map(|signer| unprepared_change(signer, 2));
    for at in 0..3 {
        let mut changes = honest.to_vec();
        changes.insert(at, fat.clone());
        let steps = leader_hears(&changes);
        assert_eq!(steps[at].refusal, Some(Refusal::TooLargeToCarry));
        assert_proposes(&steps, 2, 2, &value_of(0));
    }
}

#[test]
fn prepares_of_a_round_change_count_as_a_proposal_carries_them() {
    let value = value_of(1);
    let with = |third: SignedSsvMessage| {
        let [first, second, _] = prepares(1, &value).try_into().unwrap();
        let items = [first, second].map(|prepare: ProcessingMessage| prepare.signed().clone());
        with_justifications(&prepared_change(3, 2, 1, &value), &[items.as_slice(), &[third]].concat())
    };
    let third = prepare(3, 1, &value).signed().clone();
    let honest = [unprepared_change(1, 2), unprepared_change(4, 2)];

    // A proposal leaves the full data of a prepare out.
    let mut with_data = third.clone();
    with_data.full_data = Value::new(vec![0; 20_000]).unwrap();
    assert_proposes(&leader_hears(&[&[with(with_data)], &honest[..]].concat()), 2, 2, &value);

    let long = with_justifications(&third, &[junk(4_000)]);
    let steps = leader_hears(&[&[with(long)], &honest[..], &[unprepared_change(2, 2)]].concat());
    assert_eq!(steps[0].refusal, Some(Refusal::TooLargeToCarry));
    assert_proposes(&steps, 2, 2, &value_of(0));
}

#[test]
fn a_prepare_that_no_round_change_can_carry_is_refused() {
    let value = value_of(0);
    let mut own = instance(1, 1);
    assert_eq!(feed(&mut own, proposal(1, 1, &value, &[], &[])).refusal, None);
    let long = with_justifications(prepare(2, 1, &value).signed(), &[junk(4_000)]);
    assert_eq!(feed(&mut own, long).refusal, Some(Refusal::TooLargeToCarry));
    for signer in [1, 3, 4] {
        assert_eq!(feed(&mut own, prepare(signer, 1, &value).signed().clone()).refusal, None);
    }
    let change = own.create_round_change(Round(2)).unwrap();
    assert_eq!(feed(&mut instance(4, 1), sign(OperatorId(1), change)).refusal, None);
}

#[test]
fn a_prepare_of_exactly_the_largest_size_is_carried() {
    let value = value_of(0);
    let with_junk = |bytes| with_justifications(prepare(2, 1, &value).signed(), &[junk(bytes)]);
    let room = QbftMessage::MAX_PREPARE_LEN - with_junk(0).ssz_bytes_len();
    let mut own = instance(1, 1);
    assert_eq!(feed(&mut own, proposal(1, 1, &value, &[], &[])).refusal, None);
    assert_eq!(feed(&mut own, with_junk(room + 1)).refusal, Some(Refusal::TooLargeToCarry));
    assert_eq!(feed(&mut own, with_junk(room)).refusal, None);
}

/// A proposal of the first round needs no justification, so nothing else would stop a second one.
#[test]
fn asking_for_the_first_round_does_not_make_its_leader_propose_again() {
    assert_eq!(feed(&mut instance(1, 1), unprepared_change(3, 1)), Step::default());
}

/// Operator 3 leads rounds 3 and 7.
#[test]
fn asking_for_a_later_round_does_not_make_the_leader_forget_the_proposal_it_owes() {
    let (new, old) = (value_of(1), value_of(2));
    let honest = |signer| prepared_change(signer, 3, 2, &new);
    let mut leader = instance(3, 3);
    let changes = [prepared_change(2, 3, 1, &old), honest(1), honest(3), unprepared_change(2, 7), honest(4)];
    assert_proposes(&changes.map(|change| feed(&mut leader, change)), 3, 3, &new);
}

/// Operators 1 and 4 prepared one value in round 2; operator 2 comes with another one, which had its quorum
/// in round 1.
#[test]
fn an_older_prepared_value_does_not_silence_the_leader() {
    let (new, old) = (value_of(1), value_of(2));
    let odd = prepared_change(2, 3, 1, &old);
    let honest = [1, 3, 4].map(|signer| prepared_change(signer, 3, 2, &new));
    for at in 0..3 {
        let mut changes = honest.to_vec();
        changes.insert(at, odd.clone());
        let mut leader = instance(3, 3);
        let steps: Vec<_> = changes.into_iter().map(|change| feed(&mut leader, change)).collect();
        assert_proposes(&steps, 3, 3, &new);
    }
}

/// Operators 1 and 4 are in round 3 already, and operator 2 asks for every round. Operator 3, who leads it,
/// comes late.
#[test]
fn who_asks_for_every_round_does_not_keep_a_late_leader_from_its_own() {
    let odd = [2, 3, 4].map(|round| unprepared_change(2, round));
    for honest in [[1, 4], [4, 1]].map(|signers| signers.map(|signer| unprepared_change(signer, 3))) {
        let mut leader = instance(3, 1);
        let (mut coming, mut proposals) =
            (VecDeque::from_iter(odd.iter().chain(&honest).cloned()), Vec::new());
        while let Some(next) = coming.pop_front() {
            let step = feed(&mut leader, next);
            for said in proposed(&[step]) {
                let own = sign(OperatorId(3), said.clone());
                if message(own.clone()).kind() == QbftMessageType::Proposal {
                    proposals.push(own);
                } else {
                    coming.push_back(own);
                }
            }
        }
        let [proposal] = &proposals[..] else { panic!("{proposals:?}") };
        assert_eq!(feed(&mut instance(1, 3), proposal.clone()).refusal, None);
    }
}

#[test]
fn full_data_that_mean_nothing_are_not_held() {
    let mut own = instance(1, 1);
    for round in 2..=12_u8 {
        let data = Value::new(vec![round; MAX_FULL_DATA_LEN]).unwrap();
        let mut fat =
            altered(&unprepared_change(3, round.into()), |inner| inner.root = full_data_root(&data));
        fat.full_data = data;
        assert!(message(fat.clone()).validate().is_ok());
        assert_eq!(feed(&mut own, fat).refusal, None);
    }
    let changes = &own.state().round_changes;
    assert_eq!((changes.len(), changes.is_empty()), (11, false));
    assert!(changes.rounds().flat_map(|(_, all)| all).all(|change| change.full_data().is_empty()));
}

#[test]
fn only_a_round_change_that_prepared_nothing_loses_its_full_data_while_it_waits() {
    let value = value_of(1);
    let idle = SignedSsvMessage { full_data: value.clone(), ..unprepared_change(3, 2) };
    assert_eq!(without_unused_full_data(idle), unprepared_change(3, 2));
    for needed in [prepared_change(3, 2, 1, &value), proposal(1, 1, &value, &[], &[])] {
        assert_eq!(without_unused_full_data(needed.clone()), needed);
    }
}

/// Everybody may send the same block again with each round change; it is held once.
#[test]
fn the_same_value_is_held_once() {
    let value = Value::new(vec![7; 1 << 20]).unwrap();
    let mut own = instance(1, 1);
    for (signer, round) in [(2, 2), (3, 3), (3, 4)] {
        let mut change = prepared_change(signer, round, 1, &value);
        change.full_data = Value::new(value.to_vec()).unwrap();
        assert_eq!(feed(&mut own, change).refusal, None);
    }
    let changes = own.state().round_changes.rounds().flat_map(|(_, all)| all);
    let places: std::collections::BTreeSet<_> = changes.map(|change| change.full_data().as_ptr()).collect();
    assert_eq!(places.len(), 1);
}
