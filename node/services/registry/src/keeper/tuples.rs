//! Liquidations and reactivations that only a tuple shows (`node/decisions/0157`).

use std::collections::BTreeMap;

use checkpoint::ClusterRow;
use contracts_abi::RegistryEvent;
use types::{OperatorId, Root};

use super::work::{PendingCommit, activated_validators};
use super::{Difference, EventBlock, Keeper, Report, Result, archiving};
use crate::state::apply::{Outcome, set_liquidated};
use crate::state::{Change, cluster_of};
use crate::storage::activity::Action;
use crate::storage::origin::Finding;

/// The digest and audit result of the state's checkpoint, if any. When they change, the state and archive
/// have been replaced.
#[derive(PartialEq, Eq)]
pub(super) struct CheckpointVersion(Option<(Root, Finding)>);

impl Keeper {
    fn checkpoint_version(&self) -> CheckpointVersion {
        CheckpointVersion(self.taken.as_ref().map(|taken| (taken.digest, taken.finding)))
    }

    /// Whether [`Self::follow_tuples`] is due.
    pub(crate) fn has_unread_tuples(&self) -> bool {
        self.tuples_followed != Some(self.checkpoint_version())
            && self.cursor.is_some_and(|cursor| self.archive.newest() == Some(cursor.number))
    }

    /// Sets validators' liquidation flags from their cluster's last tuple. An older version did not, and a
    /// wrong checkpoint may contradict later logs. `time` is the cursor's: a restored share waits as if
    /// reactivated then.
    pub(crate) fn follow_tuples(&mut self, time: u64) -> Result<Report> {
        let mut work = PendingCommit { has_own_archive: true, ..PendingCommit::default() };
        let rows =
            self.archive.clusters().map_err(|error| archiving::warn_on_error(Err(error))).unwrap_or_default();
        let last: BTreeMap<_, _> = rows
            .into_iter()
            .map(|ClusterRow { owner, operators, tuple }| ((owner, operators), tuple))
            .collect();
        for ((owner, operators), tuple) in last {
            // These rows have no digest check.
            let validators = self.state.cluster(&cluster_of(owner, operators.clone())).count();
            if u32::try_from(validators).is_ok_and(|validators| validators <= tuple.validator_count) {
                set_liquidated(&self.state, owner, &operators, !tuple.active, &mut work.changes);
            }
        }
        if let Some(end) = self.cursor.filter(|_| !work.changes.is_empty()) {
            let key =
                |change: &Change| if let Change::Validator(row) = change { Some(row.key) } else { None };
            let changed: Vec<_> = work.changes.iter().filter_map(key).collect();
            work.returned =
                activated_validators(&work.changes).into_iter().map(|validator| (validator, time)).collect();
            let (validators, reactivated) = (changed.len(), work.returned.len());
            let repair = Difference { changed, ..Difference::default() }.repair(end);
            work.activity = Some(self.activity.replaced_by(&self.activity, repair));
            self.replace_state(&mut work, end, self.proven)?;
            tracing::warn!(
                validators,
                reactivated,
                "registry repaired: clusters were liquidated or reactivated without an event (ODD-CLUSTERS.md)"
            );
        }
        self.tuples_followed = Some(self.checkpoint_version());
        Ok(work.report)
    }
}

/// The event for subscribers when only a tuple shows that a cluster was liquidated or reactivated.
pub(super) fn unannounced_action(
    event: &RegistryEvent,
    outcome: Outcome,
    block: &EventBlock,
) -> Option<Action> {
    let (owner, ids, tuple) = event.cluster().filter(|_| outcome == Outcome::Applied)?;
    let announces = |other: &RegistryEvent| {
        matches!(other, RegistryEvent::ClusterLiquidated { .. } | RegistryEvent::ClusterReactivated { .. })
            && other.cluster() == Some((owner, ids, tuple))
    };
    if block.decoded().any(announces) {
        return None;
    }
    let operators = ids.iter().copied().map(OperatorId).collect();
    Some(if tuple.active {
        Action::ClusterReactivated { owner, operators }
    } else {
        Action::ClusterLiquidated { owner, operators }
    })
}
