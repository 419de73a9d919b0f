//! `capstan validator move`: running validators into SSV, to other operators, to another owner, or out.

use clap::Args;
use common::words::listed;
use keyshares::Keyshares;
use staking::{Move, Staking};

use crate::chain::args::{ChainArgs, FundingArgs, ListenerArgs, RunwayArgs, SendArgs, account_of};
use crate::chain::stake_args::StakeArgs;
use crate::exit::{Exit, reported, usage};
use crate::output::Output;
use crate::selection::SelectionArgs;

/// Move running validators
#[derive(Debug, Args)]
pub struct ValidatorMoveArgs {
    #[command(flatten)]
    chain: ChainArgs,
    #[command(flatten)]
    selection: SelectionArgs,
    /// Move the validators out of SSV. Otherwise --keyshares is the one file with their new shares
    #[arg(long, conflicts_with_all = ["amount", "days"])]
    out: bool,
    #[command(flatten)]
    funding: FundingArgs,
    #[command(flatten)]
    stake: StakeArgs,
    #[command(flatten)]
    listener: ListenerArgs,
    /// How many epochs to wait for the old signer to stop
    #[arg(long, value_name = "N", default_value_t = 10)]
    max_epochs: u32,
    /// For how many epochs at most to hold the move back for known block proposals; 0 moves at once
    #[arg(long, value_name = "N", default_value_t = 4)]
    proposal_epochs: u32,
    #[command(flatten)]
    risks: Risks,
    /// Trust the execution client's logs for nonces and owners, without verifying them against the blocks
    #[arg(long)]
    trust_logs: bool,
    #[command(flatten)]
    send: SendArgs,
}

#[derive(Debug, Args)]
struct Risks {
    /// Move validators that are not active yet. Delete their keys from every validator client first
    #[arg(long)]
    allow_pending: bool,
    /// Complete a move out of SSV even while the chain is not finalizing
    #[arg(long, requires = "out")]
    allow_unfinalized: bool,
    /// Move validators whose old operators may follow another branch of the chain. If they do, and still run,
    /// the validators will be slashed
    #[arg(long)]
    trust_removal: bool,
    /// Move validators to operators that are silent or not known to run, such as new ones of your own. If no
    /// quorum of them runs, the validators stay offline
    #[arg(long, conflicts_with = "out")]
    trust_operators: bool,
    #[command(flatten)]
    runway: RunwayArgs,
}

/// Runs the command.
///
/// # Errors
/// As `validator register` and `validator remove`; the move is not complete (exit code 3).
pub async fn run(args: &ValidatorMoveArgs, out: Output) -> anyhow::Result<()> {
    let selection = args.selection.read()?;
    let target = match args.selection.keyshares.as_slice() {
        _ if args.out => None,
        [_] => Some(Keyshares::new(selection.shares(), 0)),
        _ => {
            return Err(usage(
                "pass exactly one --keyshares file with the new shares, or pass --out to move the validators out of SSV",
            ));
        }
    };
    let mut how = Move::new(args.funding.funding());
    (how.register.trust_logs, how.max_epochs) = (args.trust_logs, args.max_epochs);
    (how.allow_pending, how.allow_unfinalized) = (args.risks.allow_pending, args.risks.allow_unfinalized);
    (how.trust_removal, how.proposal_epochs) = (args.risks.trust_removal, args.proposal_epochs);
    how.register.allow_short_runway = args.risks.runway.allow_short_runway;
    how.trust_operators = args.risks.trust_operators;
    let registry = args.stake.open_with_beacon(&args.chain, out).await?;
    let registry = args.listener.add_to(registry, &args.chain, out)?;
    let signing = args.send.signing(&args.chain, out)?;
    let is_cluster = selection.is_cluster();
    let named = selection.find(&registry, &args.chain, account_of(&signing)).await?;
    if is_cluster {
        let keys: Vec<_> = named.iter().map(|one| one.key).collect();
        out.note(format_args!(
            "the cluster will not name them once they are removed: resume with --validator {}",
            listed(&keys)
        ));
    }
    let staking = Staking::from(registry);
    let moved = match &target {
        Some(keyshares) => staking.move_to(keyshares, how, signing).await?,
        None => staking.move_out(&named, how, signing).await?,
    };
    out.result(&moved, &moved)?;
    moved.next.map_or(Ok(()), |_| Err(reported(Exit::Decide, "the move is not complete")))
}
