//! The newest contract events that took effect on the present branch, and the registrations that were
//! refused, for the event log.
//!
//! They are committed with the rows and the cursor, dropped when their block is undone, and replaced by a
//! resync. The event log reconciles itself with them, so no crash between the two databases loses or
//! duplicates an event.
//!
//! **Bound**: [`KEPT`] events; the oldest blocks are dropped first, advancing [`Activity::first_block`].
//! Anybody can cause that many within a few blocks, so recent registrations and removals stay longer, for
//! [`Activity::moves`]: [`EARLIER_KEPT`] more.

use std::collections::BTreeMap;
use std::sync::Arc;

use alloy_primitives::U256;
use contracts_abi::RegistryEvent;
use execution::BlockRef;
use keyshares::Registration;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use store::{Batch, RegistryDb, RegistryTable};
use types::rules::ShareLayout;
use types::{Address, OperatorId, PublicKeyBytes, Root};

use crate::error::RegistryError;
use crate::state::apply::{Applied, Malformed, Outcome};
use crate::state::changes;
use crate::storage::db::LogPlace;

/// Most events retained.
pub(crate) const KEPT: usize = 20_000;
/// Extra registrations and removals retained.
const EARLIER_KEPT: usize = 100_000;
/// Age limit of extra events, in blocks: over a moved validator's 256-epoch wait.
const EARLIER_BLOCKS: u64 = 10_000;
/// Rows of the cursor table.
const SPAN: &[u8] = b"activity";
const REPAIR: &[u8] = b"repair";
const UNKNOWN: &[u8] = b"unknown";
/// Prefixes, in the cursor table, under which stored registries have refusals and declared fees.
const STORED_APART: [&[u8]; 2] = [b"event/", b"refusal/"];
/// Prefix, in the cursor table, of [`Activity::earlier`].
const EARLIER: &[u8] = b"earlier/";
const LAYOUT: RegistryError = RegistryError::Layout { table: "activity" };

/// The newest contract events. Cheap to clone.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Activity {
    /// Events of earlier blocks are not kept.
    pub first_block: u64,
    /// The highest block that was ever read, on any branch. An event from `first_block` up to here that is
    /// not in `entries` is not in the chain.
    pub highest_block: u64,
    /// The events, in the order of the chain.
    pub entries: Arc<BTreeMap<LogPlace, Arc<Entry>>>,
    /// The recent registrations and removals before `first_block`.
    pub earlier: Arc<BTreeMap<LogPlace, Arc<Entry>>>,
    /// The latest correction of the state by a resync.
    pub repair: Option<Arc<Repair>>,
    /// The topic and block of the latest event that was not known when it was read.
    pub unknown: Option<(Root, u64)>,
    /// This branch's finalized block; `None` until an execution client reports it in this process.
    pub finalized: Option<Finalized>,
    /// Whether all blocks were verified against their headers, so no event is missing. Set when published.
    pub is_proven: bool,
}

/// How far the chain is finalized.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Finalized {
    /// The newest block both synced and finalized.
    pub block: u64,
    /// Its time, in Unix seconds.
    pub time: u64,
}

/// One contract event.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// The hash of its block.
    pub block_hash: Root,
    /// The time of its block in Unix seconds; an upper limit while the history is not proven.
    pub time: u64,
    /// What it did.
    pub action: Action,
}

/// What a contract event did.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[allow(missing_docs, reason = "names and fields are those of `RegistryEvent`")]
pub enum Action {
    OperatorAdded { operator: OperatorId, owner: Address, fee: U256 },
    OperatorRemoved { operator: OperatorId },
    OperatorFeeDeclared { operator: OperatorId, owner: Address, fee: U256 },
    OperatorFeeExecuted { operator: OperatorId, owner: Address, fee: U256 },
    ValidatorAdded { validator: PublicKeyBytes, owner: Address, operators: Vec<OperatorId> },
    ValidatorRemoved { validator: PublicKeyBytes, owner: Address, operators: Vec<OperatorId> },
    ValidatorExited { validator: PublicKeyBytes, owner: Address, operators: Vec<OperatorId> },
    ClusterLiquidated { owner: Address, operators: Vec<OperatorId> },
    ClusterReactivated { owner: Address, operators: Vec<OperatorId> },
    FeeRecipientUpdated { owner: Address, recipient: Address },
    ValidatorRefused(Box<Refused>),
}

/// A registration that the contract accepted and charges for, but that nodes ignore.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Refused {
    /// `None` if the key has the wrong length.
    pub validator: Option<PublicKeyBytes>,
    /// The account that registered it.
    pub owner: Address,
    /// The operators that it names.
    pub operators: Vec<OperatorId>,
    /// The rule that it breaks.
    pub reason: RefusalReason,
    /// It is of an unknown kind, and yet has the key's signature. Stored refusals may lack this.
    #[serde(default)]
    pub proves_key: bool,
}

/// The rule that a registration breaks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RefusalReason {
    /// Its committee is invalid.
    Committee,
    /// Its shares have the wrong length.
    SharesLength,
    /// It is not signed for this owner and nonce.
    Signature,
    /// Another owner has the validator.
    OtherOwner,
    /// It lacks the proofs that Glamsterdam requires.
    ProofsMissing,
    /// It has proofs before Glamsterdam.
    ProofsTooEarly,
    /// A key or signature is no valid point.
    Encoding,
    /// Its share keys do not interpolate.
    ShareKeys,
    /// A proof of possession does not verify.
    Proof,
    /// An operator has one of its share keys for another validator.
    ShareKeyTaken,
}

impl RefusalReason {
    /// Whether a later format would be refused so. An earlier format, or a wrong nonce, is the owner's fault.
    #[must_use]
    pub const fn is_unknown_kind(self) -> bool {
        matches!(self, Self::SharesLength | Self::ProofsTooEarly)
    }

    /// Its name in events, and advice to the owner.
    #[must_use]
    pub const fn describe(self) -> (&'static str, &'static str) {
        match self {
            Self::OtherOwner => (
                "other_owner",
                "another owner has registered this validator: remove this registration, then use `capstan validator move`",
            ),
            Self::Signature => (
                "signature",
                "the shares are not signed for this owner and its next nonce: remove the validator, and register new shares",
            ),
            Self::SharesLength => (
                "shares_length",
                "the shares have the wrong length for these operators: remove the validator, and register new shares",
            ),
            Self::Committee => (
                "committee",
                "the committee is not 4, 7, 10 or 13 known operators: remove the validator, and register it with other operators",
            ),
            Self::ProofsMissing => (
                "shares_length",
                "the shares lack the proofs that the fork Glamsterdam requires: remove the validator, and register shares from an up-to-date tool",
            ),
            Self::ProofsTooEarly => (
                "shares_length",
                "the shares have proofs, which are not valid before the fork Glamsterdam: remove the validator, and register new shares",
            ),
            Self::Encoding => (
                "proof",
                "a key, the signature or a proof is not a valid point: remove the validator, and register new shares",
            ),
            Self::ShareKeys => (
                "share_keys",
                "the share keys do not interpolate to the validator's key: remove the validator, and register new shares",
            ),
            Self::Proof => (
                "proof",
                "a share's proof is not for this chain, contract, owner and nonce: remove the validator, and register new shares",
            ),
            Self::ShareKeyTaken => (
                "share_key_taken",
                "another validator is registered with one of these share keys: remove this registration, and register new shares",
            ),
        }
    }

    /// `None` unless all nodes refuse a registration for `why`.
    const fn of(why: Malformed) -> Option<Self> {
        match why {
            Malformed::CommitteeEmpty
            | Malformed::CommitteeTooLarge
            | Malformed::CommitteeSize
            | Malformed::CommitteeDuplicate
            | Malformed::CommitteeUnknown => Some(Self::Committee),
            Malformed::SharesLength => Some(Self::SharesLength),
            Malformed::ProofsMissing => Some(Self::ProofsMissing),
            Malformed::ProofsTooEarly => Some(Self::ProofsTooEarly),
            Malformed::Signature => Some(Self::Signature),
            Malformed::Encoding => Some(Self::Encoding),
            Malformed::ShareKeys => Some(Self::ShareKeys),
            Malformed::Proof => Some(Self::Proof),
            Malformed::ShareKeyTaken => Some(Self::ShareKeyTaken),
            Malformed::OtherOwner => Some(Self::OtherOwner),
            Malformed::Undecodable
            | Malformed::OperatorExists
            | Malformed::OperatorKeyTaken
            | Malformed::OperatorUnknown
            | Malformed::OwnShare
            | Malformed::ValidatorUnknown => None,
        }
    }
}

/// What a resync corrected. The cause may be older than [`Activity::first_block`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Repair {
    /// The block of the correction.
    pub block: u64,
    /// Its hash.
    pub block_hash: Root,
    /// Validators that were missing, gone or different.
    pub validators: usize,
    /// Operators changed.
    pub operators: usize,
    /// Owners with another fee recipient or nonce.
    pub owners: usize,
}

impl Action {
    /// Returns an event's effect, if any. It is the same for every operator: a validator is registered even
    /// if our share is unusable.
    pub(crate) fn of(event: &RegistryEvent, applied: &Applied) -> Option<Self> {
        let outcome = applied.outcome;
        let ids = |ids: &[u64]| ids.iter().copied().map(OperatorId).collect();
        let key = |key: &[u8]| PublicKeyBytes::try_from(key).ok();
        if let Outcome::Skipped(why) = outcome
            && why != Malformed::OwnShare
        {
            let RegistryEvent::ValidatorAdded { owner, operator_ids, public_key, shares, .. } = event else {
                return None;
            };
            let reason = RefusalReason::of(why)?;
            let nonce = applied.nonce();
            let layout = ShareLayout::Plain;
            let registration =
                Registration { owner: *owner, nonce, operator_ids, public_key, shares, layout };
            return Some(Self::ValidatorRefused(Box::new(Refused {
                validator: key(public_key),
                owner: *owner,
                operators: ids(operator_ids),
                reason,
                proves_key: reason.is_unknown_kind() && registration.proves_key(),
            })));
        }
        Some(match event {
            // A cluster without validators has no row that could change.
            RegistryEvent::ClusterLiquidated { owner, operator_ids, .. } => {
                Self::ClusterLiquidated { owner: *owner, operators: ids(operator_ids) }
            }
            RegistryEvent::ClusterReactivated { owner, operator_ids, .. } => {
                Self::ClusterReactivated { owner: *owner, operators: ids(operator_ids) }
            }
            _ if outcome == Outcome::Unchanged => return None,
            RegistryEvent::OperatorAdded { operator_id, owner, fee, .. } => {
                Self::OperatorAdded { operator: OperatorId(*operator_id), owner: *owner, fee: *fee }
            }
            RegistryEvent::OperatorRemoved { operator_id } => {
                Self::OperatorRemoved { operator: OperatorId(*operator_id) }
            }
            RegistryEvent::OperatorFeeDeclared { operator_id, owner, fee } => {
                Self::OperatorFeeDeclared { operator: OperatorId(*operator_id), owner: *owner, fee: *fee }
            }
            RegistryEvent::OperatorFeeExecuted { operator_id, owner, fee } => {
                Self::OperatorFeeExecuted { operator: OperatorId(*operator_id), owner: *owner, fee: *fee }
            }
            RegistryEvent::ValidatorAdded { owner, operator_ids, public_key, .. } => Self::ValidatorAdded {
                validator: key(public_key)?,
                owner: *owner,
                operators: ids(operator_ids),
            },
            RegistryEvent::ValidatorRemoved { owner, operator_ids, public_key, .. } => {
                Self::ValidatorRemoved {
                    validator: key(public_key)?,
                    owner: *owner,
                    operators: ids(operator_ids),
                }
            }
            RegistryEvent::ValidatorExited { owner, operator_ids, public_key } => Self::ValidatorExited {
                validator: key(public_key)?,
                owner: *owner,
                operators: ids(operator_ids),
            },
            RegistryEvent::FeeRecipientAddressUpdated { owner, recipient } => {
                Self::FeeRecipientUpdated { owner: *owner, recipient: *recipient }
            }
            RegistryEvent::ClusterDeposited { .. }
            | RegistryEvent::ClusterWithdrawn { .. }
            | RegistryEvent::ClusterMigratedToEth { .. }
            | RegistryEvent::ClusterBalanceUpdated { .. }
            | RegistryEvent::Ignored { .. } => return None,
        })
    }
}

impl Activity {
    /// The topic and block of the latest event that this version does not know.
    #[must_use]
    pub fn unknown_event(&self) -> Option<(Root, u64)> {
        self.unknown.filter(|(topic, _)| !contracts_abi::is_known_topic(topic))
    }

    /// Loads the stored events. A registry of an older version, or from a snapshot, has none up to its
    /// cursor.
    pub(crate) fn load(db: &RegistryDb, cursor: Option<BlockRef>) -> Result<Self, RegistryError> {
        let (first_block, highest_block) = match db.get(RegistryTable::Cursor, SPAN)? {
            Some(bytes) => decode(&bytes)?,
            None => cursor.map_or((0, 0), |cursor| (cursor.number.saturating_add(1), cursor.number)),
        };
        let repair = db.get(RegistryTable::Cursor, REPAIR)?.map(|bytes| decode(&bytes)).transpose()?;
        let read = |table, prefix: &[u8]| {
            let mut entries = BTreeMap::<LogPlace, Arc<Entry>>::new();
            db.visit::<RegistryError>(table, prefix, |key, value| {
                let place = key.strip_prefix(prefix).and_then(LogPlace::from_key).ok_or(LAYOUT)?;
                entries.insert(place, Arc::new(decode(value)?));
                Ok(())
            })
            .map(|()| entries)
        };
        let mut entries = BTreeMap::new();
        for prefix in STORED_APART {
            entries.extend(read(RegistryTable::Cursor, prefix)?);
        }
        entries.extend(read(RegistryTable::Activity, &[])?);
        Ok(Self {
            first_block,
            highest_block,
            entries: Arc::new(entries),
            earlier: Arc::new(read(RegistryTable::Cursor, EARLIER)?),
            repair: repair.map(Arc::new),
            unknown: db
                .get(RegistryTable::Cursor, UNKNOWN)?
                .map(|bytes| decode(&bytes))
                .transpose()?
                .flatten(),
            finalized: None,
            is_proven: false,
        })
    }

    /// Replaces these events with those of a resync.
    pub(crate) fn replaced_by(&self, other: &Self, repair: Option<Repair>) -> Self {
        Self {
            highest_block: self.highest_block,
            repair: repair.map(Arc::new).or_else(|| self.repair.clone()),
            ..other.clone()
        }
    }

    /// Moves to block `end`, forwards with `new` events or backwards.
    pub(crate) fn move_to(&mut self, end: u64, new: Vec<(LogPlace, Arc<Entry>)>) {
        self.highest_block = self.highest_block.max(end);
        self.first_block = self.first_block.min(end.saturating_add(1));
        self.unknown.take_if(|(_, block)| *block > end);
        let recent = end.saturating_sub(EARLIER_BLOCKS)..self.first_block;
        let ends = [self.earlier.first_key_value(), self.earlier.last_key_value()];
        if ends.into_iter().flatten().any(|(place, _)| !recent.contains(&place.block)) {
            Arc::make_mut(&mut self.earlier).retain(|place, _| recent.contains(&place.block));
        }
        if new.is_empty() && self.entries.last_key_value().is_none_or(|(last, _)| last.block <= end) {
            return;
        }
        let entries = Arc::make_mut(&mut self.entries);
        entries.retain(|place, _| place.block <= end);
        entries.extend(new);
        if let Some(surplus) = entries.keys().nth_back(KEPT) {
            self.first_block = surplus.block.saturating_add(1);
            let kept = entries.split_off(&LogPlace { block: self.first_block, index: 0 });
            let stays = |(place, entry): &(LogPlace, Arc<Entry>)| {
                place.block >= recent.start
                    && matches!(entry.action, Action::ValidatorAdded { .. } | Action::ValidatorRemoved { .. })
            };
            let earlier = Arc::make_mut(&mut self.earlier);
            earlier.extend(std::mem::replace(entries, kept).into_iter().filter(stays));
            while earlier.len() > EARLIER_KEPT {
                earlier.pop_first();
            }
        }
    }

    /// Writes what differs from the `stored` state.
    pub(crate) fn put(&self, stored: &Self, batch: &mut Batch<RegistryTable>) -> Result<(), RegistryError> {
        batch.put(RegistryTable::Cursor, SPAN, encode(&(self.first_block, self.highest_block))?);
        if let Some(repair) = self.repair.as_deref().filter(|_| self.repair != stored.repair) {
            batch.put(RegistryTable::Cursor, REPAIR, encode(repair)?);
        }
        if self.unknown != stored.unknown {
            batch.put(RegistryTable::Cursor, UNKNOWN, encode(&self.unknown)?);
        }
        if !Arc::ptr_eq(&self.earlier, &stored.earlier) {
            for changed in changes(&stored.earlier, &self.earlier) {
                let key = [EARLIER, &changed.key.key()].concat();
                if let Some(entry) = changed.after {
                    batch.put(RegistryTable::Cursor, key, encode(&*entry)?);
                } else {
                    batch.remove(RegistryTable::Cursor, key);
                }
            }
        }
        if Arc::ptr_eq(&self.entries, &stored.entries) {
            return Ok(());
        }
        for changed in changes(&stored.entries, &self.entries) {
            let key = changed.key.key();
            let may_be_apart = |entry: &Arc<Entry>| {
                matches!(entry.action, Action::ValidatorRefused(_) | Action::OperatorFeeDeclared { .. })
            };
            if changed.before.as_ref().is_some_and(may_be_apart) {
                for prefix in STORED_APART {
                    batch.remove(RegistryTable::Cursor, [prefix, &key].concat());
                }
            }
            match changed.after {
                Some(entry) => batch.put(RegistryTable::Activity, key, encode(&*entry)?),
                None => batch.remove(RegistryTable::Activity, key),
            }
        }
        Ok(())
    }
}

fn encode(value: &impl Serialize) -> Result<Vec<u8>, RegistryError> {
    serde_json::to_vec(value).map_err(|_| LAYOUT)
}

fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, RegistryError> {
    serde_json::from_slice(bytes).map_err(|_| LAYOUT)
}
