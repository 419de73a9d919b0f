//! What the user is told when a database is opened.

use std::path::Path;

use store::{DatabaseFile, HistoryDb, StoreError};

use crate::exit::decide;
use crate::lock_wait::when_free;
use crate::output::Output;

/// Says on standard error if opening migrated the database `file` in `folder`. Commands do not print the store's log.
pub(crate) fn note_migration(was_migrated: bool, file: DatabaseFile, folder: &Path, out: Output) {
    if was_migrated {
        out.note(format_args!(
            "note: the {} in {} was migrated to a newer schema: older versions of Capstan can no longer open it",
            file.name(),
            folder.display()
        ));
    }
}

/// Refuses to begin a history where one was lost: an empty one would erase the witness of the last commit, and be saved by the next backup.
pub(crate) fn refuse_lost_history(folder: &Path, remedy: &str) -> anyhow::Result<()> {
    if when_free(folder, HistoryDb::is_lost)? {
        return Err(decide(format!("the signing history is missing from {}: {remedy}", folder.display())));
    }
    Ok(())
}

/// What to say of a history that cannot be opened. An engine that fails while opening cannot tell a bad disk from a file that is
/// none of its own any more; the file is irreplaceable, so an operator must look.
pub(crate) fn unopened(error: StoreError) -> anyhow::Error {
    if !matches!(error, StoreError::Engine { .. }) {
        return error.into();
    }
    decide(format!(
        "{error}. If these are in order, the file is damaged: {}",
        store::remedy(DatabaseFile::History)
    ))
}
