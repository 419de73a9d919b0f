//! What the user is told when a database is opened.

use std::path::Path;

use store::DatabaseFile;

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
