//! What each owner costs this node: part of `GET /v1/clusters`, and of the metrics.

use std::cmp::Reverse;

use prometheus_client::registry::Registry;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::series::gauges;

/// Owners per response.
pub(crate) const MAX_LISTED: usize = 100;
/// Owners that each metric names.
const MAX_NAMED: usize = 10;

/// What an owner has with this operator, and what that has cost in the last 64 slots.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Owner {
    /// The owner, 0x-hex.
    pub owner: String,
    /// Whether `operator.serve_last` puts the owner's clusters behind all others.
    pub is_served_last: bool,
    /// The number of validators.
    pub validators: u64,
    /// Validators whose share this operator cannot use.
    pub unusable_shares: u64,
    /// The number of clusters.
    pub clusters: u64,
    /// Clusters of the rank `established`.
    pub established_clusters: u64,
    /// The subnets that the clusters are on.
    pub subnets: u64,
    /// Scheduled duties, including those of aggregators that were not selected.
    pub duties: u64,
    /// Attestations and sync committee messages that were not submitted by the end of the next slot.
    pub failed_attestations: u64,
    /// Messages that this node signed. Owners that share a committee divide its messages as they do its
    /// duties.
    pub messages_sent: u64,
    /// Messages accepted from the other operators.
    pub messages_received: u64,
    /// The time spent signing and validating those messages, in milliseconds.
    pub message_ms: u64,
    /// Registrations, removals, exits, liquidations, reactivations and new fee recipients that concern this
    /// operator.
    pub contract_events: u64,
}

/// The `count` owners that cost the most time. A contract event counts as 1 ms, about the time to verify a
/// registration.
pub(crate) fn costliest(mut all: Vec<Owner>, count: usize) -> Vec<Owner> {
    all.sort_by_key(|one| Reverse((one.message_ms.saturating_add(one.contract_events), one.validators)));
    all.truncate(count);
    all
}

pub(crate) fn register(registry: &mut Registry, all: Vec<Owner>) {
    let rows = costliest(all, MAX_NAMED).into_iter().flat_map(|one| {
        let costs = [
            ("validators", one.validators),
            ("clusters", one.clusters),
            ("duties", one.duties),
            ("failed_attestations", one.failed_attestations),
            ("messages", one.messages_sent.saturating_add(one.messages_received)),
            ("message_ms", one.message_ms),
            ("contract_events", one.contract_events),
        ];
        costs.map(|(kind, value)| (vec![("owner", one.owner.clone()), ("kind", kind.to_owned())], value))
    });
    let help = "What the ten costliest owners have with this operator, and have cost it in the last 64 slots";
    gauges(registry, "owner_cost", help, rows);
}

#[cfg(test)]
mod tests {
    use prometheus_client::encoding::text::encode;

    use super::*;

    #[test]
    fn of_a_thousand_owners_the_metric_names_the_ten_costliest() {
        let owner =
            |number: u64| Owner { owner: format!("0x{number}"), message_ms: number, ..Owner::default() };
        let looping = Owner { contract_events: 5_000, ..owner(0) };
        let (mut registry, mut text) = (Registry::default(), String::new());
        register(&mut registry, (1..1_000).map(owner).chain([looping]).collect());
        encode(&mut text, &registry).unwrap();
        assert_eq!(text.matches("kind=\"message_ms\"").count(), MAX_NAMED);
        assert!(text.contains("owner_cost{owner=\"0x0\",kind=\"contract_events\"} 5000"), "{text}");
        assert!(text.contains("\"0x991\"") && !text.contains("\"0x990\""), "{text}");
    }
}
