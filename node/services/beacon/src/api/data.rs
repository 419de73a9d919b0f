//! Attestation data. Each call asks the beacon nodes: `operator` shares a slot's answer among its committees.

use crate::ask::hold::Hold;
use crate::ask::panel::Panel;
use crate::belief::question::{Basis, Question, SlotTimes};
use crate::http::Reply;
use crate::http::call::Call;
use crate::http::error::{BeaconError, CallError, NodeName, Result};
use crate::http::event::NodeId;
use crate::http::json::read_object;
use crate::node::Node;
use crate::node::chain::{epoch_now, time_into_slot};
use crate::node::heads::data_request;
use crate::node::optimism::{NamedBlock, Vouches};
use crate::node::set::Members;
use crate::node::splits::LiveChains;
use crate::node::verdicts::Validity;
use crate::nodes::BeaconNodes;
use std::cmp::Reverse;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;
use types::beacon::AttestationData;
use types::rules::{BeaconSpec, Timetable};
use types::{CommitteeIndex, Epoch, Slot};

/// Attestation data and its beacon node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DataAnswer {
    /// The data.
    pub data: AttestationData,
    /// Source beacon node.
    pub node: NodeName,
}

impl BeaconNodes {
    /// Fetches a slot's attestation data. `index` is 0 from Electra on; in a Gloas response it says whether
    /// the head's payload is present. All usable, non-optimistic beacon nodes are asked concurrently. But if
    /// `head_source`, whose event started the duty, has the slot's block, nodes without it are asked later
    /// (`hold`). `belief` picks the response and the wait.
    ///
    /// # Errors
    /// See [`BeaconError`]. An attempt with [`CallError::Outvoted`] means too few nodes agree on the
    /// checkpoints.
    pub async fn attestation_data(
        &self,
        slot: Slot,
        index: CommitteeIndex,
        head_source: Option<NodeId>,
    ) -> Result<DataAnswer> {
        Box::pin(self.fetcher(slot, index, head_source)?.fetch()).await
    }

    fn fetcher(&self, slot: Slot, index: CommitteeIndex, head_source: Option<NodeId>) -> Result<Fetcher> {
        let call = Call::AttestationData;
        let fork = self.fork_of(call, slot)?;
        let asked = DataRequest { slot, index, epoch: self.epoch_of(call, slot)?, is_gloas: fork.is_gloas() };
        let spec = self.spec(call)?;
        let length = Duration::from_secs(spec.seconds_per_slot);
        let times = SlotTimes {
            length,
            elapsed: time_into_slot(&spec, slot),
            votes_due: Timetable::new(length).votes_due(fork),
            aggregates_due: Timetable::new(length).aggregates_due(fork),
        };
        let members = self.members();
        let question = |belief| Question::attestation(belief, slot, self.budgets().choice, times);
        let panel = self.panel(call, None, question)?;
        let hold = self.hold(slot, times, &panel.nodes, head_source)?;
        Ok(Fetcher { panel, members, asked, hold, spec })
    }

    /// Sets the delay for beacon nodes without the slot's block.
    fn hold(
        &self,
        slot: Slot,
        times: SlotTimes,
        nodes: &[Arc<Node>],
        head_source: Option<NodeId>,
    ) -> Result<Hold> {
        let call = Call::AttestationData;
        let now = Instant::now();
        let budgets = self.budgets();
        let agreement = self.agreement();
        let until_due = times.votes_due.saturating_sub(times.elapsed);
        let has_block = |node: &&Arc<Node>| node.health().head_slot >= Some(slot);
        let source = nodes.iter().find(|node| Some(node.id) == head_source).filter(has_block);
        let working = nodes.iter().filter(|node| !node.is_failing(call));
        let heads: Vec<_> = working.filter_map(|node| node.health().verified_head()).collect();
        let is_target =
            slot.get().is_multiple_of(self.preset(call)?.slots_per_epoch()) && heads.contains(&slot);
        if agreement == 1 || !is_target {
            return Ok(match source {
                None => Hold::new(slot, now, None),
                Some(source) if agreement == 1 => {
                    Hold::new(slot, now + budgets.data.hedge_delay, Some(source.id))
                        .at_least_until(now + until_due)
                }
                Some(source) if source.is_failing(call) => Hold::new(slot, now + until_due, None),
                Some(_) => Hold::new(slot, now + budgets.choice, None),
            });
        }
        let longest = Timetable::new(times.length).target_wait();
        if heads.iter().filter(|head| **head < slot).count() < agreement {
            return Ok(Hold::for_target(slot, now + longest));
        }
        // Nodes without the block can agree on the previous one, which beats attesting late.
        Ok(Hold::new(slot, now + until_due.min(longest).max(budgets.choice), None))
    }
}

/// Request parameters.
#[derive(Debug, Clone, Copy)]
pub(crate) struct DataRequest {
    slot: Slot,
    index: CommitteeIndex,
    epoch: Epoch,
    /// From Gloas on, the response's index is no committee but 0 or 1: payload absent or present.
    is_gloas: bool,
}

impl DataRequest {
    fn fits(self, index: CommitteeIndex) -> bool {
        if self.is_gloas { index <= CommitteeIndex(1) } else { index == self.index }
    }
}

/// One fetch of attestation data.
struct Fetcher {
    panel: Panel,
    members: Arc<Members>,
    asked: DataRequest,
    hold: Hold,
    spec: Arc<BeaconSpec>,
}

impl Fetcher {
    async fn fetch(self) -> Result<DataAnswer> {
        let Self { panel, members, asked, hold, spec } = &self;
        let supervision = &*panel.supervision;
        let request = &data_request(asked.slot, asked.index);
        let ask = |node: Arc<Node>, deadline| async move {
            let read = |reply: &Reply| read(reply, *asked, epoch_now(spec));
            let named =
                |data: &AttestationData| (NamedBlock::Head(data.beacon_block_root), Vouches::by(data));
            let question =
                supervision.ask_verified(&node, Call::AttestationData, request, deadline, read, named);
            let data = hold.ask(supervision, &node, question).await?;
            let chains = LiveChains { members, supervision, deadline, waiting: Some(node.id) };
            Box::pin(chains.confirmed(node.id, data)).await
        };
        let basis = |node: &Node, data: &AttestationData| {
            let head = data.beacon_block_root;
            Basis::new(Some(head), supervision.heads.slot_of(head).or(node.health().head_slot))
        };
        let is_same = |one: &AttestationData, other: &AttestationData| {
            (one.source, one.target) == (other.source, other.target)
        };
        let chosen = panel.choose(ask, basis, is_same).await.map_err(|mut failed| {
            for (node, AttestationData { source, target, .. }, voices) in failed.outvoted.drain(..) {
                let error = CallError::Outvoted {
                    source_checkpoint: source,
                    target,
                    voices,
                    needed: members.agreement,
                };
                failed.attempts.push((node, error));
            }
            failed
        })?;
        // From Gloas on, prefer a beacon node that has the head's payload (index 1).
        let Some((node, data)) = chosen.best.into_iter().min_by_key(|(_, data)| Reverse(data.index)) else {
            return Err(BeaconError::NoUsableNode { call: panel.call, nodes: Vec::new() });
        };
        // A verified head implies verified ancestors, even without their events.
        for root in [data.source.root, data.target.root] {
            if matches!(supervision.verdicts.of(root), Validity::Optimistic(_)) {
                supervision.verdicts.note(node.id, root, Validity::Verified);
            }
        }
        Ok(DataAnswer { data, node: node.name.clone() })
    }
}

/// Parses attestation data, and validates its slot, index and checkpoint epochs against the request.
fn read(reply: &Reply, asked: DataRequest, now: Epoch) -> Result<AttestationData, CallError> {
    let data: AttestationData = read_object(reply)?;
    if data.slot != asked.slot || !asked.fits(data.index) {
        return Err(CallError::Malformed(format!(
            "got attestation data for slot {} and index {}, requested slot {} and index {}",
            data.slot, data.index, asked.slot, asked.index
        )));
    }
    // Only in epoch 0 are source and target the same. A later source would outrank every valid answer.
    let is_source_too_new = data.source.epoch > asked.epoch.saturating_sub(1);
    // Lodestar 2.2 takes the source from its head's state, even if that is in a later epoch than the slot.
    if is_source_too_new && data.source.epoch < now {
        return Err(CallError::EpochOver);
    }
    if is_source_too_new || data.target.epoch != asked.epoch {
        return Err(CallError::Malformed(format!(
            "attestation data with source epoch {} and target epoch {} in epoch {}",
            data.source.epoch, data.target.epoch, asked.epoch
        )));
    }
    Ok(data)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::http::Encoding;
    use crate::http::json::{Data, read_json};
    use bytes::Bytes;

    const JSON: &[u8] = include_bytes!("../../tests/answers/attestation_data.json");
    const SSZ: &[u8] = test_support::beacon_node::DATA_SSZ;

    #[test]
    fn recorded_json_and_ssz_are_the_same_data() {
        let json = Reply { encoding: Encoding::Json, body: Bytes::from_static(JSON), ..Reply::default() };
        let ssz = Reply { encoding: Encoding::Ssz, body: Bytes::from_static(SSZ), ..Reply::default() };
        let slot: Data<AttestationData> = read_json(&json).unwrap();
        let slot = slot.data.slot;
        let asked = DataRequest { slot, index: CommitteeIndex(0), epoch: Epoch(slot.0 / 8), is_gloas: false };
        assert_eq!(read(&json, asked, asked.epoch).unwrap(), read(&ssz, asked, asked.epoch).unwrap());
        for other in [
            DataRequest { slot: Slot(slot.0 + 1), ..asked },
            DataRequest { index: CommitteeIndex(1), ..asked },
            DataRequest { epoch: Epoch(asked.epoch.0 + 1), ..asked },
        ] {
            assert!(read(&ssz, other, asked.epoch).is_err(), "the answer to another question");
        }
    }
}
