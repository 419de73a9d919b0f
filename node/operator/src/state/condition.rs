//! How each validator of this operator stands: whether it can be signed for, and if not, why.
//!
//! It follows from the contract (share, liquidation, removal), the vault (a share that stopped) and the beacon chain (activation, exit). What the
//! owner alone can mend comes first: a share that is not usable is told of before the deposit is there.

use std::collections::{BTreeMap, HashSet, VecDeque};
use std::fmt;
use std::sync::{Mutex, MutexGuard, PoisonError};

use beacon::{Validator, ValidatorStatus};
use registry::ShareFault;
use types::{CommitteeId, Epoch, PublicKeyBytes, ValidatorIndex};

use crate::state::directory::Directory;
use crate::state::validator_statuses::ValidatorStatuses;

/// Removed validators that are remembered; the oldest leaves first.
const REMOVED_KEPT: usize = 1024;
/// Changes that one look at all validators writes to the log by name; the rest are counted.
const MAX_LOGGED_VALIDATORS: usize = 32;

/// How a validator stands.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Condition {
    /// It has duties here.
    Ready,
    /// This operator's share of it cannot sign.
    ShareUnusable,
    /// Its cluster is liquidated.
    Liquidated,
    /// The beacon chain has not activated it, or no beacon node has told about it.
    NotYetActive,
    /// It leaves the beacon chain, or has left it.
    Exiting,
    /// It was assigned to this operator until lately.
    Removed,
}

impl Condition {
    /// Every one.
    pub const ALL: [Self; 6] = [
        Self::Ready,
        Self::ShareUnusable,
        Self::Liquidated,
        Self::NotYetActive,
        Self::Exiting,
        Self::Removed,
    ];

    /// Its name in answers and metrics.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Ready => "ready",
            Self::ShareUnusable => "share_unusable",
            Self::Liquidated => "liquidated",
            Self::NotYetActive => "not_yet_active",
            Self::Exiting => "exiting",
            Self::Removed => "removed",
        }
    }
}

/// Why a share of this operator cannot sign.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Unusable {
    /// The registration has a share that fails a check.
    Share(ShareFault),
    /// The registration has a key that is none.
    Keys,
    /// What it signed could not be written down.
    Stopped,
}

impl fmt::Display for Unusable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            // These have a remedy of their own.
            Self::Share(fault) if fault.waits() => fault.fmt(f),
            Self::Share(fault) => write!(
                f,
                "{fault}; the owner must remove the validator and register it again with new key shares"
            ),
            Self::Keys => f.write_str(
                "the registration contains an invalid share public key; the owner must remove the validator and register it again with new key shares",
            ),
            Self::Stopped => f.write_str(
                "the slashing protection database could not be written, so the share stopped signing; fix the disk (see the log), and signing resumes automatically",
            ),
        }
    }
}

/// Why a validator stands as it does.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cause {
    /// It takes part.
    Active,
    /// See there.
    Unusable(Unusable),
    /// Its cluster ran out of funds.
    Liquidated,
    /// No beacon node has told about it: it may well be active.
    NotAsked,
    /// No deposit was seen.
    UnknownToTheChain,
    /// It waits for its activation, in this epoch if that is known.
    Pending(Option<Epoch>),
    /// The beacon nodes call its status by a word that this version does not know.
    UnknownStatus,
    /// It has duties until this epoch.
    LeavesIn(Epoch),
    /// It has left.
    Left {
        /// After a slashing.
        slashed: bool,
    },
    /// Its owner removed it from its operators.
    Removed,
    /// The contract does not know this operator any more.
    OperatorRemoved,
}

impl Cause {
    /// What it makes of a validator.
    #[must_use]
    pub const fn condition(self) -> Condition {
        match self {
            Self::Active => Condition::Ready,
            Self::Unusable(_) => Condition::ShareUnusable,
            Self::Liquidated => Condition::Liquidated,
            Self::NotAsked | Self::UnknownToTheChain | Self::Pending(_) | Self::UnknownStatus => {
                Condition::NotYetActive
            }
            Self::LeavesIn(_) | Self::Left { .. } => Condition::Exiting,
            Self::Removed | Self::OperatorRemoved => Condition::Removed,
        }
    }

    const fn from_status(known: Validator) -> Self {
        match known.status {
            ValidatorStatus::ActiveOngoing => Self::Active,
            ValidatorStatus::PendingInitialized | ValidatorStatus::PendingQueued => {
                let is_known = known.activation_epoch.get() != Epoch::FAR_FUTURE.get();
                Self::Pending(if is_known { Some(known.activation_epoch) } else { None })
            }
            ValidatorStatus::ActiveExiting => Self::LeavesIn(known.exit_epoch),
            ValidatorStatus::ActiveSlashed | ValidatorStatus::ExitedSlashed => Self::Left { slashed: true },
            ValidatorStatus::ExitedUnslashed
            | ValidatorStatus::WithdrawalPossible
            | ValidatorStatus::WithdrawalDone => Self::Left { slashed: false },
            ValidatorStatus::Unrecognised => Self::UnknownStatus,
        }
    }
}

impl fmt::Display for Cause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Active => f.write_str("the validator is active"),
            Self::Unusable(why) => why.fmt(f),
            Self::Liquidated => {
                f.write_str("the cluster is liquidated; the owner must reactivate it with a deposit")
            }
            Self::NotAsked => f.write_str(
                "no validator status from the beacon nodes yet: the validator may be active, but gets no duties here; if this persists, see `capstan status`",
            ),
            Self::UnknownToTheChain => f.write_str("validator not found on the beacon chain: no deposit was seen"),
            Self::Pending(None) => f.write_str("the validator is waiting for activation on the beacon chain"),
            Self::Pending(Some(epoch)) => write!(f, "the validator activates in epoch {epoch}"),
            Self::UnknownStatus => {
                f.write_str("the beacon nodes report an unrecognised validator status")
            }
            Self::LeavesIn(epoch) => write!(f, "the validator exits in epoch {epoch} and has duties until then"),
            Self::Left { slashed: false } => f.write_str("the validator has exited the beacon chain"),
            Self::Left { slashed: true } => f.write_str("the validator was slashed"),
            Self::Removed => f.write_str("the owner removed the validator from its cluster"),
            Self::OperatorRemoved => f.write_str("this operator was removed from the contract"),
        }
    }
}

/// One validator of this operator.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Assigned {
    /// Its key.
    pub public_key: PublicKeyBytes,
    /// Its number on the beacon chain, if that knows it.
    pub index: Option<ValidatorIndex>,
    /// Who runs it.
    pub committee: CommitteeId,
    /// How it stands, and why.
    pub cause: Cause,
    /// The beacon chain has slashed it and not released its stake yet. Apart from the cause, which a liquidation or a bad share hides.
    pub slashed: bool,
    /// Doppelganger protection withholds its votes and blocks; with whether it has shown life meanwhile.
    pub observed: Option<bool>,
}

impl Assigned {
    /// The cause in words, with a slashing or an observation that it hides.
    #[must_use]
    pub fn because(&self) -> String {
        if self.slashed && self.cause != (Cause::Left { slashed: true }) {
            format!("the validator was slashed, and {}", self.cause)
        } else if let (Cause::Active | Cause::LeavesIn(_), Some(is_alive)) = (self.cause, self.observed) {
            let life = if is_alive {
                "; the validator is live, so its key may be in use elsewhere: find that instance and stop it"
            } else {
                ""
            };
            format!(
                "the validator is in the doppelganger check (safety.doppelganger) and signs no attestations or blocks here{life}"
            )
        } else {
            self.cause.to_string()
        }
    }
}

/// All validators of this operator by the order of their keys.
pub(crate) fn of_own_validators(
    directory: &Directory,
    statuses: &ValidatorStatuses,
    stopped: &HashSet<PublicKeyBytes>,
) -> Vec<Assigned> {
    let known = statuses.all();
    let entry = |public_key: PublicKeyBytes, committee, cause| {
        let known = known.get(&public_key);
        let slashed = known.is_some_and(|known| Cause::from_status(*known) == Cause::Left { slashed: true });
        Assigned {
            public_key,
            index: known.map(|known| known.index),
            committee,
            cause,
            slashed,
            observed: None,
        }
    };
    let usable = directory.own_validators().map(|own| {
        let cause = if stopped.contains(&own.share) {
            Cause::Unusable(Unusable::Stopped)
        } else if own.liquidated {
            Cause::Liquidated
        } else {
            match known.get(&own.public_key) {
                Some(known) => Cause::from_status(*known),
                None if statuses.is_absent(&own.public_key) => Cause::UnknownToTheChain,
                None => Cause::NotAsked,
            }
        };
        entry(own.public_key, own.committee, cause)
    });
    let unusable = directory
        .unusable
        .iter()
        .map(|(key, (committee, why))| entry(*key, *committee, Cause::Unusable(*why)));
    let mut all: Vec<_> = usable.chain(unusable).collect();
    all.sort_unstable_by_key(|one| one.public_key);
    all
}

#[derive(Debug, Default)]
struct ConditionHistory {
    last: BTreeMap<PublicKeyBytes, Assigned>,
    removed: VecDeque<Assigned>,
    entered: BTreeMap<Condition, u64>,
}

impl ConditionHistory {
    /// Those that were not known to be slashed at the last look. After a start that is all of them: it may have happened meanwhile.
    fn newly_slashed<'a>(&self, now: &'a [Assigned]) -> Vec<&'a Assigned> {
        let was_slashed =
            |one: &Assigned| self.last.get(&one.public_key).is_some_and(|before| before.slashed);
        now.iter().filter(|one| one.slashed && !was_slashed(one)).collect()
    }
}

/// What was seen of our validators last, and those that were removed since the start.
///
/// **Bound**: one entry for each validator of ours, and [`REMOVED_KEPT`] removed ones.
#[derive(Debug, Default)]
pub(crate) struct Conditions(Mutex<ConditionHistory>);

impl Conditions {
    /// Compares with the last look, and writes to the log what has changed. `is_removed`: the contract does not know this operator any more.
    pub(crate) fn update(&self, now: Vec<Assigned>, is_removed: bool) {
        let mut seen = self.seen();
        // Both are in the order of their keys, and in most slots nothing has changed.
        if seen.last.values().eq(&now) {
            return;
        }
        log_slashings(&seen.newly_slashed(&now));
        let assigned: HashSet<_> = now.iter().map(|one| one.public_key).collect();
        // Of whom nothing is known yet, nothing is told yet.
        let last_told = |one: Assigned| {
            if one.cause == Cause::NotAsked { seen.last.get(&one.public_key).copied() } else { Some(one) }
        };
        let told = now.into_iter().filter_map(last_told);
        let now: BTreeMap<_, _> = told.map(|one| (one.public_key, one)).collect();
        let cause = if is_removed { Cause::OperatorRemoved } else { Cause::Removed };
        let gone = seen.last.values().filter(|one| !now.contains_key(&one.public_key));
        let gone: Vec<_> = gone.map(|one| Assigned { cause, ..*one }).collect();
        let is_news = |one: &&Assigned| {
            let before = seen.last.get(&one.public_key).map(|before| before.cause.condition());
            before != Some(one.cause.condition())
        };
        let news: Vec<_> = now.values().filter(is_news).chain(&gone).copied().collect();
        log_changes(&news);
        for one in &news {
            let entered = seen.entered.entry(one.cause.condition()).or_default();
            *entered = entered.saturating_add(1);
        }
        seen.removed.retain(|one| !assigned.contains(&one.public_key));
        seen.removed.extend(gone);
        let surplus = seen.removed.len().saturating_sub(REMOVED_KEPT);
        seen.removed.drain(..surplus);
        seen.last = now;
    }

    /// How often a validator entered this condition since the start.
    pub(crate) fn entered(&self, condition: Condition) -> u64 {
        self.seen().entered.get(&condition).copied().unwrap_or(0)
    }

    /// Those that were removed since the start.
    pub(crate) fn removed(&self) -> Vec<Assigned> {
        self.seen().removed.iter().copied().collect()
    }

    // The lock is held for plain map operations that do not panic half-way.
    fn seen(&self) -> MutexGuard<'_, ConditionHistory> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn log_slashings(slashed: &[&Assigned]) {
    for one in slashed.iter().take(MAX_LOGGED_VALIDATORS) {
        tracing::error!(
            validator = %one.public_key, index = one.index.map(ValidatorIndex::get), committee = %one.committee,
            "a validator was slashed: its key and the owner's other keys may also be signing elsewhere; notify the owner and the committee now"
        );
    }
    let unnamed = slashed.len().saturating_sub(MAX_LOGGED_VALIDATORS);
    if unnamed > 0 {
        tracing::error!(
            validators = unnamed,
            "more validators were slashed; `capstan validators` lists them"
        );
    }
}

/// One line for each validator that does not do its duties, and one for all that do.
fn log_changes(news: &[Assigned]) {
    let (ready, others): (Vec<&Assigned>, Vec<&Assigned>) =
        news.iter().partition(|one| one.cause.condition() == Condition::Ready);
    for one in others.iter().take(MAX_LOGGED_VALIDATORS) {
        let (validator, state) = (one.public_key, one.cause.condition().name());
        match one.cause.condition() {
            Condition::ShareUnusable | Condition::Liquidated => {
                tracing::warn!(%validator, state, because = %one.cause, "a validator has no duties on this node");
            }
            Condition::Ready | Condition::NotYetActive | Condition::Exiting | Condition::Removed => {
                tracing::info!(%validator, state, because = %one.cause, "a validator's state changed");
            }
        }
    }
    let unnamed = others.len().saturating_sub(MAX_LOGGED_VALIDATORS);
    if unnamed > 0 {
        tracing::warn!(
            validators = unnamed,
            "more validators changed state; `capstan validators` lists them"
        );
    }
    match ready.as_slice() {
        [] => {}
        [one] => tracing::info!(validator = %one.public_key, "a validator is ready for duties"),
        many => tracing::info!(validators = many.len(), "validators are ready for duties"),
    }
}

#[cfg(test)]
mod tests;
