//! Checks that a bootnode responds. Queries do not show that: they work through other nodes, and a bootnode
//! may not be in the table.

use std::time::Duration;

use discv5::{Discv5, Enr};
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use tokio::task::JoinSet;
use tokio::time::Instant;
use tracing::{info, warn};

/// Time between checks, and so between warnings.
const PAUSE: Duration = Duration::from_secs(5 * 60);
/// Pings per bootnode: a packet may be lost, or a pong read too late.
const TRIES: usize = 3;

/// Bootnodes' ENRs, status.
pub(super) struct Bootnodes {
    pub records: Vec<Enr>,
    /// Yields whether any responded.
    pub check: JoinSet<bool>,
    next_check: Instant,
    pub are_silent: bool,
}

impl Bootnodes {
    pub(super) fn new(records: Vec<Enr>) -> Self {
        Self { records, check: JoinSet::new(), next_check: Instant::now(), are_silent: false }
    }

    /// Pings all bootnodes in the background, when due.
    pub(super) fn check_if_due(&mut self, discv5: &Discv5) {
        let now = Instant::now();
        if self.records.is_empty() || !self.check.is_empty() || now < self.next_check {
            return;
        }
        self.next_check = now + PAUSE;
        let round = || self.records.iter().map(|enr| discv5.send_ping(enr.clone())).collect();
        let rounds: [FuturesUnordered<_>; TRIES] = std::array::from_fn(|_| round());
        self.check.spawn(async move {
            for mut pings in rounds {
                while let Some(pong) = pings.next().await {
                    if pong.is_ok() {
                        return true;
                    }
                }
            }
            false
        });
    }

    /// Logs the result of a check.
    pub(super) fn on_checked(&mut self, one_answers: bool) {
        if !one_answers {
            warn!(
                "no bootnode is reachable; retrying. If the node has no peers, allow UDP through the firewall, or add the ENR \
                 (`enr:...`) of a running node to p2p.bootnodes"
            );
        } else if self.are_silent {
            info!("a bootnode is reachable again");
        }
        self.are_silent = !one_answers;
    }
}
