//! The trie against Ethereum's published roots, and proofs that are true, moved or changed. Those of a real
//! client's blocks: `execution`.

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

/// `puppy` and `dogs` of Ethereum's trie tests. They have extensions, values in branches and nodes within
/// their parents.
#[test]
fn published_roots_are_met_and_each_key_is_proven() {
    let puppy = [("do", "verb"), ("horse", "stallion"), ("doge", "coin"), ("dog", "puppy")];
    let dogs = [("doe", "reindeer"), ("dog", "puppy"), ("dogglesworth", "cat")];
    for (entries, root) in [
        (&puppy[..], "0x5991bb8c6514148a29db676a14ac506cd2cd5775ace63c30a4fe457715e9ac84"),
        (&dogs[..], "0x8aad789dff2f538bca5d8ea56e8abe10f4c7ba3a5dea95fea4cd6e7c3a1168d3"),
        (&dogs[..0], "0x56e81f171bcc55a6ff8345e692c0f86e5b48e01b996cadc001622fb5e363b421"),
    ] {
        let owned = entries.iter().map(|(key, value)| (key.as_bytes().to_vec(), value.as_bytes().to_vec()));
        let made = Trie::new(owned);
        assert_eq!(made.root.to_string(), root);
        for (key, value) in entries {
            let path = made.path(key.as_bytes()).unwrap();
            assert_eq!(trie::verify_proof(made.root, key.as_bytes(), &path), Some(value.as_bytes()));
        }
        for absent in ["", "d", "dogg", "horses"] {
            assert_eq!(made.path(absent.as_bytes()), None);
        }
    }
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
