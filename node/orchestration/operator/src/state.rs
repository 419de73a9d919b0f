//! The node's cached state: the registry's validators, their beacon chain status, their duties and exits.

pub(crate) mod condition;
pub(crate) mod costs;
pub(crate) mod directory;
pub(crate) mod directory_builder;
pub(crate) mod duty_cache;
pub(crate) mod duty_fetcher;
pub(crate) mod duty_view;
pub(crate) mod epoch_position;
pub(crate) mod exits;
pub(crate) mod fee_recipients;
pub(crate) mod foreign_refresh;
pub(crate) mod heads;
pub(crate) mod own_refresh;
pub(crate) mod preferences;
pub(crate) mod ranks;
pub(crate) mod recent_heads;
pub(crate) mod registrations;
pub(crate) mod registry_view;
pub(crate) mod selection;
pub(crate) mod subscriptions;
pub(crate) mod sync_membership;
#[cfg(test)]
mod tests;
pub(crate) mod urgency;
pub(crate) mod validator_statuses;
