//! A node's side of `capstan signer`.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use common::sync::Mutex;
use common::time::unix_millis;
use operator::{MessageSigner, SignError};
use registry::{ArmFailed, ShareFault, ShareKey, ShareOpener};
use types::rules::ForkRow;
use types::{ByteList, ChainRules, Epoch, PublicKeyBytes, Root, RsaSignature, SignatureBytes, SsvMessage};
use vault::{
    EncryptedShare, PendingSignatures, RemoteSigning, Request, SignRefusal, SignerId, SigningRootCache,
    Watermarks,
};

use crate::RemoteSigner;
use crate::connection::{Connection, Target};
use crate::error::{Result, SignerError};
use crate::health::{Health, Status};
use crate::pool::{Borrowed, Pool};
use crate::shares::Shares;
use crate::wire::{
    Answer, BATCH, Ciphertext, Load, Question, ShareToLoad, SignRequest, Verdict, batch, frame,
};

/// Between two attempts to reach a signer that is restarting.
const RETRY_PAUSE: Duration = Duration::from_millis(25);

/// The signer of a node that has neither its operator key nor a share.
pub struct Client {
    target: Target,
    chain: Arc<ChainRules>,
    pool: Pool,
    health: Health,
    shares: Shares,
    /// The run of the signer that the shares were loaded into.
    instance: AtomicU64,
    /// Held while shares are loaded. After a restart of the signer every duty lacks the same ones, and each costs it a decryption.
    loading: Mutex<()>,
    /// A scheduled fork that this run of the signer does not know.
    unknown_fork: Mutex<Option<ForkRow>>,
}

impl Client {
    /// Nothing is sent yet.
    #[must_use]
    pub fn new(target: Target, chain: Arc<ChainRules>) -> Self {
        let health = Health::new("capstan", target.endpoint.to_string());
        Self {
            target,
            chain,
            pool: Pool::default(),
            health,
            shares: Shares::default(),
            instance: AtomicU64::new(0),
            loading: Mutex::default(),
            unknown_fork: Mutex::default(),
        }
    }

    fn borrow(&self) -> Result<Borrowed<'_>> {
        self.pool.take(self.target.timeout, || self.target.open(&self.chain))
    }

    /// Repeats a failed exchange on a new connection until the timeout, which bridges a restart of the signer.
    fn retry<T>(&self, begun: Instant, mut attempt: impl FnMut() -> Result<T>) -> Result<T> {
        loop {
            let outcome = attempt();
            if matches!(outcome, Err(SignerError::Unreachable(_))) {
                self.pool.close_idle();
                if begun.elapsed() + RETRY_PAUSE < self.target.timeout && self.health.require_up().is_ok() {
                    std::thread::sleep(RETRY_PAUSE);
                    continue;
                }
            }
            return outcome.inspect_err(|error| self.health.note_error(error));
        }
    }

    /// Sends a question now. The returned function waits for its answer.
    fn begin(&self, question: &Question) -> impl FnOnce() -> Result<Answer> + use<'_> {
        let (begun, frame) = (Instant::now(), frame(question));
        let send = move || {
            let mut borrowed = self.borrow()?;
            borrowed.connection.send(&frame).map(|()| borrowed)
        };
        let first = self.health.require_up().map(|()| send());
        move || {
            let mut first = Some(first?);
            self.retry(begun, || finish(first.take().unwrap_or_else(&send)?, Connection::receive))
        }
    }

    fn ask(&self, question: &Question) -> Result<Answer> {
        self.begin(question)()
    }

    fn load(&self, shares: &[(EncryptedShare, Watermarks)]) -> Result<()> {
        let to_load =
            |&(ref share, Watermarks { source, target, slot }): &(EncryptedShare, Watermarks)| ShareToLoad {
                validator: share.signer.validator,
                ciphertext: ciphertext(&share.ciphertext, share.signer.share),
                source,
                target,
                slot,
            };
        let load = Load { unix_millis: unix_millis(), shares: batch(shares.iter().map(to_load)) };
        let Answer::Loaded(taken) = self.ask(&Question::Load(load))? else {
            return Err(SignerError::Malformed);
        };
        for (index, (share, _)) in shares.iter().enumerate() {
            let is_taken = taken.get(index) == Some(&true);
            if !is_taken {
                tracing::error!(validator = %share.signer.validator, "the signer rejected this share: its slashing protection database is full, or it cannot decrypt the share");
            }
            self.shares.note_offered(&share.signer, is_taken);
        }
        Ok(())
    }

    /// The verdicts in an answer. If the signer lacks shares, as after its restart, they are loaded and the batch is asked for again.
    fn verdicts(&self, requests: &[Request], answer: Answer) -> Result<Vec<Verdict>> {
        let read = |answer| {
            if let Answer::Signed(verdicts) = answer
                && verdicts.len() == requests.len()
            {
                return Ok(verdicts.into_vec());
            }
            Err(SignerError::Malformed)
        };
        let verdicts = read(answer)?;
        if !verdicts.iter().any(|verdict| matches!(verdict, Verdict::NotLoaded(_))) {
            return Ok(verdicts);
        }
        let _alone = self.loading.lock();
        // Another duty may have loaded them meanwhile.
        let verdicts = read(self.ask(&sign_question(requests))?)?;
        let lacking =
            requests.iter().zip(&verdicts).filter(|(_, verdict)| matches!(verdict, Verdict::NotLoaded(_)));
        let lacking: Vec<_> = lacking.filter_map(|(request, _)| self.shares.get(&request.signer)).collect();
        if lacking.is_empty() || self.load(&lacking).is_err() {
            return Ok(verdicts);
        }
        read(self.ask(&sign_question(requests))?)
    }

    /// The first scheduled fork whose messages the signer would refuse.
    fn find_unknown_fork(&self) -> Result<Option<ForkRow>> {
        for fork in self.chain.network.forks.rows().iter().filter(|fork| fork.epoch != Epoch::FAR_FUTURE) {
            match self.ask(&Question::KnowsDomain(fork.domain)) {
                Ok(Answer::Accepted(false)) => return Ok(Some(*fork)),
                // A signer from before this question refuses it.
                Ok(_) | Err(SignerError::Refused(_)) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(None)
    }

    fn try_maintain(&self) -> Result<bool> {
        let check = || finish(self.borrow()?, |connection| self.target.check(connection));
        let (about, round_trip) = self.retry(Instant::now(), check)?;
        self.health.note_up(Some(about.version.read()), round_trip);
        if self.instance.load(Ordering::Relaxed) != about.instance {
            self.shares.note_held(|_| false);
            let fork = self.find_unknown_fork()?;
            *self.unknown_fork.lock() = fork;
            self.instance.store(about.instance, Ordering::Relaxed);
        }
        let released = self.shares.released(BATCH);
        if !released.is_empty() {
            self.ask(&Question::Unload(batch(released.iter().map(|signer| (*signer).into()))))?;
            self.shares.note_dropped(&released);
        }
        let _alone = self.loading.lock();
        let missing = self.shares.missing(BATCH);
        if !missing.is_empty() {
            self.load(&missing)?;
        }
        Ok(missing.len().max(released.len()) == BATCH)
    }
}

/// Completes an exchange, and keeps the connection if it went well.
fn finish<T>(mut borrowed: Borrowed<'_>, exchange: impl FnOnce(&mut Connection) -> Result<T>) -> Result<T> {
    exchange(&mut borrowed.connection).inspect(|_| borrowed.give_back())
}

fn signature(request: &Request, expected: Root, verdict: Verdict) -> Result<SignatureBytes, SignRefusal> {
    let why = match verdict {
        Verdict::Signed((root, signature)) if root == expected => return Ok(signature),
        Verdict::Signed(_) => {
            "it computes a different signing root: upgrade it to the node's version".to_owned()
        }
        Verdict::NotLoaded(_) => "it does not hold the share".to_owned(),
        Verdict::Refused(why) => why.read(),
    };
    tracing::warn!(validator = %request.signer.validator, "the signer refused: {why}");
    Err(SignRefusal::SignerRefused)
}

fn sign_question(requests: &[Request]) -> Question {
    Question::Sign(batch(requests.iter().map(SignRequest::of)))
}

/// A ciphertext that is too long is sent empty: neither would decrypt.
fn ciphertext(bytes: &[u8], share: PublicKeyBytes) -> Ciphertext {
    Ciphertext { share, bytes: ByteList::try_from(bytes).unwrap_or_default() }
}

impl RemoteSigning for Client {
    fn hold(&self, share: EncryptedShare, watermarks: Watermarks) {
        self.shares.hold(share, watermarks);
    }

    fn release(&self, signer: SignerId) {
        self.shares.release(signer);
    }

    fn sign<'a>(&'a self, requests: &'a [Request]) -> PendingSignatures<'a> {
        let mut batches = requests.chunks(BATCH).map(|part| (part, self.begin(&sign_question(part))));
        let first = batches.next();
        Box::new(move || {
            let (mut answers, mut roots) =
                (Vec::with_capacity(requests.len()), SigningRootCache::new(&self.chain));
            for (part, wait) in first.into_iter().chain(batches) {
                match wait().and_then(|answer| self.verdicts(part, answer)) {
                    Ok(verdicts) => {
                        answers.extend(part.iter().zip(verdicts).map(|(request, verdict)| {
                            signature(request, roots.root_for(&request.message), verdict)
                        }));
                    }
                    Err(error) => answers.extend(part.iter().map(|_| Err(error.refusal()))),
                }
            }
            self.shares.note_signed(requests, &answers);
            self.health.count(&answers);
            answers
        })
    }

    fn keeps_history(&self) -> bool {
        true
    }
}

impl ShareOpener for Client {
    fn check(
        &self,
        bytes: &[u8],
        registered: &PublicKeyBytes,
    ) -> Result<Result<ShareKey, ShareFault>, ArmFailed> {
        let Answer::Accepted(is_usable) = self.ask(&Question::Check(ciphertext(bytes, *registered)))? else {
            return Err(SignerError::Malformed.into());
        };
        Ok(is_usable.then(|| ShareKey::Encrypted(bytes.to_vec())).ok_or(ShareFault::Rejected))
    }

    fn reopen(&self, bytes: &[u8], _registered: &PublicKeyBytes) -> Option<ShareKey> {
        Some(ShareKey::Encrypted(bytes.to_vec()))
    }
}

impl MessageSigner for Client {
    fn sign_message(&self, message: &SsvMessage) -> Result<RsaSignature, SignError> {
        match self.ask(&Question::SignMessage(message.clone())) {
            Ok(Answer::MessageSigned(signature)) => Ok(signature),
            other => {
                let error = other.err().unwrap_or(SignerError::Malformed);
                self.health.count(&[Err(error.refusal())]);
                Err(SignError::Remote(error.into()))
            }
        }
    }
}

impl RemoteSigner for Client {
    fn maintain(&self) -> bool {
        // Each failure is logged where it happens.
        self.try_maintain().unwrap_or(false)
    }

    fn status(&self) -> Status {
        let mut status = self.health.status(&self.shares);
        if let Some(ForkRow { fork, epoch, .. }) = *self.unknown_fork.lock() {
            let why = format!(
                "from epoch {epoch} on ({fork}) the signer refuses every message: update it to the node's version and network file"
            );
            // By the clock, because a standby sends no message that could be refused.
            if self.chain.epoch_at(unix_millis()) >= Some(epoch) {
                status.problem.get_or_insert(SignerError::Unfit(why.clone()));
            }
            status.warning = Some(why);
        }
        status
    }
}
