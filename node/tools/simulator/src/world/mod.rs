//! Everything around the operators in one history: their machines, the network, the beacon chain and the contract.
//!
//! A thread has one world. No task of the product runs while it is borrowed.

pub mod beacon_nodes;
pub mod blocks;
pub mod builders;
pub mod chain;
pub mod contract;
pub mod disk;
pub mod gossip;
pub mod group;
pub mod neighbour;
pub mod process;
pub mod proposals;
pub mod publishers;
mod receipts;
pub mod results;
mod second_signer;
mod sectors;
pub mod signer;
pub mod submissions;
pub mod traitors;

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;

use network::Topic;
use parking_lot::Mutex;
use tokio::sync::oneshot;
use types::{ChainRules, Slot, ValidatorIndex};

use crate::doubles::journal::DutyLog;
use crate::executor::{draw, host, now};
use crate::invariants::blocks::Blocks;
use crate::invariants::exemption::Exemption;
use crate::invariants::payloads::Payloads;
use crate::invariants::{consensus, duplicate_instance, readiness, repetition, slashing};
use crate::mixer::Mixer;
use crate::product::belief::branches::Branches;
use crate::product::belief::history::{Block, HeadHistory};
use crate::product::routes::Routes;
use crate::product::sightings::Sightings;
use crate::scenario::{Choice, Conduct, EQUIPPED, Fault, Incident, Kind, SLOT_MS, SPARE, Scenario, Settings};

/// Clocks without an incident are so far apart at most, in microseconds.
const CLOCK_SPREAD: u64 = 30_000;

thread_local! {
    pub static WORLD: RefCell<Option<World>> = const { RefCell::new(None) };
}

pub fn with<T>(work: impl FnOnce(&mut World) -> T) -> T {
    WORLD.with_borrow_mut(|world| work(world.as_mut().expect("a history is running")))
}

/// The kind, validator and slot of each object that an honest operator submitted, and the millisecond in which the first did.
pub type OnChain = BTreeMap<(Kind, u64, Slot), u64>;

pub struct World {
    pub scenario: Rc<Scenario>,
    /// As the followers of the losing branch see it.
    losing_branch: Option<Rc<Scenario>>,
    pub rules: Arc<ChainRules>,
    pub machines: Vec<Machine>,
    pub gossip: gossip::Gossip,
    pub etcd: group::Etcd,
    pub signer: Option<signer::Signer>,
    pub on_chain: OnChain,
    pub results: results::Results,
    /// The slots of attestations whose source only the other branch has justified.
    pub other_sources: Vec<i64>,
    /// How many requests or events of each route met an illness.
    pub ill_requests: BTreeMap<&'static str, u64>,
    pub blocks: Blocks,
    pub payloads: Payloads,
    imports: publishers::Imports,
    pub builders: builders::Heard,
    pub consensus: consensus::Transcript,
    pub signatures: slashing::Signatures,
    /// What was excused because a node had lost its record of a future slot.
    pub exemptions: BTreeSet<Exemption>,
    /// Takes in every event, message and submission, but no bytes of signatures.
    pub trace: Mixer,
}

/// One host.
pub struct Machine {
    pub operator: u64,
    /// What incidents call it.
    pub name: u64,
    /// `None` if it is honest.
    pub conduct: Option<Conduct>,
    /// Its node runs, though it may not have begun its duties.
    is_started: bool,
    /// From the beginning of its duties.
    pub process: Option<process::Process>,
    /// Events until it is killed.
    pub events_left: Option<u64>,
    pub topics: Vec<Topic>,
    pub peer_memory: repetition::PeerMemory,
    pub spoken: duplicate_instance::Spoken,
    pub readiness: readiness::Record,
    /// What any of its processes submitted, by kind, validator and slot.
    pub submitted: BTreeSet<(Kind, u64, Slot)>,
    /// When its process saw the beacon node reach which slot.
    pub sightings: Sightings,
    /// What each of several beacon nodes has announced to its process.
    pub heads: BTreeMap<usize, HeadHistory>,
    /// How each has lately answered its calls.
    pub routes: Vec<Arc<Mutex<Routes>>>,
    /// How their chains compare.
    pub branches: Branches,
    /// The split that is on its disk.
    pub split: Option<Block>,
    /// Of its beacon node.
    pub memory: proposals::Memory,
    /// Tells of the end of its newest task for a beacon node; see [`crate::probes::in_turn`].
    pub last_publication: Option<oneshot::Receiver<()>>,
    pub disk: disk::Disk,
    journal: DutyLog,
    /// The proposals that its process has taken from the journal, for the chain to judge.
    pub restored_proposals: BTreeSet<(Slot, ValidatorIndex)>,
    /// The slot in which it last read the contract; `None` with an empty registry.
    pub registry_slot: Option<u64>,
    /// Its disk holds the backup, which `capstan restore` is still to take in.
    awaits_restore: bool,
    /// What its wall clock showed when the history began.
    clock_start: u64,
}

impl World {
    pub fn new(scenario: &Scenario) -> Self {
        let rules = Arc::new(chain::rules(scenario));
        let twins =
            scenario.operators().filter(|operator| scenario.conduct(*operator) == Some(Conduct::Twins));
        let spare = scenario.has(Choice::Standby).then_some(SPARE);
        let start = rules.slot_start_millis(scenario.slot(0)) * 1_000;
        let machine = |name: u64| Machine {
            operator: if name == SPARE { EQUIPPED } else { name },
            name,
            conduct: scenario.conduct(name),
            is_started: false,
            process: None,
            events_left: None,
            topics: Vec::new(),
            peer_memory: repetition::PeerMemory::default(),
            spoken: duplicate_instance::Spoken::default(),
            readiness: readiness::Record::default(),
            sightings: Sightings::default(),
            heads: BTreeMap::new(),
            routes: Vec::new(),
            branches: Branches::default(),
            split: None,
            memory: proposals::Memory::new(scenario),
            last_publication: None,
            disk: disk::Disk::new(scenario),
            journal: DutyLog::default(),
            restored_proposals: BTreeSet::new(),
            submitted: BTreeSet::new(),
            registry_slot: Some(0),
            awaits_restore: false,
            clock_start: match scenario.setup(name.max(EQUIPPED)).clock_ms {
                0 => start + draw(CLOCK_SPREAD),
                ms => start.saturating_add_signed(ms * 1_000),
            },
        };
        Self {
            scenario: Rc::new(scenario.with_regular_votes()),
            losing_branch: scenario.losing_branch().map(Rc::new),
            machines: scenario.operators().chain(twins).chain(spare).map(machine).collect(),
            rules,
            gossip: gossip::Gossip::default(),
            etcd: group::Etcd::default(),
            signer: scenario.has(Choice::RemoteSigner).then(|| signer::Signer::new(scenario)),
            on_chain: OnChain::new(),
            results: results::Results::new(),
            other_sources: Vec::new(),
            ill_requests: BTreeMap::new(),
            blocks: Blocks::default(),
            payloads: Payloads::default(),
            imports: publishers::Imports::new(),
            builders: builders::Heard::default(),
            consensus: consensus::Transcript::default(),
            signatures: slashing::Signatures::default(),
            exemptions: BTreeSet::new(),
            trace: Mixer::default(),
        }
    }

    /// The host whose event is running.
    pub fn here(&mut self) -> &mut Machine {
        &mut self.machines[host()]
    }

    pub fn operator(&self) -> u64 {
        self.machines[host()].operator
    }

    /// Those of the current host, if it does not have the defaults.
    pub fn settings(&self) -> Option<&Settings> {
        self.scenario.settings.iter().find(|settings| settings.operators.contains(&self.operator()))
    }

    /// Whether the current host is a machine of the operator that may have this equipment, and has it.
    pub fn is_equipped_with(&self, choice: Choice) -> bool {
        self.operator() == EQUIPPED && self.scenario.has(choice)
    }

    /// The current host's incidents at a moment.
    pub fn incidents_at(&self, ms: u64) -> impl Iterator<Item = &Incident> {
        let name = self.machines[host()].name;
        self.scenario.incidents.iter().filter(move |incident| incident.hits(name, ms))
    }

    /// The scenario with the blocks and the registry of the branch that the current host follows in a slot.
    pub fn followed_in(&self, slot: u64) -> &Rc<Scenario> {
        let is_apart = |_: &_| self.scenario.is_on_losing_branch(self.machines[host()].name, slot);
        self.losing_branch.as_ref().filter(is_apart).unwrap_or(&self.scenario)
    }

    /// The same now.
    pub fn followed(&self) -> &Scenario {
        self.followed_in(now_slot())
    }

    /// Whether the current host has this fault now.
    pub fn suffers(&self, fault: Fault) -> bool {
        self.incidents_at(now_ms()).any(|incident| incident.fault == fault)
    }

    /// Whether the current host's beacon node answers nothing now.
    pub fn is_beacon_down(&self) -> bool {
        self.incidents_at(now_ms()).any(|one| one.fault.is_beacon_down())
    }

    /// The current host's time, in microseconds since 1970.
    pub fn wall_clock(&self) -> u64 {
        let mut time = self.machines[host()].clock_start + now();
        for incident in self.incidents_at(now_ms()) {
            if let Fault::Clock { jump_ms, drift_ppm } = incident.fault {
                let since = (now() - incident.ms.start * 1_000).cast_signed();
                time = time.saturating_add_signed(jump_ms * 1_000 + since * drift_ppm / 1_000_000);
            } else if let Fault::ClockStep { jump_ms, .. } = incident.fault {
                time = time.saturating_add_signed(jump_ms * 1_000);
            }
        }
        time
    }

    /// True time, in microseconds since 1970.
    pub fn true_clock(&self) -> u64 {
        self.rules.slot_start_millis(self.scenario.slot(0)) * 1_000 + now()
    }
}

pub fn now_ms() -> u64 {
    now() / 1_000
}

/// The slot of the history, by true time.
pub fn now_slot() -> u64 {
    now_ms() / SLOT_MS
}
