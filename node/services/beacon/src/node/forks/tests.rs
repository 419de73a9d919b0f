use types::rules::BeaconGenesis;
use types::{ForkVersion, Root};

use super::*;

const GENESIS: u64 = 1_606_824_023;
const DAY: u64 = 86_400;
/// The first second of epoch 500 000 of the main network.
const BEGIN: u64 = GENESIS + 500_000 * 384;

/// A configuration with Fulu at epoch 400 000 and these rows.
fn config(rows: &[(&str, &str)]) -> BTreeMap<String, String> {
    let known = ["ALTAIR", "BELLATRIX", "CAPELLA", "DENEB", "ELECTRA", "FULU"].into_iter().zip(1..);
    let known = known.flat_map(|(fork, number)| {
        let epoch = if fork == "FULU" { "400000" } else { "0" };
        [
            (format!("{fork}_FORK_EPOCH"), epoch.to_owned()),
            (format!("{fork}_FORK_VERSION"), format!("0x0{number}000000")),
        ]
    });
    let mut config: BTreeMap<_, _> = known.collect();
    config.insert("PRESET_BASE".into(), "mainnet".into());
    config.extend(rows.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())));
    config
}

/// What is told when the process started by the first configuration and the nodes `a`, `b`, ... have the
/// others now.
fn told(started: &[(&str, &str)], nodes: &[&[(&str, &str)]]) -> Vec<ForkNotice> {
    told_with(1, started, nodes, |_| ())
}

/// The same when so many must agree, and after `change` to nodes that answer and have no head.
fn told_with(
    agreement: usize,
    started: &[(&str, &str)],
    nodes: &[&[(&str, &str)]],
    change: impl Fn(&mut [NodeForks]),
) -> Vec<ForkNotice> {
    let genesis = BeaconGenesis {
        genesis_time: GENESIS,
        genesis_validators_root: Root::ZERO,
        genesis_fork_version: ForkVersion::default(),
    };
    let spec = BeaconSpec::new(&config(started), genesis).unwrap();
    let name = |letter: u8| NodeName::of(&format!("http://{}:1", char::from(letter)).parse().unwrap());
    let said = |(letter, rows): (u8, &&[(&str, &str)])| NodeForks {
        name: name(letter),
        forks: Arc::new(schedule(&config(rows))),
        head: None,
        is_lost: false,
    };
    let mut nodes: Vec<_> = (b'a'..).zip(nodes).map(said).collect();
    change(&mut nodes);
    compare(&spec, &schedule(&config(started)), &nodes, agreement)
}

const HEZE: [(&str, &str); 2] = [("HEZE_FORK_EPOCH", "500000"), ("HEZE_FORK_VERSION", "0x08000000")];

#[test]
fn a_fork_that_nobody_knows_is_told_with_its_date_and_ends_signing() {
    let notices = told(&HEZE, &[&HEZE]);
    let [notice] = notices.as_slice() else { panic!("{notices:?}") };
    assert_eq!((notice.fork.as_str(), notice.begins_at), ("heze", BEGIN));
    let text = notice.to_string();
    for word in ["heze", "500000", "Fri, 01 Jan 2027", "upgrade Capstan"] {
        assert!(text.contains(word), "{word} in {text}");
    }
    assert!(
        !notice.forbids(Epoch(499_999)) && notice.forbids(Epoch(500_000)) && notice.forbids(Epoch(500_001))
    );
    assert!(!notice.is_urgent_at(BEGIN - DAY - 1) && notice.is_urgent_at(BEGIN - DAY));
}

#[test]
fn one_node_that_announces_it_is_enough_and_all_can_take_it_back() {
    assert_eq!(told(&[], &[&[], &HEZE]).len(), 1);
    assert_eq!(told(&HEZE, &[&[], &[]]), []);
}

#[test]
fn forks_without_a_date_are_none() {
    let never = u64::MAX.to_string();
    assert_eq!(told(&[("HEZE_FORK_EPOCH", &never)], &[&[("HEZE_FORK_EPOCH", &never)]]), []);
    assert_eq!(told(&[], &[&[("HEZE_FORK_EPOCH", "soon")]]), []);
}

#[test]
fn nodes_with_different_dates_are_urgent_a_day_before() {
    let later = [("FULU_FORK_EPOCH", "400001")];
    let notices = told(&[], &[&[], &later]);
    let [notice] = notices.as_slice() else { panic!("{notices:?}") };
    let ForkProblem::NodesDiffer { said } = &notice.problem else { panic!("{notice:?}") };
    assert!(
        said.contains("http://a:1: epoch 400000 with") && said.contains("http://b:1: epoch 400001"),
        "{said}"
    );
    assert!(notice.forbids(Epoch(400_000)) && !notice.forbids(Epoch(399_999)), "from the earlier date on");
    let begin = GENESIS + 400_000 * 384;
    assert!(!notice.is_urgent_at(begin - DAY - 1) && notice.is_urgent_at(begin - DAY));
}

const OLD: [(&str, &str); 1] = [("FULU_FORK_EPOCH", "18446744073709551615")];
const FULU_BEGINS: u64 = GENESIS + 400_000 * 384;
const FULU_SLOT: u64 = 400_000 * 32;

/// The name of the only problem, whether it forbids duties in the fork, and whether it is urgent a day
/// before.
fn effect(notices: &[ForkNotice]) -> (&'static str, bool, bool) {
    let [notice] = notices else { panic!("{notices:?}") };
    assert!(!notice.forbids(Epoch(399_999)) && !notice.is_urgent_at(FULU_BEGINS - DAY - 1));
    (notice.problem.kind().name(), notice.forbids(Epoch(400_000)), notice.is_urgent_at(FULU_BEGINS - DAY))
}

#[test]
fn a_node_without_the_fork_is_left_out_if_enough_others_have_it() {
    let notices = told_with(2, &[], &[&OLD, &[], &[]], |_| ());
    assert_eq!(effect(&notices), ("node_left_out", false, false));
    assert!(!notices[0].is_urgent_at(FULU_BEGINS + DAY) && notices[0].to_string().contains("http://a:1"));
    let notices = told_with(2, &[], &[&OLD, &OLD, &[]], |_| ());
    assert_eq!(effect(&notices), ("nodes_differ", true, true));
    assert!(notices[0].to_string().contains("http://b:1: not scheduled"), "{}", notices[0]);
}

#[test]
fn a_fork_that_most_nodes_lack_is_urgent_before_it_stops_the_duties() {
    let notices = told(&[], &[&OLD, &OLD, &[]]);
    assert_eq!(effect(&notices), ("node_left_out", false, true));
    assert!(notices[0].to_string().contains("all duties stop"), "{}", notices[0]);
    assert_eq!(effect(&told(&[], &[&OLD, &[]])), ("node_left_out", false, false));
}

#[test]
fn upgraded_nodes_that_are_down_do_not_take_the_fork_back() {
    let notices = told_with(1, &[], &[&OLD, &[]], |nodes| nodes[1].is_lost = true);
    assert_eq!(effect(&notices), ("node_left_out", false, true));
    assert_eq!(effect(&told(&[], &[&OLD, &OLD])), ("changed", true, true));
}

#[test]
fn a_fork_that_enough_nodes_got_since_the_start_asks_for_a_restart() {
    assert_eq!(effect(&told_with(2, &OLD, &[&OLD, &[], &[]], |_| ())), ("changed", true, true));
    assert_eq!(effect(&told_with(2, &OLD, &[&OLD, &OLD, &[]], |_| ())), ("nodes_differ", true, true));
}

#[test]
fn a_fork_without_a_block_is_not_followed_while_the_chain_goes_on_beside_it() {
    let with_heads = |old: u64, upgraded: u64| {
        effect(&told_with(1, &[], &[&OLD, &[]], |nodes| {
            nodes[0].head = Some(Slot(old));
            nodes[1].head = Some(Slot(upgraded));
        }))
    };
    assert_eq!(with_heads(FULU_SLOT + 31, FULU_SLOT - 1).0, "node_left_out", "the first block may be ours");
    assert_eq!(with_heads(FULU_SLOT + 32, FULU_SLOT - 1), ("nodes_differ", true, true));
    assert_eq!(with_heads(FULU_SLOT + 99, FULU_SLOT).0, "node_left_out");
}

#[test]
fn a_date_that_moved_since_the_start_asks_for_a_restart() {
    let later = [("FULU_FORK_EPOCH", "400100")];
    let notices = told(&[], &[&later, &later]);
    let [notice] = notices.as_slice() else { panic!("{notices:?}") };
    assert!(matches!(notice.problem, ForkProblem::Changed { .. }));
    assert_eq!(notice.epoch, Epoch(400_000), "what this process would do from then on is wrong already");
    assert!(notice.to_string().contains("Restart this node"), "{notice}");
}

#[test]
fn what_a_node_says_of_forks_is_bounded() {
    let many: BTreeMap<_, _> = (0..1_000)
        .map(|number| (format!("F{number}\n{}_FORK_EPOCH", "X".repeat(99)), number.to_string()))
        .collect();
    let schedule = schedule(&many);
    assert_eq!(schedule.len(), MAX_FORKS);
    assert!(schedule.keys().all(|name| name.len() == MAX_WORD && !name.contains('\n')));
    assert!(schedule.values().all(|fork| fork.epoch < Epoch(32)), "the earliest count");
}
