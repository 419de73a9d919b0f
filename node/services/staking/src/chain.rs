//! Access to the registry contract for an account that calls it, not a node that follows it.
//! [`crate::Staking`] and the program's other commands are built from these parts, which may change with any
//! release.
//!
//! * [`Registry`] is the contract on an execution client; both are checked against the network's settings;
//! * [`history`] reads nonces, cluster tuples and operator keys from events, or a checkpoint and later
//!   events; [`accounts`] checks an account's signature;
//! * [`Funds`], [`OperatorTerms`] and [`Quote`] come from contract views; [`nodes`] queries running SSV nodes
//!   for off-chain state;
//! * [`beacon`] reads the stake that a cluster will be charged for, and whether validators attest;
//! * [`layout`] chooses the layout of shares by when their registration can land;
//!   [`outdated`] refuses one if SSV has changed since this version;
//! * [`Caller`] simulates a call and then sends it, shows it or writes it for a Safe; [`bulk`] does so in
//!   batches.
//!
//! Everything is read at the latest block, without a follow distance: the next transaction builds on that
//! block.

pub mod accounts;
mod amount;
mod basis;
pub mod beacon;
pub mod bulk;
mod caller;
pub(crate) mod claims;
mod committee;
mod error;
mod eth;
pub(crate) mod evidence;
mod fate;
mod freshness;
mod funds;
mod gas;
pub mod history;
mod key_lookup;
mod known_operators;
pub mod layout;
pub mod nodes;
mod old_logs;
mod operators;
mod outcome;
pub mod outdated;
mod quote;
mod registry;
mod roster;
pub mod rpc;
mod runway;
mod safe;
pub mod selection;
pub mod sender;
pub(crate) mod share_keys;
pub mod signer_key;
pub(crate) mod system;
mod token;
mod wallet;
mod weight;

pub use self::registry::{Proof, Registry};
pub use crate::judgement::{Judgement, OperatorRecord};
pub use amount::{Amount, Money};
pub use caller::{Action, Caller};
pub use committee::committee;
pub use contracts_abi::ClusterRef;
pub use error::ChainError;
pub use funds::{Asset, Funds};
pub use operators::OperatorTerms;
pub use outcome::{Outcome, ShownCall};
pub use quote::{NOT_MIGRATED, Quote};
pub use runway::{Outlook, Runway};
pub use weight::{Added, Weight, awaits_deposit};
