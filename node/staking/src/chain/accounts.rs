//! Verifies an account's signature: by its key or, for a contract, by `isValidSignature` (EIP-1271).

use alloy_primitives::{Address, B256};
use contracts_abi::account::{is_signed_by, is_valid_signature_call, read_is_valid_signature};

use super::error::ChainError;
use super::rpc::Rpc;

/// Gas limit for a contract's signature check. A Safe needs thousands per owner, and hundreds of thousands
/// for an owner with a passkey.
const GAS: u64 = 5_000_000;

/// Checks signatures via the first client that responds.
#[derive(Clone)]
pub struct Accounts {
    urls: Vec<String>,
    chain_id: Option<u64>,
}

impl Accounts {
    /// Does not connect yet. With a chain id, clients on other chains are rejected.
    #[must_use]
    pub const fn new(urls: Vec<String>, chain_id: Option<u64>) -> Self {
        Self { urls, chain_id }
    }

    /// Whether `account` signed `hash`.
    ///
    /// # Errors
    /// The last error, if all clients fail.
    pub async fn signed(&self, account: Address, hash: B256, signature: &[u8]) -> Result<bool, ChainError> {
        let mut last = None;
        for url in &self.urls {
            match self.ask_client(url, account, hash, signature).await {
                Ok(signed) => return Ok(signed),
                Err(error) => last = Some(error),
            }
        }
        Err(last.unwrap_or(ChainError::Url { url: "(no execution client URL)".to_owned() }))
    }

    /// Whether any client is up now.
    pub async fn is_reachable(&self) -> bool {
        for url in &self.urls {
            if let Ok(rpc) = self.open(url).await
                && rpc.block_number().await.is_ok_and(|number| number > 0)
            {
                return true;
            }
        }
        false
    }

    async fn open(&self, url: &str) -> Result<Rpc, ChainError> {
        let rpc = Rpc::connect(url).await?;
        if let Some(expected) = self.chain_id {
            let found = rpc.chain_id().await?;
            if found != expected {
                return Err(ChainError::OtherChain {
                    network: "of this operator".to_owned(),
                    expected,
                    found,
                });
            }
        }
        Ok(rpc)
    }

    async fn ask_client(
        &self,
        url: &str,
        account: Address,
        hash: B256,
        signature: &[u8],
    ) -> Result<bool, ChainError> {
        let rpc = self.open(url).await?;
        if rpc.code(account).await?.is_empty() {
            return Ok(is_signed_by(account, hash, signature));
        }
        match rpc.view_within(account, is_valid_signature_call(hash, signature), GAS).await {
            Ok(answer) => Ok(read_is_valid_signature(&answer)),
            Err(ChainError::Reverted(_)) => Ok(false),
            Err(error) => Err(error),
        }
    }
}
