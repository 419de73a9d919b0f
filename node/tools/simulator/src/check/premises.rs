//! Shows that each premise is needed, and that it ends where the manual says.

use std::collections::BTreeSet;
use std::path::Path;

use anyhow::{Context, Result, bail, ensure};

use crate::injection::Injection;
use crate::report::Totals;
use crate::scenario::Premise::{self, FewFaulty, JustifiedKnown, SplitShows, TimeKnown};
use crate::scenario::{Change, Fault, Lie, Proofs, Risk, Scenario, Split};
use crate::{fixture, history};

type Mend = fn(&mut Scenario);

/// A fixture that breaks one premise, and small changes that keep it.
const CASES: [(Premise, &str, &[Mend]); 5] = [
    (
        SplitShows,
        "outside-a-split-that-does-not-show.json",
        &[
            |it| split(it).one_in = 3,
            |it| it.incidents[0].operators.truncate(2),
            |it| it.lost_registry.push(Change { slot: 11, to: None, ..it.registry[0] }),
        ],
    ),
    (
        TimeKnown,
        "outside-a-restore-by-a-shared-clock.json",
        &[
            |it| it.incidents[0].fault = Fault::ClockStep { jump_ms: -60_000, is_shared: false },
            |it| it.incidents[1].fault = Fault::Rebuild,
        ],
    ),
    (JustifiedKnown, "outside-a-restore-after-a-split.json", &[|it| split(it).loser_justifies = false]),
    (FewFaulty, "outside-trust-in-a-false-checkpoint.json", &[|it| it.incidents[0].operators.truncate(1)]),
    (
        FewFaulty,
        "outside-a-copy-of-a-hidden-registration.json",
        &[
            |it| it.incidents[0].operators.truncate(1),
            |it| it.incidents[0].fault = untrusted(Lie::CopyAndOriginal, Proofs::True, false),
            |it| it.incidents[0].fault = untrusted(Lie::CopyAlone, Proofs::OfAnother, false),
            |it| it.incidents[0].fault = untrusted(Lie::CopyAlone, Proofs::True, true),
            |it| it.incidents[0].fault = untrusted(Lie::FormerShares, Proofs::Forged, false),
        ],
    ),
];

const fn untrusted(lie: Lie, proofs: Proofs, was_away: bool) -> Fault {
    Fault::Checkpoint { lie, proofs, trusts: false, was_away }
}

fn split(scenario: &mut Scenario) -> &mut Split {
    scenario.chain.split.as_mut().expect("the fixture has a split")
}

pub(super) fn totals(scenario: &Scenario) -> Result<Totals> {
    scenario.validate()?;
    let history = history::run(scenario, Injection::NONE);
    if let Some(violation) = history.violation {
        bail!("{violation}");
    }
    Ok(history.totals)
}

pub fn pairs_are_counted(fixtures: &Path) -> Result<()> {
    for (premise, name, mends) in CASES {
        let scenario = fixture::read(&fixtures.join(name))?;
        let broken = scenario.broken_premises();
        ensure!(broken == BTreeSet::from([premise]), "{name} breaks {broken:?}");
        let outside = totals(&scenario).context(name)?.outside;
        ensure!(outside.get(&premise).is_some_and(|it| it.slashed == 1), "{name} has no slashable validator");
        for (number, mend) in (1..).zip(mends) {
            let mut kept = scenario.clone();
            mend(&mut kept);
            let outside = totals(&kept).with_context(|| format!("{name} after change {number}"))?.outside;
            ensure!(outside.is_empty(), "{name} still breaks a premise after change {number}");
        }
    }
    Ok(())
}

/// A change could otherwise pass by leaving these scenarios out, or by calling them all outside the premises.
pub fn risks_are_run(totals: &Totals) -> Result<()> {
    for risk in Risk::ALL {
        ensure!(totals.risks.contains_key(&(risk, true)), "no history has {risk:?} within the premises");
    }
    ensure!(totals.outside.values().any(|it| it.slashed > 0), "no history outside the premises has a pair");
    Ok(())
}
