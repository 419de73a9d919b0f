//! Publishes to a stream of NATS JetStream, each event once.
//!
//! The server drops a message whose `Nats-Msg-Id` it has seen, but only within the stream's duplicate window. An outage may be longer, so every new
//! connection first reads from the stream's last message how far it has got.

use std::fmt::Display;
use std::path::PathBuf;
use std::sync::atomic::Ordering;
use std::time::Duration;

use async_nats::jetstream::context::PublishErrorKind;
use async_nats::jetstream::stream::{Config, RawMessageErrorKind, Stream};
use async_nats::jetstream::{self, Context};
use async_nats::{ConnectOptions, HeaderMap, header};
use url::Url;
use zeroize::Zeroizing;

use super::{Failure, Progress};
use crate::event::MEDIA_TYPE;
use crate::{Cursor, Event, EventLog, Start};

/// Says which subscriber of which node published a message.
const PUBLISHER: &str = "Capstan-Publisher";
/// Of a stream that the node creates.
const DUPLICATE_WINDOW: Duration = Duration::from_secs(24 * 3600);
const MAX_AGE: Duration = Duration::from_secs(30 * 24 * 3600);

/// A stream of NATS JetStream.
pub struct Nats {
    /// `nats://` or `tls://`.
    pub url: Url,
    /// The stream; it is created if it does not exist.
    pub stream: String,
    /// An event's subject is this, a full stop and its type.
    pub subject: String,
    /// How to log in.
    pub login: Option<NatsLogin>,
    /// Certificates to trust in place of the system's.
    pub ca_file: Option<PathBuf>,
    /// For connecting, and for each answer.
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
    stream: String,
    subject: String,
    publisher: String,
}

fn unavailable(error: impl Display) -> Failure {
    Failure::Unavailable(format!("NATS: {:.200}", error.to_string()))
}

impl Nats {
    /// Connects, and moves `progress` to where the stream is.
    pub(super) async fn connect(
        &self,
        log: &EventLog,
        name: &str,
        progress: &mut Progress,
    ) -> Result<Connection, Failure> {
        let mut options = match &self.login {
            None => ConnectOptions::new(),
            Some(NatsLogin::Token(token)) => ConnectOptions::with_token(token.to_string()),
            Some(NatsLogin::Password(user, password)) => {
                ConnectOptions::with_user_and_password(user.clone(), password.to_string())
            }
        };
        if let Some(file) = &self.ca_file {
            options = options.add_root_certificates(file.clone()).require_tls(true);
        }
        // The worker reconnects. A client that kept trying would deliver its buffered message at any later time.
        let options = options
            .name("capstan")
            .ignore_discovered_servers()
            .max_reconnects(1)
            .connection_timeout(self.timeout);
        let mut context = jetstream::new(options.connect(self.url.as_str()).await.map_err(unavailable)?);
        context.set_timeout(self.timeout);
        let config = Config {
            name: self.stream.clone(),
            subjects: vec![format!("{}.>", self.subject)],
            duplicate_window: DUPLICATE_WINDOW,
            max_age: MAX_AGE,
            ..Config::default()
        };
        let stream = context.get_or_create_stream(config).await.map_err(|error| {
            unavailable(format_args!("stream {} (is JetStream enabled?): {error}", self.stream))
        })?;
        let publisher = format!("{}/{name}", log.name());
        let last = stream.cached_info().state.last_sequence;
        // A server that lost power may have lost messages which it had acknowledged.
        let has_lost = last < progress.acknowledged;
        let start = match last_cursor(&stream, &publisher).await? {
            Some(cursor) => {
                (has_lost || cursor.sequence > progress.cursor.sequence).then_some(Start::After(cursor))
            }
            None => (has_lost && last == 0).then_some(Start::Oldest),
        };
        if let Some(start) = start
            && let Ok(cursor) = log.blocking(move |log| log.locate(start)).await
        {
            progress.cursor = cursor;
        }
        progress.acknowledged = last;
        Ok(Connection { context, stream: self.stream.clone(), subject: self.subject.clone(), publisher })
    }
}

/// The cursor of the stream's last message, if that is ours.
async fn last_cursor(stream: &Stream, publisher: &str) -> Result<Option<Cursor>, Failure> {
    let state = &stream.cached_info().state;
    if state.messages == 0 {
        return Ok(None);
    }
    match stream.get_raw_message(state.last_sequence).await {
        Ok(last) if last.headers.get(PUBLISHER).is_some_and(|found| found.as_str() == publisher) => {
            Ok(serde_json::from_slice::<Event>(&last.payload).ok().map(|event| event.cursor))
        }
        Err(error) if error.kind() != RawMessageErrorKind::NoMessageFound => Err(unavailable(error)),
        Ok(_) | Err(_) => Ok(None),
    }
}

impl Connection {
    /// Returns when the stream has the event.
    pub(super) async fn publish(
        &self,
        event: &Event,
        body: Vec<u8>,
        progress: &mut Progress,
    ) -> Result<(), Failure> {
        // Its one attempt to reconnect has worked, and nobody has looked at the stream since.
        if self.context.client().statistics().connects.load(Ordering::Relaxed) > 1 {
            return Err(unavailable("the connection was interrupted"));
        }
        let mut headers = HeaderMap::new();
        headers.insert(header::NATS_MESSAGE_ID, event.id.as_str());
        headers.insert(header::NATS_EXPECTED_STREAM, self.stream.as_str());
        headers.insert("Content-Type", MEDIA_TYPE);
        headers.insert(PUBLISHER, self.publisher.as_str());
        let subject = format!("{}.{}", self.subject, event.kind);
        let published =
            async { self.context.publish_with_headers(subject, headers, body.into()).await?.await };
        match published.await {
            Ok(acknowledgement) => {
                progress.acknowledged = progress.acknowledged.max(acknowledgement.sequence);
                Ok(())
            }
            Err(error) if error.kind() == PublishErrorKind::MaxPayloadExceeded => {
                Err(Failure::Refused(error.to_string()))
            }
            Err(error) => Err(unavailable(error)),
        }
    }
}
