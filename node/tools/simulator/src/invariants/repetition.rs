//! A running node repeats its partial signature of an exit only while it lacks a quorum, and seldom enough for other clients.

use std::collections::BTreeMap;

use types::{MessageId, PublicKeyBytes, RunnerRole, ValidatorIndex};

use super::{Invariant, require};
use crate::keys::Key;
use crate::scenario::SLOT_MS;
use crate::world::now_ms;

/// Longer than any client's memory, which each message of the exit renews.
const MEMORY_MS: u64 = 96 * SLOT_MS;
/// After so long an exit is worth one penalty.
const OVERDUE_MS: u64 = 3_600_000;
/// Between two repetitions, whatever their exits.
const APART_MS: u64 = 300_000;
/// A repetition that is being signed cannot be called back, and those that others began at the same tick may complete the quorum meanwhile.
const UNDER_WAY_MS: u64 = SLOT_MS / 4;

/// What peers have seen of one process's exits.
#[derive(Default)]
pub struct PeerMemory {
    exits: BTreeMap<MessageId, Sent>,
    last_repetition_ms: Option<u64>,
    /// Since when it has the whole signature of a validator's exit.
    complete: BTreeMap<PublicKeyBytes, u64>,
}

struct Sent {
    ms: u64,
    remembered_until: u64,
}

impl PeerMemory {
    pub fn sent(&mut self, id: MessageId) {
        let ms = now_ms();
        if id.role() == RunnerRole::VoluntaryExit
            && let Some(before) = self.exits.insert(id, Sent { ms, remembered_until: ms + MEMORY_MS })
        {
            require!(
                before.remembered_until < ms || before.ms + OVERDUE_MS <= ms,
                Invariant::NoFalseBlame,
                "an exit is repeated while peers remember it"
            );
            require!(
                self.last_repetition_ms.replace(ms).is_none_or(|last| last + APART_MS <= ms),
                Invariant::NoFalseBlame,
                "two exits are repeated within five minutes"
            );
            require!(
                self.complete.get(&id.validator_key()).is_none_or(|since| ms <= since + UNDER_WAY_MS),
                Invariant::NoFalseBlame,
                "an exit is repeated after its quorum"
            );
        }
    }

    pub fn relayed(&mut self, id: &MessageId) {
        if let Some(sent) = self.exits.get_mut(id).filter(|sent| sent.remembered_until >= now_ms()) {
            sent.remembered_until = now_ms() + MEMORY_MS;
        }
    }

    pub fn completed(&mut self, validator: ValidatorIndex) {
        self.complete.entry(Key::of_validator(validator.0).bytes()).or_insert_with(now_ms);
    }
}
