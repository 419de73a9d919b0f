//! The handshake: each side sends its signed network ID and subnets, and disconnects if the other's do not
//! match.

pub(crate) mod codec;
pub(crate) mod envelope;
pub(crate) mod info;
mod json;
