//! Finds the operator that registered a key.

use contracts_abi::{RegistryEvent, topic};
use types::OperatorId;

use super::{ChainError, OperatorTerms, Proof, Registry};

impl Registry {
    /// The operator that registered exactly this key text, which is how a node finds itself.
    ///
    /// # Errors
    /// [`ChainError`]
    pub async fn operator_with_key(&self, text: &str) -> Result<Option<OperatorTerms>, ChainError> {
        let before = self.read_checkpoint(types::Address::ZERO, &[]).await?.operators;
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
