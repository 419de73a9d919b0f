//! This process as a group member: the vault's fence, the conductor's lease, and its status.

use std::pin::Pin;
use std::sync::{Arc, mpsc};
use std::time::{Duration, Instant};

use health::{Fitness, Reason};
use operator::{Lease, SlotClaim};
use parking_lot::{Mutex, MutexGuard};
use tokio::runtime::Handle;
use types::Slot;
use types::beacon::gloas::preferences::SignedProposerPreferences;
use types::rules::Timetable;
use vault::group::{FencedWriter, Position, ReplicatedRow};

use crate::clock_jumps::ClockJumps;
use crate::group::{Group, GroupState, Head};
use crate::term::Term;

/// A claim more than this many slots ahead was made with a wrong clock.
const MAX_CLAIM_LEAD_SLOTS: u64 = 2;
/// Slots for which a machine is not active after its clock has jumped.
const CLOCK_SETTLING_SLOTS: u32 = 2;

/// A machine's state in its group.
#[derive(Debug, Clone, Default)]
pub struct MemberStatus {
    /// Whether it signs.
    pub is_active: bool,
    /// Health problems found by the election, excluding the rest of the node's.
    pub reasons: Vec<Reason>,
    /// Its fitness to be active, given all problems.
    pub fitness: Fitness,
    /// The group's last known state; empty while etcd does not respond.
    pub group: GroupState,
    /// Times it has become active since startup.
    pub takeovers: u64,
    /// Writes and slot claims refused by fencing since startup.
    pub fenced: u64,
}

/// One running machine of a group.
pub struct Member {
    /// Human-readable name.
    pub name: String,
    pub(crate) id: u64,
    pub(crate) group: Arc<Group>,
    pub(crate) lease_length: Duration,
    pub(crate) times: Timetable,
    runtime: Handle,
    shared: Mutex<Shared>,
}

/// State shared by election, vault and conductor.
#[derive(Default)]
pub(crate) struct Shared {
    term: Option<Arc<Term>>,
    jumps: ClockJumps,
    /// The head with the latest claim that is known.
    pub head: Option<Head>,
    /// The last slot that a holder claims while it hands over.
    pub last_slot: Option<Slot>,
    /// When the election last read its history and the group.
    pub polled: Option<Instant>,
    /// When the schedule last began a slot.
    pub scheduled: Option<Instant>,
    /// Last committee duty slot with others' messages.
    pub heard: u64,
    pub on_duplicate_instance: bool,
    /// Why etcd granted no lease at the last attempt.
    pub no_lease: Option<String>,
    /// Set if etcd granted a longer lease than requested.
    long_lease: Option<Reason>,
    pub status: MemberStatus,
}

impl Member {
    /// A machine that is not active until its [`crate::Election`] makes it so. Call inside a tokio runtime.
    #[must_use]
    pub fn new(group: Group, name: String, lease_length: Duration, slot_length: Duration) -> Self {
        let status = MemberStatus {
            reasons: vec![Reason::StandbyNotLoaded],
            fitness: Fitness::Barred,
            ..MemberStatus::default()
        };
        let shared = Mutex::new(Shared { status, ..Shared::default() });
        Self {
            name,
            id: rand::random(),
            group: Arc::new(group),
            lease_length,
            times: Timetable::new(slot_length),
            runtime: Handle::current(),
            shared,
        }
    }

    /// Its current state.
    #[must_use]
    pub fn status(&self) -> MemberStatus {
        let is_active = self.term().is_some();
        let shared = self.shared();
        let mut status = MemberStatus { is_active, ..shared.status.clone() };
        status.reasons.extend(shared.long_lease.clone());
        status
    }

    /// Records the granted lease's length; warns if long.
    pub(crate) fn note_lease(&self, granted: Duration) {
        let note = (granted > self.lease_length).then_some(Reason::StandbyLongLease {
            granted_seconds: granted.as_secs(),
            asked_seconds: self.lease_length.as_secs(),
        });
        note.iter().for_each(|note| tracing::warn!("{note}"));
        let mut shared = self.shared();
        (shared.long_lease, shared.no_lease) = (note, None);
    }

    /// The term that this process holds, as far as it knows.
    pub(crate) fn term(&self) -> Option<Arc<Term>> {
        self.shared().term.clone().filter(|term| !term.has_ended())
    }

    /// Lets this process write. Its history must cover everything before `head`.
    pub(crate) fn activate(&self, term: Term, head: Head) {
        tracing::info!(
            term = head.position.term,
            "this machine is now the active member of its standby group"
        );
        let mut shared = self.shared();
        shared.term = Some(Arc::new(term));
        shared.head = Some(head);
        shared.last_slot = None;
        shared.status.takeovers += 1;
    }

    pub(crate) fn clock_has_jumped(&self) -> bool {
        self.shared().jumps.has_jumped_within(self.times.slot() * CLOCK_SETTLING_SLOTS)
    }

    pub(crate) fn shared(&self) -> MutexGuard<'_, Shared> {
        self.shared.lock()
    }

    fn count_refusal<T>(&self, written: Option<T>) -> Option<T> {
        self.shared().status.fenced += u64::from(written.is_none());
        written
    }

    fn record_blocking(&self, position: Position, rows: Vec<ReplicatedRow>) -> Option<Position> {
        let term = self
            .term()
            .filter(|term| (term.first.group, term.first.term) == (position.group, position.term))?;
        let (writer, (answer, answered)) = (Arc::clone(&term), mpsc::sync_channel(1));
        self.runtime.spawn(async move { answer.send(writer.record(rows).await) });
        // The history is locked meanwhile, so the wait ends even if the runtime is stuck.
        answered
            .recv_timeout(self.lease_length * 2)
            .inspect_err(|_| term.end("a write to etcd did not finish"))
            .ok()?
    }

    async fn claim_slot(&self, SlotClaim { slot, is_alone, cleared }: SlotClaim) -> Option<()> {
        let is_successors = self.shared().last_slot.is_some_and(|last| slot > last);
        let term = self.term().filter(|_| self.is_held() && !is_successors)?;
        if self
            .last_claim()
            .is_some_and(|last| (slot..=slot.saturating_add(MAX_CLAIM_LEAD_SLOTS)).contains(&last.slot))
        {
            return None;
        }
        let head = self.count_refusal(
            term.write(&[], |head| Head { slot: Some(slot), is_alone, cleared, ..head }).await,
        )?;
        // A later term may have begun meanwhile, with later claims.
        let mut shared = self.shared();
        shared.head = shared.head.into_iter().chain([head]).max_by_key(|head| head.position.sequence);
        Some(())
    }
}

impl FencedWriter for Member {
    fn record(&self, position: Position, rows: Vec<ReplicatedRow>) -> Option<Position> {
        self.count_refusal(self.record_blocking(position, rows))
    }
}

impl Lease for Member {
    fn is_held(&self) -> bool {
        self.term().is_some() && !self.clock_has_jumped()
    }

    fn last_claim(&self) -> Option<SlotClaim> {
        let Head { slot, is_alone, cleared, .. } = self.shared().head?;
        Some(SlotClaim { slot: slot?, is_alone, cleared })
    }

    fn claim(&self, claim: SlotClaim) -> Pin<Box<dyn Future<Output = bool> + Send + '_>> {
        Box::pin(async move { self.claim_slot(claim).await.is_some() })
    }

    fn tick(&self) {
        self.shared().scheduled = Some(Instant::now());
    }

    fn heard_committee(&self, slot: Slot) {
        let mut shared = self.shared();
        shared.heard = shared.heard.max(slot.get());
    }

    fn on_duplicate_instance(&self) {
        self.shared().on_duplicate_instance = true;
    }

    fn exchange_preferences(
        &self,
        now: Slot,
        own: Vec<SignedProposerPreferences>,
    ) -> Pin<Box<dyn Future<Output = Vec<SignedProposerPreferences>> + Send + '_>> {
        // The election reports etcd read errors.
        Box::pin(async move { self.group.exchange_preferences(now, &own).await.unwrap_or_default() })
    }
}
