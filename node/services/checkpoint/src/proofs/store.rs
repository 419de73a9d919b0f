//! Receipt proofs to serve, in the directory `proofs`.
//!
//! | File | Holds |
//! |---|---|
//! | a block's number | the block's proofs, verified against its header |
//! | the same with `.fee` | nothing: that block has a change of fee recipient |
//! | `anchor` | number and hash of a block in whose chain all proofs up to it were checked |
//! | `unchecked` | the stream that came with a checkpoint |
//!
//! A node and `capstan checkpoint write` may work here at once, and nothing is synced: a proof that a crash
//! or a race damages does not verify, so it counts as missing and is made again.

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

const DIRECTORY: &str = "proofs";
const FEE: &str = ".fee";
const ANCHOR: &str = "anchor";
const UNCHECKED: &str = "unchecked";

/// A node's stored receipt proofs. Cheap to clone; calls may block.
#[derive(Clone, Debug)]
pub struct ProofStore {
    dir: PathBuf,
    contract: Address,
}

impl ProofStore {
    /// Opens the store without writing anything.
    #[must_use]
    pub fn open(data: &Path, rules: &NetworkRules) -> Self {
        Self { dir: data.join(DIRECTORY), contract: rules.contract }
    }

    /// Creates the directory, owned by the data directory's owner even if root runs the command.
    fn create(&self) -> io::Result<()> {
        if self.dir.is_dir() {
            return Ok(());
        }
        files::create_folder(&self.dir).map_err(io::Error::other)?;
        let data = files::folder_of(&self.dir).metadata()?;
        let _not_root = std::os::unix::fs::lchown(&self.dir, Some(data.uid()), Some(data.gid()));
        Ok(())
    }

    fn replace(&self, name: &str, content: &[u8]) -> io::Result<()> {
        self.create()?;
        let draft = self.dir.join(format!("{name}.{}.new", std::process::id()));
        let dir = self.dir.metadata()?;
        let _absent = fs::remove_file(&draft);
        let mut file = File::create_new(&draft)?;
        let _not_root = std::os::unix::fs::fchown(&file, Some(dir.uid()), Some(dir.gid()));
        file.write_all(content)?;
        fs::rename(draft, self.dir.join(name))
    }

    /// Stores a proof that the caller has verified against its block's header.
    ///
    /// # Errors
    /// File I/O fails.
    pub fn put(&self, proof: &ReceiptProof) -> io::Result<()> {
        self.put_all(std::slice::from_ref(proof))
    }

    /// Stores several proofs of one block. Drops proofs for that block number from another branch.
    ///
    /// # Errors
    /// File I/O fails.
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

    /// A block's proofs.
    #[must_use]
    pub fn of_block(&self, block: u64) -> Vec<ReceiptProof> {
        let file = File::open(self.dir.join(block.to_string()));
        file.into_iter().flat_map(ProofReader::new).filter(|proof| proof.block == block).collect()
    }

    /// Drops a block's proofs if they have another receipts root, as after a reorg.
    ///
    /// # Errors
    /// File I/O fails.
    pub fn keep_only(&self, block: u64, receipts_root: Root) -> io::Result<()> {
        let is_stale = self.of_block(block).iter().any(|proof| proof.root() != receipts_root);
        if is_stale { fs::remove_file(self.dir.join(block.to_string())) } else { Ok(()) }
    }

    fn blocks_with_suffix(&self, ending: &str) -> BTreeSet<u64> {
        let entries = fs::read_dir(&self.dir).into_iter().flatten().flatten();
        entries.filter_map(|entry| entry.file_name().to_str()?.strip_suffix(ending)?.parse().ok()).collect()
    }

    /// The blocks with stored proofs.
    #[must_use]
    pub fn blocks(&self) -> BTreeSet<u64> {
        self.blocks_with_suffix("")
    }

    /// Writes the wanted proofs to `to`, and removes them from `wanted`. Newest first, so an owner's latest
    /// fee recipient change is served.
    ///
    /// # Errors
    /// `to` fails.
    pub fn give(&self, wanted: &mut Wanted, to: &mut dyn Write) -> io::Result<()> {
        let mut blocks = wanted.blocks();
        if wanted.lacks_recipients() {
            blocks.append(&mut self.blocks_with_suffix(FEE));
        }
        let all = blocks.into_iter().rev().flat_map(|block| self.of_block(block));
        all.filter(|proof| wanted.tick_off(proof)).try_for_each(|proof| write_proof(&proof, to))
    }

    /// Number and hash of the block in whose chain all proofs up to it were checked.
    #[must_use]
    pub fn anchor(&self) -> Option<(u64, Root)> {
        Decode::from_ssz_bytes(&fs::read(self.dir.join(ANCHOR)).ok()?).ok()
    }

    /// Sets the anchor block.
    ///
    /// # Errors
    /// File I/O fails.
    pub fn set_anchor(&self, block: (u64, Root)) -> io::Result<()> {
        self.replace(ANCHOR, &block.as_ssz_bytes())
    }

    /// Moves a file of unverified proofs here from the same file system. The larger of it and the stored one
    /// is kept; `stream` is always gone.
    ///
    /// # Errors
    /// I/O fails.
    pub fn adopt(&self, stream: &Path) -> io::Result<()> {
        let kept = self.dir.join(UNCHECKED);
        if stream.metadata()?.len() <= kept.metadata().map_or(0, |kept| kept.len()) {
            return fs::remove_file(stream);
        }
        self.create()?;
        fs::rename(stream, kept)
    }

    /// Reads any unverified proofs.
    #[must_use]
    pub fn unchecked(&self) -> Option<ProofReader<File>> {
        File::open(self.dir.join(UNCHECKED)).ok().map(ProofReader::new)
    }

    /// Deletes the unverified proofs, once useful ones are [put](Self::put).
    ///
    /// # Errors
    /// I/O fails.
    pub fn drop_unchecked(&self) -> io::Result<()> {
        let removed = fs::remove_file(self.dir.join(UNCHECKED));
        removed.or_else(|error| (error.kind() == io::ErrorKind::NotFound).then_some(()).ok_or(error))
    }
}
