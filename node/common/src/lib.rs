//! Plumbing that several crates need, once each. Look here before you write any.

pub mod address;
mod backoff;
pub mod files;
pub mod hex_key;
pub mod networks;
pub mod parse_errors;
pub mod redact;
pub mod text;
pub mod words;

pub use backoff::Backoff;

/// An argument, a setting or a file that its user must correct: trying again does not help. The message names the cause and the remedy.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct Unusable(pub String);
