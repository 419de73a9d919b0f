//! Positions in the log.

use std::fmt;
use std::str::FromStr;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::Invalid;

/// The position after an event in one node's log.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(try_from = "String", into = "String")]
#[schemars(inline, extend("pattern" = "^[0-9]+-[0-9a-f]{8}$"))]
pub struct Cursor {
    pub(crate) sequence: u64,
    /// A checksum of the event. Without it a cursor of another node, or from before a restored backup, would
    /// skip events silently.
    pub(crate) check: u32,
}

impl fmt::Display for Cursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{:08x}", self.sequence, self.check)
    }
}

impl FromStr for Cursor {
    type Err = Invalid;

    fn from_str(text: &str) -> Result<Self, Invalid> {
        let parse = || {
            let (sequence, check) = text.trim().split_once('-').filter(|(_, check)| check.len() == 8)?;
            Some(Self { sequence: sequence.parse().ok()?, check: u32::from_str_radix(check, 16).ok()? })
        };
        parse().ok_or_else(|| {
            Invalid("expected the `cursor` of an event (such as 17-0badcafe), `oldest` or `now`".into())
        })
    }
}

impl TryFrom<String> for Cursor {
    type Error = Invalid;

    fn try_from(text: String) -> Result<Self, Invalid> {
        text.parse()
    }
}

impl From<Cursor> for String {
    fn from(cursor: Cursor) -> Self {
        cursor.to_string()
    }
}

/// Where to start.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Start {
    /// At the oldest retained event.
    #[default]
    Oldest,
    /// At the next new event.
    Now,
    /// At the last this many events.
    Last(u64),
    /// After this cursor.
    After(Cursor),
}

impl FromStr for Start {
    type Err = Invalid;

    /// Parses a start. Empty text, as from a script without a cursor, is `Oldest`.
    fn from_str(text: &str) -> Result<Self, Invalid> {
        match text.trim().to_ascii_lowercase().as_str() {
            "" | "oldest" => Ok(Self::Oldest),
            "now" => Ok(Self::Now),
            other => match other.strip_prefix("last-").and_then(|count| count.parse().ok()) {
                Some(count) => Ok(Self::Last(count)),
                None => other.parse().map(Self::After),
            },
        }
    }
}

impl fmt::Display for Start {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Oldest => f.write_str("oldest"),
            Self::Now => f.write_str("now"),
            Self::Last(count) => write!(f, "last-{count}"),
            Self::After(cursor) => cursor.fmt(f),
        }
    }
}
