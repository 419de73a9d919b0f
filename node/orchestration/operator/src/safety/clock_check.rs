//! Checks our clock before a value that depends on it, such as a watermark, is stored.
//!
//! There are two sources of evidence:
//!
//! * The newest block that one of our beacon nodes knows, and the execution block that assigns us a share.
//!   Blocks are never from the future, so if our clock is slightly behind one, the block's slot is used. If
//!   they are far apart, either the clock or a beacon node is wrong, and we cannot tell which.
//! * The beacon nodes' clocks, measured from the `Date` headers of their responses
//!   ([`crate::safety::clock_offset`]).
//!
//! If the sources disagree, the later time is used: a watermark that is too high costs attestations, while
//! one that is too low risks a slashing. If it would cost too many, or only some beacon nodes report a future
//! block, the check fails and the caller retries later.

use std::time::Duration;

use beacon::{ClockOffset, Status};
use types::{ChainRules, Slot};

use crate::safety::clock_offset::ClockState;

/// The clock check fails if our clock and the beacon nodes' head block are more than this many epochs apart,
/// in either direction.
const TOLERATED_EPOCHS: u64 = 8;

/// Maximum number of epochs that a stored "last sent" slot may lie in the future and still be trusted. Duties
/// pause until that slot, so this limits the pause that a wrong clock or a faulty beacon node can cause.
pub(crate) const REACH_EPOCHS: u64 = 2;

/// Why checking our clock against the beacon nodes failed. Each message tells the administrator what to
/// check.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum ClockCheckError {
    #[error(
        "cannot check this machine's clock: no beacon node has reported its head block yet; check that a beacon node is reachable"
    )]
    NoHeadBlock,
    #[error(
        "this machine's clock is at slot {now}, but the beacon nodes' newest block is at slot {block}: either the clock is ahead (check \
         that time synchronisation runs: chrony, systemd-timesyncd) or the beacon nodes are not in sync yet"
    )]
    Ahead { now: Slot, block: Slot },
    #[error(
        "this machine's clock is at slot {now}, but the chain is reported at slot {reported}, more than {TOLERATED_EPOCHS} epochs later: set \
         the clock (chrony, systemd-timesyncd), or find the beacon node that reports a future block"
    )]
    Behind { now: Slot, reported: Slot },
    #[error(
        "this machine's clock is {millis} ms ahead of the beacon nodes (more than a slot): check that time synchronisation (chrony, \
         systemd-timesyncd) runs on this machine and on the beacon nodes"
    )]
    AheadOfBeaconClocks { millis: u64 },
    #[error(
        "this machine's clock is at slot {now}, and only some beacon nodes have a block at slot {reported}: set the clock (chrony, \
         systemd-timesyncd), or remove the faulty beacon node from beacon.urls (see `capstan status`)"
    )]
    Disputed { now: Slot, reported: Slot },
}

/// The beacon nodes' head slots and clock offsets, against which our clock is checked.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct BeaconTimes {
    /// The highest head slot among the beacon nodes.
    pub newest_block: Option<Slot>,
    /// The lowest head slot among the beacon nodes.
    pub common_block: Option<Slot>,
    /// How far our clock is ahead of each beacon node's clock, where that has been measured.
    pub clocks: Vec<ClockOffset>,
}

impl BeaconTimes {
    /// Builds the `BeaconTimes` from the beacon nodes' status: the head slots and clock offsets of the nodes
    /// that are on our chain.
    #[must_use]
    pub fn from_status(status: &Status) -> Self {
        // Skip beacon nodes without a health score: they are not yet known to be on our chain.
        let nodes = status.nodes.iter().filter(|node| node.score.is_some());
        let heads = nodes.clone().filter_map(|node| Some((node.head_slot?, node.syncing)));
        Self { clocks: nodes.filter_map(|node| node.clock).collect(), ..Self::from_heads(&heads) }
    }

    /// Builds the head slot range from each beacon node's head slot and whether it is syncing (`None` if it
    /// does not respond). If any node is synced, unresponsive nodes do not count for the newest block,
    /// because their last reported head may be wrong and is never updated.
    fn from_heads(heads: &(impl Iterator<Item = (Slot, Option<bool>)> + Clone)) -> Self {
        let is_any_synced = heads.clone().any(|(_, syncing)| syncing == Some(false));
        let heard = heads.clone().filter(|(_, syncing)| syncing.is_some() || !is_any_synced);
        Self {
            newest_block: heard.map(|(head, _)| head).max(),
            common_block: heads.clone().map(|(head, _)| head).min(),
            clocks: Vec::new(),
        }
    }

    /// Returns the highest head slot among the beacon nodes, unless a faulty node may have reported it. It is
    /// trusted if it is at most one slot after either the lowest head slot or `dated`, the current slot by
    /// wall-clock time.
    pub(crate) fn credible_head_slot(&self, dated: Slot) -> Option<Slot> {
        self.newest_block
            .filter(|head| self.common_block.is_none_or(|common| *head <= common.max(dated).next()))
    }

    /// Discards the measured clock offsets unless at least half of the `nodes` beacon nodes have been
    /// measured. A beacon node with a fast clock yields a measurement sooner than one with a correct clock,
    /// so the first few measurements would wrongly suggest that our clock is slow.
    pub(crate) fn drop_offsets_if_too_few(mut self, nodes: usize) -> Self {
        if self.clocks.len() < nodes.div_ceil(2) {
            self.clocks.clear();
        }
        self
    }
}

/// Returns the current slot by our clock (`now`, in Unix milliseconds), corrected by the beacon nodes'
/// clocks. If ours is measurably slow, the measured offset and its margin of error are added to `now`.
pub(crate) fn clock_corrected_slot(rules: &ChainRules, now: u64, evidence: &BeaconTimes) -> Slot {
    let dates = ClockState::default().with_measurements(&evidence.clocks);
    let behind = dates.ahead_millis.filter(|ahead| dates.is_off && *ahead < 0);
    let behind = behind.map_or(0, |ahead| ahead.unsigned_abs().saturating_add(dates.error_millis));
    rules.slot_at(now.saturating_add(behind)).unwrap_or(Slot(0))
}

/// Returns the highest slot that a record in our database can plausibly contain: [`REACH_EPOCHS`] after the
/// latest slot that our clock or a beacon node reports. A record with a later slot must have been written
/// while the clock was wrong.
pub(crate) fn max_plausible_slot(rules: &ChainRules, now: u64, evidence: &BeaconTimes) -> Slot {
    let told = clock_corrected_slot(rules, now, evidence).max(evidence.newest_block.unwrap_or_default());
    told.saturating_add(REACH_EPOCHS.saturating_mul(rules.network.slots_per_epoch()))
}

/// Returns `true` if an execution block's timestamp (Unix seconds) is plausible, meaning not in the future.
/// It may be up to one slot after our clock or the beacon nodes' head block, whichever is later.
pub(crate) fn is_plausible_timestamp(
    rules: &ChainRules,
    now: u64,
    block_time: u64,
    evidence: &BeaconTimes,
) -> bool {
    let known = rules.slot_at(now).max(evidence.newest_block).unwrap_or_default();
    rules.slot_at(block_time.saturating_mul(1_000)) <= Some(known.next())
}

/// The latest slots for which this node may sign attestations and blocks right now.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct MaxSignableSlots {
    pub attestations: Slot,
    pub blocks: Slot,
}

impl MaxSignableSlots {
    /// Returns the latest slots that may be signed at the time `now` (Unix milliseconds): normally the
    /// current slot.
    ///
    /// If our clock is measurably ahead of the beacon nodes' clocks, we go by theirs: attestations are
    /// limited to their current epoch, and blocks to their next slot. This matters after a restore from
    /// backup, when slashing protection assumes that nothing was signed for a future epoch or slot.
    pub(crate) fn at_time(rules: &ChainRules, now: u64, evidence: &BeaconTimes) -> Self {
        let slot_at = |millis| rules.slot_at(millis).unwrap_or(Slot(0));
        let dates = ClockState::default().with_measurements(&evidence.clocks);
        let ahead = dates.ahead_millis.filter(|ahead| dates.is_off && *ahead > 0);
        let ahead = ahead.map_or(0, |ahead| ahead.unsigned_abs().saturating_sub(dates.error_millis));
        // Never estimate the current slot as earlier than the head block's slot, even if the beacon nodes'
        // clocks are slow.
        let chain = slot_at(now.saturating_sub(ahead)).max(evidence.newest_block.unwrap_or_default());
        let own = slot_at(now);
        let end_of_epoch = rules.network.last_slot(rules.network.epoch_of(chain));
        Self { attestations: own.min(end_of_epoch), blocks: own.min(chain.next()) }
    }

    /// Returns `true` if this node may send messages for `slot` now. Peers would ignore messages for a later
    /// slot as too early.
    pub(crate) fn allows_slot(self, slot: Slot) -> bool {
        slot <= self.attestations.max(self.blocks)
    }
}

/// Returns the current slot: the latest one that our clock (`now`, in Unix milliseconds), the beacon nodes or
/// `last_block` indicate.
///
/// `last_block` is the timestamp, in Unix seconds, of the newest execution block being processed. If our
/// clock is more than `gap` slots (clamped to between one and eight epochs) past the head block, it is
/// suspected to be fast. A smaller error may go unnoticed, and delays a new key share's duties by as much.
///
/// # Errors
/// No head block is known, our clock may be ahead, it is far behind the chain, or only some beacon nodes
/// report a future block.
pub(crate) fn current_slot(
    rules: &ChainRules,
    now: u64,
    last_block: Option<u64>,
    evidence: &BeaconTimes,
    gap: u64,
) -> Result<Slot, ClockCheckError> {
    let head = evidence.newest_block.ok_or(ClockCheckError::NoHeadBlock)?;
    let slot_at = |millis| rules.slot_at(millis).unwrap_or(Slot(0));
    let dates = ClockState::default().with_measurements(&evidence.clocks);
    let is_off = dates.offset_exceeds(Duration::from_millis(rules.network.slot_millis()));
    let ahead_millis = dates.ahead_millis.filter(|_| is_off).unwrap_or(0);
    // If the head block is from this or the previous slot, our clock is not ahead, whatever offset was
    // measured. The offset comes from HTTP `Date` headers, which a proxy may have set.
    if ahead_millis > 0 && head.next() < slot_at(now) {
        return Err(ClockCheckError::AheadOfBeaconClocks { millis: ahead_millis.unsigned_abs() });
    }
    let given = last_block.map_or(Slot(0), |time| slot_at(time.saturating_mul(1_000)));
    let dated = clock_corrected_slot(rules, now, evidence);
    let ours = slot_at(now);
    let latest = dated.max(head).max(given);
    // Fail if only some beacon nodes report a head block from the future. Either they are faulty, or our
    // clock and the other beacon nodes are behind. We cannot tell which, and a wrong guess would store a
    // wrong slashing protection watermark.
    if evidence.credible_head_slot(dated).is_none() {
        return Err(ClockCheckError::Disputed { now: ours, reported: head });
    }
    let tolerated = TOLERATED_EPOCHS.saturating_mul(rules.network.slots_per_epoch());
    if latest > head.saturating_add(gap.max(rules.network.slots_per_epoch()).min(tolerated)) {
        return Err(ClockCheckError::Ahead { now: latest, block: head });
    }
    // Reject a slot far ahead of our clock. Otherwise one faulty beacon node could raise a key share's
    // slashing protection watermarks far into the future.
    if latest > ours.saturating_add(tolerated) {
        return Err(ClockCheckError::Behind { now: ours, reported: latest });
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
