//! The network task's counters since startup, for metrics.

use crate::DisconnectReason;

/// Counts by connection direction.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ByDirection {
    /// Inbound.
    pub inbound: u64,
    /// Outbound.
    pub outbound: u64,
}

impl ByDirection {
    pub(crate) const fn count(&mut self, direction: crate::Direction) {
        count(match direction {
            crate::Direction::Inbound => &mut self.inbound,
            crate::Direction::Outbound => &mut self.outbound,
        });
    }
}

/// The network task's counters since startup.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Traffic {
    /// Peers that finished the handshake.
    pub connected: ByDirection,
    /// Handshaken peers that then left.
    pub disconnected: ByDirection,
    /// Peers gone before finishing the handshake.
    pub refused: ByDirection,
    /// Node records that became candidates for dialling.
    pub records_accepted: u64,
    /// Node records of another network or fork.
    pub records_of_other_networks: u64,
    /// Node records without a TCP address.
    pub records_without_address: u64,
    /// Gossip messages received, duplicates not counted.
    pub messages_in: u64,
    /// Own messages published.
    pub messages_out: u64,
    /// Handshakes that this node began.
    pub requests_sent: u64,
    /// Handshakes that peers began.
    pub requests_received: u64,
    /// Handshakes that this node answered.
    pub responses_sent: u64,
    /// Handshakes that peers answered.
    pub responses_received: u64,
    /// Disconnects by reason.
    pub(crate) partings: [u64; DisconnectReason::ALL.len()],
}

impl Traffic {
    /// Peers that left for this reason, before or after their handshake.
    #[must_use]
    pub const fn parted(&self, reason: DisconnectReason) -> u64 {
        self.partings[reason as usize]
    }

    pub(crate) const fn count_parting(&mut self, reason: DisconnectReason) {
        count(&mut self.partings[reason as usize]);
    }
}

pub(crate) const fn count(counter: &mut u64) {
    *counter = counter.saturating_add(1);
}
