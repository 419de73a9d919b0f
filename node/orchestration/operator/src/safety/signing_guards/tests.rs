//! Each guard holds attestations and blocks alike.

use std::collections::BTreeMap;
use std::time::Duration;

use WithholdReason::{Doppelganger, HeadUnverified, HeldAfterMove, RegistryTooOld, SlashingBrake};
use beacon::{Expectations, Settings};
use crypto::bls::SecretKey;
use registry::{BlockRef, Move, RegistryStatus};
use test_support::beacon_node::{
    Answer, FakeNode, PATH_EVENTS, PATH_SPEC, PATH_SYNCING, SPEC, changed, report,
};
use tokio::sync::watch;
use tokio::time::Instant;
use types::beacon::{AttestationData, BeaconBlockHeader};
use types::{Checkpoint, CommitteeIndex};
use vault::{LoadReason, SecretShare, WatermarkFloor};

use super::*;
use crate::clock::unix_millis;
use crate::committee::tests::submitted::in_form_of_phase0;
use crate::committee::tests::{chain, unreachable_beacon};
use crate::safety::doppelganger::Candidate;
use crate::safety::freshness::tests::registry_synced_to;

const OWN: ValidatorIndex = ValidatorIndex(7);
const OWNER: Address = RegistrySnapshot::PAYING_OWNER;
const SLASHED: PublicKeyBytes = PublicKeyBytes([1; 48]);
pub(crate) const HEAD: Root = Root::repeat_byte(9);
const PARENT: Root = Root::repeat_byte(1);

/// A beacon node under Gloas that calls [`HEAD`] optimistic. If the parent is verified, only the head's own
/// payload is outstanding.
pub(crate) async fn with_optimistic_head(is_parent_verified: bool) -> (FakeNode, BeaconNodes) {
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
    let node = FakeNode::start().await;
    node.on(PATH_SPEC, changed(SPEC, "GLOAS_FORK_EPOCH", "1"));
    node.on(PATH_SYNCING, report(17, 0, &[]));
    let mut settings = Settings::new(vec![node.url.clone()], Duration::from_secs(12));
    settings.budgets.probe = Duration::from_millis(50);
    let beacon = BeaconNodes::connect(&settings, Expectations::default()).await.unwrap().0;
    let header = |root: Root, slot: u64, is_optimistic: bool| {
        let message = format!(r#"{{"message":{{"slot":"{slot}","parent_root":"{PARENT}"}}}}"#);
        let data = format!(r#"{{"root":"{root}","canonical":true,"header":{message}}}"#);
        Answer::ok(&format!(r#"{{"execution_optimistic":{is_optimistic},"data":{data}}}"#))
    };
    node.on("/eth/v1/beacon/headers/", header(HEAD, 18, true));
    node.on(&format!("/eth/v1/beacon/headers/{PARENT}"), header(PARENT, 17, !is_parent_verified));
    node.on(PATH_SYNCING, report(18, 0, &["is_optimistic"]));
    let _events = beacon.subscribe();
    node.wait_for(PATH_EVENTS, 1).await;
    node.send_event(&format!(
        "event: head\ndata: {{\"slot\":\"18\",\"block\":\"{HEAD}\",\"state\":\"{HEAD}\",\"epoch_transition\":false,\
         \"previous_duty_dependent_root\":\"{PARENT}\",\"current_duty_dependent_root\":\"{PARENT}\",\"execution_optimistic\":true}}\n\n"
    ));
    let began = Instant::now();
    while !beacon.is_payload_unverified(HEAD) || beacon.is_unverified(HEAD) == is_parent_verified {
        assert!(began.elapsed() < Duration::from_secs(60), "the head is never judged");
        sleep(Duration::from_millis(10)).await;
    }
    (node, beacon)
}

/// Tells that `validator` moved here 40 slots before `slot`, and that a fifth of those slots are empty.
pub(crate) fn move_on_a_thin_chain(
    status: &mut RegistryStatus,
    clock: &SlotClock,
    validator: PublicKeyBytes,
    slot: Slot,
) {
    let then = clock.slot_start_ms(slot.saturating_sub(40)) / 1_000;
    let moved = Move { removed_block: 1_000, removed_time: then, registered_time: then };
    status.moves = Arc::new(BTreeMap::from([(validator, moved)]));
    status.block = Some(BlockRef { number: 1_032, hash: Root::ZERO });
    status.block_time = Some(clock.slot_start_ms(slot) / 1_000);
}

struct World {
    guards: SigningGuards<Vault>,
    registry: watch::Sender<RegistryStatus>,
    signer: SignerId,
    duty_slot: Slot,
    /// What the validator attests to. Its block and its aggregate have the same slot and head.
    data: AttestationData,
    now: Epoch,
}

impl World {
    fn new() -> Self {
        Self::on(unreachable_beacon())
    }

    fn on(beacon: BeaconNodes) -> Self {
        let rules = chain();
        let clock = Arc::new(SlotClock::new(Arc::clone(&rules)));
        let slot = clock.slot();
        let now = clock.epoch_of(slot);
        let (registry, freshness) = registry_synced_to(&rules, Some(unix_millis() / 1_000));
        let snapshot = RegistrySnapshot::with_fee_recipient(Address::ZERO);
        let own = snapshot.own_validators().next().unwrap();
        let signer = SignerId { validator: own.public_key, share: own.share };
        let data = AttestationData {
            slot,
            index: CommitteeIndex(0),
            beacon_block_root: HEAD,
            source: Checkpoint { epoch: now.saturating_sub(1), root: PARENT },
            target: Checkpoint { epoch: now, root: PARENT },
        };
        let vault = Arc::new(Vault::on_faulty_disk(rules).unwrap().0);
        let snapshot = Arc::new(ArcSwap::from_pointee(snapshot));
        let guards =
            SigningGuards::new(clock, beacon, vault, snapshot, freshness, DoppelgangerHandle::default());
        Self { guards, registry, signer, duty_slot: slot, data, now }
    }

    fn tasks(&self, objects: &[Signable]) -> Vec<SignTask> {
        let public_key = self.signer.validator;
        objects.iter().map(|object| SignTask { public_key, validator: OWN, object: object.clone() }).collect()
    }

    /// What holds the first of these messages of one decision.
    fn verdict(&self, objects: &[Signable]) -> Option<WithholdReason> {
        let signers = HashMap::from([(OWN, self.signer)]);
        self.guards.check(self.duty_slot, &self.tasks(objects), &signers).remove(0).err()
    }

    fn block(&self) -> Signable {
        Signable::Block(BeaconBlockHeader {
            slot: self.data.slot,
            proposer_index: OWN,
            parent_root: self.data.beacon_block_root,
            state_root: Root::ZERO,
            body_root: Root::ZERO,
        })
    }

    /// What holds its block and its attestation, and what holds its aggregate.
    fn verdicts(&self) -> [Option<WithholdReason>; 2] {
        let verdict = self.verdict(&[self.block()]);
        assert_eq!(self.verdict(&[Signable::Attestation(self.data)]), verdict);
        [verdict, self.verdict(&[Signable::Aggregate(in_form_of_phase0(self.data))])]
    }

    fn move_here(&self) {
        let clock = &self.guards.clock;
        self.registry
            .send_modify(|status| move_on_a_thin_chain(status, clock, self.signer.validator, self.duty_slot));
    }

    fn tell(&self, epoch: Epoch, is_live: bool) {
        let watched_from = self.guards.history.watched_from(&self.signer.validator, OWNER);
        let mut rule = self.guards.doppelganger.lock();
        rule.update(self.now, &[Candidate { index: OWN, watched_from, ..Candidate::default() }]);
        rule.record_answers(epoch, &[(OWN, is_live)], true);
    }
}

#[tokio::test]
async fn each_guard_holds_by_itself() {
    type Cause = fn(&mut World);
    let causes: [(Cause, _); 7] = [
        (|_| {}, [None, None]),
        (
            |world| assert!(world.guards.history.pause_owner(OWNER, SLASHED, None)),
            [Some(SlashingBrake), None],
        ),
        (
            |world| assert!(world.guards.history.pause_owner(OWNER, SLASHED, Some(world.now.next()))),
            [Some(SlashingBrake); 2],
        ),
        (|world| world.registry.send_modify(|status| status.block_time = None), [Some(RegistryTooOld); 2]),
        (|world| world.data.slot = world.data.slot.saturating_add(100), [Some(RegistryTooOld), None]),
        (|world| world.move_here(), [Some(HeldAfterMove), None]),
        (
            |world| world.guards.history.open_watches(&[(world.signer.validator, world.now)]).unwrap(),
            [Some(Doppelganger); 2],
        ),
    ];
    for (number, (cause, verdicts)) in causes.into_iter().enumerate() {
        let mut world = World::new();
        cause(&mut world);
        assert_eq!(world.verdicts(), verdicts, "cause {number}");
        assert_eq!(world.verdict(&[Signable::SlotSelection(world.duty_slot)]), None, "cause {number}");
        assert_eq!(world.verdict(&[Signable::SyncMessage(HEAD)]), None, "cause {number}");
    }
}

#[tokio::test]
async fn an_old_registry_does_not_hold_what_leads_to_a_block() {
    let world = World::new();
    world.registry.send_modify(|status| status.block_time = None);
    assert_eq!(world.verdict(&[Signable::Randao(world.now)]), None);
}

#[tokio::test]
async fn a_recorded_attestation_ends_the_wait_after_a_move() {
    let world = World::new();
    world.move_here();
    let SignerId { validator, share } = world.signer;
    let secret = SecretKey::from_be_bytes(&[1; 32]).unwrap();
    let floor = WatermarkFloor::new_final(Epoch(0), Epoch(0), Slot(0));
    let vault = &world.guards.history;
    vault.load_shares(vec![SecretShare { validator, share, secret }], floor, LoadReason::Anew).unwrap();
    assert_eq!(world.verdict(&[world.block()]), Some(HeldAfterMove));
    let request =
        Request { signer: world.signer, slot: world.duty_slot, object: Signable::Attestation(world.data) };
    vault.sign(world.duty_slot, &[request]).remove(0).unwrap();
    assert_eq!(world.verdict(&[world.block()]), None);
}

#[tokio::test]
async fn an_optimistic_head_holds_all_that_names_it() {
    let (_node, beacon) = with_optimistic_head(false).await;
    let world = World::on(beacon);
    assert_eq!(world.verdicts(), [Some(HeadUnverified); 2]);
    assert_eq!(world.verdict(&[Signable::Randao(world.now)]), None);
    let began = Instant::now();
    world.guards.wait_for_verification(&world.tasks(&[world.block()])).await;
    assert!(began.elapsed() >= world.guards.clock.times().verification_wait());
}

#[tokio::test]
async fn an_outstanding_payload_holds_only_a_decision_that_vouches_for_it() {
    let (_node, beacon) = with_optimistic_head(true).await;
    let world = World::on(beacon);
    let claim = Signable::Attestation(AttestationData { index: CommitteeIndex(1), ..world.data });
    assert_eq!(world.verdict(&[Signable::Attestation(world.data)]), None);
    assert_eq!(world.verdict(&[Signable::SyncMessage(HEAD)]), None);
    assert_eq!(world.verdict(&[world.block()]), Some(HeadUnverified));
    assert_eq!(world.verdict(&[Signable::SyncMessage(HEAD), claim.clone()]), Some(HeadUnverified));
    assert_eq!(world.verdict(&[claim]), Some(HeadUnverified));
}

#[tokio::test]
async fn after_the_pause_a_silent_validator_resumes_and_a_live_one_stays_held() {
    for (is_live, verdict) in [(false, None), (true, Some(WithholdReason::Doppelganger))] {
        let world = World::new();
        world.guards.history.pause_owner(OWNER, SLASHED, Some(world.now));
        world.tell(world.now.saturating_sub(2), false);
        world.tell(world.now.saturating_sub(1), is_live);
        assert_eq!(world.verdicts(), [verdict; 2]);
    }
}

/// After a first start a share may aggregate before it may attest.
#[tokio::test]
async fn our_own_aggregate_is_no_second_signer() {
    let world = World::new();
    world.guards.history.pause_owner(OWNER, SLASHED, Some(world.now));
    world.tell(world.now.saturating_sub(2), false);
    world.tell(world.now.saturating_sub(1), false);
    assert_eq!(world.verdict(&[Signable::Aggregate(in_form_of_phase0(world.data))]), None);
    world.tell(world.now, true);
    assert_eq!(world.verdicts(), [None; 2]);
}

#[tokio::test]
async fn our_own_signature_is_no_second_signer() {
    let world = World::new();
    world.guards.history.pause_owner(OWNER, SLASHED, Some(world.now));
    world.tell(world.now.saturating_sub(2), false);
    world.tell(world.now.saturating_sub(1), false);
    assert_eq!(world.verdicts(), [None; 2]);
    world.tell(world.now, true);
    assert_eq!(world.verdicts(), [None; 2]);
}
