//! `capstan validator ready`: whether validators will be run, asked before their stake is deposited.
//!
//! Three sources add findings to each validator: the chain ([`registration`]), running nodes ([`operators`]) and the deposit data
//! ([`deposits`]). A validator's answer is the worst of its findings ([`report`]).

mod deposits;
mod operators;
mod registration;
mod report;

use std::collections::BTreeMap;

use clap::Args;
use types::OperatorId;
use url::Url;

use self::deposits::DepositArgs;
use self::report::Report;
use crate::chain::Proof;
use crate::chain::args::ChainArgs;
use crate::chain::nodes::{Answer, ListenerArgs, parse_url};
use crate::chain::selection::SelectionArgs;
use crate::exit::{Exit, reported, usage};
use crate::output::Output;

/// `capstan validator ready`
#[derive(Debug, Args)]
pub struct ValidatorReadyArgs {
    #[command(flatten)]
    chain: ChainArgs,
    #[command(flatten)]
    selection: SelectionArgs,
    /// The runway that each cluster must have
    #[arg(long, value_name = "N", default_value_t = 30)]
    days: u32,
    #[command(flatten)]
    listener: ListenerArgs,
    /// HTTP API of an operator's own node, which alone knows whether its shares decrypt; once for each operator
    #[arg(long, value_name = "ID=URL", value_parser = operator_api)]
    operator_api: Vec<(OperatorId, Url)>,
    #[command(flatten)]
    deposits: DepositArgs,
    /// Count the owner's nonces from the execution client's logs without checking them against the blocks
    #[arg(long)]
    trust_logs: bool,
}

fn operator_api(text: &str) -> Result<(OperatorId, Url), &'static str> {
    const FORM: &str = "give it as 7=http://HOST:PORT";
    let (id, url) = text.split_once('=').ok_or(FORM)?;
    Ok((id.trim().parse().map_err(|_| FORM)?, parse_url(url).map_err(|_| FORM)?))
}

/// Runs the command.
///
/// # Errors
/// A validator is not ready (exit code 1), something is unknown (3), or the files or the chain cannot be read.
pub async fn run(args: &ValidatorReadyArgs, out: Output) -> anyhow::Result<()> {
    let mut by_owner = BTreeMap::<_, Vec<_>>::new();
    for one in args.selection.read()? {
        let owner = one
            .owner
            .ok_or_else(|| usage("--public-key needs --owner: the account that registered the validators"))?;
        by_owner.entry(owner).or_default().push(one);
    }
    let registry = args.chain.open().await?;
    let deposits = args.deposits.read(&registry.rules.name, out)?;
    let proof = if args.trust_logs { Proof::None } else { Proof::Whole };
    let mut validators = Vec::new();
    for (owner, named) in &by_owner {
        validators.extend(registration::check(&registry, *owner, named, args.days, proof, out).await?);
    }
    operators::check(&registry, args, &mut validators).await?;
    if let Some(deposits) = deposits {
        deposits.check(&mut validators);
    }
    let report = Report::of(validators);
    out.result(&report, &report)?;
    match report.ready {
        Answer::Yes => Ok(()),
        Answer::Unknown => {
            Err(reported(Exit::Decide, "no fault was found, but not everything could be checked"))
        }
        Answer::No => Err(reported(Exit::Failed, "not all validators are ready: do not deposit yet")),
    }
}
