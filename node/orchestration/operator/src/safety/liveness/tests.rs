//! The looks, with a beacon node whose slots take an hour. The clock is in slot 100, of epoch 3.

use test_support::beacon_chain::PATH_LIVENESS;
use test_support::beacon_node::{Answer, FakeNode};
use types::beacon::AttestationData;
use types::{Address, Checkpoint, CommitteeIndex, PublicKeyBytes, Root};
use vault::{AttestationRequest, LoadReason, SecretShare, WatermarkFloor};

use super::*;
use crate::monitor::state::monitor_tests::monitors;
use crate::safety::tests::lease::Group;
use crate::safety::tests::log::Log;

const OWN: ValidatorIndex = ValidatorIndex(7);
const OWNER: Address = RegistrySnapshot::PAYING_OWNER;
const PATH_REWARDS: &str = "/eth/v1/beacon/rewards/attestations/";

struct World {
    watch: LivenessWatch,
    node: FakeNode,
    key: PublicKeyBytes,
}

impl World {
    async fn new(from: Option<u64>) -> Self {
        let (monitors, node, _registry) = monitors(0).await;
        let (vault, _) = Vault::on_faulty_disk(Arc::clone(monitors.clock.rules())).unwrap();
        node.on(PATH_REWARDS, Answer::Json(404, "{}".to_owned()));
        let key = monitors.directory.load().own_validators().next().unwrap().public_key;
        vault.open_watches(&Vec::from_iter(from.map(|from| (key, Epoch(from))))).unwrap();
        let watch = LivenessWatch {
            clock: monitors.clock,
            beacon: monitors.beacon,
            statuses: monitors.statuses,
            registry_snapshot: monitors.directory,
            duty_cache: Arc::default(),
            freshness: monitors.freshness,
            vault: Arc::new(vault),
            doppelganger: DoppelgangerHandle::default(),
            lease: None,
        };
        Self { watch, node, key }
    }

    fn say_live(&self, is_live: bool) {
        self.node
            .on(PATH_LIVENESS, Answer::ok(&format!(r#"{{"data":[{{"index":"7","is_live":{is_live}}}]}}"#)));
    }

    fn say_reward(&self, reward: i64) {
        let row = format!(r#"{{"validator_index":"7","source":"{reward}","target":"{reward}"}}"#);
        self.node.on(PATH_REWARDS, Answer::ok(&format!(r#"{{"data":{{"total_rewards":[{row}]}}}}"#)));
    }

    fn may_sign(&self, epoch: u64) -> bool {
        self.watch.doppelganger.lock().may_sign(
            OWN,
            self.watch.vault.watched_from(&self.key, OWNER),
            Epoch(epoch),
        )
    }
}

#[tokio::test]
async fn with_nobody_watched_nothing_is_asked() {
    let world = World::new(None).await;
    world.watch.look(Slot(100), true).await;
    assert!(world.node.seen(PATH_LIVENESS).is_empty() && world.may_sign(3) && !world.watch.lacks_answer());
}

#[tokio::test]
async fn the_answer_is_there_when_the_wait_ends() {
    let world = World::new(Some(4)).await;
    world.say_live(false);
    for (slot, is_late, may_sign) in [(126, true, false), (127, false, false), (127, true, true)] {
        world.watch.look(Slot(slot), is_late).await;
        assert_eq!(world.may_sign(4), may_sign, "slot {slot}");
    }
    assert!(world.node.seen(PATH_REWARDS).is_empty());
}

#[tokio::test]
async fn a_live_validator_is_held_and_asked_about_once_an_epoch() {
    let world = World::new(Some(3)).await;
    world.say_live(true);
    for _ in 0..2 {
        world.watch.look(Slot(100), true).await;
        assert!(!world.may_sign(3));
        assert_eq!(world.node.seen(PATH_LIVENESS).len(), 2);
    }
    assert_eq!(world.watch.vault.last_seen_live(&world.key), Some(Epoch(3)));
}

#[tokio::test]
async fn a_sighting_is_stored_once_and_only_for_a_watched_validator() {
    for (from, stored) in [(Some(3), Some(Epoch(3))), (None, None)] {
        let world = World::new(from).await;
        world.watch.look(Slot(100), true).await;
        world.watch.doppelganger.lock().record_answers(Epoch(3), &[(OWN, true)], false);
        world.watch.look(Slot(100), true).await;
        assert_eq!(world.watch.vault.last_seen_live(&world.key), stored);
        let written = world.watch.vault.history_version();
        world.watch.look(Slot(100), true).await;
        assert_eq!(world.watch.vault.history_version(), written);
    }
}

#[tokio::test]
async fn a_signature_from_before_the_restart_is_no_second_signer() {
    let world = World::new(Some(3)).await;
    let secret = crypto::bls::SecretKey::from_be_bytes(&[1; 32]).unwrap();
    let share = SecretShare { validator: world.key, share: secret.public_key().to_bytes(), secret };
    let signer = share.signer();
    let floor = WatermarkFloor::new_final(Epoch(1), Epoch(2), Slot(64));
    world.watch.vault.load_shares(vec![share], floor, LoadReason::Anew).unwrap();
    let checkpoint = |epoch| Checkpoint { epoch: Epoch(epoch), root: Root::ZERO };
    let data = AttestationData {
        slot: Slot(96),
        index: CommitteeIndex(0),
        beacon_block_root: Root::ZERO,
        source: checkpoint(2),
        target: checkpoint(3),
    };
    assert!(
        world.watch.vault.permit_attestations(Slot(96), &[AttestationRequest { signer, data }])[0].is_ok()
    );
    world.say_live(true);
    world.watch.look(Slot(100), true).await;
    assert!(world.may_sign(3));
}

#[tokio::test]
async fn a_committee_that_was_heard_in_the_wait_is_no_second_signer_after_a_restart() {
    let mut world = World::new(Some(4)).await;
    world.say_live(true);
    world.watch.doppelganger.lock().record_quorum(OWN, Epoch(3));
    world.watch.look(Slot(100), true).await;
    world.watch.doppelganger = DoppelgangerHandle::default();
    world.watch.look(Slot(101), true).await;
    assert_eq!([3, 4].map(|epoch| world.may_sign(epoch)), [false, true]);
}

#[tokio::test]
async fn live_says_nothing_of_a_member_of_the_sync_committee() {
    let world = World::new(Some(3)).await;
    let duty = beacon::SyncDuty { public_key: world.key, validator_index: OWN, seats: vec![0] };
    world.watch.duty_cache.put_sync_duties(0, BTreeSet::from([OWN]), vec![duty]);
    world.say_live(true);
    world.watch.look(Slot(100), true).await;
    assert_eq!(world.watch.vault.last_seen_live(&world.key), None);
    assert!(!world.may_sign(3) && world.watch.lacks_answer());
}

#[tokio::test]
async fn without_liveness_the_chain_tells_an_epoch_later() {
    for (reward, may_sign) in [(-9, true), (9, false)] {
        let world = World::new(Some(2)).await;
        let log = Log::start();
        world.node.on(PATH_LIVENESS, Answer::Json(400, "{}".to_owned()));
        world.watch.look(Slot(100), true).await;
        assert!(!world.may_sign(3) && world.watch.lacks_answer(), "nobody tells");
        assert!(world.watch.doppelganger.lock().status(Epoch(4)).unwrap().is_unanswered);
        assert_eq!(log.count("no beacon node reports validator liveness"), 1);
        let was_asked = |epoch| !world.node.seen(&format!("{PATH_REWARDS}{epoch}")).is_empty();
        assert_eq!([0, 1, 2].map(was_asked), [false, true, false]);
        world.say_reward(reward);
        world.watch.look(Slot(100), true).await;
        assert_eq!((world.may_sign(3), world.may_sign(4)), (may_sign, may_sign));
        assert!(world.watch.doppelganger.lock().status(Epoch(4)).is_none_or(|status| !status.is_unanswered));
        assert_eq!(log.count("no beacon node reports validator liveness"), 1);
    }
}

#[tokio::test]
async fn an_answer_without_the_validator_is_none() {
    let world = World::new(Some(3)).await;
    world.node.on(PATH_LIVENESS, Answer::ok(r#"{"data":[]}"#));
    world.watch.look(Slot(100), true).await;
    assert!(world.watch.doppelganger.lock().status(Epoch(4)).unwrap().is_unanswered);
}

#[tokio::test]
async fn before_its_activation_a_validator_is_silent_without_a_question() {
    let world = World::new(Some(2)).await;
    let status = world.watch.statuses.get(&world.key).unwrap();
    world.watch.statuses.remove(&[world.key]);
    assert!(world.watch.lacks_answer(), "its status is awaited");
    let pending = beacon::ValidatorStatus::PendingQueued;
    world.watch.statuses.add(&[beacon::Validator { status: pending, activation_epoch: Epoch(4), ..status }]);
    world.watch.look(Slot(127), true).await;
    assert!(world.may_sign(4) && world.node.seen(PATH_LIVENESS).is_empty());
}

#[tokio::test]
async fn only_a_quorum_after_the_wait_closes_the_stored_watch() {
    let world = World::new(Some(3)).await;
    world.say_live(false);
    for (quorum, from) in [(2, Some(Epoch(3))), (3, None)] {
        world.watch.doppelganger.lock().record_quorum(OWN, Epoch(quorum));
        world.watch.look(Slot(100), true).await;
        assert_eq!(world.watch.vault.watched_from(&world.key, OWNER), from);
    }
}

#[tokio::test]
async fn in_a_standby_group_only_the_holder_closes_a_watch() {
    let mut world = World::new(Some(3)).await;
    let group = Arc::new(Group::default());
    world.watch.lease = Some(Arc::clone(&group) as _);
    world.watch.doppelganger.lock().record_quorum(OWN, Epoch(3));
    for (is_held, from) in [(false, Some(Epoch(3))), (true, None)] {
        *group.is_held.lock().unwrap() = is_held;
        world.watch.look(Slot(100), true).await;
        assert_eq!(world.watch.vault.watched_from(&world.key, OWNER), from);
    }
}

#[tokio::test]
async fn a_committee_that_was_heard_without_a_watch_is_not_watched_when_the_registry_is_read_again() {
    let world = World::new(None).await;
    world.watch.doppelganger.lock().record_quorum(OWN, Epoch(3));
    world.watch.look(Slot(100), true).await;
    world.watch.vault.open_watches(&[(world.key, Epoch(2))]).unwrap();
    assert_eq!(world.watch.vault.watched_from(&world.key, OWNER), None);
}

#[tokio::test]
async fn the_task_looks_at_once_and_then_five_sixths_into_the_slot() {
    let world = World::new(Some(3)).await;
    assert!(world.watch.is_late_in(Slot(99)) && !world.watch.is_late_in(Slot(100)));
    assert!((2_900_000..=3_000_000).contains(&world.watch.millis_to_next_look()));
    world.say_live(false);
    let task = tokio::spawn(world.watch.run());
    world.node.wait_for(PATH_LIVENESS, 2).await;
    task.abort();
}

#[tokio::test]
async fn a_missing_answer_is_looked_for_again_after_a_small_part_of_the_slot() {
    let world = World::new(Some(4)).await;
    let statuses = world.watch.statuses.clone();
    let rule = world.watch.doppelganger.clone();
    let status = statuses.get(&world.key).unwrap();
    statuses.remove(&[world.key]);
    tokio::time::pause();
    let task = tokio::spawn(world.watch.run());
    tokio::task::yield_now().await;
    let pending = beacon::ValidatorStatus::PendingQueued;
    statuses.add(&[beacon::Validator { status: pending, activation_epoch: Epoch(4), ..status }]);
    for (seconds, has_looked) in [(149, false), (2, true)] {
        tokio::time::sleep(Duration::from_secs(seconds)).await;
        assert_eq!(rule.lock().waits_after_start(OWN).is_some(), has_looked);
    }
    task.abort();
}
