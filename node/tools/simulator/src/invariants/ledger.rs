//! The ledgers balance, and tell the truth.

use journal::{DutyRecord, DutyRole, Outcome};
use types::Slot;

use super::{Invariant, require};
use crate::product::operator::{DutyCounts, Ledger};
use crate::scenario::{Fault, Kind, SLOTS_PER_EPOCH};
use crate::world::{Machine, World, now_slot};

/// After every event.
pub fn check_sums(ledger: &Ledger) {
    let balance @ DutyCounts { scheduled, submitted, failed, running, .. } = ledger.duty_counts();
    require!(scheduled == submitted + failed + running, Invariant::Ledger, "{balance:?}");
}

/// At the end: the sums are those of the records, expired duties have ended, and the chain has what is said to be submitted.
pub fn check_records(world: &World, machine: &Machine, ledger: &Ledger) {
    let operator = machine.operator;
    let (first, end) = (world.scenario.slot(0).0, world.scenario.slot(now_slot() + 1).0);
    // A wrong clock leaves records outside the history.
    let slots = first - 3 * SLOTS_PER_EPOCH..end + 3 * SLOTS_PER_EPOCH;
    // After a long step they are hours away, and the ledger may have dropped those of the history.
    let has_stepped = world.scenario.any_incident(|fault| matches!(fault, Fault::ClockStep { .. }));
    let has_all = slots.end - slots.start <= Ledger::SLOTS && !has_stepped;
    let records: Vec<_> = slots.filter_map(|slot| ledger.slot_records(Slot(slot))).flatten().collect();
    // The process that ran a restored proposal has counted it.
    let is_own = |record: &&DutyRecord| {
        record.role != DutyRole::Proposer
            || !machine.restored_proposals.contains(&(record.slot, record.validator_index))
    };
    let count =
        |outcome| records.iter().filter(is_own).filter(|record| record.outcome == outcome).count() as u64;
    let (balance, counted) =
        (ledger.duty_counts(), [Outcome::Submitted, Outcome::Failed, Outcome::Running].map(count));
    require!(
        !has_all || [balance.submitted, balance.failed, balance.running] == counted,
        Invariant::Ledger,
        "operator {operator} has {balance:?}, and records of {counted:?}"
    );
    for record in &records {
        let (role, slot) = (record.role, record.slot);
        let has_expired = role != DutyRole::VoluntaryExit && slot.0 + SLOTS_PER_EPOCH + 2 < end;
        require!(
            !has_expired || record.outcome != Outcome::Running,
            Invariant::Ledger,
            "{role:?} of slot {slot} still runs at operator {operator}"
        );
        let kinds = [
            (DutyRole::Attester, Kind::Attestation),
            (DutyRole::Proposer, Kind::Block),
            (DutyRole::Aggregator, Kind::Aggregate),
            (DutyRole::SyncCommittee, Kind::SyncMessage),
        ];
        if let Some((_, kind)) = kinds.into_iter().find(|(of, _)| *of == role)
            && record.outcome == Outcome::Submitted
        {
            require!(
                world.on_chain.contains_key(&(kind, record.validator_index.0, slot)),
                Invariant::Ledger,
                "operator {operator} books {role:?} of slot {slot} as submitted, and the chain does not have it"
            );
        }
    }
}
