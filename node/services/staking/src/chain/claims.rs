//! Finds which owner SSV nodes run a validator key for.
//!
//! The contract accepts a key once per owner, and charges each. Nodes run the first valid registration until
//! it is removed, and never fall back to one that they ignored. Events are not indexed by key, so all owners'
//! registrations are read.

use std::collections::{BTreeMap, BTreeSet};

use alloy_primitives::{Address, Bytes};
use checkpoint::Standing as Row;
use contracts_abi::{RegistryEvent, topic};
use crypto::owner_nonce;
use execution::{CompleteLogs, ContractLog};
use keyshares::{acceptance, nonce};
use types::{OperatorId, PublicKeyBytes};

use super::basis::CheckpointState;
use super::error::ChainError;
use super::eth::event;
use super::history::{operator_topics, owner_topics};
use super::known_operators::KnownOperators;
use super::registry::{Found, Output, Proof, Registry};

/// Cached verified logs, with the owner and keys that they cover.
pub(super) type CachedLogs = (Address, BTreeSet<PublicKeyBytes>, CompleteLogs);

/// A key's ownership.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Claim {
    /// Owner of the key's valid registration.
    pub holder: Option<Address>,
    /// Holder's operators.
    pub operators: Vec<OperatorId>,
    /// The owner who held the key when the queried owner registered it; nodes ignore the later registration.
    pub ignored_for: Option<Address>,
    /// Block of the key's last removal by a holder.
    pub released: Option<u64>,
    /// Its cluster was active at the removal.
    pub was_run: bool,
    /// The removing owner, if only a checkpoint shows the removal. [`Self::released`] is then its block, and
    /// [`Self::was_run`] is unknown.
    pub released_before_by: Option<Address>,
}

impl Registry {
    /// Reads the logs of an owner, all operators, and these keys under any owner, in one pass: two could
    /// straddle a reorg.
    pub(super) async fn logs_about(
        &self,
        owner: Address,
        keys: &[PublicKeyBytes],
        proof: Proof,
    ) -> Result<Found, ChainError> {
        let (keys, of_operators, added) =
            (BTreeSet::from_iter(keys.iter().copied()), operator_topics(), topic("ValidatorAdded"));
        let keep = |log: ContractLog| {
            let kind = log.topics.first().copied();
            let is_wanted = log.topics.get(1) == Some(&owner.into_word())
                || kind.is_some_and(|kind| of_operators.contains(&kind))
                || event(&log).as_ref().and_then(key_of).is_some_and(|key| keys.contains(&key));
            // Other registrations matter only for the nonce that they use up.
            if is_wanted {
                Some(log)
            } else {
                (kind == added).then(|| ContractLog { data: Bytes::new(), ..log })
            }
        };
        let mut latest = self.latest.lock().await;
        let earlier = match latest.take() {
            Some((of, about, logs @ CompleteLogs { end: Some(end), .. }))
                if proof == Proof::Whole
                    && of == owner
                    && about == keys
                    && Box::pin(self.rpc.has_block(end)).await =>
            {
                logs
            }
            _ => CompleteLogs::default(),
        };
        let found = self
            .logs_where(&vec![[owner_topics(), of_operators.clone()].concat()], keep, earlier, proof)
            .await?;
        // Unverified logs are never read on from.
        if found.verified.is_some() {
            let logs =
                CompleteLogs { logs: found.logs.clone(), end: found.verified, ..CompleteLogs::default() };
            *latest = Some((owner, keys, logs));
        }
        Ok(found)
    }
}

fn key_of(event: &RegistryEvent) -> Option<PublicKeyBytes> {
    let (RegistryEvent::ValidatorAdded { public_key, .. }
    | RegistryEvent::ValidatorRemoved { public_key, .. }) = event
    else {
        return None;
    };
    public_key.as_slice().try_into().ok()
}

/// Reads claims from a checkpoint.
fn claims_in_checkpoint(
    before: &CheckpointState,
    asked_about: Address,
    keys: &[PublicKeyBytes],
) -> BTreeMap<PublicKeyBytes, Claim> {
    let mut claims: BTreeMap<_, _> = keys.iter().map(|key| (*key, Claim::default())).collect();
    let mut last_holder = None;
    for row in &before.registrations {
        let Some(claim) = claims.get_mut(&row.key) else { continue };
        match row.standing {
            Row::Active | Row::Liquidated => {
                (claim.holder, claim.operators) =
                    (Some(row.owner), row.operators.iter().copied().map(OperatorId).collect());
            }
            // The removal's block and cluster state are unknown, so assume the case with the longest wait.
            Row::Removed => {
                claim.released = before.block.map(|block| block.number);
                claim.released_before_by = Some(row.owner);
            }
            Row::Ignored if row.owner == asked_about => {
                claim.ignored_for = last_holder
                    .filter(|last: &(_, _)| last.0 == row.key && last.1 != row.owner)
                    .map(|last| last.1);
            }
            Row::Ignored => {}
        }
        if row.standing != Row::Ignored {
            last_holder = Some((row.key, row.owner));
        }
    }
    claims
}

/// Replays the logs of [`Registry::logs_about`] by the nodes' rules. Anyone can register a key, but that
/// counts only with the key's signature.
pub(super) fn replay(
    before: &CheckpointState,
    logs: &[ContractLog],
    asked_about: Address,
    keys: &[PublicKeyBytes],
    out: &Output,
) -> BTreeMap<PublicKeyBytes, Claim> {
    if keys.is_empty() {
        return BTreeMap::new();
    }
    let mut claims = claims_in_checkpoint(before, asked_about, keys);
    let added = topic("ValidatorAdded");
    let mut operators = KnownOperators::of_checkpoint(before);
    let mut nonces = before.nonces.clone();
    let mut step = out.steps("verifying the registrations", logs.len());
    for log in logs {
        step();
        let mut used = 0;
        if log.topics.first() == added.as_ref() {
            let next =
                nonces.entry(Address::from_word(log.topics.get(1).copied().unwrap_or_default())).or_insert(0);
            used = std::mem::replace(next, nonce::later(*next, 1));
        }
        let Some(event) = &event(log) else { continue };
        operators.apply(event);
        let Some(claim) = key_of(event).and_then(|key| claims.get_mut(&key)) else { continue };
        if let RegistryEvent::ValidatorAdded { owner, operator_ids, public_key, shares, .. } = event {
            let is_operator = |id| operators.is_accepted(id);
            let is_signed = |key: &_, signature: &_| owner_nonce::verify(key, signature, owner, used);
            if claim.holder.is_some() {
                claim.ignored_for = if *owner == asked_about { claim.holder } else { claim.ignored_for };
            } else if acceptance::registration(operator_ids, public_key, shares, is_operator, is_signed)
                .is_ok()
            {
                (claim.holder, claim.operators) =
                    (Some(*owner), operator_ids.iter().copied().map(OperatorId).collect());
            }
        } else if let RegistryEvent::ValidatorRemoved { owner, cluster, .. } = event {
            if claim.holder == Some(*owner) {
                (claim.was_run, claim.released_before_by) = (cluster.active, None);
                (claim.holder, claim.operators, claim.released) = (None, Vec::new(), Some(log.block.number));
            }
            claim.ignored_for = claim.ignored_for.filter(|_| *owner != asked_about);
        }
    }
    claims
}
