//! Whether a cluster needs attention, and why: the one answer for `capstan status` and the page.

use common::words::{by_count, plural};
use health::committee::State;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Cluster, LOW_RUNWAY_DAYS};
use crate::committees::{Committee, Member, SLOTS};

/// An operator that takes part in fewer duties, in percent, is named.
const RELIABLE_PERCENT: u64 = 90;

/// Whether somebody has to look at a cluster.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum ClusterCondition {
    /// Its funds and its committee are known, and it has no problem.
    Well,
    /// It has a problem, and `committees.acknowledged` names its committee.
    Acknowledged,
    /// It has a problem.
    NeedsAttention,
    /// It has no known problem, but its funds are not read yet, or its committee is not judged yet.
    #[default]
    #[serde(other)]
    NotKnown,
}

impl Cluster {
    /// Sets `problems` and `condition`. `is_idle` means that the committee is known to have no active
    /// validator.
    pub(super) fn judge(&mut self, is_idle: bool) {
        self.problems = problems(self);
        let committee = self.committee.as_ref();
        let is_judged = is_idle || committee.is_some_and(|one| one.health() != State::Unknown);
        self.condition = match self.problems.is_empty() {
            true if is_judged && self.balance.is_some() => ClusterCondition::Well,
            true => ClusterCondition::NotKnown,
            false if committee.is_some_and(Committee::is_excused) => ClusterCondition::Acknowledged,
            false => ClusterCondition::NeedsAttention,
        };
    }
}

fn problems(cluster: &Cluster) -> Vec<String> {
    if cluster.liquidated {
        return vec!["liquidated".to_owned()];
    }
    let bound = if cluster.is_upper_bound { "at most " } else { "" };
    let runway = cluster.runway_days.filter(|days| *days < LOW_RUNWAY_DAYS);
    let mut found = Vec::from_iter(runway.map(|days| format!("{bound}{} of runway", plural(days, "day"))));
    if let Some(ether) = cluster.unreported_ether().filter(|ether| *ether > 0 && runway.is_some()) {
        found.push(format!("includes {ether} ETH that the oracles have not reported yet"));
    }
    if let Some(days) = cluster.runway_days_at_declared_fees {
        found.push(format!("{bound}{} at declared fees", plural(days, "day")));
    }
    if let Some(problem) = &cluster.stake_problem {
        found.push(format!("cannot read the effective balance, so the runway may be shorter: {problem}"));
    }
    if let Some(problem) = &cluster.problem {
        found.push(format!("cannot read the cluster's funds: {problem}"));
    }
    if cluster.not_included > 0 {
        found.push(format!(
            "submitted duties of {} reach no block",
            plural(cluster.not_included, "validator")
        ));
    }
    if let Some(committee) = &cluster.committee {
        let state = committee.health();
        if state.is_failing() || state == State::NeedsEveryone {
            let remark = if committee.is_excused() { " (acknowledged)" } else { "" };
            found.push(format!("{}{remark}", committee.summary));
        }
        let unreliable = committee.unreliable(RELIABLE_PERCENT);
        found.extend(unreliable.into_iter().map(|member| participation(committee, member)));
    }
    found
}

/// The figure outlasts an outage by its whole period, so it names that, and says if the outage is over.
fn participation(committee: &Committee, member: &Member) -> String {
    let Member { operator, took_part, duties, last_slot, .. } = member;
    let newest = committee.operators.iter().filter_map(|one| one.last_slot).max();
    // In the newest slot the others may just have been quicker.
    let is_heard = last_slot.is_some_and(|slot| Some(slot.saturating_add(1)) >= newest);
    let back = if is_heard && !committee.silent.contains(operator) { " is back: it" } else { "" };
    format!(
        "operator {operator}{back} took part in {took_part} of {duties} {} in the last {SLOTS} slots",
        by_count(*duties, "duty", "duties")
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn funded(state: &str, acknowledged: bool) -> Cluster {
        let absent = Member { operator: 2, duties: 10, took_part: 1, ..Member::default() };
        let committee = Committee {
            state: state.into(),
            summary: format!("it is {state}"),
            acknowledged,
            quorum: 3,
            operators: Vec::from_iter((state == "needs_everyone").then_some(absent))
                .into_iter()
                .chain(vec![Member::default(); 3])
                .collect(),
            ..Committee::default()
        };
        let balance = Some("1".to_owned());
        Cluster { balance, runway_days: Some(30), committee: Some(committee), ..Cluster::default() }
    }

    #[test]
    fn a_cluster_is_well_only_if_its_funds_and_its_committee_are_known_to_be() {
        use ClusterCondition::{Acknowledged, NeedsAttention, NotKnown, Well};
        let well = || funded("working", false);
        for (mut cluster, is_idle, condition, words) in [
            (well(), false, Well, ""),
            (Cluster { committee: None, ..well() }, true, Well, ""),
            (Cluster { committee: None, ..well() }, false, NotKnown, ""),
            (Cluster { balance: None, ..well() }, false, NotKnown, ""),
            (
                Cluster { not_included: 1, ..well() },
                false,
                NeedsAttention,
                "submitted duties of 1 validator reach no block",
            ),
            (funded("unknown", false), false, NotKnown, ""),
            (funded("no_quorum", false), false, NeedsAttention, "it is no_quorum"),
            (funded("never_decides", true), false, Acknowledged, "it is never_decides (acknowledged)"),
            (
                Cluster { runway_days: Some(29), ..funded("needs_everyone", false) },
                false,
                NeedsAttention,
                "29 days of runway; it is needs_everyone; operator 2 took part in 1 of 10 duties in the last 64 slots",
            ),
        ] {
            cluster.judge(is_idle);
            assert_eq!((cluster.condition, cluster.problems.join("; ").as_str()), (condition, words));
        }
    }

    #[test]
    fn an_operator_is_said_to_be_back_only_if_it_is_heard_like_the_others() {
        for (last_slot, silent, is_back) in
            [(100, vec![], true), (99, vec![], true), (95, vec![], false), (100, vec![2], false)]
        {
            let last_slot = Some(last_slot);
            let member = Member { operator: 2, duties: 64, took_part: 41, last_slot, ..Member::default() };
            let mut operators = vec![Member { last_slot: Some(100), ..Member::default() }; 3];
            operators.push(member);
            let committee = Committee { quorum: 3, silent, operators, ..Committee::default() };
            let cluster = Cluster { committee: Some(committee), ..Cluster::default() };
            let who = if is_back { "operator 2 is back: it" } else { "operator 2" };
            assert_eq!(
                problems(&cluster),
                [format!("{who} took part in 41 of 64 duties in the last 64 slots")]
            );
        }
    }

    #[test]
    fn what_will_shorten_a_runway_is_named() {
        let growing = Cluster {
            effective_balance: Some(32),
            expected_effective_balance: Some(2_048),
            runway_days: Some(300),
            ..Cluster::default()
        };
        assert_eq!(problems(&growing), [""; 0]);
        for (cluster, words) in [
            (Cluster { runway_days: Some(0), ..growing.clone() }, "includes 2016 ETH"),
            (
                Cluster { runway_days: Some(9), is_upper_bound: true, ..growing.clone() },
                "at most 9 days of runway",
            ),
            (
                Cluster { runway_days_at_declared_fees: Some(280), ..growing.clone() },
                "280 days at declared fees",
            ),
            (Cluster { stake_problem: Some("syncing".into()), ..growing }, "may be shorter: syncing"),
        ] {
            assert!(problems(&cluster).join("; ").contains(words), "{words}");
        }
    }
}
