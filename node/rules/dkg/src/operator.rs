//! The operator's side: a handler for each HTTP endpoint.

use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use rand::CryptoRng;
use types::OperatorId;

use crate::ceremonies::Ceremonies;
use crate::ceremony::Ceremony;
pub use crate::ceremony::Reply;
use crate::envelope::Signer;
use crate::message::{
    CeremonyId, Kind, Pong, ReshareMessage, ResignMessage, ResultData, Round, SignedTransport, decode,
    join_replies, limits,
};
use crate::network::Network;
use crate::refusal::Refusal;
use crate::requests::Approved;

/// An operator that takes part in ceremonies. No `Debug`.
///
/// The caller passes the time: `now` of a monotonic clock, and `unix_seconds` for the fork. No lock is held
/// while anything is computed.
pub struct Operator {
    pub(crate) id: OperatorId,
    pub(crate) signer: Signer,
    pub(crate) network: Network,
    ceremonies: Mutex<Ceremonies>,
}

impl Operator {
    /// An operator with its registered key. The signer's version is announced while the network needs that
    /// major version, and our own otherwise.
    #[must_use]
    pub fn new(id: OperatorId, signer: Signer, network: Network) -> Self {
        Self { id, signer, network, ceremonies: Mutex::default() }
    }

    /// Its id.
    pub fn id(&self) -> OperatorId {
        self.id
    }

    pub(crate) fn ceremonies(&self) -> MutexGuard<'_, Ceremonies> {
        self.ceremonies.lock()
    }

    /// The answer to a ping. `chain_id` is that of the execution client, if it answers.
    ///
    /// # Errors
    /// [`Refusal::Failed`].
    pub fn pong(&self, chain_id: Option<u64>, unix_seconds: u64) -> Result<Vec<u8>, Refusal> {
        let key = self.signer.text().clone();
        let pong = Pong { id: self.id, key, multisig: true, is_chain_connected: chain_id.is_some() };
        let served = self.network.protocol(chain_id, unix_seconds).map(|served| self.signer.speaking(served));
        let signer = served.as_ref().unwrap_or(&self.signer);
        signer.message(Kind::PONG, CeremonyId::default(), &pong).map_err(|_| Refusal::Failed)
    }

    /// Begins a ceremony, and frees its entry if that fails.
    fn begin(
        &self,
        id: CeremonyId,
        now: Duration,
        begin: impl FnOnce() -> Result<(Ceremony, Vec<u8>), Refusal>,
    ) -> Result<Vec<u8>, Refusal> {
        self.ceremonies().begin(id, now)?;
        let begun = begin();
        let mut ceremonies = self.ceremonies();
        match begun {
            Ok((ceremony, reply)) => {
                ceremonies.put(id, Box::new(ceremony));
                Ok(reply)
            }
            Err(refusal) => {
                ceremonies.end(id);
                Err(refusal)
            }
        }
    }

    /// `POST /init`: joins a ceremony for a new validator key.
    ///
    /// # Errors
    /// [`Refusal`].
    pub fn init(
        &self,
        body: &[u8],
        now: Duration,
        unix_seconds: u64,
        rng: &mut dyn CryptoRng,
    ) -> Result<Vec<u8>, Refusal> {
        let request = self.read_init(body, unix_seconds)?;
        self.begin(request.id(), now, || self.join(request, rng))
    }

    /// `POST /resign`: signs anew for validators whose owner asked for it.
    ///
    /// # Errors
    /// [`Refusal`]; then none of the ceremonies has begun.
    pub fn resign(&self, requests: Vec<Approved<ResignMessage>>, now: Duration) -> Result<Vec<u8>, Refusal> {
        self.begin_all(requests, now, |request| self.sign_anew(request))
    }

    /// `POST /reshare`: joins ceremonies for new shares of validators whose owner asked for it.
    ///
    /// # Errors
    /// [`Refusal`]; then none of the ceremonies has begun.
    pub fn reshare(
        &self,
        requests: Vec<Approved<ReshareMessage>>,
        now: Duration,
        rng: &mut dyn CryptoRng,
    ) -> Result<Vec<u8>, Refusal> {
        self.begin_all(requests, now, |request| self.join_reshare(request, rng))
    }

    fn begin_all<T>(
        &self,
        requests: Vec<Approved<T>>,
        now: Duration,
        mut begin: impl FnMut(Approved<T>) -> Result<(Ceremony, Vec<u8>), Refusal>,
    ) -> Result<Vec<u8>, Refusal> {
        let (mut begun, mut replies) = (Vec::new(), Vec::new());
        for request in requests {
            let id = request.id();
            match self.begin(id, now, || begin(request)) {
                Ok(reply) => {
                    begun.push(id);
                    replies.push(reply);
                }
                Err(refusal) => {
                    let mut ceremonies = self.ceremonies();
                    begun.into_iter().for_each(|id| ceremonies.end(id));
                    return Err(refusal);
                }
            }
        }
        Ok(join_replies(&replies))
    }

    /// `POST /dkg`: processes one round of all operators' messages.
    ///
    /// # Errors
    /// [`Refusal`].
    pub fn round(&self, body: &[u8], rng: &mut dyn CryptoRng) -> Result<Reply, Refusal> {
        let round: Round = decode(body, limits::ROUND)?;
        let mut ceremony = self.ceremonies().take(round.identifier)?;
        let reply = ceremony.advance(self, &round, rng);
        self.ceremonies().put(round.identifier, ceremony);
        reply
    }

    /// Forgets ceremonies that began an hour ago or earlier, and their secrets. To be called regularly.
    pub fn forget_old(&self, now: Duration) {
        self.ceremonies().forget_old(now);
    }

    /// `POST /results`: the files of a ceremony that this operator was in. Their content is not checked.
    ///
    /// # Errors
    /// [`Refusal`].
    pub fn results(&self, body: &[u8]) -> Result<ResultData, Refusal> {
        let signed: SignedTransport = decode(body, limits::RESULTS)?;
        if signed.message.kind != Kind::RESULT {
            return Err(Refusal::Kind(signed.message.kind.0));
        }
        let id = signed.message.identifier;
        let mut ceremony = self.ceremonies().take(id)?;
        let results = ceremony.read_results(&signed);
        self.ceremonies().put(id, ceremony);
        results
    }
}
