//! What is justified and final. Both end in records that last, so both obey `beacon.agreement`.

use crate::http::call::Call;
use crate::http::error::{BeaconError, CallError, NodeName, Result};
use crate::http::json::read_json;
use crate::http::{Reply, Request};
use crate::node::Node;
use crate::node::health::Identity;
use crate::node::verdicts::Validity;
use crate::nodes::BeaconNodes;
use futures::future::{join, join_all};
use serde::Deserialize;
use std::sync::Arc;
use std::time::Instant;
use types::{Checkpoint, Epoch, Slot};

/// What the head state holds as justified and final.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
pub struct Finality {
    /// Justified one epoch earlier.
    pub previous_justified: Checkpoint,
    /// Justified now: the source of new votes.
    pub current_justified: Checkpoint,
    /// Final.
    pub finalized: Checkpoint,
}

const CALL: Call = Call::Finality;

/// What the nodes in step say.
#[derive(Debug, Default)]
struct Poll {
    answers: Vec<(NodeName, Finality)>,
    failures: Vec<(NodeName, CallError)>,
    /// Nodes that failed, and whose answer is still hoped for.
    awaited: usize,
}

impl Poll {
    /// Each answer's checkpoint of one kind, with the number of nodes that have it.
    fn count(&self, which: fn(&Finality) -> Checkpoint) -> Vec<(NodeName, Finality, usize)> {
        let voices =
            |one: &Finality| self.answers.iter().filter(|(_, other)| which(other) == which(one)).count();
        self.answers.iter().map(|(node, one)| (node.clone(), *one, voices(one))).collect()
    }
}

impl BeaconNodes {
    /// What is justified and final at the head, from a node whose finalized checkpoint as many have as must agree.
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
        earliest.ok_or_else(|| self.undecided(poll, which))
    }

    /// The justified epoch that as many nodes in step have as must agree, if no other has as many. It becomes a source floor: one that is too high
    /// silences a share, and one that is too low lets it surround an earlier vote.
    ///
    /// # Errors
    /// It is not known: too few nodes are synced and verified, they do not agree, one that could dispute it has not answered,
    /// or as many have told a later one, even if they are down or behind by now.
    pub async fn justified(&self) -> Result<Epoch> {
        let (poll, which) = (self.poll().await?, |finality: &Finality| finality.current_justified);
        let (needed, counted) = (self.agreement(), poll.count(which));
        let epochs =
            || counted.iter().map(|(_, finality, voices)| (finality.current_justified.epoch, *voices));
        let agreed = epochs().find(|(_, voices)| *voices >= needed).map(|(epoch, _)| epoch);
        let is_certain = |agreed: &Epoch| {
            let rival = epochs().filter(|(epoch, _)| epoch != agreed).map(|(_, voices)| voices).max();
            rival.unwrap_or(0).saturating_add(poll.awaited) < needed
        };
        let Some(agreed) = agreed.filter(is_certain) else { return Err(self.undecided(poll, which)) };
        let mut attempts = self.told_later(agreed);
        if attempts.len() < needed {
            attempts = self.first_untold(agreed)?.into_iter().collect();
        }
        if attempts.is_empty() {
            return Ok(agreed);
        }
        Err(BeaconError::AllFailed { call: CALL, budget: self.budget(CALL).total, attempts })
    }

    /// The nodes whose last word was a later justified epoch. A vote with that source may exist, whatever has become of them.
    fn told_later(&self, agreed: Epoch) -> Vec<(NodeName, CallError)> {
        let told = |node: &Arc<Node>| {
            let epoch = node.health().justified.filter(|epoch| *epoch > agreed)?;
            Some((node.name.clone(), CallError::ToldLater { epoch }))
        };
        self.all().iter().filter_map(told).collect()
    }

    /// A start forgets every word. So where one node is enough, a spare's counts only once the first node has told its own, or if none can be later.
    fn first_untold(&self, agreed: Epoch) -> Result<Option<(NodeName, CallError)>> {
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

    /// Asks all verified nodes, and counts those in step. One that has failed for an epoch is not hoped for any more.
    async fn poll(&self) -> Result<Poll> {
        let [in_step, behind] = self.witnesses()?;
        let (request, deadline) =
            (&finality_request(), tokio::time::Instant::now() + self.budget(CALL).total);
        let ask = |node: Arc<Node>| async move {
            let read = |reply: &Reply| read_finality(reply, self.awaits_payload(&node));
            let answer = self.supervision().ask(&node, CALL, request, deadline, read).await;
            (node, answer)
        };
        let (in_step, behind) =
            join(join_all(in_step.into_iter().map(ask)), join_all(behind.into_iter().map(ask))).await;
        // A node that is behind may have lost blocks, so it takes no word back.
        for (node, answer) in behind {
            let (mut health, told) = (node.health(), answer.ok().map(|told| told.current_justified.epoch));
            if let Some(epoch) = told.filter(|_| told >= health.justified) {
                health.record_justified(epoch);
            }
        }
        let mut poll = Poll::default();
        for (node, answer) in in_step {
            match answer {
                Ok(finality) => {
                    node.health().record_justified(finality.current_justified.epoch);
                    node.health().finality_fails_since = None;
                    poll.answers.push((node.name.clone(), finality));
                }
                Err(error) => {
                    let since = *node.health().finality_fails_since.get_or_insert_with(Instant::now);
                    if error == CallError::Optimistic {
                        node.doubt();
                    } else if since.elapsed() < self.budgets().keep_up {
                        poll.awaited = poll.awaited.saturating_add(1);
                    }
                    poll.failures.push((node.name.clone(), error));
                }
            }
        }
        Ok(poll)
    }

    /// The synced and verified nodes that are at most an epoch behind, and those further behind. The measure is a head that as many have reached as
    /// must agree, and no later than our clock: a single node on a wrong chain, or with a block of the future, does not put the others behind.
    fn witnesses(&self) -> Result<[Vec<Arc<Node>>; 2]> {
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

    /// Whether only the payload of a node's head is not verified. The checkpoints do not depend on that.
    fn awaits_payload(&self, node: &Node) -> bool {
        let head =
            Some(node.health()).filter(|it| !it.is_optimistic()).and_then(|it| it.history.newest().copied());
        head.is_some_and(|head| {
            matches!(self.supervision().verdicts.of(head.block), Validity::AwaitsPayload(_))
        })
    }

    fn undecided(&self, poll: Poll, which: fn(&Finality) -> Checkpoint) -> BeaconError {
        let (needed, counted) = (self.agreement(), poll.count(which));
        // Where several checkpoints have enough nodes each, all must come to agree.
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
