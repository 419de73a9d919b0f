//! The queues in which gossip messages wait for validation on the crypto pool. Each queue, with the threads
//! that serve it, is called a lane.
//!
//! There are four main lanes, each with a [`FairQueue`]: our attestations and blocks, our other duties, and
//! the same two kinds for messages that we only relay. Attestations and blocks have priority. Relaying has
//! its own threads, so a flood of relayed messages never stalls our duties, nor the reverse. Two more lanes,
//! served after our other duties, hold the messages of clusters with a lower [`PriorityTier`].
//!
//! The relay lane of other duties pauses while we attest. Most relayed messages are selection proofs, which
//! arrive just then and are not needed for several seconds.
//!
//! The lane is chosen from unverified bytes. A peer that forges them only gets its fair share of that lane.
//!
//! **Bound**: [`BOUNDS`] for each lane of our duties, [`RELAY_BOUNDS`] for each relay lane.

use std::sync::Arc;

use futures::future::BoxFuture;
use parking_lot::Mutex;
use types::{MessageId, RunnerRole};
use validation::claimed_id;

use super::queue::{BOUNDS, ExceededLimit, FairQueue, RELAY_BOUNDS};
use crate::pool::{CryptoPool, Priority, PriorityThreads};
use crate::state::ranks::PriorityTier;
use crate::state::urgency::{Urgency, Work};

/// Maximum number of messages for our duties that one validation job handles before it yields its thread.
/// This is about a millisecond of work.
const MAX_MESSAGES_PER_JOB: usize = 32;

/// Validates and processes the gossip messages that are taken from the [`ValidationQueues`].
pub trait MessageHandler: Send + Sync + 'static {
    /// A gossip message together with its metadata.
    type Message: Send;

    /// Returns `true` if the message id belongs to one of our duties. Called for every message, so it must be
    /// cheap.
    fn is_own(&self, id: &MessageId) -> bool;

    /// Returns the priority tier of the cluster that a message for one of our duties belongs to. Called for
    /// every such message, so it must be cheap.
    fn priority_tier(&self, _id: &MessageId) -> PriorityTier {
        PriorityTier::Established
    }

    /// If our own attestations are in progress, returns a future that ends when they do, or after a short
    /// time. Called for every relayed message that can wait, so it must be cheap.
    fn own_attestations(&self) -> Option<BoxFuture<'static, ()>> {
        None
    }

    /// Validates and processes a gossip message. Runs on the crypto pool.
    fn handle(&self, message: Self::Message);

    /// Called when a full validation queue has dropped `message`. `bound` is the limit that was reached. Must
    /// not block.
    fn dropped(&self, message: Self::Message, bound: ExceededLimit);
}

/// The priority queues in which incoming gossip messages wait for a thread to validate them.
pub struct ValidationQueues<P: MessageHandler> {
    handler: Arc<P>,
    /// The lanes of our own duties, indexed by [`Priority`].
    own: [Arc<ValidationQueue<P>>; 4],
    /// The lanes of relayed messages: attestations and blocks, and the rest.
    relayed: [Arc<ValidationQueue<P>>; 2],
}

impl<P: MessageHandler> ValidationQueues<P> {
    /// Creates the validation queues, whose messages `handler` processes on `pool`. Must be called inside a
    /// Tokio runtime.
    pub fn new(handler: P, pool: CryptoPool) -> Self {
        let handler = Arc::new(handler);
        let lane = |threads, priority, bounds, urgent_queues| {
            Arc::new(ValidationQueue {
                handler: Arc::clone(&handler),
                threads,
                priority,
                urgent_queues,
                runtime: tokio::runtime::Handle::current(),
                state: Mutex::new(QueueState { queue: FairQueue::new(bounds), jobs: 0 }),
            })
        };
        let own = [Priority::First, Priority::Later, Priority::Unproven, Priority::Last]
            .map(|priority| lane(Arc::clone(&pool.duties), priority, BOUNDS, Vec::new()));
        let first = lane(Arc::clone(&pool.relay), Priority::First, RELAY_BOUNDS, vec![Arc::clone(&own[0])]);
        let later =
            lane(pool.relay, Priority::Later, RELAY_BOUNDS, vec![Arc::clone(&own[0]), Arc::clone(&first)]);
        Self { handler, own, relayed: [first, later] }
    }

    /// Queues a gossip message for validation. `peer` is the id of the forwarding peer, and `data` is the
    /// message's raw bytes. Never blocks.
    pub fn enqueue(&self, peer: &[u8], data: &[u8], message: P::Message) {
        let id = claimed_id(data);
        let is_own = id.as_ref().is_some_and(|id| self.handler.is_own(id));
        let rank = id.filter(|_| is_own).map(|id| self.handler.priority_tier(&id)).unwrap_or_default();
        let priority = id.map_or(Priority::Later, |id| Urgency::of(id.role(), Work::Other, rank).priority());
        let lane = if is_own {
            &self.own[priority as usize]
        } else {
            &self.relayed[usize::from(priority != Priority::First)]
        };
        let group = id.map(|id| SubQueueKey::for_message(id, is_own));
        let dropped = lane.state.lock().queue.push(&Arc::from(peer), &group, data.len(), message);
        for (message, bound) in dropped {
            self.handler.dropped(message, bound);
        }
        lane.start_job();
    }
}

/// Identifies the sub-queue (one per duty, or one per role) in which a peer's gossip message waits for
/// validation. Sub-queues are served round-robin. When the validation queue is full, messages are dropped
/// from the largest sub-queue.
#[derive(Clone, PartialEq, Eq, Hash)]
enum SubQueueKey {
    Duty(MessageId),
    /// One sub-queue for all gossip messages of a role. Used for high-volume messages: registrations, exits,
    /// and everything that we only relay.
    ///
    /// A full queue drops from its largest sub-queue. If these messages were split by duty, that would be a
    /// block proposal's, and each drop would scan 30,000 sub-queues on the network thread.
    Bulk(RunnerRole),
}

impl SubQueueKey {
    /// Returns the key of the sub-queue for a gossip message with this id. `is_own` is `true` if the message
    /// is for one of our duties.
    fn for_message(id: MessageId, is_own: bool) -> Self {
        let is_bulk = matches!(id.role(), RunnerRole::ValidatorRegistration | RunnerRole::VoluntaryExit);
        if is_bulk || !is_own { Self::Bulk(id.role()) } else { Self::Duty(id) }
    }
}

/// One validation queue of gossip messages, with the threads that serve it and their priority.
struct ValidationQueue<P: MessageHandler> {
    handler: Arc<P>,
    threads: Arc<PriorityThreads>,
    priority: Priority,
    /// Higher-priority validation queues whose messages this queue's threads also validate. A thread that is
    /// already running gets to an urgent message sooner than one that must be woken. Only the queues of
    /// relayed messages have such a list.
    urgent_queues: Vec<Arc<Self>>,
    runtime: tokio::runtime::Handle,
    state: Mutex<QueueState<P::Message>>,
}

/// The messages waiting in one validation queue, and the number of jobs that are handling them.
struct QueueState<T> {
    /// The messages that await validation, grouped by forwarding peer and then by the duty that they claim to
    /// be for.
    queue: FairQueue<Arc<[u8]>, Option<SubQueueKey>, T>,
    /// The number of jobs that are draining the queue, at most one per thread.
    jobs: usize,
}

impl<P: MessageHandler> ValidationQueue<P> {
    /// Starts a validation job for this queue, if a message is waiting and a thread is free.
    fn start_job(self: &Arc<Self>) {
        let mut state = self.state.lock();
        if state.queue.is_empty() || state.jobs >= self.threads.thread_count() {
            return;
        }
        state.jobs = state.jobs.saturating_add(1);
        drop(state);
        let job = ValidationJob(Arc::clone(self));
        self.threads.spawn(self.priority, move || job.run());
    }

    /// Validates and processes the next queued gossip message. Returns `false` if the queue is empty.
    fn handle_next_message(&self) -> bool {
        let Some(message) = self.state.lock().queue.pop() else { return false };
        self.handler.handle(message);
        true
    }

    /// Returns what this relay lane must wait for before its next message, if anything.
    fn pause(&self) -> Option<BoxFuture<'static, ()>> {
        if self.priority == Priority::First { None } else { self.handler.own_attestations() }
    }

    /// Handles one message from each higher-priority validation queue that this queue's threads also serve.
    fn serve_urgent_queues(&self) {
        for lane in &self.urgent_queues {
            lane.handle_next_message();
        }
    }
}

/// A crypto pool job that handles the messages of one validation queue. Dropping it, even in a panic, lets
/// the next job start.
struct ValidationJob<P: MessageHandler>(Arc<ValidationQueue<P>>);

impl<P: MessageHandler> ValidationJob<P> {
    /// Validates the gossip messages in this job's queue. Stops after [`MAX_MESSAGES_PER_JOB`] if they are
    /// for our duties. If we only relay them, continues until the queue is empty or the lane must pause.
    fn run(self) {
        let lane = Arc::clone(&self.0);
        // Enter the Tokio runtime, because the message handler may spawn tasks.
        let _within = lane.runtime.enter();
        if !lane.urgent_queues.is_empty() {
            // A thread that validates relayed messages may run until its queue is empty. This does not starve
            // the higher-priority queues, because it serves them after each of its own messages.
            lane.serve_urgent_queues();
            loop {
                if let Some(pause) = lane.pause() {
                    // The job keeps its place during the pause, so that new messages start no further one.
                    lane.runtime.spawn(async move {
                        pause.await;
                        drop(self);
                    });
                    return;
                }
                if !lane.handle_next_message() {
                    return;
                }
                lane.serve_urgent_queues();
                // While few relayed messages are queued, yield the CPU core after each one, because a thread
                // that validates messages for our own duties may be waiting for it. We do not lower this
                // thread's OS priority instead, because a busy host could then suspend it while it holds a
                // lock.
                let keeps_up = lane.state.lock().queue.has_small_backlog();
                if keeps_up {
                    std::thread::yield_now();
                    lane.serve_urgent_queues();
                }
            }
        } else {
            for _ in 0..MAX_MESSAGES_PER_JOB {
                if !lane.handle_next_message() {
                    return;
                }
            }
        }
    }
}

impl<P: MessageHandler> Drop for ValidationJob<P> {
    fn drop(&mut self) {
        let is_empty = {
            let mut state = self.0.state.lock();
            state.jobs = state.jobs.saturating_sub(1);
            state.queue.is_empty()
        };
        // Start the next validation job from a Tokio task, so that validation stops when the runtime shuts
        // down.
        if !is_empty {
            let lane = Arc::clone(&self.0);
            self.0.runtime.spawn(async move { lane.start_job() });
        }
    }
}
