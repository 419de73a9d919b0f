//! Missed proposals and wrong blocks as metrics.
//!
//! A counter cannot show what happened before its first scrape, or just before a restart. So recent misses
//! are gauges, read from the duty records, which the journal keeps across a restart.

use api_client::Status;
use health::committee::{Committee, Committees};
use journal::{BlockFault, DutyRecord, DutyRole, Outcome, PayloadLoss};
use prometheus_client::registry::Registry;
use types::failure::{FailureReason, Warning};

use crate::counters::Counters;
use crate::series::{counter, gauge, gauges};

/// Counts recent proposals that failed here or are not in the chain, and lists their lost payloads and
/// wrong blocks.
#[derive(Debug, Default)]
pub(crate) struct MissedProposals {
    failed: u64,
    lost: u64,
    lost_payloads: Vec<PayloadLoss>,
    faults: Vec<BlockFault>,
}

impl MissedProposals {
    pub(crate) fn add_record(&mut self, record: &DutyRecord, committees: &Committees) {
        if record.role != DutyRole::Proposer {
            return;
        }
        let is_excused = committees.get(record.committee_id).is_some_and(Committee::is_excused);
        let is_lost = record.has_warning(Warning::NotCanonical);
        // A validator that was removed meanwhile needs no action, and the ledger's count omits it too.
        let has_failed = record.outcome == Outcome::Failed
            && record.failure() != Some(FailureReason::CommitteeLeft)
            && !is_excused;
        self.failed = self.failed.saturating_add(has_failed.into());
        self.lost = self.lost.saturating_add(is_lost.into());
        self.lost_payloads.extend(record.payload_loss());
        self.faults.extend(record.block.iter().flat_map(|block| &block.faults));
    }

    pub(crate) fn register(&self, registry: &mut Registry, status: &Status, counted: &Counters) {
        gauge(
            registry,
            "recent_proposals_failed",
            "Proposals of the last 64 slots that failed at this node",
            self.failed,
        );
        let help = "Blocks of the last 64 slots that were submitted but are not in the chain";
        gauge(registry, "recent_proposals_lost", help, self.lost);
        let rows = self.lost_payloads.iter().map(|loss| {
            let leader = loss.leader.map(|leader| leader.to_string()).unwrap_or_default();
            (vec![("cause", loss.cause.name().to_owned()), ("leader", leader)], 1)
        });
        let help = "Blocks of the last 64 slots that are in the chain without their payloads, by cause and by the operator that was to publish them";
        gauges(registry, "recent_payloads_lost", help, rows);
        let rows = self.faults.iter().map(|fault| {
            let labels = vec![
                ("leader", fault.leader.to_string()),
                ("flaw", fault.flaw.name().to_owned()),
                ("signed", fault.was_signed.to_string()),
            ];
            (labels, 1)
        });
        let help = "Wrong blocks of the last 64 slots, by leader, flaw and whether the committee signed them";
        gauges(registry, "recent_wrong_blocks", help, rows);
        counter(registry, "proposals_failed", "Proposals that failed at this node", status.failed_proposals);
        let help = "Proposed blocks found to be orphaned only at finalization";
        counter(registry, "proposals_lost_at_finality", help, counted.lost_at_finality);
    }
}
