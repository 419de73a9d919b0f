//! What the initiator can do about a failed ceremony.

use ::dkg::fault::{Failure, Fault};
use ::dkg::refusal::FAILED;
use ::dkg::terms::Terms;
use ceremony::pace::may_be_load;

/// Adds the remedy to the failure of a ceremony on these terms, where one is known.
pub(super) fn with_remedy(mut error: anyhow::Error, terms: &Terms) -> anyhow::Error {
    if let Some(failure) = error.downcast_mut::<Failure>()
        && let Some(remedy) = remedy(failure, terms)
    {
        failure.other =
            Some(failure.other.take().map_or_else(|| remedy.to_owned(), |why| format!("{why}; {remedy}")));
    }
    error
}

fn remedy(failure: &Failure, terms: &Terms) -> Option<&'static str> {
    let faults = || failure.faults.iter().map(|(_, fault)| fault);
    let says =
        |words: &str| faults().any(|fault| matches!(fault, Fault::Refused(text) if text.contains(words)));
    // ssv-dkg keeps some of its reasons to itself.
    let is_unexplained = says(FAILED) || faults().any(|fault| *fault == Fault::Failed);
    if says("wrong version") {
        Some(
            "all must speak one version: ask the others to upgrade, or announce theirs with --protocol-version",
        )
    } else if terms.is_partial() && (says("amount") || is_unexplained) {
        Some(
            "ssv-dkg and earlier versions of Capstan sign no deposit below 32 ether: choose other operators, or leave out --partial and \
             deposit in one step",
        )
    } else if may_be_load(failure) {
        Some("if a machine is overloaded, try again with a lower --at-once")
    } else {
        None
    }
}
