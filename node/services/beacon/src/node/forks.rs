//! Compares the beacon nodes' scheduled forks with those that this program knows.
//!
//! A fork changes duties, deadlines and what is signed. A program that does not know it would carry on and
//! miss every duty, so it is reported as soon as a beacon node announces it, and nothing is signed from its
//! first epoch on. The same holds for a fork on which the beacon nodes disagree: one of them will be on
//! another chain. A node that merely lacks a fork was not upgraded: it is excluded if enough others have the
//! fork (`decisions/0034-answers-of-several-beacon-nodes.md`).

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use crate::node::set::NodeSet;
use common::time::unix_seconds;
use tokio::sync::watch;
use tokio::time::sleep;
use types::rules::BeaconSpec;
use types::status::ForkProblemKind;
use types::{BeaconFork, Epoch, Slot};

use crate::http::error::NodeName;
use crate::node::Node;
use crate::node::chain::ReportedChain;
use crate::node::supervise::Supervision;

/// The latest fork that this program supports.
pub const LAST_KNOWN_FORK: BeaconFork = BeaconFork::Gloas;

/// How long before an unfollowable fork this node turns unready.
const NOTICE_SECONDS: u64 = 24 * 60 * 60;
/// Maximum forks read from a node's configuration; there have been eight in six years.
const MAX_FORKS: usize = 32;
/// Maximum characters kept of a fork's name or version.
const MAX_WORD: usize = 32;

/// A fork's epoch and version.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ScheduledFork {
    pub epoch: Epoch,
    pub version: String,
}

impl fmt::Display for ScheduledFork {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "epoch {} with version {}", self.epoch, self.version)
    }
}

/// The forks that a node has scheduled, by their lower-case names.
pub type Schedule = BTreeMap<String, ScheduledFork>;

/// Parses every scheduled `*_FORK_EPOCH` of a beacon node's configuration. Beyond [`MAX_FORKS`] the latest
/// are left out.
pub(crate) fn schedule(config: &BTreeMap<String, String>) -> Schedule {
    let mut forks: Vec<_> = config
        .iter()
        .filter_map(|(key, value)| {
            let name = key.strip_suffix("_FORK_EPOCH")?;
            let epoch = value.parse().ok().map(Epoch).filter(|epoch| *epoch != Epoch::FAR_FUTURE)?;
            let version = config.get(&format!("{name}_FORK_VERSION")).map_or("unknown", String::as_str);
            Some((sanitize(name), ScheduledFork { epoch, version: sanitize(version) }))
        })
        .collect();
    forks.sort_by_key(|(_, fork)| fork.epoch);
    forks.truncate(MAX_FORKS);
    forks.into_iter().collect()
}

fn sanitize(text: &str) -> String {
    text.chars().filter(char::is_ascii_graphic).take(MAX_WORD).collect::<String>().to_ascii_lowercase()
}

fn is_known(fork: &str) -> bool {
    BeaconFork::from_name(fork).is_some_and(|fork| fork <= LAST_KNOWN_FORK)
}

/// A known fork that one beacon node has not scheduled.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct MissingFork {
    fork: String,
    epoch: Epoch,
    /// The node is excluded from the epoch before the fork, when the fork's duties are fetched.
    pub is_left_out: bool,
}

impl fmt::Display for MissingFork {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { fork, epoch, is_left_out } = self;
        let is = if *is_left_out { "is" } else { "will be" };
        write!(
            f,
            "not upgraded: it lacks the fork {fork} at epoch {epoch} and {is} excluded. Upgrade it, or remove it from beacon.urls"
        )
    }
}

/// The first known fork of `ours` that is not in `theirs`.
pub(crate) fn missing_fork(ours: &ReportedChain, theirs: &Schedule) -> Option<MissingFork> {
    let lacking = ours.forks.iter().filter(|(fork, _)| !theirs.contains_key(*fork) && is_known(fork));
    let (fork, ScheduledFork { epoch, .. }) = lacking.min_by_key(|(_, scheduled)| scheduled.epoch)?;
    let from = start_of(&ours.spec, Epoch(epoch.0.saturating_sub(1)));
    Some(MissingFork { fork: fork.clone(), epoch: *epoch, is_left_out: unix_seconds() >= from })
}

/// The problem with a fork.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ForkProblem {
    /// This program lacks the fork.
    Unknown,
    /// Some beacon nodes lack the fork and are excluded; the others are used.
    NodeLeftOut {
        /// The excluded nodes.
        nodes: String,
        /// Too few of the other nodes are reachable.
        is_short: bool,
        /// Most beacon nodes lack the fork, so their first block after it stops all duties.
        are_most: bool,
    },
    /// The beacon nodes disagree about the fork, or too few have it.
    NodesDiffer {
        /// What each node reports.
        said: String,
    },
    /// The fork's epoch or version has changed since this process started.
    Changed {
        /// As of startup.
        before: String,
        /// As reported now.
        now: String,
    },
}

impl ForkProblem {
    /// The problem without its details, for the status and metrics.
    #[must_use]
    pub const fn kind(&self) -> ForkProblemKind {
        match self {
            Self::Unknown => ForkProblemKind::Unknown,
            Self::NodeLeftOut { .. } => ForkProblemKind::NodeLeftOut,
            Self::NodesDiffer { .. } => ForkProblemKind::NodesDiffer,
            Self::Changed { .. } => ForkProblemKind::Changed,
        }
    }
}

/// Time to a fork.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Distance {
    /// More than a day away.
    Far,
    /// Less than a day away.
    Near,
    /// Begun.
    Begun,
}

/// A fork that this node cannot currently follow, or not with all beacon nodes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ForkNotice {
    /// Lower-case name.
    pub fork: String,
    /// The fork epoch; the earliest, if beacon nodes differ.
    pub epoch: Epoch,
    /// The fork's start, in Unix seconds.
    pub begins_at: u64,
    /// What is wrong.
    pub problem: ForkProblem,
}

impl ForkNotice {
    /// When the fork begins, as a date.
    #[must_use]
    pub fn date(&self) -> String {
        // The latest year that the format can write.
        const LATEST: u64 = 253_402_300_799;
        httpdate::fmt_http_date(UNIX_EPOCH + Duration::from_secs(self.begins_at.min(LATEST)))
    }

    /// Whether signing is forbidden in `epoch`.
    #[must_use]
    pub fn forbids(&self, epoch: Epoch) -> bool {
        epoch >= self.epoch && !matches!(self.problem, ForkProblem::NodeLeftOut { .. })
    }

    /// Whether the operator must act now to keep duties running: from a day before a fork that this process
    /// cannot follow, that too few reachable beacon nodes have, or that most of them lack.
    #[must_use]
    pub fn is_urgent(&self) -> bool {
        self.is_urgent_at(unix_seconds())
    }

    fn is_urgent_at(&self, now: u64) -> bool {
        self.distance(now) >= Distance::Near
            && !matches!(self.problem, ForkProblem::NodeLeftOut { is_short: false, are_most: false, .. })
    }

    const fn distance(&self, now: u64) -> Distance {
        if now >= self.begins_at {
            Distance::Begun
        } else if now >= self.begins_at.saturating_sub(NOTICE_SECONDS) {
            Distance::Near
        } else {
            Distance::Far
        }
    }
}

impl fmt::Display for ForkNotice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { fork, epoch, problem, .. } = self;
        let date = self.date();
        match problem {
            ForkProblem::Unknown => write!(
                f,
                "the beacon chain's fork {fork} starts at epoch {epoch} ({date}), and this version of Capstan does not support it: \
                 upgrade Capstan before then, or it stops signing at the fork"
            ),
            ForkProblem::NodeLeftOut { nodes, is_short, are_most } => write!(
                f,
                "a beacon node lacks the fork {fork}, which starts at epoch {epoch} ({date}): {nodes}. Upgrade it, or remove it from \
                 beacon.urls: it is excluded from one epoch before the fork, and {}",
                if *is_short {
                    "too few of the others respond (beacon.agreement)"
                } else if *are_most {
                    "since most beacon nodes lack the fork, all duties stop at their first block after the fork"
                } else {
                    "duties continue with the others"
                }
            ),
            ForkProblem::NodesDiffer { said } => write!(
                f,
                "the beacon nodes disagree about the fork {fork}, which starts at epoch {epoch} ({date}): {said}. Upgrade the wrong one, \
                 or remove it from beacon.urls: nothing is signed after the fork while they disagree"
            ),
            ForkProblem::Changed { before, now } => write!(
                f,
                "the beacon nodes have changed the fork {fork} since this node started: it was {before}, it is now {now}. Restart this \
                 node before {date}, or it stops signing then"
            ),
        }
    }
}

/// One node's last report.
#[derive(Debug)]
struct NodeForks {
    name: NodeName,
    forks: Arc<Schedule>,
    head: Option<Slot>,
    is_lost: bool,
}

/// Compares the beacon nodes' fork schedules with each other, with the one at startup, and with the forks
/// that we know.
fn compare(spec: &BeaconSpec, started: &Schedule, nodes: &[NodeForks], agreement: usize) -> Vec<ForkNotice> {
    // Ignore unreachable nodes, which may come back upgraded and are then asked again. If all are down, use
    // their last reports.
    let are_all_lost = nodes.iter().all(|node| node.is_lost);
    let heard: Vec<&NodeForks> = nodes.iter().filter(|node| are_all_lost || !node.is_lost).collect();
    if heard.is_empty() {
        return Vec::new();
    }
    let names: BTreeSet<&String> =
        heard.iter().flat_map(|node| node.forks.keys()).chain(started.keys()).collect();
    let notice = |fork: &String| {
        let before = started.get(fork);
        let dates: Vec<&ScheduledFork> = heard.iter().filter_map(|node| node.forks.get(fork)).collect();
        let earliest = dates.iter().copied().chain(before).map(|fork| fork.epoch).min()?;
        // A fork stays scheduled while the upgraded nodes are down.
        let kept = before.filter(|_| nodes.iter().any(|node| node.forks.get(fork) == before));
        let date = dates.first().copied().or(kept);
        let having: Vec<&NodeForks> = nodes.iter().filter(|node| node.forks.get(fork) == date).collect();
        let others: Vec<&NodeForks> =
            heard.iter().copied().filter(|node| node.forks.get(fork) != date).collect();
        let are_others_outdated = having.len() >= agreement
            && others.iter().all(|node| !node.forks.contains_key(fork))
            && !is_fork_ignored(spec, earliest, &having, &others);
        let problem = if !is_known(fork) {
            // Ignore an unknown fork that no node schedules any more.
            dates.first().map(|_| ForkProblem::Unknown)?
        } else if !others.is_empty() && !are_others_outdated {
            let said = |node: &NodeForks| format!("{}: {}", node.name, describe_fork(node.forks.get(fork)));
            ForkProblem::NodesDiffer { said: nodes.iter().map(said).collect::<Vec<_>>().join("; ") }
        } else if date != before {
            ForkProblem::Changed { before: describe_fork(before), now: describe_fork(date) }
        } else if others.is_empty() {
            return None;
        } else {
            ForkProblem::NodeLeftOut {
                nodes: others.iter().map(|node| node.name.as_str()).collect::<Vec<_>>().join(", "),
                is_short: having.iter().filter(|node| !node.is_lost).count() < agreement,
                are_most: others.len() > having.len(),
            }
        };
        Some(ForkNotice { fork: fork.clone(), epoch: earliest, begins_at: start_of(spec, earliest), problem })
    };
    names.into_iter().filter_map(notice).collect()
}

fn describe_fork(fork: Option<&ScheduledFork>) -> String {
    fork.map_or_else(|| "not scheduled".to_owned(), ToString::to_string)
}

/// Whether the chain seems to continue without a fork: `others` outnumber those `having` it and have a block
/// after its start, or are an epoch past it while those having it have no block in it.
fn is_fork_ignored(spec: &BeaconSpec, epoch: Epoch, having: &[&NodeForks], others: &[&NodeForks]) -> bool {
    let slots = spec.preset.slots_per_epoch();
    let first = Slot(epoch.0.saturating_mul(slots));
    let has_reached = |nodes: &[&NodeForks], slot| nodes.iter().any(|node| node.head >= Some(slot));
    (others.len() > having.len() && has_reached(others, first))
        || (!has_reached(having, first) && has_reached(others, first.saturating_add(slots)))
}

/// When an epoch begins, in Unix seconds.
const fn start_of(spec: &BeaconSpec, epoch: Epoch) -> u64 {
    let epoch_seconds = spec.preset.slots_per_epoch().saturating_mul(spec.seconds_per_slot);
    spec.genesis.genesis_time.saturating_add(epoch.0.saturating_mul(epoch_seconds))
}

/// Lists the forks that this node cannot follow now; none before the chain is known.
pub(crate) fn notices(supervision: &Supervision, set: &NodeSet) -> Vec<ForkNotice> {
    let Some(settled) = supervision.agreement.settled() else { return Vec::new() };
    let told = |node: &Arc<Node>| {
        let health = node.health();
        let forks = health.forks.clone().filter(|_| health.is_usable())?;
        Some(NodeForks { name: node.name.clone(), forks, head: health.head_slot, is_lost: health.is_lost() })
    };
    let said: Vec<_> = set.members.nodes.iter().filter_map(told).collect();
    compare(&settled.spec, &settled.forks, &said, set.members.agreement)
}

/// Background task that logs changes in the forks that cannot be followed.
pub(crate) async fn watch_forks(supervision: Arc<Supervision>, sets: watch::Receiver<NodeSet>) {
    if supervision.agreement.wait(|| false).await.is_err() {
        // This error ends the process.
        return;
    }
    let mut said = BTreeMap::new();
    loop {
        let now = unix_seconds();
        let notices = notices(&supervision, &sets.borrow());
        for notice in &notices {
            let state = (notice.problem.clone(), notice.epoch, notice.distance(now));
            if said.insert(notice.fork.clone(), state.clone()).as_ref() == Some(&state) {
                continue;
            }
            if notice.is_urgent_at(now) {
                tracing::error!(fork = notice.fork, epoch = %notice.epoch, "{notice}");
            } else {
                tracing::warn!(fork = notice.fork, epoch = %notice.epoch, "{notice}");
            }
        }
        said.retain(|fork, _| {
            let stays = notices.iter().any(|notice| notice.fork == *fork);
            if !stays {
                tracing::info!(
                    fork,
                    "fork problem resolved: this node can follow the beacon chain's fork again"
                );
            }
            stays
        });
        sleep(supervision.budgets.probe).await;
    }
}

#[cfg(test)]
mod tests;
