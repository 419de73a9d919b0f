//! The task that keeps the books, in an observer that starts in slot 33.

use beacon::Validator;
use journal::DutyRole;
use registry::{SharedMap, ValidatorSet};
use tokio_util::sync::CancellationToken;
use types::NetworkRules;

use super::*;
use crate::roster::tests::{TIMES, active, added, history, removed};
use crate::{History, Host};

/// The slot in which its one validator was registered.
const REGISTERED: u64 = 12;
/// Or that in which it was removed, long after its registration.
const REMOVED: u64 = 20;

struct Observer {
    beacon: BeaconNodes,
    network: NetworkRules,
    /// The slot up to which its registry has read.
    read_until: AtomicU64,
    slot: AtomicU64,
    is_removal: bool,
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
        self.slot().get() * 1_000 + 790
    }

    fn slot(&self) -> Slot {
        Slot(self.slot.load(Ordering::Relaxed))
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
        if self.is_removal {
            let events = Vec::from_iter((read_until >= REMOVED).then(|| (REMOVED, removed([1, 2, 3, 4]))));
            let present = events.is_empty().then_some(([1, 2, 3, 4], false));
            return Ok(History { read_until, ..history(events, present) });
        }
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

fn observe(world: &World, is_removal: bool) -> Arc<Observer> {
    let mut network = test_support::rules::mainnet();
    network.preset = types::PresetName::Minimal;
    network.seconds_per_slot = 1;
    let (slot, read_until) = (AtomicU64::new(33), AtomicU64::new(REGISTERED - 1));
    let host = Arc::new(Observer { beacon: world.beacon.clone(), network, read_until, slot, is_removal });
    tokio::spawn(crate::run(Arc::<Observer>::clone(&host), world.books.clone(), CancellationToken::new()));
    host
}

#[tokio::test]
async fn an_epoch_too_old_to_read_again_is_kept_when_a_lagging_registry_finds_a_change() {
    for (is_removal, expected) in [(true, (Some(54), 0)), (false, (None, 1))] {
        let world = World::new().await;
        let (host, books) = (observe(&world, is_removal), &world.books);
        test_support::until("the epoch is read", async || books.has(EPOCH)).await;
        host.slot.store(113, Ordering::Relaxed);
        host.read_until.store(113, Ordering::Relaxed);
        let newest = || books.newest().map(|(epoch, _)| epoch);
        test_support::until("a later epoch is tried", async || newest() > Some(EPOCH)).await;
        assert!(books.has(EPOCH));
        let total = books.read(EPOCH, &Filter::default()).total;
        let earned = total.gwei.map(|gwei| gwei.attestations);
        assert_eq!((earned, total.parts.get(crate::sums::Part::Attestations).unknown), expected);
    }
}

#[tokio::test]
async fn an_epoch_is_read_again_when_a_lagging_registry_finds_a_validator_of_it() {
    let world = World::new().await;
    let (host, books) = (observe(&world, false), &world.books);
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
