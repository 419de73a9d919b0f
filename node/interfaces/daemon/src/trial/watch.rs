//! Runs a trial: syncs the contract, finds peers, and then checks the node in every slot.
//!
//! **Bound**: one [`Trip`] is kept for each code.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::{Duration, Instant};

use api::{Counters, NodeView, Peer, Status};
use common::Reporter;
use futures::future::select_all;
use health::{Code, Report};
use operator::dry_run::{DryRun, DryRunResults};
use registry::Problem;
use schemars::JsonSchema;
use serde::Serialize;
use tokio::net::{TcpStream, lookup_host};
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;
use types::{Open, OperatorId, Slot};

use super::usage::{Reading, Usage};
use super::validators::{self, Comparison};
use super::{Order, Trial};
use crate::config::NodeConfig;
use crate::node::Known;
use crate::rehearsal::{NotTaken, Operator, Rehearsal, rehearse};
use crate::view::View;

const POLL: Duration = Duration::from_millis(500);
/// Timeout for a contract sync without progress.
const SYNC_STALL_TIMEOUT: Duration = Duration::from_secs(600);
/// Progress report interval.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(60);
/// How long peers are sought before duties are judged without them.
const PEER_SEARCH_EPOCHS: u64 = 2;
/// Attempts to compare the validators while they differ: one of the two nodes may be a block ahead.
const COMPARISONS: usize = 3;
/// Slots until the node has judged whether it is out of date.
const SIGNS_SLOTS: u32 = 3;
const DIAL_TIMEOUT: Duration = Duration::from_secs(5);

/// A health reason that was reported while duties were judged.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Trip {
    /// The reason's code.
    pub code: Open<Code>,
    /// The code of its cause, if it never occurred without one.
    pub explained_by: Option<Open<Code>>,
    /// Its first message.
    pub message: String,
    /// Whether it made the node unready; otherwise it is a note.
    pub is_obstacle: bool,
    /// The first slot with it.
    pub first_slot: u64,
    /// Slots that had it.
    pub slots: u64,
}

/// How the operator's own first start would go. The trial itself is an observer, with no shares to prove.
#[derive(Debug)]
pub enum Start {
    /// It would sync from logs, and find this many unliquidated validators.
    Logs(usize),
    /// It would take a checkpoint.
    Checkpoint(Box<Rehearsal>),
    /// It would not take the checkpoint.
    NotTaken(NotTaken),
}

/// The results of a trial.
#[derive(Debug, Default)]
pub struct Seen {
    /// Why the node ended, or never came to its duties.
    pub failure: Option<String>,
    /// `None` if the trial ended before that was known, or the contract has no such operator.
    pub start: Option<Start>,
    /// The first slot that was judged.
    pub first_slot: Option<u64>,
    /// The duties.
    pub tally: DryRunResults,
    /// Its issues.
    pub trips: Vec<Trip>,
    /// Number of slots in which the node was not ready.
    pub unready_slots: u64,
    /// The status at the end.
    pub status: Status,
    /// The counters at the end.
    pub counters: Counters,
    /// The peers at the end.
    pub peers: Vec<Peer>,
    /// The announced address, and whether its TCP port takes a connection from this machine.
    pub port: Option<(IpAddr, Result<(), String>)>,
    /// The validator comparison, or why it failed; `None` if the contract was not synced.
    pub validators: Option<Result<Comparison, String>>,
    /// Resource usage.
    pub usage: Option<Usage>,
}

/// Watches until the epochs are over, or one of `ends` is cancelled.
pub(super) async fn watch(
    trial: &Trial,
    order: &Order,
    config: &NodeConfig,
    ends: [&CancellationToken; 2],
    out: &dyn Reporter,
) -> Seen {
    let mut watch = Watch { trial, out, seen: Seen::default(), reading: None };
    tokio::select! {
        () = watch.follow(order, config) => {}
        _ = select_all(ends.map(|end| Box::pin(end.cancelled()))) => {}
    }
    let Watch { mut seen, reading, .. } = watch;
    (seen.tally, seen.usage) = (trial.dry_run.results(), reading.map(|reading| reading.usage_since()));
    let Some(view) = trial.view.get() else { return seen };
    (seen.status, seen.counters, seen.peers) =
        (view.status().await, view.counters().await, view.peers().await.peers);
    let Some(known) = view.node.known.load_full().filter(|_| view.node.overview.load().is_some()) else {
        return seen;
    };
    if let Some(host) = &config.p2p.external_address {
        seen.port = dial(host.to_string(), config.p2p.tcp_port).await;
    }
    for left in (0..COMPARISONS).rev() {
        let comparison = validators::compare(&order.node, order.operator, &view.validators()).await;
        let differs = comparison.as_ref().is_ok_and(|comparison| !comparison.is_equal());
        seen.validators = Some(comparison);
        if !differs || left == 0 {
            break;
        }
        sleep(Duration::from_millis(known.clock.rules().network.slot_millis())).await;
    }
    seen
}

async fn dial(host: String, port: u16) -> Option<(IpAddr, Result<(), String>)> {
    let address = timeout(DIAL_TIMEOUT, lookup_host((host, port))).await.ok()?.ok()?.next()?;
    let answer = match timeout(DIAL_TIMEOUT, TcpStream::connect(address)).await {
        Ok(connection) => connection.map(drop).map_err(|error| error.kind().to_string()),
        Err(_) => Err("no response".to_owned()),
    };
    Some((address.ip(), answer))
}

struct Watch<'a> {
    trial: &'a Trial,
    out: &'a dyn Reporter,
    seen: Seen,
    reading: Option<Reading>,
}

impl Watch<'_> {
    async fn follow(&mut self, order: &Order, config: &NodeConfig) {
        let trial = self.trial;
        let view = loop {
            match trial.view.get() {
                Some(view) => break view,
                None => sleep(POLL).await,
            }
        };
        if let Err(why) = self.read_contract(view).await {
            self.seen.failure = Some(why);
            return;
        }
        let Some(known) = view.node.known.load_full() else { return };
        if view.status().await.validators.mine == 0 {
            // It may be unable to read their registrations, which takes a moment to tell.
            sleep(known.clock.times().slot() * SIGNS_SLOTS).await;
            return;
        }
        if !config.checkpoint.sources.is_empty() {
            self.out.note(format_args!("proving the operator's shares as its start would"));
        }
        self.seen.start = rehearse_start(order.operator, config, &known).await;
        self.out.note(format_args!("registry synced; looking for peers"));
        wait_for_peers(view, &known).await;
        self.judge(view, &known, order.epochs).await;
    }

    async fn read_contract(&self, view: &View) -> Result<(), String> {
        let (mut progress, mut moved, mut told) = (None, Instant::now(), Instant::now());
        while view.node.overview.load().is_none() {
            let Status { registry, not_ready_because, .. } = view.status().await;
            // A real node retries forever.
            if let Some(problem @ Problem::Checkpoint { .. }) =
                view.node.known.load_full().and_then(|known| known.registry.status().problem)
            {
                return Err(problem.to_string());
            }
            let now = Some((registry.block, registry.completeness.proven_block));
            if now != progress {
                (progress, moved) = (now, Instant::now());
            }
            let why = not_ready_because.join("; ");
            if moved.elapsed() > SYNC_STALL_TIMEOUT {
                return Err(format!(
                    "registry sync made no progress for {} minutes: {why}",
                    SYNC_STALL_TIMEOUT.as_secs() / 60
                ));
            }
            if told.elapsed() > PROGRESS_INTERVAL {
                told = Instant::now();
                self.out.note(format_args!("{} blocks left to sync: {why}", registry.blocks_behind));
            }
            sleep(POLL).await;
        }
        Ok(())
    }

    async fn judge(&mut self, view: &View, known: &Known, epochs: u64) {
        let (clock, dry_run) = (&known.clock, &self.trial.dry_run);
        let per_epoch = clock.rules().network.slots_per_epoch();
        let (first, slots) = (clock.slot().saturating_add(2), epochs.saturating_mul(per_epoch));
        let end = first.saturating_add(slots);
        dry_run.set_slot_range(first..end);
        self.out.note(format_args!("checking duties for {slots} slots, starting at slot {first}"));
        clock.sleep_until(clock.slot_start_ms(first)).await;
        (self.seen.first_slot, self.reading) = (Some(first.get()), Some(Reading::now()));
        let mut slot = first;
        while slot < end {
            sleep_to_mid_slot(known, slot).await;
            self.seen.note_health(slot, &view.node.report());
            slot = slot.max(clock.slot()).next();
            let done = slot.get().saturating_sub(first.get());
            if done.is_multiple_of(per_epoch) && slot < end {
                self.out.note(format_args!("{done} of {slots} slots done"));
            }
        }
        while dry_run.results().slots < slots
            && clock.slot() <= end.saturating_add(DryRun::DECISION_TIMEOUT_SLOTS)
        {
            sleep(POLL).await;
        }
    }
}

/// The registry has the operator's public key, and that is all that proving its shares needs.
async fn rehearse_start(operator: OperatorId, config: &NodeConfig, known: &Known) -> Option<Start> {
    let set = known.registry.set();
    if config.checkpoint.sources.is_empty() {
        let own = set.validators().values().filter(|row| !row.liquidated && row.share_of(operator).is_some());
        return Some(Start::Logs(own.count()));
    }
    let key = std::str::from_utf8(&set.operators().get(&operator)?.public_text).ok()?.parse().ok()?;
    let rules = &known.clock.rules().network;
    Some(match Box::pin(rehearse(config, rules, Some(Operator { key, opener: None }))).await? {
        Ok(rehearsal) => Start::Checkpoint(Box::new(rehearsal)),
        Err(why) => Start::NotTaken(why),
    })
}

async fn sleep_to_mid_slot(Known { clock, .. }: &Known, slot: Slot) {
    clock.sleep_until(clock.at(slot, clock.times().checks_at())).await;
}

/// Waits until the node is ready and has a mesh on each of its subnets: any node misses messages just after
/// startup.
async fn wait_for_peers(view: &View, known: &Known) {
    for _ in 0..PEER_SEARCH_EPOCHS.saturating_mul(known.clock.rules().network.slots_per_epoch()) {
        sleep_to_mid_slot(known, known.clock.slot().next()).await;
        let peers = known.network.peers().await.unwrap_or_default();
        let subnets = known.network.subnets();
        let has_meshes = subnets.iter().all(|subnet| peers.iter().any(|peer| peer.meshed.contains(subnet)));
        if has_meshes && !subnets.is_empty() && view.status().await.ready {
            return;
        }
    }
}

impl Seen {
    /// Counts the slot once for each code, however many committees or beacon nodes have it.
    fn note_health(&mut self, slot: Slot, health: &Report) {
        self.unready_slots = self.unready_slots.saturating_add(u64::from(!health.is_ready()));
        let mut counted = BTreeSet::new();
        for cause in health.causes.iter().filter(|cause| counted.insert(cause.code)) {
            let code = Open::Known(cause.code);
            let explained_by = cause.explained_by.map(Open::Known);
            match self.trips.iter_mut().find(|trip| trip.code == code) {
                Some(trip) => {
                    trip.slots = trip.slots.saturating_add(1);
                    trip.explained_by = explained_by.and(trip.explained_by.take());
                }
                None => self.trips.push(Trip {
                    code,
                    explained_by,
                    message: cause.sentence.clone(),
                    is_obstacle: cause.is_obstacle,
                    first_slot: slot.get(),
                    slots: 1,
                }),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use health::{Reason, Role, judge};

    use super::*;

    fn seen(slots: Vec<Vec<Reason>>) -> Seen {
        let mut seen = Seen::default();
        for (reasons, slot) in slots.into_iter().zip(5..) {
            seen.note_health(Slot(slot), &judge(reasons, Role::Observer));
        }
        seen
    }

    #[test]
    fn a_guard_is_one_whatever_its_words_and_counts_once_in_a_slot() {
        let down = |detail: &str| Reason::BeaconUnavailable { detail: detail.to_owned() };
        let seen = seen(vec![vec![down("refused")], vec![], vec![down("timed out"), down("syncing")]]);
        let [trip] = &seen.trips[..] else { panic!("{:?}", seen.trips) };
        assert_eq!((trip.code.name(), trip.first_slot, trip.slots), ("beacon_unavailable", 5, 2));
        assert!(trip.is_obstacle && trip.message.contains("refused"), "{trip:?}");
    }

    #[test]
    fn slots_without_readiness_add_up_across_guards() {
        let (alone, note) = (Reason::NoPeers, Reason::NoValidators);
        let slots =
            vec![vec![alone.clone()], vec![Reason::Preparing], vec![alone, Reason::Preparing], vec![note]];
        assert_eq!(seen(slots).unready_slots, 3);
    }
}
