//! Which execution client is followed.

use std::sync::Arc;

use execution::{CallError, Client, Syncing};

use super::{FollowError, Follower, Result, staleness, unreachable_problem};
use crate::error::RegistryError;
use crate::follower::status::Problem;

/// A client that reports being more blocks behind than this is used only if there is no other.
const TOLERATED_BEHIND: u64 = 5;

/// The chosen client, and whether it is a fallback.
pub(super) struct ChosenClient {
    pub client: Arc<Client>,
    pub is_second_best: bool,
}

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
    /// lower, and those that failed in use come last.
    ///
    /// On a chain with few blocks all heads are old most of the time, so among those with a problem the
    /// newest head wins.
    pub(super) async fn connect(&mut self) -> Result<ChosenClient> {
        self.setup.rules.layouts().map_err(|error| FollowError::Fatal(error.into()))?;
        let mut worst = Problem::Starting;
        let (mut second_best, mut last_resort) = (None::<(Arc<Client>, u64)>, None);
        let mut unfit = Vec::new();
        for place in self.clients.by_failures() {
            match self.try_client(place).await {
                Ok(ConnectedClient { client, head_time, problem }) => {
                    let has_failed = self.clients.has_failed(place);
                    if problem.is_none() && !has_failed && !self.diverged.contains(&*client.name) {
                        return Ok(ChosenClient { client, is_second_best: false });
                    }
                    if has_failed {
                        last_resort.get_or_insert(client);
                    } else if second_best.as_ref().is_none_or(|(_, newest)| head_time > *newest) {
                        second_best = Some((client, head_time));
                    }
                    worst = problem.unwrap_or(worst);
                }
                Err(FollowError::Client(problem)) => worst = problem,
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
        if second_best.is_none() {
            // All have failed: restart from the first.
            self.clients.forgive();
        }
        let client =
            second_best.map(|(client, _)| client).or(last_resort).ok_or(FollowError::Client(worst))?;
        Ok(ChosenClient { client, is_second_best: self.clients.count() > 1 })
    }

    /// Connects to a client and checks that it serves our contract. A client that is behind comes with that
    /// problem.
    async fn try_client(&mut self, place: usize) -> Result<ConnectedClient> {
        let name = self.clients.name(place);
        let failed = |error: CallError| FollowError::Client(unreachable_problem(&name, &error));
        let client = self.clients.connect(place).await.map_err(failed)?;
        let rules = Arc::clone(&self.setup.rules);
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
