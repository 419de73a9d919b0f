//! Proofs that are true, moved or changed. Those of a real client's blocks: `execution`.

use ssz::Encode;

use super::*;

fn receipts(count: u32) -> Vec<Receipt> {
    let receipt = |index: u32| {
        let topics = vec![Root::left_padding_from(&index.to_be_bytes())];
        let logs = vec![Log { address: Address::repeat_byte(7), topics, data: vec![9; index as usize % 70] }];
        let kind = u8::try_from(index % 5).unwrap();
        Receipt { kind, succeeded: true, cumulative_gas: u64::from(index) * 21_000, logs }
    };
    (0..count).map(receipt).collect()
}

/// Proofs are stored and passed on, so their bytes are fixed: the nodes from the root to the leaf.
#[test]
fn a_proof_has_the_nodes_of_the_yellow_paper() {
    let all = receipts(2);
    let leaf = |path: u8, index: usize| rlp::list([rlp::string(&[path]), rlp::string(&all[index].encode())]);
    // The keys are 0x80 and 0x01. A leaf's path is 3 and the key's second nibble.
    let first = leaf(0x30, 0);
    let second = leaf(0x31, 1);
    let mut children = vec![rlp::string(&[]); 17];
    children[8] = rlp::string(keccak256(&first).as_slice());
    children[0] = rlp::string(keccak256(&second).as_slice());
    let stored = ReceiptProof { block: 5, index: 1, nodes: vec![rlp::list(children), second] };
    let trie = ReceiptTrie::new(&all);
    assert_eq!(stored.verify(trie.root()).as_ref(), Ok(&all[1].logs));
    assert_eq!(trie.prove(5, 1), Some(stored));
}

#[test]
fn a_path_that_is_longer_than_any_key_is_malformed() {
    let long_path = [[0x20].as_slice(), [0; 32].as_slice()].concat();
    let leaf = rlp::list([rlp::string(&long_path), rlp::string(&receipts(1)[0].encode())]);
    let extension = rlp::list([rlp::string(&[0x18]), rlp::string(keccak256(&leaf).as_slice())]);
    let proof = ReceiptProof { block: 5, index: 0, nodes: vec![extension, leaf] };
    assert_eq!(proof.verify(proof.root()), Err(ProofError::Malformed));
}

#[test]
fn a_proof_holds_at_its_index_alone() {
    for count in [1, 2, 17, 128, 129, 130, 258] {
        let all = receipts(count);
        let trie = ReceiptTrie::new(&all);
        for (index, receipt) in (0..).zip(&all) {
            let proof = trie.prove(5, index).unwrap();
            assert_eq!(proof.verify(trie.root()).as_ref(), Ok(&receipt.logs), "{index} of {count}");
            for other in [0, 1, 127, 128, 256, u32::MAX].into_iter().filter(|other| *other != index) {
                let moved = ReceiptProof { index: other, ..proof.clone() };
                assert_eq!(moved.verify(trie.root()), Err(ProofError::Malformed), "{index} as {other}");
            }
        }
        assert_eq!(trie.prove(5, count), None);
    }
}

#[test]
fn a_reverted_transaction_and_another_block_prove_nothing() {
    let mut all = receipts(3);
    let before = ReceiptTrie::new(&all);
    all[1].succeeded = false;
    let trie = ReceiptTrie::new(&all);
    assert_eq!(trie.prove(5, 1).unwrap().verify(trie.root()), Err(ProofError::Failed));
    assert_eq!(before.prove(5, 1).unwrap().verify(trie.root()), Err(ProofError::OtherRoot));
}

#[test]
fn no_byte_or_node_can_be_changed_left_out_or_added() {
    let trie = ReceiptTrie::new(&receipts(130));
    let proof = trie.prove(5, 128).unwrap();
    let bytes = proof.as_ssz_bytes();
    let holds =
        |bytes: &[u8]| ReceiptProof::from_bytes(bytes).is_some_and(|it| it.verify(trie.root()).is_ok());
    assert!(holds(&bytes));
    // The block's number says which root is to be given.
    for at in 8..bytes.len() {
        let mut changed = bytes.clone();
        changed[at] ^= 0x41;
        assert!(!holds(&changed) && !holds(&bytes[..at]), "{at}");
    }
    let (all, count) = (&proof.nodes, proof.nodes.len());
    for nodes in [Vec::new(), all[1..].to_vec(), all[..count - 1].to_vec(), [&all[..], &all[..1]].concat()] {
        assert!(ReceiptProof { nodes, ..proof.clone() }.verify(trie.root()).is_err());
    }
    let many = ReceiptProof { nodes: vec![Vec::new(); 12], ..proof };
    assert_eq!(ReceiptProof::from_bytes(&many.as_ssz_bytes()), None);
}
