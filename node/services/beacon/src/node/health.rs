//! The health state of one beacon node; `score` ranks nodes by it.

use crate::belief::Report;
use crate::belief::history::HeadHistory;
use crate::http::call::Call;
use crate::http::error::{CallError, ChainError};
use crate::node::forks::Schedule;
use crate::node::informed::MissingPreparations;
use crate::node::lookup::Lookup;
use crate::node::relay::Relay;
use crate::node::sightings::Sightings;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};
use types::{Epoch, Slot};

/// A beacon node more slots behind the clock was cut off, as so many empty slots in a row are rare. As in the
/// health check of ssv 2.5.
pub(crate) const FAR_BEHIND: u64 = 4;

/// After this many slots without a block, a beacon node's report that its execution client is offline is
/// always believed.
const STALLED: u64 = 32;

/// Whether the node is on our chain.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub enum Identity {
    /// Not reached yet, or since it was lost.
    #[default]
    Unverified,
    /// Genesis and configuration match.
    Verified,
    /// On another chain: never used, but rechecked periodically.
    Refused(ChainError),
}

/// `GET /eth/v1/node/syncing`, as reported.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SyncState {
    /// The head slot.
    pub head_slot: Slot,
    /// Slots behind the clock.
    pub distance: u64,
    /// The node says it is syncing.
    pub syncing: bool,
    /// The head was not verified by an execution client.
    pub optimistic: bool,
    /// The node's execution client is offline.
    pub execution_offline: bool,
}

impl SyncState {
    /// Whether the node can serve duties. A chain that just began (head 0, at most one slot behind) counts,
    /// whatever the flag says.
    #[must_use]
    pub fn is_synced(&self) -> bool {
        !self.syncing || (self.head_slot == Slot(0) && self.distance <= 1)
    }

    /// Clears `syncing` if the node is only backfilling: Grandine sets it then, but serves duties. The
    /// distance alone does not show that, as a node without peers reports none, so the head must also be
    /// recent at `now`. A head from the future does not count: our clock may be further behind than the node.
    #[must_use]
    pub fn at(self, now: Slot) -> Self {
        let is_recent = self.head_slot.saturating_add(FAR_BEHIND) >= now && self.head_slot <= now.next();
        let is_at_the_head = self.distance <= 2 && is_recent;
        Self { syncing: self.syncing && !is_at_the_head, ..self }
    }
}

/// One beacon node's health.
#[derive(Debug, Clone, Default)]
pub struct Health {
    /// The chain check result.
    pub identity: Identity,
    /// The fork schedule that the node reported at its last chain check.
    pub forks: Option<Arc<Schedule>>,
    /// The last sync report; `None` while the beacon node is unreachable.
    pub sync: Option<SyncState>,
    /// The newest head seen, by probe or event.
    pub head_slot: Option<Slot>,
    /// The node's verified heads.
    pub(crate) history: HeadHistory,
    /// Why the node was left out at the last check, so that only changes are logged.
    pub left_out_because: Option<&'static str>,
    /// When the last head event came.
    pub told_at: Option<Instant>,
    /// When the node last reported an optimistic block, unless a later sync report cleared that.
    pub optimistic_at: Option<Instant>,
    /// When the sync reports changed from a verified to an optimistic head.
    pub turned_optimistic_at: Option<Instant>,
    /// The head slot when the execution client was first reported offline.
    pub offline_head: Option<Slot>,
    /// When the node reached slots.
    pub(crate) sightings: Sightings,
    /// The validator lookup method that last worked.
    pub(crate) lookup: Lookup,
    /// The last reported justified epoch. It is kept while the node is down, behind or optimistic.
    pub justified: Option<Epoch>,
    /// Calls rejected while the node is syncing or optimistic, by name: when each may be retried, and the
    /// error.
    pub resting: BTreeMap<&'static str, (Instant, CallError)>,
    /// The node's relay state.
    pub(crate) relay: Relay,
    /// Duty preparations the node may lack.
    pub(crate) untold: MissingPreparations,
    /// Consecutive event streams that missed one of the node's heads.
    pub deaf_streams: u32,
    /// When the node last reported being far behind.
    pub behind_at: Option<Instant>,
    /// When the first sync report came.
    first_probed_at: Option<Instant>,
    /// The reported client version.
    pub version: Option<String>,
    /// Smoothed time of small calls, in microseconds.
    pub latency_micros: Option<u64>,
    /// Consecutive failures caused by the node.
    pub failures: u32,
    /// Rate of failures caused by the node, in thousandths. A call weighs an eighth, so the last dozen or two
    /// count.
    pub failed_permille: u64,
    /// The last failure, as text.
    pub last_failure: Option<String>,
}

impl Health {
    /// Whether calls may go to this node.
    #[must_use]
    pub fn is_usable(&self) -> bool {
        self.identity == Identity::Verified
    }

    /// Whether the node was on our chain, but did not respond to the last probe.
    #[must_use]
    pub fn is_lost(&self) -> bool {
        self.is_usable() && self.sync.is_none()
    }

    /// Whether the node last reported being syncing.
    #[must_use]
    pub fn is_syncing(&self) -> bool {
        self.sync.is_some_and(|sync| !sync.is_synced())
    }

    /// Whether the node's head is unverified, by its last sync report or a later response.
    #[must_use]
    pub fn is_optimistic(&self) -> bool {
        self.optimistic_at.is_some() || self.sync.is_some_and(|sync| sync.optimistic)
    }

    /// The head slot, if reachable, synced and not optimistic.
    #[must_use]
    pub fn verified_head(&self) -> Option<Slot> {
        self.head_slot.filter(|_| self.sync.is_some_and(|sync| sync.is_synced()) && !self.is_optimistic())
    }

    /// Summarises the node's chain, whatever its other routes do.
    pub(crate) fn report(&self, now: Instant, keep_up: Duration) -> Report {
        Report {
            head: self.verified_head().or_else(|| Some(self.history.newest()?.slot)),
            history: self.history.clone(),
            syncing_head: self.head_slot.filter(|_| self.is_syncing() && !self.is_optimistic()),
            is_serving: self.verified_head().is_some(),
            is_failing: false,
            is_reliable: self.is_reliable(),
            has_kept_up: self.has_kept_up(now, keep_up),
        }
    }

    /// The cached error, if `call` is paused.
    #[must_use]
    pub fn paused_call_error(&self, call: Call, now: Instant) -> Option<CallError> {
        self.resting.get(call.name()).filter(|(until, _)| now < *until).map(|(_, error)| error.clone())
    }

    /// Pauses `call` until `until` if it failed with 503 while the node is syncing or optimistic.
    pub fn pause_call(&mut self, call: Call, error: &CallError, until: Instant) {
        if matches!(error, CallError::Status { status: 503, .. })
            && (self.is_syncing() || self.is_optimistic())
        {
            self.resting.insert(call.name(), (until, error.clone()));
        }
    }

    /// Whether the node has not been far behind for `long`, so that it has seen recent gossip and its blocks
    /// are as full as those of other nodes.
    #[must_use]
    pub fn has_kept_up(&self, now: Instant, long: Duration) -> bool {
        self.behind_at.is_none_or(|at| now.saturating_duration_since(at) >= long)
    }

    /// Records a sync report. The head may go back after a restart on a shorter chain. Anything reported
    /// after `asked` takes precedence.
    pub fn note_sync(&mut self, sync: SyncState, asked: Instant, now: Instant) {
        self.first_probed_at.get_or_insert(now);
        let was_verified = self.sync.replace(sync).is_some_and(|it| it.is_synced() && !it.optimistic);
        self.turned_optimistic_at =
            if was_verified { Some(now) } else { self.turned_optimistic_at }.filter(|_| sync.optimistic);
        let told_since = self.head_slot.filter(|_| self.told_at.is_some_and(|at| at > asked));
        self.head_slot = told_since.max(Some(sync.head_slot));
        self.optimistic_at =
            if sync.optimistic { Some(now) } else { self.optimistic_at.filter(|at| *at > asked) };
        self.offline_head = sync.execution_offline.then(|| self.offline_head.unwrap_or(sync.head_slot));
        self.sightings.note_report(sync, asked, now);
        if self.verified_head().is_some() {
            self.resting.clear();
        }
        if sync.distance > FAR_BEHIND {
            self.behind_at = Some(now);
        }
    }

    /// Whether head events fail with both sets of topics.
    #[must_use]
    pub const fn lacks_events(&self) -> bool {
        self.deaf_streams >= 2
    }

    /// Whether the last probe and the last call both succeeded.
    #[must_use]
    pub fn is_reliable(&self) -> bool {
        self.sync.is_some() && self.failures == 0
    }

    /// Records a success, and any latency.
    pub fn note_answer(&mut self, took: Option<Duration>) {
        self.failures = 0;
        self.last_failure = None;
        self.failed_permille = self.failed_permille.saturating_sub(self.failed_permille / 8);
        if let Some(took) = took {
            self.note_slow(took);
        }
    }

    /// Adds a latency sample: a call's duration, or the time waited for it.
    pub fn note_slow(&mut self, took: Duration) {
        let sample = u64::try_from(took.as_micros()).unwrap_or(u64::MAX);
        // A new sample weighs a quarter, so one outlier has little effect.
        let smoothed = match self.latency_micros {
            Some(old) => old.saturating_sub(old / 4).saturating_add(sample / 4),
            None => sample,
        };
        self.latency_micros = Some(smoothed);
    }

    /// Records a failure caused by the node.
    pub fn note_failure(&mut self, why: String) {
        self.failures = self.failures.saturating_add(1);
        let faded = self.failed_permille.saturating_sub(self.failed_permille / 8);
        self.failed_permille = faded.saturating_add(125);
        self.last_failure = Some(why);
    }

    /// Records that the server responded but rejected a probe, with advice on its URL or login.
    pub fn note_refusal(&mut self, error: &CallError) {
        let status = if let CallError::Status { status, .. } = error { *status } else { 0 };
        let remedy = match status {
            300..=399 => ": redirects are not followed; give the target URL, usually with https",
            429 => ": its provider is rate limiting requests; duties need a beacon node without a rate limit",
            401 | 403 => {
                ": it requires a login, as in http://user:password@host:port, or this is the engine port of an execution client"
            }
            404 | 405 | 501 => {
                ": there is no Beacon API at this URL; it may be an execution client. Give a beacon node's HTTP URL (usually \
                 port 5052, 5051, 3500 or 9596), without an endpoint path"
            }
            _ if matches!(error, CallError::Malformed(_)) => {
                ": this may not be a beacon node; give a beacon node's HTTP URL (usually port 5052, 5051, 3500 or 9596)"
            }
            _ => "",
        };
        self.last_failure = Some(format!("{error}{remedy}"));
    }

    /// Records a head event from the node.
    pub fn note_head(&mut self, slot: Slot, now: Instant) {
        self.told_at = Some(now);
        self.deaf_streams = 0;
        self.sightings.note_event(slot, now);
        self.head_slot = Some(self.head_slot.map_or(slot, |known| known.max(slot)));
    }

    /// Why the node is not ready, in one line; `None` when it is.
    #[must_use]
    pub fn why_not_ready(&self) -> Option<String> {
        match &self.identity {
            Identity::Refused(error) => return Some(error.to_string()),
            Identity::Unverified => {
                return Some(self.last_failure.clone().unwrap_or_else(|| "not reached yet".into()));
            }
            Identity::Verified => {}
        }
        // The sync report comes first: it explains failed calls, and does not change with each of them.
        if let Some(why) = self.sync.and_then(|sync| self.why_unfit(sync)) {
            return Some(why);
        }
        let otherwise = match (self.failures, self.sync) {
            (1.., _) => "the last call failed",
            (0, None) => "its sync state is not known yet",
            (0, Some(_)) => return None,
        };
        Some(self.last_failure.clone().unwrap_or_else(|| otherwise.into()))
    }

    /// Whether the node has neither responded nor failed yet.
    pub fn is_awaited(&self) -> bool {
        self.first_probed_at.is_none()
            && self.last_failure.is_none()
            && !matches!(self.identity, Identity::Refused(_))
    }

    /// Whether the node's only problem is a call that has just failed. The immediate probe will settle that.
    pub fn is_doubted(&self) -> bool {
        self.is_usable() && self.failures > 0 && self.sync.is_some_and(|sync| self.why_unfit(sync).is_none())
    }

    /// Whether the node's only problem is a head that turned optimistic less than `grace` ago. Some nodes
    /// report that during every block import.
    pub fn is_briefly_optimistic(&self, now: Instant, grace: Duration) -> bool {
        self.is_usable()
            && self.sync.is_some_and(|sync| sync.is_synced() && !sync.execution_offline)
            && self.turned_optimistic_at.is_some_and(|at| now.saturating_duration_since(at) < grace)
    }

    fn why_unfit(&self, sync: SyncState) -> Option<String> {
        // A node whose verified head advances has a working execution client.
        let stands_still = self.offline_head >= Some(sync.head_slot) || sync.distance > STALLED;
        if !sync.is_synced() {
            Some(format!("syncing: head slot {}, {} slots behind", sync.head_slot.0, sync.distance))
        } else if sync.execution_offline && (sync.optimistic || stands_still) {
            let state = if sync.optimistic { "is optimistic" } else { "cannot verify or build blocks" };
            Some(format!(
                "execution client offline: the beacon node {state}. Start its execution client, and check the engine URL and JWT secret"
            ))
        } else if sync.optimistic {
            Some(
                "optimistic: its execution client has not verified its head, so its data is not used for signing. Let that client finish \
                 syncing, or see its log"
                    .into(),
            )
        } else {
            None
        }
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    pub(crate) fn synced(head: u64) -> Health {
        let sync = SyncState {
            head_slot: Slot(head),
            distance: 0,
            syncing: false,
            optimistic: false,
            execution_offline: false,
        };
        Health {
            identity: Identity::Verified,
            sync: Some(sync),
            head_slot: Some(Slot(head)),
            behind_at: None,
            ..Health::default()
        }
    }

    #[test]
    fn a_chain_that_just_began_is_synced() {
        let mut node = synced(0);
        node.sync.as_mut().unwrap().syncing = true;
        node.sync.as_mut().unwrap().distance = 1;
        assert_eq!(node.why_not_ready(), None);
        node.sync.as_mut().unwrap().distance = 2;
        assert_eq!(node.why_not_ready().unwrap(), "syncing: head slot 0, 2 slots behind");
    }

    #[test]
    fn an_answer_clears_failures_and_smooths_latency() {
        let mut node = synced(1);
        node.note_answer(Some(Duration::from_micros(1_000)));
        node.note_failure("gone".into());
        assert_eq!(node.why_not_ready().unwrap(), "gone");
        node.note_answer(Some(Duration::from_micros(5_000)));
        assert_eq!((node.failures, node.latency_micros), (0, Some(2_000)));
    }

    #[test]
    fn a_failed_call_is_a_doubt_until_the_probe_has_told() {
        let mut node = synced(1);
        assert!(!node.is_doubted());
        node.note_failure("attestation_data: request timed out".into());
        assert!(node.is_doubted());
        node.sync.as_mut().unwrap().optimistic = true;
        assert!(!node.is_doubted());
        node.sync = None;
        assert!(!node.is_doubted());
    }

    #[test]
    fn a_node_that_was_lost_is_not_awaited_as_at_a_start() {
        let mut node = synced(1);
        let (sync, now) = (node.sync.unwrap(), Instant::now());
        node.note_sync(sync, now, now);
        node.sync = None;
        node.note_answer(None);
        assert!(!node.is_awaited() && Health::default().is_awaited());
    }

    #[test]
    fn failures_fade_with_good_answers() {
        let mut node = synced(1);
        let shares: Vec<u64> = (0..3)
            .map(|_| {
                node.note_failure("gone".into());
                node.failed_permille
            })
            .collect();
        assert_eq!(shares, [125, 235, 331]);
        for _ in 0..100 {
            node.note_failure("gone".into());
        }
        assert!(node.failed_permille <= 1_000, "{}", node.failed_permille);
        for _ in 0..20 {
            node.note_answer(None);
        }
        assert!(node.failed_permille < 125, "{}", node.failed_permille);
    }

    #[test]
    fn a_head_is_briefly_optimistic_only_after_a_verified_one() {
        let (mut node, began, slot) = (synced(10), Instant::now(), Duration::from_secs(12));
        let optimistic = SyncState { optimistic: true, ..node.sync.unwrap() };
        for seconds in [0, 5, 12] {
            let now = began + Duration::from_secs(seconds);
            node.note_sync(optimistic, now, now);
            assert_eq!(node.is_briefly_optimistic(now, slot), seconds < 12);
        }
        let mut fresh = Health { sync: None, ..synced(10) };
        fresh.note_sync(optimistic, began, began);
        assert!(!fresh.is_briefly_optimistic(began, slot));
    }
}
