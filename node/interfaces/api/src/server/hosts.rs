//! Checks the `Host` header of requests.
//!
//! A web page can point its own name at the operator's machine and then read the API (DNS rebinding). Its
//! requests carry that name as `Host`.

use std::net::IpAddr;

use api_client::ErrorCode;
use axum::http::uri::Authority;
use axum::http::{HeaderMap, StatusCode, Version, header};
use rustls::client::verify_server_name;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::server::ParsedCertificate;

use crate::http::answer::Refusal;

/// The names under which a port answers, besides `localhost` and IP addresses, which cannot be rebound.
#[derive(Debug, Clone, Default)]
pub struct OwnHosts {
    /// Host names.
    pub names: Vec<String>,
    /// The names that this certificate is valid for count too.
    pub certificate: Option<CertificateDer<'static>>,
    /// Whether every name without a dot counts, such as a container's. Public DNS has no such names.
    pub has_undotted_names: bool,
}

impl OwnHosts {
    /// Whether the request is meant for this node. A browser always names the host.
    pub(super) fn admit(&self, headers: &HeaderMap) -> bool {
        !headers.contains_key(header::HOST) || host(headers).is_some_and(|name| self.contains(&name))
    }

    fn contains(&self, name: &str) -> bool {
        name == "localhost"
            || name.parse::<IpAddr>().is_ok()
            || (self.has_undotted_names && !name.contains('.'))
            || self.names.iter().any(|own| own.trim_end_matches('.').eq_ignore_ascii_case(name))
            || self.is_certified(name)
    }

    fn is_certified(&self, name: &str) -> bool {
        let Some(Ok(certificate)) = self.certificate.as_ref().map(ParsedCertificate::try_from) else {
            return false;
        };
        ServerName::try_from(name).is_ok_and(|name| verify_server_name(&certificate, &name).is_ok())
    }

    pub(super) fn refusal() -> Refusal {
        let why = "host name not allowed: use the node's IP address, or add the name to api.allowed_hosts";
        Refusal::new(StatusCode::FORBIDDEN, ErrorCode::ForeignHost, why)
    }
}

/// Whether a request shows that a proxy passed it on: by the proxy's headers, by a host beyond loopback, or
/// by HTTP/1.0 with a `Connection` header, which is all that a bare `proxy_pass` of nginx shows.
pub(super) fn is_proxied(headers: &HeaderMap, version: Version) -> bool {
    let is_of_proxy =
        |name: &str| ["forwarded", "via", "x-real-ip"].contains(&name) || name.starts_with("x-forwarded-");
    let is_loopback = |name: &str| {
        name == "localhost" || name.parse::<IpAddr>().is_ok_and(|ip| ip.to_canonical().is_loopback())
    };
    (version == Version::HTTP_10 && headers.contains_key(header::CONNECTION))
        || headers.keys().any(|name| is_of_proxy(name.as_str()))
        || host(headers).is_some_and(|name| !is_loopback(&name))
}

/// The request's host in lower case, without port, brackets and final dot.
fn host(headers: &HeaderMap) -> Option<String> {
    let authority = Authority::try_from(headers.get(header::HOST)?.as_bytes()).ok()?;
    let name = authority.host().trim_matches(['[', ']']);
    Some(name.strip_suffix('.').unwrap_or(name).to_ascii_lowercase())
}
