//! An estimate of the operator's score in SSV's Explorer, from the duty ledger (`deploy/manual/SCORE.md`).
//!
//! When an epoch is over, [`points`] counts its records, [`files`] adds that to the sums of its hour and its
//! day, and [`estimate`] weighs the sums. The files are all the state there is, so a restart goes on where
//! they end, and finds the duties that it missed. No duty waits for this.

mod estimate;
mod files;
mod points;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use journal::DutyRole;
use operator::Overview;
use tokio::task::spawn_blocking;
use types::{Epoch, OperatorId, Slot, ValidatorIndex};

use self::estimate::Roster;
use self::files::{DAYS, Files, HOURS};
use self::points::Sheet;
use crate::node::{Known, RunningNode};
use crate::tasks::accounting::operator_ids;

/// Slots after an epoch's end in which its last messages still count.
const SETTLING_SLOTS: u64 = 4;
/// Pause between requests for the proposers of slots that the node missed.
const REQUEST_PAUSE: Duration = Duration::from_millis(100);

struct Scorer {
    node: Arc<RunningNode>,
    known: Arc<Known>,
    files: Files,
    /// The first epoch that the files lack.
    next: Epoch,
    /// Validators counted in the previous epoch. If one of them has no duty record, this node was absent.
    counted: BTreeSet<u64>,
}

/// Keeps the estimate up to date until it is dropped. After a failure the next slot tries again.
pub(crate) async fn run(node: Arc<RunningNode>, known: Arc<Known>, data_dir: PathBuf) -> anyhow::Result<()> {
    let (files, clock) = (Files::in_data_dir(&data_dir), known.clock.clone());
    let stored = files.clone();
    let newest = spawn_blocking(move || stored.newest()).await?;
    let next = newest.as_ref().map_or(clock.epoch(), |sheet| Epoch(sheet.last_epoch).saturating_add(1));
    let counted = newest.map(|sheet| sheet.attesters().collect()).unwrap_or_default();
    let (mut scorer, mut is_shown) = (Scorer { node, known, files, next, counted }, false);
    loop {
        clock.sleep_to_mid_next_slot().await;
        if is_shown && !scorer.is_settled(scorer.next) {
            continue;
        }
        match scorer.update().await {
            Ok(is_done) => is_shown |= is_done,
            Err(error) => {
                tracing::warn!(%error, "cannot update the score: check the data directory's disk; duties continue");
            }
        }
    }
}

impl Scorer {
    fn slots(&self, epoch: Epoch) -> impl Iterator<Item = Slot> + use<> {
        let first = |epoch| self.known.clock.rules().network.first_slot(epoch).get();
        (first(epoch)..first(epoch.saturating_add(1))).map(Slot)
    }

    /// When an epoch began, in Unix seconds.
    fn epoch_start_time(&self, epoch: Epoch) -> u64 {
        self.known.clock.slot_start_ms(self.known.clock.rules().network.first_slot(epoch)) / 1_000
    }

    /// Checks the chain too: a fast clock must not count future epochs as missed.
    fn is_settled(&self, epoch: Epoch) -> bool {
        let head = self.node.beacon.status().nodes.iter().filter_map(|node| node.head_slot).max();
        let end = self.slots(epoch).last().unwrap_or_default();
        head >= Some(end) && self.known.clock.slot() > end.saturating_add(SETTLING_SLOTS)
    }

    /// Counts the settled epochs, and publishes the estimate. Returns `false` while the validators are not
    /// known.
    async fn update(&mut self) -> anyhow::Result<bool> {
        let overview = self.node.overview.load_full().filter(|overview| overview.status().duties_known);
        let Some((overview, own)) = overview.zip(self.known.operator()) else { return Ok(false) };
        let (roster, now) = (self.roster(&overview), self.known.clock.epoch());
        if roster.is_empty() {
            self.node.score.store(None);
            return Ok(false);
        }
        while self.epoch_start_time(self.next).saturating_add(DAYS.span()) < self.epoch_start_time(now) {
            self.next = self.next.saturating_add(1);
        }
        while self.is_settled(self.next) {
            // After a long stop, an hour of epochs is one write.
            let (time, mut epoch) = (self.epoch_start_time(self.next), self.next);
            let (mut sheet, mut counted) = (Sheet::of(epoch), self.counted.clone());
            while self.is_settled(epoch) && HOURS.number(self.epoch_start_time(epoch)) == HOURS.number(time) {
                counted.retain(|index| roster.contains_key(index));
                let more = self.count(&overview, own, epoch, &counted).await?;
                counted = more.attesters().collect();
                sheet.add(&more);
                epoch = epoch.saturating_add(1);
            }
            if epoch == self.next {
                break;
            }
            let files = self.files.clone();
            spawn_blocking(move || files.add(time, &sheet)).await??;
            (self.next, self.counted) = (epoch, counted);
        }
        let (files, time) = (self.files.clone(), self.epoch_start_time(self.next.saturating_sub(1)));
        let score = spawn_blocking(move || estimate::score(&files, time, &roster)).await?;
        self.node.score.store(score.map(Arc::new));
        Ok(true)
    }

    /// The operator's validators that have duties now.
    fn roster(&self, overview: &Overview) -> Roster {
        let Known { accounting, registry, selection, clock, .. } = &*self.known;
        let (statuses, rows) = (overview.beacon_statuses(), accounting.rows(&registry.set(), selection));
        let active = rows.iter().filter(|row| !row.liquidated).filter_map(|row| {
            let status = statuses.get(&row.key).filter(|status| status.attests_in(clock.epoch()))?;
            Some((status.index.get(), operator_ids(row)))
        });
        active.collect()
    }

    /// The points of one epoch, in which the `expected` validators had duties whether or not the ledger has
    /// them.
    async fn count(
        &self,
        overview: &Arc<Overview>,
        own: OperatorId,
        epoch: Epoch,
        expected: &BTreeSet<u64>,
    ) -> anyhow::Result<Sheet> {
        let (slots, ledger) = (self.slots(epoch), Arc::clone(overview));
        let read = move || {
            let (mut sheet, mut without_block) = (Sheet::of(epoch), Vec::new());
            for slot in slots {
                // Records that cannot be read must not hold up all later epochs.
                let records = ledger.duties(slot).unwrap_or_default();
                records.iter().filter(|one| !one.retired_contract).for_each(|one| sheet.count(one, own));
                without_block
                    .extend(records.iter().all(|one| one.role != DutyRole::Proposer).then_some(slot));
            }
            (sheet, without_block)
        };
        let (mut sheet, without_block) = spawn_blocking(read).await?;
        // In a standby group, another machine may have done what this one has no record of.
        if self.node.standby.is_some() || expected.is_empty() {
            return Ok(sheet);
        }
        expected.iter().for_each(|index| sheet.expect_attestation(*index));
        let is_recent = self.epoch_start_time(epoch).saturating_add(HOURS.span())
            >= self.epoch_start_time(self.known.clock.epoch());
        for slot in without_block {
            let proposer = match overview.proposer(slot) {
                None if is_recent => self.fetch_proposer(slot).await,
                known => known,
            };
            proposer
                .iter()
                .filter(|index| expected.contains(&index.get()))
                .for_each(|index| sheet.miss_block(index.get()));
        }
        Ok(sheet)
    }

    /// Uses the block header: past duties would make a beacon node replay old states.
    async fn fetch_proposer(&self, slot: Slot) -> Option<ValidatorIndex> {
        tokio::time::sleep(REQUEST_PAUSE).await;
        let source = self.node.beacon.reward_sources().ok()?.into_iter().next()?;
        let header = source.header(slot.to_string()).await.ok()??;
        (header.slot == slot).then_some(header.proposer)
    }
}
