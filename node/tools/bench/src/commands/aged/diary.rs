//! Writes a journal as a node does: each duty as running and again when it has ended, in one commit with its
//! events.

use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use alloy_primitives::keccak256;
use anyhow::{Context, Result};
use events::sources::DutyEvents;
use events::{EventLog, LogStatus, Retention};
use journal::{DutyLog, DutyRecord, Heard, Inclusion, Micros, Outcome, RoundSpan, Times};
use registry::ValidatorSet;
use store::JournalDb;
use types::{
    BeaconRole, CommitteeId, Epoch, NetworkRules, OperatorId, PublicKeyBytes, Round, Slot, ValidatorDuty,
    ValidatorIndex,
};

use crate::commands::registry::chain::OPERATORS;

pub const SLOTS_PER_EPOCH: u64 = 32;
/// One vote in so many is missed, which is an event.
pub const MISSED_ONE_IN: u64 = 100;

pub struct Diary {
    log: DutyLog,
    events: EventLog,
    validators: u64,
    missed_one_in: u64,
}

impl Diary {
    pub fn open(folder: &Path, rules: &NetworkRules, validators: u64, retention: Retention) -> Result<Self> {
        let journal = Arc::new(JournalDb::open(folder)?);
        let events = EventLog::open(Arc::clone(&journal), rules, retention)?;
        let (_, sets) = tokio::sync::watch::channel(Arc::new(ValidatorSet::empty()));
        let committer = DutyEvents { log: events.clone(), sets, harmless: None };
        let log = DutyLog::new(journal).committed_by(Arc::new(committer));
        Ok(Self { log, events, validators, missed_one_in: MISSED_ONE_IN })
    }

    /// With another share of missed votes.
    pub fn missing_one_in(self, missed_one_in: u64) -> Self {
        Self { missed_one_in, ..self }
    }

    pub fn events(&self) -> LogStatus {
        self.events.status()
    }

    /// Writes the duties of these slots as they are scheduled.
    pub fn schedule(&self, slots: Range<u64>) -> Result<()> {
        Ok(self.log.write(&self.duties(slots)?)?)
    }

    /// Writes them as they have ended, and tidies.
    pub fn end(&self, slots: Range<u64>) -> Result<()> {
        let now = Slot(slots.end);
        let records = self.duties(slots)?.into_iter().map(|record| ended(record, self.missed_one_in));
        self.log.write(&records.collect::<Vec<_>>())?;
        while self.log.tidy(now)? {}
        Ok(())
    }

    /// Every validator votes once in an epoch, and learns whether it aggregates.
    fn duties(&self, slots: Range<u64>) -> Result<Vec<DutyRecord>> {
        let mut records = Vec::new();
        for slot in slots {
            for index in (slot % SLOTS_PER_EPOCH..self.validators).step_by(usize::try_from(SLOTS_PER_EPOCH)?)
            {
                for role in [BeaconRole::Attester, BeaconRole::Aggregator] {
                    let key = PublicKeyBytes([index.to_le_bytes()[0]; 48]);
                    let duty = ValidatorDuty::without_committee(role, key, ValidatorIndex(index), Slot(slot));
                    let record = DutyRecord::open(Epoch(slot / SLOTS_PER_EPOCH), CommitteeId([1; 32]), &duty);
                    let (operators, own_operator) = (OPERATORS.map(OperatorId).into(), Some(OperatorId(1)));
                    records.push(DutyRecord { operators, own_operator, ..record.context("no record")? });
                }
            }
        }
        Ok(records)
    }
}

/// With as much noted as a node notes: some 1,100 bytes.
fn ended(record: DutyRecord, missed_one_in: u64) -> DutyRecord {
    let root = keccak256([record.slot.get(), record.validator_index.get()].map(u64::to_le_bytes).concat());
    let chance = root.first_chunk().copied().map_or(0, u64::from_le_bytes);
    let heard_at = 1_500_000 + chance % 100_000;
    let at = Some(heard_at);
    let times: Times = record.operators.iter().map(|operator| (*operator, heard_at)).collect();
    let micros = Micros { scheduled: at, start: at, pre_quorum: at, ..Micros::default() };
    if record.role != journal::DutyRole::Attester {
        let heard = Heard { pre_signatures: times, ..Heard::default() };
        return DutyRecord { outcome: Outcome::NotSelected, micros, heard, ..record };
    }
    let (round, right) = (Some(Round::FIRST), Some(true));
    let is_missed = chance % missed_one_in == 0;
    DutyRecord {
        outcome: if is_missed { Outcome::Failed } else { Outcome::Submitted },
        reason: is_missed.then(|| "no_quorum".to_owned()),
        round,
        leader: record.own_operator,
        micros: Micros {
            data: at,
            proposal: at,
            decided: at,
            post_quorum: at,
            submit_start: at,
            submitted: at,
            included: at,
            ..micros
        },
        heard: Heard {
            round,
            prepares: times.clone(),
            commits: times.clone(),
            post_signatures: times,
            ..Heard::default()
        },
        rounds: [(Round::FIRST, RoundSpan::new(1_500_000, 6_000_000))].into(),
        included: Some(Inclusion {
            slot: record.slot.next(),
            block_root: root,
            head: right,
            target: right,
            source: right,
        }),
        ..record
    }
}
