//! A resync: a second reading of the contract's history, beside the live state.
//!
//! It is needed for a history that was not verified against the headers, or read under other rules, a reorg
//! too deep to undo, and a registry restored from a snapshot ([`crate::storage::origin`]). In each case the
//! live state and its duties continue, while the history is read from its first block into a separate
//! database (directory `registry.check`); one commit then adopts the result ([`Keeper::change_over`]). A
//! resync resumes after a restart. [`super::audit`] runs it, and [`super::survey`] may reduce the receipts it
//! needs.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use execution::BlockRef;
use execution::Clients;
use execution::reading::ReadError;
use execution::{CallError, Client, Header};
use parking_lot::Mutex;
use types::PublicKeyBytes;
use types::rules::NetworkRules;

use super::survey::{Confirmed, Plan, Survey, receipt_query};
use crate::error::RegistryError;
use crate::keeper::fetch;
use crate::keeper::proofs::SignatureCache;
use crate::keeper::{Keeper, KeeperError, KeeperSetup, ResyncedState};
use crate::state::ports::{ArmFailed, Armer, Arming, HistoryVersion, SharePlace, ShareToArm};
use crate::state::set::ExitRequest;

/// Number of newest blocks that are read only at the end, as they may be reorged.
pub(super) const REORG_MARGIN: u64 = 64;
/// After this long, a validator's previous operators have stopped signing on any network: eight mainnet
/// epochs.
const HANDOVER_TIME: Duration = Duration::from_secs(8 * 32 * 12);

fn dir(data: &Path) -> PathBuf {
    data.join("registry.check")
}

/// Why a resync was interrupted.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ResyncError {
    #[error(transparent)]
    Read(#[from] ReadError),
    #[error(transparent)]
    Keeper(#[from] KeeperError),
    #[error("cannot write to the directory registry.check: {0}")]
    Directory(std::io::Error),
    #[error("background registry sync worker exited unexpectedly")]
    Worker,
}

impl From<CallError> for ResyncError {
    fn from(error: CallError) -> Self {
        Self::Read(error.into())
    }
}

/// Records since when shares are ours, but arms none. Each share's validator is still recorded in the vault.
struct DeferredArmer {
    vault: Arc<dyn Armer>,
    since: Mutex<BTreeMap<PublicKeyBytes, u64>>,
}

impl Armer for DeferredArmer {
    fn claim(&self, given: &[SharePlace]) -> Result<Vec<SharePlace>, ArmFailed> {
        self.vault.claim(given)
    }

    fn arm(&self, shares: Vec<ShareToArm>, _arming: Arming) -> Result<(), ArmFailed> {
        let known = shares.iter().filter_map(|share| Some((share.place.validator, share.since?)));
        self.since.lock().extend(known);
        Ok(())
    }

    fn rebind(&self, firsts: &[SharePlace]) -> Result<(), ArmFailed> {
        self.vault.rebind(firsts)
    }

    fn disarm(&self, places: &[SharePlace]) -> Result<(), ArmFailed> {
        let mut since = self.since.lock();
        places.iter().for_each(|place| {
            since.remove(&place.validator);
        });
        Ok(())
    }

    fn remove_exits(&self, _validators: &[PublicKeyBytes]) -> Result<(), ArmFailed> {
        Ok(())
    }

    fn keep_exits(&self, _requests: &[ExitRequest]) -> Result<(), ArmFailed> {
        Ok(())
    }

    fn history_version(&self) -> HistoryVersion {
        self.vault.history_version()
    }
}

/// A resync of the contract history.
pub(crate) struct Resync {
    setup: KeeperSetup,
    /// If set, only this many newest blocks are verified; the rest come from the log index, as on a first
    /// start, as duties are waiting. Another resync must follow.
    proven_last: Option<u64>,
    aside: Arc<DeferredArmer>,
    keeper: Option<Keeper>,
    /// Blocks whose logs a client omitted, counted since the last `take_holes`.
    holes: u64,
    /// `None` means a full read.
    plan: Option<Plan>,
    /// Makes the plan.
    survey: Option<Box<Survey>>,
    writing: Arc<tokio::sync::Mutex<()>>,
}

impl Resync {
    /// Resumes the stored resync, or starts one. Blocking.
    pub(crate) fn open(setup: &KeeperSetup, proven_last: Option<u64>) -> Result<Self, RegistryError> {
        let aside = Arc::new(DeferredArmer { vault: Arc::clone(&setup.armer), since: Mutex::default() });
        let armer: Arc<dyn Armer> = Arc::<DeferredArmer>::clone(&aside);
        // One thread if duties are running.
        let threads = if proven_last.is_some() { setup.threads } else { 1 };
        let setup = KeeperSetup { dir: dir(&setup.dir), armer, threads, ..setup.clone() };
        let (keeper, plan) = match (Keeper::open(&setup), Plan::load(&setup.dir)) {
            (Ok(keeper), Ok(plan))
                if keeper.knows_firsts()
                    && keeper.reading().is_exact
                    && keeper.reading().disputed.is_none()
                    && (keeper.is_proven() || proven_last.is_some()) =>
            {
                (keeper, plan)
            }
            unusable => {
                if let Err(error) = &unusable.0 {
                    tracing::warn!(%error, "restarting the background registry sync");
                }
                drop(unusable);
                remove(&setup.dir);
                let keeper = Keeper::open(&setup)?;
                // Data that could not be removed may come from a plan that is lost.
                if keeper.cursor().is_some() {
                    return Err(RegistryError::Worker);
                }
                (keeper, None)
            }
        };
        let (keeper, writing) = (Some(keeper), Arc::default());
        Ok(Self { setup, proven_last, aside, keeper, holes: 0, plan, survey: None, writing })
    }

    /// Reuses signature checks already made by another sync.
    pub(crate) fn with_signature_cache(mut self, verdicts: Option<Arc<SignatureCache>>) -> Self {
        if let Some((keeper, verdicts)) = self.keeper.as_mut().zip(verdicts) {
            keeper.verdicts = verdicts;
        }
        self
    }

    /// Makes every later commit fail.
    #[cfg(test)]
    pub(crate) fn break_disk(&mut self) {
        self.keeper.as_mut().unwrap().break_disk();
    }

    /// Deletes a resync that is no longer needed. Blocking.
    pub(crate) fn discard(data: &Path) {
        remove(&dir(data));
    }

    pub(crate) fn cursor(&self) -> Option<BlockRef> {
        self.keeper.as_ref().and_then(Keeper::cursor)
    }

    /// Returns and resets the count of blocks for which an execution client omitted logs from its response.
    pub(crate) const fn take_holes(&mut self) -> u64 {
        std::mem::replace(&mut self.holes, 0)
    }

    /// The next block to be read.
    pub(super) fn next_block(&self) -> u64 {
        self.cursor().map_or(self.setup.rules.deploy_block, |cursor| cursor.number.saturating_add(1))
    }

    fn confirmed(&self) -> Option<&Confirmed> {
        self.plan.as_ref()?.confirmed.as_ref()
    }

    /// Up to this block, receipts are read only for what the contract's views cannot prove.
    pub(super) fn narrow_until(&self) -> Option<u64> {
        self.confirmed().map(|confirmed| confirmed.narrow_until)
    }

    /// Whether receipts had an event that the index lacked, also before a restart.
    pub(super) fn has_hole(&self) -> bool {
        self.plan.as_ref().is_some_and(|plan| plan.has_hole)
    }

    /// `has_hole` of a closed resync. Blocking.
    pub(super) fn has_found_hole(data: &Path) -> bool {
        Plan::load(&dir(data)).ok().flatten().is_some_and(|plan| plan.has_hole)
    }

    /// While this lock is held, [`Self::read`] can be cancelled and called again.
    pub(super) fn writing(&self) -> Arc<tokio::sync::Mutex<()>> {
        Arc::clone(&self.writing)
    }

    /// Returns the client if it has the network's chain id.
    pub(super) async fn on_chain(client: Client, rules: &NetworkRules) -> Result<Client, CallError> {
        let (found, expected) = (client.chain_id().await?, rules.chain_id);
        if found != expected {
            return Err(CallError::Lost(format!("it serves chain {found}, not {expected}")));
        }
        Ok(client)
    }

    /// Reads all but the newest blocks from one client; `false` if it stops early, at the first index gap or
    /// to restart. With `whole_last`, a new resync uses the contract's views for all but that many blocks.
    pub(super) async fn read(
        &mut self,
        clients: &Clients,
        place: usize,
        whole_last: Option<u64>,
        progress: impl Fn(&mut Self) + Send + Sync,
    ) -> Result<bool, ResyncError> {
        let rules = Arc::clone(&self.setup.rules);
        let client = Self::on_chain(clients.connect_raced(place, rules.chain_id).await?, &rules).await?;
        let left = rules.follow_distance.max(REORG_MARGIN);
        if let Some(block) = self.confirmed().map(|confirmed| (confirmed.block, confirmed.block_hash))
            && client.kept_header(block.0).await?.is_some_and(|header| header.hash != block.1)
        {
            // The views were read on another branch.
            self.restart(None).await?;
        }
        if let Some(whole_last) = whole_last.filter(|_| self.plan.is_none() && self.cursor().is_none()) {
            self.make_plan(&client, whole_last.max(left)).await?;
        }
        let before = (self.has_hole(), self.narrow_until());
        let mut head = client.head().await?;
        loop {
            let last = head.number().saturating_sub(left).max(self.narrow_until().unwrap_or_default());
            if !Box::pin(self.step(&client, last, &head)).await? {
                return Ok(true);
            }
            progress(self);
            if (self.has_hole(), self.narrow_until()) != before {
                return Ok(false);
            }
            let newest = client.head().await?;
            if !super::keeps_target(head.number(), newest.number()) {
                head = newest;
            }
        }
    }

    async fn make_plan(&mut self, client: &Client, whole_last: u64) -> Result<(), ResyncError> {
        let narrow_until = client.head().await?.number().checked_sub(whole_last);
        let Some(narrow_until) = narrow_until.filter(|block| *block >= self.next_block()) else {
            return Ok(());
        };
        let survey = self.survey.get_or_insert_with(|| Box::new(Survey::new(narrow_until)));
        let confirmed = survey.run(client, &self.setup.rules).await?;
        self.survey = None;
        self.store_plan(Plan { confirmed, has_hole: false }).await
    }

    /// Stores the plan; needed before using it.
    async fn store_plan(&mut self, plan: Plan) -> Result<(), ResyncError> {
        let (_writing, dir) = (self.writing().lock_owned().await, self.setup.dir.clone());
        let stored = tokio::task::spawn_blocking(move || plan.store(&dir).map(|()| plan)).await;
        self.plan = Some(stored.map_err(|_| ResyncError::Worker)?.map_err(ResyncError::Directory)?);
        Ok(())
    }

    /// Reads up to block `last`, which must be the live state's cursor or the new branch's target.
    pub(crate) async fn finish(
        &mut self,
        client: &Client,
        last: u64,
        head: &Header,
    ) -> Result<(), ResyncError> {
        while Box::pin(self.step(client, last, head)).await? {}
        Ok(())
    }

    /// Reads the next range; `false` if `last` was already reached.
    async fn step(&mut self, client: &Client, last: u64, head: &Header) -> Result<bool, ResyncError> {
        let (cursor, first) = (self.cursor(), self.next_block());
        if first > last {
            return Ok(false);
        }
        // End the range at the milestone block: digests are recorded only at range ends.
        let last = self.setup.milestone.filter(|block| (first..=last).contains(block)).unwrap_or(last);
        let unproven = self.proven_last.and_then(|count| head.number().checked_sub(count));
        let contract = self.setup.rules.contract;
        let narrow_until = self.narrow_until().filter(|until| first <= *until);
        let found = match narrow_until {
            Some(until) => {
                fetch::range_with_partial_proof(
                    client,
                    &receipt_query(contract),
                    cursor,
                    first..=last.min(until),
                    head,
                )
                .await
            }
            None => fetch::range(client, &self.setup.rules, cursor, first..=last, unproven, head).await,
        };
        let range = match found {
            Ok(range) => range,
            Err(ReadError::Reorganised) => return self.roll_back_to_ancestor(client).await.map(|()| true),
            Err(error) => return Err(error.into()),
        };
        let (has_hole, numbers) = (self.has_hole() || range.holes > 0, first..=range.end.number);
        if narrow_until
            .and(self.confirmed())
            .is_some_and(|confirmed| !confirmed.has_same_events(&numbers, &range.blocks))
        {
            tracing::warn!(
                first,
                last = range.end.number,
                "the execution client's log index is incomplete: verifying contract history again, with receipts for every event"
            );
            return self.restart(Some(Plan { confirmed: None, has_hole })).await.map(|()| true);
        }
        if has_hole && !self.has_hole() {
            let confirmed = self.confirmed().cloned();
            self.store_plan(Plan { confirmed, has_hole }).await?;
        }
        self.holes = self.holes.saturating_add(u64::try_from(range.holes).unwrap_or(u64::MAX));
        self.with_keeper(move |keeper| keeper.apply(&range).map(drop)).await?;
        Ok(true)
    }

    /// Rolls back to a block in this client's chain, or restarts.
    async fn roll_back_to_ancestor(&mut self, client: &Client) -> Result<(), ResyncError> {
        let known = self.keeper.as_ref().map(Keeper::known_blocks).unwrap_or_default();
        let block = client.newest_of(&known).await?.map(|header| header.block());
        // Views read at a block that was reorged away prove nothing.
        let asked_at = self.confirmed().map(|confirmed| confirmed.block);
        match block.filter(|block| Some(block.number) >= asked_at || Some(*block) == self.cursor()) {
            Some(block) => self.with_keeper(move |keeper| keeper.roll_back(block).map(drop)).await,
            None => self.restart(None).await,
        }
    }

    /// Restarts the resync.
    async fn restart(&mut self, plan: Option<Plan>) -> Result<(), ResyncError> {
        let _writing = self.writing().lock_owned().await;
        let (setup, keeper) = (self.setup.clone(), self.keeper.take());
        let anew = tokio::task::spawn_blocking(move || {
            let verdicts = keeper.map(|keeper| Arc::clone(&keeper.verdicts)).unwrap_or_default();
            remove(&setup.dir);
            let mut keeper = Keeper::open(&setup).map_err(KeeperError::Registry)?;
            keeper.verdicts = verdicts;
            if keeper.cursor().is_some() {
                return Err(ResyncError::Directory(std::io::ErrorKind::DirectoryNotEmpty.into()));
            }
            plan.iter().try_for_each(|plan| plan.store(&setup.dir)).map_err(ResyncError::Directory)?;
            Ok((keeper, plan))
        });
        let (keeper, plan) = anew.await.map_err(|_| ResyncError::Worker)??;
        self.aside.since.lock().clear();
        (self.keeper, self.plan) = (Some(keeper), plan);
        Ok(())
    }

    async fn with_keeper(
        &mut self,
        work: impl FnOnce(&mut Keeper) -> Result<(), KeeperError> + Send + 'static,
    ) -> Result<(), ResyncError> {
        let _writing = self.writing().lock_owned().await;
        let mut keeper = self.keeper.take().ok_or(ResyncError::Worker)?;
        let done = tokio::task::spawn_blocking(move || {
            let answer = work(&mut keeper);
            (keeper, answer)
        });
        let (keeper, answer) = done.await.map_err(|_| ResyncError::Worker)?;
        self.keeper = Some(keeper);
        Ok(answer?)
    }

    /// The state to switch to. After a reorg (`newest` is the time of the new branch's head), recently
    /// assigned shares are rearmed, because the validator's previous operators may still be signing.
    pub(crate) fn resynced_state(&self, newest: Option<u64>) -> Option<ResyncedState<'_>> {
        let (keeper, since) = (self.keeper.as_ref()?, self.aside.since.lock().clone());
        let again = newest.map_or_else(BTreeSet::new, |newest| {
            let lately = newest.saturating_sub(HANDOVER_TIME.as_secs());
            // After a restart the time is not known.
            let is_late =
                |validator: &PublicKeyBytes| since.get(validator).is_none_or(|time| *time >= lately);
            keeper.ours().iter().map(|place| place.validator).filter(is_late).collect()
        });
        Some(ResyncedState {
            keeper,
            since,
            again,
            exact_from: self.confirmed().map(|confirmed| confirmed.block),
        })
    }
}

fn remove(dir: &Path) {
    // Rename first: a crash must not leave a database without its plan.
    let gone = dir.with_added_extension("old");
    let _absent = std::fs::remove_dir_all(&gone);
    match std::fs::rename(dir, &gone).and_then(|()| std::fs::remove_dir_all(&gone)) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
            tracing::warn!(folder = %dir.display(), %error, "an unused directory could not be removed");
        }
        _ => {}
    }
}
