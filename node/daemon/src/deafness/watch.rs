//! The rules: when a subnet has a problem, and when other peers are sought for it. They read no clock and no socket.
//!
//! **Bound**: one entry for each subnet.

use std::collections::BTreeMap;
use std::sync::Arc;

use network::{Topic, TopicPeers};
use operator::{SubnetActivity, SubnetSilence};
use types::{NetworkRules, Slot};

use super::trouble::{Evidence, Problem, Trouble};

/// Slots with peers and without a message before anything is concluded, however many were due; and the first pause between two searches.
const PATIENCE: u64 = 8;
/// Slots without a look or without a peer after which what was missed says nothing about the peers.
const GAP: u64 = 3;
/// How long a mesh may be empty: a peer's backoff of a minute after a restart or a fork, a second one that its refusal brings, and some slack.
const MESHLESS_MILLIS: u64 = 150_000;
/// Epochs after which the peers tried in vain outweigh the evidence of deafness, which a stranger can also arrange; and the longest pause between
/// two searches.
const EPOCHS_IN_VAIN: u64 = 32;
/// Subnets in one search. With one search in [`PATIENCE`] slots, dead committees on every subnet cost no more peers than trimming does.
const SOUGHT_AT_ONCE: usize = 4;

/// What is known of a subnet now.
pub(super) struct Facts {
    pub topic: Topic,
    pub hearing: SubnetActivity,
    pub peers: TopicPeers,
}

/// What follows from one look.
#[derive(Debug, Default)]
pub(super) struct Look {
    /// The gravest first.
    pub troubles: Vec<Trouble>,
    /// Where other peers are to be sought now.
    pub seek: Vec<Topic>,
}

/// One subnet, since it has had peers without a gap.
#[derive(Debug)]
struct Watched {
    since: Slot,
    /// The last look that found peers.
    peers_at: Slot,
    /// The last one that found a mesh, or `since`.
    mesh_at: Slot,
    /// Searches since it was last well.
    searches: u32,
    next_search: Slot,
}

impl Watched {
    /// Whether a vote was due since `heard`, and patience is at an end. Gives the slot after which nothing came.
    fn quiet_since(&self, heard: Option<Slot>, due: Option<Slot>, now: Slot) -> Option<Slot> {
        let since = heard.map_or(self.since, |heard| heard.max(self.since));
        (Some(since) < due && since.saturating_add(PATIENCE) <= now).then_some(since)
    }
}

pub(super) struct Watch {
    rules: Arc<NetworkRules>,
    subnets: BTreeMap<Topic, Watched>,
    last_search: Option<Slot>,
}

impl Watch {
    pub(super) const fn new(rules: Arc<NetworkRules>) -> Self {
        Self { rules, subnets: BTreeMap::new(), last_search: None }
    }

    /// Due once in each slot, with every subnet of our committees.
    pub(super) fn look(&mut self, now: Slot, facts: impl IntoIterator<Item = Facts>) -> Look {
        let (mut before, mut look, mut wanting) =
            (std::mem::take(&mut self.subnets), Look::default(), Vec::new());
        for facts in facts {
            let Facts { topic, ref hearing, peers } = facts;
            let goes_on = |one: &Watched| (one.peers_at..=one.peers_at.saturating_add(GAP)).contains(&now);
            let mut watched = match before.remove(&topic).filter(goes_on) {
                Some(watched) => watched,
                None if peers.serving == 0 => continue,
                None => Watched { since: now, peers_at: now, mesh_at: now, searches: 0, next_search: now },
            };
            if peers.serving > 0 {
                watched.peers_at = now;
            }
            if peers.meshed > 0 {
                watched.mesh_at = now;
            }
            let trouble = self.trouble(&watched, &facts, now);
            // Other committees' messages show that the subnet works, but a peer that withholds only ours can have a committee too.
            if trouble.is_none() && watched.quiet_since(hearing.heard, hearing.due, now).is_none() {
                (watched.searches, watched.next_search) = (0, now);
            } else if watched.next_search <= now {
                wanting.push((
                    trouble.is_none(),
                    trouble.as_ref().map(Trouble::code),
                    watched.searches,
                    topic,
                ));
            }
            look.troubles.extend(trouble);
            self.subnets.insert(topic, watched);
        }
        look.troubles.sort_by_key(|one| (one.code(), one.topic));
        if self.last_search.is_none_or(|last| last.get().abs_diff(now.get()) >= PATIENCE) {
            wanting.sort_unstable();
            look.seek = wanting.into_iter().take(SOUGHT_AT_ONCE).map(|(.., topic)| topic).collect();
            look.seek.iter().for_each(|topic| self.note_search(*topic, now));
        }
        look
    }

    fn slots_in_vain(&self) -> u64 {
        EPOCHS_IN_VAIN.saturating_mul(self.rules.slots_per_epoch())
    }

    fn note_search(&mut self, topic: Topic, now: Slot) {
        let longest = self.slots_in_vain();
        if let Some(watched) = self.subnets.get_mut(&topic) {
            let pause = PATIENCE.saturating_mul(2_u64.saturating_pow(watched.searches)).min(longest);
            (watched.searches, watched.next_search) =
                (watched.searches.saturating_add(1), now.saturating_add(pause));
        }
        self.last_search = Some(now);
    }

    fn trouble(&self, watched: &Watched, facts: &Facts, now: Slot) -> Option<Trouble> {
        let Facts { topic, ref hearing, peers } = *facts;
        let silence = hearing.unheard.and_then(|unheard| {
            let ours = watched.quiet_since(hearing.heard, hearing.due, now)?;
            let since = unheard.others_heard.map_or(ours, |others| others.max(ours));
            // The subnet went on without our fellows, so only the others' own silence can tell that it has stopped.
            if since > ours.saturating_add(GAP) && !self.has_a_whole_epoch(since, now) {
                return None;
            }
            let evidence = self.evidence(unheard, hearing.due, since, now);
            Some((since, evidence.map_or_else(|| Problem::Silent(hearing.fellows.clone()), Problem::Deaf)))
        });
        let meshless =
            now.get().saturating_sub(watched.mesh_at.get()).saturating_mul(self.rules.slot_millis());
        let no_mesh = (meshless > MESHLESS_MILLIS).then_some((watched.mesh_at, Problem::NoMesh));
        let (since, problem) = silence.or(no_mesh)?;
        Some(Trouble { topic, peers, since, problem })
    }

    /// Whether every other committee had to vote between the two: one with a single validator does so once in an epoch, in a slot that we do not know.
    fn has_a_whole_epoch(&self, after: Slot, now: Slot) -> bool {
        self.rules.first_slot(self.rules.epoch_of(after).saturating_add(2)) < now
    }

    /// What speaks for messages being sent, though none has come after slot `since`.
    fn evidence(
        &self,
        unheard: SubnetSilence,
        due: Option<Slot>,
        since: Slot,
        now: Slot,
    ) -> Option<Evidence> {
        if since.saturating_add(self.slots_in_vain()) < now {
            None
        } else if unheard.heard_elsewhere >= due {
            Some(Evidence::FellowElsewhere)
        } else {
            (unheard.witnesses > 0 && self.has_a_whole_epoch(since, now))
                .then_some(Evidence::OtherCommittees(unheard.witnesses))
        }
    }
}
