//! The runner of attestations and sync committee messages under the harness.

use std::sync::Arc;

use duty::collector::PartialsCollector;
use duty::committee::RunnerSnapshot;
use duty::{
    AttestationIndex, CommitteeRunner, CommitteeSetup, CommonSetup, Effect, Input, LocalAttestationData,
    Milestone, SignRequest, SigningResult, Watermark,
};
use qbft::{CUT_OFF_ROUND, Committee, Controller};
use types::{BeaconRole, BeaconVote, Checkpoint, CommitteeDuty, DomainType, Domains, Epoch, Root, SsvFork};

use super::machine::{Claim, Done, Machine, Own, Turn, beacon, vault};
use super::recipes::entry;
use super::seeded::Rng;
use super::standin::{FIRST, SLOT, STANDING, recombine, whole};
use super::tag::Tag;

pub struct Attesting {
    runner: CommitteeRunner,
    view: Option<LocalAttestationData>,
}

fn setup(fork: SsvFork, own: Own) -> CommitteeSetup {
    CommitteeSetup {
        common: CommonSetup {
            fork,
            domain: DomainType([0, 0, 4, 2]),
            committee_id: STANDING.committee_id,
            committee: Committee::new(own.operator, STANDING.operators.clone(), STANDING.thresholds),
            leader: Arc::clone(&STANDING.leader),
            verifier: Arc::new(Tag),
            cut_off: CUT_OFF_ROUND,
            keys: Arc::clone(&STANDING.keys),
        },
        domains: Domains::default(),
        attestation_index: AttestationIndex::Zero,
    }
}

/// Two attesters, of which the first is in the sync committee too.
fn duty() -> CommitteeDuty {
    let validator_duties = vec![
        entry(BeaconRole::Attester, FIRST),
        entry(BeaconRole::SyncCommittee, FIRST),
        entry(BeaconRole::Attester, FIRST + 1),
    ];
    CommitteeDuty { slot: SLOT, validator_duties }
}

/// Some beacon nodes do not answer, some are in another epoch, and some watermarks forbid the attestation.
fn view(own: Own, rng: &mut Rng) -> Option<LocalAttestationData> {
    let checkpoint = |epoch| Checkpoint { epoch: Epoch(epoch), root: Root::repeat_byte(own.head) };
    let mut vote =
        BeaconVote { block_root: Root::repeat_byte(own.head), source: checkpoint(4), target: checkpoint(5) };
    let mut watermark = Watermark { source: Epoch(3), target: Epoch(4) };
    match rng.below(50) {
        0 => return None,
        1 => vote.target.epoch = Epoch(6),
        2 => watermark.target = Epoch(5),
        _ => {}
    }
    Some(LocalAttestationData::with_all_watermarks(vote, vec![watermark]))
}

fn sign(request: &SignRequest, own: Own, rng: &mut Rng) -> Done {
    let claims: Vec<Claim> = request
        .tasks
        .iter()
        .map(|task| {
            let kind = if task.object.is_slashable() { "attestation" } else { "sync message" };
            Claim {
                validator: task.validator,
                subject: (kind, 0),
                root: Domains::default().signing_root(&task.object),
            }
        })
        .collect();
    let answer = |claim: &Claim| SigningResult {
        validator: claim.validator,
        role: if claim.subject.0 == "attestation" { BeaconRole::Attester } else { BeaconRole::SyncCommittee },
        signature: vault(own, claim, rng),
    };
    let answers = claims.iter().map(answer).collect();
    Done::Sign(claims, Input::CommitteeDutySigned(answers))
}

impl Machine for Attesting {
    type Recipe = SsvFork;

    fn new(fork: &SsvFork, own: Own) -> Self {
        Self { runner: CommitteeRunner::new(setup(*fork, own), duty()).unwrap(), view: None }
    }

    fn put_together(&self, fork: &SsvFork, own: Own) -> Self {
        let controller = self.runner.controller().clone();
        let instance = controller.instance(SLOT);
        let progress = RunnerSnapshot {
            running: instance.is_some_and(|instance| instance.start_value().is_some()),
            controller,
            view: self.view.clone(),
            post: self.runner.signatures().entries().collect(),
            decided_value: self.runner.decided_vote().map(|vote| vote.as_ssz_bytes()),
            finished: self.runner.is_finished(),
        };
        let runner = CommitteeRunner::restore(setup(*fork, own), duty(), progress).unwrap();
        Self { runner, view: self.view.clone() }
    }

    fn step(&mut self, input: Input, own: Own, rng: &mut Rng) -> Turn {
        if let Input::AttestationData(Some(view)) = &input {
            self.view = Some(view.clone());
        }
        let step = self.runner.step(input);
        let mut done = Vec::new();
        for effect in step.effects {
            done.push(match effect {
                Effect::BeginConsensus => Done::BeginConsensus,
                Effect::FetchAttestationData => Done::Owed(Input::AttestationData(view(own, rng))),
                Effect::ArmTimer { round } => Done::Timer(round),
                Effect::Broadcast(message) => Done::Send(message),
                Effect::PublishDecided(message) => Done::Publish(message),
                Effect::SignCommitteeDuty(request) => sign(&request, own, rng),
                Effect::Recombine { stage, tasks } => {
                    Done::Owed(Input::Recombined { stage, results: recombine(&tasks) })
                }
                Effect::SubmitCommitteeDuty(submission) => {
                    for object in &submission.objects {
                        let expected = whole(
                            object.duty.validator_index,
                            Domains::default().signing_root(&object.object),
                        );
                        assert!(object.signature == expected, "submitted what is not signed");
                    }
                    let objects = submission.objects.iter();
                    let objects = objects.map(|object| (object.duty.validator_index, object.duty.role));
                    Done::Owed(Input::CommitteeDutySubmitted {
                        objects: objects.collect(),
                        result: beacon(rng),
                    })
                }
                Effect::Reached(Milestone::Decided { .. }) => Done::Decided,
                Effect::Ended(outcome) => {
                    Done::Ended { entry: (outcome.validator, outcome.role), end: outcome.end }
                }
                Effect::Reached(_) | Effect::BadPartialSignature { .. } => continue,
                other @ (Effect::Fetch(_)
                | Effect::FetchPayloadAttestationData
                | Effect::Sign(_)
                | Effect::Submit(_)
                | Effect::Disagrees { .. }) => panic!("{other:?}"),
            });
        }
        Turn { done, refused: step.refusal.is_some() }
    }

    fn decides(&self) -> bool {
        true
    }
    fn entries(&self) -> usize {
        self.runner.duty().validator_duties.len()
    }
    fn has_ended(&self) -> bool {
        self.runner.is_finished()
    }
    fn controller(&self) -> &Controller {
        self.runner.controller()
    }
    fn collectors(&self) -> Vec<&PartialsCollector> {
        vec![self.runner.signatures()]
    }
}
