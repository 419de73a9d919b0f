//! What the registry keeps in its database.

pub(crate) mod activity;
pub(crate) mod basis;
pub(crate) mod binding;
pub(crate) mod db;
pub(crate) mod firsts;
pub(crate) mod moves;
pub(crate) mod origin;
pub(crate) mod reading;
