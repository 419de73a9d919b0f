//! Blocks from Gloas on: a block carries a builder's bid, and the payload follows in an envelope that its
//! builder signs.
//!
//! If the beacon node built the payload locally, its response includes the payload and blobs. The proposer
//! must then publish them, and any beacon node accepts them.

use crate::api::blocks::BlockRequest;
use crate::http::call::Call;
use crate::http::error::{CallError, Result};
use crate::http::json::{encode, read_ssz};
use crate::http::{Encoding, Reply, Request};
use serde::Deserialize;
use serde_json::value::RawValue;
use types::beacon::block::contents::BeaconBlock;
use types::beacon::gloas::proposal::{BlockContentsGloas, GloasProposalData, OwnPayload};
use types::beacon::{AnyProposedBlock, ProposedBlock};
use types::preset::{ByPreset, Preset};
use types::{BeaconFork, Decode, Mainnet, Minimal, PresetName, Root};

/// Builds the request for a block.
pub(crate) fn block_query(wanted: &BlockRequest) -> Result<Request> {
    let BlockRequest { slot, graffiti, boost, .. } = *wanted;
    let reveal = wanted.randao_query();
    let config = wanted.builders.body(boost);
    let path = format!(
        "/eth/v4/validator/blocks/{}?{reveal}&graffiti={}&include_payload=true",
        slot.0,
        Root::from(graffiti)
    );
    let request = Request::post(path, encode(Call::ProduceBlock, &config)?);
    Ok(request.prefer_ssz().version(BeaconFork::Gloas.name()))
}

/// The JSON response.
#[derive(Deserialize)]
struct BlockJson<'a> {
    version: BeaconFork,
    execution_payload_included: bool,
    #[serde(borrow)]
    data: &'a RawValue,
}

/// Parses a Gloas block, and its payload if it was built locally.
pub(crate) fn read(
    reply: &Reply,
    preset: PresetName,
) -> Result<(AnyProposedBlock, Option<OwnPayload>), CallError> {
    match preset {
        PresetName::Mainnet => {
            read_as::<Mainnet>(reply).map(|(block, payload)| (ByPreset::Mainnet(block), payload))
        }
        PresetName::Minimal => {
            read_as::<Minimal>(reply).map(|(block, payload)| (ByPreset::Minimal(block), payload))
        }
    }
}

fn read_as<P: Preset>(reply: &Reply) -> Result<(ProposedBlock<P>, Option<OwnPayload>), CallError> {
    let (fork, is_included, json) = match reply.encoding {
        Encoding::Ssz => {
            let fork = reply.version.ok_or_else(|| CallError::missing_header("Eth-Consensus-Version"))?;
            let is_included = reply
                .payload_included
                .ok_or_else(|| CallError::missing_header("Eth-Execution-Payload-Included"))?;
            (fork, is_included, None)
        }
        Encoding::Json => {
            let json: BlockJson<'_> = serde_json::from_slice(&reply.body).map_err(CallError::malformed)?;
            (json.version, json.execution_payload_included, Some(json.data.get()))
        }
    };
    // Exhaustive, so that a new fork does not compile until its blocks are read here.
    match fork {
        BeaconFork::Gloas => {}
        BeaconFork::Phase0
        | BeaconFork::Altair
        | BeaconFork::Bellatrix
        | BeaconFork::Capella
        | BeaconFork::Deneb
        | BeaconFork::Electra
        | BeaconFork::Fulu => {
            return Err(CallError::Malformed(format!("got a {fork} block, requested a gloas block")));
        }
    }
    let (data, payload) = if is_included {
        let contents: BlockContentsGloas<P> = decode(reply, json)?;
        let (data, payload) = contents.split();
        (data, Some(payload))
    } else {
        let block: BeaconBlock<_> = decode(reply, json)?;
        (GloasProposalData { block, payload_root: Root::ZERO }, None)
    };
    // A payload is of use only for a self-built bid, and such a bid must come with its payload.
    if data.is_self_built() != payload.is_some() {
        return Err(CallError::Malformed("the block's bid and payload are from different builders".into()));
    }
    Ok((ProposedBlock::Gloas(Box::new(data)), payload))
}

fn decode<T: Decode + for<'a> Deserialize<'a>>(reply: &Reply, json: Option<&str>) -> Result<T, CallError> {
    match json {
        Some(json) => serde_json::from_str(json).map_err(CallError::malformed),
        None => read_ssz(reply),
    }
}
