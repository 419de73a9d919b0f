//! The event log, and its delivery to subscribers.
//!
//! ```text
//! sources: the registry's newest events, duty records, states of the node
//!     -> EventLog: one ordered log in the journal; an event is committed with what says that it was reported
//!     -> readers, each with a Cursor: the HTTP API, webhooks, NATS JetStream
//! ```
//!
//! The log is the only queue, so a subscriber that is slow or gone costs nothing but its own backlog. Nothing
//! is readable before it is durable.
//!
//! **Bound**: [`Retention`]. A reader whose cursor is older gets a `log.gap` event that counts what it lost.

mod cursor;
pub mod delivery;
mod error;
mod event;
mod facts;
mod filter;
mod log;
mod schema;
pub mod sources;

pub use cursor::{Cursor, Start};
pub use error::{EventsError, Invalid};
pub use event::Event;
pub use facts::TYPES;
pub use filter::{Filter, FilterText};
pub use log::{EventLog, LogStatus, Page, Retention};
pub use schema::{describe_data, schemas};

#[cfg(test)]
mod tests;
