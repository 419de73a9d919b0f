//! Checks the beacon nodes, singly and together, and compares the local clock with theirs.

use std::fmt::Display;
use std::time::Duration;

use beacon::{BeaconNodes, ClockOffset, Expectations, RelayState, Settings};
use daemon::config::NodeConfig;
use daemon::setup::beacon_settings;
use futures::future::join_all;
use health::{Code, Reason};
use operator::{ClockState, LIVENESS_FLAGS};
use tokio::time::{sleep, timeout};
use types::{NetworkRules, PublicKeyBytes, ValidatorIndex};

use super::report::{Finding, Grade, Topic, millis, whole_millis};
use super::{Scope, forks, habits};
use crate::commands::CLIENT_TIMEOUT;
use crate::exit::Exit;

/// Slots to wait for an event: some slots are empty, and dropping unsupported topics takes two.
const EVENT_SLOTS: u64 = 5;
/// Each second of `Date` headers halves the clock offset's error.
const CLOCK_SAMPLING: Duration = Duration::from_secs(8);
/// The public key of secret key 1. A query can use any key, but some beacon nodes reject invalid curve
/// points.
const ANY_KEY: &str =
    "0x97f1d3a73197d7942695638c4fa9ac0fc3688c4f9774b905a14e3a3f171bac586c55e83ff97a1aeffb3af00adb22c6bb";
const REACH_IT: &str =
    "check that the beacon node is on this network and synced, and that beacon.urls has its HTTP port";
const OPTIMISTIC: &str =
    "the beacon node's execution client is offline or behind: check the execution client";

pub(crate) async fn check(config: &NodeConfig, rules: &NetworkRules, scope: Scope) -> Vec<Finding> {
    let each = join_all(config.beacon.urls.iter().map(|url| check_one(url, config, rules, scope)));
    let (each, together) = tokio::join!(each, check_together(config, rules, scope));
    let serves = |found: &&anyhow::Result<TestResult>| matches!(found, Ok(TestResult::Serves(_)));
    let are_enough = each.iter().filter(serves).count() >= beacon_settings(config, rules).agreement;
    // A start skips a beacon node of another network, unless all are.
    let exit = together.as_ref().err().map_or(Exit::Failed, Exit::of);
    let failed = |error| {
        vec![
            Grade::Failed
                .of(Topic::BeaconNode.name(), error, REACH_IT)
                .failed_because(unavailable_reason)
                .with_exit(exit),
        ]
    };
    let findings = each.into_iter().map(|tested| match tested? {
        TestResult::Serves(findings) => Ok(findings),
        TestResult::Unready(node) => Ok(vec![unready_finding(node, are_enough)]),
    });
    findings.chain([together]).flat_map(|found| found.unwrap_or_else(failed)).collect()
}

/// One beacon node's test result.
enum TestResult {
    Serves(Vec<Finding>),
    Unready(Unready),
}

/// A beacon node that cannot serve duties.
struct Unready {
    name: String,
    why: String,
    /// Its execution client is the cause.
    is_optimistic: bool,
}

fn unavailable_reason(detail: &str) -> Reason {
    Reason::BeaconUnavailable {
        detail: format!("a beacon node that is needed cannot serve duties ({detail})"),
    }
}

/// `are_enough`: the other beacon nodes cover the duties.
fn unready_finding(Unready { name, why, is_optimistic }: Unready, are_enough: bool) -> Finding {
    let found = Grade::Failed.of(
        Topic::BeaconNode.name(),
        format!("{name}: {why}"),
        if is_optimistic { OPTIMISTIC } else { REACH_IT },
    );
    let detail = format!("beacon node {}", found.detail);
    let reason = match (is_optimistic, are_enough) {
        (false, false) => unavailable_reason(&found.detail),
        (false, true) => Reason::SpareBeaconNodeDown { name, why },
        (true, false) => Reason::BeaconOptimistic { detail },
        (true, true) => Reason::BeaconNodeOptimistic { detail },
    };
    found.because(reason)
}

/// Connects to beacon nodes. A timeout only shows in their status.
async fn connect(settings: &Settings, rules: &NetworkRules) -> anyhow::Result<BeaconNodes> {
    let nodes = BeaconNodes::start(settings, Expectations::of(rules, None))?;
    timeout(CLIENT_TIMEOUT, nodes.chain()).await.ok().transpose()?;
    Ok(nodes)
}

async fn check_one(
    url: &str,
    config: &NodeConfig,
    rules: &NetworkRules,
    scope: Scope,
) -> anyhow::Result<TestResult> {
    let nodes =
        connect(&Settings::new(vec![url.to_owned()], Duration::from_millis(rules.slot_millis())), rules)
            .await?;
    let Some(status) = nodes.status().nodes.pop() else { return Ok(TestResult::Serves(Vec::new())) };
    let name = status.name;
    if let Some(why) = status.not_ready_because {
        let is_optimistic = status.optimistic == Some(true) && status.syncing == Some(false);
        return Ok(TestResult::Unready(Unready { name: name.to_string(), why, is_optimistic }));
    }
    if scope == Scope::Start {
        let detail = format!("{name} {} is ready", status.version.unwrap_or_default());
        return Ok(TestResult::Serves(vec![Grade::Ok.of(Topic::BeaconNode.name(), detail, "")]));
    }
    let event = timeout(
        Duration::from_millis(rules.slot_millis().saturating_mul(EVENT_SLOTS)),
        nodes.subscribe().recv(),
    )
    .await;
    let Some(status) = nodes.status().nodes.pop() else { return Ok(TestResult::Serves(Vec::new())) };
    let (head, latency) = (
        status.head_slot.unwrap_or_default(),
        Duration::from_micros(status.latency_micros.unwrap_or_default()),
    );
    let liveness = nodes.liveness(rules.epoch_of(head), &[ValidatorIndex(0)]).await;
    let validators = nodes.validators(&[ANY_KEY.parse::<PublicKeyBytes>()?]).await;
    // From Gloas on a beacon node needs no relay to have bids.
    let chain = nodes.chain().await?;
    let needs_relay = config.proposals.builder && !chain.fork_at(rules.epoch_of(head)).is_gloas();
    if needs_relay {
        nodes.check_relays().await;
    }
    let relay =
        nodes.status().nodes.pop().filter(|_| needs_relay).map(|node| relay_finding(&name, &node.relay));
    let of_node = |what: &str| format!("beacon node {name} {what}");
    let offline =
        |_: &str| Reason::BeaconNodeOptimistic { detail: of_node("reports its execution client offline") };
    let version = status.version.unwrap_or_default();
    let findings = [
        Grade::Failed.when(status.optimistic == Some(true)).of(
            Topic::BeaconNode.name(),
            format!("{name}: {version}, synced to slot {head}"),
            OPTIMISTIC,
        ).failed_because(offline),
        Grade::Failed.on_error(
            "beacon validators",
            validators.map(|_| format!("{name}: responds")),
            "duties cannot be fetched without this route: allow POST or GET /eth/v1/beacon/states/head/validators through every proxy",
        ).with_code(Code::ValidatorsUnknown),
        Grade::at_most(latency.as_millis(), 100, 1_000).of(
            "beacon latency",
            format!("{name}: {}", millis(latency)),
            "this latency delays every duty: use a closer or less busy beacon node",
        ).failed_because(|_| Reason::BeaconNodeSlow { millis: whole_millis(latency) }),
        Grade::Warning.on_error(
            "beacon events",
            event
                .map(|_| format!("{name}: events arrive"))
                .map_err(|_| format!("{name}: no events in {EVENT_SLOTS} slots")),
            "duties start late without head events: allow /eth/v1/events through every proxy, unbuffered",
        ).because(Reason::BeaconNodeNoEvents { detail: of_node("sends no events") }),
        liveness_finding(&name, &version, liveness.err(), config.safety.doppelganger),
    ];
    let deadlines = habits::check_deadlines(&name.to_string(), &chain.deadlines, rules);
    Ok(TestResult::Serves(findings.into_iter().chain(relay).chain(deadlines).collect()))
}

/// `checks_start` is `safety.doppelganger`.
fn liveness_finding(
    name: &impl Display,
    version: &str,
    error: Option<impl Display>,
    checks_start: bool,
) -> Finding {
    const WHAT: &str = "beacon liveness";
    if let Some(error) = error {
        let detail =
            format!("without the liveness endpoint, the doppelganger check takes an epoch longer: {error}");
        let grade = Grade::Warning.max(Grade::Failed.when(checks_start));
        return grade.of(WHAT, detail, LIVENESS_FLAGS).failed_because(|_| Reason::LivenessUnknown);
    }
    if version.starts_with("Nimbus") {
        let detail = format!(
            "{name}: Nimbus hears too few attestations, so with it alone the doppelganger check takes an epoch longer"
        );
        return Grade::Warning.of(WHAT, detail, "keep a beacon node of another client in beacon.urls");
    }
    Grade::Ok.of(WHAT, format!("{name}: responds"), "")
}

fn relay_finding(name: &impl Display, state: &RelayState) -> Finding {
    let (grade, detail, advice) = match state {
        RelayState::Working => (Grade::Ok, "a relay responds".to_owned(), ""),
        RelayState::None => (
            Grade::Warning,
            "no MEV relay configured, builds blocks locally".to_owned(),
            "for MEV blocks, connect the beacon node to mev-boost; leave proposals.builder on either way",
        ),
        RelayState::Failing(problem) => (
            Grade::Warning,
            format!("relay failing, so blocks earn no MEV: {problem}"),
            "check that mev-boost runs beside the beacon node and reaches its relays",
        ),
        RelayState::Unknown => (
            Grade::Skipped,
            "its response does not tell whether a relay works".to_owned(),
            "`capstan status` shows the relay's state once a registration or a builder's block has shown it",
        ),
    };
    let found = grade.of("beacon relay", format!("{name}: {detail}"), advice);
    let detail = format!("beacon node {}", found.detail);
    found.because(match state {
        RelayState::Working | RelayState::Unknown => None,
        RelayState::None => Some(Reason::RelayMissing { detail }),
        RelayState::Failing(_) => Some(Reason::RelayFailing { detail }),
    })
}

/// Checks forks and clock on all nodes.
async fn check_together(
    config: &NodeConfig,
    rules: &NetworkRules,
    scope: Scope,
) -> anyhow::Result<Vec<Finding>> {
    let nodes = connect(&beacon_settings(config, rules), rules).await?;
    if scope == Scope::Start {
        return Ok(forks::unsupported(&nodes));
    }
    if nodes.status().head_slot().is_none() {
        return Ok(["forks", "clock"]
            .map(|what| Grade::Skipped.of(what, "no beacon node responds", REACH_IT))
            .into());
    }
    // Head events can expose a wrong `Date`.
    let _events = nodes.subscribe();
    sleep(CLOCK_SAMPLING).await;
    nodes.complete_clocks().await;
    let mut findings = Box::pin(forks::check(&nodes, config, rules)).await?;
    let status = nodes.status();
    findings.extend(status.nodes.iter().filter_map(|node| {
        let detail = format!("{}: {}", node.name, node.date_problem()?);
        let found = Grade::Warning.of(
            "beacon date",
            &detail,
            "run chrony or systemd-timesyncd on the proxy's machine",
        );
        Some(found.because(Reason::BeaconNodeWrongDate { detail }))
    }));
    findings.push(clock_finding(
        &status.nodes.iter().filter_map(|node| node.clock).collect::<Vec<_>>(),
        rules.slot_millis(),
    ));
    Ok(findings)
}

fn clock_finding(offsets: &[ClockOffset], slot_millis: u64) -> Finding {
    let advice = "check that chrony or systemd-timesyncd runs here and on the beacon nodes (timedatectl)";
    let state = ClockState::default().with_measurements(offsets);
    let Some(ahead) = state.ahead_millis else {
        return Grade::Skipped.of("clock", "too few beacon node responses have a usable Date header", advice);
    };
    let detail = format!("{ahead:+} ms relative to the beacon nodes, give or take {} ms", state.error_millis);
    Grade::Warning
        .when(state.is_off)
        .max(Grade::Failed.when(state.exceeds_gossip_disparity()))
        .of("clock", detail, advice)
        .because(state.readiness_problem(slot_millis))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_relay_that_is_known_to_work_is_ok_and_none_fails_the_node() {
        let all =
            [RelayState::Working, RelayState::Unknown, RelayState::None, RelayState::Failing("502".into())];
        let grades = all.map(|state| relay_finding(&"a", &state).grade);
        assert_eq!(grades, [Grade::Ok, Grade::Skipped, Grade::Warning, Grade::Warning]);
    }

    #[test]
    fn a_beacon_node_is_blamed_neither_for_its_execution_client_nor_for_duties_that_go_on() {
        let code = |is_optimistic, are_enough| {
            unready_finding(Unready { name: "a".into(), why: "b".into(), is_optimistic }, are_enough)
                .code
                .unwrap()
                .to_string()
        };
        assert_eq!([code(false, false), code(false, true)], ["beacon_unavailable", "spare_beacon_node_down"]);
        assert_eq!([code(true, false), code(true, true)], ["beacon_optimistic", "beacon_node_optimistic"]);
    }

    #[test]
    fn liveness_that_the_doppelganger_check_cannot_use_is_not_ok() {
        let grade = |version, error: Option<&str>| liveness_finding(&"a", version, error, true).grade;
        assert_eq!(grade("Lighthouse/v9.0.0", None), Grade::Ok);
        assert_eq!(grade("Nimbus/v26.12.1", None), Grade::Warning);
        assert_eq!(grade("teku/v26.12.1", Some("400")), Grade::Failed);
    }

    #[test]
    fn the_clock_is_graded_as_the_node_does() {
        let at =
            |ahead_micros| clock_finding(&[ClockOffset { ahead_micros, error_micros: 10_000 }], 12_000).grade;
        assert_eq!([50_000, -200_000, 900_000].map(at), [Grade::Ok, Grade::Warning, Grade::Failed]);
    }
}
