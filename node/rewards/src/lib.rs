//! The accounts of what validators earned, an epoch at a time ([decision 0136](../../decisions/0136-rewards.md)).
//!
//! `schedule` says which epoch, `pace` at which moment, `branch` which nodes count, `inquiry` asks those `nodes`,
//! `attestations`, `sync` and `blocks` compare the answers with the `balances` and the protocol's `rates`, which gives the `findings`,
//! `roster` says who is counted, `payments` asks the execution clients, `ledger` and `causes` read the duty records,
//! `account` puts it all together, and `books` keeps the result: in `file` by epoch, in `days` for years.
//! `range` reads them into the `sums` of an answer, which `table` prints. The node is asked through [`Host`].
//! No duty waits for any of it, and no failure here ends the node.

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
pub use roster::History;
pub use schedule::run;
pub use sums::{
    Amounts, BlockRewards, ClusterRewards, DayRewards, EpochRewards, Joined, Part, Parts, Payloads, Rewards,
    State, Sums, Tally, UnknownPart, ValidatorRewards,
};
pub use table::{RewardTable, ether, ether_of_wei};

/// Epochs after which the rewards of one are known: its attestations count until the next has ended.
pub const REWARDS_DELAY: u64 = 2;
