//! Whole ceremonies in one process, with good and bad operators, and against what `ssv-dkg` 3.1 wrote.

mod bad;
mod decoders;
mod fork;
mod kyber;
mod reference_vectors;
mod repeated;
mod whole;

use std::collections::BTreeMap;
use std::sync::LazyLock;
use std::time::Duration;

use crypto::bls::SecretKey;
use crypto::rsa::OperatorPrivateKey;
use crypto::shamir::{self, Share};
use rand::SeedableRng;
use rand_chacha::ChaCha20Rng;
use types::rules::{Deployment, LayoutSchedule, ShareLayout};
use types::{Address, ForkVersion, OperatorId};

use crate::committee::{Committee, Member};
use crate::envelope::Signer;
use crate::fault::Failure;
use crate::initiator::{
    Answer, Answers, Asked, Resigned, reshare, reshare_message, resign_message, split_answers,
};
use crate::message::{CeremonyId, Version};
use crate::network::Network;
use crate::operator::Operator;
use crate::output::Validator;
use crate::protocol::Protocol;
use crate::refusal::Refusal;
use crate::terms::{Agreement, Terms};

const OWNER: Address = Address::repeat_byte(0x42);
const DEPLOYMENT: Deployment = Deployment { chain_id: 77, contract: Address::repeat_byte(0x77) };
/// When the network of these tests begins Glamsterdam.
const FORK_TIME: u64 = 1000;
const LAYOUTS: LayoutSchedule = LayoutSchedule { deployment: DEPLOYMENT, proofs_from: Some(FORK_TIME) };

/// Keys of operators 1 to 20, made by OpenSSL for these tests alone; the first is the initiator's. Operator 2
/// has 2,047 bits, and 3 has 2,041.
static KEYS: LazyLock<Vec<&str>> = LazyLock::new(|| {
    const END: &str = "-----END RSA PRIVATE KEY-----\n";
    include_str!("fixtures/operators.pem").split_inclusive(END).collect()
});

fn signer(number: usize) -> Signer {
    let key = OperatorPrivateKey::from_pem(KEYS[number]).unwrap();
    Signer::new(key, Version::try_from(b"v3.1.0".as_slice()).unwrap())
}

fn terms(nonce: u64) -> Terms {
    Terms {
        fork: ForkVersion([0x10, 0, 9, 0x10]),
        withdrawal_credentials: Terms::credentials(OWNER, true),
        owner: OWNER,
        nonce,
        amount: 32_000_000_000,
    }
}

fn plain(terms: Terms) -> Agreement {
    Agreement { terms, layout: ShareLayout::Plain }
}

fn committee(ids: &[u64]) -> Committee {
    let member = |id: &u64| {
        let text = signer(usize::try_from(*id).unwrap()).text().clone();
        Member::new(OperatorId(*id), &text).unwrap()
    };
    Committee::new(ids.iter().map(member).collect()).unwrap()
}

/// The paths of an operator.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Path {
    Init,
    Exchanges,
    Deals,
    Resign,
    Reshare,
}

/// Changes what an operator answers.
type Change<'t> = &'t dyn Fn(&Operator, Path, Answer) -> Answer;

/// Operators without a network between them.
struct World {
    operators: BTreeMap<OperatorId, Operator>,
    initiator: Signer,
    rng: ChaCha20Rng,
    now: Duration,
    unix_seconds: u64,
    /// What the initiator asks for.
    layout: ShareLayout,
    seed: u8,
}

impl World {
    /// Before the fork.
    fn new(ids: &[u64]) -> Self {
        Self::on(Network { fork: Some(terms(0).fork), layouts: Some(LAYOUTS) }, ids)
    }

    fn on(network: Network, ids: &[u64]) -> Self {
        let operator = |id: &u64| {
            let signer = signer(usize::try_from(*id).unwrap());
            (OperatorId(*id), Operator::new(OperatorId(*id), signer, network))
        };
        Self {
            operators: ids.iter().map(operator).collect(),
            initiator: signer(0),
            rng: ChaCha20Rng::seed_from_u64(7),
            now: Duration::ZERO,
            unix_seconds: FORK_TIME - 1,
            layout: ShareLayout::Plain,
            seed: 0,
        }
    }

    /// From now on the initiator asks for this layout, in its version.
    fn ask_for(&mut self, layout: ShareLayout) {
        self.layout = layout;
        self.initiator = self.initiator.speaking(Protocol::of_layout(layout));
    }

    fn fork(&mut self) {
        self.unix_seconds = FORK_TIME;
        self.ask_for(ShareLayout::Proven(DEPLOYMENT));
    }

    fn agreement(&self, nonce: u64) -> Agreement {
        Agreement { terms: terms(nonce), layout: self.layout }
    }

    fn seed(&mut self) -> CeremonyId {
        self.seed += 1;
        CeremonyId([self.seed; 24])
    }

    fn ask(&mut self, operator: OperatorId, path: Path, body: &[u8]) -> Result<Vec<u8>, Refusal> {
        let operator = &self.operators[&operator];
        match path {
            Path::Init => operator.init(body, self.now, self.unix_seconds, &mut self.rng),
            Path::Exchanges | Path::Deals => operator.round(body, &mut self.rng).map(|reply| reply.body),
            Path::Resign => {
                operator.resign(operator.read_resign(body, self.unix_seconds)?.approve(), self.now)
            }
            Path::Reshare => operator.reshare(
                operator.read_reshare(body, self.unix_seconds)?.approve(),
                self.now,
                &mut self.rng,
            ),
        }
    }

    fn post(
        &mut self,
        to: impl IntoIterator<Item = OperatorId>,
        path: Path,
        body: &[u8],
        change: Change<'_>,
    ) -> Answers {
        let answer = |id: OperatorId| {
            let answer = match self.ask(id, path, body) {
                Ok(body) => Answer::Body(body),
                Err(refusal) => Answer::Refused(refusal.to_body()),
            };
            (id, change(&self.operators[&id], path, answer))
        };
        to.into_iter().map(answer).collect()
    }

    fn init(&mut self, ids: &[u64], nonce: u64, change: Change<'_>) -> Result<Validator, Failure> {
        let seed = self.seed();
        let (asked, body) =
            Asked::init(&self.initiator, committee(ids), self.agreement(nonce), seed).unwrap();
        let answers = self.post(ids.iter().copied().map(OperatorId), Path::Init, &body, change);
        self.go_on(asked, answers, change)
    }

    fn go_on(
        &mut self,
        mut asked: Asked,
        answers: Answers,
        change: Change<'_>,
    ) -> Result<Validator, Failure> {
        let body = asked.exchanges(&self.initiator, answers)?;
        let participants: Vec<_> = asked.participants().collect();
        let answers = self.post(participants, Path::Exchanges, &body, change);
        let body = asked.deals(&self.initiator, answers)?;
        let committee: Vec<_> = asked.committee().ids().collect();
        let answers = self.post(committee, Path::Deals, &body, change);
        asked.outputs(answers, &mut self.rng)
    }

    fn resign(
        &mut self,
        validators: &[&Validator],
        nonce: u64,
        change: Change<'_>,
    ) -> Result<Vec<Validator>, Failure> {
        let seed = self.seed();
        let messages = (nonce..).zip(validators).map(|(nonce, validator)| {
            resign_message(&validator.committee, validator.proofs.clone(), self.agreement(nonce)).unwrap()
        });
        let (resigned, body) =
            Resigned::ask(&self.initiator, messages.collect(), b"signature", seed).unwrap();
        let ids: Vec<_> = validators[0].committee.ids().collect();
        let answers = self.post(ids, Path::Resign, &body, change);
        resigned.outputs(answers, &mut self.rng)
    }

    fn reshare(
        &mut self,
        validators: &[&Validator],
        to: &[u64],
        nonce: u64,
        change: Change<'_>,
    ) -> Result<Vec<Validator>, Failure> {
        let to = committee(to);
        let seed = self.seed();
        let messages = (nonce..).zip(validators).map(|(nonce, validator)| {
            reshare_message(&validator.committee, &to, validator.proofs.clone(), self.agreement(nonce))
                .unwrap()
        });
        let (asked, body) = reshare(&self.initiator, messages.collect(), b"signature", seed).unwrap();
        let participants: Vec<_> = asked[0].participants().collect();
        let answers = split_answers(self.post(participants, Path::Reshare, &body, change), asked.len());
        asked.into_iter().zip(answers).map(|(asked, answers)| self.go_on(asked, answers, change)).collect()
    }
}

/// Nobody does anything wrong.
fn honest(_: &Operator, _: Path, answer: Answer) -> Answer {
    answer
}

/// The shares that the operators find in their proofs.
fn shares(validator: &Validator) -> Vec<Share> {
    let share = |(id, proof): (OperatorId, &crate::proof::SignedProof)| {
        let key = OperatorPrivateKey::from_pem(KEYS[usize::try_from(id.0).unwrap()]).unwrap();
        let (secret, _) = key.decrypt_share(&proof.proof.encrypted_share, &proof.proof.share_key).unwrap();
        Share { operator: id, secret }
    };
    validator.committee.ids().zip(&validator.proofs).map(share).collect()
}

/// The key that any quorum has together, and that fewer do not have.
fn whole_key(validator: &Validator) -> SecretKey {
    let shares = shares(validator);
    let quorum = validator.committee.threshold();
    let whole = shamir::combine(&shares[..quorum]).unwrap();
    let other = shamir::combine(&shares[shares.len() - quorum..]).unwrap();
    assert_eq!(*whole.to_be_bytes(), *other.to_be_bytes());
    assert_ne!(*shamir::combine(&shares[1..quorum]).unwrap().to_be_bytes(), *whole.to_be_bytes());
    whole
}
