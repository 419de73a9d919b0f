//! Publishes to a stream of NATS JetStream, each event once.
//!
//! The server drops a message whose `Nats-Msg-Id` it has seen, but only within the stream's duplicate window.
//! An outage may be longer, so every new connection first reads from the stream's last message how far it has
//! got.

use std::error::Error as _;
use std::fmt::Display;
use std::path::PathBuf;
use std::sync::atomic::Ordering;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use async_nats::jetstream::context::{
    CreateStreamError, CreateStreamErrorKind, PublishError, PublishErrorKind,
};
use async_nats::jetstream::message::StreamMessage;
use async_nats::jetstream::stream::{Config, RawMessageErrorKind, Stream};
use async_nats::jetstream::{self, Context, ErrorCode};
use async_nats::{ConnectOptions, HeaderMap, ServerError, header};
use url::Url;
use zeroize::Zeroizing;

use super::{Failure, Progress};
use crate::event::MEDIA_TYPE;
use crate::{Cursor, Event, EventLog, Start};

/// Header naming the node and subscriber of a message.
const PUBLISHER: &str = "Capstan-Publisher";
/// Most messages searched for one of ours after a loss; if none is found, the whole log is republished.
const MAX_SEARCHED: usize = 10_000;
/// Dedup window of a new stream.
const DUPLICATE_WINDOW: Duration = Duration::from_secs(24 * 3600);
const MAX_AGE: Duration = Duration::from_secs(30 * 24 * 3600);
/// Stream size if the account requires one: the event log's default.
const DEFAULT_STREAM_BYTES: i64 = 256 << 20;

/// A stream of NATS JetStream.
pub struct Nats {
    /// `nats://` or `tls://`.
    pub url: Url,
    /// The stream; it is created if it does not exist.
    pub stream: String,
    /// Subject prefix; a dot and the event type follow it.
    pub subject: String,
    /// Size limit if the node creates the stream.
    pub max_bytes: Option<i64>,
    /// Number of replicas if the node creates the stream.
    pub replicas: usize,
    /// How to log in.
    pub login: Option<NatsLogin>,
    /// Certificates to trust in place of the public authorities and the system's.
    pub ca_file: Option<PathBuf>,
    /// Connect and request timeout.
    pub timeout: Duration,
}

/// How to log in to NATS.
pub enum NatsLogin {
    /// With a token.
    Token(Zeroizing<String>),
    /// With a user's name and password.
    Password(String, Zeroizing<String>),
}

pub(super) struct Connection {
    context: Context,
    stream: Stream,
    subject: String,
    publisher: String,
    denial: PermissionError,
}

/// A permission error. The server sends it separately; the request just times out.
#[derive(Clone, Default)]
struct PermissionError(Arc<OnceLock<String>>);

impl PermissionError {
    fn note(&self, event: async_nats::Event) {
        if let async_nats::Event::ServerError(ServerError::Other(text)) = event
            && text.to_ascii_lowercase().contains("permissions violation")
        {
            self.0.get_or_init(|| text);
        }
    }

    /// Replaces `failure` by the permission error, if any.
    fn explain(&self, failure: Failure) -> Failure {
        self.0.get().map_or(failure, |text| {
            Failure::Unavailable(format!(
                "{}: give the user the permissions in WEBHOOKS.md",
                unavailable(text)
            ))
        })
    }
}

fn unavailable(error: impl Display) -> Failure {
    Failure::Unavailable(format!("NATS: {}", types::text::printable(&error.to_string(), " ", 200)))
}

/// Whether the server or stream rejected the message for its size, which affects only this event.
fn is_too_large(error: &PublishError) -> bool {
    let of_stream = error.source().and_then(|source| source.downcast_ref::<jetstream::Error>());
    error.kind() == PublishErrorKind::MaxPayloadExceeded
        || of_stream.is_some_and(|error| error.error_code() == ErrorCode::STREAM_MESSAGE_EXCEEDS_MAXIMUM)
}

fn error_code(error: &CreateStreamError) -> Option<ErrorCode> {
    if let CreateStreamErrorKind::JetStream(error) = error.kind() { Some(error.error_code()) } else { None }
}

impl Nats {
    /// Connects, and syncs `progress` with the stream.
    pub(super) async fn connect(
        &self,
        log: &EventLog,
        name: &str,
        progress: &mut Progress,
    ) -> Result<Connection, Failure> {
        let denial = PermissionError::default();
        self.open(log, name, progress, &denial)
            .await
            .map_err(|failure| self.redact_login(denial.explain(failure)))
    }

    /// Redacts a login that the server echoed back.
    fn redact_login(&self, mut failure: Failure) -> Failure {
        if let (Failure::Unavailable(why), Some(NatsLogin::Token(secret) | NatsLogin::Password(_, secret))) =
            (&mut failure, &self.login)
        {
            let mut secrets = common::Secrets::default();
            secrets.add(secret);
            *why = secrets.hide(why);
        }
        failure
    }

    /// Gets or creates the stream.
    async fn stream(&self, context: &Context) -> Result<Stream, Failure> {
        let config = |max_bytes| Config {
            name: self.stream.clone(),
            subjects: vec![format!("{}.>", self.subject)],
            duplicate_window: DUPLICATE_WINDOW,
            max_age: MAX_AGE,
            max_bytes,
            num_replicas: self.replicas,
            ..Config::default()
        };
        // The server reserves the size, so set none by default.
        let mut stream = context.get_or_create_stream(config(self.max_bytes.unwrap_or(-1))).await;
        if stream.as_ref().err().and_then(error_code) == Some(ErrorCode::STREAM_MAX_BYTES_REQUIRED) {
            stream = context.get_or_create_stream(config(DEFAULT_STREAM_BYTES)).await;
        }
        stream.map_err(|error| {
            let advice = match error_code(&error) {
                Some(_) => "check stream, subject, max_mb, replicas and the account",
                None => "is JetStream enabled?",
            };
            unavailable(format_args!("stream {} ({advice}): {error}", self.stream))
        })
    }

    async fn open(
        &self,
        log: &EventLog,
        name: &str,
        progress: &mut Progress,
        denial: &PermissionError,
    ) -> Result<Connection, Failure> {
        let mut options = match &self.login {
            None => ConnectOptions::new(),
            Some(NatsLogin::Token(token)) => ConnectOptions::with_token(token.to_string()),
            Some(NatsLogin::Password(user, password)) => {
                ConnectOptions::with_user_and_password(user.clone(), password.to_string())
            }
        };
        options = match &self.ca_file {
            // With our TLS config the library still reads the system's store, and fails on an unreadable
            // file.
            Some(file) => options.add_root_certificates(file.clone()).require_tls(true),
            None => options.tls_client_config(common::tls::client(None).map_err(unavailable)?).tls_optional(),
        };
        // The worker reconnects. A client that kept trying would deliver its buffered message at any later
        // time.
        let noted = denial.clone();
        let options = options
            .name("capstan")
            .event_callback(move |event| {
                noted.note(event);
                std::future::ready(())
            })
            .ignore_discovered_servers()
            .max_reconnects(1)
            .connection_timeout(self.timeout);
        let mut context = jetstream::new(options.connect(self.url.as_str()).await.map_err(unavailable)?);
        context.set_timeout(self.timeout);
        let stream = Box::pin(self.stream(&context)).await?;
        let publisher = format!("{}/{name}", log.name());
        let last = stream.cached_info().state.last_sequence;
        let start = if has_lost_messages(&stream, progress).await? {
            tracing::warn!(subscriber = name, "the NATS stream has lost events, publishing them again");
            let kept =
                last_own_cursor(&stream, &publisher, last.min(progress.acknowledged), MAX_SEARCHED).await?;
            // The message that revealed the loss says nothing about those before it.
            let kept = kept.filter(|cursor| cursor.sequence <= progress.cursor.sequence);
            (progress.acknowledged, progress.acknowledged_id) = (0, None);
            Some(kept.map_or(Start::Oldest, Start::After))
        } else {
            let newest = last_own_cursor(&stream, &publisher, last, 1).await?;
            newest.filter(|cursor| cursor.sequence > progress.cursor.sequence).map(Start::After)
        };
        if let Some(start) = start
            && let Ok(cursor) = log.blocking(move |log| log.locate(start)).await
        {
            progress.cursor = cursor;
        }
        Ok(Connection { context, stream, subject: self.subject.clone(), publisher, denial: denial.clone() })
    }
}

/// Whether the last acknowledged message is gone, as after a power cut. Another node may have reused its
/// sequence.
async fn has_lost_messages(stream: &Stream, progress: &Progress) -> Result<bool, Failure> {
    let Some(expected) = progress.acknowledged_id else { return Ok(false) };
    let id_of = |found: StreamMessage| {
        found.headers.get(header::NATS_MESSAGE_ID).map(|id| crc32fast::hash(id.as_str().as_bytes()))
    };
    Ok(match get_message(stream, progress.acknowledged).await? {
        Some(found) => id_of(found) != Some(expected),
        None => stream.get_info().await.map_err(unavailable)?.state.last_sequence < progress.acknowledged,
    })
}

/// The cursor of our newest message among the `count` that end with sequence `last`.
async fn last_own_cursor(
    stream: &Stream,
    publisher: &str,
    last: u64,
    count: usize,
) -> Result<Option<Cursor>, Failure> {
    for sequence in (stream.cached_info().state.first_sequence.max(1)..=last).rev().take(count) {
        if let Some(found) = get_message(stream, sequence).await?
            && found.headers.get(PUBLISHER).is_some_and(|name| name.as_str() == publisher)
        {
            return Ok(serde_json::from_slice::<Event>(&found.payload).ok().map(|event| event.cursor));
        }
    }
    Ok(None)
}

/// Fetches a message; `None` if it is gone.
async fn get_message(stream: &Stream, sequence: u64) -> Result<Option<StreamMessage>, Failure> {
    match stream.get_raw_message(sequence).await {
        Ok(found) => Ok(Some(found)),
        Err(error) if error.kind() == RawMessageErrorKind::NoMessageFound => Ok(None),
        Err(error) => Err(unavailable(error)),
    }
}

impl Connection {
    /// Publishes and awaits the stream's ack.
    pub(super) async fn publish(
        &self,
        event: &Event,
        body: Vec<u8>,
        progress: &mut Progress,
    ) -> Result<(), Failure> {
        Box::pin(self.store(event, body, progress)).await.map_err(|failure| self.denial.explain(failure))
    }

    async fn store(&self, event: &Event, body: Vec<u8>, progress: &mut Progress) -> Result<(), Failure> {
        // The client has reconnected by itself, and the stream was not rechecked since.
        if self.context.client().statistics().connects.load(Ordering::Relaxed) > 1 {
            return Err(unavailable("the connection was interrupted"));
        }
        // Check first: once acknowledged, this event would precede those that must be republished.
        if Box::pin(has_lost_messages(&self.stream, progress)).await? {
            return Err(unavailable("the stream was replaced"));
        }
        let mut headers = HeaderMap::new();
        headers.insert(header::NATS_MESSAGE_ID, event.id.as_str());
        headers.insert(header::NATS_EXPECTED_STREAM, self.stream.cached_info().config.name.as_str());
        headers.insert("Content-Type", MEDIA_TYPE);
        headers.insert(PUBLISHER, self.publisher.as_str());
        let subject = format!("{}.{}", self.subject, event.kind);
        let published =
            async { self.context.publish_with_headers(subject, headers, body.into()).await?.await };
        match published.await {
            // Replaced since the check above.
            Ok(stored) if !stored.duplicate && stored.sequence <= progress.acknowledged => {
                Err(unavailable("the stream was replaced"))
            }
            Ok(acknowledgement) => {
                if acknowledgement.sequence > progress.acknowledged {
                    progress.acknowledged = acknowledgement.sequence;
                    progress.acknowledged_id = Some(crc32fast::hash(event.id.as_bytes()));
                }
                Ok(())
            }
            Err(error) if is_too_large(&error) => Err(Failure::Refused(error.to_string())),
            Err(error) => Err(unavailable(error)),
        }
    }
}
