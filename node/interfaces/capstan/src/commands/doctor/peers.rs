//! Checks a running node's peers, its committees, and whether others can reach it.

use std::collections::BTreeMap;
use std::net::IpAddr;

use api::{Committees, Peer, Peers, Status};
use common::words::plural;
use daemon::config::P2pSection;
use daemon::reach::Probed;
use health::Code;
use network::is_private;

use super::report::{Finding, Grade};
use crate::ledger::source::Source;

const OPEN_PORTS: &str = "open and forward p2p.tcp_port and p2p.udp_port, check p2p.external_address, and try again in ten minutes";

pub(super) async fn check(node: &Source, status: &Status, p2p: &P2pSection) -> anyhow::Result<Vec<Finding>> {
    let Peers { peers } = node.ask("/v1/peers").await?;
    let Committees { committees, .. } = node.ask("/v1/committees").await?;
    let connected = || peers.iter().filter(|peer| peer.is_connected());
    let meshed = || connected().filter(|peer| !peer.mesh.is_empty());
    let of_port = |found| if status.validators.mine == 0 { without_validators(found) } else { found };
    let few = Grade::Warning.when(connected().count() < 3);
    let mut findings = vec![of_port(few.of("peers", summarise_versions(connected()), OPEN_PORTS))];
    if status.validators.mine > 0 {
        let detail = format!("on the committees' subnets: {}", summarise_versions(meshed()));
        findings.push(Grade::at_least(meshed().count(), 3, 1).of("committee peers", detail, OPEN_PORTS));
    }
    // For a host name, use the announced IP.
    let stated = || status.peers.addresses.iter().find_map(|address| ip_in(address));
    let external = p2p.external_address.as_ref().and_then(|host| host.ip().or_else(stated));
    findings.extend([super::committees::check(&committees), of_port(reachable(&peers, external))]);
    let is_alone = connected().next().is_none();
    let coded = |found: Finding| {
        if is_alone && found.code.is_none() { found.with_code(Code::NoPeers) } else { found }
    };
    Ok(findings.into_iter().map(coded).collect())
}

/// Grades a probe of a host name, trusted peer or the router.
pub(super) fn probe_finding((what, found): Probed) -> Finding {
    let grade = Grade::Warning.when(found.is_err());
    grade.of(
        what,
        found.unwrap_or_else(|why| why),
        "the node starts anyway and keeps retrying; see PEERS.md in the manual",
    )
}

fn ip_in(multiaddress: &str) -> Option<IpAddr> {
    multiaddress.split('/').nth(2)?.parse().ok()
}

/// Skips a warning about the port of a node without validators: it is on no subnet, so a lack of peers proves
/// nothing.
fn without_validators(found: Finding) -> Finding {
    if found.grade == Grade::Ok {
        return found;
    }
    let advice = "peers look for this node only once it has validators; until then, test p2p.tcp_port from another machine";
    Finding { grade: Grade::Skipped, advice: Some(advice.into()), ..found }
}

pub(crate) fn summarise_versions<'a>(peers: impl Iterator<Item = &'a Peer>) -> String {
    let mut counts = BTreeMap::<&str, usize>::new();
    for peer in peers {
        *counts
            .entry(peer.node_version.as_deref().or(peer.agent.as_deref()).unwrap_or("unknown"))
            .or_default() += 1;
    }
    let named: Vec<_> = counts.iter().map(|(version, count)| format!("{count} x {version:.60}")).collect();
    if named.is_empty() { "none".to_owned() } else { named.join(", ") }
}

/// Checks that an inbound peer proves the TCP port open. A peer with a private address counts only if our
/// external address is private too.
pub(crate) fn reachable(peers: &[Peer], external: Option<IpAddr>) -> Finding {
    let inbound: Vec<_> = peers.iter().filter(|peer| peer.is_inbound()).collect();
    let address = |peer: &&Peer| ip_in(peer.address.as_ref()?);
    let public = inbound.iter().filter_map(address).filter(|address| !is_private(*address)).count();
    let is_proven = public > 0 || (!inbound.is_empty() && external.is_some_and(is_private));
    let detail =
        format!("{} connected inbound, {public} from a public address", plural(inbound.len(), "peer"));
    Grade::Warning.when(!is_proven).of("reachable", detail, OPEN_PORTS)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_peer_that_dialled_in_from_outside_proves_the_port() {
        let grade = |direction: &str, ip: &str, external: &str| {
            let peer = Peer {
                direction: Some(direction.into()),
                address: Some(format!("/ip4/{ip}/tcp/1")),
                ..Peer::default()
            };
            reachable(&[peer], external.parse().ok()).grade
        };
        assert_eq!(grade("inbound", "203.0.113.7", ""), Grade::Ok);
        assert_eq!(grade("outbound", "203.0.113.7", ""), Grade::Warning);
        assert_eq!(grade("inbound", "10.0.0.2", ""), Grade::Warning);
        assert_eq!(grade("inbound", "10.0.0.2", "10.0.0.1"), Grade::Ok);
    }
}
