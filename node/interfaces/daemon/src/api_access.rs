//! The API's token, TLS and host names, and warnings about exposed ports.

use std::net::IpAddr;
use std::path::Path;
use std::sync::Arc;

use api::{OwnHosts, Token, TokenFor};
use common::{text, tls};
use rustls::ServerConfig;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;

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
        let token = reading_token(api)?;
        let files = api.tls_cert_file.as_deref().zip(api.tls_key_file.as_deref());
        let tls = files.map(|(chain, key)| tls::server::config(chain, key, "the API")).transpose()?;
        Ok(Self { token, tls })
    }
}

/// Reads the token, if there is one and reading may need it.
pub(crate) fn reading_token(api: &ApiSection) -> anyhow::Result<Option<Token>> {
    api.token_file.as_deref().filter(|_| api.require_token != Some(false)).map(read_token).transpose()
}

fn read_token(file: &Path) -> anyhow::Result<Token> {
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
pub(crate) fn is_placeholder(token: &str) -> bool {
    let is_name = |name: &str| {
        name.bytes().all(|byte| byte.is_ascii_uppercase() || byte.is_ascii_digit() || byte == b'_')
    };
    let brackets = [("${", "}"), ("$(", ")"), ("{{", "}}"), ("<", ">")];
    token.strip_prefix('$').is_some_and(is_name)
        || brackets.iter().any(|(open, close)| token.starts_with(open) && token.ends_with(close))
}

fn is_exposed(listen: IpAddr) -> bool {
    !listen.to_canonical().is_loopback()
}

/// Who needs the token on the API's port.
pub(crate) fn api_token_for(api: &ApiSection) -> TokenFor {
    if api.require_token == Some(true) { TokenFor::Everybody } else { token_for(api, api.listen) }
}

/// Who needs the token on a port at `listen`. The caller's address does not count: behind a container's port
/// mapping or a sidecar, every caller may seem local.
pub(crate) fn token_for(api: &ApiSection, listen: IpAddr) -> TokenFor {
    if api.require_token == Some(false) {
        TokenFor::Nobody
    } else if is_exposed(listen) {
        TokenFor::Everybody
    } else {
        TokenFor::Proxied
    }
}

/// The name of this machine.
#[must_use]
pub fn machine_name() -> Option<String> {
    let name = std::fs::read_to_string("/proc/sys/kernel/hostname").ok()?;
    Some(name.trim().to_owned())
}

/// The API's names: the listed ones, the machine's, its external ones, and those of its certificate.
pub(crate) fn api_hosts(NodeConfig { api, p2p, .. }: &NodeConfig) -> OwnHosts {
    let external = [&p2p.external_address, &p2p.external_address_ipv6].into_iter().flatten();
    let mut names = api.allowed_hosts.clone();
    names.extend(machine_name());
    names.extend(external.filter_map(network::Host::name).map(str::to_owned));
    let chain = api.tls_cert_file.as_deref().and_then(|file| text::read_pem(file).ok());
    let certificate = chain.and_then(|chain| CertificateDer::from_pem_slice(chain.as_bytes()).ok());
    OwnHosts { names, certificate, has_undotted_names: false }
}

/// The names of the metrics port. Beyond loopback, Prometheus usually calls it by its container's name.
pub(crate) fn metrics_hosts(config: &NodeConfig) -> OwnHosts {
    OwnHosts { has_undotted_names: is_exposed(config.metrics.listen), ..api_hosts(config) }
}

/// Warnings about ports open to other machines. They never stop startup: a firewall or proxy may guard them.
#[must_use]
pub fn warnings(NodeConfig { api, metrics, .. }: &NodeConfig) -> Vec<String> {
    let is_guarded = api.token_file.is_some() && api.require_token != Some(false);
    let token = if api.token_file.is_some() { "remove api.require_token" } else { "set api.token_file" };
    let tls = "set api.tls_cert_file and api.tls_key_file";
    let lack = match (is_guarded, api.tls_cert_file.is_some()) {
        (true, true) => None,
        (true, false) => Some(format!("TLS, so its token can be overheard: {tls}")),
        (false, true) => Some(format!("a token for reading: {token}")),
        (false, false) => Some(format!("a token for reading and without TLS: {token}, and {tls}")),
    };
    let of_api = lack.filter(|_| is_exposed(api.listen)).map(|lack| {
        format!("the API listens beyond loopback ({}) without {lack} (API-ACCESS.md)", api.listen)
    });
    let of_metrics = metrics.address().filter(|address| is_guarded && is_exposed(address.ip())).map(|address| {
        format!("metrics.port listens beyond loopback ({address}), so it demands the token, but it has no TLS: scrape it within a private network, or scrape the API's port (API-ACCESS.md)")
    });
    of_api.into_iter().chain(of_metrics).collect()
}
