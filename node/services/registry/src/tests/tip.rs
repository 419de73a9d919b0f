//! The blocks within the follow distance, and chains with few blocks.

use std::collections::BTreeSet;
use std::time::Duration;

use tempfile::TempDir;

use super::following::{Node, timing};
use super::*;
use crate::follower::handle::Timing;
use crate::follower::status::RegistryStatus;

const DISTANCE: u64 = 8;
const OTHERS: [u64; 4] = [1, 2, 3, 5];

/// Validators 50 and 51 in one cluster, 52 in another of the same owner, 53 of another owner; all are
/// applied.
fn chain() -> Chain {
    let mut chain = Chain::new();
    chain.mine(&operators(5));
    chain.mine(&[
        registration(owner(1), 0, &FOUR, 50),
        registration(owner(1), 1, &FOUR, 51),
        registration(owner(1), 2, &OTHERS, 52),
        registration(owner(2), 0, &FOUR, 53),
    ]);
    chain.mine_empty(DISTANCE);
    chain
}

/// Operator 1 and its clients.
struct World {
    node: Node,
    spy: Arc<Spy>,
    backends: Vec<Arc<Backend>>,
    servers: Vec<Running>,
    _dir: TempDir,
}

impl World {
    async fn new() -> Self {
        let world = Self::with(vec![Backend::new(chain())], timing(), Running::ws).await;
        world.leaving().await;
        world
    }

    async fn with(backends: Vec<Arc<Backend>>, timing: Timing, url: fn(&Running) -> url::Url) -> Self {
        let mut servers = Vec::new();
        for backend in &backends {
            servers.push(Running::start(backend).await);
        }
        let (dir, spy, urls) = (tempfile::tempdir().unwrap(), Spy::new(), servers.iter().map(url).collect());
        let node = Node::start_with(dir.path(), 1, urls, &spy, rules_with(contract(), DISTANCE), timing);
        Self { node, spy, backends, servers, _dir: dir }
    }

    /// The client whose chain is the right one.
    fn backend(&self) -> &Backend {
        self.backends.last().unwrap()
    }

    fn head(&self) -> u64 {
        self.backend().chain().head()
    }

    async fn cursor_follows(&self) -> RegistryStatus {
        let cursor = self.head() - DISTANCE;
        let hash = self.backend().chain().hash(cursor);
        self.node.at(cursor, hash).await
    }

    /// Who leaves, once cursor and tip have followed the head.
    async fn leaving(&self) -> BTreeSet<PublicKeyBytes> {
        self.cursor_follows().await;
        let head = self.head();
        let tip = self.node.until(|status| status.tip_block == Some(head)).await.tip.unwrap();
        assert_eq!(tip.block_time, self.backend().chain().time(head));
        tip.leaving.clone()
    }

    async fn leaving_after(&self, change: impl FnOnce(&mut Chain)) -> BTreeSet<PublicKeyBytes> {
        self.backend().change(change);
        self.leaving().await
    }
}

fn keys<const N: usize>(numbers: [u8; N]) -> BTreeSet<PublicKeyBytes> {
    numbers.map(key).into()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_tip_names_who_leaves_and_nothing_of_it_is_applied() {
    let world = World::new().await;
    world.spy.asked();
    let strangers = [
        removal(owner(9), &FOUR, 50),
        liquidation(owner(9), &FOUR),
        RegistryEvent::OperatorRemoved { operator_id: 5 },
        exit(owner(1), &FOUR, 50),
    ];
    assert_eq!(world.leaving_after(|chain| chain.mine(&strangers)).await, keys([]));
    assert_eq!(world.leaving_after(|chain| chain.mine(&[removal(owner(2), &FOUR, 53)])).await, keys([53]));
    let briefly = [liquidation(owner(1), &[4, 3, 2, 1]), reactivation(owner(1), &FOUR)];
    assert_eq!(world.leaving_after(|chain| chain.mine(&briefly)).await, keys([50, 51, 53]));
    let own = [RegistryEvent::OperatorRemoved { operator_id: 1 }];
    assert_eq!(world.leaving_after(|chain| chain.mine(&own)).await, keys([50, 51, 52, 53]));
    assert_eq!((world.node.registry.set().own_active().count(), world.spy.asked()), (4, vec![]));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_removal_stays_in_the_tip_until_the_share_is_disarmed() {
    let world = World::new().await;
    world.spy.asked();
    world.backend().change(|chain| chain.mine(&[removal(owner(1), &FOUR, 50)]));
    for _ in 1..DISTANCE {
        assert_eq!(world.leaving_after(|chain| chain.mine(&[])).await, keys([50]));
    }
    world.spy.refuses_disarming.store(true, Ordering::SeqCst);
    assert_eq!(world.leaving_after(|chain| chain.mine(&[])).await, keys([50]));
    assert!(world.node.registry.set().validator(&key(50)).is_none());
    world.spy.refuses_disarming.store(false, Ordering::SeqCst);
    assert_eq!(world.leaving_after(|chain| chain.mine(&[])).await, keys([]));
    assert!(world.spy.asked().contains(&Asked::Disarm(vec![place(50, 1)])));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_validator_that_comes_and_goes_is_leaving_as_soon_as_it_is_published() {
    let world = World::new().await;
    let comes_and_goes = |chain: &mut Chain| {
        chain.mine(&[registration(owner(2), 1, &FOUR, 54)]);
        chain.mine(&[removal(owner(2), &FOUR, 54)]);
        chain.mine_empty(DISTANCE - 2);
    };
    assert_eq!(world.leaving_after(comes_and_goes).await, keys([]));
    // While the set is borrowed the next one cannot be published: the tip must not wait for it.
    let (sets, statuses) = (world.node.registry.sets(), world.node.registry.statuses());
    let is_named = tokio::task::block_in_place(|| {
        let _held = sets.borrow();
        world.backend().change(|chain| chain.mine(&[]));
        (0..60_000).any(|_| {
            std::thread::sleep(Duration::from_millis(2));
            statuses.borrow().tip.as_ref().is_some_and(|tip| tip.leaving.contains(&key(54)))
        })
    });
    assert!(is_named);
    assert_eq!(world.leaving().await, keys([54]));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_tip_follows_another_branch() {
    let world = World::new().await;
    world.leaving_after(|chain| chain.mine_empty(20)).await;
    // Within the tip, all of it, and below the cursor.
    for (depth, number) in [(1, 50), (5, 51), (DISTANCE + 1, 50), (DISTANCE + 4, 51)] {
        let leaving = world.leaving_after(|chain| {
            chain.fork(depth);
            chain.mine_empty(depth);
            chain.mine(&[removal(owner(1), &FOUR, number)]);
        });
        assert_eq!(leaving.await, keys([number]), "{depth} blocks");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_tip_is_gone_before_a_removal_is_taken_back() {
    let world = World::new().await;
    let removed = |chain: &mut Chain| {
        chain.mine(&[removal(owner(1), &FOUR, 50)]);
        chain.mine_empty(DISTANCE);
    };
    world.leaving_after(removed).await;
    let (statuses, had_tip) = (world.node.registry.statuses(), Arc::new(Mutex::new(Vec::new())));
    let noted = Arc::clone(&had_tip);
    *world.spy.watch.lock().unwrap() =
        Some(Box::new(move |_| noted.lock().unwrap().push(statuses.borrow().tip.is_some())));
    let later = |chain: &mut Chain| {
        chain.fork(DISTANCE + 1);
        chain.mine_empty(DISTANCE + 1);
        chain.mine(&[removal(owner(1), &FOUR, 50)]);
    };
    assert_eq!(world.leaving_after(later).await, keys([50]));
    assert_eq!(*had_tip.lock().unwrap(), [false]);
}

#[tokio::test(flavor = "multi_thread")]
async fn each_block_is_read_once_for_the_tip() {
    let world = World::new().await;
    let before = world.backend().log_calls.load(Ordering::SeqCst);
    for _ in 0..20 {
        world.leaving_after(|chain| chain.mine(&[])).await;
    }
    let calls = world.backend().log_calls.load(Ordering::SeqCst) - before;
    assert_eq!(calls, 2 * 20, "one for the tip and one for the cursor");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_removal_that_the_index_leaves_out_is_found() {
    let backend = Backend::new(chain());
    backend.change(|chain| chain.mine(&[removal(owner(1), &FOUR, 50)]));
    let removed = backend.chain().head();
    backend.change(|chain| chain.mine_empty(3));
    backend.script().omitted = Some(removed);
    assert_eq!(World::with(vec![backend], timing(), Running::http).await.leaving().await, keys([50]));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_tip_ends_before_a_departure_that_cannot_be_decoded() {
    let cut = |event: &RegistryEvent| vec![(abi::encode(event).0, vec![1])];
    let backend = Backend::new(chain());
    backend.change(|chain| chain.mine_logs(cut(&operator_added(6))));
    let understood = backend.chain().head();
    backend.change(|chain| chain.mine_logs(cut(&removal(owner(1), &FOUR, 50))));
    backend.change(|chain| chain.mine_empty(2));
    let world = World::with(vec![backend], timing(), Running::http).await;
    assert_eq!(world.node.until(|status| status.tip.is_some()).await.tip_block, Some(understood));
    assert_eq!(world.leaving_after(|chain| chain.mine_empty(DISTANCE - 2)).await, keys([]));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_tip_that_cannot_be_read_does_not_hold_up_the_cursor() {
    for is_silent in [false, true] {
        // No call ends by itself.
        let timing = Timing { request: Duration::from_secs(3600), ..timing() };
        let world = World::with(vec![Backend::new(chain())], timing, Running::ws).await;
        world.leaving().await;
        let read = world.head();
        world.backend().script().is_silent = is_silent;
        world.backend().script().unreadable_above = Some(read);
        for _ in 1..DISTANCE {
            world.backend().change(|chain| chain.mine(&[liquidation(owner(2), &FOUR)]));
            assert_eq!(world.cursor_follows().await.tip_block, Some(read));
        }
        world.backend().script().unreadable_above = None;
        assert_eq!(world.leaving().await, keys([53]), "without another block");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_that_fails_at_the_tip_is_left_for_one_that_does_not() {
    // The blocks are of the future, so that no head is old.
    let ahead = || {
        let mut chain = chain();
        chain.shift(3600);
        Backend::new(chain)
    };
    let (ill, well) = (ahead(), ahead());
    ill.script().unreadable_above = Some(2);
    let timing = Timing { late_after: Duration::from_millis(20), ..timing() };
    let world = World::with(vec![ill, well], timing, Running::http).await;
    world.leaving().await;
    assert_eq!(world.node.registry.status().endpoint, Some(format!("http://{}", world.servers[1].address)));
}

#[tokio::test(flavor = "multi_thread")]
async fn of_clients_with_old_heads_the_newest_is_followed() {
    let (stalled, alive) = (Backend::new(chain()), Backend::new(chain()));
    stalled.change(|chain| chain.shift(-7200));
    alive.change(|chain| {
        chain.mine(&[]);
        chain.shift(-3600);
    });
    let timing = Timing { leave_after: Duration::from_secs(600), stale_after: Duration::MAX, ..timing() };
    World::with(vec![stalled, alive], timing, Running::http).await.leaving().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_far_shorter_branch_is_followed_between_two_of_its_rare_blocks() {
    let backend = Backend::new(chain());
    backend.change(|chain| chain.mine_empty(400));
    let timing = Timing { leave_after: Duration::from_secs(600), stale_after: Duration::MAX, ..timing() };
    let world = World::with(vec![backend], timing, Running::http).await;
    world.leaving().await;
    let shorter = |chain: &mut Chain| {
        chain.fork(390);
        chain.mine(&[removal(owner(1), &FOUR, 50)]);
        chain.shift(-3600);
    };
    assert_eq!(world.leaving_after(shorter).await, keys([50]));
}

#[test]
fn no_head_is_stale_while_it_is_signed_by() {
    let rules = NetworkRules::builtin("mainnet").unwrap();
    let until_the_end_of_the_last_slot = (rules.slots_per_epoch() + 1) * rules.seconds_per_slot;
    assert!(Timing::of(&rules).stale_after >= Duration::from_secs(until_the_end_of_the_last_slot));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_tip_names_the_new_fee_recipients_of_our_owners() {
    let world = World::new().await;
    let set =
        |number, recipient| RegistryEvent::FeeRecipientAddressUpdated { owner: owner(number), recipient };
    let events = [set(1, owner(7)), set(9, owner(8)), removal(owner(2), &FOUR, 53)];
    assert_eq!(world.leaving_after(|chain| chain.mine(&events)).await, keys([53]));
    let tip = world.node.until(|status| status.tip.is_some()).await.tip.unwrap();
    assert_eq!(tip.recipients, BTreeSet::from([(owner(1), owner(7))]));
}
