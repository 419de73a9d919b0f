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
    /// The effective balance that the contract charges for, in ETH; none if it does not tell.
    pub effective_balance: Option<u64>,
    /// What the oracles will report once the beacon chain's deposits and consolidations are through, in ETH; none until that was read.
    pub expected_effective_balance: Option<u64>,
    /// What it pays for each block, at the larger of those two.
    pub burn_rate: Option<String>,
    /// Whole days until anybody may liquidate it at that rate; none if it pays nothing, is liquidated, or its funds are not known.
    pub runway_days: Option<u64>,
    /// The same at `effective_balance` alone, as the contract has it until the oracles' next report.
    pub contract_runway_days: Option<u64>,
    /// The higher fees that its operators have declared.
    #[serde(default)]
    pub declared_fees: Vec<DeclaredFee>,
    /// `runway_days` if those applied from now on; none without any.
    pub runway_days_at_declared_fees: Option<u64>,
    /// Where the fees of its blocks go, 0x-hex.
    #[serde(default)]
    pub fee_recipient: String,
    /// The block at which its funds were read.
    pub block: Option<u64>,
    /// Why the last attempt to read them failed.
    pub problem: Option<String>,
    /// Why the beacon chain could not be asked at the last attempt. The runway may then be much shorter.
    pub stake_problem: Option<String>,
    /// Each operator's part in the committee's recent duties; none if there were no duties.
    pub committee: Option<Committee>,
}

impl Cluster {
    /// The effective balance that the oracles have still to report, in ETH.
    #[must_use]
    pub fn unreported_ether(&self) -> Option<u64> {
        Some(self.expected_effective_balance?.saturating_sub(self.effective_balance?))
    }
}

/// A higher fee that an operator has declared, and not executed yet.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct DeclaredFee {
    /// Who.
    pub operator: u64,
    /// For a block and a validator of 32 ETH.
    pub fee: String,
    /// From when it can be executed, in Unix seconds.
    pub from: u64,
    /// Until when.
    pub until: u64,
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
    paying.truncate(NAMED);
    let labels = |one: &Cluster| {
        let operators: Vec<_> = one.operators.iter().map(u64::to_string).collect();
        vec![("owner", one.owner.clone()), ("operators", operators.join(","))]
    };
    let rows = paying.iter().filter_map(|(_, one)| Some((labels(one), one.unreported_ether()?)));
    let help =
        "Effective balance that a cluster has or will have, and that the contract does not charge for yet";
    gauges(registry, "cluster_unreported_ether", help, rows);
    let rows = paying.iter().map(|(days, one)| (labels(one), *days));
    gauges(registry, "cluster_runway_days", "Whole days until anybody may liquidate a cluster", rows);
    let liquidated = count(all.iter().filter(|one| one.liquidated).count());
    gauge(registry, "clusters_liquidated", "Clusters that are liquidated", liquidated);
    let unread = count(all.iter().filter(|one| one.problem.is_some() || one.stake_problem.is_some()).count());
    let help = "Clusters whose funds or effective balance could not be read at the last attempt";
    gauge(registry, "clusters_unread", help, unread);
}
