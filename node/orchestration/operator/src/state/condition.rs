//! The condition of each of our validators: whether this node can sign for it, and if not, why.
//!
//! A validator's condition is derived from the contract (share, liquidation, removal), the vault (a share
//! that stopped signing after a database error) and the beacon chain (activation, exit). Problems that only
//! the owner can fix take precedence: an unusable share is reported even before the deposit arrives.

use std::collections::{BTreeMap, HashSet, VecDeque};
use std::fmt;

use beacon::{Validator, ValidatorStatus};
use parking_lot::Mutex;
use registry::ShareFault;
use types::{CommitteeId, Epoch, PublicKeyBytes, ValidatorIndex};

use crate::state::directory::RegistrySnapshot;
use crate::state::validator_statuses::ValidatorStatuses;

pub use types::status::ValidatorCondition;

/// Maximum number of removed validators to remember. The oldest is forgotten first.
const REMOVED_KEPT: usize = 1024;
/// Maximum number of validators that get their own log line when many change their condition at once. For the
/// rest, only their number is logged.
const MAX_LOGGED_VALIDATORS: usize = 32;

/// The reason why one of our key shares is unusable for signing.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum UnusableShare {
    /// Our key share, as the owner registered it on the SSV contract, cannot be used. For example, it does
    /// not decrypt with our operator key, or does not match its public key.
    Share(ShareFault),
    /// The validator's registration on the SSV contract contains an invalid public key.
    Keys,
    /// The share stopped signing because a write to the slashing protection database failed.
    Stopped,
}

impl fmt::Display for UnusableShare {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            // The error text of these key share faults already tells the user what to do, so append no
            // advice.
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

/// The detailed cause of a [`ValidatorCondition`]: why this node does or does not perform its duties.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ConditionCause {
    /// The validator is active.
    Active,
    /// Our share cannot sign, for this reason.
    Unusable(UnusableShare),
    /// The validator's cluster ran out of funds.
    Liquidated,
    /// No beacon node has reported the validator's status yet, so it may be active.
    NotAsked,
    /// The beacon chain has not processed a deposit for the validator.
    UnknownToTheChain,
    /// The validator awaits activation. Holds the activation epoch if that is known.
    Pending(Option<Epoch>),
    /// The beacon nodes report a validator status that this release of Capstan does not recognise.
    UnknownStatus,
    /// The validator is exiting. Holds its exit epoch, until which it still has duties.
    LeavesIn(Epoch),
    /// The validator has exited or was slashed.
    Left {
        /// Whether it was slashed.
        slashed: bool,
    },
    /// The owner removed the validator from its cluster.
    Removed,
    /// This operator was removed from the contract.
    OperatorRemoved,
}

impl ConditionCause {
    /// Returns the broad [`ValidatorCondition`] (ready, liquidated and so on) for this detailed reason.
    #[must_use]
    pub const fn condition(self) -> ValidatorCondition {
        match self {
            Self::Active => ValidatorCondition::Ready,
            Self::Unusable(_) => ValidatorCondition::ShareUnusable,
            Self::Liquidated => ValidatorCondition::Liquidated,
            Self::NotAsked | Self::UnknownToTheChain | Self::Pending(_) | Self::UnknownStatus => {
                ValidatorCondition::NotYetActive
            }
            Self::LeavesIn(_) | Self::Left { .. } => ValidatorCondition::Exiting,
            Self::Removed | Self::OperatorRemoved => ValidatorCondition::Removed,
        }
    }

    /// Returns `true` if our key share waits for a proof or for the audit of a checkpoint. Nothing is known
    /// to be wrong with it.
    #[must_use]
    pub const fn awaits_proof(self) -> bool {
        matches!(self, Self::Unusable(UnusableShare::Share(fault)) if fault.waits())
    }

    /// Converts a validator's beacon chain status to the reason why it does or does not have duties.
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

impl fmt::Display for ConditionCause {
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

/// A validator assigned to this operator, with the reason why this node does or does not perform its duties.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AssignedValidator {
    /// The validator's public key.
    pub public_key: PublicKeyBytes,
    /// The validator's index, if the beacon chain knows it.
    pub index: Option<ValidatorIndex>,
    /// The committee that operates the validator.
    pub committee: CommitteeId,
    /// The reason for the validator's current condition.
    pub cause: ConditionCause,
    /// Whether the validator was slashed and its stake is not yet withdrawable. `cause` cannot always show
    /// this, because it reports a liquidation or an unusable key share in preference to a slashing.
    pub slashed: bool,
    /// `Some` while doppelganger protection withholds the validator's attestations and blocks. The value is
    /// `true` if the validator was seen to be live during that time.
    pub observed: Option<bool>,
}

impl AssignedValidator {
    /// Returns a sentence for the user that explains why this node does or does not perform the validator's
    /// duties. It also mentions a slashing or an ongoing doppelganger check.
    #[must_use]
    pub fn explanation(&self) -> String {
        if self.slashed && self.cause != (ConditionCause::Left { slashed: true }) {
            format!("the validator was slashed, and {}", self.cause)
        } else if let (ConditionCause::Active | ConditionCause::LeavesIn(_), Some(is_alive)) =
            (self.cause, self.observed)
        {
            let life = if is_alive {
                "; the validator is live, so its key may be in use elsewhere: find that instance and stop it"
            } else {
                ""
            };
            format!(
                "the validator is in the doppelganger check and signs no attestations or blocks here{life}"
            )
        } else {
            self.cause.to_string()
        }
    }
}

/// Returns each of our validators with its condition (ready, liquidated, exiting and so on), ordered by
/// public key. `stopped` holds the key shares that stopped signing after a database error.
pub(crate) fn own_validator_conditions(
    directory: &RegistrySnapshot,
    statuses: &ValidatorStatuses,
    stopped: &HashSet<PublicKeyBytes>,
) -> Vec<AssignedValidator> {
    let known = statuses.snapshot();
    let entry = |public_key: PublicKeyBytes, known: Option<&Validator>, committee, cause| {
        let slashed = known.is_some_and(|known| {
            ConditionCause::from_status(*known) == ConditionCause::Left { slashed: true }
        });
        let index = known.map(|known| known.index);
        AssignedValidator { public_key, index, committee, cause, slashed, observed: None }
    };
    let usable = directory.own_validators().map(|own| {
        let status = known.get(&own.public_key);
        let cause = if stopped.contains(&own.share) {
            ConditionCause::Unusable(UnusableShare::Stopped)
        } else if own.liquidated {
            ConditionCause::Liquidated
        } else {
            match status {
                Some(known) => ConditionCause::from_status(*known),
                None if statuses.is_not_on_chain(&own.public_key) => ConditionCause::UnknownToTheChain,
                None => ConditionCause::NotAsked,
            }
        };
        entry(own.public_key, status, own.committee, cause)
    });
    let unusable = directory.unusable.iter().map(|(key, (committee, why))| {
        entry(*key, known.get(key), *committee, ConditionCause::Unusable(*why))
    });
    let mut all: Vec<_> = usable.chain(unusable).collect();
    all.sort_unstable_by_key(|one| one.public_key);
    all
}

/// The history of our validators' [`ValidatorCondition`]s: each validator's last one, the removed
/// validators, and a count of changes to each condition.
#[derive(Debug, Default)]
struct ConditionHistory {
    last: BTreeMap<PublicKeyBytes, AssignedValidator>,
    removed: VecDeque<AssignedValidator>,
    entered: BTreeMap<ValidatorCondition, u64>,
}

impl ConditionHistory {
    /// Returns the validators that are slashed now but were not at the last update. The first update after a
    /// restart returns all slashed validators, since they may have been slashed while the node was down.
    fn newly_slashed<'a>(&self, now: &'a [AssignedValidator]) -> Vec<&'a AssignedValidator> {
        let was_slashed =
            |one: &AssignedValidator| self.last.get(&one.public_key).is_some_and(|before| before.slashed);
        now.iter().filter(|one| one.slashed && !was_slashed(one)).collect()
    }
}

/// Tracks the [`ValidatorCondition`] (ready, liquidated, exiting and so on) of each of our validators,
/// including those removed since the node started.
///
/// **Bound**: one entry for each of our validators, plus [`REMOVED_KEPT`] removed ones.
#[derive(Debug, Default)]
pub(crate) struct ConditionTracker(Mutex<ConditionHistory>);

impl ConditionTracker {
    /// Stores our validators' current conditions (ready, liquidated and so on), and logs what has changed
    /// since the last update. `is_removed` means that this operator was removed from the contract.
    pub(crate) fn update(&self, now: Vec<AssignedValidator>, is_removed: bool) {
        let mut seen = self.0.lock();
        // Fast path: in most slots no condition has changed. The old and the new list of validators are both
        // ordered by key, so they can be compared directly.
        if seen.last.values().eq(&now) {
            return;
        }
        log_slashings(&seen.newly_slashed(&now));
        let assigned: HashSet<_> = now.iter().map(|one| one.public_key).collect();
        // A validator whose status is unknown keeps its previous condition, and is not logged.
        let last_told = |one: AssignedValidator| {
            let is_unknown = one.cause == ConditionCause::NotAsked;
            if is_unknown { seen.last.get(&one.public_key).copied() } else { Some(one) }
        };
        let told = now.into_iter().filter_map(last_told);
        let now: BTreeMap<_, _> = told.map(|one| (one.public_key, one)).collect();
        let cause = if is_removed { ConditionCause::OperatorRemoved } else { ConditionCause::Removed };
        let gone = seen.last.values().filter(|one| !now.contains_key(&one.public_key));
        let gone: Vec<_> = gone.map(|one| AssignedValidator { cause, ..*one }).collect();
        let is_news = |one: &&AssignedValidator| {
            let before = seen.last.get(&one.public_key).map(|before| before.cause.condition());
            before != Some(one.cause.condition())
        };
        let changed: Vec<_> = now.values().filter(is_news).chain(&gone).copied().collect();
        log_changes(&changed);
        for one in &changed {
            let entered = seen.entered.entry(one.cause.condition()).or_default();
            *entered = entered.saturating_add(1);
        }
        seen.removed.retain(|one| !assigned.contains(&one.public_key));
        seen.removed.extend(gone);
        let surplus = seen.removed.len().saturating_sub(REMOVED_KEPT);
        seen.removed.drain(..surplus);
        seen.last = now;
    }

    /// Returns how many times any of our validators changed to `condition` (such as liquidated) since the
    /// node started.
    pub(crate) fn transition_count(&self, condition: ValidatorCondition) -> u64 {
        self.0.lock().entered.get(&condition).copied().unwrap_or(0)
    }

    /// Returns the validators that were removed since the node started.
    pub(crate) fn removed_validators(&self) -> Vec<AssignedValidator> {
        self.0.lock().removed.iter().copied().collect()
    }
}

/// Logs an error for each newly slashed validator, up to [`MAX_LOGGED_VALIDATORS`], and a count of the rest.
fn log_slashings(slashed: &[&AssignedValidator]) {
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

/// Logs the validators whose condition changed: one line for all that became ready, one for all that wait
/// for a proof, and one line for each of the others.
fn log_changes(changed: &[AssignedValidator]) {
    let (ready, others): (Vec<&AssignedValidator>, Vec<&AssignedValidator>) =
        changed.iter().partition(|one| one.cause.condition() == ValidatorCondition::Ready);
    let (waiting, others): (Vec<&AssignedValidator>, Vec<&AssignedValidator>) =
        others.into_iter().partition(|one| one.cause.awaits_proof());
    if !waiting.is_empty() {
        tracing::info!(shares = waiting.len(), "shares are waiting for a proof");
    }
    for one in others.iter().take(MAX_LOGGED_VALIDATORS) {
        let (validator, state) = (one.public_key, one.cause.condition().name());
        match one.cause.condition() {
            ValidatorCondition::ShareUnusable | ValidatorCondition::Liquidated => {
                tracing::warn!(%validator, state, because = %one.cause, "a validator has no duties on this node");
            }
            ValidatorCondition::Ready
            | ValidatorCondition::NotYetActive
            | ValidatorCondition::Exiting
            | ValidatorCondition::Removed => {
                tracing::info!(%validator, state, because = %one.cause, "a validator's state changed");
            }
        }
    }
    let unnamed = others.len().saturating_sub(MAX_LOGGED_VALIDATORS);
    if unnamed > 0 {
        tracing::info!(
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
