//! Handles a beacon fork whose date or version changes while the node runs. With its startup rules, this
//! process would sign nothing from the fork on, so it exits beforehand, for the service manager to restart it
//! with the new ones. A node without duties does so too: Glamsterdam may move with Gloas, and its date
//! decides which registrations are valid and which ids gossip messages have.

use std::sync::Arc;
use std::time::Duration;

use anyhow::anyhow;
use beacon::{BeaconNodes, ForkNotice, ForkProblem};
use common::time::unix_seconds;
use registry::ValidatorSet;
use tokio::sync::watch;
use types::{ChainRules, OperatorId};

/// Every operator has restarted this many epochs before the fork.
const MIN_EPOCHS_AHEAD: u64 = 2;
/// Restarts are spread over this many epochs, so that a committee keeps its quorum.
const SPREAD_EPOCHS: u64 = 16;

/// Fails when it is time to restart, which ends the node. Runs for ever if no fork is changed.
pub(crate) async fn run(
    beacon: BeaconNodes,
    rules: Arc<ChainRules>,
    sets: watch::Receiver<Arc<ValidatorSet>>,
) -> anyhow::Result<()> {
    let slot = Duration::from_millis(rules.network.slot_millis());
    let epoch_seconds = rules.network.slot_millis().saturating_mul(rules.network.slots_per_epoch()) / 1_000;
    loop {
        let now = unix_seconds();
        // A node whose operator is not registered, or not known yet, takes the last turn.
        let own = sets.borrow().own_operator.unwrap_or(OperatorId(0));
        let due = |notice: &ForkNotice| is_due(notice, own, epoch_seconds, now);
        if let Some(notice) = beacon.fork_notices().into_iter().find(due) {
            return Err(restart_error(&notice));
        }
        tokio::time::sleep(slot).await;
    }
}

/// The error that ends the node, so that it starts again with the changed schedule.
pub(crate) fn restart_error(notice: &ForkNotice) -> anyhow::Error {
    anyhow!("{notice}. The node is exiting so that its service manager restarts it")
}

/// Whether it is this operator's turn, `now` in Unix seconds.
fn is_due(notice: &ForkNotice, own: OperatorId, epoch_seconds: u64, now: u64) -> bool {
    let epochs = MIN_EPOCHS_AHEAD.saturating_add(own.get() % SPREAD_EPOCHS);
    matches!(notice.problem, ForkProblem::Changed { .. })
        && now.saturating_add(epochs.saturating_mul(epoch_seconds)) >= notice.begins_at
}

#[cfg(test)]
mod tests {
    use super::*;
    use types::Epoch;

    #[test]
    fn the_operators_of_a_committee_start_again_one_after_the_other_and_before_the_fork() {
        let changed = ForkProblem::Changed { before: "epoch 9".to_owned(), now: "epoch 12".to_owned() };
        let notice =
            |problem| ForkNotice { fork: "gloas".to_owned(), epoch: Epoch(9), begins_at: 100_000, problem };
        let turn =
            |own| (0..100_000).find(|now| is_due(&notice(changed.clone()), OperatorId(own), 384, *now));
        let turns = [16, 1, 2, 15].map(|own| turn(own).unwrap());
        assert_eq!(turns, [2, 3, 4, 17].map(|epochs| 100_000 - epochs * 384));
        assert!(
            !is_due(&notice(ForkProblem::Unknown), OperatorId(1), 384, 100_000),
            "a restart does not help"
        );
    }
}
