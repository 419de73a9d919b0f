//! Events for state changes: the last reported state is stored, and compared with the current one.

use std::collections::BTreeMap;
use std::fmt::Display;

use common::time::unix_millis;
use serde::Serialize;
use serde::de::DeserializeOwned;
use store::JournalTable;
use types::{Address, CommitteeId, Epoch, OperatorId};

use crate::event::{Stored, rfc3339};
use crate::facts::{Fact, Fork, LowRunway};
use crate::log::Transaction;
use crate::{EventLog, EventsError};

/// Low runway thresholds, in days.
const LOW_RUNWAYS: [u64; 3] = [1, 7, 30];
const DAY_MILLIS: u64 = 24 * 3600 * 1000;

/// How long a cluster's balance lasts.
#[derive(Debug, Clone)]
pub struct ClusterRunway {
    /// Its owner.
    pub owner: Address,
    /// Its operators.
    pub operators: Vec<OperatorId>,
    /// Whole days until it can be liquidated; `None` if that is not known.
    pub days: Option<u64>,
    /// Some stake of the cluster is not known or not deposited yet, so the runway may be shorter.
    pub is_upper_bound: bool,
}

/// A fork that has not begun.
#[derive(Debug, Clone)]
pub struct ScheduledFork {
    /// Its name.
    pub name: String,
    /// Its first epoch.
    pub epoch: Epoch,
    /// Its start time, in Unix seconds.
    pub begins_at: u64,
    /// Why this node cannot follow it.
    pub problem: Option<String>,
}

/// A cluster's name in ids.
pub(super) fn cluster_name(owner: Address, operators: &[OperatorId]) -> String {
    format!("{owner:#x}:{}", CommitteeId::of(operators))
}

/// Days since 1970.
pub(super) fn today() -> u64 {
    unix_millis() / DAY_MILLIS
}

impl EventLog {
    /// Calls `update` on the stored state of each `present` item of this `kind`, and deletes the other
    /// states, which bounds the table.
    pub(super) fn update_states<T, S: Serialize + DeserializeOwned + Default + Clone + PartialEq>(
        &self,
        kind: &str,
        present: impl IntoIterator<Item = (impl Display, T)>,
        mut update: impl FnMut(&mut Transaction<'_>, &str, T, &mut S) -> Result<(), EventsError>,
    ) -> Result<(), EventsError> {
        self.transact(|transaction| {
            let mut stored: BTreeMap<Vec<u8>, S> =
                self.rows(JournalTable::States, &format!("{kind}/"))?.into_iter().collect();
            let present: BTreeMap<String, T> =
                present.into_iter().map(|(name, thing)| (name.to_string(), thing)).collect();
            for (name, thing) in present {
                let key = format!("{kind}/{name}").into_bytes();
                let before = stored.remove(&key).unwrap_or_default();
                let mut state = before.clone();
                update(transaction, &name, thing, &mut state)?;
                if state != before {
                    transaction.put(JournalTable::States, &key, &state)?;
                    transaction.checkpoint()?;
                }
            }
            stored.keys().try_for_each(|key| {
                transaction.remove(JournalTable::States, key);
                transaction.checkpoint()
            })
        })
    }

    /// Reports the clusters whose runway has fallen below a threshold.
    ///
    /// # Errors
    /// The journal failed; the next call reports what this one could not.
    pub fn report_runways(&self, clusters: Vec<ClusterRunway>) -> Result<(), EventsError> {
        let named = clusters.into_iter().map(|one| (cluster_name(one.owner, &one.operators), one));
        self.update_states("cluster", named, |transaction, name, cluster, reported: &mut Option<u64>| {
            let Some(runway_days) = cluster.days else { return Ok(()) };
            let below = LOW_RUNWAYS.into_iter().find(|threshold| runway_days < *threshold);
            let before = std::mem::replace(reported, below);
            if let Some(below_days) = below.filter(|below| before.is_none_or(|before| *below < before)) {
                let low = LowRunway {
                    owner: cluster.owner.into(),
                    operators: cluster.operators,
                    runway_days,
                    is_upper_bound: cluster.is_upper_bound,
                    below_days,
                };
                let day = today();
                transaction
                    .report(format_args!("{name}:{below_days}:{day}"), &Fact::ClusterRunwayLow(low))?;
            }
            Ok(())
        })
    }

    /// Reports the forks that were not reported yet.
    ///
    /// # Errors
    /// The journal failed; the next call reports what this one could not.
    pub fn report_forks(&self, forks: Vec<ScheduledFork>) -> Result<(), EventsError> {
        let named = forks.into_iter().map(|fork| {
            let problem = if fork.problem.is_some() { ":problem" } else { "" };
            (format!("{}:{}{problem}", fork.name, fork.epoch), fork)
        });
        self.update_states("fork", named, |transaction, name, fork, is_reported: &mut bool| {
            if !std::mem::replace(is_reported, true) {
                let ScheduledFork { name: fork, epoch, begins_at, problem } = fork;
                let fact = Fact::ForkAhead(Fork { fork, epoch, begins_at: rfc3339(begins_at), problem });
                // A problem may come and go with the beacon nodes that answer; once is enough.
                transaction.append(&Stored::new(self.id(format_args!("{}:{name}", fact.kind())), &fact)?)?;
            }
            Ok(())
        })
    }
}
