//! A load peer: it joins the first subnets, publishes its share of the main network's message rate on them, and accepts every message. It is only the
//! network part of a node, so that ten of them fit on one machine.
//!
//! ```text
//! talker --network network.toml --key 64-HEX-DIGITS --listen 10.77.1.1 --tcp 13001 --udp 12001 --subnets 16 --share 10 --socket talker.sock [--bootnode enr:..]
//! ```
//!
//! Each line on the Unix socket is answered with one line: `self` with identity, address and node record, `peers` with a JSON list in the words of
//! `/v1/peers`, `heard` with the number of messages, `dial ID ADDRESS` with `ok`.

use std::error::Error;
use std::io::Write;
use std::num::NonZeroU64;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use network::{Network, NetworkEvent, NetworkHandle, PeerRecord, PeerState, Topic, Verdict};
use rand::Rng;
use testkit::outsider::{Arguments, network_key};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::{UnixListener, UnixStream};
use tokio::sync::mpsc;
use types::{SsvFork, SubnetId};

type Failure = Box<dyn Error + Send + Sync>;

/// Messages a second on one subnet of the main network: 1,783 on 128.
const PER_SUBNET: u64 = 14;
/// A usual message.
const BYTES: usize = 700;

/// Publishes on each topic in turn. `share` such peers together reach the main network's rate.
async fn talk(network: NetworkHandle, topics: Vec<Topic>, share: NonZeroU64) {
    let a_second = u64::try_from(topics.len()).unwrap_or(u64::MAX).saturating_mul(PER_SUBNET);
    let mut next = tokio::time::interval(Duration::from_micros(
        1_000_000_u64.saturating_mul(share.get()) / a_second.max(1),
    ));
    next.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    for topic in topics.iter().cycle() {
        next.tick().await;
        let mut data = vec![0; BYTES];
        rand::rng().fill_bytes(&mut data);
        // It may have no peers at the moment: the tests cut it off.
        let _ = network.publish(*topic, data).await;
    }
}

async fn accept_all(network: NetworkHandle, mut events: mpsc::Receiver<NetworkEvent>, heard: Arc<AtomicU64>) {
    while let Some(event) = events.recv().await {
        match event {
            NetworkEvent::Message(message) => {
                heard.fetch_add(1, Ordering::Relaxed);
                network.verdict(message.receipt, Verdict::Accept);
            }
            NetworkEvent::PeerDisconnected { peer, reason } => {
                let _ = writeln!(std::io::stdout(), "{peer} left: {reason:?}");
            }
            NetworkEvent::PeerConnected { .. }
            | NetworkEvent::PeerRefused { .. }
            | NetworkEvent::PeerSubscribed { .. }
            | NetworkEvent::PeerUnsubscribed { .. } => {}
        }
    }
}

fn json(record: &PeerRecord) -> String {
    let state = match record.state {
        PeerState::Connecting => "connecting".to_owned(),
        PeerState::Connected => "connected".to_owned(),
        PeerState::Disconnected { reason, .. } => format!("disconnected: {}", reason.label()),
    };
    let mesh: Vec<_> = record.meshed.iter().map(|subnet| subnet.get().to_string()).collect();
    format!(
        r#"{{"id":"{}","state":"{state}","score":{},"rejected":{},"mesh":[{}]}}"#,
        record.peer,
        record.score,
        record.rejected,
        mesh.join(",")
    )
}

async fn answer(network: &NetworkHandle, heard: &AtomicU64, line: &str) -> Result<String, Failure> {
    let words: Vec<_> = line.split_whitespace().collect();
    Ok(match words.as_slice() {
        ["self"] => format!("{} {} {}", network.peer_id(), network.address(), network.local_enr()),
        ["peers"] => {
            let peers: Vec<_> = network.peers().await?.iter().map(json).collect();
            format!("[{}]", peers.join(","))
        }
        ["heard"] => heard.load(Ordering::Relaxed).to_string(),
        ["dial", peer, address] => {
            network.dial(peer.parse()?, address.parse()?).await?;
            "ok".to_owned()
        }
        _ => return Err(format!("no such command: {line}").into()),
    })
}

async fn serve(stream: UnixStream, network: NetworkHandle, heard: Arc<AtomicU64>) -> std::io::Result<()> {
    let (reader, mut writer) = stream.into_split();
    let mut lines = BufReader::new(reader).lines();
    while let Some(line) = lines.next_line().await? {
        let said = answer(&network, &heard, &line).await.unwrap_or_else(|error| format!("error: {error}"));
        writer.write_all(format!("{said}\n").as_bytes()).await?;
    }
    Ok(())
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Failure> {
    let arguments = Arguments::read(std::env::args().skip(1))?;
    let share = arguments.parse("share")?;
    let config = arguments.network_config(network_key(arguments.text("key")?)?)?;
    let (network, events) = Network::start(config, Arc::new(arguments.rules()?)).await?;
    let subnets = (0..arguments.parse("subnets")?).filter_map(SubnetId::new);
    let topics: Vec<_> = subnets.map(|subnet| Topic { fork: SsvFork::Alan, subnet }).collect();
    network.subscribe(topics.iter().copied()).await?;

    let heard = Arc::<AtomicU64>::default();
    tokio::spawn(accept_all(network.clone(), events, Arc::clone(&heard)));
    tokio::spawn(talk(network.clone(), topics, share));
    let path = arguments.text("socket")?;
    // Left behind by one that was killed.
    let _ = std::fs::remove_file(path);
    let listener = UnixListener::bind(path)?;
    loop {
        let (stream, _) = listener.accept().await?;
        let (network, heard) = (network.clone(), Arc::clone(&heard));
        tokio::spawn(async move {
            if let Err(error) = serve(stream, network, heard).await {
                let _ = writeln!(std::io::stdout(), "a caller is gone: {error}");
            }
        });
    }
}
