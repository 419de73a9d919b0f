//! Everything around the operators in one history: their machines, the network, the beacon chain and the contract.
//!
//! A thread has one world. No task of the product runs while it is borrowed.

pub mod blocks;
pub mod chain;
pub mod contract;
pub mod disk;
pub mod gossip;
pub mod process;
mod sectors;
pub mod submissions;
pub mod traitors;

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::hash::DefaultHasher;
use std::rc::Rc;
use std::sync::Arc;

use network::Topic;
use types::{ChainRules, Slot};

use crate::doubles::journal::DutyLog;
use crate::executor::{draw, host, now};
use crate::invariants::exemption::Exemption;
use crate::invariants::{consensus, repetition, second_copy, slashing};
use crate::scenario::{Conduct, Fault, Kind, SLOT_MS, Scenario};

/// Clocks without an incident are so far apart at most, in microseconds.
const CLOCK_SPREAD: u64 = 30_000;

thread_local! {
    pub static WORLD: RefCell<Option<World>> = const { RefCell::new(None) };
}

pub fn with<T>(work: impl FnOnce(&mut World) -> T) -> T {
    WORLD.with_borrow_mut(|world| work(world.as_mut().expect("a history is running")))
}

pub struct World {
    pub scenario: Rc<Scenario>,
    pub rules: Arc<ChainRules>,
    pub machines: Vec<Machine>,
    pub gossip: gossip::Gossip,
    /// The kind, validator and slot of each object that an honest operator submitted.
    pub on_chain: BTreeSet<(Kind, u64, Slot)>,
    pub consensus: consensus::Transcript,
    pub signatures: slashing::Signatures,
    /// What was excused because a node had lost its record of a future slot.
    pub exemptions: BTreeSet<Exemption>,
    /// Takes in every event, message and submission, but no bytes of signatures.
    pub trace: DefaultHasher,
}

/// One host.
pub struct Machine {
    pub operator: u64,
    /// `None` if it is honest.
    pub conduct: Option<Conduct>,
    pub process: Option<process::Process>,
    /// Events until it is killed.
    pub events_left: Option<u64>,
    pub topics: Vec<Topic>,
    pub peer_memory: repetition::PeerMemory,
    pub spoken: second_copy::Spoken,
    pub disk: disk::Disk,
    journal: DutyLog,
    /// The slot of the last block of the contract that it applied.
    registry_slot: u64,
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
        let machine = |operator| Machine {
            operator,
            conduct: scenario.conduct(operator),
            process: None,
            events_left: None,
            topics: Vec::new(),
            peer_memory: repetition::PeerMemory::default(),
            spoken: second_copy::Spoken::default(),
            disk: disk::Disk::new(scenario),
            journal: DutyLog::default(),
            registry_slot: 0,
            awaits_restore: false,
            clock_start: rules.slot_start_millis(scenario.slot(0)) * 1_000 + draw(CLOCK_SPREAD),
        };
        Self {
            scenario: Rc::new(scenario.clone()),
            machines: scenario.operators().chain(twins).map(machine).collect(),
            rules,
            gossip: gossip::Gossip::default(),
            on_chain: BTreeSet::new(),
            consensus: consensus::Transcript::default(),
            signatures: slashing::Signatures::default(),
            exemptions: BTreeSet::new(),
            trace: DefaultHasher::new(),
        }
    }

    /// The host whose event is running.
    pub fn here(&mut self) -> &mut Machine {
        &mut self.machines[host()]
    }

    pub fn operator(&self) -> u64 {
        self.machines[host()].operator
    }

    /// Whether the current host has this fault now.
    pub fn suffers(&self, fault: Fault) -> bool {
        self.scenario.incidents.iter().any(|one| one.fault == fault && one.hits(self.operator(), now_ms()))
    }

    /// The current host's time, in microseconds since 1970.
    pub fn wall_clock(&self) -> u64 {
        let mut time = self.machines[host()].clock_start + now();
        for incident in &self.scenario.incidents {
            if let Fault::Clock { jump_ms, drift_ppm } = incident.fault
                && incident.hits(self.operator(), now_ms())
            {
                let since = (now() - incident.ms.start * 1_000).cast_signed();
                time = time.saturating_add_signed(jump_ms * 1_000 + since * drift_ppm / 1_000_000);
            }
        }
        time
    }
}

pub fn now_ms() -> u64 {
    now() / 1_000
}

/// The slot of the history, by true time.
pub fn now_slot() -> u64 {
    now_ms() / SLOT_MS
}
