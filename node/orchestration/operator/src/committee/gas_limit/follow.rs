//! Makes validator registrations use the gas limit that the other operators sign.
//!
//! A node without a configured gas limit delays these duties briefly while a [`GasLimitVotes`] counts the
//! other operators' signing roots. It cannot sign its default first and correct that later, because peers
//! accept only one registration per operator.

use std::sync::Arc;
use std::time::Duration;

use duty::Input;

use crate::committee::consensus::timers::Timer;
use crate::committee::gas_limit::poll::{GasLimitVotes, GasVoteAction};
use crate::committee::gas_limit::search::GasLimitSearch;
use crate::committee::{CommitteeEvent, CommitteeTask, DutyId};

/// An event for a duty that waits for the other operators' gas limit.
#[derive(Debug, Clone, Copy)]
pub(crate) enum GasLimitEvent {
    /// At least f + 1 other operators have signed this gas limit.
    Found(u64),
    /// The maximum wait for the other operators has passed.
    WaitExpired,
}

/// State kept between duties for adopting the other operators' gas limit. It only affects how long a
/// registration waits for their signatures, not what it signs.
#[derive(Default)]
pub(crate) struct GasLimitFollower {
    search: GasLimitSearch,
    /// The gas limit that f + 1 other operators signed last, if it was not the default.
    last: Option<u64>,
}

impl CommitteeTask {
    /// Returns the other operators' gas limit votes for a running duty, if that duty counts them.
    fn gas_limit_votes(&mut self, id: DutyId) -> Option<&mut GasLimitVotes> {
        self.runs.get_mut(&id)?.duty.gas_limit_votes.as_deref_mut()
    }

    /// Starts a registration that may adopt the other operators' gas limit. It waits until f + 1 other
    /// operators agree on one, or until a timeout.
    pub(crate) async fn begin_with_gas_limit_votes(&mut self, id: DutyId) {
        if self.gas_limit_votes(id).is_some_and(GasLimitVotes::mark_duty_started) {
            let expired = CommitteeEvent::GasLimit { id, event: GasLimitEvent::WaitExpired };
            let timer = Timer(self.interpreter.send_after(self.max_gas_limit_wait(id), expired));
            self.runs.entry(id).and_modify(|run| run.timer = Some(timer));
        } else {
            self.feed_input(id, Input::Begin).await;
        }
        self.act_on_gas_limit_votes(id).await;
    }

    /// Returns the maximum time that a duty waits to learn which gas limit the other operators sign.
    ///
    /// The usual wait is half a slot, because other clients sign at the start of the slot. A registration
    /// waits up to half an epoch if the other operators signed a non-default gas limit last time. A change of
    /// fee recipient triggers a registration, and they may see that change later than we do.
    pub(crate) fn max_gas_limit_wait(&self, id: DutyId) -> Duration {
        let (network, now) = (&self.context.clock.rules().network, self.context.clock.slot());
        let last = id.slot.saturating_add(network.slots_per_epoch() / 2);
        let slots = if self.gas.last.is_some() { last.get().saturating_sub(now.get()) } else { 0 };
        Duration::from_millis(network.slot_millis().saturating_mul(slots))
            .saturating_add(network.times().gas_limit_wait())
    }

    /// Acts on the gas limit votes once f + 1 other operators have signed the same registration. If their
    /// signing root equals ours, this node signs with its default gas limit. Otherwise it starts a search for
    /// the gas limit that produces their root.
    pub(crate) async fn act_on_gas_limit_votes(&mut self, id: DutyId) {
        // Forget the adopted limit only once the default has a quorum. An expired wait is not enough, because
        // other clients take no part in a repeated registration.
        if let Some(before) = self.gas.last
            && self.gas_limit_votes(id).is_some_and(|poll| poll.is_own_limit_confirmed())
        {
            self.gas.last = None;
            tracing::info!(committee = %self.id, before, "reverting to the default gas limit: too few operators sign another value");
        }
        let silent = self.context.silent_operators(self.id);
        while let Some((action, draft)) = self
            .gas_limit_votes(id)
            .and_then(|poll| Some((poll.take_next_action(&silent)?, poll.unsigned_message())))
        {
            let GasVoteAction::Search(root) = action else {
                self.feed_input(id, Input::Begin).await;
                continue;
            };
            let (context, mailbox) = (Arc::clone(&self.context), self.interpreter.mailbox.clone());
            let search = self.gas.search.clone();
            let rank = context.ranks.table().committee_priority(self.id);
            tokio::spawn(async move {
                if let Some(gas_limit) = search.find_gas_limit(&context, draft, root, rank).await {
                    mailbox
                        .send(CommitteeEvent::GasLimit { id, event: GasLimitEvent::Found(gas_limit) })
                        .await;
                }
            });
        }
    }

    /// Starts a duty that was waiting for the other operators' gas limit. It signs their gas limit if that
    /// was found, or the default if the wait has expired.
    pub(crate) async fn handle_gas_limit_event(&mut self, id: DutyId, event: GasLimitEvent) {
        match event {
            GasLimitEvent::WaitExpired => {
                if self.gas_limit_votes(id).is_some_and(GasLimitVotes::stop_waiting) {
                    self.feed_input(id, Input::Begin).await;
                }
            }
            GasLimitEvent::Found(gas_limit) => {
                if self.gas.last.replace(gas_limit) != Some(gas_limit) {
                    tracing::info!(committee = %self.id, gas_limit, "adopting the gas limit signed by the committee's other operators");
                }
                if self.gas_limit_votes(id).is_some_and(GasLimitVotes::adopt_gas_limit)
                    && let Some(run) = self.runs.get_mut(&id)
                {
                    run.duty.runner.set_gas_limit(gas_limit);
                    self.feed_input(id, Input::Begin).await;
                }
            }
        }
    }
}
