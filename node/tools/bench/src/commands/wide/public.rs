//! `wide public`: a public operator's work under Gloas and Glamsterdam. Operator 1 has its validators in many
//! committees, and relays the main network's gossip on their subnets. Capstan does that, and then Anchor, with
//! the same keys, peers and messages.

use std::collections::BTreeSet;
use std::io::Write;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Result, ensure};
use bench::goal::Judged;
use bench::goals;
use bench::main_network::Strangers;
use bench::measure::{number, percentile};
use types::rules::{NetworkRules, ShareLayout};
use types::{PublicKeyBytes, Slot};

use super::crowd::{Crowd, Script, Setting};
use super::options::{Client, Options};
use super::past::{self, Past};
use super::relay::{self, Gossip};
use super::slots::{MIB, Slots, Watch};
use super::stage::{Cast, FIRST_SLOT, Stage};
use super::{first_start, own};
use crate::commands::committee::beacon_chain::SECONDS_PER_SLOT;
use crate::commands::committee::cluster::Cluster;
use crate::commands::committee::node::network_text_at;
use crate::commands::registry::corpus;

const COMMITTEES: usize = 100;
/// The fewest operators that make so many committees of four with operator 1.
const NODES: u8 = 11;
/// Of the other nodes, which stand for other machines.
const NICENESS: u8 = 5;
const WARM_UP: u64 = 6;
/// Operator 1 leads all its committees in one slot of four, so these are multiples of four.
const QUIET: u64 = 4;
/// After 68 of them, both programs forget as many messages as they learn.
const LOUD: u64 = 72;
/// Of the scripted peers. A full mesh is cut down to eight, among which are the nodes of the committees.
const LEAST_IN_MESH: f64 = 0.5;
/// Between two looks at a node that starts again, and how long it may take.
const RESTART_LOOK: Duration = Duration::from_millis(50);
const RESTART_PATIENCE: Duration = Duration::from_secs(300);

/// What both programs are given.
struct Work {
    cluster: Cluster,
    /// The strangers' validators.
    keys: Vec<PublicKeyBytes>,
    setting: Setting,
    quiet: u64,
    scripts: Vec<Arc<Script>>,
}

/// What one program did in the loud slots.
#[derive(Clone, Default)]
struct Measured {
    slots: Slots,
    gossip: Gossip,
    /// Milliseconds from the head event to its first message, for each consensus on attestations.
    first_messages: Vec<f64>,
    restart_seconds: f64,
}

pub fn run(options: &Options, out: &mut impl Write) -> Result<Vec<Judged>> {
    let work = Work::prepare(options, out)?;
    let ours = work.measure(&Client::Capstan, options, out)?;
    let mut judged = vec![
        goals::PUBLIC_VOTES_MISSING.judge_count(ours.slots.missing()),
        goals::PUBLIC_MISSED.judge_count(ours.gossip.missed),
    ];
    if let Some(anchor) = &options.anchor {
        let theirs = work.measure(anchor, options, out)?;
        writeln!(out, "\nCapstan: {ours}\nAnchor:  {theirs}")?;
        ensure!(
            ours.has_carried_the_load() && theirs.has_carried_the_load(),
            "a program has dropped duties, messages or peers: these cores need fewer --strangers and --validators"
        );
        judged.extend(ours.against(&theirs));
    }
    Ok(judged)
}

impl Work {
    fn prepare(options: &Options, out: &mut impl Write) -> Result<Self> {
        let validators = options.validators.unwrap_or(1_000);
        let committees = own::committees(validators, COMMITTEES, &[4], NODES.into())?;
        let topics: BTreeSet<_> =
            committees.iter().map(|members| own::topic(options.fork, members)).collect();
        writeln!(
            out,
            "{validators} validators in {COMMITTEES} committees on {} subnets; {} validators of strangers, {} peers",
            topics.len(),
            options.strangers,
            options.peers
        )?;
        let mut operators = past::own_operators()?;
        operators.truncate(NODES.into());
        let cluster = Cluster::with(
            operators,
            &committees,
            ShareLayout::Proven(crate::commands::registry::chain::DEPLOYMENT),
        )?;
        let keys: Vec<_> = corpus::open(options.strangers)?.iter().map(|one| one.key).collect();
        let strangers = Strangers::new(options.strangers)?;
        for client in [&Client::Capstan].into_iter().chain(&options.anchor) {
            if !first_start::kept(client, &strangers, options.strangers)?.exists() {
                first_start::measure(client, &strangers, options, out)?;
            }
        }
        let setting = Setting {
            strangers: Arc::new(strangers.with_keys(&keys)),
            // The crowd knows no genesis, and so takes the fork to have always been.
            rules: Arc::new(NetworkRules::from_toml(&network_text_at(
                options.fork,
                SECONDS_PER_SLOT,
                Some(0),
            ))?),
            topics,
            node: network::PeerId::random(),
            port: 0,
            peers: options.peers,
        };
        let quiet = options.quiet.unwrap_or(QUIET);
        let loud = (0..options.slots.unwrap_or(LOUD)).map(|number| Slot(FIRST_SLOT.0 + quiet + number));
        let scripts = loud.map(|slot| setting.prepare(slot, 1)).collect::<Result<_>>()?;
        Ok(Self { cluster, keys, setting, quiet, scripts })
    }

    fn measure(&self, client: &Client, options: &Options, out: &mut impl Write) -> Result<Measured> {
        writeln!(out)?;
        let data = first_start::kept(client, &self.setting.strangers, options.strangers)?;
        let cast = Cast {
            client,
            cluster: &self.cluster,
            past: Past::read_into(data, self.keys.clone())?,
            nodes: NODES.into(),
            niceness: NICENESS,
            warm_up: WARM_UP,
        };
        let measured = tokio::runtime::Runtime::new()?.block_on(self.perform(cast, options, out))?;
        writeln!(out, "{client}: {measured}")?;
        Ok(measured)
    }

    async fn perform(&self, cast: Cast<'_>, options: &Options, out: &mut impl Write) -> Result<Measured> {
        let mut stage = Stage::start(cast, options, out).await?;
        stage.ready(out).await?;
        let crowd = relay::gather(&stage, self.setting.clone(), options).await?;
        let plays = relay::play_all(&crowd, &self.scripts, &stage)?;
        let mut watch = Watch::begin(&stage, out).await?;
        let quiet = watch.slots(self.quiet, out).await?;
        writeln!(out, "the strangers speak")?;
        let slots = watch.slots(self.scripts.len().try_into()?, out).await?;
        let gossip = Gossip::of(plays, out).await?;
        quiet.summarise("\nquiet", out)?;
        slots.summarise("loud", out)?;
        let aggregates = stage.world.records().traffic.get(&0).map_or(0, |asked| asked.aggregates);
        writeln!(out, "{aggregates} aggregates were submitted")?;
        let first_messages = first_messages(&crowd, &stage, &slots);
        drop(crowd);
        Ok(Measured { slots, gossip, first_messages, restart_seconds: restart(&mut stage).await? })
    }
}

fn first_messages(crowd: &Crowd, stage: &Stage, slots: &Slots) -> Vec<f64> {
    let records = stage.world.records();
    let delay = |(slot, heard): (Slot, std::time::Instant)| {
        let announced =
            records.announced.get(&slot).filter(|_| slots.0.iter().any(|row| row.slot == slot))?;
        Some(heard.saturating_duration_since(*announced).as_secs_f64() * 1e3)
    };
    crowd.first_messages().into_iter().filter_map(delay).collect()
}

/// Seconds from a new start until operator 1 can begin its duties.
async fn restart(stage: &mut Stage) -> Result<f64> {
    stage.restart()?;
    while !stage.has_synced().await? {
        ensure!(stage.started.elapsed() < RESTART_PATIENCE, "operator 1 does not come back: see its log");
        tokio::time::sleep(RESTART_LOOK).await;
    }
    Ok(stage.started.elapsed().as_secs_f64())
}

impl Measured {
    /// Milliseconds a slot.
    fn processor(&self) -> f64 {
        self.slots.mean(|row| row.processor)
    }

    /// MiB at most.
    fn memory(&self) -> f64 {
        self.slots.percentile(100, |row| row.peak)
    }

    /// MiB a slot.
    fn sent(&self) -> f64 {
        self.slots.mean(|row| row.sent) / MIB
    }

    fn first_message(&self, percent: usize) -> f64 {
        percentile(&self.first_messages, percent)
    }

    /// The part of the scripted peers that it kept in its meshes.
    fn in_mesh(&self) -> f64 {
        number(self.gossip.seats_in_mesh) / number(self.gossip.seats)
    }

    /// A program that falls behind does less work, and its figures say nothing.
    fn has_carried_the_load(&self) -> bool {
        self.slots.missing() == 0 && self.gossip.missed == 0 && self.in_mesh() >= LEAST_IN_MESH
    }

    fn against(&self, anchor: &Self) -> [Judged; 6] {
        [
            goals::PUBLIC_PROCESSOR.judge(self.processor() / anchor.processor()),
            goals::PUBLIC_MEMORY.judge(self.memory() / anchor.memory()),
            goals::PUBLIC_SENT.judge(self.sent() / anchor.sent()),
            goals::PUBLIC_FIRST_MEDIAN.judge(self.first_message(50) / anchor.first_message(50)),
            goals::PUBLIC_FIRST_P99.judge(self.first_message(99) / anchor.first_message(99)),
            goals::PUBLIC_RESTART.judge(self.restart_seconds / anchor.restart_seconds),
        ]
    }
}

impl std::fmt::Display for Measured {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Gossip { messages, missed, .. } = self.gossip;
        write!(
            f,
            "{:.0} ms and {:.1} MiB sent a slot, {:.0} MiB; ",
            self.processor(),
            self.sent(),
            self.memory()
        )?;
        write!(
            f,
            "first message after {:.1} ms, p99 {:.1}; ",
            self.first_message(50),
            self.first_message(99)
        )?;
        write!(f, "restart {:.2} s; {} attestations missing; ", self.restart_seconds, self.slots.missing())?;
        let in_mesh = self.in_mesh() * 100.0;
        write!(f, "{missed} of {messages} messages not relayed; {in_mesh:.0} % of the peers in its meshes")
    }
}

#[cfg(test)]
mod tests {
    use super::super::slots::Row;
    use super::*;

    fn measured([processor, peak, sent, median, slowest, restart_seconds]: [f64; 6]) -> Measured {
        let slots = Slots(vec![Row { processor, peak, sent, ..Row::default() }]);
        Measured { slots, first_messages: vec![median, slowest], restart_seconds, ..Measured::default() }
    }

    #[test]
    fn each_figure_is_held_to_its_own_goal() {
        let anchor = measured([100.0, 100.0, 100.0, 10.0, 100.0, 100.0]);
        let at_the_limits = [33.0, 50.0, 99.0, 10.0, 100.0, 50.0];
        for worse in 0..at_the_limits.len() {
            let mut figures = at_the_limits;
            figures[worse] += 1.0;
            let met = measured(figures).against(&anchor).map(|judged| judged.is_met());
            assert_eq!(met, std::array::from_fn(|place| place != worse));
        }
    }
}
