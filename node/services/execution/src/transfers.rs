//! A block's ether transfers, as far as they are visible without tracing: transactions, receipts, withdrawals
//! and balances.
//!
//! Every request names the block by hash, so a client on another branch cannot return another block.

use alloy_primitives::{Bytes, U64, U128};
use jsonrpsee::rpc_params;
use serde::Deserialize;
use serde_json::json;
use types::{Address, Root};

use crate::{CallError, Client};

/// The gas of a transaction that runs no code.
const PLAIN_GAS: u64 = 21_000;

/// A block's transactions with their outcomes, and its withdrawals.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Transfers {
    /// Parent block hash.
    pub parent: Root,
    /// The recipient of the priority fees.
    pub coinbase: Address,
    /// In order.
    pub transactions: Vec<Transfer>,
    /// In order.
    pub withdrawals: Vec<Withdrawal>,
}

/// One transaction. Amounts are in wei.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Transfer {
    /// Its sender.
    pub from: Address,
    /// The account called, or the contract created.
    pub to: Option<Address>,
    /// Wei sent; 0 if it failed.
    pub value: u128,
    /// What the sender paid for gas and blobs.
    pub cost: u128,
    /// The priority fee paid to the coinbase.
    pub tip: u128,
    /// Its call data.
    pub input: Bytes,
    /// Whether code may have run, which can move ether that no receipt shows.
    pub runs_code: bool,
}

/// One withdrawal from the beacon chain.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Withdrawal {
    /// Recipient.
    pub address: Address,
    validator_index: U64,
    amount: U64,
}

impl Withdrawal {
    /// The withdrawing validator.
    pub fn validator_index(&self) -> u64 {
        self.validator_index.to()
    }

    /// Its amount in gwei.
    pub fn gwei(&self) -> u64 {
        self.amount.to()
    }
}

impl Client {
    /// The transfers of a block; `None` if the client does not have it.
    pub async fn transfers(&self, hash: Root) -> Result<Option<Transfers>, CallError> {
        let block: Option<BlockJson> = self.call("eth_getBlockByHash", rpc_params![hash, true]).await?;
        let Some(block) = block.filter(|block| block.hash == hash) else { return Ok(None) };
        let receipts = self.receipts_of(&block).await?;
        // A client that has pruned the body may still give the header, with an empty list.
        let is_whole =
            receipts.len() == block.transactions.len() && receipts.is_empty() == block.gas_used.is_zero();
        let transfer = |(sent, receipt): (TransactionJson, ReceiptJson)| {
            let fits = receipt.block_hash == hash && receipt.transaction_hash == sent.hash;
            fits.then(|| transfer(sent, &receipt, block.base_fee_per_gas)).flatten()
        };
        let transactions: Option<_> = block.transactions.into_iter().zip(receipts).map(transfer).collect();
        let transactions = transactions.filter(|_| is_whole).ok_or_else(|| {
            CallError::Contradiction("the receipts are missing or do not fit the block".to_owned())
        })?;
        let withdrawals = block.withdrawals.unwrap_or_default();
        Ok(Some(Transfers { parent: block.parent_hash, coinbase: block.miner, transactions, withdrawals }))
    }

    async fn receipts_of(&self, block: &BlockJson) -> Result<Vec<ReceiptJson>, CallError> {
        if block.transactions.is_empty() {
            return Ok(Vec::new());
        }
        match self.call::<Option<Vec<ReceiptJson>>>("eth_getBlockReceipts", rpc_params![block.hash]).await {
            Err(error) if error.is_refusal() => {}
            answer => return Ok(answer?.unwrap_or_default()),
        }
        let mut receipts = Vec::new();
        for sent in &block.transactions {
            let receipt: Option<ReceiptJson> =
                self.call("eth_getTransactionReceipt", rpc_params![sent.hash]).await?;
            let Some(receipt) = receipt else { break };
            receipts.push(receipt);
        }
        Ok(receipts)
    }

    /// The withdrawals of a block; `None` if the client does not have it.
    pub async fn withdrawals(&self, hash: Root) -> Result<Option<Vec<Withdrawal>>, CallError> {
        let block: Option<WithdrawalsJson> =
            self.call("eth_getBlockByHash", rpc_params![hash, false]).await?;
        Ok(block.map(|block| block.withdrawals.unwrap_or_default()))
    }

    /// A block by hash, on whichever branch; `None` if the client does not have it.
    pub async fn header_of(&self, hash: Root) -> Result<Option<crate::Header>, CallError> {
        self.call("eth_getBlockByHash", rpc_params![hash, false]).await
    }

    /// The balance of an account after a block, in wei. Most clients keep it for the last 128 blocks only.
    pub async fn balance_after(&self, account: Address, block: Root) -> Result<u128, CallError> {
        let wei: U128 =
            self.call("eth_getBalance", rpc_params![account, json!({ "blockHash": block })]).await?;
        Ok(wei.to())
    }
}

/// `None` if an amount overflows.
fn transfer(sent: TransactionJson, receipt: &ReceiptJson, base_fee: U128) -> Option<Transfer> {
    let (gas, price) = (U128::from(receipt.gas_used), receipt.effective_gas_price);
    let blobs =
        receipt.blob_gas_used.unwrap_or_default().checked_mul(receipt.blob_gas_price.unwrap_or_default())?;
    Some(Transfer {
        from: sent.from,
        to: sent.to.or(receipt.contract_address),
        value: if receipt.status.is_zero() { 0 } else { sent.value.to() },
        cost: gas.checked_mul(price)?.checked_add(blobs)?.to(),
        tip: gas.checked_mul(price.checked_sub(base_fee)?)?.to(),
        input: sent.input,
        runs_code: receipt.gas_used != U64::from(PLAIN_GAS),
    })
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct BlockJson {
    hash: Root,
    parent_hash: Root,
    miner: Address,
    base_fee_per_gas: U128,
    gas_used: U64,
    transactions: Vec<TransactionJson>,
    withdrawals: Option<Vec<Withdrawal>>,
}

#[derive(Deserialize)]
struct WithdrawalsJson {
    withdrawals: Option<Vec<Withdrawal>>,
}

#[derive(Deserialize)]
struct TransactionJson {
    hash: Root,
    from: Address,
    to: Option<Address>,
    value: U128,
    input: Bytes,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct ReceiptJson {
    block_hash: Root,
    transaction_hash: Root,
    status: U64,
    gas_used: U64,
    effective_gas_price: U128,
    blob_gas_used: Option<U128>,
    blob_gas_price: Option<U128>,
    contract_address: Option<Address>,
}
