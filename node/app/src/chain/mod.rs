//! The contract commands' side of the chain: what a person with an account does, as opposed to what a node follows.
//!
//! * [`Registry`] is a contract on an execution client, opened only when both are the ones the network names;
//! * [`history`] reads what the commands need from its events: nonces, cluster tuples, operator keys;
//! * [`keyshares`] makes, reads and checks `keyshares.json`;
//! * [`accounts`] finds out whether an account signed a text;
//! * [`Funds`], [`OperatorTerms`] and [`Quote`] come from its views, and [`nodes`] asks running nodes what the chain cannot know;
//! * [`Caller`] simulates a call and then sends it, shows it or writes it for a Safe; [`bulk`] does so in batches.
//!
//! Everything is read at the latest block: the next transaction builds on that, not on what a node has followed.

pub mod accounts;
mod amount;
pub mod args;
pub mod bulk;
mod caller;
mod error;
mod eth;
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
mod rpc;
mod safe;
pub mod selection;
mod sender;
pub(crate) mod signer_key;
mod token;
mod wallet;

pub use amount::{Amount, Money};
pub use caller::{Action, Caller};
pub use contracts_abi::ClusterRef;
pub use error::ChainError;
pub use funds::{Asset, Funds};
pub use keyshares::{self, nonce};
pub use operators::OperatorTerms;
pub use outcome::{Outcome, ShownCall};
pub use quote::{NOT_MIGRATED, Quote};
pub use registry::{Proof, Registry};

#[cfg(test)]
mod tests;
