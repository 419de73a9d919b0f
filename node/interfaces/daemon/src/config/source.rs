//! Where a setting's value comes from.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::keys::PREFIX;

/// The kinds of source, in the order of precedence.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Layer {
    /// Nothing sets the value.
    Default,
    /// The configuration file.
    File,
    /// A variable.
    Environment,
    /// A flag.
    Flag,
}

/// A value's source. It is shown, and sent, as its name.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
pub struct Source {
    /// Its kind.
    pub layer: Layer,
    /// `default`, the configuration file, the variable, or the flag.
    pub name: String,
}

/// The crate `config` keeps only a name for each value, and this is the one place that reads it.
impl From<String> for Source {
    fn from(name: String) -> Self {
        let layer = match name.as_str() {
            "default" => Layer::Default,
            flag if flag.starts_with("--") => Layer::Flag,
            variable if variable.starts_with(PREFIX) => Layer::Environment,
            _ => Layer::File,
        };
        Self { layer, name }
    }
}

impl From<Source> for String {
    fn from(source: Source) -> Self {
        source.name
    }
}

impl fmt::Display for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.name)
    }
}
