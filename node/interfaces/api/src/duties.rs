//! `GET /v1/duties`: the records of duties, filtered and in pages.

use std::ops::RangeInclusive;

use api_client::Balance;
use journal::{DutyRecord, DutyRole, Outcome, Selection};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use types::{PublicKeyBytes, Slot, ValidatorIndex};

use crate::http::answer::{Refusal, Result};
use crate::http::node::Node;
use crate::http::params::{Params, limit_problem};
use crate::http::stream::{ListSource, Streamed};
use crate::http::values::{Value, is_same_hex, names_validator};
use crate::view::{NodeView, ViewError};

/// Maximum slots in one request for duties.
pub const MAX_SLOTS: u64 = 64;
/// Maximum records per page.
pub const MAX_RECORDS: usize = 10_000;

/// `GET /v1/duties`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Duties {
    /// Sorted by slot.
    pub duties: Vec<DutyRecord>,
    /// Totals since the node started.
    pub balance: Balance,
    /// The `after` value for the next page; null on the last page, or without `limit`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
}

/// Query parameters.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DutiesQuery {
    /// The first slot.
    #[schemars(required)]
    pub from_slot: Option<u64>,
    /// The last slot, inclusive; at most 63 slots after `from_slot`.
    #[schemars(required)]
    pub to_slot: Option<u64>,
    /// Only duties of this validator, by index or public key.
    pub validator: Option<String>,
    /// Only duties of these validators, by index or public key, separated by commas.
    pub validators: Option<String>,
    /// Only duties with this role, as named in duty records.
    #[schemars(extend("enum" = DutyRole::ALL))]
    pub role: Option<String>,
    /// Only duties with this outcome.
    #[schemars(extend("enum" = Outcome::ALL))]
    pub outcome: Option<String>,
    /// Only duties of this committee, by id.
    pub committee: Option<String>,
    /// The maximum number of duties; unlimited by default.
    #[schemars(range(min = 1, max = MAX_RECORDS))]
    pub limit: Option<usize>,
    /// The `next` value of the previous page.
    pub after: Option<String>,
}

/// A duty record's sort key: slot, validator, role.
type SortKey = (u64, u64, &'static str);

fn sort_key(record: &DutyRecord) -> SortKey {
    (record.slot.get(), record.validator_index.get(), record.role.name())
}

fn cursor((slot, validator, role): SortKey) -> String {
    format!("{slot}-{validator}-{role}")
}

/// Validates a request's inclusive slot range.
pub(crate) fn span(from: Option<u64>, to: Option<u64>) -> Result<RangeInclusive<u64>, String> {
    let (Some(from), Some(to)) = (from, to) else {
        return Err("from_slot and to_slot are required, both inclusive".to_owned());
    };
    if from > to {
        return Err("from_slot must not be after to_slot".to_owned());
    }
    if to.saturating_sub(from) >= MAX_SLOTS {
        return Err(format!("at most {MAX_SLOTS} slots per request: split the range"));
    }
    Ok(from..=to)
}

impl Params for DutiesQuery {
    const HINT: &'static str = "parameters: from_slot and to_slot (slot numbers, each given once); optional: validator, validators, role, outcome, committee, limit \
                                (a number) and after";

    fn problem(&self) -> Option<String> {
        let roles = DutyRole::ALL.map(DutyRole::name);
        let outcomes = Outcome::ALL.map(Outcome::name);
        if let Some(role) = self.role.as_deref().filter(|role| !roles.contains(role)) {
            return Some(format!("unknown role {role}; expected one of {}", roles.join(", ")));
        }
        if let Some(outcome) = self.outcome.as_deref().filter(|outcome| !outcomes.contains(outcome)) {
            return Some(format!("unknown outcome {outcome}; expected one of {}", outcomes.join(", ")));
        }
        if self.after.is_some() && self.after_key().is_none() {
            return Some("`after` must be the `next` value of an earlier response".to_owned());
        }
        limit_problem(self.limit, MAX_RECORDS)
    }
}

impl DutiesQuery {
    fn after_key(&self) -> Option<(u64, u64, String)> {
        let mut parts = self.after.as_deref()?.splitn(3, '-');
        let (slot, validator) = (parts.next()?.parse().ok()?, parts.next()?.parse().ok()?);
        Some((slot, validator, parts.next()?.to_owned()))
    }

    /// The filters that the journal applies before it decodes a record. `None` if the names of validators
    /// are such that no duty can match.
    fn selection(&self) -> Option<Selection> {
        let roles = DutyRole::ALL.into_iter().filter(|role| self.role.as_deref() == Some(role.name()));
        let mut selection = Selection { roles: roles.collect(), ..Selection::default() };
        let Some(names) = self.validators.as_ref().or(self.validator.as_ref()) else {
            return Some(selection);
        };
        for name in names.split(',') {
            selection.indices.extend(name.parse().map(ValidatorIndex));
            selection.keys.extend(<[u8; 48]>::read(name).map(PublicKeyBytes));
        }
        (!selection.indices.is_empty() || !selection.keys.is_empty()).then_some(selection)
    }

    /// Applies the filters that [`Self::selection`] does not, or not always.
    fn matches(&self, record: &DutyRecord) -> bool {
        let is_named = |name: &String| {
            names_validator(name, Some(record.validator_index.get()), &record.public_key.to_string())
        };
        self.outcome.as_ref().is_none_or(|outcome| outcome == record.outcome.name())
            && self.validator.as_ref().is_none_or(is_named)
            && self.committee.as_ref().is_none_or(|id| is_same_hex(id, &record.committee_id.to_string()))
    }
}

pub(crate) async fn answer<V: NodeView>(node: Node<V>, params: DutiesQuery) -> Result<Streamed<Duties>> {
    let slots = span(params.from_slot, params.to_slot).map_err(Refusal::bad_request)?;
    let first = params.after_key().map_or(0, |(slot, ..)| slot).max(*slots.start());
    let page = Page {
        slots: first..=*slots.end(),
        remaining: params.limit.or(params.after.as_ref().map(|_| MAX_RECORDS)),
        selection: params.selection(),
        params,
        last: None,
        has_more: false,
        balance: node.view.balance().await,
    };
    Streamed::of(node, page).await
}

/// A streamed response.
struct Page {
    params: DutiesQuery,
    selection: Option<Selection>,
    slots: RangeInclusive<u64>,
    /// Records that still fit; `None` if there is no paging.
    remaining: Option<usize>,
    last: Option<SortKey>,
    has_more: bool,
    balance: Balance,
}

impl<V: NodeView> ListSource<V> for Page {
    type Answer = Duties;
    type Item = DutyRecord;
    const FIELD: &'static str = "duties";

    fn batch(&mut self, view: &V) -> Result<Option<Vec<DutyRecord>>, ViewError> {
        let Some(slot) = self.slots.next().filter(|_| !self.has_more) else { return Ok(None) };
        let Some(selection) = &self.selection else { return Ok(None) };
        let mut records = view.selected_duties(Slot(slot), selection)?;
        records.retain(|record| self.params.matches(record));
        if let Some(remaining) = &mut self.remaining {
            records.sort_by_key(sort_key);
            if let Some((slot, validator, role)) = self.params.after_key() {
                records.retain(|record| sort_key(record) > (slot, validator, role.as_str()));
            }
            self.has_more = records.len() > *remaining;
            records.truncate(*remaining);
            *remaining = remaining.saturating_sub(records.len());
            self.last = records.last().map(sort_key).or(self.last);
        }
        Ok(Some(records))
    }

    fn rest(self) -> Duties {
        Duties {
            duties: Vec::new(),
            balance: self.balance,
            next: self.last.filter(|_| self.has_more).map(cursor),
        }
    }
}
