//! An event, as it is stored and as subscribers see it.

use std::borrow::Cow;

use common::time::unix_millis;
use registry::Finalized;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;
use types::Address;

use crate::Cursor;
use crate::facts::Fact;

/// An event in the JSON format of CloudEvents 1.0.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Event {
    /// The version of CloudEvents.
    #[schemars(extend("const" = "1.0"))]
    pub specversion: String,
    /// Identifies the event across restarts, and across nodes that saw the same event.
    pub id: String,
    /// `urn:ssv:` and the name of the network.
    pub source: String,
    /// What happened.
    #[serde(rename = "type")]
    pub kind: String,
    /// The time of the block for contract events, otherwise when the node noticed it.
    #[schemars(extend("format" = "date-time"))]
    pub time: String,
    /// The media type of `data`.
    #[schemars(extend("const" = "application/json"))]
    pub datacontenttype: String,
    /// Where to continue in this node's log after this event.
    pub cursor: Cursor,
    /// False while a reorg can revert the event, and after one did. Evaluated when the event is read.
    #[serde(rename = "final")]
    pub is_final: bool,
    /// The details; each type has its schema.
    #[schemars(with = "serde_json::Map<String, Value>")]
    pub data: Value,
}

/// The media type of one [`Event`].
pub(crate) const MEDIA_TYPE: &str = "application/cloudevents+json";

/// What the chain must have finalized for an event to be final.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum FinalAt {
    /// This execution block.
    Block(u64),
    /// A block of this time or later, in Unix seconds.
    Time(u64),
}

/// A row of the log.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Stored {
    pub id: String,
    pub kind: String,
    /// Unix seconds.
    pub time: u64,
    /// When it was written, in Unix milliseconds.
    pub written: u64,
    pub final_at: Option<FinalAt>,
    /// Hidden from readers of final events: it was reverted, or it reverts or restores an event that was not
    /// final.
    pub is_void: bool,
    /// The id of the contract event with which it is reverted and restored.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cause: Option<String>,
    /// The owners whose committee or operator the event is about, for the filter. They may be thousands, so
    /// readers do not get them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub owners: Vec<Address>,
    pub data: Value,
}

/// The fields of a row that a reader needs to pass over it. Its data is not built.
#[derive(Deserialize)]
pub(crate) struct Outline<'a> {
    #[serde(borrow)]
    id: Cow<'a, str>,
    #[serde(borrow)]
    pub kind: Cow<'a, str>,
    written: u64,
}

impl Outline<'_> {
    pub(crate) fn cursor(&self, sequence: u64) -> Cursor {
        cursor(sequence, &self.id, self.written)
    }
}

fn cursor(sequence: u64, id: &str, written: u64) -> Cursor {
    Cursor { sequence, check: crc32fast::hash(&[id.as_bytes(), &written.to_le_bytes()].concat()) }
}

impl Stored {
    /// An event that happens now and is final at once.
    pub(crate) fn new(id: String, fact: &Fact) -> Result<Self, serde_json::Error> {
        let (written, data) = (unix_millis(), serde_json::to_value(fact)?);
        Ok(Self {
            id,
            kind: fact.kind().to_owned(),
            time: written / 1000,
            written,
            final_at: None,
            is_void: false,
            cause: None,
            owners: Vec::new(),
            data,
        })
    }

    pub(crate) fn cursor(&self, sequence: u64) -> Cursor {
        cursor(sequence, &self.id, self.written)
    }

    /// Whether a reorg can still revert or restore the event.
    pub(crate) fn is_pending(&self, finalized: Finalized) -> bool {
        self.final_at.is_some_and(|at| match at {
            FinalAt::Block(block) => block > finalized.block,
            FinalAt::Time(time) => time > finalized.time,
        })
    }

    pub(crate) fn into_event(self, source: &str, cursor: Cursor, finalized: Finalized) -> Event {
        Event {
            is_final: !self.is_void && !self.is_pending(finalized),
            specversion: "1.0".to_owned(),
            id: self.id,
            source: source.to_owned(),
            kind: self.kind,
            time: rfc3339(self.time),
            datacontenttype: "application/json".to_owned(),
            cursor,
            data: self.data,
        }
    }
}

/// Formats a time, capped at the end of year 9999.
pub(crate) fn rfc3339(unix_seconds: u64) -> String {
    let write =
        || OffsetDateTime::from_unix_timestamp(unix_seconds.try_into().ok()?).ok()?.format(&Rfc3339).ok();
    write().unwrap_or_else(|| "9999-12-31T23:59:59Z".to_owned())
}
