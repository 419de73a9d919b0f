//! One peer: it shakes hands, takes its seats, brings its copies, notes what it gets and answers pings.

use std::future::poll_fn;
use std::sync::Arc;
use std::time::{Duration, Instant};

use alloy_primitives::hex;
use anyhow::{Context, Result, ensure};
use futures::{AsyncReadExt, AsyncWriteExt};
use libp2p::core::SignedEnvelope;
use libp2p::core::muxing::{StreamMuxerBox, StreamMuxerExt, SubstreamBox};
use libp2p::identity::Keypair;
use network::SubnetBits;
use serde_json::json;
use tokio::sync::{mpsc, oneshot};
use tokio::time::{sleep, sleep_until};
use types::Topic;

use super::script::{Script, Setting, seat_of};
use super::{Shared, line, wire};

const HANDSHAKE: &str = "/ssv/info/0.0.1";
const GOSSIP: &str = "/meshsub/1.2.0";
const PING: &str = "/ipfs/ping/1.0.0";
/// Bytes of one read.
const READ: usize = 64 * 1024;

/// A script, and the start of its slot.
pub type Cue = (Arc<Script>, Instant);

#[derive(Clone)]
pub struct Peer {
    pub number: usize,
    pub setting: Setting,
    pub shared: Shared,
}

impl Peer {
    /// Runs until it fails or the cues end. `seated` hears when it has grafted all its topics.
    pub async fn run(self, seated: oneshot::Sender<()>, mut cues: mpsc::Receiver<Cue>) -> Result<()> {
        let key = Keypair::generate_secp256k1();
        let mut muxer = line::dial(&key, self.number, self.setting.node, self.setting.port).await?;
        let handshake = poll_fn(|context| muxer.poll_outbound_unpin(context)).await?;
        let mut gossip = poll_fn(|context| muxer.poll_outbound_unpin(context)).await?;
        self.shared.spawn(self.number, self.clone().accept(muxer));
        self.shake_hands(&key, handshake).await.context("the handshake failed")?;
        self.take_seats(&mut gossip).await?;
        let _ = seated.send(());
        while let Some((script, start)) = cues.recv().await {
            self.bring(&mut gossip, &script, start).await?;
        }
        Ok(())
    }

    fn topics(&self) -> impl Iterator<Item = Topic> {
        let all = self.setting.topics.iter().enumerate();
        all.filter(|(place, _)| seat_of(self.number, self.setting.peers, *place) != 0)
            .map(|(_, topic)| *topic)
    }

    async fn shake_hands(&self, key: &Keypair, mut stream: SubstreamBox) -> Result<()> {
        let mut subnets = SubnetBits::default();
        self.topics().for_each(|topic| subnets.insert(topic.subnet));
        let fork = self.setting.topics.first().context("no topics")?.fork;
        let domain = self.setting.rules.forks.domain(fork).context("the network lacks the topics' fork")?;
        let metadata = json!({"NodeVersion": "crowd", "ExecutionNode": "", "ConsensusNode": "", "Subnets": subnets.to_hex()});
        let info = json!({"Entries": ["", hex::encode_prefixed(domain.0), metadata.to_string()]}).to_string();
        let envelope =
            SignedEnvelope::new(key, "ssv".to_owned(), b"ssv/nodeinfo".to_vec(), info.into_bytes())?;
        line::propose(&mut stream, HANDSHAKE).await?;
        stream.write_all(&envelope.into_protobuf_encoding()).await?;
        stream.close().await?;
        ensure!(stream.read_to_end(&mut Vec::new()).await? > 0, "the node did not answer");
        Ok(())
    }

    async fn take_seats(&self, stream: &mut SubstreamBox) -> Result<()> {
        let name = |topic: Topic| self.setting.rules.topic(topic.fork, topic.subnet);
        let names: Vec<_> = self.topics().map(name).collect();
        line::propose(stream, GOSSIP).await?;
        stream.write_all(&names.iter().flat_map(|name| wire::subscribe(name)).collect::<Vec<_>>()).await?;
        while !self.shared.tally().graft(self.number) {
            sleep(Duration::from_millis(100)).await;
        }
        Ok(stream.write_all(&names.iter().flat_map(|name| wire::graft(name)).collect::<Vec<_>>()).await?)
    }

    async fn bring(&self, stream: &mut SubstreamBox, script: &Script, start: Instant) -> Result<()> {
        for &(due, place) in script.copies.get(self.number).context("a script for fewer peers")? {
            if Instant::now() < start + due {
                sleep_until((start + due).into()).await;
            }
            let message = &script.messages[place];
            // ssv 2.5 says so when a message reaches it, and sends it on when it has judged it.
            if let Some(id) = &message.id {
                stream.write_all(&wire::idontwant(id)).await?;
            }
            if self.shared.tally().bring(self.number, script.slot, (due, place), Instant::now()) {
                stream.write_all(&message.rpc).await?;
            }
        }
        Ok(())
    }

    /// Keeps the connection going, and serves the streams that the node opens.
    async fn accept(self, mut muxer: StreamMuxerBox) -> Result<()> {
        loop {
            let stream = poll_fn(|context| muxer.poll_inbound_unpin(context)).await;
            self.shared.spawn(self.number, self.clone().serve(stream.context("the node hung up")?));
        }
    }

    /// The node may end a stream of its own at any time, and open another.
    async fn serve(self, mut stream: SubstreamBox) -> Result<()> {
        match line::agree(&mut stream, &[GOSSIP, PING]).await.as_deref() {
            Ok(GOSSIP) => return self.listen(stream).await,
            Ok(_) => {
                let mut ping = [0; 32];
                while stream.read_exact(&mut ping).await.is_ok() && stream.write_all(&ping).await.is_ok() {}
            }
            Err(_) => {}
        }
        Ok(())
    }

    async fn listen(&self, mut stream: SubstreamBox) -> Result<()> {
        let (mut read, mut unread) = (vec![0; READ], Vec::new());
        while let Ok(count @ 1..) = stream.read(&mut read).await {
            unread.extend_from_slice(&read[..count]);
            let (mut rest, mut tally, now) = (unread.as_slice(), self.shared.tally(), Instant::now());
            while let Some(rpc) = wire::take_frame(&mut rest) {
                let hear = |heard| {
                    tally.hear(self.number, &heard, now);
                };
                wire::read(rpc, hear).context("the node sent what is no RPC")?;
            }
            unread.drain(..unread.len() - rest.len());
        }
        Ok(())
    }
}
