//! Builds a [`RegistrySnapshot`] (a registry snapshot with parsed keys) from the registry's stored records.
//! Only new or changed records are parsed.
//!
//! The first build for mainnet takes some seconds, so run it off the I/O threads. Later builds look at other
//! operators' validators only if they have changed.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use crypto::rsa::{OperatorPublicKey, RsaError};
use duty::ValidatorKeys;
use registry::{SharedMap, ValidatorRow, ValidatorSet};
use types::{CommitteeId, OperatorId, PublicKeyBytes};

use crate::clock::unix_millis;
use crate::state::condition::UnusableShare;
use crate::state::directory::{Committee, OwnValidator, RegistryEntry, RegistrySnapshot};
use crate::state::selection::{SelectedValidators, ValidatorSelection};

/// Builds successive registry snapshots ([`RegistrySnapshot`]), reusing the parsed keys that have not
/// changed.
#[derive(Default)]
pub struct SnapshotBuilder {
    /// Each operator's registered key text, with the parsed key or the parse error.
    operator_keys: HashMap<OperatorId, (Vec<u8>, Result<OperatorPublicKey, RsaError>)>,
    /// The operators whose invalid keys have already been logged.
    warned: HashSet<OperatorId>,
    last: Arc<RegistrySnapshot>,
    /// The registry's validator records from which the previous snapshot, `last`, was built.
    rows: SharedMap<PublicKeyBytes, Arc<ValidatorRow>>,
    /// The operators of each committee, and how many validators it has.
    sizes: HashMap<CommitteeId, (Vec<OperatorId>, u32)>,
    selection: ValidatorSelection,
    selected: SelectedValidators,
}

impl SnapshotBuilder {
    /// Creates a builder whose registry snapshots treat the validators in `selection` as our own.
    #[must_use]
    pub fn for_selection(selection: ValidatorSelection) -> Self {
        Self { selection, ..Self::default() }
    }

    /// Builds the registry snapshot for this validator set.
    pub fn build(&mut self, set: &ValidatorSet) -> Arc<RegistrySnapshot> {
        let has_other_keys = self.parse_operators(set);
        let mut directory = RegistrySnapshot {
            block: set.block.number,
            operator: self.selection.operator(set),
            is_observer: self.selection.is_observer(),
            validators: self.apply_validator_changes(set),
            ..RegistrySnapshot::default()
        };
        directory.operators = self.usable_operators().collect();
        let (mut ours, rows): (HashSet<_>, Vec<_>) =
            (HashSet::new(), self.selected.update_and_get(&self.selection, set).cloned().collect());
        directory.has_several_owners =
            rows.first().is_some_and(|first| rows.iter().any(|row| row.owner != first.owner));
        for row in &rows {
            let Some(&RegistryEntry { committee, .. }) = directory.validators.get(&row.key) else { continue };
            ours.insert(committee);
            match self.build_own_validator(set, row, committee) {
                Some(Ok(own)) => drop(directory.own.insert(row.key, own)),
                Some(Err(why)) => drop(directory.unusable.insert(row.key, (committee, why))),
                None => {}
            }
        }
        self.warn_of_invalid_keys(&ours);
        for (id, (members, validators)) in &self.sizes {
            let (validators, ours) = (*validators, ours.contains(id));
            let committee = match self.last.committee(*id).filter(|_| !has_other_keys) {
                Some(same) if (same.validators, same.ours) == (validators, ours) => Arc::clone(same),
                Some(other) => Arc::new(Committee { validators, ours, ..Committee::clone(other) }),
                None => Arc::new(self.build_committee(*id, members.clone(), validators, ours)),
            };
            directory.committees.insert(*id, committee);
        }
        directory.record_reactivations(&self.last, unix_millis());
        self.last = Arc::new(directory);
        Arc::clone(&self.last)
    }

    /// Applies the validator records that changed since the last build, updating each committee's validator
    /// count. Returns all registered validators.
    fn apply_validator_changes(&mut self, set: &ValidatorSet) -> SharedMap<PublicKeyBytes, RegistryEntry> {
        let mut validators = self.last.validators.clone();
        for (key, _, row) in self.rows.changes_to(set.validators()) {
            let before = match row {
                Some(row) => {
                    let committee = row.committee_id();
                    let (_, count) = self.sizes.entry(committee).or_insert_with(|| (row.operators(), 0));
                    *count = count.saturating_add(1);
                    validators.insert(key, RegistryEntry { committee, liquidated: row.liquidated })
                }
                None => validators.remove(&key),
            };
            if let Some((_, count)) = before.and_then(|before| self.sizes.get_mut(&before.committee)) {
                *count = count.saturating_sub(1);
            }
        }
        self.sizes.retain(|_, (_, count)| *count > 0);
        self.rows = set.validators().clone();
        validators
    }

    /// Parses new and changed operator keys. Returns `true` if any operator was added, removed or changed its
    /// key.
    fn parse_operators(&mut self, set: &ValidatorSet) -> bool {
        let before = self.operator_keys.len();
        self.operator_keys.retain(|id, _| set.operators().contains_key(id));
        let mut is_changed = self.operator_keys.len() != before;
        for (id, row) in set.operators() {
            let known = self.operator_keys.get(id).is_some_and(|(text, _)| *text == row.public_text);
            if !known {
                let key = OperatorPublicKey::from_registered(&row.public_text);
                if let Err(error) = &key {
                    tracing::debug!(operator = %id, %error, "the operator is registered with an invalid public key");
                }
                self.operator_keys.insert(*id, (row.public_text.clone(), key));
                is_changed = true;
            }
        }
        is_changed
    }

    /// Logs one warning for each operator in our committees whose registered public key is invalid. We cannot
    /// verify that operator's messages.
    fn warn_of_invalid_keys(&mut self, ours: &HashSet<CommitteeId>) {
        self.warned.retain(|id| self.operator_keys.contains_key(id));
        for id in
            ours.iter().filter_map(|committee| self.sizes.get(committee)).flat_map(|(members, _)| members)
        {
            if let Some((_, Err(error))) = self.operator_keys.get(id)
                && self.warned.insert(*id)
            {
                tracing::warn!(
                    operator = %id, %error,
                    "a fellow operator's key is unusable, so its committees work without it: ask their owners to replace that operator"
                );
            }
        }
    }

    /// Iterates over the operators whose registered public keys are valid.
    fn usable_operators(&self) -> impl Iterator<Item = OperatorId> {
        self.operator_keys.iter().filter(|(_, (_, key))| key.is_ok()).map(|(id, _)| *id)
    }

    /// Builds a [`Committee`] with the parsed keys of its operators. Invalid keys are left out.
    fn build_committee(
        &self,
        id: CommitteeId,
        mut members: Vec<OperatorId>,
        validators: u32,
        ours: bool,
    ) -> Committee {
        members.sort_unstable();
        let keys = members
            .iter()
            .filter_map(|id| Some((*id, self.operator_keys.get(id)?.1.clone().ok()?)))
            .collect();
        let keys = Arc::new(qbft::CommitteeKeys::new(keys));
        Committee { id, members, keys, validators, ours }
    }

    /// Builds the registry snapshot's entry for one of our validators, or returns why our key share is
    /// unusable. Returns `None` if this operator has no share of it.
    fn build_own_validator(
        &self,
        set: &ValidatorSet,
        row: &ValidatorRow,
        committee: CommitteeId,
    ) -> Option<Result<Arc<OwnValidator>, UnusableShare>> {
        let is_observer = self.selection.is_observer();
        let share = if is_observer { row.key } else { set.own_share(&row.key)?.key };
        if let Some(fault) = set.share_fault(&row.key).filter(|_| !is_observer) {
            return Some(Err(UnusableShare::Share(fault)));
        }
        let fee_recipient = set.fee_recipient(row);
        let same = |own: &&Arc<OwnValidator>| {
            own.committee == committee
                && own.share == share
                && own.liquidated == row.liquidated
                && own.owner == row.owner
                && own.fee_recipient == fee_recipient
        };
        let before = self.last.own_validator(&row.key);
        if let Some(own) = before.filter(same) {
            return Some(Ok(Arc::clone(own)));
        }
        let is_first = self.last.block == 0;
        let stays = |own: &&Arc<OwnValidator>| own.share == share && (row.liquidated || !own.liquidated);
        let joined = before.filter(stays).map_or_else(|| (!is_first).then(unix_millis), |own| own.joined);
        let shares = row.committee.iter().map(|member| (member.operator, member.share));
        Some(match ValidatorKeys::parse(&row.key, shares) {
            Ok(keys) => Ok(Arc::new(OwnValidator {
                public_key: row.key,
                owner: row.owner,
                fee_recipient,
                committee,
                share,
                keys: Arc::new(keys),
                liquidated: row.liquidated,
                joined,
            })),
            Err(error) => {
                tracing::warn!(validator = %row.key, %error, "validator skipped: its registered keys are invalid");
                Err(UnusableShare::Keys)
            }
        })
    }
}
