//! A committee of four on the main network, before Gloas. Operator 1 leads the first round, operator 2 the
//! second.

use types::BeaconFork;
use types::rules::NetworkRules;

use super::RoundAction::{Leave, Release, Stay};
use super::*;
use crate::committee::blocks::check::BlockObjection::{OldParent, Payee, UnknownParent};

#[derive(Clone, Copy)]
struct Scene {
    own: u64,
    alive: &'static [u64],
    has_proposal: bool,
    prepared: &'static [u64],
    committed: &'static [u64],
    left: &'static [u64],
    own_block: OwnBlockStatus,
    held: Option<BlockObjection>,
    is_overdue: bool,
    /// When the proposal came, or our block.
    since: u64,
    hop: u64,
}

const CALM: Scene = Scene {
    own: 3,
    alive: &[1, 2, 3, 4],
    has_proposal: false,
    prepared: &[],
    committed: &[],
    left: &[],
    own_block: OwnBlockStatus::Sound,
    held: None,
    is_overdue: false,
    since: HELD,
    hop: 100,
};

const HELD: u64 = 500;

fn at(now: u64, scene: Scene) -> RoundAction {
    let set = |numbers: &[u64]| numbers.iter().copied().map(OperatorId).collect();
    let heard = SeenOperators {
        alive: set(scene.alive),
        proposed: scene.has_proposal.then_some(scene.since),
        prepared: set(scene.prepared),
        committed: set(scene.committed),
        left: set(scene.left),
    };
    let network = NetworkRules::builtin("mainnet").unwrap();
    let round = FirstRoundState {
        members: &[1, 2, 3, 4].map(OperatorId),
        own: OperatorId(scene.own),
        leader: OperatorId(1),
        next_leader: OperatorId(2),
        silent: &[],
        heard: &heard,
        own_block: scene.own_block,
        held: scene.held.map(|objection| WithheldBlock { objection, since: scene.since }),
        is_overdue: scene.is_overdue,
        now,
        times: RoundDeadlines::for_proposal(&network, BeaconFork::Fulu, scene.hop),
    };
    round.next_action()
}

const fn holding(objection: BlockObjection) -> Scene {
    Scene { held: Some(objection), has_proposal: true, prepared: &[1], ..CALM }
}

#[test]
fn the_timer_ends_the_round_of_a_living_leader_only_for_a_successor_with_a_block() {
    let overdue = Scene { is_overdue: true, ..CALM };
    assert_eq!([at(1_600, CALM), at(1_600, overdue), at(2_800, overdue)], [Stay, Stay, Leave]);
    assert_eq!(
        [at(1_600, Scene { own: 2, ..overdue }), at(1_600, Scene { left: &[2], ..overdue })],
        [Leave; 2]
    );
    for own_block in [OwnBlockStatus::Missing, OwnBlockStatus::Stale] {
        assert_eq!(at(1_600, Scene { own: 2, own_block, ..overdue }), Stay);
    }
    assert_eq!(at(1_600, Scene { alive: &[2, 3, 4], ..overdue }), Leave, "the leader is dead");
}

#[test]
fn the_quickest_of_a_bare_quorum_waits_for_a_living_leader() {
    let bare = Scene { own: 2, is_overdue: true, alive: &[1, 2, 3], ..CALM };
    assert_eq!([at(1_600, bare), at(2_799, bare), at(2_800, bare)], [Stay, Stay, Leave]);
    let proposed = Scene { has_proposal: true, since: 2_700, ..bare };
    assert_eq!([at(2_800, proposed), at(3_000, proposed)], [Stay, Leave]);
    assert_eq!(at(2_700, Scene { own: 1, ..proposed }), Leave, "the leader waits for nobody");
}

#[test]
fn nobody_leaves_for_a_round_whose_leader_is_dead() {
    let scene = Scene { is_overdue: true, alive: &[1, 3, 4], ..CALM };
    assert_eq!([at(1_600, scene), at(9_000, scene), at(9_000, Scene { left: &[4], ..scene })], [Stay; 3]);
}

#[test]
fn a_round_that_has_lost_its_quorum_is_left_at_once() {
    let scene = Scene { alive: &[1, 2, 3], left: &[2], ..CALM };
    assert_eq!([at(1_000, scene), at(1_500, scene)], [Stay, Leave], "the fourth may have a slow clock");
    assert_eq!(at(1_500, Scene { committed: &[2], ..scene }), Stay, "its commit counts");
    assert_eq!(at(1_500, Scene { left: &[2], ..CALM }), Stay, "one liar ends no round");
}

#[test]
fn a_leader_that_passes_is_followed_when_the_next_has_its_block() {
    let passed = Scene { left: &[1], ..CALM };
    assert_eq!(at(300, passed), Stay);
    assert_eq!(at(300, Scene { own: 2, own_block: OwnBlockStatus::Missing, ..passed }), Stay);
    assert_eq!(at(300, Scene { own: 2, ..passed }), Leave);
    assert_eq!(at(300, Scene { own: 2, has_proposal: true, ..passed }), Stay);
}

#[test]
fn a_leader_passes_on_its_wrong_block_only_for_a_living_successor_in_time() {
    let own = |objection| Scene { own: 1, own_block: OwnBlockStatus::Unpaid, held: Some(objection), ..CALM };
    assert_eq!([at(HELD, own(Payee)), at(2_801, own(Payee))], [Leave, Release]);
    assert_eq!(at(2_801, own(OldParent)), Leave);
    assert_eq!(at(2_000, Scene { since: 2_000, ..own(Payee) }), Leave);
    assert_eq!(at(2_001, Scene { since: 2_001, ..own(Payee) }), Release, "too late for the Go node's timer");
    assert_eq!(at(HELD, Scene { hop: 401, ..own(Payee) }), Release, "too late for these links");
    let alone = Scene { alive: &[1, 3, 4], ..own(Payee) };
    assert_eq!([at(HELD, alone), at(1_500, alone)], [Stay, Release]);
}

#[test]
fn a_block_is_not_held_for_an_unheard_successor_until_go_nodes_leave_the_round() {
    let leader = Scene { own: 1, own_block: OwnBlockStatus::Unpaid, held: Some(Payee), ..CALM };
    for scene in [leader, holding(Payee), holding(UnknownParent)] {
        let unheard = Scene { alive: &[1, 3, 4], ..scene };
        assert_eq!([at(999, unheard), at(1_000, unheard)], [Stay, Release]);
    }
    let worthless = Scene { alive: &[1, 3, 4], ..holding(OldParent) };
    assert_eq!(at(1_000, worthless), Stay, "only the second round can save this slot");
}

#[test]
fn a_block_on_an_old_parent_is_refused_by_whoever_knows_it() {
    assert_eq!(at(HELD, holding(OldParent)), Stay);
    let unconfirmed = Scene { prepared: &[1, 2], own_block: OwnBlockStatus::Missing, ..holding(OldParent) };
    assert_eq!(at(HELD, unconfirmed), Stay, "the own beacon node may build on it too");
    assert_eq!(at(HELD, Scene { own: 2, ..holding(OldParent) }), Leave);
    assert_eq!(at(3_000, Scene { prepared: &[1, 2], alive: &[1, 2, 3], ..holding(OldParent) }), Leave);
    assert_eq!(
        at(HELD, Scene { prepared: &[1, 2, 4], ..holding(OldParent) }),
        Release,
        "it is decided anyway"
    );
}

#[test]
fn a_block_that_may_be_worth_something_takes_two_objectors_and_a_ready_successor() {
    for objection in [Payee, UnknownParent] {
        let held = holding(objection);
        let next = Scene { own: 2, ..held };
        assert_eq!([at(HELD, next), at(HELD + 250, next)], [Stay, Leave]);
        assert_eq!([at(HELD + 250, held), at(HELD, Scene { left: &[2], ..held })], [Stay, Leave]);
        // Another client leads the second round. It prepares every block, once it has its own.
        assert_eq!(at(HELD + 250, Scene { prepared: &[1, 2], ..held }), Leave);
        assert_eq!(at(HELD + 250, Scene { prepared: &[2, 4], ..held }), Release, "alone");
        assert_eq!(at(2_801, held), Release, "the successor has no block");
        assert_eq!(at(1_500, Scene { alive: &[1, 3, 4], ..held }), Release, "it is dead");
        assert_eq!(
            at(HELD, Scene { own_block: OwnBlockStatus::Unpaid, ..next }),
            Release,
            "it has no better one"
        );
    }
}
