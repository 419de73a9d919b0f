//! One operator of four that keeps to the form of its messages, and to nothing else, stops nobody.

use std::collections::VecDeque;

use qbft::{Effect, Step, UnsignedMessage, Value, without_unused_full_data};
use types::message::{MAX_FULL_DATA_LEN, full_data_root};
use types::{ByteList, MsgType, OperatorId, QbftMessageType, RefusalCode, Round, SignedSsvMessage};

use crate::messages::{
    altered, commit, feed, instance, message, prepare, prepared_change, proposal, resigned,
    unprepared_change, with_justifications,
};
use crate::world::{sign, value_of};

/// What a signed message has room for, filled with a message that means nothing.
fn junk(bytes: usize) -> SignedSsvMessage {
    let mut junk = unprepared_change(3, 2);
    junk.ssv_message.data = ByteList::new(vec![0; bytes]).unwrap();
    junk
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
fn a_commit_that_differs_from_ours_in_any_byte_is_refused_and_stops_no_decision() {
    let value = value_of(0);
    let sound = commit(2, 1, &value);
    // It decodes to the same message: four zero bytes are an empty list.
    let longer = ByteList::new([&sound.ssv_message.data[..], &[0; 4]].concat()).unwrap();
    for (odd, code) in [
        (altered(&sound, |inner| inner.data_round = Round(1)), RefusalCode::MessageRoundInvalid),
        (with_justifications(&sound, &[junk(1)]), RefusalCode::UnexpectedJustification),
        (resigned(&sound, |outer| outer.msg_type = MsgType::Dkg), RefusalCode::CommitMessageInvalid),
        (resigned(&sound, |outer| outer.data = longer), RefusalCode::CommitMessageInvalid),
    ] {
        let mut own = instance(1, 1);
        assert_eq!(feed(&mut own, proposal(1, 1, &value, &[], &[])).refusal, None);
        assert_eq!(feed(&mut own, odd).refusal, Some(code.into()));
        let [.., last] = [1, 3, 4].map(|signer| feed(&mut own, commit(signer, 1, &value)));
        let [Effect::Decided(decided)] = &last.effects[..] else { panic!("{last:?}") };
        assert_eq!(decided.operator_ids[..], [1, 3, 4].map(OperatorId));
    }
}

/// A leader that kept one of these would make a proposal that the others refuse, or that is too large to
/// send.
#[test]
fn a_round_change_with_more_than_it_needs_is_refused_and_stops_no_proposal() {
    let value = value_of(1);
    let [first, second, third] = [1, 2, 3].map(|signer| prepare(signer, 1, &value).signed().clone());
    let prepared = |third| {
        with_justifications(&prepared_change(3, 2, 1, &value), &[first.clone(), second.clone(), third])
    };
    let unprepared = with_justifications(&unprepared_change(3, 2), &[junk(40_000), junk(40_000)]);
    let with_data = SignedSsvMessage { full_data: value.clone(), ..third.clone() };
    for (odd, code) in [
        (unprepared, RefusalCode::UnexpectedJustification),
        (prepared(with_justifications(&third, &[junk(4_000)])), RefusalCode::UnexpectedJustification),
        (prepared(with_data), RefusalCode::JustificationWithFullData),
    ] {
        let honest = [1, 2, 4].map(|signer| unprepared_change(signer, 2));
        let steps = leader_hears(&[&[odd], &honest[..]].concat());
        assert_eq!(steps[0].refusal, Some(code.into()));
        assert_proposes(&steps, 2, 2, &value_of(0));
    }
}

#[test]
fn a_prepare_with_a_justification_is_refused_and_spoils_no_round_change() {
    let value = value_of(0);
    let mut own = instance(1, 1);
    assert_eq!(feed(&mut own, proposal(1, 1, &value, &[], &[])).refusal, None);
    let odd = with_justifications(prepare(2, 1, &value).signed(), &[junk(1)]);
    assert_eq!(feed(&mut own, odd).refusal, Some(RefusalCode::UnexpectedJustification.into()));
    for signer in [1, 3, 4] {
        assert_eq!(feed(&mut own, prepare(signer, 1, &value).signed().clone()).refusal, None);
    }
    let change = own.create_round_change(Round(2)).unwrap();
    assert_eq!(feed(&mut instance(4, 1), sign(OperatorId(1), change)).refusal, None);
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
