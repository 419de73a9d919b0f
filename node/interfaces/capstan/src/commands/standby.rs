//! `capstan standby`: creates or dissolves a standby group.

use api_client::ErrorCode;
use clap::Subcommand;
use common::words::plural;
use daemon::config::Loaded;
use daemon::databases::{note_migration, unopened};
use daemon::setup::{operator_public_key, rules};
use daemon::tasks::standby_group::{group, with_exit_code};
use schemars::JsonSchema;
use serde::Serialize;
use standby::Group;
use store::{DatabaseFile, HistoryDb, StoreError};

use super::node_args::NodeArgs;
use crate::exit::{decide_as, usage};
use crate::output::Output;

/// `capstan standby ...`
#[derive(Debug, Subcommand)]
pub enum StandbyCommand {
    /// Create the standby group in etcd from this machine's slashing protection database
    #[command(after_long_help = "\
Run this command once, on the machine that signed last, while its node is stopped. Further machines
join with `capstan run`.

Example:
  capstan standby init --config capstan.toml

Exit codes:
  0 created   1 etcd does not respond   2 configuration
  3 the node is running, a group exists, or the slashing protection database may be incomplete")]
    Init(NodeArgs),
    /// Delete the group from etcd, so that this machine can run alone
    #[command(after_long_help = "\
Stop every machine first. This machine imports the group's slashing protection records; remove
[standby] from its configuration afterwards. The other machines sign nothing until a new group is
created.

Example:
  capstan standby dissolve --config capstan.toml

Exit codes:
  0 dissolved   1 etcd does not respond   2 configuration   3 a machine runs, or etcd has lost data")]
    Dissolve {
        /// Which node
        #[command(flatten)]
        node: NodeArgs,
        /// Leave even if etcd is down or has lost data. You must then make sure that no other machine is
        /// running. This operator does not attest until the next epoch
        #[arg(long)]
        force: bool,
    },
}

fn open(node: &NodeArgs, out: Output) -> anyhow::Result<(Group, HistoryDb)> {
    let (dir, Loaded { config, .. }) = node.load()?;
    let Some(key) = operator_public_key(&config, out)?.filter(|_| config.standby.is_on()) else {
        return Err(usage("standby.etcd_urls is not set: add [standby] to the node's configuration"));
    };
    let group = group(&config.standby, &rules(&config)?, &key)?;
    match HistoryDb::open_existing(&dir) {
        Ok(history) => {
            note_migration(history.was_migrated(), DatabaseFile::History, &dir, out);
            Ok((group, history))
        }
        Err(StoreError::InUse { .. }) => Err(decide_as(
            ErrorCode::NodeRunning,
            format!("a node is running on {}: stop it first", dir.display()),
        )),
        Err(StoreError::Missing { .. }) => Err(usage(format!(
            "{} has no slashing protection database: use the machine that signed last. For a new operator, start the node once first",
            dir.display()
        ))),
        Err(error) => Err(unopened(error)),
    }
}

/// A new standby group.
#[derive(Serialize, JsonSchema)]
pub(crate) struct Created {
    /// The rows of slashing protection data that etcd was given.
    rows: usize,
}

/// This machine has left its standby group.
#[derive(Serialize, JsonSchema)]
pub(crate) struct Dissolved {
    /// False if etcd did not respond: the other machines must then stay stopped.
    removed_from_etcd: bool,
}

/// Runs the command.
///
/// # Errors
/// See `--help`.
pub async fn run(command: StandbyCommand, out: Output) -> anyhow::Result<()> {
    match command {
        StandbyCommand::Init(node) => {
            let (group, history) = open(&node, out)?;
            let rows = standby::found(&group, &history).await.map_err(with_exit_code)?;
            let text = format!(
                "standby group created with {} of slashing protection data: start this node, then the other machines",
                plural(rows, "row")
            );
            out.result(&Created { rows }, text)
        }
        StandbyCommand::Dissolve { node, force } => {
            let (group, history) = open(&node, out)?;
            let is_removed = standby::dissolve(&group, &history, force).await.map_err(with_exit_code)?;
            let others = if is_removed {
                "The group was deleted from etcd."
            } else {
                "etcd did not respond and may still hold the group: KEEP THE OTHER MACHINES STOPPED, or they will sign \
                 alongside this machine when etcd is back."
            };
            out.result(
                &Dissolved { removed_from_etcd: is_removed },
                format!(
                    "This machine has left its standby group: remove [standby] to run it alone.\n{others}"
                ),
            )
        }
    }
}
