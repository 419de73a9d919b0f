//! The router on a clock of the test's, with peers that are byte strings.

mod forwarders;
mod glamsterdam;
mod new_streams;

use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::FutureExt;
use libp2p::PeerId;
use tokio::sync::mpsc;
use types::{NetworkRules, SsvFork, SubnetId};

use super::Router;
use super::messages::HOLDS;
use crate::gossip::message_id::Id;
use crate::gossip::params::{FOLLOW_UP, HEARTBEAT, MAX_IDS, PRUNE_BACKOFF};
use crate::gossip::wire::{self, Control, Message, Part};
use crate::rules::WireRules;
use crate::{NetworkEvent, PublishError, Receipt, Topic, Urgency, Verdict};

const NAME: &str = "ssv.v2.1";
const QUEUE: usize = 8;

fn topic(subnet: u8) -> Topic {
    Topic { fork: SsvFork::Alan, subnet: SubnetId::new(subnet).unwrap() }
}

/// What a peer got, without subscriptions.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Got {
    Message(Vec<u8>),
    IHave(usize),
    IWant(usize),
    IDontWant,
    Graft,
    Prune(u64),
}

struct World {
    router: Router,
    events: mpsc::Receiver<NetworkEvent>,
    now: Instant,
}

impl World {
    /// A router on subnets 1 and 2.
    fn new() -> Self {
        let rules = WireRules::new(&NetworkRules::builtin("mainnet").unwrap());
        let (sender, events) = mpsc::channel(QUEUE);
        let (mut router, now) =
            (Router::new(PeerId::random(), &rules, sender, Arc::default()), Instant::now());
        [1, 2].into_iter().for_each(|subnet| router.join(topic(subnet), now));
        Self { router, events, now }
    }

    /// So many new peers on subnet 1, which graft if told to.
    fn peers(&mut self, count: usize, is_outbound: bool, graft: bool) -> Vec<PeerId> {
        let peers: Vec<_> = (0..count).map(|_| PeerId::random()).collect();
        for peer in &peers {
            self.router.add_peer(*peer, is_outbound, None, self.now);
            self.router.peers.get_mut(peer).unwrap().takes_idontwant = true;
            self.router.pongs.note(*peer, Duration::ZERO, self.now);
            self.says(peer, &wire::subscribe([NAME], true));
            if graft {
                self.says(peer, &Control::graft(NAME).frame());
            }
        }
        peers
    }

    /// A full mesh that has heard all there is.
    fn mesh(&mut self) -> Vec<PeerId> {
        let peers = self.peers(8, true, true);
        peers.iter().for_each(|peer| drop(self.got(peer)));
        peers
    }

    fn says(&mut self, peer: &PeerId, frame: &[u8]) {
        assert_eq!(self.router.receive(peer, frame, self.now), Ok(&[][..]));
    }

    fn brings_as(&mut self, peer: &PeerId, author: &[u8], name: &str, data: &[u8]) -> Option<Receipt> {
        self.says(peer, &Message { author, data, topic: name.as_bytes(), ..Message::default() }.frame().0);
        if let Ok(NetworkEvent::Message(message)) = self.events.try_recv() {
            Some(message.receipt)
        } else {
            None
        }
    }

    fn brings(&mut self, peer: &PeerId, data: &[u8]) -> Option<Receipt> {
        self.brings_as(peer, &PeerId::random().to_bytes(), NAME, data)
    }

    fn judge(&mut self, receipt: &Receipt, verdict: Verdict, urgency: Urgency) {
        self.router.apply_verdict(receipt, verdict, urgency, self.now);
        self.wait(Duration::ZERO);
    }

    fn wait(&mut self, time: Duration) {
        self.now += time;
        if self.router.next_release().is_some_and(|due| due <= self.now) {
            self.router.release(self.now);
        }
    }

    fn heartbeat(&mut self) {
        self.wait(HEARTBEAT);
        for peer in self.router.peers.keys() {
            self.router.pongs.note(*peer, Duration::ZERO, self.now);
        }
        self.router.heartbeat(self.now);
    }

    fn got(&mut self, peer: &PeerId) -> Vec<Got> {
        let (mut bytes, mut got) = (Vec::new(), Vec::new());
        self.router.peers.get_mut(peer).unwrap().outbox.take_next_write(&mut bytes);
        let mut stream = &bytes[..];
        while let Some((rpc, rest)) = wire::split(stream).unwrap() {
            let note = |part: Part<'_>| match part {
                Part::Subscription { .. } => {}
                Part::Message(message) => got.push(Got::Message(message.data.to_vec())),
                Part::IHave { ids, .. } => got.push(Got::IHave(ids.iter().count())),
                Part::IWant(ids) => got.push(Got::IWant(ids.iter().count())),
                Part::IDontWant(_) => got.push(Got::IDontWant),
                Part::Graft { .. } => got.push(Got::Graft),
                Part::Prune { backoff_seconds, .. } => got.push(Got::Prune(backoff_seconds.unwrap())),
            };
            wire::read(rpc, note).unwrap();
            stream = rest;
        }
        got
    }

    /// The places of those who got this since they were last asked.
    fn who_got(&mut self, peers: &[PeerId], what: &Got) -> Vec<usize> {
        (0..peers.len()).filter(|place| self.got(&peers[*place]).contains(what)).collect()
    }

    fn score(&self, peer: &PeerId) -> f64 {
        self.router.score(peer).unwrap()
    }
}

fn message(data: &[u8]) -> Got {
    Got::Message(data.to_vec())
}

#[test]
fn a_message_is_relayed_after_its_verdict_but_not_to_its_author_or_those_who_brought_it() {
    let mut world = World::new();
    let peers = world.mesh();
    let receipt = world.brings_as(&peers[0], &peers[1].to_bytes(), NAME, b"m").unwrap();
    assert!(world.brings(&peers[2], b"m").is_none());
    assert_eq!(world.who_got(&peers, &message(b"m")), [0; 0]);
    world.judge(&receipt, Verdict::Accept, Urgency::Now);
    assert_eq!(world.who_got(&peers, &message(b"m")), [3, 4, 5, 6, 7]);
    assert!(world.score(&peers[0]) > 0.0 && world.score(&peers[2]) == 0.0);
    assert_eq!(world.router.publish(topic(1), b"m", world.now), Err(PublishError::Duplicate));
}

#[test]
fn an_unhurried_message_waits_for_copies_and_then_goes_to_all_the_others() {
    for (urgency, hold) in [Urgency::Medium, Urgency::Low].into_iter().zip(HOLDS) {
        let mut world = World::new();
        let peers = world.mesh();
        let receipt = world.brings(&peers[0], b"proof").unwrap();
        world.judge(&receipt, Verdict::Accept, urgency);
        world.wait(hold);
        peers[1..4].iter().for_each(|peer| assert!(world.brings(peer, b"proof").is_none()));
        assert_eq!(world.who_got(&peers, &message(b"proof")), [0; 0]);
        world.wait(hold / 5);
        assert_eq!(world.who_got(&peers, &message(b"proof")), [4, 5, 6, 7]);
        assert_eq!(world.router.next_release(), None);
    }
}

#[test]
fn the_wait_for_a_verdict_counts_towards_the_long_hold() {
    let mut world = World::new();
    let peers = world.mesh();
    let early = world.brings(&peers[0], b"early").unwrap();
    world.wait(HOLDS[1] / 2);
    let late = world.brings(&peers[1], b"late").unwrap();
    // Peers take turns in validation, so verdicts do not come in the order of arrival.
    [late, early].iter().for_each(|receipt| world.judge(receipt, Verdict::Accept, Urgency::Low));
    world.wait(HOLDS[1] / 2 + HOLDS[1] / 10);
    assert_eq!(world.got(&peers[2]), [message(b"early")]);
    world.wait(HOLDS[1] / 2);
    assert_eq!(world.got(&peers[2]), [message(b"late")]);
}

#[test]
fn all_who_bring_a_rejected_message_pay_and_nobody_for_an_ignored_one() {
    let mut world = World::new();
    let peers = world.mesh();
    for (data, verdict) in [(b"i", Verdict::Ignore), (b"r", Verdict::Reject("rule"))] {
        let receipt = world.brings(&peers[0], data).unwrap();
        assert!(world.brings(&peers[1], data).is_none());
        world.judge(&receipt, verdict, Urgency::Now);
        assert!(world.brings(&peers[2], data).is_none());
    }
    assert_eq!(
        peers[..4].iter().map(|peer| world.score(peer).round()).collect::<Vec<_>>(),
        [-40.0, -40.0, -40.0, 0.0]
    );
    world.heartbeat();
    assert_eq!(world.who_got(&peers, &Got::Prune(60)), [0, 1, 2]);
    // Leaving does not help.
    world.router.remove_peer(&peers[0]);
    world.router.add_peer(peers[0], false, None, world.now);
    assert_eq!(world.score(&peers[0]).round(), -40.0);
}

#[test]
fn a_message_sent_first_on_a_wrong_topic_is_not_hidden_and_costs_honest_peers_nothing() {
    let mut world = World::new();
    let peers = world.mesh();
    let wrong = world.brings_as(&peers[0], &peers[0].to_bytes(), "ssv.v2.2", b"m").unwrap();
    let right = world.brings(&peers[1], b"m").unwrap();
    world.judge(&wrong, Verdict::Reject("topic"), Urgency::Now);
    world.judge(&right, Verdict::Accept, Urgency::Now);
    assert!(world.brings(&peers[2], b"m").is_none());
    assert!(world.score(&peers[0]) < 0.0 && world.score(&peers[1]) > 0.0 && world.score(&peers[2]) == 0.0);
    assert_eq!(world.got(&peers[3]), [message(b"m")]);
}

#[test]
fn an_author_that_only_go_can_read_costs_its_forwarder_nothing() {
    let mut world = World::new();
    let peers = world.mesh();
    assert!(world.brings_as(&peers[0], &[0x11, 1, 7], NAME, b"m").is_some());
    assert_eq!(world.score(&peers[0]), 0.0);
}

#[test]
fn a_message_that_found_no_room_can_come_again() {
    let mut world = World::new();
    let peer = world.mesh()[0];
    for number in 0..=QUEUE {
        let (author, data) = (&peer.to_bytes(), &number.to_be_bytes());
        world.says(&peer, &Message { author, data, topic: NAME.as_bytes(), ..Message::default() }.frame().0);
    }
    assert_eq!(std::iter::from_fn(|| world.events.try_recv().ok()).count(), QUEUE);
    assert!(world.brings(&peer, &QUEUE.to_be_bytes()).is_some());
}

#[test]
fn large_messages_are_declined_and_not_sent_to_those_who_decline() {
    let (mut world, large) = (World::new(), [7; 1024]);
    let peers = world.mesh();
    world.router.peers.get_mut(&peers[7]).unwrap().takes_idontwant = false;
    let small = world.brings(&peers[0], &large[1..]).unwrap();
    world.judge(&small, Verdict::Accept, Urgency::Now);
    assert_eq!(world.who_got(&peers, &Got::IDontWant), [0; 0]);
    let receipt = world.brings(&peers[0], &large).unwrap();
    world.judge(&receipt, Verdict::Accept, Urgency::Medium);
    assert_eq!(world.who_got(&peers, &Got::IDontWant), [1, 2, 3, 4, 5, 6]);
    world.wait(2 * HOLDS[0]);
    world.says(&peers[1], &Control::idontwant(Id::v1(&large)).frame());
    assert_eq!(world.who_got(&peers, &message(&large)), [2, 3, 4, 5, 6, 7]);
}

#[test]
fn a_mesh_is_filled_at_once_to_six_and_cut_to_eight_with_two_that_we_dialled() {
    for _ in 0..20 {
        let mut world = World::new();
        let inbound = world.peers(13, false, true);
        assert_eq!(world.who_got(&inbound[..12], &Got::Graft), [0, 1, 2, 3, 4, 5]);
        assert_eq!(world.got(&inbound[12]), [Got::Prune(60)]);
        let receipt = world.brings(&inbound[3], b"m").unwrap();
        world.judge(&receipt, Verdict::Accept, Urgency::Now);
        let outbound = world.peers(2, true, true);
        world.heartbeat();
        let mesh = world.router.mesh(topic(1));
        assert_eq!(mesh.len(), 8);
        assert!([outbound[0], outbound[1], inbound[3]].iter().all(|peer| mesh.contains(peer)));
    }
}

/// As go-libp2p-pubsub 0.15 and rust-libp2p do. A mesh that stayed full would cost half as many copies again.
#[test]
fn a_mesh_that_reaches_twelve_is_cut_to_eight() {
    for (members, kept) in [(11, 11), (12, 8)] {
        let mut world = World::new();
        world.peers(members, true, true);
        world.heartbeat();
        assert_eq!(world.router.mesh(topic(1)).len(), kept);
    }
}

#[test]
fn a_mesh_of_peers_that_dialled_us_gets_two_that_we_dialled() {
    let mut world = World::new();
    world.peers(8, false, true);
    let outbound = world.peers(5, true, false);
    world.heartbeat();
    assert_eq!(world.who_got(&outbound, &Got::Graft).len(), 2);
}

#[test]
fn a_mesh_of_poor_scores_takes_in_a_better_peer_now_and_then() {
    let mut world = World::new();
    world.mesh();
    let [better, idle] = world.peers(2, true, false)[..] else { panic!("two") };
    let receipt = world.brings(&better, b"m").unwrap();
    world.judge(&receipt, Verdict::Accept, Urgency::Now);
    (0..59).for_each(|_| world.heartbeat());
    assert!(!world.got(&better).contains(&Got::Graft));
    world.heartbeat();
    assert_eq!(world.who_got(&[better, idle], &Got::Graft), [0]);
}

#[test]
fn a_backoff_is_kept_by_us_and_asked_of_the_peer() {
    let mut world = World::new();
    let peer = world.peers(1, true, true)[0];
    world.says(&peer, &Control::prune(NAME, 0).frame());
    world.got(&peer);
    for _ in 0..7 {
        assert_eq!(world.score(&peer), 0.0, "six are tolerated");
        // They count as one, however many topics a restarted peer grafts at once.
        (0..10).for_each(|_| world.says(&peer, &Control::graft(NAME).frame()));
        world.heartbeat();
    }
    assert_eq!(world.score(&peer).round(), -9.0);
    assert_eq!(world.got(&peer), vec![Got::Prune(60); 70]);

    let other = world.peers(1, true, true)[0];
    world.says(&other, &Control::prune(NAME, 60).frame());
    world.got(&other);
    world.wait(PRUNE_BACKOFF);
    world.heartbeat();
    assert_eq!(world.got(&other), []);
    world.heartbeat();
    assert_eq!(world.got(&other), [Got::Graft]);
}

#[test]
fn leaving_a_topic_prunes_for_ten_seconds() {
    let mut world = World::new();
    let peers = world.mesh();
    world.router.leave(topic(1), world.now);
    assert_eq!(world.who_got(&peers, &Got::Prune(10)).len(), 8);
    assert!(world.brings(&peers[0], b"m").is_none());
    // Publishing needs no mesh.
    world.router.publish(topic(1), b"own", world.now).unwrap();
    assert_eq!(world.who_got(&peers, &message(b"own")).len(), 8);
    assert_eq!(world.router.publish(topic(2), b"own", world.now), Err(PublishError::NoPeers));
}

#[test]
fn peers_outside_the_mesh_hear_of_a_message_four_times_and_get_it_three_times() {
    let mut world = World::new();
    let (mesh, outside) = (world.mesh(), world.peers(1, false, false)[0]);
    // The mesh is no longer new.
    world.heartbeat();
    world.router.publish(topic(1), b"m", world.now).unwrap();
    (0..5).for_each(|_| world.heartbeat());
    assert_eq!((world.got(&outside), world.got(&mesh[0])), (vec![Got::IHave(1); 4], vec![message(b"m")]));
    world.says(&outside, &Control::iwant(&[Id::v1(b"m"); 5]).frame());
    assert_eq!(world.got(&outside), vec![message(b"m"); 3]);
}

#[test]
fn two_peers_are_asked_for_a_message_and_one_that_never_delivers_loses_score() {
    let mut world = World::new();
    let peers = world.mesh();
    let announce = |world: &mut World, peer, ids: &[Id]| world.says(peer, &Control::ihave(NAME, ids).frame());
    peers[1..4].iter().for_each(|peer| announce(&mut world, peer, &[Id::v1(b"m"); 2]));
    assert_eq!(world.who_got(&peers, &Got::IWant(1)), [1, 2]);

    for beat in 0..7_u32 {
        let invented: Vec<_> =
            (0..2000_u32).map(|number| Id::v1(&(beat << 16 | number).to_be_bytes())).collect();
        announce(&mut world, &peers[0], &invented);
        assert_eq!(world.got(&peers[0]), [Got::IWant(MAX_IDS)]);
        announce(&mut world, &peers[1], &[Id::v1(&beat.to_le_bytes()[..3])]);
        assert!(world.brings(&peers[1], &beat.to_le_bytes()[..3]).is_some());
        world.heartbeat();
    }
    world.wait(FOLLOW_UP);
    world.heartbeat();
    assert_eq!([0, 1].map(|place| world.score(&peers[place]).round()), [-9.0, 0.0]);
}

#[test]
fn peers_beyond_ten_at_one_address_all_lose_score() {
    let mut world = World::new();
    let peers: Vec<_> = (0..11).map(|_| PeerId::random()).collect();
    for (count, peer) in (1..).zip(&peers) {
        world.router.add_peer(*peer, false, Some([10, 0, 0, 1].into()), world.now);
        world.heartbeat();
        assert_eq!(world.score(&peers[0]), if count > 10 { -32.72 } else { 0.0 });
    }
}

#[test]
fn a_forgery_with_the_id_of_a_message_does_not_hide_it_and_costs_honest_peers_nothing() {
    let (honest, forged) =
        (b"an honest commit", [*b"a forged", 0xd38e_2325_2312_685d_u64.to_le_bytes()].concat());
    assert_eq!(Id::v1(honest), Id::v1(&forged));
    let mut world = World::new();
    let peers = world.mesh();
    let forgery = world.brings(&peers[0], &forged).unwrap();
    let receipt = world.brings(&peers[1], honest).unwrap();
    world.judge(&forgery, Verdict::Reject("signature"), Urgency::Now);
    world.judge(&receipt, Verdict::Accept, Urgency::Now);
    assert_eq!(world.got(&peers[3]), [message(honest)]);
    world.says(&peers[3], &Control::iwant(&[Id::v1(honest)]).frame());
    assert_eq!(world.got(&peers[3]), [message(honest)]);
    (0..7).for_each(|_| world.heartbeat());
    assert!(world.brings(&peers[2], honest).is_none());
    assert!(world.score(&peers[0]) < 0.0 && world.score(&peers[1]) > 0.0 && world.score(&peers[2]) == 0.0);
}

#[test]
fn no_copies_are_declined_of_a_message_that_is_not_accepted() {
    let mut world = World::new();
    let peers = world.mesh();
    // IDONTWANT names no topic: the mesh would withhold the message on its right one too.
    let misplaced = world.brings(&peers[0], &[7; 1024]).unwrap();
    world.judge(&misplaced, Verdict::Ignore, Urgency::Now);
    assert_eq!(world.who_got(&peers, &Got::IDontWant), [0; 0]);
}

#[test]
fn a_peer_that_cannot_be_asked_keeps_us_from_asking_nobody_else() {
    let mut world = World::new();
    let peers = world.mesh();
    while world.router.peers.get_mut(&peers[0]).unwrap().outbox.queue_hint(&[0; 1024]) {}
    for peer in [0, 0, 1] {
        world.says(&peers[peer], &Control::ihave(NAME, &[Id::v1(b"m")]).frame());
    }
    assert_eq!(world.got(&peers[1]), [Got::IWant(1)]);
}

#[test]
fn a_message_that_was_turned_away_is_asked_for_and_taken_from_another_peer() {
    let mut world = World::new();
    let peers = world.mesh();
    let receipt = world.brings(&peers[0], b"m").unwrap();
    world.router.turn_away(&receipt);
    world.says(&peers[1], &Control::ihave(NAME, &[Id::v1(b"m")]).frame());
    assert_eq!(world.got(&peers[1]), [Got::IWant(1)]);
    assert!(world.brings(&peers[1], b"m").is_some());
}

/// The heartbeats among the next 24 at which each peer is pinged.
fn pings(world: &mut World, peers: &[PeerId]) -> Vec<Vec<u64>> {
    let due: Vec<_> = peers.iter().map(|peer| world.router.ping_due(peer).unwrap()).collect();
    let mut pinged = vec![Vec::new(); peers.len()];
    for heartbeat in 1..=24 {
        let waiting: Vec<_> = due.iter().map(|due| due.notified()).collect();
        world.wait(HEARTBEAT);
        world.router.heartbeat(world.now);
        for ((peer, waiting), pinged) in peers.iter().zip(waiting).zip(&mut pinged) {
            if waiting.now_or_never().is_some() {
                world.router.pongs.note(*peer, Duration::ZERO, world.now);
                pinged.push(heartbeat);
            }
        }
    }
    pinged
}

#[test]
fn only_peers_that_may_announce_are_pinged_often() {
    let mut world = World::new();
    let (inside, outside) = (world.mesh()[0], world.peers(1, false, false)[0]);
    assert_eq!(pings(&mut world, &[inside, outside]), [vec![12, 24], vec![4, 8, 12, 16, 20, 24]]);
    let dead = world.router.pongs.dead(world.now + Duration::from_secs(3600));
    assert!(
        dead.len() == 7 && !dead.contains(&inside) && !dead.contains(&outside),
        "the others never answered"
    );
}

#[test]
fn a_mesh_peer_that_announces_is_pinged_at_once() {
    let mut world = World::new();
    let peer = world.mesh()[0];
    let announcement = Control::ihave(NAME, &[Id::v1(b"m")]).frame();
    world.wait(7 * HEARTBEAT);
    world.says(&peer, &announcement);
    assert_eq!(pings(&mut world, &[peer]), [[1, 4, 8, 12, 24]]);
}

#[test]
fn a_peer_that_owes_a_pong_is_dead_in_the_end() {
    let mut world = World::new();
    let peers = world.peers(1, true, true);
    (0..12).for_each(|_| world.heartbeat());
    assert_eq!(world.router.pongs.dead(world.now + Duration::from_secs(31)), peers);
}

#[test]
fn a_trusted_peer_gets_own_messages_of_its_topics_once_and_outside_the_mesh_too() {
    let mut world = World::new();
    let (meshed, outside) = (world.mesh()[0], world.peers(2, true, false));
    world.router.trusted = vec![meshed, outside[0]];
    world.router.publish(topic(1), b"own", world.now).unwrap();
    assert_eq!(world.router.publish(topic(2), b"other", world.now), Err(PublishError::NoPeers));
    world.router.flush();
    assert_eq!([meshed, outside[0], outside[1]].map(|peer| world.got(&peer).len()), [1, 1, 0]);
}

#[test]
fn own_messages_wake_a_writer_once_when_they_are_flushed() {
    let mut world = World::new();
    let peer = world.mesh()[0];
    let waker = world.router.peers[&peer].outbox.waker();
    let is_woken = || waker.notified().now_or_never().is_some();
    assert!(is_woken(), "by its graft");
    for number in 0..31 {
        world.router.publish(topic(1), &[number], world.now).unwrap();
    }
    assert!(!is_woken());
    world.router.flush();
    assert!(is_woken());
    assert_eq!(world.got(&peer).len(), 31);
    world.router.flush();
    assert!(!is_woken(), "nothing waits");
}

#[test]
fn newcomers_displace_the_oldest_members_that_are_not_trusted_and_brought_nothing() {
    let mut world = World::new();
    let (members, outside) = (world.mesh(), world.peers(3, true, false));
    world.router.trusted = vec![members[0]];
    let receipt = world.brings(&members[1], b"news").unwrap();
    world.judge(&receipt, Verdict::Accept, Urgency::Now);
    for _ in 0..2 {
        world.router.renew_mesh(topic(1), &outside[..2], world.now);
        let mesh = world.router.mesh(topic(1));
        assert_eq!(mesh[..6], [&members[..2], &members[4..]].concat());
        assert!(mesh.len() == 8 && !mesh.contains(&outside[2]));
    }
    assert!(world.got(&members[2]).contains(&Got::Prune(PRUNE_BACKOFF.as_secs())));
    assert_eq!(world.got(&outside[0]), [Got::Graft]);
}
