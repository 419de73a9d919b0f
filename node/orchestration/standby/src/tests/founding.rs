use super::*;
use crate::MachineReport;
use crate::etcd::{delete_prefix, put};

#[tokio::test(flavor = "multi_thread")]
async fn a_group_begins_and_ends_with_a_complete_history() {
    let server = Server::start().await;
    let (group, unused) = (server.group(), temp_dir());
    assert!(matches!(found(&group, alone(&unused).slashing_db()).await, Err(StandbyError::Incomplete)));
    let second = server.node(unused);
    assert!(matches!(second.take_over(&server).await, Err(StandbyError::NoGroup)));

    let first = founder(&server).await;
    assert!(matches!(Vault::open(db(&first), chain()), Err(HistoryError::InGroup)));
    assert!(matches!(found(&group, &db(&first)).await, Err(StandbyError::Exists)));
    second.take_over(&server).await.unwrap();
    assert!(vote(&second.vault, (0, 1), 2).is_err() && vote(&second.vault, (1, 2), 2).is_ok());

    let lease = group.etcd.grant(LONG).await.unwrap().0;
    group.report(&MachineReport::default(), lease).await.unwrap();
    assert!(matches!(dissolve(&group, &db(&first), true).await, Err(StandbyError::Running(_))));
    group.etcd.revoke(lease).await.unwrap();
    assert!(dissolve(&group, &db(&first), false).await.unwrap());
    assert_eq!(vote(&second.vault, (2, 3), 2), Err(SignRefusal::Fenced));
    let first = alone(&first);
    assert!(vote(&first, (1, 2), 1).is_err() && vote(&first, (2, 3), 1).is_ok());

    found(&group, first.slashing_db()).await.unwrap();
    assert!(second.take_over(&server).await.unwrap());
    assert!(vote(&second.vault, (2, 3), 2).is_err() && vote(&second.vault, (3, 4), 2).is_ok());
}

#[tokio::test(flavor = "multi_thread")]
async fn nothing_is_signed_over_an_etcd_that_has_lost_data() {
    let server = Server::start().await;
    let (group, node) = (server.group(), server.node(founder(&server).await));
    node.take_over(&server).await.unwrap();
    let earlier = serde_json::to_vec(&group.state().await.unwrap().head.unwrap().head).unwrap();
    vote(&node.vault, (1, 2), 1).unwrap();
    for loss in [put(&group.key("state/head"), &earlier, None), delete_prefix(&group.key(""))] {
        group.etcd.transact(&[], &[loss]).await.unwrap();
        assert_eq!(vote(&node.vault, (2, 3), 1), Err(SignRefusal::Fenced));
        assert!(matches!(node.take_over(&server).await, Err(StandbyError::Lost)));
        assert!(
            server.node(temp_dir()).take_over(&server).await.is_err(),
            "nor by a machine that has seen nothing"
        );
        assert!(matches!(dissolve(&group, node.vault.slashing_db(), false).await, Err(StandbyError::Lost)));
    }
    let dir = node.stop();
    assert!(matches!(found(&group, &db(&dir)).await, Err(StandbyError::Lost)));
    dissolve(&group, &db(&dir), true).await.unwrap();
    assert!(matches!(found(&group, &db(&dir)).await, Err(StandbyError::Incomplete)));
    assert!(alone(&dir).may_have_run_elsewhere().unwrap());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_machine_that_ran_alone_while_etcd_was_away_does_not_rejoin() {
    let server = Server::start().await;
    let (dir, line) = (founder(&server).await, Line::to(&server).await);
    line.set(Fault::LosesRequests);
    assert!(matches!(dissolve(&group(&[&line.url]), &db(&dir), false).await, Err(StandbyError::Etcd(_))));
    assert!(!dissolve(&group(&[&line.url]), &db(&dir), true).await.unwrap());
    assert!(speaks(&alone(&dir), 9));
    assert!(matches!(server.node(dir).take_over(&server).await, Err(StandbyError::SignedOutside(Slot(9)))));
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_machine_that_dissolved_the_group_leaves_it_after_a_lost_answer() {
    let server = Server::start().await;
    let line = Line::to(&server).await;
    line.set(Fault::LosesAnswersToWrites);
    let first = founder(&server).await;
    let repeats_at_another_member = group(&[&line.url, &server.url]);
    assert!(dissolve(&repeats_at_another_member, &db(&first), false).await.unwrap());

    found(&server.group(), &db(&first)).await.unwrap();
    let second = server.node(temp_dir());
    second.take_over(&server).await.unwrap();
    vote(&second.vault, (1, 2), 2).unwrap();
    assert!(matches!(dissolve(&group(&[&line.url]), &db(&first), false).await, Err(StandbyError::Etcd(_))));
    assert!(matches!(
        dissolve(&server.group(), second.vault.slashing_db(), false).await,
        Err(StandbyError::Lost)
    ));
    assert!(dissolve(&server.group(), &db(&first), false).await.unwrap());
    let first = alone(&first);
    assert!(vote(&first, (1, 2), 1).is_err() && vote(&first, (2, 3), 1).is_ok());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_machine_that_dissolves_the_group_keeps_a_source_floor_that_another_had_open() {
    let server = Server::start().await;
    let (first, second) = (founder(&server).await, server.node(temp_dir()));
    block_in_place(|| {
        second.vault.raise_all_watermarks(WatermarkFloor::at_current_slot(Epoch(20), Slot(640), None))
    })
    .unwrap();
    assert!(second.take_over_sharing(&server, true).await.unwrap());
    dissolve(&server.group(), &db(&first), false).await.unwrap();
    let first = alone_in(&first, 20);
    assert!(vote(&first, (3, 21), 1).is_err(), "it would surround a vote made in the pause");
    vote(&first, (19, 21), 1).unwrap();
}

#[test]
fn a_head_of_an_earlier_version_is_read() {
    let position = r#"{"group":1,"term":2,"sequence":3}"#;
    let rest = r#""writer":4,"slot":null,"is_alone":true,"cleared":null,"is_lost":false"#;
    let head = format!(r#"{{"position":{position},"chain":"{}",{rest}}}"#, Root::ZERO);
    assert_eq!(serde_json::from_str::<crate::group::Head>(&head).unwrap().resumed, None);
}
