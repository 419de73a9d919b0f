//! Whether other owners' registrations show that their format has changed.
//!
//! Anybody can register anything from any number of addresses. So an owner counts only if it has proven a
//! validator key with stake on the beacon chain, and each key counts for one owner (decision 0175).

use std::collections::{BTreeMap, BTreeSet};

use crypto::owner_nonce;
use types::{Address, PublicKeyBytes, SignatureBytes};

use crate::{Registration, SHARES_PREFIX_LEN};

/// Evidence older than this many blocks does not count: a week on the public networks.
pub const RECENT_BLOCKS: u64 = 50_400;
const MIN_OWNERS: usize = 3;
const MIN_REGISTRATIONS: usize = 8;
/// The most owners whose stake is looked up, and the most keys of each.
const MAX_SUSPECTS: usize = 32;
const MAX_KEYS: usize = 16;

/// A recent registration.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Recent {
    /// The account that made it.
    pub owner: Address,
    /// Its block.
    pub block: u64,
    /// Otherwise its shares have no known length, or proofs before their fork.
    pub is_readable: bool,
}

/// The unreadable registrations that outweigh the readable ones of their time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Unreadable {
    /// Their number.
    pub count: usize,
    /// The number of their owners.
    pub owners: usize,
    /// The block of the first.
    pub since_block: u64,
}

impl Registration<'_> {
    /// Whether it begins with the validator's signature of owner and nonce, as both known formats do.
    #[must_use]
    pub fn proves_key(&self) -> bool {
        let key = PublicKeyBytes::try_from(self.public_key).ok();
        let signature = self.shares.first_chunk::<SHARES_PREFIX_LEN>().map(|bytes| SignatureBytes(*bytes));
        let parts = key.zip(signature);
        parts.is_some_and(|(key, signature)| owner_nonce::verify(&key, &signature, &self.owner, self.nonce))
    }
}

/// The owners whose stake decides; none if no stake could make a difference. `recent` is in chain order.
#[must_use]
pub fn suspects(recent: &[Recent]) -> BTreeSet<Address> {
    let mut seen = BTreeSet::new();
    let latest = recent.iter().rev().filter(|one| seen.insert(one.owner));
    let all: BTreeSet<_> =
        latest.filter(|one| !one.is_readable).map(|one| one.owner).take(MAX_SUSPECTS).collect();
    if outweighing(recent, &all).is_some() { all } else { BTreeSet::new() }
}

/// A few of an owner's keys, spread over all: the newest may wait for a deposit, and the oldest have exited.
pub fn sample<T>(all: Vec<T>) -> impl Iterator<Item = T> {
    let step = all.len().div_ceil(MAX_KEYS).max(1);
    all.into_iter().step_by(step)
}

/// Judges `recent`, given keys with stake that the [`suspects`] have proven.
#[must_use]
pub fn judge(
    recent: &[Recent],
    staked: impl IntoIterator<Item = (PublicKeyBytes, Address)>,
) -> Option<Unreadable> {
    let by_key: BTreeMap<_, _> = staked.into_iter().collect();
    outweighing(recent, &by_key.into_values().collect())
}

/// The longest stretch up to now in which these witnesses outnumber the owners who register readably. Each
/// owner counts by its latest registration.
fn outweighing(recent: &[Recent], witnesses: &BTreeSet<Address>) -> Option<Unreadable> {
    let mut readable = BTreeSet::new();
    let mut unreadable = BTreeSet::new();
    let mut count = 0_usize;
    let mut found = None;
    for Recent { owner, block, is_readable } in recent.iter().rev() {
        if *is_readable && !unreadable.contains(owner) {
            readable.insert(owner);
        } else if !is_readable && witnesses.contains(owner) && !readable.contains(owner) {
            unreadable.insert(owner);
            count = count.saturating_add(1);
            let owners = unreadable.len();
            if count >= MIN_REGISTRATIONS && owners >= MIN_OWNERS && owners > readable.len() {
                found = Some(Unreadable { count, owners, since_block: *block });
            }
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each letter is a registration of that owner, in capitals if it is unreadable.
    fn recent(letters: &str) -> Vec<Recent> {
        let one = |(block, letter): (u64, u8)| Recent {
            owner: Address::repeat_byte(letter.to_ascii_lowercase()),
            block,
            is_readable: letter.is_ascii_lowercase(),
        };
        (0..).zip(letters.bytes()).map(one).collect()
    }

    fn judged(letters: &str, staked: &str) -> Option<(usize, usize, u64)> {
        let recent = recent(letters);
        let suspects = suspects(&recent);
        let keys = staked.bytes().map(|owner| (PublicKeyBytes([owner; 48]), Address::repeat_byte(owner)));
        let found = judge(&recent, keys.filter(|(_, owner)| suspects.contains(owner)));
        found.map(|found| (found.count, found.owners, found.since_block))
    }

    #[test]
    fn three_owners_with_stake_show_a_change_however_many_registered_before_it() {
        assert_eq!(judged("abcdefghijkAAABBBCC", "abc"), Some((8, 3, 11)));
        assert_eq!(judged("AAAxBBBCCCy", "abc"), Some((9, 3, 0)), "some owners keep their old tools");
    }

    #[test]
    fn a_few_registrations_one_owner_or_owners_without_stake_show_nothing() {
        assert_eq!(judged("AABBCC", "abc"), None);
        assert_eq!(judged(&"AB".repeat(500), "ab"), None);
        assert_eq!(judged(&"ABCDEFGHIJKLMNOP".repeat(9), "ab"), None);
    }

    #[test]
    fn readable_registrations_end_it() {
        assert_eq!(judged("AAABBBCCCxyz", "abc"), None);
        assert_eq!(judged("AAABBBCCCa", "abc"), None, "an owner has corrected its mistake");
        assert!(suspects(&recent("AAABBBCCCxyz")).is_empty(), "and nobody is looked up");
    }

    #[test]
    fn one_validator_vouches_for_one_address() {
        let recent = recent("AAABBBCCC");
        let staked = suspects(&recent).into_iter().map(|owner| (PublicKeyBytes([1; 48]), owner));
        assert_eq!(judge(&recent, staked), None);
    }

    #[test]
    fn a_sample_is_small_and_spread() {
        let some: Vec<_> = sample((0..10_000).collect()).collect();
        assert_eq!((some.len(), some.last()), (MAX_KEYS, Some(&9_375)));
        assert_eq!(sample(vec![1, 2]).count(), 2);
    }
}
