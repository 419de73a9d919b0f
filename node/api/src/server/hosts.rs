//! Checks the `Host` header of requests.
//!
//! A web page can point its own name at the operator's machine and then read the API (DNS rebinding). Its
//! requests carry that name as `Host`.

use std::net::IpAddr;

use axum::extract::Request;
use axum::http::uri::Authority;
use axum::http::{StatusCode, header};

use crate::http::answer::{Refusal, Result};

/// Rejects a request whose host name is not `allowed`. IP addresses and `localhost` cannot be rebound and
/// always pass; an empty list allows every name.
pub(super) fn check(request: &Request, allowed: &[String]) -> Result<()> {
    // A browser always names the host.
    let Some(host) = request.headers().get(header::HOST).filter(|_| !allowed.is_empty()) else {
        return Ok(());
    };
    let is_allowed = |name: &str| {
        let name = name.strip_suffix('.').unwrap_or(name);
        name.trim_matches(['[', ']']).parse::<IpAddr>().is_ok()
            || allowed
                .iter()
                .map(String::as_str)
                .chain(["localhost"])
                .any(|one| one.eq_ignore_ascii_case(name))
    };
    if Authority::try_from(host.as_bytes()).is_ok_and(|authority| is_allowed(authority.host())) {
        return Ok(());
    }
    let why = "host name not allowed: use the node's IP address, or add the name to api.allowed_hosts";
    Err(Refusal::new(StatusCode::FORBIDDEN, why))
}
