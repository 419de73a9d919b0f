//! Tracks configured files that are read only at startup, so that a reload can tell which have changed.

use std::path::{Path, PathBuf};
use std::{fs, io};

use common::text::{MAX_PEM, NotText};
use common::tls;
use sha2::{Digest, Sha256};
use zeroize::Zeroizing;

use crate::config::{Key, Kind, NodeConfig, Row};

/// Files that the node reloads by itself.
const AUTO_RELOADED: [&str; 4] =
    ["api.tls_cert_file", "api.tls_key_file", "dkg.tls_cert_file", "dkg.tls_key_file"];

/// Each file's setting, path, and digest at startup.
#[derive(Debug, Clone)]
pub(super) struct NamedFiles(Vec<(&'static str, PathBuf, [u8; 32])>);

/// File changes since startup.
#[derive(Debug, Default)]
pub(super) struct Changes {
    /// The settings whose files differ.
    pub changed: Vec<&'static str>,
    /// Why files cannot be used any more.
    pub problems: Vec<String>,
}

impl NamedFiles {
    /// Hashes the files of all but the `reloadable` settings. Blocks.
    pub(super) fn read(rows: &[Row], reloadable: &[&str]) -> Self {
        let is_meant = |row: &&Row| {
            Key::find(row.key).is_some_and(|key| key.kind == Kind::Path)
                && !reloadable.contains(&row.key)
                && !AUTO_RELOADED.contains(&row.key)
        };
        let read =
            |row: &Row| Some((row.key, PathBuf::from(&row.value), digest(Path::new(&row.value)).ok()?));
        Self(rows.iter().filter(is_meant).filter_map(read).collect())
    }

    /// Compares the files with their state at startup. Blocks.
    pub(super) fn changes(&self, NodeConfig { api, dkg, .. }: &NodeConfig) -> Changes {
        let mut changes = Changes::default();
        for (key, path, at_start) in &self.0 {
            match digest(path) {
                Ok(now) => changes.changed.extend((now != *at_start).then_some(key)),
                Err(error) => {
                    changes
                        .problems
                        .push(format!("{key} {}: {error}; the next start needs it", path.display()));
                }
            }
        }
        let served = [
            api.tls_cert_file.as_ref().zip(api.tls_key_file.as_ref()),
            dkg.tls_cert_file.as_ref().zip(dkg.tls_key_file.as_ref()).filter(|_| dkg.enabled),
        ];
        let unusable =
            served.into_iter().flatten().filter_map(|(chain, key)| tls::server::check(chain, key).err());
        changes
            .problems
            .extend(unusable.map(|error| format!("{error}; still serving the previous certificate")));
        changes
    }
}

/// Fails for a directory, a socket, a pipe, which can be read only once, and a file that is too large.
fn digest(path: &Path) -> io::Result<[u8; 32]> {
    let metadata = path.metadata()?;
    if !metadata.is_file() {
        return Err(io::Error::other("not a regular file"));
    }
    if metadata.len() > MAX_PEM {
        return Err(io::Error::other(NotText::Long(MAX_PEM)));
    }
    Ok(Sha256::digest(&*Zeroizing::new(fs::read(path)?)).into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_that_is_too_large_for_any_setting_is_not_read() {
        let file = tempfile::NamedTempFile::new().unwrap();
        assert!(digest(file.path()).is_ok());
        file.as_file().set_len(MAX_PEM + 1).unwrap();
        assert!(digest(file.path()).unwrap_err().to_string().contains("too large"));
    }
}
