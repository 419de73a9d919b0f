//! A peer of another implementation, driven by hand: plain gossipsub on subnet 114, and the answer to a handshake.

use std::io;

use futures::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, StreamExt};
use libp2p::core::SignedEnvelope;
use libp2p::gossipsub::{self, IdentTopic, MessageAuthenticity, ValidationMode};
use libp2p::identity::Keypair;
use libp2p::request_response::{self, Codec, Message, ProtocolSupport};
use libp2p::swarm::{NetworkBehaviour, SwarmEvent};
use libp2p::{StreamProtocol, Swarm, SwarmBuilder, noise, ping, tcp, yamux};

const TOPIC: &str = "ssv.v2.114";
/// Of the local network, on subnet 114.
const INFO: &str = r#"{"Entries":["","0x00000402","{\"NodeVersion\":\"v2\",\"ExecutionNode\":\"\",\"ConsensusNode\":\"\",\"Subnets\":\"00000000000000000000000000000400\"}"]}"#;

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
        let mut swarm = SwarmBuilder::with_existing_identity(key.clone())
            .with_tokio()
            .with_tcp(tcp::Config::new(), noise::Config::new, yamux::Config::default)
            .unwrap()
            .with_behaviour(|key| {
                let author = MessageAuthenticity::Author(key.public().to_peer_id());
                let config =
                    gossipsub::ConfigBuilder::default().validation_mode(ValidationMode::None).build()?;
                let protocol = (StreamProtocol::new("/ssv/info/0.0.1"), ProtocolSupport::Full);
                Ok(Behaviour {
                    gossip: gossipsub::Behaviour::new(author, config)?,
                    handshake: request_response::Behaviour::with_codec(Raw, [protocol], Default::default()),
                    ping: ping::Behaviour::default(),
                })
            })
            .unwrap()
            .build();
        swarm.behaviour_mut().gossip.subscribe(&IdentTopic::new(TOPIC)).unwrap();
        let info = INFO.as_bytes().to_vec();
        let envelope = SignedEnvelope::new(key, "ssv".into(), b"ssv/nodeinfo".to_vec(), info).unwrap();
        Self { swarm, sealed: envelope.into_protobuf_encoding() }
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
