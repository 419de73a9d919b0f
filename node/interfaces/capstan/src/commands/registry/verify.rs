//! `capstan registry verify`

use std::fmt::{self, Display};
use std::fs::File;
use std::io::BufReader;
use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};
use clap::Args;
use common::words::{by_count, plural};
use common::{networks, urls};
use daemon::setup;
use registry::{Difference, Differences, Snapshot};
use schemars::JsonSchema;
use serde::Serialize;
use types::NetworkRules;
use url::Url;

use super::Place;
use crate::commands::node_args::load_config;
use crate::exit::{Exit, reported, usage};
use crate::output::Output;

/// `capstan registry verify`
#[derive(Debug, Args)]
#[command(after_long_help = "\
Syncs all contract events from the given execution client, as a new node would, and compares the
result with this node's registry at its latest block. The node may be running. Every block's header
is read, which takes hours on a public network.

Use a different client than the node does: a client that omitted logs once may omit them again.

Examples:
  capstan registry verify --config capstan.toml --execution-url http://10.0.0.3:8545
  capstan registry verify --snapshot hoodi.registry --execution-url http://127.0.0.1:8545

Exit codes:
  0 identical   1 cannot read from the client   2 command line or configuration
  3 mismatch (the differences are listed), or the client is on another chain")]
pub struct VerifyArgs {
    /// Execution client to read the contract's history from, with all logs; repeat for several
    #[arg(long, value_name = "URL", required = true)]
    pub execution_url: Vec<String>,
    /// A snapshot to verify instead of a node's registry
    #[arg(long, value_name = "FILE", conflicts_with = "data_dir")]
    pub snapshot: Option<PathBuf>,
    /// Name of a built-in network, or a network file; by default taken from --config or the registry
    #[arg(long, value_name = "NAME|FILE")]
    pub network: Option<String>,
    /// Maximum number of differences to list per kind
    #[arg(long, value_name = "N", default_value_t = 40)]
    pub limit: usize,
    /// Which node
    #[command(flatten)]
    pub place: Place,
}

/// Reads a snapshot from a file.
pub(super) fn read_file(path: &Path) -> anyhow::Result<Snapshot> {
    let file = File::open(path).map_err(|error| usage(format!("cannot read {}: {error}", path.display())))?;
    Snapshot::read(&mut BufReader::new(file)).with_context(|| path.display().to_string())
}

pub(super) async fn run(args: &VerifyArgs, out: Output) -> anyhow::Result<()> {
    let mut ours = match &args.snapshot {
        Some(file) => read_file(file)?,
        None => args.place.read(None)?,
    };
    let rules = rules(args, &ours)?;
    let parse = |text: &str| {
        Url::parse(&urls::with_scheme(text))
            .map_err(|error| usage(format!("--execution-url is not a valid URL: {error}")))
    };
    let given = args.execution_url.join(",");
    let urls = urls::split(&given).map_err(|why| usage(format!("--execution-url: {why}")))?;
    let urls: Vec<Url> = urls.into_iter().map(parse).collect::<Result<_, _>>()?;
    let first = rules.deploy_block;
    let mut progress = out.progress("reading the contract's history", ours.block.saturating_sub(first));
    let read = |block: u64| progress.reach(block.saturating_sub(first));
    let rules = ours.rules_for_comparison(NetworkRules::clone(&rules));
    let truth = Snapshot::of_clients(&urls, &rules, ours.block, read).await?;
    drop(progress);
    if truth.block != ours.block {
        // The sync took so long that our block is too old; a running node has advanced too.
        ensure!(
            args.snapshot.is_none(),
            "the sync took too long: block {} is no longer available for comparison",
            ours.block
        );
        ours = args.place.read(Some(truth.block))?;
    }
    let verified = Verified::new(&ours, &truth, args.limit);
    out.result(&verified, &verified)?;
    if verified.same {
        return Ok(());
    }
    Err(reported(Exit::Decide, "the registry does not match this execution client's logs, see above"))
}

fn rules(args: &VerifyArgs, ours: &Snapshot) -> anyhow::Result<NetworkRules> {
    let rules = match (&args.network, &args.place.config) {
        (Some(network), _) => networks::by_name_or_file(network)?,
        (None, Some(file)) => setup::rules(&load_config(Some(file))?.config)?,
        (None, None) => networks::by_name_or_file(&ours.of.network)
            .context("specify the registry's network with --network or --config")?,
    };
    if registry::RegistryName::of(&rules) != ours.of {
        return Err(usage(format!(
            "the registry belongs to {}, expected {}",
            ours.of,
            registry::RegistryName::of(&rules)
        )));
    }
    Ok(rules)
}

/// Verify result.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct Verified {
    same: bool,
    block: u64,
    /// The client's block hash, if it differs.
    #[serde(skip_serializing_if = "Option::is_none")]
    other_block_hash: Option<String>,
    digest: String,
    digest_of_chain: String,
    operators: Listed,
    validators: Listed,
    owners: Listed,
}

/// Entries of one kind that differ.
#[derive(Debug, Serialize, JsonSchema)]
struct Listed {
    differ: usize,
    listed: Vec<Entry>,
}

#[derive(Debug, Serialize, JsonSchema)]
struct Entry {
    key: String,
    what: Vec<&'static str>,
}

impl Listed {
    fn of<K: Display>(differences: &[Difference<K>], limit: usize) -> Self {
        let entry = |difference: &Difference<K>| Entry {
            key: difference.key.to_string(),
            what: difference.what.clone(),
        };
        Self { differ: differences.len(), listed: differences.iter().take(limit).map(entry).collect() }
    }
}

impl Verified {
    fn new(ours: &Snapshot, truth: &Snapshot, limit: usize) -> Self {
        let Differences { operators, validators, owners } = ours.differences(truth);
        let other = truth.block_hash.filter(|hash| ours.block_hash.is_some_and(|ours| ours != *hash));
        let (digest, digest_of_chain) = (ours.digest(), truth.digest());
        Self {
            same: digest == digest_of_chain && other.is_none(),
            block: ours.block,
            other_block_hash: other.map(|hash| hash.to_string()),
            digest: digest.to_string(),
            digest_of_chain: digest_of_chain.to_string(),
            operators: Listed::of(&operators, limit),
            validators: Listed::of(&validators, limit),
            owners: Listed::of(&owners, limit),
        }
    }
}

impl Display for Verified {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { same, block, digest, digest_of_chain, .. } = self;
        if *same {
            return write!(f, "identical at block {block}: digest {digest}");
        }
        writeln!(f, "different at block {block}")?;
        writeln!(f, "local digest     {digest}")?;
        writeln!(f, "chain digest     {digest_of_chain}")?;
        if let Some(hash) = &self.other_block_hash {
            writeln!(
                f,
                "this client has hash {hash} for that block: the registry and the client are on different forks"
            )?;
        }
        for (kind, Listed { differ, listed }) in
            [("operator", &self.operators), ("validator", &self.validators), ("owner", &self.owners)]
        {
            if *differ > 0 {
                writeln!(f, "{} {}:", plural(*differ, kind), by_count(*differ, "differs", "differ"))?;
            }
            for Entry { key, what } in listed {
                writeln!(f, "  {key}  {}", what.join(", "))?;
            }
        }
        Ok(())
    }
}
