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

/// One row. A file has the kinds in this order.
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
    /// Given out by the contract.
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
    /// Where the rewards of its validators go.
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
    /// What the next call must name.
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

/// What has become of a registration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
#[ssz(enum_behaviour = "tag")]
pub enum Standing {
    /// Its operators work for it.
    Active,
    /// Its cluster was liquidated, and no `ClusterReactivated` has come since. Whether it still is, the cluster's tuple says.
    Liquidated,
    /// The contract has it, and nodes do not act upon it.
    Ignored,
    /// Nodes had accepted it, and it is removed. It stays because a share belongs to its first validator for ever.
    Removed,
}

/// A registration of a validator.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Registration {
    /// The validator.
    pub key: PublicKeyBytes,
    /// The block of the event.
    pub block: u64,
    /// How many registrations that block has before it.
    pub position: u32,
    /// The account that made it.
    pub owner: Address,
    /// The nonce that its signature was judged by.
    pub nonce: u16,
    /// What has become of it.
    pub standing: Standing,
    /// Its operators, in the order of the event.
    pub operators: Vec<u64>,
    /// Signature, share keys and encrypted shares. A removed one has lost the last; an ignored one has nothing if it was too long for any committee.
    #[ssz(with = "byte_list")]
    pub shares: Vec<u8>,
}

impl Registration {
    /// The most bytes of shares that are kept.
    pub const MAX_SHARES: usize = ShareBlob::len_for(13);

    /// Whether nodes know the validator by it.
    #[must_use]
    pub const fn is_accepted(&self) -> bool {
        matches!(self.standing, Standing::Active | Standing::Liquidated)
    }

    /// Each operator with the public key of its share. Of no meaning for one that is ignored.
    pub fn members(&self) -> impl Iterator<Item = (u64, PublicKeyBytes)> {
        let (keys, _) = self.shares.get(SHARES_PREFIX_LEN..).unwrap_or_default().as_chunks::<KEY_LEN>();
        self.operators.iter().copied().zip(keys.iter().map(|key| PublicKeyBytes(*key)))
    }

    /// Bytes of signature and share keys.
    pub(crate) const fn public_len(&self) -> usize {
        Self::public_len_for(self.operators.len())
    }

    /// The same for so many operators.
    pub(crate) const fn public_len_for(operators: usize) -> usize {
        SHARES_PREFIX_LEN.saturating_add(operators.saturating_mul(KEY_LEN))
    }

    fn has_its_shape(&self) -> bool {
        let is_committee = COMMITTEE_SIZES.contains(&self.operators.len());
        match self.standing {
            Standing::Active | Standing::Liquidated => {
                is_committee && self.shares.len() == ShareBlob::len_for(self.operators.len())
            }
            Standing::Removed => is_committee && self.shares.len() == self.public_len(),
            Standing::Ignored => self.shares.len() <= Self::MAX_SHARES,
        }
    }
}

/// What a row is about. All registrations of one key have the same.
pub(crate) type Subject = Vec<u8>;

pub(crate) fn of_operator(id: u64) -> Subject {
    [&[OPERATOR][..], &id.to_be_bytes()].concat()
}

pub(crate) fn of_validator(key: &PublicKeyBytes) -> Subject {
    [&[REGISTRATION][..], &key.0].concat()
}

pub(crate) fn is_of_cluster(subject: &[u8]) -> bool {
    subject.first() == Some(&CLUSTER)
}

pub(crate) fn decode<R: Decode>(bytes: &[u8]) -> Result<R, CheckpointError> {
    R::from_ssz_bytes(bytes).map_err(|_| CheckpointError::Damaged("malformed row"))
}

impl Row {
    pub(crate) fn subject(&self) -> Subject {
        match self {
            Self::Operator(row) => of_operator(row.id),
            Self::Owner(row) => [&[OWNER][..], row.owner.as_slice()].concat(),
            Self::Cluster(row) => {
                let ids = row.operators.iter().flat_map(|id| id.to_be_bytes());
                [CLUSTER].into_iter().chain(row.owner.0).chain(ids).collect()
            }
            Self::Registration(row) => of_validator(&row.key),
        }
    }

    /// Grows from each row of a file to the next.
    pub(crate) fn rank(&self) -> (Subject, u64, u32) {
        let (block, position) =
            if let Self::Registration(row) = self { (row.block, row.position) } else { (0, 0) };
        (self.subject(), block, position)
    }

    /// Its kind, and its bytes.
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
                let row = Some(decode::<Registration>(bytes)?).filter(Registration::has_its_shape);
                row.map(Self::Registration)
                    .ok_or(CheckpointError::Damaged("shares do not match their operators"))
            }
            _ => Err(CheckpointError::Damaged("unknown row type")),
        }
    }
}
