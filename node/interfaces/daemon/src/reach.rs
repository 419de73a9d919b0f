//! Checks of host names, trusted peers and UPnP, for use before startup and in the status.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use futures::future::{OptionFuture, join_all};
use health::Reason;
use network::{Family, Host, PeerId, Place, Reach, Resolver, TrustedPeer, Upnp};
use tokio::net::TcpStream;
use tokio::task::spawn_blocking;
use tokio::time::timeout;

use crate::config::P2pSection;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
/// Missing trusted peers that the note names.
const MAX_NAMED: usize = 3;

/// A check's name and result. The node starts despite any failure, and keeps trying.
pub type Probed = (&'static str, Result<String, String>);

/// Resolves our host names, dials trusted peers other than `own`, and looks for a UPnP router. Changes
/// nothing.
pub async fn probe(p2p: &P2pSection, own: Option<PeerId>) -> Vec<Probed> {
    let hosts = [(&p2p.external_address, Family::of(p2p.listen)), (&p2p.external_address_ipv6, Family::V6)];
    let names = hosts.into_iter().filter_map(|(host, family)| Some((host.as_ref()?.name()?, family)));
    let names = names.map(|(name, family)| async move {
        let found = resolve(name, Some(family)).await;
        (
            "external address",
            found.map(|all| all.iter().take(1).map(|ip| format!("{name} is {ip}")).collect()),
        )
    });
    let others = p2p.trusted_peers.iter().filter(|one| Some(one.peer) != own);
    let trusted = others.map(|one| async move { ("trusted peer", probe_trusted_peer(one).await) });
    let router = OptionFuture::from(p2p.upnp.then(|| Box::pin(probe_router(p2p.listen))));
    let (names, trusted, router) = tokio::join!(join_all(names), join_all(trusted), router);
    names.into_iter().chain(trusted).chain(router.map(|found| ("UPnP", found))).collect()
}

async fn resolve(name: &str, family: Option<Family>) -> Result<Vec<IpAddr>, String> {
    let name = name.to_owned();
    spawn_blocking(move || Resolver::system().resolve(&name, family))
        .await
        .map_err(|error| error.to_string())?
}

/// Tests only the port: a handshake would need our peer id, which a running node uses.
async fn probe_trusted_peer(trusted: &TrustedPeer) -> Result<String, String> {
    let Some(Place { host, family, port }) = &trusted.place else {
        return Ok(format!("{trusted} has no address: it dials this node, or discovery finds it"));
    };
    let addresses = match host {
        Host::Ip(ip) => vec![*ip],
        Host::Name(name) => resolve(name, *family).await?,
    };
    let mut why = String::new();
    for ip in addresses {
        match timeout(CONNECT_TIMEOUT, TcpStream::connect(SocketAddr::new(ip, *port))).await {
            Ok(Ok(_)) => return Ok(format!("{trusted}: the port is open")),
            Ok(Err(error)) => why = error.to_string(),
            Err(_) => why = format!("no response within {CONNECT_TIMEOUT:?}"),
        }
    }
    Err(format!("{trusted}: {why}"))
}

async fn probe_router(listen: IpAddr) -> Result<String, String> {
    let outer = Upnp::LOCAL_NETWORK.probe(listen).await?;
    Ok(format!("found a router with external address {outer}"))
}

/// The peers, for the API.
pub(crate) fn status(
    network: &network::NetworkHandle,
    troubled_subnets: Vec<api::TroubledSubnet>,
) -> api::PeersStatus {
    let Reach { addresses, trusted, .. } = network.reach().borrow().clone();
    let trusted = trusted.into_iter().map(|one| api::TrustedPeer {
        id: one.peer.to_string(),
        is_connected: one.is_connected,
        problem: one.problem,
    });
    let connected = *network.connected().borrow();
    api::PeersStatus {
        connected,
        addresses: addresses.iter().map(ToString::to_string).collect(),
        enr: Some(network.local_enr()),
        trusted: trusted.collect(),
        troubled_subnets,
    }
}

/// Notes only: the node stays ready.
pub(crate) fn reasons(reach: &Reach) -> Vec<Reason> {
    let missing = reach.trusted.iter().filter_map(|one| Some((one.peer, one.problem.as_ref()?)));
    let named: Vec<_> =
        missing.clone().take(MAX_NAMED).map(|(peer, why)| format!("{peer} ({why})")).collect();
    let (missing, trusted) = (missing.count(), reach.trusted.len());
    let missing = (missing > 0).then_some(Reason::TrustedPeersMissing { named, missing, trusted });
    reach
        .problems
        .iter()
        .map(|problem| Reason::AddressProblem { detail: problem.clone() })
        .chain(missing)
        .collect()
}

#[cfg(test)]
mod tests {
    use network::TrustedStatus;

    use super::*;

    #[test]
    fn missing_trusted_peers_are_one_short_note() {
        let one = |problem: Option<&str>| TrustedStatus {
            peer: PeerId::random(),
            is_connected: problem.is_none(),
            problem: problem.map(str::to_owned),
        };
        let mut reach = Reach { trusted: vec![one(None)], ..Reach::default() };
        assert_eq!(reasons(&reach), []);
        reach.trusted.extend([Some("refused"); 9].map(one));
        reach.problems.push("UPnP".into());
        let notes: Vec<_> = reasons(&reach).iter().map(Reason::to_string).collect();
        assert_eq!((notes.len(), notes[1].matches("(refused)").count()), (2, MAX_NAMED));
        assert!(notes[1].contains("9 of 10"), "{notes:?}");
    }
}
