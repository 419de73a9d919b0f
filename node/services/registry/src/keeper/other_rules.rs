//! Corrects a state that was read under other rules, as far as that needs no resync (`node/decisions/0168`).

use std::collections::BTreeSet;
use std::sync::Arc;

use checkpoint::Withheld;
use contracts_abi::RegistryEvent;
use types::{Address, OperatorId, PublicKeyBytes};

use super::proofs::{NextNonces, Verdicts};
use super::work::PendingCommit;
use super::{EventAt, EventBlock, Keeper, KeeperError, Report, Result, archiving};
use crate::state::apply::{Applied, EventContext, apply};
use crate::state::faults::ShareFault;
use crate::state::receipts::Receipts;
use crate::state::rows::{OperatorRow, OwnerRow, ValidatorRow};
use crate::state::set::ValidatorSet;
use crate::state::shared_map::SharedMap;
use crate::state::{Change, Changed, State};
use crate::storage::activity::{Action, Activity, Entry};
use crate::storage::db::LogPlace;
use crate::storage::reading::{Disputed, Reading};

impl Keeper {
    /// How the blocks up to the cursor were read.
    pub(crate) const fn reading(&self) -> &Reading {
        &self.reading
    }

    pub(crate) const fn validators(&self) -> &SharedMap<PublicKeyBytes, Arc<ValidatorRow>> {
        &self.state.validators
    }

    /// Disables our shares of validators that were registered in the disputed blocks.
    pub(super) fn hold_disputed(&self, set: &mut ValidatorSet) {
        let Some(disputed) = self.reading.disputed else { return };
        let mut held = BTreeSet::new();
        for (place, entry) in self.activity.earlier.iter().chain(self.activity.entries.iter()) {
            let Action::ValidatorAdded { validator, .. } = entry.action else { continue };
            // Until the history is proven, a time is only an upper limit.
            let is_in_time = entry.time >= disputed.from && (entry.time < disputed.until || !self.proven);
            if is_in_time && place.block <= disputed.last_block {
                held.insert(validator);
            } else {
                held.remove(&validator);
            }
        }
        held.retain(|validator| set.own_share(validator).is_some_and(|share| share.usable));
        held.into_iter().for_each(|validator| set.hold(validator, ShareFault::OtherRules));
    }

    /// Removes the validators whose share keys were found not to interpolate. `is_exact` if the archive shows
    /// that the checks of share keys would never have skipped anything.
    pub(crate) fn drop_unsound(&mut self, unsound: &[Arc<ValidatorRow>], is_exact: bool) -> Result<Report> {
        // Without its receipt such a row may be a checkpoint's lie, which the rules for checkpoints deal
        // with.
        let receipts = self.unaudited_checkpoint().and_then(|taken| taken.receipts.as_ref());
        let unproven: BTreeSet<_> =
            receipts.into_iter().flat_map(Receipts::unproven).map(|it| it.validator).collect();
        let mut state = self.state.clone();
        for row in unsound.iter().filter(|row| !unproven.contains(&row.key)) {
            if state.validators.get(&row.key).is_some_and(|stored| stored.committee == row.committee) {
                set_validator(&mut state, row.key, None);
            }
        }
        let is_exact = is_exact && self.archive.is_whole() && !self.archive.is_withheld(Withheld::Outdated);
        let reading = Some(Reading { has_checked_keys: true, is_exact, ..self.reading.clone() });
        self.correct_validators(&state, PendingCommit { reading, ..PendingCommit::default() })
    }

    /// Judges the validators' events again under today's time of the fork. `blocks` are all from the first
    /// disputed one to the cursor, and `time` is the cursor's.
    pub(crate) fn judge_again(&mut self, blocks: &[EventBlock], time: u64) -> Result<Report> {
        let mut reading = Reading { newest_time: Some(time), ..self.reading.clone() };
        let mut work = PendingCommit::default();
        let mut state = self.state.clone();
        if reading.disputed.take().is_some_and(|disputed| has_registration(disputed, blocks)) {
            reading.is_exact = false;
            archiving::warn_on_error(self.archive.withhold(Withheld::Outdated));
            // The undo rows are of the wrong verdicts, so a reorg of any of these events takes a resync.
            let last = blocks.last().map(|block| block.block.number);
            work.forgotten = self.undo.keys().copied().filter(|number| Some(*number) < last).collect();
            blocks.iter().flat_map(EventBlock::decoded).rev().for_each(|event| take_back(&mut state, event));
            self.replay(&mut state, blocks, &mut work)?;
        }
        work.reading = Some(reading);
        self.correct_validators(&state, work)
    }

    fn replay(&self, state: &mut State, blocks: &[EventBlock], work: &mut PendingCommit) -> Result<()> {
        let nonces = NextNonces::of(state, self.layouts(), &self.verdicts);
        let verdicts = Verdicts::verify(nonces, blocks, self.setup.threads);
        let mut activity = self.activity.clone();
        for block in blocks {
            let judge = EventContext {
                own_text: Some(&self.setup.own_text),
                decryptor: &*self.setup.decryptor,
                layout: self.layouts().at(block.timestamp),
                verify: &|registration| verdicts.of(registration),
            };
            for at in &block.events {
                let Some(event) = &at.event else { continue };
                let applied = apply(state, event, &judge);
                correct_entry(&mut activity, block, at, &applied);
                self.end_rivalry(&applied.changes, block, work);
                work.record_changes(
                    &applied.changes,
                    applied.secret.map_err(KeeperError::Arm)?,
                    block.timestamp,
                );
                applied.changes.iter().for_each(|change| state.apply_change(change));
            }
        }
        work.activity = Some(activity);
        Ok(())
    }

    /// A registration that was skipped after a checkpoint, and now counts, is no rival to later ones.
    fn end_rivalry(&self, changes: &[Change], block: &EventBlock, work: &mut PendingCommit) {
        let number = block.block.number;
        let Some(taken) = self.unaudited_checkpoint().filter(|taken| taken.block < number) else { return };
        for change in changes {
            if let Change::Validator(Changed { key, before: None, after: Some(row) }) = change {
                work.taken.get_or_insert_with(|| taken.clone()).word.remove_rival(key, row.owner, number);
            }
        }
    }

    /// Commits the validators and shares of `state` at the cursor.
    fn correct_validators(&mut self, state: &State, mut work: PendingCommit) -> Result<Report> {
        let Some(end) = self.cursor else { return Ok(work.report) };
        let (mut changes, difference) = self.changes_to(state);
        changes.retain(|change| matches!(change, Change::Validator(_) | Change::Share(_)));
        work.changes = changes;
        if !work.changes.is_empty() {
            archiving::warn_on_error(self.archive.withhold(Withheld::Outdated));
        }
        let activity = work.activity.as_ref().unwrap_or(&self.activity);
        work.activity = Some(self.activity.replaced_by(activity, difference.repair(end)));
        self.replace_state(&mut work, end, self.proven)?;
        difference.log_validators();
        Ok(work.report)
    }
}

fn has_registration(disputed: Disputed, blocks: &[EventBlock]) -> bool {
    let is_disputed = |block: &&EventBlock| {
        block.block.number <= disputed.last_block && disputed.times().contains(&block.timestamp)
    };
    let mut events = blocks.iter().filter(is_disputed).flat_map(EventBlock::decoded);
    events.any(|event| matches!(event, RegistryEvent::ValidatorAdded { .. }))
}

/// Replaces a validator's row, and drops our share of it.
fn set_validator(state: &mut State, key: PublicKeyBytes, after: Option<Arc<ValidatorRow>>) {
    state.apply_change(&Change::Validator(Changed { key, before: None, after }));
    if state.shares.contains_key(&key) {
        state.apply_change(&Change::Share(Changed { key, before: None, after: None }));
    }
}

/// Takes back as much of an event as later verdicts depend on. What it removed comes back as a stand-in,
/// which the replay removes again. A stand-in for a registration that nodes had ignored can only keep a
/// validator out.
#[expect(clippy::wildcard_enum_match_arm, reason = "a replay of any other event leads to the same state")]
fn take_back(state: &mut State, event: &RegistryEvent) {
    match event {
        RegistryEvent::ValidatorAdded { owner, public_key, .. } => {
            take_back_nonce(state, *owner);
            if let Ok(key) = PublicKeyBytes::try_from(public_key.as_slice())
                && state.validators.get(&key).is_some_and(|row| row.owner == *owner)
            {
                set_validator(state, key, None);
            }
        }
        RegistryEvent::ValidatorRemoved { owner, public_key, .. } => {
            if let Ok(key) = PublicKeyBytes::try_from(public_key.as_slice())
                && !state.validators.contains_key(&key)
            {
                let row = ValidatorRow { key, owner: *owner, committee: Vec::new(), liquidated: false };
                set_validator(state, key, Some(Arc::new(row)));
            }
        }
        RegistryEvent::OperatorRemoved { operator_id } => {
            let id = OperatorId(*operator_id);
            let row =
                OperatorRow { id, owner: Address::ZERO, public_text: format!("removed {id}").into_bytes() };
            state.apply_change(&Change::Operator(Changed::added(id, Arc::new(row))));
        }
        _ => {}
    }
}

fn take_back_nonce(state: &mut State, owner: Address) {
    let before = state.owners.get(&owner).copied();
    let after = before.map(|row| OwnerRow { next_nonce: row.next_nonce.wrapping_sub(1), ..row });
    state.apply_change(&Change::Owner(Changed { key: owner, before, after }));
}

/// Gives the event of a registration or removal its new outcome. A stand-in says nothing about its removal.
fn correct_entry(activity: &mut Activity, block: &EventBlock, at: &EventAt, applied: &Applied) {
    let Some(event @ (RegistryEvent::ValidatorAdded { .. } | RegistryEvent::ValidatorRemoved { .. })) =
        &at.event
    else {
        return;
    };
    let is_of_stand_in = matches!(
        applied.changes.first(),
        Some(Change::Validator(Changed { before: Some(row), .. })) if row.committee.is_empty()
    );
    if is_of_stand_in || block.block.number < activity.first_block {
        return;
    }
    let place = LogPlace { block: block.block.number, index: at.index };
    let entries = Arc::make_mut(&mut activity.entries);
    match Action::of(event, applied) {
        Some(action) => entries
            .insert(place, Arc::new(Entry { block_hash: block.block.hash, time: block.timestamp, action })),
        None => entries.remove(&place),
    };
}
