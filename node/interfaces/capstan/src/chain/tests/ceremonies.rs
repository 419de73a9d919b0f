//! Keys of a ceremony: its operators and the owner's nonce are looked up on the chain, which then takes what
//! came out.

use std::fs;

use ::staking::chain::Proof;
use ::staking::chain::history::History;
use clap::Parser;
use tokio_util::sync::CancellationToken;

use super::*;
use crate::cli::{Cli, Command};
use crate::commands::dkg;
use crate::dkg::tests::{authority, operator};

/// Runs `capstan dkg ...`, and returns its new directory in `out`.
async fn run(world: &World, words: &str, out: &str) -> anyhow::Result<PathBuf> {
    let (dir, owner) = (world.path(out), account(1));
    let common = format!(
        "--network {} --fork-version 0x00000001 --execution-url {} --ca-file {} --owner {owner} --withdrawal {owner} --out {}",
        world.path("network.toml").display(),
        world.url,
        authority().display(),
        dir.display()
    );
    let words = format!("capstan dkg {words} {common}");
    let Command::Dkg(command) = Cli::try_parse_from(words.split_whitespace())?.command else {
        panic!("another command")
    };
    dkg::run(command, OUT).await?;
    Ok(fs::read_dir(&dir)?.next().unwrap()?.path())
}

#[tokio::test(flavor = "multi_thread")]
async fn shares_from_before_the_fork_are_registered_after_it_once_they_are_resigned() {
    let world = World::with_operators(4).await;
    let stop = CancellationToken::new();
    let _guard = stop.clone().drop_guard();
    let mut committee = "--operators 1,2,3,4".to_owned();
    for (id, key) in (1..=4).zip(OPERATORS.iter()) {
        let url = operator(id, &key.to_pem(), &world.url, world.path(&format!("results-{id}")), &stop).await;
        committee = format!("{committee} --operator-url {id}={url}");
    }
    let old = run(&world, &format!("init {committee} --validators 2"), "old").await.unwrap();
    let network = fs::read_to_string(world.path("network.toml")).unwrap();
    world.write("network.toml", &format!("genesis_time = 1\n{network}[forks]\nglamsterdam = 0\n"), 0o644);
    fs::copy(old.join("keyshares.json"), world.path("old.json")).unwrap();
    let error = world.register("old.json").await.unwrap_err().to_string();
    assert!(error.contains("capstan dkg resign"), "{error}");

    let proofs = old.join("proofs.json");
    let key = world.path("signer-1");
    let words =
        format!("resign {committee} --proofs {} --signer-key-file {}", proofs.display(), key.display());
    let new = run(&world, &words, "new").await.unwrap();
    fs::copy(new.join("keyshares.json"), world.path("new.json")).unwrap();
    world.register("new.json").await.unwrap();
    assert_eq!(keyshares::Keyshares::read(&world.path("new.json")).unwrap().version(), "v2.0.0");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_chain_knows_the_operators_and_takes_their_keys() {
    let world = World::with_operators(5).await;
    let stop = CancellationToken::new();
    let _guard = stop.clone().drop_guard();
    let mut urls = Vec::new();
    for (id, key) in (1..).zip(OPERATORS.iter()) {
        let results = world.path(&format!("results-{id}"));
        urls.push(format!("{id}={}", operator(id, &key.to_pem(), &world.url, results, &stop).await));
    }
    let urls_of = |ids: &[usize]| {
        ids.iter().map(|id| format!("--operator-url {}", urls[id - 1])).collect::<Vec<_>>().join(" ")
    };
    let words = format!("init --operators 1,2,3,4 --validators 2 {}", urls_of(&[1, 2, 3, 4]));
    let made = run(&world, &words, "made").await.unwrap();
    fs::copy(made.join("keyshares.json"), world.path("made.json")).unwrap();
    world.register("made.json").await.unwrap();
    let next = async || {
        let registry = world.registry().await;
        History::read(&registry, account(1), &[], Proof::Whole).await.unwrap().next_nonce()
    };
    assert_eq!(next().await, 2);

    // Their next registration has the nonce that the chain expects.
    let (proofs, key) = (made.join("proofs.json"), world.path("signer-1"));
    let owned = format!("--proofs {} --signer-key-file {}", proofs.display(), key.display());
    let everybody = urls_of(&[1, 2, 3, 4, 5]);
    let words = format!("reshare --operators 1,2,3,4 --new-operators 1,2,4,5 {owned} {everybody}");
    let given = run(&world, &words, "given").await.unwrap();
    fs::copy(given.join("keyshares.json"), world.path("given.json")).unwrap();
    let given = keyshares::Keyshares::read(&world.path("given.json")).unwrap();
    assert_eq!(given.shares.iter().map(|item| item.data.owner_nonce).collect::<Vec<_>>(), [2, 3]);

    // Whoever answers at an address must have the key of the chain.
    let swapped = format!("--operator-url 4={}", urls[4].trim_start_matches("5="));
    let words = format!("init --operators 1,2,3,4 {} {swapped}", urls_of(&[1, 2, 3]));
    let error = run(&world, &words, "none").await.unwrap_err().to_string();
    assert!(error.starts_with("operator 4 refused") && !world.path("none").exists(), "{error}");

    // And so must a file of operators.
    let key = |id: usize| OPERATORS[if id == 2 { 4 } else { id - 1 }].public_key().to_base64();
    let entry = |id: usize| {
        let url = urls[id - 1].split_once('=').unwrap().1;
        serde_json::json!({ "id": id, "public_key": key(id), "ip": url })
    };
    let listed: Vec<_> = (1..=4).map(entry).collect();
    world.write("operators.json", &serde_json::to_string(&listed).unwrap(), 0o644);
    let file = world.path("operators.json");
    let words = format!("init --operators 1,2,3,4 --operators-file {}", file.display());
    let error = run(&world, &words, "none").await.unwrap_err().to_string();
    assert!(error.contains("the key of operator 2 in the file differs from its key on chain"), "{error}");
}
