//! When the accounts are made and looked over.
//!
//! **Bound**: an epoch is tried [`ATTEMPTS`] times, and not after [`LOOK_BACK`] epochs: old states cost a beacon node minutes, if it has them.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use beacon::BeaconNodes;
use tokio::task::spawn_blocking;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;
use types::{Epoch, Slot, ValidatorIndex};

use crate::account::{CHANGED, claims};
use crate::branch::{self, Branch};
use crate::entry::Account;
use crate::findings::{Blocks, Findings, FirstBlocks, reason};
use crate::inquiry::{Inquiry, NEEDED_LOOK_BACK, first_slot};
use crate::ledger::Ledger;
use crate::pace::{Calendar, Pace};
use crate::payments::{Outcomes, Payments};
use crate::roster::{Asking, History, Statuses, Subject};
use crate::{Books, Host, REWARDS_DELAY};

const LOOK_BACK: u64 = 8;
/// The pauses between them are 2, 4, 8 and so on slots.
const ATTEMPTS: u32 = 6;
/// Of those, so many are made for an account that lacks only some parts.
const ATTEMPTS_FOR_GAPS: u32 = 3;
/// Open epochs that are compared with the chain at one time.
const REVIEWED: usize = 32;
/// Accounts that wait for the registry, 18 days of them; an older one becomes final as it is.
const UNREAD_KEPT: usize = 4_096;

/// Keeps the books until the node stops.
///
/// # Errors
/// None: no failure here ends the node.
pub async fn run(host: Arc<dyn Host>, books: Books, stop: CancellationToken) -> anyhow::Result<()> {
    if let Some(Err(error)) = stop.run_until_cancelled(blocking(&books, Books::list)).await {
        tracing::warn!(%error, "cannot read the rewards directory: check the `rewards` subdirectory of the data directory");
    }
    if books.is_kept() {
        stop.run_until_cancelled(Box::pin(keep(&host, &books))).await;
    }
    stop.cancelled().await;
    Ok(())
}

async fn keep(host: &Arc<dyn Host>, books: &Books) {
    let (network, calendar) = (host.network(), Duties(&**host));
    let pace = Pace::new(&calendar, network.slot_millis(), network.slots_per_epoch(), host.has_duties());
    let mut keeper = Keeper {
        host,
        books,
        pace: &pace,
        statuses: Statuses::default(),
        first_blocks: FirstBlocks::default(),
        unread: BTreeMap::new(),
    };
    // A slot later, so that the block which closes an epoch has a successor.
    let epoch_now = || network.epoch_of(host.slot().saturating_sub(1)).get();
    let mut work = BTreeMap::<Epoch, Work>::new();
    let (mut first, mut seen, mut has_failed) = (books.first(), None, false);
    loop {
        sleep(Duration::from_millis(network.slot_millis() / 2)).await;
        pace.turn().await;
        if !host.is_ready() {
            continue;
        }
        if let Err(error) = Box::pin(keeper.correct_outdated(&mut work)).await {
            tracing::debug!(%error, "cannot check stored rewards against the registry");
        }
        let now = epoch_now();
        let newest = now.saturating_sub(REWARDS_DELAY);
        // A new node does not ask for the time before it.
        let oldest = Epoch(newest.saturating_sub(LOOK_BACK)).max(*first.get_or_insert(Epoch(newest)));
        work.retain(|epoch, _| *epoch >= oldest);
        let is_untried = |epoch| !books.has(epoch) && work.get(&epoch).is_none_or(|it| it.attempts[1].0 == 0);
        let epochs = by_urgency(oldest, now, is_untried);
        for epoch in epochs {
            // What is left over must not hold up the next epoch.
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
            let attempt = Box::pin(keeper.reckon(epoch, age, open)).await;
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
                    books.lacks(epoch, why);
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

/// The epochs from `oldest` to the one before `now`. The newest come first, whose states the nodes are sure to have. But one that a slow round or a
/// restart has left untried goes before them in its last epoch of being asked of a node that duties need.
fn by_urgency(oldest: Epoch, now: u64, is_untried: impl Fn(Epoch) -> bool) -> Vec<Epoch> {
    let mut epochs: Vec<_> = (oldest.get()..now).rev().map(Epoch).collect();
    epochs
        .sort_by_key(|epoch| !(now - epoch.get() == REWARDS_DELAY + NEEDED_LOOK_BACK && is_untried(*epoch)));
    epochs
}

/// An epoch that has no account yet, or one with gaps.
#[derive(Default)]
struct Work {
    /// How many were made, and the slot of the next: for the blocks alone, and for all.
    attempts: [(u32, Slot); 2],
    subjects: BTreeMap<ValidatorIndex, Subject>,
    /// As the node knew them: it forgets them sooner than the epoch is read.
    proposers: BTreeMap<Slot, ValidatorIndex>,
    blocks: Option<Blocks>,
    findings: Option<Findings>,
    received: Outcomes,
}

impl Work {
    fn is_due(&self, is_whole: bool, now: Slot) -> bool {
        let (made, next) = self.attempts[usize::from(is_whole)];
        made < ATTEMPTS && next <= now && (is_whole || self.blocks.is_none())
    }
}

/// The node whose duties are not to be delayed.
struct Duties<'a>(&'a dyn Host);

impl Calendar for Duties<'_> {
    fn now(&self) -> u64 {
        self.0.now()
    }

    fn may_propose(&self, slot: Slot) -> bool {
        self.0.is_ready() && self.0.proposes(slot) != Some(false)
    }
}

struct Keeper<'a> {
    host: &'a Arc<dyn Host>,
    books: &'a Books,
    pace: &'a Pace<'a>,
    statuses: Statuses,
    first_blocks: FirstBlocks,
    /// The accounts that were made before the registry had reached their epoch's end, with the slots that it lacked.
    unread: BTreeMap<Epoch, Range<Slot>>,
}

impl Keeper<'_> {
    /// Writes the account of an epoch that is `age` epochs older than the newest that can be known; of a later one, only learns about its blocks.
    async fn reckon(&mut self, epoch: Epoch, age: Option<u64>, work: &mut Work) -> anyhow::Result<()> {
        let (history, ledger) = self.gather(epoch, work).await?;
        let (beacon, times, subjects) = (self.host.beacon(), self.host.times(), &work.subjects);
        let voters: Vec<_> = subjects.iter().filter(|(_, one)| one.votes).map(|(index, _)| *index).collect();
        let own: BTreeSet<_> = subjects.keys().copied().collect();
        let proposers = work.proposers.iter().map(|(slot, index)| (*slot, own.get(index).copied()));
        let proposers = proposers.chain(ledger.proposers()).collect();
        let (slots_per_epoch, pace) = (times.slots_per_epoch, self.pace);
        let inquiry = Inquiry {
            epoch,
            slots_per_epoch,
            voters: &voters,
            own: &own,
            proposers: &proposers,
            pace,
            first_blocks: &self.first_blocks,
        };
        let claims = |blocks: &Blocks| {
            claims(subjects, blocks, &ledger, |owner, slot| history.owed(times, owner, slot))
        };
        let Some(age) = age else {
            let mut claims = claims(work.blocks.insert(inquiry.blocks(beacon).await?));
            // While the execution client has the states. What a bid paid depends on later blocks.
            claims.retain(|claim| claim.payload.is_some_and(|payload| !payload.may_be_withheld()));
            self.payments().look_up(&claims, &mut work.received).await;
            return Ok(());
        };
        let mut findings = inquiry.findings(beacon, age, work.blocks.as_ref()).await?;
        if let Some(earlier) = &work.findings {
            findings = findings.or(earlier);
        }
        if let Some(why) = &findings.blocks.missed_unknown {
            tracing::debug!(%epoch, why, "an empty slot's proposer is not known, so the estimated loss may be too low");
        }
        let claims = claims(&findings.blocks);
        self.payments().look_up(&claims, &mut work.received).await;
        let mut account = Account::of(subjects, &findings, &ledger);
        claims.into_iter().for_each(|claim| account.claim(claim));
        work.received.iter().for_each(|(root, outcome)| account.settle(*root, outcome));
        let books = self.books.clone();
        spawn_blocking(move || books.write(epoch, &account))
            .await?
            .context("cannot write the epoch's rewards file")?;
        (work.blocks, work.findings) = (Some(findings.blocks.clone()), Some(findings));
        let unread = history.first_unread(times)..first_slot(epoch, 1, slots_per_epoch);
        if !unread.is_empty() {
            self.unread.entry(epoch).or_insert(unread);
        }
        if self.unread.len() > UNREAD_KEPT {
            self.unread.pop_first();
        }
        Ok(())
    }

    /// Corrects an account whose validators turn out to have been others; only one that can be made again is dropped. Waiting for the
    /// registry instead would lose the epochs of every outage of the execution client.
    async fn correct_outdated(&mut self, work: &mut BTreeMap<Epoch, Work>) -> anyhow::Result<()> {
        let Some(end) = self.unread.values().next().map(|slots| slots.end) else { return Ok(()) };
        let (host, times, history) = (Arc::clone(self.host), self.host.times(), self.host.history()?);
        let reached = history.first_unread(times);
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
                self.books.lacks(epoch, CHANGED.to_owned());
            } else {
                let (mut found, books) = (Work::default(), self.books.clone());
                let (_, ledger) = self.gather(epoch, &mut found).await?;
                let correct = move |account: &mut Account| account.correct(&found.subjects, &ledger);
                spawn_blocking(move || books.amend(epoch, correct)).await??;
            }
            work.remove(&epoch);
            self.unread.remove(&epoch);
            // One at a time, so that a long outage does not hold up the next epoch.
            break;
        }
        Ok(())
    }

    /// What the node itself knows of an epoch. The registry is some blocks behind the chain, so each attempt may find more validators.
    async fn gather(&mut self, epoch: Epoch, work: &mut Work) -> anyhow::Result<(History, Ledger)> {
        let (host, times) = (Arc::clone(self.host), self.host.times());
        let [first, end] = [0, 1].map(|later| first_slot(epoch, later, times.slots_per_epoch));
        let slots = (first.get()..end.get()).map(Slot);
        work.proposers.extend(slots.filter_map(|slot| Some((slot, host.proposer(slot)?))));
        // Reading the ledger takes its lock.
        self.pace.turn().await;
        let read = move || {
            let history = host.history()?;
            let candidates = history.subjects(times, epoch, |row| host.is_selected(&history.set, row));
            anyhow::Ok((history, candidates, ledger(&*host, first, end)))
        };
        let (history, candidates, ledger) = spawn_blocking(read).await??;
        let (host, pace) = (self.host, self.pace);
        let now = host.network().epoch_of(host.slot());
        let asking = Asking { beacon: host.beacon(), pace, known: host.statuses(), now };
        work.subjects.extend(self.statuses.counted(asking, candidates, epoch).await?);
        Ok((history, ledger))
    }

    fn payments(&self) -> Payments<'_> {
        let (beacon, urls) = (self.host.beacon(), self.host.execution_urls());
        Payments { beacon, urls, times: self.host.times(), pace: self.pace }
    }
}

/// Blocks.
fn ledger(host: &dyn Host, first: Slot, end: Slot) -> Ledger {
    let mut ledger = Ledger::of(first..end);
    for slot in (first.get().saturating_sub(1)..end.get()).map(Slot) {
        ledger.take(&host.duties(slot), host.network().fork_at(slot));
    }
    for slot in (first.get()..end.get()).map(Slot) {
        ledger.take_waiting(slot, &host.waiting_duties(slot));
    }
    ledger
}

/// Drops the accounts of a branch that has lost, so that they are made again, and marks those that are final, unless they are `held`.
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
        // A disk that fails for a moment must not cost an epoch that no beacon node can tell again.
        let Ok(closing) = blocking(books, move |books| books.closing(epoch)).await else { continue };
        if closing != Some(last) {
            blocking(books, move |books| books.remove(epoch)).await?;
            books.lacks(epoch, "a reorg happened after the rewards were fetched".to_owned());
        // The checkpoint may be another node's, on another branch.
        } else if let Some((checkpoint, source)) = settling(epoch).zip(sources.last())
            && !held.contains(&epoch)
            && branch::settles(source, checkpoint.root, last, end).await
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
        let order = |is_untried| by_urgency(Epoch(2), 6, |_| is_untried);
        assert_eq!([false, true].map(order), [[5, 4, 3, 2].map(Epoch), [3, 5, 4, 2].map(Epoch)]);
    }
}
