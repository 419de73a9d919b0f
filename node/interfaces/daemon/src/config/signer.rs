//! `[signer]`: the shares are in another process.

use std::path::PathBuf;

use serde::Deserialize;
use url::Url;

use super::NodeConfig;
use super::problem::Fault;

/// `[signer]`: at most one of `address`, `socket` and `web3signer_url`.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SignerSection {
    /// `HOST:PORT` of a `capstan signer`.
    pub address: Option<String>,
    /// Unix socket of a `capstan signer`.
    pub socket: Option<PathBuf>,
    /// URL of a web3signer.
    pub web3signer_url: Option<String>,
    /// CA of the signer's certificate (PEM).
    pub ca_file: Option<PathBuf>,
    /// Client certificate (PEM).
    pub cert_file: Option<PathBuf>,
    /// Its key (PEM).
    pub key_file: Option<PathBuf>,
    /// Time until the signer counts as down.
    pub timeout_ms: u64,
}

/// With one of these the operator key is meant to be at the signer, so the node needs no key file.
pub(super) const WITHOUT_KEY_FILE: [&str; 3] = ["signer.address", "signer.socket", "operator.public_key"];

/// Returns settings that conflict with the remote signer, or need one. A missing line must never make a
/// keyless node hold a key.
pub(super) fn faults(config: &NodeConfig) -> Vec<(&'static str, Fault)> {
    const URL: &str = "signer.web3signer_url";
    let NodeConfig { signer, operator, .. } = config;
    let places = [
        ("signer.address", signer.address.is_some()),
        ("signer.socket", signer.socket.is_some()),
        (URL, signer.web3signer_url.is_some()),
    ];
    let mut places = places.into_iter().filter_map(|(key, is_set)| is_set.then_some(key));
    let first = places.next();
    if let Some((other, key)) = first.zip(places.next()) {
        return vec![(key, Fault::Conflict { other, remedy: "keep one" })];
    }
    let place = first.unwrap_or_default();
    let has_key = first.is_some_and(|key| key != URL);
    let url = signer.web3signer_url.as_deref().and_then(|url| Url::parse(url).ok()).filter(is_safe_url);
    let has_tls = signer.address.is_some() || url.as_ref().is_some_and(|url| url.scheme() == "https");
    let conflict = |remedy| Fault::Conflict { other: place, remedy };
    let keeps_key = conflict(
        "anyone with the operator key can decrypt every share. Move key and password to the signer, and set operator.public_key",
    );
    let mut rules = vec![
        (first.is_some() && config.observer.selection().is_observer(), place, Fault::NotForObservers),
        (
            place == URL && url.is_none(),
            URL,
            Fault::Needs("an https URL, or an http URL on localhost, without user or query"),
        ),
        (has_key && operator.key_file.is_some(), "operator.key_file", keeps_key.clone()),
        (has_key && operator.password_file.is_some(), "operator.password_file", keeps_key),
        (
            has_key && operator.public_key.is_none(),
            place,
            Fault::Needs("operator.public_key, which `capstan operator key show` prints"),
        ),
        (
            !has_key && operator.public_key.is_some(),
            "operator.public_key",
            Fault::Needs("signer.address or signer.socket; without them use operator.key_file alone"),
        ),
        (
            has_key && config.dkg.enabled,
            "dkg.enabled",
            conflict(
                "key ceremonies need the operator key. Run `capstan dkg operator` on the machine that has the key",
            ),
        ),
    ];
    for (key, file) in [
        ("signer.ca_file", &signer.ca_file),
        ("signer.cert_file", &signer.cert_file),
        ("signer.key_file", &signer.key_file),
    ] {
        rules.push((has_tls && file.is_none(), place, Fault::Needs(key)));
        rules.push((
            !has_tls && file.is_some(),
            key,
            Fault::Needs("signer.address, or https in signer.web3signer_url"),
        ));
    }
    rules.into_iter().filter_map(|(is_broken, key, fault)| is_broken.then_some((key, fault))).collect()
}

/// Shares are sent to web3signer with their passwords, and the address is shown in the status.
fn is_safe_url(url: &Url) -> bool {
    let is_plain = url.username().is_empty() && url.password().is_none() && url.query().is_none();
    is_plain && (url.scheme() == "https" || (url.scheme() == "http" && common::http::is_local(url)))
}

#[cfg(test)]
mod tests {
    #[test]
    fn shares_leave_this_machine_over_https_only() {
        let urls = [
            "https://signer.invalid",
            "http://localhost:9000",
            "http://[::1]:9000",
            "http://signer.invalid",
            "http://192.0.2.1",
        ];
        assert_eq!(
            urls.map(|url| super::is_safe_url(&url.parse().unwrap())),
            [true, true, true, false, false]
        );
    }
}
