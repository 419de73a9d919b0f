//! The blocks between cursor and head: which validators leave in them, and which fee recipients they set.
//!
//! They are read like all blocks ([`execution::reading`]), one by one, and only once unless there is a reorg.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use contracts_abi::RegistryEvent;
use execution::BlockRef;
use execution::reading::{self, Found, ReadError};
use execution::{Client, Header, Query, RawLog};
use types::{Address, OperatorId, PublicKeyBytes};

use crate::follower::status::Tip;
use crate::state::rows::ValidatorRow;
use crate::state::set::ValidatorSet;

/// No tip is read if the head is more blocks above the cursor. Eight times the follow distance of public
/// networks.
const BLOCKS_MOST: u64 = 64;

/// The events that take validators from an operator.
const DEPARTURES: [&str; 3] = ["ValidatorRemoved", "ClusterLiquidated", "OperatorRemoved"];

/// The event that sets an owner's fee recipient.
const RECIPIENT: &str = "FeeRecipientAddressUpdated";

/// One of the [`DEPARTURES`].
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Departure {
    /// Includes the owner: anybody can register and remove someone else's validator key, to no effect.
    Validator(Address, Vec<u8>),
    /// Owner and sorted operator ids.
    Cluster(Address, Vec<u64>),
    Operator(OperatorId),
}

impl Departure {
    fn cluster(owner: Address, mut operators: Vec<u64>) -> Self {
        operators.sort_unstable();
        Self::Cluster(owner, operators)
    }

    /// `None` if the log cannot be decoded.
    fn of(log: &RawLog) -> Option<Self> {
        match contracts_abi::decode(&log.topics, &log.data) {
            Ok(Some(RegistryEvent::ValidatorRemoved { owner, public_key, .. })) => {
                Some(Self::Validator(owner, public_key))
            }
            Ok(Some(RegistryEvent::ClusterLiquidated { owner, operator_ids, .. })) => {
                Some(Self::cluster(owner, operator_ids))
            }
            Ok(Some(RegistryEvent::OperatorRemoved { operator_id })) => {
                Some(Self::Operator(OperatorId(operator_id)))
            }
            Ok(_) | Err(_) => None,
        }
    }

    /// The events that would take `row` from `operator`.
    fn all_of(row: &ValidatorRow, operator: OperatorId) -> [Self; 3] {
        let operators = row.committee.iter().map(|member| member.operator.get()).collect();
        [
            Self::Validator(row.owner, row.key.0.to_vec()),
            Self::cluster(row.owner, operators),
            Self::Operator(operator),
        ]
    }
}

struct Block {
    at: BlockRef,
    /// Unix seconds.
    time: u64,
    /// `None` if any event cannot be decoded.
    departures: Option<Vec<Departure>>,
    /// Owner and new fee recipient.
    recipients: Vec<(Address, Address)>,
}

impl Block {
    fn of(found: &Found) -> Self {
        let logs = found.blocks.iter().flat_map(|block| &block.logs);
        let recipients = logs.clone().filter_map(recipient).collect();
        let others = logs.filter(|log| recipient(log).is_none());
        let departures: Option<Vec<_>> = others.map(Departure::of).collect();
        if departures.is_none() {
            let block = found.end.number();
            tracing::warn!(
                block,
                "cannot decode a registry event: later blocks are ignored until this block is past the follow distance"
            );
        }
        Self { at: found.end.block(), time: found.end.timestamp(), departures, recipients }
    }
}

fn recipient(log: &RawLog) -> Option<(Address, Address)> {
    match contracts_abi::decode(&log.topics, &log.data) {
        Ok(Some(RegistryEvent::FeeRecipientAddressUpdated { owner, recipient })) => Some((owner, recipient)),
        Ok(_) | Err(_) => None,
    }
}

/// Blocks after the cursor, each the child of the one before. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Unconfirmed {
    cursor: BlockRef,
    blocks: VecDeque<Arc<Block>>,
}

impl Unconfirmed {
    /// Empty.
    pub(crate) const fn after(cursor: BlockRef) -> Self {
        Self { cursor, blocks: VecDeque::new() }
    }

    pub(crate) const fn cursor(&self) -> BlockRef {
        self.cursor
    }

    /// Keeps the blocks that descend from this cursor.
    pub(crate) fn move_to(&mut self, cursor: BlockRef) {
        while self.cursor != cursor {
            self.cursor = self.blocks.pop_front().map_or(cursor, |block| block.at);
        }
    }

    /// Whether there is anything to read up to this head.
    pub(crate) fn is_behind_head(&self, head: &Header) -> bool {
        let distance = head.number().saturating_sub(self.cursor.number);
        (1..=BLOCKS_MOST).contains(&distance) && self.blocks.iter().all(|block| block.at != head.block())
    }

    /// Reads up to the head, and drops blocks of other branches. Blocks read before an error are kept.
    pub(crate) async fn read(
        &mut self,
        client: &Client,
        contract: Address,
        head: &Header,
    ) -> Result<(), ReadError> {
        let topics =
            contracts_abi::known_topics().filter(|(_, name)| DEPARTURES.contains(name) || *name == RECIPIENT);
        let query = Query { contract, topics: vec![topics.map(|(topic, _)| topic).collect()] };
        self.blocks.retain(|block| block.at.number < head.number() || block.at == head.block());
        // Roll back only before the first new block, or a client that keeps switching branches would be
        // followed for ever.
        let mut has_joined = false;
        while self.is_behind_head(head) {
            let parent = self.blocks.back().map_or(self.cursor, |block| block.at);
            let next = parent.number.saturating_add(1);
            match reading::read(client, &query, Some(parent), next..=next, head).await {
                Ok(found) => {
                    self.blocks.push_back(Arc::new(Block::of(&found)));
                    has_joined = true;
                }
                Err(ReadError::Reorganised) if !has_joined && !self.blocks.is_empty() => {
                    self.blocks.pop_back();
                }
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    /// Summarizes the blocks for the validators of `set`, with the last block's number. Stops at the first
    /// block with an undecodable event.
    pub(crate) fn tip(&self, set: &ValidatorSet) -> Option<(Tip, u64)> {
        let understood = self.blocks.iter().take_while(|block| block.departures.is_some());
        let last = understood.clone().last()?;
        let departures: BTreeSet<_> =
            understood.clone().flat_map(|block| block.departures.iter().flatten()).collect();
        let mut recipients: BTreeSet<_> =
            understood.flat_map(|block| block.recipients.iter().copied()).collect();
        if !recipients.is_empty() {
            let owners: BTreeSet<_> = set.own_active().map(|(row, _)| row.owner).collect();
            recipients.retain(|(owner, _)| owners.contains(owner));
        }
        Some((Tip { block_time: last.time, leaving: leaving(set, &departures), recipients }, last.at.number))
    }
}

fn leaving(set: &ValidatorSet, departures: &BTreeSet<&Departure>) -> BTreeSet<PublicKeyBytes> {
    let Some(own) = set.own_operator.filter(|_| !departures.is_empty()) else { return BTreeSet::new() };
    let leaves = |row: &ValidatorRow| Departure::all_of(row, own).iter().any(|one| departures.contains(one));
    set.own_active().filter(|(row, _)| leaves(row)).map(|(row, _)| row.key).collect()
}
