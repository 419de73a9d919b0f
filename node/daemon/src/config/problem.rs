//! What can be wrong with a configuration. Every problem is told with its key, where the value is from, and what belongs there.

use common::redact::{plain, quoted};

use super::keys::Key;

/// One thing that is wrong.
#[derive(Debug, Clone, thiserror::Error)]
pub(super) enum Problem {
    #[error("{} ({source_name}) is no key of the configuration{}", plain(.path), .nearest.map(|key| format!("; did you mean {key}?")).unwrap_or_default())]
    UnknownKey { path: String, source_name: String, nearest: Option<&'static str> },
    #[error("{} is needed: set it in the configuration file, or with {}{}", .0.path, .0.variable(), .0.flag.map(|flag| format!(", --{flag}")).unwrap_or_default())]
    Missing(&'static Key),
    #[error("{key} ({source_name}) {fault}")]
    Value { key: &'static str, source_name: String, fault: Fault },
    #[error(
        "network.name or network.file is needed: a built-in network such as mainnet, or a network file; flag --network"
    )]
    NoNetwork,
    #[error("network.name ({name}) and network.file ({file}) are both set: keep one")]
    TwoNetworks { name: String, file: String },
    #[error("p2p.tcp_port ({tcp}) and api.port ({api}) are both {port}: the API needs a port of its own")]
    OnePort { tcp: String, api: String, port: u16 },
}

impl Problem {
    /// Whether it is that this key has no value.
    pub(super) fn is_lack_of(&self, path: &str) -> bool {
        matches!(self, Self::Missing(key) if key.path == path)
            || matches!(self, Self::NoNetwork) && path == "network.name"
    }
}

/// What is wrong with one value.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(super) enum Fault {
    #[error("must be a single value")]
    NotSingle,
    #[error("must be a list of texts")]
    NotAList,
    #[error("is {}; it can be {}", quoted(.text), .words.join(" or "))]
    Word { text: String, words: &'static [&'static str] },
    #[error("is an empty path")]
    EmptyPath,
    #[error("has a variable in it that nobody has filled in: write its value out")]
    Placeholder,
    #[error("ends with a comment, which was taken for a part of the path: put it on a line of its own")]
    Comment,
    #[error("{}", crate::keys::NO_FILE)]
    KeyItself,
    #[error("is a URL, which does not belong here")]
    MisplacedUrl,
    #[error("is {}; it must be a number from {low} to {high}", quoted(.text))]
    Number { text: String, low: u64, high: u64 },
    #[error("is {}; it must be an IP address such as 127.0.0.1", quoted(.text))]
    Ip { text: String },
    #[error("is {}; {why}", quoted(.text))]
    Address { text: String, why: network::AddressError },
    #[error("must be an IPv6 address")]
    NotIpv6,
    #[error("[{position}] cannot be used: {why}")]
    Peer { position: usize, why: network::AddressError },
    /// The text itself is not repeated: it may hold a password.
    #[error("[{position}] must be an address that begins with {}://", .schemes.join(":// or "))]
    Url { position: usize, schemes: &'static [&'static str] },
    #[error("[{position}] cannot be used: {why}")]
    Source { position: usize, why: &'static str },
    #[error("cannot be used: {0}")]
    Sources(api_client::checkpoints::SourcesError),
    #[error("is no digest: give the 0x and 64 digits that `capstan checkpoint show` prints")]
    Digest,
    #[error("[{position}] is no node record: it must start with enr:")]
    Record { position: usize },
    #[error("[{position}] is no host name: write it as in node.example.org, without scheme or port")]
    Host { position: usize },
    #[error("has {}: {why}", quoted(.text))]
    Entry { text: String, why: String },
    #[error(
        "is set, and so is [observer]: an observer has no operator. Keep one of the two, or run two nodes"
    )]
    NotForObservers,
    #[error("is set, and needs {0}")]
    Needs(&'static str),
    #[error("is set, and so is {other}: {remedy}")]
    Conflict { other: &'static str, remedy: &'static str },
    #[error("has {given} addresses, at most {limit} are used")]
    TooMany { given: usize, limit: usize },
    #[error("is {needed}, and beacon.urls has {nodes} different addresses: so many nodes can never agree")]
    Agreement { needed: usize, nodes: usize },
    #[error("has {given} bytes, at most {limit} fit")]
    TooLong { given: usize, limit: usize },
    #[error("is true: give dkg.tls_cert_file and dkg.tls_key_file too, initiators use HTTPS alone")]
    NoCertificate,
    #[error("is {port}, and so is {other}: {user} need a port of their own")]
    SharedPort { port: u16, other: &'static str, user: &'static str },
    #[error("is the address of no machine: give the one others reach, or leave it out")]
    Unspecified,
    #[error("is no filter: {why}; use a level such as info, or pairs such as info,beacon=debug")]
    Filter { why: String },
    #[error(
        "is {text:?}, and {word:?} is no level: use error, warn, info, debug or trace, or pairs such as info,beacon=debug"
    )]
    Level { text: String, word: String },
}
