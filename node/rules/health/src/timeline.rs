//! Tracks when each reason began: a cause explains only what began after it, and an intermittent obstacle
//! does not make readiness flap.
//!
//! **Bound**: one entry for each code and committee that was seen in the last [`REMEMBERED_SLOTS`] slots.

use std::collections::BTreeMap;

use types::{CommitteeId, Slot};

use crate::report::{report, roots};
use crate::{Aftermath, Code, Fault, Reason, Report, Role};

/// A reason that recurs within this many slots counts as continuous.
const REMEMBERED_SLOTS: u64 = 8;
/// A recurring obstacle is kept for this many slots after it was last seen.
const HELD_SLOTS: u64 = 4;
/// Most guards detect a cause within this many slots, while its effects may show at once.
const DETECTION_SLOTS: u64 = 4;
/// A peer or client that hangs is noticed only by a timeout.
const TIMEOUT_MILLIS: u64 = 60_000;
/// A deaf subnet is proven by two epochs of silence.
const DEAFNESS_SLOTS: u64 = 72;

/// The time of a check.
#[derive(Debug, Clone, Copy)]
pub struct Moment {
    /// The slot by the wall clock.
    pub slot: Slot,
    /// Milliseconds on a clock that never jumps.
    pub millis: u64,
    /// The length of a slot.
    pub slot_millis: u64,
}

impl Moment {
    const fn slots(self, count: u64) -> u64 {
        self.slot_millis.saturating_mul(count)
    }
}

/// The reasons of the last few slots.
#[derive(Debug, Default)]
pub struct Timeline {
    aftermath: Aftermath,
    episodes: BTreeMap<(Code, Option<CommitteeId>), Episode>,
}

/// The period in which a reason has held, in [`Moment::millis`].
#[derive(Debug)]
struct Episode {
    reason: Reason,
    /// When it was first seen, or earlier if its evidence says so.
    began: u64,
    last_seen: u64,
    is_present: bool,
    has_returned: bool,
    /// When the reason became a root cause. While it is explained, its cause may change, as from a client
    /// that is down to one that syncs.
    root_since: Option<u64>,
}

fn episode_key(reason: &Reason) -> (Code, Option<CommitteeId>) {
    // The committee named in `NoCommitteeWorks` may change.
    let committee = reason.committee().filter(|_| reason.code() != Code::NoCommitteeWorks);
    (reason.code(), committee.map(|committee| committee.id))
}

impl Timeline {
    /// As [`crate::judge`], with what earlier calls have seen. Call it at least once in a slot.
    pub fn judge(&mut self, mut reasons: Vec<Reason>, role: Role, now: Moment) -> Report {
        // The end of a later cause does not explain failures that preceded it.
        let episodes = &self.episodes;
        let is_explained =
            |one: &Reason| episodes.get(&episode_key(one)).is_none_or(|it| it.root_since.is_none());
        let recovering = self.aftermath.look(&reasons, now.slot).filter(|recovering| {
            reasons.iter().any(|other| recovering.explains(other) && is_explained(other))
        });
        reasons.extend(recovering);
        self.record(&reasons, now);
        let held = self.episodes.values().filter(|episode| episode.is_held(role, now));
        reasons.extend(held.map(|episode| episode.reason.clone()));
        reasons.sort_by_key(Reason::code);
        reasons.dedup();

        let roots = roots(&reasons, Reason::code, |cause, effect| self.onset(cause, effect, now));
        let mut is_root = BTreeMap::new();
        for (place, (reason, root)) in reasons.iter().zip(&roots).enumerate() {
            *is_root.entry(episode_key(reason)).or_insert(true) &= place == *root;
        }
        for (key, episode) in &mut self.episodes {
            let since = episode.root_since.unwrap_or(now.millis);
            episode.root_since = is_root.get(key).is_some_and(|is_root| *is_root).then_some(since);
        }
        report(&reasons, &roots, role)
    }

    fn record(&mut self, reasons: &[Reason], now: Moment) {
        let oldest = now.millis.saturating_sub(now.slots(REMEMBERED_SLOTS));
        self.episodes.retain(|_, episode| episode.is_present || episode.last_seen >= oldest);
        let present: BTreeMap<_, _> = reasons.iter().map(|reason| (episode_key(reason), reason)).collect();
        for (key, episode) in &mut self.episodes {
            let is_present = present.contains_key(key);
            episode.has_returned |= is_present && !episode.is_present;
            episode.is_present = is_present;
        }
        for (key, reason) in present {
            let episode = self.episodes.entry(key).or_insert_with(|| Episode {
                reason: reason.clone(),
                began: now.millis.saturating_sub(proven_age_millis(reason, now)),
                last_seen: now.millis,
                is_present: true,
                has_returned: false,
                root_since: None,
            });
            (episode.reason, episode.last_seen) = (reason.clone(), now.millis);
        }
    }

    /// When `cause` began, if it explains `effect`. A committee that died earlier ranks after causes on this
    /// node.
    fn onset(&self, cause: &Reason, effect: &Reason, now: Moment) -> Option<u64> {
        let began = self.episodes.get(&episode_key(cause)).filter(|_| cause.explains(effect))?.began;
        // Judging a committee takes longer than any guard needs to detect a cause.
        let slack = if effect.committee().is_some() { 0 } else { detection_delay_millis(cause, now) };
        let effect = self.episodes.get(&episode_key(effect))?;
        let rank =
            if cause.committee().is_some() { began.max(effect.began.saturating_add(1)) } else { began };
        effect.root_since.is_none_or(|since| began.saturating_sub(slack) <= since).then_some(rank)
    }
}

impl Episode {
    fn is_held(&self, role: Role, now: Moment) -> bool {
        let code = self.reason.code();
        self.has_returned
            && !self.is_present
            && code.is_obstacle(role)
            && code.fault() != Fault::Nobody
            && now.millis < self.last_seen.saturating_add(now.slots(HELD_SLOTS))
    }
}

/// A reason's age in milliseconds, according to its own evidence.
#[allow(clippy::wildcard_enum_match_arm, reason = "most reasons have no such evidence")]
fn proven_age_millis(reason: &Reason, now: Moment) -> u64 {
    match reason {
        Reason::ExecutionStalled { age } | Reason::ChainHalted { age } => {
            age.seconds.unwrap_or(0).saturating_mul(1_000)
        }
        Reason::SubnetDeaf { .. } => now.slots(DEAFNESS_SLOTS),
        _ => reason
            .committee()
            .map_or(0, |one| now.slots(now.slot.get().saturating_sub(one.health.since.get()))),
    }
}

/// How long a cause may have held before its guard noticed.
#[allow(clippy::wildcard_enum_match_arm, reason = "most guards take the usual time")]
fn detection_delay_millis(cause: &Reason, now: Moment) -> u64 {
    let usual = now.slots(DETECTION_SLOTS);
    match cause.code() {
        // These were measured in the very duties that they explain.
        Code::BeaconNodeSlow | Code::SignerSlow | Code::DiskSlow | Code::EtcdSlow => u64::MAX,
        Code::NoPeers
        | Code::BeaconUnavailable
        | Code::ExecutionUnavailable
        | Code::SignerDown
        | Code::EtcdUnavailable => usual.max(TIMEOUT_MILLIS),
        // Begins when a cause ends.
        Code::Recovering => 0,
        _ => usual,
    }
}
