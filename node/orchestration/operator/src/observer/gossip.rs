//! An observer's handling of gossip: it validates each message like an operator's node, then records its
//! signers and arrival time.

use std::sync::Arc;

use arc_swap::ArcSwap;
use network::{InboundMessage, NetworkHandle, Verdict};
use parking_lot::Mutex;
use types::{MessageId, RunnerRole};
use validation::SeenState;

use super::dry_run::DryRun;
use super::pending::PendingDuties;
use crate::clock::unix_micros;
use crate::intake::probe::DuplicateProbe;
use crate::intake::{ExceededLimit, MessageHandler, validate};
use crate::overview::Overview;
use crate::state::duty_view::DutyCacheView;
use crate::state::registry_view::GossipRegistryView;

/// An observer's handler of gossip messages: it validates them, and records their signers and arrival times.
pub(super) struct GossipHandler {
    pub node: Arc<Overview>,
    pub network: NetworkHandle,
    pub registry_view: Arc<ArcSwap<GossipRegistryView>>,
    pub seen: Mutex<SeenState>,
    pub pending: Arc<PendingDuties>,
    pub dry_run: Option<Arc<DryRun>>,
}

impl MessageHandler for GossipHandler {
    type Message = InboundMessage;

    /// Returns `true` if the message id belongs to an observed committee or validator.
    fn is_own(&self, id: &MessageId) -> bool {
        self.node.directory.load().is_own_message(id)
    }

    /// Validates a gossip message and, if it is for an observed duty, records its signers and arrival time.
    fn handle(&self, message: InboundMessage) {
        let Overview { clock, directory, duty_cache, verdicts, monitors, ledger, .. } = &*self.node;
        let duties = DutyCacheView { duty_cache, exits: None, rules: &clock.rules().network };
        let accepted = verdicts.validate_and_report(
            &self.network,
            clock,
            message,
            |_| false,
            |message| {
                validate(message, clock, (&directory.load(), &self.registry_view.load()), &duties, &self.seen)
            },
        );
        let Some((candidate, _)) = accepted else { return };
        let (slot, message) = (candidate.slot(), &candidate.message);
        let id = &message.ssv_message.msg_id;
        if !self.is_own(id) || DuplicateProbe::parse(&message.ssv_message).is_some() {
            return;
        }
        // Record the signer as online in the message's slot, but cap that at the next slot. Proposer
        // preferences are for a slot far in the future, and do not show that their signer will be online
        // then.
        monitors.quorums.record_message(&candidate, slot.min(clock.slot().next()));
        let micros = clock.micros_into_slot(slot, unix_micros());
        if let Some(dry_run) = &self.dry_run {
            dry_run.on_message(&candidate, &directory.load(), micros);
        }
        if matches!(id.role(), RunnerRole::Committee | RunnerRole::Proposer) {
            ledger.record_message(slot, candidate.committee, message, micros);
            self.pending.on_message(&candidate);
        }
    }

    /// Called when a full validation queue has dropped `message`. Counts the drop, and reports the message to
    /// the network layer as ignored.
    fn dropped(&self, message: InboundMessage, bound: ExceededLimit) {
        self.node.drops.add(bound.into(), 1);
        self.network.verdict(message.receipt, Verdict::Ignore);
    }
}
