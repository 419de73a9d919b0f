//! Which chain are the nodes on, and what happens when it is not ours.

use crate::support::*;
use beacon::{BeaconNodes, ChainError, ConnectError, Expectations, Score, Settings, SettingsError};
use std::time::Duration;
use tokio::time::timeout;
use types::{Epoch, PresetName, Root};

const OTHER_ROOT: &str = "0x4b363db94e286120d76eb905340fdd4e54bfe9f06bf33ff6cf5ad27f511bfe95";

fn expected() -> Expectations {
    Expectations {
        preset: Some(PresetName::Minimal),
        seconds_per_slot: Some(3),
        chain_id: Some(5),
        genesis_validators_root: Some(
            "0x3e8bd71d9925794b4f5e8623e15094ea6edc0fd206e3551e13dd2d10e08fbaba".parse().unwrap(),
        ),
    }
}

async fn refusal(nodes: &[&FakeNode], expected: Expectations) -> ChainError {
    match BeaconNodes::connect(&settings(nodes), expected).await {
        Err(ConnectError::Chain(error)) => error,
        other => panic!("{other:?}"),
    }
}

#[tokio::test]
async fn a_node_of_the_expected_chain_gives_its_chain() {
    let node = FakeNode::start().await;
    let (nodes, chain) = BeaconNodes::connect(&settings(&[&node]), expected()).await.unwrap();
    assert_eq!(chain.preset, PresetName::Minimal);
    assert_eq!(chain.genesis.genesis_time, 1_795_158_883);
    let status = nodes.status();
    assert!(status.is_ready());
    assert_eq!(status.nodes[0].version.as_deref(), Some("Lodestar/1.44.0"));
}

#[tokio::test]
async fn another_genesis_preset_or_slot_length_says_what_to_do() {
    let node = FakeNode::start().await;
    node.on(PATH_GENESIS, changed(GENESIS, "genesis_validators_root", OTHER_ROOT));
    let error = refusal(&[&node], expected()).await;
    assert!(matches!(error, ChainError::AnotherGenesis { .. }));
    assert!(error.to_string().contains("use another data_dir"), "{error}");

    node.on(PATH_SPEC, changed(SPEC, "DEPOSIT_CHAIN_ID", "1"));
    let error = refusal(&[&node], expected()).await;
    assert!(matches!(error, ChainError::AnotherExecutionChain { found: 1, expected: 5, .. }));

    let other = Expectations { preset: Some(PresetName::Mainnet), ..expected() };
    let error = refusal(&[&node], other).await;
    assert!(matches!(
        error,
        ChainError::AnotherPreset { found: PresetName::Minimal, expected: PresetName::Mainnet, .. }
    ));

    node.on(PATH_SPEC, changed(SPEC, "SECONDS_PER_SLOT", "12"));
    let error = refusal(&[&node], expected()).await;
    assert!(matches!(error, ChainError::AnotherSlotLength { found: 12, expected: 3, .. }));
    assert!(error.to_string().contains("seconds_per_slot"), "{error}");
}

#[tokio::test]
async fn two_nodes_of_different_chains_are_an_operators_decision() {
    let (a, b) = (FakeNode::start().await, FakeNode::start().await);
    b.on(PATH_GENESIS, changed(GENESIS, "genesis_validators_root", OTHER_ROOT));
    let error = refusal(&[&a, &b], ANYTHING).await;
    let ChainError::NodesDisagree { what, .. } = &error else { panic!("{error}") };
    assert_eq!(*what, "the genesis validators root");
}

#[tokio::test]
async fn with_a_stored_root_the_wrong_node_is_left_out_and_shown() {
    let (right, wrong) = (FakeNode::start().await, FakeNode::start().await);
    wrong.on(PATH_GENESIS, changed(GENESIS, "genesis_validators_root", OTHER_ROOT));
    let ahead = SYNCING;
    wrong.on(PATH_SYNCING, changed(ahead, "head_slot", "90000"));
    let (nodes, chain) = BeaconNodes::connect(&settings(&[&wrong, &right]), expected()).await.unwrap();
    assert_eq!(Some(chain.genesis.genesis_validators_root), expected().genesis_validators_root);
    let status = nodes.status();
    assert!(status.is_ready());
    assert_eq!(status.nodes[1].name.as_str(), wrong.url);
    assert!(status.nodes[1].not_ready_because.as_ref().unwrap().contains("a different genesis"));
    nodes.finality().await.unwrap();
    assert!(wrong.seen(PATH_FINALITY).is_empty(), "a node of another chain is never asked");
    let score = status.nodes[0].score.unwrap();
    assert!(score < Score(1_000_000), "nor is its head, which is far ahead, a measure: {score}");
    assert_eq!(status.nodes[1].score, None);
}

#[tokio::test]
async fn nodes_that_differ_about_a_fork_are_told_and_keep_their_chain() {
    let (a, b) = (FakeNode::start().await, FakeNode::start().await);
    b.on(PATH_SPEC, changed(SPEC, "FULU_FORK_EPOCH", "7"));
    let (nodes, _) = BeaconNodes::connect(&settings(&[&a, &b]), ANYTHING).await.unwrap();
    assert!(nodes.status().nodes.iter().all(|node| node.score.is_some()), "both are on our chain");
    let notices = nodes.fork_notices();
    let [notice] = notices.as_slice() else { panic!("{notices:?}") };
    let text = notice.to_string();
    assert!(text.contains(&format!("{}: epoch 7 with version", b.url)), "{text}");
    assert!(notice.forbids(Epoch(0)) && notice.is_urgent(), "the fork has begun");
}

#[tokio::test]
async fn a_node_that_is_upgraded_while_this_one_runs_tells_of_its_forks() {
    let node = FakeNode::start().await;
    let mut settings = settings(&[&node]);
    settings.budgets.reverify = std::time::Duration::ZERO;
    settings.budgets.probe = std::time::Duration::from_millis(10);
    let (nodes, _) = BeaconNodes::connect(&settings, ANYTHING).await.unwrap();
    assert_eq!(nodes.fork_notices(), []);
    node.on(PATH_SPEC, changed(SPEC, "HEZE_FORK_EPOCH", "90000000"));
    let asked = node.seen(PATH_SPEC).len();
    // What the first of these was answered is known when the second is asked.
    node.wait_for(PATH_SPEC, asked + 2).await;
    let notices = nodes.fork_notices();
    assert_eq!((notices.len(), notices[0].fork.as_str()), (1, "heze"));
    assert!(!notices[0].is_urgent());
    nodes.finality().await.unwrap();
}

#[tokio::test]
async fn a_node_that_is_down_is_waited_for() {
    let (port, url) = silent_port();
    let nodes = BeaconNodes::start(&settings_of(vec![url]), ANYTHING).unwrap();
    let error = nodes.finality().await.unwrap_err();
    assert!(error.to_string().contains("no beacon node is usable"), "{error}");
    let node = FakeNode::serve(port.listen(16).unwrap());
    let chain = nodes.chain().await.unwrap();
    assert_ne!(chain.genesis.genesis_validators_root, Root::ZERO);
    nodes.finality().await.unwrap();
    assert_eq!(node.seen(PATH_FINALITY).len(), 1);
}

#[tokio::test]
async fn a_node_that_is_down_is_waited_for_beside_one_of_another_chain() {
    let (right, wrong) = (FakeNode::start().await, FakeNode::start().await);
    wrong.on(PATH_SPEC, changed(SPEC, "DEPOSIT_CHAIN_ID", "1"));
    right.on(PATH_GENESIS, Answer::Json(503, "{}".into()));
    let recovers = async {
        wrong.wait_for(PATH_SYNCING, 1).await;
        right.wait_for(PATH_GENESIS, right.seen(PATH_GENESIS).len() + 3).await;
        right.on(PATH_GENESIS, Answer::Json(200, GENESIS.into()));
        std::future::pending::<()>().await;
    };
    let settings = settings(&[&right, &wrong]);
    let (_, chain) = tokio::select! {
        connected = BeaconNodes::connect(&settings, expected()) => connected.unwrap(),
        () = recovers => panic!("it never ends"),
    };
    assert_eq!(chain.deposit_chain_id, Some(5));
}

#[tokio::test]
async fn the_wait_ends_once_every_node_is_known_to_be_on_another_chain() {
    let (late, wrong) = (FakeNode::start().await, FakeNode::start().await);
    late.then(PATH_GENESIS, [Answer::Json(503, "{}".into()), Answer::Json(200, GENESIS.into())]);
    let error = refusal(&[&late, &wrong], Expectations { chain_id: Some(1), ..expected() }).await;
    assert!(matches!(error, ChainError::AnotherExecutionChain { found: 5, expected: 1, .. }));
}

#[tokio::test]
async fn a_command_hears_of_another_chain_though_a_node_is_down() {
    let (wrong, (_port, down)) = (FakeNode::start().await, silent_port());
    wrong.on(PATH_SPEC, changed(SPEC, "DEPOSIT_CHAIN_ID", "1"));
    let nodes = BeaconNodes::start(&settings_of(vec![down, wrong.url.clone()]), expected()).unwrap();
    assert!(matches!(nodes.chain().await, Err(ChainError::AnotherExecutionChain { .. })));
}

#[tokio::test]
async fn a_node_that_changes_its_chain_while_running_is_left_out() {
    let node = FakeNode::start().await;
    let mut settings = settings(&[&node]);
    settings.budgets.reverify = std::time::Duration::ZERO;
    settings.budgets.probe = std::time::Duration::from_millis(10);
    let (nodes, _) = BeaconNodes::connect(&settings, ANYTHING).await.unwrap();
    node.on(PATH_GENESIS, changed(GENESIS, "genesis_time", "1"));
    let asked = node.seen(PATH_GENESIS).len();
    // The verdict on the first of these is there when the second is asked.
    node.wait_for(PATH_GENESIS, asked + 2).await;
    let error = nodes.finality().await.unwrap_err().to_string();
    assert!(error.contains("the genesis time was 1795158883 and is now 1."), "{error}");
}

#[tokio::test]
async fn a_syncing_node_is_connected_to_and_not_ready() {
    let node = FakeNode::start().await;
    let syncing = r#"{"data":{"head_slot":"5","sync_distance":"90","is_syncing":true,"is_optimistic":false,"el_offline":false}}"#;
    node.on(PATH_SYNCING, Answer::Json(200, syncing.into()));
    let (nodes, _) = BeaconNodes::connect(&settings(&[&node]), ANYTHING).await.unwrap();
    let status = nodes.status();
    assert!(!status.is_ready());
    assert_eq!(status.nodes[0].not_ready_because.as_deref(), Some("syncing: head slot 5, 90 slots behind"));
    assert_eq!(status.nodes[0].syncing, Some(true));
}

#[tokio::test]
async fn a_spec_that_cannot_be_read_is_retried_and_named() {
    let node = FakeNode::start().await;
    node.then(PATH_SPEC, [changed(SPEC, "PRESET_BASE", "gnosis"), Answer::Json(200, SPEC.into())]);
    let (_, chain) = BeaconNodes::connect(&settings(&[&node]), ANYTHING).await.unwrap();
    assert_eq!(chain.preset, PresetName::Minimal);
    assert_eq!(node.seen(PATH_SPEC).len(), 2);
}

#[tokio::test]
async fn addresses_are_checked_and_never_repeated() {
    let start = |urls: &[&str]| {
        let urls = urls.iter().map(|url| (*url).to_owned()).collect();
        BeaconNodes::start(&settings_of(urls), ANYTHING).unwrap_err()
    };
    assert!(matches!(start(&[]), SettingsError::NoUrls));
    let error = start(&["http://127.0.0.1:1", "ftp://user:secret@host"]);
    assert!(matches!(error, SettingsError::BadUrl { position: 1, .. }));
    assert!(!error.to_string().contains("secret"));
    assert!(matches!(start(&["127.0.0.1:5052"]), SettingsError::BadUrl { position: 0, .. }));
    assert!(matches!(start(&["http://h:1"; 17]), SettingsError::TooManyUrls { given: 17, .. }));
}

#[tokio::test]
async fn a_node_that_refuses_says_why_and_what_to_do() {
    for (status, remedy) in [
        (401, "it requires a login"),
        (404, "there is no Beacon API at this URL"),
        (405, "it may be an execution client"),
        (501, "it may be an execution client"),
    ] {
        let node = FakeNode::start().await;
        node.on(PATH_GENESIS, Answer::Json(status, "{}".into()));
        let nodes = BeaconNodes::start(&settings(&[&node]), ANYTHING).unwrap();
        assert!(timeout(Duration::from_secs(1), nodes.chain()).await.is_err());
        let why = nodes.status().nodes[0].not_ready_because.clone().unwrap();
        assert!(why.contains(&status.to_string()) && why.contains(remedy), "{why}");
    }
    let node = FakeNode::start().await;
    node.on(PATH_GENESIS, Answer::Json(200, "Nethermind JSON RPC".into()));
    let nodes = BeaconNodes::start(&settings(&[&node]), ANYTHING).unwrap();
    assert!(timeout(Duration::from_secs(1), nodes.chain()).await.is_err());
    let why = nodes.status().nodes[0].not_ready_because.clone().unwrap();
    assert!(why.contains("this may not be a beacon node"), "{why}");
}

#[tokio::test]
async fn a_node_that_is_named_twice_counts_once() {
    let (_port, url) = silent_port();
    let urls = [url.clone(), url.replace("127.0.0.1", "localhost"), format!("{url}/eth/v1/")];
    let settings = |agreement| Settings { agreement, ..settings_of(urls.to_vec()) };
    assert!(matches!(
        BeaconNodes::start(&settings(2), ANYTHING).unwrap_err(),
        SettingsError::Agreement { needed: 2, nodes: 1 }
    ));
    assert_eq!(BeaconNodes::start(&settings(1), ANYTHING).unwrap().status().nodes.len(), 1);
}

#[tokio::test]
async fn a_refused_replacement_does_not_end_the_wait_for_the_chain() {
    let ((_held, silent), other) = (silent_port(), FakeNode::start().await);
    let expected = beacon::Expectations { seconds_per_slot: Some(99), ..ANYTHING };
    let nodes = BeaconNodes::start(&settings_of(vec![silent]), expected).unwrap();
    let refused = nodes.try_others(&settings(&[&other]), std::time::Duration::from_secs(60)).await;
    assert!(matches!(refused, Err(beacon::ReplaceError::Chain(_))));
    assert!(futures::FutureExt::now_or_never(nodes.chain()).is_none());
}

#[tokio::test]
async fn a_replacement_is_identified_once_on_trial_and_once_for_use() {
    let ((_held, silent), other) = (silent_port(), FakeNode::start().await);
    let mut settings = settings(&[&other]);
    settings.budgets.reverify = Duration::from_secs(3600);
    let first = Settings { budgets: settings.budgets.clone(), ..settings_of(vec![silent]) };
    let nodes = BeaconNodes::start(&first, ANYTHING).unwrap();
    nodes.try_others(&settings, Duration::from_secs(60)).await.unwrap();
    assert_eq!(other.seen(PATH_GENESIS).len(), 2);
}

#[tokio::test]
async fn spare_connections_are_kept_open_by_every_second_probe() {
    let node = FakeNode::start().await;
    let _nodes = probed(&[&node], 1).await;
    node.wait_for(PATH_SYNCING, 41).await;
    let (versions, probes) = (node.seen(PATH_VERSION).len(), node.seen(PATH_SYNCING).len());
    // Four at a time; the clock is sampled by the same question.
    assert!((80..probes * 3).contains(&versions), "{versions} in {probes} probes");
}
