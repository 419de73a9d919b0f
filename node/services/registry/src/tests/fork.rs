//! The time of a block chooses the layout, however the block is read.

use std::path::Path;
use std::pin::Pin;
use std::time::Duration;

use types::rules::Glamsterdam;
use types::{Epoch, Root};

use super::following::{Node, served, timing};
use super::keeping::{events, one_validator, setup};
use super::*;
use crate::keeper::Keeper;
use crate::keeper::candidate::Candidate;
use crate::{Action, CheckpointSource, Entry, Problem, Timing, UnprovenShares, ValidatorSet};

/// The first block with proofs in [`forked_chain`].
pub(super) const FORK: u64 = 300;

/// The rules with Glamsterdam at this Unix time.
pub(super) fn forking_at(time: u64) -> Arc<NetworkRules> {
    let mut rules = NetworkRules::clone(&rules());
    rules.glamsterdam = Glamsterdam::At(Epoch(0));
    rules.genesis_time = Some(time);
    Arc::new(rules)
}

pub(super) fn proven(owner: Address, nonce: u64, ids: &[u64], validator: u8) -> RegistryEvent {
    with_proofs(registration(owner, nonce, ids, validator), nonce, rules().deployment())
}

/// Validators 50, 51 and 54 have the layout of their block. 52 has proofs too early, and 53 lacks them.
pub(super) fn forked_chain() -> Chain {
    let mut chain = Chain::new();
    chain.mine(&operators(13));
    chain.mine(&[registration(owner(1), 0, &FOUR, 50)]);
    chain.mine_empty(FORK - 4);
    chain.mine(&[registration(owner(1), 1, &FOUR, 51), proven(owner(1), 2, &FOUR, 52)]);
    assert_eq!(chain.head(), FORK - 1);
    let thirteen: Vec<u64> = (1..=13).collect();
    chain.mine(&[registration(owner(1), 3, &FOUR, 53), proven(owner(1), 4, &thirteen, 54)]);
    chain.mine_empty(100);
    chain
}

/// The numbers of the validators that sign.
pub(super) fn signing(set: &ValidatorSet) -> Vec<u8> {
    (50..70).filter(|number| set.own_active().any(|(row, _)| row.key == key(*number))).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_fork_is_at_its_second_also_in_blocks_from_the_index() {
    let (backend, server, _) = served(forked_chain()).await;
    let rules = forking_at(backend.chain().time(FORK));
    for proven_first in [u64::MAX, 10] {
        let dir = tempfile::tempdir().unwrap();
        let timing = Timing { proven_first, ..timing() };
        let node =
            Node::start_with(dir.path(), 1, vec![server.http()], &Spy::new(), Arc::clone(&rules), timing);
        node.proven().await;
        assert_eq!(signing(&node.registry.set()), [50, 51, 54]);
        assert_eq!(node.registry.completeness().borrow().repaired, 0);
        node.kill().await;
        let stored = crate::Snapshot::of_data_folder(dir.path(), None).unwrap();
        assert_eq!(
            stored.rules_for_comparison(NetworkRules::clone(&super::rules())).layouts(),
            rules.layouts()
        );
    }
}

#[test]
fn a_refusal_keeps_its_cause_over_a_restart() {
    let (dir, spy, mut keeper) = one_validator();
    let apart = with_shares(registration(owner(1), 2, &FOUR, 52), |shares| shares.copy_within(96..144, 144));
    let all = vec![proven(owner(1), 1, &FOUR, 51), apart, registration_with_copy(owner(1), 3, 53, 50)];
    keeper.apply(&events(3, all)).unwrap();
    drop(keeper);
    let keeper = Keeper::open(&setup(dir.path(), 1, &spy)).unwrap();
    let name = |entry: &Arc<Entry>| {
        let Action::ValidatorRefused(refused) = &entry.action else { return None };
        Some(refused.reason.describe().0)
    };
    let names: Vec<_> = keeper.activity().entries.values().filter_map(name).collect();
    assert_eq!(names, ["shares_length", "share_keys", "share_key_taken"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn nothing_is_read_without_the_time_of_the_fork() {
    let (_backend, server, dir) = served(forked_chain()).await;
    let mut rules = NetworkRules::clone(&forking_at(0));
    rules.genesis_time = None;
    let node = Node::start_with(dir.path(), 1, vec![server.http()], &Spy::new(), Arc::new(rules), timing());
    assert!(node.ended().await.to_string().contains("genesis_time"));
}

struct FileSource(std::path::PathBuf, Root);

impl CheckpointSource for FileSource {
    fn fetch<'a>(
        &'a self,
        _: Option<u64>,
        to: &'a Path,
    ) -> Pin<Box<dyn Future<Output = Result<Root, String>> + Send + 'a>> {
        std::fs::copy(&self.0, to).unwrap();
        Box::pin(std::future::ready(Ok(self.1)))
    }
}

/// Writes the checkpoint that a node with these rules has at the head.
async fn checkpoint(backend: &Backend, server: &Running, rules: Arc<NetworkRules>, to: &Path) -> FileSource {
    let dir = tempfile::tempdir().unwrap();
    let node = Node::start_with(dir.path(), 1, vec![server.http()], &Spy::new(), rules, timing());
    let block = node.at_head(backend).await.block.unwrap().number;
    let head = node.registry.checkpoints().write(block, &mut std::fs::File::create(to).unwrap()).unwrap();
    node.kill().await;
    FileSource(to.to_owned(), head.digest)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_checkpoint_has_both_layouts_and_one_of_other_rules_is_refused() {
    let (backend, server, dir) = served(forked_chain()).await;
    let fork = backend.chain().time(FORK);
    let file = dir.path().join("file");
    let FileSource(_, digest) = checkpoint(&backend, &server, forking_at(fork), &file).await;
    let (candidate, _) = Candidate::load(&file, digest, &rules(), operator_text(1).as_bytes()).unwrap();
    let witnesses: Vec<_> = candidate.witnesses().map(|one| (one.block, one.is_after_fork)).collect();
    assert_eq!(witnesses, [(FORK - 1, false), (FORK, true)]);

    for (writer, reader) in
        [(rules(), forking_at(fork)), (forking_at(fork - 1), forking_at(fork)), (forking_at(fork), rules())]
    {
        backend.script().pruned_below = 0;
        let source = Arc::new(checkpoint(&backend, &server, writer, &file).await);
        backend.script().pruned_below = 10;
        let data = tempfile::tempdir().unwrap();
        let timing = Timing { backoff_most: Duration::from_secs(1), ..timing() };
        let (registry, follower) =
            Node::open(data.path(), 1, vec![server.http()], &Spy::new(), reader, timing);
        let node = Node::run(registry, follower.with_checkpoints(source, UnprovenShares::Hold));
        let status = node.until(|status| matches!(status.problem, Some(Problem::Checkpoint { .. }))).await;
        let problem = status.problem.unwrap().to_string();
        assert!(problem.contains("written under other rules"), "{problem}");
    }
}
