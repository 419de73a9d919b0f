//! A peer of another implementation, driven by hand: plain gossipsub on subnet 114, and the answer to a
//! handshake.

#![expect(unreachable_code, reason = "`NetworkBehaviour` is derived for parts that have no events")]

use std::io;

use futures::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, StreamExt};
use libp2p::core::SignedEnvelope;
use libp2p::identity::Keypair;
use libp2p::request_response::{self, Codec, Message, ProtocolSupport};
use libp2p::swarm::{NetworkBehaviour, SwarmEvent};
use libp2p::{Multiaddr, PeerId, StreamProtocol, Swarm, SwarmBuilder, noise, ping, tcp, yamux};
use libp2p_gossipsub::{self as gossipsub, IdentTopic, MessageAuthenticity, ValidationMode};

use super::DEADLINE;

pub const HANDSHAKE: &str = "/ssv/info/0.0.1";
const TOPIC: &str = "ssv.v2.114";
/// Of the local network, on subnet 114.
const INFO: &str = r#"{"Entries":["","0x00000402","{\"NodeVersion\":\"v2\",\"ExecutionNode\":\"\",\"ConsensusNode\":\"\",\"Subnets\":\"00000000000000000000000000000400\"}"]}"#;

/// A peer with this key that does this and no more.
pub fn swarm<B: NetworkBehaviour>(key: &Keypair, behaviour: B) -> Swarm<B> {
    SwarmBuilder::with_existing_identity(key.clone())
        .with_tokio()
        .with_tcp(tcp::Config::new(), noise::Config::new, yamux::Config::default)
        .unwrap()
        .with_behaviour(|_| behaviour)
        .unwrap()
        .with_swarm_config(|config| config.with_idle_connection_timeout(DEADLINE))
        .build()
}

/// Plain gossipsub with the network's message id, that checks no signature.
pub fn gossip(author: MessageAuthenticity) -> gossipsub::Behaviour {
    let mut config = gossipsub::ConfigBuilder::default();
    config.validation_mode(ValidationMode::None).max_transmit_size(network::MAX_MESSAGE_BYTES);
    let rules = super::rules();
    config.message_id_fn(move |message| {
        network::message_id(&rules, super::topic(114), &message.data).unwrap().as_bytes().into()
    });
    gossipsub::Behaviour::new(author, config.build().unwrap()).unwrap()
}

/// Streams of these protocols.
pub fn asking<C: Codec<Protocol = StreamProtocol> + Clone + Send + 'static>(
    codec: C,
    protocols: &[(&'static str, ProtocolSupport)],
) -> request_response::Behaviour<C> {
    let protocols = protocols.iter().map(|(name, how)| (StreamProtocol::new(name), how.clone()));
    let config = request_response::Config::default().with_request_timeout(DEADLINE);
    request_response::Behaviour::with_codec(codec, protocols, config)
}

/// The handshake of a peer with this key.
pub fn sealed(key: &Keypair) -> Vec<u8> {
    let envelope = SignedEnvelope::new(key, "ssv".into(), b"ssv/nodeinfo".to_vec(), INFO.into()).unwrap();
    envelope.into_protobuf_encoding()
}

/// Dials, and waits until the node has taken the connection.
pub async fn connect<B: NetworkBehaviour>(swarm: &mut Swarm<B>, address: Multiaddr) -> PeerId {
    swarm.dial(address).unwrap();
    loop {
        if let SwarmEvent::ConnectionEstablished { peer_id, .. } = swarm.select_next_some().await {
            return peer_id;
        }
    }
}

/// Keeps a peer alive for ever.
pub async fn drive<B: NetworkBehaviour>(mut swarm: Swarm<B>) {
    loop {
        swarm.select_next_some().await;
    }
}

#[derive(NetworkBehaviour)]
pub struct Behaviour {
    pub gossip: gossipsub::Behaviour,
    handshake: request_response::Behaviour<Raw>,
    ping: ping::Behaviour,
}

/// The peer. It lives while [`Self::next`] is called.
pub struct Other {
    pub swarm: Swarm<Behaviour>,
    sealed: Vec<u8>,
}

impl Other {
    pub fn new(key: &Keypair) -> Self {
        let gossip = gossip(MessageAuthenticity::Author(key.public().to_peer_id()));
        let handshake = asking(Raw, &[(HANDSHAKE, ProtocolSupport::Full)]);
        let mut swarm = swarm(key, Behaviour { gossip, handshake, ping: ping::Behaviour::default() });
        swarm.behaviour_mut().gossip.subscribe(&IdentTopic::new(TOPIC)).unwrap();
        Self { swarm, sealed: sealed(key) }
    }

    /// What happens next; handshakes are answered on the way.
    pub async fn next(&mut self) -> SwarmEvent<BehaviourEvent> {
        let event = self.swarm.select_next_some().await;
        if let SwarmEvent::Behaviour(BehaviourEvent::Handshake(request_response::Event::Message {
            message: Message::Request { channel, .. },
            ..
        })) = event
        {
            // An error means that the connection has ended.
            let _ = self.swarm.behaviour_mut().handshake.send_response(channel, self.sealed.clone());
            return Box::pin(self.next()).await;
        }
        event
    }

    /// Waits until a node tells its topics.
    pub async fn told_of_topics(&mut self) {
        loop {
            if let SwarmEvent::Behaviour(BehaviourEvent::Gossip(gossipsub::Event::Subscribed { .. })) =
                self.next().await
            {
                return;
            }
        }
    }
}

/// The bytes of a handshake as they are; who asks closes its half of the stream.
#[derive(Clone, Default)]
pub struct Raw;

impl Codec for Raw {
    type Protocol = StreamProtocol;
    type Request = Vec<u8>;
    type Response = Vec<u8>;

    async fn read_request<T>(&mut self, _: &StreamProtocol, io: &mut T) -> io::Result<Vec<u8>>
    where
        T: AsyncRead + Unpin + Send,
    {
        let mut bytes = Vec::new();
        io.read_to_end(&mut bytes).await.map(|_| bytes)
    }

    async fn read_response<T>(&mut self, protocol: &StreamProtocol, io: &mut T) -> io::Result<Vec<u8>>
    where
        T: AsyncRead + Unpin + Send,
    {
        self.read_request(protocol, io).await
    }

    async fn write_request<T>(&mut self, _: &StreamProtocol, io: &mut T, bytes: Vec<u8>) -> io::Result<()>
    where
        T: AsyncWrite + Unpin + Send,
    {
        io.write_all(&bytes).await
    }

    async fn write_response<T>(&mut self, _: &StreamProtocol, io: &mut T, bytes: Vec<u8>) -> io::Result<()>
    where
        T: AsyncWrite + Unpin + Send,
    {
        io.write_all(&bytes).await
    }
}
