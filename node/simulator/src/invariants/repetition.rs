//! A running node never repeats its partial signature of an exit while a peer of another client may remember it.

use std::collections::BTreeMap;

use types::{MessageId, RunnerRole};

use super::{Invariant, require};
use crate::scenario::SLOT_MS;
use crate::world::now_ms;

/// Longer than any client's memory, which each message of the exit renews.
const MEMORY_MS: u64 = 96 * SLOT_MS;

/// For each exit, until when peers remember this node's partial signature.
#[derive(Default)]
pub struct PeerMemory(BTreeMap<MessageId, u64>);

impl PeerMemory {
    pub fn sent(&mut self, id: MessageId) {
        if id.role() == RunnerRole::VoluntaryExit {
            let until = self.0.insert(id, now_ms() + MEMORY_MS);
            require!(
                until < Some(now_ms()),
                Invariant::NoFalseBlame,
                "an exit is repeated while peers remember it"
            );
        }
    }

    pub fn relayed(&mut self, id: &MessageId) {
        if let Some(until) = self.0.get_mut(id).filter(|until| **until >= now_ms()) {
            *until = now_ms() + MEMORY_MS;
        }
    }
}
