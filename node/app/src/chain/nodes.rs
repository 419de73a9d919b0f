//! What only a running node knows: who is heard on the network, and whether a share is usable.
//!
//! The node may be a stranger's and of another version, so answers are bounded and only the fields in use are read.

use std::collections::BTreeMap;
use std::time::Duration;

use alloy_primitives::Address;
use anyhow::{Context, ensure};
use clap::Args;
use common::words::{by_count, listed};
use reqwest::{Client, Url, redirect};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use types::{OperatorId, PublicKeyBytes};

use super::registry::Registry;

const TIMEOUT: Duration = Duration::from_secs(10);
const MAX_ANSWER_BYTES: usize = 4 * 1024 * 1024;
/// Keys or ids in one request: the URL stays below the 8 KiB that proxies take.
const NAMES_AT_ONCE: usize = 64;

/// The answer to a question that may be impossible to decide. The worst is the greatest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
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

/// Reads the address of a node's HTTP API.
///
/// # Errors
/// It is no HTTP address.
pub fn parse_url(text: &str) -> Result<Url, &'static str> {
    Url::parse(text)
        .ok()
        .filter(|url| matches!(url.scheme(), "http" | "https"))
        .ok_or("give it as http://HOST:PORT")
}

/// A running node of the registry's network.
pub struct Node {
    url: Url,
    client: Client,
}

/// What a node says of itself.
#[derive(Deserialize)]
pub(crate) struct NodeStatus {
    network: String,
    pub ready: bool,
    pub not_ready_because: Vec<String>,
    pub operator: api::OperatorStatus,
    pub registry: api::RegistryStatus,
    pub validators: api::ValidatorsStatus,
    pub peers: Peers,
}

#[derive(Deserialize)]
pub(crate) struct Peers {
    pub connected: u64,
}

/// What a node says of a validator.
#[derive(Deserialize)]
pub(crate) struct NodeValidator {
    public_key: PublicKeyBytes,
    pub index: Option<u64>,
    pub on_beacon_chain: Option<bool>,
    pub owner: Address,
    pub state: String,
    pub because: String,
}

#[derive(Deserialize)]
struct Validators {
    validators: Vec<NodeValidator>,
}

#[derive(Deserialize)]
struct Operators {
    slot: u64,
    slots_per_epoch: u64,
    operators: Vec<Operator>,
}

#[derive(Deserialize)]
struct Operator {
    id: OperatorId,
    last_heard_slot: Option<u64>,
    duties: u64,
    took_part: u64,
}

/// What a node has heard of an operator.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Activity {
    /// Whether it was heard within the last epoch.
    pub heard: Answer,
    /// The reason for that answer.
    pub heard_because: String,
    /// The slot of its latest message.
    pub last_heard_slot: Option<u64>,
    /// The share of its recent duties that it took part in.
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
}

impl Operators {
    fn activity(&self, id: OperatorId) -> Activity {
        let Some(&Operator { last_heard_slot, duties, took_part, .. }) =
            self.operators.iter().find(|one| one.id == id)
        else {
            return Activity::unknown("the node does not know this operator");
        };
        let (heard, heard_because) = match last_heard_slot {
            Some(slot) if self.slot.saturating_sub(slot) <= self.slots_per_epoch => {
                (Answer::Yes, format!("heard in slot {slot}"))
            }
            // A validator's two votes may be almost two epochs apart.
            Some(slot) if took_part >= duties => (
                Answer::Unknown,
                format!("last heard in slot {slot}, but it has missed no duty that the node knows"),
            ),
            Some(slot) => (Answer::No, format!("silent since slot {slot}")),
            None if took_part > 0 => (Answer::Unknown, "not heard since the node started".to_owned()),
            None if duties > 0 => (
                Answer::No,
                format!(
                    "silent in {}",
                    by_count(duties, "its only duty", &format!("all of {duties} duties"))
                ),
            ),
            None => return Activity::unknown("it has had no duty in the committees that the node follows"),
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
    /// Asks for its status, and checks that it is on the registry's network.
    pub(crate) async fn open(url: &Url, registry: &Registry) -> anyhow::Result<(Self, NodeStatus)> {
        let client =
            Client::builder().timeout(TIMEOUT).no_proxy().redirect(redirect::Policy::none()).build()?;
        let node = Self { url: url.clone(), client };
        let status: NodeStatus = node.ask("status").await?;
        ensure!(
            status.network == registry.rules.name,
            "the node is on network {:?}, not {}",
            status.network,
            registry.rules.name
        );
        Ok((node, status))
    }

    /// Those of these validators that it knows.
    pub(crate) async fn validators(
        &self,
        keys: &[PublicKeyBytes],
    ) -> anyhow::Result<BTreeMap<PublicKeyBytes, NodeValidator>> {
        let mut found = BTreeMap::new();
        for keys in keys.chunks(NAMES_AT_ONCE) {
            let page: Validators =
                self.ask(&format!("validators?limit={NAMES_AT_ONCE}&pubkeys={}", listed(keys))).await?;
            found.extend(page.validators.into_iter().take(keys.len()).map(|one| (one.public_key, one)));
        }
        Ok(found)
    }

    async fn ask<T: DeserializeOwned>(&self, path: &str) -> anyhow::Result<T> {
        // The rest of the address may hold a password.
        let shown = self.url.origin().ascii_serialization();
        let request = self.client.get(format!("{}/v1/{path}", self.url.as_str().trim_end_matches('/')));
        let mut answer = request
            .send()
            .await
            .map_err(reqwest::Error::without_url)
            .with_context(|| format!("no node answers at {shown}"))?;
        ensure!(answer.status().is_success(), "{shown} answers {}", answer.status());
        let mut body = Vec::new();
        while let Some(chunk) = answer.chunk().await.map_err(reqwest::Error::without_url)? {
            body.extend_from_slice(&chunk);
            ensure!(body.len() <= MAX_ANSWER_BYTES, "the answer of {shown} is too large to be a node's");
        }
        serde_json::from_slice(&body).with_context(|| format!("{shown} does not answer like a Capstan node"))
    }
}

/// The node that listens to the network for a command.
#[derive(Debug, Clone, Default, Args)]
pub struct ListenerArgs {
    /// HTTP API of a node or observer that follows these operators; without it, who is heard is unknown
    #[arg(long, value_name = "URL", value_parser = parse_url)]
    pub api_url: Option<Url>,
}

impl ListenerArgs {
    /// What it has heard of each of these operators, in their order. A node that cannot be asked leaves all unknown, with the reason.
    pub async fn activity(&self, registry: &Registry, ids: &[OperatorId]) -> Vec<Activity> {
        self.ask(registry, ids)
            .await
            .unwrap_or_else(|error| vec![Activity::unknown(&error.to_string()); ids.len()])
    }

    /// As [`Self::activity`], but fails if the node cannot be asked.
    pub(crate) async fn ask(&self, registry: &Registry, ids: &[OperatorId]) -> anyhow::Result<Vec<Activity>> {
        let url = self.api_url.as_ref().context("no node or observer was named with --api-url")?;
        let (node, status) = Node::open(url, registry).await?;
        ensure!(status.peers.connected > 0, "the node at --api-url has no peers, so it hears nobody");
        let mut found = Vec::with_capacity(ids.len());
        for ids in ids.chunks(NAMES_AT_ONCE) {
            let page: Operators = node.ask(&format!("operators?ids={}", listed(ids))).await?;
            found.extend(ids.iter().map(|id| page.activity(*id)));
        }
        Ok(found)
    }
}
