//! The registry as someone with an account sees it, as opposed to what a node follows. These are the parts that [`crate::Staking`] and the
//! program's other commands are made of; they may change with any release.
//!
//! * [`Registry`] is a contract on an execution client, opened only when both are the ones the network names;
//! * [`history`] reads nonces, cluster tuples and operator keys from its events, or from a checkpoint and those since, and [`accounts`] whether an account signed a text;
//! * [`Funds`], [`OperatorTerms`] and [`Quote`] come from its views, and [`nodes`] asks running nodes what the chain cannot know;
//! * [`beacon`] tells the stake that a cluster will be charged for, and whether validators are at work;
//! * [`Caller`] simulates a call and then sends it, shows it or writes it for a Safe; [`bulk`] does so in batches.
//!
//! Everything is read at the latest block: the next transaction builds on that, not on what a node has followed.

pub mod accounts;
mod amount;
mod basis;
pub mod beacon;
pub mod bulk;
mod caller;
mod claims;
mod committee;
mod error;
mod eth;
mod fate;
mod freshness;
mod funds;
mod gas;
pub mod history;
mod key_lookup;
pub mod nodes;
mod operators;
mod outcome;
mod quote;
mod registry;
pub mod rpc;
mod safe;
pub mod selection;
pub mod sender;
pub mod signer_key;
pub(crate) mod system;
mod token;
mod wallet;
mod weight;

pub use self::registry::{Proof, Registry};
pub use amount::{Amount, Money};
pub use caller::{Action, Caller};
pub use committee::committee;
pub use contracts_abi::ClusterRef;
pub use error::ChainError;
pub use funds::{Asset, Funds};
pub use operators::OperatorTerms;
pub use outcome::{Outcome, ShownCall};
pub use quote::{NOT_MIGRATED, Quote, SHORT_RUNWAY_DAYS};
pub use weight::{Added, Weight};
