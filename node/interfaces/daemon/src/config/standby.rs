//! `[standby]`: one operator on several machines.

use std::path::PathBuf;

use serde::Deserialize;

/// `[standby]`
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct StandbySection {
    /// Members of the standby group's etcd; without any, the node runs alone.
    pub etcd_urls: Vec<String>,
    /// This machine's name in the group.
    pub name: Option<String>,
    /// Time until a silent machine loses the lease; half a slot if unset.
    pub lease_s: Option<u64>,
    /// CA of etcd's certificates (PEM); the system's if unset.
    pub ca_file: Option<PathBuf>,
    /// Client certificate (PEM).
    pub cert_file: Option<PathBuf>,
    /// Its key (PEM).
    pub key_file: Option<PathBuf>,
}

impl StandbySection {
    /// Whether the node is one machine of a group.
    #[must_use]
    pub const fn is_on(&self) -> bool {
        !self.etcd_urls.is_empty()
    }

    /// Returns each set key with the setting that it lacks. A missing line must never make a standby machine
    /// run alone.
    pub(super) fn unmet(&self) -> impl Iterator<Item = (&'static str, &'static str)> {
        const URLS: &str = "standby.etcd_urls";
        const HTTPS: &str = "https URLs in standby.etcd_urls";
        let is_https = |url: &String| url.to_ascii_lowercase().starts_with("https:");
        let has_tls = self.is_on() && self.etcd_urls.iter().all(is_https);
        [
            (URLS, self.is_on() && self.name.is_none(), "standby.name"),
            ("standby.name", self.name.is_some() && !self.is_on(), URLS),
            ("standby.lease_s", self.lease_s.is_some() && !self.is_on(), URLS),
            ("standby.ca_file", self.ca_file.is_some() && !has_tls, HTTPS),
            ("standby.cert_file", self.cert_file.is_some() && !has_tls, HTTPS),
            ("standby.cert_file", self.cert_file.is_some() && self.key_file.is_none(), "standby.key_file"),
            ("standby.key_file", self.key_file.is_some() && self.cert_file.is_none(), "standby.cert_file"),
        ]
        .into_iter()
        .filter_map(|(key, is_unmet, needs)| is_unmet.then_some((key, needs)))
    }
}
