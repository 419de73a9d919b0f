//! `capstan import ssv`: a configuration and key files from those of the Go node.

use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf, absolute};

use anyhow::{Context, Result};
use clap::{Args, Subcommand};
use common::files;
use common::hex_key;
use common::networks;
use common::text;
use crypto::keystore::OperatorKeyFile;
use crypto::rsa::OperatorPrivateKey;
use daemon::config::go_node::{self, GoSettings, set};
use daemon::config::{Layers, load};
use daemon::keys::operator_key;
use serde::Serialize;
use toml::Table;
use zeroize::Zeroizing;

use super::new_key_file::{self, KEY, PASSWORD};
use crate::exit::usage;
use crate::output::Output;

const MAX_FILE: u64 = 64 * 1024;

/// `capstan import ...`
#[derive(Debug, Subcommand)]
pub enum ImportCommand {
    /// Convert the configuration of the Go node `ssv`
    Ssv(SsvArgs),
}

/// `capstan import ssv`
#[derive(Debug, Args)]
#[command(after_long_help = "\
Writes the configuration, copies the operator key and its password beside it, and lists the
settings that have no counterpart. An unencrypted key is encrypted, with a new password unless one
is given. Nothing is overwritten, and the Go node's files stay as they are. Stop the Go node
permanently before you start Capstan.

Examples:
  capstan import ssv config.yaml
  capstan import ssv ssv.env --out /etc/capstan/capstan.toml --data-dir /var/lib/capstan")]
pub struct SsvArgs {
    /// The Go node's config.yaml, or its environment file
    #[arg(value_name = "FILE")]
    pub file: PathBuf,
    /// The configuration to write
    #[arg(long, value_name = "FILE", default_value = "capstan.toml")]
    pub out: PathBuf,
    /// Directory for the databases and the network key [default: beside the configuration]
    #[arg(long, value_name = "DIR", value_parser = super::node_args::data_dir_parser())]
    pub data_dir: Option<PathBuf>,
    /// The network, if the Go node uses a custom one
    #[arg(long, value_name = "NAME|FILE")]
    pub network: Option<String>,
    /// The operator key file, if it is not where the Go node's configuration says
    #[arg(long, value_name = "FILE")]
    pub key: Option<PathBuf>,
    /// The key's password file, if it is not where the Go node's configuration says
    #[arg(long, value_name = "FILE")]
    pub password_file: Option<PathBuf>,
}

#[derive(Serialize)]
struct Imported<'a> {
    written: Vec<&'a PathBuf>,
    /// Names only: values may be secrets.
    not_taken_over: BTreeMap<&'a str, &'static str>,
    /// Whether the configuration has a port for metrics.
    metrics_port: bool,
}

/// Runs the command.
///
/// # Errors
/// The Go node's files are unusable, or an output file exists with other content. Nothing is written then.
pub fn run(ImportCommand::Ssv(args): &ImportCommand, out: Output) -> Result<()> {
    let shown = args.file.display();
    let text =
        text::read(&args.file, MAX_FILE).map_err(|error| usage(format!("cannot read {shown}: {error}")))?;
    let mut go = GoSettings::parse(&text).map_err(|error| usage(format!("cannot read {shown}: {error}")))?;
    let config = go_node::settings(&mut go)?;
    go.warnings.iter().for_each(|warning| out.note(format_args!("warning: {warning}")));
    if !config.contains_key("beacon") {
        let (path, variable) = go_node::BEACON;
        return Err(usage(format!(
            "{shown} has neither {path} nor {variable}: pass the Go node's config.yaml or its environment file. If the Go node \
             gets its settings from a compose file, a unit or a config map, copy them into a separate file"
        )));
    }
    let mut plan = Plan { args, go, config, files: Vec::new(), plain_original: None };
    plan.network(out)?;
    plan.operator_key(out)?;
    plan.plan_data_dir()?;
    plan.write(out)?;
    if let Some(original) = &plan.plain_original {
        new_key_file::note_plain_original(original, out);
    }
    let done = Imported {
        written: plan.files.iter().map(|(path, _)| path).collect(),
        not_taken_over: plan.go.names().map(|name| (name, go_node::instead(name))).collect(),
        metrics_port: plan.config.get("metrics").is_some_and(|metrics| metrics.get("port").is_some()),
    };
    out.result(&done, &done)
}

/// The files to write once all checks have passed.
struct Plan<'a> {
    args: &'a SsvArgs,
    go: GoSettings,
    config: Table,
    files: Vec<(PathBuf, Zeroizing<String>)>,
    /// The file that holds the operator key in the clear, if one does.
    plain_original: Option<PathBuf>,
}

impl Plan<'_> {
    /// Plans a file, and sets `key` to its name, which is relative to the configuration's directory.
    fn add_file(&mut self, key: &str, name: &str, content: Zeroizing<String>) {
        set(&mut self.config, key, name);
        self.files.push((files::folder_of(&self.args.out).join(name), content));
    }

    fn network(&mut self, out: Output) -> Result<()> {
        let named = self.go.take(go_node::NETWORK);
        let is_custom =
            self.go.names().any(|name| name.starts_with("ssv.Custom") || name.starts_with("CUSTOM_"));
        let network = match &self.args.network {
            Some(network) => network,
            None if is_custom => {
                return Err(usage(
                    "the Go node is on a custom network: give its network file with --network",
                ));
            }
            None => named.as_ref().map_or("mainnet", |name| name.as_str()),
        };
        if named.is_none() && self.args.network.is_none() {
            out.note(
                "no network set in the Go node's configuration, assuming mainnet; use --network to override",
            );
        }
        networks::by_name_or_file(network).context("specify the network with --network")?;
        match networks::built_in(network) {
            Some(name) => set(&mut self.config, "network.name", name),
            None => {
                self.add_file("network.file", "network.toml", files::read_secret(Path::new(network))?.text);
            }
        }
        Ok(())
    }

    fn operator_key(&mut self, out: Output) -> Result<()> {
        let inline = self.go.take(go_node::OPERATOR_KEY);
        let key = self.locate(go_node::KEY_FILE, self.args.key.as_deref(), "--key")?;
        let password =
            self.locate(go_node::PASSWORD_FILE, self.args.password_file.as_deref(), "--password-file")?;
        let Some(key) = key else {
            let inline = inline.ok_or_else(|| {
                usage("no operator key set in the Go node's configuration: pass --key and --password-file")
            })?;
            let key = OperatorKeyFile::parse(&inline)
                .and_then(|file| file.open(None))
                .context("OperatorPrivateKey is not a valid operator key")?;
            return self.encrypt(&key, password.as_deref(), &self.args.file, out);
        };
        let opened = operator_key::open(&key, password.as_deref(), out)?;
        if !operator_key::is_encrypted(&key)? {
            return self.encrypt(&opened, password.as_deref(), &key, out);
        }
        self.add_file("operator.key_file", KEY, files::read_secret(&key)?.text);
        if let Some(password) = password {
            self.add_file("operator.password_file", PASSWORD, files::read_secret(&password)?.text);
        }
        Ok(())
    }

    /// Plans the files for a key that `original` holds in the clear.
    fn encrypt(
        &mut self,
        key: &OperatorPrivateKey,
        password_file: Option<&Path>,
        original: &Path,
        out: Output,
    ) -> Result<()> {
        let dir = files::folder_of(&self.args.out);
        for (name, text) in new_key_file::encrypted(key, password_file, &dir, out)? {
            let setting = if name == KEY { "operator.key_file" } else { "operator.password_file" };
            self.add_file(setting, name, text);
        }
        self.plain_original = Some(original.to_owned());
        Ok(())
    }

    /// The Go node's paths are often those inside its container, so the file is also looked for where
    /// ssv-stack, eth-docker and Stereum keep it.
    fn locate(&mut self, name: go_node::Name, given: Option<&Path>, flag: &str) -> Result<Option<PathBuf>> {
        let (Some(named), None) = (self.go.take(name), given) else { return Ok(given.map(Path::to_owned)) };
        let (path, near) = (Path::new(named.as_str()), files::folder_of(&self.args.file));
        let by_name = ["", "data", "ssv-node-data", "secrets", "../secrets"]
            .map(|dir| near.join(dir).join(path.file_name().unwrap_or_default()));
        let found = [near.join(path), path.to_owned()].into_iter().chain(by_name).find(|path| path.is_file());
        found
            .map(Some)
            .ok_or_else(|| usage(format!("file not found for setting {}: pass its path with {flag}", name.0)))
    }

    fn plan_data_dir(&mut self) -> Result<()> {
        let dir = self.args.data_dir.as_ref().map(absolute).transpose()?.map(|dir| dir.display().to_string());
        set(&mut self.config, "data_dir", dir.as_deref().unwrap_or("data"));
        let key_file = dir.map_or_else(|| "network.key".to_owned(), |dir| format!("{dir}/network.key"));
        match self.go.take(go_node::NETWORK_KEY) {
            Some(key) => {
                hex_key::parse(&key).map_err(|why| usage(format!("NetworkPrivateKey: {why}")))?;
                self.add_file("p2p.key_file", &key_file, key);
            }
            None => set(&mut self.config, "p2p.key_file", key_file),
        }
        Ok(())
    }

    fn write(&mut self, out: Output) -> Result<()> {
        let (text, dir) = (Zeroizing::new(toml::to_string(&self.config)?), files::folder_of(&self.args.out));
        files::create_folder(&dir)?;
        let draft = tempfile::NamedTempFile::with_prefix_in("imported-", &dir)?;
        std::fs::write(&draft, &text)?;
        let layers = Layers { file: Some(draft.path().to_owned()), ..Layers::default() };
        let loaded = load(&layers).map_err(|error| {
            // Name the source file, not the deleted draft.
            let source = self.args.file.display().to_string();
            let problems = format!("{error:#}").replace(&draft.path().display().to_string(), &source);
            usage(format!("invalid setting in {source}; fix or remove it: {problems}"))
        })?;
        layers.warnings(&loaded).iter().for_each(|warning| out.note(format_args!("warning: {warning}")));
        self.files.push((self.args.out.clone(), text));
        self.files
            .retain(|(path, content)| !files::read_secret(path).is_ok_and(|there| there.text == *content));
        self.files.iter().try_for_each(|(path, _)| files::refuse_existing(path))?;
        self.args.data_dir.iter().try_for_each(|dir| files::create_folder(dir))?;
        Ok(self
            .files
            .iter()
            .try_for_each(|(path, content)| files::write_new_secret(path, content.as_bytes()))?)
    }
}

impl fmt::Display for Imported<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.written.iter().try_for_each(|path| writeln!(f, "wrote {}", path.display()))?;
        self.not_taken_over.iter().try_for_each(|(name, why)| writeln!(f, "not imported: {name} ({why})"))?;
        writeln!(
            f,
            "API and metrics listen on 127.0.0.1 only, unlike the Go node's (api.listen, metrics.listen)."
        )?;
        if !self.metrics_port {
            writeln!(
                f,
                "This file has no MetricsAPIPort, so /metrics is on the API's port alone. If the Go node gets one from elsewhere, as in \
                 the official compose file, set metrics.port: Prometheus usually reads 15000."
            )?;
        }
        write!(f, "Run `capstan doctor` now. Stop the Go node permanently before you start Capstan.")
    }
}
