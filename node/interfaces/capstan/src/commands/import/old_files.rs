//! Finds and reads all files in which the Go node or Anchor, and their installers, keep settings.

use std::path::{Path, PathBuf};

use anyhow::Result;
use common::{files, text};
use daemon::config::OldNode;
use daemon::config::anchor::{self, BUILDERS_FILE, Flags};
use daemon::config::eth_docker::{self, EnvFile};
use daemon::config::go_node::{self, GoSettings, set};
use zeroize::Zeroizing;

use crate::exit::usage;

/// eth-docker's `.env` has some 30 kB.
const MAX_FILE: u64 = 256 * 1024;
/// The directory of the key and of the Go node's file in eth-docker.
const ETH_DOCKER_DIR: &str = "ssv-config";
/// Where ssv-stack, eth-docker and Stereum keep the files of the container, from the file of settings.
const DIRS: [&str; 6] = ["", "data", "ssv-node-data", ETH_DOCKER_DIR, "secrets", "../secrets"];
/// The files in which users of ssv-stack and eth-docker give the Go node more variables.
const COMPOSE_FILES: [&str; 4] =
    ["docker-compose.yaml", "docker-compose.override.yaml", "docker-compose.override.yml", "custom.yml"];
/// The flags that eth-docker gives Anchor, each with its variable.
const ETH_DOCKER_FLAGS: [(&str, &str); 5] = [
    ("--network", "NETWORK"),
    ("--beacon-nodes", "CL_NODE"),
    ("--execution-rpc", "EL_RPC_NODE"),
    ("--port", "SSV_P2P_PORT"),
    ("--discovery-port", "SSV_P2P_PORT_UDP"),
];

/// A secret, or the name of a file, that the old node's settings hold.
type Text = Option<Zeroizing<String>>;
/// The name of a setting, and its path as the old node sees it.
pub(super) type NamedFile = (&'static str, Text);

/// All that is known of the old node.
#[derive(Default)]
pub(super) struct Found {
    pub node: OldNode,
    pub network: Text,
    pub is_custom_network: bool,
    pub key_file: NamedFile,
    pub password_file: NamedFile,
    pub operator_key: Text,
    pub network_key: Text,
}

fn read(path: &Path) -> Result<Zeroizing<String>> {
    text::read(path, MAX_FILE).map_err(|error| unreadable(path, error))
}

fn unreadable(path: &Path, why: impl std::fmt::Display) -> anyhow::Error {
    usage(format!("cannot read {}: {why}", path.display()))
}

fn read_go(path: &Path) -> Result<GoSettings> {
    GoSettings::parse(&read(path)?).map_err(|error| unreadable(path, error))
}

/// The old node's paths are often those inside its container, so the file is also looked for near `file`.
pub(super) fn locate(named: &str, file: &Path) -> Option<PathBuf> {
    let path = Path::new(named);
    let near = files::folder_of(file);
    let by_name = DIRS.map(|dir| near.join(dir).join(path.file_name().unwrap_or_default()));
    [near.join(path), path.to_owned()].into_iter().chain(by_name).find(|path| path.is_file())
}

/// Reads the Go node's `config.yaml` or variables, or eth-docker's `.env`, and the files that go with it.
pub(super) fn of_go_node(file: &Path) -> Result<Found> {
    let near = files::folder_of(file);
    let is_env_file = EnvFile::recognise(&read(file)?).is_some();
    let is_in_eth_docker = near.canonicalize().is_ok_and(|dir| dir.ends_with(ETH_DOCKER_DIR));
    let installer_dir = if is_in_eth_docker { near.join("..") } else { near.clone() };
    let own_file = if is_env_file { near.join(ETH_DOCKER_DIR).join("config.yaml") } else { file.to_owned() };
    let mut go = read_go(&own_file)?;
    if let Some(named) = go.take(go_node::SHARE_CONFIG) {
        let found = locate(&named, file).ok_or_else(|| {
            usage(format!("file not found for setting SHARE_CONFIG: copy it beside {}", file.display()))
        })?;
        go.fill_from(read_go(&found)?);
    }
    let settings = go_node::settings(&mut go)?;
    if !settings.contains_key("beacon") {
        let (path, variable) = go_node::BEACON;
        return Err(usage(format!(
            "{} has neither {path} nor {variable}: pass the Go node's config.yaml or its environment file. If the Go node \
             gets its settings from a compose file, a unit or a config map, copy them into a separate file",
            own_file.display()
        )));
    }
    let is_custom_network =
        go.names().any(|name| name.starts_with("ssv.Custom") || name.starts_with("CUSTOM_"));
    let mut found = Found {
        network: go.take(go_node::NETWORK),
        is_custom_network,
        key_file: (go_node::KEY_FILE.0, go.take(go_node::KEY_FILE)),
        password_file: (go_node::PASSWORD_FILE.0, go.take(go_node::PASSWORD_FILE)),
        operator_key: go.take(go_node::OPERATOR_KEY),
        network_key: go.take(go_node::NETWORK_KEY),
        node: OldNode { settings, ..OldNode::default() },
    };
    found.node.left_out.extend(go.names().map(|name| (name.to_owned(), go_node::instead(name))));
    found.node.warnings = go.warnings;
    let env_file = if is_env_file { file.to_owned() } else { installer_dir.join(".env") };
    if (is_env_file || is_in_eth_docker && env_file.exists())
        && let Some(variables) = EnvFile::recognise(&read(&env_file)?)
    {
        found.node = with_eth_docker(found.node, variables)?;
    }
    name_compose_variables(&installer_dir, &mut found.node)?;
    Ok(found)
}

/// Adds what `.env` says and the old node's own settings do not.
fn with_eth_docker(mut node: OldNode, variables: EnvFile<'_>) -> Result<OldNode> {
    if variables.get("DOPPELGANGER") == "true" {
        set(&mut node.settings, "safety.doppelganger", true);
    }
    let general = eth_docker::proposals(|name| variables.get(name))?;
    for (name, key) in [
        ("EPBS_BUILD_FACTOR", "proposals.builder_boost_factor"),
        ("EPBS_MIN_BID", "proposals.min_bid_gwei"),
        ("EPBS_BUILDER_URLS", "proposals.builders"),
    ] {
        if general.get(key).is_none() {
            continue;
        }
        if node.get(key).is_some() {
            node.left_out.insert(name.to_owned(), "the old node has its own value");
        } else if name == "EPBS_BUILDER_URLS" {
            node.warnings.push(eth_docker::UNTRUSTED.to_owned());
        }
    }
    if !variables.get("MEV_BUILD_FACTOR").is_empty() {
        node.left_out
            .insert("MEV_BUILD_FACTOR".to_owned(), "an earlier eth-docker's: run `./ethd update` first");
    }
    Ok(node.over(general))
}

/// Only Compose can tell what its files give the Go node, so their variables are named.
fn name_compose_variables(dir: &Path, node: &mut OldNode) -> Result<()> {
    for file in COMPOSE_FILES.into_iter().filter(|file| dir.join(file).is_file()) {
        for line in read(&dir.join(file))?.lines() {
            let line = line.trim_start_matches([' ', '-', '"', '\'']);
            if let Some((name, _)) = line.split_once(['=', ':'])
                && go_node::is_its_variable(name)
            {
                let advice = "Compose files are not read: if it is the Go node's, copy it into its own file";
                node.left_out.insert(format!("{name} in {file}"), advice);
            }
        }
    }
    Ok(())
}

/// Reads Anchor's command line, or eth-docker's `.env`, and the builders in Anchor's data directory.
pub(super) fn of_anchor(file: &Path, anchor_dir: Option<&Path>) -> Result<Found> {
    let text = read(file)?;
    let variables = EnvFile::recognise(&text);
    let line = variables.map_or_else(|| text.clone(), eth_docker_command);
    let mut flags = Flags::parse(&line).map_err(|error| unreadable(file, error))?;
    if !["--beacon-nodes", "--execution-rpc", "--network"].iter().any(|flag| flags.has(flag)) {
        return Err(usage(format!(
            "{} has none of Anchor's flags: pass a file with its command line, or /proc/PID/cmdline of the running Anchor",
            file.display()
        )));
    }
    let network = flags.take("--network");
    let default_dir =
        std::env::home_dir().map(|home| home.join(".anchor").join(network.unwrap_or("mainnet")));
    let named_dir = flags.take("--data-dir").map(PathBuf::from).or(default_dir).unwrap_or_default();
    let dir = anchor_dir.map_or(named_dir, Path::to_owned);
    let own_key = ["unencrypted_private_key.txt", "encrypted_private_key.json"].map(|name| dir.join(name));
    let own_key = own_key.iter().find(|path| path.is_file()).and_then(|path| path.to_str());
    let owned = |text: Option<&str>| text.map(|text| Zeroizing::new(text.to_owned()));
    let mut found = Found {
        network: owned(network),
        is_custom_network: flags.has("--testnet-dir"),
        key_file: ("--key-file", owned(flags.take("--key-file").or(own_key))),
        password_file: ("--password-file", owned(flags.take("--password-file"))),
        ..Found::default()
    };
    found.node = flags.carry_with_defaults().over(anchor_builders(&dir)?);
    if let Some(variables) = variables {
        found.node = with_eth_docker(found.node, variables)?;
    }
    if !line.contains('\0') && anchor::words(&line).iter().any(|word| word.starts_with('$')) {
        let advice = "a variable is not filled in: pass /proc/PID/cmdline of the running Anchor instead";
        found.node.left_out.insert("flags in variables".to_owned(), advice);
    }
    Ok(found)
}

fn anchor_builders(dir: &Path) -> Result<OldNode> {
    let path = dir.join(BUILDERS_FILE);
    if path.try_exists().map_err(|error| unreadable(&path, error))? {
        return anchor::builders(&read(&path)?).map_err(|error| unreadable(&path, error));
    }
    let advice = "not found: if Anchor has builders, give its data directory with --anchor-dir";
    Ok(OldNode { left_out: [(BUILDERS_FILE.to_owned(), advice)].into(), ..OldNode::default() })
}

/// The command line that eth-docker's `anchor.yml` makes of `.env`, but for the build factor.
fn eth_docker_command(variables: EnvFile<'_>) -> Zeroizing<String> {
    let mut line = Zeroizing::new(
        "anchor node --data-dir /var/lib/anchor --metrics-port 15000 --key-file /config/encrypted_private_key.json \
         --password-file /config/password.pass"
            .to_owned(),
    );
    for (flag, name) in ETH_DOCKER_FLAGS {
        line.extend([" ", flag, " ", &variables.get(name)]);
    }
    if variables.get("IPV6") == "true" {
        line.push_str(" --listen-addresses 0.0.0.0 ::");
    }
    line.extend([" ", &variables.get("DVT_EXTRAS")]);
    line
}
