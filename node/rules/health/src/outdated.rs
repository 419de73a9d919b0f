//! Evidence that SSV has changed in a way that this version does not know (decision 0175).

use std::fmt;

use types::text::printable;
use types::{DomainType, Root};

/// One sign that this version, or its network file, is out of date.
#[derive(Debug, Clone, PartialEq, Eq)]
#[allow(missing_docs, reason = "its sentence shows what a variant's fields mean")]
pub enum Outdated {
    Registrations { count: usize, owners: usize, since_block: u64 },
    ContractVersion { version: String },
    UnknownEvent { topic: Root, block: u64 },
    OtherDomain { peers: usize, of: usize, domain: DomainType },
    Dropped { peers: usize, of: usize },
}

impl Outdated {
    /// All signs as one sentence.
    #[must_use]
    pub fn sentence(signs: &[Self]) -> String {
        let signs: Vec<_> = signs.iter().map(ToString::to_string).collect();
        format!(
            "Capstan is out of date: {}. Upgrade it, or the network file if you use one",
            signs.join("; ")
        )
    }
}

impl fmt::Display for Outdated {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Registrations { count, owners, since_block } => write!(
                f,
                "since block {since_block}, {owners} owners with stake have made {count} registrations of a kind that it cannot read"
            ),
            Self::ContractVersion { version } => {
                write!(f, "the contract has the unknown version {}", printable(version, "", 32))
            }
            Self::UnknownEvent { topic, block } => {
                write!(f, "the contract emitted the unknown event {topic} in block {block}")
            }
            Self::OtherDomain { peers, of, domain } => {
                write!(f, "{peers} of the {of} peers that it has met are on another domain, such as {domain}")
            }
            Self::Dropped { peers, of } => {
                write!(f, "{peers} of the {of} peers that it has met keep dropping it")
            }
        }
    }
}
