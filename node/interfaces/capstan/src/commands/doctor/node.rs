//! Turns the running node's status into findings. Nothing is judged anew here, so they cannot disagree with
//! `capstan status`.

use api::{Cause, Status};
use health::{Code, Fault, Reason, Urgency};

use super::processor::ADVICE;
use super::report::{Finding, Grade, Topic};
use crate::commands::causes::{is_obstructing, message, roots};

const NOTE: &str = "this does not affect readiness";

pub(super) fn check(status: &Status) -> Vec<Finding> {
    let millis = status.lag.millis;
    let lag = Grade::Failed.when(status.lag.is_starved).of(
        "lag",
        format!("scheduling delay is {millis} ms"),
        ADVICE,
    );
    let basis = status.registry.completeness.checkpoint.iter().map(|basis| {
        let found = Grade::Warning.when(basis.is_wrong());
        found
            .of("registry", basis.to_string(), "see CHECKPOINTS.md in the manual")
            .with_code(Code::CheckpointWrong)
    });
    let mut findings = vec![readiness(status), lag.because(Reason::Overloaded { millis })];
    findings.extend(basis);
    findings.extend(status.registry.completeness.audit.iter().map(|audit| Grade::Ok.of("audit", audit, "")));
    // The node's causes explain unready shares.
    let api::ValidatorsStatus { ready, mine, .. } = status.validators;
    let ready = ready.saturating_sub(status.safety.held());
    findings.extend(
        (ready > 0).then(|| Grade::Ok.of(Topic::Shares.name(), format!("{ready} of {mine} can sign"), "")),
    );
    let all = &status.causes;
    let is_note =
        |cause: &&Cause| !cause.is_obstacle && (cause.explained_by.is_some() || !is_obstructing(cause, all));
    findings.extend(all.iter().filter(is_note).map(note));
    findings
}

/// Readiness, by root causes.
fn readiness(status: &Status) -> Finding {
    let what = Topic::Node.name();
    let all = &status.causes;
    if status.ready {
        return Grade::Ok.of(what, "ready", "");
    }
    let named: Vec<_> =
        roots(all).filter(|root| is_obstructing(root, all)).map(|root| root.sentence.as_str()).collect();
    let failed = Grade::Failed.of(what, named.join("; "), "");
    match all.first() {
        Some(first) => with_remedy(failed, first),
        None => failed,
    }
}

/// Reports a note. A harmless one, such as having no validators yet, is no warning.
fn note(cause: &Cause) -> Finding {
    let is_harmless = cause.fault == Fault::Nobody && cause.urgency == Urgency::None;
    with_remedy(Grade::Warning.when(!is_harmless).of("note", message(cause), NOTE), cause)
}

fn with_remedy(found: Finding, cause: &Cause) -> Finding {
    let advice = found.advice.is_some().then(|| cause.remedy.clone().into());
    Finding { code: Some(cause.code.clone()), advice, ..found }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::causes::tests::{full_disk, status_with};

    fn graded(status: &Status) -> Vec<(Grade, &'static str)> {
        check(status).into_iter().map(|finding| (finding.grade, finding.what)).collect()
    }

    #[test]
    fn obstacles_and_starvation_fail() {
        let ready = Status { ready: true, ..Status::default() };
        assert_eq!(graded(&ready), [(Grade::Ok, "node"), (Grade::Ok, "lag")]);
        let lag = api::Lag { millis: 900, is_starved: true };
        let troubled = Status { lag, ..status_with(vec![Reason::NoPeers]) };
        assert_eq!(graded(&troubled), [(Grade::Failed, "node"), (Grade::Failed, "lag")]);
        let details: Vec<_> = check(&troubled).into_iter().map(|finding| finding.detail).collect();
        assert_eq!(details, [troubled.not_ready_because[0].as_str(), "scheduling delay is 900 ms"]);
    }

    #[test]
    fn a_new_operator_is_not_warned_for_having_no_validators() {
        let last = |reason| graded(&status_with(vec![reason])).pop().unwrap();
        assert_eq!(last(Reason::NoValidators), (Grade::Ok, "note"));
        assert_eq!(last(Reason::RelayFailing { detail: "502".into() }), (Grade::Warning, "note"));
    }

    #[test]
    fn a_full_disk_is_not_blamed_on_the_execution_client() {
        let status = status_with(full_disk());
        assert!(status.not_ready_because.concat().contains("execution"));
        let found = check(&status);
        assert_eq!(found[0].code, Some(Code::DiskFull.into()));
        assert_eq!(found[0].advice.as_deref(), Some(Code::DiskFull.remedy()));
        assert!(found.len() == 2 && !format!("{found:?}").contains("execution"), "{found:?}");
    }
}
