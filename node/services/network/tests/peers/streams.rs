//! Connections that answer and carry no gossip.

use std::io;
use std::time::{Duration, Instant};

use futures::{AsyncRead, AsyncReadExt, AsyncWrite, StreamExt};
use libp2p::identity::Keypair;
use libp2p::request_response::{self, Codec, Event, Message, ProtocolSupport};
use libp2p::swarm::{NetworkBehaviour, SwarmEvent};
use libp2p::{Multiaddr, PeerId, StreamProtocol, Swarm, identify};
use network::{DisconnectReason, DropReason, NetworkConfig, TrustedPeer};

use crate::support::other::{HANDSHAKE, Raw, asking, sealed, swarm};
use crate::support::{Node, rules, topic, within};

const MESHSUB: &str = "/meshsub/1.1.0";

/// Reads a gossip stream to its end, or ends it after the first byte; its own ones end at once.
#[derive(Clone)]
struct Gossip {
    resets: bool,
}

impl Codec for Gossip {
    type Protocol = StreamProtocol;
    type Request = ();
    type Response = ();

    async fn read_request<T: AsyncRead + Unpin + Send>(
        &mut self,
        _: &StreamProtocol,
        io: &mut T,
    ) -> io::Result<()> {
        if self.resets {
            io.read_exact(&mut [0]).await?;
        } else {
            io.read_to_end(&mut Vec::new()).await?;
        }
        Err(io::ErrorKind::ConnectionReset.into())
    }

    async fn read_response<T: AsyncRead + Unpin + Send>(
        &mut self,
        _: &StreamProtocol,
        _: &mut T,
    ) -> io::Result<()> {
        Ok(())
    }

    async fn write_request<T: AsyncWrite + Unpin + Send>(
        &mut self,
        _: &StreamProtocol,
        _: &mut T,
        (): (),
    ) -> io::Result<()> {
        Ok(())
    }

    async fn write_response<T: AsyncWrite + Unpin + Send>(
        &mut self,
        _: &StreamProtocol,
        _: &mut T,
        (): (),
    ) -> io::Result<()> {
        Ok(())
    }
}

#[derive(NetworkBehaviour)]
struct Behaviour {
    gossip: request_response::Behaviour<Gossip>,
    handshake: request_response::Behaviour<Raw>,
    identify: identify::Behaviour,
}

/// A peer that states subnet 114, and opens no gossip stream unless it is told to.
struct Mute {
    swarm: Swarm<Behaviour>,
    sealed: Vec<u8>,
    address: Multiaddr,
}

impl Mute {
    async fn new(gossip: Gossip) -> Self {
        let key = Keypair::generate_secp256k1();
        let behaviour = Behaviour {
            gossip: asking(gossip, &[(MESHSUB, ProtocolSupport::Full)]),
            handshake: asking(Raw, &[(HANDSHAKE, ProtocolSupport::Full)]),
            identify: identify::Behaviour::new(identify::Config::new("ipfs/0.1.0".into(), key.public())),
        };
        let mut swarm = swarm(&key, behaviour);
        swarm.listen_on("/ip4/127.0.0.1/tcp/0".parse().unwrap()).unwrap();
        loop {
            if let SwarmEvent::NewListenAddr { address, .. } = swarm.select_next_some().await {
                return Self { swarm, sealed: sealed(&key), address };
            }
        }
    }

    fn id(&self) -> PeerId {
        *self.swarm.local_peer_id()
    }

    /// Serves until the next connection stands; says whether the node has dialled it.
    async fn next_connection(&mut self) -> bool {
        loop {
            match self.swarm.select_next_some().await {
                SwarmEvent::ConnectionEstablished { peer_id, endpoint, .. } => {
                    if endpoint.is_dialer() {
                        self.swarm.behaviour_mut().handshake.send_request(&peer_id, self.sealed.clone());
                    }
                    return endpoint.is_listener();
                }
                SwarmEvent::Behaviour(BehaviourEvent::Handshake(Event::Message {
                    message: Message::Request { channel, .. },
                    ..
                })) => drop(self.swarm.behaviour_mut().handshake.send_response(channel, self.sealed.clone())),
                _ => {}
            }
        }
    }

    /// Serves while the test waits for something else.
    async fn during<T>(&mut self, work: impl Future<Output = T>) -> T {
        let serving = async {
            loop {
                self.next_connection().await;
            }
        };
        tokio::select! {
            done = within(work) => done,
            never = serving => never,
        }
    }
}

/// Of a node that closes a connection at the second heartbeat without a stream.
fn impatient() -> NetworkConfig {
    NetworkConfig { stream_wait: Duration::from_secs(1), ..NetworkConfig::loopback() }
}

async fn parted(node: &Node, reason: DisconnectReason) -> u64 {
    node.handle.traffic().await.unwrap().parted(reason)
}

/// What ssv 2.5 does when its stream has broken five times. Discovery does not know this one, and it shares
/// no subnet.
#[tokio::test(flavor = "multi_thread")]
async fn a_peer_that_dialled_us_and_gave_up_its_stream_is_dialled_again() {
    let node = Node::start(impatient(), rules()).await;
    node.handle.subscribe([topic(7)]).await.unwrap();
    let mut mute = Mute::new(Gossip { resets: false }).await;
    mute.swarm.dial(node.handle.address()).unwrap();
    assert!(!within(mute.next_connection()).await);
    mute.swarm.behaviour_mut().gossip.send_request(&node.id(), ());
    assert!(within(mute.next_connection()).await);
    assert_eq!(parted(&node, DisconnectReason::NoStream).await, 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_trusted_peer_without_a_stream_is_dialled_again() {
    let mut mute = Mute::new(Gossip { resets: false }).await;
    let trusted: TrustedPeer = format!("{}/p2p/{}", mute.address, mute.id()).parse().unwrap();
    let node = Node::with(NetworkConfig { trusted_peers: vec![trusted], ..impatient() }).await;
    for before in 0..2 {
        assert!(within(mute.next_connection()).await);
        assert_eq!(parted(&node, DisconnectReason::NoStream).await, before);
    }
}

/// The node has nothing to write, so no write can fail.
#[tokio::test(flavor = "multi_thread")]
async fn a_peer_that_keeps_resetting_our_stream_is_dialled_again_and_then_kept_out() {
    let mut node = Node::join(None).await;
    let mut mute = Mute::new(Gossip { resets: true }).await;
    node.handle.dial(mute.id(), mute.address.clone()).await.unwrap();
    let twice = async {
        while parted(&node, DisconnectReason::NoGossip).await < 2 {
            node.events.recv().await;
        }
    };
    mute.during(twice).await;
    let drops = node.handle.drops();
    // Each attempt that gets in makes the pause longer.
    while drops.borrow().get(DropReason::PeerBarred) == 0 {
        assert!(parted(&node, DisconnectReason::NoGossip).await < 8, "it is let in again and again");
        mute.swarm.dial(node.handle.address()).unwrap();
        mute.during(tokio::time::sleep(Duration::from_millis(100))).await;
    }
}

/// The second node is the clock: when it has closed twice, the first has had more than its time.
#[tokio::test(flavor = "multi_thread")]
async fn a_peer_that_has_nothing_to_say_on_our_subnets_needs_no_stream() {
    let (apart, sharing) = (Node::start(impatient(), rules()).await, Node::with(impatient()).await);
    apart.handle.subscribe([topic(7)]).await.unwrap();
    let mut mute = Mute::new(Gossip { resets: false }).await;
    let (id, address) = (mute.id(), mute.address.clone());
    apart.handle.dial(id, address.clone()).await.unwrap();
    mute.during(apart.until_peers(1)).await;
    sharing.handle.dial(id, address).await.unwrap();
    let twice = async {
        while parted(&sharing, DisconnectReason::NoStream).await < 2 {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    mute.during(twice).await;
    assert_eq!(
        (parted(&apart, DisconnectReason::NoStream).await, *apart.handle.connected().borrow()),
        (0, 1)
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stall_of_our_own_does_not_use_up_the_wait() {
    const WAIT: Duration = Duration::from_millis(2100);
    let mut node = Node::with(NetworkConfig { stream_wait: WAIT, ..NetworkConfig::loopback() }).await;
    let mut mute = Mute::new(Gossip { resets: false }).await;
    let began = Instant::now();
    node.handle.dial(mute.id(), mute.address.clone()).await.unwrap();
    mute.during(node.until_peers(1)).await;
    mute.during(node.handle.host(async { std::thread::sleep(WAIT) })).await;
    assert_eq!(mute.during(node.parted()).await, DisconnectReason::NoStream);
    // Four heartbeats have three pauses between them, and the stall can hide one.
    assert!(began.elapsed() > WAIT + Duration::from_millis(1300), "{:?}", began.elapsed());
}
