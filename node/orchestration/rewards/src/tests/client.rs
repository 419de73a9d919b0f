//! A beacon node on that chain, with habits and lies.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::{Value, json};
use test_support::beacon_node::{Answer, FakeNode, Seen};
use types::{PublicKeyBytes, Root};

use super::chain::{Chain, DEPOSITS, EPOCH, TOPPED_UP};
use super::{data, not_found};
use crate::rates::ETHER;

/// What a node does to the answers of one route for rewards.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Lie {
    #[default]
    None,
    Refuses(u16),
    Zeros,
    Signs,
    Times(i64),
    Plus(i64),
    /// Only to the rows of validators whose index has this rest by three.
    SomePlus(usize, i64),
    /// Of the epoch or block before.
    Stale,
    Twice,
    /// Those with this rest by three.
    Omits(usize),
    /// Each row names the next one's validator.
    Shifted,
    /// The last row of each member's seats.
    LastSeat,
}

/// What is no lie.
#[derive(Debug, Clone, Default)]
pub(super) struct Habits {
    /// Parts of paths that it does not serve.
    pub lacks: Vec<&'static str>,
    pub row_for_each_seat: bool,
    /// It answers in reverse, with bare numbers, and about others too.
    pub is_sloppy: bool,
    pub no_post: bool,
    pub no_state_roots: bool,
    /// It tells the head's balances for every state.
    pub head_balances: bool,
    /// Validators in a request.
    pub limit: Option<usize>,
    /// Attestations, sync committee, blocks.
    pub lies: [Lie; 3],
}

type Rows = Vec<(usize, [i64; 4])>;

pub(super) fn serve(node: &FakeNode, chain: &Arc<Chain>, habits: Habits) {
    let client = Client { chain: Arc::clone(chain), habits };
    let answer = Answer::By(Arc::new(move |seen| client.answer(seen).unwrap_or_else(not_found)));
    for path in ["/eth/v1/beacon/", "/eth/v2/beacon/", "/eth/v1/validator/duties/"] {
        node.on(path, answer.clone());
    }
}

/// The validators that a request names.
pub(super) fn named(seen: &Seen) -> Vec<usize> {
    let text = format!("{} {}", seen.query, String::from_utf8_lossy(&seen.body));
    text.split(|letter: char| !letter.is_ascii_digit()).filter_map(|number| number.parse().ok()).collect()
}

/// Of a block (1), a state (2) or a payload (3).
fn root(kind: u8, slot: u64) -> Root {
    let mut root = Root::repeat_byte(kind);
    root[31] = u8::try_from(slot).unwrap();
    root
}

fn key(index: usize) -> PublicKeyBytes {
    let mut key = [0; 48];
    key[..size_of::<usize>()].copy_from_slice(&index.to_le_bytes());
    PublicKeyBytes(key)
}

impl Lie {
    fn tell(self, mut rows: Rows) -> Rows {
        let names: Vec<_> = rows.iter().map(|row| row.0).collect();
        for (place, (index, row)) in rows.iter_mut().enumerate() {
            match self {
                Self::Zeros => *row = [0; 4],
                Self::Signs => *row = row.map(|gwei| -gwei),
                Self::Times(factor) => *row = row.map(|gwei| gwei * factor),
                Self::Plus(gwei) => row[0] += gwei,
                Self::SomePlus(rest, gwei) => row[0] += gwei * i64::from(*index % 3 == rest),
                Self::Shifted => *index = names[(place + 1) % names.len()],
                Self::None
                | Self::Refuses(_)
                | Self::Stale
                | Self::Twice
                | Self::Omits(_)
                | Self::LastSeat => {}
            }
        }
        rows.retain(|(index, _)| self != Self::Omits(index % 3));
        if self == Self::Twice {
            rows.extend(rows.clone());
        }
        rows
    }
}

struct Client {
    chain: Arc<Chain>,
    habits: Habits,
}

impl Client {
    fn answer(&self, seen: &Seen) -> Option<Answer> {
        let (habits, named) = (&self.habits, named(seen));
        let refusal = |status| Some(Answer::Json(status, "{}".into()));
        let path: Vec<_> = seen.path.split('/').skip(4).collect();
        if habits.lacks.iter().any(|part| seen.path.contains(part)) {
            return None;
        }
        if habits.no_post && path[0] == "states" && !seen.body.is_empty() {
            return refusal(405);
        }
        if habits.limit.is_some_and(|limit| named.len() > limit) {
            return refusal(if seen.body.is_empty() { 414 } else { 400 });
        }
        match path[..] {
            ["rewards", route, of] => {
                let lie = habits.lies
                    [["attestations", "sync_committee", "blocks"].iter().position(|it| *it == route)?];
                if let Lie::Refuses(status) = lie {
                    return refusal(status);
                }
                self.rewards(route, of, named, lie).map(data)
            }
            ["states", state, _] if habits.no_state_roots && state.starts_with("0x") => refusal(500),
            ["states", state, "validator_balances"] => {
                let state = if habits.head_balances { "head" } else { state };
                let balances = &self.chain.blocks[&self.slot(state)?].balances;
                let rows: Vec<_> = named
                    .iter()
                    .map(|at| format!(r#"{{"index":"{at}","balance":"{}"}}"#, balances[*at]))
                    .collect();
                Some(Answer::ok(&format!(r#"{{"data":[{}]}}"#, rows.join(","))))
            }
            ["states", state, part] => self.state(self.slot(state)?, part, &named).map(data),
            ["duties", "proposer", _] => {
                let duty = |slot| json!({ "slot": slot, "validator_index": self.chain.proposer(slot) });
                Some(data((EPOCH * 8..EPOCH * 8 + 8).map(duty).collect::<Vec<_>>()))
            }
            [form, block] => self.block(form, self.slot(block)?).map(data),
            _ => None,
        }
    }

    /// An empty slot has no state here.
    fn slot(&self, name: &str) -> Option<u64> {
        let slot = match name.parse::<Root>() {
            Ok(root) => root[31].into(),
            Err(_) if name == "head" => *self.chain.blocks.last_key_value()?.0,
            Err(_) => name.parse().ok()?,
        };
        self.chain.blocks.contains_key(&slot).then_some(slot)
    }

    fn block(&self, form: &str, slot: u64) -> Option<Value> {
        let block = &self.chain.blocks[&slot];
        let mut message = json!({ "slot": slot, "proposer_index": block.proposer, "parent_root": root(1, block.parent), "state_root": root(2, slot) });
        let payload = block.payload.as_ref().map(|withdrawals| {
            let each =
                withdrawals.iter().map(|(index, gwei)| json!({ "validator_index": index, "amount": gwei }));
            json!({ "parent_hash": root(3, block.builds_on), "withdrawals": each.collect::<Vec<_>>() })
        });
        let bits = alloy_primitives::hex::encode_prefixed(block.bits.to_le_bytes());
        let mut body = json!({ "sync_aggregate": { "sync_committee_bits": bits } });
        match (form, self.chain.story.is_gloas) {
            ("headers", _) => {
                return Some(json!({ "root": root(1, slot), "header": { "message": message } }));
            }
            ("execution_payload_envelopes", true) => {
                return Some(json!({ "message": { "payload": payload? } }));
            }
            ("blocks", true) => {
                let bid = json!({ "parent_block_hash": root(3, block.builds_on), "block_hash": root(3, slot),
                    "fee_recipient": types::Address::ZERO, "builder_index": u64::MAX, "value": 0, "execution_payment": 0 });
                body["signed_execution_payload_bid"] = json!({ "message": bid });
            }
            ("blocks", false) => body["execution_payload"] = payload?,
            ("blinded_blocks", false) => {}
            _ => return None,
        }
        message["body"] = body;
        Some(json!({ "message": message }))
    }

    fn state(&self, slot: u64, part: &str, named: &[usize]) -> Option<Value> {
        let (chain, events) = (&self.chain, self.chain.story.events);
        let validator = |index: &usize| {
            let is_slashed = chain.blocks[&slot].slashed.contains(index);
            let validator = json!({ "pubkey": key(*index), "withdrawal_credentials": Root::repeat_byte(2),
                "effective_balance": chain.ether[*index] * ETHER, "slashed": is_slashed, "withdrawable_epoch": 99 });
            json!({ "index": index, "validator": validator })
        };
        let deposit = |gwei: &i64| json!({ "pubkey": key(TOPPED_UP), "withdrawal_credentials": Root::ZERO, "amount": gwei });
        let (source, target) = chain.consolidation();
        Some(match part {
            "validators" => named.iter().map(validator).collect(),
            "sync_committees" => json!({ "validators": chain.committee }),
            "finality_checkpoints" => {
                json!({ "finalized": { "epoch": if chain.story.is_leak { 0 } else { slot / 8 - 2 } } })
            }
            "pending_deposits" => DEPOSITS.iter().filter(|_| events).map(deposit).collect(),
            "pending_consolidations" if events => json!([{ "source_index": source, "target_index": target }]),
            "pending_consolidations" => json!([]),
            _ => return None,
        })
    }

    fn rewards(&self, route: &str, of: &str, mut named: Vec<usize>, lie: Lie) -> Option<Value> {
        let (chain, is_sloppy) = (&self.chain, self.habits.is_sloppy);
        let number = |gwei: i64| if is_sloppy { json!(gwei) } else { json!(gwei.to_string()) };
        if route == "attestations" {
            let epoch = of.parse::<u64>().ok()? - u64::from(lie == Lie::Stale);
            let row = |name: &str, of: i64, row: [i64; 4]| {
                let [source, target, head, inactivity] = row.map(number);
                json!({ name: of, "source": source, "target": target, "head": head, "inactivity": inactivity })
            };
            if is_sloppy {
                named.push(chain.story.own);
                named.reverse();
            }
            named.retain(|index| chain.attests(*index));
            // As Prysm's, only for those that were asked for, up to 32 ETH.
            let has_table = named.iter().any(|index| chain.ether[*index] == 32);
            let ideal = lie.tell(has_table.then(|| (0, chain.ideal(epoch, 32))).into_iter().collect());
            let ideal: Vec<_> =
                ideal.into_iter().map(|it| row("effective_balance", 32 * ETHER, it.1)).collect();
            let earned =
                lie.tell(named.iter().map(|index| (*index, chain.attestation(epoch, *index))).collect());
            let earned: Vec<_> =
                earned.into_iter().map(|it| row("validator_index", it.0.try_into().unwrap(), it.1)).collect();
            return Some(json!({ "ideal_rewards": ideal, "total_rewards": earned }));
        }
        let own = &chain.blocks[&self.slot(of)?];
        let block = if lie == Lie::Stale { &chain.blocks[&own.parent] } else { own };
        if route == "blocks" {
            let total = lie.tell(vec![(own.proposer, [block.reward, 0, 0, 0])]).first()?.1[0];
            return Some(json!({ "proposer_index": own.proposer, "total": number(total) }));
        }
        let mut seats = chain.seats(block);
        seats.retain(|(index, _)| is_sloppy || named.is_empty() || named.contains(index));
        if !self.habits.row_for_each_seat || lie == Lie::LastSeat {
            let mut sums = BTreeMap::<usize, i64>::new();
            for (index, gwei) in seats {
                let sum = sums.entry(index).or_default();
                *sum = gwei + if lie == Lie::LastSeat { 0 } else { *sum };
            }
            seats = sums.into_iter().collect();
        }
        let rows = lie.tell(seats.into_iter().map(|(index, gwei)| (index, [gwei, 0, 0, 0])).collect());
        Some(
            rows.into_iter()
                .map(|(index, row)| json!({ "validator_index": index, "reward": number(row[0]) }))
                .collect(),
        )
    }
}
