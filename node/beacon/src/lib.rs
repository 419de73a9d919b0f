//! Talks to one or many beacon nodes.
//!
//! [`BeaconNodes`] is the entry point. It starts at once and needs no node to be up; each configured node is looked after by a task of
//! its own (`supervise`): is it there, on our chain (`agreement`), in step (`health`), and do connections lie open for the next
//! duty? Only the chain itself is waited for ([`BeaconNodes::chain`]), and only another chain than the expected one is an error
//! that ends the process ([`ChainError`]).
//!
//! * Forks that the nodes announce and this program cannot follow are told, and from when on nothing may be signed (`forks`).
//! * Nothing to be signed is taken from an optimistic node, or names a block that no execution client has verified (`optimism`).
//! * A node that may have forgotten the fee recipients is told again (`informed`), and each node's relay has a state (`relay`).
//! * One rule says which node is believed, for every read (`belief`). Among nodes with the same head, a score gives the order (`score`).
//! * Submissions go to all nodes at once; the first that accepts everything wins, partial refusals are reported item by item
//!   (`broadcast`), and a batch that is refused as a whole is offered in parts (`parts`).
//! * Events of all nodes come through one bounded queue, each once, with the moment its first byte was read (`stream`, `sse`).
//! * Slashings come from a stream of their own (`slashing_stream`) and from blocks; what they rest on is asked of every node (`witnesses`).
//! * Of the blocks of all nodes in step the best by a deadline is taken (`offers`), and published through all (`blocks`); from Gloas on their payloads follow (`payloads`).
//! * Attestation data is fetched once per slot, from every node that has the slot's block (`data`, `hold`).
//!
//! Every call has a budget, and every budget is a row in [`Budgets`]. Sources of the calls and their forms: beacon-APIs; how the
//! reference node uses them: `ssv beacon/goclient`.

mod api;
mod ask;
mod belief;
mod node;
mod nodes;

pub mod http;

pub use api::aggregation::Aggregate;
pub use api::block_contents::{BlockId, BlockVotes};
pub use api::blocks::{BlockRequest, ProducedBlock};
pub use api::builders::{BuilderConfig, BuilderEntry};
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
pub use ask::cache::DataAnswer;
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
pub use node::score::Score;
pub use node::set::{NodeSet, ReplaceError};
pub use node::settings::{MAX_NODES, Settings};
pub use node::slashing_stream::{HeardSlashing, Slashings};
pub use node::state::version;
pub use node::status::{NodeStatus, Note, Status, Trouble};
pub use nodes::{BeaconNodes, ConnectError};

/// Earlier path of [`common::time::unix_micros`].
#[doc(hidden)]
pub use common::time::unix_micros;
