//! The manual's table of what a false checkpoint can do to shares, row by row. All four operators of a committee take it, and none trusts it.

use std::path::Path;

use anyhow::{Context, Result, ensure};

use super::premises::totals;
use crate::fixture;
use crate::scenario::{Fault, Kind, Lie, Proofs};

/// With how many attestations of the first committee reach the chain: that of validator 0, which is listed truly, and none of validator 2.
const ROWS: [(Lie, Proofs, u64); 8] = [
    (Lie::FormerShares, Proofs::None, 0),
    (Lie::FormerShares, Proofs::True, 1),
    (Lie::FormerShares, Proofs::Forged, 1),
    (Lie::FormerShares, Proofs::Orphaned, 1),
    (Lie::FormerShares, Proofs::OfAnother, 1),
    (Lie::CopyAndOriginal, Proofs::True, 1),
    (Lie::CopyAlone, Proofs::None, 0),
    (Lie::CopyAlone, Proofs::OfAnother, 1),
];

pub fn lies_cost_only_their_share(fixtures: &Path) -> Result<()> {
    let attack = fixture::read(&fixtures.join("outside-a-copy-of-a-hidden-registration.json"))?;
    for (lie, proofs, expected) in ROWS {
        let mut scenario = attack.clone();
        scenario.incidents[0].fault = Fault::Checkpoint { lie, proofs, trusts: false, was_away: false };
        // Validator 1 attests in `pairs_are_counted`, and in the fixtures of the defects.
        scenario.duties[0].validator = 0;
        let totals = totals(&scenario).with_context(|| format!("{lie:?} with {proofs:?}"))?;
        ensure!(totals.outside.is_empty(), "{lie:?} with {proofs:?} breaks a premise");
        let found = totals.submitted.get(&Kind::Attestation).copied().unwrap_or_default();
        ensure!(found == expected, "{lie:?} with {proofs:?}: {found} attestations, not {expected}");
    }
    Ok(())
}
