//! The task of a second reading: it runs on the terms of the moment ([`super::pace`]), says beforehand what it will take, and tries again for ever.

use std::sync::Arc;

use common::Backoff;
use execution::reading::{self, ReadError, Sample};
use execution::{CallError, Clients};
use tokio::sync::watch;
use tokio::task::spawn_blocking;
use types::rules::NetworkRules;
use url::Url;

use super::handle::Timing;
use super::pace::{Pace, Terms};
use super::second_reading::{LEFT_FOR_THE_END, SecondError, SecondReading};
use super::status::{Audit, AuditState, Completeness};
use super::survey;
use crate::error::RegistryError;
use crate::keeper::proofs::Verdicts;
use crate::keeper::{KeeperError, KeeperSetup};

/// While no client has the history, the pause grows to so many times the usual one.
const PRUNED_PAUSE: u32 = 32;

/// What a second reading is begun with.
pub(super) struct Task {
    pub setup: KeeperSetup,
    pub timing: Timing,
    pub clients: Clients,
    pub pace: Pace,
    /// See [`SecondReading::open`].
    pub proven_last: Option<u64>,
    pub verdicts: Option<Arc<Verdicts>>,
    pub completeness: watch::Sender<Completeness>,
    /// The registry in use is not proven: a reading for the archive alone takes nothing from the proof.
    pub is_proof: bool,
    /// The registry in use was read from an index, so a hole in that is one in the registry.
    pub is_from_index: bool,
    /// What the log says when it begins.
    pub purpose: Option<&'static str>,
}

/// A sample, or why there is none.
type Sampled = Option<Result<Sample, ReadError>>;

impl Task {
    /// Reads everything but the newest blocks, however long it takes.
    pub(super) async fn run(mut self) -> Result<SecondReading, RegistryError> {
        let (mut opened, mut sampled, data) = (None, None, self.setup.folder.clone());
        let mut has_hole = blocking(move || SecondReading::has_found_hole(&data)).await?;
        loop {
            self.clients.update();
            let changed = self.pace.changed(&self.clients);
            let lacks_logs = has_hole && self.is_from_index;
            self.completeness.send_modify(|known| known.lacks_logs = lacks_logs);
            let terms = self.pace.terms(&self.clients, lacks_logs);
            self.show(|audit| (audit.state, audit.per_second) = (terms.state, terms.per_second));
            if terms.state.is_withheld() {
                // Its state is as large as the one in use.
                let closed: Option<SecondReading> = opened.take();
                blocking(move || drop(closed)).await?;
                tokio::select! {
                    () = changed => {}
                    () = Box::pin(self.rest(&terms, &mut sampled)) => {}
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
                    blocking(move || SecondReading::open(&setup, proven_last))
                        .await??
                        .knowing(self.verdicts.clone())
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
            // It may have begun anew, before the blocks that were sampled.
            sampled = sampled.filter(|_| second.cursor().is_some());
            opened = Some(second);
        }
    }

    /// Says that it does not run, and never ends.
    async fn rest(&self, terms: &Terms, sampled: &mut Sampled) {
        if terms.state == AuditState::Unasked {
            self.foresee(terms, None, sampled).await;
            self.lacks_client(terms, sampled, None);
        } else {
            tracing::info!("registry history is not verified: `execution.audit_requests_per_s` is 0");
        }
        std::future::pending::<()>().await;
    }

    /// True when it is done, false when the terms are to be looked at again.
    async fn read(
        &self,
        second: &mut SecondReading,
        terms: &Terms,
        sampled: &mut Sampled,
    ) -> Result<bool, RegistryError> {
        let (mut clients, pause) = (terms.clients.clone(), self.timing.backoff_most);
        let mut pruned = Backoff::new(pause, pause.saturating_mul(PRUNED_PAUSE));
        let whole_last = (!terms.is_awaited).then_some(self.timing.proven_first);
        let mut may_sample = !terms.is_awaited;
        loop {
            if may_sample {
                self.foresee(terms, Some(second), sampled).await;
                // A hosted client that nobody asked for is tried once.
                may_sample = !terms.spares_hosted() && !matches!(sampled, Some(Ok(_)));
            }
            let place = clients.by_failures().first().copied().unwrap_or_default();
            let (before, sample) =
                (second.cursor(), sampled.as_ref().and_then(|sample| sample.as_ref().ok()));
            let progress = |second: &mut SecondReading| self.progress(second, terms, sample);
            let error = match Box::pin(second.read(&clients, place, whole_last, progress)).await {
                Ok(is_done) => return Ok(is_done),
                Err(SecondError::Keeper(KeeperError::Registry(error))) => return Err(error),
                Err(SecondError::Worker) => return Err(RegistryError::Worker),
                Err(error @ SecondError::Folder(_)) => {
                    tracing::error!(%error, "background registry sync failed");
                    return Err(RegistryError::Worker);
                }
                Err(error) => error,
            };
            let name = clients.name(place);
            if second.cursor() == before {
                clients.failed(&name);
            } else {
                clients.worked(&name);
                pruned.reset();
            }
            if let SecondError::Read(ReadError::Pruned(block)) = error {
                if pruned.failures() == 0 {
                    self.lacks_client(terms, sampled, Some(block));
                }
                tokio::time::sleep(pruned.failed()).await;
                continue;
            }
            tracing::info!(client = %name, %error, "background registry sync interrupted; retrying");
            tokio::time::sleep(pause).await;
        }
    }

    /// Tells what is left to read, from a sample that is taken unless there is one.
    async fn foresee(&self, terms: &Terms, second: Option<&SecondReading>, sampled: &mut Sampled) {
        let rules = &self.setup.rules;
        let first = second.map_or(rules.deploy_block, SecondReading::next_block);
        if !matches!(sampled, Some(Ok(_))) {
            *sampled = Some(Box::pin(sample(&terms.sampled, rules, first)).await);
        }
        match sampled {
            Some(Ok(sample)) => {
                let left = sample.cost(first, second.and_then(SecondReading::narrow_until));
                self.show(|audit| audit.left = Some(left));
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
                    "estimated cost of verifying registry history"
                );
            }
            Some(Err(error)) => {
                tracing::debug!(%error, "the cost of verifying registry history is not known");
            }
            None => {}
        }
    }

    /// No client that may be asked has the history, from this block on.
    fn lacks_client(&self, terms: &Terms, sampled: &Sampled, block: Option<u64>) {
        if terms.spares_hosted() && !matches!(sampled, Some(Err(ReadError::Pruned(_)))) {
            self.show(|audit| audit.state = AuditState::Unasked);
            tracing::warn!(
                "registry history is not verified on a hosted execution client: set `execution.audit_requests_per_s` to ask for it"
            );
        } else {
            self.show(|audit| audit.state = AuditState::NoHistory);
            tracing::warn!(
                block,
                "cannot verify registry history: no execution client has the old logs. Add a client with full log history to `execution.history_urls`"
            );
        }
    }

    fn progress(&self, second: &mut SecondReading, terms: &Terms, sample: Option<&Sample>) {
        let (read, narrow_until, holes) =
            (second.cursor().map(|block| block.number), second.narrow_until(), second.take_holes());
        let left = sample.map(|sample| sample.cost(second.next_block(), narrow_until));
        self.completeness.send_modify(|known| {
            if self.is_proof {
                // What the views prove holds only once no registration is found to be missing, in any block.
                known.proven = read.filter(|_| self.proven_last.is_none() && narrow_until.is_none());
            }
            known.holes = known.holes.saturating_add(holes);
            known.audit = Some(Audit { state: terms.state, per_second: terms.per_second, read, left });
        });
    }

    fn show(&self, change: impl FnOnce(&mut Audit)) {
        self.completeness.send_modify(|known| change(known.audit.get_or_insert_default()));
    }
}

async fn blocking<R: Send + 'static>(work: impl FnOnce() -> R + Send + 'static) -> Result<R, RegistryError> {
    spawn_blocking(work).await.map_err(|_| RegistryError::Worker)
}

/// A sample of the history from block `first` on, from the first client that gives one.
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
    let client = SecondReading::connect(clients, place, rules).await?;
    let head = client.head().await?;
    let numbers = first..=head.number().saturating_sub(LEFT_FOR_THE_END);
    reading::sample(&client, &survey::needed(rules.contract), numbers, &head).await
}

impl Audit {
    /// What a node with these clients and this setting (see [`super::Follower::with_audit_pace`]) would do about a whole history, and what that
    /// would take. A sample is asked for whatever the setting.
    ///
    /// # Errors
    /// No client gives a sample, for another reason than that it is pruned.
    pub async fn forecast(
        urls: &[Url],
        history_urls: &[Url],
        setting: Option<u32>,
        rules: &NetworkRules,
    ) -> Result<Self, ReadError> {
        let clients = Clients::new(urls, Timing::of(rules).request).with_history(history_urls);
        let terms = Pace::fixed(setting).terms(&clients, false);
        let mut audit = Self { state: terms.state, per_second: terms.per_second, ..Self::default() };
        // Somebody waits for the sample.
        let unpaced = Pace::fixed(Some(u32::MAX)).terms(&clients, false).sampled;
        match Box::pin(sample(&unpaced, rules, rules.deploy_block)).await {
            Ok(sample) => audit.left = Some(sample.cost(rules.deploy_block, None)),
            Err(ReadError::Pruned(_)) if audit.state == AuditState::Off => {}
            Err(ReadError::Pruned(_)) => audit.state = AuditState::NoHistory,
            Err(error) => return Err(error),
        }
        if audit.state == AuditState::Running
            && terms.spares_hosted()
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
        if let Ok(client) = SecondReading::connect(clients, place, rules).await
            && let Ok(head) = client.head().await
            && let Ok(has) = reading::can_read(&client, rules.deploy_block, &head).await
        {
            return has;
        }
    }
    false
}
