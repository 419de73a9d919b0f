//! Helpers: registrations that are not in order, and an armer that remembers.

mod activity;
mod applying;
mod beginning;
mod binding;
mod changing_over;
mod client_trouble;
mod completeness;
mod each_client;
mod first_start;
mod following;
mod fork;
mod keeping;
mod moving;
mod other_rules;
mod pacing;
mod partial_failure;
mod portions;
mod pruning;
mod recipients;
mod reorganising;
mod replaying;
mod snapshots;
mod standing;
mod tip;
mod without_filters;

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use alloy_primitives::U256;
use contracts_abi::RegistryEvent;
use crypto::bls::SecretKey;
use crypto::rsa::ShareError;
use store::{FileId, Generation};
use test_support::execution::abi;
use test_support::execution::chain::Chain;
use test_support::execution::client::{Backend, Running};
use test_support::execution::events::{
    FOUR, contract, exit, key, liquidation, operator_added, operator_text, owner, reactivation, registration,
    registration_with_copy, removal, share_bytes, share_secret, with_proofs,
};
use types::rules::NetworkRules;
use types::{Address, OperatorId, PublicKeyBytes};

use crate::state::ports::{ArmFailed, Armer, Arming, HistoryVersion, ShareDecryptor, SharePlace, ShareToArm};
use crate::state::set::ExitRequest;

fn place(validator: u8, operator: u64) -> SharePlace {
    SharePlace { validator: key(validator), share: share_secret(validator, operator).public_key().to_bytes() }
}

/// `count` operators from 1 on.
fn operators(count: u64) -> Vec<RegistryEvent> {
    (1..=count).map(operator_added).collect()
}

/// The same registration with other shares bytes.
fn with_shares(event: RegistryEvent, change: impl FnOnce(&mut Vec<u8>)) -> RegistryEvent {
    let RegistryEvent::ValidatorAdded { owner, operator_ids, public_key, mut shares, cluster } = event else {
        panic!("not a registration");
    };
    change(&mut shares);
    RegistryEvent::ValidatorAdded { owner, operator_ids, public_key, shares, cluster }
}

/// The same registration with a ciphertext that the operator at `position` of four cannot open.
fn with_bad_ciphertext(event: RegistryEvent, position: usize) -> RegistryEvent {
    with_shares(event, |shares| shares[96 + 4 * 48 + position * 256 + 32] = 0xff)
}

fn redirection(owner: Address, recipient: u8) -> RegistryEvent {
    RegistryEvent::FeeRecipientAddressUpdated { owner, recipient: Address::repeat_byte(recipient) }
}

/// Opens what [`registration`] seals for one operator.
struct Opener(OperatorId);

impl ShareDecryptor for Opener {
    fn decrypt(&self, ciphertext: &[u8], registered: &PublicKeyBytes) -> Result<SecretKey, ShareError> {
        if u64::from(ciphertext[32]) != self.0.get() {
            return Err(ShareError::Decrypt);
        }
        let secret = SecretKey::from_be_bytes(ciphertext[..32].try_into().unwrap())
            .map_err(|_| ShareError::Plaintext)?;
        let found = secret.public_key().to_bytes();
        if found == *registered {
            Ok(secret)
        } else {
            Err(ShareError::PublicKey { found, registered: *registered })
        }
    }
}

/// What an armer was asked.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Asked {
    Arm(Vec<SharePlace>, Arming),
    Disarm(Vec<SharePlace>),
    RemoveExits(Vec<PublicKeyBytes>),
    KeepExits(Vec<ExitRequest>),
}

/// Remembers what it was asked; fails while the switch is on.
struct Spy {
    asked: Mutex<Vec<Asked>>,
    failing: AtomicBool,
    refuses_disarming: AtomicBool,
    history_version: Mutex<HistoryVersion>,
    /// Since when each share is ours, as it was said at its arming.
    since: Mutex<Vec<Option<u64>>>,
    /// The first validator of each share.
    claimed: Mutex<BTreeMap<PublicKeyBytes, PublicKeyBytes>>,
    /// Called at each arming, before it is answered.
    watch: Mutex<Option<Watch>>,
}

type Watch = Box<dyn Fn(&[SharePlace]) + Send>;

impl Spy {
    fn new() -> Arc<Self> {
        let history_version = HistoryVersion { id: FileId([1; 16]), generation: Generation(5) };
        Arc::new(Self {
            asked: Mutex::default(),
            failing: AtomicBool::new(false),
            refuses_disarming: AtomicBool::new(false),
            history_version: Mutex::new(history_version),
            since: Mutex::default(),
            claimed: Mutex::default(),
            watch: Mutex::new(None),
        })
    }

    fn asked(&self) -> Vec<Asked> {
        std::mem::take(&mut self.asked.lock().unwrap())
    }

    fn since(&self) -> Vec<Option<u64>> {
        std::mem::take(&mut self.since.lock().unwrap())
    }

    fn fail(&self, failing: bool) {
        self.failing.store(failing, Ordering::SeqCst);
    }

    fn answer(&self, asked: Asked) -> Result<(), ArmFailed> {
        if self.failing.load(Ordering::SeqCst) {
            return Err("the signing history is stopped".into());
        }
        self.asked.lock().unwrap().push(asked);
        Ok(())
    }
}

impl Armer for Spy {
    fn claim(&self, given: &[SharePlace]) -> Result<Vec<SharePlace>, ArmFailed> {
        let mut claimed = self.claimed.lock().unwrap();
        let mut is_foreign =
            |place: &&SharePlace| *claimed.entry(place.share).or_insert(place.validator) != place.validator;
        Ok(given.iter().filter(&mut is_foreign).copied().collect())
    }

    fn arm(&self, shares: Vec<ShareToArm>, arming: Arming) -> Result<(), ArmFailed> {
        for share in &shares {
            assert!(
                matches!(&share.secret, crate::ShareKey::Plain(key) if key.public_key().to_bytes() == share.place.share)
            );
        }
        let places: Vec<SharePlace> = shares.iter().map(|share| share.place).collect();
        if let Some(watch) = &*self.watch.lock().unwrap() {
            watch(&places);
        }
        self.since.lock().unwrap().extend(shares.iter().map(|share| share.since));
        self.answer(Asked::Arm(places, arming))
    }

    fn rebind(&self, firsts: &[SharePlace]) -> Result<(), ArmFailed> {
        self.claimed.lock().unwrap().extend(firsts.iter().map(|place| (place.share, place.validator)));
        Ok(())
    }

    fn disarm(&self, places: &[SharePlace]) -> Result<(), ArmFailed> {
        if self.refuses_disarming.load(Ordering::SeqCst) {
            return Err("the share stays armed".into());
        }
        self.answer(Asked::Disarm(places.to_vec()))
    }

    fn remove_exits(&self, validators: &[PublicKeyBytes]) -> Result<(), ArmFailed> {
        self.answer(Asked::RemoveExits(validators.to_vec()))
    }

    fn keep_exits(&self, requests: &[ExitRequest]) -> Result<(), ArmFailed> {
        self.answer(Asked::KeepExits(requests.to_vec()))
    }

    fn history_version(&self) -> HistoryVersion {
        *self.history_version.lock().unwrap()
    }
}

/// The sample network with this contract, followed at this distance.
fn rules_with(contract: Address, follow_distance: u64) -> Arc<NetworkRules> {
    let sample = include_str!("../../../../rules/types/samples/local.toml");
    let mut rules = NetworkRules::from_toml(sample).unwrap();
    (rules.contract, rules.follow_distance) = (contract, follow_distance);
    Arc::new(rules)
}

fn rules() -> Arc<NetworkRules> {
    rules_with(contract(), 0)
}

/// As if an older version had written the last blocks: it does not know of the proof, and leaves it behind.
fn forget_the_proof(dir: &std::path::Path) {
    let db = loop {
        match store::RegistryDb::open(dir) {
            // The last commit of a killed node is still on its way.
            Err(store::StoreError::InUse { .. }) => std::thread::sleep(std::time::Duration::from_millis(2)),
            opened => break opened.unwrap(),
        }
    };
    let mut batch = store::Batch::new();
    batch.remove(store::RegistryTable::Cursor, b"proven");
    db.commit(batch).unwrap();
}
