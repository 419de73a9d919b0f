//! Slashing queries that trust no single beacon node: every node is asked, and matching responses are
//! counted.

use crate::http::call::Call;
use crate::http::error::CallError;
use crate::http::quoted::Quoted;
use crate::node::Node;
use crate::node::lookup::KEYS_PER_POST;
use crate::nodes::BeaconNodes;
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::time::{Instant, timeout_at};
use types::{Epoch, PresetName, PublicKeyBytes, ValidatorIndex};

/// Failures of this call do not lower a node's score.
const CALL: Call = Call::Stakes;

/// A validator that beacon nodes report as slashed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SaidSlashed {
    /// Its key.
    pub public_key: PublicKeyBytes,
    /// The slashing epoch, derived from the withdrawable epoch. With a very long exit queue it is too late,
    /// never early.
    pub epoch: Epoch,
    /// Nodes reporting exactly this.
    pub witnesses: usize,
}

impl BeaconNodes {
    /// Number of beacon nodes that must agree: two, or `beacon.agreement` if higher; one if only one is
    /// configured.
    #[must_use]
    pub fn witnesses_needed(&self) -> usize {
        self.agreement().max(2).min(self.all().len())
    }

    /// Returns the public keys of the validators that exist, once [`Self::witnesses_needed`] beacon nodes
    /// agree on them; `None` if they never do.
    pub async fn agreed_keys(
        &self,
        indices: &BTreeSet<ValidatorIndex>,
    ) -> Option<BTreeMap<ValidatorIndex, PublicKeyBytes>> {
        let (ids, needed) =
            (Vec::from_iter(indices.iter().map(|index| index.get())), self.witnesses_needed());
        let nodes = self.usable(CALL).ok().filter(|nodes| nodes.len() >= needed)?;
        let mut asking = FuturesUnordered::new();
        for node in &nodes {
            asking.push(self.records(node, &ids));
        }
        let mut answers = Vec::new();
        while let Some(answer) = asking.next().await {
            let Ok(records) = answer else { continue };
            let keys = records.iter().map(|one| (ValidatorIndex(one.index.0), one.validator.pubkey));
            let keys: BTreeMap<_, _> = keys.filter(|(index, _)| indices.contains(index)).collect();
            if answers.iter().filter(|earlier| **earlier == keys).count() + 1 >= needed {
                return Some(keys);
            }
            answers.push(keys);
        }
        None
    }

    /// Returns the validators reported as slashed, once per reported epoch; `None` if no beacon node
    /// responds.
    ///
    /// After `max_wait`, slow nodes are waited for only while too few have responded, or too few agree on a
    /// slashing.
    pub async fn said_slashed(
        &self,
        keys: &[PublicKeyBytes],
        max_wait: Duration,
    ) -> Option<Vec<SaidSlashed>> {
        let (nodes, preset) = (self.usable(CALL).ok()?, self.preset(CALL).ok()?);
        // `EPOCHS_PER_SLASHINGS_VECTOR`: how long a slashed validator's stake is locked.
        let locked = match preset {
            PresetName::Mainnet => 8_192,
            PresetName::Minimal => 64,
        };
        let (mut asking, end) = (FuturesUnordered::new(), Instant::now() + max_wait);
        for node in &nodes {
            asking.push(self.records(node, keys));
        }
        let (mut counts, mut answers, needed) = (BTreeMap::<_, usize>::new(), 0, self.witnesses_needed());
        loop {
            let is_open = answers < needed || counts.values().any(|witnesses| *witnesses < needed);
            let next = if is_open { Ok(asking.next().await) } else { timeout_at(end, asking.next()).await };
            let Ok(Some(answer)) = next else { break };
            let Ok(records) = answer else { continue };
            answers += 1;
            let slashed = records.into_iter().map(|one| one.validator).filter(|one| one.slashed);
            // A node that lists a validator twice still counts once.
            let said: BTreeMap<_, _> = slashed
                .map(|one| (one.pubkey, Epoch(one.withdrawable_epoch.0.saturating_sub(locked))))
                .collect();
            for key in keys {
                if let Some(epoch) = said.get(key) {
                    *counts.entry((*key, *epoch)).or_default() += 1;
                }
            }
        }
        let said = |((public_key, epoch), witnesses)| SaidSlashed { public_key, epoch, witnesses };
        (answers > 0).then(|| counts.into_iter().map(said).collect())
    }

    async fn records(&self, node: &Node, ids: &[impl ToString + Sync]) -> Result<Vec<RecordJson>, CallError> {
        let mut found = Vec::new();
        for batch in ids.chunks(KEYS_PER_POST) {
            let deadline = Instant::now() + self.budget(CALL).total;
            let records: Vec<RecordJson> = self.look_up(node, CALL, batch, deadline).await?;
            found.extend(records.into_iter().take(batch.len()));
        }
        Ok(found)
    }
}

#[derive(Deserialize)]
struct RecordJson {
    index: Quoted,
    validator: ValidatorJson,
}

#[derive(Deserialize)]
struct ValidatorJson {
    pubkey: PublicKeyBytes,
    slashed: bool,
    withdrawable_epoch: Quoted,
}
