//! The operator's handler of DKG ceremony requests.

use std::fs;
use std::net::IpAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, bail, ensure};
use axum::body::{Body, Bytes, to_bytes};
use axum::extract::Request;
use axum::http::{Method, StatusCode, header};
use axum::response::{IntoResponse, Response};
use common::time::unix_seconds;
use dkg::message::{ReshareMessage, ResultData, limits};
use dkg::operator::Operator;
use dkg::proof::SignedProof;
use dkg::refusal::{self, Refusal};
use dkg::requests::OwnerRequest;
use dkg::terms::Deposit;
use keyshares::Keyshares;
use parking_lot::Mutex;
use rand::Rng;
use staking::chain::ChainError;
use staking::chain::accounts::Accounts;
use tokio::sync::Semaphore;
use tokio::task::spawn_blocking;
use tokio::time::timeout;

use super::concurrency::ConcurrencyLimit;
use super::files::{self, ValidatorFiles};
use super::rate_limit::{RateLimit, Route};
use super::replay_cache::ReplayCache;

/// How long a body may take to arrive.
const BODY_TIMEOUT: Duration = Duration::from_secs(90);
/// Max directories of finished ceremonies kept for users to inspect. The operator itself needs none.
const MAX_RESULT_DIRS: usize = 10_000;
/// Max open resign and reshare requests, per address and in total.
const LARGE_PER_ADDRESS: usize = 2;
const LARGE_TOTAL: usize = 16;
/// Max concurrent execution client calls.
const MAX_CHAIN_CALLS: usize = 2;
/// How long a check of the execution client is cached.
const CHAIN_CHECK_TTL: Duration = Duration::from_secs(10);

/// The request handler of an operator: limits, owner checks, and the files of finished ceremonies.
pub struct Handler {
    operator: Operator,
    accounts: Accounts,
    results: PathBuf,
    result_dirs: AtomicUsize,
    limits: Mutex<RateLimit>,
    /// Limits the requests being computed; the others wait.
    cores: Arc<Semaphore>,
    /// Limits concurrent resign and reshare requests, which take megabytes.
    large: Arc<ConcurrencyLimit>,
    /// Limits concurrent execution client calls: an owner can be a contract that is slow to reply.
    chain_calls: Semaphore,
    replays: ReplayCache,
    chain_check: tokio::sync::Mutex<Option<(Instant, Option<u64>)>>,
    began: Instant,
}

/// Why a request gets an error response.
enum RequestError {
    Refused(Refusal),
    TooMany,
    TooLarge,
    Slow,
    Unreadable,
    Results,
}

impl From<Refusal> for RequestError {
    fn from(refusal: Refusal) -> Self {
        Self::Refused(refusal)
    }
}

impl Handler {
    /// Creates a handler that uses up to `cores` threads and saves ceremonies in `results`.
    #[must_use]
    pub fn new(operator: Operator, accounts: Accounts, results: PathBuf, cores: usize) -> Self {
        let result_dirs = fs::read_dir(&results).map_or(0, Iterator::count);
        Self {
            operator,
            accounts,
            results,
            result_dirs: AtomicUsize::new(result_dirs),
            limits: Mutex::default(),
            cores: Arc::new(Semaphore::new(cores)),
            large: ConcurrencyLimit::new(LARGE_PER_ADDRESS, LARGE_TOTAL),
            chain_calls: Semaphore::new(MAX_CHAIN_CALLS),
            replays: ReplayCache::default(),
            chain_check: tokio::sync::Mutex::default(),
            began: Instant::now(),
        }
    }

    /// Answers one request.
    pub async fn answer(self: Arc<Self>, from: IpAddr, request: Request) -> Response {
        let (route, limit) = match (request.method(), request.uri().path()) {
            (&Method::POST, "/init") => (Route::Init, limits::INIT),
            (&Method::POST, "/dkg") => (Route::Dkg, limits::ROUND),
            (&Method::POST, "/results") => (Route::Results, limits::RESULTS),
            (&Method::POST, "/resign") => (Route::Resign, limits::RESIGN),
            (&Method::POST, "/reshare") => (Route::Reshare, limits::RESHARE),
            (&Method::GET, "/health_check") => (Route::HealthCheck, 0),
            (_, "/init" | "/dkg" | "/results" | "/resign" | "/reshare" | "/health_check") => {
                return error(StatusCode::METHOD_NOT_ALLOWED, "this path takes another method");
            }
            _ => return error(StatusCode::NOT_FOUND, "this is an operator for key ceremonies"),
        };
        let now = self.began.elapsed();
        let path = request.uri().path().to_owned();
        let is_long = matches!(route, Route::Resign | Route::Reshare);
        let permit = if is_long { self.large.take(from) } else { None };
        if !self.limits.lock().admit(from, route, now) || (is_long && permit.is_none()) {
            return RequestError::TooMany.answer(from, route, &path);
        }
        let body = match read_body(request.into_body(), limit).await {
            Ok(body) => body,
            Err(problem) => return problem.answer(from, route, &path),
        };
        // In a separate task, so that a disconnect does not free the permit while the work goes on.
        let (handler, asked) = (Arc::clone(&self), path.clone());
        let answered = tokio::spawn(async move {
            let answered = handler.process_cached(from, route, &asked, body).await;
            drop(permit);
            answered
        });
        match answered.await.unwrap_or(Err(RequestError::Refused(Refusal::Failed))) {
            Ok(body) => (StatusCode::OK, body).into_response(),
            Err(problem) => problem.answer(from, route, &path),
        }
    }

    /// Forgets abandoned ceremonies.
    pub fn forget_old(&self) {
        self.operator.forget_old(self.began.elapsed());
    }

    async fn process_cached(
        self: Arc<Self>,
        from: IpAddr,
        route: Route,
        path: &str,
        body: Bytes,
    ) -> Result<Vec<u8>, RequestError> {
        if route == Route::HealthCheck {
            return Box::pin(self.process(from, route, body)).await;
        }
        let work = Box::pin(Arc::clone(&self).process(from, route, body.clone()));
        self.replays.answer(path, &body, work).await
    }

    async fn process(
        self: Arc<Self>,
        from: IpAddr,
        route: Route,
        body: Bytes,
    ) -> Result<Vec<u8>, RequestError> {
        let rng = rand::rng;
        match route {
            Route::HealthCheck => {
                let chain_id = self.connected_chain().await;
                self.compute(move |handler| Ok(handler.operator.pong(chain_id, unix_seconds())?)).await
            }
            Route::Init => {
                self.compute(move |handler| {
                    Ok(handler.operator.init(&body, handler.began.elapsed(), unix_seconds(), &mut rng())?)
                })
                .await
            }
            Route::Dkg => self.compute(move |handler| handler.round(&body)).await,
            Route::Results => self.compute(move |handler| handler.store_results(&body)).await,
            Route::Resign => {
                let read = move |handler: &Self| Ok(handler.operator.read_resign(&body, unix_seconds())?);
                let request = Arc::clone(&self).compute(read).await?;
                self.admit_validators(from, route, request.validators())?;
                self.check_owner(&request).await?;
                let approved = request.approve();
                self.compute(move |handler| Ok(handler.operator.resign(approved, handler.began.elapsed())?))
                    .await
            }
            Route::Reshare => {
                let read = move |handler: &Self| Ok(handler.operator.read_reshare(&body, unix_seconds())?);
                let request = Arc::clone(&self).compute(read).await?;
                self.admit_validators(from, route, request.validators())?;
                self.check_owner(&request).await?;
                self.check_new_operators(&request).await?;
                let approved = request.approve();
                let join = move |handler: &Self| {
                    Ok(handler.operator.reshare(approved, handler.began.elapsed(), &mut rng())?)
                };
                self.compute(join).await
            }
        }
    }

    /// Runs `work` on a blocking thread once a core is free.
    async fn compute<T: Send + 'static>(
        self: Arc<Self>,
        work: impl FnOnce(&Self) -> Result<T, RequestError> + Send + 'static,
    ) -> Result<T, RequestError> {
        let core = Arc::clone(&self.cores).acquire_owned().await;
        let core = core.map_err(|_| RequestError::Refused(Refusal::Failed))?;
        let work = move || {
            let done = work(&self);
            drop(core);
            done
        };
        spawn_blocking(work).await.unwrap_or(Err(RequestError::Refused(Refusal::Failed)))
    }

    fn admit_validators(&self, from: IpAddr, route: Route, validators: usize) -> Result<(), RequestError> {
        let is_admitted = self.limits.lock().admit_more(from, route, validators.saturating_sub(1));
        if is_admitted { Ok(()) } else { Err(RequestError::TooMany) }
    }

    /// Runs a ceremony's next round. Why it failed is only logged here.
    fn round(&self, body: &[u8]) -> Result<Vec<u8>, RequestError> {
        let reply = self.operator.round(body, &mut rand::rng())?;
        if let Some(objection) = reply.objection {
            tracing::warn!("ceremony failed: {objection}");
        }
        Ok(reply.body)
    }

    /// The execution clients to ask about a request. A contract's answer on one chain says nothing about the
    /// owner of that address on another.
    fn accounts_for<T: types::Encode>(&self, request: &OwnerRequest<T>) -> Accounts {
        request.chain_id().map_or_else(|| self.accounts.clone(), |chain_id| self.accounts.on_chain(chain_id))
    }

    async fn check_owner<T: types::Encode>(&self, request: &OwnerRequest<T>) -> Result<(), RequestError> {
        let owner = request.owner();
        let _turn = self.chain_calls.acquire().await.map_err(|_| RequestError::Refused(Refusal::Failed))?;
        match self.accounts_for(request).signed(owner, request.hash(), request.signature()).await {
            Ok(true) => Ok(()),
            Ok(false) => Err(Refusal::NotTheOwner(owner).into()),
            Err(ChainError::OtherChain { expected, found, .. }) => {
                Err(Refusal::ChainId { theirs: expected, ours: found }.into())
            }
            Err(error) => {
                tracing::warn!(%owner, "cannot check an owner's signature: {error}");
                Err(Refusal::NoChain.into())
            }
        }
    }

    /// An owner may have signed a false list of keys, and a share that is dealt cannot be taken back.
    async fn check_new_operators(&self, request: &OwnerRequest<ReshareMessage>) -> Result<(), RequestError> {
        let _turn = self.chain_calls.acquire().await.map_err(|_| RequestError::Refused(Refusal::Failed))?;
        match self.accounts_for(request).unregistered(&request.new_operators()).await {
            Ok(None) => Ok(()),
            Ok(Some(id)) => Err(Refusal::UnverifiedKey(id).into()),
            Err(error) => {
                tracing::warn!("cannot verify operators' keys: {error}");
                Err(Refusal::KeysUnchecked.into())
            }
        }
    }

    /// The execution client's chain, if it responds; cached, however often initiators ping.
    async fn connected_chain(&self) -> Option<u64> {
        let mut chain_check = self.chain_check.lock().await;
        if let Some((when, chain_id)) = *chain_check
            && when.elapsed() < CHAIN_CHECK_TTL
        {
            return chain_id;
        }
        let chain_id = self.accounts.reachable_chain().await;
        *chain_check = Some((Instant::now(), chain_id));
        chain_id
    }

    /// Saves the files of a ceremony we took part in.
    fn store_results(&self, body: &[u8]) -> Result<Vec<u8>, RequestError> {
        let results = self.operator.results(body)?;
        let made = parse_results(&results).map_err(|error| {
            tracing::warn!(ceremony = %results.identifier, "ceremony files from the initiator were not saved: {error:#}");
            RequestError::Results
        })?;
        let key = made.shares.data.public_key;
        if self.result_dirs.fetch_add(1, Ordering::Relaxed) >= MAX_RESULT_DIRS {
            self.result_dirs.fetch_sub(1, Ordering::Relaxed);
            tracing::warn!(
                validator = %key, folder = %self.results.display(),
                "ceremony files not saved: limit of {MAX_RESULT_DIRS} directories reached; archive old ones"
            );
            return Ok(Vec::new());
        }
        let suffix = format!("--{:08x}", rand::rng().next_u32());
        match files::write(&self.results, &[made], &suffix) {
            Ok(dir) => {
                tracing::info!(validator = %key, folder = %dir.display(), "key ceremony completed");
                Ok(Vec::new())
            }
            Err(error) => {
                tracing::error!(validator = %key, "{error:#}");
                Err(RequestError::Results)
            }
        }
    }
}

/// Reads and checks the files that an initiator made.
fn parse_results(results: &ResultData) -> anyhow::Result<ValidatorFiles> {
    let deposit: Deposit = serde_json::from_slice(&results.deposit_data).context(files::DEPOSITS)?;
    let shares: Keyshares = serde_json::from_slice(&results.keyshares).context(files::KEYSHARES)?;
    let proofs: Vec<SignedProof> = serde_json::from_slice(&results.proofs).context(files::PROOFS)?;
    shares.check_version().context(files::KEYSHARES)?;
    let mut shares = shares.shares;
    let Some(item) = shares.pop() else { bail!("no validator in {}", files::KEYSHARES) };
    ensure!(shares.is_empty(), "more than one validator in {}", files::KEYSHARES);
    let made = ValidatorFiles { deposit, shares: item, proofs };
    made.verify()?;
    Ok(made)
}

async fn read_body(body: Body, limit: usize) -> Result<Bytes, RequestError> {
    match timeout(BODY_TIMEOUT, to_bytes(body, limit)).await {
        Err(_) => Err(RequestError::Slow),
        Ok(Err(error)) => {
            let error: &(dyn std::error::Error + 'static) = &error;
            let mut causes = std::iter::successors(Some(error), |cause| cause.source());
            let is_long = causes.any(|cause| cause.to_string().contains("length limit"));
            Err(if is_long { RequestError::TooLarge } else { RequestError::Unreadable })
        }
        Ok(Ok(body)) => Ok(body),
    }
}

impl RequestError {
    fn answer(self, from: IpAddr, route: Route, path: &str) -> Response {
        match self {
            Self::TooMany => {
                let text = format!("{{\"error\": \"too many requests to {path}\"}}");
                let kind = [(header::CONTENT_TYPE, "application/json")];
                (StatusCode::TOO_MANY_REQUESTS, kind, text).into_response()
            }
            Self::Refused(refusal) => {
                tracing::info!(%from, ?route, "ceremony request refused: {refusal}");
                (StatusCode::BAD_REQUEST, refusal.to_body()).into_response()
            }
            Self::TooLarge => error(StatusCode::PAYLOAD_TOO_LARGE, "request body too large"),
            Self::Slow => error(StatusCode::REQUEST_TIMEOUT, "the request did not arrive in time"),
            Self::Unreadable => error(StatusCode::BAD_REQUEST, "the request did not arrive whole"),
            Self::Results => error(StatusCode::BAD_REQUEST, "failed to write results"),
        }
    }
}

fn error(code: StatusCode, text: &str) -> Response {
    (code, refusal::body(text)).into_response()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::mpsc;

    use crypto::rsa::OperatorPrivateKey;

    /// Or strangers could keep every core busy, by asking and hanging up.
    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn work_keeps_its_core_when_nobody_waits_for_it() {
        let key = OperatorPrivateKey::generate().unwrap();
        let signer = dkg::envelope::Signer::new(key, crate::version(crate::VERSION).unwrap());
        let operator = Operator::new(types::OperatorId(1), signer, dkg::network::Network::default());
        let handler =
            Arc::new(Handler::new(operator, Accounts::new(Vec::new(), None), PathBuf::from("none"), 2));
        let all = handler.cores.available_permits();
        let ((begin, begun), (end, ended)) = (mpsc::sync_channel(1), mpsc::sync_channel::<()>(1));
        let work = Arc::clone(&handler).compute(move |_| {
            begin.send(()).unwrap();
            ended.recv().unwrap();
            Ok(())
        });
        assert!(timeout(Duration::from_millis(100), work).await.is_err(), "who asked has hung up");
        begun.recv().unwrap();
        assert_eq!(handler.cores.available_permits(), all - 1);
        end.send(()).unwrap();
        while handler.cores.available_permits() < all {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    }
}
