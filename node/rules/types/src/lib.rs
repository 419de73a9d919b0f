//! The protocol's data types: ids, SSZ containers, forks, networks, beacon objects, refusal codes.
//!
//! There is no I/O here. The other crates exchange these types and use them to compute what follows from the
//! protocol alone: an encoding, a root, a committee id, a quorum, the first broken rule.
//!
//! * [`ids`], [`role`]: who and what a message is about;
//! * [`message`]: gossip messages and their stateless checks;
//! * [`vote`], [`duty`], [`committee`]: beacon votes, duties and committees;
//! * [`consensus_data`], [`share`]: the other values of consensus, and a validator's record;
//! * [`preset`], [`beacon`], [`signable`], [`signing`]: objects of the beacon chain, and what is signed;
//! * [`receipts`]: receipts of the execution chain, and their Merkle proofs;
//! * [`rules`]: one network with its forks, times and limits;
//! * [`refusal`]: the one numbered list of reasons to refuse;
//! * [`failure`]: why a duty failed; [`status`]: the states that node, server and client share;
//! * [`mod@leader`]: who proposes in a round;
//! * [`timings`]: a histogram of durations; [`text`]: makes untrusted text safe to print;
//! * [`list`]: SSZ lists that cannot hold more than their limit; [`progressive`]: lists without a limit.

#![cfg_attr(not(test), deny(clippy::arithmetic_side_effects))]

mod hashing;
mod named_enum;
mod open;
mod open_enum;
mod schema;

pub mod beacon;
pub mod committee;
pub mod consensus_data;
pub mod duty;
pub mod failure;
pub mod ids;
pub mod leader;
pub mod list;
pub mod message;
pub mod preset;
pub mod progressive;
pub mod receipts;
pub mod refusal;
pub mod role;
pub mod rules;
pub mod share;
pub mod signable;
pub mod signing;
pub mod status;
pub mod text;
pub mod timings;
pub mod vote;

pub use alloy_primitives::{Address, B256, Bytes};
pub use ssz::{Decode, DecodeError, Encode};
pub use tree_hash::TreeHash;

pub use beacon::{BeaconFork, DataVersion, ForkVersion};
pub use committee::{COMMITTEE_SIZES, CommitteeMember, Operator, OperatorKeyPem, Thresholds};
pub use duty::{AggregatorCommitteeDuty, CommitteeDuty, ValidatorDuty};
pub use ids::{
    CommitteeId, CommitteeIndex, DomainType, Epoch, MessageId, OperatorId, PublicKeyBytes, Root, Round,
    SignatureBytes, Slot, ValidatorIndex,
};
pub use leader::leader;
pub use list::{ByteList, List, OverLimit};
pub use message::{
    MsgType, PartialSignatureMessage, PartialSignatureMessages, PartialSignatureType, QbftMessage,
    QbftMessageType, RsaSignature, SignedSsvMessage, SsvMessage, Wire, WireError,
};
pub use named_enum::Named;
pub use open::Open;
pub use preset::{Mainnet, Minimal, Preset, PresetName};
pub use refusal::RefusalCode;
pub use role::{BeaconRole, RunnerRole, SsvFork};
pub use rules::{ChainRules, NetworkRules, RulesError, SubnetId, Topic};
pub use share::{Share, ShareMember};
pub use signable::{Signable, VersionedAggregate};
pub use signing::{BeaconDomain, BeaconDomainType, Domains};
pub use vote::{BeaconVote, Checkpoint, GloasBeaconVote};
