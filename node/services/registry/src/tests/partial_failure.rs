//! Beside a healthy spare, an execution client that fails in part costs no more than one that is down.

use std::sync::atomic::Ordering::SeqCst;
use std::time::{Duration, Instant};

use futures::{StreamExt as _, stream};
use tempfile::TempDir;
use test_support::execution::client::Script;
use test_support::execution::illness::Question::{self, Finalized, Greeting, Head, Header, Logs, Receipts};
use test_support::execution::illness::{Illness, Symptom};
use tokio::sync::watch;
use tokio::time::timeout;
use url::Url;

use super::following::{Node, short_chain, timing};
use super::reorganising::Empty;
use super::*;
use crate::UnprovenShares;
use crate::follower::handle::Timing;
use crate::follower::status::{Completeness, RegistryStatus};
use crate::storage::activity::Activity;

const DISTANCE: u64 = 8;
/// The limit of a request, which is what a client costs whose machine is off. Three times the default, so
/// that a busy machine's own delays are small beside it.
const REQUEST: Duration = Duration::from_secs(30);
/// For what is not measured.
const MAX_WAIT: Duration = Duration::from_secs(120);
/// Rows that run at once. They mostly wait.
const AT_ONCE: usize = 8;

const QUESTIONS: [&[Question]; 7] = [
    &[Greeting],
    &[Head],
    &[Finalized],
    &[Header],
    &[Logs],
    &[Receipts],
    &[Finalized, Header, Logs, Receipts],
];
const SYMPTOMS: [Symptom; 7] = [
    Symptom::Error,
    Symptom::HANG,
    Symptom::Delay(REQUEST.saturating_sub(Duration::from_secs(1))),
    Symptom::RateLimit,
    Symptom::Null,
    Symptom::Empty,
    Symptom::Garbage,
];

#[derive(Clone, Copy, Debug)]
enum Fault {
    Ill(Illness),
    /// Its head is so many blocks behind.
    Lags(u64),
    /// Its finalized block stays the first.
    FinalityStands,
}

const DOWN: Fault = Fault::Ill(Illness { questions: Question::ALL, symptom: Symptom::Error });

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    FirstStart,
    Following,
    Reorg,
}

/// Operator 1's two clients.
struct Clients {
    backends: [Arc<Backend>; 2],
    servers: [Running; 2],
    urls: Vec<Url>,
}

impl Clients {
    async fn new(url: fn(&Running) -> Url) -> Self {
        let chain = Arc::new(Mutex::new(short_chain(140)));
        let script = Script { receipts: true, ..Script::plain() };
        let backends = [0, 1].map(|seed| Backend::with(Arc::clone(&chain), script, seed));
        Self::serve(backends, url).await
    }

    /// The spare has a chain of its own.
    async fn apart(first: Chain, spare: Chain) -> Self {
        Self::serve([first, spare].map(Backend::new), Running::http).await
    }

    async fn serve(backends: [Arc<Backend>; 2], url: fn(&Running) -> Url) -> Self {
        let servers = [Running::start(&backends[0]).await, Running::start(&backends[1]).await];
        let urls = servers.iter().map(url).collect();
        Self { backends, servers, urls }
    }

    fn change(&self, change: impl FnOnce(&mut Chain)) {
        self.backends[0].change(change);
        self.backends[1].change(|_| ());
    }

    fn afflict_first(&self, fault: Fault) {
        match fault {
            Fault::Ill(illness) => self.backends[0].script().illness = Some(illness),
            Fault::Lags(blocks) => self.backends[0].script().hidden = blocks,
            Fault::FinalityStands => self.backends[0].script().unfinalized = u64::MAX,
        }
    }

    /// Mines a block after each pause, for ever.
    async fn mine_every(&self, pause: Duration) -> ! {
        loop {
            tokio::time::sleep(pause).await;
            self.change(|chain| chain.mine(&[]));
        }
    }

    fn is_first(&self, name: &str) -> bool {
        name.ends_with(&self.servers[0].address.to_string())
    }
}

struct Watched {
    node: Node,
    spy: Arc<Spy>,
    activity: watch::Receiver<Option<Activity>>,
    _dir: TempDir,
}

impl Watched {
    fn start(clients: &Clients, timing: Timing) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let spy = Spy::new();
        let rules = rules_with(contract(), DISTANCE);
        let (registry, follower) = Node::open(dir.path(), 1, clients.urls.clone(), &spy, rules, timing);
        let activity = registry.activity();
        Self { node: Node::run(registry, follower), spy, activity, _dir: dir }
    }

    /// Waits until the cursor and the tip have followed the chain.
    async fn fresh(&self, clients: &Clients) -> RegistryStatus {
        let head = clients.backends[1].chain().head();
        let hash = clients.backends[1].chain().hash(head - DISTANCE);
        self.node.at(head - DISTANCE, hash).await;
        self.node.until(|status| status.tip_block == Some(head)).await
    }

    /// Waits for the finality of events and the end of the audit too.
    async fn whole(&mut self, clients: &Clients) {
        let head = self.fresh(clients).await.tip_block.unwrap();
        let finalized = |activity: &Option<Activity>| Some(activity.as_ref()?.finalized?.block);
        self.activity.wait_for(|activity| finalized(activity) == Some(head - 64)).await.unwrap();
        let mut completeness = self.node.registry.completeness();
        completeness.wait_for(|known| known.proven == Some(head - DISTANCE)).await.unwrap();
    }
}

fn defaults() -> Timing {
    Timing { request: REQUEST, late_after: Duration::from_secs(24), proven_first: 20, ..timing() }
}

/// What a fault has cost.
struct Cost {
    time: Duration,
    digest: Option<types::Root>,
    /// What became of the shares.
    asked: Vec<Asked>,
    /// The client was left, and the status does not say so.
    is_unnamed: bool,
}

/// Events for the cursor, and one that stays in the tip.
fn go_on(chain: &mut Chain) {
    chain.mine(&[registration(owner(1), 1, &FOUR, 51)]);
    chain.mine_empty(2 * DISTANCE);
    chain.mine(&[removal(owner(1), &FOUR, 51)]);
    chain.mine_empty(1);
}

async fn cost(phase: Phase, fault: Fault, url: fn(&Running) -> Url, limit: Duration) -> Result<Cost, String> {
    let clients = Clients::new(url).await;
    let advance = |chain: &mut Chain| {
        if phase == Phase::Reorg {
            chain.fork(DISTANCE + 3);
            chain.mine_empty(DISTANCE + 3);
        }
        go_on(chain);
        if matches!(fault, Fault::Lags(_)) {
            // The blocks of the test chain are of the future, so none would be late.
            chain.shift(-1000);
        }
    };
    if phase == Phase::FirstStart {
        clients.afflict_first(fault);
        clients.change(advance);
    }
    let mut watched = Watched::start(&clients, defaults());
    if phase != Phase::FirstStart {
        timeout(MAX_WAIT, watched.whole(&clients)).await.map_err(|_| "no start")?;
        watched.spy.asked();
        clients.afflict_first(fault);
        clients.change(advance);
    }
    let began = Instant::now();
    let reached = timeout(limit, watched.whole(&clients)).await;
    let time = began.elapsed();
    let status = watched.node.registry.status();
    let asked = watched.spy.asked();
    watched.node.kill().await;
    reached.map_err(|_| format!("late, at {:?} with {:?}", status.tip_block, status.problem))?;
    let is_left = !clients.is_first(&status.endpoint.unwrap());
    let is_named = status.failures.keys().any(|name| clients.is_first(name));
    Ok(Cost { time, digest: status.digest, asked, is_unnamed: is_left && !is_named })
}

async fn row(phase: Phase, fault: Fault, url: fn(&Running) -> Url, down: &Cost) -> Option<String> {
    let flaw = match cost(phase, fault, url, down.time + REQUEST).await {
        Ok(cost) if cost.digest != down.digest => "another registry".to_owned(),
        Ok(cost) if cost.asked != down.asked => format!("the shares: {:?}", cost.asked),
        Ok(cost) if cost.is_unnamed => "the client is not named".to_owned(),
        Ok(_) => return None,
        Err(flaw) => flaw,
    };
    Some(format!("{fault:?}: {flaw}"))
}

async fn holds_in(phase: Phase) {
    let down = cost(phase, DOWN, Running::http, MAX_WAIT).await.unwrap();
    let illnesses = QUESTIONS.map(|questions| SYMPTOMS.map(|symptom| Illness { questions, symptom }));
    let others = [Fault::Lags(3), Fault::Lags(2 * DISTANCE + 3), Fault::FinalityStands];
    let faults = illnesses.into_iter().flatten().map(Fault::Ill).chain(others);
    // Each question and each symptom comes over both transports.
    let transports: [fn(&Running) -> Url; 2] = [Running::http, Running::ws];
    let rows = faults.zip(transports.into_iter().cycle()).map(|(fault, url)| row(phase, fault, url, &down));
    let outcomes: Vec<_> = stream::iter(rows).buffer_unordered(AT_ONCE).collect().await;
    let flaws: Vec<_> = outcomes.iter().flatten().cloned().collect();
    assert!(flaws.is_empty(), "{} of {} rows:\n{}", flaws.len(), outcomes.len(), flaws.join("\n"));
}

#[tokio::test(flavor = "multi_thread")]
async fn at_a_first_start() {
    holds_in(Phase::FirstStart).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn while_following() {
    holds_in(Phase::Following).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn in_a_reorg() {
    holds_in(Phase::Reorg).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_header_that_is_missing_is_no_reorg() {
    let mut clients = Clients::new(Running::http).await;
    clients.urls.truncate(1);
    let mut watched = Watched::start(&clients, defaults());
    watched.whole(&clients).await;
    let before = watched.node.registry.status();
    clients.afflict_first(Fault::Ill(Illness { questions: &[Header], symptom: Symptom::Null }));
    // Another head at the same height, so that only the cursor's header is asked for.
    clients.change(|chain| {
        chain.fork(1);
        chain.mine(&[]);
    });
    let status = watched.node.until(|status| status.problem.is_some()).await;
    assert!(status.problem.as_ref().unwrap().to_string().contains("is missing"), "{status:?}");
    assert_eq!((status.block_time, status.tip.is_some()), (before.block_time, true));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_ill_spare_does_not_keep_a_slow_client_from_its_work() {
    let clients = Clients::new(Running::http).await;
    let request = Duration::from_secs(2);
    clients.afflict_first(Fault::Ill(Illness { questions: &[Logs], symptom: Symptom::Delay(request / 4) }));
    clients.backends[1].script().illness = Some(Illness { questions: &[Receipts], symptom: Symptom::HANG });
    clients.change(go_on);
    Watched::start(&clients, Timing { request, ..defaults() }).fresh(&clients).await;
}

/// Runs `work` on a node whose first client is never overdue, and yet takes several blocks to give its head.
async fn with_a_client_slower_than_the_chain(count: usize, work: impl AsyncFnOnce(&Clients, &Node)) {
    const SLOT: Duration = Duration::from_millis(300);
    let mut clients = Clients::new(Running::http).await;
    clients.urls.truncate(count);
    clients.afflict_first(Fault::Ill(Illness { questions: &[Head], symptom: Symptom::Delay(3 * SLOT) }));
    let watched = Watched::start(&clients, defaults());
    tokio::select! {
        done = timeout(MAX_WAIT, work(&clients, &watched.node)) => done.unwrap(),
        never = clients.mine_every(SLOT) => never,
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn what_a_client_slower_than_the_chain_gives_is_published_with_or_without_a_spare() {
    for count in [1, 2] {
        with_a_client_slower_than_the_chain(count, async |clients, node| {
            let before = node.until(|status| status.block_time.is_some()).await;
            clients.change(|chain| chain.mine(&[registration(owner(1), 1, &FOUR, 51)]));
            node.registry.sets().wait_for(|set| set.validator(&key(51)).is_some()).await.unwrap();
            let status = node.until(|status| status.block_time > before.block_time).await;
            let time = clients.backends[0].chain().time(status.block.unwrap().number);
            assert_eq!(status.block_time, Some(time), "the registry is as old as its last block");
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_audit_ends_with_a_client_slower_than_the_chain() {
    with_a_client_slower_than_the_chain(1, async |_, node| {
        let has_ended = |known: &Completeness| known.proven.is_some() && known.audit.is_none();
        node.registry.completeness().wait_for(has_ended).await.unwrap();
    })
    .await;
}

/// Whether a node asks for a checkpoint after a stop, if its first client has pruned the blocks since then.
async fn asks_for_a_checkpoint_beside(spare: Illness) -> bool {
    let clients = Clients::new(Running::http).await;
    let dir = tempfile::tempdir().unwrap();
    let node = Node::start(dir.path(), 1, clients.urls.clone(), &Spy::new());
    node.at_head(&clients.backends[0]).await;
    node.kill().await;
    clients.change(|chain| {
        go_on(chain);
        chain.mine_empty(200);
    });
    clients.backends[0].script().keeps = Some(100);
    clients.backends[1].script().illness = Some(spare);
    let source = Arc::new(Empty::default());
    let timing = Timing { request: Duration::from_secs(5), ..timing() };
    let node = Node::start_as(dir.path(), clients.urls.clone(), timing, |follower| {
        follower.with_checkpoints(Arc::<Empty>::clone(&source), UnprovenShares::Hold)
    });
    let asked = async {
        while source.0.load(SeqCst) == 0 {
            tokio::time::sleep(timing.backoff_most).await;
        }
    };
    let is_asked = timeout(MAX_WAIT, asked).await.is_ok();
    node.kill().await;
    is_asked
}

#[tokio::test(flavor = "multi_thread")]
async fn an_ill_spare_does_not_keep_a_pruned_client_from_a_checkpoint() {
    let questions: [&[Question]; 3] = [Question::ALL, &[Header], &[Logs, Receipts]];
    let symptoms = [Symptom::Error, Symptom::HANG, Symptom::Null, Symptom::Garbage];
    let illnesses = questions.map(|questions| symptoms.map(|symptom| Illness { questions, symptom }));
    let row = async |spare| (!asks_for_a_checkpoint_beside(spare).await).then_some(spare);
    let outcomes = futures::future::join_all(illnesses.into_iter().flatten().map(row)).await;
    let blocking: Vec<_> = outcomes.into_iter().flatten().collect();
    assert!(blocking.is_empty(), "{blocking:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_spare_that_stands_still_or_refuses_does_not_overtake_a_slow_client() {
    let request = Duration::from_secs(10);
    let slow = Fault::Ill(Illness { questions: &[Logs], symptom: Symptom::Delay(request / 4) });
    let mut old = short_chain(10);
    old.shift(-1000);
    let standing = Clients::apart(short_chain(10), old).await;
    let refusing = Clients::new(Running::http).await;
    refusing.backends[1].script().illness = Some(Illness { questions: &[Logs], symptom: Symptom::Error });
    for clients in [refusing, standing] {
        clients.afflict_first(slow);
        let watched = Watched::start(&clients, Timing { request, ..defaults() });
        let status = watched.node.until(|status| status.digest.is_some()).await;
        assert!(status.failures.is_empty(), "{status:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_spare_on_another_branch_wins_neither_by_its_head_nor_by_its_finality() {
    let mut sparse = short_chain(140);
    sparse.shift(-1000);
    let mut other = short_chain(140);
    other.fork(20);
    other.mine_empty(40);
    let clients = Clients::apart(sparse, other).await;
    clients.afflict_first(Fault::FinalityStands);
    let mut watched = Watched::start(&clients, defaults());
    // Finality is published after both comparisons.
    let has_finality =
        |activity: &Option<Activity>| activity.as_ref().is_some_and(|one| one.finalized.is_some());
    timeout(MAX_WAIT, watched.activity.wait_for(has_finality)).await.unwrap().unwrap();
    let status = watched.node.registry.status();
    assert!(status.failures.is_empty(), "{status:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_that_stands_on_the_old_branch_does_not_hold_up_a_deep_reorg() {
    let old = || {
        let mut chain = short_chain(10);
        chain.shift(-1000);
        Backend::new(chain)
    };
    let standing = old();
    let sound = old();
    let servers = [Running::start(&standing).await, Running::start(&sound).await];
    let dir = tempfile::tempdir().unwrap();
    let soon = Duration::from_secs(2);
    let timing = Timing { request: soon, stale_after: soon, leave_after: soon / 4, ..defaults() };
    let node = Node::start_as(dir.path(), servers.iter().map(Running::http).collect(), timing, |same| same);
    node.until(|status| status.digest.is_some()).await;
    sound.change(|chain| {
        chain.fork(chain.head() + 1);
        chain.mine_empty(200);
    });
    let hash = sound.chain().hash(199);
    let is_followed = |status: &RegistryStatus| status.block.is_some_and(|block| block.hash == hash);
    timeout(MAX_WAIT / 2, node.until(is_followed)).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_silent_subscription_is_waited_for_once() {
    const SLOT: Duration = Duration::from_secs(4);
    let clients = Clients::new(Running::ws).await;
    let mut watched = Watched::start(&clients, Timing { poll_with_subscription: SLOT, ..defaults() });
    watched.whole(&clients).await;
    let began = Instant::now();
    for _ in 0..6 {
        // Only the spare tells of it.
        clients.backends[1].change(|chain| chain.mine(&[]));
        watched.fresh(&clients).await;
        tokio::time::sleep(SLOT / 40).await;
    }
    assert!(began.elapsed() < 3 * SLOT, "{:?}", began.elapsed());
}
