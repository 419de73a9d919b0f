//! A peer's relevance: how badly the subnets we share with it need another peer.
//!
//! A subnet of ours without any peer counts 16, with one peer 4, with two 1, else nothing. Source: ssv
//! `network/p2p/p2p_discovery.go`.
//!
//! Anyone can put a public operator on every subnet, which would leave it one peer on those it depends on. So
//! a preferred subnet keeps three peers whatever the others need, and is favoured up to six.

use types::SubnetId;

use crate::subnets::SubnetBits;

/// Weight of a subnet that has no peer.
pub(crate) const DEAD_SUBNET: u32 = 16;

/// Weight of a subnet, indexed by its peer count; then zero.
const USUAL: &[u32] = &[DEAD_SUBNET, 4, 1];
/// Weights of a preferred subnet. Its first peer outweighs those of all other subnets together.
const PREFERRED: &[u32] = &[128 * DEAD_SUBNET, 4 * DEAD_SUBNET, DEAD_SUBNET, 8, 6, 5];

/// Connected peers per subnet, and the subnets that are preferred.
#[derive(Debug, Clone)]
pub(crate) struct SubnetCounts([u32; SubnetId::COUNT as usize], SubnetBits);

impl SubnetCounts {
    /// Counts the peers of each subnet.
    pub(crate) fn of(peers: impl IntoIterator<Item = SubnetBits>) -> Self {
        let mut counts = Self([0; SubnetId::COUNT as usize], SubnetBits::default());
        peers.into_iter().for_each(|peer| counts.add(peer));
        counts
    }

    pub(crate) const fn preferring(self, subnets: SubnetBits) -> Self {
        Self(self.0, subnets)
    }

    pub(crate) fn add(&mut self, peer: SubnetBits) {
        for subnet in peer.iter() {
            if let Some(count) = self.0.get_mut(usize::from(subnet.get())) {
                *count = count.saturating_add(1);
            }
        }
    }

    pub(crate) fn remove(&mut self, peer: SubnetBits) {
        for subnet in peer.iter() {
            if let Some(count) = self.0.get_mut(usize::from(subnet.get())) {
                *count = count.saturating_sub(1);
            }
        }
    }

    pub(crate) fn get(&self, subnet: SubnetId) -> u32 {
        self.0.get(usize::from(subnet.get())).copied().unwrap_or(0)
    }

    /// Whether any of our subnets has fewer than `wanted` peers.
    pub(crate) fn lacks(&self, ours: SubnetBits, wanted: u32) -> bool {
        ours.iter().any(|subnet| self.get(subnet) < wanted)
    }
}

/// Sums the weights of the subnets a peer shares.
pub(crate) fn relevance(ours: SubnetBits, theirs: SubnetBits, counts: &SubnetCounts) -> u32 {
    let worth = |subnet| {
        let by_count = if counts.1.contains(subnet) { PREFERRED } else { USUAL };
        by_count.get(usize::try_from(counts.get(subnet)).ok()?)
    };
    ours.shared_with(theirs).iter().filter_map(worth).sum()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::subnets::tests::bits;

    #[test]
    fn dead_solo_and_duo_subnets_count_sixteen_four_and_one() {
        let counts = SubnetCounts::of([bits(&[2, 3, 4, 5]), bits(&[3, 4, 5]), bits(&[4, 5]), bits(&[5])]);
        let ours = bits(&[1, 2, 3, 4]);
        assert_eq!(relevance(ours, bits(&[1]), &counts), 16);
        assert_eq!(relevance(ours, bits(&[2]), &counts), 4);
        assert_eq!(relevance(ours, bits(&[3]), &counts), 1);
        assert_eq!(relevance(ours, bits(&[4]), &counts), 0);
        assert_eq!(relevance(ours, bits(&[1, 2, 3, 4, 5]), &counts), 21);
        assert_eq!(relevance(SubnetBits::default(), bits(&[1]), &counts), 0);
    }

    #[test]
    fn counts_go_up_and_down_and_tell_what_lacks() {
        let mut counts = SubnetCounts::of([bits(&[1]), bits(&[1])]);
        assert!(!counts.lacks(bits(&[1]), 2));
        counts.remove(bits(&[1]));
        assert!(counts.lacks(bits(&[1]), 2));
        assert!(!counts.lacks(SubnetBits::default(), 2));
    }
}
