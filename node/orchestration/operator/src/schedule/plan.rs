//! Plans the duties of a slot by committee, as a pure function of cached data: no clock and no requests.
//!
//! The plan omits validators whose cluster is liquidated or that are not active on the beacon chain
//! (`protocol/v2/types/ssvshare.go` of ssv 2.3).
//!
//! After a registration, restore or takeover, slashing protection does not yet let a key share sign. Its
//! attestations and blocks are then [followed](crate::committee::duties::followed), since the other operators
//! may make them: the Go node 2.5 begins an epoch before us.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;

use beacon::{ProposerDuty, Validator};
use duty::runner::DutySpec;
use journal::DutyRole;
use types::beacon::gloas::preferences::ProposerPreferences;
use types::beacon::{ValidatorRegistration, VoluntaryExit};
use types::rules::ChainRules;
use types::{
    Address, BeaconRole, CommitteeId, Epoch, PublicKeyBytes, Root, RunnerRole, Slot, ValidatorDuty,
    ValidatorIndex,
};
use vault::PendingExit;

use crate::committee::blocks::settings::{AuthData, ProposalConfig, REGISTRATION_EPOCHS};
use crate::committee::duties::followed::FollowedDuties;
use crate::schedule::fee_recipient_changes::ClusterChange;
use crate::schedule::repeated_registrations::RegistrationBatch;
use crate::state::directory::{OwnValidator, RegistrySnapshot};
use crate::state::duty_cache::DutyCache;
use crate::state::ranks::Cluster;
use crate::state::validator_statuses::Statuses;

/// The cached data from which a slot's duties are planned.
pub(crate) struct PlanInputs<'a> {
    pub rules: &'a ChainRules,
    pub directory: &'a RegistrySnapshot,
    /// The beacon chain status of validators.
    pub statuses: &'a Statuses,
    pub duty_cache: &'a DutyCache,
    pub proposals: &'a ProposalConfig,
    /// Returns `true` if the share may sign an attestation with this target epoch.
    pub may_attest: &'a dyn Fn(PublicKeyBytes, Epoch) -> bool,
    /// Returns `true` if the share may sign a block for this slot.
    pub may_propose: &'a dyn Fn(PublicKeyBytes, Slot) -> bool,
}

/// The duties of one committee in one slot.
#[derive(Debug, Default)]
pub(crate) struct DutyPlan {
    /// Attestations and sync committee messages.
    pub committee_duties: Vec<ValidatorDuty>,
    /// The aggregation and sync contribution duties of validators that may be aggregators. Their selection
    /// proofs decide later whether they are.
    pub candidates: Vec<ValidatorDuty>,
    /// Block proposals: at most one, unless the beacon node's responses contradict each other.
    pub proposals: Vec<ValidatorDuty>,
    pub registrations: Vec<(ValidatorDuty, ValidatorRegistration)>,
    pub exits: Vec<(ValidatorDuty, VoluntaryExit)>,
    /// Payload attestations, from Gloas on.
    pub payload_attestations: Vec<ValidatorDuty>,
    /// Proposer preferences for later slots, from Gloas on.
    pub preferences: Vec<(ValidatorDuty, ProposerPreferences)>,
    /// The data that a proposer signs, along with its proposer preferences, to authenticate itself to the
    /// builders that it contacts directly.
    pub auth_data: HashMap<ValidatorIndex, Vec<AuthData>>,
    /// The validators for which no gas limit is configured. Their registrations adopt the one that the other
    /// operators sign.
    pub follows_gas_limit: HashSet<ValidatorIndex>,
    /// Those of the duties above that this node only follows.
    pub followed: FollowedDuties,
    /// The validators of all duties in this plan.
    pub own: HashMap<ValidatorIndex, Arc<OwnValidator>>,
}

impl DutyPlan {
    /// Merges the duties of `other` into this plan.
    pub(crate) fn merge(&mut self, other: Self) {
        self.committee_duties.extend(other.committee_duties);
        self.candidates.extend(other.candidates);
        self.proposals.extend(other.proposals);
        self.registrations.extend(other.registrations);
        self.exits.extend(other.exits);
        self.payload_attestations.extend(other.payload_attestations);
        self.preferences.extend(other.preferences);
        self.auth_data.extend(other.auth_data);
        self.follows_gas_limit.extend(other.follows_gas_limit);
        self.followed.merge(other.followed);
        self.own.extend(other.own);
    }

    /// Leaves only the duties that are owed.
    pub(crate) fn remove_followed(&mut self) {
        for duties in [&mut self.committee_duties, &mut self.candidates, &mut self.proposals] {
            duties.retain(|duty| !self.followed.contains(duty.validator_index, duty.role));
        }
    }

    /// Returns the validator of `duty`, if that is a block proposal.
    pub(crate) fn proposer_of(&self, duty: &DutySpec) -> Option<&OwnValidator> {
        let DutySpec::Proposal(duty) = duty else { return None };
        self.own.get(&duty.validator_index).map(Arc::as_ref)
    }

    /// Iterates over all duties of the plan.
    pub(crate) fn duties(&self) -> impl Iterator<Item = &ValidatorDuty> {
        let registrations = self.registrations.iter().map(|(duty, _)| duty);
        let exits = self.exits.iter().map(|(duty, _)| duty);
        let preferences = self.preferences.iter().map(|(duty, _)| duty);
        let attesting =
            self.committee_duties.iter().chain(&self.candidates).chain(&self.payload_attestations);
        attesting.chain(&self.proposals).chain(registrations).chain(exits).chain(preferences)
    }
}

/// The plans of one slot, by committee.
#[derive(Default)]
struct PlansByCommittee(BTreeMap<CommitteeId, DutyPlan>);

impl PlansByCommittee {
    /// Returns the plan of the validator's committee, after adding the validator to it. Creates the plan if
    /// there is none.
    fn committee_plan_mut(&mut self, own: &Arc<OwnValidator>, index: ValidatorIndex) -> &mut DutyPlan {
        let plan = self.0.entry(own.committee).or_default();
        plan.own.entry(index).or_insert_with(|| Arc::clone(own));
        plan
    }
}

/// Plans the attestations, sync messages, aggregations, proposals and registrations of `slot`, by committee.
pub(crate) fn plan_slot(inputs: &PlanInputs<'_>, slot: Slot) -> BTreeMap<CommitteeId, DutyPlan> {
    let mut plans = PlansByCommittee::default();
    inputs.add_attestations(slot, &mut plans);
    inputs.add_sync_messages(slot, &mut plans);
    inputs.add_proposals(slot, &mut plans);
    inputs.add_registrations(slot, &mut plans);
    inputs.add_payload_attestations(slot, &mut plans);
    plans.0
}

/// The proposer preferences that can be signed now, and those that cannot.
pub(crate) struct PreferencePlans {
    pub ready: BTreeMap<CommitteeId, DutyPlan>,
    /// The duties whose fee recipient is not known yet.
    pub waiting: Vec<(CommitteeId, ValidatorDuty)>,
}

/// Plans the proposer preferences for our upcoming `proposals`, each given with its dependent root. All
/// operators must sign the same gas limit and fee recipient, so both are chosen by the proposal's epoch and
/// not by the time of signing. `recipient` returns a validator's fee recipient for an epoch, if it is known.
pub(crate) fn plan_preferences(
    inputs: &PlanInputs<'_>,
    proposals: &[(Root, ProposerDuty)],
    recipient: impl Fn(&OwnValidator, Epoch) -> Option<Address>,
) -> PreferencePlans {
    let mut waiting = Vec::new();
    let mut plans = PlansByCommittee::default();
    for (dependent_root, duty) in proposals {
        let epoch = inputs.epoch_of(duty.slot);
        let Some(own) = inputs.own_attesting_validator(&duty.public_key, epoch) else {
            continue;
        };
        let role = BeaconRole::ProposerPreferences;
        let entry = ValidatorDuty::without_committee(role, own.public_key, duty.validator_index, duty.slot);
        let Some(fee_recipient) = recipient(own, epoch) else {
            waiting.push((own.committee, entry));
            continue;
        };
        let settings = inputs.proposals.for_owner(own.owner);
        let preferences = ProposerPreferences {
            dependent_root: *dependent_root,
            proposal_slot: duty.slot,
            validator_index: duty.validator_index,
            fee_recipient,
            target_gas_limit: settings.preferences_gas_limit(inputs.rules, epoch),
        };
        let plan = plans.committee_plan_mut(own, duty.validator_index);
        plan.preferences.push((entry, preferences));
        plan.auth_data.insert(duty.validator_index, settings.builder_auth_data());
    }
    PreferencePlans { ready: plans.0, waiting }
}

/// Plans only the payload attestations of `slot`, by committee.
pub(crate) fn plan_payload_attestations(
    inputs: &PlanInputs<'_>,
    slot: Slot,
) -> BTreeMap<CommitteeId, DutyPlan> {
    let mut plans = PlansByCommittee::default();
    inputs.add_payload_attestations(slot, &mut plans);
    plans.0
}

/// Returns the key shares that attest, to a head or a payload, or propose in `slot`. Planning needs their
/// slashing protection watermarks.
pub(crate) fn signing_shares(
    directory: &RegistrySnapshot,
    duty_cache: &DutyCache,
    epoch: Epoch,
    slot: Slot,
) -> Vec<PublicKeyBytes> {
    let attesters = duty_cache.attester_duties(epoch, slot).into_iter().map(|duty| duty.public_key);
    let proposers = duty_cache.proposer_duties(epoch, slot).into_iter().map(|duty| duty.public_key);
    let payload_attesters = duty_cache.ptc_duties(epoch, slot).into_iter().map(|duty| duty.public_key);
    let validators = attesters.chain(proposers).chain(payload_attesters);
    validators.filter_map(|key| Some(directory.own_validator(&key)?.share)).collect()
}

/// Returns the attestations and proposals of `slot` that are skipped because slashing protection does not let
/// their key shares sign yet.
pub(crate) fn skipped_duties(inputs: &PlanInputs<'_>, slot: Slot) -> Vec<(ValidatorIndex, DutyRole)> {
    let epoch = inputs.epoch_of(slot);
    let share = |key: &PublicKeyBytes| Some(inputs.own_attesting_validator(key, epoch)?.share);
    let attestations = inputs.duty_cache.attester_duties(epoch, slot).into_iter();
    let attestations = attestations
        .filter(|duty| share(&duty.public_key).is_some_and(|share| !(inputs.may_attest)(share, epoch)));
    let blocks = inputs.duty_cache.proposer_duties(epoch, slot).into_iter();
    let blocks =
        blocks.filter(|duty| share(&duty.public_key).is_some_and(|share| !(inputs.may_propose)(share, slot)));
    let attestations = attestations.map(|duty| (duty.validator_index, DutyRole::Attester));
    attestations.chain(blocks.map(|duty| (duty.validator_index, DutyRole::Proposer))).collect()
}

/// Plans the duty of each voluntary exit. Returns each exit with its committee and plan, or with `None` if
/// the validator is not ours, or not yet known to the beacon chain.
pub(crate) fn plan_exits(
    inputs: &PlanInputs<'_>,
    exits: &[PendingExit],
) -> Vec<(PendingExit, Option<(CommitteeId, DutyPlan)>)> {
    let plan = |exit: &PendingExit| {
        let own = inputs.directory.own_validator(&exit.validator)?;
        let validator = inputs.statuses.get(&exit.validator)?;
        let role = BeaconRole::VoluntaryExit;
        let duty = ValidatorDuty::without_committee(role, own.public_key, validator.index, exit.slot);
        let epoch = inputs.rules.network.epoch_of(exit.slot);
        let message = VoluntaryExit { epoch, validator_index: validator.index };
        let by_index = HashMap::from([(validator.index, Arc::clone(own))]);
        Some((own.committee, DutyPlan { exits: vec![(duty, message)], own: by_index, ..DutyPlan::default() }))
    };
    exits.iter().map(|exit| (*exit, plan(exit))).collect()
}

/// Plans the validator registrations of fee recipient changes and repeats. Their duty slot may be before
/// the current slot `now`. A validator is skipped if its periodic registration was due in or after that slot,
/// unless a liquidation prevented it: peers accept a validator's registrations only in increasing slot order,
/// and would drop this one.
pub(crate) fn plan_recipient_changes(
    inputs: &PlanInputs<'_>,
    changes: &BTreeMap<Cluster, ClusterChange>,
    now: Slot,
) -> BTreeMap<CommitteeId, DutyPlan> {
    let mut plans = PlansByCommittee::default();
    // Fast path: in nearly all slots, no fee recipient has changed.
    if changes.is_empty() {
        return plans.0;
    }
    for (own, index) in inputs.validators_to_register(now) {
        let Some(change) = changes.get(&(own.committee, own.owner)) else { continue };
        let RegistrationBatch { slot, turns } = &change.batch;
        let Some(since_turn) = inputs.slots_since_registration_due(index, now) else { continue };
        let turn = now.saturating_sub(since_turn);
        let turn_came = turn >= *slot && !change.liquidated_in.contains(&turn);
        if !turn_came && turns.as_ref().is_none_or(|turns| turns.contains(&turn)) {
            inputs.add_registration(own, index, *slot, now, &mut plans);
        }
    }
    plans.0
}

impl PlanInputs<'_> {
    /// Returns the epoch that contains `slot`.
    fn epoch_of(&self, slot: Slot) -> Epoch {
        self.rules.network.epoch_of(slot)
    }

    /// Returns our validator with this key, if its cluster is not liquidated and `active` holds for its
    /// status.
    fn active_own_validator(
        &self,
        key: &PublicKeyBytes,
        active: impl FnOnce(&Validator) -> bool,
    ) -> Option<&Arc<OwnValidator>> {
        let own = self.directory.operated_validator(key)?;
        self.statuses.get(key).filter(|validator| active(validator))?;
        Some(own)
    }

    /// Returns our validator with this key, if its cluster is not liquidated and it attests in `epoch`.
    fn own_attesting_validator(&self, key: &PublicKeyBytes, epoch: Epoch) -> Option<&Arc<OwnValidator>> {
        self.active_own_validator(key, |validator| validator.attests_in(epoch))
    }

    /// Plans the slot's attestations, and an aggregation duty for every attester in case it is selected.
    ///
    /// Aggregates are not slashable, so they are owed even if slashing protection stops only our key share
    /// from attesting. Nothing is planned in epoch 0, where a source cannot be before the target.
    fn add_attestations(&self, slot: Slot, plans: &mut PlansByCommittee) {
        let epoch = self.epoch_of(slot);
        if epoch == Epoch(0) {
            return;
        }
        for duty in self.duty_cache.attester_duties(epoch, slot) {
            let Some(own) = self.own_attesting_validator(&duty.public_key, epoch) else {
                continue;
            };
            let plan = plans.committee_plan_mut(own, duty.validator_index);
            let attestation = ValidatorDuty::from(&duty);
            let aggregation = ValidatorDuty { role: BeaconRole::Aggregator, ..attestation.clone() };
            if !(self.may_attest)(own.share, epoch) {
                plan.followed.insert(&attestation);
            }
            if self.is_new(own, epoch) {
                plan.followed.insert(&aggregation);
            }
            plan.committee_duties.push(attestation);
            plan.candidates.push(aggregation);
        }
    }

    /// Returns `true` in the wait after the validator's registration or reactivation, which forbids blocks
    /// for all of `epoch` ([`vault::WatermarkFloor::for_new_share`]). A restore or a standby takeover forbids
    /// them for just one slot.
    fn is_new(&self, own: &OwnValidator, epoch: Epoch) -> bool {
        !(self.may_attest)(own.share, epoch)
            && !(self.may_propose)(own.share, self.rules.network.last_slot(epoch))
    }

    /// Plans the slot's sync committee messages, and a contribution duty for every member in case it is
    /// selected as an aggregator.
    ///
    /// In the last slot of a sync committee period, the next period's members sign, because the messages go
    /// into that period's first block. A newly registered validator starts in the next epoch, as on the other
    /// operators' nodes.
    ///
    /// Nothing is planned in epoch 0. The block root to sign is agreed as part of a `BeaconVote`, whose
    /// source epoch must be lower than its target epoch. That is impossible when the target is epoch 0.
    fn add_sync_messages(&self, slot: Slot, plans: &mut PlansByCommittee) {
        let (network, epoch) = (&self.rules.network, self.epoch_of(slot));
        if epoch == Epoch(0) {
            return;
        }
        let per_period = network.preset.epochs_per_sync_committee_period();
        for seats in self.duty_cache.own_sync_duties(network.sync_period_of(self.epoch_of(slot.next()))) {
            if let Some(own) = self.active_own_validator(&seats.public_key, |v| v.syncs_in(epoch, per_period))
                && own
                    .joined
                    .and_then(|millis| self.rules.epoch_at(millis))
                    .is_none_or(|joined| joined < epoch)
            {
                let message = seats.at(slot);
                let plan = plans.committee_plan_mut(own, seats.validator_index);
                let role = BeaconRole::SyncCommitteeContribution;
                plan.candidates.push(ValidatorDuty { role, ..message.clone() });
                plan.committee_duties.push(message);
            }
        }
    }

    /// Plans the payload attestations (PTC duties) of our validators in `slot`. Those of a new share are left
    /// out: they have no consensus to follow.
    fn add_payload_attestations(&self, slot: Slot, plans: &mut PlansByCommittee) {
        let epoch = self.epoch_of(slot);
        for duty in self.duty_cache.ptc_duties(epoch, slot) {
            if let Some(own) = self.own_attesting_validator(&duty.public_key, epoch)
                && !self.is_new(own, epoch)
            {
                plans.committee_plan_mut(own, duty.validator_index).payload_attestations.push((&duty).into());
            }
        }
    }

    /// Plans the block proposals of our validators in `slot`. Slot 0 has none.
    fn add_proposals(&self, slot: Slot, plans: &mut PlansByCommittee) {
        let epoch = self.epoch_of(slot);
        for duty in self.duty_cache.proposer_duties(epoch, slot).into_iter().filter(|_| slot > Slot(0)) {
            let Some(own) = self.own_attesting_validator(&duty.public_key, epoch) else {
                continue;
            };
            let plan = plans.committee_plan_mut(own, duty.validator_index);
            let proposal = ValidatorDuty::from(&duty);
            // Slashing protection pauses a newly registered or restored key share for at most two epochs. A
            // longer pause indicates a fault: signing is then refused, and the duty is reported as failed.
            let after_waiting = self.rules.network.first_slot(epoch.saturating_add(2));
            if !(self.may_propose)(own.share, slot) && (self.may_propose)(own.share, after_waiting) {
                tracing::warn!(name: common::NEVER_FOLDED, %slot, validator = %duty.validator_index, "proposal skipped: a new or restored share signs no block yet, and leaves it to the other operators");
                plan.followed.insert(&proposal);
            }
            plan.proposals.push(proposal);
        }
    }

    /// Plans the periodic builder registrations: each validator registers once every ten epochs, in a slot
    /// derived from its validator index. As in ssv 2.3, only validators that will be active in ten epochs
    /// do so (`operator/duties/validator_registration.go`).
    fn add_registrations(&self, slot: Slot, plans: &mut PlansByCommittee) {
        for (own, index) in self.validators_to_register(slot) {
            if self.slots_since_registration_due(index, slot) == Some(0) {
                self.add_registration(own, index, slot, slot, plans);
            }
        }
    }

    /// Returns our validators that register with builders. These are not liquidated, and will be active in
    /// [`REGISTRATION_EPOCHS`] epochs, and builders are enabled for their owner.
    fn validators_to_register(
        &self,
        now: Slot,
    ) -> impl Iterator<Item = (&Arc<OwnValidator>, ValidatorIndex)> {
        let ahead = self.epoch_of(now).saturating_add(REGISTRATION_EPOCHS);
        let running = self
            .directory
            .own_validators()
            .filter(|own| !own.liquidated && self.proposals.for_owner(own.owner).builder);
        running.filter_map(move |own| {
            let validator =
                self.statuses.get(&own.public_key).filter(|validator| validator.attests_in(ahead))?;
            Some((own, validator.index))
        })
    }

    /// Returns the number of slots since the validator's periodic registration with builders was last due.
    fn slots_since_registration_due(&self, index: ValidatorIndex, now: Slot) -> Option<u64> {
        let cycle = self.rules.network.slots_per_epoch().saturating_mul(REGISTRATION_EPOCHS);
        let turn = index.get().checked_rem(cycle)?;
        now.get().saturating_add(cycle).saturating_sub(turn).checked_rem(cycle)
    }

    /// Plans one validator registration for duty slot `slot`. Does nothing from Gloas on, where proposer
    /// preferences replace registrations. As in ssv 2.3, it uses the gas limit that applies in the
    /// current slot `now`, not in `slot`.
    fn add_registration(
        &self,
        own: &Arc<OwnValidator>,
        index: ValidatorIndex,
        slot: Slot,
        now: Slot,
        plans: &mut PlansByCommittee,
    ) {
        if !RunnerRole::ValidatorRegistration.exists_in(self.rules.forks_at(slot)) {
            return;
        }
        let (network, settings) = (&self.rules.network, self.proposals.for_owner(own.owner));
        let epoch_start = network.first_slot(self.epoch_of(slot));
        let registration = ValidatorRegistration {
            fee_recipient: own.fee_recipient,
            gas_limit: settings.registration_gas_limit(network, self.epoch_of(now)),
            timestamp: self.rules.slot_start_millis(epoch_start) / 1_000,
            pubkey: own.public_key,
        };
        let duty =
            ValidatorDuty::without_committee(BeaconRole::ValidatorRegistration, own.public_key, index, slot);
        let plan = plans.committee_plan_mut(own, index);
        plan.registrations.push((duty, registration));
        plan.follows_gas_limit.extend(settings.gas_limit.is_none().then_some(index));
    }
}

#[cfg(test)]
pub(crate) mod tests;
