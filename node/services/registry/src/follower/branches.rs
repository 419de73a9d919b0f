//! Handles reorgs and unverified history: a rollback to a common ancestor, or a resync beside the live state.

use std::sync::Arc;
use std::time::{Duration, Instant};

use execution::{Client, Header};
use tokio::task::JoinSet;

use super::audit::ResyncTask;
use super::other_rules::Rereading;
use super::{FollowError, Follower, Result, connection_error, read_error, staleness};
use crate::error::RegistryError;
use crate::follower::second_reading::{Resync, ResyncError};
use crate::follower::status::Problem;
use crate::keeper::{Difference, Keeper, KeeperSetup, UNDO_BLOCKS};
use crate::storage::origin::{Finding, Milestone, Origin};

/// Resync progress.
pub(super) enum ResyncState {
    None,
    /// In progress; aborts on drop.
    Running(JoinSet<Result<Resync, RegistryError>>),
    /// Everything is read but the last blocks.
    Done(Box<Resync>),
}

impl Follower {
    /// Whether a client whose head is below our cursor has reorged to a shorter branch, rather than just
    /// lagging on ours.
    pub(super) async fn is_on_a_shorter_branch(&self, client: &Client, head: &Header) -> Result<bool> {
        let known = self.keeper.as_ref().map(Keeper::known_blocks).unwrap_or_default();
        if let Some(block) = known.into_iter().find(|block| block.number <= head.number()) {
            let found =
                client.header(block.number).await.map_err(|error| connection_error(client, &error))?;
            return Ok(found.is_some_and(|found| found.hash != block.hash));
        }
        // We remember no block that old. On one branch, a head that far behind would be stale, so a fresh
        // head means a reorg.
        let gap = self.cursor().map_or(0, |cursor| cursor.number.saturating_sub(head.number()));
        Ok(gap > UNDO_BLOCKS && staleness(client, head, self.timing.stale_after).is_none())
    }

    /// Rolls back to the newest block still in the chain.
    pub(super) async fn reorganise(&mut self, client: &Client) -> Result<()> {
        self.withdraw_tip();
        let known = self.keeper.as_ref().map(Keeper::known_blocks).unwrap_or_default();
        let Some(header) =
            client.newest_of(&known).await.map_err(|error| connection_error(client, &error))?
        else {
            return self.handle_deep_reorg(client).await;
        };
        let block = header.block();
        tracing::warn!(to = block.number, "execution chain reorg: rolling back the registry");
        let report = self.with_keeper(move |keeper| keeper.roll_back(block)).await?;
        self.record_report(&report);
        // Until the new branch is read, the state is as old as the block both have.
        self.senders.status.send_modify(|status| {
            status.block_time = status.block_time.map(|time| time.min(header.timestamp()));
        });
        Ok(())
    }

    /// Handles a client whose chain has none of our known blocks. It is believed once no other client has
    /// them either: a lone client is asked twice, and unresponsive ones are awaited until the registry is too
    /// old to sign with anyway. Then the new branch is resynced, while the current state stays in use.
    pub(super) async fn handle_deep_reorg(&mut self, client: &Client) -> Result<()> {
        self.withdraw_tip();
        let is_known = !self.diverged.insert(client.name.to_string());
        let lost_since = *self.lost_since.get_or_insert_with(Instant::now);
        let are_all = self.diverged.len() >= self.clients.count();
        if !is_known || !(are_all || lost_since.elapsed() > self.timing.stale_after) {
            let reason = "none of the recently synced blocks is in its chain".to_owned();
            return Err(FollowError::Client(Problem::Inconsistent { url: client.name.to_string(), reason }));
        }
        self.pace.note_awaited(true);
        if matches!(self.second, ResyncState::None) {
            if self.is_from_snapshot() {
                tracing::error!(
                    "the snapshot's block is not in the chain: syncing the registry from the start"
                );
            } else {
                tracing::error!(
                    "reorg too deep to roll back: resyncing the registry from the start in the background"
                );
            }
            self.start_resync(None);
        }
        // The contract's state on this branch is unknown.
        self.senders.status.send_modify(|status| status.block_time = None);
        if lost_since.elapsed() > self.timing.stale_after && self.try_any_checkpoint(client).await? {
            return Ok(());
        }
        self.report(Problem::Syncing);
        match self.finished_resync(self.timing.poll_with_subscription).await {
            Some(second) => self.change_over(second, client, None).await,
            // Another client may have our blocks by now.
            None => Err(FollowError::SwitchClient),
        }
    }

    /// Simulates a disk failure in a resync that has nearly finished.
    #[cfg(test)]
    pub(crate) fn break_resync(&mut self) {
        let mut second = Resync::open(&self.setup, None).unwrap();
        second.break_disk();
        self.second = ResyncState::Done(Box::new(second));
    }

    /// The shared signature cache.
    #[cfg(test)]
    pub(crate) fn verdicts(&self) -> Arc<crate::keeper::proofs::SignatureCache> {
        Arc::clone(&self.keeper.as_ref().unwrap().verdicts)
    }

    /// Starts a resync. `purpose` is logged once it is allowed to run.
    fn start_resync(&mut self, purpose: Option<&'static str>) {
        let keeper = self.keeper.as_ref();
        let milestone = keeper.and_then(Keeper::origin).map(|origin| origin.snapshot.block.number);
        let is_proven = keeper.is_some_and(Keeper::is_proven);
        let task = ResyncTask {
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
        self.second = ResyncState::Running(second);
    }

    fn publish_no_audit(&self) {
        self.senders.completeness.send_if_modified(|known| {
            known.lacks_logs = false;
            known.audit.take().is_some()
        });
    }

    /// Whether the resync is blocked until the operator changes a setting.
    pub(super) fn is_audit_withheld(&self) -> bool {
        self.senders.completeness.borrow().audit.is_some_and(|audit| audit.state.is_withheld())
    }

    /// Returns the resync if it finishes within `max_wait`.
    async fn finished_resync(&mut self, max_wait: Duration) -> Option<Box<Resync>> {
        let done = match std::mem::replace(&mut self.second, ResyncState::None) {
            ResyncState::None => return None,
            ResyncState::Done(second) => return Some(second),
            ResyncState::Running(mut tasks) => {
                match tokio::time::timeout(max_wait, tasks.join_next()).await {
                    Ok(done) => done,
                    Err(_) => {
                        self.second = ResyncState::Running(tasks);
                        return None;
                    }
                }
            }
        };
        match done {
            Some(Ok(Ok(reading))) => return Some(Box::new(reading)),
            // The live state is unaffected; the resync is retried with the next block.
            Some(Ok(Err(error))) => tracing::error!(%error, "background registry sync failed"),
            Some(Err(_)) | None => tracing::error!("background registry sync ended unexpectedly"),
        }
        // Otherwise the caller would start the next one at once.
        tokio::time::sleep(max_wait).await;
        None
    }

    /// At the head: resyncs a history that was never verified against its headers, and compares it with the
    /// live state.
    pub(super) async fn prove(&mut self, client: &Client, head: &Header) -> Result<()> {
        if !self.needs_resync() {
            // Any resync for a suspected deep reorg is no longer needed.
            self.second = ResyncState::None;
            self.publish_no_audit();
            return Ok(());
        }
        if !self.live {
            return Ok(());
        }
        self.pace.note_awaited(self.is_from_snapshot());
        if matches!(self.second, ResyncState::None) {
            self.start_resync(Some(if self.is_from_snapshot() {
                "registry restored from a snapshot: verifying it against the contract's history; duties start afterwards"
            } else if self.keeper.as_ref().is_some_and(Keeper::is_from_checkpoint) {
                "auditing the checkpoint against the contract's history; duties continue"
            } else if self.has_other_rules() {
                "the registry was read under other rules: reading the contract's history again; duties continue"
            } else if self.keeper.as_ref().is_some_and(Keeper::is_proven) {
                "resyncing the contract's history to serve checkpoints; duties continue"
            } else {
                "verifying contract history in the background; duties continue"
            }));
        }
        match self.finished_resync(Duration::ZERO).await {
            Some(second) => self.change_over(second, client, Some(head)).await,
            None => Ok(()),
        }
    }

    /// Publishes and logs the result of verifying the snapshot that the registry was restored from.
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

    /// Switches to the resynced state: at the current cursor if `present` is a head whose chain has it.
    async fn change_over(
        &mut self,
        mut second: Box<Resync>,
        client: &Client,
        present: Option<&Header>,
    ) -> Result<()> {
        let head = client.head().await.map_err(|error| connection_error(client, &error))?;
        let last = match (present, self.cursor()) {
            (Some(_), Some(cursor)) => cursor.number,
            (_, _) => head.number().saturating_sub(self.setup.rules.follow_distance),
        };
        let finished = second.finish(client, last, &head).await;
        self.count_holes(second.take_holes());
        match finished {
            Ok(()) => {}
            Err(ResyncError::Read(error)) => {
                self.second = ResyncState::Done(second);
                return Err(read_error(client, &error));
            }
            // A failed database refuses all writes: it is reopened with the next block, and the live state is
            // published meanwhile.
            Err(ResyncError::Keeper(error)) if present.is_some() => {
                tracing::error!(%error, "background registry sync failed");
                return Ok(());
            }
            Err(error @ ResyncError::Directory(_)) => {
                tracing::error!(%error, "background registry sync failed");
                return Ok(());
            }
            Err(ResyncError::Keeper(error)) => return Err(FollowError::Internal(error)),
            Err(ResyncError::Worker) => return Err(FollowError::Fatal(RegistryError::Worker)),
        }
        if present.is_some() && second.cursor() != self.cursor() {
            // A reorg happened meanwhile; compare again at the next block.
            self.second = ResyncState::Done(second);
            return Ok(());
        }
        let newest = present.is_none().then(|| head.timestamp());
        let (data, was_from_snapshot) = (self.setup.dir.clone(), self.is_from_snapshot());
        let (report, difference) = self
            .with_keeper(move |keeper| {
                let Some(other) = second.resynced_state(newest) else { return Ok(Default::default()) };
                let changed = keeper.change_over(other)?;
                drop(second);
                Resync::discard(&data);
                Ok(changed)
            })
            .await?;
        self.rereading = Rereading::new(&self.timing);
        self.publish_rules();
        self.record_success(client);
        self.publish_no_audit();
        self.publish_origin(was_from_snapshot);
        self.publish_basis();
        self.checkpoints.readings_left = self.checkpoints.readings_left.saturating_sub(1);
        if was_from_snapshot {
            log_snapshot_difference(&difference);
            self.senders.status.send_modify(|status| status.digest = None);
            self.record_report(&report);
            return Ok(());
        }
        log_difference(&difference, present.is_some());
        if present.is_some() && !difference.is_none() {
            // The repaired state's digest is set on publication.
            self.senders.status.send_modify(|status| status.digest = None);
        }
        self.record_report(&report);
        if present.is_some() && !difference.is_none() {
            self.senders.completeness.send_modify(|known| known.repaired = known.repaired.saturating_add(1));
        }
        Ok(())
    }
}

/// Logs the snapshot's errors, as of the current block.
fn log_snapshot_difference(difference: &Difference) {
    let Difference { added, removed, changed, operators, shares, owners } = difference;
    tracing::info!(shares, "contract history synced; replacing the snapshot");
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

fn log_difference(difference: &Difference, is_same_chain: bool) {
    if !is_same_chain {
        tracing::warn!(?difference, "registry resynced after the reorg");
    } else if difference.is_none() {
        tracing::info!("contract history is complete: every block was verified against its header");
    } else {
        let Difference { operators, shares, owners, .. } = difference;
        tracing::warn!(
            operators,
            shares,
            owners,
            "registry repaired: an execution client or a checkpoint had omitted events, or they were read under other rules"
        );
        difference.log_validators();
    }
}
