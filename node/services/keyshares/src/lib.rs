//! Key shares on their way from the staker to the registry: `keyshares.json`, as the existing tools read
//! and write it: v1.2.0 before the fork Glamsterdam, and v2.0.0 with proofs from it on.
//!
//! * [`file`] is the format;
//! * [`verify`] checks one validator's entry offline;
//! * [`acceptance`] has the rules by which nodes judge a registration;
//! * [`unreadable`] tells whether others' registrations show a newer format;
//! * [`split`] makes an entry from a validator's secret key;
//! * [`batches`] are the parts of a file that fit into one transaction each.
//!
//! The shares inside are encrypted to the operators, so the file is no secret; but an entry is good for one
//! nonce of one owner only.

pub mod acceptance;
pub mod batches;
mod blob;
pub mod file;
pub mod nonce;
mod registration;
pub mod split;
pub mod unreadable;
pub mod verify;

pub use blob::{SHARES_PREFIX_LEN, ShareBlob};
pub use file::{Item, Keyshares};
pub use registration::Registration;

#[cfg(test)]
mod tests;
