//! One operator around its machine: clock, intake, round timer, and for a Capstan the watch over the first round and the skip of a silent leader.
//!
//! The verdict on the first round, its deadlines, the length and number of rounds and the margin for early messages are the product's. What
//! connects them restates `BlockWatch`, `SlotLeaders::round_to_skip` and `Committee::handle_timeout`.

use std::sync::LazyLock;

use operator::block_rounds::{
    BlockObjection, FirstRoundState, OwnBlockStatus, RoundAction, RoundDeadlines, SeenOperators,
    WithheldBlock, cutoff_round,
};
use test_support::rules::{chain_rules, mainnet};
use types::{ChainRules, OperatorId, Root, Round, RunnerRole, Slot};

use super::machine::{Input, Machine, Said, Words};
use super::{Fault, LEADER, NEXT_LEADER, Rounds, Rule, TICK_MILLIS, Tick};

/// Since ssv 2.5.0.
const GO_ROUND: Tick = 15;
const MEMBERS: [OperatorId; 4] = [OperatorId(1), OperatorId(2), OperatorId(3), OperatorId(4)];

pub static CHAIN: LazyLock<ChainRules> =
    LazyLock::new(|| chain_rules(mainnet(), 0, Root::ZERO, &[0; 5], &[]));
const SLOT: Slot = Slot(41);

pub fn ticks(millis: u64) -> Tick {
    (millis / TICK_MILLIS).try_into().unwrap()
}

/// How long before its slot a message is accepted.
fn margin(model: &Rounds) -> Tick {
    if !model.has(Rule::WideMargin) {
        return ticks(ChainRules::CLOCK_TOLERANCE_MILLIS);
    }
    let rules = CHAIN.role_rules(SLOT, RunnerRole::Proposer).unwrap();
    ticks(CHAIN.slot_start_millis(SLOT) - CHAIN.window(SLOT, &rules).earliest)
}

/// Whoever wants to see each input of a machine, and the machine after it.
pub type Observer<'a> = &'a mut dyn FnMut(usize, Input, &Machine);

/// What `BlockWatch` remembers beyond the messages. Times are those of the own clock.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Watch {
    quorum_heard: Option<Tick>,
    proposed: Option<Tick>,
    /// Since when the first leader's block is kept from consensus.
    held: Option<Tick>,
    is_overdue: bool,
    looks_again: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum Block {
    #[default]
    NotAsked,
    AskedAt(Tick),
    /// In the next tick.
    Arriving,
    /// Or no longer needed.
    There,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Node {
    pub is_go: bool,
    pub is_dead: bool,
    /// When its clock says that the slot begins.
    pub late_by: Tick,
    /// Whom it takes for long silent, until it hears of that one.
    pub suspects: Option<u8>,
    pub block: Block,
    pub machine: Machine,
    /// What has reached it from each operator, also if it was dropped or is held.
    pub delivered: [Words; 4],
    timer: Option<Tick>,
    watch: Watch,
}

/// One operator at work in one tick.
pub struct Turn<'a> {
    pub model: &'a Rounds,
    pub fault: Fault,
    pub now: Tick,
    pub own: usize,
    pub node: &'a mut Node,
    pub observer: Observer<'a>,
}

impl Turn<'_> {
    /// Takes what each operator has `sent`, in the order of the operators; then its block; then its timer.
    pub fn take(&mut self, sent: [Words; 4]) {
        if self.clock() == 0 {
            self.feed(Input::Begin);
        }
        self.receive(sent);
        if self.node.block == Block::Arriving {
            self.node.block = Block::There;
            if self.own == LEADER && self.own_flaw().is_some() && self.is_watching() {
                self.node.watch.held = Some(self.clock());
            } else {
                self.feed(Input::Fetched);
            }
            self.steer();
            self.receive(sent);
        }
        if self.node.timer == Some(self.now) {
            self.time_out();
        } else if self.node.watch.looks_again {
            self.steer();
        }
        // What can no longer matter is forgotten, so that states meet.
        if self.node.machine.decided.is_some() {
            (self.node.block, self.node.timer) = (Block::There, None);
        }
        if !self.is_watching() {
            self.node.watch = Watch::default();
        }
    }

    fn clock(&self) -> Tick {
        self.now - self.node.late_by
    }

    fn is_watching(&self) -> bool {
        let Node { is_go, machine, .. } = *self.node;
        !is_go && self.model.has(Rule::Watch) && machine.round <= 1 && machine.decided.is_none()
    }

    fn flaw(&self) -> Option<BlockObjection> {
        match self.fault {
            Fault::OldParent { .. } => Some(BlockObjection::OldParent),
            Fault::PaysStranger { .. } => Some(BlockObjection::Payee),
            Fault::None | Fault::Dead(_) | Fault::Dies(_) => None,
        }
    }

    /// What this operator has against its own block.
    fn own_flaw(&self) -> Option<BlockObjection> {
        let is_noticed = matches!(
            self.fault,
            Fault::OldParent { is_noticed: true } | Fault::PaysStranger { is_noticed: true }
        );
        self.flaw().filter(|_| self.own == LEADER && is_noticed)
    }

    fn receive(&mut self, sent: [Words; 4]) {
        let own = self.own;
        for (from, words) in sent.into_iter().enumerate().filter(|(from, _)| *from != own) {
            for said in words.beyond(self.node.delivered[from]) {
                if self.clock() < 0 {
                    // A message waits for the slot, unless it is too early.
                    if self.clock() < -margin(self.model) {
                        self.node.delivered[from].add(said);
                    }
                } else if said == Said::Randao || !self.node.is_go || self.node.block == Block::There {
                    self.hear(from, said);
                }
            }
        }
    }

    fn hear(&mut self, from: usize, said: Said) {
        self.node.delivered[from].add(said);
        self.node.suspects = self.node.suspects.filter(|suspect| usize::from(*suspect) != from);
        if said == Said::Proposal1 && self.flaw().is_some() && self.is_watching() {
            (self.node.watch.held, self.node.watch.proposed) = (Some(self.clock()), Some(self.clock()));
        } else {
            self.feed(Input::Message { from, said });
        }
        self.steer();
    }

    fn feed(&mut self, input: Input) {
        let (clock, node) = (self.clock(), &mut *self.node);
        let round = node.machine.round;
        node.machine.feed(self.model, self.own, node.is_go, input);
        (self.observer)(self.own, input, &node.machine);
        if node.machine.round != round {
            let length = if node.is_go { GO_ROUND } else { ticks(CHAIN.network.timeouts.proposer_ms) };
            let is_last =
                Round(node.machine.round.into()).next() >= cutoff_round(&CHAIN, RunnerRole::Proposer, SLOT);
            let stays = is_last && !node.is_go && self.model.has(Rule::LastRoundHasNoTimer);
            node.timer = (!stays).then_some(self.now + length);
        }
        if node.block == Block::NotAsked && node.machine.has_asked() {
            node.block = Block::AskedAt(self.now);
        }
        if node.machine.heard.iter().filter(|words| !words.is_empty()).count() >= 3 {
            node.watch.quorum_heard.get_or_insert(clock);
        }
        if node.machine.heard[LEADER].has(Said::Proposal1) {
            node.watch.proposed.get_or_insert(clock);
        }
    }

    fn time_out(&mut self) {
        let round = self.node.machine.round;
        self.node.timer = None;
        if self.is_watching() {
            self.node.watch.is_overdue = true;
        } else if round > 1 || !self.suspects(NEXT_LEADER) {
            // Before there was a watch, only a suspicion kept an operator from a round without a leader.
            self.feed(Input::Timeout { round });
        }
        self.steer();
    }

    fn suspects(&self, operator: usize) -> bool {
        self.node.suspects.map(usize::from) == Some(operator)
    }

    /// `EffectExecutor::next_input`, until nothing follows.
    fn steer(&mut self) {
        while let Some(input) = self.skip().or_else(|| self.watch()) {
            self.feed(input);
        }
    }

    fn skip(&self) -> Option<Input> {
        let machine = &self.node.machine;
        let is_ready = if self.own == NEXT_LEADER {
            machine.has_block
        } else {
            machine.heard[NEXT_LEADER].has(Said::RoundChange)
        };
        let awaits_proposal = machine.round == 1 && machine.decided.is_none();
        (self.suspects(LEADER) && awaits_proposal && is_ready).then_some(Input::Timeout { round: 1 })
    }

    fn release(&mut self) -> Option<Input> {
        let proposal = Input::Message { from: LEADER, said: Said::Proposal1 };
        self.node.watch.held.take().map(|_| if self.own == LEADER { Input::Fetched } else { proposal })
    }

    fn watch(&mut self) -> Option<Input> {
        if !self.is_watching() {
            return self.release();
        }
        let Node { watch, machine, block, suspects, .. } = *self.node;
        let has_anybody_left = machine.heard.iter().any(|words| words.has(Said::RoundChange));
        if watch.held.is_none() && !watch.is_overdue && !has_anybody_left {
            return None;
        }
        let millis = |tick: Tick| u64::try_from(tick).unwrap() * TICK_MILLIS;
        let who = |said| {
            MEMBERS.into_iter().zip(machine.heard).filter(move |(_, words)| words.has(said)).map(|(id, _)| id)
        };
        let heard = SeenOperators {
            alive: MEMBERS
                .into_iter()
                .zip(machine.heard)
                .filter(|(_, words)| !words.is_empty())
                .map(|(id, _)| id)
                .collect(),
            proposed: watch.proposed.map(millis),
            prepared: who(Said::Prepare1).collect(),
            committed: who(Said::Commit1).collect(),
            left: who(Said::RoundChange).collect(),
        };
        let own_block = match self.own_flaw() {
            _ if block != Block::There => OwnBlockStatus::Missing,
            None => OwnBlockStatus::Sound,
            Some(BlockObjection::Payee) => OwnBlockStatus::Unpaid,
            Some(BlockObjection::OldParent | BlockObjection::UnknownParent) => OwnBlockStatus::Stale,
        };
        let silent = suspects.map(|suspect| MEMBERS[usize::from(suspect)]);
        let first = FirstRoundState {
            members: &MEMBERS,
            own: MEMBERS[self.own],
            leader: MEMBERS[LEADER],
            next_leader: MEMBERS[NEXT_LEADER],
            silent: silent.as_slice(),
            heard: &heard,
            own_block,
            held: self
                .flaw()
                .zip(watch.held)
                .map(|(objection, since)| WithheldBlock { objection, since: millis(since) }),
            is_overdue: watch.is_overdue,
            now: millis(self.clock()),
            times: RoundDeadlines::for_proposal(
                &CHAIN.network,
                self.model.fork,
                watch.quorum_heard.map_or(0, millis),
            ),
        };
        self.node.watch.looks_again = first.needs_recheck_timer();
        match first.next_action() {
            RoundAction::Stay => None,
            RoundAction::Release => self.release(),
            RoundAction::Leave => Some(Input::SkipFirstRound),
        }
    }
}
