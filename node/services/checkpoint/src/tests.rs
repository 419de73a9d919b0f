//! Files that are whole and that are not, and archives through reorganisations, crashes and new bases.

use std::fs;
use std::path::Path;

use contracts_abi::Cluster;
use keyshares::ShareBlob;
use types::rules::NetworkRules;
use types::{Address, PublicKeyBytes, Root};

use super::*;

const OWNER: Address = Address::repeat_byte(7);

/// Epochs of 32 slots, and a contract since block 1.
fn rules() -> NetworkRules {
    let mut rules = NetworkRules::builtin("mainnet").unwrap();
    rules.deploy_block = 1;
    rules
}

fn hash(block: u64) -> Root {
    Root::left_padding_from(&block.to_be_bytes())
}

fn registration(validator: u8, block: u64, standing: Standing) -> Row {
    let length = if standing == Standing::Removed { 96 + 4 * 48 } else { ShareBlob::len_for(4) };
    Row::Registration(Registration {
        key: PublicKeyBytes([validator; 48]),
        block,
        position: 0,
        owner: OWNER,
        nonce: 0,
        standing,
        operators: vec![1, 2, 3, 4],
        shares: vec![validator; length],
    })
}

fn others(next_nonce: u16) -> Vec<Row> {
    vec![
        Row::Operator(Operator { id: 1, owner: OWNER, public_text: b"key".to_vec() }),
        Row::Owner(Owner { owner: OWNER, fee_recipient: OWNER, next_nonce }),
        Row::Cluster(ClusterRow { owner: OWNER, operators: vec![1, 2, 3, 4], tuple: Cluster::NEW }),
    ]
}

fn file(block: u64, rows: &[Row]) -> Vec<u8> {
    let (NetworkRules { chain_id, contract, .. }, mut bytes) = (rules(), Vec::new());
    let head = Head { chain_id, contract, block, block_hash: hash(block), length: 0, digest: Root::ZERO };
    write(head, rows, &mut bytes).unwrap();
    bytes
}

fn sample() -> Vec<Row> {
    [others(1), vec![registration(1, 3, Standing::Removed), registration(1, 5, Standing::Active)]].concat()
}

#[test]
fn rows_come_back_as_they_were_written() {
    let bytes = file(9, &sample());
    let reader = Reader::new(bytes.as_slice()).unwrap();
    assert_eq!((reader.head().length, reader.head().to_bytes().len()), (bytes.len() as u64, Head::LEN));
    reader.head().check_network(&rules()).unwrap();
    let other = reader.head().check_network(&NetworkRules::builtin("hoodi").unwrap());
    assert!(matches!(other, Err(CheckpointError::OtherNetwork { .. })));
    assert_eq!(reader.collect::<Result<Vec<_>, _>>().unwrap(), sample());
}

/// Nodes of different versions must agree. The value is computed from the layout, apart from this code.
#[test]
fn the_digest_of_version_1_stays() {
    let head = verify(file(9, &sample()).as_slice()).unwrap();
    assert_eq!(head.digest.to_string(), "0x53e4a9f3382d35d3b5c5eaccb4206dc745eaab3e0635d09409dede541beb7027");
}

#[test]
fn no_byte_can_be_changed_cut_off_or_added() {
    let bytes = file(9, &sample());
    for at in 0..bytes.len() {
        assert!(matches!(verify(&bytes[..at]), Err(CheckpointError::CutShort)), "cut at {at}");
        let mut changed = bytes.clone();
        changed[at] ^= 0x81;
        assert!(verify(changed.as_slice()).is_err(), "changed at {at}");
    }
    assert!(verify([bytes.as_slice(), &[0]].concat().as_slice()).is_err());
}

#[test]
fn rows_that_break_the_format_are_refused_under_a_digest_that_fits() {
    let mut short = registration(1, 1, Standing::Removed);
    if let Row::Registration(row) = &mut short {
        row.standing = Standing::Active;
    }
    let long = Row::Operator(Operator { id: 1, owner: OWNER, public_text: vec![0; 16 << 20] });
    for (rows, words) in [
        ([others(1), others(2)].concat(), "out of order"),
        (vec![short], "do not match"),
        (vec![long], "too long"),
    ] {
        let error = verify(file(9, &rows).as_slice()).unwrap_err().to_string();
        assert!(error.contains(words), "{error}");
    }
}

/// What happens in a block.
fn facts(block: u64) -> Vec<(u64, Fact)> {
    let stands = |validator, standing| Fact::Standing(PublicKeyBytes([validator; 48]), OWNER, standing);
    let added = |validator, standing| Fact::Row(registration(validator, block, standing));
    let facts = match block {
        10 => [others(0), others(2)].concat().into_iter().map(Fact::Row).collect(),
        20 => vec![added(2, Standing::Active), added(4, Standing::Ignored), added(6, Standing::Active)],
        300 => vec![stands(2, Standing::Removed), stands(4, Standing::Removed), added(1, Standing::Active)],
        600 => vec![added(2, Standing::Active), stands(6, Standing::Liquidated), Fact::OperatorRemoved(1)],
        900 => vec![added(9, Standing::Active)],
        _ => Vec::new(),
    };
    facts.into_iter().map(|fact| (block, fact)).collect()
}

fn at_768() -> Vec<u8> {
    let validators = [
        registration(1, 300, Standing::Active),
        registration(2, 20, Standing::Removed),
        registration(2, 600, Standing::Active),
        registration(6, 20, Standing::Liquidated),
    ];
    file(768, &[&others(2)[1..], &validators].concat())
}

/// Reads up to `last`, so many blocks at a time.
fn read(archive: &Archive, last: u64, step: usize) {
    for first in (archive.newest().unwrap_or(0) + 1..=last).step_by(step) {
        let end = last.min(first + step as u64 - 1);
        archive.append(first, &(first..=end).flat_map(facts).collect::<Vec<_>>(), (end, hash(end))).unwrap();
        archive.without_hash().into_iter().for_each(|block| archive.note_hash(block, hash(block)).unwrap());
    }
}

fn written(data: &Path, block: u64) -> Vec<u8> {
    let mut bytes = Vec::new();
    Archive::read_only(data, &rules()).unwrap().write(block, &mut bytes).unwrap();
    bytes
}

fn fresh() -> (tempfile::TempDir, Archive) {
    let data = tempfile::tempdir().unwrap();
    let archive = Archive::open(data.path(), &rules());
    (data, archive)
}

#[test]
fn nodes_offer_the_same_blocks_and_bytes_however_they_came_there() {
    let ((one, quick), (other, slow), (third, late)) = (fresh(), fresh(), fresh());
    read(&quick, 1_000, 1_000);
    // A branch that is lost, and a new base.
    read(&slow, 500, 70);
    slow.append(501, &[(505, Fact::Row(registration(3, 505, Standing::Active)))], (510, hash(0))).unwrap();
    slow.append(501, &[], (500, hash(500))).unwrap();
    read(&slow, 1_100, 70);
    slow.merge_tail(0).unwrap();
    assert_eq!(verify(fs::File::open(other.path().join("checkpoints/base")).unwrap()).unwrap().block, 256);
    // From a checkpoint.
    fs::write(third.path().join("taken"), written(one.path(), 512)).unwrap();
    late.begin(Some(&third.path().join("taken"))).unwrap();
    read(&late, 870, 100);

    assert_eq!([quick.offered(), slow.offered()], [[768, 512, 256]; 2]);
    assert_eq!(late.offered(), [768, 512]);
    for data in [&one, &other, &third] {
        assert_eq!(written(data.path(), 768), at_768());
    }
    assert_eq!(written(one.path(), 256), written(other.path(), 256));
    assert!(matches!(quick.head(700), Err(CheckpointError::Block(700))));
}

#[test]
fn a_crash_while_the_base_is_replaced_loses_nothing() {
    let (data, archive) = fresh();
    read(&archive, 1_000, 100);
    let tail = data.path().join("checkpoints/tail");
    let old = fs::read(&tail).unwrap();
    archive.merge_tail(0).unwrap();
    assert!(fs::read(&tail).unwrap().len() < old.len());
    fs::write(&tail, old).unwrap();
    assert_eq!(written(data.path(), 768), at_768());
}

#[test]
fn a_torn_range_does_not_count_and_is_read_again() {
    let (data, archive) = fresh();
    read(&archive, 299, 299);
    let tail = data.path().join("checkpoints/tail");
    let whole = fs::read(&tail).unwrap().len();
    read(&archive, 300, 1);
    let bytes = fs::read(&tail).unwrap();
    for cut in (whole..bytes.len()).step_by(37) {
        fs::write(&tail, &bytes[..cut]).unwrap();
        assert_eq!(Archive::open(data.path(), &rules()).newest(), Some(299));
    }
    read(&Archive::open(data.path(), &rules()), 1_000, 500);
    assert_eq!(written(data.path(), 768), at_768());
}

#[test]
fn an_archive_that_has_missed_a_block_writes_nothing() {
    let (data, archive) = fresh();
    read(&archive, 400, 400);
    archive.append(402, &[], (402, hash(402))).unwrap();
    archive.append(403, &[], (403, hash(403))).unwrap();
    assert!(!archive.is_whole() && archive.offered().is_empty());
    assert!(matches!(Archive::read_only(data.path(), &rules()), Err(CheckpointError::NotKept)));
}
