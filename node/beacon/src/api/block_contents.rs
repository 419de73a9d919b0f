//! What one block says about duties: who proposed it, on which parent, and whose votes are in it.
//!
//! Read from the blinded form of the block, which has all of that and no transactions, as a block of Gloas has by itself; how long the committees are that its attestations
//! speak of is asked apart. The root is computed here from what was read, so
//! that a block asked for by root is that block.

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

/// Which block.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum BlockId {
    /// The block with this root, on whatever branch.
    Root(Root),
    /// The block of this slot on the branch of the head.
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

/// The votes in one block, and whose block it is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BlockVotes {
    /// Root of the block.
    pub root: Root,
    /// Its slot.
    pub slot: Slot,
    /// Its fork.
    pub fork: BeaconFork,
    /// Who proposed it.
    pub proposer: ValidatorIndex,
    /// The block before it.
    pub parent_root: Root,
    /// The attestations in it, in its order.
    pub attestations: Vec<Aggregate>,
    /// The sync committee's seats, true for those that signed the parent.
    pub sync_seats: Vec<bool>,
    /// Validators that leave by it.
    pub exits: Vec<ValidatorIndex>,
}

impl BeaconNodes {
    /// The votes in one block. Its slashings go to whoever listens to [`Self::slashings`].
    ///
    /// # Errors
    /// See [`BeaconError`](crate::BeaconError); [`BeaconError::is_not_found`](crate::BeaconError::is_not_found) for an empty slot or an unknown root.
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

    /// Whether a block is of Gloas. Before that fork has a date no block is; the slot of one that was not heard of is asked for.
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

    /// The members of each beacon committee of a slot, by committee index and in their order, on the branch of the head: what is needed
    /// to find one validator's bit in an attestation across committees. The slot's epoch is at most one from the head's. A slot of the
    /// main network has some 30,000 members.
    ///
    /// # Errors
    /// See [`BeaconError`](crate::BeaconError).
    pub async fn committees(&self, slot: Slot) -> Result<Vec<Vec<ValidatorIndex>>> {
        let call = Call::Committees;
        let epoch = self.epoch_of(call, slot)?;
        let path = format!("/eth/v1/beacon/states/head/committees?epoch={}&slot={}", epoch.0, slot.0);
        let read = |reply: &Reply| by_index(read_json::<Data<Vec<CommitteeJson>>>(reply)?.data, slot);
        self.read(call, Request::get(path), read).await
    }
}

#[derive(Deserialize)]
struct CommitteeJson {
    index: Quoted,
    slot: Quoted,
    validators: Vec<Quoted>,
}

/// Members by committee, where every committee of the slot is named once.
fn by_index(committees: Vec<CommitteeJson>, slot: Slot) -> Result<Vec<Vec<ValidatorIndex>>, CallError> {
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
            Ok(votes(fork, &$block.message, $attestations, &body.sync_aggregate, &body.voluntary_exits))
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
            // The bytes are those of Electra.
            let decode = |one: &AttestationGloas<P>| AttestationElectra::from_ssz_bytes(&one.as_ssz_bytes());
            let malformed = |error: DecodeError| CallError::Malformed(format!("{error:?}"));
            let attestations = block.message.body.attestations.iter().map(|one| decode(one).map(electra));
            of!(block, attestations.collect::<Result<_, _>>().map_err(malformed)?)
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

fn votes<B: BlockBody, P: Preset>(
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
    }
}
