//! Checks on chain that nodes will accept each validator's registration, and checks its fee recipient.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use alloy_primitives::Address;
use common::words::plural;
use keyshares::Item;
use keyshares::split::Committee;
use keyshares::verify::VerifyError;
use types::PublicKeyBytes;

use super::Check;
use super::report::{Candidate, Verdict};
use crate::chain::history::{History, RegisteredOperator, Registration};
use crate::chain::nodes::Answer;
use crate::chain::selection::Selected;
use crate::chain::{ChainError, Registry};
use crate::register::ignored_message;

/// Examines validators of one owner.
pub async fn check(
    registry: &Registry,
    history: &History,
    named: &[&Selected],
    args: &Check,
) -> crate::Result<Vec<Candidate>> {
    let (owner, registrations, head) =
        (history.owner, history.registrations(), registry.block_number().await?);
    let (recipient, mut committees, mut candidates) =
        (judge_fee_recipient(history, args), BTreeMap::new(), Vec::new());
    let mut step = registry.out.steps("verifying the shares", named.len());
    for Selected { key, item, .. } in named {
        step();
        let (mut one, claim) = (Candidate::new(*key, Some(owner)), history.claim(key));
        if let Some(registration) = registrations.get(key) {
            let ids = &registration.operators;
            let operators = match committees.entry(ids) {
                Entry::Occupied(entry) => entry.into_mut(),
                Entry::Vacant(entry) => entry.insert(history.operators(registry, ids).await),
            };
            (one.operators, one.block) = (ids.clone(), Some(registration.block));
            let ignored = claim.ignored_for.map(|holder| (Answer::No, ignored_message(holder)));
            one.record(
                "registered",
                ignored
                    .unwrap_or_else(|| judge_depth(registration.block, head, registry.rules.follow_distance)),
            );
            let shares = match verify_shares(*key, owner, registration, operators, item.as_ref()) {
                Ok(()) => (
                    Answer::Yes,
                    "the shares are signed for the correct nonce, and combine to the validator's key"
                        .to_owned(),
                ),
                Err(why) => (Answer::No, why),
            };
            one.record("shares", shares);
            one.record("fee_recipient", recipient.clone());
        } else {
            let other = claim.holder.map(|holder| format!(", but by {holder}")).unwrap_or_default();
            one.record("registered", (Answer::No, format!("not registered by {owner}{other}")));
        }
        candidates.push(one);
    }
    Ok(candidates)
}

fn judge_fee_recipient(history: &History, args: &Check) -> Verdict {
    let recipient = history.fee_recipient();
    match args.fee_recipient.filter(|wanted| *wanted != recipient) {
        Some(wanted) => (
            Answer::No,
            format!(
                "block rewards go to {recipient}, not to {wanted}: change this with `capstan account fee-recipient`"
            ),
        ),
        None if recipient.is_zero() => (
            Answer::No,
            "block rewards go to the zero address: set a fee recipient with `capstan account fee-recipient`"
                .to_owned(),
        ),
        None => (Answer::Yes, format!("block rewards go to {recipient}")),
    }
}

fn judge_depth(block: u64, head: u64, follow_distance: u64) -> Verdict {
    match block.saturating_add(follow_distance).saturating_sub(head) {
        0 => (Answer::Yes, format!("in block {block}")),
        left => (
            Answer::No,
            format!("in block {block}, which nodes read only after {}", plural(left, "more block")),
        ),
    }
}

/// Judges the shares that are on chain, with the nonce that nodes count for them.
fn verify_shares(
    key: PublicKeyBytes,
    owner: Address,
    registration: &Registration,
    operators: &Result<Vec<RegisteredOperator>, ChainError>,
    file: Option<&Item>,
) -> Result<(), String> {
    if file.is_some_and(|item| !registration.is_of(item)) {
        return Err("the registered shares or operators differ from the keyshares file".to_owned());
    }
    let operators = operators.as_ref().map_err(ToString::to_string)?;
    let mut keys = file.iter().flat_map(|item| &item.data.operators).zip(operators);
    if let Some((_, operator)) = keys.find(|(entry, operator)| !operator.has_key(&entry.operator_key)) {
        return Err(format!("not encrypted to the registered key of operator {}", operator.id));
    }
    let item =
        Committee { owner, operators }.item(key, registration.nonce, registration.shares.clone().into());
    match item.verify() {
        Err(VerifyError::Signature { .. }) => Err(
            "the shares were registered at the wrong nonce, so nodes ignore them: remove the validator and split its key again".to_owned(),
        ),
        verified => verified.map_err(|why| format!("remove the validator and split its key again: {why}")),
    }
}
