//! Summarises the duties of a slot range: outcomes, failure reasons, and a line for each selected duty.

use std::collections::BTreeMap;
use std::fmt::{self, Display};

use duty::{FailureReason, Warning};
use journal::{DutyRecord, DutyRole, Outcome};
use serde::Serialize;
use types::{PublicKeyBytes, Slot, ValidatorIndex};

use super::common::in_common;
use super::words::{duties, seconds};

/// Duty filter.
#[derive(Debug, Clone, Default)]
pub struct Filter {
    /// Only these validators; all if empty.
    pub validators: Vec<Validator>,
    /// Only this kind of duty.
    pub role: Option<DutyRole>,
    /// Only failed duties.
    pub failed: bool,
    /// Only duties with warnings.
    pub warned: bool,
}

/// A validator, by index or by key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Validator {
    /// Its index.
    Index(ValidatorIndex),
    /// Its key.
    Key(PublicKeyBytes),
}

/// Invalid validator argument.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("expected a validator index or public key (0x and 96 hex digits)")]
pub struct NoValidator;

impl std::str::FromStr for Validator {
    type Err = NoValidator;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let wrong = || NoValidator;
        match text.strip_prefix("0x") {
            Some(digits) => {
                let mut key = [0; 48];
                hex::decode_to_slice(digits, &mut key).map_err(|_| wrong())?;
                Ok(Self::Key(PublicKeyBytes(key)))
            }
            None => text.parse().map(|index| Self::Index(ValidatorIndex(index))).map_err(|_| wrong()),
        }
    }
}

impl Filter {
    /// Whether the record matches the validator and role filters.
    #[must_use]
    pub fn is_about(&self, record: &DutyRecord) -> bool {
        let is_theirs = |validator: &Validator| match validator {
            Validator::Index(index) => *index == record.validator_index,
            Validator::Key(key) => *key == record.public_key,
        };
        (self.validators.is_empty() || self.validators.iter().any(is_theirs))
            && self.role.is_none_or(|role| role == record.role)
    }

    fn is_listed(&self, record: &DutyRecord) -> bool {
        (!self.failed || record.outcome == Outcome::Failed) && (!self.warned || !record.warnings.is_empty())
    }
}

/// Tally of a reason or warning.
#[derive(Debug, PartialEq, Eq, Serialize)]
pub struct Count {
    /// Its name.
    pub name: String,
    /// How often.
    pub count: usize,
    /// What it means.
    pub meaning: &'static str,
}

/// A summary of a range's duties.
#[derive(Debug, Serialize)]
pub struct Digest {
    /// The first slot.
    pub from_slot: Slot,
    /// The last slot.
    pub to_slot: Slot,
    /// Where the records come from.
    pub source: String,
    /// Number of scheduled duties.
    pub scheduled: usize,
    /// Submitted duties.
    pub submitted: usize,
    /// Failed duties.
    pub failed: usize,
    /// Unfinished duties.
    pub running: usize,
    /// Duties not selected to aggregate.
    pub not_selected: usize,
    /// Duties that were seen in a block.
    pub included: usize,
    /// Why duties failed, the most frequent first.
    pub reasons: Vec<Count>,
    /// What the failed duties have in common, in sentences.
    pub common: Vec<String>,
    /// Warnings, the most frequent first.
    pub warnings: Vec<Count>,
    /// The listed duties, the newest last.
    pub duties: Vec<DutyRecord>,
    /// Matching older duties that are not listed.
    pub left_out: usize,
}

impl Digest {
    /// Sums up the records of these slots and shows at most `limit` of them.
    #[must_use]
    pub fn new(
        (from_slot, to_slot): (Slot, Slot),
        source: String,
        mut records: Vec<DutyRecord>,
        filter: &Filter,
        limit: usize,
    ) -> Self {
        records.retain(|record| filter.is_about(record));
        let count = |outcome| records.iter().filter(|record| record.outcome == outcome).count();
        let (submitted, failed, running) =
            (count(Outcome::Submitted), count(Outcome::Failed), count(Outcome::Running));
        let reasons = tally(records.iter().filter_map(|record| record.reason.as_deref()), |name| {
            FailureReason::from_name(name).map(FailureReason::description)
        });
        let common = in_common(&records);
        let warnings =
            tally(records.iter().flat_map(|record| &record.warnings).map(String::as_str), |name| {
                Warning::from_name(name).map(Warning::description)
            });
        let (not_selected, included) =
            (count(Outcome::NotSelected), records.iter().filter(|record| record.included.is_some()).count());
        records.retain(|record| filter.is_listed(record));
        let left_out = records.len().saturating_sub(limit);
        Self {
            from_slot,
            to_slot,
            source,
            scheduled: submitted.saturating_add(failed).saturating_add(running),
            submitted,
            failed,
            running,
            not_selected,
            included,
            reasons,
            common,
            warnings,
            duties: records.split_off(left_out),
            left_out,
        }
    }
}

fn tally<'a>(
    names: impl Iterator<Item = &'a str>,
    meaning: impl Fn(&str) -> Option<&'static str>,
) -> Vec<Count> {
    let mut counts = BTreeMap::<&str, usize>::new();
    for name in names {
        let count = counts.entry(name).or_default();
        *count = count.saturating_add(1);
    }
    let row = |(name, count): (&str, usize)| Count {
        name: name.to_owned(),
        count,
        meaning: meaning(name).unwrap_or("Unknown to this version of Capstan."),
    };
    let mut rows: Vec<Count> = counts.into_iter().map(row).collect();
    rows.sort_by_key(|row| std::cmp::Reverse(row.count));
    rows
}

impl Display for Digest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "slots {} to {}, from {}", self.from_slot, self.to_slot, self.source)?;
        let Self { submitted, failed, running, not_selected, included, .. } = self;
        writeln!(f, "{}: {submitted} submitted, {failed} failed, {running} running", duties(self.scheduled))?;
        writeln!(f, "{included} included in a block; {not_selected} not selected to aggregate")?;
        write_counts(f, "why duties failed", &self.reasons)?;
        if !self.common.is_empty() {
            writeln!(f, "\nwhat the failures have in common")?;
        }
        for sentence in &self.common {
            writeln!(f, "  {sentence}")?;
        }
        write_counts(f, "warnings", &self.warnings)?;
        if self.duties.is_empty() {
            return Ok(());
        }
        writeln!(f, "\n{}", HEADER.map(|(title, width)| format!("{title:width$}")).join("  ").trim_end())?;
        for record in &self.duties {
            let cells = cells(record);
            let row = HEADER.iter().zip(cells).map(|((_, width), cell)| format!("{cell:width$}"));
            writeln!(f, "{}", row.collect::<Vec<_>>().join("  ").trim_end())?;
        }
        if self.left_out > 0 {
            writeln!(f, "{} older duties are not shown: raise --limit to see more", self.left_out)?;
        }
        writeln!(f, "`capstan duty SLOT` shows the details of a duty")
    }
}

fn write_counts(f: &mut fmt::Formatter<'_>, title: &str, counts: &[Count]) -> fmt::Result {
    if !counts.is_empty() {
        writeln!(f, "\n{title}")?;
    }
    for Count { name, count, meaning } in counts {
        writeln!(f, "  {count:>6}  {name}: {meaning}")?;
    }
    Ok(())
}

const HEADER: [(&str, usize); 8] = [
    ("slot", 8),
    ("duty", 27),
    ("validator", 9),
    ("outcome", 12),
    ("sent", 8),
    ("accepted", 8),
    ("block", 8),
    ("why", 0),
];

fn cells(record: &DutyRecord) -> [String; 8] {
    let reason = record.reason.iter().map(String::as_str);
    let why: Vec<&str> = reason.chain(record.warnings.iter().map(String::as_str)).collect();
    [
        record.slot.to_string(),
        record.role.name().to_owned(),
        record.validator_index.to_string(),
        record.outcome.name().to_owned(),
        record.micros.submit_start.map(seconds).unwrap_or_default(),
        record.micros.submitted.map(seconds).unwrap_or_default(),
        record.included.map(|included| included.slot.to_string()).unwrap_or_default(),
        why.join(", "),
    ]
}

#[cfg(test)]
mod tests;
