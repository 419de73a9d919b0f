//! The configured execution clients, with the request limits and the failures of each.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use common::SafeUrl;
use parking_lot::Mutex;
use tokio::sync::watch;
use url::Url;

use crate::Counter;
use crate::failures::Failures;
use crate::{BlockRef, CallError, Client, Limits, Pacer, is_hosted};

/// Divides the call timeout, for the time after which a request is overdue.
const MAX_WAIT_DIVISOR: u32 = 5;
/// Multiplies the call timeout for a history client.
const HISTORY_TIMEOUT_FACTOR: u32 = 6;

#[derive(Clone)]
struct Endpoint {
    url: SafeUrl,
    name: Arc<str>,
    limits: Arc<Limits>,
    failures: Failures,
    pacer: Option<Arc<Pacer>>,
}

impl Endpoint {
    fn all(urls: &[Url]) -> Vec<Self> {
        let mut seen: BTreeMap<String, u32> = BTreeMap::new();
        let endpoints = urls.iter().map(|url| {
            let shown = SafeUrl::from(url.clone()).to_string();
            let count = seen.entry(shown.clone()).or_default();
            *count = count.saturating_add(1);
            // Two paths of one host are two clients, and paths are not shown.
            let name = if *count > 1 { format!("{shown} ({count})") } else { shown };
            Self {
                url: url.clone().into(),
                name: name.into(),
                limits: Arc::default(),
                failures: Failures::default(),
                pacer: None,
            }
        });
        endpoints.collect()
    }

    async fn connect(&self, counter: &Counter, timeout: Duration) -> Result<Client, CallError> {
        let (name, limits) = (Arc::clone(&self.name), Arc::clone(&self.limits));
        let mut client = Client::connect(self.url.expose(), name, limits, counter.clone(), timeout).await?;
        client.pacer.clone_from(&self.pacer);
        Ok(client)
    }

    fn is_hosted(&self) -> bool {
        is_hosted(self.url.expose())
    }
}

/// A client to ask for blocks that the active client lacks. It is connected on first use.
pub(crate) struct Fallback {
    endpoint: Endpoint,
    /// Listed in `execution.history_urls`.
    pub is_for_history: bool,
    timeout: Duration,
    /// With an older head it wins no race.
    pub late_after: Duration,
    counter: Counter,
    connected: Mutex<Option<Arc<Client>>>,
    /// Those of the endpoint, and those as a fallback since.
    failures: Mutex<Failures>,
}

impl Fallback {
    pub(crate) fn name(&self) -> &str {
        &self.endpoint.name
    }

    /// Connects if needed; fails unless on the chain of `in_use`.
    pub(crate) async fn client(&self, in_use: &Client) -> Result<Arc<Client>, CallError> {
        if let Some(client) = self.connected.lock().clone() {
            return Ok(client);
        }
        let mut client = self.endpoint.connect(&self.counter, self.timeout).await?;
        client.is_for_history = self.is_for_history;
        let found = client.chain_id().await?;
        let expected = match in_use.raced_on_chain {
            Some(chain) => chain,
            None => in_use.chain_id().await?,
        };
        if found != expected {
            return Err(CallError::Lost(format!("it serves chain {found}, not {expected}")));
        }
        Ok(Arc::clone(self.connected.lock().insert(Arc::new(client))))
    }

    /// Counts a failure, and makes the next request reconnect.
    pub(crate) fn failed(&self) {
        self.failures.lock().add();
        *self.connected.lock() = None;
    }

    /// Forgets its failures.
    pub(crate) fn worked(&self) {
        *self.failures.lock() = Failures::default();
    }

    /// Whether it is a spare that keeps failing, and so is of no more use than one that is unreachable.
    pub(crate) fn counts_as_down(&self) -> bool {
        !self.is_for_history && self.failures.lock().are_repeated()
    }

    /// The time after which a request is overdue.
    pub(crate) fn max_wait(&self) -> Duration {
        self.timeout / MAX_WAIT_DIVISOR
    }

    pub(crate) fn rest_left(&self) -> Duration {
        self.failures.lock().rest_left(self.max_wait())
    }

    pub(crate) fn is_resting(&self) -> bool {
        !self.rest_left().is_zero()
    }
}

impl Client {
    /// The fallback clients in the order in which they are asked: those that rest come last.
    pub(crate) fn fallbacks_in_order(&self) -> Vec<&Fallback> {
        let mut fallbacks: Vec<_> = self.fallbacks.iter().collect();
        fallbacks.sort_by_cached_key(|other| other.is_resting());
        fallbacks
    }

    /// The fallback clients that respond and have `block` in their chain, except history clients: a header is
    /// taken on trust.
    pub async fn spares_with(&self, block: BlockRef) -> Vec<Arc<Self>> {
        let mut spares = Vec::new();
        for other in self.fallbacks.iter().filter(|other| !other.is_for_history) {
            let Ok(spare) = other.client(self).await else { continue };
            match spare.kept_header(block.number).await {
                Ok(header) => spares.extend(header.filter(|header| header.hash == block.hash).map(|_| spare)),
                Err(_) => other.failed(),
            }
        }
        spares
    }
}

/// The configured execution clients. Clones share learnt limits, but not failures.
#[derive(Clone)]
pub struct Clients {
    endpoints: Vec<Endpoint>,
    history: Vec<Endpoint>,
    timeout: Duration,
    late_after: Duration,
    /// Request timings of all the clients.
    pub counter: Counter,
    /// New client URLs, configured while the node runs.
    pub changes: Option<watch::Receiver<Vec<Url>>>,
}

/// Checks that there is a URL and all schemes are usable.
///
/// # Errors
/// The reason, as text.
pub fn check_urls(urls: &[Url]) -> Result<(), &'static str> {
    if urls.is_empty() {
        return Err("at least one is needed");
    }
    if !urls.iter().all(|url| matches!(url.scheme(), "http" | "https" | "ws" | "wss")) {
        return Err("URLs must start with http://, https://, ws:// or wss://");
    }
    Ok(())
}

impl Clients {
    /// Does not connect yet. `timeout` is per call.
    pub fn new(urls: &[Url], timeout: Duration) -> Self {
        Self {
            endpoints: Endpoint::all(urls),
            history: Vec::new(),
            timeout,
            late_after: Duration::MAX,
            counter: Counter::default(),
            changes: None,
        }
    }

    /// Lets a spare [overtake](Self::connect_raced) a slow client only while its head is no older than this.
    #[must_use]
    pub fn with_late_after(self, late_after: Duration) -> Self {
        Self { late_after, ..self }
    }

    /// Adds history clients, which are asked only for blocks that all the others lack. [`Self::count`] omits
    /// them.
    #[must_use]
    pub fn with_history(self, urls: &[Url]) -> Self {
        Self { history: Endpoint::all(urls), ..self }
    }

    /// Whether any client [is hosted](is_hosted).
    pub fn has_hosted(&self) -> bool {
        self.endpoints.iter().chain(&self.history).any(Endpoint::is_hosted)
    }

    /// Returns a paced copy for a background read; it may be empty. Hosted clients are left out unless
    /// `may_be_hosted`, and then serve only blocks that the operator's own clients lack, so that an outage
    /// cannot run up a bill.
    #[must_use]
    pub fn for_guest(&self, pacer: Pacer, may_be_hosted: bool) -> Self {
        let pacer = Arc::new(pacer);
        let split = |endpoints: &[Endpoint]| -> (Vec<_>, Vec<_>) {
            let allowed = endpoints.iter().filter(|one| may_be_hosted || !one.is_hosted());
            let paced = allowed.map(|one| Endpoint { pacer: Some(Arc::clone(&pacer)), ..one.clone() });
            paced.partition(Endpoint::is_hosted)
        };
        let ((mut hosted, own), (hosted_history, own_history)) =
            (split(&self.endpoints), split(&self.history));
        let endpoints = if own.is_empty() { std::mem::take(&mut hosted) } else { own };
        let history = [own_history, hosted, hosted_history].concat();
        Self { endpoints, history, counter: self.counter.clone(), changes: None, ..*self }
    }

    /// Whether the configured URLs have changed.
    pub fn are_outdated(&self) -> bool {
        self.changes.as_ref().is_some_and(|changes| changes.has_changed().unwrap_or(false))
    }

    /// Applies newly configured URLs; returns `true` if there were any.
    pub fn update(&mut self) -> bool {
        let are_outdated = self.are_outdated();
        if let Some(changes) = self.changes.as_mut().filter(|_| are_outdated) {
            self.endpoints = Endpoint::all(&changes.borrow_and_update());
        }
        are_outdated
    }

    /// Number of clients.
    pub const fn count(&self) -> usize {
        self.endpoints.len()
    }

    /// Client indices: those without a failure as configured, then the others, the latest to fail last.
    pub fn by_failures(&self) -> Vec<usize> {
        let mut places: Vec<usize> = (0..self.endpoints.len()).collect();
        places.sort_by_key(|place| self.endpoints.get(*place).and_then(|endpoint| endpoint.failures.last()));
        places
    }

    /// The display name of the client at index `place`.
    pub fn name(&self, place: usize) -> Arc<str> {
        self.endpoints.get(place).map_or_else(|| Arc::from(""), |endpoint| Arc::clone(&endpoint.name))
    }

    /// Connects to the client at index `place`. [`crate::reading`] falls back to the others for blocks that
    /// it lacks.
    pub async fn connect(&self, place: usize) -> Result<Client, CallError> {
        let endpoint = self.endpoints.get(place);
        let endpoint = endpoint.ok_or_else(|| CallError::Lost("it is not configured".to_owned()))?;
        let mut client = endpoint.connect(&self.counter, self.timeout).await?;
        let other = |endpoint: &Endpoint, is_for_history| Fallback {
            endpoint: endpoint.clone(),
            is_for_history,
            timeout: self.timeout.saturating_mul(if is_for_history { HISTORY_TIMEOUT_FACTOR } else { 1 }),
            late_after: self.late_after,
            counter: self.counter.clone(),
            connected: Mutex::default(),
            failures: endpoint.failures.into(),
        };
        let ordinary =
            self.endpoints.iter().filter(|one| one.name != endpoint.name).map(|one| other(one, false));
        client.fallbacks = ordinary.chain(self.history.iter().map(|one| other(one, true))).collect();
        Ok(client)
    }

    /// Connects like [`Self::connect`], but a request fails once it is overdue and a spare on this chain has
    /// answered it. Only for a caller that reports failures and tries again: that spare may fail in turn.
    pub async fn connect_raced(&self, place: usize, chain_id: u64) -> Result<Client, CallError> {
        let mut client = self.connect(place).await?;
        client.raced_on_chain = Some(chain_id);
        Ok(client)
    }

    fn endpoint(&mut self, name: &str) -> Option<&mut Endpoint> {
        self.endpoints.iter_mut().find(|endpoint| *endpoint.name == *name)
    }

    /// Counts a failure, which puts the client behind all others.
    pub fn failed(&mut self, name: &str) {
        if let Some(endpoint) = self.endpoint(name) {
            endpoint.failures.add();
        }
    }

    /// Whether any client but this one has not failed since it last worked.
    pub fn has_other_without_failure(&self, name: &str) -> bool {
        self.endpoints.iter().any(|endpoint| *endpoint.name != *name && endpoint.failures.last().is_none())
    }

    /// Whether a client has failed repeatedly, and so lately that it is of use only if no other is.
    pub fn is_resting(&self, place: usize) -> bool {
        let max_wait = self.timeout / MAX_WAIT_DIVISOR;
        self.endpoints.get(place).is_some_and(|endpoint| !endpoint.failures.rest_left(max_wait).is_zero())
    }

    /// Forgets the failures of a client that succeeded.
    pub fn worked(&mut self, name: &str) {
        if let Some(endpoint) = self.endpoint(name) {
            endpoint.failures = Failures::default();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn who_failed_last_is_asked_last_and_paths_of_one_host_are_told_apart() {
        let urls = ["http://a:1/key", "http://a:1/other", "ws://b:2"].map(|url| url.parse().unwrap());
        let mut clients = Clients::new(&urls, Duration::from_secs(1));
        assert_eq!(
            [0, 1, 2].map(|place| clients.name(place).to_string()),
            ["http://a:1", "http://a:1 (2)", "ws://b:2"]
        );
        assert_eq!(clients.by_failures(), [0, 1, 2]);
        clients.failed("http://a:1");
        clients.failed("http://a:1 (2)");
        clients.failed("http://a:1");
        assert_eq!(clients.by_failures(), [2, 1, 0]);
        clients.worked("http://a:1");
        assert_eq!(clients.by_failures(), [0, 2, 1]);
    }

    #[test]
    fn when_all_have_failed_for_long_each_has_its_turn_again() {
        let urls = ["http://a:1", "http://b:1"].map(|url| url.parse().unwrap());
        let mut clients = Clients::new(&urls, Duration::from_secs(1));
        let mut asked = [0; 2];
        for _ in 0..100 {
            let place = clients.by_failures()[0];
            asked[place] += 1;
            clients.failed(&clients.name(place));
        }
        assert_eq!(asked, [50, 50]);
    }
}
