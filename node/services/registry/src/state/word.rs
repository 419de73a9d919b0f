//! Decides which of our shares must not sign while the checkpoint is unaudited
//! (`deploy/manual/CHECKPOINTS.md`).
//!
//! The contract confirms who has registered which key with which operators. It stores no shares, and does not
//! know which registrations nodes ignore. So two questions stay open, and either can make two committees sign
//! for one validator:
//!
//! * **Whose share it is.** Any share ever encrypted for this operator can be listed under any of its
//!   validators, with share keys that combine. An attestation does not name its validator
//!   (`node/decisions/0051`). That is ruled out for an operator younger than the checkpoint, and for a share
//!   that this registry has read from the logs itself. Any other needs its receipt (`receipts.rs`).
//! * **Which registration counts**, where two accounts have registered one key.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use types::{Address, PublicKeyBytes};

use crate::state::faults::ShareFault;
use crate::state::ports::SharePlace;

/// Policy for a share whose validator is known only from a checkpoint.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum UnprovenShares {
    /// Wait for its receipt, or for the audit.
    #[default]
    Hold,
    /// Sign. A false checkpoint then makes this operator one of the faulty few a committee tolerates.
    Sign,
}

/// A registration that we ignore and that other nodes may not.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Rival {
    owner: Address,
    added: u64,
    removed: Option<u64>,
}

/// Evidence that decides if shares may sign.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Word {
    pub unproven: UnprovenShares,
    /// Our key was not registered at the checkpoint's block, so every share that we were ever given is in
    /// logs that we read.
    pub is_operator_new: bool,
    /// Validators with our share of them, as read from the logs before the checkpoint was taken.
    pub proven: BTreeSet<(PublicKeyBytes, PublicKeyBytes)>,
    /// Shares with the validator that they were first registered for, by receipts and by the logs after the
    /// checkpoint.
    #[serde(default)]
    pub firsts: BTreeMap<PublicKeyBytes, PublicKeyBytes>,
    /// Owners with a fee recipient that they have chosen at some time, by a receipt or a log. **Bound**: each
    /// has cost gas.
    #[serde(default)]
    pub recipients: BTreeSet<(Address, Address)>,
    /// **Bound**: each has cost a registration's gas; those that are removed leave with their undo rows.
    rivals: BTreeMap<PublicKeyBytes, Vec<Rival>>,
}

impl Word {
    /// Whether this share is known to have been registered for this validator first.
    pub(crate) fn is_proven(&self, place: &SharePlace) -> bool {
        self.is_operator_new || self.proven.contains(&(place.validator, place.share))
    }

    /// Whether `recipient` is the owner itself, or an address the owner is proven to have chosen.
    pub(crate) fn has_chosen(&self, owner: Address, recipient: Address) -> bool {
        recipient == owner || self.recipients.contains(&(owner, recipient))
    }

    /// Why a share of a validator of this owner must not sign. `has_lost_one` if another owner has removed a
    /// registration with us that was never proven: the checkpoint may have hidden that it had this share.
    pub(crate) fn hold(
        &self,
        place: &SharePlace,
        owner: Address,
        recipient: Address,
        has_lost_one: bool,
    ) -> Option<ShareFault> {
        let mut rivals = self.rivals.get(&place.validator).into_iter().flatten();
        if rivals.any(|rival| rival.removed.is_none() && rival.owner != owner) {
            return Some(ShareFault::RegisteredTwice);
        }
        let may_sign = self.is_proven(place) || self.unproven == UnprovenShares::Sign;
        if may_sign { None } else { self.doubt(place, owner, recipient, has_lost_one) }
    }

    /// Why receipts do not prove a share, if so.
    pub(crate) fn doubt(
        &self,
        place: &SharePlace,
        owner: Address,
        recipient: Address,
        has_lost_one: bool,
    ) -> Option<ShareFault> {
        match self.firsts.get(&place.share) {
            Some(first) if *first == place.validator => {}
            Some(_) => return Some(ShareFault::OtherValidator),
            None => return Some(ShareFault::Unproven),
        }
        if has_lost_one {
            return Some(ShareFault::UnprovenRemoved);
        }
        (!self.has_chosen(owner, recipient)).then_some(ShareFault::RecipientUnproven)
    }

    /// Whether the contract still has a registration that was ignored at this block.
    pub(crate) fn still_ignores(&self, key: &PublicKeyBytes, owner: Address, block: u64) -> bool {
        let mut rivals = self.rivals.get(key).into_iter().flatten();
        rivals.any(|rival| rival.owner == owner && rival.added <= block && rival.removed.is_none())
    }

    /// Records a registration that the contract accepted and we ignore.
    pub(crate) fn add_rival(&mut self, key: PublicKeyBytes, owner: Address, block: u64) {
        self.rivals.entry(key).or_default().push(Rival { owner, added: block, removed: None });
    }

    /// Records an owner's removal of a key; `true` if it was a rival.
    pub(crate) fn remove_rival(&mut self, key: &PublicKeyBytes, owner: Address, block: u64) -> bool {
        let mut rivals = self.rivals.get_mut(key).into_iter().flatten();
        let rival = rivals.find(|rival| rival.owner == owner && rival.removed.is_none());
        rival.map(|rival| rival.removed = Some(block)).is_some()
    }

    /// Undoes changes after block `end`, and forgets removals before `oldest`, which can no longer be undone.
    pub(crate) fn move_to(&mut self, end: u64, oldest: u64) {
        self.rivals.retain(|_, rivals| {
            rivals.retain_mut(|rival| {
                rival.removed = rival.removed.filter(|block| *block <= end);
                rival.added <= end && rival.removed.is_none_or(|block| block >= oldest)
            });
            !rivals.is_empty()
        });
    }
}
