//! Creates, reads and locks the file of the secp256k1 key that identifies the node among peers.

use std::fs::{self, File, Permissions, TryLockError};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use common::Reporter;
use common::files::{Secret, read_secret, write_new_secret};
use common::hex_key;
use network::NetworkKey;
use zeroize::Zeroizing;

use crate::errors::{decide, usage};

/// Advice for a read-only configuration directory, such as a Kubernetes config map.
pub const ELSEWHERE: &str = "set p2p.key_file to a path in a writable directory, such as the data directory";

/// An exiting node may close its databases just before this file.
const LOCK_TRIES: u32 = 10;
const LOCK_PAUSE: Duration = Duration::from_millis(300);

/// Makes a key and writes it to a new file.
///
/// # Errors
/// The file exists, or cannot be written.
pub fn create(path: &Path) -> anyhow::Result<NetworkKey> {
    let key = NetworkKey::generate();
    let text = Zeroizing::new(format!("{}\n", hex::encode(key.to_bytes().as_slice())));
    write_new_secret(path, text.as_bytes())?;
    Ok(key)
}

/// Removes the world access that copying leaves. Group access stays: Kubernetes grants it at each pod start.
/// A mounted secret cannot be changed: [`read`] warns of it.
pub(crate) fn close_to_others(path: &Path) {
    let mode =
        fs::metadata(path).ok().filter(fs::Metadata::is_file).map_or(0, |file| file.permissions().mode());
    if mode & 0o007 != 0 && fs::set_permissions(path, Permissions::from_mode(mode & 0o770)).is_ok() {
        tracing::warn!(file = %path.display(), "network key was open to all users, and is no longer: if one may have copied it, delete it and restart");
    }
}

/// Reads a key file.
///
/// # Errors
/// It cannot be read, or holds no key.
pub fn read(path: &Path, out: impl Reporter + Copy) -> anyhow::Result<NetworkKey> {
    let file = read_secret(path)?;
    file.check_mode(path, Secret::Password)?.inspect(|warning| out.note(format_args!("warning: {warning}")));
    let bytes = hex_key::parse(&file.text).map_err(|why| {
        usage(format!(
            "network key file {}: {why}. If you delete the file, the next start generates a new key",
            path.display()
        ))
    })?;
    NetworkKey::from_bytes(*bytes).map_err(|why| usage(format!("network key file {}: {why}", path.display())))
}

/// A lock that marks a key file as in use: two nodes with one peer id push each other off their peers. The
/// file is only read, so it may be a read-only secret. Without file locks, the node runs unlocked.
pub struct KeyLock {
    path: PathBuf,
    /// `None` if it cannot be opened.
    file: Option<File>,
}

impl KeyLock {
    fn of(path: &Path) -> Self {
        Self { path: path.to_owned(), file: File::open(path).ok() }
    }

    /// The startup message if another node is using the key.
    #[must_use]
    pub fn in_use(path: &Path) -> Option<String> {
        Self::of(path).conflict()
    }

    /// Locks the key. If it is in use, an observer fails; an operator only logs an error: few peers are
    /// better than no duties.
    pub(crate) async fn take(path: &Path, is_observer: bool) -> anyhow::Result<Self> {
        let lock = Self::of(path);
        for _ in 0..LOCK_TRIES {
            if lock.conflict().is_none() {
                return Ok(lock);
            }
            tokio::time::sleep(LOCK_PAUSE).await;
        }
        match lock.conflict() {
            Some(conflict) if is_observer => return Err(decide(conflict)),
            Some(conflict) => tracing::error!("{conflict}"),
            None => {}
        }
        Ok(lock)
    }

    /// Takes the lock if it is free, or else returns an error message.
    pub(crate) fn conflict(&self) -> Option<String> {
        matches!(self.file.as_ref()?.try_lock(), Err(TryLockError::WouldBlock)).then(|| {
            format!(
                "the network key {} is in use by another node, and nodes that share a key lose their peers: give one of them a separate \
                 p2p.key_file (CAPSTAN__P2P__KEY_FILE); the file is created at startup",
                self.path.display()
            )
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn an_operator_takes_the_lock_over_when_the_other_node_has_gone() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let observer = KeyLock::take(file.path(), true).await.unwrap();
        let operator = KeyLock::take(file.path(), false).await.unwrap();
        assert!(observer.conflict().is_none() && operator.conflict().is_some());
        drop(observer);
        assert_eq!(operator.conflict(), None);
        assert!(KeyLock::take(file.path(), true).await.is_err());
    }
}
