//! When the accounts are made and looked over.
//!
//! **Bound**: an epoch is tried [`ATTEMPTS`] times, and not after [`LOOK_BACK`] epochs: old states cost a beacon node minutes, if it has them.
//! One that duties need is not asked after [`NEEDED_LOOK_BACK`].

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, anyhow};
use api::REWARDS_DELAY;
use beacon::{BeaconNodes, RewardSource, ValidatorStatus};
use operator::Overview;
use tokio::task::spawn_blocking;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;
use types::text::printable;
use types::{Epoch, Root, Slot, ValidatorIndex};

use crate::rewards::Books;
use crate::rewards::account::{Account, Ledger, Subject};
use crate::rewards::branch::{self, Branch};
use crate::rewards::inquiry::{Blocks, Findings, Inquiry, first_slot};
use crate::rewards::pace::{Calendar, Pace};
use crate::view::{Known, View};

const LOOK_BACK: u64 = 8;
const NEEDED_LOOK_BACK: u64 = 1;
/// The pauses between them are 2, 4, 8 and so on slots.
const ATTEMPTS: u32 = 6;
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
        tracing::warn!(%error, "cannot read the rewards directory: check the `rewards` subdirectory of the data directory");
    }
    let (calendar, has_duties) = (Duties { view, known }, !known.selection.is_observer());
    let pace = Pace::new(&calendar, network.slot_millis(), network.slots_per_epoch(), has_duties);
    // A slot later, so that the block which closes an epoch has a successor.
    let epoch_now = || network.epoch_of(clock.slot().saturating_sub(1)).get();
    let mut work = BTreeMap::<Epoch, Work>::new();
    let (mut first, mut seen, mut has_failed) = (books.first(), None, false);
    loop {
        sleep(Duration::from_millis(network.slot_millis() / 2)).await;
        pace.turn().await;
        let now = epoch_now();
        let Some((overview, newest)) = view.overview.load_full().zip(now.checked_sub(REWARDS_DELAY)) else {
            continue;
        };
        if seen.replace(newest) != Some(newest)
            && let Err(error) = review(&view.beacon, books, &pace, network.slots_per_epoch()).await
        {
            tracing::debug!(%error, "cannot check stored rewards against the chain");
        }
        // A new node does not ask for the time before it.
        let oldest = Epoch(newest.saturating_sub(LOOK_BACK)).max(*first.get_or_insert(Epoch(newest)));
        work.retain(|epoch, _| *epoch >= oldest);
        // The newest first, whose states the nodes are sure to have; of the previous epoch only the blocks can be asked for.
        for epoch in (oldest.get()..now).rev().map(Epoch).filter(|epoch| !books.has(*epoch)) {
            // What is left over must not hold up the next epoch.
            if epoch.get() < newest && epoch_now() != now {
                break;
            }
            let (open, is_whole) = (work.entry(epoch).or_default(), epoch.get() <= newest);
            if !open.is_due(is_whole, clock.slot()) {
                continue;
            }
            let attempt = reckon(&calendar, &pace, Arc::clone(&overview), epoch, newest, open).await;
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
                        tracing::warn!(%epoch, why, "cannot fetch rewards: see REWARDS.md for the states that a beacon node must keep; duties continue");
                    }
                    books.lacks(epoch, why);
                }
                Ok(()) => {}
                Err(error) => tracing::debug!(%epoch, %error, "block rewards are not known yet"),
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
    /// The slots that were known to be of other proposers then.
    foreign: BTreeSet<Slot>,
    blocks: Option<Blocks>,
}

type Subjects = BTreeMap<ValidatorIndex, Subject>;

impl Work {
    fn is_due(&self, is_whole: bool, now: Slot) -> bool {
        let (made, next) = self.attempts[usize::from(is_whole)];
        made < ATTEMPTS && next <= now && (is_whole || self.blocks.is_none())
    }
}

/// The node whose duties are not to be delayed.
struct Duties<'a> {
    view: &'a View,
    known: &'a Arc<Known>,
}

impl Calendar for Duties<'_> {
    fn now(&self) -> u64 {
        operator::unix_millis().saturating_sub(self.known.clock.start_of(Slot(0)))
    }

    fn may_propose(&self, slot: Slot) -> bool {
        self.view.overview.load().as_ref().is_some_and(|it| it.proposes(slot) != Some(false))
    }
}

/// Writes the account of an epoch; of one after the `newest` that can be known, only learns about its blocks.
async fn reckon(
    Duties { view, known }: &Duties<'_>,
    pace: &Pace<'_>,
    overview: Arc<Overview>,
    epoch: Epoch,
    newest: u64,
    work: &mut Work,
) -> anyhow::Result<()> {
    let slots_per_epoch = known.clock.rules().network.slots_per_epoch();
    // Reading the ledger takes its lock.
    pace.turn().await;
    let (node, earlier) = (Arc::clone(known), work.subjects.clone());
    let gather = move || {
        let subjects = earlier.map_or_else(|| subjects(&node, &overview, epoch).map(Arc::new), Ok)?;
        let slots = (0..slots_per_epoch).map(|n| first_slot(epoch, 0, slots_per_epoch).saturating_add(n));
        let foreign: Vec<_> = slots.filter(|slot| overview.proposes(*slot) == Some(false)).collect();
        anyhow::Ok((subjects, foreign, ledger(&node, &overview, epoch)))
    };
    let (subjects, foreign, ledger) = spawn_blocking(gather).await??;
    work.subjects = Some(Arc::clone(&subjects));
    work.foreign.extend(foreign);
    let voters: Vec<_> = subjects.iter().filter(|(_, one)| one.votes).map(|(index, _)| *index).collect();
    let own: BTreeSet<_> = subjects.keys().copied().collect();
    let proposers = work.foreign.iter().map(|slot| (*slot, None)).chain(ledger.proposers()).collect();
    let inquiry = Inquiry { epoch, slots_per_epoch, voters: &voters, own: &own, proposers: &proposers, pace };
    let Some(age) = newest.checked_sub(epoch.get()) else {
        let ask = |source, last| {
            let inquiry = &inquiry;
            async move { inquiry.blocks(&source, last).await }
        };
        work.blocks = Some(of_any(&view.beacon, &inquiry, 1, 0, ask).await?);
        return Ok(());
    };
    let findings = findings(&view.beacon, &inquiry, age, work.blocks.as_ref()).await?;
    let books = known.rewards.clone();
    let write = move || books.write(epoch, &Account::of(&subjects, &findings, &ledger));
    spawn_blocking(write).await?.context("cannot write the epoch's rewards file")
}

/// All about an epoch that is `age` epochs older than the newest that can be known.
pub(super) async fn findings(
    beacon: &BeaconNodes,
    inquiry: &Inquiry<'_>,
    age: u64,
    earlier: Option<&Blocks>,
) -> anyhow::Result<Findings> {
    let ask = |source, closing| async move { inquiry.ask(&source, closing, earlier).await };
    of_any(beacon, inquiry, REWARDS_DELAY, age, ask).await
}

/// Asks one node after the other, of those that are on the trusted branch up to the epoch that is so many `later`.
async fn of_any<T, F: Future<Output = anyhow::Result<T>>>(
    beacon: &BeaconNodes,
    inquiry: &Inquiry<'_>,
    later: u64,
    age: u64,
    ask: impl Fn(RewardSource, Root) -> F,
) -> anyhow::Result<T> {
    inquiry.pace.turn().await;
    let end = first_slot(inquiry.epoch, later, inquiry.slots_per_epoch);
    let Branch { last, sources } = branch::trusted(beacon, end).await?;
    let mut failures = Vec::new();
    for source in sources {
        let name = source.name().clone();
        if age > NEEDED_LOOK_BACK && inquiry.pace.is_needed(&source) {
            failures.push(format!(
                "{name}: not queried for states this old, because duties depend on this beacon node"
            ));
            continue;
        }
        match ask(source, last).await {
            Ok(found) => return Ok(found),
            Err(error) => failures.push(format!("{name}: {error:#}")),
        }
    }
    Err(anyhow!("no beacon node has the data: {}", failures.join("; ")))
}

/// This node's validators that were active by an epoch. Blocks.
fn subjects(known: &Known, overview: &Overview, epoch: Epoch) -> anyhow::Result<Subjects> {
    anyhow::ensure!(
        overview.status().unknown_validators == 0,
        "beacon chain status not yet known for some validators"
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
        ledger.take(&overview.duties(slot).unwrap_or_default(), slot >= first, network.fork_at(slot));
    }
    for slot in (0..network.slots_per_epoch()).map(|place| first.saturating_add(place)) {
        ledger.take_waiting(slot, &overview.waiting_duties(slot));
    }
    ledger
}

/// Drops the accounts of a branch that has lost, so that they are made again, and marks those that are final.
pub(super) async fn review(
    beacon: &BeaconNodes,
    books: &Books,
    pace: &Pace<'_>,
    slots_per_epoch: u64,
) -> anyhow::Result<()> {
    if books.open_epochs().is_empty() {
        return Ok(());
    }
    // A reorganisation is noticed also while nobody tells what is final.
    let finalized = beacon.finality().await.ok().map(|finality| finality.finalized);
    let settling = |epoch: Epoch| finalized.filter(|it| epoch.saturating_add(REWARDS_DELAY) <= it.epoch);
    let (settled, open): (Vec<_>, Vec<_>) =
        books.open_epochs().into_iter().rev().partition(|epoch| settling(*epoch).is_some());
    // Each by itself: a newer account may have been made after the reorganisation.
    for epoch in open.into_iter().take(REVIEWED).chain(settled.into_iter().take(REVIEWED)) {
        pace.turn().await;
        let end = first_slot(epoch, REWARDS_DELAY, slots_per_epoch);
        let Ok(Branch { last, sources }) = branch::trusted(beacon, end).await else { continue };
        if blocking(books, move |books| books.closing(epoch)).await.ok() != Some(last) {
            blocking(books, move |books| books.remove(epoch)).await?;
            books.lacks(epoch, "a reorg happened after the rewards were fetched".to_owned());
        // The checkpoint may be another node's, on another branch.
        } else if let Some((checkpoint, source)) = settling(epoch).zip(sources.last())
            && branch::has(source, checkpoint.root).await
        {
            blocking(books, move |books| books.make_final(epoch)).await?;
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
