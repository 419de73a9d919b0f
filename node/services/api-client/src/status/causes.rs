//! Causes of a node's problems, and its free disk space.

use health::{Code, Fault, Stops, Urgency};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use types::Open;

/// One obstacle or note. TROUBLESHOOTING.md lists the codes; later versions add some.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Cause {
    /// Its kind, such as `beacon_unavailable`. Stable: compare this, not the sentence.
    pub code: Open<Code>,
    /// What is the matter, for people. The wording may change.
    pub sentence: String,
    /// What to do.
    pub remedy: String,
    /// Who has to act: `this_machine`, `beacon_node`, `execution_client`, `signer`, `relay`, `network`,
    /// `other_operators`, `owner`, `etcd`, `chain`, `nobody` or `not_known`.
    pub fault: Open<Fault>,
    /// What it stops at worst: `nothing`, `records`, `some_duties`, `signing` (attestations and blocks),
    /// `all_duties` or `failover`.
    pub stops: Open<Stops>,
    /// How soon a person has to look if it lasts: `page`, `ticket` or `none`.
    pub urgency: Open<Urgency>,
    /// Whether it makes the node not ready; otherwise it is a note.
    pub is_obstacle: bool,
    /// The code of the root cause that it follows from, which stands earlier in the list; null for a root
    /// cause.
    pub explained_by: Option<Open<Code>>,
    /// What to show under that root cause: the sentence, without advice that would mislead there. Null for a
    /// root cause.
    pub consequence: Option<String>,
    /// The operators to contact.
    pub operators: Vec<u64>,
    /// The committee that it is about, 0x-hex.
    pub committee: Option<String>,
}

/// A file system that the node writes to.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Disk {
    /// `data` for the data directory; `history` for the slashing protection database, if that is on another
    /// file system.
    pub holds: String,
    /// Where it was measured.
    pub path: String,
    /// Bytes that the node may still write; null if the file system does not tell.
    pub free_bytes: Option<u64>,
    /// Its size; null if it does not tell.
    pub total_bytes: Option<u64>,
    /// Whether less than a tenth is free, counted as at least 128 MiB and at most 2 GiB.
    pub is_low: bool,
    /// Whether less than 64 MiB is free.
    pub is_full: bool,
}
