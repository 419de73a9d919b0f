//! Evidence that a signer has stopped.
//!
//! A running validator client goes unseen in an epoch about as often as other validators do. An epoch in
//! which the beacon node saw 90 % of them counts in full. If it sees fewer, more epochs are needed for the
//! same confidence.

use std::collections::BTreeMap;

use types::Epoch;

use crate::chain::beacon::Liveness;

/// Minimum chance, per mille, of missing a running client in an epoch.
const LEAST_UNSEEN: usize = 100;

/// Validators' liveness by epoch.
#[derive(Debug, Default)]
pub struct Silence {
    /// The last epoch in which any was live.
    pub last_live: Option<Epoch>,
    /// Later, completed epochs, with the share of other validators seen, per mille.
    silent: BTreeMap<Epoch, usize>,
}

impl Silence {
    /// Records an epoch's liveness. An unfinished epoch never counts as silent.
    pub fn note(&mut self, epoch: Epoch, sighting: &Liveness, is_over: bool) {
        if !sighting.live.is_empty() {
            self.last_live = self.last_live.max(Some(epoch));
        } else if is_over {
            let seen = self.silent.entry(epoch).or_default();
            *seen = sighting.seen.max(*seen);
        }
        self.silent.retain(|epoch, _| Some(*epoch) > self.last_live);
    }

    /// Records an epoch's liveness from blocks, overriding the liveness API: Lodestar counts an attestation
    /// for the epoch of the block that includes it, so an epoch's last ones seem to be in the next.
    pub fn note_blocks(&mut self, epoch: Epoch, sighting: &Liveness) {
        if sighting.live.is_empty() && self.last_live == Some(epoch) {
            self.last_live = epoch.get().checked_sub(1).map(Epoch);
        }
        self.note(epoch, sighting, true);
    }

    /// The highest participation, per mille, in a silent epoch after `after`.
    pub fn most_seen(&self, after: Epoch) -> Option<usize> {
        self.silent.range(after.next()..).map(|(_, seen)| *seen).max()
    }

    /// The number of full silent epochs, at most 2.
    pub fn epochs(&self) -> usize {
        let unseen = self.silent.values().map(|seen| 1_000_usize.saturating_sub(*seen).max(LEAST_UNSEEN));
        let in_a_million = unseen.fold(1_000_000, |chance, unseen| chance * unseen / 1_000);
        [100_000, 10_000].into_iter().filter(|most| in_a_million <= *most).count()
    }
}

#[cfg(test)]
mod tests {
    use types::PublicKeyBytes;

    use super::*;

    /// After sightings of an epoch, of how many others, and of an own validator.
    fn epochs(sightings: &[(u64, usize, bool)]) -> usize {
        let mut silence = Silence::default();
        for &(epoch, seen, is_live) in sightings {
            silence.note(
                Epoch(epoch),
                &Liveness {
                    live: Vec::from_iter(is_live.then_some(PublicKeyBytes([1; 48]))),
                    seen,
                    ..Liveness::default()
                },
                true,
            );
        }
        silence.epochs()
    }

    #[test]
    fn only_epochs_after_the_last_sign_of_life_count() {
        assert_eq!(epochs(&[(5, 990, true), (6, 990, false), (6, 990, false)]), 1);
        assert_eq!(epochs(&[(6, 990, false), (7, 990, false)]), 2);
        assert_eq!(epochs(&[(6, 990, false), (7, 990, false), (8, 10, true)]), 0);
    }

    #[test]
    fn blocks_outweigh_a_sighting_of_their_own_epoch_alone() {
        let (silent, mut silence) = (Liveness { seen: 990, ..Liveness::default() }, Silence::default());
        silence.note(Epoch(6), &Liveness { live: vec![PublicKeyBytes([1; 48])], ..silent.clone() }, true);
        silence.note(Epoch(7), &silent, true);
        silence.note_blocks(Epoch(5), &silent);
        assert_eq!(silence.epochs(), 1);
        silence.note_blocks(Epoch(6), &silent);
        assert_eq!(silence.epochs(), 2);
    }

    #[test]
    fn a_beacon_node_that_sees_less_takes_longer() {
        let needed = |seen| {
            (1..100).find(|count| epochs(&Vec::from_iter((0..*count).map(|epoch| (epoch, seen, false)))) == 2)
        };
        assert_eq!([900, 800, 450, 0].map(needed), [Some(2), Some(3), Some(8), None]);
    }
}
