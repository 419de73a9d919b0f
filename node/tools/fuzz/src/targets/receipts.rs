//! A receipt proof, held against the root that it claims itself: a source of checkpoints chooses every byte that is parsed then.

use types::receipts::{Log, Receipt, ReceiptProof, ReceiptTrie};
use types::{Address, Encode, Root};

/// Blocks of so many receipts. With one, the root is the leaf, so no hash guards the receipt from mutation.
const BLOCKS: [u8; 3] = [1, 3, 130];

pub fn run(bytes: &[u8]) {
    let Some(proof) = ReceiptProof::from_bytes(bytes) else { return };
    assert_eq!(proof.as_ssz_bytes(), bytes, "a proof has two encodings");
    if let Ok(logs) = proof.verify(proof.root()) {
        assert!(logs.iter().map(|log| log.data.len()).sum::<usize>() < bytes.len(), "the logs are not in it");
        assert!(proof.verify(!proof.root()).is_err(), "it holds under another root");
    }
}

pub fn seeds() -> Vec<Vec<u8>> {
    let receipt = |index: u8| {
        let log = Log {
            address: Address::repeat_byte(7),
            topics: vec![Root::repeat_byte(index)],
            data: vec![9; 60],
        };
        Receipt { kind: index % 5, succeeded: true, cumulative_gas: index.into(), logs: vec![log; 2] }
    };
    let last = |count: u8| {
        let trie = ReceiptTrie::new(&(0..count).map(receipt).collect::<Vec<_>>());
        trie.prove(1, u32::from(count) - 1).expect("the block has that receipt").as_ssz_bytes()
    };
    BLOCKS.map(last).into()
}
