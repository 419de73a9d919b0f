//! Real nodes on loopback, among themselves and with peers that behave otherwise.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::wildcard_enum_match_arm,
    reason = "a failing test panics; a test waits for one event among many"
)]

mod addresses;
mod announcements;
mod busy_topic;
mod conduct;
mod flood;
mod handbook;
mod handshake;
mod kept;
mod libp2p_peer;
mod nodes;
mod pings;
mod records;
mod returns;
mod search;
mod streams;
mod support;
mod trusted;
mod upnp;
