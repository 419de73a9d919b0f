//! One request to one of several beacon nodes: its way through an outage or an illness, and what the product's
//! [`crate::product::routes`] learn from it.

use std::sync::Arc;
use std::time::Duration;

use beacon::{Call, CallError, NodeId};
use futures::FutureExt;
use parking_lot::Mutex;

use super::beacon_nodes::budgets;
use super::tokio::spawn;
use super::tokio::time::{Instant, sleep_until};
use crate::executor;
use crate::product::routes::Routes;
use crate::scenario::{BeaconNode, Symptom};
use crate::world::{self, World, now_ms};

/// The client's notes on one request. It runs on when nobody waits for it any more.
struct Exchange {
    routes: Arc<Mutex<Routes>>,
    call: Call,
    /// From then on its answer is late.
    overdue: Instant,
}

impl Drop for Exchange {
    fn drop(&mut self) {
        if Instant::now() > self.overdue {
            self.routes.lock().note_overdue(self.call);
        }
    }
}

impl Exchange {
    /// For a request that ends at a known moment.
    fn begin(routes: Arc<Mutex<Routes>>, call: Call, end: Instant, failure: Option<CallError>) -> Self {
        let took = end.saturating_duration_since(Instant::now());
        let patience = budgets().max_wait(call);
        let is_plain = took <= patience && failure.is_none();
        let shared = Arc::clone(&routes);
        let record = move || {
            let mut routes = shared.lock();
            routes.note_pace(call, took, patience);
            match failure {
                None => routes.note_answer(call),
                Some(error) if call.is_left_unanswered_by(&error) => routes.note_failure(call, &error),
                Some(_) => {}
            }
        };
        // Nearly all requests are, and a task for each would slow every history down.
        if is_plain {
            record();
        } else {
            executor::spawn(async move {
                sleep_until(end).await;
                record();
            });
        }
        Self { routes, call, overdue: Instant::now() + patience }
    }
}

/// The node answers with what it has once its illness lets it, and takes `work_ms` more for that.
pub async fn request<T>(
    NodeId(place): NodeId,
    call: Call,
    deadline: Instant,
    work_ms: u64,
    answer: impl FnOnce(&mut World, &BeaconNode) -> T,
) -> Result<T, CallError> {
    let node = &world::with(|world| world.scenario.beacon_nodes_of(world.operator()).nth(place).cloned())
        .expect("a listed node");
    let routes = world::with(|world| Arc::clone(&world.here().routes[place]));
    let check_up = || {
        if !node.down_ms.contains(&now_ms()) {
            return Ok(());
        }
        // The client does so when the node is back.
        routes.lock().clear();
        Err(CallError::Connect("the node is down".into()))
    };
    let after = |ms| Instant::now() + Duration::from_millis(ms);
    let status = |status| CallError::Status { status, message: "ill".to_owned(), failures: Vec::new() };
    sleep_until(after(1)).await;
    check_up()?;
    let (delay_ms, failure) = match world::with(|world| world.meet_illness(node, call)) {
        None => (0, None),
        Some(Symptom::Slow { ms }) => (ms, None),
        Some(Symptom::Fails) => (0, Some(status(500))),
        Some(Symptom::NotFound) => (0, Some(status(404))),
        Some(Symptom::Hangs) => (0, Some(CallError::Timeout)),
    };
    let failure = failure.or_else(|| (after(delay_ms + work_ms) > deadline).then_some(CallError::Timeout));
    let end = match failure {
        None => after(delay_ms + work_ms),
        Some(CallError::Timeout) => deadline,
        Some(_) => after(0),
    };
    let _exchange = Exchange::begin(Arc::clone(&routes), call, end, failure.clone());
    if let Some(error) = failure {
        sleep_until(end).await;
        return Err(error);
    }
    sleep_until(after(delay_ms)).await;
    let value = world::with(|world| answer(world, node));
    sleep_until(end).await;
    check_up().map(|()| value)
}

/// The same for what is sent to every node. It has a task of its own, so it arrives also if nobody waits for it.
pub fn send(
    node: NodeId,
    call: Call,
    deadline: Instant,
) -> impl Future<Output = Result<(), CallError>> + Unpin {
    spawn(request(node, call, deadline, 0, |_, _| ())).map(|sent| sent.unwrap_or(Err(CallError::Timeout)))
}
