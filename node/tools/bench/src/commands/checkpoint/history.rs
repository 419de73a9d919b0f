//! The chain of this benchmark, and of `commands`.

use std::collections::{BTreeMap, HashSet};

use anyhow::{Context, Result};
use contracts_abi::{RegistryEvent, view};
use rayon::prelude::*;
use types::receipts::ReceiptTrie;
use types::{Address, Root};

use crate::commands::committee::cluster::{Cluster, OWNER};
use crate::commands::registry::chain::{self, Chain, OPERATORS, Shape};
use crate::commands::registry::corpus::Registration;
use crate::commands::support::unix_seconds;

/// Blocks that a pruned client has.
pub const KEPT: u64 = 1_000;

/// What a chain has beside the cluster.
pub struct Others {
    pub strangers: Vec<Registration>,
    /// The highest id.
    pub last_operator: u64,
    /// Of ten blocks, so many are full of other contracts' logs.
    pub full: u64,
}

pub struct History {
    pub chain: Chain,
    pub last_operator: u64,
    /// The calls of `getValidator` that ask for a registered validator.
    pub registered: HashSet<Vec<u8>>,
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
    ///
    /// `committees` are the operators of each of the cluster's validators.
    pub fn new(cluster: &mut Cluster, committees: &[[u64; 4]], others: &Others) -> Result<Self> {
        let Others { ref strangers, last_operator, full } = *others;
        let tuple =
            |validator_count| contracts_abi::Cluster { validator_count, ..contracts_abi::Cluster::NEW };
        let mut counts = BTreeMap::<u64, u64>::new();
        committees.iter().flatten().for_each(|id| *counts.entry(*id).or_default() += 1);
        let mut sizes = BTreeMap::<[u64; 4], u32>::new();
        committees.iter().for_each(|ids| *sizes.entry(*ids).or_default() += 1);
        let mut logs = std::mem::take(&mut cluster.logs).into_iter();
        let mut operators: Vec<_> = logs.by_ref().take(OPERATORS.len()).collect();
        operators.extend((5..=last_operator).map(|id| chain::operator(id, &format!("{id:0612}"))));
        let mut blocks = vec![operators];
        blocks.extend(logs.map(|log| vec![log]));
        // The cluster's own events do not count its validators.
        let counted = sizes.into_iter().map(|(ids, size)| RegistryEvent::ClusterReactivated {
            owner: OWNER,
            operator_ids: ids.into(),
            cluster: tuple(size),
        });
        let recipient = Address::repeat_byte(0xfe);
        let last_own = counted.chain([RegistryEvent::FeeRecipientAddressUpdated { owner: OWNER, recipient }]);
        blocks.push(last_own.map(|event| chain::log(&event)).collect());
        for (number, of_owner) in (0..).zip(strangers.chunk_by(|a, b| a.owner() == b.owner())) {
            let operators = [0, 1, 2, 3].map(|place| 5 + (3 * number) % (last_operator - 7) + place);
            let shares = of_owner.par_iter().map(|one| one.shares(&operators)).collect::<Result<Vec<_>>>()?;
            let added = |((count, one), shares): ((u32, &Registration), Vec<u8>)| {
                operators.iter().for_each(|id| *counts.entry(*id).or_default() += 1);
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
            blocks.push((1..).zip(of_owner).zip(shares).map(added).collect());
        }
        let mut events: BTreeMap<u64, _> = (2..).zip(blocks).collect();
        let (last, late) = events.pop_last().context("no block")?;
        let head = last + KEPT + 100;
        events.insert(head - 50, late);
        let with_events: Vec<u64> = events.keys().copied().collect();
        let chain = Chain::of(Shape { first: 1, head, full, grows: true }, events, unix_seconds()?);
        let root = |block| ReceiptTrie::new(&chain.receipts(block)).root();
        let roots = with_events.into_par_iter().map(|block| (block, root(block))).collect();
        let other_roots = (head..head + 10).map(|block| (block % 10, root(block))).collect();
        let own = cluster.validators.iter().map(|key| (OWNER, *key));
        let all = own.chain(strangers.iter().map(|one| (one.owner(), one.key)));
        let registered = all.map(|(owner, key)| view::validator_call(owner, &key.0)).collect();
        Ok(Self { chain, last_operator, registered, counts, roots, other_roots })
    }

    pub fn receipts_root(&self, block: u64) -> Root {
        self.roots.get(&block).copied().unwrap_or_else(|| self.other_roots[&(block % 10)])
    }
}
