//! What a checkpoint lists, the receipts that the chain has, and the proofs that a source gives: real tries of real events, in blocks of their
//! own before the history. The product's [`Search`] judges them.

use std::collections::BTreeMap;

use checkpoint::{Registration, Standing};
use contracts_abi::{Cluster, RegistryEvent};
use keyshares::{SHARES_PREFIX_LEN, ShareBlob};
use test_support::execution::abi;
use types::Address;
use types::receipts::{Log, Receipt, ReceiptProof, ReceiptTrie};

use crate::doubles::registry::SharePlace;
use crate::keys::Key;
use crate::product::receipts::{Receipts, Search};
use crate::scenario::{Committee, DISGUISED, Lie, MOVED, Proofs, VALIDATORS};

const CONTRACT: Address = Address::repeat_byte(0xc0);
const OWNER: Address = Address::ZERO;
/// Blocks. Each validator is first registered in the block with its number, and again so many blocks later.
const AGAIN: u64 = 10;
const COPIED: u64 = 20;
const RECIPIENT_CHOSEN: u64 = 30;
const CHECKPOINT: u64 = 40;

/// What a node is given.
pub struct Offer {
    /// In the order of the chain.
    rows: Vec<Registration>,
    recipient: Address,
    proofs: Vec<ReceiptProof>,
    /// The contract's event of each block of the node's own chain.
    chain: BTreeMap<u64, RegistryEvent>,
}

impl Offer {
    /// `listed` tells with which committee the checkpoint has a validator.
    pub fn new(
        (lie, proofs): (Lie, Proofs),
        first: Committee,
        listed: impl Fn(u64) -> Option<Committee>,
        recipient: Address,
    ) -> Self {
        let original = |validator| row(validator, first, validator, validator);
        let copy = row(DISGUISED, first, MOVED, COPIED);
        let mut rows = Vec::new();
        for validator in 0..VALIDATORS {
            let now = listed(validator).filter(|_| validator != DISGUISED || !lie.disguises());
            if now == Some(first) {
                rows.push(original(validator));
                continue;
            }
            if validator != MOVED || !matches!(lie, Lie::FormerShares | Lie::CopyAlone) {
                rows.push(Registration { standing: Standing::Removed, ..original(validator) });
            }
            rows.extend(now.map(|committee| row(validator, committee, validator, AGAIN + validator)));
        }
        let happened =
            (0..VALIDATORS).map(original).chain(rows.clone()).chain(lie.copies().then(|| copy.clone()));
        let mut chain: BTreeMap<_, _> = happened.map(|row| (row.block, added(&row))).collect();
        chain.insert(RECIPIENT_CHOSEN, RegistryEvent::FeeRecipientAddressUpdated { owner: OWNER, recipient });
        rows.extend(lie.disguises().then(|| copy.clone()));
        rows.sort_by_key(|row| row.block);

        let of_chain = |block| prove(block, chain.get(&block));
        let of_the_copy = || prove(COPIED, Some(&added(&copy)));
        let mut given = match proofs {
            Proofs::None | Proofs::True => Vec::new(),
            // One is sound in itself, and the other begins with its block's true root.
            Proofs::Forged => vec![
                prove(MOVED, Some(&added(&copy))),
                ReceiptProof { nodes: with_last(of_chain(MOVED), of_the_copy()), ..of_chain(MOVED) },
            ],
            Proofs::Orphaned => vec![of_the_copy()],
            Proofs::OfAnother => vec![of_chain(MOVED)],
        };
        if proofs != Proofs::None {
            let blocks = rows.iter().filter(|row| row.is_accepted()).map(|row| row.block);
            given.extend(blocks.chain([RECIPIENT_CHOSEN]).map(of_chain));
        }
        Self { rows, recipient, proofs: given, chain }
    }

    /// The shares that the checkpoint says this operator was ever given, in their order.
    pub fn given(&self, operator: u64) -> impl Iterator<Item = SharePlace> {
        self.rows.iter().filter_map(move |row| {
            let (_, share) = row.members().find(|(id, _)| *id == operator)?;
            Some(SharePlace { validator: row.key, share })
        })
    }

    /// Holds every proof against the node's own header. A share that `is_known` from the logs needs none.
    pub fn search(&self, operator: u64, is_known: impl Fn(&SharePlace) -> bool) -> Search {
        let mut receipts = Receipts::new(Some(operator), CHECKPOINT);
        self.rows.iter().for_each(|row| receipts.list(row, &is_known));
        let mut search = Search::new(receipts, CONTRACT, CHECKPOINT, [(OWNER, self.recipient)].into());
        for proof in &self.proofs {
            search.take(proof, trie(self.chain.get(&proof.block)).root());
        }
        search
    }
}

/// A registration with the shares that were dealt for validator `shares_of`. Signature and ciphertexts are not looked at.
fn row(validator: u64, committee: Committee, shares_of: u64, block: u64) -> Registration {
    let operators: Vec<u64> = committee.operators().collect();
    let mut shares = vec![0; SHARES_PREFIX_LEN];
    shares.extend(operators.iter().flat_map(|id| Key::of_share(shares_of, committee, *id).bytes().0));
    shares.resize(ShareBlob::len_for(operators.len()), 0);
    let (key, standing) = (Key::of_validator(validator).bytes(), Standing::Active);
    Registration { key, block, position: 0, owner: OWNER, nonce: 0, standing, operators, shares }
}

fn added(row: &Registration) -> RegistryEvent {
    let (operator_ids, public_key, shares) = (row.operators.clone(), row.key.0.into(), row.shares.clone());
    RegistryEvent::ValidatorAdded {
        owner: row.owner,
        operator_ids,
        public_key,
        shares,
        cluster: Cluster::NEW,
    }
}

/// A block has a transfer, and then a call of the contract.
fn trie(event: Option<&RegistryEvent>) -> ReceiptTrie {
    let log = event.map(abi::encode).map(|(topics, data)| Log { address: CONTRACT, topics, data });
    let receipt = |cumulative_gas, logs| Receipt { kind: 2, succeeded: true, cumulative_gas, logs };
    ReceiptTrie::new(&[receipt(21_000, Vec::new()), receipt(300_000, Vec::from_iter(log))])
}

fn prove(block: u64, event: Option<&RegistryEvent>) -> ReceiptProof {
    trie(event).prove(block, 1).expect("the block has two receipts")
}

/// The nodes of a proof, with the receipt of another.
fn with_last(mut proof: ReceiptProof, mut other: ReceiptProof) -> Vec<Vec<u8>> {
    proof.nodes.pop();
    proof.nodes.extend(other.nodes.pop());
    proof.nodes
}
