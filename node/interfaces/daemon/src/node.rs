//! The state that the tasks of a running node share. The API reads it through [`crate::view`].
//!
//! The node answers from its start on. The parts that need the chain's genesis and forks are added as
//! [`Known`] once a beacon node has reported those.

pub(crate) mod clusters;
mod owner_rules;
mod reasons;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Instant;

use arc_swap::{ArcSwap, ArcSwapOption};
use beacon::BeaconNodes;
use events::delivery::Deliveries;
use journal::DutyLog;
use network::NetworkHandle;
use operator::{Overview, SlotClock};
use parking_lot::Mutex;
use registry::Registry;
use tokio_util::sync::CancellationToken;
use types::rules::Glamsterdam;
use types::{CommitteeId, OperatorId};

use crate::checkpoints::Checkpoints;
use crate::deafness::Deafness;
use crate::disks::Disks;
use crate::keys::network_key::KeyLock;
use crate::operator_names::NamesFile;
use crate::out_of_date::OutOfDate;
use crate::slashings::Slashings;
use crate::tasks::accounting::Accounting;
use crate::tasks::spare_clients::SpareClients;
use crate::unlisted_relays::UnlistedRelays;

/// The parts of a running node.
pub struct RunningNode {
    /// SHA-256 of the operator's public key; an observer has none.
    pub fingerprint: Option<[u8; 32]>,
    /// The beacon nodes.
    pub beacon: BeaconNodes,
    /// The journal of duties.
    pub log: DutyLog,
    /// The event log and its subscribers.
    pub events: Deliveries,
    /// The parts that need the chain, once it is known.
    pub known: ArcSwapOption<Known>,
    /// Validators, duties and gossip, once the operator is registered.
    pub overview: Arc<ArcSwapOption<Overview>>,
    /// This node's membership in its standby group, if it has one.
    pub standby: Option<Arc<standby::Member>>,
    /// Slashings of its validators, and their brakes.
    pub slashings: Arc<Slashings>,
    /// Proposals that turned out to be lost only in the finalized chain.
    pub lost_at_finality: AtomicU64,
    /// The configured display names of operators.
    pub operator_names: ArcSwap<NamesFile>,
    /// Committees acknowledged as dead.
    pub acknowledged: Arc<ArcSwap<BTreeSet<CommitteeId>>>,
    /// Per-owner builder settings.
    pub owner_rules: operator::RulesByOwner,
    /// Whether Gloas costs this operator its relays.
    pub unlisted_relays: UnlistedRelays,
    /// Free space where the databases are.
    pub disks: Disks,
    /// See [`crate::retired::has_left_one`].
    pub comes_from_retired_contract: bool,
    /// The network's own date of Glamsterdam, before the beacon nodes' replaces it.
    pub configured_fork: Glamsterdam,
    /// When the node started.
    pub started: Instant,
    /// Health reasons over time.
    pub timeline: Mutex<health::Timeline>,
    /// The estimate of the operator's score, once there is one.
    pub score: ArcSwapOption<api::Score>,
    /// The token of the API.
    pub token: api::SharedToken,
    /// The lock on the network key's file.
    pub key_lock: KeyLock,
    /// Cancelled when the node stops.
    pub stop: CancellationToken,
}

/// The parts that need the chain.
pub struct Known {
    /// The chain's time.
    pub clock: SlotClock,
    /// The contract's state.
    pub registry: Registry,
    /// The P2P network.
    pub network: NetworkHandle,
    /// This node's libp2p peer id.
    pub peer_id: String,
    /// The validators that it tracks.
    pub selection: operator::ValidatorSelection,
    /// The remote signer, if there is one.
    pub signer: Option<Arc<dyn signer::RemoteSigner>>,
    /// Funds and fees.
    pub accounting: Accounting,
    /// Validator rewards.
    pub rewards: crate::rewards::Books,
    /// The checkpoints that it starts from and serves.
    pub checkpoints: Checkpoints,
    /// Traces that reached no receiver.
    pub dropped_traces: crate::traces::Dropped,
    /// The subnets on which gossip does not work.
    pub deafness: Deafness,
    /// The execution clients that are not in use.
    pub spare_clients: SpareClients,
    /// The signs that SSV has changed since this version.
    pub out_of_date: OutOfDate,
    /// The graffiti of this node's blocks.
    pub graffiti: String,
}

impl RunningNode {
    /// The node's operator, once it is known.
    pub(crate) fn operator(&self) -> Option<OperatorId> {
        self.known.load().as_deref().and_then(Known::operator)
    }

    /// Whether another machine of the standby group does the duties.
    pub(crate) fn is_standing_by(&self) -> bool {
        self.standby.as_ref().is_some_and(|member| !member.status().is_active)
    }

    /// The operator service's status, if running.
    pub(crate) fn conductor(&self) -> Option<operator::Status> {
        self.overview.load_full().map(|overview| overview.status())
    }
}

impl Known {
    pub(crate) fn operator(&self) -> Option<OperatorId> {
        self.selection.operator(&self.registry.set())
    }
}
