//! `GET /v1/operators`: every operator on the contract, its terms, and what this node has heard of it.

use api_client::Operators;
use axum::Json;
use schemars::JsonSchema;
use serde::Deserialize;

use crate::http::answer::Result;
use crate::http::node::Node;
use crate::http::params::Params;
use crate::http::values::AnyOf;
use crate::view::NodeView;

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct OperatorsQuery {
    /// Only these operators.
    ids: AnyOf<u64>,
}

impl Params for OperatorsQuery {
    const HINT: &'static str = "parameter: ids, as comma-separated numbers";
}

pub(crate) async fn answer<V: NodeView>(node: Node<V>, params: OperatorsQuery) -> Result<Json<Operators>> {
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
