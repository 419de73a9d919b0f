//! Moves from a checkpoint. It does not say when a validator was removed, or whether it ran until then.

use super::*;

const MOVE: &str = "move --keyshares new --days 30 --signer-key-file owner";

#[test]
fn a_move_goes_on_from_a_checkpoint_before_its_removal_and_from_one_after_it() {
    let mut world = World::registered().with_long_slots();
    world.split("new", OWNER, 1, OTHER);
    // Young blocks without receipts are taken to be late, not pruned.
    world.chain.rpc.call("anvil_mine", &json!([110, 0]));
    let before = format!("{MOVE} {}", world.chain.checkpoint());
    world.chain.prune();
    world.chain.refused(&world.with(MOVE), "--checkpoint");
    world.turn_back();
    world.waits(&before, "attested recently");
    assert_eq!(world.changes(), [Some(OWNER), None]);

    world.silence();
    world.mine();
    let after = format!("{MOVE} {}", world.chain.checkpoint());
    world.catch_up();
    world.chain.prune();
    // It may have been liquidated, and rescued with another client.
    world.waits(&after, "1 of 2 full epochs");
    world.rewards(world.beacon.config.epoch() - 2, &[0]);
    world.waits(&after, "to process the removal");
    world.mine();
    world.waits(&after, "it is not known whether the validators attested until their removal");
    world.chain.ok(&format!("{} --max-epochs 0 --trust-removal", world.with(&after)));
    assert_eq!(world.changes(), [Some(OWNER), None, Some(OWNER)]);
}

#[test]
fn a_newer_checkpoint_does_not_end_a_doubt_about_the_removal() {
    let (world, why) = (World::registered().with_long_slots(), "silence before the removal proves nothing");
    world.split("new", OWNER, 1, OTHER);
    world.silence();
    world.chain.ok("validator remove --keyshares keys --signer-key-file owner");
    world.mine();
    let file = world.chain.checkpoint();
    world.mine();
    world.waits(&format!("{MOVE} {file}"), why);
    let register = format!("register --keyshares new --days 30 --signer-key-file owner {file}");
    world.chain.refused(&world.with(&register), why);
    assert_eq!(world.changes(), [Some(OWNER), None]);
}

#[test]
fn a_removal_that_the_client_leaves_out_does_not_end_a_doubt() {
    let mut world = World::registered().with_long_slots();
    world.split("new", OWNER, 1, OTHER);
    world.silence();
    world.chain.ok("validator remove --keyshares keys --signer-key-file owner");
    let removal = world.chain.block();
    world.mine();
    let file = world.chain.checkpoint();
    world.chain.omit(removal);
    let register = world.with(&format!("register --keyshares new --days 30 --signer-key-file owner {file}"));
    world.chain.refused(&register, "silence before the removal proves nothing");
}

#[test]
fn a_registration_is_refused_where_nobody_can_tell_how_the_old_operators_ended() {
    let world = World::registered().with_long_slots();
    world.split("new", OWNER, 1, OTHER);
    world.turn_back();
    world.chain.ok("validator remove --keyshares keys --signer-key-file owner");
    world.silence();
    world.catch_up();
    world.mine();
    let register = world.with("register --keyshares new --days 30 --signer-key-file owner");
    world.chain.refused(&register, "it is not known whether the validators attested until their removal");
    world.rewards(world.beacon.config.epoch() - 4, &[]);
    world.chain.ok(&register);
}

#[test]
fn a_move_from_a_checkpoint_finds_the_other_owner() {
    let mut world = World::registered();
    world.split("new", HEIR, 0, FOUR);
    let file = world.chain.checkpoint();
    world.chain.prune();
    let by = |signer: &str| {
        format!("move --keyshares new --days 30 --trust-removal --signer-key-file {signer} {file}")
    };
    world.silence();
    world.waits(&by("heir"), "has not removed the validators yet");
    world.waits(&by("owner"), "signer of the new owner");
    world.mine();
    world.chain.ok(&world.with(&by("heir")));
    assert_eq!(world.changes(), [Some(OWNER), None, Some(HEIR)]);
}
