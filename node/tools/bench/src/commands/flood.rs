//! `scripts/bench flood`: how much a flood delays a duty's messages between the network and their committee.
//!
//! Ten times the main network's messages, half of them invalid, forwarded by 50 identities, arrive beside the
//! messages of one operator's committees. Quiet runs with only the latter take turns with them. Messages are
//! injected where the transport delivers its bytes, through a queue of the same length. From there on
//! everything is the node's own: [`operator::ValidationQueues`], the crypto pool and validation. A message's
//! latency ends when it is accepted and would go to its committee's mailbox.
//!
//! The number of runs is fixed, all of them count, and the cores are kept awake in both kinds ([`Awake`]). A
//! message needs several cores in turn, so even half a percent of steal time decides the slowest hundredth.
//! It is printed, and excuses nothing.

use std::collections::{BTreeMap, HashSet};
use std::fmt;
use std::io::Write;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use bench::awake::Awake;
use bench::goals;
use bench::main_network::{Corpus, Gossip, Loaded, MESSAGES_PER_SECOND, MainNetwork, Message, peer_id};
use bench::measure::Figure;
use bench::steal::steal_ticks;
use bench::verdict::Verdict;
use network::EVENT_QUEUE;
use operator::{CryptoPool, ExceededLimit, MessageHandler, ValidationQueues, validate_gossip};
use parking_lot::Mutex;
use tokio::sync::{Notify, mpsc};
use types::{CommitteeId, MessageId, Slot, SubnetId};
use validation::{Context, Inbound, PeerKey, Refusal, SeenState, Topic};

/// How many times the main network's messages.
const TIMES: u32 = 10;
/// Identities that forward the flood.
const IDENTITIES: u8 = 50;
/// How long a run lasts. Short runs in turns share the slow moments of the machine.
const RUN: Duration = Duration::from_secs(1);
/// Duty messages in a run.
const DUTY_MESSAGES: usize = 416;
/// Quiet runs and floods that are looked at together: the slowest hundredth of one run are four messages,
/// which say nothing.
const GROUP: usize = 20;
/// Groups, whose ratios tell how far to trust the ratio of all.
const GROUPS: usize = 4;
/// One in so many committees is the operator's.
const OWN_COMMITTEES: usize = 35;
/// How often waiting messages are injected.
const TICK: Duration = Duration::from_micros(500);

pub fn run(out: &mut impl Write) -> Result<Verdict> {
    let network = MainNetwork::new()?;
    let corpus = Corpus::open(&network)?;
    let gossip = Arc::new(Gossip::new(&network));
    let loaded = Arc::new(Loaded::new(&network, Corpus::keys()?));
    let duty = duty_messages(&corpus.messages, &gossip)?;
    let flood = flood_messages(&corpus.messages, &gossip)?;
    let own = network.committees.iter().step_by(OWN_COMMITTEES).map(|committee| committee.id).collect();
    let bench = Flood { gossip, loaded, own: Arc::new(own), pool: CryptoPool::start()? };
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;

    writeln!(
        out,
        "{} duty messages and, in flood, {} others of {IDENTITIES} identities ({}/s, half invalid) in {} s, {GROUP} times in a row of the table\n\n\
         microseconds from injection to acceptance of a duty message\n{:<8}{:>10}{:>10}{:>10}   {:>10}{:>10}",
        duty.len(),
        flood.len(),
        TIMES * MESSAGES_PER_SECOND,
        RUN.as_secs(),
        "runs",
        "p50",
        "p99",
        "most",
        "judged",
        "dropped"
    )?;
    let _awake = Awake::start()?;
    // These warm up.
    runtime.block_on(bench.go(&duty, &[]))?;
    runtime.block_on(bench.go(&duty, &flood))?;
    let (mut all, mut ratios, stolen) = (Comparison::default(), Vec::new(), steal_ticks());
    for _ in 0..GROUPS {
        let mut group = Comparison::default();
        for run in 0..GROUP {
            // Neither kind always comes first, so that a drift of the machine harms both.
            for is_quiet in if run % 2 == 0 { [true, false] } else { [false, true] } {
                let results = runtime.block_on(bench.go(&duty, if is_quiet { &[] } else { &flood }))?;
                if is_quiet { &mut group.quiet } else { &mut group.flood }.add(&results);
            }
        }
        all.add(&group);
        group.quiet.row(out, "quiet")?;
        group.flood.row(out, "flood")?;
        ratios.push(group.ratio());
    }
    writeln!(out, "\nof all floods:")?;
    for (outcome, count) in &all.flood.outcomes {
        writeln!(out, "{count:>8}  {outcome}")?;
    }
    let spread = Figure::of(ratios);
    writeln!(out, "\nall runs: {all}, {:.2} to {:.2} by rows", spread.least, spread.greatest)?;
    writeln!(
        out,
        "p99 of the messages that were only relayed: {:.0} us",
        percentile(&all.flood.relayed, 99)
    )?;
    writeln!(out, "steal time of the machine meanwhile: {} ms", steal_ticks().saturating_sub(stolen) * 10)?;
    let dropped = goals::FLOOD_DROPPED.judge_count(all.flood.dropped());
    Ok(Verdict::of(goals::FLOOD_DELAY.judge(all.ratio()), [dropped]))
}

/// Quiet runs and floods.
#[derive(Default)]
struct Comparison {
    quiet: Results,
    flood: Results,
}

impl Comparison {
    fn add(&mut self, other: &Self) {
        self.quiet.add(&other.quiet);
        self.flood.add(&other.flood);
    }

    fn ratio(&self) -> f64 {
        self.flood.at(99) / self.quiet.at(99)
    }
}

impl fmt::Display for Comparison {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [quiet, flood] = [&self.quiet, &self.flood]
            .map(|results| format!("{:.0} us of {} messages", results.at(99), results.latencies.len()));
        write!(out, "p99 quiet {quiet}, in flood {flood}: {:.2} times", self.ratio())
    }
}

/// A message, with when and from whom it came.
#[derive(Clone)]
struct Delivery {
    data: Arc<[u8]>,
    peer: Arc<[u8]>,
    topic: Topic,
    slot: Slot,
    received_at_millis: u64,
    is_duty: bool,
    /// When it was to be injected.
    due: Instant,
}

impl Delivery {
    fn new(message: &Message, gossip: &Gossip, peer: &[u8]) -> Result<Self> {
        let forwarder = PeerKey::new(peer);
        let inbound = gossip.inbound((message.committee, message.slot), &message.data, &forwarder)?;
        Ok(Self {
            data: message.data.as_slice().into(),
            peer: peer.into(),
            topic: inbound.topic,
            slot: message.slot,
            received_at_millis: inbound.received_at_millis,
            is_duty: false,
            due: Instant::now(),
        })
    }
}

/// The messages of the operator's committees, by honest peers.
fn duty_messages(messages: &[Message], gossip: &Gossip) -> Result<Vec<Delivery>> {
    let own = messages.iter().filter(|message| message.committee % OWN_COMMITTEES == 0);
    own.take(DUTY_MESSAGES)
        .enumerate()
        .map(|(number, message)| Delivery::new(message, gossip, gossip.forwarder(message.committee, number)?))
        .collect()
}

/// Other committees' messages, every other one invalid, by the flooding identities.
fn flood_messages(messages: &[Message], gossip: &Gossip) -> Result<Vec<Delivery>> {
    let count = usize::try_from(u64::from(TIMES * MESSAGES_PER_SECOND) * RUN.as_secs())?;
    let identities: Vec<_> = (0..IDENTITIES).map(|number| peer_id(u8::MAX - number)).collect();
    let others: Vec<_> = messages.iter().filter(|message| message.committee % OWN_COMMITTEES != 0).collect();
    let valid = others.iter().cycle();
    ensure!(others.len() * 2 >= count, "the corpus is too small for so long a flood");
    let mut deliveries = Vec::with_capacity(count);
    for ((number, identity), message) in (0..count / 2).zip(identities.iter().cycle()).zip(valid) {
        let delivery = Delivery::new(message, gossip, identity)?;
        deliveries.push(invalid(delivery.clone(), number));
        deliveries.push(delivery);
    }
    Ok(deliveries)
}

/// Makes a message invalid, in one of five ways in turns.
fn invalid(mut delivery: Delivery, number: usize) -> Delivery {
    let mut data = delivery.data.to_vec();
    let last = data.len().saturating_sub(1);
    match number % 5 {
        // A bit of the first signature, which begins after four offsets and its own: RSA refuses it.
        0 => flip(&mut data, 20 + 100),
        // An offset that points nowhere.
        1 => flip(&mut data, 3),
        // Another topic.
        2 => delivery.topic.subnet = next(delivery.topic.subnet),
        // Cut short.
        3 => data.truncate(last),
        // Long after its slot; registrations are never late, there the twin is a duplicate.
        _ => delivery.received_at_millis += 3_600_000,
    }
    delivery.data = data.into();
    delivery
}

fn next(subnet: SubnetId) -> SubnetId {
    SubnetId::new((subnet.get() + 1) % SubnetId::COUNT).unwrap_or(subnet)
}

fn flip(data: &mut [u8], at: usize) {
    if let Some(byte) = data.get_mut(at) {
        *byte ^= 0x40;
    }
}

struct Flood {
    gossip: Arc<Gossip>,
    loaded: Arc<Loaded>,
    /// The operator's committees.
    own: Arc<HashSet<CommitteeId>>,
    pool: CryptoPool,
}

impl Flood {
    /// One run: injects the duty messages evenly over the time, and the flood too.
    async fn go(&self, duty: &[Delivery], flood: &[Delivery]) -> Result<Results> {
        let tally = Arc::new(Tally::default());
        let handler = Judge {
            gossip: Arc::clone(&self.gossip),
            loaded: Arc::clone(&self.loaded),
            own: Arc::clone(&self.own),
            seen: Mutex::new(SeenState::new(self.gossip.rules.network.slots_per_epoch())),
            tally: Arc::clone(&tally),
        };
        let gate = ValidationQueues::new(handler, self.pool.clone());
        let (sender, mut events) = mpsc::channel::<Delivery>(EVENT_QUEUE);
        let sources = [(duty.to_vec(), true), (flood.to_vec(), false)]
            .map(|(deliveries, is_duty)| (deliveries, is_duty, sender.clone(), Arc::clone(&tally)))
            .map(|(deliveries, is_duty, sender, tally)| {
                thread::spawn(move || inject(&deliveries, is_duty, &sender, &tally))
            });
        drop(sender);
        while let Some(delivery) = events.recv().await {
            let (peer, data) = (Arc::clone(&delivery.peer), Arc::clone(&delivery.data));
            gate.enqueue(&peer, &data, delivery);
        }
        for source in sources {
            source.join().map_err(|_| anyhow::anyhow!("a source of messages failed"))?;
        }
        let total = u64::try_from(duty.len() + flood.len())?;
        while tally.ended.load(Ordering::Acquire) < total {
            tally.another.notified().await;
        }
        let results = Results::of(&tally);
        ensure!(
            results.latencies.len() == duty.len(),
            "{} duty messages were not accepted",
            duty.len() - results.latencies.len()
        );
        Ok(results)
    }
}

/// Injects messages, evenly over the run.
fn inject(deliveries: &[Delivery], is_duty: bool, sender: &mpsc::Sender<Delivery>, tally: &Tally) {
    let start = Instant::now();
    let (mut injected, mut due) = (0, start);
    while injected < deliveries.len() {
        let end = scaled(deliveries.len(), start.elapsed().min(RUN).as_micros(), RUN.as_micros());
        for delivery in deliveries.get(injected..end).unwrap_or_default() {
            // As the network does: what finds the queue full is dropped.
            if sender.try_send(Delivery { is_duty, due, ..delivery.clone() }).is_err() {
                tally.note("dropped: the queue from the network is full");
            }
        }
        injected = injected.max(end);
        // This thread stands for the transport, so its wait for a core counts too.
        due = Instant::now() + TICK;
        thread::sleep(TICK);
    }
}

/// `part` of `whole` of a number of messages.
fn scaled(count: usize, part: u128, whole: u128) -> usize {
    let count = u128::try_from(count).unwrap_or(u128::MAX);
    usize::try_from(count.saturating_mul(part) / whole.max(1)).unwrap_or(usize::MAX)
}

fn percentile(ascending: &[f64], percent: u128) -> f64 {
    let place = scaled(ascending.len(), percent, 100).min(ascending.len().saturating_sub(1));
    ascending.get(place).copied().unwrap_or(f64::NAN)
}

#[derive(Default)]
struct Tally {
    /// Messages that have an outcome, and a notification for each.
    ended: AtomicU64,
    another: Notify,
    latencies: Mutex<Vec<f64>>,
    relayed: Mutex<Vec<f64>>,
    outcomes: Mutex<BTreeMap<String, u64>>,
}

impl Tally {
    fn note(&self, outcome: &str) {
        let mut outcomes = self.outcomes.lock();
        if let Some(count) = outcomes.get_mut(outcome) {
            *count += 1;
        } else {
            outcomes.insert(outcome.to_owned(), 1);
        }
        drop(outcomes);
        self.ended.fetch_add(1, Ordering::Release);
        self.another.notify_one();
    }
}

struct Judge {
    gossip: Arc<Gossip>,
    loaded: Arc<Loaded>,
    own: Arc<HashSet<CommitteeId>>,
    seen: Mutex<SeenState>,
    tally: Arc<Tally>,
}

impl MessageHandler for Judge {
    type Message = Delivery;

    fn is_own(&self, about: &MessageId) -> bool {
        self.loaded.is_about(&self.own, about)
    }

    fn handle(&self, delivery: Delivery) {
        let context = Context { rules: &self.gossip.rules, registry: &*self.loaded, duties: &*self.loaded };
        let forwarder = PeerKey::new(&delivery.peer);
        let inbound = Inbound {
            data: &delivery.data,
            topic: delivery.topic,
            forwarder: &forwarder,
            received_at_millis: delivery.received_at_millis,
        };
        let accepted =
            validate_gossip(&context, &self.seen, &*self.loaded, &inbound, delivery.slot).map(drop);
        if accepted.is_ok() {
            let latency = delivery.due.elapsed().as_secs_f64() * 1e6;
            let latencies = if delivery.is_duty { &self.tally.latencies } else { &self.tally.relayed };
            latencies.lock().push(latency);
        }
        self.tally.note(accepted.err().map_or("accepted", Refusal::name));
    }

    fn dropped(&self, _: Delivery, bound: ExceededLimit) {
        self.tally.note(match bound {
            ExceededLimit::Peer => "dropped: the peer's share is full",
            ExceededLimit::All => "dropped: the intake is full",
        });
    }
}

/// What came of one run or several.
#[derive(Default)]
struct Results {
    /// Of duty messages, ascending.
    latencies: Vec<f64>,
    /// Of the valid messages of a flood, ascending.
    relayed: Vec<f64>,
    outcomes: BTreeMap<String, u64>,
}

impl Results {
    fn of(tally: &Tally) -> Self {
        let [latencies, relayed] = [&tally.latencies, &tally.relayed].map(|latencies| {
            let mut latencies = latencies.lock().clone();
            latencies.sort_by(f64::total_cmp);
            latencies
        });
        let outcomes = tally.outcomes.lock().clone();
        Self { latencies, relayed, outcomes }
    }

    fn add(&mut self, other: &Self) {
        for (own, other) in [(&mut self.latencies, &other.latencies), (&mut self.relayed, &other.relayed)] {
            own.extend_from_slice(other);
            own.sort_by(f64::total_cmp);
        }
        for (outcome, count) in &other.outcomes {
            *self.outcomes.entry(outcome.clone()).or_default() += count;
        }
    }

    /// This percentile of the latencies.
    fn at(&self, percent: u128) -> f64 {
        percentile(&self.latencies, percent)
    }

    fn dropped(&self) -> u64 {
        self.outcomes
            .iter()
            .filter(|(outcome, _)| outcome.starts_with("dropped"))
            .map(|(_, count)| count)
            .sum()
    }

    fn row(&self, out: &mut impl Write, name: &str) -> Result<()> {
        let dropped = self.dropped();
        let all: u64 = self.outcomes.values().sum();
        let most = self.latencies.last().context("no duty message")?;
        writeln!(
            out,
            "{name:<8}{:>10.0}{:>10.0}{most:>10.0}   {:>10}{dropped:>10}",
            self.at(50),
            self.at(99),
            all - dropped,
        )?;
        Ok(())
    }
}
