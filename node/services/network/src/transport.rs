//! The only transport: TCP with no delay, noise and yamux.
//!
//! The OS closes a connection whose data stays unacknowledged for a while: the peer's machine is gone, or its
//! program does not read. Pings keep data in flight, so that this is noticed. Without the limit, a dead
//! connection with a full send buffer cannot even be closed, and its peer is taken for dead even after it
//! reconnects.

use std::time::Duration;

use libp2p::core::Transport;
use libp2p::core::muxing::StreamMuxerBox;
use libp2p::core::transport::Boxed;
use libp2p::core::upgrade::Version;
use libp2p::identity::Keypair;
use libp2p::tcp::tokio::TcpStream;
use libp2p::{PeerId, noise, tcp, yamux};
use socket2::SockRef;
use tracing::debug;

use crate::meter::Metered;
use crate::muxer::SpawnedMuxer;

/// How long sent data may wait for its TCP acknowledgement.
const UNACKNOWLEDGED: Duration = Duration::from_secs(20);
/// Streams a peer may have open at once: one per protocol, and some to spare.
const MAX_STREAMS: usize = 64;

pub(crate) fn build(key: &Keypair) -> Result<Boxed<(PeerId, SpawnedMuxer)>, noise::Error> {
    let mut muxer = yamux::Config::default();
    muxer.set_max_num_streams(MAX_STREAMS);
    Ok(tcp::tokio::Transport::new(tcp::Config::new().nodelay(true))
        .map(|stream, _| Metered(with_ack_timeout(stream)))
        .upgrade(Version::V1Lazy)
        .authenticate(noise::Config::new(key)?)
        .multiplex(muxer)
        .map(|(peer, muxer), _| (peer, SpawnedMuxer::new(StreamMuxerBox::new(muxer), MAX_STREAMS)))
        .boxed())
}

/// Sets `TCP_USER_TIMEOUT` on Linux; elsewhere only pings detect a dead peer.
fn with_ack_timeout(stream: TcpStream) -> TcpStream {
    #[cfg(target_os = "linux")]
    if let Err(error) = SockRef::from(&stream.0).set_tcp_user_timeout(Some(UNACKNOWLEDGED)) {
        debug!(%error, "cannot limit unacknowledged data on a connection");
    }
    stream
}

#[cfg(test)]
mod tests {
    use super::*;

    #[cfg(target_os = "linux")]
    #[tokio::test]
    async fn a_connection_has_the_limit() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let stream = tokio::net::TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let stream = with_ack_timeout(TcpStream(stream));
        assert_eq!(SockRef::from(&stream.0).tcp_user_timeout().unwrap(), Some(UNACKNOWLEDGED));
    }
}
