//! The program `capstan`: arguments, printing and exit codes.
//!
//! [`cli`] parses the arguments, [`commands`] call [`daemon`], [`staking`] or [`ceremony`], [`output`]
//! prints, and [`exit`] chooses the exit code. For programs, [`codes`] names each error and [`schemas`]
//! describes each result. [`ledger`] makes the reports on duties.

pub mod chain;
pub mod cli;
pub mod codes;
pub mod commands;
#[cfg(test)]
mod dkg;
mod dumps;
pub mod exit;
mod keystores;
pub mod ledger;
pub mod output;
pub mod schemas;
pub mod selection;

use std::path::PathBuf;
use std::process::ExitCode;

use daemon::config;

use crate::cli::{Cli, Command};
use crate::exit::Exit;
use crate::output::Output;

/// The program.
pub fn main() -> ExitCode {
    output::escape_panics();
    if let Err(error) = dumps::forbid() {
        Output::new(false).note(format_args!(
            "warning: cannot disable core dumps ({error}); a core dump would contain the keys: set the core file size limit to 0"
        ));
    }
    // Two crates each enable a TLS provider, so one must be chosen before the first connection.
    let installed = rustls::crypto::aws_lc_rs::default_provider().install_default();
    let (cli, inputs) = Cli::of_process();
    let out = Output::new(cli.json);
    // For commands without a configuration.
    if let Some(path) = std::env::var_os("CAPSTAN__CA_FILE").map(PathBuf::from) {
        if config::Layers::of_process(None, Vec::new()).has_variable("ca_file") {
            common::tls::set_ca_file(&config::path_argument(path.clone()).unwrap_or(path));
        } else if path.to_str().is_none() {
            out.note(format_args!("warning: CAPSTAN__CA_FILE is ignored: it is not UTF-8; rename the file"));
        }
    }
    let stays_down = matches!(&cli.command, Command::Run(args) if args.stay_down);
    let result = match installed {
        Ok(()) => inputs.and_then(|()| cli.run()),
        Err(_) => Err(anyhow::anyhow!("TLS provider installed twice; this is a bug")),
    };
    daemon::logging::finish();
    let exit = result.map_or_else(|error| out.failure(&error), |()| Exit::Ok);
    if stays_down && matches!(exit, Exit::Usage | Exit::Decide) {
        out.note(format_args!(
            "exiting with code 0 instead of {} (--stay-down), since a restart would not help",
            exit.code()
        ));
        return ExitCode::SUCCESS;
    }
    ExitCode::from(exit.code())
}
