//! Reorganisations and unproven history: a rollback to a common ancestor, or a second reading beside the state in use.

use std::sync::Arc;
use std::time::{Duration, Instant};

use execution::{Client, Header};
use tokio::task::JoinSet;

use super::audit::Task;
use super::{Follower, Result, Trouble, lost, read_trouble, staleness};
use crate::error::RegistryError;
use crate::follower::second_reading::{SecondError, SecondReading};
use crate::follower::status::Problem;
use crate::keeper::{Difference, Keeper, KeeperSetup, UNDO_BLOCKS};
use crate::storage::origin::{Finding, Milestone, Origin};

/// A second reading.
pub(super) enum Second {
    None,
    /// On its way. Dropped, it ends.
    Running(JoinSet<Result<SecondReading, RegistryError>>),
    /// Everything is read but the last blocks.
    Done(Box<SecondReading>),
}

impl Follower {
    /// Whether a client whose newest block is below our last one has left our branch for a shorter one, and is not just behind on ours.
    pub(super) async fn is_on_a_shorter_branch(&self, client: &Client, head: &Header) -> Result<bool> {
        let known = self.keeper.as_ref().map(Keeper::known_blocks).unwrap_or_default();
        if let Some(block) = known.into_iter().find(|block| block.number <= head.number()) {
            let found = client.header(block.number).await.map_err(|error| lost(client, &error))?;
            return Ok(found.is_some_and(|found| found.hash != block.hash));
        }
        // None of the blocks that we remember is as old. In one branch so many blocks take far longer than a head stays healthy.
        let gap = self.cursor().map_or(0, |cursor| cursor.number.saturating_sub(head.number()));
        Ok(gap > UNDO_BLOCKS && staleness(client, head, self.timing.stale_after).is_none())
    }

    /// Goes back to the newest block that is still in the chain.
    pub(super) async fn reorganise(&mut self, client: &Client) -> Result<()> {
        self.withdraw_tip();
        let known = self.keeper.as_ref().map(Keeper::known_blocks).unwrap_or_default();
        let Some(header) = client.newest_of(&known).await.map_err(|error| lost(client, &error))? else {
            return self.start_over(client).await;
        };
        let block = header.block();
        tracing::warn!(to = block.number, "execution chain reorg: rolling back the registry");
        let report = self.with_keeper(move |keeper| keeper.roll_back(block)).await?;
        self.note(&report);
        // Until the new branch is read, the state is as old as the block both have.
        self.senders.status.send_modify(|status| {
            status.block_time = status.block_time.map(|time| time.min(header.timestamp()));
        });
        Ok(())
    }

    /// None of the blocks we know is in this client's chain. It is believed when no other client has them either: a lone one is asked
    /// twice, and others that do not answer are waited for until the registry is too old to sign by in any case. Then the new branch is read
    /// beside the present state, which stays until it is read.
    pub(super) async fn start_over(&mut self, client: &Client) -> Result<()> {
        self.withdraw_tip();
        let is_known = !self.diverged.insert(client.name.to_string());
        let lost_since = *self.lost_since.get_or_insert_with(Instant::now);
        let are_all = self.diverged.len() >= self.clients.count();
        if !is_known || !(are_all || lost_since.elapsed() > self.timing.stale_after) {
            let reason = "none of the recently synced blocks is in its chain".to_owned();
            return Err(Trouble::Client(Problem::Inconsistent { url: client.name.to_string(), reason }));
        }
        self.pace.note_awaited(true);
        if matches!(self.second, Second::None) {
            if self.is_from_snapshot() {
                tracing::error!(
                    "the snapshot's block is not in the chain: syncing the registry from the start"
                );
            } else {
                tracing::error!(
                    "reorg too deep to roll back: resyncing the registry from the start in the background"
                );
            }
            self.read_again(None);
        }
        // What the contract says on this branch is not known.
        self.senders.status.send_modify(|status| status.block_time = None);
        if lost_since.elapsed() > self.timing.stale_after && self.takes_any_checkpoint(client).await? {
            return Ok(());
        }
        self.report(Problem::Syncing);
        match self.second_reading(self.timing.poll_with_subscription).await {
            Some(second) => self.change_over(second, client, None).await,
            // Another client may have our blocks by now.
            None => Err(Trouble::Elsewhere),
        }
    }

    /// As if a second reading had come near the head, and its disk had failed then.
    #[cfg(test)]
    pub(crate) fn break_second_reading(&mut self) {
        let mut second = SecondReading::open(&self.setup, None).unwrap();
        second.break_disk();
        self.second = Second::Done(Box::new(second));
    }

    /// What both readings have verified.
    #[cfg(test)]
    pub(crate) fn verdicts(&self) -> Arc<crate::keeper::proofs::Verdicts> {
        Arc::clone(&self.keeper.as_ref().unwrap().verdicts)
    }

    /// Begins a second reading. The log tells its `purpose` once it may run.
    fn read_again(&mut self, purpose: Option<&'static str>) {
        let keeper = self.keeper.as_ref();
        let milestone = keeper.and_then(Keeper::origin).map(|origin| origin.snapshot.block.number);
        let is_proven = keeper.is_some_and(Keeper::is_proven);
        let task = Task {
            setup: KeeperSetup {
                milestone,
                is_audit: keeper.is_some_and(Keeper::is_from_checkpoint),
                ..self.setup.clone()
            },
            timing: self.timing,
            clients: self.clients.clone(),
            pace: self.pace.clone(),
            proven_last: self.is_from_snapshot().then_some(self.timing.proven_first),
            verdicts: keeper.map(|keeper| Arc::clone(&keeper.verdicts)),
            completeness: self.senders.completeness.clone(),
            is_proof: self.lost_since.is_some() || !is_proven,
            is_from_index: !is_proven && !keeper.is_some_and(Keeper::is_from_checkpoint),
            purpose,
        };
        let mut second = JoinSet::new();
        second.spawn(task.run());
        self.second = Second::Running(second);
    }

    fn publish_no_audit(&self) {
        self.senders.completeness.send_if_modified(|known| {
            known.lacks_logs = false;
            known.audit.take().is_some()
        });
    }

    /// Whether no second reading ends before the operator changes something.
    pub(super) fn is_audit_withheld(&self) -> bool {
        self.senders.completeness.borrow().audit.is_some_and(|audit| audit.state.is_withheld())
    }

    /// The second reading, if it is done, or is within this time.
    async fn second_reading(&mut self, patience: Duration) -> Option<Box<SecondReading>> {
        let done = match std::mem::replace(&mut self.second, Second::None) {
            Second::None => return None,
            Second::Done(second) => return Some(second),
            Second::Running(mut tasks) => match tokio::time::timeout(patience, tasks.join_next()).await {
                Ok(done) => done,
                Err(_) => {
                    self.second = Second::Running(tasks);
                    return None;
                }
            },
        };
        match done {
            Some(Ok(Ok(reading))) => return Some(Box::new(reading)),
            // The state in use is not concerned; it is tried again with the next block.
            Some(Ok(Err(error))) => tracing::error!(%error, "background registry sync failed"),
            Some(Err(_)) | None => tracing::error!("background registry sync ended unexpectedly"),
        }
        // Whoever waits for it would begin the next one at once.
        tokio::time::sleep(patience).await;
        None
    }

    /// At the head: a history that was never held against its headers is read once more, and compared with what we have.
    pub(super) async fn prove(&mut self, client: &Client, head: &Header) -> Result<()> {
        if !self.needs_second_reading() {
            // A branch that was read beside this one turned out to be none.
            self.second = Second::None;
            self.publish_no_audit();
            return Ok(());
        }
        if !self.live {
            return Ok(());
        }
        self.pace.note_awaited(self.is_from_snapshot());
        if matches!(self.second, Second::None) {
            self.read_again(Some(if self.is_from_snapshot() {
                "registry restored from a snapshot: verifying it against the contract's history; duties start afterwards"
            } else if self.keeper.as_ref().is_some_and(Keeper::is_from_checkpoint) {
                "auditing the checkpoint against the contract's history; duties continue"
            } else if self.keeper.as_ref().is_some_and(Keeper::is_proven) {
                "resyncing the contract's history to serve checkpoints; duties continue"
            } else {
                "verifying registry history in the background; duties continue"
            }));
        }
        match self.second_reading(Duration::ZERO).await {
            Some(second) => self.change_over(second, client, Some(head)).await,
            None => Ok(()),
        }
    }

    /// Says what the history that was read last tells of the snapshot that the registry began from.
    fn publish_origin(&self, is_first: bool) {
        let Some(origin) = self.keeper.as_ref().and_then(Keeper::origin) else { return };
        let before = self.senders.completeness.borrow().origin;
        self.senders.completeness.send_modify(|known| known.origin = Some(origin));
        if before == Some(origin) && !is_first {
            return;
        }
        let Origin { snapshot: Milestone { block, digest }, finding } = origin;
        match finding {
            Finding::Unread => {}
            Finding::Same => {
                tracing::info!(block = block.number, %digest, "snapshot verified against the chain");
            }
            Finding::OtherBlock | Finding::OtherState => {
                let finding = finding.name();
                tracing::error!(block = block.number, %digest, finding, "snapshot verification failed: mismatch with the chain; snapshot no longer used");
            }
        }
    }

    /// Changes over to the second reading, at the block of the present state if there is a `head` that has it in its chain.
    async fn change_over(
        &mut self,
        mut second: Box<SecondReading>,
        client: &Client,
        present: Option<&Header>,
    ) -> Result<()> {
        let head = client.head().await.map_err(|error| lost(client, &error))?;
        let last = match (present, self.cursor()) {
            (Some(_), Some(cursor)) => cursor.number,
            (_, _) => head.number().saturating_sub(self.setup.rules.follow_distance),
        };
        let finished = second.finish(client, last, &head).await;
        self.count_holes(second.take_holes());
        match finished {
            Ok(()) => {}
            Err(SecondError::Read(error)) => {
                self.second = Second::Done(second);
                return Err(read_trouble(client, &error));
            }
            // A database that failed once takes no more: it is opened anew with the next block, and the state in use is published meanwhile.
            Err(SecondError::Keeper(error)) if present.is_some() => {
                tracing::error!(%error, "background registry sync failed");
                return Ok(());
            }
            Err(error @ SecondError::Folder(_)) => {
                tracing::error!(%error, "background registry sync failed");
                return Ok(());
            }
            Err(SecondError::Keeper(error)) => return Err(Trouble::Internal(error)),
            Err(SecondError::Worker) => return Err(Trouble::Fatal(RegistryError::Worker)),
        }
        if present.is_some() && second.cursor() != self.cursor() {
            // The chain went another way meanwhile; it is compared with the next block.
            self.second = Second::Done(second);
            return Ok(());
        }
        let newest = present.is_none().then(|| head.timestamp());
        let (data, was_from_snapshot) = (self.setup.folder.clone(), self.is_from_snapshot());
        let (report, difference) = self
            .with_keeper(move |keeper| {
                let Some(other) = second.other(newest) else { return Ok(Default::default()) };
                let changed = keeper.change_over(other)?;
                drop(second);
                SecondReading::discard(&data);
                Ok(changed)
            })
            .await?;
        self.found(client);
        self.publish_no_audit();
        self.publish_origin(was_from_snapshot);
        self.publish_basis();
        self.checkpoints.readings_left = self.checkpoints.readings_left.saturating_sub(1);
        if was_from_snapshot {
            log_snapshot_difference(&difference);
            self.senders.status.send_modify(|status| status.digest = None);
            self.note(&report);
            return Ok(());
        }
        log_difference(&difference, present.is_some());
        if present.is_some() && !difference.is_none() {
            // That of the repaired state is told when it is published.
            self.senders.status.send_modify(|status| status.digest = None);
        }
        self.note(&report);
        if present.is_some() && !difference.is_none() {
            self.senders.completeness.send_modify(|known| known.repaired = known.repaired.saturating_add(1));
        }
        Ok(())
    }
}

/// Says what the snapshot had wrong, at the present block.
fn log_snapshot_difference(difference: &Difference) {
    let Difference { added, removed, changed, operators, shares, owners } = difference;
    tracing::info!(shares, "registry history synced; replacing the snapshot");
    let is_right = [added, removed, changed].iter().all(|list| list.is_empty());
    if is_right && (*operators, *owners) == (0, 0) {
        return;
    }
    tracing::error!(operators, owners, "the snapshot had wrong operators, owners or validators");
    for (validators, what) in
        [(added, "was missing"), (removed, "is not registered"), (changed, "is registered differently")]
    {
        for validator in validators {
            tracing::error!(%validator, "snapshot mismatch: a validator {what}");
        }
    }
}

/// Says what was missing.
fn log_difference(difference: &Difference, is_same_chain: bool) {
    if !is_same_chain {
        tracing::warn!(?difference, "registry resynced after the reorg");
    } else if difference.is_none() {
        tracing::info!("registry history is complete: every block was verified against its header");
    } else {
        let Difference { added, removed, changed, operators, shares, owners } = difference;
        tracing::warn!(
            operators,
            shares,
            owners,
            "registry repaired: an execution client or a checkpoint had omitted events"
        );
        for (validators, what) in [(added, "was missing"), (removed, "was removed"), (changed, "has changed")]
        {
            for validator in validators {
                tracing::warn!(name: common::NEVER_FOLDED, %validator, "registry repair: a validator {what}");
            }
        }
    }
}
