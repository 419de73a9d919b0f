//! Runs one scenario, with the invariants checked after every event.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::hash::{Hash, Hasher};
use std::panic::{self, AssertUnwindSafe};

use futures::FutureExt;

use crate::executor::{self, host, now};
use crate::injection::{CLIENTS, INJECTION, Injection};
use crate::invariants::{
    Invariant, VIOLATION, Violation, blocks, ledger, liveness, payloads, readiness, require, second_signer,
    violate,
};
use crate::keys;
use crate::report::Totals;
use crate::scenario::{Choice, SLOT_MS, SLOTS_PER_EPOCH, Scenario};
use crate::world::{self, WORLD, World, process};

/// A history with more events than this for each slot and host has a task that spins.
const MAX_EVENTS: u64 = 20_000;
/// 70 minutes: a traitor can hold the repetition of an exit back for an hour, and the next exit follows five minutes later.
const EXIT_SLOTS: u64 = 350;

thread_local! {
    static IS_RUNNING: Cell<bool> = const { Cell::new(false) };
}

pub struct History {
    pub violation: Option<Violation>,
    pub totals: Totals,
    pub builders: world::builders::Heard,
    pub on_chain: world::OnChain,
    pub results: world::results::Results,
    pub other_sources: Vec<i64>,
    /// The slots of blocks whose payload did not follow in time.
    pub lost_payloads: Vec<u64>,
    pub ill_requests: BTreeMap<&'static str, u64>,
}

/// Makes a panic within a history a violation, also one that the product catches.
pub fn record_panics() {
    let usual = panic::take_hook();
    panic::set_hook(Box::new(move |panic| {
        if IS_RUNNING.get() {
            violate(Invariant::NoPanic, panic.to_string());
        } else {
            usual(panic);
        }
    }));
}

pub fn run(scenario: &Scenario, injection: Injection) -> History {
    executor::reset(scenario.noise);
    keys::REAL.set(scenario.has(Choice::RealCryptography));
    INJECTION.set(injection);
    WORLD.set(Some(World::new(scenario)));
    let hosts = world::with(|world| world.machines.len());
    CLIENTS.set(world::with(|world| {
        world.machines.iter().map(|it| scenario.setup(it.operator).client).collect()
    }));
    let (slots, mut events) = (scenario.slots(), 0);
    IS_RUNNING.set(true);
    let _recorded = panic::catch_unwind(AssertUnwindSafe(|| {
        process::schedule();
        for slot in 0..slots {
            let moment = slot * SLOT_MS + readiness::LOOK_MS;
            run_until(moment, hosts, &mut events);
            if VIOLATION.with_borrow(Option::is_some) {
                return;
            }
            let must_be_ready = slot + 1 == slots && scenario.has(Choice::EveryEpoch);
            (0..hosts)
                .for_each(|host| executor::look_at(host, moment * 1_000, || readiness::look(must_be_ready)));
        }
        run_until(slots * SLOT_MS, hosts, &mut events);
        world::with(|world| check_nodes(world));
        for more in (1..=EXIT_SLOTS).take_while(|_| world::with(|world| liveness::awaits_exit(world))) {
            run_until((slots + more) * SLOT_MS, hosts, &mut events);
        }
        world::with(|world| {
            check_nodes(world);
            liveness::check(world);
            payloads::check(world);
            blocks::check(world);
            second_signer::check(world);
        });
    }));
    IS_RUNNING.set(false);
    let totals = world::with(|world| Totals::of(world, events, world.trace.finish()));
    let lost_payloads = world::with(|world| {
        payloads::fates(world).filter(|(_, fate)| !fate.is_on_chain).map(|(slot, _)| slot).collect()
    });
    for host in 0..hosts {
        executor::kill(host, world::with(|world| world.machines[host].process.take()));
    }
    let builders = world::with(|world| std::mem::take(&mut world.builders));
    let on_chain = world::with(|world| std::mem::take(&mut world.on_chain));
    let results = world::with(|world| std::mem::take(&mut world.results));
    let other_sources = world::with(|world| std::mem::take(&mut world.other_sources));
    let ill_requests = world::with(|world| std::mem::take(&mut world.ill_requests));
    WORLD.set(None);
    let violation = VIOLATION.take();
    History { violation, totals, builders, on_chain, results, other_sources, lost_payloads, ill_requests }
}

fn run_until(ms: u64, hosts: usize, events: &mut u64) {
    let most = MAX_EVENTS * ms.div_ceil(SLOT_MS).max(SLOTS_PER_EPOCH) * hosts as u64;
    while VIOLATION.with_borrow(Option::is_none) && executor::step(ms * 1_000) {
        *events += 1;
        require!(*events < most, Invariant::Liveness, "a task spins");
        if world::with(after_event) {
            process::kill();
        } else if world::with(World::check_duplicate_instance) {
            // As its operator would, who finds no other copy.
            process::kill();
            process::start();
        }
    }
}

/// Returns whether the event was its host's last.
fn after_event(world: &mut World) -> bool {
    (now() << 8 | host() as u64).hash(&mut world.trace);
    let machine = world.here();
    if let Some(process) = &machine.process {
        ledger::check_sums(&process.ledger);
    }
    let was_last = machine.events_left == Some(0);
    machine.events_left = machine.events_left.and_then(|left| left.checked_sub(1));
    was_last
}

/// Also before a long wait for exits, in which the ledgers drop their oldest records.
fn check_nodes(world: &World) {
    for machine in world.machines.iter().filter(|machine| machine.conduct.is_none()) {
        let operator = machine.operator;
        let Some(process) = &machine.process else {
            return violate(Invariant::Liveness, format!("operator {operator} did not start again"));
        };
        let ended = process.conductor.wait_for_task_exit().now_or_never();
        require!(ended.is_none(), Invariant::Liveness, "the task {ended:?} of operator {operator} ended");
        ledger::check_records(world, machine, &process.ledger);
    }
}
