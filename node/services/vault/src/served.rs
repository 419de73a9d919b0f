//! The vault of the remote signer (`capstan signer`): one slashing protection database and one set of shares
//! for all nodes that connect. It checks every attestation and block itself, and relies on no node's check.

use std::collections::HashSet;
use std::sync::Arc;

use crypto::bls::FastArithmetic;
use parking_lot::Mutex;
use store::HistoryDb;
use types::{ChainRules, PublicKeyBytes, Slot};

use crate::arming::LoadReason;
use crate::error::{HistoryError, LoadError, Result, SignRefusal};
use crate::floor::WatermarkFloor;
use crate::group;
use crate::history::{self, ChainClock, SlashingDbTxn, Watermarks};
use crate::keys::{KeyRing, SecretShare};
use crate::permit::SignerId;
use crate::request::Request;
use crate::sign::{self, ShareSignature, SigningJob};
use crate::vault::Vault;

/// Maximum number of key shares in a remote signer's database. Anyone can make up shares and encrypt them to
/// the operator's public key, so without a limit a connected node could fill the signer's disk with them.
pub const MAX_SERVED_SHARES: usize = 1 << 16;

/// The vault that a remote signer serves to nodes: its key shares and its slashing protection database.
pub struct SignerVault {
    history: Arc<HistoryDb>,
    keys: Arc<KeyRing>,
    /// Locked while shares are being loaded, so that concurrent nodes cannot together exceed the share limit.
    loads: Arc<Mutex<LoadedShareTracker>>,
    fast: Option<FastArithmetic>,
}

/// Tracks which shares the remote signer has loaded, and how many new ones it still accepts.
struct LoadedShareTracker {
    /// Number of new key shares that may still be added before the signer's share limit is reached.
    capacity: usize,
    /// Every share that was loaded since the signer started, even if it was unloaded later. The set cannot
    /// grow beyond the number of shares in the database, which is limited.
    shares: HashSet<PublicKeyBytes>,
}

/// One node's session with the remote signer's vault. It computes signing roots with that node's fork
/// schedule. The slashing rules do not depend on forks, so connected nodes may have different schedules.
pub struct Session {
    vault: Vault,
    loads: Arc<Mutex<LoadedShareTracker>>,
}

impl SignerVault {
    /// Opens the remote signer's vault, which will hold at most `limit` shares. No share is loaded yet.
    ///
    /// # Errors
    /// The database belongs to a standby group, or cannot be read.
    pub fn open(history: HistoryDb, limit: usize) -> Result<Self> {
        if group::replication_position(&history)?.is_some() {
            return Err(HistoryError::InGroup);
        }
        let capacity = limit.saturating_sub(history::read_shares(&history)?.len());
        let loads = Arc::new(Mutex::new(LoadedShareTracker { capacity, shares: HashSet::new() }));
        Ok(Self { history: Arc::new(history), keys: Arc::default(), loads, fast: None })
    }

    /// Selects the BLS implementation for signing, as [`Vault::with_fast_arithmetic`] does.
    #[must_use]
    pub fn with_fast_arithmetic(self, fast: Option<FastArithmetic>) -> Self {
        Self { fast, ..self }
    }

    /// Starts a connected node's session with the remote signer. The first session stores the node's genesis
    /// validators root, genesis time, slot length and epoch length. Later sessions must match them.
    ///
    /// # Errors
    /// The database is bound to another chain, genesis time or slot length, or it failed.
    pub fn open_session(&self, chain: Arc<ChainRules>) -> Result<Session> {
        SlashingDbTxn::transact(&self.history, |tables| {
            tables.store_or_check_genesis(chain.beacon.genesis.genesis_validators_root)?;
            tables.store_or_check_clock(ChainClock::from_rules(&chain))
        })?;
        let history = Arc::clone(&self.history);
        let keys = Arc::clone(&self.keys);
        Ok(Session {
            vault: Vault {
                history,
                keys,
                brakes: Default::default(),
                watches: Default::default(),
                chain,
                fence: None,
                remote: None,
                fast: self.fast,
                stopwatch: Default::default(),
            },
            loads: Arc::clone(&self.loads),
        })
    }

    /// Returns the number of loaded key shares that can sign.
    #[must_use]
    pub fn ready_share_count(&self) -> usize {
        self.keys.ready_share_count()
    }

    /// Returns the number of shares that may not sign because a database write for them has failed.
    #[must_use]
    pub fn disabled_share_count(&self) -> usize {
        self.keys.disabled_shares().len()
    }

    /// Returns why the database accepts no writes, if it has failed.
    #[must_use]
    pub fn database_failure(&self) -> Option<String> {
        self.history.failure()
    }

    /// Reopens the signer's slashing protection database after a failed write, as [`Vault::recover`] does.
    ///
    /// # Errors
    /// As [`Vault::recover`].
    pub fn recover(&self) -> Result<()> {
        crate::recovery::recover(&self.history, &self.keys)
    }

    /// Unloads a key share from the remote signer's memory. Its row in the slashing protection database is
    /// unchanged, because another node may still need the share and load it again.
    pub fn unload(&self, signer: SignerId) {
        self.keys.unload(signer);
    }
}

impl Session {
    /// Returns the chain rules of this session's node.
    #[must_use]
    pub fn chain_rules(&self) -> &ChainRules {
        &self.vault.chain
    }

    /// Loads shares, each with the watermarks that the node reports for it, and returns those that can now
    /// sign. New shares beyond the signer's limit are skipped.
    ///
    /// If a share is new to the signer or restored from a backup, its watermarks are raised to at least the
    /// current epoch and slot. The node's watermarks are used only the first time a share is loaded after the
    /// signer starts. Otherwise a standby node that connects later could raise them, and so block the active
    /// node's duties.
    ///
    /// # Errors
    /// As [`Vault::load_shares`].
    pub fn load(
        &self,
        now: Slot,
        shares: Vec<(SecretShare, Watermarks)>,
    ) -> Result<Vec<SignerId>, LoadError> {
        let network = &self.chain_rules().network;
        let epoch = network.epoch_of(now);
        let mut loads = self.loads.lock();
        let mut taken = Vec::new();
        let mut capacity = loads.capacity;
        for (share, claimed) in shares {
            let claimed = if loads.shares.contains(&share.share) { Watermarks::default() } else { claimed };
            let row = self.vault.watermarks_row(&share.share)?;
            if row.is_none() {
                let Some(left) = capacity.checked_sub(1) else { continue };
                capacity = left;
            }
            // Cap the watermarks that the node reported at the next epoch. An honest node never reports
            // higher ones. Watermarks are never lowered, so one far in the future would stop the share from
            // signing.
            let mut floor = WatermarkFloor::new_final(
                claimed.source.min(epoch),
                claimed.target.min(epoch.next()),
                claimed.slot.min(network.last_slot(epoch.next())),
            );
            if !row.is_some_and(|row| row.armed) {
                (floor.target, floor.slot) = (floor.target.max(epoch), floor.slot.max(now));
            }
            taken.push((share, floor));
        }
        let loaded: Vec<SignerId> = taken.iter().map(|(share, _)| share.signer()).collect();
        self.vault.load_shares_with_floors(taken, LoadReason::Anew)?;
        loads.capacity = capacity;
        // Let each key share sign only for the validator that this request names. The remote signer cannot
        // verify that the share belongs to that validator. A wrong validator cannot cause a slashing, because
        // the watermarks are stored under the share's public key, not the validator's.
        for signer in &loaded {
            self.vault.keys.unload_for_other_validators(*signer);
            loads.shares.insert(signer.share);
        }
        Ok(loaded)
    }

    /// Signs the requests, in order. Attestations and blocks must pass the slashing checks. The remote signer
    /// does not check that the owner requested a voluntary exit, because only the node reads the SSV
    /// contract.
    pub fn sign(&self, now: Slot, requests: &[Request]) -> Vec<Result<ShareSignature, SignRefusal>> {
        let mut permits = self.vault.permit_slashable(now, requests).into_iter();
        let job = |request: &Request| {
            let signer = request.signer;
            let root = if request.object.is_slashable() {
                permits.next().unwrap_or(Err(SignRefusal::NoRecord)).map(|permit| permit.signing_root())
            } else {
                Ok(request.signing_root(self.chain_rules()))
            };
            let secret = root.and_then(|_| self.vault.keys.secret_key(&signer));
            SigningJob { signer, root: root.unwrap_or_default(), secret }
        };
        sign::sign_jobs(&requests.iter().map(job).collect::<Vec<_>>(), self.vault.fast)
    }
}
