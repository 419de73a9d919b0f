//! Schema 2 of `journal`: the event log. `duties` and `peers` are as in [schema 1](super::step_0001); schema
//! 1 never used `events` or `cursors`.
//!
//! | Table | Key | Value, JSON |
//! |---|---|---|
//! | `events` | sequence u64, from 1 | the event |
//! | `ids` | event id | its sequence |
//! | `logs` | block u64, log index u64 | a contract event that the log knows to be in the chain |
//! | `states` | name | the last reported state of a validator, committee, cluster or the node |
//! | `states` | `head`, `network`, `contract` | the log's own state |
//! | `cursors` | subscriber name | its delivery position |
//! | `letters` | subscriber name, `/`, sequence u64 | an event that the subscriber refused |

use crate::lineage::{Step, no_rows_yet};

pub(super) const STEP: Step = Step { number: 2, name: "events", apply: no_rows_yet };
