//! What the beacon chain holds decides what a cluster costs, and whether a deposit is safe.

use contracts_abi::ClusterRef;
use contracts_abi::call::cluster::update_balance;
use test_support::beacon_chain::{self, BeaconChain, Config, Deposit, ETHER, PATH_DEPOSITS, credentials};
use test_support::beacon_node::Answer;
use test_support::http::background;
use types::PublicKeyBytes;

use super::ready::expect;
use super::*;

/// No operator's node is asked here.
const READY: &str = "validator ready --keyshares keys --waive operator_heard,operator_synced,operator_share";
/// For questions that name no withdrawal address.
const ANY_ADDRESS: &str = "--waive withdrawal";

pub(super) fn key(n: u64) -> PublicKeyBytes {
    secret(n).public_key().to_bytes()
}

/// One validator that is registered for a year as if it had 32 ether, and the command that asks about it with
/// a beacon node.
fn registered() -> (Chain, BeaconChain, String) {
    let (chain, beacon) = (Chain::start(&[]), background(BeaconChain::start(Config::new(31337, 12))));
    chain.keyshares("keys", &[FOUR]);
    let notes = chain.notes("validator register --keyshares keys --days 365 --signer-key-file owner");
    assert!(notes.contains("assuming 32 ETH"), "{notes}");
    let ready = format!("{READY} --beacon-url {}", beacon.url());
    (chain, beacon, ready)
}

/// Writes deposit data for the first validator, and returns the arguments that name them.
pub(super) fn deposit_data(chain: &Chain, kind: u8, to: Address, ether: u64) -> String {
    let (withdrawal_credentials, amount) = (credentials(kind, to), ether * ETHER);
    let terms = dkg::terms::Terms {
        fork: beacon_chain::FORK_VERSION,
        withdrawal_credentials,
        owner: OWNER,
        nonce: 0,
        amount,
    };
    let deposit =
        terms.deposit(key(0), crypto::bls::sign(&secret(0), terms.deposit_signing_root(key(0))), "local");
    chain.place.write("deposits", &json!([deposit]).to_string(), 0o600);
    format!("--deposit-data deposits --withdrawal {to} --fork-version 0x00000001")
}

/// A stranger brings the oracles' report.
fn report(chain: &Chain, ether: u32) {
    let events = chain.events();
    let (_, ids, cluster) = events.iter().rev().find_map(RegistryEvent::cluster).unwrap();
    let of = ClusterRef { operator_ids: ids.to_vec(), cluster };
    chain.administer(&update_balance(OWNER, of, chain.block(), ether, &[]).calldata);
}

#[test]
fn a_large_validator_is_funded_for_a_year_by_each_source() {
    for source in 0..3 {
        let (chain, beacon) = (Chain::start(&[]), background(BeaconChain::start(Config::new(31337, 12))));
        chain.keyshares("keys", &[FOUR]);
        deposit_data(&chain, 2, OWNER, 2047);
        beacon.queue_deposit(Deposit::signed(&secret(0), credentials(2, OWNER), 2047 * ETHER));
        let sources = [
            "--deposit-data deposits",
            "--effective-balance 2047",
            &format!("--beacon-url {}", beacon.url()),
        ];
        let notes = chain.notes(&format!(
            "validator register --keyshares keys --days 365 --signer-key-file owner {}",
            sources[source]
        ));
        assert!(!notes.contains("assuming"), "{notes}");
        report(&chain, 2047);
        assert!(
            (364..=365).contains(&chain.cluster()["runway_days"].as_u64().unwrap()),
            "{}",
            chain.cluster()
        );
    }
}

#[test]
fn what_will_be_charged_counts_before_the_oracles_report_it() {
    let (chain, beacon, ready) = registered();
    expect(&chain, 3, READY, "unknown effective balance");
    let ready = format!("{ready} {ANY_ADDRESS}");
    chain.ok(&format!("{READY} {ANY_ADDRESS} --effective-balance 32"));
    expect(&chain, 3, &ready, "1 validator without a deposit");
    expect(
        &chain,
        1,
        &format!("{READY} {}", deposit_data(&chain, 2, OWNER, 2048)),
        "once the oracles report 2048 ETH",
    );

    beacon.activate(key(0), credentials(2, OWNER), 32 * ETHER);
    chain.ok(&ready);
    // A stranger gives it his stake, and what he is about to get.
    beacon.activate(key(7), credentials(2, OPERATOR), 600 * ETHER);
    beacon.activate(key(8), credentials(2, OPERATOR), 400 * ETHER);
    beacon.queue_consolidation(key(8), key(7));
    beacon.queue_consolidation(key(7), key(0));
    expect(&chain, 1, &ready, "once the oracles report 1032 ETH");
    beacon.node.on(beacon_chain::PATH_CONSOLIDATIONS, Answer::Json(404, "{}".to_owned()));
    expect(&chain, 3, &ready, "unknown effective balance");
}

#[test]
fn validators_that_wait_for_their_deposit_do_not_use_up_what_is_paid_for_others() {
    let (chain, beacon) = (Chain::start(&[]), background(BeaconChain::start(Config::new(31337, 12))));
    chain.keyshares("both", &[FOUR; 2]);
    let both = Keyshares::read(&chain.place.path("both")).unwrap().shares;
    for (item, name) in both.into_iter().zip(["keys", "second"]) {
        Keyshares::new(vec![item], 0).write(&chain.place.path(name)).unwrap();
        let sources = format!("--effective-balance 2048 --beacon-url {}", beacon.url());
        chain.ok(&format!(
            "validator register --keyshares {name} --days 365 --signer-key-file owner {sources}"
        ));
    }
    let ready = format!("{READY} --beacon-url {} {}", beacon.url(), deposit_data(&chain, 2, OWNER, 2048));
    expect(&chain, 3, &ready, "1 validator without a deposit");
    report(&chain, 4096);
    assert!(chain.cluster()["runway_days"].as_u64() >= Some(364), "{}", chain.cluster());
}

#[test]
fn no_option_is_advised_that_was_given() {
    let chain = Chain::start(&[]);
    let operators = &OPERATORS[..4];
    for (nonce, (n, file)) in (0..).zip([(1, "first"), (0, "keys")]) {
        let item = Committee { owner: OWNER, operators, layout: ShareLayout::Plain }
            .split(&secret(n), nonce, &mut rand::rng())
            .unwrap();
        Keyshares::new(vec![item], 0).write(&chain.place.path(file)).unwrap();
    }
    chain.ok(&REGISTER.replace("keys ", "first "));
    deposit_data(&chain, 1, OWNER, 32);
    let notes = chain.notes(&format!("{REGISTER} --deposit-data deposits"));
    assert!(notes.contains("for 1 registered validator") && notes.contains("give --beacon-url"), "{notes}");
    assert!(!notes.contains("--deposit-data") && !notes.contains("--effective-balance"), "{notes}");
}

#[test]
fn a_top_up_adds_to_the_balance_under_the_credentials_that_count() {
    for has_beacon_node in [false, true] {
        let (chain, beacon, _) = registered();
        beacon.activate(key(0), credentials(2, OWNER), 1000 * ETHER);
        report(&chain, 1000);
        deposit_data(&chain, 1, OWNER, 1000);
        let source = if has_beacon_node { format!("--beacon-url {}", beacon.url()) } else { String::new() };
        chain.ok(&format!("cluster deposit --operators 1,2,3,4 --days 365 --deposit-data deposits --signer-key-file owner {source}"));
        report(&chain, 2000);
        assert!(
            (364..=365).contains(&chain.cluster()["runway_days"].as_u64().unwrap()),
            "{}",
            chain.cluster()
        );
    }
}

#[test]
fn deposit_data_are_held_against_the_beacon_chain_before_the_registration_too() {
    let (chain, beacon) = (Chain::start(&[]), background(BeaconChain::start(Config::new(31337, 12))));
    chain.keyshares("keys", &[FOUR]);
    beacon.activate(key(0), credentials(1, OPERATOR), ETHER);
    let ready =
        format!("{READY},registered --beacon-url {} {}", beacon.url(), deposit_data(&chain, 1, OWNER, 32));
    expect(&chain, 1, &ready, "withdraws to 0xf39F");
}

#[test]
fn a_deposit_must_stake_all_of_its_ether_for_the_right_address() {
    let (chain, _beacon, ready) = registered();
    let with = |kind, to, ether| format!("{ready} {}", deposit_data(&chain, kind, to, ether));
    chain.ok(&with(1, OWNER, 32));
    expect(&chain, 1, &format!("{} --credentials 0x02", with(1, OWNER, 32)), "has 0x01 credentials");
    expect(&chain, 1, &with(1, OWNER, 64), "stake at most 32 ETH");
    expect(&chain, 1, &with(1, OWNER, 31), "activation needs 32 ETH");
    expect(&chain, 1, &with(1, Address::ZERO, 32), "zero address");
    expect(&chain, 1, &format!("{ready} --fee-recipient {OPERATOR}"), "block rewards go to 0x7099");
    chain.ok(&format!("account fee-recipient --recipient {OPERATOR} --signer-key-file owner"));
    chain.ok(&format!("{ready} {ANY_ADDRESS} --effective-balance 32 --fee-recipient {OPERATOR}"));
}

#[test]
fn an_earlier_deposit_in_the_queue_counts_if_it_is_signed() {
    let (chain, beacon, ready) = registered();
    let ready = format!("{ready} {}", deposit_data(&chain, 1, OWNER, 32));
    beacon.queue_deposit(Deposit::unsigned(key(0), credentials(1, OPERATOR), ETHER));
    chain.ok(&ready);
    beacon.queue_deposit(Deposit::signed(&secret(0), credentials(1, OPERATOR), ETHER));
    expect(&chain, 1, &ready, "in the deposit queue takes precedence, and it withdraws to 0xf39F");
    beacon.state().deposits = vec![Deposit::signed(&secret(0), credentials(1, OWNER), 32 * ETHER)];
    expect(&chain, 1, &ready, "already in the deposit queue with 32 ETH");
    beacon.node.on(PATH_DEPOSITS, Answer::Json(500, "{}".to_owned()));
    expect(&chain, 3, &ready, "may be waiting in the queue");
}

#[test]
fn the_second_step_waits_for_the_first_on_the_beacon_chain() {
    let (chain, beacon, ready) = registered();
    let with = |ether| format!("{ready} {}", deposit_data(&chain, 2, OWNER, ether));
    let address = |of| format!("{ready} --withdrawal {of}");
    chain.ok(&with(1));
    expect(&chain, 3, &address(OWNER), "no deposit");
    beacon.queue_deposit(Deposit::signed(&secret(0), credentials(2, OWNER), ETHER));
    expect(&chain, 3, &with(31), "still in the queue");
    beacon.process_queues();
    chain.ok(&address(OWNER));
    expect(&chain, 1, &address(OPERATOR), "withdraws to 0x7099");
    expect(&chain, 1, &with(1), "activation needs 32 ETH");
    chain.ok(&with(31));
    beacon.queue_deposit(Deposit::signed(&secret(0), credentials(2, OWNER), 31 * ETHER));
    expect(&chain, 1, &with(31), "pass --top-up");
    chain.ok(&format!("{} --top-up", with(31)));
    beacon.change(key(0), |one| one.credentials = credentials(2, OPERATOR));
    expect(&chain, 1, &format!("{} --top-up", with(31)), "on the beacon chain takes precedence");
}
