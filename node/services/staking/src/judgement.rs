//! Whether operators run, and whether a committee of them has a quorum: the one judgement of all commands.
//!
//! The chains show only committees, and one of four attests with an operator dead. So an operator passes if
//! any of its committees attests, and a quorum is *proven* only if no set of dead operators that fits all the
//! evidence takes it away. A node that hears the operators' messages tells them apart, and so goes first.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use common::words::{by_count, listed, plural};
use schemars::JsonSchema;
use serde::Serialize;
use types::{OperatorId, Thresholds};

use crate::Error;
use crate::chain::Registry;
use crate::chain::evidence::Evidence;
use crate::chain::nodes::{Activity, Answer, Listener};

/// What is known of one operator.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
pub struct OperatorRecord {
    /// Whether it runs: by the node that hears it, or else by whether its validators attest.
    pub running: Answer,
    /// The reason for that result, for people.
    pub running_because: String,
    /// How many of its committees attest.
    pub committees_attesting: usize,
    /// How many of its committees should attest, and do not.
    pub committees_silent: usize,
    /// What a node has heard of it.
    #[serde(flatten)]
    pub activity: Activity,
}

/// Whether enough operators of a committee run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
#[non_exhaustive]
pub struct Quorum {
    /// The committee.
    pub operators: Vec<OperatorId>,
    /// `yes` if a quorum of them have validators that attest, or are heard by a node.
    pub answer: Answer,
    /// Whether a `yes` holds even if some of them are dead in committees that attest without them.
    pub is_proven: bool,
    /// Those that are silent, or not known to run.
    pub doubtful: Vec<OperatorId>,
    /// The reason, for people.
    pub because: String,
}

impl fmt::Display for Quorum {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "operators {}: {}", listed(&self.operators), self.because)
    }
}

/// What is known of some operators.
#[derive(Debug)]
pub struct Judgement {
    evidence: Evidence,
    /// A node's record of each, or why there is none.
    heard: Result<BTreeMap<OperatorId, Activity>, String>,
}

impl Registry {
    /// Judges these operators. If a client or node fails, they are unknown, with the reason.
    pub async fn judge_operators(&self, ids: impl IntoIterator<Item = OperatorId>) -> Judgement {
        self.judge_with(self.listener.as_ref(), ids.into_iter().collect()).await
    }

    pub(crate) async fn judge_with(&self, node: Option<&Listener>, ids: BTreeSet<OperatorId>) -> Judgement {
        let ids = Vec::from_iter(ids);
        if ids.is_empty() {
            return Judgement { evidence: Evidence::default(), heard: Ok(BTreeMap::new()) };
        }
        let evidence = self.evidence(&ids).await;
        let activities = match node {
            Some(node) => Box::pin(node.activity(self, &ids)).await,
            None => Err("no node or observer given with --api-url".to_owned()),
        };
        Judgement { evidence, heard: activities.map(|all| ids.into_iter().zip(all).collect()) }
    }

    /// Says whether a committee that is to get validators has a quorum.
    pub(crate) fn tell_quorum(&self, quorum: &Quorum) {
        if quorum.answer == Answer::Yes && quorum.doubtful.is_empty() {
            self.out.note(format_args!("{quorum}"));
        } else {
            self.out.warn(quorum);
        }
    }
}

impl Judgement {
    /// Whether a node told what it has heard.
    #[must_use]
    pub const fn has_node(&self) -> bool {
        self.heard.is_ok()
    }

    fn activity(&self, id: OperatorId) -> Activity {
        match &self.heard {
            Ok(all) => all.get(&id).cloned().unwrap_or_else(|| Activity::unknown("the node was not asked")),
            Err(why) => Activity::unknown(why),
        }
    }

    /// The record of one of the operators.
    #[must_use]
    pub fn operator(&self, id: OperatorId) -> OperatorRecord {
        let count =
            |committees: &[Vec<OperatorId>]| committees.iter().filter(|ids| ids.contains(&id)).count();
        let attesting = count(&self.evidence.attesting);
        let silent = count(&self.evidence.silent);
        let activity = self.activity(id);
        let (running, running_because) = if self.evidence.gone.contains(&id) {
            (Answer::No, "removed, or ignored by nodes".to_owned())
        } else if activity.heard != Answer::Unknown {
            (activity.heard, activity.heard_because.clone())
        } else if attesting > 0 {
            let all = plural(attesting + silent, "committee");
            (Answer::Yes, format!("its validators attest in {attesting} of {all}"))
        } else if silent > 0 {
            (Answer::No, "its validators do not attest".to_owned())
        } else {
            (Answer::Unknown, format!("not known to run: {}", self.why_unknown()))
        };
        OperatorRecord {
            running,
            running_because,
            committees_attesting: attesting,
            committees_silent: silent,
            activity,
        }
    }

    /// Why some or all committees could not be judged from the chains.
    pub(crate) const fn failure(&self) -> Option<&Error> {
        self.evidence.failure.as_ref()
    }

    fn why_unknown(&self) -> String {
        match self.failure() {
            None => "no validator that should attest by now".to_owned(),
            Some(Error::NoBeacon) => "no beacon node given with --beacon-url".to_owned(),
            Some(error) => error.to_string(),
        }
    }

    /// Judges a committee of the operators.
    #[must_use]
    pub fn quorum(&self, committee: &[OperatorId]) -> Quorum {
        let mut operators = committee.to_vec();
        operators.sort_unstable();
        let answers: Vec<_> = operators.iter().map(|id| (*id, self.operator(*id).running)).collect();
        let with = |wanted: &[Answer]| -> Vec<_> {
            answers.iter().filter(|(_, answer)| wanted.contains(answer)).map(|(id, _)| *id).collect()
        };
        let silent = with(&[Answer::No]);
        let unknown = with(&[Answer::Unknown]);
        let doubtful = with(&[Answer::No, Answer::Unknown]);
        let spare = may_fail(&operators);
        let is_proven = silent.len() <= spare && self.possible_outages(&operators).is_empty();
        let (answer, verdict) = if silent.len() > spare {
            (Answer::No, "no quorum".to_owned())
        } else if is_proven {
            (Answer::Yes, "a quorum runs".to_owned())
        } else if let Some(stopped) = self.stopped_with(&operators) {
            (
                Answer::No,
                format!("no quorum, as the validators of operators {} do not attest", listed(stopped)),
            )
        } else if doubtful.len() > spare {
            (Answer::Unknown, "not known to have a quorum".to_owned())
        } else {
            (
                Answer::Yes,
                "a quorum attests in other committees, where a dead operator would not show".to_owned(),
            )
        };
        let mut because = vec![verdict];
        if !silent.is_empty() {
            because.push(format!("{} silent", subject(&silent)));
        }
        if !unknown.is_empty() {
            because.push(format!("{} not known to run ({})", subject(&unknown), self.why_unknown()));
        }
        Quorum { operators, answer, is_proven, doubtful, because: because.join("; ") }
    }

    /// The smallest sets of dead operators that would stop `committee`, and that no evidence rules out.
    fn possible_outages(&self, committee: &[OperatorId]) -> Vec<Vec<OperatorId>> {
        // Operators that are heard may still fail to agree, as they do if their own committee is silent.
        let is_silent = self.evidence.silent.iter().any(|ids| ids == committee);
        let may_be_dead = |id: &OperatorId| is_silent || self.activity(*id).heard != Answer::Yes;
        let suspects: Vec<_> = committee.iter().copied().filter(may_be_dead).collect();
        let related: Vec<_> = self.evidence.attesting.iter().filter(|ids| stops(&suspects, ids)).collect();
        let mut outages = subsets(&suspects, may_fail(committee) + 1);
        outages.retain(|dead| !related.iter().any(|attesting| stops(dead, attesting)));
        outages
    }

    /// A silent committee whose every possible outage stops `committee` too. Silence that no outage explains
    /// has another cause, such as shares that do not decrypt.
    fn stopped_with(&self, committee: &[OperatorId]) -> Option<&Vec<OperatorId>> {
        self.evidence.silent.iter().filter(|silent| stops(silent, committee)).find(|silent| {
            let outages = self.possible_outages(silent);
            !outages.is_empty() && outages.iter().all(|dead| stops(dead, committee))
        })
    }
}

fn may_fail(committee: &[OperatorId]) -> usize {
    committee.len().saturating_sub(Thresholds::of_size(committee.len()).quorum_len())
}

/// Whether `committee` has no quorum without the `dead`.
fn stops(dead: &[OperatorId], committee: &[OperatorId]) -> bool {
    dead.iter().filter(|id| committee.contains(id)).count() > may_fail(committee)
}

/// All choices of `size` operators: at most 1,287, of 13.
fn subsets(ids: &[OperatorId], size: usize) -> Vec<Vec<OperatorId>> {
    match ids.split_first() {
        _ if size == 0 => vec![Vec::new()],
        None => Vec::new(),
        Some((first, rest)) => {
            let with_first =
                subsets(rest, size - 1).into_iter().map(|others| [vec![*first], others].concat());
            with_first.chain(subsets(rest, size)).collect()
        }
    }
}

/// `operator 5 is`, `operators 5,6 are`.
fn subject(ids: &[OperatorId]) -> String {
    let noun = by_count(ids.len(), "operator", "operators");
    format!("{noun} {} {}", listed(ids), by_count(ids.len(), "is", "are"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ids(numbers: &[u64]) -> Vec<OperatorId> {
        numbers.iter().copied().map(OperatorId).collect()
    }

    fn judged(attesting: &[&[u64]], silent: &[&[u64]], heard: &[(u64, Answer)]) -> Judgement {
        let all = |committees: &[&[u64]]| committees.iter().map(|one| ids(one)).collect();
        let activity =
            |&(id, heard): &(u64, Answer)| (OperatorId(id), Activity { heard, ..Activity::unknown("") });
        Judgement {
            evidence: Evidence { attesting: all(attesting), silent: all(silent), ..Evidence::default() },
            heard: Ok(heard.iter().map(activity).collect()),
        }
    }

    fn verdict(judgement: &Judgement, committee: &[u64]) -> (Answer, bool) {
        let quorum = judgement.quorum(&ids(committee));
        (quorum.answer, quorum.is_proven)
    }

    #[test]
    fn a_committee_that_attests_proves_its_own_quorum_and_no_other() {
        let judgement = judged(&[&[1, 2, 3, 4]], &[], &[]);
        assert_eq!(verdict(&judgement, &[4, 3, 2, 1]), (Answer::Yes, true));
        assert_eq!(verdict(&judgement, &[1, 2, 3, 5]), (Answer::Yes, false));
        assert_eq!(verdict(&judgement, &[1, 2, 5, 6]), (Answer::Unknown, false));
        assert_eq!(verdict(&judgement, &[1, 2, 3, 4, 5, 6, 7]), (Answer::Unknown, false));
    }

    #[test]
    fn operators_that_attest_in_pairs_prove_a_quorum() {
        let judgement = judged(&[&[1, 2, 3, 7], &[1, 2, 4, 8], &[3, 4, 8, 9]], &[], &[]);
        assert_eq!(verdict(&judgement, &[1, 2, 3, 4]), (Answer::Yes, true));
        // Two of seven may be dead.
        let judgement = judged(&[&[1, 2, 3, 4, 5, 6, 7]], &[], &[]);
        assert_eq!(verdict(&judgement, &[1, 2, 3, 4]), (Answer::Yes, false));
    }

    #[test]
    fn dead_operators_that_hide_in_working_committees_are_given_away_by_a_silent_one() {
        let judgement = judged(&[&[1, 2, 3, 5], &[1, 2, 4, 6]], &[&[1, 2, 5, 6]], &[]);
        assert_eq!(judgement.operator(OperatorId(5)).running, Answer::Yes);
        assert_eq!(verdict(&judgement, &[1, 2, 5, 6]), (Answer::No, false));
        assert_eq!(verdict(&judgement, &[3, 4, 5, 6]), (Answer::No, false));
        assert_eq!(verdict(&judgement, &[1, 2, 3, 4]).0, Answer::Yes);
    }

    #[test]
    fn silence_is_not_held_against_operators_that_others_can_explain() {
        let judgement = judged(&[&[1, 5, 6, 7], &[2, 8, 9, 10]], &[&[1, 2, 11, 12]], &[]);
        assert_eq!(verdict(&judgement, &[1, 2, 5, 8]).0, Answer::Yes);
        assert_eq!(verdict(&judgement, &[1, 5, 11, 12]).0, Answer::No);
    }

    #[test]
    fn a_node_tells_the_operators_of_a_committee_apart() {
        let judgement = judged(&[&[1, 2, 3, 4]], &[], &[(1, Answer::No)]);
        assert_eq!(judgement.operator(OperatorId(1)).running, Answer::No);
        assert_eq!(verdict(&judgement, &[1, 2, 3, 4]), (Answer::Yes, true));
        assert_eq!(verdict(&judgement, &[1, 2, 3, 5]), (Answer::Unknown, false));
        let judgement = judged(&[], &[&[1, 2, 8, 9]], &[1, 2, 3].map(|id| (id, Answer::Yes)));
        assert_eq!(verdict(&judgement, &[1, 2, 3, 5]), (Answer::Yes, true));
        let judgement = judged(&[&[1, 2, 3, 4]], &[], &[(1, Answer::No), (2, Answer::No)]);
        assert_eq!(verdict(&judgement, &[1, 2, 3, 4]), (Answer::No, false));
    }

    #[test]
    fn a_silent_committee_has_no_quorum_though_all_of_it_is_heard() {
        let judgement = judged(&[], &[&[1, 2, 3, 4]], &[1, 2, 3, 4].map(|id| (id, Answer::Yes)));
        assert_eq!(verdict(&judgement, &[1, 2, 3, 4]), (Answer::No, false));
    }
}
