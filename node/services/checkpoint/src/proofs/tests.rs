//! Proofs after the rows, in the store, and chosen for one operator.

use std::fs;

use alloy_primitives::U256;
use keyshares::ShareBlob;
use types::receipts::{Log, Receipt, ReceiptTrie};
use types::rules::NetworkRules;
use types::{PublicKeyBytes, Root};

use super::*;
use crate::{Archive, Fact, Head, Owner, Registration, Row, Standing, verify, write, write_with_proofs};

const RECIPIENT: Address = Address::repeat_byte(0xfe);

fn rules() -> NetworkRules {
    let mut rules = NetworkRules::builtin("mainnet").unwrap();
    rules.deploy_block = 1;
    rules
}

/// Validator `n` is registered by owner `n` in block `n`, with the operators from `n` on.
fn registration(n: u8, standing: Standing) -> Registration {
    let length = if standing == Standing::Removed { 96 + 4 * 48 } else { ShareBlob::len_for(4) };
    let (key, owner, block) = (PublicKeyBytes([n; 48]), Address::repeat_byte(n), u64::from(n));
    let (operators, shares) = ((block..block + 4).collect(), vec![n; length]);
    Registration { key, block, position: 0, owner, nonce: 0, standing, operators, shares }
}

fn rows() -> Vec<Row> {
    let owner =
        |n, fee_recipient| Row::Owner(Owner { owner: Address::repeat_byte(n), fee_recipient, next_nonce: 1 });
    let standings =
        [Standing::Active, Standing::Liquidated, Standing::Ignored, Standing::Removed, Standing::Active];
    let registrations =
        (1..).zip(standings).map(|(n, standing)| Row::Registration(registration(n, standing)));
    [owner(1, RECIPIENT), owner(2, Address::repeat_byte(2)), owner(5, RECIPIENT)]
        .into_iter()
        .chain(registrations)
        .collect()
}

fn proof(block: u64, address: Address, (topics, data): (Vec<Root>, Vec<u8>)) -> ReceiptProof {
    let logs = vec![Log { address, topics, data }];
    ReceiptTrie::new(&[Receipt { kind: 2, succeeded: true, cumulative_gas: 1, logs }])
        .prove(block, 0)
        .unwrap()
}

fn topics(event: &str, owner: Address) -> Vec<Root> {
    vec![contracts_abi::topic(event).unwrap(), owner.into_word()]
}

/// In the ABI: three offsets, the cluster's five words, then operators, key and shares.
fn added(row: &Registration) -> (Vec<Root>, Vec<u8>) {
    let word = |number: u64| U256::from(number).to_be_bytes_vec();
    let mut data: Vec<u8> =
        [256, 416, 512, 1, 0, 0, 1, 0, 4].iter().chain(&row.operators).flat_map(|n| word(*n)).collect();
    for bytes in [&row.key.0[..], &row.shares[..]] {
        data.extend(word(bytes.len() as u64).iter().chain(bytes));
        data.resize(data.len().next_multiple_of(32), 0);
    }
    (topics("ValidatorAdded", row.owner), data)
}

fn registered(n: u8) -> ReceiptProof {
    proof(n.into(), rules().contract, added(&registration(n, Standing::Active)))
}

fn chosen(block: u64, owner: u8, recipient: Address) -> ReceiptProof {
    let topics = topics("FeeRecipientAddressUpdated", Address::repeat_byte(owner));
    proof(block, rules().contract, (topics, recipient.into_word().to_vec()))
}

fn head() -> Head {
    let NetworkRules { chain_id, contract, .. } = rules();
    Head { chain_id, contract, block: 9, block_hash: Root::ZERO, length: 0, digest: Root::ZERO }
}

fn file(proofs: &[ReceiptProof]) -> Vec<u8> {
    let mut bytes = Vec::new();
    write_with_proofs(head(), &rows(), proofs, &mut bytes).unwrap();
    bytes
}

/// Proven registrations and fee recipients.
fn proven(file: &[u8]) -> (usize, usize) {
    let coverage = Wanted::of_file(file).unwrap().1.coverage();
    assert_eq!((coverage.registrations, coverage.fee_recipients), (4, 2));
    (coverage.proven_registrations, coverage.proven_fee_recipients)
}

#[test]
fn proofs_change_neither_head_nor_rows() {
    let (mut plain, with_proofs) = (Vec::new(), file(&[registered(1), chosen(7, 1, RECIPIENT)]));
    let head = write(head(), &rows(), &mut plain).unwrap();
    assert_eq!(verify(with_proofs.as_slice()).unwrap(), head);
    let differing: Vec<usize> = (0..plain.len()).filter(|at| plain[*at] != with_proofs[*at]).collect();
    assert_eq!(differing, ["capstan-ckpt".len()], "the version alone");
    assert_eq!((proven(&plain), proven(&with_proofs)), ((0, 0), (1, 1)));
}

#[test]
fn only_the_contracts_own_event_in_its_block_counts() {
    let (row, contract) = (registration(1, Standing::Active), rules().contract);
    let others = [
        Registration { owner: RECIPIENT, ..row.clone() },
        Registration { key: PublicKeyBytes([9; 48]), ..row.clone() },
        Registration { operators: vec![1, 2, 3, 9], ..row.clone() },
        Registration { shares: vec![9; row.shares.len()], ..row.clone() },
    ];
    let mut proofs: Vec<_> = others.iter().map(|other| proof(1, contract, added(other))).collect();
    proofs.extend([proof(1, RECIPIENT, added(&row)), proof(2, contract, added(&row))]);
    proofs.extend([chosen(7, 1, Address::ZERO), chosen(7, 2, RECIPIENT), chosen(10, 1, RECIPIENT)]);
    assert_eq!(proven(&file(&proofs)), (0, 0));
}

#[test]
fn a_row_that_has_lost_its_overlong_shares_has_a_proof_too() {
    let row = registration(1, Standing::Ignored);
    let long = Registration { shares: vec![1; Registration::MAX_SHARES + 1], ..row.clone() };
    let (rows, mut bytes) = ([Row::Registration(Registration { shares: Vec::new(), ..row })], Vec::new());
    write_with_proofs(head(), &rows, &[proof(1, rules().contract, added(&long))], &mut bytes).unwrap();
    assert_eq!(Wanted::of_file(bytes.as_slice()).unwrap().1.coverage().proven_registrations, 1);
}

#[test]
fn a_damaged_proof_costs_itself_and_a_torn_stream_its_end() {
    let (whole, one) = (file(&[registered(1), registered(2), registered(3)]), file(&[registered(1)]).len());
    assert_eq!(proven(&whole), (3, 0));
    // In the second proof: the offset of its nodes, and its shares.
    for at in [one + 16, one + 1_500] {
        let mut changed = whole.clone();
        changed[at] ^= 0x55;
        assert_eq!(proven(&changed), (2, 0));
    }
    assert_eq!(proven(&whole[..whole.len() - 1]), (2, 0));
    assert_eq!(proven(&[&whole[..one], &u32::MAX.to_le_bytes()[..], &whole[one..]].concat()), (1, 0));
}

#[test]
fn an_operator_gets_its_registrations_and_all_owners_last_choices() {
    let data = tempfile::tempdir().unwrap();
    let (archive, store) = (Archive::open(data.path(), &rules()), ProofStore::open(data.path(), &rules()));
    write(head(), &rows(), &mut fs::File::create(data.path().join("base")).unwrap()).unwrap();
    archive.begin(Some(&data.path().join("base"))).unwrap();
    let removed = Fact::Standing(PublicKeyBytes([3; 48]), Address::repeat_byte(3), Standing::Removed);
    archive.append(10, &[(10, removed)], (10, Root::ZERO)).unwrap();
    let choices = [chosen(6, 1, RECIPIENT), chosen(7, 1, RECIPIENT), chosen(8, 5, RECIPIENT)];
    (1..=5).map(registered).chain(choices.clone()).for_each(|proof| store.put(&proof).unwrap());
    let given = |operator, last| {
        let (mut wanted, mut stream) =
            (Wanted::of_operator(&archive, rules().contract, operator, last).unwrap(), Vec::new());
        store.give(&mut wanted, &mut stream).unwrap();
        ProofReader::new(stream.as_slice()).collect::<Vec<_>>()
    };
    let of = |chosen: &[usize], validators: &[u8]| -> Vec<_> {
        chosen
            .iter()
            .map(|at| choices[*at].clone())
            .chain(validators.iter().copied().map(registered))
            .collect()
    };
    assert_eq!(given(4, 9), of(&[2, 1], &[3, 2, 1]));
    assert_eq!(given(4, u64::MAX), of(&[2, 1], &[2, 1]));
    assert_eq!(given(4, 6), of(&[0], &[4, 3, 2, 1]), "4 may have been removed after block 6");
    assert_eq!(given(7, 3), []);
}

#[test]
fn the_store_keeps_one_branch_of_a_block_and_the_larger_stream() {
    let data = tempfile::tempdir().unwrap();
    let store = ProofStore::open(data.path(), &rules());
    assert!(store.blocks().is_empty() && !data.path().join("proofs").exists());
    let receipt = |cumulative_gas| Receipt { kind: 0, succeeded: true, cumulative_gas, logs: Vec::new() };
    let trie = ReceiptTrie::new(&[receipt(1), receipt(2)]);
    let both = [0, 1].map(|index| trie.prove(1, index).unwrap());
    [&registered(1), &both[0], &both[1], &both[1]].into_iter().for_each(|proof| store.put(proof).unwrap());
    store.keep_only(1, trie.root()).unwrap();
    assert_eq!(store.of_block(1), both);
    store.keep_only(1, Root::ZERO).unwrap();
    assert!(store.blocks().is_empty());

    let file = data.path().join("stream");
    for count in [1, 3, 2] {
        let mut stream = Vec::new();
        (1..=count).for_each(|n| write_proof(&registered(n), &mut stream).unwrap());
        fs::write(&file, stream).unwrap();
        store.adopt(&file).unwrap();
        assert!(!file.exists());
    }
    assert_eq!(store.unchecked().unwrap().count(), 3);
}
