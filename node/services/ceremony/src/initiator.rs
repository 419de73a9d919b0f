//! The initiator's side of ceremonies: many at once, each step sent to all participants.

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroUsize;
use std::time::Instant;

use anyhow::Context;
use common::Reporter;
use crypto::rsa::OperatorPrivateKey;
use dkg::committee::Committee;
use dkg::envelope::Signer;
use dkg::fault::{Failure, Fault};
use dkg::initiator::{self, Answer, Answers, Asked, Resigned, split_answers};
use dkg::message::{CeremonyId, ReshareMessage, ResignMessage, limits};
use dkg::output::Validator;
use dkg::protocol::Protocol;
use dkg::terms::{Agreement, Terms};
use futures::future::join_all;
use futures::{StreamExt, TryFutureExt, TryStreamExt, stream};
use parking_lot::Mutex;
use rand::Rng;
use tokio::sync::Semaphore;
use tokio::time::sleep;
use types::OperatorId;
use types::rules::ShareLayout;

use super::client::{Operators, RESULT_TIMEOUT, RETRY_PAUSE, TIMEOUT};
use super::files::{self, ValidatorFiles};
use super::pace::{CEREMONIES_PER_RETRY, DEALING_AT_ONCE, DealTimings, TRIES, is_retryable};
use super::version;
use super::versions::Versions;

/// The initiator.
pub struct Initiator<'o> {
    operators: &'o Operators,
    /// Signs requests, with a key generated for this run.
    signer: Signer,
    versions: Versions,
    /// The layout of the shares to make.
    layout: ShareLayout,
    /// Max concurrent ceremonies.
    at_once: NonZeroUsize,
    /// Deal permits.
    dealing: Semaphore,
    /// The chain's name, for the files.
    network: String,
    /// For progress and warnings.
    out: Box<dyn Reporter>,
}

/// Ceremony results, not yet sent to the operators.
pub struct Results {
    /// The files, validator by validator.
    pub made: Vec<ValidatorFiles>,
    validators: Vec<Validator>,
}

fn random_ceremony_id() -> CeremonyId {
    let mut seed = [0; 24];
    rand::rng().fill_bytes(&mut seed);
    CeremonyId(seed)
}

impl<'o> Initiator<'o> {
    /// Generates a key for this run, and queries the operators' versions. Unless a version is `given`,
    /// announces that of `committee`, the share holders, if it makes shares of this `layout`.
    ///
    /// # Errors
    /// Key generation fails, or a bad version.
    pub async fn new(
        operators: &'o Operators,
        committee: &Committee,
        layout: ShareLayout,
        given: Option<&str>,
        at_once: NonZeroUsize,
        network: String,
        out: Box<dyn Reporter>,
    ) -> anyhow::Result<Self> {
        let key =
            OperatorPrivateKey::generate().context("cannot generate the initiator key for this ceremony")?;
        let needed: Vec<_> = committee.ids().collect();
        let protocol = Protocol::of_layout(layout);
        let versions = Versions::agree(protocol, given, operators.versions().await, &needed);
        if given.is_none() && !versions.is_known() {
            out.note(format_args!(
                "note: announcing version {} to match the operators. Capstan implements DKG protocol {}, and verifies every result",
                versions.announced(),
                protocol.version()
            ));
        }
        let signer = Signer::new(key, version(versions.announced())?);
        Ok(Self {
            operators,
            signer,
            versions,
            layout,
            at_once,
            dealing: Semaphore::new(DEALING_AT_ONCE),
            network,
            out,
        })
    }

    /// The operators' versions.
    #[must_use]
    pub const fn versions(&self) -> &Versions {
        &self.versions
    }

    /// Makes a new validator key for each of the terms. All succeed, or none does.
    ///
    /// # Errors
    /// An operator failed.
    pub async fn init(&self, committee: &Committee, terms: Vec<Terms>) -> anyhow::Result<Results> {
        let total = u64::try_from(terms.len())?;
        let repetitions = Semaphore::new(self.at_once.get().div_ceil(CEREMONIES_PER_RETRY));
        let ceremonies = terms.into_iter().map(|terms| self.new_key(committee, terms, &repetitions));
        self.run_all(ceremonies, total).await
    }

    /// Generates one key, with retries that each start from scratch.
    async fn new_key(
        &self,
        committee: &Committee,
        terms: Terms,
        repetitions: &Semaphore,
    ) -> anyhow::Result<Validator> {
        let agreement = Agreement { terms, layout: self.layout };
        let mut tries = 1;
        let mut turn = None;
        loop {
            let (asked, body) =
                Asked::init(&self.signer, committee.clone(), agreement, random_ceremony_id())?;
            let answers = self.begin(committee.ids(), "init", &body, limits::ANSWER).await?;
            let failure = match self.run_rounds(asked, answers).await {
                Err(failure)
                    if tries < TRIES && is_retryable(&failure, |id| self.versions.has_answered(id)) =>
                {
                    failure
                }
                made => return Ok(made?),
            };
            self.out.note(format_args!("{failure}. Retrying the validator with nonce {}", terms.nonce));
            if failure.faults.iter().any(|(_, fault)| matches!(fault, Fault::Silent(_))) {
                sleep(RETRY_PAUSE).await;
            }
            tries += 1;
            if turn.is_none() {
                turn = Some(repetitions.acquire().await?);
            }
        }
    }

    /// Sends the first request of ceremonies, to each operator in its protocol version. Later messages'
    /// versions are ignored.
    async fn begin(
        &self,
        to: impl Iterator<Item = OperatorId>,
        path: &str,
        body: &[u8],
        limit: usize,
    ) -> anyhow::Result<Answers> {
        let asked = to.map(|id| (id, self.versions.version_for(id)));
        let mut answers = self.post_with_versions(asked, path, body, limit).await?;
        let refusal = |(id, answer): (&OperatorId, &Answer)| {
            if let Answer::Refused(body) = answer { Some((*id, initiator::error_text(body))) } else { None }
        };
        let refusals: Vec<_> = answers.iter().filter_map(refusal).collect();
        let again = refusals.iter().filter_map(|(id, text)| Some((*id, self.versions.wanted_by(text)?)));
        answers.extend(self.post_with_versions(again, path, body, limit).await?);
        Ok(answers)
    }

    /// Sends one request to operators, announcing to each the version that is given with it.
    async fn post_with_versions(
        &self,
        to: impl Iterator<Item = (OperatorId, &str)>,
        path: &str,
        body: &[u8],
        limit: usize,
    ) -> anyhow::Result<Answers> {
        let mut by_version = BTreeMap::<_, Vec<_>>::new();
        to.for_each(|(id, own)| by_version.entry(own).or_default().push(id));
        let mut posts = Vec::new();
        for (own, ids) in by_version {
            let is_other = own != self.versions.announced();
            let own = if is_other { Some(self.signer.reissue(body, version(own)?)?) } else { None };
            posts.push(
                async move { self.operators.post(ids, path, own.as_deref().unwrap_or(body), limit).await },
            );
        }
        Ok(join_all(posts).await.into_iter().flatten().collect())
    }

    /// Re-signs with a committee's existing keys.
    ///
    /// # Errors
    /// As [`Self::init`].
    pub async fn resign(
        &self,
        committee: &Committee,
        messages: Vec<ResignMessage>,
        signature: &[u8],
    ) -> anyhow::Result<Results> {
        let (resigned, body) = Resigned::ask(&self.signer, messages, signature, random_ceremony_id())?;
        let answers = self.begin(committee.ids(), "resign", &body, limits::ANSWERS).await?;
        let validators = resigned.outputs(answers, &mut rand::rng())?;
        self.results(validators)
    }

    /// Reshares existing keys to other operators. Leaving operators have a motive to obstruct, and a quorum
    /// of the old ones is enough, so a failure that they cause is retried without them.
    ///
    /// # Errors
    /// As [`Self::init`].
    pub async fn reshare(&self, messages: Vec<ReshareMessage>, signature: &[u8]) -> anyhow::Result<Results> {
        let (leaving, spare) = leaving_operators(&messages);
        let mut without = BTreeSet::new();
        loop {
            let failure = match self.reshare_without(&without, messages.clone(), signature).await {
                Ok(results) => return Ok(results),
                Err(failure) => failure,
            };
            let named = failure.downcast_ref::<Failure>().map_or(&[][..], |failure| &failure.faults);
            let in_the_way: BTreeSet<OperatorId> =
                named.iter().map(|(id, _)| *id).filter(|id| leaving.contains(id)).collect();
            // A required operator would refuse the retry too.
            let is_needed_refusal = |(id, fault): &(OperatorId, Fault)| {
                !leaving.contains(id) && matches!(fault, Fault::Refused(_))
            };
            if in_the_way.is_subset(&without)
                || in_the_way.union(&without).count() > spare
                || named.iter().any(is_needed_refusal)
            {
                return Err(failure);
            }
            without.extend(in_the_way);
            let names: Vec<_> = without.iter().map(ToString::to_string).collect();
            self.out.note(format_args!(
                "{failure}. Retrying without operator {}, which will no longer have a share",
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
        let (ceremonies, body) = initiator::reshare(&self.signer, messages, signature, random_ceremony_id())?;
        let first = ceremonies.first().context("no validators in the request")?;
        let participants = first.participants().filter(|id| !without.contains(id));
        let mut answers = self.begin(participants, "reshare", &body, limits::ANSWERS).await?;
        answers.extend(without.iter().map(|id| (*id, Answer::Silent("not contacted".to_owned()))));
        let total = ceremonies.len();
        let ceremonies = ceremonies.into_iter().zip(split_answers(answers, total));
        let ceremonies = ceremonies.map(|(asked, answers)| self.run_rounds(asked, answers).err_into());
        self.run_all(ceremonies, u64::try_from(total)?).await
    }

    /// Runs ceremonies concurrently and returns their results in order. The first failure ends all.
    async fn run_all(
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

    async fn run_rounds(&self, mut asked: Asked, answers: Answers) -> Result<Validator, Failure> {
        let body = asked.exchanges(&self.signer, answers)?;
        let participants: Vec<OperatorId> = asked.participants().collect();
        let tolerated = participants.len().saturating_sub(1) / 3;
        // The semaphore is never closed.
        let turn = self.dealing.acquire().await;
        let began = Instant::now();
        let (answers, answered) =
            self.operators.post_timed(participants, "dkg", &body, limits::ANSWER, TIMEOUT).await;
        drop(turn);
        let body = asked.deals(&self.signer, answers)?;
        let committee: Vec<OperatorId> = asked.committee().ids().collect();
        let passed_on = began.elapsed();
        let (answers, finished) =
            self.operators.post_timed(committee, "dkg", &body, limits::ANSWER, RESULT_TIMEOUT).await;
        let dealing = DealTimings { answered, passed_on, finished, tolerated };
        asked.outputs(answers, &mut rand::rng()).map_err(|failure| dealing.explain(failure))
    }

    /// Builds and verifies all output files.
    fn results(&self, validators: Vec<Validator>) -> anyhow::Result<Results> {
        let made: Vec<ValidatorFiles> =
            validators.iter().map(|validator| ValidatorFiles::of(validator, &self.network)).collect();
        for one in &made {
            one.verify().context("the ceremony's output files failed verification")?;
        }
        Ok(Results { made, validators })
    }

    /// Sends the operators their copies. Call it once our files are on disk, so that operators keep nothing
    /// of a failure.
    ///
    /// # Errors
    /// The files do not fit into a message.
    pub async fn hand_over(&self, results: &Results) -> anyhow::Result<()> {
        let Results { made, validators } = results;
        let silent = Mutex::default();
        let each =
            validators.iter().zip(made).map(|(validator, made)| self.hand_over_one(validator, made, &silent));
        stream::iter(each).buffered(self.at_once.get()).try_collect::<()>().await
    }

    /// Sends one validator's files. A failure only warns: the operator's share is in the proofs. Operators in
    /// `silent` are skipped.
    async fn hand_over_one(
        &self,
        validator: &Validator,
        made: &ValidatorFiles,
        silent: &Mutex<BTreeSet<OperatorId>>,
    ) -> anyhow::Result<()> {
        let deposit = serde_json::to_vec(&made.deposit)?;
        let shares = serde_json::to_vec(&files::keyshares(made))?;
        let proofs = serde_json::to_vec(&made.proofs)?;
        let body = initiator::results(&self.signer, validator, &deposit, &shares, &proofs)?;
        let to: Vec<_> = validator.committee.ids().filter(|id| !silent.lock().contains(id)).collect();
        let answers = self.operators.post(to, "results", &body, limits::ERROR).await;
        for (id, answer) in answers {
            let fault = match answer {
                Answer::Body(_) => continue,
                Answer::Refused(body) => Fault::Refused(initiator::error_text(&body)),
                Answer::Silent(why) if silent.lock().insert(id) => Fault::Silent(why),
                Answer::Silent(_) => continue,
            };
            let failure = Failure { faults: vec![(id, fault)], ..Failure::default() };
            self.out.note(format_args!(
                "warning: {failure}. The result files of validator {} may not have reached that operator, but it still has its share",
                validator.key
            ));
        }
        Ok(())
    }
}

/// Returns the operators that lose their shares, and how many old operators exceed the threshold.
fn leaving_operators(messages: &[ReshareMessage]) -> (BTreeSet<OperatorId>, usize) {
    let Some(ReshareMessage { reshare, .. }) = messages.first() else { return Default::default() };
    let new: BTreeSet<_> = reshare.new_operators.iter().map(|operator| operator.id).collect();
    let old = || reshare.old_operators.iter().map(|operator| operator.id);
    let spare = old().count().saturating_sub(usize::try_from(reshare.old_threshold).unwrap_or(usize::MAX));
    (old().filter(|id| !new.contains(id)).collect(), spare)
}
