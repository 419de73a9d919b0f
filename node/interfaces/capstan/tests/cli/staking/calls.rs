//! Each call has its effect, or is refused with the contract's reason before anything is sent.

use test_support::beacon_chain::{BeaconChain, Config, ETHER, PATH_DEPOSITS, credentials};
use test_support::beacon_node::Answer;
use test_support::http::background;

use super::*;

fn by_owner(words: &str) -> String {
    format!("{words} --signer-key-file owner")
}

fn of_cluster(words: &str) -> String {
    by_owner(&format!("cluster {words} --operators 4,3,2,1"))
}

fn of_operator(words: &str) -> String {
    format!("operator {words} --id 2 --signer-key-file operator")
}

#[test]
fn a_cluster_is_funded_stopped_and_emptied_in_both_generations() {
    for (is_first, asset, other) in [(1, "SSV", "eth"), (0, "ETH", "ssv")] {
        let chain = Chain::start(&[]);
        chain.set("setFirstGeneration(bool)", is_first);
        chain.keyshares("keys", &[FOUR; 2]);
        chain.refused(&of_cluster("deposit --days 1"), "ClusterDoesNotExist");
        let quote = chain.ok(&format!("cluster check --operators 1,2,3,4 --owner {OWNER} --validators 2"));
        assert_eq!(units(&quote["cost_per_year"]), U256::from(10 * FEE * 7200 * 365));
        let register = |amount| format!("validator register --keyshares keys --amount {amount}");
        let smallest = units(&quote["smallest_deposit"]);
        let too_little = register(smallest - U256::from(1));
        chain.refused(&by_owner(&too_little), &format!("the smallest deposit is 0.00001 {asset}"));
        let shown = chain.ok(&format!("{too_little} --calldata"))["transactions"][0].take();
        assert!(shown["refused_now"].to_string().contains("InsufficientBalance"), "the contract agrees");
        assert_eq!(shown["approval"].is_object(), is_first == 1);
        chain.ok(&by_owner(&register(smallest)));
        assert_eq!(chain.cluster()["asset"], asset);

        chain.ends(2, &of_cluster(&format!("deposit --amount 1{other}")));
        chain.refused(&of_cluster(&format!("deposit --amount 2000000{asset}")), "insufficient funds");
        chain.ok(&of_cluster("deposit --days 100"));
        assert_eq!(chain.cluster()["runway_days"], 99);
        assert_eq!(chain.ok(&of_cluster("deposit --days 50"))["action"], Value::Null);
        chain.refused(&of_cluster("withdraw --all"), "InsufficientBalance");
        chain.ok(&of_cluster("withdraw --keep-days 10"));
        assert_eq!(chain.cluster()["runway_days"], 9);

        let stranger = format!("--operators 1,2,3,4 --owner {OWNER} --signer-key-file operator");
        chain.refused(&format!("cluster liquidate {stranger}"), "ClusterNotLiquidatable");
        chain.refused(&format!("cluster withdraw --amount 1wei {stranger}"), "the signer key belongs to");
        chain.refused(&of_cluster("reactivate --days 20"), "ClusterAlreadyEnabled");
        chain.ok(&of_cluster("liquidate"));
        assert_eq!(chain.cluster()["is_liquidated"], true);
        chain.refused(&of_cluster("reactivate"), "the smallest deposit is");
        chain.ok(&format!(
            "cluster reactivate --operators 1,2,3,4 --owner {OWNER} --days 20 --safe-batch safe"
        ));
        assert!(chain.execute("safe"));
        assert_eq!(chain.cluster()["runway_days"], 20);

        chain.ok(&by_owner("validator exit --keyshares keys"));
        assert_eq!(
            chain
                .events()
                .iter()
                .filter(|event| matches!(event, RegistryEvent::ValidatorExited { .. }))
                .count(),
            2
        );
        chain.ok(&by_owner(&format!("validator remove --public-key {}", secret(0).public_key().to_bytes())));
        chain.refused(&by_owner("validator exit --keyshares keys"), "is not registered");
        assert_eq!(chain.ok(&by_owner("validator remove --keyshares keys"))["not_registered"], 1);
        assert!(chain.ok(&of_cluster("withdraw --all"))["action"].is_string());
        assert!(chain.ok(&of_cluster("withdraw --all"))["action"].is_null());
        assert_eq!(chain.cluster()["balance"], "0");
    }
}

/// A cluster of one validator, paid for so many days at 32 ETH.
fn funded_for(days: u32) -> Chain {
    let chain = Chain::start(&[]);
    chain.keyshares("keys", &[FOUR]);
    chain.ok(&by_owner(&format!("validator register --keyshares keys --days {days}")));
    chain
}

#[test]
fn a_timer_pays_only_below_its_threshold_and_notices_a_liquidation() {
    let chain = funded_for(100);
    chain.rpc.call("anvil_mine", &json!([3]));
    let pays = |words: &str| !chain.ok(&of_cluster(&format!("deposit {words}")))["action"].is_null();
    assert!(!pays("--days 100") && !pays("--days 110") && !pays("--days 365 --below-days 99"));
    assert!(pays("--days 112") && pays("--days 113 --below-days 113"));
    chain.ends(2, &of_cluster("deposit --days 10 --below-days 11"));

    chain.ok(&of_cluster("liquidate"));
    let before = chain.block();
    let told = chain.ends(3, &of_cluster("deposit --days 30"));
    assert_eq!(
        (&told["is_liquidated"], &told["action"], chain.block()),
        (&json!(true), &Value::Null, before)
    );
    for words in ["deposit --days 30 --allow-liquidated", "deposit --amount 1eth"] {
        let paid = chain.ok(&of_cluster(words));
        assert!(paid["is_liquidated"] == true && paid["transaction_hash"].is_string(), "{paid}");
    }
}

#[test]
fn a_timer_pays_while_its_beacon_node_fails_and_tells_of_an_empty_cluster() {
    let chain = funded_for(2);
    let beacon = background(BeaconChain::start(Config::new(31337, 12)));
    beacon.activate(secret(0).public_key().to_bytes(), credentials(2, OWNER), 64 * ETHER);
    beacon.node.on(PATH_DEPOSITS, Answer::Json(404, "{}".to_owned()));
    let deposit = |days: u32, url: &str| of_cluster(&format!("deposit --days {days} --beacon-url {url}"));
    // The second pays for 64 ETH, which the validators' route still tells.
    for (days, url, runway) in [(100, "no-address", 99), (200, beacon.url(), 400)] {
        let told = chain.ends(1, &deposit(days, url));
        assert!(told["transaction_hash"].is_string() && told["stake_problem"].is_string(), "{told}");
        assert_eq!(chain.cluster()["runway_days"], runway);
    }
    chain.ok(&by_owner("validator remove --keyshares keys"));
    assert!(chain.notes(&of_cluster("deposit --days 30")).contains("warning: the cluster has no validators"));
}

#[test]
fn a_short_runway_is_told() {
    let chain = funded_for(40);
    let days = |count: u64| 5 * FEE * 7200 * count;
    assert!(
        chain
            .notes(&of_cluster(&format!("withdraw --amount {}", days(15))))
            .contains("the runway will be at most 25 days")
    );
    assert!(chain.ok(&of_cluster("withdraw --keep-days 1"))["action"].is_string());
    assert!(chain.ok(&of_cluster("withdraw --keep-days 1"))["action"].is_null());

    assert_eq!(
        (&chain.cluster()["is_liquidatable"], &chain.cluster()["fee_recipient"]),
        (&json!(false), &json!(OWNER))
    );
    chain.ok(&by_owner(&format!("account fee-recipient --recipient {OPERATOR}")));
    chain.set("updateLiquidationThresholdPeriod(uint64)", 10 * THRESHOLD_BLOCKS);
    assert_eq!(
        (&chain.cluster()["is_liquidatable"], &chain.cluster()["fee_recipient"]),
        (&json!(true), &json!(OPERATOR))
    );
}

#[test]
fn cluster_commands_count_the_stake_that_the_oracles_have_not_reported() {
    let chain = funded_for(5);
    let beacon = background(BeaconChain::start(Config::new(31337, 12)));
    beacon.activate(secret(0).public_key().to_bytes(), credentials(2, OWNER), 2048 * ETHER);
    let seen = |words: &str| format!("{words} --beacon-url {}", beacon.url());
    let listed = || chain.ok(&seen(&format!("cluster list --owner {OWNER}")))["clusters"][0].take();
    let report = |block: u64| of_cluster(&format!("update-balance --block {block} --effective-balance 2048"));
    let check = format!("cluster check --operators 1,2,3,4 --owner {OWNER} --validators 2");
    let cost = |words: &str| units(&chain.ok(words)["cost_per_year"]) / U256::from(5 * FEE * 7200 * 365);
    assert_eq!(
        [cost(&check), cost(&seen(&check)), cost(&format!("{check} --effective-balance 320"))],
        [3, 66, 21].map(U256::from)
    );
    let flags = ["is_liquidatable", "is_liquidatable_after_report"].map(|field| listed()[field].take());
    assert_eq!(flags, [false, true]);

    chain.ok(&seen(&of_cluster("deposit --days 50")));
    assert_eq!(listed()["runway_days"], 49);
    chain.ok(&seen(&of_cluster("withdraw --keep-days 20 --allow-short-runway")));
    assert_eq!(listed()["runway_days"], 19);
    let too_much = seen(&of_cluster(&format!("withdraw --amount {}", 64 * 5 * FEE * 7200 * 20)));
    assert!(chain.ends(3, &too_much).to_string().contains("the runway will be 0 days"));
    chain.ok(&format!("{too_much} --allow-short-runway"));

    chain.ok(&of_cluster("liquidate"));
    chain.ok(&seen(&of_cluster("reactivate --days 10 --allow-live --allow-short-runway")));
    chain.ok(&report(1));
    assert_eq!(chain.cluster()["runway_days"], 9, "by the contract alone");
}

#[test]
fn a_cluster_of_the_first_generation_is_read_and_migrated_after_the_upgrade() {
    let chain = Chain::start(&[]);
    chain.set("setFirstGeneration(bool)", 1);
    chain.keyshares("keys", &[FOUR]);
    chain.ok(&by_owner("account approve --amount 5ssv"));
    let before = chain.block();
    chain.ok(&by_owner("validator register --keyshares keys --days 30"));
    assert_eq!(chain.block(), before + 1, "no second approval");
    chain.refused(&of_cluster("migrate --days 5"), "the function requires v2");
    chain.set("setFirstGeneration(bool)", 0);
    let state = || ["asset", "runway_days"].map(|field| chain.cluster()[field].take());
    assert_eq!(state(), [json!("SSV"), json!(29)]);
    chain.refused(&of_cluster("deposit --days 60"), "capstan cluster migrate");
    chain.ok(&of_cluster("liquidate"));
    chain.ok(&of_cluster("migrate --days 5"));
    assert_eq!(state(), [json!("ETH"), json!(5)]);
    chain.ok(&of_cluster("update-balance --block 3 --effective-balance 64"));
    assert!(matches!(chain.events().last(), Some(RegistryEvent::ClusterBalanceUpdated { .. })));
}

#[test]
fn an_operators_terms_change_and_show_in_the_list() {
    let chain = Chain::start(&[]);
    let shown = |field: &str| chain.ok("operator show --id 2")[field].take();
    let listed = |filter: &str| -> Vec<_> {
        chain.ok(&format!("operators {filter}"))["operators"]
            .as_array()
            .unwrap()
            .iter()
            .map(|one| one["id"].as_u64().unwrap())
            .collect()
    };
    chain.refused(&by_owner("operator private --id 2"), "CallerNotOwnerWithData");
    chain.ok(&of_operator("fee declare --fee 1.1gwei"));
    assert_eq!(shown("declared_fee")["fee"], "1100000000");
    let increase = |words: &str| chain.ok(words)["operators"][1]["declared_fee"]["fee"].take();
    assert_eq!(increase("operators"), "1100000000");
    assert_eq!(increase(&format!("cluster check --operators 1,2,3,4 --owner {OWNER}")), "1100000000");
    chain.ok(&of_operator("fee declare --fee 0.9gwei"));
    assert_eq!(increase("operators"), Value::Null);
    chain.ok(&of_operator("fee cancel"));
    chain.refused(&of_operator("fee execute"), "NoFeeDeclared");
    chain.ok(&of_operator("fee declare --fee 1.1gwei"));
    chain.ok(&of_operator("fee execute"));
    assert_eq!(listed("--max-yearly-fee 0.002628eth"), [1, 3, 4, 5]);
    chain.ok(&of_operator("fee reduce --fee 0.5gwei"));
    assert_eq!(listed("--sort fee"), [2, 1, 3, 4, 5]);
    chain.refused(&of_operator("withdraw"), "no earnings");
    chain.refused(&of_operator("withdraw --amount 1ssv"), "InsufficientBalance");

    let is_usable = || listed(&format!("--usable-by {OWNER}")).contains(&2);
    chain.ok(&of_operator("private"));
    chain.refused(&format!("cluster check --operators 1,2,3,4 --owner {OWNER}"), "operator 2 is private");
    chain.ok(&of_operator(&format!("whitelist add --accounts {OWNER},{OPERATOR}")));
    assert!(is_usable() && listed("--public") == [1, 3, 4, 5]);
    chain.ok(&of_operator(&format!("whitelist remove --accounts {OWNER}")));
    assert!(!is_usable() && shown("whitelist") == json!([OPERATOR]));
    let judge = Address::repeat_byte(0x77);
    let set_contract = of_operator(&format!("whitelist set-contract --contract {judge}"));
    chain.refused(&set_contract, "InvalidWhitelistingContract");
    // Returns true to every call.
    chain.rpc.call("anvil_setCode", &json!([judge, "0x60015f5260205ff3"]));
    chain.ok(&set_contract);
    assert!(is_usable());
    chain.ok(&of_operator("whitelist remove-contract"));
    assert!(!is_usable());
    chain.ok(&of_operator("public"));
    assert!(is_usable());
    chain.ok(&of_operator("remove"));
    assert_eq!((listed("--room 3000"), listed("--room 3001")), (vec![1, 3, 4, 5], vec![]));
}

/// The keystore was written by ethers.js. The execution client holds its accounts' keys, so it serves as the
/// remote signer.
#[test]
fn a_keystore_and_a_remote_signer_sign() {
    let chain = Chain::start(&[]);
    chain.place.write("keystore", include_str!("owner-keystore.json"), 0o600);
    chain.place.write("right", "Köln am Rhein\n", 0o600);
    chain.place.write("wrong", "Bonn am Rhein\n", 0o600);
    let (keystore, remote) =
        ("--signer-keystore keystore --signer-password-file", format!("--signer-url {}", chain.url));
    for (recipient, signer) in
        [(CONTRACT, format!("{keystore} right")), (OPERATOR, format!("{remote} --from {OWNER}"))]
    {
        chain.ok(&format!("account fee-recipient --recipient {recipient} {signer}"));
        assert_eq!(
            chain.events().pop(),
            Some(RegistryEvent::FeeRecipientAddressUpdated { owner: OWNER, recipient })
        );
    }
    for (signer, reason) in [
        (format!("{keystore} wrong"), "wrong password"),
        (format!("{keystore} right --from {OPERATOR}"), "but the signer key belongs to"),
        (format!("{remote} --from {CONTRACT}"), "has no key for"),
        (remote, "select one with --from"),
        ("--safe-batch safe".to_owned(), "with --from"),
    ] {
        let told = chain.ends(2, &format!("account fee-recipient --recipient {OWNER} {signer}")).to_string();
        assert!(told.contains(reason), "{told}");
    }
}

#[test]
fn a_fixed_amount_is_not_moved_again_after_a_pending_transaction() {
    let chain = Chain::start(&[]);
    chain.keyshares("keys", &[FOUR]);
    chain.ok(REGISTER);
    let mine_at_once = |is_on: bool| chain.rpc.call("evm_setAutomine", &json!([is_on]));
    let (deposit, withdraw) = (of_cluster("deposit --amount 5eth"), of_cluster("withdraw --amount 1eth"));
    for (first, second, code) in [
        (&deposit, &deposit, 3),
        (&withdraw, &withdraw, 3),
        (&of_operator("private"), &of_operator("withdraw --amount 1gwei"), 3),
        (&deposit, &of_cluster("deposit --days 1"), 0),
    ] {
        mine_at_once(false);
        chain.refused(&format!("{first} --wait-seconds 0"), "was not mined within");
        let mut rerun = chain.command(second).stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
        let mut notes = BufReader::new(rerun.stderr.take().unwrap()).lines();
        assert!(notes.any(|line| line.unwrap().contains("waiting for a pending")));
        chain.rpc.call("evm_mine", &json!([]));
        mine_at_once(true);
        assert_eq!(rerun.wait().unwrap().code(), Some(code), "{second}");
    }
    assert_eq!(chain.paid(), 10 * 10u64.pow(18));
}
