//! The rules in their order.

mod address;
mod consensus;
mod duty;
mod envelope;
mod partial;
mod weight;

use types::rules::{RoleRules, SlotForks};
use types::{BeaconFork, ChainRules, MessageId, MsgType, RunnerRole, SignedSsvMessage, Slot};

use self::address::Address;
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
    /// Decodes one message and looks at everything that does not depend on what came before. Decoding and hashing of large
    /// messages happens here, so that [`Examined::judge`] is short: a lock on the memory is needed there alone.
    ///
    /// # Errors
    /// The first rule that it breaks.
    pub fn examine(&self, inbound: &Inbound<'a>) -> Result<Examined<'a>> {
        let envelope = envelope::open(self, inbound)?;
        let address = address::resolve(self, inbound, &envelope)?;
        let subject = Subject {
            context: self,
            inbound,
            message: &envelope.message,
            forks: envelope.forks,
            address: &address,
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
        Ok(Examined { context: *self, inbound: *inbound, message, content, forks, address, update, count })
    }

    /// Judges one message by every rule but its RSA signatures.
    ///
    /// # Errors
    /// The first rule that it breaks.
    pub fn judge(&self, inbound: &Inbound<'a>, seen: &SeenState) -> Result<Candidate> {
        self.examine(inbound)?.judge(seen)
    }
}

/// A message that broke none of the rules that need no memory.
#[must_use = "the rules on repetition, order and time have not been looked at yet"]
pub struct Examined<'a> {
    context: Context<'a>,
    inbound: Inbound<'a>,
    message: SignedSsvMessage,
    content: Content,
    forks: SlotForks,
    address: Address<'a>,
    update: Update,
    /// Rules 72 to 75, which come last.
    count: Result<()>,
}

impl Examined<'_> {
    /// The remaining rules in their order: those on what came before, and the cheap ones that stand between and after them. A
    /// duplicate is answered here, before any signature is looked at.
    ///
    /// # Errors
    /// The first rule that it breaks.
    pub fn judge(self, seen: &SeenState) -> Result<Candidate> {
        let subject = Subject {
            context: &self.context,
            inbound: &self.inbound,
            message: &self.message,
            forks: self.forks,
            address: &self.address,
        };
        let before = seen.before(&self.update);
        match &self.content {
            Content::Consensus(message) => consensus::judge(&subject, message, &before)?,
            Content::PartialSignatures(bundle) => {
                partial::judge(&subject, bundle, &before)?;
                self.count?;
            }
        }
        let Self { message, content, forks, address, update, .. } = self;
        Ok(Candidate { message, content, fork: forks.ssv, committee: address.committee, update })
    }
}

/// A message whose signers, address and topic are in order.
struct Subject<'a> {
    context: &'a Context<'a>,
    inbound: &'a Inbound<'a>,
    message: &'a SignedSsvMessage,
    forks: SlotForks,
    address: &'a Address<'a>,
}

impl Subject<'_> {
    fn message_id(&self) -> MessageId {
        self.message.ssv_message.msg_id
    }

    fn role(&self) -> RunnerRole {
        self.message_id().role()
    }

    /// Rules 57, 30 and 58: what is wrong with data that does not decode.
    fn undecodable(&self) -> Refusal {
        let too_big = self.message.ssv_message.msg_type == MsgType::PartialSignature
            && partial::data_fits(self).is_err();
        if too_big { Refusal::PartialSignaturesTooBig } else { Refusal::UndecodableData }
    }

    /// Of the role at the slot; rule 20 refuses a role that has none.
    fn role_rules(&self) -> Result<RoleRules> {
        self.context.rules.network.role_rules(self.forks, self.role()).ok_or(Refusal::InvalidRole)
    }

    /// Preferences took the place of registrations: from an epoch after the fork on, nobody has a use for one, whatever its slot.
    fn is_obsolete_registration(&self) -> bool {
        let rules = self.context.rules;
        let (now, gloas) =
            (rules.epoch_at(self.inbound.received_at_millis), rules.beacon.forks.epoch_of(BeaconFork::Gloas));
        self.role() == RunnerRole::ValidatorRegistration
            && now.zip(gloas).is_some_and(|(now, gloas)| now > gloas)
    }

    /// Rules 53 and 54, 69 and 70: the message arrived while it is of use.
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
