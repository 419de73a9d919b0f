//! A node with a restored, new or long unused signing history takes over from another instance that may still
//! be signing.
//!
//! The watermarks set when the shares were armed are not enough: the other instance may have been stopped
//! later. So they follow the present until the duplicate instance search has ended.

use std::sync::Arc;

use anyhow::Context;
use common::time::{unix_millis, unix_seconds};
use operator::{Overview, ShareLoader};
use tokio::task::spawn_blocking;
use types::ChainRules;
use types::rules::Timetable;
use vault::{HistoryBackup, Vault, interchange};

/// After this much silence, the operator may have run elsewhere. Even with one validator, it speaks at
/// least every 13 minutes.
const LONG_ABSENCE_MILLIS: u64 = 15 * 60 * 1_000;

const PAUSED: &str =
    "duties are paused until the slashing protection watermarks can be raised to the current slot";

/// Checks an imported history. Call before shares are armed.
pub(crate) async fn prepare(vault: &Arc<Vault>) -> anyhow::Result<()> {
    let vault = Arc::clone(vault);
    spawn_blocking(move || refuse_future_import(&vault)).await?
}

/// An import before the first start may not have known the chain's time. Importing the same watermarks again
/// checks them and changes nothing.
fn refuse_future_import(vault: &Vault) -> anyhow::Result<()> {
    let db = vault.slashing_db();
    if vault.last_consensus_slot()?.is_none()
        && interchange::share_reports(db)?.iter().all(|share| share.validator.is_none())
    {
        interchange::import(db, &interchange::export(db)?, unix_seconds())
            .context("imported slashing protection data is future-dated and would block signing: check the clock; if it is right, move history.redb aside and import a valid interchange file")?;
    }
    Ok(())
}

/// A takeover that is not finished.
#[derive(Clone)]
pub(crate) struct Takeover {
    vault: Arc<Vault>,
    armer: Arc<ShareLoader>,
    times: Timetable,
}

impl Takeover {
    /// Raises the watermarks of a provisional or long unused history to the present; `None` for any other.
    /// Call before any duty can begin.
    pub(crate) async fn begin(
        vault: Arc<Vault>,
        armer: Arc<ShareLoader>,
        chain: &ChainRules,
    ) -> anyhow::Result<Option<Self>> {
        let asked = Arc::clone(&vault);
        // Ignore records from a clock far ahead: their real age is unknown.
        let reach = chain.slot_at(unix_millis().saturating_add(LONG_ABSENCE_MILLIS)).unwrap_or_default();
        let (is_provisional, spoken) = spawn_blocking(move || {
            anyhow::Ok((asked.may_have_run_elsewhere()?, asked.last_consensus_slot_up_to(reach)?))
        })
        .await??;
        let silent_for = unix_millis().saturating_sub(chain.slot_start_millis(spoken.unwrap_or_default()));
        if !is_provisional && silent_for < LONG_ABSENCE_MILLIS {
            return Ok(None);
        }
        let takeover = Self { vault, armer, times: chain.network.times() };
        while let Err(error) = takeover.raise().await {
            tracing::warn!("{PAUSED}: {error:#}");
            tokio::time::sleep(takeover.times.slot()).await;
        }
        Ok(Some(takeover))
    }

    /// Keeps the watermarks at the present until the node knows that it is alone. While they cannot be
    /// raised, as without a beacon node, the search does not end. After an error the node must not go on to
    /// its duties.
    pub(crate) async fn finish(self, overview: &Overview) -> anyhow::Result<()> {
        let mut was_paused = false;
        while overview.status().searching.is_some() {
            let failure = self.raise().await.err();
            overview.hold_duplicate_search(failure.is_some());
            if let (Some(error), false) = (&failure, was_paused) {
                tracing::warn!("{PAUSED}: {error:#}");
            }
            was_paused = failure.is_some();
            tokio::time::sleep(self.times.takeover_poll()).await;
        }
        overview.hold_duplicate_search(false);
        Ok(spawn_blocking(move || self.vault.confirm_restore()).await??)
    }

    /// Called if a duplicate instance appears after all, as other clients ignore the search. It still signs,
    /// so mark this history as restored.
    pub(crate) async fn abandon(self) {
        let reset =
            move || HistoryBackup::from_db(self.vault.slashing_db())?.restore(self.vault.slashing_db());
        if let Ok(Err(error)) = spawn_blocking(reset).await {
            tracing::error!(%error, "cannot mark the slashing protection database as restored: wait two epochs between stopping the other instance and starting this node");
        }
    }

    async fn raise(&self) -> anyhow::Result<()> {
        let armer = Arc::clone(&self.armer);
        spawn_blocking(move || armer.raise_watermarks_to_now()).await?.map_err(anyhow::Error::from_boxed)
    }
}

#[cfg(test)]
mod tests {
    use operator::{JustifiedEpoch, SlotClock};
    use store::HistoryDb;
    use test_support::rules::{chain_rules, mainnet};
    use types::{CommitteeId, Root, RunnerRole};

    use super::*;

    fn chain() -> Arc<ChainRules> {
        Arc::new(chain_rules(mainnet(), 0, Root::repeat_byte(1), &[1, 2, 3, 4, 5], &[]))
    }

    #[tokio::test]
    async fn a_long_silence_or_an_abandoned_takeover_makes_the_next_start_a_takeover() {
        let (dir, chain) = (tempfile::tempdir().unwrap(), chain());
        let vault = Arc::new(Vault::open(HistoryDb::open(dir.path()).unwrap(), Arc::clone(&chain)).unwrap());
        let clock = SlotClock::new(Arc::clone(&chain));
        let now = clock.slot();
        let armer = Arc::new(ShareLoader::new(
            Arc::clone(&vault),
            clock,
            JustifiedEpoch::default(),
            operator::BeaconTimes::default,
        ));
        let start = async || Takeover::begin(Arc::clone(&vault), Arc::clone(&armer), &chain).await.unwrap();
        let speak =
            |slot| vault.begin_consensus(&[(CommitteeId([1; 32]), RunnerRole::Committee)], slot).unwrap();

        speak(now.saturating_sub(80));
        let takeover = start().await.expect("it was silent for 16 minutes");
        speak(now);
        assert!(start().await.is_none(), "an ordinary restart");
        takeover.abandon().await;
        assert!(start().await.is_some());
    }
}
