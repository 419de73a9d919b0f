//! The event log, and its delivery to subscribers.
