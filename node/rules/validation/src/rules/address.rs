//! Rules 19 to 28: checks a message's domain, role, duty executor, signers and topic.

use types::{CommitteeId, MessageId, OperatorId, PublicKeyBytes, SubnetId, ValidatorIndex};

use super::Context;
use super::envelope::Envelope;
use crate::inbound::{Inbound, Topic};
use crate::ports::{ValidatorStanding, ValidatorView};
use crate::refusal::{Refusal, Result};

/// Who performs a message's duty.
pub(super) struct DutyAssignee<'a> {
    pub(super) committee: CommitteeId,
    /// Ascending.
    pub(super) operators: &'a [OperatorId],
    pub(super) executor: Executor<'a>,
}

/// The committee or validator in a message ID.
#[derive(Clone, Copy)]
pub(super) enum Executor<'a> {
    /// All validators of the committee.
    Committee {
        /// Its number of validators.
        registered: usize,
        /// Its validators' known beacon chain indices.
        known: &'a [ValidatorIndex],
    },
    /// One validator.
    Validator(PublicKeyBytes, ValidatorIndex),
}

/// Rules 19 to 28.
pub(super) fn resolve<'a>(
    context: &Context<'a>,
    inbound: &Inbound<'_>,
    envelope: &Envelope,
) -> Result<DutyAssignee<'a>> {
    let message = &envelope.message;
    let id = message.ssv_message.msg_id;
    if context.rules.network.forks.domain(envelope.forks.ssv) != Some(id.domain()) {
        return Err(Refusal::WrongDomain);
    }
    if !id.role().exists_in(envelope.forks) {
        return Err(Refusal::InvalidRole);
    }
    let assignee = if id.role().is_committee_role() {
        check_padding(id)?;
        resolve_committee(context, id.committee_id())?
    } else {
        resolve_validator(context, inbound, id.validator_key())?
    };
    if message.operator_ids.iter().any(|signer| assignee.operators.binary_search(signer).is_err()) {
        return Err(Refusal::SignerNotInCommittee);
    }
    let subnet = SubnetId::of(envelope.forks.ssv, assignee.operators);
    if inbound.topic != (Topic { fork: envelope.forks.ssv, subnet }) {
        return Err(Refusal::IncorrectTopic);
    }
    Ok(assignee)
}

/// Rule 20. Each padding would make another message ID for the same duty, with limits of its own.
fn check_padding(id: MessageId) -> Result<()> {
    if id != MessageId::committee(id.domain(), id.role(), &id.committee_id()) {
        return Err(Refusal::MessageIdPadding);
    }
    Ok(())
}

/// Rules 21 and 22. Liquidation and validator states are not checked.
fn resolve_committee<'a>(context: &Context<'a>, id: CommitteeId) -> Result<DutyAssignee<'a>> {
    let view = context.registry.committee(&id).ok_or(Refusal::NonExistentCommittee)?;
    if view.registered == 0 {
        return Err(Refusal::NoValidators);
    }
    let executor = Executor::Committee { registered: view.registered, known: view.validators };
    Ok(DutyAssignee { committee: id, operators: view.operators, executor })
}

/// Rules 23 to 26.
fn resolve_validator<'a>(
    context: &Context<'a>,
    inbound: &Inbound<'_>,
    key: PublicKeyBytes,
) -> Result<DutyAssignee<'a>> {
    let view = context.registry.validator(&key).ok_or(Refusal::UnknownValidator)?;
    if view.liquidated {
        return Err(Refusal::ValidatorLiquidated);
    }
    let index = active_index(context, inbound, &view)?;
    Ok(DutyAssignee {
        committee: view.committee,
        operators: view.operators,
        executor: Executor::Validator(key, index),
    })
}

fn active_index(
    context: &Context<'_>,
    inbound: &Inbound<'_>,
    view: &ValidatorView<'_>,
) -> Result<ValidatorIndex> {
    let now = context.rules.epoch_at(inbound.received_at_millis);
    match view.standing {
        ValidatorStanding::Unknown => Err(Refusal::NoShareMetadata),
        ValidatorStanding::Attesting { index } => Ok(index),
        ValidatorStanding::PendingFrom { index, activation } if now.is_some_and(|now| activation <= now) => {
            Ok(index)
        }
        ValidatorStanding::PendingFrom { .. } | ValidatorStanding::NotAttesting => {
            Err(Refusal::ValidatorNotAttesting)
        }
    }
}
