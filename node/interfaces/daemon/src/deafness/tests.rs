//! The rules on the main network's slots, with facts that the test makes up.

use std::ops::Range;

use api::SubnetProblem::{self, Deaf, NoMesh, Silent};
use network::TopicPeers;
use operator::{SubnetActivity, SubnetSilence};
use types::{OperatorId, Slot, SsvFork, SubnetId};

use super::*;

const WELL_CONNECTED: TopicPeers = TopicPeers { serving: 8, meshed: 6 };

fn watch() -> SubnetMonitor {
    SubnetMonitor::new(Arc::new(test_support::rules::mainnet()))
}

/// A subnet with a vote in every slot, whose fellows were last heard in slot `heard`.
fn facts(now: u64, heard: u64, unheard: SubnetSilence) -> SubnetSample {
    let (due, heard) = (Some(Slot(now.saturating_sub(3))), Some(Slot(heard.min(now))));
    let (fellows, unheard) = ([2, 3, 4].map(OperatorId).into(), (heard < due).then_some(unheard));
    let topic = Topic { fork: SsvFork::Alan, subnet: SubnetId::new(7).unwrap() };
    SubnetSample { topic, hearing: SubnetActivity { fellows, due, heard, unheard }, peers: WELL_CONNECTED }
}

fn alone(now: u64, heard: u64) -> SubnetSample {
    facts(now, heard, SubnetSilence::default())
}

/// The slots in which the problem changes, and those in which a search begins.
fn run(
    slots: impl IntoIterator<Item = u64>,
    facts: impl Fn(u64) -> SubnetSample,
) -> (Vec<(u64, Option<SubnetProblem>)>, Vec<u64>) {
    let (mut watch, mut last, mut changes, mut searches) = (watch(), None, Vec::new(), Vec::new());
    for now in slots {
        let look = watch.check(Slot(now), [facts(now)]);
        let problem = look.troubles.first().map(Trouble::code);
        if std::mem::replace(&mut last, problem) != problem {
            changes.push((now, problem));
        }
        searches.extend(look.seek.first().map(|_| now));
    }
    (changes, searches)
}

#[test]
fn a_dead_committee_alone_is_silent_never_deaf_and_is_sought_ever_less_often() {
    let (changes, searches) = run(0..4000, |now| alone(now, 100));
    assert_eq!(changes, [(108, Some(Silent))]);
    assert_eq!(searches, [108, 116, 132, 164, 228, 356, 612, 1124, 2148, 3172]);
}

#[test]
fn one_message_ends_the_problem_and_the_next_silence_is_sought_at_once() {
    let (changes, searches) = run(0..220, |now| alone(now, if now < 200 { 100 } else { 200 }));
    assert_eq!(changes, [(108, Some(Silent)), (200, None), (208, Some(Silent))]);
    assert_eq!(searches[3..], [164, 208, 216]);
}

#[test]
fn other_committees_make_it_deaf_after_a_whole_epoch_and_not_for_ever() {
    let (changes, _) =
        run(0..2000, |now| facts(now, 100, SubnetSilence { witnesses: 2, ..SubnetSilence::default() }));
    assert_eq!(changes, [(108, Some(Silent)), (161, Some(Deaf)), (1125, Some(Silent))]);
}

#[test]
fn a_fellow_that_goes_on_speaking_elsewhere_makes_it_deaf_at_once() {
    let elsewhere = |now, slot| {
        facts(now, 100, SubnetSilence { heard_elsewhere: Some(Slot(slot)), ..SubnetSilence::default() })
    };
    assert_eq!(run(0..200, |now| elsewhere(now, now)).0, [(108, Some(Deaf))]);
    assert_eq!(run(0..200, |now| elsewhere(now, 101)).0, [(108, Some(Silent))]);
}

#[test]
fn a_subnet_on_which_others_are_heard_has_no_problem_and_is_sought_all_the_same() {
    let others =
        |now| SubnetSilence { others_heard: Some(Slot(now)), witnesses: 1, heard_elsewhere: Some(Slot(now)) };
    assert_eq!(run(0..120, |now| facts(now, 100, others(now))), (vec![], vec![108, 116]));
}

#[test]
fn another_committee_that_is_heard_once_in_an_epoch_keeps_the_subnet_well_until_it_misses_one() {
    let others = |now: u64| SubnetSilence {
        others_heard: Some(Slot((now - now % 32).min(320))),
        witnesses: 1,
        heard_elsewhere: None,
    };
    let (changes, _) = run(0..400, |now| facts(now, 100, others(now)));
    assert_eq!(changes, [(108, Some(Silent)), (128, None), (385, Some(Deaf))]);
}

#[test]
fn what_was_due_while_there_were_no_peers_or_no_looks_does_not_count() {
    let without_peers = |slots: Range<u64>| {
        move |now| {
            let peers = if slots.contains(&now) { TopicPeers::default() } else { WELL_CONNECTED };
            SubnetSample { peers, ..alone(now, 100) }
        }
    };
    assert_eq!(run(0..200, without_peers(100..150)).0, [(158, Some(Silent))]);
    assert_eq!(
        run(0..200, without_peers(104..106)).0,
        [(108, Some(Silent))],
        "a peer cannot hide by leaving"
    );
    assert_eq!(run((0..100).chain(150..200), |now| alone(now, 100)).0, [(158, Some(Silent))]);
    let long_ago = |now| {
        let facts = alone(now, 0);
        SubnetSample { hearing: SubnetActivity { due: Some(Slot(40)), ..facts.hearing }, ..facts }
    };
    assert_eq!(run(50..200, long_ago), (vec![], vec![]));
}

#[test]
fn a_mesh_may_be_empty_for_two_backoffs_and_a_fork_begins_anew() {
    let meshless = |now, fork| {
        let (facts, meshed) = (alone(now, now), usize::from(now == 30));
        SubnetSample {
            topic: Topic { fork, ..facts.topic },
            peers: TopicPeers { serving: 3, meshed },
            ..facts
        }
    };
    let (changes, searches) = run(0..45, |now| meshless(now, SsvFork::Alan));
    assert_eq!(
        (changes, searches),
        (vec![(13, Some(NoMesh)), (30, None), (43, Some(NoMesh))], vec![13, 21, 43])
    );
    let across = run(0..24, |now| meshless(now, if now < 12 { SsvFork::Alan } else { SsvFork::Boole }));
    assert_eq!(across, (vec![], vec![]));
}

#[test]
fn dead_committees_on_every_subnet_cost_few_searches_and_notes_and_a_deaf_one_comes_first() {
    let (mut watch, mut sought) = (watch(), Vec::new());
    let all = |now| {
        (0..128).map(move |subnet| {
            let facts = facts(
                now,
                0,
                SubnetSilence {
                    heard_elsewhere: (subnet == 99).then_some(Slot(now)),
                    ..SubnetSilence::default()
                },
            );
            SubnetSample { topic: Topic { subnet: SubnetId::new(subnet).unwrap(), ..facts.topic }, ..facts }
        })
    };
    (0..24).for_each(|now| {
        sought.extend(watch.check(Slot(now), all(now)).seek.iter().map(|topic| topic.subnet.get()));
    });
    assert_eq!(sought, [99, 0, 1, 2, 99, 3, 4, 5]);
    let deafness = Deafness::default();
    deafness.replace(watch.check(Slot(24), all(24)).troubles);
    let report = health::judge(deafness.reasons(), health::Role::Operator);
    let notes: Vec<_> = report.notes().map(|note| &note.sentence).collect();
    let begins = [
        "probably deaf on subnet 99:",
        "silence on subnet 0:",
        "silence on subnet 1:",
        "silence on subnet 2:",
        "troubled subnets not named here: 124;",
    ];
    assert!(
        notes.len() == 5 && notes.iter().zip(begins).all(|(note, words)| note.starts_with(words)),
        "{notes:?}"
    );
}
