//! Many validators: interrupted runs, and batches that are prepared ahead.

use rand::RngExt;

use super::*;

/// Blocks that take two validators each.
const SMALL_BLOCKS: [&str; 2] = ["--gas-limit", "1400000"];

const PREPARE: &str = "validator register --keyshares keys --amount 1eth --safe-batch";

/// Validators 0 to `count - 1` were each registered once, in the order of their nonces.
fn assert_registered(chain: &Chain, count: u64) {
    let added = |event| {
        if let RegistryEvent::ValidatorAdded { public_key, .. } = event { Some(public_key) } else { None }
    };
    let expected: Vec<_> = (0..count).map(|n| secret(n).public_key().to_bytes().0.to_vec()).collect();
    assert_eq!(chain.events().into_iter().filter_map(added).collect::<Vec<_>>(), expected);
}

/// Blocks are made by the test, so that every kill falls into unfinished work, with or without a transaction
/// in the pool.
#[test]
fn a_registration_that_is_killed_twenty_times_ends_complete_and_pays_once() {
    let chain = Chain::start(&SMALL_BLOCKS);
    chain.keyshares("keys", &[FOUR; 44]);
    let mine = || chain.rpc.call("evm_mine", &json!([]));
    chain.rpc.call("evm_setAutomine", &json!([false]));
    for round in 0..20 {
        let mut run = chain.command(REGISTER).stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
        let mut notes = BufReader::new(run.stderr.take().unwrap()).lines();
        assert!(notes.any(|line| line.unwrap().contains("waiting for")), "run {round} gave up");
        if round % 4 != 0 {
            mine();
        }
        std::thread::sleep(Duration::from_millis(rand::rng().random_range(0..400)));
        run.kill().unwrap();
        run.wait().unwrap();
    }
    mine();
    chain.rpc.call("evm_setAutomine", &json!([true]));
    let last = chain.ok(REGISTER);
    assert!((2..44).contains(&last["already_registered"].as_u64().unwrap()), "{last}");
    assert_registered(&chain, 44);
    assert_eq!(chain.paid(), 10u64.pow(18));
    assert_eq!(
        chain.rpc.number("eth_getTransactionCount", &json!([OWNER, "latest"])),
        22,
        "no transaction was wasted"
    );

    let exits = chain.ok("validator exit --keyshares keys --safe-batch exit");
    assert_eq!((&exits["batches"], &exits["remaining"]), (&json!(4), &json!(0)));
    assert!((1..=4).all(|n| chain.execute(&format!("exit-{n}"))));
    assert_eq!(chain.ends(1, "validator remove --keyshares keys --calldata")["remaining"], 31);
    chain.ok("validator remove --keyshares keys --calldata --in-rounds");
    chain.ok("validator remove --keyshares keys --signer-key-file owner");
    assert_eq!(chain.cluster()["validators"], 0);
}

#[test]
fn calldata_that_leaves_validators_out_is_no_success_unless_rounds_are_expected() {
    let chain = Chain::start(&SMALL_BLOCKS);
    chain.keyshares("keys", &[FOUR; 3]);
    let show = "validator register --keyshares keys --amount 1eth --calldata";
    let shown = chain.ends(1, show);
    assert_eq!((&shown["remaining"], shown["transactions"].as_array().unwrap().len()), (&json!(1), 1));
    assert_eq!(chain.ok(&format!("{show} --in-rounds")), shown);
    assert!(chain.notes(&format!("{PREPARE} safe")).contains("warning: 1 validator is not covered yet"));
}

#[test]
fn a_list_of_keys_may_come_from_a_file_with_any_line_ends() {
    let chain = Chain::start(&[]);
    chain.keyshares("keys", &[FOUR; 3]);
    chain.ok(REGISTER);
    let [one, two, three] = [0, 1, 2].map(|n| secret(n).public_key().to_bytes().to_string());
    let exit = |list: &str| {
        let mut command =
            chain.command(&format!("validator exit --calldata --owner {OWNER} --public-key {one}"));
        Ended::of(command.args(["--public-key", list]).output().unwrap())
    };
    let shown: Value = serde_json::from_str(&exit(&format!(" {two}\r, {three}\r,\r,")).stdout).unwrap();
    assert_eq!(shown["validators"], json!([one, two, three]));
    let as_json: Value = serde_json::from_str(&exit(&json!([two, three]).to_string()).stdout).unwrap();
    assert_eq!(as_json["validators"], shown["validators"]);
    for wrong in [",\r".to_owned(), format!("{two},0x12")] {
        assert_eq!(exit(&wrong).code, 2, "{wrong}");
    }
}

#[test]
fn calldata_for_a_partly_registered_file_pays_the_amount() {
    let chain = Chain::start(&SMALL_BLOCKS);
    chain.keyshares("keys", &[FOUR; 3]);
    chain.ok("validator register --keyshares keys --amount 1eth --safe-batch first.json");
    assert!(chain.execute("first.json"));
    let rest = chain.ok("validator register --keyshares keys --amount 7000wei --calldata");
    assert_eq!(rest["already_registered"], 2);
    assert_eq!(rest["transactions"][0]["value"], "7000");
}

#[test]
fn batches_for_a_safe_execute_later_and_only_in_order() {
    let chain = Chain::start(&SMALL_BLOCKS);
    chain.keyshares("keys", &[FOUR, FOUR, OTHER, OTHER, OTHER]);
    let prepare =
        |file: &str| format!("validator register --keyshares keys --amount 1eth --safe-batch {file}");
    chain.set("setValidatorsPerOperatorLimit(uint32)", 4);
    chain.refused(&prepare("first.json"), "operator 1 has room for 4 validators, not 5");
    chain.set("setValidatorsPerOperatorLimit(uint32)", 5);
    chain.refused(&prepare("first.json").replace("1eth", "6000eth"), "but needs 12000 ETH");

    assert_eq!(chain.ok(&prepare("first.json"))["remaining"], 1);
    chain.rpc.call("anvil_mine", &json!([5]));
    assert!(!chain.execute("first-2.json"));
    assert!(chain.execute("first-1.json") && chain.execute("first-2.json"));
    assert_eq!(chain.ok(&prepare("second.json"))["remaining"], 0);
    assert!(chain.execute("second.json"));
    assert_registered(&chain, 5);
    assert_eq!(chain.paid(), 2 * 10u64.pow(18));

    chain.keyshares("moved", &[OTHER]);
    chain.refused(
        "validator register --keyshares moved --signer-key-file owner",
        "registered with other shares",
    );
    chain.refused("validator remove --keyshares moved --signer-key-file owner", "IncorrectValidatorState");
}

#[test]
fn no_safe_file_follows_one_whose_failure_it_would_not_notice() {
    for first_generation in [0, 1] {
        let chain = Chain::start(&SMALL_BLOCKS);
        chain.set("setFirstGeneration(bool)", first_generation);
        let prepare = "validator register --keyshares keys --days 9 --safe-batch";
        if first_generation == 0 {
            chain.keyshares("keys", &[FOUR, FOUR, FOUR, OTHER]);
            chain.ok(&format!("{prepare} first"));
            assert!(chain.execute("first"));
        } else {
            chain.keyshares("keys", &[FOUR, OTHER]);
        }
        assert_eq!(chain.ok(&format!("{prepare} guarded"))["remaining"], 1);
        for way in [format!("{prepare} all --trust-order"), prepare.replace("safe-batch", "calldata")] {
            assert!(chain.notes(&way).contains("reject all later calls"));
        }
        assert!(chain.execute("all-1") && chain.execute("all-2"));
    }
}

#[test]
fn a_rerun_names_validators_that_were_registered_out_of_order() {
    let chain = Chain::start(&[]);
    chain.keyshares("keys", &[FOUR, OTHER]);
    let shown = chain.ok("validator register --keyshares keys --amount 1eth --calldata");
    for (count, call) in ["1 validator was", "2 validators were"]
        .into_iter()
        .zip(shown["transactions"].as_array().unwrap().iter().rev())
    {
        assert!(chain.transact(
            json!({ "from": OWNER, "to": CONTRACT, "data": call["calldata"], "value": units(&call["value"]) })
        ));
        chain.refused(REGISTER, &format!("{count} registered at the wrong nonce"));
    }
}

#[test]
fn a_rerun_pays_the_amount_if_the_rest_needs_a_deposit() {
    let chain = Chain::start(&SMALL_BLOCKS);
    chain.keyshares("keys", &[FOUR; 3]);
    let smallest = 15 * FEE * THRESHOLD_BLOCKS;
    chain.ok(&format!("validator register --keyshares keys --amount {smallest} --safe-batch first"));
    assert!(chain.execute("first"));
    chain.rpc.call("anvil_mine", &json!([5]));
    chain.ok(&format!("{PREPARE} second"));
    chain.ok(REGISTER);
    chain.ok(REGISTER);
    assert_registered(&chain, 3);
    assert_eq!(chain.paid(), smallest + 10u64.pow(18));
}

#[test]
fn nothing_is_sent_unless_the_account_covers_all_deposits() {
    let chain = Chain::start(&[]);
    chain.keyshares("keys", &[FOUR, OTHER]);
    chain.refused(&REGISTER.replace("1eth", "6000eth"), "but needs 12000 ETH");
}

#[test]
fn safe_files_of_an_earlier_run_must_be_deleted_first() {
    let chain = Chain::start(&[]);
    chain.keyshares("keys", &[FOUR, OTHER]);
    let prepare = format!("{PREPARE} safe.json");
    chain.ok(&prepare);
    let told = chain.ends(2, &prepare).to_string();
    assert!(told.contains("delete the files from the earlier run"), "{told}");
    for name in ["safe-1.json", "safe-2.json"] {
        std::fs::remove_file(chain.place.path(name)).unwrap();
    }
    chain.ok(&prepare);
}
