//! Beacon API endpoints, one file per group.

pub(crate) mod aggregation;
pub(crate) mod block_contents;
pub(crate) mod blocks;
pub(crate) mod builders;
pub(crate) mod data;
pub(crate) mod duties;
pub(crate) mod finality;
pub(crate) mod liveness;
pub(crate) mod offers;
pub(crate) mod payload_votes;
pub(crate) mod payloads;
pub(crate) mod payout;
pub(crate) mod preferences;
pub(crate) mod publishing;
pub(crate) mod queues;
pub(crate) mod registrations;
pub(crate) mod rewards;
pub(crate) mod submissions;
pub(crate) mod validators;
pub(crate) mod witnesses;
