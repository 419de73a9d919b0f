//! The registry's state at a block, outside a running node, for comparison and export.
//!
//! It has the operators, validators and owners: the data that the digest covers, equal on every honest node.
//! Data of a single operator (encrypted shares, signing history) is left out.

mod compare;
mod copy;
mod elsewhere;
mod error;
mod file;
mod restore;
mod summary;

use std::fmt;
use std::path::Path;

use execution::BlockRef;
use store::{RegistryDb, RegistryTable};
use types::rules::{Glamsterdam, NetworkRules};
use types::{Address, Epoch, Root};

use crate::error::RegistryError;
use crate::keeper::UNDO_BLOCKS;
use crate::state::State;
use crate::state::digest::RowsDigest;
use crate::storage::binding;
use crate::storage::db;
use crate::storage::reading::Reading;

pub use compare::{Difference, Differences};
pub use error::SnapshotError;
pub use summary::Summary;

/// A result whose error is a [`SnapshotError`], unless another is named.
type Result<T, E = SnapshotError> = std::result::Result<T, E>;

/// Identifies a registry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RegistryName {
    /// The network's name.
    pub network: String,
    /// Chain id.
    pub chain_id: u64,
    /// The contract.
    pub contract: Address,
}

impl RegistryName {
    /// From the rules.
    #[must_use]
    pub fn of(rules: &NetworkRules) -> Self {
        Self { network: rules.name.clone(), chain_id: rules.chain_id, contract: rules.contract }
    }

    /// Reads it from a database; `None` if not yet bound.
    fn of_database(db: &RegistryDb) -> Result<Option<Self>, RegistryError> {
        let fact = |name: &[u8]| db.get(RegistryTable::Binding, name);
        let (Some(network), Some(chain), Some(contract)) =
            (fact(binding::NETWORK)?, fact(binding::CHAIN_ID)?, fact(binding::CONTRACT)?)
        else {
            return Ok(None);
        };
        let layout = RegistryError::Layout { table: "binding" };
        let (Ok(network), Ok(chain), Ok(contract)) = (
            String::from_utf8(network),
            <[u8; 8]>::try_from(chain.as_slice()),
            Address::try_from(contract.as_slice()),
        ) else {
            return Err(layout);
        };
        Ok(Some(Self { network, chain_id: u64::from_le_bytes(chain), contract }))
    }
}

impl fmt::Display for RegistryName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { network, chain_id, contract } = self;
        write!(f, "network {network} (chain {chain_id}, contract {contract})")
    }
}

/// A block that a database can go back to.
struct Place {
    of: RegistryName,
    block: u64,
    block_hash: Option<Root>,
    /// The way back from its last block, in the order in which to apply it.
    undo: Vec<db::UndoRow>,
}

impl Place {
    fn find(db: &RegistryDb, block: Option<u64>) -> Result<Self> {
        let of = RegistryName::of_database(db)?.ok_or(SnapshotError::Empty)?;
        let BlockRef { number: newest, hash } = db::load_cursor(db)?.ok_or(SnapshotError::Empty)?;
        let wanted = block.unwrap_or(newest);
        if wanted > newest || wanted < newest.saturating_sub(UNDO_BLOCKS) {
            let oldest = newest.saturating_sub(UNDO_BLOCKS);
            return Err(SnapshotError::Block { wanted, oldest, newest });
        }
        let known = db::load_undo_index(db)?;
        let mut undo = Vec::new();
        for (number, _) in known.range(wanted.saturating_add(1)..).rev() {
            undo.extend(db::load_undo(db, *number)?.rows.into_iter().rev());
        }
        let block_hash = if wanted == newest { Some(hash) } else { known.get(&wanted).copied() };
        Ok(Self { of, block: wanted, block_hash, undo })
    }
}

/// The state of the registry at a block.
#[derive(Clone, Debug)]
pub struct Snapshot {
    /// Network, contract.
    pub of: RegistryName,
    /// The last block included.
    pub block: u64,
    /// The block's hash; `None` for an earlier block without events: a data directory does not keep its hash.
    pub block_hash: Option<Root>,
    state: State,
    /// How a data directory was read, if it says so.
    reading: Option<Reading>,
}

impl Snapshot {
    /// Reads a data directory, even of a running node, at its last applied block or one of the 256 before.
    /// The directory is not modified.
    ///
    /// # Errors
    /// [`SnapshotError`]
    pub fn of_data_folder(dir: &Path, block: Option<u64>) -> Result<Self> {
        copy::with(dir, |db| Self::of_database(db, block))
    }

    fn of_database(db: &RegistryDb, block: Option<u64>) -> Result<Self> {
        let Place { of, block, block_hash, undo } = Place::find(db, block)?;
        let mut state = db::load_state(db)?;
        for row in &undo {
            let change = db::undo_change(&state, row)?;
            state.apply_change(&change);
        }
        let reading = db::load_cursor(db)?.map(|cursor| Reading::stored(db, cursor)).transpose()?.flatten();
        Ok(Self { reading, ..Self::new(of, block, block_hash, state) })
    }

    fn new(of: RegistryName, block: u64, block_hash: Option<Root>, mut state: State) -> Self {
        state.shares = Default::default();
        Self { of, block, block_hash, state, reading: None }
    }

    /// The rules with which to read the chain for a comparison: the node has its beacon nodes' time of the
    /// fork, which may differ from the built-in one. They are fit for nothing else.
    #[must_use]
    pub fn rules_for_comparison(&self, mut rules: NetworkRules) -> NetworkRules {
        if let Some(reading) = &self.reading {
            rules.glamsterdam = reading.proofs_from.map_or(Glamsterdam::Never, |_| Glamsterdam::At(Epoch(0)));
            rules.genesis_time = reading.proofs_from;
        }
        rules
    }

    /// State digest, equal on every honest node.
    #[must_use]
    pub fn digest(&self) -> Root {
        RowsDigest::of(&self.state).at(self.block)
    }

    /// How many operators are registered.
    #[must_use]
    pub fn operators(&self) -> usize {
        self.state.operators.len()
    }

    /// How many validators are registered.
    #[must_use]
    pub fn validators(&self) -> usize {
        self.state.validators.len()
    }

    /// How many accounts have registered validators, or chosen a fee recipient.
    #[must_use]
    pub fn owners(&self) -> usize {
        self.state.owners.len()
    }
}
