//! Imports the Go node's `Builders` block (YAML only). Values are validated when the new configuration is
//! loaded.

use toml::{Table, Value};

use super::source::GoSettings;
use super::translate::{integer, set};

/// Settings of both the block and its entries. Here 0 does not mean "not set".
const SHARED_SETTINGS: [(&str, &str); 2] =
    [("MinBid", "min_bid_gwei"), ("BuilderBoostFactor", "builder_boost_factor")];

/// Takes the block into `[proposals]`.
pub(super) fn take(go: &mut GoSettings, config: &mut Table) {
    for (theirs, ours) in SHARED_SETTINGS {
        if let Some(text) = go.take_path(&format!("Builders.{theirs}")) {
            set(config, &format!("proposals.{ours}"), number(&text));
        }
    }
    let entries = (1..).map(|place| take_entry(go, place)).take_while(|entry| !entry.is_empty());
    let entries: Vec<_> = entries.collect();
    if !entries.is_empty() {
        set(config, "proposals.builders", entries);
    }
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
