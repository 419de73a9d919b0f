//! Queries running SSV nodes: which operators are online, and whether a share is usable.

use std::collections::BTreeMap;

pub use api_client::parse_url;
use api_client::{Client, Operator, Operators, Stake, Stakes, Status, Validator, Validators};
use common::words::{by_count, listed};
use schemars::JsonSchema;
use serde::Serialize;
use types::{OperatorId, PublicKeyBytes};
use url::Url;

use super::registry::Registry;

/// The most that is read of a node's answer.
pub const MAX_ANSWER_BYTES: usize = 4 * 1024 * 1024;
/// Keys or ids in one request: the URL stays below the 8 KiB that proxies take.
const NAMES_AT_ONCE: usize = 64;
/// A node's request times out after some seconds while it keeps reading a long deposit queue.
const STAKES_ATTEMPTS: u32 = 10;
const NOT_FOLLOWED: &str = "no duties in the committees that the node follows: ask an observer that was started with \
                            `capstan run --observe-operator ID`";

/// The result of a check, ordered from best (`Yes`) to worst (`No`).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Answer {
    /// Checked, and true.
    Yes,
    /// It could not be checked.
    Unknown,
    /// Checked, and false.
    No,
}

impl Answer {
    /// As in JSON.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Yes => "yes",
            Self::Unknown => "unknown",
            Self::No => "no",
        }
    }
}

/// API client of an SSV node on this network. Errors are text for a report.
pub struct Node(Client);

/// The node that is asked which operators it hears.
#[derive(Debug, Clone)]
pub enum Listener {
    /// The user named it.
    Named(Url),
    /// That of the configuration, which need not be running.
    Configured(Client),
}

/// An operator's network activity.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Activity {
    /// Whether it was online in the last epoch.
    pub heard: Answer,
    /// The reason for that result.
    pub heard_because: String,
    /// The slot of its latest message.
    pub last_heard_slot: Option<u64>,
    /// Percentage of recent duties that it took part in.
    pub participation_percent: Option<u64>,
}

impl Activity {
    pub(crate) fn unknown(because: &str) -> Self {
        Self {
            heard: Answer::Unknown,
            heard_because: because.to_owned(),
            last_heard_slot: None,
            participation_percent: None,
        }
    }

    fn of(page: &Operators, id: OperatorId) -> Self {
        let Some(&Operator { last_heard_slot, duties, took_part, .. }) =
            page.operators.iter().find(|one| one.id == id.get())
        else {
            return Activity::unknown("the node does not know this operator");
        };
        let (heard, heard_because) = match last_heard_slot {
            Some(slot) if page.slot.saturating_sub(slot) <= page.slots_per_epoch => {
                (Answer::Yes, format!("heard in slot {slot}"))
            }
            // Two attestations may be almost two epochs apart.
            Some(slot) if took_part >= duties => {
                (Answer::Unknown, format!("last heard in slot {slot}, with no known missed duty"))
            }
            Some(slot) => (Answer::No, format!("silent since slot {slot}")),
            None if took_part > 0 => (Answer::Unknown, "not heard since the node started".to_owned()),
            None if duties > 0 => (
                Answer::No,
                format!(
                    "silent in {}",
                    by_count(duties, "its only duty", &format!("all of {duties} duties"))
                ),
            ),
            None => return Activity::unknown(NOT_FOLLOWED),
        };
        Activity {
            heard,
            heard_because,
            last_heard_slot,
            participation_percent: took_part.saturating_mul(100).checked_div(duties),
        }
    }
}

impl Node {
    /// Fetches the node's status, and checks that it is on this network.
    pub(crate) async fn open(url: &Url, registry: &Registry) -> Result<(Self, Status), String> {
        let node = Self(Client::new(url.clone(), MAX_ANSWER_BYTES).map_err(|error| error.to_string())?);
        let status: Status = node.ask("status").await?;
        must_share_network(&status, registry)?;
        Ok((node, status))
    }

    /// Looks up validators, skipping unknown.
    pub(crate) async fn validators(
        &self,
        keys: &[PublicKeyBytes],
    ) -> Result<BTreeMap<PublicKeyBytes, Validator>, String> {
        let mut found = BTreeMap::new();
        for keys in keys.chunks(NAMES_AT_ONCE) {
            let page: Validators =
                self.ask(&format!("validators?limit={NAMES_AT_ONCE}&pubkeys={}", listed(keys))).await?;
            let named = page.validators.into_iter().take(keys.len());
            found.extend(named.filter_map(|one| Some((one.public_key.parse().ok()?, one))));
        }
        Ok(found)
    }

    /// Returns each key's stake, as the node's beacon node sees it.
    pub(crate) async fn stakes(&self, keys: &[PublicKeyBytes]) -> Result<Vec<Stake>, String> {
        let mut found = Vec::with_capacity(keys.len());
        for keys in keys.chunks(NAMES_AT_ONCE) {
            let (path, mut attempts) = (format!("/v1/stakes?pubkeys={}", listed(keys)), 1..STAKES_ATTEMPTS);
            let page: Stakes = loop {
                match self.0.get(&path).await {
                    Err(error @ api_client::Error::Refused { .. })
                        if error.is_transient() && attempts.next().is_some() => {}
                    answer => break answer.map_err(|error| error.to_string())?,
                }
            };
            if !page.stakes.iter().map(|stake| &stake.public_key).eq(keys) {
                return Err("the node returned different validators than requested".to_owned());
            }
            found.extend(page.stakes);
        }
        Ok(found)
    }

    async fn activity(
        &self,
        name: &str,
        status: &Status,
        registry: &Registry,
        ids: &[OperatorId],
    ) -> Result<Vec<Activity>, String> {
        must_share_network(status, registry)?;
        if status.peers.connected == 0 {
            return Err(format!("{name} has no peers, so it cannot see any operator"));
        }
        let mut found = Vec::with_capacity(ids.len());
        for ids in ids.chunks(NAMES_AT_ONCE) {
            let page: Operators = self.ask(&format!("operators?ids={}", listed(ids))).await?;
            found.extend(ids.iter().map(|id| Activity::of(&page, *id)));
        }
        Ok(found)
    }

    async fn ask<T: serde::de::DeserializeOwned>(&self, path: &str) -> Result<T, String> {
        self.0.get(&format!("/v1/{path}")).await.map_err(|error| error.to_string())
    }
}

fn must_share_network(status: &Status, registry: &Registry) -> Result<(), String> {
    if status.network == registry.rules.name {
        return Ok(());
    }
    Err(format!("the node is on network {:?}, not {}", status.network, registry.rules.name))
}

impl Listener {
    /// Returns each operator's activity, in order. Warns of a failure, unless the configured node is just not
    /// running.
    pub(crate) async fn activity(
        &self,
        registry: &Registry,
        ids: &[OperatorId],
    ) -> Result<Vec<Activity>, String> {
        let (name, client) = match self {
            Self::Named(url) => ("the node at --api-url", Client::new(url.clone(), MAX_ANSWER_BYTES)),
            Self::Configured(client) => ("the configured node", Ok(client.clone())),
        };
        let node = Node(client.map_err(|error| error.to_string())?);
        let found = match node.0.get("/v1/status").await {
            Ok(status) => node.activity(name, &status, registry, ids).await,
            Err(error @ api_client::Error::Unreachable { .. })
                if matches!(self, Self::Configured(_)) && !error.is_about_access() =>
            {
                return Err(format!("{name} is not running"));
            }
            Err(error) => Err(error.to_string()),
        };
        found
            .inspect_err(|why| registry.out.warn(format_args!("judging the operators without a node: {why}")))
    }
}
