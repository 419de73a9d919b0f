//! Starts and kills the node of the current host, wired as `app` wires it.

use std::rc::Rc;
use std::sync::Arc;

use tokio::sync::{broadcast, mpsc, watch};
use types::OperatorId;

use super::contract::Follower;
use super::{gossip, now_slot, with};
use crate::doubles::beacon::BeaconNodes;
use crate::doubles::crypto::rsa::OperatorPrivateKey;
use crate::doubles::network::{EVENT_QUEUE, NetworkEvent, NetworkHandle};
use crate::doubles::store::HistoryDb;
use crate::executor::{self, host};
use crate::product::operator::{
    Conductor, CryptoPool, Identity, Ledger, Parts, Proposals, Safety, SecondCopy,
};
use crate::product::vault::{HistoryBackup, Vault};
use crate::scenario::{Choice, Conduct, Fault, Incident};

pub struct Process {
    pub conductor: Conductor,
    pub ledger: Arc<Ledger>,
    pub second_copy: watch::Receiver<Option<SecondCopy>>,
    pub inbox: mpsc::Sender<NetworkEvent>,
}

/// Sets the times at which each host starts and is killed.
pub fn schedule() {
    with(|world| {
        for (host, machine) in world.machines.iter().enumerate() {
            executor::at(0, host, start);
            if machine.conduct == Some(Conduct::Replay) {
                executor::at(0, host, gossip::replay_harmful);
            }
            for incident in
                world.scenario.incidents.iter().filter(|one| one.operators.contains(&machine.operator))
            {
                schedule_incident(host, incident);
            }
        }
    });
}

fn schedule_incident(host: executor::Host, Incident { fault, ms, .. }: &Incident) {
    let (from, until) = (ms.start * 1_000, ms.end * 1_000);
    if let Fault::Crash { events } = *fault {
        executor::at(from, host, move || with(|world| world.here().events_left = Some(events)));
    } else if *fault == Fault::Restore {
        executor::at(from, host, || {
            kill();
            with(|world| {
                world.here().disk.restore();
                world.here().registry_slot = 0;
                world.here().awaits_restore = true;
            });
        });
    } else if *fault == Fault::DiskFailing {
        executor::at(until, host, kill);
    } else if *fault != Fault::PowerCut {
        return;
    }
    executor::at(until, host, start);
}

/// Starts the node unless it runs. While its disk fails or its clock is in doubt, it tries again every second.
pub fn start() {
    let is_down = with(|world| {
        world.here().events_left = None;
        world.here().process.is_none()
    });
    if is_down {
        tracing::info!("node started");
        match wire() {
            Some(process) => with(|world| world.here().process = Some(process)),
            None => {
                kill();
                executor::at(executor::now() + 1_000_000, host(), start);
            }
        }
    }
}

fn wire() -> Option<Process> {
    let (scenario, rules) = with(|world| (Rc::clone(&world.scenario), Arc::clone(&world.rules)));
    let (operator, log) = with(|world| (world.operator(), world.here().journal.clone()));
    if with(|world| world.here().awaits_restore) {
        HistoryBackup::of(&HistoryDb).ok()?.restore(&HistoryDb).ok()?;
        with(|world| {
            world.here().awaits_restore = false;
            world.note_lost_records();
            world.consensus.forget(world.operator(), world.scenario.slot(now_slot()));
        });
    }
    let vault = Arc::new(Vault::open(HistoryDb, Arc::clone(&rules)).ok()?);
    let follower = Follower::open(&vault).ok()?;
    let (inbox, events) = mpsc::channel(EVENT_QUEUE);
    // At the start of the history the nodes are taken to have been at work for long.
    let second_copy = scenario.has(Choice::SecondCopySearch) && executor::now() > 0;
    let conductor = Conductor::start(Parts {
        rules,
        identity: Identity::new(OperatorId(operator), Arc::new(OperatorPrivateKey(operator))),
        pool: CryptoPool::start().ok()?,
        beacon: BeaconNodes::new(),
        vault,
        network: NetworkHandle::new(),
        events,
        stranger: None,
        directories: follower.directories.subscribe(),
        registry: follower.status.subscribe(),
        log,
        safety: Safety { doppelganger: false, second_copy, registry_max_age: None },
        proposals: Proposals::default(),
        exits: follower.exits.subscribe(),
        recipient_changes: broadcast::channel(1).1,
    })
    .ok()?;
    executor::spawn(follower.run());
    Some(Process {
        ledger: Arc::clone(&conductor.overview().ledger),
        second_copy: conductor.second_copy(),
        conductor,
        inbox,
    })
}

/// Ends the node at once. Its signing history, its journal and its place in the registry remain.
pub fn kill() {
    tracing::info!("node killed");
    executor::kill(host(), with(|world| world.here().process.take()));
    with(|world| {
        world.gossip.forget(host());
        let machine = world.here();
        machine.events_left = None;
        machine.topics.clear();
        machine.peer_memory = Default::default();
        machine.disk.recover();
        if machine.conduct == Some(Conduct::LyingDisk) {
            machine.disk.restore();
        }
    });
}
