//! The proofs that a node can pass on: the folder `proofs`.
//!
//! | File | Holds |
//! |---|---|
//! | a block's number | the stream of its proofs, which were held against its header |
//! | the same with `.fee` | nothing: that block has a change of fee recipient |
//! | `anchor` | number and hash of a block in whose chain all proofs up to it were checked |
//! | `unchecked` | the stream that came with a checkpoint |
//!
//! A node and `capstan checkpoint write` may work here at once, and nothing is synced: a proof that a crash or a race damages does not verify,
//! so it counts as missing and is made again.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use common::files;
use contracts_abi::RegistryEvent;
use ssz::{Decode, Encode};
use types::receipts::ReceiptProof;
use types::rules::NetworkRules;
use types::{Address, Root};

use super::{ProofReader, Wanted, claimed_events, write_proof};

const FOLDER: &str = "proofs";
const FEE: &str = ".fee";
const ANCHOR: &str = "anchor";
const UNCHECKED: &str = "unchecked";

/// The proofs of a data folder. Cheap to clone; all calls may block.
#[derive(Clone, Debug)]
pub struct ProofStore {
    folder: PathBuf,
    contract: Address,
}

impl ProofStore {
    /// That of a data folder. Nothing is written.
    #[must_use]
    pub fn open(data: &Path, rules: &NetworkRules) -> Self {
        Self { folder: data.join(FOLDER), contract: rules.contract }
    }

    /// Makes the folder. It belongs to the owner of the data folder, also if root runs a command there.
    fn create(&self) -> io::Result<()> {
        if self.folder.is_dir() {
            return Ok(());
        }
        files::create_folder(&self.folder).map_err(io::Error::other)?;
        let data = files::folder_of(&self.folder).metadata()?;
        let _not_root = std::os::unix::fs::lchown(&self.folder, Some(data.uid()), Some(data.gid()));
        Ok(())
    }

    fn replace(&self, name: &str, content: &[u8]) -> io::Result<()> {
        self.create()?;
        let draft = self.folder.join(format!("{name}.{}.new", std::process::id()));
        let folder = self.folder.metadata()?;
        let _absent = fs::remove_file(&draft);
        let mut file = File::create_new(&draft)?;
        let _not_root = std::os::unix::fs::fchown(&file, Some(folder.uid()), Some(folder.gid()));
        file.write_all(content)?;
        fs::rename(draft, self.folder.join(name))
    }

    /// Keeps a proof that the caller has held against the header of its block.
    ///
    /// # Errors
    /// The file system refuses.
    pub fn put(&self, proof: &ReceiptProof) -> io::Result<()> {
        self.put_all(std::slice::from_ref(proof))
    }

    /// The same for several of one block. Those of another branch's block with that number are dropped.
    ///
    /// # Errors
    /// The file system refuses.
    pub fn put_all(&self, proofs: &[ReceiptProof]) -> io::Result<()> {
        let Some(first) = proofs.first() else { return Ok(()) };
        let (block, root, mut bytes) = (first.block, first.root(), Vec::new());
        let mut kept = self.of_block(block);
        kept.retain(|old| old.root() == root && proofs.iter().all(|new| new.index != old.index));
        kept.iter().chain(proofs).try_for_each(|proof| write_proof(proof, &mut bytes))?;
        let mut events = proofs.iter().flat_map(|proof| claimed_events(proof, self.contract));
        if events.any(|event| matches!(event, RegistryEvent::FeeRecipientAddressUpdated { .. })) {
            self.replace(&format!("{block}{FEE}"), &[])?;
        }
        self.replace(&block.to_string(), &bytes)
    }

    /// Those of one block.
    #[must_use]
    pub fn of_block(&self, block: u64) -> Vec<ReceiptProof> {
        let file = File::open(self.folder.join(block.to_string()));
        file.into_iter().flat_map(ProofReader::new).filter(|proof| proof.block == block).collect()
    }

    /// Drops those of a block that do not have this receipts root, as after a reorg.
    ///
    /// # Errors
    /// The file system refuses.
    pub fn keep_only(&self, block: u64, receipts_root: Root) -> io::Result<()> {
        let is_stale = self.of_block(block).iter().any(|proof| proof.root() != receipts_root);
        if is_stale { fs::remove_file(self.folder.join(block.to_string())) } else { Ok(()) }
    }

    fn named(&self, ending: &str) -> BTreeSet<u64> {
        let entries = fs::read_dir(&self.folder).into_iter().flatten().flatten();
        entries.filter_map(|entry| entry.file_name().to_str()?.strip_suffix(ending)?.parse().ok()).collect()
    }

    /// The blocks that it has proofs of.
    #[must_use]
    pub fn blocks(&self) -> BTreeSet<u64> {
        self.named("")
    }

    /// Writes the stream of those that are wanted, and ticks them off. The newest come first, so an owner's last choice is the one that is given.
    ///
    /// # Errors
    /// `to` fails.
    pub fn give(&self, wanted: &mut Wanted, to: &mut dyn Write) -> io::Result<()> {
        let mut blocks = wanted.blocks();
        if wanted.lacks_recipients() {
            blocks.append(&mut self.named(FEE));
        }
        let all = blocks.into_iter().rev().flat_map(|block| self.of_block(block));
        all.filter(|proof| wanted.tick_off(proof)).try_for_each(|proof| write_proof(&proof, to))
    }

    /// Number and hash of the block in whose chain all proofs up to it were checked.
    #[must_use]
    pub fn anchor(&self) -> Option<(u64, Root)> {
        Decode::from_ssz_bytes(&fs::read(self.folder.join(ANCHOR)).ok()?).ok()
    }

    /// Notes that block.
    ///
    /// # Errors
    /// The file system refuses.
    pub fn set_anchor(&self, block: (u64, Root)) -> io::Result<()> {
        self.replace(ANCHOR, &block.as_ssz_bytes())
    }

    /// Takes a stream that nobody has checked, from the same file system. The larger of two is kept; the file is gone in any case.
    ///
    /// # Errors
    /// The file system refuses.
    pub fn adopt(&self, stream: &Path) -> io::Result<()> {
        let kept = self.folder.join(UNCHECKED);
        if stream.metadata()?.len() <= kept.metadata().map_or(0, |kept| kept.len()) {
            return fs::remove_file(stream);
        }
        self.create()?;
        fs::rename(stream, kept)
    }

    /// That stream, if there is one.
    #[must_use]
    pub fn unchecked(&self) -> Option<ProofReader<File>> {
        File::open(self.folder.join(UNCHECKED)).ok().map(ProofReader::new)
    }

    /// Removes it, once all that is of use was [put](Self::put).
    ///
    /// # Errors
    /// The file system refuses.
    pub fn drop_unchecked(&self) -> io::Result<()> {
        let removed = fs::remove_file(self.folder.join(UNCHECKED));
        removed.or_else(|error| (error.kind() == io::ErrorKind::NotFound).then_some(()).ok_or(error))
    }
}
