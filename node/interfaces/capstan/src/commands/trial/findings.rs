//! Grades a trial's results. Anything it could not observe is [`Grade::Skipped`], which prevents a good
//! verdict.

use common::words::plural;
use daemon::config::NodeConfig;
use daemon::trial::{Order, Seen, Start, Trip};
use health::Code;
use journal::DutyRole;
use operator::dry_run::{BeaconQuery, DryRunResults, Outcome, ResponseStats};
use types::NetworkRules;

use crate::commands::doctor::peers::{reachable, summarise_versions};
use crate::commands::doctor::report::{Finding, Grade, millis};
use crate::commands::doctor::{shares, start};

/// Up to one in this many duties, slots or messages may fail with only a warning: late blocks, reorgs and bad
/// peers are normal.
const TOLERATED_ONE_IN: u64 = 50;

const REPORT_IT: &str =
    "if the clients and the machine are healthy, please report this and attach report.json";
const OPEN_PORTS: &str = "open and forward the trial's TCP and UDP port, and check --p2p-external-address";

pub(super) fn of(seen: &Seen, order: &Order, config: &NodeConfig, rules: &NetworkRules) -> Vec<Finding> {
    let failure =
        seen.failure.iter().map(|failure| Grade::Failed.of("trial", failure, "fix the reported problem"));
    let mut findings: Vec<_> = failure.collect();
    findings.extend(out_of_date(seen));
    findings.push(validators(seen));
    findings.extend(check_startup(seen.start.as_ref(), config));
    // Without validators the node is on no subnet, so no peer dials it.
    findings.extend((seen.status.validators.mine > 0).then(|| port(seen, config)));
    if seen.first_slot.is_none() {
        findings.push(Grade::Skipped.of(
            "duties",
            "no duties were evaluated",
            "fix the problems above, and try again",
        ));
        return findings;
    }
    let tally = &seen.tally;
    findings.extend([check_duration(tally, order.epochs, rules), running_node(tally)]);
    findings.extend(duties(tally));
    findings
        .extend(tally.questions.iter().map(|(question, answers)| check_responses(*question, answers, rules)));
    if order.asks_block && !tally.questions.contains_key(&BeaconQuery::Block) {
        let detail = "no block was requested: every slot was close to an SSV validator's proposal";
        findings.push(Grade::Skipped.of(
            "block",
            detail,
            "run the trial for longer, or skip this check with --no-block",
        ));
    }
    findings.extend(guards(&seen.trips, seen.unready_slots, tally.slots));
    findings.extend([messages(seen), peers(seen), resources(seen)]);
    let sent = seen.counters.messages.sent;
    findings.push(Grade::Failed.when(sent > 0).of(
        "sent",
        format!("{sent} messages published by the trial"),
        REPORT_IT,
    ));
    findings
}

/// The node only notes this, but nobody should switch to a version that is out of date.
fn out_of_date(seen: &Seen) -> Option<Finding> {
    let code = Code::OutOfDate;
    let at_end = seen.status.causes.iter().find(|cause| cause.code == code).map(|cause| &cause.sentence);
    let sentence =
        at_end.or_else(|| seen.trips.iter().find(|trip| trip.code == code).map(|trip| &trip.message))?;
    Some(Grade::Failed.of("up to date", sentence, code.remedy()).with_code(code))
}

/// Ok if none is wrong, a warning for a few, else failed.
fn grade_error_rate(wrong: u64, all: u64) -> Grade {
    Grade::at_most(wrong, 0, all / TOLERATED_ONE_IN)
}

/// Checks that all shares would sign after startup, as the grading of duties assumes.
fn check_startup(start: Option<&Start>, config: &NodeConfig) -> Vec<Finding> {
    match start {
        Some(Start::Logs(count)) => vec![shares::of_logs(*count, config)],
        Some(Start::Checkpoint(rehearsal)) => {
            let (found, taken) = (shares::of_checkpoint(rehearsal, config), &rehearsal.taken);
            let lost = Grade::Failed.when(taken.operator.is_none() || !taken.not_signing.is_empty());
            vec![shares::checkpoint(rehearsal), Finding { grade: found.grade.max(lost), ..found }]
        }
        Some(Start::NotTaken(why)) => {
            vec![
                start::rejected_checkpoint_finding(why),
                shares::not_known("no registry checkpoint was taken"),
            ]
        }
        None => vec![shares::not_known("the trial did not come to the operator's validators")],
    }
}

fn validators(seen: &Seen) -> Finding {
    let what = "validators";
    match &seen.validators {
        None => Grade::Skipped.of(what, "the registry was not synced", "fix the problems above"),
        Some(_) if seen.status.validators.mine == 0 && !matches!(&seen.validators, Some(Ok(both)) if both.there > 0) => {
            Grade::Skipped.of(what, "this operator has no validators on the contract", "check --operator and the network")
        }
        Some(Err(why)) => Grade::Skipped.of(
            what,
            format!("{} in the trial; cannot list the running node's validators: {why}", seen.status.validators.mine),
            "enable the running node's API (SSVAPIPort; Anchor's --http), or pass --node-api-url",
        ),
        Some(Ok(both)) if both.is_equal() && both.here == 0 => {
            Grade::Skipped.of(what, "no validators to compare", "try again when a validator is active")
        }
        Some(Ok(both)) => Grade::Failed.when(!both.is_equal()).of(
            what,
            format!("{} in the trial, {} on the running node, {} in common", both.here, both.there, both.equal),
            "the trial or the running node has a wrong registry, or the running node cannot decrypt a share: see `capstan registry verify`",
        ),
    }
}

/// Checks that the trial ran long enough.
fn check_duration(tally: &DryRunResults, epochs: u64, rules: &NetworkRules) -> Finding {
    let wanted = epochs.saturating_mul(rules.slots_per_epoch());
    let grade = if tally.slots < rules.slots_per_epoch() {
        Grade::Skipped
    } else {
        Grade::Warning.when(tally.slots < wanted)
    };
    grade.of(
        "length",
        format!("{} of {wanted} slots", tally.slots),
        "let the trial finish, and run it for at least one epoch",
    )
}

fn running_node(tally: &DryRunResults) -> Finding {
    let (signed, due) = (tally.voters_signed, tally.voters);
    let grade = if signed == 0 { Grade::Skipped } else { Grade::Warning.when(signed < due - due / 10) };
    grade.of(
        "running node",
        format!("seen signing {signed} of {due} attestation and sync duties"),
        "check that the running node is this operator, and that the trial has peers",
    )
}

fn duties(tally: &DryRunResults) -> Vec<Finding> {
    let mut findings = Vec::new();
    for role in DutyRole::ALL {
        let counts @ [done, late, refused, missed, excused] =
            Outcome::ALL.map(|outcome| tally.duty_count(role, outcome));
        let wrong = late + refused + missed;
        let is_vote = role == DutyRole::Attester;
        if done + wrong + excused == 0 && !is_vote {
            continue;
        }
        let grade = if role == DutyRole::Proposer {
            Grade::Failed.when(wrong > 0)
        } else {
            grade_error_rate(wrong, done + wrong)
        };
        // Without attestations, or if most are undecided, skip.
        let is_untried = is_vote && done + wrong <= excused && grade != Grade::Failed;
        let grade = if is_untried { Grade::Skipped } else { grade };
        let named = Outcome::ALL
            .iter()
            .zip(counts)
            .filter(|(outcome, count)| *count > 0 || **outcome == Outcome::Done);
        let named: Vec<_> = named.map(|(outcome, count)| format!("{count} {}", outcome.name())).collect();
        let advice = if grade == Grade::Skipped {
            "too few duties were decided: try again when the committees have active validators and a quorum"
        } else {
            "the reasons are listed below"
        };
        findings.push(grade.of("duties", format!("{}: {}", role.name(), named.join(", ")), advice));
    }
    if tally.dropped > 0 {
        findings.push(Grade::Skipped.of(
            "duties",
            format!("{} decided values were not checked", tally.dropped),
            REPORT_IT,
        ));
    }
    findings
}

/// Grades the beacon node's responses. Missing attestation data is graded with the duties.
fn check_responses(question: BeaconQuery, answers: &ResponseStats, rules: &NetworkRules) -> Finding {
    let ResponseStats { asked, failed, slowest, last_failure } = answers;
    let mut detail = format!("{} of {asked} requests answered", asked - failed);
    if failed < asked {
        detail += &format!(", the slowest in {}", millis(*slowest));
    }
    detail.extend(last_failure.iter().map(|failure| format!("; the last failure: {failure}")));
    let is_slow = *slowest > rules.times().slow_trial_answer();
    if question == BeaconQuery::Block && failed == asked {
        let advice = "some beacon nodes refuse to build a block for another node's validator or without a signature: if so, use --no-block";
        return Grade::Skipped.of(question.name(), detail, advice);
    }
    let grade =
        Grade::Warning.when(is_slow || *failed > 0).max(Grade::Failed.when(failed == asked && *asked > 2));
    grade.of(
        question.name(),
        detail,
        "as leader, Capstan would have missed its round: see the beacon node's log",
    )
}

/// Grades the guards that tripped, singly and together: several brief trips add up.
fn guards(trips: &[Trip], unready_slots: u64, slots: u64) -> Vec<Finding> {
    let advice = "the node would not have been ready: see GUARDS.md in the manual";
    let grade = |unready| Grade::at_most(unready, 0, (slots / TOLERATED_ONE_IN).max(1));
    let finding = |trip: &Trip| {
        let detail =
            format!("in {} from slot {}: {}", plural(trip.slots, "slot"), trip.first_slot, trip.message);
        let found = if trip.is_obstacle {
            grade(trip.slots).of("guard", detail, advice)
        } else {
            Grade::Warning.of("note", detail, "this would not have affected readiness")
        };
        Finding { code: Some(trip.code.clone()), ..found }.explained_by(trip.explained_by.as_ref())
    };
    let together = match trips.iter().filter(|trip| trip.is_obstacle).count() {
        0 => Some(Grade::Ok.of("guard", "no guard would have tripped", "")),
        1 => None,
        count => {
            let detail = format!("{count} guards together: not ready in {unready_slots} of {slots} slots");
            Some(grade(unready_slots).of("guard", detail, advice))
        }
    };
    trips.iter().filter(|trip| trip.code != Code::OutOfDate).map(finding).chain(together).collect()
}

fn messages(seen: &Seen) -> Finding {
    let counters = &seen.counters;
    let (accepted, rejected) =
        (counters.accepted.values().sum::<u64>(), counters.rejected.values().sum::<u64>());
    let detail = format!(
        "{accepted} accepted, {} ignored, {rejected} rejected",
        counters.ignored.values().sum::<u64>()
    );
    if accepted + rejected == 0 {
        return Grade::Skipped.of("messages", detail, OPEN_PORTS);
    }
    grade_error_rate(rejected, accepted + rejected).of(
        "messages",
        detail,
        "the rules are listed below; please report them",
    )
}

fn peers(seen: &Seen) -> Finding {
    let meshed = || seen.peers.iter().filter(|peer| peer.is_connected() && !peer.mesh.is_empty());
    Grade::at_least(meshed().count(), 3, 1).of("committee peers", summarise_versions(meshed()), OPEN_PORTS)
}

/// Grades the TCP port. Only an inbound peer proves it open; it is closed if this machine cannot reach the
/// announced address either.
fn port(seen: &Seen, config: &NodeConfig) -> Finding {
    let found = reachable(&seen.peers, seen.port.as_ref().map(|(address, _)| *address));
    let (detail, port) = (&found.detail, config.p2p.tcp_port);
    let (grade, detail) = match &seen.port {
        _ if found.grade == Grade::Ok => return found,
        Some((_, Ok(()))) => {
            (Grade::Warning, format!("{detail}; TCP port {port} is reachable from this machine"))
        }
        Some((_, Err(why))) => {
            (Grade::Failed, format!("TCP port {port} is closed at the announced address ({why}); {detail}"))
        }
        None => (Grade::Skipped, format!("TCP port {port} may be closed: {detail}")),
    };
    grade.of(found.what, detail, OPEN_PORTS)
}

fn resources(seen: &Seen) -> Finding {
    let told = seen.usage.and_then(|usage| {
        Some((usage, usage.processor_millicores?, usage.memory_mib?, usage.peak_memory_mib?))
    });
    let Some((usage, millicores, memory, peak)) = told else {
        return Grade::Skipped.of(
            "resources",
            "not reported by this system",
            "run the trial on Linux, with /proc",
        );
    };
    let detail = format!(
        "{}.{} % of a core, {memory} MiB (at most {peak}), {} kbit/s down and {} up",
        millicores / 10,
        millicores % 10,
        usage.download_kbit_per_s,
        usage.upload_kbit_per_s
    );
    Grade::Ok.of("resources", detail, "")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn graded(counts: &[(DutyRole, Outcome, u64)]) -> Grade {
        let counts = counts.iter().map(|(role, outcome, count)| ((*role, *outcome), *count)).collect();
        duties(&DryRunResults { duties: counts, ..DryRunResults::default() })
            .iter()
            .map(|finding| finding.grade)
            .max()
            .unwrap()
    }

    #[test]
    fn a_few_votes_warn_any_block_fails_and_no_decision_is_not_good() {
        let (vote, block) = (DutyRole::Attester, DutyRole::Proposer);
        let done = (vote, Outcome::Done, 99);
        assert_eq!(graded(&[done, (vote, Outcome::Excused, 9), (block, Outcome::Excused, 1)]), Grade::Ok);
        assert_eq!(graded(&[done, (vote, Outcome::Late, 2)]), Grade::Warning);
        assert_eq!(graded(&[done, (vote, Outcome::Refused, 2), (vote, Outcome::Missed, 1)]), Grade::Failed);
        assert_eq!(graded(&[done, (block, Outcome::Done, 99), (block, Outcome::Refused, 1)]), Grade::Failed);
        assert_eq!([graded(&[]), graded(&[done, (vote, Outcome::Excused, 100)])], [Grade::Skipped; 2]);
        assert_eq!(graded(&[done, (vote, Outcome::Late, 1), (vote, Outcome::Excused, 100)]), Grade::Skipped);
    }

    fn trip(code: &'static str, is_obstacle: bool, slots: u64) -> Trip {
        Trip {
            code: code.into(),
            explained_by: None,
            message: String::new(),
            is_obstacle,
            first_slot: 0,
            slots,
        }
    }

    #[test]
    fn a_guard_that_lasts_fails() {
        let with = |is_obstacle, slots| guards(&[trip("no_peers", is_obstacle, slots)], slots, 32)[0].grade;
        assert_eq!(
            [with(true, 1), with(true, 2), with(false, 32)],
            [Grade::Warning, Grade::Failed, Grade::Warning]
        );
    }

    #[test]
    fn rare_guards_fail_together_unless_they_trip_in_the_same_slots() {
        let trips = ["no_peers", "clock_off", "overloaded"].map(|code| trip(code, true, 6));
        let worst = |unready| guards(&trips, unready, 320).iter().map(|finding| finding.grade).max();
        assert_eq!([worst(6), worst(18)], [Some(Grade::Warning), Some(Grade::Failed)]);
    }

    #[test]
    fn what_was_not_seen_is_skipped() {
        let (seen, rules) = (Seen::default(), NetworkRules::builtin("mainnet").unwrap());
        let short = check_duration(&DryRunResults { slots: 31, ..DryRunResults::default() }, 1, &rules);
        for finding in
            [validators(&seen), messages(&seen), resources(&seen), running_node(&seen.tally), short]
        {
            assert_eq!(finding.grade, Grade::Skipped, "{finding:?}");
        }
    }
}
