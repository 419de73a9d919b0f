//! `GET /v1/operators`: every operator on the contract, its terms, and what this node has heard of it.

use axum::Json;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::http::answer::Refusal;
use crate::http::node::Node;
use crate::http::params::Params;
use crate::http::values::AnyOf;
use crate::view::NodeView;

/// `GET /v1/operators`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Operators {
    /// The current slot.
    pub slot: u64,
    /// Slots of an epoch.
    pub slots_per_epoch: u64,
    /// By id.
    pub operators: Vec<Operator>,
}

/// One operator.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Operator {
    /// Its id.
    pub id: u64,
    /// The account that registered it, 0x-hex.
    pub owner: String,
    /// Its validators in clusters that are not liquidated.
    pub validators: usize,
    /// Its fee for a validator and block: a decimal string, in wei or the token's smallest unit. None until it is read.
    pub fee: Option<String>,
    /// What that fee is paid in, `ETH` or `SSV`.
    pub asset: Option<String>,
    /// Whether only whitelisted owners may use it.
    pub is_private: Option<bool>,
    /// The block at which fee and privacy were read.
    pub block: Option<u64>,
    /// The newest slot that it was heard about. A node hears its own subnets only, and an operator without duties says nothing.
    pub last_heard_slot: Option<u64>,
    /// Its duties in this node's committees in the last 64 slots.
    pub duties: u64,
    /// Those in which it was heard.
    pub took_part: u64,
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct OperatorsQuery {
    /// Only these operators.
    ids: AnyOf<u64>,
}

impl Params for OperatorsQuery {
    const HINT: &'static str = "there is ids, numbers separated by commas";
}

pub(crate) async fn answer<V: NodeView>(
    node: Node<V>,
    params: OperatorsQuery,
) -> Result<Json<Operators>, Refusal> {
    let status = node.view.status().await;
    let recent = node.recent(status.slot).await?;
    let mut operators = node.read(|view| Ok(view.operators())).await?;
    operators.retain(|one| params.ids.admits(&one.id));
    for member in recent.committees.committees.iter().flat_map(|committee| &committee.operators) {
        let place = operators.binary_search_by_key(&member.operator, |one| one.id);
        if let Some(one) = place.ok().and_then(|place| operators.get_mut(place)) {
            one.duties = one.duties.saturating_add(member.duties);
            one.took_part = one.took_part.saturating_add(member.took_part);
            one.last_heard_slot = one.last_heard_slot.max(member.last_slot);
        }
    }
    Ok(Json(Operators { slot: status.slot, slots_per_epoch: status.slots_per_epoch, operators }))
}
