//! Owner-nonce signatures of a range of blocks, verified together (about half the cost of one by one).
//!
//! The nonce that a registration is checked against does not depend on whether earlier ones were accepted:
//! every decodable registration of an owner uses up one. So a range's nonces are known before it or the
//! preceding blocks are applied, and its signatures are verified while those blocks are written.
//!
//! A resync reuses the first sync's results ([`SignatureCache`]).

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use contracts_abi::RegistryEvent;
use crypto::bls::{self, PublicKey, Signature, SignedBy};
use crypto::owner_nonce;
use keyshares::SHARES_PREFIX_LEN;
use parking_lot::Mutex;
use sha2::{Digest as _, Sha256};
use types::{Address, PublicKeyBytes, Root, SignatureBytes};

use crate::keeper::Range;
use crate::state::State;
use crate::state::rows::OwnerRow;

/// Least signatures per thread.
const MIN_PER_THREAD: usize = 16;
/// Size limit of the signature cache (17 MiB). The rest are verified again.
const MAX_CACHED: usize = 450_000;

/// A registration's validator key, signature, owner and nonce.
type SignedFields = (PublicKeyBytes, SignatureBytes, Address, u16);

/// Cache of signature check results, shared between syncs. Keyed by all inputs, so a registration with a
/// different nonce is verified again.
#[derive(Debug, Default)]
pub(crate) struct SignatureCache {
    known: Mutex<HashMap<[u8; 32], bool>>,
    /// Number of cache misses.
    #[cfg(test)]
    pub verified: std::sync::atomic::AtomicUsize,
}

impl SignatureCache {
    fn cache_key((key, signature, owner, nonce): &SignedFields) -> [u8; 32] {
        let hash = Sha256::new().chain_update(key.0).chain_update(signature.0).chain_update(owner);
        hash.chain_update(nonce.to_le_bytes()).finalize().into()
    }

    fn get(&self, claimed: &SignedFields) -> Option<bool> {
        self.known.lock().get(&Self::cache_key(claimed)).copied()
    }

    fn remember(&self, judged: &[(SignedFields, bool)]) {
        #[cfg(test)]
        self.verified.fetch_add(judged.len(), std::sync::atomic::Ordering::SeqCst);
        let mut known = self.known.lock();
        let room = MAX_CACHED.saturating_sub(known.len());
        known.extend(judged.iter().take(room).map(|(claimed, holds)| (Self::cache_key(claimed), *holds)));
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
    verdicts: Arc<SignatureCache>,
}

impl NextNonces {
    pub(crate) fn of(state: &State, verdicts: &Arc<SignatureCache>) -> Self {
        Self { owners: Arc::clone(&state.owners), ahead: HashMap::new(), verdicts: Arc::clone(verdicts) }
    }

    /// Returns an owner's next nonce, and advances it.
    fn take(&mut self, owner: &Address) -> u16 {
        let committed = || self.owners.get(owner).map_or(0, |row| row.next_nonce);
        let next = self.ahead.entry(*owner).or_insert_with(committed);
        std::mem::replace(next, next.wrapping_add(1))
    }

    /// Lists a range's registrations with their nonces, advancing the nonces.
    fn follow<'r>(&mut self, range: &'r Range) -> Vec<Registration<'r>> {
        let mut registrations = Vec::new();
        for at in range.blocks.iter().flat_map(|block| &block.events) {
            let Some(RegistryEvent::ValidatorAdded { owner, public_key, shares, .. }) = &at.event else {
                continue;
            };
            registrations.push(Registration { owner, nonce: self.take(owner), public_key, shares });
        }
        registrations
    }

    /// The nonces as they will be after `range`.
    pub(crate) fn after(mut self, range: &Range) -> Self {
        self.follow(range);
        self
    }
}

/// Signature check results for the registrations of a range.
#[derive(Debug)]
pub(crate) struct OwnerNonces(HashMap<SignedFields, bool>);

/// A signature to check, with its curve points if they are valid.
struct Claim {
    claimed: SignedFields,
    root: Root,
    points: Option<(PublicKey, Signature)>,
}

impl OwnerNonces {
    /// Verifies the registration signatures of a range on `threads` threads.
    pub(crate) fn verify(mut nonces: NextNonces, range: &Range, threads: usize) -> Self {
        let (mut registrations, mut known) = (nonces.follow(range), HashMap::new());
        registrations.retain(|registration| {
            let Some(claimed) = registration.claimed() else { return false };
            let verdict = nonces.verdicts.get(&claimed);
            known.extend(verdict.map(|holds| (claimed, holds)));
            verdict.is_none()
        });
        let part = registrations.len().div_ceil(threads.max(1)).max(MIN_PER_THREAD);
        let mut parts = registrations.chunks(part);
        let first = parts.next().unwrap_or_default();
        let judged = std::thread::scope(|scope| {
            let others: Vec<_> = parts.map(|part| (part, scope.spawn(move || verify_batch(part)))).collect();
            let mut judged = verify_batch(first);
            // If a thread panicked, verify its part here; do not reject it.
            let done =
                others.into_iter().map(|(part, thread)| thread.join().unwrap_or_else(|_| verify_batch(part)));
            done.for_each(|part| judged.extend(part));
            judged
        });
        nonces.verdicts.remember(&judged);
        known.extend(judged);
        Self(known)
    }

    /// Whether the signature ties the validator key to this owner and nonce. Verifies it now if not cached.
    pub(crate) fn holds(
        &self,
        key: &PublicKeyBytes,
        signature: &SignatureBytes,
        owner: &Address,
        nonce: u16,
    ) -> bool {
        let known = self.0.get(&(*key, *signature, *owner, nonce)).copied();
        known.unwrap_or_else(|| owner_nonce::verify(key, signature, owner, u64::from(nonce)))
    }
}

/// Batch-verifies the signatures.
fn verify_batch(registrations: &[Registration<'_>]) -> Vec<(SignedFields, bool)> {
    let claims: Vec<Claim> = registrations.iter().filter_map(Registration::claim).collect();
    let items: Vec<(Root, SignedBy<'_>)> = claims.iter().filter_map(Claim::item).collect();
    let mut holds = bls::verify_distinct(&items, &mut rand::rng()).into_iter();
    let judged = |claim: &Claim| (claim.claimed, claim.points.is_some() && holds.next().unwrap_or_default());
    claims.iter().map(judged).collect()
}

impl Claim {
    fn item(&self) -> Option<(Root, SignedBy<'_>)> {
        let (public_key, signature) = self.points.as_ref()?;
        Some((self.root, SignedBy { public_key, signature }))
    }
}

/// A registration's fields, and the nonce it is checked against.
struct Registration<'a> {
    owner: &'a Address,
    nonce: u16,
    public_key: &'a [u8],
    shares: &'a [u8],
}

impl Registration<'_> {
    fn claimed(&self) -> Option<SignedFields> {
        let key = PublicKeyBytes::try_from(self.public_key).ok()?;
        let signature = SignatureBytes(*self.shares.first_chunk::<SHARES_PREFIX_LEN>()?);
        Some((key, signature, *self.owner, self.nonce))
    }

    fn claim(&self) -> Option<Claim> {
        let claimed = self.claimed()?;
        let points = PublicKey::from_bytes(&claimed.0).ok().zip(Signature::from_bytes(&claimed.1).ok());
        Some(Claim { claimed, root: owner_nonce::message(self.owner, u64::from(self.nonce)), points })
    }
}
