//! Serves events in pages and as server-sent events. Both read the log at the client's speed, so nothing
//! queues up for a slow client.

use std::time::Duration;

use api_client::ErrorCode;
use axum::Json;
use axum::http::{HeaderMap, StatusCode};
use axum::response::sse::{Event, KeepAlive, Sse};
use axum::response::{IntoResponse, Response};
use events::{Filter, FilterText, Page, Start};
use futures::{StreamExt, stream};
use schemars::{JsonSchema, SchemaGenerator};
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::{Instant, timeout_at};

use super::{Events, MAX_FOLLOWERS};
use crate::http::answer::{Answer, Refusal, Result};
use crate::http::node::Node;
use crate::http::params::Params;
use crate::view::NodeView;

const DEFAULT_PAGE: usize = 100;
const MAX_PAGE: usize = 1_000;
const MAX_WAIT_SECONDS: u64 = 60;

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub(super) struct EventsQuery {
    /// A cursor, `oldest`, `now`, or `last-N` for the newest N events.
    after: String,
    /// Only these types or groups of types, separated by commas.
    #[serde(rename = "type")]
    types: String,
    /// Only events that name one of these public keys.
    validator: String,
    /// Only events that name one of these operator ids.
    operator: String,
    /// Only events that name one of these owners.
    owner: String,
    /// Only finalized events; an event that is not final yet holds back later events.
    #[serde(rename = "final")]
    final_only: bool,
    /// Events per page, 100 by default. Ignored for streams.
    #[schemars(range(min = 1, max = MAX_PAGE))]
    limit: Option<usize>,
    /// Seconds to wait if there is no event yet. Ignored for streams.
    #[schemars(range(max = MAX_WAIT_SECONDS))]
    wait: u64,
}

impl Params for EventsQuery {
    const HINT: &'static str = "parameters: after, type, validator, operator, owner, final, limit and wait, each given once; lists are comma-separated";

    fn problem(&self) -> Option<String> {
        let is_within =
            self.limit.is_none_or(|limit| (1..=MAX_PAGE).contains(&limit)) && self.wait <= MAX_WAIT_SECONDS;
        (!is_within)
            .then(|| format!("limit must be 1 to {MAX_PAGE}, and wait 0 to {MAX_WAIT_SECONDS} seconds"))
    }
}

impl EventsQuery {
    fn parse(self) -> Result<(Start, Filter)> {
        let Self {
            after, types, validator: validators, operator: operators, owner: owners, final_only, ..
        } = self;
        let start = after.parse().map_err(|error| Refusal::bad_request(format!("after: {error}")))?;
        let filter = FilterText { types, validators, operators, owners, final_only }.parse();
        Ok((start, filter.map_err(|error| Refusal::bad_request(error.0))?))
    }
}

impl Events {
    fn admit_follower(&self) -> Result<OwnedSemaphorePermit> {
        self.followers.clone().try_acquire_owned().map_err(|_| {
            Refusal::new(
                StatusCode::TOO_MANY_REQUESTS,
                ErrorCode::Busy,
                format!("too many streaming or waiting readers (limit {MAX_FOLLOWERS}): poll without `wait`"),
            )
        })
    }
}

pub(super) async fn page<V: NodeView>(node: Node<V>, params: EventsQuery) -> Result<Json<Page>> {
    let events = Events::of(&*node.view)?;
    let (limit, wait) = (params.limit.unwrap_or(DEFAULT_PAGE), Duration::from_secs(params.wait));
    let (start, filter) = params.parse()?;
    let (log, wanted) = (events.deliveries.log().clone(), filter.clone());
    let mut page = node.read(move |_| Ok(log.read(start, &wanted, limit)?)).await?;
    if page.events.is_empty() && !wait.is_zero() {
        let (_permit, deadline) = (events.admit_follower()?, Instant::now() + wait);
        while page.events.is_empty() {
            let next = timeout_at(deadline, events.deliveries.log().follow(page.next, &filter, limit));
            let Some(Ok(next)) = events.stop.run_until_cancelled(next).await else { break };
            page = next?;
        }
    }
    Ok(Json(page))
}

pub(super) struct EventStream(Response);

impl IntoResponse for EventStream {
    fn into_response(self) -> Response {
        // Stops nginx from buffering.
        ([("x-accel-buffering", "no")], self.0).into_response()
    }
}

impl Answer for EventStream {
    fn responses(_: &mut SchemaGenerator) -> Vec<(&'static str, Value)> {
        let description = "Endless stream: `data` is an Event, `id` is the event's cursor";
        vec![(
            "200",
            json!({ "description": description, "content": { "text/event-stream": { "schema": { "type": "string" } } } }),
        )]
    }
}

pub(super) async fn stream<V: NodeView>(
    node: Node<V>,
    mut params: EventsQuery,
    headers: HeaderMap,
) -> Result<EventStream> {
    let events = Events::of(&*node.view)?;
    if let Some(last) = headers.get("last-event-id").filter(|last| !last.is_empty()) {
        params.after = String::from_utf8_lossy(last.as_bytes()).into_owned();
    }
    let (start, filter) = params.parse()?;
    let (permit, log) = (events.admit_follower()?, events.deliveries.log().clone());
    let next = log.blocking(move |log| log.locate(start)).await?;
    // A failure ends the stream; the client is told why when it connects again.
    let pages = stream::unfold((log, filter, next, permit), |(log, filter, after, permit)| async move {
        let page = log.follow(after, &filter, DEFAULT_PAGE).await.ok()?;
        let after = page.next;
        Some((page, (log, filter, after, permit)))
    });
    let pages = stream::iter([Page { events: Vec::new(), next, more: true }]).chain(pages);
    let messages = pages
        .flat_map(|page| stream::iter(messages(&page)))
        .take_until(events.stop.clone().cancelled_owned());
    Ok(EventStream(Sse::new(messages).keep_alive(KeepAlive::default()).into_response()))
}

/// Encodes a page. An id without data moves the client's cursor past filtered events.
fn messages(page: &Page) -> Vec<Result<Event, axum::Error>> {
    let events =
        page.events.iter().map(|event| Event::default().id(event.cursor.to_string()).json_data(event));
    events.chain(page.events.is_empty().then(|| Ok(Event::default().id(page.next.to_string())))).collect()
}
