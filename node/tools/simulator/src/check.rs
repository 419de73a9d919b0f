//! The bounded set for CI: the tests of the simulator itself, the fixtures, and the first seeds.

mod blocks;
mod builders;
mod checkpoints;
mod exemptions;
mod leaders;
mod overload;
mod payloads;
mod premises;
mod second_signer;

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::rc::Rc;
use std::time::Instant;

use anyhow::{Context, Result, bail, ensure};

use crate::edits::DEFECTS;
use crate::injection::Injection;
use crate::invariants::Invariant;
use crate::invariants::possible::Owed;
use crate::scenario::{Change, Choice, Fault, Kind, Publisher, Reorg, SECOND_SIGNER_SEEDS, Scenario, Setup};
use crate::search::{Search, seeds_with};
use crate::{executor, fixture, history, injection, laws, theory};

const SEEDS: u64 = 1_500;
/// A seed takes seconds for all laws. The slice `laws` has 2,500, and demands that every route is tried.
const LAW_SEEDS: u64 = 20;
/// Each injected defect must be found within so many seeds.
const DEFECT_SEEDS: u64 = 10_000;

/// Harm that another invariant or another safeguard normally stops first: the defects, what they lead to, and the only invariant that is checked.
const COMBINATIONS: [(&[&str], &str, Invariant); 6] = [
    (&["operator-signature-unchecked"], "two decisions", Invariant::Agreement),
    (
        &["speaks-again-after-restart", "works-in-used-slots"],
        "two votes in a round",
        Invariant::NoEquivocation,
    ),
    (
        &["block-mark-not-raised", "speaks-again-after-restart", "works-in-used-slots"],
        "two blocks in a slot",
        Invariant::NoSlashing,
    ),
    (
        &["far-record-honoured", "works-in-invented-slots"],
        "silent after a shared clock step",
        Invariant::Liveness,
    ),
    (
        &["works-beyond-the-horizon", "far-record-honoured", "works-in-invented-slots"],
        "silent after a clock step",
        Invariant::Liveness,
    ),
    (&["arming-by-dates-alone", "wrong-date-believed"], "no share is armed", Invariant::Liveness),
];

/// Words that a scenario must have to show a defect. The search leaves out the other seeds, which saves most of its time.
const NEEDS: [(&str, &[&str]); 54] = [
    ("other-instance-justifies", &["OtherInstance"]),
    ("second-request-outwaits-go-nodes", &["BeaconSwitched", "Silent", r#""Go""#]),
    ("replays-hold-an-exit-back", &["Exit", "Replay", "Partition"]),
    ("vote-not-submitted-again", &["BeaconFailing"]),
    ("exits-repeated-together", &[r#""Exit","slot":5,"validator":0"#]),
    ("old-registry-signs", &["RegistryStalled"]),
    ("move-in-a-split", &["LosingBranch"]),
    ("move-ignores-empty-slots", &["LosingBranch"]),
    ("move-ignores-the-source", &["BeaconSplit", r#""from":5"#]),
    ("works-in-used-slots", &["drift_ppm"]),
    ("speaks-again-after-restart", &["drift_ppm"]),
    ("floor-by-a-slow-clock", &["drift_ppm", "Restore"]),
    ("signs-by-a-fast-clock", &["drift_ppm", "Restore"]),
    ("floor-without-the-next-block", &["drift_ppm", "Restore"]),
    ("age-from-the-cursor", &["EveryEpoch"]),
    ("block-mark-not-raised", &["Block", "drift_ppm"]),
    ("plain-source-stored", &["JustifiedRefused"]),
    ("optimistic-head-signed", &["BeaconMisled"]),
    ("far-record-honoured", &[r#""is_shared":true"#]),
    ("works-in-invented-slots", &[r#""is_shared":true"#]),
    ("floor-by-a-shared-clock", &[r#""is_shared":true,"jump_ms":300000"#]),
    ("missing-data-blamed-on-others", &["DataRefused"]),
    ("works-beyond-the-horizon", &["ClockStep"]),
    ("wrong-date-believed", &["WrongDate"]),
    ("arming-by-dates-alone", &["WrongDate"]),
    ("waiting-share-holds-registry", &["ClockStep"]),
    ("no-recovery", &["DiskFailing"]),
    ("shares-stay-stopped", &["DiskFailing"]),
    ("signer-does-not-recover", &["SignerDiskFailing"]),
    ("unknown-validators-ignored", &["ValidatorsRefused"]),
    ("ready-despite-results", &["DataRefused"]),
    ("refused-exit-not-signed-again", &["Exit", "SignerDown"]),
    ("fence-not-asked", &["Standby"]),
    ("shared-rows-not-merged", &["Standby"]),
    ("unproven-share-signs", &["FormerShares"]),
    ("proof-not-checked", &["FormerShares"]),
    ("proof-of-another-validator-taken", &["OfAnother"]),
    ("copy-of-a-removed-share-signs", &["CopyAndOriginal"]),
    ("lie-outlasts-the-audit", &["CopyAlone"]),
    ("second-registration-signs", &["IgnoredRegistration"]),
    ("deaf-in-the-wait", &["GoNodesStop"]),
    ("early-messages-dropped", &[r#""clock_ms":-"#]),
    ("slot-begun-by-a-fast-clock", &["OldGo"]),
    ("last-round-times-out", &[r#""building_ms":2000"#]),
    ("first-round-left-by-the-timer", &[r#""building_ms":1"#]),
    ("old-parent-signed", &["BeaconStalled"]),
    ("wrong-payee-proposed", &["BeaconSwitched", r#""gloas": "Never""#]),
    ("stranger-in-a-bid-signed", &["PaysStranger"]),
    ("preferences-sent-once", &["BeaconRestart"]),
    ("next-proposers-kept", &["reorg"]),
    ("payload-sent-with-its-block", &["Nimbus", r#""builds_locally":true"#]),
    ("payload-before-the-import", &["Teku", r#""builds_locally":true"#]),
    ("payload-waits-for-a-hung-node", &["Hung", r#""builds_locally":true"#]),
    (
        "payload-left-to-the-leader",
        &[r#""building_ms":1"#, r#""builds_locally":true"#, r#""gloas": "Never""#],
    ),
];

/// Runs the tests whose name has the text `only`.
pub fn all(search: Search, fixtures: &Path, only: &str) -> Result<()> {
    let tests: [(&str, &dyn Fn() -> Result<()>); 26] = [
        ("the same seed gives the same trace", &same_trace),
        ("ready tasks run in every order", &task_orders),
        ("seeds give valid scenarios, and mistakes in a file are refused", &|| validation(fixtures)),
        ("real and ideal signatures give the same trace", &ideal_signatures),
        ("the lower bound matches a case computed on paper", &lower_bound),
        ("a failing scenario shrinks, and fails again from its file", &|| shrinking(search)),
        ("the fixtures pass", &|| fixtures_pass(fixtures)),
        ("an operator that lost its record counts as one of the f", &exemptions::transcripts),
        ("a defect is found beside a lost record", &|| exemptions::defect_beside_a_lost_record(fixtures)),
        ("too many exempt histories fail", &|| exemptions::ceiling_fails(fixtures)),
        ("a pair is counted outside a premise, and there is none within", &|| {
            premises::pairs_are_counted(fixtures)
        }),
        ("a false checkpoint with a bad proof costs that share and no other", &|| {
            checkpoints::lies_cost_only_their_share(fixtures)
        }),
        ("builders are told one gas limit, which no minority chooses", &builders::gas_limits),
        ("direct builders are asked where a quorum has them", &builders::direct_builders),
        ("f + 1 operators that skip a dead leader gain, and fewer lose nothing", &leaders::gains),
        ("a leader that is wrongly skipped costs no duty", &leaders::wrong_suspicion),
        ("skipping a leader loses no block to a late peer", &leaders::late_peer),
        ("a slow leader keeps its round if the next one is dead", &leaders::slow_leader),
        ("a leader that is back leads again", &leaders::leads_again),
        ("the leader after a dead one waits for its own head", &leaders::waits_for_its_head),
        ("blocks are owed and judged as worked out on paper", &blocks::fates),
        ("payloads are owed and judged as worked out on paper", &payloads::fates),
        ("overloaded operators attest late, also through Go nodes", &overload::recovery),
        ("a second signer is not joined, and without the rule it is", &|| {
            second_signer::holds_and_is_needed(search)
        }),
        ("a spare, a neighbour or a partial failure costs no duty, and a spare leads into no split", &|| {
            laws::run(search, 0..LAW_SEEDS, "")
        }),
        ("the first seeds pass, with every kind of duty and few exemptions", &|| first_seeds(search)),
    ];
    let tests: Vec<_> = tests.into_iter().filter(|(name, _)| name.contains(only)).collect();
    ensure!(!tests.is_empty(), "no test has the text of --only in its name");
    let mut failed = 0;
    for (name, test) in &tests {
        match test() {
            Ok(()) => println!("ok: {name}"),
            Err(error) => {
                println!("FAILED: {name}: {error:#}");
                failed += 1;
            }
        }
    }
    println!("{} passed, {failed} failed", tests.len() - failed);
    ensure!(failed == 0, "the check failed");
    Ok(())
}

fn trace(scenario: &Scenario) -> u64 {
    history::run(scenario, Injection::NONE).totals.trace
}

/// On another thread and in another order, so that nothing is carried from one history to the next.
fn same_trace() -> Result<()> {
    let of_seed = |seed| (seed, trace(&Scenario::of_seed(seed)));
    let backwards = std::thread::spawn(move || (0..150).rev().map(of_seed).collect::<BTreeMap<_, _>>());
    let forwards: BTreeMap<_, _> = (0..150).map(of_seed).collect();
    for (seed, trace) in backwards.join().ok().context("a panic")? {
        ensure!(forwards[&seed] == trace, "seed {seed} has two traces");
    }
    ensure!(forwards.values().collect::<BTreeSet<_>>().len() == forwards.len(), "two seeds have one trace");
    Ok(())
}

fn task_orders() -> Result<()> {
    let order = |seed| {
        executor::reset(seed);
        let polled = Rc::new(RefCell::new(Vec::new()));
        for task in 0..4 {
            let polled = Rc::clone(&polled);
            executor::spawn(async move { polled.borrow_mut().push(task) });
        }
        while executor::step(0) {}
        polled.take()
    };
    let orders = (0..500).map(order).collect::<BTreeSet<_>>().len();
    ensure!(orders == 24, "four tasks run in {orders} orders");
    Ok(())
}

fn validation(fixtures: &Path) -> Result<()> {
    for seed in 0..DEFECT_SEEDS {
        Scenario::of_seed(seed).validate().with_context(|| format!("seed {seed}"))?;
    }
    let sound = fixture::read(&fixtures.join("exit-not-repeated.json"))?;
    const REMOVAL: Change = Change { slot: 2, validator: 1, to: None, undone: None };
    type Mistake = fn(&mut Scenario);
    let mistakes: [(Mistake, &str); 14] = [
        (|it| it.incidents[0].operators.push(5), "operators must"),
        (|it| it.incidents[0].operators.clear(), "operators must"),
        (|it| it.links.loss_percent = 101, "loss_percent"),
        (|it| it.duties[0].kind = Kind::Aggregate, "needs an attestation"),
        (|it| it.duties[0].kind = Kind::Registration, "derive"),
        (|it| it.duties.push(it.duties[0]), "twice"),
        (|it| it.registry = vec![Change { validator: 3, ..REMOVAL }], "validator must"),
        (|it| it.registry = vec![Change { undone: Some(2), ..REMOVAL }], "undone must"),
        (|it| it.registry = vec![REMOVAL, Change { slot: 1, ..REMOVAL }], "order"),
        (|it| it.setups = vec![Setup::default()], "each setup"),
        (|it| it.setups = vec![Setup { operator: 1, clock_ms: 501, ..Setup::default() }], "clock_ms"),
        (|it| it.publishers = vec![Publisher::default()], "each publisher"),
        (|it| it.reorg = Some(Reorg { slot: 4, former: None }), "a reorg must"),
        (|it| it.new_recipient = Some(0), "new_recipient"),
    ];
    for (mistake, expected) in mistakes {
        let mut scenario = sound.clone();
        mistake(&mut scenario);
        let parsed = fixture::parse(&fixture::text(&scenario)?);
        ensure!(
            parsed.is_err_and(|error| format!("{error:#}").contains(expected)),
            "no \"{expected}\" for {scenario:?}"
        );
    }
    Ok(())
}

fn ideal_signatures() -> Result<()> {
    for (seed, mut scenario) in
        (0..40).map(|seed| (seed, Scenario::of_seed(seed))).filter(|(_, it)| it.size <= 7)
    {
        scenario.options.retain(|choice| *choice != Choice::RealCryptography);
        let ideal = trace(&scenario);
        scenario.options.push(Choice::RealCryptography);
        ensure!(trace(&scenario) == ideal, "seed {seed} differs");
    }
    Ok(())
}

/// Three honest operators of four need 2 proposals, 6 prepares and 6 commits, and one of them the other two partial signatures.
fn lower_bound() -> Result<()> {
    let (found, expected) = (theory::first_round(3, 3, 0.1), 0.9_f64.powi(14) * (1.0 - 0.19_f64.powi(3)));
    ensure!((found - expected).abs() < 1e-9, "{found} in place of {expected}");
    Ok(())
}

/// This defect needs one duty and one failing disk.
fn shrinking(search: Search) -> Result<()> {
    let search = Search { injection: Injection::of(&["speaks-after-failed-write"]), ..search };
    // Regular votes are no listed duties, so a scenario that has them would shrink to none.
    // A wrong clock may be what moves the write into the failure.
    let is_plain = |it: Scenario| {
        !it.has(Choice::EveryEpoch)
            && it.has_uniform_timing()
            && !it.any_incident(|fault| matches!(fault, Fault::Clock { .. }))
    };
    let listed = (0..DEFECT_SEEDS).filter(|seed| is_plain(Scenario::of_seed(*seed)));
    let (seed, violation) = search.run(listed).violations.pop_first().context("nothing fails")?;
    let small = fixture::parse(&fixture::text(&search.shrink(seed, violation.invariant))?)?;
    ensure!(
        small.duties.len() == 1 && small.incidents.len() == 1 && small.traitors.is_empty(),
        "not minimal: {small:?}"
    );
    ensure!(history::run(&small, search.injection).violation.is_some(), "it does not fail again");
    Ok(())
}

/// Any change of the product shifts the schedule, so each fixture runs with other noise too. One that is named after a defect must fail with it.
fn fixtures_pass(folder: &Path) -> Result<()> {
    for defect in injection::defects()
        .filter(|defect| ["blocks", "payloads", second_signer::RULE].contains(&defect.rule))
    {
        ensure!(folder.join(defect.name).with_extension("json").exists(), "{} has no fixture", defect.name);
    }
    for path in fixture::all(folder)? {
        let scenario = fixture::read(&path)?;
        let failure = |injection| {
            std::iter::once(scenario.noise).chain(0..10).find_map(|noise| {
                Some((noise, history::run(&Scenario { noise, ..scenario.clone() }, injection).violation?))
            })
        };
        if let Some((noise, violation)) = failure(Injection::NONE) {
            bail!("{} with noise {noise}: {violation}", path.display());
        }
        if let Some(defect) = DEFECTS.iter().find(|defect| path.file_stem() == Some(defect.name.as_ref())) {
            ensure!(
                failure(Injection::of(&[defect.name])).is_some(),
                "{} passes with its defect",
                path.display()
            );
        }
    }
    Ok(())
}

pub fn defects(search: Search) -> Result<()> {
    for masked in DEFECTS.iter().filter(|defect| defect.is_masked) {
        // Only the first defect of a combination is shown to be necessary.
        let is_tested = COMBINATIONS.iter().any(|(names, ..)| names[0] == masked.name);
        ensure!(is_tested, "{} is masked, and no combination begins with it", masked.name);
    }
    let mut missed = Vec::new();
    println!("| Defect | Rule | First seed | Invariant |\n|---|---|---|---|");
    let single = injection::defects()
        .filter(|defect| !defect.is_masked && ![laws::RULE, overload::RULE].contains(&defect.rule))
        .map(|defect| (std::slice::from_ref(&defect.name), defect.rule, None));
    let combined = COMBINATIONS.into_iter().map(|(names, rule, invariant)| (names, rule, Some(invariant)));
    for (names, rule, only) in single.chain(combined) {
        let inject = |names| only.into_iter().fold(Injection::of(names), Injection::checking_only);
        let search = Search { injection: inject(names), keep_going: false, ..search };
        let needs = NEEDS.iter().find(|(name, _)| *name == names[0]).map_or(&[][..], |(_, words)| words);
        let first = if rule == second_signer::RULE { SECOND_SIGNER_SEEDS } else { 0 };
        let first_from =
            |seed| search.run(seeds_with(seed..first + DEFECT_SEEDS, needs)).violations.pop_first();
        let mut found = first_from(first);
        // A seed that fails without the first defect too does not show that defect.
        while let Some((seed, _)) = found
            && history::run(&Scenario::of_seed(seed), inject(&names[1..])).violation.is_some()
        {
            ensure!(names.len() > 1, "seed {seed} fails without {} too", names[0]);
            found = first_from(seed + 1);
        }
        let Some((seed, violation)) = found else {
            missed.push(names);
            continue;
        };
        let alone = if only.is_some() { ", checked alone" } else { "" };
        println!("| `{}` | {rule} | {seed} | {:?}{alone} |", names.join("` + `"), violation.invariant);
    }
    ensure!(missed.is_empty(), "not found within {DEFECT_SEEDS} seeds: {missed:?}");
    laws::find_defects(search, 0..SEEDS)
}

fn first_seeds(search: Search) -> Result<()> {
    let began = Instant::now();
    let mut found = search.run(0..SEEDS);
    found.totals.print(began.elapsed());
    if let Some((seed, violation)) = found.violations.pop_first() {
        bail!("{violation}; shrink it with: scripts/simulate --seeds {seed}");
    }
    ensure!(found.totals.submitted.len() == 9, "one of the nine kinds of duty never reached the chain");
    let possible = found.totals.blocks.iter().filter(|((owed, _), _)| *owed == Owed::Paid);
    ensure!(
        possible.map(|(_, count)| count).sum::<u64>() * 3 >= found.totals.blocks.values().sum(),
        "fewer than a third of the proposals were possible blocks, so little was asked of them"
    );
    ensure!(
        found.totals.count_payloads(|it| it.is_owed && it.had_outage) >= 20,
        "fewer than 20 payloads were owed beside a beacon node that hung or was down"
    );
    premises::risks_are_run(&found.totals)?;
    found.totals.check_exemptions()
}
