//! The files with the node's keys, and their passwords.

pub mod network_key;
pub mod operator_key;
pub mod password;
