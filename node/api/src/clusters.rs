//! `GET /v1/clusters`: whether each cluster is funded, and whether its operators do their part.

use axum::Json;
use prometheus_client::registry::Registry;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::committees::Committee;
use crate::http::answer::Refusal;
use crate::http::node::Node;
use crate::http::params::Params;
use crate::http::values::{AnyOf, Value};
use crate::series::{count, gauge, gauges};
use crate::view::NodeView;

/// A cluster with less runway than this should be topped up.
pub const LOW_RUNWAY_DAYS: u64 = 30;
/// Clusters that the metrics name at most: those with the least runway.
const NAMED: usize = 200;

/// `GET /v1/clusters`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Clusters {
    /// Those of this node's validators, by owner and operators.
    pub clusters: Vec<Cluster>,
}

/// The validators of one owner with one set of operators. Amounts are decimal strings, in wei or the token's smallest unit.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Cluster {
    /// Its id on the contract, 0x-hex.
    pub cluster_id: String,
    /// Its owner, 0x-hex.
    pub owner: String,
    /// Its operators.
    pub operators: Vec<u64>,
    /// The id of their committee, 0x-hex.
    pub committee_id: String,
    /// How many validators it has.
    pub validators: usize,
    /// Whether it is liquidated.
    pub liquidated: bool,
    /// What it pays in, `ETH` or `SSV`; none while its funds are not known.
    pub asset: Option<String>,
    /// Its balance at `block`.
    pub balance: Option<String>,
    /// What it pays for each block.
    pub burn_rate: Option<String>,
    /// Whole days until anybody may liquidate it; none if it pays nothing, is liquidated, or its funds are not known.
    pub runway_days: Option<u64>,
    /// The block at which its funds were read.
    pub block: Option<u64>,
    /// Why the last attempt to read them failed.
    pub problem: Option<String>,
    /// Each operator's part in the committee's recent duties; none if there were no duties.
    pub committee: Option<Committee>,
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct ClustersQuery {
    /// Only those of these owners.
    owners: AnyOf<[u8; 20]>,
    /// Only those with one of these operators.
    operators: AnyOf<u64>,
}

impl Params for ClustersQuery {
    const HINT: &'static str = "there are owners and operators, lists separated by commas";
}

pub(crate) async fn answer<V: NodeView>(
    node: Node<V>,
    params: ClustersQuery,
) -> Result<Json<Clusters>, Refusal> {
    let recent = node.recent(node.view.status().await.slot).await?;
    let committees = &recent.committees.committees;
    let mut clusters = node.read(|view| Ok(view.clusters())).await?;
    clusters.retain(|one| {
        params.owners.admits_with(|| Value::read(&one.owner).ok())
            && params.operators.admits_any(&one.operators)
    });
    for cluster in &mut clusters {
        let place = committees.binary_search_by(|one| one.committee_id.cmp(&cluster.committee_id));
        cluster.committee = place.ok().and_then(|place| committees.get(place)).cloned();
    }
    Ok(Json(Clusters { clusters }))
}

pub(crate) fn register(registry: &mut Registry, all: &[Cluster]) {
    let mut paying: Vec<_> = all.iter().filter_map(|one| Some((one.runway_days?, one))).collect();
    paying.sort_by_key(|(days, _)| *days);
    let rows = paying.into_iter().take(NAMED).map(|(days, one)| {
        let operators: Vec<_> = one.operators.iter().map(u64::to_string).collect();
        (vec![("owner", one.owner.clone()), ("operators", operators.join(","))], days)
    });
    gauges(registry, "cluster_runway_days", "Whole days until anybody may liquidate a cluster", rows);
    let liquidated = count(all.iter().filter(|one| one.liquidated).count());
    gauge(registry, "clusters_liquidated", "Clusters that are liquidated", liquidated);
    let unread = count(all.iter().filter(|one| one.problem.is_some()).count());
    gauge(registry, "clusters_unread", "Clusters whose funds could not be read at the last attempt", unread);
}
