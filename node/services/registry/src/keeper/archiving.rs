//! Turns contract events into checkpoint archive changes.

use checkpoint::{CheckpointError, ClusterRow, Fact, Operator, Owner, Registration, Row, Standing};
use contracts_abi::RegistryEvent;
use types::PublicKeyBytes;

use crate::state::rows::OwnerRow;
use crate::state::{Change, Changed, State, cluster_of};

/// Returns the archive changes for an event that makes `changes` to `state`. `position` counts the block's
/// registrations.
pub(super) fn facts(
    state: &State,
    event: &RegistryEvent,
    changes: &[Change],
    block: u64,
    position: &mut u32,
) -> Vec<Fact> {
    let mut facts: Vec<Fact> = changes.iter().filter_map(of_change).collect();
    // Only these two events set the status, so that every version writes the same rows. Readers use the
    // cluster's tuple instead.
    if let RegistryEvent::ClusterLiquidated { owner, operator_ids, .. }
    | RegistryEvent::ClusterReactivated { owner, operator_ids, .. } = event
    {
        let is_liquidated = matches!(event, RegistryEvent::ClusterLiquidated { .. });
        let standing = if is_liquidated { Standing::Liquidated } else { Standing::Active };
        let id = cluster_of(*owner, operator_ids.clone());
        facts.extend(state.cluster(&id).map(|key| Fact::Standing(*key, *owner, standing)));
    }
    if let Some((owner, operators, tuple)) = event.cluster() {
        facts.push(Fact::Row(Row::Cluster(ClusterRow { owner, operators: operators.to_vec(), tuple })));
    }
    if let RegistryEvent::ValidatorRemoved { owner, public_key, .. } = event
        && let Ok(key) = PublicKeyBytes::try_from(public_key.as_slice())
    {
        facts.push(Fact::Standing(key, *owner, Standing::Removed));
    }
    if let RegistryEvent::ValidatorAdded { owner, operator_ids, public_key, shares, .. } = event
        && let Ok(key) = PublicKeyBytes::try_from(public_key.as_slice())
    {
        let is_accepted = changes.iter().any(|change| matches!(change, Change::Validator(_)));
        let nonce = |change: &Change| if let Change::Owner(owner) = change { owner.before } else { None };
        facts.push(Fact::Row(Row::Registration(Registration {
            key,
            block,
            position: std::mem::replace(position, position.saturating_add(1)),
            owner: *owner,
            nonce: changes.iter().find_map(nonce).map_or(0, |row| row.next_nonce),
            standing: if is_accepted { Standing::Active } else { Standing::Ignored },
            operators: operator_ids.clone(),
            shares: if shares.len() <= Registration::MAX_SHARES { shares.clone() } else { Vec::new() },
        })));
    }
    facts
}

fn of_change(change: &Change) -> Option<Fact> {
    match change {
        Change::Operator(Changed { key, after: None, .. }) => Some(Fact::OperatorRemoved(key.get())),
        Change::Operator(Changed { key, after: Some(row), .. }) => {
            let (id, owner, public_text) = (key.get(), row.owner, row.public_text.clone());
            Some(Fact::Row(Row::Operator(Operator { id, owner, public_text })))
        }
        Change::Owner(changed) => changed.after.map(|OwnerRow { owner, fee_recipient, next_nonce }| {
            Fact::Row(Row::Owner(Owner { owner, fee_recipient, next_nonce }))
        }),
        // Taken from the event.
        Change::Validator(_) | Change::Share(_) => None,
    }
}

/// Logs an archive failure. Not fatal: no duty depends on it.
pub(crate) fn warn_on_error(result: Result<(), CheckpointError>) {
    if let Err(error) = result {
        tracing::warn!(%error, "cannot store registry checkpoints: check the data directory's disk");
    }
}
