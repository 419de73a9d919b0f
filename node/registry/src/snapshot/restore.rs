//! A registry that begins from a snapshot; [`crate::storage::origin`] tells what it is good for.

use std::fs;
use std::io;
use std::path::Path;

use execution::BlockRef;
use store::{Batch, DatabaseFile, RegistryDb};
use types::rules::NetworkRules;

use super::{RegistryName, Result, Snapshot, SnapshotError};
use crate::follower::second_reading::SecondReading;
use crate::state::{Change, Changed};
use crate::storage::binding;
use crate::storage::db::{self, UndoBlock};
use crate::storage::origin::{self, Finding, Milestone, Origin};

/// Rows in one commit.
const AT_ONCE: usize = 10_000;
/// Where the new registry is made, inside the data folder.
const STAGING: &str = "registry.new";

impl Snapshot {
    /// Makes a registry of this state in a data folder that has none, for the operator whose public key is registered as `own_text`.
    /// It appears whole or not at all.
    ///
    /// # Errors
    /// The snapshot is of another registry, there is one already, or the file system refuses.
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
        // What an earlier registry left half-read does not know of this snapshot.
        SecondReading::discard(data);
        let staging = data.join(STAGING);
        remove(&staging)?;
        fs::create_dir(&staging)?;
        let made = self.make(&staging, rules, own_text, BlockRef { number: self.block, hash });
        let put = made.and_then(|()| {
            Ok(common::files::publish_new(&staging.join(DatabaseFile::Registry.name()), &place)?)
        });
        remove(&staging)?;
        put
    }

    fn make(&self, folder: &Path, rules: &NetworkRules, own_text: &str, end: BlockRef) -> Result<()> {
        let db = RegistryDb::open(folder)?;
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

fn remove(folder: &Path) -> Result<()> {
    match fs::remove_dir_all(folder) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error.into()),
        _ => Ok(()),
    }
}
