//! `GET /v1/slots`: how the duties of each slot ended, in numbers.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use journal::{DutyRecord, DutyRole, Outcome};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use types::Slot;

use crate::duties::span;
use crate::http::answer::{Refusal, Result};
use crate::http::node::Node;
use crate::http::params::Params;
use crate::http::stream::{ListSource, Streamed};
use crate::view::{NodeView, ViewError};

/// `GET /v1/slots`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Slots {
    /// Every requested slot, in order.
    pub slots: Vec<SlotSummary>,
}

/// The duties of one slot.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SlotSummary {
    /// The slot number.
    pub slot: u64,
    /// The slot's epoch; null if there were no duties.
    pub epoch: Option<u64>,
    /// Duties that a beacon node accepted.
    pub submitted: u64,
    /// Those of `submitted` that reached no block. That is known an epoch after the slot.
    pub not_included: u64,
    /// Those of `submitted` that are blocks in the chain without their payloads. That is known two blocks
    /// later.
    pub without_payload: u64,
    /// Duties that failed.
    pub failed: u64,
    /// Duties that have not ended yet.
    pub running: u64,
    /// Duties with nothing to do: the validator was not selected to aggregate.
    pub not_selected: u64,
    /// Block proposals among all these.
    pub proposals: u64,
    /// Those of `proposals` that are not in the chain, because they failed or were orphaned.
    pub missed_blocks: u64,
    /// Failed duties by reason; `/v1/reasons` explains each reason.
    pub reasons: BTreeMap<String, u64>,
}

fn add(count: &mut u64) {
    *count = count.saturating_add(1);
}

impl SlotSummary {
    fn of(slot: Slot, records: &[DutyRecord]) -> Self {
        let epoch = records.first().map(|record| record.epoch.get());
        let mut summary = Self { slot: slot.get(), epoch, ..Self::default() };
        for record in records {
            if record.role == DutyRole::Proposer {
                add(&mut summary.proposals);
                // Another operator may have published a block that failed here.
                let has_failed = record.outcome == Outcome::Failed && record.included.is_none();
                if has_failed || record.reached_no_block() {
                    add(&mut summary.missed_blocks);
                }
            }
            if record.reached_no_block() {
                add(&mut summary.not_included);
            }
            if record.outcome == Outcome::Submitted && record.payload_loss().is_some() {
                add(&mut summary.without_payload);
            }
            match record.outcome {
                Outcome::Running => add(&mut summary.running),
                Outcome::Submitted => add(&mut summary.submitted),
                Outcome::NotSelected => add(&mut summary.not_selected),
                Outcome::Failed => {
                    add(&mut summary.failed);
                    add(summary.reasons.entry(record.reason.clone().unwrap_or_default()).or_default());
                }
            }
        }
        summary
    }
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct SlotsQuery {
    /// The first slot.
    #[schemars(required)]
    from_slot: Option<u64>,
    /// The last slot, inclusive; at most 63 slots after `from_slot`.
    #[schemars(required)]
    to_slot: Option<u64>,
}

impl Params for SlotsQuery {
    const HINT: &'static str = "parameters: from_slot and to_slot (slot numbers, each given once)";
}

pub(crate) async fn answer<V: NodeView>(node: Node<V>, params: SlotsQuery) -> Result<Streamed<Slots>> {
    let slots = span(params.from_slot, params.to_slot).map_err(Refusal::bad_request)?;
    Streamed::of(node, Summaries(slots)).await
}

struct Summaries(RangeInclusive<u64>);

impl<V: NodeView> ListSource<V> for Summaries {
    type Answer = Slots;
    type Item = SlotSummary;
    const FIELD: &'static str = "slots";

    fn batch(&mut self, view: &V) -> Result<Option<Vec<SlotSummary>>, ViewError> {
        let Some(slot) = self.0.next().map(Slot) else { return Ok(None) };
        Ok(Some(vec![SlotSummary::of(slot, &view.duties(slot)?)]))
    }

    fn rest(self) -> Slots {
        Slots::default()
    }
}

#[cfg(test)]
mod tests {
    use journal::Inclusion;
    use types::{BeaconRole, CommitteeId, Epoch, PublicKeyBytes, Root, ValidatorDuty, ValidatorIndex};

    use super::*;

    #[test]
    fn the_chain_says_which_duties_and_blocks_were_missed() {
        let slot = Slot(9);
        let record = |role, outcome, warning: &str| {
            let duty =
                ValidatorDuty::without_committee(role, PublicKeyBytes([1; 48]), ValidatorIndex(7), slot);
            let open = DutyRecord::open(Epoch(0), CommitteeId([2; 32]), &duty).unwrap();
            DutyRecord { outcome, warnings: vec![warning.to_owned()], ..open }
        };
        let block = Inclusion { slot, block_root: Root::ZERO, head: None, target: None, source: None };
        let records = [
            record(BeaconRole::SyncCommittee, Outcome::Submitted, "not_included"),
            record(BeaconRole::SyncCommittee, Outcome::Submitted, "no_next_block"),
            record(BeaconRole::Proposer, Outcome::Submitted, "not_canonical"),
            record(BeaconRole::Proposer, Outcome::Failed, "clock_off"),
            DutyRecord {
                included: Some(block),
                ..record(BeaconRole::Proposer, Outcome::Failed, "clock_off")
            },
        ];
        let summary = SlotSummary::of(slot, &records);
        assert_eq!((summary.submitted, summary.not_included), (3, 2));
        assert_eq!((summary.proposals, summary.missed_blocks), (3, 2));

        let payload = Some(journal::PayloadState::Lost(journal::PayloadLoss::WITHHELD));
        let empty = DutyRecord {
            included: Some(block),
            block: Some(Box::new(journal::BlockRecord { payload, ..journal::BlockRecord::default() })),
            ..record(BeaconRole::Proposer, Outcome::Submitted, "payload_not_included")
        };
        let summary = SlotSummary::of(slot, &[empty]);
        assert_eq!((summary.without_payload, summary.not_included, summary.missed_blocks), (1, 0, 0));
    }
}
