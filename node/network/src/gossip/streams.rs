//! Counts the gossip streams of a connection.
//!
//! gossipsub opens one stream in each direction, and another one when that fails. After the fifth it gives the connection up for good and tells nobody: the
//! peer counts as connected, stays in our meshes, and neither takes nor brings anything. So the streams are counted here, and a connection that has
//! used them up is ended ([`Streams::are_used_up`]).

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Poll};

use libp2p::swarm::handler::ConnectionEvent;
use libp2p::swarm::{ConnectionHandler, ConnectionHandlerEvent, SubstreamProtocol};

/// Streams in one direction with which the library gives a connection up (`MAX_SUBSTREAM_ATTEMPTS`).
const MAX_STREAMS: usize = 5;

/// How many streams a connection has had.
#[derive(Debug, Default)]
pub(super) struct Streams {
    inbound: AtomicUsize,
    outbound: AtomicUsize,
}

impl Streams {
    /// Whether gossip on the connection has ended.
    pub(super) fn are_used_up(&self) -> bool {
        [&self.inbound, &self.outbound].iter().any(|streams| streams.load(Ordering::Relaxed) >= MAX_STREAMS)
    }
}

/// The library's handler of one connection, with the count of its streams.
pub(crate) struct Counted<H> {
    inner: H,
    streams: Arc<Streams>,
    /// It receives but does not send.
    is_mute: bool,
}

impl<H> Counted<H> {
    pub(super) const fn new(inner: H, streams: Arc<Streams>, is_mute: bool) -> Self {
        Self { inner, streams, is_mute }
    }
}

impl<H: ConnectionHandler> ConnectionHandler for Counted<H> {
    type FromBehaviour = H::FromBehaviour;
    type ToBehaviour = H::ToBehaviour;
    type InboundProtocol = H::InboundProtocol;
    type OutboundProtocol = H::OutboundProtocol;
    type InboundOpenInfo = H::InboundOpenInfo;
    type OutboundOpenInfo = H::OutboundOpenInfo;

    fn listen_protocol(&self) -> SubstreamProtocol<Self::InboundProtocol, Self::InboundOpenInfo> {
        self.inner.listen_protocol()
    }

    fn connection_keep_alive(&self) -> bool {
        self.inner.connection_keep_alive()
    }

    fn poll(
        &mut self,
        cx: &mut Context<'_>,
    ) -> Poll<ConnectionHandlerEvent<Self::OutboundProtocol, Self::OutboundOpenInfo, Self::ToBehaviour>> {
        loop {
            let event = self.inner.poll(cx);
            let wants_to_speak =
                matches!(event, Poll::Ready(ConnectionHandlerEvent::OutboundSubstreamRequest { .. }));
            // The handler takes nothing from the peer's queue before it has the stream that it asks for, and asks once.
            if !(self.is_mute && wants_to_speak) {
                return event;
            }
        }
    }

    fn poll_close(&mut self, cx: &mut Context<'_>) -> Poll<Option<Self::ToBehaviour>> {
        self.inner.poll_close(cx)
    }

    fn on_behaviour_event(&mut self, event: Self::FromBehaviour) {
        self.inner.on_behaviour_event(event);
    }

    fn on_connection_event(
        &mut self,
        event: ConnectionEvent<
            '_,
            Self::InboundProtocol,
            Self::OutboundProtocol,
            Self::InboundOpenInfo,
            Self::OutboundOpenInfo,
        >,
    ) {
        if event.is_inbound() {
            self.streams.inbound.fetch_add(1, Ordering::Relaxed);
        }
        if event.is_outbound() {
            self.streams.outbound.fetch_add(1, Ordering::Relaxed);
        }
        self.inner.on_connection_event(event);
    }
}
