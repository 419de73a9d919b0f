//! The forks that the beacon nodes have scheduled, held against those that this program knows.
//!
//! A fork changes duties, deadlines and what is signed. A program that does not know it would go on as before and lose every duty, so it is
//! told as soon as a node announces it, and nothing is signed from its first epoch on. The same holds for a fork about which the nodes
//! contradict each other: before it begins this is told, as nodes are upgraded one after the other; afterwards one of them is on a chain that
//! is not ours.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use crate::node::set::NodeSet;
use tokio::sync::watch;
use tokio::time::sleep;
use types::rules::BeaconSpec;
use types::{BeaconFork, Epoch};

use crate::http::clock_offset::unix_micros;
use crate::http::error::NodeName;
use crate::node::Node;
use crate::node::supervise::Supervision;

/// The last fork whose duties this program can do.
pub const LAST_KNOWN_FORK: BeaconFork = BeaconFork::Gloas;

/// How long before a fork the node is not ready, if it cannot follow it.
const NOTICE_SECONDS: u64 = 24 * 60 * 60;
/// Forks that are read of one node's configuration; there have been eight in six years.
const MAX_FORKS: usize = 32;
/// Characters that are kept of a fork's name and version.
const MAX_WORD: usize = 32;

/// One fork in the words of one node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Scheduled {
    pub epoch: Epoch,
    pub version: String,
}

impl fmt::Display for Scheduled {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "epoch {} with version {}", self.epoch, self.version)
    }
}

/// The forks that a node has scheduled, by their lower-case names.
pub type Schedule = BTreeMap<String, Scheduled>;

/// Reads every `*_FORK_EPOCH` of a node's configuration but those that are not scheduled. Beyond [`MAX_FORKS`] the latest are left out.
pub(crate) fn schedule(config: &BTreeMap<String, String>) -> Schedule {
    let mut forks: Vec<_> = config
        .iter()
        .filter_map(|(key, value)| {
            let name = key.strip_suffix("_FORK_EPOCH")?;
            let epoch = value.parse().ok().map(Epoch).filter(|epoch| *epoch != Epoch::FAR_FUTURE)?;
            let version = config.get(&format!("{name}_FORK_VERSION")).map_or("unknown", String::as_str);
            Some((word(name), Scheduled { epoch, version: word(version) }))
        })
        .collect();
    forks.sort_by_key(|(_, fork)| fork.epoch);
    forks.truncate(MAX_FORKS);
    forks.into_iter().collect()
}

fn word(text: &str) -> String {
    text.chars().filter(char::is_ascii_graphic).take(MAX_WORD).collect::<String>().to_ascii_lowercase()
}

/// Why a fork cannot be followed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ForkProblem {
    /// This program does not know it.
    Unknown,
    /// The beacon nodes contradict each other.
    NodesDiffer {
        /// What each of them says.
        said: String,
    },
    /// The beacon nodes have another date or version than when this process started.
    Changed {
        /// What they said then.
        before: String,
        /// What they say now.
        now: String,
    },
}

impl ForkProblem {
    /// The name used in the status and in metrics.
    #[must_use]
    pub const fn name(&self) -> &'static str {
        match self {
            Self::Unknown => "unknown",
            Self::NodesDiffer { .. } => "nodes_differ",
            Self::Changed { .. } => "changed",
        }
    }
}

/// How near a fork is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Distance {
    /// More than a day away.
    Far,
    /// Less than a day away.
    Near,
    /// Begun.
    Begun,
}

/// A fork that this node cannot follow as things are.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ForkNotice {
    /// Its lower-case name.
    pub fork: String,
    /// Its first epoch; the earliest, where the nodes differ.
    pub epoch: Epoch,
    /// When that begins, in Unix seconds.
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

    /// Whether nothing may be signed for an epoch.
    #[must_use]
    pub fn forbids(&self, epoch: Epoch) -> bool {
        epoch >= self.epoch
    }

    /// Whether somebody must act now for the node to go on with its duties: a day before a fork that this process cannot follow, and from its
    /// first epoch on where nodes contradict each other.
    #[must_use]
    pub fn is_urgent(&self) -> bool {
        self.is_urgent_at(unix_micros() / 1_000_000)
    }

    fn is_urgent_at(&self, now: u64) -> bool {
        match self.problem {
            ForkProblem::Unknown | ForkProblem::Changed { .. } => self.distance(now) >= Distance::Near,
            ForkProblem::NodesDiffer { .. } => self.distance(now) == Distance::Begun,
        }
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
                "the beacon chain's fork {fork} begins with epoch {epoch} ({date}), and this version of Capstan does not know it: upgrade \
                 Capstan before, it signs nothing from then on"
            ),
            ForkProblem::NodesDiffer { said } => write!(
                f,
                "the beacon nodes differ about the fork {fork}, which begins with epoch {epoch} ({date}): {said}. Upgrade the one that is \
                 wrong, or take it out of beacon.urls: nothing is signed from then on while they differ"
            ),
            ForkProblem::Changed { before, now } => write!(
                f,
                "the beacon nodes have changed the fork {fork} since this node started: it was {before}, it is {now}. Restart this node \
                 before {date}, it signs nothing from then on"
            ),
        }
    }
}

/// Holds what the nodes say now against each other, against what was said at the start, and against what this program knows.
fn compare(spec: &BeaconSpec, started: &Schedule, nodes: &[(NodeName, Arc<Schedule>)]) -> Vec<ForkNotice> {
    let names: BTreeSet<&String> =
        nodes.iter().flat_map(|(_, forks)| forks.keys()).chain(started.keys()).collect();
    let notice = |fork: &String| {
        let said: Vec<_> = nodes.iter().map(|(node, forks)| (node, forks.get(fork))).collect();
        let earliest = said
            .iter()
            .filter_map(|(_, fork)| *fork)
            .chain(started.get(fork))
            .map(|fork| fork.epoch)
            .min()?;
        let words =
            |fork: Option<&Scheduled>| fork.map_or_else(|| "not scheduled".to_owned(), ToString::to_string);
        let is_known = BeaconFork::from_name(fork).is_some_and(|fork| fork <= LAST_KNOWN_FORK);
        let (_, first) = *said.first()?;
        let problem = if !is_known {
            // One that all nodes have taken back is of no interest any more.
            said.iter().any(|(_, fork)| fork.is_some()).then_some(ForkProblem::Unknown)?
        } else if said.iter().any(|(_, fork)| *fork != first) {
            let said: Vec<_> = said.iter().map(|(node, fork)| format!("{node}: {}", words(*fork))).collect();
            ForkProblem::NodesDiffer { said: said.join("; ") }
        } else if first != started.get(fork) {
            ForkProblem::Changed { before: words(started.get(fork)), now: words(first) }
        } else {
            return None;
        };
        Some(ForkNotice { fork: fork.clone(), epoch: earliest, begins_at: start_of(spec, earliest), problem })
    };
    names.into_iter().filter_map(notice).collect()
}

/// When an epoch begins, in Unix seconds.
const fn start_of(spec: &BeaconSpec, epoch: Epoch) -> u64 {
    let epoch_seconds = spec.preset.slots_per_epoch().saturating_mul(spec.seconds_per_slot);
    spec.genesis.genesis_time.saturating_add(epoch.0.saturating_mul(epoch_seconds))
}

/// The forks that this node cannot follow as things are; none before the chain is known.
pub(crate) fn notices(supervision: &Supervision, nodes: &[Arc<Node>]) -> Vec<ForkNotice> {
    let Some(settled) = supervision.agreement.settled() else { return Vec::new() };
    let told = |node: &Arc<Node>| {
        let health = node.health();
        let forks = health.forks.clone().filter(|_| health.is_usable())?;
        Some((health.is_lost(), (node.name.clone(), forks)))
    };
    let (lost, mut said): (Vec<_>, Vec<_>) = nodes.iter().filter_map(told).partition(|(is_lost, _)| *is_lost);
    // A node that is down may be given a newer version, and is asked anew when it is back. Where all are, their last word counts.
    if said.is_empty() {
        said = lost;
    }
    let said: Vec<_> = said.into_iter().map(|(_, told)| told).collect();
    compare(&settled.spec, &settled.forks, &said)
}

/// Says in the log what changes about forks that cannot be followed, for ever.
pub(crate) async fn watch_forks(supervision: Arc<Supervision>, sets: watch::Receiver<NodeSet>) {
    if supervision.agreement.wait().await.is_err() {
        // The process ends for that reason.
        return;
    }
    let mut said = BTreeMap::new();
    loop {
        let now = unix_micros() / 1_000_000;
        let nodes = Arc::clone(&sets.borrow().nodes);
        let notices = notices(&supervision, &nodes);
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
                tracing::info!(fork, "this program can follow the beacon chain's fork again");
            }
            stays
        });
        sleep(supervision.budgets.probe).await;
    }
}

#[cfg(test)]
mod tests;
