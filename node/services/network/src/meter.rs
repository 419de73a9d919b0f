//! Counts the bytes of all connections to peers.

use std::io;
use std::pin::Pin;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{Context, Poll};

use futures::{AsyncRead, AsyncWrite};

static RECEIVED: AtomicU64 = AtomicU64::new(0);
static SENT: AtomicU64 = AtomicU64::new(0);

/// Bytes that this process has exchanged with peers over TCP, without packet headers and discovery.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Transferred {
    /// From peers
    pub received: u64,
    /// To peers
    pub sent: u64,
}

impl Transferred {
    /// Totals since startup.
    #[must_use]
    pub fn so_far() -> Self {
        Self { received: RECEIVED.load(Ordering::Relaxed), sent: SENT.load(Ordering::Relaxed) }
    }
}

/// A connection whose bytes are counted.
pub(crate) struct Metered<S>(pub S);

fn count(counter: &AtomicU64, done: Poll<io::Result<usize>>) -> Poll<io::Result<usize>> {
    if let Poll::Ready(Ok(bytes)) = &done {
        counter.fetch_add(u64::try_from(*bytes).unwrap_or_default(), Ordering::Relaxed);
    }
    done
}

impl<S: AsyncRead + Unpin> AsyncRead for Metered<S> {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, into: &mut [u8]) -> Poll<io::Result<usize>> {
        count(&RECEIVED, Pin::new(&mut self.0).poll_read(cx, into))
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Metered<S> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        count(&SENT, Pin::new(&mut self.0).poll_write(cx, bytes))
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_flush(cx)
    }

    fn poll_close(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_close(cx)
    }
}

#[cfg(test)]
mod tests {
    use futures::io::Cursor;
    use futures::{AsyncReadExt, AsyncWriteExt};

    use super::*;

    #[tokio::test]
    async fn both_directions_are_counted() {
        let before = Transferred::so_far();
        Metered(Cursor::new(Vec::new())).write_all(&[1; 700]).await.unwrap();
        Metered(Cursor::new(vec![1; 300])).read_exact(&mut [0; 300]).await.unwrap();
        // Other tests of this process may have connections.
        let after = Transferred::so_far();
        assert!(after.sent >= before.sent + 700 && after.received >= before.received + 300);
    }
}
