//! `[p2p]`: consistency checks of its addresses.

use network::{Host, MAX_TRUSTED};

use super::P2pSection;
use super::problem::Fault;

/// Returns conflicting settings. An external address of another IP family than `listen` is fine: a proxy may
/// translate.
pub(super) fn faults(p2p: &P2pSection) -> Vec<(&'static str, Fault)> {
    const SECOND: &str = "p2p.listen_ipv6";
    const FIRST_OUTER: &str = "p2p.external_address";
    const SECOND_OUTER: &str = "p2p.external_address_ipv6";
    let first = p2p.external_address.as_ref().and_then(Host::ip);
    let second = p2p.external_address_ipv6.as_ref().and_then(Host::ip);
    let is_dual = p2p.listen_ipv6.is_some();
    let trusted = p2p.trusted_peers.len();
    let all = [
        (first.is_some_and(|ip| ip.is_unspecified()), FIRST_OUTER, Fault::Unspecified),
        (second.is_some_and(|ip| ip.is_unspecified()), SECOND_OUTER, Fault::Unspecified),
        (second.is_some_and(|ip| ip.is_ipv4()), SECOND_OUTER, Fault::NotIpv6),
        (is_dual && p2p.listen.is_ipv6(), SECOND, Fault::Needs("an IPv4 address in p2p.listen")),
        (
            is_dual && first.is_some_and(|ip| ip.is_ipv6()),
            FIRST_OUTER,
            Fault::Conflict { other: SECOND, remedy: "put the IPv6 address in p2p.external_address_ipv6" },
        ),
        (!is_dual && p2p.external_address_ipv6.is_some(), SECOND_OUTER, Fault::Needs(SECOND)),
        (p2p.upnp && p2p.listen.is_ipv6(), "p2p.upnp", Fault::Needs("an IPv4 address in p2p.listen")),
        (
            p2p.external_udp_port.is_some() && p2p.external_address.is_none() && !p2p.upnp,
            "p2p.external_udp_port",
            Fault::Needs(
                "p2p.external_address or p2p.upnp: otherwise both address and port are learned from peers",
            ),
        ),
        (trusted > MAX_TRUSTED, "p2p.trusted_peers", Fault::TooMany { given: trusted, limit: MAX_TRUSTED }),
    ];
    all.into_iter().filter_map(|(holds, key, fault)| holds.then_some((key, fault))).collect()
}
