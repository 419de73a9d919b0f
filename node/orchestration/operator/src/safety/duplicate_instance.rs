//! Detects a duplicate instance of this operator from its gossip messages.
//!
//! Two nodes that sign with the same shares do not know what the other has signed, so a validator can be
//! slashed for their conflicting attestations. Each node therefore watches gossip for its own operator id. A
//! message comes from a duplicate instance if all of these hold:
//!
//! * Its only signer is this operator, and the signature is valid (the intake has verified it).
//! * This process did not send it. All our messages are signed in `OperatorIdentity::sign`, which records
//!   them before they are published.
//! * It was sent in a later slot than the one in which this process started. Messages of an earlier process
//!   may still arrive: they are for slots up to the one in which it stopped, or, for proposer preferences, up
//!   to an epoch ahead ([`earliest_send_slot`]).
//!
//! After a start, a node searches for a duplicate instance before it begins its duties
//! ([`crate::intake::duplicate_search`]). So it is the new instance that stops, before it has signed with any
//! share. The running instance answers its probe and continues.
//!
//! Our own messages are recognised when peers relay them back, however late or often. A much later replay
//! cannot trigger the rule either: when the record of sent messages is full its oldest slot is dropped, and
//! messages for that and earlier slots are no longer checked.
//!
//! Once a duplicate instance is detected, this process signs no more messages
//! ([`crate::SignError::DuplicateInstance`]), and the node exits with the code that asks the operator to
//! intervene.
//!
//! **Bound**: [`MAX_SENT_MESSAGES`] digests of 32 bytes each; the oldest slot is dropped first.

use std::collections::{BTreeMap, HashSet};
use std::fmt;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tokio::sync::watch;
use types::rules::{ChainRules, Opening};
use types::{
    Decode, Epoch, MsgType, OperatorId, PartialSignatureMessages, QbftMessage, RunnerRole, Slot, SsvMessage,
};

use crate::clock::unix_millis;

/// Maximum number of sent messages whose digests are kept to distinguish them from a duplicate instance's.
/// This is enough for 16 slots with 500 committees and 16 messages per committee and slot.
const MAX_SENT_MESSAGES: usize = 1 << 17;

type Digest = [u8; 32];

/// Evidence of a duplicate instance of this operator: details of a message that is signed with our operator
/// key but was not sent by this process.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DuplicateInstance {
    /// This operator.
    pub operator: OperatorId,
    /// The duty slot of the message that revealed the duplicate instance.
    pub slot: Slot,
    /// The duty role of the message that revealed the duplicate instance.
    pub role: RunnerRole,
    /// The peer that relayed the message.
    pub from: String,
}

impl fmt::Display for DuplicateInstance {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { operator, slot, role, from } = self;
        write!(
            f,
            "duplicate instance of operator {operator} detected: peer {from} relayed a message for slot {slot} ({role:?}) that is signed \
             with this operator's key but was not sent by this node. Two instances can get validators slashed, so this node is stopping. \
             Find and stop the other one (an old machine, a second container, a restored backup), then start this node again; if there \
             is none, the operator key is compromised: exit or move the validators"
        )
    }
}

/// Digests of the messages that this process has sent. If we receive a message that is signed with our
/// operator key, was sent after we started, and is not among them, a duplicate instance is running.
#[derive(Debug)]
struct SentMessages {
    by_slot: BTreeMap<Slot, HashSet<Digest>>,
    count: usize,
    bound: usize,
    /// Messages sent up to this slot are not taken as proof of a duplicate instance, because they may come
    /// from this node before its restart.
    start: Slot,
    /// The time at which duplicate detection was enabled, by the monotonic clock and in Unix milliseconds.
    /// Used to notice jumps of the wall clock.
    begun: Option<(Instant, u64)>,
    /// The latest slot whose digests were evicted to stay within the capacity. Messages sent up to this slot
    /// can no longer be recognised as ours, so they are not checked.
    forgotten: Slot,
}

impl SentMessages {
    /// Creates an empty record of sent messages that holds at most `bound` digests. No duplicate instance is
    /// detected until `start` is set.
    const fn with_capacity(bound: usize) -> Self {
        Self {
            by_slot: BTreeMap::new(),
            count: 0,
            bound,
            start: Slot(u64::MAX),
            begun: None,
            forgotten: Slot(0),
        }
    }

    /// Records the digest of a message that this process sent. Evicts the oldest slots' digests if the
    /// capacity is exceeded.
    fn record_sent(&mut self, slot: Slot, digest: Digest) {
        if self.by_slot.entry(slot).or_default().insert(digest) {
            self.count = self.count.saturating_add(1);
        }
        while self.count > self.bound
            && let Some((oldest, digests)) = self.by_slot.pop_first()
        {
            self.count = self.count.saturating_sub(digests.len());
            self.forgotten = self.forgotten.max(oldest);
        }
    }

    /// Returns `true` if a message for `slot` was sent by another instance of this operator. `from` is the
    /// earliest slot in which it can have been sent.
    fn is_from_duplicate(&self, slot: Slot, from: Slot, digest: &Digest) -> bool {
        from > self.start.max(self.forgotten)
            && !self.by_slot.get(&slot).is_some_and(|digests| digests.contains(digest))
    }
}

/// Returns the earliest slot in which a message for this role and duty slot can have been sent.
pub(crate) fn earliest_send_slot(rules: &ChainRules, role: RunnerRole, slot: Slot) -> Slot {
    match rules.role_rules(slot, role).map(|rules| rules.opening) {
        Some(Opening::EpochBefore) => {
            let epoch = rules.network.epoch_of(slot);
            rules.network.first_slot(Epoch(epoch.get().saturating_sub(1)))
        }
        Some(Opening::BeforeSlot(_)) | None => slot,
    }
}

/// This node's stage in the search for a duplicate instance, which precedes its duties.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SearchStage {
    /// The node is searching gossip for a duplicate instance of its operator. It uses a temporary peer id for
    /// this, and is connected to `peers` peers.
    Hidden { peers: usize },
    /// The node is connected under its permanent peer id, rather than the temporary one used to search for a
    /// duplicate instance, but does not perform duties yet.
    Silent,
    /// Performing duties.
    Active,
}

/// Detects a duplicate instance of this operator: records the messages that this process signs with the
/// operator key, and reports any others signed with it.
#[derive(Clone)]
pub(crate) struct DuplicateDetector {
    sent: Arc<Mutex<SentMessages>>,
    detected: Arc<watch::Sender<Option<DuplicateInstance>>>,
    stage: Arc<watch::Sender<SearchStage>>,
    is_overdue: Arc<AtomicBool>,
    is_held: Arc<AtomicBool>,
    first_search_end: Arc<OnceLock<Instant>>,
}

impl Default for DuplicateDetector {
    fn default() -> Self {
        Self {
            sent: Arc::new(Mutex::new(SentMessages::with_capacity(MAX_SENT_MESSAGES))),
            detected: Arc::new(watch::Sender::new(None)),
            stage: Arc::new(watch::Sender::new(SearchStage::Active)),
            is_overdue: Arc::default(),
            is_held: Arc::default(),
            first_search_end: Arc::default(),
        }
    }
}

impl DuplicateDetector {
    /// Enables the detection of a duplicate instance, for messages sent after the slot `start`.
    ///
    /// Call this again whenever a new search for a duplicate instance begins. If our clock was fast at the
    /// previous call, the stored `start` is in the future, and no duplicate would be detected until then.
    pub(crate) fn enable_after_slot(&self, start: Slot) {
        let mut sent = self.sent.lock();
        (sent.start, sent.begun) = (start, Some((Instant::now(), unix_millis())));
    }

    /// Returns the number of slots by which the wall clock has jumped forward since duplicate detection was
    /// enabled, or 0 if the jump is at most an epoch.
    ///
    /// Such a jump means that our clock was slow when this process started, so the recorded start slot is too
    /// early by that many slots. Messages for those slots may be our own from before the restart, rather than
    /// a duplicate instance's.
    pub(crate) fn clock_jump_slots(&self, rules: &ChainRules) -> u64 {
        let Some((steady, wall)) = self.sent.lock().begun else { return 0 };
        let gain = Duration::from_millis(unix_millis().saturating_sub(wall)).saturating_sub(steady.elapsed());
        let slots = u64::try_from(gain.as_millis()).unwrap_or(u64::MAX).div_ceil(rules.network.slot_millis());
        if slots > rules.network.slots_per_epoch() { slots } else { 0 }
    }

    /// Sets this node's stage in the search for a duplicate instance, and notifies the subscribers.
    pub(crate) fn set_stage(&self, stage: SearchStage) {
        if stage == SearchStage::Active {
            self.first_search_end.get_or_init(Instant::now);
        }
        self.stage.send_replace(stage);
    }

    /// Returns how long ago the first search for a duplicate instance finished, if it has.
    pub(crate) fn time_since_first_search(&self) -> Option<Duration> {
        self.first_search_end.get().map(Instant::elapsed)
    }

    pub(crate) fn subscribe_to_stage(&self) -> watch::Receiver<SearchStage> {
        self.stage.subscribe()
    }

    /// Records a message as sent by this process. Must be called before the message is published.
    pub(crate) fn record_sent(&self, message: &SsvMessage) {
        if let Some(slot) = message_slot(message) {
            self.sent.lock().record_sent(slot, message.signed_digest());
        }
    }

    /// Returns `true` if the message was sent by a duplicate instance of this operator. Unlike
    /// [`Self::detect_duplicate`], it does not report the duplicate to the subscribers.
    pub(crate) fn is_from_duplicate(&self, message: &SsvMessage, (slot, from): (Slot, Slot)) -> bool {
        self.sent.lock().is_from_duplicate(slot, from, &message.signed_digest())
    }

    /// Checks a received message: returns `true` if a duplicate instance of this operator sent it. The first
    /// such message is reported to the [subscribers](Self::subscribe).
    ///
    /// The message must be for `slot`, and validly signed by this operator alone. `from` is the [earliest
    /// slot](earliest_send_slot) in which it can have been sent.
    pub(crate) fn detect_duplicate(
        &self,
        message: &SsvMessage,
        (slot, from): (Slot, Slot),
        origin: impl FnOnce() -> (OperatorId, String),
    ) -> bool {
        if !self.is_from_duplicate(message, (slot, from)) {
            return false;
        }
        self.detected.send_if_modified(|detected| {
            let is_first = detected.is_none();
            if is_first {
                let (operator, from) = origin();
                *detected = Some(DuplicateInstance { operator, slot, role: message.msg_id.role(), from });
            }
            is_first
        });
        true
    }

    /// Sets whether the search for a duplicate instance is taking longer than expected, so that duties are
    /// being missed.
    pub(crate) fn set_search_overdue(&self, is_overdue: bool) {
        self.is_overdue.store(is_overdue, Ordering::Relaxed);
    }

    /// Returns `true` if the search for a duplicate instance is taking longer than expected.
    pub(crate) fn is_search_overdue(&self) -> bool {
        self.is_overdue.load(Ordering::Relaxed)
    }

    /// Sets whether the search for a duplicate instance must go on, whatever it finds.
    pub(crate) fn hold_search(&self, is_held: bool) {
        self.is_held.store(is_held, Ordering::Relaxed);
    }

    /// Returns `true` while the search for a duplicate instance must not end.
    pub(crate) fn is_search_held(&self) -> bool {
        self.is_held.load(Ordering::Relaxed)
    }

    /// Returns `true` if a duplicate instance of this operator was detected.
    pub(crate) fn has_found_duplicate(&self) -> bool {
        self.detected.borrow().is_some()
    }

    /// Returns a receiver that changes once, when a duplicate instance is detected.
    pub(crate) fn subscribe(&self) -> watch::Receiver<Option<DuplicateInstance>> {
        self.detected.subscribe()
    }
}

/// Returns the duty slot of a consensus or partial signature message.
fn message_slot(message: &SsvMessage) -> Option<Slot> {
    match message.msg_type {
        MsgType::Consensus => QbftMessage::from_ssz_bytes(&message.data).ok().map(|message| message.height),
        MsgType::PartialSignature => {
            PartialSignatureMessages::from_ssz_bytes(&message.data).ok().map(|bundle| bundle.slot)
        }
        MsgType::Dkg | MsgType::Other(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use types::{
        ByteList, DomainType, Encode, List, MessageId, PartialSignatureMessage, PartialSignatureType,
        QbftMessageType, Root, Round, SignatureBytes, ValidatorIndex,
    };

    use super::*;

    fn id() -> MessageId {
        let role = RunnerRole::Committee;
        MessageId::committee(DomainType([0, 0, 4, 2]), role, &types::CommitteeId([7; 32]))
    }

    fn prepare(slot: u64, root: u8) -> SsvMessage {
        let data = QbftMessage {
            msg_type: QbftMessageType::Prepare,
            height: Slot(slot),
            round: Round(1),
            identifier: ByteList::try_from(id().as_ref()).unwrap(),
            root: Root::repeat_byte(root),
            data_round: Round(0),
            round_change_justification: List::empty(),
            prepare_justification: List::empty(),
        };
        let data = ByteList::new(data.as_ssz_bytes()).unwrap();
        SsvMessage { msg_type: MsgType::Consensus, msg_id: id(), data }
    }

    fn bundle(slot: u64) -> SsvMessage {
        let entry = PartialSignatureMessage {
            partial_signature: SignatureBytes([1; 96]),
            signing_root: Root::ZERO,
            signer: OperatorId(1),
            validator_index: ValidatorIndex(3),
        };
        let bundle = PartialSignatureMessages {
            msg_type: PartialSignatureType::PostConsensus,
            slot: Slot(slot),
            messages: List::new(vec![entry]).unwrap(),
        };
        let data = ByteList::new(bundle.as_ssz_bytes()).unwrap();
        SsvMessage { msg_type: MsgType::PartialSignature, msg_id: id(), data }
    }

    fn hear(detector: &DuplicateDetector, message: &SsvMessage) -> bool {
        let slot = message_slot(message).unwrap();
        detector.detect_duplicate(message, (slot, slot), || (OperatorId(5), "12D3".to_owned()))
    }

    fn begun(start: u64) -> DuplicateDetector {
        let detector = DuplicateDetector::default();
        detector.enable_after_slot(Slot(start));
        detector
    }

    #[test]
    fn a_clock_that_is_set_far_forward_moves_the_start_until_the_next_search() {
        let (detector, rules) = (begun(10), crate::committee::tests::chain());
        let slot = rules.network.slot_millis();
        let gained = |millis| {
            detector.sent.lock().begun = Some((Instant::now(), unix_millis() - millis));
            detector.clock_jump_slots(&rules)
        };
        let epoch = rules.network.slots_per_epoch() * slot;
        assert_eq!([2 * slot, epoch - slot / 2, 100 * slot - slot / 2].map(gained), [0, 0, 100]);
        detector.enable_after_slot(Slot(110));
        assert_eq!(detector.clock_jump_slots(&rules), 0);
    }

    #[test]
    fn own_echoes_are_recognised_whatever_they_say() {
        let detector = begun(10);
        for message in [prepare(12, 1), bundle(12), prepare(13, 1)] {
            detector.record_sent(&message);
            assert!(!hear(&detector, &message) && !hear(&detector, &message));
        }
        assert!(!detector.has_found_duplicate());
    }

    #[test]
    fn what_this_process_did_not_say_is_a_duplicate_instance() {
        for message in [prepare(12, 2), bundle(13), prepare(14, 1)] {
            let detector = begun(10);
            let told = detector.subscribe();
            assert!(told.borrow().is_none());
            detector.record_sent(&prepare(12, 1));
            assert!(hear(&detector, &message));
            assert!(detector.has_found_duplicate());
            let told = told.borrow().clone().unwrap();
            assert_eq!(Some(told.slot), message_slot(&message));
            assert!(
                told.to_string().contains("operator 5") && told.to_string().contains("stop the other one")
            );
        }
    }

    #[test]
    fn what_an_earlier_process_said_does_not_count() {
        let detector = begun(10);
        for slot in [3, 9, 10] {
            assert!(!hear(&detector, &prepare(slot, 1)), "slot {slot}");
        }
        assert!(hear(&detector, &prepare(11, 1)));
    }

    #[test]
    fn before_it_begins_nothing_counts() {
        assert!(!hear(&DuplicateDetector::default(), &prepare(1 << 40, 1)));
    }

    #[test]
    fn the_first_one_is_told_and_no_other() {
        let detector = begun(10);
        assert!(hear(&detector, &prepare(20, 1)) && hear(&detector, &prepare(21, 1)));
        assert_eq!(detector.subscribe().borrow().as_ref().map(|copy| copy.slot), Some(Slot(20)));
    }

    fn is_from_duplicate(sent: &SentMessages, slot: u64, digest: &Digest) -> bool {
        sent.is_from_duplicate(Slot(slot), Slot(slot), digest)
    }

    #[test]
    fn what_was_forgotten_is_not_judged() {
        let mut sent = SentMessages::with_capacity(3);
        sent.start = Slot(10);
        for (slot, digest) in [(12, 1), (13, 1), (13, 1), (13, 2), (14, 1)] {
            sent.record_sent(Slot(slot), [digest; 32]);
        }
        assert_eq!((sent.count, sent.forgotten), (3, Slot(12)), "the same message twice is one");
        assert!(!is_from_duplicate(&sent, 12, &[1; 32]), "a replay of what was forgotten");
        assert!(is_from_duplicate(&sent, 13, &[9; 32]));
        sent.record_sent(Slot(11), [1; 32]);
        assert_eq!(sent.forgotten, Slot(12), "an older slot than what was forgotten changes nothing");
        // One slot with more messages than there is place for is not judged either.
        (0..9).for_each(|digest| sent.record_sent(Slot(15), [digest; 32]));
        assert!((0..9).all(|digest| !is_from_duplicate(&sent, 15, &[digest; 32])));
        assert!(sent.count <= 3);
    }

    #[test]
    fn who_begins_again_does_not_judge_what_was_forgotten() {
        let mut sent = SentMessages::with_capacity(1);
        sent.start = Slot(30);
        sent.record_sent(Slot(20), [1; 32]);
        sent.record_sent(Slot(21), [1; 32]);
        assert!(!is_from_duplicate(&sent, 22, &[1; 32]));
        sent.start = Slot(5);
        assert!(!is_from_duplicate(&sent, 20, &[1; 32]));
        assert!(is_from_duplicate(&sent, 22, &[1; 32]), "the clock was set back");
    }
}
