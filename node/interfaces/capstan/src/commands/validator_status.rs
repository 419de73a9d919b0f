//! `capstan validator status`: validators' state on the beacon chain.

use std::fmt;

use clap::Args;
use schemars::JsonSchema;
use serde::Serialize;
use staking::{Staking, ValidatorStatus};

use crate::chain::args::ChainArgs;
use crate::chain::stake_args::StakeArgs;
use crate::output::Output;
use crate::selection::SelectionArgs;

/// Validators, or an owner
#[derive(Debug, Args)]
#[command(
    mut_group("which", |group| group.arg("owner")),
    mut_arg("owner", |arg| arg.help("The account that registered the validators; alone, it selects all that it has"))
)]
pub struct ValidatorStatusArgs {
    #[command(flatten)]
    chain: ChainArgs,
    #[command(flatten)]
    selection: SelectionArgs,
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
    let selection = args.selection.read()?;
    let registry = StakeArgs::default().open_with_beacon(&args.chain, out).await?;
    let mut named = selection.find(&registry, &args.chain, None).await?;
    let staking = Staking::from(registry);
    if let Some(owner) = args.selection.owner.filter(|_| named.is_empty()) {
        named = Box::pin(staking.validators_of(owner)).await?;
    }
    let found = Statuses { validators: staking.status(&named).await? };
    out.result(&found, &found)
}
