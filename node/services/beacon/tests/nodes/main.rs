//! The beacon nodes of the crate against real HTTP servers that say what the test tells them to.

#![allow(clippy::unwrap_used, clippy::panic, reason = "a test fails by panicking")]

mod aggregation;
mod bids;
mod blocks;
mod choice;
mod clients;
mod clock;
mod connect;
mod events;
mod forks;
mod gloas;
mod half_dead;
mod hold;
mod informed;
mod justified;
mod lighthouse;
mod optimistic;
mod payout;
mod prysm;
mod publishing;
mod reads;
mod recorded;
mod refusals;
mod registrations;
mod relays;
mod renamed;
mod rewards;
mod slashings;
mod spares;
mod splits;
mod submit;
mod support;
mod thin_chain;
mod validators;
mod votes;
