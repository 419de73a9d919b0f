//! The task that keeps the books, in an observer that stands in slot 33.

use beacon::Validator;
use journal::DutyRole;
use registry::{SharedMap, ValidatorSet};
use tokio_util::sync::CancellationToken;
use types::NetworkRules;

use super::*;
use crate::roster::tests::{TIMES, active, added, history};
use crate::{History, Host};

/// The slot in which its one validator was registered.
const REGISTERED: u64 = 12;

struct Observer {
    beacon: BeaconNodes,
    network: NetworkRules,
    /// The slot up to which its registry has read.
    read_until: AtomicU64,
}

impl Host for Observer {
    fn beacon(&self) -> &BeaconNodes {
        &self.beacon
    }

    fn network(&self) -> &NetworkRules {
        &self.network
    }

    fn times(&self) -> Times {
        TIMES
    }

    fn now(&self) -> u64 {
        33_790
    }

    fn slot(&self) -> Slot {
        Slot(33)
    }

    fn has_duties(&self) -> bool {
        false
    }

    fn is_ready(&self) -> bool {
        true
    }

    fn proposes(&self, _: Slot) -> Option<bool> {
        Some(false)
    }

    fn duties(&self, _: Slot) -> Vec<DutyRecord> {
        Vec::new()
    }

    fn waiting_duties(&self, _: Slot) -> Vec<(ValidatorIndex, DutyRole)> {
        Vec::new()
    }

    fn proposer(&self, _: Slot) -> Option<ValidatorIndex> {
        None
    }

    fn history(&self) -> anyhow::Result<History> {
        let read_until = self.read_until.load(Ordering::Relaxed);
        let operators = (read_until >= REGISTERED).then_some([1, 2, 3, 4]);
        let events = Vec::from_iter(operators.map(|ids| (REGISTERED, added(ids))));
        Ok(History { read_until, ..history(events, operators.map(|ids| (ids, false))) })
    }

    fn is_selected(&self, _: &ValidatorSet, _: &ValidatorRow) -> bool {
        true
    }

    fn statuses(&self) -> SharedMap<PublicKeyBytes, Validator> {
        [(active().public_key, active())].into_iter().collect()
    }

    fn execution_urls(&self) -> Vec<url::Url> {
        Vec::new()
    }
}

#[tokio::test]
async fn an_epoch_is_read_again_when_a_lagging_registry_finds_a_validator_of_it() {
    let world = World::new().await;
    let mut network = test_support::rules::mainnet();
    (network.preset, network.seconds_per_slot) = (types::PresetName::Minimal, 1);
    let (books, read_until) = (world.books, AtomicU64::new(REGISTERED - 1));
    let host = Arc::new(Observer { beacon: world.beacon, network, read_until });
    tokio::spawn(crate::run(Arc::<Observer>::clone(&host), books.clone(), CancellationToken::new()));
    let pause = || tokio::time::sleep(Duration::from_millis(20));
    let story = async {
        while !books.has(EPOCH) {
            pause().await;
        }
        host.read_until.store(30, Ordering::Relaxed);
        loop {
            match books.read(EPOCH, &Filter::default()).total.gwei {
                Some(gwei) if gwei.attestations != 0 => break gwei.attestations,
                _ => pause().await,
            }
        }
    };
    assert_eq!(tokio::time::timeout(Duration::from_secs(30), story).await, Ok(54));
}
