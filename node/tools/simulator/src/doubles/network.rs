//! The current host's way into [`crate::world::gossip`].

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::SystemTime;

pub use ::network::*;
use bytes::Bytes;
use tokio::sync::{mpsc, watch};
use types::{NetworkRules, SsvFork, SubnetId};

use crate::executor::{Host, now, sleep_until};
use crate::scenario::{Fault, Incident};
use crate::world;
pub use crate::world::gossip::Delivery as Receipt;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PeerId(pub Host);

impl PeerId {
    pub fn to_bytes(self) -> Vec<u8> {
        self.0.to_le_bytes().to_vec()
    }
}

impl std::fmt::Display for PeerId {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "host {}", self.0 + 1)
    }
}

#[allow(dead_code, reason = "the product matches on them")]
pub enum NetworkEvent {
    Message(InboundMessage),
    PeerConnected { peer: PeerId },
    PeerDisconnected { peer: PeerId, reason: DisconnectReason },
    PeerRefused { peer: PeerId, reason: DisconnectReason },
    PeerSubscribed {},
    PeerUnsubscribed {},
}

pub struct InboundMessage {
    pub receipt: Receipt,
    pub topic: Topic,
    pub data: Bytes,
    pub from: PeerId,
    pub received_at: SystemTime,
}

/// Tells a node from its peer, and no more.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Who {
    Own,
    Other,
}

pub struct PeerRecord {
    pub peer: Who,
    pub state: PeerState,
    pub meshed: Vec<Topic>,
    pub subscribed: Vec<Topic>,
}

pub struct Network;

impl Network {
    pub async fn start(
        _: NetworkConfig,
        _: Arc<NetworkRules>,
    ) -> Result<(NetworkHandle, mpsc::Receiver<NetworkEvent>), &'static str> {
        Err("a simulated host has one network identity")
    }
}

/// Connections are not simulated: there always is a peer on the host's topics, though it may hear nothing.
#[derive(Clone)]
pub struct NetworkHandle(watch::Receiver<usize>);

impl NetworkHandle {
    pub fn new() -> Self {
        Self(watch::channel(1).1)
    }

    pub async fn publish(&self, topic: Topic, data: impl Into<Bytes>) -> Result<(), PublishError> {
        world::with(|world| world.publish(topic, data.into()))
    }

    /// The simulated network has delays of its own.
    pub async fn publish_all(&self, messages: Vec<(Topic, Bytes)>, _: bool) -> Vec<Result<(), PublishError>> {
        let slowness = |one: &Incident| if let Fault::Overloaded { ms } = one.fault { ms } else { 0 };
        let ms: u64 = world::with(|world| world.incidents_at(world::now_ms()).map(slowness).sum());
        sleep_until(now() + ms * 1_000).await;
        messages.into_iter().map(|(topic, data)| world::with(|world| world.publish(topic, data))).collect()
    }

    pub async fn publish_again(&self, messages: Vec<(Topic, Bytes)>) -> Vec<Result<(), PublishError>> {
        self.publish_all(messages, true).await
    }

    pub fn verdict(&self, receipt: Receipt, verdict: Verdict) {
        world::with(|world| world.judged(receipt, verdict));
    }

    /// The simulated network has delays of its own.
    pub fn accept(&self, receipt: Receipt, _: Urgency) {
        self.verdict(receipt, Verdict::Accept);
    }

    /// The worst case: no other copy comes.
    pub fn turn_away(&self, receipt: Receipt) {
        self.verdict(receipt, Verdict::Ignore);
    }

    pub async fn host(&self, consumer: impl Future<Output = ()>) {
        consumer.await;
    }

    pub async fn subscribe(&self, topics: Vec<Topic>) -> Result<(), CommandError> {
        world::with(|world| world.here().topics = topics);
        Ok(())
    }

    pub async fn withdraw(&self) -> Result<(), CommandError> {
        self.subscribe(Vec::new()).await
    }

    pub const fn peer_id(&self) -> Who {
        Who::Own
    }

    pub async fn peers(&self) -> Result<Vec<PeerRecord>, CommandError> {
        let topics = world::with(|world| world.here().topics.clone());
        Ok(vec![PeerRecord {
            peer: Who::Other,
            state: PeerState::Connected,
            meshed: topics.clone(),
            subscribed: topics,
        }])
    }

    pub fn connected(&self) -> watch::Receiver<usize> {
        self.0.clone()
    }

    pub async fn set_load(&self, _: BTreeMap<Topic, Vec<CommitteeLoad>>) -> Result<(), CommandError> {
        Ok(())
    }

    pub async fn prefer(&self, _: BTreeSet<SubnetId>) -> Result<(), CommandError> {
        Ok(())
    }

    pub async fn set_fork(&self, _: SsvFork) -> Result<(), CommandError> {
        Ok(())
    }

    pub async fn known(&self) -> Result<Vec<String>, CommandError> {
        Ok(Vec::new())
    }

    pub async fn meet(&self, _: Vec<String>) -> Result<(), CommandError> {
        Ok(())
    }

    pub async fn shutdown(&self) {}
}
