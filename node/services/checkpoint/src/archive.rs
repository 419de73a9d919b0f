//! The data from which a node writes checkpoints: the directory `checkpoints`, with an earlier checkpoint
//! (`base`) and the changes since (`tail`).
//!
//! The registry does not need other operators' encrypted shares, which are nearly all of a checkpoint, so
//! they stay out of its database and out of memory. The files record which blocks they cover. If a block is
//! missing between them and the registry, they are removed: better no checkpoint than a wrong one.

mod fact;
mod tail;
mod view;
mod withheld;

use std::collections::VecDeque;
use std::fs::{self, File, OpenOptions};
use std::io::{self, BufWriter, Write};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use common::files;
use parking_lot::Mutex;
use types::Root;
use types::rules::NetworkRules;

pub use self::fact::Fact;
use self::tail::{Block, Extent};
use self::view::View;
pub use self::withheld::Withheld;
use crate::error::CheckpointError;
use crate::file::{BUFFER, Head};

const DIRECTORY: &str = "checkpoints";
const BASE: &str = "base";
const TAIL: &str = "tail";
const DRAFT: &str = "draft";
/// Checkpoints offered at a time. With three, nodes that are an interval apart still have two in common.
const OFFERED: usize = 3;
/// Distance between offered blocks, in epochs' worth of blocks.
const INTERVAL_EPOCHS: u64 = 8;
/// Minimum depth of an offered block, in epochs' worth of blocks. The block is then final if the chain
/// finalizes, and no node has to wait if it does not.
const DEPTH_EPOCHS: u64 = 3;
/// Tail bytes that justify a new base.
const MERGE_FROM_BYTES: u64 = 8 << 20;
/// Size of the head cache.
const HEADS_KEPT: usize = 8;

/// The data behind a node's checkpoints. Cheap to clone; calls may block.
#[derive(Clone)]
pub struct Archive(Arc<Shared>);

struct Shared {
    dir: PathBuf,
    /// Chain and contract ids.
    name: Head,
    deploy_block: u64,
    epoch: u64,
    /// `None` if there is no usable archive.
    extent: Mutex<Option<Extent>>,
    /// Head cache. Locked while computing a head, so requests share a pass, and while replacing the base.
    heads: Mutex<VecDeque<Head>>,
}

impl Archive {
    /// Opens a data directory's archive. Writes nothing. A missing or unusable one is not
    /// [whole](Self::is_whole).
    #[must_use]
    pub fn open(data: &Path, rules: &NetworkRules) -> Self {
        let (chain_id, contract) = (rules.chain_id, rules.contract);
        let name =
            Head { chain_id, contract, block: 0, block_hash: Root::ZERO, length: 0, digest: Root::ZERO };
        let archive = Self(Arc::new(Shared {
            dir: data.join(DIRECTORY),
            name,
            deploy_block: rules.deploy_block,
            epoch: rules.slots_per_epoch(),
            extent: Mutex::default(),
            heads: Mutex::default(),
        }));
        *archive.0.extent.lock() = archive.view().ok().map(|view| view.scanned.0);
        archive
    }

    /// Opens the archive, even of a running node.
    ///
    /// # Errors
    /// It is missing, unusable or [withheld](Withheld).
    pub fn read_only(data: &Path, rules: &NetworkRules) -> Result<Self, CheckpointError> {
        let archive = Self::open(data, rules);
        if archive.is_whole() {
            archive.refuse_if_withheld().map(|()| archive)
        } else {
            Err(archive.view().err().unwrap_or(CheckpointError::NotKept))
        }
    }

    fn view(&self) -> Result<View, CheckpointError> {
        View::open(&self.0.dir, self.0.name, self.0.deploy_block)
    }

    fn extent(&self) -> Option<Extent> {
        self.0.extent.lock().clone()
    }

    /// Whether it covers the history, so that checkpoints can be written unless they are
    /// [withheld](Withheld).
    #[must_use]
    pub fn is_whole(&self) -> bool {
        self.newest().is_some()
    }

    /// The last block that was read. Its checkpoint can be written, though other nodes may not offer it.
    #[must_use]
    pub fn newest(&self) -> Option<u64> {
        self.extent()?.end.map(|(block, _)| block)
    }

    /// The checkpoint blocks all nodes offer now, newest first, if available here.
    #[must_use]
    pub fn offered(&self) -> Vec<u64> {
        let Some(extent) = self.extent() else { return Vec::new() };
        self.due_blocks(&extent).filter(|block| extent.hashes.contains_key(block)).collect()
    }

    /// Blocks to be offered once their hash is [noted](Self::note_hash).
    #[must_use]
    pub fn without_hash(&self) -> Vec<u64> {
        let Some(extent) = self.extent() else { return Vec::new() };
        self.due_blocks(&extent).filter(|block| !extent.hashes.contains_key(block)).collect()
    }

    fn due_blocks(&self, extent: &Extent) -> impl Iterator<Item = u64> + use<> {
        let interval = self.0.epoch.saturating_mul(INTERVAL_EPOCHS).max(1);
        let deep = extent.end.and_then(|(end, _)| end.checked_sub(self.0.epoch.saturating_mul(DEPTH_EPOCHS)));
        let oldest = extent.base.map_or(extent.first, |(block, _)| block).max(1);
        let newest = deep.map(|deep| deep - deep % interval);
        let all = std::iter::successors(newest, move |block| block.checked_sub(interval));
        all.take(OFFERED).filter(move |block| *block >= oldest)
    }

    /// Returns the checkpoint head for an offered block or the newest block. The first call for a block reads
    /// all rows.
    ///
    /// # Errors
    /// [`CheckpointError`]
    pub fn head(&self, block: u64) -> Result<Head, CheckpointError> {
        self.refuse_if_withheld()?;
        let extent = self.extent().ok_or(CheckpointError::NotKept)?;
        let hashes = extent.hashes.iter().map(|(block, hash)| (*block, *hash));
        let known = hashes.chain(extent.end).chain(extent.base).find(|(number, _)| *number == block);
        self.head_at(block, known.ok_or(CheckpointError::Block(block))?.1)
    }

    /// Returns the checkpoint head for any block from the base on.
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

    /// Returns the tuples of all clusters; of two for one cluster, the later counts. No digest is checked:
    /// the contract rejects a wrong tuple.
    ///
    /// # Errors
    /// [`CheckpointError`]
    pub fn clusters(&self) -> Result<Vec<crate::ClusterRow>, CheckpointError> {
        self.extent().ok_or(CheckpointError::NotKept)?;
        self.view()?.clusters()
    }

    /// Clamps `block` to the range that the archive covers.
    pub(crate) fn nearest(&self, block: u64) -> Result<u64, CheckpointError> {
        let extent = self.extent().ok_or(CheckpointError::NotKept)?;
        Ok(block.max(extent.first.saturating_sub(1)).min(extent.next().saturating_sub(1)))
    }

    /// Calls `see` for each row as of `block`.
    ///
    /// # Errors
    /// [`CheckpointError`]
    pub fn each_row(&self, block: u64, mut see: impl FnMut(&crate::Row)) -> Result<(), CheckpointError> {
        self.extent().ok_or(CheckpointError::NotKept)?;
        self.view()?.each_row(block, |row| {
            see(row);
            Ok(())
        })
    }

    /// Writes the checkpoint of a block that [`Self::head`] takes.
    ///
    /// # Errors
    /// [`CheckpointError`]; the partial output is not a valid checkpoint.
    pub fn write(&self, block: u64, to: &mut dyn Write) -> Result<Head, CheckpointError> {
        let (head, view) = (self.head(block)?, self.view()?);
        let mut to = BufWriter::with_capacity(BUFFER, to);
        to.write_all(&head.to_bytes())?;
        let written = view.rows(self.0.name, (block, head.block_hash), &mut to)?;
        // A reorg may have happened since the head was computed.
        (written == head).then_some(head).ok_or(CheckpointError::Block(block))
    }

    /// Durably appends the blocks from `first` to `end`, replacing any from `first` on. `facts` are in chain
    /// order, with their blocks. The contract's first block restarts the archive; a gap before `first`
    /// removes it.
    ///
    /// # Errors
    /// Writing fails, and the archive is removed.
    pub fn append(&self, first: u64, facts: &[(u64, Fact)], end: (u64, Root)) -> Result<(), CheckpointError> {
        let fits = self.extent().is_some_and(|extent| (extent.first..=extent.next()).contains(&first));
        if first == self.0.deploy_block {
            self.begin(None)?;
        } else if !fits {
            return self.clear();
        }
        self.extend(&tail::encode_range(first, facts, end), |extent| extent.note_range(first, end))
    }

    /// Notes the hash of a block that was read.
    ///
    /// # Errors
    /// As [`Self::append`].
    pub fn note_hash(&self, block: u64, hash: Root) -> Result<(), CheckpointError> {
        self.extend(&tail::encode_hash((block, hash)), |extent| extent.note_hash((block, hash)))
    }

    fn extend(&self, bytes: &[u8], note: impl FnOnce(&mut Extent)) -> Result<(), CheckpointError> {
        let written = self.0.extent.lock().as_mut().map_or(Ok(()), |extent| {
            let tail = OpenOptions::new().write(true).open(self.0.dir.join(TAIL))?;
            // A crash may have left part of a range, which must not follow a shorter one.
            tail.set_len(extent.length)?;
            tail.write_all_at(bytes, extent.length)?;
            tail.sync_data()?;
            extent.length = extent.length.saturating_add(bytes.len() as u64);
            note(extent);
            Ok::<_, io::Error>(())
        });
        written.or_else(|error| self.clear().and(Err(error.into())))
    }

    /// Removes the archive.
    ///
    /// # Errors
    /// File removal fails.
    pub fn clear(&self) -> Result<(), CheckpointError> {
        self.replace(|_| Ok(false))
    }

    /// Restarts from the checkpoint file `base`, moved here from the same file system, or from the contract's
    /// first block.
    ///
    /// # Errors
    /// File I/O fails.
    pub fn begin(&self, base: Option<&Path>) -> Result<(), CheckpointError> {
        self.replace(|dir| {
            files::create_folder(dir).map_err(io::Error::other)?;
            base.map_or(Ok(()), |base| files::publish_over(base, &dir.join(BASE)))?;
            files::replace(&dir.join(TAIL), &[])?;
            File::open(files::folder_of(dir))?.sync_all().map(|()| true)
        })
    }

    /// Replaces this archive's files with those of `other`.
    ///
    /// # Errors
    /// File I/O fails.
    pub fn take_over(&self, other: &Self) -> Result<(), CheckpointError> {
        let is_whole = other.is_whole();
        self.replace(
            |dir| {
                if is_whole { files::publish_over(&other.0.dir, dir).map(|()| true) } else { Ok(false) }
            },
        )
    }

    /// Removes the files, then calls `make`, which returns whether it made any.
    fn replace(&self, make: impl FnOnce(&Path) -> io::Result<bool>) -> Result<(), CheckpointError> {
        let (mut heads, mut extent, dir) = (self.0.heads.lock(), self.0.extent.lock(), &self.0.dir);
        heads.clear();
        *extent = None;
        // Tail first: without it, a crash leaves no valid archive.
        for removed in [fs::remove_file(dir.join(TAIL)), fs::remove_dir_all(dir)] {
            removed.or_else(|error| (error.kind() == io::ErrorKind::NotFound).then_some(()).ok_or(error))?;
        }
        if make(dir)? {
            *extent = Some(self.view()?.scanned.0);
        }
        Ok(())
    }

    /// Merges changes older than all offered blocks into the base, if there are enough. Appends continue
    /// meanwhile.
    ///
    /// # Errors
    /// File I/O fails; or the base is damaged, and the archive is removed.
    pub fn tidy(&self) -> Result<(), CheckpointError> {
        match self.merge_tail(MERGE_FROM_BYTES) {
            Err(error @ (CheckpointError::Damaged(_) | CheckpointError::CutShort)) => {
                self.clear().and(Err(error))
            }
            other => other,
        }
    }

    pub(crate) fn merge_tail(&self, least: u64) -> Result<(), CheckpointError> {
        let _unreplaced = self.0.heads.lock();
        let Some(&oldest) = self.offered().get(OFFERED - 1) else { return Ok(()) };
        let view = self.view()?;
        let (extent, places) = &view.scanned;
        let later = places.iter().filter(|place| place.block > oldest).map(|place| place.length).sum();
        let at = extent.hashes.get(&oldest).map(|hash| (oldest, *hash));
        let Some(at) = at.filter(|_| oldest >= extent.first && extent.length.saturating_sub(later) >= least)
        else {
            return Ok(());
        };
        let draft = self.0.dir.join(DRAFT);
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
        let mut extent = self.0.extent.lock();
        // A reorg may have removed the block.
        if extent.as_ref().is_none_or(|extent| extent.hashes.get(&block) != Some(&hash)) {
            return Ok(fs::remove_file(draft)?);
        }
        let changed = (|| {
            files::publish_over(draft, &self.0.dir.join(BASE))?;
            let view = self.view()?;
            tail::rewrite(
                &view.tail,
                &view.scanned,
                &mut BufWriter::with_capacity(BUFFER, File::create(draft)?),
            )?;
            Ok(files::publish_over(draft, &self.0.dir.join(TAIL))?)
        })();
        // Even on failure, base and tail stay consistent.
        *extent = self.view().ok().map(|view| view.scanned.0);
        changed
    }
}
