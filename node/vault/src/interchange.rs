//! Import and export of the signing history as EIP-3076 interchange (format version 5), and a report on every share.
//!
//! Entries are per share key, since that is what signs; those of a validator's key pass to its share when that is armed.
//! Export writes one entry per share with its watermarks ("minimal"),
//! import raises watermarks and never lowers them, so importing twice, in any order, or something older, is harmless.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use store::HistoryDb;
use types::{Epoch, PublicKeyBytes, Root, Slot};

use crate::error::HistoryError;
use crate::history::{self, ChainClock, Tables, Watermarks, WatermarksRow};
use crate::rules::is_slashable_pair;

/// The version of the format.
pub const FORMAT_VERSION: &str = "5";

/// An interchange document.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Interchange {
    /// What it is about.
    pub metadata: Metadata,
    /// One entry per share; several entries of one share count together.
    pub data: Vec<Entry>,
}

/// Head of a document.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Metadata {
    /// Always [`FORMAT_VERSION`].
    pub interchange_format_version: String,
    /// The chain.
    pub genesis_validators_root: Root,
}

/// What one key signed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// The key.
    pub pubkey: PublicKeyBytes,
    /// Blocks.
    pub signed_blocks: Vec<SignedBlock>,
    /// Votes.
    pub signed_attestations: Vec<SignedAttestation>,
}

/// A block that was signed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignedBlock {
    /// Its slot.
    #[serde(with = "serde_utils::quoted_u64")]
    pub slot: Slot,
    /// Its signing root, when known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub signing_root: Option<Root>,
}

/// A vote that was signed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignedAttestation {
    /// Its source.
    #[serde(with = "serde_utils::quoted_u64")]
    pub source_epoch: Epoch,
    /// Its target.
    #[serde(with = "serde_utils::quoted_u64")]
    pub target_epoch: Epoch,
    /// Its signing root, when known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub signing_root: Option<Root>,
}

/// Why a document is not imported.
#[derive(Debug, thiserror::Error)]
pub enum ImportError {
    /// Another format.
    #[error("unsupported interchange format version {0}, expected 5")]
    Version(String),
    /// Another chain.
    #[error(
        "the interchange file has genesis validators root {found}, but the slashing protection database has {expected}"
    )]
    OtherChain {
        /// Of the document.
        found: Root,
        /// Of the history.
        expected: Root,
    },
    /// The history is not bound to a chain yet, so the document cannot be compared with it.
    #[error(
        "the slashing protection database is empty and has no genesis validators root yet: start the node once with its beacon node, then try again"
    )]
    Unbound,
    /// Nobody can have signed that yet. The share would refuse every duty until the time has come, which may be never.
    #[error(
        "the interchange file says that share {share} signed for epoch {found}, but the current epoch is {present}: check the file's \
         origin and this machine's clock"
    )]
    Future {
        /// Whose entry it is.
        share: PublicKeyBytes,
        /// What it says.
        found: Epoch,
        /// The epoch of the chain, by this machine's clock.
        present: Epoch,
    },
    /// The history failed; nothing was imported.
    #[error(transparent)]
    History(#[from] HistoryError),
}

impl From<store::StoreError> for ImportError {
    fn from(error: store::StoreError) -> Self {
        Self::History(error.into())
    }
}

/// Raises the watermarks of every share of a document, all in one transaction. Returns the number of shares. `now` is the present in Unix seconds: what is
/// beyond the next epoch is refused (watermarks of a share that was armed a moment ago are that far ahead).
///
/// # Errors
/// [`ImportError`]; nothing is changed then.
pub fn import(db: &HistoryDb, document: &Interchange, now: u64) -> Result<usize, ImportError> {
    history::bound_chain(db)?.ok_or(ImportError::Unbound)?;
    import_and_bind(db, document, now)
}

/// As [`import`], also before the first start: the history then belongs to the document's chain, and a node on another one refuses it.
///
/// # Errors
/// As [`import`].
pub fn import_and_bind(db: &HistoryDb, document: &Interchange, now: u64) -> Result<usize, ImportError> {
    let version = &document.metadata.interchange_format_version;
    if version != FORMAT_VERSION {
        return Err(ImportError::Version(version.clone()));
    }
    let found = document.metadata.genesis_validators_root;
    if let Some(expected) = history::bound_chain(db)?.filter(|expected| *expected != found) {
        return Err(ImportError::OtherChain { found, expected });
    }
    let mut highest: BTreeMap<PublicKeyBytes, Watermarks> = BTreeMap::new();
    for entry in &document.data {
        let watermarks = highest.entry(entry.pubkey).or_default();
        *watermarks = watermarks.raised_to(watermarks_of(entry));
    }
    refuse_future(&highest, &history::chain_clock(db)?, now)?;
    db.transact(|transaction| {
        let mut tables = Tables(transaction);
        tables.bind(found)?;
        for (share, watermarks) in &highest {
            let old = tables.watermarks(share)?;
            let unknown = WatermarksRow {
                armed: false,
                validator: PublicKeyBytes::default(),
                watermarks: Watermarks::default(),
            };
            let mut row = old.unwrap_or(unknown);
            row.watermarks = row.watermarks.raised_to(*watermarks);
            if old != Some(row) {
                tables.set_watermarks(share, &row)?;
            }
        }
        Ok::<(), HistoryError>(())
    })?;
    Ok(highest.len())
}

fn refuse_future(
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

fn watermarks_of(entry: &Entry) -> Watermarks {
    let votes = entry.signed_attestations.iter();
    let of_votes = votes.fold(Watermarks::default(), |watermarks, vote| Watermarks {
        source: watermarks.source.max(vote.source_epoch),
        target: watermarks.target.max(vote.target_epoch),
        slot: watermarks.slot,
    });
    let slot = entry.signed_blocks.iter().map(|block| block.slot).max().unwrap_or_default();
    Watermarks { slot, ..of_votes }
}

/// The document of a history.
///
/// # Errors
/// [`ImportError::Unbound`]; a failure of the history.
pub fn export(db: &HistoryDb) -> Result<Interchange, ImportError> {
    let genesis_validators_root = history::bound_chain(db)?.ok_or(ImportError::Unbound)?;
    Ok(Interchange::of_watermarks(
        genesis_validators_root,
        history::shares(db)?.into_iter().map(|(share, row)| (share, row.watermarks)),
    ))
}

impl Interchange {
    /// The minimal document of these shares.
    pub fn of_watermarks(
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

/// The chain a history is bound to, by its genesis validators root; `None` before a vault was first opened over it.
///
/// # Errors
/// A failure of the history.
pub fn chain(db: &HistoryDb) -> Result<Option<Root>, HistoryError> {
    history::bound_chain(db)
}

/// Everything the history holds about one share.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ShareReport {
    /// The share.
    pub share: PublicKeyBytes,
    /// The validator it was last armed for; absent when it is only known by import.
    pub validator: Option<PublicKeyBytes>,
    /// Whether it may sign.
    pub armed: bool,
    /// Highest source signed.
    pub source: Epoch,
    /// Highest target signed.
    pub target: Epoch,
    /// Highest block slot signed.
    pub slot: Slot,
    /// The latest votes, oldest target first.
    pub attestations: Vec<SignedAttestation>,
    /// Pairs of these votes that could be slashed for. There are none, ever; this is where it shows.
    pub slashable_pairs: usize,
}

/// The account of every share.
///
/// # Errors
/// A failure of the history.
pub fn show(db: &HistoryDb) -> Result<Vec<ShareReport>, HistoryError> {
    history::shares(db)?.into_iter().map(|(share, row)| account(db, share, &row)).collect()
}

fn account(db: &HistoryDb, share: PublicKeyBytes, row: &WatermarksRow) -> Result<ShareReport, HistoryError> {
    let votes = history::attestations(db, &share)?;
    let pair = |vote: &history::AttestationRecord| (vote.source, vote.target);
    let later = |index: usize| votes.iter().skip(index.saturating_add(1));
    let slashable = |(index, vote): (usize, &history::AttestationRecord)| {
        later(index).filter(|other| is_slashable_pair(pair(vote), pair(other))).count()
    };
    let attestation = |vote: &history::AttestationRecord| SignedAttestation {
        source_epoch: vote.source,
        target_epoch: vote.target,
        signing_root: Some(vote.root),
    };
    Ok(ShareReport {
        share,
        validator: row.known_validator(),
        armed: row.armed,
        source: row.watermarks.source,
        target: row.watermarks.target,
        slot: row.watermarks.slot,
        slashable_pairs: votes.iter().enumerate().map(slashable).sum(),
        attestations: votes.iter().map(attestation).collect(),
    })
}
