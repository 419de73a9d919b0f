//! The gate between the network and the crypto pool. There are four lanes, each with a [`FairQueue`]: this operator's votes and blocks, its other
//! duties, and the same two for what it only relays. Votes and blocks go before the rest. Relaying has threads of its own, so a flood of one kind never
//! stops the other. Two more lanes, behind all own duties, are for clusters of a lower [`Rank`].
//!
//! The lane is chosen from unverified bytes. A peer that lies about them gets its one turn among the peers in that lane.
//!
//! **Bound**: [`BOUNDS`] for each lane of own duties, [`RELAY_BOUNDS`] for each of the others.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use types::{MessageId, RunnerRole};
use validation::claimed_id;

use super::queue::{BOUNDS, FairQueue, RELAY_BOUNDS, ReachedBound};
use crate::pool::{CryptoPool, Priority, Threads};
use crate::state::ranks::Rank;

/// Messages about own duties that one job handles before it goes to the end of the pool's queue: about a millisecond.
const MAX_MESSAGES_PER_JOB: usize = 32;

/// What becomes of the messages.
pub trait MessageHandler: Send + Sync + 'static {
    /// A message with its circumstances.
    type Message: Send;

    /// Whether a message with this id is about a duty of this node's operator. Asked for every message, so it must be cheap.
    fn is_own(&self, about: &MessageId) -> bool;

    /// The rank of a message about a duty of this node's operator. As cheap as [`Self::is_own`].
    fn rank(&self, _about: &MessageId) -> Rank {
        Rank::Established
    }

    /// Handles a message; runs on the crypto pool.
    fn handle(&self, message: Self::Message);

    /// Reports a message that was dropped at a bound of the queue; must not block.
    fn dropped(&self, message: Self::Message, bound: ReachedBound);
}

/// Sorts messages into their lanes.
pub struct Gate<P: MessageHandler> {
    handler: Arc<P>,
    own: Arc<Lane<P>>,
    own_later: Arc<Lane<P>>,
    unproven: Arc<Lane<P>>,
    last: Arc<Lane<P>>,
    relayed: Arc<Lane<P>>,
    relayed_later: Arc<Lane<P>>,
}

impl<P: MessageHandler> Gate<P> {
    /// A gate on this pool. To be called within the runtime.
    pub fn new(handler: P, pool: CryptoPool) -> Self {
        let handler = Arc::new(handler);
        let lane = |threads, priority, bounds, urgent_lanes| {
            Arc::new(Lane {
                handler: Arc::clone(&handler),
                threads,
                priority,
                urgent_lanes,
                runtime: tokio::runtime::Handle::current(),
                backlog: Mutex::new(Backlog { queue: FairQueue::new(bounds), jobs: 0 }),
            })
        };
        let own = lane(Arc::clone(&pool.duties), Priority::First, BOUNDS, Vec::new());
        let [own_later, unproven, last] = [Priority::Later, Priority::Unproven, Priority::Last]
            .map(|priority| lane(Arc::clone(&pool.duties), priority, BOUNDS, Vec::new()));
        let relayed = lane(Arc::clone(&pool.relay), Priority::First, RELAY_BOUNDS, vec![Arc::clone(&own)]);
        let before = vec![Arc::clone(&own), Arc::clone(&relayed)];
        let relayed_later = lane(pool.relay, Priority::Later, RELAY_BOUNDS, before);
        Self { handler, own, own_later, unproven, last, relayed, relayed_later }
    }

    /// Takes over a message that `peer` (its id) forwarded. Never waits.
    pub fn admit(&self, peer: &[u8], data: &[u8], message: P::Message) {
        let about = claimed_id(data);
        let is_own = about.as_ref().is_some_and(|about| self.handler.is_own(about));
        let rank = about.filter(|_| is_own).map(|about| self.handler.rank(&about)).unwrap_or_default();
        let usual = about.map_or(Priority::Later, |about| Priority::of(about.role()));
        let lane = match (is_own, rank.priority(usual)) {
            (_, Priority::Unproven) => &self.unproven,
            (_, Priority::Last) => &self.last,
            (true, Priority::First) => &self.own,
            (true, Priority::Later) => &self.own_later,
            (false, Priority::First) => &self.relayed,
            (false, Priority::Later) => &self.relayed_later,
        };
        let turn = about.map(|about| QueueKey::of(about, is_own));
        let dropped = lane.backlog().queue.push(&peer.to_vec(), &turn, data.len(), message);
        for (message, bound) in dropped {
            self.handler.dropped(message, bound);
        }
        lane.start_job();
    }
}

/// The messages of a peer that share one turn, and that a full queue drops from if they are the most.
#[derive(Clone, PartialEq, Eq, Hash)]
enum QueueKey {
    Duty(MessageId),
    /// What comes by the thousand: registrations, exits, and all of strangers. Counted singly they would look small, and a block would be
    /// dropped for them. A full queue would also search 30,000 turns for each message, on the network's thread.
    Bulk(RunnerRole),
}

impl QueueKey {
    fn of(id: MessageId, is_own: bool) -> Self {
        let is_bulk = matches!(id.role(), RunnerRole::ValidatorRegistration | RunnerRole::VoluntaryExit);
        if is_bulk || !is_own { Self::Bulk(id.role()) } else { Self::Duty(id) }
    }
}

struct Lane<P: MessageHandler> {
    handler: Arc<P>,
    threads: Arc<Threads>,
    priority: Priority,
    /// Of a lane that relays, the more urgent ones: a running thread reaches their messages sooner than a sleeping one.
    urgent_lanes: Vec<Arc<Self>>,
    runtime: tokio::runtime::Handle,
    backlog: Mutex<Backlog<P::Message>>,
}

struct Backlog<T> {
    /// By the peer's id, and by the duty that the message claims.
    queue: FairQueue<Vec<u8>, Option<QueueKey>, T>,
    /// Jobs that are emptying the queue: at most one for each thread.
    jobs: usize,
}

impl<P: MessageHandler> Lane<P> {
    /// Starts a job if a message waits and a thread is free.
    fn start_job(self: &Arc<Self>) {
        let mut backlog = self.backlog();
        if backlog.queue.is_empty() || backlog.jobs >= self.threads.count() {
            return;
        }
        backlog.jobs = backlog.jobs.saturating_add(1);
        drop(backlog);
        let job = Job(Arc::clone(self));
        self.threads.spawn(self.priority, move || job.run());
    }

    /// Handles the message whose turn it is; false if none waits.
    fn handle_next(&self) -> bool {
        let Some(message) = self.backlog().queue.pop() else { return false };
        self.handler.handle(message);
        true
    }

    /// Handles a message of each lane that this one helps.
    fn help_urgent_lanes(&self) {
        for lane in &self.urgent_lanes {
            lane.handle_next();
        }
    }

    fn backlog(&self) -> MutexGuard<'_, Backlog<P::Message>> {
        self.backlog.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Handles waiting messages. However it ends, by a panic too, the next job can start.
struct Job<P: MessageHandler>(Arc<Lane<P>>);

impl<P: MessageHandler> Job<P> {
    fn run(self) {
        let lane = &self.0;
        // The handler may start tasks.
        let _within = lane.runtime.enter();
        if !lane.urgent_lanes.is_empty() {
            // Whatever is more urgent is helped along, so a relay thread works until its queue is empty.
            lane.help_urgent_lanes();
            while lane.handle_next() {
                lane.help_urgent_lanes();
                // A thread that brings a duty's message may be waiting for this core. A lower priority would serve it too, but would
                // let a busy machine suspend this thread while it holds a lock. With a backlog, keeping up matters more.
                let keeps_up = lane.backlog().queue.is_short();
                if keeps_up {
                    std::thread::yield_now();
                    lane.help_urgent_lanes();
                }
            }
        } else {
            for _ in 0..MAX_MESSAGES_PER_JOB {
                if !lane.handle_next() {
                    return;
                }
            }
        }
    }
}

impl<P: MessageHandler> Drop for Job<P> {
    fn drop(&mut self) {
        let is_empty = {
            let mut backlog = self.0.backlog();
            backlog.jobs = backlog.jobs.saturating_sub(1);
            backlog.queue.is_empty()
        };
        // The next job is started by way of the node's runtime, so the work ends when that stops.
        if !is_empty {
            let lane = Arc::clone(&self.0);
            self.0.runtime.spawn(async move { lane.start_job() });
        }
    }
}
