//! Messages that were signed for another instance prove nothing about this one, wherever they stand.

use qbft::{Controller, Effect, Input, Instance, Step, Value};
use types::{ByteList, MessageId, RefusalCode, SignedSsvMessage};

use crate::messages::{
    HEIGHT, ID, altered, commit, config, decided, feed, instance, message, prepare, prepared_change,
    prepares, proposal, resigned, unprepared_change, with_justifications,
};
use crate::world::value_of;

/// Another duty of the same operators in the same slot.
const OTHER: MessageId = MessageId([8; 56]);

fn with_other_identifier(signed: &SignedSsvMessage) -> SignedSsvMessage {
    altered(signed, |inner| inner.identifier = ByteList::try_from(OTHER.as_ref()).unwrap())
}

fn with_other_message_id(signed: &SignedSsvMessage) -> SignedSsvMessage {
    resigned(signed, |outer| outer.msg_id = OTHER)
}

/// What an honest operator sends at the same step of the other duty.
fn of_other_duty(signed: &SignedSsvMessage) -> SignedSsvMessage {
    with_other_message_id(&with_other_identifier(signed))
}

const FOREIGN: [fn(&SignedSsvMessage) -> SignedSsvMessage; 3] =
    [with_other_identifier, with_other_message_id, of_other_duty];

fn refused(code: RefusalCode) -> Step {
    Step { effects: Vec::new(), refusal: Some(code.into()) }
}

/// Feeds the messages in order, and returns the value that they decide.
fn decision(instance: &mut Instance, messages: Vec<SignedSsvMessage>) -> Option<Value> {
    let mut effects = messages.into_iter().flat_map(|message| feed(instance, message).effects);
    effects.find_map(|effect| match effect {
        Effect::Decided(message) => Some(message.full_data),
        Effect::ArmTimer { .. } | Effect::Broadcast(_) | Effect::PublishDecided(_) => None,
    })
}

fn prepares_of(signers: [u64; 3], round: u64, value: &Value) -> Vec<SignedSsvMessage> {
    signers.map(|signer| prepare(signer, round, value).signed().clone()).to_vec()
}

fn commits_of(signers: [u64; 3], round: u64, value: &Value) -> Vec<SignedSsvMessage> {
    signers.map(|signer| commit(signer, round, value)).to_vec()
}

#[test]
fn round_changes_of_another_duty_do_not_undo_a_decision() {
    let first = value_of(1);
    let second = value_of(2);

    // Round 1: operators 1, 2 and 3 prepare and commit. Only operator 1 sees all three commits.
    let prepared = [vec![proposal(1, 1, &first, &[], &[])], prepares_of([1, 2, 3], 1, &first)].concat();
    let all = [prepared.clone(), commits_of([1, 2, 3], 1, &first)].concat();
    assert_eq!(decision(&mut instance(1, 1), all), Some(first));
    let mut third = instance(3, 1);
    assert_eq!(decision(&mut third, prepared), None);

    // Round 2: its leader, operator 2, is faulty. It claims that nobody has prepared anything.
    let elsewhere = |signer| of_other_duty(&unprepared_change(signer, 2));
    let changes = [unprepared_change(2, 2), elsewhere(3), elsewhere(4)];
    let again = [
        vec![proposal(2, 2, &second, &changes, &[])],
        prepares_of([2, 3, 4], 2, &second),
        commits_of([2, 3, 4], 2, &second),
    ]
    .concat();
    let decided = [decision(&mut third, again.clone()), decision(&mut instance(4, 1), again)];
    assert!(decided == [None, None], "operators 3 and 4 decided another value than operator 1");
}

#[test]
fn one_foreign_message_spoils_a_justification_at_any_depth() {
    let value = value_of(1);
    let sound = prepared_change(3, 2, 1, &value);
    let propose = |third: SignedSsvMessage, prepares: &[SignedSsvMessage]| {
        let changes = [unprepared_change(1, 2), unprepared_change(2, 2), third];
        let prepares: Vec<_> = prepares.iter().cloned().map(message).collect();
        proposal(2, 2, &value, &changes, &prepares)
    };
    let own: Vec<_> = prepares(1, &value).iter().map(|prepare| prepare.signed().clone()).collect();
    assert_eq!(feed(&mut instance(4, 1), propose(sound.clone(), &own)).refusal, None);
    for foreign in FOREIGN {
        let mut mixed = own.clone();
        mixed[1] = foreign(&own[1]);
        let change = with_justifications(&sound, &mixed);
        for (message, code) in [
            (change.clone(), RefusalCode::MessageIdentifierInvalid),
            (propose(change, &own), RefusalCode::MessageIdentifierInvalid),
            (propose(foreign(&sound), &own), RefusalCode::MessageIdentifierInvalid),
            (propose(sound.clone(), &mixed), RefusalCode::PrepareMessageInvalid),
        ] {
            assert_eq!(feed(&mut instance(4, 1), message), refused(code));
        }
    }
}

#[test]
fn an_instance_stores_no_foreign_message_of_any_type() {
    let value = value_of(1);
    let proposed = proposal(1, 1, &value, &[], &[]);
    for foreign in FOREIGN {
        let mut own = instance(4, 1);
        assert_eq!(feed(&mut own, foreign(&proposed)), refused(RefusalCode::MessageIdentifierInvalid));
        assert_eq!(feed(&mut own, proposed.clone()).refusal, None);
        let before = own.state().clone();
        for message in [prepare(2, 1, &value).signed().clone(), commit(2, 1, &value), unprepared_change(2, 2)]
        {
            assert!(feed(&mut own, foreign(&message)).refusal.is_some());
        }
        assert_eq!(own.state(), &before);
    }
}

#[test]
fn a_foreign_decided_message_decides_nothing() {
    let value = value_of(1);
    for foreign in FOREIGN {
        let commits: Vec<_> = commits_of([1, 2, 3], 1, &value).iter().map(foreign).collect();
        let mut message = decided(&[1, 2, 3], &value);
        message.ssv_message = commits[0].ssv_message.clone();
        for (signature, commit) in message.signatures.as_mut_slice().iter_mut().zip(&commits) {
            signature.clone_from(&commit.signatures[0]);
        }
        let mut controller = Controller::restore(config(4), ID, HEIGHT, Vec::new());
        let step = controller.step(Input::Message(message));
        assert!(step.refusal.is_some() && step.effects.is_empty(), "{step:?}");
        assert!(controller.instances().is_empty());
    }
}
