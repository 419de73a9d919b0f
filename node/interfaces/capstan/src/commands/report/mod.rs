//! `capstan report`: one file for an incident or a bug report. Each part is collected by itself, and one that
//! fails is listed with its reason.

mod configuration;
mod contents;
pub(crate) mod disks;
mod history;
mod ledger;
mod personal;
mod running;
mod scrub;
mod system;

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, anyhow};
use clap::Args;
use daemon::config::Layer;
use daemon::control::Request;
use daemon::control::client::Control;
use daemon::describe::Description;
use serde::de::DeserializeOwned;
use serde_json::json;

use self::configuration::Configuration;
use self::contents::{Contents, Part};
use self::disks::{Destination, Disks};
use self::ledger::Slots;
use self::scrub::Scrubber;
use super::node_args::NodeArgs;
use super::pseudonyms::Pseudonyms;
use crate::ledger::endpoint::{Endpoint, parse_url, read_token_file};
use crate::ledger::source::Source;
use crate::output::Output;

/// Timeout for copying and verifying a database, as a multiple of `--timeout`.
const DATABASE_TIMEOUT_FACTOR: u32 = 12;
const NO_DATA_DIR: &str = "the data directory is not known: pass --config or --data-dir";

/// `capstan report`
#[derive(Debug, Args)]
#[command(after_long_help = "\
Writes one tar file that only its owner can read: status, duty ledger, recent events, slashing
protection (EIP-3076), settings and versions. The node may be running, hung or stopped, and its
configuration may be broken: a part that cannot be had is listed with the reason. The data
directory is only read. Run it as the node's user.

The report holds no key, password or token. IP addresses, host names, peer ids and the names in
paths are replaced by labels; graffiti and your names for operators are left out. It does have
what the chain shows: the operator's id, and its validators' public keys and owners.

Examples:
  capstan report --config capstan.toml
  capstan report --data-dir data --from-slot 9123400 --to-slot 9123500 --out incident.tar
  ssh node capstan report --data-dir /var/lib/capstan --out - | gzip > report.tar.gz

Exit codes:
  0 written, even if parts are missing   1 the file cannot be written   2 command line")]
pub struct ReportArgs {
    /// The file to write, or - for standard output; an existing file is not overwritten
    /// [default: capstan-report-TIME.tar]
    #[arg(long, value_name = "FILE")]
    pub out: Option<PathBuf>,
    /// First slot of the ledger; by default it has the 256 slots up to --to-slot
    #[arg(long, value_name = "SLOT")]
    pub from_slot: Option<u64>,
    /// Last slot of the ledger; the latest by default
    #[arg(long, value_name = "SLOT")]
    pub to_slot: Option<u64>,
    /// How long to wait for the node's responses before it counts as hung
    #[arg(long, value_name = "SECONDS", default_value_t = 10, value_parser = clap::value_parser!(u64).range(1..=600))]
    pub timeout: u64,
    /// Which node
    #[command(flatten)]
    pub node: NodeArgs,
    /// API URL of a running node, if it is not the configured one
    #[arg(long, value_name = "URL", help_heading = "Node selection")]
    pub api_url: Option<String>,
    /// File with the node's API token [default: api.token_file of --config]
    #[arg(long, value_name = "FILE", help_heading = "Node selection")]
    pub token_file: Option<PathBuf>,
}

/// What the parts are collected from.
struct ReportSource {
    data_dir: Option<PathBuf>,
    /// The running node's API and its status, or why there is none.
    node: Result<(Source, api::Status), String>,
    disks: Disks,
    timeout: Duration,
    out: Output,
}

impl ReportSource {
    fn data_dir(&self) -> anyhow::Result<&Path> {
        self.data_dir.as_deref().context(NO_DATA_DIR)
    }

    fn database_timeout(&self) -> Duration {
        self.timeout.saturating_mul(DATABASE_TIMEOUT_FACTOR)
    }
}

/// Runs the command.
///
/// # Errors
/// The command line cannot be used, or the file cannot be written.
pub async fn run(args: &ReportArgs, out: Output) -> anyhow::Result<()> {
    let slots = Slots::new(args.from_slot, args.to_slot)?;
    let destination = Destination::new(args.out.as_deref(), out)?;
    let told_url = args.api_url.as_deref().map(parse_url).transpose()?;
    let token = args.token_file.as_deref().map(read_token_file).transpose()?;
    let token = token.as_deref().map(String::as_str);
    let timeout = Duration::from_secs(args.timeout);
    let mut configuration = Configuration::read(args.node.config.as_deref());
    let data_dir = args.node.data_dir.clone().or_else(|| configuration.data_dir());

    // Clients get half the timeout, so that a hung client does not make the node seem hung.
    let timeout_ms = args.timeout.saturating_mul(500);
    let own = ask::<Description>(data_dir.as_deref(), Request::Describe { timeout_ms }, timeout).await;
    if let Ok(Some(description)) = &own {
        configuration.prefer_running_node(description);
    }
    let mut secrets = configuration.secrets();
    told_url.iter().for_each(|url| secrets.add_url(url.as_str()));
    token.iter().for_each(|token| secrets.add(token));
    let mut names = Pseudonyms::default();
    configuration.add_personal_details(&mut names);
    told_url.iter().for_each(|url| names.add_address(url.as_str()));
    let sources = own.iter().flatten().flat_map(|own| &own.settings).map(|setting| &setting.source);
    let node_files = sources.filter(|source| source.layer == Layer::File).map(|file| Path::new(&file.name));
    let given = [&args.node.config, &args.token_file, &data_dir].into_iter().flatten().map(PathBuf::as_path);
    given.chain(node_files).for_each(|path| names.add_path(path));
    names.add_this_machine();
    let mut contents = Contents::new(Scrubber::new(secrets, names));

    let api = match told_url {
        Some(url) => Ok(Endpoint::Url(url)),
        None => running::address(&configuration, data_dir.as_deref()),
    };
    let node = running::collect(api, token, timeout, &mut contents).await;
    let subject =
        ReportSource { disks: Disks::new(data_dir.as_deref(), &destination), data_dir, node, timeout, out };
    Box::pin(ledger::collect(&subject, slots, &mut contents)).await;
    history::collect(&subject, &configuration, &mut contents).await;
    Box::pin(describe(own, &configuration, &subject, &mut contents)).await;
    contents.add("system.json", system::part(subject.data_dir.as_deref()));

    let (summary, tar) = contents.pack()?;
    destination.write(&subject.disks, &summary, &tar, out)
}

/// Adds settings and versions: the running node's own, or else those of the configuration.
async fn describe(
    own: anyhow::Result<Option<Description>>,
    configuration: &Configuration,
    subject: &ReportSource,
    contents: &mut Contents,
) {
    let (own, unasked) = own.map_or_else(|error| (None, Some(error)), |own| (own, None));
    let status = subject.node.as_ref().ok().map(|(_, status)| status);
    let node = own.as_ref().map(|own| &own.version).or(status.map(|status| &status.version)).cloned();
    let (mut description, source, note) = match (own, &configuration.loaded) {
        (Some(own), loaded) => {
            let note = loaded.as_ref().err().filter(|_| configuration.has_file());
            (Ok(own), "of the running node", note.cloned())
        }
        (None, Ok(loaded)) => {
            let why = unasked.map(|error| format!(" ({error:#})")).unwrap_or_default();
            let note = format!("flags and variables that only the node was given are not known{why}");
            (Ok(Description::of(loaded, subject.timeout / 2).await), "of the configuration", Some(note))
        }
        (None, Err(why)) => (Err(why), "", None),
    };
    description.iter_mut().for_each(|found| personal::withhold_in_settings(&mut found.settings));
    let settings = description.as_ref().map_err(|why| anyhow!("{why}"));
    let settings = settings.and_then(|found| Part::json(format!("the settings {source}"), &found.settings));
    contents.add("settings.json", settings.map(|part| part.with_notes(note)));

    let clients = description.as_ref().ok().map(|found| &found.clients);
    let versions = json!({ "command": crate::cli::VERSION, "running_node": node, "clients": clients });
    let note = clients.is_none().then(|| "without the settings, the clients were not asked".to_owned());
    let part = Part::json("the versions of Capstan and its clients", &versions);
    contents.add("versions.json", part.map(|part| part.with_notes(note)));
}

/// Sends a request to the control socket in `dir`; `None` if no node listens.
async fn ask<T: DeserializeOwned + Send + 'static>(
    data_dir: Option<&Path>,
    request: Request,
    timeout: Duration,
) -> anyhow::Result<Option<T>> {
    let Some(data_dir) = data_dir.map(Path::to_owned) else { return Ok(None) };
    let work = move || Control::find(&data_dir)?.map(|mut node| node.ask(&request)).transpose();
    run_with_timeout(timeout, "asking the node", work).await
}

/// Runs blocking work with a timeout, on a detached thread: the runtime would wait for a hung thread of its
/// own at exit.
async fn run_with_timeout<T: Send + 'static>(
    timeout: Duration,
    what: &str,
    work: impl FnOnce() -> anyhow::Result<T> + Send + 'static,
) -> anyhow::Result<T> {
    let (sender, result) = tokio::sync::oneshot::channel();
    std::thread::Builder::new().spawn(move || drop(sender.send(work()))).context("cannot start a thread")?;
    match tokio::time::timeout(timeout, result).await {
        Ok(result) => result.with_context(|| format!("{what} panicked"))?,
        Err(_) => {
            Err(anyhow!("{what} took over {} s: if it is only slow, raise --timeout", timeout.as_secs()))
        }
    }
}
