//! The long-running tasks that [`crate::wire`] starts. Each connects the configuration to the crate that does
//! its work.

pub mod accounting;
pub mod ceremonies;
pub(crate) mod journal_upkeep;
pub(crate) mod next_sync_committee;
pub(crate) mod observer_task;
pub(crate) mod operator_task;
pub mod remote_signer;
pub(crate) mod schedule_change;
pub mod spare_clients;
pub mod standby_group;
pub(crate) mod status_log;
pub(crate) mod takeover;
