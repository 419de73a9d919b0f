//! The types suite: 111 vectors of Boole, 103 of Alan, 106 of Gloas.
//!
//! Its state files repeat the tests; only the one of message ids says more.

mod aggregator_committee;
mod committee_member;
mod consensus_data;
mod deposit;
mod duty;
mod encoding;
mod encryption;
mod message_id;
mod partial_signature;
mod proposal;
mod rebuilt;
mod signed;
mod size;

use types::Mainnet;
use types::beacon::block::contents::SignedBeaconBlock;
use types::beacon::gloas::bid::SignedExecutionPayloadBid;
use types::beacon::gloas::body::BodyGloas;
use types::beacon::gloas::payload::BlindedEnvelope;
use types::beacon::gloas::payload_attestation::{PayloadAttestationData, PayloadAttestationMessage};
use types::beacon::gloas::preferences::{
    BuilderRequestAuth, ProposerPreferences, SignedBuilderRequestAuth, SignedProposerPreferences,
};

use crate::suite::{Run, Suite, kind};
use encoding::with_root;

pub use consensus_data::blocks;
pub use rebuilt::families as rebuilt;

/// What runs the vectors of the types.
pub const SUITE: Suite = Suite {
    folder: "types",
    states: true,
    kinds: &[
        kind("maxmsgsize.StructureSizeTest", Run::With(size::run)),
        kind("proposerconsensusdata.ProposerConsensusDataTest", Run::With(consensus_data::run)),
        kind("validatorconsensusdata.ValidatorConsensusDataTest", Run::With(consensus_data::run)),
        kind(
            "aggregatorcommitteeconsensusdata.AggregatorCommitteeConsensusDataTest",
            Run::With(aggregator_committee::run),
        ),
        kind("duty.DutySpecTest", Run::With(duty::run)),
        kind("signedssvmsg.SignedSSVMessageTest", Run::With(signed::run)),
        kind("partialsigmessage.MsgSpecTest", Run::With(partial_signature::run)),
        kind("consensusdataproposer.ProposerSpecTest", Run::With(proposal::block)),
        kind("committeemember.CommitteeMemberTest", Run::With(committee_member::run)),
        kind("ssvmsg.SSVMessageTest", Run::With(message_id::run)),
        kind("encryption.EncryptionSpecTest", Run::With(encryption::run)),
        kind("beacon.DepositDataSpecTest", Run::With(deposit::run)),
        kind("ssz.SSZSpecTest", Run::With(proposal::withdrawals)),
        kind("aggregatorcommitteeconsensusdata.EncodingTest", Run::With(encoding::aggregator_committee)),
        kind("proposerconsensusdata.EncodingTest", Run::With(encoding::consensus_data)),
        kind("validatorconsensusdata.EncodingTest", Run::With(encoding::consensus_data)),
        kind("beaconvote.EncodingTest", Run::With(encoding::beacon_vote)),
        kind("partialsigmessage.EncodingTest", Run::With(encoding::partial_signatures)),
        kind("share.EncodingTest", Run::With(encoding::share)),
        kind("signedssvmsg.EncodingTest", Run::With(encoding::signed)),
        kind("ssvmsg.EncodingTest", Run::With(encoding::ssv_message)),
        kind("blindedexecutionpayloadenvelope.EncodingTest", Run::With(with_root::<BlindedEnvelope>)),
        kind("builderrequestauth.EncodingTest", Run::With(with_root::<BuilderRequestAuth>)),
        kind("payloadattestationdata.EncodingTest", Run::With(with_root::<PayloadAttestationData>)),
        kind("payloadattestationmessage.EncodingTest", Run::With(with_root::<PayloadAttestationMessage>)),
        kind("proposerpreferences.EncodingTest", Run::With(with_root::<ProposerPreferences>)),
        kind("signedbeaconblock.EncodingTest", Run::With(with_root::<SignedBeaconBlock<BodyGloas<Mainnet>>>)),
        kind("signedbuilderrequestauth.EncodingTest", Run::With(with_root::<SignedBuilderRequestAuth>)),
        kind("signedexecutionpayloadbid.EncodingTest", Run::With(with_root::<SignedExecutionPayloadBid>)),
        kind("signedproposerpreferences.EncodingTest", Run::With(with_root::<SignedProposerPreferences>)),
    ],
};
