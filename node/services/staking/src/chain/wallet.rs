//! Signs transactions with a local key or a remote signer.

use std::time::Duration;

use alloy_primitives::{Address, Bytes, U64, U128};
use contracts_abi::{Fees, SignedTransaction, Signer, Transaction};
use jsonrpsee::rpc_params;
use serde::Deserialize;
use serde_json::json;

use super::error::ChainError;
use super::eth;
use super::rpc::Rpc;

/// Timeout for a remote signer: a person may have to approve the request.
const SIGNER_TIMEOUT: Duration = Duration::from_secs(300);

/// An account and the means to sign for it.
pub(super) enum Wallet {
    Local(Signer),
    Remote { rpc: Box<Rpc>, account: Address },
}

/// The answer of `eth_signTransaction`: the bytes alone, or in an object as geth sends them.
#[derive(Deserialize)]
#[serde(untagged)]
enum Signed {
    Bare(Bytes),
    Wrapped { raw: Bytes },
}

impl Wallet {
    /// A remote signer. `account` chooses among its keys.
    pub async fn remote(url: &str, account: Option<Address>) -> crate::Result<Self> {
        let rpc = Box::new(Rpc::connect_with(url, SIGNER_TIMEOUT).await.map_err(to_signer_error)?);
        let held: Vec<Address> = rpc.ask("eth_accounts", rpc_params![]).await.map_err(to_signer_error)?;
        let account = match (account, held.as_slice()) {
            (Some(account), _) if held.contains(&account) => account,
            (Some(account), _) => {
                return Err(crate::Error::Argument(format!("the remote signer has no key for {account}")));
            }
            (None, [only]) => *only,
            (None, _) => {
                return Err(crate::Error::Argument(format!(
                    "the remote signer has {} accounts: select one with --from",
                    held.len()
                )));
            }
        };
        Ok(Self::Remote { rpc, account })
    }

    pub fn address(&self) -> Address {
        match self {
            Self::Local(signer) => signer.address(),
            Self::Remote { account, .. } => *account,
        }
    }

    pub async fn sign(&self, transaction: &Transaction) -> Result<SignedTransaction, ChainError> {
        let (rpc, account) = match self {
            Self::Local(signer) => {
                return signer.sign(transaction).map_err(|error| ChainError::Signer(error.to_string()));
            }
            Self::Remote { rpc, account } => (rpc, *account),
        };
        let mut request = eth::call_object(account, transaction.to.unwrap_or_default(), &transaction.call);
        request["chainId"] = json!(U64::from(transaction.chain_id));
        request["nonce"] = json!(U64::from(transaction.nonce));
        request["gas"] = json!(U64::from(transaction.gas_limit));
        match transaction.fees {
            Fees::Legacy { gas_price_wei } => request["gasPrice"] = json!(U128::from(gas_price_wei)),
            Fees::Dynamic { max_fee_wei, max_priority_fee_wei } => {
                request["maxFeePerGas"] = json!(U128::from(max_fee_wei));
                request["maxPriorityFeePerGas"] = json!(U128::from(max_priority_fee_wei));
            }
        }
        let (Signed::Bare(raw) | Signed::Wrapped { raw }) =
            rpc.ask_once("eth_signTransaction", rpc_params![request]).await.map_err(to_signer_error)?;
        transaction.signed_by(account, &raw).ok_or_else(|| {
            ChainError::Signer(
                "the signed transaction differs from the requested one and was not sent: check the signer's chain id"
                    .to_owned(),
            )
        })
    }
}

/// Rewords a connection error to name the signer, not an execution client.
#[expect(clippy::wildcard_enum_match_arm, reason = "a connection raises only these")]
fn to_signer_error(error: ChainError) -> ChainError {
    let variant =
        if error.code().is_retryable() { ChainError::SignerUnavailable } else { ChainError::Signer };
    variant(match error {
        ChainError::Url { .. } => {
            "--signer-url must start with http://, https://, ws:// or wss://".to_owned()
        }
        ChainError::Unreachable { url, method, cause } => {
            format!("{method} request to {url} failed: {cause}. Check --signer-url")
        }
        ChainError::NotServed { url, .. } => {
            format!("{url} is not a JSON-RPC endpoint, or denies access. Check --signer-url")
        }
        ChainError::Refused { method, code, message } => {
            format!("{method} was refused: {message} (code {code})")
        }
        other => other.to_string(),
    })
}
