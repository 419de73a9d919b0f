//! Guesses which execution clients are hosted and charge per request.
//!
//! Only the URL is known, so doubtful ones count as hosted: a wrong guess then costs a setting, not a bill.

use std::net::IpAddr;

use url::{Host, Url};

/// Top-level domains that no public registry gives out.
const LOCAL_NAMES: [&str; 7] = ["localhost", "local", "internal", "lan", "arpa", "svc", "dappnode"];

/// Returns `false` only for a private IP or local name with no path or query, which could hold a provider's
/// key or a gateway route.
#[must_use]
pub fn is_hosted(url: &Url) -> bool {
    let is_near = url.host().is_some_and(|host| match host {
        Host::Ipv4(address) => is_private(address.into()),
        Host::Ipv6(address) => is_private(address.into()),
        Host::Domain(name) => {
            name.trim_end_matches('.').rsplit_once('.').is_none_or(|(_, last)| LOCAL_NAMES.contains(&last))
        }
    });
    !(is_near && matches!(url.path(), "" | "/") && url.query().is_none())
}

const fn is_private(address: IpAddr) -> bool {
    match address.to_canonical() {
        IpAddr::V4(ip) => {
            ip.is_private()
                || ip.is_loopback()
                || ip.is_link_local()
                || ip.is_unspecified()
                || matches!(ip.octets(), [100, 64..128, ..])
        }
        IpAddr::V6(ip) => ip.is_loopback() || ip.is_unique_local() || ip.is_unicast_link_local(),
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn only_a_plain_private_address_is_the_operators_own() {
        let is_hosted = |url: &str| super::is_hosted(&url.parse().unwrap());
        for own in [
            "http://127.0.0.1:8545",
            "ws://[::1]:8546/",
            "http://user:password@10.0.0.3:8545",
            "http://100.100.1.2:8545",
            "http://[fd00::3]:8545",
            "http://execution:8545",
            "http://geth.eth.svc.cluster.local.:8545",
        ] {
            assert!(!is_hosted(own), "{own}");
        }
        for hosted in [
            "https://provider.example",
            "wss://local.provider.example",
            "http://192.0.2.1:8545",
            "http://[2001:db8::1]:8545",
            "http://100.128.0.1:8545",
            "http://127.0.0.1:4000/main/evm/1",
            "http://gateway:8545/?key=secret",
        ] {
            assert!(is_hosted(hosted), "{hosted}");
        }
    }
}
