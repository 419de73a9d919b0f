//! Redacts a report. Our own messages show only scheme, host and port, but a provider's host name may
//! identify an account, and a server's error may echo the request's path or headers.

use std::path::Path;

use daemon::config::NodeConfig;
use url::Url;

use crate::commands::pseudonyms::Pseudonyms;

pub(super) struct Secrets {
    keys: common::Secrets,
    names: Pseudonyms,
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
        let mut secrets = Self::in_urls(urls.chain(api.cloned()));
        let names = &mut secrets.names;
        config
            .p2p
            .external_address
            .iter()
            .filter_map(network::Host::name)
            .for_each(|host| names.add_host(host));
        for peer in &config.p2p.trusted_peers {
            peer.to_string().split('/').nth(2).iter().for_each(|host| names.add_host(host));
        }
        let checkpoints = config.checkpoint.sources.iter().filter(|source| !source.contains("://"));
        checkpoints.for_each(|file| names.add_path(Path::new(file)));
        [&config.ca_file, &config.network.file].into_iter().flatten().for_each(|file| names.add_path(file));
        names.add_path(&config.data_dir);
        names.add_this_machine();
        secrets
    }

    fn in_urls(urls: impl Iterator<Item = Url>) -> Self {
        let mut secrets = Self { keys: common::Secrets::default(), names: Pseudonyms::default() };
        for url in urls {
            secrets.keys.add_url(url.as_str());
            secrets.names.add_address(url.as_str());
        }
        secrets
    }

    pub(super) fn hide(&mut self, text: &str) -> String {
        self.names.hide(&self.keys.hide(text))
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
        let mut secrets = Secrets::in_urls(urls.into_iter().map(|url| url.parse().unwrap()));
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
