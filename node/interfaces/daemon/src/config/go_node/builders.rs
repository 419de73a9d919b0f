//! Imports the Go node's `Builders` block (YAML only). Values are validated when the new configuration is
//! loaded.

use toml::{Table, Value};

use super::source::GoSettings;
use super::translate::{integer, set};
use crate::config::BuilderSection;
use crate::config::builder_refusals::Lack;
use crate::errors;

/// Settings of both the block and its entries. Here 0 does not mean "not set".
const SHARED_SETTINGS: [(&str, &str); 2] =
    [("MinBid", "min_bid_gwei"), ("BuilderBoostFactor", "builder_boost_factor")];

/// What becomes of an entry without `MaxExecutionPayment`, which the Go node takes for 0.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Unstated {
    /// For an import, at which somebody is there to choose.
    Refused,
    /// For a node that reads the Go node's file at each start.
    Zero,
}

/// Takes the block into `[proposals]`.
///
/// # Errors
/// An entry lacks a key that Capstan requires.
pub(super) fn take(go: &mut GoSettings, config: &mut Table, unstated: Unstated) -> anyhow::Result<()> {
    for (theirs, ours) in SHARED_SETTINGS {
        if let Some(text) = go.take_path(&format!("Builders.{theirs}")) {
            set(config, &format!("proposals.{ours}"), number(&text));
        }
    }
    let factor = config.get("proposals").and_then(|proposals| proposals.get("builder_boost_factor"));
    if factor.is_some_and(|factor| *factor != Value::Integer(100)) {
        go.warnings.push(
            "Builders.BuilderBoostFactor also counts before Gloas in Capstan, for mev-boost's blocks: until that fork, remove proposals.builder_boost_factor unless you want that".to_owned(),
        );
    }
    let entries = (1..).map(|place| take_entry(go, place)).take_while(|entry| !entry.is_empty());
    let mut entries: Vec<_> = entries.collect();
    for (place, entry) in (1..).zip(&mut entries) {
        if unstated == Unstated::Zero && !entry.contains_key("max_execution_payment_gwei") {
            set(entry, "max_execution_payment_gwei", 0);
            go.warnings.push(format!(
                "Builders.Entries.{place} has no MaxExecutionPayment, so a payment inside the block counts nothing, as in the Go node: state how far you trust it (MEV.md#keep-your-relays)"
            ));
        }
    }
    let refusals: Vec<_> = (1..).zip(&entries).flat_map(|(place, entry)| what_to_add(place, entry)).collect();
    if !refusals.is_empty() {
        let title = "the Go node's builders cannot be imported; add these lines to its file, and try again:";
        return Err(errors::problems(std::iter::once(title.to_owned()).chain(refusals)));
    }
    if !entries.is_empty() {
        set(config, "proposals.builders", entries);
    }
    Ok(())
}

/// A line for each key that the entry lacks, in the Go node's spelling. The Go node's own defaults count no
/// payment and reach no relay, and nobody has chosen them.
fn what_to_add(place: usize, entry: &Table) -> Vec<String> {
    let Ok(entry) = Value::Table(entry.clone()).try_into::<BuilderSection>() else { return Vec::new() };
    let line = |lack: Lack| {
        let addition = match lack {
            Lack::AuthData => format!("AuthData: {}", lack.example()),
            Lack::MaxExecutionPayment => format!("MaxExecutionPayment: {}", u64::MAX),
        };
        let name = &entry.builder.name;
        format!("Builders.Entries.{place}: {name} {}: add `{addition}`; {}", lack.fault(), lack.advice())
    };
    entry.lacks().into_iter().map(line).collect()
}

fn take_entry(go: &mut GoSettings, place: usize) -> Table {
    let mut entry = Table::new();
    let mut take = |theirs: &str, ours: &str, convert: fn(&str) -> Value| {
        let text = go.take_path(&format!("Builders.Entries.{place}.{theirs}"));
        entry.extend(text.map(|text| (ours.to_owned(), convert(&text))));
    };
    take("URL", "url", |text| text.into());
    take("AuthData", "auth_data", |text| text.into());
    take("BuilderPubKeys", "public_keys", |text| text.split(';').collect::<Vec<_>>().into());
    take("MaxExecutionPayment", "max_execution_payment_gwei", number);
    SHARED_SETTINGS.into_iter().for_each(|(theirs, ours)| take(theirs, ours, number));
    entry
}

/// TOML's numbers end at 2^63; a larger one stays text.
fn number(text: &str) -> Value {
    integer(text).and_then(|number| number.try_into().ok()).map_or_else(|| text.into(), Value::Integer)
}
