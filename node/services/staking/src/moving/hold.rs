//! Delays stopping the old signer until no known block proposal would be missed.

use common::words::plural;
use types::{PublicKeyBytes, Slot};

use super::duties::Schedule;
use super::{Move, Mover};
use crate::Result;

/// Slots for which a failed request for proposer duties is retried.
const RETRY_SLOTS: u64 = 2;
const NOT_YET: &str = "if an old validator client still runs, do not stop it yet";

/// What to do in one slot.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Verdict {
    Go,
    Wait,
    /// End this run; the validators keep running.
    Stop,
}

/// The result of a wait.
pub enum HoldOutcome {
    /// The move goes on at once.
    No,
    /// Time has passed, so what was checked before must be checked again.
    Waited,
    /// What the user must do.
    Stopped(String),
}

/// Deadlines for waiting on proposals.
pub struct ProposalHold {
    /// Slot from which the move proceeds anyway: among many validators, one nearly always has a proposal
    /// ahead.
    go_at: Slot,
    /// Slot at which this run ends.
    stop_at: Slot,
    unknown_since: Option<Slot>,
    /// Proposals from the last poll.
    known: Vec<beacon::ProposerDuty>,
}

impl ProposalHold {
    /// Counts the deadlines from `now`.
    pub fn new(now: Slot, slots_per_epoch: u64, how: &Move) -> Self {
        let after = |epochs: u32| now.saturating_add(slots_per_epoch.saturating_mul(epochs.into()));
        Self {
            go_at: after(how.proposal_epochs),
            stop_at: after(how.max_epochs),
            unknown_since: None,
            known: Vec::new(),
        }
    }

    /// Keeps known proposals in `schedule` while the beacon node fails. Only a full response for their epoch,
    /// as after a reorg, drops them.
    fn restore_known(&mut self, schedule: &mut Schedule) {
        let is_untold = |slot: Slot| slot >= schedule.from && Some(slot) > schedule.known_until;
        self.known.retain(|duty| is_untold(duty.slot));
        schedule.proposals.append(&mut self.known);
        self.known.clone_from(&schedule.proposals);
    }

    fn verdict(&mut self, schedule: &Schedule) -> Verdict {
        let now = schedule.from;
        self.unknown_since = schedule.unknown.is_some().then(|| self.unknown_since.unwrap_or(now));
        let is_fresh = self.unknown_since.is_some_and(|since| now < since.saturating_add(RETRY_SLOTS));
        let (has_time, proposes) = (now < self.stop_at, !schedule.proposals.is_empty());
        if now >= self.go_at {
            Verdict::Go
        } else if has_time && (proposes || is_fresh) {
            Verdict::Wait
        } else if proposes || schedule.known_until.is_none() {
            Verdict::Stop
        } else {
            // Not every beacon node names the proposers of the next epoch.
            Verdict::Go
        }
    }

    /// Waits while a validator in `stopping` has an upcoming proposal. `schedule` is the first poll, and may
    /// include other validators.
    pub async fn wait(
        &mut self,
        mover: &Mover<'_>,
        stopping: &[PublicKeyBytes],
        mut schedule: Schedule,
    ) -> Result<HoldOutcome> {
        let Mover { registry, beacon, .. } = mover;
        schedule.proposals.retain(|duty| stopping.contains(&duty.public_key));
        let mut told = None;
        loop {
            self.restore_known(&mut schedule);
            let verdict = self.verdict(&schedule);
            let Some(why) = obstacle(&schedule) else { break };
            if verdict == Verdict::Go {
                if told.is_none() && !schedule.proposals.is_empty() {
                    registry.out.warn(format_args!(
                        "moving in spite of {}: --proposal-epochs sets how long to wait",
                        plural(schedule.proposals.len(), "known proposal")
                    ));
                }
                break;
            }
            // If the signer has already stopped, the block is missed anyway, and waiting only adds losses.
            if registry.recently_live(beacon, stopping).await?.is_empty() {
                break;
            }
            if verdict == Verdict::Stop {
                return Ok(HoldOutcome::Stopped(format!(
                    "{why}; {NOT_YET}. Run the same command again, or pass --proposal-epochs 0 to accept the loss of a block"
                )));
            }
            if told.as_ref() != Some(&why) {
                registry
                    .out
                    .note(format_args!("holding back, until slot {} at most: {why}; {NOT_YET}", self.go_at));
                told = Some(why);
            }
            let spec = beacon.spec().await?;
            schedule = mover.schedule(stopping, beacon.wait_until_late_in_slot(&spec).await).await;
        }
        Ok(if told.is_some() { HoldOutcome::Waited } else { HoldOutcome::No })
    }
}

/// Why the move should wait, if at all.
fn obstacle(schedule: &Schedule) -> Option<String> {
    let first = schedule.proposals.first();
    first
        .map(|duty| format!("validator {} proposes in slot {}", duty.validator_index, duty.slot))
        .or_else(|| schedule.unknown.clone())
}

#[cfg(test)]
mod tests {
    use types::ValidatorIndex;

    use super::Verdict::{Go, Stop, Wait};
    use super::*;
    use crate::Funding;

    /// Begins in slot 80, with epochs of 8 slots.
    fn hold(proposal_epochs: u32, max_epochs: u32) -> ProposalHold {
        ProposalHold::new(Slot(80), 8, &Move { proposal_epochs, max_epochs, ..Move::new(Funding::Days(1)) })
    }

    /// In this slot, so many epochs are known.
    fn known(now: u64, epochs: u64) -> Schedule {
        Schedule {
            from: Slot(now),
            proposals: Vec::new(),
            known_until: (epochs > 0).then(|| Slot((now / 8 + epochs) * 8 - 1)),
            unknown: (epochs < 2).then(String::new),
        }
    }

    fn proposing(now: u64) -> Schedule {
        let (public_key, validator_index) = (PublicKeyBytes([1; 48]), ValidatorIndex(1));
        let duty = beacon::ProposerDuty { public_key, validator_index, slot: Slot(now + 1) };
        Schedule { proposals: vec![duty], ..known(now, 2) }
    }

    #[test]
    fn validators_that_always_have_a_block_ahead_move_in_the_end() {
        let verdicts =
            |mut hold: ProposalHold| [80, 95, 96, 111, 112].map(|now| hold.verdict(&proposing(now)));
        assert_eq!(verdicts(hold(4, 10)), [Wait, Wait, Wait, Wait, Go]);
        assert_eq!(verdicts(hold(4, 2)), [Wait, Wait, Stop, Stop, Go]);
        assert_eq!(verdicts(hold(2, 2)), [Wait, Wait, Go, Go, Go]);
        assert_eq!(verdicts(hold(0, 10)), [Go; 5]);
        assert_eq!(hold(4, 10).verdict(&known(80, 2)), Go);
    }

    #[test]
    fn a_proposal_is_kept_until_it_has_passed_or_its_epoch_is_told_without_it() {
        let counts = |looks: [(u64, u64); 3]| {
            let mut hold = hold(4, 10);
            hold.restore_known(&mut proposing(87));
            looks.map(|(now, epochs)| {
                let mut schedule = known(now, epochs);
                hold.restore_known(&mut schedule);
                schedule.proposals.len()
            })
        };
        assert_eq!(counts([(87, 1), (88, 0), (89, 0)]), [1, 1, 0]);
        assert_eq!(counts([(87, 0), (87, 2), (88, 0)]), [1, 0, 0]);
    }

    #[test]
    fn unknown_proposers_are_asked_for_again_and_those_of_this_epoch_end_the_run() {
        let verdicts = |epochs: [u64; 4]| {
            let mut hold = hold(4, 10);
            Vec::from_iter((80..).zip(epochs).map(|(now, epochs)| hold.verdict(&known(now, epochs))))
        };
        assert_eq!(verdicts([0, 0, 0, 0]), [Wait, Wait, Stop, Stop]);
        assert_eq!(verdicts([1, 1, 1, 1]), [Wait, Wait, Go, Go]);
        assert_eq!(verdicts([0, 2, 0, 0]), [Wait, Go, Wait, Wait]);
        assert_eq!([hold(4, 0), hold(0, 0)].map(|mut hold| hold.verdict(&known(80, 0))), [Stop, Go]);
    }
}
