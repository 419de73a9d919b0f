//! Finality checkpoints. They are stored for good, so they obey `beacon.agreement`.

use crate::http::call::Call;
use crate::http::error::{BeaconError, CallError, NodeName, Result};
use crate::http::json::read_json;
use crate::http::{Reply, Request};
use crate::node::Node;
use crate::node::health::Identity;
use crate::node::verdicts::Validity;
use crate::nodes::BeaconNodes;
use futures::stream::{FuturesUnordered, StreamExt};
use serde::Deserialize;
use std::sync::Arc;
use tokio::time::{Instant, timeout_at};
use types::{Checkpoint, Epoch, Slot};

/// The finality checkpoints of the head state.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
pub struct Finality {
    /// Justified one epoch earlier.
    pub previous_justified: Checkpoint,
    /// The source of new attestations.
    pub current_justified: Checkpoint,
    /// Final.
    pub finalized: Checkpoint,
}

const CALL: Call = Call::Finality;

/// Responses of synced nodes.
#[derive(Debug, Default)]
struct FinalityPoll {
    answers: Vec<(NodeName, Finality)>,
    failures: Vec<(NodeName, CallError)>,
}

impl FinalityPoll {
    /// Records the response of a node that is in step.
    fn add(&mut self, node: &Node, answer: Result<Finality, CallError>) {
        match answer {
            Ok(finality) => {
                node.health().justified = Some(finality.current_justified.epoch);
                self.answers.push((node.name.clone(), finality));
            }
            Err(error) => {
                if error == CallError::Optimistic {
                    node.set_optimistic();
                }
                self.failures.push((node.name.clone(), error));
            }
        }
    }

    /// Pairs each response with the number of beacon nodes sharing its checkpoint.
    fn count(&self, which: fn(&Finality) -> Checkpoint) -> Vec<(NodeName, Finality, usize)> {
        let voices =
            |one: &Finality| self.answers.iter().filter(|(_, other)| which(other) == which(one)).count();
        self.answers.iter().map(|(node, one)| (node.clone(), *one, voices(one))).collect()
    }
}

impl BeaconNodes {
    /// Fetches the head's checkpoints. At least `beacon.agreement` beacon nodes must share the finalized one.
    ///
    /// # Errors
    /// See [`BeaconError`].
    pub async fn finality(&self) -> Result<Finality> {
        let needed = self.agreement();
        if needed == 1 {
            let request = &finality_request();
            let ask = |node: Arc<Node>, deadline| async move {
                let read = |reply: &Reply| read_finality(reply, self.awaits_payload(&node));
                self.supervision().ask(&node, CALL, request, deadline, read).await
            };
            return self.read_with(CALL, ask).await;
        }
        let (poll, which) = (self.poll().await?, |finality: &Finality| finality.finalized);
        let agreed = poll.count(which).into_iter().filter(|(_, _, voices)| *voices >= needed);
        let earliest =
            agreed.map(|(_, finality, _)| finality).min_by_key(|finality| finality.finalized.epoch);
        earliest.ok_or_else(|| self.disagreement_error(poll, which))
    }

    /// Returns the justified epoch that `beacon.agreement` synced beacon nodes report, if no other epoch has
    /// as many. It becomes a source watermark: too high stops a share from signing, too low allows a surround
    /// vote.
    ///
    /// # Errors
    /// Too few beacon nodes are synced and verified, they disagree, or as many have reported a later epoch,
    /// even if they are now down, behind or do not answer.
    pub async fn justified(&self) -> Result<Epoch> {
        let (poll, which) = (self.poll().await?, |finality: &Finality| finality.current_justified);
        let (needed, counted) = (self.agreement(), poll.count(which));
        let epochs =
            || counted.iter().map(|(_, finality, voices)| (finality.current_justified.epoch, *voices));
        let agreed = epochs().find(|(_, voices)| *voices >= needed).map(|(epoch, _)| epoch);
        let is_certain = |agreed: &Epoch| {
            let rival = epochs().filter(|(epoch, _)| epoch != agreed).map(|(_, voices)| voices).max();
            rival.unwrap_or(0) < needed
        };
        let Some(agreed) = agreed.filter(is_certain) else {
            return Err(self.disagreement_error(poll, which));
        };
        let mut attempts = self.later_epoch_reports(agreed);
        if attempts.len() < needed {
            attempts = self.missing_first_report(agreed)?.into_iter().collect();
        }
        if attempts.is_empty() {
            return Ok(agreed);
        }
        Err(BeaconError::AllFailed { call: CALL, budget: self.budget(CALL).total, attempts })
    }

    /// Lists beacon nodes that last reported a later justified epoch. An attestation with that source may
    /// exist.
    fn later_epoch_reports(&self, agreed: Epoch) -> Vec<(NodeName, CallError)> {
        let told = |node: &Arc<Node>| {
            let epoch = node.health().justified.filter(|epoch| *epoch > agreed)?;
            Some((node.name.clone(), CallError::ToldLater { epoch }))
        };
        self.all().iter().filter_map(told).collect()
    }

    /// Reports are lost on restart. So with an agreement of 1, a fallback node counts only once the first has
    /// reported, or if no epoch can be later.
    fn missing_first_report(&self, agreed: Epoch) -> Result<Option<(NodeName, CallError)>> {
        let slots = self.preset(CALL)?.slots_per_epoch();
        let is_latest = self.slot_now(CALL)?.get() < agreed.get().saturating_add(2).saturating_mul(slots);
        let is_awaited = |node: &&Arc<Node>| {
            let is_left_out = self.supervision().left_out(node).is_some();
            let health = node.health();
            health.justified.is_none() && !is_left_out && !matches!(health.identity, Identity::Refused(_))
        };
        let all = self.all();
        let first = all.first().filter(|_| self.agreement() == 1 && !is_latest).filter(is_awaited);
        Ok(first.map(|node| (node.name.clone(), CallError::FirstUntold)))
    }

    /// Polls all verified beacon nodes, and counts those in step. Once enough of them agree, a node that has
    /// not answered by the hedge counts as down, and one that was late the last time is not waited for.
    async fn poll(&self) -> Result<FinalityPoll> {
        let [in_step, behind] = self.split_by_lag()?;
        let request = &finality_request();
        let budget = self.budget(CALL);
        let began = Instant::now();
        let ask = |node: Arc<Node>| async move {
            let read = |reply: &Reply| read_finality(reply, self.awaits_payload(&node));
            let answer = self.supervision().ask(&node, CALL, request, began + budget.total, read).await;
            (node, answer)
        };
        let mut pending = [in_step.as_slice(), behind.as_slice()].concat();
        let mut asking: FuturesUnordered<_> = pending.iter().cloned().map(ask).collect();
        let mut poll = FinalityPoll::default();
        loop {
            let counted = poll.count(|finality| finality.current_justified);
            let next = if counted.iter().all(|(_, _, voices)| *voices < self.agreement()) {
                asking.next().await
            } else if pending.iter().all(|node| node.routes().is_late(CALL)) {
                None
            } else {
                timeout_at(began + budget.hedge_delay, asking.next()).await.ok().flatten()
            };
            let Some((node, answer)) = next else { return Ok(poll) };
            pending.retain(|other| other.id != node.id);
            if in_step.iter().any(|other| other.id == node.id) {
                poll.add(&node, answer);
            } else if let Ok(told) = answer {
                // A lagging node may have lost blocks, so never lower its epoch.
                let mut health = node.health();
                health.justified = health.justified.max(Some(told.current_justified.epoch));
            }
        }
    }

    /// Splits the synced, verified beacon nodes into those at most an epoch behind and the rest. The baseline
    /// is a head that `beacon.agreement` nodes have reached, capped by our clock, so one node on a wrong
    /// chain or with a future block cannot put the others behind.
    fn split_by_lag(&self) -> Result<[Vec<Arc<Node>>; 2]> {
        let with_head = |node: Arc<Node>| {
            let head = node.health().verified_head();
            head.map(|head| (head, node))
        };
        let mut nodes: Vec<(Slot, Arc<Node>)> =
            self.usable(CALL)?.into_iter().filter_map(with_head).collect();
        nodes.sort_by_key(|(head, _)| std::cmp::Reverse(*head));
        let measure = nodes.get(self.agreement().saturating_sub(1)).map(|(head, _)| *head);
        let measure = measure.ok_or_else(|| self.no_usable_node(CALL))?.min(self.slot_now(CALL)?);
        let epoch = self.preset(CALL)?.slots_per_epoch();
        let behind =
            nodes.split_off(nodes.partition_point(|(head, _)| head.saturating_add(epoch) >= measure));
        Ok([nodes, behind].map(|nodes| nodes.into_iter().map(|(_, node)| node).collect()))
    }

    /// Whether only the payload of the node's head is unverified, which does not affect the checkpoints.
    fn awaits_payload(&self, node: &Node) -> bool {
        let head = Some(node.health()).filter(|it| !it.is_optimistic()).and_then(|it| it.history.newest());
        head.is_some_and(|head| {
            matches!(self.supervision().verdicts.of(head.root), Validity::AwaitsPayload(_))
        })
    }

    fn disagreement_error(&self, poll: FinalityPoll, which: fn(&Finality) -> Checkpoint) -> BeaconError {
        let (needed, counted) = (self.agreement(), poll.count(which));
        // If several checkpoints each have enough nodes, require all to agree.
        let is_split = poll.failures.is_empty() && counted.iter().any(|(_, _, voices)| *voices >= needed);
        let needed = if is_split { counted.len() } else { needed };
        let disputed =
            counted.into_iter().filter(|(_, _, voices)| *voices < needed).map(|(node, finality, voices)| {
                (node, CallError::Disputed { epoch: which(&finality).epoch, voices, needed })
            });
        let attempts = poll.failures.into_iter().chain(disputed).collect();
        BeaconError::AllFailed { call: CALL, budget: self.budget(CALL).total, attempts }
    }
}

fn finality_request() -> Request {
    Request::get("/eth/v1/beacon/states/head/finality_checkpoints".into())
}

#[derive(Deserialize)]
struct FinalityJson {
    execution_optimistic: Option<bool>,
    data: Finality,
}

fn read_finality(reply: &Reply, awaits_payload: bool) -> Result<Finality, CallError> {
    let answer: FinalityJson = read_json(reply)?;
    if answer.execution_optimistic == Some(true) && !awaits_payload {
        Err(CallError::Optimistic)
    } else {
        Ok(answer.data)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::http::Encoding;
    use bytes::Bytes;
    use types::Root;

    #[test]
    fn a_recorded_answer_is_read() {
        // Recorded from Lodestar 1.44.0.
        let body = Bytes::from_static(test_support::beacon_node::FINALITY.as_bytes());
        let finality =
            read_finality(&Reply { encoding: Encoding::Json, body, ..Reply::default() }, false).unwrap();
        assert_eq!(finality.finalized, Checkpoint { epoch: Epoch(0), root: Root::ZERO });
    }
}
