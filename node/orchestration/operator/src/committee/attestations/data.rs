//! Requests a slot's attestation data from the beacon nodes, once for all committees and with retries. The
//! latest data are kept, because their source and target checkpoints hold for the whole epoch.

use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwapOption;
use beacon::{BeaconNodes, NodeId};
use common::Backoff;
use duty::AnyBeaconVote;
use types::beacon::AttestationData;
use types::{BeaconVote, CommitteeIndex, Epoch, Slot};

use crate::batching::single_flight::SingleFlight;
use crate::clock::{SlotClock, unix_millis};

/// Number of slots for which a failed request for attestation data is retried quickly. After that, it is
/// retried at most twice per slot, and only when a beacon node is ready. A long outage leaves one pending
/// request for each slot of an epoch, and retrying all of them quickly would flood the beacon nodes.
const URGENT_SLOTS: u64 = 2;

/// A callback that stores a beacon node's error message in the record of a duty.
pub(crate) type ErrorRecorder<'a> = dyn Fn(&str) + Send + Sync + 'a;

/// Fetches attestation data from our beacon nodes, shares each slot's response, and remembers the latest.
#[derive(Clone)]
pub(crate) struct AttestationDataCache {
    beacon: BeaconNodes,
    clock: Arc<SlotClock>,
    last: Arc<ArcSwapOption<AttestationData>>,
    /// Each slot's request, so that all committees attest to the same head. Errors are kept as strings.
    requests: Arc<SingleFlight<Slot, AttestationData, String>>,
}

impl AttestationDataCache {
    pub(crate) fn new(beacon: BeaconNodes, clock: Arc<SlotClock>) -> Self {
        Self { beacon, clock, last: Arc::default(), requests: Arc::default() }
    }

    /// Returns a fallback beacon vote for `slot`, built from the attestation data of an earlier slot of the
    /// same epoch. Returns `None` if no such data are known.
    pub(crate) fn fallback_beacon_vote(&self, slot: Slot) -> Option<AnyBeaconVote> {
        let epoch = |slot| self.clock.rules().network.epoch_of(slot);
        let last = self.last.load();
        last.as_deref()
            .filter(|data| data.slot < slot && epoch(data.slot) == epoch(slot))
            .map(|data| self.to_beacon_vote(data, slot))
    }

    /// Returns the FFG source epoch of attestations in `epoch`. Returns `None` if the latest attestation data
    /// from our beacon nodes belong to another epoch, or if there are none.
    pub(crate) fn source_epoch_in(&self, epoch: Epoch) -> Option<Epoch> {
        self.last.load().as_deref().filter(|data| data.target.epoch == epoch).map(|data| data.source.epoch)
    }

    /// Returns `true` if `slot` has ended and no beacon node has provided attestation data for it or a later
    /// slot.
    pub(crate) fn slot_ended_without_data(&self, slot: Slot) -> bool {
        slot < self.clock.slot() && self.last.load().as_deref().is_none_or(|data| data.slot < slot)
    }

    /// Fetches the attestation data for `slot` and returns them as a beacon vote. Returns `None` if no beacon
    /// node provided data before the duty expired.
    pub(crate) async fn fetch_beacon_vote(
        &self,
        slot: Slot,
        head_source: Option<NodeId>,
        note: &ErrorRecorder<'_>,
    ) -> Option<AnyBeaconVote> {
        self.get_or_fetch(slot, head_source, note).await.as_ref().map(|data| self.to_beacon_vote(data, slot))
    }

    /// Converts attestation data to a beacon vote. From Gloas on, the vote includes the data's `index`.
    fn to_beacon_vote(&self, data: &AttestationData, slot: Slot) -> AnyBeaconVote {
        let beacon =
            BeaconVote { block_root: data.beacon_block_root, source: data.source, target: data.target };
        let is_gloas = self.clock.rules().forks_at(slot).beacon.is_gloas();
        AnyBeaconVote { beacon, index: is_gloas.then_some(data.index) }
    }

    /// Returns the attestation data for `slot`, if they have been fetched.
    pub(crate) fn cached(&self, slot: Slot) -> Option<AttestationData> {
        self.requests.cached(&slot)
    }

    /// Fetches the attestation data for `slot`, retrying for up to an epoch. Concurrent callers share one
    /// request. If the slot ends without data, the callback `note` gets the beacon node's last error, to
    /// store in the duty's record. Later errors are not stored, because they may only say that the slot has
    /// passed.
    pub(crate) async fn get_or_fetch(
        &self,
        slot: Slot,
        head_source: Option<NodeId>,
        note: &ErrorRecorder<'_>,
    ) -> Option<AttestationData> {
        let last = slot.saturating_add(self.clock.rules().network.slots_per_epoch());
        if unix_millis() >= self.clock.slot_start_ms(last) {
            return None;
        }
        let in_time = self.fetch_until_slot(slot, head_source, slot.next());
        let why = match self.requests.get_or_fetch(slot, in_time).await {
            Ok(data) => return Some(data),
            Err(why) => why,
        };
        note(&why);
        let late = async {
            let answer = self.fetch_until_slot(slot, head_source, last).await;
            answer.inspect_err(|_| tracing::warn!(%slot, why, "no beacon node returned attestation data"))
        };
        self.requests.get_or_fetch(slot, late).await.ok()
    }

    /// Requests attestation data, with retries until slot `end` begins. The committee index in the request is
    /// 0 in every fork, because the beacon vote does not depend on it.
    async fn fetch_until_slot(
        &self,
        slot: Slot,
        head_source: Option<NodeId>,
        end: Slot,
    ) -> Result<AttestationData, String> {
        let times = self.clock.times();
        let mut backoff = Backoff::new(times.retry_pause(), times.max_data_retry_pause());
        let mut min_delay = Duration::ZERO;
        let is_over = || unix_millis() >= self.clock.slot_start_ms(end);
        loop {
            let error = match self.beacon.attestation_data(slot, CommitteeIndex(0), head_source).await {
                Ok(answer) => {
                    self.store_if_newest(answer.data);
                    return Ok(answer.data);
                }
                Err(error) => error,
            };
            tracing::debug!(%slot, %error, "no attestation data yet");
            // Prysm serves attestation data only for the current slot, so its refusal of a past slot is
            // final.
            if is_over() || (error.is_final() && self.clock.slot() > slot) {
                return Err(error.to_string());
            }
            tokio::time::sleep(backoff.failed().max(min_delay)).await;
            if self.clock.slot() >= slot.saturating_add(URGENT_SLOTS) {
                min_delay = times.old_data_retry_pause();
                while !self.beacon.status().is_ready() && !is_over() {
                    tokio::time::sleep(times.max_data_retry_pause()).await;
                }
            }
            if is_over() {
                return Err(error.to_string());
            }
        }
    }

    /// Stores `data` as the latest attestation data, unless the stored data are of the same or a later slot.
    /// Stored data of a slot that has not begun yet are always replaced, because they can only have been
    /// fetched while our clock was wrongly ahead.
    fn store_if_newest(&self, data: AttestationData) {
        let is_replaced = |last: &AttestationData| last.slot < data.slot || last.slot > self.clock.slot();
        if self.last.load().as_deref().is_none_or(is_replaced) {
            self.last.store(Some(Arc::new(data)));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use beacon::{Expectations, Settings};
    use types::Root;

    #[tokio::test]
    async fn a_past_slot_that_is_refused_is_given_up_once_for_all_duties_and_each_learns_why() {
        use test_support::beacon_node::{Answer, FakeNode, PATH_DATA};
        let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
        let node = FakeNode::start().await;
        node.on(PATH_DATA, Answer::Json(400, r#"{"message":"not the current slot"}"#.into()));
        let settings = Settings::new(vec![node.url.clone()], Duration::from_secs(120));
        let beacon = BeaconNodes::connect(&settings, Expectations::default()).await.unwrap().0;
        let clock = Arc::new(SlotClock::new(crate::committee::tests::chain()));
        let (past, attestation_data) =
            (clock.slot().saturating_sub(1), AttestationDataCache::new(beacon, clock));
        let noted = std::sync::Mutex::new(Vec::new());
        let note = |said: &str| noted.lock().unwrap().push(said.contains("not the current slot"));
        let answers =
            futures::future::join_all((0..20).map(|_| attestation_data.get_or_fetch(past, None, &note)))
                .await;
        assert_eq!((answers, noted.into_inner().unwrap()), (vec![None; 20], vec![true; 20]));
        assert_eq!(node.seen(PATH_DATA).len(), 2);
    }

    #[tokio::test]
    async fn all_duties_of_a_slot_get_the_same_data_from_one_request_even_after_the_slot() {
        use test_support::beacon_node::{Answer, DATA_SSZ, FakeNode, PATH_DATA};
        use types::{Decode, Encode};
        let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
        let node = FakeNode::start().await;
        let settings = Settings::new(vec![node.url.clone()], Duration::from_secs(120));
        let beacon = BeaconNodes::connect(&settings, Expectations::default()).await.unwrap().0;
        let clock = Arc::new(SlotClock::new(crate::committee::tests::chain()));
        let mut data = AttestationData::from_ssz_bytes(DATA_SSZ).unwrap();
        data.slot = clock.slot().saturating_sub(1);
        data.target.epoch = clock.epoch_of(data.slot);
        node.then(PATH_DATA, [Answer::Json(500, "{}".into()), Answer::Ssz(data.as_ssz_bytes())]);
        let cache = AttestationDataCache::new(beacon, clock);
        for _ in 0..2 {
            let asked = (0..20).map(|_| cache.get_or_fetch(data.slot, None, &|_| ()));
            assert_eq!(futures::future::join_all(asked).await, [Some(data); 20]);
        }
        assert_eq!((cache.cached(data.slot), node.seen(PATH_DATA).len()), (Some(data), 2));
    }

    #[tokio::test]
    async fn the_checkpoints_of_an_epoch_are_foreseen_and_of_no_other() {
        let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
        let settings = Settings::new(vec![crate::committee::tests::nobody()], Duration::from_secs(3));
        let beacon = BeaconNodes::start(&settings, Expectations::default()).unwrap();
        let clock = Arc::new(SlotClock::new(Arc::new(crate::schedule::plan::tests::chain())));
        let attestation_data = AttestationDataCache::new(beacon, clock);
        assert_eq!(attestation_data.fallback_beacon_vote(Slot(65)), None);
        let data = |slot, byte| AttestationData {
            slot: Slot(slot),
            beacon_block_root: Root::repeat_byte(byte),
            ..AttestationData::default()
        };
        attestation_data.store_if_newest(data(64, 1));
        attestation_data.store_if_newest(data(63, 2));
        assert_eq!(
            attestation_data.fallback_beacon_vote(Slot(65)).unwrap().beacon.block_root,
            Root::repeat_byte(1)
        );
        assert!(attestation_data.fallback_beacon_vote(Slot(95)).is_some());
        assert_eq!(attestation_data.fallback_beacon_vote(Slot(96)), None, "the next epoch");
        assert_eq!(attestation_data.fallback_beacon_vote(Slot(64)), None, "its own slot has an answer");
    }
}
