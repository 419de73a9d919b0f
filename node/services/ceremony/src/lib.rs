//! The I/O of key ceremonies, whose rules are in [`dkg`]: the operator's HTTPS server, the initiator's
//! client, and the files of both.

pub mod advice;
pub mod client;
mod concurrency;
pub mod files;
pub mod handler;
pub mod initiator;
pub mod pace;
mod rate_limit;
mod replay_cache;
pub mod server;
pub mod versions;

use dkg::message::Version;
use dkg::protocol::Protocol;

/// The version that an operator announces if it knows no network and is given no version.
pub const VERSION: &str = Protocol::V3.version();

/// Parses a protocol version from a flag or a setting.
///
/// # Errors
/// It is longer than a message can carry.
pub fn version(text: &str) -> anyhow::Result<Version> {
    Version::try_from(text.as_bytes())
        .map_err(|_| usage(format!("protocol version too long: {} characters, at most 128", text.len())))
}

/// Creates a usage error: the user must fix arguments.
fn usage(message: String) -> anyhow::Error {
    common::Unusable(message).into()
}
