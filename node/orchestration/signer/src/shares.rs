//! The shares that a node wants its signer to hold, and which of them it does hold.
//!
//! **Bound**: one entry for each share that the registry has armed in this process, or had under a retired
//! contract.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use types::{PublicKeyBytes, SignatureBytes};
use vault::{EncryptedShare, Request, SignRefusal, SignerId, Watermarks};

/// Delay before a share that the signer rejected is offered again.
const RETRY_DELAY: Duration = Duration::from_secs(30);

#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    Missing,
    Rejected(Instant),
    Loaded,
    /// Still to be unloaded from the signer.
    Released,
}

struct Entry {
    share: EncryptedShare,
    /// Cover what was signed, but not requests in flight: a signer that loads the share meanwhile must still
    /// sign those.
    watermarks: Watermarks,
    state: State,
}

#[derive(Default)]
pub(crate) struct Shares(Mutex<BTreeMap<PublicKeyBytes, Entry>>);

impl Shares {
    pub(crate) fn hold(&self, share: EncryptedShare, watermarks: Watermarks) {
        self.0.lock().insert(share.signer.share, Entry { share, watermarks, state: State::Missing });
    }

    pub(crate) fn release(&self, signer: SignerId) {
        self.set(&signer, State::Released);
    }

    /// Marks for unloading those of the shares that have no entry.
    pub(crate) fn discard(&self, signers: &[SignerId]) {
        let mut all = self.0.lock();
        for signer in signers {
            let share = EncryptedShare { signer: *signer, ciphertext: Vec::new() };
            let entry = Entry { share, watermarks: Watermarks::default(), state: State::Released };
            all.entry(signer.share).or_insert(entry);
        }
    }

    /// Saves the requests to unload shares that the signer does not hold.
    pub(crate) fn forget_released_unless(&self, is_held: impl Fn(&PublicKeyBytes) -> bool) {
        self.0.lock().retain(|share, entry| entry.state != State::Released || is_held(share));
    }

    /// Up to `limit` shares that are due to be loaded.
    pub(crate) fn missing(&self, limit: usize) -> Vec<(EncryptedShare, Watermarks)> {
        let is_due = |entry: &&Entry| match entry.state {
            State::Missing => true,
            State::Rejected(at) => at.elapsed() >= RETRY_DELAY,
            State::Loaded | State::Released => false,
        };
        self.0
            .lock()
            .values()
            .filter(is_due)
            .take(limit)
            .map(|entry| (entry.share.clone(), entry.watermarks))
            .collect()
    }

    /// The share, unless it was released.
    pub(crate) fn get(&self, signer: &SignerId) -> Option<(EncryptedShare, Watermarks)> {
        self.0
            .lock()
            .get(&signer.share)
            .filter(|entry| entry.state != State::Released)
            .map(|entry| (entry.share.clone(), entry.watermarks))
    }

    /// Up to `limit` shares due to be unloaded.
    pub(crate) fn released(&self, limit: usize) -> Vec<SignerId> {
        self.0
            .lock()
            .values()
            .filter(|entry| entry.state == State::Released)
            .take(limit)
            .map(|entry| entry.share.signer)
            .collect()
    }

    pub(crate) fn note_dropped(&self, signers: &[SignerId]) {
        self.0
            .lock()
            .retain(|_, entry| entry.state != State::Released || !signers.contains(&entry.share.signer));
    }

    pub(crate) fn note_offered(&self, signer: &SignerId, is_taken: bool) {
        self.set(signer, if is_taken { State::Loaded } else { State::Rejected(Instant::now()) });
    }

    /// Notes which shares the signer holds now.
    pub(crate) fn note_held(&self, is_held: impl Fn(&PublicKeyBytes) -> bool) {
        for (share, entry) in self.0.lock().iter_mut().filter(|(_, entry)| entry.state != State::Released) {
            if is_held(share) {
                entry.state = State::Loaded;
            } else if entry.state == State::Loaded {
                entry.state = State::Missing;
            }
        }
    }

    pub(crate) fn note_signed(&self, requests: &[Request], answers: &[Result<SignatureBytes, SignRefusal>]) {
        let mut all = self.0.lock();
        for (request, _) in requests.iter().zip(answers).filter(|(_, answer)| answer.is_ok()) {
            if let Some(entry) = all.get_mut(&request.signer.share) {
                entry.watermarks = request.watermarks_after_signing(entry.watermarks);
            }
        }
    }

    /// Whether the signer has rejected a share and holds none.
    pub(crate) fn is_none_taken(&self) -> bool {
        let all = self.0.lock();
        all.values().all(|entry| entry.state != State::Loaded)
            && all.values().any(|entry| matches!(entry.state, State::Rejected(_)))
    }

    /// Counts the (loaded, missing) shares.
    pub(crate) fn counts(&self) -> (usize, usize) {
        self.0.lock().values().fold((0, 0), |(loaded, missing), entry| match entry.state {
            State::Loaded => (loaded + 1, missing),
            State::Missing | State::Rejected(_) => (loaded, missing + 1),
            State::Released => (loaded, missing),
        })
    }

    fn set(&self, signer: &SignerId, state: State) {
        if let Some(entry) =
            self.0.lock().get_mut(&signer.share).filter(|entry| entry.state != State::Released)
        {
            entry.state = state;
        }
    }
}
