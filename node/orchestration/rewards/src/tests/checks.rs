//! The findings against what the chain really paid.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use beacon::BeaconNodes;
use proptest::prelude::*;
use proptest::test_runner::{Config, RngSeed, TestRunner};
use test_support::beacon_node::{FakeNode, PATH_SYNCING, SYNCING, changed};
use types::{Epoch, ValidatorIndex};

use super::chain::{Chain, EPOCH, Story};
use super::client::{Habits, Lie, named, serve};
use super::{Clock, SLOT_MILLIS, connect};
use crate::entry::Figure;
use crate::findings::{Findings, FirstBlocks};
use crate::inquiry::EpochQuery;
use crate::pace::Pace;

const ATTESTATIONS: &str = "/eth/v1/beacon/rewards/attestations/";
const SYNC: &str = "/eth/v1/beacon/rewards/sync_committee/";

/// A node that is asked first for rewards, alone or before another.
struct Lab {
    first: FakeNode,
    second: FakeNode,
    alone: BeaconNodes,
    both: BeaconNodes,
}

/// How many figures there are of each kind, for attestations, sync committee and blocks.
#[derive(Debug, Default, PartialEq, Eq)]
struct Outcome {
    unchecked: [usize; 3],
    /// Of those.
    wrong: [usize; 3],
    unknown: [usize; 3],
    reasons: BTreeSet<String>,
}

impl Lab {
    async fn new() -> Self {
        let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
        let (first, second) = (FakeNode::start().await, FakeNode::start().await);
        // Behind, so that duties need it least.
        first.on(PATH_SYNCING, changed(SYNCING, "head_slot", "1"));
        let (alone, both) = (connect(&[&first], 1).await, connect(&[&second, &first], 1).await);
        Self { first, second, alone, both }
    }

    async fn ask(&self, chain: &Arc<Chain>, first: Habits, second: Option<Habits>) -> Findings {
        self.ask_about(EPOCH, &FirstBlocks::default(), chain, first, second).await
    }

    async fn ask_about(
        &self,
        epoch: u64,
        first_blocks: &FirstBlocks,
        chain: &Arc<Chain>,
        first: Habits,
        second: Option<Habits>,
    ) -> Findings {
        serve(&self.first, chain, first);
        let beacon = second.map_or(&self.alone, |habits| {
            serve(&self.second, chain, habits);
            &self.both
        });
        let clock = Clock(AtomicU64::default());
        clock.set(33, 79);
        let index = |index: usize| ValidatorIndex(index.try_into().unwrap());
        let voters: Vec<_> = (0..chain.story.own).filter(|it| chain.attests(*it)).map(index).collect();
        let (own, pace) =
            (&(0..chain.story.own).map(index).collect(), &Pace::new(&clock, SLOT_MILLIS, 8, true));
        let proposers = &BTreeMap::new();
        let inquiry = EpochQuery {
            epoch: Epoch(epoch),
            slots_per_epoch: 8,
            voters: &voters,
            own,
            proposers,
            pace,
            first_blocks,
        };
        let findings = inquiry.findings(beacon, 0, None).await.unwrap();
        assert_eq!(findings.votes.len(), voters.len());
        findings
    }

    async fn outcome(&self, chain: &Arc<Chain>, first: Habits, second: Option<Habits>) -> Outcome {
        judge(chain, &self.ask(chain, first, second).await)
    }
}

/// Panics if a figure that is called known is not what the chain paid.
fn judge(chain: &Chain, Findings { votes, blocks, .. }: &Findings) -> Outcome {
    let mut outcome = Outcome::default();
    let mut note = |part: usize, of: usize, figure: Figure<i64>, paid: i64| match figure {
        Figure::Known(gwei) => assert_eq!(gwei, paid, "part {part} of validator {of}"),
        Figure::Unchecked(gwei) => {
            outcome.unchecked[part] += 1;
            outcome.wrong[part] += usize::from(gwei != paid);
        }
        Figure::Unknown(why) | Figure::Contradicted(why) => {
            outcome.unknown[part] += 1;
            outcome.reasons.insert(why);
        }
    };
    for (index, vote) in votes {
        let (index, earned) = (usize::try_from(index.get()).unwrap(), vote.value().map_or(0, |it| it.earned));
        note(0, index, vote.with(earned), chain.attestation(EPOCH, index).iter().sum());
    }
    for index in 0..chain.story.own {
        let figure = match blocks.sync.get(&ValidatorIndex(index.try_into().unwrap())) {
            Some(it) => it.with(it.as_ref().map_or(0, |it| it.by_slot.values().sum())),
            None => blocks.not_in_sync.with(0),
        };
        note(1, index, figure, chain.synced(index).values().sum());
    }
    let ours: Vec<_> =
        chain.blocks.range(EPOCH * 8..EPOCH * 8 + 8).filter(|it| it.1.proposer < chain.story.own).collect();
    assert_eq!(blocks.proposed.len(), ours.len());
    for (found, (_, block)) in blocks.proposed.iter().zip(ours) {
        note(2, block.proposer, found.reward.clone(), block.reward);
    }
    outcome
}

/// Ours propose in the first slots of the epoch and of the one that pays its attestations, and later in the
/// epoch.
fn busy(story: &Story) -> Arc<Chain> {
    let own = story.own;
    let chains = (0..).map(|seed| Chain::new(Story { seed, ..story.clone() }));
    let is_busy = |chain: &Chain| {
        let first = |from| chain.blocks.range(from..).next().unwrap().1.proposer;
        first(64) < own && first(80) < own && first(68) < own && first(68) != first(64)
    };
    Arc::new(chains.take(999).find(is_busy).unwrap())
}

fn eventful() -> Story {
    Story { own: 40, events: true, ..Story::default() }
}

fn lying(lies: [Lie; 3]) -> Habits {
    Habits { lies, ..Habits::default() }
}

fn lacking(parts: &[&'static str]) -> Habits {
    Habits { lacks: parts.to_vec(), ..Habits::default() }
}

fn any_lie() -> impl Strategy<Value = Lie> {
    let gwei = || prop_oneof![-4_i64..=4, -20_000_i64..20_000, Just(1_000_000_000_i64)];
    let plain = vec![Lie::None, Lie::Zeros, Lie::Signs, Lie::Stale, Lie::Twice, Lie::Shifted, Lie::LastSeat];
    prop_oneof![
        6 => prop::sample::select(plain),
        1 => prop::sample::select(vec![400_u16, 404, 500, 501]).prop_map(Lie::Refuses),
        1 => prop::sample::select(vec![2_i64, 1_000]).prop_map(Lie::Times),
        2 => gwei().prop_map(Lie::Plus),
        2 => (0_usize..3, gwei()).prop_map(|(rest, gwei)| Lie::SomePlus(rest, gwei)),
        1 => (0_usize..3).prop_map(Lie::Omits),
    ]
}

#[test]
fn whatever_one_node_says_of_rewards_nothing_known_differs_from_the_balances() {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let lab = runtime.block_on(Lab::new());
    lab.first.forget();
    lab.second.forget();
    let story =
        (any::<u64>(), 6_usize..24, prop::collection::btree_set(58_u64..82, 0..6), any::<[bool; 3]>());
    let story = story.prop_map(|(seed, own, empty, [is_leak, is_gloas, events])| Story {
        seed,
        own,
        empty,
        is_leak,
        is_gloas,
        events,
        is_outage: false,
    });
    // Without the committee or the blocks, the answers about the sync committee count.
    let lacks = prop::sample::select(vec![
        vec![],
        vec![],
        vec!["sync_committees"],
        vec!["v2/beacon/blocks", "blinded"],
    ]);
    let cases = (story, [any_lie(), any_lie(), any_lie()], lacks, any::<[bool; 3]>());
    let config = Config {
        rng_seed: RngSeed::Fixed(1),
        failure_persistence: None,
        max_shrink_iters: 64,
        ..Config::default()
    };
    let config = Config {
        cases: if std::env::var_os("PROPTEST_CASES").is_some() { config.cases } else { 96 },
        ..config
    };
    let result = TestRunner::new(config).run(
        &cases,
        |(story, lies, lacks, [row_for_each_seat, is_sloppy, is_alone])| {
            let (chain, honest) = (Arc::new(Chain::new(story)), lacking(&lacks));
            let liar = Habits { lies, row_for_each_seat, is_sloppy, ..honest.clone() };
            let outcome = runtime.block_on(lab.outcome(&chain, liar, (!is_alone).then_some(honest)));
            // Where a route is lacking, the other node can be at odds with its balances too.
            let names = |why: &String| {
                why.contains(&lab.first.url) || (!lacks.is_empty() && why.contains(&lab.second.url))
            };
            prop_assert!(outcome.reasons.iter().all(names), "{outcome:?}");
            if !is_alone && lacks.is_empty() {
                prop_assert_eq!(outcome.unknown, [0; 3], "the other node makes up for it: {:?}", outcome);
            }
            Ok(())
        },
    );
    result.unwrap();
}

#[tokio::test]
async fn only_the_balances_find_out_a_lie_that_the_protocol_could_pay() {
    let (lab, chain) = (Lab::new().await, busy(&Story { own: 40, ..Story::default() }));
    let lies = [Lie::Stale, Lie::Signs, Lie::Plus(1)];
    let blind = lab.outcome(&chain, Habits { lies, ..lacking(&["validator_balances"]) }, None).await;
    assert!(blind.wrong.iter().all(|count| *count > 0), "{blind:?}");
    let seeing = lab.outcome(&chain, Habits { lies, ..lacking(&["sync_committees"]) }, None).await;
    assert!(seeing.unknown.iter().all(|count| *count > 0), "{seeing:?}");
    assert!(seeing.reasons.iter().any(|why| why.starts_with("balance mismatch")), "{seeing:?}");
}

#[tokio::test]
async fn balances_that_stand_still_confirm_nothing_also_in_a_leak() {
    let lab = Lab::new().await;
    for is_leak in [false, true] {
        let chain = busy(&Story { own: 40, is_leak, ..Story::default() });
        for lacks in [&[][..], &["rewards/attestations"], &["rewards/"]] {
            let outcome = lab.outcome(&chain, Habits { head_balances: true, ..lacking(lacks) }, None).await;
            assert_eq!(outcome.unchecked[0] + outcome.unknown[0], 40, "{lacks:?}: {outcome:?}");
        }
    }
}

#[tokio::test]
async fn without_balances_what_no_chain_pays_is_still_unknown() {
    let (lab, chain) = (Lab::new().await, busy(&Story { own: 40, ..Story::default() }));
    let blind = |lie| Habits { lies: [lie; 3], ..lacking(&["validator_balances"]) };
    let honest = lab.outcome(&chain, blind(Lie::None), None).await;
    assert_eq!((honest.unchecked[0], honest.wrong, honest.unknown), (40, [0; 3], [0; 3]));
    for lie in [Lie::Zeros, Lie::Times(1_000)] {
        let outcome = lab.outcome(&chain, blind(lie), None).await;
        assert_eq!((outcome.wrong, outcome.unknown[0]), ([0; 3], 40), "{lie:?}");
    }
}

#[tokio::test]
async fn all_is_known_with_the_habits_of_clients_in_every_kind_of_epoch() {
    let lab = Lab::new().await;
    let empty = BTreeSet::from([63, 64, 71, 79, 80]);
    for story in [
        eventful(),
        Story { empty: empty.clone(), ..eventful() },
        Story { is_leak: true, ..eventful() },
        Story { is_gloas: true, empty, ..eventful() },
    ] {
        let chain = busy(&story);
        for habits in [
            Habits::default(),
            Habits { is_sloppy: true, row_for_each_seat: true, no_state_roots: true, ..Habits::default() },
            Habits { no_post: true, limit: Some(10), ..Habits::default() },
            lacking(&["rewards/sync_committee", "blinded"]),
        ] {
            let outcome = lab.outcome(&chain, habits.clone(), None).await;
            assert_eq!(outcome, Outcome::default(), "{:?} {habits:?}", chain.story);
        }
    }
}

#[tokio::test]
async fn a_missing_route_spoils_no_other_part() {
    let (lab, chain) = (Lab::new().await, busy(&Story { own: 40, ..Story::default() }));
    for status in [404, 500, 501] {
        let refusing = |route: usize| {
            lying(std::array::from_fn(|at| if at == route { Lie::Refuses(status) } else { Lie::None }))
        };
        let no_votes = lab.outcome(&chain, refusing(0), None).await;
        assert!(no_votes.unknown[0] <= 1, "the first block's proposer at most: {no_votes:?}");
        assert_eq!(no_votes.unknown[1..], [0; 2]);
        assert_eq!(lab.outcome(&chain, refusing(1), None).await, Outcome::default());
        let findings = lab.ask(&chain, refusing(2), None).await;
        assert_eq!(judge(&chain, &findings).unknown[..2], [0; 2]);
        assert!(findings.has_gaps() && findings.blocks.proposed[0].reward.is_unknown());
        assert!(
            findings.blocks.proposed.iter().any(|it| matches!(it.reward, Figure::Known(_))),
            "from its balance"
        );

        let later =
            lab.ask(&chain, lacking(&["rewards/attestations", "pending_", "sync_committee"]), None).await;
        let again = lab.ask(&chain, Habits::default(), None).await;
        assert!(later.has_gaps());
        assert_eq!(judge(&chain, &later.merged_with(&again)), Outcome::default());
    }
    let chain = busy(&eventful());
    let outcome = lab.outcome(&chain, lacking(&["rewards/attestations"]), None).await;
    assert!(outcome.unknown[0] <= 2, "that proposer, and who may have had one deposit or two: {outcome:?}");
}

#[tokio::test]
async fn an_epoch_s_first_block_is_asked_for_only_while_it_is_fresh() {
    let (lab, chain) = (Lab::new().await, busy(&Story { own: 40, ..Story::default() }));
    for (lie, is_kept) in [(Lie::Plus(7), false), (Lie::None, true)] {
        let first_blocks = FirstBlocks::default();
        lab.ask_about(EPOCH - 2, &first_blocks, &chain, lying([Lie::None, Lie::None, lie]), None).await;
        let refusing = lying([Lie::None, Lie::None, Lie::Refuses(500)]);
        let findings = lab.ask_about(EPOCH, &first_blocks, &chain, refusing, None).await;
        let known = findings.blocks.proposed[0].reward.known().copied();
        assert_eq!(known, is_kept.then_some(chain.blocks[&64].reward));
    }
}

#[tokio::test]
async fn validators_above_32_eth_get_an_ideal_in_an_outage_of_all() {
    let (lab, chain) =
        (Lab::new().await, Arc::new(Chain::new(Story { own: 50, is_outage: true, ..Story::default() })));
    for lacks in [&[][..], &["validator_balances"], &["rewards/attestations"]] {
        for (index, vote) in lab.ask(&chain, lacking(lacks), None).await.votes {
            let ether = chain.ether[usize::try_from(index.get()).unwrap()];
            let off = vote.value().unwrap().ideal.unwrap() - chain.ideal(EPOCH, ether).iter().sum::<i64>();
            assert!(off.abs() <= 3 * (ether / 32 + 1), "{lacks:?}: {off} gwei off at {ether} ETH");
        }
    }
}

#[tokio::test]
async fn the_rewards_of_130_000_validators_take_a_short_list_and_the_balances_of_another_node() {
    let (lab, chain) = (Lab::new().await, Arc::new(Chain::new(Story { own: 130_000, ..eventful() })));
    assert_eq!(lab.outcome(&chain, Habits::default(), Some(Habits::default())).await, Outcome::default());
    let lists: Vec<_> = lab.first.seen(ATTESTATIONS).iter().map(|seen| named(seen).len()).collect();
    assert!(lists.len() <= 3 && lists.iter().all(|length| *length <= 36), "{lists:?}");
    assert!(lab.first.seen(SYNC).is_empty() && lab.second.seen("/eth/v1/beacon/rewards/").is_empty());
    let balances = |node: &FakeNode| {
        let seen =
            node.seen("/eth/v1/beacon/states/").into_iter().filter(|seen| seen.path.ends_with("balances"));
        seen.filter(|seen| named(seen).len() > 1_000).count()
    };
    assert_eq!([&lab.first, &lab.second].map(balances), [0, 4 * 8]);
}
