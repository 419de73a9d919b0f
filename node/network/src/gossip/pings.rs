//! The ping streams of one connection: one on which we ask when the router says so, and one on which we answer, each served by a task.
//!
//! libp2p's own ping has one pace for all peers, and a timer for each connection on a thread of its own: four wake-ups for a ping.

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

use super::streams::Line;

const PROTOCOL: StreamProtocol = StreamProtocol::new("/ipfs/ping/1.0.0");
/// Bytes of a ping.
const SIZE: usize = 32;
/// After so long without an answer, another stream is tried.
const PATIENCE: Duration = Duration::from_secs(10);

type Upgrade = ReadyUpgrade<StreamProtocol>;

/// How long one ping takes.
async fn ping(stream: &mut Stream) -> io::Result<Duration> {
    let (sent, mut echo, since) = (rand::random::<[u8; SIZE]>(), [0; SIZE], Instant::now());
    stream.write_all(&sent).await?;
    stream.flush().await?;
    stream.read_exact(&mut echo).await?;
    if echo == sent { Ok(since.elapsed()) } else { Err(io::ErrorKind::InvalidData.into()) }
}

/// Answers until the stream ends.
async fn answer(mut stream: Stream) -> io::Result<()> {
    let mut ping = [0; SIZE];
    loop {
        stream.read_exact(&mut ping).await?;
        stream.write_all(&ping).await?;
        stream.flush().await?;
    }
}

/// Pings at once and then whenever it is due. Ends when another stream is to be opened.
async fn ask(line: Line, mut stream: Stream) {
    let mut has_served = false;
    let error = loop {
        match timeout(PATIENCE, ping(&mut stream)).await.unwrap_or_else(|late| Err(late.into())) {
            Ok(took) => line.router.lock().ponged(&line.peer, line.link, took, Instant::now()),
            Err(error) => break error,
        }
        has_served = true;
        until_due(&line).await;
    };
    // A Go node ends the stream after half a minute, and that ping is made again at once.
    if !has_served {
        debug!(peer = %line.peer, %error, "a ping failed");
        drop(stream);
        until_due(&line).await;
    }
}

async fn until_due(line: &Line) {
    let due = line.router.lock().ping_due(&line.peer);
    match due {
        Some(due) => due.notified().await,
        // The connection is being closed.
        None => std::future::pending().await,
    }
}

/// Opens and takes the ping streams of one connection. Their tasks end with it.
pub(crate) struct Handler {
    line: Line,
    asker: Option<AbortOnDropHandle<()>>,
    answerer: Option<AbortOnDropHandle<io::Result<()>>>,
    wants_stream: bool,
}

impl Handler {
    pub(super) const fn new(line: Line) -> Self {
        Self { line, asker: None, answerer: None, wants_stream: true }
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
        let line = self.line.clone();
        if let ConnectionEvent::FullyNegotiatedInbound(opened) = event {
            // The peer has given up its earlier stream.
            self.answerer = Some(AbortOnDropHandle::new(tokio::spawn(answer(opened.protocol))));
        } else if let ConnectionEvent::FullyNegotiatedOutbound(opened) = event {
            self.asker = Some(AbortOnDropHandle::new(tokio::spawn(ask(line, opened.protocol))));
        } else if let ConnectionEvent::DialUpgradeError(failed) = event
            // A peer without ping is not at fault.
            && !matches!(failed.error, StreamUpgradeError::NegotiationFailed)
        {
            self.asker = Some(AbortOnDropHandle::new(tokio::spawn(async move { until_due(&line).await })));
        }
    }
}
