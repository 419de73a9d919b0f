//! One signed POST for each event.

use std::sync::Arc;
use std::time::Duration;

use common::{SafeUrl, http};
use reqwest::Client;
use reqwest::header::CONTENT_TYPE;
use url::{Host, Url};

use super::{AddressPolicy, Failure, SigningKey};
use crate::Invalid;
use crate::event::{MEDIA_TYPE, unix_millis};

/// A receiver of webhooks.
pub struct Webhook {
    url: SafeUrl,
    /// More than one while the secret is being changed.
    keys: Vec<SigningKey>,
    client: Client,
}

impl Webhook {
    /// Checks what can be checked without the network.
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
            return Err(Invalid("url must begin with https:// or http://".into()));
        }
        if keys.is_empty() {
            return Err(Invalid("secret_file is empty: fill it with `openssl rand -base64 32`".into()));
        }
        // The resolver never sees these.
        match url.host() {
            Some(Host::Ipv4(address)) => policy.check(address.into())?,
            Some(Host::Ipv6(address)) => policy.check(address.into())?,
            Some(Host::Domain(_)) | None => {}
        }
        // It uses no proxy and follows no redirect, which would reach addresses that nobody checked.
        let client = http::client().map_err(|error| Invalid(error.0))?;
        let client = client.dns_resolver(Arc::new(policy)).timeout(timeout).build();
        Ok(Self { url: url.into(), keys, client: client.map_err(|error| Invalid(http::cause(&error)))? })
    }

    /// Only the status counts. The body of the answer is never read: it could be endless.
    pub(super) async fn send(&self, id: &str, body: Vec<u8>) -> Result<(), Failure> {
        let timestamp = unix_millis() / 1000;
        let signatures: Vec<String> = self.keys.iter().map(|key| key.sign(id, timestamp, &body)).collect();
        let request = self
            .client
            .post(self.url.expose().clone())
            .header(CONTENT_TYPE, MEDIA_TYPE)
            .header("webhook-id", id)
            .header("webhook-timestamp", timestamp)
            .header("webhook-signature", signatures.join(" "))
            .body(body);
        let status = match request.send().await {
            Ok(answer) => answer.status(),
            Err(error) if error.is_connect() || error.is_timeout() => {
                return Err(Failure::Unavailable(http::cause(&error)));
            }
            Err(error) => return Err(Failure::Refused(http::cause(&error))),
        };
        match status.as_u16() {
            200..300 => Ok(()),
            300..400 => {
                Err(Failure::Refused(format!("it answered {status}, and redirects are not followed")))
            }
            408 | 429 | 502..=504 => Err(Failure::Unavailable(format!("it answered {status}"))),
            _ => Err(Failure::Refused(format!("it answered {status}"))),
        }
    }
}
