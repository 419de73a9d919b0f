//! The rewards store: a file per epoch in the directory `rewards`, and daily sums, to which an epoch is added
//! once it is settled.
//!
//! A file is named by its epoch, with `.open` until final. It is written whole and renamed, so readers need
//! no lock.
//!
//! **Bound**: [`KEEP_BYTES`]; the oldest files are deleted. Why a file is missing is kept for
//! [`KEEP_REASONS`] epochs.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context, ensure};
use parking_lot::Mutex;
use types::{Epoch, Root};

use crate::calendar::{Day, Times};
use crate::days::{self, DayBuilder, Days, Head, VALIDATOR_BYTES, is_corrupt};
use crate::entry::EpochRecord;
use crate::file::{self, Summary, Validators};
use crate::payments::Claim;
use crate::retired::RETIRED_UNTIL;
use crate::sums::{Part, Sums};

const DIRECTORY: &str = "rewards";
const OPEN: &str = "open";
/// Holds 35 days of 3,000 validators, or most of a day of 130,000.
const KEEP_BYTES: u64 = 1 << 30;
/// Minimum disk space used by a file.
const BLOCK_BYTES: u64 = 4_096;
const KEEP_REASONS: usize = 256;

/// The rewards store. Shared between clones.
#[derive(Clone)]
pub struct Books {
    dir: PathBuf,
    pub(crate) days: Days,
    /// `None` only for a stopped node whose last version did not store the chain's timing.
    pub(crate) times: Option<Times>,
    keep_bytes: u64,
    is_kept: bool,
    index: Arc<Mutex<Index>>,
    /// Held while files change.
    writing: Arc<Mutex<()>>,
}

#[derive(Default)]
struct Index {
    /// Each file's size in bytes, and whether final.
    files: BTreeMap<Epoch, (u64, bool)>,
    /// Epochs with a block payment still to be looked up.
    claimed: BTreeSet<Epoch>,
    reasons: BTreeMap<Epoch, String>,
    newest: Option<(Epoch, Sums)>,
}

impl Books {
    /// Creates the store without reading any epoch or day. New epochs are added if `is_kept`.
    #[must_use]
    pub fn new(data_dir: &Path, is_kept: bool, times: Times) -> Self {
        Self::at(data_dir, is_kept, Some(times))
    }

    /// Opens the store for reading without the node. Changes and locks nothing. Blocking.
    ///
    /// # Errors
    /// The directory cannot be read.
    pub fn open(data_dir: &Path) -> io::Result<Self> {
        let books = Self::at(data_dir, true, Days::in_data_dir(data_dir).times());
        books.index.lock().files =
            books.stored()?.into_iter().map(|(epoch, is_final)| (epoch, (0, is_final))).collect();
        Ok(books)
    }

    fn at(data_dir: &Path, is_kept: bool, times: Option<Times>) -> Self {
        Self {
            dir: data_dir.join(DIRECTORY),
            days: Days::in_data_dir(data_dir),
            times,
            keep_bytes: KEEP_BYTES,
            is_kept,
            index: Arc::default(),
            writing: Arc::default(),
        }
    }

    #[cfg(test)]
    pub(crate) fn keeping(self, keep_bytes: u64) -> Self {
        Self { keep_bytes, ..self }
    }

    pub(crate) const fn is_kept(&self) -> bool {
        self.is_kept
    }

    /// Whether epoch start times are known.
    #[must_use]
    pub const fn has_times(&self) -> bool {
        self.times.is_some()
    }

    /// Lists the stored epochs, and whether each is final. Blocking.
    pub(crate) fn stored(&self) -> io::Result<BTreeMap<Epoch, bool>> {
        let parse = |name: &String| {
            let (number, is_final) =
                name.strip_suffix(".open").map_or((name.as_str(), true), |it| (it, false));
            let epoch = Epoch(number.parse().ok()?);
            self.path(epoch, is_final).ends_with(name).then_some((epoch, is_final))
        };
        Ok(days::file_names(&self.dir)?.iter().filter_map(parse).collect())
    }

    /// Indexes existing files, and adds uncounted epochs to the daily sums. Blocking.
    pub(crate) fn list(&self) -> io::Result<()> {
        let _writing = self.writing.lock();
        for draft in days::file_names(&self.dir)?.iter().filter(|name| name.ends_with(".new")) {
            fs::remove_file(self.dir.join(draft))?;
        }
        let stored = self.stored()?;
        for (epoch, is_final) in &stored {
            let length = fs::metadata(self.path(*epoch, *is_final))?.len();
            self.index.lock().files.insert(*epoch, (length, *is_final));
        }
        let Some(times) = self.times else { return Ok(()) };
        // Open epochs and those with claims are not in daily sums yet.
        let mut counted = (None, BTreeSet::new());
        let mut behind = BTreeMap::new();
        for epoch in stored.into_keys() {
            let day = times.day_of(epoch.get());
            if counted.0 != Some(day) {
                counted =
                    (Some(day), self.days.read(day, false).map(|(head, _)| head.epochs).unwrap_or_default());
            }
            if !counted.1.contains(&epoch.get()) {
                behind.insert(day, epoch);
                if self.claims(epoch).is_ok_and(|claims| !claims.is_empty()) {
                    self.index.lock().claimed.insert(epoch);
                }
            }
        }
        self.days.store_times(times)?;
        behind.into_values().try_for_each(|epoch| self.add_to_day(epoch, false))
    }

    pub(crate) fn has(&self, epoch: Epoch) -> bool {
        self.index.lock().files.contains_key(&epoch)
    }

    pub(crate) fn first(&self) -> Option<Epoch> {
        self.index.lock().files.keys().next().copied()
    }

    /// The epochs that are not final, oldest first.
    pub(crate) fn open_epochs(&self) -> Vec<Epoch> {
        self.index
            .lock()
            .files
            .iter()
            .filter(|(_, (_, is_final))| !is_final)
            .map(|(epoch, _)| *epoch)
            .collect()
    }

    /// Epochs with claims, oldest first.
    pub(crate) fn claimed_epochs(&self) -> Vec<Epoch> {
        self.index.lock().claimed.iter().copied().collect()
    }

    /// Root of the last block an epoch depends on; `None` if its file is lost. Blocking.
    pub(crate) fn closing(&self, epoch: Epoch) -> io::Result<Option<Root>> {
        match self.load(epoch, false) {
            Err(error) if is_lost(&error) => Ok(None),
            loaded => Ok(Some(loaded?.0.closing)),
        }
    }

    /// Returns an epoch's block payments still to look up. Blocking.
    pub(crate) fn claims(&self, epoch: Epoch) -> io::Result<Vec<Claim>> {
        Ok(self.load(epoch, false)?.0.claims)
    }

    /// Reads an epoch's file and finality. Blocking.
    pub(crate) fn load(
        &self,
        epoch: Epoch,
        with_validators: bool,
    ) -> io::Result<(Summary, Option<Validators>, bool)> {
        self.load_some(epoch, with_validators, &[])
    }

    /// As [`Self::load`], but may leave out the validators that are not in `only`, unless that is empty.
    pub(crate) fn load_some(
        &self,
        epoch: Epoch,
        with_validators: bool,
        only: &[u64],
    ) -> io::Result<(Summary, Option<Validators>, bool)> {
        // Try the old name first.
        let open = |is_final| File::open(self.path(epoch, is_final)).map(|file| (file, is_final));
        let (opened, is_final) = match open(false) {
            Err(error) if error.kind() == ErrorKind::NotFound => open(true)?,
            opened => opened?,
        };
        let (mut summary, validators) = file::decode(opened, with_validators, only)?;
        self.days.flag_retired(epoch.get(), &mut summary.clusters);
        Ok((summary, validators, is_final))
    }

    /// Writes or replaces the file of a non-final epoch. Blocking.
    pub(crate) fn write(&self, epoch: Epoch, account: &EpochRecord) -> anyhow::Result<()> {
        let _writing = self.writing.lock();
        ensure!(
            !self.index.lock().files.get(&epoch).is_some_and(|(_, is_final)| *is_final),
            "the epoch is final"
        );
        let (summary, bytes) = file::encode(account, Vec::new())?;
        // Prune first: it may free the space for the write.
        self.prune(u64::try_from(bytes.len())?)?;
        self.store(epoch, false, &summary, &bytes)
    }

    /// Edits an epoch's record. Once the epoch is final, only payments and claims may change. Blocking.
    pub(crate) fn amend(&self, epoch: Epoch, change: impl FnOnce(&mut EpochRecord)) -> anyhow::Result<()> {
        let _writing = self.writing.lock();
        let (summary, validators, is_final) = self.load(epoch, true).inspect_err(|error| {
            if is_lost(error) {
                self.index.lock().claimed.remove(&epoch);
            }
        })?;
        let mut account = file::account(&summary, validators.unwrap_or_default());
        change(&mut account);
        let reasons = summary.reasons.into_iter().filter(|one| one.part != Part::Payments).collect();
        let (summary, bytes) = file::encode(&account, reasons)?;
        self.store(epoch, is_final, &summary, &bytes)?;
        self.add_to_day(epoch, false).context("cannot write the day's rewards file")
    }

    fn store(&self, epoch: Epoch, is_final: bool, summary: &Summary, bytes: &[u8]) -> anyhow::Result<()> {
        days::replace(&self.path(epoch, is_final), bytes)?;
        let mut sums = Sums::default();
        summary.clusters.iter().for_each(|cluster| sums.add(&cluster.sums));
        let mut index = self.index.lock();
        index.files.insert(epoch, (u64::try_from(bytes.len())?, is_final));
        index.reasons.remove(&epoch);
        index.claimed.remove(&epoch);
        index.claimed.extend((!summary.claims.is_empty()).then_some(epoch));
        index.update_newest(epoch, sums);
        Ok(())
    }

    fn prune(&self, coming: u64) -> io::Result<()> {
        let sizes: Vec<_> =
            self.index.lock().files.iter().map(|(epoch, (bytes, _))| (*epoch, *bytes)).collect();
        let on_disk = |bytes: u64| bytes.next_multiple_of(BLOCK_BYTES);
        let mut total = sizes.iter().map(|(_, bytes)| on_disk(*bytes)).sum::<u64>() + on_disk(coming);
        for (epoch, bytes) in sizes {
            if total <= self.keep_bytes {
                break;
            }
            // The file is deleted anyway; its day then reports an unknown epoch.
            if let Err(error) = self.add_to_day(epoch, true) {
                tracing::warn!(%epoch, %error, "cannot write the day's rewards file: check the data directory's disk");
            }
            self.delete(epoch)?;
            total -= on_disk(bytes);
        }
        Ok(())
    }

    /// Deletes a non-final epoch. Blocking.
    pub(crate) fn remove(&self, epoch: Epoch) -> io::Result<()> {
        let _writing = self.writing.lock();
        self.delete(epoch)
    }

    fn delete(&self, epoch: Epoch) -> io::Result<()> {
        for is_final in [false, true] {
            match fs::remove_file(self.path(epoch, is_final)) {
                Err(error) if error.kind() != ErrorKind::NotFound => return Err(error),
                Ok(()) | Err(_) => {}
            }
        }
        let mut index = self.index.lock();
        index.files.remove(&epoch);
        index.claimed.remove(&epoch);
        Ok(())
    }

    /// Blocking. A rename lost in a crash is repeated later.
    pub(crate) fn make_final(&self, epoch: Epoch) -> io::Result<()> {
        let _writing = self.writing.lock();
        fs::rename(self.path(epoch, false), self.path(epoch, true))?;
        self.index.lock().files.entry(epoch).and_modify(|(_, is_final)| *is_final = true);
        self.add_to_day(epoch, false)
    }

    /// Adds the final, claim-free epochs of `epoch`'s day to the daily sums, and `epoch` itself if its file
    /// is being deleted.
    fn add_to_day(&self, epoch: Epoch, is_deleted: bool) -> io::Result<()> {
        let Some(times) = self.times else { return Ok(()) };
        let (day, claimed) = (times.day_of(epoch.get()), self.index.lock().claimed.clone());
        let mut due = self.final_epochs(times, day);
        due.retain(|one| !claimed.contains(one));
        due.extend(is_deleted.then_some(epoch));
        let counted = self.days.read(day, false).map(|(head, _)| head.epochs).unwrap_or_default();
        if due.iter().all(|one| counted.contains(&one.get())) {
            return Ok(());
        }
        let mut draft = match self.days.draft(day) {
            Err(error) if is_corrupt(&error) => {
                tracing::warn!(%day, %error, "a day's rewards file is damaged: it is made again from the epochs that are left; a backup has the others");
                self.days.set_aside(day)?;
                DayBuilder::default()
            }
            draft => draft?,
        };
        if self.add_epochs(&mut draft, due)? {
            days::replace(&self.days.path(day), &draft.encode()?)?;
        }
        if counted.is_empty() { self.days.prune(VALIDATOR_BYTES) } else { Ok(()) }
    }

    fn final_epochs(&self, times: Times, day: Day) -> Vec<Epoch> {
        let index = self.index.lock();
        let of_day = index.files.range(Epoch(times.first_of(day))..);
        let of_day = of_day.take_while(|(epoch, _)| times.day_of(epoch.get()) == day);
        of_day.filter(|(_, (_, is_final))| *is_final).map(|(epoch, _)| *epoch).collect()
    }

    /// Returns whether any epoch was new. Damaged or missing files are skipped.
    fn add_epochs(&self, draft: &mut DayBuilder, epochs: Vec<Epoch>) -> io::Result<bool> {
        let mut has_grown = false;
        for epoch in epochs {
            if draft.has(epoch.get()) {
                continue;
            }
            let (summary, validators, is_final) = match self.load(epoch, true) {
                Err(error) if is_lost(&error) => continue,
                loaded => loaded?,
            };
            let head =
                Head { epochs: [epoch.get()].into(), open: (!is_final).into(), clusters: summary.clusters };
            draft.add(head, validators);
            has_grown = true;
        }
        Ok(has_grown)
    }

    /// Yields each file of [`crate::DAYS_FOLDER`] for a backup, with all final epochs added. Blocking.
    ///
    /// # Errors
    /// The directory cannot be read.
    pub fn backup(&self) -> io::Result<impl Iterator<Item = (String, io::Result<Vec<u8>>)>> {
        let mut all = self.days.list()?;
        let mut chain = None;
        if let Some(times) = self.times {
            let index = self.index.lock();
            let settled = index.files.iter().filter(|(_, (_, is_final))| *is_final);
            all.extend(settled.map(|(epoch, _)| times.day_of(epoch.get())));
            chain = Some((days::TIMES.to_owned(), Ok(serde_json::to_vec(&times)?)));
        }
        let retired =
            self.days.retired_until.map(|last| (RETIRED_UNTIL.to_owned(), Ok(last.to_string().into())));
        let days = all.into_iter().map(move |day| (day.to_string(), self.whole_day(day)));
        Ok(chain.into_iter().chain(retired).chain(days))
    }

    /// A day's file, checked and with all its final epochs.
    fn whole_day(&self, day: Day) -> io::Result<Vec<u8>> {
        let due = self.times.map(|times| self.final_epochs(times, day)).unwrap_or_default();
        let (head, validators) = self.days.read(day, true)?;
        if !head.epochs.is_empty() && due.iter().all(|epoch| head.epochs.contains(&epoch.get())) {
            return fs::read(self.days.path(day));
        }
        let mut draft = DayBuilder::default();
        draft.add(head, validators);
        self.add_epochs(&mut draft, due)?;
        draft.encode()
    }

    /// Records why an epoch is missing.
    pub(crate) fn note_missing(&self, epoch: Epoch, why: String) {
        let mut index = self.index.lock();
        index.reasons.insert(epoch, why);
        if index.reasons.len() > KEEP_REASONS {
            index.reasons.pop_first();
        }
        index.update_newest(epoch, Sums::of_one(None));
    }

    /// The newest epoch requested since startup, with sums.
    #[must_use]
    pub fn newest(&self) -> Option<(Epoch, Sums)> {
        self.index.lock().newest.clone()
    }

    /// Why an epoch has no file, and whether it is yet to be requested.
    pub(crate) fn why_missing(&self, epoch: Epoch) -> (String, bool) {
        if !self.is_kept {
            return ("not requested: beacon.read_rewards is off".to_owned(), false);
        }
        let index = self.index.lock();
        let is_pending = index.reasons.range(epoch..).next().is_none()
            && index.files.range(epoch.saturating_add(1)..).next().is_none();
        let reason = index.reasons.get(&epoch).cloned();
        (reason.unwrap_or_else(|| "this node has no rewards record for the epoch".to_owned()), is_pending)
    }

    /// The last epoch up to `until` with a reason for having no file.
    pub(crate) fn last_reason(&self, until: Epoch) -> Option<Epoch> {
        self.index.lock().reasons.range(..=until).next_back().map(|(epoch, _)| *epoch)
    }

    pub(crate) fn path(&self, epoch: Epoch, is_final: bool) -> PathBuf {
        self.dir.join(format!("{:010}", epoch.get())).with_extension(if is_final { "" } else { OPEN })
    }
}

/// Whether a file is damaged or gone, so that reading it again will not help.
fn is_lost(error: &io::Error) -> bool {
    is_corrupt(error) || error.kind() == ErrorKind::NotFound
}

impl Index {
    fn update_newest(&mut self, epoch: Epoch, sums: Sums) {
        if self.newest.as_ref().is_none_or(|(newest, _)| *newest <= epoch) {
            self.newest = Some((epoch, sums));
        }
    }
}
