//! Sends one [`Question`] to the beacon nodes, and decides how long to wait. Speed only breaks ties.
//!
//! The next node is tried at once after a failure, or after a delay if there is no response; the slow request
//! continues.

use crate::belief::question::{Basis, Grade, Question};
use crate::http::event::NodeId;
use futures::stream::{FuturesUnordered, StreamExt};
use std::cmp::Reverse;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout_at};

/// Delay before a failed beacon node is retried.
const RETRY_DELAY: Duration = Duration::from_millis(100);

/// A node's response.
#[derive(Debug)]
pub(crate) struct Answer<T> {
    pub node: NodeId,
    pub value: T,
    pub grade: Grade,
    /// Number of nodes with this same response.
    pub voices: usize,
}

/// A request's results.
#[derive(Debug)]
pub(crate) struct Outcome<T, E> {
    /// The accepted responses, best first. Ties are in the order of `beacon.urls`.
    pub accepted: Vec<Answer<T>>,
    /// Number of responses tied for best.
    pub equals: usize,
    pub refused: Vec<Answer<T>>,
    pub failures: Vec<(NodeId, E)>,
    /// Beacon nodes that had not responded when the wait ended.
    pub slow: Vec<NodeId>,
}

/// Returns a response's grade, and whether enough nodes share it; `None` if unusable.
fn rank<T>(question: &Question, answer: &Answer<T>) -> Option<(Grade, bool)> {
    let is_agreed = answer.voices >= question.agreement();
    (answer.grade > Grade::Behind && (is_agreed || !question.must_agree)).then_some((answer.grade, is_agreed))
}

/// Queries `nodes`, in order of preference. Each `ask` must time out by itself.
pub(crate) async fn choose<T, E, F>(
    question: &Question,
    mut nodes: Vec<NodeId>,
    failover_delay: Duration,
    ask: impl Fn(NodeId) -> F,
    is_same: impl Fn(&T, &T) -> bool,
) -> Outcome<T, E>
where
    F: Future<Output = Result<(Basis, T), E>>,
{
    let at_once = question.line_up(&mut nodes);
    let start = |node: NodeId, is_retry: bool| {
        let answer = ask(node);
        async move {
            if is_retry {
                sleep(RETRY_DELAY).await;
            }
            (node, answer.await)
        }
    };
    let (mut unasked, mut under_way) = (nodes.clone().into_iter(), FuturesUnordered::new());
    let (mut open, mut answers, mut failures) = (nodes, Vec::<Answer<T>>::new(), Vec::<(NodeId, E)>::new());
    let (wait_ends, mut failover_at, mut due) = (Instant::now() + question.wait, Instant::now(), at_once);
    let mut slow = Vec::new();
    loop {
        let best = answers.iter().filter_map(|answer| rank(question, answer)).max();
        let is_good = best.is_some_and(|(grade, _)| grade >= Grade::Doubtful(None));
        for node in unasked.by_ref().take(if is_good { 0 } else { due }) {
            under_way.push(start(node, false));
            failover_at = Instant::now() + failover_delay;
        }
        let mut working = open.iter().copied().filter(|node| !unasked.as_slice().contains(node));
        match best {
            Some((grade, true)) if question.is_settled_by(grade) => break,
            Some((Grade::Stale(slot), _)) if open.iter().all(|node| question.reach(*node) <= slot) => break,
            _ if is_good && Instant::now() >= wait_ends => {
                slow.extend(working.filter(|_| !question.wait.is_zero()));
                break;
            }
            _ if is_good && !working.any(|node| question.is_awaited(node)) => break,
            _ => {}
        }
        let until = if is_good { Some(wait_ends) } else { (unasked.len() > 0).then_some(failover_at) };
        let next = match until {
            Some(until) => timeout_at(until, under_way.next()).await,
            None => Ok(under_way.next().await),
        };
        let Ok(next) = next else {
            due = 1;
            continue;
        };
        let Some((node, answer)) = next else { break };
        open.retain(|other| *other != node);
        failures.retain(|(other, _)| *other != node);
        // Among nodes that were asked together, one failure says nothing about the others.
        due = usize::from(at_once <= 1 || under_way.is_empty());
        match answer {
            Ok((basis, value)) => {
                let mut voices = 1;
                for same in answers.iter_mut().filter(|other| is_same(&other.value, &value)) {
                    same.voices += 1;
                    voices += 1;
                }
                answers.push(Answer { node, value, grade: question.grade(node, basis), voices });
            }
            Err(error) => {
                failures.push((node, error));
                if question.is_asked_again(node, &open) {
                    under_way.push(start(node, true));
                }
            }
        }
    }
    answers.sort_by_key(|answer| (Reverse(rank(question, answer)), answer.node));
    let refused = answers.split_off(answers.partition_point(|answer| rank(question, answer).is_some()));
    let best = answers.first().and_then(|answer| rank(question, answer));
    let equals = answers.partition_point(|answer| rank(question, answer) == best);
    Outcome { accepted: answers, equals, refused, failures, slow }
}
