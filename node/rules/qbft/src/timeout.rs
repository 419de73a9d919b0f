//! Handles the expiry of the round timer (ssv-spec `qbft/timeout.go`).

use types::RefusalCode;

use crate::instance::Effects;
use crate::{Instance, Refusal};

impl Instance {
    /// Handles a round timeout: broadcasts a round change, and moves to the next round. We broadcast first,
    /// because the next round may be the cut-off round, in which the instance gives up and sends nothing.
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
