//! `/v1/events` and the routes below it.

mod reading;
mod subscribers;

use std::sync::Arc;

use api_client::ErrorCode;
use axum::Json;
use axum::http::StatusCode;
use events::EventsError;
use events::delivery::Deliveries;
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;

pub(crate) use self::subscribers::register;
pub use self::subscribers::{DeadLetters, Resent, TestEvent};
use crate::http::answer::Refusal;
use crate::http::node::Node;
use crate::http::params::NoParams;
use crate::http::table::RouteTable;
use crate::token::SharedToken;
use crate::view::NodeView;

/// Maximum number of concurrent streaming or long-poll readers.
const MAX_FOLLOWERS: usize = 64;

/// State of the event routes. Cheap to clone.
#[derive(Clone)]
pub struct Events {
    /// The log and its subscribers.
    pub deliveries: Deliveries,
    pub(crate) token: SharedToken,
    stop: CancellationToken,
    followers: Arc<Semaphore>,
}

impl Events {
    /// Without a `token`, the mutating routes are off. `stop` ends open streams, which would otherwise block
    /// the server's shutdown.
    #[must_use]
    pub fn new(deliveries: Deliveries, token: SharedToken, stop: CancellationToken) -> Self {
        Self { deliveries, token, stop, followers: Arc::new(Semaphore::new(MAX_FOLLOWERS)) }
    }

    fn of(view: &impl NodeView) -> Result<&Self, Refusal> {
        view.events().ok_or_else(|| {
            Refusal::new(StatusCode::NOT_FOUND, ErrorCode::RouteDisabled, "this node has no event log")
        })
    }
}

impl From<EventsError> for Refusal {
    fn from(error: EventsError) -> Self {
        let (http, code) = match error {
            EventsError::ForeignCursor(_) => (StatusCode::GONE, ErrorCode::ForeignCursor),
            EventsError::UnknownSubscriber(_) => (StatusCode::NOT_FOUND, ErrorCode::NotFound),
            EventsError::Stopping => (StatusCode::SERVICE_UNAVAILABLE, ErrorCode::NodeStopping),
            EventsError::Store(_) => (StatusCode::INTERNAL_SERVER_ERROR, ErrorCode::StorageFailed),
            EventsError::Row(_) => (StatusCode::INTERNAL_SERVER_ERROR, ErrorCode::DataUnusable),
        };
        Self::new(http, code, error.to_string())
    }
}

impl<V: NodeView> RouteTable<V> {
    pub(crate) fn with_events(self) -> Self {
        self.get("/v1/events", "Events after a cursor", reading::page)
            .get_with_headers(
                "/v1/events/stream",
                "Live event stream; Last-Event-ID takes a cursor",
                reading::stream,
            )
            .get(
                "/v1/events/schemas",
                "The JSON Schema of each event type",
                async |node: Node<V>, NoParams {}| node.read(|_| Ok(Json(events::schemas()))).await,
            )
            .get("/v1/events/subscribers", "Delivery status of webhooks and NATS", subscribers::status)
            .get(
                "/v1/events/dead-letters",
                "Dead letters: events that subscribers rejected",
                subscribers::dead_letters,
            )
            .action("/v1/events/resend", "Resend dead letters", subscribers::resend)
            .action("/v1/events/test", "Append a test event", subscribers::test)
    }
}
