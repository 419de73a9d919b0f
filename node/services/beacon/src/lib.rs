//! Talks to one or many beacon nodes.
//!
//! [`BeaconNodes`] is the entry point. It starts at once and needs no beacon node to be up. A task supervises
//! each one (`supervise`): is it reachable, on our chain (`agreement`), synced (`health`), and are
//! connections open for the next duty? Only the chain's configuration is waited for ([`BeaconNodes::chain`]),
//! and only a wrong chain is an error that ends the process ([`ChainError`]).
//!
//! * Announced forks that this program cannot follow are reported, with the epoch from which nothing may be
//!   signed (`forks`).
//! * Nothing to be signed is taken from an optimistic node, or names a block that no execution client has
//!   verified (`optimism`).
//! * Fee recipients are resent to a node that may have lost them (`informed`), and each node's relay has a
//!   state (`relay`).
//! * One rule decides which node to trust, for every read (`belief`). Among nodes with the same head, a score
//!   gives the order (`score`). A chain split is confirmed by requests, and kept on disk (`splits`).
//! * A node that leaves a kind of call unanswered counts as down for it, however well its sync report looks
//!   (`routes`, `exchange`).
//! * Submissions go to all nodes at once; the first that accepts everything wins, partial rejections are
//!   reported item by item (`broadcast`), and a batch that is rejected as a whole is retried in parts
//!   (`parts`).
//! * Events of all nodes come through one bounded queue, deduplicated, with the time their first byte was
//!   read (`stream`, `sse`).
//! * Slashings come from a separate stream (`slashing_stream`) and from blocks, and are cross-checked with
//!   every node (`witnesses`).
//! * The best block that the nodes in step build by a deadline is chosen (`blocks`, `offers`, `payloads`).
//!   One task for each node publishes it, and from Gloas on then its payload (`publication`).
//! * Attestation data is fetched once per slot, from every node that has the slot's block (`data`, `hold`).
//!
//! Every call has a time budget in [`Budgets`]. Sources: beacon-APIs for the calls and their forms;
//! `ssv beacon/goclient` for how ssv 2.3 uses them.

mod api;
mod ask;
mod belief;
mod node;
mod nodes;

pub mod http;

pub use api::aggregation::Aggregate;
pub use api::block_contents::{Bid, BlockId, BlockVotes};
pub use api::blocks::{BlockRequest, ProducedBlock};
pub use api::builders::{BuilderConfig, BuilderEntry};
pub use api::data::DataAnswer;
pub use api::duties::{AttesterDuties, AttesterDuty, ProposerDuties, ProposerDuty, SyncDuties, SyncDuty};
pub use api::finality::Finality;
pub use api::offers::{BlockOffer, PayloadFacts};
pub use api::payload_votes::{PtcDuties, PtcDuty};
pub use api::payout::{Paid, Payout};
pub use api::preferences::BuilderPreferences;
pub use api::queues::{PendingConsolidation, PendingDeposit, PendingWithdrawal};
pub use api::registrations::ITEMS_PER_CALL;
pub use api::rewards::payment::{Builder, Payment};
pub use api::rewards::states::Stake;
pub use api::rewards::{AttestationRewards, BlockHeader, RewardSource, VoteRewards};
pub use api::submissions::{Attestations, CommitteeSubscription, SyncSubscription};
pub use api::validators::{Balance, Validator, ValidatorStatus};
pub use api::witnesses::SaidSlashed;
pub use ask::broadcast::Submission;
pub use ask::publication::{BlockOutcome, PayloadOutlet, PublicationTimes};
pub use belief::Standing;
pub use http::address::different_nodes;
pub use http::call::{Budget, Budgets, Call};
pub use http::clock_offset::ClockOffset;
pub use http::error::{BeaconError, CallError, ChainError, ItemFailure, NodeName, SettingsError};
pub use http::event::{BeaconEvent, EventKind, Finalized, Head, NodeId, Reorg};
pub use http::slashing::{SignedMessage, Slashable, Slashing};
pub use node::agreement::Expectations;
pub use node::forks::{ForkNotice, ForkProblem, LAST_KNOWN_FORK};
pub use node::relay::RelayState;
pub use node::requests::RequestKind;
pub use node::routes::Unanswered;
pub use node::score::Score;
pub use node::set::{NodeSet, ReplaceError};
pub use node::settings::{MAX_NODES, Settings};
pub use node::slashing_stream::{HeardSlashing, Slashings};
pub use node::state::version;
pub use node::status::{NodeStatus, Note, Status, Trouble};
pub use nodes::{BeaconNodes, ConnectError};
