//! `capstan rewards` and `/metrics` against the API of a node in epoch 602, and on a data directory.

use std::fs;
use std::sync::Arc;

use api::{
    Amounts, ClusterRewards, EpochRewards, NodeView, Payloads, Rewards, RewardsQuery, Server, Status, Sums,
    Validator, ViewError,
};
use journal::DutyRecord;
use rewards::{Books, Tally};
use serde_json::json;
use test_support::anvil::network_file;
use test_support::beacon_chain::{BeaconChain, Config, ETHER, credentials};
use test_support::http::background;
use tokio::runtime::Runtime;
use types::{Address, Epoch, PublicKeyBytes, Root, Slot};

use crate::history::signed;
use crate::support::Place;

/// Every epoch loses 13 gwei and two payloads, one of them of 70 gwei; but 599 is unknown for a stranger's
/// reason.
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
        if epoch == Epoch(599) || query.filter().operators.contains(&7) {
            return Rewards::unknown(epoch, 0, "=cmd|\"a\";=1\n\u{1b}[2J".to_owned());
        }
        Rewards {
            total: sums(),
            epochs: vec![EpochRewards {
                epoch: epoch.get(),
                is_final: true,
                is_finalized: true,
                sums: Some(sums()),
                ..EpochRewards::default()
            }],
            clusters: vec![ClusterRewards {
                owner: "0xab".to_owned(),
                operators: vec![1, 4],
                sums: sums(),
                retired_contract: false,
            }],
            ..Rewards::default()
        }
    }

    fn newest_rewards(&self) -> Option<(Epoch, Sums)> {
        Some((Epoch(600), self.newest.clone()))
    }
}

fn start(newest: Sums) -> (Runtime, String) {
    serve(Node { newest })
}

pub fn serve(node: impl NodeView) -> (Runtime, String) {
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
    let server = runtime.block_on(Server::bind("127.0.0.1:0".parse().unwrap())).unwrap();
    let url = format!("http://{}", server.address());
    runtime.spawn(server.serve(Arc::new(node), std::future::pending()));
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
        text.starts_with(
            "epochs 598 to 600: earned -0.000000006 of an estimated 0.000000020 ETH, lost about 0.000000026\n"
        ),
        "{text}"
    );
    assert!(text.contains("1 of 3 epochs") && text.contains("not_decided  0.000000026"), "{text}");
    assert!(
        text.contains("would have paid about 0.000000140 ETH") && text.contains("unknown payload value: 2"),
        "{text}"
    );
    assert!(run(&url, "--operator 7").1.contains("no rewards are known"));
    assert!(run(&url, "--from-epoch 601").1.contains("are not available yet"));
    assert_eq!([run(&url, "--owner 0x12").0, run(&url, "--csv --json").0], [1, 2]);
}

#[test]
fn every_table_fits_a_terminal_and_only_csv_has_what_is_zero_for_all() {
    let (_runtime, url) = start(sums());
    for by in ["epoch", "cluster", "validator", "cause", "operator", "block"] {
        let (code, text) = run(&url, &format!("--epochs 3 --by {by}"));
        let (_, table) = text.split_once("\n\n").unwrap();
        assert!(code == 0 && table.lines().all(|line| line.chars().count() <= 120), "{text}");
    }
    let (_, text) = run(&url, "--epochs 1 --by cluster");
    assert!(text.contains("attestations") && !text.contains("sync committee"), "{text}");
    assert!(run(&url, "--epochs 1 --by cluster --csv").1.contains("sync_committee_eth"));
}

#[test]
fn a_spreadsheet_gets_numbers_named_unknowns_and_no_formula() {
    let (_runtime, url) = start(sums());
    let (_, text) = run(&url, "--epochs 2 --csv");
    let rows: Vec<_> = text.lines().map(|row| row.splitn(3, ',').last().unwrap()).collect();
    let known = "-0.000000003,0.000000010,0.000000013,-0.000000003,0.000000000,0.000000000,0.000000070,1,0,\"final, but the payloads of some missed blocks are unknown\",0.000000000000000000,0,0,0,1,\"the payloads of some missed blocks are unknown\"";
    let unknown =
        format!("{}\"'=cmd|\"\"a\"\",=1  [2J\",{}1,unknown", "unknown,".repeat(9), "unknown,".repeat(4));
    assert_eq!(rows[1..], [&unknown, known]);
    let (_, text) = run(&url, "--epochs 2 --csv --by operator");
    assert_eq!(
        text.lines().collect::<Vec<_>>(),
        [
            "operator,lost_eth,clusters_lost_eth,clusters_ideal_eth,missed_payloads_eth,unknown_payloads,unknown_validators,unknown_epochs,unchecked_validators,time,end_time",
            "1,0.000000000,0.000000013,0.000000010,0.000000000,0,0,1,0,unknown,unknown",
            "4,0.000000009,0.000000013,0.000000010,unknown,1,0,1,0,unknown,unknown",
        ]
    );
}

#[test]
fn no_file_of_an_unknown_epoch_is_empty() {
    let (_runtime, url) = start(sums());
    for by in ["cluster", "validator", "cause", "operator", "block"] {
        let (_, text) = run(&url, &format!("--from-epoch 599 --to-epoch 599 --csv --by {by}"));
        let [head, row] = text.lines().collect::<Vec<_>>()[..] else { panic!("{by}: {text}") };
        assert!(head.split(',').zip(row.split(',')).any(|cell| cell == ("unknown_epochs", "1")), "{text}");
        assert!(
            row.starts_with("unknown,unknown,") && row.split(',').count() == head.split(',').count(),
            "{text}"
        );
    }
}

#[test]
fn metrics_have_no_amounts_for_an_unknown_epoch() {
    let series = |newest| {
        let (runtime, url) = start(newest);
        let text =
            runtime.block_on(async { reqwest::get(format!("{url}/metrics")).await?.text().await }).unwrap();
        let series = text.lines().filter_map(|line| line.strip_prefix("capstan_rewards_"));
        series.filter(|line| !line.ends_with("} 0")).collect::<Vec<_>>().join(", ")
    };
    let parts = ["attestations", "blocks", "payments", "sync_committee"];
    let parts = parts.map(|part| format!("unknown_validators{{part=\"{part}\"}} 1")).join(", ");
    assert_eq!(series(Sums::of_one(None)), format!("epoch 600, known 0, checked 0, {parts}"));
    let amounts = "earned_gwei -3, ideal_gwei 10, lost_gwei{cause=\"not_decided\"} 13, missed_payloads_gwei{cause=\"not_decided\"} 70, lost_by_operator_gwei{operator=\"4\"} 9";
    assert_eq!(series(sums()), format!("epoch 600, known 1, checked 1, received_gwei 0, {amounts}"));
    let mut unchecked = Sums { known: 0, checked: 0, unchecked: 1, ..sums() };
    (unchecked.parts.blocks.known, unchecked.parts.blocks.unchecked) = (0, 1);
    let flaw = "known 0, checked 0, unchecked_validators{part=\"blocks\"} 1";
    assert_eq!(series(unchecked), format!("epoch 600, {flaw}, received_gwei 0, {amounts}"));
    let mut unpaid = Sums { known: 0, ..sums() };
    unpaid.parts.payments = Tally { known: 0, unchecked: 0, unknown: 1 };
    let flaw = "known 0, checked 0, unknown_validators{part=\"payments\"} 1";
    assert_eq!(series(unpaid), format!("epoch 600, {flaw}, {amounts}"));
}

/// A stopped node that earned 7 gwei in each of the last epoch of 2025 and the first of 2026 on mainnet.
fn stopped() -> Place {
    let place = Place::new();
    signed(&place.path("data"), 7, &[20]);
    ["data/rewards", "data/rewards-by-day"].iter().for_each(|it| fs::create_dir(place.path(it)).unwrap());
    let times = json!({"genesis": 1_606_824_023, "slot_millis": 12_000, "slots_per_epoch": 32});
    place.write("data/rewards-by-day/chain.json", &times.to_string(), 0o600);
    let gwei = Amounts { earned: 7, attestations: 7, ideal: 7, ..Amounts::default() };
    let sums = json!({"known": 1, "unknown": 0, "gwei": gwei});
    let cluster = json!({"owner": Address::ZERO, "operators": [1, 2, 3, 4], "sums": sums, "blocks": []});
    let summary = json!({"closing": Root::default(), "clusters": [cluster]});
    for epoch in [417_712, 417_713] {
        place.write(
            &format!("data/rewards/{epoch:010}"),
            &format!("{summary}\n[[[5,[[7,0,0,7],{{}},{{}}]]]]"),
            0o600,
        );
    }
    place
}

#[test]
fn a_stopped_node_s_books_are_read_and_its_days_survive_a_restore() {
    let place = stopped();
    let csv = |words: &str| {
        let ended = place.run(&format!("rewards --csv {words}").split(' ').collect::<Vec<_>>());
        assert!(ended.code == 0 && ended.stderr.contains("unchecked against balances"), "{}", ended.stderr);
        let starts =
            ended.stdout.lines().skip(1).map(|row| row.split(',').take(3).collect::<Vec<_>>().join(","));
        starts.collect::<Vec<_>>()
    };
    let months = [
        "\"2025-12\",\"2025-12-31T23:57:11.000Z\",0.000000007",
        "\"2026-01\",\"2026-01-01T00:03:35.000Z\",0.000000007",
    ];
    assert_eq!(csv("--data-dir data --by month"), months);
    assert_eq!(csv("--data-dir data --from-epoch 0").len(), 3, "a gap and two epochs");

    place.json(&["backup", "--data-dir", "data", "--out", "saved.tar"]);
    place.json(&["restore", "saved.tar", "--data-dir", "new"]);
    assert_eq!(csv("--data-dir new --by month"), months);
    let year = "--data-dir new --by validator --from-day 2025-01-01 --to-day 2025-12-31";
    assert_eq!(csv(year), ["5,0.000000007,0.000000007"]);
    for words in
        ["nowhere", "data --owner 0x12", "data --from-day 2026-02-30", "data --from-epoch 2 --to-epoch 1"]
    {
        let ended = place.run(&format!("rewards --data-dir {words}").split(' ').collect::<Vec<_>>());
        assert_eq!(ended.code, 2, "{words}: {}", ended.stderr);
    }
}

#[test]
fn a_key_is_looked_up_at_the_configured_beacon_node_and_never_means_all() {
    let place = stopped();
    let beacon = background(BeaconChain::start(Config::new(31337, 12)));
    let key = |n: u8| PublicKeyBytes([n; 48]);
    let indices =
        [1, 2, 3, 4, 5, 6].map(|n| beacon.activate(key(n), credentials(1, Address::ZERO), 32 * ETHER));
    let five = key(u8::try_from(indices.iter().position(|index| *index == 5).unwrap()).unwrap() + 1);
    place.write("network.toml", &network_file(31337, 12), 0o600);
    let config =
        format!("data_dir = 'data'\nnetwork.file = 'network.toml'\nbeacon.urls = ['{}']", beacon.url());
    place.write("capstan.toml", &config, 0o600);
    let run = |words: String| {
        place.run(&Vec::from_iter(format!("rewards --data-dir data --json {words}").split(' ')))
    };
    let by_index = run("--validator 5".to_owned());
    assert_eq!(run(format!("--validator {five} --config capstan.toml")).stdout, by_index.stdout);
    assert!(by_index.code == 0 && run("--validator 4".to_owned()).stdout != by_index.stdout);
    for words in [format!("--validator {five}"), format!("--validator {} --config capstan.toml", key(9))] {
        assert_eq!(run(words).code, 2);
    }
}

#[test]
fn the_route_answers_by_day_and_for_all_epochs_at_once() {
    struct Running(Books);
    impl NodeView for Running {
        async fn status(&self) -> Status {
            Status { slot: 417_715 * 32, slots_per_epoch: 32, ..Status::default() }
        }

        fn validators(&self) -> Vec<Validator> {
            Vec::new()
        }

        fn duties(&self, _: Slot) -> Result<Vec<DutyRecord>, ViewError> {
            Ok(Vec::new())
        }

        fn books(&self) -> Option<Books> {
            Some(self.0.clone())
        }
    }
    let place = stopped();
    let (_runtime, url) = serve(Running(Books::open(&place.path("data")).unwrap()));
    let ask = |words| serde_json::from_str::<Rewards>(&run(&url, words).1).unwrap();
    let all = ask("--from-epoch 0 --json");
    assert_eq!((all.epochs.len(), all.unknown_epochs(), all.total.unchecked), (3, 417_712, 2));
    let days = ask("--by day --from-day 2026-01-01 --validator 5 --json").days;
    assert_eq!(
        days.iter().map(|one| (one.first_epoch, one.unknown_epochs)).collect::<Vec<_>>(),
        [(417_713, 0)]
    );
}
