//! What a ceremony asks of the chain: whether an account signed, by its key or, for a contract, by
//! `isValidSignature` (EIP-1271); and whether operators have the keys that a request names.

use alloy_primitives::{Address, B256};
use contracts_abi::account::{is_signed_by, is_valid_signature_call, read_is_valid_signature};
use types::{NetworkRules, OperatorId};

use super::error::ChainError;
use super::rpc::Rpc;

/// Gas limit for a contract's signature check. A Safe needs thousands per owner, and hundreds of thousands
/// for an owner with a passkey.
const GAS: u64 = 5_000_000;

/// Checks signatures via the first client that responds.
#[derive(Clone)]
pub struct Accounts {
    urls: Vec<String>,
    /// Clients on other chains are rejected.
    chain_id: Option<u64>,
    contract: Option<Address>,
}

impl Accounts {
    /// Does not connect yet. With a network, clients on other chains are rejected.
    #[must_use]
    pub fn new(urls: Vec<String>, network: Option<NetworkRules>) -> Self {
        let (chain_id, contract) = network.map(|network| (network.chain_id, network.contract)).unzip();
        Self { urls, chain_id, contract }
    }

    /// The same, but only the clients on this chain are asked.
    #[must_use]
    pub fn on_chain(&self, chain_id: u64) -> Self {
        Self { chain_id: Some(chain_id), ..self.clone() }
    }

    /// Whether `account` signed `hash`.
    ///
    /// # Errors
    /// The last error, if all clients fail.
    pub async fn signed(&self, account: Address, hash: B256, signature: &[u8]) -> Result<bool, ChainError> {
        let mut last = no_client();
        for url in &self.urls {
            match self.ask_client(url, account, hash, signature).await {
                Ok(signed) => return Ok(signed),
                Err(error) => last = error,
            }
        }
        Err(last)
    }

    /// The first of these operators whose key the registry contract does not confirm. Without a network,
    /// that is the contract of the client's public chain; a private chain then has none to ask.
    ///
    /// # Errors
    /// The last error, if all clients fail.
    pub async fn unregistered(
        &self,
        keys: &[(OperatorId, Vec<u8>)],
    ) -> Result<Option<OperatorId>, ChainError> {
        let mut last = no_client();
        for url in &self.urls {
            match self.ask_registry(url, keys).await {
                Ok(found) => return Ok(found),
                Err(error) => last = error,
            }
        }
        Err(last)
    }

    async fn ask_registry(
        &self,
        url: &str,
        keys: &[(OperatorId, Vec<u8>)],
    ) -> Result<Option<OperatorId>, ChainError> {
        let rpc = self.open(url).await?;
        let contract = match self.contract {
            Some(contract) => Some(contract),
            None => public_contract(rpc.chain_id().await?),
        };
        let Some(contract) = contract else { return Ok(None) };
        for (id, text) in keys {
            if !rpc.is_operator_key(contract, *id, text).await? {
                return Ok(Some(*id));
            }
        }
        Ok(None)
    }

    /// The chain of the first client that is up now.
    pub async fn reachable_chain(&self) -> Option<u64> {
        for url in &self.urls {
            if let Ok(rpc) = self.open(url).await
                && rpc.block_number().await.is_ok_and(|number| number > 0)
                && let Ok(chain_id) = rpc.chain_id().await
            {
                return Some(chain_id);
            }
        }
        None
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

fn no_client() -> ChainError {
    ChainError::Url { url: "(no execution client URL)".to_owned() }
}

/// The registry contract of a public chain.
fn public_contract(chain_id: u64) -> Option<Address> {
    let mut networks = NetworkRules::builtin_names().filter_map(|name| NetworkRules::builtin(name).ok());
    networks.find(|network| network.chain_id == chain_id).map(|network| network.contract)
}
