//! Who is on which topic, and who brings which message when.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result};
use bench::main_network::{Kind, Said, Strangers, peer_id};
use network::PeerId;
use rand::seq::SliceRandom;
use rand_chacha::ChaCha20Rng;
use rand_chacha::rand_core::SeedableRng;
use types::{NetworkRules, Slot, Topic};

use super::wire;

/// Peers on each topic.
pub const SEATS: usize = 8;
/// Milliseconds after a message's first copy at which each copy comes.
const COPIES_AFTER: [u64; 4] = [0, 10, 35, 80];
/// From this size on ssv 2.5 tells its mesh that it has a message.
const IDONTWANT_FROM: usize = 1_024;

/// The node, and what it hears.
#[derive(Clone)]
pub struct Setting {
    pub strangers: Arc<Strangers>,
    pub rules: Arc<NetworkRules>,
    /// The node's topics, all of one fork.
    pub topics: BTreeSet<Topic>,
    pub node: PeerId,
    /// Where it listens on this machine.
    pub port: u16,
    /// At least as many as sit on one topic.
    pub peers: usize,
}

/// Some of the seats on one topic, a bit for each.
pub type Seats = u8;

/// The seat of a peer on the topic with this place, or no bit. Peers take the seats of all topics in turns.
pub const fn seat_of(peer: usize, peers: usize, topic: usize) -> Seats {
    let seat = (peer + peers - topic * SEATS % peers) % peers;
    if seat < SEATS { 1 << seat } else { 0 }
}

/// A message, ready for the wire.
pub struct Message {
    pub rpc: Vec<u8>,
    /// The gossip payload.
    pub data: Vec<u8>,
    /// The place of its topic.
    pub topic: usize,
    pub signatures: usize,
    pub is_selection_proof: bool,
    pub bringers: Seats,
    /// Its id, if it is large enough for IDONTWANT.
    pub id: Option<Vec<u8>>,
}

/// The gossip of one slot.
pub struct Script {
    pub slot: Slot,
    /// The sequence number of each is [`sequence`] of its place.
    pub(super) messages: Vec<Message>,
    /// For each peer: how far into the slot it brings the message of which place, in that order.
    pub(super) copies: Vec<Vec<(Duration, usize)>>,
}

const fn sequence(slot: Slot, place: u64) -> u64 {
    slot.get() << 32 | place
}

/// The slot and the place of the message with this sequence number.
pub const fn of_sequence(sequence: u64) -> (Slot, usize) {
    (Slot(sequence >> 32), (sequence & 0xffff_ffff) as usize)
}

impl Setting {
    /// Signs `times` the main network's gossip of a slot. Blocks, and takes all cores.
    pub fn prepare(&self, slot: Slot, times: usize) -> Result<Arc<Script>> {
        let said = self.strangers.say(&self.rules, &self.topics, (slot, times))?;
        let (topics, names): (Vec<_>, _) = (self.topics.iter().copied().collect(), self.topic_names());
        let mut rng = ChaCha20Rng::seed_from_u64(slot.get());
        let mut script = Script { slot, messages: Vec::new(), copies: vec![Vec::new(); self.peers] };
        for (place, Said { payload, topic, data }) in said.into_iter().enumerate() {
            let id = (data.len() >= IDONTWANT_FROM).then(|| network::message_id(&self.rules, topic, &data));
            let topic = topics.binary_search(&topic).ok().context("a message on no topic of the node")?;
            let mut seats: [usize; SEATS] = std::array::from_fn(|seat| seat);
            seats.shuffle(&mut rng);
            let mut bringers = 0;
            for (seat, after) in seats.into_iter().zip(COPIES_AFTER) {
                let copies = script.copies.get_mut((topic * SEATS + seat) % self.peers.max(1));
                copies.context("no peers")?.push((Duration::from_millis(payload.at_millis + after), place));
                bringers |= 1 << seat;
            }
            let author = peer_id(payload.signers.first().map_or(0, |signer| signer.get().to_le_bytes()[0]));
            script.messages.push(Message {
                rpc: wire::publish(&author, &data, sequence(slot, place as u64), &names[topic]),
                topic,
                signatures: payload.signers.len(),
                is_selection_proof: payload.kind == Kind::SelectionProofs,
                bringers,
                id: id.transpose()?.map(|id| id.as_bytes().to_vec()),
                data,
            });
        }
        script.copies.iter_mut().for_each(|copies| copies.sort_unstable());
        Ok(Arc::new(script))
    }

    /// The names of the topics on the wire, each at its place.
    pub(super) fn topic_names(&self) -> Vec<String> {
        self.topics.iter().map(|topic| self.rules.topic(topic.fork, topic.subnet)).collect()
    }
}
