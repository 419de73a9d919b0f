//! What is known about one node's condition; `score` ranks nodes by it.

use crate::belief::{HeadHistory, Report};
use crate::http::call::Call;
use crate::http::error::{CallError, ChainError};
use crate::node::forks::Schedule;
use crate::node::informed::Untold;
use crate::node::lookup::Lookup;
use crate::node::relay::Relay;
use crate::node::sightings::Sightings;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};
use types::{Epoch, Slot};

/// Slots behind the clock beyond which a node was cut off; so many empty slots in a row are rare. As in the reference's health check.
pub(crate) const FAR_BEHIND: u64 = 4;

/// Slots without a block after which a node that says its execution client is offline is believed, whatever it did before.
const STALLED: u64 = 32;

/// Whether the node is on our chain.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub enum Identity {
    /// Not reached yet, or not since it was lost.
    #[default]
    Unverified,
    /// Genesis and configuration are ours.
    Verified,
    /// On another chain: never asked, checked again from time to time.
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
    /// Whether the node can serve duties. A chain that just began (head 0, at most one slot behind) counts, whatever the flag says.
    #[must_use]
    pub fn is_synced(&self) -> bool {
        !self.syncing || (self.head_slot == Slot(0) && self.distance <= 1)
    }

    /// Without the flag where it is about old blocks alone: Grandine sets it while it fetches those, and serves duties meanwhile. The distance
    /// does not tell that, as a node that has no peer yet knows of none; so the head must be recent in the slot `now` too. One from
    /// the future is not: our clock may be further behind than the node.
    #[must_use]
    pub fn at(self, now: Slot) -> Self {
        let is_recent = self.head_slot.saturating_add(FAR_BEHIND) >= now && self.head_slot <= now.next();
        let is_at_the_head = self.distance <= 2 && is_recent;
        Self { syncing: self.syncing && !is_at_the_head, ..self }
    }
}

/// The condition of one node.
#[derive(Debug, Clone, Default)]
pub struct Health {
    /// Whether it is on our chain.
    pub identity: Identity,
    /// The forks that it has scheduled, as it said when it was asked last who it is.
    pub forks: Option<Arc<Schedule>>,
    /// The last answer to the syncing probe, if it has answered since it was lost.
    pub sync: Option<SyncState>,
    /// The newest head seen, by probe or event.
    pub head_slot: Option<Slot>,
    /// The verified heads that its events told of.
    pub(crate) history: HeadHistory,
    /// Whether it was on another branch when it was last compared, so that only a change is logged.
    pub was_on_other_branch: bool,
    /// When an event last told of a head.
    pub told_at: Option<Instant>,
    /// When it last called a block optimistic, unless a sync report asked for since has said that it is not.
    pub optimistic_at: Option<Instant>,
    /// When its sync reports turned from a verified head to an optimistic one.
    pub turned_optimistic_at: Option<Instant>,
    /// Its head when it began to say that its execution client is offline.
    pub offline_head: Option<Slot>,
    /// When it was seen at which slot.
    pub(crate) sightings: Sightings,
    /// The form of the question for validators that worked last.
    pub(crate) lookup: Lookup,
    /// The justified epoch that it told last. It stands while the node is down, behind or optimistic.
    pub justified: Option<Epoch>,
    /// The slot of its head when it told that.
    pub justified_at: Option<Slot>,
    /// Since when it fails to tell what is justified.
    pub finality_fails_since: Option<Instant>,
    /// Calls that it refused as syncing or optimistic, by name: until when they are not made again, and the refusal.
    pub resting: BTreeMap<&'static str, (Instant, CallError)>,
    /// What is known of its relay.
    pub(crate) relay: Relay,
    /// What it may not know of duties to come.
    pub(crate) untold: Untold,
    /// Event streams in a row that did not tell of a head which it had.
    pub deaf_streams: u32,
    /// When it said last that it was far behind the clock.
    pub behind_at: Option<Instant>,
    /// When it first told its sync state.
    first_probed_at: Option<Instant>,
    /// The version that it reports.
    pub version: Option<String>,
    /// Smoothed time of small calls, in microseconds.
    pub latency_micros: Option<u64>,
    /// Failures in a row that are the node's fault.
    pub failures: u32,
    /// Share of such failures among its calls, in thousandths; a call weighs an eighth, so the last dozen or two count.
    pub failed_permille: u64,
    /// The last of them, as text.
    pub last_failure: Option<String>,
}

impl Health {
    /// Whether calls may go to this node.
    #[must_use]
    pub fn is_usable(&self) -> bool {
        self.identity == Identity::Verified
    }

    /// Whether it did not answer when it was looked at last: on our chain then, and who knows now.
    #[must_use]
    pub fn is_lost(&self) -> bool {
        self.is_usable() && self.sync.is_none()
    }

    /// Whether its last word was that it is syncing.
    #[must_use]
    pub fn is_syncing(&self) -> bool {
        self.sync.is_some_and(|sync| !sync.is_synced())
    }

    /// Whether its head is not verified, by its last sync report or by what it said since.
    #[must_use]
    pub fn is_optimistic(&self) -> bool {
        self.optimistic_at.is_some() || self.sync.is_some_and(|sync| sync.optimistic)
    }

    /// Its head, if it answers, is synced and is not optimistic.
    #[must_use]
    pub fn verified_head(&self) -> Option<Slot> {
        self.head_slot.filter(|_| self.sync.is_some_and(|sync| sync.is_synced()) && !self.is_optimistic())
    }

    /// What is known of its chain. Its justified epoch counts unless it has failed to renew that for `keep_up`.
    pub(crate) fn report(&self, now: Instant, keep_up: Duration) -> Report {
        let is_renewed = self.finality_fails_since.is_none_or(|since| now.duration_since(since) < keep_up);
        Report {
            head: self.verified_head().or_else(|| Some(self.history.newest()?.slot)),
            history: self.history.clone(),
            justified: self.justified.zip(self.justified_at).filter(|_| is_renewed),
            is_serving: self.verified_head().is_some(),
            is_reliable: self.is_reliable(),
            has_kept_up: self.has_kept_up(now, keep_up),
        }
    }

    /// Records the justified epoch that it has just told.
    pub(crate) fn record_justified(&mut self, epoch: Epoch) {
        (self.justified, self.justified_at) = (Some(epoch), self.head_slot);
    }

    /// The refusal that stands for this call now.
    #[must_use]
    pub fn refusal(&self, call: Call, now: Instant) -> Option<CallError> {
        self.resting.get(call.name()).filter(|(until, _)| now < *until).map(|(_, error)| error.clone())
    }

    /// A call failed. If the node is busy with catching up, the call is not made again before `until`.
    pub fn rest(&mut self, call: Call, error: &CallError, until: Instant) {
        if matches!(error, CallError::Status { status: 503, .. })
            && (self.is_syncing() || self.is_optimistic())
        {
            self.resting.insert(call.name(), (until, error.clone()));
        }
    }

    /// Whether it was not far behind for this long: what has been going on meanwhile it has heard, so that a block of its holds what others
    /// would put into theirs.
    #[must_use]
    pub fn has_kept_up(&self, now: Instant, long: Duration) -> bool {
        self.behind_at.is_none_or(|at| now.saturating_duration_since(at) >= long)
    }

    /// It answered the syncing probe. After a restart on a shorter chain the head may go back. What the node said after it was `asked` stands.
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

    /// Whether its heads are told under neither set of topics.
    #[must_use]
    pub const fn lacks_events(&self) -> bool {
        self.deaf_streams >= 2
    }

    /// Whether its last word was a good one: worth waiting for.
    #[must_use]
    pub fn is_reliable(&self) -> bool {
        self.sync.is_some() && self.failures == 0
    }

    /// A small call was answered after `took`.
    pub fn note_answer(&mut self, took: Option<Duration>) {
        self.failures = 0;
        self.last_failure = None;
        self.failed_permille = self.failed_permille.saturating_sub(self.failed_permille / 8);
        if let Some(took) = took {
            self.note_slow(took);
        }
    }

    /// A small call took this long, or longer: it was not waited for any more.
    pub fn note_slow(&mut self, took: Duration) {
        let sample = u64::try_from(took.as_micros()).unwrap_or(u64::MAX);
        // A quarter of the new sample: a few slots tell, one outlier does not.
        let smoothed = match self.latency_micros {
            Some(old) => old.saturating_sub(old / 4).saturating_add(sample / 4),
            None => sample,
        };
        self.latency_micros = Some(smoothed);
    }

    /// A call failed through the node's fault.
    pub fn note_failure(&mut self, why: String) {
        self.failures = self.failures.saturating_add(1);
        let faded = self.failed_permille.saturating_sub(self.failed_permille / 8);
        self.failed_permille = faded.saturating_add(125);
        self.last_failure = Some(why);
    }

    /// The node answers, and refuses to say who and where it is: its address or login is wrong.
    pub fn note_refusal(&mut self, error: &CallError) {
        let status = if let CallError::Status { status, .. } = error { *status } else { 0 };
        let remedy = match status {
            300..=399 => ": redirects are not followed; give the target URL, usually with https",
            429 => ": its provider is rate limiting requests; duties need a beacon node without a rate limit",
            401 | 403 => {
                ": it requires a login, as in http://user:password@host:port, or this is the engine port of an execution client"
            }
            404 | 405 | 501 => {
                ": there is no Beacon API at this address; it may be an execution client. Give a beacon node's HTTP address (usually \
                 port 5052, 5051, 3500 or 9596), without an endpoint path"
            }
            _ if matches!(error, CallError::Malformed(_)) => {
                ": this may not be a beacon node; give a beacon node's HTTP address (usually port 5052, 5051, 3500 or 9596)"
            }
            _ => "",
        };
        self.last_failure = Some(format!("{error}{remedy}"));
    }

    /// An event of this node told of a head.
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
        // What the node says of itself comes first: it is the cause of failed calls, and does not change with each of them.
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

    /// Whether it has neither told its sync state nor failed yet.
    pub fn is_awaited(&self) -> bool {
        self.first_probed_at.is_none()
            && self.last_failure.is_none()
            && !matches!(self.identity, Identity::Refused(_))
    }

    /// Whether nothing speaks against it but a call that has just failed. The probe that follows at once settles that.
    pub fn is_doubted(&self) -> bool {
        self.is_usable() && self.failures > 0 && self.sync.is_some_and(|sync| self.why_unfit(sync).is_none())
    }

    /// Whether nothing speaks against it but a head that turned optimistic less than `grace` ago. Some nodes say so while they import any block.
    pub fn is_briefly_optimistic(&self, now: Instant, grace: Duration) -> bool {
        self.is_usable()
            && self.sync.is_some_and(|sync| sync.is_synced() && !sync.execution_offline)
            && self.turned_optimistic_at.is_some_and(|at| now.saturating_duration_since(at) < grace)
    }

    fn why_unfit(&self, sync: SyncState) -> Option<String> {
        // A node whose verified head still moves has an execution client, whatever it says.
        let stands_still = self.offline_head >= Some(sync.head_slot) || sync.distance > STALLED;
        if !sync.is_synced() {
            Some(format!("syncing: head slot {}, {} slots behind", sync.head_slot.0, sync.distance))
        } else if sync.execution_offline && (sync.optimistic || stands_still) {
            let state = if sync.optimistic { "is optimistic" } else { "cannot verify or build blocks" };
            Some(format!(
                "execution client offline: the beacon node {state}. Start its execution client, and check the engine address and JWT secret"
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
