//! Restores a registry from a snapshot; [`crate::storage::origin`] says how far it is trusted.

use std::fs;
use std::io;
use std::path::Path;

use execution::BlockRef;
use store::{Batch, DatabaseFile, RegistryDb};
use types::rules::NetworkRules;

use super::{RegistryName, Result, Snapshot, SnapshotError};
use crate::follower::second_reading::Resync;
use crate::state::{Change, Changed};
use crate::storage::binding;
use crate::storage::db::{self, UndoBlock};
use crate::storage::origin::{self, Finding, Milestone, Origin};

/// Rows in one commit.
const AT_ONCE: usize = 10_000;
/// Subdirectory in which the new registry is built.
const STAGING: &str = "registry.new";

impl Snapshot {
    /// Atomically creates a registry with this state in a data directory that has none, for the operator
    /// whose public key is registered as `own_text`.
    ///
    /// # Errors
    /// The snapshot is for another network, a registry already exists, or file I/O fails.
    pub fn restore(&self, data: &Path, rules: &NetworkRules, own_text: &str) -> Result<()> {
        let expected = RegistryName::of(rules);
        if self.of != expected {
            return Err(SnapshotError::OtherRegistry {
                found: self.of.to_string(),
                expected: expected.to_string(),
            });
        }
        let hash = self.block_hash.ok_or(SnapshotError::File("the hash of its block is not known"))?;
        let place = data.join(DatabaseFile::Registry.name());
        if place.try_exists()? {
            return Err(SnapshotError::Present { path: place.display().to_string() });
        }
        // An earlier registry's unfinished resync knows nothing of this snapshot.
        Resync::discard(data);
        let staging = data.join(STAGING);
        remove(&staging)?;
        fs::create_dir(&staging)?;
        let made = self.write_database(&staging, rules, own_text, BlockRef { number: self.block, hash });
        let put = made.and_then(|()| {
            Ok(common::files::publish_new(&staging.join(DatabaseFile::Registry.name()), &place)?)
        });
        remove(&staging)?;
        put
    }

    fn write_database(&self, dir: &Path, rules: &NetworkRules, own_text: &str, end: BlockRef) -> Result<()> {
        let db = RegistryDb::open(dir)?;
        binding::check(&db, rules, own_text.as_bytes())?;
        let operators =
            self.state.operators.iter().map(|(key, row)| Change::Operator(Changed::added(*key, row.clone())));
        let validators = self
            .state
            .validators
            .iter()
            .map(|(key, row)| Change::Validator(Changed::added(*key, row.clone())));
        let owners = self.state.owners.iter().map(|(key, row)| Change::Owner(Changed::added(*key, *row)));
        let mut batch = Batch::new();
        for change in operators.chain(validators).chain(owners) {
            db::put_change(&mut batch, &change);
            if batch.len() >= AT_ONCE {
                db.commit(std::mem::take(&mut batch))?;
            }
        }
        let snapshot = Milestone { block: end, digest: self.digest() };
        origin::put_origin(&mut batch, &Origin { snapshot, finding: Finding::Unread });
        db::put_cursor(&mut batch, end, false);
        db::put_first_reading(&mut batch, true);
        db::put_undo(&mut batch, end.number, &UndoBlock { hash: end.hash, rows: Vec::new() });
        db.commit(batch)?;
        Ok(())
    }
}

fn remove(dir: &Path) -> Result<()> {
    match fs::remove_dir_all(dir) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error.into()),
        _ => Ok(()),
    }
}
