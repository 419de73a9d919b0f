//! `capstan trial`: Capstan beside a working node, without its keys.

mod clients;
mod findings;
pub(crate) mod report;
mod secrets;

use std::path::PathBuf;

use anyhow::Context;
use clap::Args;
use common::{files, networks};
use daemon::config::{Flag, load};
use daemon::setup::rules;
use daemon::trial::{self, Order, RunningNode, Seen, folder};
use types::OperatorId;

use self::report::{Report, Verdict};
use self::secrets::Secrets;
use crate::exit::{Exit, reported, usage};
use crate::output::Output;

/// File names of the report, as text and as JSON.
const REPORTS: [&str; 2] = ["report.txt", "report.json"];

const HELP: &str = "\
Reads the contract, joins the operator's subnets, fetches duty data from the clients, and checks
each decided value as if it had to sign. Says how many of the operator's shares would sign after a
start, and when. The trial opens no key file, sends nothing in the operator's name, and submits and
registers nothing. It keeps its files in --data-dir. If you give it a registry checkpoint, it also
fetches and confirms that checkpoint a second time in TMPDIR, to prove the operator's shares.

The report ends in a verdict and contains no secrets. It is also saved in --data-dir, as report.txt
and report.json. Ctrl-C ends the trial early, with the report so far.

Examples:
  capstan trial config.yaml --operator 42 --data-dir /var/tmp/capstan-trial
  capstan trial /proc/$(pidof anchor)/cmdline --operator 42 --data-dir /var/tmp/capstan-trial \\
      --epochs 225

Exit codes:
  0 the verdict is good   1 it is bad, or unknown   2 command line or configuration";

/// `capstan trial`
#[derive(Debug, Args)]
#[command(after_long_help = HELP)]
pub struct TrialArgs {
    /// The Go node's config.yaml or environment file, Anchor's command line, or a capstan.toml
    #[arg(value_name = "FILE")]
    pub file: PathBuf,
    /// The operator's id
    #[arg(long, value_name = "ID")]
    pub operator: u64,
    /// Data directory for the trial, separate from the running node's; reuse it to start later trials faster
    #[arg(long, value_name = "DIR")]
    pub data_dir: String,
    /// Number of epochs to evaluate
    #[arg(long, value_name = "N", default_value_t = 10, value_parser = clap::value_parser!(u64).range(1..=100_000))]
    pub epochs: u64,
    /// Do not request a block, for example if the beacon node also serves validators outside SSV
    #[arg(long)]
    pub no_block: bool,
    /// The running node's HTTP API, which lists its validators
    #[arg(long, value_name = "URL", help_heading = "Overrides for FILE")]
    pub node_api_url: Option<String>,
    /// Name of a built-in network, or a network file
    #[arg(long, value_name = "NAME|FILE", help_heading = "Overrides for FILE")]
    pub network: Option<String>,
    /// Execution client; repeat for several
    #[arg(long, value_name = "URL", help_heading = "Overrides for FILE")]
    pub execution_url: Vec<String>,
    /// Execution client for old blocks only; repeat for several
    #[arg(long, value_name = "URL", help_heading = "Overrides for FILE")]
    pub history_url: Vec<String>,
    /// Source of a registry checkpoint: a file, its URL, or a node's API; repeat for several
    #[arg(long, value_name = "FILE|URL", help_heading = "Overrides for FILE")]
    pub checkpoint: Vec<String>,
    /// Digest of that checkpoint; without it, sources must agree
    #[arg(long, value_name = "0xDIGEST", help_heading = "Overrides for FILE")]
    pub checkpoint_digest: Option<String>,
    /// Beacon node; repeat for several
    #[arg(long, value_name = "URL", help_heading = "Overrides for FILE")]
    pub beacon_url: Vec<String>,
    /// Address to listen on for other operators
    #[arg(long, value_name = "IP", help_heading = "Trial node")]
    pub p2p_listen: Option<String>,
    /// TCP port for p2p connections [default: 13101]
    #[arg(long, value_name = "N", help_heading = "Trial node")]
    pub p2p_tcp_port: Option<u16>,
    /// UDP port for discovery [default: 12101]
    #[arg(long, value_name = "N", help_heading = "Trial node")]
    pub p2p_udp_port: Option<u16>,
    /// Address advertised to peers
    #[arg(long, value_name = "IP", help_heading = "Trial node")]
    pub p2p_external_address: Option<String>,
    /// Port of the HTTP API [default: 16100]
    #[arg(long, value_name = "N", help_heading = "Trial node")]
    pub api_port: Option<u16>,
    /// Log filter: a level, or crate=level pairs [default: warn]
    #[arg(long, value_name = "FILTER", help_heading = "Trial node")]
    pub log_level: Option<String>,
}

impl TrialArgs {
    fn flags(&self) -> Vec<Flag> {
        let is_built_in = self.network.as_deref().and_then(networks::built_in).is_some();
        let one = |value: &Option<String>| Vec::from_iter(value.clone());
        let port = |port: Option<u16>| Vec::from_iter(port.map(|port| port.to_string()));
        let flags = [
            ("data_dir", vec![self.data_dir.clone()]),
            (if is_built_in { "network.name" } else { "network.file" }, one(&self.network)),
            ("execution.urls", self.execution_url.clone()),
            ("execution.history_urls", self.history_url.clone()),
            ("checkpoint.sources", self.checkpoint.clone()),
            ("checkpoint.digest", one(&self.checkpoint_digest)),
            ("beacon.urls", self.beacon_url.clone()),
            ("p2p.listen", one(&self.p2p_listen)),
            ("p2p.tcp_port", port(self.p2p_tcp_port)),
            ("p2p.udp_port", port(self.p2p_udp_port)),
            ("p2p.external_address", one(&self.p2p_external_address)),
            ("api.port", port(self.api_port)),
            ("log.level", one(&self.log_level)),
        ];
        flags
            .into_iter()
            .filter(|(_, values)| !values.is_empty())
            .map(|(key, values)| Flag { key, values })
            .collect()
    }
}

/// Runs the command.
///
/// # Errors
/// The running node's configuration or the directory is unusable, or the verdict is not good.
pub fn run(args: &TrialArgs, out: Output) -> anyhow::Result<()> {
    let (operator, mut node) = (OperatorId(args.operator), RunningNode::read(&args.file)?);
    if let Some(url) = &args.node_api_url {
        node.api = Some(api_client::parse_url(url).map_err(|why| usage(format!("--node-api-url: {why}")))?);
    }
    let layers = node.layers(operator, args.flags())?;
    let loaded = load(&layers)
        .inspect(super::node_args::trust_ca_file)
        .with_context(|| format!("settings not given as flags are read from {}", args.file.display()))?;
    let config = loaded.config.clone();
    let rules = rules(&config)?;
    folder::claim(&config.data_dir, &node.folders)?;
    // Remove old reports, so that a trial that fails early leaves no stale verdict.
    for path in REPORTS.map(|name| config.data_dir.join(name)).into_iter().filter(|path| path.exists()) {
        std::fs::remove_file(&path).with_context(|| format!("cannot remove {}", path.display()))?;
    }
    let mut secrets = Secrets::of(&config, node.api.as_ref());
    let order = Order { operator, node, epochs: args.epochs, asks_block: !args.no_block };

    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().thread_name("capstan").build();
    let runtime = runtime.context("cannot start the async runtime")?;
    out.note("testing the clients; this takes a few slots");
    let (mut checks, can_begin) = runtime.block_on(Box::pin(clients::check(&config, &rules)))?;
    let seen = if can_begin {
        runtime.block_on(Box::pin(trial::run(&order, layers, loaded, out)))?
    } else {
        Seen::default()
    };
    checks.extend(findings::of(&seen, &order, &config, &rules));

    let report = Report::new(&order, &rules, seen, checks, &mut secrets);
    let json = serde_json::to_string_pretty(&report)?;
    for (name, text) in REPORTS.into_iter().zip([report.to_string(), json]) {
        if let Err(error) = files::replace(&config.data_dir.join(name), format!("{text}\n").as_bytes()) {
            out.note(format_args!("warning: cannot save {name}: {error}"));
        }
    }
    out.result(&report, &report)?;
    match report.verdict {
        Verdict::Good => Ok(()),
        Verdict::Bad | Verdict::Unknown => Err(reported(Exit::Failed, "the trial did not pass, see above")),
    }
}
