//! The accounts of what validators earned, an epoch at a time ([decision 0136](../../decisions/0136-rewards.md)).
//!
//! `schedule` says when, `inquiry` asks one beacon node, `causes` reads the ledger, `account` puts both together, and `books` keeps the result.
//! No duty waits for any of it, and no failure here ends the node.

mod account;
mod books;
mod branch;
mod causes;
mod inquiry;
mod schedule;
#[cfg(test)]
mod tests;

pub use books::Books;
pub(crate) use schedule::run;
