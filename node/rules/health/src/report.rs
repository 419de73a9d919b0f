//! Combines all reasons: whether the node is ready, and what to list first.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use types::{CommitteeId, OperatorId};

use crate::reasons::overflow_sentence;
use crate::{Code, Fault, Fitness, Reason, Role};

/// Reasons listed per code that strangers can cause without limit. One more entry counts the rest.
const MAX_NAMED: usize = 3;

/// One entry of a report.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Cause {
    /// Its kind.
    pub code: Code,
    /// The text.
    pub sentence: String,
    /// Whether it makes the node unready; otherwise it is a note.
    pub is_obstacle: bool,
    /// The root cause of this entry, which is listed before it in the report. `None` if it is a root cause
    /// itself.
    pub explained_by: Option<Code>,
    /// The text shown under the root cause. `sentence` ends with advice, which misleads if another party has
    /// to act.
    pub consequence: Option<String>,
    /// Its effect on standby elections.
    pub fitness: Fitness,
    /// The operators that it blames.
    pub operators: Vec<OperatorId>,
    /// The affected committee, if any.
    pub committee: Option<CommitteeId>,
}

impl Cause {
    /// Creates a cause that a tool found by its own checks, with its own text. It has no effect on a standby
    /// group.
    #[must_use]
    pub const fn new(code: Code, sentence: String, role: Role) -> Self {
        Self {
            code,
            sentence,
            is_obstacle: code.is_obstacle(role),
            explained_by: None,
            consequence: None,
            fitness: Fitness::Eligible,
            operators: Vec::new(),
            committee: None,
        }
    }
}

/// The health of a node.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Report {
    /// First the root causes of obstacles, then the obstacles that follow from them, then the root causes
    /// among the notes, then all other notes. Within each of these, the most urgent first.
    pub causes: Vec<Cause>,
}

impl Report {
    /// As [`judge`], for causes of which only the code is known.
    #[must_use]
    pub fn of(mut causes: Vec<Cause>) -> Self {
        causes.sort_by_key(|cause| cause.code);
        let roots = roots(&causes, |cause| cause.code, |_, _| Some(0));
        sort_into_report(causes, &roots, |_| None)
    }

    /// Whether there is no obstacle.
    #[must_use]
    pub fn is_ready(&self) -> bool {
        self.obstacles().next().is_none()
    }

    /// Whether the report has a cause with `code`.
    #[must_use]
    pub fn has(&self, code: Code) -> bool {
        self.causes.iter().any(|cause| cause.code == code)
    }

    /// Causes of not being ready.
    pub fn obstacles(&self) -> impl Iterator<Item = &Cause> {
        self.causes.iter().filter(|cause| cause.is_obstacle)
    }

    /// The others.
    pub fn notes(&self) -> impl Iterator<Item = &Cause> {
        self.causes.iter().filter(|cause| !cause.is_obstacle)
    }

    /// Causes sent to the standby group: another machine may be unaffected.
    pub fn unfit(&self) -> impl Iterator<Item = &Cause> {
        self.causes.iter().filter(|cause| cause.fitness > Fitness::Eligible)
    }

    /// Worst fitness.
    #[must_use]
    pub fn fitness(&self) -> Fitness {
        self.causes.iter().map(|cause| cause.fitness).max().unwrap_or_default()
    }
}

/// Sorts reasons into a report. Their order matters only among those of one code, where the most important
/// belong first.
///
/// A reason that another explains is marked, never dropped, and only while that other one holds.
#[must_use]
pub fn judge(mut reasons: Vec<Reason>, role: Role) -> Report {
    reasons.sort_by_key(Reason::code);
    reasons.dedup();
    let roots = roots(&reasons, Reason::code, |cause, effect| cause.explains(effect).then_some(0));
    report(&reasons, &roots, role)
}

/// Builds the report from reasons sorted by code, and their [`roots`].
pub(crate) fn report(reasons: &[Reason], roots: &[usize], role: Role) -> Report {
    let cause = |reason: &Reason| Cause {
        fitness: reason.fitness(),
        operators: reason.operators(),
        committee: reason.committee().map(|committee| committee.id),
        ..Cause::new(reason.code(), String::new(), role)
    };
    // Only a few of possibly hundreds of committees are listed, so format only those.
    sort_into_report(reasons.iter().map(cause).collect(), roots, |place| {
        reasons.get(place).map(Reason::to_string)
    })
}

/// Returns the index of each item's root cause: its own if nothing explains it. `all` is sorted by code.
///
/// `onset(cause, effect)` is when `cause` began, if it explains `effect`. The earliest cause wins.
pub(crate) fn roots<T>(all: &[T], code: fn(&T) -> Code, onset: impl Fn(&T, &T) -> Option<u64>) -> Vec<usize> {
    let mut roots: Vec<usize> = Vec::with_capacity(all.len());
    for kind in all.chunk_by(|one, other| code(one) == code(other)) {
        // Chosen once for a code, since there may be many committees.
        let may_explain = |earlier: &T| kind.first().is_some_and(|first| code(earlier).explains(code(first)));
        let candidates: Vec<(&T, usize)> =
            all.iter().zip(roots.iter().copied()).filter(|(earlier, _)| may_explain(earlier)).collect();
        for one in kind {
            let fitting = candidates.iter().filter_map(|(earlier, root)| Some((onset(earlier, one)?, *root)));
            roots.push(fitting.min_by_key(|(began, _)| *began).map_or(roots.len(), |(_, root)| root));
        }
    }
    roots
}

/// Sorts causes with these [`roots`] into report order. `words` may return the sentence for an index.
fn sort_into_report(causes: Vec<Cause>, roots: &[usize], words: impl Fn(usize) -> Option<String>) -> Report {
    let codes: Vec<Code> = causes.iter().map(|cause| cause.code).collect();
    let of_obstacles: BTreeSet<usize> =
        causes.iter().zip(roots).filter(|(cause, _)| cause.is_obstacle).map(|(_, root)| *root).collect();
    let rank = |(place, (cause, root)): (usize, (Cause, &usize))| {
        let explained_by = codes.get(*root).copied().filter(|_| *root != place);
        (cause.is_obstacle || of_obstacles.contains(&place), place, Cause { explained_by, ..cause })
    };
    let mut ranked: Vec<(bool, usize, Cause)> = causes.into_iter().zip(roots).enumerate().map(rank).collect();
    ranked.sort_by_key(|(leads, _, cause)| {
        (!leads, cause.explained_by.is_some(), Reverse(cause.code.urgency()))
    });

    let (mut totals, mut seen) = (BTreeMap::new(), BTreeMap::new());
    for code in &codes {
        increment(&mut totals, *code);
    }
    let fold = |(_, place, mut cause): (bool, usize, Cause)| {
        let beyond = increment(&mut seen, cause.code).saturating_sub(MAX_NAMED);
        let unnamed = totals.get(&cause.code).map_or(0, |total| total.saturating_sub(MAX_NAMED));
        match overflow_sentence(cause.code, unnamed).filter(|_| beyond > 0) {
            None => {
                cause.sentence = words(place).unwrap_or(cause.sentence);
                Some(cause)
            }
            // The first unlisted cause stands for all. It is a root cause if any of them is.
            Some(sentence) => {
                (beyond == 1).then(|| Cause { sentence, operators: Vec::new(), committee: None, ..cause })
            }
        }
    };
    Report { causes: ranked.into_iter().filter_map(fold).map(with_consequence).collect() }
}

fn with_consequence(cause: Cause) -> Cause {
    let words = |root: Code| {
        let misleads = ![root.fault(), Fault::Nobody].contains(&cause.code.fault());
        if misleads { cause.code.meaning().to_owned() } else { cause.sentence.clone() }
    };
    Cause { consequence: cause.explained_by.map(words), ..cause }
}

/// Increments the count of `code` and returns it.
fn increment(counts: &mut BTreeMap<Code, usize>, code: Code) -> usize {
    let count = counts.entry(code).or_default();
    *count = count.saturating_add(1);
    *count
}
