//! Handles the expiry of the round timer (ssv-spec `qbft/timeout.go`).

use types::RefusalCode;

use crate::instance::Effects;
use crate::{Instance, Refusal};

impl Instance {
    /// Broadcasts a round change, and moves to the next round. The broadcast comes first, so that the round
    /// change to the cut-off round is still sent before the instance stops.
    pub(crate) fn on_timeout(&mut self, effects: &mut Effects) -> Result<(), Refusal> {
        if !self.can_process_messages() {
            return Err(RefusalCode::TimeoutInstance.into());
        }
        let next = self.state.round.next();
        let sent = self.create_round_change(next).and_then(|message| self.broadcast(message, effects));
        self.move_to_round(next, effects);
        sent
    }
}
