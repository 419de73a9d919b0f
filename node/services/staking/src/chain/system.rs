//! The system contracts for withdrawal (EIP-7002) and consolidation (EIP-7251) requests.
//!
//! They check only the fee, refund nothing, and pass a few requests to the beacon chain in each block.

use std::collections::BTreeSet;

use alloy_primitives::{Address, B256, U256, address};

use super::beacon::Beacon;
use super::error::ChainError;
use super::registry::Registry;

/// Storage slots in both contracts: the queue's head index, its tail index, and the start of its entries.
const HEAD_SLOT: u64 = 2;
const TAIL_SLOT: u64 = 3;
const QUEUE_SLOT: u64 = 4;
/// Each request raises the fee by a seventeenth, so nobody could afford a queue of this length.
const MAX_QUEUE: u64 = 8_192;

/// A system contract.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Queue {
    /// Exits and partial withdrawals.
    Withdrawals,
    /// Consolidations and switches to compounding credentials.
    Consolidations,
}

impl Queue {
    pub const ALL: [Self; 2] = [Self::Withdrawals, Self::Consolidations];

    pub const fn address(self) -> Address {
        match self {
            Self::Withdrawals => address!("0x00000961Ef480Eb55e80D19ad83579A64c007002"),
            Self::Consolidations => address!("0x0000BBdDc7CE488642fb579F8B00f3a590007251"),
        }
    }

    /// Storage slots per request: its sender, then its calldata.
    const fn slots(self) -> u64 {
        match self {
            Self::Withdrawals => 3,
            Self::Consolidations => 4,
        }
    }
}

impl Registry {
    /// What a request costs in the next block, in wei.
    pub(crate) async fn request_fee(&self, queue: Queue) -> Result<U256, ChainError> {
        // An address without code returns nothing, and would keep the payment.
        let answer = self.rpc.view(queue.address(), Vec::new()).await?;
        let word = B256::try_from(&answer[..]).map_err(|_| ChainError::NoSystemContract(queue.address()))?;
        Ok(word.into())
    }

    /// The requests of these senders that have not reached the beacon chain: sender, and calldata padded to
    /// whole words.
    pub(crate) async fn queued(
        &self,
        queue: Queue,
        senders: &BTreeSet<Address>,
    ) -> Result<Vec<(Address, Vec<u8>)>, ChainError> {
        let head: u64 = self.read_slot(queue, HEAD_SLOT).await?.saturating_to();
        let tail: u64 = self.read_slot(queue, TAIL_SLOT).await?.saturating_to();
        if tail.saturating_sub(head) > MAX_QUEUE {
            return Err(ChainError::Answer {
                method: "eth_getStorageAt",
                what: "an implausibly long request queue",
            });
        }
        let reads: Vec<_> = (head..tail).map(|place| self.queued_at(queue, place, senders)).collect();
        let found = self.ask_all("reading the queued requests", reads).await?;
        Ok(found.into_iter().flatten().collect())
    }

    /// Waits until the beacon node, if there is one, has reached the execution client's head, for the check
    /// of a runway.
    ///
    /// # Errors
    /// One of them stays behind the other, so its data may be incomplete.
    pub async fn await_beacon(&self) -> crate::Result<()> {
        match self.beacon() {
            Some(beacon) => self.await_same_head(beacon, "--allow-short-runway").await,
            None => Ok(()),
        }
    }

    /// Fails unless the execution client and the beacon node know the same chain. A client that has stalled
    /// need not say so. `flag` waives the check that asks.
    pub(crate) async fn await_same_head(&self, beacon: &Beacon, flag: &'static str) -> crate::Result<()> {
        self.must_keep_up(beacon, flag).await?;
        self.await_requests(beacon).await
    }

    /// Waits until the beacon node has every deposit, and every request that has left the system contracts by
    /// now.
    pub(crate) async fn await_requests(&self, beacon: &Beacon) -> crate::Result<()> {
        Ok(beacon.catch_up(self.rpc.head_time().await?, &self.rules).await?)
    }

    async fn queued_at(
        &self,
        queue: Queue,
        place: u64,
        senders: &BTreeSet<Address>,
    ) -> Result<Option<(Address, Vec<u8>)>, ChainError> {
        let first = place.saturating_mul(queue.slots()).saturating_add(QUEUE_SLOT);
        let sender = Address::from_word(self.read_slot(queue, first).await?.into());
        if !senders.contains(&sender) {
            return Ok(None);
        }
        let mut calldata = Vec::new();
        for word in 1..queue.slots() {
            calldata.extend(self.read_slot(queue, first.saturating_add(word)).await?.to_be_bytes::<32>());
        }
        Ok(Some((sender, calldata)))
    }

    async fn read_slot(&self, queue: Queue, slot: u64) -> Result<U256, ChainError> {
        self.rpc.storage(queue.address(), U256::from(slot)).await
    }
}
