//! Validators that are at work get neither a second signer nor none. The scenario `moves` of the local
//! network does it with real operators.

mod duties;
mod from_checkpoint;

use contracts_abi::call::validator::{Assignment, register};
use contracts_abi::{Cluster, ClusterRef, Generation};
use test_support::beacon_chain::{BeaconChain, Config, ETHER, FAR_FUTURE, PATH_LIVENESS, credentials};
use test_support::beacon_node::{Answer, PATH_FINALITY};
use test_support::http::background;

use super::ready::expect;
use super::stake::key;
use super::*;

/// Its key is in the file `heir`.
const HEIR: Address = address!("0x3C44CdDdB6a900fa2b585dd299e03d12FA4293BC");
const WITNESS: u64 = 9;

/// Slots of a second, and the first validator at work beside a stranger's.
struct World {
    chain: Chain,
    beacon: BeaconChain,
}

impl World {
    fn start() -> Self {
        // In slots so short, a busy machine misses the half second for a sync report, or asks for the
        // previous epoch when it is too old. The command then rightly gives up, and its user would run it
        // again.
        let chain = Chain { reruns: 4, ..Chain::start(&[]) };
        let beacon = background(BeaconChain::start(Config::new(31337, 1)));
        chain.place.write("network.toml", &network_file(31337, 1), 0o600);
        chain.place.write("heir", KEYS[2], 0o600);
        chain.keyshares("keys", &[FOUR]);
        for n in [0, WITNESS] {
            beacon.activate(key(n), credentials(1, OWNER), 32 * ETHER);
            beacon.change(key(n), |one| one.live = 0..FAR_FUTURE);
        }
        Self { chain, beacon }.justifying(1)
    }

    /// The justified epoch lies so far back. Nothing is final.
    fn justifying(self, back: u64) -> Self {
        let config = self.beacon.config;
        let answer = move |_: &_| {
            let [old, new] = [0, config.epoch() - back]
                .map(|epoch| json!({ "epoch": epoch.to_string(), "root": types::Root::ZERO }));
            let data = json!({ "previous_justified": old, "current_justified": new, "finalized": old });
            Answer::ok(&json!({ "data": data }).to_string())
        };
        self.beacon.node.on(PATH_FINALITY, Answer::By(std::sync::Arc::new(answer)));
        self
    }

    /// Four more strangers, of whom one is on another branch: four in five attest.
    fn with_a_fifth_absent(self) -> Self {
        for n in WITNESS + 1..=WITNESS + 4 {
            self.beacon.activate(key(n), credentials(1, OWNER), 32 * ETHER);
            self.beacon.change(key(n), |one| one.live = 0..if n == WITNESS + 1 { 1 } else { FAR_FUTURE });
        }
        self
    }

    fn registered() -> Self {
        let world = Self::start();
        world.chain.ok(REGISTER);
        world
    }

    /// The same where an epoch has just begun, and outlasts the test.
    fn with_long_slots(self) -> Self {
        let beacon = background(BeaconChain::start(Config::new(31337, 12)));
        beacon.state().validators = self.beacon.state().validators.clone();
        self.chain.place.write("network.toml", &network_file(31337, 12), 0o600);
        Self { beacon, ..self }.justifying(1)
    }

    /// Writes new shares of the first validator.
    fn split(&self, file: &str, owner: Address, nonce: u64, ids: [usize; 4]) {
        let operators = ids.map(|id| OPERATORS[id - 1].clone());
        let item = Committee { owner, operators: &operators, layout: ShareLayout::Plain }
            .split(&secret(0), nonce, &mut rand::rng())
            .unwrap();
        Keyshares::new(vec![item], 0).write(&self.chain.place.path(file)).unwrap();
    }

    /// The operators here have no other validators. Their part in a move is tested in `operators`.
    fn with(&self, words: &str) -> String {
        let waiver = if words.starts_with("move --keyshares") { "--trust-operators" } else { "" };
        format!("validator {words} {waiver} --beacon-url {}", self.beacon.url())
    }

    /// A move that takes one look, and is not complete for this reason.
    #[track_caller]
    fn waits(&self, words: &str, reason: &str) {
        let told = self.chain.ends(3, &format!("{} --max-epochs 0", self.with(words)));
        assert!(told["next"].to_string().contains(reason), "{told}");
    }

    /// Its signer stopped long ago.
    fn silence(&self) {
        self.beacon.change(key(0), |one| one.live = 0..1);
    }

    /// As [`Self::turn_back`], and the blocks show that every validator attested until then.
    fn turn_back_at_work(&self) {
        let before = self.beacon.config.epoch();
        self.turn_back();
        // An epoch may begin meanwhile.
        for epoch in [before - 4, before - 3] {
            self.rewards(epoch, &[]);
        }
    }

    /// The next blocks are made three epochs ago.
    fn turn_back(&self) {
        let config = self.beacon.config;
        let time = config.genesis_time + (config.epoch() - 3) * 8 * config.seconds_per_slot;
        self.chain.rpc.call("evm_setTime", &json!([time]));
    }

    /// A block is made now: an execution client that stays behind is refused.
    fn catch_up(&self) {
        self.chain.rpc.call("evm_setTime", &json!([common::time::unix_seconds()]));
        self.chain.rpc.call("anvil_mine", &json!([1]));
    }

    /// What the blocks hold of an epoch, for validators 0 to 5.
    fn rewards(&self, epoch: u64, absent: &[usize]) {
        let one = |index| {
            let gwei = if absent.contains(&index) { "-9" } else { "9" };
            json!({ "validator_index": index.to_string(), "source": gwei, "target": gwei })
        };
        let answer = json!({ "data": { "total_rewards": Vec::from_iter((0..6).map(one)) } });
        self.beacon
            .node
            .on(&format!("/eth/v1/beacon/rewards/attestations/{epoch}"), Answer::ok(&answer.to_string()));
    }

    fn mine(&self) {
        self.chain.rpc.call("anvil_mine", &json!([8]));
    }

    /// The owners that the validator was added for, and `None` for each removal.
    fn changes(&self) -> Vec<Option<Address>> {
        let change = |event: RegistryEvent| {
            if let RegistryEvent::ValidatorAdded { owner, .. } = event {
                return Some(Some(owner));
            }
            matches!(event, RegistryEvent::ValidatorRemoved { .. }).then_some(None)
        };
        self.chain.events().into_iter().filter_map(change).collect()
    }
}

#[test]
fn a_live_validator_is_neither_registered_nor_removed_unless_told() {
    let world = World::start();
    let (register, remove) = (
        world.with(&REGISTER["validator ".len()..]),
        world.with("remove --keyshares keys --signer-key-file owner"),
    );
    world.chain.refused(&register, "attested recently");
    world.chain.ok(&format!("{register} --allow-live"));
    world.chain.refused(&remove, "has not exited");
    world.beacon.change(key(0), |one| one.status = "exited_unslashed");
    world.chain.ok(&remove);
}

#[test]
fn a_key_is_held_by_the_first_owner_that_has_its_signature() {
    let world = World::start();
    // A stranger registers the owner's shares, which are not signed for him.
    let shares =
        Keyshares::read(&world.chain.place.path("keys")).unwrap().shares.remove(0).payload.shares_data;
    let to = ClusterRef { operator_ids: vec![1, 2, 3, 4], cluster: Cluster::NEW };
    let call = register(
        Generation::V2,
        Assignment { public_key: key(0).0.to_vec(), shares: shares.to_vec() },
        to,
        U256::from(10u64.pow(18)),
    );
    assert!(world.chain.transact(json!({ "from": OPERATOR, "to": CONTRACT, "data": hex::encode_prefixed(call.calldata), "value": call.value })));
    world.chain.ok(REGISTER);

    world.split("second", HEIR, 0, FOUR);
    let second = "validator register --keyshares second --amount 1eth --signer-key-file heir";
    world.chain.refused(second, "registered by another owner");
    world.chain.ok(&format!("{second} --ignore-other-owner"));
    world.chain.ok("validator remove --keyshares keys --signer-key-file owner");
    world.chain.refused(second, "so nodes ignore it");
    expect(&world.chain, 1, "validator ready --keyshares second", "so nodes ignore it");
}

#[test]
fn a_move_into_ssv_waits_for_two_silent_epochs() {
    let (world, words) = (World::start(), "move --keyshares keys --days 30 --signer-key-file owner");
    world.waits(words, "stop that validator client");
    world.beacon.change(key(WITNESS), |one| one.live = 0..1);
    world.silence();
    world.chain.refused(&world.with(words), "liveness check inconclusive");
    assert_eq!(world.changes(), []);

    let last = world.beacon.config.epoch();
    world.beacon.change(key(WITNESS), |one| one.live = 0..FAR_FUTURE);
    world.beacon.change(key(0), |one| one.live = 0..last + 1);
    world.chain.ok(&world.with(words));
    assert!(world.beacon.config.slot() >= (last + 3) * 8 - 1);
    world.chain.ok(&world.with(words));
    assert_eq!(world.changes(), [Some(OWNER)]);
}

#[test]
fn an_epoch_that_is_too_old_for_liveness_is_read_from_the_rewards() {
    let (world, words) = (World::start(), "move --keyshares keys --days 30 --signer-key-file owner");
    let world = world.with_long_slots();
    world.silence();
    let rewards = |own: &str| {
        let one = |index: &str, gwei| json!({ "validator_index": index, "source": gwei, "target": gwei });
        let answer = json!({ "data": { "total_rewards": [one("0", own), one("1", "9")] } });
        world.beacon.node.on("/eth/v1/beacon/rewards/attestations/", Answer::ok(&answer.to_string()));
    };
    rewards("0");
    world.waits(words, "1 of 2 full epochs");
    rewards("-9");
    world.chain.ok(&format!("{} --max-epochs 0", world.with(words)));
}

#[test]
fn nothing_is_removed_for_a_move_that_cannot_end() {
    let world = World::registered();
    let words = |more: &str| world.with(&format!("move --keyshares new {more} --signer-key-file owner"));
    world.split("new", OWNER, 1, OTHER);
    world.chain.refused(&words(""), "InsufficientBalance");
    let told = world.chain.ends(3, &words("--days 29")).to_string();
    assert!(told.contains("the runway will be 29 days"), "{told}");
    world.chain.refused(&words("--amount 99999eth"), "insufficient funds");
    world.chain.ok("operator private --id 5 --signer-key-file operator");
    world.chain.refused(&words("--days 30"), "has not whitelisted");
    world.split("late", OWNER, 2, FOUR);
    world.chain.refused(&words("--days 30").replace("new", "late"), "next nonce is 1");
    std::fs::remove_file(world.chain.place.path("new")).unwrap();
    world.split("new", OWNER, 1, FOUR);
    world.chain.rpc.call("anvil_setBalance", &json!([OWNER, "0x1"]));
    world.chain.refused(&words(""), "insufficient funds");
    world.chain.rpc.call("anvil_setBalance", &json!([OWNER, U256::from(10u64.pow(19))]));
    world.beacon.change(key(WITNESS), |one| one.live = 0..1);
    world.chain.refused(&words("--days 30"), "liveness check inconclusive");
    world.beacon.node.on(PATH_LIVENESS, Answer::Json(400, "{}".to_owned()));
    world.chain.refused(&words("--days 30"), "liveness");
}

#[test]
fn a_move_to_other_operators_goes_on_where_it_stopped() {
    let (world, words) = (World::registered(), "move --keyshares new --days 30 --signer-key-file owner");
    world.split("new", OWNER, 1, OTHER);
    world.turn_back_at_work();
    world.waits(words, "attested recently");
    world.silence();
    world.waits(words, "to process the removal");
    assert_eq!(world.changes(), [Some(OWNER), None]);
    world.mine();
    world.chain.ok(&world.with(words));
    assert_eq!(world.changes(), [Some(OWNER), None, Some(OWNER)]);
    // The old file is of no use any more, and must not undo the move.
    world.chain.refused(&world.with(&words.replace("new", "keys")), "next nonce is 2");
}

#[test]
fn a_move_that_has_removed_its_validator_ends_although_the_contract_was_upgraded() {
    use super::outdated::{compiled, upgrade};
    let world = World::registered();
    let words = "move --keyshares new --days 30 --signer-key-file owner";
    world.split("new", OWNER, 1, OTHER);
    world.turn_back_at_work();
    world.waits(words, "attested recently");
    upgrade(&world.chain, &compiled("v2.0.0-dev"), &compiled("v2.0.1-dev"));
    world.silence();
    world.mine();
    let notes = world.chain.notes(&world.with(words));
    assert!(notes.contains("unknown version v2.0.1-dev"), "{notes}");
    assert_eq!(world.changes(), [Some(OWNER), None, Some(OWNER)]);
}

/// The old operators follow a minority branch. On the main chain, which justifies, the validator looks
/// offline.
#[test]
fn silence_that_began_before_the_removal_proves_nothing() {
    for world in [World::registered().with_a_fifth_absent(), World::registered()] {
        let (world, why) = (world.with_long_slots(), "silence before the removal proves nothing");
        let words = "move --keyshares new --days 30 --signer-key-file owner";
        world.split("new", OWNER, 1, OTHER);
        world.silence();
        world.chain.refused(&world.with(words), why);
        world.chain.refused(&world.with("move --out --keyshares keys --signer-key-file owner"), why);
        assert_eq!(world.changes(), [Some(OWNER)]);

        let remove = world.with("remove --keyshares keys --allow-live --signer-key-file owner");
        assert!(world.chain.notes(&remove).contains(why));
        world.mine();
        let told = world.chain.ends(3, &world.with(words));
        assert!(told["next"].to_string().contains(why), "{told}");
        let register = world.with("register --keyshares new --days 30 --signer-key-file owner");
        world.chain.refused(&register, why);
        assert_eq!(world.changes(), [Some(OWNER), None]);
        world.chain.ok(&format!("{register} --allow-live"));
    }
}

#[test]
fn nothing_is_removed_while_the_chain_may_be_split() {
    let (world, words) = (World::registered(), "move --keyshares new --days 30 --signer-key-file owner");
    world.split("new", OWNER, 1, OTHER);
    let world = world.justifying(3);
    world.chain.refused(&world.with(words), "the chain is not justifying");
    let world = world.justifying(2).with_a_fifth_absent();
    world.chain.refused(&world.with(words), "participation is low (80 %");
    assert_eq!(world.changes(), [Some(OWNER)]);
}

#[test]
fn a_move_warns_where_the_new_operators_will_wait_for_blocks() {
    for (empty, warns) in [(0, false), (14, true)] {
        let world = World::registered().with_long_slots();
        world.split("new", OWNER, 1, OTHER);
        world.chain.rpc.call("anvil_mine", &json!([130 - empty, 12]));
        world.chain.rpc.call("anvil_mine", &json!([empty, 24]));
        // So the move ends before the removal.
        world.silence();
        let words = world.with("move --keyshares new --days 30 --signer-key-file owner");
        let told = Ended::of(world.chain.command(&words).output().unwrap()).stderr;
        assert!(told.contains("step: removing"), "{told}");
        assert_eq!(told.contains("the chain lacks blocks"), warns, "{told}");
    }
}

/// The validator attested to the last, and the removal is in the first block that the old operators do not
/// have.
#[test]
fn a_split_that_begins_with_the_removal_holds_the_registration_up() {
    let world = World::registered().with_long_slots();
    let (words, now) =
        ("move --keyshares new --days 30 --signer-key-file owner", world.beacon.config.epoch());
    world.split("new", OWNER, 1, OTHER);
    world.turn_back();
    world.waits(words, "attested recently");
    world.silence();
    let world = world.with_a_fifth_absent();
    world.rewards(now - 4, &[]);
    world.rewards(now - 2, &[0, 2]);
    world.catch_up();
    world.mine();
    world.waits(words, "participation is low");
    let register = world.with("register --keyshares new --days 30 --signer-key-file owner");
    world
        .chain
        .refused(&register, &format!("validator {} was removed recently, and participation is low", key(0)));

    world.beacon.change(key(WITNESS + 1), |one| one.live = 0..FAR_FUTURE);
    let world = world.justifying(3);
    world.waits(words, "the chain is not justifying");
    world.chain.refused(&register, "the chain is not justifying");
    let world = world.justifying(1);
    world.chain.ok(&format!("{} --max-epochs 0", world.with(words)));
    assert_eq!(world.changes(), [Some(OWNER), None, Some(OWNER)]);
}

#[test]
fn a_move_to_another_owner_takes_both_signers() {
    let world = World::registered();
    world.split("new", HEIR, 0, FOUR);
    let by = |signer: &str| format!("move --keyshares new --days 30 --trust-removal {signer}");
    world.silence();
    world.waits(&by("--signer-key-file heir"), "has not removed the validators yet");
    world.chain.refused(&world.with(&by("--signer-key-file operator")), "the owner is 0x7099");
    world.waits(&by(&format!("--safe-batch remove.json --from {OWNER}")), "execute the calls");
    assert!(world.chain.execute("remove.json"));
    world.waits(&by("--signer-key-file owner"), "signer of the new owner");
    world.mine();
    world.chain.ok(&world.with(&by("--signer-key-file heir")));
    assert_eq!(world.changes(), [Some(OWNER), None, Some(HEIR)]);
}

#[test]
fn a_move_out_ends_only_when_the_operators_have_stopped() {
    let (world, words) = (World::start(), "move --out --keyshares keys --signer-key-file owner");
    world.chain.refused(&world.with(words), "is not registered");
    world.chain.ok(REGISTER);
    world.turn_back_at_work();
    world.waits(words, "attested recently");
    assert_eq!(world.changes(), [Some(OWNER), None]);
    world.silence();
    world.mine();
    let told = world.chain.ends(3, &format!("{} --max-epochs 2", world.with(words)));
    assert!(told["next"].to_string().contains("not finalizing"), "{told}");
    assert_eq!(world.chain.ok(&format!("{} --allow-unfinalized", world.with(words)))["next"], Value::Null);
}

#[test]
fn a_validator_that_is_not_active_yet_cannot_be_seen_to_be_silent() {
    let (world, words) = (World::start(), "move --keyshares keys --days 30 --signer-key-file owner");
    world.beacon.change(key(0), |one| (one.status, one.activation_epoch) = ("pending_queued", FAR_FUTURE));
    world.chain.refused(&world.with(words), "--allow-pending");
    world.chain.ok(&format!("{} --allow-pending", world.with(words)));
}

#[test]
fn nor_can_one_that_left_its_operators_some_time_ago() {
    let world = World::registered().with_long_slots();
    world.beacon.change(key(0), |one| (one.status, one.activation_epoch) = ("pending_queued", FAR_FUTURE));
    world.chain.ok("validator remove --keyshares keys --signer-key-file owner");
    world.split("new", OWNER, 1, OTHER);
    world.chain.rpc.call("anvil_mine", &json!([33]));
    let words = "move --keyshares new --days 30 --signer-key-file owner --max-epochs 0";
    world.chain.refused(&world.with(words), "--allow-pending");
    assert_eq!(world.changes(), [Some(OWNER), None]);
}

/// Its owner may have rescued it with a client of his own.
#[test]
fn a_validator_of_a_liquidated_cluster_takes_two_silent_epochs() {
    let world = World::registered();
    world.chain.ok("cluster liquidate --operators 1,2,3,4 --signer-key-file owner");
    world.split("new", OWNER, 1, OTHER);
    let world = world.with_long_slots();
    world.silence();
    world.waits("move --keyshares new --days 30 --signer-key-file owner", "1 of 2 full epochs");
}

#[test]
fn a_safe_moves_no_more_than_it_can_sign_in_one_round() {
    let world = World::start();
    world.chain.keyshares("many", &[FOUR; 81]);
    let told = world.chain.ends(2, &world.with("move --keyshares many --days 30 --safe-batch out.json"));
    assert!(told.to_string().contains("one at a time"), "{told}");
}
