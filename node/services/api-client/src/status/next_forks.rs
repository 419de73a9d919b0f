//! The next fork of Ethereum and of SSV, and what the node lacks for it.

use common::words::plural;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The forks that have not begun.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct NextForks {
    /// The next fork of the beacon chain; null if none is scheduled.
    pub ethereum: Option<NextFork>,
    /// The next fork of SSV; null if none is scheduled.
    pub ssv: Option<NextFork>,
}

/// A fork that has not begun.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct NextFork {
    /// Its name in lower case, such as `gloas`.
    pub name: String,
    /// Its first epoch.
    pub epoch: u64,
    /// Its start, in Unix seconds.
    pub begins_at: u64,
    /// Its start, in RFC 3339.
    pub date: String,
    /// What this node still lacks for it; empty if nothing is known to lack.
    pub lacking: Vec<Lack>,
}

/// Something to do before a fork.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Lack {
    /// Its kind. Stable: compare this, not the sentence.
    pub code: LackCode,
    /// What is missing and what to do, for people.
    pub sentence: String,
}

/// What lacks: an `upgrade` of Capstan, its `restart` for a changed date, upgraded `beacon_nodes`, a list of
/// `builders`, or a `signer` for the fork. Later versions may add some.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[allow(missing_docs, reason = "the type's comment names them")]
pub enum LackCode {
    Upgrade,
    Restart,
    BeaconNodes,
    Builders,
    Signer,
    #[serde(other)]
    Unknown,
}

impl NextForks {
    /// For Ethereum and for SSV: a line about its next fork as of `now`, and what lacks for it.
    #[must_use]
    pub fn describe(&self, now: u64) -> [(String, &[Lack]); 2] {
        [("Ethereum", &self.ethereum), ("SSV", &self.ssv)].map(|(of, fork)| match fork {
            Some(fork) => (format!("{of}: {}", fork.describe(now)), fork.lacking.as_slice()),
            None => (format!("{of}: none is scheduled"), [].as_slice()),
        })
    }
}

impl NextFork {
    fn describe(&self, now: u64) -> String {
        let Self { name, epoch, date, .. } = self;
        let (initial, rest) = name.split_at_checked(1).unwrap_or_default();
        let minutes = self.begins_at.saturating_sub(now).div_ceil(60);
        let left = match minutes {
            ..120 => plural(minutes, "minute"),
            120..2_880 => plural(minutes / 60, "hour"),
            _ => plural(minutes / (24 * 60), "day"),
        };
        format!("{}{rest} in {left}, at epoch {epoch} ({date})", initial.to_uppercase())
    }
}
