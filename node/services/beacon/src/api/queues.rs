//! The head state's pending deposits, consolidations and partial withdrawals. Each queue can only be fetched
//! whole.

use crate::http::call::Call;
use crate::http::error::{BeaconError, CallError, Result};
use crate::http::json::{Data, read_json};
use crate::http::quoted::Quoted;
use crate::http::{Encoding, Reply, Request};
use crate::nodes::BeaconNodes;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer};
use types::{PublicKeyBytes, Root, SignatureBytes};

/// Size limit: 280,000 deposits in JSON, three times mainnet's longest queue.
pub(super) const MAX_QUEUE_BYTES: usize = 128 * 1024 * 1024;

/// A deposit that the chain has yet to apply.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct PendingDeposit {
    /// Its key.
    pub pubkey: PublicKeyBytes,
    /// Only a key's first valid deposit sets these.
    pub withdrawal_credentials: Root,
    /// In gwei.
    #[serde(deserialize_with = "number")]
    pub amount: u64,
    /// Not verified yet.
    pub signature: Option<SignatureBytes>,
}

/// A queued consolidation of two validators.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
pub struct PendingConsolidation {
    /// Source validator.
    #[serde(deserialize_with = "number")]
    pub source_index: u64,
    /// Target validator.
    #[serde(deserialize_with = "number")]
    pub target_index: u64,
}

/// A queued partial withdrawal.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
pub struct PendingWithdrawal {
    /// Validator.
    #[serde(deserialize_with = "number")]
    pub validator_index: u64,
    /// In gwei.
    #[serde(deserialize_with = "number")]
    pub amount: u64,
}

fn number<'de, D: Deserializer<'de>>(deserializer: D) -> Result<u64, D::Error> {
    Ok(Quoted::deserialize(deserializer)?.0)
}

impl BeaconNodes {
    /// Fetches the deposit queue, in order.
    ///
    /// # Errors
    /// See [`BeaconError`].
    pub async fn pending_deposits(&self) -> Result<Vec<PendingDeposit>> {
        let call = Call::Stakes;
        let reply =
            self.read(call, request("pending_deposits").prefer_ssz(), |reply| Ok(reply.clone())).await?;
        // Parse tens of megabytes off the threads that duties depend on.
        let read = tokio::task::spawn_blocking(move || read_deposits(&reply).ok()).await;
        read.ok()
            .flatten()
            .ok_or(BeaconError::Unsendable { call, why: "the response is not a list of deposits" })
    }

    /// The queue of consolidations.
    ///
    /// # Errors
    /// See [`BeaconError`].
    pub async fn pending_consolidations(&self) -> Result<Vec<PendingConsolidation>> {
        self.read(Call::Stakes, request("pending_consolidations"), read_list).await
    }

    /// The queue of partial withdrawals.
    ///
    /// # Errors
    /// See [`BeaconError`].
    pub async fn pending_withdrawals(&self) -> Result<Vec<PendingWithdrawal>> {
        self.read(Call::Stakes, request("pending_partial_withdrawals"), read_list).await
    }
}

fn request(queue: &str) -> Request {
    Request::get(format!("/eth/v1/beacon/states/head/{queue}")).up_to(MAX_QUEUE_BYTES)
}

fn read_list<T: DeserializeOwned>(reply: &Reply) -> Result<Vec<T>, CallError> {
    Ok(read_json::<Data<Vec<T>>>(reply)?.data)
}

pub(super) fn read_deposits(reply: &Reply) -> Result<Vec<PendingDeposit>, CallError> {
    if reply.encoding == Encoding::Json {
        return read_list(reply);
    }
    let deposit = |bytes: &[u8]| {
        let (key, rest) = bytes.split_first_chunk()?;
        let (credentials, rest) = rest.split_first_chunk::<32>()?;
        let (amount, rest) = rest.split_first_chunk()?;
        let (signature, rest) = rest.split_first_chunk()?;
        let _slot = rest.first_chunk::<8>()?;
        Some(PendingDeposit {
            pubkey: PublicKeyBytes(*key),
            withdrawal_credentials: Root::from(*credentials),
            amount: u64::from_le_bytes(*amount),
            signature: Some(SignatureBytes(*signature)),
        })
    };
    let all: Option<_> = reply.body.chunks(48 + 32 + 8 + 96 + 8).map(deposit).collect();
    all.ok_or_else(|| CallError::Malformed("the last deposit is truncated".into()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_deposit_reads_alike_in_ssz_and_json() {
        let ssz = [&[1; 48][..], &[2; 32], &32_000_000_000_u64.to_le_bytes(), &[3; 96], &[4; 8]].concat();
        let json = serde_json::json!({ "data": [{
            "pubkey": PublicKeyBytes([1; 48]), "withdrawal_credentials": Root::repeat_byte(2), "amount": "32000000000",
            "signature": SignatureBytes([3; 96]), "slot": "7",
        }] });
        let read = |encoding, body: Vec<u8>| {
            read_deposits(&Reply { encoding, body: body.into(), ..Reply::default() })
        };
        let expected = read(Encoding::Json, json.to_string().into_bytes()).unwrap();
        assert_eq!(expected[0].amount, 32_000_000_000);
        assert_eq!(read(Encoding::Ssz, ssz.clone()).unwrap(), expected);
        assert!(read(Encoding::Ssz, ssz[..191].to_vec()).is_err());
    }
}
