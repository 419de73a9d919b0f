//! Why peers are disconnected.

/// Why a connection ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum DisconnectReason {
    /// The peer, or the network between us, closed it.
    Remote,
    /// Its network id is not ours: another network or fork.
    OtherNetwork,
    /// Its handshake was missing, malformed or badly signed.
    HandshakeFailed,
    /// It did not finish a handshake: the time was over, or the connection broke.
    HandshakeTimeout,
    /// There is no room, and it shares no subnet with us.
    NoSharedSubnet,
    /// There is no room, and other peers serve us better.
    Trimmed,
    /// Its score reached the graylist threshold.
    BadScore,
    /// It went on bringing more messages than the whole network carries.
    Flooding,
    /// It stopped answering pings.
    PingTimeout,
    /// It does not speak gossipsub.
    NoGossip,
    /// A gossip stream was missing in one direction for too long.
    NoStream,
    /// It brought nothing on a subnet on which messages were due, and another peer has taken its place.
    Silent,
    /// We are stopping.
    Shutdown,
}

impl DisconnectReason {
    /// Whether the peer may not come back for a while.
    pub(crate) const fn bars(self) -> bool {
        matches!(self, Self::BadScore | Self::Trimmed | Self::Flooding | Self::Silent)
    }

    /// Whether it no longer holds when the peer opens another connection.
    pub(crate) const fn is_cleared_by_reconnect(self) -> bool {
        matches!(self, Self::PingTimeout) || self.is_want_of_gossip()
    }

    /// Whether the connection carried no gossip, which a new one may.
    pub(crate) const fn is_want_of_gossip(self) -> bool {
        matches!(self, Self::NoGossip | Self::NoStream)
    }

    /// Every reason.
    pub const ALL: [Self; 13] = [
        Self::Remote,
        Self::OtherNetwork,
        Self::HandshakeFailed,
        Self::HandshakeTimeout,
        Self::NoSharedSubnet,
        Self::Trimmed,
        Self::BadScore,
        Self::Flooding,
        Self::PingTimeout,
        Self::NoGossip,
        Self::NoStream,
        Self::Silent,
        Self::Shutdown,
    ];

    /// The metric label.
    #[must_use]
    pub const fn label(self) -> &'static str {
        match self {
            Self::Remote => "remote",
            Self::OtherNetwork => "other_network",
            Self::HandshakeFailed => "handshake_failed",
            Self::HandshakeTimeout => "handshake_timeout",
            Self::NoSharedSubnet => "no_shared_subnet",
            Self::Trimmed => "trimmed",
            Self::BadScore => "bad_score",
            Self::Flooding => "flooding",
            Self::PingTimeout => "ping_timeout",
            Self::NoGossip => "no_gossip",
            Self::NoStream => "no_stream",
            Self::Silent => "silent",
            Self::Shutdown => "shutdown",
        }
    }
}
