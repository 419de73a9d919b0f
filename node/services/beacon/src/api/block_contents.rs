//! Reads a block's proposer, parent, bid, attestations and sync committee participation.
//!
//! It uses the blinded block, which has all of that without transactions, as a Gloas block does anyway. The
//! beacon committees of its attestations are fetched separately. The block root is computed from the
//! response, so a block requested by root is authentic.

use crate::api::aggregation::Aggregate;
use crate::http::call::Call;
use crate::http::error::{CallError, Result};
use crate::http::json::{Data, read_json};
use crate::http::quoted::Quoted;
use crate::http::slashing::{SignedMessage, Slashable, Slashing, of_attestations};
use crate::http::{Encoding, Reply, Request};
use crate::node::heads;
use crate::nodes::BeaconNodes;
use serde::Deserialize;
use serde_json::value::RawValue;
use std::fmt;
use std::sync::Arc;
use types::beacon::block::body::BlockBody;
use types::beacon::block::contents::BeaconBlock;
use types::beacon::block::operations::{SignedVoluntaryExit, SyncAggregate};
use types::beacon::gloas::attestation::AttestationGloas;
use types::beacon::{AnyAttestation, Attestation, AttestationElectra, SignedProposal};
use types::preset::{ByPreset, Preset};
use types::{
    BeaconFork, Decode, DecodeError, Encode, Mainnet, Minimal, PresetName, Root, Slot, TreeHash,
    ValidatorIndex,
};

/// A block ID.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum BlockId {
    /// The block with this root, on any branch.
    Root(Root),
    /// The block of this slot on the head's branch.
    Slot(Slot),
}

impl From<Root> for BlockId {
    fn from(root: Root) -> Self {
        Self::Root(root)
    }
}

impl From<Slot> for BlockId {
    fn from(slot: Slot) -> Self {
        Self::Slot(slot)
    }
}

impl fmt::Display for BlockId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Root(root) => root.fmt(f),
            Self::Slot(slot) => slot.fmt(f),
        }
    }
}

/// The validator activity in one block.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BlockVotes {
    /// Root of the block.
    pub root: Root,
    /// Its slot.
    pub slot: Slot,
    /// Its fork.
    pub fork: BeaconFork,
    /// The proposer.
    pub proposer: ValidatorIndex,
    /// Parent block root.
    pub parent_root: Root,
    /// The attestations, in block order.
    pub attestations: Vec<Aggregate>,
    /// One flag per sync committee seat, set if it signed the parent.
    pub sync_seats: Vec<bool>,
    /// Validators that exit in it.
    pub exits: Vec<ValidatorIndex>,
    /// Its bid, from Gloas on.
    pub bid: Option<Bid>,
}

/// What a block's bid says of its own payload and of the one before.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Bid {
    /// The hash of the payload that is to follow the block.
    pub block_hash: Root,
    /// The hash of the payload that it builds on. The parent's payload is on the chain only if it is this
    /// one.
    pub parent_block_hash: Root,
    /// Whether the proposer is to publish the payload, rather than a builder.
    pub is_self_built: bool,
}

impl BeaconNodes {
    /// Fetches a block's validator activity. Its slashings go to [`Self::slashings`].
    ///
    /// # Errors
    /// See [`BeaconError`](crate::BeaconError);
    /// [`BeaconError::is_not_found`](crate::BeaconError::is_not_found) for an empty slot or an unknown root.
    pub async fn block_votes(&self, id: impl Into<BlockId>) -> Result<BlockVotes> {
        let (call, id) = (Call::BlockVotes, id.into());
        let preset = self.preset(call)?;
        let form = if self.is_of_gloas(id).await? { "v2/beacon/blocks" } else { "v1/beacon/blinded_blocks" };
        let request = Request::get(format!("/eth/{form}/{id}")).prefer_ssz();
        let read = |reply: &Reply| {
            let (votes, slashings) = match preset {
                PresetName::Mainnet => read_block::<Mainnet>(reply, ByPreset::Mainnet)?,
                PresetName::Minimal => read_block::<Minimal>(reply, ByPreset::Minimal)?,
            };
            let found = match id {
                BlockId::Root(root) => votes.root == root,
                BlockId::Slot(slot) => votes.slot == slot,
            };
            if found {
                Ok((votes, slashings))
            } else {
                Err(CallError::Malformed(format!("a block other than {id}")))
            }
        };
        let (votes, slashings) = self.read(call, request, read).await?;
        for slashing in slashings {
            let _nobody_listens = self.supervision().block_slashings.send(Arc::new(slashing));
        }
        Ok(votes)
    }

    /// Whether a block is Gloas or later; never while that fork is unscheduled. Fetches the slot of an
    /// unknown root.
    async fn is_of_gloas(&self, id: BlockId) -> Result<bool> {
        let call = Call::BlockVotes;
        if !self.fork_of(call, Slot(u64::MAX))?.is_gloas() {
            return Ok(false);
        }
        let slot = match id {
            BlockId::Slot(slot) => slot,
            BlockId::Root(root) => match self.heads().slot_of(root) {
                Some(slot) => slot,
                None => self.read(Call::Header, heads::request(root), heads::read_header).await?.slot,
            },
        };
        Ok(self.fork_of(call, slot)?.is_gloas())
    }

    /// Fetches the members of each beacon committee of a slot, in order and by committee index, on the head's
    /// branch. They locate a validator's bit in a multi-committee attestation. The slot's epoch must be
    /// within one of the head's. A mainnet slot has some 30,000 members.
    ///
    /// # Errors
    /// See [`BeaconError`](crate::BeaconError).
    pub async fn committees(&self, slot: Slot) -> Result<Vec<Vec<ValidatorIndex>>> {
        let call = Call::Committees;
        let epoch = self.epoch_of(call, slot)?;
        let path = format!("/eth/v1/beacon/states/head/committees?epoch={}&slot={}", epoch.0, slot.0);
        let read =
            |reply: &Reply| committees_by_index(read_json::<Data<Vec<CommitteeJson>>>(reply)?.data, slot);
        self.read(call, Request::get(path), read).await
    }
}

#[derive(Deserialize)]
struct CommitteeJson {
    index: Quoted,
    slot: Quoted,
    validators: Vec<Quoted>,
}

/// Orders the committees by index; each must appear exactly once.
fn committees_by_index(
    committees: Vec<CommitteeJson>,
    slot: Slot,
) -> Result<Vec<Vec<ValidatorIndex>>, CallError> {
    let wrong = || CallError::Malformed(format!("missing, duplicate or wrong committees for slot {slot}"));
    let mut found: Vec<Option<Vec<ValidatorIndex>>> = vec![None; committees.len()];
    for committee in committees {
        let place = usize::try_from(committee.index.0).ok().and_then(|index| found.get_mut(index));
        match place {
            Some(place @ None) if committee.slot.0 == slot.0 => {
                *place =
                    Some(committee.validators.into_iter().map(|index| ValidatorIndex(index.0)).collect());
            }
            Some(_) | None => return Err(wrong()),
        }
    }
    found.into_iter().map(|members| members.ok_or_else(wrong)).collect()
}

#[derive(Deserialize)]
struct BlockJson<'a> {
    version: BeaconFork,
    #[serde(borrow)]
    data: &'a RawValue,
}

fn read_block<P: Preset>(
    reply: &Reply,
    layout: fn(AttestationElectra<P>) -> AnyAttestation,
) -> Result<(BlockVotes, Vec<Slashing>), CallError> {
    let block = match reply.encoding {
        Encoding::Ssz => {
            let fork = reply.version.ok_or_else(|| CallError::missing_header("Eth-Consensus-Version"))?;
            SignedProposal::<P>::from_ssz(fork, !fork.is_gloas(), &reply.body)
                .map_err(CallError::malformed)?
        }
        Encoding::Json => {
            let BlockJson { version, data } =
                serde_json::from_slice(&reply.body).map_err(CallError::malformed)?;
            SignedProposal::<P>::from_json(version, !version.is_gloas(), data.get().as_bytes())
                .map_err(CallError::malformed)?
        }
    };
    Ok((votes_of(&block, layout)?, slashings_of(&block)))
}

fn slashings_of<P: Preset>(block: &SignedProposal<P>) -> Vec<Slashing> {
    macro_rules! of {
        ($block:expr) => {{
            let body = &$block.message.body;
            let of_blocks = body.proposer_slashings.iter().filter_map(Slashing::of_blocks);
            of_blocks
                .chain(body.attester_slashings.iter().filter_map(|pair| of_attestations!(pair)))
                .collect()
        }};
    }
    match block {
        SignedProposal::BlindedCapella(block) => of!(block),
        SignedProposal::BlindedDeneb(block) => of!(block),
        SignedProposal::BlindedElectra(block) | SignedProposal::BlindedFulu(block) => of!(block),
        SignedProposal::Gloas(block) => of!(block),
        SignedProposal::Capella(_)
        | SignedProposal::Deneb(_)
        | SignedProposal::Electra(_)
        | SignedProposal::Fulu(_) => Vec::new(),
    }
}

fn votes_of<P: Preset>(
    block: &SignedProposal<P>,
    layout: fn(AttestationElectra<P>) -> AnyAttestation,
) -> Result<BlockVotes, CallError> {
    let fork = block.fork();
    macro_rules! of {
        ($block:expr, $attestations:expr) => {{
            let body = &$block.message.body;
            Ok(collect_votes(
                fork,
                &$block.message,
                $attestations,
                &body.sync_aggregate,
                &body.voluntary_exits,
            ))
        }};
    }
    let electra = |attestation| Aggregate::Electra(layout(attestation));
    match block {
        SignedProposal::BlindedCapella(block) => of!(block, phase0(&block.message.body.attestations)),
        SignedProposal::BlindedDeneb(block) => of!(block, phase0(&block.message.body.attestations)),
        SignedProposal::BlindedElectra(block) | SignedProposal::BlindedFulu(block) => {
            of!(block, block.message.body.attestations.iter().cloned().map(electra).collect())
        }
        SignedProposal::Gloas(block) => {
            // Same SSZ encoding as Electra.
            let decode = |one: &AttestationGloas<P>| AttestationElectra::from_ssz_bytes(&one.as_ssz_bytes());
            let malformed = |error: DecodeError| CallError::Malformed(format!("{error:?}"));
            let attestations = block.message.body.attestations.iter().map(|one| decode(one).map(electra));
            let bid = &block.message.body.signed_execution_payload_bid.message;
            let bid = Bid {
                block_hash: bid.block_hash,
                parent_block_hash: bid.parent_block_hash,
                is_self_built: bid.is_self_built(),
            };
            of!(block, attestations.collect::<Result<_, _>>().map_err(malformed)?)
                .map(|votes| BlockVotes { bid: Some(bid), ..votes })
        }
        SignedProposal::Capella(_)
        | SignedProposal::Deneb(_)
        | SignedProposal::Electra(_)
        | SignedProposal::Fulu(_) => Err(CallError::malformed("got a full block, requested a blinded one")),
    }
}

fn phase0(attestations: &[Attestation]) -> Vec<Aggregate> {
    attestations.iter().cloned().map(Aggregate::Phase0).collect()
}

fn collect_votes<B: BlockBody, P: Preset>(
    fork: BeaconFork,
    block: &BeaconBlock<B>,
    attestations: Vec<Aggregate>,
    sync: &SyncAggregate<P>,
    exits: &[SignedVoluntaryExit],
) -> BlockVotes {
    BlockVotes {
        root: block.tree_hash_root(),
        slot: block.slot,
        fork,
        proposer: block.proposer_index,
        parent_root: block.parent_root,
        attestations,
        sync_seats: sync.sync_committee_bits.iter().collect(),
        exits: exits.iter().map(|exit| exit.message.validator_index).collect(),
        bid: None,
    }
}
