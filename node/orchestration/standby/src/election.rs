//! Elects the active machine: renews the lease, takes a free one, and hands it over to a fitter machine.
//!
//! A machine whose history is behind the shared one never takes over. With any other obstacle it does if none
//! is fitter: some duties beat none. The lease never moves back by itself or between equally fit machines, so
//! a fault that hits them all causes no failover.

use std::sync::Arc;
use std::time::{Duration, Instant};

use health::{Code, Fitness, Reason, Report, Role, judge};
use operator::{Lease as _, SlotClock};
use tokio::sync::watch;
use tokio::task::spawn_blocking;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;
use types::rules::Timetable;
use types::{Epoch, Slot};
use vault::Vault;

use crate::error::{Result, StandbyError};
use crate::group::{GroupState, Head, MachineReport};
use crate::machine::Machine;
use crate::member::Member;
use crate::replica::Replica;

/// Number of renewals per lease duration.
const RENEWALS_PER_LEASE: u32 = 6;
/// Time limit for etcd calls at shutdown.
const LEAVE_TIMEOUT: Duration = Duration::from_secs(2);
/// The scheduler is stuck if it starts no slot for this many. A duplicate instance check takes two.
const STUCK_SLOTS: u32 = 3;
/// Slots without an active machine that are too few for anyone to have run the operator elsewhere.
const SHORT_PAUSE_SLOTS: u64 = 3;

/// The task that takes part in a group's election.
pub struct Election {
    member: Arc<Member>,
    machine: Arc<dyn Machine>,
    clock: SlotClock,
    replica: Replica,
    report: MachineReport,
    /// Why this machine was barred at the last poll.
    bars: Vec<Reason>,
    /// When the shared history was last merged.
    merged_at: Option<Instant>,
    /// The epoch in which a newly joined machine got ready. Its watermarks may cover that whole epoch.
    joined: Option<Epoch>,
    is_joining: bool,
    /// A slot whose messages only another machine received, and since when.
    unheard: Option<(u64, Instant)>,
    /// When the lease became free.
    vacant_since: Option<Instant>,
    /// Since when another machine has been fitter than us.
    outdone_since: Option<Instant>,
}

/// Whether a condition has held for this long; `since` remembers when it began.
fn has_lasted(since: &mut Option<Instant>, holds: bool, time: Duration) -> bool {
    *since = holds.then(|| since.unwrap_or_else(Instant::now));
    since.is_some_and(|since| since.elapsed() >= time)
}

/// How long another machine must be fitter before the holder hands over, `passed` into a slot: a shared
/// outage may hit one of them first. A cut-off holder does not wait into the next slot, which it would claim
/// and lose.
fn handover_delay(times: Timetable, passed: Duration, health: &Report) -> Duration {
    let is_cut_off = health.has(Code::StandbyCutOff);
    if is_cut_off && passed >= times.prompt_handover_from() { Duration::ZERO } else { times.handover_delay() }
}

/// Whether a duplicate instance check runs and the node is not barred.
fn is_in_duplicate_check(reasons: &[Reason]) -> bool {
    reasons.iter().any(|reason| reason.code() == Code::DuplicateCheck)
        && reasons.iter().all(|reason| reason.fitness() != Fitness::Barred)
}

impl Election {
    /// `peer_id` is this machine's libp2p peer id.
    #[must_use]
    pub fn new(
        member: Arc<Member>,
        vault: Arc<Vault>,
        machine: Arc<dyn Machine>,
        clock: SlotClock,
        peer_id: String,
    ) -> Self {
        let version = env!("CARGO_PKG_VERSION").to_owned();
        let report = MachineReport {
            id: member.id,
            name: member.name.clone(),
            version,
            peer_id,
            ..MachineReport::default()
        };
        let replica = Replica::new(Arc::clone(&member), vault);
        Self {
            member,
            machine,
            clock,
            replica,
            report,
            bars: Vec::new(),
            merged_at: None,
            joined: None,
            is_joining: false,
            unheard: None,
            vacant_since: None,
            outdone_since: None,
        }
    }

    /// The longest time that [`Self::run`] takes to stop.
    #[must_use]
    pub fn closing(&self) -> Duration {
        self.member.times.slot() + LEAVE_TIMEOUT
    }

    /// Runs until `stop`. An active machine then finishes its slot and frees the lease.
    pub async fn run(mut self, stop: CancellationToken) {
        let (member, lease) = (Arc::clone(&self.member), watch::Sender::new(None));
        let work = async {
            stop.run_until_cancelled(self.poll_forever(&lease)).await;
            let has_successor = member.status().group.machines.len() > 1;
            if member.term().is_some() && has_successor {
                self.finish_slot().await;
            }
        };
        tokio::select! {
            () = work => {}
            () = keep_lease(&member, &lease) => {}
        }
        let lease = *lease.borrow();
        let leave = async {
            self.resign("the node is stopping").await;
            member.group.etcd.revoke(lease?).await.ok()
        };
        if timeout(LEAVE_TIMEOUT, leave).await != Ok(Some(())) {
            tracing::warn!("cannot release the etcd lease on shutdown: it will expire");
        }
    }

    async fn poll_forever(&mut self, lease: &watch::Sender<Option<i64>>) {
        let mut failing = None;
        loop {
            let lease = *lease.borrow();
            let failure = self.poll(lease).await.err().map(|error| error.reason());
            if let Some(why) = &failure {
                if failing.is_none() {
                    tracing::warn!("{why}");
                }
                let status = &mut self.member.shared().status;
                (status.reasons, status.fitness) = (vec![why.clone()], why.fitness());
                status.group = GroupState::default();
            }
            if has_lasted(&mut failing, failure.is_some(), self.member.lease_length) {
                self.resign("cannot read the standby group from etcd").await;
            }
            sleep(self.member.times.group_poll()).await;
        }
    }

    /// Reads the group's state, reports, and acts.
    async fn poll(&mut self, lease: Option<i64>) -> Result<()> {
        let member = Arc::clone(&self.member);
        let seen = self.replica.position().await?;
        let state = member.group.state().await?;
        member.shared().polled = Some(Instant::now());
        let of_node = self.machine.reasons();
        self.is_joining |= seen.is_none();

        let unfollowed = self.follow(&state, seen).await.err();
        let mut own = self.barring_reasons(unfollowed.as_ref(), of_node.is_some(), lease.is_some());
        let of_node = match of_node {
            Some(reasons) if is_in_duplicate_check(&reasons) => {
                // No messages are expected during the check, and a successor would only restart it.
                member.heard_committee(Slot(self.latest_heard(&state)));
                Vec::new()
            }
            Some(reasons) => {
                own.extend(self.group_obstacles(&state));
                reasons
            }
            None => Vec::new(),
        };
        let health = judge([own.clone(), of_node].concat(), Role::Operator);
        let fitness = health.fitness();
        self.report.fitness = fitness;
        (self.report.obstacles, self.report.codes) =
            health.unfit().map(|cause| (cause.sentence.clone(), cause.code.name().to_owned())).unzip();

        let own_lease = state.holder.filter(|holder| holder.writer == member.id);
        if fitness == Fitness::Barred {
            self.resign(&self.report.obstacles.join("; ")).await;
        } else if own_lease.is_none() {
            self.resign("the etcd lease has expired").await;
        }

        {
            let mut shared = member.shared();
            self.report.heard = shared.heard;
            (shared.status.reasons, shared.status.fitness) = (own, fitness);
            shared.status.group = state.clone();
        }
        if let Some(lease) = lease.filter(|_| !state.machines.contains(&self.report)) {
            member.group.report(&self.report, lease).await?;
        }

        let is_outdone = state.machines.iter().any(|other| other.id != member.id && other.fitness < fitness);
        let handover_delay = handover_delay(member.times, self.clock.time_into(self.clock.slot()), &health);
        if has_lasted(&mut self.outdone_since, is_outdone && member.term().is_some(), handover_delay) {
            self.finish_slot().await;
            self.resign(&self.report.obstacles.join("; ")).await;
        }
        if let Some(holder) = own_lease.filter(|_| member.term().is_none()) {
            member.group.release(&holder).await?;
        }
        // The fitter machine may be stuck.
        let is_overdue = has_lasted(&mut self.vacant_since, state.holder.is_none(), member.times.slot());
        if let (Some(head), None, Some(lease)) = (&state.head, state.holder, lease)
            && fitness != Fitness::Barred
            && (!is_outdone || is_overdue)
        {
            let raised = self.raise_after_pause(&head.head).await?;
            self.replica.take_over(head, lease, raised).await?;
        }
        Ok(())
    }

    /// While the group was down, someone may have run the operator from a backup. Such a node attests from
    /// the epoch after its start, so after a pause that reaches into a new epoch the group skips that epoch.
    /// A holder can raise only its own shares' watermarks, so a later holder with more shares does it again.
    /// Returns the skipped epoch.
    async fn raise_after_pause(&self, head: &Head) -> Result<Option<Epoch>> {
        let (now, network) = (self.clock.slot(), &self.clock.rules().network);
        let (last, epoch) = (head.slot.unwrap_or(Slot(0)), network.epoch_of(now));
        let has_paused = now > last.saturating_add(SHORT_PAUSE_SLOTS) && network.epoch_of(last) != epoch;
        if !has_paused && !self.replica.lacks_floor(head).await? {
            return Ok(None);
        }
        let machine = Arc::clone(&self.machine);
        spawn_blocking(move || machine.raise_to_present()).await?.map_err(StandbyError::NoFloor)?;
        if has_paused {
            tracing::warn!(%last, "no machine in the standby group has been active in this epoch: shares attest from the next epoch");
        } else {
            tracing::warn!(
                "watermarks are older than the standby group's last pause: shares attest from the next epoch"
            );
        }
        Ok(Some(epoch))
    }

    /// Checks that etcd has lost nothing. A standby merges the shared history twice a slot, and before it
    /// tries to take over.
    async fn follow(&mut self, state: &GroupState, seen: Option<vault::group::Position>) -> Result<()> {
        let stored = self.member.group.intact_head(state, seen).await?;
        if self.member.term().is_some() {
            return Ok(());
        }
        self.member.shared().head = Some(stored.head);
        if state.holder.is_none()
            || self.merged_at.is_none_or(|at| at.elapsed() >= self.member.times.group_merge_pause())
        {
            self.merged_at = None;
            self.replica.follow(stored).await?;
            self.merged_at = Some(Instant::now());
        }
        Ok(())
    }

    /// Returns the reasons that bar this machine regardless of the others, and logs new ones.
    fn barring_reasons(
        &mut self,
        unfollowed: Option<&StandbyError>,
        runs: bool,
        has_lease: bool,
    ) -> Vec<Reason> {
        let member = &self.member;
        let is_stuck =
            member.shared().scheduled.is_some_and(|at| at.elapsed() > member.times.slot() * STUCK_SLOTS);
        let bars = [
            unfollowed.map(StandbyError::reason),
            (!runs).then_some(Reason::StandbyStarting),
            member.clock_has_jumped().then_some(Reason::StandbyClockJumped),
            (!has_lease).then(|| Reason::StandbyNoLease { why: member.shared().no_lease.clone() }),
            is_stuck.then_some(Reason::StandbyStuck),
        ];
        let bars: Vec<_> = bars.into_iter().flatten().collect();
        for bar in &bars {
            let is_of_start = matches!(bar, Reason::StandbyStarting | Reason::StandbyNoLease { why: None });
            if !is_of_start && !self.bars.contains(bar) {
                tracing::warn!("this machine cannot be active: {bar}");
            }
        }
        self.bars.clone_from(&bars);
        bars
    }

    /// The latest slot that another machine has messages for. Future slots are ignored: only a machine with a
    /// wrong clock accepts them.
    fn latest_heard(&self, state: &GroupState) -> u64 {
        let others = state.machines.iter().filter(|other| other.id != self.member.id);
        others.map(|other| other.heard).filter(|slot| *slot <= self.clock.slot().get()).max().unwrap_or(0)
    }

    /// Obstacles found by comparing machines.
    fn group_obstacles(&mut self, state: &GroupState) -> Vec<Reason> {
        let latest = self.latest_heard(state);
        let heard = self.member.shared().heard;
        let waiting = self.unheard.filter(|(slot, _)| *slot > heard);
        self.unheard = (latest > heard).then(|| waiting.unwrap_or((latest, Instant::now())));
        let max_lag = self.member.times.cut_off_lag();
        let epoch = self.clock.epoch();
        let is_new = self.is_joining && *self.joined.get_or_insert(epoch) == epoch;
        let is_twin =
            |other: &MachineReport| other.id != self.member.id && other.peer_id == self.report.peer_id;
        let found = [
            self.unheard
                .is_some_and(|(_, since)| since.elapsed() >= max_lag)
                .then_some(Reason::StandbyCutOff),
            is_new.then_some(Reason::StandbyJoining),
            state.machines.iter().any(is_twin).then_some(Reason::StandbySameKey),
        ];
        found.into_iter().flatten().collect()
    }

    /// Claims no later slot, and waits until the duties of this one are done or the successor needs the lease
    /// for the next one.
    pub(crate) async fn finish_slot(&self) {
        let times = self.member.times;
        let slot = self.clock.slot();
        self.member.shared().last_slot = Some(slot);
        let passed = self.clock.time_into(slot);
        let finished = async {
            // The duties may not be scheduled yet.
            sleep(times.handover_from().saturating_sub(passed)).await;
            while self.machine.is_busy(slot) {
                sleep(times.group_poll()).await;
            }
        };
        let _overdue = timeout(times.handover_until().saturating_sub(passed), finished).await;
    }

    /// Ends this machine's term, if it has one.
    async fn resign(&self, why: &str) {
        let Some(term) = self.member.term() else { return };
        if self.member.shared().on_duplicate_instance {
            term.write(&[], |head| Head { is_alone: false, ..head }).await;
        }
        term.end(why);
    }
}

/// Keeps an etcd lease alive, and replaces it when it expires. An unreachable etcd is reported by the
/// election.
async fn keep_lease(member: &Member, lease: &watch::Sender<Option<i64>>) {
    let etcd = &member.group.etcd;
    loop {
        let current = *lease.borrow();
        // A machine that cannot read its history or its group lets the lease expire, and with it a report
        // that may still say "eligible".
        let hangs =
            member.shared().polled.is_some_and(|at| at.elapsed() > member.times.slot() + member.lease_length);
        let needs_new = match current {
            Some(_) if hangs => false,
            Some(id) => matches!(etcd.renew(id).await, Ok(false)),
            None => true,
        };
        if needs_new {
            lease.send_replace(None);
            match etcd.grant(member.lease_length).await {
                Ok((id, length)) => {
                    member.note_lease(length);
                    lease.send_replace(Some(id));
                }
                Err(error) => member.shared().no_lease = Some(error.to_string()),
            }
        }
        sleep(member.lease_length / RENEWALS_PER_LEASE).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_holder_that_is_cut_off_late_in_a_slot_hands_over_at_once() {
        let times = Timetable::PUBLIC;
        let second = Duration::from_secs(1);
        let handover_delay =
            |passed, reason| handover_delay(times, passed, &judge(vec![reason], Role::Operator));
        // If the holder was to lead, its committee is silent until the first round ends.
        let noticed = second * 6 + times.cut_off_lag();
        assert_eq!(handover_delay(noticed, Reason::StandbyCutOff), Duration::ZERO);
        assert_eq!(handover_delay(noticed - second, Reason::StandbyCutOff), second * 2);
        assert_eq!(handover_delay(noticed, Reason::StandbyJoining), second * 2);
    }
}
