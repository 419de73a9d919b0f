//! The background task of a resync: obeys the current rate limit ([`super::pace`]), estimates its cost
//! beforehand, and retries for ever.

use std::sync::Arc;

use common::Backoff;
use execution::reading::{self, ReadError, Sample};
use execution::{CallError, Clients};
use tokio::sync::watch;
use tokio::task::spawn_blocking;
use types::rules::NetworkRules;
use url::Url;

use super::handle::Timing;
use super::pace::{Pace, ResyncLimits};
use super::second_reading::{REORG_MARGIN, Resync, ResyncError};
use super::status::{Audit, AuditState, Completeness};
use super::survey;
use crate::error::RegistryError;
use crate::keeper::proofs::SignatureCache;
use crate::keeper::{KeeperError, KeeperSetup};

/// Maximum retry pause while no client has the history, as a multiple of the usual.
const PRUNED_PAUSE: u32 = 32;

/// The background task of a resync.
pub(super) struct ResyncTask {
    pub setup: KeeperSetup,
    pub timing: Timing,
    pub clients: Clients,
    pub pace: Pace,
    /// See [`Resync::open`].
    pub proven_last: Option<u64>,
    pub verdicts: Option<Arc<SignatureCache>>,
    pub completeness: watch::Sender<Completeness>,
    /// The live registry is unverified. A resync only for the archive leaves the reported proof alone.
    pub is_proof: bool,
    /// The live registry was read from a log index, so it shares any gap in that index.
    pub is_from_index: bool,
    /// Logged when the resync starts.
    pub purpose: Option<&'static str>,
}

/// A cost sample, or its error.
type Sampled = Option<Result<Sample, ReadError>>;

impl ResyncTask {
    /// Resyncs all but the newest blocks, however long it takes.
    pub(super) async fn run(mut self) -> Result<Resync, RegistryError> {
        let (mut opened, mut sampled, data) = (None, None, self.setup.dir.clone());
        let mut has_hole = blocking(move || Resync::has_found_hole(&data)).await?;
        loop {
            self.clients.update();
            let changed = self.pace.changed(&self.clients);
            let lacks_logs = has_hole && self.is_from_index;
            self.completeness.send_modify(|known| known.lacks_logs = lacks_logs);
            let terms = self.pace.terms(&self.clients, lacks_logs);
            self.update_status(|audit| (audit.state, audit.per_second) = (terms.state, terms.per_second));
            if terms.state.is_withheld() {
                // Free the resync's large state.
                let closed: Option<Resync> = opened.take();
                blocking(move || drop(closed)).await?;
                tokio::select! {
                    () = changed => {}
                    () = Box::pin(self.idle(&terms, &mut sampled)) => {}
                }
                continue;
            }
            if let Some(purpose) = self.purpose.take() {
                tracing::info!("{purpose}");
            }
            let mut second = match opened.take() {
                Some(second) => second,
                None => {
                    let (setup, proven_last) = (self.setup.clone(), self.proven_last);
                    blocking(move || Resync::open(&setup, proven_last))
                        .await??
                        .with_signature_cache(self.verdicts.clone())
                }
            };
            let writing = second.writing();
            let is_done = tokio::select! {
                is_done = Box::pin(self.read(&mut second, &terms, &mut sampled)) => is_done?,
                () = async { changed.await; drop(writing.lock().await) } => false,
            };
            if is_done {
                return Ok(second);
            }
            has_hole = second.has_hole();
            // The resync may have restarted, before the sampled blocks.
            sampled = sampled.filter(|_| second.cursor().is_some());
            opened = Some(second);
        }
    }

    /// Logs why the resync is off; never ends.
    async fn idle(&self, terms: &ResyncLimits, sampled: &mut Sampled) {
        if terms.state == AuditState::Unasked {
            self.estimate_cost(terms, None, sampled).await;
            self.report_no_history(terms, sampled, None);
        } else {
            tracing::info!("contract history is not verified: `execution.audit_requests_per_s` is 0");
        }
        std::future::pending::<()>().await;
    }

    /// Returns `true` when done, `false` if the limits must be rechecked.
    async fn read(
        &self,
        second: &mut Resync,
        terms: &ResyncLimits,
        sampled: &mut Sampled,
    ) -> Result<bool, RegistryError> {
        let (mut clients, pause) = (terms.clients.clone(), self.timing.backoff_most);
        let mut pruned = Backoff::new(pause, pause.saturating_mul(PRUNED_PAUSE));
        let whole_last = (!terms.is_awaited).then_some(self.timing.proven_first);
        let mut may_sample = !terms.is_awaited;
        loop {
            if may_sample {
                self.estimate_cost(terms, Some(second), sampled).await;
                // Sample a hosted client only once without an opt-in.
                may_sample = !terms.excludes_hosted() && !matches!(sampled, Some(Ok(_)));
            }
            let place = clients.by_failures().first().copied().unwrap_or_default();
            let (before, sample) =
                (second.cursor(), sampled.as_ref().and_then(|sample| sample.as_ref().ok()));
            let progress = |second: &mut Resync| self.report_progress(second, terms, sample);
            let error = match Box::pin(second.read(&clients, place, whole_last, progress)).await {
                Ok(is_done) => return Ok(is_done),
                Err(ResyncError::Keeper(KeeperError::Registry(error))) => return Err(error),
                Err(ResyncError::Worker) => return Err(RegistryError::Worker),
                Err(error @ ResyncError::Directory(_)) => {
                    tracing::error!(%error, "background registry sync failed");
                    return Err(RegistryError::Worker);
                }
                Err(error) => error,
            };
            let name = clients.name(place);
            if second.cursor() != before {
                clients.worked(&name);
                pruned.reset();
            }
            clients.failed(&name);
            if let ResyncError::Read(ReadError::Pruned(block)) = error {
                if pruned.failures() == 0 {
                    self.report_no_history(terms, sampled, Some(block));
                }
                tokio::time::sleep(pruned.failed()).await;
                continue;
            }
            tracing::info!(client = %name, %error, "background registry sync interrupted; retrying");
            tokio::time::sleep(pause).await;
        }
    }

    /// Reports the estimated remaining cost, sampling first if necessary.
    async fn estimate_cost(&self, terms: &ResyncLimits, second: Option<&Resync>, sampled: &mut Sampled) {
        let rules = &self.setup.rules;
        let first = second.map_or(rules.deploy_block, Resync::next_block);
        if !matches!(sampled, Some(Ok(_))) {
            *sampled = Some(Box::pin(sample(&terms.sampled, rules, first)).await);
        }
        match sampled {
            Some(Ok(sample)) => {
                let left = sample.cost(first, second.and_then(Resync::narrow_until));
                self.update_status(|audit| audit.left = Some(left));
                tracing::info!(
                    requests = left.requests,
                    megabytes = left.bytes / 1_000_000,
                    requests_per_s = terms.per_second.map(std::num::NonZeroU32::get),
                    minutes = self
                        .completeness
                        .borrow()
                        .audit
                        .and_then(|audit| audit.seconds())
                        .map(|seconds| seconds.div_ceil(60)),
                    "estimated cost of verifying contract history"
                );
            }
            Some(Err(error)) => {
                tracing::debug!(%error, "the cost of verifying contract history is not known");
            }
            None => {}
        }
    }

    /// Reports that no allowed client has the history from `block` on.
    fn report_no_history(&self, terms: &ResyncLimits, sampled: &Sampled, block: Option<u64>) {
        if terms.excludes_hosted() && !matches!(sampled, Some(Err(ReadError::Pruned(_)))) {
            self.update_status(|audit| audit.state = AuditState::Unasked);
            tracing::warn!(
                "contract history is not verified on a hosted execution client: set `execution.audit_requests_per_s` to ask for it"
            );
        } else {
            self.update_status(|audit| audit.state = AuditState::NoHistory);
            tracing::warn!(
                block,
                "cannot verify contract history: no execution client has the old logs. Add a client with full log history to `execution.history_urls`"
            );
        }
    }

    fn report_progress(&self, second: &mut Resync, terms: &ResyncLimits, sample: Option<&Sample>) {
        let (read, narrow_until, holes) =
            (second.cursor().map(|block| block.number), second.narrow_until(), second.take_holes());
        let left = sample.map(|sample| sample.cost(second.next_block(), narrow_until));
        self.completeness.send_modify(|known| {
            if self.is_proof {
                // The views' proof counts only once all blocks are checked for missing registrations.
                known.proven = read.filter(|_| self.proven_last.is_none() && narrow_until.is_none());
            }
            known.holes = known.holes.saturating_add(holes);
            known.audit = Some(Audit { state: terms.state, per_second: terms.per_second, read, left });
        });
    }

    fn update_status(&self, change: impl FnOnce(&mut Audit)) {
        self.completeness.send_modify(|known| change(known.audit.get_or_insert_default()));
    }
}

async fn blocking<R: Send + 'static>(work: impl FnOnce() -> R + Send + 'static) -> Result<R, RegistryError> {
    spawn_blocking(work).await.map_err(|_| RegistryError::Worker)
}

/// Samples the history from block `first` on, using the first client that responds.
async fn sample(clients: &Clients, rules: &NetworkRules, first: u64) -> Result<Sample, ReadError> {
    let mut outcome = Err(CallError::Lost("no execution client is configured".to_owned()).into());
    for place in clients.by_failures() {
        outcome = Box::pin(sample_of(clients, place, rules, first)).await;
        if matches!(outcome, Ok(_) | Err(ReadError::Pruned(_))) {
            break;
        }
    }
    outcome
}

async fn sample_of(
    clients: &Clients,
    place: usize,
    rules: &NetworkRules,
    first: u64,
) -> Result<Sample, ReadError> {
    let client = Resync::on_chain(clients.connect(place).await?, rules).await?;
    let head = client.head().await?;
    let numbers = first..=head.number().saturating_sub(REORG_MARGIN);
    reading::sample(&client, &survey::receipt_query(rules.contract), numbers, &head).await
}

impl Audit {
    /// Predicts whether a node with these clients and this setting (see [`super::Follower::with_audit_pace`])
    /// would audit the whole history, and at what cost. Always takes a sample.
    ///
    /// # Errors
    /// No client gives a sample, for a reason other than pruning.
    pub async fn forecast(
        urls: &[Url],
        history_urls: &[Url],
        setting: Option<u32>,
        rules: &NetworkRules,
    ) -> Result<Self, ReadError> {
        let clients = Clients::new(urls, Timing::of(rules).request).with_history(history_urls);
        let terms = Pace::fixed(setting).terms(&clients, false);
        let mut audit = Self { state: terms.state, per_second: terms.per_second, ..Self::default() };
        // A user is waiting: no limit.
        let unpaced = Pace::fixed(Some(u32::MAX)).terms(&clients, false).sampled;
        match Box::pin(sample(&unpaced, rules, rules.deploy_block)).await {
            Ok(sample) => audit.left = Some(sample.cost(rules.deploy_block, None)),
            Err(ReadError::Pruned(_)) if audit.state == AuditState::Off => {}
            Err(ReadError::Pruned(_)) => audit.state = AuditState::NoHistory,
            Err(error) => return Err(error),
        }
        if audit.state == AuditState::Running
            && terms.excludes_hosted()
            && !Box::pin(has_history(&terms.clients, rules)).await
        {
            audit.state = AuditState::Unasked;
        }
        Ok(audit)
    }
}

/// Whether one of these clients answers, and they have the contract's first block.
async fn has_history(clients: &Clients, rules: &NetworkRules) -> bool {
    for place in clients.by_failures() {
        if let Ok(client) = clients.connect(place).await
            && let Ok(client) = Resync::on_chain(client, rules).await
            && let Ok(head) = client.head().await
            && let Ok(has) = reading::can_read(&client, rules.deploy_block, &head).await
        {
            return has;
        }
    }
    false
}
