//! Finds the operator that registered a key, and verifies keys against the contract.

use alloy_primitives::{Address, U256};
use contracts_abi::{RegistryEvent, operator_key, topic};
use types::OperatorId;

use super::history::RegisteredOperator;
use super::rpc::Rpc;
use super::{ChainError, OperatorTerms, Proof, Registry};

impl Rpc {
    /// Whether operator `id` registered exactly this key text with `contract`.
    pub(super) async fn is_operator_key(
        &self,
        contract: Address,
        id: OperatorId,
        text: &[u8],
    ) -> Result<bool, ChainError> {
        let registered = self.storage(contract, operator_key::id_slot(text)).await?;
        Ok(!registered.is_zero() && registered == U256::from(id.get()))
    }
}

impl Registry {
    /// Fails unless the contract confirms an operator that a checkpoint lists.
    pub(super) async fn verify_operator(&self, operator: &RegisteredOperator) -> Result<(), ChainError> {
        let id = operator.id;
        if !self.rpc.is_operator_key(self.address, id, operator.text.as_bytes()).await? {
            return Err(ChainError::UnverifiedKey { id });
        }
        // The contract keeps the key of a removed operator.
        if self.operator_terms(id).await?.is_removed {
            return Err(ChainError::RemovedOperator { id });
        }
        Ok(())
    }

    /// The operator that registered exactly this key text, which is how a node finds itself.
    ///
    /// # Errors
    /// [`ChainError`]
    pub async fn operator_with_key(&self, text: &str) -> Result<Option<OperatorTerms>, ChainError> {
        let before = self.read_checkpoint(Address::ZERO, &[]).await?.operators;
        if let Some(operator) = before.iter().find(|operator| operator.public_text == text.as_bytes()) {
            return self.operator_terms(OperatorId(operator.id)).await.map(Some);
        }
        let added = self.logs(&vec![topic("OperatorAdded").into_iter().collect()], Proof::None).await?;
        for log in added.logs {
            if let Some(RegistryEvent::OperatorAdded { operator_id, public_key, .. }) =
                super::eth::event(&log)
                && public_key[..] == *text.as_bytes()
            {
                return self.operator_terms(OperatorId(operator_id)).await.map(Some);
            }
        }
        Ok(None)
    }
}
