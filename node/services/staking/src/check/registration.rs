//! Checks on chain that nodes will accept each validator's registration, and checks its fee recipient.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use alloy_primitives::Address;
use common::words::plural;
use keyshares::Item;
use keyshares::split::Committee;
use keyshares::verify::{VerifyError, verify_all};
use types::PublicKeyBytes;
use types::rules::ShareLayout;

use super::Check;
use super::report::{Candidate, Verdict};
use crate::chain::claims::VERIFIED_AT_ONCE;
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
    let recipient = judge_fee_recipient(history, args);
    let shares = Box::pin(judge_shares(registry, history, named)).await?;
    let mut candidates = Vec::new();
    for Selected { key, item, .. } in named {
        let (mut one, claim) = (Candidate::new(*key, Some(owner)), history.claim(key));
        if let Some((registration, shares)) = registrations.get(key).zip(shares.get(key)) {
            let ids = &registration.operators;
            (one.operators, one.block) = (ids.clone(), Some(registration.block));
            let ignored = claim.ignored_for.map(|holder| (Answer::No, ignored_message(holder)));
            one.record(
                "registered",
                ignored
                    .unwrap_or_else(|| judge_depth(registration.block, head, registry.rules.follow_distance)),
            );
            one.record("shares", shares.clone());
            one.record("fee_recipient", recipient.clone());
        } else if let Some(Err(why)) = item.as_ref().map(|item| registry.must_be_named_by(item.data.layout)) {
            one.record("registered", (Answer::No, why.to_string()));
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

/// Judges the shares that are on chain, with the nonce that nodes count for them and the layout of their
/// block.
async fn judge_shares(
    registry: &Registry,
    history: &History,
    named: &[&Selected],
) -> Result<BTreeMap<PublicKeyBytes, Verdict>, ChainError> {
    let registered: Vec<_> =
        named.iter().filter_map(|one| Some((*one, history.registrations().get(&one.key)?))).collect();
    let blocks = registered.iter().map(|(_, registration)| registration.block).collect();
    let layouts = registry.layouts_of(blocks).await?;
    let mut committees = BTreeMap::new();
    let mut verdicts = BTreeMap::new();
    let mut step = registry.out.steps("verifying the shares", registered.len());
    for chunk in registered.chunks(VERIFIED_AT_ONCE) {
        let mut items = Vec::new();
        for (one, registration) in chunk {
            step();
            if let Some(doubt) = layouts.doubt(registration.block) {
                verdicts.insert(one.key, (Answer::Unknown, doubt.to_string()));
                continue;
            }
            let operators = match committees.entry(&registration.operators) {
                Entry::Occupied(entry) => entry.into_mut(),
                Entry::Vacant(entry) => {
                    entry.insert(history.operators(registry, &registration.operators).await)
                }
            };
            let layout = layouts.of_registration(registration);
            match registered_item(one, history.owner, registration, operators, layout) {
                Ok(item) => items.push(item),
                Err(why) => drop(verdicts.insert(one.key, (Answer::No, why))),
            }
        }
        for (item, verified) in items.iter().zip(verify_all(&items)) {
            let key = item.data.public_key;
            verdicts.insert(key, to_verdict(verified, history.why_skipped(&key)));
        }
    }
    Ok(verdicts)
}

/// The keyshares entry that a registration amounts to, unless it contradicts the validator's file.
fn registered_item(
    Selected { key, item: file, .. }: &Selected,
    owner: Address,
    registration: &Registration,
    operators: &Result<Vec<RegisteredOperator>, ChainError>,
    layout: ShareLayout,
) -> Result<Item, String> {
    if file.as_ref().is_some_and(|item| !registration.is_of(item)) {
        return Err("the registered shares or operators differ from the keyshares file".to_owned());
    }
    let operators = operators.as_ref().map_err(ToString::to_string)?;
    let mut keys = file.iter().flat_map(|item| &item.data.operators).zip(operators);
    if let Some((_, operator)) = keys.find(|(entry, operator)| !operator.has_key(&entry.operator_key)) {
        return Err(format!("not encrypted to the registered key of operator {}", operator.id));
    }
    Ok(Committee { owner, operators, layout }.item(
        *key,
        registration.nonce,
        registration.shares.clone().into(),
    ))
}

fn to_verdict(verified: Result<(), VerifyError>, why_skipped: Option<String>) -> Verdict {
    const REMEDY: &str = "remove the validator and split its key again";
    let why = match (verified, why_skipped) {
        (Ok(()), None) => {
            let good = "the shares are signed for the correct nonce, and combine to the validator's key";
            return (Answer::Yes, good.to_owned());
        }
        (Err(VerifyError::Signature { .. }), _) => {
            format!("the shares were registered at the wrong nonce, so nodes ignore them: {REMEDY}")
        }
        (Ok(()) | Err(VerifyError::Length { .. }), Some(why)) => format!("{REMEDY}: nodes skip it ({why})"),
        (Err(why), _) => format!("{REMEDY}: {why}"),
    };
    (Answer::No, why)
}
