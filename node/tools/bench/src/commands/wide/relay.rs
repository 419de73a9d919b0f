//! `wide relay`: what the main network's gossip costs operator 1, and what it does to its votes. Quiet slots
//! come first, then loud ones.

use std::collections::BTreeMap;
use std::io::Write;
use std::sync::Arc;

use anyhow::{Context, Result, ensure};
use bench::goal::Judged;
use bench::goals;
use bench::main_network::Strangers;
use bench::measure::number;
use serde_json::Value;
use types::Slot;
use types::rules::NetworkRules;

use super::crowd::{Crowd, Report, Script, Setting};
use super::options::{Client, Options};
use super::own;
use super::past::Past;
use super::slots::{FULL, MIB, Row, Slots, Watch};
use super::stage::{Cast, FIRST_SLOT, FIRST_VOTES, LOOK, Stage};
use crate::commands::committee::cryptography;
use crate::commands::committee::node::network_text;

const QUIET: u64 = 12;
const LOUD: u64 = 74;
/// Loud slots after which a node forgets as much as it learns: validation remembers two epochs and four
/// slots.
const FILLING: usize = 68;

/// The size of one measurement.
#[derive(Clone, Copy)]
pub struct Size {
    /// Validators of strangers.
    pub strangers: usize,
    /// The gossip, against the main network's.
    pub times: usize,
    pub quiet: u64,
    pub loud: u64,
    pub warm_up: u64,
}

/// What the crowd counted over all loud slots.
#[derive(Clone, Copy, Default)]
pub struct Gossip {
    pub messages: usize,
    pub signatures: usize,
    /// Of the messages, each once and as an RPC of its own.
    pub bytes: usize,
    /// Messages that some peer of the mesh never had.
    pub missed: usize,
    /// Peers on each topic, summed; and those of them that operator 1 kept in its mesh.
    pub seats: usize,
    pub seats_in_mesh: usize,
}

#[derive(Clone, Default)]
pub struct Measured {
    pub quiet: Slots,
    pub loud: Slots,
    pub gossip: Gossip,
    /// Messages of the loud slots that operator 1 dropped, or refused for a reason that no quiet slot had.
    pub not_accepted: u64,
}

pub fn run(options: &Options, out: &mut impl Write) -> Result<Vec<Judged>> {
    let (quiet, loud) = (options.quiet.unwrap_or(QUIET), options.slots.unwrap_or(LOUD));
    let size = Size { strangers: options.strangers, times: 1, quiet, loud, warm_up: 6 };
    let measured = measure(size, options, out)?;
    // The nodes have ended, so nothing disturbs this.
    let check = cryptography::of_an_rsa_check()?.as_secs_f64() * 1e3;
    let Gossip { messages, signatures, .. } = measured.gossip;
    let (each, checks) = (measured.processor_a_message(), number(signatures) / number(messages));
    writeln!(out, "a relayed message: {each:.3} ms, with {checks:.2} RSA checks of {check:.4} ms")?;
    if measured.growth().is_none() {
        writeln!(
            out,
            "not judged, with fewer than {} loud slots: {}",
            FILLING + FULL,
            goals::RELAY_GROWTH.what
        )?;
    }
    Ok(measured.judge(check))
}

pub fn measure(size: Size, options: &Options, out: &mut impl Write) -> Result<Measured> {
    let (validators, subnets, peers) = (options.validators.unwrap_or(1_000), options.subnets, options.peers);
    writeln!(
        out,
        "{} validators of strangers, {validators} own, {subnets} subnets, {peers} peers",
        size.strangers
    )?;
    let strangers = Arc::new(Strangers::new(size.strangers)?);
    let (cluster, topics) = own::on_subnets(validators, subnets, options.fork, &strangers)?;
    let past = Past::read_already(&strangers, size.strangers)?;
    writeln!(out, "the strangers' rows are written into operator 1's registry, not read from the chain")?;
    let nodes = cluster.operators.len();
    let cast =
        Cast { client: &Client::Capstan, nodes, cluster: &cluster, past, niceness: 0, warm_up: size.warm_up };
    let rules = Arc::new(NetworkRules::from_toml(&network_text(options.fork))?);
    let loud_slots = || (0..size.loud).map(|number| Slot(FIRST_SLOT.0 + size.quiet + number));
    // Whom the crowd speaks to is not known yet, and of no matter for what it says.
    let setting = Setting { strangers, rules, topics, node: network::PeerId::random(), port: 0, peers };
    let scripts = loud_slots().map(|slot| setting.prepare(slot, size.times)).collect::<Result<Vec<_>>>()?;
    let measured = tokio::runtime::Runtime::new()?.block_on(async {
        let stage = Stage::start(cast, options, out).await?;
        stage.ready(out).await?;
        let crowd = gather(&stage, setting, options).await?;
        let plays = play_all(&crowd, &scripts, &stage)?;
        let mut watch = Watch::begin(&stage, out).await?;
        let at_first = turned_away(&stage).await?;
        let quiet = watch.slots(size.quiet, out).await?;
        let when_quiet = turned_away(&stage).await?;
        writeln!(out, "the strangers speak")?;
        let loud = watch.slots(size.loud, out).await?;
        let gossip = Gossip::of(plays, out).await?;
        let (in_quiet, in_loud) =
            (when_quiet.since(&at_first), turned_away(&stage).await?.since(&when_quiet));
        writeln!(out, "\nin quiet slots {in_quiet}\nin loud slots {in_loud}")?;
        anyhow::Ok(Measured { quiet, loud, gossip, not_accepted: in_loud.of_strangers(&in_quiet) })
    })?;
    measured.quiet.summarise("quiet", out)?;
    measured.loud.summarise("loud", out)?;
    let (Gossip { messages, bytes, .. }, slots) = (measured.gossip, measured.loud.count());
    writeln!(
        out,
        "gossip: {:.0} messages and {:.1} MiB a slot",
        number(messages) / slots,
        number(bytes) / slots / MIB
    )?;
    Ok(measured)
}

/// Connects the crowd to operator 1, in the slot before the first that is measured.
pub async fn gather(stage: &Stage, setting: Setting, options: &Options) -> Result<Crowd> {
    if options.apart {
        stage.move_peers_to_last_core()?;
    }
    // A new node listens for a duplicate instance of itself under another peer id, for up to three slots.
    // Those would overfill the own committee's mesh.
    stage.world.until(FIRST_VOTES).await?;
    tokio::time::sleep(LOOK).await;
    Crowd::connect(Setting { node: stage.node.peer_id.parse()?, port: stage.node.port(), ..setting }).await
}

/// Cues each script for its slot.
pub fn play_all(
    crowd: &Crowd,
    scripts: &[Arc<Script>],
    stage: &Stage,
) -> Result<Vec<impl Future<Output = Result<Report>> + use<>>> {
    scripts.iter().map(|script| Ok(crowd.play(script, stage.start_of(script.slot)?))).collect()
}

impl Gossip {
    /// Waits for the end of these slots, and prints a line for each.
    pub async fn of(plays: Vec<impl Future<Output = Result<Report>>>, out: &mut impl Write) -> Result<Self> {
        writeln!(out)?;
        let mut gossip = Self::default();
        for play in plays {
            let report = play.await?;
            writeln!(out, "{report}")?;
            gossip.add(&report);
        }
        ensure!(gossip.messages > 0, "the strangers said nothing");
        Ok(gossip)
    }

    fn add(&mut self, report: &Report) {
        self.messages += report.messages;
        self.signatures += report.signatures;
        self.bytes += report.bytes;
        self.missed += report.missed;
        self.seats += report.seats;
        self.seats_in_mesh += report.seats_in_mesh;
    }
}

impl Measured {
    /// Over all loud slots, beyond what as many quiet ones take. The median of those leaves out what is left
    /// of the start.
    fn for_gossip(&self, of: fn(&Row) -> f64) -> f64 {
        (self.loud.mean(of) - self.quiet.percentile(50, of)) * self.loud.count()
    }

    /// Milliseconds.
    pub fn processor_a_message(&self) -> f64 {
        self.for_gossip(|row| row.processor) / number(self.gossip.messages)
    }

    pub fn votes_missing(&self) -> usize {
        self.quiet.missing() + self.loud.missing()
    }

    /// MiB.
    pub fn peak(&self) -> f64 {
        self.quiet.percentile(100, |row| row.peak).max(self.loud.percentile(100, |row| row.peak))
    }

    /// MiB a slot, from the slot in which the caches became full to the last.
    fn growth(&self) -> Option<f64> {
        self.loud.growth_after(FILLING)
    }

    /// `check` are the milliseconds of one RSA check.
    fn judge(&self, check: f64) -> Vec<Judged> {
        let Gossip { signatures, missed, .. } = self.gossip;
        let judged = [
            goals::RELAY_PROCESSOR.judge(self.for_gossip(|row| row.processor) / (number(signatures) * check)),
            goals::RELAY_VOTES_MISSING.judge_count(self.votes_missing()),
            goals::RELAY_NOT_ACCEPTED.judge_count(self.not_accepted),
            goals::RELAY_MISSED.judge_count(missed),
        ];
        judged.into_iter().chain(self.growth().map(|growth| goals::RELAY_GROWTH.judge(growth))).collect()
    }
}

/// Messages that a node did not accept, by reason.
#[derive(Default)]
struct TurnedAway {
    refused: BTreeMap<String, u64>,
    dropped: BTreeMap<String, u64>,
}

async fn turned_away(stage: &Stage) -> Result<TurnedAway> {
    let status = stage.status().await?.context("operator 1 does not tell its status")?;
    let counts = |value: &Value| serde_json::from_value(value.clone()).context("a status without its counts");
    Ok(TurnedAway { refused: counts(&status["refused"])?, dropped: counts(&status["dropped"])? })
}

impl TurnedAway {
    fn since(&self, earlier: &Self) -> Self {
        let since = |now: &BTreeMap<String, u64>, then: &BTreeMap<String, u64>| {
            let more = |(reason, count): (&String, &u64)| {
                (reason.clone(), count.saturating_sub(then.get(reason).copied().unwrap_or_default()))
            };
            now.iter().map(more).filter(|(_, count)| *count > 0).collect()
        };
        Self {
            refused: since(&self.refused, &earlier.refused),
            dropped: since(&self.dropped, &earlier.dropped),
        }
    }

    /// Without what the own committee is refused for when nobody else speaks. A stranger's message that hides
    /// among those is missed by the peers.
    fn of_strangers(&self, quiet: &Self) -> u64 {
        let refused = self.refused.iter().filter(|(reason, _)| !quiet.refused.contains_key(*reason));
        refused.chain(&self.dropped).map(|(_, count)| count).sum()
    }
}

impl std::fmt::Display for TurnedAway {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "refused: {:?}; dropped: {:?}", self.refused, self.dropped)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// With every figure at its limit, where an RSA check takes 0.125 ms.
    fn at_the_limits() -> Measured {
        let row = |slot, processor| Row { processor, memory: number(slot), ..Row::default() };
        Measured {
            quiet: Slots((1..13).map(|slot| row(slot, 100.0)).collect()),
            loud: Slots((13..87).map(|slot| row(slot, 1_100.0)).collect()),
            gossip: Gossip { messages: 74_000, signatures: 118_400, ..Gossip::default() },
            ..Measured::default()
        }
    }

    fn missed(change: impl FnOnce(&mut Measured)) -> Vec<String> {
        let mut measured = at_the_limits();
        change(&mut measured);
        measured.judge(0.125).iter().filter(|judged| !judged.is_met()).map(ToString::to_string).collect()
    }

    #[test]
    fn each_figure_is_held_to_its_own_goal() {
        assert_eq!(missed(|_| ()), [""; 0]);
        type Change = fn(&mut Measured);
        let cases: [(Change, _); 5] = [
            (|it| it.loud.0[3].processor += 10.0, goals::RELAY_PROCESSOR),
            (|it| it.quiet.0[3].missing = 1, goals::RELAY_VOTES_MISSING),
            (|it| it.not_accepted = 1, goals::RELAY_NOT_ACCEPTED),
            (|it| it.gossip.missed = 1, goals::RELAY_MISSED),
            (|it| it.loud.0[73].memory += 1.0, goals::RELAY_GROWTH),
        ];
        for (change, goal) in cases {
            let missed = missed(change);
            assert!(missed.len() == 1 && missed[0].contains(goal.what), "{}: {missed:?}", goal.what);
        }
    }

    #[test]
    fn memory_is_not_called_flat_before_the_caches_are_full() {
        let mut measured = at_the_limits();
        measured.loud.0.pop();
        assert_eq!(measured.growth(), None);
    }

    #[test]
    fn only_what_the_own_committee_is_refused_for_is_left_out() {
        let counts =
            |all: &[(&str, u64)]| all.iter().map(|(name, count)| ((*name).to_owned(), *count)).collect();
        let at_first = TurnedAway { refused: counts(&[("unknown", 9)]), ..TurnedAway::default() };
        let quiet =
            TurnedAway { refused: counts(&[("unknown", 9), ("late", 1)]), dropped: counts(&[("full", 1)]) };
        let loud =
            TurnedAway { refused: counts(&[("unknown", 11), ("late", 5)]), dropped: counts(&[("full", 31)]) };
        assert_eq!(loud.since(&quiet).of_strangers(&quiet.since(&at_first)), 32);
    }
}
