//! What a stranger sends costs neither those who pass it on, nor an honest message.

use super::*;
use crate::DropReason;

/// Two texts with one id.
fn honest_and_forged() -> (Vec<u8>, Vec<u8>) {
    let forged = [*b"a forged", 0xd38e_2325_2312_685d_u64.to_le_bytes()].concat();
    (b"an honest commit".to_vec(), forged)
}

impl World {
    /// The places of those who are asked for a message when all of them announce it.
    fn asked_for(&mut self, peers: &[PeerId], data: &[u8]) -> Vec<usize> {
        peers.iter().for_each(|peer| self.says(peer, &Control::ihave(NAME, &[Id::v1(data)]).frame()));
        self.who_got(peers, &Got::IWant(1))
    }
}

#[test]
fn a_message_without_a_readable_author_is_taken_at_no_cost_and_only_a_copy_with_one_is_relayed() {
    for author in [&b""[..], b"nonsense"] {
        for is_judged_first in [true, false] {
            let mut world = World::new();
            let (peers, outside) = (world.mesh(), world.peers(1, false, false)[0]);
            let receipt = world.brings_as(&peers[0], author, NAME, b"m").unwrap();
            assert!(world.brings_as(&peers[1], author, NAME, b"m").is_none());
            if is_judged_first {
                world.judge(&receipt, Verdict::Accept, Urgency::Now);
                world.heartbeat();
                assert_eq!(world.who_got(&peers, &message(b"m")), [0; 0]);
                assert_eq!(world.got(&outside), []);
            }
            assert!(world.brings_as(&peers[2], &peers[3].to_bytes(), NAME, b"m").is_none());
            if !is_judged_first {
                world.judge(&receipt, Verdict::Accept, Urgency::Now);
            }
            let entry = world.router.cache.by_id(Id::v1(b"m")).unwrap();
            let named = Message {
                author: &peers[3].to_bytes(),
                data: b"m",
                topic: NAME.as_bytes(),
                ..Message::default()
            }
            .frame();
            assert_eq!(entry.frame, named.0);
            assert_eq!(world.who_got(&peers, &message(b"m")), [4, 5, 6, 7]);
            assert!(peers.iter().all(|peer| world.score(peer) >= 0.0));
        }
    }
}

#[test]
fn an_rpc_that_cannot_be_read_or_has_too_many_parts_is_counted_and_the_stream_goes_on() {
    let mut world = World::new();
    let (peer, mut control) = (world.mesh()[0], Control::default());
    (0..100_000).for_each(|_| control.append(&Control::graft("")));
    world.says(&peer, &[&control.frame()[..], &[3, 0x12, 5, 0]].concat());
    assert_eq!(world.router.drops.get(DropReason::RpcUnreadable), 2);
    assert!(world.brings(&peer, b"m").is_some() && world.score(&peer) == 0.0);
}

#[test]
fn a_forgery_with_the_id_of_a_message_does_not_keep_us_from_asking_for_it() {
    for verdict in [Verdict::Ignore, Verdict::Reject("signature")] {
        let (mut world, (honest, forged)) = (World::new(), honest_and_forged());
        let peers = world.mesh();
        let forgery = world.brings(&peers[0], &forged).unwrap();
        world.judge(&forgery, verdict, Urgency::Now);
        assert_eq!(world.asked_for(&peers[..4], &honest), [0, 1]);
        world.heartbeat();
        assert_eq!(world.asked_for(&peers[..4], &honest), [2, 3], "each of them once");
        let receipt = world.brings(&peers[2], &honest).unwrap();
        world.judge(&receipt, Verdict::Accept, Urgency::Now);
        assert_eq!(world.asked_for(&peers, &honest), [0; 0]);
    }
}

#[test]
fn a_rejected_message_that_we_ask_for_again_costs_nothing() {
    let mut world = World::new();
    let peers = world.mesh();
    let receipt = world.brings(&peers[0], b"m").unwrap();
    world.judge(&receipt, Verdict::Reject("rule"), Urgency::Now);
    assert_eq!(world.asked_for(&peers[..2], b"m"), [0, 1]);
    world.heartbeat();
    peers[..3].iter().for_each(|peer| assert!(world.brings(peer, b"m").is_none()));
    assert_eq!([0, 1, 2].map(|place| world.score(&peers[place]).round()), [-40.0, 0.0, -40.0]);
}

#[test]
fn a_rejected_message_whose_announcement_overtook_it_costs_once() {
    let mut world = World::new();
    let peer = world.mesh()[0];
    assert_eq!(world.asked_for(&[peer], b"m"), [0]);
    let receipt = world.brings(&peer, b"m").unwrap();
    world.judge(&receipt, Verdict::Reject("rule"), Urgency::Now);
    world.heartbeat();
    assert!(world.brings(&peer, b"m").is_none());
    assert_eq!(world.score(&peer).round(), -40.0, "the second copy is the answer");
    (0..8).for_each(|_| world.heartbeat());
    assert!(world.brings(&peer, b"m").is_none());
    assert_eq!(world.score(&peer).round(), -160.0, "nobody asked for the third");
}

#[test]
fn peers_that_announce_first_and_never_deliver_delay_a_message_by_one_heartbeat() {
    let mut world = World::new();
    let peers = world.mesh();
    assert_eq!(world.asked_for(&peers[..4], b"m"), [0, 1]);
    world.heartbeat();
    assert_eq!(world.asked_for(&peers[..4], b"m"), [0, 1, 2, 3]);
}

#[test]
fn a_peer_without_a_recent_pong_is_asked_but_not_held_to_its_word() {
    let mut world = World::new();
    let peer = world.mesh()[0];
    for number in 0..20 {
        world.router.pongs.forget(&peer);
        assert_eq!(world.asked_for(&[peer], &[number]), [0]);
        world.heartbeat();
    }
    assert!(world.score(&peer) >= 0.0);
}

#[test]
fn a_message_that_we_turn_away_breaks_no_promise() {
    let mut world = World::new();
    let peer = world.mesh()[0];
    for number in 0..10 {
        assert_eq!(world.asked_for(&[peer], &[number]), [0]);
        let receipt = world.brings(&peer, &[number]).unwrap();
        world.router.turn_away(&receipt);
        (0..7).for_each(|_| world.heartbeat());
    }
    assert!(world.score(&peer) >= 0.0);
}

#[test]
fn a_peer_that_asks_gets_a_message_that_it_declined_and_one_in_its_name_under_ours() {
    let mut world = World::new();
    let (peer, asker) = (world.mesh()[0], world.peers(1, false, false)[0]);
    let receipt = world.brings_as(&peer, &asker.to_bytes(), NAME, b"m").unwrap();
    world.judge(&receipt, Verdict::Accept, Urgency::Now);
    world.got(&asker);
    world.says(&asker, &Control::idontwant(Id::v1(b"m")).frame());
    world.says(&asker, &Control::iwant(&[Id::v1(b"m"); 3]).frame());
    let mut bytes = Vec::new();
    world.router.peers.get_mut(&asker).unwrap().outbox.take_next_write(&mut bytes);
    let (author, topic) = (&world.router.own_id, NAME.as_bytes());
    assert_eq!(bytes, Message { author, data: b"m", topic, ..Message::default() }.frame().0);
}

#[test]
fn valid_messages_however_many_are_no_flood() {
    let mut world = World::new();
    let peers = world.peers(2, true, false);
    // On two topics a burst is 12,000.
    for number in 0..25_000_u32 {
        let (author, data) = (&peers[0].to_bytes(), &number.to_be_bytes());
        let receipt = world.brings_as(&peers[0], author, NAME, data).unwrap();
        world.judge(&receipt, Verdict::Accept, Urgency::Low);
        assert!(world.brings_as(&peers[1], author, NAME, data).is_none());
    }
    assert_eq!(world.router.drops.get(DropReason::MessageRate), 0);
    assert!(world.router.take_flooding().is_empty());
}
