mod arming;
mod backup;
mod brake;
mod consensus;
mod exits;
mod gloas;
mod group;
mod interchange;
mod moved;
mod objects;
mod open_floors;
mod permits;
mod remote;
mod served;
mod signing;
mod stopping;
mod watch;

use std::path::Path;
use std::sync::Arc;

use crypto::bls::SecretKey;
use store::HistoryDb;
use test_support::rules::{chain_rules, mainnet};
use types::beacon::AttestationData;
use types::rules::ChainRules;
use types::{Checkpoint, CommitteeIndex, Epoch, PublicKeyBytes, Root, Signable, Slot};

use crate::{
    AttestationRequest, LoadReason, Request, SecretShare, ShareSignature, SignRefusal, SignerId, Vault,
    WatermarkFloor,
};

thread_local! {
    /// Batches that went through our own arithmetic. The signatures do not show it.
    pub(crate) static SHARED_BATCHES: std::cell::Cell<usize> = const { std::cell::Cell::new(0) };
}

/// The main network on a chain with this genesis validators root.
fn chain(root: u8) -> Arc<ChainRules> {
    chain_with(Root::repeat_byte(root), &[])
}

/// The same with more in the beacon node's configuration.
fn chain_with(genesis_validators_root: Root, more: &[(&str, &str)]) -> Arc<ChainRules> {
    Arc::new(chain_rules(mainnet(), 0, genesis_validators_root, &[1000, 2000, 3000, 4000, 5000], more))
}

fn open(folder: &Path) -> Vault {
    Vault::open(HistoryDb::open(folder).unwrap(), chain(7)).unwrap()
}

fn secret(number: u8) -> SecretKey {
    SecretKey::from_be_bytes(&[number; 32]).unwrap()
}

/// Share `number` of validator `number`.
fn share(number: u8) -> SecretShare {
    let secret = secret(number);
    SecretShare { validator: PublicKeyBytes([number; 48]), share: secret.public_key().to_bytes(), secret }
}

fn signer(number: u8) -> SignerId {
    share(number).signer()
}

fn floor(source: u64, target: u64) -> WatermarkFloor {
    WatermarkFloor::new_final(Epoch(source), Epoch(target), Slot(target * 32))
}

/// A vault with shares 1 to `count` armed at the floor (9, 10).
fn armed(folder: &Path, count: u8) -> Vault {
    let vault = open(folder);
    vault.load_shares((1..=count).map(share).collect(), floor(9, 10), LoadReason::Anew).unwrap();
    vault
}

fn data(source: u64, target: u64, block: u8) -> AttestationData {
    let root = Root::repeat_byte(block);
    AttestationData {
        slot: Slot(target * 32),
        index: CommitteeIndex(0),
        beacon_block_root: root,
        source: Checkpoint { epoch: Epoch(source), root },
        target: Checkpoint { epoch: Epoch(target), root },
    }
}

fn attestation(number: u8, source: u64, target: u64, block: u8) -> AttestationRequest {
    AttestationRequest { signer: signer(number), data: data(source, target, block) }
}

fn grants(vault: &Vault, request: AttestationRequest) -> bool {
    vault.permit_attestations(LATE, &[request])[0].is_ok()
}

impl Vault {
    fn sign_sync_messages(
        &self,
        slot: Slot,
        head: Root,
        signers: &[SignerId],
    ) -> Vec<Result<ShareSignature, SignRefusal>> {
        let request = |&signer| Request { signer, slot, object: Signable::SyncMessage(head) };
        self.sign(slot, &signers.iter().map(request).collect::<Vec<_>>())
    }
}

const LATE: Slot = Slot(1_000_000);
