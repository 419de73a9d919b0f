//! Committees whose operators have different settings for builders. One with a gas limit of its own signs it at once, as the other clients do.

use std::collections::BTreeSet;
use std::ops::Range;

use anyhow::{Result, bail, ensure};

use crate::history;
use crate::injection::Injection;
use crate::product::operator::DEFAULT_GAS_LIMIT;
use crate::scenario::{
    Activation, Chain, Duty, Fault, Incident, Kind, Links, Scenario, Settings, Spread, VALIDATORS,
};
use crate::world::builders::Heard;

const NOISES: u64 = 5;
/// No node has it in a list.
const UNUSUAL: u64 = 47_300_000;

/// Without Gloas the three validators register in slots 4, 5 and 6. With it their preferences begin in slot 1, for blocks in slots 6, 7 and 8.
fn scenario(gloas: Activation, size: u64, settings: Vec<Settings>, incidents: Vec<Incident>) -> Scenario {
    let block = |validator| Duty { slot: 6 + validator, validator, kind: Kind::Block };
    Scenario {
        noise: 0,
        size,
        epoch: 99,
        boole: Activation::Never,
        gloas,
        links: Links { latency_ms: 200, spread: Spread::Uniform, loss_percent: 0, lossy_until: 0 },
        chain: Chain::default(),
        head_ms: 500,
        options: Vec::new(),
        duties: (0..VALIDATORS).map(block).collect(),
        traitors: Vec::new(),
        incidents,
        registry: Vec::new(),
        lost_registry: Vec::new(),
        beacon_nodes: Vec::new(),
        neighbour: None,
        second_signer: None,
        settings,
        setups: Vec::new(),
        publishers: Vec::new(),
        reorg: None,
        new_recipient: None,
    }
}

fn set(operators: &[u64], gas_limit: u64) -> Settings {
    Settings { operators: operators.into(), gas_limit: Some(gas_limit), ..Settings::default() }
}

fn incident(fault: Fault, operators: &[u64], ms: Range<u64>) -> Incident {
    Incident { fault, operators: operators.into(), ms }
}

fn judge(name: &str, scenario: &Scenario, is_right: impl Fn(&Heard) -> bool) -> Result<()> {
    scenario.validate()?;
    for noise in 0..NOISES {
        let history = history::run(&Scenario { noise, ..scenario.clone() }, Injection::NONE);
        if let Some(violation) = history.violation {
            bail!("{name}, noise {noise}: {violation}");
        }
        ensure!(
            is_right(&history.builders),
            "{name}, Gloas {:?}, noise {noise}: {:?}",
            scenario.gloas,
            history.builders
        );
    }
    Ok(())
}

/// Exactly these validators have reached a quorum, on this gas limit alone.
fn agreed(validators: Range<u64>, gas_limit: u64) -> impl Fn(&Heard) -> bool {
    move |heard| {
        heard.gas_limits == validators.clone().map(|one| (one, BTreeSet::from([gas_limit]))).collect()
    }
}

pub fn gas_limits() -> Result<()> {
    let all = 0..VALIDATORS;
    let registering = |size, settings| scenario(Activation::Never, size, settings, Vec::new());
    let cases = [
        ("nobody has one", 4, vec![], DEFAULT_GAS_LIMIT),
        ("two follow two", 4, vec![set(&[3, 4], 60_000_000)], 60_000_000),
        ("an unusual one", 4, vec![set(&[3, 4], UNUSUAL)], UNUSUAL),
        ("one cannot choose", 4, vec![set(&[4], UNUSUAL)], DEFAULT_GAS_LIMIT),
        ("two of seven cannot", 7, vec![set(&[6, 7], UNUSUAL)], DEFAULT_GAS_LIMIT),
        ("four follow three", 7, vec![set(&[5, 6, 7], UNUSUAL)], UNUSUAL),
    ];
    for (name, size, settings, gas_limit) in cases {
        judge(name, &registering(size, settings), agreed(all.clone(), gas_limit))?;
    }
    let split = vec![set(&[1, 2], DEFAULT_GAS_LIMIT), set(&[3, 4], UNUSUAL)];
    judge("a setting follows nobody", &registering(4, split.clone()), agreed(0..0, 0))?;
    let in_gloas = scenario(Activation::Before, 4, split, Vec::new());
    judge("and does not reach preferences", &in_gloas, agreed(all.clone(), DEFAULT_GAS_LIMIT))?;

    let with = |incidents| scenario(Activation::Never, 4, vec![set(&[3, 4], UNUSUAL)], incidents);
    let restart = incident(Fault::Crash { events: 0 }, &[1, 2], 52_000..53_000);
    judge("a restart between two registrations", &with(vec![restart]), agreed(all, UNUSUAL))?;
    let late = |ms| incident(Fault::Stall, &[3, 4], ms);
    let twice = with(vec![late(47_000..56_000), late(59_000..69_000)]);
    judge("late operators cost one registration", &twice, agreed(1..VALIDATORS, UNUSUAL))
}

/// A builder is asked by those who have it, if they are a quorum. The blocks are made either way, which the history itself requires.
pub fn direct_builders() -> Result<()> {
    let have = |operators: &[u64], names: &[&str]| Settings {
        operators: operators.into(),
        builders: names.iter().map(|name| (*name).to_owned()).collect(),
        ..Settings::default()
    };
    let settings =
        vec![have(&[1, 2], &["all", "three", "two"]), have(&[3], &["three", "all"]), have(&[4], &["all"])];
    let by = |operators: Range<u64>, name: &'static str| {
        operators.map(move |operator| (operator, name.to_owned()))
    };
    let expected: BTreeSet<_> = by(1..5, "all").chain(by(1..4, "three")).collect();
    judge("different lists", &scenario(Activation::Before, 4, settings.clone(), Vec::new()), |heard| {
        heard.told == expected && heard.asked == expected && heard.gas_limits.len() as u64 == VALIDATORS
    })?;
    judge("before Gloas", &scenario(Activation::Never, 4, settings, Vec::new()), |heard| {
        heard.told.is_empty() && heard.asked.is_empty()
    })
}
