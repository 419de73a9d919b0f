//! A peer's connection to the node: noise and yamux from libp2p, and the choice of a protocol by hand.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use anyhow::{Result, ensure};
use futures::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use libp2p::core::muxing::{StreamMuxerBox, SubstreamBox};
use libp2p::core::upgrade::OutboundConnectionUpgrade;
use libp2p::identity::Keypair;
use libp2p::{PeerId, noise, yamux};
use tokio::net::{TcpSocket, TcpStream};
use tokio_util::compat::{Compat, TokioAsyncReadCompatExt};

use super::wire;
use crate::commands::committee::node::HOST;

const NOISE: &str = "/noise";
const YAMUX: &str = "/yamux/1.0.0";
const MULTISTREAM: &str = "/multistream/1.0.0";
/// Bytes that wait for one write at most, but for the last frame.
const GATHERED: usize = 64 * 1024;

/// Connects to the node on this machine. Each peer comes from a loopback address of its own, since Anchor 1.5
/// distrusts more than ten on one.
pub async fn dial(key: &Keypair, peer: usize, node: PeerId, port: u16) -> Result<StreamMuxerBox> {
    let [high, low] = u16::try_from(peer + 1)?.to_be_bytes();
    let socket = TcpSocket::new_v4()?;
    socket.bind(([127, high, low, 1], 0).into())?;
    socket.set_nodelay(true)?;
    let socket = socket.connect((HOST, port).into()).await?.compat();
    let mut socket = Gathering { socket, waiting: Vec::new() };
    propose(&mut socket, NOISE).await?;
    let (there, mut encrypted) = noise::Config::new(key)?.upgrade_outbound(socket, NOISE).await?;
    ensure!(there == node, "port {port} is of {there}, not of the node");
    propose(&mut encrypted, YAMUX).await?;
    Ok(StreamMuxerBox::new(yamux::Config::default().upgrade_outbound(encrypted, YAMUX).await?))
}

/// Makes a stream of ours one of this protocol.
pub async fn propose(stream: &mut (impl AsyncRead + AsyncWrite + Unpin), protocol: &str) -> Result<()> {
    stream.write_all(&[line(MULTISTREAM), line(protocol)].concat()).await?;
    stream.flush().await?;
    for expected in [MULTISTREAM, protocol] {
        ensure!(read_line(stream).await? == expected, "the node does not speak {expected}");
    }
    Ok(())
}

/// Which of these protocols a stream of the node is of. Fails when the node gives up.
pub async fn agree(stream: &mut SubstreamBox, protocols: &[&str]) -> Result<String> {
    loop {
        let asked = read_line(stream).await?;
        let is_spoken = protocols.contains(&asked.as_str());
        stream.write_all(&line(if is_spoken || asked == MULTISTREAM { &asked } else { "na" })).await?;
        if is_spoken {
            return Ok(asked);
        }
    }
}

fn line(text: &str) -> Vec<u8> {
    wire::framed(format!("{text}\n").as_bytes())
}

/// No protocol's name is so long that its length takes two bytes.
async fn read_line(stream: &mut (impl AsyncRead + Unpin)) -> Result<String> {
    let mut length = [0];
    stream.read_exact(&mut length).await?;
    let mut text = vec![0; length[0].into()];
    stream.read_exact(&mut text).await?;
    Ok(String::from_utf8(text)?.trim_end().to_owned())
}

/// A socket that writes when it is next read from, which yamux does as soon as it has nothing more to send.
///
/// Frames that are ready together so share a system call, which would otherwise be most of a peer's work. The
/// node gets the same bytes: a frame of yamux in a frame of noise for each RPC, as from ssv 2.5.
struct Gathering {
    socket: Compat<TcpStream>,
    waiting: Vec<u8>,
}

impl Gathering {
    fn poll_send(&mut self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        while !self.waiting.is_empty() {
            let written = ready!(Pin::new(&mut self.socket).poll_write(context, &self.waiting))?;
            self.waiting.drain(..written);
        }
        Poll::Ready(Ok(()))
    }
}

impl AsyncRead for Gathering {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        to: &mut [u8],
    ) -> Poll<io::Result<usize>> {
        // A full socket wakes the task when it has room again.
        let _ = self.poll_send(context)?;
        Pin::new(&mut self.socket).poll_read(context, to)
    }
}

impl AsyncWrite for Gathering {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        if self.waiting.len() >= GATHERED {
            ready!(self.poll_send(context))?;
        }
        self.waiting.extend_from_slice(bytes);
        Poll::Ready(Ok(bytes.len()))
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_close(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_send(context))?;
        Pin::new(&mut self.socket).poll_close(context)
    }
}
