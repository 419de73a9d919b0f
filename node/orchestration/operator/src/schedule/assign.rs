//! Builds the duty runners for a committee's plan, configured for its operators, fork and epoch.

use std::collections::HashMap;
use std::sync::Arc;

use duty::runner::{
    DutySpec, PreviousDuty, ProposalForm, RunnerSetup, SpecAggregatorSelector, ValueCheckContext,
};
use duty::sign_only::{self, SignOnlyRunner};
use duty::{AttestationIndex, CommitteeKeys, CommitteeRunner, CommitteeSetup, CommonSetup, Refusal, Runner};
use qbft::RoundRobin;
use types::beacon::gloas::preferences::{BuilderRequestAuth, ProposerPreferences};
use types::rules::ChainRules;
use types::{
    Address, AggregatorCommitteeDuty, BeaconDomainType, BeaconRole, CommitteeDuty, PublicKeyBytes,
    RunnerRole, Signable, Slot, SsvFork, Thresholds, ValidatorDuty, ValidatorIndex,
};

use crate::committee::duties::deadlines;
use crate::committee::duties::run::ScheduledDuty;
use crate::committee::duties::runner::DutyRunner;
use crate::committee::gas_limit::poll::{GasLimitVotes, RegistrationDraft};
use crate::schedule::plan::DutyPlan;
use crate::state::directory::{Committee, OwnValidator};

/// Builds the duty runners of one committee for one slot.
pub(crate) struct RunnerFactory<'a> {
    pub rules: &'a ChainRules,
    /// This operator.
    pub own: types::OperatorId,
    pub committee: &'a Committee,
    pub slot: Slot,
    /// Returns the highest slot for which a share has signed a block.
    pub highest_block: &'a dyn Fn(PublicKeyBytes) -> Slot,
    /// Returns whom a builder's bid for a validator's block must pay, if that is known.
    pub bid_recipient: &'a dyn Fn(&OwnValidator) -> Option<Address>,
}

/// The duty runners of one committee for one slot.
#[derive(Default)]
pub(crate) struct SlotRunners {
    /// The duties that start at the beginning of the slot.
    pub at_once: Vec<ScheduledDuty>,
    /// The committee duty, which waits for the slot's head event.
    pub committee_duty: Option<ScheduledDuty>,
    /// The duties for which no runner could be built, with the reason.
    pub refused: Vec<(ValidatorDuty, Refusal)>,
}

impl RunnerFactory<'_> {
    /// Builds the duty runners for all duties of `plan`. From the Boole fork on, one runner does the
    /// aggregation for the whole committee. Before that fork, each validator has its own aggregation runner.
    pub(crate) fn build_runners(&self, plan: &DutyPlan) -> SlotRunners {
        let mut assigned = SlotRunners::default();
        if !plan.committee_duties.is_empty() {
            match self.committee_duty_runner(plan) {
                Ok(committee_duty) => assigned.committee_duty = Some(committee_duty),
                Err(refusal) => assigned.record_refusal(&plan.committee_duties, &refusal),
            }
        }
        match self.rules.network.fork_at(self.slot) {
            SsvFork::Boole if !plan.candidates.is_empty() => {
                let validator_duties = plan.candidates.clone();
                let duty = AggregatorCommitteeDuty { slot: self.slot, validator_duties };
                self.add_runner(plan, DutySpec::AggregatorCommittee(duty), &mut assigned);
            }
            SsvFork::Boole => {}
            SsvFork::Alan => {
                for duty in plan.candidates.iter().cloned() {
                    let runner_plan = if duty.role == BeaconRole::Aggregator {
                        DutySpec::Aggregation(duty)
                    } else {
                        DutySpec::Contribution(duty)
                    };
                    self.add_runner(plan, runner_plan, &mut assigned);
                }
            }
        }
        for duty in plan.proposals.iter().cloned() {
            self.add_runner(plan, DutySpec::Proposal(duty), &mut assigned);
        }
        for duty in plan.payload_attestations.iter().cloned() {
            self.add_sign_only_runner(plan, duty, None, &mut assigned);
        }
        for (duty, preferences) in plan.preferences.iter().cloned() {
            self.add_sign_only_runner(plan, duty, Some(preferences), &mut assigned);
        }
        for (duty, registration) in plan.registrations.iter().cloned() {
            self.add_runner(plan, DutySpec::Registration(duty, registration), &mut assigned);
        }
        for (duty, exit) in plan.exits.iter().cloned() {
            self.add_runner(plan, DutySpec::Exit(duty, exit), &mut assigned);
        }
        for duty in assigned.at_once.iter_mut().chain(&mut assigned.committee_duty) {
            duty.followed.clone_from(&plan.followed);
        }
        for duty in &mut assigned.at_once {
            if duty.signers.keys().any(|index| plan.follows_gas_limit.contains(index)) {
                duty.gas_limit_votes = self.gas_limit_votes(&duty.runner).map(Box::new);
            }
        }
        assigned
    }

    /// Returns a counter of gas limit votes: it tracks which gas limit each other operator signs in a
    /// validator registration. Returns `None` for other duties.
    fn gas_limit_votes(&self, runner: &DutyRunner) -> Option<GasLimitVotes> {
        let registration = *runner.registration()?;
        let epoch = self.rules.network.epoch_of(runner.slot());
        let domain = self.rules.beacon.domain(BeaconDomainType::ApplicationBuilder, epoch);
        let draft = RegistrationDraft { registration, domain };
        Some(GasLimitVotes::new(draft, self.own, &self.committee.members))
    }

    /// Builds the runner for the plan's attestations and sync committee messages.
    fn committee_duty_runner(&self, plan: &DutyPlan) -> Result<ScheduledDuty, Refusal> {
        let (keys, signers) = keys_and_signers(plan.committee_duties.iter(), plan);
        let duty = CommitteeDuty { slot: self.slot, validator_duties: plan.committee_duties.clone() };
        let runner = CommitteeRunner::new(self.committee_duty_setup(Arc::clone(&keys)), duty)?;
        Ok(ScheduledDuty::new(DutyRunner::Committee(Box::new(runner)), keys, signers))
    }

    /// Builds the runner for `runner_plan` and adds it to `assigned`. If it cannot be built, records its
    /// duties as refused.
    fn add_runner(&self, plan: &DutyPlan, runner_plan: DutySpec, assigned: &mut SlotRunners) {
        let entries = runner_plan.validator_duties().to_vec();
        let (keys, signers) = keys_and_signers(entries.iter(), plan);
        // The watermark of a share that only follows would refuse every block in consensus.
        let proposer =
            plan.proposer_of(&runner_plan).filter(|_| plan.followed.owed(&entries).next().is_some());
        let highest_block = proposer.map(|own| (self.highest_block)(own.share));
        let setup = self.runner_setup(plan, &runner_plan, Arc::clone(&keys), highest_block);
        match Runner::new(setup, runner_plan, PreviousDuty::default()) {
            Ok(runner) => {
                assigned.at_once.push(ScheduledDuty::new(DutyRunner::Other(Box::new(runner)), keys, signers));
            }
            Err(refusal) => assigned.record_refusal(&entries, &refusal),
        }
    }

    /// Adds a runner for a sign-only duty, which is signed without QBFT consensus. The duty signs the
    /// proposer preferences in `preferences` if that is `Some`, and a payload attestation otherwise.
    fn add_sign_only_runner(
        &self,
        plan: &DutyPlan,
        duty: ValidatorDuty,
        preferences: Option<ProposerPreferences>,
        assigned: &mut SlotRunners,
    ) {
        let (keys, signers) = keys_and_signers(std::iter::once(&duty), plan);
        let network = &self.rules.network;
        let setup = sign_only::SignOnlySetup {
            fork: network.fork_at(duty.slot),
            domain: network.domain_at(duty.slot),
            committee: self.qbft_committee(),
            keys: Arc::clone(&keys),
            domains: self.rules.beacon.domains(network.epoch_of(duty.slot)),
        };
        let auth = |data| Signable::RequestAuth(BuilderRequestAuth { data, slot: duty.slot });
        let auth_data = plan.auth_data.get(&duty.validator_index).filter(|_| preferences.is_some());
        let auths = auth_data.into_iter().flatten().cloned().map(auth);
        let objects = preferences.map(Signable::Preferences).into_iter().chain(auths).collect();
        match SignOnlyRunner::new(setup, duty.clone(), objects) {
            Ok(runner) => {
                let runner = DutyRunner::SignOnly(Box::new(runner));
                assigned.at_once.push(ScheduledDuty::new(runner, keys, signers));
            }
            Err(refusal) => assigned.record_refusal(&[duty], &refusal),
        }
    }

    /// Returns the round-robin rule that selects the committee's QBFT leader.
    fn leader_rotation(&self) -> Arc<RoundRobin> {
        let network = &self.rules.network;
        let boole = network.forks.row(SsvFork::Boole).map(|row| network.first_slot(row.epoch));
        Arc::new(RoundRobin::new(self.committee.members.clone(), boole))
    }

    /// Returns the committee's operators and quorum thresholds, as QBFT needs them.
    fn qbft_committee(&self) -> qbft::Committee {
        let members = self.committee.members.clone();
        let thresholds = Thresholds::of_size(members.len());
        qbft::Committee::new(self.own, members, thresholds)
    }

    /// Returns the configuration that is common to the duty runners that use QBFT: the SSV fork, committee,
    /// leader rule and keys for this role and slot.
    fn common_setup(&self, role: RunnerRole, slot: Slot, keys: Arc<CommitteeKeys>) -> CommonSetup {
        CommonSetup {
            fork: self.rules.network.fork_at(slot),
            domain: self.rules.network.domain_at(slot),
            committee_id: self.committee.id,
            committee: self.qbft_committee(),
            leader: self.leader_rotation(),
            verifier: Arc::<qbft::CommitteeKeys>::clone(&self.committee.keys),
            cut_off: deadlines::cutoff_round(self.rules, role, slot),
            keys,
        }
    }

    /// Returns the configuration of the runner for this slot's attestations and sync committee messages.
    fn committee_duty_setup(&self, keys: Arc<CommitteeKeys>) -> CommitteeSetup {
        let epoch = self.rules.network.epoch_of(self.slot);
        let fork = self.rules.beacon.fork_at(epoch);
        let attestation_index = match (fork.is_gloas(), fork.has_electra_attestations()) {
            (true, _) => AttestationIndex::Decided,
            (false, true) => AttestationIndex::Zero,
            (false, false) => AttestationIndex::OfDuty,
        };
        CommitteeSetup {
            common: self.common_setup(RunnerRole::Committee, self.slot, keys),
            domains: self.rules.beacon.domains(epoch),
            attestation_index,
        }
    }

    /// Returns the configuration of the runner for `duty`, a part of `plan`. The duty's slot may be long past
    /// for an exit.
    pub(crate) fn runner_setup(
        &self,
        plan: &DutyPlan,
        duty: &DutySpec,
        keys: Arc<CommitteeKeys>,
        highest_block: Option<Slot>,
    ) -> RunnerSetup {
        let slot = duty.slot();
        let fee_recipient = plan.proposer_of(duty).and_then(self.bid_recipient);
        let (network, epoch) = (&self.rules.network, self.rules.network.epoch_of(slot));
        RunnerSetup {
            common: self.common_setup(duty.role(), slot, keys),
            domains: self.rules.beacon.domains(epoch),
            preset: network.preset,
            beacon_fork: self.rules.beacon.fork_at(epoch),
            proposal_form: ProposalForm::Blinded,
            selection: Arc::new(SpecAggregatorSelector),
            facts: ValueCheckContext {
                current_epoch: network.epoch_of(self.slot),
                highest_block,
                fee_recipient,
            },
        }
    }
}

impl SlotRunners {
    /// Records that no runner could be built for `duties`, for the reason `refusal`.
    fn record_refusal(&mut self, duties: &[ValidatorDuty], refusal: &Refusal) {
        self.refused.extend(duties.iter().map(|duty| (duty.clone(), refusal.clone())));
    }
}

type Signers = Arc<HashMap<ValidatorIndex, vault::SignerId>>;

/// Returns the public keys of these duties' validators, and the identifiers of our key shares that sign for
/// them.
fn keys_and_signers<'a>(
    duties: impl Iterator<Item = &'a ValidatorDuty>,
    plan: &DutyPlan,
) -> (Arc<CommitteeKeys>, Signers) {
    let of =
        |duty: &ValidatorDuty| plan.own.get(&duty.validator_index).map(|own| (duty.validator_index, own));
    let own: HashMap<ValidatorIndex, &Arc<OwnValidator>> = duties.filter_map(of).collect();
    let keys = own.iter().map(|(index, own)| (*index, Arc::clone(&own.keys))).collect();
    let signer = |own: &OwnValidator| vault::SignerId { validator: own.public_key, share: own.share };
    let signers = own.iter().map(|(index, own)| (*index, signer(own))).collect();
    (Arc::new(keys), Arc::new(signers))
}

#[cfg(test)]
mod tests;
