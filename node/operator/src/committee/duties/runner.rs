//! The duty machines as one: a committee's vote ([`CommitteeRunner`]), what a validator only signs ([`SignOnly`]), and every other duty ([`Runner`]).

use duty::runner::Plan;
use duty::sign_only::SignOnly;
use duty::{CommitteeRunner, Input, Runner, Step};
use types::beacon::ValidatorRegistration;
use types::{MessageId, Slot, ValidatorDuty};

/// The runner of one duty.
pub(crate) enum DutyRunner {
    /// Attestations and sync committee messages of a committee.
    Vote(Box<CommitteeRunner>),
    /// What a validator only signs, from Gloas on.
    SignOnly(Box<SignOnly>),
    /// Any other duty.
    Runner(Box<Runner>),
}

impl DutyRunner {
    pub(crate) fn slot(&self) -> Slot {
        match self {
            Self::Vote(runner) => runner.duty().slot,
            Self::SignOnly(runner) => runner.duty().slot,
            Self::Runner(runner) => runner.plan().slot(),
        }
    }

    /// The name that messages of this duty carry.
    pub(crate) fn message_id(&self) -> MessageId {
        match self {
            Self::Vote(runner) => runner.controller().id(),
            Self::SignOnly(runner) => runner.message_id(),
            Self::Runner(runner) => runner.controller().id(),
        }
    }

    /// Its consensus, once that has begun.
    pub(crate) fn instance(&self) -> Option<&qbft::Instance> {
        let controller = match self {
            Self::Vote(runner) => runner.controller(),
            Self::SignOnly(_) => return None,
            Self::Runner(runner) => runner.controller(),
        };
        controller.instance(self.slot())
    }

    /// The entries that end with an outcome each.
    pub(crate) fn entries(&self) -> &[ValidatorDuty] {
        match self {
            Self::Vote(runner) => &runner.duty().validator_duties,
            Self::SignOnly(runner) => std::slice::from_ref(runner.duty()),
            Self::Runner(runner) => runner.plan().entries(),
        }
    }

    /// Whether the operators have to agree on something.
    pub(crate) const fn has_consensus(&self) -> bool {
        match self {
            Self::Vote(_) => true,
            Self::SignOnly(_) => false,
            Self::Runner(runner) => !matches!(runner.plan(), Plan::Registration(..) | Plan::Exit(..)),
        }
    }

    /// What is registered with builders, if that is the duty.
    pub(crate) const fn registration(&self) -> Option<&ValidatorRegistration> {
        match self {
            Self::Runner(runner) => match runner.plan() {
                Plan::Registration(_, registration) => Some(registration),
                Plan::Proposal(_)
                | Plan::Aggregation(_)
                | Plan::Contribution(_)
                | Plan::AggregatorCommittee(_)
                | Plan::Exit(..) => None,
            },
            Self::Vote(_) | Self::SignOnly(_) => None,
        }
    }

    /// Takes over what a newer runner of the same duty knows better.
    pub(crate) fn renew(&mut self, newer: &Self) {
        if let (Self::SignOnly(runner), Self::SignOnly(newer)) = (self, newer) {
            runner.renew(newer);
        }
    }

    /// Whether every entry has its outcome, and nothing more is to come.
    pub(crate) fn has_ended(&self) -> bool {
        match self {
            Self::Vote(runner) => runner.is_finished(),
            Self::SignOnly(runner) => runner.has_ended(),
            Self::Runner(runner) => runner.has_ended(),
        }
    }

    /// Messages that found no place to wait.
    pub(crate) const fn dropped_messages(&self) -> u64 {
        match self {
            Self::Vote(runner) => runner.dropped_messages(),
            Self::SignOnly(_) => 0,
            Self::Runner(runner) => runner.dropped_messages(),
        }
    }

    /// Feeds one input.
    pub(crate) fn step(&mut self, input: Input) -> Step {
        match self {
            Self::Vote(runner) => runner.step(input),
            Self::SignOnly(runner) => runner.step(input),
            Self::Runner(runner) => runner.step(input),
        }
    }
}
