//! The two ping streams of a connection, each with a task: one pings when the router says so, the other
//! responds.
//!
//! libp2p's ping has one interval for all peers, and a timer per connection on a separate thread: four
//! wake-ups per ping.

use std::convert::Infallible;
use std::io;
use std::task::{Context, Poll};
use std::time::{Duration, Instant};

use futures::{AsyncReadExt, AsyncWriteExt, FutureExt};
use libp2p::core::upgrade::ReadyUpgrade;
use libp2p::swarm::handler::ConnectionEvent;
use libp2p::swarm::{ConnectionHandler, ConnectionHandlerEvent, StreamUpgradeError, SubstreamProtocol};
use libp2p::{Stream, StreamProtocol};
use tokio::time::timeout;
use tokio_util::task::AbortOnDropHandle;
use tracing::debug;

use super::streams::ConnectionContext;

const PROTOCOL: StreamProtocol = StreamProtocol::new("/ipfs/ping/1.0.0");
/// Bytes of a ping.
const SIZE: usize = 32;
/// Without a pong by then, a new stream is opened.
const PONG_TIMEOUT: Duration = Duration::from_secs(10);

type Upgrade = ReadyUpgrade<StreamProtocol>;

/// Pings once; returns RTT.
async fn ping(stream: &mut Stream) -> io::Result<Duration> {
    let (sent, mut echo, since) = (rand::random::<[u8; SIZE]>(), [0; SIZE], Instant::now());
    stream.write_all(&sent).await?;
    stream.flush().await?;
    stream.read_exact(&mut echo).await?;
    if echo == sent { Ok(since.elapsed()) } else { Err(io::ErrorKind::InvalidData.into()) }
}

/// Echoes pings until it fails.
async fn answer_pings(mut stream: Stream) -> io::Result<()> {
    let mut ping = [0; SIZE];
    loop {
        stream.read_exact(&mut ping).await?;
        stream.write_all(&ping).await?;
        stream.flush().await?;
    }
}

/// Pings now and whenever one is due. Returns when a new stream is needed.
async fn send_pings(connection: ConnectionContext, mut stream: Stream) {
    let mut has_served = false;
    let error = loop {
        match timeout(PONG_TIMEOUT, ping(&mut stream)).await.unwrap_or_else(|late| Err(late.into())) {
            Ok(took) => {
                connection.router.lock().on_pong(&connection.peer, connection.link, took, Instant::now());
            }
            Err(error) => break error,
        }
        has_served = true;
        until_due(&connection).await;
    };
    // ssv 2.5 closes the stream after 30 s; then the ping is retried at once.
    if !has_served {
        debug!(peer = %connection.peer, %error, "a ping failed");
        drop(stream);
        until_due(&connection).await;
    }
}

async fn until_due(connection: &ConnectionContext) {
    let due = connection.router.lock().ping_due(&connection.peer);
    match due {
        Some(due) => due.notified().await,
        // The connection is being closed.
        None => std::future::pending().await,
    }
}

/// Opens and accepts a connection's ping streams. Drop ends their tasks.
pub(crate) struct Handler {
    connection: ConnectionContext,
    asker: Option<AbortOnDropHandle<()>>,
    answerer: Option<AbortOnDropHandle<io::Result<()>>>,
    wants_stream: bool,
}

impl Handler {
    pub(super) const fn new(connection: ConnectionContext) -> Self {
        Self { connection, asker: None, answerer: None, wants_stream: true }
    }
}

impl ConnectionHandler for Handler {
    type FromBehaviour = Infallible;
    type ToBehaviour = Infallible;
    type InboundProtocol = Upgrade;
    type OutboundProtocol = Upgrade;
    type InboundOpenInfo = ();
    type OutboundOpenInfo = ();

    fn listen_protocol(&self) -> SubstreamProtocol<Upgrade> {
        SubstreamProtocol::new(ReadyUpgrade::new(PROTOCOL), ())
    }

    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<ConnectionHandlerEvent<Upgrade, (), Infallible>> {
        let has_ended = self.asker.take_if(|asker| asker.poll_unpin(cx).is_ready()).is_some();
        if has_ended || std::mem::take(&mut self.wants_stream) {
            let protocol = self.listen_protocol();
            return Poll::Ready(ConnectionHandlerEvent::OutboundSubstreamRequest { protocol });
        }
        Poll::Pending
    }

    fn on_behaviour_event(&mut self, never: Infallible) {
        match never {}
    }

    fn on_connection_event(&mut self, event: ConnectionEvent<'_, Upgrade, Upgrade>) {
        let connection = self.connection.clone();
        if let ConnectionEvent::FullyNegotiatedInbound(opened) = event {
            // Replaces the peer's earlier stream.
            self.answerer = Some(AbortOnDropHandle::new(tokio::spawn(answer_pings(opened.protocol))));
        } else if let ConnectionEvent::FullyNegotiatedOutbound(opened) = event {
            self.asker = Some(AbortOnDropHandle::new(tokio::spawn(send_pings(connection, opened.protocol))));
        } else if let ConnectionEvent::DialUpgradeError(failed) = event
            // A peer without ping is not at fault.
            && !matches!(failed.error, StreamUpgradeError::NegotiationFailed)
        {
            self.asker =
                Some(AbortOnDropHandle::new(tokio::spawn(async move { until_due(&connection).await })));
        }
    }
}
