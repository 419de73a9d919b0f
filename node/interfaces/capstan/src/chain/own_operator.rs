//! Finds the operator that a configuration belongs to.

use daemon::config::NodeConfig;
use daemon::keys::operator_key;
use daemon::setup::operator_public_key;
use staking::chain::Registry;
use types::OperatorId;

use super::args::ChainArgs;
use crate::exit::usage;
use crate::output::Output;

impl ChainArgs {
    /// The operator that `--id` names, or else the one that has registered the configuration's key.
    pub(crate) async fn operator(
        &self,
        given: Option<OperatorId>,
        registry: &Registry,
        out: Output,
    ) -> anyhow::Result<OperatorId> {
        if let Some(id) = given {
            return Ok(id);
        }
        let key = self.configuration()?.map(|config| key_text(&config, out)).transpose()?.flatten();
        let unnamed = "no operator specified: pass --id, or the --config of the operator's node";
        operator_with_key(registry, &key.ok_or_else(|| usage(unnamed))?).await
    }
}

/// The operator that has registered this public key.
pub(crate) async fn operator_with_key(registry: &Registry, text: &str) -> anyhow::Result<OperatorId> {
    let unregistered = "the operator key is not registered: run `capstan operator register`, or pass --id";
    Ok(Box::pin(registry.operator_with_key(text)).await?.ok_or_else(|| usage(unregistered))?.id)
}

/// The public key as it is registered. A key file that states it is not decrypted, so no password is needed.
fn key_text(config: &NodeConfig, out: Output) -> anyhow::Result<Option<String>> {
    let file = config.operator.key_file.as_deref().map(operator_key::parse).transpose()?;
    let key = match file.and_then(|file| file.public_key()) {
        Some(stated) => Some(stated),
        None => operator_public_key(config, out)?,
    };
    Ok(key.map(|key| key.to_base64()))
}
