//! The signatures, share keys and proofs of a range's registrations, verified together.
//!
//! The nonce that a registration is checked against does not depend on whether earlier ones were accepted:
//! every decodable registration of an owner uses up one. So a range's nonces are known before it or the
//! preceding blocks are applied, and its registrations are verified while those blocks are written.
//!
//! A resync reuses the first sync's results ([`SignatureCache`]).

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use contracts_abi::RegistryEvent;
use keyshares::Registration;
use parking_lot::Mutex;
use sha2::{Digest as _, Sha256};
use types::Address;
use types::rules::{LayoutSchedule, ShareLayout};

use crate::keeper::threads::on_threads;
use crate::keeper::{EventBlock, Range};
use crate::state::State;
use crate::state::apply::Malformed;
use crate::state::rows::OwnerRow;

/// Size limit of the signature cache (17 MiB). The rest are verified again.
const MAX_CACHED: usize = 450_000;

/// A hash of all that a verdict depends on, within one deployment.
type Fingerprint = [u8; 32];
type Verdict = Result<(), Malformed>;

fn fingerprint(registration: &Registration<'_>) -> Fingerprint {
    let Registration { owner, nonce, operator_ids, public_key, shares, layout } = *registration;
    let mut hasher = Sha256::new().chain_update(owner).chain_update([u8::from(layout == ShareLayout::Plain)]);
    hasher.update(operator_ids.len().to_le_bytes());
    hasher.update(public_key.len().to_le_bytes());
    operator_ids.iter().chain([&nonce]).for_each(|number| hasher.update(number.to_le_bytes()));
    hasher.chain_update(public_key).chain_update(shares).finalize().into()
}

/// Cache of verdicts, shared between syncs. Keyed by all inputs, so a registration with a different nonce is
/// verified again.
#[derive(Debug, Default)]
pub(crate) struct SignatureCache {
    known: Mutex<HashMap<Fingerprint, Verdict>>,
    /// Number of cache misses.
    #[cfg(test)]
    pub verified: std::sync::atomic::AtomicUsize,
}

impl SignatureCache {
    fn get(&self, fingerprint: &Fingerprint) -> Option<Verdict> {
        self.known.lock().get(fingerprint).copied()
    }

    fn remember(&self, judged: &[(Fingerprint, Verdict)]) {
        #[cfg(test)]
        self.verified.fetch_add(judged.len(), std::sync::atomic::Ordering::SeqCst);
        let mut known = self.known.lock();
        let room = MAX_CACHED.saturating_sub(known.len());
        known.extend(judged.iter().take(room).copied());
    }

    /// Clears the cache.
    pub(crate) fn forget(&self) {
        *self.known.lock() = HashMap::new();
    }
}

/// The nonces of the next registrations.
#[derive(Clone, Debug)]
pub(crate) struct NextNonces {
    /// Committed nonces.
    owners: Arc<BTreeMap<Address, OwnerRow>>,
    /// Nonces after unapplied blocks.
    ahead: HashMap<Address, u16>,
    layouts: LayoutSchedule,
    verdicts: Arc<SignatureCache>,
}

impl NextNonces {
    pub(crate) fn of(state: &State, layouts: LayoutSchedule, verdicts: &Arc<SignatureCache>) -> Self {
        Self {
            owners: Arc::clone(&state.owners),
            ahead: HashMap::new(),
            layouts,
            verdicts: Arc::clone(verdicts),
        }
    }

    /// Returns an owner's next nonce, and advances it.
    fn take(&mut self, owner: &Address) -> u16 {
        let committed = || self.owners.get(owner).map_or(0, |row| row.next_nonce);
        let next = self.ahead.entry(*owner).or_insert_with(committed);
        std::mem::replace(next, next.wrapping_add(1))
    }

    /// Lists the blocks' registrations with their nonces, advancing the nonces.
    fn follow<'r>(&mut self, blocks: &'r [EventBlock]) -> Vec<Registration<'r>> {
        let mut registrations = Vec::new();
        for block in blocks {
            let layout = self.layouts.at(block.timestamp);
            for event in block.decoded() {
                if let RegistryEvent::ValidatorAdded { owner, operator_ids, public_key, shares, .. } = event {
                    let nonce = self.take(owner).into();
                    registrations.push(Registration {
                        owner: *owner,
                        nonce,
                        operator_ids,
                        public_key,
                        shares,
                        layout,
                    });
                }
            }
        }
        registrations
    }

    /// The nonces as they will be after `range`.
    pub(crate) fn after(mut self, range: &Range) -> Self {
        self.follow(&range.blocks);
        self
    }
}

/// The verdicts on the registrations of some blocks.
#[derive(Debug)]
pub(crate) struct Verdicts(HashMap<Fingerprint, Verdict>);

impl Verdicts {
    /// Verifies the registrations of these blocks on `threads` threads.
    pub(crate) fn verify(mut nonces: NextNonces, blocks: &[EventBlock], threads: usize) -> Self {
        let mut known = HashMap::new();
        let mut fingerprints = Vec::new();
        let mut registrations = nonces.follow(blocks);
        registrations.retain(|registration| {
            let fingerprint = fingerprint(registration);
            let verdict = nonces.verdicts.get(&fingerprint);
            match verdict {
                Some(verdict) => _ = known.insert(fingerprint, verdict),
                None => fingerprints.push(fingerprint),
            }
            verdict.is_none()
        });
        let verdicts = on_threads(&registrations, threads, Registration::verify_many);
        let judged: Vec<_> = fingerprints.into_iter().zip(verdicts).collect();
        nonces.verdicts.remember(&judged);
        known.extend(judged);
        Self(known)
    }

    /// The verdict on a registration. Verifies it now if it is not among them.
    pub(crate) fn of(&self, registration: &Registration<'_>) -> Verdict {
        self.0.get(&fingerprint(registration)).copied().unwrap_or_else(|| registration.verify())
    }
}
