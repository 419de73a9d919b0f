//! Cuts, restarts and replaced streams.

use std::collections::BTreeSet;

use libp2p::swarm::ConnectionId;

use super::*;
use crate::gossip::links::Link;

/// Heartbeats until every backoff from before a new stream has ended.
const MINUTE: usize = 89;
const CLOCK: Duration = Duration::from_secs(1_800_000_000);

impl World {
    fn on(subnets: u8) -> Self {
        let mut world = Self::new();
        (0..subnets).for_each(|subnet| world.router.join(topic(subnet), world.now));
        world
    }

    /// A peer connects, opens its stream and tells that it is on all our topics.
    fn connects(&mut self, peer: &PeerId) {
        self.router.add_peer(*peer, true, None, self.now);
        self.router.on_inbound_stream(peer, self.now);
        self.says(peer, &self.router.all_subscriptions());
    }

    /// For each RPC that a peer got, the topics that it joins; and all topics on which the peer was grafted.
    fn told(&mut self, peer: &PeerId) -> (Vec<Vec<String>>, Vec<String>) {
        let (mut bytes, mut joins, mut grafts) = (Vec::new(), Vec::new(), Vec::new());
        self.router.peers.get_mut(peer).unwrap().outbox.take_next_write(&mut bytes);
        let (mut stream, text) = (&bytes[..], |name: &[u8]| String::from_utf8(name.to_vec()).unwrap());
        while let Some((rpc, rest)) = wire::split(stream).unwrap() {
            let mut joined = Vec::new();
            let note = |part: Part<'_>| {
                if let Part::Subscription { topic, joins: true } = part {
                    joined.push(text(topic));
                } else if let Part::Graft { topic } = part {
                    grafts.push(text(topic));
                }
            };
            wire::read(rpc, note).unwrap();
            joins.extend(Some(joined).filter(|joined| !joined.is_empty()));
            stream = rest;
        }
        (joins, grafts)
    }

    /// For so many heartbeats the peer refuses every GRAFT; gives how many it got.
    fn refuses(&mut self, peer: &PeerId, heartbeats: usize) -> usize {
        let mut refused = 0;
        for _ in 0..heartbeats {
            for name in self.told(peer).1 {
                self.says(peer, &Control::prune(&name, 60).frame());
                refused += 1;
            }
            self.heartbeat();
        }
        refused
    }

    /// The next run on 64 subnets, so much later, with the file that this one would write now.
    fn restarted(&self, clock: Duration, pause: Duration) -> Self {
        let (text, mut next) = (self.router.saved_backoffs(self.now, clock), Self::on(64));
        next.router.restore_backoffs(&text, next.now, clock + pause);
        next
    }
}

#[test]
fn every_stream_of_a_peer_is_answered_with_our_topics_the_first_too() {
    let (mut world, peer) = (World::new(), PeerId::random());
    world.router.add_peer(peer, true, None, world.now);
    for _ in 0..2 {
        world.router.on_inbound_stream(&peer, world.now);
        assert_eq!(world.told(&peer).0, [[NAME, "ssv.v2.2"]]);
    }
}

#[test]
fn a_peer_that_joins_a_topic_of_ours_is_told_that_we_are_on_it() {
    let mut world = World::new();
    let peer = world.mesh()[0];
    for expected in [vec![vec!["ssv.v2.2"]], vec![]] {
        world.says(&peer, &wire::subscribe(["ssv.v2.2", "ssv.v2.3"], true));
        assert_eq!(world.told(&peer).0, expected);
    }
}

#[test]
fn all_topics_of_two_forks_are_told_in_rpcs_that_go_takes_and_heard_from_several() {
    let (mut world, peer) = (World::on(128), PeerId::random());
    for subnet in 0..128 {
        world.router.join(Topic { fork: SsvFork::Boole, ..topic(subnet) }, world.now);
    }
    world.router.add_peer(peer, true, None, world.now);
    world.router.on_inbound_stream(&peer, world.now);
    let rpcs = world.told(&peer).0;
    assert!(rpcs.iter().all(|rpc| rpc.len() <= 129));
    assert_eq!(rpcs.iter().flatten().collect::<BTreeSet<_>>().len(), 256);
    world.says(&peer, &world.router.all_subscriptions());
    assert_eq!(world.router.take_changes().len(), 256);
}

#[test]
fn a_mesh_peer_is_grafted_again_when_the_stream_of_either_side_is_replaced() {
    for is_ours in [false, true] {
        let (mut world, peer, id) = (World::new(), PeerId::random(), ConnectionId::new_unchecked(1));
        let link =
            Link { id, is_outbound: true, since: world.now, is_mute: false, streams: Default::default() };
        world.router.links.add(peer, link);
        world.connects(&peer);
        world.router.on_outbound_stream(&peer, id, true, &mut Vec::new(), world.now).unwrap();
        for _ in 0..2 {
            (0..3).for_each(|_| world.heartbeat());
            let mut grafts = world.told(&peer).1;
            grafts.sort();
            assert_eq!(grafts, [NAME, "ssv.v2.2"]);
            if is_ours {
                world.router.on_outbound_stream(&peer, id, true, &mut Vec::new(), world.now).unwrap();
            } else {
                world.router.on_inbound_stream(&peer, world.now);
            }
        }
    }
}

#[test]
fn a_peer_that_holds_backoffs_unknown_to_us_gets_one_graft_in_their_time() {
    let (mut world, peer) = (World::on(64), PeerId::random());
    world.connects(&peer);
    assert_eq!(world.refuses(&peer, MINUTE - 2), 1);
    (0..3).for_each(|_| world.heartbeat());
    assert_eq!(world.router.meshes.values().filter(|mesh| mesh.peers == [peer]).count(), 64);
    world.told(&peer);
    // Its PRUNEs were lost with a stream.
    world.router.on_inbound_stream(&peer, world.now);
    assert_eq!(world.refuses(&peer, MINUTE - 2), 1);
    (0..3).for_each(|_| world.heartbeat());
    assert_eq!(world.told(&peer).1.len(), 64);
}

#[test]
fn every_mesh_of_a_large_operator_soon_has_peers() {
    let mut world = World::on(128);
    (0..64).for_each(|_| world.connects(&PeerId::random()));
    let thinnest = |world: &World| world.router.meshes.values().map(|mesh| mesh.peers.len()).min().unwrap();
    (0..4).for_each(|_| world.heartbeat());
    assert!(thinnest(&world) >= 2);
    (0..12).for_each(|_| world.heartbeat());
    assert!(thinnest(&world) >= 6);
}

#[test]
fn restarts_in_a_row_cost_no_more_than_one() {
    let (mut world, peer, mut refused) = (World::on(64), PeerId::random(), 0);
    for run in 0..8 {
        world.connects(&peer);
        refused += world.refuses(&peer, 2);
        world = world.restarted(CLOCK + 5 * run * Duration::from_secs(1), Duration::from_millis(3600));
    }
    assert_eq!(refused, 1);
}

#[test]
fn backoffs_are_kept_over_a_restart_until_they_end() {
    let (mut world, peer) = (World::on(64), PeerId::random());
    world.router.add_peer(peer, true, None, world.now);
    (0..63).for_each(|subnet| world.says(&peer, &Control::prune(&format!("ssv.v2.{subnet}"), 60).frame()));
    for (pause, grafted) in [(20, 1), (70, 11)] {
        let mut next = world.restarted(CLOCK, Duration::from_secs(pause));
        next.connects(&peer);
        (0..10).for_each(|_| next.heartbeat());
        assert_eq!(next.told(&peer).1.len(), grafted);
    }
}

#[test]
fn a_damaged_file_or_a_wrong_clock_costs_a_minute_at_most() {
    let (mut world, peer) = (World::new(), PeerId::random());
    let text = format!("\nx\n7 {peer}\n{0} nobody *\n{0} {peer} elsewhere\n{0} {peer} *\n", u64::MAX);
    world.router.restore_backoffs(&text, world.now, CLOCK);
    world.connects(&peer);
    assert_eq!(world.told(&peer).1, [""; 0]);
    (0..MINUTE).for_each(|_| world.heartbeat());
    assert_eq!(world.told(&peer).1.len(), 2);
}

#[test]
fn a_peer_that_may_have_restarted_is_refused_within_its_backoffs_but_not_penalised() {
    let (mut world, peer) = (World::new(), PeerId::random());
    world.connects(&peer);
    world.says(&peer, &Control::prune(NAME, 60).frame());
    for _ in 0..10 {
        world.says(&peer, &Control::graft(NAME).frame());
        world.heartbeat();
    }
    assert!(world.score(&peer) >= 0.0 && world.router.mesh(topic(1)).is_empty());
}

#[test]
fn a_peer_that_enters_the_mesh_is_told_once_of_what_it_missed() {
    let mut world = World::new();
    let mesh = world.mesh();
    world.heartbeat();
    let late = world.peers(1, true, false)[0];
    let receipt = world.brings(&mesh[0], b"before").unwrap();
    world.judge(&receipt, Verdict::Accept, Urgency::Now);
    world.says(&late, &Control::graft(NAME).frame());
    world.heartbeat();
    assert_eq!(world.got(&late), [Got::IHave(1)]);
    assert_eq!(world.got(&mesh[1]), [Got::Message(b"before".to_vec())]);
    world.heartbeat();
    assert_eq!(world.got(&late), []);
}
