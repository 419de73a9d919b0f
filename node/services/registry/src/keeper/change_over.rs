//! Replaces the live state with the result of a resync, in one commit.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::path::Path;

use checkpoint::{Archive, CheckpointError};
use execution::BlockRef;
use types::PublicKeyBytes;

use super::work::PendingCommit;
use super::{Keeper, Report, Result, archiving};
use crate::state::{Change, Changed, State, changes};
use crate::storage::activity::Repair;
use crate::storage::db;

/// Temporary file for truncating the archive of a resync.
const DRAFT: &str = "checkpoint.draft";

/// The result of a resync.
pub(crate) struct ResyncedState<'a> {
    pub keeper: &'a Keeper,
    /// When validators became ours, in Unix seconds.
    pub since: BTreeMap<PublicKeyBytes, u64>,
    /// Validators whose shares are rearmed even if armed: they may have been with other operators until just
    /// now.
    pub again: BTreeSet<PublicKeyBytes>,
    /// Before this block, cluster tuples in its archive may be outdated: the contract's views prove only the
    /// latest.
    pub exact_from: Option<u64>,
}

/// How two registry states differ.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Difference {
    /// Validators that were not known.
    pub added: Vec<PublicKeyBytes>,
    /// Validators that are gone.
    pub removed: Vec<PublicKeyBytes>,
    /// Validators that differ.
    pub changed: Vec<PublicKeyBytes>,
    /// Operators that were changed, added or removed.
    pub operators: usize,
    /// Our own shares that differ, also in usability.
    pub shares: usize,
    /// Owners whose fee recipient or nonce differs.
    pub owners: usize,
}

impl Difference {
    pub(crate) fn is_none(&self) -> bool {
        *self == Self::default()
    }

    /// Names each validator that a repair has changed.
    pub(crate) fn log_validators(&self) {
        let Self { added, removed, changed, .. } = self;
        for (validators, what) in [(added, "was missing"), (removed, "was removed"), (changed, "has changed")]
        {
            for validator in validators {
                tracing::warn!(name: common::NEVER_FOLDED, %validator, "registry repair: a validator {what}");
            }
        }
    }

    /// The repair event for subscribers, if any.
    pub(super) fn repair(&self, at: BlockRef) -> Option<Repair> {
        (!self.is_none()).then(|| Repair {
            block: at.number,
            block_hash: at.hash,
            validators: [&self.added, &self.removed, &self.changed].map(Vec::len).iter().sum(),
            operators: self.operators,
            owners: self.owners,
        })
    }
}

impl Keeper {
    /// Adopts the state and cursor of a resync. Shares stay armed unless their validator is no longer ours;
    /// new shares are armed before the commit, as with any block.
    pub(crate) fn change_over(&mut self, other: ResyncedState<'_>) -> Result<(Report, Difference)> {
        let Some(end) = other.keeper.cursor else { return Ok(Default::default()) };
        let (changes, difference) = self.changes_to(&other.keeper.state);
        let removal = Some(other.keeper.was_removed);
        let origin = self.origin.map(|origin| origin.checked_against(other.keeper.milestone));
        let mut work = PendingCommit {
            changes,
            removal,
            origin,
            reading: Some(other.keeper.reading.clone()),
            returned: other.since,
            again: other.again,
            ..PendingCommit::default()
        };
        // No events were published of a snapshot's state, so there is nothing to correct.
        let repair = difference.repair(end).filter(|_| !self.is_from_snapshot());
        (work.taken, work.has_own_archive) = (self.audited(other.keeper, &difference), true);
        work.activity = Some(self.activity.replaced_by(&other.keeper.activity, repair));
        for number in other.keeper.undo.keys() {
            work.undo.insert(*number, db::load_undo(&other.keeper.db, *number)?);
        }
        work.forgotten = self.undo.keys().filter(|number| !work.undo.contains_key(number)).copied().collect();
        self.rebind(other.keeper)?;
        archiving::warn_on_error(self.archive.clear());
        self.replace_state(&mut work, end, other.keeper.proven)?;
        let (archive, draft) = (&other.keeper.archive, other.keeper.setup.dir.join(DRAFT));
        let exact = other.exact_from.map_or(Ok(()), |block| drop_blocks_before(archive, block, &draft));
        archiving::warn_on_error(exact.and_then(|()| self.archive.take_over(archive)));
        Ok((work.report, difference))
    }

    /// Applies and commits changes not caused by blocks.
    pub(super) fn replace_state(
        &mut self,
        work: &mut PendingCommit,
        end: BlockRef,
        is_proven: bool,
    ) -> Result<()> {
        work.changes.iter().for_each(|change| self.state.apply_change(change));
        let was_proven = std::mem::replace(&mut self.proven, is_proven);
        self.commit(work, end).inspect_err(|_| {
            self.proven = was_proven;
            self.revert_changes(std::mem::take(&mut work.changes));
        })
    }

    pub(super) fn changes_to(&self, other: &State) -> (Vec<Change>, Difference) {
        let mut difference = Difference::default();
        let operators = changes(&self.state.operators, &other.operators);
        difference.operators = operators.len();
        // A public key belongs to one operator at a time, so remove all before adding any.
        let present = operators.iter().filter(|changed| changed.before.is_some());
        let gone = present.map(|changed| Changed { after: None, ..changed.clone() });
        let mut all: Vec<Change> = gone.map(Change::Operator).collect();
        let come = operators.iter().filter(|changed| changed.after.is_some());
        all.extend(come.map(|changed| Change::Operator(Changed { before: None, ..changed.clone() })));
        for changed in self.state.validator_changes(other) {
            let list = match (&changed.before, &changed.after) {
                (None, _) => &mut difference.added,
                (_, None) => &mut difference.removed,
                (Some(_), Some(_)) => &mut difference.changed,
            };
            list.push(changed.key);
            all.push(Change::Validator(changed));
        }
        let shares = changes(&self.state.shares, &other.shares);
        difference.shares = shares.len();
        all.extend(shares.into_iter().map(Change::Share));
        let owners = changes(&self.state.owners, &other.owners);
        difference.owners = owners.len();
        all.extend(owners.into_iter().map(Change::Owner));
        (all, difference)
    }
}

/// Restarts an archive at its newest block if it would offer a checkpoint older than `block`.
fn drop_blocks_before(archive: &Archive, block: u64, draft: &Path) -> Result<(), CheckpointError> {
    // If none is due, any block may be next.
    let oldest = archive.offered().into_iter().chain(archive.without_hash()).min();
    let Some(newest) = archive.newest().filter(|_| oldest < Some(block)) else { return Ok(()) };
    archive.write(newest, &mut File::create(draft)?)?;
    archive.begin(Some(draft))
}
