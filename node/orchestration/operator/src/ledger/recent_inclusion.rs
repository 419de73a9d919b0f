//! What the chain did with the recently submitted duties of each role, and whose duties keep missing it.
//!
//! Each role is judged apart, and within it each committee or validator, so that the volume of healthy
//! duties hides nothing. The result is computed anew from the records, so a late inclusion or a reorg
//! corrects it.
//!
//! **Bound**: one entry for each of our validators and each role.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use duty::Warning;
use health::Reason;
use journal::{DutyRecord, DutyRole, Outcome, PayloadLoss, PayloadState};
use types::{CommitteeId, Slot, ValidatorIndex};

use super::Ledger;

/// How the duties of a role that blocks show are judged.
struct Rule {
    role: DutyRole,
    /// The role's duties, in words.
    duties: &'static str,
    /// Whole epochs that count before that of the newest judged slot.
    epochs: u64,
    /// Misses that are more than bad luck, if they are also most of the duties. `None` if every miss counts.
    least_missed: Option<u64>,
}

const RULES: [Rule; 4] = [
    Rule { role: DutyRole::Attester, duties: "attestations", epochs: 2, least_missed: Some(2) },
    // A late block costs the whole sync committee a message.
    Rule {
        role: DutyRole::SyncCommittee,
        duties: "sync committee messages",
        epochs: 2,
        least_missed: Some(5),
    },
    Rule { role: DutyRole::Proposer, duties: "blocks", epochs: 2, least_missed: None },
    // Long enough for the alert on causes that last.
    Rule { role: DutyRole::VoluntaryExit, duties: "voluntary exits", epochs: 5, least_missed: None },
];

/// What the chain did with the recently submitted duties of one role.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RoleInclusion {
    /// The role.
    pub role: DutyRole,
    /// Duties that are in a block.
    pub included: u64,
    /// Duties that reached no block.
    pub missed: u64,
    /// The blocks among `included` whose payloads are not on the chain, oldest first.
    pub lost_payloads: Vec<(Slot, ValidatorIndex, PayloadLoss)>,
    /// Duties for which the node could not look into every block.
    pub unchecked: u64,
    /// The validators whose misses are more than bad luck, ascending.
    pub validators: Vec<ValidatorIndex>,
    /// Whether a committee or validator has submitted duties of which none is known to be in a block, as
    /// after a start. Having no cause then says nothing.
    pub is_unconfirmed: bool,
}

impl RoleInclusion {
    /// Returns the cause to report, if there is one.
    #[must_use]
    pub fn reason(&self) -> Option<Reason> {
        let rule = RULES.iter().find(|rule| rule.role == self.role)?;
        (!self.validators.is_empty()).then(|| Reason::DutiesNotIncluded {
            duties: rule.duties,
            missed: self.missed,
            judged: self.missed.saturating_add(self.included),
            validators: self.validators.iter().map(|index| index.get()).collect(),
        })
    }

    /// Counts the blocks that are on the chain without their payloads.
    #[must_use]
    pub fn without_payload(&self) -> u64 {
        u64::try_from(self.lost_payloads.len()).unwrap_or(u64::MAX)
    }

    /// Returns the cause to report for blocks without their payloads. It explains the newest.
    #[must_use]
    pub fn payload_reason(&self) -> Option<Reason> {
        let (slot, _, newest) = self.lost_payloads.last()?;
        let validators: BTreeSet<_> = self.lost_payloads.iter().map(|(_, index, _)| index.get()).collect();
        let leaders: BTreeSet<_> =
            self.lost_payloads.iter().filter_map(|(.., loss)| loss.other_leader()).collect();
        Some(Reason::PayloadsNotIncluded {
            missed: self.without_payload(),
            judged: self.included,
            validators: Vec::from_iter(validators),
            slot: *slot,
            why: newest.to_string(),
            leaders: Vec::from_iter(leaders),
        })
    }
}

/// The duties of one committee or validator.
#[derive(Default)]
struct Tally {
    included: u64,
    missed: u64,
    unchecked: u64,
    missing: BTreeSet<ValidatorIndex>,
    /// Whether a duty is in a block, judged or not.
    has_included: bool,
    /// Whether a duty is neither in a block nor judged yet.
    has_pending: bool,
}

impl Tally {
    fn add(&mut self, record: &DutyRecord, is_judged: bool) {
        let is_included = record.included.is_some() && record.payload() != Some(PayloadState::Awaited);
        self.has_included |= is_included;
        if !is_judged {
            self.has_pending |= !is_included;
        } else if is_included {
            self.included = self.included.saturating_add(1);
        } else if record.reached_no_block() {
            self.missed = self.missed.saturating_add(1);
            self.missing.insert(record.validator_index);
        } else if record.has_warning(Warning::NotChecked) {
            self.unchecked = self.unchecked.saturating_add(1);
        }
    }
}

impl Rule {
    /// Judges the records up to the slot `last`. Returns `None` if no record tells of this role.
    fn judge<'a>(&self, records: impl Iterator<Item = &'a DutyRecord>, last: Slot) -> Option<RoleInclusion> {
        let mut tallies = BTreeMap::<(CommitteeId, Option<ValidatorIndex>), Tally>::new();
        let mut lost_payloads = Vec::new();
        // The leader's duty fails if its payload is refused, although its block is on the chain.
        let is_out = |record: &DutyRecord| record.outcome == Outcome::Submitted || record.payload().is_some();
        for record in records.filter(|record| record.role == self.role && is_out(record)) {
            lost_payloads
                .extend(record.payload_loss().map(|loss| (record.slot, record.validator_index, loss)));
            // A validator attests too seldom to be judged alone.
            let validator = (self.role != DutyRole::Attester).then_some(record.validator_index);
            tallies.entry((record.committee_id, validator)).or_default().add(record, record.slot <= last);
        }
        let included = tallies.values().map(|tally| tally.included).sum();
        let missed = tallies.values().map(|tally| tally.missed).sum();
        let unchecked = tallies.values().map(|tally| tally.unchecked).sum();
        let is_unconfirmed = tallies.values().any(|tally| self.is_unconfirmed(tally));
        let failing = tallies.into_values().filter(|tally| self.is_failing(tally));
        let validators = Vec::from_iter(failing.flat_map(|tally| tally.missing).collect::<BTreeSet<_>>());
        (included > 0 || missed > 0 || unchecked > 0 || is_unconfirmed).then_some(RoleInclusion {
            role: self.role,
            included,
            missed,
            lost_payloads,
            unchecked,
            validators,
            is_unconfirmed,
        })
    }

    fn is_unconfirmed(&self, tally: &Tally) -> bool {
        // A single block or exit is always on its way for a moment.
        let is_awaited = tally.has_pending && self.least_missed.is_some();
        !tally.has_included && (is_awaited || tally.missed > 0 || tally.unchecked > 0)
    }

    fn is_failing(&self, tally: &Tally) -> bool {
        self.least_missed.is_none_or(|least| tally.missed >= least && tally.missed > tally.included)
    }
}

impl Ledger {
    /// Judges the records up to the slot `finalized`, and the proposals up to `now`: an orphaned block is
    /// known sooner.
    pub(crate) fn judge_inclusion(&self, finalized: Slot, now: Slot, slots_per_epoch: u64) {
        let mut inner = self.inner.lock();
        let mut roles = Vec::new();
        for rule in &RULES {
            let last = if rule.role == DutyRole::Proposer { now } else { finalized };
            let epoch = last.get().checked_div(slots_per_epoch).unwrap_or(0);
            let first = Slot(epoch.saturating_sub(rule.epochs).saturating_mul(slots_per_epoch));
            let entries = inner.slots.range(first..=now).flat_map(|(_, entries)| entries);
            roles.extend(rule.judge(entries.map(|entry| &entry.record), last));
        }
        inner.inclusion = roles.into();
    }

    /// Returns the last result of [`Self::judge_inclusion`].
    pub(crate) fn recent_inclusion(&self) -> Arc<[RoleInclusion]> {
        Arc::clone(&self.inner.lock().inclusion)
    }
}

#[cfg(test)]
mod tests {
    use std::ops::Range;

    use duty::DutyEnd;
    use journal::Inclusion;
    use types::BeaconRole::{Attester, Proposer, SyncCommittee, VoluntaryExit};
    use types::{BeaconRole, Epoch, Root};

    use super::*;
    use crate::ledger::tests::duty;

    /// Submits a duty in each slot, in the committee of the validator's hundred. It is included unless it has
    /// a warning.
    fn submit(ledger: &Ledger, role: BeaconRole, validator: u8, slots: Range<u64>, warning: Option<Warning>) {
        let index = ValidatorIndex(validator.into());
        for slot in slots.map(Slot) {
            let duties = [duty(slot.get(), index.get(), role)];
            ledger.schedule(Epoch(slot.get() / 8), CommitteeId([validator / 100; 32]), &duties);
            ledger.end_duty(slot, index, role, DutyEnd::Submitted);
            let block = Inclusion { slot, block_root: Root::ZERO, head: None, target: None, source: None };
            ledger.update_record(slot, (index, role), |record| {
                record.included = warning.is_none().then_some(block);
                record.warnings.extend(warning.map(|warning| warning.name().to_owned()));
            });
        }
    }

    fn causes(ledger: &Ledger, now: u64) -> Vec<String> {
        ledger.judge_inclusion(Slot(now - 10), Slot(now), 8);
        let roles = ledger.recent_inclusion();
        let sentences = roles.iter().filter_map(RoleInclusion::reason).map(|reason| reason.to_string());
        sentences.map(|sentence| sentence.replace("submitted duties reach no block: ", "")).collect()
    }

    #[test]
    fn no_volume_of_included_duties_hides_a_seat_a_committee_a_block_or_an_exit() {
        let ledger = Ledger::default();
        for validator in 0..10 {
            for role in [Attester, SyncCommittee, Proposer] {
                submit(&ledger, role, validator, 90..100, None);
            }
        }
        submit(&ledger, SyncCommittee, 10, 90..100, Some(Warning::NotIncluded));
        submit(&ledger, Attester, 100, 98..100, Some(Warning::NotIncluded));
        submit(&ledger, Proposer, 1, 107..108, Some(Warning::NotCanonical));
        submit(&ledger, VoluntaryExit, 2, 99..100, Some(Warning::NotIncluded));
        let expected = [
            "2 of the last 102 attestations, of validator 100",
            "10 of the last 110 sync committee messages, of validator 10",
            "1 of the last 101 blocks, of validator 1",
            "1 of the last 1 voluntary exits, of validator 2",
        ];
        assert_eq!(causes(&ledger, 110), expected);
        assert_eq!(causes(&ledger, 160), [""; 0], "it ends by itself");
    }

    #[test]
    fn bad_luck_an_empty_slot_and_what_was_not_checked_are_no_cause() {
        let ledger = Ledger::default();
        submit(&ledger, Attester, 100, 99..100, Some(Warning::NotIncluded));
        submit(&ledger, Attester, 200, 90..100, Some(Warning::NotChecked));
        submit(&ledger, SyncCommittee, 1, 90..100, Some(Warning::NoNextBlock));
        submit(&ledger, SyncCommittee, 2, 84..92, None);
        submit(&ledger, SyncCommittee, 2, 92..100, Some(Warning::NotIncluded));
        assert_eq!(causes(&ledger, 110), [""; 0]);
        let counts: Vec<_> = ledger.recent_inclusion().iter().map(|one| (one.included, one.missed)).collect();
        assert_eq!(counts, [(0, 1), (8, 8)]);
    }

    #[test]
    fn duties_are_unconfirmed_until_one_of_their_seat_or_committee_is_in_a_block() {
        for (role, slots, warning) in [
            (SyncCommittee, 104..109, Warning::NotIncluded),
            (SyncCommittee, 98..100, Warning::NotIncluded),
            (Attester, 90..100, Warning::NotChecked),
        ] {
            let ledger = Ledger::default();
            submit(&ledger, role, 1, 90..109, None);
            submit(&ledger, role, 101, slots, Some(warning));
            assert_eq!(causes(&ledger, 110), [""; 0]);
            assert!(ledger.recent_inclusion()[0].is_unconfirmed, "{role:?} {warning:?}");
            submit(&ledger, role, 101, 109..110, None);
            causes(&ledger, 110);
            assert!(!ledger.recent_inclusion()[0].is_unconfirmed, "{role:?} {warning:?}");
        }
    }
}
