//! The remote signer. `decisions/0100-remote-signer.md` says what it protects against, `deploy/manual/SIGNER.md` how to run it.
//!
//! | Side | Types |
//! |---|---|
//! | `capstan signer` | [`Listener`] takes connections, [`Service`] answers their questions |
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

/// A signer as its node sees it. All calls but [`Self::status`] may block, so they do not belong on I/O threads.
pub trait RemoteSigner: vault::RemoteSigning + registry::ShareOpener {
    /// Checks the signer, and brings its shares a step nearer to those of the node. Call it a few times a second: after an outage nothing is
    /// signed until this has reached the signer. Returns whether there is more to do at once.
    fn maintain(&self) -> bool;

    /// Its state, as last seen.
    fn status(&self) -> Status;

    /// Ends the calls that need the async runtime, before that shuts down.
    fn close(&self) {}
}

#[cfg(test)]
mod tests;
