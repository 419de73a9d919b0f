//! Events of this operator's validators: ready, share unusable, exiting, exited, slashed.
//!
//! Their ids name the contract log that last assigned or reactivated the validator. So all operators agree on
//! them, and a validator that was removed and registered again while the node was off is reported again.
//! Ready and share unusable become final with that log, and are reverted with it.

use std::collections::HashMap;

use registry::{Action, Activity};
use serde::{Deserialize, Serialize};
use types::{Address, OperatorId, PublicKeyBytes, ValidatorIndex};

use super::contract::log_name;
use crate::event::Stored;
use crate::facts::{Fact, ValidatorChange};
use crate::{EventLog, EventsError};

/// The state of a validator of this operator.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ValidatorState {
    /// Not active yet, liquidated, or currently unknown: nothing is reported.
    #[default]
    Idle,
    /// Active, and its share can sign.
    Ready,
    /// Its share cannot sign.
    ShareUnusable,
    /// Its exit is scheduled.
    Exiting,
    /// It has left.
    Exited,
}

impl ValidatorState {
    const fn is_exit(self) -> bool {
        matches!(self, Self::Exiting | Self::Exited)
    }
}

/// A validator of this operator.
#[derive(Debug, Clone)]
pub struct OwnValidator {
    /// Its key.
    pub key: PublicKeyBytes,
    /// Its index, if the beacon chain knows it.
    pub index: Option<ValidatorIndex>,
    /// Its owner.
    pub owner: Address,
    /// Its committee.
    pub operators: Vec<OperatorId>,
    /// Its state.
    pub state: ValidatorState,
    /// The cause, as text.
    pub because: String,
    /// The beacon chain has slashed it, whatever its state is.
    pub slashed: bool,
}

impl OwnValidator {
    fn change(&self) -> ValidatorChange {
        let Self { key: validator, index: validator_index, owner, operators, because, slashed, .. } =
            self.clone();
        ValidatorChange { validator, validator_index, owner: owner.into(), operators, because, slashed }
    }
}

#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
struct Reported {
    state: ValidatorState,
    /// The contract log that gave it duties, if still in the registry.
    origin: Option<String>,
    /// The block at which the validator was first seen.
    seen_at: u64,
}

impl EventLog {
    /// Reports each slashing once, apart from the states: a liquidated or exited validator can be slashed
    /// too.
    fn report_slashings(&self, validators: &[OwnValidator]) -> Result<(), EventsError> {
        let named = validators.iter().map(|one| (one.key, one));
        self.update_states("slashed", named, |transaction, key, one, is_reported: &mut bool| {
            if one.slashed && !std::mem::replace(is_reported, true) {
                let fact = Fact::ValidatorSlashed(one.change());
                transaction.append(&Stored::new(self.id(format_args!("{}:{key}", fact.kind())), &fact)?)?;
            }
            Ok(())
        })
    }

    /// Reports the validators whose state has changed. `own` is this node's operator, if it has one.
    ///
    /// # Errors
    /// The journal failed; the next call reports what this one could not.
    pub fn report_validators(
        &self,
        own: Option<OperatorId>,
        validators: &[OwnValidator],
        activity: &Activity,
    ) -> Result<(), EventsError> {
        self.report_slashings(validators)?;
        let (mut assigned, mut reactivated) = (HashMap::new(), HashMap::new());
        for (place, entry) in activity.entries.iter() {
            if let Action::ValidatorAdded { validator, operators, .. } = &entry.action
                && own.is_none_or(|own| operators.contains(&own))
            {
                assigned.insert(validator, (*place, entry.block_hash));
            } else if let Action::ClusterReactivated { owner, operators } = &entry.action {
                reactivated.insert((owner, operators), (*place, entry.block_hash));
            }
        }
        let named = validators.iter().map(|one| (one.key, one));
        self.update_states("validator", named, |transaction, key, one, reported: &mut Reported| {
            let origin = assigned.get(&one.key).max(reactivated.get(&(&one.owner, &one.operators)));
            // An old log found only by a resync is not a new assignment.
            let origin =
                origin.filter(|(place, _)| reported.origin.is_some() || place.block > reported.seen_at);
            let origin = origin.map(|(place, hash)| log_name(*hash, *place));
            if *reported == Reported::default() || (origin.is_some() && origin != reported.origin) {
                // Whatever the contract says, a validator leaves the beacon chain once.
                let has_left = reported.state.is_exit();
                let state = if has_left { reported.state } else { ValidatorState::Idle };
                *reported = Reported { state, origin, seen_at: activity.highest_block };
            }
            let name =
                reported.origin.as_ref().map_or_else(|| key.to_owned(), |origin| format!("{key}:{origin}"));
            let (fact, name): (fn(_) -> _, _) = match one.state {
                // A validator that was liquidated comes back with a new origin.
                ValidatorState::Idle => return Ok(()),
                // A beacon node that lags does not undo an exit.
                _ if reported.state == ValidatorState::Exited => return Ok(()),
                ValidatorState::Ready if reported.state == ValidatorState::Exiting => return Ok(()),
                ValidatorState::Ready => (Fact::ValidatorReady, name),
                ValidatorState::ShareUnusable => {
                    (Fact::ValidatorShareUnusable, format!("{}:{name}", own.unwrap_or_default()))
                }
                ValidatorState::Exiting => (Fact::ValidatorExiting, key.to_owned()),
                ValidatorState::Exited => (Fact::ValidatorExited, key.to_owned()),
            };
            if reported.state == one.state {
                return Ok(());
            }
            let cause = reported.origin.as_ref().filter(|_| !one.state.is_exit());
            let cause = cause.map(|origin| transaction.find(&self.id(origin))).transpose()?.flatten();
            // The validators were read before the reorg.
            if cause.as_ref().is_some_and(|cause| cause.is_void) {
                return Ok(());
            }
            let fact = fact(one.change());
            let event = Stored {
                final_at: cause.as_ref().and_then(|cause| cause.final_at),
                cause: cause.map(|cause| cause.id),
                ..Stored::new(self.id(format_args!("{}:{name}", fact.kind())), &fact)?
            };
            // A validator that the registry had lost for a while starts as idle again, and must not get a
            // second id.
            let is_first = std::mem::replace(&mut reported.state, one.state) == ValidatorState::Idle;
            if is_first || one.state.is_exit() {
                transaction.append(&event).map(drop)
            } else {
                transaction.append_repeatable(event).map(drop)
            }
        })
    }
}
