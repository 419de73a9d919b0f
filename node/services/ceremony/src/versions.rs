//! Chooses the protocol version to announce. `ssv-dkg` refuses every version but its own, even a compatible
//! one.

use std::collections::BTreeMap;

use dkg::envelope::is_compatible;
use types::OperatorId;

use crate::VERSION;

/// The operators' protocol versions, and the one that we announce.
#[derive(Debug)]
pub struct Versions {
    reported: BTreeMap<OperatorId, String>,
    announced: String,
}

impl Versions {
    /// Announces `given`; else the highest version of `needed` operators, if most report one and all are
    /// compatible; else [`VERSION`].
    #[must_use]
    pub fn agree(given: Option<&str>, reported: BTreeMap<OperatorId, String>, needed: &[OperatorId]) -> Self {
        let theirs = || needed.iter().filter_map(|id| reported.get(id)).map(String::as_str);
        let common = theirs().max().filter(|one| theirs().all(|other| are_compatible(one, other)));
        // Require a majority, or one operator could get the others blamed.
        let common = common.filter(|_| theirs().count() > needed.len() / 2);
        let announced = given.or(common).unwrap_or(VERSION).to_owned();
        Self { reported, announced }
    }

    /// The version of the ceremony.
    #[must_use]
    pub fn announced(&self) -> &str {
        &self.announced
    }

    /// Whether ceremonies of this version are known to work.
    pub(crate) fn is_known(&self) -> bool {
        are_compatible(&self.announced, VERSION)
    }

    /// Whether an operator reported its version, and so was up.
    pub(crate) fn has_answered(&self, id: OperatorId) -> bool {
        self.reported.contains_key(&id)
    }

    /// The version to send to an operator.
    pub(crate) fn version_for(&self, id: OperatorId) -> &str {
        self.reported.get(&id).filter(|own| are_compatible(own, &self.announced)).unwrap_or(&self.announced)
    }

    /// Returns the version that an operator's refusal asks for, if compatible. `ssv-dkg` ignores pings while
    /// its execution client hangs, but still generates keys.
    pub(crate) fn wanted_by<'r>(&self, refusal: &'r str) -> Option<&'r str> {
        let (asked, rest) = refusal.split_once("wrong version: remote ")?.1.split_once(" local ")?;
        rest.split([' ', ';']).next().filter(|own| *own != asked && are_compatible(own, &self.announced))
    }

    /// Why an operator will refuse the ceremony, if its version is the reason.
    #[must_use]
    pub fn problem(&self, id: OperatorId) -> Option<String> {
        let own = self.reported.get(&id).filter(|own| !are_compatible(own, &self.announced))?;
        Some(format!("uses protocol version {own}, expected {}", self.announced))
    }
}

/// What to do about an operator of another version.
pub const REMEDY: &str = "all participants must use the same protocol version: operators upgrade ssv-dkg or set Capstan's dkg.protocol_version; the \
    initiator sets --protocol-version";

fn are_compatible(one: &str, other: &str) -> bool {
    is_compatible(one.as_bytes(), other.as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Operators 1 to 4 are needed; an empty version is none.
    fn agree(given: Option<&str>, reported: &[&str]) -> Versions {
        let reported = (1..).map(OperatorId).zip(reported.iter().map(ToString::to_string));
        let reported = reported.filter(|(_, version)| !version.is_empty()).collect();
        Versions::agree(given, reported, &[1, 2, 3, 4].map(OperatorId))
    }

    #[test]
    fn the_version_is_the_given_one_then_that_of_all_then_ours() {
        for (given, reported, expected) in [
            (None, &["v3.2.0"; 4][..], "v3.2.0"),
            (None, &["v3.2.0", "", "v3.2.0", "v3.2.0"], "v3.2.0"),
            (None, &["v3.2.0", "v3.2.0", "v3.2.0", "v3.2.0", "v3.0.3"], "v3.2.0"),
            (None, &["v3.2.0", "v3.2.0", "v3.2.0", "v3.0.3"], "v3.1.1"),
            (None, &[], "v3.1.1"),
            (None, &["v3.0.3"], "v3.1.1"),
            (None, &["v3.2.0", "v3.2.0", "", "", "v3.2.0"], "v3.1.1"),
            (Some("v3.1.0"), &["v3.2.0"; 4], "v3.1.0"),
        ] {
            assert_eq!(agree(given, reported).announced(), expected, "{given:?} {reported:?}");
        }
    }

    #[test]
    fn an_operator_is_asked_in_its_own_version_only_if_that_fits() {
        let versions = agree(None, &["v3.1.0", "3.1.1", "v3.0.3", ""]);
        let ids = [1, 2, 3, 4].map(OperatorId);
        assert_eq!(ids.map(|id| versions.version_for(id)), ["v3.1.0", "3.1.1", "v3.1.1", "v3.1.1"]);
        let problem = Some("uses protocol version v3.0.3, expected v3.1.1".to_owned());
        assert_eq!(ids.map(|id| versions.problem(id)), [None, None, problem, None]);
        let wanted =
            |own| versions.wanted_by(&format!("err: wrong version: remote v3.1.1 local {own}")).is_some();
        assert_eq!(["v3.1.0", "v3.1.1", "v3.0.3"].map(wanted), [true, false, false]);
    }
}
