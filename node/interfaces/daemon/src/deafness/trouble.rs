//! The kinds of subnet problem, each with its code and its message.

use std::collections::BTreeSet;
use std::fmt;

use api::SubnetProblem;
use common::words::plural;
use health::Reason;
use network::{Topic, TopicPeers};
use types::{OperatorId, Slot};

/// Operators named per message: the largest committee's other members.
const MAX_NAMED: usize = 12;

/// A subnet with a problem.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Trouble {
    pub topic: Topic,
    pub peers: TopicPeers,
    pub since: Slot,
    pub problem: Problem,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Problem {
    /// No messages arrive, and operators being down does not explain it.
    Deaf(Evidence),
    /// No messages; these operators may all be down.
    Silent(BTreeSet<OperatorId>),
    NoMesh,
}

/// Evidence that messages are sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Evidence {
    /// A committee member once heard here is still heard elsewhere.
    FellowElsewhere,
    /// This many committees of other operators were silent for a whole epoch too.
    OtherCommittees(usize),
}

impl Trouble {
    pub(super) const fn code(&self) -> SubnetProblem {
        match self.problem {
            Problem::Deaf(_) => SubnetProblem::Deaf,
            Problem::Silent(_) => SubnetProblem::Silent,
            Problem::NoMesh => SubnetProblem::NoMesh,
        }
    }

    pub(super) fn reason(&self) -> Reason {
        let detail = self.to_string();
        match &self.problem {
            Problem::Deaf(_) => Reason::SubnetDeaf { detail },
            Problem::Silent(fellows) => {
                Reason::SubnetSilent { detail, operators: fellows.iter().copied().collect() }
            }
            Problem::NoMesh => Reason::SubnetNoMesh { detail },
        }
    }

    pub(super) fn status(&self) -> api::TroubledSubnet {
        api::TroubledSubnet {
            subnet: self.topic.subnet.get(),
            problem: self.code(),
            since_slot: self.since.get(),
            peers: self.peers.serving,
            mesh: self.peers.meshed,
            detail: self.to_string(),
        }
    }
}

impl fmt::Display for Trouble {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (subnet, since, peers) = (self.topic.subnet, self.since, plural(self.peers.serving, "peer"));
        let unheard =
            format!("no messages since slot {since} from {peers} ({} in the mesh)", self.peers.meshed);
        match &self.problem {
            Problem::Deaf(evidence) => {
                let evidence = match evidence {
                    Evidence::FellowElsewhere => "its operators are heard on other subnets".to_owned(),
                    Evidence::OtherCommittees(count) => {
                        format!(
                            "the registry has {} of other operators there",
                            plural(*count, "active committee")
                        )
                    }
                };
                write!(
                    f,
                    "probably deaf on subnet {subnet}: {unheard}, though {evidence}; the node is searching for other peers. If it \
                     lasts, add your committee's operators to p2p.trusted_peers"
                )
            }
            Problem::Silent(fellows) => {
                let named: Vec<_> = fellows.iter().take(MAX_NAMED).map(ToString::to_string).collect();
                let rest = if fellows.len() > MAX_NAMED { ", ..." } else { "" };
                write!(
                    f,
                    "silence on subnet {subnet}: {unheard}; either operators {}{rest} do not serve their committee, or no peer forwards \
                     their messages. The node is searching for other peers; ask those operators",
                    named.join(", ")
                )
            }
            Problem::NoMesh => write!(
                f,
                "no mesh on subnet {subnet}: since slot {since} with {peers}, so messages come late; the node is searching for other peers. \
                 If it lasts, check the scores in /v1/peers"
            ),
        }
    }
}
