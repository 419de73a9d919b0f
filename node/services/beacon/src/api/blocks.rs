//! Fetches the best block built by a deadline.
//!
//! Every beacon node on the chosen head (`belief`) is asked concurrently, and only once: it falls back to a
//! local payload if its relay is silent, and a retry would build a second block. It is asked again, without
//! builders, only if it fails, or at the last moment that can save the slot. A lagging node would build on an
//! old parent, and one that was recently offline would miss attestations, so these are asked only if the
//! others fail or are silent. Requests prefer SSZ but accept JSON. Body sizes are limited
//! ([`crate::http::MAX_BODY`]). For Gloas and later, see `payloads`.

use crate::api::builders::{BidTerms, BuilderConfig};
use crate::api::offers::{BlockOffer, PayloadFacts, ReportedValue, sort_by_worth};
use crate::api::payloads;
use crate::ask::panel::Chosen;
use crate::belief::question::{Basis, Question};
use crate::http::call::Call;
use crate::http::error::{CallError, NodeName, Result};
use crate::http::{Encoding, Reply, Request};
use crate::node::Node;
use crate::node::optimism::{NamedBlock, Vouches};
use crate::node::relay::RelayState;
use crate::nodes::BeaconNodes;
use futures::future::select_ok;
use reqwest::header::HeaderValue;
use serde::Deserialize;
use serde_json::value::RawValue;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;
use types::beacon::AnyProposedBlock;
use types::beacon::gloas::proposal::OwnPayload;
use types::{Address, BeaconFork, PresetName, Root, SignatureBytes, Slot};

/// The point at infinity, used as the RANDAO reveal of a block that nobody will sign.
const NO_RANDAO: SignatureBytes = {
    let mut bytes = [0; 96];
    bytes[0] = 0xc0;
    SignatureBytes(bytes)
};

/// A block production request.
#[derive(Debug, Clone)]
pub struct BlockRequest {
    /// Its slot.
    pub slot: Slot,
    /// RANDAO reveal.
    pub randao: SignatureBytes,
    /// Its graffiti.
    pub graffiti: [u8; 32],
    /// Builder boost factor: 0 prefers the local payload, 100 whichever pays more, 2^64-1 builders.
    pub boost: u64,
    /// Builder settings, from Gloas on.
    pub builders: BuilderConfig,
    /// The expected fee recipient, if known. A block paying another is taken only if no node brings a better
    /// one by the last resort.
    pub fee_recipient: Option<Address>,
    /// How long to wait for a better block once one has arrived, from the request.
    pub wait: Duration,
    /// Delay after which a beacon node that has not responded is also asked for a local block; longer than
    /// `wait`.
    pub last_resort: Duration,
    /// Slot of the oldest parent on which the block would not be orphaned, if known.
    pub oldest_parent: Option<Slot>,
}

impl BlockRequest {
    /// Requests the first block that arrives, from a builder if that pays more.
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

    /// Requests a local block that nobody will sign; needs no key.
    #[must_use]
    pub fn unsigned(slot: Slot) -> Self {
        Self { boost: 0, ..Self::new(slot, NO_RANDAO) }
    }

    /// The RANDAO part of the URL query.
    pub(crate) fn randao_query(&self) -> String {
        let skip = if self.randao == NO_RANDAO { "&skip_randao_verification" } else { "" };
        format!("randao_reveal={}{skip}", self.randao)
    }

    fn block_query(&self, fork: BeaconFork) -> Result<Request> {
        if fork.is_gloas() {
            return payloads::block_query(self);
        }
        let (Self { slot, graffiti, boost, .. }, reveal) = (self, self.randao_query());
        let path = format!(
            "/eth/v3/validator/blocks/{}?{reveal}&graffiti={}&builder_boost_factor={boost}",
            slot.0,
            Root::from(*graffiti)
        );
        Ok(Request::get(path).prefer_ssz())
    }
}

/// A block to propose, and who built it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProducedBlock {
    /// The block: blinded if its payload comes from a relay, else with its blobs.
    pub proposal: AnyProposedBlock,
    /// From Gloas on, the payload if the beacon node built it locally. It is published once its envelope is
    /// signed.
    pub payload: Option<Box<OwnPayload>>,
    /// Producing beacon node.
    pub node: NodeName,
    /// All blocks received in time, this one first.
    pub offers: Vec<BlockOffer>,
}

/// One node's block.
struct BuiltBlock {
    proposal: AnyProposedBlock,
    payload: Option<OwnPayload>,
    builder_url: Option<HeaderValue>,
    said: ReportedValue,
}

impl BuiltBlock {
    fn parent(&self) -> Root {
        PayloadFacts::of(&self.proposal).parent
    }

    fn offer(&self, node: &Node, request: &BlockRequest) -> BlockOffer {
        // A gossiped bid cannot promise a payment.
        let is_direct = self.builder_url.is_some() || PayloadFacts::of(&self.proposal).promised_wei > 0;
        let direct = is_direct.then(|| request.builders.terms_of(self.builder_url.as_ref())).flatten();
        let terms = direct.unwrap_or(BidTerms { boost: request.boost, max_execution_payment: 0 });
        BlockOffer::new(node.name.clone(), (&self.proposal, self.payload.as_ref()), self.said, terms)
    }
}

impl BeaconNodes {
    /// Fetches the best block that the beacon nodes build.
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
            validate_block(&proposal, request.slot, request.randao)?;
            Ok(BuiltBlock {
                proposal,
                payload,
                builder_url: reply.builder_url.clone(),
                said: ReportedValue::of(reply),
            })
        };
        let parent = |built: &BuiltBlock| (NamedBlock::Head(built.parent()), Vouches::Payload);
        let local = BlockRequest { boost: 0, builders: BuilderConfig::default(), ..request.clone() };
        let (wanted, local) = (&request.block_query(fork)?, &local.block_query(fork)?);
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
        let basis = |node: &Node, built: &BuiltBlock| {
            let parent = built.parent();
            let pays_another = built.offer(node, request).has_wrong_fee_recipient(request.fee_recipient);
            Basis { root: Some(parent), slot: self.slot_of(parent).or(node.health().head_slot), pays_another }
        };
        // The local block that is requested at the last resort takes a moment too.
        let last_resort =
            request.last_resort.saturating_add(self.budgets().choice).min(self.budget(call).total);
        let question =
            |belief| Question::block(belief, request.slot, request.oldest_parent, request.wait, last_resort);
        let panel = self.panel(call, Some(request.slot.saturating_sub(1)), question)?;
        let chosen = panel.choose(ask, basis, |one, other| one.parent() == other.parent()).await?;
        self.best_of(request, chosen).ok_or_else(|| self.no_usable_node(call))
    }

    fn best_of(
        &self,
        request: &BlockRequest,
        Chosen { best, worse }: Chosen<BuiltBlock>,
    ) -> Option<ProducedBlock> {
        let offer = |node: &Node, built: &BuiltBlock| {
            let offer = built.offer(node, request);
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
        // The caller reports on the chosen block.
        for offer in offers.iter().skip(1).filter(|offer| offer.has_wrong_fee_recipient(fee_recipient)) {
            let paid = offer.facts.fee_recipient.unwrap_or_default();
            tracing::warn!(node = %offer.node, %paid, "skipped a block with a wrong fee recipient: check the beacon node's settings");
            self.tell_again();
        }
        let BuiltBlock { proposal, payload, builder_url, .. } = built.into_iter().next()?;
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
}

/// JSON wrapper of a produced block.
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
            let fork = require_before_gloas(
                reply.version.ok_or_else(|| CallError::missing_header("Eth-Consensus-Version"))?,
            )?;
            let blinded =
                reply.blinded.ok_or_else(|| CallError::missing_header("Eth-Execution-Payload-Blinded"))?;
            AnyProposedBlock::of_ssz(preset, fork, blinded, &reply.body).map_err(CallError::malformed)
        }
        Encoding::Json => {
            let BlockJson { version, execution_payload_blinded, data } =
                serde_json::from_slice(&reply.body).map_err(CallError::malformed)?;
            let (fork, blinded) = (require_before_gloas(version)?, execution_payload_blinded);
            AnyProposedBlock::of_json(preset, fork, blinded, data.get().as_bytes())
                .map_err(CallError::malformed)
        }
    }
}

/// Rejects Gloas, which this endpoint cannot serve.
fn require_before_gloas(fork: BeaconFork) -> Result<BeaconFork, CallError> {
    if fork.is_gloas() {
        Err(CallError::Malformed(format!("{fork} block in a slot before that fork")))
    } else {
        Ok(fork)
    }
}

/// Checks the block's slot and RANDAO reveal against the request; the chain would reject a mismatch.
fn validate_block(block: &AnyProposedBlock, slot: Slot, randao: SignatureBytes) -> Result<(), CallError> {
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
