//! Rewards as a table, for a terminal or a spreadsheet.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::fmt;

use common::time::iso8601;
use types::text::printable;

use crate::rewards::sums::{Amounts, Rewards, Sums};

/// Characters of a text that are shown.
const MAX_TEXT: usize = 400;
const SUMS: [&str; 7] = [
    "earned_eth",
    "ideal_eth",
    "lost_eth",
    "attestations_eth",
    "sync_committee_eth",
    "blocks_eth",
    "unknown_validators",
];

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

/// The cells of [`SUMS`].
fn sums(sums: Option<&Sums>) -> Vec<Cell> {
    let gwei = sums.and_then(|sums| sums.gwei.as_ref());
    let parts =
        gwei.map(|it| [it.earned, it.ideal, it.lost(), it.attestations, it.sync_committee, it.blocks]);
    let cells = parts.map_or([None; 6], |parts| parts.map(Some)).map(amount);
    cells.into_iter().chain([sums.map_or(Cell::Unknown, |sums| number(sums.unknown))]).collect()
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
            let state = text(one.unknown_because.as_deref().unwrap_or(state));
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
        let mut causes: Vec<_> = all.total.gwei.iter().flat_map(|gwei| &gwei.lost_by_cause).collect();
        causes.sort_by_key(|(_, lost)| Reverse(**lost));
        let rows = causes.into_iter().map(|(cause, lost)| vec![text(cause), amount(Some(*lost))]);
        Self { head: vec!["cause", "lost_eth"], rows: rows.collect() }.of_known_epochs(all)
    }

    /// A row for each operator: what is put down to it, beside the ideal and the whole loss of its clusters.
    #[must_use]
    pub fn by_operator(all: &Rewards) -> Self {
        let mut operators = BTreeMap::<u64, Sums>::new();
        for cluster in &all.clusters {
            cluster.operators.iter().for_each(|id| operators.entry(*id).or_default().add(&cluster.sums));
        }
        let rows = operators.iter().map(|(id, Sums { gwei, .. })| {
            let gwei = gwei.as_ref();
            let own = gwei.map(|gwei| gwei.lost_by_operator.get(id).copied().unwrap_or(0));
            vec![number(id), amount(own), amount(gwei.map(Amounts::lost)), amount(gwei.map(|it| it.ideal))]
        });
        let head = vec!["operator", "lost_eth", "clusters_lost_eth", "clusters_ideal_eth"];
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
                one.value_wei.map_or(Cell::Unknown, |wei| Cell::Number(decimal(false, wei.0, 18))),
                one.origin.map_or(Cell::Unknown, |origin| text(origin.name())),
                one.fee_recipient.as_deref().map_or(Cell::Unknown, text),
                text(
                    &one.missed_because
                        .as_ref()
                        .map_or("proposed".to_owned(), |why| format!("missed: {why}")),
                ),
            ]
        });
        let head = vec!["slot", "validator", "reward_eth", "payload_eth", "origin", "fee_recipient", "state"];
        Self { head, rows: rows.collect() }
    }

    /// A sum must not pass for that of all epochs, also in a file that has nothing but the rows.
    fn of_known_epochs(mut self, all: &Rewards) -> Self {
        let unknown = all.epochs.iter().filter(|one| one.sums.is_none()).count();
        self.head.push("unknown_epochs");
        self.rows.iter_mut().for_each(|row| row.push(number(unknown)));
        self
    }

    /// As RFC 4180 has it. What is not known is empty, and no text can be taken for a formula or a number.
    #[must_use]
    pub fn csv(&self) -> String {
        let field = |cell: &Cell| match cell {
            Cell::Number(digits) => digits.clone(),
            Cell::Unknown => String::new(),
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
            Cell::Unknown => "unknown".to_owned(),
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
