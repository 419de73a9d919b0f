//! A block's two rounds in a committee of four, timed in ticks of 0.1 s. Its Go nodes are ssv 2.5.
//!
//! The search chooses the clients, clocks, suspicions and the fault at the start, and as time passes when each block arrives, which
//! message is slow, and when an operator dies. All else follows: [`node`] is an operator, [`machine`] its consensus.

mod machine;
mod node;
mod replay;
mod tests;

use stateright::{Model, Property};
use types::BeaconFork;
use types::rules::whole_millis;

use self::machine::{Said, Words};
use self::node::{Block, CHAIN, Node, Observer, Turn, ticks};
use crate::search::Searchable;

const PUBLISHED: &str = "a block is decided and signed";
const PAYLOAD: &str = "the Capstan that has built the signed block publishes its payload";
const IN_TIME: &str = "if all blocks are prompt, one is signed before attestations are due";
const AGREEMENT: &str = "all decide the same block";

/// Time after the true start of the slot.
type Tick = i8;
const TICK_MILLIS: u64 = 100;
/// The slot ends.
const END: Tick = 120;
/// A block is prompt if it is there so long before attestations are due: a Go node's first round, and a second.
const PROMPT: Tick = 22;

const LEADER: usize = 0;
const NEXT_LEADER: usize = 1;

/// A rule of the product that a test takes out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Rule {
    /// Messages may be a second early.
    WideMargin,
    JoinWithoutRandao,
    /// `FirstRoundState` says when the first round is left, and not the timer alone.
    Watch,
    LastRoundHasNoTimer,
    /// Also if it does not lead the round that decides.
    BuilderPublishes,
}

/// What is wrong with one operator.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Fault {
    None,
    Dead(u8),
    /// At any moment of the slot.
    Dies(u8),
    /// The first leader's block. Every other Capstan objects to it.
    OldParent {
        is_noticed: bool,
    },
    PaysStranger {
        is_noticed: bool,
    },
}

#[derive(Clone, Copy, Debug)]
struct Rounds {
    fork: BeaconFork,
    faults: &'static [Fault],
    /// How long a beacon node may take for a block, in ascending order.
    build_ticks: &'static [Tick],
    /// How far one operator's clock may be behind.
    clock_ticks: &'static [Tick],
    /// Whether leaders are suspected, rightly or wrongly.
    suspicions: bool,
    /// So many times, what one operator sends to another takes two ticks instead of one.
    slow_messages: u8,
    go_nodes: u32,
    /// No block arrives more than this after the first one of a Go node.
    go_lead_ticks: Tick,
    without: &'static [Rule],
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct State {
    now: Tick,
    fault: Fault,
    nodes: [Node; 4],
    /// From and to whom nothing gets through in the next tick.
    slow_link: Option<(u8, u8)>,
    slow_messages: u8,
    /// When the missing blocks must arrive, since a Go node has its own.
    blocks_due: Option<Tick>,
    is_prompt: bool,
    is_late: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Step {
    /// In the next tick.
    BlockArrives(usize),
    SlowMessage {
        from: u8,
        to: u8,
    },
    Dies(usize),
    /// Until something has happened, or a block can arrive.
    TimePasses,
}

impl State {
    fn said(&self, operator: usize) -> Words {
        self.nodes[operator].machine.heard[operator]
    }

    fn has_anybody_said(&self, said: Said) -> bool {
        (0..4).any(|operator| self.said(operator).has(said))
    }

    fn decisions(&self) -> impl Iterator<Item = Said> {
        self.nodes.iter().filter_map(|node| node.machine.decided)
    }

    /// The builder of the decided block, if it is a Capstan that lives.
    fn builder(&self) -> Option<Words> {
        let builder = self.decisions().next()?.builder();
        (!self.nodes[builder].is_dead && !self.nodes[builder].is_go).then(|| self.said(builder))
    }

    fn has_ended(&self) -> bool {
        let is_done =
            self.has_anybody_said(Said::Block) && self.builder().is_none_or(|said| said.has(Said::Block));
        is_done || self.now == END
    }
}

impl Rounds {
    fn has(&self, rule: Rule) -> bool {
        !self.without.contains(&rule)
    }

    /// Whether an operator's block can arrive in the next tick, and then whether it must.
    fn block_is_due(&self, state: &State, operator: usize) -> Option<bool> {
        let Node { block: Block::AskedAt(asked), is_dead: false, .. } = state.nodes[operator] else {
            return None;
        };
        let (next, took) = (state.now + 1, state.now + 1 - asked);
        let must = self.build_ticks.last() == Some(&took) || state.blocks_due.is_some_and(|due| next >= due);
        (must || self.build_ticks.contains(&took)).then_some(must)
    }

    fn tick(&self, state: &mut State, observer: Observer<'_>) {
        state.now += 1;
        let (sent, slow) =
            (std::array::from_fn(|operator| state.said(operator).messages()), state.slow_link.take());
        for (own, node) in state.nodes.iter_mut().enumerate().filter(|(_, node)| !node.is_dead) {
            let mut sent: [Words; 4] = sent;
            if let Some((from, _)) = slow.filter(|(_, to)| usize::from(*to) == own) {
                sent[usize::from(from)] = Words::default();
            }
            if node.is_go && node.block == Block::Arriving {
                state.blocks_due.get_or_insert(state.now.saturating_add(self.go_lead_ticks));
            }
            Turn { model: self, fault: state.fault, now: state.now, own, node, observer: &mut *observer }
                .take(sent);
        }
        let due = ticks(whole_millis(CHAIN.network.times().votes_due(self.fork)));
        let has_all_blocks = state.nodes.iter().all(|node| node.is_dead || node.block == Block::There);
        state.blocks_due = state.blocks_due.filter(|_| !has_all_blocks);
        state.is_prompt &= has_all_blocks || state.now < due - PROMPT;
        state.is_late |= state.now == due && !state.has_anybody_said(Said::Block);
    }

    fn take(&self, old: &State, step: Step, observer: Observer<'_>) -> State {
        let mut state = *old;
        match step {
            Step::BlockArrives(operator) => state.nodes[operator].block = Block::Arriving,
            Step::SlowMessage { from, to } => {
                (state.slow_link, state.slow_messages) = (Some((from, to)), old.slow_messages + 1);
            }
            Step::Dies(operator) => state.nodes[operator].is_dead = true,
            Step::TimePasses => loop {
                self.tick(&mut state, &mut *observer);
                let has_news = (0..4)
                    .any(|one| state.said(one) != old.said(one) || self.block_is_due(&state, one).is_some());
                if has_news || state.has_ended() {
                    break;
                }
            },
        }
        state
    }

    /// Nobody suspects anybody; or a leader is suspected by all Capstans, by the next leader alone, or by all but that one.
    fn suspicions(&self) -> Vec<[Option<u8>; 4]> {
        let (first, next) = (Some(0), Some(1));
        let all = [
            [None; 4],
            [None, first, first, first],
            [None, first, None, None],
            [None, None, first, first],
            [next, None, next, next],
        ];
        all[..if self.suspicions { all.len() } else { 1 }].to_vec()
    }
}

impl Model for Rounds {
    type State = State;
    type Action = Step;

    fn init_states(&self) -> Vec<State> {
        let one_off = self.clock_ticks.iter().flat_map(|late_by| (0..4).map(|operator| (operator, *late_by)));
        let clocks: Vec<_> = std::iter::once((0, 0)).chain(one_off).collect();
        let mut states = Vec::new();
        for go in (0..16_u8).filter(|go| go.count_ones() <= self.go_nodes) {
            for &fault in self.faults {
                for &(off, late_by) in &clocks {
                    for suspects in self.suspicions() {
                        let mut nodes = [Node::default(); 4];
                        for (number, node) in (0..).zip(&mut nodes) {
                            node.is_dead = fault == Fault::Dead(number);
                            if !node.is_dead {
                                node.is_go = go & (1 << number) != 0;
                                node.late_by = if number == off { late_by } else { 0 };
                                node.suspects = suspects[usize::from(number)].filter(|_| !node.is_go);
                            }
                        }
                        let state = State {
                            now: nodes.iter().map(|node| node.late_by).min().unwrap() - 1,
                            fault,
                            nodes,
                            slow_link: None,
                            slow_messages: 0,
                            blocks_due: None,
                            is_prompt: true,
                            is_late: false,
                        };
                        if !states.contains(&state) {
                            states.push(state);
                        }
                    }
                }
            }
        }
        states
    }

    fn actions(&self, state: &State, steps: &mut Vec<Step>) {
        if state.has_ended() {
            return;
        }
        let due: [_; 4] = std::array::from_fn(|operator| self.block_is_due(state, operator));
        if !due.contains(&Some(true)) {
            steps.push(Step::TimePasses);
        }
        steps.extend((0..4).filter(|operator| due[*operator].is_some()).map(Step::BlockArrives));
        if let Fault::Dies(operator) = state.fault {
            steps
                .extend((!state.nodes[usize::from(operator)].is_dead).then_some(Step::Dies(operator.into())));
        }
        if state.slow_messages < self.slow_messages && state.slow_link.is_none() {
            for (from, to) in (0..4).flat_map(|from| (0..4).map(move |to| (from, to))) {
                let (sent, node) = (state.said(usize::from(from)).messages(), &state.nodes[usize::from(to)]);
                if from != to
                    && !node.is_dead
                    && sent.beyond(node.delivered[usize::from(from)]).next().is_some()
                {
                    steps.push(Step::SlowMessage { from, to });
                }
            }
        }
    }

    fn next_state(&self, state: &State, step: Step) -> Option<State> {
        Some(self.take(state, step, &mut |_, _, _| ()))
    }

    fn properties(&self) -> Vec<Property<Self>> {
        let mut properties = vec![
            Property::always(PUBLISHED, |_, state: &State| {
                state.now < END || state.has_anybody_said(Said::Block)
            }),
            Property::always(PAYLOAD, |_, state: &State| {
                let is_signed = state.has_ended() && state.has_anybody_said(Said::Block);
                !is_signed || state.builder().is_none_or(|said| said.has(Said::Payload))
            }),
            Property::always(IN_TIME, |_, state: &State| !(state.is_prompt && state.is_late)),
            Property::always(AGREEMENT, |_, state: &State| {
                state
                    .decisions()
                    .zip(state.decisions().skip(1))
                    .all(|(one, other)| one.builder() == other.builder())
            }),
            Property::sometimes("the first round decides", |_, state: &State| {
                state.has_ended() && state.has_anybody_said(Said::Decided1)
            }),
            Property::sometimes("prompt blocks are decided in the second round", |_, state: &State| {
                state.has_ended() && state.is_prompt && state.has_anybody_said(Said::Decided2)
            }),
            Property::sometimes("the first block is decided in the second round", |_, state: &State| {
                state.has_anybody_said(Said::Decided2OfFirstBlock) && state.has_anybody_said(Said::Payload)
            }),
        ];
        if self.suspicions {
            properties.push(Property::sometimes("a silent leader is skipped", |_, state: &State| {
                state.fault == Fault::Dead(0) && state.has_ended() && state.now < 15
            }));
        }
        if self.faults.contains(&Fault::PaysStranger { is_noticed: false }) {
            properties.push(Property::sometimes("a wrong block is refused", |_, state: &State| {
                let is_refused =
                    state.has_anybody_said(Said::Proposal1) && state.has_anybody_said(Said::Decided2);
                matches!(state.fault, Fault::PaysStranger { .. })
                    && is_refused
                    && state.has_ended()
                    && state.now < 15
            }));
        }
        properties
    }
}

fn seconds(time: Tick) -> f32 {
    f32::from(time) / 10.0
}

impl Searchable for Rounds {
    fn describe(&self, state: &State) -> String {
        let operators = state.nodes.iter().zip(1..).map(|(node, number)| {
            let mut text = format!("{number} {}", if node.is_go { "Go" } else { "Capstan" });
            if node.late_by != 0 {
                text += &format!(", clock {:+.1} s", seconds(-node.late_by));
            }
            if let Some(suspect) = node.suspects {
                text += &format!(", suspects {}", suspect + 1);
            }
            if node.machine.round > 0 {
                text += &format!(", round {}", node.machine.round);
            }
            if node.is_dead { format!("{number} dead") } else { text }
        });
        let mut text = operators.collect::<Vec<_>>().join("; ");
        if matches!(state.fault, Fault::OldParent { .. } | Fault::PaysStranger { .. }) {
            text += &format!("; the block of 1: {:?}", state.fault);
        }
        text
    }

    fn narrate(&self, before: &State, step: &Step, after: &State) -> Option<String> {
        let (time, what) = match *step {
            Step::BlockArrives(operator) => (after.now + 1, format!("{} gets its block", operator + 1)),
            Step::SlowMessage { from, to } => {
                (after.now, format!("a message of {} to {} is slow", from + 1, to + 1))
            }
            Step::Dies(operator) => (after.now, format!("{} dies", operator + 1)),
            Step::TimePasses => {
                let news = (0..4).filter_map(|one| {
                    let new: Vec<_> =
                        after.said(one).beyond(before.said(one)).map(|said| format!("{said:?}")).collect();
                    (!new.is_empty()).then(|| format!("{}: {}", one + 1, new.join(", ")))
                });
                (after.now, news.collect::<Vec<_>>().join("; "))
            }
        };
        (!what.is_empty()).then(|| format!("{:4.1} s  {what}", seconds(time)))
    }
}
