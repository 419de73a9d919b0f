//! `capstan validator ready`: checks, before the deposit, that operators will run the validators.

use std::path::PathBuf;

use alloy_primitives::Address;
use api_client::parse_url;
use clap::Args;
use clap::builder::PossibleValuesParser;
use common::address;
use staking::{Answer, Check, DepositData, Finding, Staking};
use types::{ForkVersion, OperatorId};
use url::Url;

use crate::chain::args::{ChainArgs, ListenerArgs};
use crate::chain::stake_args::StakeArgs;
use crate::exit::{Exit, reported, usage};
use crate::ledger::endpoint::with_token_file;
use crate::output::Output;
use crate::selection::SelectionArgs;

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
    /// HTTP API of an operator's node, to check also that it is synced and that its shares decrypt; repeat
    /// for each operator that lets you
    #[arg(long, value_name = "ID=URL", value_parser = operator_api)]
    operator_api: Vec<(OperatorId, Url)>,
    /// File with the API token of that operator's node; repeat for each that demands one
    #[arg(long, value_name = "ID=FILE")]
    operator_token_file: Vec<String>,
    #[command(flatten)]
    deposits: DepositArgs,
    /// Effective balance of each validator in the clusters, in whole ETH, if it will be higher than the other
    /// sources show
    #[arg(long, value_name = "ETHER", value_parser = clap::value_parser!(u32).range(32..=2048))]
    effective_balance: Option<u32>,
    /// The expected fee recipient
    #[arg(long, value_name = "ADDRESS", value_parser = address::parse)]
    fee_recipient: Option<Address>,
    /// Checks to skip
    #[arg(long, value_name = "CHECK,..", value_delimiter = ',', value_parser = PossibleValuesParser::new(Finding::CHECKS))]
    waive: Vec<String>,
    /// Trust the execution client's logs for the owner's nonces, without verifying them against the blocks
    #[arg(long)]
    trust_logs: bool,
}

#[derive(Debug, Args)]
struct DepositArgs {
    /// The deposit_data files that will be deposited
    #[arg(long, value_name = "FILE", num_args = 1.., requires = "withdrawal")]
    deposit_data: Vec<PathBuf>,
    /// The expected withdrawal address of the deposits
    #[arg(long, value_name = "ADDRESS", value_parser = address::parse)]
    withdrawal: Option<Address>,
    /// The expected type of withdrawal credentials
    #[arg(long, value_name = "KIND", value_parser = ["0x01", "0x02"], requires = "withdrawal")]
    credentials: Option<String>,
    /// The deposits top up validators that already have 32 ETH
    #[arg(long, requires = "deposit_data")]
    top_up: bool,
    /// Genesis fork version of the beacon chain, in hex. Needed for deposit data with a network file and no
    /// beacon node
    #[arg(long, value_name = "HEX")]
    fork_version: Option<ForkVersion>,
}

fn operator_api(text: &str) -> Result<(OperatorId, Url), &'static str> {
    const FORM: &str = "expected ID=URL, such as 7=http://HOST:PORT";
    let (id, url) = text.split_once('=').ok_or(FORM)?;
    Ok((id.trim().parse().map_err(|_| FORM)?, parse_url(url).map_err(|_| FORM)?))
}

/// Returns each operator's API URL with its token. Parsed here, as clap would print a token passed by
/// mistake.
fn operator_apis(args: &ValidatorReadyArgs) -> anyhow::Result<Vec<(OperatorId, Url)>> {
    let mut apis = args.operator_api.clone();
    for text in &args.operator_token_file {
        let wrong = || usage("--operator-token-file: expected ID=FILE, with the id of an --operator-api");
        let (id, file) = text.split_once('=').ok_or_else(wrong)?;
        let id: OperatorId = id.trim().parse().map_err(|_| wrong())?;
        let (_, url) = apis.iter_mut().find(|(named, _)| *named == id).ok_or_else(wrong)?;
        *url = with_token_file(url.clone(), Some(file.as_ref()))?;
    }
    Ok(apis)
}

/// Runs the command.
///
/// # Errors
/// A validator is not ready (exit code 1), something is unknown (3), or the files or the chain cannot be
/// read.
pub async fn run(args: &ValidatorReadyArgs, out: Output) -> anyhow::Result<()> {
    let selection = args.selection.read()?.with_owner(&args.chain)?;
    let mut check = Check::default();
    (check.days, check.trust_logs) = (args.days, args.trust_logs);
    (check.observer_api, check.operator_apis) = (args.listener.url()?, operator_apis(args)?);
    let DepositArgs { deposit_data, withdrawal, credentials, top_up, fork_version } = &args.deposits;
    (check.withdrawal, check.fee_recipient, check.waived) =
        (*withdrawal, args.fee_recipient, args.waive.clone());
    (check.compounding, check.is_top_up) = (credentials.as_ref().map(|kind| kind == "0x02"), *top_up);
    check.deposits = withdrawal.filter(|_| !deposit_data.is_empty()).map(|withdrawal| DepositData {
        files: deposit_data.clone(),
        withdrawal,
        fork_version: *fork_version,
    });
    let stake = StakeArgs { deposit_data: Vec::new(), effective_balance: args.effective_balance };
    let registry = args.listener.add_to(stake.open(&args.chain, out).await?, &args.chain, out)?;
    if let (Some(deposits), Some(beacon), None) = (&mut check.deposits, registry.beacon(), fork_version) {
        deposits.fork_version = beacon.spec().await.ok().map(|spec| spec.genesis.genesis_fork_version);
    }
    let named = selection.find(&registry, &args.chain, None).await?;
    let report = Staking::from(registry).check(&named, &check).await?;
    out.result(&report, &report)?;
    match report.ready {
        Answer::Yes => Ok(()),
        Answer::Unknown => {
            Err(reported(Exit::Decide, "no problem was found, but some checks could not be run"))
        }
        Answer::No => Err(reported(Exit::Failed, "not all validators are ready: do not deposit yet")),
    }
}
