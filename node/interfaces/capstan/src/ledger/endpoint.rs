//! A node's API as a command reaches it: address, certificate and token.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::{Path, PathBuf};

use api_client::Client;
use daemon::config::{ApiSection, Layers, load_partial};
use daemon::events::token;
use url::Url;

use crate::exit::usage;

/// The default address of a node's API.
pub(crate) const DEFAULT_API_ADDRESS: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 16_000);

pub(crate) enum Endpoint {
    /// A URL from the command line; never sent a configuration's token.
    Url(Url),
    /// The node of a configuration.
    Local { url: Url, certificate: Option<PathBuf>, token_file: Option<PathBuf> },
}

impl Endpoint {
    pub(crate) fn configured(api: &ApiSection) -> anyhow::Result<Self> {
        Self::local((api.listen, api.port).into(), api.tls_cert_file.clone(), api.token_file.clone())
    }

    /// The node of a command that names none. In a container, the variables may give it a token.
    pub(crate) fn unnamed() -> anyhow::Result<Self> {
        let layers = Layers::of_process(None, Vec::new());
        if layers.has_variable("api.token_file") {
            return Self::configured(&load_partial(&layers)?.config.api);
        }
        Ok(Self::Url(parse_url(&DEFAULT_API_ADDRESS.to_string())?))
    }

    /// The node that listens at this address on this machine.
    pub(crate) fn local(
        mut address: SocketAddr,
        certificate: Option<PathBuf>,
        token_file: Option<PathBuf>,
    ) -> anyhow::Result<Self> {
        if address.ip().is_unspecified() {
            address.set_ip(if address.is_ipv4() {
                Ipv4Addr::LOCALHOST.into()
            } else {
                Ipv6Addr::LOCALHOST.into()
            });
        }
        let scheme = if certificate.is_some() { "https" } else { "http" };
        Ok(Self::Local { url: format!("{scheme}://{address}").parse()?, certificate, token_file })
    }

    /// Builds a client, offline. `given` is `--token-file`'s token.
    pub(crate) fn client(self, given: Option<&str>, max_answer: usize) -> anyhow::Result<Client> {
        const MISSING: &str =
            "API token required: pass --token-file, or the node's --config without --api-url";
        const WRONG: &str =
            "wrong API token: the node expects what api.token_file held at its last start or reload";
        let (client, advice) = match (self, given) {
            (Self::Url(url), Some(token)) => (Client::with_token(url, max_answer, token)?, WRONG.to_owned()),
            // The login may be for a proxy, so add no advice.
            (Self::Url(url), None) if url.password().is_some() => {
                return Ok(Client::of_own_node(url, max_answer)?);
            }
            (Self::Url(url), None) => (Client::of_own_node(url, max_answer)?, MISSING.to_owned()),
            (Self::Local { url, certificate, token_file }, given) => {
                // An unreadable token matters only if the node runs: systemd credentials end with the unit.
                let own = token_file.filter(|_| given.is_none()).map(|file| token(&file));
                let (token, advice) = match &own {
                    Some(Ok(token)) => (Some(token.as_str()), WRONG.to_owned()),
                    Some(Err(error)) => {
                        (None, format!("{error:#}; run this as the node's user, or pass --token-file"))
                    }
                    None => (given, if given.is_some() { WRONG } else { MISSING }.to_owned()),
                };
                (Client::of_local_node(url, max_answer, token, certificate)?, advice)
            }
        };
        Ok(client.if_unauthorized(advice))
    }
}

/// Reads `--api-url`.
pub(crate) fn parse_url(text: &str) -> anyhow::Result<Url> {
    api_client::parse_url(text).map_err(|_| usage("--api-url is not a valid URL (http://HOST:PORT)"))
}

/// Reads a token file. Users may pass the token itself by mistake, so a missing file's name is not printed.
pub(crate) fn read_token_file(file: &Path) -> anyhow::Result<zeroize::Zeroizing<String>> {
    if matches!(file.try_exists(), Ok(false)) && file.extension().is_none() {
        return Err(usage("cannot read the token file: no such file; give its path, not the token"));
    }
    token(file)
}

/// Embeds the token from `file`, if any, in the URL, so that the tokens of several nodes cannot be mixed up.
pub(crate) fn with_token_file(url: Url, file: Option<&Path>) -> anyhow::Result<Url> {
    let Some(file) = file else { return Ok(url) };
    Ok(api_client::with_login(url, &read_token_file(file)?))
}

/// Whether a node responded, but the token or TLS is wrong.
pub(crate) fn is_about_access(error: &anyhow::Error) -> bool {
    error.downcast_ref().is_some_and(api_client::Error::is_about_access)
}
