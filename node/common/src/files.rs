//! Files that appear whole or not at all, and who may read those with secrets.

use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, MetadataExt};
use std::path::{Path, PathBuf};

use tempfile::NamedTempFile;
use zeroize::Zeroizing;

use crate::{credentials, text};

/// No key, password or network file is longer; what is longer is another file.
const MAX_SECRET_FILE: u64 = 1024 * 1024;

/// Why a file cannot be read or written.
#[derive(Debug, thiserror::Error)]
pub enum FileError {
    /// Its user must name another, or change it.
    #[error("{0}")]
    Unusable(String),
    /// The system refused.
    #[error("{what}")]
    Io {
        /// What was tried, and what to check.
        what: String,
        /// The system's answer.
        source: io::Error,
    },
}

/// Writes a new file with mode 0600. It appears under its name only when all of it is on disk; a file that is there already is
/// kept and is an error.
///
/// # Errors
/// The name is taken, or the file system refuses.
pub fn write_new_secret(path: &Path, content: &[u8]) -> Result<(), FileError> {
    refuse_existing(path)?;
    let written = NamedTempFile::new_in(folder_of(path)).and_then(|mut draft| {
        draft.write_all(content)?;
        publish_new(draft.path(), path)
    });
    written.map_err(|source| {
        let what = format!("cannot write {}: check the directory and its permissions", path.display());
        if source.kind() == io::ErrorKind::AlreadyExists {
            taken(path)
        } else {
            FileError::Io { what, source }
        }
    })
}

/// Replaces a file in one step: the earlier content stays until all of the new one is on disk. One writer at a time.
///
/// # Errors
/// The file system refuses.
pub fn replace(path: &Path, content: &[u8]) -> io::Result<()> {
    // Always the same name, so that crashes do not pile up drafts.
    let draft = path.with_added_extension("new");
    fs::write(&draft, content)?;
    publish_over(&draft, path)
}

/// As [`publish_new`], but in place of a file of that name.
///
/// # Errors
/// The file system refuses.
pub fn publish_over(draft: &Path, path: &Path) -> io::Result<()> {
    publish(draft, path, |draft, path| fs::rename(draft, path))
}

/// Gives a finished file or folder its name, durably, unless the name is taken. Both are on one file system. A file may keep its old name too.
///
/// # Errors
/// The name is taken ([`io::ErrorKind::AlreadyExists`]), or the file system refuses.
pub fn publish_new(draft: &Path, path: &Path) -> io::Result<()> {
    // A link never replaces anything. Folders have none, and neither have some file systems.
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

/// Makes a folder that only its owner may enter; one that is there already stays as it is.
///
/// # Errors
/// The file system refuses.
pub fn create_folder(path: &Path) -> Result<(), FileError> {
    fs::DirBuilder::new().recursive(true).mode(0o700).create(path).map_err(|source| {
        let what =
            format!("cannot create the directory {}: check the path and its permissions", path.display());
        FileError::Io { what, source }
    })
}

/// Reads a small file that holds a secret, and says whether others may read it too.
///
/// # Errors
/// It is not there, cannot be read, is no small file, or no text.
pub fn read_secret(path: &Path) -> Result<SecretFile, FileError> {
    let unreadable = |source| FileError::Io { what: format!("cannot read {}", path.display()), source };
    let text = text::read(path, MAX_SECRET_FILE).map_err(unreadable)?;
    let mode = fs::metadata(path).map_err(unreadable)?.mode() & 0o777;
    // systemd lets the unit's user in by an ACL, whose mask shows as the group's permission.
    let mode = if mode == 0o440 && credentials::holds(path) { 0o400 } else { mode };
    Ok(SecretFile { text, mode })
}

/// What a file holds, which decides who besides its owner may have access.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Secret {
    /// It moves money: nobody.
    AccountKey,
    /// A password, a token or the network key: anybody, with a warning. Containers mount secrets like that, and Kubernetes gives a group
    /// all files of a volume at each start of a pod.
    Password,
}

/// The content of a file with a secret. Wiped on drop.
pub struct SecretFile {
    /// What it says.
    pub text: Zeroizing<String>,
    /// Permission bits.
    pub mode: u32,
}

impl SecretFile {
    /// Whether anybody but the owner may do anything with it.
    #[must_use]
    pub const fn is_exposed(&self) -> bool {
        self.mode & 0o077 != 0
    }

    /// Holds the mode of the file at `path` against what its kind of secret allows. Returns the warning that is due, if any.
    ///
    /// # Errors
    /// [`FileError::Unusable`]: it must not be used like this.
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

/// Refuses a name that is taken.
///
/// # Errors
/// There is something under this name.
pub fn refuse_existing(path: &Path) -> Result<(), FileError> {
    if path.symlink_metadata().is_ok() { Err(taken(path)) } else { Ok(()) }
}

fn taken(path: &Path) -> FileError {
    let shown = path.display();
    FileError::Unusable(format!(
        "{shown} already exists and will not be overwritten: give another name, or move it away"
    ))
}

/// The folder that a file is in.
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
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("key");
        write_new_secret(&path, b"one").unwrap();
        let file = read_secret(&path).unwrap();
        assert_eq!((file.text.as_str(), file.mode, file.is_exposed()), ("one", 0o600, false));
        let error = write_new_secret(&path, b"two").unwrap_err();
        assert!(matches!(error, FileError::Unusable(_)), "{error}");
        assert_eq!(read_secret(&path).unwrap().text.as_str(), "one");
        let names: Vec<_> =
            fs::read_dir(folder.path()).unwrap().map(|entry| entry.unwrap().file_name()).collect();
        assert_eq!(names, ["key"], "nothing is left beside it");
    }

    #[test]
    fn a_folder_that_cannot_be_made_is_named_and_no_other() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let error = create_folder(&file.path().join("ceremonies")).unwrap_err().to_string();
        assert!(error.contains("ceremonies") && !error.contains("data_dir"), "{error}");
    }

    #[test]
    fn files_are_replaced_and_folders_never() {
        let folder = tempfile::tempdir().unwrap();
        let [file, draft, place] = ["file", "draft", "place"].map(|name| folder.path().join(name));
        ["one", "two"].iter().for_each(|text| replace(&file, text.as_bytes()).unwrap());
        assert_eq!(fs::read_to_string(&file).unwrap(), "two");
        let publish = || fs::create_dir(&draft).and_then(|()| publish_new(&draft, &place));
        publish().unwrap();
        assert_eq!(publish().unwrap_err().kind(), io::ErrorKind::AlreadyExists);
    }

    #[test]
    fn a_missing_folder_is_named() {
        let folder = tempfile::tempdir().unwrap();
        let error = write_new_secret(&folder.path().join("no/key"), b"x").unwrap_err();
        assert!(format!("{error:#}").contains("no/key"), "{error:#}");
    }

    #[test]
    fn exposed_files_are_recognised_and_folders_are_no_files() {
        use std::os::unix::fs::PermissionsExt;
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("password");
        fs::write(&path, "secret").unwrap();
        fs::set_permissions(&path, fs::Permissions::from_mode(0o640)).unwrap();
        assert!(read_secret(&path).unwrap().is_exposed());
        for (mode, refused) in [(0o600, [false; 2]), (0o660, [true, false]), (0o604, [true, false])] {
            let file = SecretFile { text: String::new().into(), mode };
            let found = [Secret::AccountKey, Secret::Password].map(|secret| file.check_mode(&path, secret));
            assert_eq!(found.each_ref().map(Result::is_err), refused, "{mode:o}");
            assert!(found.iter().flatten().all(|warning| warning.is_some() == (mode != 0o600)), "{mode:o}");
        }
        assert!(read_secret(folder.path()).is_err());
    }
}
