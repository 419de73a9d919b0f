//! The containers of Gloas: encodings and roots of the specification's own generator, and what operators sign of them.
//!
//! | File | What |
//! |---|---|
//! | `ssz_static_minimal`, `ssz_static_mainnet` | objects by type: bytes and root |
//! | `ssv_examples` | what operators decide and sign at one slot: bytes, root, domain, signing root |
//! | `chain_minimal` | a block and its envelope from a running chain, with what was signed there |

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use anyhow::{Context, Result, bail, ensure};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use types::beacon::AttestationData;
use types::beacon::block::contents::{BeaconBlock, SignedBeaconBlock};
use types::beacon::gloas::attestation::{
    AggregateAndProofGloas, AttestationGloas, SignedAggregateAndProofGloas,
};
use types::beacon::gloas::bid::{ExecutionPayloadBid, SignedExecutionPayloadBid};
use types::beacon::gloas::body::BodyGloas;
use types::beacon::gloas::payload::{
    BuilderDepositRequest, BuilderExitRequest, ExecutionPayloadEnvelope, ExecutionPayloadGloas,
    ExecutionRequestsGloas, SignedExecutionPayloadEnvelope,
};
use types::beacon::gloas::payload_attestation::{
    PayloadAttestation, PayloadAttestationData, PayloadAttestationMessage,
};
use types::beacon::gloas::preferences::{BuilderRequestAuth, ProposerPreferences, SignedProposerPreferences};
use types::beacon::gloas::proposal::GloasProposalData;
use types::message::full_data_root;
use types::rules::{BeaconGenesis, BeaconSpec};
use types::signing::signing_root;
use types::{
    BeaconDomain, BeaconDomainType, Decode, Encode, Epoch, ForkVersion, GloasBeaconVote, Mainnet, Minimal,
    Preset, PresetName, Root, Slot, TreeHash,
};

use crate::compare::{check_root, round_trip};
use crate::json::Hex;
use crate::published;
use crate::report::Family;

/// The folder of the files.
pub const FOLDER: &str = "gloas";

/// Runs the files below `root`; `None` if they are not there.
///
/// # Errors
/// A file is there and cannot be read.
pub fn families(root: &Path, wanted: impl Fn(&str) -> bool) -> Result<Option<Vec<Family>>> {
    let folder = root.join(FOLDER);
    if !folder.is_dir() {
        return Ok(None);
    }
    let mut objects = Family::new("gloas, objects of the specification and of operators");
    for (name, preset) in
        [("ssz_static_minimal", PresetName::Minimal), ("ssz_static_mainnet", PresetName::Mainnet)]
    {
        for case in read::<Vec<Case>>(&folder, name)?.unwrap_or_default() {
            objects.found += 1;
            let name = format!("{name} {} {}", case.kind, case.case);
            if wanted(&name) {
                objects.record(&name, case.run(preset).into());
            }
        }
    }
    if let Some(examples) = read::<Examples>(&folder, "ssv_examples")? {
        for name in examples.objects.keys() {
            objects.found += 1;
            if wanted(name) {
                objects.record(name, examples.run(name).into());
            }
        }
    }
    let mut chain = Family::new("gloas, a block and its envelope from a running chain");
    if let Some(file) = read::<Chain>(&folder, "chain_minimal")? {
        chain.found = 2;
        if wanted("chain_minimal") {
            chain.record("block", file.block().into());
            chain.record("envelope", file.envelope().into());
        }
    }
    objects.absent = published::absent(FOLDER, "", |name| folder.join(format!("{name}.json")).is_file());
    Ok(Some(vec![objects, chain]))
}

fn read<T: DeserializeOwned>(folder: &Path, name: &str) -> Result<Option<T>> {
    let path = folder.join(format!("{name}.json"));
    if !path.is_file() {
        return Ok(None);
    }
    serde_json::from_slice(&fs::read(&path)?).with_context(|| path.display().to_string()).map(Some)
}

/// Decodes, encodes again, and compares the root.
fn agrees<T: Decode + Encode + TreeHash>(ssz: &Hex, root: &Hex) -> Result<T> {
    let object: T = round_trip(&ssz.0)?;
    check_root("root", object.tree_hash_root(), root)?;
    Ok(object)
}

/// One object of the specification's generator.
#[derive(Deserialize)]
struct Case {
    #[serde(rename = "type")]
    kind: String,
    case: String,
    ssz: Hex,
    root: Hex,
}

impl Case {
    fn run(&self, preset: PresetName) -> Result<()> {
        match preset {
            PresetName::Mainnet => self.run_in::<Mainnet>(),
            PresetName::Minimal => self.run_in::<Minimal>(),
        }
    }

    fn run_in<P: Preset>(&self) -> Result<()> {
        match self.kind.as_str() {
            "AttestationData" => self.is::<AttestationData>(),
            "Attestation" => self.is::<AttestationGloas<P>>(),
            "AggregateAndProof" => self.is::<AggregateAndProofGloas<P>>(),
            "SignedAggregateAndProof" => self.is::<SignedAggregateAndProofGloas<P>>(),
            "PayloadAttestationData" => self.is::<PayloadAttestationData>(),
            "PayloadAttestation" => self.is::<PayloadAttestation<P>>(),
            "PayloadAttestationMessage" => self.is::<PayloadAttestationMessage>(),
            "ProposerPreferences" => self.is::<ProposerPreferences>(),
            "SignedProposerPreferences" => self.is::<SignedProposerPreferences>(),
            "BuilderDepositRequest" => self.is::<BuilderDepositRequest>(),
            "BuilderExitRequest" => self.is::<BuilderExitRequest>(),
            "ExecutionRequests" => self.is::<ExecutionRequestsGloas>(),
            "ExecutionPayloadBid" => self.is::<ExecutionPayloadBid>(),
            "SignedExecutionPayloadBid" => self.is::<SignedExecutionPayloadBid>(),
            "ExecutionPayload" => self.is::<ExecutionPayloadGloas>(),
            "ExecutionPayloadEnvelope" => self.is::<ExecutionPayloadEnvelope>(),
            "SignedExecutionPayloadEnvelope" => self.is::<SignedExecutionPayloadEnvelope>(),
            "BeaconBlockBody" => self.is::<BodyGloas<P>>(),
            "BeaconBlock" => self.is::<BeaconBlock<BodyGloas<P>>>(),
            "SignedBeaconBlock" => self.is::<SignedBeaconBlock<BodyGloas<P>>>(),
            other => bail!("no code knows the type {other}"),
        }
    }

    fn is<T: Decode + Encode + TreeHash>(&self) -> Result<()> {
        agrees::<T>(&self.ssz, &self.root).map(drop)
    }
}

/// What operators decide and sign at one slot of the main network.
#[derive(Deserialize)]
struct Examples {
    slot: u64,
    fork_version: Hex,
    genesis_validators_root: Root,
    objects: BTreeMap<String, Example>,
}

#[derive(Deserialize)]
struct Example {
    ssz: Hex,
    root: Hex,
    domain: Hex,
    signing_root: Hex,
    committee_value: Option<Hex>,
    committee_value_sha256: Option<Hex>,
    payload_root: Option<Hex>,
    gloas_proposal_data: Option<Hex>,
    field_roots: Option<Vec<Hex>>,
}

impl Examples {
    fn run(&self, name: &str) -> Result<()> {
        let example = self.objects.get(name).context("no such example")?;
        let kind = match name {
            "attestation_data_index_0" | "attestation_data_index_1" => {
                example.vote(self)?;
                BeaconDomainType::Attester
            }
            "payload_attestation_data" => {
                agrees::<PayloadAttestationData>(&example.ssz, &example.root)?;
                BeaconDomainType::PtcAttester
            }
            "proposer_preferences" => {
                agrees::<ProposerPreferences>(&example.ssz, &example.root)?;
                BeaconDomainType::ProposerPreferences
            }
            "builder_request_auth" => {
                agrees::<BuilderRequestAuth>(&example.ssz, &example.root)?;
                BeaconDomainType::BuilderRequestAuth
            }
            "block_self_build" | "block_external_bid" => {
                example.proposal()?;
                BeaconDomainType::Proposer
            }
            "envelope_self_build" => {
                let block = self.objects.get("block_self_build").context("its block is not there")?;
                example.envelope(&block.proposal()?)?;
                BeaconDomainType::BeaconBuilder
            }
            other => bail!("no code knows the example {other}"),
        };
        example.is_signed_under(self.domain(kind)?)
    }

    /// By the rules that the node signs by, on a chain that is in Gloas at this slot.
    fn domain(&self, kind: BeaconDomainType) -> Result<BeaconDomain> {
        let version = ForkVersion::try_from(self.fork_version.0.as_slice())?;
        let epoch = Epoch(self.slot / PresetName::Mainnet.slots_per_epoch());
        Ok(chain(version, epoch, self.genesis_validators_root, PresetName::Mainnet)?.domain(kind, epoch))
    }
}

impl Example {
    fn vote(&self, examples: &Examples) -> Result<()> {
        let data: AttestationData = agrees(&self.ssz, &self.root)?;
        let value = self.committee_value.as_ref().context("no committee value")?;
        let vote: GloasBeaconVote = round_trip(&value.0).context("the committee value")?;
        let (plain, slot) = (vote.without_payload(), Slot(examples.slot));
        let made = AttestationData::of_vote(&plain, slot, vote.attestation_data_index);
        ensure!(made == data, "the vote makes other data: {made:?}");
        let hash = self.committee_value_sha256.as_ref().context("no hash")?;
        check_root("hash of the value", full_data_root(&value.0), hash)
    }

    fn proposal(&self) -> Result<GloasProposalData<Mainnet>> {
        let block: BeaconBlock<BodyGloas<Mainnet>> = agrees(&self.ssz, &self.root)?;
        let bytes = self.gloas_proposal_data.as_ref().context("no proposal data")?;
        let data: GloasProposalData<Mainnet> = round_trip(&bytes.0).context("the proposal data")?;
        ensure!(data.block == block, "the proposal data hold another block");
        check_root(
            "payload root",
            data.payload_root,
            self.payload_root.as_ref().context("no payload root")?,
        )?;
        ensure!(data.is_self_built() != data.payload_root.is_zero(), "bid and payload root do not fit");
        Ok(data)
    }

    /// Whole, and from what an operator has that did not build the payload.
    fn envelope(&self, data: &GloasProposalData<Mainnet>) -> Result<()> {
        let whole: ExecutionPayloadEnvelope = agrees(&self.ssz, &self.root)?;
        let blinded = data.envelope().context("the bid is not self-built")?;
        check_root("blinded envelope", blinded.tree_hash_root(), &self.root)?;
        ensure!(whole.blinded() == blinded, "the blinded envelope differs: {:?}", whole.blinded());
        let expected = self.field_roots.as_ref().context("no field roots")?;
        let fields = [
            blinded.payload_root,
            blinded.execution_requests_root,
            blinded.builder_index.tree_hash_root(),
            blinded.beacon_block_root,
            blinded.parent_beacon_block_root,
        ];
        ensure!(expected.len() == fields.len(), "{} field roots", expected.len());
        fields.iter().zip(expected).try_for_each(|(root, expected)| check_root("field", *root, expected))
    }

    fn is_signed_under(&self, domain: BeaconDomain) -> Result<()> {
        ensure!(domain.0.as_slice() == self.domain.0, "domain: got {domain}");
        let object = Root::try_from(self.root.0.as_slice())?;
        check_root("signing root", signing_root(object, domain), &self.signing_root)
    }
}

/// A block and its envelope as they were signed on a chain of the minimal preset.
#[derive(Deserialize)]
struct Chain {
    fork_version: Hex,
    genesis_validators_root: Root,
    slot: u64,
    payload_root: Hex,
    signed_beacon_block: SignedOnChain,
    signed_envelope: SignedOnChain,
}

#[derive(Deserialize)]
struct SignedOnChain {
    ssz: Hex,
    message_root: Hex,
    domain: Hex,
    signing_root: Hex,
    signature: Hex,
}

impl SignedOnChain {
    fn agrees(&self, chain: &Chain, kind: BeaconDomainType, root: Root, signature: &[u8]) -> Result<()> {
        check_root("root", root, &self.message_root)?;
        ensure!(signature == self.signature.0, "another signature");
        let version = ForkVersion::try_from(chain.fork_version.0.as_slice())?;
        let epoch = Epoch(chain.slot / PresetName::Minimal.slots_per_epoch());
        let spec = self::chain(version, epoch, chain.genesis_validators_root, PresetName::Minimal)?;
        let domain = spec.domain(kind, epoch);
        ensure!(domain.0.as_slice() == self.domain.0, "domain: got {domain}");
        check_root("signing root", signing_root(root, domain), &self.signing_root)
    }
}

impl Chain {
    fn signed_block(&self) -> Result<SignedBeaconBlock<BodyGloas<Minimal>>> {
        round_trip(&self.signed_beacon_block.ssz.0)
    }

    fn block(&self) -> Result<()> {
        let signed = self.signed_block()?;
        let root = signed.message.tree_hash_root();
        self.signed_beacon_block.agrees(self, BeaconDomainType::Proposer, root, &signed.signature.0)
    }

    /// As the proposer signed it, from the block and the root of the payload alone.
    fn envelope(&self) -> Result<()> {
        let signed: SignedExecutionPayloadEnvelope = round_trip(&self.signed_envelope.ssz.0)?;
        check_root("payload root", signed.message.payload.tree_hash_root(), &self.payload_root)?;
        let payload_root = Root::try_from(self.payload_root.0.as_slice())?;
        let data = GloasProposalData { block: self.signed_block()?.message, payload_root };
        let root = data.envelope().context("the bid is not self-built")?.tree_hash_root();
        self.signed_envelope.agrees(self, BeaconDomainType::BeaconBuilder, root, &signed.signature.0)
    }
}

/// A chain that enters Gloas at an epoch, as its beacon node would describe it.
fn chain(version: ForkVersion, epoch: Epoch, root: Root, preset: PresetName) -> Result<BeaconSpec> {
    let mut config = BTreeMap::from([
        ("PRESET_BASE".to_owned(), preset.to_string()),
        ("GLOAS_FORK_EPOCH".to_owned(), epoch.to_string()),
        ("GLOAS_FORK_VERSION".to_owned(), version.to_string()),
    ]);
    for (number, fork) in (1..).zip(["ALTAIR", "BELLATRIX", "CAPELLA", "DENEB", "ELECTRA", "FULU"]) {
        config.insert(format!("{fork}_FORK_EPOCH"), "0".to_owned());
        config.insert(format!("{fork}_FORK_VERSION"), format!("0x0{number}000000"));
    }
    let genesis = BeaconGenesis {
        genesis_time: 0,
        genesis_validators_root: root,
        genesis_fork_version: ForkVersion::default(),
    };
    Ok(BeaconSpec::new(&config, genesis)?)
}
