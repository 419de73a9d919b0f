//! Requests the block that this operator would propose from its beacon nodes.
//!
//! The request is sent after the configured delay, and the best block of all beacon nodes is taken at the
//! times of [`BlockRequestTimes`]. A failed request is repeated only in the first half of the slot: a later
//! block would be decided too late. No attempt begins once the committee has decided, because a beacon node
//! that has the slot's block refuses to build another and would be considered broken. An attempt that has
//! begun is completed, so that its offers are recorded.

use std::borrow::Cow;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use beacon::{BlockRequest, BuilderConfig, ProducedBlock};
use duty::runner::FetchedData;
use duty::{Input, Warning};
use tokio::time::Instant;
use tokio::time::timeout;
use types::rules::whole_millis;
use types::{Address, SignatureBytes, Slot};

use crate::clock::unix_millis;
use crate::committee::attestations::data::ErrorRecorder;
use crate::committee::blocks::check::BlockSummary;
use crate::committee::blocks::record::record_offered_blocks;
use crate::committee::blocks::request_times::BlockRequestTimes;
use crate::committee::blocks::round_times::RoundDeadlines;
use crate::committee::blocks::settings::LOCAL;
use crate::committee::{CommitteeEvent, Context, DutyRun, EffectExecutor};
use crate::ledger::scope::DutyScope;
use crate::state::directory::OwnValidator;

impl EffectExecutor {
    /// Requests a block in the background, and sends the result to the runner.
    pub(crate) fn fetch_block(&self, run: &DutyRun, slot: Slot, randao: SignatureBytes) {
        let DutyRun { id, scope, .. } = *run;
        let is_decided = Arc::clone(&run.is_decided);
        let is_only_leader =
            run.block_watch.as_ref().map(|watch| watch.sole_online_leader_flag()).unwrap_or_default();
        let mailbox = self.mailbox.clone();
        let directory = self.context.directory.load();
        let own =
            run.duty.signers.values().find_map(|signer| directory.own_validator(&signer.validator).cloned());
        self.spawn_input_task(id, |context| async move {
            let first_failure = OnceLock::new();
            let note = |error: &str| {
                context.record_beacon_error(scope, error);
                let failing = first_failure.get_or_init(Instant::now).elapsed();
                if failing >= context.clock.times().block_failure_wait() {
                    mailbox.try_send(CommitteeEvent::BlockRequestFailed(id));
                }
            };
            // Report the time at which our first block arrived, if we discard it and request another. The
            // report is lost if the mailbox is full; the second block's arrival time is then used.
            let on_retry = || mailbox.try_send(CommitteeEvent::BlockRequestedAgain(id));
            let fetch =
                BlockFetcher { context: &context, scope, slot, randao, is_decided: &is_decided, note: &note };
            Some(Input::Fetched(fetch.fetch_and_check_block(own.as_deref(), &is_only_leader, on_retry).await))
        });
    }
}

/// Who may build a requested block.
#[derive(Clone, Copy)]
enum BlockOrigin {
    /// A builder or the beacon node, as the settings say.
    Any,
    Local,
}

/// The parameters for requesting one proposal's block from our beacon nodes.
pub(crate) struct BlockFetcher<'a> {
    pub context: &'a Context,
    pub scope: DutyScope,
    pub slot: Slot,
    pub randao: SignatureBytes,
    /// Set when the committee has decided on a block, after which no request is sent.
    pub is_decided: &'a AtomicBool,
    pub note: &'a ErrorRecorder<'a>,
}

impl BlockFetcher<'_> {
    /// Fetches a block for the validator `own`, and checks the block's fee recipient. If the recipient is
    /// wrong and time allows, calls `on_retry`, resends the right recipient to the beacon nodes, and requests
    /// a second block.
    async fn fetch_and_check_block(
        &self,
        own: Option<&OwnValidator>,
        is_only_leader: &AtomicBool,
        on_retry: impl FnOnce(),
    ) -> Option<FetchedData> {
        let Self { context, scope, slot, .. } = *self;
        let (rules, began) = (context.clock.rules(), context.millis_into_slot(slot));
        let first = self.fetch_best_block(own).await?;
        let (Some(own), Some(validator)) = (own, scope.validator) else { return Some(first) };
        let paid = BlockSummary::from_fetched(&first)
            .and_then(|block| block.wrong_fee_recipient(&context.accepted_fee_recipients(own, slot)));
        let Some(paid) = paid else { return Some(first) };
        self.report_wrong_recipient(own, paid);

        let (fork, now) = (rules.forks_at(slot).beacon, context.millis_into_slot(slot));
        let delay = BlockRequestTimes::new(&rules.network, fork, &context.proposals).delay;
        let took = now.saturating_sub(began.max(whole_millis(delay)));
        let times = RoundDeadlines::for_proposal(&rules.network, fork, began);
        // Operators that run ssv 2.5 leave the first QBFT round when their timers expire, even if the
        // second round's leader is offline. If that leader seems offline, only the first round can succeed,
        // so we must propose our block before those timers expire.
        let go_deadline =
            if is_only_leader.load(Ordering::Relaxed) { times.go_node_proposal_deadline() } else { u64::MAX };
        let left = times.proposal_deadline().min(go_deadline).saturating_sub(now);
        if took >= left {
            return Some(first);
        }
        on_retry();
        let second = async {
            let mut preferences = context.preferences.upcoming_preferences(slot);
            preferences.retain(|one| one.message.proposal_slot == slot);
            let recipients = [(validator, context.wanted_fee_recipient(own, slot))];
            // Resend the fee recipient to the beacon nodes with a timeout, so that an unresponsive fallback
            // beacon node cannot delay the second block request.
            let limit = Duration::from_millis(times.network_delay_ms(2));
            let _ = timeout(limit, context.resend_proposer_prep(&recipients, &preferences)).await;
            self.fetch_best_block(Some(own)).await
        };
        timeout(Duration::from_millis(left), second).await.ok().flatten().or(Some(first))
    }

    /// Counts and logs that our beacon node's block pays `paid`, and has the fee recipients sent again.
    fn report_wrong_recipient(&self, own: &OwnValidator, paid: Address) {
        let Self { context, scope, slot, .. } = *self;
        context.monitors.report_wrong_recipient(
            own.public_key,
            slot,
            context.wanted_fee_recipient(own, slot),
            paid,
        );
        context.record_warning(scope, Warning::OtherFeeRecipient);
        context.beacon.tell_again();
    }

    /// Requests a block from our beacon nodes and returns the best. Returns `None` if none arrived in time,
    /// or if the committee decided first.
    ///
    /// From Gloas on, the value check refuses a bid unless it is known to pay the right fee recipient. A
    /// local block takes the place of such a bid, so that the slot is not lost.
    pub(crate) async fn fetch_best_block(&self, own: Option<&OwnValidator>) -> Option<FetchedData> {
        let Self { context, slot, .. } = *self;
        let is_gloas = context.clock.rules().forks_at(slot).beacon.is_gloas();
        let Some(own) = own.filter(|_| is_gloas) else {
            return self.request_block(own, BlockOrigin::Any).await;
        };
        let bid_of = |block: &FetchedData| BlockSummary::from_fetched(block).filter(|block| block.has_bid);
        if let Some(owed_to) = context.bid_recipient(own, slot) {
            let best = self.request_block(Some(own), BlockOrigin::Any).await?;
            let Some(paid) = bid_of(&best).and_then(|bid| bid.wrong_fee_recipient(&[owed_to])) else {
                return Some(best);
            };
            self.report_wrong_recipient(own, paid);
        } else {
            tracing::warn!(%slot, "asking for a local block: the registry does not know whom a bid must pay");
        }
        self.request_block(Some(own), BlockOrigin::Local).await.filter(|block| bid_of(block).is_none())
    }

    /// Requests a block of this origin from our beacon nodes, until one arrives or it is too late.
    async fn request_block(&self, own: Option<&OwnValidator>, origin: BlockOrigin) -> Option<FetchedData> {
        let Self { context, scope, slot, randao, is_decided, note } = *self;
        let (clock, general) = (&context.clock, &context.proposals);
        let settings = &*own.map_or(Cow::Borrowed(general), |own| general.for_owner(own.owner));
        let rules = clock.rules();
        let times = BlockRequestTimes::new(&rules.network, rules.forks_at(slot).beacon, settings);
        clock.sleep_until(clock.at(slot, times.delay)).await;
        let is_undecided = || !is_decided.load(Ordering::Relaxed);
        // A head event for this slot suggests that the other operators have published the block, and we
        // missed their messages. It stops only the retries, because one faulty beacon node can send it.
        let should_retry = || is_undecided() && !context.monitors.heads.has_block_at(slot);
        while is_undecided() && unix_millis() < clock.at(slot, clock.times().block_requests_until()) {
            let elapsed = clock.time_into(slot);
            let (boost, builders) = match origin {
                BlockOrigin::Any => (settings.boost_factor(), context.builder_config_for(scope, settings)),
                BlockOrigin::Local => (LOCAL, BuilderConfig::default()),
            };
            let request = BlockRequest {
                graffiti: settings.graffiti,
                boost,
                builders,
                fee_recipient: own.map(|own| context.wanted_fee_recipient(own, slot)),
                wait: times.best_block_wait(elapsed),
                last_resort: times.local_fallback(elapsed),
                oldest_parent: context.monitors.heads.oldest_parent(slot),
                ..BlockRequest::new(slot, randao)
            };
            match context.time_beacon_request(scope, Box::pin(context.beacon.produce_block(&request))).await {
                Ok(ProducedBlock { proposal, payload, node, offers }) => {
                    tracing::debug!(%slot, %node, blinded = proposal.is_blinded(), "a block to propose");
                    context.ledger.update_records(scope, |record| record_offered_blocks(record, &offers));
                    let block = Box::new(proposal);
                    return Some(match payload {
                        Some(payload) => FetchedData::SelfBuilt(block, payload),
                        None => FetchedData::Block(block),
                    });
                }
                Err(error) if should_retry() => {
                    note(&error.to_string());
                    tracing::warn!(%slot, %error, "no block yet");
                }
                Err(error) => {
                    tracing::debug!(%slot, %error, "block request failed after the decision");
                    break;
                }
            }
            tokio::time::sleep(clock.times().retry_pause()).await;
        }
        None
    }
}
