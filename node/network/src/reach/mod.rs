//! How others reach this node, and this node its trusted peers: sockets, host names, and the router's ports.

pub(crate) mod names;
pub(crate) mod sockets;
pub(crate) mod upnp;

use libp2p::PeerId;

use crate::address::TrustedPeer;

/// How all that stands, as of the last heartbeat.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Reach {
    /// This node as others would list it among their trusted peers: by its host names, and by the addresses of its record.
    pub addresses: Vec<TrustedPeer>,
    /// The trusted peers.
    pub trusted: Vec<TrustedStatus>,
    /// What is wrong with the own host names and with UPnP, each with its remedy.
    pub problems: Vec<String>,
}

/// How one trusted peer stands.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TrustedStatus {
    /// Who.
    pub peer: PeerId,
    /// Whether it has finished the handshake.
    pub is_connected: bool,
    /// Why not; none before the first attempt has ended.
    pub problem: Option<String>,
}
