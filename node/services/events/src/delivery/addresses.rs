//! Which addresses a webhook may reach: public ones, and those that the operator lists.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::LazyLock;

use ipnet::IpNet;
use reqwest::dns::{Name, Resolve, Resolving};

use crate::Invalid;

/// Ranges that are not reachable over the internet, or that tunnel to an address of the sender's choice.
const SPECIAL: [&str; 21] = [
    "0.0.0.0/8",
    "10.0.0.0/8",
    "100.64.0.0/10",
    "127.0.0.0/8",
    "169.254.0.0/16",
    "172.16.0.0/12",
    "192.0.0.0/24",
    "192.0.2.0/24",
    "192.88.99.0/24",
    "192.168.0.0/16",
    "198.18.0.0/15",
    "198.51.100.0/24",
    "203.0.113.0/24",
    "224.0.0.0/3",
    // Everything outside global unicast.
    "::/3",
    "4000::/2",
    "8000::/1",
    // Teredo and other protocols, 6to4, documentation.
    "2001::/23",
    "2002::/16",
    "2001:db8::/32",
    "3fff::/20",
];

static PRIVATE: LazyLock<Vec<IpNet>> =
    LazyLock::new(|| SPECIAL.iter().filter_map(|range| range.parse().ok()).collect());

/// Private addresses that a webhook may reach.
#[derive(Debug, Clone, Default)]
pub struct AddressPolicy(Vec<IpNet>);

impl AddressPolicy {
    /// Parses IP addresses and CIDR ranges.
    ///
    /// # Errors
    /// An entry is neither.
    pub fn allowing(listed: &[String]) -> Result<Self, Invalid> {
        let parse = |text: &String| {
            let range = text.trim().parse().or_else(|_| text.trim().parse::<IpAddr>().map(IpNet::from));
            range.map_err(|_| {
                Invalid(format!("allow_private: `{text}` is not an IP address or a range such as 10.0.0.0/8"))
            })
        };
        listed.iter().map(parse).collect::<Result<_, _>>().map(Self)
    }

    pub(super) fn check(&self, address: IpAddr) -> Result<(), Invalid> {
        let address = embedded_address(address);
        let is_in = |ranges: &[IpNet]| ranges.iter().any(|range| range.contains(&address));
        if is_in(&PRIVATE) && !is_in(&self.0) {
            return Err(Invalid(format!(
                "{address} is a private address: if that is intended, add allow_private = [\"{address}\"]"
            )));
        }
        Ok(())
    }
}

/// The IPv4 address behind a mapped or NAT64 one.
fn embedded_address(address: IpAddr) -> IpAddr {
    if let IpAddr::V6(address) = address
        && let [0, 0x64, 0xff, 0x9b, 0, 0, 0, 0, 0, 0, 0, 0, inner @ ..] = address.octets()
    {
        return Ipv4Addr::from(inner).into();
    }
    address.to_canonical()
}

/// Resolves to checked addresses only, so DNS cannot change between the check and the connection.
impl Resolve for AddressPolicy {
    fn resolve(&self, name: Name) -> Resolving {
        let policy = self.clone();
        Box::pin(async move {
            let found = tokio::net::lookup_host((name.as_str(), 0)).await?;
            let (allowed, refused): (Vec<SocketAddr>, _) =
                found.partition(|one| policy.check(one.ip()).is_ok());
            if let (None, Some(one)) = (allowed.first(), refused.first()) {
                policy.check(one.ip())?;
            }
            Ok(Box::new(allowed.into_iter()) as _)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn allows(listed: &[&str], address: &str) -> bool {
        let listed: Vec<String> = listed.iter().map(|one| (*one).to_owned()).collect();
        AddressPolicy::allowing(&listed).unwrap().check(address.parse().unwrap()).is_ok()
    }

    #[test]
    fn private_addresses_must_be_listed() {
        assert_eq!(PRIVATE.len(), SPECIAL.len());
        let private = "0.0.0.0 127.8.0.1 10.1.2.3 172.31.0.1 192.168.1.1 169.254.1.1 100.64.0.1 255.255.255.255 :: ::1 fe80::1 fd00::1 ff02::1 \
                       ::ffff:10.1.2.3 ::10.1.2.3 64:ff9b::10.1.2.3 2002:a01:203::1";
        private.split_whitespace().for_each(|address| assert!(!allows(&[], address), "{address}"));
        for address in ["172.32.0.1", "100.128.0.1", "2a00::1", "64:ff9b::172.32.0.1"] {
            assert!(allows(&[], address), "{address}");
        }
        assert!(allows(&["10.1.0.0/16"], "::ffff:10.1.2.3") && allows(&["::1"], "::1"));
        assert!(!allows(&["10.1.0.0/16", "127.0.0.1"], "10.2.0.1"));
    }
}
