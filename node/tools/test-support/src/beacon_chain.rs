//! A beacon chain that a test writes, served by a [`FakeNode`]: validators, the three queues of Electra, liveness, duties, and a head that
//! follows the clock. Nothing leaves a queue until the test says so. Amounts are in gwei; the preset is the minimal one.

#![allow(missing_docs, reason = "fields are named as in the Beacon API")]

mod routes;
mod state;

use std::sync::{Arc, Mutex, MutexGuard};
use std::time::UNIX_EPOCH;

use types::{Address, ForkVersion, PublicKeyBytes, Root};

pub use self::state::{Deposit, State, Validator};
use crate::beacon_node::FakeNode;

/// One ether.
pub const ETHER: u64 = 1_000_000_000;
/// The epoch of what is not scheduled.
pub const FAR_FUTURE: u64 = u64::MAX;
pub const SLOTS_PER_EPOCH: u64 = 8;
pub const EPOCHS_PER_SYNC_PERIOD: u64 = 8;
/// The genesis fork version, for which deposits are signed.
pub const FORK_VERSION: ForkVersion = ForkVersion([0, 0, 0, 1]);

pub const PATH_DEPOSITS: &str = "/eth/v1/beacon/states/head/pending_deposits";
pub const PATH_CONSOLIDATIONS: &str = "/eth/v1/beacon/states/head/pending_consolidations";
pub const PATH_WITHDRAWALS: &str = "/eth/v1/beacon/states/head/pending_partial_withdrawals";
pub const PATH_LIVENESS: &str = "/eth/v1/validator/liveness/";
pub const PATH_PROPOSERS: &str = "/eth/v1/validator/duties/proposer/";
pub const PATH_SYNC_DUTIES: &str = "/eth/v1/validator/duties/sync/";

/// Withdrawal credentials of this kind: 1, or 2 for a compounding validator.
pub fn credentials(kind: u8, address: Address) -> Root {
    let mut word = address.into_word();
    word[0] = kind;
    word
}

/// Which chain it is.
#[derive(Debug, Clone, Copy)]
pub struct Config {
    /// In Unix seconds.
    pub genesis_time: u64,
    pub seconds_per_slot: u64,
    pub chain_id: u64,
}

impl Config {
    /// Fits [`crate::anvil::network_file`] with the same arguments. Epoch 100 begins now, so validators are old enough to exit.
    pub fn new(chain_id: u64, seconds_per_slot: u64) -> Self {
        Self { genesis_time: now() - 100 * SLOTS_PER_EPOCH * seconds_per_slot, seconds_per_slot, chain_id }
    }

    pub fn slot(&self) -> u64 {
        now().saturating_sub(self.genesis_time) / self.seconds_per_slot
    }

    pub fn epoch(&self) -> u64 {
        self.slot() / SLOTS_PER_EPOCH
    }
}

fn now() -> u64 {
    UNIX_EPOCH.elapsed().unwrap().as_secs()
}

/// The chain, and the node that tells of it. A fault is an answer given to [`Self::node`].
#[derive(Clone)]
pub struct BeaconChain {
    pub node: FakeNode,
    pub config: Config,
    state: Arc<Mutex<State>>,
}

impl BeaconChain {
    /// A chain without validators, on a free port.
    pub async fn start(config: Config) -> Self {
        Self::behind(FakeNode::start().await, config)
    }

    /// The same behind a node that runs already.
    pub fn behind(node: FakeNode, config: Config) -> Self {
        let state = Arc::default();
        routes::serve(&node, config, &state);
        Self { node, config, state }
    }

    pub fn url(&self) -> &str {
        &self.node.url
    }

    /// To read or change anything. The node answers nothing while this is held.
    pub fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }

    /// Adds a validator that has been active since genesis, and was never seen at work. Returns its index.
    pub fn activate(&self, key: PublicKeyBytes, credentials: Root, balance: u64) -> u64 {
        let mut state = self.state();
        let mut validator = Validator::new(key, credentials, balance);
        validator.activate(0);
        state.validators.push(validator);
        state.index(key)
    }

    pub fn validator(&self, key: PublicKeyBytes) -> Option<Validator> {
        self.state().validators.iter().find(|one| one.key == key).cloned()
    }

    /// Changes a validator that exists.
    pub fn change(&self, key: PublicKeyBytes, change: impl FnOnce(&mut Validator)) {
        let mut state = self.state();
        let index = state.index(key);
        change(state.at(index));
    }

    pub fn queue_deposit(&self, deposit: Deposit) {
        self.state().deposits.push(deposit);
    }

    /// As an accepted request does it: the source begins to exit.
    pub fn queue_consolidation(&self, source: PublicKeyBytes, target: PublicKeyBytes) {
        let mut state = self.state();
        let (source, target) = (state.index(source), state.index(target));
        let leaving = state.at(source);
        (leaving.status, leaving.exit_epoch) = ("active_exiting", self.config.epoch() + 5);
        state.consolidations.push((source, target));
    }

    pub fn queue_withdrawal(&self, key: PublicKeyBytes, amount: u64) {
        let mut state = self.state();
        let index = state.index(key);
        state.withdrawals.push((index, amount));
    }

    /// Lets all that waits in the queues take effect, and activates whoever has 32 ether then.
    pub fn process_queues(&self) {
        self.state().process_queues(self.config.epoch());
    }
}
