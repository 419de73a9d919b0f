//! Block proposals: requesting a block, checking the leader's block, and timing the two QBFT rounds.

pub(crate) mod check;
pub(crate) mod direct_builders;
pub(crate) mod fetch;
pub(crate) mod first_round;
pub(crate) mod owner_rules;
pub(crate) mod publish;
pub(crate) mod record;
pub(crate) mod request_times;
pub(crate) mod round_times;
pub(crate) mod settings;
pub(crate) mod watch;
