//! Random calls by an owner, strangers and the oracle. Whenever `ready` says yes, the validators run,
//! withdraw to the owner, and are not liquidated before the promised day.
//!
//! `CAPSTAN_PROPERTY_POOLS` says how many histories are lived through, and `CAPSTAN_PROPERTY_SEED` which is
//! the first.

#![allow(clippy::print_stdout, reason = "the history of a failure is its output")]

mod judge;
mod nodes;
mod others;
mod owner;
mod world;

use std::collections::BTreeMap;

use staking::Answer;
use test_support::seeded::{Kind, Rng, run};

use self::judge::Harm;
use self::owner::Question;
use self::world::World;

const POOLS: Kind =
    Kind { noun: "histories", variable: "CAPSTAN_PROPERTY_POOLS", package: "capstan", few: 4 };
/// Questions in a history.
const QUESTIONS: usize = 35;
/// The usual histories see each kind of yes, and each harm prevented, at least so often.
const ENOUGH: usize = 2;

/// What was seen, to show that the test can fail.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Seen {
    YesToWholeDeposit,
    YesToFirstStep,
    YesToSecondStep,
    YesToTopUp,
    YesWithoutDeposit,
    /// To a cluster that the oracle will charge for more than the contract does now.
    YesBeforeRise,
    /// Anything but a yes, where this alone would have followed.
    Prevented(Harm),
    PreventedSeveral,
    /// Anything but a yes, where nothing would have followed.
    Cautious,
}

#[test]
fn whenever_ready_says_yes_the_validators_run_and_the_runway_holds() {
    let (mut seen, mut histories) = (BTreeMap::<Seen, usize>::new(), 0);
    let name = "staking::model::whenever_ready_says_yes_the_validators_run_and_the_runway_holds";
    let summary = run(&POOLS, name, |rng| {
        // A runtime of its own, with which its servers and followers end.
        let sights = tokio::runtime::Runtime::new().unwrap().block_on(Box::pin(history(rng)));
        sights.into_iter().for_each(|sight| *seen.entry(sight).or_default() += 1);
        histories += 1;
    });
    println!("{summary}: {seen:?}");
    let yeses = [
        Seen::YesToWholeDeposit,
        Seen::YesToFirstStep,
        Seen::YesToSecondStep,
        Seen::YesToTopUp,
        Seen::YesWithoutDeposit,
        Seen::YesBeforeRise,
    ];
    // The replay of one seed need not see everything.
    if histories >= POOLS.few {
        for sight in yeses.into_iter().chain(Harm::ALL.map(Seen::Prevented)) {
            assert!(seen.get(&sight).is_some_and(|times| *times >= ENOUGH), "too few of {sight:?}: {seen:?}");
        }
    }
}

async fn history(rng: &mut Rng) -> Vec<Seen> {
    let (mut world, mut seen, mut again) = (World::start().await, Vec::new(), None);
    for _ in 0..QUESTIONS {
        let question = match again.take() {
            Some(question) => question,
            None => next_question(&mut world, rng).await,
        };
        let lot = question.lot;
        let (report, days) = world.ask(&question, rng).await;
        let future = world.future(&question, days);
        println!("lot {lot}, {question:?}: {}; {future:?}", report.ready.name());
        if report.ready == Answer::Yes {
            assert!(future.harms.is_empty(), "{:?} in spite of\n{report}", future.harms);
            seen.push(match question.deposit {
                None => Seen::YesWithoutDeposit,
                Some(_) if world.lots[lot].deposited == 1 => Seen::YesToSecondStep,
                Some(_) if world.lots[lot].deposited > 1 => Seen::YesToTopUp,
                Some(deposit) if deposit.ether < 32 => Seen::YesToFirstStep,
                Some(_) => Seen::YesToWholeDeposit,
            });
            seen.extend(future.rises.then_some(Seen::YesBeforeRise));
        } else {
            seen.push(match future.harms[..] {
                [] => Seen::Cautious,
                [only] => Seen::Prevented(only),
                _ => Seen::PreventedSeveral,
            });
        }
        // An owner does not always listen, nor always act.
        if (report.ready == Answer::Yes) != rng.one_in(8) {
            world.stake(&question);
        } else if !rng.one_in(4) {
            world.mend(&question, &future.harms, rng).await;
            let is_hopeless = future.harms.iter().any(|harm| matches!(harm, Harm::Withdrawal | Harm::Idle));
            again = (!is_hopeless && !rng.one_in(3)).then_some(question);
        }
    }
    seen
}

/// Makes a few calls about new or recent validators first.
async fn next_question(world: &mut World, rng: &mut Rng) -> Question {
    let latest = (0..world.lots.len()).rev().filter(|lot| !world.lots[*lot].is_given_up).take(3);
    let latest: Vec<_> = latest.collect();
    let lot = if latest.is_empty() || rng.one_in(6) {
        world.plan(rng).await
    } else {
        latest[rng.below(latest.len())]
    };
    for _ in 0..rng.below(3) {
        step(world, lot, rng).await;
    }
    world.question(lot, rng)
}

/// Somebody does something to these validators, or to their cluster.
async fn step(world: &mut World, lot: usize, rng: &mut Rng) {
    match rng.below(24) {
        0 => world.remove(lot).await,
        1 => world.pay("deposit --days", lot, 1 + rng.below(12), !rng.one_in(3)),
        2..=4 => world.pay("withdraw --keep-days", lot, 1 + rng.below(4), rng.one_in(2)),
        5..=7 => world.consolidate(lot, rng),
        8 => world.withdraw_stake(lot, rng),
        9..=10 => world.set_fee_recipient(rng.one_in(4)),
        11..=12 => world.stranger_deposits_stake(lot, rng),
        13 => world.stranger_registers(lot, rng),
        14 => world.stranger_removes(lot),
        15 => world.stranger_pays(lot, rng),
        16..=18 => world.oracle_reports(lot),
        19..=21 => world.process_queues(),
        _ => {
            world.wait(rng);
            world.stranger_liquidates(lot);
        }
    }
}
