//! The chain of this benchmark.

use std::collections::BTreeMap;

use anyhow::{Context, Result};
use contracts_abi::RegistryEvent;
use rayon::prelude::*;
use types::receipts::ReceiptTrie;
use types::{Address, Root};

use crate::commands::committee::cluster::{Cluster, OWNER};
use crate::commands::registry::chain::{self, Chain, OPERATORS, Shape};
use crate::commands::registry::corpus::Registration;
use crate::commands::support::unix_seconds;

pub const LAST_OPERATOR: u64 = 2_000;
/// Blocks that a pruned client has.
pub const KEPT: u64 = 1_000;

pub struct History {
    pub chain: Chain,
    /// The validators of each operator.
    pub counts: BTreeMap<u64, u64>,
    /// The receipts roots of the blocks with events: no node is to wait while one is worked out.
    roots: BTreeMap<u64, Root>,
    /// Those of the other blocks, which repeat after ten.
    other_roots: BTreeMap<u64, Root>,
}

impl History {
    /// Each of the cluster's validators has a block of its own, which makes for the most proofs; each
    /// stranger has one for all of his. The last stranger comes after every checkpoint, and nothing else is
    /// in the blocks that a pruned client has.
    pub fn new(cluster: &mut Cluster, strangers: &[Registration]) -> Result<Self> {
        let tuple =
            |validator_count| contracts_abi::Cluster { validator_count, ..contracts_abi::Cluster::NEW };
        let own = u32::try_from(cluster.validators.len())?;
        let mut counts = BTreeMap::from(OPERATORS.map(|id| (id, u64::from(own))));
        let mut logs = std::mem::take(&mut cluster.logs).into_iter();
        let mut operators: Vec<_> = logs.by_ref().take(OPERATORS.len()).collect();
        operators.extend((5..=LAST_OPERATOR).map(|id| chain::operator(id, &format!("{id:0612}"))));
        let mut blocks = vec![operators];
        blocks.extend(logs.map(|log| vec![log]));
        let last_own = [
            // The cluster's own events do not count its validators.
            RegistryEvent::ClusterReactivated {
                owner: OWNER,
                operator_ids: OPERATORS.into(),
                cluster: tuple(own),
            },
            RegistryEvent::FeeRecipientAddressUpdated { owner: OWNER, recipient: Address::repeat_byte(0xfe) },
        ];
        blocks.push(last_own.iter().map(chain::log).collect());
        for (number, of_owner) in (0..).zip(strangers.chunk_by(|a, b| a.owner() == b.owner())) {
            let operators = [0, 1, 2, 3].map(|place| 5 + (3 * number) % (LAST_OPERATOR - 7) + place);
            let added = |(count, one): (u32, &Registration)| {
                operators.iter().for_each(|id| *counts.entry(*id).or_default() += 1);
                // Of four shares nobody here opens any.
                let shares = [one.signature.0.to_vec(), vec![7; 4 * (48 + 256)]].concat();
                let (owner, operator_ids, public_key) = (one.owner(), operators.into(), one.key.0.into());
                let cluster = tuple(count);
                chain::log(&RegistryEvent::ValidatorAdded {
                    owner,
                    operator_ids,
                    public_key,
                    shares,
                    cluster,
                })
            };
            blocks.push((1..).zip(of_owner).map(added).collect());
        }
        let mut events: BTreeMap<u64, _> = (2..).zip(blocks).collect();
        let (last, late) = events.pop_last().context("no block")?;
        let head = last + KEPT + 100;
        events.insert(head - 50, late);
        let with_events: Vec<u64> = events.keys().copied().collect();
        // A small run is for finding faults, with a build that is slow to read full blocks.
        let full = if strangers.len() < 10_000 { 1 } else { 6 };
        let chain = Chain::of(Shape { first: 1, head, full, grows: true }, events, unix_seconds()?);
        let root = |block| ReceiptTrie::new(&chain.receipts(block)).root();
        let roots = with_events.into_par_iter().map(|block| (block, root(block))).collect();
        let other_roots = (head..head + 10).map(|block| (block % 10, root(block))).collect();
        Ok(Self { chain, counts, roots, other_roots })
    }

    pub fn receipts_root(&self, block: u64) -> Root {
        self.roots.get(&block).copied().unwrap_or_else(|| self.other_roots[&(block % 10)])
    }
}
