//! The registry behind execution clients that leave out, cut, refuse, lie and reorganise, and in processes that are killed: it ends in
//! the state that the chain tells, and the duties of validators that stay never pause.
//!
//! `CAPSTAN_REGISTRY_MIXES` and `CAPSTAN_REGISTRY_CRASHES` run more of each, as `scripts/properties` does; `CAPSTAN_REGISTRY_SEED` begins with another seed. A
//! failure prints its seed.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::cast_possible_truncation,
    clippy::wildcard_enum_match_arm,
    reason = "a test stops at the first surprise"
)]

mod crashes;
mod mixes;
mod node;
mod script;

use test_support::execution::client::{Order, Script};

/// A client that has everything but subscriptions, and calls its newest block finalized.
fn sound() -> Script {
    let script = Script { bare_headers: true, receipts: true, overlooks_end: true, ..Script::plain() };
    Script { order: Order::FirstToLast, subscribes: false, unfinalized: 0, ..script }
}

/// A number from the environment.
fn setting(name: &str, usual: u64) -> u64 {
    std::env::var(name).map_or(usual, |text| text.parse().expect("a number"))
}
