//! Keeps our ENR's addresses up to date, and reports our own and the trusted peers' reachability.

use std::net::IpAddr;
use std::time::Instant;

use discv5::Enr;
use tracing::{info, warn};

use super::Service;
use crate::address::{Family, Host, Place, TrustedPeer, is_private};
use crate::reach::Reach;
use crate::reach::upnp::Forwarding;
use crate::record::{self, Endpoint};

/// Sources of our external addresses, besides peers' votes.
pub(crate) struct ExternalAddresses {
    /// Each with the IP that we last wrote into the ENR for it. See [`should_write`].
    endpoints: Vec<(Endpoint, Option<IpAddr>)>,
    pub forwarding: Option<Forwarding>,
}

impl ExternalAddresses {
    pub(crate) fn new(endpoints: Vec<Endpoint>, forwarding: Option<Forwarding>) -> Self {
        Self { endpoints: endpoints.into_iter().map(|endpoint| (endpoint, None)).collect(), forwarding }
    }
}

impl Service {
    /// Runs each heartbeat.
    pub(super) fn update_addresses(&mut self, now: Instant) {
        self.names.collect();
        let router = self.outside.forwarding.as_ref().and_then(|ports| ports.outcome().ok().flatten());
        for (endpoint, written) in &mut self.outside.endpoints {
            let family = endpoint.family;
            let found = match &endpoint.host {
                Some(Host::Ip(_)) => None,
                Some(Host::Name(name)) => {
                    self.names.refresh(name, family, now);
                    self.names.addresses(name, Some(family)).first().copied()
                }
                None => router.filter(|ip| Family::of(*ip) == family),
            };
            if let Some(ip) = found.filter(|ip| should_write(*ip, *written, &self.discovery.record())) {
                *written = Some(ip);
                self.discovery.set_external_address((ip, endpoint.udp_port).into());
                if !self.is_temporary {
                    info!(address = %ip, enr = %self.discovery.record().to_base64(), "advertising external address");
                }
            }
        }
        self.refresh_record();
    }

    /// Brings [`Reach`] up to date, and logs what has changed.
    pub(crate) fn report_reach(&self) {
        let reach = Reach {
            addresses: self.own_addresses(),
            trusted: self.trusted.status(&self.names),
            problems: self.address_problems(),
            turned_away: self.turned_away(),
        };
        self.ports.reach.send_if_modified(|known| {
            // Our main identity logs the same problems.
            if !self.is_temporary {
                log_changes(known, &reach);
            }
            let is_changed = *known != reach;
            *known = reach;
            is_changed
        });
    }

    fn own_addresses(&self) -> Vec<TrustedPeer> {
        let named = self.outside.endpoints.iter().filter_map(|(endpoint, _)| {
            let host = endpoint.host.clone().filter(|host| host.name().is_some())?;
            Some(Place { host, family: Some(endpoint.family), port: endpoint.tcp_port })
        });
        let stated = record::tcp_sockets(&self.discovery.record()).map(|socket| Place {
            host: socket.ip().into(),
            family: None,
            port: socket.port(),
        });
        named
            .chain(stated)
            .map(|place| TrustedPeer { peer: self.identity.peer_id, place: Some(place) })
            .collect()
    }

    fn address_problems(&self) -> Vec<String> {
        let is_public_network = self.rules.inbound_capacity.is_some();
        let of_name = |(endpoint, written): &(Endpoint, Option<IpAddr>)| {
            let name = endpoint.host.as_ref()?.name()?;
            match (self.names.problem(name, Some(endpoint.family)), written) {
                (Some(why), Some(ip)) => Some(format!("the external address {why}; still advertising {ip}")),
                (Some(why), None) => Some(format!(
                    "the external address {why}; peers cannot dial this node there until it resolves"
                )),
                (None, Some(ip)) if is_public_network && is_private(*ip) => Some(format!(
                    "the external address {name} resolves to {ip} on this machine, which peers cannot reach: check /etc/hosts and the local DNS"
                )),
                (None, _) => None,
            }
        };
        let of_router = self.outside.forwarding.as_ref().and_then(|ports| ports.outcome().err());
        let of_router = of_router.map(|why| format!("UPnP: {why}"));
        self.outside.endpoints.iter().filter_map(of_name).chain(of_router).collect()
    }
}

/// Whether to write `ip` into the ENR: only if it changed, so as not to fight peers' votes, or was lost.
/// discv5 removes a voted address that is unreachable, then ignores votes for six hours.
fn should_write(ip: IpAddr, written: Option<IpAddr>, record: &Enr) -> bool {
    let is_lost = match ip {
        IpAddr::V4(_) => record.ip4().is_none(),
        IpAddr::V6(_) => record.ip6().is_none(),
    };
    is_lost || Some(ip) != written
}

/// Logs a problem when it begins, not at each attempt.
fn log_changes(before: &Reach, now: &Reach) {
    now.problems
        .iter()
        .filter(|problem| !before.problems.contains(problem))
        .for_each(|problem| warn!("{problem}"));
    for (before, now) in before.trusted.iter().zip(&now.trusted) {
        if now.is_connected && !before.is_connected {
            info!(peer = %now.peer, "a trusted peer is connected");
        } else if let (None, Some(problem)) = (&before.problem, &now.problem) {
            warn!(peer = %now.peer, %problem, "a trusted peer is not connected; the node keeps dialling it");
        }
    }
}

#[cfg(test)]
mod tests {
    use enr::CombinedKey;

    use super::*;

    #[test]
    fn the_routers_address_gives_way_to_votes_and_returns_when_theirs_is_taken_out() {
        let (router, key) = (IpAddr::from([203, 0, 113, 7]), CombinedKey::generate_secp256k1());
        let mut voted = Enr::builder().ip4([203, 0, 113, 8].into()).udp4(1).build(&key).unwrap();
        assert!(should_write(router, None, &voted));
        assert!(!should_write(router, Some(router), &voted));
        voted.remove_udp_socket(&key).unwrap();
        assert!(should_write(router, Some(router), &voted));
    }
}
