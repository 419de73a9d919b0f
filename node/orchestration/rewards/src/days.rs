//! Daily sums, which outlive the epoch files: one file per day, with a JSON line for its clusters and their
//! blocks, and one for their validators.
//!
//! A file lists the epochs it contains and is replaced atomically, so readers and writers can tell whether an
//! epoch is counted, even after a crash or a restore.
//!
//! **Bound**: [`KEEP_DAYS`] files. Beyond [`VALIDATOR_BYTES`], older files lose their line of validators.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, ErrorKind};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use common::files;
use journal::Wei;
use serde::{Deserialize, Serialize};
use types::{Address, Epoch};

use crate::books::Books;
use crate::calendar::{Day, Times};
use crate::file::{Cluster, MissedPayloads, Packed, Validators, pack, read_json_line, read_rows, unpack};
use crate::retired;
use crate::sums::{Part, Parts, Sums, Tally};

/// Directory of the daily sums, in a data directory or a backup.
pub const DAYS_FOLDER: &str = "rewards-by-day";
/// File that caches the [`Times`] learnt from a beacon node.
pub(crate) const TIMES: &str = "chain.json";
/// Eleven years: a year's sums, plus ten years.
const KEEP_DAYS: usize = 4_018;
/// Holds 2 years of 3,000 validators.
pub(crate) const VALIDATOR_BYTES: u64 = 256 << 20;

/// File's line 1.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Head {
    pub epochs: BTreeSet<u64>,
    /// Number of epochs whose file was pruned before finality.
    pub open: u64,
    pub clusters: Vec<Cluster>,
}

/// A validator's index; the known, unchecked and unknown epochs of the whole and of each part; and its
/// amounts.
#[derive(Serialize, Deserialize)]
struct Row(u64, [u64; 3], [[u64; 3]; 4], Option<Packed>, Option<Box<MissedPayloads>>, Option<Wei>);

impl Row {
    fn of(index: u64, sums: Sums) -> Self {
        let counts = |it: Tally| [it.known, it.unchecked, it.unknown];
        let (whole, parts) = (counts(sums.validators()), Part::ALL.map(|part| counts(sums.parts.get(part))));
        let (packed, missed) = pack(sums.gwei);
        Self(index, whole, parts, packed, missed, sums.received_wei)
    }

    fn sums(self) -> (u64, Sums) {
        let Self(index, whole, parts, packed, missed, received_wei) = self;
        let tally = |[known, unchecked, unknown]: [u64; 3]| Tally { known, unchecked, unknown };
        let parts = Parts::of(parts.map(tally));
        (index, Sums::of_tallies(tally(whole), parts, unpack(packed, missed), received_wei))
    }
}

type ClusterSums = (Cluster, BTreeMap<u64, Sums>);

/// A day to which epochs are being added.
#[derive(Default)]
pub(crate) struct DayBuilder {
    epochs: BTreeSet<u64>,
    open: u64,
    clusters: BTreeMap<(Address, Vec<u64>, bool), ClusterSums>,
    lacks_validators: bool,
}

impl DayBuilder {
    pub(crate) fn has(&self, epoch: u64) -> bool {
        self.epochs.contains(&epoch)
    }

    /// Adds epochs not yet in the draft.
    pub(crate) fn add(&mut self, head: Head, validators: Option<Validators>) {
        self.epochs.extend(head.epochs);
        self.open = self.open.saturating_add(head.open);
        self.lacks_validators |= validators.is_none();
        let mut validators = validators.into_iter().flatten();
        for more in head.clusters {
            let key = (more.owner, more.operators.clone(), more.retired_contract);
            let (cluster, rows) = self.clusters.entry(key.clone()).or_default();
            (cluster.owner, cluster.operators, cluster.retired_contract) = key;
            cluster.sums.add(&more.sums);
            cluster.blocks.extend(more.blocks);
            for (index, sums) in validators.next().unwrap_or_default() {
                rows.entry(index).or_default().add(&sums);
            }
        }
    }

    pub(crate) fn encode(self) -> io::Result<Vec<u8>> {
        let (clusters, validators): (Vec<_>, Vec<_>) = self.clusters.into_values().unzip();
        let mut bytes = serde_json::to_vec(&Head { epochs: self.epochs, open: self.open, clusters })?;
        if !self.lacks_validators {
            let rows =
                |of: BTreeMap<u64, Sums>| of.into_iter().map(|(index, sums)| Row::of(index, sums)).collect();
            bytes.push(b'\n');
            serde_json::to_writer(&mut bytes, &validators.into_iter().map(rows).collect::<Vec<Vec<_>>>())?;
        }
        Ok(bytes)
    }
}

/// Whether the error means that a file is corrupt or truncated.
pub(crate) fn is_corrupt(error: &io::Error) -> bool {
    [ErrorKind::InvalidData, ErrorKind::UnexpectedEof].contains(&error.kind())
}

/// Lists a directory's file names; empty if missing. Blocking.
pub(crate) fn file_names(dir: &Path) -> io::Result<Vec<String>> {
    let entries = match fs::read_dir(dir) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
        entries => entries?,
    };
    entries.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned())).collect()
}

/// Replaces a file atomically; cleans up on failure. Blocking.
pub(crate) fn replace(path: &Path, bytes: &[u8]) -> io::Result<()> {
    files::create_folder(&files::folder_of(path)).map_err(io::Error::other)?;
    files::replace(path, bytes).inspect_err(|_| drop(fs::remove_file(path.with_added_extension("new"))))
}

/// Daily files. All methods block.
#[derive(Clone)]
pub(crate) struct Days {
    dir: PathBuf,
    /// The last epoch under a [`retired`] contract.
    pub retired_until: Option<u64>,
}

impl Days {
    pub(crate) fn in_data_dir(data_dir: &Path) -> Self {
        Self { dir: data_dir.join(DAYS_FOLDER), retired_until: retired::read(data_dir) }
    }

    pub(crate) fn is_retired(&self, epoch: u64) -> bool {
        Some(epoch) <= self.retired_until
    }

    /// Flags the clusters of a file that ends with `last_epoch`, if that was under a retired contract.
    pub(crate) fn flag_retired(&self, last_epoch: u64, clusters: &mut [Cluster]) {
        if self.is_retired(last_epoch) {
            clusters.iter_mut().for_each(|cluster| cluster.retired_contract = true);
        }
    }

    pub(crate) fn path(&self, day: Day) -> PathBuf {
        self.dir.join(day.to_string())
    }

    pub(crate) fn list(&self) -> io::Result<BTreeSet<Day>> {
        Ok(file_names(&self.dir)?.iter().filter_map(|name| name.parse().ok()).collect())
    }

    pub(crate) fn times(&self) -> Option<Times> {
        read_json_line(&mut BufReader::new(File::open(self.dir.join(TIMES)).ok()?)).ok()
    }

    pub(crate) fn store_times(&self, times: Times) -> io::Result<()> {
        if self.times() == Some(times) {
            return Ok(());
        }
        replace(&self.dir.join(TIMES), &serde_json::to_vec(&times)?)
    }

    /// Reads a day; empty if it has no file. The validators are `None` if not requested or no longer kept.
    pub(crate) fn read(&self, day: Day, with_validators: bool) -> io::Result<(Head, Option<Validators>)> {
        self.read_some(day, with_validators, &[])
    }

    /// As [`Self::read`], but may leave out the validators that are not in `only`, unless that is empty.
    pub(crate) fn read_some(
        &self,
        day: Day,
        with_validators: bool,
        only: &[u64],
    ) -> io::Result<(Head, Option<Validators>)> {
        let mut file = match File::open(self.path(day)) {
            Err(error) if error.kind() == ErrorKind::NotFound => {
                return Ok((Head::default(), with_validators.then(Vec::new)));
            }
            file => BufReader::new(file?),
        };
        let mut head: Head = read_json_line(&mut file)?;
        if let Some(last) = head.epochs.last() {
            self.flag_retired(*last, &mut head.clusters);
        }
        if !with_validators || file.fill_buf()?.is_empty() {
            return Ok((head, None));
        }
        let rows: Vec<Vec<Row>> = read_rows(&mut file, only)?;
        if rows.len() < head.clusters.len() {
            return Err(ErrorKind::UnexpectedEof.into());
        }
        Ok((head, Some(rows.into_iter().map(|rows| rows.into_iter().map(Row::sums).collect()).collect())))
    }

    pub(crate) fn draft(&self, day: Day) -> io::Result<DayBuilder> {
        let ((head, validators), mut draft) = (self.read(day, true)?, DayBuilder::default());
        draft.add(head, validators);
        Ok(draft)
    }

    /// Renames a damaged file, replacing any earlier such file.
    pub(crate) fn set_aside(&self, day: Day) -> io::Result<()> {
        fs::rename(self.path(day), self.dir.join("damaged"))
    }

    /// Enforces the count and size limits.
    pub(crate) fn prune(&self, mut validator_bytes: u64) -> io::Result<()> {
        for (newer, day) in self.list()?.into_iter().rev().enumerate() {
            let path = self.path(day);
            if newer >= KEEP_DAYS {
                fs::remove_file(path)?;
                continue;
            }
            let (file, mut last) = (File::open(&path)?, [0]);
            let length = file.metadata()?.len();
            // The first line is an object and the second a list.
            if file.read_exact_at(&mut last, length.saturating_sub(1)).is_err() || last != *b"]" {
                continue;
            }
            if length > validator_bytes
                && let Ok((head, _)) = self.read(day, false)
            {
                replace(&path, &serde_json::to_vec(&head)?)?;
            }
            validator_bytes = validator_bytes.saturating_sub(length);
        }
        Ok(())
    }
}

/// Restores an unpacked backup's daily sums into a stopped node's data directory, on the same file system.
/// Blocking.
///
/// If both have a day, the sums are merged if they share no epoch. Otherwise the version that covers more
/// epochs is kept, counting the epoch files that the next startup adds.
///
/// # Errors
/// A file cannot be read or written.
pub fn restore_days(backup: &Path, data_dir: &Path) -> io::Result<()> {
    let retired_until = retired::read(data_dir).max(retired::read(backup));
    retired_until.map_or(Ok(()), |last| retired::write(data_dir, last))?;
    let saved = Days { retired_until, ..Days::in_data_dir(backup) };
    let here = Days::in_data_dir(data_dir);
    files::create_folder(&here.dir).map_err(io::Error::other)?;
    if let Some(times) = saved.times().filter(|_| here.times().is_none()) {
        here.store_times(times)?;
    }
    let stored = Books::open(data_dir)?.stored()?;
    let only_in =
        |epochs: &BTreeSet<u64>| epochs.iter().filter(|it| !stored.contains_key(&Epoch(**it))).count();
    for day in saved.list()? {
        let (head, validators) = saved.read(day, true)?;
        let mut draft = match here.draft(day) {
            Err(error) if is_corrupt(&error) => DayBuilder::default(),
            draft => draft?,
        };
        if !draft.epochs.is_disjoint(&head.epochs) {
            if only_in(&draft.epochs) >= only_in(&head.epochs) {
                continue;
            }
            draft = DayBuilder::default();
        }
        if draft.epochs.is_empty() {
            replace(&here.path(day), &fs::read(saved.path(day))?)?;
            continue;
        }
        draft.add(head, validators);
        replace(&here.path(day), &draft.encode()?)?;
    }
    Ok(())
}
