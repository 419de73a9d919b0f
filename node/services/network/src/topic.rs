//! Topics: one per subnet and fork, known by name on the wire.
//!
//! Alan `ssv.v2.<subnet>` on every network, Boole `/ssv/<network>/boole/<subnet>`. The names come from the
//! rules; this module keeps the map in both directions.

use std::collections::HashMap;

pub use types::Topic;
use types::{SsvFork, SubnetId};

use crate::gossip::FastMap;
use crate::subnets;

/// Every topic of the network with its wire name, for all forks that its rules know.
#[derive(Debug, Clone)]
pub(crate) struct TopicNames {
    by_topic: HashMap<Topic, String>,
    by_name: FastMap<Vec<u8>, Topic>,
}

impl TopicNames {
    /// Builds the map with `name(fork, subnet)`.
    pub(crate) fn new(forks: &[SsvFork], name: impl Fn(SsvFork, SubnetId) -> String) -> Self {
        let mut names = Self { by_topic: HashMap::new(), by_name: FastMap::default() };
        for fork in forks {
            for subnet in subnets::all() {
                let topic = Topic { fork: *fork, subnet };
                let wire = name(*fork, subnet);
                names.by_name.insert(wire.clone().into_bytes(), topic);
                names.by_topic.insert(topic, wire);
            }
        }
        names
    }

    /// A topic's wire name, if it has one.
    pub(crate) fn wire(&self, topic: Topic) -> Option<&str> {
        self.by_topic.get(&topic).map(String::as_str)
    }

    /// A topic's wire name; empty if it is unknown.
    pub(crate) fn name(&self, topic: Topic) -> &str {
        self.wire(topic).unwrap_or_default()
    }

    pub(crate) fn topic(&self, name: &[u8]) -> Option<Topic> {
        self.by_name.get(name).copied()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_topic_and_its_name_find_each_other() {
        let names = TopicNames::new(&SsvFork::ALL, |fork, subnet| match fork {
            SsvFork::Alan => format!("ssv.v2.{subnet}"),
            SsvFork::Boole => format!("/ssv/local/boole/{subnet}"),
        });
        let topic = Topic { fork: SsvFork::Alan, subnet: SubnetId::new(114).unwrap() };
        assert_eq!(names.name(topic), "ssv.v2.114");
        assert_eq!(names.topic(b"ssv.v2.114"), Some(topic));
        assert_eq!(names.topic(b"ssv.v2.128"), None);
        assert_eq!(names.topic(b"ssv.v2.014"), None);
        assert_eq!(names.by_name.len(), 256);
    }
}
