//! A node with a restored or new signing history takes over from a copy of the operator that may still be signing.
//!
//! The floor of the moment when the shares were armed is not enough: the other copy may have been stopped only after that. So the floor follows
//! the present until the search for another copy has ended.

use std::sync::Arc;
use std::time::Duration;

use operator::{Armory, Overview};
use tokio::task::spawn_blocking;
use types::ChainRules;
use vault::Vault;

/// A takeover that is not finished.
pub(crate) struct Takeover {
    vault: Arc<Vault>,
    armory: Arc<Armory>,
    slot: Duration,
}

impl Takeover {
    /// Raises the marks of a provisional history to the present; `None` for a complete one. Call before any duty can begin.
    pub(crate) async fn begin(
        vault: Arc<Vault>,
        armory: Arc<Armory>,
        chain: &ChainRules,
    ) -> anyhow::Result<Option<Self>> {
        let asked = Arc::clone(&vault);
        if !spawn_blocking(move || asked.is_provisional()).await?? {
            return Ok(None);
        }
        let takeover = Self { vault, armory, slot: Duration::from_millis(chain.network.slot_millis()) };
        while let Err(error) = takeover.raise().await {
            tracing::warn!("duties wait until the signing history can be raised to the present: {error:#}");
            tokio::time::sleep(takeover.slot).await;
        }
        Ok(Some(takeover))
    }

    /// Keeps the marks at the present until the node knows that it is alone. After an error the node must not go on to its duties.
    pub(crate) async fn finish(self, overview: &Overview) -> anyhow::Result<()> {
        while overview.status().searching.is_some() {
            self.raise().await?;
            tokio::time::sleep(self.slot / 4).await;
        }
        Ok(spawn_blocking(move || self.vault.confirm_restore()).await??)
    }

    async fn raise(&self) -> anyhow::Result<()> {
        let armory = Arc::clone(&self.armory);
        spawn_blocking(move || armory.raise_to_present()).await?.map_err(anyhow::Error::from_boxed)
    }
}
