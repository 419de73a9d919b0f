//! Which execution client is followed.

use std::sync::Arc;

use execution::{CallError, Client, Syncing};

use super::{Follower, Result, Trouble, staleness, unreachable};
use crate::error::RegistryError;
use crate::follower::status::Problem;

/// A client that is further behind than this, by its own account, is used only when there is no other.
const TOLERATED_BEHIND: u64 = 5;

/// A client, and whether another one would be better.
pub(super) struct Choice {
    pub client: Arc<Client>,
    pub is_second_best: bool,
}

/// A client that serves our contract.
struct Tried {
    client: Arc<Client>,
    /// Unix seconds of its newest block.
    head_time: u64,
    problem: Option<Problem>,
}

impl Follower {
    /// Asks these clients for the blocks that no other one has, and for nothing else.
    #[must_use]
    pub fn with_history_urls(mut self, urls: &[url::Url]) -> Self {
        self.clients = self.clients.with_history(urls);
        self
    }

    /// The first client that can be used. One that has a problem or does not know our blocks comes after the others, and one that failed at the work last.
    ///
    /// On a chain with few blocks all heads are old most of the time, so among those with a problem the newest head wins.
    pub(super) async fn connect(&mut self) -> Result<Choice> {
        let mut worst = Problem::Starting;
        let (mut second_best, mut last_resort) = (None::<(Arc<Client>, u64)>, None);
        let mut unfit = Vec::new();
        for place in self.clients.by_failures() {
            match self.try_client(place).await {
                Ok(Tried { client, head_time, problem }) => {
                    let has_failed = self.clients.has_failed(place);
                    if problem.is_none() && !has_failed && !self.diverged.contains(&*client.name) {
                        return Ok(Choice { client, is_second_best: false });
                    }
                    if has_failed {
                        last_resort.get_or_insert(client);
                    } else if second_best.as_ref().is_none_or(|(_, newest)| head_time > *newest) {
                        second_best = Some((client, head_time));
                    }
                    worst = problem.unwrap_or(worst);
                }
                Err(Trouble::Client(problem)) => worst = problem,
                Err(Trouble::Fatal(error)) => {
                    tracing::warn!(%error, "execution client skipped");
                    unfit.push(error);
                }
                Err(trouble) => return Err(trouble),
            }
        }
        // A service is not restarted after this error, so an outage of the right client must not cause it.
        if unfit.len() == self.clients.count()
            && let Some(error) = unfit.into_iter().next()
        {
            return Err(Trouble::Fatal(error));
        }
        if second_best.is_none() {
            // Everybody has failed: from the first again.
            self.clients.forgive();
        }
        let client = second_best.map(|(client, _)| client).or(last_resort).ok_or(Trouble::Client(worst))?;
        Ok(Choice { client, is_second_best: self.clients.count() > 1 })
    }

    /// Connects to a client and checks that it serves our contract. A client that is behind comes with that problem.
    async fn try_client(&mut self, place: usize) -> Result<Tried> {
        let name = self.clients.name(place);
        let failed = |error: CallError| Trouble::Client(unreachable(&name, &error));
        let client = self.clients.connect(place).await.map_err(failed)?;
        let rules = Arc::clone(&self.setup.rules);
        let found = client.chain_id().await.map_err(failed)?;
        if found != rules.chain_id {
            let expected = rules.chain_id;
            return Err(self.unfit(
                name.to_string(),
                RegistryError::OtherChain { url: name.to_string(), found, expected },
            ));
        }
        let syncing = client.syncing().await.map_err(failed)?;
        let newest = client.head().await.map_err(failed)?;
        let head = newest.number();
        // The block of a snapshot may be one that never comes.
        let read = self.cursor().filter(|_| !self.is_from_snapshot());
        // If the contract was read before, or the client is syncing, missing code proves no wrong address.
        let may_lack_state = read.is_some() || syncing != Syncing::No;
        let read = read.map_or(rules.deploy_block, |cursor| cursor.number);
        let behind = syncing.blocks();
        let lags = syncing.lags(&newest, &rules);
        let problem = if behind > TOLERATED_BEHIND || (lags && syncing == Syncing::Untold) {
            Some(Problem::ClientSyncing { url: name.to_string(), behind })
        } else if head < read {
            Some(Problem::ClientBehind { url: name.to_string(), head, read })
        } else {
            None
        };
        // Whether the contract is there cannot be told before the client knows the block it was deployed in.
        let can_tell = behind <= TOLERATED_BEHIND && head >= rules.deploy_block;
        if let Some(problem) = problem.as_ref().filter(|_| !self.has_connected && !can_tell) {
            return Err(Trouble::Client(problem.clone()));
        }
        match (client.has_code(rules.contract).await, problem) {
            (Ok(true), problem) => {
                self.has_connected = true;
                let stands_still = staleness(&client, &newest, self.timing.leave_after);
                Ok(Tried {
                    client: Arc::new(client),
                    head_time: newest.timestamp(),
                    problem: problem.or(stands_still),
                })
            }
            // One that syncs anew has no state yet.
            (_, Some(problem)) if lags || !can_tell => Err(Trouble::Client(problem)),
            (Ok(false), _) => {
                let (url, contract) = (name.to_string(), rules.contract);
                let error = RegistryError::NoContract { url: url.clone(), contract };
                Err(if may_lack_state { not_usable(url, &error) } else { self.unfit(url, error) })
            }
            (Err(error), _) => Err(failed(error)),
        }
    }

    /// At the start a client of another chain is for the operator to decide, if all clients are; later it is passed over.
    fn unfit(&self, url: String, error: RegistryError) -> Trouble {
        if self.has_connected { not_usable(url, &error) } else { Trouble::Fatal(error) }
    }
}

fn not_usable(url: String, error: &RegistryError) -> Trouble {
    Trouble::Client(Problem::NotUsable { url, reason: error.to_string() })
}
