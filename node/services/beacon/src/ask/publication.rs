//! Publishes a block, and from Gloas on its payload, with one task for each beacon node.
//!
//! A node gets the block, and the payload once it has the block: an earlier one loses its blobs at some
//! clients. Both are sent again until that node has taken them or the slot ends. No node waits for another,
//! and the tasks go on when the caller has its result (`decisions/0171-one-task-for-each-beacon-node.md`).
//!
//! The simulator compiles this file against its own nodes, so it knows nothing of HTTP.

use crate::http::call::Call;
use crate::http::error::{BeaconError, CallError, NodeName};
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::{Notify, mpsc, watch};
use tokio::time::{Instant, sleep, sleep_until, timeout, timeout_at};
use types::beacon::gloas::proposal::SignedEnvelopeContents;

/// The most requests with the same body that are open at one node. Each may carry megabytes.
const MAX_OPEN_REQUESTS: usize = 3;

/// What a beacon node did with a block or payload that it did not take; the most telling is the greatest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Verdict {
    /// It did not look at it: it is down, silent or syncing, or a gateway failed.
    Unanswered,
    /// It rejected it, perhaps only for now.
    Refused,
    /// It answered 202, which means "broadcast but not imported", and at some clients "known".
    PassedOn,
    /// It says that it has it already.
    Known,
}

/// Any outcome of a request other than 200.
#[derive(Debug, Clone)]
pub struct NotTaken {
    /// What the answer means.
    pub verdict: Verdict,
    /// The answer.
    pub error: CallError,
}

/// One beacon node, and the block that it is to publish. Every call ends within a time budget.
pub trait Publisher: Send + Sync + 'static {
    /// A payload in the form in which it is sent.
    type Payload: Send + Sync + 'static;

    /// The node's name.
    fn name(&self) -> NodeName;
    /// Sends the block once.
    fn send_block(&self) -> impl Future<Output = Result<(), NotTaken>> + Send;
    /// Sends the payload once, with its blobs.
    fn send_payload(&self, payload: &Self::Payload) -> impl Future<Output = Result<(), NotTaken>> + Send;
    /// Whether the node has imported the block; `None` if it does not say.
    fn has_block(&self) -> impl Future<Output = Option<bool>> + Send;
    /// Whether the node serves the payload's envelope.
    fn has_payload(&self) -> impl Future<Output = bool> + Send;
}

/// The deadlines of a publication, counted from its start, and its pauses.
#[derive(Debug, Clone, Copy)]
pub struct PublicationTimes {
    /// A node that has not shown the block gets the payload all the same.
    pub last_call: Duration,
    /// Attestations are due. The pauses of the block shrink towards this time first.
    pub block_due: Duration,
    /// The payload is due, or before Gloas the block. Pauses shrink towards this time.
    pub due: Duration,
    /// Nothing is sent again.
    pub end: Duration,
    /// The shortest pause.
    pub retry: Duration,
    /// The longest pause until `due`, and the wait for the block's answer before the node is asked for it.
    pub max_pause: Duration,
    /// A request that is open for this long gets another beside it. Also the longest pause after `due`.
    pub stall: Duration,
}

/// [`PublicationTimes`] on the clock.
#[derive(Clone, Copy)]
struct Pace {
    start: Instant,
    times: PublicationTimes,
    /// Whether `block_due` is a deadline too.
    is_for_attesters: bool,
}

impl Pace {
    /// Shortens a wait to half of the time until the next deadline, so that the last attempt is in time.
    fn in_time(&self, wait: Duration) -> Duration {
        let PublicationTimes { block_due, due, .. } = self.times;
        let elapsed = self.start.elapsed();
        let deadline = if self.is_for_attesters && elapsed < block_due { block_due } else { due };
        let left = deadline.saturating_sub(elapsed);
        if left.is_zero() { wait } else { wait.min((left / 2).max(self.times.retry)) }
    }

    /// The pause after so many failures in a row.
    fn pause(&self, failures: u32) -> Duration {
        let PublicationTimes { due, retry, max_pause, stall, .. } = self.times;
        let longest = if self.start.elapsed() < due { max_pause } else { stall };
        self.in_time(doubled(retry, failures).min(longest))
    }

    /// How long a request may stay open before it is taken to hang.
    fn stall(&self) -> Duration {
        self.in_time(self.times.stall).max(self.times.max_pause)
    }

    /// When attempts that begin now end. What was signed too late for its slot is still repeated briefly.
    fn end(&self) -> Instant {
        (self.start + self.times.end).max(Instant::now() + self.times.stall)
    }

    /// A block that was signed around the last call or after it still gets time to be imported.
    fn last_call(&self) -> Instant {
        let PublicationTimes { last_call, max_pause, stall, .. } = self.times;
        self.start + if last_call >= max_pause { last_call } else { stall }
    }
}

/// `first` after one failure, and twice as much after each further one.
fn doubled(first: Duration, failures: u32) -> Duration {
    first.saturating_mul(2_u32.saturating_pow(failures.saturating_sub(1)))
}

/// How the attempts at one node ended.
type Report = (NodeName, Result<(), NotTaken>);

/// The reports of all nodes on a block or on a payload.
#[derive(Debug)]
struct Reports {
    call: Call,
    budget: Duration,
    reports: mpsc::Receiver<Report>,
}

impl Reports {
    /// Returns as soon as one node has taken it, and else the failures of all.
    async fn first_success(&mut self) -> Result<(), Vec<(NodeName, NotTaken)>> {
        let mut failures = Vec::new();
        while let Some((node, outcome)) = self.reports.recv().await {
            match outcome {
                Ok(()) => return Ok(()),
                Err(failure) => failures.push((node, failure)),
            }
        }
        Err(failures)
    }

    fn error(&self, failures: Vec<(NodeName, NotTaken)>) -> BeaconError {
        let attempts = failures.into_iter().map(|(node, failure)| (node, failure.error)).collect();
        BeaconError::AllFailed { call: self.call, budget: self.budget, attempts }
    }
}

/// Tells whether a block is out.
#[derive(Debug)]
pub struct BlockOutcome(Reports);

impl BlockOutcome {
    /// Waits until one beacon node has the block. One that was only broadcast counts when the attempts end:
    /// the chain may have it, and will tell.
    ///
    /// # Errors
    /// No node took or broadcast it.
    pub async fn wait(mut self) -> Result<(), BeaconError> {
        let Err(failures) = self.0.first_success().await else { return Ok(()) };
        let is_broadcast = failures.iter().any(|(_, failure)| failure.verdict >= Verdict::PassedOn);
        let error = self.0.error(failures);
        if !is_broadcast {
            return Err(error);
        }
        tracing::warn!(%error, "block broadcast but not imported: check the beacon nodes' logs");
        Ok(())
    }
}

/// Takes the payload of a block that is being published. Dropping it says that none follows.
#[derive(Debug)]
pub struct PayloadOutlet<P> {
    payload: watch::Sender<Option<Arc<P>>>,
    reports: Reports,
}

impl<P: From<SignedEnvelopeContents>> PayloadOutlet<P> {
    /// Hands the payload to every node's task, and waits until one node has taken it.
    ///
    /// # Errors
    /// No node took it.
    pub async fn publish(mut self, payload: SignedEnvelopeContents) -> Result<(), BeaconError> {
        self.payload.send_replace(Some(Arc::new(payload.into())));
        let outcome = self.reports.first_success().await;
        outcome.map_err(|failures| self.reports.error(failures))
    }
}

/// Starts one task for each node.
pub fn publish<N: Publisher>(
    nodes: Vec<N>,
    times: PublicationTimes,
) -> (BlockOutcome, PayloadOutlet<N::Payload>) {
    let pace = Pace { start: Instant::now(), times, is_for_attesters: false };
    let payload = watch::Sender::new(None);
    let channel = |call| {
        let (report, reports) = mpsc::channel(nodes.len().max(1));
        (report, Reports { call, budget: times.end, reports })
    };
    let (report_block, of_block) = channel(Call::PublishBlock);
    let (report_payload, of_payload) = channel(Call::PublishPayload);
    for node in nodes {
        tokio::spawn(serve(node, pace, payload.subscribe(), report_block.clone(), report_payload.clone()));
    }
    (BlockOutcome(of_block), PayloadOutlet { payload, reports: of_payload })
}

/// The task of one node.
async fn serve<N: Publisher>(
    node: N,
    pace: Pace,
    mut payload: watch::Receiver<Option<Arc<N::Payload>>>,
    report_block: mpsc::Sender<Report>,
    report_payload: mpsc::Sender<Report>,
) {
    let may_have_block = Notify::new();
    let took_payload = Notify::new();
    let block = async {
        let outcome = tokio::select! {
            biased;
            outcome = deliver_block(&node, pace, &may_have_block) => outcome,
            () = took_payload.notified() => Ok(()),
        };
        may_have_block.notify_one();
        report(report_block, node.name(), Call::PublishBlock, outcome);
    };
    let payload = async {
        let signed = payload.wait_for(Option::is_some).await.ok().and_then(|signed| signed.clone());
        let Some(payload) = signed else { return };
        let last_call = pace.last_call();
        let _is_blind = timeout_at(last_call, may_have_block.notified()).await.is_err();
        let outcome = deliver_payload(&node, pace, &payload).await;
        if outcome.is_ok() {
            took_payload.notify_one();
        }
        report(report_payload, node.name(), Call::PublishPayload, outcome);
    };
    tokio::join!(biased; block, payload);
}

#[expect(clippy::needless_pass_by_value, reason = "the caller's wait ends when all senders are dropped")]
fn report(to: mpsc::Sender<Report>, node: NodeName, call: Call, outcome: Result<(), NotTaken>) {
    if let Err(NotTaken { error, .. }) = &outcome {
        tracing::debug!(%node, %call, %error, "publication ended at a beacon node that did not take it");
    }
    // The receiver is gone if another node was faster.
    let _ = to.try_send((node, outcome));
}

/// Sends the block until the node answers 200, or shows that it has the block. Every operator publishes it,
/// so gossip may be first, and clients answer for a known block with anything from 200 to 500.
async fn deliver_block(node: &impl Publisher, pace: Pace, may_have_block: &Notify) -> Result<(), NotTaken> {
    let verdict = watch::Sender::new(None);
    let hurried = Pace { is_for_attesters: true, ..pace };
    let pause = |failure: &NotTaken, failures| {
        verdict.send_replace(Some(failure.verdict));
        Some(match failure.verdict {
            Verdict::Unanswered => hurried.pause(failures),
            // The node has the bytes, and is probably importing the block or about to hear of it.
            Verdict::Refused | Verdict::PassedOn | Verdict::Known => {
                hurried.in_time(doubled(pace.times.max_pause, failures))
            }
        })
    };
    let mut sending = std::pin::pin!(repeat(hurried, || node.send_block(), pause));
    let mut looking = std::pin::pin!(look_for_block(node, pace, verdict.subscribe(), may_have_block));
    tokio::select! {
        biased;
        sent = &mut sending => if sent.is_ok() || looking.await { Ok(()) } else { sent },
        is_there = &mut looking => if is_there { Ok(()) } else { sending.await },
    }
}

/// Asks the node for the block until it has it, from its first `verdict` on or when that is overdue.
async fn look_for_block(
    node: &impl Publisher,
    pace: Pace,
    mut verdict: watch::Receiver<Option<Verdict>>,
    may_have_block: &Notify,
) -> bool {
    let _is_overdue = timeout(pace.in_time(pace.times.max_pause), verdict.changed()).await.is_err();
    let was_untold = AtomicBool::new(false);
    let look = || async {
        let has_block = timeout(pace.stall(), node.has_block()).await.ok().flatten();
        let is_untold = has_block.is_none() && *verdict.borrow() > Some(Verdict::Unanswered);
        if was_untold.swap(is_untold, Ordering::Relaxed) && is_untold {
            // Its answer for the block is all that this node will tell. Once may be a broken connection.
            may_have_block.notify_one();
        }
        has_block == Some(true)
    };
    poll(pace, look).await
}

/// Sends the payload until the node answers 200, or another request cannot change anything there.
async fn deliver_payload<N: Publisher>(node: &N, pace: Pace, payload: &N::Payload) -> Result<(), NotTaken> {
    // A 202 may mean that the blobs were dropped, or that the payload is known, and an envelope that the node
    // serves does not tell which. So it ends the attempts only if the node had all before that request.
    let has_all = AtomicBool::new(false);
    let send = || async {
        let had_all = has_all.load(Ordering::Relaxed);
        let Err(failure) = node.send_payload(payload).await else { return Ok(()) };
        if failure.verdict == Verdict::PassedOn {
            if had_all {
                return Ok(());
            }
            let look = async { node.has_payload().await && node.has_block().await != Some(false) };
            has_all.store(timeout(pace.times.max_pause, look).await.unwrap_or(false), Ordering::Relaxed);
        }
        Err(failure)
    };
    let pause = |failure: &NotTaken, failures| match failure.verdict {
        // Such a node refuses every repetition before it looks at the blobs.
        Verdict::Known => None,
        Verdict::PassedOn if has_all.load(Ordering::Relaxed) => Some(pace.in_time(pace.times.stall)),
        Verdict::Unanswered | Verdict::Refused | Verdict::PassedOn => Some(pace.pause(failures)),
    };
    let Err(failure) = repeat(pace, send, pause).await else { return Ok(()) };
    // It may have come through another beacon node, or from an operator who shares this one.
    let is_there = match failure.verdict {
        Verdict::Known => poll(pace, || node.has_payload()).await,
        Verdict::Refused | Verdict::PassedOn => node.has_payload().await,
        Verdict::Unanswered => false,
    };
    if is_there { Ok(()) } else { Err(failure) }
}

/// Calls `send` until it succeeds, the time is up, or `pause` returns `None` for a failure and their number.
/// A request that hangs stays open beside the next, as it may only be slow. Fails with the most telling
/// answer.
async fn repeat<F: Future<Output = Result<(), NotTaken>>>(
    pace: Pace,
    send: impl Fn() -> F,
    pause: impl Fn(&NotTaken, u32) -> Option<Duration>,
) -> Result<(), NotTaken> {
    let mut next = Instant::now();
    let mut end = pace.end();
    let mut open = FuturesUnordered::new();
    let mut failures = 0_u32;
    let mut telling = NotTaken { verdict: Verdict::Unanswered, error: CallError::Timeout };
    loop {
        tokio::select! {
            biased;
            Some(answer) = open.next() => {
                let Err(failure) = answer else { return Ok(()) };
                failures = failures.saturating_add(1);
                let pause = pause(&failure, failures);
                next = Instant::now() + pause.unwrap_or_default();
                if pause.is_none() {
                    end = next;
                }
                telling = std::cmp::max_by_key(telling, failure, |failure| failure.verdict);
            }
            () = sleep_until(next), if next < end && open.len() < MAX_OPEN_REQUESTS => {
                open.push(send());
                // If two hang, the last one is kept for the time until the payload is due.
                let is_for_attesters = pace.is_for_attesters && open.len() == 1;
                next = Instant::now() + Pace { is_for_attesters, ..pace }.stall();
            }
            else => return Err(telling),
        }
    }
}

/// Calls `look` until it says yes or the time is up.
async fn poll<F: Future<Output = bool>>(pace: Pace, look: impl Fn() -> F) -> bool {
    let end = pace.end();
    let mut failures = 0_u32;
    while !look().await {
        failures = failures.saturating_add(1);
        let left = end.saturating_duration_since(Instant::now());
        if left.is_zero() {
            return false;
        }
        sleep(pace.pause(failures).min(left)).await;
    }
    true
}

#[cfg(test)]
mod tests;
