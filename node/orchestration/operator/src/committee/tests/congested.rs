//! A node that sends too slowly for quick rounds does not run through them.

use types::{Decode, RsaSignature};

use super::*;
use crate::PriorityTier;
use crate::safety::identity::{MessageSigner, OperatorKey, SignError};

/// Long enough that the time a test takes does not count.
const ROUND: Duration = Duration::from_mins(1);

/// Signs once the other end of `gate` is dropped, and notes the rounds of its round changes.
struct GatedKey {
    key: OperatorKey,
    gate: Mutex<std::sync::mpsc::Receiver<()>>,
    round_changes: watch::Sender<Vec<u64>>,
}

impl MessageSigner for GatedKey {
    fn sign_message(&self, message: &SsvMessage) -> Result<RsaSignature, SignError> {
        let QbftMessage { msg_type, round, .. } = QbftMessage::from_ssz_bytes(&message.data).unwrap();
        let round_change = (msg_type == QbftMessageType::RoundChange).then_some(round.get());
        self.round_changes.send_modify(|rounds| rounds.extend(round_change));
        self.gate.lock().recv().unwrap_err();
        self.key.sign(message)
    }
}

/// Moves the monotonic clock, but not the wall clock by which rounds end.
async fn pass(time: Duration) {
    tokio::time::pause();
    tokio::time::advance(time).await;
    tokio::time::resume();
}

/// A world whose duty began so many quick rounds ago, and whose proposal `took` this long to sign.
async fn after_proposal(rounds_ago: u64, took: Duration) -> (World, watch::Receiver<Vec<u64>>) {
    let network = LOCAL.replace("= 500", "= 60000").replace("= 30000", "= 600000");
    let (network, genesis) = (NetworkRules::from_toml(&network).unwrap(), unix_millis() / 1_000 - 3_000);
    let rules = chain_rules(network, genesis, Root::ZERO, &TO_GLOAS[..5], &[]);
    let ((hold, gate), (round_changes, mut sent)) =
        (std::sync::mpsc::sync_channel(0), watch::channel(Vec::new()));
    let identity = |own, key: Arc<OperatorPrivateKey>| {
        let key = GatedKey { key: key.into(), gate: Mutex::new(gate), round_changes };
        OperatorIdentity::new(own, OperatorKey::Remote(Arc::new(key)))
    };
    let mut world =
        World::with_identity(rules.into(), &nobody(), DoppelgangerHandle::default(), identity).await;
    world.slot = world.slot.saturating_sub(rounds_ago * 20);
    let watermarks = vec![duty::Watermark { source: Epoch(0), target: Epoch(0) }];
    let data = LocalAttestationData::with_all_watermarks(world.beacon_vote(), watermarks);
    let answer = |input| CommitteeEvent::Answer { id: world.id(), input };
    let events = [
        world.assignment(),
        world.begin(),
        answer(Input::ConsensusPermitted(true)),
        answer(Input::AttestationData(Some(data))),
    ];
    tokio::join!(world.committee.handle_events(events), async {
        sent.changed().await.unwrap();
        pass(took).await;
        drop(hold);
    });
    (world, sent)
}

fn waits(world: &World, round: u64) -> bool {
    world.context.timeout_delay(&world.committee.runs[&world.id()], Round(round)).is_some()
}

/// Takes the duty to the first slow round, as faster operators would.
async fn run_through_quick_rounds(world: &mut World) {
    for round in (1..=8).map(Round) {
        world.committee.feed_input(world.id(), Input::Timeout { round }).await;
    }
}

#[tokio::test]
async fn a_round_lasts_until_messages_leave_in_time_again() {
    let (mut world, round_changes) = after_proposal(0, ROUND / 2).await;
    world.committee.runs.values_mut().for_each(|run| run.timer = None);
    world.committee.handle_event(CommitteeEvent::Timeout { id: world.id(), round: Round(1) }).await;
    assert_eq!(*round_changes.borrow(), [0; 0]);

    tokio::task::yield_now().await;
    pass(ROUND * 2).await;
    while round_changes.borrow().is_empty() {
        let event = tokio::time::timeout(ROUND, world.inbox.recv()).await.unwrap().unwrap();
        if matches!(event, CommitteeEvent::Timeout { .. }) {
            world.committee.handle_event(event).await;
        }
    }
    assert_eq!(*round_changes.borrow(), [2]);
}

#[tokio::test]
async fn rounds_that_are_over_are_neither_asked_for_nor_waited_in() {
    let (mut world, round_changes) = after_proposal(9, ROUND / 2).await;
    run_through_quick_rounds(&mut world).await;
    assert_eq!(*round_changes.borrow(), [9]);
    assert!(!waits(&world, 8));
    assert!(world.context.drops.counts().contains(&("outbox_late", 7)));
}

#[tokio::test]
async fn afterwards_it_joins_the_round_of_the_clock() {
    let (mut world, round_changes) = after_proposal(6, ROUND / 2).await;
    pass(ROUND * 2).await;
    run_through_quick_rounds(&mut world).await;
    // The sixth round ends about now.
    assert!(matches!(round_changes.borrow()[..], [7, 8, 9] | [6, 7, 8, 9]), "{round_changes:?}");
}

#[tokio::test]
async fn once_the_first_round_is_dropped_it_goes_to_the_slow_round() {
    let (mut world, round_changes) = after_proposal(4, ROUND / 2).await;
    run_through_quick_rounds(&mut world).await;
    assert_eq!(*round_changes.borrow(), [9]);
}

#[tokio::test]
async fn timeouts_wait_until_the_middle_of_the_slow_round() {
    assert!(waits(&after_proposal(12, ROUND / 2).await.0, 7));
    assert!(!waits(&after_proposal(14, ROUND / 2).await.0, 7));
}

#[tokio::test]
async fn a_round_is_not_waited_in_once_go_nodes_drop_it() {
    assert!(waits(&after_proposal(2, ROUND / 2).await.0, 1));
    let (world, _) = after_proposal(4, ROUND / 2).await;
    assert!(!waits(&world, 1) && waits(&world, 3));
}

#[tokio::test]
async fn slow_messages_of_a_lower_tier_change_nothing_for_working_clusters() {
    let (mut world, round_changes) = after_proposal(6, Duration::ZERO).await;
    let run = world.committee.runs.values_mut().next().unwrap();
    run.duty.rank = PriorityTier::Unproven;
    world.context.record_send_time(run, ROUND);
    run.duty.rank = PriorityTier::Established;
    assert!(!waits(&world, 1));
    run_through_quick_rounds(&mut world).await;
    assert_eq!(*round_changes.borrow(), Vec::from_iter(2..=9));
}

/// The others may have no quorum without it.
#[tokio::test]
async fn early_in_the_slot_it_joins_every_round() {
    let (mut world, round_changes) = after_proposal(0, ROUND / 2).await;
    run_through_quick_rounds(&mut world).await;
    assert_eq!(*round_changes.borrow(), Vec::from_iter(2..=9));
}

#[tokio::test]
async fn waiting_for_working_clusters_is_no_congestion() {
    let (mut world, _) = after_proposal(0, Duration::ZERO).await;
    let id = world.id();
    world.committee.runs.get_mut(&id).unwrap().duty.rank = PriorityTier::Unproven;
    let longest_yield = Duration::from_millis(world.context.clock.slot_millis() / 12);
    for (waited, is_congested) in [(longest_yield, false), (longest_yield * 2, true)] {
        world.context.record_send_time(&world.committee.runs[&id], ROUND / 4 + waited);
        assert_eq!(waits(&world, 1), is_congested);
    }
}
