//! Manages validators on the SSV registry, for staking pools and other programs: `capstan validator ...` as a
//! library.
//!
//! [`Staking`] splits keys among operators, registers the shares, checks that the validators will be run
//! before their stake is deposited, and moves, exits or removes them. It never prints or prompts: warnings go
//! to [`tracing`], or to your own [`Reporter`]. It needs a tokio runtime. `examples/register.rs` is a
//! complete program.
//!
//! What can slash, strand or liquidate validators is checked before any call is sent or returned. A check
//! that cannot be made fails with [`Error::Unchecked`], so give a beacon node. Shares that may land on the
//! wrong side of the fork Glamsterdam are refused with [`ChainError::Layout`].
//!
//! ```no_run
//! use staking::{Check, Funding, Register, Selected, Signing, Split, Staking, ValidatorKey, Wallet};
//!
//! # async fn go(owner: staking::Signer, key: staking::SecretKey) -> Result<(), Box<dyn std::error::Error>> {
//! let staking = Staking::connect("http://127.0.0.1:8545", &staking::network("hoodi")?).await?;
//! let staking = staking.with_beacon_node("http://127.0.0.1:5052").await?;
//! let split = Split::new(owner.address(), [1, 2, 3, 4].map(staking::OperatorId));
//! let shares = staking.split(&split, vec![ValidatorKey::Secret(key)]).await?.keyshares;
//! staking.register(&shares, Register::new(Funding::Days(365)), Signing::new(Wallet::Key(owner))).await?;
//! let report = staking.check(&Selected::all(&shares), &Check::default()).await?;
//! # Ok(()) }
//! ```
//!
//! The documented API stays stable in later releases. Enums and option structs may grow.

mod branches;
#[doc(hidden)]
pub mod chain;
mod check;
mod clusters;
#[doc(hidden)]
pub mod codes;
mod deposit_data;
mod error;
mod judgement;
mod leave;
mod live;
mod moving;
mod register;
mod requests;
mod risk;
mod signing;
mod split;
mod status;
mod top_up;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

pub use alloy_primitives::{Address, U256};
pub use api_client::ErrorCode;
pub use api_client::checkpoints::{FetchError, Source, Sources, SourcesError};
pub use chain::beacon::BeaconFailure;
pub use chain::bulk::{Batch, BatchOutcome, Bulk};
pub use chain::layout::LayoutError;
pub use chain::nodes::Answer;
pub use chain::selection::Selected;
pub use chain::signer_key::read as read_account_key;
pub use chain::{Amount, Asset, ChainError, Money, Outcome, Runway, ShownCall};
pub use check::{Candidate, Check, DepositData, Finding, Report};
pub use clusters::{ClusterState, ClusterStatus, OwnerState};
pub use common::Reporter;
pub use common::networks::by_name_or_file as network;
pub use contracts_abi::Signer;
pub use crypto::bls::SecretKey;
pub use crypto::keystore::Password;
pub use error::{Error, Result};
pub use judgement::Quorum;
pub use keyshares::{Item, Keyshares};
#[doc(hidden)]
pub use leave::Leaving;
pub use leave::ValidatorsLeft;
pub use moving::{Move, MoveCost, Moved, Proposal, SyncMember};
pub use register::{Funding, Register, ValidatorsRegistered};
pub use requests::*;
pub use risk::Risk;
pub use signing::{Signing, Wallet};
pub use split::{Shares, Split, ValidatorKey};
pub use status::{ExitRequest, ValidatorStatus};
pub use top_up::{TopUp, ToppedUp};
pub use types::rules::{Deployment, ShareLayout};
pub use types::{Epoch, ForkVersion, NetworkRules, OperatorId, PublicKeyBytes, Root, Slot, ValidatorIndex};
pub use url::Url;

use chain::Registry;

/// The registry of one network, through one execution client.
pub struct Staking {
    registry: Registry,
}

impl Staking {
    /// Connects by `http(s)` or `ws(s)`, and checks that the client is on the network's chain and has its
    /// registry.
    ///
    /// # Errors
    /// [`Error::Chain`]
    pub async fn connect(execution_url: &str, network: &NetworkRules) -> Result<Self> {
        Ok(Registry::open(execution_url, network).await?.into())
    }

    /// Sends reports to `reporter`.
    #[must_use]
    pub fn with_reporter(self, reporter: Arc<dyn Reporter>) -> Self {
        self.registry.with_reporter(reporter).into()
    }

    /// Takes nonces, clusters, registrations and operators from a checkpoint, and reads only later events.
    /// That takes seconds, and works with a client that has pruned old receipts. The contract confirms
    /// clusters, registrations and operators' keys. Nonces are trusted, and a false one loses a registration.
    #[must_use]
    pub fn with_checkpoint(self, sources: Sources) -> Self {
        self.registry.with_checkpoint(sources).into()
    }

    /// Adds execution clients for the old blocks that the first one has pruned. They may be hosted or slow.
    #[must_use]
    pub fn with_history_urls(self, urls: Vec<Url>) -> Self {
        self.registry.with_history_urls(urls).into()
    }

    /// Adds a beacon node, which tells the validators' effective balance, whether they are live, and when the
    /// fork Glamsterdam begins. Without one, validators are neither registered nor removed unless those
    /// checks are waived.
    ///
    /// # Errors
    /// [`Error::Beacon`]
    pub async fn with_beacon_node(self, url: &str) -> Result<Self> {
        Ok(self.registry.with_beacon_node(url).await?.into())
    }

    /// Adds the HTTP API of a node or observer. It tells apart the operators that it hears, whereas the
    /// chains show only whole committees.
    #[must_use]
    pub fn with_observer(self, url: Url) -> Self {
        self.registry.with_listener(chain::nodes::Listener::Named(url)).into()
    }

    /// Computes costs with the stake in these `deposit_data` files.
    ///
    /// # Errors
    /// One is unreadable.
    pub fn with_deposit_data(self, files: &[PathBuf]) -> Result<Self> {
        Ok(self.registry.with_deposit_data(files)?.into())
    }

    /// Computes costs with at least `ether` per validator. A stake that neither this, a beacon node nor
    /// deposit data show is unknown, and the runway [an upper bound](Runway::is_upper_bound).
    #[must_use]
    pub fn with_effective_balance(self, ether: u32) -> Self {
        self.registry.with_effective_balance(ether).into()
    }
}

#[doc(hidden)]
impl From<Registry> for Staking {
    fn from(registry: Registry) -> Self {
        Self { registry }
    }
}

/// Groups items by key, and keeps their order within a group.
fn grouped<K: Ord, T>(items: impl IntoIterator<Item = T>, key: impl Fn(&T) -> K) -> BTreeMap<K, Vec<T>> {
    let mut groups = BTreeMap::new();
    for item in items {
        // Most groups have one item, and a first push would reserve four.
        groups.entry(key(&item)).or_insert_with(|| Vec::with_capacity(1)).push(item);
    }
    groups
}
