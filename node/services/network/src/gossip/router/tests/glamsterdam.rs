//! Message IDs change at Glamsterdam, by each node's own clock.

use super::*;
use crate::gossip::id_switch::{IdSwitch, IdsInUse};
use crate::gossip::message_id::Version;

const FORK: Duration = Duration::from_secs(1_000);

/// Unix times, a heartbeat apart, from two minutes before the fork until as long after it.
fn crossing() -> impl Iterator<Item = Duration> {
    (0..343).map(|beat| FORK - Duration::from_secs(120) + beat * HEARTBEAT)
}

/// The ID that ssv 3.0 or Anchor 1.5 computes when its clock shows `time`.
fn id_at(time: Duration, data: &[u8]) -> Id {
    if time < FORK { Id::v1(data) } else { Id::v2(NAME, data) }
}

/// What a clock that is so many milliseconds ahead shows at `time`.
fn skewed(time: Duration, millis: i64) -> Duration {
    let error = Duration::from_millis(millis.unsigned_abs());
    if millis < 0 { time - error } else { time + error }
}

impl World {
    fn after_the_fork() -> Self {
        let mut world = Self::new();
        world.router.ids = IdsInUse::only(Version::V2);
        world
    }

    fn heartbeat_at(&mut self, time: Duration) {
        self.router.ids = IdSwitch::At(FORK).at(time);
        self.heartbeat();
    }

    /// The IDs that were announced to a peer since it was last asked.
    fn announced_to(&mut self, peer: &PeerId) -> Vec<Id> {
        let mut bytes = Vec::new();
        self.router.peers.get_mut(peer).unwrap().outbox.take_next_write(&mut bytes);
        let mut announced = Vec::new();
        let mut stream = &bytes[..];
        while let Some((rpc, rest)) = wire::split(stream).unwrap() {
            let note = |part: Part<'_>| {
                if let Part::IHave { ids, .. } = part {
                    announced.extend(ids.iter());
                }
            };
            wire::read(rpc, note).unwrap();
            stream = rest;
        }
        announced
    }

    /// Whether a peer that announces an ID is asked for it.
    fn is_asked(&mut self, peer: &PeerId, id: Id) -> bool {
        self.says(peer, &Control::ihave(NAME, &[id]).frame());
        self.got(peer).contains(&Got::IWant(1))
    }
}

#[test]
fn what_we_announce_is_delivered_and_arrives_under_the_same_id() {
    let mut world = World::new();
    world.mesh();
    let outside = world.peers(1, false, false)[0];
    let mut quiet_heartbeats = 0;
    for time in crossing() {
        world.router.publish(topic(1), &time.as_millis().to_be_bytes(), world.now).unwrap();
        world.heartbeat_at(time);
        let announced = world.announced_to(&outside);
        quiet_heartbeats += u32::from(announced.is_empty());
        for id in announced {
            world.says(&outside, &Control::iwant(&[id]).frame());
            // A real peer asks once, and this one for every announcement.
            world.router.cache.by_id(id).unwrap().answered.clear();
            let [Got::Message(data)] = &world.got(&outside)[..] else { panic!("no answer at {time:?}") };
            // The earliest and the latest arrival, by clocks that are three seconds off.
            assert_eq!(id_at(skewed(time, -3_000), data), id, "{time:?}");
            assert_eq!(id_at(skewed(time, 3_000) + FOLLOW_UP, data), id, "{time:?}");
        }
    }
    assert!(quiet_heartbeats * HEARTBEAT < Duration::from_secs(13), "{quiet_heartbeats}");
}

#[test]
fn a_peer_keeps_its_score_whatever_its_clock_shows_and_is_asked_only_for_what_we_lack() {
    for millis in [0, 500, -500, 20_000, -20_000, 100_000, -100_000_i64] {
        let mut world = World::new();
        let peers = world.mesh();
        let peer = peers[0];
        let mut answer: Option<[u8; 16]> = None;
        for time in crossing() {
            // Each answer takes a heartbeat, in which our IDs may change.
            world.heartbeat_at(time);
            if let Some(data) = answer.take() {
                drop(world.brings(&peer, &data).unwrap());
            }
            let known = time.as_millis().to_be_bytes();
            drop(world.brings(&peers[1], &known).unwrap());
            assert!(!world.is_asked(&peer, id_at(skewed(time, millis), &known)), "{millis} {time:?}");

            let missed = time.as_millis().to_le_bytes();
            let is_asked = world.is_asked(&peer, id_at(skewed(time, millis), &missed));
            assert!(is_asked || millis.abs() > 60_000, "{millis} {time:?}");
            answer = is_asked.then_some(missed);
            assert!(world.score(&peer) >= 0.0, "{millis} {time:?}");
        }
    }
}

#[test]
fn a_message_from_before_the_fork_is_served_under_its_old_id_and_never_taken_or_relayed_again() {
    let mut world = World::new();
    let peers = world.mesh();
    world.heartbeat_at(FORK - HEARTBEAT);
    let receipt = world.brings(&peers[0], b"m").unwrap();
    world.judge(&receipt, Verdict::Accept, Urgency::Now);
    assert_eq!(world.who_got(&peers, &message(b"m")).len(), 7);

    world.heartbeat_at(FORK);
    world.says(&peers[1], &Control::iwant(&[Id::v1(b"m")]).frame());
    assert_eq!(world.got(&peers[1]), [message(b"m")]);
    for time in crossing().filter(|time| *time > FORK) {
        assert!(!world.is_asked(&peers[0], Id::v2(NAME, b"m")));
        assert!(world.brings(&peers[0], b"m").is_none());
        world.heartbeat_at(time);
    }
    assert_eq!(world.router.publish(topic(1), b"m", world.now), Err(PublishError::Duplicate));
    assert_eq!(world.who_got(&peers, &message(b"m")), [0; 0]);
    assert!(world.score(&peers[0]) > 0.0);
}

#[test]
fn a_message_that_was_turned_away_at_the_fork_is_asked_for_under_either_id() {
    let mut world = World::new();
    let peers = world.mesh();
    world.heartbeat_at(FORK);
    let receipt = world.brings(&peers[0], b"m").unwrap();
    world.router.turn_away(&receipt);
    assert!(world.is_asked(&peers[1], Id::v1(b"m")) && world.is_asked(&peers[2], Id::v2(NAME, b"m")));
}

#[test]
fn after_the_fork_a_broken_promise_still_costs_and_requests_fit_into_an_rpc() {
    let mut world = World::after_the_fork();
    let peer = world.mesh()[0];
    for beat in 0..7_u32 {
        let invented: Vec<_> =
            (0..2000).map(|number| Id::v2(NAME, &(beat << 16 | number).to_be_bytes())).collect();
        world.says(&peer, &Control::ihave(NAME, &invented).frame());
        assert_eq!(world.got(&peer), [Got::IWant(MAX_IDS)]);
        assert!(Control::ihave("/ssv/mainnet/boole/127", &invented[..MAX_IDS]).len() <= 16_384);
        world.heartbeat();
    }
    world.wait(FOLLOW_UP);
    world.heartbeat();
    assert_eq!(world.score(&peer).round(), -9.0);
}

#[test]
fn after_the_fork_a_refused_message_is_not_asked_for_since_its_id_cannot_be_forged() {
    let mut world = World::after_the_fork();
    let peers = world.mesh();
    let receipt = world.brings(&peers[0], b"m").unwrap();
    world.judge(&receipt, Verdict::Ignore, Urgency::Now);
    assert!(!world.is_asked(&peers[1], Id::v2(NAME, b"m")));
}

#[test]
fn after_the_fork_large_messages_are_declined_by_the_new_id() {
    let mut world = World::after_the_fork();
    let peers = world.mesh();
    let large = [7; 1024];
    world.says(&peers[1], &Control::idontwant(Id::v2(NAME, &large)).frame());
    let receipt = world.brings(&peers[0], &large).unwrap();
    world.judge(&receipt, Verdict::Accept, Urgency::Now);
    assert_eq!(world.who_got(&peers, &message(&large)), [2, 3, 4, 5, 6, 7]);
}

#[test]
fn a_message_without_an_author_is_relayed_once_all_peers_have_forked() {
    for (seconds, recipients) in [(1, 0), (10, 7)] {
        let mut world = World::new();
        let peers = world.mesh();
        world.heartbeat_at(FORK + Duration::from_secs(seconds));
        let receipt = world.brings_as(&peers[0], b"", NAME, b"m").unwrap();
        world.judge(&receipt, Verdict::Accept, Urgency::Now);
        assert_eq!(world.who_got(&peers, &message(b"m")).len(), recipients);
        // A copy with an author goes only to those who still lack the message.
        assert!(world.brings(&peers[0], b"m").is_none());
        assert_eq!(world.who_got(&peers, &message(b"m")).len(), 7 - recipients);
    }
}
