//! The beacon chain as the current host's beacon node sees it.

use std::collections::BTreeMap;
use std::sync::Arc;

use beacon::{
    AttesterDuties, AttesterDuty, ClockOffset, Head, ProposerDuties, ProposerDuty, PtcDuties, PtcDuty,
    SyncDuties, SyncDuty, Validator, ValidatorStatus,
};
use types::beacon::gloas::payload_attestation::PayloadAttestationData;
use types::beacon::{AnyProposedBlock, AttestationData};
use types::rules::{BeaconGenesis, BeaconSpec};
use types::{
    ChainRules, Checkpoint, CommitteeIndex, Epoch, NetworkRules, PublicKeyBytes, Root, SignatureBytes, Slot,
    ValidatorIndex,
};

use super::{World, blocks, now_ms, now_slot};
use crate::doubles::beacon::{NodeStatus, Status};
use crate::executor::{host, now};
use crate::keys::Key;
use crate::scenario::{Activation, Choice, Duty, Fault, Kind, SLOT_MS, Scenario};

/// The slots and rounds of the public networks, with epochs of eight slots.
const NETWORK: &str = r#"
name = "simulated"
preset = "minimal"
chain_id = 31337
contract = "0x00000000000000000000000000000000000000c0"
deploy_block = 1
follow_distance = 0
seconds_per_slot = 12
[domains]
alan = "0x00000402"
boole = "0x00000403"
"#;

pub fn rules(scenario: &Scenario) -> ChainRules {
    let epoch = |activation| match activation {
        Activation::Never => scenario.epoch + 1_000,
        Activation::Midway => scenario.epoch + 1,
        Activation::Before => 7,
    };
    let config = [("PRESET_BASE", "minimal"), ("CONFIG_NAME", "minimal"), ("SECONDS_PER_SLOT", "12")];
    let mut config = BTreeMap::from(config.map(|(key, value)| (key.to_owned(), value.to_owned())));
    for (number, fork) in (1..).zip(["ALTAIR", "BELLATRIX", "CAPELLA", "DENEB", "ELECTRA", "FULU", "GLOAS"]) {
        let from = if fork == "GLOAS" { epoch(scenario.gloas) } else { number };
        config.insert(format!("{fork}_FORK_EPOCH"), from.to_string());
        config.insert(format!("{fork}_FORK_VERSION"), format!("0x0{number}000000"));
    }
    let genesis = BeaconGenesis {
        genesis_time: 1_700_000_000,
        genesis_validators_root: Root::repeat_byte(9),
        genesis_fork_version: Default::default(),
    };
    let beacon = BeaconSpec::new(&config, genesis).expect("a valid chain");
    let network = NetworkRules::from_toml(&format!("{NETWORK}[forks]\nboole = {}\n", epoch(scenario.boole)));
    ChainRules::new(Arc::new(network.expect("a valid network")), Arc::new(beacon))
        .expect("they fit each other")
}

/// The root of a block or checkpoint on a branch; 0 is the canonical one.
fn root(number: u64, branch: u64) -> Root {
    Root::left_padding_from([number, branch].map(u64::to_be_bytes).as_flattened())
}

impl World {
    pub fn validators(&self, keys: &[PublicKeyBytes]) -> Vec<Validator> {
        let status = |key: &Key| {
            let exits = self.on_chain.iter().any(|(kind, of, _)| (*kind, *of) == (Kind::Exit, key.validator));
            Validator {
                public_key: key.bytes(),
                index: ValidatorIndex(key.validator),
                status: if exits { ValidatorStatus::ActiveExiting } else { ValidatorStatus::ActiveOngoing },
                activation_epoch: Epoch(0),
                exit_epoch: if exits { Epoch(self.scenario.epoch + 100) } else { Epoch::FAR_FUTURE },
            }
        };
        keys.iter().filter_map(Key::find).map(status).collect()
    }

    fn duties(
        &self,
        kind: Kind,
        epoch: Epoch,
    ) -> impl Iterator<Item = (PublicKeyBytes, ValidatorIndex, Slot)> {
        let scenario = &self.scenario;
        let due = scenario
            .duties
            .iter()
            .filter(move |duty| duty.kind == kind && scenario.epoch_of(duty.slot) == epoch);
        due.map(|&Duty { slot, validator, .. }| {
            (Key::of_validator(validator).bytes(), ValidatorIndex(validator), scenario.slot(slot))
        })
    }

    pub fn attester_duties(&self, epoch: Epoch, of: &[ValidatorIndex]) -> AttesterDuties {
        let duty = |name @ (public_key, validator_index, slot)| AttesterDuty {
            public_key,
            validator_index,
            slot,
            committee_index: CommitteeIndex(0),
            // Everybody in a small committee aggregates and nobody in a huge one, whatever the selection proof is.
            committee_length: if self.duties(Kind::Aggregate, epoch).any(|one| one == name) {
                8
            } else {
                1 << 60
            },
            committees_at_slot: 1,
            validator_committee_index: 0,
        };
        let duties =
            self.duties(Kind::Attestation, epoch).filter(|(_, index, _)| of.contains(index)).map(duty);
        AttesterDuties { dependent_root: Root::ZERO, execution_optimistic: false, duties: duties.collect() }
    }

    pub fn proposer_duties(&self, epoch: Epoch) -> ProposerDuties {
        let duty = |(public_key, validator_index, slot)| ProposerDuty { public_key, validator_index, slot };
        let duties = self.duties(Kind::Block, epoch).map(duty).collect();
        ProposerDuties { dependent_root: Root::ZERO, execution_optimistic: false, duties }
    }

    pub fn payload_duties(&self, epoch: Epoch) -> PtcDuties {
        let duty = |(public_key, validator_index, slot)| PtcDuty { public_key, validator_index, slot };
        let duties = self.duties(Kind::PayloadVote, epoch).map(duty).collect();
        PtcDuties { dependent_root: Root::ZERO, execution_optimistic: false, duties }
    }

    pub fn sync_duties(&self) -> SyncDuties {
        let seat = || SyncDuty {
            public_key: Key::of_validator(0).bytes(),
            validator_index: ValidatorIndex(0),
            seats: vec![3],
        };
        let duties = self.scenario.has(Choice::SyncCommittee).then(seat).into_iter().collect();
        SyncDuties { execution_optimistic: false, duties }
    }

    fn head(&self, slot: Slot) -> Root {
        let differs = self.scenario.has(Choice::DifferentHeads) || self.suffers(Fault::BeaconForked);
        // Such a head also changes from slot to slot of true time: a node that repeats a slot gets another answer.
        let branch = if differs { now_slot() << 8 | (host() as u64 + 1) } else { 0 };
        root(slot.0 - u64::from(self.suffers(Fault::BeaconStale)), branch)
    }

    /// The beacon node's clock is right. It knows a slot's block only once that is announced.
    pub fn beacon_status(&self) -> Status {
        let missing = u64::from(now_ms() % SLOT_MS < self.scenario.head_ms)
            + u64::from(self.suffers(Fault::BeaconStale));
        let time = self.rules.slot_start_millis(self.scenario.slot(0)) * 1_000 + now();
        let ahead_micros = self.wall_clock().cast_signed() - time.cast_signed();
        let node = NodeStatus {
            head_slot: Some(self.scenario.slot(now_slot()).saturating_sub(missing)),
            score: Some(()),
            clock: Some(ClockOffset { ahead_micros, error_micros: 1_000 }),
        };
        Status { nodes: [node], is_ready: !self.suffers(Fault::BeaconFailing) }
    }

    pub fn head_event(&self) -> Option<Head> {
        let slot = self.scenario.slot(now_slot());
        // Another dependent root makes the operator fetch its duties again.
        let dependent = root(0, self.suffers(Fault::BeaconForked).into());
        (!self.suffers(Fault::BeaconStale)).then(|| Head {
            slot,
            block: self.head(slot),
            epoch_transition: false,
            previous_duty_dependent_root: dependent,
            current_duty_dependent_root: dependent,
            execution_optimistic: false,
        })
    }

    pub fn attestation_data(&self, slot: Slot) -> AttestationData {
        let (epoch, is_forked) = (self.rules.network.epoch_of(slot).0, self.suffers(Fault::BeaconForked));
        let checkpoint = |epoch| Checkpoint { epoch: Epoch(epoch), root: root(epoch, is_forked.into()) };
        AttestationData {
            slot,
            index: CommitteeIndex(0),
            beacon_block_root: self.head(slot),
            source: checkpoint(epoch - if is_forked { 3 } else { 1 }),
            target: checkpoint(epoch),
        }
    }

    pub fn payload_data(&self, slot: Slot) -> PayloadAttestationData {
        PayloadAttestationData {
            beacon_block_root: root(slot.0, self.suffers(Fault::BeaconForked).into()),
            slot,
            payload_present: !self.suffers(Fault::BeaconStale),
            blob_data_available: true,
        }
    }

    /// Another block for every request.
    pub fn block(&self, slot: Slot, randao: SignatureBytes) -> AnyProposedBlock {
        let mut proposals = self.duties(Kind::Block, self.rules.network.epoch_of(slot));
        let (_, proposer, _) =
            proposals.find(|(.., of)| *of == slot).expect("only a proposer asks for a block");
        blocks::block(self.rules.forks_at(slot).beacon, slot, proposer, randao, root(now(), host() as u64))
    }
}
