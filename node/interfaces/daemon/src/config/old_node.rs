//! What is carried over from the node that Capstan replaces, by `capstan import` and in the installers.

use std::collections::BTreeMap;

use toml::{Table, Value};

/// Another program's settings, as ours.
#[derive(Default)]
pub struct OldNode {
    /// By section and key, as in `capstan.toml`.
    pub settings: Table,
    /// The names of those that have no counterpart, each with advice. Values may be secrets.
    pub left_out: BTreeMap<String, &'static str>,
    /// About values that may not mean here what they meant there.
    pub warnings: Vec<String>,
}

impl OldNode {
    /// Adds what `lower` has for the keys that are not set here.
    #[must_use]
    pub fn over(mut self, lower: Self) -> Self {
        for (section, keys) in lower.settings {
            let own = self.settings.entry(section).or_insert_with(|| keys.clone());
            if let (Value::Table(own), Value::Table(keys)) = (own, keys) {
                *own = keys.into_iter().chain(own.clone()).collect();
            }
        }
        self.left_out.extend(lower.left_out);
        self.warnings.extend(lower.warnings);
        self
    }

    /// The value of `section.name`.
    #[must_use]
    pub fn get(&self, key: &str) -> Option<&Value> {
        let (section, name) = key.split_once('.')?;
        self.settings.get(section)?.get(name)
    }

    pub(super) fn remove(&mut self, key: &str) -> Option<Value> {
        let (section, name) = key.split_once('.')?;
        self.settings.get_mut(section)?.as_table_mut()?.remove(name)
    }
}

/// A decimal number, if TOML can hold it. All else stays text, and is checked when the settings are loaded.
pub(super) fn number(text: &str) -> Value {
    text.parse().map_or_else(|_| text.into(), Value::Integer)
}
