//! The gossip topics that this node subscribes to: those of its subnets in the current SSV fork and, around a
//! fork transition, in the other fork too.

use std::collections::BTreeMap;

use network::{CommandError, CommitteeLoad, NetworkHandle, Topic};
use types::rules::ForkWatch;
use types::{Epoch, OperatorId, SsvFork, SubnetId};

use crate::state::directory::RegistrySnapshot;

/// Our gossip subscriptions, described by the SSV forks whose topics we join. They are sent to the network
/// layer whenever this struct changes. It includes the epoch so that this happens every epoch, which
/// refreshes the topics' peer scoring parameters.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct GossipSubscriptions {
    epoch: Epoch,
    /// The current SSV fork, whose domain is announced to peers.
    pub announced: SsvFork,
    /// The forks whose topics are joined, the current one first.
    pub forks: Vec<SsvFork>,
}

impl GossipSubscriptions {
    /// Returns the SSV forks whose gossip topics this node should subscribe to now.
    pub(crate) fn current(forks: &ForkWatch) -> Self {
        let announced = forks.current();
        let others = forks.subscribed().into_iter().filter(|fork| *fork != announced);
        let epoch = forks.rules().epoch_of(forks.slot());
        Self { epoch, announced, forks: std::iter::once(announced).chain(others).collect() }
    }

    /// Subscribes to the gossip topics of our subnets. Also announces the current SSV fork to peers, if it
    /// differs from the one in `before`.
    pub(crate) async fn join_topics(
        &self,
        network: &NetworkHandle,
        before: Option<&Self>,
        directory: &RegistrySnapshot,
    ) -> Result<(), CommandError> {
        let topics = self.topics(directory);
        network.subscribe(topics.keys().copied().collect::<Vec<_>>()).await?;
        network.set_load(topics).await?;
        if before.is_none_or(|before| before.announced != self.announced) {
            network.set_fork(self.announced).await?;
        }
        Ok(())
    }

    /// Returns the topics of our subnets, each with the sizes of the committees that use it.
    pub(crate) fn topics(&self, directory: &RegistrySnapshot) -> BTreeMap<Topic, Vec<CommitteeLoad>> {
        let mut topics = BTreeMap::<_, Vec<_>>::new();
        for fork in &self.forks {
            let subnets = directory.subnets(*fork).into_iter();
            topics.extend(subnets.map(|subnet| (Topic { fork: *fork, subnet }, Vec::new())));
        }
        for committee in directory.committees.values() {
            for fork in &self.forks {
                if let Some(load) = topics.get_mut(&topic(*fork, &committee.members)) {
                    let operators = u32::try_from(committee.members.len()).unwrap_or(u32::MAX);
                    load.push(CommitteeLoad { operators, validators: committee.validators });
                }
            }
        }
        topics
    }
}

/// Returns the gossip topic that the committee of these operators uses in `fork`.
fn topic(fork: SsvFork, members: &[OperatorId]) -> Topic {
    Topic { fork, subnet: SubnetId::of(fork, members) }
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;
    use std::sync::Arc;

    use types::rules::{ForkLifecycle, ForkSchedule, NetworkRules};
    use types::{CommitteeId, Slot};

    use super::*;
    use crate::state::directory::Committee;

    /// The main network, with Boole from this epoch on.
    fn lifecycle(boole: u64, slot: u64) -> ForkLifecycle {
        let mut rules = NetworkRules::builtin("mainnet").unwrap();
        let domain = |fork| rules.forks.domain(fork).unwrap();
        let (alan, next) = (domain(SsvFork::Alan), domain(SsvFork::Boole));
        rules.forks = ForkSchedule::new(alan, Some((next, Epoch(boole)))).unwrap();
        ForkLifecycle::new(Arc::new(rules), Slot(slot))
    }

    /// Committees of ours, each with four operators, and one of others.
    fn directory(ours: u64) -> RegistrySnapshot {
        let mut directory = RegistrySnapshot::default();
        for number in 0..=ours {
            let members: Vec<_> = (1..=4).map(|i| OperatorId(number * 4 + i)).collect();
            let id = CommitteeId::of(&members);
            let keys = Arc::new(qbft::CommitteeKeys::new(Default::default()));
            let committee = Committee { id, members, keys, validators: 7, ours: number < ours };
            directory.committees.insert(id, Arc::new(committee));
        }
        directory
    }

    #[test]
    fn the_topics_of_both_forks_are_heard_around_a_fork() {
        use SsvFork::{Alan, Boole};
        let (mut forks, directory) = (lifecycle(10, 0), directory(1));
        let watch = forks.watch();
        let committee = directory.own_committees().next().unwrap();
        for (slot, announced, heard) in [
            (287, Alan, vec![Alan]),
            (288, Alan, vec![Alan, Boole]),
            (319, Alan, vec![Alan, Boole]),
            (320, Boole, vec![Boole, Alan]),
            (353, Boole, vec![Boole, Alan]),
            (354, Boole, vec![Boole]),
        ] {
            forks.advance(Slot(slot));
            let subscriptions = GossipSubscriptions::current(&watch);
            assert_eq!((subscriptions.announced, &subscriptions.forks), (announced, &heard), "slot {slot}");
            let expected: BTreeMap<_, _> = heard
                .iter()
                .map(|fork| {
                    let load = CommitteeLoad { operators: 4, validators: 7 };
                    (topic(*fork, &committee.members), vec![load])
                })
                .collect();
            let mut topics = subscriptions.topics(&directory);
            topics.values_mut().for_each(|load| load.truncate(1));
            assert_eq!(topics, expected, "slot {slot}");
        }
    }

    #[test]
    fn what_is_heard_is_due_with_each_epoch_and_each_change_of_forks_and_not_in_between() {
        let mut forks = lifecycle(10, 0);
        let watch = forks.watch();
        let mut last = GossipSubscriptions::current(&watch);
        let mut due = Vec::new();
        for slot in 1..390 {
            forks.advance(Slot(slot));
            let now = GossipSubscriptions::current(&watch);
            if now != last {
                due.push(slot);
                last = now;
            }
        }
        let mut expected: Vec<_> = (1..=12).map(|epoch| epoch * 32).collect();
        expected.push(354);
        expected.sort_unstable();
        assert_eq!(due, expected);
    }

    #[test]
    fn a_node_without_validators_is_on_one_subnet_and_hears_its_committees() {
        let forks = lifecycle(10, 320);
        let subscriptions = GossipSubscriptions::current(&forks.watch());
        let mut directory = directory(0);
        assert!(subscriptions.topics(&directory).is_empty(), "not registered");
        directory.operator = Some(OperatorId(1));
        // The worked figure of the hash of operator 1 in Boole, and that of its committee of one in
        // Alan.
        let alone = CommitteeId::of(&[OperatorId(1)]);
        let expected =
            [(SsvFork::Alan, SubnetId::alan(&alone)), (SsvFork::Boole, SubnetId::new(56).unwrap())];
        let topics: Vec<_> = subscriptions.topics(&directory).into_keys().collect();
        assert_eq!(topics, expected.map(|(fork, subnet)| Topic { fork, subnet }));
        // Operator 3's hash is the smallest of the four: with it the committee is heard.
        let committee = directory.committees.values().next().unwrap().id;
        assert!(directory.committees_on_our_subnets(&[SsvFork::Boole]).is_empty());
        directory.operator = Some(OperatorId(3));
        assert_eq!(directory.committees_on_our_subnets(&[SsvFork::Boole]), HashSet::from([committee]));
    }

    #[test]
    fn a_large_operator_leaves_no_topic_out_around_a_fork() {
        let (forks, directory) = (lifecycle(10, 320), directory(2000));
        let topics = GossipSubscriptions::current(&forks.watch()).topics(&directory);
        assert_eq!(topics.len(), 2 * SubnetId::COUNT as usize);
    }
}
