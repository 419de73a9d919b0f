//! Who is counted in an epoch, with which cluster, and why it may have had no duties.
//!
//! An epoch is read two epochs after it began, and the registry's present set says nothing of a validator that has left since. So the answer comes
//! from the registry's stored events, and is the same after a restart.
//!
//! **Bound**: a validator is followed for [`MOVE_EPOCHS`] after its removal, or for [`EXIT_EPOCHS`] if it exits.

mod statuses;
#[cfg(test)]
pub(crate) mod tests;

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use beacon::{Validator, ValidatorStatus};
use registry::{Action, Activity, Member, ValidatorRow, ValidatorSet};
use types::{Address, Epoch, OperatorId, PublicKeyBytes, Slot};

pub(crate) use self::statuses::{Asking, Statuses};
use crate::Times;
use crate::causes::Absence;
use crate::payments::Owed;

/// Twice what a move keeps a validator off duty.
const MOVE_EPOCHS: u64 = 8;
/// The registry keeps removals a little longer.
const EXIT_EPOCHS: u64 = 256;
/// Epochs after that of a registration or reactivation in which operators may not sign yet.
const WAITING_EPOCHS: u64 = 2;
/// Epochs for which a former fee recipient may still be paid, as operators allow it.
const FORMER_EPOCHS: u64 = 12;

/// A validator that is counted in an epoch.
#[derive(Debug, Clone)]
pub(crate) struct Subject {
    /// Its last registration with this node by the epoch's end.
    pub row: Arc<ValidatorRow>,
    /// Whether its attestation was due.
    pub votes: bool,
    /// Epochs since that of its removal; 0 if it was registered at some time in this one.
    pub gone_for: u64,
    /// When it could have no duties here, from the slot before the epoch on, in order.
    absences: Vec<(Range<Slot>, Absence)>,
    /// What keeps it from duties here by now.
    lasting: Option<Absence>,
}

impl Subject {
    /// One that was on duty all the time.
    pub(crate) const fn new(row: Arc<ValidatorRow>, votes: bool) -> Self {
        Self { row, votes, gone_for: 0, absences: Vec::new(), lasting: None }
    }

    /// Why it had no duties here in the first of these slots in which it had none.
    pub(crate) fn absence(&self, slots: &Range<Slot>) -> Option<Absence> {
        let overlaps = |span: &Range<Slot>| span.start < slots.end && slots.start < span.end;
        self.absences.iter().find(|(span, _)| overlaps(span)).map(|(_, why)| *why).or(self.lasting)
    }

    /// The same with what the beacon chain knows; `None` if that leaves it out of the epoch.
    pub(crate) fn on_chain(self, validator: &Validator, epoch: Epoch) -> Option<Self> {
        let is_followed = self.gone_for <= MOVE_EPOCHS || validator.exit_epoch != Epoch::FAR_FUTURE;
        let is_slashed =
            matches!(validator.status, ValidatorStatus::ActiveSlashed | ValidatorStatus::ExitedSlashed);
        // A slashed validator goes on paying for missed attestations until it can be withdrawn.
        let votes = epoch < validator.exit_epoch || is_slashed;
        let lasting = is_slashed.then_some(Absence::Slashed).or(self.lasting);
        (is_followed && validator.activation_epoch <= epoch).then_some(Self { votes, lasting, ..self })
    }
}

/// What the registry knows of the present and the recent past.
pub struct History {
    /// The present.
    pub set: Arc<ValidatorSet>,
    /// The events that led to it. They may be newer than the set, but not older.
    pub activity: Activity,
    /// The time of the last block that was read, in Unix seconds.
    pub read_until: u64,
}

/// One registration of a validator; the slots are those of its two events.
struct Stay {
    row: Arc<ValidatorRow>,
    /// `None` if it is older than the events.
    from: Option<Slot>,
    until: Option<Slot>,
}

/// When a cluster was liquidated (true) or reactivated.
type Turns = Vec<(Slot, bool)>;

impl History {
    /// The validators of which `is_ours` holds in an epoch, or did not long before. Whether they vote is for [`Subject::on_chain`] to say.
    pub(crate) fn subjects(
        &self,
        times: Times,
        epoch: Epoch,
        is_ours: impl Fn(&ValidatorRow) -> bool,
    ) -> Vec<Subject> {
        let first = Slot(epoch.get().saturating_mul(times.slots_per_epoch));
        let end = first.saturating_add(times.slots_per_epoch);
        let mut turns = BTreeMap::<_, Turns>::new();
        for (slot, action) in self.events(times) {
            if let Action::ClusterLiquidated { owner, operators }
            | Action::ClusterReactivated { owner, operators } = action
            {
                let is_liquidated = matches!(action, Action::ClusterLiquidated { .. });
                turns.entry(cluster(*owner, operators.clone())).or_default().push((slot, is_liquidated));
            }
        }
        let subject = |stays: Vec<Stay>| {
            let last = stays.iter().rfind(|stay| stay.from < Some(end))?;
            let gone_for = last.until.map_or(0, |until| epoch.get().saturating_sub(epoch_of(times, until)));
            if gone_for > EXIT_EPOCHS {
                return None;
            }
            let turns =
                turns.get(&cluster(last.row.owner, last.row.operators())).map_or(&[][..], Vec::as_slice);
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
            Some(Subject { gone_for, absences, lasting, ..Subject::new(Arc::clone(&last.row), true) })
        };
        self.stays(times, is_ours).into_values().filter_map(subject).collect()
    }

    /// The first slot whose events may be missing.
    pub(crate) fn first_unread(&self, times: Times) -> Slot {
        slot_of(times, self.read_until).next()
    }

    /// The slots in which a validator of which `is_ours` holds was registered or removed.
    pub(crate) fn change_slots(&self, times: Times, is_ours: impl Fn(&ValidatorRow) -> bool) -> Vec<Slot> {
        let stays = self.stays(times, is_ours).into_values().flatten();
        stays.flat_map(|stay| [stay.from, stay.until]).flatten().collect()
    }

    /// Whom an owner's block of a slot may pay.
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
    fn stays(
        &self,
        times: Times,
        is_ours: impl Fn(&ValidatorRow) -> bool,
    ) -> BTreeMap<PublicKeyBytes, Vec<Stay>> {
        let mut all = BTreeMap::<_, Vec<Stay>>::new();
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
                stays.push(Stay { row: Arc::new(row), from: Some(slot), until: None });
            } else if let Some(open) = stays.last_mut().filter(|stay| stay.until.is_none()) {
                open.until = Some(slot);
            } else {
                stays.push(Stay { row: Arc::new(row), from: None, until: Some(slot) });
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
                None => stays.push(Stay { row: Arc::clone(row), from: None, until: None }),
            }
        }
        all
    }
}

/// Why a validator had no duties in a slot. An event counts from the slot after its block.
fn absence(stays: &[Stay], turns: &[(Slot, bool)], times: Times, slot: Slot) -> Option<Absence> {
    let Some(stay) = stays.iter().rfind(|stay| stay.from < Some(slot)) else { return Some(Absence::Waiting) };
    if stay.until.is_some_and(|until| until < slot) {
        return Some(Absence::Removed);
    }
    let (earlier, later) = turns.split_at(turns.partition_point(|(at, _)| *at < slot));
    let is_liquidated = match (later.first(), earlier.last()) {
        (Some((_, will_be)), _) => !will_be,
        // The row knows more: a migration reactivates a cluster without such an event.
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

fn cluster(owner: Address, mut operators: Vec<OperatorId>) -> (Address, Vec<OperatorId>) {
    operators.sort_unstable();
    (owner, operators)
}

fn slot_of(times: Times, unix_seconds: u64) -> Slot {
    Slot(unix_seconds.saturating_sub(times.genesis).saturating_mul(1_000) / times.slot_millis)
}

const fn epoch_of(times: Times, slot: Slot) -> u64 {
    slot.get() / times.slots_per_epoch
}
