//! Checks that each operator runs and, if its own node can be asked, that it is synced and can use its
//! shares.

use std::collections::BTreeMap;

use api_client::{Status, Validator};
use common::words::plural;
use futures::future::join_all;
use health::Code;
use health::committee::State;
use types::status::ValidatorCondition;
use types::{OperatorId, PublicKeyBytes};

use super::Check;
use super::report::{Candidate, Verdict};
use crate::chain::nodes::{Answer, Listener, Node};
use crate::chain::{Judgement, OperatorRecord, Registry};

/// Blocks that a node may lag beyond the follow distance: it polls, and its execution client is not ours.
const LAG_BLOCKS: u64 = 8;
const NOT_CONFIRMED: &str = "--api-url must point to a node that follows the validator and has fetched its beacon chain status. Just after a registration, \
                             try again in an epoch";

type KnownValidators = BTreeMap<PublicKeyBytes, Validator>;

/// Adds the findings about each registered validator's operators.
pub async fn check(registry: &Registry, args: &Check, validators: &mut [Candidate]) -> crate::Result<()> {
    let mut keys = BTreeMap::<_, Vec<_>>::new();
    let mut places = BTreeMap::<_, Vec<_>>::new();
    for (place, one) in validators.iter().enumerate() {
        for id in &one.operators {
            keys.entry(*id).or_default().push(one.public_key);
            places.entry(*id).or_default().push(place);
        }
    }
    let named_node = args.observer_api.clone().map(Listener::Named);
    let node = named_node.as_ref().or(registry.listener.as_ref());
    let judgement = registry.judge_with(node, keys.keys().copied().collect()).await;
    let has_observer_failed = matches!(node, Some(Listener::Named(_))) && !judgement.has_node();
    let readable = registry.block_number().await?.saturating_sub(registry.rules.follow_distance);
    let own_nodes = join_all(keys.iter().map(|(id, keys)| ask_operator(registry, args, *id, keys))).await;
    for ((id, places), own) in places.into_iter().zip(own_nodes) {
        let named = |(answer, words): Verdict| (answer, format!("operator {id}: {words}"));
        let status = own.iter().flatten().map(|(status, _)| status).next();
        let mut running = named(judge_running(judgement.operator(id), status, has_observer_failed));
        if running.0 == Answer::Unknown && own.is_none() {
            running.1 = format!("{}; its own node can tell, with --operator-api {id}=URL", running.1);
        }
        for place in places {
            let one = &mut validators[place];
            one.record("operator_heard", running.clone());
            let (at_head, share) = match &own {
                Some(Ok((status, known))) => {
                    (judge_synced(status, known.get(&one.public_key), readable), judge_share(one, known))
                }
                Some(Err(error)) => ((Answer::Unknown, error.clone()), (Answer::Unknown, error.clone())),
                None => continue,
            };
            one.record("operator_synced", named(at_head));
            one.record("operator_share", named(share));
        }
    }
    record_quorums(&judgement, validators);
    let observer = ask_observer(registry, args, validators).await;
    for one in validators {
        one.deposit_doubt = match &observer {
            Ok(known) => (!is_absent(one, known)).then(|| NOT_CONFIRMED.to_owned()),
            Err(error) => Some(format!("the node at --api-url failed ({error})")),
        };
    }
    Ok(())
}

/// Adds what is known of each committee as a whole. If that is nothing, its operators' findings say why.
fn record_quorums(judgement: &Judgement, validators: &mut [Candidate]) {
    let registered = validators.iter_mut().filter(|one| !one.operators.is_empty());
    for (committee, members) in crate::grouped(registered, |one| one.operators.clone()) {
        let quorum = judgement.quorum(&committee);
        if quorum.answer != Answer::Unknown {
            let verdict = (quorum.answer, quorum.to_string());
            members.into_iter().for_each(|one| one.record("operator_heard", verdict.clone()));
        }
    }
}

/// `None` if the operator's node is not given.
async fn ask_operator(
    registry: &Registry,
    args: &Check,
    id: OperatorId,
    keys: &[PublicKeyBytes],
) -> Option<Result<(Status, KnownValidators), String>> {
    args.operator_apis.iter().find(|(of, _)| *of == id)?;
    Some(match open(registry, args, id).await {
        Ok((node, status)) => node.validators(keys).await.map(|known| (status, known)),
        Err(error) => Err(error),
    })
}

/// Connects to its node.
pub(super) async fn open(
    registry: &Registry,
    args: &Check,
    id: OperatorId,
) -> Result<(Node, Status), String> {
    let given = args.operator_apis.iter().find(|(of, _)| *of == id);
    let (_, url) = given
        .ok_or_else(|| format!("only the operator's node can report this; pass --operator-api {id}=URL"))?;
    let (node, status) = Node::open(url, registry).await?;
    if status.operator.id != Some(id.get()) {
        return Err("the node given with --operator-api belongs to a different operator".to_owned());
    }
    Ok((node, status))
}

/// Queries the observer, which has no shares but sees earlier deposits.
async fn ask_observer(
    registry: &Registry,
    args: &Check,
    validators: &mut [Candidate],
) -> Result<KnownValidators, String> {
    let Some(url) = &args.observer_api else { return Ok(KnownValidators::new()) };
    let (node, _) = Node::open(url, registry).await?;
    let keys: Vec<_> = validators.iter().map(|one| one.public_key).collect();
    let known = node.validators(&keys).await?;
    for one in validators {
        one.index = one.index.or_else(|| known.get(&one.public_key)?.index);
    }
    Ok(known)
}

/// Whether the validator is known not to be on the beacon chain. The user's observer decides if it follows
/// the validator; otherwise a quorum of the operators does.
fn is_absent(one: &Candidate, observer: &KnownValidators) -> bool {
    let has_quorum = one.absent_at.saturating_mul(3) > one.operators.len().saturating_mul(2);
    observer.get(&one.public_key).map_or(has_quorum, |known| known.on_beacon_chain == Some(false))
}

/// Judges whether an operator runs. One without duties leaves no trace, so its node's peer count is used, but
/// never against other evidence or if the observer failed.
fn judge_running(record: OperatorRecord, own: Option<&Status>, has_observer_failed: bool) -> Verdict {
    let is_idle = |status: &&Status| status.validators.count(ValidatorCondition::Ready) == 0;
    let unknown = own.filter(|_| record.running == Answer::Unknown);
    match unknown.filter(is_idle).map(|status| status.peers.connected) {
        Some(0) => (Answer::No, "its node has no peers".to_owned()),
        Some(peers) if !has_observer_failed => {
            (Answer::Yes, format!("no duties yet; its node is reachable and has {}", plural(peers, "peer")))
        }
        _ if record.running == Answer::Unknown => {
            (Answer::Unknown, format!("{}; {}", record.activity.heard_because, record.running_because))
        }
        _ => (record.running, record.running_because),
    }
}

/// Returns why a node cannot do this validator's duties: faults of the node, or of this committee. Its other
/// committees are ignored.
fn obstacles(status: &Status, validator: Option<&Validator>) -> Vec<String> {
    let is_of_the_node = |(place, _): &(usize, &String)| {
        status.not_ready_codes.get(*place).is_none_or(|code| *code != Code::NoCommitteeWorks)
    };
    let of_the_node = status.not_ready_because.iter().enumerate().filter(is_of_the_node);
    let mut why: Vec<_> = of_the_node.map(|(_, sentence)| sentence.clone()).collect();
    if !status.ready && status.not_ready_because.is_empty() {
        why.push("it gives no reason".to_owned());
    }
    if let Some(state) = validator.and_then(|validator| validator.committee_state.as_ref()) {
        let is_failing = state.known().is_some_and(State::is_failing);
        why.extend(is_failing.then(|| format!("this validator's committee does no duties there ({state})")));
    }
    why
}

fn judge_synced(status: &Status, validator: Option<&Validator>, readable: u64) -> Verdict {
    let why = obstacles(status, validator);
    let state = validator.and_then(|validator| validator.committee_state.as_ref());
    let is_unjudged = state.is_some_and(|state| state.known().is_none_or(|it| it == State::Unknown));
    match status.registry.block {
        None => (Answer::No, "its node has not synced the registry yet".to_owned()),
        Some(block) if block.saturating_add(LAG_BLOCKS) < readable => {
            (Answer::No, format!("its node has synced the registry to block {block} of {readable}"))
        }
        Some(_) if !why.is_empty() => (Answer::No, format!("its node is not ready: {}", why.join("; "))),
        Some(_) if is_unjudged => (
            Answer::Unknown,
            "its node has seen too few duties of this committee; ask again later".to_owned(),
        ),
        Some(block) => (Answer::Yes, format!("ready, with the registry synced (block {block})")),
    }
}

fn judge_share(one: &mut Candidate, known: &KnownValidators) -> Verdict {
    let Some(Validator { index, on_beacon_chain, owner, state, because, .. }) = known.get(&one.public_key)
    else {
        return (Answer::No, "its node has no share of this validator".to_owned());
    };
    one.index = one.index.or(*index);
    one.absent_at = one.absent_at.saturating_add((*on_beacon_chain == Some(false)).into());
    match state.known() {
        Some(ValidatorCondition::Ready | ValidatorCondition::NotYetActive)
            if owner.as_ref().and_then(|owner| owner.parse().ok()) != one.owner =>
        {
            let owner = owner.as_deref().unwrap_or("another owner");
            (Answer::No, format!("its node runs this validator for {owner}, who registered it first"))
        }
        Some(ValidatorCondition::Ready | ValidatorCondition::NotYetActive) => {
            (Answer::Yes, "its share can sign".to_owned())
        }
        _ => (Answer::No, format!("{state}: {because}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn answer(status: &Status, state: &str) -> Answer {
        let committee_state = Some(state.into());
        let mut status = status.clone();
        status.registry.block = Some(5);
        judge_synced(&status, Some(&Validator { committee_state, ..Validator::default() }), 5).0
    }

    fn unready(because: &[&str], codes: &[Code]) -> Status {
        Status {
            not_ready_because: because.iter().map(ToString::to_string).collect(),
            not_ready_codes: codes.iter().copied().map(Into::into).collect(),
            ..Status::default()
        }
    }

    #[test]
    fn only_the_validators_own_committee_counts() {
        let (ready, alone) =
            (Status { ready: true, ..Status::default() }, unready(&["?"], &[Code::NoCommitteeWorks]));
        for status in [&ready, &alone] {
            let answers =
                ["idle", "working", "no_quorum", "never_decides"].map(|state| answer(status, state));
            assert_eq!(answers, [Answer::Yes, Answer::Yes, Answer::No, Answer::No]);
        }
        let cut_off = unready(&["?", "?"], &[Code::NoPeers, Code::NoCommitteeWorks]);
        assert_eq!(answer(&cut_off, "idle"), Answer::No);
    }

    #[test]
    fn a_committee_that_is_not_judged_is_not_known_to_work() {
        let ready = Status { ready: true, ..Status::default() };
        for state in ["unknown", "of_a_later_version"] {
            assert_eq!(answer(&ready, state), Answer::Unknown, "{state}");
        }
    }
}
