//! The HTTP API of a node, its metrics and the operator's page.
//!
//! `routes.rs` lists every route. The OpenAPI document is made from that list: a node serves it at
//! `/openapi.json`, and `deploy/openapi.json` is a copy. The node is asked through [`NodeView`]. Errors are
//! JSON, with a stable `code` and whether they are `retryable`.

mod beacon_nodes;
mod checkpoints;
mod clusters;
mod committees;
mod counters;
mod decideds;
mod duties;
mod events;
mod figures;
mod forks;
mod go_metrics;
mod go_node;
mod go_validators;
mod health;
mod http;
mod metrics;
mod operators;
mod owners;
mod page;
mod peers;
mod probes;
mod proposals;
mod reasons;
mod rewards;
mod routes;
mod safety;
mod schema;
mod score;
mod series;
mod server;
mod signer;
mod slots;
mod stakes;
mod standby;
mod token;
mod validators;
mod view;

pub use self::rewards::RewardsQuery;
pub use ::rewards::{
    Amounts, BlockRewards, ClusterRewards, EpochRewards, Payloads, REWARDS_DELAY, RewardTable, Rewards, Sums,
    ValidatorRewards, ether,
};
pub use api_client::{
    Audit, Balance, Basis, BeaconNode, BeaconStatus, BrakeRelease, Cause, Clock, Completeness, Disk,
    Doppelganger, Fork, Lag, Operator, OperatorStatus, Operators, PeersStatus, RegistrationDifference,
    RegistryAge, RegistryStatus, Relay, Results, Safety, Signer, SlashingBrake, Snapshot, Stake,
    StakedValidator, Stakes, Standby, StandbyMachine, Standing, Status, StoppedOwner, SubnetProblem,
    TroubledSubnet, TrustedPeer, Validator, Validators, ValidatorsStatus, WrongBlocks,
};
pub use api_client::{CommitteeGroup, Condition, Earned, Earnings, Inclusion};
pub use api_client::{CommitteeLoss, Percent, PeriodLoss, Score, ScoreWindow, StepLoss};
pub use api_client::{Lack, LackCode, NextFork, NextForks};
pub use api_client::{OperatorNames, OwnerRules, SyncPeriod, Upcoming, UpcomingProposal};
pub use checkpoints::Checkpoints;
pub use clusters::{Cluster, ClusterCondition, Clusters, DeclaredFee, LOW_RUNWAY_DAYS};
pub use committees::{Committee, Committees, Member};
pub use counters::{BeaconRequests, Counters, Counts, Exchanged};
pub use duties::{Duties, DutiesQuery, MAX_RECORDS, MAX_SLOTS};
pub use events::{DeadLetters, Events, Resent, TestEvent};
pub use go_node::{Identity, Problems};
pub use go_validators::{OnChain, RegisteredValidator};
pub use owners::Owner;
pub use peers::{Peer, PeerState, Peers};
pub use reasons::{Reason, Reasons};
pub use schema::simplify_schemas;
pub use server::{Opener, OwnHosts, Server, ServerError, TokenFor};
pub use slots::{SlotSummary, Slots};
pub use token::{SharedToken, Token};
pub use validators::MAX_VALIDATORS;
pub use view::{NodeView, ViewError};
