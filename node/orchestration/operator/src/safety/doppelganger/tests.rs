//! The rule on paper. The validator is registered in epoch 10, so its wait ends with epoch 11.

use super::*;

const A: ValidatorIndex = ValidatorIndex(7);
const B: ValidatorIndex = ValidatorIndex(9);
const FROM: Option<Epoch> = Some(Epoch(12));
const RUNNING: Candidate = Candidate {
    index: A,
    public_key: PublicKeyBytes([7; 48]),
    share: PublicKeyBytes([8; 48]),
    owner: Address::ZERO,
    activation: Epoch(0),
    watched_from: None,
    former_until: Epoch(0),
    stored_live: Epoch(0),
    stored_quorum: Epoch(0),
};
const NEW: Candidate = Candidate { watched_from: FROM, ..RUNNING };
/// Registered long before this node's first start, in epoch 10.
const OLD: Candidate = Candidate { watched_from: Some(Epoch(4)), ..RUNNING };

fn watching(candidates: &[Candidate]) -> Doppelganger {
    let mut rule = Doppelganger::default();
    rule.update(Epoch(10), candidates);
    rule
}

fn started(candidates: &[Candidate]) -> Doppelganger {
    let mut rule = Doppelganger { checks_start: true, ..Doppelganger::default() };
    rule.update(Epoch(10), candidates);
    rule
}

/// The liveness of an epoch that is over.
fn tell(rule: &mut Doppelganger, epoch: u64, is_live: bool) {
    rule.record_answers(Epoch(epoch), &[(A, is_live)], true);
}

/// The first epoch in which it signs if it is live in these.
fn first_signature(mut rule: Doppelganger, candidate: Candidate, live: &[u64]) -> Option<u64> {
    (10..30).find(|now| {
        tell(&mut rule, now - 1, live.contains(&(now - 1)));
        rule.update(Epoch(*now), &[candidate]);
        rule.may_sign(A, candidate.watched_from, Epoch(*now))
    })
}

#[test]
fn a_new_validator_signs_when_its_wait_is_over_and_it_was_silent_for_two_epochs() {
    let always: Vec<_> = (0..30).collect();
    for (live, first) in [
        (&[][..], Some(12)),
        (&[9], Some(12)),
        (&[9, 10], Some(13)),
        (&[11], Some(14)),
        (&[10, 12, 14], Some(17)),
        (&always, None),
    ] {
        assert_eq!(first_signature(watching(&[NEW]), NEW, live), first, "{live:?}");
    }
}

#[test]
fn the_age_of_a_registration_frees_nobody() {
    let always: Vec<_> = (0..30).collect();
    for (live, first) in [(&[][..], Some(11)), (&[9, 10], Some(13)), (&always, None)] {
        assert_eq!(first_signature(watching(&[OLD]), OLD, live), first, "{live:?}");
    }
}

/// One outage of a forgotten client silences all its validators.
#[test]
fn validators_that_stop_together_at_the_first_start_need_two_silent_epochs() {
    let mut rule = watching(&[OLD, Candidate { index: B, ..OLD }]);
    let signs = [10, 11, 12].map(|epoch| {
        rule.record_answers(Epoch(epoch), &[(A, epoch == 10), (B, epoch == 10)], true);
        rule.may_sign(A, OLD.watched_from, Epoch(epoch + 1))
    });
    assert_eq!(signs, [false, false, true]);
}

#[test]
fn the_node_is_starting_until_it_could_hear_the_committees_of_live_validators() {
    let pending = Candidate { activation: Epoch(11), ..OLD };
    let at_once = Candidate { activation: Epoch(10), watched_from: Some(Epoch(10)), ..OLD };
    let waiting = Candidate { watched_from: Some(Epoch(11)), ..OLD };
    let restarted = Candidate { stored_live: Epoch(9), ..OLD };
    for (candidate, is_live, starting) in [
        (OLD, true, [1, 0]),
        (at_once, true, [1, 0]),
        (OLD, false, [0, 0]),
        (pending, true, [0, 0]),
        (waiting, true, [0, 0]),
        (restarted, true, [0, 0]),
    ] {
        let mut rule = watching(&[candidate]);
        tell(&mut rule, 11, is_live);
        assert_eq!([11, 12].map(|now| rule.status(Epoch(now)).unwrap().after_start), starting);
    }
}

#[test]
fn former_operators_cost_nothing_if_they_stop_with_the_move() {
    let moved = Candidate { former_until: Epoch(11), ..NEW };
    for (live, first) in [(&[9, 10][..], 12), (&[10, 11], 13), (&[10, 11, 12], 15)] {
        assert_eq!(first_signature(watching(&[moved]), moved, live), Some(first), "{live:?}");
    }
}

#[test]
fn signatures_from_before_a_liquidation_explain_their_epoch() {
    let by_quorum: fn(&mut Doppelganger) = |rule| rule.record_quorum(A, Epoch(10));
    for sign in [by_quorum, |rule| rule.record_signature(A, None, Epoch(10))] {
        for (live, first) in [(10, 12), (11, 14)] {
            let mut rule = watching(&[RUNNING]);
            sign(&mut rule);
            rule.update(Epoch(10), &[]);
            assert_eq!(first_signature(rule, NEW, &[live]), Some(first));
        }
    }
}

#[test]
fn who_has_left_is_not_asked_about_and_is_forgotten() {
    let mut rule = Doppelganger::default();
    assert_eq!([rule.update(Epoch(10), &[NEW]), rule.update(Epoch(10), &[NEW])], [vec![NEW], vec![]]);
    rule.record_quorum(A, Epoch(10));
    for (now, kept) in [(14, 1), (15, 0)] {
        rule.update(Epoch(now), &[]);
        assert_eq!(rule.records.len(), kept);
        assert_eq!(rule.to_ask_liveness(Epoch(now)), []);
    }
}

#[test]
fn without_a_recent_answer_about_the_end_of_the_wait_nothing_is_signed() {
    assert!(Doppelganger::default().may_sign(A, None, Epoch(12)));
    assert!(!Doppelganger::default().may_sign(A, FROM, Epoch(12)), "the vault's watch holds at once");
    let mut rule = watching(&[NEW]);
    assert_eq!([11, 12].map(|now| rule.lacks_answer(Epoch(now))), [false, true]);
    tell(&mut rule, 9, false);
    tell(&mut rule, 10, false);
    rule.record_answers(Epoch(11), &[(A, false)], false);
    assert!(!rule.may_sign(A, FROM, Epoch(12)), "an epoch that is not over is not silent");
    assert!(rule.lacks_answer(Epoch(12)));
    tell(&mut rule, 11, false);
    assert_eq!([11, 12, 14, 15].map(|now| rule.may_sign(A, FROM, Epoch(now))), [false, true, true, false]);
    assert!(!rule.lacks_answer(Epoch(13)));
}

#[test]
fn the_epochs_before_its_activation_last_as_long_as_an_answer_of_the_chain() {
    let pending = Candidate { activation: Epoch(11), ..OLD };
    let rule = watching(&[pending]);
    assert_eq!([11, 13, 14].map(|now| rule.may_sign(A, OLD.watched_from, Epoch(now))), [true, true, false]);
    assert_eq!([10, 11].map(|epoch| rule.to_ask_liveness(Epoch(epoch)).len()), [0, 1]);
}

#[test]
fn an_epoch_that_nobody_told_about_is_not_silent_and_the_chain_is_asked() {
    let mut rule = watching(&[NEW]);
    let lacking = |rule: &Doppelganger, epoch, now| rule.to_ask_chain(Epoch(epoch), Epoch(now)).len();
    assert_eq!([lacking(&rule, 9, 12), lacking(&rule, 10, 11), lacking(&rule, 10, 12)], [0, 0, 1]);
    tell(&mut rule, 13, false);
    assert!(!rule.may_sign(A, FROM, Epoch(14)));
    assert_eq!([12, 13].map(|epoch| lacking(&rule, epoch, 14)), [1, 0]);
    tell(&mut rule, 12, false);
    assert!(rule.may_sign(A, FROM, Epoch(14)) && lacking(&rule, 12, 14) == 0);
}

#[test]
fn a_stored_sighting_outweighs_beacon_nodes_that_have_forgotten_it() {
    let stored = Candidate { stored_live: Epoch(12), ..NEW };
    assert_eq!(first_signature(watching(&[stored]), stored, &[]), Some(15));
}

#[test]
fn answers_by_a_clock_that_was_ahead_are_dropped_and_so_are_old_ones() {
    let mut rule = watching(&[NEW]);
    [5, 6, 10, 11].into_iter().for_each(|epoch| tell(&mut rule, epoch, false));
    rule.update(Epoch(10), &[NEW]);
    assert!(rule.records[&A].not_live.iter().eq(&[Epoch(6), Epoch(10)]));
}

#[test]
fn a_doubt_takes_back_silence() {
    let mut rule = watching(&[NEW]);
    tell(&mut rule, 10, false);
    tell(&mut rule, 11, false);
    rule.record_doubt(A, Epoch(11));
    assert!(!rule.may_sign(A, FROM, Epoch(12)));
}

#[test]
fn a_sighting_counts_at_once_and_no_later_answer_takes_it_back() {
    let mut rule = watching(&[NEW]);
    tell(&mut rule, 10, false);
    tell(&mut rule, 11, false);
    assert_eq!(rule.to_ask_liveness(Epoch(11)), [A], "only \"live\" ends the questions");
    rule.record_answers(Epoch(12), &[(A, true)], false);
    assert!(!rule.may_sign(A, FROM, Epoch(12)) && !rule.lacks_answer(Epoch(13)));
    assert_eq!([12, 13].map(|epoch| rule.to_ask_liveness(Epoch(epoch)).len()), [0, 1]);
    tell(&mut rule, 12, false);
    tell(&mut rule, 13, false);
    assert!(!rule.may_sign(A, FROM, Epoch(14)));
}

#[test]
fn a_committee_that_is_heard_after_the_wait_ends_the_watch() {
    let mut rule = watching(&[NEW]);
    tell(&mut rule, 11, true);
    assert!(!rule.may_sign(A, FROM, Epoch(12)));
    rule.record_quorum(A, Epoch(12));
    assert!(rule.may_sign(A, FROM, Epoch(12)) && rule.may_sign(A, FROM, Epoch(30)));
    assert_eq!(rule.to_ask_liveness(Epoch(13)), []);
}

#[test]
fn go_nodes_that_are_heard_in_the_wait_need_no_beacon_node_and_do_not_shorten_it() {
    let mut rule = watching(&[NEW]);
    rule.record_quorum(A, Epoch(11));
    assert_eq!([11, 12, 15].map(|now| rule.may_sign(A, FROM, Epoch(now))), [false, true, false]);
}

#[test]
fn a_quorum_within_the_pause_explains_its_epoch_and_no_later_one() {
    assert_eq!(end_of_pause(Epoch(9)), Epoch(12));
    for (quorum, first) in [(10, 14), (11, 12)] {
        let mut rule = watching(&[NEW]);
        rule.record_quorum(A, Epoch(quorum));
        assert_eq!(first_signature(rule, NEW, &[10, 11]), Some(first));
    }
}

#[test]
fn an_operator_that_overlooked_the_second_signer_once_stops_again() {
    let mut rule = watching(&[NEW]);
    tell(&mut rule, 10, false);
    tell(&mut rule, 11, false);
    let signs = [12, 13, 14].map(|now| {
        let may_sign = rule.may_sign(A, FROM, Epoch(now));
        rule.record_signature(A, FROM, Epoch(now));
        tell(&mut rule, now, true);
        may_sign
    });
    assert_eq!(signs, [true, true, false]);
}

#[test]
fn the_wait_is_no_news_and_only_a_certain_second_signer_pages() {
    let mut rule = watching(&[NEW]);
    let mut seen = Vec::new();
    for now in 11..=15 {
        tell(&mut rule, now - 1, now <= 13);
        rule.update(Epoch(now), &[NEW, Candidate { index: B, ..RUNNING }]);
        let status = rule.status(Epoch(now));
        assert_eq!(rule.liveness_if_withheld(A, Epoch(now)), status.map(|_| true));
        rule.record_withheld(A, Epoch(now + 1));
        seen.push(status);
    }
    let live = DoppelgangerStatus { watched: 1, alive: 1, ..DoppelgangerStatus::default() };
    let held = DoppelgangerStatus { elsewhere: 1, first_elsewhere: Some(A), ..live };
    assert_eq!(seen, [None, Some(live), Some(held), Some(held), None]);
}

#[test]
fn only_a_node_that_would_have_heard_its_committee_pages() {
    let mut rule = watching(&[NEW]);
    let pages = |rule: &Doppelganger, now| rule.status(Epoch(now)).unwrap().elsewhere;
    rule.record_withheld(A, Epoch(10));
    tell(&mut rule, 12, true);
    assert_eq!(pages(&rule, 14), 0, "it has no peers");
    rule.record_withheld(A, Epoch(13));
    assert_eq!(pages(&rule, 14), 0, "that sighting is from before");
    tell(&mut rule, 13, true);
    rule.record_withheld(A, Epoch(14));
    assert_eq!([13, 14].map(|now| pages(&rule, now)), [0, 1]);
}

#[test]
fn beacon_nodes_that_do_not_tell_are_named_while_that_holds_a_validator() {
    let mut rule = watching(&[NEW]);
    let is_named = |rule: &Doppelganger| rule.status(Epoch(12)).unwrap().is_unanswered;
    assert!(!is_named(&rule));
    rule.has_query_failed = true;
    assert!(is_named(&rule));
    assert_eq!(rule.liveness_if_withheld(A, Epoch(12)), Some(false));
    tell(&mut rule, 8, false);
    assert!(is_named(&rule), "that answer is too old");
    tell(&mut rule, 10, false);
    assert!(!is_named(&rule));
}

#[test]
fn with_the_setting_every_start_is_checked() {
    assert!(!started(&[]).may_sign(A, None, Epoch(20)), "nothing is known of it");
    assert_eq!(started(&[]).status(Epoch(10)), Some(DoppelgangerStatus::default()));
    let pending = Candidate { activation: Epoch(11), ..RUNNING };
    for (candidate, live, first) in
        [(RUNNING, &[9][..], 12), (RUNNING, &[10], 13), (NEW, &[], 12), (OLD, &[], 12), (pending, &[], 13)]
    {
        assert_eq!(first_signature(started(&[candidate]), candidate, live), Some(first), "{candidate:?}");
    }
    let status = started(&[OLD, Candidate { index: B, ..NEW }]).status(Epoch(10)).unwrap();
    assert_eq!((status.watched, status.after_start), (1, 1), "a new share has its own wait");
    assert_eq!(started(&[OLD]).records[&A].met_in, Epoch(0), "the check of the start says when it is ready");
}

#[test]
fn the_check_of_a_start_ends_for_good_by_silence_or_by_a_quorum() {
    let mut silent = started(&[RUNNING]);
    assert_eq!(silent.waits_after_start(A), Some(true));
    tell(&mut silent, 10, false);
    tell(&mut silent, 11, false);
    silent.update(Epoch(12), &[RUNNING]);
    let mut heard = started(&[RUNNING]);
    heard.record_quorum(A, Epoch(10));
    for rule in [silent, heard] {
        assert!(rule.may_sign(A, None, Epoch(20)));
        assert_eq!([A, B].map(|index| rule.waits_after_start(index)), [Some(false), None]);
    }
}

#[test]
fn a_standby_inherits_only_that_the_same_validators_have_passed_a_start() {
    let mut active = started(&[RUNNING]);
    assert_eq!([active.passed_start_check(), Doppelganger::default().passed_start_check()], [None, None]);
    active.record_quorum(A, Epoch(10));
    let other = Candidate { index: B, ..RUNNING };
    for (candidates, signs) in [(&[RUNNING][..], true), (&[RUNNING, other], false), (&[NEW], false)] {
        let mut standby = started(candidates);
        standby.inherit_start_check(active.passed_start_check().unwrap());
        assert_eq!(standby.may_sign(A, candidates[0].watched_from, Epoch(11)), signs, "{candidates:?}");
    }
}
