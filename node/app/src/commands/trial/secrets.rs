//! Redacts the clients' addresses in a report. Our own messages show only scheme, host and port, but a
//! provider's host name may identify an account, and a server's error may echo the request's path or headers.

use daemon::config::NodeConfig;
use url::Url;

pub(super) struct Secrets {
    keys: common::Secrets,
    /// Host names and their replacements, longest first.
    hosts: Vec<(String, String)>,
}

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
        let (mut keys, mut all, mut hosts) = (common::Secrets::default(), Vec::new(), Vec::new());
        for url in urls {
            let host = url.host_str().filter(|_| !common::http::is_local(&url)).map(str::to_owned);
            if let Some(host) = host.filter(|host| !hosts.contains(host)) {
                let label = format!("host-{}", hosts.len() + 1);
                all.push((format!("://{host}"), format!("://{label}")));
                // An undotted name may also be an ordinary word.
                all.extend(host.contains('.').then(|| (host.clone(), label)));
                hosts.push(host);
            }
            keys.add_url(url.as_str());
        }
        all.sort_by_key(|(host, _)| std::cmp::Reverse(host.len()));
        Self { keys, hosts: all }
    }

    pub(super) fn hide(&self, text: &str) -> String {
        self.hosts.iter().fold(self.keys.hide(text), |text, (host, instead)| text.replace(host, instead))
    }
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
