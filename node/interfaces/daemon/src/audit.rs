//! The registry audit in the node: when it pauses, and how it is reported.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use arc_swap::ArcSwapOption;
use execution::IsBusy;
use health::Reason;
use operator::{Overview, SlotClock};
use registry::{Audit, AuditState, Completeness};
use types::NetworkRules;
use types::rules::Timetable;
use url::Url;

use crate::config::NodeConfig;
use crate::errors::usage;
use crate::setup::execution_urls;

/// Whether the execution client builds or imports a block of ours.
pub(crate) fn near_proposals(clock: SlotClock, overview: Arc<ArcSwapOption<Overview>>) -> IsBusy {
    Arc::new(move || {
        let (Some(overview), Some(now)) = (overview.load_full(), clock.now()) else { return false };
        let proposes = |slot| overview.has_own_proposal(slot) == Some(true);
        is_near_proposal(clock.times(), clock.time_into(now), proposes(now), proposes(now.next()))
    })
}

/// A third of each slot stays free even if all blocks are ours, as on a small network.
fn is_near_proposal(times: Timetable, passed: Duration, proposes: bool, proposes_next: bool) -> bool {
    if proposes {
        passed < times.audit_yields_until() || (proposes_next && passed >= times.audit_yields_from())
    } else {
        proposes_next
    }
}

/// The API's form.
pub(crate) fn status(audit: &Audit) -> api::Audit {
    api::Audit {
        state: audit.state.into(),
        requests_per_s: audit.per_second.map(Into::into),
        requests: audit.left.map(|left| left.requests),
        bytes: audit.left.map(|left| left.bytes),
        seconds: audit.seconds(),
    }
}

/// Reports what stays unproven if only configuration blocks the audit.
pub(crate) fn reason(known: &Completeness, is_proven: bool) -> Option<Reason> {
    let audit = known.audit.filter(|audit| audit.state.is_withheld())?;
    let open = if known.checkpoint.is_some_and(|basis| basis.finding == registry::Finding::Unread) {
        "nonces, fee recipients and earlier shares rest on the registry checkpoint"
    } else if is_proven && known.has_other_rules {
        "old registrations may be judged by the rules of an earlier version"
    } else if is_proven {
        "no registry checkpoints are served"
    } else {
        "old contract events may be missing unnoticed, and no registry checkpoints are written"
    };
    Some(Reason::AuditNotRunning { detail: format!("{open}, since the audit {}", status(&audit)) })
}

/// Why the registry may lack events, if there is a sign of it. If `is_idle`, the missing events may hide all
/// our validators.
pub(crate) fn doubt(known: &Completeness, is_idle: bool) -> Option<Reason> {
    let detail = if known.lacks_logs {
        "an execution client's log index lacks contract events"
    } else if known.lacks_fork_blocks {
        "the blocks since the fork Glamsterdam were read under other rules, and cannot be read again yet"
    } else if known.doubts_registration {
        "a registration with this operator was skipped, for its owner's mistake or because the execution client left out an earlier log"
    } else {
        return None;
    };
    let detail = detail.to_owned();
    // Anybody can make an invalid registration, and without a proof that would keep the node unready for
    // ever.
    let is_stuck = |audit: Audit| audit.state.is_withheld() || audit.state == AuditState::NoHistory;
    let is_obstacle = is_idle && (known.lacks_logs || !known.audit.is_some_and(is_stuck));
    Some(if is_obstacle {
        Reason::RegistrationsInDoubt { detail }
    } else {
        Reason::RegistryInDoubt { detail }
    })
}

/// Estimates the state and cost of auditing the whole history with this configuration. Requests about 600
/// headers and the receipts of 16 blocks, and does not read the data directory.
///
/// # Errors
/// No execution client gives a sample.
pub async fn forecast(config: &NodeConfig, rules: &NetworkRules) -> anyhow::Result<api::Audit> {
    let section = &config.execution;
    let history: Result<Vec<Url>, _> = section.history_urls.iter().map(|url| url.parse()).collect();
    let (urls, history) = (
        execution_urls(config)?,
        history.map_err(|error| usage(format!("execution.history_urls: {error}")))?,
    );
    let audit = Box::pin(Audit::forecast(&urls, &history, section.audit_requests_per_s, rules)).await;
    Ok(status(&audit.context("cannot sample the contract's history")?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_slot_before_a_proposal_and_its_first_part_are_left_to_it() {
        let busy = |proposes, next| {
            let passed = |percent: u64| Duration::from_millis(percent * 120);
            (0..100)
                .filter(|percent| is_near_proposal(Timetable::PUBLIC, passed(*percent), proposes, next))
                .collect::<Vec<_>>()
        };
        assert_eq!((busy(false, false).len(), busy(false, true).len()), (0, 100));
        assert_eq!(busy(true, false), (0..42).collect::<Vec<_>>());
        assert_eq!(busy(true, true), (0..42).chain(75..100).collect::<Vec<_>>());
    }

    #[test]
    fn a_doubt_makes_only_an_operator_without_validators_unready() {
        let is_ready = |known: Completeness| {
            [true, false].map(|is_idle| {
                doubt(&known, is_idle)
                    .map(|reason| health::judge(vec![reason], health::Role::Operator).is_ready())
            })
        };
        let unproven = Completeness { audit: Some(Audit::default()), ..Completeness::default() };
        let audit = Some(Audit { state: AuditState::Unasked, ..Audit::default() });
        assert_eq!(is_ready(Completeness { doubts_registration: true, audit, ..unproven }), [Some(true); 2]);
        assert_eq!(is_ready(unproven), [None, None]);
        assert_eq!(
            is_ready(Completeness { doubts_registration: true, ..unproven }),
            [Some(false), Some(true)]
        );
        assert_eq!(is_ready(Completeness { lacks_logs: true, ..unproven }), [Some(false), Some(true)]);
    }

    #[test]
    fn an_audit_that_does_not_run_says_what_stays_open() {
        let told = |state, is_proven| {
            let known =
                Completeness { audit: Some(Audit { state, ..Audit::default() }), ..Completeness::default() };
            reason(&known, is_proven).map(|reason| reason.to_string())
        };
        assert!(told(AuditState::Unasked, false).unwrap().contains("may be missing unnoticed"));
        assert!(told(AuditState::Off, true).unwrap().contains("no registry checkpoints are served"));
        assert_eq!(
            [AuditState::Running, AuditState::NoHistory].map(|state| told(state, false)),
            [None, None]
        );
    }
}
