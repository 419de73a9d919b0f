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
        /// The handshake timed out, or the connection broke during it.
        HandshakeTimeout => "handshake_timeout",
        /// There is no room, and it shares no subnet with us.
        NoSharedSubnet => "no_shared_subnet",
        /// There is no room, and other peers serve us better.
        Trimmed => "trimmed",
        /// Its score reached the graylist threshold.
        BadScore => "bad_score",
        /// It kept sending more messages than the whole network carries.
        Flooding => "flooding",
        /// It stopped answering pings.
        PingTimeout => "ping_timeout",
        /// It does not speak gossipsub.
        NoGossip => "no_gossip",
        /// A gossip stream was missing in one direction for too long.
        NoStream => "no_stream",
        /// It delivered nothing on a subnet where messages were expected, and another peer replaced it.
        Silent => "silent",
        /// We are stopping.
        Shutdown => "shutdown",
    }
}

impl DisconnectReason {
    /// Whether this reason causes a temporary ban.
    pub(crate) const fn bars(self) -> bool {
        matches!(self, Self::BadScore | Self::Trimmed | Self::Flooding | Self::Silent)
    }

    /// Whether a new connection from the peer cancels this reason.
    pub(crate) const fn is_cleared_by_reconnect(self) -> bool {
        matches!(self, Self::PingTimeout) || self.is_gossip_failure()
    }

    /// Whether gossip failed on the connection; a new one may help.
    pub(crate) const fn is_gossip_failure(self) -> bool {
        matches!(self, Self::NoGossip | Self::NoStream)
    }

    /// The metric label.
    #[must_use]
    pub const fn label(self) -> &'static str {
        self.name()
    }
}
