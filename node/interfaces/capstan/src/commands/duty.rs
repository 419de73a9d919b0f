//! `capstan duty` and `capstan duties`: what happened to duties, and why.

use api_client::ErrorCode;
use clap::Args;
use journal::{DutyRole, Selection};
use types::Slot;

use crate::exit::{coded, usage};
use crate::ledger::digest::{DigestBuilder, Listing};
use crate::ledger::progress::LateProgress;
use crate::ledger::report::Report;
use crate::ledger::source::{PlaceArgs, Source};
use crate::output::Output;
use crate::selection::NamingArgs;
use crate::selection::at_node::Lookup;

/// Default length of the slot range.
const DEFAULT_SLOTS: u64 = 64;
/// Maximum length of the slot range.
const MAX_SLOTS: u64 = 8_192;

/// `capstan duty`
#[derive(Debug, Args)]
#[command(after_long_help = "\
Shows for each duty its outcome, which operators were missing or late (relative to the others and
to the end of the round), what this node did and when, and what to do. REASONS.md in the manual
lists all failure reasons. Times are relative to the start of the slot.

Queries a running node, or with --config or --data-dir reads the journal of a stopped node.

Examples:
  capstan duty 9123456
  capstan duty 9123456 --validator 412345 --config capstan.toml
  capstan duty 9123456 --data-dir data --json

Exit codes:
  0 done   1 no records for that slot, or no node responds   2 command line or configuration
  3 the journal is locked by an unresponsive node")]
pub struct DutyArgs {
    /// The slot
    #[arg(value_name = "SLOT")]
    pub slot: u64,
    /// Only these validators
    #[command(flatten)]
    pub validators: NamingArgs,
    /// Only duties with this role
    #[arg(long, value_name = "ROLE", value_parser = parse_role)]
    pub role: Option<DutyRole>,
    /// Which node
    #[command(flatten)]
    pub place: PlaceArgs,
}

/// `capstan duties`
#[derive(Debug, Args)]
#[command(after_long_help = "\
Summarizes the duties in a slot range (by default the last 64 slots) and lists the latest ones. The
totals cover all duties in the range of the named validators and --role; --failed and --warned
filter only the list. With --config or --data-dir, reads the journal of a stopped node.

Examples:
  capstan duties
  capstan duties --failed --from-slot 9120000 --to-slot 9123456
  capstan duties --warned --validator 412345 --config capstan.toml --json

Exit codes:
  0 done   1 no node responds   2 command line or configuration
  3 the journal is locked by an unresponsive node")]
pub struct DutiesArgs {
    /// First slot; by default the range is the 64 slots up to --to-slot
    #[arg(long, value_name = "SLOT")]
    pub from_slot: Option<u64>,
    /// Last slot; the latest by default
    #[arg(long, value_name = "SLOT")]
    pub to_slot: Option<u64>,
    /// List failed duties only
    #[arg(long)]
    pub failed: bool,
    /// List duties with warnings only
    #[arg(long)]
    pub warned: bool,
    /// Only these validators
    #[command(flatten)]
    pub validators: NamingArgs,
    /// Only duties with this role
    #[arg(long, value_name = "ROLE", value_parser = parse_role)]
    pub role: Option<DutyRole>,
    /// Maximum number of duties to list
    #[arg(long, value_name = "N", default_value_t = 40)]
    pub limit: usize,
    /// Which node
    #[command(flatten)]
    pub place: PlaceArgs,
}

/// Error for an unknown duty role.
#[derive(Debug, thiserror::Error)]
#[error("unknown duty role; expected one of {}", DutyRole::ALL.map(DutyRole::name).join(", "))]
struct UnknownRole;

fn parse_role(text: &str) -> Result<DutyRole, UnknownRole> {
    DutyRole::ALL.into_iter().find(|role| role.name() == text).ok_or(UnknownRole)
}

/// Runs `capstan duty`.
///
/// # Errors
/// No node can be asked, or nothing is recorded of that slot.
pub async fn run_slot(args: &DutyArgs, out: Output) -> anyhow::Result<()> {
    let named = args.validators.read()?;
    let source = Source::open(&args.place, out).await?;
    let selection = Lookup::new(Some(&source), &args.place, out).duties(named, args.role).await?;
    let slot = Slot(args.slot);
    let records = source.of_slot(slot, &selection).await?;
    if records.is_empty() {
        let is_empty = source.of_slot(slot, &Selection::default()).await?.is_empty();
        let newest = source.newest().await?;
        anyhow::bail!(coded(ErrorCode::NotFound, no_records_message(slot, newest, is_empty, &source.name())));
    }
    let report = Report::new(slot, source.name(), records);
    out.result(&report, &report)
}

fn no_records_message(slot: Slot, newest: Option<Slot>, is_empty: bool, source: &str) -> String {
    match newest {
        None => format!("no duties recorded in {source}"),
        Some(newest) if newest < slot => {
            format!("{source} has no records for slot {slot}: the latest slot is {newest}")
        }
        Some(_) if is_empty => format!(
            "{source} has no duties for slot {slot}: no validator had a duty, the node was not running, or the slot has been pruned"
        ),
        Some(_) => format!("{source} has duties for slot {slot}, but none for that validator and role"),
    }
}

/// Runs `capstan duties`.
///
/// # Errors
/// No node can be asked, or the range of slots is empty or too long.
pub async fn run_range(args: &DutiesArgs, out: Output) -> anyhow::Result<()> {
    let named = args.validators.read()?;
    let source = Source::open(&args.place, out).await?;
    let selection = Lookup::new(Some(&source), &args.place, out).duties(named, args.role).await?;
    let newest = match args.to_slot {
        Some(slot) => Some(Slot(slot)),
        None => source.newest().await?,
    };
    let Some(to) = newest else {
        anyhow::bail!(coded(ErrorCode::NotFound, format!("no duties recorded in {}", source.name())))
    };
    let from = args.from_slot.map_or_else(|| to.saturating_sub(DEFAULT_SLOTS.saturating_sub(1)), Slot);
    if from > to {
        return Err(usage(format!("--from-slot {from} is after the last slot, {to}")));
    }
    if to.get().saturating_sub(from.get()) >= MAX_SLOTS {
        return Err(usage(format!("slot range {from} to {to} exceeds {MAX_SLOTS} slots: split the range")));
    }
    let mut digest =
        DigestBuilder::new(Listing { failed: args.failed, warned: args.warned, limit: args.limit });
    let mut progress = LateProgress::new(out, "slots read", to.get() - from.get() + 1);
    let take = |records: Vec<_>, reached: Slot| {
        records.into_iter().for_each(|record| digest.add(record));
        progress.reach(reached.get() - from.get() + 1);
    };
    source.visit((from, to), &selection, take).await?;
    drop(progress);
    let digest = digest.finish((from, to), source.name());
    out.result(&digest, &digest)
}
