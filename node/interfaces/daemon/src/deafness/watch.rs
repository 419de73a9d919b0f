//! The rules for when a subnet has a problem, and when to search for other peers. They use no clock or
//! socket.
//!
//! **Bound**: one entry for each subnet.

use std::collections::BTreeMap;
use std::sync::Arc;

use network::{Topic, TopicPeers};
use operator::{SubnetActivity, SubnetSilence};
use types::{NetworkRules, Slot};

use super::trouble::{Evidence, Problem, Trouble};

/// Minimum slots with peers but no message before a subnet counts as silent; also the first pause between two
/// peer searches.
const GRACE_SLOTS: u64 = 8;
/// After this many slots without a check or a peer, missed messages say nothing about the peers.
const MAX_GAP_SLOTS: u64 = 3;
/// How long a mesh may be empty: a peer's one-minute backoff after a restart or fork, a second one after its
/// refusal, and some slack.
const MESHLESS_MILLIS: u64 = 150_000;
/// After this many epochs, failed peer searches outweigh the evidence of deafness, which a stranger can fake.
/// Also the longest pause between searches.
const MAX_SEARCH_EPOCHS: u64 = 32;
/// Subnets per search. At one search in [`GRACE_SLOTS`], dead committees on every subnet cost no more peers
/// than trimming does.
const SUBNETS_PER_SEARCH: usize = 4;

/// A subnet's activity and peers.
pub(super) struct SubnetSample {
    pub topic: Topic,
    pub hearing: SubnetActivity,
    pub peers: TopicPeers,
}

/// The result of one check.
#[derive(Debug, Default)]
pub(super) struct CheckResult {
    /// The worst first.
    pub troubles: Vec<Trouble>,
    /// Topics that need a peer search now.
    pub seek: Vec<Topic>,
}

/// A subnet's state while it keeps having peers.
#[derive(Debug)]
struct SubnetState {
    since: Slot,
    /// Last slot with peers.
    peers_at: Slot,
    /// Last slot with a mesh, or `since`.
    mesh_at: Slot,
    /// Searches since last healthy.
    searches: u32,
    next_search: Slot,
}

impl SubnetState {
    /// The slot after which nothing came, if a message was due since `heard` and the grace period is over.
    fn quiet_since(&self, heard: Option<Slot>, due: Option<Slot>, now: Slot) -> Option<Slot> {
        let since = heard.map_or(self.since, |heard| heard.max(self.since));
        (Some(since) < due && since.saturating_add(GRACE_SLOTS) <= now).then_some(since)
    }
}

pub(super) struct SubnetMonitor {
    rules: Arc<NetworkRules>,
    subnets: BTreeMap<Topic, SubnetState>,
    last_search: Option<Slot>,
}

impl SubnetMonitor {
    pub(super) const fn new(rules: Arc<NetworkRules>) -> Self {
        Self { rules, subnets: BTreeMap::new(), last_search: None }
    }

    /// Call once per slot, with every subnet of our committees.
    pub(super) fn check(&mut self, now: Slot, facts: impl IntoIterator<Item = SubnetSample>) -> CheckResult {
        let (mut before, mut look, mut wanting) =
            (std::mem::take(&mut self.subnets), CheckResult::default(), Vec::new());
        for facts in facts {
            let SubnetSample { topic, ref hearing, peers } = facts;
            let goes_on = |one: &SubnetState| {
                (one.peers_at..=one.peers_at.saturating_add(MAX_GAP_SLOTS)).contains(&now)
            };
            let mut watched = match before.remove(&topic).filter(goes_on) {
                Some(watched) => watched,
                None if peers.serving == 0 => continue,
                None => {
                    SubnetState { since: now, peers_at: now, mesh_at: now, searches: 0, next_search: now }
                }
            };
            if peers.serving > 0 {
                watched.peers_at = now;
            }
            if peers.meshed > 0 {
                watched.mesh_at = now;
            }
            let trouble = self.trouble(&watched, &facts, now);
            // Other committees' messages show that the subnet works, but a peer that withholds only ours can
            // have a committee too.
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
        if self.last_search.is_none_or(|last| last.get().abs_diff(now.get()) >= GRACE_SLOTS) {
            wanting.sort_unstable();
            look.seek = wanting.into_iter().take(SUBNETS_PER_SEARCH).map(|(.., topic)| topic).collect();
            look.seek.iter().for_each(|topic| self.note_search(*topic, now));
        }
        look
    }

    fn max_search_slots(&self) -> u64 {
        MAX_SEARCH_EPOCHS.saturating_mul(self.rules.slots_per_epoch())
    }

    fn note_search(&mut self, topic: Topic, now: Slot) {
        let longest = self.max_search_slots();
        if let Some(watched) = self.subnets.get_mut(&topic) {
            let pause = GRACE_SLOTS.saturating_mul(2_u64.saturating_pow(watched.searches)).min(longest);
            (watched.searches, watched.next_search) =
                (watched.searches.saturating_add(1), now.saturating_add(pause));
        }
        self.last_search = Some(now);
    }

    fn trouble(&self, watched: &SubnetState, facts: &SubnetSample, now: Slot) -> Option<Trouble> {
        let SubnetSample { topic, ref hearing, peers } = *facts;
        let silence = hearing.unheard.and_then(|unheard| {
            let ours = watched.quiet_since(hearing.heard, hearing.due, now)?;
            let since = unheard.others_heard.map_or(ours, |others| others.max(ours));
            // The subnet stayed active without our committees, so only the others' silence shows that it is
            // down.
            if since > ours.saturating_add(MAX_GAP_SLOTS) && !self.has_a_whole_epoch(since, now) {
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

    /// Whether a whole epoch lies between the slots, so that every other committee had to attest: a single
    /// validator does so once per epoch.
    fn has_a_whole_epoch(&self, after: Slot, now: Slot) -> bool {
        self.rules.first_slot(self.rules.epoch_of(after).saturating_add(2)) < now
    }

    /// Evidence that messages are being sent, though none arrived after `since`.
    fn evidence(
        &self,
        unheard: SubnetSilence,
        due: Option<Slot>,
        since: Slot,
        now: Slot,
    ) -> Option<Evidence> {
        if since.saturating_add(self.max_search_slots()) < now {
            None
        } else if unheard.heard_elsewhere >= due {
            Some(Evidence::FellowElsewhere)
        } else {
            (unheard.witnesses > 0 && self.has_a_whole_epoch(since, now))
                .then_some(Evidence::OtherCommittees(unheard.witnesses))
        }
    }
}
