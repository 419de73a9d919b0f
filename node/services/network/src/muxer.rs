//! Runs a connection's stream multiplexer in a task of its own.
//!
//! Otherwise every read and write wakes the swarm's task for that connection, which polls all protocol
//! handlers, polls the multiplexer twice and hashes the names of all protocols. Gossip needs none of that.

use std::future::poll_fn;
use std::io;
use std::pin::Pin;
use std::sync::{Arc, Weak};
use std::task::{Context, Poll, ready};

use futures::{AsyncRead, AsyncWrite, FutureExt};
use libp2p::core::muxing::{StreamMuxer, StreamMuxerBox, StreamMuxerEvent, StreamMuxerExt, SubstreamBox};
use parking_lot::Mutex;
use tokio::sync::{Notify, mpsc};
use tokio_util::task::AbortOnDropHandle;

/// The swarm's end of a multiplexer that is polled by another task of the same thread.
pub(crate) struct SpawnedMuxer {
    muxer: Arc<Mutex<StreamMuxerBox>>,
    inbound: mpsc::Receiver<SubstreamBox>,
    /// Yamux does not send for a new outbound stream until it has been polled again.
    stream_opened: Arc<Notify>,
    /// Yields the error that ended the connection.
    task: AbortOnDropHandle<io::Error>,
    is_running: Weak<()>,
}

impl SpawnedMuxer {
    /// `max_streams` is the multiplexer's own limit, so every inbound stream fits into the queue.
    pub(crate) fn new(muxer: StreamMuxerBox, max_streams: usize) -> Self {
        let muxer = Arc::new(Mutex::new(muxer));
        let stream_opened = Arc::new(Notify::new());
        let (queue, inbound) = mpsc::channel(max_streams);
        let running = Arc::new(());
        let is_running = Arc::downgrade(&running);
        let (polled, opened) = (Arc::clone(&muxer), Arc::clone(&stream_opened));
        let task = AbortOnDropHandle::new(tokio::spawn(async move {
            let _running = running;
            loop {
                tokio::select! {
                    biased;
                    () = opened.notified() => {}
                    stream = poll_fn(|cx| polled.lock().poll_inbound_unpin(cx)) => match stream {
                        Ok(stream) => drop(queue.try_send(stream)),
                        Err(error) => return error,
                    },
                }
            }
        }));
        Self { muxer, inbound, stream_opened, task, is_running }
    }

    fn substream(&self, stream: SubstreamBox) -> Substream {
        Substream { stream, is_running: self.is_running.clone() }
    }
}

impl StreamMuxer for SpawnedMuxer {
    type Substream = Substream;
    type Error = io::Error;

    fn poll_inbound(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<Substream>> {
        // `poll` reports why the queue has closed.
        let stream = ready!(self.inbound.poll_recv(cx));
        stream.map_or(Poll::Pending, |stream| Poll::Ready(Ok(self.substream(stream))))
    }

    fn poll_outbound(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<Substream>> {
        let stream = ready!(self.muxer.lock().poll_outbound_unpin(cx))?;
        self.stream_opened.notify_one();
        Poll::Ready(Ok(self.substream(stream)))
    }

    fn poll_close(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.task.abort();
        self.muxer.lock().poll_close_unpin(cx)
    }

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<StreamMuxerEvent>> {
        self.task.poll_unpin(cx).map(|ended| Err(ended.unwrap_or_else(io::Error::other)))
    }
}

/// A stream that stays pending once its connection has ended, until the swarm drops it. The swarm polls the
/// protocols first, and a handshake that saw its stream fail would blame the peer for a broken connection.
pub(crate) struct Substream {
    stream: SubstreamBox,
    is_running: Weak<()>,
}

impl Substream {
    fn connected(&mut self) -> Poll<Pin<&mut SubstreamBox>> {
        if self.is_running.strong_count() > 0 {
            Poll::Ready(Pin::new(&mut self.stream))
        } else {
            Poll::Pending
        }
    }
}

impl AsyncRead for Substream {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, into: &mut [u8]) -> Poll<io::Result<usize>> {
        ready!(self.connected()).poll_read(cx, into)
    }
}

impl AsyncWrite for Substream {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        ready!(self.connected()).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.connected()).poll_flush(cx)
    }

    fn poll_close(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.connected()).poll_close(cx)
    }
}

#[cfg(test)]
mod tests {
    use futures::{AsyncReadExt, AsyncWriteExt};
    use libp2p::core::upgrade::OutboundConnectionUpgrade;
    use libp2p::tcp::tokio::TcpStream;

    use super::*;

    #[tokio::test]
    async fn a_broken_connection_is_reported_by_the_muxer_and_not_by_its_streams() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let socket = tokio::net::TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let (remote, _) = listener.accept().await.unwrap();
        let yamux = libp2p::yamux::Config::default().upgrade_outbound(TcpStream(socket), "").await.unwrap();
        let mut muxer = SpawnedMuxer::new(StreamMuxerBox::new(yamux), 1);
        let mut stream = poll_fn(|cx| muxer.poll_outbound_unpin(cx)).await.unwrap();
        stream.write_all(b"request").await.unwrap();
        drop(remote);
        assert!(poll_fn(|cx| Pin::new(&mut muxer).poll(cx)).await.is_err());
        assert!(stream.read(&mut [0]).now_or_never().is_none());
        assert!(stream.write(b"more").now_or_never().is_none());
    }
}
