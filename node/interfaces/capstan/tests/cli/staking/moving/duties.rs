//! A move lets known proposals pass, and says what it costs.

use test_support::beacon_chain::{PATH_PROPOSERS, PATH_SYNC_DUTIES};
use test_support::beacon_node::{PATH_SYNCING, report};

use super::*;
use crate::staking::checkpoints::has;

const OUT: &str = "move --out --keyshares keys";
const SIGNER: &str = "--signer-key-file owner";
const INTO: &str = "move --keyshares keys --days 30";
const PATH_REWARDS: &str = "/eth/v1/beacon/rewards/attestations/";

impl World {
    /// Returns the slot, so far ahead, in which the first validator now proposes.
    fn proposes_in(&self, slots: u64) -> u64 {
        let slot = self.beacon.config.slot() + slots;
        self.beacon.state().proposers.insert(slot, 0);
        slot
    }

    /// A chain with 35 million ETH at stake, whose base reward is 342 gwei for each.
    fn pays(&self) {
        let ideal = json!({ "effective_balance": "32000000000", "source": "2394", "target": "4446", "head": "2394", "inactivity": "0" });
        let answer = json!({ "data": { "ideal_rewards": [ideal], "total_rewards": [] } });
        self.beacon.node.on(PATH_REWARDS, Answer::ok(&answer.to_string()));
    }

    /// The result and the notes of a move that takes one look, and is not complete.
    #[track_caller]
    fn looks(&self, words: &str) -> (Value, String) {
        let ended = self.chain.run(&format!("{} --max-epochs 0", self.with(words)));
        assert_eq!(ended.code, 3, "{}{}", ended.stdout, ended.stderr);
        (serde_json::from_str(&ended.stdout).unwrap(), ended.stderr)
    }

    /// Runs a move until it names this step. Returns the slot of that, and the notes before it.
    fn reaches(&self, words: &str, step: &str) -> (u64, String) {
        let attempt = |_| {
            let mut command = self.chain.command(&self.with(words));
            let mut run = command.stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
            let mut notes = String::new();
            let is_there = BufReader::new(run.stderr.as_mut().unwrap()).lines().any(|line| {
                notes += &line.unwrap();
                notes.ends_with(step)
            });
            let slot = self.beacon.config.slot();
            run.kill().unwrap();
            run.wait().unwrap();
            is_there.then_some((slot, notes))
        };
        (0..self.chain.reruns).find_map(attempt).expect("no run came so far")
    }
}

#[test]
fn neither_a_removal_nor_the_advice_to_stop_a_client_comes_before_a_known_proposal() {
    let cases =
        [(World::registered as fn() -> World, OUT, "step: removing"), (World::start, INTO, "step: waiting")];
    std::thread::scope(|scope| {
        for (world, words, step) in cases {
            scope.spawn(move || {
                let world = world();
                let proposal = world.proposes_in(4);
                let (slot, notes) = world.reaches(&format!("{words} {SIGNER}"), step);
                assert!(slot > proposal, "slot {slot}: {notes}");
            });
        }
    });
}

#[test]
fn a_run_without_time_for_a_proposal_removes_nothing_and_a_later_one_does_not_wait_for_a_lost_block() {
    let world = World::registered().with_long_slots();
    world.split("new", OWNER, 1, OTHER);
    let (slot, words) = (world.proposes_in(8), format!("move --keyshares new --days 30 {SIGNER}"));
    let proposes = format!("validator 0 proposes in slot {slot}");
    world.waits(&words, &proposes);
    world.waits(&format!("{OUT} {SIGNER}"), &proposes);
    assert_eq!(world.changes(), [Some(OWNER)]);

    let (_, notes) = world.reaches(&format!("{words} --proposal-epochs 0"), "step: waiting");
    has(notes, "moving in spite of 1 known proposal");
    assert_eq!(world.changes(), [Some(OWNER), None]);
    let (_, notes) = world.reaches(&words, "step: waiting");
    assert!(
        notes.contains(&format!("proposes in slot {slot}")) && !notes.contains("holding back"),
        "{notes}"
    );
}

/// Reading the logs can take longer than proposers are known ahead.
#[test]
fn no_logs_are_read_between_the_last_look_at_proposers_and_the_removal() {
    for words in [OUT, "move --keyshares new --days 30"] {
        let mut world = World::registered().with_long_slots();
        world.split("new", OWNER, 1, OTHER);
        let (node, (tell, told)) = (world.beacon.node.clone(), std::sync::mpsc::sync_channel(100_000));
        (world.chain.url, _) = test_support::execution::proxy::before(world.chain.rpc, move |method, _| {
            let _ended = tell.send((method.to_owned(), node.seen(PATH_PROPOSERS).len()));
            None
        });
        world.looks(&format!("{words} {SIGNER}"));
        let calls: Vec<_> = told.try_iter().collect();
        let sent = calls.iter().position(|(method, _)| method == "eth_sendRawTransaction").unwrap();
        let (_, looks) = calls[..sent].iter().rfind(|(method, _)| method == "eth_getLogs").unwrap();
        assert!(*looks < calls[sent].1, "{words}: {calls:?}");
    }
}

#[test]
fn a_known_proposal_outlasts_a_failure_of_the_beacon_node() {
    let world = World::registered();
    let attempt = |_| {
        let epoch = world.beacon.config.epoch() + 1;
        let proposal = epoch * 8 + 7;
        world.beacon.state().proposers = [(proposal, 0)].into();
        let mut command = world.chain.command(&world.with(&format!("{OUT} {SIGNER} --max-epochs 1")));
        let mut run = command.stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
        let (mut notes, mut has_held) = (String::new(), false);
        let removes = BufReader::new(run.stderr.as_mut().unwrap()).lines().any(|line| {
            notes += &line.unwrap();
            if !has_held && notes.contains("holding back") {
                has_held = true;
                world.beacon.node.on(&format!("{PATH_PROPOSERS}{epoch}"), Answer::Json(400, "{}".to_owned()));
            }
            notes.ends_with("step: removing")
        });
        let slot = world.beacon.config.slot();
        run.kill().unwrap();
        run.wait().unwrap();
        assert!(!removes || slot > proposal, "slot {slot}: {notes}");
        has_held
    };
    assert!((0..world.chain.reruns).any(attempt), "no run held back");
}

#[test]
fn a_beacon_node_that_stands_still_does_not_rule_out_a_proposal() {
    let world = World::registered().with_long_slots();
    let show = format!("{OUT} --calldata");
    // The proposers of epoch 101 are fixed by slot 799, and those of epoch 100 by slot 791.
    for (head, until) in [(799, json!(815)), (798, json!(807)), (790, Value::Null)] {
        world.beacon.node.on(PATH_SYNCING, report(head, 0, &[]));
        assert_eq!(world.looks(&show).0["cost"]["proposals_known_until"], until, "head {head}");
    }
    world.waits(&format!("{OUT} {SIGNER}"), "head is at slot 790");
    assert_eq!(world.changes(), [Some(OWNER)]);
}

#[test]
fn calls_for_a_safe_say_if_the_proposers_are_not_known() {
    let world = World::registered().with_long_slots();
    world.beacon.node.on(PATH_PROPOSERS, Answer::Json(400, "{}".to_owned()));
    world.waits(&format!("{OUT} --safe-batch remove.json"), "a block may be lost");
}

#[test]
fn an_old_client_is_kept_for_proposals_only_while_it_runs_and_not_for_ever() {
    let (world, words) = (World::start(), format!("{INTO} --calldata"));
    world.beacon.state().proposers.extend((800..2000).map(|slot| (slot, 0)));
    let (told, notes) = world.looks(&words);
    assert!(
        told["next"].to_string().contains("do not stop it yet") && !notes.contains("step: waiting"),
        "{told}"
    );
    assert_eq!(told["cost"]["epochs"], 5);
    world.waits(&format!("{words} --proposal-epochs 0"), "best after validator 0 has proposed in slot");

    let began = world.beacon.config.slot();
    let (slot, notes) = world.reaches(&format!("{words} --proposal-epochs 1"), "step: waiting");
    assert!(slot >= began + 8 && notes.contains("moving in spite of"), "slot {slot}: {notes}");
    world.silence();
    let (_, notes) = world.reaches(&words, "step: waiting");
    assert!(!notes.contains("holding back"), "{notes}");
}

#[test]
fn calls_for_a_safe_come_with_the_duties_and_their_cost() {
    let world = World::registered().with_long_slots();
    world.pays();
    let slot = world.proposes_in(8);
    // Period 12 ends with epoch 103, the fourth from now.
    world.beacon.state().sync_committees.extend([(12, vec![0, 1, 0]), (13, vec![1, 0])]);
    let (told, notes) = world.looks(&format!("{OUT} --safe-batch remove.json"));
    has(told["next"].to_string(), &format!("execute the calls after the proposal of slot {slot}"));
    assert_eq!(world.changes(), [Some(OWNER)]);
    assert!(world.chain.execute("remove.json"));

    let cost = &told["cost"];
    let gwei = |amount: &Value| u64::try_from(units(amount) / U256::from(ETHER)).unwrap();
    let is_near = |amount: &Value, exact: u64| gwei(amount).abs_diff(exact) * 100 <= exact;
    // By the specification, on the minimal preset.
    let (attestations, seat) = (4 * (2 * 2394 + 2 * 4446 + 2394), 342 * 35_000_000 * 2 / 64 / 8 / 32);
    let (block, late) = (342 * 35_000_000 * 8 / 64 / 8, cost["slot"].as_u64().unwrap() - 800);
    assert!(
        is_near(&cost["attestations"], attestations) && is_near(&cost["proposals"][0]["loss"], block),
        "{cost}"
    );
    let members = cost["sync_committee"].as_array().unwrap();
    assert_eq!(members.len(), 2, "{cost}");
    for (member, (first, seats, slots)) in members.iter().zip([(96, 2, 32 - late), (104, 1, late)]) {
        let numbers =
            ["index", "first_epoch", "seats", "missed_slots"].map(|name| member[name].as_u64().unwrap());
        assert_eq!(numbers, [0, first, seats, slots]);
        assert!(is_near(&member["loss"], 2 * seat * seats * slots), "{member}");
        assert!(is_near(&member["loss_per_epoch"], 2 * seat * seats * 8), "{member}");
    }
    assert!(is_near(&cost["total"], attestations + block + 2 * seat * (64 - late)), "{cost}");
    assert!(gwei(&cost["max_gas"]) > 0 && cost["unknown"] == json!([]), "{cost}");
    let member = format!("sync committee member: validator 0 ({}) has 2 seats in epochs 96 to 103", key(0));
    for words in
        [member.as_str(), "about 0.0000643 ETH for attestations", "proposal ahead", "with --calldata"]
    {
        assert!(notes.contains(words), "{words}: {notes}");
    }
}

#[test]
fn what_the_beacon_node_cannot_tell_is_not_taken_for_nothing() {
    let world = World::registered().with_long_slots();
    let (refusal, show) = (|| Answer::Json(400, "{}".to_owned()), format!("{OUT} --calldata"));
    let unknown = |what: &str| {
        let (mut told, notes) = world.looks(&show);
        assert!(told["cost"]["unknown"].to_string().contains(what) && notes.contains(what), "{told}");
        told["cost"].take()
    };
    let cost = unknown("the rewards are not known");
    assert!(cost["total"].is_null() && cost["attestations"].is_null(), "{cost}");
    world.pays();
    world.beacon.node.on(&format!("{PATH_PROPOSERS}101"), refusal());
    assert_eq!(unknown("the proposers of epoch 101 are not known")["proposals_known_until"], 807);
    world.beacon.node.on(PATH_SYNC_DUTIES, refusal());
    let cost = unknown("the sync committee of epoch 104 is not known");
    assert!(
        cost["total"].is_null() && cost["sync_committee"].is_null() && cost["attestations"].is_string(),
        "{cost}"
    );

    let duty =
        |slot: u64| json!({ "pubkey": key(WITNESS), "validator_index": "1", "slot": slot.to_string() });
    let answer = |slots: std::ops::Range<u64>, is_optimistic: bool| {
        let data: Value = slots.map(duty).collect();
        let body = json!({ "dependent_root": types::Root::ZERO, "execution_optimistic": is_optimistic, "data": data });
        Answer::ok(&body.to_string())
    };
    for fault in [refusal(), answer(800..807, false), answer(800..808, true)] {
        world.beacon.node.on(PATH_PROPOSERS, fault);
        world.waits(&format!("{OUT} {SIGNER}"), "the proposers of epoch 100 are not known");
    }
    assert_eq!(world.changes(), [Some(OWNER)]);
    world.reaches(&format!("{OUT} {SIGNER} --proposal-epochs 0"), "step: waiting");
    assert_eq!(world.changes(), [Some(OWNER), None]);
}
