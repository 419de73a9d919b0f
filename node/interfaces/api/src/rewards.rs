//! `GET /v1/rewards`: what validators earned against the ideal, and metrics for the newest epoch.
//!
//! **Bound**: a response has at most [`MAX_EPOCHS`] epoch rows, and adds no epoch or day after [`WORK`].

use std::cmp::Reverse;
use std::time::Instant;

use api_client::ErrorCode;
use axum::Json;
use axum::http::StatusCode;
use prometheus_client::registry::Registry;
use rewards::{Day, Filter, MAX_EPOCHS, Part, REWARDS_DELAY, Range, Rewards, State, Sums, Tally, WORK};
use schemars::JsonSchema;
use serde::Deserialize;
use types::{Address, Epoch};

use crate::http::answer::{Refusal, Result};
use crate::http::node::Node;
use crate::http::params::Params;
use crate::http::values::{AnyOf, One, Value};
use crate::series::{by, gauge, gauges, signed_gauge, signed_gauges};
use crate::view::NodeView;

const WEI_PER_GWEI: u128 = 1_000_000_000;
/// Most operators named in the metrics, the costliest first.
const MAX_NAMED: usize = 200;

impl Value for Day {
    fn pattern() -> String {
        "[2-9][0-9]{3}-(0[1-9]|1[0-2])-(0[1-9]|[12][0-9]|3[01])".to_owned()
    }

    fn read(text: &str) -> Result<Self, String> {
        text.parse()
    }
}

/// Query parameters for rewards.
#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct RewardsQuery {
    /// The first epoch; by default the range is 32 epochs, or with `by_day` all that have a record. A
    /// response that starts later is partial: request the earlier epochs again.
    from_epoch: Option<u64>,
    /// The last epoch; the default and the maximum is the current epoch minus two.
    to_epoch: Option<u64>,
    /// The first day in UTC, as `YYYY-MM-DD`.
    from_day: Option<One<Day>>,
    /// The last day in UTC.
    to_day: Option<One<Day>>,
    /// Whether `days` is filled instead of `epochs`. Sums by day are kept for years.
    by_day: bool,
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
    const HINT: &'static str = "parameters: from_epoch, to_epoch, from_day, to_day, by_day, owners, operators, indices and each_validator; lists are comma-separated";

    fn problem(&self) -> Option<String> {
        self.range().problem().map(str::to_owned)
    }
}

impl RewardsQuery {
    /// The requested epochs.
    #[must_use]
    pub fn range(&self) -> Range {
        let [from_day, to_day] = [&self.from_day, &self.to_day].map(|day| day.as_ref().map(|day| day.0));
        Range { from_epoch: self.from_epoch, to_epoch: self.to_epoch, from_day, to_day, by_day: self.by_day }
    }

    /// The validator filter.
    #[must_use]
    pub fn filter(&self) -> Filter {
        Filter {
            owners: self.owners.0.iter().map(|owner| Address::from(*owner)).collect(),
            operators: self.operators.0.iter().copied().collect(),
            indices: self.indices.0.iter().copied().collect(),
            each_validator: self.each_validator,
        }
    }
}

pub(crate) async fn answer<V: NodeView>(node: Node<V>, query: RewardsQuery) -> Result<Json<Rewards>> {
    let (slot, slots_per_epoch) = node.view.present().await;
    let now = slot.checked_div(slots_per_epoch);
    let Some(newest) = now.and_then(|now| now.checked_sub(REWARDS_DELAY)) else {
        return Ok(Json(Rewards::default()));
    };
    node.read(move |view| {
        if let Some(books) = view.books() {
            return books.answer(newest, &query.range(), &query.filter()).map(Json).map_err(|error| {
                let why = format!("cannot read the rewards directory: {error}; check the data directory");
                Refusal::new(StatusCode::INTERNAL_SERVER_ERROR, ErrorCode::StorageFailed, why)
            });
        }
        let ((from, to), began, mut parts) = (query.range().epochs(newest), Instant::now(), Vec::new());
        for epoch in (from.max(to.saturating_sub(MAX_EPOCHS - 1))..=to).rev() {
            parts.push(view.rewards(Epoch(epoch), &query));
            if began.elapsed() >= WORK {
                break;
            }
        }
        let all = Rewards::joined(parts);
        let rest_to_epoch =
            all.span().and_then(|(first, _)| first.checked_sub(1)).filter(|rest| *rest >= from);
        Ok(Json(Rewards { rest_to_epoch, ..all }))
    })
    .await
}

/// Registers the metrics. Unknown amounts are omitted: 0 would say that nothing was lost.
pub(crate) fn register(registry: &mut Registry, newest: Option<(Epoch, Sums)>) {
    let Some((epoch, sums)) = newest else { return };
    gauge(registry, "rewards_epoch", "Latest epoch for which rewards were fetched", epoch.get());
    let is_known = u64::from(sums.state() == State::Known);
    let help = "Whether the rewards and payments of all validators are known for the latest rewards epoch, and agree with the balances";
    gauge(registry, "rewards_known", help, is_known);
    gauge(registry, "rewards_checked", help, is_known);
    let parts = |count: fn(Tally) -> u64| {
        by("part", Part::ALL.map(|part| (part.name(), count(sums.parts.get(part)))))
    };
    let help = "Validators whose part of the latest rewards epoch was not checked against a balance";
    gauges(registry, "rewards_unchecked_validators", help, parts(|tally| tally.unchecked));
    let help = "Validators whose part of the latest rewards epoch is unknown, and in no amount";
    gauges(registry, "rewards_unknown_validators", help, parts(|tally| tally.unknown));
    if let Some(wei) = sums.received() {
        let help = "Fees and MEV that arrived at the fee recipients for blocks of the latest rewards epoch";
        gauge(
            registry,
            "rewards_received_gwei",
            help,
            u64::try_from(wei.0 / WEI_PER_GWEI).unwrap_or(u64::MAX),
        );
    }
    let has_whole = !sums.has_only_unknown();
    let Some(mut gwei) = sums.gwei.filter(|_| has_whole) else { return };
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
    let help = "Known value of payloads that are not in the chain, with or without their blocks, not included in lost rewards";
    signed_gauges(registry, "rewards_missed_payloads_gwei", help, by("cause", payloads));
    let mut operators: Vec<_> = gwei.lost_by_operator.into_iter().collect();
    operators.sort_by_key(|(_, lost)| Reverse(*lost));
    operators.truncate(MAX_NAMED);
    let help = "Lost rewards that the duty ledger attributes to an operator";
    signed_gauges(registry, "rewards_lost_by_operator_gwei", help, by("operator", operators));
}
