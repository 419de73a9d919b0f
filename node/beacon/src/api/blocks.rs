//! Blocks: the best that the nodes in step build by a deadline, published through all.
//!
//! Every node that is synced on the chosen head (`belief`) is asked at once, and once: it falls back to its own payload when its relay is silent, and
//! would build a second block beside the first. It is asked again, without builders, only if it fails, or at the last moment
//! at which that can save the slot. A node that lags would build on an old
//! parent, and one that was cut off a moment ago would build without the votes of that time: these are asked only when the others fail or are silent. What is
//! asked for is SSZ, and JSON is read too; what is sent is SSZ, and JSON to a node that does not take it. The bodies are bounded
//! before they are read ([`crate::http::MAX_BODY`]). From Gloas on blocks are asked for otherwise: see `payloads`.

use crate::api::builders::{BuilderConfig, BuilderEntry};
use crate::api::offers::{Appraisal, BlockOffer, PayloadFacts, sort_by_worth};
use crate::api::payloads;
use crate::ask::broadcast::Outgoing;
use crate::ask::panel::Chosen;
use crate::belief::question::{Basis, Question};
use crate::http::call::Call;
use crate::http::error::{CallError, NodeName, Result};
use crate::http::{Encoding, Reply, Request};
use crate::node::Node;
use crate::node::optimism::{Named, Vouches};
use crate::node::relay::RelayState;
use crate::node::supervise::Query;
use crate::nodes::BeaconNodes;
use futures::future::select_ok;
use reqwest::header::HeaderValue;
use serde::Deserialize;
use serde_json::value::RawValue;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;
use types::beacon::gloas::proposal::OwnPayload;
use types::beacon::{AnyProposedBlock, AnySignedProposal};
use types::{Address, BeaconFork, PresetName, Root, SignatureBytes, Slot};

/// The point at infinity, which stands for the randomness of a block that nobody signs.
const NO_RANDAO: SignatureBytes = {
    let mut bytes = [0; 96];
    bytes[0] = 0xc0;
    SignatureBytes(bytes)
};

/// The block that a proposer wants.
#[derive(Debug, Clone)]
pub struct BlockRequest {
    /// Its slot.
    pub slot: Slot,
    /// Its randomness.
    pub randao: SignatureBytes,
    /// Its graffiti.
    pub graffiti: [u8; 32],
    /// The weight of builders against the local execution client: 0 local, 100 whichever pays more, 2^64-1 builders.
    pub boost: u64,
    /// What is wanted of builders from Gloas on.
    pub builders: BuilderConfig,
    /// Who is to be paid, if that is known: a block for anybody else is the last choice.
    pub fee_recipient: Option<Address>,
    /// How long after the request a better block is waited for, once there is one.
    pub wait: Duration,
    /// How long after the request a node that has not answered is asked for a local block too; longer than `wait`.
    pub last_resort: Duration,
    /// The slot of the oldest parent on which the block would not be orphaned, if that is known.
    pub oldest_parent: Option<Slot>,
}

impl BlockRequest {
    /// For the first block that comes, a builder's if its node finds that it pays more.
    #[must_use]
    pub fn new(slot: Slot, randao: SignatureBytes) -> Self {
        Self {
            slot,
            randao,
            graffiti: [0; 32],
            boost: 100,
            builders: BuilderConfig::default(),
            fee_recipient: None,
            wait: Duration::ZERO,
            last_resort: Duration::MAX,
            oldest_parent: None,
        }
    }

    /// For a local block that nobody will sign, without a proposer's key.
    #[must_use]
    pub fn unsigned(slot: Slot) -> Self {
        Self { boost: 0, ..Self::new(slot, NO_RANDAO) }
    }

    /// The randomness as the query has it.
    pub(crate) fn reveal(&self) -> String {
        let skip = if self.randao == NO_RANDAO { "&skip_randao_verification" } else { "" };
        format!("randao_reveal={}{skip}", self.randao)
    }

    fn question(&self, fork: BeaconFork) -> Result<Query> {
        if fork.is_gloas() {
            return payloads::question(self);
        }
        let (Self { slot, graffiti, boost, .. }, reveal) = (self, self.reveal());
        let path = format!(
            "/eth/v3/validator/blocks/{}?{reveal}&graffiti={}&builder_boost_factor={boost}",
            slot.0,
            Root::from(*graffiti)
        );
        Ok(Request::get(path).prefer_ssz().into())
    }
}

/// A block to propose, and who built it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProducedBlock {
    /// The block: blinded if its payload comes from a relay, else with its blobs.
    pub proposal: AnyProposedBlock,
    /// Its payload, from Gloas on, where the node has built that itself: to be published when its envelope is signed.
    pub payload: Option<Box<OwnPayload>>,
    /// The node that gave it.
    pub node: NodeName,
    /// All blocks that came in time, this one first.
    pub offers: Vec<BlockOffer>,
}

/// One node's answer.
struct Built {
    proposal: AnyProposedBlock,
    payload: Option<OwnPayload>,
    builder_url: Option<HeaderValue>,
    said: Appraisal,
}

impl Built {
    fn parent(&self) -> Root {
        PayloadFacts::of(&self.proposal).parent
    }
}

impl BeaconNodes {
    /// The best block that the nodes build for this request.
    ///
    /// # Errors
    /// See [`BeaconError`](crate::BeaconError).
    pub async fn produce_block(&self, request: &BlockRequest) -> Result<ProducedBlock> {
        let call = Call::ProduceBlock;
        let (fork, preset) = (self.fork_of(call, request.slot)?, self.preset(call)?);
        let read = |reply: &Reply| {
            let (proposal, payload) = if fork.is_gloas() {
                payloads::read(reply, preset)?
            } else {
                (read_block(reply, preset)?, None)
            };
            answers(&proposal, request.slot, request.randao)?;
            Ok(Built {
                proposal,
                payload,
                builder_url: reply.builder_url.clone(),
                said: Appraisal::of(reply),
            })
        };
        let parent = |built: &Built| (Named::Head(built.parent()), Vouches::Payload);
        let local = BlockRequest { boost: 0, builders: BuilderConfig::default(), ..request.clone() };
        let (wanted, local) = (&request.question(fork)?, &local.question(fork)?);
        let asks_builders = request.boost > 0 || !request.builders.builders.is_empty();
        let ask = |node: Arc<Node>, deadline| async move {
            let ask =
                |question| self.supervision().ask_verified(&node, call, question, deadline, read, parent);
            let mut first = Box::pin(ask(wanted));
            if !asks_builders {
                return first.await;
            }
            match timeout(request.last_resort, &mut first).await {
                Ok(Err(error @ (CallError::Status { .. } | CallError::Malformed(_)))) => {
                    tracing::debug!(node = %node.name, %error, "builder block request failed: requesting a local block");
                    ask(local).await
                }
                Ok(answer) => answer,
                Err(_) => {
                    tracing::warn!(node = %node.name, "block request timed out, requesting a local block: check the beacon node's builder timeout and its load");
                    select_ok([first, Box::pin(ask(local))]).await.map(|(built, _)| built)
                }
            }
        };
        let basis = |node: &Node, built: &Built| {
            let parent = built.parent();
            Basis { root: Some(parent), slot: self.slot_of(parent).or(node.health().head_slot) }
        };
        let question = |belief| Question::block(belief, request.slot, request.oldest_parent, request.wait);
        let panel = self.panel(call, Some(request.slot.saturating_sub(1)), question)?;
        let chosen = panel.choose(ask, basis, |one, other| one.parent() == other.parent()).await?;
        self.best_of(request, chosen).ok_or_else(|| self.no_usable_node(call))
    }

    fn best_of(
        &self,
        request: &BlockRequest,
        Chosen { best, worse }: Chosen<Built>,
    ) -> Option<ProducedBlock> {
        let offer = |node: &Node, built: &Built| {
            let is_its =
                |entry: &&BuilderEntry| built.builder_url.as_ref().is_some_and(|url| *url == entry.url);
            let entry = request.builders.builders.iter().find(is_its);
            let terms = entry.map_or((request.boost, 0), |entry| (entry.boost, entry.max_execution_payment));
            let offer = BlockOffer::new(
                node.name.clone(),
                (&built.proposal, built.payload.as_ref()),
                built.said,
                terms,
            );
            if offer.is_builders && built.proposal.is_blinded() {
                node.note_relay(RelayState::Working);
            }
            offer
        };
        let (equals, fee_recipient) = (best.len(), request.fee_recipient);
        let mut all: Vec<_> =
            best.into_iter().chain(worse).map(|(node, built)| (offer(&node, &built), built)).collect();
        sort_by_worth(all.get_mut(..equals)?, fee_recipient);
        let (offers, built): (Vec<_>, Vec<_>) = all.into_iter().unzip();
        // Of the block that is taken the caller tells.
        for offer in offers.iter().skip(1).filter(|offer| offer.pays_another(fee_recipient)) {
            let paid = offer.facts.fee_recipient.unwrap_or_default();
            tracing::warn!(node = %offer.node, %paid, "skipped a block with a wrong fee recipient: check the beacon node's settings");
            self.tell_again();
        }
        let Built { proposal, payload, builder_url, .. } = built.into_iter().next()?;
        if let Some(builder) = builder_url.filter(|_| proposal.fork().is_gloas()) {
            self.bids().note(proposal.block_root(), builder);
        }
        Some(ProducedBlock {
            proposal,
            payload: payload.map(Box::new),
            node: offers.first()?.node.clone(),
            offers,
        })
    }

    /// Publishes a signed block through every node: a full one with its blobs, a blinded one for the node or its relay to complete.
    /// The first node that takes it ends the wait; a node that has the block already says 2xx too, or 202.
    ///
    /// # Errors
    /// See [`BeaconError`](crate::BeaconError); no node took it.
    pub async fn publish_block(&self, proposal: &AnySignedProposal) -> Result<()> {
        let path =
            if proposal.is_blinded() { "/eth/v2/beacon/blinded_blocks" } else { "/eth/v2/beacon/blocks" };
        // Before Gloas there are no bids, and the root would cost the hashing of all transactions.
        let builder =
            proposal.fork().is_gloas().then(|| self.bids().builder_of(proposal.block_root())).flatten();
        let fork = proposal.fork().name();
        let request = Request::post_ssz(path.into(), proposal.as_ssz_bytes().into());
        let request = request.version(fork).builder_url(builder.clone());
        let proposal = Arc::new(proposal.clone());
        let in_json = move || {
            let body = serde_json::to_vec(proposal.as_ref()).ok()?;
            Some(Request::post(path.into(), body.into()).version(fork).builder_url(builder.clone()))
        };
        self.submit(Call::PublishBlock, Outgoing::or_in_json(request, Box::new(in_json))).await.map(|_| ())
    }
}

/// The envelope of a produced block.
#[derive(Deserialize)]
struct BlockJson<'a> {
    version: BeaconFork,
    execution_payload_blinded: bool,
    #[serde(borrow)]
    data: &'a RawValue,
}

fn read_block(reply: &Reply, preset: PresetName) -> Result<AnyProposedBlock, CallError> {
    match reply.encoding {
        Encoding::Ssz => {
            let fork = before_gloas(
                reply.version.ok_or_else(|| CallError::missing_header("Eth-Consensus-Version"))?,
            )?;
            let blinded =
                reply.blinded.ok_or_else(|| CallError::missing_header("Eth-Execution-Payload-Blinded"))?;
            AnyProposedBlock::of_ssz(preset, fork, blinded, &reply.body).map_err(CallError::malformed)
        }
        Encoding::Json => {
            let BlockJson { version, execution_payload_blinded, data } =
                serde_json::from_slice(&reply.body).map_err(CallError::malformed)?;
            let (fork, blinded) = (before_gloas(version)?, execution_payload_blinded);
            AnyProposedBlock::of_json(preset, fork, blinded, data.get().as_bytes())
                .map_err(CallError::malformed)
        }
    }
}

/// A block of Gloas is no answer to this form of the call.
fn before_gloas(fork: BeaconFork) -> Result<BeaconFork, CallError> {
    if fork.is_gloas() {
        Err(CallError::Malformed(format!("{fork} block in a slot before that fork")))
    } else {
        Ok(fork)
    }
}

/// Holds a block against the question: one for another slot or with other randomness would be refused by the chain.
fn answers(block: &AnyProposedBlock, slot: Slot, randao: SignatureBytes) -> Result<(), CallError> {
    if block.slot() != slot {
        return Err(CallError::Malformed(format!(
            "got a block for slot {}, requested slot {slot}",
            block.slot()
        )));
    }
    if block.randao_reveal() != randao {
        return Err(CallError::Malformed("the block's RANDAO reveal differs from the requested one".into()));
    }
    Ok(())
}
