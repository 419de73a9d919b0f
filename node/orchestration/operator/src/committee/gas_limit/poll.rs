//! Counts the signing roots that the other operators sign in one validator registration or proposer
//! preferences duty, so that this node can adopt their gas limit
//! (`decisions/0135-the-gas-limit-agrees-by-itself.md`).
//!
//! A gas limit is adopted when f + 1 other operators have signed it *in this duty*. At least one of them is
//! honest, and the first honest operator to sign a value cannot have adopted it. So the value is an honest
//! operator's own choice. Signatures from other duties never count.
//!
//! A registration is signed once, so there an offline operator counts towards the f + 1. It is one of the
//! f faulty ones, so a signer is still honest, and the remaining operators are too few for any other value.
//!
//! **Bound**: at most [`MAX_PREFERENCES`] roots are counted for each operator.

use std::collections::{BTreeMap, BTreeSet};

use duty::sign_only::MAX_PREFERENCES;
use types::beacon::ValidatorRegistration;
use types::beacon::gloas::preferences::ProposerPreferences;
use types::signing::signing_root;
use types::{
    BeaconDomain, Decode, MsgType, OperatorId, PartialSignatureMessages, PartialSignatureType, Root,
    SignedSsvMessage, Thresholds, TreeHash,
};

/// An unsigned validator registration or proposer preferences message with our own gas limit, and its signing
/// domain. This node signs it unless it adopts the other operators' gas limit.
#[derive(Debug, Clone, Copy)]
pub(crate) enum GasLimitMessage {
    Registration(ValidatorRegistration, BeaconDomain),
    Preferences(ProposerPreferences, BeaconDomain),
}

impl GasLimitMessage {
    /// Returns the signing root that the registration or proposer preferences would have with this gas limit.
    pub(crate) fn root_with_gas_limit(&self, gas_limit: u64) -> Root {
        match *self {
            Self::Registration(ours, domain) => {
                signing_root(ValidatorRegistration { gas_limit, ..ours }.tree_hash_root(), domain)
            }
            Self::Preferences(ours, domain) => signing_root(
                ProposerPreferences { target_gas_limit: gas_limit, ..ours }.tree_hash_root(),
                domain,
            ),
        }
    }

    /// Returns the signing root of the registration or proposer preferences with this node's own gas limit.
    fn signing_root(&self) -> Root {
        self.root_with_gas_limit(match self {
            Self::Registration(ours, _) => ours.gas_limit,
            Self::Preferences(ours, _) => ours.target_gas_limit,
        })
    }

    /// Returns the partial signature type that operators use for this registration or these proposer
    /// preferences.
    const fn signature_type(&self) -> PartialSignatureType {
        match self {
            Self::Registration(..) => PartialSignatureType::ValidatorRegistration,
            Self::Preferences(..) => PartialSignatureType::ProposerPreferences,
        }
    }
}

/// How far a duty has got in choosing the gas limit that it signs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum GasLimitStage {
    Prepared,
    Waiting,
    /// This node has signed the message with its own gas limit.
    Signed,
    /// This node has found that at least f + 1 other operators signed a gas limit other than its own. The
    /// choice is final: the duty does not fall back to the default, because Capstan operators that signed the
    /// default adopt the new gas limit too.
    Closed,
}

/// What the committee's task should do once f + 1 other operators have signed the same registration or
/// preferences root.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum GasVoteAction {
    /// At least f + 1 other operators have signed the message with our gas limit, so this node signs it now.
    SignDefault,
    /// At least f + 1 other operators have signed this root, which differs from ours. Search for the gas
    /// limit that produces it.
    Search(Root),
}

/// The other operators' votes on the gas limit of one registration or preferences duty. Each vote is a
/// signing root that an operator has signed.
#[derive(Debug)]
pub(crate) struct GasLimitVotes {
    draft: GasLimitMessage,
    stage: GasLimitStage,
    /// Whether this operator has configured a gas limit. If so, the duty signs it without waiting for the
    /// other operators.
    is_configured: bool,
    thresholds: Thresholds,
    /// For each of the committee's other operators, the signing roots that it has signed. Non-members have no
    /// entry.
    roots: BTreeMap<OperatorId, BTreeSet<Root>>,
    searched: BTreeSet<Root>,
}

impl GasLimitVotes {
    /// Creates an empty tally of the gas limit votes of the committee's `members`, except our `own` operator.
    pub(crate) fn new(draft: GasLimitMessage, own: OperatorId, members: &[OperatorId]) -> Self {
        let others = members.iter().filter(|member| **member != own);
        Self {
            draft,
            stage: GasLimitStage::Prepared,
            is_configured: false,
            thresholds: Thresholds::of_size(members.len()),
            roots: others.map(|member| (*member, BTreeSet::new())).collect(),
            searched: BTreeSet::new(),
        }
    }

    /// Adapts the counting of gas limit votes to a node whose gas limit is fixed in its configuration.
    ///
    /// Returns `None` for a registration, which is signed once, with the configured gas limit. Proposer
    /// preferences are signed with the configured gas limit first, and again with a different one if f + 1
    /// other operators sign that. Without a quorum on one gas limit, the fee recipient in the preferences
    /// would not be published either.
    pub(crate) fn with_fixed_gas_limit(self) -> Option<Self> {
        matches!(self.draft, GasLimitMessage::Preferences(..)).then_some(Self { is_configured: true, ..self })
    }

    /// Returns the unsigned registration or proposer preferences that this node signs unless it adopts
    /// another gas limit.
    pub(crate) const fn unsigned_message(&self) -> GasLimitMessage {
        self.draft
    }

    /// Restarts the vote count after a reorg has changed the dependent root of the proposer preferences. The
    /// roots that other operators have signed are kept, because they may have seen the reorg first.
    pub(crate) fn restart_after_reorg(&mut self, newer: &Self) {
        (self.draft, self.stage) = (newer.draft, GasLimitStage::Prepared);
        self.searched.clear();
    }

    /// Counts the signing root in a partial signature message as its sender's vote. The BLS signature need
    /// not be verified, because the operator's RSA signature already proves who chose that root.
    pub(crate) fn count_vote(&mut self, message: &SignedSsvMessage) {
        if let [signer] = message.operator_ids.as_slice()
            && message.ssv_message.msg_type == MsgType::PartialSignature
            && let Ok(bundle) = PartialSignatureMessages::from_ssz_bytes(&message.ssv_message.data)
            && bundle.msg_type == self.draft.signature_type()
            && let [entry] = bundle.messages.as_slice()
        {
            self.add_vote(*signer, entry.signing_root);
        }
    }

    /// Records that an operator has signed `root`. Does nothing if the operator is not in the committee, or
    /// already has the maximum number of roots.
    fn add_vote(&mut self, signer: OperatorId, root: Root) {
        if let Some(roots) = self.roots.get_mut(&signer).filter(|roots| roots.len() < MAX_PREFERENCES) {
            roots.insert(root);
        }
    }

    /// Returns `true` if our own gas limit has a quorum with this node, and no other is adopted.
    pub(crate) fn is_own_limit_confirmed(&self) -> bool {
        let ours = self.draft.signing_root();
        let signers = self.roots.values().filter(|roots| roots.contains(&ours)).count();
        self.stage != GasLimitStage::Closed && self.thresholds.has_quorum(signers.saturating_add(1))
    }

    /// Marks the duty as started. Returns `true` if it must now wait to learn which gas limit the other
    /// operators sign, and `false` if it can sign at once.
    pub(crate) fn mark_duty_started(&mut self) -> bool {
        let next = if self.is_configured { GasLimitStage::Signed } else { GasLimitStage::Waiting };
        self.try_transition(GasLimitStage::Prepared, next) && !self.is_configured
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
    /// once. In a registration, the `silent` (offline) operators count towards the f + 1.
    pub(crate) fn take_next_action(&mut self, silent: &[OperatorId]) -> Option<GasVoteAction> {
        if !matches!(self.stage, GasLimitStage::Waiting | GasLimitStage::Signed) {
            return None;
        }
        let signers = |root: &Root| self.roots.values().filter(|roots| roots.contains(root)).count();
        let offline = match self.draft {
            GasLimitMessage::Registration(..) => {
                silent.iter().filter(|one| self.roots.get(*one).is_some_and(BTreeSet::is_empty)).count()
            }
            GasLimitMessage::Preferences(..) => 0,
        };
        let is_backed =
            |root: &Root| self.thresholds.has_partial_quorum(signers(root).saturating_add(offline));
        let ours = self.draft.signing_root();
        let mut all = self.roots.values().flatten().copied();
        if let Some(root) = all.find(|root| *root != ours && is_backed(root) && !self.searched.contains(root))
        {
            self.searched.insert(root);
            return Some(GasVoteAction::Search(root));
        }
        (is_backed(&ours) && self.stop_waiting()).then_some(GasVoteAction::SignDefault)
    }

    /// Adopts the other operators' gas limit, which a [`GasVoteAction::Search`] has found. Returns `true` if
    /// this node should now sign with it. Proposer preferences can be signed a second time, but a
    /// registration cannot, because peers accept only one registration from each operator.
    pub(crate) fn adopt_gas_limit(&mut self, gas_limit: u64) -> bool {
        // Discard a stale search result. A reorg during the search may have changed the dependent root in our
        // proposer preferences, and so their signing root.
        if !self.searched.contains(&self.draft.root_with_gas_limit(gas_limit)) {
            return false;
        }
        self.try_transition(GasLimitStage::Waiting, GasLimitStage::Closed)
            || (self.try_transition(GasLimitStage::Signed, GasLimitStage::Closed)
                && matches!(self.draft, GasLimitMessage::Preferences(..)))
    }
}

#[cfg(test)]
mod tests {
    use types::{Address, PublicKeyBytes, Slot, ValidatorIndex};

    use super::*;

    const DEFAULT: u64 = 36_000_000;
    const OTHER: u64 = 60_000_000;

    fn registration() -> GasLimitMessage {
        let (fee_recipient, pubkey) = (Address::ZERO, PublicKeyBytes([7; 48]));
        let ours = ValidatorRegistration { fee_recipient, gas_limit: DEFAULT, timestamp: 1, pubkey };
        GasLimitMessage::Registration(ours, BeaconDomain([1; 32]))
    }

    fn preferences(dependent: u8) -> GasLimitMessage {
        let ours = ProposerPreferences {
            dependent_root: Root::repeat_byte(dependent),
            proposal_slot: Slot(9),
            validator_index: ValidatorIndex(7),
            fee_recipient: Address::ZERO,
            target_gas_limit: DEFAULT,
        };
        GasLimitMessage::Preferences(ours, BeaconDomain([1; 32]))
    }

    /// Of operator 1, begun.
    fn begun(draft: GasLimitMessage, size: u64) -> GasLimitVotes {
        let mut poll =
            GasLimitVotes::new(draft, OperatorId(1), &(1..=size).map(OperatorId).collect::<Vec<_>>());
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
        for (size, faulty) in [(4, 1), (7, 2), (10, 3), (13, 4)] {
            let (mut poll, root) = (begun(registration(), size), registration().root_with_gas_limit(OTHER));
            assert_eq!(sign(&mut poll, (1..=1 + faulty).chain([2, 99]), root), None);
            assert!(!poll.adopt_gas_limit(OTHER));
            assert_eq!(sign(&mut poll, [size], root), Some(GasVoteAction::Search(root)));
            assert_eq!(poll.take_next_action(&[]), None);
            assert!(poll.adopt_gas_limit(OTHER) && !poll.stop_waiting());
        }
    }

    #[test]
    fn an_offline_operator_counts_in_a_registration_unless_it_has_signed() {
        for (draft, silent, is_followed) in [
            (registration(), 7, true),
            (registration(), 2, false),
            (registration(), 1, false),
            (preferences(1), 7, false),
        ] {
            let (mut poll, root) = (begun(draft, 7), draft.root_with_gas_limit(OTHER));
            assert_eq!(sign(&mut poll, [2, 3], root), None);
            let action = poll.take_next_action(&[OperatorId(silent)]);
            assert_eq!(action, is_followed.then_some(GasVoteAction::Search(root)), "operator {silent}");
        }
    }

    #[test]
    fn the_default_is_signed_as_soon_as_enough_others_sign_it() {
        let mut poll = begun(registration(), 4);
        assert_eq!(sign(&mut poll, [2], registration().signing_root()), None);
        assert_eq!(sign(&mut poll, [3], registration().signing_root()), Some(GasVoteAction::SignDefault));
        assert!(poll.take_next_action(&[]).is_none() && !poll.stop_waiting());
    }

    #[test]
    fn four_of_seven_do_not_confirm_the_default() {
        let mut poll = begun(registration(), 7);
        sign(&mut poll, 2..=4, registration().signing_root());
        assert!(!poll.is_own_limit_confirmed());
        sign(&mut poll, [5], registration().signing_root());
        assert!(poll.is_own_limit_confirmed());
    }

    #[test]
    fn after_the_default_only_preferences_are_signed_anew_and_only_once() {
        for (draft, is_signed_anew) in [(registration(), false), (preferences(1), true)] {
            let mut poll = begun(draft, 7);
            assert!(poll.stop_waiting());
            let root = draft.root_with_gas_limit(OTHER);
            assert_eq!(sign(&mut poll, 2..=4, root), Some(GasVoteAction::Search(root)));
            assert_eq!(poll.adopt_gas_limit(OTHER), is_signed_anew);
            assert_eq!(sign(&mut poll, 5..=7, draft.root_with_gas_limit(45_000_000)), None);
        }
    }

    #[test]
    fn what_was_signed_for_another_block_counts_when_we_see_that_block() {
        let (mut poll, root) = (begun(preferences(1), 4), preferences(2).root_with_gas_limit(OTHER));
        assert_eq!(sign(&mut poll, [2, 3], root), Some(GasVoteAction::Search(root)));
        assert!(!poll.adopt_gas_limit(OTHER));
        poll.restart_after_reorg(&begun(preferences(2), 4));
        assert!(poll.take_next_action(&[]).is_none() && poll.mark_duty_started());
        assert_eq!(poll.take_next_action(&[]), Some(GasVoteAction::Search(root)));
        assert!(poll.adopt_gas_limit(OTHER));
    }

    #[test]
    fn one_operator_cannot_fill_it() {
        let mut poll = begun(preferences(1), 4);
        (0..50).for_each(|byte| poll.add_vote(OperatorId(2), Root::repeat_byte(byte)));
        assert_eq!(poll.roots[&OperatorId(2)].len(), MAX_PREFERENCES);
    }
}
