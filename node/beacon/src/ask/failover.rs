//! Reads: one node after the other, the first good answer wins.
//!
//! The best node is asked first. A failure moves on to the next at once; silence does so when the patience of the call is over,
//! without giving the silent node up. So a dead or slow node costs one patience, never the whole budget, and answers that come
//! from two nodes are not compared here: the first that can be read is taken. A 4xx is not the end either: a node whose head is one
//! block behind refuses what the next one serves.

use crate::ask::gather::Answers;
use crate::http::call::{Budget, Call};
use crate::http::error::{BeaconError, CallError, Result};
use crate::node::Node;
use futures::stream::{FuturesUnordered, StreamExt};
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep_until, timeout_at};

/// Asks `nodes` in their order until one gives a good answer. An empty list fails at once.
pub(crate) async fn first_good<T, F>(
    nodes: Vec<Arc<Node>>,
    call: Call,
    budget: Budget,
    ask: impl Fn(Arc<Node>, Instant) -> F,
) -> Result<(Arc<Node>, T)>
where
    F: Future<Output = Result<T, CallError>>,
{
    let (first, _) = race(nodes, (1, Duration::ZERO), call, budget, ask).await?;
    Ok(first)
}

/// As [`first_good`], but the first `at_once` nodes are asked at the same moment. Those after them are asked, one by one, when all
/// before have failed or were silent for the patience of the call. After the first answer no further node is asked, and the answers
/// of those under way are taken too until `wait` after the start. A node that failed its last call is not waited for.
pub(crate) async fn race<T, F>(
    nodes: Vec<Arc<Node>>,
    (at_once, wait): (usize, Duration),
    call: Call,
    budget: Budget,
    ask: impl Fn(Arc<Node>, Instant) -> F,
) -> Result<((Arc<Node>, T), Answers<T>)>
where
    F: Future<Output = Result<T, CallError>>,
{
    let (deadline, until) = (Instant::now() + budget.total, Instant::now() + wait);
    let mut waiting = nodes.into_iter();
    let mut under_way = FuturesUnordered::new();
    let (mut attempts, mut awaited) = (Vec::new(), Vec::new());
    let start = |node: Arc<Node>| {
        let answer = ask(Arc::clone(&node), deadline);
        async move { (node, answer.await) }
    };
    let mut due = at_once.max(1);
    let mut patience_ends = Instant::now();
    let first = loop {
        for node in waiting.by_ref().take(due) {
            if node.health().is_reliable() {
                awaited.push(node.id);
            }
            under_way.push(start(node));
            patience_ends = Instant::now() + budget.patience;
        }
        let another = waiting.len() > 0;
        due = tokio::select! {
            answer = under_way.next() => {
                let Some((node, answer)) = answer else {
                    return Err(BeaconError::AllFailed { call, budget: budget.total, attempts });
                };
                awaited.retain(|id| *id != node.id);
                match answer {
                    Ok(value) => break (node, value),
                    Err(error) => attempts.push((node.name.clone(), error)),
                }
                // Among racers one failure says nothing about the others.
                usize::from(at_once <= 1 || under_way.is_empty())
            }
            () = sleep_until(patience_ends), if another => 1,
        };
    };
    let mut later = Answers::new();
    while !awaited.is_empty()
        && Instant::now() < until
        && let Ok(Some((node, answer))) = timeout_at(until, under_way.next()).await
    {
        awaited.retain(|id| *id != node.id);
        later.extend(answer.ok().map(|value| (node, value)));
    }
    Ok((first, later))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ask::gather::tests::node;
    use std::sync::Mutex;
    use tokio::time::sleep;

    const BUDGET: Budget = Budget { total: Duration::from_secs(4), patience: Duration::from_secs(1) };

    /// What a node does: answers or fails after so many milliseconds, or is silent until the deadline, perhaps after a failure.
    #[derive(Clone, Copy)]
    enum Does {
        Answer(u64),
        Fail(u64),
        Nothing,
        Down,
    }
    use Does::{Answer, Down, Fail, Nothing};

    /// Who won, who was asked and when, and how long it took: all in virtual milliseconds.
    async fn run(at_once: usize, nodes: &[Does]) -> (Option<usize>, Vec<(usize, u64)>, u64) {
        let (answers, asked, took) = waiting((at_once, 0), nodes).await;
        (answers.first().copied(), asked, took)
    }

    /// The same with a wait for further answers, and all who answered.
    async fn waiting((at_once, wait): (usize, u64), nodes: &[Does]) -> (Vec<usize>, Vec<(usize, u64)>, u64) {
        let start = Instant::now();
        let millis = || u64::try_from(start.elapsed().as_millis()).unwrap();
        let asked = Mutex::new(Vec::new());
        let ask = |node: Arc<Node>, deadline| {
            asked.lock().unwrap().push((node.id.0, millis()));
            let does = nodes[node.id.0];
            async move {
                match does {
                    Answer(after) => {
                        sleep(Duration::from_millis(after)).await;
                        Ok(())
                    }
                    Fail(after) => {
                        sleep(Duration::from_millis(after)).await;
                        Err(CallError::Busy)
                    }
                    Nothing | Down => {
                        sleep_until(deadline).await;
                        Err(CallError::Timeout)
                    }
                }
            }
        };
        let list: Vec<_> = (0..nodes.len()).map(node).collect();
        for (node, _) in list.iter().zip(nodes).filter(|(_, does)| matches!(does, Down)) {
            node.health().note_failure("gone".into());
        }
        let answers =
            race(list, (at_once, Duration::from_millis(wait)), Call::ProduceBlock, BUDGET, ask).await;
        let answers = answers.into_iter().flat_map(|(first, later)| std::iter::once(first).chain(later));
        (answers.map(|(node, ())| node.id.0).collect(), asked.into_inner().unwrap(), millis())
    }

    #[tokio::test(start_paused = true)]
    async fn later_answers_are_taken_until_the_wait_ends() {
        let answers = async |nodes: &[Does]| {
            let (answers, _, took) = waiting((2, 1_250), nodes).await;
            (answers, took)
        };
        assert_eq!(answers(&[Answer(1_100), Answer(200)]).await, (vec![1, 0], 1_100));
        assert_eq!(answers(&[Answer(1_300), Answer(200)]).await, (vec![1], 1_250));
        assert_eq!(answers(&[Fail(300), Answer(200)]).await, (vec![1], 300));
        assert_eq!(
            answers(&[Answer(1_400), Answer(1_300)]).await,
            (vec![1], 1_300),
            "the first after the wait"
        );
        assert_eq!(answers(&[Down, Answer(200)]).await, (vec![1], 200), "it failed its last call");
        let (_, asked, _) = waiting((2, 1_250), &[Nothing, Answer(200), Answer(1)]).await;
        assert_eq!(asked, [(0, 0), (1, 0)], "a node that lags is not asked when there is a block");
    }

    #[tokio::test(start_paused = true)]
    async fn a_good_node_is_the_only_one_asked() {
        assert_eq!(run(1, &[Answer(900), Answer(1)]).await, (Some(0), vec![(0, 0)], 900));
    }

    #[tokio::test(start_paused = true)]
    async fn a_failure_moves_on_at_once_and_silence_after_the_patience() {
        assert_eq!(run(1, &[Fail(30), Answer(20)]).await, (Some(1), vec![(0, 0), (1, 30)], 50));
        assert_eq!(run(1, &[Nothing, Answer(20)]).await, (Some(1), vec![(0, 0), (1, 1_000)], 1_020));
        let third = (Some(2), vec![(0, 0), (1, 1_000), (2, 1_300)], 1_305);
        assert_eq!(run(1, &[Nothing, Fail(300), Answer(5)]).await, third);
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_node_may_still_win() {
        assert_eq!(run(1, &[Answer(1_500), Nothing]).await, (Some(0), vec![(0, 0), (1, 1_000)], 1_500));
    }

    #[tokio::test(start_paused = true)]
    async fn when_all_fail_or_are_silent_the_budget_is_the_end() {
        assert_eq!(run(1, &[Fail(10), Fail(10)]).await, (None, vec![(0, 0), (1, 10)], 20));
        assert_eq!(run(1, &[Nothing, Nothing]).await, (None, vec![(0, 0), (1, 1_000)], 4_000));
        assert_eq!(run(3, &[Nothing, Nothing, Nothing]).await.2, 4_000);
        assert_eq!(run(1, &[]).await, (None, vec![], 0));
    }

    #[tokio::test(start_paused = true)]
    async fn racers_start_together_and_the_others_wait_for_their_failure_or_silence() {
        let both = vec![(0, 0), (1, 0)];
        assert_eq!(run(2, &[Nothing, Answer(400), Answer(1)]).await, (Some(1), both.clone(), 400));
        let after_one_failure = run(2, &[Fail(100), Answer(400), Answer(1)]).await;
        assert_eq!(after_one_failure, (Some(1), both, 400), "one racer is left");
        let after_both = run(2, &[Fail(100), Fail(200), Answer(1)]).await;
        assert_eq!(after_both, (Some(2), vec![(0, 0), (1, 0), (2, 200)], 201));
        let after_silence = run(2, &[Nothing, Nothing, Answer(1)]).await;
        assert_eq!(after_silence, (Some(2), vec![(0, 0), (1, 0), (2, 1_000)], 1_001));
    }
}
