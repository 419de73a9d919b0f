//! `capstan run`: the node.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use clap::Args;
use common::{networks, text};
use daemon::config::{Flag, Layers, load};
use daemon::control::reload::Reloader;
use daemon::control::server::ControlSignals;
use daemon::lifecycle::stop_on_signals;
use daemon::logging;
use daemon::setup::Setup;
use daemon::wire;
use tokio::signal::unix::{SignalKind, signal};

use super::check;
use super::node_args::{default_config, if_exists, none_with, trust_ca_file};
use crate::codes::code_of;
use crate::exit::{Exit, decide};
use crate::output::Output;

const HELP: &str = "\
Every setting can be given in the file, as an environment variable, or (the common ones) as a flag.
Flags override variables, and variables override the file. Variables are named
CAPSTAN__SECTION__KEY; lists are comma-separated:
  CAPSTAN__API__PORT=16001
  CAPSTAN__BEACON__URLS=http://10.0.0.2:5052,http://10.0.0.3:5052

A configuration file:
  data_dir = \"data\"
  [network]
  name = \"hoodi\"                    # or: file = \"network.toml\"
  [execution]
  urls = [\"http://127.0.0.1:8545\"]
  [beacon]
  urls = [\"http://127.0.0.1:5052\"]
  [operator]
  key_file = \"operator.json\"
  password_file = \"operator.pass\"
  [p2p]
  external_address = \"203.0.113.7\"

Relative paths in the file are relative to the file's directory. SIGHUP does what `capstan reload`
does.

Examples:
  capstan run --check
      shows every setting with its source; tests keys, databases, ports, nodes and the registry checkpoint
      as a start would; says how many shares would sign, and when; exits
  capstan run --config capstan.toml

Exit codes:
  0 stopped as asked   1 failed   2 command line or configuration
  3 manual action required: wrong network, wrong key, corrupt or mismatched slashing protection
    database, or a duplicate instance of this operator";

/// The flags that select a node, and do not merely adjust one.
const SELECTING_FLAGS: [&str; 7] = [
    "config_if_exists",
    "data_dir",
    "network",
    "operator_key_file",
    "observe_owner",
    "observe_operator",
    "observe_cluster",
];
/// Enough for the error that a halt file holds.
const MAX_HALT_FILE: u64 = 64 * 1024;

/// `capstan run`
#[derive(Debug, Args)]
#[command(after_long_help = HELP)]
pub struct RunArgs {
    /// Configuration file (TOML) [default: the file that `init` wrote, unless flags or variables select a
    /// node]
    #[arg(long, value_name = "FILE", hide_default_value = true)]
    #[arg(default_value = default_config(), default_value_ifs = none_with(SELECTING_FLAGS))]
    pub config: Option<PathBuf>,
    /// The same, but without that file the variables and flags are enough; for images
    #[arg(long, value_name = "FILE", conflicts_with = "config")]
    pub config_if_exists: Option<PathBuf>,
    /// Show the effective configuration with its sources, test the files, ports and clients, and exit
    #[arg(long)]
    pub check: bool,
    /// Exit with 0 instead of 2 or 3, so that a container is not restarted when a restart cannot help
    #[arg(long, conflicts_with = "check")]
    pub stay_down: bool,
    /// Record exit code 3 in this file, and do not start while it exists; for Kubernetes
    #[arg(long, value_name = "FILE", conflicts_with = "check")]
    pub halt_file: Option<PathBuf>,
    /// While that file exists, wait instead of exiting, so that a container is not restarted in a loop
    #[arg(long, requires = "halt_file")]
    pub wait_while_halted: bool,
    /// Data directory
    #[arg(long, value_name = "DIR", help_heading = "Settings")]
    pub data_dir: Option<String>,
    /// Name of a built-in network, or a network file
    #[arg(long, value_name = "NAME|FILE", help_heading = "Settings")]
    pub network: Option<String>,
    /// Execution client; repeat for several
    #[arg(long, value_name = "URL", help_heading = "Settings")]
    pub execution_url: Vec<String>,
    /// Execution client for old blocks only; repeat for several
    #[arg(long, value_name = "URL", help_heading = "Settings")]
    pub history_url: Vec<String>,
    /// Source of a registry checkpoint: a file, its URL, or a node's API; repeat for several
    #[arg(long, value_name = "FILE|URL", help_heading = "Settings")]
    pub checkpoint: Vec<String>,
    /// Digest of that checkpoint; without it, sources must agree
    #[arg(long, value_name = "0xDIGEST", help_heading = "Settings")]
    pub checkpoint_digest: Option<String>,
    /// Beacon node; repeat for several
    #[arg(long, value_name = "URL", help_heading = "Settings")]
    pub beacon_url: Vec<String>,
    /// Operator key file
    #[arg(long, value_name = "FILE", help_heading = "Settings")]
    pub operator_key_file: Option<String>,
    /// File with the password of the operator key
    #[arg(long, value_name = "FILE", help_heading = "Settings")]
    pub operator_password_file: Option<String>,
    /// Observer mode (no operator key): follow the validators of this owner; repeat for several
    #[arg(long, value_name = "0xADDRESS", value_delimiter = ',', help_heading = "Settings")]
    pub observe_owner: Vec<String>,
    /// Observer mode (no operator key): follow the validators of this operator; repeat for several
    #[arg(long, value_name = "ID", value_delimiter = ',', help_heading = "Settings")]
    pub observe_operator: Vec<String>,
    /// Observer mode (no operator key): follow the validators of this cluster; repeat for several
    #[arg(long, value_name = "0xOWNER:1-2-3-4", help_heading = "Settings")]
    pub observe_cluster: Vec<String>,
    /// Address to listen on for other operators
    #[arg(long, value_name = "IP", help_heading = "Settings")]
    pub p2p_listen: Option<String>,
    /// TCP port for p2p connections
    #[arg(long, value_name = "N", help_heading = "Settings")]
    pub p2p_tcp_port: Option<String>,
    /// UDP port for discovery
    #[arg(long, value_name = "N", help_heading = "Settings")]
    pub p2p_udp_port: Option<String>,
    /// IP address or host name advertised to peers
    #[arg(long, value_name = "IP|NAME", help_heading = "Settings")]
    pub p2p_external_address: Option<String>,
    /// Port of the HTTP API
    #[arg(long, value_name = "N", help_heading = "Settings")]
    pub api_port: Option<String>,
    /// Log filter: a level, or crate=level pairs
    #[arg(long, value_name = "FILTER", help_heading = "Settings")]
    pub log_level: Option<String>,
    /// Log lines as text or json
    #[arg(long, value_name = "FORMAT", help_heading = "Settings")]
    pub log_format: Option<String>,
}

impl RunArgs {
    /// The settings given as flags.
    fn flags(&self) -> Vec<Flag> {
        let network = self.network.as_ref().map(|network| {
            match networks::built_in(network.trim_matches(['"', '\''])) {
                Some(_) => ("network.name", network),
                None => ("network.file", network),
            }
        });
        let single = [
            ("data_dir", &self.data_dir),
            ("operator.key_file", &self.operator_key_file),
            ("operator.password_file", &self.operator_password_file),
            ("checkpoint.digest", &self.checkpoint_digest),
            ("p2p.listen", &self.p2p_listen),
            ("p2p.tcp_port", &self.p2p_tcp_port),
            ("p2p.udp_port", &self.p2p_udp_port),
            ("p2p.external_address", &self.p2p_external_address),
            ("api.port", &self.api_port),
            ("log.level", &self.log_level),
            ("log.format", &self.log_format),
        ];
        let single = single.into_iter().filter_map(|(key, value)| Some((key, value.as_ref()?)));
        let single = single.chain(network).map(|(key, value)| Flag { key, values: vec![value.clone()] });
        let lists = [
            ("execution.urls", &self.execution_url),
            ("execution.history_urls", &self.history_url),
            ("checkpoint.sources", &self.checkpoint),
            ("beacon.urls", &self.beacon_url),
            ("observer.owners", &self.observe_owner),
            ("observer.operators", &self.observe_operator),
            ("observer.clusters", &self.observe_cluster),
        ];
        let lists = lists.into_iter().filter(|(_, values)| !values.is_empty());
        single.chain(lists.map(|(key, values)| Flag { key, values: values.clone() })).collect()
    }
}

/// Runs the command.
///
/// # Errors
/// The configuration cannot be used, something it points to cannot be opened, or the node stopped for a
/// reason.
pub fn run(args: &RunArgs, out: Output) -> anyhow::Result<()> {
    // Kubernetes restarts a container on any exit code, and each start of a duplicate instance can cost the
    // other one attestations.
    let Some(file) = &args.halt_file else { return run_node(args, out) };
    let shown = file.display();
    if file.exists() {
        let why = text::read(file, MAX_HALT_FILE)
            .map_or_else(|error| format!("not known ({error})"), |why| why.to_string());
        let halted = format!(
            "not starting after exit code 3: fix its cause, then remove {shown} (if it is in a container's /tmp, delete the pod or recreate the container). The cause: {why}"
        );
        if !args.wait_while_halted {
            return Err(decide(halted));
        }
        out.note(format_args!("error: {halted}"));
        if !is_removed_before_a_stop(file)? {
            return Ok(());
        }
    }
    run_node(args, out).inspect_err(|error| {
        if Exit::of(error) == Exit::Decide
            && let Err(failure) = std::fs::write(file, format!("{error:#}"))
        {
            out.note(format_args!(
                "warning: cannot write {shown} ({failure}), so a restart runs the node again"
            ));
        }
    })
}

/// Waits for the file's removal (`true`) or a stop signal, which a container's PID 1 ignores unless caught.
fn is_removed_before_a_stop(file: &Path) -> anyhow::Result<bool> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime.context("cannot start the async runtime")?.block_on(async {
        let stop = stop_on_signals()?;
        let mut drains = signal(SignalKind::user_defined1()).context("cannot install signal handlers")?;
        while file.exists() {
            tokio::select! {
                () = stop.cancelled() => return Ok(false),
                _ = drains.recv() => return Ok(false),
                () = tokio::time::sleep(Duration::from_secs(1)) => {}
            }
        }
        Ok(true)
    })
}

fn run_node(args: &RunArgs, out: Output) -> anyhow::Result<()> {
    let file = args.config.clone().or_else(|| if_exists(args.config_if_exists.as_deref()?));
    let layers = Layers::of_process(file, args.flags());
    let loaded = load(&layers).inspect(trust_ca_file)?;
    layers.warnings(&loaded).iter().for_each(|warning| out.note(format_args!("warning: {warning}")));
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().thread_name("capstan").build();
    let runtime = runtime.context("cannot start the async runtime")?;
    if args.check {
        return runtime.block_on(check::run(loaded, out));
    }
    let filter = logging::start(&loaded.config.log)?;
    let _inside = runtime.enter();
    let stop = stop_on_signals()?;
    let signals = ControlSignals::catch()?;
    let starting = runtime.block_on(wire::begin(&loaded.config, stop.clone()));
    let setup = Setup::open(loaded.config.clone(), stop, out)?;
    let reloader = Reloader::new(layers, loaded, Arc::clone(&setup.rules), filter)?;
    runtime.block_on(wire::run(starting, setup, reloader, signals, |error| {
        (Exit::of(error).code(), code_of(error))
    }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::{CommandFactory, FromArgMatches, Parser};
    use daemon::config::KEYS;

    #[derive(Parser)]
    struct Alone {
        #[command(flatten)]
        run: RunArgs,
    }

    #[test]
    fn every_flag_of_the_table_exists_and_sets_its_key() {
        for key in KEYS {
            let Some(flag) = key.flag else { continue };
            let value = if key.path == "network.name" { "mainnet" } else { "value" };
            let matches =
                Alone::command().try_get_matches_from(["run", &format!("--{flag}"), value]).unwrap();
            let flags = Alone::from_arg_matches(&matches).unwrap().run.flags();
            assert_eq!(flags.len(), 1, "{flag}");
            assert_eq!((flags[0].key, flags[0].values.as_slice()), (key.path, &[value.to_owned()][..]));
        }
    }
}
