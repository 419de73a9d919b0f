//! Sends one [`Question`] to the beacon nodes, and decides how long to wait. Speed only breaks ties.
//!
//! The next node is tried at once after a failure, or after a delay if there is no response; the slow request
//! continues. Meanwhile a node that lacked the block is asked as soon as it has it.

use crate::belief::question::{Basis, Grade, Question};
use crate::http::event::NodeId;
use futures::future::Either;
use futures::stream::{FuturesUnordered, StreamExt};
use std::cmp::Reverse;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout_at};
use types::Slot;
use types::rules::Timetable;

/// A node's response.
#[derive(Debug)]
pub(crate) struct Answer<T> {
    pub node: NodeId,
    pub value: T,
    basis: Basis,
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
    let is_agreed = answer.voices >= question.belief.agreement;
    (answer.grade > Grade::Behind && (is_agreed || !question.must_agree)).then_some((answer.grade, is_agreed))
}

/// Grades all responses, and counts their voices.
fn weigh<T>(question: &Question, answers: &mut [Answer<T>], is_same: impl Fn(&T, &T) -> bool) {
    let others = |one: &Answer<T>| {
        answers.iter().filter(|other| other.node != one.node && is_same(&other.value, &one.value)).count()
    };
    let counts: Vec<_> = answers.iter().map(others).collect();
    for (answer, others) in answers.iter_mut().zip(counts) {
        answer.grade = question.grade(answer.node, answer.basis);
        answer.voices = others.saturating_add(1);
    }
}

/// Queries `nodes`, in order of preference. Each `ask` must time out by itself. `until_head` ends when a node
/// has a block of that slot.
pub(crate) async fn choose<T, E, F, H>(
    question: &Question,
    mut nodes: Vec<NodeId>,
    failover_delay: Duration,
    ask: impl Fn(NodeId) -> F,
    until_head: impl Fn(NodeId, Slot) -> H,
    is_same: impl Fn(&T, &T) -> bool,
) -> Outcome<T, E>
where
    F: Future<Output = Result<(Basis, T), E>>,
    H: Future<Output = ()>,
{
    let mut question = question.clone();
    let at_once = question.line_up(&mut nodes);
    let start = |node: NodeId, is_retry: bool| {
        let answer = ask(node);
        Either::Left(async move {
            if is_retry {
                sleep(Timetable::PUBLIC.retry_pause()).await;
            }
            (node, Some(answer.await))
        })
    };
    let catch_up = |node: NodeId, slot: Slot| {
        let has_head = until_head(node, slot);
        Either::Right(async move {
            has_head.await;
            (node, None)
        })
    };
    let began = Instant::now();
    let wait_ends = began + question.wait;
    let mut last_resort = question.last_resort.map(|after| began + after);
    let mut is_last_resort = false;
    let mut failover_at = began;
    let mut due = at_once;
    let mut unasked = nodes.clone();
    let mut under_way = FuturesUnordered::new();
    let mut requests = 0_usize;
    // Each node is asked again at most once: Prysm repeats its first answer of a slot.
    let mut watched = Vec::new();
    let mut caught_up = Vec::new();
    for node in nodes.iter().copied().skip(at_once) {
        if let Some(slot) = question.lacked_by(node) {
            watched.push(node);
            under_way.push(catch_up(node, slot));
        }
    }
    let mut open = nodes;
    let mut answers = Vec::<Answer<T>>::new();
    let mut failures = Vec::<(NodeId, E)>::new();
    let mut slow = Vec::new();
    loop {
        let best = answers.iter().filter_map(|answer| rank(&question, answer)).max();
        let is_good = best.is_some_and(|(grade, _)| grade >= Grade::Doubtful(None));
        let count = match best {
            _ if is_good => 0,
            Some((Grade::PaysAnother(_), _)) => unasked.len(),
            _ => due.min(unasked.len()),
        };
        for node in unasked.drain(..count) {
            under_way.push(start(node, false));
            requests += 1;
            failover_at = Instant::now() + failover_delay;
        }
        let mut working = open.iter().copied().filter(|node| !unasked.contains(node));
        let is_coming = |node: &NodeId| !caught_up.contains(node) && question.is_nearly_there(*node);
        match best {
            Some((Grade::PaysAnother(_), _)) if !is_last_resort && watched.iter().any(is_coming) => {}
            _ if requests == 0 => break,
            Some((grade, true)) if question.is_settled_by(grade) => break,
            Some((Grade::Stale(slot), _)) if open.iter().all(|node| question.reach(*node) <= slot) => break,
            Some((Grade::PaysAnother(_), _)) if open.iter().all(|node| question.reach(*node).is_none()) => {
                break;
            }
            Some((grade, _)) if is_last_resort && question.settles_for(grade) => break,
            _ if is_good && Instant::now() >= wait_ends => {
                slow.extend(working.filter(|_| !question.wait.is_zero()));
                break;
            }
            _ if is_good && !working.any(|node| question.is_awaited(node)) => break,
            _ => {}
        }
        let until = if is_good { Some(wait_ends) } else { (!unasked.is_empty()).then_some(failover_at) };
        let next = match until.into_iter().chain(last_resort).min() {
            Some(until) => timeout_at(until, under_way.next()).await,
            None => Ok(under_way.next().await),
        };
        due = 0;
        match next {
            Err(_) if last_resort.take_if(|at| *at <= Instant::now()).is_some() => {
                is_last_resort = true;
                question.take_stale();
                weigh(&question, &mut answers, &is_same);
            }
            Err(_) => due = 1,
            Ok(None) => break,
            Ok(Some((node, None))) if open.contains(&node) && !unasked.contains(&node) => {
                // It was asked meanwhile, perhaps too early.
                watched.retain(|other| *other != node);
            }
            Ok(Some((node, None))) => {
                caught_up.push(node);
                if !is_good {
                    unasked.retain(|other| *other != node);
                    open.retain(|other| *other != node);
                    open.push(node);
                    under_way.push(start(node, false));
                    requests += 1;
                }
            }
            Ok(Some((node, Some(answer)))) => {
                requests -= 1;
                open.retain(|other| *other != node);
                failures.retain(|(other, _)| *other != node);
                // Among nodes that were asked together, one failure says nothing about the others.
                due = usize::from(at_once <= 1 || requests == 0);
                match answer {
                    Ok((basis, value)) => {
                        let grade = question.grade(node, basis);
                        answers.retain(|earlier| earlier.node != node);
                        answers.push(Answer { node, value, basis, grade, voices: 1 });
                        weigh(&question, &mut answers, &is_same);
                        let is_old = matches!(grade, Grade::Behind | Grade::Stale(_));
                        if let Some(slot) = question.lacked_by(node).filter(|_| is_old)
                            && !watched.contains(&node)
                        {
                            watched.push(node);
                            under_way.push(catch_up(node, slot));
                        }
                    }
                    Err(error) => {
                        failures.push((node, error));
                        if question.is_asked_again(node, &open) {
                            under_way.push(start(node, true));
                            requests += 1;
                        }
                    }
                }
            }
        }
    }
    answers.sort_by_key(|answer| (Reverse(rank(&question, answer)), answer.node));
    let refused = answers.split_off(answers.partition_point(|answer| rank(&question, answer).is_some()));
    let best = answers.first().and_then(|answer| rank(&question, answer));
    let equals = answers.partition_point(|answer| rank(&question, answer) == best);
    Outcome { accepted: answers, equals, refused, failures, slow }
}
