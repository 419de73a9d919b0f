//! `GET /v1/rewards`: what validators earned against the ideal, and the same of the newest epoch as metrics.
//!
//! **Bound**: an answer has [`MAX_EPOCHS`] epochs at most, and takes no further one after [`WORK`].

pub(crate) mod sums;
pub(crate) mod table;

use std::cmp::Reverse;
use std::time::{Duration, Instant};

use axum::Json;
use prometheus_client::registry::Registry;
use schemars::JsonSchema;
use serde::Deserialize;
use types::{Address, Epoch};

use self::sums::{Rewards, Sums};
use crate::http::answer::Refusal;
use crate::http::node::Node;
use crate::http::params::Params;
use crate::http::values::AnyOf;
use crate::series::{by, gauge, signed_gauge, signed_gauges};
use crate::view::NodeView;

const MAX_EPOCHS: u64 = 256;
const USUAL_EPOCHS: u64 = 32;
/// Other answers wait for this one.
const WORK: Duration = Duration::from_millis(250);
/// Operators that the metrics name at most, the costliest first.
const NAMED: usize = 200;

/// Epochs after which the rewards of one are known: its attestations count until the next has ended.
pub const REWARDS_DELAY: u64 = 2;

/// Query parameters for rewards.
#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct RewardsQuery {
    /// The first epoch; by default the range is 32 epochs. A response that starts later is partial: request the earlier epochs again.
    from_epoch: Option<u64>,
    /// The last epoch; the default and the maximum is the current epoch minus two.
    to_epoch: Option<u64>,
    /// Only validators of these owners.
    owners: AnyOf<[u8; 20]>,
    /// Only validators that one of these operators runs.
    operators: AnyOf<u64>,
    /// Only validators with these indices.
    indices: AnyOf<u64>,
    /// Whether `validators` is filled.
    each_validator: bool,
}

impl Params for RewardsQuery {
    const HINT: &'static str = "parameters: from_epoch, to_epoch, owners, operators, indices and each_validator; lists are comma-separated";

    fn problem(&self) -> Option<String> {
        let is_reversed = self.from_epoch.zip(self.to_epoch).is_some_and(|(from, to)| from > to);
        is_reversed.then(|| "from_epoch must not be after to_epoch".to_owned())
    }
}

impl RewardsQuery {
    /// Whether the validators of this cluster may be meant.
    #[must_use]
    pub fn admits_cluster(&self, owner: Address, operators: &[u64]) -> bool {
        self.owners.admits(&owner.into_array()) && self.operators.admits_any(operators)
    }

    /// Whether this validator of such a cluster is meant.
    #[must_use]
    pub fn admits_validator(&self, index: u64) -> bool {
        self.indices.admits(&index)
    }

    /// Whether the sums of clusters are not enough for the answer.
    #[must_use]
    pub fn needs_validators(&self) -> bool {
        self.each_validator || !self.indices.0.is_empty()
    }

    /// Whether the answer lists validators.
    #[must_use]
    pub const fn lists_validators(&self) -> bool {
        self.each_validator
    }
}

pub(crate) async fn answer<V: NodeView>(
    node: Node<V>,
    query: RewardsQuery,
) -> Result<Json<Rewards>, Refusal> {
    let status = node.view.status().await;
    let now = status.slot.checked_div(status.slots_per_epoch);
    let Some(newest) = now.and_then(|now| now.checked_sub(REWARDS_DELAY)) else {
        return Ok(Json(Rewards::default()));
    };
    let to = query.to_epoch.map_or(newest, |to| to.min(newest));
    let from = query.from_epoch.unwrap_or(to.saturating_sub(USUAL_EPOCHS - 1));
    node.read(move |view| {
        let (began, mut parts) = (Instant::now(), Vec::new());
        for epoch in (from.max(to.saturating_sub(MAX_EPOCHS - 1))..=to).rev() {
            parts.push(view.rewards(Epoch(epoch), &query));
            if began.elapsed() >= WORK {
                break;
            }
        }
        Ok(Json(Rewards::joined(parts)))
    })
    .await
}

/// The amounts are left out while they are not known: a zero would say that nothing was lost.
pub(crate) fn register(registry: &mut Registry, newest: Option<(Epoch, Sums)>) {
    let Some((epoch, sums)) = newest else { return };
    gauge(registry, "rewards_epoch", "Latest epoch for which rewards were fetched", epoch.get());
    let help = "Whether the rewards of all validators are known for the latest rewards epoch";
    gauge(registry, "rewards_known", help, u64::from(sums.unknown == 0));
    let Some(mut gwei) = sums.gwei else { return };
    signed_gauge(registry, "rewards_earned_gwei", "Rewards earned in the latest rewards epoch", gwei.earned);
    signed_gauge(registry, "rewards_ideal_gwei", "Ideal rewards in the latest rewards epoch", gwei.ideal);
    let causes = std::mem::take(&mut gwei.lost_by_cause);
    signed_gauges(
        registry,
        "rewards_lost_gwei",
        "Rewards lost in the latest rewards epoch, by cause",
        by("cause", causes),
    );
    let payloads = gwei.missed_payloads_by_cause.iter().filter_map(|(cause, one)| Some((cause, one.gwei?)));
    let help = "Known execution payload value of missed blocks, not included in lost rewards";
    signed_gauges(registry, "rewards_missed_payloads_gwei", help, by("cause", payloads));
    let mut operators: Vec<_> = gwei.lost_by_operator.into_iter().collect();
    operators.sort_by_key(|(_, lost)| Reverse(*lost));
    operators.truncate(NAMED);
    let help = "Lost rewards that the duty ledger attributes to an operator";
    signed_gauges(registry, "rewards_lost_by_operator_gwei", help, by("operator", operators));
}
