//! From an aggregate that contradicts a committee's vote to the brake.

use operator::{CommitteeVote, DoubleVote};

use super::*;
use crate::slashings::double_votes::{self, ProofState};
use crate::slashings::watch::BUDGET;

impl World {
    /// An aggregate that names `signers`, is signed with the secret `by`, and contradicts validator 0.
    fn suspected(&self, signers: &[u64], by: u64, epoch: u64) -> DoubleVote {
        let SignedMessage { signers, message, signature } = self.attestation(signers, by, epoch, 2);
        let Slashable::Attestation(data) = message else { panic!("a block") };
        let vote = CommitteeVote {
            public_key: key(0),
            index: ValidatorIndex(0),
            slot: data.slot,
            epoch: Epoch(epoch),
            data_root: Root::ZERO,
        };
        DoubleVote { block_slot: data.slot.next(), data, signers, signature, contradicted: vec![vote] }
    }

    fn true_double_vote(&self, signers: &[u64], epoch: u64) -> DoubleVote {
        self.suspected(signers, signers.iter().copied().map(number).sum(), epoch)
    }

    async fn prove_in(&self, state: &mut ProofState, epoch: u64, mut waiting: Vec<DoubleVote>) -> usize {
        self.watch.prove_double_votes(state, || waiting.pop(), Epoch(epoch)).await;
        waiting.len()
    }

    async fn prove(&self, double_vote: DoubleVote) {
        self.prove_in(&mut ProofState::default(), NOW, vec![double_vote]).await;
    }
}

#[tokio::test]
async fn it_pauses_its_owner_durably_and_calls_nobody_slashed() {
    let world = World::start(2, false).await;
    world.prove(world.true_double_vote(&[STRANGER, 0, 2], NOW)).await;
    assert_eq!(world.braked(), [true, false]);
    let stopped = world.slashings.status(&[]).stopped.remove(0);
    assert_eq!(stopped.until_epoch, Some(NOW + 3));
    assert_eq!(stopped.double_voted, [key(0).to_string()]);
    assert!(stopped.slashed.is_empty() && world.slashings.found.lock().proven.is_empty());
    let vault = world.slashings.vault.get().unwrap();
    assert_eq!(vault::read_pauses(vault.slashing_db()).unwrap(), world.slashings.brakes());
}

#[tokio::test]
async fn a_wrong_signature_a_wrong_seat_and_a_validator_that_has_left_stop_nobody() {
    let world = World::start(2, true).await;
    for forged in [
        world.suspected(&[0], number(STRANGER), NOW),
        world.suspected(&[0, 4], number(STRANGER) + number(4), NOW),
        world.suspected(&[0, 99], number(0), NOW),
        world.true_double_vote(&[1, STRANGER], NOW),
    ] {
        world.prove(forged).await;
    }
    // The index of the vote is now said to be another validator's, which has truly signed.
    world.ours.lock()[0].index = None;
    world.ours.lock()[1].index = Some(ValidatorIndex(0));
    world.prove(world.suspected(&[0], number(1), NOW)).await;
    world.ours.lock().remove(0);
    world.prove(world.true_double_vote(&[0], NOW)).await;
    assert_eq!(world.braked(), [false; 2]);
    assert_eq!(world.notes(), "");
}

#[tokio::test]
async fn a_key_that_one_node_makes_up_stops_nobody_though_it_is_the_only_node() {
    for nodes in [1, 2] {
        let world = World::start(nodes, true).await;
        world.chains[0].change(key(STRANGER), |one| one.key = rogue_key());
        world.prove(world.suspected(&[0, STRANGER], 77, NOW)).await;
        assert_eq!(world.braked(), [false; 2]);
        assert!(world.notes().starts_with("slashing not confirmed"), "{}", world.notes());
    }
}

#[tokio::test]
async fn the_only_node_is_enough_where_all_keys_are_from_the_registry() {
    let world = World::start(1, true).await;
    world.prove(world.true_double_vote(&[0, 2], NOW)).await;
    assert_eq!(world.braked(), [true, false]);
}

#[tokio::test]
async fn an_unconfirmed_one_is_proven_in_the_epoch_after_a_second_node_comes() {
    let world = World::start(2, true).await;
    let mut state = ProofState::default();
    world.configure(&[0]).await;
    world.prove_in(&mut state, NOW, vec![world.true_double_vote(&[0, STRANGER], NOW)]).await;
    world.ask().await;
    assert!(world.notes().starts_with("slashing not confirmed"), "{}", world.notes());
    world.configure(&[0, 1]).await;
    world.prove_in(&mut state, NOW, Vec::new()).await;
    assert_eq!(world.braked(), [false; 2]);
    world.prove_in(&mut state, NOW + 1, Vec::new()).await;
    assert_eq!(world.braked(), [true, false]);
    assert!(!world.notes().contains("not confirmed"), "{}", world.notes());
}

#[tokio::test]
async fn a_release_answers_the_double_votes_so_far_and_not_a_later_one_or_a_slashing() {
    let world = World::start(1, true).await;
    world.prove(world.true_double_vote(&[0], NOW - 1)).await;
    let released = world.slashings.release(OWNER).await.unwrap();
    assert_eq!(released.double_voted, [key(0)]);
    assert_eq!(released.slashed, []);
    for (epoch, is_braked) in [(NOW - 1, false), (NOW, false), (NOW + 1, true)] {
        world.prove(world.true_double_vote(&[0], epoch)).await;
        assert_eq!(world.braked(), [is_braked, false], "epoch {epoch}");
    }

    let world = World::start(2, true).await;
    world.prove(world.true_double_vote(&[0], NOW)).await;
    world.slashings.release(OWNER).await.unwrap();
    (0..2).for_each(|node| world.slash(node, NOW));
    world.ask().await;
    assert_eq!(world.slashings.status(&[]).stopped[0].slashed, [key(0).to_string()]);
}

#[tokio::test]
async fn forgeries_use_up_the_budget_of_one_epoch() {
    let world = World::start(1, true).await;
    let mut state = ProofState::default();
    let flood = vec![world.suspected(&[0], number(STRANGER), NOW); BUDGET / double_votes::MIN_COST + 3];
    assert_eq!(world.prove_in(&mut state, NOW, flood).await, 3);
    world.prove_in(&mut state, NOW + 1, vec![world.true_double_vote(&[0], NOW)]).await;
    assert_eq!(world.braked(), [true, false]);
}
