//! Whoever takes part has the initiator's requests, signed, and can send them to the others once more.

use super::*;

const IDS: [u64; 4] = [1, 2, 3, 4];

/// Operator 1 repeats the first round to operator 3, and answers only then.
#[test]
fn a_repeated_round_does_not_end_a_ceremony() {
    let mut world = World::new(&IDS);
    let seed = world.seed();
    let (mut asked, body) = Asked::init(&world.initiator, committee(&IDS), plain(terms(0)), seed).unwrap();
    let answers = world.post(IDS.map(OperatorId), Path::Init, &body, &honest);
    let exchanges = asked.exchanges(&world.initiator, answers).unwrap();
    let answers = world.post(IDS.map(OperatorId), Path::Exchanges, &exchanges, &honest);
    drop(world.ask(OperatorId(3), Path::Exchanges, &exchanges));
    let deals = asked.deals(&world.initiator, answers).unwrap();
    let answers = world.post(IDS.map(OperatorId), Path::Deals, &deals, &honest);
    assert_eq!(asked.outputs(answers, &mut world.rng).err(), None);
}

/// Operator 1 keeps everybody waiting for a minute, repeats the request to operator 3, and answers only then.
#[test]
fn a_request_that_is_repeated_after_a_minute_does_not_replace_a_ceremony() {
    let mut world = World::new(&IDS);
    let seed = world.seed();
    let (asked, body) = Asked::init(&world.initiator, committee(&IDS), plain(terms(0)), seed).unwrap();
    let answers = world.post(IDS.map(OperatorId), Path::Init, &body, &honest);
    world.now = Duration::from_secs(61);
    drop(world.ask(OperatorId(3), Path::Init, &body));
    assert_eq!(world.go_on(asked, answers, &honest).err(), None);
}
