//! Spreadsheets refer to columns by position, so new ones go last.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::fmt;

use common::table::{Column, Table};
use common::time::iso8601;
use journal::Wei;
use types::text::printable;

use crate::sums::{Amounts, BlockRewards, DayRewards, EpochRewards, Part, Payloads, Rewards, State, Sums};

/// Maximum characters in a text cell.
const MAX_TEXT: usize = 400;
const UNKNOWN: &str = "unknown";
const INCOMPLETE: &str = "the beacon node's data is incomplete for some validators";
const SUMS: [&str; 9] = [
    "earned_eth",
    "ideal_eth",
    "lost_eth",
    "attestations_eth",
    "sync_committee_eth",
    "blocks_eth",
    "missed_payloads_eth",
    "unknown_payloads",
    "unknown_validators",
];
const PAYLOADS: [&str; 2] = ["missed_payloads_eth", "unknown_payloads"];
const SPAN: [&str; 2] = ["time", "end_time"];
const INCOME: [&str; 4] = ["received_eth", "unknown_payments", "unchecked_validators", "unchecked_payments"];

#[derive(Debug, Clone)]
enum Cell {
    /// A number that we formatted.
    Number(String),
    /// May be untrusted.
    Text(String),
    Unknown,
}

fn number(value: impl fmt::Display) -> Cell {
    Cell::Number(value.to_string())
}

fn text(value: &str) -> Cell {
    Cell::Text(printable(value, " ", MAX_TEXT))
}

fn decimal(is_negative: bool, units: u128, places: u32) -> String {
    let (one, width) = (10_u128.pow(places), places as usize);
    format!("{}{}.{:0width$}", if is_negative { "-" } else { "" }, units / one, units % one)
}

/// Formats gwei as exact ETH.
#[must_use]
pub fn ether(gwei: i64) -> String {
    decimal(gwei < 0, gwei.unsigned_abs().into(), 9)
}

/// Formats wei as exact ETH.
#[must_use]
pub fn ether_of_wei(wei: Wei) -> String {
    decimal(false, wei.0, 18)
}

fn amount(gwei: Option<i64>) -> Cell {
    gwei.map_or(Cell::Unknown, |gwei| Cell::Number(ether(gwei)))
}

fn wei(wei: Option<Wei>) -> Cell {
    wei.map_or(Cell::Unknown, |wei| Cell::Number(ether_of_wei(wei)))
}

/// 0 stands for a time that is not known.
fn time(seconds: u64) -> Cell {
    if seconds == 0 { Cell::Unknown } else { text(&iso8601(seconds.saturating_mul(1_000))) }
}

/// The cells of [`PAYLOADS`].
fn payloads(missed: Option<Payloads>) -> Vec<Cell> {
    vec![amount(missed.and_then(Payloads::amount)), missed.map_or(Cell::Unknown, |it| number(it.unknown))]
}

/// The cells of [`SUMS`].
fn sums(sums: Option<&Sums>) -> Vec<Cell> {
    let nothing = Amounts::default();
    // An epoch without validators is known to have paid nothing.
    let gwei = sums.and_then(|sums| sums.gwei.as_ref().or((sums.unknown == 0).then_some(&nothing)));
    let whole = gwei.filter(|_| sums.is_some_and(|sums| !sums.has_only_unknown()));
    // Most validators have no block and no sync seat. Their 0 must not hide unknowns.
    let of = |part, amount: fn(&Amounts) -> i64| {
        gwei.map(amount)
            .filter(|gwei| *gwei != 0 || sums.is_some_and(|sums| sums.parts.get(part).unknown == 0))
    };
    let cells = [
        whole.map(|it| it.earned),
        whole.map(|it| it.ideal),
        whole.map(Amounts::lost),
        of(Part::Attestations, |it| it.attestations),
        of(Part::SyncCommittee, |it| it.sync_committee),
        of(Part::Blocks, |it| it.blocks),
    ];
    let unknown = sums.map_or(Cell::Unknown, |sums| number(sums.unknown));
    [cells.map(amount).to_vec(), payloads(gwei.map(Amounts::missed_payloads)), vec![unknown]].concat()
}

/// The cells of [`INCOME`].
fn income(sums: Option<&Sums>) -> Vec<Cell> {
    let Some(sums) = sums else { return vec![Cell::Unknown; INCOME.len()] };
    let (received, payments) =
        (sums.received().or((*sums == Sums::default()).then_some(Wei(0))), sums.parts.payments);
    vec![wei(received), number(payments.unknown), number(sums.unchecked), number(payments.unchecked)]
}

/// What is missing or unchecked in `sums`.
fn flaws(sums: &Sums) -> impl Iterator<Item = &'static str> {
    let is_unchecked = sums.unchecked > 0 || Part::ALL.iter().any(|part| sums.parts.get(*part).unchecked > 0);
    let flaws = [
        (sums.unknown > 0).then_some(INCOMPLETE),
        (sums.parts.payments.unknown > 0).then_some("some payments are unknown"),
        sums.lacks_missed_payloads().then_some("the payloads of some missed blocks are unknown"),
        is_unchecked.then_some("unchecked against balances"),
    ];
    flaws.into_iter().flatten()
}

fn state(is_final: bool, flaws: impl IntoIterator<Item = &'static str>) -> Cell {
    let (state, flaws) = (if is_final { "final" } else { "not final yet" }, Vec::from_iter(flaws));
    Cell::Text(if flaws.is_empty() {
        state.to_owned()
    } else {
        format!("{state}, but {}", flaws.join(", and "))
    })
}

/// State cell: just `final` only if the period is complete and all figures are checked.
fn period_state(one: &DayRewards, is_part: bool) -> Cell {
    let Some(sums) = &one.sums else { return text("no epoch has a record") };
    let is_final = one.open_epochs == 0;
    let gaps = [
        (is_final && is_part).then_some("only a part of the period"),
        (one.unknown_epochs > 0).then_some("some epochs are unknown"),
    ];
    state(is_final, gaps.into_iter().flatten().chain(flaws(sums)))
}

/// Whether the row covers only part of its day or month: an adjacent epoch begins in it too.
fn is_part(row: &DayRewards, range: &Rewards) -> Option<bool> {
    let (first, last) = range.span()?;
    let epoch_seconds =
        range.end_time?.checked_sub(range.time?)? / last.saturating_sub(first).saturating_add(1);
    let is_inside = |seconds: u64| iso8601(seconds.saturating_mul(1_000)).starts_with(&row.day);
    let lacks_start = row.first_epoch > 0 && is_inside(row.time.saturating_sub(epoch_seconds));
    Some(lacks_start || is_inside(row.time.saturating_add(row.epochs().saturating_mul(epoch_seconds))))
}

/// The state cell: just `final` only if all rewards and payments are there and checked.
fn epoch_state(one: &EpochRewards) -> Cell {
    let Some(sums) = &one.sums else { return text(one.unknown_because.as_deref().unwrap_or(UNKNOWN)) };
    state(one.is_finalized, flaws(sums))
}

/// Returns `checked` if all rewards and payments are known and match the balances.
fn epoch_checks(one: &EpochRewards) -> Cell {
    let Some(sums) = &one.sums else { return Cell::Unknown };
    let flaws = Vec::from_iter(flaws(sums));
    if flaws.is_empty() {
        return text("checked");
    }
    let reasons = one
        .unknown_parts
        .iter()
        .map(|it| format!("{}: {}", it.part.name(), printable(&it.why, " ", MAX_TEXT)));
    let all: Vec<_> = std::iter::once(flaws.join(", and ")).chain(reasons).collect();
    Cell::Text(all.join(". "))
}

/// A block's cells: the original columns (zero amounts if it was missed), and the appended ones.
fn block(one: &BlockRewards) -> (Vec<Cell>, Vec<Cell>) {
    let (told, nothing) =
        ([amount(one.reward_gwei), wei(one.value_wei)], [amount(Some(0)), wei(Some(Wei(0)))]);
    let (facts, estimates, promised, reward_state, state) = match (&one.missed_because, one.payload_loss) {
        (None, None) => (told, nothing, one.promised_wei, one.reward_state, "proposed".to_owned()),
        (None, Some(loss)) => {
            let leader = loss.leader.map(|leader| format!(" (operator {leader})")).unwrap_or_default();
            let state = format!("without payload: {}{leader}", loss.cause.name());
            (told, [amount(Some(0)), wei(one.missed_payload_wei)], one.promised_wei, one.reward_state, state)
        }
        (Some(why), _) => (nothing, told, Some(Wei(0)), State::Known, format!("missed: {why}")),
    };
    let address = |hex: &Option<String>| hex.as_deref().map_or(Cell::Unknown, text);
    let origin = one.origin.map_or(Cell::Unknown, |origin| text(origin.name()));
    let first = [
        vec![number(one.slot), number(one.validator_index)],
        facts.to_vec(),
        vec![wei(promised), origin, address(&one.fee_recipient), text(&state)],
    ];
    let last = [
        vec![time(one.time), wei(one.received_wei), address(&one.paid_to)],
        estimates.to_vec(),
        vec![text(reward_state.name()), text(one.received_state.name())],
    ];
    (first.concat(), last.concat())
}

/// A view of [`Rewards`], displayed in aligned columns.
#[derive(Debug, Clone)]
pub struct RewardTable {
    head: Vec<&'static str>,
    rows: Vec<Vec<Cell>>,
}

impl RewardTable {
    /// A row for each epoch.
    #[must_use]
    pub fn by_epoch(all: &Rewards) -> Self {
        let rows = all.epochs.iter().map(|one| {
            let (first, all) = (vec![number(one.epoch), time(one.time)], one.sums.as_ref());
            let last = vec![number(one.epochs()), epoch_checks(one)];
            [first, sums(all), vec![epoch_state(one)], income(all), last].concat()
        });
        Self {
            head: [&["epoch", "time"][..], &SUMS, &["state"], &INCOME, &["epochs", "checks"]].concat(),
            rows: rows.collect(),
        }
    }

    /// A row per day; needs a `by_day` result.
    #[must_use]
    pub fn by_day(all: &Rewards) -> Self {
        Self::of_periods("day", &all.days, all)
    }

    /// A row per month; needs a `by_day` result.
    #[must_use]
    pub fn by_month(all: &Rewards) -> Self {
        let mut months = Vec::<DayRewards>::new();
        for one in &all.days {
            let month = one.day.rsplit_once('-').map_or(one.day.as_str(), |(month, _)| month);
            match months.last_mut().filter(|last| last.day == month) {
                Some(last) => last.add(one),
                None => months.push(DayRewards { day: month.to_owned(), ..one.clone() }),
            }
        }
        Self::of_periods("month", &months, all)
    }

    fn of_periods(name: &'static str, periods: &[DayRewards], range: &Rewards) -> Self {
        let rows = periods.iter().map(|one| {
            let (first, all) = (vec![text(&one.day), time(one.time)], one.sums.as_ref());
            let state = period_state(one, is_part(one, range).unwrap_or(true));
            let epochs = [one.epochs(), one.unknown_epochs, one.first_epoch, one.last_epoch].map(number);
            [first, sums(all), vec![state], income(all), epochs.to_vec()].concat()
        });
        let epochs = ["epochs", "unknown_epochs", "first_epoch", "last_epoch"];
        Self {
            head: [&[name, "time"][..], &SUMS, &["state"], &INCOME, &epochs].concat(),
            rows: rows.collect(),
        }
    }

    /// A row for each cluster.
    #[must_use]
    pub fn by_cluster(all: &Rewards) -> Self {
        let rows = all.clusters.iter().map(|one| {
            let mut operators: Vec<_> = one.operators.iter().map(u64::to_string).collect();
            operators.extend(one.retired_contract.then(|| "(old contract)".to_owned()));
            [vec![text(&one.owner), text(&operators.join(" "))], sums(Some(&one.sums))].concat()
        });
        Self { head: [&["owner", "operators"][..], &SUMS].concat(), rows: rows.collect() }
            .with_unknown_epochs(all)
            .with_columns(&INCOME, all.clusters.iter().map(|one| income(Some(&one.sums))))
            .with_times(all)
    }

    /// A row for each validator.
    #[must_use]
    pub fn by_validator(all: &Rewards) -> Self {
        let rows = all.validators.iter().map(|one| [vec![number(one.index)], sums(Some(&one.sums))].concat());
        Self { head: [&["validator"][..], &SUMS].concat(), rows: rows.collect() }
            .with_unknown_epochs(all)
            .with_columns(&INCOME, all.validators.iter().map(|one| income(Some(&one.sums))))
            .with_times(all)
    }

    /// A row for each cause of a loss, the costliest first.
    #[must_use]
    pub fn by_cause(all: &Rewards) -> Self {
        let gwei = all.total.gwei.clone().unwrap_or_default();
        let mut causes = gwei.lost_by_cause;
        gwei.missed_payloads_by_cause.keys().for_each(|cause| _ = causes.entry(cause.clone()).or_default());
        let mut causes: Vec<_> = causes.into_iter().collect();
        causes.sort_by_key(|(_, lost)| Reverse(*lost));
        let rows = causes.iter().map(|(cause, lost)| {
            let missed = gwei.missed_payloads_by_cause.get(cause).copied().unwrap_or_default();
            [vec![text(cause), amount(Some(*lost))], payloads(Some(missed))].concat()
        });
        Self { head: [&["cause", "lost_eth"][..], &PAYLOADS].concat(), rows: rows.collect() }
            .with_unknown_validators(all)
            .with_columns(&["unchecked_validators"], std::iter::repeat(vec![number(all.total.unchecked)]))
            .with_times(all)
    }

    /// A row per operator: the loss attributed to it, beside its clusters' ideal and total loss.
    #[must_use]
    pub fn by_operator(all: &Rewards) -> Self {
        let mut operators = BTreeMap::<u64, Sums>::new();
        for cluster in all.clusters.iter().filter(|one| !one.retired_contract) {
            cluster.operators.iter().for_each(|id| operators.entry(*id).or_default().add(&cluster.sums));
        }
        let rows = operators.iter().map(|(id, Sums { gwei, unknown, .. })| {
            let gwei = gwei.as_ref();
            let own = gwei.map(|gwei| gwei.lost_by_operator.get(id).copied().unwrap_or(0));
            let missed = gwei.map(|it| it.missed_payloads_by_operator.get(id).copied().unwrap_or_default());
            let amounts = [own, gwei.map(Amounts::lost), gwei.map(|it| it.ideal)].map(amount);
            [vec![number(id)], amounts.to_vec(), payloads(missed), vec![number(unknown)]].concat()
        });
        let head = ["operator", "lost_eth", "clusters_lost_eth", "clusters_ideal_eth"];
        let head = [&head[..], &PAYLOADS, &["unknown_validators"]].concat();
        Self { head, rows: rows.collect() }
            .with_unknown_epochs(all)
            .with_columns(
                &["unchecked_validators"],
                operators.values().map(|sums| vec![number(sums.unchecked)]),
            )
            .with_times(all)
    }

    /// A row for each block.
    #[must_use]
    pub fn by_block(all: &Rewards) -> Self {
        let (rows, ends): (Vec<_>, Vec<_>) = all.blocks.iter().map(block).unzip();
        let head = ["slot", "validator", "reward_eth", "payload_eth", "promised_eth"];
        let head = [&head[..], &["origin", "fee_recipient", "state"]].concat();
        let more =
            ["time", "received_eth", "paid_to", "missed_reward_estimate_eth", "missed_payload_estimate_eth"];
        let more = [&more[..], &["reward_state", "received_state"]].concat();
        Self { head, rows }.with_unknown_epochs(all).with_columns(&more, ends.into_iter())
    }

    fn with_unknown_validators(self, all: &Rewards) -> Self {
        self.with_count_column("unknown_validators", all.total.unknown, all).with_unknown_epochs(all)
    }

    /// Adds the `unknown_epochs` column, so that a partial sum never looks whole, even in CSV.
    fn with_unknown_epochs(self, all: &Rewards) -> Self {
        self.with_count_column("unknown_epochs", all.unknown_epochs(), all)
    }

    /// Adds a column with this count. If data is missing, an empty table gets a row of unknowns, so that it
    /// does not read as zero.
    fn with_count_column(mut self, name: &'static str, unknown: u64, all: &Rewards) -> Self {
        if self.rows.is_empty() && (unknown > 0 || all.unknown_epochs() > 0) {
            self.rows.push(vec![Cell::Unknown; self.head.len()]);
        }
        self.head.push(name);
        self.rows.iter_mut().for_each(|row| row.push(number(unknown)));
        self
    }

    /// Adds columns, with the cells of each row.
    fn with_columns(mut self, names: &[&'static str], mut cells: impl Iterator<Item = Vec<Cell>>) -> Self {
        self.head.extend(names);
        for row in &mut self.rows {
            row.extend(cells.next().unwrap_or_else(|| vec![Cell::Unknown; names.len()]));
        }
        self
    }

    /// Adds the time that the rows cover.
    fn with_times(self, all: &Rewards) -> Self {
        let times = [all.time, all.end_time].map(|one| time(one.unwrap_or(0)));
        self.with_columns(&SPAN, std::iter::repeat(times.to_vec()))
    }

    /// Formats as RFC 4180 CSV. Unknown cells say so, since an empty cell counts as 0. Text cannot be taken
    /// for a formula or number.
    #[must_use]
    pub fn csv(&self) -> String {
        let field = |cell: &Cell| match cell {
            Cell::Number(digits) => digits.clone(),
            Cell::Unknown => UNKNOWN.to_owned(),
            Cell::Text(text) => {
                let guard =
                    if text.starts_with(|first: char| first.is_ascii_alphanumeric()) { "" } else { "'" };
                // A spreadsheet that splits at semicolons ignores quotes that do not begin its field.
                format!("\"{guard}{}\"", text.replace('"', "\"\"").replace(';', ","))
            }
        };
        let rows = self.rows.iter().map(|row| row.iter().map(field).collect::<Vec<_>>().join(","));
        std::iter::once(self.head.join(",")).chain(rows).collect::<Vec<_>>().join("\n")
    }
}

impl fmt::Display for RewardTable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Every row has the same span, so it is printed above the table.
        let names = self.head.strip_suffix(&SPAN).unwrap_or(&self.head);
        let column = |(place, name): (usize, &&str)| {
            let title = name.replace("_eth", "").replace('_', " ");
            let is_text = self.rows.iter().any(|row| matches!(row.get(place), Some(Cell::Text(_))));
            if is_text { Column::text(title) } else { Column::number(title) }
        };
        let shown = |cell: &Cell| match cell {
            Cell::Number(shown) | Cell::Text(shown) => shown.clone(),
            Cell::Unknown => UNKNOWN.to_owned(),
        };
        let rows = self.rows.iter().map(|row| row.iter().map(shown).collect()).collect();
        let keys = if matches!(names.first(), Some(&("owner" | "slot"))) { 2 } else { 1 };
        Table::new(keys, names.iter().enumerate().map(column).collect(), rows).fmt(f)
    }
}
