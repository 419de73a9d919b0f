//! `/v1/exporter/decideds` of ssv 2.3: for each duty with a quorum of post-consensus signatures, who
//! signed.

use std::ops::RangeInclusive;

use journal::{DutyLog, DutyRecord, DutyRole, Outcome, Selection};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use types::{OperatorId, PublicKeyBytes, Slot, ValidatorIndex};

use crate::go_node::role_name;
use crate::http::answer::{Refusal, Result};
use crate::http::node::Node;
use crate::http::params::Params;
use crate::http::stream::{ListSource, Streamed};
use crate::http::values::{AnyOf, One, Value};
use crate::view::{NodeView, ViewError};

impl Value for DutyRole {
    fn pattern() -> String {
        format!("({})", Self::ALL.map(role_name).join("|"))
    }

    fn read(text: &str) -> Result<Self, String> {
        let found = Self::ALL.into_iter().find(|role| role_name(*role) == text);
        found.ok_or_else(|| {
            format!("unknown role {text:?}; expected one of {}", Self::ALL.map(role_name).join(", "))
        })
    }
}

/// Lists are separated by commas in a query, and arrays in a body.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Asked<Roles, Keys: Default, Indices: Default> {
    /// The first slot.
    #[serde(alias = "From")]
    from: u64,
    /// The last slot, inclusive; not before `from`.
    #[serde(alias = "To")]
    to: u64,
    /// Only these roles.
    #[serde(alias = "Roles")]
    roles: Roles,
    /// Only the validators with these keys.
    #[serde(default, alias = "PubKeys", alias = "pubKeys")]
    pubkeys: Keys,
    /// Only the validators with these indices.
    #[serde(default, alias = "Indices")]
    indices: Indices,
}

type InQuery = Asked<AnyOf<DutyRole>, AnyOf<[u8; 48]>, AnyOf<u64>>;
type InBody = Asked<Vec<One<DutyRole>>, Vec<One<[u8; 48]>>, Vec<u64>>;

impl Params for InQuery {
    const HINT: &'static str =
        "required parameters: from, to (slots) and roles; optional: pubkeys and indices";
}

impl Params for InBody {
    const HINT: &'static str = InQuery::HINT;
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct Decideds {
    data: Vec<Decided>,
}

#[derive(Serialize, JsonSchema)]
struct Decided {
    role: String,
    slot: Slot,
    /// Hex without `0x`.
    public_key: String,
    message: Signers,
}

#[derive(Serialize, JsonSchema)]
struct Signers {
    #[serde(rename = "Signers")]
    signers: Vec<OperatorId>,
}

pub(crate) async fn by_body<V: NodeView>(node: Node<V>, params: InBody) -> Result<Streamed<Decideds>> {
    let Asked { from, to, roles, pubkeys, indices } = params;
    let indices = AnyOf(indices.into_iter().collect());
    by_query(node, Asked { from, to, roles: roles.into(), pubkeys: pubkeys.into(), indices }).await
}

pub(crate) async fn by_query<V: NodeView>(node: Node<V>, params: InQuery) -> Result<Streamed<Decideds>> {
    if params.from > params.to {
        return Err(Refusal::bad_request("`from` must not be after `to`"));
    }
    // Any span may be asked for; the journal has nothing beyond these.
    let (now, _) = node.view.present().await;
    let slots = params.from.max(now.saturating_sub(DutyLog::KEEP_SLOTS))..=params.to.min(now);
    let selection = Selection {
        roles: params.roles.0.clone(),
        indices: params.indices.0.iter().copied().map(ValidatorIndex).collect(),
        keys: params.pubkeys.0.iter().copied().map(PublicKeyBytes).collect(),
    };
    Streamed::of(node, Search { params, selection, slots }).await
}

struct Search {
    params: InQuery,
    /// Wider than `params`: it takes a validator that is in either list, and they only one that is in both.
    selection: Selection,
    slots: RangeInclusive<u64>,
}

impl<V: NodeView> ListSource<V> for Search {
    type Answer = Decideds;
    type Item = Decided;
    const FIELD: &'static str = "data";

    fn batch(&mut self, view: &V) -> Result<Option<Vec<Decided>>, ViewError> {
        let Some(slot) = self.slots.next() else { return Ok(None) };
        let fits = |record: &&DutyRecord| {
            record.micros.post_quorum.is_some()
                && record.outcome != Outcome::NotSelected
                && self.params.pubkeys.admits(&record.public_key.0)
                && self.params.indices.admits(&record.validator_index.get())
        };
        Ok(Some(
            view.selected_duties(Slot(slot), &self.selection)?.iter().filter(fits).map(decided).collect(),
        ))
    }

    fn rest(self) -> Decideds {
        Decideds { data: Vec::new() }
    }
}

fn decided(record: &DutyRecord) -> Decided {
    let heard = record.heard.post_signatures.keys().copied();
    let signers = heard.filter(|signer| !record.bad_partial_signatures.contains(signer)).collect();
    Decided {
        role: role_name(record.role),
        slot: record.slot,
        public_key: hex::encode(record.public_key.0),
        message: Signers { signers },
    }
}
