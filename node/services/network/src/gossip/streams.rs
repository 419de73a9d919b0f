//! The gossip streams of one connection: one that we write and one that the peer writes, each served by a
//! task.

use std::collections::VecDeque;
use std::convert::Infallible;
use std::io;
use std::task::{Context, Poll};
use std::time::Instant;

use futures::future::{Ready, ready};
use futures::{AsyncReadExt, AsyncWriteExt, FutureExt};
use libp2p::core::upgrade::{InboundUpgrade, OutboundUpgrade, UpgradeInfo};
use libp2p::swarm::handler::ConnectionEvent;
use libp2p::swarm::{
    ConnectionHandler, ConnectionHandlerEvent, ConnectionId, StreamUpgradeError, SubstreamProtocol,
};
use libp2p::{PeerId, Stream};
use tokio_util::task::AbortOnDropHandle;
use tracing::debug;

use super::assembly::{Assembly, READ_SIZE};
use super::router::SharedRouter;
use crate::peers::table::Direction;

/// The version with IDONTWANT.
const NEWEST: &str = "/meshsub/1.2.0";
/// Max streams that we open per connection. After that we close it and dial the peer again.
const MAX_STREAMS: u8 = 5;

/// Negotiates a version of gossipsub.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Meshsub;

impl UpgradeInfo for Meshsub {
    type Info = &'static str;
    type InfoIter = [&'static str; 3];

    fn protocol_info(&self) -> Self::InfoIter {
        [NEWEST, "/meshsub/1.1.0", "/meshsub/1.0.0"]
    }
}

impl InboundUpgrade<Stream> for Meshsub {
    type Output = Stream;
    type Error = Infallible;
    type Future = Ready<Result<Stream, Infallible>>;

    fn upgrade_inbound(self, stream: Stream, _: &'static str) -> Self::Future {
        ready(Ok(stream))
    }
}

impl OutboundUpgrade<Stream> for Meshsub {
    type Output = (Stream, &'static str);
    type Error = Infallible;
    type Future = Ready<Result<Self::Output, Infallible>>;

    fn upgrade_outbound(self, stream: Stream, version: &'static str) -> Self::Future {
        ready(Ok((stream, version)))
    }
}

/// Why we cannot send on a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SendFailure {
    /// The peer does not speak gossipsub.
    NotSupported,
    /// Our stream broke too often.
    StreamsUsedUp,
}

/// Context for a connection's tasks.
#[derive(Clone)]
pub(super) struct ConnectionContext {
    pub router: SharedRouter,
    pub peer: PeerId,
    pub link: ConnectionId,
}

impl ConnectionContext {
    /// Reads until the stream ends or an RPC's length is invalid.
    async fn read(&self, mut stream: Stream) -> io::Result<()> {
        self.router.lock().on_inbound_stream(&self.peer, Instant::now());
        let _open = self.router.lock().links.stream_opened(&self.peer, self.link, Direction::Inbound);
        let mut assembly = Assembly::new(self.router.lock().unfinished.clone());
        loop {
            let space = assembly.space();
            let came = stream.read(space).await?;
            let is_full = came == space.len();
            {
                let (mut router, now) = (self.router.lock(), Instant::now());
                if came == 0 || !router.links.has(&self.peer, self.link) {
                    return Ok(());
                }
                let take = |bytes: &[u8]| router.receive(&self.peer, bytes, now).map(<[u8]>::len);
                assembly.advance(came, now, take).map_err(io::Error::other)?;
            }
            if is_full {
                tokio::task::yield_now().await;
            }
        }
    }

    /// Writes our topics, and then the peer's queued messages.
    async fn write(&self, mut stream: Stream, version: &str) -> io::Result<()> {
        let mut buffer = Vec::new();
        let opened = self.router.lock().on_outbound_stream(
            &self.peer,
            self.link,
            version == NEWEST,
            &mut buffer,
            Instant::now(),
        );
        let Some(waker) = opened else { return Ok(()) };
        let _open = self.router.lock().links.stream_opened(&self.peer, self.link, Direction::Outbound);
        while self.router.lock().take_next_write(&self.peer, self.link, &mut buffer) {
            if buffer.is_empty() {
                stream.flush().await?;
                buffer.shrink_to(READ_SIZE);
                // The peer never writes here, so a read only detects the stream's end. A write would detect
                // it too, but lose its data.
                let mut byte = [0];
                tokio::select! {
                    biased;
                    () = waker.notified() => {}
                    _ = stream.read(&mut byte) => return Err(io::ErrorKind::ConnectionReset.into()),
                }
            } else {
                stream.write_all(&buffer).await?;
                buffer.clear();
            }
        }
        Ok(())
    }
}

/// Opens and accepts a connection's streams. Drop ends their tasks.
pub(crate) struct Handler {
    connection: ConnectionContext,
    reader: Option<AbortOnDropHandle<()>>,
    /// Yields whether its stream broke.
    writer: Option<AbortOnDropHandle<bool>>,
    streams: u8,
    events: VecDeque<ConnectionHandlerEvent<Meshsub, (), SendFailure>>,
}

impl Handler {
    /// A mute connection receives but does not send.
    pub(super) fn new(connection: ConnectionContext, is_mute: bool) -> Self {
        let mut handler =
            Self { connection, reader: None, writer: None, streams: 0, events: VecDeque::new() };
        if !is_mute {
            handler.open();
        }
        handler
    }

    fn open(&mut self) {
        self.streams += 1;
        self.events.push_back(if self.streams > MAX_STREAMS {
            ConnectionHandlerEvent::NotifyBehaviour(SendFailure::StreamsUsedUp)
        } else {
            ConnectionHandlerEvent::OutboundSubstreamRequest { protocol: self.listen_protocol() }
        });
    }
}

impl ConnectionHandler for Handler {
    type FromBehaviour = Infallible;
    type ToBehaviour = SendFailure;
    type InboundProtocol = Meshsub;
    type OutboundProtocol = Meshsub;
    type InboundOpenInfo = ();
    type OutboundOpenInfo = ();

    fn listen_protocol(&self) -> SubstreamProtocol<Meshsub> {
        SubstreamProtocol::new(Meshsub, ())
    }

    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<ConnectionHandlerEvent<Meshsub, (), SendFailure>> {
        if let Some(Poll::Ready(ended)) = self.writer.as_mut().map(|writer| writer.poll_unpin(cx)) {
            self.writer = None;
            if ended.unwrap_or(true) {
                self.open();
            }
        }
        self.events.pop_front().map_or(Poll::Pending, Poll::Ready)
    }

    fn on_behaviour_event(&mut self, never: Infallible) {
        match never {}
    }

    fn on_connection_event(&mut self, event: ConnectionEvent<'_, Meshsub, Meshsub>) {
        let connection = self.connection.clone();
        let ended = |peer: PeerId, error: io::Error| debug!(%peer, %error, "a gossip stream broke");
        if let ConnectionEvent::FullyNegotiatedInbound(opened) = event {
            // Replaces the peer's earlier stream.
            let read = async move {
                connection.read(opened.protocol).await.unwrap_or_else(|error| ended(connection.peer, error));
            };
            self.reader = Some(AbortOnDropHandle::new(tokio::spawn(read)));
        } else if let ConnectionEvent::FullyNegotiatedOutbound(opened) = event {
            let (stream, version) = opened.protocol;
            let write = async move {
                connection
                    .write(stream, version)
                    .await
                    .map_err(|error| ended(connection.peer, error))
                    .is_err()
            };
            self.writer = Some(AbortOnDropHandle::new(tokio::spawn(write)));
        } else if let ConnectionEvent::DialUpgradeError(failed) = event {
            if matches!(failed.error, StreamUpgradeError::NegotiationFailed) {
                self.events.push_back(ConnectionHandlerEvent::NotifyBehaviour(SendFailure::NotSupported));
            } else {
                self.open();
            }
        }
    }
}
