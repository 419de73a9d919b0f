//! Row changes caused by events.

use ssz::Encode;
use types::{Address, PublicKeyBytes};

use crate::error::CheckpointError;
use crate::rows::{self, Row, Standing, Subject};

const OPERATOR_REMOVED: u8 = 16;
const STANDING: u8 = 17;

/// A row change caused by an event.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Fact {
    /// Adds a registration, or replaces the previous row of any other kind.
    Row(Row),
    /// The operator with this id is gone.
    OperatorRemoved(u64),
    /// The new status of this owner's registration of the key. Removing an ignored registration deletes its
    /// row.
    Standing(PublicKeyBytes, Address, Standing),
}

impl Fact {
    pub(super) fn subject(&self) -> Subject {
        match self {
            Self::Row(row) => row.subject(),
            Self::OperatorRemoved(id) => rows::operator_subject(*id),
            Self::Standing(key, ..) => rows::validator_subject(key),
        }
    }

    /// Whether this change supersedes all earlier rows of its subject.
    pub(super) const fn replaces_all(&self) -> bool {
        !matches!(self, Self::Row(Row::Registration(_)) | Self::Standing(..))
    }

    /// Changes the rows of its subject.
    pub(super) fn apply(self, rows: &mut Vec<Row>) {
        if self.replaces_all() {
            rows.clear();
        }
        match self {
            Self::Row(row) => rows.push(row),
            Self::OperatorRemoved(_) => {}
            Self::Standing(_, owner, standing) => rows.retain_mut(|row| {
                let Row::Registration(row) = row else { return true };
                if row.owner == owner && row.is_accepted() {
                    row.standing = standing;
                    if standing == Standing::Removed {
                        row.shares.truncate(row.public_len());
                    }
                }
                (row.owner, row.standing, standing) != (owner, Standing::Ignored, Standing::Removed)
            }),
        }
    }

    pub(super) fn encode(&self) -> (u8, Vec<u8>) {
        match self {
            Self::Row(row) => row.encode(),
            Self::OperatorRemoved(id) => (OPERATOR_REMOVED, id.as_ssz_bytes()),
            Self::Standing(key, owner, standing) => (STANDING, (*key, *owner, *standing).as_ssz_bytes()),
        }
    }

    pub(super) fn decode(kind: u8, bytes: &[u8]) -> Result<Self, CheckpointError> {
        match kind {
            OPERATOR_REMOVED => rows::decode(bytes).map(Self::OperatorRemoved),
            STANDING => {
                rows::decode(bytes).map(|(key, owner, standing)| Self::Standing(key, owner, standing))
            }
            _ => Row::decode(kind, bytes).map(Self::Row),
        }
    }
}
