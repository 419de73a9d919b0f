//! Checks the data directory by running the startup steps on copies of the databases.
//!
//! Opening a database locks, repairs and migrates it, and a check may do none of that to the original.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use beacon::{BeaconNodes, Expectations};
use common::Reporter;
use crypto::rsa::{OperatorPrivateKey, OperatorPublicKey};
use registry::{
    ArmFailed, Armer, Arming, ExitRequest, Finding, HistoryVersion, Nobody, Registry, RegistryConfig,
    ShareFault, ShareKey, ShareOpener, SharePlace, ShareToArm, Timing,
};
use store::{HistoryDb, JournalDb, RegistryDb, StoreError};
use tokio::task::spawn_blocking;
use tokio::time::timeout;
use types::{ChainRules, Epoch, NetworkRules, OperatorId, PublicKeyBytes};
use vault::{HistoryError, SlashingPause, Vault, interchange};

use crate::config::NodeConfig;
use crate::control::client::Control;
use crate::databases::{open_history_copy, unopened};
use crate::retired;
use crate::setup::{beacon_settings, execution_urls, key_text, open_operator_key, stated_public_key};
use crate::tasks::takeover;

/// An operator's key, as far as this machine has it.
#[derive(Clone)]
pub struct Keys {
    /// Public key.
    pub public: OperatorPublicKey,
    /// `None` if a remote signer has it.
    pub secret: Option<Arc<OperatorPrivateKey>>,
}

impl Keys {
    /// Opens the keys; `None` for an observer.
    ///
    /// # Errors
    /// As at startup.
    pub fn open(config: &NodeConfig, out: impl Reporter + Copy) -> anyhow::Result<Option<Self>> {
        let secret = open_operator_key(config, out)?.map(Arc::new);
        let public = secret.as_ref().map(|key| key.public_key().clone()).or(stated_public_key(config)?);
        Ok(public.map(|public| Self { public, secret }))
    }

    /// The local share decryptor.
    #[must_use]
    pub fn opener(&self) -> Option<Arc<dyn ShareOpener>> {
        self.secret.clone().map(|secret| secret as _)
    }
}

/// The registry that startup would resume.
#[derive(Debug)]
pub struct Stored {
    /// The last block that it has read.
    pub block: u64,
    /// Our id, if registered by then.
    pub operator: Option<OperatorId>,
    /// Validators whose share signs.
    pub signing: BTreeSet<PublicKeyBytes>,
    /// Our other unliquidated validators; the fault is `None` where only the remote signer can determine it.
    pub not_signing: Vec<(PublicKeyBytes, Option<ShareFault>)>,
    /// How many of `signing` the slashing brake stops until its release.
    pub braked: usize,
    /// The checkpoint that it rests on.
    pub checkpoint: Option<registry::Basis>,
}

/// What a start would find.
#[derive(Debug, Default)]
pub struct Inspected {
    /// `None` if it would begin a new registry.
    pub stored: Option<Stored>,
    /// The registry is of a retired contract, and would be set aside.
    pub leaves_contract: bool,
}

/// Whether a node runs in this data directory.
#[must_use]
pub fn is_running(dir: &Path) -> bool {
    Control::connect(dir).is_ok()
}

/// Opens copies of the databases in the empty directory `scratch`. Waits up to `max_wait` for a beacon node;
/// without one, chain-dependent checks are skipped.
///
/// # Errors
/// The error that startup would hit; or copying fails, which needs no decision ([`crate::errors`]).
pub async fn inspect(
    config: &NodeConfig,
    rules: &NetworkRules,
    keys: Option<&Keys>,
    scratch: &Path,
    max_wait: Duration,
) -> anyhow::Result<Inspected> {
    let (from, to, signs) = (config.data_dir.clone(), scratch.to_owned(), keys.is_some());
    let (registry, history) = spawn_blocking(move || copy_databases(&from, &to, signs)).await??;
    let own_text = key_text(keys.map(|keys| &keys.public));
    let is_retired =
        registry.map(|db| retired::is_retired(&db, rules, &own_text, history.as_ref())).transpose()?;
    let rules = Arc::new(rules.clone());
    let history_version = history.as_ref().map_or_else(
        || Nobody.history_version(),
        |db| HistoryVersion { id: db.id(), generation: db.generation() },
    );
    let brakes = history.as_ref().map(vault::read_pauses).transpose()?.unwrap_or_default();
    if let Some(history) = history {
        check_history(history, config, &rules, max_wait).await?;
    }
    if is_retired != Some(false) {
        return Ok(Inspected { stored: None, leaves_contract: is_retired.is_some() });
    }
    let config = RegistryConfig {
        folder: scratch.to_owned(),
        urls: execution_urls(config)?,
        operator_key_text: own_text,
        timing: Timing::of(&rules),
        rules,
    };
    let opener = keys.and_then(Keys::opener).unwrap_or_else(|| Arc::new(OfflineSigner));
    let armer = Arc::new(NoopArmer(history_version));
    let summarize =
        move || anyhow::Ok(summarize_registry(&Registry::open(config, opener, armer)?.0, &brakes));
    Ok(Inspected { stored: spawn_blocking(summarize).await??, leaves_contract: false })
}

/// Returns the registry and the history, as far as they exist.
fn copy_databases(
    from: &Path,
    to: &Path,
    signs: bool,
) -> anyhow::Result<(Option<RegistryDb>, Option<HistoryDb>)> {
    let history = match signs.then(|| open_history_copy(from, to)) {
        None | Some(Err(StoreError::Missing { .. })) => None,
        Some(opened) => Some(opened.map_err(unopened)?),
    };
    match JournalDb::open_view(from, to) {
        // Startup recreates a damaged journal.
        Ok(_) | Err(StoreError::Missing { .. } | StoreError::Damaged { .. } | StoreError::Engine { .. }) => {}
        Err(error) => return Err(error.into()),
    }
    match RegistryDb::open_copy(from, to) {
        Ok(registry) => Ok((Some(registry), history)),
        Err(StoreError::Missing { .. }) => Ok((None, history)),
        Err(error) => Err(error.into()),
    }
}

/// Fails if startup could not open it.
async fn check_history(
    history: HistoryDb,
    config: &NodeConfig,
    rules: &Arc<NetworkRules>,
    max_wait: Duration,
) -> anyhow::Result<()> {
    let is_in_group = vault::group::replication_position(&history)?.is_some();
    if is_in_group && !config.standby.is_on() {
        return Err(HistoryError::InGroup.into());
    }
    let expected = Expectations::of(rules, interchange::stored_genesis_root(&history)?);
    let nodes = BeaconNodes::start(&beacon_settings(config, rules), expected)?;
    let Ok(spec) = timeout(max_wait, nodes.chain()).await else { return Ok(()) };
    let chain = Arc::new(ChainRules::new(Arc::clone(rules), spec?)?);
    // A group's history opens only with its lease.
    if is_in_group {
        return Ok(());
    }
    let vault = Arc::new(spawn_blocking(move || Vault::open(history, chain)).await??);
    takeover::prepare(&vault).await?;
    Ok(())
}

fn summarize_registry(registry: &Registry, brakes: &[SlashingPause]) -> Option<Stored> {
    let (set, known) = (registry.set(), *registry.completeness().borrow());
    let checkpoint = known.checkpoint.filter(|basis| basis.finding == Finding::Unread);
    // A snapshot is not used for signing: events are read as at a first start.
    if checkpoint.is_none() && known.origin.is_some_and(|origin| origin.finding == Finding::Unread) {
        return None;
    }
    let is_held = |key: &PublicKeyBytes| {
        set.own_share(key).is_some_and(|share| !share.usable)
            && set.validator(key).is_some_and(|row| !row.liquidated)
    };
    let held = set.validators().keys().filter(|key| is_held(key));
    let is_braked =
        |owner| brakes.iter().any(|brake| brake.owner == owner && brake.holds_in(Epoch(u64::MAX)));
    Some(Stored {
        block: registry.status().block?.number,
        operator: set.own_operator,
        signing: set.own_active().map(|(row, _)| row.key).collect(),
        not_signing: held.map(|key| (*key, set.share_fault(key))).collect(),
        braked: set.own_active().filter(|(row, _)| is_braked(row.owner)).count(),
        checkpoint,
    })
}

/// Stand-in for a remote signer that is not called, as if it were down.
struct OfflineSigner;

impl ShareOpener for OfflineSigner {
    fn check(&self, _: &[u8], _: &PublicKeyBytes) -> Result<Result<ShareKey, ShareFault>, ArmFailed> {
        Err("the remote signer is not asked".into())
    }

    fn reopen(&self, ciphertext: &[u8], _: &PublicKeyBytes) -> Option<ShareKey> {
        Some(ShareKey::Encrypted(ciphertext.to_vec()))
    }
}

/// Arms nothing; reports this version.
struct NoopArmer(HistoryVersion);

impl Armer for NoopArmer {
    fn claim(&self, given: &[SharePlace]) -> Result<Vec<SharePlace>, ArmFailed> {
        Nobody.claim(given)
    }

    fn rebind(&self, firsts: &[SharePlace]) -> Result<(), ArmFailed> {
        Nobody.rebind(firsts)
    }

    fn arm(&self, shares: Vec<ShareToArm>, arming: Arming) -> Result<(), ArmFailed> {
        Nobody.arm(shares, arming)
    }

    fn disarm(&self, places: &[SharePlace]) -> Result<(), ArmFailed> {
        Nobody.disarm(places)
    }

    fn remove_exits(&self, validators: &[PublicKeyBytes]) -> Result<(), ArmFailed> {
        Nobody.remove_exits(validators)
    }

    fn keep_exits(&self, requests: &[ExitRequest]) -> Result<(), ArmFailed> {
        Nobody.keep_exits(requests)
    }

    fn history_version(&self) -> HistoryVersion {
        self.0
    }
}
