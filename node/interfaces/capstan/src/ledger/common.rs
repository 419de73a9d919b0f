//! Finds the causes that several failed duties have in common.

use std::collections::{BTreeMap, BTreeSet};

use journal::{DutyRecord, Outcome, Party};
use types::{OperatorId, Slot};

use super::account::{Account, reason};
use super::waits::party_name;
use super::words::operators;

/// Minimum number of failures for which a common cause is reported.
const MIN_FAILURES: usize = 2;
/// Max missing operators to name; with more, this node is probably the one cut off.
const MAX_NAMED: usize = 4;
/// Max different answers of beacon nodes that are counted. Beyond it, the rarest are forgotten.
const MAX_ANSWERS: usize = 4_096;

/// Counts the causes of failed duties.
#[derive(Default)]
pub(super) struct Failures {
    all: usize,
    missing: BTreeMap<OperatorId, usize>,
    answers: BTreeMap<String, usize>,
    slow: BTreeMap<Party, usize>,
    alone: usize,
    slots: BTreeSet<Slot>,
    failed_slots: BTreeSet<Slot>,
}

impl Failures {
    /// Adds a duty, failed or not.
    pub(super) fn add(&mut self, record: &DutyRecord) {
        self.slots.insert(record.slot);
        if record.outcome != Outcome::Failed {
            return;
        }
        increment(&mut self.all);
        self.failed_slots.insert(record.slot);
        let account = Account::of(record);
        if let Some(wait) = account.slow {
            increment(self.slow.entry(wait.party).or_default());
        }
        // Missing operators are not to blame for a local failure.
        if !account.missing.is_empty() && !reason(record).is_some_and(duty::FailureReason::is_own_fault) {
            if record.is_alone() {
                increment(&mut self.alone);
            } else if !record.retired_contract {
                account
                    .missing
                    .iter()
                    .for_each(|one| increment(self.missing.entry(one.operator).or_default()));
            }
        }
        if let Some(answer) = &record.beacon_answer {
            if self.answers.len() >= MAX_ANSWERS {
                let rarest = self.answers.values().copied().min();
                self.answers.retain(|_, count| Some(*count) > rarest);
            }
            increment(self.answers.entry(answer.clone()).or_default());
        }
    }

    /// Describes the causes shared by at least half of the failed duties, the best explanation first.
    pub(super) fn in_common(self) -> Vec<String> {
        let Self { all, missing, answers, slow, alone, slots, failed_slots } = self;
        if all < MIN_FAILURES {
            return Vec::new();
        }
        let is_common = |count: usize| count >= MIN_FAILURES && count.saturating_mul(2) >= all;
        let mut sentences = Vec::new();
        for (slow, count) in slow.into_iter().filter(|(_, count)| is_common(*count)) {
            sentences.push(format!("in {count} of {all} this node was held up by {}", party_name(slow)));
        }
        if is_common(alone) {
            sentences.push(format!(
                "in {alone} of {all} no other operator was heard: they took no part, or this node is disconnected"
            ));
        }
        let mut by_count = BTreeMap::<usize, Vec<OperatorId>>::new();
        for (operator, count) in missing.into_iter().filter(|(_, count)| is_common(*count)) {
            by_count.entry(count).or_default().push(operator);
        }
        if by_count.values().map(Vec::len).sum::<usize>() > MAX_NAMED {
            sentences.push(
                "many operators were missing: `capstan status` shows whether this node hears its subnets"
                    .to_owned(),
            );
        } else {
            for (count, missing) in by_count.into_iter().rev() {
                let verb = if missing.len() == 1 { "was" } else { "were" };
                sentences.push(format!("{} {verb} missing in {count} of {all}", operators(&missing)));
            }
        }
        for (answer, count) in answers.into_iter().filter(|(_, count)| is_common(*count)) {
            sentences.push(format!("in {count} of {all} a beacon node said: {answer}"));
        }
        if let (Some(first), Some(last)) = (failed_slots.first(), failed_slots.last()) {
            let are_few = failed_slots.len().saturating_mul(4) <= slots.len();
            if first == last && slots.len() > 1 {
                sentences.push(format!("all failures are in slot {first}"));
            } else if are_few && last.get().saturating_sub(first.get()) < 32 {
                sentences.push(format!("all failures are in slots {first} to {last}"));
            }
        }
        sentences
    }
}

pub(super) fn increment(count: &mut usize) {
    *count = count.saturating_add(1);
}

#[cfg(test)]
mod tests {
    use duty::FailureReason;

    use super::super::samples::{failed, proposed, submitted};
    use super::*;

    fn in_common(records: &[DutyRecord]) -> Vec<String> {
        let mut failures = Failures::default();
        records.iter().for_each(|record| failures.add(record));
        failures.in_common()
    }

    #[test]
    fn a_common_answer_is_counted_among_any_number_of_others() {
        let mut failures = Failures::default();
        let mut record = failed(proposed(2), FailureReason::NoAttestationData);
        for number in 0..2 * MAX_ANSWERS {
            for answer in ["no head".to_owned(), number.to_string()] {
                record.beacon_answer = Some(answer);
                failures.add(&record);
            }
            assert!(failures.answers.len() <= MAX_ANSWERS);
        }
        assert_eq!(failures.in_common(), ["in 8192 of 16384 a beacon node said: no head"]);
    }

    #[test]
    fn what_most_failures_share_is_said_once() {
        let mut records = vec![submitted(1)];
        for validator in 2..=5 {
            let mut record = failed(proposed(validator), FailureReason::NotDecided);
            record.slot = Slot(41);
            record.beacon_answer = Some("no head".to_owned());
            records.push(record);
        }
        assert_eq!(
            in_common(&records),
            [
                "operators 3 and 4 were missing in 4 of 4",
                "in 4 of 4 a beacon node said: no head",
                "all failures are in slot 41"
            ]
        );
    }

    #[test]
    fn a_cause_at_this_node_is_not_put_down_to_the_others() {
        let twice = |record: DutyRecord| in_common(&[record.clone(), record]);
        assert!(twice(failed(proposed(2), FailureReason::NoAttestationData)).is_empty());
        let mut record = failed(proposed(2), FailureReason::NotDecided);
        record.heard.prepares.remove(&OperatorId(2));
        record.waits.disk = Some(3_000_000);
        assert!(twice(record.clone())[0].contains("held up by the disk"));
        (record.heard, record.waits) = Default::default();
        let said = twice(record);
        assert!(said.len() == 1 && said[0].contains("no other operator was heard"), "{said:?}");
    }

    #[test]
    fn a_single_failure_and_a_good_day_have_nothing_in_common() {
        assert!(in_common(&[submitted(1), submitted(2)]).is_empty());
        assert!(in_common(&[submitted(1), failed(proposed(2), FailureReason::NotDecided)]).is_empty());
    }
}
