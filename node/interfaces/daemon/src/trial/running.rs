//! The node that a trial runs beside, as its configuration describes it. No file that the configuration names
//! is opened, but those of its network, its CA and its API token.

use std::path::{Path, PathBuf};

use common::{files, networks, text};
use toml::{Table, Value};
use types::OperatorId;
use url::Url;

use super::anchor;
use crate::config::go_node::{self, GoSettings, set};
use crate::config::{Flag, Key, Layers, path_argument};
use crate::errors::usage;

const MAX_FILE: u64 = 1024 * 1024;

/// The settings that a trial inherits. Keys, directories, ports, subscribers and signers are not shared.
const INHERITED: [&str; 17] = [
    "ca_file",
    "network.name",
    "network.file",
    "execution.urls",
    "execution.history_urls",
    "execution.audit_requests_per_s",
    "beacon.urls",
    "beacon.agreement",
    "proposals.gas_limit",
    "proposals.gloas_gas_limit",
    "proposals.builder",
    "safety.doppelganger",
    "p2p.listen",
    "p2p.external_address",
    "p2p.bootnodes",
    "p2p.trusted_peers",
    "p2p.max_peers",
];

/// A trial's defaults. Rewards and queues make a beacon node load old states and long lists, which would
/// delay duties.
const TRIAL_DEFAULTS: [(&str, &str); 6] = [
    ("beacon.read_rewards", "false"),
    ("beacon.read_queues", "false"),
    ("p2p.tcp_port", "13101"),
    ("p2p.udp_port", "12101"),
    ("api.port", "16100"),
    ("log.level", "warn"),
];

types::named_enum! {
    /// An SSV node program.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub enum Client {
        /// The Go node `ssv`.
        Go => "ssv",
        /// Anchor.
        Anchor => "anchor",
        /// Another Capstan.
        Capstan => "capstan",
    }
}

/// The node that a trial runs beside.
#[derive(Clone)]
pub struct RunningNode {
    /// Which program it is.
    pub client: Client,
    /// Its HTTP API, if that is on.
    pub api: Option<Url>,
    /// Where its configuration, keys and databases are.
    pub folders: Vec<PathBuf>,
    /// Its settings, as our keys.
    settings: Table,
    /// See [`anchor::variables`].
    variables: Vec<(&'static str, &'static str)>,
}

impl std::fmt::Debug for RunningNode {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("RunningNode").field("client", &self.client).finish_non_exhaustive()
    }
}

impl RunningNode {
    /// Reads the Go node's YAML or variables, Anchor's command line, or a `capstan.toml`.
    ///
    /// # Errors
    /// The file is none of these, or has a value that cannot be used.
    pub fn read(file: &Path) -> anyhow::Result<Self> {
        let unusable = |why: String| usage(format!("cannot read {}: {why}", file.display()));
        let text = text::read(file, MAX_FILE).map_err(|error| unusable(error.to_string()))?;
        Self::parse(&text, &files::folder_of(file)).map_err(|error| unusable(error.to_string()))
    }

    /// Relative paths begin at `near`.
    fn parse(text: &str, near: &Path) -> anyhow::Result<Self> {
        let own = match text.parse::<Table>() {
            Ok(table) => Some(table).filter(|table| table.contains_key("beacon")),
            Err(error) if is_meant_as_toml(text) => {
                return Err(usage(format!("invalid TOML: {}", toml_problem(text, &error))));
            }
            Err(_) => None,
        };
        let (client, (mut settings, dirs)) = match own {
            Some(table) => (Client::Capstan, parse_capstan_settings(table, near)),
            None if anchor::is_anchor_command(text) => (Client::Anchor, anchor::settings(text)?),
            None => (Client::Go, parse_go_settings(text)?),
        };
        for key in ["p2p.tcp_port", "p2p.udp_port"] {
            if values(&settings, key).is_empty() {
                set(&mut settings, key, Key::find(key).and_then(|key| key.default).unwrap_or_default());
            }
        }
        let host =
            values(&settings, "api.listen").pop().and_then(|host| host.parse::<std::net::IpAddr>().ok());
        let host = host.filter(|host| !host.is_unspecified()).unwrap_or(std::net::Ipv4Addr::LOCALHOST.into());
        let port = values(&settings, "api.port").pop().and_then(|port| port.parse().ok());
        let api =
            port.and_then(|port| format!("http://{}", std::net::SocketAddr::new(host, port)).parse().ok());
        let api = api.map(|url| with_token(url, &settings, near));
        let dirs = dirs.iter().map(|dir| near.join(dir)).chain([near.to_owned()]).collect();
        let variables = if client == Client::Anchor { anchor::variables(text) } else { Vec::new() };
        Ok(Self { client, api, folders: dirs, settings, variables })
    }

    /// The trial's configuration: `flags`, then the inherited settings. The environment is ignored, since it
    /// may be the running node's.
    ///
    /// # Errors
    /// A setting is a variable, the network is not known, or a port is the running node's.
    pub fn layers(&self, operator: OperatorId, mut flags: Vec<Flag>) -> anyhow::Result<Layers> {
        let is_given = |key: &str| flags.iter().any(|flag| flag.key.starts_with(key));
        if let Some((flag, _)) = self.variables.iter().find(|(_, key)| !is_given(key)) {
            return Err(usage(format!(
                "`{flag}` is followed by a variable in this file: give /proc/PID/cmdline of the running Anchor instead, which has its value"
            )));
        }
        let has_network = flags.iter().any(|flag| flag.key.starts_with("network."));
        let taken = INHERITED.into_iter().filter(|key| !(has_network && key.starts_with("network.")));
        let taken = taken.map(|key| Flag { key, values: values(&self.settings, key) });
        let own = TRIAL_DEFAULTS.into_iter().map(|(key, value)| Flag { key, values: vec![value.to_owned()] });
        for flag in taken.chain(own).filter(|flag| !flag.values.is_empty()) {
            if flags.iter().all(|given| given.key != flag.key) {
                flags.push(flag);
            }
        }
        if !flags.iter().any(|flag| flag.key.starts_with("network.")) {
            return Err(usage(
                "the running node is on a custom network: give its network file with --network",
            ));
        }
        let ports = ["p2p.tcp_port", "p2p.udp_port", "api.port", "metrics.port"];
        let its_ports: Vec<_> = ports.into_iter().flat_map(|key| values(&self.settings, key)).collect();
        let is_taken = |flag: &&Flag| {
            ports.contains(&flag.key) && flag.values.iter().any(|port| its_ports.contains(port))
        };
        if let Some(flag) = flags.iter().find(is_taken) {
            let name = Key::find(flag.key).and_then(|key| key.flag).unwrap_or(flag.key);
            return Err(usage(format!(
                "port {} is used by the running node: choose another with --{name}",
                flag.values.concat()
            )));
        }
        // An observer's default key may be in the working dir.
        let dir = flags.iter().filter(|flag| flag.key == "data_dir").flat_map(|flag| &flag.values);
        let values = dir.map(|dir| format!("{dir}/network.key")).collect();
        flags.push(Flag { key: "p2p.key_file", values });
        flags.push(Flag { key: "observer.operators", values: vec![operator.to_string()] });
        Ok(Layers { flags, ..Layers::default() })
    }
}

/// Adds the token of a Capstan's API. If its file cannot be read, the node's refusal says what is missing.
fn with_token(url: Url, settings: &Table, near: &Path) -> Url {
    let file = values(settings, "api.token_file").pop().map(|file| near.join(file));
    match file.filter(|file| file.is_file()).map(|file| crate::events::token(&file)) {
        Some(Ok(token)) => api_client::with_login(url, &token),
        Some(Err(_)) | None => url,
    }
}

/// Whether `text` has one of our sections or keys, in a form that no unit, YAML or environment file has.
fn is_meant_as_toml(text: &str) -> bool {
    let is_ours = |line: &str| {
        let name = line.strip_prefix('[').map_or_else(|| line.split_once('=').map(|(key, _)| key), Some);
        let section = name.and_then(|name| name.split(['.', ']']).next());
        section.is_some_and(|section| ["beacon", "execution", "data_dir"].contains(&section.trim()))
    };
    text.lines().any(is_ours)
}

/// Omits the line's text, which may hold a password.
fn toml_problem(text: &str, error: &toml::de::Error) -> String {
    let before = error.span().and_then(|span| text.get(..span.start));
    let line = before.map(|before| format!("line {}: ", before.split('\n').count()));
    format!("{}{}", line.unwrap_or_default(), error.message())
}

/// The value of `section.name` as text, or those of a list.
fn values(settings: &Table, key: &str) -> Vec<String> {
    let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    let value = match key.split_once('.') {
        Some((section, name)) => settings.get(section).and_then(|section| section.get(name)),
        None => settings.get(key),
    };
    match value {
        Some(Value::Array(list)) => list.iter().map(text).collect(),
        one => one.map(text).into_iter().collect(),
    }
}

/// Sets `network.name` if built in; others need `--network`.
pub(super) fn set_network(settings: &mut Table, name: &str) {
    if let Some(name) = networks::built_in(name) {
        set(settings, "network.name", name);
    }
}

fn parse_go_settings(text: &str) -> anyhow::Result<(Table, Vec<PathBuf>)> {
    let mut go = GoSettings::parse(text)?;
    let mut settings = go_node::settings(&mut go)?;
    if !settings.contains_key("beacon") {
        return Err(usage(
            "no beacon node configured in this file: pass the Go node's config.yaml or env file, a file with Anchor's command line, or a capstan.toml",
        ));
    }
    if !go.names().any(|name| name.starts_with("ssv.Custom") || name.starts_with("CUSTOM_")) {
        set_network(
            &mut settings,
            go.take(go_node::NETWORK).as_ref().map_or("mainnet", |name| name.as_str()),
        );
    }
    let mut path = |name| go.take(name).map(|path| PathBuf::from(path.as_str()));
    let keys = [go_node::KEY_FILE, go_node::PASSWORD_FILE]
        .map(|name| path(name).map(|file| files::folder_of(&file)));
    Ok((settings, keys.into_iter().chain([path(("db.Path", "DB_PATH"))]).flatten().collect()))
}

fn parse_capstan_settings(mut settings: Table, near: &Path) -> (Table, Vec<PathBuf>) {
    for key in ["network.file", "ca_file"] {
        if let Some(file) = values(&settings, key).pop().filter(|file| !file.starts_with("~/")) {
            set(&mut settings, key, near.join(file).display().to_string());
        }
    }
    // The CA file may be in a container, or private to the node's user. A client that needs it says so.
    let is_unreadable =
        |file: &String| !path_argument(file.into()).is_ok_and(|path| std::fs::File::open(path).is_ok());
    if values(&settings, "ca_file").iter().any(is_unreadable) {
        settings.remove("ca_file");
    }
    if values(&settings, "api.port").is_empty() {
        set(&mut settings, "api.port", Key::find("api.port").and_then(|key| key.default).unwrap_or_default());
    }
    let keys = ["operator.key_file", "operator.password_file", "p2p.key_file"];
    let keys = keys
        .into_iter()
        .flat_map(|key| values(&settings, key))
        .map(|file| files::folder_of(Path::new(&file)));
    let dirs = keys.chain(values(&settings, "data_dir").into_iter().map(PathBuf::from)).collect();
    (settings, dirs)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::{NodeConfig, load};

    const GO: &str = "db:\n  Path: /data/db\nssv:\n  Network: hoodi\neth2:\n  BeaconNodeAddr: http://a:5052;http://b:5052\n\
        eth1:\n  ETH1Addr: ws://c:8546\nKeyStore:\n  PrivateKeyFile: /keys/key.json\nNetworkPrivateKey: 0101\nSSVAPIPort: 16000\n\
        MetricsAPIPort: 15000\n";

    fn config(node: &RunningNode, flags: &[(&'static str, &str)]) -> anyhow::Result<NodeConfig> {
        let flag = |(key, value): &(&'static str, &str)| Flag { key, values: vec![(*value).to_owned()] };
        let flags = flags.iter().chain(&[("data_dir", "/trial")]).map(flag).collect();
        Ok(load(&node.layers(OperatorId(7), flags)?)?.config)
    }

    #[test]
    fn clients_and_network_are_the_go_nodes_and_keys_ports_and_directories_are_not() {
        let node = RunningNode::parse(GO, Path::new("/ssv")).unwrap();
        assert_eq!(
            (node.client, node.api.as_ref().map(Url::as_str)),
            (Client::Go, Some("http://127.0.0.1:16000/"))
        );
        assert_eq!(node.folders, ["/keys", "/data/db", "/ssv"].map(PathBuf::from));
        let config = config(&node, &[]).unwrap();
        assert_eq!((config.beacon.urls.len(), config.network.name.as_deref()), (2, Some("hoodi")));
        assert_eq!((config.operator, config.metrics.port), (Default::default(), None));
        assert_eq!((config.p2p.key_file.to_str(), config.p2p.tcp_port), (Some("/trial/network.key"), 13101));
        assert!(config.observer.operators == ["7"] && !config.beacon.read_rewards);
    }

    #[test]
    fn flags_win_but_may_not_take_a_port_of_the_running_node() {
        let node = RunningNode::parse(GO, Path::new("/ssv")).unwrap();
        assert_eq!(config(&node, &[("beacon.urls", "http://d:1")]).unwrap().beacon.urls, ["http://d:1"]);
        for flag in [("p2p.tcp_port", "13001"), ("api.port", "15000")] {
            assert!(config(&node, &[flag]).unwrap_err().to_string().contains("is used by the running node"));
        }
        let custom = RunningNode::parse(
            &GO.replace("Network: hoodi", "CustomNetwork:\n    Name: x"),
            Path::new("/ssv"),
        )
        .unwrap();
        assert!(config(&custom, &[]).unwrap_err().to_string().contains("--network"));
    }

    #[test]
    fn of_another_capstan_nothing_is_taken_that_signs_or_sends() {
        let text = "data_dir = '/var/lib/capstan'\nnetwork.name = 'hoodi'\nbeacon.urls = ['http://a:1']\nexecution.urls = ['http://b:1']\n\
            operator.key_file = 'operator.json'\np2p.key_file = 'network.key'\nevents.subscribers_file = 'hooks.toml'\n\
            standby.etcd_urls = ['http://c:1']\nsigner.socket = 's'\ndkg.enabled = true\nproposals.gas_limit = 50000000\n\
            proposals.gloas_gas_limit = 60000000\n\
            traces.urls = ['http://d:1']";
        let node = RunningNode::parse(text, Path::new("/etc/capstan")).unwrap();
        let config = config(&node, &[]).unwrap();
        assert!(node.client == Client::Capstan && node.folders.contains(&"/var/lib/capstan".into()));
        assert_eq!((config.events.subscribers_file, config.proposals.gas_limit), (None, Some(50_000_000)));
        assert_eq!(config.proposals.gloas_gas_limit, Some(60_000_000));
        assert!(config.operator.key_file.is_none() && !config.standby.is_on() && !config.dkg.enabled);
        assert_eq!(config.p2p.key_file.to_str(), Some("/trial/network.key"));
        assert!(config.traces.urls.is_empty());
    }

    #[test]
    fn anchor_is_read_from_a_unit_a_compose_file_or_its_process() {
        let words = "anchor node --network hoodi --beacon-nodes http://a:1,http://b:1 --execution-rpc=http://c:1/k --http --data-dir /anchor";
        let unit =
            format!("[Service]\n# --network mainnet\nExecStart=/bin/{}", words.replace(" --", " \\\n  --"));
        let compose: String = words.split(' ').map(|word| format!("  - \"{word}\"\n")).collect();
        let list = format!("command: [\"{}\"] # was --network mainnet", words.replace(' ', "\",\""));
        for text in [unit, compose, list, words.replace(' ', "\0")] {
            let node = RunningNode::parse(&text, Path::new("/etc")).unwrap();
            assert_eq!(
                (node.client, node.api.as_ref().and_then(Url::port)),
                (Client::Anchor, Some(5062)),
                "{text}"
            );
            assert!(node.folders.contains(&"/anchor".into()));
            let config = config(&node, &[]).unwrap();
            assert_eq!(
                (config.beacon.urls.len(), config.execution.urls),
                (2, vec!["http://c:1/k".to_owned()])
            );
        }
        let several = format!("{words}\nlighthouse bn --network mainnet");
        assert!(RunningNode::parse(&several, Path::new("/")).unwrap_err().to_string().contains("--network"));
    }

    #[test]
    fn a_broken_capstan_toml_is_called_that_and_not_quoted() {
        for text in ["[beacon]\nurls = ['http://a:s3cret@b:1]\n", "data_dir = 'a'\nbeacon.urls = ['s3cret\n"]
        {
            let said = RunningNode::parse(text, Path::new("/")).unwrap_err().to_string();
            assert!(said.starts_with("invalid TOML: line 2: ") && !said.contains("s3cret"), "{said}");
        }
    }

    #[test]
    fn a_variable_in_anchors_command_line_is_named_unless_a_flag_replaces_it() {
        let node = |words: &str| RunningNode::parse(&format!("anchor node {words}"), Path::new("/")).unwrap();
        for (words, name, flag) in [
            ("--network ${CHAIN}", "--network", ("network.name", "hoodi")),
            ("--beacon-nodes=http://$HOST:5052", "--beacon-nodes", ("beacon.urls", "http://a:1")),
            ("$OPTIONS", "anchor node", ("beacon.urls", "http://a:1")),
        ] {
            let said = config(&node(words), &[]).unwrap_err().to_string();
            assert!(said.contains(name) && said.contains("variable") && said.contains("cmdline"), "{said}");
            config(&node(words), &[flag]).unwrap();
        }
        for words in ["--port $PORT --data-dir $HOME/a", "\0--execution-rpc\0http://me:pa$S@a:1"] {
            config(&node(words), &[]).unwrap();
        }
    }

    #[test]
    fn another_file_is_refused() {
        assert!(
            RunningNode::parse("a: b", Path::new("/"))
                .unwrap_err()
                .to_string()
                .contains("no beacon node configured")
        );
    }
}
