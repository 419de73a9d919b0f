//! What a checkpoint holds, and in which order.

use alloy_primitives::U256;
use contracts_abi::Cluster;
use keyshares::{SHARES_PREFIX_LEN, ShareBlob};
use ssz::{Decode, Encode};
use ssz_derive::{Decode, Encode};
use types::{Address, COMMITTEE_SIZES, PublicKeyBytes};

use crate::byte_list;
use crate::error::CheckpointError;

const OPERATOR: u8 = 1;
const OWNER: u8 = 2;
const CLUSTER: u8 = 3;
const REGISTRATION: u8 = 4;
const KEY_LEN: usize = 48;

/// A checkpoint row. Files use this kind order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Row {
    /// By id.
    Operator(Operator),
    /// By address.
    Owner(Owner),
    /// By owner and operators.
    Cluster(ClusterRow),
    /// By key, then in the order of the chain.
    Registration(Registration),
}

/// An operator that nodes have accepted and that is not removed.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Operator {
    /// Its id in the contract.
    pub id: u64,
    /// The account that registered it.
    pub owner: Address,
    /// Its key, as registered.
    #[ssz(with = "byte_list")]
    pub public_text: Vec<u8>,
}

/// An account that has registered a validator or chosen a fee recipient.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Owner {
    /// The account.
    pub owner: Address,
    /// Its validators' fee recipient address.
    pub fee_recipient: Address,
    /// The nonce of its next registration.
    pub next_nonce: u16,
}

/// A cluster, also an emptied one, as its last event left it. The contract keeps only the hash of the tuple.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterRow {
    /// Its owner.
    pub owner: Address,
    /// Its operators.
    pub operators: Vec<u64>,
    /// Its state, for the next call.
    pub tuple: Cluster,
}

#[derive(Encode, Decode)]
struct FlatCluster {
    owner: Address,
    operators: Vec<u64>,
    validator_count: u32,
    network_fee_index: u64,
    index: u64,
    active: bool,
    balance: [u8; 32],
}

/// The status of a registration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
#[ssz(enum_behaviour = "tag")]
pub enum Standing {
    /// Its operators run it.
    Active,
    /// Its cluster was liquidated, with no `ClusterReactivated` since. The cluster's tuple has the current
    /// state.
    Liquidated,
    /// Recorded by the contract, but ignored by nodes.
    Ignored,
    /// Accepted, then removed. The row stays because a share belongs to its first validator for ever.
    Removed,
}

/// A registration of a validator.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Registration {
    /// The validator.
    pub key: PublicKeyBytes,
    /// The block of the event.
    pub block: u64,
    /// Its index among the block's registrations.
    pub position: u32,
    /// The registering account.
    pub owner: Address,
    /// The nonce used to verify its signature.
    pub nonce: u16,
    /// Its current status.
    pub standing: Standing,
    /// Its operators, in the order of the event.
    pub operators: Vec<u64>,
    /// Signature, share keys, encrypted shares, and from Glamsterdam on their proofs. Only the first two once
    /// removed; empty if ignored and too long for any committee.
    #[ssz(with = "byte_list")]
    pub shares: Vec<u8>,
}

impl Registration {
    /// Size limit of `shares`, in bytes.
    pub const MAX_SHARES: usize = ShareBlob::proven_len_for(13);

    /// Whether it is active or liquidated.
    #[must_use]
    pub const fn is_accepted(&self) -> bool {
        matches!(self.standing, Standing::Active | Standing::Liquidated)
    }

    /// Each operator with its share's public key. Meaningless for an ignored registration.
    pub fn members(&self) -> impl Iterator<Item = (u64, PublicKeyBytes)> {
        let (keys, _) = self.shares.get(SHARES_PREFIX_LEN..).unwrap_or_default().as_chunks::<KEY_LEN>();
        self.operators.iter().copied().zip(keys.iter().map(|key| PublicKeyBytes(*key)))
    }

    /// Bytes of signature and share keys.
    pub(crate) const fn public_len(&self) -> usize {
        Self::public_len_for(self.operators.len())
    }

    /// Bytes of signature and keys.
    pub(crate) const fn public_len_for(operators: usize) -> usize {
        SHARES_PREFIX_LEN.saturating_add(operators.saturating_mul(KEY_LEN))
    }

    fn has_valid_shape(&self) -> bool {
        let is_committee = COMMITTEE_SIZES.contains(&self.operators.len());
        match self.standing {
            Standing::Active | Standing::Liquidated => {
                is_committee && ShareBlob::split(&self.shares, self.operators.len()).is_some()
            }
            Standing::Removed => is_committee && self.shares.len() == self.public_len(),
            Standing::Ignored => self.shares.len() <= Self::MAX_SHARES,
        }
    }
}

/// What a row describes; the same for all registrations of a key.
pub(crate) type Subject = Vec<u8>;

pub(crate) fn operator_subject(id: u64) -> Subject {
    [&[OPERATOR][..], &id.to_be_bytes()].concat()
}

pub(crate) fn validator_subject(key: &PublicKeyBytes) -> Subject {
    [&[REGISTRATION][..], &key.0].concat()
}

pub(crate) fn is_cluster_subject(subject: &[u8]) -> bool {
    subject.first() == Some(&CLUSTER)
}

pub(crate) fn decode<R: Decode>(bytes: &[u8]) -> Result<R, CheckpointError> {
    R::from_ssz_bytes(bytes).map_err(|_| CheckpointError::Damaged("malformed row"))
}

impl Row {
    pub(crate) fn subject(&self) -> Subject {
        match self {
            Self::Operator(row) => operator_subject(row.id),
            Self::Owner(row) => [&[OWNER][..], row.owner.as_slice()].concat(),
            Self::Cluster(row) => {
                let ids = row.operators.iter().flat_map(|id| id.to_be_bytes());
                [CLUSTER].into_iter().chain(row.owner.0).chain(ids).collect()
            }
            Self::Registration(row) => validator_subject(&row.key),
        }
    }

    /// The key by which a file's rows are sorted.
    pub(crate) fn sort_key(&self) -> (Subject, u64, u32) {
        let (block, position) =
            if let Self::Registration(row) = self { (row.block, row.position) } else { (0, 0) };
        (self.subject(), block, position)
    }

    /// Returns kind and SSZ.
    pub(crate) fn encode(&self) -> (u8, Vec<u8>) {
        match self {
            Self::Operator(row) => (OPERATOR, row.as_ssz_bytes()),
            Self::Owner(row) => (OWNER, row.as_ssz_bytes()),
            Self::Cluster(ClusterRow { owner, operators, tuple }) => {
                let Cluster { validator_count, network_fee_index, index, active, balance } = *tuple;
                let (owner, operators, balance) = (*owner, operators.clone(), balance.to_le_bytes());
                let flat = FlatCluster {
                    owner,
                    operators,
                    validator_count,
                    network_fee_index,
                    index,
                    active,
                    balance,
                };
                (CLUSTER, flat.as_ssz_bytes())
            }
            Self::Registration(row) => (REGISTRATION, row.as_ssz_bytes()),
        }
    }

    pub(crate) fn decode(kind: u8, bytes: &[u8]) -> Result<Self, CheckpointError> {
        match kind {
            OPERATOR => decode(bytes).map(Self::Operator),
            OWNER => decode(bytes).map(Self::Owner),
            CLUSTER => {
                let FlatCluster {
                    owner,
                    operators,
                    validator_count,
                    network_fee_index,
                    index,
                    active,
                    balance,
                } = decode(bytes)?;
                let balance = U256::from_le_bytes(balance);
                let tuple = Cluster { validator_count, network_fee_index, index, active, balance };
                Ok(Self::Cluster(ClusterRow { owner, operators, tuple }))
            }
            REGISTRATION => {
                let row = Some(decode::<Registration>(bytes)?).filter(Registration::has_valid_shape);
                row.map(Self::Registration)
                    .ok_or(CheckpointError::Damaged("shares do not match their operators"))
            }
            _ => Err(CheckpointError::Damaged("unknown row type")),
        }
    }
}
