//! What the initiator can do about a failed ceremony.

use dkg::fault::{Failure, Fault};
use dkg::refusal::FAILED;
use dkg::terms::Terms;

use crate::pace::is_retryable;
use crate::versions::Versions;

/// Adds the remedy to the failure of a ceremony on these terms, where one is known.
#[must_use]
pub fn with_remedy(mut error: anyhow::Error, terms: &Terms, versions: &Versions) -> anyhow::Error {
    if let Some(failure) = error.downcast_mut::<Failure>() {
        // `ssv-dkg` 3.1.0 does not say why it refuses a reshare, even if the version is the reason.
        let others = failure.faults.iter().filter_map(|(id, _)| Some((id, versions.problem(*id)?)));
        let others: Vec<_> = others.map(|(id, problem)| format!("operator {id} {problem}")).collect();
        let is_version =
            !others.is_empty() || says(failure, "wrong version: remote") || says(failure, "operator runs");
        let remedy =
            if is_version { Some(versions.remedy()) } else { remedy(failure, terms).map(Into::into) };
        let parts: Vec<_> = failure.other.take().into_iter().chain(others).chain(remedy).collect();
        failure.other = (!parts.is_empty()).then(|| parts.join("; "));
    }
    error
}

/// Whether an operator refused with these words.
fn says(failure: &Failure, words: &str) -> bool {
    failure.faults.iter().any(|(_, fault)| matches!(fault, Fault::Refused(text) if text.contains(words)))
}

fn remedy(failure: &Failure, terms: &Terms) -> Option<&'static str> {
    // ssv-dkg 3.1 does not always give a reason.
    let is_unexplained =
        says(failure, FAILED) || failure.faults.iter().any(|(_, fault)| *fault == Fault::Failed);
    if terms.is_partial() && (says(failure, "amount") || is_unexplained) {
        Some(
            "ssv-dkg and earlier versions of Capstan do not sign deposits below 32 ETH: choose other operators, or omit \
             --partial and deposit in one step",
        )
    } else if says(failure, FAILED) {
        Some(
            "the operator's log has the reason. With --execution-url the owner's signature is checked first, and `capstan dkg ping` shows \
             whether the operator's execution client responds",
        )
    } else if is_retryable(failure, |_| false) {
        Some("if a machine is overloaded, try again with a lower --at-once")
    } else {
        None
    }
}
