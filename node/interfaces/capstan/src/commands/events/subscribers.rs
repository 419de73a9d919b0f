//! The subcommands for the webhook and NATS subscribers of a running node.

use api_client::Method;
use clap::{Args, Subcommand};
use events::delivery::{DeadLetter, EventsStatus, SubscriberStatus};
use serde::de::DeserializeOwned;

use crate::commands::node_args::locate;
use crate::exit::usage;
use crate::ledger::source::{PlaceArgs, Source};
use crate::output::Output;

#[derive(Debug, Subcommand)]
pub(super) enum SubscribersCommand {
    /// Show the delivery status of each webhook and NATS stream
    #[command(after_long_help = "Example:\n  capstan events subscribers --config capstan.toml")]
    Subscribers(PlaceArgs),
    /// List the events that subscribers rejected
    #[command(after_long_help = "Example:\n  capstan events dead-letters --subscriber receiver --json")]
    DeadLetters(SubscriberArgs),
    /// Resend dead letters
    #[command(
        after_long_help = "Example:\n  capstan events resend --subscriber receiver --config capstan.toml"
    )]
    Resend {
        /// Only the event with this id
        #[arg(long)]
        id: Option<String>,
        #[command(flatten)]
        action: SubscriberArgs,
    },
    /// Send a test event
    #[command(after_long_help = "Example:\n  capstan events test --config capstan.toml")]
    Test(SubscriberArgs),
}

#[derive(Debug, Args)]
pub(super) struct SubscriberArgs {
    /// Only for this subscriber
    #[arg(long, value_name = "NAME")]
    subscriber: Option<String>,
    #[command(flatten)]
    place: PlaceArgs,
}

pub(super) async fn run(command: &SubscribersCommand, out: Output) -> anyhow::Result<()> {
    match command {
        SubscribersCommand::Subscribers(place) => {
            let status: EventsStatus = Source::running(place)?.ask("/v1/events/subscribers").await?;
            out.result(
                &status,
                format_lines(
                    &status.subscribers,
                    format_subscriber,
                    "no subscribers: configure them in events.subscribers_file",
                ),
            )
        }
        SubscribersCommand::DeadLetters(SubscriberArgs { subscriber, place }) => {
            let (source, query) = (Source::running(place)?, [("subscriber", subscriber)]);
            let found: api::DeadLetters =
                source.send(Method::GET, "/v1/events/dead-letters", |request| request.query(&query)).await?;
            out.result(&found, format_lines(&found.dead_letters, format_dead_letter, "no dead letters"))
        }
        SubscribersCommand::Resend { id, action } => {
            let done: api::Resent = action.post("/v1/events/resend", id.as_deref()).await?;
            out.result(&done, format_args!("dead letters queued: {}", done.queued))
        }
        SubscribersCommand::Test(action) => {
            let done: api::TestEvent = action.post("/v1/events/test", None).await?;
            out.result(
                &done,
                format_args!(
                    "{} was added to the event log; `capstan events subscribers` shows whether it was delivered",
                    done.id
                ),
            )
        }
    }
}

impl SubscriberArgs {
    async fn post<T: DeserializeOwned>(&self, path: &str, id: Option<&str>) -> anyhow::Result<T> {
        let Self { subscriber, place } = self;
        let file = match (&place.token_file, &place.config) {
            (None, Some(config)) => locate(config)?.api.token_file,
            (file, _) => file.clone(),
        };
        let file = file.ok_or_else(|| {
            usage("API token required: set api.token_file, and pass --config or --token-file")
        })?;
        let node = Source::running(&PlaceArgs { token_file: Some(file), ..place.clone() })?;
        let query = [("subscriber", subscriber.as_deref()), ("id", id)];
        node.send(Method::POST, path, |request| request.query(&query)).await
    }
}

fn format_lines<T>(all: &[T], line: fn(&T) -> String, none: &str) -> String {
    if all.is_empty() { none.to_owned() } else { all.iter().map(line).collect::<Vec<_>>().join("\n") }
}

fn format_subscriber(status: &SubscriberStatus) -> String {
    let SubscriberStatus { name, delivered, backlog, dead_letters, left_out, problem } = status;
    let problem = problem.as_ref().map(|problem| format!("; last attempt: {problem}")).unwrap_or_default();
    format!(
        "{name}: delivered {delivered}, backlog {backlog}, dead letters {dead_letters}, dropped {left_out}{problem}"
    )
}

fn format_dead_letter(DeadLetter { subscriber, reason, refused_at, queued, event }: &DeadLetter) -> String {
    let queued = if *queued { " (queued again)" } else { "" };
    format!("{refused_at}  {subscriber}  {}  {}  {reason}{queued}", event.kind, event.id)
}
