//! The tests of payload attestations and proposer preferences. The reference has one runner for all slots, we have a machine for
//! each. Of the state only the partial signatures are compared, since nothing else has a counterpart; what the reference has frozen
//! shows in what is published and submitted.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use anyhow::{Context, Result, bail, ensure};
use duty::sign_only::{SignOnlyRunner, default_auth_data};
use duty::{Effect, Input};
use serde::Deserialize;
use serde_json::json;
use types::beacon::gloas::payload_attestation::PayloadAttestationData;
use types::beacon::gloas::preferences::{BuilderRequestAuth, ProposerPreferences};
use types::rules::GasLimitSchedule;
use types::{
    BeaconRole, ByteList, Decode, Encode, Epoch, List, MsgType, OperatorId, PartialSignatureMessage,
    PartialSignatureMessages, PartialSignatureType, Root, Signable, SignedSsvMessage, Slot, SsvMessage,
    ValidatorDuty,
};

use super::beacon::{self, EPOCHS_DIFFER_FROM, SLOTS_PER_EPOCH};
use super::env::Env;
use super::model::{Duty, RunnerJson};
use super::output::Output;
use super::state_path;
use super::world::{World, slot_of};
use crate::bundle::BundleJson;
use crate::codes;
use crate::json::{Base64, list};
use crate::model::SignedJson;
use crate::suite::Vector;

/// The slot in which the beacon node has seen no block.
const EMPTY_SLOT: Slot = Slot(8_000_014);
const DEFAULT_GAS_LIMIT: u64 = 36_000_000;

/// What these runners have beyond the base.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct SignOnlyJson {
    by_slot: Option<BTreeMap<String, RunnerJson>>,
    #[serde(default)]
    pending_partials: BTreeMap<String, Vec<BundleJson>>,
    payload_attestation_data: Option<PayloadAttestationData>,
    proposer_preferences: Option<ProposerPreferences>,
    #[serde(deserialize_with = "list", default)]
    builder_request_auths: Vec<BuilderRequestAuth>,
    #[serde(deserialize_with = "list", default)]
    builder_entries: Vec<BuilderJson>,
    gas_limit: Option<u64>,
    #[serde(default)]
    gas_limit_schedule: Vec<GasLimitJson>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct BuilderJson {
    data: Base64,
    #[serde(rename = "URL")]
    url: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct GasLimitJson {
    epoch: String,
    gas_limit: u64,
}

impl SignOnlyJson {
    fn gas_limit(&self, epoch: Epoch) -> u64 {
        let row = |row: &GasLimitJson| json!({ "EPOCH": row.epoch, "GAS_LIMIT": row.gas_limit.to_string() });
        let rows = json!(self.gas_limit_schedule.iter().map(row).collect::<Vec<_>>());
        let config = BTreeMap::from([(GasLimitSchedule::KEY.to_owned(), rows.to_string())]);
        self.gas_limit.or(GasLimitSchedule::from_config(&config).at(epoch)).unwrap_or(DEFAULT_GAS_LIMIT)
    }

    /// The reference skips a builder without valid data, where our configuration refuses it.
    fn authorisations(&self, slot: Slot) -> Vec<Signable> {
        let data = |entry: &BuilderJson| entry.data.0.clone().or_else(|| default_auth_data(&entry.url));
        let mut seen = BTreeSet::new();
        let distinct = self.builder_entries.iter().filter_map(data).filter(|data| seen.insert(data.clone()));
        let valid = distinct.filter(|data| !data.is_empty()).filter_map(|data| ByteList::new(data).ok());
        valid.map(|data| Signable::RequestAuth(BuilderRequestAuth { data, slot })).collect()
    }
}

/// The written runners that have begun a duty, by its slot.
fn begun(runner: &RunnerJson) -> Result<BTreeMap<Slot, &RunnerJson>> {
    let mut by_slot = BTreeMap::new();
    for runner in runner.sign_only.by_slot.iter().flat_map(BTreeMap::values).chain([runner]) {
        if let Some(state) = &runner.base_runner.state {
            by_slot.insert(of_one_validator(&state.duty.decode()?)?.slot, runner);
        }
    }
    Ok(by_slot)
}

fn of_one_validator(duty: &Duty) -> Result<ValidatorDuty> {
    let Duty::Validator(duty) = duty else { bail!("not the duty of one validator") };
    Ok(duty.clone())
}

/// One validator's machines of one role, and what came out of them.
pub(super) struct SignOnlyWorld<'a> {
    world: World<'a>,
    runner: &'a SignOnlyJson,
    duty: ValidatorDuty,
    machines: BTreeMap<Slot, SignOnlyRunner>,
    latest_begun: Option<Slot>,
}

impl<'a> SignOnlyWorld<'a> {
    /// Brings machines to where the written runner is, by doing again what it says was done.
    pub(super) fn restore(env: Env<'a>, runner: &'a RunnerJson, duty: &Duty) -> Result<Self> {
        let mut this = Self {
            world: World::new(env),
            runner: &runner.sign_only,
            duty: of_one_validator(duty)?,
            machines: BTreeMap::new(),
            latest_begun: None,
        };
        for (slot, runner) in begun(runner)? {
            this.replay(slot, runner)?;
        }
        for bundle in runner.sign_only.pending_partials.values().flatten() {
            this.deliver(&bundle.decode()?)?;
        }
        this.world.output = Output::new(this.world.env.archive.edition);
        Ok(this)
    }

    fn replay(&mut self, slot: Slot, runner: &RunnerJson) -> Result<()> {
        let frozen = &runner.sign_only;
        let authorisations = frozen.builder_request_auths.iter().cloned().map(Signable::RequestAuth);
        let objects: Vec<_> = frozen
            .proposer_preferences
            .map(Signable::Preferences)
            .into_iter()
            .chain(authorisations)
            .collect();
        let msg_type = if self.is_attester() {
            let seen = frozen.payload_attestation_data.or_else(|| self.observation(slot));
            self.feed(slot, Input::PayloadAttestationData(seen))?;
            PartialSignatureType::PayloadAttestation
        } else {
            self.begin_preferences(slot, objects)?;
            PartialSignatureType::ProposerPreferences
        };
        self.latest_begun = Some(slot);
        let state = runner.base_runner.state.as_ref().context("no state")?;
        for (id, signer, partial_signature) in state.pre_consensus_container.decode()? {
            let entry = PartialSignatureMessage {
                partial_signature,
                signing_root: id.root,
                signer,
                validator_index: id.validator,
            };
            self.deliver(&PartialSignatureMessages { msg_type, slot, messages: List::new(vec![entry])? })?;
        }
        Ok(())
    }

    /// Hands a machine a bundle that the written runner holds. Machines do not verify RSA signatures.
    fn deliver(&mut self, bundle: &PartialSignatureMessages) -> Result<()> {
        let signer: OperatorId = bundle.messages.first().context("an empty bundle")?.signer;
        let msg_id = self.machine(bundle.slot)?.message_id();
        let data = ByteList::new(bundle.as_ssz_bytes())?;
        let message = SsvMessage { msg_type: MsgType::PartialSignature, msg_id, data };
        let unsigned = qbft::UnsignedMessage { message, full_data: ByteList::empty() };
        self.feed(bundle.slot, Input::Message(unsigned.with_signature(signer, ByteList::new(vec![1])?)))
    }

    pub(super) const fn output(&self) -> &Output {
        &self.world.output
    }

    fn is_attester(&self) -> bool {
        self.duty.role == BeaconRole::PayloadAttester
    }

    fn new_machine(&self, slot: Slot, objects: Vec<Signable>) -> Result<SignOnlyRunner> {
        let duty = ValidatorDuty { slot, ..self.duty.clone() };
        Ok(SignOnlyRunner::new(self.world.env.sign_only_setup(slot), duty, objects)?)
    }

    /// The machine of a slot. It is there before its duty begins, as a planned duty's is in the node.
    fn machine(&mut self, slot: Slot) -> Result<&mut SignOnlyRunner> {
        let new = self.new_machine(slot, Vec::new())?;
        Ok(self.machines.entry(slot).or_insert(new))
    }

    /// Starts the test's duty.
    pub(super) fn start(&mut self) -> Result<()> {
        let slot = self.duty.slot;
        self.latest_begun = self.latest_begun.max(Some(slot));
        if self.is_attester() {
            return self.feed(slot, Input::Begin);
        }
        let mut objects = Vec::from_iter(self.preferences(slot)?.map(Signable::Preferences));
        objects.extend(self.runner.authorisations(slot));
        self.begin_preferences(slot, objects)
    }

    fn begin_preferences(&mut self, slot: Slot, objects: Vec<Signable>) -> Result<()> {
        if objects.is_empty() {
            return Ok(());
        }
        let newer = self.new_machine(slot, objects)?;
        self.machine(slot)?.update_preferences(&newer);
        self.feed(slot, Input::Begin)
    }

    /// `None` if the beacon node does not tell the dependent root.
    fn preferences(&self, proposal_slot: Slot) -> Result<Option<ProposerPreferences>> {
        let env = &self.world.env;
        if env.stubs.beacon_node.fail_proposer_duties_dependent_root {
            return Ok(None);
        }
        let epoch = proposal_slot.get() / SLOTS_PER_EPOCH;
        let mark = if epoch >= EPOCHS_DIFFER_FROM { epoch } else { 0 };
        let root = [[0xde, 0x9e, 0x4d, 0xe1, 0, 0, 0, 0], mark.to_le_bytes()].concat();
        let validator_index = self.duty.validator_index;
        Ok(Some(ProposerPreferences {
            dependent_root: Root::right_padding_from(&root),
            proposal_slot,
            validator_index,
            fee_recipient: env.shares.fee_recipient(validator_index).context("no share")?,
            target_gas_limit: self.runner.gas_limit(Epoch(epoch)),
        }))
    }

    /// What the beacon node has seen of a slot's payload.
    fn observation(&self, slot: Slot) -> Option<PayloadAttestationData> {
        let stub = &self.world.env.stubs.beacon_node;
        (slot != EMPTY_SLOT).then(|| PayloadAttestationData {
            beacon_block_root: beacon::test_root(),
            slot: Slot(slot.get() + u64::from(stub.wrong_payload_attestation_slot)),
            payload_present: !stub.payload_not_present,
            blob_data_available: !stub.blob_data_not_available,
        })
    }

    /// Messages from the network.
    pub(super) fn messages(&mut self, messages: &[SignedJson]) -> Result<()> {
        for message in messages {
            if let Some(message) = self.world.admit(message.decode()?) {
                self.feed(self.addressee(&message), Input::Message(message))?;
            }
        }
        Ok(())
    }

    /// The machine of the message's slot. A payload attestation's is gone once a later one has begun, which then refuses it.
    fn addressee(&self, message: &SignedSsvMessage) -> Slot {
        let slot = slot_of(message).unwrap_or(self.duty.slot);
        self.latest_begun.filter(|_| self.is_attester()).map_or(slot, |latest| latest.max(slot))
    }

    fn feed(&mut self, slot: Slot, input: Input) -> Result<()> {
        let mut inputs = VecDeque::from([input]);
        while let Some(input) = inputs.pop_front() {
            let step = self.machine(slot)?.step(input);
            if let Some(refusal) = &step.refusal {
                self.world.output.refused(refusal);
            }
            for effect in step.effects {
                inputs.extend(self.answer(slot, effect)?);
            }
        }
        Ok(())
    }

    fn answer(&mut self, slot: Slot, effect: Effect) -> Result<Option<Input>> {
        if matches!(effect, Effect::FetchPayloadAttestationData) {
            return Ok(Some(Input::PayloadAttestationData(self.observation(slot))));
        }
        if let Effect::Sign(request) = &effect {
            let objects = request.tasks.iter().map(|task| task.object.clone());
            return Ok(Some(Input::ObjectsSigned(
                objects.zip(self.world.env.sign_objects(request)?).collect(),
            )));
        }
        if let Effect::Broadcast(unsigned) = &effect
            && let Ok(bundle) = PartialSignatureMessages::from_ssz_bytes(&unsigned.message.data)
            && self.world.env.stubs.network.fail_partial_sig_broadcast.contains(&bundle.msg_type.number())
        {
            self.world.output.stub_failed(codes::BROADCAST_FAILED);
            return Ok(None);
        }
        self.world.answer(effect)
    }

    /// Every partial signature in the state file is held by the machine of its slot, and no other for the same root.
    pub(super) fn compare(&self, vector: &Vector<'_>, outer: Option<&str>, name: &str) -> Result<()> {
        let expected: RunnerJson =
            serde_json::from_value(vector.expected_state(&state_path(vector, outer, name))?)?;
        for (slot, runner) in begun(&expected)? {
            let state = runner.base_runner.state.as_ref().context("no state")?;
            let due = BTreeSet::from_iter(state.pre_consensus_container.decode()?);
            let entries =
                self.machines.get(&slot).into_iter().flat_map(|machine| machine.signatures().entries());
            let held: BTreeSet<_> =
                entries.filter(|(id, ..)| due.iter().any(|(other, ..)| other == id)).collect();
            ensure!(held == due, "holds {} signatures for {} in slot {slot}", held.len(), due.len());
        }
        Ok(())
    }
}
