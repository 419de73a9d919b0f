//! One QBFT instance of three honest operators and a liar, who leads every round and controls the network.
//!
//! The liar builds its justifications from what the honest operators have signed: in this instance, and in another duty of the same slot,
//! where anything may have happened. This restates the rules of `qbft`, and [`replay`] holds it against them after every step.

mod replay;
mod tests;

use stateright::{Model, Property};

use crate::search::Searchable;

const AGREEMENT: &str = "no two values can be decided";

const HONEST: usize = 3;
/// The honest operators that make a quorum with the liar.
const PAIRS: [[usize; 2]; 3] = [[0, 1], [0, 2], [1, 2]];
const MAX_ROUNDS: usize = 3;

#[derive(Clone, Copy, Debug)]
struct Agreement {
    /// At most [`MAX_ROUNDS`].
    rounds: usize,
    /// Whether a message in a justification must have the instance's identifier.
    checks_identifier: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Value {
    A,
    B,
}

const VALUES: [Value; 2] = [Value::A, Value::B];

/// The duty that a message was signed for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Duty {
    This,
    Other,
}

const DUTIES: [Duty; 2] = [Duty::This, Duty::Other];

/// What an honest operator has sent for one round.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Sent {
    round_change: bool,
    prepare: Option<Value>,
    /// Of the value of its prepare.
    commit: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Operator([Sent; MAX_ROUNDS]);

impl Operator {
    const fn sent(&self, round: usize) -> Sent {
        self.0[round - 1]
    }

    const fn sent_mut(&mut self, round: usize) -> &mut Sent {
        &mut self.0[round - 1]
    }

    fn round(&self) -> usize {
        (1..=MAX_ROUNDS).rfind(|round| self.sent(*round) != Sent::default()).unwrap_or(1)
    }

    fn committed(&self, round: usize) -> Option<Value> {
        self.sent(round).prepare.filter(|_| self.sent(round).commit)
    }

    /// The prepared value in its round change to `round`.
    fn prepared_before(&self, round: usize) -> Option<Value> {
        (1..round).rev().find_map(|earlier| self.committed(earlier))
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct State([Operator; HONEST]);

impl State {
    /// Two honest operators that have prepared the value, and so make a quorum with the liar.
    fn preparers(&self, round: usize, value: Value) -> Option<[usize; 2]> {
        PAIRS.into_iter().find(|pair| pair.iter().all(|one| self.0[*one].sent(round).prepare == Some(value)))
    }

    /// Whether the liar can complete a decided message, which every operator accepts at any time.
    fn is_decidable_in(&self, round: usize, value: Value) -> bool {
        self.0.iter().filter(|operator| operator.committed(round) == Some(value)).count() >= 2
    }

    fn is_decidable(&self, value: Value) -> bool {
        (1..=MAX_ROUNDS).any(|round| self.is_decidable_in(round, value))
    }
}

/// The liar's round change and those of two honest operators.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Justification {
    /// One of the other duty has prepared nothing.
    round_changes: [(usize, Duty); 2],
    /// Where the prepares come from, if the liar claims to have prepared the proposed value in the round before.
    claim: Option<Duty>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Step {
    Timeout {
        of: usize,
    },
    Proposal {
        to: usize,
        round: usize,
        value: Value,
        justification: Option<Justification>,
    },
    /// A quorum of prepares for the proposal that the operator has accepted.
    Prepares {
        to: usize,
    },
}

impl Agreement {
    fn justifies(&self, state: &State, justification: Justification, round: usize, value: Value) -> bool {
        let counts = |duty| duty == Duty::This || !self.checks_identifier;
        let allows = |(signer, duty): (usize, Duty)| {
            let prepared = state.0[signer].prepared_before(round).filter(|_| duty == Duty::This);
            counts(duty) && prepared.is_none_or(|prepared| prepared == value)
        };
        justification.round_changes.into_iter().all(allows) && justification.claim.is_none_or(counts)
    }
}

/// Every justification for which the liar has the signatures, valid or not. The first round has none.
fn justifications(state: &State, round: usize, value: Value) -> Vec<Option<Justification>> {
    if round == 1 {
        return vec![None];
    }
    let changes_of = |signer: usize| {
        let exists = move |duty: &Duty| *duty == Duty::Other || state.0[signer].sent(round).round_change;
        DUTIES.into_iter().filter(exists).map(move |duty| (signer, duty))
    };
    let mut claims = vec![None, Some(Duty::Other)];
    claims.extend(state.preparers(round - 1, value).map(|_| Some(Duty::This)));
    let mut all = Vec::new();
    for [first, second] in PAIRS {
        for round_changes in
            changes_of(first).flat_map(|one| changes_of(second).map(move |other| [one, other]))
        {
            all.extend(claims.iter().map(|&claim| Some(Justification { round_changes, claim })));
        }
    }
    all
}

impl Model for Agreement {
    type State = State;
    type Action = Step;

    fn init_states(&self) -> Vec<State> {
        vec![State::default()]
    }

    fn actions(&self, state: &State, steps: &mut Vec<Step>) {
        for (to, operator) in state.0.iter().enumerate() {
            let current = operator.round();
            if current < self.rounds {
                steps.push(Step::Timeout { of: to });
            }
            let Sent { prepare, commit, .. } = operator.sent(current);
            if !commit && prepare.is_some_and(|value| state.preparers(current, value).is_some()) {
                steps.push(Step::Prepares { to });
            }
            let first_open = current + usize::from(prepare.is_some());
            for round in first_open..=self.rounds {
                for value in VALUES {
                    let all = justifications(state, round, value).into_iter();
                    steps.extend(all.map(|justification| Step::Proposal { to, round, value, justification }));
                }
            }
        }
    }

    /// A refused proposal is a step too, so that the replay gives it to the code.
    fn next_state(&self, old: &State, step: Step) -> Option<State> {
        let mut state = *old;
        match step {
            Step::Timeout { of } => state.0[of].sent_mut(old.0[of].round() + 1).round_change = true,
            Step::Prepares { to } => state.0[to].sent_mut(old.0[to].round()).commit = true,
            Step::Proposal { to, round, value, justification } => {
                if justification.is_none_or(|justification| self.justifies(old, justification, round, value))
                {
                    state.0[to].sent_mut(round).prepare = Some(value);
                }
            }
        }
        Some(state)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always(AGREEMENT, |_, state: &State| {
                !VALUES.into_iter().all(|value| state.is_decidable(value))
            }),
            Property::sometimes(
                "a decided value is decided again in the last round",
                |model: &Self, state: &State| {
                    state.is_decidable_in(1, Value::A) && state.is_decidable_in(model.rounds, Value::A)
                },
            ),
            Property::sometimes("a value with one honest commit is replaced", |_, state: &State| {
                state.0[0].committed(1) == Some(Value::A) && state.is_decidable(Value::B)
            }),
        ]
    }
}

impl Searchable for Agreement {
    fn describe(&self, state: &State) -> String {
        let decidable: Vec<_> = VALUES.into_iter().filter(|value| state.is_decidable(*value)).collect();
        format!("the liar can make operators decide {decidable:?}")
    }
}
