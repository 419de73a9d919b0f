//! Shows that the rule for a second signer holds on its days, and that they need it.

use anyhow::{Result, bail, ensure};

use crate::injection::Injection;
use crate::invariants::Invariant;
use crate::scenario::{SECOND_SIGNER_SEEDS, Scenario};
use crate::search::{Search, seeds_with};

/// The kind of rule of the defect that turns it off. Only these days can find that.
pub const RULE: &str = "second signer";
const SEEDS: u64 = 150;

pub fn holds_and_is_needed(search: Search) -> Result<()> {
    let seeds = SECOND_SIGNER_SEEDS..SECOND_SIGNER_SEEDS + SEEDS;
    seeds.clone().try_for_each(|seed| Scenario::of_seed(seed).validate())?;
    if let Some((seed, violation)) = search.run(seeds.clone()).violations.pop_first() {
        bail!("{violation}; shrink it with: scripts/simulate --seeds {seed}");
    }
    let injection = Injection::of(&["second-signer-ignored"]).checking_only(Invariant::NoSlashing);
    for occasion in ["Registration", "Reactivation", "Slashing", "FirstStart"] {
        let found =
            Search { injection, keep_going: false, ..search }.run(seeds_with(seeds.clone(), &[occasion]));
        ensure!(!found.violations.is_empty(), "without the rule, no {occasion} has a slashable pair");
    }
    Ok(())
}
