//! What became of a slot's gossip.

use std::fmt;
use std::time::Duration;

use types::Slot;

/// From a message's first copy to each copy that the node sent on; zero where there was none.
#[derive(Debug, Clone, Copy, Default)]
pub struct Delays {
    pub median: Duration,
    pub p99: Duration,
}

impl Delays {
    pub(super) fn of(mut delays: Vec<Duration>) -> Self {
        delays.sort_unstable();
        let at = |percent: usize| delays.get(delays.len() * percent / 100).copied().unwrap_or_default();
        Self { median: at(50), p99: at(99) }
    }
}

/// The figures of one slot.
#[derive(Debug, Clone, Default)]
pub struct Report {
    pub slot: Slot,
    pub messages: usize,
    pub signatures: usize,
    /// Of the messages, each counted once and as an RPC of its own: what a plain router sends to each peer.
    pub bytes: usize,
    pub copies_brought: usize,
    /// Of those copies, each as an RPC of its own; so are [`Self::bytes_got`].
    pub bytes_brought: usize,
    /// Not brought because the node had said IDONTWANT.
    pub copies_spared: usize,
    pub copies_got: usize,
    pub bytes_got: usize,
    /// Messages that a peer in the node's mesh neither had nor got.
    pub missed: usize,
    /// Peers on each topic, summed; and how many of those were in the node's mesh all along.
    pub seats: usize,
    pub seats_in_mesh: usize,
    /// Of selection proofs, and of the rest.
    pub proofs: Delays,
    pub others: Delays,
    /// How late the latest copy was brought: the peers were too slow, or the node did not read.
    pub behind: Duration,
}

impl fmt::Display for Delays {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{:.1} ms (p99 {:.1})", self.median.as_secs_f64() * 1e3, self.p99.as_secs_f64() * 1e3)
    }
}

impl fmt::Display for Report {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { slot, messages, signatures, copies_brought, copies_spared, copies_got, .. } = self;
        let Self { missed, seats, seats_in_mesh, proofs, others, .. } = self;
        let [bytes, brought, got] =
            [self.bytes, self.bytes_brought, self.bytes_got].map(|bytes| bytes / 1_024);
        write!(
            out,
            "slot {slot}: {messages} messages, {signatures} signatures, {bytes} KiB; brought {copies_brought} \
             ({brought} KiB), spared {copies_spared}, got {copies_got} ({got} KiB), missed {missed}; mesh {seats_in_mesh} of \
             {seats}; proofs sent on after {proofs}, others {others}; behind {} ms",
            self.behind.as_millis()
        )
    }
}
