//! What a stranger can make us hold: connections, frames, handshakes, announcements and send queues are
//! bounded, and what is refused is counted.

use std::sync::Arc;
use std::{io, iter};

use crate::support::other::{HANDSHAKE, asking, connect, drive, gossip, swarm};
use crate::support::{Node, pair, rules_with, topic, within};
use futures::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, StreamExt};
use libp2p::core::SignedEnvelope;
use libp2p::identity::Keypair;
use libp2p::request_response::{self, Codec, ProtocolSupport};
use libp2p::swarm::SwarmEvent;
use libp2p::swarm::dial_opts::{DialOpts, PeerCondition};
use libp2p::{PeerId, StreamProtocol, Swarm};
use libp2p_gossipsub::{self as gossipsub, IdentTopic, MessageAuthenticity};
use network::{
    DisconnectReason, DropReason, MAX_MESSAGE_BYTES, NetworkConfig, NetworkEvent, PeerState, SubnetBits,
    Verdict,
};
use tokio::sync::watch;

/// Writes what it is given to a stream, then waits until the other side ends it. Tells how many bytes were
/// taken.
#[derive(Clone, Default)]
struct Spout {
    taken: Arc<watch::Sender<usize>>,
}

#[derive(Debug, Clone)]
struct Pour {
    first: Vec<u8>,
    /// So many zeros after it.
    zeros: usize,
}

impl Pour {
    fn once(bytes: Vec<u8>) -> Self {
        Self { first: bytes, zeros: 0 }
    }
}

impl Codec for Spout {
    type Protocol = StreamProtocol;
    type Request = Pour;
    type Response = Vec<u8>;

    async fn read_request<T>(&mut self, _: &StreamProtocol, io: &mut T) -> io::Result<Pour>
    where
        T: AsyncRead + Unpin + Send,
    {
        let mut bytes = Vec::new();
        io.read_to_end(&mut bytes).await?;
        Ok(Pour::once(bytes))
    }

    async fn read_response<T>(&mut self, _: &StreamProtocol, io: &mut T) -> io::Result<Vec<u8>>
    where
        T: AsyncRead + Unpin + Send,
    {
        let mut bytes = Vec::new();
        io.read_to_end(&mut bytes).await?;
        Ok(bytes)
    }

    async fn write_request<T>(&mut self, _: &StreamProtocol, io: &mut T, pour: Pour) -> io::Result<()>
    where
        T: AsyncWrite + Unpin + Send,
    {
        io.write_all(&pour.first).await?;
        let zeros = [0; 64 * 1024];
        let mut left = pour.zeros;
        while left > 0 {
            let part = left.min(zeros.len());
            io.write_all(&zeros[..part]).await?;
            self.taken.send_modify(|taken| *taken += part);
            left -= part;
        }
        io.flush().await
    }

    async fn write_response<T>(&mut self, _: &StreamProtocol, io: &mut T, bytes: Vec<u8>) -> io::Result<()>
    where
        T: AsyncWrite + Unpin + Send,
    {
        io.write_all(&bytes).await
    }
}

/// Message ids that we ask a peer for at once. It may send all of the messages together, as ssv 2.5 does.
const IN_ONE_RPC: usize = 1500;

type Rogue = Swarm<request_response::Behaviour<Spout>>;

fn rogue(protocol: &'static str, spout: Spout) -> Rogue {
    swarm(&Keypair::generate_secp256k1(), asking(spout, &[(protocol, ProtocolSupport::Full)]))
}

async fn until_closed(swarm: &mut Rogue) {
    while !matches!(
        swarm.select_next_some().await,
        SwarmEvent::ConnectionClosed { .. } | SwarmEvent::OutgoingConnectionError { .. }
    ) {}
}

/// An unsigned varint.
fn varint(mut number: usize) -> Vec<u8> {
    let mut bytes = Vec::new();
    while number > 0x7f {
        bytes.push(u8::try_from(number & 0x7f).unwrap() | 0x80);
        number >>= 7;
    }
    bytes.push(u8::try_from(number).unwrap());
    bytes
}

#[tokio::test(flavor = "multi_thread")]
async fn a_frame_beyond_the_limit_ends_its_stream_and_nothing_else() {
    let (first, mut second) = pair().await;
    let spout = Spout::default();
    let taken = spout.taken.subscribe();
    let mut swarm = rogue("/meshsub/1.1.0", spout);
    let peer = connect(&mut swarm, second.handle.address()).await;
    // It declares 4 GB and sends 77 MB of it.
    let declared = varint(usize::try_from(u32::MAX).unwrap());
    swarm.behaviour_mut().send_request(&peer, Pour { first: declared, zeros: 8 * MAX_MESSAGE_BYTES });
    let is_cut =
        |event: &_| matches!(event, SwarmEvent::Behaviour(request_response::Event::OutboundFailure { .. }));
    within(async { while !is_cut(&swarm.select_next_some().await) {} }).await;
    assert_eq!(swarm.network_info().num_peers(), 1);
    let flood = tokio::spawn(async move { until_closed(&mut swarm).await });

    // As much goes through in honest messages.
    for number in 0..40_u8 {
        let body = vec![number; 2 << 20];
        first.handle.publish(topic(114), body.clone()).await.unwrap();
        let message = second.message().await;
        assert_eq!(message.data, body);
        second.handle.verdict(message.receipt, Verdict::Accept);
    }
    // What was taken lies in the window of the stream.
    assert!(*taken.borrow() < MAX_MESSAGE_BYTES, "{} bytes of one frame were taken", *taken.borrow());
    second.handle.shutdown().await;
    within(flood).await.unwrap();
}

/// A subscription announcement: field 1 of the RPC, with `subscribe` and the topic.
fn announcement(topics: impl IntoIterator<Item = String>) -> Vec<u8> {
    let mut rpc = Vec::new();
    for topic in topics {
        let entry = [&[0x08, 0x01, 0x12][..], &varint(topic.len()), topic.as_bytes()].concat();
        rpc.extend([&[0x0a][..], &varint(entry.len()), &entry].concat());
    }
    [varint(rpc.len()), rpc].concat()
}

/// A field of protobuf with a length.
fn field(number: u8, bytes: &[u8]) -> Vec<u8> {
    [&[number << 3 | 2][..], &varint(bytes.len()), bytes].concat()
}

/// Messages on a topic: each is field 2 of the RPC, with author, data, sequence number and topic.
fn publications(author: &PeerId, topic: &str, data: impl IntoIterator<Item = Vec<u8>>) -> Vec<u8> {
    let message = |data: Vec<u8>| {
        let parts =
            [field(1, &author.to_bytes()), field(2, &data), field(3, &[7; 8]), field(4, topic.as_bytes())];
        field(2, &parts.concat())
    };
    let rpc: Vec<u8> = data.into_iter().flat_map(message).collect();
    [varint(rpc.len()), rpc].concat()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_message_on_a_topic_that_is_not_ours_does_not_hide_it_on_its_own() {
    let (first, mut second) = pair().await;
    let mut swarm = rogue("/meshsub/1.1.0", Spout::default());
    let peer = connect(&mut swarm, second.handle.address()).await;
    let rogue = *swarm.local_peer_id();
    let elsewhere = ["ssv.v2.7", "nowhere"].map(|name| publications(&rogue, name, [b"hidden".to_vec()]));
    // What comes after them on the stream is there when they have been read.
    let marker = announcement(["ssv.v2.9".into()]);
    swarm.behaviour_mut().send_request(&peer, Pour::once([elsewhere.concat(), marker].concat()));
    let run = tokio::spawn(drive(swarm));
    second.until_subscribed(rogue, topic(9)).await;
    assert_eq!(second.handle.drops().borrow().get(DropReason::TopicNotJoined), 2);

    first.handle.publish(topic(114), &b"hidden"[..]).await.unwrap();
    let message = second.message().await;
    assert_eq!((message.from, &message.data[..]), (first.id(), &b"hidden"[..]));
    assert!(second.record_of(rogue).await.score >= 0.0);
    run.abort();
}

#[tokio::test(flavor = "multi_thread")]
async fn as_many_messages_as_we_ask_for_may_come_in_one_rpc() {
    let mut node = Node::join(None).await;
    let mut swarm = rogue("/meshsub/1.1.0", Spout::default());
    let peer = connect(&mut swarm, node.handle.address()).await;
    let id = *swarm.local_peer_id();
    let bodies: Vec<Vec<u8>> = (0..IN_ONE_RPC).map(|number| number.to_be_bytes().to_vec()).collect();
    let answer = publications(&id, "ssv.v2.114", bodies.clone());
    swarm.behaviour_mut().send_request(&peer, Pour::once(answer));
    let run = tokio::spawn(drive(swarm));
    for body in bodies {
        assert_eq!(node.message().await.data, body);
    }
    run.abort();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_peer_that_floods_is_let_go() {
    // On one topic 11,000 messages may come at once; as many again are a flood.
    const BURST: usize = 11_000;
    let limited = rules_with("inbound_rate_limit = 0", "inbound_rate_limit = 8");
    let mut node = Node::start(NetworkConfig::loopback(), limited).await;
    node.handle.subscribe([topic(114)]).await.unwrap();
    let mut swarm = rogue("/meshsub/1.1.0", Spout::default());
    let peer = connect(&mut swarm, node.handle.address()).await;
    let id = *swarm.local_peer_id();
    // All the same, so that the events of the node do not overflow; and what comes back while they are read
    // makes no difference.
    let frame = publications(&id, "ssv.v2.114", vec![b"again".to_vec(); IN_ONE_RPC]);
    let flood = frame.repeat(8 * BURST / IN_ONE_RPC);
    swarm.behaviour_mut().send_request(&peer, Pour::once(flood));
    let run = tokio::spawn(async move { until_closed(&mut swarm).await });
    let parted = node
        .until(|event| match event {
            NetworkEvent::PeerRefused { peer, reason } => Some((peer, reason)),
            _ => None,
        })
        .await;
    assert_eq!(parted, (id, DisconnectReason::Flooding));
    assert!(node.handle.drops().borrow().get(DropReason::MessageRate) >= u64::try_from(BURST).unwrap());
    within(run).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn more_announcements_than_a_node_may_make_are_refused_together_and_foreign_topics_alone() {
    let mut node = Node::join(None).await;
    let mut swarm = rogue("/meshsub/1.1.0", Spout::default());
    let peer = connect(&mut swarm, node.handle.address()).await;
    let rogue = *swarm.local_peer_id();
    let name = |number: usize| format!("ssv.v2.{number}");
    let surplus = announcement((0..128).chain(0..128).chain([0, 1]).map(name));
    let foreign = announcement(["ssv.v2.128".into(), "elsewhere".into(), name(7)]);
    swarm.behaviour_mut().send_request(&peer, Pour::once([surplus, foreign].concat()));
    let run = tokio::spawn(drive(swarm));
    node.until_subscribed(rogue, topic(7)).await;
    let seven: SubnetBits = [topic(7).subnet].into_iter().collect();
    assert_eq!(node.record_of(rogue).await.subscribed, seven);
    run.abort();
}

#[tokio::test(flavor = "multi_thread")]
async fn places_for_those_that_dial_us_are_bounded_and_one_address_does_not_take_all() {
    // Four peers wanted and three more for the subnet; half of them may have dialled us; three connections in
    // a burst from one address.
    let limited = rules_with("inbound_rate_limit = 0", "inbound_rate_limit = 5");
    let config = NetworkConfig { max_peers: 4, ..NetworkConfig::loopback() };
    let node = Node::start(config, limited).await;
    node.handle.subscribe([topic(114)]).await.unwrap();
    let mut drops = node.handle.drops();

    let mut inside = Vec::new();
    for _ in 0..3 {
        let mut swarm = rogue(HANDSHAKE, Spout::default());
        connect(&mut swarm, node.handle.address()).await;
        inside.push(swarm);
    }
    for refused in 1..=2 {
        let mut swarm = rogue(HANDSHAKE, Spout::default());
        swarm.dial(node.handle.address()).unwrap();
        within(until_closed(&mut swarm)).await;
        within(drops.wait_for(|drops| drops.get(DropReason::ConnectionLimit) == refused)).await.unwrap();
    }
    let mut sixth = rogue(HANDSHAKE, Spout::default());
    sixth.dial(node.handle.address()).unwrap();
    within(until_closed(&mut sixth)).await;
    within(drops.wait_for(|drops| drops.get(DropReason::InboundRate) == 1)).await.unwrap();
    assert_eq!(node.handle.peers().await.unwrap().len(), 3);
    assert!(inside.iter().all(|swarm| swarm.network_info().num_peers() == 1));
}

/// Subnet 114.
const OURS: &str = "00000000000000000000000000000400";
/// Subnet 115.
const OTHERS: &str = "00000000000000000000000000000800";

/// Our handshake of the local network with these subnets, signed by this key.
fn envelope(key: &Keypair, subnets: &str) -> Vec<u8> {
    let payload = [
        r#"{"Entries":["","0x00000402","{\"NodeVersion\":\"v1\",\"ExecutionNode\":\"\","#,
        r#"\"ConsensusNode\":\"\",\"Subnets\":\""#,
        subnets,
        r#"\"}"]}"#,
    ]
    .concat();
    SignedEnvelope::new(key, "ssv".into(), b"ssv/nodeinfo".to_vec(), payload.into())
        .unwrap()
        .into_protobuf_encoding()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_peer_that_keeps_shaking_hands_is_let_go() {
    let mut node = Node::join(None).await;
    let key = Keypair::generate_secp256k1();
    let mut swarm = swarm(&key, asking(Spout::default(), &[(HANDSHAKE, ProtocolSupport::Outbound)]));
    let peer = connect(&mut swarm, node.handle.address()).await;
    swarm.behaviour_mut().send_request(&peer, Pour::once(envelope(&key, OURS)));
    let mut answers = 0;
    let shaking = async {
        loop {
            match swarm.select_next_some().await {
                SwarmEvent::Behaviour(request_response::Event::Message { .. }) => {
                    answers += 1;
                    swarm.behaviour_mut().send_request(&peer, Pour::once(envelope(&key, OURS)));
                }
                SwarmEvent::ConnectionClosed { .. } => return,
                _ => {}
            }
        }
    };
    within(shaking).await;
    assert_eq!(answers, 8);
    let reason = node.parted().await;
    assert_eq!(reason, DisconnectReason::HandshakeFailed);
    assert_eq!(node.handle.drops().borrow().get(DropReason::HandshakeTooOften), 1);
    let state = node.record_of(key.public().to_peer_id()).await.state;
    assert!(matches!(state, PeerState::Disconnected { reason: DisconnectReason::HandshakeFailed, .. }));
}

/// A peer that shakes hands, and then opens connections until it has so many. They stay open while it runs.
async fn caller(node: &Node, subnets: &str, connections: usize) -> tokio::task::JoinHandle<()> {
    let key = Keypair::generate_secp256k1();
    // It takes our gossip, and says nothing there.
    let protocols = [(HANDSHAKE, ProtocolSupport::Outbound), ("/meshsub/1.1.0", ProtocolSupport::Inbound)];
    let mut swarm = swarm(&key, asking(Spout::default(), &protocols));
    let peer = connect(&mut swarm, node.handle.address()).await;
    swarm.behaviour_mut().send_request(&peer, Pour::once(envelope(&key, subnets)));
    let answered =
        |event: &_| matches!(event, SwarmEvent::Behaviour(request_response::Event::Message { .. }));
    while !answered(&swarm.select_next_some().await) {}
    for _ in 1..connections {
        let another = DialOpts::peer_id(peer).condition(PeerCondition::Always);
        let another = another.addresses(vec![node.handle.address()]).allocate_new_port();
        swarm.dial(another.build()).unwrap();
        while !matches!(swarm.select_next_some().await, SwarmEvent::ConnectionEstablished { .. }) {}
    }
    tokio::spawn(drive(swarm))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_few_peers_with_many_connections_do_not_keep_newcomers_out() {
    // Five peers wanted and three more for the subnet: four connections may come from outside.
    let limited = rules_with("inbound_rate_limit = 0", "inbound_rate_limit = 100");
    let config = NetworkConfig { max_peers: 5, ..NetworkConfig::loopback() };
    let mut node = Node::start(config, limited).await;
    node.handle.subscribe([topic(114)]).await.unwrap();
    let drops = node.handle.drops();
    let closed = |number| {
        let mut drops = drops.clone();
        async move {
            within(drops.wait_for(|drops| drops.get(DropReason::ConnectionLimit) == number)).await.unwrap();
        }
    };

    // One peer opens as many connections as there are places, and is left one.
    let mut callers = vec![within(caller(&node, OTHERS, 4)).await];
    closed(3).await;
    // Three others take the rest: there is no place for a fifth.
    for _ in 0..3 {
        callers.push(within(caller(&node, OTHERS, 1)).await);
    }
    let mut late = rogue(HANDSHAKE, Spout::default());
    late.dial(node.handle.address()).unwrap();
    within(until_closed(&mut late)).await;
    closed(4).await;
    // None is of use to us, so three make room.
    for _ in 0..3 {
        let reason = node.parted().await;
        assert_eq!(reason, DisconnectReason::NoSharedSubnet);
    }
    callers.push(within(caller(&node, OURS, 1)).await);
    node.until_peers(2).await;
    callers.iter().for_each(tokio::task::JoinHandle::abort);
}

/// A gossipsub peer on the topic that takes nothing any more.
async fn sleeper(node: &mut Node) -> Swarm<gossipsub::Behaviour> {
    let key = Keypair::generate_secp256k1();
    let author = MessageAuthenticity::Author(key.public().to_peer_id());
    let mut swarm = swarm(&key, gossip(author));
    swarm.behaviour_mut().subscribe(&IdentTopic::new("ssv.v2.114")).unwrap();
    swarm.dial(node.handle.address()).unwrap();
    let id = *swarm.local_peer_id();
    tokio::select! {
        () = node.until_subscribed(id, topic(114)) => {}
        () = async { loop { swarm.select_next_some().await; } } => {}
    }
    swarm
}

#[tokio::test(flavor = "multi_thread")]
async fn a_peer_that_takes_nothing_costs_the_others_no_message() {
    let (mut first, mut second) = pair().await;
    let asleep = sleeper(&mut first).await;
    let mut drops = first.handle.drops();
    // 48 MB are more than the sleeper's windows take, and then there are more messages than its queue of 2048
    // takes.
    let large = iter::repeat_n(4 * 1024 * 1024, 12);
    let bodies: Vec<_> = (0_u32..)
        .zip(large.chain(iter::repeat_n(64, 2304)))
        .map(|(number, len)| {
            let mut body = vec![0x5a; len];
            body[..4].copy_from_slice(&number.to_be_bytes());
            body
        })
        .collect();
    let (large, small) = bodies.split_at(12);
    for some in large.chunks(1).chain(small.chunks(64)) {
        for body in some {
            first.handle.publish(topic(114), body.clone()).await.unwrap();
        }
        for body in some {
            let message = second.message().await;
            assert_eq!(message.data[..4], body[..4]);
            second.handle.verdict(message.receipt, Verdict::Accept);
        }
    }
    within(drops.wait_for(|drops| drops.get(DropReason::PeerQueueFull) > 0)).await.unwrap();
    drop(asleep);
}
