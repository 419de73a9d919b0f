//! Contract events. Registry and journal have no common commit, so the log is compared with the registry's
//! newest events: missing ones are appended, and those that left the registry are reverted. That covers
//! crashes, reorgs, repaired gaps and a rebuilt registry.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};

use common::time::unix_seconds;
use registry::{Action, Activity, Entry, LogPlace, Refused, ValidatorSet};
use serde::{Deserialize, Serialize};
use store::JournalTable;
use types::{Address, OperatorId, Root};

use crate::event::{FinalAt, Stored};
use crate::facts::{
    Assignment, ClusterChange, ContractLog, Fact, FeeRecipient, Gap, OperatorFee, OperatorRemoval, Refusal,
    Repair,
};
use crate::log::Transaction;
use crate::{EventLog, EventsError};

pub(super) const SYNC_STATE: &[u8] = b"contract";
/// A new log starts with this many seconds of contract events, not years of them.
const LOOK_BACK_S: u64 = 24 * 3600;
/// How far a reorg may reach back before the first sync, in seconds.
const MAX_REORG_S: u64 = 15 * 60;

/// Registry sync state.
#[derive(Serialize, Deserialize)]
struct SyncState {
    /// First sync time, in Unix seconds.
    began: u64,
    first_block: u64,
    highest_block: u64,
    repair: Option<Root>,
}

impl EventLog {
    /// Syncs the log with the registry. `last` is the previous call's `activity`, if that call succeeded; it
    /// saves work.
    ///
    /// # Errors
    /// The journal failed; the next call reports what this one could not.
    pub fn report_contract(
        &self,
        activity: &Activity,
        last: Option<&Activity>,
        set: &ValidatorSet,
    ) -> Result<(), EventsError> {
        self.transact(|transaction| {
            let synced: Option<SyncState> = transaction.get(JournalTable::States, SYNC_STATE)?;
            // A rebuilt registry has no data on blocks it has not reached; compare those once it has.
            let last = last.filter(|last| {
                synced.as_ref().is_some_and(|synced| synced.highest_block <= last.highest_block)
            });
            let is_same = last.is_some_and(|last| {
                last.is_proven == activity.is_proven
                    && (&last.entries, &last.repair) == (&activity.entries, &activity.repair)
            });
            if !is_same {
                let known = self.revert_missing(transaction, activity, self.known_logs(last)?)?;
                self.append_new(transaction, activity, &known, synced.as_ref(), set)?;
            }
            Ok(())
        })
    }

    /// The contract logs that were in the chain at the last comparison, in its order.
    fn known_logs(&self, last: Option<&Activity>) -> Result<Vec<(LogPlace, Root)>, EventsError> {
        // After a sync with proven `activity`, the table holds exactly its entries.
        if let Some(last) = last.filter(|last| last.is_proven) {
            return Ok(last.entries.iter().map(|(place, entry)| (*place, entry.block_hash)).collect());
        }
        let rows = self.rows(JournalTable::Logs, "")?.into_iter();
        Ok(rows.filter_map(|(key, hash)| Some((LogPlace::from_key(&key)?, hash))).collect())
    }

    fn append_new(
        &self,
        transaction: &mut Transaction<'_>,
        activity: &Activity,
        known: &BTreeSet<LogPlace>,
        synced: Option<&SyncState>,
        set: &ValidatorSet,
    ) -> Result<(), EventsError> {
        let now = unix_seconds();
        if let Some(from) = synced
            .map(|synced| synced.highest_block.saturating_add(1))
            .filter(|from| *from < activity.first_block)
        {
            let to = activity.first_block.saturating_sub(1);
            let because = format!("the registry no longer has the contract events of blocks {from} to {to}");
            transaction.report_local(&Fact::LogGap(Gap { left_out: None, because }))?;
        }
        let began = synced.map_or(now, |synced| synced.began);
        let is_news = |place: &LogPlace, entry: &Entry| {
            // A resync reaches further back than an upgraded registry did.
            let was_covered = synced.is_none_or(|synced| place.block >= synced.first_block);
            entry.time >= began.saturating_sub(if was_covered { LOOK_BACK_S } else { MAX_REORG_S })
        };
        let (mut is_out_of_order, mut restored) = (false, Vec::new());
        let owners = LazyCell::new(|| operators_by_owner(set));
        let operators_of = |owner: &Address| owners.get(owner).into_iter().flatten().copied().collect();
        let owners_with = |operator: OperatorId| {
            owners.iter().filter(|(_, used)| used.contains(&operator)).map(|(owner, _)| *owner).collect()
        };
        for (place, entry) in activity.entries.iter().filter(|(place, _)| !known.contains(place)) {
            // No checkpoint while the notices below are due: a crash would lose them.
            if !is_out_of_order && restored.is_empty() {
                transaction.checkpoint()?;
            }
            transaction.put(JournalTable::Logs, &place.key(), &entry.block_hash)?;
            if !is_news(place, entry) {
                continue;
            }
            let event =
                Stored::new(self.id(log_name(entry.block_hash, *place)), &fact(*place, entry, operators_of))?;
            let event = Stored {
                time: entry.time,
                final_at: Some(FinalAt::Block(place.block)),
                owners: operator_of(&entry.action).map(owners_with).unwrap_or_default(),
                ..event
            };
            is_out_of_order |= known.last() > Some(place);
            if !transaction.append(&event)? {
                transaction.set_reverted(&event.id, false)?;
                restored.push(event.id);
            }
        }
        for id in transaction.effects_of(&restored)? {
            transaction.set_reverted(&id, false)?;
        }
        let repair = activity.repair.as_deref();
        let new_repair =
            repair.filter(|repair| synced.is_some_and(|synced| synced.repair != Some(repair.block_hash)));
        // A late event may be superseded by one that was reported before it, even if the state was right.
        if new_repair.is_some() || is_out_of_order {
            transaction.report_local(&Fact::RegistryRepaired(Repair {
                block: new_repair.map_or(activity.highest_block, |repair| repair.block),
                validators_changed: new_repair.map_or(0, |repair| repair.validators),
                operators_changed: new_repair.map_or(0, |repair| repair.operators),
                owners_changed: new_repair.map_or(0, |repair| repair.owners),
            }))?;
        }
        let synced = SyncState {
            began,
            first_block: activity.first_block,
            highest_block: activity.highest_block.max(synced.map_or(0, |synced| synced.highest_block)),
            repair: repair.map(|repair| repair.block_hash),
        };
        transaction.put(JournalTable::States, SYNC_STATE, &synced)
    }

    /// Reverts events that left the chain, newest first. Returns the remaining logs' positions.
    fn revert_missing(
        &self,
        transaction: &mut Transaction<'_>,
        activity: &Activity,
        logs: Vec<(LogPlace, Root)>,
    ) -> Result<BTreeSet<LogPlace>, EventsError> {
        let (mut known, mut gone) = (BTreeSet::new(), Vec::new());
        for (place, hash) in logs.into_iter().rev().filter(|(place, _)| place.block <= activity.highest_block)
        {
            if activity.entries.get(&place).is_some_and(|entry| entry.block_hash == hash) {
                known.insert(place);
                continue;
            }
            // An unproven sync may lack logs, so it does not revert a final event.
            if !activity.is_proven
                && (activity.first_block..=self.status().finalized_block).contains(&place.block)
            {
                continue;
            }
            transaction.remove(JournalTable::Logs, &place.key());
            if place.block >= activity.first_block {
                gone.push(self.id(log_name(hash, place)));
            }
        }
        for id in transaction.effects_of(&gone)?.iter().rev().chain(&gone) {
            transaction.set_reverted(id, true)?;
        }
        Ok(known)
    }
}

/// A contract log's part of an event id. The index is per block, even where the chain numbers logs by
/// receipt.
pub(super) fn log_name(block_hash: Root, place: LogPlace) -> String {
    format!("{block_hash:#x}:{}", place.index)
}

fn operators_by_owner(set: &ValidatorSet) -> BTreeMap<Address, BTreeSet<OperatorId>> {
    let mut owners: BTreeMap<Address, BTreeSet<OperatorId>> = BTreeMap::new();
    for row in set.validators().values() {
        owners.entry(row.owner).or_default().extend(row.committee.iter().map(|member| member.operator));
    }
    owners
}

/// The operator that an action is about, if it is about no cluster.
const fn operator_of(action: &Action) -> Option<OperatorId> {
    match action {
        Action::OperatorAdded { operator, .. }
        | Action::OperatorRemoved { operator }
        | Action::OperatorFeeDeclared { operator, .. }
        | Action::OperatorFeeExecuted { operator, .. } => Some(*operator),
        Action::ValidatorAdded { .. }
        | Action::ValidatorRefused(_)
        | Action::ValidatorRemoved { .. }
        | Action::ValidatorExited { .. }
        | Action::ClusterLiquidated { .. }
        | Action::ClusterReactivated { .. }
        | Action::FeeRecipientUpdated { .. } => None,
    }
}

fn fact(place: LogPlace, entry: &Entry, operators_of: impl Fn(&Address) -> Vec<OperatorId>) -> Fact {
    let log = || ContractLog { block: place.block, block_hash: entry.block_hash, log_index: place.index };
    let priced =
        |operator, owner: Address, fee| OperatorFee { operator, owner: owner.into(), fee, log: log() };
    let cluster = |owner: Address, operators| ClusterChange { owner: owner.into(), operators, log: log() };
    let assignment =
        |validator, owner, operators| Assignment { validator, cluster: cluster(owner, operators) };
    match entry.action.clone() {
        Action::OperatorAdded { operator, owner, fee } => {
            Fact::OperatorRegistered(priced(operator, owner, fee.to_string()))
        }
        Action::OperatorRemoved { operator } => {
            Fact::OperatorRemoved(OperatorRemoval { operator, log: log() })
        }
        Action::OperatorFeeDeclared { operator, owner, fee } => {
            Fact::OperatorFeeDeclared(priced(operator, owner, fee.to_string()))
        }
        Action::OperatorFeeExecuted { operator, owner, fee } => {
            Fact::OperatorFeeChanged(priced(operator, owner, fee.to_string()))
        }
        Action::ValidatorAdded { validator, owner, operators } => {
            Fact::ValidatorAssigned(assignment(validator, owner, operators))
        }
        Action::ValidatorRefused(refused) => {
            let Refused { validator, owner, operators, reason, .. } = *refused;
            let (reason, because) = reason.describe();
            Fact::ValidatorRefused(Refusal { validator, reason, because, cluster: cluster(owner, operators) })
        }
        Action::ValidatorRemoved { validator, owner, operators } => {
            Fact::ValidatorRemoved(assignment(validator, owner, operators))
        }
        Action::ValidatorExited { validator, owner, operators } => {
            Fact::ValidatorExitRequested(assignment(validator, owner, operators))
        }
        Action::ClusterLiquidated { owner, operators } => Fact::ClusterLiquidated(cluster(owner, operators)),
        Action::ClusterReactivated { owner, operators } => {
            Fact::ClusterReactivated(cluster(owner, operators))
        }
        Action::FeeRecipientUpdated { owner, recipient } => Fact::FeeRecipientChanged(FeeRecipient {
            owner: owner.into(),
            recipient: recipient.into(),
            operators: operators_of(&owner),
            log: log(),
        }),
    }
}
