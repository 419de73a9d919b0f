//! Sets up the etcd standby group from `[standby]`.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use common::text;
use crypto::rsa::OperatorPublicKey;
use health::Reason;
use journal::Outcome;
use operator::ShareLoader;
use standby::{Etcd, Group, Machine, Member, StandbyError, Tls};
use types::{NetworkRules, Slot};
use url::Url;
use zeroize::Zeroizing;

use crate::config::StandbySection;
use crate::errors::{decide, usage};
use crate::node::RunningNode;
use crate::setup::Setup;

/// etcd grants no shorter lease by default.
const SHORTEST_LEASE_S: u64 = 2;

/// This node, as the election of its group sees it.
pub(crate) struct Candidate {
    pub node: Arc<RunningNode>,
    pub armer: Arc<ShareLoader>,
}

impl Machine for Candidate {
    fn reasons(&self) -> Option<Vec<Reason>> {
        self.node.overview.load().is_some().then(|| self.node.own_reasons())
    }

    fn raise_to_present(&self) -> Result<(), String> {
        self.armer.raise_watermarks_to_now().map_err(|error| error.to_string())
    }

    fn is_busy(&self, slot: Slot) -> bool {
        let duties = self.node.overview.load_full().and_then(|overview| overview.duties(slot).ok());
        duties.iter().flatten().any(|duty| duty.outcome == Outcome::Running)
    }
}

fn lease_length(section: &StandbySection, rules: &NetworkRules) -> Duration {
    Duration::from_secs(section.lease_s.unwrap_or(rules.times().lease().as_secs()).max(SHORTEST_LEASE_S))
}

fn read_optional_pem(key: &str, path: Option<&Path>) -> Result<Option<Zeroizing<String>>> {
    path.map(|path| {
        text::read_pem(path).map_err(|error| usage(format!("standby.{key} {}: {error}", path.display())))
    })
    .transpose()
}

/// The group of this operator. Nothing is sent yet.
pub fn group(section: &StandbySection, rules: &NetworkRules, key: &OperatorPublicKey) -> Result<Group> {
    let urls = section.etcd_urls.iter().map(|url| Url::parse(url)).collect::<Result<Vec<_>, _>>()?;
    if urls.iter().any(|url| !url.username().is_empty() || url.password().is_some()) {
        return Err(usage(
            "standby.etcd_urls must not contain a user or password: use standby.cert_file and standby.key_file",
        ));
    }
    let authorities = read_optional_pem("ca_file", section.ca_file.as_deref())?;
    let own = read_optional_pem("cert_file", section.cert_file.as_deref())?
        .zip(read_optional_pem("key_file", section.key_file.as_deref())?);
    if let Some((file, (certificate, _))) = section.cert_file.as_deref().zip(own.as_ref()) {
        common::tls::expiry::record(file, certificate);
    }
    let identity =
        own.map(|(certificate, key)| Zeroizing::new([certificate.as_str(), key.as_str()].join("\n")));
    let tls = Tls {
        authorities: authorities.as_deref().map(String::as_str),
        identity: identity.as_deref().map(String::as_str),
    };
    // A hanging etcd member must leave time to renew the lease at another.
    let etcd = Etcd::new(urls, tls, lease_length(section, rules) / 3).map_err(with_exit_code)?;
    Ok(Group::new(etcd, &rules.name, key.fingerprint()))
}

/// This node in its group; `None` if it runs alone.
pub fn member(setup: &Setup) -> Result<Option<Arc<Member>>> {
    let (section, rules) = (&setup.config.standby, &setup.rules);
    let Some(key) = setup.public_key.as_ref().filter(|_| section.is_on()) else { return Ok(None) };
    let (name, slot) = (section.name.clone().unwrap_or_default(), Duration::from_millis(rules.slot_millis()));
    Ok(Some(Arc::new(Member::new(group(section, rules, key)?, name, lease_length(section, rules), slot))))
}

/// Reads the group once, and summarizes it.
pub async fn probe(
    section: &StandbySection,
    rules: &NetworkRules,
    key: &OperatorPublicKey,
) -> Result<String> {
    let state = group(section, rules, key)?.state().await?;
    let term = state.term().ok_or(StandbyError::NoGroup)?;
    Ok(format!("fencing token {term}, {} machines running", state.machines.len()))
}

/// Classifies an error: wrong configuration, needs a decision, or may be temporary.
pub fn with_exit_code(error: StandbyError) -> anyhow::Error {
    use StandbyError as E;
    match error {
        E::Tls(_) => usage(error.to_string()),
        E::History(error) => error.into(),
        E::Etcd(_) | E::Changed | E::NoFloor(_) | E::Interrupted(_) => error.into(),
        E::Layout(_)
        | E::NoGroup
        | E::Lost
        | E::SignedOutside(_)
        | E::Exists
        | E::Incomplete
        | E::Running(_) => decide(error.to_string()),
    }
}
