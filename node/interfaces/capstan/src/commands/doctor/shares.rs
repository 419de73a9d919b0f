//! How many shares would sign after a start, and when.

use std::collections::BTreeMap;
use std::fmt::Display;

use common::words::plural;
use daemon::config::NodeConfig;
use daemon::inspection::Stored;
use daemon::rehearsal::Rehearsal;
use registry::{Rehearsed, ShareFault};

use super::registration::Lookup;
use super::report::{Finding, Grade, Topic};

const WHAT: &str = Topic::Shares.name();
const ADVICE: &str = "if another node signs for this operator now, keep it running until this is fixed: see CHECKPOINTS.md in the manual";
const AFTER_READING: &str =
    "from the epoch after the contract is read, which takes minutes on a public network";
/// A share that is new to the database signs once its committee is heard, or its validator was silent.
const IF_NEEDED: &str = "; up to two epochs later in a committee that has no quorum without this operator";
const BRAKED: &str = "the slashing brake holds until `capstan release-brake`";
const DOPPELGANGER: &str = "; safety.doppelganger adds two epochs unless their committees are heard";

pub(crate) fn not_known(why: &str) -> Finding {
    Grade::Skipped.of(WHAT, format!("how many would sign cannot be told: {why}"), "fix that, and try again")
}

/// Formats "3 of 4 shares would sign, `when`", then the rest by reason.
fn describe_counts(signing: usize, when: &str, others: &[String], config: &NodeConfig) -> String {
    let all = signing.saturating_add(others.len());
    let mut text = format!("{signing} of {} would sign", plural(all, "share"));
    if all == 0 {
        return "no share would sign yet: the operator has no active validator".to_owned();
    }
    if signing > 0 {
        text += &format!(", {when}{}", if config.safety.doppelganger { DOPPELGANGER } else { "" });
    }
    let mut reasons = BTreeMap::<_, usize>::new();
    for why in others {
        *reasons.entry(why).or_default() += 1;
    }
    text.extend(reasons.iter().map(|(why, count)| format!("; {count} would not: {why}")));
    text
}

/// Reports the checkpoint used at startup.
pub(crate) fn checkpoint(Rehearsal { taken, sources, warnings, .. }: &Rehearsal) -> Finding {
    let first =
        format!("{} at block {}, from {}", taken.digest, taken.block.number, plural(*sources, "source"));
    let detail = [std::slice::from_ref(&first), warnings].concat().join("; ");
    Grade::Warning.when(!warnings.is_empty()).of(
        "checkpoint",
        detail,
        "check that entry of checkpoint.sources",
    )
}

/// Grades a checkpoint's shares. Waiting ones fail the check: unlike broken ones, they sign on a node synced
/// from logs.
pub(crate) fn of_checkpoint(rehearsal: &Rehearsal, config: &NodeConfig) -> Finding {
    let Rehearsed { operator, signing, not_signing, proven, unproven_recipients, lacking, opened, .. } =
        &rehearsal.taken;
    if operator.is_none() {
        return unregistered();
    }
    let minutes = rehearsal.wait.as_secs().div_ceil(60);
    let when =
        format!("within {} after the registry checkpoint is loaded{IF_NEEDED}", plural(minutes, "minute"));
    let faults: Vec<_> = not_signing.iter().map(|(_, fault)| fault.to_string()).collect();
    let mut detail = describe_counts(signing.len(), &when, &faults, config);
    let trusted = signing.len().saturating_sub(*proven);
    let mut add = |applies: bool, words: &dyn Display| detail.extend(applies.then(|| format!("; {words}")));
    add(!opened && !signing.is_empty(), &"they were not decrypted");
    add(trusted > 0, &format!("{trusted} only by checkpoint.trust_shares"));
    add(
        !unproven_recipients.is_empty(),
        &format!(
            "only the registry checkpoint names the fee recipient of {}",
            plural(unproven_recipients.len(), "owner")
        ),
    );
    lacking.iter().for_each(|why| add(true, why));
    let waits = not_signing.iter().any(|(_, fault)| fault.waits());
    Grade::Failed
        .when(waits || (signing.is_empty() && !faults.is_empty()))
        .max(Grade::Warning.when(!faults.is_empty() || trusted > 0 || !unproven_recipients.is_empty()))
        .of(WHAT, detail, ADVICE)
}

/// Counts shares that the stored registry already signs with as proven.
pub(super) fn keep_proven(taken: &mut Rehearsed, stored: &Stored) {
    if stored.checkpoint.is_some_and(|basis| basis.signs_unproven) {
        return;
    }
    let known = taken
        .not_signing
        .extract_if(.., |(validator, fault)| fault.awaits_proof() && stored.signing.contains(validator));
    let known: Vec<_> = known.map(|(validator, _)| validator).collect();
    taken.proven = taken.proven.saturating_add(known.len());
    taken.signing.extend(known);
}

/// Grades a stored registry's shares. Never fails: only a running node can fetch what its shares wait for.
pub(super) fn of_registry(stored: &Stored, config: &NodeConfig) -> Finding {
    let trusts = config.checkpoint.trust_shares;
    let faults = stored.not_signing.iter().map(|(_, fault)| *fault);
    let (trusted, others): (Vec<_>, Vec<_>) =
        faults.partition(|fault| trusts && fault.is_some_and(ShareFault::awaits_proof));
    let why = |fault: Option<ShareFault>| {
        fault.map_or_else(|| "the remote signer has refused the share".to_owned(), |fault| fault.to_string())
    };
    let braked = std::iter::repeat_n(BRAKED.to_owned(), stored.braked);
    let others: Vec<_> = others.into_iter().map(why).chain(braked).collect();
    let signing = stored.signing.len().saturating_sub(stored.braked).saturating_add(trusted.len());
    let when =
        format!("as soon as the node has caught up from block {}, or in the epoch after", stored.block);
    let mut detail = describe_counts(signing, &when, &others, config);
    let ends_trust = !trusts && stored.checkpoint.is_some_and(|basis| basis.signs_unproven);
    if ends_trust {
        detail += "; but checkpoint.trust_shares is off now, so those without a proof would wait";
    }
    Grade::Warning.when(ends_trust || !others.is_empty()).of(WHAT, detail, "see CHECKPOINTS.md in the manual")
}

/// Estimates the shares from the contract's validator count.
pub(super) fn of_contract(terms: &Lookup, config: &NodeConfig) -> Finding {
    match terms {
        Lookup::Found(terms) if terms.is_removed => {
            Grade::Failed.of(WHAT, "no share would sign: the operator was removed", "register a new key")
        }
        Lookup::Found(terms) => {
            let count = usize::try_from(terms.validators.saturating_add(terms.legacy_validators));
            let mut found = of_logs(count.unwrap_or(usize::MAX), config);
            found.detail += " (by the contract's count; no share was decrypted)";
            found
        }
        Lookup::Unregistered => unregistered(),
        Lookup::NotKnown(_) => not_known(&terms.finding().detail),
    }
}

/// Reports shares read from logs, which need no proof.
pub(crate) fn of_logs(count: usize, config: &NodeConfig) -> Finding {
    Grade::Ok.of(WHAT, describe_counts(count, &format!("{AFTER_READING}{IF_NEEDED}"), &[], config), "")
}

fn unregistered() -> Finding {
    Grade::Warning.of(
        WHAT,
        "no share would sign: this key is not registered",
        "run `capstan operator register`, or check operator.key_file",
    )
}
