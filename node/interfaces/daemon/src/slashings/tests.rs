//! From mock beacon nodes to the vault's brakes, with real signatures. Validator `n` has the index `n`: 0 and
//! 1 are the owner's, 2 is the neighbour's, and the others are strangers.

mod double_votes;

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use beacon::{BeaconNodes, Expectations, HeardSlashing, Settings, SignedMessage, Slashable, Slashing};
use crypto::bls::{self, SecretKey};
use crypto::field::Scalar;
use operator::SlotClock;
use serde_json::{Value, json};
use store::HistoryDb;
use test_support::anvil::network_file;
use test_support::beacon_chain::{BeaconChain, Config, SLOTS_PER_EPOCH};
use test_support::beacon_node::{Answer, PATH_EVENTS, PATH_VALIDATORS};
use test_support::until;
use types::beacon::{AttestationData, BeaconBlockHeader};
use types::{
    ChainRules, Checkpoint, CommitteeIndex, Epoch, NetworkRules, Root, Signable, Slot, ValidatorIndex,
};

use super::proof::Verdict;
use super::watch::{
    MIN_COST, OwnByIndex, OwnValidator, PollState, RECENT_EPOCHS, VALIDATORS_PER_REQUEST, Watch, by_index,
};
use super::*;

const OWNER: Address = Address::repeat_byte(0xaa);
const NEIGHBOUR: Address = Address::repeat_byte(0xbb);
const STRANGER: u64 = 3;
/// The chain's epoch. Its slots are so long that no test sees the next one.
const NOW: u64 = 1_000;
const SECONDS_PER_SLOT: u64 = 60;
const BLOCK: &str = include_str!("../../../../services/beacon/tests/answers/signed_blinded_block.json");

/// The secrets are small numbers, so that the signature of several is that of their sum.
fn secret(number: u64) -> SecretKey {
    SecretKey::from_be_bytes(&alloy_primitives::U256::from(number).to_be_bytes()).unwrap()
}

const fn number(index: u64) -> u64 {
    1 << index
}

fn key(index: u64) -> PublicKeyBytes {
    secret(number(index)).public_key().to_bytes()
}

fn ours(said_slashed: &[u64]) -> Vec<OwnValidator> {
    let own = |(index, owner)| OwnValidator {
        key: key(index),
        index: Some(ValidatorIndex(index)),
        owner,
        is_said_slashed: said_slashed.contains(&index),
    };
    (0..).zip([OWNER, OWNER, NEIGHBOUR]).map(own).collect()
}

struct World {
    chains: Vec<BeaconChain>,
    beacon: BeaconNodes,
    rules: Arc<ChainRules>,
    slashings: Arc<Slashings>,
    watch: Arc<Watch>,
    /// The validators, by the statuses that this node has.
    ours: Arc<Mutex<Vec<OwnValidator>>>,
    is_active: Arc<AtomicBool>,
    _dir: tempfile::TempDir,
}

impl World {
    async fn start(nodes: usize, holds_until_release: bool) -> Self {
        let _already = rustls::crypto::aws_lc_rs::default_provider().install_default();
        let mut config = Config::new(5, SECONDS_PER_SLOT);
        config.genesis_time -= (NOW - 100) * SLOTS_PER_EPOCH * SECONDS_PER_SLOT;
        let mut chains = Vec::new();
        for _ in 0..nodes {
            let chain = BeaconChain::start(config).await;
            for index in 0..5 {
                chain.activate(key(index), Root::ZERO, 0);
            }
            chains.push(chain);
        }
        let urls = chains.iter().map(|chain| chain.url().to_owned()).collect();
        let settings = Settings::new(urls, Duration::from_secs(SECONDS_PER_SLOT));
        let (beacon, spec) = BeaconNodes::connect(&settings, Expectations::default()).await.unwrap();
        let network = NetworkRules::from_toml(&network_file(5, SECONDS_PER_SLOT)).unwrap();
        let rules = Arc::new(ChainRules::new(Arc::new(network), spec).unwrap());
        let (dir, slashings) = (tempfile::tempdir().unwrap(), Arc::new(Slashings::new(holds_until_release)));
        let vault = Vault::open(HistoryDb::open(dir.path()).unwrap(), Arc::clone(&rules)).unwrap();
        slashings.keep_brakes_in(&Arc::new(vault));
        let ours = Arc::new(Mutex::new(ours(&[])));
        let listed = Arc::clone(&ours);
        let list = move || listed.lock().clone();
        let is_active = Arc::new(AtomicBool::new(true));
        let active = Arc::clone(&is_active);
        let may_write = move || active.load(Ordering::Relaxed);
        let clock = SlotClock::new(Arc::clone(&rules));
        let watch = Arc::new(Watch::new(beacon.clone(), clock, Arc::clone(&slashings), list, may_write));
        Self { chains, beacon, rules, slashings, watch, ours, is_active, _dir: dir }
    }

    /// Leaves only these in `beacon.urls`.
    async fn configure(&self, nodes: &[usize]) {
        let urls = nodes.iter().map(|node| self.chains[*node].url().to_owned()).collect();
        let slot = Duration::from_secs(SECONDS_PER_SLOT);
        self.beacon.replace(self.beacon.try_others(&Settings::new(urls, slot), slot).await.unwrap());
    }

    async fn listen(&self) {
        let watch = Arc::clone(&self.watch);
        tokio::spawn(async move { watch.receive().await });
        for chain in &self.chains {
            chain.node.wait_for(PATH_EVENTS, 1).await;
        }
    }

    /// An attestation that names `signers`, signed with this secret.
    fn attestation(&self, signers: &[u64], by: u64, epoch: u64, head: u8) -> SignedMessage {
        let checkpoint = |epoch| Checkpoint { epoch: Epoch(epoch), root: Root::ZERO };
        let data = AttestationData {
            slot: Slot(epoch * SLOTS_PER_EPOCH),
            index: CommitteeIndex(0),
            beacon_block_root: Root::repeat_byte(head),
            source: checkpoint(epoch - 1),
            target: checkpoint(epoch),
        };
        SignedMessage {
            signers: signers.iter().copied().map(ValidatorIndex).collect(),
            message: Slashable::Attestation(data),
            signature: bls::sign(
                &secret(by),
                Signable::Attestation(data).signing_root(data.slot, &self.rules),
            ),
        }
    }

    /// A true double vote of those that are in both lists.
    fn double_vote(&self, first: &[u64], second: &[u64], epoch: u64) -> [SignedMessage; 2] {
        let all = |signers: &[u64]| signers.iter().copied().map(number).sum();
        [self.attestation(first, all(first), epoch, 1), self.attestation(second, all(second), epoch, 2)]
    }

    /// Two blocks in the name of `proposer`, signed by `by`.
    fn double_block(&self, proposer: u64, by: u64) -> Value {
        let [first, second] = [1, 2].map(|body| {
            let message = BeaconBlockHeader {
                slot: Slot(NOW * SLOTS_PER_EPOCH),
                proposer_index: ValidatorIndex(proposer),
                parent_root: Root::ZERO,
                state_root: Root::ZERO,
                body_root: Root::repeat_byte(body),
            };
            let signature = bls::sign(
                &secret(number(by)),
                Signable::Block(message).signing_root(message.slot, &self.rules),
            );
            json!({ "message": message, "signature": signature })
        });
        json!({ "signed_header_1": first, "signed_header_2": second })
    }

    fn tell(&self, node: usize, pair: &Value) {
        self.chains[node].node.send_event(&format!("event: proposer_slashing\ndata: {pair}\n\n"));
    }

    /// `None` if it accuses none of ours anew.
    async fn judge_with(&self, pair: [SignedMessage; 2], ours: &OwnByIndex) -> Option<Verdict> {
        let heard = HeardSlashing { node: None, slashing: Arc::new(Slashing::new(pair).unwrap()) };
        let accused = self.watch.accuse(&heard, ours);
        if accused.is_empty() { None } else { Some(self.watch.check(heard, ours, &accused).await) }
    }

    async fn judge(&self, pair: [SignedMessage; 2]) -> Option<Verdict> {
        self.judge_with(pair, &by_index(ours(&[]))).await
    }

    /// This node says that validator 0 was slashed in this epoch.
    fn slash(&self, node: usize, epoch: u64) {
        *self.ours.lock() = ours(&[0]);
        // The mock's stake is free 256 epochs after the exit, and must be locked for 64 after a slashing.
        self.chains[node]
            .change(key(0), |one| (one.status, one.exit_epoch) = ("exited_slashed", epoch + 64 - 256));
    }

    async fn ask(&self) {
        self.watch.poll(&mut PollState::default()).await;
    }

    /// Whether the owner and the neighbour are stopped.
    fn braked(&self) -> [bool; 2] {
        [OWNER, NEIGHBOUR].map(|owner| self.slashings.is_braked(owner))
    }

    fn notes(&self) -> String {
        reasons(&self.slashings.status(&[])).iter().map(Reason::to_string).collect::<Vec<_>>().join("\n")
    }
}

#[tokio::test]
async fn a_double_vote_in_aggregates_stops_its_owner_and_not_who_signed_beside_it() {
    let world = World::start(2, true).await;
    assert_eq!(world.judge(world.double_vote(&[0, 2, STRANGER], &[STRANGER], NOW)).await, None);
    let pair = || world.double_vote(&[0, 2, STRANGER], &[0, 4], NOW);
    assert_eq!(world.judge(pair()).await, Some(Verdict::Proven));
    assert_eq!(world.braked(), [true, false]);
    assert!(world.notes().contains(&format!("capstan release-brake {OWNER:#x}")), "{}", world.notes());

    assert!(
        world.slashings.release(NEIGHBOUR).await.unwrap_err().to_string().contains("no brake is engaged")
    );
    assert_eq!(world.slashings.release(OWNER).await.unwrap().slashed, [key(0)]);
    world.slashings.found.lock().proven.clear();
    assert_eq!(world.judge(pair()).await, Some(Verdict::Proven), "as after a restart");
    assert_eq!((world.braked(), world.notes()), ([false; 2], String::new()));
    world.judge(world.double_vote(&[1], &[1], NOW)).await;
    assert_eq!(world.braked(), [true, false], "the next slashing");
}

#[tokio::test]
async fn after_a_day_a_slashing_is_reported_and_stops_nobody() {
    let world = World::start(1, true).await;
    let old = world.double_vote(&[0], &[0, STRANGER], NOW - RECENT_EPOCHS - 1);
    assert_eq!(world.judge(old).await, Some(Verdict::Proven));
    assert!(world.slashings.found.lock().proven.contains_key(&key(0)));
    assert_eq!(world.braked(), [false; 2]);
    world.judge(world.double_vote(&[0], &[0], NOW - RECENT_EPOCHS)).await;
    assert_eq!(world.braked(), [true, false], "an old slashing hides no new one");
}

#[tokio::test]
async fn without_the_setting_a_slashing_pauses_its_owner_for_two_whole_epochs() {
    let world = World::start(1, false).await;
    world.judge(world.double_vote(&[0], &[0], NOW)).await;
    assert_eq!(world.braked(), [true, false]);
    assert_eq!(world.slashings.status(&[]).stopped[0].until_epoch, Some(NOW + 3));
    assert!(
        world.notes().contains(&format!("resume by themselves in epoch {}", NOW + 3)),
        "{}",
        world.notes()
    );
    assert!(world.slashings.release(OWNER).await.unwrap_err().to_string().contains("ends by itself"));
    assert_eq!(world.braked(), [true, false]);
}

#[tokio::test]
async fn a_pause_that_is_over_stops_nobody() {
    let world = World::start(1, false).await;
    world.slashings.vault.get().unwrap().pause_owner(OWNER, key(0), Some(Epoch(NOW)));
    assert_eq!((world.braked(), world.notes()), ([false; 2], String::new()));
}

#[tokio::test]
async fn wrong_signatures_and_a_wrong_index_stop_nobody() {
    let world = World::start(1, true).await;
    let honest = || world.attestation(&[0], number(0), NOW, 1);
    for (forged, verdict) in [
        (world.attestation(&[0], number(STRANGER), NOW, 2), Verdict::Forged),
        (world.attestation(&[0, STRANGER], number(STRANGER), NOW, 2), Verdict::Forged),
        (world.attestation(&[0, 99], number(0), NOW, 2), Verdict::UnknownSigner),
    ] {
        assert_eq!(world.judge([honest(), forged.clone()]).await, Some(verdict));
        assert_eq!(world.judge([forged, honest()]).await, Some(verdict));
    }
    // The beacon node has given our validator the index of a stranger that is truly slashed.
    let misled = OwnByIndex::from([(ValidatorIndex(STRANGER), ours(&[])[0])]);
    let pair = world.double_vote(&[STRANGER], &[STRANGER], NOW);
    assert_eq!(world.judge_with(pair, &misled).await, Some(Verdict::Forged));
    world.ask().await;
    assert_eq!((world.braked(), world.notes()), ([false; 2], String::new()));
}

/// With it as a co-signer's key, the secret 77 signs for validator 0 too.
fn rogue_key() -> PublicKeyBytes {
    let (liars, victims) = (secret(77).public_key(), secret(number(0)).public_key());
    let minus_one = Scalar::from(0).minus(Scalar::ONE);
    bls::PublicKey::combine([(&liars, Scalar::ONE), (&victims, minus_one)]).unwrap().to_bytes()
}

#[tokio::test]
async fn a_brake_on_the_word_of_the_only_node_ends_when_its_successor_refutes_it() {
    let world = World::start(2, true).await;
    world.chains[0].change(key(STRANGER), |one| one.key = rogue_key());
    world.configure(&[0]).await;
    world.judge([1, 2].map(|head| world.attestation(&[0, STRANGER], 77, NOW, head))).await;
    world.judge(world.double_vote(&[2, 4], &[2], NOW)).await;
    for (nodes, braked) in [(&[0][..], [true; 2]), (&[0, 1], [true; 2]), (&[1], [false, true])] {
        world.configure(nodes).await;
        world.ask().await;
        assert_eq!(world.braked(), braked, "with the nodes {nodes:?}");
    }
}

#[tokio::test]
async fn a_successor_that_does_not_know_a_co_signer_yet_ends_no_brake() {
    let world = World::start(2, true).await;
    world.chains[1].state().validators.truncate(4);
    world.configure(&[0]).await;
    world.judge(world.double_vote(&[2, 4], &[2], NOW)).await;
    world.configure(&[1]).await;
    world.ask().await;
    assert_eq!(world.braked(), [false, true]);
}

#[tokio::test]
async fn a_key_that_one_node_makes_up_for_a_co_signer_proves_nothing() {
    let world = World::start(2, true).await;
    let rogue = rogue_key();
    world.chains[0].change(key(STRANGER), |one| one.key = rogue);
    let forged = || [1, 2].map(|head| world.attestation(&[0, STRANGER], 77, NOW, head));
    assert_eq!(world.judge(forged()).await, Some(Verdict::Open));
    world.slash(0, NOW);
    world.ask().await;
    assert_eq!(world.braked(), [false; 2]);
    assert!(world.notes().starts_with("slashing not confirmed"), "{}", world.notes());

    world.chains[1].change(key(STRANGER), |one| one.key = rogue);
    assert_eq!(world.judge(forged()).await, Some(Verdict::Proven), "the forgery is a good one");
}

#[tokio::test]
async fn a_status_alone_takes_two_nodes_and_a_recent_slashing() {
    for (epoch, is_braked) in [(NOW - RECENT_EPOCHS, true), (NOW - RECENT_EPOCHS - 1, false)] {
        let world = World::start(3, true).await;
        world.slash(0, NOW);
        world.slash(1, epoch);
        world.ask().await;
        assert_eq!(world.braked(), [false; 2]);
        world.slash(2, epoch);
        world.ask().await;
        assert_eq!(world.braked(), [is_braked, false]);
        assert!(!world.notes().contains("not confirmed"), "{}", world.notes());
    }
}

#[tokio::test]
async fn a_status_that_no_node_answers_about_is_not_confirmed() {
    let world = World::start(1, true).await;
    world.slash(0, NOW);
    world.chains[0].node.set_down(true);
    world.ask().await;
    assert!(world.notes().starts_with("slashing not confirmed"), "{}", world.notes());
}

#[tokio::test]
async fn the_status_of_the_only_node_brakes_once_its_block_is_found() {
    let (world, epoch) = (World::start(1, true).await, NOW - 30);
    world.listen().await;
    world.slash(0, epoch);
    world.ask().await;
    assert_eq!(world.braked(), [false; 2]);
    assert!(world.notes().starts_with("slashing not confirmed"), "{}", world.notes());

    let (mut block, slot) = (serde_json::from_str::<Value>(BLOCK).unwrap(), epoch * SLOTS_PER_EPOCH + 3);
    block["data"]["message"]["slot"] = slot.to_string().into();
    block["data"]["message"]["body"]["proposer_slashings"] = json!([world.double_block(0, 0)]);
    world.chains[0].node.on(&format!("/eth/v1/beacon/blinded_blocks/{slot}"), Answer::ok(&block.to_string()));
    world.ask().await;
    until("the brake is engaged", async || world.braked() == [true, false]).await;
}

#[tokio::test]
async fn a_flood_of_forgeries_silences_its_node_and_no_other() {
    let world = World::start(2, true).await;
    world.listen().await;
    let forged = world.double_block(0, STRANGER);
    (0..(1 << 18) / MIN_COST).for_each(|_| world.tell(0, &forged));
    // True, but no longer checked: the nodes are asked about it.
    world.tell(0, &world.double_block(2, 2));
    let mut rounds = PollState::default();
    // The first round of an epoch asks about all.
    world.watch.poll(&mut rounds).await;
    until("the neighbour's validator is asked about", async || {
        world.watch.poll(&mut rounds).await;
        let asked = world.chains[1].node.seen(PATH_VALIDATORS).split_off(1);
        asked.iter().any(|seen| String::from_utf8_lossy(&seen.body).contains(&key(2).to_string()))
    })
    .await;
    world.tell(1, &world.double_block(1, 1));
    until("the brake is engaged", async || world.braked()[0]).await;
    assert_eq!(
        world.slashings.brakes(),
        [SlashingPause {
            owner: OWNER,
            validator: key(1),
            is_released: false,
            until: None,
            double_vote: None
        }]
    );
}

#[tokio::test]
async fn slashings_that_want_a_second_node_hide_none_that_proves_itself() {
    let world = World::start(2, true).await;
    world.chains[1].change(key(STRANGER), |one| one.key = key(9));
    world.listen().await;
    let [first, second] = world.double_vote(&[0], &[0, STRANGER], NOW).map(|one| {
        let Slashable::Attestation(data) = one.message else { panic!("a block") };
        let signers: Vec<_> = one.signers.iter().map(|index| index.get().to_string()).collect();
        json!({ "attesting_indices": signers, "data": data, "signature": one.signature })
    });
    let pair = json!({ "attestation_1": first, "attestation_2": second });
    for _ in 0..(1 << 18) / MIN_COST {
        world.chains[0].node.send_event(&format!("event: attester_slashing\ndata: {pair}\n\n"));
    }
    until("they are heard", async || world.notes().contains("not confirmed")).await;
    world.tell(0, &world.double_block(2, 2));
    until("the neighbour is stopped", async || world.braked() == [false, true]).await;
}

#[tokio::test]
async fn the_node_that_gives_indices_and_statuses_hides_no_slashing_from_two_others() {
    for index in [Some(ValidatorIndex(0)), Some(ValidatorIndex(STRANGER)), None] {
        let (world, mut rounds) = (World::start(3, true).await, PollState::default());
        world.ours.lock().clear();
        world.watch.poll(&mut rounds).await;
        // The second of the two is a round behind.
        for (node, is_braked) in [(1, false), (2, true)] {
            world.slash(node, NOW);
            *world.ours.lock() = ours(&[]);
            world.ours.lock()[0].index = index;
            world.watch.poll(&mut rounds).await;
            assert_eq!(world.braked(), [is_braked, false], "{index:?}");
        }
    }
}

#[tokio::test]
async fn a_node_that_leaves_out_some_of_many_validators_is_a_witness_for_the_others() {
    let world = World::start(3, true).await;
    world.slash(1, NOW);
    // These are asked about first.
    let more = (0..VALIDATORS_PER_REQUEST).map(|n| {
        let mut key = PublicKeyBytes([0; 48]);
        key.0[40..].copy_from_slice(&u64::try_from(n).unwrap().to_be_bytes());
        OwnValidator { key, index: None, owner: NEIGHBOUR, is_said_slashed: false }
    });
    *world.ours.lock() = ours(&[]).into_iter().chain(more).collect();
    let slashed = json!({ "pubkey": key(0), "slashed": true, "withdrawable_epoch": (NOW + 64).to_string() });
    let second = json!({ "data": [{ "index": "0", "validator": slashed }] }).to_string();
    world.chains[2].node.then(PATH_VALIDATORS, [Answer::Json(504, "{}".to_owned()), Answer::ok(&second)]);
    world.ask().await;
    assert_eq!(world.braked(), [true, false]);
}

#[tokio::test]
async fn without_a_doubt_all_are_asked_about_once_an_epoch_but_never_the_only_node() {
    for (nodes, holds_until_release, questions) in [(2, true, 1), (2, false, 1), (1, true, 0)] {
        let (world, mut rounds) = (World::start(nodes, holds_until_release).await, PollState::default());
        for _ in 0..2 {
            world.watch.poll(&mut rounds).await;
        }
        assert_eq!(world.chains[0].node.seen(PATH_VALIDATORS).len(), questions);
    }
}

#[tokio::test]
async fn the_question_about_all_reports_no_slashing_of_long_ago() {
    let world = World::start(2, true).await;
    (0..2).for_each(|node| world.slash(node, NOW - RECENT_EPOCHS - 1));
    *world.ours.lock() = ours(&[]);
    world.ask().await;
    assert!(world.slashings.found.lock().proven.is_empty());
}

#[tokio::test]
async fn proven_slashings_use_up_no_budget() {
    let world = World::start(1, false).await;
    world.listen().await;
    let pair = world.double_block(0, 0);
    for _ in 0..=(1 << 18) / MIN_COST {
        world.tell(0, &pair);
        until("it is proven", async || world.slashings.found.lock().proven.remove(&key(0)).is_some()).await;
    }
}

#[tokio::test]
async fn a_brake_is_stored_at_once_or_when_the_machine_becomes_active() {
    let world = World::start(1, true).await;
    let stored = || {
        let backup =
            vault::HistoryBackup::from_db(world.slashings.vault.get().unwrap().slashing_db()).unwrap();
        json!(backup)["brakes"].as_array().map_or(0, Vec::len)
    };
    world.judge(world.double_vote(&[0], &[0], NOW)).await;
    assert_eq!(stored(), 1);

    world.is_active.store(false, Ordering::Relaxed);
    world.judge(world.double_vote(&[2], &[2], NOW)).await;
    world.ask().await;
    assert_eq!((stored(), world.braked()), (1, [true; 2]));
    world.is_active.store(true, Ordering::Relaxed);
    world.ask().await;
    assert_eq!(stored(), 2);
}
