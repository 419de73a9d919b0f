//! `capstan init`: sets up a node from the URLs of its two clients.

mod clients;
mod directory;
mod history;
mod neighbours;

use std::fmt;
use std::path::{Path, PathBuf, absolute};

use clap::Args;
use schemars::JsonSchema;
use serde::Serialize;

use self::clients::Clients;
use self::directory::Directory;
use super::doctor;
use super::doctor::diagnosis::Diagnosis;
use super::doctor::report::{Grade, Topic};
use super::node_args::{PACKAGE_CONFIG, default_config, load_config, locate, usual_config};
use crate::exit::{Exit, reported, usage};
use crate::output::Output;

/// `capstan init`
#[derive(Debug, Args)]
#[command(after_long_help = "\
Asks the clients for their network, makes a password and an operator key, writes a short
configuration, runs `capstan doctor`, and prints the next command. At a terminal it asks for the
URLs that are missing.

Nothing is overwritten, so it can be repeated: operator.json and operator.pass beside the
configuration are used if they exist. Run as root, it works as the owner of that directory.

Examples:
  sudo capstan init --beacon-url http://127.0.0.1:5052 --execution-url http://127.0.0.1:8545
  capstan init --config node/capstan.toml

Exit codes:
  0 done   1 a client does not respond, or a check failed   2 command line, or the files that exist")]
pub struct InitArgs {
    /// Beacon node; repeat for several
    #[arg(long, value_name = "URL")]
    pub beacon_url: Vec<String>,
    /// Execution client; repeat for several
    #[arg(long, value_name = "URL")]
    pub execution_url: Vec<String>,
    /// Execution client for the old blocks that yours has pruned; a hosted one will do
    #[arg(long, value_name = "URL")]
    pub history_url: Vec<String>,
    /// A network file, if the clients are on no built-in network; or the name that they must have
    #[arg(long, value_name = "NAME|FILE")]
    pub network: Option<String>,
    /// The configuration to write [default: /etc/capstan/capstan.toml if that directory exists, else
    /// capstan.toml]
    #[arg(long, value_name = "FILE")]
    pub config: Option<PathBuf>,
    /// Data directory [default: /var/lib/capstan for /etc/capstan, else data beside the configuration]
    #[arg(long, value_name = "DIR", value_parser = super::node_args::data_dir_parser())]
    pub data_dir: Option<PathBuf>,
    /// An operator key to copy, instead of making one; an unencrypted key is encrypted
    #[arg(long, value_name = "FILE")]
    pub key: Option<PathBuf>,
    /// A password file to copy, instead of making one
    #[arg(long, value_name = "FILE")]
    pub password_file: Option<PathBuf>,
}

/// What the command did, and what is left to do.
#[derive(Serialize, JsonSchema)]
pub(crate) struct Initialized {
    network: String,
    config: PathBuf,
    written: Vec<PathBuf>,
    /// Other SSV clients on this machine.
    other_nodes: Vec<neighbours::Neighbour>,
    doctor: Diagnosis,
    /// How to get the contract's history, if the execution clients lack it.
    history: Vec<String>,
    /// What to know before the first start.
    warnings: Vec<&'static str>,
    next: Vec<String>,
}

/// Runs the command.
///
/// # Errors
/// The clients or existing files are unusable, and nothing is written; or a check fails afterwards.
pub async fn run(args: &InitArgs, out: Output) -> anyhow::Result<()> {
    let file = absolute(args.config.as_deref().unwrap_or(Path::new(usual_config())))?;
    let mut directory = Directory::open(&file)?;
    let other_nodes = neighbours::find(&common::files::folder_of(&file));
    other_nodes.iter().for_each(|node| out.note_lines(node));

    if file.exists() {
        directory.check_flags_match(args, &locate(&file)?)?;
        out.note(format_args!("{} exists, and stays as it is", file.display()));
    } else {
        let asks = !other_nodes.is_empty() && args.key.is_none() && out.is_for_a_person();
        if asks && !out.confirm("Set up a new operator beside it?")? {
            return Err(usage("nothing was written"));
        }
        let clients = Box::pin(Clients::find(args, out)).await?;
        directory.plan(args, &clients, out)?;
    }
    let is_for_root = directory.become_owner()?;
    let written = directory.write()?;

    let doctor = Box::pin(doctor::examine_file(Some(&file), out)).await?;
    let config = load_config(Some(&file))?.config;
    let rules = daemon::setup::rules(&config)?;
    let history = Box::pin(history::list_options(&config, &rules)).await;
    let next = next_commands(&doctor, &file, if is_for_root { "sudo " } else { "" });
    let is_unregistered = grade_of(&doctor, Topic::Registration) == Some(Grade::Warning);
    let is_new = !config.data_dir.join("history.redb").exists();
    let warnings = [
        (
            rules.name == "mainnet",
            "These clients are on mainnet, and Capstan is not ready for real stake: try it on Hoodi.",
        ),
        (is_new, "Keep a copy of the key and its password on another machine: they cannot be replaced."),
        (
            (is_new || !other_nodes.is_empty()) && !is_unregistered,
            "If another node has this key, stop it for good before you start this one: two can get validators slashed.",
        ),
    ];
    let warnings = warnings.into_iter().filter_map(|(applies, text)| applies.then_some(text)).collect();
    let done = Initialized {
        network: rules.name,
        config: file,
        written,
        other_nodes,
        doctor,
        history,
        warnings,
        next,
    };
    out.result(&done, &done)?;
    if done.doctor.report.grade == Grade::Failed {
        return Err(reported(Exit::Failed, "checks failed, see above; the files are kept"));
    }
    Ok(())
}

fn grade_of(doctor: &Diagnosis, topic: Topic) -> Option<Grade> {
    doctor.report.checks.iter().find(|found| found.is_about(topic)).map(|found| found.grade)
}

fn next_commands(doctor: &Diagnosis, file: &Path, sudo: &str) -> Vec<String> {
    let path = file.display().to_string();
    let is_plain = path.chars().all(|letter| letter.is_alphanumeric() || "/._-".contains(letter));
    let quoted = if is_plain { path } else { format!("'{}'", path.replace('\'', r"'\''")) };
    // A file in the working directory is named, since the next command may be typed elsewhere.
    let is_found = default_config().is_some_and(|found| Path::new(found) == file);
    let config = if is_found { String::new() } else { format!(" --config {quoted}") };
    if doctor.report.grade == Grade::Failed {
        return vec![format!("{sudo}capstan init{config}")];
    }
    let is_ok = |topic| grade_of(doctor, topic) == Some(Grade::Ok);
    let register = format!("{sudo}capstan operator register{config} --fee 1770000000 --calldata");
    let start = match file == Path::new(PACKAGE_CONFIG) && Path::new("/run/systemd/system").exists() {
        true => "sudo systemctl enable --now capstan".to_owned(),
        false => format!("capstan run{config}"),
    };
    let steps = [(is_ok(Topic::Registration), register), (is_ok(Topic::Node), start)];
    steps.into_iter().filter(|(is_done, _)| !is_done).map(|(_, command)| command).collect()
}

impl fmt::Display for Initialized {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}", self.doctor)?;
        writeln!(f, "network {}", self.network)?;
        self.written.iter().try_for_each(|path| writeln!(f, "wrote {}", path.display()))?;
        self.warnings.iter().try_for_each(|warning| writeln!(f, "{warning}"))?;
        if !self.history.is_empty() {
            writeln!(f, "\nThe execution client lacks the contract's history. The ways to it:")?;
            (1..).zip(&self.history).try_for_each(|(number, way)| writeln!(f, "  {number}. {way}"))?;
        }
        if !self.next.is_empty() {
            let has_failed = self.doctor.report.grade == Grade::Failed;
            writeln!(f, "\n{}", if has_failed { "Fix what has FAILED, then check again:" } else { "Next:" })?;
        }
        self.next.iter().try_for_each(|command| writeln!(f, "  {command}"))?;
        if self.next.iter().any(|command| command.contains("--fee")) {
            writeln!(
                f,
                "The fee is yours to choose, in wei per block and 32 ETH. Send the printed call from your wallet."
            )?;
        }
        Ok(())
    }
}
