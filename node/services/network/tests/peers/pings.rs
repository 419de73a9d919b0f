//! Pings, with peers of another implementation.

use std::io;
use std::time::Duration;

use crate::support::other::{asking, connect, swarm};
use crate::support::{Node, within};
use futures::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, StreamExt};
use libp2p::identity::Keypair;
use libp2p::request_response::{Codec, Event, Message, ProtocolSupport};
use libp2p::swarm::{NetworkBehaviour, SwarmEvent};
use libp2p::{StreamProtocol, ping, request_response};
use libp2p_gossipsub::{self as gossipsub, MessageAuthenticity};

/// It speaks gossip, or the node would send it away.
#[derive(NetworkBehaviour)]
struct Peer<P: NetworkBehaviour> {
    gossip: gossipsub::Behaviour,
    ping: P,
}

fn peer<P: NetworkBehaviour>(ping: P) -> Peer<P> {
    Peer { gossip: crate::support::other::gossip(MessageAuthenticity::Anonymous), ping }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_pings_of_libp2p_are_answered() {
    let node = Node::join(None).await;
    let ping = ping::Behaviour::new(ping::Config::new().with_interval(Duration::from_millis(10)));
    let mut swarm = swarm(&Keypair::generate_secp256k1(), peer(ping));
    connect(&mut swarm, node.handle.address()).await;
    let mut answered = 0;
    while answered < 3 {
        if let SwarmEvent::Behaviour(PeerEvent::Ping(event)) = within(swarm.select_next_some()).await {
            event.result.unwrap();
            answered += 1;
        }
    }
}

/// One ping on a stream, which then ends.
#[derive(Clone)]
struct Once;

impl Codec for Once {
    type Protocol = StreamProtocol;
    type Request = [u8; 32];
    type Response = [u8; 32];

    async fn read_request<T>(&mut self, _: &StreamProtocol, io: &mut T) -> io::Result<[u8; 32]>
    where
        T: AsyncRead + Unpin + Send,
    {
        let mut ping = [0; 32];
        io.read_exact(&mut ping).await.map(|()| ping)
    }

    async fn read_response<T>(&mut self, protocol: &StreamProtocol, io: &mut T) -> io::Result<[u8; 32]>
    where
        T: AsyncRead + Unpin + Send,
    {
        self.read_request(protocol, io).await
    }

    async fn write_request<T>(&mut self, _: &StreamProtocol, io: &mut T, ping: [u8; 32]) -> io::Result<()>
    where
        T: AsyncWrite + Unpin + Send,
    {
        io.write_all(&ping).await
    }

    async fn write_response<T>(&mut self, _: &StreamProtocol, io: &mut T, ping: [u8; 32]) -> io::Result<()>
    where
        T: AsyncWrite + Unpin + Send,
    {
        io.write_all(&ping).await
    }
}

/// ssv 2.5 ends a ping stream after half a minute.
#[tokio::test(flavor = "multi_thread")]
async fn a_peer_that_ends_the_stream_is_pinged_on_a_new_one() {
    let node = Node::join(None).await;
    let once: request_response::Behaviour<Once> =
        asking(Once, &[("/ipfs/ping/1.0.0", ProtocolSupport::Inbound)]);
    let mut swarm = swarm(&Keypair::generate_secp256k1(), peer(once));
    connect(&mut swarm, node.handle.address()).await;
    let mut pinged = 0;
    while pinged < 2 {
        if let SwarmEvent::Behaviour(PeerEvent::Ping(Event::Message {
            message: Message::Request { request, channel, .. },
            ..
        })) = within(swarm.select_next_some()).await
        {
            swarm.behaviour_mut().ping.send_response(channel, request).unwrap();
            pinged += 1;
        }
    }
}
