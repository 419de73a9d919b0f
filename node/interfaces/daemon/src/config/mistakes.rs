//! Values of the right form that are known to be mistakes. A node does not start with one; `doubts` has those
//! that somebody may mean. No refusal quotes a value.

use common::redact;
use config::{Value, ValueKind};

use super::NodeConfig;
use super::keys::{Key, Kind};
use super::problem::Fault;
use super::spelling::{has_placeholder, is_stray};

/// Stands for a secret in the settings that a backup holds.
pub const PUT_BACK: &str = "PUT-BACK";
/// What a report, `run --check` and the examples write for a part that they leave out.
const ELISIONS: [&str; 3] = ["...", "…", "***"];
/// No chain has so little. Such a limit was typed in millions or thousands.
const MIN_GAS_LIMIT: u64 = 1_000_000;
/// From 1,000 ETH in gwei, which is a millionth of an ETH in wei, up to TOML's highest number. From there on
/// an amount is meant as infinite.
pub(super) const AMOUNTS_IN_WEI: std::ops::Range<u64> = 1_000_000_000_000..i64::MAX.unsigned_abs();

/// The placeholders in `values`, which are all settings by key.
pub(super) fn placeholders(values: &[(String, Value)]) -> Vec<(&'static str, Fault)> {
    let mut found = Vec::new();
    for (key, value) in values.iter().filter_map(|(path, value)| Some((Key::find(path)?, value))) {
        // Graffiti may be anything, and a path is checked against the disk.
        if key.free_text || key.kind == Kind::Path {
            continue;
        }
        // `builder_refusals` looks at the builders' addresses.
        let has_builders = matches!(key.kind, Kind::Builders | Kind::OwnerRules);
        let find = if has_builders { left_out_part } else { placeholder };
        let ValueKind::Array(entries) = &value.kind else {
            found.extend(find_in(value, find).map(|why| (key.path, Fault::Mistake(why))));
            continue;
        };
        for (position, entry) in entries.iter().enumerate() {
            found.extend(find_in(entry, find).map(|why| (key.path, Fault::MistakeAt { position, why })));
        }
    }
    found
}

fn find_in(value: &Value, find: fn(&str) -> Option<&'static str>) -> Option<&'static str> {
    if let ValueKind::Array(entries) = &value.kind {
        entries.iter().find_map(|entry| find_in(entry, find))
    } else if let ValueKind::Table(fields) = &value.kind {
        fields.values().find_map(|field| find_in(field, find))
    } else {
        find(&value.to_string())
    }
}

/// Why a value, which may be an address, has not been filled in; `None` if it has.
pub(crate) fn placeholder(text: &str) -> Option<&'static str> {
    let rest = text.split_once("://").map_or(text, |(_, rest)| rest);
    let (login, place) = rest.rsplit_once('@').unwrap_or(("", rest));
    // A password may hold any of these characters, but is hardly enclosed in them.
    let is_enclosed = |part: &str| {
        part.split_once("${").is_some_and(|(_, rest)| rest.contains('}'))
            || [("<", ">"), ("{{", "}}"), ("$(", ")")]
                .iter()
                .any(|(open, close)| part.starts_with(open) && part.ends_with(close))
    };
    // Receivers such as ntfy take a template for the message in the query.
    let outside_templates = match place.split_once('?') {
        Some((path, query)) => format!("{path}?{}", query.replace("{{.", "")),
        None => place.to_owned(),
    };
    if let Some(why) = left_out_part(text) {
        Some(why)
    } else if has_placeholder(&outside_templates) || login.split(':').any(is_enclosed) {
        Some(
            "has a placeholder or an unexpanded variable: replace it with its value, or percent-encode a $ or < that is meant",
        )
    } else if text.contains("://") && place.contains(is_stray) {
        Some("has a quote or an invisible character: type it again")
    } else {
        None
    }
}

/// Finds what Capstan itself writes in place of a secret. A URL's host is in lower case, and `auth_data` in
/// hex.
fn left_out_part(text: &str) -> Option<&'static str> {
    let lower = text.trim().to_lowercase();
    let mut parts = lower.split(['/', '?', '&', '=', '#', ':', '@']);
    let is_elided = |part: &str| ELISIONS.contains(&part);
    if text.contains(PUT_BACK) || lower.contains("://put-back-") || lower.contains(&hex::encode(PUT_BACK)) {
        Some("has PUT-BACK where a backup left out a secret: put the whole value back")
    } else if parts.any(is_elided) || lower.ends_with("...") || text.contains(redact::HIDDEN) {
        Some("has a placeholder where a report or an example left a part out: write the whole value")
    } else {
        None
    }
}

/// Numbers in the wrong unit, and other programs' words.
pub(super) fn of(config: &NodeConfig) -> Vec<(&'static str, Fault)> {
    let proposals = &config.proposals;
    let builder_bids = proposals.builders.iter().map(|entry| entry.builder.min_bid);
    let name = config.p2p.external_address.as_ref().and_then(network::Host::name);
    let is_word = matches!(name, Some("auto" | "any" | "none" | "null" | "upnp" | "true" | "false"));
    let single = [
        ("proposals.gas_limit", small_gas_limit([proposals.gas_limit])),
        ("proposals.gloas_gas_limit", small_gas_limit([proposals.gloas_gas_limit])),
        ("proposals.min_bid_gwei", bid_in_wei([Some(proposals.min_bid_gwei)])),
        ("proposals.builders", bid_in_wei(builder_bids)),
        ("p2p.external_address", is_word.then_some("is no host name: leave it unset to have it discovered")),
    ];
    let mut found: Vec<_> =
        single.into_iter().filter_map(|(key, why)| Some((key, Fault::Mistake(why?)))).collect();
    for (position, entry) in proposals.owners.iter().enumerate() {
        let rules = &entry.rules;
        let bids = rules.builders.iter().flatten().map(|builder| builder.min_bid).chain([rules.min_bid]);
        let why = small_gas_limit([rules.gas_limit, rules.gloas_gas_limit]).or_else(|| bid_in_wei(bids));
        found.extend(why.map(|why| ("proposals.owners", Fault::MistakeAt { position, why })));
    }
    found
}

fn small_gas_limit(limits: impl IntoIterator<Item = Option<u64>>) -> Option<&'static str> {
    let is_small = limits.into_iter().flatten().any(|limit| limit < MIN_GAS_LIMIT);
    is_small.then_some("has a gas limit below a million: give it in gas, such as 60000000")
}

fn bid_in_wei(bids: impl IntoIterator<Item = Option<u64>>) -> Option<&'static str> {
    let is_in_wei = bids.into_iter().flatten().any(|gwei| AMOUNTS_IN_WEI.contains(&gwei));
    is_in_wei.then_some("has a minimum bid of 1,000 ETH or more: give it in gwei, not in wei")
}
