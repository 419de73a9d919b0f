//! The rules in their order.

mod address;
mod consensus;
mod duty;
mod envelope;
mod partial;
mod weight;

use types::rules::{RoleRules, SlotForks};
use types::{BeaconFork, ChainRules, MessageId, MsgType, RunnerRole, SignedSsvMessage, Slot};

use self::address::DutyAssignee;
use self::envelope::Envelope;
use crate::candidate::{Candidate, Content};
use crate::inbound::Inbound;
use crate::ports::{DutyView, RegistryView};
use crate::refusal::{Refusal, Result};
use crate::seen::{SeenState, Update};

/// Everything that validation reads, except the seen state. It changes none of it.
#[derive(Clone, Copy)]
pub struct Context<'a> {
    /// The network and its clock.
    pub rules: &'a ChainRules,
    /// Operators, committees and validators.
    pub registry: &'a dyn RegistryView,
    /// Duties of all validators on our subnets.
    pub duties: &'a dyn DutyView,
}

impl<'a> Context<'a> {
    /// Decodes a message and applies the stateless rules. Large messages are decoded and hashed here, so that
    /// [`Examined::judge`], the only step that needs a lock on the seen state, is short.
    ///
    /// # Errors
    /// The first rule that it breaks.
    pub fn examine(&self, inbound: &Inbound<'a>) -> Result<Examined<'a>> {
        let envelope = envelope::open(self, inbound)?;
        let assignee = address::resolve(self, inbound, &envelope)?;
        let subject = ResolvedMessage {
            context: self,
            inbound,
            message: &envelope.message,
            forks: envelope.forks,
            assignee: &assignee,
        };
        let Some(content) = envelope.content else {
            return Err(subject.undecodable());
        };
        let (observation, count) = match &content {
            Content::Consensus(message) => (consensus::examine(&subject, message)?, Ok(())),
            Content::PartialSignatures(bundle) => partial::examine(&subject, bundle)?,
        };
        let update = subject.update(content.slot(), observation);
        let Envelope { message, forks, .. } = envelope;
        Ok(Examined { context: *self, inbound: *inbound, message, content, forks, assignee, update, count })
    }

    /// Applies every rule except RSA signature verification.
    ///
    /// # Errors
    /// The first rule that it breaks.
    pub fn judge(&self, inbound: &Inbound<'a>, seen: &SeenState) -> Result<Candidate> {
        self.examine(inbound)?.judge(seen)
    }
}

/// A message that passed all the stateless rules.
#[must_use = "the rules on repetition, order and time have not been looked at yet"]
pub struct Examined<'a> {
    context: Context<'a>,
    inbound: Inbound<'a>,
    message: SignedSsvMessage,
    content: Content,
    forks: SlotForks,
    assignee: DutyAssignee<'a>,
    update: Update,
    /// Result of the last rules, 72-75.
    count: Result<()>,
}

impl Examined<'_> {
    /// Applies the remaining rules in order: those on the seen state, and the cheap ones between and after
    /// them. A duplicate is refused here, before any signature is verified.
    ///
    /// # Errors
    /// The first rule that it breaks.
    pub fn judge(self, seen: &SeenState) -> Result<Candidate> {
        let subject = ResolvedMessage {
            context: &self.context,
            inbound: &self.inbound,
            message: &self.message,
            forks: self.forks,
            assignee: &self.assignee,
        };
        let before = seen.before(&self.update);
        match &self.content {
            Content::Consensus(message) => consensus::judge(&subject, message, &before)?,
            Content::PartialSignatures(bundle) => {
                partial::judge(&subject, bundle, &before)?;
                self.count?;
            }
        }
        let Self { message, content, forks, assignee, update, .. } = self;
        Ok(Candidate { message, content, fork: forks.ssv, committee: assignee.committee, update })
    }
}

/// A message whose signers, executor and topic are valid.
struct ResolvedMessage<'a> {
    context: &'a Context<'a>,
    inbound: &'a Inbound<'a>,
    message: &'a SignedSsvMessage,
    forks: SlotForks,
    assignee: &'a DutyAssignee<'a>,
}

impl ResolvedMessage<'_> {
    fn message_id(&self) -> MessageId {
        self.message.ssv_message.msg_id
    }

    fn role(&self) -> RunnerRole {
        self.message_id().role()
    }

    /// Rules 57, 30 and 58: the refusal for data that does not decode.
    fn undecodable(&self) -> Refusal {
        let too_big = self.message.ssv_message.msg_type == MsgType::PartialSignature
            && partial::check_data_size(self).is_err();
        if too_big { Refusal::PartialSignaturesTooBig } else { Refusal::UndecodableData }
    }

    /// The role's rules at the slot; rule 20 ensures that they exist.
    fn role_rules(&self) -> Result<RoleRules> {
        self.context.rules.network.role_rules(self.forks, self.role()).ok_or(Refusal::InvalidRole)
    }

    /// Whether this is a validator registration received after the first Gloas epoch. Proposer preferences
    /// have replaced those.
    fn is_obsolete_registration(&self) -> bool {
        let rules = self.context.rules;
        let (now, gloas) =
            (rules.epoch_at(self.inbound.received_at_millis), rules.beacon.forks.epoch_of(BeaconFork::Gloas));
        self.role() == RunnerRole::ValidatorRegistration
            && now.zip(gloas).is_some_and(|(now, gloas)| now > gloas)
    }

    /// Rules 53, 54, 69 and 70: the message is neither early nor late.
    fn arrived_in_time(&self, slot: Slot) -> Result<()> {
        let window = self.context.rules.window(slot, &self.role_rules()?);
        if self.inbound.received_at_millis < window.earliest {
            return Err(Refusal::EarlySlot);
        }
        let is_late = window.latest.is_some_and(|latest| self.inbound.received_at_millis > latest);
        if is_late || self.is_obsolete_registration() {
            return Err(Refusal::LateSlot);
        }
        Ok(())
    }
}
