//! Chains without bloom filters (EIP-7668), whose logs are numbered by receipt (EIP-8116).

use std::collections::BTreeSet;

use execution::ContractLogs;
use test_support::execution::chain::Filters;
use test_support::execution::pruning::Pruning;
use types::Root;

use super::following::{Node, served, timing};
use super::*;
use crate::follower::handle::Timing;
use crate::follower::status::Problem;
use crate::storage::db::LogPlace;

const WITHOUT: [Filters; 4] = [Filters::Ones, Filters::Zero, Filters::Empty, Filters::Absent];

/// Five events in several transactions, among the logs of others; then a block of others, and empty ones.
fn go_on(chain: &mut Chain, round: u8) {
    let mut events: Vec<_> =
        (0..4).map(|nonce| registration(owner(round), nonce.into(), &FOUR, 10 * round + nonce)).collect();
    events.push(removal(owner(round), &FOUR, 10 * round));
    chain.mine_among(&events, 3);
    chain.mine_among(&[], 3);
    chain.mine_empty(8);
}

/// Events in blocks 1, 2, 12 and 22. The fork comes before this round.
fn chain(filters: Filters, fork: u8) -> Chain {
    let mut chain = Chain::new();
    for round in 0..4 {
        if round == fork {
            (chain.filters, chain.numbers_by_receipt) = (filters, true);
        }
        match round {
            0 => chain.mine(&operators(4)),
            _ => go_on(&mut chain, round),
        }
    }
    chain
}

/// The digest at the head, and what the ids of events are made of.
async fn outcome(node: &Node, backend: &Backend) -> (Option<Root>, Vec<(LogPlace, Root)>) {
    let digest = node.at_head(backend).await.digest;
    let activity = node.registry.activity().borrow().clone().unwrap();
    (digest, activity.entries.iter().map(|(place, entry)| (*place, entry.block_hash)).collect())
}

/// After the history, and after a block that was read as the head.
async fn follow(
    chain: Chain,
    proven_first: u64,
    omitted: Option<u64>,
) -> [(Option<Root>, Vec<(LogPlace, Root)>); 2] {
    let (backend, server, dir) = served(chain).await;
    (backend.script().receipts, backend.script().bare_headers) = (true, true);
    (backend.script().omitted, backend.script().index_alone) = (omitted, true);
    let node =
        Node::start_as(dir.path(), vec![server.http()], Timing { proven_first, ..timing() }, |one| one);
    let history = outcome(&node, &backend).await;
    let removals = [11, 12, 13].map(|validator| removal(owner(1), &FOUR, validator));
    backend.change(|chain| chain.mine_among(&removals, 2));
    let live = outcome(&node, &backend).await;
    node.kill().await;
    [history, live]
}

#[tokio::test(flavor = "multi_thread")]
async fn digest_and_event_ids_are_those_of_a_chain_of_today() {
    let expected = follow(chain(Filters::True, u8::MAX), u64::MAX, None).await;
    assert_eq!(expected[1].1.len(), 4 + 3 * 5 + 3);
    for (filters, fork) in WITHOUT.into_iter().flat_map(|filters| [(filters, 0), (filters, 2)]) {
        assert_eq!(follow(chain(filters, fork), u64::MAX, Some(22)).await, expected, "{filters:?}, {fork}");
        assert_eq!(
            follow(chain(filters, fork), 3, None).await,
            expected,
            "{filters:?}, {fork}, from the index"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn pruning_and_missing_receipts_are_noticed_without_filters() {
    let manners = [Some(Pruning::Silent), Some(Pruning::Erigon), Some(Pruning::Reth), None];
    for (filters, pruning) in
        WITHOUT.into_iter().flat_map(|filters| manners.map(|pruning| (filters, pruning)))
    {
        let mut chain = chain(filters, 0);
        chain.mine_empty(100);
        let (backend, server, dir) = served(chain).await;
        (backend.script().receipts, backend.script().bare_headers) = (true, true);
        match pruning {
            Some(pruning) => (backend.script().pruning, backend.script().pruned_below) = (pruning, 30),
            None => (backend.script().cut_receipts, backend.script().omitted) = (Some(1), Some(1)),
        }
        let node = Node::start(dir.path(), 1, vec![server.http()], &Spy::new());
        node.until(|status| matches!(status.problem, Some(Problem::NotUsable { .. }))).await;
        assert_eq!(node.registry.status().block, None, "{filters:?}, {pruning:?}");
        node.kill().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn commands_tell_logs_with_one_number_apart() {
    let (backend, server, _) = served(chain(Filters::Ones, 0)).await;
    backend.script().receipts = true;
    let mut logs = ContractLogs::new(&[server.http()], rules(), timing().request).unwrap();
    let found = logs.of_owner(owner(2), drop).await.unwrap();
    assert_eq!(found.logs.iter().map(|log| log.place()).collect::<BTreeSet<_>>().len(), 5);
}
