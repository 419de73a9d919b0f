//! Schedules and rechecks epoch records.
//!
//! **Bound**: an epoch is tried [`ATTEMPTS`] times, and not after [`LOOK_BACK`] epochs: old states cost a
//! beacon node minutes, if it has them.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use anyhow::Context;
use beacon::BeaconNodes;
use tokio::task::spawn_blocking;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;
use types::{Epoch, Slot, ValidatorIndex};

use crate::account::{ROSTER_CHANGED, claims};
use crate::branch::{self, Branch};
use crate::entry::EpochRecord;
use crate::findings::{BlockFindings, Findings, FirstBlocks, reason};
use crate::inquiry::{EpochQuery, NEEDED_LOOK_BACK, first_slot};
use crate::ledger::Ledger;
use crate::pace::{DutyClock, Pace};
use crate::payments::{Outcomes, Payments};
use crate::roster::{CountedValidator, History, StatusLookup, Statuses};
use crate::{Books, Host, REWARDS_DELAY};

const LOOK_BACK: u64 = 8;
/// Attempts per epoch; backoff is 2, 4, 8... slots.
const ATTEMPTS: u32 = 6;
/// Attempts for an epoch whose record lacks only some parts.
const ATTEMPTS_FOR_GAPS: u32 = 3;
/// Non-final epochs checked against the chain in one pass.
const REVIEWED: usize = 32;
/// Most epochs (18 days) that wait for the registry; older ones become final as is.
const UNREAD_KEPT: usize = 4_096;

/// Records rewards until shutdown.
///
/// # Errors
/// None: no failure here ends the node.
pub async fn run(host: Arc<dyn Host>, books: Books, stop: CancellationToken) -> anyhow::Result<()> {
    if let Some(Err(error)) = stop.run_until_cancelled(blocking(&books, Books::list)).await {
        tracing::warn!(%error, "cannot read the rewards directory: check the `rewards` subdirectory of the data directory");
    }
    if books.is_kept() {
        stop.run_until_cancelled(Box::pin(record_rewards(&host, &books))).await;
    }
    stop.cancelled().await;
    Ok(())
}

async fn record_rewards(host: &Arc<dyn Host>, books: &Books) {
    let (network, calendar) = (host.network(), HostClock(&**host));
    let pace = Pace::new(&calendar, network.slot_millis(), network.slots_per_epoch(), host.has_duties());
    let mut keeper = Recorder {
        host,
        books,
        pace: &pace,
        statuses: Statuses::default(),
        first_blocks: FirstBlocks::default(),
        unread: BTreeMap::new(),
    };
    // Lag one slot, so that an epoch's closing block has a successor.
    let epoch_now = || network.epoch_of(host.slot().saturating_sub(1)).get();
    let mut work = BTreeMap::<Epoch, EpochProgress>::new();
    let (mut first, mut seen, mut has_failed) = (books.first(), None, false);
    loop {
        sleep(network.times().rewards_pause()).await;
        pace.wait_for_window().await;
        if !host.is_ready() {
            continue;
        }
        if let Err(error) = Box::pin(keeper.correct_outdated(&mut work)).await {
            tracing::debug!(%error, "cannot check stored rewards against the registry");
        }
        let now = epoch_now();
        let newest = now.saturating_sub(REWARDS_DELAY);
        // A new node does not fetch earlier epochs.
        let oldest = Epoch(newest.saturating_sub(LOOK_BACK)).max(*first.get_or_insert(Epoch(newest)));
        // The registry does not know whom to count under a retired contract.
        let oldest =
            books.days.retired_until.map_or(oldest, |last| oldest.max(Epoch(last).saturating_add(1)));
        work.retain(|epoch, _| *epoch >= oldest);
        let is_untried = |epoch| !books.has(epoch) && work.get(&epoch).is_none_or(|it| it.attempts[1].0 == 0);
        let epochs = epochs_by_urgency(oldest, now, is_untried);
        for epoch in epochs {
            // The backlog must not delay the next epoch.
            if epoch.get() < newest && epoch_now() != now {
                break;
            }
            if books.has(epoch) && !work.contains_key(&epoch) {
                continue;
            }
            let (open, age) =
                (work.entry(epoch).or_default(), (now - epoch.get()).checked_sub(REWARDS_DELAY));
            if !open.is_due(age.is_some(), host.slot()) {
                continue;
            }
            let attempt = Box::pin(keeper.record_epoch(epoch, age, open)).await;
            let (made, next) = &mut open.attempts[usize::from(age.is_some())];
            (*made, *next) = (*made + 1, host.slot().saturating_add(2 << *made));
            let made = *made;
            match attempt {
                Ok(()) if age.is_none() => {}
                Err(error) if age.is_none() => {
                    tracing::debug!(%epoch, %error, "block rewards are not known yet");
                }
                Err(error) if !books.has(epoch) => {
                    let why = reason(&error);
                    if made == ATTEMPTS && !std::mem::replace(&mut has_failed, true) {
                        tracing::warn!(%epoch, why, "cannot fetch rewards: see REWARDS.md for the states that a beacon node must keep; duties continue");
                    }
                    tracing::debug!(%epoch, why, "rewards are not known yet");
                    books.note_missing(epoch, why);
                }
                Ok(()) | Err(_) => {
                    has_failed = false;
                    if made >= ATTEMPTS_FOR_GAPS || !open.findings.as_ref().is_some_and(Findings::has_gaps) {
                        work.remove(&epoch);
                    }
                }
            }
        }
        let before = seen.replace(now);
        if before != Some(now) {
            let held = work.keys().chain(keeper.unread.keys()).copied().collect();
            if let Err(error) = review(host.beacon(), books, &pace, network.slots_per_epoch(), &held).await {
                tracing::debug!(%error, "cannot check stored rewards against the chain");
            }
            let due = books
                .claimed_epochs()
                .into_iter()
                .filter(|epoch| epoch.get() < newest && !work.contains_key(epoch));
            let (due, history) = (due.collect(), host.history().ok());
            let payments = keeper.payments();
            if let Err(error) =
                Box::pin(payments.catch_up(books, due, history.as_ref(), Epoch(now), before.is_none())).await
            {
                tracing::debug!(%error, "cannot enter late payments");
            }
        }
    }
}

/// Orders the epochs in `oldest..now` newest first, as beacon nodes surely have those states. But an untried
/// epoch goes first if this is its last chance to be requested from a beacon node that duties need.
fn epochs_by_urgency(oldest: Epoch, now: u64, is_untried: impl Fn(Epoch) -> bool) -> Vec<Epoch> {
    let mut epochs: Vec<_> = (oldest.get()..now).rev().map(Epoch).collect();
    epochs
        .sort_by_key(|epoch| !(now - epoch.get() == REWARDS_DELAY + NEEDED_LOOK_BACK && is_untried(*epoch)));
    epochs
}

/// Progress on a missing or incomplete epoch record.
#[derive(Default)]
struct EpochProgress {
    /// (Attempts made, slot of the next): for blocks only, and for all.
    attempts: [(u32, Slot); 2],
    subjects: BTreeMap<ValidatorIndex, CountedValidator>,
    /// Copied early: the node forgets them before the epoch is read.
    proposers: BTreeMap<Slot, ValidatorIndex>,
    blocks: Option<BlockFindings>,
    findings: Option<Findings>,
    received: Outcomes,
}

impl EpochProgress {
    fn is_due(&self, is_whole: bool, now: Slot) -> bool {
        let (made, next) = self.attempts[usize::from(is_whole)];
        made < ATTEMPTS && next <= now && (is_whole || self.blocks.is_none())
    }
}

/// The node whose duties are not to be delayed.
struct HostClock<'a>(&'a dyn Host);

impl DutyClock for HostClock<'_> {
    fn now(&self) -> u64 {
        self.0.now()
    }

    fn may_propose(&self, slot: Slot) -> bool {
        self.0.is_ready() && self.0.proposes(slot) != Some(false)
    }
}

struct Recorder<'a> {
    host: &'a Arc<dyn Host>,
    books: &'a Books,
    pace: &'a Pace<'a>,
    statuses: Statuses,
    first_blocks: FirstBlocks,
    /// Epochs recorded before the registry had reached their end, with the slots that it had not read.
    unread: BTreeMap<Epoch, Range<Slot>>,
}

impl Recorder<'_> {
    /// Writes the record of an epoch `age` epochs older than the newest available. If `age` is `None`, only
    /// fetches its block rewards.
    async fn record_epoch(
        &mut self,
        epoch: Epoch,
        age: Option<u64>,
        work: &mut EpochProgress,
    ) -> anyhow::Result<()> {
        let (history, ledger) = self.gather(epoch, work).await?;
        let (beacon, times, subjects) = (self.host.beacon(), self.host.times(), &work.subjects);
        let voters: Vec<_> = subjects.iter().filter(|(_, one)| one.votes).map(|(index, _)| *index).collect();
        let own: BTreeSet<_> = subjects.keys().copied().collect();
        let proposers = work.proposers.iter().map(|(slot, index)| (*slot, own.get(index).copied()));
        let proposers = proposers.chain(ledger.proposers()).collect();
        let (slots_per_epoch, pace) = (times.slots_per_epoch, self.pace);
        let inquiry = EpochQuery {
            epoch,
            slots_per_epoch,
            voters: &voters,
            own: &own,
            proposers: &proposers,
            pace,
            first_blocks: &self.first_blocks,
        };
        let claims = |blocks: &BlockFindings| {
            claims(subjects, blocks, &ledger, |owner, slot| history.owed(times, owner, slot))
        };
        let Some(age) = age else {
            let mut claims = claims(work.blocks.insert(inquiry.blocks(beacon).await?));
            // Look up now, while the execution client has the states. Bids need later blocks.
            claims.retain(|claim| claim.payload.is_some_and(|payload| !payload.may_be_withheld()));
            self.payments().look_up(&claims, &mut work.received).await;
            return Ok(());
        };
        let mut findings = inquiry.findings(beacon, age, work.blocks.as_ref()).await?;
        if let Some(earlier) = &work.findings {
            findings = findings.merged_with(earlier);
        }
        if let Some(why) = &findings.blocks.missed_unknown {
            tracing::debug!(%epoch, why, "an empty slot's proposer is not known, so the estimated loss may be too low");
        }
        let claims = claims(&findings.blocks);
        self.payments().look_up(&claims, &mut work.received).await;
        let mut account = EpochRecord::of(subjects, &findings, &ledger);
        claims.into_iter().for_each(|claim| account.add_claim(claim));
        work.received.iter().for_each(|(root, outcome)| account.record_payment(*root, outcome));
        let books = self.books.clone();
        spawn_blocking(move || books.write(epoch, &account))
            .await?
            .context("cannot write the epoch's rewards file")?;
        (work.blocks, work.findings) = (Some(findings.blocks.clone()), Some(findings));
        let unread = history.first_unread_slot(times)..first_slot(epoch, 1, slots_per_epoch);
        if !unread.is_empty() {
            self.unread.entry(epoch).or_insert(unread);
        }
        if self.unread.len() > UNREAD_KEPT {
            self.unread.pop_first();
        }
        Ok(())
    }

    /// Corrects a record whose validator set was outdated, or drops it if it can be fetched again. Waiting
    /// for the registry instead would lose the epochs of every execution client outage.
    async fn correct_outdated(&mut self, work: &mut BTreeMap<Epoch, EpochProgress>) -> anyhow::Result<()> {
        let Some(end) = self.unread.values().next().map(|slots| slots.end) else { return Ok(()) };
        let (host, times, history) = (Arc::clone(self.host), self.host.times(), self.host.history()?);
        let reached = history.first_unread_slot(times);
        if reached < end {
            return Ok(());
        }
        let changes =
            spawn_blocking(move || history.change_slots(times, |row| host.is_selected(&history.set, row)))
                .await?;
        let now = self.host.network().epoch_of(self.host.slot());
        while let Some((&epoch, slots)) = self.unread.first_key_value().filter(|(_, it)| it.end <= reached) {
            if !self.books.has(epoch) || !changes.iter().any(|slot| slots.contains(slot)) {
                self.unread.remove(&epoch);
                continue;
            }
            if now < epoch.saturating_add(REWARDS_DELAY + NEEDED_LOOK_BACK) {
                blocking(self.books, move |books| books.remove(epoch)).await?;
                self.books.note_missing(epoch, ROSTER_CHANGED.to_owned());
            } else {
                let (mut found, books) = (EpochProgress::default(), self.books.clone());
                let (_, ledger) = self.gather(epoch, &mut found).await?;
                let correct =
                    move |account: &mut EpochRecord| account.correct_validators(&found.subjects, &ledger);
                spawn_blocking(move || books.amend(epoch, correct)).await??;
            }
            work.remove(&epoch);
            self.unread.remove(&epoch);
            // One at a time, so that a long outage does not hold up the next epoch.
            break;
        }
        Ok(())
    }

    /// Collects the node's own data on an epoch. The registry lags the chain, so each attempt may find more
    /// validators.
    async fn gather(&mut self, epoch: Epoch, work: &mut EpochProgress) -> anyhow::Result<(History, Ledger)> {
        let (host, times) = (Arc::clone(self.host), self.host.times());
        let [first, end] = [0, 1].map(|later| first_slot(epoch, later, times.slots_per_epoch));
        let slots = (first.get()..end.get()).map(Slot);
        work.proposers.extend(slots.filter_map(|slot| Some((slot, host.proposer(slot)?))));
        // Reading the ledger takes its lock.
        self.pace.wait_for_window().await;
        let read = move || {
            let history = host.history()?;
            let candidates = history.subjects(times, epoch, |row| host.is_selected(&history.set, row));
            anyhow::Ok((history, candidates, read_ledger(&*host, first, end)))
        };
        let (history, candidates, ledger) = spawn_blocking(read).await??;
        let (host, pace) = (self.host, self.pace);
        let now = host.network().epoch_of(host.slot());
        let asking = StatusLookup { beacon: host.beacon(), pace, known: host.statuses(), now };
        work.subjects.extend(self.statuses.counted(asking, candidates, epoch).await?);
        Ok((history, ledger))
    }

    fn payments(&self) -> Payments<'_> {
        let (beacon, urls) = (self.host.beacon(), self.host.execution_urls());
        Payments { beacon, urls, times: self.host.times(), pace: self.pace }
    }
}

fn read_ledger(host: &dyn Host, first: Slot, end: Slot) -> Ledger {
    let mut ledger = Ledger::of(first..end);
    for slot in (first.get().saturating_sub(1)..end.get()).map(Slot) {
        ledger.add_records(&host.duties(slot), host.network().fork_at(slot));
    }
    for slot in (first.get()..end.get()).map(Slot) {
        ledger.add_waiting(slot, &host.waiting_duties(slot));
    }
    ledger
}

/// Drops the records of reorged epochs, so that they are fetched again, and finalizes the others when due,
/// unless `held`.
pub(crate) async fn review(
    beacon: &BeaconNodes,
    books: &Books,
    pace: &Pace<'_>,
    slots_per_epoch: u64,
    held: &BTreeSet<Epoch>,
) -> anyhow::Result<()> {
    if books.open_epochs().is_empty() {
        return Ok(());
    }
    // Reorgs are detected even while finality is unavailable.
    let finalized = beacon.finality().await.ok().map(|finality| finality.finalized);
    let settling = |epoch: Epoch| finalized.filter(|it| epoch.saturating_add(REWARDS_DELAY) <= it.epoch);
    let (settled, open): (Vec<_>, Vec<_>) =
        books.open_epochs().into_iter().rev().partition(|epoch| settling(*epoch).is_some());
    // Check each epoch: a newer record may date from after the reorg.
    for epoch in open.into_iter().take(REVIEWED).chain(settled.into_iter().take(REVIEWED)) {
        pace.wait_for_window().await;
        let end = first_slot(epoch, REWARDS_DELAY, slots_per_epoch);
        let Ok(Branch { last, sources }) = branch::trusted(beacon, end).await else { continue };
        // A brief disk error must not drop an epoch that cannot be fetched again.
        let Ok(closing) = blocking(books, move |books| books.closing(epoch)).await else { continue };
        if closing != Some(last) {
            blocking(books, move |books| books.remove(epoch)).await?;
            books.note_missing(epoch, "a reorg happened after the rewards were fetched".to_owned());
        // The checkpoint may come from another branch.
        } else if let Some((checkpoint, source)) = settling(epoch).zip(sources.last())
            && !held.contains(&epoch)
            && branch::is_finalized_by(source, checkpoint.root, last, end).await
        {
            blocking(books, move |books| books.make_final(epoch)).await?;
        }
    }
    Ok(())
}

pub(crate) async fn blocking<T: Send + 'static>(
    books: &Books,
    work: impl FnOnce(&Books) -> std::io::Result<T> + Send + 'static,
) -> anyhow::Result<T> {
    let books = books.clone();
    Ok(spawn_blocking(move || work(&books)).await??)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_untried_epoch_goes_first_before_it_is_too_old() {
        let order = |is_untried| epochs_by_urgency(Epoch(2), 6, |_| is_untried);
        assert_eq!([false, true].map(order), [[5, 4, 3, 2].map(Epoch), [3, 5, 4, 2].map(Epoch)]);
    }
}
