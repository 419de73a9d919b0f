//! Runs seeds on several threads.

use std::collections::BTreeMap;
use std::ops::Range;

use parking_lot::Mutex;

use crate::injection::Injection;
use crate::invariants::{Invariant, Violation};
use crate::report::Totals;
use crate::scenario::{Scenario, shrink};
use crate::{fixture, history};

#[derive(Clone, Copy)]
pub struct Search {
    pub threads: usize,
    pub injection: Injection,
    /// Whether further seeds are begun after a violation.
    pub keep_going: bool,
}

#[derive(Default)]
pub struct Found {
    pub totals: Totals,
    /// By seed. Seeds are begun in order, so the first one does not depend on the threads.
    pub violations: BTreeMap<u64, Violation>,
}

/// The seeds whose scenarios have all of these words in their files.
pub fn seeds_with(seeds: Range<u64>, words: &[&str]) -> impl Iterator<Item = u64> + Send {
    seeds.filter(move |seed| {
        words.is_empty()
            || fixture::text(&Scenario::of_seed(*seed))
                .is_ok_and(|text| words.iter().all(|word| text.contains(word)))
    })
}

impl Search {
    pub fn run(self, seeds: impl Iterator<Item = u64> + Send) -> Found {
        let shared = Mutex::new((seeds, Found::default()));
        let lock = || shared.lock();
        let next = || {
            let (seeds, found) = &mut *lock();
            seeds.next().filter(|_| self.keep_going || found.violations.is_empty())
        };
        let work = || {
            while let Some(seed) = next() {
                let history = history::run(&Scenario::of_seed(seed), self.injection);
                if let Some(violation) = history.violation.as_ref().filter(|_| self.keep_going) {
                    // A long run lists its failures only at the end.
                    eprintln!("seed {seed} fails: {:?}", violation.invariant);
                }
                let (_, found) = &mut *lock();
                found.totals.add(history.totals);
                found.violations.extend(history.violation.map(|violation| (seed, violation)));
            }
        };
        std::thread::scope(|scope| (0..self.threads).for_each(|_| drop(scope.spawn(work))));
        std::mem::take(&mut lock().1)
    }

    /// A small scenario that violates the same invariant as this seed.
    pub fn shrink(self, seed: u64, invariant: Invariant) -> Scenario {
        shrink::shrink(Scenario::of_seed(seed), |scenario| {
            history::run(scenario, self.injection).violation.is_some_and(|found| found.invariant == invariant)
        })
    }
}
