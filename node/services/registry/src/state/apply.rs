//! Applies one event: a pure function of the state so far and of chain data.
//!
//! The checks run in the published order, because from the second step on even a rejected registration uses
//! up the owner's nonce, which the next one depends on. Nothing that other nodes accept may be rejected here,
//! so other operators' ciphertexts are not checked.

use std::sync::Arc;

use contracts_abi::RegistryEvent;
pub use keyshares::acceptance::Malformed;
use keyshares::{Registration, ShareBlob, acceptance};
use types::rules::ShareLayout;
use types::{Address, OperatorId, PublicKeyBytes};

use crate::state::ports::{ArmFailed, ShareKey, ShareOpener, SharePlace};
use crate::state::rows::{Member, OperatorRow, OwnerRow, ShareRow, ValidatorRow};
use crate::state::{Change, Changed, State, cluster_of};

/// An event's outcome.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The state changed as the event says.
    Applied,
    /// The event is valid and changes nothing.
    Unchanged,
    /// An exit is requested.
    Exit {
        /// The validator.
        validator: PublicKeyBytes,
    },
    /// The event breaks a rule. Changes made before that stay.
    Skipped(Malformed),
    /// An event that no node acts upon.
    Ignored,
}

/// Outcome, changes, and the secret of our share if the event brought one.
pub(crate) struct Applied {
    pub changes: Vec<Change>,
    pub outcome: Outcome,
    pub secret: Opened,
}

impl Applied {
    /// The nonce that a registration has used up.
    pub(crate) fn nonce(&self) -> u64 {
        let Some(Change::Owner(Changed { before: Some(row), .. })) = self.changes.first() else { return 0 };
        row.next_nonce.into()
    }
}

/// Our usable share in an event, if any. An error means that it could not be checked, and the event must not
/// be applied.
pub(crate) type Opened = Result<Option<(SharePlace, ShareKey)>, ArmFailed>;

/// Inputs for checking an event, besides the state.
pub(crate) struct EventContext<'a> {
    /// Our operator's public key text, as it would be registered; `None` if no shares count as ours.
    pub own_text: Option<&'a [u8]>,
    /// Opens our own shares.
    pub decryptor: &'a dyn ShareOpener,
    /// The layout that the event's block requires.
    pub layout: ShareLayout,
    /// Gives the verdict of [`Registration::verify`].
    pub verify: &'a dyn Fn(&Registration<'_>) -> Result<(), Malformed>,
}

/// Computes an event's changes, without modifying the state.
pub(crate) fn apply(state: &State, event: &RegistryEvent, judge: &EventContext<'_>) -> Applied {
    let mut changes = Vec::new();
    let mut secret = Ok(None);
    let outcome = match event {
        RegistryEvent::OperatorAdded { operator_id, owner, public_key, fee: _ } => {
            operator_added(state, OperatorId(*operator_id), *owner, public_key, &mut changes)
        }
        RegistryEvent::OperatorRemoved { operator_id } => {
            operator_removed(state, OperatorId(*operator_id), &mut changes)
        }
        RegistryEvent::ValidatorAdded { owner, operator_ids, public_key, shares, cluster: _ } => {
            let nonce = state.next_nonce(owner).into();
            let registration =
                Registration { owner: *owner, nonce, operator_ids, public_key, shares, layout: judge.layout };
            validator_added(state, &registration, judge, &mut changes, &mut secret)
        }
        RegistryEvent::ValidatorRemoved { owner, public_key, operator_ids: _, cluster: _ } => {
            validator_removed(state, *owner, public_key, &mut changes)
        }
        RegistryEvent::ValidatorExited { owner, public_key, operator_ids: _ } => {
            owned_validator(state, *owner, public_key).map(|row| Outcome::Exit { validator: row.key })
        }
        RegistryEvent::ClusterLiquidated { owner, operator_ids, cluster: _ } => {
            Ok(set_liquidated(state, *owner, operator_ids, true, &mut changes))
        }
        RegistryEvent::ClusterReactivated { owner, operator_ids, cluster: _ } => {
            Ok(set_liquidated(state, *owner, operator_ids, false, &mut changes))
        }
        RegistryEvent::FeeRecipientAddressUpdated { owner, recipient } => {
            Ok(fee_recipient_updated(state, *owner, *recipient, &mut changes))
        }
        // A migration has reactivated clusters without the event for that, so the tuple decides.
        RegistryEvent::ClusterDeposited { owner, operator_ids, cluster }
        | RegistryEvent::ClusterWithdrawn { owner, operator_ids, cluster }
        | RegistryEvent::ClusterMigratedToEth { owner, operator_ids, cluster }
        | RegistryEvent::ClusterBalanceUpdated { owner, operator_ids, cluster } => {
            let outcome = set_liquidated(state, *owner, operator_ids, !cluster.active, &mut changes);
            Ok(if outcome == Outcome::Applied { outcome } else { Outcome::Ignored })
        }
        RegistryEvent::OperatorFeeDeclared { .. }
        | RegistryEvent::OperatorFeeExecuted { .. }
        | RegistryEvent::Ignored { .. } => Ok(Outcome::Ignored),
    };
    Applied { changes, outcome: outcome.unwrap_or_else(Outcome::Skipped), secret }
}

fn operator_added(
    state: &State,
    id: OperatorId,
    owner: Address,
    public_text: &[u8],
    changes: &mut Vec<Change>,
) -> Result<Outcome, Malformed> {
    acceptance::operator(state.operators.contains_key(&id), state.operator_with(public_text).is_some())?;
    let row = Arc::new(OperatorRow { id, owner, public_text: public_text.to_vec() });
    changes.push(Change::Operator(Changed::added(id, row)));
    Ok(Outcome::Applied)
}

fn operator_removed(state: &State, id: OperatorId, changes: &mut Vec<Change>) -> Result<Outcome, Malformed> {
    let row = state.operators.get(&id).ok_or(Malformed::OperatorUnknown)?;
    changes.push(Change::Operator(Changed { key: id, before: Some(Arc::clone(row)), after: None }));
    Ok(Outcome::Applied)
}

fn validator_added(
    state: &State,
    registration: &Registration<'_>,
    judge: &EventContext<'_>,
    changes: &mut Vec<Change>,
    secret: &mut Opened,
) -> Result<Outcome, Malformed> {
    let owner = registration.owner;
    changes.push(bump_nonce(state, owner));
    let (key, blob) = registration.parse(|id| state.operators.contains_key(&OperatorId(id)))?;
    (judge.verify)(registration)?;
    if let Some(row) = state.validators.get(&key) {
        return if row.owner == owner { Ok(Outcome::Unchanged) } else { Err(Malformed::OtherOwner) };
    }
    let operators = registration.operator_ids.iter().map(|id| OperatorId(*id));
    let committee: Vec<_> =
        operators.zip(blob.keys()).map(|(operator, share)| Member { operator, share }).collect();
    if committee.iter().any(|member| state.has_share_key(member)) {
        return Err(Malformed::ShareKeyTaken);
    }
    let row = Arc::new(ValidatorRow { key, owner, committee, liquidated: false });
    changes.push(Change::Validator(Changed::added(key, Arc::clone(&row))));
    let own = judge.own_text.and_then(|text| state.operator_with(text));
    let own = own.and_then(|own| own_part(&row, &blob, own));
    let Some((share, ciphertext)) = own else { return Ok(Outcome::Applied) };
    let opened = judge.decryptor.check(ciphertext, &share).map_err(|error| {
        *secret = Err(error);
        Malformed::OwnShare
    })?;
    let fault = opened.as_ref().err().copied();
    let stored = Arc::new(ShareRow { usable: opened.is_ok(), ciphertext: ciphertext.to_vec(), fault });
    changes.push(Change::Share(Changed::added(key, stored)));
    *secret = Ok(Some((SharePlace { validator: key, share }, opened.map_err(|_| Malformed::OwnShare)?)));
    Ok(Outcome::Applied)
}

/// Share key and ciphertext of our operator.
fn own_part<'a>(
    row: &ValidatorRow,
    blob: &ShareBlob<'a>,
    own: OperatorId,
) -> Option<(PublicKeyBytes, &'a [u8])> {
    let position = row.committee.iter().position(|member| member.operator == own)?;
    Some((row.committee.get(position)?.share, blob.ciphertexts().nth(position)?))
}

/// Uses up one nonce; the first registration of an owner makes it its own fee recipient.
fn bump_nonce(state: &State, owner: Address) -> Change {
    let before = state.owners.get(&owner).copied();
    let row = before.unwrap_or(OwnerRow { owner, fee_recipient: owner, next_nonce: 0 });
    let after = Some(OwnerRow { next_nonce: row.next_nonce.wrapping_add(1), ..row });
    Change::Owner(Changed { key: owner, before, after })
}

/// The validator with this key, if it belongs to the owner.
fn owned_validator<'s>(
    state: &'s State,
    owner: Address,
    key: &[u8],
) -> Result<&'s Arc<ValidatorRow>, Malformed> {
    let key = PublicKeyBytes::try_from(key).map_err(|_| Malformed::ValidatorUnknown)?;
    let row = state.validators.get(&key).ok_or(Malformed::ValidatorUnknown)?;
    if row.owner == owner { Ok(row) } else { Err(Malformed::OtherOwner) }
}

fn validator_removed(
    state: &State,
    owner: Address,
    key: &[u8],
    changes: &mut Vec<Change>,
) -> Result<Outcome, Malformed> {
    let row = owned_validator(state, owner, key)?;
    changes.push(Change::Validator(Changed { key: row.key, before: Some(Arc::clone(row)), after: None }));
    if let Some(share) = state.shares.get(&row.key) {
        changes.push(Change::Share(Changed { key: row.key, before: Some(Arc::clone(share)), after: None }));
    }
    Ok(Outcome::Applied)
}

/// Flags a cluster's validators.
pub(crate) fn set_liquidated(
    state: &State,
    owner: Address,
    ids: &[u64],
    liquidated: bool,
    changes: &mut Vec<Change>,
) -> Outcome {
    let id = cluster_of(owner, ids.to_vec());
    let rows = state.cluster(&id).filter_map(|key| state.validators.get(key));
    for row in rows.filter(|row| row.liquidated != liquidated) {
        let after = Some(Arc::new(ValidatorRow { liquidated, ..ValidatorRow::clone(row) }));
        changes.push(Change::Validator(Changed { key: row.key, before: Some(Arc::clone(row)), after }));
    }
    if changes.is_empty() { Outcome::Unchanged } else { Outcome::Applied }
}

fn fee_recipient_updated(
    state: &State,
    owner: Address,
    recipient: Address,
    changes: &mut Vec<Change>,
) -> Outcome {
    let before = state.owners.get(&owner).copied();
    if before.is_some_and(|row| row.fee_recipient == recipient) {
        return Outcome::Unchanged;
    }
    let next_nonce = before.map_or(0, |row| row.next_nonce);
    let after = Some(OwnerRow { owner, fee_recipient: recipient, next_nonce });
    changes.push(Change::Owner(Changed { key: owner, before, after }));
    Outcome::Applied
}
