//! Converts the states of the registry, beacon nodes, forks and validators to reasons: their crates do not
//! use [`health`].

use beacon::{ForkNotice, ForkProblem, Note, Trouble};
use common::time::unix_seconds;
use health::Reason;
use operator::{AssignedValidator, ConditionCause, UnusableShare, ValidatorCondition};
use registry::Problem;

/// Validators that are named in one note.
const MAX_NAMED: usize = 3;

/// What is known of our operator on the contract.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Registration {
    /// It is registered.
    Registered,
    /// It was registered once.
    Removed,
    /// No registration seen.
    Unseen,
}

/// Reasons that need the chain: registry, registration and duties.
pub(crate) fn duty_reasons(
    problem: Option<&Problem>,
    registration: Registration,
    conductor: Option<&operator::Status>,
    peers: usize,
) -> Vec<Reason> {
    // Once duties run, the registry's age decides whether a lack of blocks matters.
    let problem =
        problem.filter(|problem| conductor.is_none() || !matches!(problem, Problem::HeadStale { .. }));
    let conducted = conductor.map(|conductor| conductor.readiness_problems(peers));
    match (problem, registration) {
        // Until the contract is synced to the head, a missing registration means nothing.
        (Some(problem), _) => [vec![registry_reason(problem)], conducted.unwrap_or_default()].concat(),
        (None, Registration::Removed) => vec![Reason::OperatorRemoved],
        (None, Registration::Unseen) => vec![Reason::OperatorUnregistered],
        (None, Registration::Registered) => conducted.unwrap_or_else(|| vec![Reason::Preparing]),
    }
}

fn registry_reason(problem: &Problem) -> Reason {
    let detail = problem.to_string();
    match problem {
        Problem::Unreachable { .. } | Problem::NotUsable { .. } => Reason::ExecutionUnavailable { detail },
        Problem::ClientSyncing { .. } | Problem::ClientBehind { .. } => Reason::ExecutionBehind { detail },
        Problem::HeadStale { .. } => Reason::NoNewBlocks { detail },
        Problem::Inconsistent { .. } => Reason::ExecutionInconsistent { detail },
        Problem::Starting | Problem::Syncing | Problem::FromSnapshot => Reason::RegistrySyncing { detail },
        Problem::Checkpoint { .. } => Reason::CheckpointMissing { detail },
        Problem::Internal { .. } => Reason::RegistryStorageFailed { detail },
    }
}

/// A fork as a reason.
#[must_use]
pub fn fork_reason(fork: &ForkNotice) -> Reason {
    let has_begun = unix_seconds() >= fork.begins_at && fork.forbids(fork.epoch);
    let detail = fork.to_string();
    match (fork.is_urgent(), &fork.problem) {
        (false, ForkProblem::NodeLeftOut { .. }) => Reason::BeaconNodeOutdated { detail },
        (false, _) => Reason::ForkAhead { detail },
        (true, ForkProblem::Unknown | ForkProblem::Changed { .. }) => {
            Reason::ForkUnsupported { detail, has_begun }
        }
        (true, ForkProblem::NodeLeftOut { .. } | ForkProblem::NodesDiffer { .. }) => {
            Reason::ForkDisputed { detail, has_begun }
        }
    }
}

/// Only notes, no obstacles: anybody can register an unusable share, and an owner may let a cluster run out
/// of funds.
pub(crate) fn validator_reasons(validators: &[AssignedValidator], is_at_work: bool) -> Vec<Reason> {
    let here = || validators.iter().filter(|one| one.cause.condition() != ValidatorCondition::Removed);
    let mut slashed = here().filter(|one| one.slashed);
    let first_slashed = slashed.next().map(|one| one.public_key.to_string());
    let found = [
        first_slashed.map(|first| Reason::ValidatorSlashed { first, more: slashed.count() }),
        summarize(here().filter(|one| is_unusable_by_its_owner(one.cause)))
            .map(|(named, more, first_because)| Reason::ShareUnusable { named, more, first_because }),
        summarize(here().filter(|one| one.cause == ConditionCause::Liquidated))
            .map(|(named, more, first_because)| Reason::ClusterLiquidated { named, more, first_because }),
        (is_at_work && here().next().is_none()).then_some(Reason::NoValidators),
    ];
    found.into_iter().flatten().collect()
}

/// A share that waits for a proof or for the disk has a reason of its own, and is no owner's fault.
fn is_unusable_by_its_owner(cause: ConditionCause) -> bool {
    matches!(cause, ConditionCause::Unusable(why) if why != UnusableShare::Stopped) && !cause.awaits_proof()
}

/// The first keys, how many more there are, and why the first is in its state.
fn summarize<'a>(
    validators: impl Iterator<Item = &'a AssignedValidator>,
) -> Option<(Vec<String>, usize, String)> {
    let mut all = validators.peekable();
    let because = all.peek()?.explanation();
    let named = all.by_ref().take(MAX_NAMED).map(|one| one.public_key.to_string()).collect();
    Some((named, all.count(), because))
}

/// One obstacle if too few beacon nodes can serve duties, plus notes on single nodes.
pub(crate) fn beacon_node_reasons(all: &beacon::Status) -> Vec<Reason> {
    let mut reasons: Vec<_> = all.notes().into_iter().map(note_reason).collect();
    // A node whose calls time out answers the probe a moment later: it fails duties, but is not reported down
    // every slot.
    let is_down = |node: &&beacon::NodeStatus| node.not_ready_because.is_some() && !node.is_doubted;
    let up = all.nodes.iter().filter(|node| !is_down(node)).count();
    if let Some(obstacle) = beacon_obstacle(all).filter(|_| up < all.agreement) {
        reasons.push(obstacle);
        return reasons;
    }
    // Nodes that are outdated, optimistic or left out already have a note.
    let spares = all
        .nodes
        .iter()
        .filter(is_down)
        .filter(|node| node.left_out_because.is_none())
        .filter(|node| !node.is_awaited && node.outdated.is_none() && node.optimistic != Some(true));
    reasons.extend(spares.filter_map(|node| {
        Some(Reason::SpareBeaconNodeDown {
            name: node.name.to_string(),
            why: node.not_ready_because.clone()?,
        })
    }));
    reasons
}

fn note_reason(Note { trouble, text: detail }: Note) -> Reason {
    match trouble {
        Trouble::Outdated => Reason::BeaconNodeOutdated { detail },
        Trouble::Optimistic => Reason::BeaconNodeOptimistic { detail },
        Trouble::Behind => Reason::BeaconNodeBehind { detail },
        Trouble::OtherBranch => Reason::BeaconNodeOtherBranch { detail },
        Trouble::Unconfirmed => Reason::BeaconNodeUnconfirmed { detail },
        Trouble::Failing { last } => Reason::BeaconNodeFailing { detail, last },
        Trouble::WrongDate => Reason::BeaconNodeWrongDate { detail },
        Trouble::FutureBlock => Reason::BeaconNodeFutureBlock { detail },
        Trouble::NoEvents => Reason::BeaconNodeNoEvents { detail },
        Trouble::NoRelay => Reason::RelayMissing { detail },
        Trouble::RelayFailing => Reason::RelayFailing { detail },
        Trouble::RecipientsRefused => Reason::FeeRecipientsRefused { detail },
    }
}

/// Why too few beacon nodes can serve duties; `None` if enough can.
pub(crate) fn beacon_obstacle(all: &beacon::Status) -> Option<Reason> {
    if all.is_ready() {
        return None;
    }
    let reasons = all
        .nodes
        .iter()
        .filter_map(|node| Some(format!("{}: {}", node.name, node.not_ready_because.as_ref()?)));
    let reasons = reasons.collect::<Vec<_>>().join("; ");
    let detail = match all.agreement {
        0 | 1 => format!(
            "no beacon node can serve duties ({reasons}): check that a node in beacon.urls is running, reachable and synced"
        ),
        needed => format!(
            "too few beacon nodes can serve duties ({reasons}): check that {needed} nodes in beacon.urls (beacon.agreement) are running, reachable and synced"
        ),
    };
    // A node that syncs is optimistic as well, and that is not its execution client's fault.
    let lacks_execution =
        |node: &beacon::NodeStatus| node.optimistic == Some(true) && node.syncing == Some(false);
    let unready = || all.nodes.iter().filter(|node| node.not_ready_because.is_some());
    Some(if unready().all(|node| node.is_awaited) {
        Reason::Connecting { detail: "connecting to the beacon nodes".to_owned() }
    } else if unready().all(lacks_execution) {
        Reason::BeaconOptimistic { detail }
    } else {
        Reason::BeaconUnavailable { detail }
    })
}

#[cfg(test)]
mod tests {
    use health::{Code, Fitness};
    use types::{CommitteeId, PublicKeyBytes};

    use super::*;

    fn ready() -> operator::Status {
        let registry_age =
            operator::RegistryAge { seconds: Some(1), limit_seconds: 384, ..Default::default() };
        operator::Status {
            duties_known: true,
            own_validators: 2,
            registry_age,
            ..operator::Status::default()
        }
    }

    fn codes(reasons: &[Reason]) -> Vec<Code> {
        reasons.iter().map(Reason::code).collect()
    }

    #[test]
    fn a_node_is_ready_if_it_can_do_its_duties() {
        use Registration::{Registered, Removed, Unseen};
        let why = |registration, conductor: Option<&operator::Status>, peers| {
            codes(&duty_reasons(None, registration, conductor, peers))
        };
        assert_eq!(why(Registered, Some(&ready()), 3), []);
        assert_eq!(why(Unseen, None, 0), [Code::OperatorUnregistered]);
        assert_eq!(why(Removed, None, 0), [Code::OperatorRemoved]);
        assert_eq!(why(Removed, Some(&ready()), 0), [Code::OperatorRemoved], "also while it runs");
        assert_eq!(why(Registered, None, 0), [Code::Preparing]);
        assert_eq!(why(Registered, Some(&ready()), 0), [Code::NoPeers]);
    }

    #[test]
    fn nothing_is_said_of_a_registration_before_the_contract_was_read() {
        let why = duty_reasons(Some(&Problem::Syncing), Registration::Unseen, None, 0);
        assert_eq!(why, [Reason::RegistrySyncing { detail: "syncing contract history".to_owned() }]);
    }

    #[test]
    fn a_client_without_new_blocks_counts_only_until_the_registry_has_an_age() {
        let stale = Problem::HeadStale { url: "http://el".to_owned(), age_seconds: 99 };
        let why = |conductor| codes(&duty_reasons(Some(&stale), Registration::Registered, conductor, 3));
        let at_work = ready();
        assert_eq!((why(None), why(Some(&at_work))), (vec![Code::NoNewBlocks], vec![]));
    }

    #[test]
    fn a_fork_that_cannot_be_followed_impairs_a_day_before_and_disables_once_it_has_begun() {
        let now = unix_seconds();
        let judged = |begins_at, problem: &ForkProblem| {
            let fork = ForkNotice {
                fork: "x".to_owned(),
                epoch: types::Epoch(9),
                begins_at,
                problem: problem.clone(),
            };
            let reason = fork_reason(&fork);
            (reason.code(), reason.fitness())
        };
        let (far, near) = (now + 200_000, now + 3_600);
        let differ = ForkProblem::NodesDiffer { said: String::new() };
        let left_out =
            |are_most| ForkProblem::NodeLeftOut { nodes: String::new(), is_short: false, are_most };
        assert_eq!(judged(far, &ForkProblem::Unknown), (Code::ForkAhead, Fitness::Eligible));
        assert_eq!(judged(near, &ForkProblem::Unknown), (Code::ForkUnsupported, Fitness::Impaired));
        assert_eq!(judged(now, &ForkProblem::Unknown), (Code::ForkUnsupported, Fitness::Unable));
        assert_eq!(judged(now, &differ), (Code::ForkDisputed, Fitness::Unable));
        assert_eq!(judged(now, &left_out(true)), (Code::ForkDisputed, Fitness::Impaired));
        assert_eq!(judged(now, &left_out(false)), (Code::BeaconNodeOutdated, Fitness::Eligible));
    }

    const BAD_KEYS: ConditionCause = ConditionCause::Unusable(UnusableShare::Keys);
    const EXITED: ConditionCause = ConditionCause::Left { slashed: false };

    fn key(number: u8) -> String {
        PublicKeyBytes([number; 48]).to_string()
    }

    fn validator(number: u8, cause: ConditionCause) -> AssignedValidator {
        AssignedValidator {
            public_key: PublicKeyBytes([number; 48]),
            index: None,
            committee: CommitteeId([1; 32]),
            cause,
            slashed: false,
            observed: None,
        }
    }

    fn unusable(number: u8) -> Reason {
        Reason::ShareUnusable { named: vec![key(number)], more: 0, first_because: BAD_KEYS.to_string() }
    }

    #[test]
    fn notes_name_what_an_owner_must_mend() {
        assert_eq!(validator_reasons(&[], true), [Reason::NoValidators]);
        assert_eq!(validator_reasons(&[validator(1, ConditionCause::Removed)], true), [Reason::NoValidators]);
        assert_eq!(validator_reasons(&[], false), []);
        assert_eq!(
            validator_reasons(&[validator(1, ConditionCause::Active), validator(2, EXITED)], true),
            []
        );
        let all: Vec<_> = (1..=5).map(|number| validator(number, ConditionCause::Liquidated)).collect();
        let all = [vec![validator(9, BAD_KEYS)], all].concat();
        let liquidated = Reason::ClusterLiquidated {
            named: [1, 2, 3].map(key).into(),
            more: 2,
            first_because: ConditionCause::Liquidated.to_string(),
        };
        assert_eq!(validator_reasons(&all, true), [unusable(9), liquidated]);
    }

    #[test]
    fn a_share_that_the_disk_has_stopped_is_not_its_owners_fault() {
        let all = [validator(1, ConditionCause::Unusable(UnusableShare::Stopped)), validator(2, BAD_KEYS)];
        assert_eq!(validator_reasons(&all[..1], true), []);
        assert_eq!(validator_reasons(&all, true), [unusable(2)]);
    }

    #[test]
    fn a_slashing_is_a_note_until_the_validator_is_removed() {
        let slashed = |number, cause| AssignedValidator { slashed: true, ..validator(number, cause) };
        let all = [
            slashed(1, ConditionCause::Removed),
            validator(2, EXITED),
            slashed(3, ConditionCause::Left { slashed: true }),
            slashed(4, ConditionCause::Liquidated),
        ];
        assert_eq!(validator_reasons(&all[..2], true), []);
        assert_eq!(validator_reasons(&all, true)[0], Reason::ValidatorSlashed { first: key(3), more: 1 });
    }
}
