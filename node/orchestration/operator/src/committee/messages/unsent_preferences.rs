//! Tries again, in every slot before the proposal, to sign and publish our part of proposer preferences and
//! builder authorisations. Without a quorum of these, the block may pay the beacon node's default address.
//!
//! A message that has failed once is repeated until the proposal, even after a peer has taken it: the
//! operators come back from an outage one by one, and the first peer may be none of them. Peers ignore
//! copies. A message that was published at once and lost on its way is not repeated.
//!
//! **Bound**: the messages of the running proposer preferences duties.

use types::{RunnerRole, Slot};

use crate::committee::duties::runner::DutyRunner;
use crate::committee::{CommitteeTask, DutyId};

impl CommitteeTask {
    /// Repeats what failed of the proposer preferences duties for proposals after `now`.
    pub(crate) fn retry_preferences(&mut self, now: Slot) {
        let can_count = |id: &DutyId| id.role() == RunnerRole::ProposerPreferences && id.slot > now;
        for mut message in self.interpreter.broadcaster.take_unpublished() {
            if can_count(&message.id) && self.runs.contains_key(&message.id) {
                message.is_repeat = true;
                self.interpreter.outbox.push(message);
            }
        }
        for run in self.runs.values_mut().filter(|run| can_count(&run.id)) {
            if let DutyRunner::SignOnly(runner) = &mut run.duty.runner
                && let Some(request) = runner.request_signatures()
            {
                self.interpreter.request_partials(run, request);
            }
        }
    }
}
