//! The program `capstan`: arguments, printing and exit codes.
//!
//! [`cli`] parses the arguments, [`commands`] call [`daemon`], [`staking`] or [`ceremony`], [`output`] prints, and [`exit`] chooses the exit code.
//! [`ledger`] makes the reports on duties.

pub mod chain;
pub mod cli;
pub mod commands;
pub mod dkg;
mod dumps;
pub mod exit;
mod keystores;
pub mod ledger;
pub mod output;

pub use common::{files, networks, text};
pub use daemon::keys::password;
pub use daemon::{config, lifecycle, logging, setup, view, wire};

use std::process::ExitCode;

use clap::Parser;

use crate::cli::{Cli, Command};
use crate::exit::Exit;
use crate::output::Output;

/// The program.
#[must_use]
pub fn main() -> ExitCode {
    if let Err(error) = dumps::forbid() {
        Output::new(false).note(format_args!(
            "warning: core dumps cannot be turned off ({error}); one would hold the keys: set the limit for core files to 0"
        ));
    }
    // Two crates bring a TLS provider each; the process must choose one before anyone opens a connection.
    let installed = rustls::crypto::aws_lc_rs::default_provider().install_default();
    let cli = Cli::try_parse().unwrap_or_else(|error| cli::usage_error(error).exit());
    let out = Output::new(cli.json);
    let stays_down = matches!(&cli.command, Command::Run(args) if args.stay_down);
    let result = match installed {
        Ok(()) => cli.run(),
        Err(_) => Err(anyhow::anyhow!("a TLS provider was installed twice: this build is broken")),
    };
    let exit = result.map_or_else(|error| out.failure(&error), |()| Exit::Ok);
    if stays_down && matches!(exit, Exit::Usage | Exit::Decide) {
        out.note(format_args!(
            "the node stays down: exit code 0 in place of {}, since a restart would not help",
            exit.code()
        ));
        return ExitCode::SUCCESS;
    }
    ExitCode::from(exit.code())
}
