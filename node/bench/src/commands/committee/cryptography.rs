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
/// Repetitions of each part of a slot's work.
const RUNS: usize = 40;

/// The [`undisturbed`] time of `work`.
fn time(runs: usize, mut work: impl FnMut() -> Result<()>) -> Result<Duration> {
    let mut seconds = Vec::new();
    for _ in 0..runs {
        let start = Instant::now();
        work()?;
        seconds.push(start.elapsed().as_secs_f64());
    }
    Ok(Duration::try_from_secs_f64(undisturbed(&seconds))?)
}

/// Of one RSA signature, hashing aside.
pub fn of_an_rsa_check() -> Result<Duration> {
    // Some seconds, to outlast a neighbour's burst of work.
    const CHECKS: usize = 200_000;
    let (key, digest) = (OperatorPrivateKey::generate()?, [7; 32]);
    let signature = key.sign_digest(&digest)?;
    time(CHECKS, || {
        ensure!(key.public_key().verify_digest(&digest, &signature), "a signature does not verify");
        Ok(())
    })
}

/// Of a slot in which so many validators attest, in so many committees of four, each with a selection proof
/// of its own to be signed, recombined and verified. All committees sign the same two roots, so only their
/// messages count for each of them.
pub fn of_a_slot(attesters: u32, committees: u32, fork: SsvFork) -> Result<Duration> {
    let mut load = Load::new(&[1, 2, 3], attesters.max(1))?;
    let fast = FastArithmetic::self_test(&mut rand::rng())?;
    let signed = time(RUNS, || {
        ensure!(!load.sign(fast).is_empty(), "nothing was signed");
        Ok(())
    })?;
    let recombined = time(RUNS, || load.reconstruct())?;
    let key = OperatorPrivateKey::generate()?;
    let signature = key.sign(b"a message")?;
    let rsa_sign = time(RUNS, || Ok(key.sign(b"a message").map(drop)?))?;
    let rsa_verify = time(RUNS, || {
        ensure!(key.public_key().verify(b"a message", &signature), "a signature does not verify");
        Ok(())
    })?;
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
