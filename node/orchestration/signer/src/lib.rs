//! The remote signer. `decisions/0100-remote-signer.md` says what it protects against,
//! `deploy/manual/SIGNER.md` how to run it.
//!
//! | Side | Types |
//! |---|---|
//! | `capstan signer` | [`Listener`] accepts connections, [`Service`] handles requests |
//! | a node | [`Client`] for `capstan signer`, [`Web3Signer`] for web3signer; both are a [`RemoteSigner`] |

mod client;
mod connection;
mod error;
mod health;
mod pool;
mod recovery;
mod server;
mod service;
mod shares;
mod tls;
mod web3signer;
mod wire;

pub use client::Client;
pub use connection::{Endpoint, Target};
pub use error::SignerError;
pub use health::Status;
pub use server::Listener;
pub use service::Service;
pub use tls::{Tls, TlsError};
pub use web3signer::{Web3Api, Web3Signer};

/// A node's handle on a remote signer. All calls but [`Self::status`] may block, so keep them off I/O
/// threads.
pub trait RemoteSigner: vault::RemoteSigning + registry::ShareOpener {
    /// Checks the signer, and loads or unloads some shares to match the node's. Call it a few times a second:
    /// after an outage nothing is signed until this reaches the signer. Returns `true` if more work is
    /// pending.
    fn maintain(&self) -> bool;

    /// Has the signer drop shares that an earlier process gave it, except those that this one has loaded.
    fn discard(&self, signers: &[vault::SignerId]);

    /// The last known status.
    fn status(&self) -> Status;

    /// Cancels calls that need the async runtime, before it shuts down.
    fn close(&self) {}
}

#[cfg(test)]
mod tests;
