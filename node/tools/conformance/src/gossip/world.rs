//! What the node of a gossip test knows: the chain, one committee with its validators, and their duties.

use std::collections::BTreeMap;
use std::sync::Arc;

use anyhow::Result;
use serde::Deserialize;
use types::rules::{BeaconGenesis, BeaconSpec};
use types::{
    ChainRules, CommitteeId, Epoch, ForkVersion, NetworkRules, OperatorId, PublicKeyBytes, Root, Slot,
    ValidatorIndex,
};
use validation::{CommitteeView, DutyKnowledge, DutyView, RegistryView, ValidatorStanding, ValidatorView};

use crate::json::Hex;
use crate::keys::DEFAULT_COMMITTEE;
use crate::suite::Archive;

/// The index of the validator of most tests.
const FIRST: ValidatorIndex = ValidatorIndex(1);
const EPOCHS_PER_SYNC_PERIOD: u64 = 256;

/// `Duties`. Slots and epochs are text.
#[derive(Clone, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default, deny_unknown_fields)]
pub(super) struct DutiesJson {
    #[serde(rename = "PTCSlots")]
    ptc_slots: Vec<String>,
    proposal_slots: Vec<String>,
    sync_committee_periods: Vec<u64>,
    second_validator: Option<SecondJson>,
    #[serde(rename = "UnknownPTCEpochs")]
    unknown_ptc_epochs: Vec<String>,
    unknown_proposer_epochs: Vec<String>,
}

#[derive(Clone, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct SecondJson {
    public_key: Hex,
    index: String,
    #[serde(rename = "PTCSlots", default)]
    ptc_slots: Vec<String>,
}

pub(super) struct World {
    pub(super) rules: ChainRules,
    pub(super) operators: Vec<OperatorId>,
    pub(super) verifier: qbft::CommitteeKeys,
    validators: BTreeMap<PublicKeyBytes, ValidatorIndex>,
    indices: Vec<ValidatorIndex>,
    duties: DutiesJson,
}

impl World {
    pub(super) fn new(archive: &Archive, gloas: u64, duties: &DutiesJson) -> Result<Self> {
        let member = archive.keys.member(DEFAULT_COMMITTEE)?;
        let mut validators = BTreeMap::from([(archive.keys.validator, FIRST)]);
        if let Some(second) = &duties.second_validator {
            let key = PublicKeyBytes::try_from(second.public_key.0.as_slice())?;
            validators.insert(key, ValidatorIndex(second.index.parse()?));
        }
        let mut indices: Vec<_> = validators.values().copied().collect();
        indices.sort();
        Ok(Self {
            rules: chain(&hex::encode(member.domain.0), gloas)?,
            operators: member.operator_ids().collect(),
            verifier: qbft::CommitteeKeys::try_from(&member)?,
            validators,
            indices,
            duties: duties.clone(),
        })
    }

    fn knowledge(&self, slot: Slot, assigned: &[String], unknown_epochs: &[String]) -> DutyKnowledge {
        if unknown_epochs.contains(&self.rules.network.epoch_of(slot).to_string()) {
            DutyKnowledge::NotFetched
        } else if assigned.contains(&slot.to_string()) {
            DutyKnowledge::Yes
        } else {
            DutyKnowledge::No
        }
    }
}

/// A network on which Gloas and Glamsterdam begin in this epoch.
fn chain(domain: &str, gloas: u64) -> Result<ChainRules> {
    let network = NetworkRules::from_toml(&format!(
        r#"name = "vectors"
        preset = "mainnet"
        chain_id = 31337
        contract = "0x5fbdb2315678afecb367f032d93f642f64180aa3"
        deploy_block = 1
        follow_distance = 0
        seconds_per_slot = 12
        domains.alan = "0x{domain}"
        forks.glamsterdam = {gloas}"#
    ))?;
    let mut config = BTreeMap::from([
        ("PRESET_BASE".to_owned(), "mainnet".to_owned()),
        ("SECONDS_PER_SLOT".to_owned(), "12".to_owned()),
    ]);
    for (place, fork) in
        ["ALTAIR", "BELLATRIX", "CAPELLA", "DENEB", "ELECTRA", "FULU", "GLOAS"].iter().enumerate()
    {
        let epoch = if *fork == "GLOAS" { gloas } else { 0 };
        config.insert(format!("{fork}_FORK_EPOCH"), epoch.to_string());
        config.insert(format!("{fork}_FORK_VERSION"), format!("0x0{}000000", place + 1));
    }
    let genesis = BeaconGenesis {
        genesis_time: 1_616_508_000,
        genesis_validators_root: Root::ZERO,
        genesis_fork_version: ForkVersion::default(),
    };
    Ok(ChainRules::new(Arc::new(network), Arc::new(BeaconSpec::new(&config, genesis)?))?)
}

impl RegistryView for World {
    fn has_operator(&self, id: OperatorId) -> bool {
        self.operators.contains(&id)
    }

    fn committee(&self, id: &CommitteeId) -> Option<CommitteeView<'_>> {
        let view = CommitteeView {
            operators: &self.operators,
            registered: self.indices.len(),
            validators: &self.indices,
        };
        (*id == CommitteeId::of(&self.operators)).then_some(view)
    }

    fn validator(&self, key: &PublicKeyBytes) -> Option<ValidatorView<'_>> {
        Some(ValidatorView {
            committee: CommitteeId::of(&self.operators),
            operators: &self.operators,
            liquidated: false,
            standing: ValidatorStanding::Attesting { index: *self.validators.get(key)? },
        })
    }
}

impl DutyView for World {
    fn proposes(&self, slot: Slot, validator: ValidatorIndex) -> DutyKnowledge {
        let assigned: &[String] = if validator == FIRST { &self.duties.proposal_slots } else { &[] };
        self.knowledge(slot, assigned, &self.duties.unknown_proposer_epochs)
    }

    fn attests_payload(&self, slot: Slot, validator: ValidatorIndex) -> DutyKnowledge {
        let second = self.duties.second_validator.as_ref().filter(|_| validator != FIRST);
        let assigned = second.map_or(&self.duties.ptc_slots, |second| &second.ptc_slots);
        self.knowledge(slot, assigned, &self.duties.unknown_ptc_epochs)
    }

    fn in_sync_committee(&self, epoch: Epoch, validator: ValidatorIndex) -> bool {
        validator == FIRST
            && self.duties.sync_committee_periods.contains(&(epoch.get() / EPOCHS_PER_SYNC_PERIOD))
    }

    fn exits(&self, _: Slot, _: &PublicKeyBytes) -> u64 {
        0
    }
}
