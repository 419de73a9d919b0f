//! The client of `capstan signer`.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use common::time::unix_millis;
use operator::{MessageSigner, SignError};
use parking_lot::Mutex;
use registry::{ArmFailed, ShareFault, ShareKey, ShareOpener};
use types::rules::ForkRow;
use types::status::SignerKind;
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
    BATCH, Ciphertext, Load, ShareToLoad, SignRequest, Verdict, WireRequest, WireResponse, batch, frame,
};

/// Pause between attempts to reach a restarting signer.
const RETRY_PAUSE: Duration = Duration::from_millis(25);

/// A client of `capstan signer`, which holds all of the node's keys.
pub struct Client {
    target: Target,
    chain: Arc<ChainRules>,
    pool: Pool,
    health: Health,
    shares: Shares,
    /// Id of the signer process that has our shares loaded.
    instance: AtomicU64,
    /// Held while shares are loaded. After a signer restart all duties miss the same shares, and each load
    /// costs a decryption.
    loading: Mutex<()>,
    /// A scheduled fork that the running signer does not know.
    unknown_fork: Mutex<Option<ForkRow>>,
}

impl Client {
    /// Does not connect.
    #[must_use]
    pub fn new(target: Target, chain: Arc<ChainRules>) -> Self {
        let health = Health::new(SignerKind::Capstan, target.endpoint.to_string());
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

    /// Repeats a failed exchange on a new connection until the timeout, which bridges a restart of the
    /// signer.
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

    /// Sends a request now. The returned closure waits for the response.
    fn start_call(&self, request: &WireRequest) -> impl FnOnce() -> Result<WireResponse> + use<'_> {
        let (begun, frame) = (Instant::now(), frame(request));
        let send = move || {
            let mut borrowed = self.borrow()?;
            borrowed.connection.send(&frame).map(|()| borrowed)
        };
        let first = self.health.require_up().map(|()| send());
        move || {
            let mut first = Some(first?);
            self.retry(begun, || finish_exchange(first.take().unwrap_or_else(&send)?, Connection::receive))
        }
    }

    fn call(&self, request: &WireRequest) -> Result<WireResponse> {
        self.start_call(request)()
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
        let WireResponse::Loaded(taken) = self.call(&WireRequest::Load(load))? else {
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

    /// Extracts the verdicts from a response. If the signer lacks shares, as after a restart, loads them and
    /// repeats the request.
    fn verdicts_with_reload(&self, requests: &[Request], answer: WireResponse) -> Result<Vec<Verdict>> {
        let read = |answer| {
            if let WireResponse::Signed(verdicts) = answer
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
        let verdicts = read(self.call(&to_wire_request(requests))?)?;
        let lacking =
            requests.iter().zip(&verdicts).filter(|(_, verdict)| matches!(verdict, Verdict::NotLoaded(_)));
        let lacking: Vec<_> = lacking.filter_map(|(request, _)| self.shares.get(&request.signer)).collect();
        if lacking.is_empty() || self.load(&lacking).is_err() {
            return Ok(verdicts);
        }
        read(self.call(&to_wire_request(requests))?)
    }

    /// The first scheduled fork whose messages the signer would refuse.
    fn find_unknown_fork(&self) -> Result<Option<ForkRow>> {
        for fork in self.chain.network.forks.rows().iter().filter(|fork| fork.epoch != Epoch::FAR_FUTURE) {
            if matches!(self.call(&WireRequest::KnowsDomain(fork.domain))?, WireResponse::Accepted(false)) {
                return Ok(Some(*fork));
            }
        }
        Ok(None)
    }

    fn try_maintain(&self) -> Result<bool> {
        let check = || finish_exchange(self.borrow()?, |connection| self.target.check(connection));
        let (info, round_trip) = self.retry(Instant::now(), check)?;
        self.health.note_up(Some(info.version.read()), round_trip);
        if self.instance.load(Ordering::Relaxed) != info.instance {
            self.shares.note_held(|_| false);
            let fork = self.find_unknown_fork()?;
            *self.unknown_fork.lock() = fork;
            self.instance.store(info.instance, Ordering::Relaxed);
        }
        let released = self.shares.released(BATCH);
        if !released.is_empty() {
            self.call(&WireRequest::Unload(batch(released.iter().map(|signer| (*signer).into()))))?;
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

/// Completes an exchange; on success, pools the connection again.
fn finish_exchange<T>(
    mut borrowed: Borrowed<'_>,
    exchange: impl FnOnce(&mut Connection) -> Result<T>,
) -> Result<T> {
    exchange(&mut borrowed.connection).inspect(|_| borrowed.give_back())
}

fn signature_from_verdict(
    request: &Request,
    expected: Root,
    verdict: Verdict,
) -> Result<SignatureBytes, SignRefusal> {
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

fn to_wire_request(requests: &[Request]) -> WireRequest {
    WireRequest::Sign(batch(requests.iter().map(SignRequest::of)))
}

/// An oversized ciphertext is sent empty: neither would decrypt.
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
        let mut batches = requests.chunks(BATCH).map(|part| (part, self.start_call(&to_wire_request(part))));
        let first = batches.next();
        Box::new(move || {
            let (mut answers, mut roots) =
                (Vec::with_capacity(requests.len()), SigningRootCache::new(&self.chain));
            for (part, wait) in first.into_iter().chain(batches) {
                match wait().and_then(|answer| self.verdicts_with_reload(part, answer)) {
                    Ok(verdicts) => {
                        answers.extend(part.iter().zip(verdicts).map(|(request, verdict)| {
                            signature_from_verdict(
                                request,
                                roots.root_for(request.slot, &request.object),
                                verdict,
                            )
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
        let WireResponse::Accepted(is_usable) =
            self.call(&WireRequest::Check(ciphertext(bytes, *registered)))?
        else {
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
        match self.call(&WireRequest::SignMessage(message.clone())) {
            Ok(WireResponse::MessageSigned(signature)) => Ok(signature),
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

    fn discard(&self, signers: &[SignerId]) {
        self.shares.discard(signers);
    }

    fn status(&self) -> Status {
        let mut status = self.health.status(&self.shares);
        if let Some(ForkRow { fork, epoch, .. }) = *self.unknown_fork.lock() {
            let why = format!(
                "from epoch {epoch} on ({fork}) the signer refuses every message: update it to the node's version and network file"
            );
            // Use the clock: a standby sends no message that could be refused.
            if self.chain.epoch_at(unix_millis()) >= Some(epoch) {
                status.problem.get_or_insert(SignerError::Unfit(why.clone()));
            }
            status.warning = Some(why);
        }
        status
    }
}
