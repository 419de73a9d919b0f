//! The chain in the words of the Beacon API.

use std::sync::{Arc, Mutex};

use axum::http::Method;
use serde_json::{Value, json};
use types::{PublicKeyBytes, Root};

use super::{
    Config, EPOCHS_PER_SYNC_PERIOD, FAR_FUTURE, PATH_CONSOLIDATIONS, PATH_DEPOSITS, PATH_LIVENESS,
    PATH_PROPOSERS, PATH_SYNC_DUTIES, PATH_WITHDRAWALS, SLOTS_PER_EPOCH, State, Validator,
};
use crate::beacon_node::{
    Answer, FakeNode, GENESIS, PATH_GENESIS, PATH_SPEC, PATH_SYNCING, PATH_VALIDATORS, SPEC, Seen, changed,
    report,
};

/// From an exit until the stake can be withdrawn, and from a request until a part of it can.
const WITHDRAWAL_EPOCHS: u64 = 256;

type Route = fn(&State, Config, &Seen) -> Answer;

pub(super) fn serve(node: &FakeNode, config: Config, state: &Arc<Mutex<State>>) {
    let mut spec: Value = serde_json::from_str(SPEC).unwrap();
    for (key, value) in [
        ("SECONDS_PER_SLOT", config.seconds_per_slot),
        ("SLOT_DURATION_MS", config.seconds_per_slot * 1000),
        ("DEPOSIT_CHAIN_ID", config.chain_id),
        ("DEPOSIT_NETWORK_ID", config.chain_id),
    ] {
        spec["data"][key] = value.to_string().into();
    }
    node.on(PATH_SPEC, Answer::ok(&spec.to_string()));
    node.on(PATH_GENESIS, changed(GENESIS, "genesis_time", &config.genesis_time.to_string()));
    let routes: [(&str, Route); 8] = [
        (PATH_SYNCING, |_, config, _| report(config.slot(), 0, &[])),
        (PATH_VALIDATORS, validators),
        (PATH_DEPOSITS, deposits),
        (PATH_CONSOLIDATIONS, consolidations),
        (PATH_WITHDRAWALS, withdrawals),
        (PATH_LIVENESS, liveness),
        (PATH_PROPOSERS, proposers),
        (PATH_SYNC_DUTIES, sync_duties),
    ];
    for (path, route) in routes {
        let state = Arc::clone(state);
        node.on(path, Answer::By(Arc::new(move |seen| route(&state.lock().unwrap(), config, seen))));
    }
}

fn data(list: impl Iterator<Item = Value>) -> Answer {
    let data: Value = list.collect();
    let body = json!({ "version": "fulu", "execution_optimistic": false, "finalized": false, "data": data });
    Answer::ok(&body.to_string())
}

fn refusal(message: &str) -> Answer {
    Answer::Json(400, json!({ "code": 400, "message": message }).to_string())
}

/// Those that are named by key or index; all if none is.
fn validators(state: &State, _: Config, seen: &Seen) -> Answer {
    let ids: Vec<String> = if seen.method == Method::POST {
        let body: Value = serde_json::from_slice(&seen.body).unwrap();
        serde_json::from_value::<Option<_>>(body["ids"].clone()).unwrap().unwrap_or_default()
    } else {
        let query = seen.query.replace("%2C", ",");
        let lists = query.split('&').filter_map(|pair| pair.strip_prefix("id="));
        lists.flat_map(|list| list.split(',')).map(str::to_owned).collect()
    };
    let is_named = |(index, one): &(u64, &Validator)| {
        ids.is_empty() || ids.contains(&index.to_string()) || ids.contains(&one.key.to_string())
    };
    data((0..).zip(&state.validators).filter(is_named).map(|(index, one)| {
        let eligible = if one.status == "pending_initialized" { FAR_FUTURE } else { 0 };
        json!({
            "index": index.to_string(),
            "balance": one.balance.to_string(),
            "status": one.status,
            "validator": {
                "pubkey": one.key,
                "withdrawal_credentials": one.credentials,
                "effective_balance": one.effective_balance.to_string(),
                "slashed": one.status.ends_with("_slashed"),
                "activation_eligibility_epoch": eligible.to_string(),
                "activation_epoch": one.activation_epoch.to_string(),
                "exit_epoch": one.exit_epoch.to_string(),
                "withdrawable_epoch": one.exit_epoch.saturating_add(WITHDRAWAL_EPOCHS).to_string(),
            },
        })
    }))
}

/// A field of a queue's entry.
enum Field<'a> {
    Number(u64),
    Bytes(&'a [u8]),
}

/// As SSZ if the request puts that first, else as JSON.
fn queue<'a, const N: usize>(
    seen: &Seen,
    names: [&str; N],
    entries: impl Iterator<Item = [Field<'a>; N]>,
) -> Answer {
    if seen.prefers_ssz() {
        let bytes = entries.flatten().flat_map(|field| match field {
            Field::Number(number) => number.to_le_bytes().to_vec(),
            Field::Bytes(bytes) => bytes.to_vec(),
        });
        return Answer::SszWith(bytes.collect(), &[("eth-consensus-version", "fulu")]);
    }
    let text = |field: Field<'a>| match field {
        Field::Number(number) => number.to_string(),
        Field::Bytes(bytes) => alloy_primitives::hex::encode_prefixed(bytes),
    };
    data(entries.map(|entry| names.into_iter().zip(entry.map(text)).collect()))
}

fn deposits(state: &State, config: Config, seen: &Seen) -> Answer {
    let entries = state.deposits.iter().map(|one| {
        [
            Field::Bytes(&one.key.0),
            Field::Bytes(one.credentials.as_slice()),
            Field::Number(one.amount),
            Field::Bytes(&one.signature.0),
            Field::Number(config.slot()),
        ]
    });
    queue(seen, ["pubkey", "withdrawal_credentials", "amount", "signature", "slot"], entries)
}

fn consolidations(state: &State, _: Config, seen: &Seen) -> Answer {
    let entries = state.consolidations.iter().map(|&(source, target)| [source, target].map(Field::Number));
    queue(seen, ["source_index", "target_index"], entries)
}

fn withdrawals(state: &State, config: Config, seen: &Seen) -> Answer {
    let due = config.epoch() + WITHDRAWAL_EPOCHS;
    let entries = state.withdrawals.iter().map(|&(index, amount)| [index, amount, due].map(Field::Number));
    queue(seen, ["validator_index", "amount", "withdrawable_epoch"], entries)
}

/// Like real nodes, it knows them one epoch ahead.
fn proposers(state: &State, config: Config, seen: &Seen) -> Answer {
    let epoch: u64 = seen.path[PATH_PROPOSERS.len()..].parse().unwrap();
    if epoch > config.epoch() + 1 {
        return refusal("the epoch is more than one ahead");
    }
    let duty = |slot: u64| {
        let index = state.proposers.get(&slot).copied().unwrap_or(1 << 20);
        let validator = state.validators.get(usize::try_from(index).unwrap());
        let key = validator.map_or(PublicKeyBytes([0xaa; 48]), |one| one.key);
        json!({ "pubkey": key, "validator_index": index.to_string(), "slot": slot.to_string() })
    };
    let data: Value = (epoch * SLOTS_PER_EPOCH..(epoch + 1) * SLOTS_PER_EPOCH).map(duty).collect();
    Answer::ok(
        &json!({ "dependent_root": Root::ZERO, "execution_optimistic": false, "data": data }).to_string(),
    )
}

/// Like real nodes, it knows them one period ahead.
fn sync_duties(state: &State, config: Config, seen: &Seen) -> Answer {
    let period = seen.path[PATH_SYNC_DUTIES.len()..].parse::<u64>().unwrap() / EPOCHS_PER_SYNC_PERIOD;
    if period > config.epoch() / EPOCHS_PER_SYNC_PERIOD + 1 {
        return refusal("the period is more than one ahead");
    }
    let indices: Vec<String> = serde_json::from_slice(&seen.body).unwrap();
    data(indices.into_iter().filter_map(|index| {
        let members = state.sync_committees.get(&period)?.iter().enumerate();
        let seats: Vec<_> = members
            .filter(|(_, member)| member.to_string() == index)
            .map(|(seat, _)| seat.to_string())
            .collect();
        let key = state.validators.get(index.parse::<usize>().unwrap())?.key;
        (!seats.is_empty()).then(
            || json!({ "pubkey": key, "validator_index": index, "validator_sync_committee_indices": seats }),
        )
    }))
}

/// Like real nodes, it tells of the current epoch and its neighbours only.
fn liveness(state: &State, config: Config, seen: &Seen) -> Answer {
    let epoch: u64 = seen.path[PATH_LIVENESS.len()..].parse().unwrap();
    if epoch.abs_diff(config.epoch()) > 1 {
        return refusal("the epoch is more than one away from the current one");
    }
    let indices: Vec<String> = serde_json::from_slice(&seen.body).unwrap();
    data(indices.into_iter().map(|index| {
        let validator = state.validators.get(index.parse::<usize>().unwrap());
        let is_live = epoch <= config.epoch() && validator.is_some_and(|one| one.live.contains(&epoch));
        json!({ "index": index, "is_live": is_live })
    }))
}
