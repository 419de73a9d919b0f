//! When the accounts are made and looked over.
//!
//! One question at a time, and only in the part of a slot in which no duty is due.
//!
//! **Bound**: an epoch is tried [`ATTEMPTS`] times, and not after [`LOOK_BACK`] epochs: old states cost a beacon node minutes, if it has them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, anyhow};
use api::REWARDS_DELAY;
use beacon::{BeaconNodes, ValidatorStatus};
use operator::Overview;
use tokio::task::spawn_blocking;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;
use types::text::printable;
use types::{Epoch, Slot, ValidatorIndex};

use crate::rewards::Books;
use crate::rewards::account::{Account, Ledger, Subject};
use crate::rewards::inquiry::{self, Blocks, Inquiry};
use crate::view::{Known, View};

const LOOK_BACK: u64 = 8;
/// The pauses between them are 2, 4, 8 and so on slots.
const ATTEMPTS: u32 = 6;
/// Questions begin in these hundredths of a slot: after the last duties of every fork, and before the next block.
const QUIET: std::ops::Range<u64> = 78..94;
/// Open epochs that are compared with the chain at one time.
const REVIEWED: usize = 32;
/// Characters that are kept of why an epoch is not known.
const MAX_REASON: usize = 400;

/// Keeps the books until the node stops.
pub(crate) async fn run(view: Arc<View>, stop: CancellationToken) -> anyhow::Result<()> {
    match view.known.load_full().filter(|known| known.rewards.is_kept()) {
        Some(known) => drop(stop.run_until_cancelled(Box::pin(keep(&view, &known))).await),
        None => stop.cancelled().await,
    }
    Ok(())
}

async fn keep(view: &View, known: &Arc<Known>) {
    let (books, clock) = (&known.rewards, &known.clock);
    let network = &clock.rules().network;
    if let Err(error) = blocking(books, Books::list).await {
        tracing::warn!(%error, "the folder of rewards cannot be read: look at `rewards` in the data folder");
    }
    let mut work = BTreeMap::<Epoch, Work>::new();
    let (mut first, mut seen, mut has_failed) = (books.first(), None, false);
    loop {
        sleep(Duration::from_millis(network.slot_millis() / 2)).await;
        turn(view, known).await;
        // A slot later, so that the block which closes an epoch has a successor.
        let now = network.epoch_of(clock.slot().saturating_sub(1)).get();
        let Some((overview, newest)) = view.overview.load_full().zip(now.checked_sub(REWARDS_DELAY)) else {
            continue;
        };
        if seen.replace(newest) != Some(newest)
            && let Err(error) = review(&view.beacon, books, network.slots_per_epoch()).await
        {
            tracing::debug!(%error, "the accounts of rewards are not compared with the chain");
        }
        // A new node does not ask for the time before it.
        let oldest = Epoch(newest.saturating_sub(LOOK_BACK)).max(*first.get_or_insert(Epoch(newest)));
        work.retain(|epoch, _| *epoch >= oldest);
        // The newest first, whose states the nodes are sure to have; of the previous epoch only the blocks can be asked for.
        for epoch in (oldest.get()..now).rev().map(Epoch).filter(|epoch| !books.has(*epoch)) {
            let (open, is_whole) = (work.entry(epoch).or_default(), epoch.get() <= newest);
            if !open.is_due(is_whole, clock.slot()) {
                continue;
            }
            let attempt = reckon(view, known, Arc::clone(&overview), epoch, is_whole, open).await;
            let attempts = &mut open.attempts[usize::from(is_whole)];
            *attempts = (attempts.0 + 1, clock.slot().saturating_add(2 << attempts.0));
            match attempt {
                Ok(()) if is_whole => {
                    work.remove(&epoch);
                    has_failed = false;
                }
                Err(error) if is_whole => {
                    let why = printable(&format!("{error:#}"), " ", MAX_REASON);
                    if attempts.0 == ATTEMPTS && !std::mem::replace(&mut has_failed, true) {
                        tracing::warn!(%epoch, why, "rewards are not known: see REWARDS.md for what a beacon node must keep; duties go on");
                    }
                    books.lacks(epoch, why);
                }
                Ok(()) => {}
                Err(error) => tracing::debug!(%epoch, %error, "the rewards of blocks are not known yet"),
            }
        }
    }
}

/// An epoch that has no account yet.
#[derive(Default)]
struct Work {
    /// How many were made, and the slot of the next: for the blocks alone, and for all.
    attempts: [(u32, Slot); 2],
    /// Who was with this node when it was first asked for.
    subjects: Option<Arc<Subjects>>,
    blocks: Option<Blocks>,
}

type Subjects = BTreeMap<ValidatorIndex, Subject>;

impl Work {
    fn is_due(&self, is_whole: bool, now: Slot) -> bool {
        let (made, next) = self.attempts[usize::from(is_whole)];
        made < ATTEMPTS && next <= now && (is_whole || self.blocks.is_none())
    }
}

/// Waits for the quiet part of a slot, and for the next one where an own block is due in between.
async fn turn(view: &View, known: &Known) {
    let clock = &known.clock;
    let slot_millis = clock.rules().network.slot_millis();
    let proposes =
        |slot: Slot| view.overview.load().as_ref().is_some_and(|it| it.proposes(slot) == Some(true));
    loop {
        let slot = clock.slot();
        let into = operator::unix_millis().saturating_sub(clock.start_of(slot));
        let (from, to) = (slot_millis * QUIET.start / 100, slot_millis * QUIET.end / 100);
        // A node that proposes all the time still gets every second slot.
        let yields = || !known.selection.is_observer() && proposes(slot.next()) && !proposes(slot);
        if (from..to).contains(&into) && !yields() {
            return;
        }
        let wait = if into < from { from - into } else { slot_millis.saturating_sub(into) + from };
        sleep(Duration::from_millis(wait)).await;
    }
}

/// Asks one beacon node after the other: for all of the epoch, which is then written, or only for its blocks.
async fn reckon(
    view: &View,
    known: &Arc<Known>,
    overview: Arc<Overview>,
    epoch: Epoch,
    is_whole: bool,
    work: &mut Work,
) -> anyhow::Result<()> {
    let (node, earlier) = (Arc::clone(known), work.subjects.clone());
    let gather = move || {
        let subjects = earlier.map_or_else(|| subjects(&node, &overview, epoch).map(Arc::new), Ok)?;
        anyhow::Ok((subjects, ledger(&node, &overview, epoch)))
    };
    let (subjects, ledger) = spawn_blocking(gather).await??;
    work.subjects = Some(Arc::clone(&subjects));
    let voters: Vec<_> = subjects.iter().filter(|(_, one)| one.votes).map(|(index, _)| *index).collect();
    let own: BTreeSet<_> = subjects.keys().copied().collect();
    let inquiry = Inquiry {
        beacon: &view.beacon,
        epoch,
        slots_per_epoch: known.clock.rules().network.slots_per_epoch(),
        voters: &voters,
        own: &own,
        proposers: &ledger.proposers(),
        turn: || turn(view, known),
    };
    let mut failures = Vec::new();
    for source in view.beacon.reward_sources()? {
        let error = if is_whole {
            match inquiry.ask(&source, work.blocks.as_ref()).await {
                Ok(findings) => {
                    let books = known.rewards.clone();
                    let write = move || books.write(epoch, &Account::of(&subjects, &findings, &ledger));
                    return spawn_blocking(write).await?.context("its file cannot be written");
                }
                Err(error) => error,
            }
        } else {
            let Err(error) = inquiry.blocks(&source).await.map(|blocks| work.blocks = Some(blocks)) else {
                return Ok(());
            };
            error
        };
        failures.push(format!("{}: {error:#}", source.name()));
    }
    Err(anyhow!("no beacon node can tell: {}", failures.join("; ")))
}

/// This node's validators that were active by an epoch. Blocks.
fn subjects(known: &Known, overview: &Overview, epoch: Epoch) -> anyhow::Result<Subjects> {
    anyhow::ensure!(
        overview.status().unknown_validators == 0,
        "no beacon node has told about every validator yet"
    );
    let (set, statuses) = (known.registry.set(), overview.beacon_statuses());
    let mut subjects = BTreeMap::new();
    for row in set.validators().values().filter(|row| !row.liquidated && known.selection.contains(&set, row))
    {
        let Some(validator) = statuses.get(&row.key).filter(|one| one.activation_epoch <= epoch) else {
            continue;
        };
        // A slashed validator goes on paying for missed attestations until it can be withdrawn.
        let votes = epoch < validator.exit_epoch || validator.status == ValidatorStatus::ExitedSlashed;
        subjects.insert(validator.index, Subject { row: Arc::clone(row), votes });
    }
    Ok(subjects)
}

/// Blocks.
fn ledger(known: &Known, overview: &Overview, epoch: Epoch) -> Ledger {
    let (network, mut ledger) = (&known.clock.rules().network, Ledger::default());
    let first = network.first_slot(epoch);
    for slot in
        (first.get().saturating_sub(1)..first.get().saturating_add(network.slots_per_epoch())).map(Slot)
    {
        // What was earned is worth knowing without its causes.
        ledger.take(&overview.duties(slot).unwrap_or_default(), slot >= first);
    }
    ledger
}

/// Drops the accounts of a branch that has lost, so that they are made again, and marks those that are final.
pub(super) async fn review(beacon: &BeaconNodes, books: &Books, slots_per_epoch: u64) -> anyhow::Result<()> {
    if books.open_epochs().is_empty() {
        return Ok(());
    }
    let finalized = beacon.finality().await?.finalized.epoch;
    // The node that duties trust most says which branch counts.
    let source = beacon.reward_sources()?.pop().context("no beacon node")?;
    let is_final = |epoch: &Epoch| epoch.get().saturating_add(REWARDS_DELAY) <= finalized.get();
    let (settled, open): (Vec<_>, Vec<_>) = books.open_epochs().into_iter().rev().partition(is_final);
    for (epochs, is_final) in [(open, false), (settled, true)] {
        for epoch in epochs.into_iter().take(REVIEWED) {
            let Ok(closing) = inquiry::closing(&source, epoch, slots_per_epoch).await else { continue };
            if blocking(books, move |books| books.closing(epoch)).await.ok() != Some(closing) {
                blocking(books, move |books| books.remove(epoch)).await?;
                books.lacks(epoch, "the chain was reorganised since it was asked for".to_owned());
            } else if is_final {
                blocking(books, move |books| books.make_final(epoch)).await?;
            } else {
                // Older ones depend on its ancestors, and are compared when they become final.
                break;
            }
        }
    }
    Ok(())
}

async fn blocking<T: Send + 'static>(
    books: &Books,
    work: impl FnOnce(&Books) -> std::io::Result<T> + Send + 'static,
) -> anyhow::Result<T> {
    let books = books.clone();
    Ok(spawn_blocking(move || work(&books)).await??)
}
