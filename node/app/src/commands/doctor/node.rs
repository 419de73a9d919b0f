//! What the running node says of itself. The doctor has no opinion of its own here, so it cannot disagree with `capstan status`.

use api::Status;

use super::processor::ADVICE;
use super::report::{Finding, Grade};

pub(super) fn check(status: &Status) -> Vec<Finding> {
    let state = if status.ready { "ready".to_owned() } else { status.not_ready_because.join("; ") };
    let readiness = Grade::Failed.when(!status.ready).of(
        "node",
        state,
        "fix the listed problems; `capstan status` shows the progress of the first sync",
    );
    let lag = format!("scheduling delay is {} ms", status.lag.millis);
    let lag = Grade::Failed.when(status.lag.is_starved).of("lag", lag, ADVICE);
    let note = |note| Grade::Warning.of("note", note, "this does not affect readiness");
    let basis = status.registry.completeness.checkpoint.iter().map(|basis| {
        Grade::Warning.when(basis.is_wrong()).of(
            "registry",
            basis.to_string(),
            "see CHECKPOINTS.md in the manual",
        )
    });
    [readiness, lag].into_iter().chain(basis).chain(status.notes.iter().map(note)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn graded(status: &Status) -> Vec<(Grade, &'static str)> {
        check(status).into_iter().map(|finding| (finding.grade, finding.what)).collect()
    }

    #[test]
    fn reasons_and_starvation_fail_and_notes_warn() {
        let ready = Status { ready: true, ..Status::default() };
        assert_eq!(graded(&ready), [(Grade::Ok, "node"), (Grade::Ok, "lag")]);
        let troubled = Status {
            not_ready_because: vec!["duties fail".into(), "no peers".into()],
            notes: vec!["a spare is optimistic".into()],
            lag: api::Lag { millis: 900, is_starved: true },
            ..Status::default()
        };
        assert_eq!(
            graded(&troubled),
            [(Grade::Failed, "node"), (Grade::Failed, "lag"), (Grade::Warning, "note")]
        );
        let details: Vec<_> = check(&troubled).into_iter().map(|finding| finding.detail).collect();
        assert_eq!(details, ["duties fail; no peers", "scheduling delay is 900 ms", "a spare is optimistic"]);
    }
}
