//! Signs blocks and all objects other than attestations and sync committee messages. Of these, only blocks
//! are slashable and need the approval of slashing protection.

use duty::WithholdReason;
use duty::runner::{SignTask, Signable, VersionedAggregate};
use types::Slot;
use vault::{BlockRequest, NonSlashable, NonSlashableRequest, SignerId, Vault};

use super::{DutySigner, SignJob, SignResult, VaultResult, log_refusals, to_withhold_reason};
use crate::pool::Priority;
use crate::safety::doppelganger::doppelganger_gated_role;
use crate::safety::slashable::Slashable;

impl DutySigner {
    /// Makes the partial signatures of one urgent duty's objects, such as a block or a RANDAO reveal, and
    /// returns them in the order requested.
    pub(crate) async fn sign_urgent_job(&self, job: SignJob) -> Vec<SignResult> {
        let work = self.signing_closure(vec![job]);
        tokio::task::spawn_blocking(work).await.unwrap_or_default().pop().unwrap_or_default()
    }

    /// Makes the partial signatures of many non-urgent duties. Each distinct signing root is hashed to the
    /// curve only once.
    pub(crate) async fn sign_batch(&self, jobs: Vec<SignJob>, priority: Priority) -> Vec<Vec<SignResult>> {
        let work = self.signing_closure(jobs);
        match &self.pool {
            Some(pool) => pool.run_at_priority(priority, work).await.unwrap_or_default(),
            None => tokio::task::spawn_blocking(work).await.unwrap_or_default(),
        }
    }

    /// Returns a closure that signs `requests`, to be run on a blocking thread. It applies the safety checks,
    /// such as doppelganger protection, and signs what passes them.
    fn signing_closure(
        &self,
        requests: Vec<SignJob>,
    ) -> impl FnOnce() -> Vec<Vec<SignResult>> + Send + 'static {
        let signer = self.clone();
        let highest_slot = self.max_signable_slots().blocks;
        move || sign_with_vault(&signer, highest_slot, &requests)
    }

    /// Applies the guards to one object of a duty in `duty_slot`.
    fn check_object(&self, task: &SignTask, signer: SignerId, duty_slot: Slot) -> Result<(), WithholdReason> {
        let validator = task.validator;
        let head = task.object.head_block_root();
        let is_unverified =
            head.is_some_and(|head| self.is_optimistic(head, task.object.vouches_for_payload()));
        if let Signable::Block(header) = &task.object {
            let slot = header.slot;
            self.guards.check_slashable(Slashable {
                validator,
                signer,
                duty_slot,
                slot,
                source: None,
                is_unverified,
            })
        } else if is_unverified {
            Err(WithholdReason::HeadUnverified)
        } else if let Some(role) = doppelganger_gated_role(&task.object) {
            self.guards.check_watched((validator, role), &signer, duty_slot)
        } else {
            Ok(())
        }
    }
}

/// Signs each requested object (a block, RANDAO reveal, exit and so on) with its key share in the vault,
/// unless a guard withholds it. Returns one result per object of each job, in order.
fn sign_with_vault(
    duty_signer: &DutySigner,
    highest_slot: Slot,
    requests: &[SignJob],
) -> Vec<Vec<SignResult>> {
    let vault = &duty_signer.vault;
    let none = |(_, request): &SignJob| vec![Err(WithholdReason::Refused); request.tasks.len()];
    let mut answers: Vec<Vec<SignResult>> = requests.iter().map(none).collect();
    let mut answer = |(job, task): (usize, usize), answer| {
        if let Some(position) = answers.get_mut(job).and_then(|answers| answers.get_mut(task)) {
            *position = answer;
        }
    };
    let mut positions = Vec::new();
    let mut objects = Vec::new();
    let mut block_positions = Vec::new();
    let mut blocks = Vec::new();
    let tasks = requests.iter().enumerate().flat_map(|(job, (signers, request))| {
        let tasks = request.tasks.iter().enumerate();
        tasks.map(move |(position, task)| ((job, position), signers, request.slot, task))
    });
    for (position, signers, slot, task) in tasks {
        let Some(signer) = signers.get(&task.validator).copied() else { continue };
        if let Err(why) = duty_signer.check_object(task, signer, slot) {
            answer(position, Err(why));
        } else if let Signable::Block(header) = &task.object {
            block_positions.push(position);
            blocks.push(BlockRequest { signer, header: *header });
        } else if let Some(object) = to_non_slashable(&task.object) {
            positions.push(position);
            objects.push(NonSlashableRequest { signer, slot, object });
        }
    }
    let objects = vault.sign_non_slashable(&objects);
    let blocks = sign_blocks(vault, highest_slot, &blocks);
    log_refusals("objects", &objects);
    log_refusals("blocks", &blocks);
    let signed = objects.into_iter().chain(blocks);
    for (position, signed) in positions.into_iter().chain(block_positions).zip(signed) {
        answer(position, signed.map(|signed| signed.signature).map_err(to_withhold_reason));
    }
    answers
}

/// Checks and records each block in the slashing protection database, and signs those that it approves.
fn sign_blocks(vault: &Vault, highest_slot: Slot, blocks: &[BlockRequest]) -> Vec<VaultResult> {
    let sign = |permit| vault.sign_permitted(vec![permit]).pop().unwrap_or(Err(vault::SignRefusal::NotArmed));
    vault.permit_blocks(highest_slot, blocks).into_iter().map(|permit| permit.and_then(sign)).collect()
}

/// Converts an object to be signed, such as a RANDAO reveal or an exit, to the key vault's type. Returns
/// `None` for a block, which must go through [`sign_blocks`].
fn to_non_slashable(object: &Signable) -> Option<NonSlashable> {
    Some(match object {
        Signable::Block(_) => return None,
        Signable::Randao(epoch) => NonSlashable::Randao(*epoch),
        Signable::SlotSelection(slot) => NonSlashable::SlotSelection(*slot),
        Signable::SyncSelection(data) => NonSlashable::SyncSelection(*data),
        Signable::Aggregate(aggregate) => match aggregate.clone() {
            VersionedAggregate::Phase0(aggregate) => NonSlashable::Aggregate(aggregate),
            VersionedAggregate::Electra(aggregate) => NonSlashable::AggregateElectra(aggregate),
            VersionedAggregate::Gloas(aggregate) => NonSlashable::AggregateGloas(aggregate),
        },
        Signable::Envelope(envelope) => NonSlashable::Envelope(*envelope),
        Signable::PayloadAttestation(data) => NonSlashable::PayloadAttestation(*data),
        Signable::Preferences(preferences) => NonSlashable::Preferences(*preferences),
        Signable::RequestAuth(auth) => NonSlashable::RequestAuth(auth.clone()),
        Signable::Contribution(contribution) => NonSlashable::Contribution(contribution.clone()),
        Signable::Registration(registration) => NonSlashable::Registration(*registration),
        Signable::Exit(exit) => NonSlashable::Exit(*exit),
    })
}
