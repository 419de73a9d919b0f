//! The handle: how the rest of the node talks to the network task. Cheap to clone.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use libp2p::{Multiaddr, PeerId};
use tokio::sync::{mpsc, oneshot, watch};
use tokio_util::task::AbortOnDropHandle;
use types::SsvFork;

use crate::drops::{DropCounts, DropReason, Drops};
use crate::event::{Receipt, Urgency, Verdict};
use crate::gossip::message_id::Id;
use crate::gossip::params::MAX_PUBLISH_BYTES;
use crate::gossip::rate::CommitteeLoad;
use crate::peers::table::{PeerRecord, TopicPeers};
use crate::reach::Reach;
use crate::record;
use crate::subnets::SubnetBits;
use crate::topic::Topic;
use crate::traffic::Traffic;

/// Size of the publish queue. When it is full, [`NetworkHandle::publish`] fails.
pub const PUBLISH_QUEUE: usize = 1024;
/// Size of the command queue (with verdicts), and of the queue of non-urgent acceptances. When full, a
/// verdict is dropped and counted; other commands wait.
pub const COMMAND_QUEUE: usize = 32_768;
/// Size of the event queue: the selection proofs of all subnets fit.
pub const EVENT_QUEUE: usize = 32_768;

/// Max ENRs from [`NetworkHandle::known`].
pub const MAX_KNOWN: usize = 256;

/// Why a message was not published. Nothing was sent yet.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum PublishError {
    /// No peer is on the topic yet. The message is sent if one subscribes within 30 seconds.
    #[error("no peer is subscribed to the topic")]
    NoPeers,
    /// The same bytes were published or received within the last 385 s.
    #[error("duplicate message: already seen on the network")]
    Duplicate,
    /// The message is larger than the network carries.
    #[error("message too large: {0} bytes, the limit is {MAX_PUBLISH_BYTES}")]
    TooLarge(usize),
    /// The send queues of all recipients are full.
    #[error("the send queues of all peers are full")]
    PeersBusy,
    /// Our own publish queue is full.
    #[error("the publish queue is full")]
    Busy,
    /// The topic is not of this network.
    #[error("the topic does not belong to this network")]
    UnknownTopic,
    /// The data could not be prepared for sending.
    #[error("the message could not be prepared for sending")]
    Refused,
    /// The network has been shut down.
    #[error("the P2P service has stopped")]
    Stopped,
}

/// Why a command was not carried out.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum CommandError {
    /// The topic is not of this network.
    #[error("topic {0:?} does not belong to this network")]
    UnknownTopic(Topic),
    /// The network has no such fork.
    #[error("no domain type for fork {0}; add it under [domains] in the network file")]
    UnknownFork(SsvFork),
    /// The network has been shut down.
    #[error("the P2P service has stopped")]
    Stopped,
}

pub(crate) struct Publication {
    pub messages: Vec<(Topic, Bytes)>,
    /// Whether they may wait briefly, to share a write.
    pub can_wait: bool,
    /// Whether they are sent even if they were published before.
    pub is_repeat: bool,
    pub reply: oneshot::Sender<Vec<Published>>,
}

/// The ID of a queued message, or why it was not queued.
type Published = Result<Id, PublishError>;

pub(crate) enum Command {
    Verdict(Receipt, Verdict),
    TurnAway(Receipt),
    Subscribe(BTreeSet<Topic>, oneshot::Sender<Result<(), CommandError>>),
    Load(BTreeMap<Topic, Vec<CommitteeLoad>>),
    Prefer(SubnetBits),
    Fork(SsvFork, oneshot::Sender<Result<(), CommandError>>),
    Dial(PeerId, Multiaddr),
    Peers(oneshot::Sender<Vec<PeerRecord>>),
    Topics(oneshot::Sender<BTreeMap<Topic, TopicPeers>>),
    Seek(BTreeSet<Topic>),
    Traffic(oneshot::Sender<Traffic>),
    Known(oneshot::Sender<Vec<String>>),
    Meet(Vec<String>),
    Withdraw,
    Shutdown(oneshot::Sender<()>),
}

/// A handle to the network task.
#[derive(Clone)]
pub struct NetworkHandle {
    pub(crate) peer_id: PeerId,
    pub(crate) address: Multiaddr,
    pub(crate) publications: mpsc::Sender<Publication>,
    pub(crate) commands: mpsc::Sender<Command>,
    pub(crate) accepted: mpsc::Sender<(Receipt, Urgency)>,
    pub(crate) runtime: tokio::runtime::Handle,
    pub(crate) record: watch::Receiver<String>,
    pub(crate) connected: watch::Receiver<usize>,
    pub(crate) reach: watch::Receiver<Reach>,
    pub(crate) drops: Arc<Drops>,
}

impl NetworkHandle {
    /// Publishes to a topic, subscribed or not; returns the message ID once the message is in the send queues
    /// of its recipients. Echoes of our messages are ignored for 385 s; those from before a restart may be
    /// delivered.
    ///
    /// # Errors
    /// [`PublishError`]; nothing was sent by then.
    pub async fn publish(&self, topic: Topic, data: impl Into<Bytes>) -> Result<Id, PublishError> {
        let mut outcomes = self.publish_all(vec![(topic, data.into())], false).await;
        outcomes.pop().unwrap_or(Err(PublishError::Stopped))
    }

    /// Like [`Self::publish`] for a batch, in one request to the network's thread; results are in order. With
    /// `can_wait`, the messages are sent within 10 ms, batched with others. The call does not wait for that.
    pub async fn publish_all(&self, messages: Vec<(Topic, Bytes)>, can_wait: bool) -> Vec<Published> {
        self.request_publication(messages, can_wait, false).await
    }

    /// Like [`Self::publish_all`], but also sends messages that were published before, for the peers that
    /// have connected since. The others drop them as duplicates, without a penalty.
    pub async fn publish_again(&self, messages: Vec<(Topic, Bytes)>) -> Vec<Published> {
        self.request_publication(messages, true, true).await
    }

    async fn request_publication(
        &self,
        messages: Vec<(Topic, Bytes)>,
        can_wait: bool,
        is_repeat: bool,
    ) -> Vec<Published> {
        let ((reply, answer), count) = (oneshot::channel(), messages.len());
        let error = match self.publications.try_send(Publication { messages, can_wait, is_repeat, reply }) {
            Ok(()) => match answer_or_stop(answer, &self.publications).await {
                Some(outcomes) => return outcomes,
                None => PublishError::Stopped,
            },
            Err(mpsc::error::TrySendError::Full(_)) => {
                (0..count).for_each(|_| self.drops.count(DropReason::PublishQueueFull));
                PublishError::Busy
            }
            Err(mpsc::error::TrySendError::Closed(_)) => PublishError::Stopped,
        };
        vec![Err(error); count]
    }

    /// Passes the verdict on a message; an accepted one is relayed at once. Never waits.
    pub fn verdict(&self, receipt: Receipt, verdict: Verdict) {
        self.count_if_full(&self.commands.try_send(Command::Verdict(receipt, verdict)));
    }

    /// Returns a message unvalidated, for lack of room. It does not count as seen, so another peer can still
    /// send it. Never waits.
    pub fn turn_away(&self, receipt: Receipt) {
        self.count_if_full(&self.commands.try_send(Command::TurnAway(receipt)));
    }

    /// Accepts a message, and says how soon it is to be relayed. Never waits.
    pub fn accept(&self, receipt: Receipt, urgency: Urgency) {
        if urgency == Urgency::Now {
            self.verdict(receipt, Verdict::Accept);
        } else {
            self.count_if_full(&self.accepted.try_send((receipt, urgency)));
        }
    }

    fn count_if_full<T>(&self, sent: &Result<(), mpsc::error::TrySendError<T>>) {
        if let Err(mpsc::error::TrySendError::Full(_)) = sent {
            self.drops.count(DropReason::VerdictQueueFull);
        }
    }

    /// Runs the event consumer on the network's thread, until it ends, the network stops, or this future is
    /// dropped. Waking another thread per message costs a third of a signature check. The consumer must not
    /// block.
    pub async fn host(&self, consumer: impl Future<Output = ()> + Send + 'static) {
        if let Err(error) = AbortOnDropHandle::new(self.runtime.spawn(consumer)).await
            && let Ok(panic) = error.try_into_panic()
        {
            std::panic::resume_unwind(panic);
        }
    }

    /// Sets our topics: joins new ones, leaves the others, and updates our ENR and handshake. No peer is
    /// dialled before the first call (which may be empty).
    ///
    /// # Errors
    /// [`CommandError`]; nothing has changed then.
    pub async fn subscribe(&self, topics: impl IntoIterator<Item = Topic>) -> Result<(), CommandError> {
        let topics: BTreeSet<Topic> = topics.into_iter().collect();
        self.ask(|reply| Command::Subscribe(topics, reply)).await?
    }

    /// Sets the committees of each subscribed topic, for peer scoring. Call it at startup and every epoch.
    ///
    /// # Errors
    /// [`CommandError::Stopped`].
    pub async fn set_load(&self, load: BTreeMap<Topic, Vec<CommitteeLoad>>) -> Result<(), CommandError> {
        self.send(Command::Load(load)).await
    }

    /// Names the subnets whose peers are sought first and trimmed last.
    ///
    /// # Errors
    /// [`CommandError::Stopped`].
    pub async fn prefer(&self, subnets: BTreeSet<types::SubnetId>) -> Result<(), CommandError> {
        self.send(Command::Prefer(subnets.into_iter().collect())).await
    }

    /// Announces this fork's domain in our ENR and handshake from now on. Does not change the topics.
    ///
    /// # Errors
    /// [`CommandError::UnknownFork`] if the network has no domain for it.
    pub async fn set_fork(&self, fork: SsvFork) -> Result<(), CommandError> {
        self.ask(|reply| Command::Fork(fork, reply)).await?
    }

    /// Dials a peer directly. Discovery usually suffices.
    ///
    /// # Errors
    /// [`CommandError::Stopped`].
    pub async fn dial(&self, peer: PeerId, address: Multiaddr) -> Result<(), CommandError> {
        self.send(Command::Dial(peer, address)).await
    }

    /// Connected peers and the last 256 that left. Verdicts passed before are included in the scores.
    ///
    /// # Errors
    /// [`CommandError::Stopped`].
    pub async fn peers(&self) -> Result<Vec<PeerRecord>, CommandError> {
        self.ask(Command::Peers).await
    }

    /// The topics that we are on, with their peers.
    ///
    /// # Errors
    /// [`CommandError::Stopped`].
    pub async fn topics(&self) -> Result<BTreeMap<Topic, TopicPeers>, CommandError> {
        self.ask(Command::Topics).await
    }

    /// Looks for better peers on topics that miss expected messages. Replaces up to half of each mesh, and
    /// for two minutes seeks up to four new peers, evicting others if there is no room. That is costly, so
    /// call it sparingly.
    ///
    /// # Errors
    /// [`CommandError::Stopped`].
    pub async fn seek(&self, topics: impl IntoIterator<Item = Topic>) -> Result<(), CommandError> {
        self.send(Command::Seek(topics.into_iter().collect())).await
    }

    /// The traffic counters since startup.
    ///
    /// # Errors
    /// [`CommandError::Stopped`].
    pub async fn traffic(&self) -> Result<Traffic, CommandError> {
        self.ask(Command::Traffic).await
    }

    /// Returns up to [`MAX_KNOWN`] ENRs: of saved peers, also from earlier runs, and of nodes that discovery
    /// has met. Without topics, or after withdrawing, we still learn of nodes that contact our discovery
    /// port.
    ///
    /// # Errors
    /// [`CommandError::Stopped`].
    pub async fn known(&self) -> Result<Vec<String>, CommandError> {
        self.ask(Command::Known).await
    }

    /// Adds ENRs that another of our network instances has found; they are dialled like discovered nodes.
    ///
    /// # Errors
    /// [`CommandError::Stopped`].
    pub async fn meet(&self, records: Vec<String>) -> Result<(), CommandError> {
        self.send(Command::Meet(records)).await
    }

    /// Leaves all topics and peers, and seeks none, until there are topics again.
    ///
    /// # Errors
    /// [`CommandError::Stopped`].
    pub async fn withdraw(&self) -> Result<(), CommandError> {
        self.send(Command::Withdraw).await
    }

    /// Our identity.
    #[must_use]
    pub const fn peer_id(&self) -> PeerId {
        self.peer_id
    }

    /// Our listen address: the configured IP with the TCP port that was bound.
    #[must_use]
    pub fn address(&self) -> Multiaddr {
        self.address.clone()
    }

    /// The subnets that our ENR advertises.
    #[must_use]
    pub fn subnets(&self) -> SubnetBits {
        let record = self.local_enr().parse().ok();
        record.and_then(|record| record::entries(&record).subnets).unwrap_or_default()
    }

    /// Our node record, `enr:...`.
    #[must_use]
    pub fn local_enr(&self) -> String {
        self.record.borrow().clone()
    }

    /// How many peers have finished the handshake; can be waited on.
    #[must_use]
    pub fn connected(&self) -> watch::Receiver<usize> {
        self.connected.clone()
    }

    /// Watches our addresses and the status of the trusted peers.
    #[must_use]
    pub fn reach(&self) -> watch::Receiver<Reach> {
        self.reach.clone()
    }

    /// Watches the drop counts, by reason.
    #[must_use]
    pub fn drops(&self) -> watch::Receiver<DropCounts> {
        self.drops.watch()
    }

    /// Stops: leaves all topics, closes all connections, ends discovery. Returns when it is done.
    pub async fn shutdown(&self) {
        // An error means that the task ended before it could answer: stopped all the same.
        let _ = self.ask(Command::Shutdown).await;
    }

    /// Sends a command and waits for its reply.
    async fn ask<T>(&self, command: impl FnOnce(oneshot::Sender<T>) -> Command) -> Result<T, CommandError> {
        let (reply, answer) = oneshot::channel();
        self.send(command(reply)).await?;
        answer_or_stop(answer, &self.commands).await.ok_or(CommandError::Stopped)
    }

    async fn send(&self, command: Command) -> Result<(), CommandError> {
        self.commands.send(command).await.map_err(|_| CommandError::Stopped)
    }
}

/// Waits for the answer to a request in `queue`; `None` if the network task ends first.
///
/// Waiting for `answer` alone could last for ever: a request that arrives while the task drops its receiver
/// stays in the queue, with its reply channel open, for as long as a handle exists.
async fn answer_or_stop<T, R>(mut answer: oneshot::Receiver<T>, queue: &mpsc::Sender<R>) -> Option<T> {
    tokio::select! {
        biased;
        answered = &mut answer => answered.ok(),
        // The task may have answered just before it ended.
        () = queue.closed() => answer.try_recv().ok(),
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;
    use std::task::Poll;

    use futures::poll;
    use types::SubnetId;

    use super::*;

    /// A handle without a task, whose queues have one place each.
    fn handle() -> (NetworkHandle, mpsc::Receiver<Publication>, mpsc::Receiver<Command>, Topic) {
        let (publications, published) = mpsc::channel(1);
        let (commands, commanded) = mpsc::channel(1);
        let handle = NetworkHandle {
            peer_id: PeerId::random(),
            address: Multiaddr::empty(),
            publications,
            commands,
            accepted: mpsc::channel(1).0,
            runtime: tokio::runtime::Handle::current(),
            record: watch::channel(String::new()).1,
            connected: watch::channel(0).1,
            reach: watch::channel(Reach::default()).1,
            drops: Arc::default(),
        };
        (handle, published, commanded, Topic { fork: SsvFork::Alan, subnet: SubnetId::new(114).unwrap() })
    }

    #[tokio::test]
    async fn a_burst_is_one_request_and_fails_whole_at_a_full_queue() {
        let (handle, mut published, _commanded, topic) = handle();
        let burst = || handle.publish_all(vec![(topic, Bytes::new()); 31], true);
        let mut first = pin!(burst());
        assert!(poll!(&mut first).is_pending());
        assert_eq!(burst().await, [Err(PublishError::Busy); 31]);
        assert_eq!(handle.drops().borrow().get(DropReason::PublishQueueFull), 31);
        assert_eq!(published.try_recv().unwrap().messages.len(), 31);
    }

    #[tokio::test]
    async fn a_request_left_in_the_queue_of_a_stopped_network_fails() {
        let (handle, mut published, mut commanded, topic) = handle();
        let (mut publish, mut peers) = (pin!(handle.publish(topic, &b"late"[..])), pin!(handle.peers()));
        assert!(poll!(&mut publish).is_pending() && poll!(&mut peers).is_pending());

        // Closed but not emptied: how a queue is left when a request arrives while its receiver is dropped.
        published.close();
        commanded.close();

        assert_eq!(poll!(publish), Poll::Ready(Err(PublishError::Stopped)));
        assert!(matches!(poll!(peers), Poll::Ready(Err(CommandError::Stopped))));
    }
}
