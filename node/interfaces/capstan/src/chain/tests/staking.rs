//! The whole way of a staker: register operators, split keys, register them, read the chain.

use std::sync::atomic::Ordering;

use ::staking::chain::bulk::BatchOutcome;
use ::staking::chain::history::History;
use ::staking::chain::{Outcome, Proof};
use contracts_abi::{RegistryEvent, decode, topic};
use crypto::keystore::encrypt_operator_key;
use crypto::owner_nonce;
use crypto::shamir::{self, Share};
use types::{PublicKeyBytes, SignatureBytes};

use super::*;

const FOUR: [u64; 4] = [1, 2, 3, 4];

fn key(number: u8) -> PublicKeyBytes {
    secret(number).public_key().to_bytes()
}

/// What the chain says of registered validators: key and shares, in order.
async fn added(world: &World) -> Vec<(Vec<u8>, Vec<u8>)> {
    let topics = vec![vec![topic("ValidatorAdded").unwrap()]];
    let found = world.registry().await.logs(&topics, Proof::Whole).await.unwrap();
    let events = found.logs.iter().map(|log| decode(&log.topics, &log.data).unwrap().unwrap());
    let shares = |event| {
        let RegistryEvent::ValidatorAdded { public_key, shares, .. } = event else { panic!("{event:?}") };
        (public_key, shares)
    };
    events.map(shares).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn operators_can_sign_for_what_was_split_and_registered() {
    let world = World::with_operators(4).await;
    std::fs::create_dir(world.path("keys")).unwrap();
    // By name: key 3 comes first.
    world.keystore("keys/a.json", 3);
    world.keystore("keys/b.json", 1);
    world.keystore("single.json", 2);
    world.write("keys/readme.txt", "not a keystore", 0o644);

    let split = world.split(&["keys", "single.json"], &[4, 2, 1, 3], "keyshares.json").await.unwrap();
    let nonces: Vec<_> = split.validators.iter().map(|v| (v.public_key, v.owner_nonce)).collect();
    assert_eq!(nonces, [(key(3), 0), (key(1), 1), (key(2), 2)]);
    assert_eq!(split.operators.iter().map(|id| id.get()).collect::<Vec<_>>(), FOUR);

    let registered = world.register("keyshares.json").await.unwrap();
    assert_eq!((registered.owner, registered.already_registered), (account(1), 0));
    let [BatchOutcome { batch, outcome: Outcome::Sent { .. } }] = &registered.bulk.transactions[..] else {
        panic!("one transaction for all: {registered:?}");
    };
    assert_eq!(batch.validators, [key(3), key(1), key(2)]);

    for (nonce, (public_key, shares)) in (0..).zip(added(&world).await) {
        let validator = PublicKeyBytes::try_from(public_key.as_slice()).unwrap();
        let signature = SignatureBytes::try_from(&shares[..96]).unwrap();
        assert!(owner_nonce::verify(&validator, &signature, &account(1), nonce), "{nonce}");
        let share = |i: usize| {
            let key = PublicKeyBytes::try_from(&shares[96 + i * 48..][..48]).unwrap();
            let text = &shares[96 + 4 * 48 + i * 256..][..256];
            Share { operator: OperatorId(FOUR[i]), secret: OPERATORS[i].decrypt_share(text, &key).unwrap().0 }
        };
        let recovered = shamir::combine(&[share(3), share(0), share(2)]).unwrap();
        assert_eq!(recovered.public_key().to_bytes(), validator);
    }
}

/// Two files made before either is registered have nonces that follow each other, and are taken in that order
/// only.
#[tokio::test(flavor = "multi_thread")]
async fn two_files_can_be_split_before_the_first_is_registered() {
    let world = World::with_operators(4).await;
    for number in 1..=3 {
        world.keystore(&format!("{number}.json"), number);
    }
    world.split(&["1.json", "2.json"], &FOUR, "first.json").await.unwrap();
    let mut second = world.split_args(&["3.json"], &FOUR, "second.json");
    second.first_nonce = Some(2);
    let split = validator_split::split(&second, OUT).await.unwrap();
    assert_eq!((split.validators[0].owner_nonce, split.registrations_before), (2, 2));
    assert!(split.to_string().contains("after exactly 2 other registrations"), "{split}");

    let early = format!("{:#}", world.register("second.json").await.unwrap_err());
    assert!(early.contains("First register the 2 validators with the preceding nonces"), "{early}");
    world.register("first.json").await.unwrap();
    world.register("second.json").await.unwrap();
    for (nonce, (public_key, shares)) in (0..).zip(added(&world).await) {
        let validator = PublicKeyBytes::try_from(public_key.as_slice()).unwrap();
        let signature = SignatureBytes::try_from(&shares[..96]).unwrap();
        assert!(owner_nonce::verify(&validator, &signature, &account(1), nonce), "{nonce}");
    }

    let mut used = world.split_args(&["3.json"], &FOUR, "third.json");
    used.first_nonce = Some(2);
    let used = validator_split::split(&used, OUT).await.unwrap_err().to_string();
    assert!(used.contains("--first-nonce 2 is already used: the owner's next nonce is 3"), "{used}");
}

/// A nonce that was counted too low makes nodes refuse validators that were paid for.
#[tokio::test(flavor = "multi_thread")]
async fn a_registration_that_the_client_leaves_out_is_counted() {
    let mut world = World::with_operators(4).await;
    world.keystore("1.json", 1);
    world.keystore("2.json", 2);
    world.split(&["1.json"], &FOUR, "first.json").await.unwrap();
    world.split(&["2.json"], &FOUR, "too-early.json").await.unwrap();
    let registered = world.register("first.json").await.unwrap();
    let Outcome::Sent { block, .. } = registered.bulk.transactions[0].outcome else {
        panic!("{registered:?}")
    };
    let faults = world.behind_a_faulty_client();
    faults.omitted.store(u32::try_from(block).unwrap(), Ordering::SeqCst);
    let early = format!("{:#}", world.register("too-early.json").await.unwrap_err());
    assert!(early.contains("signed for nonce 0") && early.contains("next nonce is 1"), "{early}");
    let split = world.split(&["2.json"], &FOUR, "second.json").await.unwrap();
    assert_eq!((split.validators[0].owner_nonce, split.unchecked_blocks), (1, 0));
    world.register("second.json").await.unwrap();

    faults.pruned.store(true, Ordering::SeqCst);
    world.keystore("3.json", 3);
    let pruned = world.split(&["3.json"], &FOUR, "third.json").await.unwrap_err().to_string();
    assert!(pruned.contains("does not return the logs of its newest block"), "{pruned}");
    assert!(!world.path("third.json").exists());
}

#[tokio::test(flavor = "multi_thread")]
async fn an_operator_registers_from_an_encrypted_key_file() {
    let world = World::start(&[]).await;
    let password = Password::new(PASSWORD).unwrap();
    world.write(
        "encrypted.json",
        &encrypt_operator_key(&OPERATORS[0], &password, &mut rand::rng()).unwrap(),
        0o600,
    );
    let mut args = world.operator_args(0);
    args.key = Some(world.path("encrypted.json"));
    args.password_file = Some(world.path("password"));
    args.fee = "500wei".parse().unwrap();
    args.private = true;
    let done = operator_register::register(&args, OUT).await.unwrap();
    assert!(matches!(done.outcome, OperatorRegistered::Sent { operator_id: 1, .. }));
    let ids = [OperatorId(1)];
    let history = History::read(&world.registry().await, Address::ZERO, &ids, Proof::Whole).await.unwrap();
    let found = history.operators(&world.registry().await, &ids).await.unwrap();
    assert_eq!(found[0].text, OPERATORS[0].public_key().to_base64());
    let json = serde_json::to_value(&done).unwrap();
    assert_eq!(json["operator_id"], 1);
    assert!(json["transaction_hash"].as_str().unwrap().starts_with("0x") && json["block"].is_u64(), "{json}");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_operator_registers_by_its_configuration_though_the_first_client_is_down() {
    let (world, (_held, dead)) = (World::start(&[]).await, test_support::http::silent_port());
    let mut args = world.operator_args(0);
    let urls = [dead.as_str(), &world.url];
    let config = format!(
        "network.file = 'network.toml'\nexecution.urls = {urls:?}\noperator.key_file = 'operator-0'\nbeacon.urls = 'a:1'"
    );
    world.write("capstan.toml", &config, 0o600);
    (args.chain, args.key) =
        (ChainArgs { config: Some(world.path("capstan.toml")), ..ChainArgs::default() }, None);
    operator_register::register(&args, OUT).await.unwrap();
    let found = world.registry().await.operator_with_key(&OPERATORS[0].public_key().to_base64()).await;
    assert!(found.unwrap().is_some());
    assert_eq!(args.chain.beacon_urls().unwrap(), ["http://a:1"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn validators_are_spread_over_committees_with_consecutive_nonces() {
    let world = World::with_operators(5).await;
    (1..=3).for_each(|number| world.keystore(&number.to_string(), number));
    let mut args = world.split_args(&["1", "2", "3"], &FOUR, "all.json");
    args.spread = vec!["4,3,2,1".to_owned()];
    assert!(
        validator_split::split(&args, OUT).await.unwrap_err().to_string().contains("duplicate committee")
    );
    (args.spread, args.file_version) = (vec!["5,1,2,3".to_owned()], Some("v1.1.0".to_owned()));
    let split = validator_split::split(&args, OUT).await.unwrap();
    let places: Vec<_> =
        split.validators.iter().map(|one| (one.owner_nonce, one.operators[3].get())).collect();
    assert_eq!(places, [(0, 4), (1, 4), (2, 5)]);
    assert!(std::fs::read_to_string(world.path("all-2.json")).unwrap().contains("v1.1.0"));
    assert_eq!(world.register("all.json").await.unwrap().bulk.batches, 2);
}
