//! Whether a node has a relay to pass registrations on to. Many have none, and build every block themselves.

use crate::http::error::CallError;
use crate::node::Node;
use std::time::{Duration, Instant};

/// What to tell of a node that has none.
pub(crate) const NO_RELAY: &str = "no relay: builder registrations are rejected, blocks are built locally. For MEV, connect it to mev-boost; either way leave \
 proposals.builder on, because the other operators need this node's signature";

impl Node {
    /// Awaits the `sending` of registrations, unless the node has said within `rest` that it takes none.
    pub async fn register(
        &self,
        rest: Duration,
        sending: impl Future<Output = Result<(), CallError>>,
    ) -> Result<(), CallError> {
        let said = self.health().no_relay.clone();
        if let Some((_, refusal)) = said.filter(|(at, _)| at.elapsed() < rest) {
            return Err(refusal);
        }
        let outcome = sending.await;
        match &outcome {
            Ok(()) => self.health().no_relay = None,
            Err(error) if error.takes_no_registrations() => {
                if self.health().no_relay.replace((Instant::now(), error.clone())).is_none() {
                    tracing::info!(node = %self.name, %error, "the beacon node has {NO_RELAY}");
                }
            }
            Err(_) => {}
        }
        outcome
    }
}
