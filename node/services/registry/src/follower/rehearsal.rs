//! A dry run of a first start from a checkpoint: the real follower runs in a temporary directory, with a
//! vault that holds no key.

use std::sync::Arc;

use execution::BlockRef;
use parking_lot::Mutex;
use types::{Address, OperatorId, PublicKeyBytes, Root};
use url::Url;

use super::checkpoints::{CheckpointSource, NotTaken};
use super::{FollowError, Follower, connection_error};
use crate::error::RegistryError;
use crate::follower::handle::{Registry, RegistryConfig};
use crate::state::faults::ShareFault;
use crate::state::nobody::Nobody;
use crate::state::ports::{
    ArmFailed, Armer, Arming, HistoryVersion, ShareKey, ShareOpener, SharePlace, ShareToArm,
};
use crate::state::set::ExitRequest;
use crate::state::word::UnprovenShares;
use crate::storage::firsts::FirstValidators;

/// The result of a checkpoint dry run: the checkpoint, and our shares after later logs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rehearsed {
    /// Its block.
    pub block: BlockRef,
    /// Its digest.
    pub digest: Root,
    /// Block time, Unix seconds.
    pub time: u64,
    /// Unix time of the newest block that gives us a share which would sign; `time` if none is newer.
    pub since: u64,
    /// Our id, if registered.
    pub operator: Option<OperatorId>,
    /// The validators whose share would sign.
    pub signing: Vec<PublicKeyBytes>,
    /// Validators that would not, and why.
    pub not_signing: Vec<(PublicKeyBytes, ShareFault)>,
    /// Our liquidated validators, in neither list.
    pub liquidated: usize,
    /// How many of `signing` are proven.
    pub proven: usize,
    /// Owners whose fee recipient only the checkpoint names.
    pub unproven_recipients: Vec<Address>,
    /// Why proofs are missing, and what to do.
    pub lacking: Option<String>,
    /// Whether shares were decrypted, rather than assumed valid.
    pub opened: bool,
}

/// Assumes all shares are valid.
struct UncheckedOpener;

impl ShareOpener for UncheckedOpener {
    fn check(
        &self,
        ciphertext: &[u8],
        _: &PublicKeyBytes,
    ) -> Result<Result<ShareKey, ShareFault>, ArmFailed> {
        Ok(Ok(ShareKey::Encrypted(ciphertext.to_vec())))
    }

    fn reopen(&self, ciphertext: &[u8], _: &PublicKeyBytes) -> Option<ShareKey> {
        Some(ShareKey::Encrypted(ciphertext.to_vec()))
    }
}

/// An empty signing history in memory. Secrets are dropped as they come.
#[derive(Default)]
struct DryRunArmer {
    firsts: Mutex<FirstValidators>,
    since: Mutex<Option<u64>>,
}

impl Armer for DryRunArmer {
    fn claim(&self, given: &[SharePlace]) -> Result<Vec<SharePlace>, ArmFailed> {
        Ok(self.firsts.lock().claim(given))
    }

    fn rebind(&self, _firsts: &[SharePlace]) -> Result<(), ArmFailed> {
        Ok(())
    }

    fn arm(&self, shares: Vec<ShareToArm>, _arming: Arming) -> Result<(), ArmFailed> {
        let now = common::time::unix_seconds();
        let mut since = self.since.lock();
        *since = shares.iter().map(|share| share.since.unwrap_or(now)).max().max(*since);
        Ok(())
    }

    fn disarm(&self, _places: &[SharePlace]) -> Result<(), ArmFailed> {
        Ok(())
    }

    fn remove_exits(&self, _validators: &[PublicKeyBytes]) -> Result<(), ArmFailed> {
        Ok(())
    }

    fn keep_exits(&self, _requests: &[ExitRequest]) -> Result<(), ArmFailed> {
        Ok(())
    }

    fn history_version(&self) -> HistoryVersion {
        Nobody.history_version()
    }
}

fn unconfirmed(why: impl std::fmt::Display) -> NotTaken {
    NotTaken::Unconfirmed(why.to_string())
}

fn not_taken(trouble: FollowError) -> NotTaken {
    match trouble {
        FollowError::Fatal(error) => unconfirmed(error),
        FollowError::Client(problem) => unconfirmed(problem),
        FollowError::Internal(error) => unconfirmed(error),
        FollowError::SwitchClient => unconfirmed("the execution clients changed"),
    }
}

/// Fetches, confirms and proves a checkpoint, and reads the logs after it. Works in a new directory below
/// `config.folder`, which is removed afterwards. Without an `opener` no share is decrypted.
///
/// # Errors
/// Why a node would not load it.
pub async fn rehearse(
    config: RegistryConfig,
    history_urls: &[Url],
    opener: Option<Arc<dyn ShareOpener>>,
    source: Arc<dyn CheckpointSource>,
    unproven: UnprovenShares,
) -> Result<Rehearsed, NotTaken> {
    let dir = tempfile::Builder::new().prefix("capstan-rehearsal-").tempdir_in(&config.folder);
    let dir = dir.map_err(|error| unconfirmed(format!("no temporary directory (set TMPDIR): {error}")))?;
    let config = RegistryConfig { folder: dir.path().to_owned(), ..config };
    let (opened, stage) = (opener.is_some(), Arc::<DryRunArmer>::default());
    let (opener, armer) =
        (opener.unwrap_or_else(|| Arc::new(UncheckedOpener)), Arc::<DryRunArmer>::clone(&stage));
    let open = tokio::task::spawn_blocking(move || Registry::open(config, opener, armer));
    let (registry, follower) = open.await.map_err(unconfirmed)?.map_err(unconfirmed)?;
    let mut follower = Box::new(follower.with_history_urls(history_urls).with_checkpoints(source, unproven));
    let time = Box::pin(follower.rehearse()).await?;

    let keeper = follower.keeper.as_ref().and_then(|keeper| Some((keeper.basis()?, keeper.set())));
    let (basis, set) = keeper.ok_or_else(|| unconfirmed(RegistryError::Worker))?;
    let own = set.validators().values().filter(|row| set.own_share(&row.key).is_some());
    let (liquidated, active): (Vec<_>, Vec<_>) = own.partition(|row| row.liquidated);
    let since = *stage.since.lock();
    Ok(Rehearsed {
        block: basis.block,
        digest: basis.digest,
        time,
        since: since.unwrap_or(time),
        operator: set.own_operator,
        signing: set.own_active().map(|(row, _)| row.key).collect(),
        not_signing: active.iter().filter_map(|row| Some((row.key, set.share_fault(&row.key)?))).collect(),
        liquidated: liquidated.len(),
        proven: set.proofs.proven,
        unproven_recipients: set.proofs.unproven_recipients.clone(),
        lacking: registry.status().proofs_missing,
        opened,
    })
}

impl Follower {
    /// Runs the startup steps up to the first duty, and returns the time of the checkpoint's block.
    async fn rehearse(&mut self) -> Result<u64, NotTaken> {
        let (client, time) = loop {
            let client = self.connect().await.map_err(not_taken)?;
            match self.attempt_checkpoint(&client, None).await.map_err(not_taken)? {
                Err(NotTaken::Unconfirmed(_)) if self.clients.has_other_without_failure(&client.name) => {
                    self.clients.failed(&client.name);
                }
                time => break (client, time?),
            }
        };
        let asked = self.keeper.as_ref().and_then(|keeper| keeper.lacks_proofs()).unwrap_or_default();
        let head = client.head().await.map_err(|error| not_taken(connection_error(&client, &error)))?;
        let target = head.number().saturating_sub(self.setup.rules.follow_distance);
        while let Some(cursor) = self.cursor().filter(|cursor| cursor.number < target) {
            let step = self.step(&client, cursor.number.saturating_add(1), target, &head);
            Box::pin(step).await.map_err(not_taken)?;
        }
        self.follow_tuples(head.timestamp()).await.map_err(not_taken)?;
        match self.keeper.as_ref().and_then(|keeper| keeper.lacks_proofs()) {
            None => self.senders.status.send_modify(|status| status.proofs_missing = None),
            // Owners that came after the checkpoint.
            Some(now) if now.keys().any(|owner| !asked.contains_key(owner)) => {
                if let Some((digest, seeker)) = self.next_seeker() {
                    let sought = seeker.run(&client).await;
                    self.take_proofs(digest, sought, head.timestamp()).await.map_err(not_taken)?;
                }
            }
            Some(_) => {}
        }
        Ok(time)
    }
}
