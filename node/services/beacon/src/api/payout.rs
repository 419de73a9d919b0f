//! Checks whether an on-chain block's payload paid its proposer.
//!
//! A builder takes the fees itself and pays in a transaction, usually the last. Relays also accept a payment
//! elsewhere in the block, or through a contract call that names the recipient. Only execution would show
//! what such a call did, or that a transfer reverted. Uses JSON, where the few fields needed are the same in
//! every fork.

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

/// Number of final transactions searched for a builder's payment through a contract.
const SEARCHED_TRANSACTIONS: usize = 8;

/// Whether a payload pays a given address.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Paid {
    /// No payment found.
    No,
    /// One of the last transactions names the address, as a payment through a contract does.
    Perhaps,
    /// The address gets the fees, or a transfer of ether.
    Yes,
}

/// Whom a payload pays.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Payout {
    /// Receives the fees.
    pub fee_recipient: Address,
    /// Whether an expected address is paid.
    pub paid: Paid,
}

impl BeaconNodes {
    /// Checks whether the payload of `block`, in `slot`, pays one of `owed_to`. From Gloas on it reads the
    /// envelope, which arrives after the block and does not show what the protocol pays for a bid.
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
                Some(sent) if from_end < SEARCHED_TRANSACTIONS && names(sent.data) => Paid::Perhaps,
                // Unknown (future) type.
                None if names(bytes) => Paid::Perhaps,
                Some(_) | None => Paid::No,
            }
        });
        each.max().unwrap_or(Paid::No)
    }
}

/// The payment fields of a transaction.
struct Transaction<'a> {
    /// Empty for a contract creation.
    to: &'a [u8],
    has_value: bool,
    data: &'a [u8],
}

impl<'a> Transaction<'a> {
    /// Decodes at most eight fields, without copying. Sources: EIP-2718, and for the types EIP-2930,
    /// EIP-1559, EIP-4844 and EIP-7702.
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
