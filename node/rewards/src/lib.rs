//! The accounts of what validators earned, an epoch at a time ([decision 0136](../../decisions/0136-rewards.md)).
//!
//! `schedule` says which epoch, `pace` at which moment, `branch` which nodes count, `inquiry` asks one of them,
//! `causes` reads the ledger, `account` puts both together, and `books` keeps the result.
//! No duty waits for any of it, and no failure here ends the node.

mod account;
mod books;
mod branch;
mod causes;
mod inquiry;
mod pace;
mod schedule;
#[cfg(test)]
mod tests;

pub use books::Books;
pub(crate) use schedule::run;
