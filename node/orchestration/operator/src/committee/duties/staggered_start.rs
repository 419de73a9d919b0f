//! Starts validator registrations and exits in batches. An owner may have thousands of validators, so a new
//! fee recipient or a mass exit causes thousands of duties in one slot. Started at once, their messages would
//! overflow the queues of this node and its peers.

use std::time::Duration;

use types::RunnerRole;

use crate::committee::{CommitteeEvent, DutyId, Mailbox, StartTrigger};

/// Number of registrations and exits that start together.
const BATCH_SIZE: usize = 64;

/// Returns `true` for validator registrations and exits, which an event of the SSV contract can trigger.
pub(crate) const fn is_contract_triggered(id: &DutyId) -> bool {
    matches!(id.role(), RunnerRole::ValidatorRegistration | RunnerRole::VoluntaryExit)
}

/// Starts a committee's duties. Validator registrations and exits start in batches: the first batch
/// immediately, and the others a `pause` apart from a background task. All other duties start immediately.
pub(crate) async fn begin_duties(mailbox: &Mailbox, duties: Vec<DutyId>, pause: Duration) {
    let (following, mut at_once): (Vec<_>, Vec<_>) = duties.into_iter().partition(is_contract_triggered);
    let (first, rest) = following.split_at(following.len().min(BATCH_SIZE));
    at_once.extend(first);
    mailbox.send(CommitteeEvent::Begin(at_once, StartTrigger::CLOCK)).await;
    if rest.is_empty() {
        return;
    }
    let batches: Vec<_> = rest.chunks(BATCH_SIZE).map(<[DutyId]>::to_vec).collect();
    let mailbox = mailbox.clone();
    tokio::spawn(async move {
        for batch in batches {
            tokio::time::sleep(pause).await;
            mailbox.send(CommitteeEvent::Begin(batch, StartTrigger::CLOCK)).await;
        }
    });
}

#[cfg(test)]
mod tests {
    use tokio::sync::mpsc;
    use types::{DomainType, MessageId, PublicKeyBytes, Slot};

    use super::*;

    fn id(role: RunnerRole, number: usize) -> DutyId {
        let mut key = [0; 48];
        key[..8].copy_from_slice(&number.to_be_bytes());
        DutyId {
            slot: Slot(9),
            message_id: MessageId::validator(DomainType([0; 4]), role, &PublicKeyBytes(key)),
        }
    }

    #[tokio::test]
    async fn thousands_of_registrations_begin_in_batches_and_a_block_at_once() {
        const COUNT: usize = 3_000;
        let (sender, mut events) = mpsc::channel(8);
        let mailbox = Mailbox::new(sender);
        let mut duties: Vec<_> =
            (0..COUNT).map(|number| id(RunnerRole::ValidatorRegistration, number)).collect();
        let block = id(RunnerRole::Proposer, 0);
        duties.push(block);
        begin_duties(&mailbox, duties.clone(), Duration::from_millis(1)).await;
        drop(mailbox);
        let (mut begun, mut batches) = (Vec::new(), 0);
        while let Some(CommitteeEvent::Begin(ids, _)) = events.recv().await {
            assert!(ids.len() <= BATCH_SIZE + 1, "{}", ids.len());
            assert!(!begun.is_empty() || ids.contains(&block));
            begun.extend(ids);
            batches += 1;
        }
        let times = types::rules::Timetable::new(Duration::from_secs(12));
        assert!(times.stagger_pause() * batches <= Duration::from_secs(6), "{batches} take too long");
        begun.sort();
        duties.sort();
        assert_eq!(begun, duties);
    }
}
