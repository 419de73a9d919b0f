//! Shared setup of HTTP clients, and reading of responses.
//!
//! A client connects only to the configured address: no redirects, no proxy. Corporate machines and Docker
//! set proxy variables globally, and such a proxy cannot reach a local beacon node. Only [`proxy_for`]
//! enables a proxy, for third-party servers.

mod pool;

use std::error::Error;
use std::time::Duration;

use reqwest::{ClientBuilder, Response, redirect};
use rustls::ClientConfig;
use url::{Host, Url};

pub use self::pool::Pool;
use crate::{Unusable, tls};

/// Upper limit on a `Retry-After` delay.
const LONGEST_WAIT: Duration = Duration::from_secs(3600);

/// An HTTP/2 connection idle for this long is pinged, and closed if no reply comes within [`PING_TIMEOUT`].
/// All requests share it and their timeouts leave it open, so nothing else detects that a load balancer or
/// tunnel dropped it.
const PING_AFTER: Duration = Duration::from_secs(5);
const PING_TIMEOUT: Duration = Duration::from_secs(10);

/// Why a body was not read.
#[derive(Debug, thiserror::Error)]
pub enum BodyError {
    /// The body exceeds this size.
    #[error("response too large: over {0} bytes")]
    TooLarge(usize),
    /// The connection failed.
    #[error("{}", cause(.0))]
    Broken(reqwest::Error),
}

/// Builds a client with [the default CAs](tls::Trust::Usual) that uses HTTP/2 if the TLS server offers it.
///
/// # Errors
/// TLS cannot be set up.
pub fn client() -> Result<ClientBuilder, Unusable> {
    let mut tls = tls::client(None)?;
    tls.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
    Ok(client_with(Some(tls)))
}

/// A client with these TLS settings; `None` accepts any certificate.
pub fn client_with(tls: Option<ClientConfig>) -> ClientBuilder {
    let agent = concat!("capstan/", env!("CARGO_PKG_VERSION"));
    let client = ClientBuilder::new().no_proxy().redirect(redirect::Policy::none()).user_agent(agent);
    let client = client
        .http2_keep_alive_interval(PING_AFTER)
        .http2_keep_alive_timeout(PING_TIMEOUT)
        .http2_keep_alive_while_idle(true);
    match tls {
        Some(tls) => client.use_preconfigured_tls(tls),
        None => client.danger_accept_invalid_certs(true),
    }
}

/// Returns the name of the environment variable that sets a proxy for `https` URLs, and that proxy. Loopback
/// and the hosts in `NO_PROXY` are reached directly.
pub fn proxy_for(url: &Url) -> Option<(&'static str, reqwest::Proxy)> {
    let set = |name| Some((name, std::env::var(name).ok().filter(|value| !value.is_empty())?));
    let (name, address) =
        ["HTTPS_PROXY", "https_proxy", "ALL_PROXY", "all_proxy"].into_iter().find_map(set)?;
    let proxy = proxy_at(&address)?.no_proxy(reqwest::NoProxy::from_env());
    (!is_local(url)).then_some((name, proxy))
}

/// `None` if no client can use the address, such as the `socks://` that desktops set.
fn proxy_at(address: &str) -> Option<reqwest::Proxy> {
    let proxy = reqwest::Proxy::https(address).ok()?;
    // Only building a client checks the scheme.
    client_with(None).proxy(proxy.clone()).build().is_ok().then_some(proxy)
}

/// Whether the URL's host is a loopback host.
pub fn is_local(url: &Url) -> bool {
    url.host().is_some_and(|host| match host {
        Host::Domain(name) => name == "localhost",
        Host::Ipv4(address) => address.is_loopback(),
        Host::Ipv6(address) => address.is_loopback(),
    })
}

/// Reads a body of at most `limit` bytes.
///
/// # Errors
/// [`BodyError`]
pub async fn body(mut response: Response, limit: usize) -> Result<Vec<u8>, BodyError> {
    let mut body = Vec::new();
    while let Some(chunk) = response.chunk().await.map_err(|error| BodyError::Broken(error.without_url()))? {
        if body.len().saturating_add(chunk.len()) > limit {
            return Err(BodyError::TooLarge(limit));
        }
        body.extend_from_slice(&chunk);
    }
    Ok(body)
}

/// The root cause, such as "connection refused". Outer errors repeat the URL, which may hold an API key.
pub fn cause(error: &reqwest::Error) -> String {
    let innermost = std::iter::successors(error.source(), |cause| (*cause).source()).last();
    innermost.map_or_else(|| "the request failed".to_owned(), |cause| format!("{:.200}", cause.to_string()))
}

/// The delay in the response's `Retry-After` header, capped at an hour.
pub fn retry_after(response: &Response) -> Option<Duration> {
    parse_retry_after(response.headers().get(reqwest::header::RETRY_AFTER)?.to_str().ok()?)
}

/// Parses seconds or date.
fn parse_retry_after(value: &str) -> Option<Duration> {
    let until = || httpdate::parse_http_date(value).ok()?.duration_since(crate::time::now()).ok();
    value.parse().ok().map(Duration::from_secs).or_else(until).map(|wait| wait.min(LONGEST_WAIT))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_silent_http2_connection_is_closed() {
        let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
        let server = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let client = client_with(None).http2_prior_knowledge().build().unwrap();
        let asking = client.get(format!("http://{}", server.local_addr().unwrap())).send();
        let (answer, _open) =
            tokio::join!(tokio::time::timeout(Duration::from_secs(60), asking), server.accept());
        answer.expect("the connection is given up").unwrap_err();
    }

    #[test]
    fn a_proxy_that_no_client_can_use_is_left_out() {
        let addresses = ["http://127.0.0.1:3128", "127.0.0.1:3128", "socks://127.0.0.1:1080"];
        assert_eq!(addresses.map(|address| proxy_at(address).is_some()), [true, true, false]);
    }

    #[test]
    fn a_pause_is_given_in_seconds_or_by_date_and_has_a_bound() {
        let values =
            ["7", "999999999", "Fri, 31 Dec 9999 23:59:59 GMT", "Sun, 06 Nov 1994 08:49:37 GMT", "-1"];
        let seconds = values.map(|value| parse_retry_after(value).map(|wait| wait.as_secs()));
        assert_eq!(seconds, [Some(7), Some(3600), Some(3600), None, None]);
    }
}
