//! Missed proposals as metrics.
//!
//! A counter cannot show what happened before its first scrape, or just before a restart. So those of the last slots are gauges, read
//! from the records, which the journal keeps across a restart.

use api_client::Status;
use journal::{DutyRecord, DutyRole, Outcome};
use prometheus_client::registry::Registry;

use crate::counters::Counters;
use crate::series::{counter, gauge};

/// The ledger's warning for a block that was handed in and is not in the chain.
const NOT_CANONICAL: &str = "not_canonical";

/// The proposals of the last slots that earned nothing, or not through this node.
#[derive(Debug, Default)]
pub(crate) struct MissedProposals {
    failed: u64,
    lost: u64,
}

impl MissedProposals {
    pub(crate) fn take(&mut self, records: &[DutyRecord]) {
        for record in records.iter().filter(|record| record.role == DutyRole::Proposer) {
            let is_lost = record.warnings.iter().any(|name| name == NOT_CANONICAL);
            self.failed = self.failed.saturating_add((record.outcome == Outcome::Failed).into());
            self.lost = self.lost.saturating_add(is_lost.into());
        }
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
        counter(registry, "proposals_failed", "Proposals that failed at this node", status.failed_proposals);
        let help = "Proposed blocks found to be orphaned only at finalization";
        counter(registry, "proposals_lost_at_finality", help, counted.lost_at_finality);
    }
}
