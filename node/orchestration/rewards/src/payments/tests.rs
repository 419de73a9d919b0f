//! Blocks that anvil executes, and a scripted chain for withdrawals, which anvil has not.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use alloy_primitives::{U64, U128};
use beacon::{Budgets, Expectations, Settings};
use serde_json::{Value, json};
use test_support::anvil::Anvil;
use test_support::beacon_node::FakeNode;
use test_support::execution::serve;
use test_support::rpc::{Rpc, RpcError, number};
use types::Epoch;

use super::*;
use crate::entry::{Entry, EpochRecord, Estimates};
use crate::pace::DutyClock;
use crate::roster::tests::TIMES;
use crate::{BlockRewards, Books, Filter};

const OWNER: Address = Address::repeat_byte(0xa1);
const BUILDER: Address = Address::repeat_byte(0xb1);
const STRANGER: Address = Address::repeat_byte(0xb2);
/// Sends what it gets to the address in its call data.
const FORWARDER: Address = Address::repeat_byte(0xc1);
/// Sends what it gets to the coinbase.
const TIPPER: Address = Address::repeat_byte(0xc2);
/// Keeps what it gets.
const VAULT: Address = Address::repeat_byte(0xc3);
/// Sends what it gets to a third account.
const SPLITTER: Address = Address::repeat_byte(0xc4);
const REFUSER: Address = Address::repeat_byte(0xc5);
const TIP: u128 = 1_000_000_007;
/// The priority fee of a plain transfer.
const FEE: u128 = 21_000 * TIP;

/// Sender, receiver, wei, and the account in its call data.
type Sent = (Address, Address, u128, Option<Address>);

fn chain() -> Anvil {
    let anvil = Anvil::start(&["--no-mining", "--order", "fifo", "--auto-impersonate"]);
    let contracts = [
        (FORWARDER, "0x5f5f5f5f345f355af100"),
        (TIPPER, "0x5f5f5f5f34415af100"),
        (VAULT, "0x5f5000"),
        (SPLITTER, "0x5f5f5f5f3460995af100"),
        (REFUSER, "0x5f5ffd"),
    ];
    for (address, code) in contracts {
        anvil.rpc.call("anvil_setCode", &json!([address, code]));
    }
    for address in [OWNER, BUILDER, STRANGER] {
        anvil.rpc.call("anvil_setBalance", &json!([address, U128::from(10_u128.pow(20))]));
    }
    anvil.rpc.call("evm_mine", &json!([]));
    anvil
}

fn mine(rpc: Rpc, coinbase: Address, sent: &[Sent]) -> Payload {
    rpc.call("anvil_setCoinbase", &json!([coinbase]));
    for (from, to, wei, named) in sent {
        let data = named.map_or_else(|| json!("0x"), |named| json!(named.into_word()));
        let call = json!({ "from": from, "to": to, "value": U128::from(*wei), "data": data, "gas": "0x30000",
            "maxPriorityFeePerGas": U128::from(TIP), "maxFeePerGas": U128::from(TIP * 100) });
        rpc.call("eth_sendTransaction", &json!([call]));
    }
    rpc.call("evm_mine", &json!([]));
    let block = rpc.call("eth_getBlockByNumber", &json!(["latest", false]));
    assert_eq!(block["transactions"].as_array().unwrap().len(), sent.len());
    Payload { hash: serde_json::from_value(block["hash"].clone()).unwrap(), parent: None, bid: None }
}

fn claim(accounts: &[Address], offered: Option<u128>, payload: Payload) -> Claim {
    let (slot, validator, owed) = (Slot(10), ValidatorIndex(1), Owed::new(accounts.to_vec(), true));
    Claim {
        slot,
        validator,
        root: Root::ZERO,
        owner: OWNER,
        owed,
        offered: offered.map(Wei),
        payload: Some(payload),
    }
}

async fn ask(urls: &[&str], claim: &Claim) -> anyhow::Result<Received> {
    let urls: Vec<Url> = urls.iter().map(|url| url.parse().unwrap()).collect();
    query_clients(&Clients::new(&urls, Duration::from_secs(60)), TIMES, claim, claim.payload.unwrap()).await
}

/// An unknown amount without its reason.
async fn paid(url: &str, claim: &Claim) -> Figure<u128> {
    let wei = ask(&[url], claim).await.unwrap().wei;
    if wei.value().is_some() { wei } else { unknown() }
}

const fn unknown() -> Figure<u128> {
    Figure::Unknown(String::new())
}

/// A client that answers one method so.
fn but(rpc: Rpc, method: &'static str, answer: Result<Value, RpcError>) -> String {
    serve(move |asked, params| if asked == method { answer.clone() } else { rpc.ask(asked, params) })
}

fn pruned(rpc: Rpc) -> String {
    but(rpc, "eth_getBalance", Err(RpcError::new(-32000, "historical state is not available")))
}

#[tokio::test]
async fn a_payment_is_told_from_all_else_that_a_block_does_to_the_account() {
    use Figure::{Known, Unchecked};
    let anvil = chain();
    let pruned = pruned(anvil.rpc);
    let other: Sent = (STRANGER, BUILDER, 9, None);
    let (gift, spending) = ((STRANGER, OWNER, 70, None), (OWNER, STRANGER, 30, None));
    let pays = |to| (BUILDER, to, 500, None);
    let through = |from, to| (from, FORWARDER, 500, Some(to));
    // The fee recipient, the coinbase, the transactions and the offer; what it got with and without the
    // balances.
    let cases = [
        (OWNER, OWNER, vec![], None, Known(0), Unchecked(0)),
        (OWNER, OWNER, vec![other, other], None, Known(2 * FEE), Unchecked(2 * FEE)),
        (OWNER, OWNER, vec![gift, spending], None, Known(2 * FEE), Unchecked(2 * FEE)),
        (OWNER, OWNER, vec![gift], Some(FEE), Known(FEE), Unchecked(FEE)),
        (OWNER, OWNER, vec![gift], None, unknown(), unknown()),
        (OWNER, OWNER, vec![pays(OWNER)], Some(FEE + 500), Known(FEE + 500), Unchecked(FEE + 500)),
        (OWNER, BUILDER, vec![gift, spending, pays(OWNER)], Some(999), Known(500), Unchecked(500)),
        (OWNER, BUILDER, vec![other, gift], None, Known(70), Unchecked(70)),
        (OWNER, BUILDER, vec![(STRANGER, OWNER, 32 * 10_u128.pow(18), None)], None, unknown(), unknown()),
        (OWNER, BUILDER, vec![through(BUILDER, OWNER), gift], None, unknown(), Unchecked(70)),
        (OWNER, BUILDER, vec![other, gift], Some(70), Known(70), Unchecked(70)),
        (OWNER, BUILDER, vec![other, gift], Some(9), unknown(), unknown()),
        (OWNER, BUILDER, vec![pays(OWNER), gift], None, unknown(), unknown()),
        (VAULT, BUILDER, vec![(STRANGER, VAULT, 70, Some(STRANGER))], None, unknown(), unknown()),
        (VAULT, BUILDER, vec![through(STRANGER, VAULT)], None, unknown(), unknown()),
        (VAULT, BUILDER, vec![through(STRANGER, VAULT)], Some(500), Known(500), unknown()),
        (OWNER, BUILDER, vec![through(BUILDER, OWNER)], None, Known(500), unknown()),
        (OWNER, BUILDER, vec![through(STRANGER, OWNER), pays(OWNER)], None, Unchecked(500), Unchecked(500)),
        (OWNER, BUILDER, vec![through(STRANGER, OWNER), other], Some(999), unknown(), unknown()),
        (OWNER, BUILDER, vec![gift, pays(STRANGER)], Some(500), Known(0), Unchecked(0)),
        (VAULT, BUILDER, vec![pays(VAULT)], None, Known(500), Unchecked(500)),
        (SPLITTER, BUILDER, vec![pays(SPLITTER)], None, Unchecked(500), Unchecked(500)),
        (SPLITTER, BUILDER, vec![through(BUILDER, SPLITTER)], None, unknown(), unknown()),
        (REFUSER, BUILDER, vec![pays(REFUSER)], Some(500), Known(0), unknown()),
    ];
    for (place, (recipient, coinbase, sent, offered, whole, without)) in cases.into_iter().enumerate() {
        let claim = claim(&[recipient], offered, mine(anvil.rpc, coinbase, &sent));
        assert_eq!(
            (paid(&anvil.url, &claim).await, paid(&pruned, &claim).await),
            (whole, without),
            "case {place}"
        );
    }

    let balance = || {
        u128::from_str_radix(
            &anvil.rpc.call("eth_getBalance", &json!([OWNER, "latest"])).as_str().unwrap()[2..],
            16,
        )
        .unwrap()
    };
    let before = balance();
    let tipped = mine(anvil.rpc, OWNER, &[(STRANGER, TIPPER, 500, None), other]);
    let gain = balance() - before;
    assert_eq!(paid(&anvil.url, &claim(&[OWNER], Some(gain), tipped)).await, Known(gain));
    let fees = paid(&anvil.url, &claim(&[OWNER], None, tipped)).await;
    assert_eq!(fees, Unchecked(gain - 500), "the tip may be a deposit");
    assert_eq!(paid(&pruned, &claim(&[OWNER], Some(gain), tipped)).await, unknown());
    let sold = mine(anvil.rpc, OWNER, &[through(OWNER, OWNER)]);
    let fees = paid(&pruned, &claim(&[OWNER], None, sold)).await;
    assert_eq!(paid(&anvil.url, &claim(&[OWNER], None, sold)).await, fees);
}

#[tokio::test]
async fn a_deposit_through_a_contract_is_no_income_of_the_vault_whose_block_it_is() {
    let anvil = chain();
    let block = mine(anvil.rpc, VAULT, &[(STRANGER, FORWARDER, 32 * 10_u128.pow(18), Some(VAULT))]);
    let fees = paid(&pruned(anvil.rpc), &claim(&[VAULT], None, block)).await.value().unwrap();
    assert_eq!(paid(&anvil.url, &claim(&[VAULT], None, block)).await, Figure::Unchecked(fees));
    assert_eq!(paid(&anvil.url, &claim(&[VAULT], Some(fees), block)).await, Figure::Unchecked(fees));
}

#[tokio::test]
async fn a_tip_that_the_recipient_sends_on_leaves_no_smaller_sum_known() {
    let anvil = chain();
    let tipped = mine(anvil.rpc, SPLITTER, &[(STRANGER, TIPPER, 500, None)]);
    let fees = paid(&pruned(anvil.rpc), &claim(&[SPLITTER], None, tipped)).await.value().unwrap();
    assert_eq!(paid(&anvil.url, &claim(&[SPLITTER], Some(fees + 500), tipped)).await, unknown());
}

#[tokio::test]
async fn a_client_whose_balances_stand_still_hides_no_payment_through_a_contract() {
    let anvil = chain();
    let claim = claim(&[OWNER], None, mine(anvil.rpc, BUILDER, &[(BUILDER, FORWARDER, 500, Some(OWNER))]));
    let still = but(anvil.rpc, "eth_getBalance", Ok(json!("0x5")));
    assert_eq!(paid(&still, &claim).await, unknown());
    assert_eq!(ask(&[&still, &anvil.url], &claim).await.unwrap().wei, Figure::Known(500));
}

#[tokio::test]
async fn a_client_that_is_down_behind_or_wrong_gives_no_number_and_the_next_is_asked() {
    let anvil = chain();
    let (rpc, good) = (anvil.rpc, anvil.url.as_str());
    let mut claim = claim(&[VAULT, OWNER], None, mine(rpc, BUILDER, &[(BUILDER, OWNER, 500, None)]));
    let known = Received { wei: Figure::Known(500), account: OWNER };
    let down = serve(|_, _| Err(RpcError::new(-32603, "shutting down")));
    let (behind, expired) =
        (but(rpc, "eth_getBlockByHash", Ok(Value::Null)), but(rpc, "eth_getBlockReceipts", Ok(json!([]))));
    for bad in [down.as_str(), &behind, &expired] {
        assert!(ask(&[bad], &claim).await.is_err());
        assert_eq!(ask(&[bad, good], &claim).await.unwrap(), known);
    }
    let (wrong, pruned) = (but(rpc, "eth_getBalance", Ok(json!("0x5"))), pruned(rpc));
    for urls in [[wrong.as_str(), &pruned], [pruned.as_str(), &wrong]] {
        let wei = ask(&urls, &claim).await.unwrap().wei;
        assert!(
            matches!(&wei, Figure::Unknown(why) if why.starts_with(&wrong) && why.contains("-500 wei")),
            "{wei:?}"
        );
    }
    assert_eq!(ask(&[&wrong, &pruned, good], &claim).await.unwrap(), known);
    let one_by_one = but(rpc, "eth_getBlockReceipts", Err(RpcError::new(-32601, "no such method")));
    assert_eq!(ask(&[&one_by_one], &claim).await.unwrap(), known);

    claim.owed = Owed::new(vec![VAULT], false);
    assert!(
        ask(&[good], &claim).await.is_err(),
        "nothing for the owner is no result while its recipient is in doubt"
    );
}

/// Empty blocks from number 0 on, by slot, with what builder 3 withdraws to the owner in gwei. Each also
/// sweeps 7 gwei of validator 3 to the owner.
fn scripted(blocks: Vec<(u64, u64)>) -> String {
    serve(move |method, params| {
        let of_hash = |hash: &Value| serde_json::from_value::<Root>(hash.clone()).unwrap()[0];
        let block = |place: u8| {
            let Some((slot, gwei)) = blocks.get(usize::from(place)) else { return Value::Null };
            let withdrawal = |(index, gwei): (u64, u64)| json!({ "address": OWNER, "validatorIndex": U64::from(index), "amount": U64::from(gwei) });
            json!({ "number": U64::from(place), "hash": Root::repeat_byte(place), "parentHash": Root::repeat_byte(place.wrapping_sub(1)),
                "timestamp": U64::from(*slot), "miner": BUILDER, "baseFeePerGas": "0x7", "gasUsed": "0x0", "transactions": [],
                "withdrawals": ([(3 | BUILDER_INDEX_FLAG, *gwei), (3, 7)].map(withdrawal)) })
        };
        Ok(match method {
            "eth_getBlockByHash" => block(of_hash(&params[0])),
            "eth_getBlockByNumber" => block(number(&params[0]).try_into().unwrap()),
            "eth_getBalance" => {
                let paid =
                    blocks[..=usize::from(of_hash(&params[1]["blockHash"]))].iter().map(|(_, gwei)| gwei + 7);
                json!(U64::from(paid.sum::<u64>() * 1_000_000_000))
            }
            _ => json!("0x"),
        })
    })
}

#[tokio::test]
async fn a_bid_counts_when_its_withdrawal_has_arrived() {
    let bought = |hash, to| {
        let bid = Some(Bid { builder: 3, gwei: 7, to });
        claim(&[OWNER], Some(0), Payload { hash: Root::repeat_byte(hash), parent: Some(Root::ZERO), bid })
    };
    let (revealed, withheld, seven) = (bought(1, OWNER), bought(99, OWNER), Figure::Known(7_000_000_000));
    assert_eq!(paid(&scripted(vec![(9, 0), (10, 0), (11, 0), (12, 7)]), &revealed).await, seven);
    let early = scripted(vec![(9, 0), (10, 7), (11, 0)]);
    assert!(
        ask(&[&early], &revealed).await.is_err(),
        "neither the bid before it nor a validator's withdrawal"
    );
    assert_eq!(paid(&early, &bought(1, STRANGER)).await, Figure::Known(0));
    assert_eq!(paid(&scripted((9..40).map(|slot| (slot, 0)).collect()), &revealed).await, unknown());

    assert_eq!(paid(&scripted(vec![(9, 0), (11, 0), (24, 7)]), &withheld).await, seven);
    assert!(ask(&[&scripted(vec![(9, 0), (11, 7)])], &withheld).await.is_err());
    let own = claim(&[OWNER], None, Payload { bid: None, ..withheld.payload.unwrap() });
    assert_eq!(paid(&scripted(vec![(9, 0), (11, 0)]), &own).await, Figure::Known(0));
    assert!(
        ask(&[&scripted(vec![(9, 0)])], &own).await.is_err(),
        "a client that is behind shows no withheld payload"
    );
}

/// Stands in the quiet part of a slot.
pub(crate) struct Quiet;

impl DutyClock for Quiet {
    fn now(&self) -> u64 {
        790
    }

    fn may_propose(&self, _: Slot) -> bool {
        false
    }
}

pub(crate) async fn connect(node: &FakeNode) -> BeaconNodes {
    let budgets = Budgets::for_slot(Duration::from_secs(120));
    let urls = vec![node.url.clone()];
    let settings = Settings {
        urls,
        budgets,
        agreement: 1,
        spare_connections: 1,
        watches_relays: false,
        split_file: None,
    };
    let anything =
        Expectations { preset: None, seconds_per_slot: None, chain_id: None, genesis_validators_root: None };
    BeaconNodes::connect(&settings, anything).await.unwrap().0
}

#[tokio::test]
async fn a_payment_is_entered_into_a_final_epoch_after_a_restart_or_given_up() {
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
    let (anvil, node, dir) = (chain(), FakeNode::start().await, tempfile::tempdir().unwrap());
    let (rpc, is_up) = (anvil.rpc, Arc::new(AtomicBool::new(false)));
    let switch = Arc::clone(&is_up);
    let url = serve(
        move |method, params| {
            if switch.load(Ordering::Relaxed) { rpc.ask(method, params) } else { Ok(Value::Null) }
        },
    );
    let entry = Entry {
        index: 1,
        owner: OWNER,
        operators: vec![1, 2, 3, 4],
        attestations: Figure::Known(1),
        sync_committee: Figure::Known(0),
        blocks: Figure::Known(2),
        received: Figure::Unknown("down".to_owned()),
        estimates: Estimates::default(),
        block_rows: vec![BlockRewards { slot: 10, validator_index: 1, ..BlockRewards::default() }],
    };
    let claims = vec![claim(&[OWNER], None, mine(rpc, BUILDER, &[(BUILDER, OWNER, 500, None)]))];
    let (account, books) = (
        EpochRecord { closing: Root::ZERO, entries: vec![entry], claims },
        Books::new(dir.path(), true, TIMES),
    );
    for epoch in [1, 200].map(Epoch) {
        books.write(epoch, &account).unwrap();
        books.make_final(epoch).unwrap();
    }

    let books = Books::new(dir.path(), true, TIMES);
    books.list().unwrap();
    let (beacon, pace) = (connect(&node).await, Pace::new(&Quiet, 1_000, 8, true));
    // A long slot, so that no busy machine runs out of time.
    let times = Times { slot_millis: 120_000, ..TIMES };
    let payments = Payments { beacon: &beacon, urls: vec![url.parse().unwrap()], times, pace: &pace };
    payments.catch_up(&books, books.claimed_epochs(), None, Epoch(257), false).await.unwrap();
    assert_eq!(books.claimed_epochs(), [Epoch(200)]);
    is_up.store(true, Ordering::Relaxed);
    payments.catch_up(&books, books.claimed_epochs(), None, Epoch(258), true).await.unwrap();
    let sums = |epoch| {
        let total = books.read(Epoch(epoch), &Filter::default()).total;
        (total.gwei.unwrap().earned, total.received_wei)
    };
    assert_eq!(([1, 200].map(sums), books.claimed_epochs().len()), ([(3, None), (3, Some(Wei(500)))], 0));
}
