//! SSV messages that a committee sends, and received ones that wait for their duty.

pub(crate) mod broadcast;
pub(crate) mod early;
pub(crate) mod outbox;
pub(crate) mod unfinished_exits;
mod unsent_preferences;
