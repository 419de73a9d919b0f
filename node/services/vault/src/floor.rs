//! The watermark floor: the minimum values to which a key share's slashing protection watermarks are raised
//! when it is loaded for signing.
//!
//! A share may have signed elsewhere until a moment ago: on another host of the same operator, or on this one
//! before the slashing protection database was lost. Its validator may also have been with other operators
//! until a moment ago. They have other shares and their own databases, and they keep signing until they see
//! the move. This node knows none of those signatures, so loading a share sets watermarks under which no
//! later attestation or block can conflict with them.
//!
//! # Rule
//!
//! Let `e` be the current epoch, and `r` the epoch of the execution block that assigned the share to us, by
//! that block's timestamp. Every committee waits for one full epoch after it is assigned a validator
//! ([`WatermarkFloor::for_new_share`]), so let `f = max(e, r + 1)`. If the share was not newly assigned
//! ([`WatermarkFloor::at_current_slot`]), `f = e`.
//!
//! * The target floor is `f`.
//! * The source floor is `f - 1` (the *plain rule*), or the justified epoch `j` that our synced beacon node
//!   reports, if `j < f - 1`.
//! * The block floor is the current slot, and for a newly assigned share at least the last slot of `r + 1`.
//!
//! Afterwards an attestation needs `source >= source floor` and `target > f`, and a block needs a slot above
//! the block floor.
//!
//! # Why it is safe
//!
//! *The previous operators stop in time.* An operator that has not applied the block of the move, in `r`,
//! signs nothing slashable for a slot after epoch `r + 1` (`decisions/0044-moved-validators.md`). Both sides
//! compare slots of duties and blocks, not their clocks, so a wrong clock or a late signature changes
//! nothing. Nothing is signed before genesis, so a share that is assigned before it does not wait.
//!
//! Let `(s', t')` be the source and target of any attestation that was signed elsewhere, by the share or by
//! those operators, and `(s, t)` those of any attestation after loading. Then `t' <= f < t`.
//!
//! * *There is no double vote*, as `t' < t`. The same argument excludes a double proposal.
//! * *The old attestation does not surround the new one*, which would need `t < t'`.
//! * *The new attestation does not surround the old one*, which would need `s < s'`.
//!   - With source floor `f - 1`: `s' < t' <= f`, so `s' <= f - 1 <= s`.
//!   - With source floor `j`: the old attestation may have been signed after we fetched `j`, with a source
//!     that was justified later. But `s` is the source that our beacon node reports in epoch `t`: no other
//!     passes the value check. Fork choice follows only heads whose source is the highest justified epoch
//!     that the node knows, or one of the last two epochs (`filter_block_tree`, consensus-specs). In the
//!     first case `s' <= s`, as a synced node knows the blocks that justified `s'`, and its highest justified
//!     epoch never decreases. In the second, `s >= t - 2 >= f - 1 >= s'`.
//!
//! The last case assumes that the old attestation was honest: its source was justified in blocks that a
//! synced node has. A beacon node that is not synced when the share is loaded may have missed them, so the
//! plain rule applies then. The whole argument assumes a single branch of the chain. It fails if another
//! branch justified an epoch that our node does not know, or lacks the move. For a validator that came from
//! other operators, `operator::Handover` waits until there is no sign of such a branch.
//!
//! # Unknown values are not stored
//!
//! Watermarks are never lowered, so a guessed one would be permanent. While `j` is unknown the floor is
//! [`FloorStatus::OpenSource`]: the plain rule applies, in memory only, until a synced node reports `j`. A
//! later `j` is no lower, so the argument above holds for it. While `e` is unknown the floor is
//! [`FloorStatus::OpenTime`], and the share signs nothing. In both cases the share's row is flagged as not
//! loaded, so a restart computes a new floor for it.
//!
//! # Why the plain rule is not enough
//!
//! On a chain that does not finalise, attestations have a source older than `f - 1`, and the plain rule
//! refuses all of them. On a young chain nothing is justified yet. If operators with more than a third of the
//! stake all refuse to attest, nothing ever becomes justified, and they refuse for ever.

use types::rules::NetworkRules;
use types::{Epoch, Slot};

use crate::history::Watermarks;

/// The minimum source epoch, target epoch and slot to which a key share's slashing protection watermarks are
/// raised when it is loaded. This rules out conflicts with anything that another host, or the validator's
/// previous operators, may have signed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WatermarkFloor {
    /// Any new attestation by the key share must have at least this source epoch.
    pub source: Epoch,
    /// Any new attestation by the key share must have a target epoch above this one.
    pub target: Epoch,
    /// Any new block signed by the key share must have a slot above this one.
    pub slot: Slot,
    /// Whether these minimum watermarks are final. If not, they are recomputed once the node learns the
    /// beacon chain's justified epoch or the current slot.
    pub status: FloorStatus,
}

/// Whether a key share's minimum slashing protection watermarks ([`WatermarkFloor`]) are final. They are
/// computed from the current slot and the justified epoch, so they are temporary while either is unknown.
/// [`crate::Vault::finalize_watermark_floors`] finalises them later.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FloorStatus {
    /// The minimum source epoch, target epoch and block slot are all final.
    Known,
    /// The minimum source epoch is not final, because no synced beacon node has reported the justified epoch
    /// yet. Meanwhile an attestation's source must be at least `WatermarkFloor::target - 1`. That limit is
    /// not stored: the final one may be lower, and a stored watermark can never be lowered.
    OpenSource,
    /// The minimum watermarks cannot be computed yet, because the node is not sure of the current slot. The
    /// key share signs nothing meanwhile. If its validator is newly registered, the minimums computed later
    /// also forbid signing until the end of the epoch after the registration.
    OpenTime,
}

impl WatermarkFloor {
    /// Creates minimum slashing protection watermarks that are final, and so safe to store.
    #[must_use]
    pub const fn new_final(source: Epoch, target: Epoch, slot: Slot) -> Self {
        Self { source, target, slot, status: FloorStatus::Known }
    }

    /// Returns placeholder minimum watermarks for a key share that is waiting until the node is sure of the
    /// current slot, and signs nothing meanwhile. For a newly assigned share, `since` is the epoch of the
    /// execution block that assigned it to us.
    #[must_use]
    pub fn placeholder(network: &NetworkRules, since: Option<Epoch>) -> Self {
        let target = since.map_or(Epoch(0), Epoch::next);
        let slot = since.map_or(Slot(0), |_| network.last_slot(target));
        Self { source: Epoch(0), target, slot, status: FloorStatus::OpenTime }
    }

    /// Returns minimum watermarks for a key share that is loaded now: they forbid attestations and blocks up
    /// to the current `epoch` and `slot`. `justified` is our beacon node's justified epoch, or `None` if that
    /// node is not synced or does not respond.
    #[must_use]
    pub fn at_current_slot(epoch: Epoch, slot: Slot, justified: Option<Epoch>) -> Self {
        let plain = epoch.saturating_sub(1);
        let source = justified.map_or(plain, |justified| justified.min(plain));
        let status = if justified.is_some() { FloorStatus::Known } else { FloorStatus::OpenSource };
        Self { source, target: epoch, slot, status }
    }

    /// Returns the minimum watermarks of a key share that was assigned to us in epoch `since`. They forbid
    /// attestations and blocks up to the current slot `now`, and at least until the end of epoch `since + 1`,
    /// because the validator's previous operators may sign until then.
    #[must_use]
    pub fn for_new_share(network: &NetworkRules, since: Epoch, now: Slot, justified: Option<Epoch>) -> Self {
        let waits = since.next();
        let epoch = network.epoch_of(now).max(waits);
        Self::at_current_slot(epoch, now.max(network.last_slot(waits)), justified)
    }

    /// Returns these minimum watermarks with the target epoch raised to at least `target`, the share's stored
    /// target watermark. This keeps a newly registered validator's wait across a restart: its stored target
    /// is the next epoch, while a recomputed floor has only the current one.
    #[must_use]
    pub fn with_min_target(self, target: Epoch) -> Self {
        let target = self.target.max(target);
        let plain = if self.status == FloorStatus::OpenSource { target.saturating_sub(1) } else { Epoch(0) };
        Self { source: self.source.max(plain), target, ..self }
    }

    /// Raises the `old` watermarks to these minimums, and returns the result for storing. The minimum source
    /// epoch is applied only if it is final, because a stored watermark can never be lowered.
    #[must_use]
    pub fn raise_watermarks(self, old: Option<Watermarks>) -> Watermarks {
        let Self { source, target, slot, status } = self;
        let source = if status == FloorStatus::Known { source } else { Epoch(0) };
        old.unwrap_or_default().fieldwise_max(Watermarks { source, target, slot })
    }
}

#[cfg(test)]
mod tests {
    use types::{Epoch, NetworkRules, PublicKeyBytes, Slot};

    use super::{FloorStatus, WatermarkFloor, Watermarks};
    use crate::rules::{VoteEpochs, check_attestation, is_slashable_pair};

    /// The watermarks that apply to a share: the stored part of the floor, and the part in memory.
    fn in_force(floor: WatermarkFloor) -> Watermarks {
        let open = crate::open_floors::OpenFloors::default();
        let share = PublicKeyBytes([1; 48]);
        if floor.status != FloorStatus::Known {
            open.insert_or_raise(share, floor);
        }
        open.with_min_source(&share, floor.raise_watermarks(None))
    }

    #[test]
    fn the_source_follows_a_synced_node_downwards_only() {
        let source =
            |epoch, justified| WatermarkFloor::at_current_slot(Epoch(epoch), Slot(0), justified).source;
        assert_eq!(source(10, None), Epoch(9));
        assert_eq!(source(10, Some(Epoch(9))), Epoch(9));
        assert_eq!(source(10, Some(Epoch(3))), Epoch(3));
        assert_eq!(source(10, Some(Epoch(12))), Epoch(9), "a node from the future is not followed");
        assert_eq!(source(0, None), Epoch(0));
        assert_eq!(source(1, Some(Epoch(0))), Epoch(0), "a young chain can be justified");
    }

    /// Compares every attestation that an honest operator could have signed before with every one that the
    /// floor allows.
    #[test]
    fn no_attestation_above_the_floor_is_slashable_with_an_earlier_one() {
        let mut compared = 0;
        for (epoch, justified, synced) in situations() {
            let known = synced.then_some(Epoch(justified));
            let watermarks = in_force(WatermarkFloor::at_current_slot(Epoch(epoch), Slot(0), known));
            for earlier in votes().filter(|(source, target)| {
                // No target of the future, source before target, and justified as a synced node knows it.
                source < target && target.get() <= epoch && (!synced || source.get() <= justified)
            }) {
                for later in
                    votes().filter(|vote| check_attestation(&watermarks, vote.0, vote.1, false).is_ok())
                {
                    assert!(
                        !is_slashable_pair(
                            VoteEpochs::new(earlier.0, earlier.1),
                            VoteEpochs::new(later.0, later.1)
                        ),
                        "{earlier:?} {later:?} at {epoch}"
                    );
                    compared += 1;
                }
            }
        }
        assert!(compared > 1000);
    }

    /// Current epoch, justified epoch, and whether the beacon node is synced.
    fn situations() -> impl Iterator<Item = (u64, u64, bool)> {
        let epochs = (0..7_u64)
            .flat_map(|epoch| (0..=epoch.saturating_sub(1)).map(move |justified| (epoch, justified)));
        epochs.flat_map(|(epoch, justified)| [(epoch, justified, false), (epoch, justified, true)])
    }

    fn votes() -> impl Iterator<Item = (Epoch, Epoch)> {
        (0..10).flat_map(|source| (0..10).map(move |target| (Epoch(source), Epoch(target))))
    }

    fn network() -> NetworkRules {
        NetworkRules::builtin("mainnet").unwrap()
    }

    /// A validator moves at any slot of an epoch. Operators who do not hear of it sign for every slot that
    /// begins less than an epoch's time after it.
    #[test]
    fn the_slots_of_two_committees_do_not_overlap() {
        let network = network();
        let moved_in = Epoch(10);
        let length = network.slots_per_epoch();
        for moved_at in (0..length).map(|slot| network.first_slot(moved_in).get() + slot) {
            let last_of_old = Slot(moved_at + length - 1);
            // The new operators apply the block at once, or much later.
            for now in [moved_at, moved_at + 1, moved_at + length, moved_at + 3 * length] {
                let watermarks = WatermarkFloor::for_new_share(&network, moved_in, Slot(now), Some(Epoch(9)))
                    .raise_watermarks(None);
                assert!(
                    watermarks.target >= network.epoch_of(last_of_old),
                    "votes, moved at {moved_at}, now {now}"
                );
                assert!(watermarks.slot >= last_of_old, "blocks, moved at {moved_at}, now {now}");
            }
            let watermarks =
                WatermarkFloor::for_new_share(&network, moved_in, Slot(moved_at), Some(Epoch(9)))
                    .raise_watermarks(None);
            assert_eq!(
                (watermarks.target, watermarks.slot),
                (Epoch(11), network.last_slot(Epoch(11))),
                "and no longer"
            );
        }
    }

    /// For every course of justification, compares every attestation of the previous operators until they
    /// stop, on any fork, with every attestation of the new ones.
    #[test]
    fn no_attestations_of_two_committees_are_slashable() {
        const EPOCHS: usize = 7;
        let network = network();
        let mut compared = 0;
        let mut waited_for = 0;
        for justified in courses(EPOCHS) {
            let in_epoch = |epoch: Epoch| justified[usize::try_from(epoch.get()).unwrap()];
            for (moved, armed) in (0..4).flat_map(|moved| (moved..4).map(move |armed| (moved, armed))) {
                for synced in [false, true] {
                    let known = synced.then(|| in_epoch(Epoch(armed)));
                    let now = network.first_slot(Epoch(armed));
                    let watermarks =
                        in_force(WatermarkFloor::for_new_share(&network, Epoch(moved), now, known));
                    let old = votes().filter(|(source, target)| {
                        source < target && target.get() <= moved + 1 && *source <= in_epoch(*target)
                    });
                    let new: Vec<_> = votes()
                        .filter(|(_, target)| target.get() < u64::try_from(EPOCHS).unwrap())
                        // What fork choice lets our own node name; nothing is asked of it where the plain
                        // rule holds.
                        .filter(|(source, target)| {
                            !synced || *source >= in_epoch(*target).min(target.saturating_sub(2))
                        })
                        .filter(|vote| check_attestation(&watermarks, vote.0, vote.1, false).is_ok())
                        .collect();
                    for old in old {
                        for new in &new {
                            assert!(
                                !is_slashable_pair(
                                    VoteEpochs::new(old.0, old.1),
                                    VoteEpochs::new(new.0, new.1)
                                ),
                                "{old:?} {new:?} {justified:?}"
                            );
                            compared += 1;
                        }
                        waited_for += usize::from(known.is_some_and(|known| old.0 > known));
                    }
                }
            }
        }
        assert!(compared > 10_000);
        assert!(waited_for > 100, "sources that were justified after the share was armed");
    }

    /// The source of attestations in each epoch: it never decreases, and it is an earlier epoch.
    fn courses(epochs: usize) -> Vec<Vec<Epoch>> {
        let longer = |courses: Vec<Vec<Epoch>>, epoch: u64| {
            let next = |course: Vec<Epoch>| {
                let last = course.last().map_or(0, |last| last.get());
                (last..=epoch.saturating_sub(1)).map(move |source| {
                    let mut course = course.clone();
                    course.push(Epoch(source));
                    course
                })
            };
            courses.into_iter().flat_map(next).collect()
        };
        (0..u64::try_from(epochs).unwrap()).fold(vec![Vec::new()], longer)
    }
}
