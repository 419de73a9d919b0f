//! `capstan import`: a configuration and key files from those of the Go node or of Anchor.

mod old_files;

use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf, absolute};

use anyhow::{Context, Result};
use clap::{Args, Subcommand};
use common::files;
use common::hex_key;
use common::networks;
use crypto::keystore::OperatorKeyFile;
use crypto::rsa::OperatorPrivateKey;
use daemon::config::go_node::set;
use daemon::config::{Layers, load};
use daemon::keys::operator_key;
use schemars::JsonSchema;
use serde::Serialize;
use zeroize::Zeroizing;

use self::old_files::{Found, NamedFile};
use super::new_key_file::{self, KEY, PASSWORD};
use crate::exit::usage;
use crate::output::Output;

/// `capstan import ...`
#[derive(Debug, Subcommand)]
pub enum ImportCommand {
    /// Convert the configuration of the Go node `ssv`
    Ssv(SsvArgs),
    /// Convert the flags and builders of Anchor
    Anchor(AnchorArgs),
}

/// `capstan import ssv`
#[derive(Debug, Args)]
#[command(after_long_help = "\
Writes the configuration, copies the operator key and its password beside it, and lists the
settings that have no counterpart. An unencrypted key is encrypted, with a new password unless one
is given. Nothing is overwritten, and the Go node's files stay as they are. Stop the Go node
permanently before you start Capstan.

It also reads the file of SHARE_CONFIG, and in eth-docker both .env and ssv-config/config.yaml.

Examples:
  capstan import ssv config.yaml
  capstan import ssv ssv.env --out /etc/capstan/capstan.toml --data-dir /var/lib/capstan")]
pub struct SsvArgs {
    /// The Go node's config.yaml, or its environment file
    #[arg(value_name = "FILE")]
    pub file: PathBuf,
    /// What to write, and what the file does not say
    #[command(flatten)]
    pub new: NewNodeArgs,
}

/// `capstan import anchor`
#[derive(Debug, Args)]
#[command(after_long_help = "\
Writes the configuration from Anchor's flags and its builder_definitions.yml, copies the operator
key and its password beside it, and lists the flags that have no counterpart. An unencrypted key is
encrypted, with a new password unless one is given. Nothing is overwritten, and Anchor's files stay
as they are. Stop Anchor permanently before you start Capstan.

Examples:
  capstan import anchor /etc/systemd/system/anchor.service --anchor-dir /var/lib/anchor
  capstan import anchor /proc/$(pidof anchor)/cmdline --out /etc/capstan/capstan.toml")]
pub struct AnchorArgs {
    /// A file with Anchor's command line: a unit, a script, /proc/PID/cmdline, or eth-docker's .env
    #[arg(value_name = "FILE")]
    pub file: PathBuf,
    /// Anchor's data directory [default: that of its flags]
    #[arg(long, value_name = "DIR")]
    pub anchor_dir: Option<PathBuf>,
    /// What to write, and what the file does not say
    #[command(flatten)]
    pub new: NewNodeArgs,
}

/// The flags that all imports have.
#[derive(Debug, Args)]
pub struct NewNodeArgs {
    /// The configuration to write
    #[arg(long, value_name = "FILE", default_value = "capstan.toml")]
    pub out: PathBuf,
    /// Directory for the databases and the network key [default: beside the configuration]
    #[arg(long, value_name = "DIR", value_parser = super::node_args::data_dir_parser())]
    pub data_dir: Option<PathBuf>,
    /// The network, if the old node uses a custom one
    #[arg(long, value_name = "NAME|FILE")]
    pub network: Option<String>,
    /// The operator key file, if it is not where the old node's configuration says
    #[arg(long, value_name = "FILE")]
    pub key: Option<PathBuf>,
    /// The key's password file, if it is not where the old node's configuration says
    #[arg(long, value_name = "FILE")]
    pub password_file: Option<PathBuf>,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct Imported<'a> {
    written: Vec<&'a PathBuf>,
    /// Names only: values may be secrets.
    not_taken_over: &'a BTreeMap<String, &'static str>,
    /// Whether the configuration has a port for metrics.
    metrics_port: bool,
    #[serde(skip)]
    is_anchor: bool,
}

/// Runs the command.
///
/// # Errors
/// The old node's files are unusable, or an output file exists with other content. Nothing is written then.
pub fn run(command: &ImportCommand, out: Output) -> Result<()> {
    let (file, args, mut old) = match command {
        ImportCommand::Ssv(SsvArgs { file, new }) => (file, new, old_files::of_go_node(file)?),
        ImportCommand::Anchor(AnchorArgs { file, anchor_dir, new }) => {
            (file, new, old_files::of_anchor(file, anchor_dir.as_deref())?)
        }
    };
    old.node.warnings.iter().for_each(|warning| out.note(format_args!("warning: {warning}")));
    let config = std::mem::take(&mut old.node.settings);
    let mut plan = Plan { file, args, old, config, files: Vec::new(), plain_original: None };
    plan.network(out)?;
    plan.operator_key(out)?;
    plan.plan_data_dir()?;
    plan.write(out)?;
    if let Some(original) = &plan.plain_original {
        new_key_file::note_plain_original(original, out);
    }
    let done = Imported {
        written: plan.files.iter().map(|(path, _)| path).collect(),
        not_taken_over: &plan.old.node.left_out,
        is_anchor: matches!(command, ImportCommand::Anchor(_)),
        metrics_port: plan.config.get("metrics").is_some_and(|metrics| metrics.get("port").is_some()),
    };
    out.result(&done, &done)
}

/// The files to write once all checks have passed.
struct Plan<'a> {
    /// The file that the user has named.
    file: &'a Path,
    args: &'a NewNodeArgs,
    old: Found,
    config: toml::Table,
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
        let named = self.old.network.take();
        let network = match &self.args.network {
            Some(network) => network,
            None if self.old.is_custom_network => {
                return Err(usage(
                    "the old node is on a custom network: give its network file with --network",
                ));
            }
            None => named.as_ref().map_or("mainnet", |name| name.as_str()),
        };
        if named.is_none() && self.args.network.is_none() {
            out.note(
                "no network set in the old node's configuration, assuming mainnet; use --network to override",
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
        let inline = self.old.operator_key.take();
        let key = self.locate(&self.old.key_file, self.args.key.as_deref(), "--key")?;
        let password =
            self.locate(&self.old.password_file, self.args.password_file.as_deref(), "--password-file")?;
        let Some(key) = key else {
            let inline = inline.ok_or_else(|| {
                usage("no operator key set in the old node's configuration: pass --key and --password-file")
            })?;
            let key = OperatorKeyFile::parse(&inline)
                .and_then(|file| file.open(None))
                .context("OperatorPrivateKey is not a valid operator key")?;
            return self.encrypt(&key, password.as_deref(), self.file, out);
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

    /// The file that `flag` has `given`, or else the one that the old node's setting names.
    fn locate(&self, named: &NamedFile, given: Option<&Path>, flag: &str) -> Result<Option<PathBuf>> {
        let ((setting, Some(path)), None) = (named, given) else { return Ok(given.map(Path::to_owned)) };
        let missing = || usage(format!("file not found for setting {setting}: pass its path with {flag}"));
        old_files::locate(path, self.file).map(Some).ok_or_else(missing)
    }

    fn plan_data_dir(&mut self) -> Result<()> {
        let dir = self.args.data_dir.as_ref().map(absolute).transpose()?.map(|dir| dir.display().to_string());
        set(&mut self.config, "data_dir", dir.as_deref().unwrap_or("data"));
        let key_file = dir.map_or_else(|| "network.key".to_owned(), |dir| format!("{dir}/network.key"));
        match self.old.network_key.take() {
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
            let source = self.file.display().to_string();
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
        if self.is_anchor {
            return write!(
                f,
                "Run `capstan doctor` now. Stop Anchor permanently, and import its slashing protection (SWITCHING.md), before \
                 you start Capstan."
            );
        }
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
