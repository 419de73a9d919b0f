mod reference_vectors;

use std::path::Path;
use std::sync::LazyLock;

use alloy_primitives::{Address, address};
use crypto::bls::SecretKey;
use crypto::rsa::OperatorPrivateKey;
use crypto::shamir::{self, Share};
use types::rules::{Deployment, ShareLayout};
use types::{OperatorId, PublicKeyBytes};

use super::acceptance::Malformed;
use super::file::{FileError, PLAIN_VERSION};
use super::split::{Committee, RegisteredOperator};
use super::verify::VerifyError;
use super::*;

const OWNER: Address = address!("0x81592c3DE184A3E2c0DCB5a261BC107Bfa91f494");
const HOODI: Deployment =
    Deployment { chain_id: 560_048, contract: address!("0x80b1D93D1b27d0C2f6Bf11F8A29337537De575d2") };
pub(crate) const PROVEN: ShareLayout = ShareLayout::Proven(HOODI);

/// Four operators, made once: keys are slow to make.
static OPERATORS: LazyLock<Vec<OperatorPrivateKey>> =
    LazyLock::new(|| (0..4).map(|_| OperatorPrivateKey::generate().unwrap()).collect());

fn committee() -> Vec<RegisteredOperator> {
    let operator = |(id, key): (u64, &OperatorPrivateKey)| RegisteredOperator {
        id: OperatorId(id),
        key: key.public_key().clone(),
        text: key.public_key().to_base64(),
    };
    (11..).zip(OPERATORS.iter()).map(operator).collect()
}

fn secret(byte: u8) -> SecretKey {
    let mut bytes = [0; 32];
    bytes[31] = byte;
    SecretKey::from_be_bytes(&bytes).unwrap()
}

fn split() -> Item {
    split_in(ShareLayout::Plain)
}

fn split_in(layout: ShareLayout) -> Item {
    let operators = committee();
    Committee { owner: OWNER, operators: &operators, layout }.split(&secret(7), 5, &mut rand::rng()).unwrap()
}

#[test]
fn operators_decrypt_what_was_split_and_a_quorum_has_the_key() {
    let item = split();
    assert_eq!(item.payload.shares_data.len(), 1312);
    let keys: Vec<_> = ShareBlob::split(&item.payload.shares_data, 4).unwrap().keys().collect();
    let encrypted = item.payload.shares_data[96 + 4 * 48..].chunks(256);
    let shares: Vec<_> = OPERATORS
        .iter()
        .zip(keys.iter().zip(encrypted))
        .zip(11..)
        .map(|((operator, (key, text)), id)| Share {
            operator: OperatorId(id),
            secret: operator.decrypt_share(text, key).unwrap().0,
        })
        .collect();
    let key = |shares: &[Share]| shamir::combine(shares).unwrap().public_key().to_bytes();
    assert_eq!(key(&shares[..3]), secret(7).public_key().to_bytes());
    assert_eq!(key(&shares[1..]), secret(7).public_key().to_bytes());
    assert_ne!(key(&shares[..2]), secret(7).public_key().to_bytes());
}

#[test]
fn splitting_twice_gives_other_shares() {
    assert_ne!(split().payload.shares_data[96..], split().payload.shares_data[96..]);
}

#[test]
fn every_part_of_an_entry_is_checked() {
    let good = split();
    good.verify().unwrap();
    let broken = |change: &dyn Fn(&mut Item)| {
        let mut item = good.clone();
        change(&mut item);
        let error = item.verify().unwrap_err();
        assert_eq!(verify::verify_all(&[good.clone(), item]), [Ok(()), Err(error.clone())]);
        error
    };
    let flip = |at: usize| {
        broken(&|item| {
            let mut data = item.payload.shares_data.to_vec();
            data[at] ^= 1;
            item.payload.shares_data = data.into();
        })
    };
    let other = secret(8).public_key().to_bytes();
    assert_eq!(broken(&|item| item.data.public_key = other), VerifyError::OtherValidator);
    let zero = PublicKeyBytes([0; 48]);
    assert_eq!(
        broken(&|item| (item.data.public_key, item.payload.public_key) = (zero, zero)),
        VerifyError::NotAKey
    );
    assert_eq!(broken(&|item| item.payload.operator_ids.swap(0, 1)), VerifyError::OtherOperators);
    let signed_for = |owner: Address, nonce| VerifyError::Signature { owner: owner.to_checksum(None), nonce };
    assert_eq!(broken(&|item| item.data.owner_nonce = 6), signed_for(OWNER, 6));
    assert_eq!(broken(&|item| item.data.owner_address = Address::ZERO), signed_for(Address::ZERO, 5));
    assert_eq!(flip(95), signed_for(OWNER, 5));
    assert_eq!(
        broken(&|item| item.payload.shares_data = item.payload.shares_data.slice(1..)),
        VerifyError::Length { expected: 1312, found: 1311 }
    );
    assert_eq!(
        broken(&|item| item.data.operators[1].operator_key = item.data.operators[0].operator_key.clone()),
        VerifyError::SameOperatorKey(OperatorId(11), OperatorId(12))
    );
    // A share key that is no point, or a point of another polynomial.
    assert_eq!(flip(96), VerifyError::ShareKey(OperatorId(11)));
    assert_eq!(
        broken(&|item| {
            let mut data = item.payload.shares_data.to_vec();
            data[96 + 3 * 48..96 + 4 * 48].copy_from_slice(&other.0);
            item.payload.shares_data = data.into();
        }),
        VerifyError::OtherKey
    );
    assert_eq!(
        broken(&|item| {
            item.data.operators.pop();
            item.payload.operator_ids.pop();
        }),
        VerifyError::Size(3)
    );
}

#[test]
fn proofs_hold_for_one_contract_and_the_very_ciphertexts() {
    let good = split_in(PROVEN);
    assert_eq!(good.payload.shares_data.len(), 1696);
    let stating = |layout| {
        let mut item = good.clone();
        item.data.layout = layout;
        item.verify().unwrap_err()
    };
    let bad_proof = VerifyError::Skipped(Malformed::Proof);
    assert_eq!(stating(ShareLayout::Proven(Deployment { chain_id: 1, ..HOODI })), bad_proof);
    assert_eq!(stating(ShareLayout::Proven(Deployment { contract: OWNER, ..HOODI })), bad_proof);
    assert_eq!(stating(ShareLayout::Plain), VerifyError::Length { expected: 1312, found: 1696 });
    let with_shares = |shares: &[u8]| {
        let mut item = good.clone();
        item.payload.shares_data = shares.to_vec().into();
        item.verify().unwrap_err()
    };
    let mut shares = good.payload.shares_data.to_vec();
    assert_eq!(with_shares(&shares[..1312]), VerifyError::Length { expected: 1696, found: 1312 });
    shares[1311] ^= 1;
    assert_eq!(with_shares(&shares), bad_proof);
}

fn read_text(text: &str) -> Result<Keyshares, String> {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, text).unwrap();
    Keyshares::read(file.path()).map_err(|error| error.to_string())
}

#[test]
fn version_and_members_must_agree() {
    let file = Keyshares::new(vec![split_in(PROVEN)], 0);
    let proven = serde_json::to_string(&file).unwrap();
    let members = r#"],"chainId":560048,"contractAddress":"0x80b1D93D1b27d0C2f6Bf11F8A29337537De575d2"}"#;
    assert!(proven.starts_with(r#"{"version":"v2.0.0""#) && proven.contains(members), "{proven}");
    assert_eq!(read_text(&proven), Ok(file));
    for (old, new, words) in [
        ("v2.0.0", "v1.2.0", "has the chainId and contractAddress of v2.0.0"),
        (members, "]}", "lacks chainId and contractAddress"),
        (r#""chainId":560048,"#, "", "chainId"),
        (members, r#"],"chainId":560048}"#, "contractAddress"),
        (":560048", r#":"560048""#, "not a valid keyshares file"),
    ] {
        let error = read_text(&proven.replace(old, new)).unwrap_err();
        assert!(error.contains(words), "{error}");
    }
}

#[test]
fn a_newer_file_asks_for_an_upgrade_whatever_it_holds() {
    let known = serde_json::to_string(&Keyshares::new(vec![split_in(PROVEN)], 0)).unwrap();
    let long = format!(r#"{{"version": "v10.0.0", "entries": [{}""]}}"#, r#""a","#.repeat(2 << 20));
    for text in [known.replace("v2.0.0", "v2.1.0"), r#"{"version":"v3.0.0","shares":7}"#.to_owned(), long] {
        let error = read_text(&text).unwrap_err();
        assert!(error.contains("upgrade Capstan"), "{error}");
    }
}

#[test]
fn a_file_is_written_once() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("keyshares.json");
    let file = Keyshares::new(vec![split()], 1_702_201_609_972);
    file.write(&path).unwrap();
    assert_eq!(Keyshares::read(&path).unwrap(), file);
    assert!(file.write(&path).is_err());
    let text = std::fs::read_to_string(&path).unwrap();
    assert!(text.contains(r#""version": "v1.2.0""#) && text.contains("2023-12-10T09:46:49.972Z"), "{text}");

    std::fs::write(dir.path().join("old.json"), text.replace("v1.2.0", "v1.0.0")).unwrap();
    assert!(matches!(Keyshares::read(&dir.path().join("old.json")), Err(FileError::Version { .. })));
    assert!(matches!(Keyshares::read(Path::new("/nowhere/file")), Err(FileError::Io { .. })));
}

#[test]
fn one_validator_without_a_list_and_a_file_without_a_date_are_read() {
    let (file, item) = (tempfile::NamedTempFile::new().unwrap(), split());
    for layout in [
        serde_json::json!({ "version": "v1.1.0", "createdAt": "", "data": item.data, "payload": item.payload }),
        serde_json::json!({ "version": "v1.2.1", "shares": [item] }),
    ] {
        std::fs::write(&file, layout.to_string()).unwrap();
        assert_eq!(Keyshares::read(file.path()).unwrap().shares, std::slice::from_ref(&item));
    }
}

#[test]
fn an_endless_value_is_refused_at_its_limit() {
    let file = tempfile::NamedTempFile::new().unwrap();
    for (start, endless) in [(r#"{"version":""#, "a"), (r#"{"payload":{"operatorIds":["#, "1,"), ("{", " ")] {
        std::fs::write(&file, format!("{start}{}", endless.repeat(2 << 20))).unwrap();
        let error = Keyshares::read(file.path()).unwrap_err().to_string();
        assert!(error.contains("over 1 MiB"), "{error}");
    }
}

#[test]
fn a_file_that_is_longer_than_the_kept_text_is_read_whole() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let written = Keyshares::new(vec![split(); 1_000], 0);
    let text = serde_json::to_string(&written).unwrap();
    assert!(text.len() > 5 << 20);
    std::fs::write(&file, &text).unwrap();
    assert!(Keyshares::read(file.path()).unwrap() == written);
    std::fs::write(&file, &text[..text.len() - 9]).unwrap();
    assert!(Keyshares::read(file.path()).unwrap_err().to_string().contains("truncated"));
}

#[test]
fn bare_payloads_of_the_sdk_are_told_from_deposit_data() {
    let (file, payload) = (tempfile::NamedTempFile::new().unwrap(), split().payload);
    for (layout, words) in [
        (serde_json::json!([payload]), "generateKeyShares"),
        (serde_json::json!(payload), "generateKeyShares"),
        (serde_json::json!([{ "pubkey": payload.public_key }]), "deposit data"),
    ] {
        std::fs::write(&file, layout.to_string()).unwrap();
        let error = Keyshares::read(file.path()).unwrap_err().to_string();
        assert!(error.contains(words), "{error}");
    }
}

/// One more than a transaction takes: two numbered files beside the whole one, with nonces that follow on.
#[test]
fn what_takes_several_transactions_is_in_numbered_files_too() {
    let operators = committee();
    let committee = Committee { owner: OWNER, operators: &operators, layout: ShareLayout::Plain };
    let item =
        |number: u8| committee.split(&secret(number), u64::from(number) + 6, &mut rand::rng()).unwrap();
    let items: Vec<_> = (1..=81).map(item).collect();
    let dir = tempfile::tempdir().unwrap();
    let whole = dir.path().join("keyshares.json");
    let parts = batches::numbered(&whole, batches::count(items.len(), 4, ShareLayout::Plain));
    let written = batches::write(items.clone(), PLAIN_VERSION, 0, &whole, &parts).unwrap();
    let named = |batch: &batches::BatchFile| {
        let name = batch.file.file_name().unwrap().to_string_lossy().into_owned();
        (name, batch.validators, batch.first_nonce)
    };
    let expected = [("keyshares-1.json".to_owned(), 80, 7), ("keyshares-2.json".to_owned(), 1, 87)];
    assert_eq!(written.iter().map(named).collect::<Vec<_>>(), expected);
    let read = |path: &Path| Keyshares::read(path).unwrap().shares;
    assert_eq!(read(&whole), items);
    assert_eq!([read(&parts[0]), read(&parts[1])].concat(), items);
}

#[test]
fn numbered_files_sort_in_the_order_of_their_nonces() {
    let names = |validators, operators| {
        let files = batches::numbered(
            Path::new("out/shares"),
            batches::count(validators, operators, ShareLayout::Plain),
        );
        files.into_iter().map(|file| file.display().to_string()).collect::<Vec<_>>()
    };
    assert_eq!(names(80, 4), Vec::<String>::new());
    assert_eq!(names(41, 7), ["out/shares-1", "out/shares-2"]);
    let many = names(200, 13);
    assert_eq!((many.len(), many[0].as_str(), many[9].as_str()), (10, "out/shares-01", "out/shares-10"));
}
