//! The node's accounts of clusters and operators.

use std::sync::atomic::Ordering;

use daemon::tasks::accounting::{Accounting, Membership};

use super::*;

#[tokio::test(flavor = "multi_thread")]
async fn funds_follow_a_cluster_that_changes_and_what_cannot_be_read_holds_nothing_up() {
    let mut world = World::with_operators(4).await;
    let faults = world.behind_a_faulty_client();
    let register = async |number: u8| {
        let (keystore, shares) = (format!("key-{number}"), format!("shares-{number}"));
        world.keystore(&keystore, number);
        world.split(&[&keystore], &[1, 2, 3, 4], &shares).await.unwrap();
        world.register(&shares).await.unwrap();
        world.registry().await.block_number().await.unwrap()
    };
    let (client, rules) =
        (world.registry().await, common::networks::from_file(&world.path("network.toml")).unwrap());
    let (real, unknown) = ((account(1), vec![1, 2, 3, 4]), (Address::ZERO, vec![1, 2, 3, 4]));
    let accounts = Accounting::default();
    let read_at = || accounts.cluster(&real).funds.map(|(block, _)| block);

    let first = register(1).await;
    let clusters = [&real, &unknown].map(|key| (key.clone(), Membership::default()));
    accounts.keep(clusters.into(), [1, 99].map(OperatorId).into_iter());
    assert!(!accounts.read(&client, &rules, 1).await.unwrap(), "another client is to be tried");
    assert_eq!(read_at(), Some(first));
    assert!(accounts.cluster(&unknown).problem.is_some() && accounts.terms(OperatorId(1)).is_some());

    let second = register(2).await;
    for (round, omitted, expected) in [(100, second, first), (200, 0, second)] {
        faults.omitted.store(u32::try_from(omitted).unwrap(), Ordering::SeqCst);
        for round in round..round + 2 {
            accounts.read(&client, &rules, round).await.unwrap();
        }
        assert_eq!((read_at(), accounts.cluster(&real).problem.is_some()), (Some(expected), omitted > 0));
    }
}
