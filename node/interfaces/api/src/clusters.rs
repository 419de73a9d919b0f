//! `GET /v1/clusters`: whether each cluster is funded, and whether its operators do their part.

mod condition;

use std::collections::BTreeSet;

use axum::Json;
use health::committee::State;
use prometheus_client::registry::Registry;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use types::Open;
use types::status::PriorityTier;

pub use self::condition::ClusterCondition;
use crate::committees::Committee;
use crate::http::answer::Result;
use crate::http::node::Node;
use crate::http::params::Params;
use crate::http::values::{AnyOf, Value};
use crate::owners::{self, Owner};
use crate::series::{count, gauge, gauges};
use crate::view::NodeView;

/// A cluster with less runway than this should be topped up.
pub const LOW_RUNWAY_DAYS: u64 = 30;
/// Most clusters named in the metrics: those with the least runway, with established ones that run low first.
const MAX_NAMED: usize = 200;

/// `GET /v1/clusters`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Clusters {
    /// The clusters of this node's validators, sorted by owner and operators.
    pub clusters: Vec<Cluster>,
    /// The 100 owners that cost this node the most, the costliest first. The parameter `operators` does not
    /// narrow them.
    pub owners: Vec<Owner>,
}

/// The validators of one owner with one set of operators. Amounts are decimal strings, in wei or the token's
/// smallest unit.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Cluster {
    /// The cluster id on the contract, 0x-hex.
    pub cluster_id: String,
    /// The owner, 0x-hex.
    pub owner: String,
    /// The operator ids.
    pub operators: Vec<u64>,
    /// The committee id, 0x-hex.
    pub committee_id: String,
    /// Whether somebody has to look at the cluster.
    pub condition: ClusterCondition,
    /// What is the matter, for people. The wording may change.
    pub problems: Vec<String>,
    /// The number of validators.
    pub validators: usize,
    /// How many of them are behind the cause `duties_not_included`.
    pub not_included: usize,
    /// Whether the cluster is liquidated.
    pub liquidated: bool,
    /// The order in which the node serves the cluster: `established`, `unproven` (new or failing) or `last`
    /// (`operator.serve_last`); null at an observer.
    pub rank: Option<Open<PriorityTier>>,
    /// The cluster's currency, `ETH` or `SSV`; null while its funds are unknown.
    pub asset: Option<String>,
    /// The balance at `block`.
    pub balance: Option<String>,
    /// The effective balance that the contract charges for, in ETH; null if the contract does not report it.
    pub effective_balance: Option<u64>,
    /// The effective balance after pending deposits and consolidations, which the oracles will report, in
    /// ETH; null until fetched.
    pub expected_effective_balance: Option<u64>,
    /// Fees per block, at the larger of `effective_balance` and `expected_effective_balance`.
    pub burn_rate: Option<String>,
    /// Whole days until the cluster can be liquidated at `burn_rate`; null if it pays no fees, is liquidated,
    /// or its funds are unknown.
    pub runway_days: Option<u64>,
    /// Some stake of the cluster is not known or not deposited yet. So the runways may be shorter, and
    /// `expected_effective_balance` and `burn_rate` higher.
    pub is_upper_bound: bool,
    /// The runway at `effective_balance` alone, as the contract sees it until the next oracle report.
    pub contract_runway_days: Option<u64>,
    /// Fee increases that the cluster's operators have declared.
    pub declared_fees: Vec<DeclaredFee>,
    /// `runway_days` if the declared fees applied from now on; null if there are none.
    pub runway_days_at_declared_fees: Option<u64>,
    /// The fee recipient, 0x-hex.
    pub fee_recipient: String,
    /// The block at which the funds were read.
    pub block: Option<u64>,
    /// Why the last attempt to read the funds failed.
    pub problem: Option<String>,
    /// Why the last beacon node query failed. The runway may then be much shorter than shown.
    pub stake_problem: Option<String>,
    /// The committee's health, and each operator's participation in its recent duties; null without an active
    /// validator or duties.
    pub committee: Option<Committee>,
}

impl Cluster {
    /// Whether the cluster is served after established ones. Anybody can register hundreds of such, so short
    /// lists put them last.
    #[must_use]
    pub fn is_behind(&self) -> bool {
        self.rank.as_ref().is_some_and(|rank| *rank != PriorityTier::Established)
    }

    /// The effective balance that the oracles have still to report, in ETH.
    #[must_use]
    pub fn unreported_ether(&self) -> Option<u64> {
        Some(self.expected_effective_balance?.saturating_sub(self.effective_balance?))
    }
}

/// A higher fee that an operator has declared, and not executed yet.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct DeclaredFee {
    /// The operator id.
    pub operator: u64,
    /// The fee per block for a validator of 32 ETH.
    pub fee: String,
    /// The start of the execution window, in Unix seconds.
    pub from: u64,
    /// The end of the execution window, in Unix seconds.
    pub until: u64,
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct ClustersQuery {
    /// Only clusters of these owners.
    owners: AnyOf<[u8; 20]>,
    /// Only clusters with one of these operators.
    operators: AnyOf<u64>,
}

impl Params for ClustersQuery {
    const HINT: &'static str = "parameters: owners and operators, as comma-separated lists";
}

pub(crate) async fn answer<V: NodeView>(node: Node<V>, params: ClustersQuery) -> Result<Json<Clusters>> {
    let committees = node.committees().await?.committees;
    let (mut clusters, mut owners) = node.read(|view| Ok((view.clusters(), view.owners()))).await?;
    owners.retain(|one| params.owners.admits_with(|| Value::read(&one.owner).ok()));
    clusters.retain(|one| {
        params.owners.admits_with(|| Value::read(&one.owner).ok())
            && params.operators.admits_any(&one.operators)
    });
    let verdicts = node.view.committees();
    let idle = verdicts.iter().filter(|one| one.health.state == State::Idle);
    let idle: BTreeSet<_> = idle.map(|one| one.id.to_string()).collect();
    for cluster in &mut clusters {
        let place = committees.binary_search_by(|one| one.committee_id.cmp(&cluster.committee_id));
        cluster.committee = place.ok().and_then(|place| committees.get(place)).cloned();
        cluster.judge(idle.contains(&cluster.committee_id));
    }
    Ok(Json(Clusters { clusters, owners: owners::costliest(owners, owners::MAX_LISTED) }))
}

pub(crate) fn register(registry: &mut Registry, all: &[Cluster]) {
    let mut paying: Vec<_> = all.iter().filter_map(|one| Some((one.runway_days?, one))).collect();
    paying.sort_by_key(|(days, one)| (*days >= LOW_RUNWAY_DAYS, one.is_behind(), *days));
    paying.truncate(MAX_NAMED);
    let labels = |one: &Cluster| {
        let operators: Vec<_> = one.operators.iter().map(u64::to_string).collect();
        vec![("owner", one.owner.clone()), ("operators", operators.join(","))]
    };
    let rows = paying.iter().filter_map(|(_, one)| Some((labels(one), one.unreported_ether()?)));
    let help = "Current or pending effective balance of a cluster that the contract does not charge for yet";
    gauges(registry, "cluster_unreported_ether", help, rows);
    let rows = paying.iter().map(|(days, one)| (labels(one), *days));
    gauges(registry, "cluster_runway_days", "Whole days until a cluster can be liquidated", rows);
    let liquidated = count(all.iter().filter(|one| one.liquidated).count());
    gauge(registry, "clusters_liquidated", "Liquidated clusters", liquidated);
    let unread = count(all.iter().filter(|one| one.problem.is_some() || one.stake_problem.is_some()).count());
    let help = "Clusters whose funds or effective balance could not be read at the last attempt";
    gauge(registry, "clusters_unread", help, unread);
}
