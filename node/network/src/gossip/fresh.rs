//! A wrapper around gossipsub that controls which connections it knows of and which messages reach it.
//!
//! **Connections.** When a peer's new connection replaces older ones, gossipsub is told that the peer left and came back ([`LinkTable`]). When the
//! connection we send on ends, the peer's other one is closed too. A barred peer's score is reset: the library would keep it for hours.
//!
//! **Announcements** (IHAVE) are taken only from peers with a recent, timely pong ([`Pongs`]). A peer keeps a message for six heartbeats. We ask for
//! what it announces, and it loses score for what it then does not deliver. After a stall (the network was cut, or one side was suspended) old
//! announcements arrive, of messages that the peer no longer has. A timely pong shows that what follows it on the connection is recent; the next
//! announcement is one heartbeat away.

use std::collections::HashSet;
use std::ops::{Deref, DerefMut};
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Instant;

use libp2p::core::transport::PortUse;
use libp2p::core::{ConnectedPoint, Endpoint};
use libp2p::gossipsub::{
    self, IdentTopic, MaxCountSubscriptionFilter, SubscriptionError, WhitelistSubscriptionFilter,
};
use libp2p::swarm::behaviour::ConnectionEstablished;
use libp2p::swarm::{
    ConnectionClosed, ConnectionDenied, ConnectionId, FromSwarm, NetworkBehaviour, THandler, THandlerInEvent,
    THandlerOutEvent, ToSwarm,
};
use libp2p::{Multiaddr, PeerId};

use super::admission::Admission;
use super::announcement::is_announcement;
use super::author::AuthorRule;
use super::links::{Link, LinkTable};
use super::pongs::Pongs;
use super::streams::Counted;
use crate::drops::{DropReason, Drops};

type Inner = gossipsub::Behaviour<AuthorRule, MaxCountSubscriptionFilter<WhitelistSubscriptionFilter>>;
type FromHandler = THandlerOutEvent<Inner>;

/// Gossipsub behind the rule, and behind the [`Admission`] of messages.
pub(crate) struct FreshGossip {
    inner: Inner,
    pongs: Pongs,
    links: LinkTable,
    /// Connections that others have replaced, to be closed.
    replaced: Vec<(PeerId, ConnectionId)>,
    /// Connected peers whose score ends with their last connection.
    reset_score: HashSet<PeerId>,
    admission: Admission,
    drops: Arc<Drops>,
}

impl FreshGossip {
    /// `limited`: whether peers have an allowance of messages.
    pub(crate) fn new(inner: Inner, limited: bool, drops: Arc<Drops>) -> Self {
        let admission = Admission::new(limited, drops.clone());
        Self {
            inner,
            pongs: Pongs::default(),
            links: LinkTable::default(),
            replaced: Vec::new(),
            reset_score: HashSet::new(),
            admission,
            drops,
        }
    }

    pub(crate) fn subscribe(&mut self, topic: &IdentTopic) -> Result<bool, SubscriptionError> {
        let is_new = self.inner.subscribe(topic)?;
        self.admission.joined(topic.hash());
        Ok(is_new)
    }

    pub(crate) fn unsubscribe(&mut self, topic: &IdentTopic) -> bool {
        self.admission.left(&topic.hash());
        self.inner.unsubscribe(topic)
    }

    /// The peers that flooded us since the last call.
    pub(crate) fn flooding(&mut self) -> HashSet<PeerId> {
        self.admission.flooding()
    }

    /// When its peers answered.
    pub(crate) const fn pongs(&mut self) -> &mut Pongs {
        &mut self.pongs
    }

    /// We are disconnecting a peer. Whatever connection of it comes next is a first one; with `forget_score` its score is forgotten with the last one of now.
    pub(crate) fn leave(&mut self, peer: &PeerId, forget_score: bool) {
        self.links.leave(peer);
        if forget_score && !self.links.of(peer).is_empty() {
            self.reset_score.insert(*peer);
        }
    }

    /// Connections that others have replaced since the last call; they are to be closed.
    pub(crate) fn replaced(&mut self) -> Vec<(PeerId, ConnectionId)> {
        std::mem::take(&mut self.replaced)
    }

    /// Peers with a connection on which the library has given gossip up.
    pub(crate) fn used_up(&self) -> Vec<PeerId> {
        self.links.used_up()
    }

    /// Makes place for a connection, and notes it.
    fn link(&mut self, peer: PeerId, id: ConnectionId, endpoint: ConnectedPoint) -> Link {
        let now = Instant::now();
        let gone = self.links.replaced(&peer, &endpoint, now);
        for (remaining, link) in (0..gone.len()).rev().zip(&gone) {
            self.closed(peer, link, remaining);
            self.replaced.push((peer, link.id));
        }
        let is_mute = !self.links.of(&peer).is_empty();
        let link = Link { id, endpoint, since: now, streams: Arc::default(), is_mute };
        self.links.add(peer, link.clone());
        link
    }

    /// Tells gossipsub that a connection has ended.
    fn closed(&mut self, peer: PeerId, link: &Link, remaining: usize) {
        if remaining == 0 {
            self.pongs.forget(&peer);
            if self.reset_score.remove(&peer) {
                // A peer that leaves with a good score is forgotten; there is no other way to make the library do so.
                self.inner.set_application_score(&peer, f64::MAX);
            }
        }
        self.inner.on_swarm_event(FromSwarm::ConnectionClosed(ConnectionClosed {
            peer_id: peer,
            connection_id: link.id,
            endpoint: &link.endpoint,
            cause: None,
            remaining_established: remaining,
        }));
    }

    /// Tells gossipsub of a connection. It tells the peer our topics on a first one.
    fn established(&mut self, peer: PeerId, link: &Link, others: usize) {
        self.inner.on_swarm_event(FromSwarm::ConnectionEstablished(ConnectionEstablished {
            peer_id: peer,
            connection_id: link.id,
            endpoint: &link.endpoint,
            failed_addresses: &[],
            other_established: others,
        }));
    }

    /// Takes the announcements out of what a peer sent.
    fn strip(&self, event: &mut FromHandler) {
        if let FromHandler::Message { rpc, .. } = event {
            let before = rpc.control_msgs.len();
            rpc.control_msgs.retain(|action| !is_announcement(action));
            let stripped = before.saturating_sub(rpc.control_msgs.len());
            if stripped > 0 {
                let number = u64::try_from(stripped).unwrap_or(u64::MAX);
                self.drops.count_many(DropReason::StaleAnnouncement, number);
            }
        }
    }
}

impl Deref for FreshGossip {
    type Target = Inner;

    fn deref(&self) -> &Inner {
        &self.inner
    }
}

impl DerefMut for FreshGossip {
    fn deref_mut(&mut self) -> &mut Inner {
        &mut self.inner
    }
}

impl NetworkBehaviour for FreshGossip {
    type ConnectionHandler = Counted<THandler<Inner>>;
    type ToSwarm = gossipsub::Event;

    fn handle_established_inbound_connection(
        &mut self,
        id: ConnectionId,
        peer: PeerId,
        local: &Multiaddr,
        remote: &Multiaddr,
    ) -> Result<THandler<Self>, ConnectionDenied> {
        let endpoint = ConnectedPoint::Listener { local_addr: local.clone(), send_back_addr: remote.clone() };
        let link = self.link(peer, id, endpoint);
        let handler = self.inner.handle_established_inbound_connection(id, peer, local, remote)?;
        Ok(Counted::new(handler, link.streams, link.is_mute))
    }

    fn handle_established_outbound_connection(
        &mut self,
        id: ConnectionId,
        peer: PeerId,
        address: &Multiaddr,
        role: Endpoint,
        port_use: PortUse,
    ) -> Result<THandler<Self>, ConnectionDenied> {
        let endpoint = ConnectedPoint::Dialer { address: address.clone(), role_override: role, port_use };
        let link = self.link(peer, id, endpoint);
        let handler = self.inner.handle_established_outbound_connection(id, peer, address, role, port_use)?;
        Ok(Counted::new(handler, link.streams, link.is_mute))
    }

    fn on_swarm_event(&mut self, event: FromSwarm<'_>) {
        if let FromSwarm::ConnectionEstablished(ConnectionEstablished { peer_id: peer, .. }) = event {
            if let [others @ .., newest] = self.links.of(&peer) {
                let (newest, others) = (newest.clone(), others.len());
                self.established(peer, &newest, others);
            }
        } else if let FromSwarm::ConnectionClosed(ConnectionClosed { peer_id: peer, connection_id, .. }) =
            event
        {
            // What was replaced is closed already, as far as gossipsub knows.
            let Some(link) = self.links.remove(&peer, connection_id) else { return };
            let left = self.links.of(&peer).to_vec();
            self.closed(peer, &link, left.len());
            if !link.is_mute {
                // What is left is mute: the next connection shall be a first one.
                for (remaining, link) in (0..left.len()).rev().zip(&left) {
                    self.links.remove(&peer, link.id);
                    self.closed(peer, link, remaining);
                    self.replaced.push((peer, link.id));
                }
            }
        } else {
            self.inner.on_swarm_event(event);
        }
    }

    fn on_connection_handler_event(
        &mut self,
        peer: PeerId,
        connection: ConnectionId,
        mut event: THandlerOutEvent<Self>,
    ) {
        if !self.links.has(&peer, connection) {
            return;
        }
        let now = Instant::now();
        if !self.pongs.is_current(&peer, now) {
            self.strip(&mut event);
        }
        if let FromHandler::Message { rpc, .. } = &mut event {
            self.admission.admit(peer, &mut rpc.messages, now);
        }
        self.inner.on_connection_handler_event(peer, connection, event);
    }

    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<ToSwarm<Self::ToSwarm, THandlerInEvent<Self>>> {
        self.inner.poll(cx)
    }
}
