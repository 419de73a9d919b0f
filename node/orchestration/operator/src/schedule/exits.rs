//! Ends the duties of voluntary exits that have reached the chain or whose requests were cancelled.

use std::sync::Arc;

use duty::{DutyEnd, FailureReason};
use tokio::task::JoinHandle;
use types::{BeaconRole, Epoch, MessageId, RunnerRole};
use vault::PendingExit;

use crate::committee::CommitteeEvent;
use crate::committee::context::Context;
use crate::committee::duties::run::DutyId;
use crate::committee::routes::Mailboxes;
use crate::state::exits::ExitDuty;

/// Ends the duties of voluntary exits that were cancelled or are already on chain. The requests of on-chain
/// exits are deleted from the slashing protection database in a background task, whose handle is returned.
/// The scheduler does not wait for it.
pub(crate) async fn end_finished_exits(context: &Arc<Context>, routes: &Mailboxes) -> Option<JoinHandle<()>> {
    for (exit, duty) in context.exits.drop_cancelled().await {
        let is_on_chain = context.statuses.has_exit_epoch(duty.validator);
        let end =
            if is_on_chain { DutyEnd::Submitted } else { DutyEnd::Failed(FailureReason::ExitCancelled) };
        end_duty(context, routes, (exit, duty), end).await;
    }
    let mut done = Vec::new();
    for exit in context.exits.pending_exits() {
        let known = context.statuses.get(&exit.validator);
        let Some(validator) = known.filter(|known| known.exit_epoch != Epoch::FAR_FUTURE) else { continue };
        tracing::info!(validator = %exit.validator, epoch = %validator.exit_epoch, "voluntary exit confirmed on chain");
        if let Some(duty) = context.exits.remove_from_memory(exit) {
            // The exit is on chain, so the duty succeeded even if another operator submitted it.
            end_duty(context, routes, (exit, duty), DutyEnd::Submitted).await;
        }
        done.push(exit);
    }
    let exits = Arc::clone(&context.exits);
    (!done.is_empty()).then(|| tokio::spawn(async move { exits.delete_from_database(done).await }))
}

/// Records `end` as the outcome of an exit's duty, and tells the committee's task to stop that duty.
async fn end_duty(
    context: &Context,
    routes: &Mailboxes,
    (exit, duty): (PendingExit, ExitDuty),
    end: DutyEnd,
) {
    context.ledger.end_duty(exit.slot, duty.validator, BeaconRole::VoluntaryExit, end);
    let domain = context.clock.rules().network.domain_at(exit.slot);
    let message_id = MessageId::validator(domain, RunnerRole::VoluntaryExit, &exit.validator);
    if let Some(mailbox) = routes.existing_mailbox(duty.committee) {
        mailbox.send(CommitteeEvent::Done(DutyId { slot: exit.slot, message_id })).await;
    }
}
