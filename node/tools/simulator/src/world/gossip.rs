//! The network: a link from every host to every other one. As in gossipsub, a host hears only its topics, and the same bytes once in 385 s.

use std::collections::BTreeMap;
use std::hash::Hash;
use std::time::{Duration, UNIX_EPOCH};

use bytes::Bytes;
use types::{
    Decode, MsgType, PartialSignatureMessages, PartialSignatureType, QbftMessage, QbftMessageType,
    RunnerRole, SignedSsvMessage, Slot, ValidatorIndex,
};

use super::{CLOCK_SPREAD, World, now_ms, with};
use crate::doubles::network::{InboundMessage, NetworkEvent, PeerId, PublishError, Topic, Verdict};
use crate::executor::{self, Host, draw, host, now};
use crate::invariants::{Invariant, require};
use crate::scenario::{Choice, Client, Fault, SLOT_MS, Spread};

/// A set of hosts, one bit each.
pub type Hosts = u64;
pub const EVERYBODY: Hosts = Hosts::MAX;
const SEEN_MS: u64 = 385_000;

#[derive(Default)]
pub struct Gossip {
    messages: Vec<Message>,
    by_bytes: BTreeMap<Bytes, usize>,
}

struct Message {
    id: types::MessageId,
    topic: Topic,
    data: Bytes,
    is_commit: bool,
    is_decision: bool,
    /// From then on ssv 2.5 neither takes nor relays it.
    outdated_ms: u64,
    /// Whether an honest operator made it.
    is_honest: bool,
    author: Host,
    /// The process that made it has ended.
    is_of_earlier_run: bool,
    /// Who has it or will get it, so that nobody needs to relay it there.
    reached: Hosts,
    seen: Hosts,
    first_sent_ms: u64,
}

/// One message on one link.
#[derive(Clone, Copy)]
pub struct Delivery {
    pub message: usize,
    pub from: Host,
    /// It arrives even where it was seen before.
    pub is_repetition: bool,
}

impl Gossip {
    pub const fn len(&self) -> usize {
        self.messages.len()
    }

    /// Whom a traitor replays a message to. It would not complete an exit with a partial signature that somebody has missed.
    pub fn unhelped_by(&self, message: usize) -> Hosts {
        let Message { id, reached, .. } = self.messages[message];
        if id.role() == RunnerRole::VoluntaryExit { reached } else { EVERYBODY }
    }

    /// The consensus messages of all duties of a slot, as far as they were sent within the last two slots.
    pub fn recent_steps(&self, slot: Slot) -> Vec<(SignedSsvMessage, QbftMessage)> {
        let recent = self.messages.iter().rev().take_while(|it| it.first_sent_ms + 2 * SLOT_MS >= now_ms());
        recent
            .filter_map(|message| SignedSsvMessage::from_ssz_bytes(&message.data).ok())
            .filter_map(|signed| consensus_step(&signed.ssv_message).map(|step| (signed, step)))
            .filter(|(_, step)| step.height == slot)
            .collect()
    }

    /// Whether a traitor has signed a decided value of this slot for a validator, and its partial signature
    /// missed a host.
    pub fn hides_signature(&self, slot: Slot, validator: ValidatorIndex, host: Host) -> bool {
        let hidden = self.messages.iter().filter(|it| !it.is_honest && it.reached & 1 << host == 0);
        hidden
            .filter_map(|message| SignedSsvMessage::from_ssz_bytes(&message.data).ok())
            .filter(|signed| signed.ssv_message.msg_type == MsgType::PartialSignature)
            .filter_map(|signed| PartialSignatureMessages::from_ssz_bytes(&signed.ssv_message.data).ok())
            .filter(|bundle| bundle.slot == slot && bundle.msg_type == PartialSignatureType::PostConsensus)
            .any(|bundle| bundle.messages.iter().any(|partial| partial.validator_index == validator))
    }

    /// A host's process has ended.
    pub fn forget(&mut self, host: Host) {
        for message in &mut self.messages {
            message.seen &= !(1 << host);
            message.is_of_earlier_run |= message.author == host;
        }
    }
}

/// The step of consensus in a message, if it is one.
pub fn consensus_step(message: &types::SsvMessage) -> Option<QbftMessage> {
    (message.msg_type == MsgType::Consensus).then(|| QbftMessage::from_ssz_bytes(&message.data).ok())?
}

impl World {
    /// The current host's node publishes.
    pub fn publish(&mut self, topic: Topic, data: Bytes) -> Result<(), PublishError> {
        if self.scenario.neighbour.is_some() && self.is_deserted(topic) {
            return Err(PublishError::NoPeers);
        }
        if let Some(conduct) = self.here().conduct {
            self.betray(
                conduct,
                topic,
                &SignedSsvMessage::from_ssz_bytes(&data).expect("the product's own message"),
            );
            return Ok(());
        }
        let delivery = self.enter(topic, data);
        let seen = &mut self.gossip.messages[delivery.message].seen;
        if std::mem::replace(seen, *seen | 1 << host()) & 1 << host() != 0 {
            return Err(PublishError::Duplicate);
        }
        self.send(delivery, EVERYBODY, 0);
        Ok(())
    }

    /// Gives a message of the current host its number.
    pub(super) fn enter(&mut self, topic: Topic, data: Bytes) -> Delivery {
        let signed = SignedSsvMessage::from_ssz_bytes(&data).expect("even traitors send what decodes");
        let (id, signers) = (signed.ssv_message.msg_id, signed.operator_ids.as_slice());
        let step = consensus_step(&signed.ssv_message);
        let about = step.as_ref().map(|step| (step.msg_type, step.height, step.round, step.data_round));
        tracing::debug!(role = ?id.role(), ?signers, ?about, "sent");
        (id, signers, about, data.len()).hash(&mut self.trace);
        let outdated_ms =
            step.as_ref().filter(|_| signers.len() == 1).and_then(|step| self.outdated_ms(id.role(), step));
        let is_commit = step.is_some_and(|step| step.msg_type == QbftMessageType::Commit);
        let is_honest = self.here().conduct.is_none();
        let Gossip { messages, by_bytes } = &mut self.gossip;
        if by_bytes.get(&data).is_some_and(|known| messages[*known].first_sent_ms + SEEN_MS < now_ms()) {
            by_bytes.remove(&data);
        }
        let message = *by_bytes.entry(data.clone()).or_insert_with(|| {
            messages.push(Message {
                id,
                topic,
                data,
                is_commit,
                is_decision: signers.len() > 1,
                outdated_ms: outdated_ms.unwrap_or(u64::MAX),
                is_honest,
                author: host(),
                is_of_earlier_run: false,
                reached: 1 << host(),
                seen: 0,
                first_sent_ms: now_ms(),
            });
            messages.len() - 1
        });
        Delivery { message, from: host(), is_repetition: false }
    }

    /// When the estimated round is more than two after that of a step, in true Unix milliseconds. Proposers are exempt.
    fn outdated_ms(&self, role: RunnerRole, step: &QbftMessage) -> Option<u64> {
        let due = self.votes_due_ms(step.height);
        let base = if role == RunnerRole::Committee { due } else { 2 * due };
        let last = step.round.get().saturating_add(2).min(20);
        let end = base + last.min(8) * 2_000 + last.saturating_sub(8) * 120_000;
        (role != RunnerRole::Proposer).then(|| self.rules.slot_start_millis(step.height).saturating_add(end))
    }

    /// Puts a message on the links to these hosts, after `delay` microseconds.
    pub(super) fn send(&mut self, delivery: Delivery, audience: Hosts, delay: u64) {
        for to in (0..self.machines.len()).filter(|to| audience & 1 << to != 0 && *to != delivery.from) {
            let Some(departure) = self.departure(delivery, to) else { continue };
            self.gossip.messages[delivery.message].reached |= 1 << to;
            let arrival = departure + delay + self.latency();
            arrive_at(arrival, to, delivery, 1);
            if self.scenario.has(Choice::Repetition) && draw(10) == 0 {
                arrive_at(arrival + draw(3_000_000), to, Delivery { is_repetition: true, ..delivery }, 1);
            }
        }
    }

    /// When the link takes the message; `None` if it loses it.
    fn departure(&self, delivery: Delivery, to: Host) -> Option<u64> {
        let links = self.scenario.links;
        // A host whose clock is a little ahead has begun the first slot without loss already.
        if now() + CLOCK_SPREAD < links.lossy_until * SLOT_MS * 1_000 && draw(100) < links.loss_percent {
            return None;
        }
        let mut departure = now();
        for incident in &self.scenario.incidents {
            let hits = |host: Host| incident.hits(self.machines[host].name, now_ms());
            match (incident.fault, hits(delivery.from), hits(to)) {
                (Fault::Partition | Fault::Mute, true, false)
                | (Fault::Partition | Fault::Deaf, false, true) => return None,
                (Fault::CommitsLost, _, true) if self.gossip.messages[delivery.message].is_commit => {
                    return None;
                }
                (Fault::Stall, sender, receiver) if sender != receiver => {
                    departure = departure.max(incident.ms.end * 1_000);
                }
                _ => {}
            }
        }
        Some(departure)
    }

    fn latency(&self) -> u64 {
        let longest = self.scenario.links.latency_ms * 1_000;
        match self.scenario.links.spread {
            Spread::Constant => longest,
            Spread::Uniform => draw(longest + 1),
            Spread::LongTail => longest / (1 + draw(16)),
        }
    }

    fn arrive(&mut self, receipt: Delivery) {
        let received_at = UNIX_EPOCH + Duration::from_micros(self.wall_clock());
        let meets_go =
            self.scenario.has(Choice::Relay) || self.scenario.setup(self.operator()).client == Client::Go;
        if meets_go && self.true_clock() / 1_000 >= self.gossip.messages[receipt.message].outdated_ms {
            return;
        }
        let (machine, message) = (&self.machines[host()], &mut self.gossip.messages[receipt.message]);
        let is_new = receipt.is_repetition || message.seen & 1 << host() == 0;
        if let Some(process) = &machine.process
            && is_new
            && machine.topics.contains(&message.topic)
        {
            message.seen |= 1 << host();
            let (topic, data, from) = (message.topic, message.data.clone(), PeerId(receipt.from));
            // The real network also drops what finds the queue full.
            let _ = process.inbox.try_send(NetworkEvent::Message(InboundMessage {
                receipt,
                topic,
                data,
                from,
                received_at,
            }));
        }
    }

    /// The current host's node has validated a message.
    pub fn judged(&mut self, delivery: Delivery, verdict: Verdict) {
        if self.here().conduct.is_some() {
            return;
        }
        let Message { id, reached, is_honest, is_decision, .. } = self.gossip.messages[delivery.message];
        if verdict == Verdict::Accept {
            self.here().peer_memory.relayed(&id);
        }
        match verdict {
            // Gossipsub relays everything, and consensus relies on that for a decision that a traitor shows to some only.
            Verdict::Accept if self.scenario.has(Choice::Relay) || (is_decision && !is_honest) => {
                self.send(Delivery { from: host(), is_repetition: false, ..delivery }, !reached, 0);
            }
            Verdict::Reject(rule) if !delivery.is_repetition => {
                let sender = &self.machines[delivery.from];
                require!(
                    !is_honest || sender.conduct.is_some(),
                    Invariant::NoFalseBlame,
                    "honest operator {} is penalised for {rule}",
                    sender.operator
                );
            }
            Verdict::Accept | Verdict::Ignore | Verdict::Reject(_) => {}
        }
    }
}

/// Lets `copies` of a message arrive at once.
pub(super) fn arrive_at(moment: u64, to: Host, delivery: Delivery, copies: usize) {
    executor::at(moment, to, move || with(|world| (0..copies).for_each(|_| world.arrive(delivery))));
}

/// A traitor's aimed replays, for the rest of the history. Restarted nodes get their own recent messages back, and its own partial signature of
/// an exit comes again often enough to leave no silence.
pub(super) fn replay_harmful() {
    const EVERY_MS: u64 = 3_000;
    const RECENT_MS: u64 = 60_000;
    const EXIT_EVERY_MS: u64 = 600_000;
    with(|world| {
        for message in 0..world.gossip.len() {
            let Message { id, author, is_of_earlier_run, first_sent_ms, .. } = world.gossip.messages[message];
            let delivery = Delivery { message, from: host(), is_repetition: true };
            if author != host() {
                if is_of_earlier_run && now_ms() < first_sent_ms + RECENT_MS {
                    arrive_at(now(), author, delivery, 1);
                }
            } else if id.role() == RunnerRole::VoluntaryExit && now_ms().is_multiple_of(EXIT_EVERY_MS) {
                world.send(delivery, EVERYBODY, 0);
            }
        }
    });
    executor::at(now() + EVERY_MS * 1_000, host(), replay_harmful);
}
