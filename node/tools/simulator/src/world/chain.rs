//! The beacon chain as the current host's beacon node sees it.

use std::collections::BTreeMap;
use std::sync::Arc;

use beacon::{
    AttesterDuties, AttesterDuty, ClockOffset, Head, ProposerDuties, ProposerDuty, PtcDuties, PtcDuty,
    SyncDuties, SyncDuty, Validator, ValidatorStatus,
};
use types::beacon::AttestationData;
use types::beacon::gloas::payload_attestation::PayloadAttestationData;
use types::rules::{BeaconGenesis, BeaconSpec, whole_millis};
use types::{
    ChainRules, Checkpoint, CommitteeIndex, Epoch, NetworkRules, PublicKeyBytes, Root, Slot, ValidatorIndex,
};

use super::{World, now_ms, now_slot};
use crate::doubles::beacon::inside::node::health::SyncState;
use crate::doubles::beacon::{NodeStatus, Status};
use crate::doubles::tokio::time::Instant;
use crate::executor::host;
use crate::keys::Key;
use crate::product::sightings::Times;
use crate::scenario::{
    Activation, BeaconNode, Choice, Conduct, Duty, Fault, Incident, Kind, NEXT_EPOCH, Reorg, SLOT_MS,
    SLOTS_PER_EPOCH, Scenario, VALIDATORS,
};

/// The slots and rounds of the public networks, with epochs of eight slots.
const NETWORK: &str = r#"
name = "simulated"
preset = "minimal"
chain_id = 31337
contract = "0x00000000000000000000000000000000000000c0"
deploy_block = 1
seconds_per_slot = 12
"#;
const DOMAINS: &str = "[domains]\nalan = \"0x00000402\"\nboole = \"0x00000403\"";

/// The branch of the blocks that no execution client accepts.
const INVALID: u64 = u64::MAX;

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
    let distance = scenario.chain.follow_distance;
    let boole = epoch(scenario.boole);
    let glamsterdam = epoch(scenario.gloas);
    let network = NetworkRules::from_toml(&format!(
        "{NETWORK}follow_distance = {distance}\n{DOMAINS}\n[forks]\nboole = {boole}\nglamsterdam = {glamsterdam}\n"
    ));
    ChainRules::new(Arc::new(network.expect("a valid network")), Arc::new(beacon))
        .expect("they fit each other")
}

/// The root of a block or checkpoint on a branch; 0 is the canonical one.
pub fn root(number: u64, branch: u64) -> Root {
    Root::left_padding_from([number, branch].map(u64::to_be_bytes).as_flattened())
}

impl World {
    pub fn validators(&self, keys: &[PublicKeyBytes]) -> Vec<Validator> {
        let status = |key: &Key| {
            let exits = self.on_chain.keys().any(|(kind, of, _)| (*kind, *of) == (Kind::Exit, key.validator));
            Validator {
                public_key: key.bytes(),
                index: ValidatorIndex(key.validator),
                status: if exits { ValidatorStatus::ActiveExiting } else { ValidatorStatus::ActiveOngoing },
                activation_epoch: Epoch(0),
                exit_epoch: if exits { Epoch(self.scenario.epoch + 100) } else { Epoch::FAR_FUTURE },
            }
        };
        keys.iter().filter_map(Key::find).filter(|key| self.is_deposited(key.validator)).map(status).collect()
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
        // Also outside the history, where a wrong clock takes a node.
        let regular = (0..VALIDATORS)
            .filter(move |_| kind == Kind::Attestation)
            .filter_map(move |validator| Some((validator, scenario.regular_vote(validator, epoch)?)));
        due.map(|&Duty { slot, validator, .. }| (validator, scenario.slot(slot)))
            .chain(regular)
            .chain(super::neighbour::votes(scenario, epoch).filter(move |_| kind == Kind::Attestation))
            .map(|(validator, slot)| (Key::of_validator(validator).bytes(), ValidatorIndex(validator), slot))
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
        AttesterDuties {
            dependent_root: self.dependent_root(epoch),
            execution_optimistic: false,
            duties: duties.collect(),
        }
    }

    pub fn proposer_duties(&self, epoch: Epoch) -> ProposerDuties {
        let duty = |(public_key, validator_index, slot)| ProposerDuty { public_key, validator_index, slot };
        let as_known = |(public_key, validator, slot)| {
            let Some(Reorg { former, .. }) = self.coming_reorg(epoch) else {
                return Some((public_key, validator, slot));
            };
            former.map(|former| (Key::of_validator(former).bytes(), ValidatorIndex(former), slot))
        };
        let duties = self.duties(Kind::Block, epoch).filter_map(as_known).map(duty).collect();
        ProposerDuties { dependent_root: self.dependent_root(epoch), execution_optimistic: false, duties }
    }

    /// The reorg that will change the proposers of an epoch, until the beacon node has it.
    fn coming_reorg(&self, epoch: Epoch) -> Option<Reorg> {
        let reorg = self.scenario.reorg.filter(|_| epoch == self.scenario.epoch_of(NEXT_EPOCH))?;
        (self.newest_block() < reorg.slot.cast_signed()).then_some(reorg)
    }

    /// What the duties of an epoch depend on. From Fulu on that is the same block for proposers and attesters.
    fn dependent_root(&self, epoch: Epoch) -> Root {
        let is_reorged = self.scenario.reorg.is_some() && epoch == self.scenario.epoch_of(NEXT_EPOCH);
        root(u64::from(is_reorged) + u64::from(self.coming_reorg(epoch).is_some()), 0)
    }

    pub fn payload_duties(&self, epoch: Epoch) -> PtcDuties {
        let duty = |(public_key, validator_index, slot)| PtcDuty { public_key, validator_index, slot };
        let duties = self.duties(Kind::PayloadVote, epoch).map(duty).collect();
        PtcDuties { dependent_root: self.dependent_root(epoch), execution_optimistic: false, duties }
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

    /// The branch of the beacon node's checkpoints.
    fn branch(&self) -> u64 {
        if self.suffers(Fault::LosingBranch) {
            3
        } else if self.suffers(Fault::BeaconSplit) {
            2
        } else {
            self.suffers(Fault::BeaconForked).into()
        }
    }

    /// The head of a misled node. An invalid block exists from the start of its slot.
    fn invalid_head(&self, slot: Slot) -> Option<Root> {
        self.suffers(Fault::BeaconMisled).then(|| root(slot.min(self.scenario.slot(now_slot())).0, INVALID))
    }

    /// Whether it is an invalid block that a beacon node of the current host has announced as optimistic, and none has taken for valid since.
    pub fn is_unverified(&self, block: Root) -> bool {
        let number = block.0[16..].first_chunk().copied().map_or(0, u64::from_be_bytes);
        let is_optimistic = |slot: u64| {
            self.incidents_at(slot * SLOT_MS)
                .any(|incident| matches!(incident.fault, Fault::BeaconOptimistic | Fault::SpareOptimistic))
        };
        let is_taken = |slot: u64| {
            self.scenario.incidents.iter().any(|incident| {
                let first = incident.ms.start.max(slot * SLOT_MS);
                incident.fault == Fault::BeaconMisled
                    && first <= now_ms()
                    && incident.hits(self.machines[host()].name, first)
            })
        };
        let slot = number.checked_sub(self.scenario.slot(0).0);
        block == root(number, INVALID) && slot.is_some_and(|slot| is_optimistic(slot) && !is_taken(slot))
    }

    fn head(&self, slot: Slot) -> Root {
        // Blocks compete within their slot. In an empty one all nodes have the winner, on which they would also build.
        let is_contested =
            self.scenario.has(Choice::DifferentHeads) && self.followed().chain.has_block(self.place_of(slot));
        let differs = is_contested || self.branch() > 0;
        // Such a head also changes from slot to slot of true time: a node that repeats a slot gets another answer.
        let branch = if differs { now_slot() << 8 | (host() as u64 + 1) } else { 0 };
        let known = self.place_of(slot) - i64::from(self.suffers(Fault::BeaconStale));
        let known = if self.suffers(Fault::BeaconStalled) { known.min(self.newest_block()) } else { known };
        self.invalid_head(slot)
            .unwrap_or_else(|| root(self.scenario.any_slot(self.followed().chain.head(known)).0, branch))
    }

    /// How far the beacon node's clock is ahead, in milliseconds, and since when.
    pub fn shared_step(&self) -> Option<(i64, u64)> {
        self.incidents_at(now_ms()).find_map(|incident| {
            let Fault::ClockStep { jump_ms, is_shared: true } = incident.fault else { return None };
            Some((jump_ms, incident.ms.start))
        })
    }

    /// The slot of the newest block that the beacon node knows. It knows a block once that is announced, and takes none of its own future.
    fn newest_block(&self) -> i64 {
        let ms = self.shared_step().filter(|(jump_ms, _)| *jump_ms < 0).map_or(now_ms(), |(_, since)| since);
        let stalls = self.incidents_at(now_ms()).filter(|incident| incident.fault == Fault::BeaconStalled);
        let ms = stalls.map(|stall| stall.ms.start - 1).fold(ms, u64::min);
        let missing =
            i64::from(ms % SLOT_MS < self.scenario.head_ms) + i64::from(self.suffers(Fault::BeaconStale));
        self.followed().chain.head((ms / SLOT_MS).cast_signed() - missing)
    }

    /// The beacon node tells its head, and how far that is behind its own present.
    pub fn report_sync(&mut self) {
        let ahead_ms = self.shared_step().map_or(0, |(jump_ms, _)| jump_ms);
        let present = self.rules.slot_at((self.true_clock() / 1_000).saturating_add_signed(ahead_ms));
        let head_slot = self.scenario.any_slot(self.newest_block());
        let distance = present.unwrap_or_default().saturating_sub(head_slot.0).0;
        self.here().sightings.note_report(SyncState { head_slot, distance }, Instant::now(), Instant::now());
    }

    pub fn beacon_status(&self) -> Status {
        let dates_ahead_ms = |incident: &Incident| {
            if let Fault::WrongDate { ahead_ms: ms } | Fault::ClockStep { jump_ms: ms, is_shared: true } =
                incident.fault
            {
                ms
            } else {
                0
            }
        };
        let dates_ahead_ms: i64 = self.incidents_at(now_ms()).map(dates_ahead_ms).sum();
        let date = self.true_clock().saturating_add_signed(dates_ahead_ms * 1_000);
        let ahead_micros = self.wall_clock().cast_signed() - date.cast_signed();
        let offset = ClockOffset { ahead_micros, error_micros: 1_000 };
        let times = || Times::new(&self.rules.beacon, Instant::now(), self.wall_clock());
        // The first test only saves time: no offset below half a second is contradicted.
        let is_wrong_date =
            ahead_micros.abs() > 500_000 && self.machines[host()].sightings.contradict(offset, times());
        let node = NodeStatus {
            head_slot: Some(self.scenario.any_slot(self.newest_block())),
            syncing: Some(false),
            score: Some(()),
            clock: (!is_wrong_date).then_some(offset),
        };
        let one_of_several = |its: &BeaconNode| NodeStatus {
            head_slot: Some(self.scenario.any_slot(self.head_at(its, i64::MAX))),
            syncing: (!its.down_ms.contains(&now_ms())).then_some(false),
            ..node
        };
        let mut nodes: Vec<_> = self.beacon_nodes().iter().map(one_of_several).collect();
        nodes.extend(nodes.is_empty().then_some(node));
        Status { nodes, is_ready: !self.is_beacon_down() && !self.suffers(Fault::BeaconOptimistic) }
    }

    /// The block of this slot, if the beacon node has it.
    pub fn head_event(&self) -> Option<Head> {
        let slot = self.scenario.slot(now_slot());
        // Another dependent root makes the operator fetch its duties again.
        let epoch = self.scenario.epoch_of(now_slot());
        let dependent =
            |epoch| if self.branch() > 0 { root(0, self.branch()) } else { self.dependent_root(epoch) };
        let is_optimistic = self.suffers(Fault::BeaconOptimistic);
        let is_blind = self.suffers(Fault::BeaconStale)
            || self.suffers(Fault::BeaconStalled)
            || self.shared_step().is_some_and(|(jump_ms, _)| jump_ms < 0);
        (!is_blind && self.followed().chain.has_block(now_slot().cast_signed())).then(|| Head {
            slot,
            block: if is_optimistic { root(slot.0, INVALID) } else { self.head(slot) },
            epoch_transition: false,
            previous_duty_dependent_root: dependent(epoch),
            current_duty_dependent_root: dependent(epoch.next()),
            execution_optimistic: is_optimistic,
        })
    }

    /// Nodes that run when a history begins have seen the heads of the last epoch, at these times. Only an old parent calls for them.
    pub fn past_heads(&self) -> Vec<(u64, Head)> {
        let scenario = &self.scenario;
        let is_needed = scenario.any_incident(|fault| fault == Fault::BeaconStalled)
            || scenario.traitors.iter().any(|traitor| traitor.conduct == Conduct::OldParent);
        let announced = |slot: i64| {
            let slot = scenario.any_slot(slot);
            let head = Head {
                slot,
                block: root(slot.0, 0),
                epoch_transition: false,
                previous_duty_dependent_root: Root::ZERO,
                current_duty_dependent_root: Root::ZERO,
                execution_optimistic: false,
            };
            ((self.rules.slot_start_millis(slot) + scenario.head_ms) * 1_000, head)
        };
        let slots = (-SLOTS_PER_EPOCH.cast_signed()..=0).filter(|slot| scenario.chain.has_block(*slot));
        slots.filter(|_| is_needed && now_ms() == 0).map(announced).collect()
    }

    /// The highest justified epoch that the beacon node knows now.
    pub fn justified(&self) -> Epoch {
        self.justified_in(self.scenario.epoch_of(now_slot()))
    }

    fn justified_in(&self, epoch: Epoch) -> Epoch {
        let more = u64::from(self.suffers(Fault::BeaconSplit));
        self.followed().justified(epoch).saturating_add(more).min(epoch.saturating_sub(1))
    }

    pub fn attestation_data(&self, slot: Slot) -> AttestationData {
        let epoch = self.rules.network.epoch_of(slot);
        let checkpoint = |epoch: Epoch| Checkpoint { epoch, root: root(epoch.0, self.branch()) };
        let older = if self.suffers(Fault::BeaconForked) { 2 } else { 0 };
        // The blocks that it has justify at most the epoch in which they were made.
        let source = self.justified_in(epoch.min(self.scenario.epoch_of(now_slot()).next()));
        AttestationData {
            slot,
            index: CommitteeIndex(0),
            beacon_block_root: self.head(slot),
            source: checkpoint(source.saturating_sub(older)),
            target: checkpoint(epoch),
        }
    }

    pub fn payload_data(&self, slot: Slot) -> PayloadAttestationData {
        PayloadAttestationData {
            beacon_block_root: self.invalid_head(slot).unwrap_or_else(|| root(slot.0, self.branch())),
            slot,
            payload_present: !self.suffers(Fault::BeaconStale),
            blob_data_available: true,
        }
    }

    /// What the beacon node builds on in a slot, or the block so many before that.
    pub fn parent(&self, slot: Slot, behind: u64) -> Root {
        let (chain, before) = (&self.followed().chain, self.place_of(slot) - 1);
        let head =
            (0..behind).fold(chain.head(before).min(self.newest_block()), |head, _| chain.head(head - 1));
        self.invalid_head(slot.saturating_sub(1))
            .unwrap_or_else(|| root(self.scenario.any_slot(head).0, self.branch()))
    }

    /// The slot of a block of the chain, if the beacon node has come so far.
    pub fn slot_of(&self, block: Root) -> Option<Slot> {
        let slot = Slot(block.0[16..].first_chunk().copied().map(u64::from_be_bytes)?);
        (block.0[..16] == [0; 16] && slot <= self.scenario.any_slot(self.newest_block())).then_some(slot)
    }

    /// When in a slot attestations are due.
    pub fn votes_due_ms(&self, slot: Slot) -> u64 {
        whole_millis(self.rules.network.times().votes_due(self.rules.forks_at(slot).beacon))
    }

    /// The history's number of a slot of the chain.
    pub fn place_of(&self, slot: Slot) -> i64 {
        slot.0.cast_signed() - self.scenario.slot(0).0.cast_signed()
    }
}
