//! `*.EncodingTest`: bytes decode, encode back to the same bytes, and have the published root.

use anyhow::{Context, Result, ensure};
use serde::Deserialize;
use types::consensus_data::{AggregatorCommitteeConsensusData, ProposerConsensusData};
use types::{
    BeaconVote, Decode, Encode, GloasBeaconVote, Mainnet, PartialSignatureMessages, Root, Share,
    SignedSsvMessage, SsvMessage, TreeHash,
};

use crate::compare::round_trip;
use crate::json::Base64;
use crate::suite::{Edition, Vector};

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Test {
    data: Base64,
    expected_root: Option<[u8; 32]>,
    #[serde(default)]
    decode_fails: bool,
}

fn check<T: Decode + Encode>(vector: &Vector<'_>, root: impl Fn(&T) -> Option<Root>) -> Result<()> {
    let test: Test = vector.parse()?;
    if test.decode_fails {
        ensure!(T::from_ssz_bytes(test.data.bytes()).is_err(), "it decodes");
        return Ok(());
    }
    let decoded: T = round_trip(test.data.bytes())?;
    let Some(root) = root(&decoded) else { return Ok(()) };
    let expected = Root::from(test.expected_root.context("no root in the vector")?);
    ensure!(root == expected, "root: expected {expected}, got {root}");
    Ok(())
}

pub(super) fn with_root<T: Decode + Encode + TreeHash>(vector: &Vector<'_>) -> Result<()> {
    check(vector, |decoded: &T| Some(decoded.tree_hash_root()))
}

pub(super) fn beacon_vote(vector: &Vector<'_>) -> Result<()> {
    match vector.archive.edition {
        Edition::Boole | Edition::Alan => with_root::<BeaconVote>(vector),
        Edition::Gloas => with_root::<GloasBeaconVote>(vector),
    }
}

pub(super) fn consensus_data(vector: &Vector<'_>) -> Result<()> {
    with_root::<ProposerConsensusData>(vector)
}

pub(super) fn aggregator_committee(vector: &Vector<'_>) -> Result<()> {
    with_root::<AggregatorCommitteeConsensusData<Mainnet>>(vector)
}

pub(super) fn share(vector: &Vector<'_>) -> Result<()> {
    with_root::<Share>(vector)
}

pub(super) fn ssv_message(vector: &Vector<'_>) -> Result<()> {
    with_root::<SsvMessage>(vector)
}

/// The published file has no root.
pub(super) fn signed(vector: &Vector<'_>) -> Result<()> {
    check(vector, |_: &SignedSsvMessage| None)
}

/// The root depends on the fork's limit.
pub(super) fn partial_signatures(vector: &Vector<'_>) -> Result<()> {
    let fork = vector.archive.edition.fork();
    check(vector, |decoded: &PartialSignatureMessages| Some(decoded.tree_hash_root(fork)))
}
