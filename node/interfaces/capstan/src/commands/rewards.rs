//! `capstan rewards`: what validators earned against the ideal, and what each failure cost.

use anyhow::{Context, ensure};
use api::RewardsQuery;
use api_client::ErrorCode;
use api_client::Method;
use clap::{Args, ValueEnum};
use common::time::iso8601;
use common::words::listed;
use rewards::{Amounts, Books, Day, Joined, REWARDS_DELAY, Range, RewardTable, Rewards, ether, ether_of_wei};
use serde_json::json;

use crate::exit::{coded, usage};
use crate::ledger::progress::LateProgress;
use crate::ledger::source::{PlaceArgs, Source};
use crate::output::Output;
use crate::selection::NamingArgs;
use crate::selection::at_node::Lookup;

const DEFAULT_EPOCHS: u64 = 225;
/// A node takes 64 KiB of request line and headers.
const MAX_INDICES: usize = 5_000;

/// `capstan rewards`
#[derive(Debug, Args)]
#[command(after_long_help = "\
Queries a running node or observer, or reads the data directory of a stopped one. Amounts are in
ETH, and with --json in gwei or wei. An epoch's rewards are available two epochs later.

Income is `earned`, on the beacon chain, plus `received`: the fees and MEV that arrived at the fee
recipient. `ideal`, `lost` and everything about missed blocks are estimates. Withdrawals, deposits
and the penalties for a slashing itself are in no column.

A figure that is missing, or that the balances contradict, is unknown and excluded from totals. One
that could not be compared with a balance is included, and counted as unchecked.

Single epochs are kept for weeks, and sums by day (UTC) for years. --by day and --by month read
those sums, as does every grouping but --by epoch with --from-day.

Examples:
  capstan rewards
  capstan rewards --by operator --epochs 1575
  capstan rewards --by epoch --owner 0xOWNER --from-epoch 400000 --csv
  capstan rewards --by month --owner 0xOWNER --from-day 2026-01-01 --to-day 2026-12-31 --csv

Exit codes:
  0 done   1 no node responds   2 command line or configuration")]
pub struct RewardsArgs {
    /// How to group rows [default: clusters, then causes and operators]
    #[arg(long, value_enum)]
    by: Option<By>,
    /// Print CSV; grouped by epoch unless --by is given
    #[arg(long)]
    csv: bool,
    /// Number of epochs [default: 225, which is one day; by day or month, all that have a record]
    #[arg(long, value_name = "N", conflicts_with_all = ["from_epoch", "from_day", "to_day"], value_parser = clap::value_parser!(u64).range(1..))]
    epochs: Option<u64>,
    /// The first epoch
    #[arg(long, value_name = "EPOCH")]
    from_epoch: Option<u64>,
    /// The last epoch [default: the latest available]
    #[arg(long, value_name = "EPOCH")]
    to_epoch: Option<u64>,
    /// The first day, in UTC
    #[arg(long, value_name = "YYYY-MM-DD", conflicts_with = "from_epoch")]
    from_day: Option<Day>,
    /// The last day, in UTC; needs --from-day
    #[arg(long, value_name = "YYYY-MM-DD", conflicts_with = "to_epoch", requires = "from_day")]
    to_day: Option<Day>,
    /// Only validators of these owners
    #[arg(long, value_name = "0xADDRESS,..", help_heading = "Filters")]
    owner: Option<String>,
    /// Only validators that one of these operators runs
    #[arg(long, value_name = "ID,..", help_heading = "Filters")]
    operator: Option<String>,
    #[command(flatten, next_help_heading = "Filters")]
    validators: NamingArgs,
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
    Day,
    Month,
}

/// Runs `capstan rewards`.
///
/// # Errors
/// No node or stored rewards can be read, or the filters are invalid.
pub async fn run(args: &RewardsArgs, out: Output) -> anyhow::Result<()> {
    if args.csv && out.is_json() {
        return Err(usage("--csv and --json are mutually exclusive"));
    }
    let named = args.validators.read()?;
    let source = RewardsSource::find(&args.place, out).await?;
    let node = if let RewardsSource::Node(node) = &source { Some(node) } else { None };
    let indices = Vec::from_iter(Lookup::new(node, &args.place, out).indices(named).await?);
    if node.is_some() && indices.len() > MAX_INDICES {
        return Err(usage(format!(
            "too many validators: name up to {MAX_INDICES}, or use --owner or --operator"
        )));
    }
    let all = fetch_all(args, &listed(&indices), &source, out).await?;
    let table = |by| match by {
        By::Epoch => RewardTable::by_epoch(&all),
        By::Cluster => RewardTable::by_cluster(&all),
        By::Validator => RewardTable::by_validator(&all),
        By::Cause => RewardTable::by_cause(&all),
        By::Operator => RewardTable::by_operator(&all),
        By::Block => RewardTable::by_block(&all),
        By::Day => RewardTable::by_day(&all),
        By::Month => RewardTable::by_month(&all),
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

/// Source of rewards.
enum RewardsSource {
    Node(Source),
    /// Stored rewards, and their last recorded epoch.
    DataDir(Books, u64),
}

impl RewardsSource {
    /// Selects the running node, or else its data directory, as for duties.
    async fn find(place: &PlaceArgs, out: Output) -> anyhow::Result<Self> {
        let (node, dir) = place.resolve()?;
        let Some(dir) = dir.filter(|_| place.api_url.is_none()) else {
            return node
                .map(Self::Node)
                .ok_or_else(|| usage("no node specified: pass --config, --api-url or --data-dir"));
        };
        let (mut silence, shown) = (None, dir.display());
        if let Some(node) = node {
            match node.status().await {
                Ok(_) => return Ok(Self::Node(node)),
                Err(error) => silence = Some(error),
            }
        }
        let opened = Books::open(&dir).and_then(|books| Ok((books.recorded()?, books)));
        let (recorded, books) = opened
            .with_context(|| format!("cannot read the rewards in {shown}: run this as the node's user"))?;
        let Some((_, last)) = recorded else {
            return Err(
                silence.unwrap_or_else(|| usage(format!("no rewards in {shown}: check the data directory")))
            );
        };
        if let Some(error) = silence {
            out.note(format_args!("{error:#}; reading the rewards in {shown}"));
        }
        Ok(Self::DataDir(books, last))
    }

    async fn newest(&self) -> anyhow::Result<u64> {
        match self {
            Self::DataDir(_, last) => Ok(*last),
            Self::Node(node) => {
                let status = node.status().await?;
                Ok(status.slot.checked_div(status.slots_per_epoch).unwrap_or(0).saturating_sub(REWARDS_DELAY))
            }
        }
    }

    /// Fetches the newest epochs of `range` that fit one response.
    async fn fetch_page(&self, args: &RewardsArgs, indices: &str, range: &Range) -> anyhow::Result<Rewards> {
        let mut query = json!({
            "from_epoch": range.from_epoch,
            "to_epoch": range.to_epoch,
            "from_day": range.from_day.map(|day| day.to_string()),
            "to_day": range.to_day.map(|day| day.to_string()),
            "by_day": range.by_day,
            "owners": args.owner,
            "operators": args.operator,
            "indices": Some(indices).filter(|all| !all.is_empty()),
            "each_validator": args.by == Some(By::Validator),
        });
        query.as_object_mut().into_iter().for_each(|all| all.retain(|_, value| !value.is_null()));
        match self {
            Self::Node(node) => node.send(Method::GET, "/v1/rewards", |it| it.query(&query)).await,
            Self::DataDir(books, last) => {
                let query: RewardsQuery =
                    serde_json::from_value(query).map_err(|error| usage(error.to_string()))?;
                if let Some(problem) = range.problem() {
                    return Err(usage(problem));
                }
                ensure!(
                    books.has_times() || !(range.by_day || range.from_day.is_some()),
                    "an earlier version wrote these rewards without their dates: start the node once, or use --by epoch without --from-day"
                );
                books.answer(*last, range, &query.filter()).context("cannot read the rewards directory")
            }
        }
    }
}

async fn fetch_all(
    args: &RewardsArgs,
    indices: &str,
    source: &RewardsSource,
    out: Output,
) -> anyhow::Result<Rewards> {
    let is_by_period = matches!(args.by, Some(By::Day | By::Month));
    let is_by_epoch = args.by.map_or(args.csv, |by| by == By::Epoch);
    let mut range = Range {
        from_epoch: args.from_epoch,
        to_epoch: args.to_epoch,
        from_day: args.from_day,
        to_day: args.to_day,
        by_day: is_by_period || (args.from_day.is_some() && !is_by_epoch),
    };
    let is_open = args.from_epoch.is_none() && args.from_day.is_none() && !is_by_period;
    if let Some(epochs) = args.epochs.or(is_open.then_some(DEFAULT_EPOCHS)) {
        let (_, last) = range.epochs(source.newest().await?);
        (range.from_epoch, range.to_epoch) = (Some(last.saturating_sub(epochs - 1)), Some(last));
    }
    let mut all = Joined::default();
    let mut progress = None;
    loop {
        let part = source.fetch_page(args, indices, &range).await?;
        let first = part.span().map(|(first, _)| first);
        let rest = part.rest_to_epoch;
        ensure!(
            range.to_epoch.is_none_or(|to| first <= Some(to) && rest < Some(to)),
            coded(ErrorCode::UnexpectedAnswer, "the node returned different epochs than requested")
        );
        if let Some(((first, last), wanted)) = part.span().zip(first_epoch(&range, &part)) {
            let begin = || (LateProgress::new(out, "epochs read", last.saturating_sub(wanted)), last);
            let (progress, newest) = progress.get_or_insert_with(begin);
            progress.reach(newest.saturating_sub(first));
        }
        all.add(part);
        if rest.is_none() {
            return Ok(all.finish());
        }
        range.to_epoch = rest;
    }
}

/// About where `range` begins, by the times in a part of its answer. `None` if it begins with the first
/// record.
fn first_epoch(range: &Range, part: &Rewards) -> Option<u64> {
    let Some(day) = range.from_day else { return range.from_epoch };
    let (first, last) = part.span()?;
    let epoch_seconds =
        part.end_time?.checked_sub(part.time?)? / last.saturating_sub(first).saturating_add(1);
    Some(first.saturating_sub(part.time?.saturating_sub(day.time()).checked_div(epoch_seconds)?))
}

fn headline(all: &Rewards) -> String {
    let Some((first, last)) = all.span() else {
        return "rewards for these epochs are not available yet: they lag by two epochs".to_owned();
    };
    let (total, payments) = (&all.total, all.total.parts.payments);
    let mut text = format!("epochs {first} to {last}: ");
    text += &match &total.gwei {
        Some(_) if total.has_only_unknown() => "no validator's rewards are wholly known".to_owned(),
        Some(it) => {
            format!(
                "earned {} of an estimated {} ETH, lost about {}",
                ether(it.earned),
                ether(it.ideal),
                ether(it.lost())
            )
        }
        None => "no rewards are known".to_owned(),
    };
    if let Some(times) = all.time.zip(all.end_time) {
        let [from, to] = <[u64; 2]>::from(times).map(|seconds| iso8601(seconds.saturating_mul(1_000)));
        text += &format!("\nfrom {from} to {to}");
    }
    if let Some(wei) = total.received() {
        text +=
            &format!("\nin addition, the fee recipients received {} ETH in fees and MEV", ether_of_wei(wei));
    }
    if payments.unknown > 0 {
        text += &format!(
            "\nunknown payments of fees and MEV: {}; --by block has what was offered",
            payments.unknown
        );
    }
    let missed = total.gwei.as_ref().map(Amounts::missed_payloads).unwrap_or_default();
    if let Some(gwei) = missed.gwei {
        text += &format!(
            "\nin addition, the payloads that missed the chain would have paid about {} ETH",
            ether(gwei)
        );
    }
    if missed.unknown > 0 {
        text += &format!("\nmissed blocks with unknown payload value: {}", missed.unknown);
    }
    if total.unchecked > 0 || payments.unchecked > 0 {
        text += &format!(
            "\nunchecked against balances, but included: {} rewards and {} payments, counted by validator and epoch",
            total.unchecked, payments.unchecked
        );
    }
    let (epochs, days) = (all.epochs.iter(), all.days.iter());
    let partly = epochs.filter(|one| one.sums.as_ref().is_some_and(|sums| sums.unknown > 0)).count();
    let unknown = all.unknown_epochs().saturating_add(u64::try_from(partly).unwrap_or(u64::MAX));
    if unknown > 0 {
        let of = last.saturating_sub(first).saturating_add(1);
        text += &format!("\nunknown, wholly or in part: {unknown} of {of} epochs; --by epoch says why");
    }
    let partly = days.filter(|one| one.sums.as_ref().is_some_and(|sums| sums.unknown > 0)).count();
    if partly > 0 {
        text += &format!("\nunknown for some validators: {partly} of {} days", all.days.len());
    }
    text
}
