//! Rules and their order that no published vector tells apart.

use std::sync::Arc;

use qbft::{Controller, Effect, Instance, Refusal, Step};
use types::{ByteList, Encode, List, OperatorId, RefusalCode, Round, SignedSsvMessage};

use crate::messages::{
    HEIGHT, ID, altered, config, feed, instance, prepare, prepared_change, prepares, proposal,
    unprepared_change, with_empty_signature, with_justifications, with_second_signer,
};
use crate::world::{AnyValue, sign, value_of};

fn refusal(own: u64, signed: SignedSsvMessage) -> Refusal {
    let step = feed(&mut instance(own, 1), signed);
    assert!(step.effects.is_empty(), "{step:?}");
    step.refusal.unwrap()
}

#[test]
fn a_prepared_round_change_must_prove_what_it_claims() {
    let value = value_of(1);
    let good = prepared_change(3, 3, 2, &value);
    assert_eq!(feed(&mut instance(1, 1), good.clone()), Step::default());

    let mut other_value = good.clone();
    other_value.full_data = value_of(2);
    assert_eq!(refusal(1, other_value), RefusalCode::RootHashInvalid.into());

    assert_eq!(refusal(1, prepared_change(3, 3, 4, &value)), Refusal::PreparedAboveRound);
    assert_eq!(feed(&mut instance(1, 1), prepared_change(3, 3, 3, &value)), Step::default());

    let justification = |prepare: SignedSsvMessage| {
        altered(&good, |inner| {
            let mut items = inner.round_change_justification.clone().into_vec();
            items[1] = ByteList::new(prepare.as_ssz_bytes()).unwrap();
            inner.round_change_justification = List::new(items).unwrap();
        })
    };
    let of_two = prepare(2, 2, &value).signed().clone();
    assert_eq!(feed(&mut instance(1, 1), justification(of_two.clone())), Step::default());
    assert_eq!(
        refusal(1, justification(with_empty_signature(of_two.clone()))),
        RefusalCode::EmptySignature.into()
    );
    assert_eq!(
        refusal(1, justification(with_second_signer(of_two.clone()))),
        RefusalCode::MessageAllowsOneSignerOnly.into()
    );
    assert_eq!(refusal(1, justification(unprepared_change(2, 2))), Refusal::NotPrepare);
    let mut no_message = of_two;
    no_message.ssv_message.data = ByteList::empty();
    assert_eq!(refusal(1, justification(no_message)), Refusal::JustificationUndecodable);
}

#[test]
fn each_round_change_of_a_proposal_is_judged_in_order() {
    let value = value_of(1);
    let changes = |third: SignedSsvMessage| [unprepared_change(1, 2), unprepared_change(2, 2), third];
    let with = |third| proposal(2, 2, &value, &changes(third), &[]);

    let step = feed(&mut instance(1, 1), with(unprepared_change(3, 2)));
    assert!(matches!(step.effects[..], [Effect::ArmTimer { round: Round(2), .. }, Effect::Broadcast(_)]));
    assert_eq!(step.refusal, None);

    let cases = [
        (unprepared_change(3, 3), RefusalCode::WrongMessageRound),
        (with_second_signer(unprepared_change(3, 2)), RefusalCode::MessageAllowsOneSignerOnly),
        (
            with_second_signer(with_empty_signature(unprepared_change(3, 2))),
            RefusalCode::MessageAllowsOneSignerOnly,
        ),
        (with_empty_signature(unprepared_change(3, 2)), RefusalCode::EmptySignature),
        (unprepared_change(2, 2), RefusalCode::RoundChangeNoQuorum),
        (
            with_justifications(&unprepared_change(3, 2), &[unprepared_change(4, 2)]),
            RefusalCode::UnexpectedJustification,
        ),
        (prepared_change(3, 2, 1, &value_of(2)), RefusalCode::RootHashInvalid),
    ];
    for (third, code) in cases {
        assert_eq!(refusal(1, with(third)), code.into());
    }
    assert_eq!(refusal(1, with(prepare(3, 2, &value).signed().clone())), Refusal::NotRoundChange);
}

#[test]
fn the_highest_prepared_round_is_the_one_to_prove() {
    let value = value_of(1);
    for order in [[1, 2], [2, 1]] {
        let changes = [
            prepared_change(1, 3, order[0], &value),
            prepared_change(2, 3, order[1], &value),
            unprepared_change(3, 3),
        ];
        let step = feed(&mut instance(1, 1), proposal(3, 3, &value, &changes, &prepares(2, &value)));
        assert_eq!(step.refusal, None);
        let old = proposal(3, 3, &value, &changes, &prepares(1, &value));
        assert_eq!(refusal(1, old), RefusalCode::PrepareMessageInvalid.into());
        let none = proposal(3, 3, &value, &changes, &[]);
        assert_eq!(refusal(1, none), Refusal::PreparesNoQuorum);
    }
}

#[test]
fn the_leader_proposes_once_in_a_round() {
    let mut fresh = instance(2, 2);
    let mut proposed = instance(2, 2);
    let changes = [1, 3, 4].map(|signer| unprepared_change(signer, 2));
    let own = proposal(2, 2, &value_of(1), &changes, &[]);
    assert_eq!(feed(&mut proposed, own).refusal, None);
    let mut sent = Vec::new();
    for change in changes {
        sent.extend(feed(&mut fresh, change.clone()).effects);
        assert_eq!(feed(&mut proposed, change), Step::default());
    }
    assert!(matches!(sent[..], [Effect::Broadcast(_)]), "{sent:?}");
}

#[test]
fn a_leader_that_is_restored_after_its_proposal_does_not_propose_again() {
    let mut leader = instance(2, 2);
    let sent = [1, 2, 3].map(|signer| feed(&mut leader, unprepared_change(signer, 2)).effects.len());
    assert_eq!(sent, [0, 0, 1]);
    let mut restored =
        Instance::restore(config(2), leader.state().clone(), Some(value_of(1)), Arc::new(AnyValue));
    assert_eq!(feed(&mut restored, unprepared_change(4, 2)), Step::default());
}

#[test]
fn the_leader_carries_a_prepared_value_on() {
    let mut leader = instance(2, 2);
    let value = value_of(3);
    let mut sent = Vec::new();
    for change in [unprepared_change(1, 2), prepared_change(3, 2, 1, &value), unprepared_change(4, 2)] {
        sent.extend(feed(&mut leader, change).effects);
    }
    let [Effect::Broadcast(proposal)] = &sent[..] else { panic!("{sent:?}") };
    assert_eq!(proposal.full_data, value);
    let step = feed(&mut instance(1, 1), sign(OperatorId(2), proposal.clone()));
    assert_eq!(step.refusal, None);
}

#[test]
fn a_controller_takes_only_its_own_identifier() {
    let mut controller = Controller::restore(config(1), ID, HEIGHT, Vec::new());
    let other = altered(&unprepared_change(2, 2), |inner| {
        inner.identifier = ByteList::new(vec![8; 56]).unwrap();
    });
    let step = controller.step(qbft::Input::Message(other));
    assert_eq!(step.refusal, Some(RefusalCode::MessageIdentifierInvalid.into()));
    let step = controller.step(qbft::Input::Message(unprepared_change(2, 2)));
    assert_eq!(step.refusal, Some(Refusal::NoInstance));
    let mut garbage = unprepared_change(2, 2);
    garbage.ssv_message.data = ByteList::new(vec![1; 10]).unwrap();
    assert_eq!(controller.step(qbft::Input::Message(garbage)).refusal, Some(Refusal::Undecodable));
}
