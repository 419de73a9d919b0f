//! What the chain says: is each validator registered so that nodes accept it, and is its cluster funded?

use std::collections::{BTreeMap, BTreeSet};

use alloy_primitives::Address;
use common::words::{listed, plural};
use keyshares::Item;
use keyshares::split::Committee;
use keyshares::verify::VerifyError;
use types::{OperatorId, PublicKeyBytes};

use super::report::{Candidate, Verdict};
use crate::chain::history::{History, RegisteredOperator, Registration};
use crate::chain::nodes::Answer;
use crate::chain::selection::Selected;
use crate::chain::{ChainError, Funds, Proof, Registry};

/// Examines validators of one owner.
pub async fn check(
    registry: &Registry,
    owner: Address,
    named: &[Selected],
    days: u32,
    proof: Proof,
) -> crate::Result<Vec<Candidate>> {
    let history = History::read(registry, owner, &operators_of(registry, owner, named).await?, proof).await?;
    let (registrations, head) = (history.registrations(), registry.block_number().await?);
    let (mut clusters, mut candidates) = (BTreeMap::new(), Vec::new());
    for Selected { key, item, .. } in named {
        let mut one = Candidate::new(*key, Some(owner));
        if let Some(registration) = registrations.get(key) {
            let ids = &registration.operators;
            if !clusters.contains_key(ids) {
                let (answer, words) =
                    funded(registry, &registry.funds(owner, &history.cluster(ids)).await?, days);
                clusters.insert(
                    ids,
                    ((answer, format!("cluster {} of {owner} {words}", listed(ids))), history.operators(ids)),
                );
            }
            let (funded, operators) = &clusters[ids];
            (one.operators, one.block) = (ids.clone(), Some(registration.block));
            one.record("registered", confirmed(registration.block, head, registry.rules.follow_distance));
            one.record("funded", funded.clone());
            let shares = match shares(*key, owner, registration, operators, item.as_ref()) {
                Ok(()) => (
                    Answer::Yes,
                    "signed for the right nonce, and they combine to the validator's key".to_owned(),
                ),
                Err(why) => (Answer::No, why),
            };
            one.record("shares", shares);
        } else {
            one.record("registered", (Answer::No, format!("not registered by {owner}")));
        }
        candidates.push(one);
    }
    Ok(candidates)
}

/// The operators whose keys are needed: those of the files, or else of the owner's registrations.
async fn operators_of(
    registry: &Registry,
    owner: Address,
    named: &[Selected],
) -> Result<Vec<OperatorId>, ChainError> {
    let mut ids: BTreeSet<_> =
        named.iter().flat_map(|one| &one.item).flat_map(|item| item.payload.operator_ids.clone()).collect();
    if ids.is_empty() {
        let history = History::read(registry, owner, &[], Proof::None).await?;
        ids.extend(history.registrations().into_values().flat_map(|registration| registration.operators));
    }
    Ok(ids.into_iter().collect())
}

fn confirmed(block: u64, head: u64, follow_distance: u64) -> Verdict {
    match block.saturating_add(follow_distance).saturating_sub(head) {
        0 => (Answer::Yes, format!("in block {block}")),
        left => (
            Answer::No,
            format!("in block {block}, which nodes read only after {}", plural(left, "more block")),
        ),
    }
}

fn funded(registry: &Registry, funds: &Funds, days: u32) -> Verdict {
    let missing = funds.asset.money(funds.deposit_for(registry.blocks_in(days)));
    match registry.runway_days(funds) {
        _ if funds.is_liquidated => (Answer::No, "is liquidated: reactivate it".to_owned()),
        Some(left) if !missing.units.is_zero() => {
            (Answer::No, format!("has a runway of {}: {missing} are missing for {days}", plural(left, "day")))
        }
        Some(left) => (Answer::Yes, format!("has a runway of {}", plural(left, "day"))),
        None => (Answer::Yes, "pays no fees".to_owned()),
    }
}

/// Judges the shares that are on chain, with the nonce that nodes count for them.
fn shares(
    key: PublicKeyBytes,
    owner: Address,
    registration: &Registration<'_>,
    operators: &Result<Vec<RegisteredOperator>, ChainError>,
    file: Option<&Item>,
) -> Result<(), String> {
    if file.is_some_and(|item| !registration.is_of(item)) {
        return Err("registered with other shares or operators than the keyshares file has".to_owned());
    }
    let operators = operators.as_ref().map_err(ToString::to_string)?;
    let mut keys = file.iter().flat_map(|item| &item.data.operators).zip(operators);
    if let Some((_, operator)) = keys.find(|(entry, operator)| !operator.has_key(&entry.operator_key)) {
        return Err(format!("encrypted to another key than operator {} has registered", operator.id));
    }
    let item =
        Committee { owner, operators }.item(key, registration.nonce, registration.shares.to_vec().into());
    match item.verify() {
        Err(VerifyError::Signature { .. }) => Err(
            "not signed for the nonce at which they were registered, so nodes ignore them: remove the validator and split its key again".to_owned(),
        ),
        verified => verified.map_err(|why| format!("remove the validator and split its key again: {why}")),
    }
}
