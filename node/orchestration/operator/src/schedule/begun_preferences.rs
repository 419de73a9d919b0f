//! Tracks the proposer preferences duties that have been started. Each is started once, and again only if its
//! dependent root changes.
//!
//! A restart repeats only the duties that had no quorum, since our message may never have left. Peers that
//! have it ignore the copy. The duty journal on disk lists the finished duties, which are assumed to have
//! used the current root.
//!
//! **Bound**: the proposals of two epochs.

use std::collections::BTreeMap;

use beacon::ProposerDuty;
use journal::{DutyLog, DutyRecord, DutyRole};
use types::{CommitteeId, NetworkRules, Root, Slot, ValidatorDuty, ValidatorIndex};

/// The proposer preferences duties that have been started, and those that wait for the registry.
#[derive(Debug, Default)]
pub(crate) struct StartedPreferences {
    /// By proposal slot and validator. The value is the dependent root that the duty used, or `None` if it
    /// was started before the node restarted.
    started: BTreeMap<(Slot, ValidatorIndex), Option<Root>>,
    /// The duties whose fee recipient was not known when they were last planned.
    waiting: Vec<(CommitteeId, ValidatorDuty)>,
}

/// Reads from the duty journal the records of proposer preferences duties for proposals after `now`. Called
/// at startup, to learn which ones were started before the restart.
pub(crate) fn read_preference_records(log: &DutyLog, network: &NetworkRules, now: Slot) -> Vec<DutyRecord> {
    let mut all = Vec::new();
    let end = network.first_slot(network.epoch_of(now).saturating_add(2));
    let mut slot = now.next();
    while slot < end {
        let records = log.of_slot(slot).unwrap_or_else(|error| {
            tracing::warn!(%slot, %error, "cannot read the journal: proposer preferences may be sent to builders twice");
            Vec::new()
        });
        all.extend(records.into_iter().filter(|record| record.role == DutyRole::ProposerPreferences));
        slot = slot.next();
    }
    all
}

impl StartedPreferences {
    /// Restores the set of started proposer preferences duties from the records returned by
    /// [`read_preference_records`].
    pub(crate) fn from_records(records: &[DutyRecord]) -> Self {
        let finished = records.iter().filter(|record| !record.signed_preferences.is_empty());
        let started = finished.map(|record| ((record.slot, record.validator_index), None)).collect();
        Self { started, waiting: Vec::new() }
    }

    /// Returns the `proposals` for which no proposer preferences duty has been started with the given
    /// dependent root. Also forgets the proposals up to slot `now`.
    pub(crate) fn filter_unstarted(
        &mut self,
        now: Slot,
        mut proposals: Vec<(Root, ProposerDuty)>,
    ) -> Vec<(Root, ProposerDuty)> {
        self.started.retain(|(proposal, _), _| *proposal > now);
        proposals.retain(|(root, duty)| {
            let begun = self.started.get_mut(&(duty.slot, duty.validator_index));
            begun.is_none_or(|begun| begun.get_or_insert(*root) != root)
        });
        proposals
    }

    /// Records that the proposer preferences duty for this proposal was started with this dependent root.
    pub(crate) fn mark_started(&mut self, proposal: Slot, validator: ValidatorIndex, root: Root) {
        self.started.insert((proposal, validator), Some(root));
    }

    /// Replaces the duties that wait for their fee recipient. Returns `true` if none waited before.
    pub(crate) fn set_waiting(&mut self, waiting: Vec<(CommitteeId, ValidatorDuty)>) -> bool {
        std::mem::replace(&mut self.waiting, waiting).is_empty()
    }

    /// Returns `true` if a duty waits for its fee recipient.
    pub(crate) const fn is_waiting(&self) -> bool {
        !self.waiting.is_empty()
    }

    /// Returns the duties that have waited in vain for their fee recipient, because their proposal is in the
    /// slot `now`.
    pub(crate) fn missed_in(&self, now: Slot) -> impl Iterator<Item = &(CommitteeId, ValidatorDuty)> {
        let is_started = |duty: &ValidatorDuty| self.started.contains_key(&(duty.slot, duty.validator_index));
        self.waiting.iter().filter(move |(_, duty)| duty.slot == now && !is_started(duty))
    }
}

#[cfg(test)]
mod tests {
    use journal::DutyRecord;
    use types::beacon::gloas::preferences::ProposerPreferences;
    use types::{Address, BeaconRole, CommitteeId, Epoch, PublicKeyBytes, SignatureBytes};

    use super::*;

    fn proposal(root: u8, slot: u64) -> (Root, ProposerDuty) {
        let (public_key, validator_index) = (PublicKeyBytes([1; 48]), ValidatorIndex(7));
        (Root::repeat_byte(root), ProposerDuty { public_key, validator_index, slot: Slot(slot) })
    }

    fn due(preferences: &mut StartedPreferences, now: u64, proposals: Vec<(Root, ProposerDuty)>) -> Vec<u64> {
        preferences.filter_unstarted(Slot(now), proposals).iter().map(|(_, duty)| duty.slot.get()).collect()
    }

    #[test]
    fn wishes_begin_once_and_anew_when_their_root_changes() {
        let mut preferences = StartedPreferences::default();
        assert_eq!(due(&mut preferences, 10, vec![proposal(1, 20), proposal(1, 21)]), [20, 21]);
        preferences.mark_started(Slot(20), ValidatorIndex(7), Root::repeat_byte(1));
        assert_eq!(due(&mut preferences, 11, vec![proposal(1, 20), proposal(1, 21)]), [21]);
        assert_eq!(due(&mut preferences, 11, vec![proposal(2, 20)]), [20]);
        assert_eq!(due(&mut preferences, 20, Vec::new()), [0; 0]);
        assert!(preferences.started.is_empty(), "the slot has come");
    }

    #[test]
    fn what_an_earlier_process_finished_is_not_begun_again_on_the_same_chain() {
        let folder = tempfile::tempdir().unwrap();
        let log = DutyLog::open(folder.path()).unwrap();
        let record = |role, slot| {
            let duty = types::ValidatorDuty::without_committee(
                role,
                PublicKeyBytes([1; 48]),
                ValidatorIndex(7),
                Slot(slot),
            );
            DutyRecord::open(Epoch(slot / 32), CommitteeId([3; 32]), &duty).unwrap()
        };
        let message = ProposerPreferences {
            dependent_root: Root::repeat_byte(1),
            proposal_slot: Slot(95),
            validator_index: ValidatorIndex(7),
            fee_recipient: Address::ZERO,
            target_gas_limit: 36_000_000,
        };
        let mut finished = record(BeaconRole::ProposerPreferences, 95);
        finished.signed_preferences.push(message.sign(SignatureBytes([1; 96])));
        let unfinished = record(BeaconRole::ProposerPreferences, 93);
        log.write(&[finished, unfinished, record(BeaconRole::Proposer, 94)]).unwrap();
        let network = NetworkRules::builtin("mainnet").unwrap();
        let mut preferences =
            StartedPreferences::from_records(&read_preference_records(&log, &network, Slot(40)));
        assert_eq!(
            due(&mut preferences, 41, vec![proposal(1, 93), proposal(1, 94), proposal(1, 95)]),
            [93, 94]
        );
        assert_eq!(due(&mut preferences, 42, vec![proposal(2, 95)]), [95], "the chain has changed since");
    }
}
