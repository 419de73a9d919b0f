//! Atomic file writes, and permission checks for files with secrets.

use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, MetadataExt};
use std::path::{Path, PathBuf};

use tempfile::NamedTempFile;
use zeroize::Zeroizing;

use crate::{credentials, text};

/// Size limit, in bytes, of a key, password or network file.
const MAX_SECRET_FILE: u64 = 1024 * 1024;

/// Why a file cannot be read or written.
#[derive(Debug, thiserror::Error)]
pub enum FileError {
    /// The user must fix or replace the file.
    #[error("{0}")]
    Unusable(String),
    /// An I/O error.
    #[error("{what}")]
    Io {
        /// What was tried, and what to check.
        what: String,
        /// The OS error.
        source: io::Error,
    },
}

/// Atomically creates a file with mode 0600: it appears only once it is fully on disk. An existing file is
/// never overwritten.
///
/// # Errors
/// The path already exists, or the write fails.
pub fn write_new_secret(path: &Path, content: &[u8]) -> Result<(), FileError> {
    refuse_existing(path)?;
    let written = NamedTempFile::new_in(folder_of(path)).and_then(|mut draft| {
        draft.write_all(content)?;
        publish_new(draft.path(), path)
    });
    written.map_err(|source| {
        let what = format!("cannot write {}: check the directory and its permissions", path.display());
        if source.kind() == io::ErrorKind::AlreadyExists {
            already_exists(path)
        } else {
            FileError::Io { what, source }
        }
    })
}

/// Replaces a file atomically: the old content stays until the new is fully on disk. Not safe for concurrent
/// writers.
///
/// # Errors
/// A file system error.
pub fn replace(path: &Path, content: &[u8]) -> io::Result<()> {
    // A fixed name, so that crashes do not pile up drafts.
    let draft = path.with_added_extension("new");
    fs::write(&draft, content)?;
    publish_over(&draft, path)
}

/// Like [`publish_new`], but overwrites an existing file.
///
/// # Errors
/// A file system error.
pub fn publish_over(draft: &Path, path: &Path) -> io::Result<()> {
    publish(draft, path, |draft, path| fs::rename(draft, path))
}

/// Durably moves the finished file or directory `draft` to `path`, on the same file system, never
/// overwriting. A file may keep its old name too.
///
/// # Errors
/// `path` exists ([`io::ErrorKind::AlreadyExists`]), or another file system error.
pub fn publish_new(draft: &Path, path: &Path) -> io::Result<()> {
    // A hard link never overwrites. Directories and some file systems do not support links.
    publish(draft, path, |draft, path| match fs::hard_link(draft, path) {
        Err(error) if error.kind() != io::ErrorKind::AlreadyExists => match path.symlink_metadata() {
            Ok(_) => Err(io::ErrorKind::AlreadyExists.into()),
            Err(error) if error.kind() == io::ErrorKind::NotFound => fs::rename(draft, path),
            Err(error) => Err(error),
        },
        other => other,
    })
}

fn publish(draft: &Path, path: &Path, name: fn(&Path, &Path) -> io::Result<()>) -> io::Result<()> {
    File::open(draft)?.sync_all()?;
    name(draft, path)?;
    File::open(folder_of(path))?.sync_all()
}

/// Creates a directory with mode 0700, and its parents. An existing one is left unchanged.
///
/// # Errors
/// A file system error.
pub fn create_folder(path: &Path) -> Result<(), FileError> {
    fs::DirBuilder::new().recursive(true).mode(0o700).create(path).map_err(|source| {
        let what =
            format!("cannot create the directory {}: check the path and its permissions", path.display());
        FileError::Io { what, source }
    })
}

/// Reads a small file that holds a secret, along with its permission bits.
///
/// # Errors
/// The file is missing, unreadable, too large, or not text.
pub fn read_secret(path: &Path) -> Result<SecretFile, FileError> {
    let unreadable = |source| FileError::Io { what: format!("cannot read {}", path.display()), source };
    let text = text::read(path, MAX_SECRET_FILE).map_err(unreadable)?;
    let mode = fs::metadata(path).map_err(unreadable)?.mode() & 0o777;
    // systemd grants the unit's user access by an ACL, whose mask shows as the group bits.
    let mode = if mode == 0o440 && credentials::holds(path) { 0o400 } else { mode };
    Ok(SecretFile { text, mode })
}

/// The kind of secret in a file; decides who else may have access.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Secret {
    /// Holds funds: owner only
    AccountKey,
    /// A password, token or network key. Wider access only causes a warning: containers mount secrets that
    /// way, and Kubernetes grants a group access to a volume at each pod start.
    Password,
}

/// The content of a file with a secret. Wiped on drop.
pub struct SecretFile {
    /// The content.
    pub text: Zeroizing<String>,
    /// Permission bits.
    pub mode: u32,
}

impl SecretFile {
    /// Whether the file's group or others have any access.
    #[must_use]
    pub const fn is_exposed(&self) -> bool {
        self.mode & 0o077 != 0
    }

    /// Checks the file's permissions against what this kind of secret allows. Returns a warning to show, if
    /// any.
    ///
    /// # Errors
    /// [`FileError::Unusable`]: others have access to an account key.
    pub fn check_mode(&self, path: &Path, secret: Secret) -> Result<Option<String>, FileError> {
        let (path, mode) = (path.display(), self.mode);
        let words = format!("{path} can be read by others (mode {mode:o}): chmod 600 {path}");
        match secret {
            Secret::AccountKey if self.is_exposed() => Err(FileError::Unusable(format!(
                "signer key file {words}. Where its mode cannot be changed, use a keystore"
            ))),
            Secret::AccountKey | Secret::Password => Ok(self.is_exposed().then_some(words)),
        }
    }
}

/// Checks that `path` is unused.
///
/// # Errors
/// Something already exists at `path`.
pub fn refuse_existing(path: &Path) -> Result<(), FileError> {
    if path.symlink_metadata().is_ok() { Err(already_exists(path)) } else { Ok(()) }
}

fn already_exists(path: &Path) -> FileError {
    let shown = path.display();
    FileError::Unusable(format!(
        "{shown} already exists and will not be overwritten: give another name, or move it away"
    ))
}

/// The file's parent directory.
pub fn folder_of(path: &Path) -> PathBuf {
    match path.parent() {
        Some(parent) if !parent.as_os_str().is_empty() => parent.to_owned(),
        _ => PathBuf::from("."),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_secret_is_for_its_owner_only_and_nothing_is_overwritten() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("key");
        write_new_secret(&path, b"one").unwrap();
        let file = read_secret(&path).unwrap();
        assert_eq!((file.text.as_str(), file.mode, file.is_exposed()), ("one", 0o600, false));
        let error = write_new_secret(&path, b"two").unwrap_err();
        assert!(matches!(error, FileError::Unusable(_)), "{error}");
        assert_eq!(read_secret(&path).unwrap().text.as_str(), "one");
        let names: Vec<_> =
            fs::read_dir(dir.path()).unwrap().map(|entry| entry.unwrap().file_name()).collect();
        assert_eq!(names, ["key"], "nothing is left beside it");
    }

    #[test]
    fn a_directory_that_cannot_be_made_is_named_and_no_other() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let error = create_folder(&file.path().join("ceremonies")).unwrap_err().to_string();
        assert!(error.contains("ceremonies") && !error.contains("data_dir"), "{error}");
    }

    #[test]
    fn files_are_replaced_and_directories_never() {
        let dir = tempfile::tempdir().unwrap();
        let [file, draft, place] = ["file", "draft", "place"].map(|name| dir.path().join(name));
        ["one", "two"].iter().for_each(|text| replace(&file, text.as_bytes()).unwrap());
        assert_eq!(fs::read_to_string(&file).unwrap(), "two");
        let publish = || fs::create_dir(&draft).and_then(|()| publish_new(&draft, &place));
        publish().unwrap();
        assert_eq!(publish().unwrap_err().kind(), io::ErrorKind::AlreadyExists);
    }

    #[test]
    fn a_missing_directory_is_named() {
        let dir = tempfile::tempdir().unwrap();
        let error = write_new_secret(&dir.path().join("no/key"), b"x").unwrap_err();
        assert!(format!("{error:#}").contains("no/key"), "{error:#}");
    }

    #[test]
    fn exposed_files_are_recognised_and_directories_are_no_files() {
        use std::os::unix::fs::PermissionsExt;
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("password");
        fs::write(&path, "secret").unwrap();
        fs::set_permissions(&path, fs::Permissions::from_mode(0o640)).unwrap();
        assert!(read_secret(&path).unwrap().is_exposed());
        for (mode, refused) in [(0o600, [false; 2]), (0o660, [true, false]), (0o604, [true, false])] {
            let file = SecretFile { text: String::new().into(), mode };
            let found = [Secret::AccountKey, Secret::Password].map(|secret| file.check_mode(&path, secret));
            assert_eq!(found.each_ref().map(Result::is_err), refused, "{mode:o}");
            assert!(found.iter().flatten().all(|warning| warning.is_some() == (mode != 0o600)), "{mode:o}");
        }
        assert!(read_secret(dir.path()).is_err());
    }
}
