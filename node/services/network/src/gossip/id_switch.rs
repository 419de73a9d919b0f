//! The switch of the message ID at Glamsterdam. Every node makes it by its own clock.
//!
//! A peer that requests an announced message computes the ID anew when the message arrives. If the two
//! differ, the announcer has broken a promise; Anchor 1.5 counts one for each message, and bans for some
//! fifty. So we announce nothing while a peer may be on the other side of the fork, and for longer than that
//! we know each message by both IDs, so that no peer's announcement misleads us.

use std::time::Duration;

use types::rules::UndatedFork;
use types::{Epoch, NetworkRules, Topic};

use super::message_id::{Id, KnownAs, Version};
use super::params::FOLLOW_UP;

/// How far a peer's clock may be off without a cost to us: about three times what gossip validation allows.
const CLOCK_ERROR: Duration = Duration::from_secs(3);
/// On either side of the fork, the time without announcements. The meshes carry all messages meanwhile.
const QUIET: Duration = CLOCK_ERROR.saturating_add(FOLLOW_UP);
/// On either side of the fork, the time in which both versions are understood. Outside it, IDs of the other
/// version are ignored, which costs their sender nothing either.
const OVERLAP: Duration = Duration::from_secs(60);

/// When a network switches its IDs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum IdSwitch {
    /// It never has any other.
    Only(Version),
    /// At this Unix time.
    At(Duration),
}

impl IdSwitch {
    pub(crate) fn of(rules: &NetworkRules) -> Result<Self, UndatedFork> {
        if rules.glamsterdam.has_begun(Epoch(0)) {
            return Ok(Self::Only(Version::V2));
        }
        let first_second = rules.layouts()?.proofs_from;
        Ok(first_second.map_or(Self::Only(Version::V1), |second| Self::At(Duration::from_secs(second))))
    }

    /// The IDs at a Unix time.
    pub(crate) fn at(self, now: Duration) -> IdsInUse {
        match self {
            Self::Only(version) => IdsInUse::only(version),
            Self::At(fork) => IdsInUse {
                own: if now < fork { Version::V1 } else { Version::V2 },
                is_overlap: now.abs_diff(fork) < OVERLAP,
                is_quiet: now.abs_diff(fork) < QUIET,
            },
        }
    }
}

/// Which IDs the router uses at the moment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct IdsInUse {
    own: Version,
    is_overlap: bool,
    is_quiet: bool,
}

impl IdsInUse {
    pub(crate) const fn only(version: Version) -> Self {
        Self { own: version, is_overlap: false, is_quiet: false }
    }

    /// The IDs of a message on the topic of this name.
    pub(super) fn of(self, topic: &str, data: &[u8]) -> KnownAs {
        let other = match self.own {
            Version::V1 => Version::V2,
            Version::V2 => Version::V1,
        };
        KnownAs {
            id: Id::of(self.own, topic, data),
            other: self.is_overlap.then(|| Id::of(other, topic, data)),
        }
    }

    /// Whether we give messages IDs of this version.
    pub(super) fn is_own(self, version: Version) -> bool {
        version == self.own
    }

    /// Whether we would recognise a message by an ID of this version.
    pub(super) fn is_understood(self, version: Version) -> bool {
        self.is_own(version) || self.is_overlap
    }

    /// Whether all peers can be expected to use this version, now and until they have our next answer.
    pub(super) fn is_agreed(self, version: Version) -> bool {
        self.is_own(version) && !self.is_quiet
    }
}

/// The ID that a network's nodes now give to a message that has data and an author.
///
/// # Errors
/// [`UndatedFork`]
pub fn message_id(rules: &NetworkRules, topic: Topic, data: &[u8]) -> Result<Id, UndatedFork> {
    let version = IdSwitch::of(rules)?.at(common::time::unix_time()).own;
    Ok(Id::of(version, &rules.topic(topic.fork, topic.subnet), data))
}

#[cfg(test)]
mod tests {
    use types::rules::Glamsterdam;

    use super::*;

    #[test]
    fn the_main_network_switches_in_the_forks_first_second() {
        let switch = IdSwitch::of(&NetworkRules::builtin("mainnet").unwrap()).unwrap();
        assert_eq!(switch.at(Duration::from_millis(1_800_974_422_999)).own, Version::V1);
        assert_eq!(switch.at(Duration::from_millis(1_800_974_423_000)).own, Version::V2);
    }

    #[test]
    fn only_a_fork_after_genesis_needs_a_date() {
        let mut rules = NetworkRules::builtin("mainnet").unwrap();
        rules.genesis_time = None;
        for (glamsterdam, expected) in [
            (Glamsterdam::Never, Ok(IdSwitch::Only(Version::V1))),
            (Glamsterdam::At(Epoch(0)), Ok(IdSwitch::Only(Version::V2))),
            (Glamsterdam::At(Epoch(1)), Err(UndatedFork)),
        ] {
            rules.glamsterdam = glamsterdam;
            assert_eq!(IdSwitch::of(&rules), expected);
        }
    }
}
