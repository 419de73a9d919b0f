//! What a node keeps in order to write checkpoints: the folder `checkpoints`, with an earlier checkpoint (`base`) and what has changed since (`tail`).
//!
//! The registry has no use for the encrypted shares of other operators, which are nearly all of a checkpoint, so they stay out of its database and
//! out of memory. The files say themselves which blocks they cover. If a block is missing between them and the registry, they are removed: no
//! checkpoint is better than a wrong one.

mod fact;
mod tail;
mod view;

use std::collections::VecDeque;
use std::fs::{self, File, OpenOptions};
use std::io::{self, BufWriter, Write};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use common::files;
use common::sync::Mutex;
use types::Root;
use types::rules::NetworkRules;

pub use self::fact::Fact;
use self::tail::{Block, Reach};
use self::view::View;
use crate::error::CheckpointError;
use crate::file::{BUFFER, Head};

const FOLDER: &str = "checkpoints";
const BASE: &str = "base";
const TAIL: &str = "tail";
const DRAFT: &str = "draft";
/// Blocks that are offered at a time. With three, nodes that are an interval apart still have two in common.
const OFFERED: usize = 3;
/// Between two offered blocks are as many as these epochs have slots.
const INTERVAL_EPOCHS: u64 = 8;
/// Above an offered block are at least as many as these epochs have slots. It is final then on a chain that finalizes, and no node waits on one that does not.
const DEPTH_EPOCHS: u64 = 3;
/// Bytes of the tail that are worth a new base.
const FOLD_FROM: u64 = 8 << 20;
/// Heads that are remembered.
const HEADS_KEPT: usize = 8;

/// The checkpoints of a data folder. Cheap to clone; all calls may block.
#[derive(Clone)]
pub struct Archive(Arc<Shared>);

struct Shared {
    folder: PathBuf,
    /// Has chain and contract.
    name: Head,
    deploy_block: u64,
    epoch: u64,
    /// `None` while there is nothing to write from.
    reach: Mutex<Option<Reach>>,
    /// Held while a head is computed, so that many who ask cause one pass; and while the base is replaced.
    heads: Mutex<VecDeque<Head>>,
}

impl Archive {
    /// That of a data folder, as it is now. One that is absent or unusable is not [whole](Self::is_whole). Nothing is written.
    #[must_use]
    pub fn open(data: &Path, rules: &NetworkRules) -> Self {
        let (chain_id, contract) = (rules.chain_id, rules.contract);
        let name =
            Head { chain_id, contract, block: 0, block_hash: Root::ZERO, length: 0, digest: Root::ZERO };
        let archive = Self(Arc::new(Shared {
            folder: data.join(FOLDER),
            name,
            deploy_block: rules.deploy_block,
            epoch: rules.slots_per_epoch(),
            reach: Mutex::default(),
            heads: Mutex::default(),
        }));
        *archive.0.reach.lock() = archive.view().ok().map(|view| view.scanned.0);
        archive
    }

    /// That of a node that runs or does not.
    ///
    /// # Errors
    /// There is nothing to write from.
    pub fn read_only(data: &Path, rules: &NetworkRules) -> Result<Self, CheckpointError> {
        let archive = Self::open(data, rules);
        if archive.is_whole() {
            Ok(archive)
        } else {
            Err(archive.view().err().unwrap_or(CheckpointError::NotKept))
        }
    }

    fn view(&self) -> Result<View, CheckpointError> {
        View::open(&self.0.folder, self.0.name, self.0.deploy_block)
    }

    fn reach(&self) -> Option<Reach> {
        self.0.reach.lock().clone()
    }

    /// Whether checkpoints can be written.
    #[must_use]
    pub fn is_whole(&self) -> bool {
        self.newest().is_some()
    }

    /// The last block that was read. Its checkpoint can be written, though other nodes may not offer it.
    #[must_use]
    pub fn newest(&self) -> Option<u64> {
        self.reach()?.end.map(|(block, _)| block)
    }

    /// The blocks that all nodes offer now, newest first, as far as this one has them.
    #[must_use]
    pub fn offered(&self) -> Vec<u64> {
        let Some(reach) = self.reach() else { return Vec::new() };
        self.due(&reach).filter(|block| reach.hashes.contains_key(block)).collect()
    }

    /// Those that are offered once their hash is [noted](Self::note_hash).
    #[must_use]
    pub fn without_hash(&self) -> Vec<u64> {
        let Some(reach) = self.reach() else { return Vec::new() };
        self.due(&reach).filter(|block| !reach.hashes.contains_key(block)).collect()
    }

    fn due(&self, reach: &Reach) -> impl Iterator<Item = u64> + use<> {
        let interval = self.0.epoch.saturating_mul(INTERVAL_EPOCHS).max(1);
        let deep = reach.end.and_then(|(end, _)| end.checked_sub(self.0.epoch.saturating_mul(DEPTH_EPOCHS)));
        let oldest = reach.base.map_or(reach.first, |(block, _)| block).max(1);
        let newest = deep.map(|deep| deep - deep % interval);
        let all = std::iter::successors(newest, move |block| block.checked_sub(interval));
        all.take(OFFERED).filter(move |block| *block >= oldest)
    }

    /// The head of the checkpoint of a block that is offered, or of the newest. The first call for a block reads all rows.
    ///
    /// # Errors
    /// [`CheckpointError`]
    pub fn head(&self, block: u64) -> Result<Head, CheckpointError> {
        let reach = self.reach().ok_or(CheckpointError::NotKept)?;
        let hashes = reach.hashes.iter().map(|(block, hash)| (*block, *hash));
        let known = hashes.chain(reach.end).chain(reach.base).find(|(number, _)| *number == block);
        self.head_at(block, known.ok_or(CheckpointError::Block(block))?.1)
    }

    /// The same for any block from the base on, whose hash the caller knows.
    ///
    /// # Errors
    /// [`CheckpointError`]
    pub fn head_at(&self, block: u64, hash: Root) -> Result<Head, CheckpointError> {
        let mut heads = self.0.heads.lock();
        if let Some(head) = heads.iter().find(|head| (head.block, head.block_hash) == (block, hash)) {
            return Ok(*head);
        }
        let head = self.view()?.rows(self.0.name, (block, hash), &mut io::sink())?;
        heads.truncate(HEADS_KEPT - 1);
        heads.push_front(head);
        Ok(head)
    }

    /// The tuples of all clusters; of two of one cluster the later counts. They are not held against a digest: the contract refuses a wrong one.
    ///
    /// # Errors
    /// [`CheckpointError`]
    pub fn clusters(&self) -> Result<Vec<crate::ClusterRow>, CheckpointError> {
        self.reach().ok_or(CheckpointError::NotKept)?;
        self.view()?.clusters()
    }

    /// The block nearest to this one that it has the rows of.
    pub(crate) fn nearest(&self, block: u64) -> Result<u64, CheckpointError> {
        let reach = self.reach().ok_or(CheckpointError::NotKept)?;
        Ok(block.max(reach.first.saturating_sub(1)).min(reach.next().saturating_sub(1)))
    }

    /// Shows the rows as of a block, one at a time.
    ///
    /// # Errors
    /// [`CheckpointError`]
    pub fn each_row(&self, block: u64, mut see: impl FnMut(&crate::Row)) -> Result<(), CheckpointError> {
        self.reach().ok_or(CheckpointError::NotKept)?;
        self.view()?.each_row(block, |row| {
            see(row);
            Ok(())
        })
    }

    /// Writes the checkpoint of a block that [`Self::head`] takes.
    ///
    /// # Errors
    /// [`CheckpointError`]; what was written until then does not pass for a checkpoint.
    pub fn write(&self, block: u64, to: &mut dyn Write) -> Result<Head, CheckpointError> {
        let (head, view) = (self.head(block)?, self.view()?);
        let mut to = BufWriter::with_capacity(BUFFER, to);
        to.write_all(&head.to_bytes())?;
        let written = view.rows(self.0.name, (block, head.block_hash), &mut to)?;
        // The chain may have gone another way since the head was computed.
        (written == head).then_some(head).ok_or(CheckpointError::Block(block))
    }

    /// Adds the blocks from `first` to `end`, durably, in place of any from `first` on. Facts come with their block, in order. At the contract's
    /// first block the archive begins anew; one that lacks blocks before `first` is removed.
    ///
    /// # Errors
    /// Writing fails, and the archive is removed.
    pub fn append(&self, first: u64, facts: &[(u64, Fact)], end: (u64, Root)) -> Result<(), CheckpointError> {
        let fits = self.reach().is_some_and(|reach| (reach.first..=reach.next()).contains(&first));
        if first == self.0.deploy_block {
            self.begin(None)?;
        } else if !fits {
            return self.clear();
        }
        self.extend(&tail::range(first, facts, end), |reach| reach.note_range(first, end))
    }

    /// Notes the hash of a block that was read.
    ///
    /// # Errors
    /// As [`Self::append`].
    pub fn note_hash(&self, block: u64, hash: Root) -> Result<(), CheckpointError> {
        self.extend(&tail::hash((block, hash)), |reach| reach.note_hash((block, hash)))
    }

    fn extend(&self, bytes: &[u8], note: impl FnOnce(&mut Reach)) -> Result<(), CheckpointError> {
        let written = self.0.reach.lock().as_mut().map_or(Ok(()), |reach| {
            let tail = OpenOptions::new().write(true).open(self.0.folder.join(TAIL))?;
            // What a crash has left of a range must not come to light behind a shorter one.
            tail.set_len(reach.length)?;
            tail.write_all_at(bytes, reach.length)?;
            tail.sync_data()?;
            reach.length = reach.length.saturating_add(bytes.len() as u64);
            note(reach);
            Ok::<_, io::Error>(())
        });
        written.or_else(|error| self.clear().and(Err(error.into())))
    }

    /// Removes everything.
    ///
    /// # Errors
    /// The file system refuses.
    pub fn clear(&self) -> Result<(), CheckpointError> {
        self.replace(|_| Ok(false))
    }

    /// Begins anew, with a checkpoint that is moved here from the same file system, or with the contract's first block.
    ///
    /// # Errors
    /// The file system refuses.
    pub fn begin(&self, base: Option<&Path>) -> Result<(), CheckpointError> {
        self.replace(|folder| {
            files::create_folder(folder).map_err(io::Error::other)?;
            base.map_or(Ok(()), |base| files::publish_over(base, &folder.join(BASE)))?;
            files::replace(&folder.join(TAIL), &[])?;
            File::open(files::folder_of(folder))?.sync_all().map(|()| true)
        })
    }

    /// Takes the files of another archive in place of its own.
    ///
    /// # Errors
    /// The file system refuses.
    pub fn take_over(&self, other: &Self) -> Result<(), CheckpointError> {
        let is_whole = other.is_whole();
        self.replace(|folder| {
            if is_whole { files::publish_over(&other.0.folder, folder).map(|()| true) } else { Ok(false) }
        })
    }

    /// Removes the files, and lets `make` make new ones. It tells whether it did.
    fn replace(&self, make: impl FnOnce(&Path) -> io::Result<bool>) -> Result<(), CheckpointError> {
        let (mut heads, mut reach, folder) = (self.0.heads.lock(), self.0.reach.lock(), &self.0.folder);
        heads.clear();
        *reach = None;
        // Without its tail, what a crash leaves of the folder is no archive.
        for removed in [fs::remove_file(folder.join(TAIL)), fs::remove_dir_all(folder)] {
            removed.or_else(|error| (error.kind() == io::ErrorKind::NotFound).then_some(()).ok_or(error))?;
        }
        if make(folder)? {
            *reach = Some(self.view()?.scanned.0);
        }
        Ok(())
    }

    /// Moves what is older than all offered blocks into the base, if that is worth it. Blocks are added meanwhile.
    ///
    /// # Errors
    /// The file system refuses; or the base is damaged, and the archive is removed.
    pub fn tidy(&self) -> Result<(), CheckpointError> {
        match self.fold(FOLD_FROM) {
            Err(error @ (CheckpointError::Damaged(_) | CheckpointError::CutShort)) => {
                self.clear().and(Err(error))
            }
            other => other,
        }
    }

    pub(crate) fn fold(&self, least: u64) -> Result<(), CheckpointError> {
        let _unreplaced = self.0.heads.lock();
        let Some(&oldest) = self.offered().get(OFFERED - 1) else { return Ok(()) };
        let view = self.view()?;
        let (reach, places) = &view.scanned;
        let later = places.iter().filter(|place| place.block > oldest).map(|place| place.length).sum();
        let at = reach.hashes.get(&oldest).map(|hash| (oldest, *hash));
        let Some(at) = at.filter(|_| oldest >= reach.first && reach.length.saturating_sub(later) >= least)
        else {
            return Ok(());
        };
        let draft = self.0.folder.join(DRAFT);
        let folded = self.write_base(&view, at, &draft).and_then(|()| self.change_base(at, &draft));
        // On a full disk the draft is what fills it.
        folded.inspect_err(|_| drop(fs::remove_file(&draft)))
    }

    fn write_base(&self, view: &View, at: Block, draft: &Path) -> Result<(), CheckpointError> {
        let file = File::create(draft)?;
        let mut to = BufWriter::with_capacity(BUFFER, &file);
        to.write_all(&[0; Head::LEN])?;
        let head = view.rows(self.0.name, at, &mut to)?;
        file.write_all_at(&head.to_bytes(), 0)?;
        Ok(file.sync_all()?)
    }

    fn change_base(&self, (block, hash): Block, draft: &Path) -> Result<(), CheckpointError> {
        let mut reach = self.0.reach.lock();
        // A reorganisation may have taken the block back.
        if reach.as_ref().is_none_or(|reach| reach.hashes.get(&block) != Some(&hash)) {
            return Ok(fs::remove_file(draft)?);
        }
        let changed = (|| {
            files::publish_over(draft, &self.0.folder.join(BASE))?;
            let view = self.view()?;
            tail::rewrite(
                &view.tail,
                &view.scanned,
                &mut BufWriter::with_capacity(BUFFER, File::create(draft)?),
            )?;
            Ok(files::publish_over(draft, &self.0.folder.join(TAIL))?)
        })();
        // However far that came, the files fit each other.
        *reach = self.view().ok().map(|view| view.scanned.0);
        changed
    }
}
