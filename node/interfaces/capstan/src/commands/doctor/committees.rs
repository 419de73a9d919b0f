//! Checks the committee health that a running node reports.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use api::Committee;
use common::words::{by_count, listed, named};
use health::Code;
use health::committee::State;

use super::report::{Finding, Grade};

const WHAT: &str = "committees";

/// Reports the worst committee. The check fails only if no committee works.
pub(super) fn check(all: &[Committee]) -> Finding {
    let counted: Vec<_> = all.iter().filter(|one| one.health() != State::Idle && !one.is_excused()).collect();
    let count = |holds: fn(State) -> bool| counted.iter().filter(|one| holds(one.health())).count();
    let (working, unknown) = (count(State::works), count(|state| state == State::Unknown));
    let mut parts = vec![format!("{working} of {} {}", counted.len(), by_count(working, "works", "work"))];
    let others = [
        (unknown, "not judged yet"),
        (all.iter().filter(|one| one.is_excused()).count(), "acknowledged as dead"),
    ];
    parts.extend(
        others.iter().filter(|(count, _)| *count > 0).map(|(count, words)| format!("{count} {words}")),
    );

    let gravest =
        counted.iter().min_by_key(|one| (Reverse(one.health()), Reverse(one.registered_validators)));
    if let Some((one, code)) = gravest.and_then(|one| Some((one, code_of(one)?))) {
        let operators: Vec<_> = one.operators.iter().map(|member| member.operator).collect();
        parts.push(format!("that of operators {} has {}", listed(&operators), one.summary));
        let grade = if working == 0 && unknown == 0 { Grade::Failed } else { Grade::Warning };
        return grade.of(WHAT, parts.join("; "), code.remedy()).with_code(code);
    }
    if working == 0 {
        let detail = if parts.len() > 1 { parts.join("; ") } else { "no recent duties".to_owned() };
        return Grade::Skipped.of(WHAT, detail, "try again when this operator's validators have had duties");
    }
    let absent: BTreeSet<_> =
        counted.iter().flat_map(|one| one.unreliable(50)).map(|one| one.operator).collect();
    parts.push(if absent.is_empty() {
        "all operators take part".to_owned()
    } else {
        format!("{} missed most duties", named("operator", &absent))
    });
    let advice = "contact these operators; `capstan duties --failed` has the details";
    Grade::Warning.when(!absent.is_empty()).of(WHAT, parts.join("; "), advice)
}

fn code_of(committee: &Committee) -> Option<Code> {
    match committee.health() {
        State::Idle | State::Unknown | State::Working => None,
        State::NeedsEveryone => Some(Code::CommitteeNeedsEveryone),
        State::NotHeard => Some(Code::CommitteeNotHeard),
        State::NeverDecides => Some(Code::CommitteeNeverDecides),
        State::NoQuorum => Some(Code::CommitteeNoQuorum),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn committee(state: &str, acknowledged: bool) -> Committee {
        Committee { state: state.into(), summary: format!("<{state}>"), acknowledged, ..Committee::default() }
    }

    #[test]
    fn a_dead_committee_fails_the_node_only_if_it_is_not_acknowledged_and_none_works() {
        for (all, grade, words) in [
            (&[("no_quorum", false)][..], Grade::Failed, "0 of 1 work; that of operators  has <no_quorum>"),
            (&[("working", false), ("never_decides", false)], Grade::Warning, "has <never_decides>"),
            (&[("working", false), ("no_quorum", true)], Grade::Ok, "1 of 1 works; 1 acknowledged as dead"),
            (&[("no_quorum", true)], Grade::Skipped, "1 acknowledged"),
            (&[("unknown", false)], Grade::Skipped, "1 not judged yet"),
            (&[], Grade::Skipped, "no recent duties"),
        ] {
            let found = check(&all.iter().map(|(state, is)| committee(state, *is)).collect::<Vec<_>>());
            assert!(found.grade == grade && found.detail.contains(words), "{all:?}: {}", found.detail);
        }
    }

    #[test]
    fn absent_operators_are_named() {
        let absent = api::Member { operator: 7, duties: 10, took_part: 1, ..api::Member::default() };
        let operators = [vec![absent], vec![api::Member::default(); 3]].concat();
        let found = check(&[Committee { quorum: 3, operators, ..committee("working", false) }]);
        assert_eq!(found.grade, Grade::Warning);
        assert!(found.detail.ends_with("operator 7 missed most duties"));
    }
}
