//! Which operators nodes accept, and their keys.

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;

use contracts_abi::RegistryEvent;
use crypto::rsa::OperatorPublicKey;
use keyshares::acceptance::{self, Malformed};
use keyshares::split::RegisteredOperator;
use types::OperatorId;

use super::basis::CheckpointState;
use super::error::ChainError;

/// An operator's validity.
enum Standing {
    /// Holds its key, as text.
    Accepted(Arc<[u8]>),
    Ignored(Malformed),
    Removed,
}

/// The operators after some events.
#[derive(Default)]
pub(super) struct KnownOperators {
    by_id: BTreeMap<u64, Standing>,
    /// The keys of the accepted ones.
    keys: HashSet<Arc<[u8]>>,
}

impl KnownOperators {
    pub fn of_checkpoint(before: &CheckpointState) -> Self {
        let mut known = Self::default();
        // An accepted registration's operators all existed then, so an operator that is not listed was
        // removed since.
        for row in before.registrations.iter().filter(|row| row.standing != checkpoint::Standing::Ignored) {
            known.by_id.extend(row.operators.iter().map(|id| (*id, Standing::Removed)));
        }
        for row in &before.operators {
            known.accept(row.id, &row.public_text);
        }
        known
    }

    pub fn apply(&mut self, event: &RegistryEvent) {
        if let RegistryEvent::OperatorAdded { operator_id, public_key, .. } = event {
            match acceptance::operator(self.is_accepted(*operator_id), self.keys.contains(&public_key[..])) {
                Ok(()) => self.accept(*operator_id, public_key),
                Err(why) => _ = self.by_id.entry(*operator_id).or_insert(Standing::Ignored(why)),
            }
        } else if let RegistryEvent::OperatorRemoved { operator_id } = event
            && let Some(Standing::Accepted(key)) = self.by_id.insert(*operator_id, Standing::Removed)
        {
            self.keys.remove(&key);
        }
    }

    pub fn accept(&mut self, id: u64, key: &[u8]) {
        let key = Arc::<[u8]>::from(key);
        self.keys.insert(Arc::clone(&key));
        self.by_id.insert(id, Standing::Accepted(key));
    }

    pub fn is_accepted(&self, id: u64) -> bool {
        matches!(self.by_id.get(&id), Some(Standing::Accepted(_)))
    }

    /// Whether it was removed, or nodes ignore it.
    pub fn is_gone(&self, id: OperatorId) -> bool {
        self.has(id) && !self.is_accepted(id.get())
    }

    pub fn has(&self, id: OperatorId) -> bool {
        self.by_id.contains_key(&id.get())
    }

    /// An operator that shares can be encrypted to.
    pub fn usable(&self, id: OperatorId) -> Result<RegisteredOperator, ChainError> {
        let text = match self.by_id.get(&id.get()).ok_or(ChainError::UnknownOperator { id })? {
            Standing::Accepted(text) => text,
            Standing::Ignored(why) => return Err(ChainError::IgnoredOperator { id, why: *why }),
            Standing::Removed => return Err(ChainError::RemovedOperator { id }),
        };
        let key = OperatorPublicKey::from_registered(text).map_err(|_| ChainError::OperatorKey { id })?;
        let text = std::str::from_utf8(text).map_err(|_| ChainError::OperatorKey { id })?.to_owned();
        Ok(RegisteredOperator { id, key, text })
    }
}

#[cfg(test)]
mod tests {
    use alloy_primitives::{Address, U256};

    use super::*;

    #[test]
    fn a_key_is_taken_until_its_operator_is_removed() {
        let mut known = KnownOperators::default();
        let added = |operator_id| RegistryEvent::OperatorAdded {
            operator_id,
            owner: Address::ZERO,
            public_key: b"key".to_vec(),
            fee: U256::ZERO,
        };
        let removed = |operator_id| RegistryEvent::OperatorRemoved { operator_id };
        for event in [added(1), added(2), removed(2), added(3), removed(1), added(4)] {
            known.apply(&event);
        }
        assert_eq!([1, 2, 3, 4].map(|id| known.is_accepted(id)), [false, false, false, true]);
    }
}
