//! Schema 2 of `journal`: the event log. `duties` and `peers` are as [schema 1](super::step_0001) lays them out; no node of schema 1 wrote to `events` or
//! `cursors`.
//!
//! | Table | Key | Value, JSON |
//! |---|---|---|
//! | `events` | sequence u64, from 1 | the event |
//! | `ids` | event id | its sequence |
//! | `logs` | block u64, log index u64 | a contract event that the log knows to be in the chain |
//! | `states` | name | the last reported state of a validator, committee, cluster or the node; under `head`, `network` and `contract`, the log's own state |
//! | `cursors` | subscriber name | how far it was served |
//! | `letters` | subscriber name, `/`, sequence u64 | an event that the subscriber refused |

use crate::lineage::{Step, no_rows_yet};

pub(super) const STEP: Step = Step { number: 2, name: "events", apply: no_rows_yet };
