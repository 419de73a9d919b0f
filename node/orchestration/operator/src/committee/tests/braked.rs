//! The slashing brake: the node follows its committee, and withholds the attestations and blocks of one
//! owner.

use duty::runner::{ShareSignRequest, SignTask};
use duty::{SignRequest, Stage, WithholdReason};
use types::beacon::{AttestationData, BeaconBlockHeader};
use types::{Address, Signable};

use super::observed::assert_withheld;
use super::*;
use crate::state::directory::OwnValidator;

const OWNER: Address = Address::repeat_byte(1);
/// In the same committee, of another owner.
const NEIGHBOUR: ValidatorIndex = ValidatorIndex(8);

fn neighbour() -> vault::SignerId {
    vault::SignerId { validator: public(51), share: public(9) }
}

/// A third validator, of [`OWNER`], was slashed.
async fn braked() -> World {
    let world = World::new().await;
    let mut directory = RegistrySnapshot::clone(&world.context.directory.load());
    for (signer, owner) in [(share(world.own), OWNER), (neighbour(), Address::repeat_byte(2))] {
        let own = OwnValidator {
            public_key: signer.validator,
            owner,
            // An owner that names another as fee recipient shares nothing else with it.
            fee_recipient: OWNER,
            committee: id(),
            share: signer.share,
            keys: Arc::new(ValidatorKeys::parse(&signer.validator, Vec::new()).unwrap()),
            liquidated: false,
            joined: None,
        };
        directory.own.insert(signer.validator, Arc::new(own));
    }
    world.context.directory.store(Arc::new(directory));
    assert!(world.vault.pause_owner(OWNER, public(52), None));
    world
}

#[tokio::test(flavor = "multi_thread")]
async fn the_books_say_why_and_the_node_has_not_failed() {
    let world = braked().await;
    let (context, slot) = (Arc::clone(&world.context), world.slot);
    assert_withheld(world, WithholdReason::SlashingBrake, "slashing_brake", "braked").await;
    assert_eq!(context.monitors.results.summarise(slot, 8).failed_here, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn it_hides_no_failure_of_another_owner() {
    let mut world = braked().await;
    super::promise::run(&mut world).await;
    let run = world.committee.runs.values_mut().next().unwrap();
    assert_eq!(run.take_delay_reason(), None);
    let reasons = [duty::FailureReason::SlashingBrake, duty::FailureReason::SubmissionRefused];
    assert_eq!(reasons.map(|reason| run.try_mark_reported(duty::DutyEnd::Failed(reason))), [false, true]);
}

/// Why each is withheld: the attestation, the sync committee message, the block and the RANDAO reveal of a
/// validator.
async fn withheld(world: &World, validator: ValidatorIndex) -> Vec<Option<WithholdReason>> {
    let (slot, signer) = (world.slot, &world.context.signer);
    let signers = Arc::new(HashMap::from([(VALIDATOR, share(world.own)), (NEIGHBOUR, neighbour())]));
    let data = AttestationData::of_vote(&world.beacon_vote(), slot, CommitteeIndex(0));
    let objects = [Signable::Attestation(data), Signable::SyncMessage(data.beacon_block_root)];
    let both = [VALIDATOR, NEIGHBOUR].into_iter().flat_map(|validator| {
        objects.clone().map(|object| SignTask {
            validator,
            public_key: signers[&validator].validator,
            object,
        })
    });
    let request = SignRequest { slot, tasks: both.collect() };
    let mut votes = signer.sign_committee_duties(vec![(Arc::clone(&signers), request)]).await.remove(0);
    votes.retain(|one| one.validator == validator);
    votes.sort_by_key(|one| one.role != BeaconRole::Attester);

    let [parent_root, state_root, body_root] = [1, 2, 3].map(Root::repeat_byte);
    let header = BeaconBlockHeader { slot, proposer_index: validator, parent_root, state_root, body_root };
    let tasks = [Signable::Block(header), Signable::Randao(data.target.epoch)].map(|object| SignTask {
        public_key: signers[&validator].validator,
        validator,
        object,
    });
    let others =
        signer.sign_urgent_job((signers, ShareSignRequest { stage: Stage::Post, slot, tasks: tasks.into() }));
    votes.iter().map(|one| one.signature).chain(others.await).map(Result::err).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn only_what_is_slashable_of_that_owner_is_withheld_until_the_release() {
    let (world, brake) = (braked().await, Some(WithholdReason::SlashingBrake));
    let epoch = world.context.clock.rules().network.epoch_of(world.slot).get();
    let floor = WatermarkFloor::new_final(Epoch(epoch - 3), Epoch(epoch - 1), Slot(world.slot.get() - 1));
    let armed = SecretShare { validator: public(51), share: public(9), secret: secret(9) };
    world.vault.load_shares(vec![armed], floor, vault::LoadReason::Anew).unwrap();
    assert_eq!(withheld(&world, VALIDATOR).await, [brake, None, brake, None]);
    assert_eq!(withheld(&world, NEIGHBOUR).await, [None; 4]);
    world.vault.release_pauses(OWNER, Epoch(0)).unwrap();
    assert_eq!(withheld(&world, VALIDATOR).await, [None; 4]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_vote_is_the_committees_once_it_is_recombined_with_or_without_this_nodes_part() {
    for mut world in [World::new().await, braked().await] {
        let recorded =
            |world: &World| world.context.ledger.slot_records(world.slot).unwrap()[0].attestation_data_root;
        super::promise::run(&mut world).await;
        assert_eq!(recorded(&world), None, "decided, and signed by this node at most");

        let data = AttestationData::of_vote(&world.beacon_vote(), world.slot, CommitteeIndex(0));
        let root = types::Signable::Attestation(data).signing_root(world.slot, world.context.clock.rules());
        let signature = duty::collector::SignatureId { validator: VALIDATOR, root };
        let results =
            vec![duty::RecombineResult { id: signature, result: Ok(types::SignatureBytes([1; 96])) }];
        let input = Input::Recombined { stage: Stage::Post, results };
        let id = world.id();
        world.committee.open(CommitteeEvent::Answer { id, input }).await;
        assert_eq!(recorded(&world), Some(types::TreeHash::tree_hash_root(&data)));
    }
}
