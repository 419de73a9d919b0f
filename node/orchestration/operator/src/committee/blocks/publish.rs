//! Publishes a signed block, and from Gloas on its execution payload. `beacon` runs one task for each beacon
//! node; this module gives them their deadlines, and reports the results to the log and the duty.

use std::sync::Arc;
use std::time::Duration;

use beacon::{BeaconError, PayloadFacts, PublicationTimes};
use duty::Input;
use duty::collector::SignatureId;
use tokio::sync::oneshot;
use types::Slot;
use types::beacon::gloas::proposal::SignedEnvelopeContents;
use types::beacon::{AnyProposedBlock, AnySignedProposal};

use crate::batching::submissions::Refused;
use crate::clock::SlotClock;
use crate::committee::blocks::record::record_signed_block;
use crate::committee::submit::group_ids_by_result;
use crate::committee::{Context, DutyId, DutyRun, EffectExecutor, WeakMailbox};
use crate::ledger::scope::DutyScope;

/// Hands a signed payload, with the ID of its signature, to the task that publishes its block.
pub(crate) type PayloadSender = oneshot::Sender<(SignatureId, Box<SignedEnvelopeContents>)>;

impl EffectExecutor {
    /// Publishes a block in the background, and then the payload that is sent through the returned channel.
    /// `decided` is the block in the form in which consensus decided it.
    pub(crate) fn publish_block(
        &self,
        run: &DutyRun,
        id: SignatureId,
        proposal: Box<AnySignedProposal>,
        decided: Box<AnyProposedBlock>,
    ) -> PayloadSender {
        let (sender, signed_payload) = oneshot::channel();
        let context = Arc::clone(&self.context);
        let duty = Proposal { context, mailbox: self.mailbox.clone(), id: run.id, scope: run.scope };
        tokio::spawn(async move { duty.publish(id, &proposal, &decided, signed_payload).await });
        sender
    }
}

/// The duty whose block is published.
struct Proposal {
    context: Arc<Context>,
    mailbox: WeakMailbox,
    id: DutyId,
    scope: DutyScope,
}

impl Proposal {
    async fn publish(
        &self,
        signature: SignatureId,
        proposal: &AnySignedProposal,
        decided: &AnyProposedBlock,
        signed_payload: oneshot::Receiver<(SignatureId, Box<SignedEnvelopeContents>)>,
    ) {
        let Context { clock, beacon, ledger, .. } = &*self.context;
        let slot = self.id.slot;
        let (outcome, outlet) = beacon.publish_block(proposal, publication_times(clock, slot));
        let root = decided.block_root();
        let facts = PayloadFacts::of(decided);
        ledger.update_records(self.scope, |record| record_signed_block(record, root, facts));
        let block = async {
            let result = outcome.wait().await;
            if result.is_ok() {
                let validator = signature.validator;
                tracing::info!(%slot, %validator, %root, blinded = proposal.is_blinded(), "block published");
            }
            self.report(signature, result).await;
        };
        let payload = async {
            // Only the operator whose beacon node built the payload has it. For others the duty just ends.
            let Ok((signature, payload)) = signed_payload.await else { return };
            let result = outlet.publish(*payload).await;
            if result.is_ok() && clock.time_into(slot) > clock.times().payload_due() {
                tracing::warn!(%slot, %root, "payload published late: the chain may leave it out; check the beacon nodes' load");
            } else if result.is_ok() {
                tracing::info!(%slot, %root, "payload published");
            }
            self.report(signature, result).await;
        };
        tokio::join!(biased; block, payload);
    }

    /// Tells the duty's runner and record how the publication of a block or payload ended.
    async fn report(&self, signature: SignatureId, result: Result<(), BeaconError>) {
        let note = |_, error: &str| self.context.record_beacon_error(self.scope, error);
        for (ids, result) in group_ids_by_result(vec![signature], result.map(|()| Refused::new()), note) {
            self.mailbox.send_input(self.id, Input::Submitted { ids, result }).await;
        }
    }
}

/// Returns the deadlines of a publication in `slot` that begins now. Attempts go on after the payload is due:
/// the next proposer builds on a late payload unless most payload attesters have voted against it.
fn publication_times(clock: &SlotClock, slot: Slot) -> PublicationTimes {
    let times = clock.times();
    let fork = clock.rules().beacon.fork_at(clock.epoch_of(slot));
    let until = |time: Duration| time.saturating_sub(clock.time_into(slot));
    PublicationTimes {
        last_call: until(times.payload_last_call_at()),
        block_due: until(times.votes_due(fork)),
        due: until(if fork.is_gloas() { times.payload_due() } else { times.votes_due(fork) }),
        end: until(times.slot()),
        retry: times.publish_retry(),
        max_pause: times.max_publish_pause(),
        stall: times.publish_stall(),
    }
}
