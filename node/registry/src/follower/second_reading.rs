//! A second reading of the contract's history, beside the state in use.
//!
//! Three things ask for one: a history that was read without being held against the headers, a chain that went another way
//! further back than can be undone, and a registry that began from a snapshot ([`crate::storage::origin`]). In all of them the present state stays in use, with the
//! duties there are, while the history is read from its first block into a database of its own (folder `registry.check`), and one commit takes over what came of it ([`Keeper::change_over`]).
//! A restart goes on where it stopped. [`super::audit`] runs it, and [`super::survey`] may spare it receipts.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use common::sync::Mutex;
use execution::BlockRef;
use execution::Clients;
use execution::reading::ReadError;
use execution::{CallError, Client, Header};
use types::PublicKeyBytes;
use types::rules::NetworkRules;

use super::survey::{Confirmed, Plan, Survey, needed};
use crate::error::RegistryError;
use crate::keeper::fetch;
use crate::keeper::proofs::Verdicts;
use crate::keeper::{Keeper, KeeperError, KeeperSetup, Other};
use crate::state::ports::{ArmFailed, Armer, Arming, HistoryVersion, SharePlace, ShareToArm};
use crate::state::set::ExitRequest;

/// Blocks below the head that are left for the end: they may still be reorganised.
pub(super) const LEFT_FOR_THE_END: u64 = 64;
/// After this long whoever had a validator before is silent, whatever the network: eight epochs of the public ones.
const LONG_SILENT: Duration = Duration::from_secs(8 * 32 * 12);

fn folder(data: &Path) -> PathBuf {
    data.join("registry.check")
}

/// Why a second reading does not go on.
#[derive(Debug, thiserror::Error)]
pub(crate) enum SecondError {
    #[error(transparent)]
    Read(#[from] ReadError),
    #[error(transparent)]
    Keeper(#[from] KeeperError),
    #[error("cannot write to the directory registry.check: {0}")]
    Folder(std::io::Error),
    #[error("background registry sync worker exited unexpectedly")]
    Worker,
}

impl From<CallError> for SecondError {
    fn from(error: CallError) -> Self {
        Self::Read(error.into())
    }
}

/// Remembers since when shares are ours, and arms none. Whose they are is noted in the vault as with any reading.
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

/// The second reading, as far as it is.
pub(crate) struct SecondReading {
    setup: KeeperSetup,
    /// All but so many of the newest blocks are read from the clients' index, as on any first start: duties wait for it. Whoever changes over to this reads
    /// once more.
    proven_last: Option<u64>,
    aside: Arc<DeferredArmer>,
    keeper: Option<Keeper>,
    /// Blocks of which a client had left logs out of its answer, since they were told.
    holes: u64,
    /// Without one it is read whole.
    plan: Option<Plan>,
    /// While the plan is made.
    survey: Option<Box<Survey>>,
    writing: Arc<tokio::sync::Mutex<()>>,
}

impl SecondReading {
    /// Opens the one that was begun, or begins one. Blocks.
    pub(crate) fn open(setup: &KeeperSetup, proven_last: Option<u64>) -> Result<Self, RegistryError> {
        let aside = Arc::new(DeferredArmer { vault: Arc::clone(&setup.armer), since: Mutex::default() });
        let armer: Arc<dyn Armer> = Arc::<DeferredArmer>::clone(&aside);
        // Duties come first, if there are any.
        let threads = if proven_last.is_some() { setup.threads } else { 1 };
        let setup = KeeperSetup { folder: folder(&setup.folder), armer, threads, ..setup.clone() };
        let (keeper, plan) = match (Keeper::open(&setup), Plan::load(&setup.folder)) {
            (Ok(keeper), Ok(plan))
                if keeper.knows_firsts() && (keeper.is_proven() || proven_last.is_some()) =>
            {
                (keeper, plan)
            }
            unusable => {
                if let Err(error) = &unusable.0 {
                    tracing::warn!(%error, "restarting the background registry sync");
                }
                drop(unusable);
                remove(&setup.folder);
                let keeper = Keeper::open(&setup)?;
                // What could not be removed may have been read by a plan that is lost.
                if keeper.cursor().is_some() {
                    return Err(RegistryError::Worker);
                }
                (keeper, None)
            }
        };
        let (keeper, writing) = (Some(keeper), Arc::default());
        Ok(Self { setup, proven_last, aside, keeper, holes: 0, plan, survey: None, writing })
    }

    /// The same, without verifying again what another reading has.
    pub(crate) fn knowing(mut self, verdicts: Option<Arc<Verdicts>>) -> Self {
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

    /// Forgets a second reading that nobody needs any more. Blocks.
    pub(crate) fn discard(data: &Path) {
        remove(&folder(data));
    }

    pub(crate) fn cursor(&self) -> Option<BlockRef> {
        self.keeper.as_ref().and_then(Keeper::cursor)
    }

    /// How many blocks of which a client had left logs out of its answer were found since this was asked last.
    pub(crate) const fn take_holes(&mut self) -> u64 {
        std::mem::replace(&mut self.holes, 0)
    }

    /// The first block that is not read.
    pub(super) fn next_block(&self) -> u64 {
        self.cursor().map_or(self.setup.rules.deploy_block, |cursor| cursor.number.saturating_add(1))
    }

    fn confirmed(&self) -> Option<&Confirmed> {
        self.plan.as_ref()?.confirmed.as_ref()
    }

    /// Up to which block receipts are read only for what the contract's views do not prove.
    pub(super) fn narrow_until(&self) -> Option<u64> {
        self.confirmed().map(|confirmed| confirmed.narrow_until)
    }

    /// Whether receipts had an event that the index lacked, also before a restart.
    pub(super) fn has_hole(&self) -> bool {
        self.plan.as_ref().is_some_and(|plan| plan.has_hole)
    }

    /// The same of one that is not open. Blocks.
    pub(super) fn has_found_hole(data: &Path) -> bool {
        Plan::load(&folder(data)).ok().flatten().is_some_and(|plan| plan.has_hole)
    }

    /// Who holds this lock may drop the future of [`Self::read`], and call it again.
    pub(super) fn writing(&self) -> Arc<tokio::sync::Mutex<()>> {
        Arc::clone(&self.writing)
    }

    /// Connects to the client at a place, if it serves our chain.
    pub(super) async fn connect(
        clients: &Clients,
        place: usize,
        rules: &NetworkRules,
    ) -> Result<Client, CallError> {
        let client = clients.connect(place).await?;
        let (found, expected) = (client.chain_id().await?, rules.chain_id);
        if found != expected {
            return Err(CallError::Lost(format!("it serves chain {found}, not {expected}")));
        }
        Ok(client)
    }

    /// Reads everything but the newest blocks from one client; false if it stops early, at its first hole or to begin anew. Given `whole_last`, a
    /// reading that has not begun asks the contract's views about all but so many blocks.
    pub(super) async fn read(
        &mut self,
        clients: &Clients,
        place: usize,
        whole_last: Option<u64>,
        progress: impl Fn(&mut Self) + Send + Sync,
    ) -> Result<bool, SecondError> {
        let rules = Arc::clone(&self.setup.rules);
        let client = Self::connect(clients, place, &rules).await?;
        let left = rules.follow_distance.max(LEFT_FOR_THE_END);
        if let Some(block) = self.confirmed().map(|confirmed| (confirmed.block, confirmed.block_hash))
            && client.kept_header(block.0).await?.is_some_and(|header| header.hash != block.1)
        {
            // The contract was asked on another branch.
            self.begin_anew(None).await?;
        }
        if let Some(whole_last) = whole_last.filter(|_| self.plan.is_none() && self.cursor().is_none()) {
            self.make_plan(&client, whole_last.max(left)).await?;
        }
        let before = (self.has_hole(), self.narrow_until());
        loop {
            let head = client.head().await?;
            let last = head.number().saturating_sub(left).max(self.narrow_until().unwrap_or_default());
            if !Box::pin(self.step(&client, last, &head)).await? {
                return Ok(true);
            }
            progress(self);
            if (self.has_hole(), self.narrow_until()) != before {
                return Ok(false);
            }
        }
    }

    async fn make_plan(&mut self, client: &Client, whole_last: u64) -> Result<(), SecondError> {
        let narrow_until = client.head().await?.number().checked_sub(whole_last);
        let Some(narrow_until) = narrow_until.filter(|block| *block >= self.next_block()) else {
            return Ok(());
        };
        let survey = self.survey.get_or_insert_with(|| Box::new(Survey::new(narrow_until)));
        let confirmed = survey.run(client, &self.setup.rules).await?;
        self.survey = None;
        self.keep_plan(Plan { confirmed, has_hole: false }).await
    }

    /// It is on disk before a block is read by it.
    async fn keep_plan(&mut self, plan: Plan) -> Result<(), SecondError> {
        let (_writing, folder) = (self.writing().lock_owned().await, self.setup.folder.clone());
        let stored = tokio::task::spawn_blocking(move || plan.store(&folder).map(|()| plan)).await;
        self.plan = Some(stored.map_err(|_| SecondError::Worker)?.map_err(SecondError::Folder)?);
        Ok(())
    }

    /// Reads the blocks up to `last`, which must be that of the state in use or of the head it changes over to.
    pub(crate) async fn finish(
        &mut self,
        client: &Client,
        last: u64,
        head: &Header,
    ) -> Result<(), SecondError> {
        while Box::pin(self.step(client, last, head)).await? {}
        Ok(())
    }

    /// Reads the next blocks; false when there are none up to `last`.
    async fn step(&mut self, client: &Client, last: u64, head: &Header) -> Result<bool, SecondError> {
        let (cursor, first) = (self.cursor(), self.next_block());
        if first > last {
            return Ok(false);
        }
        // What came of the block that is to be remembered is seen at the end of a range.
        let last = self.setup.milestone.filter(|block| (first..=last).contains(block)).unwrap_or(last);
        let unproven = self.proven_last.and_then(|count| head.number().checked_sub(count));
        let contract = self.setup.rules.contract;
        let narrow_until = self.narrow_until().filter(|until| first <= *until);
        let found = match narrow_until {
            Some(until) => {
                fetch::narrowly(client, &needed(contract), cursor, first..=last.min(until), head).await
            }
            None => fetch::range(client, contract, cursor, first..=last, unproven, head).await,
        };
        let range = match found {
            Ok(range) => range,
            Err(ReadError::Reorganised) => return self.go_back(client).await.map(|()| true),
            Err(error) => return Err(error.into()),
        };
        let (has_hole, numbers) = (self.has_hole() || range.holes > 0, first..=range.end.number);
        if narrow_until
            .and(self.confirmed())
            .is_some_and(|confirmed| !confirmed.has_same(&numbers, &range.blocks))
        {
            tracing::warn!(
                first,
                last = range.end.number,
                "the execution client's log index is incomplete: verifying registry history again, with receipts for every event"
            );
            return self.begin_anew(Some(Plan { confirmed: None, has_hole })).await.map(|()| true);
        }
        if has_hole && !self.has_hole() {
            let confirmed = self.confirmed().cloned();
            self.keep_plan(Plan { confirmed, has_hole }).await?;
        }
        self.holes = self.holes.saturating_add(u64::try_from(range.holes).unwrap_or(u64::MAX));
        self.with_keeper(move |keeper| keeper.apply(&range).map(drop)).await?;
        Ok(true)
    }

    /// Goes back to a block of this client's chain, or begins anew.
    async fn go_back(&mut self, client: &Client) -> Result<(), SecondError> {
        let known = self.keeper.as_ref().map(Keeper::known_blocks).unwrap_or_default();
        let block = client.newest_of(&known).await?.map(|header| header.block());
        // What the contract said of a block that is gone proves nothing.
        let asked_at = self.confirmed().map(|confirmed| confirmed.block);
        match block.filter(|block| Some(block.number) >= asked_at || Some(*block) == self.cursor()) {
            Some(block) => self.with_keeper(move |keeper| keeper.roll_back(block).map(drop)).await,
            None => self.begin_anew(None).await,
        }
    }

    /// Forgets all that was read.
    async fn begin_anew(&mut self, plan: Option<Plan>) -> Result<(), SecondError> {
        let _writing = self.writing().lock_owned().await;
        let (setup, keeper) = (self.setup.clone(), self.keeper.take());
        let anew = tokio::task::spawn_blocking(move || {
            let verdicts = keeper.map(|keeper| Arc::clone(&keeper.verdicts)).unwrap_or_default();
            remove(&setup.folder);
            let mut keeper = Keeper::open(&setup).map_err(KeeperError::Registry)?;
            keeper.verdicts = verdicts;
            if keeper.cursor().is_some() {
                return Err(SecondError::Folder(std::io::ErrorKind::DirectoryNotEmpty.into()));
            }
            plan.iter().try_for_each(|plan| plan.store(&setup.folder)).map_err(SecondError::Folder)?;
            Ok((keeper, plan))
        });
        let (keeper, plan) = anew.await.map_err(|_| SecondError::Worker)??;
        self.aside.since.lock().clear();
        (self.keeper, self.plan) = (Some(keeper), plan);
        Ok(())
    }

    async fn with_keeper(
        &mut self,
        work: impl FnOnce(&mut Keeper) -> Result<(), KeeperError> + Send + 'static,
    ) -> Result<(), SecondError> {
        let _writing = self.writing().lock_owned().await;
        let mut keeper = self.keeper.take().ok_or(SecondError::Worker)?;
        let done = tokio::task::spawn_blocking(move || {
            let answer = work(&mut keeper);
            (keeper, answer)
        });
        let (keeper, answer) = done.await.map_err(|_| SecondError::Worker)?;
        self.keeper = Some(keeper);
        Ok(answer?)
    }

    /// What the state in use changes over to. On another branch than before (`newest` is the time of its newest block), shares that were given to us lately are
    /// armed anew: who had the validator before may not be silent yet.
    pub(crate) fn other(&self, newest: Option<u64>) -> Option<Other<'_>> {
        let (keeper, since) = (self.keeper.as_ref()?, self.aside.since.lock().clone());
        let again = newest.map_or_else(BTreeSet::new, |newest| {
            let lately = newest.saturating_sub(LONG_SILENT.as_secs());
            // After a restart the time is not known.
            let is_late =
                |validator: &PublicKeyBytes| since.get(validator).is_none_or(|time| *time >= lately);
            keeper.ours().iter().map(|place| place.validator).filter(is_late).collect()
        });
        Some(Other { keeper, since, again, exact_from: self.confirmed().map(|confirmed| confirmed.block) })
    }
}

fn remove(folder: &Path) {
    // By another name first: a crash must not leave a database without its plan.
    let gone = folder.with_added_extension("old");
    let _absent = std::fs::remove_dir_all(&gone);
    match std::fs::rename(folder, &gone).and_then(|()| std::fs::remove_dir_all(&gone)) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
            tracing::warn!(folder = %folder.display(), %error, "an unused directory could not be removed");
        }
        _ => {}
    }
}
