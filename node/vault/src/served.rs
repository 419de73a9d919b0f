//! The vault of `capstan signer`: one history and one set of shares for all nodes that connect. It trusts none of them with what can be slashed for.

use std::collections::HashSet;
use std::sync::{Arc, Mutex, PoisonError};

use crypto::bls::FastArithmetic;
use store::HistoryDb;
use types::{ChainRules, PublicKeyBytes, Slot};

use crate::arming::Arming;
use crate::error::{ArmError, HistoryError, Refused};
use crate::floor::Floor;
use crate::group;
use crate::history::{self, ChainClock, Tables, Watermarks};
use crate::keys::{ArmShare, KeyRing};
use crate::permit::{AttestationRequest, BlockRequest, Permit, Signer};
use crate::request::{Message, Request};
use crate::sign::{self, Job, Signed};
use crate::vault::Vault;

/// Shares in the history of a signer; further ones are refused. Anybody can encrypt a share to the operator, so a node could fill the disk.
pub const MAX_SERVED_SHARES: usize = 1 << 16;

/// The shares and the history of a signer.
pub struct ServedVault {
    history: Arc<HistoryDb>,
    keys: Arc<KeyRing>,
    /// Locked while shares are loaded.
    loads: Arc<Mutex<Loads>>,
    fast: Option<FastArithmetic>,
}

struct Loads {
    /// How many more shares the history takes.
    room: usize,
    /// The shares that were loaded since the start, unloaded ones included. Each is in the history, so that bounds them.
    shares: HashSet<PublicKeyBytes>,
}

/// A [`ServedVault`] under the fork schedule of one node. The slashing rules do not depend on forks, so nodes may differ in it.
pub struct Session {
    vault: Vault,
    loads: Arc<Mutex<Loads>>,
}

impl ServedVault {
    /// Takes a history, for at most `limit` shares. No share is loaded yet.
    ///
    /// # Errors
    /// The history belongs to a standby group, or fails.
    pub fn open(history: HistoryDb, limit: usize) -> Result<Self, HistoryError> {
        if group::position(&history)?.is_some() {
            return Err(HistoryError::InGroup);
        }
        let room = limit.saturating_sub(history::shares(&history)?.len());
        let loads = Arc::new(Mutex::new(Loads { room, shares: HashSet::new() }));
        Ok(Self { history: Arc::new(history), keys: Arc::default(), loads, fast: None })
    }

    /// As [`Vault::with_fast_arithmetic`].
    #[must_use]
    pub fn with_fast_arithmetic(self, fast: Option<FastArithmetic>) -> Self {
        Self { fast, ..self }
    }

    /// Begins to serve a node. The first one binds the history to its chain and genesis time.
    ///
    /// # Errors
    /// The history is bound to another chain or time, or fails.
    pub fn session(&self, chain: Arc<ChainRules>) -> Result<Session, HistoryError> {
        self.history.transact(|transaction| {
            let mut tables = Tables(transaction);
            tables.bind(chain.beacon.genesis.genesis_validators_root)?;
            tables.bind_clock(ChainClock::of(&chain))
        })?;
        let (history, keys) = (Arc::clone(&self.history), Arc::clone(&self.keys));
        Ok(Session {
            vault: Vault {
                history,
                keys,
                brakes: Default::default(),
                chain,
                fence: None,
                remote: None,
                fast: self.fast,
                stopwatch: Default::default(),
            },
            loads: Arc::clone(&self.loads),
        })
    }

    /// Number of shares that can sign.
    #[must_use]
    pub fn ready(&self) -> usize {
        self.keys.ready()
    }

    /// Number of shares whose record could not be written.
    #[must_use]
    pub fn stopped(&self) -> usize {
        self.keys.stopped().len()
    }

    /// As [`Vault::failure`].
    #[must_use]
    pub fn failure(&self) -> Option<String> {
        self.history.failure()
    }

    /// As [`Vault::recover`].
    ///
    /// # Errors
    /// As [`Vault::recover`].
    pub fn recover(&self) -> Result<(), HistoryError> {
        crate::recovery::recover(&self.history, &self.keys)
    }

    /// Drops the secret of a share. Its history stays as it is, because another node may still need the share and load it again.
    pub fn unload(&self, signer: Signer) {
        self.keys.release(signer);
    }
}

impl Session {
    /// The chain of this node.
    #[must_use]
    pub fn chain(&self) -> &ChainRules {
        self.vault.chain()
    }

    /// Takes shares in, each with the watermarks of the node's history, and returns those that can sign now. Left out are new ones
    /// beyond the limit. A share that is new here, or restored, gets the floor of slot `now` whatever the node says. The node's watermarks count
    /// only at a share's first load since the start: a standby that joins has a floor of its own, which would silence the active machine.
    ///
    /// # Errors
    /// As [`Vault::arm`].
    pub fn load(&self, now: Slot, shares: Vec<(ArmShare, Watermarks)>) -> Result<Vec<Signer>, ArmError> {
        let network = &self.chain().network;
        let epoch = network.epoch_of(now);
        let mut loads = self.loads.lock().unwrap_or_else(PoisonError::into_inner);
        let (mut taken, mut room) = (Vec::new(), loads.room);
        for (share, claimed) in shares {
            let claimed = if loads.shares.contains(&share.share) { Watermarks::default() } else { claimed };
            let row = self.vault.watermarks_row(&share.share)?;
            if row.is_none() {
                let Some(left) = room.checked_sub(1) else { continue };
                room = left;
            }
            // No honest watermark is higher, and a higher one would silence the share for good.
            let mut floor = Floor::known(
                claimed.source.min(epoch),
                claimed.target.min(epoch.next()),
                claimed.slot.min(network.last_slot(epoch.next())),
            );
            if !row.is_some_and(|row| row.armed) {
                (floor.target, floor.slot) = (floor.target.max(epoch), floor.slot.max(now));
            }
            taken.push((share, floor));
        }
        let loaded: Vec<Signer> = taken.iter().map(|(share, _)| share.signer()).collect();
        self.vault.arm_each(taken, Arming::Anew)?;
        loads.room = room;
        // The latest word on a share's validator counts: the signer cannot check it, and the watermarks belong to the share.
        for signer in &loaded {
            self.vault.keys.release_others(*signer);
            loads.shares.insert(signer.share);
        }
        Ok(loaded)
    }

    /// Signs in the order of the requests, votes and blocks by permit. Exits are signed on the node's word: only the node reads the contract.
    pub fn sign(&self, now: Slot, requests: &[Request]) -> Vec<Result<Signed, Refused>> {
        let (mut votes, mut blocks) = (Vec::new(), Vec::new());
        for &Request { signer, ref message } in requests {
            match message {
                Message::Attestation(data) => votes.push(AttestationRequest { signer, data: *data }),
                Message::Block(header) => blocks.push(BlockRequest { signer, header: *header }),
                Message::Sync(..) | Message::Object(..) => {}
            }
        }
        let mut votes = self.vault.permit_attestations(now, &votes).into_iter();
        let mut blocks = self.vault.permit_blocks(now, &blocks).into_iter();
        let permitted =
            |permit: Option<Result<Permit, Refused>>| Ok(permit.ok_or(Refused::NoRecord)??.root());
        let job = |&Request { signer, ref message }: &Request| {
            let root = match message {
                Message::Attestation(_) => permitted(votes.next()),
                Message::Block(_) => permitted(blocks.next()),
                Message::Sync(..) | Message::Object(..) => Ok(message.signing_root(self.chain())),
            };
            Job {
                signer,
                root: root.unwrap_or_default(),
                secret: root.and_then(|_| self.vault.keys.secret(&signer)),
            }
        };
        sign::sign(&requests.iter().map(job).collect::<Vec<_>>(), self.vault.fast)
    }
}
