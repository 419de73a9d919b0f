//! The health of all committees, and its effect on the node.

use std::cmp::Reverse;
use std::sync::Arc;

use types::CommitteeId;

use super::{Committee, State};
use crate::Reason;

/// All committees' health.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Committees {
    /// By id.
    all: Vec<Arc<Committee>>,
    /// Cached: the status is requested many times per slot.
    reasons: Vec<Reason>,
    any_works: bool,
}

impl Committees {
    /// `is_early` means that not every committee may have had a duty since startup. One that is not judged
    /// yet may then be working: a stranger's dead committee with many validators is judged sooner than a good
    /// one with few.
    #[must_use]
    pub fn new(committees: impl IntoIterator<Item = Committee>, is_early: bool) -> Self {
        let mut all: Vec<_> = committees.into_iter().map(Arc::new).collect();
        all.sort_unstable_by_key(|one| (Reverse(one.validators), one.id));
        let mut reasons: Vec<_> = all.iter().filter_map(reason).collect();
        let any_works = all.iter().any(|one| one.health.state.works());
        let counted = || all.iter().filter(|one| !one.is_excused());
        let may_work = is_early && counted().any(|one| one.health.state == State::Unknown);
        let gravest = counted().min_by_key(|one| Reverse(one.health.state));
        if let Some(one) = gravest.filter(|one| one.health.state.is_failing() && !any_works && !may_work) {
            reasons.push(Reason::NoCommitteeWorks { committee: Arc::clone(one) });
        }
        all.sort_unstable_by_key(|one| one.id);
        Self { all, reasons, any_works }
    }

    /// Iterates by id.
    pub fn iter(&self) -> impl Iterator<Item = &Committee> {
        self.all.iter().map(|one| &**one)
    }

    /// Finds by id.
    #[must_use]
    pub fn get(&self, id: CommitteeId) -> Option<&Committee> {
        let place = self.all.binary_search_by_key(&id, |one| one.id).ok()?;
        self.all.get(place).map(|one| &**one)
    }

    /// Health reasons, the largest committees first.
    #[must_use]
    pub fn reasons(&self) -> &[Reason] {
        &self.reasons
    }

    /// Whether this committee's failed duties are not the node's fault: it is acknowledged, or dead while
    /// another works.
    #[must_use]
    pub fn explains_failures(&self, id: CommitteeId) -> bool {
        self.get(id).is_some_and(|one| one.is_excused() || (self.any_works && one.health.state.is_dead()))
    }
}

fn reason(one: &Arc<Committee>) -> Option<Reason> {
    let committee = Arc::clone(one);
    Some(match (one.health.state, one.is_acknowledged) {
        (State::Idle | State::Unknown, _) | (State::Working, false) => return None,
        (State::Working | State::NeedsEveryone, true) => Reason::AcknowledgedCommitteeWorks { committee },
        (State::NotHeard | State::NeverDecides | State::NoQuorum, true) => {
            Reason::CommitteeAcknowledged { committee }
        }
        // Just after startup, the last operator may not have been heard yet.
        (State::NeedsEveryone, false) if one.health.silent.is_empty() => return None,
        (State::NeedsEveryone, false) => Reason::CommitteeNeedsEveryone { committee },
        (State::NotHeard, false) => Reason::CommitteeNotHeard { committee },
        (State::NeverDecides, false) => Reason::CommitteeNeverDecides { committee },
        (State::NoQuorum, false) => Reason::CommitteeNoQuorum { committee },
    })
}
