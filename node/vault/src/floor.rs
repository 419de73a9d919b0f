//! The floor: what a share must not sign below when it is armed.
//!
//! A share may have signed elsewhere until a moment ago: on another machine of the same operator, or here before the
//! history was lost. Its validator may have been with other operators until a moment ago, whose shares are others and whose history is not
//! ours; those of them that did not hear of the move yet go on. Nothing of all that is known, so arming sets watermarks that keep every
//! later vote and block clear of it.
//!
//! # Rule
//!
//! Let `e` be the current epoch, `r` the epoch of the block that gave us the share, by that block's own time. Every committee waits for
//! one full epoch after it was given a validator ([`Floor::assigned`]): let `f = max(e, r + 1)`.
//!
//! Target floor: `f`. Source floor: `f - 1`, or the justified epoch `j` that our own synced beacon node reports when `j < f - 1`.
//! Block floor: the current slot, at least the last one of `r + 1`. Afterwards a vote needs `source >= source floor` and `target > f`, a block a
//! slot above its floor. Where no block gave us the share just now ([`Floor::now`]), `f = e`.
//!
//! # Why it is safe
//!
//! *The previous operators stop in time.* One that has not applied the block of the move, in `r`, signs nothing slashable for a slot
//! after `r + 1` (`decisions/0044-moved-validators.md`). Both times are compared by slot, not by anybody's present, so a clock that is wrong or a
//! signature that comes late changes nothing. Before genesis nobody signs, so a share that is assigned then does not wait.
//!
//! Let `(s', t')` be any vote that was signed elsewhere, by the share or by those operators, and `(s, t)` any vote after arming; `t' <= f < t`.
//!
//! * *No double vote*, as `t' < t`; no double block in the same way.
//! * *The new vote is not surrounded by the old one*, which would need `t < t'`.
//! * *The new vote does not surround the old one*, which would need `s < s'`.
//!   - With source floor `f - 1`: `s' < t' <= f`, so `s' <= f - 1 <= s`.
//!   - With source floor `j`: the old vote may have been signed after `j` was asked for, and name a source that was justified later. But `s` is
//!     the source that our own beacon node names in epoch `t`: no other vote passes the value check. Fork choice follows no head whose
//!     source is neither the highest justified epoch the node knows nor one of the last two epochs (`filter_block_tree`, consensus-specs). In the
//!     first case `s' <= s`, as a synced node knows the blocks that justified `s'`, and the highest never goes back. In the second
//!     `s >= t - 2 >= f - 1 >= s'`.
//!
//! The last case rests on the old vote having been an honest one: signed for a source that was justified in blocks which
//! a synced node has. A node that is not synced when the share is armed may have missed them, so then the plain rule holds. All of this needs one
//! branch: it fails if another justified an epoch that our node does not know, or lacks the move. For a validator that came from other operators,
//! `operator::Handover` waits until there is no sign of that.
//!
//! # What is not known is not stored
//!
//! No watermark is ever lowered, so a watermark that was guessed would stay. While `j` is not known the floor is [`Certainty::OpenSource`]: the plain rule holds,
//! in memory only, until a synced node tells `j`. A later `j` is no lower, so the argument above holds for it. While `e` is not known the floor is
//! [`Certainty::OpenTime`]: the share signs nothing. In both cases the share's row is stored as disarmed, so a restart gives it the floor of that later moment.
//!
//! # Why not the plain rule alone
//!
//! On a chain that does not finalise, votes carry a source older than `f - 1`, and the plain rule refuses every one of them.
//! On a young chain nothing is justified yet; operators with more than a third of the stake that all refuse keep it from
//! being justified, so they would refuse for ever.

use types::rules::NetworkRules;
use types::{Epoch, Slot};

use crate::history::Watermarks;

/// Watermarks for a share that is armed now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Floor {
    /// Lowest source of a later vote.
    pub source: Epoch,
    /// Below every target of a later vote.
    pub target: Epoch,
    /// Below every slot of a later block.
    pub slot: Slot,
    /// How much of it is known.
    pub certainty: Certainty,
}

/// How much of a floor is known. [`crate::Vault::settle`] completes it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Certainty {
    /// All of it.
    Known,
    /// The justified epoch is not known. The source is that of the plain rule, and is not stored.
    OpenSource,
    /// The present is not known. Target and slot are only what the block that gave us the share demands, and the share signs nothing.
    OpenTime,
}

impl Floor {
    /// A floor of which everything is known.
    #[must_use]
    pub const fn known(source: Epoch, target: Epoch, slot: Slot) -> Self {
        Self { source, target, slot, certainty: Certainty::Known }
    }

    /// The floor of a share whose present is not known. `since` is the epoch of the block that gave it to us, if one did just now.
    #[must_use]
    pub fn waiting(network: &NetworkRules, since: Option<Epoch>) -> Self {
        let (target, slot) =
            since.map(Epoch::next).map(|waits| (waits, network.last_slot(waits))).unwrap_or_default();
        Self { source: Epoch(0), target, slot, certainty: Certainty::OpenTime }
    }

    /// The floor at `slot` of `epoch`. `justified` is the justified epoch of our own beacon node, `None` when it is not
    /// synced or does not answer.
    #[must_use]
    pub fn now(epoch: Epoch, slot: Slot, justified: Option<Epoch>) -> Self {
        let plain = epoch.saturating_sub(1);
        let source = justified.map_or(plain, |justified| justified.min(plain));
        let certainty = if justified.is_some() { Certainty::Known } else { Certainty::OpenSource };
        Self { source, target: epoch, slot, certainty }
    }

    /// The floor at slot `now` of a share that a block of epoch `since` gave us: the operators who had the validator before may sign until the end
    /// of the next epoch.
    #[must_use]
    pub fn assigned(network: &NetworkRules, since: Epoch, now: Slot, justified: Option<Epoch>) -> Self {
        let waits = since.next();
        let epoch = network.epoch_of(now).max(waits);
        Self::now(epoch, now.max(network.last_slot(waits)), justified)
    }

    /// An open floor for a share with this target watermark. That may be the end of a waiting period, of which a restart knows nothing else.
    #[must_use]
    pub fn up_to(self, target: Epoch) -> Self {
        let target = self.target.max(target);
        let plain = if self.certainty == Certainty::OpenSource { target.saturating_sub(1) } else { Epoch(0) };
        Self { source: self.source.max(plain), target, ..self }
    }

    /// The watermarks to be stored for a share with this floor, each the higher of old and new.
    #[must_use]
    pub fn raise(self, old: Option<Watermarks>) -> Watermarks {
        let Self { source, target, slot, certainty } = self;
        let source = if certainty == Certainty::Known { source } else { Epoch(0) };
        old.unwrap_or_default().raised_to(Watermarks { source, target, slot })
    }
}

#[cfg(test)]
mod tests {
    use types::{Epoch, NetworkRules, Slot};

    use super::{Certainty, Floor, Watermarks};
    use crate::rules::{attestation, is_slashable_pair};

    /// The watermarks that a share is held to: what is stored of the floor, and what stays open.
    fn in_force(floor: Floor) -> Watermarks {
        let (open, share) = (crate::open_floors::OpenFloors::default(), types::PublicKeyBytes([1; 48]));
        if floor.certainty != Certainty::Known {
            open.open(share, floor);
        }
        open.apply_to(&share, floor.raise(None))
    }

    #[test]
    fn the_source_follows_a_synced_node_downwards_only() {
        let source = |epoch, justified| Floor::now(Epoch(epoch), Slot(0), justified).source;
        assert_eq!(source(10, None), Epoch(9));
        assert_eq!(source(10, Some(Epoch(9))), Epoch(9));
        assert_eq!(source(10, Some(Epoch(3))), Epoch(3));
        assert_eq!(source(10, Some(Epoch(12))), Epoch(9), "a node from the future is not followed");
        assert_eq!(source(0, None), Epoch(0));
        assert_eq!(source(1, Some(Epoch(0))), Epoch(0), "a young chain can be justified");
    }

    /// Every vote that an honest operator could have signed before, against every vote the floor lets through.
    #[test]
    fn no_vote_above_the_floor_is_slashable_with_an_earlier_one() {
        let mut compared = 0;
        for (epoch, justified, synced) in situations() {
            let known = synced.then_some(Epoch(justified));
            let watermarks = in_force(Floor::now(Epoch(epoch), Slot(0), known));
            for earlier in votes().filter(|(source, target)| {
                // No target of the future, source before target, and justified as a synced node knows it.
                source < target && target.get() <= epoch && (!synced || source.get() <= justified)
            }) {
                for later in votes().filter(|vote| attestation(&watermarks, vote.0, vote.1, false).is_ok()) {
                    assert!(!is_slashable_pair(earlier, later), "{earlier:?} {later:?} at {epoch}");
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

    /// A validator moves at any slot of an epoch. Operators who do not hear of it sign for every slot that begins less than an epoch's time
    /// after it.
    #[test]
    fn the_slots_of_two_committees_do_not_overlap() {
        let network = network();
        let (moved_in, length) = (Epoch(10), network.slots_per_epoch());
        for moved_at in (0..length).map(|slot| network.first_slot(moved_in).get() + slot) {
            let last_of_old = Slot(moved_at + length - 1);
            // The new operators apply the block at once, or much later.
            for now in [moved_at, moved_at + 1, moved_at + length, moved_at + 3 * length] {
                let watermarks = Floor::assigned(&network, moved_in, Slot(now), Some(Epoch(9))).raise(None);
                assert!(
                    watermarks.target >= network.epoch_of(last_of_old),
                    "votes, moved at {moved_at}, now {now}"
                );
                assert!(watermarks.slot >= last_of_old, "blocks, moved at {moved_at}, now {now}");
            }
            let watermarks = Floor::assigned(&network, moved_in, Slot(moved_at), Some(Epoch(9))).raise(None);
            assert_eq!(
                (watermarks.target, watermarks.slot),
                (Epoch(11), network.last_slot(Epoch(11))),
                "and no longer"
            );
        }
    }

    /// Every course that justification can take, every vote of the previous operators until they stop, on whatever fork, against every vote
    /// of the new ones.
    #[test]
    fn no_votes_of_two_committees_are_slashable() {
        const EPOCHS: usize = 7;
        let network = network();
        let (mut compared, mut waited_for) = (0, 0);
        for justified in courses(EPOCHS) {
            let in_epoch = |epoch: Epoch| justified[usize::try_from(epoch.get()).unwrap()];
            for (moved, armed) in (0..4).flat_map(|moved| (moved..4).map(move |armed| (moved, armed))) {
                for synced in [false, true] {
                    let known = synced.then(|| in_epoch(Epoch(armed)));
                    let now = network.first_slot(Epoch(armed));
                    let watermarks = in_force(Floor::assigned(&network, Epoch(moved), now, known));
                    let old = votes().filter(|(source, target)| {
                        source < target && target.get() <= moved + 1 && *source <= in_epoch(*target)
                    });
                    let new: Vec<_> = votes()
                        .filter(|(_, target)| target.get() < u64::try_from(EPOCHS).unwrap())
                        // What fork choice lets our own node name; nothing is asked of it where the plain rule holds.
                        .filter(|(source, target)| {
                            !synced || *source >= in_epoch(*target).min(target.saturating_sub(2))
                        })
                        .filter(|vote| attestation(&watermarks, vote.0, vote.1, false).is_ok())
                        .collect();
                    for old in old {
                        for new in &new {
                            assert!(!is_slashable_pair(old, *new), "{old:?} {new:?} {justified:?}");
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

    /// The source of votes in each epoch: it never goes back, and it is of an earlier epoch.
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
