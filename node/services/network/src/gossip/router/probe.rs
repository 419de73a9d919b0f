//! Feeds a stream to a router between two peers, to compare the result with Go. Not part of the node.

use std::sync::{Arc, LazyLock};
use std::time::Instant;

use libp2p::PeerId;
use types::{NetworkRules, SsvFork, SubnetId};

use super::Router;
use crate::gossip::id_switch::IdsInUse;
use crate::gossip::message_id::{Id, Version};
use crate::gossip::wire::{self, Control};
use crate::rules::WireRules;
use crate::{NetworkEvent, Topic, Urgency, Verdict};

/// The one topic that the router is on.
pub(crate) const TOPIC: &str = "ssv.v2.0";
/// More messages than fit in a fuzzer's input.
const QUEUE: usize = 4096;

/// A peer's stream's result, if all messages are valid.
pub(crate) struct Heard {
    pub keeps_stream: bool,
    pub is_penalised: bool,
    /// The data and ID of each message passed to validation.
    pub taken: Vec<(Vec<u8>, Id)>,
    /// The stream to the other peer, which is in the mesh.
    pub sent: Vec<u8>,
}

/// The router is peer 1, the forwarder 2, and the other one 3.
pub(crate) fn peer(number: u8) -> Option<PeerId> {
    PeerId::from_bytes(&[&[0x12, 32][..], &[number; 32]].concat()).ok()
}

/// Feeds RPCs to a fresh router that has IDs of this version.
pub(crate) fn hear(stream: &[u8], version: Version) -> Option<Heard> {
    static RULES: LazyLock<Option<WireRules>> =
        LazyLock::new(|| NetworkRules::builtin("mainnet").ok().as_ref().map(WireRules::new));
    let (forwarder, listener, now) = (peer(2)?, peer(3)?, Instant::now());
    let (events, mut handed_up) = tokio::sync::mpsc::channel(QUEUE);
    let mut router = Router::new(peer(1)?, RULES.as_ref()?, events, Arc::default());
    router.ids = IdsInUse::only(version);
    router.join(Topic { fork: SsvFork::Alan, subnet: SubnetId::new(0)? }, now);
    let greeting = [wire::subscribe([TOPIC], true), Control::graft(TOPIC).frame()].concat();
    for id in [forwarder, listener] {
        router.add_peer(id, true, None, now);
        router.receive(&id, &greeting, now).ok()?;
    }
    let keeps_stream = router.receive(&forwarder, stream, now).is_ok_and(<[u8]>::is_empty);
    // Read before the peer earns offsetting score.
    let is_penalised = router.score(&forwarder)? < 0.0;
    let (mut taken, mut sent) = (Vec::new(), Vec::new());
    while let Ok(NetworkEvent::Message(message)) = handed_up.try_recv() {
        router.apply_verdict(&message.receipt, Verdict::Accept, Urgency::Now, now);
        taken.push((message.data.to_vec(), message.receipt.message_id()));
    }
    loop {
        let mut write = Vec::new();
        router.peers.get_mut(&listener)?.outbox.take_next_write(&mut write);
        if write.is_empty() {
            return Some(Heard { keeps_stream, is_penalised, taken, sent });
        }
        sent.append(&mut write);
    }
}
