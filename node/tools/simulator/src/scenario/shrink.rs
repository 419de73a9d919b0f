//! Makes a failing scenario smaller, until no single simplification keeps it failing.

use super::{Activation, Client, SIZES, Scenario, Spread};

/// A simplification shifts all later random numbers, so each is tried with several seeds of noise.
const TRIES: u64 = 12;

pub fn shrink(mut scenario: Scenario, fails: impl Fn(&Scenario) -> bool) -> Scenario {
    let failing = |simpler: Scenario| {
        let noises = std::iter::once(simpler.noise).chain(1..TRIES);
        noises.map(|noise| Scenario { noise, ..simpler.clone() }).find(&fails)
    };
    while let Some(smaller) = simplifications(&scenario).into_iter().find_map(failing) {
        scenario = smaller;
    }
    scenario
}

fn simplifications(scenario: &Scenario) -> Vec<Scenario> {
    let mut all = Vec::new();
    let mut offer = |change: &dyn Fn(&mut Scenario)| {
        let mut simpler = scenario.clone();
        change(&mut simpler);
        simpler.forget_absent_machines();
        if simpler != *scenario && simpler.validate().is_ok() {
            all.push(simpler);
        }
    };
    (0..scenario.options.len()).for_each(|at| offer(&|it| _ = it.options.remove(at)));
    for size in SIZES.into_iter().filter(|size| *size < scenario.size) {
        offer(&|it| {
            it.size = size;
            it.traitors.retain(|traitor| traitor.operator <= size);
        });
    }
    (0..scenario.incidents.len()).for_each(|at| offer(&|it| _ = it.incidents.remove(at)));
    (0..scenario.registry.len()).for_each(|at| offer(&|it| _ = it.registry.remove(at)));
    (0..scenario.lost_registry.len()).for_each(|at| offer(&|it| _ = it.lost_registry.remove(at)));
    (0..scenario.traitors.len()).for_each(|at| offer(&|it| _ = it.traitors.remove(at)));
    (0..scenario.duties.len()).for_each(|at| offer(&|it| _ = it.duties.remove(at)));
    for at in 0..scenario.setups.len() {
        offer(&|it| _ = it.setups.remove(at));
        offer(&|it| it.setups[at].client = Client::Capstan);
        offer(&|it| it.setups[at].clock_ms = 0);
        offer(&|it| it.setups[at].building_ms = 0);
        offer(&|it| it.setups[at].builds_locally = false);
    }
    offer(&|it| it.publishers.clear());
    for at in 0..scenario.publishers.len() {
        offer(&|it| _ = it.publishers.remove(at));
        offer(&|it| it.publishers[at].outage = None);
        offer(&|it| it.publishers[at].gossip_ms = 0);
    }
    offer(&|it| it.reorg = None);
    offer(&|it| it.new_recipient = None);
    offer(&|it| it.chain.follow_distance = 0);
    offer(&|it| it.chain.skipped = 0);
    offer(&|it| it.chain.empty = 0..0);
    offer(&|it| it.chain.split = None);
    offer(&|it| it.chain.unjustified = 0..0);
    offer(&|it| it.links.loss_percent = 0);
    offer(&|it| it.links.latency_ms = 0);
    offer(&|it| it.links.spread = Spread::Constant);
    offer(&|it| it.boole = Activation::Never);
    offer(&|it| it.gloas = Activation::Never);
    for (at, incident) in scenario.incidents.iter().enumerate() {
        (0..incident.operators.len()).for_each(|one| offer(&|it| _ = it.incidents[at].operators.remove(one)));
        offer(&|it| it.incidents[at].ms.end = incident.ms.start.midpoint(incident.ms.end));
    }
    all
}
