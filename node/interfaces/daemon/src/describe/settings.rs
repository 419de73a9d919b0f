//! Settings redacted for sharing. A value is shown if its type leaves no room for a secret, or if it is
//! listed here; all else is withheld.

use std::path::Path;

use common::networks;
use serde::{Deserialize, Serialize};

use crate::config::{KEYS, Key, Kind, Layer, Row, Source};

/// Free-text settings that are public anyway, or validated to be what their names say. The URL's row has only
/// scheme, host and port.
const SHOWN_TEXTS: [&str; 7] = [
    "checkpoint.digest",
    "proposals.graffiti",
    "standby.name",
    "signer.web3signer_url",
    "traces.service_name",
    "dkg.protocol_version",
    "log.level",
];
const WITHHELD: &str = "(not shown)";
/// Users may put a password in place of its file's path.
const NO_FILE: &str = "(not shown: no such file)";

/// One setting.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Setting {
    /// Section and name.
    pub key: String,
    /// The value as text, or in brackets why it is withheld.
    pub value: String,
    /// `default`, the configuration file, the variable, or the flag.
    pub source: Source,
}

/// Whether `text` stands for a value, or an item of a list, that is withheld.
#[must_use]
pub fn is_withheld(text: &str) -> bool {
    [WITHHELD, NO_FILE].contains(&text)
}

/// Redacted, in file order.
pub(super) fn of(rows: &[Row]) -> Vec<Setting> {
    let setting = |key: &Key| {
        let row = rows.iter().find(|row| row.key == key.path)?;
        Some(Setting {
            key: key.path.to_owned(),
            value: redacted_value(key, row),
            source: row.source.clone(),
        })
    };
    KEYS.iter().filter_map(setting).collect()
}

fn redacted_value(key: &Key, row: &Row) -> String {
    let value = row.value.as_str();
    match key.kind {
        // URL rows have no login, path or query.
        Kind::Word(_)
        | Kind::Number(..)
        | Kind::Ip
        | Kind::Host
        | Kind::Urls(_)
        | Kind::Records
        | Kind::Peers
        | Kind::Hosts
        | Kind::Observed(_)
        | Kind::Builders
        | Kind::OwnerRules => value.to_owned(),
        Kind::Path if row.source.layer == Layer::Default || key.path.ends_with("dir") => value.to_owned(),
        Kind::Path => path_if_exists(value).to_owned(),
        Kind::Sources => {
            let sources = value.split(", ").filter(|one| !one.is_empty());
            sources
                .map(|one| if one.contains("://") { one } else { path_if_exists(one) })
                .collect::<Vec<_>>()
                .join(", ")
        }
        Kind::Text => {
            let is_shown = match key.path {
                "network.name" => networks::built_in(value).is_some(),
                "signer.address" => !value.contains(['@', '/', '?']),
                other => SHOWN_TEXTS.contains(&other),
            };
            if is_shown { value } else { WITHHELD }.to_owned()
        }
    }
}

fn path_if_exists(text: &str) -> &str {
    if Path::new(text).exists() { text } else { NO_FILE }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_in_the_wrong_setting_is_withheld() {
        for (key, value, expected) in [
            ("operator.password_file", "/etc/capstan/hunter2", NO_FILE),
            ("operator.password_file", "/", "/"),
            ("operator.public_key", "LS0tLS1CRUdJTiBSU0EgUFJJVkFURSBLRVk=", WITHHELD),
            ("network.name", "hunter2", WITHHELD),
            ("network.name", "hoodi", "hoodi"),
            ("signer.address", "me:hunter2@signer:1", WITHHELD),
            (
                "checkpoint.sources",
                "https://a, provider.example/hunter2",
                "https://a, (not shown: no such file)",
            ),
        ] {
            let row = Row { key, value: value.to_owned(), source: "capstan.toml".to_owned().into() };
            assert_eq!(of(&[row])[0].value, expected);
        }
        assert!(SHOWN_TEXTS.iter().all(|path| Key::find(path).is_some()));
    }
}
