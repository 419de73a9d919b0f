use std::sync::Arc;

use super::*;
use crate::state::directory::OwnValidator;

const OWN: OperatorId = OperatorId(1);

fn directory() -> (RegistrySnapshot, CommitteeId) {
    let members: Vec<_> = (1..=4).map(OperatorId).collect();
    let (id, keys) = (CommitteeId::of(&members), Arc::new(qbft::CommitteeKeys::new(Vec::new())));
    let committee = Committee { id, members, keys, validators: 3, ours: true };
    let mut directory = RegistrySnapshot {
        operator: Some(OWN),
        ..RegistrySnapshot::with_fee_recipient(types::Address::ZERO)
    };
    directory.committees.insert(id, Arc::new(committee));
    change_own(&mut directory, |own| own.committee = id);
    (directory, id)
}

fn change_own(directory: &mut RegistrySnapshot, change: impl Fn(&mut OwnValidator)) {
    directory.own.values_mut().for_each(|own| change(Arc::make_mut(own)));
}

/// The verdict on the only committee.
fn health(watch: &QuorumMonitor, directory: &RegistrySnapshot, now: Slot) -> Option<Health> {
    let is_active = |_| directory.own_validators().any(|own| !own.liquidated);
    watch.check_health(directory, now, is_active, |_, _| false).into_values().next()
}

fn shortages(watch: &QuorumMonitor, directory: &RegistrySnapshot, now: Slot) -> Vec<Health> {
    health(watch, directory, now).filter(|one| one.state == State::NoQuorum).into_iter().collect()
}

/// The state at the start of each of these slots, with a duty in every `nth` of them, in which `speakers` are
/// heard and nothing is decided.
fn undecided(watch: &QuorumMonitor, slots: std::ops::Range<u64>, nth: u64, speakers: &[u64]) -> Vec<State> {
    let ((directory, id), speakers) =
        (directory(), speakers.iter().copied().map(OperatorId).collect::<Vec<_>>());
    let pass = |slot: u64| {
        let state = health(watch, &directory, Slot(slot)).unwrap_or_default().state;
        if slot.is_multiple_of(nth) {
            watch.record_duty(id, Slot(slot));
            watch.mark_seen(id, &speakers, Slot(slot));
            watch.record_no_decision(id, Slot(slot));
        }
        state
    };
    slots.map(pass).collect()
}

#[test]
fn an_even_split_never_decides_with_many_duties_and_with_few_until_the_next_decision() {
    for (nth, noticed) in [(1, 7), (32, 33)] {
        let ((directory, id), watch) = (directory(), QuorumMonitor::default());
        let states = undecided(&watch, 64..200, nth, &[2, 3, 4]);
        assert!(states[..noticed].iter().all(|state| *state == State::Unknown), "{states:?}");
        assert!(states[noticed..].iter().all(|state| *state == State::NeverDecides), "{states:?}");
        watch.record_decision(id, Slot(200));
        assert_eq!(health(&watch, &directory, Slot(201)).unwrap().state, State::Working);
    }
}

#[test]
fn a_committee_that_decides_without_this_node_works_but_not_on_the_word_of_one() {
    let ((directory, id), watch) = (directory(), QuorumMonitor::default());
    undecided(&watch, 1..20, 1, &[2, 3, 4]);
    let states = [2, 3].map(|signer| {
        watch.record_signers(id, &[OperatorId(signer)], Slot(19));
        health(&watch, &directory, Slot(20)).unwrap().state
    });
    assert_eq!(states, [State::NeverDecides, State::Working]);
}

#[test]
fn a_lost_quorum_is_no_disagreement_when_it_goes_or_when_it_returns() {
    let ((_, id), watch) = (directory(), QuorumMonitor::default());
    undecided(&watch, 9..10, 1, &[2, 3, 4]);
    watch.record_decision(id, Slot(9));
    let mut states = undecided(&watch, 10..40, 1, &[2]);
    states.extend(undecided(&watch, 40..43, 1, &[2, 3]));
    states.dedup();
    assert_eq!(states, [State::Working, State::NoQuorum, State::NeedsEveryone]);
}

#[test]
fn a_committee_that_never_decides_does_not_work_because_its_operators_paused() {
    let ((directory, id), watch) = (directory(), QuorumMonitor::default());
    undecided(&watch, 9..10, 1, &[2, 3, 4]);
    watch.record_decision(id, Slot(9));
    let mut states = undecided(&watch, 10..30, 1, &[2, 3, 4]);
    states.extend(undecided(&watch, 30..50, 1, &[2]));
    states.extend(undecided(&watch, 50..70, 1, &[2, 3, 4]));
    states.dedup();
    assert_eq!(states, [State::Working, State::NeverDecides, State::NoQuorum, State::NeverDecides]);
    watch.record_decision(id, Slot(69));
    assert_eq!(health(&watch, &directory, Slot(70)).unwrap().state, State::Working);
}

/// So does an operator whose beacon node is gone: registrations need none.
#[test]
fn an_operator_that_sends_registrations_and_no_attestations_is_silent_and_still_leads_its_rounds() {
    let ((directory, id), watch, idle) = (directory(), QuorumMonitor::default(), OperatorId(4));
    for slot in (1..=20).map(Slot) {
        watch.record_duty(id, slot);
        watch.mark_seen(id, &[OWN, OperatorId(2), OperatorId(3)], slot);
        watch.record_senders(RunnerRole::ValidatorRegistration, id, &[idle], slot);
        watch.record_decision(id, slot);
        health(&watch, &directory, slot);
    }
    let verdict = health(&watch, &directory, Slot(21)).unwrap();
    assert_eq!((verdict.state, verdict.silent), (State::NeedsEveryone, [(idle, Slot(1))].into()));
    assert_eq!(watch.silent_operators(directory.committee(id).unwrap(), Slot(21)), []);
    watch.mark_seen(id, &[idle], Slot(20));
    assert_eq!(health(&watch, &directory, Slot(21)).unwrap().state, State::Working);
}

#[test]
fn nobody_is_named_while_the_attestations_are_in_the_chain_or_this_node_is_deaf() {
    for (is_in_chain, is_deaf, state) in
        [(false, false, State::NoQuorum), (true, false, State::NotHeard), (false, true, State::NotHeard)]
    {
        let ((directory, id), watch) = (directory(), QuorumMonitor::default());
        (1..20).for_each(|slot| watch.record_duty(id, Slot(slot)));
        watch.record_gossip_outage(if is_deaf { std::slice::from_ref(&id) } else { &[] }, Slot(19));
        let verdicts = watch.check_health(&directory, Slot(20), |_| true, |_, _| is_in_chain);
        assert_eq!((verdicts[&id].state, verdicts[&id].silent.is_empty()), (state, state == State::NotHeard));
    }
}

#[test]
fn a_committee_with_two_dead_operators_of_four_is_short_after_two_duties_and_well_again_with_one_back() {
    let ((directory, id), watch) = (directory(), QuorumMonitor::default());
    let short = |now| shortages(&watch, &directory, Slot(now));
    watch.record_duty(id, Slot(10));
    watch.mark_seen(id, &[OperatorId(2), OperatorId(3), OperatorId(4)], Slot(10));
    assert_eq!(short(12), []);
    for slot in [20, 30] {
        watch.record_duty(id, Slot(slot));
        watch.mark_seen(id, &[OWN, OperatorId(2)], Slot(slot));
    }
    assert_eq!(short(30), [], "the second is not over");
    let shortage = short(32).remove(0);
    assert_eq!(shortage.silent, [3, 4].map(|operator| (OperatorId(operator), Slot(20))).into());
    assert!(shortage.to_string().contains("operators 3, 4 since slot 10"), "{shortage}");
    watch.mark_seen(id, &[OperatorId(4)], Slot(30));
    assert_eq!(short(32), [], "one operator of four may be down");
}

#[test]
fn two_operators_of_four_show_that_the_clock_is_behind_until_they_are_heard_in_time() {
    let ((directory, id), watch) = (directory(), QuorumMonitor::default());
    let ahead = |now| watch.peer_slot_if_ahead(&directory, Slot(now), |_| true);
    watch.record_duty(id, Slot(10));
    watch.record_future_slot(id, OperatorId(2), Slot(900));
    assert_eq!(ahead(12), None, "one may lie");
    watch.record_future_slot(id, OperatorId(3), Slot(17));
    assert_eq!((ahead(12), ahead(15), ahead(16)), (Some(Slot(17)), Some(Slot(17)), None));
    let other = CommitteeId([9; 32]);
    watch.record_duty(other, Slot(11));
    watch.record_decision(other, Slot(11));
    assert_eq!((ahead(13), ahead(14)), (None, Some(Slot(17))), "another committee has this node's time");
    assert!(watch.is_new_future_slot(id, OperatorId(3), Slot(18), Slot(14)));
    watch.mark_seen(id, &[OperatorId(3)], Slot(10));
    assert_eq!(ahead(14), None, "its early message was a replay");
    assert!(!watch.is_new_future_slot(id, OperatorId(3), Slot(18), Slot(14)), "a forgery costs nothing now");
}

#[test]
fn a_committee_with_a_duty_in_every_slot_is_judged_by_those_that_are_over() {
    let ((directory, id), watch) = (directory(), QuorumMonitor::default());
    let mut shortages = (1..=30).map(|slot| {
        watch.record_duty(id, Slot(slot));
        if slot <= 18 {
            watch.mark_seen(id, &[OperatorId(2), OperatorId(3)], Slot(slot));
        }
        shortages(&watch, &directory, Slot(slot)).len()
    });
    assert_eq!(shortages.position(|short| short == 1), Some(25), "eight slots after the last word");
}

#[test]
fn an_operator_is_left_out_while_the_others_decide_without_it_and_no_longer_once_it_is_heard() {
    let ((directory, id), watch) = (directory(), QuorumMonitor::default());
    let left_out = |now| watch.silent_operators(directory.committee(id).unwrap(), Slot(now));
    (1..=20).for_each(|slot| watch.record_duty(id, Slot(slot)));
    assert_eq!(left_out(20), [], "nothing was decided: this node may be cut off");
    for slot in 21..=24 {
        watch.record_duty(id, Slot(slot));
        watch.mark_seen(id, &[OWN, OperatorId(2), OperatorId(3)], Slot(slot));
        watch.record_decision(id, Slot(slot));
    }
    assert_eq!(left_out(25), [OperatorId(4)]);
    watch.mark_seen(id, &[OperatorId(4)], Slot(25));
    assert_eq!(left_out(25), []);
}

#[test]
fn a_skip_that_the_silent_operator_had_a_part_in_shows_nothing_of_the_others() {
    let ((_, id), watch, silent) = (directory(), QuorumMonitor::default(), OperatorId(4));
    watch.record_duty(id, Slot(10));
    assert!(!watch.others_skip_offline_leaders(id, silent));
    watch.record_leader_skip(id, Slot(10), true);
    assert!(watch.others_skip_offline_leaders(id, silent));
    watch.mark_seen(id, &[silent], Slot(10));
    assert!(!watch.others_skip_offline_leaders(id, silent));
    watch.record_duplicate_probe(id, Slot(18));
    watch.record_leader_skip(id, Slot(18), true);
    assert!(!watch.others_skip_offline_leaders(id, silent), "nor does one beside a probe");
    watch.record_leader_skip(id, Slot(22), true);
    watch.record_leader_skip(id, Slot(26), false);
    assert!(!watch.others_skip_offline_leaders(id, silent), "the last time counts");
}

#[test]
fn a_node_that_starts_has_time_to_find_its_peers() {
    let ((directory, id), watch) = (directory(), QuorumMonitor::default());
    for slot in 100..108 {
        watch.record_duty(id, Slot(slot));
        assert_eq!(shortages(&watch, &directory, Slot(slot)), [], "slot {slot}");
    }
    assert_eq!(shortages(&watch, &directory, Slot(108)).len(), 1);
}

#[test]
fn a_committee_without_duties_is_not_judged() {
    let ((directory, id), watch) = (directory(), QuorumMonitor::default());
    (1..40).for_each(|slot| watch.record_duty(id, Slot(slot)));
    assert_eq!(shortages(&watch, &directory, Slot(39 + MAX_IDLE_SLOTS)).len(), 1);
    assert_eq!(shortages(&watch, &directory, Slot(40 + MAX_IDLE_SLOTS)), []);
    watch.record_duty(id, Slot(500));
    watch.record_duty(id, Slot(501));
    assert_eq!(shortages(&watch, &directory, Slot(507)), [], "it begins anew");
}

#[test]
fn a_committee_whose_clusters_are_all_liquidated_needs_no_quorum() {
    let ((mut directory, id), watch) = (directory(), QuorumMonitor::default());
    (1..=20).for_each(|slot| watch.record_duty(id, Slot(slot)));
    assert_eq!(shortages(&watch, &directory, Slot(20)).len(), 1);
    change_own(&mut directory, |own| own.liquidated = true);
    assert_eq!(shortages(&watch, &directory, Slot(21)), []);
    change_own(&mut directory, |own| own.liquidated = false);
    assert_eq!(shortages(&watch, &directory, Slot(22)), [], "it begins anew");
}

#[test]
fn what_is_not_ours_is_forgotten_and_whoever_has_no_duty_takes_no_place() {
    let ((mut directory, id), watch) = (directory(), QuorumMonitor::default());
    watch.mark_seen(id, &[OWN], Slot(9));
    assert!(watch.0.lock().is_empty());
    (1..99).for_each(|slot| watch.record_duty(id, Slot(slot)));
    assert_eq!(watch.0.lock()[&id].duties.0.len(), KEPT_SLOTS);
    directory.committees.clear();
    assert_eq!(shortages(&watch, &directory, Slot(100)), []);
    assert!(watch.0.lock().is_empty());
}

#[test]
fn losing_all_peers_does_not_hide_operators_that_were_seen_to_die_before() {
    for (last_speakers, state) in [(&[4][..], State::NoQuorum), (&[], State::NotHeard)] {
        let ((directory, id), watch) = (directory(), QuorumMonitor::default());
        undecided(&watch, 1..10, 1, &[2, 3, 4]);
        undecided(&watch, 10..30, 1, last_speakers);
        for slot in (30..50).map(Slot) {
            watch.record_duty(id, slot);
            watch.record_no_peers(&directory, slot);
            assert_eq!(health(&watch, &directory, slot.next()).unwrap().state, state);
        }
    }
}
