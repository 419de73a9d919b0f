//! The node's peers, which bring it the gossip of strangers and note what it sends on.
//!
//! Eight sit on each topic, all in the node's mesh. Four of them bring each message, 0, 10, 35 and 80 ms
//! after it is due, even if the node has sent it to them meanwhile: on a real line such copies cross. Like Go
//! nodes they write each message as an RPC of its own, say IDONTWANT of messages from 1,024 bytes on, and
//! honour the node's. Unlike on a real line, that reaches them at once; and since nobody is on a topic
//! outside its mesh, the node announces nothing (IHAVE).
//!
//! They share the node's cores, so they do as little as they can: one thread of lower priority, and no gossip
//! router, neither the node's nor a library's.

mod line;
mod peer;
mod report;
mod script;
mod tally;
mod wire;

pub use report::Report;
pub use script::{Script, Setting};

use std::process::Command;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow, bail, ensure};
use parking_lot::{Mutex, MutexGuard};
use tokio::runtime::{Builder, Handle};
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinHandle;
use tokio::time::{sleep, sleep_until, timeout_at};
use types::Slot;

use peer::{Cue, Peer};
use script::SEATS;
use tally::{Play, Tally};

/// Beside one busy thread of the node the peers get a quarter of a core. With less they would flatten the
/// bursts.
const NICER: i32 = 5;
/// Slots that may wait to be played.
const CUES: usize = 1_024;
/// For all peers to take their seats.
const SEATING: Duration = Duration::from_secs(120);
/// A heartbeat of the node and a little more: it has then refused whom it does not want in its mesh.
const SETTLING: Duration = Duration::from_secs(1);
/// Between two looks at a slot that is over but not complete.
const LOOK_AGAIN: Duration = Duration::from_millis(250);

/// What the peers share.
#[derive(Clone)]
struct Shared {
    tally: Arc<Mutex<Tally>>,
    runtime: Handle,
}

impl Shared {
    fn tally(&self) -> MutexGuard<'_, Tally> {
        self.tally.lock()
    }

    /// Runs a part of a peer; the first that fails is kept for [`Self::check`].
    fn spawn(&self, peer: usize, part: impl Future<Output = Result<()>> + Send + 'static) {
        let shared = self.clone();
        self.runtime.spawn(async move {
            if let Err(error) = part.await {
                shared.tally().failure.get_or_insert(format!("peer {peer} of the crowd failed: {error:#}"));
            }
        });
    }

    fn check(&self) -> Result<()> {
        self.tally().failure.clone().map_or(Ok(()), |failure| Err(anyhow!(failure)))
    }

    /// Waits for the end of a slot, and for up to another while it is not complete.
    async fn finish(self, slot: Slot, start: Instant, length: Duration) -> Result<Play> {
        sleep_until((start + length).into()).await;
        while !self.tally().is_complete(slot) && Instant::now() < start + 2 * length {
            self.check()?;
            sleep(LOOK_AGAIN).await;
        }
        self.check()?;
        self.tally().end(slot, Instant::now()).context("the slot has ended already")
    }
}

/// Connected peers. They hang up when this is dropped.
pub struct Crowd {
    setting: Setting,
    shared: Shared,
    cues: Vec<mpsc::Sender<Cue>>,
    _stop: oneshot::Sender<()>,
}

impl Crowd {
    /// Returns when the node is on all topics and every peer has taken its seats.
    pub async fn connect(setting: Setting) -> Result<Self> {
        ensure!(setting.peers >= SEATS, "a mesh needs {SEATS} peers");
        let (runtime, stop) = start_thread().await?;
        let tally = Arc::new(Mutex::new(Tally::new(setting.peers, &setting.topic_names())));
        let (shared, mut cues) = (Shared { tally, runtime }, Vec::new());
        let deadline = Instant::now() + SEATING;
        // One after the other: a node takes few handshakes at once.
        for number in 0..setting.peers {
            let ((seated, is_seated), (cue, cued)) = (oneshot::channel(), mpsc::channel(CUES));
            let peer = Peer { number, setting: setting.clone(), shared: shared.clone() };
            shared.spawn(number, peer.run(seated, cued));
            cues.push(cue);
            if !matches!(timeout_at(deadline.into(), is_seated).await, Ok(Ok(()))) {
                sleep(SETTLING).await;
                shared.check()?;
                bail!("the node is not on all topics after {} s: see its log", SEATING.as_secs());
            }
        }
        sleep(SETTLING).await;
        shared.check()?;
        Ok(Self { setting, shared, cues, _stop: stop })
    }

    /// Plays the slot that begins at `start`, whether or not the report is awaited. Slots are played in the
    /// order of the calls.
    pub fn play(
        &self,
        script: &Arc<Script>,
        start: Instant,
    ) -> impl Future<Output = Result<Report>> + Send + use<> {
        let finished = self.cue(script, start);
        async move { Ok(finished?.await.context("the crowd has gone")??.report()) }
    }

    /// When a peer first heard operator 1 in each consensus on attestations, with the slot of that.
    pub fn first_messages(&self) -> Vec<(Slot, Instant)> {
        self.shared.tally().first_messages.iter().map(|((slot, _), heard)| (*slot, *heard)).collect()
    }

    fn cue(&self, script: &Arc<Script>, start: Instant) -> Result<JoinHandle<Result<Play>>> {
        self.shared.check()?;
        self.shared.tally().begin(script, start)?;
        for cue in &self.cues {
            ensure!(cue.try_send((Arc::clone(script), start)).is_ok(), "more than {CUES} slots wait");
        }
        let length = Duration::from_millis(self.setting.rules.slot_millis());
        Ok(self.shared.runtime.spawn(self.shared.clone().finish(script.slot, start, length)))
    }
}

/// A runtime on one thread of lower priority, which ends when the sender is dropped.
async fn start_thread() -> Result<(Handle, oneshot::Sender<()>)> {
    let ((stop, stopped), (report, reported)) = (oneshot::channel(), oneshot::channel());
    std::thread::Builder::new().name("crowd".to_owned()).spawn(move || {
        match lower_priority().and_then(|()| Ok(Builder::new_current_thread().enable_all().build()?)) {
            Ok(runtime) => {
                drop(report.send(Ok(runtime.handle().clone())));
                let _ = runtime.block_on(stopped);
            }
            Err(error) => drop(report.send(Err(error))),
        }
    })?;
    Ok((reported.await??, stop))
}

/// Of the calling thread. It takes a program, since the system call needs unsafe code.
fn lower_priority() -> Result<()> {
    let path = std::fs::read_link("/proc/thread-self")?;
    let thread = path.file_name().context("/proc/thread-self names no thread")?;
    let stat = std::fs::read_to_string("/proc/thread-self/stat")?;
    // The 17th field after the name in brackets.
    let niceness = stat.rsplit(')').next().and_then(|fields| fields.split_whitespace().nth(16));
    let niceness = (niceness.context("no niceness in /proc")?.parse::<i32>()? + NICER).to_string();
    let output = Command::new("renice").args(["--priority", &niceness, "--pid"]).arg(thread).output();
    let output = output.context("cannot run renice: apt-get install bsdutils")?;
    ensure!(output.status.success(), "renice: {}", String::from_utf8_lossy(&output.stderr).trim());
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use bench::main_network::{FIRST_SLOT, Strangers};
    use libp2p::multiaddr::Protocol;
    use network::{Network, NetworkConfig, NetworkEvent, Verdict};
    use types::{NetworkRules, SsvFork, SubnetId, Topic};

    use super::*;

    #[tokio::test]
    async fn a_node_that_accepts_all_sends_each_message_to_all_who_lack_it() {
        let mut rules = NetworkRules::builtin("mainnet").unwrap();
        rules.bootnodes.clear();
        (rules.peers.ip_colocation_limit, rules.peers.inbound_rate_limit) = (0, 0);
        let rules = Arc::new(rules);
        let subnets = (0..10).filter_map(SubnetId::new);
        let topics: BTreeSet<_> = subnets.map(|subnet| Topic { fork: SsvFork::Alan, subnet }).collect();
        let (handle, mut events) =
            Network::start(NetworkConfig::loopback(), Arc::clone(&rules)).await.unwrap();
        handle.subscribe(topics.clone()).await.unwrap();
        let Some(Protocol::Tcp(port)) = handle.address().iter().nth(1) else { panic!("no port") };
        let node = handle.peer_id();
        tokio::spawn(async move {
            while let Some(event) = events.recv().await {
                if let NetworkEvent::Message(message) = event {
                    handle.verdict(message.receipt, Verdict::Accept);
                }
            }
        });
        let strangers = Arc::new(Strangers::new(5_000).unwrap());
        let crowd =
            Crowd::connect(Setting { strangers, rules, topics, node, port, peers: 11 }).await.unwrap();
        let script = crowd.setting.prepare(FIRST_SLOT, 1).unwrap();

        // A slot that is over: all is due at once.
        let report = crowd.play(&script, Instant::now() - Duration::from_secs(12)).await.unwrap();
        assert!(report.messages > 100, "{report}");
        assert_eq!((report.missed, report.seats_in_mesh), (0, 80), "{report}");
        assert_eq!(report.copies_brought + report.copies_spared, 4 * report.messages);
        assert!((4 * report.messages..=7 * report.messages).contains(&report.copies_got), "{report}");
    }
}
