//! Message handling that [`CommitteeRunner`](crate::CommitteeRunner) and [`Runner`](crate::Runner) share: the
//! checks that are the same for every duty, and the buffering of messages that arrive too early.
//!
//! The checks run in the same order as in ssv-spec (`ssv/validator.go`, `ssv/committee.go`), so that an
//! invalid message gets the same error code.

use qbft::ProcessingMessage;
use types::{
    MessageId, MsgType, OperatorId, PartialSignatureMessages, RefusalCode, RunnerRole, SignedSsvMessage, Slot,
};

use crate::bundle;
use crate::consensus::{self, ConsensusStep, QbftDecision};
use crate::refusal::{Refusal, Result};
use crate::step::{Effect, Step};
use crate::waiting::EarlyMessages;

/// A duty runner that takes part in QBFT. The provided methods validate, route and buffer its messages.
pub(crate) trait ConsensusRunner {
    /// Returns the message id and the slot of the runner's duty.
    fn message_id_and_slot(&self) -> (MessageId, Slot);

    /// Returns the buffer of messages that arrived too early, or `None` once the duty has ended.
    fn early_messages(&mut self) -> Option<&mut EarlyMessages>;

    /// Handles a well-formed QBFT message that is addressed to this runner.
    fn on_qbft_message(&mut self, message: ProcessingMessage, out: &mut Vec<Effect>) -> Result<()>;

    /// Handles one operator's well-formed partial signature message that is addressed to this runner.
    fn on_partial_signatures(
        &mut self,
        signer: OperatorId,
        bundle: &PartialSignatureMessages,
        out: &mut Vec<Effect>,
    ) -> Result<()>;

    /// Handles the value that QBFT decided.
    fn on_decided(&mut self, decided: &QbftDecision, out: &mut Vec<Effect>) -> Result<()>;

    /// Runs one step of the runner: calls `handle` to process an input, then retries the messages that were
    /// buffered for arriving too early. Repeats the retries until a pass accepts no message. Retries nothing
    /// if `handle` fails.
    fn run_step(&mut self, handle: impl FnOnce(&mut Self, &mut Vec<Effect>) -> Result<()>) -> Step {
        let mut effects = Vec::new();
        let refusal = handle(self, &mut effects).err();
        let mut progressed = refusal.is_none();
        while progressed && let Some(early) = self.early_messages() {
            progressed = false;
            for message in early.take_all() {
                progressed |= self.on_message(message, &mut effects).is_ok();
            }
        }
        Step { effects, refusal }
    }

    /// Handles an incoming SSV message. If it is refused only because it arrived too early, buffers it for a
    /// retry.
    fn on_message(&mut self, message: SignedSsvMessage, out: &mut Vec<Effect>) -> Result<()> {
        let result = self.validate_and_route(&message, out);
        if result.as_ref().is_err_and(Refusal::is_retryable)
            && let Some(early) = self.early_messages()
        {
            early.push(qbft::without_unused_full_data(message));
        }
        result
    }

    /// Validates and decodes an SSV message, and passes it to the handler for QBFT messages or for partial
    /// signatures.
    fn validate_and_route(&mut self, message: &SignedSsvMessage, out: &mut Vec<Effect>) -> Result<()> {
        let (id, slot) = self.message_id_and_slot();
        validate_message(message, id)?;
        if message.ssv_message.data.is_empty() {
            return Err(Refusal::Empty);
        }
        // Check the slot first, to return the same error code as ssv-spec (`NoRunnerForSlot`).
        let has_no_runner = |message_slot| is_addressed_by_committee(id) && message_slot != slot;
        match message.ssv_message.msg_type {
            MsgType::Consensus => match consensus::decode(message)? {
                message if has_no_runner(message.qbft_message().height) => {
                    Err(RefusalCode::NoRunnerForSlot.into())
                }
                message => self.on_qbft_message(message, out),
            },
            MsgType::PartialSignature => match bundle::decode_partials(message)? {
                (_, bundle) if has_no_runner(bundle.slot) => Err(RefusalCode::NoRunnerForSlot.into()),
                (signer, bundle) => self.on_partial_signatures(signer, &bundle, out),
            },
            MsgType::Dkg | MsgType::Other(_) => Err(Refusal::UnknownType),
        }
    }

    /// Appends the effects of a QBFT step to `out`, and calls [`Self::on_decided`] if the step decided a
    /// value.
    fn apply_qbft_step(&mut self, step: ConsensusStep, out: &mut Vec<Effect>) -> Result<()> {
        step.apply_outputs(out, |decided, out| self.on_decided(decided, out))
    }
}

/// Checks that a signed SSV message is well-formed, and that its message id matches `expected`. The parts of
/// the id are compared in ssv-spec's order, to get the same error codes: committee id and then role, or role
/// and then validator public key.
pub(crate) fn validate_message(message: &SignedSsvMessage, expected: MessageId) -> Result<()> {
    message.validate()?;
    let id = message.ssv_message.msg_id;
    match is_addressed_by_committee(expected) {
        true if id.committee_id() != expected.committee_id() => {
            Err(RefusalCode::MessageIdCommitteeIdMismatch.into())
        }
        true if id.role() != expected.role() => Err(RefusalCode::CommitteeWrongRole.into()),
        false if id.role() != expected.role() => Err(Refusal::WrongRole),
        false if id.validator_key() != expected.validator_key() => Err(Refusal::ForeignValidator),
        true | false => Ok(()),
    }
}

/// Returns `true` if the message id holds a committee id, and `false` if it holds a validator's public key.
const fn is_addressed_by_committee(id: MessageId) -> bool {
    matches!(id.role(), RunnerRole::Committee | RunnerRole::AggregatorCommittee)
}
