//! The entries of a list of builders that a node does not start with, and what to write instead
//! (`decisions/0137-direct-builders.md`). No refusal quotes a part of an entry that may be a secret.

use std::net::{IpAddr, Ipv4Addr};

use url::{Host, Url};

use super::builders::BuilderSection;
use super::doubts::url_mistake;

/// Where mev-boost and Commit-Boost listen by default.
const SIDECAR_PORT: u16 = 18_550;
/// Last labels of names that resolve only in a private network.
const PRIVATE_DOMAINS: [&str; 8] =
    ["localhost", "local", "localdomain", "internal", "lan", "arpa", "svc", "dappnode"];

/// A key that an entry must have, and lacks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Lack {
    /// By default it would name the sidecar itself, which is no relay.
    AuthData,
    /// Only the operator can choose it.
    MaxExecutionPayment,
}

impl Lack {
    /// What is wrong with the entry.
    pub(super) const fn fault(self) -> &'static str {
        match self {
            Self::AuthData => "seems to be a sidecar but names no relay",
            Self::MaxExecutionPayment => "does not say how far its payment is trusted",
        }
    }

    /// The value to propose, in quotes.
    pub(super) const fn example(self) -> &'static str {
        match self {
            Self::AuthData => "\"0x<HEX>\"",
            Self::MaxExecutionPayment => "\"18446744073709551615\"",
        }
    }

    /// How to choose the value.
    pub(super) const fn advice(self) -> &'static str {
        match self {
            Self::AuthData => {
                "<HEX> is the relay's host name in hex for mev-boost, the delegate key for Commit-Boost, and its own host name in hex for a builder"
            }
            Self::MaxExecutionPayment => {
                "that number trusts it with any payment inside a block, as mev-boost does; a lower one counts at most so many gwei, and 0 none"
            }
        }
    }
}

/// The position of each refused entry, and why it is refused.
pub(super) fn of(entries: &[BuilderSection]) -> Vec<(usize, String)> {
    let refused = |(position, entry): (usize, &BuilderSection)| {
        let is_duplicate = entries.iter().take(position).any(|earlier| earlier.is_same_builder(entry));
        let duplicate = is_duplicate
            .then_some("duplicate builder: an earlier entry has the same url and auth_data".to_owned());
        let why = entry.unusable_url().map(|why| format!("url {why}")).or(duplicate);
        Some((position, why.or_else(|| entry.what_to_write())?))
    };
    entries.iter().enumerate().filter_map(refused).collect()
}

impl BuilderSection {
    /// The keys that it must have, and lacks.
    pub(super) fn lacks(&self) -> Vec<Lack> {
        let lacks_relay = !self.has_auth_data && looks_like_sidecar(self.url.expose());
        let auth_data = lacks_relay.then_some(Lack::AuthData);
        let trust = (!self.has_max_execution_payment).then_some(Lack::MaxExecutionPayment);
        auth_data.into_iter().chain(trust).collect()
    }

    fn is_same_builder(&self, other: &Self) -> bool {
        self.url == other.url && self.builder.auth_data == other.builder.auth_data
    }

    /// Beacon nodes get the URL as it is typed, and Prysm 7.5.0 forgives less in it than our parser does.
    fn unusable_url(&self) -> Option<&'static str> {
        let typed = &self.builder.url;
        let url = self.url.expose();
        let after_scheme = typed.get(url.scheme().len()..).and_then(|rest| rest.strip_prefix("://"));
        if after_scheme.is_none_or(|rest| rest.starts_with('/')) {
            Some("must start with http:// or https://, and then its host")
        } else if let Some(mistake) = url_mistake(typed) {
            Some(mistake)
        } else if !typed.bytes().all(|byte| byte.is_ascii_graphic()) {
            Some("is not ASCII: write its host in punycode, and percent-encode the rest")
        } else {
            (url.port() == Some(0)).then_some("has port 0: give the builder's port")
        }
    }

    /// The table that has the keys which this entry lacks; `None` if it lacks none.
    fn what_to_write(&self) -> Option<String> {
        let lacks = Some(self.lacks()).filter(|lacks| !lacks.is_empty())?;
        let builder = &self.builder;
        let url = self.url_without_secrets().unwrap_or("<ITS-WHOLE-ADDRESS>");
        let auth_data = if lacks.contains(&Lack::AuthData) {
            format!("auth_data = {}, ", Lack::AuthData.example())
        } else {
            String::new()
        };
        let trust = match builder.max_execution_payment {
            _ if !self.has_max_execution_payment => Lack::MaxExecutionPayment.example().to_owned(),
            // TOML's numbers end at 2^63.
            gwei if i64::try_from(gwei).is_err() => format!("\"{gwei}\""),
            gwei => gwei.to_string(),
        };
        let has_other_keys = self.has_auth_data
            || !builder.public_keys.is_empty()
            || builder.min_bid.or(builder.boost_factor).is_some();
        Some(format!(
            "{} {}: write {{ url = \"{url}\", {auth_data}max_execution_payment_gwei = {trust} }}{}; {} (MEV.md#keep-your-relays)",
            builder.name,
            lacks.iter().map(|lack| lack.fault()).collect::<Vec<_>>().join(", and "),
            if has_other_keys { " and keep its other keys" } else { "" },
            lacks.iter().map(|lack| lack.advice()).collect::<Vec<_>>().join("; "),
        ))
    }

    /// The URL, if no part of it may be a secret. A relay's public key before its host is none.
    fn url_without_secrets(&self) -> Option<&str> {
        let url = self.url.expose();
        let has_login = url.password().is_some()
            || !url.username().is_empty() && url.username().parse::<types::PublicKeyBytes>().is_err();
        let is_public = !has_login && url[url::Position::BeforePath..] == *"/";
        let is_typed_with_slash = self.builder.url.ends_with('/');
        is_public.then(|| if is_typed_with_slash { url.as_str() } else { url.as_str().trim_end_matches('/') })
    }
}

/// Whether the address is one at which an operator runs mev-boost or Commit-Boost, rather than a relay's.
fn looks_like_sidecar(url: &Url) -> bool {
    let is_private = match url.host() {
        Some(Host::Domain(name)) => {
            let last_label = name.trim_end_matches('.').rsplit_once('.').map(|(_, last)| last);
            last_label.is_none_or(|last| PRIVATE_DOMAINS.contains(&last))
        }
        Some(Host::Ipv4(address)) => is_private_ipv4(address),
        Some(Host::Ipv6(address)) => match address.to_canonical() {
            IpAddr::V4(address) => is_private_ipv4(address),
            IpAddr::V6(address) => {
                address.is_loopback()
                    || address.is_unspecified()
                    || address.is_unique_local()
                    || address.is_unicast_link_local()
            }
        },
        None => false,
    };
    is_private || url.port() == Some(SIDECAR_PORT)
}

const fn is_private_ipv4(address: Ipv4Addr) -> bool {
    let is_shared = matches!(address.octets(), [100, 64..=127, ..]);
    address.is_loopback()
        || address.is_unspecified()
        || address.is_private()
        || address.is_link_local()
        || is_shared
}
