//! Who holds a validator's key in the eyes of nodes.
//!
//! The contract takes a key once from each owner, and charges each. Nodes run the first valid registration until its owner removes it, and
//! never return to one that they have ignored. A key is no topic of any event, so the registrations of all owners are read.

use std::collections::{BTreeMap, BTreeSet};

use alloy_primitives::{Address, Bytes};
use checkpoint::Standing as Row;
use contracts_abi::{RegistryEvent, topic};
use crypto::owner_nonce;
use execution::{CompleteLogs, ContractLog};
use keyshares::{acceptance, nonce};
use types::{OperatorId, PublicKeyBytes};

use super::basis::Before;
use super::error::ChainError;
use super::eth::event;
use super::history::{Standing, accepted_in, apply, kinds_of_operators, kinds_of_owners};
use super::registry::{Found, Proof, Registry};

/// A verified reading, with the owner and the keys that it was about.
pub(super) type Reading = (Address, BTreeSet<PublicKeyBytes>, CompleteLogs);

/// What became of one key.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Claim {
    /// The owner whose registration nodes run.
    pub holder: Option<Address>,
    /// Its operators there.
    pub operators: Vec<OperatorId>,
    /// Who held the key when the owner that was asked about registered it, so that nodes ignore that registration.
    pub ignored_for: Option<Address>,
    /// The block in which a holder last removed it.
    pub released: Option<u64>,
    /// Whether its cluster was active until then.
    pub was_run: bool,
    /// Who removed it, if only a checkpoint tells of that. [`Self::released`] is then the checkpoint's block, and [`Self::was_run`] is not known.
    pub released_before_by: Option<Address>,
}

impl Registry {
    /// The logs of an owner, of all operators, and of these keys under any owner, from one reading: two could be of two branches.
    pub(super) async fn logs_about(
        &self,
        owner: Address,
        keys: &[PublicKeyBytes],
        proof: Proof,
    ) -> Result<Found, ChainError> {
        let (keys, of_operators, added) =
            (BTreeSet::from_iter(keys.iter().copied()), kinds_of_operators(), topic("ValidatorAdded"));
        let keep = |log: ContractLog| {
            let kind = log.topics.first().copied();
            let is_wanted = log.topics.get(1) == Some(&owner.into_word())
                || kind.is_some_and(|kind| of_operators.contains(&kind))
                || event(&log).as_ref().and_then(key_of).is_some_and(|key| keys.contains(&key));
            // Of any other registration only the nonce that it uses up counts.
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
            .logs_where(&vec![[kinds_of_owners(), of_operators.clone()].concat()], keep, earlier, proof)
            .await?;
        *latest = Some((
            owner,
            keys,
            CompleteLogs { logs: found.logs.clone(), end: found.verified, ..CompleteLogs::default() },
        ));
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

/// What a checkpoint tells of these keys.
fn in_checkpoint(
    before: &Before,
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
            // It does not tell when, or whether the cluster was active: what makes a move wait longest is assumed.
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

/// Replays what [`Registry::logs_about`] found, by the nodes' rules. Anybody can register any key, but without its signature that holds nothing.
pub(super) fn of(
    before: &Before,
    logs: &[ContractLog],
    asked_about: Address,
    keys: &[PublicKeyBytes],
) -> BTreeMap<PublicKeyBytes, Claim> {
    let mut claims = in_checkpoint(before, asked_about, keys);
    let (events, added): (Vec<_>, _) = (logs.iter().map(event).collect(), topic("ValidatorAdded"));
    let (mut operators, mut nonces) = (accepted_in(before), before.nonces.clone());
    for (log, event) in logs.iter().zip(&events) {
        let mut used = 0;
        if log.topics.first() == added.as_ref() {
            let next =
                nonces.entry(Address::from_word(log.topics.get(1).copied().unwrap_or_default())).or_insert(0);
            used = std::mem::replace(next, nonce::later(*next, 1));
        }
        let Some(event) = event else { continue };
        apply(&mut operators, event);
        let Some(claim) = key_of(event).and_then(|key| claims.get_mut(&key)) else { continue };
        if let RegistryEvent::ValidatorAdded { owner, operator_ids, public_key, shares, .. } = event {
            let is_operator = |id| matches!(operators.get(&id), Some(Standing::Accepted(_)));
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
