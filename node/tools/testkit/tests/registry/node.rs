//! A node that follows the chain, and watches whether duties go on.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use crypto::bls::SecretKey;
use crypto::rsa::ShareError;
use registry::{
    ArmFailed, Armer, Arming, ExitRequest, HistoryVersion, Registry, RegistryConfig, RegistryError,
    ShareDecryptor, SharePlace, ShareToArm, Timing,
};
use store::{FileId, Generation, StoreError};
use test_support::execution::events::{contract, key, operator_text};
use tokio::task::JoinHandle;
use types::rules::NetworkRules;
use types::{PublicKeyBytes, Root};
use url::Url;

use crate::script::STAYING;

/// Within this time a node is done, whatever its clients do.
const PATIENCE: Duration = Duration::from_secs(120);

/// Opens shares that are in clear.
struct Opener;

impl ShareDecryptor for Opener {
    fn decrypt(&self, ciphertext: &[u8], _registered: &PublicKeyBytes) -> Result<SecretKey, ShareError> {
        SecretKey::from_be_bytes(ciphertext[..32].try_into().unwrap()).map_err(|_| ShareError::Plaintext)
    }
}

/// Holds shares, and notices when one of a validator that stays is taken from it.
#[derive(Default)]
pub struct Vault {
    armed: Mutex<BTreeSet<SharePlace>>,
    paused: AtomicBool,
}

impl Armer for Vault {
    fn claim(&self, _given: &[SharePlace]) -> Result<Vec<SharePlace>, ArmFailed> {
        Ok(Vec::new())
    }

    fn arm(&self, shares: Vec<ShareToArm>, _arming: Arming) -> Result<(), ArmFailed> {
        self.armed.lock().unwrap().extend(shares.iter().map(|share| share.place));
        Ok(())
    }

    fn rebind(&self, _firsts: &[SharePlace]) -> Result<(), ArmFailed> {
        Ok(())
    }

    fn disarm(&self, places: &[SharePlace]) -> Result<(), ArmFailed> {
        let mut armed = self.armed.lock().unwrap();
        armed.retain(|place| !places.contains(place));
        let stays = places.iter().any(|place| STAYING.map(key).contains(&place.validator));
        self.paused.fetch_or(stays, Ordering::SeqCst);
        Ok(())
    }

    fn remove_exits(&self, _validators: &[PublicKeyBytes]) -> Result<(), ArmFailed> {
        Ok(())
    }

    fn keep_exits(&self, _requests: &[ExitRequest]) -> Result<(), ArmFailed> {
        Ok(())
    }

    fn history_version(&self) -> HistoryVersion {
        HistoryVersion { id: FileId([7; 16]), generation: Generation(1) }
    }
}

fn rules() -> Arc<NetworkRules> {
    let mut rules =
        NetworkRules::from_toml(include_str!("../../../../rules/types/samples/local.toml")).unwrap();
    (rules.contract, rules.follow_distance) = (contract(), 0);
    Arc::new(rules)
}

fn timing(proven_first: u64) -> Timing {
    Timing {
        poll: Duration::from_millis(3),
        poll_with_subscription: Duration::from_millis(50),
        request: Duration::from_secs(10),
        backoff_least: Duration::from_millis(2),
        backoff_most: Duration::from_millis(20),
        stale_after: Duration::from_secs(3600),
        late_after: Duration::from_secs(3600),
        leave_after: Duration::from_secs(3600),
        proven_first,
    }
}

pub struct Node {
    pub registry: Registry,
    vault: Arc<Vault>,
    task: JoinHandle<Result<(), RegistryError>>,
    watch: JoinHandle<()>,
}

impl Node {
    /// `proven_first` is how many of the newest blocks are held against their headers before the first duties.
    pub async fn start(folder: &Path, urls: Vec<Url>, proven_first: u64) -> Self {
        let config = RegistryConfig {
            folder: folder.to_owned(),
            rules: rules(),
            urls,
            operator_key_text: operator_text(1),
            timing: timing(proven_first),
        };
        let vault = Arc::new(Vault::default());
        let (registry, follower) = loop {
            let armer: Arc<dyn Armer> = Arc::<Vault>::clone(&vault);
            match Registry::open(config.clone(), Arc::new(Opener), armer) {
                // The last commit of the one before is still on its way: it ends by itself, in a process that goes on.
                Err(RegistryError::Store(StoreError::InUse { .. })) => {
                    tokio::time::sleep(Duration::from_millis(2)).await;
                }
                opened => break opened.unwrap(),
            }
        };
        let (mut sets, noticed) = (registry.sets(), Arc::clone(&vault));
        let watch = tokio::spawn(async move {
            let mut began = false;
            loop {
                let active: BTreeSet<_> =
                    sets.borrow_and_update().own_active().map(|(row, _)| row.key).collect();
                let stay = STAYING.iter().all(|validator| active.contains(&key(*validator)));
                noticed.paused.fetch_or(began && !stay, Ordering::SeqCst);
                began |= stay;
                if sets.changed().await.is_err() {
                    return;
                }
            }
        });
        Self { registry, vault, task: tokio::spawn(follower.run()), watch }
    }

    /// Waits until everything up to this block is proven, applied and published. However long the chain is: only a standstill is a failure.
    pub async fn at(&self, number: u64, hash: Root) -> Result<Root, String> {
        let mut completeness = self.registry.completeness();
        loop {
            let known = *completeness.borrow_and_update();
            if known.proven == Some(number) {
                break;
            }
            if tokio::time::timeout(PATIENCE, completeness.changed()).await.is_err() {
                return Err(format!("still {known:?}, {:?}", self.registry.status()));
            }
        }
        let mut statuses = self.registry.statuses();
        let reached = statuses.wait_for(|status| {
            let block = status.block.map(|block| (block.number, block.hash));
            block == Some((number, hash)) && status.digest.is_some() && status.problem.is_none()
        });
        match tokio::time::timeout(PATIENCE, reached).await {
            Ok(status) => Ok(status.unwrap().digest.unwrap()),
            Err(_) => Err(format!("still {:?}", self.registry.status())),
        }
    }

    /// Whether a validator that stays was ever without its duties.
    pub fn paused(&self) -> bool {
        self.vault.paused.load(Ordering::SeqCst)
    }

    /// Ends it between two commits.
    pub async fn stop(self) {
        self.task.abort();
        let _cancelled = self.task.await;
        self.watch.abort();
    }
}
