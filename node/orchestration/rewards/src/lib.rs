//! Records what validators earned, one epoch at a time ([decision 0136](../../../decisions/0136-rewards.md)).
//!
//! `schedule` picks the epoch, `pace` the moment and `branch` the beacon `nodes`, which `inquiry` queries.
//! `attestations`, `sync` and `blocks` compare the responses with the `balances` and the protocol's `rates`,
//! giving the `findings`. `roster` lists the validators, `payments` queries the execution clients, `ledger`
//! and `causes` read the duty records, `account` combines it all, and `books` stores the result: in `file` by
//! epoch, in `days` for years. `range` reads it into the `sums` of a response, which `table` prints. The node
//! is accessed through [`Host`]. No duty waits for this crate, and no failure here stops the node.

mod account;
mod attestations;
mod balances;
mod blocks;
mod books;
mod branch;
mod calendar;
mod causes;
mod days;
mod entry;
mod file;
mod findings;
mod host;
mod inquiry;
mod ledger;
mod nodes;
mod pace;
mod payments;
mod range;
mod rates;
mod retired;
mod roster;
mod schedule;
mod sums;
mod sync;
mod table;
#[cfg(test)]
mod tests;

pub use books::Books;
pub use calendar::{Day, Times};
pub use days::{DAYS_FOLDER, restore_days};
pub use host::Host;
pub use range::{Filter, MAX_EPOCHS, Range, WORK};
pub use retired::retire_contract;
pub use roster::History;
pub use schedule::run;
pub use sums::{
    Amounts, BlockRewards, ClusterRewards, DayRewards, EpochRewards, EstimatedFields, Joined, Part, Parts,
    Payloads, Rewards, State, Sums, Tally, UnknownPart, ValidatorRewards,
};
pub use table::{RewardTable, ether, ether_of_wei};

/// Epochs until an epoch's rewards are known: its attestations count until the next has ended.
pub const REWARDS_DELAY: u64 = 2;
