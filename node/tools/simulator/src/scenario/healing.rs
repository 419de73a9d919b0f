//! When the faults of a scenario are over, and how long the nodes may take to get over them.

use super::chain::first_slot;
use super::{Choice, Fault, Incident, SLOT_MS, SLOTS_PER_EPOCH, Scenario};

/// Once the last fault has ended, duties complete within so many slots, whatever it was.
const RECOVERY: u64 = 2 * SLOTS_PER_EPOCH;
/// For a lease to expire, the takeover, and the successor's search for a duplicate instance.
pub const TAKEOVER: u64 = 4;
/// Slots after the recovery in which every validator votes once more, and within which every node must be ready again.
const PROBATION: u64 = SLOTS_PER_EPOCH + 2;

impl Fault {
    /// It loses or delays messages.
    pub const fn is_of_links(self) -> bool {
        matches!(self, Self::Partition | Self::Mute | Self::Deaf | Self::CommitsLost | Self::Stall)
    }

    /// It must cost no duty, even while it lasts.
    pub const fn is_harmless(self) -> bool {
        matches!(
            self,
            Self::WrongDate { .. }
                | Self::SpareOptimistic
                | Self::BeaconSwitched { .. }
                | Self::RecipientsRefused
        )
    }

    /// Shares may get a new floor after it.
    const fn arms(self) -> bool {
        matches!(
            self,
            Self::Restore | Self::Rebuild | Self::Reinstall | Self::Checkpoint { .. } | Self::LosingBranch
        )
    }

    /// The beacon node answers nothing.
    pub const fn is_beacon_down(self) -> bool {
        matches!(self, Self::BeaconFailing | Self::BeaconRestart)
    }

    /// The beacon node loses what it was told.
    pub const fn forgets(self) -> bool {
        matches!(self, Self::BeaconRestart | Self::BeaconSwitched { .. })
    }

    /// It must cost no duty of a validator that the node was already at work for.
    pub const fn spares_known_validators(self) -> bool {
        self.is_harmless() || matches!(self, Self::JustifiedRefused | Self::ValidatorsRefused)
    }
}

impl Scenario {
    /// The first slot in which no fault has any effect left. A thin chain, or one without finality, is no fault.
    pub fn healed(&self) -> u64 {
        // A share that is armed anew sits out the rest of the epoch and the next one.
        let rearmed = |slot: u64| (self.epoch_of(slot).0 + 2) * SLOTS_PER_EPOCH - self.slot(0).0;
        let faults = self.incidents.iter().filter(|incident| !incident.fault.is_harmless());
        let faults = faults.map(|incident| (self.end_of(incident), self.aftermath(incident)));
        let changes = self
            .registry
            .iter()
            .map(|change| (self.chain.applied(change.slot).max(change.undone.unwrap_or(0)), 0));
        let gap = (!self.chain.empty.is_empty()).then(|| (self.chain.next_block(self.chain.empty.end), 1));
        let split = self.chain.split.as_ref().map(|split| (self.chain.next_block(split.slots.end), 1));
        let (ended, last) = faults
            .chain(changes)
            .chain(gap)
            .chain(split)
            .fold((0, 1), |(ended, last), (end, after)| (end.max(ended), (end + after).max(last)));
        let arms = !self.registry.is_empty()
            || (self.has(Choice::Standby) && ended > 0)
            || self.any_incident(Fault::arms);
        let healed = if arms { rearmed(last) } else { last };
        self.links.lossless_from().max(healed.min(ended + RECOVERY))
    }

    /// The first slot in which an incident has no effect on its operators' blocks any more.
    pub fn over(&self, incident: &Incident) -> u64 {
        let arms = self.has(Choice::Standby) || incident.fault.arms();
        let own = self.end_of(incident) + self.aftermath(incident);
        if arms { self.healed() } else { own.min(self.healed()) }
    }

    /// The first slot after an incident.
    fn end_of(&self, Incident { fault, ms, .. }: &Incident) -> u64 {
        let (end, unjustified) = (ms.end.div_ceil(SLOT_MS), &self.chain.unjustified);
        if matches!(fault, Fault::Restore | Fault::Rebuild) && self.chain.skipped > 0 {
            return self.date_disproved(ms.end).unwrap_or(end);
        }
        if !self.justifies_apart(*fault) {
            return end;
        }
        // Who has voted with the other branch's source would surround that vote until the chain has caught up.
        end.max(first_slot(unjustified.end.max(1)))
    }

    /// The slot in which a node that starts behind a `Date` that is ahead knows the time: it has seen three blocks, or the dates are right again.
    fn date_disproved(&self, start_ms: u64) -> Option<u64> {
        let is_ahead = |one: &&Incident| {
            matches!(one.fault, Fault::WrongDate { ahead_ms: 1.. }) && one.ms.contains(&start_ms)
        };
        let right_ms = self.incidents.iter().filter(is_ahead).map(|one| one.ms.end).max()?;
        let third = (0..3).fold(start_ms / SLOT_MS, |slot, _| self.chain.next_block(slot + 1));
        Some(third.min(right_ms.div_ceil(SLOT_MS)))
    }

    /// Slots that a node may need after a fault.
    fn aftermath(&self, Incident { fault, ms, .. }: &Incident) -> u64 {
        let own = if let Fault::Clock { jump_ms, .. } = fault {
            // A node that was ahead does not speak again in the slots that it has spoken in.
            (ms.end + jump_ms.unsigned_abs()).div_ceil(SLOT_MS) - ms.end.div_ceil(SLOT_MS)
        } else if matches!(fault, Fault::ClockStep { .. }) {
            RECOVERY
        } else {
            0
        };
        let group = if self.has(Choice::Standby) { TAKEOVER } else { 0 };
        // One slot more, in which duties are fetched again.
        own + 1 + u64::from(self.has(Choice::SecondCopySearch)) + group
    }

    /// The slot in which the first thing goes wrong.
    pub fn first_trouble(&self) -> u64 {
        let faults = self.incidents.iter().map(|incident| incident.ms.start / SLOT_MS);
        let changes = self.registry.iter().map(|change| change.slot);
        faults.chain(changes).chain(self.chain.upsets()).min().unwrap_or(u64::MAX)
    }

    /// The length of the history: the quick rounds of its last duty end within two slots.
    pub fn slots(&self) -> u64 {
        let probation = if self.has(Choice::EveryEpoch) { PROBATION } else { 0 };
        self.duties
            .iter()
            .map(|duty| duty.slot)
            .fold(self.healed() + probation, u64::max)
            .max(self.end_of_watch())
            + 2
    }
}
