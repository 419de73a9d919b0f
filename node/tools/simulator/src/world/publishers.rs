//! What each beacon node of the current host does with a block of the committee and with its payload.
//!
//! Every payload has blobs. The crate's `BLOCKS.md` has the clients' habits as a table.

use std::collections::BTreeMap;

use types::Root;
use types::beacon::AnySignedProposal;
use types::beacon::gloas::payload::SignedExecutionPayloadEnvelope;

use super::{World, now_ms, now_slot};
use crate::executor::{Host, host};
use crate::scenario::{BeaconClient, Outage, Publisher, SLOT_MS};

/// The status of a node's answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reply {
    /// 200.
    Taken,
    /// 202.
    Accepted,
    /// 400.
    Refused,
    /// 400, with words that say so.
    AlreadySeen,
}

/// By host, place in its list of nodes, and block.
pub type Imports = BTreeMap<(Host, usize, Root), Import>;

#[derive(Default, Clone, Copy)]
pub struct Import {
    /// When the operator first handed the block to this node.
    handed_ms: Option<u64>,
    /// The node has taken the envelope, with its blobs or without, and takes no other.
    has_seen_envelope: bool,
}

impl World {
    fn publisher(&self, place: usize) -> Publisher {
        self.scenario.publishers_of(self.operator()).swap_remove(place)
    }

    /// The outage that a node has now.
    pub fn outage(&self, place: usize) -> Option<Outage> {
        self.publisher(place).outage.filter(|outage| outage.ms.contains(&(now_ms() % SLOT_MS)))
    }

    /// While an answer is not ready: when it is, or when an outage begins before that.
    pub fn next_look(&self, place: usize, ready_ms: u64) -> Option<u64> {
        let outage = self.publisher(place).outage_in(now_slot());
        let begins = outage.map(|outage| outage.start).filter(|start| *start > now_ms());
        (now_ms() < ready_ms).then(|| begins.map_or(ready_ms, |begins| begins.min(ready_ms)))
    }

    fn import(&mut self, place: usize, block: Root) -> &mut Import {
        self.imports.entry((host(), place, block)).or_default()
    }

    /// When a block reaches a node, from its operator or by gossip; `None` while the network lacks it.
    fn arrival_at(&self, place: usize, block: Root) -> Option<u64> {
        let gossiped = self.published_ms(block)? + self.publisher(place).gossip_ms;
        let handed = self.imports.get(&(host(), place, block)).and_then(|import| import.handed_ms);
        Some(handed.map_or(gossiped, |handed| handed.min(gossiped)))
    }

    /// When a node has imported a block. An import that meets an outage begins anew after it.
    fn imported_at(&self, place: usize, block: Root) -> Option<u64> {
        let node = self.publisher(place);
        let arrival = self.arrival_at(place, block)?;
        let outage = node.outage_in(arrival / SLOT_MS);
        let met = outage.filter(|outage| arrival < outage.end && outage.start <= arrival + node.import_ms);
        Some(met.map_or(arrival, |outage| outage.end) + node.import_ms)
    }

    pub fn has_imported(&self, place: usize, block: Root) -> bool {
        self.imported_at(place, block).is_some_and(|ms| ms <= now_ms())
    }

    /// A node passes a block on at once. Returns its answer, and the millisecond in which it gives that.
    pub fn hand_block(&mut self, place: usize, block: &AnySignedProposal) -> (Reply, u64) {
        let root = block.block_root();
        let is_known = self.arrival_at(place, root).is_some_and(|ms| ms <= now_ms());
        if !self.publish_block(block) {
            return (Reply::Refused, now_ms());
        }
        if self.published(root).is_some() {
            self.import(place, root).handed_ms.get_or_insert_with(now_ms);
        }
        match self.publisher(place).client {
            BeaconClient::Lighthouse if is_known => (Reply::Accepted, now_ms()),
            BeaconClient::Prysm if is_known => (Reply::Taken, now_ms()),
            BeaconClient::Lighthouse | BeaconClient::Prysm | BeaconClient::Teku | BeaconClient::Nimbus => {
                (Reply::Taken, self.imported_at(place, root).unwrap_or_else(now_ms))
            }
        }
    }

    pub fn hand_payload(&mut self, place: usize, envelope: &SignedExecutionPayloadEnvelope) -> Reply {
        let block = envelope.message.beacon_block_root;
        let client = self.publisher(place).client;
        if !self.has_imported(place, block) {
            tracing::info!(place, ?client, "a payload has come before its block is imported");
            self.payloads.note_early(block);
            // Teku keeps the envelope for later, without the blobs.
            self.import(place, block).has_seen_envelope |= client == BeaconClient::Teku;
            return if client == BeaconClient::Nimbus { Reply::Accepted } else { Reply::Refused };
        }
        let is_repeated = std::mem::replace(&mut self.import(place, block).has_seen_envelope, true);
        if is_repeated && client == BeaconClient::Teku {
            return Reply::AlreadySeen;
        }
        self.publish_envelope(envelope);
        Reply::Taken
    }
}
