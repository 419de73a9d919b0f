//! The two major versions of `ssv-dkg`'s protocol, and the texts that programs announce for them.

use std::fmt;

use types::rules::ShareLayout;

/// A major version. Each makes shares of one layout.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Protocol {
    /// For registrations before SSV's fork Glamsterdam.
    V3,
    /// From the fork on: requests name chain and contract, and results have proofs of possession.
    V4,
}

impl Protocol {
    /// The one that makes shares of this layout.
    #[must_use]
    pub const fn of_layout(layout: ShareLayout) -> Self {
        match layout {
            ShareLayout::Plain => Self::V3,
            ShareLayout::Proven(_) => Self::V4,
        }
    }

    /// The one that a program speaks, by the major number of the version that it announces.
    #[must_use]
    pub fn of_version(version: &[u8]) -> Self {
        let major = without_v(version).split(|byte| *byte == b'.').next().unwrap_or_default();
        let major = str::from_utf8(major).ok().and_then(|text| text.parse::<u64>().ok());
        if major.is_some_and(|major| major >= 4) { Self::V4 } else { Self::V3 }
    }

    /// The version that we announce by default: the newest release of `ssv-dkg`.
    #[must_use]
    pub const fn version(self) -> &'static str {
        match self {
            Self::V3 => "v3.1.1",
            Self::V4 => "v4.0.0-hoodi.0",
        }
    }

    /// When a network needs it, in words.
    #[must_use]
    pub const fn period(self) -> &'static str {
        match self {
            Self::V3 => "before the fork Glamsterdam",
            Self::V4 => "since the fork Glamsterdam",
        }
    }
}

impl fmt::Display for Protocol {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::V3 => "version 3",
            Self::V4 => "version 4",
        })
    }
}

/// Whether programs that announce these versions can run a ceremony together. A leading `v` is ignored.
///
/// All of 4.0 count as one, so that the release for the main network is not refused on the day of its fork.
#[must_use]
pub fn is_compatible(one: &[u8], other: &[u8]) -> bool {
    let both = [one, other].map(without_v);
    both[0] == both[1]
        || both.iter().all(|version| matches!(*version, b"3.1.0" | b"3.1.1"))
        || both.iter().all(|version| version.starts_with(b"4.0."))
}

fn without_v(version: &[u8]) -> &[u8] {
    version.strip_prefix(b"v").unwrap_or(version)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_3_and_4_are_not_compatible() {
        for (one, other, expected) in [
            ("v3.1.0", "3.1.1", true),
            ("v4.0.0-hoodi.0", "v4.0.0", true),
            ("v3.1.1", "v4.0.0-hoodi.0", false),
            ("v4.0.0", "v4.1.0", false),
            ("v3.0.3", "v3.1.0", false),
        ] {
            assert_eq!(is_compatible(one.as_bytes(), other.as_bytes()), expected, "{one} {other}");
        }
        for protocol in [Protocol::V3, Protocol::V4] {
            assert_eq!(Protocol::of_version(protocol.version().as_bytes()), protocol);
        }
    }
}
