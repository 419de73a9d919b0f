//! The journal's older duty records, in files of [`Archive::SLOTS`] slots, not read at startup (layout:
//! `migrations/journal`).
//!
//! A file is written whole under another name and then renamed, so readers and copies need no lock. Damage
//! loses only the affected slots.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use migrations::{DatabaseFile, Row};

use crate::lock::sync_dir;
use crate::sled_file::compaction::DRAFT;
use crate::{StoreError, frame, room};

/// Subdirectory of the journal.
pub(crate) const DIRECTORY: &str = "duties";
pub(crate) const FILE: DatabaseFile = DatabaseFile::Journal;
const INDEX_LEN: u64 = 4 + 4 * Archive::SLOTS;

/// Files of older duty records. Row keys begin with the slot, big-endian. One writer at a time.
#[derive(Debug, Clone)]
pub struct Archive {
    dir: PathBuf,
}

impl Archive {
    /// Slots per file. A file is named by its first slot, a multiple of this.
    pub const SLOTS: u64 = 32;

    pub(crate) fn inside(journal: &Path) -> Self {
        Self { dir: journal.join(DIRECTORY) }
    }

    /// The first slot of the file that covers `slot`.
    #[must_use]
    pub const fn first_of(slot: u64) -> u64 {
        slot.saturating_sub(slot % Self::SLOTS)
    }

    /// The rows of one slot, in key order.
    ///
    /// # Errors
    /// The file is unreadable, or the slot damaged.
    pub fn rows(&self, slot: u64) -> Result<Vec<Row>, StoreError> {
        self.rows_where(slot, |_, _| true)
    }

    /// The rows of one slot whose key and value `is_wanted` accepts. The others are not copied.
    ///
    /// # Errors
    /// As [`Archive::rows`].
    pub fn rows_where(
        &self,
        slot: u64,
        is_wanted: impl Fn(&[u8], &[u8]) -> bool,
    ) -> Result<Vec<Row>, StoreError> {
        let path = self.path(slot);
        match File::open(&path).and_then(|file| read(&file, slot, is_wanted)) {
            Ok(Some(rows)) => Ok(rows),
            Ok(None) => Err(StoreError::DamagedSlot { slot, path }),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(Vec::new()),
            Err(error) => Err(io_error("reading", &path)(error)),
        }
    }

    /// Durably adds to the file that begins at slot `first` those `rows` that belong in it, replacing older
    /// rows with the same keys.
    ///
    /// # Errors
    /// A disk operation fails, or the disk is nearly full.
    pub fn add(&self, first: u64, rows: &[Row]) -> Result<(), StoreError> {
        let (mut index, mut blocks) = (Vec::new(), Vec::new());
        for slot in (0..Self::SLOTS).map(|place| first.saturating_add(place)) {
            let before = match self.rows(slot) {
                Err(error @ StoreError::DamagedSlot { .. }) => {
                    tracing::warn!(%error, "dropping damaged duty records");
                    Vec::new()
                }
                before => before?,
            };
            let new = rows.iter().filter(|(key, _)| key.starts_with(&slot.to_be_bytes()));
            let merged: BTreeMap<_, _> = before.iter().chain(new).map(|(key, value)| (key, value)).collect();
            let mut block = Vec::new();
            for (key, value) in merged {
                block.extend([length(key), length(value)].as_flattened());
                block.extend_from_slice(key);
                block.extend_from_slice(value);
            }
            let (block, _) = frame::seal("block", &slot.to_be_bytes(), &block);
            index.extend(length(&block));
            blocks.push(block);
        }
        blocks.insert(0, frame::seal("index", &first.to_be_bytes(), &index).0);
        self.write(first, &blocks)
    }

    fn write(&self, first: u64, parts: &[Vec<u8>]) -> Result<(), StoreError> {
        let (draft, path) = (self.dir.join(DRAFT), self.path(first));
        let write = || {
            // Not recursively: a journal that was moved away must not be recreated.
            if !self.dir.try_exists()? {
                fs::create_dir(&self.dir)?;
                File::open(self.dir.join(".."))?.sync_all()?;
            }
            let mut file = File::create(&draft)?;
            let bytes = parts.iter().map(Vec::len).sum::<usize>();
            room::require_spare(&file, u64::try_from(bytes).unwrap_or(u64::MAX))?;
            parts.iter().try_for_each(|part| file.write_all(part))?;
            file.sync_data()?;
            fs::rename(&draft, &path)
        };
        // The next write overwrites a leftover draft.
        write().inspect_err(|_| drop(fs::remove_file(&draft))).map_err(io_error("writing", &path))?;
        sync_dir(&self.dir, FILE)
    }

    /// File sizes in bytes, by first slot.
    ///
    /// # Errors
    /// The directory is unreadable.
    pub fn files(&self) -> Result<BTreeMap<u64, u64>, StoreError> {
        let list = || {
            let mut files = BTreeMap::new();
            for entry in fs::read_dir(&self.dir)? {
                let entry = entry?;
                let first = entry.file_name().to_str().and_then(|name| name.parse().ok());
                if let Some(first) = first.filter(|first| self.path(*first) == entry.path()) {
                    match entry.metadata() {
                        // The node prunes while a command lists.
                        Err(error) if error.kind() == ErrorKind::NotFound => {}
                        found => drop(files.insert(first, found?.len())),
                    }
                }
            }
            Ok(files)
        };
        let is_there = self.dir.try_exists();
        is_there
            .and_then(|is_there| if is_there { list() } else { Ok(BTreeMap::new()) })
            .map_err(io_error("reading", &self.dir))
    }

    /// Removes the file that begins with slot `first`.
    ///
    /// # Errors
    /// The unlink fails.
    pub fn remove(&self, first: u64) -> Result<(), StoreError> {
        let path = self.path(first);
        fs::remove_file(&path).map_err(io_error("pruning", &path))
    }

    /// Opens the file that begins with slot `first`, and gives its path below a data directory. `None` if it
    /// was pruned. What is open never changes.
    ///
    /// # Errors
    /// The file cannot be opened.
    pub fn open_file(&self, first: u64) -> Result<Option<(PathBuf, File)>, StoreError> {
        let path = self.path(first);
        match File::open(&path) {
            Ok(file) => Ok(Some((Self::inside(Path::new(FILE.name())).path(first), file))),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            Err(error) => Err(io_error("reading", &path)(error)),
        }
    }

    fn path(&self, slot: u64) -> PathBuf {
        self.dir.join(format!("{:020}", Self::first_of(slot)))
    }
}

pub(crate) fn io_error(action: &'static str, path: &Path) -> impl FnOnce(io::Error) -> StoreError {
    move |source| StoreError::Io { file: FILE, action, path: path.to_owned(), source }
}

/// A length of 4 GiB, which never occurs, reads as damage.
fn length(bytes: &[u8]) -> [u8; 4] {
    u32::try_from(bytes.len()).unwrap_or(u32::MAX).to_le_bytes()
}

/// `None` if the file is damaged.
fn read(file: &File, slot: u64, is_wanted: impl Fn(&[u8], &[u8]) -> bool) -> io::Result<Option<Vec<Row>>> {
    let first = Archive::first_of(slot);
    let index = read_part(file, 0, INDEX_LEN)?;
    let Some((index, _)) = frame::unseal("index", &first.to_be_bytes(), &index) else { return Ok(None) };
    let (mut offset, mut length) = (INDEX_LEN, 0);
    for (stated, _) in index.as_chunks().0.iter().zip(first..=slot) {
        (offset, length) = (offset.saturating_add(length), u32::from_le_bytes(*stated).into());
    }
    let block = read_part(file, offset, length)?;
    Ok(frame::unseal("block", &slot.to_be_bytes(), &block).and_then(|(block, _)| parse(block, is_wanted)))
}

/// Empty, and so without a valid checksum, if the file is too short.
fn read_part(file: &File, offset: u64, length: u64) -> io::Result<Vec<u8>> {
    if offset.saturating_add(length) > file.metadata()?.len() {
        return Ok(Vec::new());
    }
    let mut bytes = vec![0; usize::try_from(length).map_err(io::Error::other)?];
    file.read_exact_at(&mut bytes, offset)?;
    Ok(bytes)
}

fn parse(mut block: &[u8], is_wanted: impl Fn(&[u8], &[u8]) -> bool) -> Option<Vec<Row>> {
    let mut rows = Vec::new();
    while !block.is_empty() {
        let mut length = || {
            let stated = block.split_off(..4)?.try_into().ok()?;
            usize::try_from(u32::from_le_bytes(stated)).ok()
        };
        let (key, value) = (length()?, length()?);
        let key = block.split_off(..key)?;
        let value = block.split_off(..value)?;
        if is_wanted(key, value) {
            rows.push((key.to_vec(), value.to_vec()));
        }
    }
    Some(rows)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn row(slot: u64, number: u8, value: &str) -> Row {
        ([&slot.to_be_bytes()[..], &[number]].concat(), value.into())
    }

    #[test]
    fn later_rows_join_those_of_a_file_and_replace_their_like() {
        let dir = tempfile::tempdir().unwrap();
        let archive = Archive::inside(dir.path());
        assert!(archive.files().unwrap().is_empty() && archive.rows(64).unwrap().is_empty());
        archive.add(64, &[row(64, 2, "a"), row(64, 3, "b"), row(95, 1, "c")]).unwrap();
        archive.add(64, &[row(64, 1, "d"), row(64, 3, "e")]).unwrap();
        assert_eq!(archive.rows(64).unwrap(), [row(64, 1, "d"), row(64, 2, "a"), row(64, 3, "e")]);
        assert_eq!(archive.rows(95).unwrap(), [row(95, 1, "c")]);
        assert_eq!(archive.rows(65).unwrap(), []);
        assert_eq!(archive.files().unwrap().into_keys().collect::<Vec<_>>(), [64]);
    }

    #[test]
    fn a_changed_or_missing_byte_is_an_error_and_never_another_answer() {
        let dir = tempfile::tempdir().unwrap();
        let archive = Archive::inside(dir.path());
        archive.add(0, &[row(0, 1, "first"), row(31, 1, "last")]).unwrap();
        let all = || (0..32).map(|slot| archive.rows(slot).ok()).collect::<Vec<_>>();
        let (whole, bytes) = (all(), fs::read(archive.path(0)).unwrap());
        for at in 0..bytes.len() {
            let mut changed = bytes.clone();
            changed[at] ^= 0x80;
            for damaged in [&changed[..], &bytes[..at]] {
                fs::write(archive.path(0), damaged).unwrap();
                let found = all();
                assert!(found.contains(&None), "byte {at}");
                assert!(found.iter().zip(&whole).all(|(found, whole)| found.is_none() || found == whole));
            }
        }
        archive.add(0, &[row(5, 1, "later")]).unwrap();
        assert_eq!(archive.rows(0).unwrap(), [row(0, 1, "first")], "what is sound stays");
    }
}
