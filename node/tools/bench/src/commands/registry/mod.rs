//! `scripts/bench registry`: a first start on a long history, against the raw verification of the signatures
//! and share keys in it.
//!
//! The registrations lie on disk. An execution client in this process answers with them over HTTP; a node
//! reads them, holds each block against its header, verifies, applies and commits them. The raw rate is that
//! of the batch verification alone, of points that are read already, on as many threads.

pub mod chain;
pub mod client;
pub mod corpus;
pub mod node;

use anyhow::{Context, Result, ensure};
use bench::goals;
use bench::measure::compare;
use bench::verdict::Verdict;
use crypto::bls::{PublicKey, Sharing, Signature, SignedBy, verify_distinct, verify_sharings};
use crypto::owner_nonce;
use std::io::Write;
use std::num::NonZero;
use std::sync::Arc;
use types::Root;

use self::chain::{Chain, OPERATORS, Shape};
use self::corpus::Registration;
use self::node::Node;
use super::support::count_argument;

/// Enough for a steady rate, and a third of the main network's validators; `scripts/bench wide first-start`
/// reads them all.
const REGISTRATIONS: usize = 45_000;
/// Registrations in a block.
const IN_A_BLOCK: u64 = 5;
/// Items that a thread verifies together, as in a range of blocks.
const TOGETHER: usize = 5_000;

/// A second argument is another number of registrations.
pub fn run(out: &mut impl Write) -> Result<Verdict> {
    let count = count_argument(REGISTRATIONS)?;
    let registrations = corpus::open(count)?;
    let claims = registrations.iter().map(Claim::read).collect::<Result<Vec<_>>>()?;
    let runtime = tokio::runtime::Runtime::new()?;
    let head = u64::try_from(count)? / IN_A_BLOCK;
    let chain = Chain::new(Shape { first: 0, head, full: 0, grows: false }, &registrations)?;
    let url = runtime.block_on(client::serve(Arc::new(chain)))?;
    let replay = || {
        let read = runtime.block_on(async { Node::start(&url, 0)?.ready(head).await })?;
        ensure!(read == count, "{read} of {count} registrations were accepted");
        Ok(())
    };
    let made = compare(u32::try_from(count)?, 1, replay, || verify(&claims))?;
    writeln!(
        out,
        "microseconds for each of {count} registrations in {head} blocks, median of five runs (least..greatest)"
    )?;
    writeln!(out, "replayed {:.0}, verified alone {:.0}", made.ours, made.other)?;
    writeln!(out, "\nratio {} of verification alone to the whole replay", made.ratio)?;
    Ok(Verdict::of(goals::REGISTRY_RATE.judge(made.ratio.median), []).if_default(count == REGISTRATIONS))
}

/// What a registration says, as points.
struct Claim {
    root: Root,
    /// The validator's, then the share keys.
    keys: Vec<PublicKey>,
    signature: Signature,
}

impl Claim {
    fn read(registration: &Registration) -> Result<Self> {
        let key = PublicKey::from_bytes(&registration.key).ok().context("a key is no point")?;
        Ok(Self {
            root: owner_nonce::message(&registration.owner(), registration.nonce()),
            keys: [vec![key], registration.share_keys(&OPERATORS)?].concat(),
            signature: Signature::from_bytes(&registration.signature)
                .ok()
                .context("a signature is no point")?,
        })
    }
}

/// Verifies on every core.
fn verify(claims: &[Claim]) -> Result<()> {
    let threads = std::thread::available_parallelism().map_or(1, NonZero::get);
    let holds = std::thread::scope(|scope| {
        let parts = claims.chunks(claims.len().div_ceil(threads).max(1));
        let threads: Vec<_> =
            parts.map(|part| scope.spawn(move || part.chunks(TOGETHER).all(holds))).collect();
        threads.into_iter().all(|thread| thread.join().unwrap_or(false))
    });
    ensure!(holds, "a signature does not verify");
    Ok(())
}

fn holds(claims: &[Claim]) -> bool {
    let signed = claims
        .iter()
        .map(|claim| (claim.root, SignedBy { public_key: &claim.keys[0], signature: &claim.signature }));
    let items: Vec<_> = signed.collect();
    let sharings: Vec<_> =
        claims.iter().map(|claim| Sharing { operators: &OPERATORS, keys: &claim.keys }).collect();
    let verdicts = [verify_distinct(&items, &mut rand::rng()), verify_sharings(&sharings, &mut rand::rng())];
    verdicts.into_iter().flatten().all(|holds| holds)
}
