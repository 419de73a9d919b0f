//! The initiator's side of ceremonies: many at once, each step sent to all participants.

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroUsize;
use std::time::Instant;

use anyhow::Context;
use common::Reporter;
use dkg::committee::Committee;
use dkg::envelope::Signer;
use dkg::fault::{Failure, Fault};
use dkg::initiator::{self, Answer, Answers, Asked, Resigned, split_answers};
use dkg::message::{CeremonyId, ReshareMessage, ResignMessage, limits};
use dkg::output::Validator;
use dkg::terms::Terms;
use futures::future::join_all;
use futures::{StreamExt, TryFutureExt, TryStreamExt, stream};
use rand::RngCore;
use tokio::sync::Semaphore;
use types::OperatorId;

use super::client::Operators;
use super::files::{self, ValidatorFiles};
use super::pace::{Dealing, PER_REPETITION, TRIES, may_be_load};

/// The initiator.
pub struct Initiator<'o> {
    /// The operators that take part.
    pub operators: &'o Operators,
    /// Signs its requests, with a key that was made for this run.
    pub signer: Signer,
    /// The operators that are asked in another version than the signer's: see [`Operators::other_versions`].
    pub versions: BTreeMap<OperatorId, String>,
    /// How many ceremonies are held at once.
    pub at_once: NonZeroUsize,
    /// The chain's name, for the files.
    pub network: String,
    /// For progress and warnings.
    pub out: Box<dyn Reporter>,
}

/// What ceremonies made. The operators do not have the files yet.
pub struct Results {
    /// The files, validator by validator.
    pub made: Vec<ValidatorFiles>,
    validators: Vec<Validator>,
}

fn seed() -> CeremonyId {
    let mut seed = [0; 24];
    rand::rng().fill_bytes(&mut seed);
    CeremonyId(seed)
}

impl Initiator<'_> {
    /// Makes a new validator key for each of the terms. All succeed, or none does.
    ///
    /// # Errors
    /// Which operator did what.
    pub async fn init(&self, committee: &Committee, terms: Vec<Terms>) -> anyhow::Result<Results> {
        let total = u64::try_from(terms.len())?;
        let repetitions = Semaphore::new(self.at_once.get().div_ceil(PER_REPETITION));
        let ceremonies = terms.into_iter().map(|terms| self.new_key(committee, terms, &repetitions));
        self.all(ceremonies, total).await
    }

    /// Nothing of a failed try is used: the next one makes another key.
    async fn new_key(
        &self,
        committee: &Committee,
        terms: Terms,
        repetitions: &Semaphore,
    ) -> anyhow::Result<Validator> {
        let (mut tries, mut turn) = (1, None);
        loop {
            let (asked, body) = Asked::init(&self.signer, committee.clone(), terms, seed())?;
            let answers = self.begin(committee.ids(), "init", &body, limits::ANSWER).await?;
            match self.go_on(asked, answers).await {
                Err(failure) if tries < TRIES && may_be_load(&failure) => self
                    .out
                    .note(format_args!("{failure}. Trying the validator with nonce {} again", terms.nonce)),
                made => return Ok(made?),
            }
            tries += 1;
            if turn.is_none() {
                turn = Some(repetitions.acquire().await?);
            }
        }
    }

    /// Sends the request that begins ceremonies, to each operator in its version. Later messages' versions are not looked at.
    async fn begin(
        &self,
        to: impl Iterator<Item = OperatorId>,
        path: &str,
        body: &[u8],
        limit: usize,
    ) -> anyhow::Result<Answers> {
        let mut by_version = BTreeMap::<_, Vec<_>>::new();
        to.for_each(|id| by_version.entry(self.versions.get(&id)).or_default().push(id));
        let mut posts = Vec::new();
        for (version, ids) in by_version {
            let own = match version {
                Some(version) => Some(self.signer.reissue(body, crate::version(version)?)?),
                None => None,
            };
            posts.push(
                async move { self.operators.post(ids, path, own.as_deref().unwrap_or(body), limit).await },
            );
        }
        Ok(join_all(posts).await.into_iter().flatten().collect())
    }

    /// Signs anew for existing keys of one committee.
    ///
    /// # Errors
    /// As [`Self::init`].
    pub async fn resign(
        &self,
        committee: &Committee,
        messages: Vec<ResignMessage>,
        signature: &[u8],
    ) -> anyhow::Result<Results> {
        let (resigned, body) = Resigned::ask(&self.signer, messages, signature, seed())?;
        let answers = self.begin(committee.ids(), "resign", &body, limits::ANSWERS).await?;
        let validators = resigned.outputs(answers, &mut rand::rng())?;
        self.results(validators)
    }

    /// Gives existing keys to other operators. Those that lose theirs have a reason to stand in the way, and a quorum of the old ones is enough: what fails
    /// because of them is tried again without them.
    ///
    /// # Errors
    /// As [`Self::init`].
    pub async fn reshare(&self, messages: Vec<ReshareMessage>, signature: &[u8]) -> anyhow::Result<Results> {
        let leaving = leaving(&messages);
        let mut without = BTreeSet::new();
        loop {
            let failure = match self.reshare_without(&without, messages.clone(), signature).await {
                Ok(results) => return Ok(results),
                Err(failure) => failure,
            };
            let named = failure.downcast_ref::<Failure>().map_or(&[][..], |failure| &failure.faults);
            let in_the_way: BTreeSet<OperatorId> =
                named.iter().map(|(id, _)| *id).filter(|id| leaving.contains(id)).collect();
            if in_the_way.is_subset(&without) {
                return Err(failure);
            }
            without.extend(in_the_way);
            let names: Vec<_> = without.iter().map(ToString::to_string).collect();
            self.out.note(format_args!(
                "{failure}. Trying again without operator {}, which will have no share any more",
                names.join(", ")
            ));
        }
    }

    async fn reshare_without(
        &self,
        without: &BTreeSet<OperatorId>,
        messages: Vec<ReshareMessage>,
        signature: &[u8],
    ) -> anyhow::Result<Results> {
        let (ceremonies, body) = initiator::reshare(&self.signer, messages, signature, seed())?;
        let first = ceremonies.first().context("there is no validator")?;
        let participants = first.participants().filter(|id| !without.contains(id));
        let mut answers = self.begin(participants, "reshare", &body, limits::ANSWERS).await?;
        answers.extend(without.iter().map(|id| (*id, Answer::Silent("it was not asked".to_owned()))));
        let total = ceremonies.len();
        let ceremonies = ceremonies.into_iter().zip(split_answers(answers, total));
        let ceremonies = ceremonies.map(|(asked, answers)| self.go_on(asked, answers).err_into());
        self.all(ceremonies, u64::try_from(total)?).await
    }

    /// Runs ceremonies beside each other and gives their results in order. The first failure ends all.
    async fn all(
        &self,
        ceremonies: impl Iterator<Item = impl Future<Output = anyhow::Result<Validator>>>,
        total: u64,
    ) -> anyhow::Result<Results> {
        let (mut progress, mut done) = (self.out.begin("ceremonies", total), 0);
        let made = stream::iter(ceremonies).buffered(self.at_once.get()).inspect_ok(|_| {
            done += 1;
            progress(done);
        });
        let validators: Vec<Validator> = made.try_collect().await?;
        drop(progress);
        self.results(validators)
    }

    async fn go_on(&self, mut asked: Asked, answers: Answers) -> Result<Validator, Failure> {
        let body = asked.exchanges(&self.signer, answers)?;
        let participants: Vec<OperatorId> = asked.participants().collect();
        let began = Instant::now();
        let (answers, answered) = self.operators.post_timed(participants, "dkg", &body, limits::ANSWER).await;
        let body = asked.deals(&self.signer, answers)?;
        let dealing = Dealing { answered, passed_on: began.elapsed() };
        let committee: Vec<OperatorId> = asked.committee().ids().collect();
        let answers = self.operators.post(committee, "dkg", &body, limits::ANSWER).await;
        asked.outputs(answers, &mut rand::rng()).map_err(|failure| dealing.explain(failure))
    }

    /// The files of all validators, checked.
    fn results(&self, validators: Vec<Validator>) -> anyhow::Result<Results> {
        let made: Vec<ValidatorFiles> =
            validators.iter().map(|validator| ValidatorFiles::of(validator, &self.network)).collect();
        for one in &made {
            one.verify().context("the finished files do not pass their own check")?;
        }
        Ok(Results { made, validators })
    }

    /// Gives the operators their copies. To be called when the own ones are on disk: operators keep nothing of what failed.
    ///
    /// # Errors
    /// The files do not fit into a message.
    pub async fn hand_over(&self, results: &Results) -> anyhow::Result<()> {
        let Results { made, validators } = results;
        let each = validators.iter().zip(made).map(|(validator, made)| self.hand_over_one(validator, made));
        stream::iter(each).buffered(self.at_once.get()).try_collect::<()>().await
    }

    /// An operator that does not keep the files has its share all the same: it is in the proofs.
    async fn hand_over_one(&self, validator: &Validator, made: &ValidatorFiles) -> anyhow::Result<()> {
        let deposit = serde_json::to_vec(&made.deposit)?;
        let shares = serde_json::to_vec(&files::keyshares(made))?;
        let proofs = serde_json::to_vec(&made.proofs)?;
        let body = initiator::results(&self.signer, validator, &deposit, &shares, &proofs)?;
        let answers = self.operators.post(validator.committee.ids(), "results", &body, limits::ERROR).await;
        for (id, answer) in answers {
            let fault = match answer {
                Answer::Body(_) => continue,
                Answer::Refused(body) => Fault::Refused(initiator::error_text(&body)),
                Answer::Silent(why) => Fault::Silent(why),
            };
            let failure = Failure { faults: vec![(id, fault)], other: None };
            self.out.note(format_args!(
                "warning: {failure}, when it was given the files of validator {}. It has its share all the same",
                validator.key
            ));
        }
        Ok(())
    }
}

/// The operators that have shares now and will have none.
fn leaving(messages: &[ReshareMessage]) -> BTreeSet<OperatorId> {
    let Some(ReshareMessage { reshare, .. }) = messages.first() else { return BTreeSet::new() };
    let new: BTreeSet<_> = reshare.new_operators.iter().map(|operator| operator.id).collect();
    reshare.old_operators.iter().map(|operator| operator.id).filter(|id| !new.contains(id)).collect()
}
