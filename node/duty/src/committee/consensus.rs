//! From the own view to the decided vote.

use std::collections::BTreeMap;
use std::sync::Arc;

use qbft::{Value, ValueCheck};
use types::beacon::AttestationData;
use types::signing::signing_root;
use types::{
    BeaconRole, MsgType, RefusalCode, Root, Round, RunnerRole, SignedSsvMessage, TreeHash, ValidatorDuty,
};

use super::attestation_data::LocalAttestationData;
use super::beacon_vote::AnyBeaconVote;
use super::beacon_vote_check::BeaconVoteCheck;
use super::request::{SignRequest, SigningObject, SigningTask};
use super::{CommitteeRunner, Decision};
use crate::collector::SignatureId;
use crate::consensus::{self, ConsensusStep, Decided};
use crate::reason::FailureReason;
use crate::refusal::Refusal;
use crate::step::{Effect, Milestone};

impl CommitteeRunner {
    /// Until the own view comes, its checkpoints are taken for those of an earlier slot.
    pub(super) fn on_earlier_attestation_data(
        &mut self,
        view: LocalAttestationData,
        out: &mut Vec<Effect>,
    ) -> Result<(), Refusal> {
        if self.local_data.is_some() {
            return Ok(());
        }
        self.check_fork(&view)?;
        self.check = Some(Arc::new(BeaconVoteCheck::new(&view)));
        self.earlier_data = Some(view);
        self.start_if_ready(out)
    }

    pub(super) fn on_attestation_data(
        &mut self,
        view: Option<LocalAttestationData>,
        out: &mut Vec<Effect>,
    ) -> Result<(), Refusal> {
        let Some(view) = view else {
            if !self.consensus.is_started() {
                self.blocked_by.get_or_insert(FailureReason::NoAttestationData);
            }
            return Ok(());
        };
        self.check_fork(&view)?;
        out.push(Effect::Reached(Milestone::Value));
        let mut check = BeaconVoteCheck::new(&view);
        if self.consensus.is_started() {
            check = check.keep_slot_block_of(self.check.as_deref());
        }
        self.check = Some(Arc::new(check));
        let value = consensus_value(&view)?;
        self.local_data = Some(view);
        if self.consensus.is_started() {
            let step = self.consensus.replace_value(value);
            return self.apply(step, out);
        }
        self.blocked_by = None;
        self.start_if_ready(out)
    }

    /// A view has the vote of its slot, or is of no use.
    fn check_fork(&self, view: &LocalAttestationData) -> Result<(), Refusal> {
        let is_gloas = self.setup.attestation_index.is_decided();
        if view.vote.index.is_some() == is_gloas { Ok(()) } else { Err(Refusal::Undecodable) }
    }

    /// Consensus starts when the own view is there, or for who does not lead its first round a earlier_data one, and the start is on disk.
    pub(super) fn start_if_ready(&mut self, out: &mut Vec<Effect>) -> Result<(), Refusal> {
        let earlier_data = self.earlier_data.as_ref().filter(|_| !self.leads_first_round());
        let view = self.local_data.as_ref().or(earlier_data);
        let (Some(view), Some(check), true) = (view, &self.check, self.consensus.may_start()) else {
            return Ok(());
        };
        if check.judge(&view.vote).is_err() {
            self.blocked_by = Some(FailureReason::OwnValueRefused);
        }
        let check: Arc<dyn ValueCheck> = Arc::<BeaconVoteCheck>::clone(check);
        let may_propose = self.local_data.is_some() || !self.setup.attestation_index.is_decided();
        let step = if may_propose {
            self.consensus.start(consensus_value(view)?, check)
        } else {
            self.consensus.join(check)
        };
        self.apply(step, out)
    }

    fn leads_first_round(&self) -> bool {
        self.setup.leader.leader(self.duty.slot, Round::FIRST) == self.setup.committee.own()
    }

    /// The rules of a message, before it goes to consensus or to the partial signatures.
    pub(super) fn on_message(
        &mut self,
        message: SignedSsvMessage,
        out: &mut Vec<Effect>,
    ) -> Result<(), Refusal> {
        let result = self.accept(&message, out);
        if let Err(refusal) = &result
            && !self.is_finished()
        {
            self.waiting.keep_if_early(message, refusal, self.begun);
        }
        result
    }

    fn accept(&mut self, message: &SignedSsvMessage, out: &mut Vec<Effect>) -> Result<(), Refusal> {
        message.validate()?;
        let id = message.ssv_message.msg_id;
        if id.committee_id() != self.setup.committee_id {
            return Err(RefusalCode::MessageIdCommitteeIdMismatch.into());
        }
        if id.role() != RunnerRole::Committee {
            return Err(RefusalCode::CommitteeWrongRole.into());
        }
        if message.ssv_message.data.is_empty() {
            return Err(Refusal::Empty);
        }
        match message.ssv_message.msg_type {
            MsgType::Consensus => self.on_consensus(message, out),
            MsgType::PartialSignature => self.on_partial_signatures(message, out),
            MsgType::Dkg | MsgType::Other(_) => Err(Refusal::UnknownType),
        }
    }

    fn on_consensus(&mut self, message: &SignedSsvMessage, out: &mut Vec<Effect>) -> Result<(), Refusal> {
        let message = consensus::open(message)?;
        if message.qbft().height != self.duty.slot {
            return Err(RefusalCode::NoRunnerForSlot.into());
        }
        // Without the own view of the chain there is no judging a decided vote.
        let duty_is_running = !self.is_finished();
        let step = self.consensus.on_message(message, duty_is_running, false)?;
        self.apply(step, out)
    }

    pub(super) fn on_timeout(&mut self, round: Round, out: &mut Vec<Effect>) -> Result<(), Refusal> {
        let step = self.consensus.on_timeout(round);
        self.apply(step, out)
    }

    /// Hands on what consensus wants.
    fn apply(&mut self, step: ConsensusStep, out: &mut Vec<Effect>) -> Result<(), Refusal> {
        step.apply(out, |decided, out| self.on_decided(decided, out))
    }

    /// The decided value is judged once more: a quorum may have decided what this operator must not sign. Such a decision is
    /// not kept, so partial signatures of it are refused with 43, as in the reference.
    fn on_decided(&mut self, decided: &Decided, out: &mut Vec<Effect>) -> Result<(), Refusal> {
        let vote = self.decode_beacon_vote(&decided.message.full_data)?;
        out.push(Effect::Reached(Milestone::Decided { round: decided.round }));
        if let Some(Err(refusal)) = self.check.as_ref().map(|check| check.judge(&vote)) {
            self.blocked_by = Some(FailureReason::DecidedValueRefused);
            return Err(qbft::Refusal::Value(refusal).into());
        }
        let request = self.store_decision(vote);
        self.blocked_by = None;
        out.push(Effect::SignCommitteeDuty(request));
        Ok(())
    }

    pub(super) fn decode_beacon_vote(&self, bytes: &[u8]) -> Result<AnyBeaconVote, Refusal> {
        AnyBeaconVote::decode(bytes, self.setup.attestation_index.is_decided()).ok_or(Refusal::Undecodable)
    }

    /// From here on it is known which signatures belong to the duty.
    pub(super) fn store_decision(&mut self, vote: AnyBeaconVote) -> SignRequest {
        let request = self.sign_request(&vote);
        let expected = self.expected_signatures(&request);
        self.decision = Some(Decision { vote, expected });
        request
    }

    fn sign_request(&self, vote: &AnyBeaconVote) -> SignRequest {
        let task = |entry: &ValidatorDuty| SigningTask {
            public_key: entry.public_key,
            validator: entry.validator_index,
            object: self.signing_object(entry, vote),
        };
        SignRequest { slot: self.duty.slot, tasks: self.duty.validator_duties.iter().map(task).collect() }
    }

    /// What this entry of the duty signs under the decided vote.
    pub(super) fn signing_object(&self, entry: &ValidatorDuty, vote: &AnyBeaconVote) -> SigningObject {
        if entry.role == BeaconRole::SyncCommittee {
            return SigningObject::SyncMessage(vote.beacon.block_root);
        }
        let index = self.setup.attestation_index.of(entry, vote);
        SigningObject::Attestation(AttestationData::of_vote(&vote.beacon, self.duty.slot, index))
    }

    /// The signing root of an object, domain included.
    pub(super) fn signing_root_of(&self, object: &SigningObject) -> Root {
        match object {
            SigningObject::Attestation(data) => {
                signing_root(data.tree_hash_root(), self.setup.attester_domain)
            }
            SigningObject::SyncMessage(root) => signing_root(*root, self.setup.sync_domain),
        }
    }

    fn expected_signatures(&self, request: &SignRequest) -> BTreeMap<SignatureId, usize> {
        let id = |task: &SigningTask| SignatureId {
            validator: task.validator,
            root: self.signing_root_of(&task.object),
        };
        request.tasks.iter().enumerate().map(|(place, task)| (id(task), place)).collect()
    }

    /// Offers what waits as long as that moves something.
    pub(super) fn offer_waiting(&mut self, out: &mut Vec<Effect>) {
        let mut moved = true;
        while moved && !self.waiting.is_empty() && !self.is_finished() {
            moved = false;
            for message in self.waiting.take() {
                moved |= self.on_message(message, out).is_ok();
            }
        }
    }
}

fn consensus_value(view: &LocalAttestationData) -> Result<Value, Refusal> {
    Ok(Value::new(view.vote.as_ssz_bytes()).map_err(|_| qbft::Refusal::TooLarge)?)
}
