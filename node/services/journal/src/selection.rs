//! Which duty records a reader wants, so that the others need not be decoded.

use std::collections::BTreeSet;
use std::sync::LazyLock;

use memchr::memmem::Finder;
use types::{PublicKeyBytes, ValidatorIndex};

use crate::record::{DutyRecord, DutyRole};

/// What comes before the digits of the validator's key in a stored record.
static BEFORE_KEY: LazyLock<Finder<'static>> = LazyLock::new(|| Finder::new(r#""public_key":"0x"#));
const KEY_DIGITS: usize = 96;

/// Selects duties by role and validator. The default selects all.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Selection {
    /// Only these roles; all if empty.
    pub roles: BTreeSet<DutyRole>,
    /// Only the validators with these indices or with [`Self::keys`]; all if both are empty.
    pub indices: BTreeSet<ValidatorIndex>,
    /// See [`Self::indices`].
    pub keys: BTreeSet<PublicKeyBytes>,
}

impl Selection {
    /// Whether the record is selected.
    #[must_use]
    pub fn admits(&self, record: &DutyRecord) -> bool {
        (self.roles.is_empty() || self.roles.contains(&record.role))
            && (self.admits_index(record.validator_index) || self.keys.contains(&record.public_key))
    }

    fn admits_index(&self, index: ValidatorIndex) -> bool {
        (self.indices.is_empty() && self.keys.is_empty()) || self.indices.contains(&index)
    }

    /// Whether a stored record with this role number and index may be selected. If its key cannot be found
    /// without decoding, it may.
    pub(crate) fn may_admit(&self, role: u8, index: ValidatorIndex, value: &[u8]) -> bool {
        let may_have_key =
            || !self.keys.is_empty() && key_in(value).is_none_or(|key| self.keys.contains(&key));
        (self.roles.is_empty() || self.roles.iter().any(|wanted| wanted.number() == role))
            && (self.admits_index(index) || may_have_key())
    }
}

fn key_in(value: &[u8]) -> Option<PublicKeyBytes> {
    let start = BEFORE_KEY.find(value)?.saturating_add(BEFORE_KEY.needle().len());
    let digits = value.get(start..)?.get(..KEY_DIGITS)?;
    alloy_primitives::hex::decode_to_array(digits).ok().map(PublicKeyBytes)
}
