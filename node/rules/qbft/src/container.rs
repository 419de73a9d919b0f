//! Stores QBFT messages of one type by round, in arrival order.
//!
//! Only a signer's first message in a round counts: a second one from the same signers is not stored, even if
//! it differs (ssv-spec `qbft/message_container.go`).
//!
//! A container stores at most [`MAX_MESSAGES`] messages. An honest committee of 13 operators sends at most
//! 195 messages of one type in 15 rounds, so only a flood of messages reaches the limit.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use types::{OperatorId, Root, Round};

use crate::ProcessingMessage;

/// Maximum number of messages of one type that a QBFT instance stores.
pub const MAX_MESSAGES: usize = 512;

/// Stores the received QBFT messages of one type (for example, prepares), grouped by round.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct MessageContainer {
    rounds: BTreeMap<Round, Vec<Arc<ProcessingMessage>>>,
}

impl MessageContainer {
    /// Stores the message only if it is the first from its signers in its round. Returns `true` if it was
    /// stored.
    pub fn add_if_new_signer(&mut self, message: Arc<ProcessingMessage>) -> bool {
        let held = self.round_messages(message.round());
        let known = held.iter().any(|other| other.signed().same_signers(message.signed()));
        !known && self.add(message)
    }

    /// Stores the message. Returns `false` if the container is full.
    pub fn add(&mut self, message: Arc<ProcessingMessage>) -> bool {
        if self.len() >= MAX_MESSAGES {
            return false;
        }
        self.rounds.entry(message.round()).or_default().push(message);
        true
    }

    /// Returns the messages stored for `round`, in arrival order.
    #[must_use]
    pub fn round_messages(&self, round: Round) -> &[Arc<ProcessingMessage>] {
        self.rounds.get(&round).map_or(&[], Vec::as_slice)
    }

    /// Iterates over the rounds that have messages, in ascending order, with their messages.
    pub fn rounds(&self) -> impl Iterator<Item = (Round, &[Arc<ProcessingMessage>])> {
        self.rounds.iter().map(|(round, messages)| (*round, messages.as_slice()))
    }

    /// Iterates over the messages of all rounds above `round`.
    pub fn messages_above_round(&self, round: Round) -> impl Iterator<Item = &Arc<ProcessingMessage>> {
        self.rounds.range(round..).filter(move |(at, _)| **at > round).flat_map(|(_, messages)| messages)
    }

    /// Returns the number of stored messages.
    #[must_use]
    pub fn len(&self) -> usize {
        self.rounds.values().map(Vec::len).sum()
    }

    /// Returns `true` if no message is stored.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.rounds.is_empty()
    }

    /// Returns the messages for `root` in `round` that together have the most unique signers, with no
    /// operator signing twice (ssv-spec `LongestUniqueSignersForRoundAndRoot`). As in ssv-spec, the search is
    /// greedy: it starts from each message in turn, and adds every later message whose signers are all new.
    /// On a tie, the first set found is returned.
    #[must_use]
    pub fn longest_unique_signers(&self, round: Round, root: Root) -> UniqueSigners<'_> {
        let held = self.round_messages(round).iter().map(Arc::as_ref);
        let matching: Vec<&ProcessingMessage> = held.filter(|message| message.root() == root).collect();
        let mut longest = UniqueSigners::default();
        for start in 0..matching.len() {
            let candidate = UniqueSigners::from_messages(matching.iter().skip(start).copied());
            if candidate.signers.len() > longest.signers.len() {
                longest = candidate;
            }
        }
        longest
    }
}

/// A set of QBFT messages in which no operator signs twice, together with the operators who signed them.
#[derive(Debug, Default)]
pub struct UniqueSigners<'a> {
    /// All signers of the messages.
    pub signers: BTreeSet<OperatorId>,
    /// The messages, in the order of arrival.
    pub messages: Vec<&'a ProcessingMessage>,
}

impl<'a> UniqueSigners<'a> {
    /// Builds the set from `messages` in order, skipping each message that has a signer who is already in the
    /// set.
    fn from_messages(messages: impl Iterator<Item = &'a ProcessingMessage>) -> Self {
        let mut unique = Self::default();
        for message in messages {
            if message.signers().iter().all(|signer| !unique.signers.contains(signer)) {
                unique.signers.extend(message.signers());
                unique.messages.push(message);
            }
        }
        unique
    }
}

/// Returns the number of distinct operators who signed these messages.
pub(crate) fn count_signers<'a>(messages: impl IntoIterator<Item = &'a ProcessingMessage>) -> usize {
    messages.into_iter().flat_map(|message| message.signers()).collect::<BTreeSet<_>>().len()
}
