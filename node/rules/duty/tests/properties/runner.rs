//! The runner of every other duty under the harness.

use std::sync::{Arc, LazyLock};

use duty::collector::PartialsCollector;
use duty::runner::{
    AggregatorCandidate as Selected, AggregatorSelector, DutySpec, FetchRequest, FetchedData, PreviousDuty,
    ProposalForm, Runner, RunnerSetup, RunnerSnapshot, ShareSignRequest, Submission, ValueCheckContext,
};
use duty::{CommonSetup, Effect, Input, Milestone, Stage};
use qbft::{CUT_OFF_ROUND, Committee, Controller};
use types::beacon::{AnyContribution, AnyContributionAndProof, AnyProposedBlock};
use types::{BeaconFork, DomainType, Domains, Epoch, PresetName, Signable, Slot, SsvFork};

use super::duties::{aggregate, contribution};
use super::machine::{Claim, Done, Machine, Own, Turn, beacon, vault};
use super::seeded::Rng;
use super::standin::{SLOT, STANDING, recombine, whole};
use super::tag::Tag;

/// One duty under one fork.
pub struct Recipe {
    pub plan: DutySpec,
    pub fork: SsvFork,
    pub beacon_fork: BeaconFork,
    pub selects: Selects,
}

/// Who aggregates.
#[derive(Clone, Copy)]
pub enum Selects {
    All,
    Nobody,
    /// About half, by their proofs.
    Some,
}

impl AggregatorSelector for Selects {
    fn selects(&self, claim: &Selected) -> bool {
        match self {
            Self::All => true,
            Self::Nobody => false,
            Self::Some => claim.proof.0[1] & 1 == 0,
        }
    }
}

/// Small blocks of the duty's slot that differ in their state, by head; blinded, and full ones of Capella.
static BLOCKS: LazyLock<[Vec<AnyProposedBlock>; 2]> = LazyLock::new(|| {
    let electra = include_bytes!("../../../types/src/beacon/block/fixtures/electra_blinded.ssz");
    let capella = include_bytes!("../../../types/src/beacon/block/fixtures/capella.ssz");
    let read = |fork, blinded, bytes: &[u8], head: u8| {
        let mut bytes = bytes.to_vec();
        bytes[..8].copy_from_slice(&SLOT.get().to_le_bytes());
        bytes[48] = head;
        AnyProposedBlock::of_ssz(PresetName::Mainnet, fork, blinded, &bytes).unwrap()
    };
    let blinded = (0..4).map(|head| read(BeaconFork::Electra, true, electra, head));
    let full = (0..4).map(|head| read(BeaconFork::Capella, false, capella, head));
    [blinded.collect(), full.collect()]
});

pub fn answer(fetch: &FetchRequest, fork: BeaconFork, own: Own, rng: &mut Rng) -> Option<FetchedData> {
    if rng.one_in(40) {
        return None;
    }
    Some(match fetch {
        FetchRequest::Block { .. } => {
            let blocks = &BLOCKS[usize::from(fork == BeaconFork::Capella)];
            FetchedData::Block(Box::new(blocks[usize::from(own.head)].clone()))
        }
        FetchRequest::Aggregates { committees, subcommittees, .. } => {
            let aggregates =
                committees.iter().map(|index| (*index, aggregate(*index, fork, own.head, own.head)));
            let contributions = subcommittees.iter().map(|subcommittee| {
                AnyContribution::Mainnet(contribution(*subcommittee, own.head, own.head))
            });
            let missing = rng.one_in(20);
            FetchedData::Aggregates {
                aggregates: aggregates.skip(usize::from(missing)).collect(),
                contributions: contributions.collect(),
            }
        }
    })
}

/// What a validator does once in a slot.
fn subject(object: &Signable) -> (&'static str, u64) {
    match object {
        Signable::Attestation(_) => ("attestation", 0),
        Signable::SyncMessage(_) => ("sync message", 0),
        Signable::Randao(_) => ("randao", 0),
        Signable::Block(_) => ("block", 0),
        Signable::SlotSelection(_) => ("slot selection", 0),
        Signable::SyncSelection(data) => ("sync selection", data.subcommittee_index),
        Signable::Aggregate(_) => ("aggregate", 0),
        Signable::Contribution(signed) => (
            "contribution",
            match signed.as_ref() {
                AnyContributionAndProof::Mainnet(signed) => signed.contribution.subcommittee_index,
                AnyContributionAndProof::Minimal(signed) => signed.contribution.subcommittee_index,
            },
        ),
        Signable::Registration(_) => ("registration", 0),
        Signable::Exit(_) => ("exit", 0),
        Signable::Envelope(_) => ("envelope", 0),
        Signable::PayloadAttestation(_) => ("payload attestation", 0),
        Signable::Preferences(_) => ("preferences", 0),
        Signable::RequestAuth(_) => ("request authorisation", 0),
    }
}

fn sign(request: &ShareSignRequest, own: Own, rng: &mut Rng) -> Done {
    let claim = |task: &duty::runner::SignTask| Claim {
        validator: task.validator,
        subject: subject(&task.object),
        root: Domains::default().signing_root(&task.object),
    };
    let claims: Vec<Claim> = request.tasks.iter().map(claim).collect();
    let signatures = claims.iter().map(|claim| vault(own, claim, rng)).collect();
    Done::Sign(claims, Input::Signed { stage: request.stage, signatures })
}

fn submit(submission: &Submission, rng: &mut Rng) -> Done {
    let ids = match submission {
        Submission::Block { id, proposal, decided } => {
            assert_eq!(decided.block_root(), proposal.block_root());
            let signature = &proposal.as_ssz_bytes()[4..100];
            assert!(signature == whole(id.validator, id.root).0, "submitted what is not signed");
            vec![*id]
        }
        Submission::Envelope { .. } => panic!("no payload is built here"),
        Submission::Objects(objects) => {
            for object in objects {
                let expected = whole(object.id.validator, object.id.root);
                assert!(object.signature == expected, "submitted what is not signed");
            }
            objects.iter().map(|object| object.id).collect()
        }
    };
    Done::Owed(Input::Submitted { ids, result: beacon(rng) })
}

pub fn setup(recipe: &Recipe, own: Own) -> RunnerSetup {
    RunnerSetup {
        common: CommonSetup {
            fork: recipe.fork,
            domain: DomainType([0, 0, 4, 2]),
            committee_id: STANDING.committee_id,
            committee: Committee::new(own.operator, STANDING.operators.clone(), STANDING.thresholds),
            leader: Arc::clone(&STANDING.leader),
            verifier: Arc::new(Tag),
            cut_off: CUT_OFF_ROUND,
            keys: Arc::clone(match &recipe.plan {
                DutySpec::AggregatorCommittee(_) => &STANDING.keys,
                DutySpec::Proposal(_)
                | DutySpec::Aggregation(_)
                | DutySpec::Contribution(_)
                | DutySpec::Registration(..)
                | DutySpec::Exit(..) => &STANDING.first_keys,
            }),
        },
        domains: Domains::default(),
        preset: PresetName::Mainnet,
        beacon_fork: recipe.beacon_fork,
        proposal_form: ProposalForm::Blinded,
        selection: Arc::new(recipe.selects),
        facts: ValueCheckContext {
            current_epoch: Epoch(1),
            highest_block: Some(Slot(40)),
            fee_recipient: None,
        },
    }
}

pub struct Walking {
    runner: Runner,
    beacon_fork: BeaconFork,
}

impl Machine for Walking {
    type Recipe = Recipe;

    fn new(recipe: &Recipe, own: Own) -> Self {
        let runner = Runner::new(setup(recipe, own), recipe.plan.clone(), PreviousDuty::default()).unwrap();
        Self { runner, beacon_fork: recipe.beacon_fork }
    }

    fn put_together(&self, recipe: &Recipe, own: Own) -> Self {
        let controller = self.runner.controller().clone();
        let instance = controller.instance(SLOT);
        let progress = RunnerSnapshot {
            running: instance.is_some_and(|instance| instance.start_value().is_some()),
            controller,
            pre: self.runner.signatures(Stage::Pre).entries().collect(),
            post: self.runner.signatures(Stage::Post).entries().collect(),
            decided_value: self.runner.decided_value().map(<[u8]>::to_vec),
            finished: self.runner.is_finished(),
        };
        let runner = Runner::restore(setup(recipe, own), recipe.plan.clone(), progress).unwrap();
        Self { runner, beacon_fork: recipe.beacon_fork }
    }

    fn step(&mut self, input: Input, own: Own, rng: &mut Rng) -> Turn {
        let step = self.runner.step(input);
        let mut done = Vec::new();
        for effect in step.effects {
            done.push(match effect {
                Effect::BeginConsensus => Done::BeginConsensus,
                Effect::Sign(request) => sign(&request, own, rng),
                Effect::Broadcast(message) => Done::Send(message),
                Effect::PublishDecided(message) => Done::Publish(message),
                Effect::Recombine { stage, tasks } => {
                    Done::Owed(Input::Recombined { stage, results: recombine(&tasks) })
                }
                Effect::Fetch(fetch) => {
                    Done::Owed(Input::Fetched(answer(&fetch, self.beacon_fork, own, rng)))
                }
                Effect::ArmTimer { round } => Done::Timer(round),
                Effect::Submit(submission) => submit(&submission, rng),
                Effect::Reached(Milestone::Decided { .. }) => Done::Decided,
                Effect::Ended(outcome) => {
                    Done::Ended { entry: (outcome.validator, outcome.role), end: outcome.end }
                }
                other @ (Effect::FetchAttestationData
                | Effect::FetchPayloadAttestationData
                | Effect::SignCommitteeDuty(_)
                | Effect::SubmitCommitteeDuty(_)) => panic!("{other:?}"),
                Effect::Reached(_) | Effect::BadPartialSignature { .. } | Effect::Disagrees { .. } => {
                    continue;
                }
            });
        }
        Turn { done, refused: step.refusal.is_some() }
    }

    fn decides(&self) -> bool {
        !matches!(self.runner.duty_spec(), DutySpec::Registration(..) | DutySpec::Exit(..))
    }
    fn entries(&self) -> usize {
        self.runner.duty_spec().validator_duties().len()
    }
    fn has_ended(&self) -> bool {
        self.runner.has_ended()
    }
    fn controller(&self) -> &Controller {
        self.runner.controller()
    }
    fn collectors(&self) -> Vec<&PartialsCollector> {
        [Stage::Pre, Stage::Post].map(|stage| self.runner.signatures(stage)).to_vec()
    }
}
