//! Webhook and NATS subscribers: their state, their dead letters, and a test event.

use axum::Json;
use events::delivery::{DeadLetter, EventsStatus, SubscriberStatus};
use prometheus_client::registry::Registry;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Events;
use crate::http::answer::Result;
use crate::http::node::Node;
use crate::http::params::{NoParams, Params};
use crate::series::{by, counter, counters, gauges};
use crate::view::NodeView;

/// `GET /v1/events/dead-letters`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct DeadLetters {
    /// By subscriber, oldest first.
    pub dead_letters: Vec<DeadLetter>,
}

/// `POST /v1/events/resend`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct Resent {
    /// Dead letters queued for redelivery.
    pub queued: usize,
}

/// `POST /v1/events/test`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct TestEvent {
    /// The id of the new event.
    pub id: String,
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct SubscriberQuery {
    /// Only for the subscriber with this name.
    subscriber: Option<String>,
}

impl Params for SubscriberQuery {
    const HINT: &'static str = "parameter: subscriber";
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct ResendQuery {
    /// Only dead letters of this subscriber.
    subscriber: Option<String>,
    /// Only the event with this id.
    id: Option<String>,
}

impl Params for ResendQuery {
    const HINT: &'static str = "parameters: subscriber and id";
}

pub(super) async fn status<V: NodeView>(node: Node<V>, _: NoParams) -> Result<Json<EventsStatus>> {
    Ok(Json(Events::of(&*node.view)?.deliveries.status()))
}

pub(super) async fn dead_letters<V: NodeView>(
    node: Node<V>,
    params: SubscriberQuery,
) -> Result<Json<DeadLetters>> {
    let read =
        node.read(move |view| Ok(Events::of(view)?.deliveries.dead_letters(params.subscriber.as_deref())?));
    Ok(Json(DeadLetters { dead_letters: read.await? }))
}

pub(super) async fn resend<V: NodeView>(
    node: Node<V>,
    ResendQuery { subscriber, id }: ResendQuery,
) -> Result<Json<Resent>> {
    let done = node
        .read(move |view| Ok(Events::of(view)?.deliveries.resend(subscriber.as_deref(), id.as_deref())?));
    Ok(Json(Resent { queued: done.await? }))
}

pub(super) async fn test<V: NodeView>(node: Node<V>, params: SubscriberQuery) -> Result<Json<TestEvent>> {
    let done = node.read(move |view| Ok(Events::of(view)?.deliveries.test(params.subscriber.as_deref())?));
    Ok(Json(TestEvent { id: done.await? }))
}

pub(crate) fn register(registry: &mut Registry, events: Option<&Events>) {
    let EventsStatus { log, subscribers } =
        events.map(|events| events.deliveries.status()).unwrap_or_default();
    let each = |value: fn(&SubscriberStatus) -> u64| {
        by("subscriber", subscribers.iter().map(|one| (&one.name, value(one))))
    };
    counter(registry, "events_written", "Events written to the log", log.written);
    counter(registry, "events_expired", "Events pruned from the log by age or size", log.expired);
    counters(registry, "events_delivered", "Events that a subscriber accepted", each(|one| one.delivered));
    counters(
        registry,
        "events_left_out",
        "Events that a subscriber will never receive",
        each(|one| one.left_out),
    );
    gauges(
        registry,
        "events_backlog",
        "Events waiting for delivery to a subscriber",
        each(|one| one.backlog),
    );
    gauges(
        registry,
        "events_dead_letters",
        "Events that a subscriber rejected",
        each(|one| one.dead_letters),
    );
}
