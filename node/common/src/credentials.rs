//! systemd's credentials: files that it hands to a unit, in a directory that exists while the unit runs.
//!
//! Only the unit is told where that is. A node notes it in its data directory, for commands that run outside. The
//! usual place is not guessed: it may hold the keys of another node.

use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;
use std::{env, fs, io};

use crate::{files, text};

const SPELLINGS: [&str; 2] = ["$CREDENTIALS_DIRECTORY", "${CREDENTIALS_DIRECTORY}"];
/// Where those of all system units are.
const SYSTEM: &str = "/run/credentials";
/// The note's name in a data directory.
const NOTE: &str = "credentials.path";
const MAX_PATH: u64 = 4096;

/// Stands in for the variable outside the unit.
static RECALLED: OnceLock<PathBuf> = OnceLock::new();

fn of_unit() -> Option<PathBuf> {
    env::var_os("CREDENTIALS_DIRECTORY").filter(|path| !path.is_empty()).map(PathBuf::from)
}

fn directory() -> Option<PathBuf> {
    of_unit().or_else(|| RECALLED.get().cloned())
}

/// Notes the directory of this process for [`recall`], or that it has none.
///
/// # Errors
/// The file system refuses.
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

/// Uses the directory that the node of `data_dir` has noted, unless this process has its own.
pub fn recall(data_dir: &Path) {
    let noted = text::read(&data_dir.join(NOTE), MAX_PATH).ok().map(|text| PathBuf::from(text.as_str()));
    if let Some(directory) = noted.filter(|directory| directory.is_absolute()) {
        RECALLED.get_or_init(|| directory);
    }
}

/// The file that `$CREDENTIALS_DIRECTORY/NAME` stands for; `None` for any other path. Where no directory is known the
/// path stays as it is, and fails only a command that reads it.
#[must_use]
pub fn resolve(path: &Path) -> Option<PathBuf> {
    let name = SPELLINGS.iter().find_map(|start| path.strip_prefix(start).ok())?;
    Some(directory().map_or_else(|| path.to_owned(), |directory| directory.join(name)))
}

/// Whether the file is systemd's to provide: it is never created, and its mode is not its user's choice.
#[must_use]
pub fn holds(path: &Path) -> bool {
    SPELLINGS.iter().chain(&[SYSTEM]).any(|start| path.starts_with(start))
        || directory().is_some_and(|directory| path.starts_with(directory))
}

/// Adds what to do if the file that cannot be opened is a credential.
pub(crate) fn with_advice(path: &Path, error: io::Error) -> io::Error {
    let advice = match (holds(path), of_unit()) {
        (false, _) => return error,
        (true, Some(_)) => "check the unit's LoadCredential= for this name",
        (true, None) => "a systemd credential is there only while its unit runs, and for its user",
    };
    io::Error::new(error.kind(), format!("{error}; {advice}: see CREDENTIALS.md in the manual"))
}
