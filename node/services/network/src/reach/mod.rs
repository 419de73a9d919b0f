//! Reachability of this node and of its trusted peers: sockets, host names, and UPnP port forwarding.

pub(crate) mod names;
pub(crate) mod sockets;
pub(crate) mod upnp;

use libp2p::PeerId;

use crate::address::TrustedPeer;
use crate::peers::reception::TurnedAway;

/// Reachability, as of the last heartbeat.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Reach {
    /// This node's addresses, for others' lists of trusted peers: by its host names, and by the addresses in
    /// its ENR.
    pub addresses: Vec<TrustedPeer>,
    /// The trusted peers.
    pub trusted: Vec<TrustedStatus>,
    /// Problems with our own host names and with UPnP, each with its remedy.
    pub problems: Vec<String>,
    /// Set while most nodes are on another domain, or keep dropping this one.
    pub turned_away: Option<TurnedAway>,
}

/// One trusted peer's status.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TrustedStatus {
    /// ID.
    pub peer: PeerId,
    /// Whether it has finished the handshake.
    pub is_connected: bool,
    /// Why it is down; `None` until a dial has ended.
    pub problem: Option<String>,
}
