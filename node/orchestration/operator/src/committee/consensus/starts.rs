//! Records the start of each consensus instance in the slashing protection database before its first message
//! is sent, so that a restarted node cannot send conflicting messages. The schedule records all duties of a
//! slot in one write ([`record_consensus_starts`]). If that write fails, each duty tries again when it begins
//! ([`ConsensusStartRecorder`]).
//!
//! **Bound**: at most [`QUEUE_CAPACITY`] requests are queued; further callers wait for room.

use std::collections::BTreeMap;

use duty::{DutyEnd, FailureReason, Input};
use sha2::{Digest, Sha256};
use tokio::sync::{mpsc, oneshot};
use types::{CommitteeId, MessageId, RunnerRole, Slot};
use vault::ConsensusStart;

use crate::committee::signing::signer::DutySigner;
use crate::committee::{DutyRun, EffectExecutor, ScheduledDuty};

/// Maximum number of queued requests to record a consensus start.
const QUEUE_CAPACITY: usize = 1024;
/// Maximum number of consensus starts that are recorded in one database write.
const MAX_BATCH_SIZE: usize = 256;

/// Identifies a consensus instance in the slashing protection database.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct ConsensusKey {
    /// The committee's ID, or for a single validator's duty the [`validator_consensus_id`].
    pub record_id: CommitteeId,
    pub role: RunnerRole,
    pub slot: Slot,
}

impl ConsensusKey {
    /// Returns the key of a duty's consensus instance. Duties of single validators are recorded per
    /// validator, because several validators of a committee may aggregate in the same slot.
    pub(crate) fn for_duty(slot: Slot, committee: CommitteeId, id: &MessageId) -> Self {
        let role = id.role();
        let record_id =
            if role.is_committee_role() { committee } else { validator_consensus_id(committee, id) };
        Self { record_id, role, slot }
    }
}

/// Returns the ID under which one validator's consensus is recorded: a hash of the committee ID and the
/// validator's key, stored where a committee ID would be.
fn validator_consensus_id(committee: CommitteeId, id: &MessageId) -> CommitteeId {
    let digest = Sha256::new().chain_update(committee.0).chain_update(id.executor()).finalize();
    CommitteeId(digest.into())
}

/// Records the consensus starts of these duties of `slot` in one write to the slashing protection database.
/// Sets `is_start_recorded` in each duty that may send QBFT messages. If `slots_ahead` is given, the write
/// also records that this node sends messages in `slot`, so that it does not do so again after a restart.
pub(crate) async fn record_consensus_starts(
    signer: &DutySigner,
    slot: Slot,
    slots_ahead: Option<u64>,
    duties: Vec<(CommitteeId, &mut ScheduledDuty)>,
) {
    let speaking =
        duties.into_iter().filter(|(_, duty)| duty.runner.uses_consensus() && duty.id().slot == slot);
    let (keys, duties): (Vec<_>, Vec<_>) = speaking
        .map(|(committee, duty)| {
            let key = ConsensusKey::for_duty(slot, committee, &duty.id().message_id);
            ((key.record_id, key.role), duty)
        })
        .unzip();
    if keys.is_empty() && slots_ahead.is_none() {
        return;
    }
    for (duty, answer) in duties.into_iter().zip(signer.record_qbft_starts(keys, slot, slots_ahead).await) {
        duty.is_start_recorded = answer == ConsensusStart::Started;
    }
}

/// A request to record that this node joins a consensus instance. The channel receives `true` if the node may
/// take part.
type Request = (ConsensusKey, oneshot::Sender<bool>);

/// A handle to the task that records on disk, in batches, which consensus instances this node joins.
#[derive(Clone)]
pub(crate) struct ConsensusStartRecorder(mpsc::Sender<Request>);

impl ConsensusStartRecorder {
    /// Starts the recording task, which ends when the last handle is dropped.
    pub(crate) fn start(signer: DutySigner) -> Self {
        let (sender, requests) = mpsc::channel(QUEUE_CAPACITY);
        tokio::spawn(write_batches(signer, requests));
        Self(sender)
    }

    /// Records that this node joins a consensus instance. Returns `false` if it may already have joined this
    /// instance before a restart, or if the write failed: then it must send no consensus message.
    pub(crate) async fn try_join_consensus(&self, key: ConsensusKey) -> bool {
        let (answer, answered) = oneshot::channel();
        self.0.send((key, answer)).await.is_ok() && answered.await.unwrap_or(false)
    }
}

/// Writes the queued consensus starts to the slashing protection database, in one write per slot. Replies to
/// each duty whether it may send consensus messages.
async fn write_batches(signer: DutySigner, mut requests: mpsc::Receiver<Request>) {
    let mut batch = Vec::with_capacity(MAX_BATCH_SIZE);
    while requests.recv_many(&mut batch, MAX_BATCH_SIZE).await > 0 {
        let mut by_slot: BTreeMap<Slot, Vec<Request>> = BTreeMap::new();
        for request in batch.drain(..) {
            by_slot.entry(request.0.slot).or_default().push(request);
        }
        for (slot, requests) in by_slot {
            let keys = requests.iter().map(|(key, _)| (key.record_id, key.role)).collect();
            let answers = signer.record_qbft_starts(keys, slot, None).await;
            for (place, (key, answer)) in requests.into_iter().enumerate() {
                let begun = answers.get(place).copied();
                if let Some(ConsensusStart::AlreadyStarted { last }) = begun {
                    tracing::info!(%slot, role = ?key.role, %last, "not sending consensus messages in this slot: this node may have sent some before it restarted");
                }
                // The duty may have ended and dropped its receiver.
                let _ = answer.send(begun == Some(ConsensusStart::Started));
            }
        }
    }
}

impl EffectExecutor {
    /// Records on disk, in the background, that this node joins a duty's consensus. Then tells the runner
    /// whether it may take part.
    pub(crate) fn record_consensus_start(&self, run: &DutyRun) {
        let committee = self.committee;
        let key = ConsensusKey::for_duty(run.id.slot, committee, &run.id.message_id);
        self.spawn_input_task(run.id, |context| async move {
            let may_participate = context.starts.try_join_consensus(key).await;
            if !may_participate && key.role == RunnerRole::Committee {
                let refused = DutyEnd::Failed(FailureReason::SigningRefused);
                context.record_committee_duty_result(key.slot, committee, refused);
            }
            Some(Input::ConsensusPermitted(may_participate))
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use types::{DomainType, PublicKeyBytes};

    #[test]
    fn consensus_is_recorded_per_validator_and_once_for_a_committee_duty() {
        let (committee, domain) = (CommitteeId([3; 32]), DomainType([0, 0, 4, 2]));
        let of = |role, key| {
            let id = MessageId::validator(domain, role, &PublicKeyBytes([key; 48]));
            ConsensusKey::for_duty(Slot(9), committee, &id).record_id
        };
        assert_ne!(of(RunnerRole::Aggregator, 1), of(RunnerRole::Aggregator, 2));
        assert_ne!(of(RunnerRole::Proposer, 1), committee);
        let id = MessageId::committee(domain, RunnerRole::Committee, &committee);
        assert_eq!(ConsensusKey::for_duty(Slot(9), committee, &id).record_id, committee);
    }
}
