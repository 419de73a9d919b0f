//! Sees to it that a node knows what it was told of duties to come. Nodes keep that in memory, and a proxy may put another in a node's place.
//!
//! Fee recipients are remembered here, and told to the one node that may lack them: at once, and in every slot until it takes them. For the rest
//! [`Supervision::uninformed`] counts up, upon which all nodes are told everything. A node that keeps failing brings that about less and less often.

use crate::http::Request;
use crate::http::call::Call;
use crate::http::error::CallError;
use crate::node::Node;
use crate::node::supervise::Supervision;
use common::Backoff;
use std::sync::Arc;
use tokio::time::{Instant, sleep};

/// What to do about a node that refuses them.
pub(crate) const WRONG_RECIPIENT: &str =
    "this beacon node's blocks may pay the wrong fee recipient. If it is behind a proxy, allow this endpoint";

/// What every node was told last of the fee recipients.
#[derive(Debug, Clone, Default)]
pub(crate) struct Preparations {
    /// Counts how often all were told.
    pub round: u64,
    batches: Arc<[Request]>,
}

/// What one node may not know.
#[derive(Debug, Clone, Default)]
pub(crate) struct Untold {
    /// In which round it did not take the fee recipients, and why.
    recipients: Option<(u64, String)>,
    /// When it did not take proposer preferences, and why.
    preferences: Option<(Instant, String)>,
    /// All are yet to be told again for its sake.
    is_owed: bool,
    /// Not before this moment, after so many times in a row.
    pause: Option<(Instant, u32)>,
}

impl Supervision {
    /// Remembers what nodes that come back are to be told.
    pub fn remember(&self, batches: Vec<Request>) {
        let mut held = self.preparations.lock();
        *held = Preparations { round: held.round.saturating_add(1), batches: batches.into() };
    }

    /// What was remembered last.
    pub fn remembered(&self) -> Preparations {
        self.preparations.lock().clone()
    }

    /// A node may not know what all are to know: whoever tells it tells all again.
    pub fn note_uninformed(&self) {
        self.uninformed.send_modify(|count| *count = count.wrapping_add(1));
    }

    /// A node did not take what all are to know. One that is lost is told when it is back.
    fn note_untold(&self, node: &Node) {
        if !node.health().is_lost() {
            node.health().untold.is_owed = true;
            self.tell_if_owed(node);
        }
    }

    /// Has all told again for a node's sake, unless it is catching up, and would refuse, or its pause lasts. That doubles from a slot to an epoch.
    pub fn tell_if_owed(&self, node: &Node) {
        let (mut health, now, epoch) = (node.health(), Instant::now(), self.budgets.keep_up);
        let recent = health.untold.pause.filter(|(until, _)| now < *until + epoch);
        let (until, times) = recent.unwrap_or((now, 0));
        if now >= until && health.verified_head().is_some() && std::mem::take(&mut health.untold.is_owed) {
            let pause = Backoff::new(self.budgets.probe, epoch).after(times).pause();
            health.untold.pause = Some((now + pause, times.saturating_add(1)));
            self.note_uninformed();
        }
    }

    /// Takes note of a node's answer to something that each must take for itself, sent in this `round` of the fee recipients.
    pub fn note_told(&self, node: &Node, call: Call, round: u64, outcome: &Result<(), CallError>) {
        if call == Call::PrepareProposers {
            if outcome.is_ok() {
                // Not if it has refused another batch of this round.
                node.health().untold.recipients.take_if(|(refused_in, _)| *refused_in < round);
            } else if self.note_recipients(node, round, outcome) {
                node.refused.notify_one();
            }
        } else if call == Call::SubmitPreferences {
            // A refusal of what they say is the duty's to report.
            let missed = outcome.as_ref().err().filter(|error| !error.is_final() || error.is_turned_away());
            node.health().untold.preferences = missed.map(|error| (Instant::now(), error.to_string()));
        }
        let Err(error) = outcome else { return };
        // What a node finds fault with, it would refuse again; but preferences name a block that it may get in a moment.
        if !error.is_final() || call == Call::SubmitPreferences {
            self.note_untold(node);
        }
        if call != Call::PrepareProposers && error.is_turned_away() && !error.is_unknown_call() {
            warn_of_rejection(node, call, error);
        }
    }

    /// Remembers that a node did not take fee recipients; false if it did, or need not: from Gloas on nodes may not know the call.
    pub fn note_recipients(&self, node: &Node, round: u64, outcome: &Result<(), CallError>) -> bool {
        let Err(error) = outcome else { return false };
        if error.is_unknown_call() && self.is_gloas() {
            node.health().untold.recipients = None;
            return false;
        }
        let is_news = node.health().untold.recipients.replace((round, error.to_string())).is_none();
        // Nobody else would tell, when another node takes them.
        if is_news && error.is_turned_away() {
            warn_of_rejection(node, Call::PrepareProposers, error);
        }
        true
    }

    /// Why a node did not take the fee recipients last time. Preferences are for the next epoch at most.
    pub fn recipients_refused(&self, node: &Node) -> Option<String> {
        let Untold { recipients, preferences, .. } = node.health().untold.clone();
        let preferences = preferences.filter(|(at, _)| at.elapsed() / 2 < self.budgets.keep_up);
        recipients.map(|(_, why)| why).or(preferences.map(|(_, why)| why))
    }

    /// Tells one node all fee recipients.
    pub async fn prepare(&self, node: &Node) {
        let (call, Preparations { round, batches }) = (Call::PrepareProposers, self.remembered());
        let mut is_refused = false;
        for batch in batches.iter() {
            let deadline = Instant::now() + self.budgets.of(call).total;
            let outcome = node.ask(call, batch, deadline, |_| Ok(())).await;
            is_refused |= self.note_recipients(node, round, &outcome);
            // What is wrong with one batch need not be wrong with the next.
            if outcome.is_err_and(|error| !error.is_final() || error.is_turned_away()) {
                break;
            }
        }
        if is_refused {
            node.refused.notify_one();
        } else if self.remembered().round == round {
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

/// Tells `node` the fee recipients whenever it may have forgotten them, at most once in a slot, and a slot after each refusal.
pub(crate) async fn keep_informed(supervision: Arc<Supervision>, node: Arc<Node>) {
    let slot = supervision.budgets.probe;
    // One that is lost is told by its supervisor, when that has seen which chain it is on.
    let is_there = || supervision.may_ask(&node) && !node.health().is_lost();
    let forgetting = async {
        loop {
            node.forgot.notified().await;
            if is_there() {
                supervision.prepare(&node).await;
            }
            sleep(slot).await;
        }
    };
    let refusing = async {
        loop {
            node.refused.notified().await;
            sleep(slot).await;
            if is_there() && node.health().untold.recipients.is_some() {
                supervision.prepare(&node).await;
            }
        }
    };
    tokio::join!(forgetting, refusing);
}

/// The event stream of a node has ended and is open again: it was restarted, or it is another one behind the same proxy.
pub(crate) fn note_reopened(supervision: &Supervision, node: &Node) {
    node.health().relay.refusal = None;
    node.forgot.notify_one();
    supervision.note_untold(node);
}
