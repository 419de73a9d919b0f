//! `scripts/bench bls`: a committee's signing, our way against the plain way and against a lower bound.
//!
//! The lower bound is the number of products in the base field that the best known portable algorithms need,
//! times the cost of a product on this machine. That cost is taken from reading a point, which is one long
//! exponentiation of [`DECOMPRESS`] products, timed in the same run. Quotas for verification and signing hold
//! for large batches; smaller ones cannot reach them.

use anyhow::{Result, ensure};
use bench::goals;
use bench::load::Load;
use bench::measure::{Comparison, Figure, compare};
use bench::verdict::Verdict;
use bench::yardstick::SignatureTimer;
use crypto::bls::FastArithmetic;
use std::hint::black_box;
use std::io::Write;
use std::time::Instant;

/// The number of validators that the goals are for.
const JUDGED_SIZE: u32 = 1_000;
const SIZES: [u32; 4] = [1, 12, 100, JUDGED_SIZE];
/// The work of one run in validators, so that small batches are timed for long enough.
const LEAST_ITEMS: u32 = 48;
/// Runs of signing against raw `blst`, of which the median counts.
const SIGNING_RUNS: usize = 9;

/// Products to read a point of G2.
const DECOMPRESS: f64 = 920.0;
/// Products to sign with fixed-base tables.
const SIGN: f64 = 640.0;
/// Products to verify in a large batch.
const VERIFY: f64 = 225.0;

/// Parts to recombine, and the products that takes beyond reading and verifying.
struct Subset {
    ids: &'static [u64],
    products: f64,
}

const SUBSETS: [Subset; 4] = [
    // Four additions of 24 products.
    Subset { ids: &[1, 2, 3], products: 96.0 },
    // Six additions or doublings, then a multiplication of 62 bits: as measured at its best, 51 us at 22 ns.
    Subset { ids: &[1, 2, 4], products: 2300.0 },
    Subset { ids: &[34, 512, 911, 1320], products: 920.0 },
    Subset { ids: &[34, 512, 911], products: 2763.0 },
];

pub fn run(out: &mut impl Write) -> Result<Verdict> {
    writeln!(out, "microseconds for each validator, median of five runs (least..greatest); one thread\n")?;
    writeln!(
        out,
        "{:<34}{:>5}  {:<24}{:<24}{:<18}{:>7} {:>9}",
        "work", "N", "ours", "one by one", "ratio", "bound", "to bound"
    )?;
    for size in SIZES {
        sign_and_verify(out, size)?;
    }
    for size in SIZES {
        find_liar(out, size)?;
    }
    let mut least_gain = f64::INFINITY;
    for subset in &SUBSETS {
        for size in SIZES {
            let made = reconstruct(out, subset, size)?;
            if size == JUDGED_SIZE {
                least_gain = least_gain.min(made.ratio.median);
            }
        }
    }
    let load = Load::new(&[1, 2, 3], JUDGED_SIZE)?;
    let fast = FastArithmetic::self_test(&mut rand::rng())?;
    let by_default = against_raw_blst(|| load.sign_plainly())?;
    let with_fast = against_raw_blst(|| load.sign(fast))?;
    writeln!(
        out,
        "\nsigning against raw blst: {by_default} by default, {with_fast:.3} with fast arithmetic"
    )?;
    let others = [goals::FAST_SIGNING.judge(with_fast.median), goals::RECOMBINATION.judge(least_gain)];
    Ok(Verdict::of(goals::SIGNING.judge(by_default.median), others))
}

/// The time of `sign` for [`JUDGED_SIZE`] shares over that of as many raw signatures, timed in turns.
///
/// Both sides are wall-clock totals, so that interruptions count for both.
fn against_raw_blst<T>(sign: impl Fn() -> T) -> Result<Figure> {
    let mut raw = SignatureTimer::new()?;
    let run = |_| {
        let start = Instant::now();
        black_box(sign());
        let ours = start.elapsed();
        raw.sample(JUDGED_SIZE);
        ours.div_duration_f64(start.elapsed() - ours)
    };
    Ok(Figure::of((0..SIGNING_RUNS).map(run).collect()))
}

fn sign_and_verify(out: &mut impl Write, size: u32) -> Result<()> {
    let load = std::cell::RefCell::new(Load::new(&[1, 2, 3], size)?);
    let product = product_us(&load.borrow(), size)?;
    let fast = FastArithmetic::self_test(&mut rand::rng())?;
    let work = |signatures: Vec<_>| {
        black_box(signatures);
        Ok(())
    };
    let signed =
        compare(size, LEAST_ITEMS, || work(load.borrow().sign(fast)), || work(load.borrow().sign_plainly()))?;
    row(out, "sign_many", size, &signed, SIGN * product)?;
    let valid = |valid| {
        ensure!(valid, "a signature does not verify");
        Ok(())
    };
    let made = compare(
        size,
        LEAST_ITEMS,
        || valid(load.borrow_mut().verify()),
        || valid(load.borrow().verify_plainly()),
    )?;
    row(out, "verify_many", size, &made, VERIFY * product)
}

/// One of three operators signs everything badly. The bound is that of verifying every part in a large batch.
fn find_liar(out: &mut impl Write, size: u32) -> Result<()> {
    let ids = [34, 512, 911];
    let load = std::cell::RefCell::new(Load::new(&ids, size)?);
    let bound =
        f64::from(u32::try_from(ids.len())?) * (DECOMPRESS + VERIFY) * product_us(&load.borrow(), size)?;
    let made =
        compare(size, LEAST_ITEMS, || load.borrow_mut().find_liar(), || load.borrow().find_liar_plainly())?;
    row(out, "reconstruct_many, one bad signer", size, &made, bound)
}

fn reconstruct(out: &mut impl Write, subset: &Subset, size: u32) -> Result<Comparison> {
    let load = std::cell::RefCell::new(Load::new(subset.ids, size)?);
    let parts = f64::from(u32::try_from(subset.ids.len())?);
    let bound = (parts * DECOMPRESS + subset.products + VERIFY) * product_us(&load.borrow(), size)?;
    let made = compare(
        size,
        LEAST_ITEMS,
        || load.borrow_mut().reconstruct(),
        || load.borrow().reconstruct_plainly(),
    )?;
    row(out, &format!("reconstruct_many {:?}", subset.ids), size, &made, bound)?;
    Ok(made)
}

/// The cost of a product of the base field, in microseconds.
fn product_us(load: &Load, size: u32) -> Result<f64> {
    let read = || {
        ensure!(load.decompress(), "a part is no point");
        Ok(())
    };
    Ok(compare(size, 500, read, read)?.ours.median / DECOMPRESS)
}

fn row(out: &mut impl Write, work: &str, size: u32, made: &Comparison, bound: f64) -> Result<()> {
    let (ours, other) = (format!("{:.1}", made.ours), format!("{:.1}", made.other));
    let (ratio, over) = (made.ratio.to_string(), made.ours.median / bound);
    writeln!(out, "{work:<34}{size:>5}  {ours:<24}{other:<24}{ratio:<18}{bound:>7.1} {over:>9.2}")?;
    Ok(())
}
