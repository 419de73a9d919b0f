//! Summarises the duties of a slot range: outcomes, failure reasons, and a line for each selected duty.

use std::collections::BTreeMap;
use std::fmt::{self, Display};

use common::table::{Column, Table};
use duty::{FailureReason, Warning};
use journal::{DutyRecord, Outcome};
use schemars::JsonSchema;
use serde::Serialize;
use types::Slot;

use super::common::{Failures, increment};
use super::words::{duties, seconds};

/// Which of the duties in a summary are listed.
#[derive(Debug, Clone, Copy)]
pub struct Listing {
    /// Only failed duties.
    pub failed: bool,
    /// Only duties with warnings.
    pub warned: bool,
    /// At most this many, the latest.
    pub limit: usize,
}

impl Listing {
    fn admits(self, record: &DutyRecord) -> bool {
        (!self.failed || record.outcome == Outcome::Failed) && (!self.warned || !record.warnings.is_empty())
    }
}

/// Tally of a reason or warning.
#[derive(Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Count {
    /// Its name.
    pub name: String,
    /// How often.
    pub count: usize,
    /// What it means.
    pub meaning: &'static str,
}

/// A summary of a range's duties.
#[derive(Debug, Default, Serialize, JsonSchema)]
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

/// Sums up records one by one, in any order of slots, and keeps only those that are listed.
pub struct DigestBuilder {
    listing: Listing,
    /// Only its counts are set.
    digest: Digest,
    reasons: BTreeMap<String, usize>,
    warnings: BTreeMap<String, usize>,
    failures: Failures,
    /// By slot and arrival.
    listed: BTreeMap<(Slot, usize), DutyRecord>,
    arrived: usize,
}

impl DigestBuilder {
    /// A summary of no duties.
    #[must_use]
    pub fn new(listing: Listing) -> Self {
        Self {
            listing,
            digest: Digest::default(),
            reasons: BTreeMap::new(),
            warnings: BTreeMap::new(),
            failures: Failures::default(),
            listed: BTreeMap::new(),
            arrived: 0,
        }
    }

    /// Counts a record.
    pub fn add(&mut self, record: DutyRecord) {
        let digest = &mut self.digest;
        increment(match record.outcome {
            Outcome::Submitted => &mut digest.submitted,
            Outcome::Failed => &mut digest.failed,
            Outcome::Running => &mut digest.running,
            Outcome::NotSelected => &mut digest.not_selected,
        });
        if record.included.is_some() {
            increment(&mut digest.included);
        }
        record.reason.iter().for_each(|name| increment(self.reasons.entry(name.clone()).or_default()));
        record.warnings.iter().for_each(|name| increment(self.warnings.entry(name.clone()).or_default()));
        self.failures.add(&record);
        increment(&mut self.arrived);
        if self.listing.admits(&record) {
            self.listed.insert((record.slot, self.arrived), record);
        }
        if self.listed.len() > self.listing.limit {
            self.listed.pop_first();
            increment(&mut digest.left_out);
        }
    }

    /// The summary of these slots.
    #[must_use]
    pub fn finish(self, (from_slot, to_slot): (Slot, Slot), source: String) -> Digest {
        let Digest { submitted, failed, running, .. } = self.digest;
        Digest {
            from_slot,
            to_slot,
            source,
            scheduled: submitted.saturating_add(failed).saturating_add(running),
            reasons: tally(self.reasons, |name| {
                FailureReason::from_name(name).map(FailureReason::description)
            }),
            common: self.failures.in_common(),
            warnings: tally(self.warnings, |name| Warning::from_name(name).map(Warning::description)),
            duties: self.listed.into_values().collect(),
            ..self.digest
        }
    }
}

fn tally(counts: BTreeMap<String, usize>, meaning: impl Fn(&str) -> Option<&'static str>) -> Vec<Count> {
    let row = |(name, count): (String, usize)| Count {
        meaning: meaning(&name).unwrap_or("Unknown to this version of Capstan."),
        name,
        count,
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
        let rows = self.duties.iter().map(|record| cells(record).to_vec()).collect();
        write!(f, "\n{}", Table::new(3, HEADER.map(Column::text).into(), rows))?;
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

const HEADER: [&str; 8] = ["slot", "duty", "validator", "outcome", "sent", "accepted", "block", "why"];

fn cells(record: &DutyRecord) -> [String; 8] {
    let reason = record.reason.iter().map(String::as_str);
    let payload_cause = record.payload_loss().map(|loss| loss.cause.name());
    let why: Vec<&str> =
        reason.chain(record.warnings.iter().map(String::as_str)).chain(payload_cause).collect();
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
