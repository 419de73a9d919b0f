//! Why peers are disconnected.

types::named_enum! {
    /// Why a connection ended.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
    pub enum DisconnectReason {
        /// The peer, or the network between us, closed it.
        Remote => "remote",
        /// Its network id is not ours: another network or fork.
        OtherNetwork => "other_network",
        /// Its handshake was missing, malformed or badly signed.
        HandshakeFailed => "handshake_failed",
        /// It did not finish a handshake: the time was over, or the connection broke.
        HandshakeTimeout => "handshake_timeout",
        /// There is no room, and it shares no subnet with us.
        NoSharedSubnet => "no_shared_subnet",
        /// There is no room, and other peers serve us better.
        Trimmed => "trimmed",
        /// Its score reached the graylist threshold.
        BadScore => "bad_score",
        /// It went on bringing more messages than the whole network carries.
        Flooding => "flooding",
        /// It stopped answering pings.
        PingTimeout => "ping_timeout",
        /// It does not speak gossipsub.
        NoGossip => "no_gossip",
        /// A gossip stream was missing in one direction for too long.
        NoStream => "no_stream",
        /// It brought nothing on a subnet on which messages were due, and another peer has taken its place.
        Silent => "silent",
        /// We are stopping.
        Shutdown => "shutdown",
    }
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

    /// The metric label.
    #[must_use]
    pub const fn label(self) -> &'static str {
        self.name()
    }
}
