//! The node record (ENR): a node's addresses and SSV metadata, known before anyone connects.
//!
//! Besides the standard entries it carries `ssv` (true), `domaintype` and `next_domaintype` (4 bytes) and
//! `subnets` (16 bytes). The next domain is that of the next scheduled fork; with none scheduled, as on every
//! public network, it is the current one, as ssv 2.3 publishes it. After a fork ssv 2.5 keeps the old
//! domain in `domaintype` and has the active one in `next_domaintype`, so a peer's record may have ours in
//! either. We write it into both, which ssv 2.5 and Anchor 1.5 accept. Source: ssv
//! `network/records/entries.go`. Our own addition is `tmp` (true), in the ENR of a temporary identity used
//! for one search; other clients ignore it.

use std::net::{IpAddr, SocketAddr};

use discv5::Enr;
use enr::{CombinedKey, CombinedPublicKey, EnrPublicKey};
use libp2p::identity::{PublicKey, secp256k1};
use libp2p::multiaddr::Protocol;
use libp2p::{Multiaddr, PeerId};
use types::DomainType;

use crate::address::{Family, Host};
use crate::key::{KeyError, NetworkKey};
use crate::subnets::SubnetBits;

pub(crate) const SSV: &str = "ssv";
pub(crate) const DOMAIN: &str = "domaintype";
pub(crate) const NEXT_DOMAIN: &str = "next_domaintype";
pub(crate) const SUBNETS: &str = "subnets";
pub(crate) const TEMPORARY: &str = "tmp";

/// The domain types in an ENR.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RecordDomains {
    /// The active fork's domain.
    pub current: DomainType,
    /// The next scheduled fork's domain, or else the current one.
    pub next: DomainType,
}

impl From<DomainType> for RecordDomains {
    /// No fork is scheduled.
    fn from(domain: DomainType) -> Self {
        Self { current: domain, next: domain }
    }
}

/// The content of an ENR.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RecordContent {
    /// Our external IP address; `None` if discovery is to find it out.
    pub address: Option<IpAddr>,
    /// libp2p port.
    pub tcp_port: u16,
    /// discv5 port.
    pub udp_port: u16,
    /// Domains of the current and the next fork.
    pub domains: RecordDomains,
    /// Subnets we are on.
    pub subnets: SubnetBits,
    /// Sequence number: a higher one replaces a lower one at every peer.
    pub sequence: u64,
}

/// An ENR build error.
#[derive(Debug, thiserror::Error)]
pub enum RecordError {
    /// The key is unusable.
    #[error(transparent)]
    Key(#[from] KeyError),
    /// The record cannot be built or changed: it would be larger than 300 bytes.
    #[error("cannot create the local ENR: {0}")]
    Build(enr::Error),
}

impl RecordContent {
    /// The signed record as text, `enr:...`.
    ///
    /// # Errors
    /// [`RecordError`] if the record cannot be built.
    pub fn sign(&self, key: &NetworkKey) -> Result<String, RecordError> {
        Ok(self.build(&key.enr_key()?)?.to_base64())
    }

    pub(crate) fn build(&self, key: &CombinedKey) -> Result<Enr, RecordError> {
        let Self { address, tcp_port, udp_port, domains, subnets, sequence } = *self;
        let family = address.map_or(Family::V4, Family::of);
        let endpoint = Endpoint { family, host: address.map(Host::Ip), tcp_port, udp_port };
        build(key, &[endpoint], domains, subnets, sequence)
    }
}

/// Our public address in one IP family.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Endpoint {
    pub family: Family,
    /// `None` if learned from peers or by UPnP.
    pub host: Option<Host>,
    pub tcp_port: u16,
    pub udp_port: u16,
}

/// Builds our ENR. It has the ports even of a still unknown address, since learning the address does not
/// reveal the TCP port.
pub(crate) fn build(
    key: &CombinedKey,
    endpoints: &[Endpoint],
    domains: RecordDomains,
    subnets: SubnetBits,
    sequence: u64,
) -> Result<Enr, RecordError> {
    let mut builder = Enr::builder();
    builder.seq(sequence);
    for endpoint in endpoints {
        match endpoint.family {
            Family::V4 => builder.udp4(endpoint.udp_port).tcp4(endpoint.tcp_port),
            Family::V6 => builder.udp6(endpoint.udp_port).tcp6(endpoint.tcp_port),
        };
        if let Some(ip) = endpoint.host.as_ref().and_then(Host::ip) {
            builder.ip(ip);
        }
    }
    builder
        .add_value(SSV, &true)
        .add_value(DOMAIN, &domains.current.0)
        .add_value(NEXT_DOMAIN, &domains.next.0)
        .add_value(SUBNETS, &subnets.to_wire())
        .build(key)
        .map_err(RecordError::Build)
}

/// The SSV entries of a node's ENR.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Entries {
    pub ssv: bool,
    pub domain: Option<DomainType>,
    pub next_domain: Option<DomainType>,
    pub subnets: Option<SubnetBits>,
}

impl Entries {
    /// Whether this is an operator that may be on the fork with this domain. The handshake decides.
    pub(crate) fn is_on(&self, domain: DomainType) -> bool {
        self.ssv && [self.domain, self.next_domain].contains(&Some(domain))
    }
}

/// Reads the entries. What does not decode counts as absent; surplus bytes of a domain are ignored.
pub(crate) fn entries(enr: &Enr) -> Entries {
    let bytes = |key: &str| enr.get_decodable::<bytes::Bytes>(key).and_then(Result::ok);
    let domain = |key| bytes(key).and_then(|domain| domain.first_chunk().map(|four| DomainType(*four)));
    Entries {
        ssv: enr.get_decodable::<bool>(SSV).and_then(Result::ok).unwrap_or(false),
        domain: domain(DOMAIN),
        next_domain: domain(NEXT_DOMAIN),
        subnets: bytes(SUBNETS).map(|bytes| SubnetBits::from_wire(&bytes)),
    }
}

/// Whether the ENR is flagged as a temporary identity.
pub(crate) fn is_temporary(enr: &Enr) -> bool {
    matches!(enr.get_decodable::<bool>(TEMPORARY), Some(Ok(true)))
}

/// The libp2p identity behind a record; none for keys that are not secp256k1.
pub(crate) fn peer_id(enr: &Enr) -> Option<PeerId> {
    match enr.public_key() {
        CombinedPublicKey::Secp256k1(key) => {
            let key = secp256k1::PublicKey::try_from_bytes(&key.encode()).ok()?;
            Some(PublicKey::from(key).to_peer_id())
        }
        CombinedPublicKey::Ed25519(_) => None,
    }
}

/// A node's TCP addresses, IPv4 first. Without `tcp6`, the `tcp` port serves both (EIP-778); ssv 2.5
/// writes only `tcp`.
pub(crate) fn tcp_sockets(enr: &Enr) -> impl Iterator<Item = SocketAddr> + use<> {
    let v4 = enr.ip4().zip(enr.tcp4()).map(SocketAddr::from);
    let v6 = enr.ip6().and_then(|ip| match ip.to_canonical() {
        // Go treats an IPv4-mapped IPv6 address as IPv4.
        ip @ IpAddr::V4(_) => Some(SocketAddr::new(ip, enr.tcp4()?)),
        ip @ IpAddr::V6(_) => Some(SocketAddr::new(ip, enr.tcp6().or_else(|| enr.tcp4())?)),
    });
    v4.into_iter().chain(v6)
}

/// Addresses to dial, as `/ip4|ip6/<ip>/tcp/<port>`, `first` family first.
pub(crate) fn tcp_addresses(enr: &Enr, first: Family) -> Vec<Multiaddr> {
    let mut sockets: Vec<_> = tcp_sockets(enr).collect();
    sockets.sort_by_key(|socket| Family::of(socket.ip()) != first);
    sockets.into_iter().map(|socket| tcp_multiaddr(socket.ip(), socket.port())).collect()
}

pub(crate) fn tcp_multiaddr(ip: IpAddr, port: u16) -> Multiaddr {
    Multiaddr::from(ip).with(Protocol::Tcp(port))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::Ipv4Addr;

    fn content() -> RecordContent {
        RecordContent {
            address: Some(IpAddr::V4(Ipv4Addr::LOCALHOST)),
            tcp_port: 13001,
            udp_port: 12001,
            domains: RecordDomains { current: DomainType([0, 0, 4, 2]), next: DomainType([0, 0, 4, 3]) },
            subnets: crate::subnets::tests::bits(&[114]),
            sequence: 1_700_000_000_000,
        }
    }

    #[test]
    fn a_record_says_what_it_was_given_in_the_documented_bytes() {
        let key = NetworkKey::generate();
        let enr: Enr = content().sign(&key).unwrap().parse().unwrap();
        assert_eq!(enr.get_raw_rlp(SSV), Some(&[0x01][..]));
        assert_eq!(enr.get_raw_rlp(DOMAIN), Some(&[0x84, 0, 0, 4, 2][..]));
        assert_eq!(enr.get_raw_rlp(NEXT_DOMAIN), Some(&[0x84, 0, 0, 4, 3][..]));
        let subnets = hex::decode("9000000000000000000000000000000400").unwrap();
        assert_eq!(enr.get_raw_rlp(SUBNETS), Some(subnets.as_slice()));
        assert_eq!(
            entries(&enr),
            Entries {
                ssv: true,
                domain: Some(content().domains.current),
                next_domain: Some(content().domains.next),
                subnets: Some(content().subnets)
            }
        );
        assert_eq!(peer_id(&enr), Some(key.peer_id().unwrap()));
        assert_eq!(enr.node_id().raw(), key.node_id().unwrap());
        assert_eq!(tcp_addresses(&enr, Family::V6)[0].to_string(), "/ip4/127.0.0.1/tcp/13001");
        assert!(enr.size() < 300);
    }

    #[test]
    fn both_families_fit_into_a_record_and_the_own_is_dialled_first() {
        let endpoints = ["203.0.113.7", "2001:db8::7"].map(|text| {
            let ip: IpAddr = text.parse().unwrap();
            Endpoint { family: Family::of(ip), host: Some(ip.into()), tcp_port: 13001, udp_port: 12001 }
        });
        let key = CombinedKey::generate_secp256k1();
        let mut enr = build(&key, &endpoints, content().domains, content().subnets, u64::MAX / 2).unwrap();
        enr.insert(TEMPORARY, &true, &key).unwrap();
        assert_eq!(enr.udp4_socket().unwrap().to_string(), "203.0.113.7:12001");
        assert_eq!(enr.udp6_socket().unwrap().to_string(), "[2001:db8::7]:12001");
        let [v4, v6] = ["/ip4/203.0.113.7/tcp/13001", "/ip6/2001:db8::7/tcp/13001"]
            .map(|text| text.parse::<Multiaddr>().unwrap());
        assert_eq!(tcp_addresses(&enr, Family::V4), [v4.clone(), v6.clone()]);
        assert_eq!(tcp_addresses(&enr, Family::V6), [v6, v4]);
    }

    #[test]
    fn the_go_nodes_one_tcp_port_holds_for_its_ipv6_address() {
        let key = CombinedKey::generate_secp256k1();
        let enr = Enr::builder().ip6(std::net::Ipv6Addr::LOCALHOST).tcp4(13001).build(&key).unwrap();
        assert_eq!(tcp_addresses(&enr, Family::V4)[0].to_string(), "/ip6/::1/tcp/13001");
    }

    #[test]
    fn an_ipv4_address_in_the_form_of_ipv6_is_dialled_as_ipv4() {
        let (key, ip) = (CombinedKey::generate_secp256k1(), Ipv4Addr::LOCALHOST.to_ipv6_mapped());
        let enr = Enr::builder().ip6(ip).tcp4(13001).tcp6(13002).build(&key).unwrap();
        assert_eq!(tcp_addresses(&enr, Family::V4)[0].to_string(), "/ip4/127.0.0.1/tcp/13001");
    }

    /// The first bootnode of the main network (ssv `networkconfig`): no domain, no subnets, but `ssv`.
    #[test]
    fn a_public_bootnode_is_read() {
        let text = "enr:-Ja4QAbDe5XANqJUDyJU1GmtS01qqMwDYx9JNZgymjBb55fMaha80E2HznRYoUGy6NFVSvs1u1cFqSM0MgJI-h1QKLeGAZKaTo7LgmlkgnY0gmlwhDQrfraJc2VjcDI1NmsxoQNEj0Pgq9-VxfeX83LPDOUPyWiTVzdI-DnfMdO1n468u4Nzc3YBg3RjcIITioN1ZHCCD6I";
        let enr: Enr = text.parse().unwrap();
        assert_eq!(entries(&enr), Entries { ssv: true, domain: None, next_domain: None, subnets: None });
        assert_eq!(enr.udp4_socket().unwrap().to_string(), "52.43.126.182:4002");
    }

    /// The bootnodes of ssv `networkconfig`, and the addresses in their records.
    #[test]
    fn every_bootnode_of_the_public_networks_is_where_it_should_be() {
        for (network, addresses) in [
            (
                "mainnet",
                &["52.43.126.182:4002", "135.125.202.132:4000", "18.130.205.68:4000", "18.219.222.13:4001"][..],
            ),
            ("hoodi", &["35.85.85.48:4002"]),
            ("sepolia", &["35.163.92.101:4002"]),
        ] {
            let rules = types::NetworkRules::builtin(network).unwrap();
            let found: Vec<_> = rules
                .bootnodes
                .iter()
                .map(|text| text.parse::<Enr>().unwrap().udp4_socket().unwrap().to_string())
                .collect();
            assert_eq!(found, addresses, "{network}");
            assert_eq!(&rules.discovery_protocol_id, b"ssvdv5");
        }
    }

    #[test]
    fn short_entries_are_absent_and_long_domains_are_cut() {
        let key = CombinedKey::generate_secp256k1();
        let short = Enr::builder().add_value(DOMAIN, &[1_u8, 2, 3]).build(&key).unwrap();
        assert_eq!(entries(&short), Entries { ssv: false, domain: None, next_domain: None, subnets: None });
        let long = Enr::builder().add_value(DOMAIN, &[0_u8, 0, 4, 2, 9]).build(&key).unwrap();
        assert_eq!(entries(&long).domain, Some(DomainType([0, 0, 4, 2])));
        assert_eq!(tcp_addresses(&long, Family::V4), []);
    }
}
