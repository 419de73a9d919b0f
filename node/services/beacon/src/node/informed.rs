//! Resends duty preparations that a beacon node may have lost. Nodes keep them in memory, and a proxy may
//! swap one node for another.
//!
//! Fee recipients are stored here, and resent to just the node that may lack them: at once, and every slot
//! until it accepts them. For the rest, [`Supervision::uninformed`] is incremented, which resends everything
//! to all nodes. A node that keeps failing triggers that less and less often.

use crate::http::Request;
use crate::http::call::Call;
use crate::http::error::CallError;
use crate::node::Node;
use crate::node::supervise::Supervision;
use common::Backoff;
use std::sync::Arc;
use tokio::time::{Instant, sleep};

/// Advice if fee recipients are rejected.
pub(crate) const WRONG_RECIPIENT: &str =
    "this beacon node's blocks may pay the wrong fee recipient. If it is behind a proxy, allow this endpoint";

/// The fee recipients last sent to all beacon nodes.
#[derive(Debug, Clone, Default)]
pub(crate) struct Preparations {
    /// Incremented per full list.
    pub round: u64,
    batches: Arc<[Request]>,
}

/// Undelivered preparations.
#[derive(Debug, Clone, Default)]
pub(crate) struct MissingPreparations {
    /// The round in which sending fee recipients failed, and why.
    recipients: Option<(u64, String)>,
    /// When sending proposer preferences failed, and why.
    preferences: Option<(Instant, String)>,
    /// This node needs a resend to all nodes.
    is_owed: bool,
    /// The earliest next resend, and the resends in a row.
    pause: Option<(Instant, u32)>,
}

impl Supervision {
    /// Stores fee recipients for nodes that reconnect.
    pub fn store_recipients(&self, batches: Vec<Request>) {
        let mut held = self.preparations.lock();
        *held = Preparations { round: held.round.saturating_add(1), batches: batches.into() };
    }

    /// Stored fee recipients.
    pub fn stored_recipients(&self) -> Preparations {
        self.preparations.lock().clone()
    }

    /// Signals that duty preparations must be resent to all beacon nodes.
    pub fn request_resend(&self) {
        self.uninformed.send_modify(|count| *count = count.wrapping_add(1));
    }

    /// Schedules a resend after a failure. A lost node gets one when it is back.
    fn schedule_resend(&self, node: &Node) {
        if !node.health().is_lost() {
            node.health().untold.is_owed = true;
            self.resend_if_due(node);
        }
    }

    /// Triggers a resend that the node needs, unless it is syncing and would refuse, or is in its backoff,
    /// which doubles from a slot to an epoch.
    pub fn resend_if_due(&self, node: &Node) {
        let (mut health, now, epoch) = (node.health(), Instant::now(), self.budgets.keep_up);
        let recent = health.untold.pause.filter(|(until, _)| now < *until + epoch);
        let (until, times) = recent.unwrap_or((now, 0));
        if now >= until && health.verified_head().is_some() && std::mem::take(&mut health.untold.is_owed) {
            let pause = Backoff::new(self.budgets.probe, epoch).after(times).pause();
            health.untold.pause = Some((now + pause, times.saturating_add(1)));
            self.request_resend();
        }
    }

    /// Records a beacon node's response to a duty preparation that was sent in this `round` of the fee
    /// recipients.
    pub fn record_preparation_result(
        &self,
        node: &Node,
        call: Call,
        round: u64,
        outcome: &Result<(), CallError>,
    ) {
        if call == Call::PrepareProposers {
            if outcome.is_ok() {
                // Keep the failure of another batch of this round.
                node.health().untold.recipients.take_if(|(refused_in, _)| *refused_in < round);
            } else if self.record_recipients_failure(node, round, outcome) {
                node.refused.notify_one();
            }
        } else if call == Call::SubmitPreferences {
            // A rejection of the content is reported by the duty.
            let missed =
                outcome.as_ref().err().filter(|error| !error.is_final() || error.is_rejected_unread());
            node.health().untold.preferences = missed.map(|error| (Instant::now(), error.to_string()));
        }
        let Err(error) = outcome else { return };
        // A final error would recur, except for preferences: they name a block that the node may get in a
        // moment.
        if !error.is_final() || call == Call::SubmitPreferences {
            self.schedule_resend(node);
        }
        if call != Call::PrepareProposers && error.is_rejected_unread() && !error.is_unknown_call() {
            warn_of_rejection(node, call, error);
        }
    }

    /// Records a failure to send fee recipients. Returns `false` on success, or if the node lacks the
    /// endpoint from Gloas on.
    pub fn record_recipients_failure(
        &self,
        node: &Node,
        round: u64,
        outcome: &Result<(), CallError>,
    ) -> bool {
        let Err(error) = outcome else { return false };
        if error.is_unknown_call() && self.is_gloas() {
            node.health().untold.recipients = None;
            return false;
        }
        let is_news = node.health().untold.recipients.replace((round, error.to_string())).is_none();
        // If another node accepts them, this is the only log.
        if is_news && error.is_rejected_unread() {
            warn_of_rejection(node, Call::PrepareProposers, error);
        }
        true
    }

    /// Why the node last failed to accept fee recipients. A preferences failure expires after 2 epochs.
    pub fn recipients_refused(&self, node: &Node) -> Option<String> {
        let MissingPreparations { recipients, preferences, .. } = node.health().untold.clone();
        let preferences = preferences.filter(|(at, _)| at.elapsed() / 2 < self.budgets.keep_up);
        recipients.map(|(_, why)| why).or(preferences.map(|(_, why)| why))
    }

    /// Sends a node all fee recipients.
    pub async fn send_recipients(&self, node: &Node) {
        let (call, Preparations { round, batches }) = (Call::PrepareProposers, self.stored_recipients());
        let mut is_refused = false;
        for batch in batches.iter() {
            let deadline = Instant::now() + self.budgets.of(call).total;
            let outcome = node.ask(call, batch, deadline, |_| Ok(())).await;
            is_refused |= self.record_recipients_failure(node, round, &outcome);
            // If one batch is invalid, the next may still be accepted.
            if outcome.is_err_and(|error| !error.is_final() || error.is_rejected_unread()) {
                break;
            }
        }
        if is_refused {
            node.refused.notify_one();
        } else if self.stored_recipients().round == round {
            node.health().untold.recipients = None;
        } else {
            // These may have arrived after newer ones.
            node.forgot.notify_one();
        }
    }
}

fn warn_of_rejection(node: &Node, call: Call, error: &CallError) {
    tracing::warn!(node = %node.name, %call, %error, "duty preparation request rejected: {WRONG_RECIPIENT}");
}

/// Resends fee recipients whenever `node` may have lost them, at most once per slot, and a slot after each
/// failure.
pub(crate) async fn keep_recipients_current(supervision: Arc<Supervision>, node: Arc<Node>) {
    let slot = supervision.budgets.probe;
    // A lost node gets them from its supervisor, once its chain has been checked again.
    let is_there = || supervision.may_ask(&node) && !node.health().is_lost();
    let forgetting = async {
        loop {
            node.forgot.notified().await;
            if is_there() {
                supervision.send_recipients(&node).await;
            }
            sleep(slot).await;
        }
    };
    let refusing = async {
        loop {
            node.refused.notified().await;
            sleep(slot).await;
            if is_there() && node.health().untold.recipients.is_some() {
                supervision.send_recipients(&node).await;
            }
        }
    };
    tokio::join!(forgetting, refusing);
}

/// Resends duty preparations after an event stream reopens: the node restarted, or a proxy switched to
/// another node.
pub(crate) fn note_reopened(supervision: &Supervision, node: &Node) {
    node.health().relay.refusal = None;
    node.forgot.notify_one();
    supervision.schedule_resend(node);
}
