//! EIP-3076: the conformance suite (github.com/eth-clients/slashing-protection-interchange-tests), and our
//! own documents.
//!
//! The history keeps watermarks and its own latest attestations, so it must answer as a "minimal" store does:
//! `should_succeed`.

use std::fs;
use std::path::Path;

use serde::Deserialize;
use store::HistoryDb;
use test_support::vectors;
use types::{Epoch, PublicKeyBytes, Root, Slot};

use super::{LATE, armed, attestation};
use crate::HistoryError;
use crate::history::{AttestationRecord, SlashingDbTxn};
use crate::interchange::{self, ImportError, Interchange};
use crate::rules::Safe;

/// Number of documents in the suite.
const VECTORS: usize = 38;
/// Unix seconds, long after everything in them.
const NOW: u64 = 2_000_000_000;

#[derive(Deserialize)]
struct Vector {
    name: String,
    genesis_validators_root: Root,
    steps: Vec<Step>,
}

#[derive(Deserialize)]
struct Step {
    should_succeed: bool,
    contains_slashable_data: bool,
    interchange: Interchange,
    blocks: Vec<BlockAttempt>,
    attestations: Vec<VoteAttempt>,
}

#[derive(Deserialize)]
struct BlockAttempt {
    pubkey: PublicKeyBytes,
    #[serde(with = "serde_utils::quoted_u64")]
    slot: Slot,
    signing_root: Root,
    should_succeed: bool,
}

#[derive(Deserialize)]
struct VoteAttempt {
    pubkey: PublicKeyBytes,
    #[serde(with = "serde_utils::quoted_u64")]
    source_epoch: Epoch,
    #[serde(with = "serde_utils::quoted_u64")]
    target_epoch: Epoch,
    signing_root: Root,
    should_succeed: bool,
}

fn bound(folder: &Path, chain: Root) -> HistoryDb {
    let db = HistoryDb::open(folder).unwrap();
    db.transact(|transaction| SlashingDbTxn(transaction).store_or_check_genesis(chain)).unwrap();
    db
}

fn run(vector: &Vector) {
    let folder = tempfile::tempdir().unwrap();
    let db = bound(folder.path(), vector.genesis_validators_root);
    for (index, step) in vector.steps.iter().enumerate() {
        let place = format!("{} step {index}", vector.name);
        let imported = interchange::import(&db, &step.interchange, NOW);
        if step.should_succeed {
            // Slashable data may be refused; raising watermarks makes it harmless, so it is imported.
            assert!(imported.is_ok(), "{place} (slashable: {}): {imported:?}", step.contains_slashable_data);
        } else {
            assert!(imported.is_err(), "{place}");
        }
        for attempt in &step.blocks {
            let answer = db
                .transact(|transaction| {
                    SlashingDbTxn(transaction).check_and_record_block(
                        &attempt.pubkey,
                        attempt.slot,
                        &attempt.signing_root,
                    )
                })
                .unwrap();
            assert_eq!(
                answer.unwrap() == Ok(Safe::New),
                attempt.should_succeed,
                "{place} block {}",
                attempt.slot
            );
        }
        for attempt in &step.attestations {
            let (source, target) = (attempt.source_epoch, attempt.target_epoch);
            let attestation = AttestationRecord { source, target, root: attempt.signing_root };
            let answer = db
                .transact(|transaction| {
                    SlashingDbTxn(transaction).check_and_record_attestation(&attempt.pubkey, attestation)
                })
                .unwrap();
            let granted = answer.unwrap() == Ok(Safe::New);
            assert_eq!(granted, attempt.should_succeed, "{place} attestation {source} -> {target}");
        }
    }
}

#[test]
fn the_eip_3076_reference_vectors_pass() {
    let folder = vectors::find("slashing-interchange");
    let mut ran = 0;
    for path in fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()) {
        if path.extension().is_some_and(|extension| extension == "json") {
            run(&serde_json::from_str(&fs::read_to_string(&path).unwrap()).unwrap());
            ran += 1;
        }
    }
    assert_eq!(ran, VECTORS);
}

#[test]
fn an_exported_history_protects_another_one_as_well() {
    let (from, to) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let vault = armed(from.path(), 2);
    assert!(vault.permit_attestations(LATE, &[attestation(1, 12, 20, 1)])[0].is_ok());
    let text = serde_json::to_string(&interchange::export(vault.slashing_db()).unwrap()).unwrap();

    let db = bound(to.path(), Root::repeat_byte(7));
    let document: Interchange = serde_json::from_str(&text).unwrap();
    assert_eq!(interchange::import(&db, &document, NOW).unwrap(), 2);
    assert_eq!(interchange::export(&db).unwrap().data, document.data);
    let accounts = interchange::share_reports(&db).unwrap();
    assert!(accounts.iter().all(|account| !account.armed && account.validator.is_none()));
    let again = db.generation();
    interchange::import(&db, &document, NOW).unwrap();
    assert_eq!(interchange::export(&db).unwrap().data, document.data);
    assert_eq!(db.generation(), again, "nothing new, nothing written");
}

#[test]
fn documents_that_do_not_fit_are_refused_whole() {
    let folder = tempfile::tempdir().unwrap();
    let db = HistoryDb::open(folder.path()).unwrap();
    assert!(matches!(interchange::export(&db), Err(ImportError::Unbound)));
    let other = tempfile::tempdir().unwrap();
    let document = interchange::export(armed(other.path(), 1).slashing_db()).unwrap();
    assert!(matches!(interchange::import(&db, &document, NOW), Err(ImportError::Unbound)));
    assert_eq!(interchange::stored_genesis_root(&db).unwrap(), None);
    db.transact(|transaction| SlashingDbTxn(transaction).store_or_check_genesis(Root::repeat_byte(8)))
        .unwrap();
    assert!(matches!(interchange::import(&db, &document, NOW), Err(ImportError::OtherChain { .. })));
    assert_eq!(interchange::stored_genesis_root(&db).unwrap(), Some(Root::repeat_byte(8)));
    let mut newer = document;
    newer.metadata.interchange_format_version = "6".to_owned();
    assert!(matches!(interchange::import(&db, &newer, NOW), Err(ImportError::Version(_))));
    assert!(interchange::share_reports(&db).unwrap().is_empty());
}

#[test]
fn the_account_finds_a_planted_second_attestation() {
    let folder = tempfile::tempdir().unwrap();
    let vault = armed(folder.path(), 1);
    for target in 11..15 {
        assert!(vault.permit_attestations(LATE, &[attestation(1, 9, target, 1)])[0].is_ok());
    }
    let account = interchange::share_reports(vault.slashing_db()).unwrap().remove(0);
    assert_eq!((account.attestations.len(), account.slashable_pairs), (4, 0));

    let key = [&account.share.0[..], &12_u64.to_be_bytes(), Root::repeat_byte(0xee).as_slice()].concat();
    let planted = vault.slashing_db().transact(|transaction| {
        transaction.put(store::HistoryTable::Attestations, &key, &9_u64.to_le_bytes())?;
        Ok::<(), HistoryError>(())
    });
    planted.unwrap();
    let account = interchange::share_reports(vault.slashing_db()).unwrap().remove(0);
    assert_eq!((account.attestations.len(), account.slashable_pairs), (5, 1));
}

/// The epoch of a document is a number that anybody may have written.
#[test]
fn a_document_of_the_future_is_refused_whole() {
    let folder = tempfile::tempdir().unwrap();
    let vault = armed(folder.path(), 2);
    let before = interchange::export(vault.slashing_db()).unwrap();
    // The chain of the tests began in 1970, and its epochs take 384 seconds.
    let present = Epoch(20);
    let now = present.get() * 384;
    let with = |epoch: Epoch, slot: Slot| {
        let mut document = before.clone();
        document.data[1].signed_attestations[0].target_epoch = epoch;
        document.data[1].signed_blocks[0].slot = slot;
        document
    };
    for document in [with(Epoch(u64::MAX), Slot(1)), with(Epoch(22), Slot(1)), with(Epoch(1), Slot(22 * 32))]
    {
        let refused = interchange::import(vault.slashing_db(), &document, now).unwrap_err();
        assert!(matches!(refused, ImportError::Future { present: Epoch(20), .. }), "{refused}");
        assert!(refused.to_string().contains("this machine's clock"), "{refused}");
        assert_eq!(interchange::export(vault.slashing_db()).unwrap().data, before.data);
    }
    // As far as the watermarks of a share that was armed a moment ago.
    interchange::import(vault.slashing_db(), &with(Epoch(21), Slot(22 * 32 - 1)), now).unwrap();
    assert!(
        vault
            .permit_attestations(LATE, &[attestation(1, 12, 22, 1), attestation(2, 12, 22, 1)])
            .iter()
            .all(Result::is_ok)
    );
}

/// A history of before the clock was noted in it.
#[test]
fn without_a_clock_only_what_no_chain_can_have_reached_is_refused() {
    let (folder, other) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let db = bound(folder.path(), Root::repeat_byte(7));
    let mut document = interchange::export(armed(other.path(), 1).slashing_db()).unwrap();
    assert_eq!(interchange::import(&db, &document, NOW).unwrap(), 1);
    document.data[0].signed_attestations[0].source_epoch = Epoch(u64::MAX);
    assert!(matches!(interchange::import(&db, &document, NOW), Err(ImportError::Future { .. })));
}
