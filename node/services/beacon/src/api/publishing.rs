//! The requests that publish a block and its payload at one beacon node. `ask::publication` has their order.
//!
//! A body is encoded once for all nodes and attempts: in SSZ, and in JSON only if a node rejects that.

use crate::ask::publication::{
    BlockOutcome, NotTaken, PayloadOutlet, PublicationTimes, Publisher, Verdict, publish,
};
use crate::http::call::Call;
use crate::http::error::{CallError, NodeName};
use crate::http::{Reply, Request};
use crate::node::supervise::Supervision;
use crate::node::{Node, heads};
use crate::nodes::BeaconNodes;
use serde::Serialize;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use tokio::sync::watch;
use tokio::time::Instant;
use types::beacon::AnySignedProposal;
use types::beacon::gloas::proposal::SignedEnvelopeContents;
use types::{BeaconFork, Encode, Root};

const PATH_ENVELOPES: &str = "/eth/v1/beacon/execution_payload_envelopes";

/// How clients word the refusal of a block or payload that they have. The API has no status for it.
const KNOWN: &[&str] =
    &["already known", "already_known", "already received", "already seen", "alreadyseen", "duplicate block"];

/// A signed object with the requests that publish it.
#[derive(Debug)]
pub struct Encoded<T> {
    object: T,
    in_ssz: Request,
    in_json: OnceLock<Option<Request>>,
}

impl<T: Serialize> Encoded<T> {
    const fn new(object: T, in_ssz: Request) -> Self {
        Self { object, in_ssz, in_json: OnceLock::new() }
    }

    fn in_json(&self) -> Option<&Request> {
        let encode = || Some(self.in_ssz.with_body(serde_json::to_vec(&self.object).ok()?.into()));
        self.in_json.get_or_init(encode).as_ref()
    }
}

impl From<SignedEnvelopeContents> for Encoded<SignedEnvelopeContents> {
    fn from(payload: SignedEnvelopeContents) -> Self {
        let request = Request::post_ssz(PATH_ENVELOPES.into(), payload.as_ssz_bytes().into());
        Self::new(payload, request.version(BeaconFork::Gloas.name()).blobs_included())
    }
}

/// The block that all nodes publish.
struct Block {
    encoded: Encoded<AnySignedProposal>,
    /// Computed only if needed: before Gloas that hashes all transactions.
    root: OnceLock<Root>,
}

impl Block {
    fn root(&self) -> Root {
        *self.root.get_or_init(|| self.encoded.object.block_root())
    }
}

/// One beacon node's part in a publication.
struct HttpPublisher {
    node: Arc<Node>,
    supervision: Arc<Supervision>,
    block: Arc<Block>,
    block_needs_json: AtomicBool,
    payload_needs_json: AtomicBool,
    /// Keeps [`BeaconNodes::until_published`] waiting.
    _running: watch::Receiver<()>,
}

impl HttpPublisher {
    async fn ask<T>(
        &self,
        call: Call,
        request: &Request,
        read: impl FnOnce(&Reply) -> Result<T, CallError>,
    ) -> Result<T, CallError> {
        // Checked at every attempt, as a node may become usable during the slot.
        if !self.supervision.may_ask(&self.node) {
            return Err(CallError::Connect(self.supervision.why_not_ready(&self.node).unwrap_or_default()));
        }
        self.node.ask(call, request, Instant::now() + self.supervision.budgets.of(call).total, read).await
    }

    /// Sends `body` in SSZ, or in JSON from the moment that this node has rejected SSZ.
    async fn send<T: Serialize>(
        &self,
        call: Call,
        body: &Encoded<T>,
        needs_json: &AtomicBool,
    ) -> Result<(), NotTaken> {
        let post = |request| self.ask(call, request, |reply| Ok(reply.merely_accepted));
        if !needs_json.load(Ordering::Relaxed) {
            let answer = post(&body.in_ssz).await;
            if !answer.as_ref().is_err_and(CallError::is_unsupported_encoding) {
                return judge(answer);
            }
        }
        let answer = post(body.in_json().unwrap_or(&body.in_ssz)).await;
        needs_json.store(!answer.as_ref().is_err_and(CallError::is_unsupported_encoding), Ordering::Relaxed);
        judge(answer)
    }
}

/// Interprets the answer to a block or payload, which is `Ok(true)` for 202.
fn judge(merely_accepted: Result<bool, CallError>) -> Result<(), NotTaken> {
    let (verdict, error) = match merely_accepted {
        Ok(false) => return Ok(()),
        Ok(true) => {
            let message = "broadcast, but not reported as imported".to_owned();
            (Verdict::PassedOn, CallError::Status { status: 202, message, failures: Vec::new() })
        }
        Err(error) if error.mentions(KNOWN) => (Verdict::Known, error),
        Err(error @ CallError::Status { status: 500, .. }) => (Verdict::Refused, error),
        Err(error) if error.is_final() => (Verdict::Refused, error),
        Err(error) => (Verdict::Unanswered, error),
    };
    Err(NotTaken { verdict, error })
}

impl Publisher for HttpPublisher {
    type Payload = Encoded<SignedEnvelopeContents>;

    fn name(&self) -> NodeName {
        self.node.name.clone()
    }

    async fn send_block(&self) -> Result<(), NotTaken> {
        self.send(Call::PublishBlock, &self.block.encoded, &self.block_needs_json).await
    }

    async fn send_payload(&self, payload: &Self::Payload) -> Result<(), NotTaken> {
        self.send(Call::PublishPayload, payload, &self.payload_needs_json).await
    }

    async fn has_block(&self) -> Option<bool> {
        let request = heads::request(self.block.root()).optional_if(true);
        match self.ask(Call::Header, &request, heads::read_header).await {
            Ok(_) => Some(true),
            Err(error) => error.is_not_found().then_some(false),
        }
    }

    async fn has_payload(&self) -> bool {
        let request = Request::get(format!("{PATH_ENVELOPES}/{}", self.block.root())).prefer_ssz();
        self.ask(Call::Payload, &request.optional_if(true), |_| Ok(())).await.is_ok()
    }
}

impl BeaconNodes {
    /// Starts to publish a signed block through every beacon node: a full one with its blobs, or a blinded
    /// one for the node or its relay to unblind. From Gloas on, our own payload follows through the outlet.
    #[must_use]
    pub fn publish_block(
        &self,
        proposal: &AnySignedProposal,
        times: PublicationTimes,
    ) -> (BlockOutcome, PayloadOutlet<Encoded<SignedEnvelopeContents>>) {
        let path =
            if proposal.is_blinded() { "/eth/v2/beacon/blinded_blocks" } else { "/eth/v2/beacon/blocks" };
        // Before Gloas there are no bids, and computing the root would hash all transactions.
        let builder =
            proposal.fork().is_gloas().then(|| self.bids().builder_of(proposal.block_root())).flatten();
        let request = Request::post_ssz(path.into(), proposal.as_ssz_bytes().into());
        let request = request.version(proposal.fork().name()).builder_url(builder);
        let block =
            Arc::new(Block { encoded: Encoded::new(proposal.clone(), request), root: OnceLock::new() });
        let publisher = |node: &Arc<Node>| HttpPublisher {
            node: Arc::clone(node),
            supervision: Arc::clone(self.supervision()),
            block: Arc::clone(&block),
            block_needs_json: AtomicBool::new(false),
            payload_needs_json: AtomicBool::new(false),
            _running: self.publications().subscribe(),
        };
        publish(self.all().iter().map(publisher).collect(), times)
    }

    /// Waits until no block or payload is being published at any beacon node.
    pub async fn until_published(&self) {
        self.publications().closed().await;
    }
}
