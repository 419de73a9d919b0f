//! Loads the configuration, or salvages a broken one, to find the node and the secrets to redact.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use common::secrets::may_be_a_key;
use common::{Secrets, text, urls};
use daemon::config::{KEYS, Key, Kind, Layers, Loaded, load};
use daemon::describe::{self, Description};
use daemon::events::subscribers;

use super::personal;
use crate::commands::node_args::trust_ca_file;
use crate::commands::pseudonyms::Pseudonyms;

/// Max bytes of a configuration, token or header file.
const MAX_FILE: u64 = 1024 * 1024;

pub(super) struct Configuration {
    /// The configuration, or a redacted error.
    pub loaded: Result<Loaded, String>,
    has_file: bool,
    /// Raw text of the file and variables. Never included in the report.
    raw: String,
    /// Settings by key: validated, or else salvaged line by line from a broken file.
    values: BTreeMap<String, String>,
    /// The running node's settings.
    in_force: BTreeMap<String, String>,
    api: Option<SocketAddr>,
}

impl Configuration {
    pub(super) fn read(file: Option<&Path>) -> Self {
        let layers = Layers::of_process(file.map(Path::to_owned), Vec::new());
        let (loaded, text) = (load(&layers).inspect(trust_ca_file), file.and_then(read_file));
        let is_ours = |name: &str| name.starts_with("CAPSTAN") || name.to_lowercase().ends_with("_proxy");
        let variables = layers.environment.iter().filter(|(name, _)| is_ours(name));
        let raw =
            text.iter().chain(variables.map(|(_, value)| value)).cloned().collect::<Vec<_>>().join("\n");
        let values = match &loaded {
            Ok(loaded) => loaded.rows.iter().map(|row| (row.key.to_owned(), row.value.clone())).collect(),
            Err(_) => salvage(text.as_deref(), &layers),
        };
        let is_given =
            file.is_some() || layers.environment.iter().any(|(name, _)| name.starts_with("CAPSTAN__"));
        let loaded = loaded.map_err(|error| match is_given {
            true => without_values(&format!("{error:#}"), &raw),
            false => "no configuration was given: pass --config".to_owned(),
        });
        Self { loaded, has_file: file.is_some(), raw, values, in_force: BTreeMap::new(), api: None }
    }

    /// Prefers the running node's settings to the file, which may have changed since.
    pub(super) fn prefer_running_node(&mut self, node: &Description) {
        self.in_force = node.settings.iter().map(|one| (one.key.clone(), one.value.clone())).collect();
        self.api = Some(node.api);
    }

    pub(super) const fn has_file(&self) -> bool {
        self.has_file
    }

    /// Whether it is known which settings have a value.
    pub(super) fn is_known(&self) -> bool {
        self.loaded.is_ok() || !self.in_force.is_empty()
    }

    pub(super) fn is_set(&self, key: &str) -> bool {
        let values = if self.in_force.is_empty() { &self.values } else { &self.in_force };
        values.get(key).is_some_and(|value| !value.is_empty())
    }

    /// Returns the file that setting `key` names. The node's working directory may differ from ours. A
    /// missing file gives an empty path: the value may be a secret, which errors would print.
    pub(super) fn file(&self, key: &str) -> Option<PathBuf> {
        // A relative path could resolve to another node's token.
        let of_node = self
            .in_force
            .get(key)
            .filter(|path| Path::new(path).is_absolute() || !self.values.contains_key(key));
        let mut paths = [of_node, self.values.get(key)].into_iter().flatten().map(PathBuf::from);
        self.is_set(key).then(|| paths.find(|path| path.is_file()).unwrap_or_default())
    }

    /// The API token file, if the node has one.
    pub(super) fn token_file(&self) -> Option<PathBuf> {
        self.file("api.token_file").filter(|path| path.is_file())
    }

    pub(super) fn data_dir(&self) -> Option<PathBuf> {
        self.values.get("data_dir").map(PathBuf::from)
    }

    pub(super) fn api(&self) -> Option<SocketAddr> {
        let configured = || {
            let listen = self.values.get("api.listen")?.parse().ok()?;
            Some(SocketAddr::new(listen, self.values.get("api.port")?.parse().ok()?))
        };
        self.api.or_else(configured)
    }

    /// Adds the hosts, paths and names in the settings, and in the file of subscribers.
    pub(super) fn add_personal_details(&self, names: &mut Pseudonyms) {
        for (key, value) in self.values.iter().chain(&self.in_force) {
            personal::add_setting(names, key, value);
        }
        personal::add_addresses_in(names, &self.raw);
        if let Some(path) = self.file("events.subscribers_file") {
            personal::add_subscribers(names, &read_file(&path).unwrap_or_default());
            subscribers::named_files(&path).iter().for_each(|file| names.add_path(file));
        }
    }

    /// Collects the secrets a server may have seen. Keys and the operator key's password never leave the
    /// node, and are not read.
    pub(super) fn secrets(&self) -> Secrets {
        let mut secrets =
            self.loaded.as_ref().map(|loaded| describe::secrets(&loaded.config)).unwrap_or_default();
        secrets.add_urls_in(&self.raw);
        let words = self.raw.split(|letter: char| letter.is_whitespace() || "\"'".contains(letter));
        // Addresses may lack their scheme.
        words.filter(|word| urls::with_scheme(word) != *word).for_each(|word| secrets.add_url(word));
        // Builder auth data, in hex.
        for rest in self.raw.split("auth_data").skip(1) {
            let digits = rest.split(['"', '\'']).nth(1).unwrap_or_default().trim().trim_start_matches("0x");
            if let Ok(bytes) = hex::decode(digits) {
                secrets.add(str::from_utf8(&bytes).unwrap_or(digits));
            }
        }
        let paths = |key: &str| {
            [self.values.get(key), self.in_force.get(key)].into_iter().flatten().map(PathBuf::from)
        };
        let mut tokens: Vec<_> = paths("api.token_file").collect();
        for path in paths("events.subscribers_file").filter(|path| path.is_file()) {
            secrets.add_urls_in(&read_file(&path).unwrap_or_default());
            tokens.extend(subscribers::named_files(&path));
        }
        for text in
            tokens.iter().filter_map(|path| read_file(path)).filter(|text| !text.contains("-----BEGIN"))
        {
            secrets.add(text.trim());
        }
        for text in paths("traces.headers_file").filter_map(|path| read_file(&path)) {
            for line in text.lines().filter(|line| !line.trim_start().starts_with('#')) {
                secrets.add_header(line.split_once([':', '=']).map_or(line, |(_, value)| value));
                let sent = daemon::traces::parse_headers(line).unwrap_or_default();
                sent.values().flat_map(|value| value.to_str()).for_each(|value| secrets.add_header(value));
            }
        }
        secrets
    }
}

/// Reads regular files only: a pipe would hang, or lose the node's input.
fn read_file(path: &Path) -> Option<String> {
    path.is_file().then(|| text::read(path, MAX_FILE).ok()).flatten().map(|text| text.as_str().to_owned())
}

/// Salvages settings from variables, valid TOML lines and, if there is a file, defaults.
fn salvage(text: Option<&str>, layers: &Layers) -> BTreeMap<String, String> {
    let (mut lines, mut section) = (BTreeMap::new(), String::new());
    for line in text.unwrap_or_default().lines().map(str::trim) {
        if let Some(header) = line.strip_prefix('[') {
            section = format!("{}.", header.split(']').next().unwrap_or_default().trim());
        } else if let Some((name, value)) = line.split_once('=') {
            let parsed = format!("value ={value}")
                .parse::<toml::Table>()
                .ok()
                .and_then(|mut table| table.remove("value"));
            let value = parsed.map(|value| value.as_str().map_or_else(|| value.to_string(), str::to_owned));
            lines.insert(format!("{section}{}", name.trim()), value);
        }
    }
    let base = layers.file.as_deref().and_then(Path::parent).unwrap_or(Path::new(""));
    let value = |key: &Key| {
        let variable =
            layers.environment.iter().find(|(name, value)| *name == key.variable() && !value.is_empty());
        if let Some((_, value)) = variable {
            return Some(value.clone());
        }
        // A broken line must not fall back to the default, which may be another node's directory or port.
        let value =
            lines.get(key.path).cloned().unwrap_or_else(|| text.and(key.default).map(str::to_owned))?;
        Some(if key.kind == Kind::Path { base.join(value).display().to_string() } else { value })
    };
    let values = KEYS.iter().filter_map(|key| Some((key.path.to_owned(), value(key)?)));
    values.filter(|(_, value)| value != "[]").collect()
}

/// Redacts configuration text from an error. A misplaced secret cannot be recognised, so this hides every
/// quoted value, and every word of the file that looks like a key and is no setting's name.
fn without_values(error: &str, raw: &str) -> String {
    let mut unquoted = String::new();
    let (mut is_quoted, mut is_escaped) = (false, false);
    for letter in error.chars() {
        // A quote in backticks is one that the parser expected.
        let is_delimiter = letter == '"' && !is_escaped && (is_quoted || !unquoted.ends_with('`'));
        is_escaped = is_quoted && !is_escaped && letter == '\\';
        if is_delimiter && !is_quoted {
            unquoted.push_str("\"***\"");
        } else if !is_quoted {
            unquoted.push(letter);
        }
        is_quoted = (is_quoted != is_delimiter) && letter != '\n';
    }
    let raw = raw.to_lowercase();
    let is_part = |letter: char| letter.is_alphanumeric() || letter == '-';
    let shown = |piece: &str| {
        let word = piece.trim_end_matches(|letter| !is_part(letter));
        let lower = word.to_lowercase();
        let is_secret =
            may_be_a_key(word) && raw.contains(&lower) && !KEYS.iter().any(|key| key.path.contains(&lower));
        if is_secret { piece.replacen(word, "***", 1) } else { piece.to_owned() }
    };
    unquoted.split_inclusive(|letter| !is_part(letter)).map(shown).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_keeps_the_settings_and_loses_their_values() {
        let raw = "[api]\nport = \"hun\\\"ter\"\nKey4711 = 1\nprot = 1\n[signer]\nweb3signer_url = 7";
        let error = "api.port is \"hun\\\"ter\"; it must be a number\n  api.key4711 and api.prot; signer.web3signer_url";
        assert_eq!(
            without_values(error, raw),
            "api.port is \"***\"; it must be a number\n  api.*** and api.prot; signer.web3signer_url"
        );
    }

    #[test]
    fn a_namesake_in_the_working_directory_is_not_the_nodes_file() {
        let own = tempfile::NamedTempFile::new().unwrap();
        let (key, mut configuration) = ("api.token_file", Configuration::read(None));
        configuration.values.insert(key.to_owned(), own.path().display().to_string());
        configuration.in_force.insert(key.to_owned(), "Cargo.toml".to_owned());
        assert_eq!(configuration.file(key).as_deref(), Some(own.path()));
    }

    #[test]
    fn the_lines_of_a_broken_file_are_read_one_by_one() {
        let environment = vec![("CAPSTAN__API__LISTEN".to_owned(), "::1".to_owned())];
        let layers = Layers { file: Some("/etc/node/capstan.toml".into()), environment, flags: Vec::new() };
        let values = salvage(Some("[beacon]\nurls = [\"http://a\n[api] # ours\nport = 7 # odd\n"), &layers);
        let found = ["data_dir", "api.listen", "api.port", "beacon.urls"]
            .map(|key| values.get(key).map(String::as_str));
        assert_eq!(found, [Some("/etc/node/data"), Some("::1"), Some("7"), None]);
        assert_eq!(salvage(Some("data_dir = \"/var"), &layers).get("data_dir"), None);
        assert_eq!(salvage(None, &layers).len(), 1);
    }
}
