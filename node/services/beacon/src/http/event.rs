//! Typed beacon node events (`GET /eth/v1/events`).

use crate::http::error::NodeName;
use crate::http::json::Data;
use crate::http::quoted::Quoted;
use crate::http::sse::Frame;
use serde::Deserialize;
use types::{Epoch, Root, Slot};

/// The subscribed topics, as written in the request. Nodes that have `head_v2` may drop `head`.
pub(crate) const TOPICS: &str = "head,head_v2,chain_reorg,finalized_checkpoint";
/// Topics for a node without `head_v2`, which would reject the whole list or send nothing.
pub(crate) const FORMER_TOPICS: &str = "head,chain_reorg,finalized_checkpoint";

/// A beacon node's position in `beacon.urls`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct NodeId(pub usize);

/// An event, with the node that sent it first.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BeaconEvent {
    /// The sender.
    pub node: NodeId,
    /// Its name, for logs.
    pub name: NodeName,
    /// When the first byte of the event was read from the socket, in microseconds since the Unix epoch.
    pub first_byte_unix_micros: u64,
    /// What happened.
    pub kind: EventKind,
}

/// What happened.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EventKind {
    /// The chain has a new head.
    Head(Head),
    /// The head moved to another branch.
    Reorg(Reorg),
    /// A newly final checkpoint.
    Finalized(Finalized),
}

/// A new head.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Head {
    /// Slot of the head block.
    pub slot: Slot,
    /// Its root.
    pub block: Root,
    /// Whether this is its epoch's first head.
    pub epoch_transition: bool,
    /// This epoch's attester duties depend on this block, and must be refetched when it changes.
    pub previous_duty_dependent_root: Root,
    /// Attester duties of the next epoch depend on this block.
    pub current_duty_dependent_root: Root,
    /// The head was not verified by an execution client: nothing may be signed on it.
    pub execution_optimistic: bool,
}

/// A chain reorg: the head moved.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Reorg {
    /// Slot of the new head.
    pub slot: Slot,
    /// Reorg depth, in slots.
    pub depth: u64,
    /// Root of the previous head block.
    pub old_head_block: Root,
    /// Root of the new head.
    pub new_head_block: Root,
}

/// A finalized checkpoint.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Finalized {
    /// The epoch.
    pub epoch: Epoch,
    /// Root of its first block.
    pub block: Root,
}

impl EventKind {
    /// Parses an event; `None` for a topic not subscribed to.
    ///
    /// # Errors
    /// The data violates the Beacon API.
    pub(crate) fn read(frame: &Frame) -> Result<Option<Self>, serde_json::Error> {
        let kind = match frame.event.as_str() {
            "head" => Self::Head(serde_json::from_str::<HeadJson>(&frame.data)?.into()),
            "head_v2" => Self::Head(serde_json::from_str::<Data<HeadV2Json>>(&frame.data)?.data.into()),
            "chain_reorg" => Self::Reorg(serde_json::from_str::<ReorgJson>(&frame.data)?.into()),
            "finalized_checkpoint" => {
                Self::Finalized(serde_json::from_str::<FinalizedJson>(&frame.data)?.into())
            }
            _ => return Ok(None),
        };
        Ok(Some(kind))
    }
}

/// Whether a head event explicitly says that the block is not optimistic.
pub(crate) fn says_verified(frame: &Frame) -> bool {
    let Ok(event) = serde_json::from_str::<serde_json::Value>(&frame.data) else { return false };
    let flag = event.get("data").unwrap_or(&event).get("execution_optimistic");
    flag.and_then(serde_json::Value::as_bool) == Some(false)
}

#[derive(Deserialize)]
struct HeadJson {
    slot: Quoted,
    block: Root,
    #[serde(default)]
    epoch_transition: bool,
    previous_duty_dependent_root: Root,
    current_duty_dependent_root: Root,
    #[serde(default)]
    execution_optimistic: bool,
}

impl From<HeadJson> for Head {
    fn from(json: HeadJson) -> Self {
        Self {
            slot: Slot(json.slot.0),
            block: json.block,
            epoch_transition: json.epoch_transition,
            previous_duty_dependent_root: json.previous_duty_dependent_root,
            current_duty_dependent_root: json.current_duty_dependent_root,
            execution_optimistic: json.execution_optimistic,
        }
    }
}

/// A `head_v2` event. From Gloas on it is sent again, for the same head, when the payload arrives.
#[derive(Deserialize)]
struct HeadV2Json {
    slot: Quoted,
    block: Root,
    #[serde(default)]
    epoch_transition: bool,
    current_epoch_dependent_root: Root,
    next_epoch_dependent_root: Root,
    #[serde(default)]
    execution_optimistic: bool,
}

impl From<HeadV2Json> for Head {
    fn from(json: HeadV2Json) -> Self {
        Self {
            slot: Slot(json.slot.0),
            block: json.block,
            epoch_transition: json.epoch_transition,
            previous_duty_dependent_root: json.current_epoch_dependent_root,
            current_duty_dependent_root: json.next_epoch_dependent_root,
            execution_optimistic: json.execution_optimistic,
        }
    }
}

#[derive(Deserialize)]
struct ReorgJson {
    slot: Quoted,
    depth: Quoted,
    old_head_block: Root,
    new_head_block: Root,
}

impl From<ReorgJson> for Reorg {
    fn from(json: ReorgJson) -> Self {
        Self {
            slot: Slot(json.slot.0),
            depth: json.depth.0,
            old_head_block: json.old_head_block,
            new_head_block: json.new_head_block,
        }
    }
}

#[derive(Deserialize)]
struct FinalizedJson {
    block: Root,
    epoch: Quoted,
}

impl From<FinalizedJson> for Finalized {
    fn from(json: FinalizedJson) -> Self {
        Self { epoch: Epoch(json.epoch.0), block: json.block }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::http::sse::Parser;

    /// Recorded from Lodestar 1.44.0.
    const RECORDED: &str = include_str!("../../tests/answers/head_event.txt");

    #[test]
    fn a_recorded_head_event_is_read() {
        let mut frames = Vec::new();
        Parser::default().push(RECORDED.as_bytes(), 5, &mut frames).unwrap();
        let Some(EventKind::Head(head)) = EventKind::read(&frames[0]).unwrap() else {
            panic!("a head event")
        };
        assert_eq!(head.slot, Slot(19));
        assert_eq!(
            head.block.to_string(),
            "0xedb674a27b543526100a9ceea1bb310b7aa1782c4c6537066738d41f59df39a7"
        );
        assert_eq!(
            head.previous_duty_dependent_root.to_string(),
            "0xeb6d98b8729b18fd25bba06bd9bab3f712b5c1df4ceb29133ea746db2600489c"
        );
        assert!(!head.epoch_transition && !head.execution_optimistic);
    }

    #[test]
    fn reorgs_and_finality_are_read_and_other_topics_skipped() {
        // The examples of the Beacon API specification (beacon-APIs apis/eventstream/index.yaml).
        let frame = |event: &str, data: &str| Frame {
            event: event.into(),
            data: data.into(),
            first_byte_unix_micros: 0,
        };
        let reorg = frame(
            "chain_reorg",
            r#"{"slot":"200","depth":"50","old_head_block":"0x9a2fefd2fdb57f74993c7780ea5b9030d2897b615b89f808011ca5aebed54eaf","new_head_block":"0x76262e91970d375a19bfe8a867288d7b9cde43c8635f598d93d39d041706fc76","old_head_state":"0x9a2fefd2fdb57f74993c7780ea5b9030d2897b615b89f808011ca5aebed54eaf","new_head_state":"0x600e852a08c1200654ddf11025f1ceacb3c2e74bdd5c630cde0838b2591b69f9","epoch":"2","execution_optimistic": false}"#,
        );
        let Some(EventKind::Reorg(read)) = EventKind::read(&reorg).unwrap() else { panic!("a reorg") };
        assert_eq!((read.slot, read.depth), (Slot(200), 50));
        let of_nimbus = frame("chain_reorg", &reorg.data.replace(r#""epoch":"2","#, ""));
        assert_eq!(EventKind::read(&of_nimbus).unwrap(), Some(EventKind::Reorg(read)));
        let finalized = frame(
            "finalized_checkpoint",
            r#"{"block":"0x9a2fefd2fdb57f74993c7780ea5b9030d2897b615b89f808011ca5aebed54eaf","state":"0x600e852a08c1200654ddf11025f1ceacb3c2e74bdd5c630cde0838b2591b69f9","epoch":"2","execution_optimistic": false}"#,
        );
        assert!(
            matches!(EventKind::read(&finalized), Ok(Some(EventKind::Finalized(f))) if f.epoch == Epoch(2))
        );
        assert_eq!(EventKind::read(&frame("block", "{}")).unwrap(), None);
        assert!(EventKind::read(&frame("head", "{}")).is_err());
    }
}
