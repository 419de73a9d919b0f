//! `capstan rewards` and `/metrics` against the API of a node in epoch 602.

use std::sync::Arc;

use api::{
    Amounts, ClusterRewards, EpochRewards, NodeView, Payloads, Rewards, RewardsQuery, Server, Status, Sums,
    Validator, ViewError,
};
use journal::DutyRecord;
use tokio::runtime::Runtime;
use types::{Address, Epoch, Slot};

use crate::support::Place;

/// Every epoch loses 13 gwei and two payloads, one of them of 70 gwei; but 599 is unknown for a stranger's reason.
struct Node {
    newest: Sums,
}

fn sums() -> Sums {
    let (lost_by_cause, lost_by_operator) = ([("not_decided".to_owned(), 13)].into(), [(4, 9)].into());
    Sums::of_one(Some(Amounts {
        earned: -3,
        attestations: -3,
        ideal: 10,
        lost_by_cause,
        lost_by_operator,
        missed_payloads_by_cause: [("not_decided".to_owned(), Payloads { gwei: Some(70), unknown: 1 })]
            .into(),
        missed_payloads_by_operator: [(4, Payloads::of_one(None))].into(),
        ..Amounts::default()
    }))
}

impl NodeView for Node {
    async fn status(&self) -> Status {
        Status { slot: 602 * 8, slots_per_epoch: 8, ..Status::default() }
    }

    fn validators(&self) -> Vec<Validator> {
        Vec::new()
    }

    fn duties(&self, _: Slot) -> Result<Vec<DutyRecord>, ViewError> {
        Ok(Vec::new())
    }

    fn rewards(&self, epoch: Epoch, query: &RewardsQuery) -> Rewards {
        if epoch == Epoch(599) || !query.admits_cluster(Address::ZERO, &[1, 4]) {
            return Rewards::unknown(epoch, 0, "=cmd|\"a\";=1\n\u{1b}[2J".to_owned());
        }
        Rewards {
            total: sums(),
            epochs: vec![EpochRewards {
                epoch: epoch.get(),
                is_final: true,
                sums: Some(sums()),
                ..EpochRewards::default()
            }],
            clusters: vec![ClusterRewards { owner: "0xab".to_owned(), operators: vec![1, 4], sums: sums() }],
            ..Rewards::default()
        }
    }

    fn newest_rewards(&self) -> Option<(Epoch, Sums)> {
        Some((Epoch(600), self.newest.clone()))
    }
}

fn start(newest: Sums) -> (Runtime, String) {
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
    let server = runtime.block_on(Server::bind("127.0.0.1:0".parse().unwrap())).unwrap();
    let url = format!("http://{}", server.address());
    runtime.spawn(server.serve(Arc::new(Node { newest }), std::future::pending()));
    (runtime, url)
}

fn run(url: &str, words: &str) -> (i32, String) {
    let ended =
        Place::new().run(&format!("rewards --api-url {url} {words}").split_whitespace().collect::<Vec<_>>());
    (ended.code, ended.stdout)
}

#[test]
fn a_long_time_is_asked_for_in_parts_and_unknown_epochs_are_in_no_sum() {
    let (_runtime, url) = start(sums());
    let all: Rewards = serde_json::from_str(&run(&url, "--from-epoch 0 --json").1).unwrap();
    assert!(all.epochs.iter().map(|one| one.epoch).eq(0..=600));
    assert_eq!((all.total.known, all.clusters[0].sums.gwei.as_ref().unwrap().earned), (600, -1_800));
    let (_, text) = run(&url, "--epochs 3");
    assert!(
        text.starts_with("epochs 598 to 600: earned -0.000000006 of 0.000000020 ETH, lost 0.000000026\n"),
        "{text}"
    );
    assert!(text.contains("1 of 3 epochs") && text.contains("not_decided  0.000000026"), "{text}");
    assert!(
        text.contains("would have paid 0.000000140 ETH") && text.contains("unknown payload value: 2"),
        "{text}"
    );
    assert!(run(&url, "--operator 7").1.contains("no rewards are known"));
    assert!(run(&url, "--from-epoch 601").1.contains("are not available yet"));
    assert_eq!([run(&url, "--owner 0x12").0, run(&url, "--csv --json").0], [1, 2]);
}

#[test]
fn a_spreadsheet_gets_numbers_named_unknowns_and_no_formula() {
    let (_runtime, url) = start(sums());
    let (_, text) = run(&url, "--epochs 2 --csv");
    let rows: Vec<_> = text.lines().map(|row| row.splitn(3, ',').last().unwrap()).collect();
    let known =
        "-0.000000003,0.000000010,0.000000013,-0.000000003,0.000000000,0.000000000,0.000000070,1,0,\"final\"";
    assert_eq!(rows[1..], [&format!("{}\"'=cmd|\"\"a\"\",=1  [2J\"", "unknown,".repeat(9)), known]);
    let (_, text) = run(&url, "--epochs 2 --csv --by operator");
    assert_eq!(
        text.lines().collect::<Vec<_>>(),
        [
            "operator,lost_eth,clusters_lost_eth,clusters_ideal_eth,missed_payloads_eth,unknown_payloads,unknown_validators,unknown_epochs",
            "1,0.000000000,0.000000013,0.000000010,0.000000000,0,0,1",
            "4,0.000000009,0.000000013,0.000000010,unknown,1,0,1",
        ]
    );
}

#[test]
fn no_file_of_an_unknown_epoch_is_empty() {
    let (_runtime, url) = start(sums());
    for by in ["cluster", "validator", "cause", "operator", "block"] {
        let (_, text) = run(&url, &format!("--from-epoch 599 --to-epoch 599 --csv --by {by}"));
        let [head, row] = text.lines().collect::<Vec<_>>()[..] else { panic!("{by}: {text}") };
        assert!(head.ends_with(",unknown_epochs") && row.starts_with("unknown,unknown,"), "{text}");
        assert!(row.ends_with(",1") && row.split(',').count() == head.split(',').count(), "{text}");
    }
}

#[test]
fn metrics_have_no_amounts_for_an_unknown_epoch() {
    let series = |newest| {
        let (runtime, url) = start(newest);
        let text =
            runtime.block_on(async { reqwest::get(format!("{url}/metrics")).await?.text().await }).unwrap();
        text.lines().filter_map(|line| line.strip_prefix("capstan_rewards_")).collect::<Vec<_>>().join(", ")
    };
    assert_eq!(series(Sums::of_one(None)), "epoch 600, known 0");
    let amounts = "earned_gwei -3, ideal_gwei 10, lost_gwei{cause=\"not_decided\"} 13, missed_payloads_gwei{cause=\"not_decided\"} 70, lost_by_operator_gwei{operator=\"4\"} 9";
    assert_eq!(series(sums()), format!("epoch 600, known 1, {amounts}"));
}
