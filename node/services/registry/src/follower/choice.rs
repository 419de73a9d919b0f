//! Which execution client is followed.
//!
//! A client is left as soon as it fails, or a spare delivers what it does not: the answer to an overdue
//! request, a newer head, or a finalized block. It then comes last in the order, and is not returned to while
//! the client in use delivers.

use std::sync::Arc;
use std::time::Instant;

use common::time::unix_seconds;
use execution::{CallError, Client, Header, Syncing};

use super::{FollowError, Follower, Result, staleness, unreachable_problem};
use crate::error::RegistryError;
use crate::follower::status::{ClientFailure, Problem};

/// A client that reports being more blocks behind than this is used only if there is no other.
const TOLERATED_BEHIND: u64 = 5;

/// Polls between two comparisons of a late head with those of the spares.
const COMPARE_EVERY: u32 = 3;

/// A client that serves our contract.
struct ConnectedClient {
    client: Arc<Client>,
    /// Its head's time, in Unix seconds.
    head_time: u64,
    problem: Option<Problem>,
}

impl Follower {
    /// Adds execution clients used only for blocks that no other client has.
    #[must_use]
    pub fn with_history_urls(mut self, urls: &[url::Url]) -> Self {
        self.clients = self.clients.with_history(urls);
        self
    }

    /// Connects to the first usable execution client. Clients with a problem or without our blocks rank
    /// lower, and those that rest after repeated failures come last.
    ///
    /// On a chain with few blocks all heads are old most of the time, so among those with a problem the
    /// newest head wins.
    pub(super) async fn connect(&mut self) -> Result<Arc<Client>> {
        self.setup.rules.layouts().map_err(|error| FollowError::Fatal(error.into()))?;
        let mut worst = Problem::Starting;
        let (mut second_best, mut last_resort) = (None::<(Arc<Client>, u64)>, None);
        let mut unfit = Vec::new();
        for place in self.clients.by_failures() {
            match self.try_client(place).await {
                Ok(ConnectedClient { client, head_time, problem }) => {
                    let is_resting = self.clients.is_resting(place);
                    if problem.is_none() && !is_resting && !self.diverged.contains(&*client.name) {
                        return Ok(client);
                    }
                    if is_resting {
                        last_resort.get_or_insert(client);
                    } else if second_best.as_ref().is_none_or(|(_, newest)| head_time > *newest) {
                        second_best = Some((client, head_time));
                    }
                    worst = problem.unwrap_or(worst);
                }
                Err(FollowError::Client(problem)) => {
                    self.note_problem(&self.clients.name(place), &problem);
                    worst = problem;
                }
                Err(FollowError::Fatal(error)) => {
                    tracing::warn!(%error, "execution client skipped");
                    unfit.push(error);
                }
                Err(trouble) => return Err(trouble),
            }
        }
        // This error stops the service for good, so an outage of the right client must not cause it.
        if unfit.len() == self.clients.count()
            && let Some(error) = unfit.into_iter().next()
        {
            return Err(FollowError::Fatal(error));
        }
        second_best.map(|(client, _)| client).or(last_resort).ok_or(FollowError::Client(worst))
    }

    /// Whether a newer block than this one is overdue.
    pub(super) fn is_late(&self, head: &Header) -> bool {
        unix_seconds().saturating_sub(head.timestamp()) > self.timing.late_after.as_secs()
    }

    /// Leaves a client whose head is late, if a spare has built on it. One empty slot makes a head late, so
    /// that must not hand the registry to another branch.
    pub(super) async fn compare_heads(&mut self, client: &Client, head: &Header) -> Result<()> {
        let pause = self.timing.poll.saturating_mul(COMPARE_EVERY);
        if !self.is_late(head) || self.compared_at.is_some_and(|at| at.elapsed() < pause) {
            return Ok(());
        }
        self.compared_at = Some(Instant::now());
        for theirs in client.spare_heads(head.block()).await {
            // After empty slots, the next block reaches one client a moment before the other.
            let is_under_way = theirs.header.parent_hash == head.hash && !self.is_late(&theirs.header);
            if theirs.header.timestamp() > head.timestamp() && !is_under_way {
                let why = format!(
                    "its head is block {}, while {} has block {}",
                    head.number(),
                    theirs.spare,
                    theirs.header.number()
                );
                return Err(self.leave(client, why));
            }
        }
        Ok(())
    }

    /// Gives up a client for the next one, at once: what was read from it is in order.
    pub(super) fn leave(&mut self, client: &Client, why: String) -> FollowError {
        self.note_failure(&client.name, why);
        FollowError::SwitchClient
    }

    #[expect(clippy::wildcard_enum_match_arm, reason = "the others have no reason apart from their text")]
    pub(super) fn note_problem(&mut self, name: &str, problem: &Problem) {
        match problem {
            // The checkpoint may be at fault, so the client only loses its turn.
            Problem::Checkpoint { .. } => self.clients.failed(name),
            Problem::Unreachable { reason, .. }
            | Problem::Inconsistent { reason, .. }
            | Problem::NotUsable { reason, .. } => self.note_failure(name, reason.clone()),
            _ => self.note_failure(name, problem.to_string()),
        }
    }

    /// Puts a client last in the order, and names it in the status and the log.
    fn note_failure(&mut self, name: &str, why: String) {
        self.clients.failed(name);
        if self.clients.count() == 1 {
            return;
        }
        let is_known = self.senders.status.borrow().failures.get(name).is_some_and(|last| last.why == why);
        if !is_known {
            tracing::warn!(client = %name, %why, "execution client failed: trying the others");
        }
        let failure = ClientFailure { at: Instant::now(), why };
        self.senders.status.send_modify(|status| drop(status.failures.insert(name.to_owned(), failure)));
    }

    /// Connects to a client and checks that it serves our contract. A client that is behind comes with that
    /// problem.
    async fn try_client(&mut self, place: usize) -> Result<ConnectedClient> {
        let name = self.clients.name(place);
        let failed = |error: CallError| FollowError::Client(unreachable_problem(&name, &error));
        let rules = Arc::clone(&self.setup.rules);
        let client = self.clients.connect_raced(place, rules.chain_id).await.map_err(failed)?;
        let found = client.chain_id().await.map_err(failed)?;
        if found != rules.chain_id {
            let expected = rules.chain_id;
            return Err(self.unfit_error(
                name.to_string(),
                RegistryError::OtherChain { url: name.to_string(), found, expected },
            ));
        }
        let syncing = client.syncing().await.map_err(failed)?;
        let newest = client.head().await.map_err(failed)?;
        let head = newest.number();
        // A snapshot's block may never appear on chain.
        let read = self.cursor().filter(|_| !self.is_from_snapshot());
        // If the contract was read before, or the client is syncing, missing code proves no wrong address.
        let may_lack_state = read.is_some() || syncing != Syncing::No;
        let read = read.map_or(rules.deploy_block, |cursor| cursor.number);
        let behind = syncing.blocks();
        let lags = syncing.lags(&newest, &rules);
        let problem = if behind > TOLERATED_BEHIND || (lags && (syncing == Syncing::Untold || head == 0)) {
            Some(Problem::ClientSyncing { url: name.to_string(), behind })
        } else if head < read {
            Some(Problem::ClientBehind { url: name.to_string(), head, read })
        } else {
            None
        };
        // The contract cannot be checked before the client has the block in which it was deployed.
        let can_tell = behind <= TOLERATED_BEHIND && head >= rules.deploy_block;
        if let Some(problem) = problem.as_ref().filter(|_| !self.has_connected && !can_tell) {
            return Err(FollowError::Client(problem.clone()));
        }
        match (client.has_code(rules.contract).await, problem) {
            (Ok(true), problem) => {
                self.has_connected = true;
                let stands_still = staleness(&client, &newest, self.timing.leave_after);
                Ok(ConnectedClient {
                    client: Arc::new(client),
                    head_time: newest.timestamp(),
                    problem: problem.or(stands_still),
                })
            }
            // A resyncing client has no state yet.
            (_, Some(problem)) if lags || !can_tell => Err(FollowError::Client(problem)),
            (Ok(false), _) => {
                let (url, contract) = (name.to_string(), rules.contract);
                let error = RegistryError::NoContract { url: url.clone(), contract };
                Err(if may_lack_state { not_usable(url, &error) } else { self.unfit_error(url, error) })
            }
            (Err(error), _) => Err(failed(error)),
        }
    }

    /// Classifies a client on the wrong chain: fatal at startup, if all clients are; later it is just
    /// skipped.
    fn unfit_error(&self, url: String, error: RegistryError) -> FollowError {
        if self.has_connected { not_usable(url, &error) } else { FollowError::Fatal(error) }
    }
}

fn not_usable(url: String, error: &RegistryError) -> FollowError {
    FollowError::Client(Problem::NotUsable { url, reason: error.to_string() })
}
