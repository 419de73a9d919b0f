//! `capstan rewards`: what validators earned against the ideal, and what each failure cost.

use api::{RewardTable, Rewards, ether};
use api_client::Method;
use clap::{Args, ValueEnum};

use crate::exit::usage;
use crate::ledger::source::{PlaceArgs, Source};
use crate::output::Output;

/// `capstan rewards`
#[derive(Debug, Args)]
#[command(after_long_help = "\
Queries a running node or observer. Amounts are in ETH, and with --json in gwei. An epoch's rewards
are available two epochs later. Epochs that no beacon node could serve are shown as unknown and
excluded from totals.

Examples:
  capstan rewards
  capstan rewards --by operator --epochs 1575
  capstan rewards --by epoch --owner 0xOWNER --from-epoch 400000 --csv

Exit codes:
  0 done   1 no node answers   2 command line or configuration")]
pub struct RewardsArgs {
    /// How to group rows [default: clusters, then causes and operators]
    #[arg(long, value_enum)]
    by: Option<By>,
    /// Print CSV; grouped by epoch unless --by is given
    #[arg(long)]
    csv: bool,
    /// Number of epochs; 225 is one day
    #[arg(long, value_name = "N", default_value_t = 225, conflicts_with = "from_epoch", value_parser = clap::value_parser!(u64).range(1..))]
    epochs: u64,
    /// The first epoch
    #[arg(long, value_name = "EPOCH")]
    from_epoch: Option<u64>,
    /// The last epoch [default: the latest available]
    #[arg(long, value_name = "EPOCH")]
    to_epoch: Option<u64>,
    /// Only validators of these owners
    #[arg(long, value_name = "0xADDRESS,..", help_heading = "Filters")]
    owner: Option<String>,
    /// Only validators that one of these operators runs
    #[arg(long, value_name = "ID,..", help_heading = "Filters")]
    operator: Option<String>,
    /// Only these validators
    #[arg(long, value_name = "INDEX,..", help_heading = "Filters")]
    validator: Option<String>,
    #[command(flatten)]
    place: PlaceArgs,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum By {
    Epoch,
    Cluster,
    Validator,
    Cause,
    Operator,
    Block,
}

/// Runs `capstan rewards`.
///
/// # Errors
/// No node can be asked, or it refuses the filters.
pub async fn run(args: &RewardsArgs, out: Output) -> anyhow::Result<()> {
    if args.csv && out.is_json() {
        return Err(usage("--csv and --json are mutually exclusive"));
    }
    let all = ask(args, &Source::running(&args.place)?).await?;
    let table = |by| match by {
        By::Epoch => RewardTable::by_epoch(&all),
        By::Cluster => RewardTable::by_cluster(&all),
        By::Validator => RewardTable::by_validator(&all),
        By::Cause => RewardTable::by_cause(&all),
        By::Operator => RewardTable::by_operator(&all),
        By::Block => RewardTable::by_block(&all),
    };
    if args.csv {
        out.note(headline(&all));
        return out.result(&all, table(args.by.unwrap_or(By::Epoch)).csv());
    }
    let usual = if all.clusters.is_empty() { vec![] } else { vec![By::Cluster, By::Cause, By::Operator] };
    let tables: Vec<_> =
        args.by.map_or(usual, |by| vec![by]).into_iter().map(|by| table(by).to_string()).collect();
    out.result(&all, format!("{}\n\n{}", headline(&all), tables.join("\n")))
}

/// The node answers for the newest epochs of a question, as many as it can at once.
async fn ask(args: &RewardsArgs, source: &Source) -> anyhow::Result<Rewards> {
    let (mut all, mut from, mut to) = (Rewards::default(), args.from_epoch, args.to_epoch);
    if from.is_none() {
        let status = source.status().await?;
        let newest =
            status.slot.checked_div(status.slots_per_epoch).unwrap_or(0).saturating_sub(api::REWARDS_DELAY);
        let last = *to.insert(to.map_or(newest, |to| to.min(newest)));
        from = Some(last.saturating_sub(args.epochs - 1));
    }
    let lists = [("owners", &args.owner), ("operators", &args.operator), ("indices", &args.validator)];
    loop {
        let (epochs, each) =
            ([("from_epoch", from), ("to_epoch", to)], [("each_validator", args.by == Some(By::Validator))]);
        let part: Rewards = source
            .send(Method::GET, "/v1/rewards", |it| it.query(&epochs).query(&lists).query(&each))
            .await?;
        let first = part.epochs.first().map(|one| one.epoch);
        anyhow::ensure!(
            to.is_none() || first <= to,
            "{} returned different epochs than requested",
            source.name()
        );
        all = Rewards::joined([all, part]);
        if first <= from {
            return Ok(all);
        }
        to = first.map(|first| first - 1);
    }
}

fn headline(all: &Rewards) -> String {
    let Some((first, last)) = all.epochs.first().zip(all.epochs.last()) else {
        return "rewards for these epochs are not available yet: they lag by two epochs".to_owned();
    };
    let mut text = format!("epochs {} to {}: ", first.epoch, last.epoch);
    text += &match &all.total.gwei {
        Some(it) => {
            format!("earned {} of {} ETH, lost {}", ether(it.earned), ether(it.ideal), ether(it.lost()))
        }
        None => "no rewards are known".to_owned(),
    };
    let missed = all.total.gwei.as_ref().map(api::Amounts::missed_payloads).unwrap_or_default();
    if let Some(gwei) = missed.gwei {
        text += &format!("\nin addition, the payloads of missed blocks would have paid {} ETH", ether(gwei));
    }
    if missed.unknown > 0 {
        text += &format!("\nmissed blocks with unknown payload value: {}", missed.unknown);
    }
    let unknown =
        all.epochs.iter().filter(|one| one.sums.as_ref().is_none_or(|sums| sums.unknown > 0)).count();
    if unknown > 0 {
        text += &format!(
            "\nunknown, wholly or in part: {unknown} of {} epochs; --by epoch says why",
            all.epochs.len()
        );
    }
    text
}
