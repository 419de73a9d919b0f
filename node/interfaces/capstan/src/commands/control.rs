//! `capstan reload`, `capstan drain` and `capstan release-brake`.

use alloy_primitives::Address;
use clap::{Args, value_parser};
use common::words::plural;
use daemon::control::client::Control;
use daemon::control::reload::Reloaded;
use daemon::control::{Drained, Released, Request};

use super::node_args::NodeArgs;
use crate::output::Output;

/// `capstan reload`
#[derive(Debug, Args)]
#[command(after_long_help = "\
The running node rereads its configuration file, as on SIGHUP, and reloads beacon.urls,
beacon.agreement, execution.urls, execution.audit_requests_per_s, log.level, proposals.owners,
operator.serve_last, committees.acknowledged, the API's token and operator names, and the event
subscribers. New clients are tested first; if anything is wrong, nothing changes. Other settings
and files that have changed are listed: they need a restart. It gives the warnings that a start
would give.

Example:
  capstan reload --config capstan.toml

Exit codes:
  0 reloaded   1 no node responds, or the new clients are not ready   2 configuration")]
pub struct ReloadArgs {
    /// Which node
    #[command(flatten)]
    pub node: NodeArgs,
}

/// `capstan drain`
#[derive(Debug, Args)]
#[command(after_long_help = "\
The node keeps working until a slot's duties are done and none of its validators proposes in the
next slots. Then it stops with exit code 0. The command returns when the node has exited;
interrupting the command leaves the node running. Before it waits, it warns of each committee
that has no quorum without this node.

Example:
  capstan drain --config capstan.toml && capstan run --config capstan.toml

Exit codes:
  0 stopped   1 no node responds, or timed out and the node keeps running   2 configuration")]
pub struct DrainArgs {
    /// Slots after the stop that must be free of proposals
    #[arg(long, value_name = "N", default_value_t = 4, value_parser = value_parser!(u64).range(0..=32))]
    pub slots: u64,
    /// How long to wait for a gap without proposals
    #[arg(long, value_name = "SECONDS", default_value_t = 600, value_parser = value_parser!(u64).range(1..=86_400))]
    pub timeout: u64,
    /// Which node
    #[command(flatten)]
    pub node: NodeArgs,
}

/// `capstan release-brake`
#[derive(Debug, Args)]
#[command(after_long_help = "\
The slashing brake stops the attestations and blocks of all validators of an owner on this node.
With safety.slashing_brake_release set to manual, it holds until you run this command. Do so only
when the owner has stopped whatever else signs with its keys. The slashings and double votes so
far never engage the brake again, but a later one does. Each operator releases its own brake. In a
standby group, run this on the active machine.
By default the brake ends by itself, and there is nothing to release.

Example:
  capstan release-brake 0x70997970c51812dc3a010c7d01b50e0d17dc79c8 --config capstan.toml

Exit codes:
  0 released   1 no node responds, or it has released nothing   2 configuration")]
pub struct ReleaseBrakeArgs {
    /// The owner's address, as `capstan status` shows it
    pub owner: Address,
    /// Which node
    #[command(flatten)]
    pub node: NodeArgs,
}

/// Runs `capstan release-brake`.
///
/// # Errors
/// No node answers, no brake of this owner is engaged, or the release cannot be stored.
pub fn release_brake(args: &ReleaseBrakeArgs, out: Output) -> anyhow::Result<()> {
    let request = Request::ReleaseBrake { owner: args.owner };
    let done: Released = Control::connect(&args.node.data_dir()?)?.ask(&request)?;
    let counts = [(done.slashed.len(), "slashing"), (done.double_voted.len(), "double vote")];
    let offences =
        counts.into_iter().filter(|(count, _)| *count > 0).map(|(count, noun)| plural(count, noun));
    let offences = offences.collect::<Vec<_>>().join(" and ");
    let owner = done.owner;
    out.result(
        &done,
        format_args!("released after {offences}: this node signs for the owner {owner:#x} again"),
    )
}

/// Runs `capstan reload`.
///
/// # Errors
/// No node answers, or it refuses the configuration.
pub fn reload(args: &ReloadArgs, out: Output) -> anyhow::Result<()> {
    let done: Reloaded = Control::connect(&args.node.data_dir()?)?.ask(&Request::Reload)?;
    out.result(&done, &done)
}

/// Runs `capstan drain`.
///
/// # Errors
/// No node answers, or the wait times out.
pub fn drain(args: &DrainArgs, out: Output) -> anyhow::Result<()> {
    let DrainArgs { slots, timeout, .. } = *args;
    let dir = args.node.data_dir()?;
    // During an upgrade the node is older than this command, and must be drained all the same.
    let warnings = Control::connect(&dir)?.ask(&Request::StopWarnings).unwrap_or_else(|_| {
        vec!["the node does not tell whether a committee needs it: see `capstan status`".to_owned()]
    });
    for warning in warnings {
        out.note(format_args!("warning: {warning}"));
    }
    let mut node = Control::connect(&dir)?;
    out.note(format_args!(
        "waiting up to {timeout} s for a gap of {} with no proposal duty",
        plural(slots, "slot")
    ));
    let done: Drained = node.ask(&Request::Drain { slots, timeout_s: timeout })?;
    node.until_closed()?;
    match done.last_slot {
        Some(slot) => out.result(
            &done,
            format_args!(
                "stopped after slot {slot}; no proposal is known for the next {}",
                plural(slots, "slot")
            ),
        ),
        None => out.result(&done, "stopped; the node had no duties"),
    }
}
