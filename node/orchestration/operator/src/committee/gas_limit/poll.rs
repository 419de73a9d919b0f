//! Counts the signing roots that the other operators sign in one validator registration, so that this node
//! can adopt their gas limit (`decisions/0135-the-gas-limit-agrees-by-itself.md`).
//!
//! A gas limit is adopted when f + 1 other operators have signed it *in this duty*. At least one of them is
//! honest, and the first honest operator to sign a value cannot have adopted it. So the value is an honest
//! operator's own choice. Signatures from other duties never count.
//!
//! An offline operator counts towards the f + 1. It is one of the f faulty ones, so a signer is still honest,
//! and the remaining operators are too few for any other value.
//!
//! **Bound**: only the first root of each operator is counted.

use std::collections::{BTreeMap, BTreeSet};

use types::beacon::ValidatorRegistration;
use types::signing::signing_root;
use types::{
    BeaconDomain, Decode, MsgType, OperatorId, PartialSignatureMessages, PartialSignatureType, Root,
    SignedSsvMessage, Thresholds, TreeHash,
};

/// An unsigned validator registration with our own gas limit, and its signing domain. This node signs it
/// unless it adopts the other operators' gas limit.
#[derive(Debug, Clone, Copy)]
pub(crate) struct RegistrationDraft {
    pub registration: ValidatorRegistration,
    pub domain: BeaconDomain,
}

impl RegistrationDraft {
    /// Returns the signing root that the registration would have with this gas limit.
    pub(crate) fn root_with_gas_limit(&self, gas_limit: u64) -> Root {
        signing_root(ValidatorRegistration { gas_limit, ..self.registration }.tree_hash_root(), self.domain)
    }

    /// Returns the signing root of the registration with this node's own gas limit.
    fn signing_root(&self) -> Root {
        self.root_with_gas_limit(self.registration.gas_limit)
    }
}

/// How far a duty has got in choosing the gas limit that it signs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum GasLimitStage {
    Prepared,
    Waiting,
    /// This node has signed the registration with its own gas limit.
    Signed,
    /// This node has found that at least f + 1 other operators signed a gas limit other than its own. The
    /// choice is final.
    Closed,
}

/// What the committee's task should do once f + 1 other operators have signed the same registration.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum GasVoteAction {
    /// They have signed the registration with our gas limit, so this node signs it now.
    SignDefault,
    /// They have signed this root, which differs from ours. Search for the gas limit that produces it.
    Search(Root),
}

/// The other operators' votes on the gas limit of one registration. Each vote is a signing root that an
/// operator has signed.
#[derive(Debug)]
pub(crate) struct GasLimitVotes {
    draft: RegistrationDraft,
    stage: GasLimitStage,
    thresholds: Thresholds,
    /// For each of the committee's other operators, the root that it has signed. Non-members have no entry.
    roots: BTreeMap<OperatorId, Option<Root>>,
    searched: BTreeSet<Root>,
}

impl GasLimitVotes {
    /// Creates an empty tally of the gas limit votes of the committee's `members`, except our `own` operator.
    pub(crate) fn new(draft: RegistrationDraft, own: OperatorId, members: &[OperatorId]) -> Self {
        let others = members.iter().filter(|member| **member != own);
        Self {
            draft,
            stage: GasLimitStage::Prepared,
            thresholds: Thresholds::of_size(members.len()),
            roots: others.map(|member| (*member, None)).collect(),
            searched: BTreeSet::new(),
        }
    }

    /// Returns the unsigned registration that this node signs unless it adopts another gas limit.
    pub(crate) const fn unsigned_message(&self) -> RegistrationDraft {
        self.draft
    }

    /// Counts the signing root in a partial signature message as its sender's vote. The BLS signature need
    /// not be verified, because the operator's RSA signature already proves who chose that root.
    pub(crate) fn count_vote(&mut self, message: &SignedSsvMessage) {
        if let [signer] = message.operator_ids.as_slice()
            && message.ssv_message.msg_type == MsgType::PartialSignature
            && let Ok(bundle) = PartialSignatureMessages::from_ssz_bytes(&message.ssv_message.data)
            && bundle.msg_type == PartialSignatureType::ValidatorRegistration
            && let [entry] = bundle.messages.as_slice()
        {
            self.add_vote(*signer, entry.signing_root);
        }
    }

    /// Records that an operator has signed `root`, unless it is not in the committee or has voted already.
    fn add_vote(&mut self, signer: OperatorId, root: Root) {
        if let Some(vote) = self.roots.get_mut(&signer) {
            vote.get_or_insert(root);
        }
    }

    /// Returns the number of other operators that have signed `root`.
    fn signers_of(&self, root: Root) -> usize {
        self.roots.values().filter(|vote| **vote == Some(root)).count()
    }

    /// Returns `true` if our own gas limit has a quorum with this node, and no other is adopted.
    pub(crate) fn is_own_limit_confirmed(&self) -> bool {
        let signers = self.signers_of(self.draft.signing_root());
        self.stage != GasLimitStage::Closed && self.thresholds.has_quorum(signers.saturating_add(1))
    }

    /// Marks the duty as started. Returns `true` if it must now wait to learn which gas limit the other
    /// operators sign, and `false` if it was started before.
    pub(crate) fn mark_duty_started(&mut self) -> bool {
        self.try_transition(GasLimitStage::Prepared, GasLimitStage::Waiting)
    }

    /// Stops waiting for the other operators' gas limit. Returns `true` if the duty was still waiting, and so
    /// must now sign with the default gas limit.
    pub(crate) fn stop_waiting(&mut self) -> bool {
        self.try_transition(GasLimitStage::Waiting, GasLimitStage::Signed)
    }

    /// Moves the choice of the gas limit from stage `from` to stage `to`. Returns `false`, and changes
    /// nothing, if it is in another stage.
    fn try_transition(&mut self, from: GasLimitStage, to: GasLimitStage) -> bool {
        let is_there = self.stage == from;
        if is_there {
            self.stage = to;
        }
        is_there
    }

    /// Returns the next action once f + 1 other operators have signed the same root: sign with our default
    /// gas limit if the root equals ours, or else search for their gas limit. Each action is returned only
    /// once. The `silent` (offline) operators count towards the f + 1.
    pub(crate) fn take_next_action(&mut self, silent: &[OperatorId]) -> Option<GasVoteAction> {
        if !matches!(self.stage, GasLimitStage::Waiting | GasLimitStage::Signed) {
            return None;
        }
        let offline = silent.iter().filter(|one| self.roots.get(*one) == Some(&None)).count();
        let is_backed =
            |root: Root| self.thresholds.has_partial_quorum(self.signers_of(root).saturating_add(offline));
        let ours = self.draft.signing_root();
        let mut all = self.roots.values().flatten().copied();
        if let Some(root) =
            all.find(|root| *root != ours && is_backed(*root) && !self.searched.contains(root))
        {
            self.searched.insert(root);
            return Some(GasVoteAction::Search(root));
        }
        (is_backed(ours) && self.stop_waiting()).then_some(GasVoteAction::SignDefault)
    }

    /// Adopts the other operators' gas limit, which a [`GasVoteAction::Search`] has found. Returns `true` if
    /// this node should now sign with it. It cannot if it has signed its own, because peers accept only one
    /// registration from each operator.
    pub(crate) fn adopt_gas_limit(&mut self) -> bool {
        std::mem::replace(&mut self.stage, GasLimitStage::Closed) == GasLimitStage::Waiting
    }
}

#[cfg(test)]
mod tests {
    use types::{Address, PublicKeyBytes};

    use super::*;

    const OTHER: u64 = 60_000_000;
    const DRAFT: RegistrationDraft = RegistrationDraft {
        registration: ValidatorRegistration {
            fee_recipient: Address::ZERO,
            gas_limit: 36_000_000,
            timestamp: 1,
            pubkey: PublicKeyBytes([7; 48]),
        },
        domain: BeaconDomain([1; 32]),
    };

    /// Of operator 1, begun.
    fn begun(size: u64) -> GasLimitVotes {
        let members: Vec<_> = (1..=size).map(OperatorId).collect();
        let mut poll = GasLimitVotes::new(DRAFT, OperatorId(1), &members);
        assert!(poll.mark_duty_started() && !poll.mark_duty_started());
        poll
    }

    fn sign(
        poll: &mut GasLimitVotes,
        signers: impl IntoIterator<Item = u64>,
        root: Root,
    ) -> Option<GasVoteAction> {
        signers.into_iter().for_each(|signer| poll.add_vote(OperatorId(signer), root));
        poll.take_next_action(&[])
    }

    #[test]
    fn it_takes_one_more_than_may_lie_and_neither_we_nor_non_members_count() {
        let root = DRAFT.root_with_gas_limit(OTHER);
        for (size, faulty) in [(4, 1), (7, 2), (10, 3), (13, 4)] {
            let mut poll = begun(size);
            assert_eq!(sign(&mut poll, (1..=1 + faulty).chain([2, 99]), root), None);
            assert_eq!(sign(&mut poll, [size], root), Some(GasVoteAction::Search(root)));
            assert_eq!(poll.take_next_action(&[]), None);
            assert!(poll.adopt_gas_limit() && !poll.stop_waiting());
        }
    }

    #[test]
    fn an_offline_operator_counts_unless_it_has_signed() {
        let root = DRAFT.root_with_gas_limit(OTHER);
        for (silent, is_followed) in [(7, true), (2, false), (1, false)] {
            let mut poll = begun(7);
            assert_eq!(sign(&mut poll, [2, 3], root), None);
            let action = poll.take_next_action(&[OperatorId(silent)]);
            assert_eq!(action, is_followed.then_some(GasVoteAction::Search(root)), "operator {silent}");
        }
    }

    #[test]
    fn the_default_is_signed_as_soon_as_enough_others_sign_it() {
        let mut poll = begun(4);
        assert_eq!(sign(&mut poll, [2], DRAFT.signing_root()), None);
        assert_eq!(sign(&mut poll, [3], DRAFT.signing_root()), Some(GasVoteAction::SignDefault));
        assert!(poll.take_next_action(&[]).is_none() && !poll.stop_waiting());
    }

    #[test]
    fn four_of_seven_do_not_confirm_the_default() {
        let mut poll = begun(7);
        sign(&mut poll, 2..=4, DRAFT.signing_root());
        assert!(!poll.is_own_limit_confirmed());
        sign(&mut poll, [5], DRAFT.signing_root());
        assert!(poll.is_own_limit_confirmed());
    }

    #[test]
    fn after_the_default_nothing_else_is_signed() {
        let mut poll = begun(7);
        assert!(poll.stop_waiting());
        let root = DRAFT.root_with_gas_limit(OTHER);
        assert_eq!(sign(&mut poll, 2..=4, root), Some(GasVoteAction::Search(root)));
        assert!(!poll.adopt_gas_limit());
    }

    #[test]
    fn an_operator_votes_once() {
        let mut poll = begun(4);
        assert_eq!(sign(&mut poll, [2], Root::ZERO), None);
        assert_eq!(sign(&mut poll, [2, 3], DRAFT.root_with_gas_limit(OTHER)), None);
    }
}
