//! Dialling the trusted peers, and saying why one is missing.

use std::error::Error;
use std::time::Instant;

use libp2p::swarm::DialError;

use super::Service;
use crate::peers::table::{DisconnectReason, truncated};

impl Service {
    /// Dials trusted peers once we have topics: a duplicate instance may be using our identity until then.
    pub(super) fn dial_trusted(&mut self) {
        if !self.topics_known {
            return;
        }
        let now = Instant::now();
        let (peers, dialing, gate) = (&self.peers, &self.dialing, &self.swarm.behaviour().gate);
        let due = self.trusted.due(now, &mut self.names, |peer| {
            peers.contains(peer) || dialing.contains(peer) || gate.is_barred(peer, now)
        });
        for (peer, addresses) in due {
            self.dial(peer, addresses);
        }
    }
}

/// Why a dial has failed, for the operator.
pub(super) fn describe_dial_error(error: &DialError) -> String {
    if let DialError::WrongPeerId { obtained, .. } = error {
        format!("a different peer responds at its address: {obtained}")
    } else if let DialError::Transport(attempts) = error
        && let Some((address, error)) = attempts.first()
    {
        // libp2p's outer errors are empty or redundant.
        let layers = std::iter::successors(Some(error as &dyn Error), |error| (*error).source());
        let cause = layers.map(ToString::to_string).filter(|text| !text.is_empty()).last();
        let address = address.to_string();
        let place = address.split("/p2p/").next().unwrap_or_default();
        format!("{place}: {}", truncated(&cause.unwrap_or_default()))
    } else {
        truncated(&error.to_string())
    }
}

/// Describes a disconnection for the operator; `None` for our own shutdown.
pub(super) fn describe_disconnect(reason: DisconnectReason) -> Option<String> {
    (reason != DisconnectReason::Shutdown).then(|| format!("disconnected: {}", reason.label()))
}
