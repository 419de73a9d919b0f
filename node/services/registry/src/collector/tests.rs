//! Runs against a scripted client that prunes, reorganises and fails.

use std::fs;
use std::sync::atomic::Ordering::SeqCst;
use std::time::Duration;

use checkpoint::{Owner, Registration, Row, Standing, write_proof};
use contracts_abi::Cluster;
use keyshares::ShareBlob;
use test_support::execution::chain::Chain as Blocks;
use test_support::execution::client::{Backend, Running};
use test_support::execution::events::contract;
use types::{NetworkRules, PublicKeyBytes};

use super::*;

const OWNER: Address = Address::repeat_byte(7);
const RECIPIENT: Address = Address::repeat_byte(0xfe);
/// The blocks of validators 1 to 5.
const REGISTERED: [u64; 5] = [10, 20, 30, 40, 250];
const CHOSEN: u64 = 240;
const LAST: u64 = 260;

struct Silent;

impl Reporter for Silent {
    fn note(&self, _: std::fmt::Arguments<'_>) {}
}

fn row((validator, block): (u8, u64)) -> Registration {
    let (key, shares) = (PublicKeyBytes([validator; 48]), vec![validator; ShareBlob::len_for(4)]);
    let (standing, operators) = (Standing::Active, vec![1, 2, 3, 4]);
    Registration { key, block, position: 0, owner: OWNER, nonce: 0, standing, operators, shares }
}

/// The owner that chooses its fee recipient in this block.
fn other(block: u64) -> Address {
    Address::left_padding_from(&block.to_be_bytes())
}

/// Mines up to block 400. The owner chooses its fee recipient twice, and another one in between.
fn mine(chain: &mut Blocks) {
    let chooses = |recipient| RegistryEvent::FeeRecipientAddressUpdated { owner: OWNER, recipient };
    for block in chain.head() + 1..=400 {
        let registered = (1..).zip(REGISTERED).find(|(_, at)| *at == block).map(row);
        let added = registered.map(|row| RegistryEvent::ValidatorAdded {
            owner: OWNER,
            operator_ids: row.operators,
            public_key: row.key.0.to_vec(),
            shares: row.shares,
            cluster: Cluster::NEW,
        });
        let event = match block {
            5 | CHOSEN => Some(chooses(RECIPIENT)),
            45 | 50 => {
                Some(RegistryEvent::FeeRecipientAddressUpdated { owner: other(block), recipient: RECIPIENT })
            }
            100 => Some(chooses(Address::repeat_byte(1))),
            _ => added,
        };
        chain.mine_among(event.as_slice(), 3);
    }
}

struct World {
    backend: Arc<Backend>,
    server: Running,
    data: tempfile::TempDir,
    store: ProofStore,
    /// Those that the checkpoint has.
    owners: Vec<Address>,
}

impl World {
    async fn new() -> Self {
        let mut chain = Blocks::new();
        mine(&mut chain);
        let backend = Backend::new(chain);
        backend.script().receipts = true;
        let mut rules =
            NetworkRules::from_toml(include_str!("../../../../rules/types/samples/local.toml")).unwrap();
        rules.contract = contract();
        let (server, data) = (Running::start(&backend).await, tempfile::tempdir().unwrap());
        Self { backend, server, store: ProofStore::open(data.path(), &rules), data, owners: vec![OWNER] }
    }

    /// Proven registrations and fee recipients, why not more, and how often receipts were asked for.
    async fn run(&self, history: &[&Self]) -> ((usize, usize), Option<MissingProofs>, u64) {
        let history: Vec<_> = history.iter().map(|other| other.server.http()).collect();
        self.run_with(Clients::new(&[self.server.http()], Duration::from_secs(60)).with_history(&history))
            .await
    }

    async fn run_with(&self, clients: Clients) -> ((usize, usize), Option<MissingProofs>, u64) {
        let mut rows: Vec<Row> = (1..).zip(REGISTERED).map(row).map(Row::Registration).collect();
        let owner = |&owner: &Address| Row::Owner(Owner { owner, fee_recipient: RECIPIENT, next_nonce: 5 });
        rows.extend(self.owners.iter().map(owner));
        let (block_hash, mut file) = (self.backend.chain().hash(LAST), Vec::new());
        let head = Head {
            chain_id: 31337,
            contract: contract(),
            block: LAST,
            block_hash,
            length: 0,
            digest: Root::ZERO,
        };
        checkpoint::write(head, &rows, &mut file).unwrap();
        let (head, wanted) = Wanted::of_file(file.as_slice()).unwrap();
        let (coverage, missing) =
            Collector::new(self.store.clone(), head, wanted, 1).run(&clients, &Silent).await;
        let asked =
            clients.counter.requests().get("eth_getBlockReceipts").map_or(0, |timings| timings.count());
        ((coverage.proven_registrations, coverage.proven_fee_recipients), missing, asked)
    }

    /// The blocks in the store, all of whose proofs must be those of the present chain.
    fn stored(&self) -> Vec<u64> {
        let blocks: Vec<u64> = self.store.blocks().into_iter().collect();
        for block in &blocks {
            let (kept, true_ones) = (self.store.of_block(*block), self.backend.chain().proofs(*block));
            assert!(matches!(&kept[..], [only] if true_ones.contains(only)), "block {block}");
        }
        blocks
    }
}

#[tokio::test]
async fn each_block_is_read_once_and_again_only_if_its_proof_is_damaged_or_orphaned() {
    let world = World::new().await;
    let (proven, missing, _) = world.run(&[]).await;
    assert_eq!((proven, missing, world.stored()), ((5, 1), None, vec![10, 20, 30, 40, CHOSEN, 250]));
    let searches = world.backend.log_calls.load(SeqCst);
    assert_eq!(world.run(&[]).await, ((5, 1), None, 0));

    let file = world.data.path().join("proofs/20");
    fs::write(&file, &fs::read(&file).unwrap()[..100]).unwrap();
    assert_eq!(world.run(&[]).await, ((5, 1), None, 1));

    // The same registration in a block of the same number, among other transactions.
    world.backend.change(|chain| {
        chain.fork(155);
        mine(chain);
    });
    assert_eq!(world.run(&[]).await, ((5, 1), None, 1));
    assert_eq!((world.stored().len(), world.backend.log_calls.load(SeqCst)), (6, searches));
}

#[tokio::test]
async fn a_pruned_client_gives_what_it_has_and_one_for_history_the_rest() {
    let (world, history) = (World::new().await, World::new().await);
    world.backend.script().pruned_below = 150;
    let (proven, missing, _) = world.run(&[]).await;
    assert_eq!((proven, missing, world.stored()), ((1, 1), Some(MissingProofs::Pruned), vec![CHOSEN, 250]));
    assert_eq!(world.run(&[]).await.2, u64::from(MISSES), "the oldest block is not asked for");
    assert_eq!(world.run(&[&history]).await.0, (5, 1));
    assert_eq!((world.stored().len(), history.backend.highest_asked.load(SeqCst)), (6, 40));
}

#[tokio::test]
async fn receipts_that_do_not_fit_cost_their_block_and_a_dead_client_costs_nothing_that_is_stored() {
    let world = World::new().await;
    world.backend.script().cut_receipts = Some(30);
    let (proven, missing, _) = world.run(&[]).await;
    assert!(missing.unwrap().to_string().contains("receipts of block 30"));
    assert_eq!(proven, (4, 1));
    world.backend.script().status = Some(401);
    let (proven, missing, _) = world.run(&[]).await;
    assert!(proven == (4, 1) && matches!(missing, Some(MissingProofs::Failed(_))), "{missing:?}");
}

#[tokio::test]
async fn of_the_proofs_that_came_with_a_checkpoint_the_true_ones_are_kept() {
    let world = World::new().await;
    world.backend.script().pruned_below = 150;
    let mut lost = Blocks::new();
    lost.fork(0);
    mine(&mut lost);
    let orphaned = [40, 30].into_iter().flat_map(|block| lost.proofs(block));
    let true_ones = [30, 20, 10].into_iter().flat_map(|block| world.backend.chain().proofs(block));
    let (mut stream, file) = (Vec::new(), world.data.path().join("stream"));
    orphaned.chain(true_ones).for_each(|proof| write_proof(&proof, &mut stream).unwrap());
    fs::write(&file, stream).unwrap();
    world.store.adopt(&file).unwrap();

    assert_eq!((world.run(&[]).await.0, world.stored()), ((4, 1), vec![10, 20, 30, CHOSEN, 250]));
    assert!(!file.exists() && world.store.unchecked().is_none());
}

#[tokio::test]
async fn a_fee_recipient_whose_block_cannot_be_had_costs_no_other() {
    let world = World { owners: vec![OWNER, other(45), other(50)], ..World::new().await };
    world.backend.script().cut_receipts = Some(50);
    let (proven, missing, _) = world.run(&[]).await;
    assert_eq!((proven, world.stored()), ((5, 2), vec![10, 20, 30, 40, 45, CHOSEN, 250]));
    assert!(missing.unwrap().to_string().contains("receipts of block 50"));
}

#[tokio::test]
async fn what_one_client_fails_to_give_is_asked_of_the_next() {
    let ill = World::new().await;
    ill.backend.script().refuses_logs = true;
    let spare = World::new().await;
    let clients = Clients::new(&[ill.server.http(), spare.server.http()], Duration::from_secs(60));
    let (proven, missing, _) = ill.run_with(clients).await;
    assert_eq!((proven, missing), ((5, 1), None));
}
