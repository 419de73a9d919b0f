//! The committees as metrics.
//!
//! **Bound**: each series names [`MAX_NAMED`] committees or operators at most.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use api_client::Validator;
use common::words::listed;
use health::committee::State;
use prometheus_client::registry::Registry;
use types::status::ValidatorCondition;

use super::Committee;
use crate::clusters::Cluster;
use crate::series::{Labels, by, count, gauge, gauges, signed_gauges};

/// Most rows per metric. Troubled committees come first, then established and large ones.
const MAX_NAMED: usize = 200;

fn committee_labels(committee: &Committee) -> Labels {
    let members: Vec<_> = committee.operators.iter().map(|member| member.operator).collect();
    vec![("committee", committee.committee_id.clone()), ("operators", listed(&members))]
}

/// Registers committee health and operator participation metrics.
pub(crate) fn register(
    registry: &mut Registry,
    all: &[Committee],
    clusters: &[Cluster],
    validators: &[Validator],
) {
    let mut committees: Vec<_> = all.iter().filter(|one| one.health() != State::Idle).collect();
    let established: BTreeSet<_> =
        clusters.iter().filter(|one| !one.is_behind()).map(|one| &one.committee_id).collect();
    committees.sort_by_cached_key(|one| {
        let is_well = matches!(one.health(), State::Working | State::Unknown);
        let is_behind = !established.contains(&one.committee_id);
        (one.is_excused(), is_well, is_behind, Reverse(one.health()), Reverse(one.registered_validators))
    });
    register_states(registry, &committees, validators);

    committees.retain(|one| !one.is_excused());
    let rows = committees.iter().take(MAX_NAMED).filter_map(|one| Some((committee_labels(one), one.spare?)));
    let help =
        "Participating operators of a committee above the quorum; at 0, one more failure stops the committee";
    signed_gauges(registry, "committee_spare_operators", help, rows);
    register_operators(registry, &committees);
}

/// Silent operators of an unacknowledged committee without a quorum.
fn blocking_operators(committee: &Committee) -> impl Iterator<Item = u64> {
    let is_stopped = committee.health() == State::NoQuorum && !committee.is_excused();
    committee.silent.iter().copied().filter(move |_| is_stopped)
}

/// How many committees each operator stops.
fn count_blocked_committees(committees: &[&Committee]) -> BTreeMap<u64, u64> {
    let mut stopped = BTreeMap::<u64, u64>::new();
    for operator in committees.iter().flat_map(|one| blocking_operators(one)) {
        let committees = stopped.entry(operator).or_default();
        *committees = committees.saturating_add(1);
    }
    stopped
}

fn register_states(registry: &mut Registry, committees: &[&Committee], validators: &[Validator]) {
    let state = |state: State, acknowledged: bool| {
        vec![("state", state.name().to_owned()), ("acknowledged", acknowledged.to_string())]
    };
    let stopped = count_blocked_committees(committees);
    let rows = committees.iter().take(MAX_NAMED).map(|one| {
        // This label groups the alerts of one dead operator's committees.
        let stops = |operator: &u64| stopped.get(operator).copied().unwrap_or_default();
        let common =
            blocking_operators(one).filter(|id| stops(id) > 1).min_by_key(|id| (Reverse(stops(id)), *id));
        let common = Vec::from_iter(common.map(|id| ("common_operator", id.to_string())));
        let owner = vec![("owner", one.owners.first().cloned().unwrap_or_default())];
        let labels = [committee_labels(one), common, owner, state(one.health(), one.acknowledged)].concat();
        (labels, u64::from(one.registered_validators))
    });
    let help = "Validators of a committee, with its state, its largest owner, whether it is acknowledged, and a silent operator that stops other committees too";
    gauges(registry, "committee_validators", help, rows);

    let states = State::ALL.into_iter().filter(|one| *one != State::Idle);
    let zeros = states.flat_map(|one| [false, true].map(|acknowledged| (state(one, acknowledged), 0)));
    let rows = zeros.chain(committees.iter().map(|one| (state(one.health(), one.acknowledged), 1)));
    gauges(registry, "committees", "Committees with an active validator, by state and acknowledgement", rows);

    let dead = committees.iter().filter(|one| one.health().is_dead() || one.is_excused());
    let dead: BTreeSet<_> = dead.map(|one| &one.committee_id).collect();
    let stopped = validators
        .iter()
        .filter(|one| one.state == ValidatorCondition::Ready && dead.contains(&one.committee_id));
    let help = "Ready validators whose committee has no quorum, never decides, or is acknowledged as dead";
    gauge(registry, "validators_in_dead_committees", help, count(stopped.count()));
}

fn register_operators(registry: &mut Registry, committees: &[&Committee]) {
    let mut stopped: Vec<_> = count_blocked_committees(committees).into_iter().collect();
    stopped.sort_by_key(|(_, committees)| Reverse(*committees));
    let help = "Committees without a quorum in which an operator is silent, except acknowledged ones";
    gauges(registry, "operator_stops_committees", help, by("operator", stopped.into_iter().take(MAX_NAMED)));

    let mut operators: BTreeMap<u64, (u64, u64)> = BTreeMap::new();
    // If this node hears nobody, the others are not to blame.
    let heard = committees.iter().filter(|one| one.health() != State::NotHeard);
    for member in heard.flat_map(|one| &one.operators).filter(|member| !member.own && member.duties > 0) {
        let (took_part, duties) = operators.entry(member.operator).or_default();
        *took_part = took_part.saturating_add(member.took_part);
        *duties = duties.saturating_add(member.duties);
    }
    let share = |(took_part, duties): (u64, u64)| took_part.saturating_mul(100) / duties.max(1);
    let mut shares: Vec<_> =
        operators.into_iter().map(|(operator, counts)| (share(counts), operator)).collect();
    shares.sort_unstable();
    let rows = shares.into_iter().take(MAX_NAMED).map(|(percent, operator)| (operator, percent));
    let help =
        "An operator's participation in duties shared with this node over the last two epochs, in percent";
    gauges(registry, "operator_participation_percent", help, by("operator", rows));
}

#[cfg(test)]
mod tests {
    use health::committee as judged;

    use super::*;
    use crate::committees::Committees;
    use crate::committees::tests::verdict;

    fn metrics(verdicts: impl IntoIterator<Item = judged::Committee>) -> String {
        let all =
            Committees::default().with_health(&judged::Committees::new(verdicts, false), None).committees;
        let cluster = |one: &Committee| Cluster {
            committee_id: one.committee_id.clone(),
            rank: Some(if one.health().works() { "established" } else { "unproven" }.into()),
            ..Cluster::default()
        };
        let clusters: Vec<_> = all.iter().map(cluster).collect();
        let (mut registry, mut text) = (Registry::default(), String::new());
        register(&mut registry, &all, &clusters, &[]);
        prometheus_client::encoding::text::encode(&mut text, &registry).unwrap();
        text
    }

    #[test]
    fn hundreds_of_dead_committees_do_not_push_an_established_one_out_of_the_metrics() {
        let dead = (0..255).map(|number| verdict(number, State::NoQuorum));
        let text = metrics(dead.chain([verdict(255, State::NeedsEveryone)]));
        assert_eq!((text.matches("0xffff").count(), text.matches("committee=").count()), (2, 2 * MAX_NAMED));
        assert!(text.contains("committees{state=\"no_quorum\",acknowledged=\"false\"} 255"), "{text}");
    }

    #[test]
    fn committees_that_lack_the_same_operator_name_one_and_the_same() {
        let dead = |number| verdict(number, State::NoQuorum);
        let acknowledged = judged::Committee { is_acknowledged: true, ..dead(3) };
        assert!(!metrics([dead(1), acknowledged.clone()]).contains("common_operator="));
        let text = metrics([dead(1), dead(2), acknowledged]);
        let named = (text.matches("common_operator=").count(), text.matches("common_operator=\"5\"").count());
        assert_eq!(named, (2, 2), "{text}");
    }

    #[test]
    fn a_dead_committee_without_a_finished_duty_has_every_series_and_an_acknowledged_one_only_its_state() {
        for is_acknowledged in [false, true] {
            let text = metrics([judged::Committee { is_acknowledged, ..verdict(1, State::NoQuorum) }]);
            assert!(
                text.contains(&format!("abab\",state=\"no_quorum\",acknowledged=\"{is_acknowledged}\"}} 1"))
            );
            for series in ["operators=\"2,3,5,9\"} -1", "operator_stops_committees{operator=\"9\"} 1"] {
                assert_eq!(text.contains(series), !is_acknowledged, "{text}");
            }
        }
    }
}
