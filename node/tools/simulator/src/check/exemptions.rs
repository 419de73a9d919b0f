//! Shows that the exemption for lost records hides no more than it must, and that its ceiling can fail.

use std::path::Path;

use anyhow::{Result, ensure};
use types::QbftMessageType::{self, Commit, Prepare};
use types::{Root, Round, Slot};

use self::Event::{Decides, Forgets, Says};
use crate::fixture;
use crate::history::{self, History};
use crate::injection::{INJECTION, Injection};
use crate::invariants::Invariant::{self, Agreement, NoEquivocation, Quorum};
use crate::invariants::VIOLATION;
use crate::invariants::exemption::Exemption::{self, OwnSteps, SecondValue};
use crate::invariants::exemption::{ceiling, check_share};
use crate::invariants::instance::{Instance, Step};
use crate::report::Totals;
use crate::scenario::{Committee, Scenario};

/// Four operators without a traitor. One loses its record of the only consensus instance of slot 1, and speaks there again.
const FIXTURE: &str = "one-lost-record.json";
const NOISES: u64 = 20;

const A: Root = Root::repeat_byte(0xa);
const B: Root = Root::repeat_byte(0xb);

/// What an operator does in the first round of an instance.
#[derive(Clone, Copy)]
enum Event {
    Says(u64, QbftMessageType, Root),
    Forgets(u64),
    Decides(Root),
}

/// Operator 1 votes for another value after it has lost its record.
const FIRST_ERRS: &[Event] = &[Says(1, Prepare, A), Forgets(1), Says(1, Prepare, B)];
const SECOND_ERRS: &[Event] = &[Says(2, Prepare, A), Forgets(2), Says(2, Prepare, B)];
const THIRD_EQUIVOCATES: &[Event] = &[Says(3, Prepare, A), Says(3, Prepare, B)];
const THIRD_ERRS: &[Event] = &[Says(3, Prepare, A), Forgets(3), Says(3, Prepare, B)];
const FIRST_REPEATS: &[Event] = &[Says(1, Prepare, A), Forgets(1), Says(1, Prepare, A)];

/// Operators 1 to 3 prepare, commit and decide a value.
fn quorum_decides(root: Root) -> Vec<Event> {
    let all = |kind| (1..=3).map(move |operator| Says(operator, kind, root));
    all(Prepare).chain(all(Commit)).chain([Decides(root)]).collect()
}

/// The first violation and the widest exemption of these events, in a committee of `size`.
fn judge(size: u64, traitors: usize, events: &[&[Event]]) -> (Option<Invariant>, Option<Exemption>) {
    INJECTION.set(Injection::NONE);
    let (mut instance, mut widest) = (Instance::new(Slot(1), Committee::first(size), traitors), None);
    for event in events.concat() {
        match event {
            Says(operator, kind, root) => {
                let step = Step { operator, kind, round: Round::FIRST, root, data_round: Round::NONE };
                widest = widest.max(instance.check_step(step).max());
            }
            Forgets(operator) => instance.forget(operator),
            Decides(root) => widest = widest.max(instance.check_decision(Round::FIRST, root)),
        }
    }
    (VIOLATION.take().map(|violation| violation.invariant), widest)
}

/// Written transcripts on both sides of each boundary of the exemption.
pub fn transcripts() -> Result<()> {
    let own = |violated| (violated, Some(OwnSteps));
    let (first, second) = (&quorum_decides(A)[..], &quorum_decides(B)[..]);
    let all_forget = &[Forgets(1), Forgets(2), Forgets(3)][..];
    let cases = [
        ("its own second vote", judge(4, 0, &[FIRST_ERRS]), own(None)),
        ("the same vote again", judge(4, 0, &[FIRST_REPEATS]), (None, None)),
        (
            "a second vote after that",
            judge(4, 0, &[FIRST_REPEATS, &[Says(1, Prepare, B)]]),
            (Some(NoEquivocation), None),
        ),
        ("its third vote", judge(4, 0, &[FIRST_ERRS, &[Says(1, Prepare, A)]]), own(Some(NoEquivocation))),
        ("another's second vote", judge(4, 0, &[FIRST_ERRS, THIRD_EQUIVOCATES]), own(Some(NoEquivocation))),
        (
            "two decisions beside one faulty operator",
            judge(4, 0, &[first, &[Forgets(1), Says(1, Prepare, B), Decides(B)]]),
            own(Some(Agreement)),
        ),
        ("a decision without commits", judge(4, 0, &[FIRST_ERRS, &[Decides(A)]]), own(Some(Quorum))),
        (
            "its vote counted twice",
            judge(4, 0, &[FIRST_REPEATS, &[Says(2, Prepare, A), Says(2, Commit, A)]]),
            (Some(Quorum), None),
        ),
        (
            "a lost record of nothing",
            judge(4, 0, &[&[Forgets(3)], THIRD_EQUIVOCATES]),
            (Some(NoEquivocation), None),
        ),
        ("all decide the same again", judge(4, 0, &[first, all_forget, first]), (None, None)),
        (
            "two decisions, though nobody has contradicted itself",
            judge(4, 0, &[first, all_forget, first, &[Decides(B)]]),
            (Some(Agreement), None),
        ),
        ("f + 1 faulty, and no second value", judge(4, 0, &[FIRST_ERRS, SECOND_ERRS, THIRD_ERRS]), own(None)),
        (
            "f + 1 faulty, and another's second vote",
            judge(4, 0, &[FIRST_ERRS, SECOND_ERRS, THIRD_EQUIVOCATES]),
            own(Some(NoEquivocation)),
        ),
        (
            "f + 1 faulty, and a decision without commits",
            judge(4, 1, &[FIRST_ERRS, &[Decides(A)]]),
            own(Some(Quorum)),
        ),
        ("all decide another value", judge(4, 0, &[first, all_forget, second]), (None, Some(SecondValue))),
    ];
    for (name, found, expected) in cases {
        ensure!(found == expected, "{name}: {found:?} in place of {expected:?}");
    }
    Ok(())
}

fn histories(scenario: &Scenario, injection: Injection) -> impl Iterator<Item = History> {
    (0..NOISES).map(move |noise| history::run(&Scenario { noise, ..scenario.clone() }, injection))
}

/// A history ends with its first violation, so an exemption in a failed one came before it.
pub fn defect_beside_a_lost_record(fixtures: &Path) -> Result<()> {
    let scenario = fixture::read(&fixtures.join(FIXTURE))?;
    let expected = format!("a commit in slot {} on", scenario.slot(1));
    let is_found = histories(&scenario, Injection::of(&["commit-on-few-prepares"])).any(|history| {
        history.violation.is_some_and(|violation| violation.to_string().contains(&expected))
            && history.totals.exemptions.contains_key(&OwnSteps)
    });
    ensure!(is_found, "{FIXTURE} never fails in the instance in which its operator has spoken again");
    Ok(())
}

/// The ceiling is where the README says, and histories without any violation exceed it.
pub fn ceiling_fails(fixtures: &Path) -> Result<()> {
    for (histories, most) in [(1, 1), (1_500, 27), (100_000, 1_095)] {
        ensure!(
            check_share(most, histories).is_ok() && check_share(most + 1, histories).is_err(),
            "the ceiling for {histories} histories is {}, not {most}",
            ceiling(histories)
        );
    }
    let (scenario, mut totals) = (fixture::read(&fixtures.join(FIXTURE))?, Totals::default());
    histories(&scenario, Injection::NONE).for_each(|history| totals.add(history.totals));
    ensure!(totals.check_exemptions().is_err(), "{NOISES} histories of {FIXTURE} stay below the ceiling");
    Ok(())
}
