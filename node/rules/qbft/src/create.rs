//! Builds the QBFT messages that this operator sends (ssv-spec `qbft/messages.go`, `Create*`). The caller
//! signs them.

use std::sync::Arc;

use types::message::{Justification, full_data_root};
use types::{ByteList, Encode, List, MsgType, QbftMessage, QbftMessageType, Root, Round, SsvMessage};

use crate::container::count_signers;
use crate::{Instance, ProcessingMessage, Refusal, UnsignedMessage, Value};

/// The fields of an outgoing QBFT message, except the height and identifier, which come from the instance.
struct MessageDraft {
    kind: QbftMessageType,
    round: Round,
    root: Root,
    data_round: Round,
    round_changes: Vec<Vec<u8>>,
    prepares: Vec<Vec<u8>>,
    full_data: Value,
}

impl MessageDraft {
    fn new(kind: QbftMessageType, round: Round, root: Root) -> Self {
        Self {
            kind,
            round,
            root,
            data_round: Round::NONE,
            round_changes: Vec::new(),
            prepares: Vec::new(),
            full_data: Value::empty(),
        }
    }
}

impl Instance {
    /// Creates a proposal of `value` for the current round.
    ///
    /// # Errors
    /// [`Refusal::TooLarge`] if the justifications exceed their size limits.
    pub fn create_proposal<'a>(
        &self,
        value: &Value,
        round_changes: impl IntoIterator<Item = &'a ProcessingMessage>,
        prepares: impl IntoIterator<Item = &'a ProcessingMessage>,
    ) -> Result<UnsignedMessage, Refusal> {
        self.encode_draft(MessageDraft {
            round_changes: round_changes.into_iter().map(encode_for_embedding).collect(),
            prepares: prepares.into_iter().map(encode_for_embedding).collect(),
            full_data: value.clone(),
            ..MessageDraft::new(QbftMessageType::Proposal, self.state.round, full_data_root(value))
        })
    }

    /// Creates a prepare for `root` in `round`.
    ///
    /// # Errors
    /// None in practice: a prepare has no justifications that could exceed a size limit.
    pub fn create_prepare(&self, round: Round, root: Root) -> Result<UnsignedMessage, Refusal> {
        self.encode_draft(MessageDraft::new(QbftMessageType::Prepare, round, root))
    }

    /// Creates a commit for `root` in the current round.
    ///
    /// # Errors
    /// None in practice: a commit has no justifications that could exceed a size limit.
    pub fn create_commit(&self, root: Root) -> Result<UnsignedMessage, Refusal> {
        self.create_commit_for_round(self.state.round, root)
    }

    /// Creates a commit for `root` in any round.
    pub(crate) fn create_commit_for_round(
        &self,
        round: Round,
        root: Root,
    ) -> Result<UnsignedMessage, Refusal> {
        self.encode_draft(MessageDraft::new(QbftMessageType::Commit, round, root))
    }

    /// Creates a round change to `round`. If we have prepared a value, the message includes that value and
    /// the prepares that prove it.
    ///
    /// # Errors
    /// [`Refusal::TooLarge`] if the prepares exceed their size limits.
    pub fn create_round_change(&self, round: Round) -> Result<UnsignedMessage, Refusal> {
        let Some((prepared, value)) = self.state.last_prepared() else {
            return self.encode_draft(MessageDraft::new(QbftMessageType::RoundChange, round, Root::ZERO));
        };
        let root = full_data_root(value);
        self.encode_draft(MessageDraft {
            data_round: prepared,
            round_changes: self.encode_prepares(prepared, root),
            full_data: value.clone(),
            ..MessageDraft::new(QbftMessageType::RoundChange, round, root)
        })
    }

    /// Encodes the quorum of prepares that proves our prepared value, for use in a round change. If we have
    /// stored fewer than a quorum, returns an empty list, as ssv-spec does. The round change then lacks its
    /// proof, so other operators refuse it.
    fn encode_prepares(&self, prepared: Round, root: Root) -> Vec<Vec<u8>> {
        let held = self.state.prepares.round_messages(prepared).iter().map(Arc::as_ref);
        let prepares: Vec<&ProcessingMessage> =
            held.filter(|prepare| self.check_prepare(prepare, prepared, root).is_ok()).collect();
        if !self.committee().has_quorum(count_signers(prepares.iter().copied())) {
            return Vec::new();
        }
        prepares.into_iter().map(encode_for_embedding).collect()
    }

    /// Builds an unsigned SSV message from the QBFT fields in `draft` and this instance's height and
    /// identifier.
    fn encode_draft(&self, draft: MessageDraft) -> Result<UnsignedMessage, Refusal> {
        let message = QbftMessage {
            msg_type: draft.kind,
            height: self.state.height,
            round: draft.round,
            identifier: ByteList::try_from(self.state.id.as_ref())?,
            root: draft.root,
            data_round: draft.data_round,
            round_change_justification: justification_list(draft.round_changes)?,
            prepare_justification: justification_list(draft.prepares)?,
        };
        Ok(UnsignedMessage {
            message: SsvMessage {
                msg_type: MsgType::Consensus,
                msg_id: self.state.id,
                data: ByteList::try_from(message.as_ssz_bytes())?,
            },
            full_data: draft.full_data,
        })
    }
}

/// Encodes a message for embedding in a justification, without its full data. Its signature stays valid,
/// because it covers only the `SSVMessage`.
fn encode_for_embedding(message: &ProcessingMessage) -> Vec<u8> {
    message.signed().without_full_data().as_ssz_bytes()
}

/// Converts encoded messages to an SSZ list of justifications, or fails if they exceed its limits.
fn justification_list<const N: usize>(items: Vec<Vec<u8>>) -> Result<List<Justification<N>, 13>, Refusal> {
    let items: Vec<_> = items.into_iter().map(ByteList::try_from).collect::<Result<_, _>>()?;
    Ok(List::new(items)?)
}
