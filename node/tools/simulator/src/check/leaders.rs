//! What skipping silent leaders gains, and what it must not cost. The yardstick is the same history with operators that wait for every round,
//! as the other clients do.

use std::collections::BTreeMap;
use std::ops::Range;

use anyhow::{Result, bail, ensure};

use crate::history;
use crate::injection::Injection;
use crate::scenario::{
    Activation, Chain, Choice, Client, Conduct, Duty, Fault, Incident, Kind, Links, SIZES, SLOT_MS, Scenario,
    Settings, Setup, Spread, Traitor,
};

const HOP_MS: u64 = 100;
/// What the clocks, disks and beacon nodes of two histories differ by at most.
const JITTER_MS: u64 = 90;
/// By this slot an operator that never spoke counts as silent, and in a committee of four its vote was skipped once.
const JUDGED: u64 = 17;
const KINDS: [Kind; 3] = [Kind::SyncMessage, Kind::Block, Kind::Contribution];

/// How long after the start of its slot each kind of duty was on the chain.
type Times = BTreeMap<Kind, u64>;

/// A vote in every slot, and a block in the judged one.
pub(super) fn scenario(size: u64, gloas: Activation) -> Scenario {
    Scenario {
        noise: 0,
        size,
        epoch: 99,
        boole: Activation::Never,
        gloas,
        links: Links { latency_ms: HOP_MS, spread: Spread::Constant, loss_percent: 0, lossy_until: 0 },
        chain: Chain::default(),
        head_ms: 2_000,
        options: vec![Choice::SyncCommittee],
        duties: vec![Duty { slot: JUDGED, validator: 1, kind: Kind::Block }],
        traitors: Vec::new(),
        incidents: Vec::new(),
        registry: Vec::new(),
        lost_registry: Vec::new(),
        beacon_nodes: Vec::new(),
        neighbour: None,
        second_signer: None,
        settings: Vec::new(),
        setups: Vec::new(),
        publishers: Vec::new(),
        reorg: None,
        new_recipient: None,
    }
}

/// Who leads these rounds of the judged slot.
fn leaders(scenario: &Scenario, rounds: Range<u64>) -> Vec<u64> {
    rounds.map(|round| (scenario.slot(JUDGED).get() + round - 1) % scenario.size + 1).collect()
}

fn with_dead(size: u64, gloas: Activation, dead: u64) -> Scenario {
    let scenario = scenario(size, gloas);
    let silent = |operator| Traitor { operator, conduct: Conduct::Silent };
    Scenario { traitors: leaders(&scenario, 1..dead + 1).into_iter().map(silent).collect(), ..scenario }
}

fn times(scenario: &Scenario, skipping: &[u64]) -> Result<Times> {
    let operators = (1..=scenario.size).filter(|operator| !skipping.contains(operator)).collect();
    let settings = vec![Settings { operators, waits_for_leaders: true, ..Settings::default() }];
    let scenario = Scenario { settings, ..scenario.clone() };
    scenario.validate()?;
    let history = history::run(&scenario, Injection::NONE);
    if let Some(violation) = history.violation {
        bail!("{violation} in {}", serde_json::to_string(&scenario)?);
    }
    let of_slot = history.on_chain.into_iter().filter(|((.., slot), _)| *slot == scenario.slot(JUDGED));
    let judged = of_slot.filter(|((kind, ..), _)| KINDS.contains(kind));
    Ok(judged.map(|((kind, ..), ms)| (kind, ms.saturating_sub(JUDGED * SLOT_MS))).collect())
}

/// With one dead leader: f + 1 operators that skip gain; for a block in a committee of four, if the next leader is among them. Fewer change nothing.
pub fn gains() -> Result<()> {
    for (size, gloas) in SIZES.into_iter().zip([Activation::Never, Activation::Before].into_iter().cycle()) {
        let (dead, enough) = (with_dead(size, gloas, 1), size / 3 + 1);
        let (healthy, waited) = (times(&scenario(size, gloas), &[])?, times(&dead, &[])?);
        ensure!(waited.len() == KINDS.len(), "{size} operators that wait complete only {waited:?}");
        let but_blocks = &[Kind::SyncMessage, Kind::Contribution][..];
        let all = if size == 4 { &KINDS[..] } else { but_blocks };
        let cases =
            [(2..size + 1, all), (2..2 + enough, all), (3..3 + enough, but_blocks), (2..1 + enough, &[][..])];
        for (rounds, gaining) in cases {
            let skipped = times(&dead, &leaders(&dead, rounds.clone()))?;
            for kind in KINDS {
                // The next leader asks, the others who skip follow it, and the rest follow them.
                let expected = if gaining.contains(&kind) {
                    0..healthy[&kind] + 3 * HOP_MS + JITTER_MS
                } else {
                    waited[&kind] - HOP_MS - JITTER_MS..waited[&kind] + JITTER_MS
                };
                ensure!(
                    skipped.get(&kind).is_some_and(|ms| expected.contains(ms)),
                    "{size} operators, the leaders of rounds {rounds:?} skip: {kind:?} not within {expected:?} ms: {skipped:?}"
                );
            }
        }
    }
    for gloas in [Activation::Never, Activation::Before] {
        let two = with_dead(7, gloas, 2);
        let (waited, skipped) = (times(&two, &[])?, times(&two, &leaders(&two, 1..8))?);
        ensure!(
            skipped
                .get(&Kind::SyncMessage)
                .is_some_and(|ms| ms + 1_000 < waited[&Kind::SyncMessage] + JITTER_MS),
            "two dead leaders in a row: {skipped:?} against {waited:?}"
        );
    }
    Ok(())
}

/// A leader is heard again at any moment around its slot, by all or by some, beside a liar or not.
pub fn wrong_suspicion() -> Result<()> {
    let sound = scenario(4, Activation::Never);
    let all = leaders(&sound, 1..5);
    let liars = [Conduct::Silent, Conduct::WrongJustification, Conduct::TwoVotes];
    let back = |ms: u64, fault| Incident { fault, operators: vec![all[0]], ms: 1..JUDGED * SLOT_MS + ms };
    for ms in [0, 150, 300, 450, 900, 2_000, 2_150, 2_300, 5_000] {
        for (place, skipping) in [&all[..], &all[1..2], &all[1..3], &all[2..]].into_iter().enumerate() {
            let mut incidents = vec![back(ms, Fault::Stall)];
            // The liar shows itself no sooner than the leader is back, or nobody would have been suspected.
            let conduct = liars[(place + usize::try_from(ms / 150)?) % liars.len()];
            let liar = Traitor { operator: all[2 + place % 2], conduct };
            let traitors = if conduct == Conduct::Silent {
                let ms = JUDGED * SLOT_MS - 1..(JUDGED + 2) * SLOT_MS;
                incidents.push(Incident { fault: Fault::Mute, operators: vec![liar.operator], ms });
                Vec::new()
            } else {
                vec![liar]
            };
            let scenario = Scenario { incidents, traitors, ..sound.clone() };
            let (waited, skipped) = (times(&scenario, &[])?, times(&scenario, skipping)?);
            ensure!(
                waited.keys().all(|kind| skipped.contains_key(kind)),
                "back after {ms} ms, {skipping:?} skip, {liar:?}: {skipped:?} against {waited:?}"
            );
        }
    }
    Ok(())
}

/// An operator of another client is late with its block, and must not find that a fast one has left the last round already.
pub fn late_peer() -> Result<()> {
    let start = JUDGED * SLOT_MS;
    let incident = |fault, operator, ms| Incident { fault, operators: vec![operator], ms };
    // The silent leader wakes to add its round change to that of the only operator that skips.
    let sound = scenario(4, Activation::Never);
    let four = leaders(&sound, 1..5);
    let incidents = vec![
        incident(Fault::Mute, four[0], 1..start),
        incident(Fault::Stall, four[0], start..start + 200),
        incident(Fault::Mute, four[0], start + 200..start + 2 * SLOT_MS),
        incident(Fault::Frozen, four[3], start + 50..start + 2_000),
    ];
    let traitors = vec![Traitor { operator: four[0], conduct: Conduct::Flood }];
    let lying = Scenario { incidents, traitors, ..sound };
    // A second operator has just gone down, so the fast and the late one are both needed.
    let dead = with_dead(7, Activation::Never, 1);
    let seven = leaders(&dead, 1..8);
    let incidents = vec![
        incident(Fault::Mute, seven[5], start - SLOT_MS..start + 2 * SLOT_MS),
        incident(Fault::Frozen, seven[6], start + 50..start + 2_000),
    ];
    for (scenario, skipping) in [(lying, &four[1..2]), (Scenario { incidents, ..dead }, &seven[1..4])] {
        let (waited, skipped) = (times(&scenario, &[])?, times(&scenario, skipping)?);
        ensure!(
            waited.contains_key(&Kind::Block) && skipped.contains_key(&Kind::Block),
            "{} operators: {skipped:?} against {waited:?}",
            scenario.size
        );
    }
    Ok(())
}

/// The leader is slower than a round, and the next one is dead. Capstan stays whatever its setting, so the yardstick is the Go node.
pub fn slow_leader() -> Result<()> {
    let sound = scenario(4, Activation::Never);
    let (all, start) = (leaders(&sound, 1..5), JUDGED * SLOT_MS);
    let slow = Incident { fault: Fault::Frozen, operators: vec![all[0]], ms: start + 50..start + 2_200 };
    let traitors = vec![Traitor { operator: all[1], conduct: Conduct::Silent }];
    let scenario = Scenario { incidents: vec![slow], traitors, ..sound };
    let go = |operator| Setup { operator, client: Client::Go, ..Setup::default() };
    let others = Scenario { setups: all.iter().copied().map(go).collect(), ..scenario.clone() };
    let (waited, stayed) = (times(&others, &[])?, times(&scenario, &all)?);
    ensure!(
        stayed.contains_key(&Kind::Block) && !waited.contains_key(&Kind::Block),
        "{stayed:?} against {waited:?}"
    );
    Ok(())
}

/// One slot of messages is enough, and a node that was cut off itself suspects nobody.
pub fn leads_again() -> Result<()> {
    let sound = scenario(4, Activation::Never);
    let (all, healthy) = (leaders(&sound, 1..5), times(&sound, &[])?);
    let until = |slot| 1..slot * SLOT_MS - 1_000;
    let cases = [
        Incident { fault: Fault::Mute, operators: vec![all[0]], ms: until(JUDGED - 1) },
        Incident { fault: Fault::Partition, operators: all[1..3].into(), ms: until(JUDGED) },
    ];
    for incident in cases {
        let now = times(&Scenario { incidents: vec![incident.clone()], ..sound.clone() }, &all)?;
        let is_as_ever = |kind| now.get(kind).is_some_and(|ms| *ms < healthy[kind] + JITTER_MS);
        ensure!(KINDS.iter().all(is_as_ever), "after {incident:?}: {now:?} against {healthy:?}");
    }
    Ok(())
}

/// The next leader's beacon node is late: it must not propose the head of the slot before.
pub fn waits_for_its_head() -> Result<()> {
    let dead = with_dead(4, Activation::Never, 1);
    let ms = JUDGED * SLOT_MS + 1_500..JUDGED * SLOT_MS + 4_500;
    let failing = Incident { fault: Fault::BeaconFailing, operators: leaders(&dead, 2..3), ms };
    let skipped = times(&Scenario { incidents: vec![failing], ..dead.clone() }, &leaders(&dead, 1..5))?;
    ensure!(
        skipped.get(&Kind::SyncMessage).is_some_and(|ms| (4_500..7_000).contains(ms)),
        "voted before the beacon node answered, or not at all: {skipped:?}"
    );
    Ok(())
}
