//! One interface to the three kinds of duty runner: [`CommitteeRunner`], [`SignOnlyRunner`] and [`Runner`].

use duty::runner::DutySpec;
use duty::sign_only::SignOnlyRunner;
use duty::{CommitteeRunner, Input, Runner, Step};
use types::beacon::ValidatorRegistration;
use types::beacon::gloas::preferences::ProposerPreferences;
use types::{MessageId, Slot, ValidatorDuty};

/// The state machine of one duty.
pub(crate) enum DutyRunner {
    /// Attestations and sync committee messages of a committee.
    Committee(Box<CommitteeRunner>),
    /// Gloas duties without consensus: payload attestations and proposer preferences.
    SignOnly(Box<SignOnlyRunner>),
    /// Block proposals, aggregations, sync committee contributions, validator registrations and exits.
    Other(Box<Runner>),
}

impl DutyRunner {
    /// Returns the slot of the duty.
    pub(crate) fn slot(&self) -> Slot {
        match self {
            Self::Committee(runner) => runner.duty().slot,
            Self::SignOnly(runner) => runner.duty().slot,
            Self::Other(runner) => runner.duty_spec().slot(),
        }
    }

    /// Returns the ID that the duty's SSV messages carry.
    pub(crate) fn message_id(&self) -> MessageId {
        match self {
            Self::Committee(runner) => runner.controller().id(),
            Self::SignOnly(runner) => runner.message_id(),
            Self::Other(runner) => runner.controller().id(),
        }
    }

    /// Returns the duty's QBFT instance, once consensus has begun.
    pub(crate) fn instance(&self) -> Option<&qbft::Instance> {
        let controller = match self {
            Self::Committee(runner) => runner.controller(),
            Self::SignOnly(_) => return None,
            Self::Other(runner) => runner.controller(),
        };
        controller.instance(self.slot())
    }

    /// Returns the validator duties that this runner performs. Each ends with its own outcome.
    pub(crate) fn duties(&self) -> &[ValidatorDuty] {
        match self {
            Self::Committee(runner) => &runner.duty().validator_duties,
            Self::SignOnly(runner) => std::slice::from_ref(runner.duty()),
            Self::Other(runner) => runner.duty_spec().validator_duties(),
        }
    }

    /// Returns `true` if the duty runs QBFT consensus.
    pub(crate) const fn uses_consensus(&self) -> bool {
        match self {
            Self::Committee(_) => true,
            Self::SignOnly(_) => false,
            Self::Other(runner) => {
                !matches!(runner.duty_spec(), DutySpec::Registration(..) | DutySpec::Exit(..))
            }
        }
    }

    /// Returns `true` for the Gloas duties that sign without QBFT consensus: payload attestations and
    /// proposer preferences.
    pub(crate) const fn is_sign_only(&self) -> bool {
        matches!(self, Self::SignOnly(_))
    }

    /// Returns the validator registration to be signed, if this is a registration duty.
    pub(crate) const fn registration(&self) -> Option<&ValidatorRegistration> {
        let Self::Other(runner) = self else { return None };
        let DutySpec::Registration(_, registration) = runner.duty_spec() else { return None };
        Some(registration)
    }

    /// Returns the proposer preferences to be signed, if this is a preferences duty.
    pub(crate) fn preferences(&self) -> Option<&ProposerPreferences> {
        if let Self::SignOnly(runner) = self { runner.preferences() } else { None }
    }

    /// Replaces the gas limit in the duty's validator registration, if it has one.
    pub(crate) fn set_gas_limit(&mut self, gas_limit: u64) {
        if let Self::Other(runner) = self {
            runner.set_gas_limit(gas_limit);
        }
    }

    /// Returns `true` if every validator duty has its outcome and the runner has nothing left to do.
    pub(crate) fn has_ended(&self) -> bool {
        match self {
            Self::Committee(runner) => runner.is_finished(),
            Self::SignOnly(runner) => runner.has_ended(),
            Self::Other(runner) => runner.has_ended(),
        }
    }

    /// Returns how many messages the runner dropped because its queue of waiting messages was full.
    pub(crate) const fn dropped_messages(&self) -> u64 {
        match self {
            Self::Committee(runner) => runner.dropped_messages(),
            Self::SignOnly(_) => 0,
            Self::Other(runner) => runner.dropped_messages(),
        }
    }

    /// Feeds one input to the runner and returns its effects.
    pub(crate) fn step(&mut self, input: Input) -> Step {
        match self {
            Self::Committee(runner) => runner.step(input),
            Self::SignOnly(runner) => runner.step(input),
            Self::Other(runner) => runner.step(input),
        }
    }
}
