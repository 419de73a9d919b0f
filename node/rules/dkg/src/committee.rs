//! The validated operators of a ceremony.

use crypto::rsa::OperatorPublicKey;
use types::committee::Thresholds;
use types::{COMMITTEE_SIZES, List, OperatorId};

use crate::message::{KeyText, Operator, Operators};

/// One operator.
#[derive(Clone, Debug)]
pub struct Member {
    /// Its id.
    pub id: OperatorId,
    /// Its key, as it is registered.
    pub text: KeyText,
    /// Its key, parsed.
    pub key: OperatorPublicKey,
}

/// 4, 7, 10 or 13 operators, ascending by id, each with a key of its own.
#[derive(Clone, Debug)]
pub struct Committee(Vec<Member>);

/// Why operators do not form a committee.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum CommitteeError {
    /// An invalid size.
    #[error("a committee must have 4, 7, 10 or 13 operators, not {0}")]
    Size(usize),
    /// Not ascending, or repeated.
    #[error("operator {0} is repeated or out of order: ids must ascend")]
    Order(OperatorId),
    /// Zero, or beyond the 32 bits that the protocol has for it.
    #[error("operator id {0} is out of range for a ceremony: it must be nonzero and fit in 32 bits")]
    Id(OperatorId),
    /// No RSA key, or not in its registered form.
    #[error("the key of operator {0} is not an RSA-2048 key in the registry's encoding")]
    Key(OperatorId),
    /// Two ids with one key.
    #[error("operator {0} has the same key as another operator")]
    SameKey(OperatorId),
}

impl Member {
    /// Reads a key in its registered form.
    ///
    /// # Errors
    /// [`CommitteeError::Id`] or [`CommitteeError::Key`].
    pub fn new(id: OperatorId, text: &[u8]) -> Result<Self, CommitteeError> {
        if id.0 == 0 || u32::try_from(id.0).is_err() {
            return Err(CommitteeError::Id(id));
        }
        let key = str::from_utf8(text).ok().and_then(|text| text.parse::<OperatorPublicKey>().ok());
        let key = key.filter(|key| key.to_base64().as_bytes() == text).ok_or(CommitteeError::Key(id))?;
        Ok(Self { id, text: KeyText::try_from(text).map_err(|_| CommitteeError::Key(id))?, key })
    }
}

impl Committee {
    /// Validates them.
    ///
    /// # Errors
    /// [`CommitteeError`].
    pub fn new(members: Vec<Member>) -> Result<Self, CommitteeError> {
        check_ids(members.iter().map(|member| member.id))?;
        for (at, member) in members.iter().enumerate() {
            if members.iter().take(at).any(|earlier| earlier.text == member.text) {
                return Err(CommitteeError::SameKey(member.id));
            }
        }
        Ok(Self(members))
    }

    /// Reads the operators of a request.
    ///
    /// # Errors
    /// [`CommitteeError`].
    pub fn read(operators: &Operators) -> Result<Self, CommitteeError> {
        // Before parsing any key.
        check_ids(operators.iter().map(|operator| operator.id))?;
        let members = operators.iter().map(|operator| Member::new(operator.id, &operator.key));
        Self::new(members.collect::<Result<_, _>>()?)
    }

    /// Encodes for a request.
    pub fn to_operators(&self) -> Operators {
        let operator = |member: &Member| Operator { id: member.id, key: member.text.clone() };
        // A committee has at most 13 members, the limit of the list.
        List::collect(self.0.iter().map(operator)).unwrap_or_default()
    }

    /// The members, ascending.
    pub fn members(&self) -> &[Member] {
        &self.0
    }

    /// Their ids, ascending.
    pub fn ids(&self) -> impl Iterator<Item = OperatorId> + '_ {
        self.0.iter().map(|member| member.id)
    }

    /// The member with this id.
    pub fn get(&self, id: OperatorId) -> Option<&Member> {
        self.0.iter().find(|member| member.id == id)
    }

    /// The member with this key.
    pub fn by_key(&self, text: &KeyText) -> Option<&Member> {
        self.0.iter().find(|member| member.text == *text)
    }

    /// The signing threshold.
    pub fn threshold(&self) -> usize {
        Thresholds::of_size(self.0.len()).quorum_len()
    }

    /// Whether these are the same operators with the same keys.
    pub fn is_same(&self, other: &Self) -> bool {
        let names = |committee: &Self| -> Vec<_> {
            committee.0.iter().map(|member| (member.id, member.text.clone())).collect()
        };
        names(self) == names(other)
    }

    /// Both committees' members, ascending, each once.
    ///
    /// # Errors
    /// [`CommitteeError::SameKey`] if the committees pair one id with two keys, or one key with two ids.
    pub fn union(&self, other: &Self) -> Result<Vec<Member>, CommitteeError> {
        let mut all = self.0.clone();
        for member in &other.0 {
            match all.iter().find(|known| known.id == member.id || known.text == member.text) {
                Some(known) if known.id == member.id && known.text == member.text => {}
                Some(_) => return Err(CommitteeError::SameKey(member.id)),
                None => all.push(member.clone()),
            }
        }
        all.sort_by_key(|member| member.id);
        Ok(all)
    }
}

fn check_ids(ids: impl ExactSizeIterator<Item = OperatorId>) -> Result<(), CommitteeError> {
    if !COMMITTEE_SIZES.contains(&ids.len()) {
        return Err(CommitteeError::Size(ids.len()));
    }
    ids.into_iter()
        .try_fold(OperatorId(0), |last, id| if id > last { Ok(id) } else { Err(CommitteeError::Order(id)) })
        .map(drop)
}
