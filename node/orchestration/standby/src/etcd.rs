//! A client of etcd's JSON gateway (API v3). Reads are linearizable, which is etcd's default.
//!
//! A request goes to the member that responded last, then to the others in turn. So it may be executed twice,
//! or long after it timed out.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use common::tls::{self, Trust};
use common::{SafeUrl, Secrets, http};
use serde::de::{DeserializeOwned, Error as _, IgnoredAny};
use serde::{Deserialize, Deserializer};
use serde_json::{Value, json};
use url::Url;

use crate::error::{Result, StandbyError};

/// Keys per response.
pub(crate) const PAGE: usize = 2_000;
/// Response limit in bytes: several pages.
const MAX_RESPONSE_BYTES: usize = 8 << 20;
/// Characters quoted of an error response.
const MAX_ERROR_CHARS: usize = 200;

/// Certificates for https, as PEM.
#[derive(Clone, Copy, Default)]
pub struct Tls<'a> {
    /// The only CAs to trust; `None` trusts the public and the system's CAs.
    pub authorities: Option<&'a str>,
    /// This machine's certificate and its key.
    pub identity: Option<&'a str>,
}

/// Client for etcd.
pub struct Etcd {
    pool: http::Pool,
    urls: Vec<SafeUrl>,
    preferred: AtomicUsize,
}

#[derive(Deserialize)]
pub(crate) struct Entry {
    #[serde(deserialize_with = "bytes")]
    pub key: Vec<u8>,
    #[serde(default, deserialize_with = "bytes")]
    pub value: Vec<u8>,
    #[serde(deserialize_with = "number")]
    pub mod_revision: i64,
}

/// The gateway omits empty, false and zero fields.
#[derive(Deserialize)]
pub(crate) struct Page {
    /// Required, so that another server's `{}` is not taken for an empty history.
    #[serde(rename = "header")]
    _header: IgnoredAny,
    #[serde(default, rename = "kvs")]
    pub entries: Vec<Entry>,
    #[serde(default)]
    pub more: bool,
}

#[derive(Deserialize)]
struct TxnResponse {
    #[serde(default)]
    succeeded: bool,
}

#[derive(Deserialize)]
struct GrantResponse {
    #[serde(rename = "ID", deserialize_with = "number")]
    id: i64,
    #[serde(default, rename = "TTL", deserialize_with = "number")]
    seconds: i64,
}

#[derive(Deserialize)]
struct KeepAliveResponse {
    result: GrantResponse,
}

fn bytes<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<u8>, D::Error> {
    BASE64_STANDARD.decode(String::deserialize(from)?).map_err(D::Error::custom)
}

fn number<'de, D: Deserializer<'de>>(from: D) -> Result<i64, D::Error> {
    String::deserialize(from)?.parse().map_err(D::Error::custom)
}

fn to_base64(bytes: &[u8]) -> String {
    BASE64_STANDARD.encode(bytes)
}

/// The range end for keys with `prefix`. No key of ours has 0xff right after a prefix.
fn prefix_range_end(prefix: &[u8]) -> String {
    to_base64(&[prefix, &[0xff]].concat())
}

/// The condition that a key has this value.
pub(crate) fn equals(key: &[u8], value: &[u8]) -> Value {
    json!({ "key": to_base64(key), "target": "VALUE", "result": "EQUAL", "value": to_base64(value) })
}

/// The condition that a key does not exist.
pub(crate) fn absent(key: &[u8]) -> Value {
    json!({ "key": to_base64(key), "target": "CREATE", "result": "EQUAL", "create_revision": "0" })
}

/// Writes a key. With a lease it is deleted when the lease ends.
pub(crate) fn put(key: &[u8], value: &[u8], lease: Option<i64>) -> Value {
    json!({ "request_put": { "key": to_base64(key), "value": to_base64(value), "lease": lease.unwrap_or(0).to_string() } })
}

/// Deletes all keys with `prefix`.
pub(crate) fn delete_prefix(prefix: &[u8]) -> Value {
    json!({ "request_delete_range": { "key": to_base64(prefix), "range_end": prefix_range_end(prefix) } })
}

impl Etcd {
    /// A client that gives each member `timeout` to answer.
    ///
    /// # Errors
    /// [`StandbyError::Tls`].
    pub fn new(urls: Vec<Url>, tls: Tls<'_>, timeout: Duration) -> Result<Self> {
        let trust = tls.authorities.map_or(Trust::Usual, Trust::Only);
        let unusable = |key: &str, why: String| StandbyError::Tls(format!("standby.{key}: {why}"));
        tls::config(trust, None).map_err(|error| unusable("ca_file", error.0))?;
        let tls =
            tls::config(trust, tls.identity).map_err(|error| unusable("cert_file and key_file", error.0))?;
        let build = move || http::client_with(Some(tls.clone())).timeout(timeout).http1_only().build();
        let pool = http::Pool::new(build).map_err(|error| StandbyError::Tls(http::cause(&error)))?;
        Ok(Self { pool, urls: urls.into_iter().map(SafeUrl::from).collect(), preferred: AtomicUsize::new(0) })
    }

    /// The keys under `prefix`, beginning at `from`, that were written in revision `since` or later.
    pub(crate) async fn page(&self, prefix: &[u8], from: &[u8], since: i64) -> Result<Page> {
        let range = json!({ "key": to_base64(from), "range_end": prefix_range_end(prefix), "limit": PAGE, "min_mod_revision": since.to_string() });
        self.call_any_member("kv/range", &range).await
    }

    /// Applies `changes` if all conditions hold; `true` if so.
    pub(crate) async fn transact(&self, conditions: &[Value], changes: &[Value]) -> Result<bool> {
        let outcome: TxnResponse =
            self.call_any_member("kv/txn", &json!({ "compare": conditions, "success": changes })).await?;
        Ok(outcome.succeeded)
    }

    /// Returns a new lease's id and TTL, which is at least 1.5 times etcd's election timeout.
    pub(crate) async fn grant(&self, length: Duration) -> Result<(i64, Duration)> {
        let GrantResponse { id, seconds } =
            self.call_any_member("lease/grant", &json!({ "TTL": length.as_secs() })).await?;
        Ok((id, Duration::from_secs(seconds.unsigned_abs())))
    }

    /// False if the lease has expired.
    pub(crate) async fn renew(&self, lease: i64) -> Result<bool> {
        Ok(self
            .call_any_member::<KeepAliveResponse>("lease/keepalive", &json!({ "ID": lease.to_string() }))
            .await?
            .result
            .seconds
            > 0)
    }

    pub(crate) async fn revoke(&self, lease: i64) -> Result<()> {
        self.call_any_member::<IgnoredAny>("lease/revoke", &json!({ "ID": lease.to_string() }))
            .await
            .map(drop)
    }

    async fn call_any_member<T: DeserializeOwned>(&self, path: &str, request: &Value) -> Result<T> {
        let (first, mut failures) = (self.preferred.load(Ordering::Relaxed), Vec::new());
        for (place, url) in self.urls.iter().enumerate().cycle().skip(first).take(self.urls.len()) {
            match self.call_member(url, path, request).await {
                Ok(answer) => {
                    self.preferred.store(place, Ordering::Relaxed);
                    return Ok(answer);
                }
                Err(why) => failures.push(format!("{url}: {why}")),
            }
        }
        Err(StandbyError::Etcd(failures.join("; ")))
    }

    async fn call_member<T: DeserializeOwned>(
        &self,
        url: &SafeUrl,
        path: &str,
        request: &Value,
    ) -> Result<T, String> {
        let request = self.pool.client().post(url.expose_with(&format!("v3/{path}"))).json(request);
        let response = self.pool.send(request).await.map_err(|error| http::cause(&error))?;
        let status = response.status();
        let body = http::body(response, MAX_RESPONSE_BYTES).await.map_err(|error| error.to_string())?;
        let answer = status.is_success().then(|| serde_json::from_slice(&body).ok());
        answer.flatten().ok_or_else(|| {
            let text = types::text::printable(&String::from_utf8_lossy(&body), "", MAX_ERROR_CHARS);
            format!("status {}, {}", status.as_u16(), Secrets::of_url(url.expose()).hide(&text))
        })
    }
}

#[cfg(test)]
mod tests {
    use test_support::http::{Name, answering};

    use super::*;

    #[tokio::test]
    async fn a_failing_member_is_left_when_its_name_points_elsewhere() {
        let _already = rustls::crypto::aws_lc_rs::default_provider().install_default();
        let name = Name::of(&answering(503).await).await;
        let urls = vec![name.url.parse().unwrap()];
        let etcd = Etcd::new(urls, Tls::default(), Duration::from_secs(60)).unwrap();
        etcd.revoke(1).await.unwrap_err();
        name.point_at(&answering(200).await);
        etcd.revoke(1).await.unwrap();
    }
}
