//! A registration that another operator makes in another way: it is named, with what differs.

use duty::Stage;
use types::beacon::ValidatorRegistration;
use types::{
    Address, PartialSignatureMessage, PartialSignatureMessages, PartialSignatureType, SignatureBytes,
    TreeHash, signing,
};

use super::*;
use crate::schedule::assign::RunnerFactory;
use crate::schedule::plan::DutyPlan;
use crate::state::directory::OwnValidator;

const OURS: ValidatorRegistration = ValidatorRegistration {
    fee_recipient: Address::repeat_byte(1),
    gas_limit: 36_000_000,
    timestamp: 1_700_000_000,
    pubkey: PublicKeyBytes([0; 48]),
};

pub(super) fn own_validator(world: &World) -> OwnValidator {
    let shares = members().into_iter().map(|operator| (operator, share(operator).share));
    OwnValidator {
        public_key: public(50),
        owner: Address::repeat_byte(2),
        fee_recipient: OURS.fee_recipient,
        committee: id(),
        share: share(world.own).share,
        keys: Arc::new(ValidatorKeys::parse(&public(50), shares).unwrap()),
        liquidated: false,
        joined: None,
    }
}

/// Liquidates or reactivates the cluster of the world's validator. Its share stays in the vault.
pub(super) fn set_liquidated(world: &World, liquidated: bool, now_ms: u64) {
    let before = world.context.directory.load_full();
    let mut directory = RegistrySnapshot::clone(&before);
    directory.own.insert(public(50), Arc::new(OwnValidator { liquidated, ..own_validator(world) }));
    directory.record_reactivations(&before, now_ms);
    world.context.directory.store(Arc::new(directory));
}

/// Begins a duty of the world's validator that is signed without consensus, as the schedule does. `plan` puts
/// it among its kind.
pub(super) async fn begin_signing(
    world: &mut World,
    role: BeaconRole,
    slot: Slot,
    plan: impl FnOnce(ValidatorDuty) -> DutyPlan,
) -> DutyId {
    let duty = ValidatorDuty::without_committee(role, public(50), VALIDATOR, slot);
    let rules = Arc::clone(world.context.clock.rules());
    world.context.ledger.schedule(rules.network.epoch_of(slot), id(), std::slice::from_ref(&duty));
    let own = HashMap::from([(VALIDATOR, Arc::new(own_validator(world)))]);
    let plan = DutyPlan { own, ..plan(duty) };
    let committee = listed(&world.rsa);
    let factory = RunnerFactory {
        rules: &rules,
        own: world.own,
        committee: &committee,
        slot: world.slot,
        highest_block: &|_| Slot(0),
        bid_recipient: &|_| None,
    };
    let duties = factory.build_runners(&plan).at_once;
    let run = duties[0].id();
    world.committee.open(CommitteeEvent::Prepare { slot: world.slot, duties }).await;
    world.committee.open(CommitteeEvent::Begin(vec![run], StartTrigger::CLOCK)).await;
    run
}

/// The registration of the world's validator, begun.
async fn begin(world: &mut World, ours: ValidatorRegistration) -> DutyId {
    let plan = |duty| DutyPlan { registrations: vec![(duty, ours)], ..DutyPlan::default() };
    let slot = world.slot;
    begin_signing(world, BeaconRole::ValidatorRegistration, slot, plan).await
}

/// What an operator sends that registers so.
fn bundle(world: &World, run: DutyId, signer: OperatorId, theirs: ValidatorRegistration) -> SignedSsvMessage {
    let rules = world.context.clock.rules();
    let domain = rules.beacon.domain(BeaconDomainType::ApplicationBuilder, Epoch(0));
    let entry = PartialSignatureMessage {
        partial_signature: SignatureBytes([1; 96]),
        signing_root: signing::signing_root(theirs.tree_hash_root(), domain),
        signer,
        validator_index: VALIDATOR,
    };
    let bundle = PartialSignatureMessages {
        msg_type: PartialSignatureType::ValidatorRegistration,
        slot: world.slot,
        messages: List::new(vec![entry]).unwrap(),
    };
    let data = ByteList::new(bundle.as_ssz_bytes()).unwrap();
    let message = SsvMessage { msg_type: MsgType::PartialSignature, msg_id: run.message_id, data };
    let signature = world.rsa[place(signer)].sign(&message.signed_bytes()).unwrap();
    let unsigned = qbft::UnsignedMessage { message, full_data: ByteList::empty() };
    unsigned.with_signature(signer, ByteList::new(signature.to_vec()).unwrap())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_operator_with_another_gas_limit_is_named_in_the_ledger_and_in_the_status() {
    let mut world = World::new().await;
    let ours = ValidatorRegistration { pubkey: public(50), ..OURS };
    let run = begin(&mut world, ours).await;
    let others: Vec<_> = members().into_iter().filter(|member| *member != world.own).collect();
    let theirs = ValidatorRegistration { gas_limit: 30_000_000, ..ours };
    for (operator, registration) in [(others[0], theirs), (others[1], ours), (others[2], theirs)] {
        let message = bundle(&world, run, operator, registration);
        world.committee.open(CommitteeEvent::Message { id: run, message }).await;
    }
    let named: Vec<_> = world
        .context
        .monitors
        .disagreements
        .all()
        .into_iter()
        .map(|one| (one.operator, one.difference.gas_limit, one.count))
        .collect();
    let differs = |operator| (operator, Some(30_000_000), 1);
    assert_eq!(named, [differs(others[0]), differs(others[2])]);

    // With our own signature two and two have signed: the others' difference is why it failed.
    let Input::Signed { stage: Stage::Pre, signatures } = world.open_answer().await else {
        panic!("the registration is to be signed")
    };
    assert!(signatures.iter().all(Result::is_ok));
    world.give_up().await;
    let record = world.context.ledger.slot_records(world.slot).unwrap().remove(0);
    assert_eq!(record.reason.as_deref(), Some("pre_signatures_disagree"));
    assert_eq!(record.disagreeing, [others[0], others[2]]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_registration_is_published_at_the_end_of_its_batch_of_events() {
    let mut world = World::new().await;
    let mut peer = Witness::of(&mut world).await;
    let run = begin(&mut world, ValidatorRegistration { pubkey: public(50), ..OURS }).await;
    let signed = world.inbox.recv().await.unwrap();
    world.committee.handle_event(signed).await;

    let burst = world.committee.interpreter.outbox.send_next_batch().await;
    assert_eq!(burst.unwrap().len(), 1);
    let published = peer.before_sentinels(&world).await;
    assert_eq!(published.iter().map(|one| one.ssv_message.msg_id).collect::<Vec<_>>(), [run.message_id]);
}
