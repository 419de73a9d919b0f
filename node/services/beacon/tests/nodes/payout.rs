//! Whether a block of the chain has paid, by its payload.

use crate::support::*;
use alloy_primitives::Bytes;
use alloy_rlp::Header;
use beacon::{BeaconNodes, Paid, Payout};
use serde_json::{Value, json};
use types::{Address, Root, Slot};

const OWNER: Address = Address::repeat_byte(0xab);
const BUILDER: Address = Address::repeat_byte(0xbd);
const OTHER: Address = Address::repeat_byte(0x11);
const BLOCK: Root = Root::repeat_byte(21);
const PATH_BLOCKS: &str = "/eth/v2/beacon/blocks/";

/// The signed example of EIP-155, which sends one ether to 0x3535….
const EXAMPLE: &str = "0xf86c098504a817c800825208943535353535353535353535353535353535353535880de0b6b3a76400008025a028ef61340bd939bc2195fe537567866003e1a15d3c71ff63e1590620aa636276a067cbe9d8997f761aecb703304b3800ccf555c9f3dc64214b297fb1966a3b6d83";

/// A transaction of this type, 0 for one without, up to its data.
fn transaction(kind: u8, to: Address, value: u64, data: &[u8]) -> Bytes {
    let before = 3 + usize::from(kind.min(2));
    let fields = [
        vec![1; before],
        alloy_rlp::encode(to.as_slice()),
        alloy_rlp::encode(value),
        alloy_rlp::encode(data),
    ];
    let (fields, mut bytes) = (fields.concat(), if kind == 0 { vec![] } else { vec![kind] });
    Header { list: true, payload_length: fields.len() }.encode(&mut bytes);
    [bytes, fields].concat().into()
}

/// The recorded block of slot 21 with another payload.
fn block(fee_recipient: Address, transactions: &[Bytes]) -> Answer {
    let mut message = serde_json::from_str::<Value>(BLOCK_JSON).unwrap()["data"]["block"].take();
    message["body"]["execution_payload"]["fee_recipient"] = json!(fee_recipient);
    message["body"]["execution_payload"]["transactions"] = json!(transactions);
    Answer::ok(&json!({ "version": "fulu", "data": { "message": message } }).to_string())
}

async fn connect(node: &FakeNode) -> BeaconNodes {
    BeaconNodes::connect(&settings(&[node]), ANYTHING).await.unwrap().0
}

#[tokio::test]
async fn a_payment_is_found_in_every_type_of_transaction_and_nothing_else_is_taken_for_one() {
    let node = FakeNode::start().await;
    let nodes = connect(&node).await;
    let paid = async |transactions: &[Bytes]| {
        node.on(PATH_BLOCKS, block(BUILDER, transactions));
        nodes.payout(BLOCK, Slot(21), &[Address::repeat_byte(0x35), OWNER]).await.unwrap().paid
    };
    let others = vec![transaction(2, OTHER, 5, &[]); 20];
    let before_others = |first| [vec![first], others.clone()].concat();
    assert_eq!(paid(&[EXAMPLE.parse().unwrap()]).await, Paid::Yes);
    for kind in 0..=4 {
        assert_eq!(paid(&before_others(transaction(kind, OWNER, 5, &[]))).await, Paid::Yes, "{kind}");
        assert_eq!(paid(&[transaction(kind, OWNER, 0, &[])]).await, Paid::No, "{kind}");
        assert_eq!(paid(&[transaction(kind, OTHER, 5, &[])]).await, Paid::No, "{kind}");
    }
    assert_eq!(paid(&[]).await, Paid::No);
    let forwarded = transaction(2, OTHER, 5, &[&[9; 4], OWNER.as_slice()].concat());
    assert_eq!(paid(&before_others(forwarded.clone())).await, Paid::No, "somebody else's call");
    assert_eq!(paid(&[forwarded]).await, Paid::Perhaps);
    assert_eq!(paid(&[transaction(9, OWNER, 5, &[])]).await, Paid::Perhaps, "a type to come");
    let whole = transaction(2, OTHER, 5, &[1; 60]);
    let cut: Vec<Bytes> = (0..whole.len()).map(|end| whole.slice(..end)).chain([[0xff; 9].into()]).collect();
    assert_eq!(paid(&cut).await, Paid::No);
}

#[tokio::test]
async fn a_block_that_is_not_given_is_not_known_and_no_fault_of_the_node() {
    let node = FakeNode::start().await;
    let nodes = connect(&node).await;
    node.then(PATH_BLOCKS, [refusal(500, "no payload"), Answer::ok(SIGNED_JSON), block(OWNER, &[])]);
    for slot in [21, 21, 22] {
        nodes.payout(BLOCK, Slot(slot), &[OWNER]).await.unwrap_err();
        assert_eq!(nodes.status().nodes[0].failed_permille, 0);
    }
    assert_eq!(
        nodes.payout(BLOCK, Slot(21), &[OWNER]).await,
        Ok(Payout { fee_recipient: OWNER, paid: Paid::Yes })
    );
}

#[tokio::test]
async fn from_gloas_on_the_envelope_says_who_is_paid() {
    let mut recorded: Value = serde_json::from_str(include_str!("../answers/block_gloas.json")).unwrap();
    let mut message = recorded["data"]["execution_payload_envelope"].take();
    message["payload"]["fee_recipient"] = json!(OTHER);
    let root = serde_json::from_value(message["beacon_block_root"].clone()).unwrap();
    let node = FakeNode::start().await;
    node.on(PATH_SPEC, changed(SPEC, "GLOAS_FORK_EPOCH", "1"));
    let answer = json!({ "data": { "message": message } }).to_string();
    node.on("/eth/v1/beacon/execution_payload_envelopes/", Answer::ok(&answer));
    let nodes = connect(&node).await;
    assert_eq!(
        nodes.payout(root, Slot(17), &[OWNER]).await,
        Ok(Payout { fee_recipient: OTHER, paid: Paid::No })
    );
    assert_eq!(nodes.payout(root, Slot(17), &[OTHER]).await.unwrap().paid, Paid::Yes);
    nodes.payout(BLOCK, Slot(17), &[OTHER]).await.unwrap_err();
}
