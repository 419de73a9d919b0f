//! The API's token and TLS, and warnings about exposed ports.

use std::net::IpAddr;
use std::path::Path;
use std::sync::Arc;

use api::Token;
use common::tls;
use rustls::ServerConfig;

use crate::config::{ApiSection, NodeConfig};
use crate::errors::usage;
use crate::events;

/// Token and certificate of the API, with their files read.
pub struct ApiAccess {
    /// `None` if reads are open.
    pub(crate) token: Option<Token>,
    pub(crate) tls: Option<Arc<ServerConfig>>,
}

impl ApiAccess {
    /// Reads the files that the section names.
    ///
    /// # Errors
    /// A file is unusable.
    pub fn read(api: &ApiSection) -> anyhow::Result<Self> {
        let token =
            api.token_file.as_deref().filter(|_| api.require_token).map(required_token).transpose()?;
        let files = api.tls_cert_file.as_deref().zip(api.tls_key_file.as_deref());
        let tls = files.map(|(chain, key)| tls::server::config(chain, key, "the API")).transpose()?;
        Ok(Self { token, tls })
    }
}

/// Reads the token for an API that requires it for all requests.
pub(crate) fn required_token(file: &Path) -> anyhow::Result<Token> {
    let text = events::token(file)?;
    if is_placeholder(&text) {
        return Err(usage(
            "api.token_file holds an unexpanded variable, which anyone can guess: generate a token with `openssl rand -hex 32`",
        ));
    }
    Ok(Token::new(&text))
}

/// Whether the whole token is a placeholder like `${NAME}` or `<NAME>`. A random token may contain any of
/// these characters.
fn is_placeholder(token: &str) -> bool {
    let is_name = |name: &str| {
        name.bytes().all(|byte| byte.is_ascii_uppercase() || byte.is_ascii_digit() || byte == b'_')
    };
    let brackets = [("${", "}"), ("$(", ")"), ("{{", "}}"), ("<", ">")];
    token.strip_prefix('$').is_some_and(is_name)
        || brackets.iter().any(|(open, close)| token.starts_with(open) && token.ends_with(close))
}

/// Warnings about ports open to other machines. They never stop startup: a firewall or proxy may guard them.
#[must_use]
pub fn warnings(NodeConfig { api, metrics, .. }: &NodeConfig) -> Vec<String> {
    let is_exposed = |listen: IpAddr| !listen.to_canonical().is_loopback();
    let lack = match (api.require_token, api.tls_cert_file.is_some()) {
        (true, true) => None,
        (true, false) => {
            Some("TLS, so its token can be overheard: set api.tls_cert_file and api.tls_key_file")
        }
        (false, true) => Some("a token for reading: set api.token_file and api.require_token"),
        (false, false) => Some(
            "a token for reading and without TLS: set api.token_file, api.require_token, api.tls_cert_file and api.tls_key_file",
        ),
    };
    let of_api = lack.filter(|_| is_exposed(api.listen)).map(|lack| {
        format!("the API listens beyond loopback ({}) without {lack} (API-ACCESS.md)", api.listen)
    });
    // This port is meant to be open, but a user who requires a token may think it is covered.
    let of_metrics = metrics.address().filter(|address| api.require_token && is_exposed(address.ip())).map(|address| {
        format!("metrics.port listens beyond loopback ({address}) without token or TLS: restrict it with a firewall, or scrape the API's port (API-ACCESS.md)")
    });
    of_api.into_iter().chain(of_metrics).collect()
}
