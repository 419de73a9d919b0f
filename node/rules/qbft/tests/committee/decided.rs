//! Decided messages of others, and the heights that a controller keeps.

use std::sync::Arc;

use qbft::{Controller, Effect, Input, Refusal, Step};
use types::{RefusalCode, SignedSsvMessage, Slot};

use crate::messages::{HEIGHT, ID, altered, config, decided, feed, proposal, unprepared_change};
use crate::world::{AnyValue, value_of};

/// Operator 4, which has started these heights.
fn started(heights: &[u64]) -> Controller {
    let mut controller = Controller::new((*config(4)).clone(), ID);
    assert_eq!(controller.id(), ID);
    for height in heights {
        let start = Input::Start { height: Slot(*height), value: value_of(0), check: Arc::new(AnyValue) };
        assert_eq!(controller.step(start).refusal, None);
    }
    controller
}

fn heights(controller: &Controller) -> Vec<u64> {
    controller.instances().iter().map(|instance| instance.state().height.get()).collect()
}

#[test]
fn a_decided_message_decides_a_running_instance() {
    let (mut controller, message) = (started(&[HEIGHT.get()]), decided(&[1, 2, 3], &value_of(1)));
    let step = controller.step(Input::Message(message.clone()));
    assert_eq!(step, Step { effects: vec![Effect::Decided(message)], refusal: None });
    assert_eq!(controller.instance(HEIGHT).unwrap().state().decided_value, Some(value_of(1)));
}

#[test]
fn a_further_decided_message_is_kept_only_if_it_has_more_signers() {
    let mut controller = started(&[HEIGHT.get()]);
    let kept = [&[1, 2, 3][..], &[2, 3, 4], &[1, 2, 3, 4], &[1, 2, 4], &[1, 2, 3, 4]].map(|signers| {
        assert_eq!(controller.step(Input::Message(decided(signers, &value_of(1)))).refusal, None);
        controller.instance(HEIGHT).unwrap().state().commits.len()
    });
    assert_eq!(kept, [1, 1, 2, 2, 2]);
}

#[test]
fn a_decided_message_needs_a_quorum_of_different_members_and_the_signed_value() {
    let value = value_of(1);
    let replaced = SignedSsvMessage { full_data: value_of(2), ..decided(&[1, 2, 3], &value) };
    for (message, code) in [
        (decided(&[1, 2, 2], &value), RefusalCode::CommitMessageInvalid),
        (decided(&[1, 2, 5], &value), RefusalCode::SignerIsNotInCommittee),
        (replaced, RefusalCode::RootHashInvalid),
    ] {
        let mut controller = started(&[HEIGHT.get()]);
        let step = controller.step(Input::Message(message));
        assert_eq!(step, Step { effects: Vec::new(), refusal: Some(code.into()) });
        assert!(!controller.instance(HEIGHT).unwrap().state().decided);
    }
}

#[test]
fn an_old_decision_displaces_no_later_height() {
    let mut controller = started(&[6, 9]);
    assert_eq!(controller.step(Input::Message(decided(&[1, 2, 3], &value_of(1)))).refusal, None);
    assert_eq!((controller.height(), heights(&controller)), (Slot(9), vec![9, 6]));
}

#[test]
fn a_message_is_of_the_future_only_above_the_highest_height() {
    let mut controller = started(&[6]);
    let mut refusal = |height| {
        let change = altered(&unprepared_change(2, 2), |inner| inner.height = Slot(height));
        controller.step(Input::Message(change)).refusal
    };
    assert_eq!(refusal(5), Some(Refusal::NoInstance));
    assert_eq!(refusal(6), None);
    assert_eq!(refusal(7), Some(RefusalCode::FutureMessage.into()));
}

#[test]
fn an_instance_that_only_followed_a_decision_prepares_nothing() {
    let mut controller = started(&[]);
    assert_eq!(controller.step(Input::Message(decided(&[1, 2, 3], &value_of(1)))).refusal, None);
    let mut followed = controller.instance(HEIGHT).unwrap().clone();
    let step = feed(&mut followed, proposal(1, 1, &value_of(1), &[], &[]));
    assert!(step.effects.is_empty() && matches!(step.refusal, Some(Refusal::Value(_))), "{step:?}");
}
