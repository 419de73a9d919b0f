//! The accounts on disk: a file for each epoch in the folder `rewards`, with a line of JSON for its clusters and one for their validators.
//!
//! The name is the epoch, with `.open` until it is final. A file is written whole and renamed, so readers need no lock; a start reads only names.
//!
//! **Bound**: [`KEEP_BYTES`]; the oldest files go. Of [`KEEP_REASONS`] epochs it is remembered why they have none.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, ErrorKind, Read};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use api::{ClusterRewards, EpochRewards, Rewards, RewardsQuery, Sums, ValidatorRewards};
use common::files;
use serde::de::DeserializeOwned;
use types::{Epoch, Root};

use crate::rewards::account::{Account, Row, Summary};

const FOLDER: &str = "rewards";
const OPEN: &str = "open";
/// Some 40 days of 3,000 validators, and a day of 130,000.
const KEEP_BYTES: u64 = 1 << 30;
/// What a file takes on a disk at least.
const BLOCK_BYTES: u64 = 4_096;
/// Ten times a line of 130,000 validators that all lost something.
const MAX_LINE: u64 = 128 << 20;
const KEEP_REASONS: usize = 256;

/// The accounts of a node. Clones share them; one task writes.
#[derive(Clone)]
pub struct Books {
    folder: PathBuf,
    keep_bytes: u64,
    is_kept: bool,
    index: Arc<Mutex<Index>>,
}

#[derive(Default)]
struct Index {
    /// The bytes of each file, and whether it is final.
    files: BTreeMap<Epoch, (u64, bool)>,
    reasons: BTreeMap<Epoch, String>,
    newest: Option<(Epoch, Sums)>,
}

impl Books {
    /// Those in this data folder; new ones are added if `is_kept`. Nothing is read yet.
    pub(crate) fn new(data_dir: &Path, is_kept: bool) -> Self {
        Self { folder: data_dir.join(FOLDER), keep_bytes: KEEP_BYTES, is_kept, index: Arc::default() }
    }

    #[cfg(test)]
    pub(super) fn keeping(self, keep_bytes: u64) -> Self {
        Self { keep_bytes, ..self }
    }

    pub(super) const fn is_kept(&self) -> bool {
        self.is_kept
    }

    /// Finds the files of earlier runs. Blocks.
    pub(super) fn list(&self) -> io::Result<()> {
        let entries = match fs::read_dir(&self.folder) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
            entries => entries?,
        };
        let parse = |path: &Path| path.file_stem()?.to_str()?.parse().ok();
        for entry in entries {
            let entry = entry?;
            let path = entry.path();
            let is_final = path.extension().is_none();
            match parse(&path).map(Epoch).filter(|epoch| self.path(*epoch, is_final) == path) {
                Some(epoch) => drop(self.index().files.insert(epoch, (entry.metadata()?.len(), is_final))),
                None if path.extension().is_some_and(|ending| ending == "new") => fs::remove_file(path)?,
                None => {}
            }
        }
        Ok(())
    }

    pub(super) fn has(&self, epoch: Epoch) -> bool {
        self.index().files.contains_key(&epoch)
    }

    pub(super) fn first(&self) -> Option<Epoch> {
        self.index().files.keys().next().copied()
    }

    /// The epochs that are not final, oldest first.
    pub(super) fn open_epochs(&self) -> Vec<Epoch> {
        self.index().files.iter().filter(|(_, (_, is_final))| !is_final).map(|(epoch, _)| *epoch).collect()
    }

    /// The last block that an open epoch depends on. Blocks.
    pub(super) fn closing(&self, epoch: Epoch) -> io::Result<Root> {
        Ok(line::<Summary>(&mut BufReader::new(File::open(self.path(epoch, false))?))?.closing)
    }

    /// Adds an epoch that is not final. Blocks.
    pub(super) fn write(&self, epoch: Epoch, account: &Account) -> anyhow::Result<()> {
        let bytes = [serde_json::to_vec(&account.summary)?, serde_json::to_vec(&account.rows)?].join(&b'\n');
        let length = u64::try_from(bytes.len())?;
        // First, as that may make the room which the disk lacks.
        self.prune(length)?;
        files::create_folder(&self.folder)?;
        let path = self.path(epoch, false);
        files::replace(&path, &bytes)
            .inspect_err(|_| drop(fs::remove_file(path.with_added_extension("new"))))?;
        let mut sums = Sums::default();
        account.summary.clusters.iter().for_each(|cluster| sums.add(&cluster.sums));
        let mut index = self.index();
        index.files.insert(epoch, (length, false));
        index.reasons.remove(&epoch);
        index.note(epoch, sums);
        Ok(())
    }

    fn prune(&self, coming: u64) -> io::Result<()> {
        let sizes: Vec<_> = self.index().files.iter().map(|(epoch, (bytes, _))| (*epoch, *bytes)).collect();
        let on_disk = |bytes: u64| bytes.next_multiple_of(BLOCK_BYTES);
        let mut total = sizes.iter().map(|(_, bytes)| on_disk(*bytes)).sum::<u64>() + on_disk(coming);
        for (epoch, bytes) in sizes {
            if total <= self.keep_bytes {
                break;
            }
            self.remove(epoch)?;
            total -= on_disk(bytes);
        }
        Ok(())
    }

    /// Blocks.
    pub(super) fn remove(&self, epoch: Epoch) -> io::Result<()> {
        for is_final in [false, true] {
            match fs::remove_file(self.path(epoch, is_final)) {
                Err(error) if error.kind() != ErrorKind::NotFound => return Err(error),
                Ok(()) | Err(_) => {}
            }
        }
        self.index().files.remove(&epoch);
        Ok(())
    }

    /// Blocks. A rename that a crash takes back is made again.
    pub(super) fn make_final(&self, epoch: Epoch) -> io::Result<()> {
        fs::rename(self.path(epoch, false), self.path(epoch, true))?;
        self.index().files.entry(epoch).and_modify(|(_, is_final)| *is_final = true);
        Ok(())
    }

    /// Notes why an epoch has no account.
    pub(super) fn lacks(&self, epoch: Epoch, why: String) {
        let mut index = self.index();
        index.reasons.insert(epoch, why);
        if index.reasons.len() > KEEP_REASONS {
            index.reasons.pop_first();
        }
        index.note(epoch, Sums::of_one(None));
    }

    /// The newest epoch that was asked for since the start.
    pub(crate) fn newest(&self) -> Option<(Epoch, Sums)> {
        self.index().newest.clone()
    }

    /// One epoch, which began at `time`. Blocks.
    pub(crate) fn read(&self, epoch: Epoch, time: u64, query: &RewardsQuery) -> Rewards {
        let mut is_pending = false;
        let why = match self.try_read(epoch, time, query) {
            Ok(rewards) => return rewards,
            Err(error) if error.kind() != ErrorKind::NotFound => {
                format!("cannot read the epoch's rewards file: {error}")
            }
            Err(_) if !self.is_kept => "not requested: beacon.read_rewards is off".to_owned(),
            Err(_) => {
                let index = self.index();
                is_pending = index.reasons.range(epoch..).next().is_none()
                    && index.files.range(epoch.saturating_add(1)..).next().is_none();
                let reason = index.reasons.get(&epoch).cloned();
                reason.unwrap_or_else(|| "this node has no rewards record for the epoch".to_owned())
            }
        };
        let mut unknown = Rewards::unknown(epoch, time, why);
        unknown.epochs.iter_mut().for_each(|one| one.is_pending = is_pending);
        unknown
    }

    fn try_read(&self, epoch: Epoch, time: u64, query: &RewardsQuery) -> io::Result<Rewards> {
        // In the order of the rename.
        let open =
            |is_final| File::open(self.path(epoch, is_final)).map(|file| (BufReader::new(file), is_final));
        let (mut file, is_final) = open(false).or_else(|_| open(true))?;
        let summary: Summary = line(&mut file)?;
        let rows: Option<Vec<Vec<Row>>> = query.needs_validators().then(|| line(&mut file)).transpose()?;
        let (mut rows, mut all) = (rows.map(Vec::into_iter), Rewards::default());
        for mut cluster in summary.clusters {
            let rows = rows.as_mut().map(|rows| rows.next().ok_or(ErrorKind::UnexpectedEof)).transpose()?;
            if !query.admits_cluster(cluster.owner, &cluster.operators) {
                continue;
            }
            if let Some(rows) = rows {
                cluster.sums = Sums::default();
                for row in rows.into_iter().filter(|row| query.admits_validator(row.0)) {
                    let one = ValidatorRewards { index: row.0, sums: row.sums() };
                    cluster.sums.add(&one.sums);
                    all.validators.extend(query.lists_validators().then_some(one));
                }
            }
            if cluster.sums != Sums::default() {
                all.total.add(&cluster.sums);
                all.blocks.extend(
                    cluster.blocks.into_iter().filter(|one| query.admits_validator(one.validator_index)),
                );
                let owner = alloy_primitives::hex::encode_prefixed(cluster.owner);
                all.clusters.push(ClusterRewards { owner, operators: cluster.operators, sums: cluster.sums });
            }
        }
        let sums = Some(all.total.clone());
        all.epochs.push(EpochRewards { epoch: epoch.get(), time, is_final, sums, ..EpochRewards::default() });
        Ok(all)
    }

    fn path(&self, epoch: Epoch, is_final: bool) -> PathBuf {
        self.folder.join(format!("{:010}", epoch.get())).with_extension(if is_final { "" } else { OPEN })
    }

    fn index(&self) -> MutexGuard<'_, Index> {
        self.index.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Index {
    fn note(&mut self, epoch: Epoch, sums: Sums) {
        if self.newest.as_ref().is_none_or(|(newest, _)| *newest <= epoch) {
            self.newest = Some((epoch, sums));
        }
    }
}

fn line<T: DeserializeOwned>(file: &mut BufReader<File>) -> io::Result<T> {
    let mut bytes = Vec::new();
    file.by_ref().take(MAX_LINE).read_until(b'\n', &mut bytes)?;
    Ok(serde_json::from_slice(&bytes)?)
}
