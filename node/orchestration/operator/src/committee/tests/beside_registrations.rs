//! What is due within a slot does not wait for registrations, however slow a remote signer is with them.

use std::sync::atomic::Ordering;

use duty::Stage;
use duty::runner::{ShareSignRequest, SignTask};
use types::beacon::ValidatorRegistration;
use types::beacon::gloas::payload_attestation::PayloadAttestationData;
use types::{Address, RsaSignature, Signable, SignatureBytes};
use vault::{EncryptedShare, PendingSignatures, RemoteSigning, Request, SignerId, Watermarks};

use super::asked_again::chain_with_long_slots;
use super::registered::begin_signing;
use super::*;
use crate::PriorityTier;
use crate::safety::identity::{MessageSigner, OperatorKey, SignError};
use crate::schedule::plan::DutyPlan;
use crate::state::urgency::{Pace, Urgency, Work};

/// Only a failing test waits this long.
const FOR_EVER: Duration = Duration::from_secs(30);

/// Signs registrations only once it is opened, and all else at once.
#[derive(Default)]
struct Backlogged {
    is_open: AtomicBool,
}

impl RemoteSigning for Backlogged {
    fn hold(&self, _: EncryptedShare, _: Watermarks) {}
    fn release(&self, _: SignerId) {}
    fn keeps_history(&self) -> bool {
        false
    }
    fn sign<'a>(&'a self, requests: &'a [Request]) -> PendingSignatures<'a> {
        let registers = requests.iter().any(|one| matches!(one.object, Signable::Registration(_)));
        Box::new(move || {
            while registers && !self.is_open.load(Ordering::Relaxed) {
                std::thread::sleep(Duration::from_millis(20));
            }
            vec![Ok(SignatureBytes([1; 96])); requests.len()]
        })
    }
}

/// A node with one share at a [`Backlogged`] signer.
struct Node {
    context: Arc<Context>,
    remote: Arc<Backlogged>,
    share: SignerId,
}

impl Node {
    async fn start() -> Self {
        let rules = chain_with_long_slots(0, &TO_GLOAS);
        let World { mut context, committee, own, .. } =
            World::on(Arc::clone(&rules), &nobody(), DoppelgangerHandle::default()).await;
        drop(committee);
        let remote = Arc::new(Backlogged::default());
        let vault = Vault::on_faulty_disk(rules).unwrap().0.with_remote_signer(Some(remote.clone()));
        let floor = WatermarkFloor::new_final(Epoch(1), Epoch(2), Slot(20));
        let held = EncryptedShare { signer: share(own), ciphertext: Vec::new() };
        vault.load_encrypted_shares(vec![(held, floor)], vault::LoadReason::Anew).unwrap();
        let parts = Arc::get_mut(&mut context).unwrap();
        let guards = SigningGuards::new(
            Arc::clone(&parts.clock),
            parts.beacon.clone(),
            Arc::new(vault),
            Arc::clone(&parts.directory),
            parts.freshness.clone(),
            DoppelgangerHandle::default(),
        );
        parts.signer = DutySigner::new(guards, None);
        parts.signing = SigningBatchers::start(&parts.signer, short_waits());
        Self { context, remote, share: share(own) }
    }

    /// Resolves to whether `object` was signed.
    fn sign(&self, role: RunnerRole, object: Signable) -> impl Future<Output = bool> + use<> {
        let tasks = vec![SignTask { public_key: self.share.validator, validator: VALIDATOR, object }];
        let request = ShareSignRequest { stage: Stage::Pre, slot: self.context.clock.slot(), tasks };
        let job = (Arc::new(HashMap::from([(VALIDATOR, self.share)])), request);
        let urgency = Urgency::of(role, Work::Signatures(Stage::Pre), PriorityTier::Established);
        let context = Arc::clone(&self.context);
        async move { matches!(context.sign_partials(job, urgency).await[..], [Ok(_)]) }
    }

    fn register(&self) {
        let pubkey = self.share.validator;
        let one = ValidatorRegistration { fee_recipient: Address::ZERO, gas_limit: 1, timestamp: 1, pubkey };
        tokio::spawn(self.sign(RunnerRole::ValidatorRegistration, Signable::Registration(one)));
    }

    /// Whether `object` is signed before any registration is.
    async fn signs_first(&self, role: RunnerRole, object: Signable) -> bool {
        let signed = tokio::time::timeout(FOR_EVER, self.sign(role, object)).await;
        self.remote.is_open.store(true, Ordering::Relaxed);
        signed == Ok(true)
    }
}

fn data(slot: Slot) -> PayloadAttestationData {
    let beacon_block_root = Root::repeat_byte(0xbb);
    PayloadAttestationData { beacon_block_root, slot, payload_present: true, blob_data_available: true }
}

#[tokio::test]
async fn a_payload_attestation_shares_no_batch_with_a_registration() {
    let node = Node::start().await;
    node.register();
    let vote = Signable::PayloadAttestation(data(node.context.clock.slot()));
    assert!(node.signs_first(RunnerRole::PayloadAttester, vote).await);
}

#[test]
fn waiting_registrations_leave_a_thread_for_a_block() {
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    runtime.max_blocking_threads(32).enable_all().build().unwrap().block_on(async {
        let node = Node::start().await;
        for _ in 0..60 {
            node.register();
            tokio::time::sleep(2 * short_waits().deferred_batch()).await;
        }
        let reveal = Signable::Randao(node.context.clock.epoch_of(node.context.clock.slot()));
        assert!(node.signs_first(RunnerRole::Proposer, reveal).await);
    });
}

/// Takes 50 ms for each message.
struct FarKey {
    key: OperatorKey,
    asked: watch::Sender<Vec<RunnerRole>>,
}

impl MessageSigner for FarKey {
    fn sign_message(&self, message: &SsvMessage) -> Result<RsaSignature, SignError> {
        self.asked.send_modify(|roles| roles.push(message.msg_id.role()));
        std::thread::sleep(Duration::from_millis(50));
        self.key.sign(message)
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_message_of_a_payload_attestation_does_not_wait_for_a_whole_burst() {
    let (asked, mut roles) = watch::channel(Vec::new());
    let identity = |own, key: Arc<OperatorPrivateKey>| {
        OperatorIdentity::new(own, OperatorKey::Remote(Arc::new(FarKey { key: key.into(), asked })))
    };
    let rules = chain_with_long_slots(0, &TO_GLOAS);
    let mut world = World::with_identity(rules, &nobody(), DoppelgangerHandle::default(), identity).await;
    let (slot, prepare) = (world.slot, world.assignment());
    world.committee.open(prepare).await;
    let plan = |duty| DutyPlan { payload_attestations: vec![duty], ..DutyPlan::default() };
    let attesting = begin_signing(&mut world, BeaconRole::PayloadAttester, slot, plan).await;
    let CommitteeEvent::Message { id, message } = world.prepare_of(world.own) else { panic!("a message") };
    let message = qbft::UnsignedMessage { message: message.ssv_message, full_data: ByteList::empty() };
    let mut filler = OutgoingMsg::new(&world.committee.runs[&id], message, Work::Other);
    filler.urgency.pace = Pace::Deferrable;
    (0..300).for_each(|_| world.committee.interpreter.outbox.push(filler.clone()));
    tokio::spawn(world.committee.run(world.inbox));
    roles.wait_for(|roles| !roles.is_empty()).await.unwrap();
    let input = Input::PayloadAttestationData(Some(data(slot)));
    world.mailbox.send(CommitteeEvent::Answer { id: attesting, input }).await;
    let signed = roles.wait_for(|roles| roles.contains(&RunnerRole::PayloadAttester));
    let roles = tokio::time::timeout(FOR_EVER, signed).await.unwrap().unwrap().clone();
    let ahead = roles.iter().position(|role| *role == RunnerRole::PayloadAttester).unwrap();
    assert!(ahead < 64, "{ahead} of 300 messages went first");
}
