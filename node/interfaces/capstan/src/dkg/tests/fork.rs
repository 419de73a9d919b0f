//! Ceremonies on either side of the fork Glamsterdam.

use ::dkg::message::Registry;
use common::time::unix_seconds;
use keyshares::ShareBlob;
use types::rules::{Deployment, ShareLayout};

use super::*;
use crate::exit::Exit;

const INIT: &str = "init --operators 1,2,3,4 --first-nonce 0";
const CONTRACT: Address = Address::repeat_byte(0xc0);
const HOODI: u64 = 560_048;
const DAY: u64 = 86_400;

impl World {
    /// Runs a command on a private network, whose fork is at this time.
    async fn on_private(
        &self,
        chain_id: u64,
        fork_time: u64,
        words: &str,
        out: &str,
    ) -> anyhow::Result<PathBuf> {
        let network = format!(
            r#"name = "local"
preset = "minimal"
chain_id = {chain_id}
contract = "{CONTRACT}"
deploy_block = 0
follow_distance = 0
seconds_per_slot = 12
genesis_time = {fork_time}
total_ethereum_validators = 1000
discovery_protocol_id = "0x737376647635"
bootnodes = []
[domains]
alan = "0x00000402"
[forks]
alan = 0
glamsterdam = 0
"#
        );
        fs::write(self.path("network.toml"), network).unwrap();
        let dir = self.dir.path().display();
        let waiver = if words.starts_with("resign") { "" } else { "--trust-operators-file" };
        self.command(&format!(
            "{words} {waiver} --network {dir}/network.toml --fork-version 0x00000001 --owner {OWNER} --withdrawal {OWNER} \
             --operators-file {dir}/operators.json --ca-file {dir}/ca.pem --out {dir}/{out}"
        ))
        .await?;
        Ok(dirs(&self.path(out)).remove(0))
    }

    /// A ceremony of version 3.
    async fn before_the_fork(&self) -> PathBuf {
        self.on_private(HOODI, unix_seconds() + DAY, INIT, "old").await.unwrap()
    }
}

fn shares_in(ceremony: &Path) -> Keyshares {
    let dir = dirs(ceremony).remove(0);
    made(&dir);
    Keyshares::read(&dir.join("keyshares.json")).unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn shares_from_before_the_fork_and_of_another_contract_are_resigned_for_hoodi() {
    let world = World::new().await;
    let before = world.before_the_fork().await;
    let old = shares_in(&before);
    assert_eq!((old.version(), old.shares[0].payload.shares_data.len()), ("v1.2.0", ShareBlob::len_for(4)));

    let resign = format!("resign --operators 1,2,3,4 --first-nonce 3 {}", world.owned(&before));
    let new = shares_in(&world.run(&resign, OWNER, "new").await.unwrap().unwrap());
    assert_eq!((new.version(), new.shares[0].payload.shares_data.len()), ("v2.0.0", 1696));
    let data = &new.shares[0].data;
    let hoodi = NetworkRules::builtin("hoodi").unwrap().deployment();
    assert_eq!((data.public_key, data.layout), (old.shares[0].data.public_key, ShareLayout::Proven(hoodi)));
    assert_eq!(world.kept(1), 2);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_owners_signature_is_checked_only_on_the_chain_of_the_request() {
    let world = World::new().await;
    let resign =
        format!("resign --operators 1,2,3,4 --first-nonce 1 {}", world.owned(&world.before_the_fork().await));
    let error = world.on_private(31_337, 0, &resign, "none").await.unwrap_err().to_string();
    assert!(
        error.contains("is for chain 31337, this operator's execution client is on chain 560048"),
        "{error}"
    );
    let new = shares_in(&world.on_private(HOODI, 0, &resign, "new").await.unwrap());
    let deployment = Deployment { chain_id: HOODI, contract: CONTRACT };
    assert_eq!(new.shares[0].data.layout, ShareLayout::Proven(deployment));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_ceremony_is_held_whose_shares_may_be_skipped() {
    let world = World::new().await;
    let near = world.on_private(HOODI, unix_seconds() + 600, INIT, "none").await.unwrap_err();
    assert!(near.to_string().contains("Glamsterdam"), "{near}");
    let old = world.run(&format!("{INIT} --protocol-version v3.1.1"), OWNER, "none").await.unwrap_err();
    assert!(Exit::of(&old) == Exit::Usage && old.to_string().contains("needs version 4"), "{old}");
    assert!(!world.path("none").exists() && world.kept(1) == 0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn operators_that_have_not_upgraded_are_named() {
    let world = World::of("server", |_| Some(Conduct::NotUpgraded)).await;
    let unready = world.ping("--network hoodi").await.unwrap_err();
    assert_eq!(unready.to_string(), "7 operators are not ready for a ceremony");
    let error = world.failure(INIT).await;
    assert!(error.contains("operator 4 uses protocol version v3.1.1, expected v4.0.0-hoodi.0"), "{error}");
    assert!(error.contains("ceremonies need version 4 of the protocol since the fork"), "{error}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_file_is_written_with_a_wrong_proof_of_possession() {
    let error = World::with("server", Some((3, Conduct::WrongShareProof))).await.failure(INIT).await;
    assert_eq!(error, "operator 3 sent no valid proof of possession of its share");
}

/// An operator of `ssv-dkg` 4 takes the file only in the encoding of its own `KeySharesCLI`.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_shares_are_handed_over_as_go_would_write_them() {
    let world = World::new().await;
    let files = made(&dirs(&world.run(INIT, OWNER, "first").await.unwrap().unwrap())[0]);
    let Registry { chain_id, contract } = Registry::of(files.shares.data.layout).unwrap();
    let key = files.shares.data.public_key;
    let start = format!(
        r#"Z","shares":[{{"data":{{"ownerNonce":0,"ownerAddress":"{OWNER}","publicKey":"{key}","operators":[{{"id":1,"operatorKey":"#
    );
    let middle = format!(
        r#"}}],"chainId":{chain_id},"contractAddress":"{contract}"}},"payload":{{"publicKey":"{key}","operatorIds":[1,2,3,4],"sharesData":"0x"#
    );
    // One millisecond in ten ends in 0.
    for _ in 0..100 {
        let text = serde_json::to_string(&ceremony::files::keyshares(&files)).unwrap();
        assert!(text.starts_with(r#"{"version":"v2.0.0","createdAt":""#), "{text}");
        assert!(
            text.contains(&start) && text.contains(&middle) && !text.contains(r#"0Z","shares""#),
            "{text}"
        );
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
}
