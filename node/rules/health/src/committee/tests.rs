use super::State::{Idle, NeedsEveryone, NeverDecides, NoQuorum, NotHeard, Unknown, Working};
use super::*;
use crate::{Code, Role, judge};

const MEMBERS: [OperatorId; 4] = [OperatorId(1), OperatorId(2), OperatorId(3), OperatorId(4)];

/// Operators 2, 3 and 4 last spoke about these slots, and slot 10 was decided.
fn evidence(heard: [u64; 3]) -> Evidence {
    let heard = MEMBERS.into_iter().skip(1).zip(heard.map(Slot)).collect();
    Evidence { heard, decided: Some(Slot(10)), ..Evidence::default() }
}

/// Operator 1's verdict, with a duty in every slot.
fn at(evidence: &Evidence, now: u64) -> Health {
    evidence.judge(&MEMBERS, Some(OperatorId(1)), Some(Slot(now).saturating_sub(3)), Slot(now))
}

fn committee(number: u8, state: State, is_acknowledged: bool) -> Committee {
    Committee {
        id: CommitteeId([number; 32]),
        operators: MEMBERS.to_vec(),
        owners: [0xab, 2, 3].map(Address::repeat_byte).to_vec(),
        validators: number.into(),
        is_acknowledged,
        health: Health { state, ..Health::default() },
    }
}

#[test]
fn the_state_the_spare_operators_and_the_silent_ones_agree() {
    for (heard, state, spare, words) in [
        ([20, 20, 13], Working, 1, "1 operator to spare"),
        ([20, 20, 12], NeedsEveryone, 0, "no operator to spare: no messages from operator 4 since slot 12"),
        ([20, 11, 12], NoQuorum, -1, "no quorum: no messages from operators 3, 4 since slot 12"),
        ([10, 10, 10], NoQuorum, -2, "no quorum: no messages from operators 2, 3, 4 since slot 10"),
    ] {
        let health = at(&evidence(heard), 20);
        assert_eq!((health.state, health.spare, health.to_string().as_str()), (state, Some(spare), words));
    }
}

#[test]
fn an_operator_that_missed_the_last_duty_is_absent_before_it_is_silent() {
    assert_eq!(at(&evidence([20, 20, 14]), 20).absent, [OperatorId(4)]);
    assert_eq!(at(&evidence([20, 19, 19]), 20).absent, [], "their messages may still come");
    assert_eq!(at(&evidence([20, 20, 12]), 20).absent, [], "it is silent");
}

#[test]
fn an_operator_is_back_since_its_first_word_whenever_the_verdict_is_made() {
    let mut back = evidence([20, 20, 5]);
    [19, 20, 18].into_iter().for_each(|slot| back.hear(OperatorId(4), Slot(slot)));
    assert_eq!((at(&back, 21).present[&OperatorId(4)], back.heard[&OperatorId(4)]), (Slot(19), Slot(20)));
}

#[test]
fn a_committee_works_only_once_it_has_decided_and_only_who_was_heard_is_to_spare() {
    let health = at(&Evidence { decided: None, ..evidence([20; 3]) }, 20);
    assert_eq!((health.state, health.spare), (Unknown, None));
    let mut fresh = Evidence { first: Slot(18), ..evidence([20; 3]) };
    fresh.heard.remove(&OperatorId(4));
    assert_eq!((at(&fresh, 21).state, at(&fresh, 21).silent.len()), (NeedsEveryone, 0));
}

#[test]
fn a_quorum_that_is_heard_and_decides_nothing_never_decides_until_it_does() {
    let mut split = evidence([18; 3]);
    (11..=16).for_each(|slot| split.fail_to_decide(Slot(slot)));
    assert_eq!(at(&split, 19).state, Working);
    split.fail_to_decide(Slot(17));
    split.decide(Slot(9));
    let health = at(&split, 19);
    assert_eq!((health.state, health.since, health.silent.len()), (NeverDecides, Slot(11), 0));
    split.decide(Slot(16));
    split.fail_to_decide(Slot(12));
    assert_eq!(at(&split, 19).state, Working);
}

#[test]
fn operators_that_have_just_died_are_not_said_to_disagree() {
    let mut dying = evidence([20, 13, 13]);
    (11..=18).for_each(|slot| dying.fail_to_decide(Slot(slot)));
    assert_eq!([20, 21].map(|now| at(&dying, now).state), [Working, NoQuorum]);
}

#[test]
fn a_node_that_was_deaf_names_nobody_until_two_more_duties_have_passed() {
    let deaf = Evidence { deaf_at: Some(Slot(50)), ..evidence([10; 3]) };
    let verdict = |due, now| deaf.judge(&MEMBERS, None, Some(Slot(due)), Slot(now));
    let health = verdict(40, 90);
    assert_eq!((health.state, health.spare, health.silent.len()), (NotHeard, None, 0));
    assert_eq!([57, 58].map(|now| verdict(51, now).state), [NotHeard, NoQuorum]);
}

#[test]
fn the_end_of_a_quorum_is_seen_only_by_a_node_that_still_hears_somebody() {
    let saw = |heard| evidence(heard).saw_quorum_end(&MEMBERS, Some(OperatorId(1)));
    assert_eq!([[85, 85, 103], [85, 103, 103], [85, 85, 86]].map(saw), [true, false, false]);
}

#[test]
fn the_node_is_unready_only_when_no_committee_works_or_may_yet() {
    for (states, is_early, is_ready) in [
        (&[][..], false, true),
        (&[NoQuorum], true, false),
        (&[NeverDecides], false, false),
        (&[NotHeard], false, false),
        (&[NoQuorum, Idle], true, false),
        (&[NoQuorum, NeverDecides, NeedsEveryone], false, true),
        (&[NoQuorum, Unknown], true, true),
        (&[NoQuorum, Unknown], false, false),
    ] {
        let all = (1..).zip(states).map(|(number, state)| committee(number, *state, false));
        let reasons = Committees::new(all, is_early).reasons().to_vec();
        assert!(judge(reasons.clone(), Role::Observer).is_ready());
        assert_eq!(judge(reasons, Role::Operator).is_ready(), is_ready, "{states:?} {is_early}");
    }
}

#[test]
fn an_acknowledgement_covers_its_own_committee_while_that_does_not_work() {
    let codes = |all: &Committees| all.reasons().iter().map(crate::Reason::code).collect::<Vec<_>>();
    let alone = Committees::new([committee(1, NoQuorum, true)], false);
    assert_eq!(codes(&alone), [Code::CommitteeAcknowledged]);
    assert!(alone.explains_failures(CommitteeId([1; 32])));

    let beside = Committees::new([committee(1, Unknown, true), committee(2, NoQuorum, false)], true);
    assert_eq!(codes(&beside), [Code::CommitteeNoQuorum, Code::NoCommitteeWorks]);
    assert!(!beside.explains_failures(CommitteeId([2; 32])));

    let back = Committees::new([committee(1, Working, true), committee(2, NoQuorum, false)], false);
    assert_eq!(codes(&back), [Code::CommitteeNoQuorum, Code::AcknowledgedCommitteeWorks]);
    assert_eq!([1, 2].map(|number| back.explains_failures(CommitteeId([number; 32]))), [false, true]);
}

#[test]
fn the_sentence_names_validators_operators_and_owners() {
    let dead = Committee { health: at(&evidence([20, 11, 12]), 20), ..committee(3, Unknown, false) };
    let expected = format!(
        "committee {} (3 validators) has no quorum: no messages from operators 3, 4 since slot 12; it is 1-2-3-4, used by 0x{}, 0x{} and 1 more",
        dead.id,
        "ab".repeat(20),
        "02".repeat(20)
    );
    assert_eq!(dead.to_string(), expected);
    assert!(State::ALL.into_iter().all(|state| State::from_name(state.name()) == Some(state)));
}
