//! The time of the chain, before something durable is built on it: our clock may be wrong.
//!
//! Two things witness for it:
//! * the newest block that a beacon node of ours knows, and the one that gives us a share. No block is of the future, so a clock that is a little behind them is
//!   wrong, and the block tells the time. Where they are far apart, the clock or a beacon node is wrong, and nobody can tell;
//! * the dates of the beacon nodes' answers ([`crate::safety::clock_offset`]), once they are known.
//!
//! Where they disagree the later time counts: a share that is armed too late in time loses votes, one that is armed too early may be slashed. Where it
//! would lose too many, or only some beacon nodes have a block of the future, there is no answer, and whoever asks tries again.

use std::time::Duration;

use beacon::{ClockOffset, Status};
use types::{ChainRules, Slot};

use crate::safety::clock_offset::ClockState;

/// Epochs by which the chain may be said to be ahead of our clock, and at most be without any block, before the time is in doubt.
const TOLERATED_EPOCHS: u64 = 8;

/// What was recorded of a slot further ahead is disregarded, so no wrong clock or beacon node silences a node for longer.
pub(crate) const REACH_EPOCHS: u64 = 2;

/// Why the time is not certain enough; each says what to do.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum ClockDoubt {
    #[error(
        "cannot check this machine's clock: no beacon node has reported its head block yet; check that a beacon node is reachable"
    )]
    NoWitness,
    #[error(
        "this machine's clock is at slot {now}, but the beacon nodes' newest block is at slot {block}: either the clock is ahead (check \
         that time synchronisation runs: chrony, systemd-timesyncd) or the beacon nodes are not in sync yet"
    )]
    Ahead { now: Slot, block: Slot },
    #[error(
        "this machine's clock is at slot {now}, but the chain is reported at slot {said}, more than {TOLERATED_EPOCHS} epochs later: set \
         the clock (chrony, systemd-timesyncd), or find the beacon node that reports a future block"
    )]
    Behind { now: Slot, said: Slot },
    #[error(
        "this machine's clock is {millis} ms ahead of the beacon nodes (more than a slot): check that time synchronisation (chrony, \
         systemd-timesyncd) runs on this machine and on the beacon nodes"
    )]
    AheadOfDates { millis: u64 },
    #[error(
        "this machine's clock is at slot {now}, and only some beacon nodes have a block at slot {said}: set the clock (chrony, \
         systemd-timesyncd), or remove the faulty beacon node from beacon.urls (see `capstan status`)"
    )]
    Disputed { now: Slot, said: Slot },
}

/// What the beacon nodes say of the time.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TimeEvidence {
    /// The slot of the newest block that one of them knows.
    pub newest_block: Option<Slot>,
    /// The slot that all of them have reached.
    pub common_block: Option<Slot>,
    /// How far our clock is ahead of each of theirs, where it is known.
    pub clocks: Vec<ClockOffset>,
}

impl TimeEvidence {
    /// Those of our chain, as they are now.
    #[must_use]
    pub fn of(status: &Status) -> Self {
        // A node without a score is not known to be on our chain.
        let nodes = status.nodes.iter().filter(|node| node.score.is_some());
        let heads = nodes.clone().filter_map(|node| Some((node.head_slot?, node.syncing)));
        Self { clocks: nodes.filter_map(|node| node.clock).collect(), ..Self::of_heads(&heads) }
    }

    /// Of each node's head, and whether it syncs. One that does not answer says neither, and can take no head back: it yields to a synced one.
    fn of_heads(heads: &(impl Iterator<Item = (Slot, Option<bool>)> + Clone)) -> Self {
        let is_any_synced = heads.clone().any(|(_, syncing)| syncing == Some(false));
        let heard = heads.clone().filter(|(_, syncing)| syncing.is_some() || !is_any_synced);
        Self {
            newest_block: heard.map(|(head, _)| head).max(),
            common_block: heads.clone().map(|(head, _)| head).min(),
            clocks: Vec::new(),
        }
    }

    /// The newest block, unless it is more than a slot ahead both of the slot that the clocks show and of another node's head.
    pub(crate) fn undisputed_block(&self, dated: Slot) -> Option<Slot> {
        self.newest_block
            .filter(|head| self.common_block.is_none_or(|common| *head <= common.max(dated).next()))
    }

    /// Without the clocks, unless half of `nodes` have one. A beacon node's clock that runs fast is known sooner than the right ones.
    pub(crate) fn without_minority_clocks(mut self, nodes: usize) -> Self {
        if self.clocks.len() < nodes.div_ceil(2) {
            self.clocks.clear();
        }
        self
    }
}

/// The slot of our clock (`now`, Unix milliseconds); if that is certainly behind the beacon nodes' clocks, the latest slot that theirs may show.
pub(crate) fn dated_slot(rules: &ChainRules, now: u64, witness: &TimeEvidence) -> Slot {
    let dates = ClockState::default().after(&witness.clocks);
    let behind = dates.ahead_millis.filter(|ahead| dates.is_off && *ahead < 0);
    let behind = behind.map_or(0, |ahead| ahead.unsigned_abs().saturating_add(dates.error_millis));
    rules.slot_at(now.saturating_add(behind)).unwrap_or(Slot(0))
}

/// The latest slot of which a record counts: [`REACH_EPOCHS`] after the latest time that anybody tells.
pub(crate) fn reach(rules: &ChainRules, now: u64, witness: &TimeEvidence) -> Slot {
    let told = dated_slot(rules, now, witness).max(witness.newest_block.unwrap_or_default());
    told.saturating_add(REACH_EPOCHS.saturating_mul(rules.network.slots_per_epoch()))
}

/// Whether a block of this time, in Unix seconds, can have been made by now, by our clock or by the beacon nodes' newest block.
pub(crate) fn is_plausible(rules: &ChainRules, now: u64, block_time: u64, witness: &TimeEvidence) -> bool {
    let known = rules.slot_at(now).max(witness.newest_block).unwrap_or_default();
    rules.slot_at(block_time.saturating_mul(1_000)) <= Some(known.next())
}

/// The latest slots for which something slashable may be signed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct SigningHorizon {
    pub attestations: Slot,
    pub blocks: Slot,
}

impl SigningHorizon {
    /// The slot of our clock (`now`, Unix milliseconds). If that is certainly ahead of the beacon nodes' clocks, no later than what the floor
    /// after a restore would cover: the chain's epoch, and the block after its slot.
    pub(crate) fn at(rules: &ChainRules, now: u64, witness: &TimeEvidence) -> Self {
        let slot_at = |millis| rules.slot_at(millis).unwrap_or(Slot(0));
        let dates = ClockState::default().after(&witness.clocks);
        let ahead = dates.ahead_millis.filter(|ahead| dates.is_off && *ahead > 0);
        let ahead = ahead.map_or(0, |ahead| ahead.unsigned_abs().saturating_sub(dates.error_millis));
        // Blocks prove the time where it is the dates that are wrong.
        let chain = slot_at(now.saturating_sub(ahead)).max(witness.newest_block.unwrap_or_default());
        let (own, end_of_epoch) = (slot_at(now), rules.network.last_slot(rules.network.epoch_of(chain)));
        Self { attestations: own.min(end_of_epoch), blocks: own.min(chain.next()) }
    }

    /// Whether a slot is so near that this node speaks in it. What it said of a later one, nobody would hear.
    pub(crate) fn includes(self, slot: Slot) -> bool {
        slot <= self.attestations.max(self.blocks)
    }
}

/// The current slot, by our clock (`now`, Unix milliseconds) and by those who know better. `last_block` is when the newest execution block was made that
/// something is done for, in Unix seconds. `gap` is how many slots the chain may be without a block, an epoch at least: a share that is armed by a
/// clock that is ahead by less is late by no more than that.
///
/// # Errors
/// Our clock may be ahead, or is far behind what it is told, or behind what only some beacon nodes tell.
pub(crate) fn current_slot(
    rules: &ChainRules,
    now: u64,
    last_block: Option<u64>,
    witness: &TimeEvidence,
    gap: u64,
) -> Result<Slot, ClockDoubt> {
    let head = witness.newest_block.ok_or(ClockDoubt::NoWitness)?;
    let slot_at = |millis| rules.slot_at(millis).unwrap_or(Slot(0));
    let dates = ClockState::default().after(&witness.clocks);
    let is_off = dates.is_beyond(Duration::from_millis(rules.network.slot_millis()));
    let ahead_millis = dates.ahead_millis.filter(|_| is_off).unwrap_or(0);
    // A block of this slot or the last proves our clock, whatever date a proxy writes.
    if ahead_millis > 0 && head.next() < slot_at(now) {
        return Err(ClockDoubt::AheadOfDates { millis: ahead_millis.unsigned_abs() });
    }
    let given = last_block.map_or(Slot(0), |time| slot_at(time.saturating_mul(1_000)));
    let dated = dated_slot(rules, now, witness);
    let (ours, latest) = (slot_at(now), dated.max(head).max(given));
    // A slow clock that one node shares looks the same as a lie of the other. To believe either would store a wrong watermark.
    if witness.undisputed_block(dated).is_none() {
        return Err(ClockDoubt::Disputed { now: ours, said: head });
    }
    let tolerated = TOLERATED_EPOCHS.saturating_mul(rules.network.slots_per_epoch());
    if latest > head.saturating_add(gap.max(rules.network.slots_per_epoch()).min(tolerated)) {
        return Err(ClockDoubt::Ahead { now: latest, block: head });
    }
    // One node that is wrong must not silence a share until that slot has come.
    if latest > ours.saturating_add(tolerated) {
        return Err(ClockDoubt::Behind { now: ours, said: latest });
    }
    if latest > ours.next() {
        tracing::error!(
            clock = %ours, chain = %latest,
            "this machine's clock is several slots behind the chain; using the chain's slot instead: check that time synchronisation \
             (chrony, systemd-timesyncd) runs"
        );
    }
    Ok(latest)
}

#[cfg(test)]
mod tests;
