//! From a checkpoint, behind a client that has pruned the history, `split` and `ready` answer as from all
//! logs. Moves are in `moving`.

use std::sync::Arc;

use contracts_abi::{Cluster, ClusterRef, Generation};
use crypto::keystore::{Kdf, Password, ValidatorKeystore};
use registry::{Nobody, Registry, RegistryConfig, Timing};
use test_support::anvil::without_event;
use test_support::execution::proxy;
use test_support::execution::pruning::Pruning;
use test_support::http::background;
use types::NetworkRules;

use super::checkpoints::has;
use super::*;

impl Chain {
    /// Writes the checkpoint of the latest block to a file, and returns the options that name it.
    pub(super) fn checkpoint(&self) -> String {
        let dir = tempfile::tempdir().unwrap();
        let rules = NetworkRules::from_toml(&network_file(31337, 12)).unwrap();
        let config = RegistryConfig {
            folder: dir.path().to_owned(),
            timing: Timing::of(&rules),
            rules: Arc::new(rules),
            urls: vec![self.anvil.url.parse().unwrap()],
            operator_key_text: "nobody's".to_owned(),
        };
        let (block, mut file) = (self.block(), Vec::new());
        let head = background(Box::pin(async {
            let (registry, follower) = Registry::open(config, Arc::new(Nobody), Arc::new(Nobody)).unwrap();
            let (task, mut statuses) = (tokio::spawn(follower.run()), registry.statuses());
            let at_head = statuses.wait_for(|status| status.block_time.is_some());
            drop(tokio::time::timeout(Duration::from_secs(90), at_head).await.unwrap().unwrap());
            task.abort();
            registry.checkpoints().write(block, &mut file).unwrap()
        }));
        std::fs::write(self.place.path("checkpoint"), file).unwrap();
        format!("--checkpoint checkpoint --checkpoint-digest {}", head.digest)
    }

    /// From now on the commands have a client without the receipts of the blocks before the latest.
    pub(super) fn prune(&mut self) {
        let (url, faults) = proxy::before(self.rpc, |_, _| None);
        *faults.pruned_below.lock().unwrap() = Some((Pruning::Erigon, self.block()));
        self.url = url;
    }

    /// Writes the keystore of the n-th validator, and returns the command that splits it.
    pub(super) fn splitting(&self, n: u64, operators: &str) -> String {
        let password = Password::new("a password").unwrap();
        let keystore = ValidatorKeystore::encrypt(&secret(n), &password, Kdf::Pbkdf2, "", &mut rand::rng());
        self.place.write(&format!("keystore-{n}"), &keystore.unwrap().to_json().unwrap(), 0o600);
        self.place.write("password", "a password", 0o600);
        format!(
            "validator split --owner {OWNER} --operators {operators} --keystore keystore-{n} --password-file password --out split-{n}.json"
        )
    }
}

#[test]
fn shares_that_are_split_from_a_checkpoint_are_accepted_by_all_logs() {
    let mut chain = Chain::start(&[]);
    chain.keyshares("keys", &[FOUR, FOUR]);
    chain.ok(REGISTER);
    chain.ok("operator remove --id 5 --signer-key-file operator");
    let (file, whole) = (chain.checkpoint(), chain.url.clone());
    chain.prune();

    let split = chain.splitting(2, "1,2,3,4");
    chain.refused(&split, "--checkpoint");
    chain.refused(&format!("{} {file}", split.replace("3,4", "3,5")), "it was removed");
    chain.refused(&format!("{} {file}", chain.splitting(0, "1,2,3,4")), "already registered");
    chain.ok(&format!("{split} {file}"));
    chain.ok(&format!("{} {file}", REGISTER.replace("keys ", "split-2.json ")));
    // The next nonce is the checkpoint's, and one more by the logs.
    chain.ok(&format!("{} {file}", chain.splitting(3, "1,2,3,4")));
    chain.url = whole;
    chain.ok(&REGISTER.replace("keys ", "split-3.json "));
    for file in ["split-2.json", "split-3.json"] {
        has(chain.ends(3, &format!("validator ready --keyshares {file}")), "signed for the correct nonce");
    }
}

#[test]
fn ready_says_from_a_checkpoint_what_it_says_from_all_logs() {
    let mut chain = Chain::start(&[]);
    let whole = chain.url.clone();
    chain.keyshares("keys", &[FOUR]);
    chain.keyshares("other", &[OTHER; 3]);
    let mut same = |step: &str, code, words: &str, reason| {
        chain.ok(step);
        let ready = format!("validator ready {words}");
        let (expected, file) = (chain.ends(code, &ready), chain.checkpoint());
        has(&expected, reason);
        chain.prune();
        assert_eq!(chain.ends(code, &format!("{ready} {file}")), expected, "after {step}");
        chain.url.clone_from(&whole);
    };
    let (keys, by) = ("--keyshares keys", "--signer-key-file owner");
    same(&format!("validator register {keys} --days 40 {by}"), 3, keys, "of at most 40 days");
    let recipient = format!("account fee-recipient --recipient {OPERATOR} {by}");
    same(&recipient, 1, "--keyshares other", "shares or operators differ");
    same(&format!("cluster liquidate --operators 1,2,3,4 {by}"), 1, keys, "is liquidated");
    same("operator remove --id 4 --signer-key-file operator", 1, keys, "operator 4 was removed");
    same(&format!("validator remove {keys} {by}"), 1, keys, "not registered");
}

#[test]
fn ready_needs_no_block_from_before_the_checkpoint_on_either_side_of_the_fork() {
    let mut chain = Chain::start(&[]);
    chain.keyshares("keys", &[FOUR]);
    chain.ok(REGISTER);
    chain.rpc.call("anvil_mine", &json!([2]));
    let file = chain.checkpoint();
    let (url, faults) = proxy::before(chain.rpc, |_, _| None);
    *faults.pruned_below.lock().unwrap() = Some((Pruning::Geth, chain.block()));
    chain.url = url;
    let fork = common::time::unix_seconds() + 86_400;
    let network = format!("genesis_time = {fork}\n{}[forks]\nglamsterdam = 0\n", network_file(31337, 12));
    chain.place.write("network.toml", &network, 0o600);

    let ready = format!("validator ready --keyshares keys {file}");
    has(chain.ends(3, &ready), "signed for the correct nonce");
    chain.rpc.call("evm_mine", &json!([fork]));
    has(chain.ends(3, &ready), "signed for the correct nonce");
}

#[test]
fn an_odd_cluster_of_the_owner_costs_only_itself() {
    let mut chain = Chain::start(&[]);
    let by = "--signer-key-file owner";
    // The first is liquidated, and migrates without the event that says that it is active again.
    chain.set("setFirstGeneration(bool)", 1);
    chain.keyshares("keys", &[FOUR]);
    chain.ok(&format!("account approve --amount 5ssv {by}"));
    chain.ok(&format!("validator register --keyshares keys --amount 5ssv {by}"));
    chain.set("setFirstGeneration(bool)", 0);
    chain.ok(&format!("cluster liquidate --operators 1,2,3,4 {by}"));
    let migrate = || chain.ok(&format!("cluster migrate --operators 1,2,3,4 --amount 1eth {by}"));
    without_event(chain.rpc, CONTRACT, "ClusterReactivated", migrate);
    // The tuple of the second changes without any.
    chain.ok(&chain.splitting(1, "1,2,3,5"));
    chain.ok(&REGISTER.replace("keys ", "split-1.json "));
    let tuple = chain.events().last().and_then(RegistryEvent::cluster).map_or(Cluster::NEW, |found| found.2);
    let into = ClusterRef { operator_ids: vec![1, 2, 3, 5], cluster: tuple };
    let data = hex::encode_prefixed(call::cluster::deposit(Generation::V2, OWNER, into, U256::ONE).calldata);
    let deposit =
        || chain.transact(json!({ "from": OPERATOR, "to": CONTRACT, "data": data, "value": "0x1" }));
    assert!(without_event(chain.rpc, CONTRACT, "ClusterDeposited", deposit));
    let file = chain.checkpoint();
    chain.prune();

    has(chain.ends(3, &format!("validator ready --keyshares keys {file}")), "has a runway of");
    let deposit = |ids| format!("cluster deposit --operators {ids} --amount 1eth {by} {file}");
    has(chain.notes(&deposit("1,2,3,4")), "operators 1,2,3,5 has a different state");
    chain.refused(&deposit("1,2,3,5"), "IncorrectClusterState");
    chain.ok(&format!("validator exit --keyshares split-1.json {by} {file}"));
}
