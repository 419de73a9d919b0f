//! The commands of a pool, which ask the contract and no node.

use std::fs;

use anyhow::Result;
use bench::measure::Figure;
use types::{Address, PublicKeyBytes};

use super::inputs::{self, PASSWORD};
use super::meter::{self, Cost, Done};
use super::stage::Stage;
use crate::commands::committee::cluster::OWNER;

/// An owner without validators.
const NEWCOMER: Address = Address::repeat_byte(0x16);
/// Keys in one argument, which the system limits to 128 KiB.
const IN_AN_ARGUMENT: usize = 500;
/// What opens a keystore of the deposit tools.
const SCRYPT: &str = "kdf -keylen 32 -kdfopt pass:password -kdfopt salt:salt -kdfopt n:262144 -kdfopt r:8 \
    -kdfopt p:1 SCRYPT";
/// Of the keystore and of OpenSSL.
const TURNS: usize = 5;

pub fn chain(stage: &Stage<'_>) -> String {
    format!("--network network.toml --execution-url {}", stage.site.execution)
}

fn split(stage: &Stage<'_>, keystores: &str, out: &str) -> String {
    let whose = format!("--owner {NEWCOMER} --operators 1,2,3,4");
    format!(
        "validator split {} {whose} --keystore {keystores} --password-file password --out {out}",
        chain(stage)
    )
}

pub fn public_keys(keys: &[PublicKeyBytes]) -> String {
    let list = |some: &[PublicKeyBytes]| some.iter().map(ToString::to_string).collect::<Vec<_>>().join(",");
    keys.chunks(IN_AN_ARGUMENT).map(|some| format!(" --public-key {}", list(some))).collect()
}

pub fn run(stage: &mut Stage<'_>) -> Result<()> {
    let folder = &stage.site.folder;
    fs::write(folder.join("password"), PASSWORD)?;
    inputs::quick_keystores(&folder.join("keystores"), stage.size.validators)?;
    inputs::quick_keystores(&folder.join("one"), 1)?;
    let chain = chain(stage);
    let beacon = format!("--beacon-url {}", stage.beacon);
    let all = format!("{chain} --owner {OWNER}{}", public_keys(&stage.cluster.validators));
    let one = format!("{chain} --owner {OWNER}{}", public_keys(&stage.cluster.validators[..1]));
    let new = format!("--keyshares keyshares.json --from {NEWCOMER} --allow-live");

    stage.command("validator split", &split(stage, "keystores", "keyshares.json"), "0x");
    stage.command("validator split, one key", &split(stage, "one", "one.json"), "0x");
    let rows = [
        (
            "validator register, first round",
            format!("validator register {chain} {new} --calldata --in-rounds"),
            "0x",
        ),
        ("validator status", format!("validator status {all} {beacon}"), "active"),
        ("validator status, one key", format!("validator status {one} {beacon}"), "active"),
        ("validator exit", format!("validator exit {all} --calldata"), "0x"),
        ("validator exit, one key", format!("validator exit {one} --calldata"), "0x"),
        ("validator remove", format!("validator remove {all} --allow-live --calldata --in-rounds"), "0x"),
        ("cluster list", format!("cluster list {chain} --owner {OWNER}"), "0x1515"),
        ("cluster list --json", format!("cluster list {chain} --owner {OWNER} {beacon} --json"), "clusters"),
        ("cluster check", format!("cluster check {chain} --owner {OWNER} --operators 1,2,3,4"), "public"),
        ("operators", format!("operators {chain}"), "public"),
        ("operator show", format!("operator show {chain} --id 1"), "public"),
    ];
    for (name, line, expected) in rows {
        stage.command(name, &line, expected);
    }
    stage.row("validator ready", &format!("validator ready {all}"), Done::Judges("ready"));
    Ok(())
}

/// Adds the row of a scrypt keystore, after [`run`]. Returns its time against OpenSSL's.
pub fn scrypt(stage: &mut Stage<'_>) -> Result<f64> {
    inputs::scrypt_keystore(&stage.site.folder.join("scrypt.json"))?;
    let cost = against_openssl(stage);
    let ratio = cost.as_ref().ok().and_then(|cost| cost.yardstick).map_or(f64::NAN, |(_, ratio)| ratio);
    stage.column.add("what a scrypt keystore adds to a split", cost);
    Ok(ratio)
}

fn against_openssl(stage: &Stage<'_>) -> Result<Cost> {
    let mut added = Vec::new();
    let mut ratios = Vec::new();
    let mut command_mib = None;
    for turn in 0..TURNS {
        let slow =
            stage.cost(&split(stage, "scrypt.json", &format!("slow-{turn}.json")), Done::Prints(""))?;
        let quick = stage.cost(&split(stage, "one", &format!("quick-{turn}.json")), Done::Prints(""))?;
        let seconds = slow.seconds - quick.seconds;
        added.push(seconds);
        let openssl = meter::command("openssl", SCRYPT, &stage.site.folder, Done::Prints(""))?;
        ratios.push(seconds / openssl.seconds);
        command_mib = slow.command_mib;
    }
    let yardstick = Some(("OpenSSL", Figure::of(ratios).median));
    Ok(Cost { seconds: Figure::of(added).median, command_mib, yardstick, ..Cost::default() })
}
