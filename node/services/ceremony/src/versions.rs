//! Chooses the protocol version to announce. `ssv-dkg` 3.1 refuses every version but its own, even a
//! compatible one.

use std::collections::BTreeMap;

use dkg::protocol::{Protocol, is_compatible};
use types::OperatorId;

/// The operators' protocol versions, and the one that we announce.
#[derive(Debug)]
pub struct Versions {
    reported: BTreeMap<OperatorId, String>,
    announced: String,
}

impl Versions {
    /// Announces `given`; else the highest version of `protocol` among `needed` operators, if most report one
    /// and all are compatible; else ours. The network decides the protocol, never the operators.
    #[must_use]
    pub fn agree(
        protocol: Protocol,
        given: Option<&str>,
        reported: BTreeMap<OperatorId, String>,
        needed: &[OperatorId],
    ) -> Self {
        let all = || needed.iter().filter_map(|id| reported.get(id)).map(String::as_str);
        let theirs = || all().filter(|version| protocol_of(version) == protocol);
        let common = theirs().max().filter(|one| theirs().all(|other| are_compatible(one, other)));
        // Require a majority, or one operator could get the others blamed.
        let common = common.filter(|_| theirs().count() > needed.len() / 2);
        let announced = given.or(common).unwrap_or(protocol.version()).to_owned();
        Self { reported, announced }
    }

    /// The version of the ceremony.
    #[must_use]
    pub fn announced(&self) -> &str {
        &self.announced
    }

    /// Whether ceremonies of this version are known to work.
    pub(crate) fn is_known(&self) -> bool {
        are_compatible(&self.announced, protocol_of(&self.announced).version())
    }

    /// Whether an operator reported its version, and so was up.
    pub(crate) fn has_answered(&self, id: OperatorId) -> bool {
        self.reported.contains_key(&id)
    }

    /// The version to send to an operator.
    pub(crate) fn version_for(&self, id: OperatorId) -> &str {
        self.reported.get(&id).filter(|own| are_compatible(own, &self.announced)).unwrap_or(&self.announced)
    }

    /// Returns the version that an operator's refusal asks for, if compatible. `ssv-dkg` 3.1 ignores pings
    /// while its execution client hangs, but still generates keys.
    pub(crate) fn wanted_by<'r>(&self, refusal: &'r str) -> Option<&'r str> {
        let (_, reason) = refusal.split_once("wrong version: ")?;
        let (asked, rest) = match reason.strip_prefix("operator runs ") {
            Some(rest) => (self.announced.as_str(), rest),
            None => reason.strip_prefix("remote ")?.split_once(" local ")?,
        };
        rest.split([' ', ';']).next().filter(|own| *own != asked && are_compatible(own, &self.announced))
    }

    /// Why an operator will refuse the ceremony, if its version is the reason.
    #[must_use]
    pub fn problem(&self, id: OperatorId) -> Option<String> {
        let own = self.reported.get(&id).filter(|own| !are_compatible(own, &self.announced))?;
        Some(format!("uses protocol version {own}, expected {}", self.announced))
    }

    /// What to do about operators of another version.
    #[must_use]
    pub fn remedy(&self) -> String {
        let ours = protocol_of(&self.announced);
        if self.reported.values().all(|own| protocol_of(own) == ours) {
            return REMEDY.to_owned();
        }
        format!(
            "ceremonies need {ours} of the protocol {}: operators run ssv-dkg {}, or a current Capstan that is given \
             their network",
            ours.period(),
            ours.version()
        )
    }
}

/// The remedy for another version of the same protocol.
const REMEDY: &str = "all participants must use the same protocol version: operators upgrade ssv-dkg or set Capstan's dkg.protocol_version; the \
    initiator sets --protocol-version";

/// The protocol that most of these versions are of; the newer one in a tie.
pub fn most_spoken<'v>(versions: impl Iterator<Item = &'v str>) -> Protocol {
    let (old, new): (Vec<_>, Vec<_>) = versions.partition(|version| protocol_of(version) == Protocol::V3);
    if old.len() > new.len() { Protocol::V3 } else { Protocol::V4 }
}

/// Fails if the version that a user gave is not of the protocol that the network needs.
///
/// # Errors
/// A usage error.
pub fn check_given(given: Option<&str>, needed: Protocol) -> anyhow::Result<()> {
    let Some(given) = given.filter(|given| protocol_of(given) != needed) else { return Ok(()) };
    Err(crate::usage(format!(
        "wrong --protocol-version: this network needs {needed} {}, and its nodes would skip the shares of {given}. \
         Leave the option out",
        needed.period()
    )))
}

fn protocol_of(version: &str) -> Protocol {
    Protocol::of_version(version.as_bytes())
}

fn are_compatible(one: &str, other: &str) -> bool {
    is_compatible(one.as_bytes(), other.as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Operators 1 to 4 are needed; an empty version is none.
    fn agree(given: Option<&str>, reported: &[&str]) -> Versions {
        agree_on(Protocol::V3, given, reported)
    }

    fn agree_on(protocol: Protocol, given: Option<&str>, reported: &[&str]) -> Versions {
        let reported = (1..).map(OperatorId).zip(reported.iter().map(ToString::to_string));
        let reported = reported.filter(|(_, version)| !version.is_empty()).collect();
        Versions::agree(protocol, given, reported, &[1, 2, 3, 4].map(OperatorId))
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
    fn operators_do_not_choose_the_protocol() {
        assert_eq!(agree_on(Protocol::V3, None, &["v4.0.0"; 4]).announced(), "v3.1.1");
        assert_eq!(agree_on(Protocol::V4, None, &["v4.0.0"; 4]).announced(), "v4.0.0");
        let versions = agree_on(Protocol::V4, None, &["v3.1.1"; 4]);
        assert_eq!(versions.announced(), "v4.0.0-hoodi.0");
        assert!(versions.remedy().starts_with("ceremonies need version 4 of the protocol since the fork"));
    }

    /// `ssv-dkg` 3.1.1 and 4 refuse a resign or reshare in other words than a new key.
    #[test]
    fn an_operator_may_name_only_its_own_version() {
        let versions = agree_on(Protocol::V4, None, &[]);
        assert_eq!(versions.wanted_by("wrong version: operator runs v4.0.0"), Some("v4.0.0"));
        assert_eq!(versions.wanted_by("wrong version: operator runs v3.1.1"), None);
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
