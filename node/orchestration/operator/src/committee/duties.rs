//! What all duties have in common: their state, their start, their deadlines and their outcomes.

pub(crate) mod advance;
pub(crate) mod deadlines;
pub(crate) mod followed;
pub(crate) mod lifecycle;
pub(crate) mod outcomes;
pub(crate) mod precedence;
pub(crate) mod record;
pub(crate) mod run;
pub(crate) mod runner;
pub(crate) mod staggered_start;
