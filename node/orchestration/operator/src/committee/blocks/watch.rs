//! Filters the inputs of a block proposal's runner. It tracks the operators' messages, and keeps a block that
//! fails its checks from the first QBFT round. It carries out the decisions of [`FirstRoundState`], and
//! records which leaders proposed such blocks.
//!
//! **Bound**: one withheld block and [`MAX_PROPOSALS`] proposed blocks for each running proposal.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use duty::Input;
use journal::BlockFault;
use qbft::Value;
use types::consensus_data::ProposerConsensusData;
use types::rules::whole_millis;
use types::{Decode, MsgType, OperatorId, QbftMessage, QbftMessageType, Root, Round, SignedSsvMessage};

use crate::committee::Context;
use crate::committee::attestations::decided::DecidedAttestations;
use crate::committee::blocks::check::{BlockObjection, BlockSummary};
use crate::committee::blocks::first_round::{
    FirstRoundState, OwnBlockStatus, RoundAction, SeenOperators, WithheldBlock,
};
use crate::committee::blocks::round_times::RoundDeadlines;
use crate::committee::consensus::silent_leaders::SlotLeaders;
use crate::ledger::scope::DutyScope;
use crate::state::directory::{Committee, OwnValidator};

/// Maximum number of proposed blocks kept for one duty. There are two QBFT rounds, and gossip relays at most
/// two different proposals of each round's leader.
const MAX_PROPOSALS: usize = 4;

/// A block that a QBFT leader has proposed, and our objection to its parent or fee recipient, if any.
struct ProposedBlock {
    leader: OperatorId,
    /// Whether the leader only repeated a block that was prepared in an earlier round.
    is_repeated: bool,
    value: Value,
    claims: BlockSummary,
    objection: Option<BlockObjection>,
}

/// What the committee's task must do next for a block proposal, as decided by its [`ProposalMonitor`].
pub(crate) enum ProposalAction {
    Nothing,
    /// Do nothing now, but decide again after this many milliseconds whether to leave the first round.
    RecheckBlock(u64),
    Feed(Input),
}

/// Watches one block proposal: checks each block's parent and fee recipient, and decides when to leave the
/// first QBFT round.
pub(crate) struct ProposalMonitor {
    context: Arc<Context>,
    scope: DutyScope,
    validator: Arc<OwnValidator>,
    committee: Arc<Committee>,
    heard: SeenOperators,
    /// When messages from a quorum of operators had arrived, in milliseconds after the start of the slot.
    quorum_millis: Option<u64>,
    /// Set while this operator leads the first QBFT round and the second round's leader seems offline (has
    /// sent no message).
    is_only_leader: Arc<AtomicBool>,
    own_block: OwnBlockStatus,
    /// The time, in milliseconds into the slot, at which our beacon node returned its first block. Set only
    /// if that block had the wrong fee recipient and we requested a second one.
    first_built: Option<u64>,
    /// The parent root of the block that our beacon node built. `None` if there is no block yet, or if the
    /// beacon node has stalled behind the head that the committee attests to.
    own_parent: Option<Root>,
    held: Option<(WithheldBlock, Input)>,
    proposed: Vec<ProposedBlock>,
    is_overdue: bool,
    /// Whether the first round has been left or decided.
    is_over: bool,
    is_reported: bool,
}

impl ProposalMonitor {
    /// Creates the watcher that checks the blocks of one proposal duty. Returns `None` if this operator no
    /// longer runs the validator.
    pub(crate) fn new(context: &Arc<Context>, scope: DutyScope, key: types::PublicKeyBytes) -> Option<Self> {
        let directory = context.directory.load();
        let watch = Self {
            context: Arc::clone(context),
            scope,
            validator: Arc::clone(directory.own_validator(&key)?),
            committee: Arc::clone(directory.committee(scope.committee)?),
            heard: SeenOperators::default(),
            quorum_millis: None,
            is_only_leader: Arc::default(),
            own_block: OwnBlockStatus::Missing,
            first_built: None,
            own_parent: None,
            held: None,
            proposed: Vec::new(),
            is_overdue: false,
            is_over: false,
            is_reported: false,
        };
        watch.is_only_leader.store(watch.leader(Round::FIRST) == context.identity.id, Ordering::Relaxed);
        Some(watch)
    }

    /// Returns a flag, read by the task that fetches our block, that is set while we lead QBFT round 1 and
    /// the leader of round 2 seems offline.
    pub(crate) fn sole_online_leader_flag(&self) -> Arc<AtomicBool> {
        Arc::clone(&self.is_only_leader)
    }

    /// Returns `input` if it may be passed to the duty's runner now. An input with a first-round block whose
    /// parent or fee recipient looks wrong is withheld: it is stored, and `None` is returned.
    pub(crate) fn pass_or_withhold(&mut self, input: Input, decided: &DecidedAttestations) -> Option<Input> {
        let objection = if let Input::Message(message) = &input {
            self.inspect_message(message)
        } else if let Input::Fetched(Some(fetched)) = &input {
            BlockSummary::from_fetched(fetched).and_then(|claims| self.check_our_block(claims, decided))
        } else {
            None
        };
        let Some(objection) = objection.filter(|_| self.held.is_none() && !self.is_over) else {
            return Some(input);
        };
        let built = self.first_built.filter(|_| matches!(input, Input::Fetched(_)));
        let since = built.unwrap_or_else(|| self.millis_into_slot());
        self.held = Some((WithheldBlock { objection, since }, input));
        None
    }

    /// Records when our beacon node returned its first block, which had the wrong fee recipient and is being
    /// requested again. The other operators get their blocks and start their QBFT round timers at about this
    /// time, so it lets us estimate when those timers expire.
    pub(crate) fn record_first_build_time(&mut self) {
        self.first_built = Some(self.millis_into_slot());
    }

    /// Records that all our beacon nodes have failed to build a block. The request is still repeated.
    pub(crate) fn record_failed_request(&mut self) {
        if self.own_block == OwnBlockStatus::Missing && self.leader(Round::FIRST) == self.context.identity.id
        {
            self.own_block = OwnBlockStatus::Failed;
        }
    }

    /// Records that the round timer has expired. Returns `true` if the first round is still open: then this
    /// [`ProposalMonitor`] decides when to leave it, and the runner must not receive the timeout.
    pub(crate) const fn try_defer_timeout(&mut self) -> bool {
        self.is_overdue = true;
        !self.is_over
    }

    /// Decides whether to pass a withheld block to the runner, leave the first QBFT round, or wait. `round`
    /// is the current QBFT round, if consensus has begun.
    pub(crate) fn next_action(&mut self, round: Option<Round>) -> ProposalAction {
        self.is_over |= round > Some(Round::FIRST);
        // After the first QBFT round, stop withholding the block whose parent or fee recipient looked wrong.
        // If it is the leader's proposal, QBFT now rejects it as outdated. If it is our own block, QBFT needs
        // it for the next round.
        if self.is_over || self.withheld_block_has_our_parent() {
            return self.release_withheld_block();
        }
        let has_failed = self.own_block == OwnBlockStatus::Failed;
        if self.held.is_none() && !has_failed && !self.is_overdue && self.heard.left.is_empty() {
            return ProposalAction::Nothing;
        }
        let (context, slot) = (&self.context, self.scope.slot);
        let rules = context.clock.rules();
        let leaders = SlotLeaders::new_if_any_silent(context, self.scope.committee, slot);
        let fork = rules.forks_at(slot).beacon;
        let first = FirstRoundState {
            members: &self.committee.members,
            own: context.identity.id,
            leader: self.leader(Round::FIRST),
            next_leader: self.leader(Round::FIRST.next()),
            silent: leaders.as_ref().map_or(&[], SlotLeaders::silent_operators),
            heard: &self.heard,
            own_block: self.own_block,
            held: self.held.as_ref().map(|(held, _)| *held),
            is_overdue: self.is_overdue,
            now: self.millis_into_slot(),
            times: RoundDeadlines::for_proposal(&rules.network, fork, self.quorum_millis.unwrap_or(0)),
        };
        match first.next_action() {
            RoundAction::Stay if first.needs_recheck_timer() => {
                ProposalAction::RecheckBlock(whole_millis(rules.network.times().first_round_poll()))
            }
            RoundAction::Stay => ProposalAction::Nothing,
            RoundAction::Release => self.release_withheld_block(),
            RoundAction::Leave => {
                if let Some(WithheldBlock { objection, .. }) = first.held {
                    tracing::warn!(%slot, leader = %first.leader, ?objection, "wrong block refused: asking for the second round");
                }
                self.is_over = true;
                ProposalAction::Feed(Input::SkipFirstRound)
            }
        }
    }

    /// Records the proposed blocks in the duty's record: whose block was decided, which fee recipients it was
    /// allowed to pay, and which leaders proposed a wrong parent or fee recipient. `decided` is `None` if the
    /// duty ends without a decision.
    pub(crate) fn record_blocks(&mut self, decided: Option<&Value>) {
        self.is_over = true;
        if std::mem::replace(&mut self.is_reported, true) {
            return;
        }
        let (ledger, proposed) = (&self.context.ledger, std::mem::take(&mut self.proposed));
        if let Some(decided) = decided {
            let original = proposed.iter().find(|one| one.value == *decided && !one.is_repeated);
            let proposed_by = original.map(|one| one.leader);
            let owed_to = self.context.enforceable_fee_recipients(&self.validator, self.scope.slot);
            ledger.update_records(self.scope, |record| {
                let block = record.block.get_or_insert_default();
                (block.proposed_by, block.owed_to) = (proposed_by, owed_to.clone());
            });
        }
        for ProposedBlock { leader, value, claims, objection, .. } in proposed {
            let was_signed = decided == Some(&value);
            // The parent check relies on head events, which can mislead. So blame the leader only if our
            // beacon node also built its own block on a different parent.
            let has_other_parent = self.own_parent.is_some_and(|parent| parent != claims.parent);
            let is_proven = |objection: &BlockObjection| match objection {
                BlockObjection::Payee => true,
                BlockObjection::OldParent => has_other_parent,
                // If we do not know the block's parent, our beacon nodes may be the ones on the wrong fork.
                // So blame the leader only if the committee also decided on a different block.
                BlockObjection::UnknownParent => has_other_parent && decided.is_some() && !was_signed,
            };
            if let Some(objection) = objection.filter(is_proven) {
                let flaw = objection.to_journal_flaw();
                let fault = BlockFault { leader, flaw, was_signed, fee_recipient: claims.payee };
                ledger.record_block_fault(self.scope, fault);
            }
        }
    }

    /// Records which operators sent this message. If it is another operator's first-round proposal, returns
    /// what is wrong with its block, if anything.
    fn inspect_message(&mut self, message: &SignedSsvMessage) -> Option<BlockObjection> {
        let signers = message.operator_ids.iter().copied().filter(|one| self.committee.members.contains(one));
        self.heard.alive.extend(signers.clone());
        if self.heard.alive.contains(&self.leader(Round::FIRST.next())) {
            self.is_only_leader.store(false, Ordering::Relaxed);
        }
        if self.quorum_millis.is_none() && self.thresholds().has_quorum(self.heard.alive.len()) {
            self.quorum_millis = Some(self.millis_into_slot());
        }
        let data = Some(&message.ssv_message).filter(|message| message.msg_type == MsgType::Consensus)?;
        let QbftMessage { msg_type, round, prepare_justification, .. } =
            QbftMessage::from_ssz_bytes(&data.data).ok()?;
        let is_first = round == Round::FIRST;
        match msg_type {
            QbftMessageType::Proposal if message.operator_ids.as_slice() == [self.leader(round)] => {
                let is_new = is_first && self.heard.proposed.is_none();
                if is_new {
                    self.heard.proposed = Some(self.millis_into_slot());
                }
                let is_repeated = !is_first && !prepare_justification.is_empty();
                let objection =
                    self.check_proposed_block(self.leader(round), &message.full_data, is_repeated);
                return objection.filter(|_| is_new && self.leader(round) != self.context.identity.id);
            }
            QbftMessageType::Prepare if is_first => self.heard.prepared.extend(signers),
            QbftMessageType::Commit if is_first => {
                self.heard.committed.extend(signers);
                // A decided message carries its block, whose proposal this node may have missed.
                if self.thresholds().has_quorum(message.operator_ids.len()) {
                    self.check_proposed_block(self.leader(round), &message.full_data, false);
                }
            }
            QbftMessageType::RoundChange if !is_first => self.heard.left.extend(signers),
            QbftMessageType::Proposal
            | QbftMessageType::Prepare
            | QbftMessageType::Commit
            | QbftMessageType::RoundChange
            | QbftMessageType::Other(_) => {}
        }
        None
    }

    /// Checks the parent and fee recipient of a leader's block, and caches the result. If the second round's
    /// leader proposes the same block again, it stays attributed to the first leader.
    fn check_proposed_block(
        &mut self,
        leader: OperatorId,
        value: &Value,
        is_repeated: bool,
    ) -> Option<BlockObjection> {
        if let Some(known) = self.proposed.iter().find(|known| known.value == *value) {
            return known.objection;
        }
        let (context, slot) = (&self.context, self.scope.slot);
        let data = ProposerConsensusData::from_ssz_bytes(value).ok()?;
        let block = data.block(context.clock.rules().network.preset).ok()?;
        let claims = BlockSummary::from_block(&block, None);
        let owed_to = if claims.has_bid {
            Vec::from_iter(context.bid_recipient(&self.validator, slot))
        } else {
            context.enforceable_fee_recipients(&self.validator, slot)
        };
        let payee = claims.wrong_fee_recipient(&owed_to).map(|_| BlockObjection::Payee);
        let objection = match context.check_block_parent(claims.parent, slot) {
            Some(BlockObjection::OldParent) => Some(BlockObjection::OldParent),
            parent => payee.or(parent),
        };
        if self.proposed.len() < MAX_PROPOSALS {
            self.proposed.push(ProposedBlock {
                leader,
                is_repeated,
                value: value.clone(),
                claims,
                objection,
            });
        }
        objection
    }

    /// Checks the parent and fee recipient of the block that our beacon node built, and stores the result.
    /// Returns an objection only if this operator leads the first QBFT round, and so would propose that
    /// block.
    fn check_our_block(
        &mut self,
        claims: BlockSummary,
        decided: &DecidedAttestations,
    ) -> Option<BlockObjection> {
        let (context, slot) = (&self.context, self.scope.slot);
        let objection = if context.is_head_stuck_at(claims.parent, &self.committee.members, decided) {
            tracing::warn!(%slot, parent = %claims.parent, "beacon node stalled: it lacks the blocks that the committee attests to; check its peers, or add another to beacon.urls");
            Some(BlockObjection::OldParent)
        } else {
            let accepted = context.accepted_fee_recipients(&self.validator, slot);
            claims.wrong_fee_recipient(&accepted).map(|_| BlockObjection::Payee)
        };
        self.own_block = match objection {
            None => OwnBlockStatus::Sound,
            Some(BlockObjection::Payee) => OwnBlockStatus::Unpaid,
            Some(BlockObjection::OldParent | BlockObjection::UnknownParent) => OwnBlockStatus::Stale,
        };
        self.own_parent = (objection != Some(BlockObjection::OldParent)).then_some(claims.parent);
        objection.filter(|_| self.leader(Round::FIRST) == context.identity.id)
    }

    /// Returns `true` if the leader's block failed our parent check, but our beacon node built its own block
    /// on the same parent. That overrides the check, which relies only on head events.
    fn withheld_block_has_our_parent(&self) -> bool {
        let is_of_parent = |one: &ProposedBlock| {
            one.objection.is_some_and(|objection| objection != BlockObjection::Payee)
                && self.own_parent == Some(one.claims.parent)
        };
        matches!(self.held, Some((_, Input::Message(_)))) && self.proposed.iter().any(is_of_parent)
    }

    /// Hands the runner the block that we held back for a wrong parent or fee recipient, if there is one.
    fn release_withheld_block(&mut self) -> ProposalAction {
        self.held.take().map_or(ProposalAction::Nothing, |(_, input)| ProposalAction::Feed(input))
    }

    /// Returns the QBFT leader of a round of this proposal.
    fn leader(&self, round: Round) -> OperatorId {
        let (slot, members) = (self.scope.slot, &self.committee.members);
        types::leader(self.context.clock.rules().network.fork_at(slot), members, slot, round)
            .unwrap_or_default()
    }

    /// Returns the quorum sizes of the committee.
    fn thresholds(&self) -> types::Thresholds {
        types::Thresholds::of_size(self.committee.members.len())
    }

    /// Returns the current time in milliseconds after the start of the slot.
    fn millis_into_slot(&self) -> u64 {
        self.context.millis_into_slot(self.scope.slot)
    }
}
