//! What all peers know together: who is in the node's mesh, and who has which message.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use types::{Decode, MessageId, MsgType, OperatorId, QbftMessage, RunnerRole, SignedSsvMessage, Slot};

use super::report::{Delays, Report};
use super::script::{SEATS, Script, Seats, of_sequence, seat_of};
use super::wire::Heard;

/// The seats of a topic.
#[derive(Clone, Copy, Default)]
struct Table {
    /// Who has heard that the node is on it.
    told: Seats,
    in_mesh: Seats,
}

#[derive(Clone, Copy, Default)]
struct Progress {
    first_copy: Option<Instant>,
    got: Seats,
    /// Who has the node's IDONTWANT.
    unwanted: Seats,
}

/// A slot that is being played, or waits for it.
pub struct Play {
    script: Arc<Script>,
    start: Instant,
    /// For each message.
    progress: Vec<Progress>,
    /// For each topic: who has been in the mesh since the slot's first copy.
    in_mesh: Option<Vec<Seats>>,
    proofs: Vec<Duration>,
    others: Vec<Duration>,
    report: Report,
}

impl Play {
    fn missed(&self) -> usize {
        let in_mesh = |topic: usize| self.in_mesh.as_ref().map_or(Seats::MAX, |seats| seats[topic]);
        let all = self.script.messages.iter().zip(&self.progress);
        all.filter(|(message, progress)| in_mesh(message.topic) & !(message.bringers | progress.got) != 0)
            .count()
    }

    fn copies_left(&self) -> usize {
        let copies: usize = self.script.copies.iter().map(Vec::len).sum();
        copies - self.report.copies_brought - self.report.copies_spared
    }

    pub fn report(self) -> Report {
        let messages = &self.script.messages;
        Report {
            messages: messages.len(),
            signatures: messages.iter().map(|message| message.signatures).sum(),
            bytes: messages.iter().map(|message| message.rpc.len()).sum(),
            missed: self.missed(),
            proofs: Delays::of(self.proofs),
            others: Delays::of(self.others),
            ..self.report
        }
    }
}

pub struct Tally {
    peers: usize,
    places: HashMap<Vec<u8>, usize>,
    tables: Vec<Table>,
    plays: BTreeMap<Slot, Play>,
    /// The messages that the node may say IDONTWANT of.
    by_id: HashMap<Vec<u8>, (Slot, usize)>,
    /// When a peer first heard operator 1 in each consensus on attestations.
    pub first_messages: HashMap<(Slot, MessageId), Instant>,
    /// Why a peer has stopped.
    pub failure: Option<String>,
}

impl Tally {
    pub fn new(peers: usize, topics: &[String]) -> Self {
        let places =
            topics.iter().enumerate().map(|(place, name)| (name.clone().into_bytes(), place)).collect();
        let tables = vec![Table::default(); topics.len()];
        Self {
            peers,
            places,
            tables,
            plays: BTreeMap::new(),
            by_id: HashMap::new(),
            first_messages: HashMap::new(),
            failure: None,
        }
    }

    /// Counts a peer as in the mesh of its topics, if the node has told it that it is on all of them: it
    /// would pass over an earlier GRAFT.
    pub fn graft(&mut self, peer: usize) -> bool {
        let seats = (0..).map(|topic| seat_of(peer, self.peers, topic));
        let is_told = self.tables.iter().zip(seats.clone()).all(|(table, seat)| table.told & seat == seat);
        if is_told {
            self.tables.iter_mut().zip(seats).for_each(|(table, seat)| table.in_mesh |= seat);
        }
        is_told
    }

    pub fn begin(&mut self, script: &Arc<Script>, start: Instant) -> Result<()> {
        let slot = script.slot;
        ensure!(!self.plays.contains_key(&slot), "slot {slot} is played twice");
        let messages = script.messages.iter().enumerate();
        self.by_id.extend(messages.filter_map(|(place, message)| Some((message.id.clone()?, (slot, place)))));
        let play = Play {
            script: Arc::clone(script),
            start,
            progress: vec![Progress::default(); script.messages.len()],
            in_mesh: None,
            proofs: Vec::new(),
            others: Vec::new(),
            report: Report { slot, seats: self.tables.len() * SEATS, ..Report::default() },
        };
        self.plays.insert(slot, play);
        Ok(())
    }

    /// A peer's copy is due since `due` into the slot. Whether it is brought.
    pub fn bring(&mut self, peer: usize, slot: Slot, (due, place): (Duration, usize), now: Instant) -> bool {
        let Some(play) = self.plays.get_mut(&slot) else { return false };
        play.in_mesh.get_or_insert_with(|| self.tables.iter().map(|table| table.in_mesh).collect());
        let (message, progress) = (&play.script.messages[place], &mut play.progress[place]);
        play.report.behind = play.report.behind.max(now.saturating_duration_since(play.start + due));
        if progress.unwanted & seat_of(peer, self.peers, message.topic) != 0 {
            play.report.copies_spared += 1;
            return false;
        }
        progress.first_copy.get_or_insert(now);
        play.report.copies_brought += 1;
        play.report.bytes_brought += message.rpc.len();
        true
    }

    /// Notes what the node said to a peer. What is about other topics than the crowd's is passed over.
    pub fn hear(&mut self, peer: usize, heard: &Heard<'_>, now: Instant) -> Option<()> {
        let peers = self.peers;
        match *heard {
            Heard::Subscription { topic, is_on: true } => {
                let topic = *self.places.get(topic)?;
                self.tables[topic].told |= seat_of(peer, peers, topic);
            }
            Heard::Mesh { topic, is_in: true } => {
                let topic = *self.places.get(topic)?;
                self.tables[topic].in_mesh |= seat_of(peer, peers, topic);
            }
            Heard::Subscription { topic, is_on: false } | Heard::Mesh { topic, is_in: false } => {
                let topic = *self.places.get(topic)?;
                let others = !seat_of(peer, peers, topic);
                self.tables[topic].in_mesh &= others;
                let playing = self.plays.values_mut().filter_map(|play| play.in_mesh.as_mut());
                playing.for_each(|in_mesh| in_mesh[topic] &= others);
            }
            Heard::Unwanted { id } => {
                let (slot, place) = *self.by_id.get(id)?;
                let play = self.plays.get_mut(&slot)?;
                play.progress[place].unwanted |= seat_of(peer, peers, play.script.messages[place].topic);
            }
            Heard::Message { data, sequence, bytes } => {
                let (slot, place) = of_sequence(sequence);
                let Some(play) = self.plays.get_mut(&slot) else {
                    self.first_messages.entry(own_consensus(data)?).or_insert(now);
                    return Some(());
                };
                let message = play.script.messages.get(place).filter(|message| message.data == data)?;
                let progress = &mut play.progress[place];
                let delays = if message.is_selection_proof { &mut play.proofs } else { &mut play.others };
                delays.push(now.saturating_duration_since(progress.first_copy?));
                progress.got |= seat_of(peer, peers, message.topic);
                play.report.copies_got += 1;
                play.report.bytes_got += bytes;
            }
        }
        Some(())
    }

    /// Whether all copies of a slot were brought, and no peer lacks a message.
    pub fn is_complete(&self, slot: Slot) -> bool {
        self.plays.get(&slot).is_none_or(|play| play.copies_left() == 0 && play.missed() == 0)
    }

    /// Ends a slot: its copies that were not brought yet never are.
    pub fn end(&mut self, slot: Slot, now: Instant) -> Option<Play> {
        let mut play = self.plays.remove(&slot)?;
        self.by_id.retain(|_, (of, _)| *of != slot);
        let in_mesh =
            play.in_mesh.get_or_insert_with(|| self.tables.iter().map(|table| table.in_mesh).collect());
        play.report.seats_in_mesh = in_mesh.iter().map(|seats| seats.count_ones() as usize).sum();
        if play.copies_left() > 0 {
            let last = play.script.copies.iter().filter_map(|copies| Some(copies.last()?.0)).max();
            let late = now.saturating_duration_since(play.start + last.unwrap_or_default());
            play.report.behind = play.report.behind.max(late);
        }
        Some(play)
    }
}

/// The consensus on attestations that a message belongs to, if operator 1 has signed it.
fn own_consensus(data: &[u8]) -> Option<(Slot, MessageId)> {
    let signed = SignedSsvMessage::from_ssz_bytes(data).ok()?;
    let message = &signed.ssv_message;
    let is_own = signed.operator_ids.contains(&OperatorId(1))
        && message.msg_type == MsgType::Consensus
        && message.msg_id.role() == RunnerRole::Committee;
    let consensus = is_own.then(|| QbftMessage::from_ssz_bytes(&message.data))?.ok()?;
    Some((consensus.height, message.msg_id))
}

#[cfg(test)]
mod tests {
    use super::super::script::Message;
    use super::*;

    const SLOT: Slot = Slot(5);
    const COPY: (Duration, usize) = (Duration::ZERO, 0);
    const GOT: Heard<'static> = Heard::Message { data: b"data", sequence: 5 << 32, bytes: 9 };

    /// Eight peers on one topic; the first two bring the one message, and the first has done so.
    fn playing(start: Instant) -> Tally {
        let mut tally = Tally::new(SEATS, &["t".to_owned()]);
        for peer in 0..SEATS {
            assert!(!tally.graft(peer));
            tally.hear(peer, &Heard::Subscription { topic: b"t", is_on: true }, start);
            assert!(tally.graft(peer));
        }
        let (rpc, data, id) = (vec![0; 9], b"data".to_vec(), Some(vec![1; 12]));
        let message =
            Message { rpc, data, topic: 0, signatures: 1, is_selection_proof: true, bringers: 0b11, id };
        let script = Script { slot: SLOT, messages: vec![message], copies: vec![vec![COPY]; 2] };
        tally.begin(&Arc::new(script), start).unwrap();
        assert!(tally.bring(0, SLOT, COPY, start));
        tally
    }

    #[test]
    fn a_message_is_missed_until_each_peer_in_the_mesh_has_its_very_bytes() {
        let (start, delay) = (Instant::now(), Duration::from_millis(7));
        let prune = Heard::Mesh { topic: b"t", is_in: false };
        let changed = Heard::Message { data: b"date", sequence: 5 << 32, bytes: 9 };
        for (last, expected) in [(GOT, (0, 6, 8)), (prune, (0, 5, 7)), (changed, (1, 5, 8))] {
            let mut tally = playing(start);
            assert!(tally.bring(1, SLOT, COPY, start + 2 * delay));
            for peer in 2..7 {
                tally.hear(peer, &GOT, start + delay);
            }
            assert!(!tally.is_complete(SLOT));
            tally.hear(7, &last, start + delay);
            let report = tally.end(SLOT, start).unwrap().report();
            assert_eq!((report.missed, report.copies_got, report.seats_in_mesh), expected);
            assert_eq!((report.proofs.median, report.others.median), (delay, Duration::ZERO));
            assert_eq!(report.behind, 2 * delay);
        }
    }

    #[test]
    fn idontwant_spares_a_copy_and_the_message_itself_does_not() {
        let start = Instant::now();
        for (heard, expected) in [(Heard::Unwanted { id: &[1; 12] }, (1, 1)), (GOT, (2, 0))] {
            let mut tally = playing(start);
            tally.hear(1, &heard, start);
            tally.bring(1, SLOT, COPY, start);
            let report = tally.end(SLOT, start).unwrap().report();
            assert_eq!((report.copies_brought, report.copies_spared), expected);
        }
    }
}
