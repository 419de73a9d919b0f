//! Configuration errors. Each is reported with its key, the source of the value, and what was expected.

use common::redact::{plain, quoted};
use url::{ParseError, Url};

use super::keys::{KEYS, Key};
use super::spelling;

/// A configuration error.
#[derive(Debug, Clone, thiserror::Error)]
pub(super) enum Problem {
    #[error("{} ({source_name}) is not a known setting{}", plain(.path), .advice.as_ref().map(|advice| format!("; {advice}")).unwrap_or_default())]
    UnknownKey { path: String, source_name: String, advice: Option<String> },
    #[error("{} is required: set it in the config file, or with {}", .0.path, .0.variable())]
    Missing(&'static Key),
    #[error("{key} ({source_name}) {fault}")]
    Value { key: &'static str, source_name: String, fault: Fault },
    #[error(
        "network.name or network.file is required: set a built-in network such as mainnet, or a network file, in the config file or with CAPSTAN__NETWORK__NAME"
    )]
    NoNetwork,
    #[error("network.name ({name}) and network.file ({file}) are both set: keep one")]
    TwoNetworks { name: String, file: String },
    #[error("p2p.tcp_port ({tcp}) and api.port ({api}) are both {port}: the API needs a separate port")]
    OnePort { tcp: String, api: String, port: u16 },
}

impl Problem {
    /// Whether the key `path` is missing.
    pub(super) fn is_missing(&self, path: &str) -> bool {
        matches!(self, Self::Missing(key) if key.path == path)
            || matches!(self, Self::NoNetwork) && path == "network.name"
    }
}

/// What is wrong with one value.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(super) enum Fault {
    #[error("must be a single value")]
    NotSingle,
    #[error("was read as a number: put it in quotes")]
    Unquoted,
    #[error("must be a list of strings")]
    NotAList,
    #[error("is {}; expected {}", quoted(.text), .words.join(" or "))]
    Word { text: String, words: &'static [&'static str] },
    #[error("is an empty path")]
    EmptyPath,
    #[error("contains an unexpanded variable: replace it with its value")]
    Placeholder,
    #[error("ends with a comment, which was read as part of the path: move the comment to a separate line")]
    Comment,
    #[error("has a quote, a stray space or an invisible character: type the path again")]
    Stray,
    #[error("{}", crate::keys::NO_FILE)]
    KeyItself,
    #[error("{0}")]
    Mistake(&'static str),
    #[error("[{position}] {why}")]
    MistakeAt { position: usize, why: &'static str },
    #[error("must not be a URL")]
    MisplacedUrl,
    #[error("is {}; it must be a number from {low} to {high}", quoted(.text))]
    Number { text: String, low: u64, high: u64 },
    #[error("is {}; it must be an IP address such as 127.0.0.1{hint}", quoted(.text))]
    Ip { text: String, hint: String },
    #[error("is {}; {why}", quoted(.text))]
    Address { text: String, why: network::AddressError },
    #[error("must be an IPv6 address")]
    NotIpv6,
    #[error("[{position}] cannot be used: {why}")]
    Peer { position: usize, why: network::AddressError },
    /// The URL is not quoted: it may hold a password.
    #[error("[{position}] must be a URL that starts with {}://{hint}", .schemes.join(":// or "))]
    Url { position: usize, schemes: &'static [&'static str], hint: &'static str },
    #[error("cannot be used: {0}")]
    Urls(&'static str),
    #[error("[{position}] cannot be used: {why}")]
    Source { position: usize, why: &'static str },
    #[error("[{position}] cannot be used: {why}")]
    Table { position: usize, why: String },
    #[error("cannot be used: {0}")]
    Sources(api_client::checkpoints::SourcesError),
    #[error("is not a digest: give the 0x and 64 hex digits that `capstan checkpoint show` prints")]
    Digest,
    #[error("[{position}] is not an ENR: it must start with enr:{hint}")]
    Record { position: usize, hint: &'static str },
    #[error(
        "[{position}] is not a host name: expected a name such as node.example.org, without scheme or port"
    )]
    Host { position: usize },
    #[error("has {}: {why}", quoted(.text))]
    Entry { text: String, why: String },
    #[error("conflicts with [observer]: an observer has no operator. Remove one of them, or run two nodes")]
    NotForObservers,
    #[error("requires {0}")]
    Needs(&'static str),
    #[error("conflicts with {other}: {remedy}")]
    Conflict { other: &'static str, remedy: &'static str },
    #[error("has {given} URLs, at most {limit} are allowed")]
    TooMany { given: usize, limit: usize },
    #[error("is {needed}, but beacon.urls has only {nodes} distinct URLs: lower it, or add beacon nodes")]
    Agreement { needed: usize, nodes: usize },
    #[error("is {given} bytes long, the limit is {limit}")]
    TooLong { given: usize, limit: usize },
    #[error("is true: also set dkg.tls_cert_file and dkg.tls_key_file, because initiators only use HTTPS")]
    NoCertificate,
    #[error("uses the same port ({port}) as {other}: {user} need a separate port")]
    SharedPort { port: u16, other: &'static str, user: &'static str },
    #[error("is not a reachable address: set the address that peers can reach, or leave it unset")]
    Unspecified,
    #[error("is not a valid log filter: {why}; use a level such as info, or pairs such as info,beacon=debug")]
    Filter { why: String },
    #[error(
        "is {text:?}, and {word:?} is not a log level: use error, warn, info, debug or trace, or pairs such as info,beacon=debug"
    )]
    Level { text: String, word: String },
}

/// A hint at what is wrong with a URL, other than its scheme. It never quotes the URL.
pub(super) fn url_hint(text: &str) -> &'static str {
    let place = text.rsplit('@').next().and_then(|rest| rest.rsplit("://").next()).unwrap_or_default();
    match Url::parse(text) {
        _ if spelling::has_placeholder(place) => "; it has an unexpanded variable: replace it with its value",
        _ if text.contains(spelling::is_stray) => "; it has a quote or an invisible character: type it again",
        _ if text.ends_with(".ipc") => "; IPC is not supported: use the client's HTTP port",
        _ if place.matches(':').count() > 1 && !place.contains('[') => {
            "; an IPv6 address needs brackets, as in http://[::1]:5052"
        }
        Err(ParseError::InvalidPort) => {
            "; its port is not a number up to 65535, or its password has one of , ; / ? # \\ or a space: percent-encode that"
        }
        Err(ParseError::EmptyHost) => "; its host is missing",
        Ok(_) if text.contains("://") => "",
        Ok(_) | Err(ParseError::RelativeUrlWithoutBase) => {
            "; within one URL, percent-encode , ; and spaces, and in its password also / ? # and \\"
        }
        Err(_) => "; its host is neither a name nor an IP address",
    }
}

/// A hint for a peer address that is not an ENR.
pub(super) fn record_hint(text: &str) -> &'static str {
    if text.starts_with('/') {
        " (a multiaddress belongs in p2p.trusted_peers)"
    } else if text.starts_with("enode:") {
        " (an enode is a peer of execution clients, not of SSV)"
    } else {
        ""
    }
}

/// A hint for a listen address that includes a port, as in Go.
pub(super) fn port_hint(listen: &Key, text: &str) -> String {
    let is_its_port = |key: &&Key| {
        key.path.ends_with("port") && key.path.split('.').next() == listen.path.split('.').next()
    };
    let has_port = text.trim().rsplit(':').next().is_some_and(|port| port.parse::<u16>().is_ok());
    let port = KEYS.iter().find(is_its_port).filter(|_| has_port);
    port.map(|key| format!(", or 0.0.0.0 for all; the port belongs in {}", key.path)).unwrap_or_default()
}
