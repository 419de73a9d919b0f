//! Whether the payload of a block in the chain has paid its proposer.
//!
//! A builder takes the fees itself and pays in a transaction, as a rule the last. Relays also accept a payment elsewhere in the block, and one
//! through a contract, whose call names the recipient. Only execution would show what such a call did, or that a transfer was reverted.
//! Read from JSON, in which the few fields are the same in every fork.

use crate::http::call::Call;
use crate::http::error::{CallError, Result};
use crate::http::json::{Data, Signed, read_json};
use crate::http::quoted::Quoted;
use crate::http::{MAX_BODY, Reply, Request};
use crate::nodes::BeaconNodes;
use alloy_primitives::Bytes;
use alloy_rlp::Header;
use serde::Deserialize;
use types::{Address, Root, Slot};

/// So many transactions at the end of a payload may be a builder's payment through a contract.
const LAST: usize = 8;

/// Whether a payload pays one of some addresses.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Paid {
    /// Nothing in it does.
    No,
    /// One of its last transactions names such an address, as a payment through a contract does.
    Perhaps,
    /// Its fees go there, or a transaction sends ether there.
    Yes,
}

/// Whom a payload pays.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Payout {
    /// Where its fees go.
    pub fee_recipient: Address,
    /// Whether it pays who was asked about.
    pub paid: Paid,
}

impl BeaconNodes {
    /// Whether the payload of this block, which is of `slot`, pays one of `owed_to`. From Gloas on that is its envelope's, which comes later than
    /// the block and does not show what the protocol pays for a bid.
    ///
    /// # Errors
    /// See [`BeaconError`](crate::BeaconError); no node gave the payload.
    pub async fn payout(&self, block: Root, slot: Slot, owed_to: &[Address]) -> Result<Payout> {
        let call = Call::Payout;
        let is_gloas = self.fork_of(call, slot)?.is_gloas();
        let read = |reply: &Reply| {
            let (is_it, payload) = if is_gloas {
                let envelope = read_json::<Data<Signed<EnvelopeJson>>>(reply)?.data.message;
                (envelope.beacon_block_root == block, envelope.payload)
            } else {
                let found = read_json::<Data<Signed<BlockJson>>>(reply)?.data.message;
                (found.slot.0 == slot.0, found.body.execution_payload)
            };
            is_it
                .then_some(payload)
                .ok_or_else(|| CallError::Malformed(format!("a block other than {block}")))
        };
        let form = if is_gloas { "v1/beacon/execution_payload_envelopes" } else { "v2/beacon/blocks" };
        // In hexadecimal a payload is twice as long.
        let request = Request::get(format!("/eth/{form}/{block}")).up_to(2 * MAX_BODY);
        let payload = self.read(call, request, read).await?;
        Ok(Payout { fee_recipient: payload.fee_recipient, paid: payload.pays(owed_to) })
    }
}

#[derive(Deserialize)]
struct BlockJson {
    slot: Quoted,
    body: BodyJson,
}

#[derive(Deserialize)]
struct BodyJson {
    execution_payload: PayloadJson,
}

#[derive(Deserialize)]
struct EnvelopeJson {
    beacon_block_root: Root,
    payload: PayloadJson,
}

#[derive(Deserialize)]
struct PayloadJson {
    fee_recipient: Address,
    transactions: Vec<Bytes>,
}

impl PayloadJson {
    fn pays(&self, owed_to: &[Address]) -> Paid {
        if owed_to.contains(&self.fee_recipient) {
            return Paid::Yes;
        }
        let is_owed = |bytes: &[u8]| owed_to.iter().any(|owed| owed.as_slice() == bytes);
        let names = |bytes: &[u8]| bytes.windows(size_of::<Address>()).any(is_owed);
        let each = self.transactions.iter().rev().enumerate().map(|(from_end, bytes)| {
            match Transaction::read(bytes) {
                Some(sent) if sent.has_value && is_owed(sent.to) => Paid::Yes,
                Some(sent) if from_end < LAST && names(sent.data) => Paid::Perhaps,
                // A type of a later fork.
                None if names(bytes) => Paid::Perhaps,
                Some(_) | None => Paid::No,
            }
        });
        each.max().unwrap_or(Paid::No)
    }
}

/// What a transaction sends, and where.
struct Transaction<'a> {
    /// Empty if it creates a contract.
    to: &'a [u8],
    has_value: bool,
    data: &'a [u8],
}

impl<'a> Transaction<'a> {
    /// Reads at most eight fields, and copies nothing. Sources: EIP-2718, and for the types EIP-2930, EIP-1559, EIP-4844 and EIP-7702.
    fn read(bytes: &'a [u8]) -> Option<Self> {
        let (fields_before, mut list) = match bytes.split_first()? {
            (0xc0.., _) => (3, bytes),
            (1, rest) => (4, rest),
            (2..=4, rest) => (5, rest),
            _ => return None,
        };
        let mut fields = Header::decode_bytes(&mut list, true).ok()?;
        let mut next = || Header::decode_bytes(&mut fields, false).ok();
        for _ in 0..fields_before {
            next()?;
        }
        Some(Self { to: next()?, has_value: !next()?.is_empty(), data: next()? })
    }
}
