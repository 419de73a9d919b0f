//! The running node: everything of `capstan run` but its arguments.
//!
//! [`config`] merges the layers of configuration, [`setup`] opens the files that it names, [`wire`] starts
//! the [`tasks`], and [`lifecycle`] stops them. The tasks share the state in [`node`]. [`view`] answers the
//! API from it, and [`control`] the commands that act on a running node.

pub mod api_access;
pub mod arithmetic;
pub mod audit;
pub mod certificates;
pub mod checkpoints;
pub mod config;
pub mod control;
pub mod databases;
pub mod deafness;
pub mod describe;
pub mod disks;
pub mod errors;
pub mod events;
pub mod expected_fork;
pub mod history_file;
pub mod inspection;
pub mod keys;
pub mod lifecycle;
mod lock_wait;
pub mod logging;
pub mod next_forks;
pub mod node;
pub mod operator_names;
pub mod out_of_date;
mod ports;
pub mod reach;
mod readiness;
pub mod rehearsal;
pub mod retired;
pub mod rewards;
mod score;
pub mod setup;
pub mod slashings;
pub mod tasks;
pub mod traces;
pub mod trial;
pub mod unlisted_relays;
pub mod view;
pub mod wire;
