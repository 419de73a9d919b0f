//! Keeps the addresses of clients out of a report. Our own messages have scheme, host and port alone, but a provider's host name may identify an
//! account, and a server's error may repeat the path or the headers that it was asked with.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use daemon::config::NodeConfig;
use url::Url;

const HIDDEN: &str = "***";
/// Errors are cut to a length, so the beginning of a secret is hidden too, if it has so many bytes.
const LEAST_PART: usize = 8;

/// Texts, each with what stands in its place; the longest first.
pub(super) struct Secrets(Vec<(String, String)>);

impl Secrets {
    pub(super) fn of(config: &NodeConfig, api: Option<&Url>) -> Self {
        let lists = [
            &config.beacon.urls,
            &config.execution.urls,
            &config.execution.history_urls,
            &config.checkpoint.sources,
        ];
        let urls = lists.into_iter().flatten().filter_map(|url| url.parse().ok());
        Self::in_urls(urls.chain(api.cloned()))
    }

    fn in_urls(urls: impl Iterator<Item = Url>) -> Self {
        let (mut all, mut hosts) = (Vec::new(), Vec::new());
        for url in urls {
            let host = url.host_str().filter(|_| !common::http::is_local(&url)).map(str::to_owned);
            if let Some(host) = host.filter(|host| !hosts.contains(host)) {
                let label = format!("host-{}", hosts.len() + 1);
                all.push((format!("://{host}"), format!("://{label}")));
                // A container's name may be a word of the report.
                all.extend(host.contains('.').then(|| (host.clone(), label)));
                hosts.push(host);
            }
            let query = url.query().unwrap_or_default();
            let parts = url.path().split('/').chain(query.split(['&', '='])).chain([url.username()]);
            let password = url.password().filter(|password| !password.is_empty());
            let login = login_header(&url);
            let secrets = parts.filter(|part| may_be_a_key(part)).chain(password).chain(login.as_deref());
            let wholes = [url.path(), query].into_iter().filter(|whole| whole.len() > 1);
            for secret in secrets.flat_map(|secret| [secret.to_owned(), decoded(secret)]) {
                let beginnings =
                    (LEAST_PART.min(secret.len())..=secret.len()).filter_map(|end| secret.get(..end));
                all.extend(beginnings.map(|part| (part.to_owned(), HIDDEN.to_owned())));
            }
            all.extend(wholes.map(|whole| (whole.to_owned(), HIDDEN.to_owned())));
        }
        all.retain(|(secret, _)| !secret.is_empty());
        all.sort_by_key(|(secret, _)| std::cmp::Reverse(secret.len()));
        Self(all)
    }

    pub(super) fn hide(&self, text: &str) -> String {
        self.0.iter().fold(text.to_owned(), |text, (secret, instead)| text.replace(secret, instead))
    }
}

/// Not `v3`, `beacon` or `mainnet`.
fn may_be_a_key(part: &str) -> bool {
    part.len() >= 12 || (part.len() >= 5 && !part.bytes().all(|byte| byte.is_ascii_lowercase()))
}

/// The login as it is sent, after `Authorization: Basic`.
fn login_header(url: &Url) -> Option<String> {
    let (user, password) = (decoded(url.username()), decoded(url.password().unwrap_or_default()));
    (!user.is_empty() || !password.is_empty()).then(|| BASE64_STANDARD.encode(format!("{user}:{password}")))
}

/// Without percent escapes.
fn decoded(text: &str) -> String {
    let escaped = text.replace('+', "%2B").replace('&', "%26").replace('=', "%3D");
    url::form_urlencoded::parse(escaped.as_bytes()).map(|(name, _)| name).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hosts_keys_and_passwords_are_hidden_and_words_are_not() {
        let urls = [
            "https://me:pa%40ss@nd-123.provider.example/beacon/0123456789abcdef?apikey=K3y-K3y",
            "http://beacon:5052/short",
            "http://127.0.0.1:8545",
        ];
        let secrets = Secrets::in_urls(urls.into_iter().map(|url| url.parse().unwrap()));
        for (text, shown) in [
            ("https://nd-123.provider.example:443: down", "https://host-1:443: down"),
            ("no address for nd-123.provider.example", "no address for host-1"),
            ("the beacon node http://beacon:5052", "the beacon node http://host-2:5052"),
            ("no route /beacon/0123456789abcdef/eth?apikey=K3y-K3y", "no route ***/eth?***"),
            ("unknown key 0123456789ab", "unknown key ***"),
            ("wrong password pa@ss, no /short", "wrong password ***, no ***"),
            ("bad header Basic bWU6cGFAc3M=", "bad header Basic ***"),
            ("http://127.0.0.1:8545: block 7", "http://127.0.0.1:8545: block 7"),
        ] {
            assert_eq!(secrets.hide(text), shown);
        }
    }
}
