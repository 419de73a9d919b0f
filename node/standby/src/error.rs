//! What goes wrong in a standby group, with the remedy.

use health::Reason;
use types::Slot;
use vault::HistoryError;

/// A result whose error is a [`StandbyError`], unless another is named.
pub(crate) type Result<T, E = StandbyError> = std::result::Result<T, E>;

/// etcd's words for what does not pass by itself, and the remedy. Its statuses differ between versions.
const REFUSALS: [(&str, &str); 5] = [
    ("database space exceeded", "etcd is full: compact and defragment it, then run `etcdctl alarm disarm`"),
    ("user name is empty", NO_USERS),
    ("will be ignored and not used", NO_USERS),
    ("too many operations", "leave its --max-txn-ops at 128 or more"),
    ("status 404", "check standby.etcd_urls, and that etcd is 3.4 or newer and has enable-grpc-gateway"),
];
const NO_USERS: &str =
    "users and roles are not supported: run `etcdctl auth disable`, and require client certificates";

fn of_etcd(answers: &str) -> String {
    match REFUSALS.iter().find(|(words, _)| answers.contains(words)) {
        Some((_, remedy)) => format!("etcd rejected the request ({answers}): {remedy}"),
        None => format!(
            "etcd does not answer ({answers}): check standby.etcd_urls, the certificates, and that a majority of its members are running"
        ),
    }
}

/// Why a machine cannot follow, found or dissolve its group.
#[derive(Debug, thiserror::Error)]
pub enum StandbyError {
    /// No member of etcd gave an answer that can be used.
    #[error("{}", of_etcd(.0))]
    Etcd(String),
    /// The certificates are not usable.
    #[error("the certificates for etcd cannot be used: {0}")]
    Tls(String),
    /// A value in etcd is not understood.
    #[error("unsupported standby group format in etcd ({0}): upgrade this machine")]
    Layout(#[from] serde_json::Error),
    /// Nobody has founded the group.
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
    /// The group is there already.
    #[error("this operator already has a standby group: join it with `capstan run`")]
    Exists,
    /// The history is no basis for a group.
    #[error(
        "this slashing protection database may be incomplete: create the group on the machine that signed last, or run this node without [standby] until it has completed a duty"
    )]
    Incomplete,
    /// Machines of the group run.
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
    /// The own history failed, or does not fit.
    #[error(transparent)]
    History(#[from] HistoryError),
    /// The node stops.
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
