//! The signing pause after a slashing or a double vote ("brake"). This node then signs no attestation or
//! block for any validator of the same owner: until an epoch, or until the node's operator releases the
//! pause. A pause with an end also opens a [watch](crate::watch) on each of the owner's validators.
//!
//! A validator is slashed once, but can vote twice in any epoch. So a pause for a double vote is replaced by
//! that for a later one or for a slashing. Of two copies of one pause, from a backup or a standby group, the
//! released one wins, and else the longer. A pause takes effect as soon as it is in memory, even if it cannot
//! be stored yet. The vault does not know the owners of shares, so its caller must check
//! [`Vault::is_owner_paused`].
//!
//! **Bound**: one row for each validator of this operator that has caused a pause.

use std::collections::BTreeMap;

use parking_lot::{Mutex, MutexGuard};
use serde::{Deserialize, Serialize};
use store::{HistoryDb, HistoryTable};
use types::{Address, Epoch, PublicKeyBytes};

use crate::error::{HistoryError, Result};
use crate::group::ReplicatedRow;
use crate::history::{SlashingDbTxn, read_rows};
use crate::vault::Vault;

/// Database key prefix of the pauses. The rest of the key is the owner's address and the validator's public
/// key. The value is one byte, 1 once the pause is released and otherwise 0, followed by the epoch of its end
/// if it has one. After a double vote that byte is 3 or 2, and its [`DoubleVoteEpochs`] come before the end.
const PREFIX: &[u8] = b"brake/";
/// First key byte of the rows that record a signing pause after a slashing, in the etcd database that active
/// and standby nodes share. The owner's address and the slashed validator's public key follow it.
pub(crate) const SHARED: u8 = b'b';

/// The epochs whose double votes a pause answers. Only a later one shows that the pause has not helped.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DoubleVoteEpochs {
    /// The epoch of the double vote that caused the pause.
    pub first: Epoch,
    /// The last epoch of the pause. While it waits for a release, the same as `first`.
    pub last: Epoch,
}

/// A signing pause. Because `validator` was slashed or has voted twice, no attestation or block is signed for
/// any validator of `owner`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SlashingPause {
    /// The owner whose validators may not attest or propose.
    pub owner: Address,
    /// The validator that has caused it.
    pub validator: PublicKeyBytes,
    /// Whether the node's operator has manually ended this pause, so that the slashing no longer blocks
    /// signing.
    pub is_released: bool,
    /// The first epoch after the pause. `None` if only a release ends it, or has ended it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<Epoch>,
    /// `None` if the validator was slashed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub double_vote: Option<DoubleVoteEpochs>,
}

impl SlashingPause {
    /// Returns `true` if the pause applies in `epoch`.
    #[must_use]
    pub fn holds_in(&self, epoch: Epoch) -> bool {
        !self.is_released && self.until.is_none_or(|until| epoch < until)
    }

    /// Returns `true` if it holds, and only a release can end it.
    const fn awaits_release(&self) -> bool {
        !self.is_released && self.until.is_none()
    }

    /// Returns `true` if the validator's double vote in `epoch` calls for no further pause.
    fn answers_double_vote(&self, epoch: Epoch) -> bool {
        self.awaits_release() || self.double_vote.is_none_or(|answered| epoch <= answered.last)
    }

    /// Returns this pause as released, with the double votes up to `now` answered.
    fn released_in(self, now: Epoch) -> Self {
        let double_vote =
            self.double_vote.map(|epochs| DoubleVoteEpochs { last: epochs.last.max(now), ..epochs });
        Self { is_released: true, until: None, double_vote, ..self }
    }

    /// Returns `true` if a merge keeps this state of a pause and drops the `other`.
    fn outranks(&self, other: &Self) -> bool {
        self.rank() > other.rank()
    }

    /// The later pause ranks higher, then the released one, then the longer.
    fn rank(&self) -> (Epoch, bool, Epoch) {
        let never = Epoch(u64::MAX);
        let last_answered = self.double_vote.map_or(never, |epochs| epochs.last);
        (last_answered, self.is_released, self.until.unwrap_or(never))
    }

    fn encode(&self) -> Vec<u8> {
        let kind = if self.double_vote.is_some() { 2 } else { 0 };
        let answered = self.double_vote.into_iter().flat_map(|epochs| [epochs.first, epochs.last]);
        let epochs = answered.chain(self.until).flat_map(|epoch| epoch.get().to_le_bytes());
        [kind + u8::from(self.is_released)].into_iter().chain(epochs).collect()
    }

    /// Returns the database key of this pause: `prefix`, then the owner, then the slashed validator.
    fn db_key(&self, prefix: &[u8]) -> Vec<u8> {
        [prefix, self.owner.as_slice(), &self.validator.0[..]].concat()
    }

    /// Decodes a stored signing pause after a slashing. `key_suffix` is the row's key without its
    /// prefix.
    pub(crate) fn decode(key_suffix: &[u8], value: &[u8]) -> Option<Self> {
        let (owner, validator) = key_suffix.split_first_chunk::<20>()?;
        let (kind, epochs) = value.split_first()?;
        let (epochs, []) = epochs.as_chunks() else { return None };
        let epochs: Vec<_> = epochs.iter().map(|bytes| Epoch(u64::from_le_bytes(*bytes))).collect();
        let (double_vote, end) = match (kind, epochs.as_slice()) {
            (0 | 1, end) => (None, end),
            (2 | 3, [first, last, end @ ..]) => (Some(DoubleVoteEpochs { first: *first, last: *last }), end),
            _ => return None,
        };
        let is_released = matches!(kind, 1 | 3);
        let until = match end {
            [] => None,
            [until] if !is_released => Some(*until),
            _ => return None,
        };
        let validator = validator.try_into().ok()?;
        Some(Self { owner: Address::from(*owner), validator, is_released, until, double_vote })
    }

    /// Encodes this pause as a row of the etcd database that an operator's active and standby nodes share.
    pub(crate) fn to_etcd_row(self) -> ReplicatedRow {
        ReplicatedRow { key: self.db_key(&[SHARED]), value: self.encode() }
    }
}

/// The pauses by owner and validator.
type States = BTreeMap<(Address, PublicKeyBytes), SlashingPause>;

/// The in-memory set of signing pauses after slashings, including those not yet written to the
/// database.
#[derive(Default)]
pub(crate) struct SlashingPauses(Mutex<States>);

impl SlashingPauses {
    /// Loads the signing pauses after slashings from the database into memory.
    pub(crate) fn load(db: &HistoryDb) -> Result<Self> {
        let brakes = Self::default();
        brakes.merge(&read_pauses(db)?);
        Ok(brakes)
    }

    /// Adds signing pauses after slashings to the in-memory set. A released pause stays released.
    fn merge(&self, brakes: &[SlashingPause]) {
        let mut states = self.lock();
        for brake in brakes {
            let state = states.entry((brake.owner, brake.validator)).or_insert(*brake);
            if brake.outranks(state) {
                *state = *brake;
            }
        }
    }

    /// Returns an owner's pauses.
    pub(crate) fn of_owner(&self, owner: Address) -> Vec<SlashingPause> {
        let keys = (owner, PublicKeyBytes([0; 48]))..=(owner, PublicKeyBytes([0xff; 48]));
        self.lock().range(keys).map(|(_, pause)| *pause).collect()
    }

    fn lock(&self) -> MutexGuard<'_, States> {
        self.0.lock()
    }
}

/// Reads all signing pauses after slashings from the database, including released ones.
///
/// # Errors
/// The database cannot be read, or has a malformed row.
pub fn read_pauses(db: &HistoryDb) -> Result<Vec<SlashingPause>> {
    read_rows(db, HistoryTable::Binding, PREFIX, decode_row)
}

fn decode_row(key: &[u8], value: &[u8]) -> Result<SlashingPause> {
    let brake = key.strip_prefix(PREFIX).and_then(|name| SlashingPause::decode(name, value));
    brake.ok_or(HistoryError::Layout { table: "binding" })
}

impl SlashingDbTxn<'_, '_> {
    /// Stores a signing pause after a slashing, unless the stored one is as long or released. Returns `true`
    /// if the row was written.
    pub(crate) fn merge_pause(&mut self, brake: &SlashingPause) -> Result<bool> {
        let key = brake.db_key(PREFIX);
        let stored = self.0.get(HistoryTable::Binding, &key)?.map(|value| decode_row(&key, &value));
        let is_later = stored.transpose()?.is_none_or(|stored| brake.outranks(&stored));
        if is_later {
            self.0.put(HistoryTable::Binding, &key, &brake.encode())?;
        }
        Ok(is_later)
    }
}

impl Vault {
    /// Returns `true` if no validator of `owner` may attest or propose in `epoch`, because one of them was
    /// slashed or has voted twice. Does no I/O.
    #[must_use]
    pub fn is_owner_paused(&self, owner: Address, epoch: Epoch) -> bool {
        self.brakes.of_owner(owner).iter().any(|pause| pause.holds_in(epoch))
    }

    /// Returns all signing pauses after slashings, including released ones, sorted by owner and
    /// validator. Does no I/O.
    #[must_use]
    pub fn slashing_pauses(&self) -> Vec<SlashingPause> {
        self.brakes.lock().values().copied().collect()
    }

    /// Pauses attestations and blocks for all validators of `owner`, because `validator` was slashed: before
    /// the epoch `until`, or else until a release. The pause is only in memory until [`Self::save_pauses`] is
    /// called. Returns `false` if this validator's slashing has caused a pause before, even one that is over.
    pub fn pause_owner(&self, owner: Address, validator: PublicKeyBytes, until: Option<Epoch>) -> bool {
        let mut states = self.brakes.lock();
        let earlier = states.get(&(owner, validator));
        if earlier.is_some_and(|pause| pause.double_vote.is_none()) {
            return false;
        }
        // The pause for a double vote may be from before a change of the setting, which releases nothing.
        let until = until.filter(|_| !earlier.is_some_and(SlashingPause::awaits_release));
        let pause = SlashingPause { owner, validator, is_released: false, until, double_vote: None };
        states.insert((owner, validator), pause);
        true
    }

    /// As [`Self::pause_owner`], because `validator` has voted twice in `epoch`. Returns `false` if an
    /// earlier pause has answered that.
    pub fn pause_after_double_vote(
        &self,
        owner: Address,
        validator: PublicKeyBytes,
        epoch: Epoch,
        until: Option<Epoch>,
    ) -> bool {
        if self.has_answered_double_vote(owner, validator, epoch) {
            return false;
        }
        let last = until.map_or(epoch, |until| until.saturating_sub(1));
        let double_vote = Some(DoubleVoteEpochs { first: epoch, last });
        self.brakes.merge(&[SlashingPause { owner, validator, is_released: false, until, double_vote }]);
        true
    }

    /// Returns `true` if the validator's double vote in `epoch` would cause no pause: it is from before the
    /// end of the validator's last one, or the validator was slashed. Does no I/O.
    #[must_use]
    pub fn has_answered_double_vote(&self, owner: Address, validator: PublicKeyBytes, epoch: Epoch) -> bool {
        self.brakes.lock().get(&(owner, validator)).is_some_and(|pause| pause.answers_double_vote(epoch))
    }

    /// Saves the signing pauses after slashings that so far exist only in memory to the database.
    ///
    /// # Errors
    /// A database failure, or [`HistoryError::Fenced`]. The pauses still apply until the process ends.
    pub fn save_pauses(&self) -> Result<()> {
        let mut unsaved = self.slashing_pauses();
        if !unsaved.is_empty() {
            let stored = read_pauses(&self.history)?;
            unsaved.retain(|brake| !stored.contains(brake));
        }
        self.write_pauses(&unsaved)
    }

    /// Reloads the signing pauses after slashings and the watches from the database, to pick up those that
    /// other nodes of the standby group wrote. Call it before this node starts to sign for the group.
    ///
    /// # Errors
    /// The database failed.
    pub fn load_pauses_and_watches(&self) -> Result<()> {
        self.brakes.merge(&read_pauses(&self.history)?);
        self.watches.reload(&self.history)
    }

    /// Ends those of an owner's signing pauses that wait for a release, and stores that. Returns the
    /// validators that had caused the pauses. Their double votes up to the epoch `now` cause no other.
    ///
    /// # Errors
    /// A database failure, or [`HistoryError::Fenced`]. The pauses then still apply.
    pub fn release_pauses(&self, owner: Address, now: Epoch) -> Result<Vec<PublicKeyBytes>> {
        self.release_pauses_if(now, |brake| brake.owner == owner && brake.until.is_none())
    }

    /// As [`Self::release_pauses`], for the pauses that `is_meant` picks. One with an end takes its watches
    /// with it.
    ///
    /// # Errors
    /// The same.
    pub fn release_pauses_if(
        &self,
        now: Epoch,
        is_meant: impl Fn(&SlashingPause) -> bool,
    ) -> Result<Vec<PublicKeyBytes>> {
        let engaged =
            self.slashing_pauses().into_iter().filter(|brake| is_meant(brake) && !brake.is_released);
        let released: Vec<_> = engaged.map(|brake| brake.released_in(now)).collect();
        self.write_pauses(&released)?;
        self.brakes.merge(&released);
        Ok(released.iter().map(|brake| brake.validator).collect())
    }

    /// Writes signing pauses after slashings to the local database, and to the standby group's
    /// shared database if there is one.
    fn write_pauses(&self, brakes: &[SlashingPause]) -> Result<()> {
        if brakes.is_empty() {
            return Ok(());
        }
        SlashingDbTxn::transact(&self.history, |tables| {
            let mut rows = Vec::new();
            for brake in brakes {
                if tables.merge_pause(brake)? {
                    rows.push(brake.to_etcd_row());
                }
            }
            self.fence.as_ref().map_or(Ok(()), |fence| tables.replicate(&**fence, rows))
        })
    }
}
