//! `capstan validator status`: validators' state on the beacon chain.

use clap::Args;
use serde_json::json;
use staking::{Selected, Staking};

use crate::chain::args::{ChainArgs, SelectionArgs};
use crate::output::Output;

/// Validators, and the clients to query for them
#[derive(Debug, Args)]
pub struct ValidatorStatusArgs {
    #[command(flatten)]
    chain: ChainArgs,
    /// HTTP API of a beacon node
    #[arg(long, value_name = "URL")]
    beacon_url: String,
    #[command(flatten)]
    selection: SelectionArgs,
}

impl ValidatorStatusArgs {
    /// Reads the validators and connects to both clients.
    pub(super) async fn open(&self, out: Output) -> anyhow::Result<(Staking, Vec<Selected>)> {
        let named = self.selection.read()?;
        Ok((self.chain.staking(out).await?.with_beacon_node(&self.beacon_url).await?, named))
    }
}

/// Runs the command.
///
/// # Errors
/// Wrong network or contract; a client does not answer.
pub async fn run(args: &ValidatorStatusArgs, out: Output) -> anyhow::Result<()> {
    let (staking, named) = args.open(out).await?;
    let found = staking.status(&named).await?;
    let text: Vec<_> = found.iter().map(ToString::to_string).collect();
    out.result(&json!({ "validators": found }), text.join("\n"))
}
