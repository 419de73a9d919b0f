//! Properties of every runner over histories that a seed chooses: a committee of four runners, messages in
//! any order, lost and repeated, answers in any order, timers at any moment, runners killed and put together
//! again, and in most histories a traitor that runs two runners and forges besides.
//!
//! * nothing panics;
//! * no honest operator is asked to sign two different roots for one duty, whatever is lost, and no two
//!   honest operators decide differently;
//! * no entry of a duty ends twice, and none is left without an end;
//! * what a runner holds stays within its bounds.
//!
//! BLS and RSA are stand-ins: recombination is an effect that the harness answers, and tags stand for RSA.
//! `CAPSTAN_PROPERTY_HISTORIES` says how many histories each runner lives through (`scripts/properties`: a
//! hundred thousand). The fuzz target `runners` uses these modules too.

#![allow(clippy::unwrap_used, clippy::panic, clippy::print_stdout)]

mod books;
mod committee;
mod doubled;
#[path = "../common/duties.rs"]
mod duties;
mod forge;
mod machine;
mod pool;
mod recipes;
mod roles;
mod runner;
mod standin;
#[path = "../common/tag.rs"]
mod tag;
mod world;

// `fuzz` includes some of these modules, with numbers of its own under this name.
use test_support::seeded;
