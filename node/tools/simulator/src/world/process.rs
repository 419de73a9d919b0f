//! Starts and kills the node of the current host, wired as `daemon` wires it.

use std::rc::Rc;
use std::sync::Arc;

use futures::FutureExt;
use tokio::sync::{mpsc, watch};
use types::OperatorId;

use super::contract::Follower;
use super::disk::{Disk, Owner};
use super::group::Member;
use super::signer::{Client, Signer};
use super::{World, gossip, second_signer, with};
use crate::doubles::beacon::BeaconNodes;
use crate::doubles::crypto::rsa::OperatorPrivateKey;
use crate::doubles::network::{EVENT_QUEUE, NetworkEvent, NetworkHandle};
use crate::doubles::store::HistoryDb;
use crate::executor::{self, host};
use crate::invariants::{Invariant, violate};
use crate::product::operator::{
    BeaconTimes, CryptoPool, DuplicateInstance, JustifiedEpoch, Ledger, OperatorIdentity, OperatorInputs,
    OperatorKey, OperatorService, Overview, SafetyConfig, ShareLoader, SlotClock,
};
use crate::product::takeover::Takeover;
use crate::product::vault::{HistoryBackup, Vault};
use crate::scenario::{self, Choice, Conduct, Fault, Incident};

pub struct Process {
    pub conductor: OperatorService,
    pub ledger: Arc<Ledger>,
    pub duplicate_instance: watch::Receiver<Option<DuplicateInstance>>,
    pub inbox: mpsc::Sender<NetworkEvent>,
    pub remote_signer: Option<Arc<Client>>,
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
                world.scenario.incidents.iter().filter(|one| one.operators.contains(&machine.name))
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
                world.here().registry_slot = Some(0);
                world.here().awaits_restore = true;
            });
        });
    } else if *fault == Fault::Rebuild {
        executor::at(from, host, drop_registry);
    } else if *fault == Fault::Reinstall {
        executor::at(from, host, reinstall);
    } else if let Fault::Checkpoint { was_away, .. } = *fault {
        executor::at(from, host, if was_away { drop_registry } else { reinstall });
        return executor::at(from + 1_000_000, host, start);
    } else if matches!(fault, Fault::ClockStep { jump_ms, .. } if *jump_ms > 0) {
        return executor::at(until, host, || with(World::note_disregarded_records));
    } else if fault.forgets() {
        executor::at(from, host, || with(|world| world.here().memory.forget()));
        if *fault != (Fault::BeaconSwitched { is_noticed: false }) {
            executor::at(until, host, || with(|world| world.here().memory.note_uninformed()));
        }
        return;
    } else if *fault == Fault::Frozen {
        return executor::at(from, host, move || executor::freeze_until(until));
    } else if *fault == Fault::SignerDown {
        return executor::at(from, host, || with(|world| world.signer.iter_mut().for_each(Signer::kill)));
    } else if *fault != Fault::PowerCut {
        return;
    }
    executor::at(until, host, start);
}

fn drop_registry() {
    kill();
    with(|world| world.here().registry_slot = None);
}

fn reinstall() {
    drop_registry();
    with(|world| {
        world.here().disk = Disk::new(&world.scenario);
        world.note_lost_history();
    });
}

/// Starts the node unless it runs, or is not installed. A start that fails ends the process, which its service manager starts again after a second.
pub fn start() {
    let is_down = with(|world| {
        world.here().events_left = None;
        !world.suffers(Fault::Reinstall) && !std::mem::replace(&mut world.here().is_started, true)
    });
    if is_down {
        tracing::info!("node started");
        if wire().is_none() {
            kill();
            executor::at(executor::now() + 1_000_000, host(), start);
        }
    }
}

/// As a failed start, from within a task.
fn exit() {
    with(|world| world.here().events_left = Some(0));
    executor::at(executor::now() + 1_000_000, host(), start);
}

fn wire() -> Option<()> {
    let (scenario, rules) = with(|world| (Rc::clone(&world.scenario), Arc::clone(&world.rules)));
    let (operator, log) = with(|world| (world.operator(), world.here().journal.clone()));
    let history = HistoryDb(Owner::Node);
    if with(|world| world.here().awaits_restore) {
        HistoryBackup::from_db(&history).ok()?.restore(&history).ok()?;
        with(|world| {
            world.here().awaits_restore = false;
            world.note_lost_history();
        });
    }
    let member = with(|world| world.is_equipped_with(Choice::Standby)).then(Arc::<Member>::default);
    let remote_signer =
        with(|world| world.is_equipped_with(Choice::RemoteSigner)).then(Arc::<Client>::default);
    let vault =
        Vault::open_replicated(history, Arc::clone(&rules), member.clone().map(|member| member as _)).ok()?;
    let vault = Arc::new(vault.with_remote_signer(remote_signer.clone().map(|client| client as _)));
    let key = remote_signer
        .clone()
        .map_or_else(|| Arc::new(OperatorPrivateKey(operator)).into(), |client| OperatorKey::Remote(client));
    let (beacon, justified, clock) =
        (BeaconNodes::new(), JustifiedEpoch::default(), SlotClock::new(Arc::clone(&rules)));
    justified.refresh(&beacon).now_or_never().expect("a node that starts has its answer at once");
    let witness = || BeaconTimes::from_status(&with(|world| world.beacon_status()));
    let armer = Arc::new(ShareLoader::new(Arc::clone(&vault), clock.clone(), justified, witness));
    let follower = Follower::open(&vault, Arc::clone(&armer)).ok()?;
    let (inbox, events) = mpsc::channel(EVENT_QUEUE);
    // At the start of the history the nodes are taken to have been at work for long.
    let detect_duplicate_instance = scenario.has(Choice::SecondCopySearch) && executor::now() > 0;
    // The machines of a group have the shared history instead.
    let takes_over = member.is_none() && vault.is_restored().ok()?;
    let parts = OperatorInputs {
        rules,
        identity: OperatorIdentity::new(OperatorId(operator), key)
            .with_lease(member.clone().map(|member| member as _)),
        pool: CryptoPool::start().ok()?,
        beacon: beacon.clone(),
        vault: Arc::clone(&vault),
        network: NetworkHandle::new(),
        events,
        stranger: None,
        directories: follower.directories.subscribe(),
        registry: follower.status.subscribe(),
        log,
        safety: SafetyConfig { doppelganger: false, detect_duplicate_instance, registry_max_age: None },
        proposals: with(|world| world.proposals()),
        skips_silent_leaders: scenario.setup(operator).client == scenario::Client::Capstan
            && with(|world| world.settings().is_none_or(|its| !its.waits_for_leaders)),
        serve_last: tokio::sync::watch::channel(Default::default()).1,
        exits: follower.exits.subscribe(),
        recipient_changes: follower.recipient_changes.subscribe(),
    };
    if takes_over {
        let work = take_over(parts, Arc::clone(&armer), inbox, remote_signer.clone());
        executor::spawn(work.map(|done| done.unwrap_or_else(exit)));
    } else {
        conduct(parts, inbox, remote_signer.clone())?;
    }
    executor::spawn(follower.run());
    if scenario.second_signer.is_some() {
        executor::spawn(second_signer::hear_slashing(Arc::clone(&vault), clock.clone()));
    }
    // Every failure of a simulated disk passes, so nothing may end the process.
    executor::spawn(
        Arc::clone(&armer)
            .run_justified_epoch_loop(beacon)
            .map(|error| violate(Invariant::Liveness, format!("the node gave up: {error}"))),
    );
    if let Some(member) = member {
        executor::spawn(member.elect(vault, armer, clock));
    }
    if let Some(client) = remote_signer {
        executor::spawn(client.maintain());
    }
    Some(())
}

/// Begins the duties.
fn conduct(
    parts: OperatorInputs,
    inbox: mpsc::Sender<NetworkEvent>,
    remote_signer: Option<Arc<Client>>,
) -> Option<Arc<Overview>> {
    let conductor = OperatorService::start(parts).ok()?;
    let (overview, duplicate_instance) = (conductor.overview(), conductor.duplicate_instance());
    let process =
        Process { ledger: Arc::clone(&overview.ledger), duplicate_instance, conductor, inbox, remote_signer };
    with(|world| world.here().process = Some(process));
    Some(overview)
}

/// The same after a restore: once the watermarks are at the present, where they stay until the search for a duplicate instance is over.
async fn take_over(
    parts: OperatorInputs,
    armer: Arc<ShareLoader>,
    inbox: mpsc::Sender<NetworkEvent>,
    remote_signer: Option<Arc<Client>>,
) -> Option<()> {
    // The client hears of blocks while the node waits to be sure of the time.
    let heads = parts.beacon.subscribe();
    let takeover = Takeover::begin(Arc::clone(&parts.vault), armer, &parts.rules).await.ok()?;
    drop(heads);
    let overview = conduct(parts, inbox, remote_signer)?;
    takeover.expect("the history is restored").finish(&overview).await.ok()
}

/// Ends the node at once. Its signing history, its journal and its place in the registry remain.
pub fn kill() {
    tracing::info!("node killed");
    executor::kill(host(), with(|world| world.here().process.take()));
    with(|world| {
        world.gossip.forget(host());
        let machine = world.here();
        (machine.is_started, machine.events_left) = (false, None);
        machine.topics.clear();
        machine.peer_memory = Default::default();
        machine.readiness = Default::default();
        machine.sightings = Default::default();
        machine.heads.clear();
        machine.restored_proposals.clear();
        machine.disk.recover();
        if machine.conduct == Some(Conduct::LyingDisk) {
            machine.disk.restore();
        }
    });
}
