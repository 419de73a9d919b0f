//! The pre-consensus stage of a [`Runner`]: collects partial signatures, selects aggregators, and fetches the
//! input value for QBFT from the beacon node.

use std::collections::BTreeSet;

use types::failure::FailureReason;
use types::{
    Mainnet, Minimal, OperatorId, PartialSignatureMessages, PresetName, RefusalCode, Signable, ValidatorDuty,
};

use super::own_block::OwnBlock;
use super::request::{FetchRequest, FetchedData, SignedDutyMessage, Submission};
use super::selection::{
    AggregatorCandidate, SelectionScope, aggregator_modulo, subcommittee_index, sync_aggregator_modulo,
};
use super::setup::DutySpec;
use super::value::{self, SelectedAggregator};
use super::{Runner, duty_key};
use crate::bundle;
use crate::collector::SignatureId;
use crate::recombine::RecombineResult;
use crate::refusal::Result;
use crate::step::{Effect, Milestone, Stage};

impl Runner {
    /// Validates and stores one operator's message of pre-consensus partial signatures. The checks
    /// run in the same order as in ssv-spec, so that an invalid message gets the same error code.
    pub(super) fn on_pre_consensus_partials(
        &mut self,
        signer: OperatorId,
        bundle: &PartialSignatureMessages,
        out: &mut Vec<Effect>,
    ) -> Result<()> {
        if self.is_aggregator_committee() {
            if self.consensus.is_started() || self.consensus.is_decided() {
                return Ok(());
            }
            self.proof_senders.insert(signer);
        }
        if !self.is_running() {
            return Err(RefusalCode::NoRunningDuty.into());
        }
        let validator = self.plan.single_duty().map(|duty| duty.validator_index);
        bundle::validate_partials(bundle, signer, &self.setup.common.committee, self.plan.slot(), validator)?;
        if validator.is_some()
            && let Err(code) = self.pre_expected.check_roots_match(&bundle.messages)
        {
            let mut ids = bundle.messages.iter().map(bundle::signature_id);
            // The sender signed a different root from ours, for example a builder registration with
            // another gas limit. Report that once per operator and duty, to help diagnose a missing quorum.
            if code == RefusalCode::WrongSigningRoot
                && let Some(id) = ids.find(|id| !self.pre_expected.contains(*id))
                && self.disagreeing.insert(signer)
            {
                out.push(Effect::Disagrees { operator: signer, id });
            }
            return Err(code.into());
        }
        let mut quorate = self.pre.insert_partials(signer, bundle, out);
        if quorate.is_empty() {
            self.end_if_no_more_proofs_expected(out);
            return Ok(());
        }
        quorate.retain(|id| self.pre_expected.contains(*id));
        self.pre.request_recombination(quorate, out);
        Ok(())
    }

    /// Handles pre-consensus recombination results: continues the duty with the valid signatures. Retries a
    /// failed recombination if a quorum of partial signatures remains.
    ///
    /// # Errors
    /// [`RefusalCode::ReconstructSignature`] if any signature failed verification. The valid signatures are
    /// still used.
    pub(super) fn on_pre_consensus_recombined(
        &mut self,
        results: Vec<RecombineResult>,
        out: &mut Vec<Effect>,
    ) -> Result<()> {
        let (verified, all_verified) = self.process_recombination_results(Stage::Pre, results, out);
        let fresh: BTreeSet<SignatureId> = verified.iter().map(|(id, _)| *id).collect();
        self.proofs.extend(verified);
        if !fresh.is_empty() {
            self.on_pre_consensus_signatures(&fresh, out);
        }
        self.start_consensus_if_ready(out)?;
        if all_verified { Ok(()) } else { Err(RefusalCode::ReconstructSignature.into()) }
    }

    /// Handles newly recombined pre-consensus signatures: submits a registration or an exit, or fetches a
    /// block or aggregates from the beacon node.
    fn on_pre_consensus_signatures(&mut self, fresh: &BTreeSet<SignatureId>, out: &mut Vec<Effect>) {
        match &self.plan {
            DutySpec::Registration(..) | DutySpec::Exit(..) => self.submit_without_consensus(fresh, out),
            DutySpec::Proposal(duty) => {
                let slot = duty.slot;
                let proof = fresh.iter().find_map(|id| self.proofs.get(id)).copied();
                if let (Some(randao_reveal), false) = (proof, self.fetch_started) {
                    self.fetching = true;
                    self.fetch_started = true;
                    out.push(Effect::Fetch(FetchRequest::Block { slot, randao_reveal }));
                }
            }
            DutySpec::Aggregation(_) | DutySpec::AggregatorCommittee(_) => {
                self.fetch_for_aggregators(fresh, out);
            }
            DutySpec::Contribution(_) => {
                let all = self.pre_expected.distinct_ids();
                if all.iter().all(|id| self.proofs.contains_key(id)) {
                    self.fetch_for_aggregators(&all, out);
                }
            }
        }
    }

    /// Submits a signed builder registration or voluntary exit, which need no consensus.
    fn submit_without_consensus(&mut self, fresh: &BTreeSet<SignatureId>, out: &mut Vec<Effect>) {
        let Some(key) = self.plan.single_duty().map(duty_key) else { return };
        let mut objects = Vec::new();
        for id in fresh {
            let task = self.pre_expected.task(*id);
            if let (Some(task), Some(&signature)) = (task, self.proofs.get(id))
                && self.pending.get_mut(&key).is_some_and(|state| state.mark_submitted(*id))
            {
                objects.push(SignedDutyMessage { id: *id, object: task.object.clone(), signature });
            }
        }
        if !objects.is_empty() {
            out.push(Effect::Submit(Submission::Objects(objects)));
        }
    }

    /// Fetches aggregates and sync contributions for the validators whose selection proofs make them
    /// aggregators.
    ///
    /// A selection proof can be recombined late, for example after an invalid partial signature. If a late
    /// proof adds an aggregator, an aggregator committee duty repeats the fetch for all its aggregators.
    ///
    /// The proofs are evaluated in the order of ssv-spec: by signing root and then validator index in an
    /// aggregator committee duty, and in signing order otherwise.
    fn fetch_for_aggregators(&mut self, fresh: &BTreeSet<SignatureId>, out: &mut Vec<Effect>) {
        let asks_once = self.fetching && !self.is_aggregator_committee();
        if asks_once || self.consensus.is_started() || self.consensus.is_decided() {
            return;
        }
        let mut order: Vec<SignatureId>;
        if self.is_aggregator_committee() {
            order = self.proofs.keys().copied().collect();
            order.sort_by_key(|id| (id.root, id.validator));
        } else {
            order = fresh.iter().copied().collect();
            order.sort_by_key(|id| self.pre_expected.signing_order_index(*id));
        }
        let selected: Vec<_> = order.iter().flat_map(|id| self.evaluate_selection_proof(*id)).collect();
        if selected.is_empty() {
            self.end_if_no_aggregator(out);
            return;
        }
        if self.fetching && selected == self.selected {
            return;
        }
        self.fetching = true;
        self.fetch_started = true;
        self.pending_fetches = self.pending_fetches.saturating_add(1);
        let mut committees = BTreeSet::new();
        let mut subcommittees = BTreeSet::new();
        for aggregator in &selected {
            match *aggregator {
                SelectedAggregator::Aggregator { committee, .. } => committees.insert(committee),
                SelectedAggregator::Contributor { subcommittee, .. } => subcommittees.insert(subcommittee),
            };
        }
        self.selected = selected;
        out.push(Effect::Fetch(FetchRequest::Aggregates {
            slot: self.plan.slot(),
            committees: committees.into_iter().collect(),
            subcommittees: subcommittees.into_iter().collect(),
        }));
    }

    /// Evaluates whether a selection proof makes its validator an aggregator. If so, returns the aggregator.
    /// If not, records the proof in `unselected` and returns an empty list. As in ssv-spec, an aggregator
    /// committee duty lists a sync aggregator once for each position that it holds in the subcommittee.
    fn evaluate_selection_proof(&mut self, id: SignatureId) -> Vec<SelectedAggregator> {
        let (Some(task), Some(proof)) = (self.pre_expected.task(id), self.proofs.get(&id).copied()) else {
            return Vec::new();
        };
        let validator = id.validator;
        let selects =
            |subject, modulo| self.setup.selection.selects(&AggregatorCandidate { subject, proof, modulo });
        let mut selected = Vec::new();
        let is_meant =
            |duty: &&ValidatorDuty| duty.validator_index == validator && task.selects_for(duty.role);
        for duty in self.plan.validator_duties().iter().filter(is_meant) {
            if let Signable::SyncSelection(data) = &task.object {
                let subcommittee = data.subcommittee_index;
                let modulo = sync_aggregator_modulo(self.setup.preset);
                if selects(SelectionScope::Subcommittee(subcommittee), modulo) {
                    let one = SelectedAggregator::Contributor { validator, subcommittee, proof };
                    selected
                        .extend(std::iter::repeat_n(one, self.positions_in_subcommittee(duty, subcommittee)));
                }
            } else {
                let committee = duty.committee_index;
                if selects(SelectionScope::Committee(committee), aggregator_modulo(duty)) {
                    selected.push(SelectedAggregator::Aggregator { validator, committee, proof });
                }
            }
        }
        if selected.is_empty() {
            self.unselected.insert(id);
        }
        selected
    }

    /// Returns how many positions a validator holds in a sync subcommittee. Always 1 in a single-validator
    /// duty, which has a separate selection proof for each position.
    fn positions_in_subcommittee(&self, duty: &ValidatorDuty, subcommittee: u64) -> usize {
        if !self.is_aggregator_committee() {
            return 1;
        }
        let preset = self.setup.preset;
        let inside = |position: &&u64| subcommittee_index(preset, **position) == subcommittee;
        duty.validator_sync_committee_indices.iter().filter(inside).count()
    }

    /// Ends the duty if no validator was selected as aggregator, and no more selection proofs are expected.
    fn end_if_no_aggregator(&mut self, out: &mut Vec<Effect>) {
        if self.pre_expected.distinct_ids().is_subset(&self.unselected) {
            self.end_before_consensus(out);
        } else {
            self.end_if_no_more_proofs_expected(out);
        }
    }

    /// Ends an aggregator committee duty in which no validator was selected, once no more selection proofs
    /// are expected: every operator has sent its partial signatures, and no recombination is running. If a
    /// validator was selected, the duty continues even without data from our beacon node, because another
    /// operator may propose the aggregates.
    fn end_if_no_more_proofs_expected(&mut self, out: &mut Vec<Effect>) {
        let members = self.setup.common.committee.members();
        let nobody = self.is_aggregator_committee() && self.selected.is_empty() && self.pre.recombining == 0;
        if nobody && members.iter().all(|member| self.proof_senders.contains(member)) {
            self.end_before_consensus(out);
        }
    }

    /// Handles the block or aggregates fetched from our beacon node: builds our QBFT input value from them,
    /// and starts QBFT or updates the running instance's value.
    pub(super) fn on_duty_data(&mut self, fetched: Option<FetchedData>, out: &mut Vec<Effect>) -> Result<()> {
        self.pending_fetches = self.pending_fetches.saturating_sub(1);
        // A single-validator duty ignores beacon node responses once QBFT runs with its input value. An
        // aggregator committee duty still uses them, because each may add aggregates to that value.
        let has_value = self.consensus.is_started() && self.saw_own_value && !self.is_aggregator_committee();
        let over = has_value || self.consensus.is_decided() || self.has_ended();
        if !self.fetching || over {
            return Ok(());
        }
        let value = match (&self.plan, fetched) {
            (DutySpec::Proposal(duty), Some(FetchedData::Block(block))) => {
                let own = OwnBlock::new(*block, self.setup.proposal_form);
                self.own_payload = None;
                value::encode_block_value(duty, self.own_block.insert(own).block_to_propose())
            }
            (DutySpec::Proposal(duty), Some(FetchedData::SelfBuilt(block, payload))) => {
                let blinded = block.envelope().map(|own| payload.envelope.blinded_with(own.payload_root));
                self.own_payload = blinded.map(|blinded| (*payload, blinded));
                let own = OwnBlock::new(*block, self.setup.proposal_form);
                value::encode_block_value(duty, self.own_block.insert(own).block_to_propose())
            }
            (_, Some(FetchedData::Aggregates { aggregates, contributions })) => {
                self.aggregates.splice(..0, aggregates);
                self.contributions.splice(..0, contributions);
                match self.setup.preset {
                    PresetName::Mainnet => self.encode_aggregation_value::<Mainnet>(),
                    PresetName::Minimal => self.encode_aggregation_value::<Minimal>(),
                }
            }
            (_, Some(FetchedData::Block(_) | FetchedData::SelfBuilt(..)) | None) => None,
        };
        let Some(value) = value else {
            if self.own_value.is_some() {
                return self.start_consensus_if_ready(out);
            }
            if !self.consensus.is_started() {
                // An aggregator committee duty will ask the beacon node again when more selection proofs
                // reach a quorum, and may have done so already.
                self.fetching = !self.is_aggregator_committee() || self.pending_fetches > 0;
                self.blocked_by = Some(FailureReason::NoOwnValue);
            }
            return Ok(());
        };
        self.blocked_by = None;
        if !std::mem::replace(&mut self.saw_own_value, true) {
            out.push(Effect::Reached(Milestone::Value));
        }
        if self.consensus.is_started() {
            return self.replace_own_value(value, out);
        }
        self.own_value = Some(value);
        self.start_consensus_if_ready(out)
    }
}
