use std::collections::BTreeSet;

use operator::{Lease as _, SlotClaim};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use vault::rules::{VoteEpochs, is_slashable_pair};

use super::*;

#[tokio::test(flavor = "multi_thread")]
async fn an_old_holder_is_refused_and_its_successor_knows_all_that_it_signed() {
    let server = Server::start().await;
    let (old, new) = (server.node(founder(&server).await), server.node(temp_dir()));
    for standby in [&old, &new] {
        assert_eq!(vote(&standby.vault, (1, 2), 1), Err(SignRefusal::Fenced));
    }
    let requests: [fn(&Vault, u64, u8) -> bool; 3] = [
        |vault, at, root| vote(vault, (1, at), root).is_ok(),
        |vault, at, root| propose(vault, at, root).is_ok(),
        |vault, at, _| speaks(vault, at),
    ];
    for is_granted in requests {
        assert!(old.take_over(&server).await.unwrap() && is_granted(&old.vault, 2, 1));
        assert!(new.take_over(&server).await.unwrap());
        assert!(old.member.status().is_active, "it has not heard of the takeover");
        assert!(!is_granted(&old.vault, 3, 1) && !old.member.status().is_active);
        assert!(!is_granted(&new.vault, 2, 2) && is_granted(&new.vault, 3, 2));
        assert!(old.take_over(&server).await.unwrap());
        assert!(!is_granted(&old.vault, 3, 1), "what the fence refused is not signed later as a repetition");
    }
    assert_eq!((old.member.status().fenced, old.vault.disabled_shares()), (4, vec![]));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lost_answer_costs_nothing_and_a_late_request_lowers_no_watermark() {
    let server = Server::start().await;
    let line = Line::to(&server).await;
    let old = Node::start(group(&[&line.url, &server.url]), founder(&server).await, LONG);
    old.take_over(&server).await.unwrap();
    vote(&old.vault, (1, 2), 1).unwrap();
    line.set(Fault::LosesAnswers);
    vote(&old.vault, (2, 3), 1).unwrap();
    line.replay().await;
    let new = server.node(temp_dir());
    new.take_over(&server).await.unwrap();
    assert!(matches!(vote(&new.vault, (2, 3), 2), Err(SignRefusal::Slashable(_))));
}

#[tokio::test(flavor = "multi_thread")]
async fn more_rows_than_a_transaction_or_a_page_holds_all_arrive() {
    let server = Server::start().await;
    let (old, mut follower, new) =
        (server.node(founder(&server).await), server.node(temp_dir()), server.node(temp_dir()));
    let all: Vec<_> =
        (0..=crate::etcd::PAGE).map(|_| (CommitteeId(rand::random()), RunnerRole::Aggregator)).collect();
    old.take_over(&server).await.unwrap();
    for (committees, slot) in [(&all[..], 5), (&all[7..9], 6)] {
        block_in_place(|| old.vault.begin_consensus(committees, Slot(slot))).unwrap();
        follower.replica.follow(&server.group().state().await.unwrap().head.unwrap()).await.unwrap();
    }
    new.take_over(&server).await.unwrap();
    let rows = |node: &Node| vault::group::replicated_rows(node.vault.slashing_db()).unwrap();
    assert!(rows(&old) == rows(&new) && rows(&old) == rows(&follower));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_slot_is_claimed_once_and_a_wrong_clock_does_not_stop_the_group() {
    let server = Server::start().await;
    let (old, new) = (server.node(founder(&server).await), server.node(temp_dir()));
    let claims = async |node: &Node, slot| {
        node.member.claim(SlotClaim { slot: Slot(slot), is_alone: true, cleared: None }).await
    };
    old.take_over(&server).await.unwrap();
    assert!(claims(&old, 10).await && !claims(&new, 11).await);
    new.take_over(&server).await.unwrap();
    assert!(!claims(&new, 10).await && !claims(&old, 11).await && claims(&new, 11).await);
    assert!(claims(&new, 1_000).await && claims(&new, 12).await);
}

/// `CAPSTAN_STANDBY_GRANTS` makes it longer.
#[tokio::test(flavor = "multi_thread")]
async fn no_order_of_takeovers_losses_and_crashes_grants_a_conflict() {
    let wanted = std::env::var("CAPSTAN_STANDBY_GRANTS").map_or(60, |count| count.parse().unwrap());
    let server = Server::start().await;
    let line = Line::to(&server).await;
    let start = |dir| Node::start(group(&[&line.url]), dir, Duration::from_millis(250));
    let mut nodes = Vec::from([founder(&server).await, temp_dir(), temp_dir()].map(start));
    let mut random = StdRng::seed_from_u64(1);
    let (mut votes, mut blocks, mut spoken) = (BTreeSet::new(), BTreeMap::new(), BTreeSet::new());
    for step in 0_u64.. {
        if votes.len() + blocks.len() + spoken.len() >= wanted {
            break;
        }
        assert!(step < 200 * wanted as u64, "hardly anything is granted");
        line.set(
            *[Fault::LosesRequests, Fault::LosesAnswers]
                .get(random.random_range(0..16))
                .unwrap_or(&Fault::None),
        );
        match random.random_range(0..16) {
            0 => {
                let dir = nodes.remove(random.random_range(0..3)).stop();
                nodes.push(start(dir));
            }
            1 | 2 => line.replay().await,
            _ => {}
        }
        // All at once, each by a clock of its own, while one may be taking over.
        let ask = |(root, node): (u8, &Node)| {
            let (vault, at) = (Arc::clone(&node.vault), 4 + step / 3 + random.random_range(0..2));
            let source = at - random.random_range(1..4);
            tokio::task::spawn_blocking(move || {
                (
                    root,
                    source,
                    at,
                    [
                        vote(&vault, (source, at), root).is_ok(),
                        propose(&vault, at, root).is_ok(),
                        speaks(&vault, at),
                    ],
                )
            })
        };
        let asked: Vec<_> = (0..).zip(&nodes).map(ask).collect();
        if let Some(node) = nodes.get(random.random_range(0..6)) {
            let _may_fail = node.take_over(&server).await;
        }
        for answer in asked {
            let (root, source, at, [has_voted, has_proposed, has_spoken]) = answer.await.unwrap();
            let vote = ((Epoch(source), Epoch(at)), root);
            if has_voted && votes.insert(vote) {
                assert!(
                    !votes.iter().any(|other| *other != vote
                        && is_slashable_pair(
                            VoteEpochs::new(other.0.0, other.0.1),
                            VoteEpochs::new(vote.0.0, vote.0.1)
                        )),
                    "{vote:?} at step {step}"
                );
            }
            assert!(!has_proposed || *blocks.entry(at).or_insert(root) == root, "two blocks at step {step}");
            assert!(!has_spoken || spoken.insert(at), "two voices at step {step}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_open_source_floor_holds_for_the_successor_and_a_closed_one_costs_it_no_vote() {
    let server = Server::start().await;
    let (first, second) = (server.node(founder(&server).await), server.node(temp_dir()));
    block_in_place(|| {
        first.vault.raise_all_watermarks(WatermarkFloor::at_current_slot(Epoch(20), Slot(640), None))
    })
    .unwrap();
    assert!(first.take_over_sharing(&server, true).await.unwrap());
    assert!(second.take_over(&server).await.unwrap());
    assert!(vote(&second.vault, (3, 21), 1).is_err(), "it would surround a vote made in the pause");
    block_in_place(|| second.vault.finalize_watermark_floors(None, Some(Epoch(3)))).unwrap();
    vote(&second.vault, (3, 21), 1).unwrap();

    let third = server.node(temp_dir());
    assert!(third.take_over(&server).await.unwrap());
    vote(&third.vault, (3, 22), 1).unwrap();
}
