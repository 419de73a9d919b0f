//! Addresses in the configuration: hosts and trusted peers.

use std::fmt;
use std::net::IpAddr;
use std::str::FromStr;

use libp2p::multiaddr::Protocol;
use libp2p::{Multiaddr, PeerId};
use serde::Deserialize;

/// Max configured trusted peers, counting each of their addresses.
pub const MAX_TRUSTED: usize = 64;

/// An address parse error.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum AddressError {
    /// Invalid [`Host`].
    #[error("expected an IP address or a host name, without scheme or port")]
    Host,
    /// Invalid [`TrustedPeer`].
    #[error(
        "expected a multiaddress such as /ip4/203.0.113.7/tcp/13001/p2p/PEER_ID (or starting with /ip6/ADDRESS or /dns/NAME)"
    )]
    Peer,
    /// An ENR was given.
    #[error("an ENR belongs in p2p.bootnodes; run `capstan status` on that node to get its multiaddress")]
    Record,
}

types::named_enum! {
    /// IPv4 or IPv6.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub enum Family {
        /// IPv4.
        V4 => "IPv4",
        /// IPv6.
        V6 => "IPv6",
    }
}

impl Family {
    /// An IP's family.
    #[must_use]
    pub const fn of(ip: IpAddr) -> Self {
        if ip.is_ipv4() { Self::V4 } else { Self::V6 }
    }
}

/// Whether an address is unreachable from the internet.
#[must_use]
pub const fn is_private(address: IpAddr) -> bool {
    match address.to_canonical() {
        IpAddr::V4(ip) => {
            ip.is_private()
                || ip.is_loopback()
                || ip.is_link_local()
                || matches!(ip.octets(), [100, 64..128, ..])
        }
        IpAddr::V6(ip) => ip.is_loopback() || ip.is_unique_local() || ip.is_unicast_link_local(),
    }
}

/// IP or name
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(try_from = "String")]
pub enum Host {
    /// An IP address.
    Ip(IpAddr),
    /// A DNS name, whose IP may change.
    Name(String),
}

impl Host {
    /// The address, unless it is a name.
    #[must_use]
    pub const fn ip(&self) -> Option<IpAddr> {
        match self {
            Self::Ip(ip) => Some(*ip),
            Self::Name(_) => None,
        }
    }

    /// The name, unless it is an address.
    #[must_use]
    pub fn name(&self) -> Option<&str> {
        match self {
            Self::Ip(_) => None,
            Self::Name(name) => Some(name),
        }
    }
}

impl From<IpAddr> for Host {
    fn from(ip: IpAddr) -> Self {
        Self::Ip(ip)
    }
}

impl FromStr for Host {
    type Err = AddressError;

    fn from_str(text: &str) -> Result<Self, AddressError> {
        let text = text.trim();
        if let Ok(ip) = text.trim_start_matches('[').trim_end_matches(']').parse() {
            return Ok(Self::Ip(ip));
        }
        let mut labels = text.strip_suffix('.').unwrap_or(text).split('.');
        let fits = |byte: u8| byte.is_ascii_alphanumeric() || b"-_".contains(&byte);
        let is_name = labels.clone().all(|label| (1..=63).contains(&label.len()) && label.bytes().all(fits));
        // A mistyped IP address, which the system's resolver would read as a different one.
        let is_number = labels.next_back().is_some_and(|last| last.bytes().all(|byte| byte.is_ascii_digit()));
        if is_name && !is_number && text.len() <= 254 {
            Ok(Self::Name(text.to_ascii_lowercase()))
        } else {
            Err(AddressError::Host)
        }
    }
}

impl TryFrom<String> for Host {
    type Error = AddressError;

    fn try_from(text: String) -> Result<Self, AddressError> {
        text.parse()
    }
}

impl fmt::Display for Host {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Ip(ip) => write!(f, "{ip}"),
            Self::Name(name) => f.write_str(name),
        }
    }
}

/// Where a peer listens.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Place {
    /// IP or name.
    pub host: Host,
    /// Limits a name to one IP family; `None` for both.
    pub family: Option<Family>,
    /// Its TCP port.
    pub port: u16,
}

/// A peer that is always dialled and never trimmed. Written as a multiaddress, as for ssv 2.3.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(try_from = "String")]
pub struct TrustedPeer {
    /// ID.
    pub peer: PeerId,
    /// `None` if it dials us, or discovery finds it.
    pub place: Option<Place>,
}

impl FromStr for TrustedPeer {
    type Err = AddressError;

    fn from_str(text: &str) -> Result<Self, AddressError> {
        let text = text.trim();
        if text.starts_with("enr:") {
            return Err(AddressError::Record);
        }
        if let Ok(peer) = text.parse() {
            return Ok(Self { peer, place: None });
        }
        let address: Multiaddr = text.parse().map_err(|_| AddressError::Peer)?;
        let parts: Vec<Protocol<'_>> = address.iter().collect();
        let (host, family, port, peer) = match parts.as_slice() {
            [Protocol::P2p(peer)] => return Ok(Self { peer: *peer, place: None }),
            [Protocol::Ip4(ip), Protocol::Tcp(port), Protocol::P2p(peer)] => {
                (ip.to_string(), None, port, peer)
            }
            [Protocol::Ip6(ip), Protocol::Tcp(port), Protocol::P2p(peer)] => {
                (ip.to_string(), None, port, peer)
            }
            [Protocol::Dns(name), Protocol::Tcp(port), Protocol::P2p(peer)] => {
                (name.to_string(), None, port, peer)
            }
            [Protocol::Dns4(name), Protocol::Tcp(port), Protocol::P2p(peer)] => {
                (name.to_string(), Some(Family::V4), port, peer)
            }
            [Protocol::Dns6(name), Protocol::Tcp(port), Protocol::P2p(peer)] => {
                (name.to_string(), Some(Family::V6), port, peer)
            }
            _ => return Err(AddressError::Peer),
        };
        let host: Host = host.parse().map_err(|_| AddressError::Peer)?;
        if *port == 0 || host.ip().is_some_and(|ip| ip.is_unspecified()) {
            return Err(AddressError::Peer);
        }
        Ok(Self { peer: *peer, place: Some(Place { host, family, port: *port }) })
    }
}

impl TryFrom<String> for TrustedPeer {
    type Error = AddressError;

    fn try_from(text: String) -> Result<Self, AddressError> {
        text.parse()
    }
}

impl fmt::Display for TrustedPeer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(Place { host, family, port }) = &self.place {
            let protocol = match (host.ip().map(Family::of), family) {
                (Some(Family::V4), _) => "ip4",
                (Some(Family::V6), _) => "ip6",
                (None, Some(Family::V4)) => "dns4",
                (None, Some(Family::V6)) => "dns6",
                (None, None) => "dns",
            };
            write!(f, "/{protocol}/{host}/tcp/{port}")?;
        }
        write!(f, "/p2p/{}", self.peer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_host_is_an_address_or_a_name_and_a_mistyped_address_is_neither() {
        let read = |text: &str| text.parse::<Host>().map(|host| (host.ip().is_some(), host.to_string()));
        assert_eq!(read(" [::1] "), Ok((true, "::1".into())));
        assert_eq!(read("Node-1.example."), Ok((false, "node-1.example.".into())));
        let long = ["a"; 130].join(".");
        for wrong in
            ["", "203.0.113", "203.0.113.700", "a.example:13001", "http://a.example", "a..b", "a b", &long]
        {
            assert_eq!(read(wrong), Err(AddressError::Host), "{wrong}");
        }
    }

    #[test]
    fn a_trusted_peer_is_written_as_it_is_read() {
        let id = crate::NetworkKey::generate().peer_id().unwrap();
        for host in
            ["ip4/203.0.113.7", "ip6/2001:db8::7", "dns/a.example", "dns4/a.example", "dns6/a.example"]
        {
            let text = format!("/{host}/tcp/13001/p2p/{id}");
            assert_eq!(text.parse::<TrustedPeer>().unwrap().to_string(), text);
        }
        for alone in [id.to_string(), format!("/p2p/{id}")] {
            assert_eq!(alone.parse(), Ok(TrustedPeer { peer: id, place: None }));
        }
        for wrong in [
            "/ip4/203.0.113.7/tcp/13001".to_owned(),
            format!("/ip4/203.0.113.7/udp/13001/quic-v1/p2p/{id}"),
            format!("/ip4/0.0.0.0/tcp/13001/p2p/{id}"),
            format!("/ip4/203.0.113.7/tcp/0/p2p/{id}"),
            format!("/dnsaddr/a.example/p2p/{id}"),
        ] {
            assert_eq!(wrong.parse::<TrustedPeer>(), Err(AddressError::Peer), "{wrong}");
        }
        assert_eq!("enr:-abc".parse::<TrustedPeer>(), Err(AddressError::Record));
    }
}
