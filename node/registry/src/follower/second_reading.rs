//! A second reading of the contract's history, beside the state in use.
//!
//! Three things ask for one: a history that was read without being held against the headers, a chain that went another way
//! further back than can be undone, and a registry that began from a snapshot ([`crate::storage::origin`]). In all of them the present state stays in use, with the
//! duties there are, while the history is read from its first block into a database of its own (folder `registry.check`), and one commit takes over what came of it ([`Keeper::change_over`]).
//! A restart goes on where it stopped.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use common::Backoff;
use execution::BlockRef;
use execution::Clients;
use execution::reading::ReadError;
use execution::{CallError, Client, Header};
use types::PublicKeyBytes;

use crate::error::RegistryError;
use crate::keeper::fetch;
use crate::keeper::proofs::Verdicts;
use crate::keeper::{Keeper, KeeperError, KeeperSetup, Other};
use crate::state::ports::{ArmFailed, Armer, Arming, HistoryMark, SharePlace, ShareToArm};
use crate::state::set::ExitRequest;

/// Blocks below the head that are left for the end: they may still be reorganised.
const LEFT_FOR_THE_END: u64 = 64;
/// While no client has the history, the pause grows to so many times the usual one.
const PRUNED_PAUSE: u32 = 32;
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

impl DeferredArmer {
    fn since(&self) -> MutexGuard<'_, BTreeMap<PublicKeyBytes, u64>> {
        self.since.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Armer for DeferredArmer {
    fn claim(&self, given: &[SharePlace]) -> Result<Vec<SharePlace>, ArmFailed> {
        self.vault.claim(given)
    }

    fn arm(&self, shares: Vec<ShareToArm>, _arming: Arming) -> Result<(), ArmFailed> {
        let known = shares.iter().filter_map(|share| Some((share.place.validator, share.since?)));
        self.since().extend(known);
        Ok(())
    }

    fn disarm(&self, places: &[SharePlace]) -> Result<(), ArmFailed> {
        let mut since = self.since();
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

    fn mark(&self) -> HistoryMark {
        self.vault.mark()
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
}

impl SecondReading {
    /// Opens the one that was begun, or begins one. Blocks.
    pub(crate) fn open(setup: &KeeperSetup, proven_last: Option<u64>) -> Result<Self, RegistryError> {
        let aside = Arc::new(DeferredArmer { vault: Arc::clone(&setup.armer), since: Mutex::default() });
        let armer: Arc<dyn Armer> = Arc::<DeferredArmer>::clone(&aside);
        // Duties come first, if there are any.
        let threads = if proven_last.is_some() { setup.threads } else { 1 };
        let setup = KeeperSetup { folder: folder(&setup.folder), armer, threads, ..setup.clone() };
        let keeper = match Keeper::open(&setup) {
            Ok(keeper) if keeper.is_proven() || proven_last.is_some() => keeper,
            unusable => {
                if let Err(error) = &unusable {
                    tracing::warn!(%error, "restarting the background registry sync");
                }
                drop(unusable);
                remove(&setup.folder);
                Keeper::open(&setup)?
            }
        };
        Ok(Self { setup, proven_last, aside, keeper: Some(keeper), holes: 0 })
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

    /// Reads everything but the newest blocks, however long it takes. `progress` is told the last block that was read, and what
    /// [`SecondReading::take_holes`] tells.
    pub(crate) async fn read(
        mut self,
        mut clients: Clients,
        pause: Duration,
        progress: impl Fn(u64, u64) + Send + Sync,
    ) -> Result<Self, RegistryError> {
        let mut pruned = Backoff::new(pause, pause.saturating_mul(PRUNED_PAUSE));
        loop {
            clients.update();
            let place = clients.by_failures().first().copied().unwrap_or_default();
            let before = self.cursor();
            let error = match self.read_from(&clients, place, &progress).await {
                Ok(()) => return Ok(self),
                Err(SecondError::Keeper(KeeperError::Registry(error))) => return Err(error),
                Err(SecondError::Worker) => return Err(RegistryError::Worker),
                Err(error) => error,
            };
            let name = clients.name(place);
            if self.cursor() == before {
                clients.failed(&name);
            } else {
                clients.worked(&name);
                pruned.reset();
            }
            if let SecondError::Read(ReadError::Pruned(block)) = error {
                if pruned.failures() == 0 {
                    tracing::warn!(
                        block,
                        "cannot verify registry history: no execution client has the old logs. Add a client with full log history to `execution.history_urls`"
                    );
                }
                tokio::time::sleep(pruned.failed()).await;
                continue;
            }
            tracing::info!(client = %name, %error, "background registry sync interrupted; retrying");
            tokio::time::sleep(pause).await;
        }
    }

    async fn read_from(
        &mut self,
        clients: &Clients,
        place: usize,
        progress: &(impl Fn(u64, u64) + Send + Sync),
    ) -> Result<(), SecondError> {
        let client = clients.connect(place).await?;
        let (found, expected) = (client.chain_id().await?, self.setup.rules.chain_id);
        if found != expected {
            return Err(CallError::Lost(format!("it serves chain {found}, not {expected}")).into());
        }
        loop {
            if clients.are_outdated() {
                return Err(CallError::Lost("the configured execution clients changed".to_owned()).into());
            }
            let head = client.head().await?;
            let last = head.number().saturating_sub(self.setup.rules.follow_distance.max(LEFT_FOR_THE_END));
            if !self.step(&client, last, &head).await? {
                return Ok(());
            }
            if let Some(cursor) = self.cursor() {
                progress(cursor.number, self.take_holes());
            }
        }
    }

    /// Reads the blocks up to `last`, which must be that of the state in use or of the head it changes over to.
    pub(crate) async fn finish(
        &mut self,
        client: &Client,
        last: u64,
        head: &Header,
    ) -> Result<(), SecondError> {
        while self.step(client, last, head).await? {}
        Ok(())
    }

    /// Reads the next blocks; false when there are none up to `last`.
    async fn step(&mut self, client: &Client, last: u64, head: &Header) -> Result<bool, SecondError> {
        let cursor = self.cursor();
        let first = cursor.map_or(self.setup.rules.deploy_block, |cursor| cursor.number.saturating_add(1));
        if first > last {
            return Ok(false);
        }
        // What came of the block that is to be remembered is seen at the end of a range.
        let last = self.setup.milestone.filter(|block| (first..=last).contains(block)).unwrap_or(last);
        let unproven = self.proven_last.and_then(|count| head.number().checked_sub(count));
        let contract = self.setup.rules.contract;
        match fetch::range(client, contract, cursor, first..=last, unproven, head).await {
            Ok(range) => {
                self.holes = self.holes.saturating_add(u64::try_from(range.holes).unwrap_or(u64::MAX));
                self.with_keeper(move |keeper| keeper.apply(&range).map(drop)).await?;
            }
            Err(ReadError::Reorganised) => self.go_back(client).await?,
            Err(error) => return Err(error.into()),
        }
        Ok(true)
    }

    /// Goes back to a block of this client's chain, or begins anew.
    async fn go_back(&mut self, client: &Client) -> Result<(), SecondError> {
        let known = self.keeper.as_ref().map(Keeper::known_blocks).unwrap_or_default();
        if let Some(block) = client.newest_of(&known).await? {
            let block = block.block();
            return self.with_keeper(move |keeper| keeper.roll_back(block).map(drop)).await;
        }
        let (setup, keeper) = (self.setup.clone(), self.keeper.take());
        let anew = tokio::task::spawn_blocking(move || {
            drop(keeper);
            remove(&setup.folder);
            Keeper::open(&setup)
        });
        let keeper = anew.await.map_err(|_| SecondError::Worker)?;
        self.aside.since().clear();
        self.keeper = Some(keeper.map_err(KeeperError::Registry)?);
        Ok(())
    }

    async fn with_keeper(
        &mut self,
        work: impl FnOnce(&mut Keeper) -> Result<(), KeeperError> + Send + 'static,
    ) -> Result<(), SecondError> {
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
        let (keeper, since) = (self.keeper.as_ref()?, self.aside.since().clone());
        let again = newest.map_or_else(BTreeSet::new, |newest| {
            let lately = newest.saturating_sub(LONG_SILENT.as_secs());
            // After a restart the time is not known.
            let is_late =
                |validator: &PublicKeyBytes| since.get(validator).is_none_or(|time| *time >= lately);
            keeper.ours().iter().map(|place| place.validator).filter(is_late).collect()
        });
        Some(Other { keeper, since, again })
    }
}

fn remove(folder: &Path) {
    match std::fs::remove_dir_all(folder) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
            tracing::warn!(folder = %folder.display(), %error, "an unused directory could not be removed");
        }
        _ => {}
    }
}
