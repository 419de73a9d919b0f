//! A standby group: etcd, and what the `standby` crate makes of it for the product's [`FencedWriter`] and [`Lease`].
//!
//! The election is simpler than the product's: whoever finds the lease free takes it, and nobody hands it to a fitter machine.

use std::collections::BTreeMap;
use std::pin::Pin;
use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};
use types::{Epoch, PublicKeyBytes};

use super::{World, now_ms, with};
use crate::doubles::tokio::task::spawn_blocking;
use crate::executor::{Host, draw, host, now, sleep_until};
use crate::product::operator::{Lease, ShareLoader, SlotClaim, SlotClock};
use crate::product::vault::Vault;
use crate::product::vault::group::{self, FencedWriter, Position, ReplicatedRow};
use crate::scenario::{Fault, Incident, SLOT_MS};

const LEASE_MS: u64 = 6_000;
const POLL_MS: u64 = 1_000;
/// The longest round trip to etcd, in microseconds.
const ROUND_TRIP: u64 = 5_000;
/// As in `standby`: a claim that is further ahead was made under a wrong clock.
const CLAIM_REACH: u64 = 2;
/// As in `standby`: a machine is not active for so long after its clock has jumped.
const CLOCK_SETTLING_MS: u64 = 2 * SLOT_MS;
/// As in `standby`: after a longer pause into a new epoch the watermarks are raised to the present.
const SHORT_PAUSE: u64 = 3;

/// The first byte of the keys of watches.
const WATCHES: u8 = b'w';

/// Linearizable and durable, as the product assumes.
pub struct Etcd {
    position: Position,
    claim: Option<SlotClaim>,
    rows: BTreeMap<Vec<u8>, Vec<u8>>,
    /// The epoch to which a holder last raised its watermarks.
    resumed: Option<Epoch>,
    /// Who has the lease, and until when in milliseconds.
    lease: Option<(Host, u64)>,
    /// Terms after the first.
    pub takeovers: u64,
}

impl Default for Etcd {
    fn default() -> Self {
        let position = Position { group: 1, term: 0, sequence: 0 };
        Self { position, claim: None, rows: BTreeMap::new(), resumed: None, lease: None, takeovers: 0 }
    }
}

impl Etcd {
    /// A shared row: the first byte of its key names the table.
    pub fn get(&self, table: u8, key: &[u8]) -> Option<&[u8]> {
        self.rows.get(&[&[table], key].concat()).map(Vec::as_slice)
    }

    /// As the active machine stores a quorum of a validator's committee (layout: `vault`'s `watch.rs`).
    pub fn note_heard(&mut self, validator: PublicKeyBytes, epoch: Epoch) {
        self.rows
            .insert([&[WATCHES], &validator.0[..]].concat(), [0, epoch.0, 0].map(u64::to_le_bytes).concat());
    }

    fn rows(&self) -> Vec<ReplicatedRow> {
        self.rows
            .iter()
            .map(|(key, value)| ReplicatedRow { key: key.clone(), value: value.clone() })
            .collect()
    }

    /// Stores rows and a claim if nobody has written since `last`.
    fn write(
        &mut self,
        last: Position,
        rows: Vec<ReplicatedRow>,
        claim: Option<SlotClaim>,
    ) -> Option<Position> {
        (self.position == last).then(|| {
            self.rows.extend(rows.into_iter().map(|row| (row.key, row.value)));
            self.claim = claim.or(self.claim);
            self.position.sequence += 1;
            self.position
        })
    }

    /// Renews the current host's lease, unless it has expired.
    fn renew(&mut self) -> bool {
        let own = self.lease.as_mut().filter(|(holder, until)| *holder == host() && now_ms() < *until);
        own.map(|(_, until)| *until = now_ms() + LEASE_MS).is_some()
    }

    /// Gives a free lease to the current host, and fences every earlier holder.
    fn begin_term(&mut self) -> Option<Position> {
        self.lease.is_none_or(|(_, until)| until <= now_ms()).then(|| {
            self.takeovers += u64::from(self.position.term > 0);
            self.lease = Some((host(), now_ms() + LEASE_MS));
            self.position.term += 1;
            self.position.sequence += 1;
            self.position
        })
    }
}

impl World {
    fn clock_has_jumped(&self) -> bool {
        let is_recent = |ms: u64| (ms..ms + CLOCK_SETTLING_MS).contains(&now_ms());
        self.scenario.incidents.iter().any(|Incident { fault, operators, ms }| {
            matches!(fault, Fault::Clock { jump_ms, .. } | Fault::ClockStep { jump_ms, .. } if jump_ms.unsigned_abs() > 1_000)
                && operators.contains(&self.machines[host()].name)
                && (is_recent(ms.start) || is_recent(ms.end))
        })
    }
}

/// One process in the group.
#[derive(Default)]
pub struct Member(Mutex<Known>);

#[derive(Default)]
struct Known {
    /// Its last write, while it believes that it holds a term.
    term: Option<Position>,
    claim: Option<SlotClaim>,
}

impl Member {
    fn known(&self) -> MutexGuard<'_, Known> {
        self.0.lock()
    }

    /// Anything but a confirmed write ends the term.
    fn write(&self, rows: Vec<ReplicatedRow>, claim: Option<SlotClaim>) -> Option<Position> {
        let mut known = self.known();
        let last = known.term?;
        known.term = with(|world| {
            let is_cut_off = world.suffers(Fault::EtcdDown);
            let arrives = !is_cut_off || draw(2) == 0;
            arrives.then(|| world.etcd.write(last, rows, claim)).flatten().filter(|_| !is_cut_off)
        });
        known.term
    }

    /// Keeps the lease or takes a free one, for as long as the process runs.
    pub async fn elect(self: Arc<Self>, vault: Arc<Vault>, armer: Arc<ShareLoader>, clock: SlotClock) {
        // The first machine has the lease when the history begins.
        sleep_until(now() + if host() == 0 { 0 } else { POLL_MS * 500 }).await;
        let mut followed = Vec::new();
        loop {
            let is_barred = with(|world| world.suffers(Fault::EtcdDown) || world.clock_has_jumped());
            let is_active = self.known().term.is_some() && !is_barred && with(|world| world.etcd.renew());
            if !is_active {
                self.known().term = None;
                if !is_barred {
                    self.known().claim = with(|world| world.etcd.claim);
                    if self.take_over(&vault, &armer, &clock).await.is_none() {
                        follow_watches(&vault, &clock, &mut followed);
                    }
                }
            }
            sleep_until(now() + POLL_MS * 1_000).await;
        }
    }

    /// The process can be frozen or killed between any two steps.
    async fn take_over(&self, vault: &Arc<Vault>, armer: &ShareLoader, clock: &SlotClock) -> Option<()> {
        let position = with(|world| world.etcd.begin_term())?;
        let (slot, network) = (clock.slot(), &clock.rules().network);
        let claim = with(|world| world.etcd.claim);
        let has_paused = claim.is_some_and(|last| {
            slot > last.slot.saturating_add(SHORT_PAUSE)
                && network.epoch_of(last.slot) != network.epoch_of(slot)
        });
        let raise = || {
            armer.raise_watermarks_to_now().ok()?;
            with(|world| world.etcd.resumed = Some(network.epoch_of(slot)));
            Some(())
        };
        if has_paused {
            raise()?;
        }
        sleep_until(now() + draw(ROUND_TRIP)).await;
        let (rows, chain) =
            (with(|world| world.etcd.rows()), clock.rules().beacon.genesis.genesis_validators_root);
        let merging = Arc::clone(vault);
        let merge = move || {
            group::merge_replicated_rows(merging.slashing_db(), chain, position, &rows)?;
            merging.load_pauses_and_watches()?;
            merging.inherit_temporary_floors(&rows)
        };
        spawn_blocking(merge).await.ok()?.ok()?;
        let resumed = with(|world| world.etcd.resumed).filter(|_| !has_paused);
        let lacks_floor = resumed.map_or(Ok(false), |epoch| vault.has_target_watermark_below(epoch)).ok()?;
        if lacks_floor {
            raise()?;
        }
        *self.known() = Known { term: Some(position), claim };
        if has_paused || lacks_floor {
            self.write(group::replicated_rows(vault.slashing_db()).ok()?, None)?;
        }
        tracing::info!(term = position.term, "this machine is active");
        Some(())
    }
}

/// A machine that stands by learns which committees the active one has heard. `followed` is what it has merged last.
fn follow_watches(vault: &Vault, clock: &SlotClock, followed: &mut Vec<ReplicatedRow>) {
    let position = with(|world| world.etcd.position);
    let mut rows = with(|world| world.etcd.rows());
    rows.retain(|row| row.key.first() == Some(&WATCHES));
    let chain = clock.rules().beacon.genesis.genesis_validators_root;
    if rows != *followed
        && group::merge_replicated_rows(vault.slashing_db(), chain, position, &rows).is_ok()
        && vault.load_pauses_and_watches().is_ok()
    {
        *followed = rows;
    }
}

impl FencedWriter for Member {
    fn record(&self, position: Position, rows: Vec<ReplicatedRow>) -> Option<Position> {
        let is_of_term = self.known().term.is_some_and(|last| last.term == position.term);
        is_of_term.then(|| self.write(rows, None))?
    }
}

impl Lease for Member {
    fn is_held(&self) -> bool {
        self.known().term.is_some() && !with(|world| world.clock_has_jumped())
    }

    fn last_claim(&self) -> Option<SlotClaim> {
        self.known().claim
    }

    fn claim(&self, claim: SlotClaim) -> Pin<Box<dyn Future<Output = bool> + Send + '_>> {
        Box::pin(async move {
            let reach = claim.slot..=claim.slot.saturating_add(CLAIM_REACH);
            if !self.is_held() || self.last_claim().is_some_and(|last| reach.contains(&last.slot)) {
                return false;
            }
            sleep_until(now() + draw(ROUND_TRIP)).await;
            let is_granted = self.write(Vec::new(), Some(claim)).is_some();
            if is_granted {
                self.known().claim = Some(claim);
            }
            is_granted
        })
    }

    fn tick(&self) {}

    fn heard_committee(&self, _: types::Slot) {}

    fn on_duplicate_instance(&self) {}
}
