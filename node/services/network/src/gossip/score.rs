//! Peer scoring, with parameters derived from the network's rules.
//!
//! The figures decide when a peer is graylisted, so they agree with ssv 2.5: one rejected message costs
//! 40, twenty on one topic 16000, which is the graylist threshold. Mesh delivery scoring (P3, P3b) is off, as
//! there. Counters decay once an epoch. Source: ssv `network/topics/params/{peer_score,topic_score}.go`.

use std::collections::BTreeMap;
use std::time::Instant;

use types::SubnetId;

use super::params::MESH_TARGET;
use super::rate::{ChainSize, CommitteeLoad, messages_per_epoch};
use crate::topic::Topic;

/// At this score a peer's RPCs are ignored, and it is disconnected.
pub(crate) const GRAYLIST: f64 = -16_000.0;
/// Below this score, we ignore a peer's IHAVEs and IWANTs, and send it no IHAVEs.
pub(super) const GOSSIP: f64 = -4_000.0;
/// Min score to be sent our own messages.
pub(super) const PUBLISH: f64 = -8_000.0;
/// Below this median score, a mesh grafts better peers.
pub(super) const OPPORTUNISTIC_GRAFT: f64 = 5.0;

const DECAY_TO_ZERO: f64 = 0.01;
const TOPIC_SCORE_CAP: f64 = 32.72;
const BEHAVIOUR_EPOCHS: f64 = 10.0;
/// Misbehaviours that cost nothing, and the number per epoch that eventually reaches the gossip threshold.
const BEHAVIOUR_THRESHOLD: f64 = 6.0;
const BEHAVIOUR_MAX: f64 = 10.0;

/// Every topic has the same weight.
const TOPIC_WEIGHT: f64 = 4.0 / SubnetId::COUNT as f64;
const MESH_QUANTUM_SECONDS: f64 = 12.0;
const MESH_CAP: f64 = 300.0;
const MESH_MAX: f64 = 10.0;
const FIRST_EPOCHS: f64 = 4.0;
const FIRST_MAX: f64 = 80.0;
const INVALID_EPOCHS: f64 = 100.0;
const INVALID_TOLERATED: f64 = 20.0;

/// `0.01^(1/epochs)`: the decay factor per epoch that reduces a counter to a hundredth in `epochs`.
fn decay(epochs: f64) -> f64 {
    DECAY_TO_ZERO.powf(1.0 / epochs)
}

/// The limit of a counter that decays by `decay` and grows by `rate` per epoch.
fn convergence(decay: f64, rate: f64) -> f64 {
    rate / (1.0 - decay)
}

/// Cap on scored first deliveries, given a topic's committees.
pub(crate) fn first_deliveries_cap(chain: &ChainSize, committees: &[CommitteeLoad]) -> f64 {
    let messages = messages_per_epoch(chain, committees);
    if messages > 0.0 {
        convergence(decay(FIRST_EPOCHS), 2.0 * messages / f64::from(MESH_TARGET))
    } else {
        1.0
    }
}

#[derive(Debug, Default, Clone, Copy)]
struct TopicCounters {
    meshed_since: Option<Instant>,
    /// First deliveries, as a fraction of the cap.
    first: f64,
    invalid: f64,
}

/// The counters behind a peer's score: at most one entry per network topic.
#[derive(Debug, Default, Clone)]
pub(super) struct ScoreCounters {
    topics: BTreeMap<Topic, TopicCounters>,
    behaviour: f64,
}

impl ScoreCounters {
    /// Sets when the peer joined our mesh, or clears it.
    pub(super) fn set_meshed_since(&mut self, topic: Topic, since: Option<Instant>) {
        self.topics.entry(topic).or_default().meshed_since = since;
    }

    /// Credits a valid message's first delivery.
    pub(super) fn delivered_first(&mut self, topic: Topic, cap: f64) {
        let first = &mut self.topics.entry(topic).or_default().first;
        *first = (*first + 1.0 / cap).min(1.0);
    }

    /// Its decayed first deliveries on a topic, as a fraction of the cap.
    pub(super) fn first_deliveries(&self, topic: Topic) -> f64 {
        self.topics.get(&topic).map_or(0.0, |on| on.first)
    }

    pub(super) fn delivered_invalid(&mut self, topic: Topic) {
        self.topics.entry(topic).or_default().invalid += 1.0;
    }

    /// Counts an unanswered IWANT or an early GRAFT.
    pub(super) fn add_behaviour_penalty(&mut self) {
        self.behaviour += 1.0;
    }

    /// Keeps only the penalties of a disconnected peer; `false` if there are none.
    pub(super) fn keep_faults(&mut self) -> bool {
        self.topics.retain(|_, on| {
            *on = TopicCounters { invalid: on.invalid, ..TopicCounters::default() };
            on.invalid > 0.0
        });
        !self.topics.is_empty() || self.behaviour > 0.0
    }

    /// Decays by one epoch.
    pub(super) fn decay(&mut self) {
        let fade = |counter: &mut f64, factor: f64| {
            *counter = Some(*counter * factor).filter(|left| *left >= DECAY_TO_ZERO).unwrap_or(0.0);
        };
        let (first, invalid) = (decay(FIRST_EPOCHS), decay(INVALID_EPOCHS));
        for on in self.topics.values_mut() {
            on.first *= first;
            fade(&mut on.invalid, invalid);
        }
        fade(&mut self.behaviour, decay(BEHAVIOUR_EPOCHS));
    }

    /// The peer's score. `surplus`: peers at its IP address above the limit.
    pub(super) fn score(&self, surplus: u32, now: Instant) -> f64 {
        let of_topic = |on: &TopicCounters| {
            let meshed =
                on.meshed_since.map_or(0.0, |since| now.saturating_duration_since(since).as_secs_f64());
            let quanta = (meshed / MESH_QUANTUM_SECONDS).floor().min(MESH_CAP);
            let merit = MESH_MAX * quanta / MESH_CAP + FIRST_MAX * on.first;
            TOPIC_WEIGHT * merit + GRAYLIST * (on.invalid / INVALID_TOLERATED).powi(2)
        };
        let topics = self.topics.values().map(of_topic).fold(0.0, |sum, score| sum + score);
        let mut score = topics.min(TOPIC_SCORE_CAP) - TOPIC_SCORE_CAP * f64::from(surplus).powi(2);
        if self.behaviour > BEHAVIOUR_THRESHOLD {
            let tolerated = convergence(decay(BEHAVIOUR_EPOCHS), BEHAVIOUR_MAX) - BEHAVIOUR_THRESHOLD;
            score += GOSSIP * ((self.behaviour - BEHAVIOUR_THRESHOLD) / tolerated).powi(2);
        }
        score
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::super::rate::tests::{MAINNET, TABLE};
    use super::*;
    use types::SsvFork;

    fn near(value: f64, expected: f64, tolerance: f64) {
        assert!((value - expected).abs() <= tolerance, "{value} is not {expected}");
    }

    fn topic(subnet: u8) -> Topic {
        Topic { fork: SsvFork::Alan, subnet: SubnetId::new(subnet).unwrap() }
    }

    fn score(conduct: &ScoreCounters) -> f64 {
        conduct.score(0, Instant::now())
    }

    #[test]
    fn behaviour_and_addresses_weigh_as_documented() {
        let mut conduct = ScoreCounters::default();
        (0..6).for_each(|_| conduct.add_behaviour_penalty());
        near(score(&conduct), 0.0, 0.0);
        near(conduct.score(2, Instant::now()), -32.72 * 4.0, 1e-9);
        conduct.add_behaviour_penalty();
        near(score(&conduct), -8.986_961, 1e-6);
        conduct.decay();
        near(conduct.behaviour, 7.0 * 0.630_957, 1e-5);
    }

    #[test]
    fn first_deliveries_weigh_as_documented() {
        let caps = [5.793, 50.626, 191.239, 289.165, 306.701, 820.430, 1518.361];
        let weights = [13.8089, 1.58023, 0.41832, 0.27666, 0.26084, 0.09751, 0.05269];
        for (row, (cap, weight)) in TABLE.iter().zip(caps.into_iter().zip(weights)) {
            let loads: Vec<_> =
                (0..row.0).map(|_| CommitteeLoad { operators: row.1, validators: row.2 }).collect();
            let (ours, mut conduct) = (first_deliveries_cap(&MAINNET, &loads), ScoreCounters::default());
            near(ours, cap, 6e-4);
            conduct.delivered_first(topic(1), ours);
            near(score(&conduct) / 0.03125, weight, 6e-5);
            conduct.decay();
            near(score(&conduct) / 0.03125, weight * 0.316_228, 6e-5);
        }
        near(first_deliveries_cap(&MAINNET, &[]), 1.0, 0.0);
    }

    #[test]
    fn merit_is_capped_on_each_topic_and_in_all() {
        let (mut conduct, now) = (ScoreCounters::default(), Instant::now());
        let later = now + Duration::from_secs(7200);
        conduct.set_meshed_since(topic(0), Some(now));
        near(conduct.score(0, now + Duration::from_secs(35)), 0.03125 * 2.0 * 0.033_333, 1e-6);
        (0..9).for_each(|_| conduct.delivered_first(topic(0), 2.0));
        near(conduct.score(0, later), 2.8125, 1e-9);
        (1..20).for_each(|subnet| conduct.delivered_first(topic(subnet), 1.0));
        near(conduct.score(0, later), 32.72, 0.0);
        assert!(!conduct.keep_faults());
    }

    #[test]
    fn twenty_rejected_messages_on_one_topic_reach_the_graylist_and_are_forgotten_in_time() {
        let mut conduct = ScoreCounters::default();
        let scores: Vec<_> = (0..20)
            .map(|_| {
                conduct.delivered_invalid(topic(1));
                score(&conduct)
            })
            .collect();
        near(scores[0], -40.0, 1e-9);
        near(scores[9], GOSSIP, 0.0);
        near(scores[19], GRAYLIST, 0.0);
        conduct.decay();
        near(score(&conduct), GRAYLIST * 0.954_993_f64.powi(2), 0.1);
        assert!(conduct.keep_faults());
        (0..200).for_each(|_| conduct.decay());
        assert!(!conduct.keep_faults());
    }
}
