//! Utilities shared by several crates. Look here before writing your own.

pub mod address;
mod backoff;
#[cfg(feature = "server")]
pub mod connections;
pub mod credentials;
pub mod escape;
pub mod files;
pub mod hex_key;
#[cfg(feature = "client")]
pub mod http;
pub mod networks;
pub mod parse_errors;
pub mod redact;
mod report;
mod safe_url;
pub mod secrets;
pub mod table;
pub mod text;
pub mod time;
#[cfg(feature = "client")]
pub mod tls;
pub mod urls;
pub mod words;

pub use backoff::Backoff;
pub use report::Reporter;
pub use safe_url::SafeUrl;
pub use secrets::Secrets;

/// The `name:` of a warning that the log must not collapse as a repeat: a state change, or the only record
/// about a validator.
pub const NEVER_FOLDED: &str = "never folded";

/// An argument, setting or file that the user must correct; retrying does not help. The message names the
/// cause and the remedy.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct Unusable(pub String);
