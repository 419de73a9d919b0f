//! Standby group errors, with their remedies.

use health::Reason;
use types::Slot;
use vault::HistoryError;

/// A result whose error is a [`StandbyError`], unless another is named.
pub(crate) type Result<T, E = StandbyError> = std::result::Result<T, E>;

/// etcd's messages for permanent errors, with remedies. Status codes vary between versions.
const PERMANENT_ERRORS: [(&str, &str); 5] = [
    ("database space exceeded", "etcd is full: compact and defragment it, then run `etcdctl alarm disarm`"),
    ("user name is empty", NO_USERS),
    ("will be ignored and not used", NO_USERS),
    ("too many operations", "leave its --max-txn-ops at 128 or more"),
    ("status 404", "check standby.etcd_urls, and that etcd is 3.4 or newer and has enable-grpc-gateway"),
];
const NO_USERS: &str =
    "users and roles are not supported: run `etcdctl auth disable`, and require client certificates";

fn etcd_error_message(answers: &str) -> String {
    match PERMANENT_ERRORS.iter().find(|(words, _)| answers.contains(words)) {
        Some((_, remedy)) => format!("etcd rejected the request ({answers}): {remedy}"),
        None => format!(
            "etcd does not respond ({answers}): check standby.etcd_urls, the certificates, and that a majority of its members are running"
        ),
    }
}

/// Why a machine cannot follow, found or dissolve its group.
#[derive(Debug, thiserror::Error)]
pub enum StandbyError {
    /// No etcd member gave a usable response.
    #[error("{}", etcd_error_message(.0))]
    Etcd(String),
    /// The certificates are not usable.
    #[error("the certificates for etcd cannot be used: {0}")]
    Tls(String),
    /// A value in etcd cannot be parsed.
    #[error("unsupported standby group format in etcd ({0}): upgrade this machine")]
    Layout(#[from] serde_json::Error),
    /// The group does not exist.
    #[error(
        "no standby group for this operator in etcd: check standby.etcd_urls, or stop the node that signed last and run `capstan standby init` there"
    )]
    NoGroup,
    /// etcd is behind this machine's history.
    #[error(
        "the standby group's state in etcd is gone or was rolled back: check standby.etcd_urls. If the group was dissolved or \
         etcd lost data, stop every machine and run `capstan standby dissolve --force` on the machine that should continue"
    )]
    Lost,
    /// The group was founded on an older history than this one.
    #[error(
        "this machine ran outside the standby group and signed at slot {0}: stop all machines in the group, \
         then run `capstan standby dissolve` and `capstan standby init` here"
    )]
    SignedOutside(Slot),
    /// The group already exists.
    #[error("this operator already has a standby group: join it with `capstan run`")]
    Exists,
    /// The signing history may have gaps.
    #[error(
        "this slashing protection database may be incomplete: create the group on the machine that signed last, or run this node without [standby] until it has completed a duty"
    )]
    Incomplete,
    /// Machines are running.
    #[error("machines in the standby group are running ({0}): stop them first")]
    Running(String),
    /// The group changed during the command.
    #[error("the standby group changed during the operation: stop its machines and try again")]
    Changed,
    /// The watermarks could not be raised after a pause.
    #[error(
        "failover is paused until the slashing protection watermarks can be raised to the current slot: {0}"
    )]
    NoFloor(String),
    /// Local history error or mismatch.
    #[error(transparent)]
    History(#[from] HistoryError),
    /// Shutting down.
    #[error("the slashing protection database was not updated: {0}")]
    Interrupted(#[from] tokio::task::JoinError),
}

impl StandbyError {
    /// What it means for the node's health.
    #[must_use]
    pub fn reason(&self) -> Reason {
        let detail = self.to_string();
        if matches!(self, Self::Etcd(_)) {
            Reason::EtcdUnavailable { detail }
        } else {
            Reason::StandbyGroupUnusable { detail }
        }
    }
}
