//! What a peer of another implementation announces: its topics, however many, and messages, which are asked
//! for whether it answers pings or not.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use crate::support::other::{asking, connect, drive, swarm};
use crate::support::{Node, within};
use futures::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, StreamExt};
use libp2p::identity::Keypair;
use libp2p::request_response::{self, Codec, ProtocolSupport};
use libp2p::swarm::{NetworkBehaviour, SwarmEvent};
use libp2p::{PeerId, StreamProtocol, Swarm, ping};
use network::{DropReason, NetworkEvent, Topic};
use tokio::sync::{Mutex, mpsc};
use types::{SsvFork, SubnetId};

const ID_START: &[u8] = b"offered";
const TOPIC: &[u8] = b"ssv.v2.114";

/// A gossip stream written frame by frame; the other side's stream is read until it asks for an announced
/// message.
#[derive(Clone)]
struct Feed {
    frames: Arc<Mutex<mpsc::Receiver<Vec<u8>>>>,
}

impl Codec for Feed {
    type Protocol = StreamProtocol;
    type Request = ();
    type Response = ();

    async fn read_request<T>(&mut self, _: &StreamProtocol, io: &mut T) -> io::Result<()>
    where
        T: AsyncRead + Unpin + Send,
    {
        let (mut read, mut byte) = (Vec::new(), [0]);
        while !read.ends_with(ID_START) {
            io.read_exact(&mut byte).await?;
            read.extend(byte);
        }
        Ok(())
    }

    async fn read_response<T>(&mut self, _: &StreamProtocol, io: &mut T) -> io::Result<()>
    where
        T: AsyncRead + Unpin + Send,
    {
        io.read_to_end(&mut Vec::new()).await.map(|_| ())
    }

    async fn write_request<T>(&mut self, _: &StreamProtocol, io: &mut T, (): ()) -> io::Result<()>
    where
        T: AsyncWrite + Unpin + Send,
    {
        let mut frames = self.frames.lock().await;
        while let Some(frame) = frames.recv().await {
            io.write_all(&frame).await?;
            io.flush().await?;
        }
        Ok(())
    }

    async fn write_response<T>(&mut self, _: &StreamProtocol, _: &mut T, (): ()) -> io::Result<()>
    where
        T: AsyncWrite + Unpin + Send,
    {
        Ok(())
    }
}

/// An RPC that announces message `number`: field 3 (control), in it field 1 (IHAVE) with topic and message
/// id.
fn announcement(number: u8) -> Vec<u8> {
    let field = |tag: u8, bytes: &[u8]| [&[tag, u8::try_from(bytes.len()).unwrap()], bytes].concat();
    let id = [ID_START, &[number, 0, 0, 0, 0]].concat();
    let ihave = [field(0x0a, TOPIC), field(0x12, &id)].concat();
    let rpc = field(0x1a, &field(0x0a, &ihave));
    [&[u8::try_from(rpc.len()).unwrap()], &rpc[..]].concat()
}

#[derive(NetworkBehaviour)]
struct Announcer<P: NetworkBehaviour> {
    gossip: request_response::Behaviour<Feed>,
    ping: P,
}

fn announcer<P>(ping: P) -> (Swarm<Announcer<P>>, mpsc::Sender<Vec<u8>>)
where
    P: NetworkBehaviour + Send,
    <P as NetworkBehaviour>::ToSwarm: Send + std::fmt::Debug,
{
    let (frames, queue) = mpsc::channel(64);
    let feed = Feed { frames: Arc::new(Mutex::new(queue)) };
    let gossip = asking(feed, &[("/meshsub/1.1.0", ProtocolSupport::Full)]);
    let swarm = swarm(&Keypair::generate_secp256k1(), Announcer { gossip, ping });
    (swarm, frames)
}

/// Dials the node and opens the gossip stream.
async fn open<P: NetworkBehaviour>(swarm: &mut Swarm<Announcer<P>>, node: &Node) -> PeerId {
    let peer = connect(swarm, node.handle.address()).await;
    swarm.behaviour_mut().gossip.send_request(&peer, ());
    peer
}

#[tokio::test(flavor = "multi_thread")]
async fn who_answers_pings_is_asked_for_what_it_announces() {
    let node = Node::join(None).await;
    let ping = ping::Behaviour::new(ping::Config::new().with_interval(Duration::from_millis(10)));
    let (mut swarm, frames) = announcer(ping);
    open(&mut swarm, &node).await;
    let mut number = 0;
    let asked = async {
        loop {
            match swarm.select_next_some().await {
                // Our ping came back, so the line is open; the node's own may still be under way: announce
                // another one.
                SwarmEvent::Behaviour(AnnouncerEvent::Ping(_)) => {
                    frames.send(announcement(number)).await.unwrap();
                    number = number.wrapping_add(1);
                }
                SwarmEvent::Behaviour(AnnouncerEvent::Gossip(request_response::Event::Message {
                    message: request_response::Message::Request { .. },
                    ..
                })) => return,
                _ => {}
            }
        }
    };
    within(asked).await;
}

/// An RPC that joins all topics of both forks: field 1 (subscription) for each, in it field 1 (join) and
/// field 2 (name).
fn joins_of_two_forks() -> Vec<u8> {
    let rules = crate::support::rules();
    let mut rpc = Vec::new();
    for topic in [SsvFork::Alan, SsvFork::Boole].into_iter().flat_map(all_topics) {
        let name = rules.topic(topic.fork, topic.subnet);
        let length = u8::try_from(name.len()).unwrap();
        rpc.extend([&[0x0a, length + 4, 0x08, 1, 0x12, length], name.as_bytes()].concat());
    }
    // The length as a number of two groups of seven bits, the low one first.
    let [low, high] = [rpc.len() & 0x7f | 0x80, rpc.len() >> 7].map(|part| u8::try_from(part).unwrap());
    [&[low, high], &rpc[..]].concat()
}

fn all_topics(fork: SsvFork) -> impl Iterator<Item = Topic> {
    (0..).map_while(SubnetId::new).map(move |subnet| Topic { fork, subnet })
}

#[tokio::test(flavor = "multi_thread")]
async fn a_peer_that_is_on_all_topics_of_two_forks_is_heard() {
    let mut node = Node::join(None).await;
    let (mut swarm, frames) = announcer(libp2p::swarm::dummy::Behaviour);
    open(&mut swarm, &node).await;
    frames.send(joins_of_two_forks()).await.unwrap();
    let last = all_topics(SsvFork::Boole).last().unwrap();
    let heard = node.until(|event| match event {
        NetworkEvent::PeerSubscribed { topic, .. } if topic == last => Some(()),
        _ => None,
    });
    tokio::select! {
        () = heard => {}
        () = drive(swarm) => {}
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn who_answers_no_ping_is_asked_too() {
    let node = Node::join(None).await;
    let (mut swarm, frames) = announcer(libp2p::swarm::dummy::Behaviour);
    open(&mut swarm, &node).await;
    frames.send(announcement(0)).await.unwrap();
    let is_asked = |event: &_| {
        matches!(
            event,
            SwarmEvent::Behaviour(AnnouncerEvent::Gossip(request_response::Event::Message { .. }))
        )
    };
    within(async { while !is_asked(&swarm.select_next_some().await) {} }).await;
    assert_eq!(node.handle.drops().borrow().get(DropReason::StaleAnnouncement), 1);
}
