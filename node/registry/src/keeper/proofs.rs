//! Owner-nonce signatures of a range of blocks, verified together (about half the cost of one by one).
//!
//! Which nonce a registration is judged by does not depend on whether the ones before it were accepted: every decodable
//! registration of an owner uses up one. So the nonces of a range are known before any of its events is applied, and before the blocks ahead of it
//! are: its signatures are verified while those are written.
//!
//! A history that is read twice is verified once ([`Verdicts`]).

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use common::sync::Mutex;
use contracts_abi::RegistryEvent;
use crypto::bls::{self, PublicKey, Signature, SignedBy};
use crypto::owner_nonce;
use keyshares::SHARES_PREFIX_LEN;
use sha2::{Digest as _, Sha256};
use types::{Address, PublicKeyBytes, Root, SignatureBytes};

use crate::keeper::Range;
use crate::state::State;
use crate::state::rows::OwnerRow;

/// Claims that are worth a thread.
const LEAST_PART: usize = 16;
/// Verdicts that are remembered, in 17 MiB. Further claims are verified again.
const VERDICTS_MOST: usize = 450_000;

/// Key, signature, owner and nonce: the signature is said to tie the key to the others.
type Claimed = (PublicKeyBytes, SignatureBytes, Address, u16);

/// What came of the claims of one reading, for the next one. A claim is known by all that it says, so a nonce that differs there is judged anew.
#[derive(Debug, Default)]
pub(crate) struct Verdicts {
    known: Mutex<HashMap<[u8; 32], bool>>,
    /// Claims that were not known.
    #[cfg(test)]
    pub verified: std::sync::atomic::AtomicUsize,
}

impl Verdicts {
    fn name((key, signature, owner, nonce): &Claimed) -> [u8; 32] {
        let hash = Sha256::new().chain_update(key.0).chain_update(signature.0).chain_update(owner);
        hash.chain_update(nonce.to_le_bytes()).finalize().into()
    }

    fn get(&self, claimed: &Claimed) -> Option<bool> {
        self.known.lock().get(&Self::name(claimed)).copied()
    }

    fn remember(&self, judged: &[(Claimed, bool)]) {
        #[cfg(test)]
        self.verified.fetch_add(judged.len(), std::sync::atomic::Ordering::SeqCst);
        let mut known = self.known.lock();
        let room = VERDICTS_MOST.saturating_sub(known.len());
        known.extend(judged.iter().take(room).map(|(claimed, holds)| (Self::name(claimed), *holds)));
    }

    /// No further reading is to come.
    pub(crate) fn forget(&self) {
        *self.known.lock() = HashMap::new();
    }
}

/// The nonces of the next registrations.
#[derive(Clone, Debug)]
pub(crate) struct NextNonces {
    /// As they were committed.
    owners: Arc<BTreeMap<Address, OwnerRow>>,
    /// After blocks that are not applied yet.
    ahead: HashMap<Address, u16>,
    verdicts: Arc<Verdicts>,
}

impl NextNonces {
    pub(crate) fn of(state: &State, verdicts: &Arc<Verdicts>) -> Self {
        Self { owners: Arc::clone(&state.owners), ahead: HashMap::new(), verdicts: Arc::clone(verdicts) }
    }

    /// The nonce of an owner's next registration, which uses it up.
    fn take(&mut self, owner: &Address) -> u16 {
        let committed = || self.owners.get(owner).map_or(0, |row| row.next_nonce);
        let next = self.ahead.entry(*owner).or_insert_with(committed);
        std::mem::replace(next, next.wrapping_add(1))
    }

    /// The registrations of the next range, and the nonce that each is judged by.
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

    /// Those after a range that is about to be applied.
    pub(crate) fn after(mut self, range: &Range) -> Self {
        self.follow(range);
        self
    }
}

/// What the registrations of a range claim, and whether it holds.
#[derive(Debug)]
pub(crate) struct OwnerNonces(HashMap<Claimed, bool>);

/// A claim with the points of key and signature, if they are some.
struct Claim {
    claimed: Claimed,
    root: Root,
    points: Option<(PublicKey, Signature)>,
}

impl OwnerNonces {
    /// Verifies what the registrations of a range claim, on so many threads.
    pub(crate) fn verify(mut nonces: NextNonces, range: &Range, threads: usize) -> Self {
        let (mut registrations, mut known) = (nonces.follow(range), HashMap::new());
        registrations.retain(|registration| {
            let Some(claimed) = registration.claimed() else { return false };
            let verdict = nonces.verdicts.get(&claimed);
            known.extend(verdict.map(|holds| (claimed, holds)));
            verdict.is_none()
        });
        let part = registrations.len().div_ceil(threads.max(1)).max(LEAST_PART);
        let mut parts = registrations.chunks(part);
        let first = parts.next().unwrap_or_default();
        let judged = std::thread::scope(|scope| {
            let others: Vec<_> = parts.map(|part| (part, scope.spawn(move || judge(part)))).collect();
            let mut judged = judge(first);
            // A thread that failed is no reason to refuse what it was to verify.
            let done = others.into_iter().map(|(part, thread)| thread.join().unwrap_or_else(|_| judge(part)));
            done.for_each(|part| judged.extend(part));
            judged
        });
        nonces.verdicts.remember(&judged);
        known.extend(judged);
        Self(known)
    }

    /// Whether the signature ties the validator key to this owner and nonce. What was not foreseen is verified now.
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

/// Whether each of the claims holds.
fn judge(registrations: &[Registration<'_>]) -> Vec<(Claimed, bool)> {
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

/// What a registration says, and the nonce that it is judged by.
struct Registration<'a> {
    owner: &'a Address,
    nonce: u16,
    public_key: &'a [u8],
    shares: &'a [u8],
}

impl Registration<'_> {
    fn claimed(&self) -> Option<Claimed> {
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
