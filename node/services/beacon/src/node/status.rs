//! The status of the beacon nodes, for display.

use crate::belief::{Belief, Standing};
use crate::http::clock_offset::ClockOffset;
use crate::http::error::NodeName;
use crate::http::event::NodeId;
use crate::node::Node;
use crate::node::chain::{slot_ago, slot_now};
use crate::node::informed::WRONG_RECIPIENT;
use crate::node::relay::RelayState;
use crate::node::routes::Unanswered;
use crate::node::score::Score;
use crate::node::sightings::Times;
use crate::node::stream::NO_EVENTS;
use crate::node::supervise::Supervision;
use common::time::unix_micros;
use std::time::Instant;
use types::Slot;

/// Advice for a beacon node on another branch.
const OTHER_BRANCH: &str = "beacon nodes are on different branches: this one is not used. Find out which branch is valid, \
 and list a node of that branch first in beacon.urls";

/// Advice for a beacon node whose chain could not be compared.
const UNCONFIRMED: &str = "branch not confirmed: its chain could not be compared with that of the beacon node before it in \
 beacon.urls, so it is not used for now. This is no sign of a split. Let both serve /eth/v1/beacon/headers";

/// Why none of a node's responses is used, with advice.
pub(crate) fn why_left_out(belief: &Belief, node: NodeId) -> Option<&'static str> {
    match belief.standing(node, Slot(0)) {
        Standing::OtherBranch => Some(OTHER_BRANCH),
        Standing::Unconfirmed => Some(UNCONFIRMED),
        Standing::InStep | Standing::Behind | Standing::Unknown => None,
    }
}

/// Says what a node does not answer, with advice.
pub(crate) fn describe_unanswered(unanswered: &[Unanswered]) -> String {
    let calls: Vec<_> = unanswered.iter().map(|one| format!("{} ({})", one.call, one.why)).collect();
    format!(
        "does not respond to {}, although it reports that it is synced. Check its log and any proxy in front of it, or restart it",
        calls.join(", ")
    )
}

/// The status of all beacon nodes, in the order in which they would be asked; unusable ones last.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Status {
    /// One entry per configured node.
    pub nodes: Vec<NodeStatus>,
    /// Number of nodes that must agree (`beacon.agreement`).
    pub agreement: usize,
    /// The current slot, once the chain is known.
    pub slot: Option<Slot>,
    /// Events dropped because the subscriber fell behind.
    pub events_dropped: u64,
}

/// One node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeStatus {
    /// Scheme, host and port.
    pub name: NodeName,
    /// The reported client version, once it is known.
    pub version: Option<String>,
    /// Why the node cannot serve duties; `None` if it can.
    pub not_ready_because: Option<String>,
    /// The node is unready only because it has not responded yet.
    pub is_awaited: bool,
    /// The node is unready only because a call just failed or its head just turned optimistic; it is being
    /// probed.
    pub is_doubted: bool,
    /// The node's newest head.
    pub head_slot: Option<Slot>,
    /// How its chain compares with the chosen one, up to the previous slot.
    pub standing: Standing,
    /// Why it is left out, if its standing is [`Standing::OtherBranch`] or [`Standing::Unconfirmed`].
    pub left_out_because: Option<&'static str>,
    /// Whether it is syncing; `None` while unknown.
    pub syncing: Option<bool>,
    /// Its execution client is offline or has not verified the head; `None` while unknown.
    pub optimistic: Option<bool>,
    /// Smoothed time of small calls, in microseconds.
    pub latency_micros: Option<u64>,
    /// Rate of recent calls failed by the node's fault, in thousandths.
    pub failed_permille: u64,
    /// The penalty score; the lowest is asked first. `None` if the node is not known to be on our chain, or
    /// is excluded at a fork.
    pub score: Option<Score>,
    /// How far our clock is ahead of this node's, once there are enough `Date` samples.
    pub clock: Option<ClockOffset>,
    /// The offset by its `Date` headers, if blocks contradict them; `clock` is `None`.
    pub wrong_date: Option<ClockOffset>,
    /// Advice, if the node lacks a fork that we follow.
    pub outdated: Option<String>,
    /// The state of the node's MEV relay.
    pub relay: RelayState,
    /// Why the node last rejected the fee recipients; `None` once accepted, and while it is down or syncing.
    pub fee_recipients_refused: Option<String>,
    /// Whether the node's event stream misses heads with every set of topics.
    pub lacks_events: bool,
    /// The calls that it keeps failing although its sync report looks well.
    pub unanswered: Vec<Unanswered>,
    /// The slot in which it last failed one of those.
    pub last_unanswered: Slot,
}

/// A node's problem that stops no duty.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Note {
    /// Its kind.
    pub trouble: Trouble,
    /// The node, what is wrong, and what to do.
    pub text: String,
}

/// What a [`Note`] is about.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Trouble {
    /// It lacks a fork.
    Outdated,
    /// Its execution client is offline or has not verified the head.
    Optimistic,
    /// It lacks blocks that another node has.
    Behind,
    /// It follows another branch.
    OtherBranch,
    /// Its chain could not be compared.
    Unconfirmed,
    /// It leaves some calls unanswered.
    Failing {
        /// The slot in which it last did.
        last: Slot,
    },
    /// Its `Date` header contradicts its blocks.
    WrongDate,
    /// It reports a block of the future.
    FutureBlock,
    /// Its event stream misses heads.
    NoEvents,
    /// It has no relay.
    NoRelay,
    /// Its relay fails.
    RelayFailing,
    /// It does not take the fee recipients.
    RecipientsRefused,
}

impl NodeStatus {
    pub(crate) fn of(node: &Node, belief: &Belief, supervision: &Supervision) -> Self {
        let score = supervision.may_ask(node).then(|| node.score(belief.head()));
        let left_out_because = why_left_out(belief, node.id);
        let not_ready_because =
            supervision.why_not_ready(node).or_else(|| left_out_because.map(str::to_owned));
        let outdated = supervision.missing_fork(node).map(|lack| lack.to_string());
        let (spec, offset) = (supervision.agreement.spec(), node.http.clock_offset());
        let (is_gloas, fee_recipients_refused) =
            (supervision.is_gloas(), supervision.recipients_refused(node));
        let unanswered = node.unanswered();
        let last_failure = unanswered.iter().map(|one| one.at).max();
        let last_unanswered = spec
            .as_ref()
            .zip(last_failure)
            .map(|(spec, at)| slot_ago(spec, at.elapsed()))
            .unwrap_or_default();
        let health = node.health();
        let last_slot = spec.as_ref().map(|spec| slot_now(spec).saturating_sub(1)).unwrap_or_default();
        let times = spec.map(|spec| Times::new(&spec, Instant::now(), unix_micros()));
        let wrong_date =
            offset.filter(|offset| times.is_some_and(|times| health.sightings.contradict(*offset, times)));
        Self {
            name: node.name.clone(),
            version: health.version.clone(),
            not_ready_because,
            is_awaited: health.is_awaited(),
            is_doubted: score.is_some()
                && (health.is_doubted()
                    || health.is_briefly_optimistic(Instant::now(), supervision.budgets.probe)),
            head_slot: health.head_slot,
            standing: belief.standing(node.id, last_slot),
            left_out_because,
            syncing: health.sync.map(|sync| !sync.is_synced()),
            optimistic: health.sync.map(|sync| sync.optimistic || sync.execution_offline),
            latency_micros: health.latency_micros,
            failed_permille: health.failed_permille,
            score,
            clock: offset.filter(|_| wrong_date.is_none()),
            wrong_date,
            outdated,
            relay: if is_gloas || health.sync.is_none() {
                RelayState::Unknown
            } else {
                health.relay.state(supervision.budgets.keep_up)
            },
            fee_recipients_refused: fee_recipients_refused
                .filter(|_| health.sync.is_some_and(|sync| sync.is_synced())),
            lacks_events: health.lacks_events(),
            unanswered,
            last_unanswered,
        }
    }

    /// Describes a wrong `Date`, with advice.
    #[must_use]
    pub fn date_problem(&self) -> Option<String> {
        let ahead = self.wrong_date?.ahead_micros;
        let (seconds, way) = (
            ahead.unsigned_abs().saturating_add(500_000) / 1_000_000,
            if ahead > 0 { "behind" } else { "ahead" },
        );
        Some(format!(
            "wrong Date header: its responses are dated {seconds} s {way}, which contradicts its blocks, so they are not used to check \
             this machine's clock. Set the clock of the proxy in front of it"
        ))
    }

    /// Describes the node's lag. Without events its head is known too late.
    fn lag(&self) -> Option<String> {
        let is_told =
            self.standing == Standing::Behind && !self.lacks_events && self.not_ready_because.is_none();
        let head = self.head_slot.filter(|_| is_told)?;
        Some(format!(
            "behind: its head is at slot {head}, and another beacon node has newer blocks. Check its peers and its execution client"
        ))
    }

    fn execution_problem(&self) -> Option<String> {
        let offline = || "it reports its execution client offline: check that client".to_owned();
        (self.optimistic == Some(true)).then(|| self.not_ready_because.clone().unwrap_or_else(offline))
    }
}

impl Status {
    /// Whether `beacon.agreement` nodes can serve duties now.
    #[must_use]
    pub fn is_ready(&self) -> bool {
        self.nodes.iter().filter(|node| node.not_ready_because.is_none()).count() >= self.agreement
    }

    /// Every [`Trouble`] of single nodes.
    #[must_use]
    pub fn notes(&self) -> Vec<Note> {
        let (is_ready, mut notes) = (self.is_ready(), Vec::new());
        for node in &self.nodes {
            let refused = node.fee_recipients_refused.as_ref();
            let problems = [
                (Trouble::Outdated, node.outdated.clone().filter(|_| is_ready)),
                (
                    Trouble::Optimistic,
                    node.execution_problem().filter(|_| is_ready && node.outdated.is_none()),
                ),
                (Trouble::Behind, node.lag()),
                (
                    if node.standing == Standing::Unconfirmed {
                        Trouble::Unconfirmed
                    } else {
                        Trouble::OtherBranch
                    },
                    node.left_out_because.map(str::to_owned),
                ),
                (
                    Trouble::Failing { last: node.last_unanswered },
                    (!node.unanswered.is_empty()).then(|| describe_unanswered(&node.unanswered)),
                ),
                (Trouble::WrongDate, node.date_problem()),
                (Trouble::FutureBlock, self.future_block(node)),
                (Trouble::NoEvents, node.lacks_events.then(|| NO_EVENTS.to_owned())),
                (
                    if node.relay == RelayState::None { Trouble::NoRelay } else { Trouble::RelayFailing },
                    node.relay.problem(),
                ),
                (
                    Trouble::RecipientsRefused,
                    refused.map(|why| format!("fee recipients refused ({why}): {WRONG_RECIPIENT}")),
                ),
            ];
            notes.extend(problems.into_iter().filter_map(|(trouble, problem)| {
                Some(Note { trouble, text: format!("beacon node {}: {}", node.name, problem?) })
            }));
        }
        notes
    }

    /// Describes a responsive node more than a slot ahead of both our clock and another node, with advice.
    fn future_block(&self, node: &NodeStatus) -> Option<String> {
        let head_of = |node: &NodeStatus| node.score.and(node.head_slot);
        let measure = self.nodes.iter().filter_map(head_of).min()?.max(self.slot?);
        let head = head_of(node).filter(|head| node.syncing.is_some() && *head > measure.next())?;
        Some(format!(
            "future block: it reports slot {head}, which this machine's clock and another beacon node have not reached. If the clock is \
             right, remove this node from beacon.urls: share activation and failover may be delayed until then"
        ))
    }

    /// The newest head of all nodes.
    #[must_use]
    pub fn head_slot(&self) -> Option<Slot> {
        self.nodes.iter().filter_map(|node| node.head_slot).max()
    }
}
