//! Log lines that show on their own whether the node works: each change of readiness, and a summary of each
//! slot or epoch.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use common::time::unix_millis;
use health::committee::State;
use health::{Cause, Code, Fault, Report, Urgency};
use journal::{DutyRole, Outcome};
use operator::{RoleInclusion, Status, UpcomingDuties};
use tokio::task::spawn_blocking;
use tracing::field::display;
use types::Slot;

use crate::node::{Known, RunningNode};

/// Check interval while the node is not ready, so that startup and recovery are logged at once.
const UNREADY_PAUSE: Duration = Duration::from_secs(1);

/// Readiness as it was logged last.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum Readiness {
    #[default]
    Untold,
    Ready,
    /// Not ready, but no action is needed. All startup steps share one line.
    Waiting,
    Failing(Code),
}

#[derive(Debug, Default)]
struct StatusLog {
    readiness: Readiness,
    unready_since: Option<Instant>,
    /// The last slot whose attestations were counted.
    counted: Option<Slot>,
    /// Attestations since the last summary: submitted within their slot, and due.
    attested: (usize, usize),
    /// The roles whose duties reach no block, as it was logged last.
    not_included: BTreeSet<DutyRole>,
}

/// Runs until it is dropped.
pub(crate) async fn run(node: Arc<RunningNode>) -> anyhow::Result<()> {
    let mut log = StatusLog::default();
    loop {
        let to_summary = node.known.load().as_deref().map(until_summary);
        let unready = (log.readiness != Readiness::Ready).then_some(UNREADY_PAUSE);
        tokio::time::sleep(to_summary.into_iter().chain(unready).min().unwrap_or(UNREADY_PAUSE)).await;
        let node = Arc::clone(&node);
        let check = move || {
            log.check(&node);
            log
        };
        log = spawn_blocking(check).await?;
    }
}

fn summary_millis(known: &Known, slot: Slot) -> u64 {
    known.clock.at(slot, known.clock.times().summary_at())
}

/// At most a slot, whatever the clock does.
fn until_summary(known: &Known) -> Duration {
    let (slot, now) = (known.clock.slot(), unix_millis());
    let next = [slot, slot.next()].map(|slot| summary_millis(known, slot)).into_iter().find(|at| *at > now);
    Duration::from_millis(
        next.unwrap_or(now).saturating_sub(now).min(known.clock.rules().network.slot_millis()),
    )
}

impl StatusLog {
    fn check(&mut self, node: &RunningNode) {
        let status = node.conductor();
        let report = node.judge_reasons(node.reasons(node.known.load_full().as_deref(), status.as_ref()));
        if report.has(Code::Stopping) {
            return;
        }
        let first = report.causes.first().filter(|_| !report.is_ready());
        self.log_change(first);
        let Some(known) = node.known.load_full() else { return };
        let now = known.clock.slot();
        let slot = if summary_millis(&known, now) <= unix_millis() { now } else { now.saturating_sub(1) };
        if self.counted.replace(slot).is_some_and(|counted| counted != slot) {
            self.count(node, &known, slot, &report, &status.unwrap_or_default());
        }
    }

    /// `first` is the first cause of a node that is not ready.
    fn log_change(&mut self, first: Option<&Cause>) {
        let readiness = first.map_or(Readiness::Ready, |first| {
            // The duties are not known for a moment after each start.
            let is_ordinary = first.code.fault() == Fault::Nobody || first.code == Code::DutiesUnknown;
            if is_ordinary { Readiness::Waiting } else { Readiness::Failing(first.code) }
        });
        if std::mem::replace(&mut self.readiness, readiness) == readiness {
            return;
        }
        let Some(Cause { code, sentence, .. }) = first else {
            let after_seconds = self.unready_since.take().map(|since| since.elapsed().as_secs());
            return tracing::info!(after_seconds, "node is ready");
        };
        self.unready_since.get_or_insert_with(Instant::now);
        if readiness == Readiness::Waiting {
            tracing::info!(cause = %code, "node is not ready yet: {sentence}");
        } else {
            tracing::warn!(name: common::NEVER_FOLDED, cause = %code, "node is not ready: {sentence}");
        }
    }

    /// Logs when a role's duties begin to miss the chain, and when that ends.
    fn log_inclusion(&mut self, roles: &[RoleInclusion]) {
        let before = std::mem::take(&mut self.not_included);
        for one in roles {
            let Some(reason) = one.reason() else { continue };
            self.not_included.insert(one.role);
            if !before.contains(&one.role) {
                let role = one.role.name();
                tracing::warn!(name: common::NEVER_FOLDED, cause = %reason.code(), role, "{reason}. {}", reason.code().remedy());
            }
        }
        for role in before.difference(&self.not_included) {
            tracing::info!(role = role.name(), "submitted duties reach blocks again, or there are none");
        }
    }

    /// Counts the attestations of `slot`, and logs a summary if one is due.
    fn count(&mut self, node: &RunningNode, known: &Known, slot: Slot, report: &Report, status: &Status) {
        let overview = node.overview.load_full();
        let records = overview.as_ref().and_then(|overview| overview.duties(slot).ok()).unwrap_or_default();
        for record in records.iter().filter(|record| record.role == DutyRole::Attester) {
            self.attested.0 += usize::from(record.outcome == Outcome::Submitted);
            self.attested.1 += 1;
        }
        let rules = &known.clock.rules().network;
        self.log_inclusion(&status.inclusion);
        // An observer learns how a duty ended only in a later slot.
        let is_observer = known.selection.is_observer();
        let is_busy =
            u64::try_from(status.own_validators).is_ok_and(|count| count >= rules.slots_per_epoch());
        let is_by_slot = is_busy && !is_observer;
        if !is_by_slot && rules.epoch_of(slot) == rules.epoch_of(slot.next()) {
            return;
        }
        let of = |some: usize, all: usize| display(format!("{some}/{all}"));
        let (attested, due) = std::mem::take(&mut self.attested);
        let states =
            || status.committees.iter().map(|one| one.health.state).filter(|state| *state != State::Idle);
        let unjudged = states().filter(|state| *state == State::Unknown).count();
        let UpcomingDuties { proposals, sync_committees, .. } =
            overview.map(|overview| overview.upcoming_duties()).unwrap_or_default();
        let seated = sync_committees.iter().find(|(slots, _)| slots.contains(&slot));
        tracing::info!(
            slot = is_by_slot.then_some(slot.get()),
            epoch = (!is_by_slot).then(|| rules.epoch_of(slot).get()),
            status = %status_word(node, report),
            attested = (!is_observer).then(|| of(attested, due)),
            validators = (!is_observer).then(|| of(status.ready_shares, status.own_validators)),
            committees = of(states().filter(|state| state.works()).count(), states().count()),
            peers = *known.network.connected().borrow(),
            next_block = proposals.iter().map(|(at, ..)| at.get()).find(|next| *next > slot.get()),
            sync_seats = seated.map(|(_, members)| members.len()).filter(|seats| *seats > 0),
            not_included = not_included(&status.inclusion).map(display),
            committees_not_known = (unjudged > 0).then_some(unjudged),
            also = other_causes(report).map(display),
            "summary"
        );
    }
}

fn status_word(node: &RunningNode, report: &Report) -> &'static str {
    match report.causes.first().filter(|_| !report.is_ready()) {
        Some(first) => first.code.name(),
        None if node.is_standing_by() => "standing_by",
        None => "ready",
    }
}

/// For each role with duties that reached no block: these, and all that were judged.
fn not_included(roles: &[RoleInclusion]) -> Option<String> {
    let part = |one: &RoleInclusion| {
        format!("{}:{}/{}", one.role.name(), one.missed, one.missed.saturating_add(one.included))
    };
    let parts: Vec<_> = roles.iter().filter(|one| one.missed > 0).map(part).collect();
    (!parts.is_empty()).then(|| parts.join(","))
}

/// Codes of the root causes that need attention, except the one in the status.
fn other_causes(report: &Report) -> Option<String> {
    let others = report.causes.iter().skip(usize::from(!report.is_ready()));
    let needy = others.filter(|one| one.explained_by.is_none() && one.code.urgency() > Urgency::None);
    let mut codes: Vec<_> = needy.map(|one| one.code.name()).collect();
    codes.dedup();
    (!codes.is_empty()).then(|| codes.join(","))
}
