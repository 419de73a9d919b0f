//! Import and export of the signing history as EIP-3076 interchange (format version 5), and a report on every
//! share.
//!
//! Entries are keyed by share public key, since the share is what signs. An entry for a validator's public
//! key is applied to its share when the share is loaded for signing. Export writes one entry per share with
//! its watermarks (the "minimal" format). Import only raises watermarks, so it is safe to import twice, in
//! any order, or from an outdated file.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use store::HistoryDb;
use types::{Epoch, PublicKeyBytes, Root, Slot};

use crate::error::{HistoryError, Result};
use crate::history::{self, AttestationRecord, ChainClock, SlashingDbTxn, Watermarks, WatermarksRow};
use crate::rules::{VoteEpochs, is_slashable_pair};

/// The supported version of the EIP-3076 interchange format.
pub const FORMAT_VERSION: &str = "5";

/// An EIP-3076 interchange document.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Interchange {
    /// The EIP-3076 format version and the chain's genesis validators root.
    pub metadata: Metadata,
    /// The signing history, normally one entry per public key. Several entries for the same key are merged on
    /// import.
    pub data: Vec<Entry>,
}

/// The `metadata` object of an EIP-3076 interchange document.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Metadata {
    /// Always [`FORMAT_VERSION`].
    pub interchange_format_version: String,
    /// The chain.
    pub genesis_validators_root: Root,
}

/// One key's signed blocks and attestations in an EIP-3076 interchange document.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// The key.
    pub pubkey: PublicKeyBytes,
    /// Blocks.
    pub signed_blocks: Vec<SignedBlock>,
    /// Attestations.
    pub signed_attestations: Vec<SignedAttestation>,
}

/// A signed block in an EIP-3076 interchange document.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignedBlock {
    /// Its slot.
    #[serde(with = "serde_utils::quoted_u64")]
    pub slot: Slot,
    /// The signing root, if known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub signing_root: Option<Root>,
}

/// A signed attestation in an EIP-3076 interchange document.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignedAttestation {
    /// Its source.
    #[serde(with = "serde_utils::quoted_u64")]
    pub source_epoch: Epoch,
    /// Its target.
    #[serde(with = "serde_utils::quoted_u64")]
    pub target_epoch: Epoch,
    /// The signing root, if known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub signing_root: Option<Root>,
}

/// Why an EIP-3076 import or export failed.
#[derive(Debug, thiserror::Error)]
pub enum ImportError {
    /// The document has an unsupported format version.
    #[error("unsupported interchange format version {0}, expected 5")]
    Version(String),
    /// The document is for another chain.
    #[error(
        "the interchange file has genesis validators root {found}, but the slashing protection database has {expected}"
    )]
    OtherChain {
        /// The document's root.
        found: Root,
        /// The database's root.
        expected: Root,
    },
    /// The database has no genesis validators root yet to compare the document with.
    #[error(
        "the slashing protection database is empty and has no genesis validators root yet: start the node once with its beacon node, then try again"
    )]
    Unbound,
    /// The document has a signature for a future epoch. Importing it would block the share's duties until
    /// that epoch, possibly for ever.
    #[error(
        "the interchange file says that share {share} signed for epoch {found}, but the current epoch is {present}: check the file's \
         origin and this machine's clock"
    )]
    Future {
        /// The entry's public key.
        share: PublicKeyBytes,
        /// The entry's highest epoch.
        found: Epoch,
        /// The current epoch by this host's clock.
        present: Epoch,
    },
    /// The database failed, and nothing was imported.
    #[error(transparent)]
    History(#[from] HistoryError),
}

impl From<store::StoreError> for ImportError {
    fn from(error: store::StoreError) -> Self {
        Self::History(error.into())
    }
}

/// Imports an EIP-3076 document by raising watermarks, in one transaction, and returns the number of keys in
/// it. `now` is the current Unix time in seconds.
///
/// The document is refused if it has an entry later than the next epoch. The next epoch itself is allowed,
/// because this node sets a newly registered validator's watermarks to that epoch, and exports them.
///
/// # Errors
/// Any [`ImportError`]. The database is unchanged then.
pub fn import(db: &HistoryDb, document: &Interchange, now: u64) -> Result<usize, ImportError> {
    history::read_genesis_root(db)?.ok_or(ImportError::Unbound)?;
    import_and_set_genesis(db, document, now)
}

/// Imports an EIP-3076 document like [`import`], and binds a new database to the document's chain by storing
/// its genesis validators root. So it also works before the node's first start. A node on another chain then
/// refuses to open the database.
///
/// # Errors
/// As [`import`].
pub fn import_and_set_genesis(
    db: &HistoryDb,
    document: &Interchange,
    now: u64,
) -> Result<usize, ImportError> {
    let version = &document.metadata.interchange_format_version;
    if version != FORMAT_VERSION {
        return Err(ImportError::Version(version.clone()));
    }
    let found = document.metadata.genesis_validators_root;
    if let Some(expected) = history::read_genesis_root(db)?.filter(|expected| *expected != found) {
        return Err(ImportError::OtherChain { found, expected });
    }
    let mut highest: BTreeMap<PublicKeyBytes, Watermarks> = BTreeMap::new();
    for entry in &document.data {
        let watermarks = highest.entry(entry.pubkey).or_default();
        *watermarks = watermarks.fieldwise_max(highest_watermarks(entry));
    }
    refuse_future_watermarks(&highest, &history::read_chain_clock(db)?, now)?;
    SlashingDbTxn::transact(db, |tables| {
        tables.store_or_check_genesis(found)?;
        for (share, watermarks) in &highest {
            let old = tables.watermarks(share)?;
            let mut row = old.unwrap_or_default();
            row.watermarks = row.watermarks.fieldwise_max(*watermarks);
            tables.update_watermarks(share, old, row)?;
        }
        Ok(())
    })?;
    Ok(highest.len())
}

/// Returns an error if any watermark of an EIP-3076 import is more than one epoch ahead of the current epoch.
fn refuse_future_watermarks(
    highest: &BTreeMap<PublicKeyBytes, Watermarks>,
    clock: &ChainClock,
    now: u64,
) -> Result<(), ImportError> {
    let present = clock.epoch_at(now);
    for (share, watermarks) in highest {
        let found = watermarks.source.max(watermarks.target).max(clock.epoch_of(watermarks.slot));
        if found > present.next() {
            return Err(ImportError::Future { share: *share, found, present });
        }
    }
    Ok(())
}

/// Returns the highest source epoch, target epoch and block slot of an interchange entry.
fn highest_watermarks(entry: &Entry) -> Watermarks {
    let attestations = || entry.signed_attestations.iter();
    Watermarks {
        source: attestations().map(|signed| signed.source_epoch).max().unwrap_or_default(),
        target: attestations().map(|signed| signed.target_epoch).max().unwrap_or_default(),
        slot: entry.signed_blocks.iter().map(|block| block.slot).max().unwrap_or_default(),
    }
}

/// Exports the watermarks of all shares as an EIP-3076 interchange document.
///
/// # Errors
/// [`ImportError::Unbound`], or a database failure.
pub fn export(db: &HistoryDb) -> Result<Interchange, ImportError> {
    let genesis_validators_root = history::read_genesis_root(db)?.ok_or(ImportError::Unbound)?;
    let shares = history::read_shares(db)?.into_iter().map(|(share, row)| (share, row.watermarks));
    Ok(Interchange::from_watermarks(genesis_validators_root, shares))
}

impl Interchange {
    /// Builds an EIP-3076 document in the "minimal" format: one block and one attestation per share, at its
    /// watermarks.
    pub fn from_watermarks(
        genesis_validators_root: Root,
        shares: impl IntoIterator<Item = (PublicKeyBytes, Watermarks)>,
    ) -> Self {
        let entry = |(pubkey, watermarks): (PublicKeyBytes, Watermarks)| Entry {
            pubkey,
            signed_blocks: vec![SignedBlock { slot: watermarks.slot, signing_root: None }],
            signed_attestations: vec![SignedAttestation {
                source_epoch: watermarks.source,
                target_epoch: watermarks.target,
                signing_root: None,
            }],
        };
        let data = shares.into_iter().map(entry).collect();
        let interchange_format_version = FORMAT_VERSION.to_owned();
        Self { metadata: Metadata { interchange_format_version, genesis_validators_root }, data }
    }
}

/// Returns the genesis validators root of the chain that the database belongs to, or `None` if none is stored
/// yet.
///
/// # Errors
/// The database failed.
pub fn stored_genesis_root(db: &HistoryDb) -> Result<Option<Root>> {
    history::read_genesis_root(db)
}

/// A key share's watermarks and recent attestations, as reported to the operator.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ShareReport {
    /// The share.
    pub share: PublicKeyBytes,
    /// The share's validator; `None` if the share is known only from an EIP-3076 import.
    pub validator: Option<PublicKeyBytes>,
    /// Whether the database flags the key share as loaded for signing. The flag stays unset while the node
    /// still needs the current slot or the justified epoch to set the share's watermarks.
    pub armed: bool,
    /// The source watermark.
    pub source: Epoch,
    /// The target watermark.
    pub target: Epoch,
    /// The block slot watermark.
    pub slot: Slot,
    /// The recent attestations, in ascending order of target epoch.
    pub attestations: Vec<SignedAttestation>,
    /// Number of slashable pairs among `attestations`. It must always be zero, and is reported so that this
    /// can be audited.
    pub slashable_pairs: usize,
}

/// Returns a report for display on every key share in the slashing protection database: its watermarks and
/// recent attestations.
///
/// # Errors
/// The database failed.
pub fn share_reports(db: &HistoryDb) -> Result<Vec<ShareReport>> {
    history::read_shares(db)?.into_iter().map(|(share, row)| share_report(db, share, &row)).collect()
}

/// Returns a share's watermarks and recorded attestations, and counts the slashable pairs among them.
fn share_report(db: &HistoryDb, share: PublicKeyBytes, row: &WatermarksRow) -> Result<ShareReport> {
    let records = history::read_attestations(db, &share)?;
    let pair = |record: &AttestationRecord| VoteEpochs::new(record.source, record.target);
    let later = |index: usize| records.iter().skip(index.saturating_add(1));
    let slashable = |(index, record): (usize, &AttestationRecord)| {
        later(index).filter(|other| is_slashable_pair(pair(record), pair(other))).count()
    };
    let attestation = |record: &AttestationRecord| SignedAttestation {
        source_epoch: record.source,
        target_epoch: record.target,
        signing_root: Some(record.root),
    };
    Ok(ShareReport {
        share,
        validator: row.known_validator(),
        armed: row.armed,
        source: row.watermarks.source,
        target: row.watermarks.target,
        slot: row.watermarks.slot,
        slashable_pairs: records.iter().enumerate().map(slashable).sum(),
        attestations: records.iter().map(attestation).collect(),
    })
}
