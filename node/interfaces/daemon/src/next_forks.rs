//! Finds the next fork of Ethereum and of SSV, and what this node lacks for them.

use api::{Lack, LackCode, NextFork, NextForks};
use beacon::{ForkNotice, ForkProblem, RelayState};
use common::time::iso8601;
use types::rules::{BeaconSpec, Glamsterdam};
use types::{BeaconFork, Epoch, NetworkRules};

use crate::expected_fork::UnscheduledFork;

/// What the running node and `doctor` know about the forks.
pub struct ForkFacts<'a> {
    /// The network as it is configured.
    pub network: &'a NetworkRules,
    /// Its date of Glamsterdam, before the beacon nodes' replaces it.
    pub configured: Glamsterdam,
    /// The beacon chain, as of the start.
    pub chain: &'a BeaconSpec,
    /// The forks that cannot be followed as things are.
    pub notices: &'a [ForkNotice],
    /// The beacon nodes' relays, if the settings want builders and list none.
    pub unlisted_relays: &'a [RelayState],
    /// Why the remote signer cannot sign the duties of Gloas.
    pub signer_warning: Option<String>,
}

impl ForkFacts<'_> {
    /// The first forks that begin after `now`, in Unix seconds.
    #[must_use]
    pub fn next(&self, now: u64) -> NextForks {
        let first = |all: Vec<NextFork>| {
            all.into_iter().filter(|fork| fork.begins_at > now).min_by_key(|fork| fork.epoch)
        };
        NextForks { ethereum: first(self.of_ethereum()), ssv: first(self.of_ssv()) }
    }

    /// The beacon nodes' present dates come before those of the start.
    fn of_ethereum(&self) -> Vec<NextFork> {
        let noticed = self.notices.iter().map(|notice| (notice.fork.as_str(), notice.epoch));
        let known = BeaconFork::ALL
            .into_iter()
            .filter_map(|fork| Some((fork.name(), self.chain.forks.epoch_of(fork)?)));
        let expected =
            self.unscheduled().and(self.configured.epoch()).map(|epoch| (BeaconFork::Gloas.name(), epoch));
        let is_unnoticed = |(name, _): &(&str, Epoch)| self.notices.iter().all(|notice| notice.fork != *name);
        let all = noticed.chain(known.chain(expected).filter(is_unnoticed));
        all.map(|(name, epoch)| NextFork { lacking: self.lacks_for(name), ..self.fork(name, epoch) })
            .collect()
    }

    fn of_ssv(&self) -> Vec<NextFork> {
        let glamsterdam = match self.configured {
            Glamsterdam::WithGloas(_) => {
                let gloas = self.of_ethereum().into_iter().find(|fork| fork.name == BeaconFork::Gloas.name());
                gloas.map(|fork| Epoch(fork.epoch))
            }
            fixed @ (Glamsterdam::Never | Glamsterdam::At(_)) => fixed.epoch(),
        };
        let rows = self.network.forks.rows().iter().filter(|row| row.epoch != Epoch::FAR_FUTURE);
        let all = glamsterdam.map(|epoch| ("glamsterdam", epoch)).into_iter();
        all.chain(rows.map(|row| (row.fork.name(), row.epoch)))
            .map(|(name, epoch)| self.fork(name, epoch))
            .collect()
    }

    fn fork(&self, name: &str, epoch: Epoch) -> NextFork {
        let since_genesis = self.network.first_slot(epoch).get().saturating_mul(self.chain.seconds_per_slot);
        let begins_at = self.chain.genesis.genesis_time.saturating_add(since_genesis);
        let date = iso8601(begins_at.saturating_mul(1_000)).replace(".000", "");
        NextFork { name: name.to_owned(), epoch: epoch.get(), begins_at, date, lacking: Vec::new() }
    }

    fn unscheduled(&self) -> Option<UnscheduledFork> {
        UnscheduledFork::of(self.configured, self.chain)
    }

    fn lacks_for(&self, name: &str) -> Vec<Lack> {
        let mut all: Vec<_> = self.notices.iter().filter(|notice| notice.fork == name).map(lack_of).collect();
        if BeaconFork::from_name(name) == Some(BeaconFork::Gloas) {
            let unscheduled = self.unscheduled().filter(|_| all.is_empty());
            all.extend(
                unscheduled.map(|fork| Lack { code: LackCode::BeaconNodes, sentence: fork.to_string() }),
            );
            all.extend(self.builders());
            all.extend(self.signer_warning.clone().map(|sentence| Lack { code: LackCode::Signer, sentence }));
        }
        all
    }

    /// Most beacon nodes show a relay only to real registrations, so one that may be there counts too.
    fn builders(&self) -> Option<Lack> {
        let sentence = if self.unlisted_relays.contains(&RelayState::Working) {
            "proposals.builders is empty, so blocks lose the bids of the beacon nodes' relay: list your relays (MEV.md)"
        } else if self.unlisted_relays.iter().any(|relay| *relay != RelayState::None) {
            "proposals.builders is empty: if a beacon node has a relay, list your relays, or blocks lose their bids (MEV.md)"
        } else {
            return None;
        };
        Some(Lack { code: LackCode::Builders, sentence: sentence.to_owned() })
    }
}

fn lack_of(notice: &ForkNotice) -> Lack {
    let code = match notice.problem {
        ForkProblem::Unknown => LackCode::Upgrade,
        ForkProblem::Changed { .. } => LackCode::Restart,
        ForkProblem::NodeLeftOut { .. } | ForkProblem::NodesDiffer { .. } => LackCode::BeaconNodes,
    };
    Lack { code, sentence: notice.to_string() }
}

#[cfg(test)]
mod tests {
    use test_support::rules::{chain_rules, mainnet};
    use types::{ChainRules, Root};

    use super::*;

    const GENESIS: u64 = 1_606_824_023;
    const FORK: u64 = 1_800_974_423;
    const NOW: u64 = FORK - 18 * 86_400;
    const EXPECTED: Glamsterdam = Glamsterdam::WithGloas(Epoch(505_600));

    fn chain(gloas: Option<u64>) -> ChainRules {
        let epochs: Vec<_> = (1..=6).chain(gloas).collect();
        chain_rules(mainnet(), GENESIS, Root::ZERO, &epochs, &[])
    }

    fn facts(chain: &ChainRules) -> ForkFacts<'_> {
        ForkFacts {
            network: &chain.network,
            configured: EXPECTED,
            chain: &chain.beacon,
            notices: &[],
            unlisted_relays: &[],
            signer_warning: None,
        }
    }

    fn codes(facts: &ForkFacts<'_>) -> Vec<LackCode> {
        facts.next(NOW).ethereum.unwrap().lacking.iter().map(|lack| lack.code).collect()
    }

    #[test]
    fn both_forks_are_named_until_they_begin() {
        let chain = chain(Some(505_600));
        let lines = |now| facts(&chain).next(now).describe(now).map(|(line, lacking)| (line, lacking.len()));
        let date = "at epoch 505600 (2027-01-26T14:40:23Z)";
        let ahead =
            [format!("Ethereum: Gloas in 18 days, {date}"), format!("SSV: Glamsterdam in 18 days, {date}")];
        assert_eq!(lines(NOW), ahead.map(|line| (line, 0)));
        assert!(lines(FORK - 1)[0].0.contains("in 1 minute,"));
        assert_eq!(
            lines(FORK).map(|(line, _)| line),
            ["Ethereum: none is scheduled", "SSV: none is scheduled"]
        );
    }

    #[test]
    fn beacon_nodes_relays_and_the_signer_are_named_as_lacking() {
        assert_eq!(codes(&facts(&chain(None))), [LackCode::BeaconNodes]);
        let chain = chain(Some(505_600));
        assert_eq!(codes(&ForkFacts { unlisted_relays: &[RelayState::None], ..facts(&chain) }), []);
        let signer_warning = Some("upgrade it".to_owned());
        let lacking = ForkFacts { unlisted_relays: &[RelayState::Unknown], signer_warning, ..facts(&chain) };
        assert_eq!(codes(&lacking), [LackCode::Builders, LackCode::Signer]);
    }

    #[test]
    fn a_fork_that_is_unknown_or_has_moved_has_the_date_of_the_beacon_nodes() {
        let notice = |fork: &str, problem| {
            [ForkNotice { fork: fork.into(), epoch: Epoch(505_500), begins_at: 0, problem }]
        };
        let chain = chain(Some(505_600));
        let moved = notice("gloas", ForkProblem::Changed { before: String::new(), now: String::new() });
        let moved = ForkFacts { notices: &moved, ..facts(&chain) };
        assert_eq!((codes(&moved), moved.next(NOW).ssv.unwrap().epoch), (vec![LackCode::Restart], 505_500));
        let unknown = notice("heze", ForkProblem::Unknown);
        let unknown = ForkFacts { notices: &unknown, ..facts(&chain) };
        assert_eq!(
            (codes(&unknown), unknown.next(NOW).ethereum.unwrap().name),
            (vec![LackCode::Upgrade], "heze".into())
        );
    }
}
