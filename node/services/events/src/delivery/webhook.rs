//! One signed POST for each event.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use common::time::unix_seconds;
use common::{SafeUrl, Secrets, http};
use reqwest::header::CONTENT_TYPE;
use reqwest::{Client, Response};
use serde::Deserialize;
use url::{Host, Url};

use super::{AddressPolicy, Failure, SigningKey};
use crate::Invalid;
use crate::event::MEDIA_TYPE;

/// Pause after status 410, which asks for no more events.
const GONE_WAIT: Duration = Duration::from_secs(24 * 3600);
/// Limits on an error response's body, which could be endless: bytes read, time to read, and characters kept.
const REASON_BYTES: usize = 4_096;
const REASON_WAIT: Duration = Duration::from_millis(500);
const REASON_CHARS: usize = 200;
/// URL parts this long are redacted as possible tokens.
const TOKEN_CHARS: usize = 8;

/// A webhook request's `Content-Type`. The body is the same.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
pub enum ContentType {
    /// As CloudEvents prescribes.
    #[serde(rename = "application/cloudevents+json")]
    CloudEvent,
    /// As chat services and workflow tools demand.
    #[serde(rename = "application/json")]
    Json,
}

/// A receiver of webhooks.
pub struct Webhook {
    url: SafeUrl,
    /// Signing keys; several during a secret rotation.
    keys: Vec<SigningKey>,
    pool: http::Pool,
    /// The configured one, or the first that was accepted.
    content_type: OnceLock<ContentType>,
}

/// No proxy and no redirects: they would reach unchecked addresses.
fn client(policy: Arc<AddressPolicy>, timeout: Duration) -> Result<Client, Invalid> {
    let client = http::client().map_err(|error| Invalid(error.0))?;
    client.dns_resolver(policy).timeout(timeout).build().map_err(|error| Invalid(http::cause(&error)))
}

impl Webhook {
    /// Creates a webhook, with offline checks only.
    ///
    /// # Errors
    /// The address is not allowed, or there is no key.
    pub fn new(
        url: Url,
        keys: Vec<SigningKey>,
        policy: AddressPolicy,
        timeout: Duration,
    ) -> Result<Self, Invalid> {
        if !matches!(url.scheme(), "http" | "https") {
            return Err(Invalid("url must start with https:// or http://".into()));
        }
        if keys.is_empty() {
            return Err(Invalid("secret_file is empty: fill it with `openssl rand -base64 32`".into()));
        }
        // IP hosts bypass the resolver.
        match url.host() {
            Some(Host::Ipv4(address)) => policy.check(address.into())?,
            Some(Host::Ipv6(address)) => policy.check(address.into())?,
            Some(Host::Domain(_)) | None => {}
        }
        let policy = Arc::new(policy);
        let pool = http::Pool::new(move || client(Arc::clone(&policy), timeout))?;
        Ok(Self { url: url.into(), keys, pool, content_type: OnceLock::new() })
    }

    /// Sends only this type. Without one, plain JSON is tried when the receiver objects to a CloudEvent.
    #[must_use]
    pub fn with_content_type(self, content_type: Option<ContentType>) -> Self {
        Self { content_type: content_type.map(OnceLock::from).unwrap_or_default(), ..self }
    }

    pub(super) async fn send(&self, id: &str, body: &[u8]) -> Result<(), Failure> {
        if let Some(settled) = self.content_type.get() {
            return self.post(id, body, *settled).await;
        }
        let (tried, answer) = match self.post(id, body, ContentType::CloudEvent).await {
            Err(Failure::Refused(_)) => (ContentType::Json, self.post(id, body, ContentType::Json).await),
            answer => (ContentType::CloudEvent, answer),
        };
        answer.inspect(|()| {
            self.content_type.get_or_init(|| tried);
        })
    }

    async fn post(&self, id: &str, body: &[u8], content_type: ContentType) -> Result<(), Failure> {
        let timestamp = unix_seconds();
        let signatures: Vec<String> = self.keys.iter().map(|key| key.sign(id, timestamp, body)).collect();
        let request = self
            .pool
            .client()
            .post(self.url.expose().clone())
            .header(
                CONTENT_TYPE,
                if content_type == ContentType::Json { "application/json" } else { MEDIA_TYPE },
            )
            .header("webhook-id", id)
            .header("webhook-timestamp", timestamp)
            .header("webhook-signature", signatures.join(" "))
            .body(body.to_vec());
        match self.pool.send(request).await {
            Ok(answer) if answer.status().is_success() => Ok(()),
            Ok(answer) => Err(self.failure(answer).await),
            Err(error) if error.is_connect() => Err(Failure::Unavailable(http::cause(&error))),
            Err(error) if error.is_timeout() => Err(Failure::Unanswered(http::cause(&error))),
            Err(error) => Err(Failure::Faulty(http::cause(&error), Duration::ZERO)),
        }
    }

    async fn failure(&self, answer: Response) -> Failure {
        let status = answer.status();
        let wait = http::retry_after(&answer);
        let said = format!("HTTP status {status}{}", self.reason(answer).await);
        let pausing =
            |wait: Duration| format!("{said}; the receiver asks for a pause of {} s", wait.as_secs());
        match (status.as_u16(), wait) {
            (300..400, _) => {
                Failure::Faulty(format!("HTTP status {status}: redirects are not followed"), Duration::ZERO)
            }
            (400 | 406 | 409 | 413 | 415 | 422, _) => Failure::Refused(said),
            (410, _) => Failure::Postponed(
                format!("{said}; retrying once a day and on reload: correct its url, or remove the webhook"),
                GONE_WAIT,
            ),
            (408 | 429 | 502..=504, Some(wait)) => Failure::Postponed(pausing(wait), wait),
            (429, None) => Failure::Unavailable(said),
            (408 | 502..=504, None) => Failure::Unanswered(said),
            (_, Some(wait)) => Failure::Faulty(pausing(wait), wait),
            (_, None) => Failure::Faulty(said, Duration::ZERO),
        }
    }

    /// The start of the error body after a colon, or empty. Error pages may quote the URL, so its tokens are
    /// redacted.
    async fn reason(&self, mut answer: Response) -> String {
        let mut body = Vec::new();
        let read = async {
            while body.len() < REASON_BYTES
                && let Ok(Some(chunk)) = answer.chunk().await
            {
                body.extend(chunk.iter().take(REASON_BYTES));
            }
        };
        let _incomplete = tokio::time::timeout(REASON_WAIT, read).await;
        let url = self.url.expose();
        let parts = url.path().split('/').chain(url.query().unwrap_or_default().split(['&', '=']));
        let text = parts
            .filter(|part| part.len() >= TOKEN_CHARS)
            .fold(String::from_utf8_lossy(&body).into_owned(), |text, part| text.replace(part, "..."));
        let text = types::text::printable(Secrets::of_url(url).hide(&text).trim(), " ", REASON_CHARS);
        if text.is_empty() { text } else { format!(": {text}") }
    }
}
