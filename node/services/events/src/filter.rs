//! Which events a reader wants.

use serde_json::Value;
use types::Address;

use crate::event::{Event, Stored};
use crate::{Invalid, TYPES};

/// Maximum values per condition.
const MAX_VALUES: usize = 1_000;

/// A [`Filter`] in text form: each condition is a comma-separated list, and an empty one matches everything.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct FilterText {
    /// Types, or groups such as `validator` or `validator.*`.
    pub types: String,
    /// Public keys.
    pub validators: String,
    /// Operator ids.
    pub operators: String,
    /// Addresses.
    pub owners: String,
    /// Wait for each event to become final, and leave out those that were reverted before.
    pub final_only: bool,
}

/// Which events a reader wants: those that meet every condition.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Filter {
    types: Vec<&'static str>,
    validators: Vec<Value>,
    operators: Vec<Value>,
    owners: Vec<Address>,
    pub(crate) final_only: bool,
}

impl FilterText {
    /// Parses the text into a filter.
    ///
    /// # Errors
    /// A value that no event could have: a typo must not silently match nothing.
    pub fn parse(&self) -> Result<Filter, Invalid> {
        let known = format!("an event type; valid types are {}", TYPES.join(", "));
        Ok(Filter {
            types: parse_list(&self.types, &known, types)?.concat(),
            validators: parse_list(&self.validators, "a validator's public key (96 hex digits)", |text| {
                parse_hex(text, 96)
            })?,
            operators: parse_list(&self.operators, "an operator id", |text| {
                text.parse::<u64>().ok().map(Value::from)
            })?,
            owners: parse_list(&self.owners, "an address (40 hex digits)", |text| text.parse().ok())?,
            final_only: self.final_only,
        })
    }
}

fn parse_list<T>(text: &str, expected: &str, parse: impl Fn(&str) -> Option<T>) -> Result<Vec<T>, Invalid> {
    let items = text.split(',').map(str::trim).filter(|item| !item.is_empty());
    if items.clone().count() > MAX_VALUES {
        return Err(Invalid(format!("a filter accepts at most {MAX_VALUES} values of each kind")));
    }
    items
        .map(|item| {
            parse(&item.to_ascii_lowercase())
                .ok_or_else(|| Invalid(format!("`{item:.100}` is not {expected}")))
        })
        .collect()
}

fn types(text: &str) -> Option<Vec<&'static str>> {
    let group = text.strip_suffix(".*").unwrap_or(text);
    let is_meant = |kind: &&str| text == "*" || *kind == text || kind.split('.').next() == Some(group);
    Some(TYPES.iter().copied().filter(is_meant).collect::<Vec<_>>()).filter(|found| !found.is_empty())
}

fn parse_hex(text: &str, length: usize) -> Option<Value> {
    let digits = text.strip_prefix("0x").unwrap_or(text);
    (digits.len() == length && digits.bytes().all(|digit| digit.is_ascii_hexdigit()))
        .then(|| format!("0x{digits}").into())
}

fn is_reversal(kind: &str) -> bool {
    matches!(kind, "event.reverted" | "event.restored")
}

fn subject<'a>(kind: &str, data: &'a Value) -> Option<&'a Value> {
    match kind {
        "log.gap" | "log.test" | "registry.repaired" => None,
        "node.ready" | "node.not_ready" | "fork.ahead" | "journal.outage" | "duty.gap" => None,
        _ if is_reversal(kind) => Some(&data["data"]),
        _ => Some(data),
    }
}

impl Event {
    /// The data that name its validator, owner and operators; `None` if it concerns all of the node's.
    #[must_use]
    pub fn subject(&self) -> Option<&Value> {
        subject(&self.kind, &self.data)
    }
}

impl Filter {
    /// Whether the event passes. Notices on the log's completeness always do; a reversal does if its event
    /// does.
    pub(crate) fn matches(&self, event: &Stored) -> bool {
        if !self.may_match(&event.kind) {
            return false;
        }
        let has_reversed_type = || event.data["type"].as_str().is_some_and(|kind| self.has_type(kind));
        if is_reversal(&event.kind) && !self.has_type(&event.kind) && !has_reversed_type() {
            return false;
        }
        subject(&event.kind, &event.data).is_none_or(|data| self.matches_subjects(data, &event.owners))
    }

    /// Whether an event of this type can pass, whatever its data.
    pub(crate) fn may_match(&self, kind: &str) -> bool {
        match kind {
            "log.gap" | "log.test" | "registry.repaired" | "event.reverted" | "event.restored" => true,
            "duty.gap" => self.has_type(kind) || self.has_type("duty.missed"),
            _ => self.has_type(kind),
        }
    }

    pub(crate) fn selects_types(&self) -> bool {
        !self.types.is_empty()
    }

    fn has_type(&self, kind: &str) -> bool {
        self.types.is_empty() || self.types.contains(&kind)
    }

    fn matches_subjects(&self, data: &Value, concerned: &[Address]) -> bool {
        let meets = |wanted: &[Value], found: &Value| wanted.is_empty() || wanted.contains(found);
        let mut operators = data["operators"].as_array().into_iter().flatten().chain([&data["operator"]]);
        let named = data["owner"].as_str().and_then(|owner| owner.parse().ok());
        let mut owners = concerned.iter().copied().chain(named);
        meets(&self.validators, &data["validator"])
            && (self.owners.is_empty() || owners.any(|owner| self.owners.contains(&owner)))
            && operators.any(|operator| meets(&self.operators, operator))
    }
}
