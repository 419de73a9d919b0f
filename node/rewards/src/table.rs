//! Rewards as a table, for a terminal or a spreadsheet.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::fmt;

use common::time::iso8601;
use journal::Wei;
use types::text::printable;

use crate::rewards::sums::{Amounts, Payloads, Rewards, Sums};

/// Characters of a text that are shown.
const MAX_TEXT: usize = 400;
const UNKNOWN: &str = "unknown";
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

#[derive(Debug, Clone)]
enum Cell {
    /// Written here, from a number.
    Number(String),
    /// May be a stranger's.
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

/// Gwei in ETH, with every digit.
#[must_use]
pub fn ether(gwei: i64) -> String {
    decimal(gwei < 0, gwei.unsigned_abs().into(), 9)
}

fn amount(gwei: Option<i64>) -> Cell {
    gwei.map_or(Cell::Unknown, |gwei| Cell::Number(ether(gwei)))
}

fn wei(wei: Option<Wei>) -> Cell {
    wei.map_or(Cell::Unknown, |wei| Cell::Number(decimal(false, wei.0, 18)))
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
    let parts =
        gwei.map(|it| [it.earned, it.ideal, it.lost(), it.attestations, it.sync_committee, it.blocks]);
    let cells = parts.map_or([None; 6], |parts| parts.map(Some)).map(amount);
    let unknown = sums.map_or(Cell::Unknown, |sums| number(sums.unknown));
    [cells.to_vec(), payloads(gwei.map(Amounts::missed_payloads)), vec![unknown]].concat()
}

fn unknown_epochs(all: &Rewards) -> u64 {
    all.epochs.iter().map(|one| u64::from(one.sums.is_none())).sum()
}

/// One view of [`Rewards`]. It is displayed in columns.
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
            let time = iso8601(one.time.min(u32::MAX.into()) * 1_000);
            let state = if one.is_final { "final" } else { "not final yet" };
            let state = if one.sums.as_ref().is_some_and(|sums| sums.unknown > 0) {
                text(&format!("{state}, but the beacon node's data is incomplete for some validators"))
            } else {
                text(one.unknown_because.as_deref().unwrap_or(state))
            };
            [vec![number(one.epoch), text(&time)], sums(one.sums.as_ref()), vec![state]].concat()
        });
        Self { head: [&["epoch", "time"][..], &SUMS, &["state"]].concat(), rows: rows.collect() }
    }

    /// A row for each cluster.
    #[must_use]
    pub fn by_cluster(all: &Rewards) -> Self {
        let rows = all.clusters.iter().map(|one| {
            let operators: Vec<_> = one.operators.iter().map(u64::to_string).collect();
            [vec![text(&one.owner), text(&operators.join(" "))], sums(Some(&one.sums))].concat()
        });
        Self { head: [&["owner", "operators"][..], &SUMS].concat(), rows: rows.collect() }
            .of_known_epochs(all)
    }

    /// A row for each validator.
    #[must_use]
    pub fn by_validator(all: &Rewards) -> Self {
        let rows = all.validators.iter().map(|one| [vec![number(one.index)], sums(Some(&one.sums))].concat());
        Self { head: [&["validator"][..], &SUMS].concat(), rows: rows.collect() }.of_known_epochs(all)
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
            .of_known_validators(all)
    }

    /// A row for each operator: what is put down to it, beside the ideal and the whole loss of its clusters.
    #[must_use]
    pub fn by_operator(all: &Rewards) -> Self {
        let mut operators = BTreeMap::<u64, Sums>::new();
        for cluster in &all.clusters {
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
        Self { head, rows: rows.collect() }.of_known_epochs(all)
    }

    /// A row for each block.
    #[must_use]
    pub fn by_block(all: &Rewards) -> Self {
        let rows = all.blocks.iter().map(|one| {
            vec![
                number(one.slot),
                number(one.validator_index),
                amount(one.reward_gwei),
                wei(one.value_wei),
                wei(one.promised_wei),
                one.origin.map_or(Cell::Unknown, |origin| text(origin.name())),
                one.fee_recipient.as_deref().map_or(Cell::Unknown, text),
                text(
                    &one.missed_because
                        .as_ref()
                        .map_or("proposed".to_owned(), |why| format!("missed: {why}")),
                ),
            ]
        });
        let head = ["slot", "validator", "reward_eth", "payload_eth", "promised_eth"];
        let head = [&head[..], &["origin", "fee_recipient", "state"]].concat();
        Self { head, rows: rows.collect() }.of_known_epochs(all)
    }

    fn of_known_validators(self, all: &Rewards) -> Self {
        self.counting("unknown_validators", all.total.unknown, all).of_known_epochs(all)
    }

    /// A sum must not pass for that of all epochs, also in a file that has nothing but the rows.
    fn of_known_epochs(self, all: &Rewards) -> Self {
        self.counting("unknown_epochs", unknown_epochs(all), all)
    }

    /// Adds a column with this count. A table without rows would say that there was nothing, so it gets one where that is not known.
    fn counting(mut self, name: &'static str, unknown: u64, all: &Rewards) -> Self {
        if self.rows.is_empty() && (unknown > 0 || unknown_epochs(all) > 0) {
            self.rows.push(vec![Cell::Unknown; self.head.len()]);
        }
        self.head.push(name);
        self.rows.iter_mut().for_each(|row| row.push(number(unknown)));
        self
    }

    /// As RFC 4180 has it. What is not known says so, since an empty cell counts as 0. No text can be taken for a formula or a number.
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
        let head: Vec<_> =
            self.head.iter().map(|name| text(&name.replace("_eth", "").replace('_', " "))).collect();
        let shown = |cell: &Cell| match cell {
            Cell::Number(shown) | Cell::Text(shown) => shown.clone(),
            Cell::Unknown => UNKNOWN.to_owned(),
        };
        let rows: Vec<Vec<_>> =
            std::iter::once(&head).chain(&self.rows).map(|row| row.iter().map(shown).collect()).collect();
        let width = |column: usize| {
            rows.iter().filter_map(|row| row.get(column)).map(|cell| cell.chars().count()).max()
        };
        let is_text =
            |column: usize| self.rows.iter().any(|row| matches!(row.get(column), Some(Cell::Text(_))));
        let columns: Vec<_> =
            (0..head.len()).map(|column| (width(column).unwrap_or(0), is_text(column))).collect();
        for row in &rows {
            let pad = |(cell, &(width, is_text)): (&String, &(usize, bool))| {
                if is_text { format!("{cell:<width$}") } else { format!("{cell:>width$}") }
            };
            writeln!(f, "{}", row.iter().zip(&columns).map(pad).collect::<Vec<_>>().join("  ").trim_end())?;
        }
        Ok(())
    }
}
