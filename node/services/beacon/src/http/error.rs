//! The error types of this crate.
//!
//! There are three, by who must act. [`SettingsError`]: the configuration is invalid. [`ChainError`]: a
//! beacon node is on a different chain than this node is configured for or has used before; an operator must
//! decide, and it is the only kind that ends the process. [`BeaconError`]: one call failed on every beacon
//! node; the node degrades and retries.

use crate::http::call::Call;
use std::fmt;
use std::time::Duration;
use types::{Checkpoint, Epoch, PresetName, Root};

/// A result whose error is a [`BeaconError`], unless another is named.
pub(crate) type Result<T, E = BeaconError> = std::result::Result<T, E>;

/// The configuration cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum SettingsError {
    /// No URL is set.
    #[error(
        "no beacon node is configured: set beacon.urls to at least one URL such as http://127.0.0.1:5052"
    )]
    NoUrls,
    /// An invalid URL. The message omits it, as it may hold a password.
    #[error("beacon.urls[{position}] is not an http or https URL: {why}")]
    BadUrl {
        /// Position in the list, from 0.
        position: usize,
        /// The parser's reason.
        why: &'static str,
    },
    /// More URLs than the limit.
    #[error("beacon.urls has {given} URLs, at most {limit} are supported: remove some")]
    TooManyUrls {
        /// Number of URLs.
        given: usize,
        /// The limit.
        limit: usize,
    },
    /// `beacon.agreement` is 0, or more than the number of beacon nodes.
    #[error(
        "beacon.agreement is {needed}, but beacon.urls has {nodes} distinct nodes: it must be between 1 and that number"
    )]
    Agreement {
        /// The configured agreement.
        needed: usize,
        /// Distinct nodes.
        nodes: usize,
    },
    /// The HTTP client could not be built.
    #[error("the HTTP client for beacon nodes could not be set up: {0}")]
    Client(String),
}

/// A beacon node is on the wrong chain. This ends the process: an operator must decide.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ChainError {
    /// The genesis differs from that of the data directory.
    #[error(
        "beacon node {node} has a different genesis: genesis validators root is {found}, the data directory expects {expected}. \
         Point beacon.urls at a node of the right network, or use another data_dir for this one"
    )]
    AnotherGenesis {
        /// The node.
        node: NodeName,
        /// Reported root.
        found: Root,
        /// The stored or configured root.
        expected: Root,
    },
    /// The preset is not the network's.
    #[error(
        "beacon node {node} runs the {found} preset, expected {expected}. Point beacon.urls at a node of \
         the right network, or correct `preset` in the network file"
    )]
    AnotherPreset {
        /// The node.
        node: NodeName,
        /// Reported preset.
        found: PresetName,
        /// Configured preset.
        expected: PresetName,
    },
    /// The slot length is not the network's.
    #[error(
        "beacon node {node} has a slot time of {found} s, expected {expected} s. Point beacon.urls at a node of the \
         right network, or correct `seconds_per_slot` in the network file"
    )]
    AnotherSlotLength {
        /// The node.
        node: NodeName,
        /// Reported length, in seconds.
        found: u64,
        /// Configured length, in seconds.
        expected: u64,
    },
    /// The execution chain is not the network's.
    #[error(
        "beacon node {node} has chain id {found} (DEPOSIT_CHAIN_ID), expected {expected}. \
         Point beacon.urls at a node of the right network, or correct `chain_id` in the network file"
    )]
    AnotherExecutionChain {
        /// The node.
        node: NodeName,
        /// Reported ID.
        found: u64,
        /// Configured ID.
        expected: u64,
    },
    /// A beacon node that was on our chain now serves another: it was set up anew behind the same URL.
    #[error(
        "beacon node {node} changed chains since this node started: {what} was {before} and is now {now}. Switch it back; if the change \
         is intended, restart this node with a new data_dir"
    )]
    ChangedChain {
        /// The node.
        node: NodeName,
        /// Which field.
        what: &'static str,
        /// Its value before.
        before: String,
        /// Its value now.
        now: String,
    },
    /// Two configured nodes are on different chains, and nothing says which is right.
    #[error(
        "beacon nodes {first} and {second} are on different chains: {what} differs ({first_value} and {second_value}). Remove \
         the wrong one from beacon.urls"
    )]
    NodesDisagree {
        /// The node that answered first.
        first: NodeName,
        /// The node that contradicts it.
        second: NodeName,
        /// Which field.
        what: &'static str,
        /// The first node's value.
        first_value: String,
        /// The second node's value.
        second_value: String,
    },
}

/// Why one request to one beacon node failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CallError {
    /// The call's time budget ran out.
    #[error("request timed out")]
    Timeout,
    /// No connection: refused, unreachable, or a failed handshake.
    #[error("no connection ({0})")]
    Connect(String),
    /// The connection broke during the request or response.
    #[error("connection lost ({0})")]
    Broken(String),
    /// An error status: the node's fault (5xx), or the request's (4xx). Also 202 for a block or payload.
    #[error("HTTP {status}: {message}")]
    Status {
        /// HTTP status code.
        status: u16,
        /// The node's reason, cut at [`crate::http::MAX_MESSAGE`] bytes.
        message: String,
        /// Which items of a batch failed, when the node says so. The others were accepted.
        failures: Vec<ItemFailure>,
    },
    /// The response exceeds the size limit.
    #[error("response too large: over {limit} bytes")]
    TooLarge {
        /// The bound, in bytes.
        limit: usize,
    },
    /// The response does not conform to the Beacon API.
    #[error("invalid response: {0}")]
    Malformed(String),
    /// The attestation data is valid, but too few nodes share its checkpoints.
    #[error(
        "too few beacon nodes agree on the checkpoints (source epoch {}, target epoch {} {}): {voices} agree, {needed} required",
        .source_checkpoint.epoch, .target.epoch, .target.root
    )]
    Outvoted {
        /// The node's justified checkpoint.
        source_checkpoint: Checkpoint,
        /// The beacon node's target checkpoint.
        target: Checkpoint,
        /// Number of nodes with these checkpoints.
        voices: usize,
        /// Nodes that must agree (`beacon.agreement`).
        needed: usize,
    },
    /// The response is valid, but too few beacon nodes share its justified or finalized checkpoint.
    #[error(
        "too few beacon nodes agree on the checkpoint for epoch {epoch}: {voices} agree, {needed} required"
    )]
    Disputed {
        /// The epoch of the checkpoint.
        epoch: Epoch,
        /// Number of nodes with this checkpoint.
        voices: usize,
        /// Nodes that must agree (`beacon.agreement`).
        needed: usize,
    },
    /// The node once reported a later justified epoch than the others now.
    #[error(
        "justified epoch mismatch: this beacon node last reported {epoch}, the others are lower. If it was wrong, remove it from beacon.urls"
    )]
    ToldLater {
        /// That epoch.
        epoch: Epoch,
    },
    /// The first configured beacon node has reported no justified epoch, and the others report an old one.
    #[error(
        "no justified epoch yet from the first node in beacon.urls: fix that node, or list a healthy one first"
    )]
    FirstUntold,
    /// The node's head is unverified, so its response is ignored.
    #[error("optimistic head: not yet verified by the execution client")]
    Optimistic,
    /// The response names an unverified block.
    #[error("response refers to optimistic block {block}: not verified by any execution client")]
    Unverified {
        /// The block.
        block: Root,
    },
    /// The response is valid, but another beacon node has a newer block.
    #[error("is behind: another beacon node has a newer block")]
    Behind,
    /// The node follows another branch than the chosen one.
    #[error("is on another branch than the node before it in beacon.urls")]
    OtherBranch,
    /// The node gave new checkpoints, and its chain could not be compared with an earlier node's.
    #[error("is not confirmed to be on the branch of the node before it in beacon.urls")]
    Unconfirmed,
    /// The node was not asked, as it lacks the epoch's target block.
    #[error("has not imported the first block of the epoch yet")]
    LacksTarget,
    /// The slot's epoch is over, and the node took the source from a later one.
    #[error("asked too late: the slot's epoch is over, and the response has a later source")]
    EpochOver,
    /// The limit on concurrent requests to this node is reached.
    #[error("too many requests in flight")]
    Busy,
    /// The node reconnected on a different chain; its status has the details.
    #[error("on a different chain after reconnecting")]
    AnotherChain,
}

impl CallError {
    /// Whether the node, rather than the request, is at fault. A node at fault is asked later than its
    /// equals.
    #[must_use]
    pub const fn blames_node(&self) -> bool {
        match self {
            Self::Timeout
            | Self::Connect(_)
            | Self::Broken(_)
            | Self::TooLarge { .. }
            | Self::Malformed(_) => true,
            Self::Status { status, .. } => *status >= 500,
            Self::Busy | Self::Outvoted { .. } | Self::Disputed { .. } | Self::AnotherChain => false,
            Self::LacksTarget | Self::EpochOver | Self::Behind | Self::OtherBranch | Self::Unconfirmed => {
                false
            }
            Self::ToldLater { .. } | Self::FirstUntold | Self::Optimistic | Self::Unverified { .. } => false,
        }
    }

    /// Whether the status is 404.
    #[must_use]
    pub const fn is_not_found(&self) -> bool {
        matches!(self, Self::Status { status: 404, .. })
    }

    /// Whether the beacon node lacks this endpoint, or this version of it.
    #[must_use]
    pub(crate) const fn is_unknown_call(&self) -> bool {
        matches!(self, Self::Status { status: 404 | 405 | 410 | 501, .. })
    }

    /// Whether the error came from a gateway or a rate limit, so that a prompt retry may succeed.
    pub(crate) const fn is_gateway_error(&self) -> bool {
        matches!(self, Self::Status { status: 408 | 425 | 429 | 502 | 504, .. })
    }

    /// Whether the request is at fault, so that a retry would fail the same way.
    pub(crate) const fn is_final(&self) -> bool {
        matches!(self, Self::Status { status: 300..=499 | 501, .. }) && !self.is_gateway_error()
    }

    /// Whether the request was rejected unread, for its URL or login. A proxy does this while its node
    /// restarts.
    pub(crate) const fn is_rejected_unread(&self) -> bool {
        self.is_final() && !matches!(self, Self::Status { status: 400 | 413 | 415 | 422, .. })
    }

    /// Whether this is an error status whose message has any of the lower-case `words`.
    pub(crate) fn mentions(&self, words: &[&str]) -> bool {
        let Self::Status { message, .. } = self else { return false };
        let message = message.to_lowercase();
        words.iter().any(|word| message.contains(word))
    }

    /// Whether the beacon node reports having no relay. The API has no status for that: clients send 400 or
    /// 500 with varied text.
    pub(crate) fn says_no_relay(&self) -> bool {
        const NONE: &[&str] = &[
            "not configured",
            "not enabled",
            "builder disabled",
            "builder is disabled",
            "builder globally disabled",
            "buildermissing",
            "missing builder",
        ];
        self.mentions(&["builder", "relay"]) && self.mentions(NONE)
    }

    /// Whether this error means that the node accepts no registrations at all.
    pub(crate) fn takes_no_registrations(&self) -> bool {
        self.says_no_relay() || self.is_unknown_call()
    }

    /// Whether this error shows that a relay processed the registrations: it accepted some, or does not know
    /// a validator.
    pub(crate) fn is_about_some_registrations(&self) -> bool {
        matches!(self, Self::Status { failures, .. } if !failures.is_empty())
            || self.mentions(&["not a known validator", "not an active validator", "unknown validator"])
    }

    /// Whether this error, from a healthy beacon node, means that registrations do not reach a relay. Some
    /// clients report that as 400.
    pub(crate) fn blames_relay(&self) -> bool {
        matches!(self, Self::Timeout | Self::Status { status: 500 | 502 | 504, .. })
            || !self.is_unknown_call() && (self.is_rejected_unread() || self.mentions(&["relay", "builder"]))
    }

    /// Wraps a response decoding error.
    pub(crate) fn malformed(error: impl fmt::Display) -> Self {
        Self::Malformed(error.to_string())
    }

    /// The error for an SSZ block that lacks a required header.
    pub(crate) fn missing_header(name: &str) -> Self {
        Self::Malformed(format!("SSZ block without the {name} header"))
    }

    /// Builds a 404 error, for a node that signals "not found" in another way.
    pub(crate) fn not_found(message: &str) -> Self {
        Self::Status { status: 404, message: message.to_owned(), failures: Vec::new() }
    }

    /// Whether the beacon node rejects an SSZ body: it returns 415, or tried to parse it as JSON.
    #[must_use]
    pub fn is_unsupported_encoding(&self) -> bool {
        matches!(self, Self::Status { status: 406 | 415 | 501, .. })
            || self.is_final() && self.mentions(&["json", "content-type", "content type", "media type"])
    }

    /// Whether the connection failed: the request may not have arrived, so resending it makes sense.
    #[must_use]
    pub const fn is_transport(&self) -> bool {
        match self {
            Self::Connect(_) | Self::Broken(_) => true,
            Self::Timeout
            | Self::Status { .. }
            | Self::TooLarge { .. }
            | Self::Malformed(_)
            | Self::Outvoted { .. }
            | Self::Disputed { .. }
            | Self::ToldLater { .. }
            | Self::FirstUntold
            | Self::Optimistic
            | Self::Unverified { .. }
            | Self::LacksTarget
            | Self::EpochOver
            | Self::Behind
            | Self::OtherBranch
            | Self::Unconfirmed
            | Self::Busy
            | Self::AnotherChain => false,
        }
    }
}

/// One item of a batch that a node refused (beacon-APIs `IndexedErrorMessage`).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ItemFailure {
    /// Position in the batch, from 0.
    pub index: usize,
    /// The node's reason, cut like any other message.
    pub message: String,
}

/// A call failed on every node that could be asked.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BeaconError {
    /// No node has been reached and checked yet.
    #[error("{call}: no beacon node is usable{}: check that a node in beacon.urls is running and reachable", Reasons(.nodes))]
    NoUsableNode {
        /// The kind of call.
        call: Call,
        /// Every configured node with why it is not usable.
        nodes: Vec<(NodeName, String)>,
    },
    /// Every node asked failed.
    #[error("{call}: no beacon node gave {}{}", wanted(.budget, .attempts), Reasons(.attempts))]
    AllFailed {
        /// The kind of call.
        call: Call,
        /// The call's total timeout.
        budget: Duration,
        /// Every node asked, in order, with its failure.
        attempts: Vec<(NodeName, CallError)>,
    },
    /// The request itself cannot be made (a batch over its bound, an empty list where the API demands one).
    #[error("{call}: {why}")]
    Unsendable {
        /// The kind of call.
        call: Call,
        /// The rule that is broken.
        why: &'static str,
    },
}

impl BeaconError {
    /// Whether every beacon node asked returned 404: nothing collected, or no such block.
    #[must_use]
    pub fn is_not_found(&self) -> bool {
        match self {
            Self::AllFailed { attempts, .. } => {
                // Optimistic nodes and nodes that are left out do not count either way.
                let has_no_word = |error: &CallError| {
                    matches!(error, CallError::Optimistic | CallError::OtherBranch | CallError::Unconfirmed)
                };
                self.is_not_found_somewhere()
                    && attempts.iter().all(|(_, error)| error.is_not_found() || has_no_word(error))
            }
            Self::NoUsableNode { .. } | Self::Unsendable { .. } => false,
        }
    }

    /// The failure of each node that was asked.
    pub(crate) fn failures(&self) -> impl Iterator<Item = &CallError> {
        let attempts = if let Self::AllFailed { attempts, .. } = self { attempts.as_slice() } else { &[] };
        attempts.iter().map(|(_, error)| error)
    }

    /// Whether at least one node was asked, and all failures pass `test`.
    fn all_failures_are(&self, test: impl Fn(&CallError) -> bool) -> bool {
        self.failures().next().is_some() && self.failures().all(test)
    }

    /// Whether every node that was asked lacks the endpoint.
    pub(crate) fn is_unknown_call(&self) -> bool {
        self.all_failures_are(CallError::is_unknown_call)
    }

    /// Whether some beacon node examined the submission and rejected it. A syncing node or a gateway does not
    /// count.
    #[must_use]
    pub fn is_refused(&self) -> bool {
        let Self::AllFailed { call, .. } = self else { return false };
        self.failures().any(|error| {
            error.is_final() && !(call.is_itemwise() && error.is_rejected_unread())
                || matches!(error, CallError::Malformed(_))
                || call.is_refused_with_any_status()
                    && matches!(error, CallError::Status { status: 202 | 500, .. })
        })
    }

    /// Whether one item of a batch may be the cause: some node rejected the batch, or returned 500.
    #[must_use]
    pub fn may_be_about_one(&self) -> bool {
        self.is_refused()
            || self.failures().any(|error| matches!(error, CallError::Status { status: 500, .. }))
    }

    /// Whether every beacon node asked rejected the request as invalid, so that a retry is useless.
    #[must_use]
    pub fn is_final(&self) -> bool {
        self.all_failures_are(CallError::is_final)
    }

    /// Whether registrations failed because no beacon node has a relay, as far as is known for those that are
    /// down.
    #[must_use]
    pub fn is_without_relay(&self) -> bool {
        matches!(self, Self::AllFailed { call: Call::RegisterValidators, .. })
            && self.all_failures_are(CallError::takes_no_registrations)
    }

    /// Whether at least one beacon node returned 404, whatever the others did.
    #[must_use]
    pub fn is_not_found_somewhere(&self) -> bool {
        self.failures().any(CallError::is_not_found)
    }

    /// Whether every node that answered said that it is not ready (503: syncing). Try again at the next slot.
    #[must_use]
    pub fn is_syncing(&self) -> bool {
        match self {
            Self::AllFailed { attempts, .. } => {
                attempts.iter().any(|(_, error)| matches!(error, CallError::Status { status: 503, .. }))
                    && attempts.iter().all(|(_, error)| {
                        matches!(error, CallError::Status { status: 503, .. }) || error.is_transport()
                    })
            }
            Self::NoUsableNode { .. } | Self::Unsendable { .. } => false,
        }
    }
}

/// A beacon node's display name: the scheme, host and port of its URL. Paths and passwords are left out, as
/// hosted nodes carry their access tokens there.
#[derive(Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct NodeName(std::sync::Arc<str>);

impl NodeName {
    /// The name of the node at `url`.
    #[must_use]
    pub fn of(url: &url::Url) -> Self {
        Self(common::SafeUrl::from(url.clone()).to_string().into())
    }

    /// The name as text.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for NodeName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// Names the timeout only if it was hit.
fn wanted(budget: &Duration, attempts: &[(NodeName, CallError)]) -> String {
    if attempts.iter().any(|(_, error)| matches!(error, CallError::Timeout | CallError::Busy)) {
        format!("a response within {budget:?}")
    } else {
        "a usable response".to_owned()
    }
}

/// Shows `: a: reason; b: reason`, or nothing.
struct Reasons<'a, T>(&'a [(NodeName, T)]);

impl<T: fmt::Display> fmt::Display for Reasons<'_, T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (position, (node, reason)) in self.0.iter().enumerate() {
            write!(f, "{} {node}: {reason}", if position == 0 { ":" } else { ";" })?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn name(text: &str) -> NodeName {
        NodeName::of(&text.parse().unwrap())
    }

    fn failed(call: Call, answers: &[(u16, &str)]) -> BeaconError {
        let attempt = |(status, message): &(u16, &str)| {
            let error =
                CallError::Status { status: *status, message: (*message).to_owned(), failures: vec![] };
            (name("http://a:1"), error)
        };
        BeaconError::AllFailed {
            call,
            budget: Duration::ZERO,
            attempts: answers.iter().map(attempt).collect(),
        }
    }

    #[test]
    fn only_a_node_that_has_looked_at_a_submission_refuses_it() {
        let of_votes = |status| failed(Call::SubmitAttestations, &[(status, "")]);
        for status in [408, 425, 429, 500, 502, 503, 504, 521] {
            assert!(!of_votes(status).is_refused() && !of_votes(status).is_final(), "{status}");
        }
        for status in [301, 401, 403, 404, 501] {
            assert!(!of_votes(status).is_refused() && of_votes(status).is_final(), "{status}");
        }
        assert!(!failed(Call::SubmitAttestations, &[(401, ""), (503, "")]).is_refused());
        for status in [400, 413, 415, 422] {
            assert!(of_votes(status).is_refused() && of_votes(status).is_final(), "{status}");
        }
        assert!(failed(Call::PublishBlock, &[(500, "known")]).is_refused());
        let mixed = failed(Call::SubmitAttestations, &[(400, ""), (503, "")]);
        assert!(mixed.is_refused() && !mixed.is_final());
    }

    #[test]
    fn a_relay_that_fails_is_not_taken_for_none() {
        let is_without =
            |answers: &[(u16, &str)]| failed(Call::RegisterValidators, answers).is_without_relay();
        let none = (400, "Could not register block builder: builder endpoint not configured");
        for answer in [
            none,
            (500, "UNHANDLED_ERROR: BuilderMissing"),
            (500, "Unable to register validators: builder not configured"),
            (500, "Execution builder not enabled"),
            (405, ""),
        ] {
            assert!(is_without(&[answer]), "{answer:?}");
        }
        for answer in [
            (500, "builder not available"),
            (502, "no successful relay response"),
            (400, "invalid signature"),
            (503, "service unavailable"),
        ] {
            assert!(!is_without(&[answer]) && !is_without(&[none, answer]), "{answer:?}");
        }
    }

    #[test]
    fn a_node_name_hides_tokens_and_passwords() {
        let shown = name("https://user:secret@node.example:8443/token-path?key=1").to_string();
        assert_eq!(shown, "https://node.example:8443");
    }

    #[test]
    fn all_failed_tells_the_story_of_every_node() {
        let error = BeaconError::AllFailed {
            call: Call::AttestationData,
            budget: Duration::from_secs(1),
            attempts: vec![
                (name("http://a:1"), CallError::Timeout),
                (
                    name("http://b:2"),
                    CallError::Status { status: 503, message: "syncing".into(), failures: vec![] },
                ),
            ],
        };
        assert_eq!(
            error.to_string(),
            "attestation_data: no beacon node gave a response within 1s: http://a:1: request timed out; http://b:2: HTTP 503: syncing"
        );
        assert!(!error.is_syncing(), "a node that timed out says nothing about syncing");
    }
}
