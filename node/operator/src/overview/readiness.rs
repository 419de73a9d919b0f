//! Whether the conductor can do its duties, and if not, why: the nearest cause first. `deploy/TROUBLESHOOTING.md` has the same for operators.

use super::Status;
use crate::safety::doppelganger::Observation;
use crate::safety::guards::LIVENESS_FLAGS;
use crate::safety::quorum_watch::Shortage;

/// Committees that are named as having no quorum.
const NAMED: usize = 3;

/// Why a connected node still does no duties after its search.
const IN_VAIN: &str = "duplicate instance check is inconclusive, so duties are paused: no connected peer relays messages from this operator's committees";

/// Who is in the doppelganger check, in words.
fn observed(open: Observation) -> impl Iterator<Item = String> {
    let watched = format!(
        "{} validators are in the doppelganger check (safety.doppelganger) and sign nothing slashable yet; {} of them are live, \
         elsewhere or through their committee",
        open.watched, open.alive
    );
    let unanswered =
        open.is_unanswered.then(|| format!("no beacon node reports validator liveness: {LIVENESS_FLAGS}"));
    std::iter::once(watched).chain(unanswered)
}

impl Status {
    /// What keeps the node from its duties, with so many peers connected. Empty if nothing does.
    #[must_use]
    pub fn obstacles(&self, peers: usize) -> Vec<String> {
        let mut why = self.obstacles_of_shares();
        why.extend(self.unknown());
        why.extend(
            self.observation
                .filter(|open| open.watched > self.watched_newcomers)
                .into_iter()
                .flat_map(observed),
        );
        why.extend(
            self.clock.obstacle().or_else(|| self.behind_the_chain()).or_else(|| self.behind_the_committee()),
        );
        why.extend(self.silent_until.map(|slot| {
            format!("silent until slot {slot}: this operator already sent messages for that slot while its clock was ahead; check that time synchronisation runs, and wait")
        }));
        why.extend(self.registry_age.problem());
        why.extend(self.lag.problem());
        // A node that searches for another copy of itself is not there under its own name yet.
        let peers = self.searching.map_or(peers, |heard| peers.max(heard));
        // Peers are sought by subnet. A node without validators is on none, and needs no peers.
        if self.own_validators > 0 && peers == 0 {
            why.push("no other operator's node is connected: check this machine's network, that a bootnode answers, and that the [p2p] ports are open to the internet".to_owned());
        }
        if self.own_validators > 0 && peers > 0 && self.searches_in_vain && self.silent_until.is_none() {
            why.push(IN_VAIN.to_owned());
        }
        why.extend(self.failing());
        why.extend(self.shortages());
        why
    }

    /// What an operator should know, though it does not keep this node from its duties.
    #[must_use]
    pub fn notes(&self) -> Vec<String> {
        let mut notes = Vec::new();
        if let Some(reason) = self.results.reason_elsewhere {
            let (failed, judged) = (self.results.failed_elsewhere, self.results.judged);
            let missing: Vec<_> = self.results.missing.iter().map(ToString::to_string).collect();
            let whom = if missing.is_empty() {
                "`capstan duty` shows who was late".to_owned()
            } else {
                format!("contact operators {}", missing.join(", "))
            };
            notes.push(format!("other operators hold up duties: {failed} of the last {judged} attestations failed or were late, most often for {reason}; {whom}"));
        }
        // No obstacle: anybody can register a committee with dead operators. The one with the most validators is named.
        if let Some(largest) = self.shortages_elsewhere.iter().max_by_key(|one| one.validators) {
            notes.push(match self.shortages_elsewhere.len().saturating_sub(1) {
                0 => largest.to_string(),
                more => format!("{largest}; {more} more committees have no quorum"),
            });
        }
        // No obstacle: anybody can register a validator that never passes, because it runs elsewhere.
        let of_newcomers =
            self.observation.filter(|open| (1..=self.watched_newcomers).contains(&open.watched));
        notes.extend(of_newcomers.into_iter().flat_map(observed));
        // No obstacle: any owner can move a validator here, and another machine would wait as well.
        if let count @ 1.. = self.held_after_moves {
            notes.push(format!("{count} {}", crate::safety::handover::WAITING));
        }
        if self.open_sources > 0 {
            let count = self.open_sources;
            notes.push(format!(
                "justified epoch not known: until the synced beacon nodes answer finality_checkpoints and agree, {count} newly activated shares cannot attest if the chain stops justifying epochs"
            ));
        }
        if let (Some(failure), 0) = (&self.validators_failure, self.unknown_validators) {
            notes.push(format!(
                "validators cannot be looked up, so exits and slashings are not seen: {failure}"
            ));
        }
        notes
    }

    /// The committees without a quorum, in words.
    pub fn shortages(&self) -> impl Iterator<Item = String> {
        let unnamed = self.shortages.len().saturating_sub(NAMED);
        let more = (unnamed > 0).then(|| format!("{unnamed} more committees have no quorum"));
        self.shortages.iter().take(NAMED).map(Shortage::to_string).chain(more)
    }

    fn behind_the_chain(&self) -> Option<String> {
        self.chain_ahead.map(|slot| {
            format!("this machine's clock is behind the chain, which has a block at slot {slot}: check that time synchronisation runs")
        })
    }

    fn behind_the_committee(&self) -> Option<String> {
        self.committee_ahead.map(|slot| {
            format!("this machine's clock is behind the other operators, who attest in slot {slot}: check that time synchronisation runs")
        })
    }

    fn obstacles_of_shares(&self) -> Vec<String> {
        let mut why = Vec::new();
        if self.stopped_shares > 0 || self.history_failure.is_some() {
            let cause = self.history_failure.as_deref().unwrap_or("see the log");
            why.push(format!("the slashing protection database could not be written ({cause}): fix the disk, and signing resumes automatically"));
        }
        if let count @ 1.. = self.waiting_shares {
            why.push(format!(
                "{count} shares are waiting to be activated: this machine's clock and the beacon nodes disagree about the time; check that both are synced"
            ));
        }
        if (1..=self.open_sources).contains(&self.blocked_shares) {
            why.push(format!(
                "justified epoch not known: {} shares cannot attest on this chain until the synced beacon nodes answer finality_checkpoints and agree; the log names the node",
                self.blocked_shares
            ));
        } else if let count @ 1.. = self.blocked_shares {
            why.push(format!(
                "slashing protection watermarks are ahead of the chain: {count} shares have a source or target watermark above the \
                 chain's current attestations; check that the beacon node follows the right chain, then see \"Watermarks ahead of the \
                 chain\" in SLASHING-PROTECTION.md"
            ));
        }
        if self.sits_out {
            why.push("the shares were reactivated and attest from the next epoch, in case they already attested elsewhere in this epoch: wait".to_owned());
        }
        why
    }

    fn unknown(&self) -> Option<String> {
        if let (count @ 1.., Some(failure)) = (self.unknown_validators, &self.validators_failure) {
            return Some(format!(
                "{count} validators cannot be looked up, so their duties are not known: check the beacon node and any gateway in front of it ({failure})"
            ));
        }
        if !self.duties_known {
            return Some("the duties of this epoch are not known yet".to_owned());
        }
        self.unknown_duties
            .map(|kind| format!("the {kind} duties are not known: no beacon node returns them; see the log"))
    }

    fn failing(&self) -> Option<String> {
        let (reason, failed, judged) = (self.results.reason?, self.results.failed_here, self.results.judged);
        let advice = if reason.is_own() {
            format!("{} {}", reason.meaning(), reason.advice())
        } else {
            "This node was slow: check its CPU, the disk of its slashing protection database, and its remote signer if it has one.".to_owned()
        };
        Some(format!(
            "duties fail at this node: {failed} of the last {judged} attestations failed or were late, most often for {reason}. {advice}"
        ))
    }
}

#[cfg(test)]
mod tests {
    use duty::FailureReason;
    use types::{OperatorId, Slot};

    use super::*;
    use crate::safety::freshness::RegistryAge;
    use crate::safety::lag::Lag;
    use crate::safety::results::Results;

    fn ready() -> Status {
        let mut registry_age = RegistryAge::default();
        (registry_age.seconds, registry_age.limit_seconds) = (Some(1), 384);
        Status { duties_known: true, own_validators: 2, registry_age, ..Status::default() }
    }

    #[test]
    fn each_cause_of_its_own_makes_the_node_not_ready_and_is_named() {
        assert_eq!(ready().obstacles(3), Vec::<String>::new());
        let failing =
            |reason| Results { judged: 8, failed_here: 4, reason: Some(reason), ..Results::default() };
        let refused = Some("405 Method Not Allowed".to_owned());
        for (status, words) in [
            (
                Status { results: failing(FailureReason::OwnValueRefused), ..ready() },
                "4 of the last 8 attestations",
            ),
            (Status { results: failing(FailureReason::NotDecided), ..ready() }, "was slow"),
            (
                Status { lag: Lag { millis: 900, is_strained: true, is_starved: true }, ..ready() },
                "wait 900 ms",
            ),
            (Status { unknown_validators: 2, validators_failure: refused, ..ready() }, "405"),
            (Status { unknown_duties: Some("proposer"), ..ready() }, "proposer duties are not known"),
            (Status { blocked_shares: 2, ..ready() }, "ahead of the chain"),
            (Status { blocked_shares: 2, open_sources: 2, ..ready() }, "justified epoch not known"),
            (Status { sits_out: true, ..ready() }, "attest from the next epoch"),
            (Status { waiting_shares: 1, ..ready() }, "waiting to be activated"),
            (Status { history_failure: Some("No space left".to_owned()), ..ready() }, "No space left"),
            (Status { chain_ahead: Some(Slot(78)), ..ready() }, "behind the chain"),
            (Status { committee_ahead: Some(Slot(78)), ..ready() }, "behind the other operators"),
            (Status { silent_until: Some(Slot(77)), searches_in_vain: true, ..ready() }, "until slot 77"),
        ] {
            let why = status.obstacles(3);
            assert!(why.len() == 1 && why[0].contains(words), "{words}: {why:?}");
        }
    }

    #[test]
    fn what_other_operators_cause_is_a_note() {
        let missing = vec![OperatorId(3), OperatorId(4)];
        let results =
            Results { reason_elsewhere: Some(FailureReason::NoProposal), missing, ..Results::default() };
        let status = Status { results, ..ready() };
        assert_eq!(status.obstacles(3), Vec::<String>::new());
        assert!(status.notes()[0].ends_with("no_proposal; contact operators 3, 4"), "{:?}", status.notes());
    }
}
