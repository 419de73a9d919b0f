//! Chooses peers to disconnect when there is no room: first those that share no subnet with us, then the
//! least useful.
//!
//! There is no room when the peer count exceeds the target, or when the inbound slots are full. In the latter
//! case only inbound peers are trimmed, and useful ones only every fifth time: newcomers get their chance,
//! and meshes stay stable. Trusted peers always stay. Source: ssv `network/p2p/p2p.go`.

use libp2p::PeerId;

use super::relevance::{DEAD_SUBNET, SubnetCounts, relevance};
use super::table::DisconnectReason;
use crate::subnets::SubnetBits;

/// Max peers with no shared subnet per trim.
const USELESS_AT_ONCE: usize = 3;
/// Max others per trim.
const TRIMMED_AT_ONCE: usize = 4;

/// A candidate for trimming.
#[derive(Debug, Clone, Copy)]
pub(crate) struct TrimCandidate {
    pub peer: PeerId,
    pub inbound: bool,
    pub is_trusted: bool,
    pub serves: SubnetBits,
}

/// Which limits bind.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Crowding {
    /// More peers than we aim for.
    pub overall: bool,
    /// The inbound slots are full.
    pub inbound: bool,
    /// Whether useful inbound peers may be trimmed now.
    pub rotate: bool,
}

/// Chooses peers to disconnect.
pub(crate) fn choose(
    peers: &[TrimCandidate],
    ours: SubnetBits,
    counts: &SubnetCounts,
    crowding: Crowding,
) -> Vec<(PeerId, DisconnectReason)> {
    if !crowding.overall && !crowding.inbound {
        return Vec::new();
    }
    let may_go: Vec<&TrimCandidate> =
        peers.iter().filter(|peer| !peer.is_trusted && (crowding.overall || peer.inbound)).collect();
    let useless: Vec<_> = may_go
        .iter()
        .filter(|peer| !ours.is_empty() && ours.shared_with(peer.serves).is_empty())
        .take(USELESS_AT_ONCE)
        .map(|peer| (peer.peer, DisconnectReason::NoSharedSubnet))
        .collect();
    if !useless.is_empty() || (!crowding.overall && !crowding.rotate) {
        return useless;
    }
    least_useful(may_go, ours, counts.clone())
        .into_iter()
        .map(|peer| (peer, DisconnectReason::Trimmed))
        .collect()
}

/// Picks the least useful peers, re-scoring after each: four similar peers may be all that a subnet has. A
/// subnet's last peer is never picked.
fn least_useful(mut may_go: Vec<&TrimCandidate>, ours: SubnetBits, mut counts: SubnetCounts) -> Vec<PeerId> {
    let mut gone = Vec::new();
    while gone.len() < TRIMMED_AT_ONCE {
        let worth = |peer: &TrimCandidate| {
            let mut without = counts.clone();
            without.remove(peer.serves);
            relevance(ours, peer.serves, &without)
        };
        let least = may_go.iter().enumerate().map(|(place, peer)| (worth(peer), place)).min();
        let Some((_, place)) = least.filter(|(worth, _)| *worth < DEAD_SUBNET) else { break };
        let peer = may_go.remove(place);
        counts.remove(peer.serves);
        gone.push(peer.peer);
    }
    gone
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::subnets::tests::bits;

    const ROOM: Crowding = Crowding { overall: false, inbound: false, rotate: true };

    fn peer(inbound: bool, subnets: &[u8]) -> TrimCandidate {
        TrimCandidate { peer: PeerId::random(), inbound, is_trusted: false, serves: bits(subnets) }
    }

    fn gone(peers: &[TrimCandidate], ours: &[u8], crowding: Crowding) -> Vec<(usize, DisconnectReason)> {
        let counts = SubnetCounts::of(peers.iter().map(|peer| peer.serves));
        let chosen = choose(peers, bits(ours), &counts, crowding);
        let place = |id| peers.iter().position(|peer| peer.peer == id).unwrap();
        let mut places: Vec<_> = chosen.into_iter().map(|(id, reason)| (place(id), reason)).collect();
        places.sort_unstable_by_key(|(place, _)| *place);
        places
    }

    #[test]
    fn nobody_goes_while_there_is_room() {
        assert_eq!(gone(&[peer(true, &[9]), peer(false, &[])], &[1], ROOM), []);
    }

    #[test]
    fn three_without_a_shared_subnet_go_first() {
        let peers = [&[9][..], &[1], &[], &[8], &[7]].map(|subnets| peer(false, subnets));
        let crowded = Crowding { overall: true, ..ROOM };
        let reason = DisconnectReason::NoSharedSubnet;
        assert_eq!(gone(&peers, &[1], crowded), [(0, reason), (2, reason), (3, reason)]);
        // A node without subnets of its own shares none with anybody.
        assert!(gone(&peers, &[], crowded).iter().all(|(_, reason)| *reason == DisconnectReason::Trimmed));
    }

    #[test]
    fn a_preferred_subnet_keeps_its_peers_on_a_node_that_is_put_on_all_others() {
        let ours: Vec<u8> = (0..128).collect();
        // How many of eight peers on subnet 0 are left when the node is trimmed to `target`, with so many on
        // each other subnet.
        let left = |on_others: usize, target: usize, preferred: &[u8]| {
            let others = ours[1..].repeat(on_others);
            let mut peers: Vec<_> =
                [0; 8].iter().chain(&others).map(|subnet| peer(false, &[*subnet])).collect();
            while peers.len() > target {
                let counts =
                    SubnetCounts::of(peers.iter().map(|peer| peer.serves)).preferring(bits(preferred));
                let chosen = choose(&peers, bits(&ours), &counts, Crowding { overall: true, ..ROOM });
                if chosen.is_empty() {
                    break;
                }
                peers.retain(|peer| chosen.iter().all(|(id, _)| *id != peer.peer));
            }
            peers.iter().filter(|peer| peer.serves == bits(&[0])).count()
        };
        assert_eq!([left(2, 240, &[]), left(2, 240, &[0])], [1, 6]);
        assert_eq!([left(1, 128, &[]), left(1, 128, &[0])], [1, 3]);
    }

    #[test]
    fn a_trusted_peer_stays_whatever_it_serves() {
        let trusted = |subnets: &[u8]| TrimCandidate { is_trusted: true, ..peer(true, subnets) };
        let peers = [trusted(&[9]), trusted(&[1]), trusted(&[1]), peer(true, &[1])];
        let crowded = Crowding { overall: true, inbound: true, rotate: true };
        assert_eq!(gone(&peers, &[1], crowded), [(3, DisconnectReason::Trimmed)]);
    }

    #[test]
    fn then_four_whose_absence_hurts_least() {
        let subnets: [&[u8]; 7] = [&[1], &[2], &[2], &[3], &[3], &[3], &[3]];
        let peers = subnets.map(|subnets| peer(false, subnets));
        let trimmed = gone(&peers, &[1, 2, 3], Crowding { overall: true, ..ROOM });
        // The only one on 1 stays; two of those on 3 are missed least, and then no subnet loses its last one.
        assert_eq!(trimmed, [1, 3, 4, 5].map(|place| (place, DisconnectReason::Trimmed)));
    }

    #[test]
    fn taken_inbound_places_cost_inbound_peers_alone_and_useful_ones_seldom() {
        let peers = [peer(false, &[9]), peer(true, &[1]), peer(false, &[1]), peer(true, &[1])];
        let full = Crowding { inbound: true, ..ROOM };
        assert_eq!(gone(&peers, &[1], Crowding { rotate: false, ..full }), []);
        assert_eq!(gone(&peers, &[1], full), [1, 3].map(|place| (place, DisconnectReason::Trimmed)));
        let with_useless = [peers[0], peers[1], peer(true, &[9])];
        let useless = [(2, DisconnectReason::NoSharedSubnet)];
        assert_eq!(gone(&with_useless, &[1], Crowding { rotate: false, ..full }), useless);
    }
}
