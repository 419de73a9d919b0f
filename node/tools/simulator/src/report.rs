//! The sums over histories, and the tables of liveness.

#![allow(clippy::cast_precision_loss, reason = "counts are far below 2^52")]

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::Result;

use crate::invariants::blocks::{self, Fate};
use crate::invariants::exemption::{self, Exemption};
use crate::invariants::liveness;
use crate::invariants::payloads::{self, PayloadFate};
use crate::invariants::possible::Owed;
use crate::invariants::slashing::Signed;
use crate::scenario::{Choice, Client, Committee, Kind, Occasion, Premise, Risk, SLOT_MS, SLOTS_PER_EPOCH};
use crate::theory;
use crate::world::World;

#[derive(Default)]
pub struct Totals {
    pub histories: u64,
    /// The sum of the histories' trace digests, so it does not depend on the number of threads.
    pub trace: u64,
    /// Objects that reached the chain.
    pub submitted: BTreeMap<Kind, u64>,
    /// Histories by the exemptions that they needed. One history may need several.
    pub exemptions: BTreeMap<Exemption, u64>,
    /// Proposals by what a live quorum could have made of them, and what became of them.
    pub blocks: BTreeMap<(Owed, Fate), u64>,
    /// Signed payloads of blocks that are on the chain, from Gloas on.
    pub payloads: BTreeMap<PayloadFate, u64>,
    /// Histories that run a risk, and whether they keep every premise.
    pub risks: BTreeMap<(Risk, bool), u64>,
    /// Histories whose scenarios break a premise. One may break several.
    pub outside: BTreeMap<Premise, Outside>,
    events: u64,
    slots: u64,
    /// Duties that had to complete.
    required: u64,
    /// Histories that needed any exemption.
    exempt: u64,
    real_cryptography: u64,
    real_database: u64,
    bad_days: u64,
    block_days: u64,
    /// Histories with an honest Go node.
    with_go: u64,
    /// Histories that lived through 100 epochs or more.
    long: u64,
    standby: u64,
    takeovers: u64,
    remote_signer: u64,
    /// Histories with a watch, by its occasion and whether a second signer runs.
    watches: BTreeMap<(Occasion, bool), u64>,
    /// Those in which it was slashable before anything showed it.
    slashed_unseen: u64,
    sizes: BTreeMap<u64, u64>,
    by_latency: Table,
    by_loss: Table,
}

/// What happened outside one premise.
#[derive(Default, Clone, Copy)]
pub struct Outside {
    histories: u64,
    /// Those in which a validator can be slashed.
    pub slashed: u64,
    validator_pairs: u64,
    share_pairs: u64,
}

impl std::ops::AddAssign for Outside {
    fn add_assign(&mut self, other: Self) {
        self.histories += other.histories;
        self.slashed += other.slashed;
        self.validator_pairs += other.validator_pairs;
        self.share_pairs += other.share_pairs;
    }
}

/// By size and number of traitors, and by the value of the column.
type Table = BTreeMap<((u64, usize), u64), Cell>;

#[derive(Default, Clone, Copy)]
struct Cell {
    duties: u64,
    completed: u64,
    /// The sum of the duties' lower bounds.
    expected: f64,
}

impl std::ops::AddAssign for Cell {
    fn add_assign(&mut self, other: Self) {
        self.duties += other.duties;
        self.completed += other.completed;
        self.expected += other.expected;
    }
}

fn add_all<K: Ord, V: Default + std::ops::AddAssign>(
    sums: &mut BTreeMap<K, V>,
    more: impl IntoIterator<Item = (K, V)>,
) {
    more.into_iter().for_each(|(key, value)| *sums.entry(key).or_default() += value);
}

impl Totals {
    /// Of one history.
    pub fn of(world: &World, events: u64, trace: u64) -> Self {
        let scenario = &world.scenario;
        let mut totals = Self {
            histories: 1,
            trace,
            events,
            slots: crate::world::now_ms().div_ceil(SLOT_MS),
            required: scenario.duties.iter().filter(|duty| liveness::must_complete(world, duty)).count()
                as u64,
            exempt: (!world.exemptions.is_empty()).into(),
            exemptions: world.exemptions.iter().map(|exemption| (*exemption, 1)).collect(),
            real_cryptography: scenario.has(Choice::RealCryptography).into(),
            real_database: scenario.has(Choice::RealDatabase).into(),
            bad_days: scenario.has(Choice::EveryEpoch).into(),
            block_days: (!scenario.has_uniform_timing()).into(),
            with_go: scenario
                .setups
                .iter()
                .any(|it| it.client != Client::Capstan && scenario.conduct(it.operator).is_none())
                .into(),
            long: (scenario.slots() >= 100 * SLOTS_PER_EPOCH).into(),
            standby: scenario.has(Choice::Standby).into(),
            takeovers: world.etcd.takeovers,
            remote_signer: scenario.has(Choice::RemoteSigner).into(),
            watches: scenario
                .second_signer
                .iter()
                .map(|it| ((it.occasion, !it.epochs.is_empty()), 1))
                .collect(),
            slashed_unseen: world.signatures.is_slashed_unseen.into(),
            sizes: [(scenario.size, 1)].into(),
            ..Self::default()
        };
        totals.note_premises(world);
        add_all(&mut totals.submitted, world.on_chain.keys().map(|(kind, ..)| (*kind, 1)));
        add_all(&mut totals.blocks, blocks::fates(world).map(|(_, owed, fate)| ((owed, fate), 1)));
        add_all(&mut totals.payloads, payloads::fates(world).map(|(_, fate)| (fate, 1)));
        if scenario.incidents.is_empty() && !scenario.has(Choice::EveryEpoch) && scenario.has_uniform_timing()
        {
            totals.note_first_attestation(world);
        }
        totals
    }

    fn note_premises(&mut self, world: &World) {
        let broken = world.scenario.broken_premises();
        self.risks = world.scenario.risks().map(|risk| ((risk, broken.is_empty()), 1)).collect();
        for premise in broken {
            let counted = &world.signatures.counted;
            let [validator_pairs, share_pairs] = [Signed::ByValidator, Signed::ByShare].map(|signed| {
                counted.iter().filter(|pair| (pair.0, pair.1) == (premise, signed)).count() as u64
            });
            let slashed = (validator_pairs > 0).into();
            self.outside.insert(premise, Outside { histories: 1, slashed, validator_pairs, share_pairs });
        }
    }

    fn note_first_attestation(&mut self, world: &World) {
        let (scenario, links) = (&world.scenario, world.scenario.links);
        let Some(duty) = scenario.duties.iter().find(|duty| duty.kind == Kind::Attestation) else { return };
        let (row, completed) =
            ((scenario.size, scenario.traitors.len()), liveness::is_completed(world, duty).into());
        if links.loss_percent == 0 {
            let expected = liveness::must_complete(world, duty).into();
            self.by_latency.insert((row, links.latency_ms), Cell { duties: 1, completed, expected });
        } else {
            let committee = Committee::first(scenario.size);
            let honest = committee.operators().count() - scenario.traitors.len();
            let chance = theory::first_round(honest, committee.quorum(), links.loss_percent as f64 / 100.0);
            let expected = if liveness::has_honest_leader(world, duty, 1) { chance } else { 0.0 };
            self.by_loss.insert((row, links.loss_percent), Cell { duties: 1, completed, expected });
        }
    }

    pub fn add(&mut self, other: Self) {
        self.histories += other.histories;
        self.trace = self.trace.wrapping_add(other.trace);
        self.events += other.events;
        self.slots += other.slots;
        self.required += other.required;
        self.exempt += other.exempt;
        self.real_cryptography += other.real_cryptography;
        self.real_database += other.real_database;
        self.bad_days += other.bad_days;
        self.block_days += other.block_days;
        self.with_go += other.with_go;
        self.long += other.long;
        self.standby += other.standby;
        self.takeovers += other.takeovers;
        self.remote_signer += other.remote_signer;
        self.slashed_unseen += other.slashed_unseen;
        add_all(&mut self.watches, other.watches);
        add_all(&mut self.submitted, other.submitted);
        add_all(&mut self.exemptions, other.exemptions);
        add_all(&mut self.blocks, other.blocks);
        add_all(&mut self.payloads, other.payloads);
        add_all(&mut self.risks, other.risks);
        add_all(&mut self.outside, other.outside);
        add_all(&mut self.sizes, other.sizes);
        add_all(&mut self.by_latency, other.by_latency);
        add_all(&mut self.by_loss, other.by_loss);
    }

    pub fn print(&self, took: Duration) {
        let Self { histories, slots, events, trace, .. } = self;
        let [seeds_rate, slots_rate, events_rate] =
            [histories, slots, events].map(|count| *count as f64 / took.as_secs_f64());
        println!("{histories} histories, {slots} slots, {events} events in {took:.1?}; trace {trace:016x}");
        println!("a second: {seeds_rate:.0} seeds, {slots_rate:.0} slots, {events_rate:.0} events");
        println!(
            "by size: {:?}; {} with real cryptography, {} with the real database",
            self.sizes, self.real_cryptography, self.real_database
        );
        println!(
            "{} with bad days: {} of 100 epochs or more, {} with a standby group ({} takeovers), {} with a remote signer",
            self.bad_days, self.long, self.standby, self.takeovers, self.remote_signer
        );
        println!("{} duties had to complete; on the chain: {:?}", self.required, self.submitted);
        println!(
            "{} histories needed an exemption for lost records of future slots, of at most {}: {:?}",
            self.exempt,
            exemption::ceiling(self.histories),
            self.exemptions
        );
        self.print_watches();
        self.print_premises();
        self.print_blocks();
        self.print_payloads();
    }

    pub fn count_payloads(&self, is_meant: impl Fn(&PayloadFate) -> bool) -> u64 {
        self.payloads.iter().filter(|(fate, _)| is_meant(fate)).map(|(_, count)| count).sum()
    }

    fn print_payloads(&self) {
        println!(
            "{} of {} owed payloads reached the chain in time; of those owed, {} came early to a beacon node, and {} had a node that hung or was down",
            self.count_payloads(|it| it.is_owed && it.is_on_chain),
            self.count_payloads(|it| it.is_owed),
            self.count_payloads(|it| it.is_owed && it.was_early),
            self.count_payloads(|it| it.is_owed && it.had_outage),
        );
        println!(
            "{} of {} payloads that were not owed reached it too\n",
            self.count_payloads(|it| !it.is_owed && it.is_on_chain),
            self.count_payloads(|it| !it.is_owed),
        );
    }

    fn print_watches(&self) {
        if self.watches.is_empty() {
            return;
        }
        println!("\n| Occasion | With a second signer | Without |\n|---|---|---|");
        for occasion in Occasion::ALL {
            let [with, without] =
                [true, false].map(|runs| *self.watches.get(&(occasion, runs)).unwrap_or(&0));
            println!("| `{occasion:?}` | {with} | {without} |");
        }
        println!(
            "\n{} histories have a pair from before anything showed the second signer",
            self.slashed_unseen
        );
    }

    fn print_premises(&self) {
        println!("\n| Risk | Histories | Within the premises |\n|---|---|---|");
        for risk in Risk::ALL {
            let [within, outside] =
                [true, false].map(|is_within| *self.risks.get(&(risk, is_within)).unwrap_or(&0));
            println!("| `{risk:?}` | {} | {within} |", within + outside);
        }
        println!(
            "\n| Broken premise | Histories | With a slashable validator | Pairs of validators | Pairs of shares |\n|---|---|---|---|---|"
        );
        for premise in Premise::ALL {
            let Outside { histories, slashed, validator_pairs, share_pairs } =
                self.outside.get(&premise).copied().unwrap_or_default();
            println!("| `{premise:?}` | {histories} | {slashed} | {validator_pairs} | {share_pairs} |");
        }
        println!();
    }

    fn print_blocks(&self) {
        let count = |is_meant: &dyn Fn(Owed, Fate) -> bool| -> u64 {
            self.blocks
                .iter()
                .filter(|((owed, fate), _)| is_meant(*owed, *fate))
                .map(|(_, count)| count)
                .sum()
        };
        let possible = count(&|owed, _| owed == Owed::Paid);
        let paid = count(&|owed, fate| (owed, fate) == (Owed::Paid, Fate::Paid));
        println!("{} days of blocks, {} with Go nodes", self.block_days, self.with_go);
        println!(
            "{paid} of {possible} possible blocks were made and paid ({:.2} %), among {} proposals",
            100.0 * paid as f64 / possible.max(1) as f64,
            count(&|_, _| true)
        );
        let fates: BTreeSet<_> = self.blocks.keys().map(|(_, fate)| *fate).collect();
        let heads: String = fates.iter().map(|fate| format!(" `{fate:?}` |")).collect();
        println!("\n| A live quorum was sure of | Proposals |{heads}\n|{}", "---|".repeat(fates.len() + 2));
        for (row, name) in
            [(Owed::Paid, "a block that pays the owner"), (Owed::Made, "a block"), (Owed::Nothing, "nothing")]
        {
            let cell = |fate: &Fate| format!(" {} |", self.blocks.get(&(row, *fate)).unwrap_or(&0));
            println!(
                "| {name} | {} |{}",
                count(&|owed, _| owed == row),
                fates.iter().map(cell).collect::<String>()
            );
        }
        println!();
    }

    /// Fails if more histories needed an exemption than the ceiling allows.
    pub fn check_exemptions(&self) -> Result<()> {
        exemption::check_share(self.exempt, self.histories)
    }

    pub fn print_liveness(&self) {
        println!(
            "\nAttestations completed in histories without incidents, in percent: measured (lower bound in theory)"
        );
        print_table(&self.by_latency, "ms, no loss");
        print_table(&self.by_loss, "% loss");
    }
}

fn print_table(table: &Table, unit: &str) {
    let (rows, columns): (BTreeSet<_>, BTreeSet<_>) = table.keys().copied().unzip();
    let heads: Vec<_> = columns.iter().map(|column| format!("{column} {unit}")).collect();
    println!(
        "\n| Operators | Traitors | Duties | {} |\n|{}",
        heads.join(" | "),
        "---|".repeat(heads.len() + 3)
    );
    for row @ (size, traitors) in rows {
        let cells = columns.iter().map(|column| table.get(&(row, *column)));
        let duties: u64 = cells.clone().flatten().map(|cell| cell.duties).sum();
        let text = |cell: &Cell| {
            let [measured, expected] =
                [cell.completed as f64, cell.expected].map(|sum| 100.0 * sum / cell.duties as f64);
            format!("{measured:.1} ({expected:.1})")
        };
        let cells: Vec<_> = cells.map(|cell| cell.map(text).unwrap_or_default()).collect();
        println!("| {size} | {traitors} | {duties} | {} |", cells.join(" | "));
    }
}
