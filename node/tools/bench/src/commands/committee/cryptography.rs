//! The part of a slot that no node can leave out: the signatures that the protocol asks for, made and
//! verified as fast as this program can. That is with the faster arithmetic, whichever the measured nodes
//! use.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use bench::load::Load;
use bench::yardstick::undisturbed;
use crypto::bls::FastArithmetic;
use crypto::rsa::OperatorPrivateKey;
use types::SsvFork;

/// Messages of one consensus that a node signs: its part of a proposal's round, and the signatures of the
/// votes.
const OWN_OF_A_VOTE: u32 = 4;
/// The other operators, each of whose messages is verified once.
const OTHERS: u32 = 3;
/// Consecutive repetitions of each part of a slot's work.
const RUNS: usize = 10;
/// How long the parts are sampled in turns. A slowdown of the machine that lasts longer still skews them.
const SAMPLING_TIME: Duration = Duration::from_secs(15);

/// The times of repeated work, in seconds.
#[derive(Default)]
struct Samples(Vec<f64>);

impl Samples {
    fn add(&mut self, runs: usize, mut work: impl FnMut() -> Result<()>) -> Result<()> {
        for _ in 0..runs {
            let start = Instant::now();
            work()?;
            self.0.push(start.elapsed().as_secs_f64());
        }
        Ok(())
    }

    fn undisturbed(&self) -> Result<Duration> {
        Ok(Duration::try_from_secs_f64(undisturbed(&self.0))?)
    }
}

/// Of one RSA signature, hashing aside.
pub fn of_an_rsa_check() -> Result<Duration> {
    // Some seconds, to outlast a neighbour's burst of work.
    const CHECKS: usize = 200_000;
    let (key, digest) = (OperatorPrivateKey::generate()?, [7; 32]);
    let signature = key.sign_digest(&digest)?;
    let mut samples = Samples::default();
    samples.add(CHECKS, || {
        ensure!(key.public_key().verify_digest(&digest, &signature), "a signature does not verify");
        Ok(())
    })?;
    samples.undisturbed()
}

/// Of a slot in which so many validators attest, in so many committees of four, each with a selection proof
/// of its own to be signed, recombined and verified. All committees sign the same two roots, so only their
/// messages count for each of them.
pub fn of_a_slot(attesters: u32, committees: u32, fork: SsvFork) -> Result<Duration> {
    let mut load = Load::new(&[1, 2, 3], attesters.max(1))?;
    let fast = FastArithmetic::self_test(&mut rand::rng())?;
    let key = OperatorPrivateKey::generate()?;
    let signature = key.sign(b"a message")?;
    let [mut signed, mut recombined, mut rsa_sign, mut rsa_verify]: [Samples; 4] = Default::default();
    let start = Instant::now();
    while start.elapsed() < SAMPLING_TIME {
        signed.add(RUNS, || {
            ensure!(!load.sign(fast).is_empty(), "nothing was signed");
            Ok(())
        })?;
        recombined.add(RUNS, || load.reconstruct())?;
        rsa_sign.add(RUNS, || Ok(key.sign(b"a message").map(drop)?))?;
        rsa_verify.add(RUNS, || {
            ensure!(key.public_key().verify(b"a message", &signature), "a signature does not verify");
            Ok(())
        })?;
    }
    let (signed, recombined) = (signed.undisturbed()?, recombined.undisturbed()?);
    let (rsa_sign, rsa_verify) = (rsa_sign.undisturbed()?, rsa_verify.undisturbed()?);
    let messages_with_proofs = match fork {
        SsvFork::Alan => attesters,
        SsvFork::Boole => committees,
    };
    let own = messages_with_proofs.saturating_add(OWN_OF_A_VOTE.saturating_mul(committees));
    let messages =
        rsa_sign.saturating_mul(own).saturating_add(rsa_verify.saturating_mul(own.saturating_mul(OTHERS)));
    // Votes, then selection proofs.
    Ok((signed.saturating_add(recombined)).saturating_mul(2).saturating_add(messages))
}
