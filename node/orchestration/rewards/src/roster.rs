//! Lists an epoch's validators, with their cluster and any reason for having no duties.
//!
//! An epoch is read two epochs after it began, when validators may have left the registry's current set. So
//! the list is built from the registry's stored events, and is the same after a restart.
//!
//! **Bound**: a validator is followed for [`MOVE_EPOCHS`] after its removal, or for [`EXIT_EPOCHS`] if it
//! exits.

mod statuses;
#[cfg(test)]
pub(crate) mod tests;

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use beacon::{Validator, ValidatorStatus};
use registry::{Action, Activity, Member, ValidatorRow, ValidatorSet};
use types::{Address, Epoch, OperatorId, PublicKeyBytes, Slot};

pub(crate) use self::statuses::{StatusLookup, Statuses};
use crate::Times;
use crate::causes::Absence;
use crate::payments::Owed;

/// Twice the downtime that a move causes.
const MOVE_EPOCHS: u64 = 8;
/// The registry keeps removals a little longer.
const EXIT_EPOCHS: u64 = 256;
/// Epochs after a registration or reactivation in which operators may not sign yet.
const WAITING_EPOCHS: u64 = 2;
/// Epochs for which a former fee recipient may still be paid, as operators allow it.
const FORMER_EPOCHS: u64 = 12;

/// A validator that is counted in an epoch.
#[derive(Debug, Clone)]
pub(crate) struct CountedValidator {
    /// Its last registration with us by the epoch's end.
    pub row: Arc<ValidatorRow>,
    /// Whether its attestation was due.
    pub votes: bool,
    /// Epochs since its removal; 0 if it was registered at any time in this epoch.
    pub gone_for: u64,
    /// Slot ranges without duties here, in order, from the slot before the epoch.
    absences: Vec<(Range<Slot>, Absence)>,
    /// Why it currently has no duties here.
    lasting: Option<Absence>,
}

impl CountedValidator {
    /// A validator with no absences.
    pub(crate) const fn new(row: Arc<ValidatorRow>, votes: bool) -> Self {
        Self { row, votes, gone_for: 0, absences: Vec::new(), lasting: None }
    }

    /// Why the validator had no duties here, for its first absence in `slots`.
    pub(crate) fn absence(&self, slots: &Range<Slot>) -> Option<Absence> {
        let overlaps = |span: &Range<Slot>| span.start < slots.end && slots.start < span.end;
        self.absences.iter().find(|(span, _)| overlaps(span)).map(|(_, why)| *why).or(self.lasting)
    }

    /// Applies the beacon chain status; `None` if the validator does not count in `epoch`.
    pub(crate) fn on_chain(self, validator: &Validator, epoch: Epoch) -> Option<Self> {
        let is_followed = self.gone_for <= MOVE_EPOCHS || validator.exit_epoch != Epoch::FAR_FUTURE;
        let is_slashed =
            matches!(validator.status, ValidatorStatus::ActiveSlashed | ValidatorStatus::ExitedSlashed);
        // A slashed validator is penalized for missed attestations until it is withdrawable.
        let votes = epoch < validator.exit_epoch || is_slashed;
        let lasting = is_slashed.then_some(Absence::Slashed).or(self.lasting);
        (is_followed && validator.activation_epoch <= epoch).then_some(Self { votes, lasting, ..self })
    }
}

/// The registry's current state and its recent events.
pub struct History {
    /// Current set.
    pub set: Arc<ValidatorSet>,
    /// Events that led to `set`. They may be newer than it, but not older.
    pub activity: Activity,
    /// The time of the last block that was read, in Unix seconds.
    pub read_until: u64,
}

/// One registration of a validator, from the slot of addition to removal.
struct Registration {
    row: Arc<ValidatorRow>,
    /// `None` if before the stored events.
    from: Option<Slot>,
    until: Option<Slot>,
}

/// A cluster's liquidations (true) and reactivations.
type LiquidationChanges = Vec<(Slot, bool)>;

impl History {
    /// Lists validators matching `is_ours` in `epoch` or shortly before. [`CountedValidator::on_chain`]
    /// decides whether they attest.
    pub(crate) fn subjects(
        &self,
        times: Times,
        epoch: Epoch,
        is_ours: impl Fn(&ValidatorRow) -> bool,
    ) -> Vec<CountedValidator> {
        let first = Slot(epoch.get().saturating_mul(times.slots_per_epoch));
        let end = first.saturating_add(times.slots_per_epoch);
        let mut turns = BTreeMap::<_, LiquidationChanges>::new();
        for (slot, action) in self.events(times) {
            if let Action::ClusterLiquidated { owner, operators }
            | Action::ClusterReactivated { owner, operators } = action
            {
                let is_liquidated = matches!(action, Action::ClusterLiquidated { .. });
                turns.entry(cluster_key(*owner, operators.clone())).or_default().push((slot, is_liquidated));
            }
        }
        let subject = |stays: Vec<Registration>| {
            let last = stays.iter().rfind(|stay| stay.from < Some(end))?;
            let gone_for = last.until.map_or(0, |until| epoch.get().saturating_sub(epoch_of(times, until)));
            if gone_for > EXIT_EPOCHS {
                return None;
            }
            let turns =
                turns.get(&cluster_key(last.row.owner, last.row.operators())).map_or(&[][..], Vec::as_slice);
            let mut absences = Vec::<(Range<Slot>, Absence)>::new();
            for slot in (first.get().saturating_sub(1)..end.get()).map(Slot) {
                match (absence(&stays, turns, times, slot), absences.last_mut()) {
                    (Some(why), Some((span, same))) if why == *same && span.end == slot => {
                        span.end = slot.next();
                    }
                    (Some(why), _) => absences.push((slot..slot.next(), why)),
                    (None, _) => {}
                }
            }
            let fault = self.set.share_fault(&last.row.key);
            let lasting =
                fault.map(|fault| if fault.waits() { Absence::Waiting } else { Absence::ShareUnusable });
            Some(CountedValidator {
                gone_for,
                absences,
                lasting,
                ..CountedValidator::new(Arc::clone(&last.row), true)
            })
        };
        self.registrations(times, is_ours).into_values().filter_map(subject).collect()
    }

    /// The first slot whose events may be missing.
    pub(crate) fn first_unread_slot(&self, times: Times) -> Slot {
        slot_of(times, self.read_until).next()
    }

    /// The slots in which a validator matching `is_ours` was registered or removed.
    pub(crate) fn change_slots(&self, times: Times, is_ours: impl Fn(&ValidatorRow) -> bool) -> Vec<Slot> {
        let stays = self.registrations(times, is_ours).into_values().flatten();
        stays.flat_map(|stay| [stay.from, stay.until]).flatten().collect()
    }

    /// Valid fee recipients in a slot.
    pub(crate) fn owed(&self, times: Times, owner: Address, slot: Slot) -> Owed {
        let change = |(at, action): (Slot, &Action)| {
            let Action::FeeRecipientUpdated { owner: of, recipient } = action else { return None };
            (*of == owner).then_some((at, *recipient))
        };
        let changes: Vec<_> = self.events(times).filter_map(change).collect();
        let since = slot.saturating_sub(FORMER_EPOCHS.saturating_mul(times.slots_per_epoch));
        let mut is_certain = slot_of(times, self.read_until) >= slot;
        let mut accounts = Vec::new();
        for (at, recipient) in changes.iter().rev().filter(|(at, _)| *at < slot) {
            accounts.push(*recipient);
            if *at < since {
                return Owed::new(accounts, is_certain);
            }
        }
        if changes.is_empty() {
            accounts.push(self.set.fee_recipient_of(owner));
        } else {
            // An event does not name the recipient that it replaces.
            is_certain &= self.activity.first_block == 0;
            accounts.push(owner);
        }
        Owed::new(accounts, is_certain)
    }

    fn events(&self, times: Times) -> impl Iterator<Item = (Slot, &Action)> {
        let all = self.activity.earlier.values().chain(self.activity.entries.values());
        all.map(move |entry| (slot_of(times, entry.time), &entry.action))
    }

    /// Our registrations of each validator, in order.
    fn registrations(
        &self,
        times: Times,
        is_ours: impl Fn(&ValidatorRow) -> bool,
    ) -> BTreeMap<PublicKeyBytes, Vec<Registration>> {
        let mut all = BTreeMap::<_, Vec<Registration>>::new();
        for (slot, action) in self.events(times) {
            let (Action::ValidatorAdded { validator, owner, operators }
            | Action::ValidatorRemoved { validator, owner, operators }) = action
            else {
                continue;
            };
            let member =
                |operator: &OperatorId| Member { operator: *operator, share: PublicKeyBytes([0; 48]) };
            let committee = operators.iter().map(member).collect();
            let row = ValidatorRow { key: *validator, owner: *owner, committee, liquidated: false };
            if !is_ours(&row) {
                continue;
            }
            let stays = all.entry(*validator).or_default();
            if matches!(action, Action::ValidatorAdded { .. }) {
                stays.push(Registration { row: Arc::new(row), from: Some(slot), until: None });
            } else if let Some(open) = stays.last_mut().filter(|stay| stay.until.is_none()) {
                open.until = Some(slot);
            } else {
                stays.push(Registration { row: Arc::new(row), from: None, until: Some(slot) });
            }
        }
        for row in self.set.validators().values().filter(|row| is_ours(row)) {
            let stays = all.entry(row.key).or_default();
            match stays.last_mut() {
                Some(open)
                    if open.until.is_none()
                        && open.row.owner == row.owner
                        && open.row.committee_id() == row.committee_id() =>
                {
                    open.row = Arc::clone(row);
                }
                Some(_) => {}
                None => stays.push(Registration { row: Arc::clone(row), from: None, until: None }),
            }
        }
        all
    }
}

/// Why a validator had no duties in a slot. An event counts from the slot after its block.
fn absence(stays: &[Registration], turns: &[(Slot, bool)], times: Times, slot: Slot) -> Option<Absence> {
    let Some(stay) = stays.iter().rfind(|stay| stay.from < Some(slot)) else { return Some(Absence::Waiting) };
    if stay.until.is_some_and(|until| until < slot) {
        return Some(Absence::Removed);
    }
    let (earlier, later) = turns.split_at(turns.partition_point(|(at, _)| *at < slot));
    let is_liquidated = match (later.first(), earlier.last()) {
        (Some((_, will_be)), _) => !will_be,
        // Trust the row: a migration reactivates a cluster without such an event.
        (None, _) if stay.until.is_none() => stay.row.liquidated,
        (None, last) => last.is_some_and(|(_, was)| *was),
    };
    if is_liquidated {
        return Some(Absence::Liquidated);
    }
    let began = stay.from.max(earlier.last().filter(|(_, was)| !was).map(|(at, _)| *at))?;
    (epoch_of(times, slot) <= epoch_of(times, began).saturating_add(WAITING_EPOCHS))
        .then_some(Absence::Waiting)
}

fn cluster_key(owner: Address, mut operators: Vec<OperatorId>) -> (Address, Vec<OperatorId>) {
    operators.sort_unstable();
    (owner, operators)
}

fn slot_of(times: Times, unix_seconds: u64) -> Slot {
    Slot(unix_seconds.saturating_sub(times.genesis).saturating_mul(1_000) / times.slot_millis)
}

const fn epoch_of(times: Times, slot: Slot) -> u64 {
    slot.get() / times.slots_per_epoch
}
