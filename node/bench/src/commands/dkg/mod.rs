//! `scripts/bench dkg`: a hundred validators' keys made by four operators, against the arithmetic that no ceremony can do without.
//!
//! The arithmetic is what the protocol asks for and nothing around it: as many messages signed and verified, as many points read and
//! multiplied. It may verify in batches, and is spared what costs next to nothing, so it errs on the low side. Against it stand ceremonies in one
//! thread, without a network, and the commands as people use them.

mod processes;

use self::processes::Operators;
use anyhow::{Context, Result, anyhow, ensure};
use bench::measure::{Figure, compare};
use bench::verdict::Verdict;
use crypto::bls::{
    HashedRoot, PublicKey, RootGroup, SecretKey, Signature, SignedBy, sign, verify_distinct, verify_many,
};
use crypto::field::Scalar;
use crypto::rsa::{OperatorPrivateKey, RSA_LEN, encrypt_share};
use dkg::committee::{Committee, Member};
use dkg::envelope::Signer;
use dkg::initiator::{Answer, Answers, Asked};
use dkg::message::{CeremonyId, Version};
use dkg::operator::Operator;
use dkg::terms::Terms;
use rand_chacha::ChaCha20Rng;
use rand_chacha::rand_core::{RngCore, SeedableRng};
use std::hint::black_box;
use std::io::Write;
use std::time::{Duration, Instant};
use types::{Address, ForkVersion, OperatorId, PublicKeyBytes, Root};

const VALIDATORS: u32 = 100;
const OPERATORS: usize = 4;
const THRESHOLD: usize = 3;
const OTHERS: usize = OPERATORS - 1;

/// Runs of the commands.
const RUNS: usize = 5;

pub fn run(out: &mut impl Write) -> Result<Verdict> {
    let mut ceremonies = Ceremonies::new()?;
    let mut arithmetic = Arithmetic::new()?;
    let made = compare(
        VALIDATORS,
        VALIDATORS,
        || (0..VALIDATORS).try_for_each(|_| arithmetic.of_one()),
        || (0..VALIDATORS).try_for_each(|nonce| ceremonies.hold(nonce)),
    )?;
    writeln!(out, "{VALIDATORS} validators, {OPERATORS} operators: median of five runs (least..greatest)\n")?;
    writeln!(out, "one thread, milliseconds for each validator")?;
    writeln!(out, "  the arithmetic of a ceremony               {}", made.ours.times(1e-3))?;
    writeln!(out, "  a ceremony, initiator and operators        {}", made.other.times(1e-3))?;
    writeln!(out, "    one operator's part of it                {:.2}", ceremonies.operator_millis())?;
    writeln!(out, "  ratio                                      {}", made.ratio)?;

    let cores = u32::try_from(std::thread::available_parallelism()?.get())?;
    let least = made.ours.median / 1e6 * f64::from(VALIDATORS) / f64::from(cores);
    let operators = Operators::new(OPERATORS)?;
    let runs: Result<Vec<_>> = (0..RUNS).map(|_| Ok(operators.init(VALIDATORS)?.as_secs_f64())).collect();
    let took = Figure::of(runs?);
    writeln!(out, "\n`capstan dkg init` and operators over HTTPS, {cores} cores, seconds for all")?;
    writeln!(out, "  the arithmetic, on all cores               {least:.2}")?;
    writeln!(out, "  the commands                               {took}")?;
    let ratio = took.times(1.0 / least);
    Ok(Verdict::no_goal(format!("ratio {ratio} of the commands to the arithmetic in them")))
}

fn signer() -> Result<Signer> {
    let version =
        Version::try_from(b"v3.1.0".as_slice()).map_err(|_| anyhow!("a version that is too long"))?;
    Ok(Signer::new(OperatorPrivateKey::generate()?, version))
}

/// Operators and an initiator that hand each other their messages.
struct Ceremonies {
    operators: Vec<Operator>,
    committee: Committee,
    initiator: Signer,
    rng: ChaCha20Rng,
    /// What the operators are told. A ceremony a second is no more than they have places for.
    now: Duration,
    /// What all operators took, and for how many parts of ceremonies.
    at_work: Duration,
    parts: u32,
}

impl Ceremonies {
    fn new() -> Result<Self> {
        let (mut operators, mut members) = (Vec::new(), Vec::new());
        for id in (1..).map(OperatorId).take(OPERATORS) {
            let signer = signer()?;
            members.push(Member::new(id, signer.text())?);
            operators.push(Operator::new(id, signer, None));
        }
        Ok(Self {
            operators,
            committee: Committee::new(members)?,
            initiator: signer()?,
            rng: ChaCha20Rng::seed_from_u64(1),
            now: Duration::ZERO,
            at_work: Duration::ZERO,
            parts: 0,
        })
    }

    /// One ceremony, from the request to the checked signatures of the new validator.
    fn hold(&mut self, nonce: u32) -> Result<()> {
        self.now = self.now.saturating_add(Duration::from_secs(1));
        let owner = Address::repeat_byte(0x42);
        let terms = Terms {
            fork: ForkVersion([0x10, 0, 9, 0x10]),
            withdrawal_credentials: Terms::credentials(owner, false),
            owner,
            nonce: u64::from(nonce),
            amount: 32_000_000_000,
        };
        let mut seed = [0; 24];
        self.rng.fill_bytes(&mut seed);
        let (mut asked, body) =
            Asked::init(&self.initiator, self.committee.clone(), terms, CeremonyId(seed))?;
        let now = self.now;
        let answers = self.ask(|operator, rng| operator.init(&body, now, rng))?;
        let body = asked.exchanges(&self.initiator, answers)?;
        let answers = self.ask(|operator, rng| Ok(operator.round(&body, rng)?.body))?;
        let body = asked.deals(&self.initiator, answers)?;
        let answers = self.ask(|operator, rng| Ok(operator.round(&body, rng)?.body))?;
        black_box(asked.outputs(answers, &mut self.rng)?);
        self.parts = self.parts.saturating_add(u32::try_from(OPERATORS)?);
        Ok(())
    }

    fn ask(
        &mut self,
        ask: impl Fn(&Operator, &mut ChaCha20Rng) -> Result<Vec<u8>, dkg::refusal::Refusal>,
    ) -> Result<Answers> {
        let start = Instant::now();
        let answer = |operator: &Operator| Ok((operator.id(), Answer::Body(ask(operator, &mut self.rng)?)));
        let answers = self.operators.iter().map(answer).collect();
        self.at_work = self.at_work.saturating_add(start.elapsed());
        answers
    }

    fn operator_millis(&self) -> f64 {
        self.at_work.as_secs_f64() * 1e3 / f64::from(self.parts)
    }
}

/// What is computed in one ceremony, with inputs that were made before.
struct Arithmetic {
    rsa: OperatorPrivateKey,
    message: Vec<u8>,
    rsa_signature: [u8; RSA_LEN],
    secret: SecretKey,
    point: PublicKey,
    bytes: PublicKeyBytes,
    roots: Vec<Root>,
    signatures: Vec<Signature>,
    rng: ChaCha20Rng,
}

impl Arithmetic {
    fn new() -> Result<Self> {
        let mut rng = ChaCha20Rng::seed_from_u64(2);
        let (rsa, message) = (OperatorPrivateKey::generate()?, vec![0x5a; 2_600]);
        let rsa_signature = rsa.sign_pss(&message)?;
        let secret = SecretKey::from_scalar(Scalar::random(&mut rng))?;
        let point = secret.public_key();
        let roots: Vec<_> = (1..=4).map(Root::repeat_byte).collect();
        let signatures = roots.iter().map(|root| Signature::from_bytes(&sign(&secret, *root)));
        let signatures = signatures.collect::<Result<_, _>>()?;
        Ok(Self {
            rsa,
            message,
            rsa_signature,
            secret,
            bytes: point.to_bytes(),
            point,
            roots,
            signatures,
            rng,
        })
    }

    fn of_one(&mut self) -> Result<()> {
        // Every message is signed: three of the initiator, three of each operator; and each operator signs its proof.
        for _ in 0..3 + 4 * OPERATORS {
            black_box(self.rsa.sign_pss(&self.message)?);
        }
        // An operator verifies the initiator's three messages and two of each other operator, the initiator all that operators sign.
        for _ in 0..OPERATORS * (3 + 2 * OTHERS) + 4 * OPERATORS {
            ensure!(
                self.rsa.public_key().verify_pss(&self.message, &self.rsa_signature),
                "a signature is wrong"
            );
        }
        for _ in 0..OPERATORS {
            self.operator()?;
        }
        // The initiator reads every key and every commitment, and verifies the deals and both signatures of each operator.
        self.read(OPERATORS * (1 + THRESHOLD))?;
        self.verify(OPERATORS)?;
        let hashed: Vec<_> = self.roots.iter().take(2).map(|root| HashedRoot::new(*root)).collect();
        let groups = hashed.iter().zip(&self.signatures).map(|(root, signature)| {
            let item = || SignedBy { public_key: &self.point, signature };
            RootGroup { root, items: std::iter::repeat_with(item).take(OPERATORS).collect() }
        });
        let verified = verify_many(&groups.collect::<Vec<_>>(), &mut self.rng);
        ensure!(verified.iter().flatten().all(|valid| *valid), "a signature is wrong");
        Ok(())
    }

    fn operator(&mut self) -> Result<()> {
        // Points of secrets: the key for this ceremony, the polynomial, one for each deal, one to check each deal, and the share.
        for _ in 0..1 + THRESHOLD + 2 * OTHERS + 1 {
            black_box(self.secret.public_key());
        }
        // The secret that a deal is encrypted with, for those sent and those received.
        for _ in 0..2 * OTHERS {
            black_box(self.point.times_secret(&self.secret));
        }
        // Of each other operator: its key, its commitments, and what its deal begins with.
        self.read(OTHERS * (2 + THRESHOLD))?;
        self.verify(OTHERS)?;
        // The deals, the deposit, the registration.
        for root in self.roots.iter().take(3) {
            black_box(sign(&self.secret, *root));
        }
        black_box(encrypt_share(self.rsa.public_key(), &self.secret)?);
        Ok(())
    }

    fn read(&self, points: usize) -> Result<()> {
        for _ in 0..points {
            black_box(PublicKey::from_bytes(&self.bytes).context("no point")?);
        }
        Ok(())
    }

    /// The signatures of as many dealers, each of something else.
    fn verify(&mut self, dealers: usize) -> Result<()> {
        let items = self.roots.iter().zip(&self.signatures).take(dealers);
        let items = items.map(|(root, signature)| (*root, SignedBy { public_key: &self.point, signature }));
        let verified = verify_distinct(&items.collect::<Vec<_>>(), &mut self.rng);
        ensure!(verified.len() == dealers && verified.iter().all(|valid| *valid), "a signature is wrong");
        Ok(())
    }
}
