//! Real vaults over a real etcd.

mod brake;
mod election;
mod fencing;
mod founding;
mod preferences;
mod servers;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use crypto::bls::SecretKey;
use store::HistoryDb;
use tempfile::TempDir;
use test_support::rules::{chain_rules, mainnet};
use test_support::until;
use tokio::task::block_in_place;
use types::beacon::{AttestationData, BeaconBlockHeader};
use types::rules::ChainRules;
use types::{
    Checkpoint, CommitteeId, CommitteeIndex, Epoch, PublicKeyBytes, Root, RunnerRole, Slot, ValidatorIndex,
};
use url::Url;
use vault::{
    AttestationRequest, BlockRequest, ConsensusStart, HistoryError, LoadReason, SecretShare, SignRefusal,
    Vault, WatermarkFloor,
};

use self::servers::{Fault, Line, Server};
use crate::replica::Replica;
use crate::{Etcd, Group, Member, StandbyError, Tls, dissolve, found};

/// For what must not time out on a busy machine.
const LONG: Duration = Duration::from_secs(120);
const SLOT: Duration = Duration::from_millis(600);
const LATE: Slot = Slot(u64::MAX);

fn chain() -> Arc<ChainRules> {
    Arc::new(chain_rules(mainnet(), 0, Root::repeat_byte(7), &[0; 5], &[]))
}

fn group(urls: &[&Url]) -> Group {
    Group::new(
        Etcd::new(urls.iter().copied().cloned().collect(), Tls::default(), LONG).unwrap(),
        "mainnet",
        [1; 32],
    )
}

fn share() -> SecretShare {
    let secret = SecretKey::from_be_bytes(&[1; 32]).unwrap();
    SecretShare { validator: PublicKeyBytes([1; 48]), share: secret.public_key().to_bytes(), secret }
}

fn armed(vault: Vault) -> Vault {
    vault
        .load_shares(
            vec![share()],
            WatermarkFloor::at_current_slot(Epoch(0), Slot(0), Some(Epoch(0))),
            LoadReason::Resume,
        )
        .unwrap();
    vault
}

fn db(dir: &TempDir) -> HistoryDb {
    HistoryDb::open(dir.path()).unwrap()
}

fn temp_dir() -> TempDir {
    tempfile::tempdir().unwrap()
}

/// The vault of a node without a group.
fn alone(dir: &TempDir) -> Vault {
    armed(Vault::open(db(dir), chain()).unwrap())
}

/// The same, started in this epoch without knowing the justified one.
fn alone_in(dir: &TempDir, epoch: u64) -> Vault {
    let vault = Vault::open(db(dir), chain()).unwrap();
    vault
        .load_shares(
            vec![share()],
            WatermarkFloor::at_current_slot(Epoch(epoch), Slot(epoch * 32), None),
            LoadReason::Resume,
        )
        .unwrap();
    vault
}

/// Directory of a node that voted for target 1 and spoke in slot 1, and then founded the group.
async fn founder(server: &Server) -> TempDir {
    let dir = temp_dir();
    let vault = alone(&dir);
    vote(&vault, (0, 1), 0).unwrap();
    assert!(speaks(&vault, 1));
    found(&server.group(), vault.slashing_db()).await.unwrap();
    dir
}

fn vote(vault: &Vault, (source, target): (u64, u64), block: u8) -> Result<(), SignRefusal> {
    let root = Root::repeat_byte(block);
    let at = |epoch| Checkpoint { epoch: Epoch(epoch), root };
    let data = AttestationData {
        slot: Slot(target * 32),
        index: CommitteeIndex(0),
        beacon_block_root: root,
        source: at(source),
        target: at(target),
    };
    block_in_place(|| {
        vault.permit_attestations(LATE, &[AttestationRequest { signer: share().signer(), data }])
    })
    .remove(0)
    .map(drop)
}

fn propose(vault: &Vault, slot: u64, body: u8) -> Result<(), SignRefusal> {
    let root = Root::repeat_byte(body);
    let header = BeaconBlockHeader {
        slot: Slot(slot),
        proposer_index: ValidatorIndex(1),
        parent_root: root,
        state_root: root,
        body_root: root,
    };
    block_in_place(|| vault.permit_blocks(LATE, &[BlockRequest { signer: share().signer(), header }]))
        .remove(0)
        .map(drop)
}

fn speaks(vault: &Vault, slot: u64) -> bool {
    let answer = block_in_place(|| {
        vault.begin_consensus(&[(CommitteeId([1; 32]), RunnerRole::Committee)], Slot(slot))
    });
    answer.is_ok_and(|answers| answers == [ConsensusStart::Started])
}

/// A machine without an election: the test says when it takes over, and nobody tells it that it was replaced.
struct Node {
    member: Arc<Member>,
    vault: Arc<Vault>,
    replica: Replica,
    dir: TempDir,
}

impl Node {
    fn start(group: Group, dir: TempDir, lease_length: Duration) -> Self {
        let member = Arc::new(Member::new(group, "machine".to_owned(), lease_length, SLOT));
        let vault = Arc::new(armed(Vault::open_replicated(db(&dir), chain(), Some(member.clone())).unwrap()));
        Self { replica: Replica::new(Arc::clone(&member), Arc::clone(&vault)), member, vault, dir }
    }

    fn stop(self) -> TempDir {
        self.dir
    }

    /// As if the lease of whoever holds it had just expired.
    async fn take_over(&self, server: &Server) -> Result<bool, StandbyError> {
        self.take_over_sharing(server, false).await
    }

    async fn take_over_sharing(&self, server: &Server, share_all: bool) -> Result<bool, StandbyError> {
        let group = server.group();
        let state = group.state().await?;
        if let Some(holder) = state.holder {
            group.release(&holder).await?;
        }
        self.replica
            .take_over(
                group.intact_head(&state, self.replica.position().await?).await?,
                group.etcd.grant(LONG).await?.0,
                share_all.then_some(Epoch(0)),
            )
            .await
    }
}
