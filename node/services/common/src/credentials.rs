//! systemd credentials: files passed to a unit in a directory that exists while the unit runs.
//!
//! Only the unit is told the path. A node records it in its data directory, for commands run outside the
//! unit. The default path is not guessed: it may hold another node's keys.

use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;
use std::{env, fs, io};

use crate::{files, text};

const SPELLINGS: [&str; 2] = ["$CREDENTIALS_DIRECTORY", "${CREDENTIALS_DIRECTORY}"];
/// Holds system units' credentials.
const SYSTEM: &str = "/run/credentials";
/// File that records the directory.
const NOTE: &str = "credentials.path";
const MAX_PATH: u64 = 4096;

/// The recorded path, used outside the unit.
static RECALLED: OnceLock<PathBuf> = OnceLock::new();

fn unit_directory() -> Option<PathBuf> {
    env::var_os("CREDENTIALS_DIRECTORY").filter(|path| !path.is_empty()).map(PathBuf::from)
}

fn directory() -> Option<PathBuf> {
    unit_directory().or_else(|| RECALLED.get().cloned())
}

/// Records the credentials directory (or its absence) for [`recall`].
///
/// # Errors
/// A file system error.
pub fn note(data_dir: &Path) -> io::Result<()> {
    let note = data_dir.join(NOTE);
    match directory() {
        Some(directory) if directory.is_dir() => {
            files::replace(&note, std::path::absolute(directory)?.as_os_str().as_bytes())
        }
        _ if note.exists() => fs::remove_file(note),
        _ => Ok(()),
    }
}

/// Adopts the credentials directory recorded in `data_dir`, unless this process has its own.
pub fn recall(data_dir: &Path) {
    let noted = text::read(&data_dir.join(NOTE), MAX_PATH).ok().map(|text| PathBuf::from(text.as_str()));
    if let Some(directory) = noted.filter(|directory| directory.is_absolute()) {
        RECALLED.get_or_init(|| directory);
    }
}

/// Expands `$CREDENTIALS_DIRECTORY/NAME`; `None` for any other path. If the directory is unknown, the path is
/// returned unchanged, so only a command that reads it fails.
#[must_use]
pub fn resolve(path: &Path) -> Option<PathBuf> {
    let name = SPELLINGS.iter().find_map(|start| path.strip_prefix(start).ok())?;
    Some(directory().map_or_else(|| path.to_owned(), |directory| directory.join(name)))
}

/// Whether `path` is a systemd credential, which we never create and whose mode the user cannot choose.
#[must_use]
pub fn holds(path: &Path) -> bool {
    SPELLINGS.iter().chain(&[SYSTEM]).any(|start| path.starts_with(start))
        || directory().is_some_and(|directory| path.starts_with(directory))
}

/// Adds advice to the error if `path` is a systemd credential.
pub(crate) fn with_advice(path: &Path, error: io::Error) -> io::Error {
    let advice = match (holds(path), unit_directory()) {
        (false, _) => return error,
        (true, Some(_)) => "check the unit's LoadCredential= for this name",
        (true, None) => "a systemd credential is there only while its unit runs, and for its user",
    };
    let section = "API-ACCESS.md#secrets-as-systemd-credentials";
    io::Error::new(error.kind(), format!("{error}; {advice}: see {section} in the manual"))
}
