//! Import of an EIP-3076 document into a signing history that has watermarks already. A refused document changes nothing; after an accepted one
//! nothing may be signed that conflicts with it or with what was there; importing it again changes nothing.

use std::sync::{Arc, LazyLock};

use types::{ChainRules, Epoch, PublicKeyBytes, Root, Slot};
use vault::interchange::{
    Entry, FORMAT_VERSION, Interchange, Metadata, SignedAttestation, SignedBlock, export, import,
};
use vault::{Vault, rules};

/// Unix seconds, in epoch 2,604.
const NOW: u64 = 1_601_000_000;

static RULES: LazyLock<Arc<ChainRules>> = LazyLock::new(|| Arc::new(crate::seeds::World::new().rules));

pub fn run(bytes: &[u8]) {
    let Ok(given) = serde_json::from_slice::<Interchange>(bytes) else { return };
    let (vault, _) = Vault::on_faulty_disk(Arc::clone(&RULES)).expect("a history in memory");
    let (history, old) = (vault.slashing_db(), document(&[(1, 500)]));
    let exported = || export(history).expect("the history is readable");
    import(history, &old, NOW).expect("a valid document");
    if import(history, &given, NOW).is_err() {
        return assert_eq!(exported(), old);
    }
    for entry in old.data.iter().chain(&given.data) {
        let watermarks = vault.watermarks(&[entry.pubkey]).expect("the history is readable")[0]
            .expect("the share is known");
        assert!(watermarks.target <= Epoch(2_605), "the share is silenced into the future");
        for vote in &entry.signed_attestations {
            assert!(watermarks.source >= vote.source_epoch && watermarks.target >= vote.target_epoch);
        }
        assert!(
            entry
                .signed_blocks
                .iter()
                .all(|block| rules::check_block(&watermarks, block.slot, false).is_err())
        );
    }
    let once = exported();
    for again in [&given, &once] {
        import(history, again, NOW).expect("it was accepted before");
    }
    assert_eq!(exported(), once);
}

/// For each share, a vote and a block of one epoch.
fn document(shares: &[(u8, u64)]) -> Interchange {
    let entry = |&(share, epoch): &(u8, u64)| Entry {
        pubkey: PublicKeyBytes([share; 48]),
        signed_blocks: vec![SignedBlock { slot: Slot(epoch * 32), signing_root: None }],
        signed_attestations: vec![SignedAttestation {
            source_epoch: Epoch(epoch - 1),
            target_epoch: Epoch(epoch),
            signing_root: None,
        }],
    };
    let metadata = Metadata {
        interchange_format_version: FORMAT_VERSION.to_owned(),
        genesis_validators_root: Root::ZERO,
    };
    Interchange { metadata, data: shares.iter().map(entry).collect() }
}

pub fn seeds() -> Vec<Vec<u8>> {
    let all: [&[(u8, u64)]; 4] =
        [&[], &[(1, 400)], &[(1, 700), (2, 2_605), (1, 600)], &[(1, 900), (2, 2_606)]];
    all.map(|shares| serde_json::to_vec(&document(shares)).expect("a document has a JSON form")).into()
}
