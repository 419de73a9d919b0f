//! The sums by day, which outlive the epochs' files: a file for each day, with a line of JSON for its clusters and their blocks, and one
//! for their validators.
//!
//! A file names the epochs that are in it, and is replaced in one step. So whoever adds or reads an epoch can tell whether it is counted,
//! whatever crashed or was restored before.
//!
//! **Bound**: [`KEEP_DAYS`] files. Of those with validators [`VALIDATOR_BYTES`] are kept; older ones lose their second line.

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
use crate::file::{Cluster, MissedPayloads, Packed, Validators, line, pack, unpack};
use crate::sums::{Part, Parts, Sums, Tally};

/// The folder of the sums by day, in a data directory and in a backup.
pub const DAYS_FOLDER: &str = "rewards-by-day";
/// Holds the [`Times`], which otherwise only a beacon node tells.
pub(crate) const TIMES: &str = "chain.json";
/// Eleven years: ten after the end of the first.
const KEEP_DAYS: usize = 4_018;
/// Some two years of 3,000 validators.
pub(crate) const VALIDATOR_BYTES: u64 = 256 << 20;

/// The first line.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Head {
    pub epochs: BTreeSet<u64>,
    /// How many of them lost their own file before they were final.
    pub open: u64,
    pub clusters: Vec<Cluster>,
}

/// A validator's index; the known, unchecked and unknown epochs of the whole and of each part; and its amounts.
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

type Sheet = (Cluster, BTreeMap<u64, Sums>);

/// A day to which epochs are being added.
#[derive(Default)]
pub(crate) struct Draft {
    epochs: BTreeSet<u64>,
    open: u64,
    clusters: BTreeMap<(Address, Vec<u64>), Sheet>,
    lacks_validators: bool,
}

impl Draft {
    pub(crate) fn has(&self, epoch: u64) -> bool {
        self.epochs.contains(&epoch)
    }

    /// Adds epochs that it does not have.
    pub(crate) fn add(&mut self, head: Head, validators: Option<Validators>) {
        self.epochs.extend(head.epochs);
        self.open = self.open.saturating_add(head.open);
        self.lacks_validators |= validators.is_none();
        let mut validators = validators.into_iter().flatten();
        for more in head.clusters {
            let (cluster, rows) = self.clusters.entry((more.owner, more.operators.clone())).or_default();
            (cluster.owner, cluster.operators) = (more.owner, more.operators);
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

/// Whether a file is there and says something else than it should.
pub(crate) fn is_damage(error: &io::Error) -> bool {
    [ErrorKind::InvalidData, ErrorKind::UnexpectedEof].contains(&error.kind())
}

/// The names in a folder; none if there is no such folder. Blocks.
pub(crate) fn names(folder: &Path) -> io::Result<Vec<String>> {
    let entries = match fs::read_dir(folder) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
        entries => entries?,
    };
    entries.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned())).collect()
}

/// Writes a file in one step, and leaves no draft if that fails. Blocks.
pub(crate) fn replace(path: &Path, bytes: &[u8]) -> io::Result<()> {
    files::create_folder(&files::folder_of(path)).map_err(io::Error::other)?;
    files::replace(path, bytes).inspect_err(|_| drop(fs::remove_file(path.with_added_extension("new"))))
}

/// The folder. Every method blocks.
#[derive(Clone)]
pub(crate) struct Days(PathBuf);

impl Days {
    pub(crate) fn in_data_dir(data_dir: &Path) -> Self {
        Self(data_dir.join(DAYS_FOLDER))
    }

    pub(crate) fn path(&self, day: Day) -> PathBuf {
        self.0.join(day.to_string())
    }

    pub(crate) fn list(&self) -> io::Result<BTreeSet<Day>> {
        Ok(names(&self.0)?.iter().filter_map(|name| name.parse().ok()).collect())
    }

    pub(crate) fn times(&self) -> Option<Times> {
        line(&mut BufReader::new(File::open(self.0.join(TIMES)).ok()?)).ok()
    }

    pub(crate) fn note_times(&self, times: Times) -> io::Result<()> {
        if self.times() == Some(times) {
            return Ok(());
        }
        replace(&self.0.join(TIMES), &serde_json::to_vec(&times)?)
    }

    /// A day without a file has no epochs. Its validators are missing if they are not wanted, or no longer kept.
    pub(crate) fn read(&self, day: Day, with_validators: bool) -> io::Result<(Head, Option<Validators>)> {
        let mut file = match File::open(self.path(day)) {
            Err(error) if error.kind() == ErrorKind::NotFound => {
                return Ok((Head::default(), with_validators.then(Vec::new)));
            }
            file => BufReader::new(file?),
        };
        let head: Head = line(&mut file)?;
        if !with_validators || file.fill_buf()?.is_empty() {
            return Ok((head, None));
        }
        let rows: Vec<Vec<Row>> = line(&mut file)?;
        if rows.len() < head.clusters.len() {
            return Err(ErrorKind::UnexpectedEof.into());
        }
        Ok((head, Some(rows.into_iter().map(|rows| rows.into_iter().map(Row::sums).collect()).collect())))
    }

    pub(crate) fn draft(&self, day: Day) -> io::Result<Draft> {
        let ((head, validators), mut draft) = (self.read(day, true)?, Draft::default());
        draft.add(head, validators);
        Ok(draft)
    }

    /// Moves a damaged file out of the way, in place of an earlier one.
    pub(crate) fn set_aside(&self, day: Day) -> io::Result<()> {
        fs::rename(self.path(day), self.0.join("damaged"))
    }

    /// Keeps the folder within its bounds.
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

/// Brings the sums by day of an unpacked backup into a stopped node's data directory, on the same file system. Blocks.
///
/// Where both have a day, the backup's sums are joined with those here if they share no epoch. Otherwise those are kept that count more
/// epochs together with the epochs' own files, which the next start adds.
///
/// # Errors
/// A file cannot be read or written.
pub fn restore_days(backup: &Path, data_dir: &Path) -> io::Result<()> {
    let (saved, here) = (Days::in_data_dir(backup), Days::in_data_dir(data_dir));
    files::create_folder(&here.0).map_err(io::Error::other)?;
    if let Some(times) = saved.times().filter(|_| here.times().is_none()) {
        here.note_times(times)?;
    }
    let stored = Books::open(data_dir)?.stored()?;
    let only_in =
        |epochs: &BTreeSet<u64>| epochs.iter().filter(|it| !stored.contains_key(&Epoch(**it))).count();
    for day in saved.list()? {
        let (head, validators) = saved.read(day, true)?;
        let mut draft = match here.draft(day) {
            Err(error) if is_damage(&error) => Draft::default(),
            draft => draft?,
        };
        if !draft.epochs.is_disjoint(&head.epochs) {
            if only_in(&draft.epochs) >= only_in(&head.epochs) {
                continue;
            }
            draft = Draft::default();
        }
        draft.add(head, validators);
        replace(&here.path(day), &draft.encode()?)?;
    }
    Ok(())
}
