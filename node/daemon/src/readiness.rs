//! Whether the node can do its duties, and if not, why: the nearest cause first. What concerns single validators is a note: anybody can register a
//! validator with a share that nobody can use, and an owner may let a cluster run dry.

use api::Validator;
use registry::Problem;

/// Validators that are named in one note.
const NAMED: usize = 3;

/// Why a node that has just started does no duties yet.
pub(crate) const SEARCHING: &str =
    "checking for a duplicate instance of this operator for one slot; duties start in the next slot";

/// What is known of our operator on the contract.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Registration {
    /// It is registered.
    Registered,
    /// It was registered once.
    Removed,
    /// Nothing was seen of it.
    Unseen,
}

impl Registration {
    /// What to do about it, if it is not registered.
    pub(crate) const fn obstacle(self) -> Option<&'static str> {
        match self {
            Self::Registered => None,
            Self::Removed => Some(
                "this operator was removed from the contract, and its key cannot be registered again: create a new key (`capstan \
                 operator key new`), register it, and start a node with it in a new data directory",
            ),
            Self::Unseen => Some(
                "this operator's key is not registered on the contract (yet): run `capstan operator register`. If the contract reports \
                 that the operator already exists, the operator was removed and needs a new key",
            ),
        }
    }
}

/// The obstacles that are known once the chain is: registry, registration and duties.
pub(crate) fn obstacles(
    problem: Option<&Problem>,
    registration: Registration,
    conductor: Option<&operator::Status>,
    peers: usize,
) -> Vec<String> {
    // At work, the registry's age tells whether a chain without blocks stops anything.
    let problem =
        problem.filter(|problem| conductor.is_none() || !matches!(problem, Problem::HeadStale { .. }));
    let mut why: Vec<String> = problem.map(registry_obstacle).into_iter().collect();
    // While the contract is not read to its head, nothing is known about a registration that is not seen yet.
    let unregistered = registration.obstacle().filter(|_| problem.is_none());
    match (unregistered, conductor) {
        (Some(unregistered), _) => why.push(unregistered.to_owned()),
        (None, Some(conductor)) => why.extend(conductor.obstacles(peers)),
        (None, None) if problem.is_none() => why.push("preparing duties".to_owned()),
        (None, None) => {}
    }
    why
}

/// The registry's problem with what to do about it, where that is not waiting.
fn registry_obstacle(problem: &Problem) -> String {
    match problem {
        Problem::Unreachable { .. } | Problem::NotUsable { .. } => {
            format!(
                "{problem}: check that a client in execution.urls is running, reachable and on the right chain"
            )
        }
        Problem::Starting
        | Problem::ClientSyncing { .. }
        | Problem::ClientBehind { .. }
        | Problem::HeadStale { .. }
        | Problem::Inconsistent { .. }
        | Problem::Syncing
        | Problem::FromSnapshot
        | Problem::Checkpoint { .. }
        | Problem::Internal { .. } => problem.to_string(),
    }
}

/// What keeps an observer from seeing. A committee without a quorum does not: it is what the observer is there to tell.
pub(crate) fn observer_obstacles(
    problem: Option<&Problem>,
    observer: Option<&operator::Status>,
    peers: usize,
) -> Vec<String> {
    let own = observer.map(|status| operator::Status { shortages: Vec::new(), ..status.clone() });
    obstacles(problem, Registration::Registered, own.as_ref(), peers)
}

/// What an observer has to tell of its committees.
pub(crate) fn observer_notes(observer: &operator::Status) -> impl Iterator<Item = String> {
    let none = (observer.own_validators == 0)
        .then(|| "no validator on the contract matches [observer] yet".to_owned());
    observer.shortages().chain(none)
}

/// What an operator should know of the validators although the node is ready.
pub(crate) fn notes(validators: &[Validator], is_at_work: bool) -> Vec<String> {
    let is_assigned = |one: &&Validator| one.state != "removed";
    if !validators.iter().any(|one| is_assigned(&one)) {
        let none = "no validator is assigned to this operator: there is nothing to do yet";
        return is_at_work.then(|| none.to_owned()).into_iter().collect();
    }
    ["share_unusable", "liquidated"].into_iter().filter_map(|state| note(validators, state)).collect()
}

/// Names those in a state that only their owner can change.
fn note(validators: &[Validator], state: &str) -> Option<String> {
    let of_state: Vec<_> = validators.iter().filter(|one| one.state == state).collect();
    let first = of_state.first()?;
    let named: Vec<_> = of_state.iter().take(NAMED).map(|one| one.public_key.as_str()).collect();
    let more = match of_state.len().saturating_sub(named.len()) {
        0 => String::new(),
        more => format!(" and {more} more"),
    };
    Some(format!("{state}: {}{more} (the first: {})", named.join(", "), first.because))
}

#[cfg(test)]
mod tests {
    use super::*;
    use operator::{Observation, Shortage};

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

    fn shortage(number: u8) -> Shortage {
        Shortage {
            committee: types::CommitteeId([number; 32]),
            validators: 2,
            silent: vec![types::OperatorId(3), types::OperatorId(4)],
            since: types::Slot(9),
        }
    }

    #[test]
    fn a_node_is_ready_if_it_can_do_its_duties() {
        use Registration::{Registered, Removed, Unseen};
        assert_eq!(obstacles(None, Registered, Some(&ready()), 3), Vec::<String>::new());
        let why = |registration, conductor: Option<&operator::Status>, peers| {
            let why = obstacles(None, registration, conductor, peers);
            assert_eq!(why.len(), 1, "{why:?}");
            why.into_iter().next().unwrap()
        };
        assert!(why(Unseen, None, 0).contains("capstan operator register"));
        assert!(
            why(Removed, None, 0).contains("needs a new key")
                || why(Removed, None, 0).contains("create a new key")
        );
        assert!(why(Removed, Some(&ready()), 0).contains("create a new key"), "also while it runs");
        assert!(why(Registered, None, 0).contains("preparing duties"));
        assert!(why(Registered, Some(&ready()), 0).contains("no other operator"));
        let observation = Observation { watched: 2, alive: 0, is_unanswered: true };
        let unanswered = operator::Status { observation: Some(observation), ..ready() };
        let all = obstacles(None, Registered, Some(&unanswered), 2);
        assert!(all.len() == 2 && all[1].contains("--track-liveness"), "{all:?}");
        let searching = |peers| operator::Status { searching: Some(peers), ..ready() };
        assert!(why(Registered, Some(&searching(0)), 0).contains("no other operator"));
        assert_eq!(obstacles(None, Registered, Some(&searching(1)), 0), Vec::<String>::new());
        let in_vain = operator::Status { searches_in_vain: true, ..searching(1) };
        assert!(why(Registered, Some(&in_vain), 0).contains("duties are paused"));
        let short = operator::Status { shortages: vec![shortage(1)], ..ready() };
        assert!(why(Registered, Some(&short), 2).contains("operators 3, 4"));
        let many = operator::Status { shortages: (0..5).map(shortage).collect(), ..ready() };
        let all = obstacles(None, Registered, Some(&many), 2);
        assert_eq!((all.len(), all[3].as_str()), (4, "2 more committees have no quorum"));
    }

    #[test]
    fn a_node_without_validators_is_ready_without_peers() {
        let idle = operator::Status { own_validators: 0, ..ready() };
        assert_eq!(obstacles(None, Registration::Registered, Some(&idle), 0), Vec::<String>::new());
    }

    #[test]
    fn nothing_is_said_of_a_registration_before_the_contract_was_read() {
        let why = obstacles(Some(&Problem::Syncing), Registration::Unseen, None, 0);
        assert_eq!(why, ["syncing registry history"]);
    }

    #[test]
    fn notes_name_what_an_owner_must_mend() {
        let validator = |number: usize, state: &str| Validator {
            public_key: format!("0x{number:02}"),
            state: state.to_owned(),
            because: format!("cause {number}"),
            ..Validator::default()
        };
        assert!(notes(&[], true)[0].contains("no validator is assigned"));
        assert!(notes(&[validator(1, "removed")], true)[0].contains("no validator is assigned"));
        assert_eq!(notes(&[], false), Vec::<String>::new());
        assert_eq!(notes(&[validator(1, "ready"), validator(2, "exiting")], true), Vec::<String>::new());
        let all: Vec<_> = (1..=5).map(|number| validator(number, "liquidated")).collect();
        let all = [vec![validator(9, "share_unusable")], all].concat();
        let expected = [
            "share_unusable: 0x09 (the first: cause 9)",
            "liquidated: 0x01, 0x02, 0x03 and 2 more (the first: cause 1)",
        ];
        assert_eq!(notes(&all, true), expected);
    }

    #[test]
    fn the_interface_has_the_names_of_all_states() {
        assert_eq!(operator::Condition::ALL.map(operator::Condition::name), api::VALIDATOR_STATES);
    }
}
