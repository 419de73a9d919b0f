//! `capstan validator status`: validators' state on the beacon chain.

use std::fmt;

use clap::Args;
use schemars::JsonSchema;
use serde::Serialize;
use staking::{Selected, Staking, ValidatorStatus};

use crate::chain::args::{ChainArgs, SelectionArgs};
use crate::chain::stake_args::StakeArgs;
use crate::output::Output;

/// Validators, and the clients to query for them
#[derive(Debug, Args)]
pub struct BeaconSelectionArgs {
    #[command(flatten)]
    pub(super) chain: ChainArgs,
    /// HTTP API of a beacon node; by default those of the configuration
    #[arg(long, value_name = "URL")]
    beacon_url: Option<String>,
    #[command(flatten)]
    selection: SelectionArgs,
}

impl BeaconSelectionArgs {
    /// Reads the validators and connects to both clients.
    pub(super) async fn open(&self, out: Output) -> anyhow::Result<(Staking, Vec<Selected>)> {
        let named = self.selection.read()?;
        let registry =
            StakeArgs::of_beacon(self.beacon_url.as_deref()).open_with_beacon(&self.chain, out).await?;
        Ok((registry.into(), named))
    }
}

/// Validators, or an owner
#[derive(Debug, Args)]
#[command(
    mut_arg("public_key", |arg| arg.required_unless_present("owner")),
    mut_arg("owner", |arg| arg.help("The account that registered the validators; alone, it selects all that it has"))
)]
pub struct ValidatorStatusArgs {
    #[command(flatten)]
    of: BeaconSelectionArgs,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct Statuses {
    validators: Vec<ValidatorStatus>,
}

impl fmt::Display for Statuses {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.validators.is_empty() {
            return f.write_str("the owner has no validators");
        }
        self.validators.iter().try_for_each(|one| writeln!(f, "{one}"))
    }
}

/// Runs the command.
///
/// # Errors
/// Wrong network or contract; a client does not answer.
pub async fn run(args: &ValidatorStatusArgs, out: Output) -> anyhow::Result<()> {
    let (staking, mut named) = args.of.open(out).await?;
    if let Some(owner) = args.of.selection.owner.filter(|_| named.is_empty()) {
        named = Box::pin(staking.validators_of(owner)).await?;
    }
    let found = Statuses { validators: staking.status(&named).await? };
    out.result(&found, &found)
}
