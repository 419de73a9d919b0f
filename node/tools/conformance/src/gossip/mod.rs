//! The suite of gossip validation: 22 vectors of Gloas. Each test gives the verdicts on messages that a node receives in order.

mod world;

use anyhow::{Context as _, Result, ensure};
use serde::Deserialize;
use types::{Encode, SignedSsvMessage, Slot, SubnetId, Topic};
use validation::{Context, Inbound, PeerKey, Refusal, SeenState, Verdict};

use crate::compare;
use crate::model::SignedJson;
use crate::qbft::world::signatures_verify;
use crate::suite::{Run, Suite, Tests, Vector, kind};
use world::{DutiesJson, World};

/// What runs the vectors of gossip validation.
pub const SUITE: Suite =
    Suite { folder: "p2p", states: false, kinds: &[kind("msgvalidation.MultiSpecTest", Run::Each(run))] };

/// The reference's number for each of our refusals that a test meets.
const NUMBERS: &[(Refusal, &[u64])] = &[
    (Refusal::InconsistentSigners, &[20, 44]),
    (Refusal::NoPartialSignatures, &[21]),
    (Refusal::InvalidRole, &[74]),
    (Refusal::UnexpectedConsensus, &[118]),
    (Refusal::Overweight, &[119]),
    (Refusal::InvalidPartialSignatureType, &[121]),
    (Refusal::PartialSignatureTypeRoleMismatch, &[122]),
    (Refusal::TooManyPartialSignatures, &[123]),
    (Refusal::InconsistentValidators, &[124]),
    (Refusal::SlotAlreadyAdvanced, &[126]),
    (Refusal::NoDuty, &[127]),
    (Refusal::InvalidPartialSignatureTypeCount, &[128, 129, 130, 131]),
    (Refusal::KnownAuthorisations, &[130]),
    (Refusal::EarlySlot, &[132]),
    (Refusal::LateSlot, &[133]),
    (Refusal::TooManyDuties, &[134]),
];

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct File {
    tests: Vec<Test>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Test {
    name: String,
    gloas_fork_epoch: String,
    duties: DutiesJson,
    messages: Vec<Received>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Received {
    message: SignedJson,
    peer: String,
    arrival_slot: String,
    arrival_millis: i64,
    expected_verdict: String,
    expected_error_code: u64,
}

fn run(vector: &Vector<'_>) -> Result<Tests> {
    let File { tests } = vector.parse()?;
    Ok(tests.iter().map(|test| (test.name.clone(), run_test(vector, test).into())).collect())
}

fn run_test(vector: &Vector<'_>, test: &Test) -> Result<()> {
    let world = World::new(vector.archive, test.gloas_fork_epoch.parse()?, &test.duties)?;
    let mut seen = SeenState::new(world.rules.network.preset.slots_per_epoch());
    let mut results = Vec::new();
    for (place, received) in test.messages.iter().enumerate() {
        let message = received.message.require()?;
        let refusal = receive(&world, &mut seen, received, &message)?;
        results.push(check(received, &message, refusal).with_context(|| format!("message {place}")));
    }
    compare::all(results)
}

/// Validates a message as a node does: the rules, the signatures, and then it counts for later messages.
fn receive(
    world: &World,
    seen: &mut SeenState,
    received: &Received,
    message: &SignedSsvMessage,
) -> Result<Option<Refusal>> {
    let start = world.rules.slot_start_millis(Slot(received.arrival_slot.parse()?));
    let now = start.checked_add_signed(received.arrival_millis).context("an arrival out of time")?;
    let fork = types::SsvFork::Alan;
    let inbound = Inbound {
        data: &message.as_ssz_bytes(),
        topic: Topic { fork, subnet: SubnetId::of(fork, &world.operators) },
        forwarder: &PeerKey::new(received.peer.as_bytes()),
        received_at_millis: now,
    };
    let context = Context { rules: &world.rules, registry: world, duties: world };
    let candidate = match context.judge(&inbound, seen) {
        Ok(candidate) => candidate,
        Err(refusal) => return Ok(Some(refusal)),
    };
    if !signatures_verify(&world.verifier, message) {
        return Ok(Some(Refusal::SignatureVerification));
    }
    let slot = world.rules.slot_at(now).context("an arrival before genesis")?;
    Ok(seen.commit(&candidate.update, slot).err())
}

fn check(received: &Received, message: &SignedSsvMessage, refusal: Option<Refusal>) -> Result<()> {
    let role = message.ssv_message.msg_id.role();
    let verdict = match refusal.map_or(Verdict::Accept, |refusal| refusal.verdict(role)) {
        Verdict::Accept => "ACCEPT",
        Verdict::Ignore => "IGNORE",
        Verdict::Reject => "REJECT",
    };
    let number = received.expected_error_code;
    let is_that_rule = match refusal {
        Some(refusal) => NUMBERS.iter().any(|(ours, numbers)| *ours == refusal && numbers.contains(&number)),
        None => number == 0,
    };
    let expected = &received.expected_verdict;
    let rule = refusal.map_or("no rule", Refusal::name);
    ensure!(verdict == expected && is_that_rule, "expected {expected} by {number}, got {verdict} by {rule}");
    Ok(())
}
