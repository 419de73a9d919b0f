//! Sends a submission to all beacon nodes at once; the first to accept all of it wins.
//!
//! Each node has its own task, so the others still get the submission after the first has accepted; none
//! outlives the call's budget. A broken connection or a gateway error is retried within the budget (resending
//! is safe: a node returns 200 or reports the duplicate). A node that refuses a duty's messages is asked
//! again while another is silent. If no node accepts the whole batch, an item counts as refused only if every
//! node that looked at the items refused it. Blocks and payloads take another way: `publication`.

use crate::ask::parts::Batch;
use crate::http::Request;
use crate::http::call::{Budget, Call};
use crate::http::error::{BeaconError, CallError, ItemFailure, NodeName, Result};
use crate::node::Node;
use crate::node::supervise::Supervision;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep, timeout};

/// Maximum retries after a gateway error.
const MAX_GATEWAY_RETRIES: u32 = 2;
/// Maximum repetitions at a node that has failed while another has not answered.
const MAX_REPEATS_MEANWHILE: u32 = 3;
/// Maximum number of times the retry delay doubles.
const DOUBLINGS: u32 = 3;

/// The result of a batch.
#[derive(Debug, Clone, PartialEq, Eq)]
#[must_use = "a batch can be accepted in part"]
pub struct Submission {
    /// The responding beacon node.
    pub node: NodeName,
    /// The items that no node accepted; empty when one node accepted all.
    pub refused: Vec<ItemFailure>,
}

/// Data to send.
pub(crate) enum Outgoing {
    /// A request.
    One(Request),
    /// Items that can be sent in parts.
    Many(Batch),
}

impl From<Request> for Outgoing {
    fn from(request: Request) -> Self {
        Self::One(request)
    }
}

impl From<Batch> for Outgoing {
    fn from(batch: Batch) -> Self {
        Self::Many(batch)
    }
}

impl Outgoing {
    async fn send(
        &self,
        node: &Node,
        call: Call,
        budget: Budget,
        deadline: Instant,
    ) -> Result<(), CallError> {
        let send = |request: Request| async move { submit(node, call, &request, budget, deadline).await };
        match self {
            Self::Many(batch) => batch.send_all(call, send).await,
            Self::One(request) => send(request.clone()).await,
        }
    }
}

/// Sends `request` to all `nodes`.
pub(crate) async fn submit_to_all(
    supervision: &Arc<Supervision>,
    nodes: Vec<Arc<Node>>,
    call: Call,
    request: Outgoing,
) -> Result<Submission> {
    let budget = supervision.budgets.of(call);
    let deadline = Instant::now() + budget.total;
    let has_items = call.is_itemwise() || matches!(request, Outgoing::Many(_));
    let request = Arc::new(request);
    let (tell, mut outcomes) = mpsc::channel(nodes.len().max(1).saturating_mul(2));
    let asked = nodes.len();
    let is_down = |node: &Node| {
        let is_lost = node.health().is_lost();
        is_lost || call.shows_illness() && node.routes().fails(call)
    };
    let mut awaited: Vec<_> = nodes.iter().filter(|node| !is_down(node)).map(|node| node.id).collect();
    let is_any_there = !awaited.is_empty();
    let round = supervision.stored_recipients().round;
    for node in nodes {
        // One attempt is enough for a node that is known to be down or to fail this call, unless all are.
        let is_spared = is_any_there && !awaited.contains(&node.id);
        let budget = if is_spared { Budget { hedge_delay: budget.total, ..budget } } else { budget };
        let (tell, request, supervision) = (tell.clone(), Arc::clone(&request), Arc::clone(supervision));
        tokio::spawn(async move {
            let sending = request.send(&node, call, budget, deadline);
            let outcome = if call == Call::RegisterValidators {
                node.register(&supervision.budgets, sending).await
            } else {
                sending.await
            };
            if call.is_for_every_node() {
                supervision.record_preparation_result(&node, call, round, &outcome);
            }
            // The receiver is gone if another node was faster, which is fine.
            let has_failed = outcome.is_err();
            let _ = tell.try_send((Arc::clone(&node), outcome));
            if has_failed && call.is_itemwise() && !is_spared {
                let send = || request.send(&node, call, budget, deadline);
                if repeat_meanwhile(supervision.budgets.data.hedge_delay, tell.closed(), send).await {
                    let _ = tell.try_send((node, Ok(())));
                }
            }
        });
    }
    drop(tell);
    let mut attempts = Vec::new();
    while attempts.len() < asked {
        let next = if is_any_there && awaited.is_empty() {
            timeout(supervision.budgets.data.hedge_delay, outcomes.recv()).await.ok().flatten()
        } else {
            outcomes.recv().await
        };
        let Some((node, outcome)) = next else { break };
        awaited.retain(|other| *other != node.id);
        match outcome {
            Ok(()) => return Ok(Submission { node: node.name.clone(), refused: Vec::new() }),
            Err(error) => attempts.push((node, error)),
        }
    }
    // The error of a node that fails every such call is no verdict on what was sent.
    let has_a_verdict =
        |node: &Node| !call.shows_illness() || !node.routes().fails(call) || node.health().is_lost();
    if attempts.iter().any(|(node, _)| !is_down(node)) {
        attempts.retain(|(node, _)| has_a_verdict(node));
    }
    if call == Call::RegisterValidators && attempts.iter().any(|(_, error)| error.takes_no_registrations()) {
        // An error from a node that is down or syncing says nothing about relays, unless it is known to have
        // one.
        attempts.retain(|(node, error)| {
            let health = node.health();
            let is_at_work = health.verified_head().is_some() && !error.is_transport();
            error.takes_no_registrations() || is_at_work || health.relay.was_present()
        });
    }
    let attempts: Vec<_> = attempts.into_iter().map(|(node, error)| (node.name.clone(), error)).collect();
    match refused_by_all(&attempts).filter(|_| has_items) {
        Some((node, refused)) => Ok(Submission { node, refused }),
        None => Err(BeaconError::AllFailed { call, budget: budget.total, attempts }),
    }
}

/// Sends again to a node that has failed, until the submission has `ended`; returns whether it accepted. The
/// caller repeats a failed submission, but a node that hangs would hold that failure back for too long.
async fn repeat_meanwhile<F: Future<Output = Result<(), CallError>>>(
    first_pause: Duration,
    ended: impl Future<Output = ()>,
    send: impl Fn() -> F,
) -> bool {
    let repeating = async {
        for repeats in 0..MAX_REPEATS_MEANWHILE {
            sleep(first_pause.saturating_mul(2_u32.saturating_pow(repeats))).await;
            if send().await.is_ok() {
                return true;
            }
        }
        false
    };
    tokio::select! {
        biased;
        () = ended => false,
        is_accepted = repeating => is_accepted,
    }
}

async fn submit(
    node: &Node,
    call: Call,
    request: &Request,
    budget: Budget,
    deadline: Instant,
) -> Result<(), CallError> {
    let mut failures = 0_u32;
    loop {
        let Err(error) = node.ask(call, request, deadline, |_| Ok(())).await else { return Ok(()) };
        // The caller retries relay failures, after a delay.
        let is_hiccup =
            error.is_gateway_error() && failures < MAX_GATEWAY_RETRIES && call != Call::RegisterValidators;
        let pause = budget.hedge_delay.saturating_mul(2_u32.saturating_pow(failures.min(DOUBLINGS)));
        if !(error.is_transport() || is_hiccup) || Instant::now() + pause >= deadline {
            return Err(error);
        }
        failures = failures.saturating_add(1);
        sleep(pause).await;
    }
}

/// Returns the items refused by every node that listed failures, with the first node's reasons; `None`
/// without a list.
fn refused_by_all(attempts: &[(NodeName, CallError)]) -> Option<(NodeName, Vec<ItemFailure>)> {
    let mut lists = attempts.iter().filter_map(|(node, error)| match error {
        CallError::Status { failures, .. } if !failures.is_empty() => Some((node, failures)),
        CallError::Status { .. }
        | CallError::Timeout
        | CallError::Connect(_)
        | CallError::Broken(_)
        | CallError::TooLarge { .. }
        | CallError::Malformed(_)
        | CallError::Outvoted { .. }
        | CallError::Disputed { .. }
        | CallError::ToldLater { .. }
        | CallError::FirstUntold
        | CallError::Behind
        | CallError::OtherBranch
        | CallError::Optimistic
        | CallError::Unverified { .. }
        | CallError::LacksTarget
        | CallError::EpochOver
        | CallError::Busy
        | CallError::Unconfirmed
        | CallError::AnotherChain => None,
    });
    let (node, first) = lists.next()?;
    let mut refused = first.clone();
    for (_, other) in lists {
        refused.retain(|item| other.iter().any(|candidate| candidate.index == item.index));
    }
    Some((node.clone(), refused))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn refusal(node: &str, items: &[usize]) -> (NodeName, CallError) {
        let failures = items.iter().map(|&index| ItemFailure { index, message: format!("{node} says no") });
        let error = CallError::Status { status: 400, message: String::new(), failures: failures.collect() };
        (NodeName::of(&format!("http://{node}").parse().unwrap()), error)
    }

    #[test]
    fn an_item_is_refused_when_every_node_with_a_list_refuses_it() {
        let (a, b) = (refusal("a", &[1, 3]), refusal("b", &[3, 4]));
        let dead = (a.0.clone(), CallError::Timeout);
        let (node, refused) = refused_by_all(&[dead.clone(), a, b]).unwrap();
        assert_eq!(node.as_str(), "http://a");
        assert_eq!(refused, [ItemFailure { index: 3, message: "a says no".into() }]);
        assert_eq!(refused_by_all(&[dead]), None);
    }
}
