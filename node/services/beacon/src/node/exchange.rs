//! One request to a beacon node, which runs on when its caller stops waiting. A request to a node that hangs
//! is dropped as soon as another node answers, so nothing else would ever show the hang, or its end.
//!
//! **Bound**: every request ends by its deadline, and counts towards [`crate::http::MAX_IN_FLIGHT`].

use crate::http::call::Call;
use crate::http::error::CallError;
use crate::http::{Http, Reply, Request};
use crate::node::routes::Routes;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::time::Instant;

/// Records how one request went.
#[derive(Debug, Clone)]
pub(super) struct Recorder {
    pub routes: Arc<Mutex<Routes>>,
    pub call: Call,
    pub is_optional: bool,
    pub started: Instant,
    /// A response that takes longer is late.
    pub max_wait: Duration,
}

impl Recorder {
    /// Records the end of the request; `on_answer` records a success.
    pub fn record(&self, failure: Option<&CallError>, on_answer: fn(&mut Routes, Call)) {
        let mut routes = self.routes.lock();
        routes.note_pace(self.call, self.started.elapsed(), self.max_wait);
        match failure {
            None => on_answer(&mut routes, self.call),
            // Some clients do not tell the proposers of the next epoch.
            Some(CallError::Status { .. }) if self.is_optional && self.call == Call::ProposerDuties => {}
            Some(error) if self.call.is_left_unanswered_by(error) => routes.note_failure(self.call, error),
            Some(_) => {}
        }
    }
}

/// A request under way.
struct Exchange<'a> {
    recorder: &'a Recorder,
    response: Option<BoxFuture<'static, Result<Reply, CallError>>>,
}

impl Drop for Exchange<'_> {
    fn drop(&mut self) {
        let Some(response) = self.response.take() else { return };
        let Ok(runtime) = Handle::try_current() else { return };
        let recorder = self.recorder.clone();
        if recorder.started.elapsed() > recorder.max_wait {
            recorder.routes.lock().note_overdue(recorder.call);
        }
        runtime.spawn(async move {
            let failure = response.await.err();
            recorder.record(failure.as_ref(), Routes::note_unread_answer);
        });
    }
}

/// Sends a request. The caller records the result, unless it stops waiting for that.
pub(super) async fn send(
    http: &Http,
    request: &Request,
    deadline: Instant,
    recorder: &Recorder,
) -> Result<Reply, CallError> {
    let http = http.clone();
    let request = request.clone();
    let mut exchange = Exchange { recorder, response: None };
    let result = exchange.response.insert(Box::pin(async move { http.send(&request, deadline).await })).await;
    exchange.response = None;
    result
}
