//! Merkle proofs of one block's receipts, from any client.
//!
//! Receipts that match the header's receipts root are complete and authentic, whichever client sent them.

use alloy_primitives::{Bytes, U8, U64};
use jsonrpsee::rpc_params;
use serde::Deserialize;
use types::receipts::{Log, Receipt, ReceiptProof, ReceiptTrie};
use types::{Address, Root};

use super::{ReadError, inconsistent, old_header};
use crate::{CallError, Client, Header, Query};

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct GivenReceipt {
    #[serde(rename = "type")]
    kind: Option<U8>,
    status: U8,
    cumulative_gas_used: U64,
    logs: Vec<GivenLog>,
}

#[derive(Deserialize)]
struct GivenLog {
    address: Address,
    topics: Vec<Root>,
    data: Bytes,
}

impl From<GivenReceipt> for Receipt {
    fn from(given: GivenReceipt) -> Self {
        let log = |GivenLog { address, topics, data }| Log { address, topics, data: data.into() };
        Self {
            kind: given.kind.map_or(0, |kind| kind.to()),
            succeeded: !given.status.is_zero(),
            cumulative_gas: given.cumulative_gas_used.to(),
            logs: given.logs.into_iter().map(log).collect(),
        }
    }
}

/// Returns the header of block `number` (at most `head`), and a proof of each receipt with a log matching
/// `query`. Tries the active client, then the others, then the history clients.
///
/// # Errors
/// [`ReadError::Pruned`] if no client has the header, or none the receipts; otherwise the error of a client.
pub async fn prove(
    client: &Client,
    query: &Query,
    number: u64,
    head: &Header,
) -> Result<(Header, Vec<ReceiptProof>), ReadError> {
    let header = old_header(client, number, head).await?.ok_or(ReadError::Pruned(number))?;
    let mut outcome = prove_from(client, query, &header).await;
    for other in client.fallbacks_in_order() {
        if outcome.is_ok() {
            break;
        }
        let answer = match other.client(client).await {
            // An unreachable fallback client is skipped.
            Err(_) if !other.is_for_history => continue,
            Err(error) => Err(error.into()),
            Ok(source) => prove_from(&source, query, &header).await,
        };
        outcome = match answer {
            Err(ReadError::Pruned(_)) => outcome,
            Err(ReadError::Call(error)) => {
                other.failed();
                let name = other.name();
                Err(CallError::Lost(format!("{name} failed to return block {number}: {error}")).into())
            }
            answer => answer,
        };
    }
    Ok((header, outcome?))
}

async fn prove_from(client: &Client, query: &Query, header: &Header) -> Result<Vec<ReceiptProof>, ReadError> {
    let number = header.number();
    let asked = client.call("eth_getBlockReceipts", rpc_params![U64::from(number)]).await;
    let given: Option<Vec<GivenReceipt>> = match asked {
        Err(error) if error.is_refusal() => None,
        answer => answer?,
    };
    let receipts: Vec<Receipt> = given.into_iter().flatten().map(Receipt::from).collect();
    let trie = ReceiptTrie::new(&receipts);
    if Some(trie.root()) != header.receipts_root() {
        return Err(if receipts.is_empty() {
            ReadError::Pruned(number)
        } else {
            let name = &client.name;
            inconsistent(format!("the receipts of block {number} from {name} do not match its receipts root"))
        });
    }
    let is_wanted = |receipt: &Receipt| {
        receipt.logs.iter().any(|log| query.matches_address_and_topics(log.address, &log.topics))
    };
    let wanted = (0..).zip(&receipts).filter(|(_, receipt)| is_wanted(receipt));
    Ok(wanted.filter_map(|(index, _)| trie.prove(number, index)).collect())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::time::Duration;

    use alloy_primitives::hex;
    use serde_json::json;
    use test_support::anvil::{Anvil, CONTRACT};

    use super::*;
    use crate::Clients;

    /// Anvil computes the root apart from this code. The keys of the indices 0, 127 and 128 lie far from each
    /// other in the trie.
    #[tokio::test]
    async fn each_receipt_of_a_real_clients_block_is_proven_against_its_header() {
        const COUNT: u32 = 131;
        const REVERTED: u32 = 5;
        let anvil = Anvil::start(&["--no-mining", "--order", "fifo"]);
        // Reverts if it is given data, and otherwise writes a log.
        anvil.place(&hex!("36600c57 600760206000a100 5b60006000fd"));
        let from = anvil.rpc.call("eth_accounts", &json!([]))[0].take();
        let authorization = json!({ "chainId": "0x0", "address": CONTRACT, "nonce": "0x0", "yParity": "0x0", "r": "0x1", "s": "0x1" });
        let (price, tip) = ("0x174876e800", "0x1");
        let kinds = [
            json!({ "gasPrice": price }),
            json!({ "gasPrice": price, "accessList": [] }),
            json!({ "maxFeePerGas": price, "maxPriorityFeePerGas": tip }),
            json!({ "maxFeePerGas": price, "maxPriorityFeePerGas": tip, "authorizationList": [authorization] }),
        ];
        for (index, mut call) in (0..COUNT).zip(kinds.into_iter().cycle()) {
            (call["from"], call["to"], call["gas"]) = (from.clone(), json!(CONTRACT), json!("0x186a0"));
            call["nonce"] = json!(U64::from(index));
            call["data"] = json!(if index == REVERTED { "0x01" } else { "0x" });
            anvil.rpc.call("eth_sendTransaction", &json!([call]));
        }
        anvil.rpc.call("evm_mine", &json!([]));
        let given = anvil.rpc.call("eth_getBlockReceipts", &json!(["0x1"]));
        let kinds: BTreeSet<_> =
            given.as_array().unwrap().iter().filter_map(|one| one["type"].as_str()).collect();
        assert_eq!(kinds, ["0x0", "0x1", "0x2", "0x4"].into());

        let clients = Clients::new(&[anvil.url.parse().unwrap()], Duration::from_secs(60));
        let client = clients.connect(0).await.unwrap();
        let (query, head) = (Query::all(CONTRACT), client.head().await.unwrap());
        let (header, proofs) = prove(&client, &query, 1, &head).await.unwrap();
        assert!(proofs.iter().map(|proof| proof.index).eq((0..COUNT).filter(|index| *index != REVERTED)));
        let log = Log { address: CONTRACT, topics: vec![Root::with_last_byte(7)], data: vec![0; 32] };
        for proof in proofs {
            assert_eq!(proof.verify(header.receipts_root().unwrap()), Ok(vec![log.clone()]));
        }
        assert_eq!(prove(&client, &query, 0, &head).await.unwrap().1, [], "a block without transactions");
    }
}
