//! The monitors as the rest of the crate uses them.

mod committees;
mod lag;
mod slowness;
pub(super) mod watches;
