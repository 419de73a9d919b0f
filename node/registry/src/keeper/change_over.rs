//! From the state in use to that of another reading of the chain, in one commit.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::path::Path;

use checkpoint::{Archive, CheckpointError};
use execution::BlockRef;
use types::PublicKeyBytes;

use super::work::Work;
use super::{Keeper, Report, Result, archiving};
use crate::state::{Change, Changed, State, changes};
use crate::storage::activity::Repair;
use crate::storage::db;

/// In the folder of another reading, while its archive is cut.
const DRAFT: &str = "checkpoint.draft";

/// Another reading of the chain.
pub(crate) struct Other<'a> {
    pub keeper: &'a Keeper,
    /// When validators became ours in it, in Unix seconds.
    pub since: BTreeMap<PublicKeyBytes, u64>,
    /// Those whose shares are armed anew though they are armed: they may have been with other operators until a moment ago.
    pub again: BTreeSet<PublicKeyBytes>,
    /// Before this block, a cluster's tuple in its archive may be an older one: the contract's views prove only the last.
    pub exact_from: Option<u64>,
}

/// What another reading found to be otherwise.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Difference {
    /// Validators that were not known.
    pub added: Vec<PublicKeyBytes>,
    /// Validators that are gone.
    pub removed: Vec<PublicKeyBytes>,
    /// Validators that are known otherwise.
    pub changed: Vec<PublicKeyBytes>,
    /// Operators that are known otherwise, or were not, or are gone.
    pub operators: usize,
    /// Our own shares that are other ones, or of other use.
    pub shares: usize,
    /// Owners of whom fee recipient or nonce are others.
    pub owners: usize,
}

impl Difference {
    pub(crate) fn is_none(&self) -> bool {
        *self == Self::default()
    }

    /// What subscribers are told of it, if there is any.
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
    /// Takes over state and cursor of another reading. Shares stay armed unless their validator is not ours there; what becomes ours is armed before,
    /// as with any block.
    pub(crate) fn change_over(&mut self, other: Other<'_>) -> Result<(Report, Difference)> {
        let Some(end) = other.keeper.cursor else { return Ok(Default::default()) };
        let (changes, difference) = self.changes_to(&other.keeper.state);
        let removal = Some(other.keeper.was_removed);
        let origin = self.origin.map(|origin| origin.held_against(other.keeper.milestone));
        let mut work =
            Work { changes, removal, origin, returned: other.since, again: other.again, ..Work::default() };
        // No events were published of a snapshot's state, so there is nothing to correct.
        let repair = difference.repair(end).filter(|_| !self.is_from_snapshot());
        (work.taken, work.has_own_archive) = (self.audited(other.keeper, &difference), true);
        work.activity = Some(self.activity.replaced_by(&other.keeper.activity, repair));
        for number in other.keeper.undo.keys() {
            work.undo.insert(*number, db::load_undo(&other.keeper.db, *number)?);
        }
        work.forgotten = self.undo.keys().filter(|number| !work.undo.contains_key(number)).copied().collect();
        self.rebind(other.keeper)?;
        archiving::tell(self.archive.clear());
        self.replace_state(&mut work, end, other.keeper.proven)?;
        let (archive, draft) = (&other.keeper.archive, other.keeper.setup.folder.join(DRAFT));
        let exact = other.exact_from.map_or(Ok(()), |block| offer_none_before(archive, block, &draft));
        archiving::tell(exact.and_then(|()| self.archive.take_over(archive)));
        Ok((work.report, difference))
    }

    /// Enters changes that are not those of blocks, and commits them.
    pub(super) fn replace_state(&mut self, work: &mut Work, end: BlockRef, is_proven: bool) -> Result<()> {
        work.changes.iter().for_each(|change| self.state.absorb(change));
        let was_proven = std::mem::replace(&mut self.proven, is_proven);
        self.commit(work, end).inspect_err(|_| {
            self.proven = was_proven;
            self.take_back(std::mem::take(&mut work.changes));
        })
    }

    pub(super) fn changes_to(&self, other: &State) -> (Vec<Change>, Difference) {
        let mut difference = Difference::default();
        let operators = changes(&self.state.operators, &other.operators);
        difference.operators = operators.len();
        // A key text belongs to one operator at a time, so all of them give theirs up first.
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

/// Lets an archive begin at its newest block, if it would offer a checkpoint from before this one.
fn offer_none_before(archive: &Archive, block: u64, draft: &Path) -> Result<(), CheckpointError> {
    // Where none is due yet, the first may be any.
    let oldest = archive.offered().into_iter().chain(archive.without_hash()).min();
    let Some(newest) = archive.newest().filter(|_| oldest < Some(block)) else { return Ok(()) };
    archive.write(newest, &mut File::create(draft)?)?;
    archive.begin(Some(draft))
}
