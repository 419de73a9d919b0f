//! Nobody pays for shares that land on the wrong side of the fork Glamsterdam.

use std::sync::Arc;
use std::time::Duration;

use common::time::unix_seconds;
use serde_json::{Value, json};
use staking::{
    Address, Candidate, ChainError, Check, Epoch, Error, Funding, Keyshares, LayoutError, Move, NetworkRules,
    OperatorId, Selected, ShareLayout, Signing, Split, Staking, ValidatorKey, Wallet,
};
use test_support::anvil::network_file;
use test_support::beacon_chain::{BeaconChain, Config, ETHER, FAR_FUTURE, credentials};
use test_support::beacon_node::{self, PATH_FINALITY, PATH_SPEC, SPEC};
use test_support::execution::proxy;
use test_support::execution::pruning::Pruning;
use types::rules::Glamsterdam;

use crate::world::{World, account, secret, signing, unwatched};

const DAY: u64 = 86_400;

fn rules(glamsterdam: Glamsterdam, genesis_time: Option<u64>) -> NetworkRules {
    let mut rules = NetworkRules::from_toml(&network_file(31337, 3)).unwrap();
    rules.glamsterdam = glamsterdam;
    rules.genesis_time = genesis_time;
    rules
}

impl World {
    async fn forking_at(&self, time: u64) -> Staking {
        Staking::connect(&self.url, &rules(Glamsterdam::At(Epoch(0)), Some(time))).await.unwrap()
    }

    fn next_block_at(&self, time: u64) {
        self.anvil.rpc.call("evm_setNextBlockTimestamp", &json!([time]));
    }

    fn mine_at(&self, time: u64) {
        self.next_block_at(time);
        self.anvil.rpc.call("anvil_mine", &json!([1]));
    }

    fn block(&self) -> u64 {
        self.anvil.rpc.number("eth_blockNumber", &json!([]))
    }
}

fn for_owner(owner: Address) -> Split {
    Split::new(owner, [1, 2, 3, 4].map(OperatorId))
}

async fn split_as(staking: &Staking, split: &Split, numbers: &[u8]) -> staking::Result<Keyshares> {
    let keys = numbers.iter().map(|number| ValidatorKey::Secret(secret(*number))).collect();
    Ok(staking.split(split, keys).await?.keyshares)
}

async fn split(staking: &Staking, number: u8) -> staking::Result<Keyshares> {
    split_as(staking, &for_owner(account(1)), &[number]).await
}

async fn register(staking: &Staking, shares: &Keyshares, signing: Signing) -> staking::Result<()> {
    staking.register(shares, unwatched(Funding::Nothing), signing).await.map(drop)
}

#[track_caller]
fn refusal<T: std::fmt::Debug>(result: staking::Result<T>) -> LayoutError {
    let Err(Error::Chain(ChainError::Layout(why))) = result else { panic!("{result:?}") };
    why
}

/// What `validator ready` has against the shares of each validator.
async fn faults(staking: &Staking, shares: &Keyshares) -> Vec<Option<String>> {
    let report = staking.check(&Selected::all(shares), &Check::default()).await.unwrap();
    let fault = |one: &Candidate| {
        let finding = one.causes.iter().find(|finding| ["registered", "shares"].contains(&finding.check))?;
        Some(finding.because.clone())
    };
    report.validators.iter().map(fault).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_chains_time_chooses_the_layout_and_earlier_validators_stay() {
    let world = World::with_operators(4).await;
    let fork = unix_seconds() + DAY;
    let staking = world.forking_at(fork).await;
    let old = split(&staking, 1).await.unwrap();
    assert_eq!(old.version(), "v1.2.0");
    register(&staking, &old, signing(1)).await.unwrap();
    let stale = split(&staking, 2).await.unwrap();

    world.mine_at(fork);
    for signing in [signing(1), Signing::new(Wallet::Calldata)] {
        assert_eq!(refusal(register(&staking, &stale, signing).await), LayoutError::WithoutProofs { fork });
    }
    register(&staking, &old, signing(1)).await.unwrap();
    let new = split(&staking, 2).await.unwrap();
    assert_eq!((new.version(), new.shares[0].payload.shares_data.len()), ("v2.0.0", 1696));
    register(&staking, &new, signing(1)).await.unwrap();
    let both = Keyshares::new([old.shares, new.shares].concat(), 0);
    assert_eq!(faults(&staking, &both).await, [None, None]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_call_that_may_land_after_the_fork_is_refused() {
    let world = World::with_operators(5).await;
    let shares = world.split(&[1]).await;
    let before = world.block();
    let now = unix_seconds();
    let near = world.forking_at(now + 200).await;
    assert!(matches!(refusal(split(&near, 1).await), LayoutError::Near { .. }));
    assert!(matches!(refusal(register(&near, &shares, signing(1)).await), LayoutError::Near { .. }));

    // There is time for one transaction, and not for a second one after it.
    let mut spread = for_owner(account(1));
    spread.committees.push([1, 2, 3, 5].map(OperatorId).to_vec());
    let tomorrow = world.forking_at(now + DAY).await;
    let two = split_as(&tomorrow, &spread, &[1, 2]).await.unwrap();
    let mut patient = signing(1);
    patient.wait = Duration::from_hours(13);
    assert!(matches!(refusal(register(&tomorrow, &two, patient).await), LayoutError::Near { .. }));

    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("batch.json");
    let this_week = world.forking_at(now + 6 * DAY).await;
    for wallet in [Wallet::Calldata, Wallet::Safe(file.clone())] {
        let refused = register(&this_week, &shares, Signing::new(wallet)).await;
        assert!(matches!(refusal(refused), LayoutError::Near { .. }));
    }
    assert!(!file.exists());
    let later = world.forking_at(now + 18 * DAY).await;
    register(&later, &shares, Signing::new(Wallet::Safe(file.clone()))).await.unwrap();
    assert!(std::fs::read_to_string(file).unwrap().contains("DO NOT EXECUTE from"));
    assert_eq!(world.block(), before);
}

#[tokio::test(flavor = "multi_thread")]
async fn proofs_are_refused_before_the_fork_and_for_another_contract() {
    let world = World::with_operators(4).await;
    let forked = world.forking_at(0).await;
    let mut shares = split(&forked, 1).await.unwrap();
    let fork = unix_seconds() + DAY;
    for (staking, fork) in [(world.forking_at(fork).await, Some(fork)), (world.staking().await, None)] {
        assert_eq!(refusal(register(&staking, &shares, signing(1)).await), LayoutError::Early { fork });
    }
    shares.shares[0].data.layout = ShareLayout::Proven(staking::network("hoodi").unwrap().deployment());
    assert!(matches!(
        refusal(register(&forked, &shares, signing(1)).await),
        LayoutError::OtherNetwork { .. }
    ));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_registration_that_lands_late_is_reported_and_holds_no_key() {
    let world = World::with_operators(5).await;
    let fork = unix_seconds() + DAY;
    let staking = world.forking_at(fork).await;
    let mut spread = for_owner(account(1));
    spread.committees.push([1, 2, 3, 5].map(OperatorId).to_vec());
    let shares = split_as(&staking, &spread, &[1, 2]).await.unwrap();
    let before = world.block();
    world.next_block_at(fork);
    assert!(matches!(refusal(register(&staking, &shares, signing(1)).await), LayoutError::LandedLate { .. }));
    assert_eq!(world.block(), before + 1, "the second batch is not sent");

    let fault = faults(&staking, &shares).await.remove(0).unwrap();
    assert!(fault.contains("lack the proofs"), "{fault}");
    let again = register(&staking, &shares, signing(1)).await.unwrap_err().to_string();
    assert!(again.contains("nodes skip it"), "{again}");
    let heirs = split_as(&staking, &for_owner(account(2)), &[1]).await.unwrap();
    register(&staking, &heirs, signing(2)).await.unwrap();
    assert_eq!(faults(&staking, &heirs).await, [None]);
}

#[tokio::test(flavor = "multi_thread")]
async fn no_batch_is_sent_once_the_fork_has_come_near() {
    let world = World::with_operators(5).await;
    let fork = unix_seconds() + DAY;
    let staking = world.forking_at(fork).await;
    let mut spread = for_owner(account(1));
    spread.committees.push([1, 2, 3, 5].map(OperatorId).to_vec());
    let shares = split_as(&staking, &spread, &[1, 2]).await.unwrap();
    let before = world.block();
    world.next_block_at(fork - 10);
    assert!(matches!(refusal(register(&staking, &shares, signing(1)).await), LayoutError::Near { .. }));
    assert_eq!(world.block(), before + 1);
    assert_eq!(faults(&staking, &shares).await[0], None);
}

#[derive(Default)]
struct Notes(parking_lot::Mutex<String>);

impl staking::Reporter for Notes {
    fn note(&self, text: std::fmt::Arguments<'_>) {
        self.0.lock().push_str(&text.to_string());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pending_registration_is_not_sped_up_near_the_fork_but_must_be_cancelled() {
    let world = World::with_operators(4).await;
    let shares = world.split(&[1]).await;
    world.anvil.rpc.call("evm_setAutomine", &json!([false]));
    let mut impatient = signing(1);
    impatient.wait = Duration::ZERO;
    register(&world.staking().await, &shares, impatient.clone()).await.unwrap_err();

    let notes = Arc::new(Notes::default());
    let near = world.forking_at(unix_seconds() + 200).await.with_reporter(Arc::<Notes>::clone(&notes));
    impatient.replace_pending = true;
    assert!(matches!(refusal(register(&near, &shares, impatient).await), LayoutError::Near { .. }));
    let told = notes.0.lock().clone();
    assert!(told.contains("cancel it with your wallet"), "{told}");
}

/// A beacon chain in epoch 100, with this date for Gloas and this finalized epoch.
async fn beacon(gloas: u64, finalized: u64) -> BeaconChain {
    let beacon = BeaconChain::start(Config::new(31337, 3)).await;
    let mut spec: Value = serde_json::from_str(SPEC).unwrap();
    for (key, value) in [
        ("SECONDS_PER_SLOT", 3),
        ("SLOT_DURATION_MS", 3000),
        ("DEPOSIT_CHAIN_ID", 31337),
        ("DEPOSIT_NETWORK_ID", 31337),
        ("GLOAS_FORK_EPOCH", gloas),
    ] {
        spec["data"][key] = value.to_string().into();
    }
    beacon.node.on(PATH_SPEC, beacon_node::Answer::ok(&spec.to_string()));
    let point = json!({ "epoch": finalized.to_string(), "root": types::Root::ZERO });
    let finality =
        json!({ "data": { "previous_justified": point, "current_justified": point, "finalized": point } });
    beacon.node.on(PATH_FINALITY, beacon_node::Answer::ok(&finality.to_string()));
    beacon
}

#[tokio::test(flavor = "multi_thread")]
async fn the_fork_moves_with_the_beacon_nodes_date_of_gloas() {
    let world = World::with_operators(4).await;
    let version = async |gloas, finalized| {
        let beacon = beacon(gloas, finalized).await;
        let rules = rules(Glamsterdam::WithGloas(Epoch(90)), Some(beacon.config.genesis_time));
        let staking = Staking::connect(&world.url, &rules).await.unwrap();
        let staking = staking.with_beacon_node(beacon.url()).await.unwrap();
        split(&staking, 1).await.map(|shares| shares.version().to_owned())
    };
    assert_eq!(version(90, 98).await.unwrap(), "v2.0.0");
    assert_eq!(version(1_000, 98).await.unwrap(), "v1.2.0");
    assert!(matches!(refusal(version(u64::MAX, 88).await), LayoutError::Unconfirmed { .. }));
    assert_eq!(version(u64::MAX, 98).await.unwrap(), "v1.2.0");
}

#[tokio::test(flavor = "multi_thread")]
async fn without_a_beacon_node_the_blocks_must_confirm_the_expected_date() {
    let world = World::with_operators(4).await;
    let rules = rules(Glamsterdam::WithGloas(Epoch(0)), Some(unix_seconds() - DAY));
    let with_slot_number = async |slot_number: Value| {
        let rpc = world.anvil.rpc;
        let (url, _) = proxy::before(rpc, move |method, params| {
            let mut block = (method == "eth_getBlockByNumber").then(|| rpc.call(method, params))?;
            block.as_object_mut()?.insert("slotNumber".to_owned(), slot_number.clone());
            Some(block)
        });
        Staking::connect(&url, &rules).await.unwrap()
    };
    let forked = with_slot_number(json!("0x1")).await;
    let shares = split(&forked, 1).await.unwrap();
    assert_eq!(shares.version(), "v2.0.0");

    let postponed = with_slot_number(Value::Null).await;
    let refused = register(&postponed, &shares, signing(1)).await;
    assert!(matches!(refusal(refused), LayoutError::Unconfirmed { .. }));
    assert!(matches!(refusal(split(&postponed, 1).await), LayoutError::Unconfirmed { .. }));
    register(&forked, &shares, signing(1)).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_history_client_dates_the_registrations_in_pruned_blocks() {
    let mut world = World::with_operators(4).await;
    let fork = unix_seconds() + DAY;
    let whole = world.forking_at(fork).await;
    let history_urls = vec![world.url.parse().unwrap()];
    let client = world.behind_a_faulty_client();
    let pruned = async || {
        world.anvil.rpc.call("anvil_mine", &json!([4]));
        *client.pruned_below.lock().unwrap() = Some((Pruning::Geth, world.block()));
        world.forking_at(fork).await.with_history_urls(history_urls.clone())
    };
    let old = split(&whole, 1).await.unwrap();
    register(&whole, &old, signing(1)).await.unwrap();
    pruned().await.exit(&Selected::all(&old), Signing::new(Wallet::Calldata)).await.unwrap();

    world.mine_at(fork);
    let new = split(&whole, 2).await.unwrap();
    register(&whole, &new, signing(1)).await.unwrap();
    let both = Keyshares::new([old.shares, new.shares].concat(), 0);
    pruned().await.exit(&Selected::all(&both), Signing::new(Wallet::Calldata)).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_move_that_may_cross_the_fork_removes_nothing() {
    let world = World::with_operators(4).await;
    let staking = Staking::connect(&world.url, &rules(Glamsterdam::At(Epoch(128)), None)).await.unwrap();
    assert_eq!(refusal(split(&staking, 1).await), LayoutError::Undated);

    // 28 epochs are enough for a registration, but not for a removal and the wait before it.
    let beacon = beacon(u64::MAX, 98).await;
    let staking = staking.with_beacon_node(beacon.url()).await.unwrap();
    register(&staking, &split(&staking, 1).await.unwrap(), signing(1)).await.unwrap();
    let mut moving = for_owner(account(1));
    moving.is_moving = true;
    let shares = split_as(&staking, &moving, &[1]).await.unwrap();
    let before = world.block();
    let mut how = Move::new(Funding::Nothing);
    how.max_epochs = 0;
    assert!(matches!(refusal(staking.move_to(&shares, how, signing(1)).await), LayoutError::Near { .. }));
    assert_eq!(world.block(), before);
}

/// A registered validator, and shares to move it with, 15 days before the fork.
struct Moving {
    world: World,
    beacon: BeaconChain,
    staking: Staking,
    notes: Arc<Notes>,
    shares: Keyshares,
    fork: u64,
}

impl Moving {
    async fn start() -> Self {
        let world = World::with_operators(4).await;
        let beacon = beacon(u64::MAX, 98).await;
        let epoch = 100 + 15 * DAY / 24;
        let fork = beacon.config.genesis_time + epoch * 24;
        let notes = Arc::new(Notes::default());
        let staking = Staking::connect(&world.url, &rules(Glamsterdam::At(Epoch(epoch)), None)).await;
        let staking = staking.unwrap().with_beacon_node(beacon.url()).await.unwrap();
        let staking = staking.with_reporter(Arc::<Notes>::clone(&notes));
        register(&staking, &split(&staking, 1).await.unwrap(), signing(1)).await.unwrap();
        let shares = split_for_a_move(&staking).await;
        Self { world, beacon, staking, notes, shares, fork }
    }

    /// Removes the validator at this time, and lets its operators read that.
    async fn remove_at(&self, time: u64) {
        self.world.next_block_at(time);
        let named = Selected::all(&self.shares);
        self.staking.remove_live(&named, signing(1)).await.unwrap();
        self.world.anvil.rpc.call("anvil_mine", &json!([8]));
    }

    /// Runs the move without waiting, and returns what is left to do.
    async fn run(&self, signing: Signing) -> staking::Result<Option<String>> {
        let mut how = Move::new(Funding::Nothing);
        how.register.allow_short_runway = true;
        how.max_epochs = 0;
        how.proposal_epochs = 0;
        how.allow_pending = true;
        how.trust_removal = true;
        Ok(self.staking.move_to(&self.shares, how, signing).await?.next)
    }

    /// The name of the batch that a run writes for a Safe.
    async fn batch_name(&self) -> String {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("batch.json");
        let next = self.run(Signing::new(Wallet::Safe(file.clone()))).await.unwrap();
        let batch = std::fs::read(file).unwrap_or_else(|_| panic!("no batch: {next:?}"));
        serde_json::from_slice::<Value>(&batch).unwrap()["meta"]["name"].to_string()
    }
}

async fn split_for_a_move(staking: &Staking) -> Keyshares {
    let mut moving = for_owner(account(1));
    moving.is_moving = true;
    split_as(staking, &moving, &[1]).await.unwrap()
}

fn date(unix_seconds: u64) -> String {
    common::time::iso8601(unix_seconds * 1000).replace(".000", "")
}

#[tokio::test(flavor = "multi_thread")]
async fn the_signers_of_a_safe_see_the_deadline_of_a_removal() {
    let moving = Moving::start().await;
    let name = moving.batch_name().await;
    let last = date(moving.fork - 7 * DAY - 10 * 24);
    assert!(moving.notes.0.lock().contains(&format!("reject the removal if it is not executed by {last}")));
    assert!(name.contains("remove") && name.contains(&format!("DO NOT EXECUTE from {last} on")), "{name}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_safe_registers_removed_validators_until_the_last_day() {
    let moving = Moving::start().await;
    moving.remove_at(moving.fork - 6 * DAY).await;
    let name = moving.batch_name().await;
    let warning = format!("DO NOT EXECUTE from {} on", date(moving.fork));
    assert!(name.contains("register") && name.contains(&warning), "{name}");

    // Epochs later it may run outside SSV, and then loses nothing by a refusal.
    moving.world.anvil.rpc.call("anvil_mine", &json!([40]));
    let key = moving.shares.shares[0].data.public_key;
    for key in [key, secret(9).public_key().to_bytes()] {
        moving.beacon.activate(key, credentials(1, account(1)), 32 * ETHER);
        moving.beacon.change(key, |one| one.live = 0..FAR_FUTURE);
    }
    let unsent = || Signing::new(Wallet::Calldata);
    assert!(matches!(refusal(moving.run(unsent()).await), LayoutError::Near { .. }));
    moving.beacon.change(key, |one| one.live = 0..1);
    moving.run(unsent()).await.unwrap();

    moving.world.mine_at(moving.fork - DAY);
    assert!(matches!(refusal(moving.run(unsent()).await), LayoutError::Near { .. }));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_move_that_the_fork_overtakes_ends_with_new_shares() {
    let mut moving = Moving::start().await;
    let fork = moving.fork;
    moving.remove_at(fork - 100).await;
    assert!(matches!(refusal(moving.run(signing(1)).await), LayoutError::Near { .. }));
    assert!(moving.notes.0.lock().contains("the validators are offline"));

    moving.world.mine_at(fork);
    assert_eq!(refusal(moving.run(signing(1)).await), LayoutError::WithoutProofs { fork });
    moving.shares = split_for_a_move(&moving.staking).await;
    assert_eq!(moving.run(signing(1)).await.unwrap(), None);
    let registered = moving.world.block();
    assert_eq!(moving.run(signing(1)).await.unwrap(), None);
    assert_eq!(moving.world.block(), registered);
    assert_eq!(faults(&moving.world.forking_at(fork).await, &moving.shares).await, [None]);
}
