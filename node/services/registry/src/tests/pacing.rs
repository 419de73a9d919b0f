//! The registry audit is a guest: it can be off, gives way, and runs up no bill unasked.

use std::sync::atomic::AtomicU32;
use std::sync::atomic::Ordering::SeqCst;
use std::time::Duration;

use execution::IsBusy;
use test_support::execution::pruning::Pruning;
use tokio::sync::watch;
use url::Url;

use super::completeness::{LOST, chain, repaired};
use super::following::{Node, served, timing};
use super::*;
use crate::follower::handle::Timing;
use crate::follower::status::{Audit, AuditState};

type Setting = watch::Sender<Option<u32>>;

/// No test waits for it.
const QUICK: Option<u32> = Some(1_000_000);

fn start(dir: &std::path::Path, urls: Vec<Url>, history: &[Url], setting: &Setting, is_busy: IsBusy) -> Node {
    Node::start_as(dir, urls, Timing { proven_first: 20, ..timing() }, |follower| {
        follower.with_history_urls(history).with_audit_pace(setting.subscribe(), is_busy)
    })
}

fn never() -> IsBusy {
    Arc::new(|| false)
}

/// With a key, as a provider's address has.
fn hosted(server: &Running) -> Url {
    server.http().join("?key=1").unwrap()
}

async fn audit(node: &Node, state: AuditState) -> Audit {
    let mut known = node.registry.completeness();
    let found = known.wait_for(|known| known.audit.is_some_and(|audit| audit.state == state));
    tokio::time::timeout(Duration::from_secs(120), found).await.unwrap().unwrap().audit.unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_proof_that_is_off_reads_nothing_until_it_is_turned_on() {
    let (backend, server, dir) = served(chain()).await;
    let setting = Setting::new(Some(0));
    let node = start(dir.path(), vec![server.http()], &[], &setting, never());
    assert_eq!(audit(&node, AuditState::Off).await.left, None);
    backend.change(|chain| chain.mine(&[]));
    node.at_head(&backend).await;
    assert_eq!(node.registry.completeness().borrow().proven, None);
    assert!(!dir.path().join("registry.check").exists());
    setting.send_replace(QUICK);
    node.proven().await;
    assert_eq!(node.registry.completeness().borrow().audit, None);
}

#[tokio::test(flavor = "multi_thread")]
async fn on_a_hosted_client_the_cost_is_told_and_the_proof_waits_to_be_asked() {
    for is_for_history in [false, true] {
        let ((own, server, dir), (_, provider, _)) = (served(chain()).await, served(chain()).await);
        (own.script().keeps, own.script().receipts) = (Some(100), true);
        let (urls, history) = match is_for_history {
            true => (vec![server.http()], vec![hosted(&provider)]),
            false => (vec![hosted(&provider)], Vec::new()),
        };
        let setting = Setting::new(None);
        let node = start(dir.path(), urls.clone(), &history, &setting, never());
        let forecast = Audit::forecast(&urls, &history, None, &rules()).await.unwrap();
        let mut known = node.registry.completeness();
        drop(known.wait_for(|known| known.audit.is_some_and(|audit| audit.left.is_some())).await);
        let told = audit(&node, AuditState::Unasked).await;
        assert_eq!((told, told.read), (forecast, None));
        assert!((180..220).contains(&told.left.unwrap().requests), "a header for each old block: {told:?}");
        setting.send_replace(QUICK);
        node.proven().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hosted_client_is_left_alone_while_an_own_one_has_the_blocks() {
    let ((_, server, dir), (provider, spare, _)) = (served(chain()).await, served(chain()).await);
    let setting = Setting::new(Some(0));
    let node = start(dir.path(), vec![hosted(&spare), server.http()], &[], &setting, never());
    audit(&node, AuditState::Off).await;
    node.at_head(&provider).await;
    let before = provider.log_calls.load(SeqCst);
    setting.send_replace(QUICK);
    node.proven().await;
    // The last 64 blocks are read from the client in use: their range, and none has a log.
    assert_eq!(provider.log_calls.load(SeqCst) - before, 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn nothing_is_asked_near_a_proposal_and_a_change_of_pace_loses_nothing() {
    let (backend, server, dir) = served(chain()).await;
    (backend.script().omitted, backend.script().receipts) = (Some(LOST), true);
    let (looks, is_near) = (Arc::new(AtomicU32::new(0)), Arc::new(AtomicBool::new(true)));
    let (counted, seen) = (Arc::clone(&looks), Arc::clone(&is_near));
    let is_busy = Arc::new(move || {
        counted.fetch_add(1, SeqCst);
        seen.load(SeqCst)
    });
    let setting = Setting::new(QUICK);
    let node = start(dir.path(), vec![server.http()], &[], &setting, is_busy);
    while looks.load(SeqCst) < 4 {
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    let waiting = audit(&node, AuditState::Running).await;
    assert_eq!((waiting.left, waiting.read), (None, None));
    setting.send_replace(Some(0));
    audit(&node, AuditState::Off).await;
    setting.send_replace(QUICK);
    is_near.store(false, SeqCst);
    repaired(&node).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_proof_goes_on_when_the_block_at_which_the_views_were_asked_is_pruned() {
    for pruning in [Pruning::Geth, Pruning::Headless] {
        let ((own, server, dir), (_, history, _)) = (served(chain()).await, served(chain()).await);
        (own.script().keeps, own.script().pruning, own.script().receipts) = (Some(100), pruning, true);
        let setting = Setting::new(Some(0));
        let node = start(dir.path(), vec![server.http()], &[history.http()], &setting, never());
        audit(&node, AuditState::Off).await;
        let (check, hash) = (dir.path().join("registry.check"), own.chain().hash(120));
        let confirmed =
            format!(r#"{{"block":120,"block_hash":"{hash}","narrow_until":40,"events":[[1,4],[2,1]]}}"#);
        std::fs::create_dir(&check).unwrap();
        std::fs::write(check.join("plan.json"), format!(r#"{{"confirmed":{confirmed},"has_hole":false}}"#))
            .unwrap();
        setting.send_replace(QUICK);
        node.proven().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn after_a_deep_reorg_the_history_is_read_though_the_proof_is_off() {
    let mut long = chain();
    long.mine_empty(100);
    let (backend, server, dir) = served(long).await;
    let setting = Setting::new(Some(0));
    let node = start(dir.path(), vec![hosted(&server)], &[], &setting, Arc::new(|| true));
    audit(&node, AuditState::Off).await;
    backend.change(|chain| {
        chain.fork(chain.head() - 10);
        chain.mine_empty(400);
    });
    node.at_head(&backend).await;
    assert_eq!(node.registry.set().own_active().count(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_skipped_registration_of_ours_is_doubted_until_the_proof_ends() {
    // A lost registration, a lost operator, an owner's mistake, and that among other operators.
    for (omitted, nonce, ids, is_doubted, validators) in [
        (Some(3), 1, FOUR, true, 2),
        (Some(2), 1, [1, 2, 3, 5], true, 2),
        (None, 7, FOUR, true, 1),
        (None, 7, [2, 3, 4, 5], false, 1),
    ] {
        let mut chain = Chain::new();
        chain.mine(&operators(4));
        chain.mine(&operators(5)[4..]);
        chain.mine(&[registration(owner(1), 0, &FOUR, 50)]);
        chain.mine(&[registration(owner(1), nonce, &ids, 51)]);
        chain.mine_empty(200);
        let (backend, server, dir) = served(chain).await;
        (backend.script().omitted, backend.script().receipts) = (omitted, true);
        let setting = Setting::new(Some(0));
        for _start in 0..2 {
            let node = start(dir.path(), vec![server.http()], &[], &setting, never());
            audit(&node, AuditState::Off).await;
            assert_eq!(node.registry.completeness().borrow().doubts_registration, is_doubted);
            node.kill().await;
        }
        let node = start(dir.path(), vec![server.http()], &[], &Setting::new(QUICK), never());
        node.proven().await;
        test_support::until("the doubt ends", async || {
            let known = *node.registry.completeness().borrow();
            !known.doubts_registration
                && !known.lacks_logs
                && node.registry.set().own_active().count() == validators
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hole_that_was_found_is_told_after_a_restart() {
    let (_backend, server, dir) = served(chain()).await;
    let setting = Setting::new(None);
    for lacks_logs in [false, true] {
        let node = start(dir.path(), vec![hosted(&server)], &[], &setting, never());
        audit(&node, AuditState::Unasked).await;
        assert_eq!(node.registry.completeness().borrow().lacks_logs, lacks_logs);
        node.kill().await;
        let check = dir.path().join("registry.check");
        std::fs::create_dir_all(&check).unwrap();
        std::fs::write(check.join("plan.json"), r#"{"confirmed":null,"has_hole":true}"#).unwrap();
    }
}
