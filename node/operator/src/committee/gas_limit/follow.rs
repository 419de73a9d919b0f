//! Without a gas limit of its own, a node holds back its registrations and preferences for a moment, to sign what its committee signs
//! ([`GasPoll`]). Peers take one registration of an operator, so it cannot sign first and look then.

use std::sync::Arc;
use std::time::Duration;

use duty::Input;
use tokio::sync::mpsc::WeakSender;
use types::RunnerRole;

use crate::clock::unix_millis;
use crate::committee::duties::run::RunId;
use crate::committee::gas_limit::poll::{GasPoll, Next};
use crate::committee::gas_limit::search::GasSearch;
use crate::committee::{Committee, CommitteeEvent};

/// What a duty that waits for a gas limit is told.
#[derive(Debug, Clone, Copy)]
pub(crate) enum GasLimitEvent {
    /// Enough others sign this one.
    Found(u64),
    /// The wait is over.
    Waited,
}

/// What one committee keeps between such duties. It decides how long they wait, never what they sign.
pub(crate) struct GasFollowing {
    mailbox: WeakSender<CommitteeEvent>,
    search: GasSearch,
    /// What enough others signed in the last duty, if it was not the default.
    last: Option<u64>,
}

impl GasFollowing {
    pub(crate) fn new(mailbox: WeakSender<CommitteeEvent>) -> Self {
        Self { mailbox, search: GasSearch::default(), last: None }
    }
}

impl Committee {
    fn poll(&mut self, id: RunId) -> Option<&mut GasPoll> {
        self.runs.get_mut(&id)?.gas_poll.as_deref_mut()
    }

    /// Begins a duty, or its wait for the others.
    pub(super) async fn begin_or_wait(&mut self, id: RunId) {
        if !self.poll(id).is_some_and(GasPoll::begin) {
            self.feed(id, Input::Begin).await;
            return self.read_gas_poll(id).await;
        }
        let (mailbox, patience) = (self.gas.mailbox.clone(), self.gas_patience(id));
        let timer = tokio::spawn(async move {
            tokio::time::sleep(patience).await;
            tell(&mailbox, id, GasLimitEvent::WaitExpired).await;
        });
        if let Some(run) = self.runs.get_mut(&id) {
            run.set_timer(timer.abort_handle());
        }
        self.read_gas_poll(id).await;
    }

    /// Half a slot: the other clients sign when the slot begins. Where they had another gas limit last time, a registration waits for up to half of
    /// its epoch, since operators read a new fee recipient at different times. Preferences wait no longer than until their payload is begun.
    fn gas_patience(&self, id: RunId) -> Duration {
        let (network, now) = (&self.context.clock.rules().network, self.context.clock.slot());
        let is_long = self.gas.last.is_some() && id.role() == RunnerRole::ValidatorRegistration;
        let last = id.slot.saturating_add(network.slots_per_epoch() / 2);
        let slots = if is_long { last.get().saturating_sub(now.get()) } else { 0 };
        let patience = network.slot_millis().saturating_mul(slots).saturating_add(network.slot_millis() / 2);
        if id.role() == RunnerRole::ValidatorRegistration {
            return Duration::from_millis(patience);
        }
        let payload_begins = self.context.clock.start_of(id.slot).saturating_sub(network.slot_millis() / 3);
        Duration::from_millis(patience.min(payload_begins.saturating_sub(unix_millis())))
    }

    /// Acts on what the others have signed so far.
    pub(super) async fn read_gas_poll(&mut self, id: RunId) {
        while let Some((next, draft)) = self.poll(id).and_then(|poll| Some((poll.next()?, poll.draft()))) {
            let Next::Search(root) = next else {
                self.sign_default_gas_limit(id).await;
                continue;
            };
            let (context, search, mailbox) =
                (Arc::clone(&self.context), self.gas.search.clone(), self.gas.mailbox.clone());
            let rank = context.ranks.now().of_committee(self.id);
            tokio::spawn(async move {
                if let Some(gas_limit) = search.find(&context, draft, root, rank).await {
                    tell(&mailbox, id, GasLimitEvent::Found(gas_limit)).await;
                }
            });
        }
    }

    pub(super) async fn hear_gas_news(&mut self, id: RunId, news: GasLimitEvent) {
        match news {
            GasLimitEvent::WaitExpired => {
                if self.poll(id).is_some_and(GasPoll::stop_waiting) {
                    self.sign_default_gas_limit(id).await;
                }
            }
            GasLimitEvent::Found(gas_limit) => {
                if self.gas.last.replace(gas_limit) != Some(gas_limit) {
                    tracing::info!(committee = %self.id, gas_limit, "adopting the gas limit signed by the committee's other operators");
                }
                if self.poll(id).is_some_and(|poll| poll.follow(gas_limit))
                    && let Some(run) = self.runs.get_mut(&id)
                {
                    run.set_gas_limit(gas_limit);
                    self.feed(id, Input::Begin).await;
                }
            }
        }
    }

    async fn sign_default_gas_limit(&mut self, id: RunId) {
        if let Some(before) = self.gas.last.take() {
            tracing::info!(committee = %self.id, before, "reverting to the default gas limit: too few operators sign another value");
        }
        self.feed(id, Input::Begin).await;
    }
}

/// The committee's task is gone when the node stops.
async fn tell(mailbox: &WeakSender<CommitteeEvent>, id: RunId, news: GasLimitEvent) {
    if let Some(mailbox) = mailbox.upgrade() {
        let _ = mailbox.send(CommitteeEvent::GasLimit { id, news }).await;
    }
}
