//! The gossip behaviour: reports connections to the router.
//!
//! When a peer's new connection replaces older ones, the router is told that the peer left and came back
//! (`links`). When the connection we send on ends, the peer's other one is closed too.

use std::collections::VecDeque;
use std::net::IpAddr;
use std::task::{Context, Poll};
use std::time::Instant;

use libp2p::core::Endpoint;
use libp2p::core::transport::PortUse;
use libp2p::swarm::{
    ConnectionClosed, ConnectionDenied, ConnectionHandler, ConnectionHandlerSelect, ConnectionId, FromSwarm,
    NetworkBehaviour, THandlerInEvent, THandlerOutEvent, ToSwarm,
};
use libp2p::{Multiaddr, PeerId};

use super::links::{Link, Streams};
use super::pings;
use super::router::SharedRouter;
pub(crate) use super::streams::SendFailure;
use super::streams::{self, ConnectionContext};
use crate::peers::gate::origin_of;

type Handler = ConnectionHandlerSelect<streams::Handler, pings::Handler>;

pub(crate) struct Gossip {
    router: SharedRouter,
    /// Connections that others have replaced, to be closed.
    replaced: Vec<(PeerId, ConnectionId)>,
    events: VecDeque<(PeerId, SendFailure)>,
}

impl Gossip {
    pub(crate) const fn new(router: SharedRouter) -> Self {
        Self { router, replaced: Vec::new(), events: VecDeque::new() }
    }

    /// Takes the connections replaced since the last call, which the caller must close.
    pub(crate) fn take_replaced(&mut self) -> Vec<(PeerId, ConnectionId)> {
        std::mem::take(&mut self.replaced)
    }

    /// Adds a connection, replacing stale ones.
    fn add_connection(
        &mut self,
        peer: PeerId,
        id: ConnectionId,
        is_outbound: bool,
        address: Option<IpAddr>,
    ) -> Handler {
        let (mut router, now) = (self.router.lock(), Instant::now());
        let gone = router.links.take_replaced(&peer, is_outbound, now);
        self.replaced.extend(gone.iter().map(|link| (peer, link.id)));
        let is_mute = !router.links.of(&peer).is_empty();
        if !is_mute {
            router.remove_peer(&peer);
            router.add_peer(peer, is_outbound, address, now);
        }
        router.links.add(peer, Link { id, is_outbound, since: now, is_mute, streams: Streams::default() });
        let connection = ConnectionContext { router: self.router.clone(), peer, link: id };
        streams::Handler::new(connection.clone(), is_mute).select(pings::Handler::new(connection))
    }

    fn remove_connection(&mut self, peer: PeerId, id: ConnectionId) {
        let mut router = self.router.lock();
        // The router has already forgotten a replaced connection.
        if router.links.remove(&peer, id).is_some_and(|link| !link.is_mute) {
            // Close the remaining mute ones, so that the next can send.
            for link in router.links.of(&peer).to_vec() {
                router.links.remove(&peer, link.id);
                self.replaced.push((peer, link.id));
            }
            router.remove_peer(&peer);
        }
    }
}

impl NetworkBehaviour for Gossip {
    type ConnectionHandler = Handler;
    type ToSwarm = (PeerId, SendFailure);

    fn handle_established_inbound_connection(
        &mut self,
        id: ConnectionId,
        peer: PeerId,
        _: &Multiaddr,
        remote: &Multiaddr,
    ) -> Result<Handler, ConnectionDenied> {
        Ok(self.add_connection(peer, id, false, origin_of(remote)))
    }

    fn handle_established_outbound_connection(
        &mut self,
        id: ConnectionId,
        peer: PeerId,
        address: &Multiaddr,
        _: Endpoint,
        _: PortUse,
    ) -> Result<Handler, ConnectionDenied> {
        Ok(self.add_connection(peer, id, true, origin_of(address)))
    }

    fn on_swarm_event(&mut self, event: FromSwarm<'_>) {
        if let FromSwarm::ConnectionClosed(ConnectionClosed { peer_id, connection_id, .. }) = event {
            self.remove_connection(peer_id, connection_id);
        }
    }

    fn on_connection_handler_event(&mut self, peer: PeerId, id: ConnectionId, event: THandlerOutEvent<Self>) {
        if let Some(why) = event.left()
            && self.router.lock().links.has(&peer, id)
        {
            self.events.push_back((peer, why));
        }
    }

    fn poll(&mut self, _: &mut Context<'_>) -> Poll<ToSwarm<Self::ToSwarm, THandlerInEvent<Self>>> {
        self.events.pop_front().map_or(Poll::Pending, |event| Poll::Ready(ToSwarm::GenerateEvent(event)))
    }
}
