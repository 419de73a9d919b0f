//! A block and its payload over HTTP: what is sent, and how each client's answers are understood. The order
//! and the pauses are tested beside `ask::publication`.

use crate::gloas::{BLOCK_SSZ, PATH_BLOCK, PATH_ENVELOPES, WITH_PAYLOAD, connect, produce};
use crate::support::*;
use beacon::{BeaconError, BeaconNodes, PublicationTimes};
use futures::FutureExt;
use std::time::Duration;
use types::beacon::AnySignedProposal;
use types::beacon::gloas::proposal::SignedEnvelopeContents;
use types::{Encode, SignatureBytes};

/// Repeats at once, and neither gives up nor sends a payload blindly while a test lasts.
const REPEATING: PublicationTimes = PublicationTimes {
    last_call: Duration::from_secs(600),
    block_due: Duration::from_secs(600),
    due: Duration::from_secs(600),
    end: Duration::from_secs(600),
    retry: Duration::from_millis(5),
    max_pause: Duration::from_millis(50),
    stall: Duration::from_secs(600),
};

struct Signed {
    nodes: BeaconNodes,
    block: AnySignedProposal,
    payload: SignedEnvelopeContents,
}

impl Signed {
    /// The last of the nodes builds the block.
    async fn at(fakes: &[&FakeNode]) -> Self {
        fakes[fakes.len() - 1].on(PATH_BLOCK, Answer::SszWith(BLOCK_SSZ.to_vec(), WITH_PAYLOAD));
        let nodes = connect(fakes).await;
        let produced = produce(&nodes).await.unwrap();
        let signature = SignatureBytes([9; 96]);
        Self {
            nodes,
            block: produced.proposal.sign(signature),
            payload: produced.payload.unwrap().sign(signature),
        }
    }

    fn header_path(&self) -> String {
        format!("/eth/v1/beacon/headers/{}", self.block.block_root())
    }

    async fn publish(&self, times: PublicationTimes) -> Result<(), BeaconError> {
        let (block, outlet) = self.nodes.publish_block(&self.block, times);
        let publishing = async { tokio::try_join!(block.wait(), outlet.publish(self.payload.clone())) };
        tokio::time::timeout(Duration::from_secs(30), publishing).await.unwrap().map(|_| ())
    }
}

fn header() -> Answer {
    Answer::ok(r#"{"data":{"header":{"message":{"slot":"17"}}}}"#)
}

async fn taking_all() -> FakeNode {
    let node = FakeNode::start().await;
    node.on(PATH_PUBLISH, Answer::ok(""));
    node.on(PATH_ENVELOPES, Answer::ok(""));
    node
}

#[tokio::test]
async fn a_payload_goes_to_every_node_with_its_blobs_and_stays_in_json_where_ssz_was_rejected() {
    let of_json = taking_all().await;
    let of_ssz = taking_all().await;
    let answers = [refusal(415, "unsupported"), refusal(400, "block root is unknown"), Answer::ok("")];
    of_json.then(PATH_ENVELOPES, answers);
    let signed = Signed::at(&[&of_json, &of_ssz]).await;
    signed.publish(REPEATING).await.unwrap();
    signed.nodes.until_published().await;
    let in_ssz = &of_ssz.seen(PATH_ENVELOPES)[0];
    assert_eq!(in_ssz.body, signed.payload.as_ssz_bytes());
    let [_, in_json, again] = &of_json.seen(PATH_ENVELOPES)[..] else { panic!("not three requests") };
    assert_eq!(in_json.body, again.body);
    for seen in [in_json, in_ssz] {
        assert_eq!(seen.headers["eth-blob-data-included"], "true");
        assert_eq!(seen.headers["eth-consensus-version"], "gloas");
        assert_eq!(seen.headers["accept"], "application/json");
    }
    let body: serde_json::Value = serde_json::from_slice(&in_json.body).unwrap();
    let recorded: serde_json::Value = serde_json::from_str(crate::gloas::BLOCK_JSON).unwrap();
    let lower = |value: &serde_json::Value| value.to_string().to_lowercase();
    let sent = &body["signed_execution_payload_envelope"]["message"];
    assert_eq!(lower(sent), lower(&recorded["data"]["execution_payload_envelope"]));
}

#[tokio::test]
async fn a_payload_that_got_202_is_sent_again_beside_a_node_that_hangs() {
    let hung = FakeNode::start().await;
    hung.on(PATH_PUBLISH, Answer::Never);
    let nimbus = taking_all().await;
    nimbus.then(PATH_ENVELOPES, [refusal(202, "Missing block by the block_root"), Answer::ok("")]);
    let signed = Signed::at(&[&hung, &nimbus]).await;
    signed.publish(REPEATING).await.unwrap();
    assert_eq!([&nimbus, &hung].map(|node| node.seen(PATH_ENVELOPES).len()), [2, 0]);

    assert!(signed.nodes.until_published().now_or_never().is_none(), "the other node is still tried");
    hung.on(PATH_ENVELOPES, Answer::ok(""));
    hung.on(&signed.header_path(), header());
    signed.nodes.until_published().await;
    assert_eq!(hung.seen(PATH_ENVELOPES).len(), 1);
}

#[tokio::test]
async fn after_any_other_answer_than_200_the_payload_waits_until_the_node_shows_the_block() {
    for answer in [
        refusal(202, "duplicate block"),
        refusal(409, "duplicate block"),
        refusal(500, "BLOCK_ERROR_ALREADY_KNOWN"),
        refusal(400, "invalid"),
        refusal(503, "syncing"),
    ] {
        let node = taking_all().await;
        node.on(PATH_PUBLISH, answer);
        let signed = Signed::at(&[&node]).await;
        let import = async {
            node.wait_for(&signed.header_path(), 3).await;
            assert!(node.seen(PATH_ENVELOPES).is_empty());
            node.on(&signed.header_path(), header());
        };
        tokio::join!(signed.publish(REPEATING), import).0.unwrap();
        assert_eq!(signed.nodes.status().nodes[0].failed_permille, 0);
    }
}

#[tokio::test]
async fn a_duplicate_payload_is_not_sent_again() {
    for answer in [
        refusal(
            400,
            "Failed broadcast validation: Already received execution payload envelope with block root",
        ),
        refusal(500, "EXECUTION_PAYLOAD_ENVELOPE_ERROR_ALREADY_KNOWN"),
    ] {
        let node = taking_all().await;
        node.on(PATH_ENVELOPES, answer);
        let signed = Signed::at(&[&node]).await;
        let path = format!("{PATH_ENVELOPES}/{}", signed.block.block_root());
        node.then(&path, [refusal(404, "not found"), refusal(404, "not found"), Answer::Ssz(vec![1])]);
        signed.publish(REPEATING).await.unwrap();
        assert_eq!(node.seen(PATH_ENVELOPES).len(), 1);
    }
}

#[tokio::test]
async fn a_payload_that_only_got_202_is_refused() {
    let node = taking_all().await;
    node.on(PATH_ENVELOPES, Answer::Json(202, String::new()));
    let error = Signed::at(&[&node]).await.publish(ONCE).await.unwrap_err();
    assert!(error.is_refused() && error.to_string().starts_with("publish_payload: "), "{error}");
}
