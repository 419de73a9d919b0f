//! Our own gossipsub 1.0 to 1.2. Why it is not libp2p's: `node/decisions/0120-gossip-router.md`.
//!
//! The [`router`] decides and does no I/O. [`protocol`] reports connections to it, [`streams`] carries its
//! bytes, and [`pings`] its pings.

mod admission;
mod assembly;
mod cache;
pub(crate) mod id_switch;
mod links;
pub(crate) mod message_id;
mod outbox;
pub(crate) mod params;
mod pings;
mod pongs;
pub(crate) mod protocol;
pub(crate) mod rate;
pub(crate) mod router;
pub(crate) mod score;
mod seen;
mod streams;
pub(crate) mod unsent;
pub(crate) mod wire;

/// A map whose randomly seeded hasher is several times as fast as SipHash, and weaker. Only for tables that a
/// peer cannot fill with keys of its choice: those of connected peers, of our topics, or by a secret hash.
pub(crate) type FastMap<K, V> = std::collections::HashMap<K, V, lru::DefaultHasher>;
